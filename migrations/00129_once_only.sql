-- Remembers the work that must happen once (docs/internals/once.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 129; oldest program version 1';

CREATE TABLE "${COPPICE_SCHEMA:-coppice}".once_work (
  -- when a reaper next looks whether the row is still needed
  due_at         timestamptz NOT NULL,
  -- of a dedup key: how long a completion counts; 0 for a step or a row
  once_ms        bigint      NOT NULL,
  -- the job that has started the work, until it completes or leaves after reporting a failure
  begun_by       bigint,
  begun_at       timestamptz,
  -- when that job ended without saying whether the work happened
  interrupted_at timestamptz,
  -- the last completion
  done_by        bigint,
  done_in        bigint,
  done_at        timestamptz,
  -- of a step or a row: the start of its period, and the first tree of its run and that run's reruns
  starts_at      timestamptz,
  original_id    bigint,
  -- the dedup key or the step's name; the other four are empty where they do not apply
  name           text COLLATE "C" NOT NULL,
  schedule       text COLLATE "C" NOT NULL,
  period         text COLLATE "C" NOT NULL,
  -- the hash of a row's kind and args
  item           text COLLATE "C" NOT NULL,
  -- tells apart the runs whose params name the same period
  run            text COLLATE "C" NOT NULL,
  CONSTRAINT once_work_pkey PRIMARY KEY (name, schedule, period, item, run)
) WITH (autovacuum_vacuum_scale_factor = 0.05);
CREATE INDEX once_work_begun ON "${COPPICE_SCHEMA:-coppice}".once_work (begun_by) WHERE begun_by IS NOT NULL;
CREATE INDEX once_work_tree ON "${COPPICE_SCHEMA:-coppice}".once_work (done_in) WHERE done_in IS NOT NULL;
CREATE INDEX once_work_due ON "${COPPICE_SCHEMA:-coppice}".once_work (due_at);

-- Roles get the privileges that they have on failures. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.failures', '"${COPPICE_SCHEMA:-coppice}".failures', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class f CROSS JOIN LATERAL aclexplode(f.relacl) a JOIN pg_class t ON t.relnamespace = f.relnamespace
    WHERE f.oid = current_setting('coppice.failures')::regclass AND a.grantee <> t.relowner AND t.relname = 'once_work'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- The first lock outlasts an autovacuum, without blocking writers.
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".dead_jobs IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs
  -- NULL unless the job is once-only; as in once_work
  ADD COLUMN once_ms bigint,
  -- its dedup key, which a retry or a rerun does not drop from here
  ADD COLUMN once_key text COLLATE "C",
  -- when an operator retried it by id, and so decided that the work had not happened
  ADD COLUMN once_decided_at timestamptz,
  -- when an operator asked to repeat it and the jobs below it, although the work had happened
  ADD COLUMN once_repeat_at timestamptz;
CREATE OR REPLACE TRIGGER keep_key AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.dedup_ms IS NOT NULL OR OLD.once_ms IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs
  ADD COLUMN once_ms bigint, ADD COLUMN once_key text COLLATE "C", ADD COLUMN once_decided_at timestamptz, ADD COLUMN once_repeat_at timestamptz,
  -- lets the plan of a retry say that it ends the protection of a kept key
  ADD COLUMN dedup_ms bigint;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history
  ADD COLUMN once_ms bigint, ADD COLUMN once_key text COLLATE "C", ADD COLUMN once_decided_at timestamptz, ADD COLUMN once_repeat_at timestamptz;
