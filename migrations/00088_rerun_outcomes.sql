-- Records how reruns end, and lets a rerun cancel the tree that it replaces without failing it (docs/internals/reruns.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 88; oldest program version 1';

-- A row lasts as long as its bulk operation, or its tree's row in reruns.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".rerun_outcomes (
  root_id bigint      NOT NULL, -- the new tree
  bulk_id bigint,               -- the operation that inserted it; NULL: none
  due_at  timestamptz NOT NULL DEFAULT now() + interval '1 day', -- when a reaper next checks whether the row is needed
  outcome text,                 -- how its root last ended: completed, dead, cancelled or unknown; NULL: it has not ended
  CONSTRAINT rerun_outcomes_pkey PRIMARY KEY (root_id)
);
CREATE INDEX rerun_outcomes_bulk ON "${COPPICE_SCHEMA:-coppice}".rerun_outcomes (bulk_id, root_id) WHERE bulk_id IS NOT NULL;
CREATE INDEX rerun_outcomes_due ON "${COPPICE_SCHEMA:-coppice}".rerun_outcomes (due_at);

-- Roles get the privileges that they have on reruns. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.reruns', '"${COPPICE_SCHEMA:-coppice}".reruns', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class b CROSS JOIN LATERAL aclexplode(b.relacl) a JOIN pg_class t ON t.relnamespace = b.relnamespace
    WHERE b.oid = current_setting('coppice.reruns')::regclass AND a.grantee <> t.relowner AND t.relname = 'rerun_outcomes'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_rerun(root bigint, how text) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  INSERT INTO rerun_outcomes (root_id, outcome) SELECT root, how
  WHERE EXISTS (SELECT FROM reruns WHERE root_id = root) ON CONFLICT (root_id) DO UPDATE SET outcome = how;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_rerun FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
$$$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  t record;
  ended text;
