-- Judges copies, skips and separate inserts by the work that stands, and lets a plan foresee a cancellation.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 127; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_need_steps(schema_name text, root bigint, source bigint) RETURNS boolean
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  step record;
  before need_steps;
  later_work jsonb; -- by the id of a copy: the job that has completed its step since
BEGIN
  FOR step IN
    SELECT id, coalesce(child_key, kind) AS name, meta ->> 'coppice.needs' AS declared, blocked,
      row_number() OVER (PARTITION BY coalesce(child_key, kind) ORDER BY id) AS nth
    FROM (
      SELECT id, child_key, kind, meta, NOT sealed AND seal_by > '2210-01-01Z' AS blocked FROM jobs
      WHERE root_id = root AND parent_id BETWEEN root AND root
      UNION ALL SELECT id, child_key, kind, meta, false FROM history WHERE root_id = root AND parent_id BETWEEN root AND root AND source IS NOT NULL
    ) j WHERE CASE WHEN strpos(meta::text, '"coppice.needs":') > 0 THEN meta ->> 'coppice.needs' IS NOT NULL END
  LOOP
    before := NULL;
    IF NOT step.blocked THEN
      IF later_work IS NULL THEN
        SELECT coalesce(jsonb_object_agg((s.step).job_id, (s.done).job_id), '{}') INTO later_work
        FROM standing_steps(schema_name, ARRAY[root], NULL) s WHERE (s.step).state = 'completed' AND (s.done).root_id <> root;
      END IF;
      SELECT * INTO before FROM need_steps WHERE job_id = coalesce((later_work ->> step.id::text)::bigint,
        (SELECT job_id FROM need_steps WHERE root_id = source AND name = step.name ORDER BY job_id + 0 OFFSET step.nth - 1 LIMIT 1));
    END IF;
    INSERT INTO need_steps (job_id, root_id, name, declared, released_at, resolved, resolved_for)
    VALUES (step.id, root, step.name, step.declared, before.released_at, before.released_at IS NOT NULL, before.resolved_for) ON CONFLICT DO NOTHING;
    CONTINUE WHEN NOT FOUND OR step.blocked;
    CONTINUE WHEN block_for_needs(schema_name, step.id) OR before.released_at IS NULL;
    INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', step.id)) copy
    WHERE e.job_id = before.job_id;
  END LOOP;
  RETURN FOUND;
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
    IF NOT FOUND AND j.state = 'completed' THEN -- a repair may take the result that stands from any run of the period
      SELECT s.* INTO source FROM period_runs o
      CROSS JOIN LATERAL (SELECT * FROM period_steps WHERE root_id = o.root_id AND job_id = j.copy_of AND state = j.state OFFSET 0) s
      WHERE (o.schedule, o.starts_at, o.position, o.kind) = (run.schedule, run.starts_at, run.position, run.kind);
    END IF;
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
  current_root bigint;
  stands period_runs;
  lost_tick boolean; -- the period's runs came too early to stand for its tick, and a retry would keep their results
BEGIN
  SELECT p.root_id, p.state = 'skipped' INTO previous, lost_tick FROM periods p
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
  IF previous = root AND (was.state, run.state) = ('running', 'cancelled') THEN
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
    WHEN (w.own).state = 'completed' AND (w.failed).ran_in IS NULL THEN 'completed' -- release 0.5.0 had no doubts about it
    WHEN coalesce((w.failed).started_at, (w.failed).ended_at) > coalesce((w.done).started_at, (w.done).ended_at)
      AND (w.failed).ended_at > (w.done).ended_at THEN 'doubtful'
    ELSE 'completed' END AS standing OFFSET 0) x;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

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
    UNION ALL SELECT d.step, d.name, d.done, false FROM steps d WHERE (d.step).state = 'skipped' AND d.standing = 'doubtful'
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

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".run_before_repeat(schema_name text, run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".run_before_repeat TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._run_that_stands(run "${COPPICE_SCHEMA:-coppice}".period_runs, root_started_at timestamptz) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  IF root_started_at IS NULL AND EXISTS (SELECT FROM (SELECT actor FROM history WHERE id = run.root_id
      UNION ALL SELECT actor FROM audit WHERE root_id = run.root_id AND action = 'cancel') a WHERE actor <> 'coppice') THEN
    RETURN run_before_repeat((current_schemas(false))[2], run);
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
