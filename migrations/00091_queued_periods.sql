-- A queued tick keeps its period when the schedule's expression or zone changes (docs/reference/schedules.md, Deployments).

-- +goose Up
-- +goose ENVSUB ON
-- Set only at such a change. A position of 0 is NULL.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedule_runs ADD COLUMN period_value text, ADD COLUMN period_position integer;

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 91; oldest program version 1';
