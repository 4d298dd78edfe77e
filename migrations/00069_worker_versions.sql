-- app_version is the version of the application that a worker runs, or NULL if it has none. A log has that of its worker.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".job_logs,
  "${COPPICE_SCHEMA:-coppice}".workers IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_logs ADD COLUMN app_version text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN app_version text;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 69; oldest program version 1';
