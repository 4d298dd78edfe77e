-- Columns for jobs that wait while an operator acts.
--   followed:        how many live jobs a bulk retry took on because they waited for its own, less those that later retries took from it.
--   rate_lowered_at: a job that was claimed before then, and still waits for its batch call, needs a new token.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulk_outcomes ADD COLUMN followed bigint NOT NULL DEFAULT 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".limits ADD COLUMN rate_lowered_at timestamptz;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 55; oldest program version 1';
