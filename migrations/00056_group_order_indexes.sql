-- The blocked steps of each group, and the jobs that might have to pass them (docs/internals/dependencies.md).
-- The expressions of the second keep the planner from confusing it with jobs_group.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".jobs_group_blocked;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY jobs_group_blocked ON "${COPPICE_SCHEMA:-coppice}".jobs (group_key, root_id, id)
  WHERE group_key IS NOT NULL AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(meta::text, '"coppice.open_ms"') = 0;
-- +goose StatementEnd
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".jobs_group_trees;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY jobs_group_trees ON "${COPPICE_SCHEMA:-coppice}".jobs
  (group_key, (CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END), id)
  WHERE group_key IS NOT NULL AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE;
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 56; oldest program version 1';
-- +goose StatementEnd
