-- Follows the bulk reruns that repeat what was built on some work (docs/internals/reruns.md, Downstream).

-- Removes the steps that an operation will no longer repeat, whichever release ends it. The operation's row protects them.
-- The runs that wait for a request are examined again at once, as in standing.RequestWithdrawn.
CREATE FUNCTION coppice.end_repeats() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS
$$ BEGIN
  EXECUTE format('DELETE FROM %I.need_repeats WHERE bulk_id = $1', TG_TABLE_SCHEMA) USING OLD.id;
  EXECUTE format('INSERT INTO %1$I.need_checks (root_id) SELECT root_id FROM %1$I.need_checks WHERE due_at > statement_timestamp()
    AND root_id IS NOT NULL AND NOT doubtful', TG_TABLE_SCHEMA);
  RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION coppice.end_repeats FROM PUBLIC;

CREATE TRIGGER repair_ended AFTER UPDATE OF finished_at ON coppice.rerun_bulks FOR EACH ROW
  WHEN (NEW.finished_at IS NOT NULL) EXECUTE FUNCTION coppice.end_repeats();

CREATE TRIGGER repair_deleted AFTER DELETE ON coppice.rerun_bulks FOR EACH ROW
  WHEN (OLD.finished_at IS NULL) EXECUTE FUNCTION coppice.end_repeats();
