-- Rule 1 of docs/reference/standing.md: decides which work of a period stands. It is in SQL because it must apply in the commit that
-- changes a run. Package standing reads what it finds.

-- Says what stands of each step of the given runs, or only of the named step. step is its row in that run, and done is the row of its
-- last completion in any run of the period. A reused copy has the times of its original, so it replaces nothing. changed_at is when
-- the work last changed, and changed_in the run that did that. Runs from before the period's tick do not count once the tick has
-- come, because the period was not over. A run that only may be the same work, such as one of a day's uploads, shares its steps with its
-- own reruns alone. Steps that share a name are told apart by their order. It uses the primary keys and
-- period_runs_period, without locks.
CREATE FUNCTION coppice.standing_steps(schema_name text, roots bigint[], only_step text)
RETURNS TABLE (step coppice.period_steps, done coppice.period_steps, standing text, changed_at timestamptz, changed_in bigint)
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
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
      FROM period_runs o WHERE (o.schedule, o.starts_at, o.position, o.kind) = (r.schedule, r.starts_at, r.position, r.kind)
        AND CASE WHEN o.root_id = r.root_id THEN true
          WHEN coalesce(o.maybe_same OR r.maybe_same, 'insert' IN (o.cause, r.cause) AND (SELECT cron = '@manual' FROM schedules WHERE name = r.schedule))
            THEN (SELECT original_id FROM reruns WHERE root_id = o.root_id) = (SELECT original_id FROM reruns WHERE root_id = r.root_id)
          ELSE true END) o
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
    WHEN (w.own).state = 'completed' AND (w.failed).ran_in IS NULL THEN 'completed' -- a record of 0.5.0 lacks ran_in
    WHEN coalesce((w.failed).started_at, (w.failed).ended_at) > coalesce((w.done).started_at, (w.done).ended_at)
      AND (w.failed).ended_at > (w.done).ended_at THEN 'doubtful'
    ELSE 'completed' END AS standing OFFSET 0) x;
END $$;
GRANT EXECUTE ON FUNCTION coppice.standing_steps TO PUBLIC;

-- Returns the run that a period goes back to if an operator cancels its current run, of which no live job has started. The work then
-- stands as it did before. The run of a tick repeats nothing, since earlier runs came too soon. Both the plan of a cancellation and its
-- commit ask here. It uses the primary keys and period_runs_period, without locks.
CREATE FUNCTION coppice.run_before_repeat(schema_name text, run coppice.period_runs) RETURNS coppice.period_runs
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  earlier record;
BEGIN
  run.state := 'cancelled';
  IF run.cause = 'tick' AND run.rerun_of IS NULL THEN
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
  IF earlier.state IN ('completed', 'running') AND NOT (SELECT missing OR given_up_at IS NOT NULL FROM periods p
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind)) THEN
    RETURN earlier;
  ELSIF earlier.state = 'cancelled' AND earlier.cause IN ('tick', 'backfill') AND NOT earlier.undone AND (
      SELECT bool_and(state <> 'skipped') AND bool_or(NOT reused AND name IN (
        SELECT name FROM period_steps WHERE root_id = earlier.root_id AND state = 'completed'))
      FROM period_steps WHERE root_id = run.root_id AND root_id <> earlier.root_id) THEN
    RETURN earlier; -- the period stays missing, but a backfill that continues it will not repeat the completed steps
  END IF;
  RETURN NULL;
END $$;
GRANT EXECUTE ON FUNCTION coppice.run_before_repeat TO PUBLIC;

-- Applies run_before_repeat to a run that has been cancelled. After a deadline the repeat is still wanted, so the period becomes
-- missing instead. The period must be locked. It uses history_id and audit_tree.
CREATE FUNCTION coppice._run_that_stands(run coppice.period_runs, root_started_at timestamptz) RETURNS coppice.period_runs
LANGUAGE plpgsql AS
$$ BEGIN
  IF root_started_at IS NULL AND EXISTS (SELECT FROM (SELECT actor FROM history WHERE id = run.root_id
      UNION ALL SELECT actor FROM audit WHERE root_id = run.root_id AND action = 'cancel') a WHERE actor <> 'coppice') THEN
    RETURN run_before_repeat((current_schemas(false))[2], run);
  END IF;
  RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION coppice._run_that_stands FROM PUBLIC;

-- Gives a period's new current run the completed steps that its tree lacks. The rerun of a tree from before the file gained a step does
-- not replace that step's work, and may outdate it. Only the current run's steps are judged, so it gets a record like that of a reused
-- copy whose job has expired. A step that the definition no longer has is dropped. previous is the current run before, or an older one that
-- has just completed a step. The period must be locked. It uses the primary keys.
CREATE FUNCTION coppice._keep_lacking_steps(run coppice.period_runs, previous bigint) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  lacking text[] := ARRAY(SELECT name FROM period_steps WHERE root_id = previous EXCEPT SELECT name FROM period_steps WHERE root_id = run.root_id);
  defined text[];
  work period_steps;
  copy_id bigint;
BEGIN
  IF cardinality(lacking) = 0 OR (SELECT bool_or(coalesce(maybe_same, cause = 'insert')) FROM period_runs WHERE root_id IN (run.root_id, previous)) THEN
    RETURN; -- uploads share no steps
  END IF;
  BEGIN
    defined := ARRAY(SELECT coalesce(c ->> 'key', c ->> 'kind') FROM schedules, json_array_elements(job -> 'children') c WHERE name = run.schedule);
  EXCEPTION WHEN data_exception THEN -- its args have an escape that the server cannot decode, which must not fail the commit
    RETURN;
  END;
  FOR work IN
    SELECT (s.done).* FROM standing_steps((current_schemas(false))[2], ARRAY[previous], NULL) s
    WHERE (s.done).name = ANY (lacking) AND (s.done).name = ANY (defined) AND s.standing <> 'undone' ORDER BY (s.done).job_id
  LOOP
    copy_id := nextval('job_ids');
    INSERT INTO period_steps SELECT * FROM jsonb_populate_record(work, jsonb_build_object('root_id', run.root_id, 'job_id', copy_id, 'reused', true,
      'lacking', true, 'outdated_by', NULL, 'outdated_at', NULL));
    INSERT INTO need_steps SELECT copy.* FROM need_steps s, jsonb_populate_record(s, jsonb_build_object('root_id', run.root_id, 'job_id', copy_id)) copy
    WHERE s.job_id = work.job_id;
    CONTINUE WHEN NOT FOUND;
    INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', copy_id)) copy WHERE e.job_id = work.job_id;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END LOOP;
END $$;
REVOKE ALL ON FUNCTION coppice._keep_lacking_steps FROM PUBLIC;
