-- Rule 2 of docs/reference/standing.md: finds the steps whose inputs have changed, and says whether outdated work meets a need.
--
-- Suppose that orders:load is rerun, and that report:sum had needed it. From the commit of that rerun on, the sum is outdated, and no
-- other step may start on the old load. Many statements can make that commit, so this half of the rule is in SQL. The other half, which
-- steps inherit from the sum, is stored nowhere: internal/store/periods/standing/outdated.go computes it from what is noted here.
--
--  1. An input in the step's own run has changed: _changed_inputs decides, and _note_changed_inputs stores the answer.
--  2. A needed step has changed: need_state decides, and recheck_needs stores the answer.
--  3. Outdated work still meets needs, unless its repair was cut short: package downstream marks what such a repair leaves behind,
--     review_unrepaired takes back the marks of steps that are not outdated, and outdated_need explains the rest.

-- Reports whether a step began without the result of its input, although both ran in one tree. That happens when an
-- optional input is retried. A start is the time of its transaction, so it alone does not prove the order. Nor does an end without
-- history, which is that of the commit. A signal may arrive before a required input has ended, but the steps after it still wait for that.
-- It uses history_id.
CREATE FUNCTION coppice._went_on_without(dependent coppice.period_steps, input coppice.period_steps) RETURNS boolean
LANGUAGE plpgsql AS
$$ BEGIN
  IF (SELECT kind = 'coppice.signal' FROM history WHERE id = dependent.job_id LIMIT 1)
    AND (SELECT (strpos(meta::text, '"coppice.optional":') > 0) IS NOT TRUE FROM history WHERE id = input.job_id LIMIT 1) THEN
    RETURN false;
  END IF;
  RETURN NOT dependent.by_operator AND (dependent.started_at <= input.started_at
    OR least((SELECT age_from FROM history WHERE id = dependent.job_id LIMIT 1), dependent.ended_at)
      < CASE WHEN input.by_operator OR EXISTS (SELECT FROM history WHERE id = input.job_id) THEN input.ended_at ELSE input.started_at END);
END $$;
REVOKE ALL ON FUNCTION coppice._went_on_without FROM PUBLIC;

