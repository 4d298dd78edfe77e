-- A producer is the first child of an open job, which adds the other children and seals it: the job of a pipeline's Stream.
-- Its parent neither tolerates its death nor runs without it, whatever the policies for the other children.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 31; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- Stalls or fails an open job if its producer is dead. It uses dead_jobs_tree and jobs_pkey; the job is already locked.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".stall_without_producer() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ BEGIN
  EXECUTE format($q$UPDATE %1$I.jobs p SET stalled_at = CASE WHEN p.on_dead <> 'fail' THEN coalesce($3, now()) END,
      closing = CASE WHEN p.on_dead = 'fail' THEN 'fail_fast' END,
      closing_why = CASE WHEN p.on_dead = 'fail' THEN 'job ' || c.id || ' died' END
    FROM (SELECT id, meta FROM %1$I.dead_jobs WHERE root_id = $1 AND (parent_id, id) > ($2, 0) AND parent_id <= $2
      ORDER BY parent_id, id LIMIT 1) c
    WHERE p.id = $2 AND p.closing IS NULL AND strpos(c.meta::text, 'coppice.producer":') > 0$q$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.id, OLD.stalled_at;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- Gives the parent of a producer that is leaving the policy on_missing: cancel, which the next trigger applies. It uses the
-- primary keys; the parent is already locked.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_producer() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  place text;
BEGIN
  FOREACH place IN ARRAY '{jobs,dead_jobs}'::text[] LOOP
    EXECUTE format($q$UPDATE %1$I.%2$I SET meta = ('{"' || 'coppice.on_missing' || '":"cancel"'
        || CASE WHEN strpos(meta::text, ':') > 0 THEN ',' || substr(meta::text, strpos(meta::text, '{') + 1) ELSE '}' END)::json
      WHERE id = $1 AND coalesce(meta::text, '') !~ '"coppice[.]on_missing":'
        AND NOT EXISTS (SELECT FROM %1$I.jobs restored WHERE restored.id = $2 AND restored.closing IS NULL)$q$, TG_TABLE_SCHEMA, place)
    USING OLD.parent_id, OLD.id;
  END LOOP;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- A row's triggers run in the order of their names, and before those of its statement, such as missing_dead_child.
SET LOCAL lock_timeout = '200ms';
CREATE TRIGGER producer_died AFTER UPDATE OF dead ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NOT NEW.sealed AND NEW.dead NOT IN (0, OLD.dead) AND NEW.stalled_at IS NULL)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".stall_without_producer();
CREATE TRIGGER producer_cancelled AFTER UPDATE OF closing_by ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.closing = 'cancelled' AND strpos(NEW.meta::text, 'coppice.producer":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_producer();
CREATE TRIGGER producer_missing AFTER UPDATE OF closing_by ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.closing = 'cancelled' AND strpos(NEW.meta::text, 'coppice.producer":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('step');
CREATE TRIGGER producer_removed AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (strpos(OLD.meta::text, 'coppice.producer":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_producer();
