-- Skips the steps whose conditions are false, and lets a run go on without its optional steps (docs/internals/dependencies.md).

-- Reports whether a result is other than empty or false. Package control has the same pattern, for encrypted results.
CREATE FUNCTION coppice.is_true_result(value json) RETURNS boolean
IMMUTABLE LANGUAGE sql AS
$$ SELECT value::text COLLATE "C" !~* E'^\\s*(null|false|\\[\\s*\\]|\\{\\s*\\}|"( |\\\\[nrt])*(false|f|no|off)?( |\\\\[nrt])*")\\s*$' $$;
GRANT EXECUTE ON FUNCTION coppice.is_true_result TO PUBLIC;

-- Reports whether any condition in a step's metadata has a result other than empty or false. It returns NULL if that depends on an
-- encrypted result that no process has evaluated. It uses results_child, without locks.
CREATE FUNCTION coppice.conditions_hold(schema_name text, parent bigint, meta json) RETURNS boolean
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN meta ->> 'coppice.if' IS NULL OR true = ANY (ARRAY(
    SELECT CASE WHEN r.value IS NULL THEN false
      WHEN left(r.value::text, 300) ~ E'^\\s*\\[\\s*"coppice[.]encrypted"' THEN r.is_true
      ELSE is_true_result(r.value) END
    FROM json_array_elements_text((meta ->> 'coppice.if')::json) AS k(key) CROSS JOIN LATERAL (
      SELECT * FROM results WHERE parent_id = parent AND child_key >= k.key AND child_key <= k.key ORDER BY child_key LIMIT 1) r));
END $$;
GRANT EXECUTE ON FUNCTION coppice.conditions_hold TO PUBLIC;

