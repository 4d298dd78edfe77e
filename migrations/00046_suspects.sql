-- Columns for retrying lost jobs apart (docs/internals/leases.md, Suspects).
--   max_suspects: of a suspect: how many may run on its worker, itself included; 0: it runs alone. Ignored while lost is 0.
--   reserved_*:   the latest claim that was to run alone on the worker, and since when.
--   lost_jobs:    how many jobs may have been running, kept between the transactions of the worker's rescue.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".dead_jobs IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers
  ADD COLUMN reserved_id bigint, ADD COLUMN reserved_seq bigint, ADD COLUMN reserved_at timestamptz, ADD COLUMN lost_jobs integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN max_suspects integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD COLUMN max_suspects integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD COLUMN max_suspects integer;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 46; oldest program version 1';
