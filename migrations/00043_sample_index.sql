-- A random sixteenth of the dead letters, by group, from which a sample of a large cause is read without scanning it.
-- Its expressions match no other query.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".dead_jobs_sample;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY dead_jobs_sample ON "${COPPICE_SCHEMA:-coppice}".dead_jobs
  (hashtextextended(fingerprint || ' ' || queue || ' ' || reason || ' ' || kind, 0), hashint8(id))
  WHERE hashint8(id) < -1879048192;
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 43; oldest program version 1';
-- +goose StatementEnd
