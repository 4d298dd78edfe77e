-- A need now also has edges to the periods before its schedule's start, so that its step becomes outdated if the start is moved back
-- and those periods run. Until then they meet the need. Earlier versions would wait for them, so the way down deletes them.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 146; oldest program version 1';
SET LOCAL check_function_bodies = off;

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
      newer := CASE WHEN e.used_at IS NULL THEN met ELSE coalesce(ended > e.used_at, true) END;
      -- A run may have changed nothing: it was cancelled, or its once-only steps found their work done and its root does none. Without
      -- steps, the record does not tell whether it began.
      IF newer AND (outcome = 'cancelled' OR (met AND e.used_at IS NOT NULL
          AND (SELECT bool_or(once AND state = 'skipped') FROM period_steps WHERE root_id = root)
          AND (SELECT starts_with(kind, 'pipeline:') FROM schedules WHERE name = e.upstream))) THEN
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
  IF met IS NOT TRUE THEN -- a period before its schedule's start does not run, unless that start is moved back
    met := e.tick < (SELECT start_at FROM schedules WHERE name = e.upstream);
  END IF;
  met := met IS TRUE;
  newer := newer IS TRUE AND (e.waived_at IS NULL OR e.used_root IS DISTINCT FROM root); -- an operator may have accepted this run
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
