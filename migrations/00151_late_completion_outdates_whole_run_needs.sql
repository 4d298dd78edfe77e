-- A step that needs a whole run becomes outdated if an operator completes one of that run's dead steps after the run has ended.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 151; oldest program version 1';
SET LOCAL check_function_bodies = off;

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
    -- A step that its condition skips leaves the period's earlier work in place, so it takes over the edges of that work. So does a
    -- once-only step that was released, and then found its work done.
    FOR skipped IN
      SELECT s.job_id AS id, earlier.job_id FROM (
        SELECT job_id, name, released_at FROM need_steps n WHERE root_id = run.root_id AND (started OR job_id = ANY (changed))
          AND (SELECT state = 'skipped' AND (n.released_at IS NULL OR (once AND NOT started)) FROM period_steps
            WHERE root_id = n.root_id AND job_id = n.job_id) OFFSET 0) s
      CROSS JOIN LATERAL (SELECT n.* FROM period_runs r CROSS JOIN LATERAL (
          SELECT * FROM need_steps WHERE root_id = r.root_id AND name = s.name AND released_at IS NOT NULL OFFSET 0) n
        WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND r.root_id <> run.root_id
          AND (s.released_at IS NULL OR (SELECT state IN ('completed', 'skipped') FROM period_steps WHERE root_id = n.root_id AND job_id = n.job_id))
        ORDER BY n.released_at DESC, n.job_id DESC LIMIT 1) earlier
    LOOP
      PERFORM _take_over_edges(skipped.id, skipped.job_id);
      took_over := true;
    END LOOP;
    INSERT INTO need_checks (root_id, doubtful) VALUES (run.root_id, started OR retried OR took_over);
    -- Only the current run is judged, so each of its steps must have the edges of the work that stands. That work may be newer than
    -- the run: an operator has completed a dead letter of another run, or a retry has made an older run current again.
    IF previous <> run.root_id AND NOT started THEN
      INSERT INTO need_checks (root_id, doubtful) SELECT p.root_id, true FROM periods p, standing_steps(schema_name, ARRAY[p.root_id], NULL) s
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND CASE
        WHEN (s.step).state NOT IN ('completed', 'skipped') OR (s.done).root_id = p.root_id THEN false
        WHEN (s.done).job_id = ANY (changed) OR (p.root_id = run.root_id AND (s.done).ended_at > (s.step).ended_at)
          THEN _take_over_edges((s.step).job_id, (s.done).job_id) END;
    END IF;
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
    IF EXISTS (SELECT FROM unnest(changes) c WHERE c.by_operator) THEN -- the only change to the whole run that leaves its state as it was
      names := names || ''::text;
    END IF;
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
    SELECT bool_and((s.step).state = 'skipped' OR ((s.step).state = 'completed' AND s.standing = 'completed')),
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
      -- An operator can complete a dead step after the run has ended, which changes the period's work without opening the run again.
      IF met AND EXISTS (SELECT FROM period_runs r
          WHERE (r.schedule, r.starts_at, r.position, r.kind) = (e.upstream, e.starts_at, e.position, e.kind) AND r.operator_completed) THEN
        ended := greatest(ended, (SELECT max(changed_at) FROM standing_steps(schema_name, ARRAY[root], NULL)
          WHERE (done).by_operator AND standing = 'completed' AND changed_in IS NOT NULL));
      END IF;
      newer := CASE WHEN e.used_at IS NULL THEN met ELSE coalesce(ended > e.used_at, true) END;
      -- A run may have changed nothing: it was cancelled, or its once-only steps found their work done and its root does none. Without
      -- steps, the record does not tell whether it began.
      IF newer AND (outcome = 'cancelled' OR (met AND e.used_at IS NOT NULL
          AND (SELECT bool_or(once AND state = 'skipped') FROM period_steps WHERE root_id = root)
          AND (SELECT starts_with(kind, 'pipeline:') FROM schedules WHERE name = e.upstream))) THEN
        newer := (SELECT bool_or((coalesce(changed_at, CASE WHEN (step).state <> 'skipped' THEN (step).started_at END) > e.used_at) IS TRUE)
          FROM standing_steps(schema_name, ARRAY[root], NULL)) IS NOT FALSE;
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
  IF met IS NOT TRUE THEN -- a period before its schedule's start does not run, unless that start is moved back
    met := e.tick < (SELECT start_at FROM schedules WHERE name = e.upstream);
  END IF;
  met := met IS TRUE;
  newer := newer IS TRUE AND (e.waived_at IS NULL OR e.used_root IS DISTINCT FROM root); -- an operator may have accepted this run
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
