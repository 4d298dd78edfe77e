-- Adds what remote workers need. The columns are NULL for workers that connect to the database.
--   owner:                 identifies the credentials that registered the worker.
--   claim_cursor:          names the last claim that returned jobs.
--   claim_queue:           its queue.
--   claim_ids, claim_seqs: its jobs and their fences; NULL once a heartbeat has acknowledged them.
--   claim_at:              when they were last sent; NULL once they are to be released instead.

-- +goose Up
-- +goose ENVSUB ON
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN owner text, ADD COLUMN claim_cursor text, ADD COLUMN claim_queue text,
  ADD COLUMN claim_ids bigint[], ADD COLUMN claim_seqs bigint[], ADD COLUMN claim_at timestamptz;

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 24; oldest program version 1';
