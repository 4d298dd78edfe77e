-- Records that an undo job may have reversed once-only work which its own tree had only found done.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 135; oldest program version 1';
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".once_work
  -- the last tree with an undo job that has skipped the work
  ADD COLUMN skipped_in bigint,
  -- the last such tree whose undo job was started, and when
  ADD COLUMN undo_in bigint, ADD COLUMN undo_at timestamptz;
CREATE INDEX once_work_skipped ON "${COPPICE_SCHEMA:-coppice}".once_work (skipped_in) WHERE skipped_in IS NOT NULL;