-- Completes blocked steps as skipped, for unblock, and returns the jobs that watched them. Their rows in results get their keys in a
-- second statement, because the trigger would otherwise recurse once for each step of a chain. The parents are locked. It uses the
-- primary keys and jobs_blocked.
CREATE FUNCTION coppice.skip_steps(schema_name text, ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  job bigint;
  step record;
  watchers bigint[] := '{}';
BEGIN
  FOREACH job IN ARRAY ids LOOP
    WITH removed AS (
      DELETE FROM jobs j WHERE id = job AND (closing IS NULL) IS TRUE RETURNING j, ARRAY(SELECT json_array_elements_text((meta ->> 'coppice.if')::json)) AS keys
    ) INSERT INTO history SELECT h.* FROM removed, json_populate_record(json_populate_record(NULL::history, to_json(j)), json_build_object(
      'state', 'completed', 'skipped', true, 'held', false, 'finished_at', statement_timestamp(), 'error', format(CASE cardinality(keys)
        WHEN 1 THEN 'skipped because the result of %s is empty or false' ELSE 'skipped because the results of %s are empty or false' END,
        array_to_string(keys, ', ')))) h
    RETURNING parent_id, parent_round, kind, child_key INTO step;
    CONTINUE WHEN NOT FOUND;
    UPDATE jobs SET pending = pending - 1, completed = completed + 1 WHERE id = step.parent_id;
    UPDATE dead_jobs SET pending = pending - 1, completed = completed + 1 WHERE id = step.parent_id;
    PERFORM finalize_run(schema_name, step.parent_id);
    INSERT INTO results (parent_id, child_id, round, kind, outcome) VALUES (step.parent_id, job, coalesce(step.parent_round, 1), step.kind, 'skipped');
    UPDATE results SET child_key = step.child_key WHERE parent_id = step.parent_id AND child_id = job;
    watchers := watchers || ARRAY(SELECT id FROM jobs
      WHERE coalesce(parent_id, 0) = step.parent_id AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = step.child_key
        AND blocked_on IS NOT NULL AND num_nulls(closing) = 1);
  END LOOP;
  RETURN watchers;
END $$;
GRANT EXECUTE ON FUNCTION coppice.skip_steps TO PUBLIC;

-- Makes the locked root of a run ready if it has nothing left to wait for, and wakes its queue as unblock does. It uses jobs_pkey.
CREATE FUNCTION coppice.finalize_run(schema_name text, root bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  woken text;
BEGIN
  UPDATE jobs SET state = CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END, run_at = greatest(run_at, now())
  WHERE id = root AND (state = 'waiting' AND sealed AND closing IS NULL AND pending = 0 AND dead <= tolerate_count) IS TRUE
  RETURNING queue INTO woken;
  IF FOUND THEN
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN strpos(woken, chr(9)) > 0 THEN woken || chr(9) ELSE woken END);
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION coppice.finalize_run TO PUBLIC;

-- Makes the jobs that the calling statement has restored wait for an optional step, if they are its dependents or below one. They may
-- have died for lack of its work. Their ancestors up to the dependent are blocked too, so that unblock descends to them. An open parent
-- cannot be blocked, so its branch runs at once. It uses jobs_tree and jobs_pkey, and locks those ancestors out of order, as unblock does.
CREATE FUNCTION coppice._block_restored_dependents(root bigint, step text) RETURNS void
LANGUAGE plpgsql AS
$$ BEGIN
  WITH RECURSIVE below AS (
    SELECT id, ARRAY[id] AS path, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN root AND root AND CASE
      WHEN sealed AND closing IS NULL AND state <> 'running' AND strpos(meta::text, '"coppice.after":') > 0
      THEN (meta ->> 'coppice.after')::jsonb ? step END
    UNION ALL
    SELECT c.id, b.path || c.id, c.pending, c.age_from FROM below b CROSS JOIN LATERAL (
      SELECT id, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN b.id AND b.id
        AND (sealed AND closing IS NULL AND state <> 'running' AND coalesce(meta::text, '') !~ '"coppice[.]open_ms":"[1-9]') IS TRUE OFFSET 0) c
    WHERE b.pending > 0
  ) UPDATE jobs SET state = 'waiting', blocked_on = 'dependencies', sealed = false, seal_by = NULL, round = greatest(round, 1),
    waits_for = CASE WHEN parent_id = root THEN step END,
    meta = CASE WHEN round = 0 OR strpos(meta::text, '"coppice.open_ms":') > 0 THEN coalesce(meta, '{}')
      WHEN strpos(meta::text, ':') > 0 THEN ('{"coppice.open_ms":"0",' || substr(meta::text, strpos(meta::text, '{') + 1))::json
      ELSE '{"coppice.open_ms":"0"}' END
  WHERE id = ANY (ARRAY(SELECT DISTINCT unnest(path) FROM below WHERE age_from = statement_timestamp()));
END $$;
REVOKE ALL ON FUNCTION coppice._block_restored_dependents FROM PUBLIC;

-- Lists the steps of a completed tree that went on without an optional step which has completed since. It judges as _went_on_without does,
-- but by the history, so the tree needs no record. A reused step has the times of its original. It uses history_tree and history_id.
CREATE FUNCTION coppice.early_steps_in_history(schema_name text, root bigint) RETURNS TABLE (step text, lacked text, lacked_id bigint) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  IF (SELECT bool_or(strpos(meta::text, '"coppice.optional":') > 0) FROM (
      SELECT meta FROM history WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000) h) IS NOT TRUE THEN
    RETURN;
  END IF;
  RETURN QUERY WITH RECURSIVE copies AS (
    SELECT id, child_key, meta, h AS source FROM history h WHERE root_id = root AND parent_id BETWEEN root AND root AND state = 'completed'
    UNION ALL SELECT c.id, c.child_key, c.meta, o.h FROM copies c CROSS JOIN LATERAL (
      SELECT h FROM history h WHERE id = substring((c.source).meta ->> 'coppice.reused_from' FROM '^[0-9]{1,18}$')::bigint LIMIT 1) o
    WHERE (o.h).id < (c.source).id
  ), steps AS MATERIALIZED (
    SELECT id, child_key, meta, (source).skipped, (source).actor, (source).result, (source).age_from, (source).finished_at,
      least((source).started_at, (SELECT min(started_at) FROM (SELECT started_at FROM history WHERE (source).round > 0
        AND root_id = (source).root_id AND parent_id BETWEEN (source).id AND (source).id ORDER BY parent_id, id LIMIT 1000) r)) AS started_at
    FROM copies WHERE (source).meta ->> 'coppice.reused_from' IS NULL
  ), optional AS MATERIALIZED (
    SELECT * FROM steps WHERE NOT skipped AND strpos(meta::text, '"coppice.optional":') > 0
  ) SELECT d.child_key, o.child_key, o.id FROM optional o, steps d
  WHERE d.actor IS NULL AND coalesce(d.started_at, d.finished_at) < o.finished_at
    AND (d.started_at <= o.started_at OR least(d.age_from, d.finished_at) < o.finished_at)
    AND CASE WHEN NOT d.skipped THEN (d.meta ->> 'coppice.after')::jsonb ? o.child_key
      WHEN is_true_result(o.result) THEN (d.meta ->> 'coppice.if')::jsonb ? o.child_key END;
END $$;
REVOKE ALL ON FUNCTION coppice.early_steps_in_history FROM PUBLIC;
GRANT EXECUTE ON FUNCTION coppice.early_steps_in_history TO PUBLIC;

-- Follows an optional step into and out of the dead-letter queue, so that its root tolerates exactly the optional steps that are dead.
-- The statement has locked the root, and has judged it by the earlier tolerance. This runs before the statement's other triggers, which
-- therefore see the corrected rows. It uses the primary keys and the indexes of trees.
CREATE FUNCTION coppice.follow_optional_steps() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  sender text := coalesce(current_setting('coppice.sender', true), '');
  root bigint := coalesce(NEW.root_id, OLD.root_id);
  tolerated integer;
  gone integer;
  run record;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  IF EXISTS (SELECT FROM jobs WHERE id = OLD.id) THEN
    PERFORM _block_restored_dependents(root, OLD.child_key);
  END IF;
  -- A step that is dismissed or deleted cancels neither its dependents nor its root, which counts it as removed for good.
  UPDATE results SET outcome = 'skipped' WHERE parent_id = root AND child_id = OLD.id AND coalesce(outcome, 'cancelled') = 'cancelled';
  gone := FOUND::integer;
  UPDATE dismissed_jobs SET counted_in_round = NULL WHERE id = OLD.id;
  SELECT count(*) INTO tolerated FROM dead_jobs
  WHERE root_id = root AND parent_id BETWEEN root AND root AND strpos(meta::text, '"coppice.optional":') > 0;
  UPDATE dead_jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone)
  WHERE id = root;
  UPDATE jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone),
    stalled_at = CASE WHEN dead > tolerated THEN coalesce(stalled_at, now()) END,
    state = CASE WHEN dead > tolerated AND state <> 'running' THEN 'waiting' ELSE state END
  WHERE id = root RETURNING meta, stalled_at, closing INTO run;
  IF NOT FOUND OR TG_OP = 'DELETE' OR run.closing IS NOT NULL THEN
    RETURN NULL;
  END IF;
  IF run.stalled_at IS NULL THEN -- it counts as a stall that ends at once, so that a later failure is reported too
    PERFORM _fail_tree(schema_name, root, run.meta, 'stalled', NEW.id);
    PERFORM _recover_tree(root, 'completed');
  END IF;
  setting := set_config('coppice.sender', '', true); -- which does not expect a death to start anything
  PERFORM unblock_after(schema_name, ARRAY[root], ARRAY[NEW.child_key], NULL);
  setting := set_config('coppice.sender', sender, true);
  PERFORM finalize_run(schema_name, root);
  RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION coppice.follow_optional_steps FROM PUBLIC;

-- Raises the root's tolerance, inserts the failure job, and unblocks the dependents.
CREATE TRIGGER optional_step_died AFTER INSERT ON coppice.dead_jobs FOR EACH ROW
  WHEN (NEW.parent_id = NEW.root_id AND strpos(NEW.meta::text, '"coppice.optional":') > 0) EXECUTE FUNCTION coppice.follow_optional_steps();

-- Lowers that tolerance, keeps the step from counting as missing, and blocks the dependents that are retried with it.
CREATE TRIGGER optional_step_left AFTER DELETE ON coppice.dead_jobs FOR EACH ROW
  WHEN (OLD.parent_id = OLD.root_id AND strpos(OLD.meta::text, '"coppice.optional":') > 0) EXECUTE FUNCTION coppice.follow_optional_steps();
