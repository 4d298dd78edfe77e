-- Lets the schema be renamed, and its tables be published for logical replication. It changes the catalog only:
-- no row is read or rewritten.

-- +goose Up
-- +goose ENVSUB ON

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 2; oldest program version 1';

-- The triggers find their tables through the schema of the table that fired them, whatever it is called by then.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead() RETURNS trigger LANGUAGE plpgsql AS $$$$
BEGIN
  IF EXISTS (SELECT FROM changed) THEN -- a statement that changed nothing is not worth planning the insert
    EXECUTE format('INSERT INTO %I.dead_changes (n, queue, kind, reason, fingerprint)
      SELECT %s * count(*), queue, kind, reason, fingerprint FROM changed GROUP BY queue, kind, reason, fingerprint',
      TG_TABLE_SCHEMA, CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END);
  END IF;
  RETURN NULL;
END $$$$;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_moved() RETURNS trigger LANGUAGE plpgsql AS $$$$
BEGIN
  EXECUTE format('INSERT INTO %I.dead_changes (n, queue, kind, reason, fingerprint)
    VALUES (-1, $$1, $$2, $$3, $$4), (1, $$5, $$6, $$7, $$8)', TG_TABLE_SCHEMA)
  USING OLD.queue, OLD.kind, OLD.reason, OLD.fingerprint, NEW.queue, NEW.kind, NEW.reason, NEW.fingerprint;
  RETURN NULL;
END $$$$;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_truncated() RETURNS trigger LANGUAGE plpgsql AS $$$$
BEGIN
  -- The lock waits for a fold that is running, and blocks no reader.
  EXECUTE format('LOCK TABLE %I.dead_tallies IN SHARE ROW EXCLUSIVE MODE', TG_TABLE_SCHEMA);
  EXECUTE format('DELETE FROM %I.dead_tallies', TG_TABLE_SCHEMA);
  EXECUTE format('DELETE FROM %I.dead_changes', TG_TABLE_SCHEMA);
  RETURN NULL;
END $$$$;
-- +goose StatementEnd

-- PostgreSQL refuses to update or delete rows of a published table that has no replica identity. Three tables have no
-- key, and one would cost every finished job an index entry, so their identity is the whole row.
--
-- The first lock blocks no reader or writer. It waits longer than deadlock_timeout, which makes autovacuum give way,
-- and it keeps partitions from being attached. The exclusive locks follow in the order in which a settle takes them.
-- Together they wait less than deadlock_timeout, so that the migration gives way rather than a worker.
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".history, "${COPPICE_SCHEMA:-coppice}".job_errors, "${COPPICE_SCHEMA:-coppice}".dead_changes
  IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '200ms';
-- A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.history', '"${COPPICE_SCHEMA:-coppice}".history', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  history regclass := current_setting('coppice.history');
  keyless regclass;
BEGIN
  FOR keyless IN
    SELECT c.oid FROM pg_class c LEFT JOIN pg_partition_tree(history) p ON p.relid = c.oid
    WHERE (p.relid IS NOT NULL OR c.relname IN ('job_errors', 'dead_changes')
        AND c.relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = history))
      AND c.relkind IN ('r', 'p') AND c.relreplident = 'd'
      AND NOT EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary)
    ORDER BY p.level NULLS LAST, c.relname DESC
  LOOP
    EXECUTE format('ALTER TABLE ONLY %s REPLICA IDENTITY FULL', keyless);
  END LOOP;
END $$$$;
-- +goose StatementEnd
