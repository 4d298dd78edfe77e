-- Keeps the records of periods true (docs/internals/schedules.md, The record of a period). The triggers run as the schema's owner, so
-- that a role needs no privilege on the records to end a job.

-- One row for each period of a schedule. A period is the work of one tick, named by the value of the schedule's date or time param, such as
-- 2026-03-02. It may have several runs, of which one is current. The row outlasts their history.
CREATE TABLE coppice.periods (
  starts_at    timestamptz NOT NULL, -- The value as a time. For a date, its midnight in UTC.
  tick         timestamptz NOT NULL, -- The tick whose work it is.
  changed_at   timestamptz NOT NULL DEFAULT now(), -- When it last changed. Its retention counts from here.
  root_id      bigint, -- Its current run, in period_runs. NULL: none has started.
  given_up_at  timestamptz, -- When an operator gave it up, so that it is not missing. A completion clears this.
  position     integer NOT NULL, -- Which of the ticks that share the value it is, from 0.
  expected     boolean NOT NULL, -- The schedule still has a date or time param, so the period can be missing.
  missing      boolean NOT NULL DEFAULT false, -- Its work is due and was not done. The trigger set_missing derives this.
  schedule     text COLLATE "C" NOT NULL, -- The schedule's name.
  kind         text COLLATE "C" NOT NULL, -- What the value is: a date, a time, or the tick if the schedule has no such param.
  value        text COLLATE "C" NOT NULL, -- As the param has it, or the tick in RFC 3339.
  state        text COLLATE "C" NOT NULL, -- That of its current run, or else queued or skipped.
  reason       text COLLATE "C", -- Why it was skipped (schedule.SkipReason), or 'deleted' if its dead root is gone.
  given_up_by  text, -- Who gave it up.
  given_up_why text, -- The reason that they gave.
  CONSTRAINT periods_pkey PRIMARY KEY (schedule, starts_at, position, kind)
);

CREATE INDEX periods_attention ON coppice.periods (schedule, starts_at) WHERE missing OR state IN ('stalled', 'dead');

CREATE INDEX periods_queued ON coppice.periods (schedule, tick) WHERE state = 'queued';

CREATE INDEX periods_changed ON coppice.periods (changed_at);

-- One row for each run of a schedule. schedule, starts_at, position and kind are the key of its period. A run whose params are not those of
-- any period has none, and the last three are then NULL.
CREATE TABLE coppice.period_runs (
  root_id            bigint NOT NULL, -- The run's tree.
  tick               timestamptz NOT NULL, -- The tick that it was started for.
  started_at         timestamptz NOT NULL DEFAULT now(), -- When the tree was inserted.
  ended_at           timestamptz, -- When its root ended. NULL: it is live.
  due_at             timestamptz DEFAULT now() + interval '1 day', -- When a reaper next checks whether the row is still needed. NULL: never.
  rerun_of           bigint, -- The tree that it is a rerun of, if any.
  starts_at          timestamptz, -- As in periods.
  position           integer, -- As in periods.
  partial            boolean NOT NULL DEFAULT false, -- It completed without some of its jobs.
  dismissed          boolean NOT NULL DEFAULT false, -- An operator has dismissed one of its jobs.
  operator_completed boolean NOT NULL DEFAULT false, -- An operator has completed one of its jobs.
  undo_failed        boolean NOT NULL DEFAULT false, -- Its undo job has ended without completing.
  schedule           text COLLATE "C" NOT NULL, -- The schedule's name.
  cause              text COLLATE "C" NOT NULL, -- What started it: tick, backfill, trigger or insert. A rerun inherits this.
  state              text COLLATE "C" NOT NULL DEFAULT 'running', -- running, stalled, dead, cancelled or completed; ended if the outcome is unknown.
  kind               text COLLATE "C", -- As in periods.
  value              text COLLATE "C", -- As in periods.
  has_needs          boolean NOT NULL DEFAULT false, -- It has rows in need_steps.
  named_value        text COLLATE "C", -- For a run without a period: its date or time param. It has no period because its other params differ.
  undone             boolean NOT NULL DEFAULT false, -- Its undo job has started, so its steps meet no need.
  -- Its root died or was cancelled with children that period_steps lacks, such as those of its own fan-out. They may have done work.
  other_children     boolean NOT NULL DEFAULT false,
  -- It only may be the work of the period that it names, so it neither supersedes another run nor is superseded. NULL: period.MaybeSame derives
  -- this from the schedule's definition.
  maybe_same         boolean,
  CONSTRAINT period_runs_pkey PRIMARY KEY (root_id)
);

