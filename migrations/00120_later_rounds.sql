-- Lets a finalizer that fans out find the bulk retry that follows it.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".bulk_finalizers_job;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY bulk_finalizers_job ON "${COPPICE_SCHEMA:-coppice}".bulk_finalizers (job_id, bulk_id);
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 120; oldest program version 1';
-- +goose StatementEnd
