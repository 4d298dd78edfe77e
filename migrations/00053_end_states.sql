-- The records from which the states of a tree follow (docs/internals/end-states.md). functions/failure_jobs.sql describes the functions.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 53; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- Every failure job of the trees in failures, including reruns and detached parts of one.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".failure_jobs (
  job_id    bigint  NOT NULL,
  root_id   bigint  NOT NULL,               -- the tree that failed
  undoes    boolean NOT NULL,
  completed boolean NOT NULL DEFAULT false, -- with all of its descendants; recorded only if it undoes the work
  CONSTRAINT failure_jobs_pkey PRIMARY KEY (job_id)
);
CREATE INDEX failure_jobs_tree ON "${COPPICE_SCHEMA:-coppice}".failure_jobs (root_id, job_id);

-- Every tree that is a rerun or has one.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".reruns (
  root_id     bigint      NOT NULL,
  original_id bigint      NOT NULL,               -- the tree to which the chain of reruns goes back
  work_id     bigint      NOT NULL,               -- the same, for the chain of reruns that reuse results
  due_at      timestamptz NOT NULL DEFAULT now() + interval '1 day', -- when a reaper next checks whether the row is needed
  skips_undo  boolean     NOT NULL DEFAULT false, -- a failure does not start the tree's undo job
  CONSTRAINT reruns_pkey PRIMARY KEY (root_id)
);
CREATE INDEX reruns_original ON "${COPPICE_SCHEMA:-coppice}".reruns (original_id, root_id);
CREATE INDEX reruns_due ON "${COPPICE_SCHEMA:-coppice}".reruns (due_at);

