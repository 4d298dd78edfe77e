-- Whether a queue divides its slots among shares (docs/internals/fair.md). Each such queue has an index, jobs_fair_*, which is
-- built when it becomes fair.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN fair boolean NOT NULL DEFAULT false;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 48; oldest program version 1';
