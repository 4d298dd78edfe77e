-- The outcomes of a bulk retry count the jobs that wait for signals.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 28; oldest program version 1';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulk_outcomes
  ADD COLUMN awaiting    bigint NOT NULL DEFAULT 0,
  ADD COLUMN signals     text   NOT NULL DEFAULT '', -- names the first few
  ADD COLUMN awaiting_at timestamptz;                -- equals counted_at, unless an older program has counted since