-- Lists the steps of a run whose inputs in that run, by after or if, have changed since the step's work began. Work from before
-- the upgrade has no ran_in, and outdates nothing. A doubtful step that was skipped meets needs, like any skipped step. It is listed
-- as its own input, so that all that is built on it inherits the doubt. Its other inputs still count, since accepting the doubt does
-- not accept their later changes. So is a step that had completed before its condition skipped it, because what it wrote then is still
-- there. The work of once-only rows began with the first of them, in whichever run. In another run, that is
-- when their step started there, since an operator may confirm a row long after it has happened.
-- It uses the primary keys, history_id, period_runs_period and once_work_tree.
CREATE FUNCTION coppice._changed_inputs(run coppice.period_runs) RETURNS TABLE (job bigint, inputs text[])
LANGUAGE plpgsql AS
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
    UNION ALL SELECT d.step, d.name, d.done, false FROM steps d WHERE (d.step).state = 'skipped' AND (d.standing = 'doubtful'
      OR d.standing = 'completed' AND cardinality((d.step).conditions) > 0 AND NOT (d.step).by_operator AND (d.step).started_at IS NULL
        AND NOT EXISTS (SELECT FROM steps c WHERE c.name = ANY ((d.step).conditions) -- its condition has only lost its result, or passes on its own state
          AND (c.step).state = 'skipped' AND NOT (c.step).by_operator AND c.standing = 'completed'))
  ), elsewhere AS MATERIALIZED ( -- the steps of the other runs in which such work was done
    SELECT DISTINCT ON (root_id, name) root_id, name, s AS step FROM period_steps s
    WHERE root_id = ANY (ARRAY(SELECT DISTINCT (work).root_id FROM uses WHERE (work).root_id <> run.root_id)) ORDER BY root_id, name, job_id
  ) SELECT (u.step).job_id, array_agg(DISTINCT i.name::text COLLATE "default") FROM uses u JOIN steps i ON i.name = u.input
  LEFT JOIN elsewhere o ON o.root_id = (u.work).root_id AND o.name = i.name
  CROSS JOIN LATERAL (SELECT CASE WHEN (u.work).root_id = run.root_id THEN i.step ELSE o.step END AS given) g WHERE CASE
    WHEN (i.done).job_id IS NULL OR i.changed_in IS NULL THEN false
    WHEN i.name = (u.step).name AND NOT (u.step).by_operator AND EXISTS (SELECT FROM steps c -- no acceptance covers a later false condition
      WHERE c.name = ANY ((u.step).conditions) AND c.standing = 'completed' AND c.changed_at > (u.step).accepted_at
        AND c.changed_in IS DISTINCT FROM (u.step).accepted_run) THEN true
    WHEN i.name = ANY ((u.step).accepted_inputs) AND (i.changed_at <= (u.step).accepted_at OR i.changed_in = (u.step).accepted_run) THEN false
    WHEN i.name = (u.step).name AND i.standing = 'completed' THEN true
    WHEN i.standing = 'undone' THEN (i.step).state <> 'skipped' AND NOT run.undone
    WHEN CASE WHEN (u.work).once AND (u.work).children > 0 AND i.standing = 'completed' THEN i.changed_at > ( -- an earlier run has done some rows
      SELECT min(least(w.done_at, began.at)) FROM period_runs r
      CROSS JOIN LATERAL (SELECT min(started_at) FROM period_steps WHERE root_id = r.root_id AND name = (u.work).name AND root_id <> (u.work).ran_in) began(at)
      CROSS JOIN LATERAL (SELECT * FROM once_work WHERE done_in = r.root_id OFFSET 0) w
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
REVOKE ALL ON FUNCTION coppice._changed_inputs FROM PUBLIC;

-- Keeps the notes on the steps of a period's current run true, after the run changed has changed. previous was the current run before.
-- The notes are about the period's work, so they pass from one current run to the next. The period must be locked. It uses the primary
-- keys, period_steps_noted, period_runs_period and audit_tree.
CREATE FUNCTION coppice._note_changed_inputs(changed coppice.period_runs, root bigint, previous bigint) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  run period_runs := changed;
BEGIN
  IF run.rerun_of IS NULL AND (SELECT true FROM audit WHERE root_id = run.root_id UNION ALL SELECT true FROM period_runs o
      WHERE (o.schedule, o.starts_at, o.position) = (run.schedule, run.starts_at, run.position) AND o.root_id <> run.root_id LIMIT 1) IS NULL THEN
    RETURN; -- it is alone in its period, and was never retried
  END IF;
  IF root <> changed.root_id THEN
    SELECT * INTO run FROM period_runs WHERE root_id = root;
    PERFORM _keep_lacking_steps(run, changed.root_id); -- an older run goes on beside the current one
  END IF;
  IF previous <> root THEN
    PERFORM _keep_lacking_steps(run, previous);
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
REVOKE ALL ON FUNCTION coppice._note_changed_inputs FROM PUBLIC;

-- Reads what stands of the work that an edge needs. root is the current run of its period, and ended is when the work completed or was
-- skipped. newer is true if it has changed since a released step used it. A full record may lack the step, and then the whole run counts.
CREATE FUNCTION coppice.need_state(
  schema_name text, e coppice.need_edges, OUT met boolean, OUT root bigint, OUT ended timestamptz, OUT newer boolean
) STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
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
        WHEN e.used_at IS NULL THEN s.standing = 'completed' -- it went on without a record of the work, which may still have been there
          AND (s.changed_at <= coalesce(e.waived_at, (SELECT released_at FROM need_steps WHERE job_id = e.job_id))) IS NOT TRUE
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
GRANT EXECUTE ON FUNCTION coppice.need_state TO PUBLIC;

-- Compares the edges of released steps with the records. It marks those that are outdated, and blocks a step again if it has not begun.
-- A mark is taken back if the run that caused it ends or is replaced without doing the work.
-- It returns the runs in which it had to skip a locked row.
CREATE FUNCTION coppice.recheck_needs(schema_name text, edges coppice.need_edges[]) RETURNS bigint[]
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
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
        ELSE e.outdated_by = n.root OR (SELECT state = 'cancelled' OR (SELECT bool_and(reused OR s.state IN ('pending', 'skipped')) FROM period_steps s
            WHERE s.root_id = r.root_id AND e.step IN ('', name))
          FROM period_runs r WHERE root_id = e.outdated_by AND n.root IS NOT NULL) END) THEN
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
GRANT EXECUTE ON FUNCTION coppice.recheck_needs TO PUBLIC;

-- Lets the steps that a repair left behind meet needs again, unless they are still outdated: an input has changed, or is itself such a
-- step. The caller has the releasers' lock. It uses period_steps_noted, need_edges_upstream and the primary keys.
CREATE FUNCTION coppice.review_unrepaired(schema_name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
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
GRANT EXECUTE ON FUNCTION coppice.review_unrepaired TO PUBLIC;

-- Explains why the named step of a run meets no need although it has completed: a repair left it behind. It returns an edge at which that
-- repair stopped, which may be several runs upstream. An empty name means any step. It uses period_steps_noted and the primary keys.
CREATE FUNCTION coppice.outdated_need(schema_name text, root bigint, step_name text) RETURNS coppice.need_edges
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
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
REVOKE ALL ON FUNCTION coppice.outdated_need FROM PUBLIC;
GRANT EXECUTE ON FUNCTION coppice.outdated_need TO PUBLIC;
