-- A limit on how many jobs of one tree run at once. The columns are NULL in all other trees.
--   tree_limit:  set in all jobs of the tree. The root's value applies; 0: the limit was removed.
--   tree_level:  the job's depth. Deeper jobs start first.
--   tree_parked: of a parked job: it waits for its tree, rather than for its group or limit.

-- +goose Up
-- +goose ENVSUB ON
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN tree_limit integer, ADD COLUMN tree_level integer, ADD COLUMN tree_parked boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD COLUMN tree_limit integer, ADD COLUMN tree_level integer, ADD COLUMN tree_parked boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD COLUMN tree_limit integer, ADD COLUMN tree_level integer, ADD COLUMN tree_parked boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".marks ADD COLUMN tree_ids bigint[];

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 16; oldest program version 1';
