-- Lets a worker whose pipeline file lacks a param of a run leave the job to one whose file has it (docs/internals/programs.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 80; oldest program version 1';

-- The names of the params that the worker's files declare, by pipeline. NULL: none, or the worker is of an older release.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN params jsonb;
