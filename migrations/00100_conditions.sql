-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 100; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".conditions_hold(schema_name text, parent bigint, meta json) RETURNS boolean
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN meta ->> 'coppice.if' IS NULL OR true = ANY (ARRAY(
    SELECT CASE WHEN r.value IS NULL THEN false
      WHEN left(r.value::text, 300) ~ E'^\\s*\\[\\s*"coppice[.]encrypted"' THEN r.is_true
      ELSE r.value::text COLLATE "C" !~* E'^\\s*(null|false|\\[\\s*\\]|\\{\\s*\\}|"( |\\\\[nrt])*(false)?( |\\\\[nrt])*")\\s*$' END
    FROM json_array_elements_text((meta ->> 'coppice.if')::json) AS k(key) CROSS JOIN LATERAL (
      SELECT * FROM results WHERE parent_id = parent AND child_key >= k.key AND child_key <= k.key ORDER BY child_key LIMIT 1) r));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".skip_steps(schema_name text, ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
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
        AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1);
  END LOOP;
  RETURN watchers;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".finalize_run(schema_name text, root bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock(schema_name text, ids bigint[], parents bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  woken text[];
  skipped bigint[];
  sender text := coalesce(current_setting('coppice.sender', true), ''); -- which wakes its own workers for the given jobs
