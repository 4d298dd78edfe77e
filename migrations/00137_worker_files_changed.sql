-- Records that a worker's files on disk differ from those that it has loaded, so that the status can say so.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 137; oldest program version 1';
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN files_changed_at timestamptz;
