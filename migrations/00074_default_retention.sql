-- A reaper records whether it applies the default of a retention that nobody has set, so that commands can show what happens.
-- Releases up to 0.3.0 leave the column NULL.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".passes ADD COLUMN applies_defaults boolean;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 74; oldest program version 1';
