-- Schedules, their latest runs, and the runs that wait (docs/internals/schedules.md).

-- One row for each schedule: its definition, and how far schedulers have got. A tick is a time that the expression names, and a run is
-- the tree that a tick, a trigger or a backfill starts. A period is the date or time whose data a run is for (21_periods.sql).
-- Columns that end in _us are microseconds. Every change to a schedule or its runs locks this row first.
CREATE TABLE coppice.schedules (
  name                text COLLATE "C" NOT NULL, -- unique, and chosen by the user
  created_at          timestamptz NOT NULL DEFAULT now(),
  updated_at          timestamptz NOT NULL DEFAULT now(), -- when the definition last changed
  cron                text NOT NULL, -- the cron expression
  zone                text NOT NULL, -- the time zone in which the expression is read
  start_at            timestamptz, -- no tick comes before; NULL: no limit
  end_at              timestamptz, -- no tick comes after; NULL: no limit
  jitter_us           bigint NOT NULL, -- the longest random delay of a tick
  on_missed           text COLLATE "C" NOT NULL, -- which ticks run that passed while no scheduler ran: skip (none), latest or all
  window_us           bigint NOT NULL, -- a missed tick that is older does not run; 0: no limit
  pace                double precision NOT NULL, -- how many missed ticks may start each second
  on_overlap          text COLLATE "C" NOT NULL, -- what a tick does while a run is in progress: skip, queue, wait, cancel or allow
  pause_on_failure    boolean NOT NULL, -- a failed run pauses the schedule
  kind                text COLLATE "C" NOT NULL, -- the job kind of each run's root
  queues              text[] COLLATE "C" NOT NULL, -- the queues of all jobs of a run, the root's first
  job                 json NOT NULL, -- the tree of each run, as a tree document
  owner               text, -- the name of the program that declares it in code or in a file; NULL: a command or an API call created it
  version             text NOT NULL, -- a hash of the definition
  versions            text[] NOT NULL DEFAULT '{}', -- the hashes that were declared, in order of first appearance; the last that is still declared applies
  version_seen_at     timestamptz, -- when a process last declared this version
  seen_at             timestamptz, -- when a process last declared any version
  removed_at          timestamptz, -- when its owner stopped declaring it; NULL: it has not
  paused_at           timestamptz, -- since when it is paused; NULL: it is not
  paused_by           text, -- who paused it
  note                text, -- the reason for the pause
  cursor_at           timestamptz NOT NULL, -- every tick up to this time has been handled
  paced_at            timestamptz, -- the next missed tick does not start before
  due_at              timestamptz, -- when a scheduler next has work on it; NULL: never
  watching            boolean NOT NULL DEFAULT false, -- at due_at, a scheduler also checks whether a run has ended
  covered             bigint[] NOT NULL DEFAULT '{}', -- the spans of time whose ticks have run, as pairs of Unix microseconds
  backfill            json, -- the newest backfill, with its plan and progress; NULL: there was none
  clock_offset_us     bigint NOT NULL DEFAULT 0, -- how far a test has moved its clock forward
  runs_started        bigint NOT NULL DEFAULT 0, -- how many runs it has started
  ticks_skipped       bigint NOT NULL DEFAULT 0, -- how many ticks got no run, for any reason
  ticks_missed        bigint NOT NULL DEFAULT 0, -- those of them that were skipped because they were missed
  error               text, -- why a scheduler's last work on it failed; NULL: it did not
  error_at            timestamptz, -- when that happened
  params              json, -- the definitions of the params that its runs take; NULL: none
  continue_on_failure boolean NOT NULL DEFAULT false, -- a stalled run that has nothing left to do is no longer in progress
  -- These three say which periods may have run although the table periods has no record of them.
  covered_before      bigint[], -- covered, as it was when records began, or when its date or time param was last added, removed or replaced
  expired_from        timestamptz, -- the earliest start among the periods whose records have expired; NULL: none has
  expired_through     timestamptz, -- the latest such start
  descriptions        jsonb, -- {"schedule": TEXT, "params": {NAME: TEXT}, "steps": {NAME: TEXT}}, without what is empty; NULL: none
  has_needs           boolean NOT NULL DEFAULT false, -- a step in job waits for a period of another run (22_needs.sql)
  -- Only the schedule of a pipeline file has the rest.
  file_digests        text[], -- the digests that its file has had, in the order in which workers first loaded them
  file_path           text, -- the path of the file with the last of those digests
  lost_pause_of       text COLLATE "C", -- a paused pipeline that this one seems to have replaced, without being paused itself
  file_loaded_at      timestamptz, -- when a worker last loaded the file; equal for files that were loaded together
  served_until_idle   boolean, -- that worker had --until-idle, so its absence is no problem
  secret_names        text[], -- the environment variables that the file lists in "secrets"
  CONSTRAINT schedules_pkey PRIMARY KEY (name)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
-- Renewals of declarations rewrite the rows every ten seconds (docs/internals/schedules.md, Declarations).
ALTER TABLE coppice.schedules SET (fillfactor = 40);
ALTER TABLE coppice.schedules SET (autovacuum_analyze_scale_factor = 100);

CREATE INDEX schedules_due ON coppice.schedules (due_at) WHERE due_at IS NOT NULL;

-- The latest runs and skipped ticks of each schedule. They are written only while the schedule's row is locked.
CREATE TABLE coppice.schedule_runs (
  id              bigint GENERATED ALWAYS AS IDENTITY, -- rises in the order of writing
  scheduled_at    timestamptz NOT NULL, -- the tick, or when a trigger was asked for
  through_at      timestamptz NOT NULL, -- the last of several skipped ticks that share the row; otherwise scheduled_at
  ticks           bigint NOT NULL, -- how many ticks the row stands for; more than one only if they were skipped
  job_id          bigint, -- the root of the run's tree; for a skipped tick, the job that was in the way
  started_at      timestamptz, -- when its tree was inserted; NULL: it has none
  schedule        text COLLATE "C" NOT NULL, -- schedules.name
  cause           text COLLATE "C" NOT NULL, -- what asked for the run: tick, trigger or backfill
  state           text COLLATE "C" NOT NULL, -- requested, queued or skipped, or else its tree's state when a scheduler last looked
  reason          text COLLATE "C", -- why it was skipped, such as missed, overlap or paused
  on_overlap      text COLLATE "C", -- as schedules.on_overlap, for this run until it starts
  params          json, -- the values that a trigger was given, until its run starts or is skipped
  period_value    text, -- the period of a waiting trigger, or of a queued tick whose expression or zone has changed since
  period_position integer, -- tells apart several ticks with that value, as on one date: 0 or NULL for the first
  resumed_at      timestamptz, -- when the run went on after a wait for needs; NULL: it has not waited
  CONSTRAINT schedule_runs_pkey PRIMARY KEY (schedule, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

-- The runs that are held until another run of their schedule ends (docs/internals/schedules.md, Retried runs). The lock on a schedule's
-- row protects its rows here.
CREATE TABLE coppice.schedule_waits (
  root_id       bigint NOT NULL, -- the root of the held tree: the run, or the job that undoes it
  schedule      text COLLATE "C" NOT NULL, -- schedules.name
  deadline_jobs bigint[], -- the jobs whose deadlines start when the wait ends; NULL: none
  CONSTRAINT schedule_waits_pkey PRIMARY KEY (schedule, root_id)
);

-- The runs in which a step waits for needs, that is, for periods of other runs. They are written only while the schedule's row is locked.
CREATE TABLE coppice.waiting_runs (
  root_id       bigint NOT NULL, -- the root of the run's tree
  idle          boolean NOT NULL, -- it has nothing else to do, so other runs of the schedule need not wait for it
  schedule      text COLLATE "C" NOT NULL, -- schedules.name
  deadline_jobs bigint[] NOT NULL, -- the jobs whose deadlines are set aside in lifted_deadlines during the wait
  CONSTRAINT waiting_runs_pkey PRIMARY KEY (root_id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

CREATE INDEX waiting_runs_schedule ON coppice.waiting_runs (schedule);

-- Sets the deadlines of a run aside while it waits for its turn, so that no reaper cancels it. Whoever adds a row to schedule_waits calls
-- it afterward. The transaction has inserted or locked the jobs. It uses the primary keys and jobs_tree.
CREATE FUNCTION coppice.suspend_deadlines(schema_name text, schedule text, root bigint) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$ BEGIN
  EXECUTE format($q$WITH limited AS MATERIALIZED (
      SELECT id, deadline_at - created_at AS deadline FROM %1$I.jobs
      WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
        AND (isfinite(deadline_at) AND closing IS NULL) IS TRUE FOR UPDATE SKIP LOCKED
    ), saved AS (
      INSERT INTO %1$I.lifted_deadlines (job_id, deadline) SELECT id, deadline FROM limited ON CONFLICT DO NOTHING
    ), lifted AS (
      UPDATE %1$I.jobs SET deadline_at = NULL WHERE id = ANY (ARRAY(SELECT id FROM limited))
    )
    UPDATE %1$I.schedule_waits SET deadline_jobs = deadline_jobs || ARRAY(SELECT id FROM limited)
    WHERE schedule = $1 COLLATE "C" AND root_id = $2 AND EXISTS (SELECT FROM limited)$q$, schema_name)
  USING schedule, root;
END $$;
GRANT EXECUTE ON FUNCTION coppice.suspend_deadlines TO PUBLIC;

-- Starts those deadlines when the wait ends, however it ends: whoever deletes a row of schedule_waits calls it. It locks the whole tree
-- by ascending id, because the release that follows does so too. It uses the primary keys and jobs_tree.
CREATE FUNCTION coppice.start_deadlines(schema_name text, root bigint, deadline_jobs bigint[]) RETURNS void
LANGUAGE plpgsql STRICT SET enable_seqscan = off SET jit = off AS
$$ BEGIN
  EXECUTE format($q$WITH locked AS MATERIALIZED (
      SELECT id FROM %1$I.jobs WHERE id = ANY ($1 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $1 AND parent_id IS NOT NULL))
      ORDER BY id FOR UPDATE
    )
    UPDATE %1$I.jobs j SET deadline_at = clock_timestamp() + (SELECT deadline FROM %1$I.lifted_deadlines WHERE job_id = j.id)
    WHERE id = ANY (ARRAY(SELECT id FROM locked INTERSECT SELECT unnest($2)))$q$, schema_name)
  USING root, deadline_jobs;
END $$;
GRANT EXECUTE ON FUNCTION coppice.start_deadlines TO PUBLIC;

-- Holds the new undo job of a run that was ended while it waited for its turn. The wait passes to that job. The undo job of a run that
-- had given up its turn to wait for needs gets a new wait. A wait that is already locked is being released. It reads schedule_waits_pkey,
-- and uses jobs_pkey and jobs_tree.
CREATE FUNCTION coppice.hold_undo_job(schema_name text, root bigint, job bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  its_schedule text;
BEGIN
  UPDATE schedule_waits SET root_id = job
  WHERE ctid = ANY (ARRAY(SELECT ctid FROM schedule_waits WHERE schedule > '' AND root_id = root LIMIT 1 FOR UPDATE SKIP LOCKED))
  RETURNING schedule INTO its_schedule;
  IF NOT FOUND THEN
    INSERT INTO schedule_waits (schedule, root_id) SELECT schedule, job FROM waiting_runs WHERE root_id = root AND idle
    ON CONFLICT DO NOTHING RETURNING schedule INTO its_schedule;
  END IF;
  IF its_schedule IS NOT NULL THEN
    UPDATE jobs SET held = true WHERE id = ANY (job || ARRAY(SELECT id FROM jobs WHERE root_id = job AND parent_id IS NOT NULL));
    PERFORM suspend_deadlines(schema_name, its_schedule, job);
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION coppice.hold_undo_job TO PUBLIC;
