-- Judges a step by its last completion in any run of its period.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 125; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- No transaction may be inside a function that goes away.
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".period_changes, "${COPPICE_SCHEMA:-coppice}".need_repeats IN EXCLUSIVE MODE;

-- A step that was skipped for its dead condition is outdated if a retry completes that condition.
UPDATE "${COPPICE_SCHEMA:-coppice}".period_steps s SET conditions = coalesce((
    SELECT array_agg(c.name) FROM "${COPPICE_SCHEMA:-coppice}".jobs j, json_array_elements_text((j.meta ->> 'coppice.if')::json) AS c(name) WHERE j.id = s.job_id), dead_conditions)
WHERE root_id = ANY (ARRAY(SELECT root_id FROM "${COPPICE_SCHEMA:-coppice}".period_runs WHERE state <> 'completed' OR partial))
  AND (dead_conditions IS NOT NULL OR (SELECT strpos(meta::text, '"coppice.if":') > 0 FROM "${COPPICE_SCHEMA:-coppice}".jobs WHERE id = s.job_id));

-- An edge with the need -2 stood for inheritance. Where an operator accepted it, the step must not inherit through its own needs now.
UPDATE "${COPPICE_SCHEMA:-coppice}".need_edges e SET waived_at = a.waived_at, waived_by = a.waived_by, waived_why = a.waived_why, used_at = a.used_at
FROM "${COPPICE_SCHEMA:-coppice}".need_edges a WHERE a.job_id = e.job_id AND a.need = -2 AND a.waived_at IS NOT NULL AND a.outdated_at IS NULL
  AND a.upstream = ANY (ARRAY(SELECT DISTINCT upstream FROM "${COPPICE_SCHEMA:-coppice}".need_edges WHERE outdated_at IS NOT NULL AND unrepaired))
  AND e.need >= 0 AND e.used_at IS NOT NULL AND e.outdated_at IS NULL;

-- What a repair left behind still meets no need, nor do the steps after it.
WITH RECURSIVE left_behind AS (
  SELECT n.root_id, n.name FROM "${COPPICE_SCHEMA:-coppice}".need_edges e JOIN "${COPPICE_SCHEMA:-coppice}".need_steps n USING (job_id)
  WHERE e.outdated_at IS NOT NULL AND e.unrepaired AND n.released_at IS NOT NULL
  UNION SELECT s.root_id, s.name FROM left_behind l JOIN "${COPPICE_SCHEMA:-coppice}".period_steps s ON s.root_id = l.root_id AND jsonb_exists(s.dependencies::jsonb, l.name)
) UPDATE "${COPPICE_SCHEMA:-coppice}".period_steps s SET unrepaired = true FROM left_behind l WHERE s.root_id = l.root_id AND s.name = l.name AND s.state = 'completed';

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".is_true_result(value json) RETURNS boolean
IMMUTABLE LANGUAGE sql AS
-- +goose ENVSUB OFF
$$ SELECT value::text COLLATE "C" !~* E'^\\s*(null|false|\\[\\s*\\]|\\{\\s*\\}|"( |\\\\[nrt])*(false)?( |\\\\[nrt])*")\\s*$' $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".is_true_result TO PUBLIC;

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
      ELSE is_true_result(r.value) END
    FROM json_array_elements_text((meta ->> 'coppice.if')::json) AS k(key) CROSS JOIN LATERAL (
      SELECT * FROM results WHERE parent_id = parent AND child_key >= k.key AND child_key <= k.key ORDER BY child_key LIMIT 1) r));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".early_steps_in_history(schema_name text, root bigint) RETURNS TABLE (step text, lacked text, lacked_id bigint) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".outdated_need(schema_name text, root bigint, step_name text) RETURNS "${COPPICE_SCHEMA:-coppice}".need_edges
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  edge record;
BEGIN
  WITH RECURSIVE runs AS (
    SELECT root_id FROM period_steps WHERE root_id = root AND unrepaired AND state = 'completed' AND step_name IN ('', name)
    UNION SELECT (SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind))
    FROM runs r CROSS JOIN LATERAL (
      SELECT * FROM need_edges WHERE job_id = ANY (ARRAY(SELECT job_id FROM period_steps WHERE root_id = r.root_id AND unrepaired)) OFFSET 0) e
  ) SELECT e.* INTO edge FROM runs r CROSS JOIN LATERAL (SELECT * FROM need_edges
    WHERE job_id = ANY (ARRAY(SELECT job_id FROM period_steps WHERE root_id = r.root_id AND unrepaired)) AND outdated_at IS NOT NULL OFFSET 0) e LIMIT 1;
  RETURN edge;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".need_state(
  schema_name text, e "${COPPICE_SCHEMA:-coppice}".need_edges, OUT met boolean, OUT root bigint, OUT ended timestamptz, OUT newer boolean
) STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  outcome text;
BEGIN
  SELECT p.root_id, p.state INTO root, outcome FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind);
  IF root IS NOT NULL AND e.step <> '' THEN
    SELECT bool_and(CASE (s.step).state WHEN 'skipped' THEN true WHEN 'completed' THEN s.standing = 'completed'
        WHEN 'cancelled' THEN s.standing = 'completed' AND outcome = 'cancelled' AND s.changed_in IS NOT NULL ELSE false END),
      max(greatest((s.done).ended_at, CASE WHEN (s.step).state = 'skipped' THEN (s.step).ended_at END)),
      bool_or(CASE
        WHEN s.changed_in IS NULL AND e.outdated_at IS NULL THEN false -- the change is from before the upgrade
        WHEN s.changed_in = e.used_root AND e.waived_at IS NOT NULL THEN false -- an operator accepted that run while it was in progress
        WHEN e.used_at IS NULL THEN s.standing = 'completed' AND (s.changed_at <= e.waived_at) IS NOT TRUE
        WHEN s.standing = 'undone' THEN e.used_at <= (s.done).ended_at OR e.outdated_at IS NOT NULL
        WHEN s.standing = 'absent' THEN (s.step).ended_at > e.used_at AND (s.step).ran_in IS NOT NULL -- the completion has left no record
        ELSE s.changed_at > e.used_at END)
    INTO met, ended, newer FROM standing_steps(schema_name, ARRAY[root], e.step) s;
  END IF;
  IF met IS NULL AND root IS NOT NULL THEN
    IF e.step = '' OR (SELECT count(*) FROM period_steps WHERE root_id = root) >= 1000 THEN
      met := outcome = 'completed';
      ended := (SELECT ended_at FROM period_runs WHERE root_id = root);
      newer := CASE WHEN e.used_at IS NULL THEN met ELSE coalesce(ended > e.used_at, true) END;
      IF newer AND outcome = 'cancelled' THEN -- without steps, the record does not tell whether it began
        newer := (SELECT bool_or((coalesce(changed_at, (step).started_at) > e.used_at) IS TRUE) FROM standing_steps(schema_name, ARRAY[root], NULL)) IS NOT FALSE;
      END IF;
    ELSIF e.own THEN -- a new step has no predecessor
      met := e.step = (SELECT name FROM need_steps WHERE job_id = e.job_id);
    END IF;
  END IF;
  IF e.own AND met IS NOT TRUE AND e.kind IS NOT NULL THEN -- nor has the first period whose outcome is known
    met := coalesce(outcome = 'ended', (SELECT true FROM periods p
      WHERE p.schedule = e.upstream AND (p.starts_at, p.position) < (e.starts_at, e.position) AND p.kind = e.kind LIMIT 1) IS NULL);
  END IF;
  IF met AND outcome IN ('dead', 'cancelled') AND ended IS NOT NULL THEN
    met := (SELECT undone FROM period_runs WHERE root_id = root) IS NOT TRUE;
    newer := newer OR (NOT met AND e.used_at IS NOT NULL); -- the work that the step used is gone
  END IF;
  IF met THEN
    met := NOT EXISTS (SELECT FROM pending_requests(schema_name, e, true));
  END IF;
  IF met AND ended IS NOT NULL THEN
    met := NOT EXISTS (SELECT FROM period_steps WHERE root_id = root AND unrepaired AND state <> 'skipped' AND e.step IN ('', name));
  END IF;
  met := met IS TRUE;
  newer := newer IS TRUE AND (e.waived_at IS NULL OR e.used_root IS DISTINCT FROM root); -- an operator may have accepted this run
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".recheck_needs(schema_name text, edges "${COPPICE_SCHEMA:-coppice}".need_edges[]) RETURNS bigint[]
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  e record;
  n record;
  early bigint[] := '{}';
  cleared bigint[] := '{}';
  skipped bigint[] := '{}';
