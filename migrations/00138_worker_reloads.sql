-- Records when a worker last read its files, so that a command can wait for the outcome of a reload, and the secrets of the files
-- that it refused, so that other workers mask them too.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 138; oldest program version 1';
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN files_read_at timestamptz, ADD COLUMN refused_secret_names text[];
