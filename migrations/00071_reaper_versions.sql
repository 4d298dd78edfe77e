-- A reaper records the schema version that it was built for, so that doctor can name one that is too old for a feature in use.
-- Releases up to 0.3.0 leave the column NULL.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".passes ADD COLUMN program_version integer;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 71; oldest program version 1';