BEGIN
  FOREACH e IN ARRAY edges LOOP
    n := need_state(schema_name, e);
    IF n.newer OR (NOT n.met AND e.waived_at IS NULL) THEN
      early := early || e.job_id;
    END IF;
    IF (CASE WHEN n.newer THEN e.outdated_at IS NULL
        ELSE e.outdated_by = n.root OR (SELECT state = 'cancelled' FROM period_runs WHERE root_id = e.outdated_by AND n.root IS NOT NULL) END) THEN
      PERFORM FROM need_edges WHERE job_id = e.job_id AND number = e.number FOR UPDATE SKIP LOCKED;
      IF FOUND THEN
        UPDATE need_edges SET outdated_at = CASE WHEN n.newer THEN now() END, outdated_by = CASE WHEN n.newer THEN n.root END
        WHERE job_id = e.job_id AND number = e.number;
        IF NOT n.newer THEN
          cleared := cleared || e.job_id;
        END IF;
      ELSE
        skipped := skipped || e.job_id;
      END IF;
    END IF;
  END LOOP;
  IF cleared <> '{}' THEN -- those steps may meet needs again
    INSERT INTO need_checks (root_id) SELECT root_id FROM period_steps WHERE unrepaired LIMIT 1;
  END IF;
  skipped := skipped || ARRAY(SELECT id FROM (SELECT DISTINCT unnest(early) OFFSET 0) AS u(id) WHERE block_for_needs(schema_name, id) IS NULL);
  RETURN ARRAY(SELECT DISTINCT root_id FROM need_steps WHERE job_id = ANY (skipped));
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
  IF EXISTS (SELECT FROM period_steps WHERE root_id = ANY (roots) AND unrepaired) THEN
    PERFORM review_unrepaired(schema_name);
  END IF;
  steps := ARRAY(SELECT j.id FROM (
      SELECT job_id, root_id FROM need_steps WHERE root_id = ANY (roots) AND released_at IS NULL AND resolved ORDER BY job_id + 0 OFFSET 0) s
    CROSS JOIN LATERAL (SELECT id FROM jobs step WHERE id = s.job_id AND (closing IS NULL AND NOT EXISTS (
        SELECT FROM json_array_elements_text((meta ->> 'coppice.after')::json) AS a(key) WHERE CASE WHEN (SELECT true FROM results
          WHERE parent_id = s.root_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1) IS NULL THEN coalesce( -- as in unblock
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 FROM dead_jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            (SELECT strpos(step.meta::text, '"coppice.optional":') > 0) AND (SELECT true FROM jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE END)) IS TRUE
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
      SELECT true AS waits, e, (e).timeout_ms * interval '1 millisecond' AS timeout FROM (
        SELECT e FROM need_edges e WHERE job_id = u.id AND waived_at IS NULL ORDER BY timeout_ms, number DESC OFFSET 0) ordered
      WHERE NOT (need_state(schema_name, e)).met LIMIT 1) w ON true
  ), watched AS ( -- a request can end without a change to any run, and only a downstream repair then has a trigger
    INSERT INTO need_checks (root_id, due_at) SELECT root_id, clock_timestamp() + interval '30 seconds' FROM (
      SELECT DISTINCT (SELECT root_id FROM need_steps WHERE job_id = d.id) FROM decided d
      WHERE CASE WHEN d.waits THEN EXISTS (SELECT FROM pending_requests(schema_name, d.e, true) WHERE source <> 'downstream') END) r
    WHERE root_id NOT IN (SELECT root_id FROM need_checks WHERE due_at > statement_timestamp() AND root_id IS NOT NULL)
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
    (used_root, used_at) = (SELECT n.root, n.ended FROM need_state(schema_name, e) n
      WHERE n.met OR (n.ended IS NOT NULL AND (outdated_need(schema_name, n.root, e.step)).job_id IS NOT NULL)) -- a waiver lets it use that work
  WHERE job_id = ANY (steps);
  setting := set_config('coppice.releasing', 'on', true);
  PERFORM unblock(schema_name, steps, '{}');
  setting := set_config('coppice.releasing', '', true);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._follow_needs(run "${COPPICE_SCHEMA:-coppice}".period_runs, was text, previous bigint, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text := (current_schemas(false))[2];
  change period_changes;
  started boolean := false;
  retried boolean := false;
  changed bigint[] := '{}';
  is_undone boolean := false;
  skipped record;
  took_over boolean := false;
  names text[];
  edges need_edges[];
BEGIN
  FOREACH change IN ARRAY changes LOOP
    started := started OR change.event = 'started';
    retried := retried OR change.event = 'retried';
    changed := changed || change.job_id;
  END LOOP;
  IF run.has_needs THEN
    UPDATE need_steps SET waiting_since = NULL, timeout_at = NULL WHERE job_id = ANY (ARRAY(SELECT job_id FROM need_steps s
      WHERE job_id = ANY (changed) AND waiting_since IS NOT NULL AND (SELECT true FROM jobs WHERE id = s.job_id) IS NULL FOR UPDATE SKIP LOCKED));
    PERFORM block_for_needs(schema_name, job_id) FROM need_steps s WHERE root_id = run.root_id AND (started OR retried)
      AND (started OR job_id = ANY (changed) OR (SELECT pending > 0 FROM jobs WHERE id = s.job_id) -- changed has only recorded steps
        OR (SELECT true FROM period_steps WHERE root_id = s.root_id AND job_id = s.job_id) IS NULL);
  ELSIF started AND _add_need_steps(schema_name, run.root_id, coalesce(run.rerun_of, previous)) THEN
    run.has_needs := true;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END IF;
  IF run.has_needs THEN
    -- A step that its condition skips leaves the period's earlier work in place, so it takes over the edges of that work.
    FOR skipped IN
      SELECT s.job_id AS id, earlier.* FROM (
        SELECT job_id, name FROM need_steps n WHERE root_id = run.root_id AND released_at IS NULL AND (started OR job_id = ANY (changed))
          AND (SELECT state = 'skipped' FROM period_steps WHERE root_id = n.root_id AND job_id = n.job_id) OFFSET 0) s
      CROSS JOIN LATERAL (SELECT n.* FROM period_runs r CROSS JOIN LATERAL (
          SELECT * FROM need_steps WHERE root_id = r.root_id AND name = s.name AND released_at IS NOT NULL OFFSET 0) n
        WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND r.root_id <> run.root_id
        ORDER BY n.released_at DESC, n.job_id DESC LIMIT 1) earlier
    LOOP
      UPDATE need_steps SET released_at = skipped.released_at, resolved = true, resolved_for = skipped.resolved_for WHERE job_id = skipped.id;
      DELETE FROM need_edges WHERE job_id = skipped.id;
      INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', skipped.id)) copy
      WHERE e.job_id = skipped.job_id;
      took_over := true;
    END LOOP;
    INSERT INTO need_checks (root_id, doubtful) VALUES (run.root_id, started OR retried OR took_over);
  END IF;
  IF run.state IN ('dead', 'cancelled') THEN
    is_undone := run.undone OR (SELECT f.undoes AND NOT f.retried AND f.job_id IS NOT NULL FROM failures f WHERE f.root_id = run.root_id) IS TRUE;
  END IF;
  IF is_undone <> run.undone THEN
    UPDATE period_runs SET undone = is_undone WHERE root_id = run.root_id;
    retried := true; -- for the steps that need it, the effect is the same
  END IF;
  IF started AND previous IS NULL AND run.kind IS NOT NULL THEN -- a releaser that is adding edges could not lock a new period
    INSERT INTO need_checks (upstream, starts_at) SELECT run.schedule, run.starts_at
    WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0) AND EXISTS (SELECT FROM period_steps WHERE root_id = run.root_id AND state <> 'pending');
  END IF;
  IF NOT EXISTS (SELECT FROM need_edges WHERE upstream = run.schedule AND starts_at = run.starts_at) THEN
    RETURN;
  ELSIF started OR retried OR run.state <> was THEN
    edges := ARRAY(SELECT e FROM need_edges e WHERE upstream = run.schedule AND starts_at = run.starts_at AND position = run.position
      AND (started OR retried OR previous IS DISTINCT FROM run.root_id OR step NOT IN (
        SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id <> ALL (changed) EXCEPT
        SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id = ANY (changed))));
  ELSE
    names := ARRAY(SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id = ANY (changed));
    edges := ARRAY(SELECT e FROM need_edges e
      WHERE upstream = run.schedule AND starts_at = run.starts_at AND step = ANY (names) AND position = run.position);
  END IF;
  IF edges <> '{}' THEN
    PERFORM _examine_edges(schema_name, edges, started OR retried);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_TABLE_NAME = 'schedules' THEN
    INSERT INTO need_checks (upstream) SELECT coalesce(NEW.name, OLD.name) WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0);
  ELSIF TG_TABLE_NAME = 'need_repeats' THEN
    INSERT INTO need_checks (upstream, starts_at, doubtful) SELECT DISTINCT schedule, starts_at, TG_OP = 'INSERT' FROM changed;
    IF TG_OP = 'INSERT' THEN
      PERFORM _examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM (SELECT DISTINCT schedule, starts_at FROM changed) r CROSS JOIN LATERAL (
        SELECT e FROM need_edges e WHERE upstream = r.schedule AND starts_at = r.starts_at AND (SELECT true FROM jobs WHERE id = e.job_id) OFFSET 0) x), true);
    ELSIF NOT EXISTS (SELECT FROM period_changes WHERE xact = pg_current_xact_id()::text::bigint AND event = 'started') THEN -- no new tree
      PERFORM _note_unrepaired(ARRAY(SELECT ROW(c.*)::need_repeats FROM changed c));
    END IF;
  ELSIF TG_TABLE_NAME = 'audit' THEN -- a signal completes even a blocked step, and its dependents would start
    IF (SELECT released_at IS NULL FROM need_steps WHERE job_id = NEW.job_id) THEN
      RAISE object_not_in_prerequisite_state USING MESSAGE = format('job %s takes no signal yet: it waits for its needs', NEW.job_id);
    END IF;
  ELSIF TG_TABLE_NAME = 'period_runs' THEN
    WITH steps AS (DELETE FROM need_steps WHERE root_id = OLD.root_id RETURNING job_id)
    DELETE FROM need_edges WHERE job_id = ANY (ARRAY(SELECT job_id FROM steps));
    INSERT INTO need_checks (root_id) SELECT id FROM jobs WHERE id = OLD.root_id;
  ELSE
    PERFORM _examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM need_edges e WHERE job_id = NEW.id), true);
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_step(run "${COPPICE_SCHEMA:-coppice}".period_runs, job bigint, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  j record;
  source period_steps;
BEGIN
  SELECT * INTO j FROM (
    SELECT 'pending' AS state, false AS by_operator, NULL::timestamptz AS started_at, NULL::timestamptz AS ended_at,
      pending + completed + dead + cancelled + removed AS children, dead, NULL::bigint AS copy_of, false AS has_result FROM jobs WHERE id = job
    UNION ALL SELECT 'dead', false, started_at, failed_at, pending + completed + dead + cancelled + removed, dead, NULL, false
    FROM dead_jobs WHERE id = job
    UNION ALL SELECT CASE WHEN skipped THEN 'skipped' WHEN state = 'cancelled' AND starts_with(error, 'dismissed: ') THEN 'dismissed' ELSE state END,
      state = 'completed' AND actor IS NOT NULL AND (skipped OR kind <> 'coppice.signal'), started_at, finished_at,
      pending + completed + dead + cancelled + removed, dead,
      substring(meta::text FROM '[{,] *"coppice[.]reused_from": *"([0-9]{1,18})"')::bigint, result IS NOT NULL
    FROM history WHERE id = job
    UNION ALL SELECT _outcome_without_history(run.root_id, job, change.left_as), change.by_operator IS TRUE, change.started_at,
      CASE WHEN change.left_as IS NOT NULL THEN statement_timestamp() END, coalesce(change.children, 0), coalesce(change.dead, 0), NULL,
      (SELECT value IS NOT NULL FROM results WHERE parent_id = run.root_id AND child_id = job)
    WHERE change.left_as IS DISTINCT FROM 'dead' -- deleting a dead letter does not change how the step ended
  ) found_in LIMIT 1;
  IF j.state IS NULL THEN
    UPDATE period_steps SET state = 'ended' WHERE root_id = run.root_id AND job_id = job AND state IN ('pending', 'stalled');
    RETURN;
  ELSIF j.copy_of IS NOT NULL THEN
    SELECT * INTO source FROM period_steps WHERE root_id = run.rerun_of AND job_id = j.copy_of AND state = j.state;
    j.dead := greatest(j.dead, source.failed_children); -- the copy of a dead child is cancelled, but its work is still missing
    IF FOUND AND j.state = 'completed' AND NOT j.has_result THEN -- the copy may be of a job that had expired
      j.has_result := coalesce(source.has_result, NOT EXISTS (SELECT FROM history WHERE id = j.copy_of));
      j.children := greatest(j.children, source.children);
    END IF;
  ELSIF j.children > 0 AND j.state <> 'pending' THEN -- its own start is only that of its roll-up
    j.started_at := least(j.started_at, (SELECT min(started_at) FROM (
      SELECT started_at FROM history WHERE root_id = run.root_id AND parent_id BETWEEN job AND job ORDER BY parent_id, id LIMIT 8) c));
  END IF;
  UPDATE period_steps SET state = j.state, by_operator = j.by_operator, reused = j.copy_of IS NOT NULL, children = j.children,
    failed_children = j.dead, started_at = coalesce(source.started_at, j.started_at), ended_at = coalesce(source.ended_at, j.ended_at),
    has_result = j.has_result, dependencies = coalesce(dependencies, source.dependencies),
    conditions = coalesce(conditions, source.conditions), ran_in = CASE WHEN j.copy_of IS NOT NULL THEN source.ran_in
      WHEN j.state = 'completed' OR (j.started_at IS NOT NULL AND j.state <> 'skipped') THEN run.root_id ELSE ran_in END
  WHERE root_id = run.root_id AND job_id = job;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  root bigint := run.root_id;
  job bigint;
BEGIN
  FOR job IN
    WITH added AS (
      INSERT INTO period_steps (root_id, job_id, name, state, children, dependencies, conditions)
      SELECT root, id, coalesce(child_key, kind), state, pending,
        CASE WHEN strpos(meta::text, '"coppice.after":') > 0 THEN nullif(meta ->> 'coppice.after', '[]') END,
        CASE WHEN strpos(meta::text, '"coppice.if":') > 0 THEN ARRAY(SELECT json_array_elements_text((meta ->> 'coppice.if')::json)) END
      FROM (SELECT DISTINCT ON (id) * FROM (
        (SELECT id, child_key, kind, parent_round, 'pending' AS state, pending, meta FROM jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0, meta FROM dead_jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0, meta FROM history
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT child_id, child_key, kind, nullif(round, 1), 'ended', 0, NULL FROM results WHERE parent_id = root ORDER BY child_id LIMIT 1000)
      ) c ORDER BY id, parent_round LIMIT 1000) c WHERE parent_round IS NULL
      ON CONFLICT DO NOTHING RETURNING job_id, state
    ) SELECT unnest(array_agg(job_id)) FROM added WHERE state = 'ended'
  LOOP
    PERFORM _record_step(run, job, NULL);
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  root bigint := run.root_id;
  j record;
BEGIN
  SELECT * INTO j FROM (
    SELECT CASE WHEN (closing IS NOT NULL AND run.state = 'stalled') OR (SELECT true FROM jobs
        WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1) THEN 'stalled' ELSE 'running' END AS state,
      NULL::timestamptz AS ended_at, false AS partial, 0 AS children FROM jobs WHERE id = root
    UNION ALL SELECT 'dead', failed_at, false, completed + cancelled FROM dead_jobs WHERE id = root
    UNION ALL SELECT state, finished_at, dead + cancelled + removed > 0, completed + cancelled FROM history WHERE id = root
    UNION ALL SELECT _outcome_without_history(root, root, change.left_as), statement_timestamp(), change.partial, change.children - change.dead
    WHERE change.left_as <> 'dead'
  ) found_in LIMIT 1;
  IF FOUND THEN
    run.partial := j.state = 'completed' AND (run.partial OR j.partial OR run.dismissed
      OR (SELECT true FROM dead_jobs WHERE root_id = root LIMIT 1)
      OR (SELECT bool_or(failed_children > 0) FROM period_steps WHERE root_id = root)) IS TRUE;
    IF j.state IN ('dead', 'cancelled') THEN
      run.other_children := run.other_children OR (j.children > (SELECT count(*) FROM period_steps WHERE root_id = root)) IS TRUE;
    END IF;
    run.state := j.state;
    run.ended_at := j.ended_at;
  ELSIF run.state IN ('running', 'stalled') THEN -- it left while no trigger followed it
    run.state := 'ended';
  ELSE
    run.partial := run.state = 'completed' AND (run.partial OR run.dismissed);
  END IF;
  IF run.state = 'completed' AND run.kind IS NULL THEN -- without a period, its steps cannot be outdated
    run.partial := run.partial OR EXISTS (SELECT FROM _changed_inputs(run));
  END IF;
  run.undo_failed := run.state IN ('dead', 'cancelled') AND coalesce((SELECT f.undoes AND NOT f.retried
    AND (SELECT completed FROM failure_jobs WHERE job_id = f.job_id) IS NOT TRUE AND (SELECT true FROM jobs WHERE id = f.job_id) IS NULL
    FROM failures f WHERE f.root_id = root), run.undo_failed);
  RETURN run;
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
  was_missing boolean;
  current_root bigint;
  stands period_runs;
  lost_tick boolean; -- the period's runs came too early to stand for its tick, and a retry would keep their results
BEGIN
  SELECT p.root_id, p.state = 'skipped', p.missing OR p.given_up_at IS NOT NULL INTO previous, lost_tick, was_missing FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) FOR UPDATE;
  SELECT * INTO was FROM period_runs WHERE root_id = root FOR UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  run := was;
  FOREACH change IN ARRAY changes LOOP
    takes_over := takes_over OR change.event = 'started' OR (change.event = 'retried' AND lost_tick IS NOT TRUE);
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
      operator_completed = run.operator_completed, undo_failed = run.undo_failed, other_children = run.other_children WHERE root_id = root;
  END IF;
  current_root := previous;
  IF previous = root AND (was.state, run.state) = ('running', 'cancelled') AND NOT was_missing THEN
    stands := _run_that_stands(run, of_root.started_at);
  END IF;
  IF stands.root_id IS NOT NULL THEN
    current_root := stands.root_id;
    UPDATE periods p SET state = stands.state, root_id = current_root, changed_at = now()
    WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind);
  ELSIF run.kind IS NOT NULL AND (takes_over OR run.state <> was.state OR why IS NOT NULL) THEN
    INSERT INTO periods AS p (schedule, starts_at, position, kind, value, tick, state, reason, root_id, expected)
    SELECT name, run.starts_at, run.position, run.kind, run.value, run.tick, run.state, why, root,
      run.kind <> 'tick' AND run.kind = _period_kind(params) FROM schedules WHERE name = run.schedule
    ON CONFLICT ON CONSTRAINT periods_pkey DO UPDATE SET state = run.state, reason = why, root_id = root, changed_at = now(),
      tick = CASE WHEN run.cause IN ('tick', 'backfill') THEN run.tick ELSE p.tick END
    WHERE takes_over OR p.root_id = root OR (run.state = 'completed' AND p.state IN ('stalled', 'dead', 'cancelled'));
    IF FOUND THEN
      current_root := root;
    END IF;
  END IF;
  IF previous <> current_root THEN
    UPDATE period_runs SET due_at = DEFAULT WHERE root_id = previous;
  END IF;
  IF current_root IS NOT NULL THEN
    PERFORM _note_changed_inputs(run, current_root, previous);
  END IF;
  PERFORM _follow_needs(run, was.state, coalesce(stands.root_id, previous), changes);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".standing_steps(schema_name text, roots bigint[], only_step text)
