-- Recurring jobs (docs/internals/schedules.md). Older programs do not read these tables.

-- +goose Up
-- +goose ENVSUB ON
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".schedules (
  name             text COLLATE "C" NOT NULL,
  created_at       timestamptz NOT NULL DEFAULT now(),
  updated_at       timestamptz NOT NULL DEFAULT now(), -- when the definition last changed

  cron             text        NOT NULL,
  zone             text        NOT NULL,
  start_at         timestamptz,
  end_at           timestamptz,
  jitter_us        bigint      NOT NULL,
  on_missed        text COLLATE "C" NOT NULL,
  window_us        bigint      NOT NULL,               -- 0: no limit
  pace             double precision NOT NULL,
  on_overlap       text COLLATE "C" NOT NULL,
  pause_on_failure boolean     NOT NULL,
  kind             text COLLATE "C" NOT NULL,          -- of the root
  queues           text[] COLLATE "C" NOT NULL,        -- of all its jobs, the root's first
  job              json        NOT NULL,               -- a tree document

  owner            text,                               -- the program that declares it; NULL: it is managed at run time
  version          text        NOT NULL,               -- a hash of the definition
  versions         text[]      NOT NULL DEFAULT '{}',  -- the hashes that were declared, in order of first appearance
  version_seen_at  timestamptz,                        -- when a process last declared this version
  seen_at          timestamptz,                        -- when a process last declared any version
  removed_at       timestamptz,

  paused_at        timestamptz,
  paused_by        text,
  note             text,

  cursor_at        timestamptz NOT NULL,               -- every tick up to this time has been handled
  paced_at         timestamptz,                        -- the next missed tick does not start before
  due_at           timestamptz,                        -- when a scheduler next has work; NULL: never
  watching         boolean     NOT NULL DEFAULT false, -- that work includes checking whether a run has ended
  covered          bigint[]    NOT NULL DEFAULT '{}',  -- the periods whose ticks have run, as pairs of Unix microseconds
  backfill         json,                               -- the newest one
  clock_offset_us  bigint      NOT NULL DEFAULT 0,     -- how far a test has moved its clock forward
  runs_started     bigint      NOT NULL DEFAULT 0,
  ticks_skipped    bigint      NOT NULL DEFAULT 0,
  ticks_missed     bigint      NOT NULL DEFAULT 0,
  error            text,
  error_at         timestamptz,
  CONSTRAINT schedules_pkey PRIMARY KEY (name)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
CREATE INDEX schedules_due ON "${COPPICE_SCHEMA:-coppice}".schedules (due_at) WHERE due_at IS NOT NULL;

-- The latest runs and skipped ticks of each schedule. They are written only while the schedule's row is locked.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".schedule_runs (
  id           bigint GENERATED ALWAYS AS IDENTITY,
  scheduled_at timestamptz NOT NULL,
  through_at   timestamptz NOT NULL, -- the last of several skipped ticks
  ticks        bigint      NOT NULL,
  job_id       bigint,               -- the root; of a skipped tick, the job that was in the way
  started_at   timestamptz,
  schedule     text COLLATE "C" NOT NULL,
  cause        text COLLATE "C" NOT NULL,
  state        text COLLATE "C" NOT NULL, -- when a scheduler last looked
  reason       text COLLATE "C",          -- why it was skipped
  on_overlap   text COLLATE "C",          -- the policy of a run that has not started
  CONSTRAINT schedule_runs_pkey PRIMARY KEY (schedule, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

-- Roles get the privileges that they have on workers. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.workers', '"${COPPICE_SCHEMA:-coppice}".workers', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class w CROSS JOIN LATERAL aclexplode(w.relacl) a JOIN pg_class t ON t.relnamespace = w.relnamespace
    WHERE w.oid = current_setting('coppice.workers')::regclass AND a.grantee <> t.relowner AND t.relname IN ('schedules', 'schedule_runs')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 13; oldest program version 1';
