-- Records where the work of a step ran, and which of its inputs have changed.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 123; oldest program version 1';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_steps
  -- the run in which its work started, for a copy, that of its original
  ADD COLUMN ran_in bigint,
  -- the steps in its "if"
  ADD COLUMN conditions text[],
  -- its inputs in the same run that have changed since its work began
  ADD COLUMN outdated_by text[],
  ADD COLUMN outdated_at timestamptz,
  -- those for which an operator has accepted that
  ADD COLUMN accepted_inputs text[],
  ADD COLUMN accepted_at timestamptz,
  -- the current run at that time, whose later work is accepted too
  ADD COLUMN accepted_run bigint,
  -- its repair was cut short
  ADD COLUMN unrepaired boolean NOT NULL DEFAULT false;