CREATE INDEX period_runs_period ON coppice.period_runs (schedule, starts_at, position);

CREATE INDEX period_runs_due ON coppice.period_runs (due_at) WHERE due_at IS NOT NULL;

-- The steps of each run: the first 1,000 children that its root was inserted with. A step's inputs are the siblings that it names in "after"
-- or "if". The lock on the run protects these rows.
CREATE TABLE coppice.period_steps (
  root_id         bigint NOT NULL, -- The run.
  job_id          bigint NOT NULL, -- The step's job.
  started_at      timestamptz, -- When its work began. A reused step has the times of the job that did the work.
  ended_at        timestamptz, -- When it ended.
  children        integer NOT NULL DEFAULT 0, -- How many children it has, such as the rows of a fan-out.
  failed_children integer NOT NULL DEFAULT 0, -- How many of them are dead.
  by_operator     boolean NOT NULL DEFAULT false, -- An operator completed or skipped it.
  reused          boolean NOT NULL DEFAULT false, -- It is a copy of a step of an earlier run.
  name            text COLLATE "C" NOT NULL, -- Its key, or else its kind.
  -- pending while it is live, stalled, dead, dismissed, cancelled, skipped or completed; ended if the outcome is unknown.
  state           text COLLATE "C" NOT NULL,
  has_result      boolean, -- It returned a result. Once its job has expired, a rerun can reuse only a step without one. NULL: it is not known.
  dependencies    text, -- The keys in its "after", as a JSON list.
  ran_in          bigint, -- The run in which its work began. For a reused step, that of the step that it copies.
  conditions      text[], -- The keys in its "if".
  outdated_by     text[], -- The inputs that have changed since its work began.
  outdated_at     timestamptz, -- Since when it has such inputs.
  accepted_inputs text[], -- The inputs whose change an operator has accepted.
  accepted_at     timestamptz, -- When. A later change outdates the step again.
  accepted_run    bigint, -- The run that was unfinished at that time. What it changes later is accepted too.
  unrepaired      boolean NOT NULL DEFAULT false, -- A repair was to repeat it and did not, so it meets no need.
  once            boolean NOT NULL DEFAULT false, -- It is once-only.
  lacking         boolean NOT NULL DEFAULT false, -- The run's tree has no such step. The row keeps the work of another run, so that it is still judged.
  CONSTRAINT period_steps_pkey PRIMARY KEY (root_id, job_id)
);

CREATE INDEX period_steps_noted ON coppice.period_steps (root_id) WHERE outdated_at IS NOT NULL OR unrepaired;

-- What an open transaction has done to runs. At its commit, record_periods applies and deletes the rows. The last five columns describe a job
-- that has left, in case its queue keeps no history.
CREATE TABLE coppice.period_changes (
  xact        bigint NOT NULL DEFAULT pg_current_xact_id()::text::bigint, -- The transaction.
  root_id     bigint NOT NULL, -- The run.
  job_id      bigint NOT NULL, -- The step that changed, or the root for the whole run.
  by_operator boolean NOT NULL DEFAULT false, -- An operator completed the job.
  -- started: the run was inserted. retried: dead letters were restored. decided: a dismissal was made, undone or deleted. completed: an operator
  -- completed a job below a step. left: the step or root has ended. changed: anything else.
  event       text COLLATE "C" NOT NULL,
  left_as     text COLLATE "C", -- How the job ended: completed, cancelled or dead.
  started_at  timestamptz, -- When it started.
  children    integer, -- How many children it had.
  dead        integer, -- How many of them were dead.
  partial     boolean, -- Some of them did not complete.
  CONSTRAINT period_changes_pkey PRIMARY KEY (xact, root_id, job_id, event)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000, vacuum_truncate = false);

