-- What services have declared as a queue's retention, so that a restart can be told from a new declaration.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN declared_retention jsonb;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 118; oldest program version 1';
