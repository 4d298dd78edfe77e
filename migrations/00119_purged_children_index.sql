-- Lets the status find the purges that took children from a tree, however many plain jobs were purged after them.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".audit_purged_children;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY audit_purged_children ON "${COPPICE_SCHEMA:-coppice}".audit (at)
  WHERE CASE WHEN action = 'purge' THEN detail -> 'jobs' ->> 0 <> root_id::text END;
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 119; oldest program version 1';
-- +goose StatementEnd
