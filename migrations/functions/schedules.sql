-- Keeps the runs of a schedule apart (docs/internals/schedules.md, Retried runs).
--
-- The statements are generated from the migrations. To change one, see "Changing a function" in ../doc.go.

-- Holds the new undo job of a run that was ended while it waited for its turn. The wait passes to that job.
-- A wait that is already locked is being released. It reads schedule_waits_pkey, and uses jobs_pkey and jobs_tree.
CREATE FUNCTION coppice.hold_undo_job() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$ BEGIN
  EXECUTE format($q$WITH passed AS (
      UPDATE %1$I.schedule_waits SET root_id = $2
      WHERE ctid = ANY (ARRAY(SELECT ctid FROM %1$I.schedule_waits WHERE schedule > '' AND root_id = $1 FOR UPDATE SKIP LOCKED)) RETURNING 1
    )
    UPDATE %1$I.jobs SET held = true
    WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
      AND EXISTS (SELECT FROM passed)$q$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.job_id;
  RETURN NULL;
END $$;

CREATE TRIGGER undo_job_waits AFTER UPDATE OF job_id ON coppice.failures FOR EACH ROW
  WHEN (NEW.undoes AND NEW.job_id IS NOT NULL) EXECUTE FUNCTION coppice.hold_undo_job();
