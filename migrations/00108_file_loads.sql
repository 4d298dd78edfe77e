-- More of what workers record about their files (docs/internals/schedules.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 108; oldest program version 1';

ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers
  ADD COLUMN secret_names text[],   -- of the variables that its files list in "secrets"
  ADD COLUMN serves_folder boolean; -- it was given a folder, and not only single files

-- These describe the last start or reload of a worker that had the pipeline's file.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules
  ADD COLUMN file_loaded_at timestamptz, -- equal for files that were loaded together
  ADD COLUMN served_until_idle boolean,
  ADD COLUMN secret_names text[];
