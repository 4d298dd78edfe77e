-- The pipeline files that workers serve, which the status compares (docs/internals/schedules.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 106; oldest program version 1';

-- The three arrays have an element for each pipeline. NULL: the worker records no files.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers
  ADD COLUMN pipelines text[],
  ADD COLUMN file_digests text[],
  ADD COLUMN files_loaded_at timestamptz[],
  ADD COLUMN reload_errors text[],         -- of the last reload, if it failed
  ADD COLUMN reload_failed_at timestamptz; -- the first failure since the worker last loaded its files

ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules
  ADD COLUMN file_digests text[],            -- of the pipeline's file, in the order in which they first appeared
  ADD COLUMN file_path text,                 -- where the last of them appeared
  ADD COLUMN lost_pause_of text COLLATE "C"; -- a paused pipeline that this one seems to have replaced, without being paused itself
