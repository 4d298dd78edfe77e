-- The jobs of a limited tree that run, and those that wait only for the tree, in the order in which they start.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".jobs_tree_limit;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY jobs_tree_limit ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id, state, queue, priority, tree_level DESC, id)
  WHERE tree_limit IS NOT NULL AND (state = 'running' OR state = 'ready' AND NOT held AND (NOT parked OR tree_parked));
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 17; oldest program version 1';
-- +goose StatementEnd
