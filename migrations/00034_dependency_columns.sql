-- Columns for dependencies between siblings (docs/internals/dependencies.md).
--   waits_for:    of a blocked job: the key of the dependency that it watches; NULL: its last.
--   outcome:      of a child with a key: completed, skipped or cancelled; NULL: see child_outcome.
--   used:         a dependent was unblocked while the tree had dead letters, through which this child might be reopened.
--   reads_inputs: NULL for the workers of releases without dependencies.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".dead_jobs, "${COPPICE_SCHEMA:-coppice}".results IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN reads_inputs boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN waits_for text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD COLUMN waits_for text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD COLUMN waits_for text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".results ADD COLUMN outcome text COLLATE "C", ADD COLUMN used boolean;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 34; oldest program version 1';
