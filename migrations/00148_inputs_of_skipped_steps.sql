-- A skipped step stays subject to changes of its inputs after an operator has accepted the doubt about it. A tick whose once-only
-- steps all find their work done changes nothing, even if that work is from before the tick.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 148; oldest program version 1';
SET LOCAL check_function_bodies = off;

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
    CROSS JOIN LATERAL (SELECT (d.step).state = 'skipped' AND NOT (d.step).by_operator AND n.name = ANY ((d.step).conditions)
      AND NOT ((d.step).once AND (d.step).started_at IS NOT NULL) AS skipped) c -- such a step has found its work done
    WHERE (d.step).state IN ('completed', 'skipped', 'cancelled')
      AND (d.standing = 'completed' OR c.skipped OR (d.standing = 'doubtful' AND (d.step).state = 'skipped'))
    UNION ALL SELECT d.step, d.name, d.done, false FROM steps d WHERE (d.step).state = 'skipped' AND d.standing = 'doubtful'
  ), elsewhere AS MATERIALIZED ( -- the steps of the other runs in which such work was done
    SELECT DISTINCT ON (root_id, name) root_id, name, s AS step FROM period_steps s
    WHERE root_id = ANY (ARRAY(SELECT DISTINCT (work).root_id FROM uses WHERE (work).root_id <> run.root_id)) ORDER BY root_id, name, job_id
  ) SELECT (u.step).job_id, array_agg(DISTINCT i.name::text COLLATE "default") FROM uses u JOIN steps i ON i.name = u.input
  LEFT JOIN elsewhere o ON o.root_id = (u.work).root_id AND o.name = i.name
  CROSS JOIN LATERAL (SELECT CASE WHEN (u.work).root_id = run.root_id THEN i.step ELSE o.step END AS given) g WHERE CASE
    WHEN (i.done).job_id IS NULL OR i.changed_in IS NULL THEN false
    WHEN i.name = ANY ((u.step).accepted_inputs) AND (i.changed_at <= (u.step).accepted_at OR i.changed_in = (u.step).accepted_run) THEN false
    WHEN i.standing = 'undone' THEN (i.step).state <> 'skipped' AND NOT run.undone
    WHEN CASE WHEN (u.work).once AND (u.work).children > 0 AND i.standing = 'completed' THEN i.changed_at > ( -- an earlier run has done some rows
      SELECT min(w.done_at) FROM period_runs r CROSS JOIN LATERAL (SELECT * FROM once_work WHERE done_in = r.root_id OFFSET 0) w
      WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND w.name = (u.work).name AND w.item > ''
      HAVING count(*) FILTER (WHERE w.done_in = (u.work).ran_in) < (u.work).children) END THEN true
    WHEN i.changed_at <= coalesce((u.work).started_at, (u.work).ended_at) THEN -- unless it was given the copy of an older result
      CASE (g.given).state
        WHEN 'completed' THEN (g.given).ended_at < i.changed_at AND ((g.given).has_result OR i.standing = 'doubtful')
        WHEN 'skipped' THEN (g.given).once AND (g.given).started_at < i.changed_at AND i.standing = 'completed' -- it found its work done
          AND ((g.given).has_result OR (i.done).has_result) END
    WHEN u.skipped THEN (i.done).has_result AND _went_on_without(u.work, i.done)
      AND (SELECT is_true_result(result) FROM history WHERE id = (i.done).job_id LIMIT 1) IS NOT FALSE
    WHEN i.standing = 'completed' AND i.changed_in = (u.work).ran_in THEN i.name = ANY ((u.step).outdated_by) OR _went_on_without(u.work, i.done)
    ELSE true END
  GROUP BY 1;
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
