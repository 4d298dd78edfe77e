-- A transaction that finds the holder of a dedup key waits for the synchronous standby when it commits. The holder's own
-- insert may have given up that wait, and a failover would then lose a job that the duplicate has acknowledged.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 26; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- A commit waits only if its transaction has written to the WAL. The message function has a fourth parameter since
-- PostgreSQL 17. Catching the lack of its privilege would take a subtransaction id.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._holder(key text, OUT id bigint, OUT replaceable boolean)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
-- +goose ENVSUB OFF
$$ BEGIN
  SELECT j.id, j.state IN ('ready', 'scheduled') AND j.round = 0 AND j.closing IS NULL INTO id, replaceable
  FROM jobs j WHERE j.dedup_key = key COLLATE "C";
  IF FOUND AND current_setting('synchronous_standby_names') <> '' THEN
    IF has_function_privilege(coalesce(to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text, boolean)'),
      to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text)')), 'EXECUTE')
    THEN
      PERFORM pg_catalog.pg_logical_emit_message(true, 'coppice', ''::text);
    END IF;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
