-- One record for each period of a schedule (docs/internals/schedules.md). functions/periods.sql explains the functions.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 86; oldest program version 1';

-- One row for each period of a schedule. If several ticks share a value, each has a position among them.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".periods (
  starts_at    timestamptz NOT NULL,               -- of a date, its midnight in UTC
  tick         timestamptz NOT NULL,
  changed_at   timestamptz NOT NULL DEFAULT now(), -- the retention counts from here
  root_id      bigint,                             -- its current tree; NULL: none has started
  given_up_at  timestamptz,
  position     integer     NOT NULL,
  expected     boolean     NOT NULL,               -- the schedule has a param of this kind, so the period can be missing
  missing      boolean     NOT NULL DEFAULT false, -- set by a trigger
  schedule     text COLLATE "C" NOT NULL,
  kind         text COLLATE "C" NOT NULL,          -- date, time or tick
  value        text COLLATE "C" NOT NULL,
  state        text COLLATE "C" NOT NULL,          -- that of its tree, or queued or skipped
  reason       text COLLATE "C",                   -- why it was skipped; deleted, if its dead root is gone
  given_up_by  text,
  given_up_why text,
  CONSTRAINT periods_pkey PRIMARY KEY (schedule, starts_at, position, kind)
);
CREATE INDEX periods_attention ON "${COPPICE_SCHEMA:-coppice}".periods (schedule, starts_at) WHERE missing OR state IN ('stalled', 'dead');
CREATE INDEX periods_queued ON "${COPPICE_SCHEMA:-coppice}".periods (schedule, tick) WHERE state = 'queued';
CREATE INDEX periods_changed ON "${COPPICE_SCHEMA:-coppice}".periods (changed_at);

-- The trees of schedules. A run whose params are not those of any period has none.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".period_runs (
  root_id            bigint      NOT NULL,
  tick               timestamptz NOT NULL,
  started_at         timestamptz NOT NULL DEFAULT now(),
  ended_at           timestamptz,
  due_at             timestamptz DEFAULT now() + interval '1 day', -- when a reaper next checks whether it is needed; NULL: never
  rerun_of           bigint,
  starts_at          timestamptz,
  position           integer,
  partial            boolean     NOT NULL DEFAULT false, -- it completed without some of its jobs
  dismissed          boolean     NOT NULL DEFAULT false, -- one of its jobs is
  operator_completed boolean     NOT NULL DEFAULT false, -- one of its jobs is
  undo_failed        boolean     NOT NULL DEFAULT false,
  schedule           text COLLATE "C" NOT NULL,
  cause              text COLLATE "C" NOT NULL,
  state              text COLLATE "C" NOT NULL DEFAULT 'running',
  kind               text COLLATE "C",
  value              text COLLATE "C",
  CONSTRAINT period_runs_pkey PRIMARY KEY (root_id)
);
CREATE INDEX period_runs_period ON "${COPPICE_SCHEMA:-coppice}".period_runs (schedule, starts_at, position);
CREATE INDEX period_runs_due ON "${COPPICE_SCHEMA:-coppice}".period_runs (due_at) WHERE due_at IS NOT NULL;

-- The children that the root of a run was inserted with. The lock on the run protects them.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".period_steps (
  root_id         bigint  NOT NULL,
  job_id          bigint  NOT NULL,
  started_at      timestamptz,
  ended_at        timestamptz,
  children        integer NOT NULL DEFAULT 0,
  failed_children integer NOT NULL DEFAULT 0,
  by_operator     boolean NOT NULL DEFAULT false,
  reused          boolean NOT NULL DEFAULT false,
  name            text COLLATE "C" NOT NULL, -- its key, or else its kind
  state           text COLLATE "C" NOT NULL,
  CONSTRAINT period_steps_pkey PRIMARY KEY (root_id, job_id)
);

-- What an open transaction has done to runs. Its commit applies and deletes the rows.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".period_changes (
  xact        bigint  NOT NULL DEFAULT pg_current_xact_id()::text::bigint,
  root_id     bigint  NOT NULL,
  job_id      bigint  NOT NULL,          -- a step, or else the root
  by_operator boolean NOT NULL DEFAULT false,
  event       text COLLATE "C" NOT NULL, -- started, retried, decided, completed, changed or left
  left_as     text COLLATE "C",          -- this and the rest describe a job that left, in case it keeps no history
  started_at  timestamptz,
  children    integer,
  dead        integer,
  partial     boolean,
  CONSTRAINT period_changes_pkey PRIMARY KEY (xact, root_id, job_id, event)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000, vacuum_truncate = false);

