-- Lets a retry find the jobs that have had a dead letter's dedup key since. Jobs without a key get no index entries.
--
-- An index of the whole history cannot be built concurrently, so each partition has its own: the default one from here,
-- and a day's from its creation. Days that already exist are scanned until they expire.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".dead_jobs_dedup;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY dead_jobs_dedup ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (dropped_key, failed_at, id)
  WHERE dropped_key IS NOT NULL;
-- +goose StatementEnd
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".history_default_dedup;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY history_default_dedup ON "${COPPICE_SCHEMA:-coppice}".history_default (dedup_key, finished_at)
  WHERE dedup_key IS NOT NULL AND state = 'completed';
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 6; oldest program version 1';
-- +goose StatementEnd
