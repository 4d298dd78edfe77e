-- Rejected signal steps, which a retry of everything leaves dead.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".dead_jobs_rejected;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY dead_jobs_rejected ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (root_id) WHERE reason = 'rejected';
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 42; oldest program version 1';
-- +goose StatementEnd
