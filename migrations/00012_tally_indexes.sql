-- Lets causes be found without sorting every group of dead letters. Only reapers write these rows.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".dead_tallies_size;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY dead_tallies_size ON "${COPPICE_SCHEMA:-coppice}".dead_tallies (n DESC, fingerprint DESC, queue, kind, reason);
-- +goose StatementEnd
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".dead_tallies_fingerprint;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY dead_tallies_fingerprint ON "${COPPICE_SCHEMA:-coppice}".dead_tallies (fingerprint, queue, kind, reason);
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 12; oldest program version 1';
-- +goose StatementEnd
