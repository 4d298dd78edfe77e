-- Whether a queue divides its slots among shares (docs/internals/fair.md). Each such queue has an index, jobs_fair_*, which is
-- built when it becomes fair.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN fair boolean NOT NULL DEFAULT false;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 48; oldest program version 1';

-- +goose Down
SET LOCAL lock_timeout = '150ms';
SELECT set_config('coppice.jobs', '"${COPPICE_SCHEMA:-coppice}".jobs', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  found_index regclass;
BEGIN
  FOR found_index IN SELECT c.oid FROM pg_index x JOIN pg_class c ON c.oid = x.indexrelid
    WHERE x.indrelid = current_setting('coppice.jobs')::regclass AND starts_with(c.relname, 'jobs_fair_')
  LOOP
    EXECUTE format('DROP INDEX %s', found_index);
  END LOOP;
END $$$$;
-- +goose StatementEnd
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues DROP COLUMN fair;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 47; oldest program version 1';