RETURNS TABLE (step "${COPPICE_SCHEMA:-coppice}".period_steps, done "${COPPICE_SCHEMA:-coppice}".period_steps, standing text, changed_at timestamptz, changed_in bigint)
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY SELECT w.own, w.done, x.standing,
    CASE x.standing WHEN 'pending' THEN 'infinity' WHEN 'undone' THEN 'infinity' WHEN 'doubtful' THEN (w.failed).ended_at ELSE (w.done).ended_at END,
    CASE x.standing WHEN 'completed' THEN (w.done).ran_in WHEN 'doubtful' THEN (w.failed).ran_in ELSE u.root END
  FROM unnest(roots) AS u(root) CROSS JOIN LATERAL (
    SELECT r.undone, o.* FROM period_runs r CROSS JOIN LATERAL (
      SELECT array_agg(o.root_id) AS runs, array_agg(o.root_id) FILTER (WHERE o.undone) AS undone_runs,
        coalesce(max(o.root_id) FILTER (WHERE o.cause = 'tick' AND o.rerun_of IS NULL AND o.root_id <= r.root_id), 0) AS tick_run
      FROM period_runs o WHERE (o.schedule, o.starts_at, o.position, o.kind) = (r.schedule, r.starts_at, r.position, r.kind)) o
    WHERE r.root_id = u.root OFFSET 0) p
  CROSS JOIN LATERAL (
    SELECT s AS own, CASE WHEN s.state = 'completed' THEN s END AS done, NULL::period_steps AS failed FROM period_steps s
    WHERE coalesce(cardinality(p.runs), 1) = 1 AND s.root_id = u.root AND s.name = coalesce(only_step, s.name) -- the usual case, without sorting
    UNION ALL SELECT (array_agg(s) FILTER (WHERE root_id = u.root))[1],
      (array_agg(s ORDER BY ended_at DESC NULLS LAST, root_id = u.root DESC, root_id DESC) FILTER (WHERE state = 'completed'))[1],
      (array_agg(s ORDER BY coalesce(started_at, ended_at) DESC)
        FILTER (WHERE state IN ('dead', 'cancelled', 'dismissed') AND NOT reused AND num_nonnulls(ran_in, started_at) > 0))[1]
    FROM (SELECT s, s.*, row_number() OVER (PARTITION BY name, root_id ORDER BY job_id) AS nth FROM period_steps s
      WHERE cardinality(p.runs) > 1 AND s.root_id = ANY (p.runs) AND s.root_id + 0 >= p.tick_run AND s.name = coalesce(only_step, s.name)) all_runs
    GROUP BY name, nth HAVING bool_or(root_id = u.root)) w
  CROSS JOIN LATERAL (SELECT CASE
    WHEN (w.own).state IN ('pending', 'stalled') THEN 'pending'
    WHEN (w.done).job_id IS NULL THEN 'absent'
    WHEN p.undone OR (w.done).root_id = ANY (p.undone_runs) THEN 'undone'
    WHEN (w.own).state = 'completed' AND (w.failed).ran_in IS NULL THEN 'completed' -- release 0.5.0 had no doubts about it
    WHEN coalesce((w.failed).started_at, (w.failed).ended_at) > coalesce((w.done).started_at, (w.done).ended_at)
      AND (w.failed).ended_at > (w.done).ended_at THEN 'doubtful'
    ELSE 'completed' END AS standing OFFSET 0) x;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".standing_steps TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._went_on_without(dependent "${COPPICE_SCHEMA:-coppice}".period_steps, input "${COPPICE_SCHEMA:-coppice}".period_steps) RETURNS boolean
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  RETURN NOT dependent.by_operator AND (dependent.started_at <= input.started_at
    OR least((SELECT age_from FROM history WHERE id = dependent.job_id LIMIT 1), dependent.ended_at)
      < CASE WHEN input.by_operator OR EXISTS (SELECT FROM history WHERE id = input.job_id) THEN input.ended_at ELSE input.started_at END);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._went_on_without FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._changed_inputs(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS TABLE (job bigint, inputs text[])
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  RETURN QUERY WITH steps AS MATERIALIZED (
    SELECT (step).name, * FROM standing_steps((current_schemas(false))[2], ARRAY[run.root_id], NULL)
  ), uses AS MATERIALIZED ( -- a step that its condition skipped has used only that condition
    SELECT d.step, n.name COLLATE "C" AS input, CASE WHEN c.skipped THEN d.step ELSE d.done END AS work, c.skipped
    FROM steps d CROSS JOIN LATERAL (SELECT json_array_elements_text((d.step).dependencies::json) UNION SELECT unnest((d.step).conditions)) n(name)
    CROSS JOIN LATERAL (SELECT (d.step).state = 'skipped' AND NOT (d.step).by_operator AND n.name = ANY ((d.step).conditions) AS skipped) c
    WHERE (d.step).state IN ('completed', 'skipped', 'cancelled') AND (d.standing = 'completed' OR c.skipped)
  ) SELECT (u.step).job_id, array_agg(DISTINCT i.name::text COLLATE "default") FROM uses u JOIN steps i ON i.name = u.input WHERE CASE
    WHEN (i.done).job_id IS NULL OR i.changed_in IS NULL THEN false
    WHEN i.name = ANY ((u.step).accepted_inputs) AND (i.changed_at <= (u.step).accepted_at OR i.changed_in = (u.step).accepted_run) THEN false
    WHEN i.standing = 'undone' THEN (i.step).state <> 'skipped' AND NOT run.undone
    WHEN i.changed_at <= coalesce((u.work).started_at, (u.work).ended_at) THEN -- unless it was given the copy of an older result
      (u.work).root_id = run.root_id AND (i.step).state = 'completed' AND (i.step).ended_at < i.changed_at
        AND ((i.step).has_result OR i.standing = 'doubtful')
    WHEN u.skipped THEN (i.done).has_result AND _went_on_without(u.work, i.done)
      AND (SELECT is_true_result(result) FROM history WHERE id = (i.done).job_id LIMIT 1) IS NOT FALSE
    WHEN i.standing = 'completed' AND i.changed_in = (u.work).ran_in THEN i.name = ANY ((u.step).outdated_by) OR _went_on_without(u.work, i.done)
    ELSE true END
  GROUP BY 1;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._changed_inputs FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._run_that_stands(run "${COPPICE_SCHEMA:-coppice}".period_runs, root_started_at timestamptz) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  earlier period_runs;
BEGIN
  IF (run.cause = 'tick' AND run.rerun_of IS NULL) OR root_started_at IS NOT NULL THEN
    RETURN NULL;
  ELSIF NOT EXISTS (SELECT FROM (SELECT actor FROM history WHERE id = run.root_id
      UNION ALL SELECT actor FROM audit WHERE root_id = run.root_id AND action = 'cancel') a WHERE actor <> 'coppice') THEN
    RETURN NULL;
  END IF;
  SELECT * INTO earlier FROM (
    SELECT * FROM period_runs o WHERE (o.schedule, o.starts_at, o.position, o.kind) = (run.schedule, run.starts_at, run.position, run.kind)
      AND o.root_id <> run.root_id UNION ALL SELECT run.*) o
  WHERE o.state <> 'cancelled' OR o.other_children OR o.undone
    OR (SELECT f.undoes AND f.job_id IS NOT NULL FROM failures f WHERE f.root_id = o.root_id)
    OR (SELECT bool_or(num_nonnulls(ran_in, started_at) > 0 OR state = 'dismissed') FROM period_steps WHERE root_id = o.root_id AND NOT reused)
  ORDER BY o.root_id = run.root_id DESC, coalesce(o.ended_at, o.started_at) DESC LIMIT 1;
  RETURN CASE WHEN earlier.state IN ('completed', 'running') THEN earlier END;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._run_that_stands FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_changed_inputs(changed "${COPPICE_SCHEMA:-coppice}".period_runs, root bigint, previous bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  run period_runs := changed;
BEGIN
  IF run.rerun_of IS NULL AND (SELECT true FROM audit WHERE root_id = run.root_id UNION ALL SELECT true FROM period_runs o
      WHERE (o.schedule, o.starts_at, o.position) = (run.schedule, run.starts_at, run.position) AND o.root_id <> run.root_id LIMIT 1) IS NULL THEN
    RETURN; -- it is alone in its period, and was never retried
  END IF;
  IF root <> changed.root_id THEN
    SELECT * INTO run FROM period_runs WHERE root_id = root;
  END IF;
  IF previous <> root THEN
    UPDATE period_steps s SET accepted_inputs = o.accepted_inputs, accepted_at = o.accepted_at, accepted_run = o.accepted_run,
      outdated_by = coalesce(s.outdated_by, o.outdated_by),
      outdated_at = coalesce(s.outdated_at, o.outdated_at), unrepaired = o.unrepaired AND s.state = 'completed'
    FROM (SELECT * FROM period_steps WHERE root_id = previous AND (num_nonnulls(accepted_at, outdated_at) > 0 OR unrepaired) IS TRUE OFFSET 0) o
    WHERE s.root_id = root AND s.name = o.name;
  END IF;
  IF changed.state = 'cancelled' AND previous = changed.root_id THEN -- it may have been a repair; review_unrepaired finds out
    UPDATE period_steps SET unrepaired = true WHERE root_id = root AND job_id = ANY (ARRAY(
      SELECT (step).job_id FROM standing_steps((current_schemas(false))[2], ARRAY[root], NULL) WHERE standing = 'completed'
        AND (step).name IN (SELECT name FROM period_steps WHERE root_id = previous AND state = 'cancelled')));
  END IF;
  WITH found_inputs AS MATERIALIZED (
    SELECT coalesce(c.job, s.job_id) AS job, c.inputs FROM _changed_inputs(run) c
    FULL JOIN (SELECT job_id, outdated_by FROM period_steps WHERE root_id = root AND outdated_at IS NOT NULL) s ON s.job_id = c.job
    WHERE c.inputs IS DISTINCT FROM s.outdated_by
  ) UPDATE period_steps s SET outdated_by = f.inputs, outdated_at = CASE WHEN f.inputs <@ s.outdated_by THEN s.outdated_at WHEN f.inputs IS NOT NULL THEN now() END
  FROM found_inputs f WHERE s.root_id = root AND s.job_id = ANY (ARRAY[f.job]);
  INSERT INTO need_checks (root_id) SELECT root_id FROM period_steps WHERE root_id = root AND unrepaired LIMIT 1;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_changed_inputs FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_unrepaired(repeats "${COPPICE_SCHEMA:-coppice}".need_repeats[]) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  WITH noted AS (
    UPDATE period_steps SET unrepaired = true WHERE ctid = ANY (ARRAY(SELECT s.ctid FROM unnest(repeats) r CROSS JOIN LATERAL (
      SELECT ctid FROM period_steps WHERE root_id = (
          SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind))
        AND r.step IN ('', name) FOR UPDATE SKIP LOCKED) s)) RETURNING root_id
  ) INSERT INTO need_checks (root_id) SELECT DISTINCT root_id FROM noted;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_unrepaired FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".review_unrepaired(schema_name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  WITH RECURSIVE noted AS MATERIALIZED (
    SELECT s.root_id, s.job_id, s.name, s.state, s.outdated_at, r.schedule, r.starts_at, r.position, r.kind,
      s.root_id = (SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)) AS is_current
    FROM period_steps s CROSS JOIN LATERAL (SELECT * FROM period_runs WHERE root_id = s.root_id OFFSET 0) r WHERE s.unrepaired
  ), outdated AS (
    SELECT root_id, job_id, name, state FROM noted n WHERE is_current AND CASE WHEN state = 'cancelled'
      THEN outdated_at IS NOT NULL OR (SELECT bool_or(outdated_at IS NOT NULL) FROM need_edges WHERE job_id = ANY (ARRAY(
        SELECT (done).job_id FROM standing_steps(schema_name, ARRAY[n.root_id], n.name))))
      ELSE (SELECT bool_or(outdated_at IS NOT NULL) FROM need_edges WHERE job_id = n.job_id)
        AND (SELECT released_at IS NOT NULL FROM need_steps WHERE job_id = n.job_id) END
    UNION SELECT d.root_id, d.job_id, d.name, d.state FROM outdated o CROSS JOIN LATERAL (
      SELECT * FROM period_steps WHERE root_id = o.root_id AND unrepaired AND (dependencies::jsonb ? o.name OR o.name = ANY (conditions))
        AND (o.name = ANY (accepted_inputs) AND accepted_at > ended_at) IS NOT TRUE
      UNION ALL SELECT s.* FROM period_runs r CROSS JOIN LATERAL (SELECT job_id FROM need_edges e
        WHERE (e.upstream, e.starts_at, e.position, e.kind) = (r.schedule, r.starts_at, r.position, r.kind) AND e.step IN ('', o.name)
          AND e.used_at IS NOT NULL AND (e.used_at >= e.waived_at) IS NOT TRUE OFFSET 0) e
      CROSS JOIN LATERAL (SELECT * FROM period_steps
        WHERE root_id = (SELECT root_id FROM need_steps WHERE job_id = e.job_id) AND job_id = e.job_id AND unrepaired OFFSET 0) s
      WHERE r.root_id = o.root_id AND o.state = 'completed' OFFSET 0) d
    WHERE (d.root_id IN (SELECT root_id FROM noted WHERE is_current)) IS TRUE
  ), cleared AS (
    UPDATE period_steps s SET unrepaired = false FROM (SELECT root_id, job_id FROM noted EXCEPT SELECT root_id, job_id FROM outdated) n
    WHERE s.root_id = ANY (ARRAY[n.root_id]) AND s.job_id = ANY (ARRAY[n.job_id]) RETURNING s.root_id
  ) INSERT INTO need_checks (upstream, starts_at) SELECT DISTINCT schedule, starts_at FROM noted WHERE (root_id IN (TABLE cleared)) IS TRUE AND is_current;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".review_unrepaired TO PUBLIC;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._early_steps;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_early_steps;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_unrepeated;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_dependents;
