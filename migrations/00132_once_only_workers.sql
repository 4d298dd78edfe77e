-- Records which workers check once-only jobs, so that doctor and the status can name the others.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 132; oldest program version 1';
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN checks_once boolean;
