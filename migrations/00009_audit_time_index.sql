-- Lets a list of the audit log find a period without reading the rest.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".audit_at;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY audit_at ON "${COPPICE_SCHEMA:-coppice}".audit (at, id);
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 9; oldest program version 1';
-- +goose StatementEnd
