-- Keeps what a failure job must know of its tree, whose history may expire first (docs/internals/failure-jobs.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 78; oldest program version 1';
SET LOCAL check_function_bodies = off;

ALTER TABLE "${COPPICE_SCHEMA:-coppice}".failures
  ADD COLUMN repaired_by bigint,     -- the tree itself or another of its runs, which has completed since the failure
  ADD COLUMN kind text COLLATE "C",  -- these three are the root's, if the tree is a run of a pipeline file
  ADD COLUMN args json,
  ADD COLUMN created_at timestamptz;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._keep_params(root bigint, root_kind text, root_args json, root_created_at timestamptz) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  UPDATE failures SET kind = root_kind, args = root_args, created_at = root_created_at
  WHERE root_id = root AND kind IS NULL AND starts_with(root_kind, 'pipeline:');
END $$;
-- +goose StatementEnd
-- +goose ENVSUB ON
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._keep_params FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._repair_failures(root bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  run bigint;
BEGIN
  FOR run IN
    SELECT root UNION SELECT root_id FROM reruns WHERE original_id = (SELECT original_id FROM reruns WHERE root_id = root) ORDER BY 1
  LOOP
    UPDATE failures SET repaired_by = root WHERE root_id = run AND repaired_by IS NULL;
  END LOOP;
END $$;
-- +goose StatementEnd
-- +goose ENVSUB ON
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._repair_failures FROM PUBLIC;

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
  DO UPDATE SET reason = how, retried = false, recovery = NULL, undoes = undo, job_id = NULL, error = NULL,
    repaired_by = NULL, kind = NULL, args = NULL, created_at = NULL
  WHERE f.retried OR f.recovery = 'completed' OR f.recovery = 'removed' AND strpos(root_meta::text, '"coppice.missing":') = 0;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  PERFORM _keep_params(root, kind, args, created_at) FROM (SELECT kind, args, created_at FROM jobs WHERE id = root
    UNION ALL SELECT kind, args, created_at FROM dead_jobs WHERE id = root LIMIT 1) r;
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
-- +goose StatementEnd
-- +goose ENVSUB ON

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
  WHEN 'detached' THEN
    PERFORM _refuse_undone(OLD.root_id);
    INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT NEW.id, root_id, undoes FROM failure_jobs WHERE job_id = OLD.root_id;
  WHEN 'restored' THEN -- a statement restores either all of its rows or none
    IF current_setting('coppice.completing', true) = 'true' THEN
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
END $$;
-- +goose StatementEnd
-- +goose ENVSUB ON
