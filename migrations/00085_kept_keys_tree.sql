-- The kept dedup keys of each tree, which reruns and undo jobs free.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".kept_keys_tree;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY kept_keys_tree ON "${COPPICE_SCHEMA:-coppice}".kept_keys (root_id) WHERE root_id IS NOT NULL;
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 85; oldest program version 1';
-- +goose StatementEnd
