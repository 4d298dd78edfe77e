-- Keeps the rest of a repair waiting if its first run is cancelled, and dates a doubt from the start of the failed repeat.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 126; oldest program version 1';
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
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".standing_steps(schema_name text, roots bigint[], only_step text)
RETURNS TABLE (step "${COPPICE_SCHEMA:-coppice}".period_steps, done "${COPPICE_SCHEMA:-coppice}".period_steps, standing text, changed_at timestamptz, changed_in bigint)
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY SELECT w.own, w.done, x.standing,
    CASE x.standing WHEN 'pending' THEN 'infinity' WHEN 'undone' THEN 'infinity'
      -- The damage dates from the start of the repeat. Its end moves when an operator dismisses it.
      WHEN 'doubtful' THEN greatest(coalesce((w.failed).started_at, (w.failed).ended_at), (w.done).ended_at + interval '1 microsecond')
      ELSE (w.done).ended_at END,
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
  ELSIF EXISTS (SELECT FROM rerun_bulks b WHERE id = (SELECT bulk_id FROM rerun_outcomes WHERE root_id = run.root_id) AND filter::jsonb ? 'downstream'
      AND (finished_at IS NULL OR EXISTS (SELECT FROM need_edges e WHERE (e.upstream, e.starts_at) = (run.schedule, run.starts_at)
        AND (SELECT bulk_id FROM rerun_outcomes WHERE root_id = (SELECT root_id FROM jobs WHERE id = e.job_id)) = b.id)
        OR EXISTS (SELECT FROM need_checks c WHERE c.root_id <> run.root_id -- a new run has no edges until a releaser has seen it
          AND (SELECT bulk_id FROM rerun_outcomes WHERE root_id = (SELECT id FROM jobs WHERE id = c.root_id)) = b.id))) THEN
    RETURN NULL; -- the rest of its repair would run at once, on the work that it was to replace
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
  IF previous = changed.root_id AND previous <> root THEN -- the cancelled run may have been a repair; review_unrepaired finds out
    UPDATE period_steps SET unrepaired = true WHERE root_id = root AND state = 'completed'
      AND (name IN (SELECT name FROM period_steps WHERE root_id = previous AND state = 'cancelled')) IS TRUE;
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

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".review_unrepaired(schema_name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  WITH RECURSIVE noted AS MATERIALIZED (
    SELECT s.root_id, s.job_id, s.name, s.state, r.schedule, r.starts_at, r.position, r.kind,
      s.root_id = (SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)) AS is_current
    FROM period_steps s CROSS JOIN LATERAL (SELECT * FROM period_runs WHERE root_id = s.root_id OFFSET 0) r WHERE s.unrepaired
  ), outdated AS (
    SELECT root_id, job_id, name, state FROM noted n WHERE is_current AND (SELECT bool_or(outdated_at IS NOT NULL) FROM need_edges WHERE job_id = n.job_id)
      AND (SELECT released_at IS NOT NULL FROM need_steps WHERE job_id = n.job_id)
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