-- Defines which periods are missing. A missing period stays so while it runs again, because only a completion makes it up.
CREATE FUNCTION coppice.set_missing() RETURNS trigger LANGUAGE plpgsql AS
$$ BEGIN
  IF NEW.state = 'completed' THEN
    NEW.given_up_at := NULL;
    NEW.given_up_by := NULL;
    NEW.given_up_why := NULL;
  END IF;
  NEW.missing := NEW.expected AND NEW.given_up_at IS NULL AND CASE
    WHEN NEW.state IN ('queued', 'running') THEN NEW.missing
    WHEN NEW.state = 'skipped' THEN NEW.reason IS DISTINCT FROM 'paused'
    ELSE NEW.state IN ('stalled', 'dead', 'cancelled') END;
  RETURN NEW;
END $$;
REVOKE ALL ON FUNCTION coppice.set_missing FROM PUBLIC;

CREATE TRIGGER set_missing BEFORE INSERT OR UPDATE OF state, reason, expected, given_up_at ON coppice.periods FOR EACH ROW
  EXECUTE FUNCTION coppice.set_missing();

-- Returns the kind of the periods of a schedule with these params. A time that is cut to whole days counts as a date.
CREATE FUNCTION coppice._period_kind(params json) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  RETURN coalesce((SELECT CASE WHEN param ->> k ~ '(d|w|mo)$' THEN 'date' ELSE k END
    FROM json_array_elements(params) WITH ORDINALITY AS p(param, n), unnest('{date,time}'::text[]) AS k
    WHERE param ->> k <> '' ORDER BY n LIMIT 1), 'tick');
END $$;
REVOKE ALL ON FUNCTION coppice._period_kind FROM PUBLIC;

-- Returns how a job ended that is in no table. Without history, a cancellation of a running job or of a parent is audited. It uses
-- results_pkey and audit_tree, without locks.
CREATE FUNCTION coppice._outcome_without_history(root bigint, job bigint, left_as text) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  RETURN coalesce((SELECT outcome FROM results WHERE parent_id = root AND child_id = job AND left_as IS DISTINCT FROM 'dead'), CASE
    WHEN left_as = 'completed' AND (SELECT bool_or(job_id = job AND action = 'discard') FROM audit WHERE root_id = root) THEN 'cancelled'
    ELSE left_as END);
END $$;
REVOKE ALL ON FUNCTION coppice._outcome_without_history FROM PUBLIC;

-- Brings the row of a step up to date. change has what is known if the job has left no history. The run must be locked. It uses the
-- primary keys, period_runs_period, history_id and history_tree.
CREATE FUNCTION coppice._record_step(run coppice.period_runs, job bigint, change coppice.period_changes) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  j record;
  source period_steps;
