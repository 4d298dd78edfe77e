-- A dismissed job keeps all its options, so that the dismissal can be undone.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs ADD COLUMN skip_on_timeout boolean;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 66; oldest program version 1';
