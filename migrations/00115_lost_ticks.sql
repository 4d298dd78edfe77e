-- Keeps a retry of an early run from hiding a lost tick, and records work that no step of a run shows.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 115; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- other_children: the root died or was cancelled with children that period_steps lacks, such as those of its own fan-out.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_runs ADD COLUMN other_children boolean NOT NULL DEFAULT false;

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
    run.partial := run.partial OR EXISTS (SELECT FROM _early_steps(run));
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
