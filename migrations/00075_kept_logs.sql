-- logs_kept says whether the job's queue kept logs when the attempt failed. If it did, an attempt without a log wrote none. Older
-- programs leave it NULL.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".job_errors IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_errors ADD COLUMN logs_kept boolean;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 75; oldest program version 1';
