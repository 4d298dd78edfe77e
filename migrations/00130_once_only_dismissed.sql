-- A dismissed job stays once-only, so that the dismissal can be undone.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 130; oldest program version 1';
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs
  ADD COLUMN once_ms bigint, ADD COLUMN once_key text COLLATE "C", ADD COLUMN once_decided_at timestamptz, ADD COLUMN once_repeat_at timestamptz;
