-- Keeps the runs of a schedule apart (docs/internals/schedules.md, Retried runs).

CREATE TABLE coppice.schedules (
  name                text COLLATE "C" NOT NULL,
  created_at          timestamptz NOT NULL DEFAULT now(),
  updated_at          timestamptz NOT NULL DEFAULT now(), -- when the definition last changed
  cron                text NOT NULL,
  zone                text NOT NULL,
  start_at            timestamptz,
  end_at              timestamptz,
  jitter_us           bigint NOT NULL,
  on_missed           text COLLATE "C" NOT NULL,
  window_us           bigint NOT NULL, -- 0: no limit
  pace                double precision NOT NULL,
  on_overlap          text COLLATE "C" NOT NULL,
  pause_on_failure    boolean NOT NULL,
  kind                text COLLATE "C" NOT NULL, -- of the root
  queues              text[] COLLATE "C" NOT NULL, -- of all its jobs, the root's first
  job                 json NOT NULL, -- a tree document
  owner               text, -- the program that declares it; NULL: it is managed at run time
  version             text NOT NULL, -- a hash of the definition
  versions            text[] NOT NULL DEFAULT '{}', -- the hashes that were declared, in order of first appearance
  version_seen_at     timestamptz, -- when a process last declared this version
  seen_at             timestamptz, -- when a process last declared any version
  removed_at          timestamptz,
  paused_at           timestamptz,
  paused_by           text,
  note                text,
  cursor_at           timestamptz NOT NULL, -- every tick up to this time has been handled
  paced_at            timestamptz, -- the next missed tick does not start before
  due_at              timestamptz, -- when a scheduler next has work; NULL: never
  watching            boolean NOT NULL DEFAULT false, -- that work includes checking whether a run has ended
  covered             bigint[] NOT NULL DEFAULT '{}', -- the periods whose ticks have run, as pairs of Unix microseconds
  backfill            json, -- the newest one
  clock_offset_us     bigint NOT NULL DEFAULT 0, -- how far a test has moved its clock forward
  runs_started        bigint NOT NULL DEFAULT 0,
  ticks_skipped       bigint NOT NULL DEFAULT 0,
  ticks_missed        bigint NOT NULL DEFAULT 0,
  error               text,
  error_at            timestamptz,
  params              json, -- the declared ones; NULL: none
  continue_on_failure boolean NOT NULL DEFAULT false,
  covered_before      bigint[], -- These say which periods may have run although they have no record: covered as it was before there were records of this kind, and the first and last start of the records that have expired.
  expired_from        timestamptz,
  expired_through     timestamptz,
  descriptions        jsonb, -- {"schedule": TEXT, "params": {NAME: TEXT}, "steps": {NAME: TEXT}}, without what is empty. NULL: there are none.
  has_needs           boolean NOT NULL DEFAULT false,
  file_digests        text[], -- of the pipeline's file, in the order in which they first appeared
  file_path           text, -- where the last of them appeared
  lost_pause_of       text COLLATE "C",
  file_loaded_at      timestamptz, -- equal for files that were loaded together
  served_until_idle   boolean,
  secret_names        text[],
  CONSTRAINT schedules_pkey PRIMARY KEY (name)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
ALTER TABLE coppice.schedules SET (fillfactor = 40);
ALTER TABLE coppice.schedules SET (autovacuum_analyze_scale_factor = 100);

CREATE INDEX schedules_due ON coppice.schedules (due_at) WHERE due_at IS NOT NULL;

-- The latest runs and skipped ticks of each schedule. They are written only while the schedule's row is locked.
CREATE TABLE coppice.schedule_runs (
  id              bigint GENERATED ALWAYS AS IDENTITY,
  scheduled_at    timestamptz NOT NULL,
  through_at      timestamptz NOT NULL, -- the last of several skipped ticks
  ticks           bigint NOT NULL,
  job_id          bigint, -- the root; of a skipped tick, the job that was in the way
  started_at      timestamptz,
  schedule        text COLLATE "C" NOT NULL,
  cause           text COLLATE "C" NOT NULL,
  state           text COLLATE "C" NOT NULL, -- when a scheduler last looked
  reason          text COLLATE "C", -- why it was skipped
  on_overlap      text COLLATE "C", -- the policy of a run that has not started
  params          json, -- The values that a trigger was given, until its run starts or is skipped.
  period_value    text, -- Set only at such a change. A position of 0 is NULL.
  period_position integer,
  resumed_at      timestamptz, -- When the run's turn began after a wait for needs; NULL: it has not waited.
  CONSTRAINT schedule_runs_pkey PRIMARY KEY (schedule, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

-- The lock on a schedule's row protects its rows here.
CREATE TABLE coppice.schedule_waits (
  root_id       bigint NOT NULL,
  schedule      text COLLATE "C" NOT NULL,
  deadline_jobs bigint[], -- The jobs whose deadlines start when the wait ends; NULL: none.
  CONSTRAINT schedule_waits_pkey PRIMARY KEY (schedule, root_id)
);

-- The runs in which a step waits for needs. They are written only while the schedule's row is locked.
CREATE TABLE coppice.waiting_runs (
  root_id       bigint NOT NULL,
  idle          boolean NOT NULL, -- it has nothing else to do, and has given up its turn
  schedule      text COLLATE "C" NOT NULL,
  deadline_jobs bigint[] NOT NULL, -- the jobs whose deadlines are set aside
  CONSTRAINT waiting_runs_pkey PRIMARY KEY (root_id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

CREATE INDEX waiting_runs_schedule ON coppice.waiting_runs (schedule);

-- Holds the new undo job of a run that was ended while it waited for its turn. The wait passes to that job. The undo job
-- of a run that had given up its turn to wait for needs gets a new wait.
-- A wait that is already locked is being released. It reads schedule_waits_pkey, and uses jobs_pkey and jobs_tree.
CREATE FUNCTION coppice.hold_undo_job() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$ BEGIN
  EXECUTE format($q$WITH passed AS (
      UPDATE %1$I.schedule_waits SET root_id = $2
      WHERE ctid = ANY (ARRAY(SELECT ctid FROM %1$I.schedule_waits WHERE schedule > '' AND root_id = $1 FOR UPDATE SKIP LOCKED)) RETURNING 1
    ), added AS (
      INSERT INTO %1$I.schedule_waits (schedule, root_id) SELECT schedule, $2 FROM %1$I.waiting_runs
      WHERE root_id = $1 AND idle AND NOT EXISTS (SELECT FROM passed) ON CONFLICT DO NOTHING RETURNING 1
    )
    UPDATE %1$I.jobs SET held = true
    WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
      AND EXISTS (TABLE passed UNION ALL TABLE added)$q$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.job_id;
  RETURN NULL;
END $$;

CREATE TRIGGER undo_job_waits AFTER UPDATE OF job_id ON coppice.failures FOR EACH ROW
  WHEN (NEW.undoes AND NEW.job_id IS NOT NULL) EXECUTE FUNCTION coppice.hold_undo_job();

-- Sets the deadlines of a run aside while it waits for its turn, so that no reaper of any release cancels it. The transaction has
-- inserted or locked the jobs. It uses the primary keys and jobs_tree.
CREATE FUNCTION coppice.suspend_deadlines() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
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
    UPDATE %1$I.schedule_waits SET deadline_jobs = ARRAY(SELECT id FROM limited)
    WHERE schedule = $1 AND root_id = $2 AND EXISTS (SELECT FROM limited)$q$, TG_TABLE_SCHEMA)
  USING NEW.schedule, NEW.root_id;
  RETURN NULL;
END $$;

-- Starts those deadlines when the wait ends, however it ends. It locks the whole tree by ascending id, because the release that
-- follows does so too. It uses the primary keys and jobs_tree.
CREATE FUNCTION coppice.start_deadlines() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$ BEGIN
  EXECUTE format($q$WITH locked AS MATERIALIZED (
      SELECT id FROM %1$I.jobs WHERE id = ANY ($1 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $1 AND parent_id IS NOT NULL))
      ORDER BY id FOR UPDATE
    )
    UPDATE %1$I.jobs j SET deadline_at = clock_timestamp() + (SELECT deadline FROM %1$I.lifted_deadlines WHERE job_id = j.id)
    WHERE id = ANY (ARRAY(SELECT id FROM locked INTERSECT SELECT unnest($2)))$q$, TG_TABLE_SCHEMA)
  USING OLD.root_id, OLD.deadline_jobs;
  RETURN NULL;
END $$;

CREATE TRIGGER suspend_deadlines AFTER INSERT OR UPDATE OF root_id ON coppice.schedule_waits FOR EACH ROW
  EXECUTE FUNCTION coppice.suspend_deadlines();
CREATE TRIGGER start_deadlines AFTER DELETE ON coppice.schedule_waits FOR EACH ROW
  WHEN (OLD.deadline_jobs IS NOT NULL) EXECUTE FUNCTION coppice.start_deadlines();