BEGIN
  IF schema_name = '$$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  CASE TG_ARGV[0]
  WHEN 'died' THEN
    FOR t IN
      SELECT root_id, meta, closing_why, NULL::bigint[] AS parents FROM changed
      WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0
      UNION ALL
      SELECT c.root_id, NULL, NULL, array_agg(c.parent_id) FROM (SELECT DISTINCT root_id, parent_id FROM changed WHERE parent_id IS NOT NULL) c
      GROUP BY c.root_id HAVING strpos((SELECT meta FROM jobs WHERE id = c.root_id)::text, '"coppice.on_failure":') > 0
      ORDER BY 1
    LOOP
      IF t.parents IS NULL THEN
        PERFORM _fail_tree(schema_name, t.root_id, t.meta, 'dead',
          coalesce(substring(t.closing_why FROM '^job ([0-9]{1,18}) died$$')::bigint, t.root_id));
      ELSE
        PERFORM _stall_tree(schema_name, parent) FROM unnest(t.parents) AS parent;
      END IF;
    END LOOP;
  WHEN 'sealed' THEN
    PERFORM _stall_tree(schema_name, NEW.id);
  WHEN 'left' THEN -- a running job may complete although it is being cancelled, or cancel itself
    ended := coalesce((SELECT state FROM dead_jobs WHERE id = OLD.id), (SELECT state FROM history WHERE id = OLD.id LIMIT 1), CASE
      WHEN OLD.parent_id IS NOT NULL OR OLD.closing = 'cancelled' AND OLD.state <> 'running'
        OR (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.id) THEN 'cancelled'
      WHEN OLD.closing IS NULL AND (OLD.state = 'running' OR OLD.kind = 'coppice.signal') THEN 'completed' ELSE 'unknown' END);
    IF OLD.parent_id IS NULL AND strpos(OLD.meta::text, '"coppice.rerun_of":') > 0 THEN
      PERFORM _end_rerun(OLD.id, ended);
    END IF;
    IF OLD.parent_id IS NOT NULL THEN -- a stalled branch
      PERFORM _recover_tree(OLD.root_id, 'removed') WHERE ended = 'cancelled';
    ELSIF strpos(OLD.meta::text, '"coppice.on_failure":') = 0 THEN
      PERFORM _end_undo(OLD.id, ended = 'completed' AND OLD.cancelled + OLD.removed = 0);
    ELSIF ended = 'cancelled' THEN
      PERFORM _fail_tree(schema_name, OLD.id, OLD.meta, 'cancelled', OLD.id)
      WHERE current_setting('coppice.replacing', true) IS DISTINCT FROM OLD.id::text;
      PERFORM _keep_params(OLD.id, OLD.kind, OLD.args, OLD.created_at);
    ELSIF ended = 'completed' THEN
      PERFORM _repair_failures(OLD.id);
    END IF;
  WHEN 'recovered' THEN
    IF NEW.completed > OLD.completed THEN
      PERFORM _recover_tree(NEW.root_id, 'completed');
    ELSIF NEW.stalled_at IS NULL THEN
      PERFORM _recover_tree(NEW.root_id, 'removed');
    END IF;
  WHEN 'rerun' THEN
    PERFORM _link_rerun(NEW.root_id, NEW.job_id, NEW.detail);
  WHEN 'bulk' THEN -- the step has locked this row of the original, so the latest run is its own
    INSERT INTO rerun_outcomes (root_id, bulk_id) SELECT max(root_id), NEW.bulk_id FROM reruns WHERE original_id = NEW.original_id
    ON CONFLICT DO NOTHING;
  WHEN 'detached' THEN
    PERFORM _refuse_undone(OLD.root_id);
    INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT NEW.id, root_id, undoes FROM failure_jobs WHERE job_id = OLD.root_id;
  WHEN 'restored' THEN -- a statement restores either all of its rows or none
    IF current_setting('coppice.completing', true) = 'true' THEN
      PERFORM _end_rerun(id, 'completed') FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.rerun_of":') > 0;
      PERFORM _end_undo(id, cancelled + removed = 0)
      FROM (SELECT * FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.failed_tree":') > 0 ORDER BY id) c;
      PERFORM _repair_failures(id)
      FROM (SELECT id FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0 ORDER BY id) c;
    END IF;
    FOR t IN
      SELECT c.root_id, f.undoes FROM (SELECT DISTINCT root_id FROM changed) c
      CROSS JOIN LATERAL (SELECT undoes FROM failures WHERE root_id = c.root_id OFFSET 0) f
      WHERE (SELECT true FROM failures ORDER BY root_id DESC LIMIT 1) AND (SELECT true FROM jobs WHERE id = (SELECT id FROM changed LIMIT 1))
      ORDER BY 1
    LOOP
      PERFORM _refuse_undone(t.root_id);
      UPDATE failures SET retried = true WHERE root_id = t.root_id;
      IF NOT t.undoes AND current_setting('coppice.whole_trees', true) = 'true' THEN -- another branch may have stalled meanwhile
        PERFORM _stall_tree(schema_name, id) FROM jobs WHERE root_id = t.root_id AND state = 'waiting' AND stalled_at IS NOT NULL;
      END IF;
    END LOOP;
    IF current_setting('coppice.states_checked', true) IS DISTINCT FROM 'true' THEN
      PERFORM _refuse_older_bulk(c.root_id, j.bulk_id)
      FROM (SELECT bulk_id FROM jobs WHERE id = (SELECT id FROM changed LIMIT 1) OFFSET 0) j
      CROSS JOIN LATERAL (SELECT DISTINCT root_id FROM changed WHERE j.bulk_id IS NOT NULL) c
      WHERE coalesce((SELECT true FROM reruns WHERE root_id = c.root_id), (SELECT true FROM failure_jobs WHERE job_id = c.root_id))
        AND coalesce((SELECT true FROM reruns ORDER BY root_id DESC LIMIT 1), (SELECT true FROM failures ORDER BY root_id DESC LIMIT 1));
    END IF;
  END CASE;
  RETURN NULL;
END $$$$;
-- +goose StatementEnd

CREATE OR REPLACE TRIGGER failed_tree_left AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (CASE WHEN OLD.parent_id IS NOT NULL THEN OLD.stalled_at IS NOT NULL
    ELSE strpos(OLD.meta::text, '"coppice.on_failure":') > 0 OR strpos(OLD.meta::text, '"coppice.failed_tree":') > 0
      OR strpos(OLD.meta::text, '"coppice.rerun_of":') > 0 END)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('left');
CREATE TRIGGER bulk_rerun AFTER UPDATE OF bulk_id ON "${COPPICE_SCHEMA:-coppice}".reruns FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('bulk');
