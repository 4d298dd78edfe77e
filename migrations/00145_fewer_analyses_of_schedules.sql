-- The renewals of declarations rewrite every schedule six times a minute, without changing what the planner needs to know. By default,
-- the server would analyze the table each minute, log the new statistics, and plan every statement that reads it again.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 145; oldest program version 1';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules SET (autovacuum_analyze_scale_factor = 100);