-- Roles get the privileges that they have on failures. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.failures', '"${COPPICE_SCHEMA:-coppice}".failures', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class f CROSS JOIN LATERAL aclexplode(f.relacl) a JOIN pg_class t ON t.relnamespace = f.relnamespace
    WHERE f.oid = current_setting('coppice.failures')::regclass AND a.grantee <> t.relowner AND t.relname IN ('failure_jobs', 'reruns')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._fail_tree(schema_name text, root bigint, root_meta json, how text, cause bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  reasons text[] := string_to_array(substring(root_meta::text FROM '[{,] *"coppice[.]on_failure_when": *"([a-z,]*)"'), ',');
  undo boolean := strpos(root_meta::text, '"coppice.on_failure_undoes":') > 0;
  job bigint;
BEGIN
  IF (how = ANY (reasons) OR undo AND how = 'dead' AND cause <> root AND 'stalled' = ANY (reasons)) IS NOT TRUE
    OR undo AND EXISTS (SELECT FROM reruns WHERE root_id = root AND skips_undo)
  THEN
    RETURN;
  END IF;
  -- If a tree is cancelled because its dead job was removed, it never recovered, and this is still the same failure.
  INSERT INTO failures AS f (root_id, reason, undoes) VALUES (root, how, undo) ON CONFLICT (root_id)
  DO UPDATE SET reason = how, retried = false, recovery = NULL, undoes = undo, job_id = NULL, error = NULL
  WHERE f.retried OR f.recovery = 'completed' OR f.recovery = 'removed' AND strpos(root_meta::text, '"coppice.missing":') = 0;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  BEGIN
    IF root_meta ->> '' IS NULL THEN
      RAISE 'it was given as metadata to an older release, which did not check its queues';
    END IF;
    job := (_insert_document((root_meta ->> 'coppice.on_failure') COLLATE "C", schema_name, true)).id;
    UPDATE jobs SET meta = _encode_meta(jsonb_strip_nulls(jsonb_build_object('coppice.share', root_meta ->> 'coppice.share'))
      || coalesce(meta::jsonb, '{}') || jsonb_build_object(
      'coppice.failed_tree', root::text, 'coppice.failure_reason', how, 'coppice.failed_job', cause::text))::json
    WHERE id = ANY (job || ARRAY(SELECT id FROM jobs WHERE root_id = job AND parent_id IS NOT NULL));
    UPDATE failures SET job_id = job WHERE root_id = root;
    INSERT INTO failure_jobs (job_id, root_id, undoes) VALUES (job, root, undo);
  EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded OR plpgsql_error THEN
    UPDATE failures SET error = SQLERRM WHERE root_id = root;
    RAISE WARNING 'the failure job of tree % cannot be inserted: %', root, SQLERRM;
  END;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._stall_tree(schema_name text, parent bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  s record;
BEGIN
  SELECT p.root_id, r.meta, coalesce(substring(c.closing_why FROM '^job ([0-9]{1,18}) died$')::bigint, c.id) AS cause INTO s
  FROM (SELECT * FROM jobs WHERE id = parent OFFSET 0) p
  CROSS JOIN LATERAL (SELECT meta, closing FROM jobs WHERE id = p.root_id OFFSET 0) r
  CROSS JOIN LATERAL (SELECT id, meta, closing_why FROM dead_jobs WHERE root_id = p.root_id AND (parent_id, id) > (p.id, 0) AND parent_id <= p.id
    ORDER BY parent_id, id LIMIT 1) c
  WHERE p.state = 'waiting' AND p.stalled_at IS NOT NULL AND p.closing IS NULL AND r.closing IS NULL
    AND r.meta::text ~ '[{,] *"coppice[.]on_failure_when": *"[a-z,]*stalled'
    AND (NOT p.sealed AND strpos(c.meta::text, 'coppice.producer":') > 0
      OR (p.sealed OR p.tolerate_ratio = 0) AND p.on_dead <> 'proceed' AND p.dead > p.tolerate_count
        AND (p.dead::float8 / greatest(p.pending + p.completed + p.cancelled + p.removed + p.dead, 1))::real > p.tolerate_ratio);
  IF NOT FOUND THEN
    RETURN;
  ELSIF strpos(s.meta::text, '"coppice.on_failure_undoes":') > 0 AND NOT EXISTS (SELECT FROM reruns WHERE root_id = s.root_id AND skips_undo) THEN
    UPDATE jobs SET closing = 'fail_fast', closing_why = 'job ' || s.cause || ' died', stalled_at = NULL WHERE id = parent;
  ELSE
    PERFORM _fail_tree(schema_name, s.root_id, s.meta, 'stalled', s.cause);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._recover_tree(root bigint, how text) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  UPDATE failures SET recovery = how WHERE root_id = root AND reason = 'stalled' AND recovery IS DISTINCT FROM 'completed'
    AND (SELECT closing IS NULL FROM jobs WHERE id = root);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._recover_tree FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_undo(job bigint, root_completed boolean) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  UPDATE failure_jobs SET completed = root_completed AND NOT EXISTS (SELECT FROM dead_jobs WHERE root_id = job)
    AND NOT EXISTS (SELECT FROM history WHERE root_id = job AND parent_id IS NOT NULL AND (state = 'cancelled' OR cancelled + removed > 0))
    AND NOT EXISTS (SELECT FROM audit WHERE root_id = job AND action IN ('delete', 'purge', 'discard'))
  WHERE job_id = job AND undoes;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_undo FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._link_rerun(old_root bigint, from_job bigint, detail json) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  new_root bigint := detail ->> 'to';
  reuses boolean := (from_job <> old_root AND detail ->> 'reused' <> '0') IS TRUE;
  source reruns;
  other bigint;
  failed bigint;
BEGIN
  IF new_root IS NULL THEN -- the audit row of the new tree
    RETURN;
  END IF;
  INSERT INTO reruns (root_id, original_id, work_id) VALUES (old_root, old_root, old_root) ON CONFLICT DO NOTHING;
  SELECT * INTO source FROM reruns WHERE root_id = old_root;
  PERFORM FROM reruns WHERE root_id = source.original_id FOR UPDATE;
  INSERT INTO reruns (root_id, original_id, work_id, skips_undo)
  VALUES (new_root, source.original_id, CASE WHEN reuses THEN source.work_id ELSE new_root END, reuses AND detail -> 'undo_reused' IS NULL)
  ON CONFLICT DO NOTHING;
  other := (SELECT original_id FROM reruns WHERE root_id = new_root);
  IF other <> source.original_id THEN
    UPDATE reruns SET original_id = least(other, source.original_id) WHERE original_id = greatest(other, source.original_id);
  END IF;
  INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT new_root, root_id, undoes FROM failure_jobs WHERE job_id = old_root
  ON CONFLICT DO NOTHING RETURNING root_id INTO failed;
  UPDATE failures f SET job_id = new_root
  WHERE root_id = failed AND (SELECT r.original_id FROM reruns r WHERE r.root_id = f.job_id) = source.original_id;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._link_rerun FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_older_bulk(root bigint, bulk bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  IF EXISTS (SELECT FROM reruns WHERE original_id = (SELECT original_id FROM reruns WHERE root_id = root) AND root_id > root)
    AND (SELECT ids IS NULL AND (f ->> 'ids' IS NULL OR f ->> 'all' = 'true') FROM bulks, coalesce(filter -> 'guarded', filter) AS f WHERE id = bulk)
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('tree %s is superseded by a rerun; to run it anyway, retry it by id', root);
  ELSIF EXISTS (SELECT FROM failures f WHERE root_id = (SELECT root_id FROM failure_jobs WHERE job_id = root)
    AND (retried OR recovery IS NOT NULL) AND (SELECT true FROM jobs WHERE id = f.root_id))
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('failure job %s would run beside its tree; retry it when that has ended', root);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_older_bulk FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  t record;
  ended text;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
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
          coalesce(substring(t.closing_why FROM '^job ([0-9]{1,18}) died$')::bigint, t.root_id));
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
    IF OLD.parent_id IS NOT NULL THEN -- a stalled branch
      PERFORM _recover_tree(OLD.root_id, 'removed') WHERE ended = 'cancelled';
    ELSIF strpos(OLD.meta::text, '"coppice.on_failure":') = 0 THEN
      PERFORM _end_undo(OLD.id, ended = 'completed' AND OLD.cancelled + OLD.removed = 0);
    ELSIF ended = 'cancelled' THEN
      PERFORM _fail_tree(schema_name, OLD.id, OLD.meta, 'cancelled', OLD.id);
    END IF;
  WHEN 'recovered' THEN
    IF NEW.completed > OLD.completed THEN
      PERFORM _recover_tree(NEW.root_id, 'completed');
    ELSIF NEW.stalled_at IS NULL THEN
      PERFORM _recover_tree(NEW.root_id, 'removed');
    END IF;
  WHEN 'rerun' THEN
    PERFORM _link_rerun(NEW.root_id, NEW.job_id, NEW.detail);
  WHEN 'detached' THEN
    PERFORM _refuse_undone(OLD.root_id);
    INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT NEW.id, root_id, undoes FROM failure_jobs WHERE job_id = OLD.root_id;
  WHEN 'restored' THEN -- a statement restores either all of its rows or none
    IF current_setting('coppice.completing', true) = 'true' THEN
      PERFORM _end_undo(id, cancelled + removed = 0)
      FROM (SELECT * FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.failed_tree":') > 0 ORDER BY id) c;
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
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".audit, "${COPPICE_SCHEMA:-coppice}".failures IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '200ms';
CREATE OR REPLACE TRIGGER failed_tree_left AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (CASE WHEN OLD.parent_id IS NOT NULL THEN OLD.stalled_at IS NOT NULL
    ELSE strpos(OLD.meta::text, '"coppice.on_failure":') > 0 OR strpos(OLD.meta::text, '"coppice.failed_tree":') > 0 END)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('left');
CREATE TRIGGER failed_tree_recovered AFTER UPDATE OF stalled_at ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.dead < OLD.dead AND OLD.stalled_at IS NOT NULL AND NEW.pending = OLD.pending) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('recovered');
CREATE TRIGGER tree_rerun AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".audit FOR EACH ROW
  WHEN (NEW.action = 'rerun') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('rerun');
-- How a stall ended without a retry: a dead job was 'completed' or 'removed'. The next failure inserts another job.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".failures ADD recovery text COLLATE "C";