BEGIN
  IF parents <> '{}' THEN
    WITH marked AS (
      UPDATE jobs j SET closing = 'cancelled', closing_by = NULL,
        closing_why = format('job %s cannot run without its dependency %s, which left without completing', j.id, to_json(d.lacks))
      FROM (SELECT DISTINCT u.parent FROM unnest(parents) AS u(parent) WHERE coalesce(
        (SELECT cancelled + removed > 0 AND closing IS NULL FROM jobs WHERE id = u.parent), true)) p,
        unmet_dependents(schema_name, p.parent, NULL, NULL, NULL) d
      WHERE j.id = ANY (ARRAY[d.job]) RETURNING j.root_id, j.id, j.queue, j.closing_why
    ) INSERT INTO audit (root_id, job_id, action, queue, actor, reason) SELECT root_id, id, 'cancel', queue, 'coppice', closing_why FROM marked;
  END IF;
  WHILE ids <> '{}' LOOP
    WITH decided AS MATERIALIZED (
      SELECT j.id, k.remaining, (j.meta ->> 'coppice.open_ms')::bigint AS open_ms, CASE
        WHEN k.remaining IS NOT NULL OR coalesce((SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' OR closing IS NOT NULL FROM jobs WHERE id = j.parent_id),
          (SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' FROM dead_jobs WHERE id = j.parent_id), true) THEN 'wait'
        WHEN strpos(j.meta::text, '"coppice.if":') > 0 AND j.pending + j.dead = 0 AND conditions_hold(schema_name, j.parent_id, j.meta) IS NOT TRUE
          THEN CASE WHEN NOT conditions_hold(schema_name, j.parent_id, j.meta) THEN 'skip' ELSE 'evaluate' END
        WHEN strpos(j.meta::text, '"coppice.needs":') > 0 AND j.meta ->> 'coppice.needs' IS NOT NULL AND (j.seal_by > '2210-01-01Z' OR j.waits_for IS NOT NULL)
          AND current_setting('coppice.releasing', true) IS DISTINCT FROM 'on' THEN 'wait' -- for release_needs
        WHEN (SELECT bool_or(reads_inputs IS NULL) FROM workers) AND EXISTS (SELECT FROM workers w
          WHERE w.reads_inputs IS NULL AND j.queue = ANY (w.queues) AND j.kind = ANY (w.kinds || w.finalizes)) THEN 'upgrade'
        ELSE 'start' END AS next
      FROM unnest(ids) AS u(id) CROSS JOIN LATERAL (SELECT * FROM jobs WHERE id = u.id OFFSET 0) j
      LEFT JOIN LATERAL (SELECT a.key AS remaining FROM ( -- in an order that is unrelated to the one in which they end
          SELECT key FROM json_array_elements_text((j.meta ->> 'coppice.after')::json) AS a(key) ORDER BY hashtext(key) OFFSET 0) a
        WHERE (SELECT true FROM results WHERE parent_id = j.parent_id AND child_key >= a.key AND child_key <= a.key
          ORDER BY child_key LIMIT 1) IS NULL AND coalesce(
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 AND parent_id = root_id FROM dead_jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            strpos(j.meta::text, '"coppice.optional":') > 0 AND (SELECT true FROM jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE
        LIMIT 1) k ON true
      WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND closing IS NULL
    ), waiting AS (
      UPDATE jobs j SET waits_for = CASE d.next WHEN 'evaluate' THEN (j.meta ->> 'coppice.if')::json ->> 0 ELSE d.remaining END,
        age_from = CASE WHEN d.next = 'evaluate' AND j.seal_by > '2210-01-01Z' THEN statement_timestamp() ELSE j.age_from END,
        seal_by = CASE WHEN d.next IN ('upgrade', 'evaluate') THEN '2210-01-01Z' ELSE greatest(j.seal_by, '2250-01-01Z') END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next <> 'start'
    ), started AS (
      UPDATE jobs j SET waits_for = NULL, claim_seq = j.claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(j.run_at, now()),
        round = (d.open_ms IS NOT NULL OR j.pending + j.dead > 0)::integer, sealed = coalesce(d.open_ms, 0) = 0,
        seal_by = statement_timestamp() + nullif(d.open_ms, 0) * interval '1 millisecond',
        state = CASE WHEN d.open_ms > 0 OR j.pending > 0 OR j.on_dead <> 'proceed' AND j.dead > j.tolerate_count
            AND (j.dead::float8 / greatest(j.completed + j.cancelled + j.removed + j.dead, 1))::real > j.tolerate_ratio THEN 'waiting'
          WHEN j.run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next = 'start' AND (j.closing IS NULL) IS TRUE
      RETURNING j.id, j.root_id, j.parent_id, j.meta, j.pending, j.queue, j.state
    ), used AS ( -- the dependent may leave no history
      UPDATE results SET used = true WHERE ctid = ANY (ARRAY(
        SELECT (SELECT ctid FROM results WHERE parent_id = s.parent_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1)
        FROM (SELECT * FROM started j WHERE coalesce( -- after a retry, which is audited, dead_jobs_tree is slow to search
            (SELECT true FROM audit WHERE root_id = j.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = j.root_id LIMIT 1)) OFFSET 0) s,
          json_array_elements_text((s.meta ->> 'coppice.after')::json) AS a(key))) AND used IS NULL
    ) SELECT array_agg(id) FILTER (WHERE pending > 0), array_agg(DISTINCT queue) FILTER (WHERE state <> 'waiting'),
      (SELECT array_agg(id) FROM decided WHERE next = 'skip') INTO parents, woken, skipped FROM started;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as _wake, which only its owner may call
    EXIT WHEN parents IS NULL AND skipped IS NULL;
    sender := '';
    ids := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c);
    IF skipped IS NOT NULL THEN
      ids := ids || skip_steps(schema_name, skipped);
    END IF;
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock_after(schema_name text, parents bigint[], keys text[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  sender text := coalesce(current_setting('coppice.sender', true), '');
  ids bigint[];
  locations tid[]; -- of the steps of chains; the calling statement's snapshot keeps them from being reused
  woken text[];
BEGIN
  IF doubtful <> '{}' THEN
    doubtful := nullif(ARRAY(SELECT u.parent FROM unnest(doubtful) AS u(parent) WHERE (
      SELECT true FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 LIMIT 1)), '{}');
  END IF;
  SELECT array_agg(c.id), array_agg(c.ctid) FILTER (WHERE doubtful IS NULL AND c.has_one_dependency
    AND (SELECT bool_or(reads_inputs IS NULL) FROM workers) IS NOT TRUE
    AND (SELECT closing IS NULL AND (sealed OR seal_by < '2200-01-01Z') FROM jobs WHERE id = u.parent)
    AND coalesce((SELECT true FROM audit WHERE root_id = c.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = c.root_id LIMIT 1)) IS NULL)
  INTO ids, locations FROM unnest(parents, keys) AS u(parent, key) CROSS JOIN LATERAL (
    SELECT id, ctid, root_id, waits_for IS NULL AND strpos(meta ->> 'coppice.after', ',') = 0 AS has_one_dependency
    FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = u.key
      AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c;
  IF locations IS NOT NULL THEN
    WITH started AS (
      UPDATE jobs SET claim_seq = claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(run_at, now()), round = 0,
        sealed = true, seal_by = NULL, state = CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      WHERE ctid = ANY (locations) AND (NOT sealed AND closing IS NULL AND pending + dead = 0 AND strpos(meta::text, '"coppice.open_ms"') = 0
        AND strpos(meta::text, '"coppice.needs":') = 0 AND strpos(meta::text, '"coppice.if":') = 0) IS TRUE
      RETURNING id, queue
    ) SELECT ARRAY(SELECT unnest(ids) EXCEPT SELECT id FROM started), ARRAY(SELECT DISTINCT queue FROM started) INTO ids, woken;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as in unblock
  END IF;
  IF ids <> '{}' OR doubtful <> '{}' THEN
    PERFORM unblock(schema_name, ids, doubtful);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._link_rerun(old_root bigint, from_job bigint, detail json) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  new_root bigint := detail ->> 'to';
  reuses boolean := (from_job <> old_root AND detail ->> 'reused' <> '0') IS TRUE;
  source reruns;
  other bigint;
  began timestamptz;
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
  other := least(other, source.original_id);
  PERFORM _free_repeated_keys(other, new_root);
  IF (SELECT tolerate_count > 0 FROM jobs WHERE id = new_root) THEN -- the old root may have tolerated its dead optional steps
    UPDATE jobs SET tolerate_count = 0 WHERE id = new_root AND EXISTS (SELECT FROM (
      SELECT meta FROM jobs WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root
      UNION ALL SELECT meta FROM history WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root) step
      WHERE strpos(step.meta::text, '"coppice.optional":') > 0);
  END IF;
  PERFORM _record_rerun(old_root, new_root);
  began := coalesce((SELECT original_at FROM reruns WHERE root_id = other), (SELECT created_at FROM history WHERE id = other LIMIT 1),
    (SELECT created_at FROM dead_jobs WHERE id = other), (SELECT created_at FROM jobs WHERE id = other));
  UPDATE reruns SET original_at = began WHERE original_id = other AND original_at IS DISTINCT FROM began;
  INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT new_root, root_id, undoes FROM failure_jobs WHERE job_id = old_root
  ON CONFLICT DO NOTHING RETURNING root_id INTO failed;
  UPDATE failures f SET job_id = new_root
  WHERE root_id = failed AND (SELECT r.original_id FROM reruns r WHERE r.root_id = f.job_id) = source.original_id;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  gone text := 'SELECT $1, $2, $3'; -- a query for the parent, whether the child is a signal step, and what became of it
  parent bigint;
  step boolean := false;
  child text;
  sample bigint;
  restored boolean;
  optional boolean;
BEGIN
  CASE TG_ARGV[0]
  WHEN 'step' THEN
    parent := NEW.parent_id;
    step := NEW.kind = 'coppice.signal';
    child := format('job %s (%s), which was cancelled', NEW.id, NEW.kind);
  WHEN 'chain' THEN
    EXECUTE format($q$SELECT sealed AND cancelled = 1 AND pending + completed + removed + dead = 0 FROM %1$I.jobs WHERE id = $1
      UNION ALL SELECT sealed AND cancelled = 1 AND pending + completed + removed + dead = 0 FROM %1$I.dead_jobs WHERE id = $1$q$,
      TG_TABLE_SCHEMA) INTO step USING OLD.parent_id;
    IF step IS NOT TRUE THEN
      RETURN NULL;
    END IF;
    parent := OLD.parent_id;
    child := format('job %s (%s), which was cancelled for a missing signal', OLD.id, OLD.kind);
  WHEN 'counted' THEN
    IF strpos(coalesce(NEW.meta::text, ''), 'coppice.on_missing') = 0 OR NEW.closing = 'cancelled' THEN
      RETURN NULL;
    END IF;
    IF OLD.parent_id IS NULL AND OLD.tolerate_count > 0 AND NEW.cancelled > OLD.cancelled THEN -- see follow_optional_steps
      EXECUTE format('SELECT cancelled = 0 FROM %I.%I WHERE id = $1', TG_TABLE_SCHEMA, TG_TABLE_NAME) INTO optional USING NEW.id;
    END IF;
    IF optional THEN
      RETURN NULL;
    END IF;
    parent := NEW.id;
    IF NEW.closing IS NULL AND NEW.closing_why IS NOT NULL THEN -- the statement has named the child
      child := NEW.closing_why;
    ELSE
      EXECUTE format($q$SELECT 'job ' || id || ' (' || kind || ')' FROM %I.history
        WHERE root_id = $1 AND parent_id = $2 AND state = 'cancelled' LIMIT 1$q$, TG_TABLE_SCHEMA) INTO child USING NEW.root_id, NEW.id;
    END IF;
    child := coalesce(child || ', which was cancelled', 'a child that left without completing');
  WHEN 'dead' THEN
    SELECT id INTO sample FROM changed WHERE parent_id IS NOT NULL OR cancelled + removed > 0 LIMIT 1;
    IF NOT FOUND THEN
      RETURN NULL;
    END IF;
    -- A statement restores either all of its rows or none.
    EXECUTE format('SELECT EXISTS (SELECT FROM %I.jobs WHERE id = $1)', TG_TABLE_SCHEMA) INTO restored USING sample;
    IF NOT restored THEN
      gone := $q$SELECT parent_id, kind = 'coppice.signal',
        format('job %s (%s), which died (%s) and was removed from the dead-letter queue', id, kind, reason) FROM changed
        WHERE (parent_id = root_id AND strpos(meta::text, '"coppice.optional":') > 0) IS NOT TRUE$q$;
    ELSIF EXISTS (SELECT FROM changed WHERE cancelled + removed > 0) THEN
      gone := $q$SELECT id, false, CASE WHEN cancelled > 0 THEN 'a child that was cancelled' END FROM changed WHERE cancelled + removed > 0$q$;
    ELSE
      RETURN NULL;
    END IF;
  END CASE;

  EXECUTE format($q$WITH gone (parent, step, child) AS (%2$s), decided AS MATERIALIZED (
      SELECT p.id, r.why, greatest(p.tolerate_count - u.used, 0) AS count_left,
        CASE WHEN p.tolerate_ratio = 1 THEN 1
          ELSE greatest(t.nearest - ((t.nearest / t.total)::real > p.tolerate_ratio)::integer - u.used, 0) / t.total END AS ratio_left,
        CASE WHEN k.known IS NOT NULL THEN p.meta ELSE ('{' || to_json('coppice.missing'::text)::text || ':' || to_json(r.why)::text
          || CASE WHEN g.steps > 0 THEN ',' || to_json('coppice.missing_step'::text)::text || ':"true"' ELSE '' END
          || CASE WHEN strpos(p.meta::text, ':') > 0 THEN ',' || substr(p.meta::text, strpos(p.meta::text, '{') + 1) ELSE '}' END)::json
        END AS meta
      FROM (SELECT parent, count(*) AS n, min(child) AS child, min(child) FILTER (WHERE step) AS step,
        count(*) FILTER (WHERE step) AS steps FROM gone GROUP BY parent) g
      CROSS JOIN LATERAL (
        SELECT id, root_id, parent_id, queue, meta, closing, on_dead, dead, tolerate_count, tolerate_ratio,
          pending + completed + cancelled + removed + dead AS children
        FROM %1$I.jobs WHERE id = g.parent
        UNION ALL
        SELECT id, root_id, parent_id, queue, meta, NULL, on_dead, dead, tolerate_count, tolerate_ratio,
          pending + completed + cancelled + removed + dead
        FROM %1$I.dead_jobs WHERE id = g.parent LIMIT 1) p
      CROSS JOIN LATERAL (SELECT CASE WHEN strpos(p.meta::text, 'coppice.missing') > 0 THEN p.meta ->> 'coppice.missing' END AS known) k
      CROSS JOIN LATERAL (SELECT CASE WHEN $4 AND p.parent_id = p.root_id AND p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"'
          AND (p.dead + g.n <= p.tolerate_count OR ((p.dead + g.n)::float8 / greatest(p.children, 1))::real <= p.tolerate_ratio)
        THEN starts_with(p.queue, 'coppice.run-') OR starts_with(coalesce((SELECT kind FROM %1$I.jobs WHERE id = p.root_id),
          (SELECT kind FROM %1$I.dead_jobs WHERE id = p.root_id)), 'pipeline:') END AS tolerated OFFSET 0) f
      CROSS JOIN LATERAL (SELECT CASE WHEN f.tolerated THEN g.n ELSE g.steps END AS used) u
      CROSS JOIN LATERAL (SELECT coalesce(k.known, 'job ' || p.id || ' cannot run without ' || CASE
        WHEN f.tolerated THEN NULL
        WHEN p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"' THEN g.child
        WHEN p.on_dead <> 'proceed' AND p.dead + g.n > p.tolerate_count
          AND ((p.dead + g.n)::float8 / greatest(p.children, 1))::real > p.tolerate_ratio THEN g.step END) AS why OFFSET 0) r
      CROSS JOIN LATERAL (SELECT greatest(p.children, 1) AS total, round(p.tolerate_ratio::float8 * p.children) AS nearest) t
      WHERE (r.why IS NOT NULL OR (u.used > 0 AND p.on_dead <> 'proceed')) AND p.closing IS DISTINCT FROM 'cancelled'
    ), tolerant_dead AS (
      UPDATE %1$I.dead_jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), tolerant_live AS (
      UPDATE %1$I.jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), dead AS (
      UPDATE %1$I.dead_jobs p SET meta = d.meta FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id])
    ), live AS (
      UPDATE %1$I.jobs p SET meta = d.meta, closing = coalesce(p.closing, 'cancelled'),
        closing_why = CASE WHEN p.closing IS NULL THEN d.why ELSE p.closing_why END,
        state = CASE WHEN p.state = 'running' THEN p.state ELSE 'waiting' END, parked = false
      FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id]) RETURNING p.root_id, p.id, p.queue, p.closing, d.why
    )
    INSERT INTO %1$I.audit (root_id, job_id, action, queue, actor, reason)
    SELECT root_id, id, 'cancel', queue, 'coppice', why FROM live WHERE closing = 'cancelled'$q$, TG_TABLE_SCHEMA, gone)
  USING parent, step, child, restored IS FALSE;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".release_needs(schema_name text, roots bigint[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_hashjoin = off SET enable_mergejoin = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  released bigint[] := ARRAY(SELECT job_id FROM need_steps WHERE root_id = ANY (doubtful) AND released_at IS NOT NULL);
  steps bigint[];
  unwanted bigint[]; -- those whose conditions are not known to be true
BEGIN
  steps := ARRAY(SELECT j.id FROM (
      SELECT job_id, root_id FROM need_steps WHERE root_id = ANY (roots) AND released_at IS NULL AND resolved ORDER BY job_id + 0 OFFSET 0) s
    CROSS JOIN LATERAL (SELECT id FROM jobs step WHERE id = s.job_id AND (closing IS NULL AND NOT EXISTS (
        SELECT FROM json_array_elements_text((meta ->> 'coppice.after')::json) AS a(key) WHERE (SELECT true FROM results
          WHERE parent_id = s.root_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1) IS NULL AND coalesce( -- as in unblock
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 FROM dead_jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            strpos(step.meta::text, '"coppice.optional":') > 0 AND (SELECT true FROM jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE)) IS TRUE
      FOR NO KEY UPDATE) j WHERE (SELECT closing IS NULL FROM jobs WHERE id = s.root_id));
  unwanted := ARRAY(SELECT id FROM (SELECT id, parent_id, meta, pending, dead FROM jobs) j WHERE id = ANY (steps)
    AND CASE WHEN strpos(meta::text, '"coppice.if":') > 0 AND pending + dead = 0 THEN conditions_hold(schema_name, parent_id, meta) IS NOT TRUE END);
  IF unwanted <> '{}' THEN
    PERFORM unblock(schema_name, unwanted, '{}');
    steps := ARRAY(SELECT unnest(steps) EXCEPT SELECT unnest(unwanted) ORDER BY 1);
  END IF;
  UPDATE need_steps SET waiting_since = NULL, timeout_at = NULL
  WHERE root_id = ANY (roots) AND waiting_since IS NOT NULL AND job_id NOT IN (SELECT unnest(steps));
  PERFORM FROM (SELECT DISTINCT upstream, starts_at, position, kind FROM (
      SELECT * FROM need_edges WHERE job_id = ANY (steps || released) OFFSET 0) e ORDER BY 1, 2, 3, 4) e
    CROSS JOIN LATERAL (SELECT FROM periods p
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind) FOR SHARE) p;
  IF released <> '{}' THEN
    INSERT INTO need_checks (root_id, doubtful, due_at) SELECT root, true, now() + interval '200 milliseconds'
    FROM unnest(recheck_needs(schema_name, ARRAY(SELECT e FROM need_edges e WHERE job_id = ANY (released)))) AS root;
    INSERT INTO need_checks (root_id) SELECT DISTINCT root_id FROM need_steps WHERE job_id = ANY (released) AND released_at IS NULL;
  END IF;
  WITH decided AS MATERIALIZED ( -- the unmet edge with the shortest timeout; the latest period is the most likely to be unmet
    SELECT u.id, w.* FROM unnest(steps) AS u(id) LEFT JOIN LATERAL (
      SELECT true AS waits, (e).timeout_ms * interval '1 millisecond' AS timeout FROM (
        SELECT e FROM need_edges e WHERE job_id = u.id AND waived_at IS NULL ORDER BY timeout_ms, number DESC OFFSET 0) ordered
      WHERE NOT (need_state(schema_name, e)).met LIMIT 1) w ON true
  ), changed AS (
    UPDATE need_steps s SET released_at = CASE WHEN d.waits IS NULL THEN clock_timestamp() END,
      waiting_since = CASE WHEN d.waits THEN coalesce(s.waiting_since, now()) END, timeout_at = coalesce(s.waiting_since, now()) + d.timeout
    FROM decided d WHERE s.job_id = ANY (ARRAY[d.id])
      AND (d.waits IS NULL OR s.waiting_since IS NULL OR s.timeout_at IS DISTINCT FROM s.waiting_since + d.timeout)
  ) SELECT array_agg(id) INTO steps FROM decided WHERE waits IS NULL;
  IF steps IS NULL THEN
    RETURN;
  END IF;
  UPDATE need_edges e SET outdated_at = NULL, outdated_by = NULL,
    (used_root, used_at) = (SELECT n.root, n.ended FROM need_state(schema_name, e) n WHERE n.met) WHERE job_id = ANY (steps);
  setting := set_config('coppice.releasing', 'on', true);
  PERFORM unblock(schema_name, steps, '{}');
  setting := set_config('coppice.releasing', '', true);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  root bigint := run.root_id;
  was period_runs;
  change period_changes;
  of_root period_changes;
  takes_over boolean := false;
  why text;
  previous bigint;
BEGIN
  SELECT p.root_id INTO previous FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) FOR UPDATE;
  SELECT * INTO was FROM period_runs WHERE root_id = root FOR UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  run := was;
  FOREACH change IN ARRAY changes LOOP
    takes_over := takes_over OR change.event IN ('started', 'retried');
    run.operator_completed := run.operator_completed OR change.by_operator;
    run.partial := run.partial AND change.by_operator IS NOT TRUE; -- an optional step can be completed after its run
    IF change.event = 'started' THEN -- a rerun copies the jobs that an operator has decided about
      PERFORM _add_steps(run);
      SELECT run.dismissed OR bool_or(state = 'cancelled' AND starts_with(error, 'dismissed: ')) IS TRUE,
        run.operator_completed OR bool_or(state = 'completed' AND actor IS NOT NULL AND NOT skipped AND kind <> 'coppice.signal') IS TRUE
      INTO run.dismissed, run.operator_completed FROM history WHERE root_id = root AND parent_id IS NOT NULL AND run.rerun_of IS NOT NULL;
    END IF;
    IF change.event IN ('started', 'decided') THEN -- a dismissal outlasts its evidence, unless an operator removes that
      run.dismissed := (SELECT true FROM dismissed_jobs WHERE root_id = root LIMIT 1) IS TRUE OR (run.dismissed
        AND (SELECT bool_or(at >= now() AND action IN ('undismiss', 'delete')) FROM audit WHERE root_id = root) IS NOT TRUE);
    END IF;
    IF change.job_id <> root THEN
      PERFORM _record_step(run, change.job_id, change);
    ELSIF change.event = 'left' THEN
      of_root := change;
    END IF;
  END LOOP;
  run := _read_run(run, of_root);
  IF 'stalled' IN (was.state, run.state) THEN
    WITH RECURSIVE stalled AS (
      (SELECT id, parent_id FROM jobs WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1000)
      UNION SELECT p.* FROM stalled c CROSS JOIN LATERAL (SELECT id, parent_id FROM jobs WHERE id = c.parent_id OFFSET 0) p
    ) UPDATE period_steps SET state = CASE state WHEN 'pending' THEN 'stalled' ELSE 'pending' END
    WHERE root_id = root AND state = CASE WHEN job_id IN (SELECT id FROM stalled) THEN 'pending' ELSE 'stalled' END;
  END IF;
  IF run.state = 'dead' AND (SELECT true FROM dead_jobs WHERE id = root) IS NULL THEN
    why := 'deleted';
  END IF;
  IF run IS DISTINCT FROM was THEN
    UPDATE period_runs SET state = run.state, ended_at = run.ended_at, partial = run.partial, dismissed = run.dismissed,
      operator_completed = run.operator_completed, undo_failed = run.undo_failed WHERE root_id = root;
  END IF;
  IF run.kind IS NOT NULL AND (takes_over OR run.state <> was.state OR why IS NOT NULL) THEN
    INSERT INTO periods AS p (schedule, starts_at, position, kind, value, tick, state, reason, root_id, expected)
    SELECT name, run.starts_at, run.position, run.kind, run.value, run.tick, run.state, why, root,
      run.kind <> 'tick' AND run.kind = _period_kind(params) FROM schedules WHERE name = run.schedule
    ON CONFLICT ON CONSTRAINT periods_pkey DO UPDATE SET state = run.state, reason = why, root_id = root, changed_at = now(),
      tick = CASE WHEN run.cause IN ('tick', 'backfill') THEN run.tick ELSE p.tick END
    WHERE takes_over OR p.root_id = root OR (run.state = 'completed' AND p.state IN ('stalled', 'dead', 'cancelled'));
    IF FOUND AND previous <> root THEN
      UPDATE period_runs SET due_at = DEFAULT WHERE root_id = previous;
    END IF;
  END IF;
  PERFORM _follow_needs(run, was.state, previous, changes);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

CREATE TRIGGER optional_step_died AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (NEW.parent_id = NEW.root_id AND strpos(NEW.meta::text, '"coppice.optional":') > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps();

CREATE TRIGGER optional_step_left AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (OLD.parent_id = OLD.root_id AND strpos(OLD.meta::text, '"coppice.optional":') > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps();

-- Whether an encrypted result that is a step's condition is other than empty or false. NULL: no process has evaluated it.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".results ADD COLUMN is_true boolean;