-- These say which periods may have run although they have no record: covered as it was before there were records of this kind, and the
-- first and last start of the records that have expired.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules ADD COLUMN covered_before bigint[], ADD COLUMN expired_from timestamptz, ADD COLUMN expired_through timestamptz;

-- Roles get the privileges that they have on schedule_runs. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.schedule_runs', '"${COPPICE_SCHEMA:-coppice}".schedule_runs', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class r CROSS JOIN LATERAL aclexplode(r.relacl) a JOIN pg_class t ON t.relnamespace = r.relnamespace
    WHERE r.oid = current_setting('coppice.schedule_runs')::regclass AND a.grantee <> t.relowner
      AND t.relname IN ('periods', 'period_runs', 'period_steps', 'period_changes')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".set_missing() RETURNS trigger LANGUAGE plpgsql AS
$$$$ BEGIN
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
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".set_missing FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._period_kind(params json) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN coalesce((SELECT k FROM json_array_elements(params) WITH ORDINALITY AS p(param, n), unnest('{date,time}'::text[]) AS k
    WHERE param ->> k <> '' ORDER BY n LIMIT 1), 'tick');
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._period_kind FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._outcome_without_history(root bigint, job bigint, left_as text) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN coalesce((SELECT outcome FROM results WHERE parent_id = root AND child_id = job AND left_as IS DISTINCT FROM 'dead'), CASE
    WHEN left_as = 'completed' AND (SELECT bool_or(job_id = job AND action = 'discard') FROM audit WHERE root_id = root) THEN 'cancelled'
    ELSE left_as END);
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._outcome_without_history FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_step(run "${COPPICE_SCHEMA:-coppice}".period_runs, job bigint, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  j record;
  source period_steps;
BEGIN
  SELECT * INTO j FROM (
    SELECT 'pending' AS state, false AS by_operator, NULL::timestamptz AS started_at, NULL::timestamptz AS ended_at,
      pending + completed + dead + cancelled + removed AS children, dead, NULL::bigint AS copy_of FROM jobs WHERE id = job
    UNION ALL SELECT 'dead', false, started_at, failed_at, pending + completed + dead + cancelled + removed, dead, NULL
    FROM dead_jobs WHERE id = job
    UNION ALL SELECT CASE WHEN skipped THEN 'skipped' WHEN state = 'cancelled' AND starts_with(error, 'dismissed: ') THEN 'dismissed' ELSE state END,
      state = 'completed' AND actor IS NOT NULL, started_at, finished_at, pending + completed + dead + cancelled + removed, dead,
      substring(meta::text FROM '[{,] *"coppice[.]reused_from": *"([0-9]{1,18})"')::bigint
    FROM history WHERE id = job
    UNION ALL SELECT _outcome_without_history(run.root_id, job, change.left_as), change.by_operator IS TRUE, change.started_at,
      CASE WHEN change.left_as IS NOT NULL THEN statement_timestamp() END, coalesce(change.children, 0), coalesce(change.dead, 0), NULL
    WHERE change.left_as IS DISTINCT FROM 'dead' -- deleting a dead letter does not change how the step ended
  ) found_in LIMIT 1;
  IF j.state IS NULL THEN
    RETURN;
  ELSIF j.copy_of IS NOT NULL THEN
    SELECT * INTO source FROM period_steps WHERE root_id = run.rerun_of AND job_id = j.copy_of AND state = j.state;
  ELSIF j.children > 0 AND j.state <> 'pending' THEN -- its own start is only that of its roll-up
    j.started_at := least(j.started_at, (SELECT min(started_at) FROM (
      SELECT started_at FROM history WHERE root_id = run.root_id AND parent_id BETWEEN job AND job ORDER BY parent_id, id LIMIT 8) c));
  END IF;
  UPDATE period_steps SET state = j.state, by_operator = j.by_operator, reused = j.copy_of IS NOT NULL, children = j.children,
    failed_children = j.dead, started_at = coalesce(source.started_at, j.started_at), ended_at = coalesce(source.ended_at, j.ended_at)
  WHERE root_id = run.root_id AND job_id = job;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_step FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  root bigint := run.root_id;
  job bigint;
BEGIN
  FOR job IN
    WITH added AS (
      INSERT INTO period_steps (root_id, job_id, name, state, children)
      SELECT root, id, coalesce(child_key, kind), state, pending FROM (SELECT DISTINCT ON (id) * FROM (
        (SELECT id, child_key, kind, parent_round, 'pending' AS state, pending FROM jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0 FROM dead_jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0 FROM history
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT child_id, child_key, kind, nullif(round, 1), 'ended', 0 FROM results WHERE parent_id = root ORDER BY child_id LIMIT 1000)
      ) c ORDER BY id, parent_round LIMIT 1000) c WHERE parent_round IS NULL
      ON CONFLICT DO NOTHING RETURNING job_id, state
    ) SELECT unnest(array_agg(job_id)) FROM added WHERE state = 'ended'
  LOOP
    PERFORM _record_step(run, job, NULL);
  END LOOP;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_steps FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
LANGUAGE plpgsql AS
$$$$ DECLARE
  root bigint := run.root_id;
  j record;
BEGIN
  SELECT * INTO j FROM (
    SELECT CASE WHEN (closing IS NOT NULL AND run.state = 'stalled') OR (SELECT true FROM jobs
        WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1) THEN 'stalled' ELSE 'running' END AS state,
      NULL::timestamptz AS ended_at, false AS partial FROM jobs WHERE id = root
    UNION ALL SELECT 'dead', failed_at, false FROM dead_jobs WHERE id = root
    UNION ALL SELECT state, finished_at, dead + cancelled + removed > 0 FROM history WHERE id = root
    UNION ALL SELECT _outcome_without_history(root, root, change.left_as), statement_timestamp(), change.partial WHERE change.left_as <> 'dead'
  ) found_in LIMIT 1;
  IF FOUND THEN
    run.partial := j.state = 'completed' AND (run.partial OR j.partial OR run.dismissed
      OR (SELECT true FROM dead_jobs WHERE root_id = root LIMIT 1)
      OR (SELECT bool_or(failed_children > 0) FROM period_steps WHERE root_id = root)) IS TRUE;
    run.state := j.state;
    run.ended_at := j.ended_at;
  END IF;
  run.undo_failed := run.state IN ('dead', 'cancelled') AND coalesce((SELECT f.undoes AND NOT f.retried
    AND (SELECT completed FROM failure_jobs WHERE job_id = f.job_id) IS NOT TRUE AND (SELECT true FROM jobs WHERE id = f.job_id) IS NULL
    FROM failures f WHERE f.root_id = root), run.undo_failed);
  RETURN run;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_run FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  root bigint := run.root_id;
  was period_runs;
  change period_changes;
  of_root period_changes;
  takes_over boolean := false;
  why text;
BEGIN
  PERFORM FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) FOR UPDATE;
  SELECT * INTO was FROM period_runs WHERE root_id = root FOR UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  run := was;
  FOREACH change IN ARRAY changes LOOP
    takes_over := takes_over OR change.event IN ('started', 'retried');
    run.operator_completed := run.operator_completed OR change.by_operator;
    IF change.event = 'started' THEN -- a rerun copies the jobs that an operator has decided about
      PERFORM _add_steps(run);
      SELECT bool_or(state = 'cancelled' AND starts_with(error, 'dismissed: ')) IS TRUE,
        run.operator_completed OR bool_or(state = 'completed' AND actor IS NOT NULL AND NOT skipped) IS TRUE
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
      operator_completed = run.operator_completed, undo_failed = run.undo_failed WHERE root_id = root;
  END IF;
  IF run.kind IS NOT NULL AND (takes_over OR run.state <> was.state OR why IS NOT NULL) THEN
    INSERT INTO periods AS p (schedule, starts_at, position, kind, value, tick, state, reason, root_id, expected)
    SELECT name, run.starts_at, run.position, run.kind, run.value, run.tick, run.state, why, root,
      run.kind <> 'tick' AND run.kind = _period_kind(params) FROM schedules WHERE name = run.schedule
    ON CONFLICT ON CONSTRAINT periods_pkey DO UPDATE SET state = run.state, reason = why, root_id = root, changed_at = now(),
      tick = CASE WHEN run.cause IN ('tick', 'backfill') THEN run.tick ELSE p.tick END
    WHERE takes_over OR p.root_id = root OR (run.state = 'completed' AND p.state IN ('stalled', 'dead', 'cancelled'));
  END IF;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_run FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".record_periods() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  t record;
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- which no search_path can hold
    EXECUTE format('DELETE FROM %I.period_changes WHERE xact = $$1', TG_TABLE_SCHEMA) USING NEW.xact;
    RETURN NULL;
  ELSIF NOT EXISTS (SELECT FROM period_changes WHERE (xact, root_id, job_id, event) = (NEW.xact, NEW.root_id, NEW.job_id, NEW.event)) THEN
    RETURN NULL;
  END IF;
  FOR t IN
    WITH taken AS (DELETE FROM period_changes c WHERE xact = NEW.xact RETURNING root_id, event, c)
    SELECT r.run, g.changes
    FROM (SELECT root_id, array_agg(c ORDER BY event <> 'started', event = 'left') AS changes FROM taken GROUP BY root_id) g
    CROSS JOIN LATERAL (SELECT run, run.* FROM period_runs run WHERE root_id = g.root_id OFFSET 0) r
    ORDER BY r.schedule, r.starts_at, r.position, r.kind, r.root_id
  LOOP
    PERFORM _record_run(t.run, t.changes);
  END LOOP;
  RETURN NULL;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".record_periods FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  root bigint := coalesce(OLD.root_id, NEW.root_id);
  job bigint;
  j record;
  what text := 'changed';
  outcome text;
  completing boolean := TG_TABLE_NAME = 'dead_jobs' AND (current_setting('coppice.completing', true) = 'true') IS TRUE;
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_OP = 'INSERT' THEN
    j := NEW;
  ELSE
    j := OLD;
  END IF;
  IF NOT EXISTS (SELECT FROM period_runs WHERE root_id = root) THEN
    INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, what FROM failure_jobs WHERE job_id = j.id AND undoes
    ON CONFLICT DO NOTHING;
    RETURN NULL;
  END IF;
  job := coalesce((SELECT job_id FROM period_steps WHERE root_id = root AND job_id = j.id), root);
  IF TG_TABLE_NAME = 'dismissed_jobs' THEN
    what := 'decided';
  ELSIF TG_OP = 'UPDATE' THEN
    what := CASE WHEN NEW.dead < OLD.dead AND NEW.pending > OLD.pending THEN 'retried' ELSE what END;
  ELSIF TG_TABLE_NAME = 'jobs' THEN
    outcome := CASE WHEN (j.state = 'running' OR j.kind = 'coppice.signal') AND (j.closing IS NULL OR j.round > 0)
      THEN 'completed' ELSE 'cancelled' END;
  ELSIF EXISTS (SELECT FROM jobs WHERE id = j.id) THEN
    what := 'retried';
  ELSE
    what := CASE WHEN completing THEN 'completed' ELSE what END;
    outcome := CASE WHEN completing THEN 'completed' ELSE 'dead' END;
  END IF;
  IF outcome IS NOT NULL AND job = j.id THEN
    INSERT INTO period_changes (root_id, job_id, event, by_operator, left_as, started_at, children, dead, partial)
    VALUES (root, job, 'left', completing, outcome, j.started_at, j.pending + j.completed + j.dead + j.cancelled + j.removed, j.dead,
      j.dead + j.cancelled + j.removed > 0)
    ON CONFLICT ON CONSTRAINT period_changes_pkey DO UPDATE SET left_as = outcome, by_operator = completing;
    RETURN NULL;
  END IF;
  INSERT INTO period_changes (root_id, job_id, event, by_operator) VALUES (root, job, what, completing) ON CONFLICT DO NOTHING;
  IF FOUND AND what = 'retried' AND job = root THEN -- the retry may have reopened a step that had completed
    INSERT INTO period_changes (root_id, job_id, event) SELECT root, s.job_id, what FROM period_steps s
    WHERE s.root_id = root AND s.state IN ('completed', 'skipped') AND (SELECT true FROM jobs WHERE id = s.job_id) ON CONFLICT DO NOTHING;
  END IF;
  RETURN NULL;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_rerun(old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  WITH added AS (
    INSERT INTO period_runs (root_id, rerun_of, schedule, tick, cause, starts_at, position, kind, value)
    SELECT new_root, old_root, r.schedule, r.tick, r.cause, r.starts_at, r.position, r.kind, r.value FROM period_runs r
    WHERE r.root_id = old_root AND new_root IS NOT NULL ON CONFLICT DO NOTHING RETURNING root_id
  ) INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'started' FROM added ON CONFLICT DO NOTHING;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_rerun FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_schedule() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  new_kind text;
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  new_kind := _period_kind(NEW.params);
  IF TG_OP = 'UPDATE' AND new_kind = _period_kind(OLD.params) THEN
    RETURN NULL;
  END IF;
  PERFORM FROM periods p WHERE p.schedule = OLD.name ORDER BY p.starts_at, p.position, p.kind FOR UPDATE;
  IF TG_OP = 'UPDATE' THEN
    UPDATE periods SET expected = NOT expected WHERE schedule = OLD.name AND kind <> 'tick' AND expected <> (kind = new_kind);
    UPDATE schedules SET covered_before = covered WHERE name = OLD.name;
  ELSE
    PERFORM FROM period_runs WHERE schedule = OLD.name ORDER BY root_id FOR UPDATE;
    DELETE FROM periods WHERE schedule = OLD.name;
    WITH runs AS (DELETE FROM period_runs WHERE schedule = OLD.name RETURNING root_id)
    DELETE FROM period_steps WHERE root_id = ANY (ARRAY(SELECT root_id FROM runs));
  END IF;
  RETURN NULL;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_schedule FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._link_rerun(old_root bigint, from_job bigint, detail json) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  new_root bigint := detail ->> 'to';
  reuses boolean := (from_job <> old_root AND detail ->> 'reused' <> '0') IS TRUE;
  source reruns;
  other bigint;
  began timestamptz;
  failed bigint;
BEGIN
  IF new_root IS NULL THEN -- the audit row of the new tree
    RETURN;
  END IF;
  INSERT INTO reruns (root_id, original_id, work_id) VALUES (old_root, old_root, old_root) ON CONFLICT DO NOTHING;
  SELECT * INTO source FROM reruns WHERE root_id = old_root;
  PERFORM FROM reruns WHERE root_id = source.original_id FOR UPDATE;
  INSERT INTO reruns (root_id, original_id, work_id, skips_undo)
  VALUES (new_root, source.original_id, CASE WHEN reuses THEN source.work_id ELSE new_root END, reuses AND detail -> 'undo_reused' IS NULL)
  ON CONFLICT DO NOTHING;
  other := (SELECT original_id FROM reruns WHERE root_id = new_root);
  IF other <> source.original_id THEN
    UPDATE reruns SET original_id = least(other, source.original_id) WHERE original_id = greatest(other, source.original_id);
  END IF;
  other := least(other, source.original_id);
  PERFORM _free_repeated_keys(other, new_root);
  PERFORM _record_rerun(old_root, new_root);
  began := coalesce((SELECT original_at FROM reruns WHERE root_id = other), (SELECT created_at FROM history WHERE id = other LIMIT 1),
    (SELECT created_at FROM dead_jobs WHERE id = other), (SELECT created_at FROM jobs WHERE id = other));
  UPDATE reruns SET original_at = began WHERE original_id = other AND original_at IS DISTINCT FROM began;
  INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT new_root, root_id, undoes FROM failure_jobs WHERE job_id = old_root
  ON CONFLICT DO NOTHING RETURNING root_id INTO failed;
  UPDATE failures f SET job_id = new_root
  WHERE root_id = failed AND (SELECT r.original_id FROM reruns r WHERE r.root_id = f.job_id) = source.original_id;
END $$$$;
-- +goose StatementEnd

CREATE TRIGGER set_missing BEFORE INSERT OR UPDATE OF state, reason, expected, given_up_at ON "${COPPICE_SCHEMA:-coppice}".periods FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".set_missing();

CREATE CONSTRAINT TRIGGER record_periods AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".period_changes INITIALLY DEFERRED FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".record_periods();

CREATE TRIGGER run_left AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.meta IS NOT NULL AND (OLD.stalled_at IS NOT NULL OR OLD.parent_id IS NULL OR (OLD.parent_round IS NULL AND OLD.parent_id = OLD.root_id))
    AND strpos(OLD.meta::text, '"coppice.schedule":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();

CREATE TRIGGER run_stalled AFTER UPDATE OF stalled_at ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN ((NEW.dead <> OLD.dead OR NEW.stalled_at IS DISTINCT FROM OLD.stalled_at) AND strpos(OLD.meta::text, '"coppice.schedule":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();

CREATE TRIGGER run_restored AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (OLD.meta IS NOT NULL AND strpos(OLD.meta::text, '"coppice.schedule":') > 0
    AND (OLD.parent_id IS NULL OR (OLD.parent_round IS NULL AND OLD.parent_id = OLD.root_id) OR current_setting('coppice.completing', true) = 'true'))
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();

CREATE TRIGGER run_dismissed AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs FOR EACH ROW
  WHEN (strpos(NEW.meta::text, '"coppice.schedule":') > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();

CREATE TRIGGER run_undismissed AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs FOR EACH ROW
  WHEN (strpos(OLD.meta::text, '"coppice.schedule":') > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();

CREATE TRIGGER follow_schedule AFTER DELETE OR UPDATE OF params ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_schedule();