BEGIN
  SELECT * INTO j FROM (
    SELECT 'pending' AS state, false AS by_operator, NULL::timestamptz AS started_at, NULL::timestamptz AS ended_at,
      pending + completed + dead + cancelled + removed AS children, dead, NULL::bigint AS copy_of, false AS has_result,
      false AS skipped_as_once FROM jobs WHERE id = job
    UNION ALL SELECT 'dead', false, started_at, failed_at, pending + completed + dead + cancelled + removed, dead, NULL, false, false
    FROM dead_jobs WHERE id = job
    UNION ALL SELECT CASE WHEN skipped THEN 'skipped' WHEN dismissed THEN 'dismissed' ELSE state END,
      state = 'completed' AND actor IS NOT NULL AND (skipped OR kind <> 'coppice.signal'), started_at, finished_at,
      pending + completed + dead + cancelled + removed, dead,
      substring(meta::text FROM '[{,] *"coppice[.]reused_from": *"([0-9]{1,18})"')::bigint, result IS NOT NULL,
      (skipped AND once_ms = 0) IS TRUE -- it may have become once-only after its run started
    FROM history WHERE id = job
    UNION ALL SELECT _outcome_without_history(run.root_id, job, change.left_as), change.by_operator IS TRUE, change.started_at,
      CASE WHEN change.left_as IS NOT NULL THEN statement_timestamp() END, coalesce(change.children, 0), coalesce(change.dead, 0), NULL,
      (SELECT value IS NOT NULL FROM results WHERE parent_id = run.root_id AND child_id = job), false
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
    has_result = j.has_result, once = once OR j.skipped_as_once, dependencies = coalesce(dependencies, source.dependencies),
    conditions = coalesce(conditions, source.conditions), ran_in = CASE WHEN j.copy_of IS NOT NULL THEN source.ran_in
      WHEN j.state = 'completed' OR (j.started_at IS NOT NULL AND j.state <> 'skipped') THEN run.root_id ELSE ran_in END
  WHERE root_id = run.root_id AND job_id = job;
END $$;
REVOKE ALL ON FUNCTION coppice._record_step FROM PUBLIC;

-- Adds the steps of a run: the first 1,000 of the children that its root was inserted with. It uses the indexes of trees and results_pkey.
CREATE FUNCTION coppice._add_steps(run coppice.period_runs) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  root bigint := run.root_id;
  job bigint;
BEGIN
  FOR job IN
    WITH added AS (
      INSERT INTO period_steps (root_id, job_id, name, state, children, once, dependencies, conditions)
      SELECT root, id, coalesce(child_key, kind), state, pending, once_ms IS NOT DISTINCT FROM 0,
        CASE WHEN strpos(meta::text, '"coppice.after":') > 0 THEN nullif(meta ->> 'coppice.after', '[]') END,
        CASE WHEN strpos(meta::text, '"coppice.if":') > 0 THEN ARRAY(SELECT json_array_elements_text((meta ->> 'coppice.if')::json)) END
      FROM (SELECT DISTINCT ON (id) * FROM (
        (SELECT id, child_key, kind, parent_round, 'pending' AS state, pending, meta, once_ms FROM jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0, meta, once_ms FROM dead_jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0, meta, once_ms FROM history
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT child_id, child_key, kind, nullif(round, 1), 'ended', 0, NULL, NULL FROM results WHERE parent_id = root ORDER BY child_id LIMIT 1000)
      ) c ORDER BY id, parent_round LIMIT 1000) c WHERE parent_round IS NULL
      ON CONFLICT DO NOTHING RETURNING job_id, state
    ) SELECT unnest(array_agg(job_id)) FROM added WHERE state = 'ended'
  LOOP
    PERFORM _record_step(run, job, NULL);
  END LOOP;
END $$;
REVOKE ALL ON FUNCTION coppice._add_steps FROM PUBLIC;

-- Returns a run with the state that its tree has now. change is that of its root, if any. It uses the primary keys, history_id,
-- jobs_stalled and the indexes of trees, without locks.
CREATE FUNCTION coppice._read_run(run coppice.period_runs, change coppice.period_changes) RETURNS coppice.period_runs
LANGUAGE plpgsql AS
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
REVOKE ALL ON FUNCTION coppice._read_run FROM PUBLIC;

-- Applies a transaction's changes to the records of one tree. It locks the period and then the run, by their primary keys, and reads
-- the tree afterward, so the later of two transactions sees what both did.
CREATE FUNCTION coppice._record_run(run coppice.period_runs, changes coppice.period_changes[]) RETURNS void
LANGUAGE plpgsql AS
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
  IF EXISTS (SELECT FROM unnest(changes) c WHERE c.event = 'retried' OR (c.event = 'started' AND run.rerun_of IS NOT NULL)) THEN
    PERFORM apply_once_steps((current_schemas(false))[2], run);
  END IF;
  FOREACH change IN ARRAY changes LOOP
    takes_over := takes_over OR change.event = 'started' OR (change.event = 'retried' AND lost_tick IS NOT TRUE);
    run.operator_completed := run.operator_completed OR change.by_operator;
    run.partial := run.partial AND change.by_operator IS NOT TRUE; -- an optional step can be completed after its run
    IF change.event = 'started' THEN -- a rerun copies the jobs that an operator has decided about
      PERFORM _add_steps(run);
      SELECT run.dismissed OR bool_or(dismissed) IS TRUE,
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
    WHERE takes_over OR p.root_id = root OR (run.state = 'completed' AND (p.state IN ('stalled', 'dead', 'cancelled')
      OR (p.state = 'completed' AND p.root_id < root))); -- an older tree has stood in while this one was stalled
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
REVOKE ALL ON FUNCTION coppice._record_run FROM PUBLIC;

-- Applies all changes of a transaction when it commits, in the order of their periods. By then it waits for no job, so the records
-- come last in the lock order. The first call leaves nothing for the others. It uses the primary keys.
CREATE FUNCTION coppice.record_periods() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  t record;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    EXECUTE format('DELETE FROM %I.period_changes WHERE xact = $1', TG_TABLE_SCHEMA) USING NEW.xact;
    RETURN NULL;
  ELSIF NOT EXISTS (SELECT FROM period_changes WHERE (xact, root_id, job_id, event) = (NEW.xact, NEW.root_id, NEW.job_id, NEW.event)) THEN
    RETURN NULL;
  END IF;
  FOR t IN
    WITH taken AS (DELETE FROM period_changes c WHERE xact = NEW.xact RETURNING root_id, event, c)
    SELECT r.run, g.changes
    FROM (SELECT root_id, array_agg(c ORDER BY event <> 'started', event = 'left') AS changes FROM taken GROUP BY root_id) g
    CROSS JOIN LATERAL (SELECT run, run.* FROM period_runs run WHERE root_id = g.root_id OFFSET 0) r
    ORDER BY r.schedule, r.starts_at, r.position, r.kind,
      (g.changes[1]).event <> 'started', r.root_id -- a run that is cancelled for its replacement does not make its period missing
  LOOP
    PERFORM _record_run(t.run, t.changes);
  END LOOP;
  RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION coppice.record_periods FROM PUBLIC;

CREATE CONSTRAINT TRIGGER record_periods AFTER INSERT ON coppice.period_changes INITIALLY DEFERRED FOR EACH ROW
  EXECUTE FUNCTION coppice.record_periods();

-- Notes a change to a run, for record_periods. A job below a step, and an undo job, stand for the whole run. It uses the primary keys,
-- and locks only rows that no other transaction sees.
CREATE FUNCTION coppice.follow_runs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  root bigint := OLD.root_id;
  job bigint;
  what text := 'changed';
  outcome text;
  completing boolean := TG_TABLE_NAME = 'dead_jobs' AND (current_setting('coppice.completing', true) = 'true') IS TRUE;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF NOT EXISTS (SELECT FROM period_runs WHERE root_id = root) THEN
    INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, what FROM failure_jobs WHERE job_id = OLD.id AND undoes
    ON CONFLICT DO NOTHING;
    IF strpos(OLD.meta::text, '"coppice.needs":') > 0 THEN -- its schedule is gone, so it would wait forever
      INSERT INTO need_checks (root_id) SELECT root_id FROM jobs WHERE id = OLD.id;
    END IF;
    RETURN NULL;
  END IF;
  job := coalesce((SELECT job_id FROM period_steps WHERE root_id = root AND job_id = OLD.id), root);
  IF TG_OP = 'UPDATE' THEN
    what := CASE WHEN NEW.dead < OLD.dead AND NEW.pending > OLD.pending THEN 'retried' ELSE what END;
  ELSIF TG_TABLE_NAME = 'jobs' THEN
    outcome := CASE WHEN (OLD.state = 'running' OR OLD.kind = 'coppice.signal') AND (OLD.closing IS NULL OR OLD.round > 0)
      THEN 'completed' ELSE 'cancelled' END;
  ELSIF EXISTS (SELECT FROM jobs WHERE id = OLD.id) THEN
    what := 'retried';
  ELSE
    what := CASE WHEN completing THEN 'completed' ELSE what END;
    outcome := CASE WHEN completing THEN 'completed' ELSE 'dead' END;
  END IF;
  IF outcome IS NOT NULL AND job = OLD.id THEN
    INSERT INTO period_changes (root_id, job_id, event, by_operator, left_as, started_at, children, dead, partial)
    VALUES (root, job, 'left', completing, outcome, OLD.started_at, OLD.pending + OLD.completed + OLD.dead + OLD.cancelled + OLD.removed,
      OLD.dead, OLD.dead + OLD.cancelled + OLD.removed > 0)
    ON CONFLICT ON CONSTRAINT period_changes_pkey DO UPDATE SET left_as = outcome, by_operator = completing;
    RETURN NULL;
  END IF;
  INSERT INTO period_changes (root_id, job_id, event, by_operator) VALUES (root, job, what, completing) ON CONFLICT DO NOTHING;
  IF FOUND AND what = 'retried' AND job = root THEN -- the retry may have reopened a step that had completed
    INSERT INTO period_changes (root_id, job_id, event) SELECT root, s.job_id, what FROM period_steps s
    WHERE s.root_id = root AND s.state IN ('completed', 'skipped') AND (SELECT true FROM jobs WHERE id = s.job_id) ON CONFLICT DO NOTHING;
  END IF;
  RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION coppice.follow_runs FROM PUBLIC;

-- A run's root, step or stalled job leaves.
CREATE TRIGGER run_left AFTER DELETE ON coppice.jobs FOR EACH ROW
  WHEN (OLD.meta IS NOT NULL AND (OLD.stalled_at IS NOT NULL OR OLD.parent_id IS NULL OR (OLD.parent_round IS NULL AND OLD.parent_id = OLD.root_id))
    AND strpos(OLD.meta::text, '"coppice.schedule":') > 0)
  EXECUTE FUNCTION coppice.follow_runs();

-- A child dies or returns.
CREATE TRIGGER run_stalled AFTER UPDATE OF stalled_at ON coppice.jobs FOR EACH ROW
  WHEN ((NEW.dead <> OLD.dead OR NEW.stalled_at IS DISTINCT FROM OLD.stalled_at) AND strpos(OLD.meta::text, '"coppice.schedule":') > 0)
  EXECUTE FUNCTION coppice.follow_runs();

-- A dead root or step leaves, or an operator completes a job.
CREATE TRIGGER run_restored AFTER DELETE ON coppice.dead_jobs FOR EACH ROW
  WHEN (OLD.meta IS NOT NULL AND strpos(OLD.meta::text, '"coppice.schedule":') > 0
    AND (OLD.parent_id IS NULL OR (OLD.parent_round IS NULL AND OLD.parent_id = OLD.root_id) OR current_setting('coppice.completing', true) = 'true'))
  EXECUTE FUNCTION coppice.follow_runs();

-- Makes a rerun a run of the same period as the old tree. It uses period_runs_pkey, and locks only new rows.
CREATE FUNCTION coppice.record_rerun(schema_name text, old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  WITH added AS (
    INSERT INTO period_runs (root_id, rerun_of, schedule, tick, cause, starts_at, position, kind, value, named_value, maybe_same)
    SELECT new_root, old_root, r.schedule, r.tick, r.cause, r.starts_at, r.position, r.kind, r.value, r.named_value, r.maybe_same
    FROM period_runs r WHERE r.root_id = old_root ON CONFLICT DO NOTHING RETURNING root_id
  ) INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'started' FROM added ON CONFLICT DO NOTHING;
  IF NOT FOUND THEN
    UPDATE period_runs SET rerun_of = old_root -- the caller has recorded the new run itself
    WHERE root_id = new_root AND (SELECT strpos(meta::text, '"coppice.scheduled_at":') > 0 FROM jobs WHERE id = new_root);
    IF (SELECT strpos(meta::text, '"coppice.schedule":') > 0 FROM jobs WHERE id = new_root)
        AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = new_root) AND EXISTS (SELECT FROM jobs
          WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root AND strpos(meta::text, '"coppice.needs":') > 0) THEN
      RAISE object_not_in_prerequisite_state USING MESSAGE = format('tree %s has steps with needs, and its schedule has been deleted', old_root);
    END IF;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION coppice.record_rerun TO PUBLIC;
