-- The descriptions of a schedule, its params and its steps (docs/reference/schedules.md). Older programs leave them as they are.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 95; oldest program version 1';

-- {"schedule": TEXT, "params": {NAME: TEXT}, "steps": {NAME: TEXT}}, without what is empty. NULL: there are none.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules ADD COLUMN descriptions jsonb;
