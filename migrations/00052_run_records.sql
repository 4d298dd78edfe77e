-- Records that archives and reruns need, and the turn of a scheduled run's undo job.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 52; oldest program version 1';

-- The dead letters that were archived, but that the purge could not delete.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".archived_jobs (
  job_id  bigint NOT NULL,
  version text COLLATE "C" NOT NULL, -- of the job, its errors and its logs, as they were written
  CONSTRAINT archived_jobs_pkey PRIMARY KEY (job_id)
);

-- The deadlines that retries have cleared, and that a rerun starts again.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".lifted_deadlines (
  job_id   bigint      NOT NULL,
  due_at   timestamptz NOT NULL DEFAULT now() + interval '1 day', -- when a reaper next checks whether the job is gone
  deadline interval    NOT NULL,
  CONSTRAINT lifted_deadlines_pkey PRIMARY KEY (job_id)
);
CREATE INDEX lifted_deadlines_due ON "${COPPICE_SCHEMA:-coppice}".lifted_deadlines (due_at);

-- Roles get the privileges that they have on passes. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.passes', '"${COPPICE_SCHEMA:-coppice}".passes', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class p CROSS JOIN LATERAL aclexplode(p.relacl) a JOIN pg_class t ON t.relnamespace = p.relnamespace
    WHERE p.oid = current_setting('coppice.passes')::regclass AND a.grantee <> t.relowner
      AND t.relname IN ('archived_jobs', 'lifted_deadlines')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".hold_undo_job() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ BEGIN
  EXECUTE format($q$UPDATE %1$I.jobs SET held = true
    WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
      AND EXISTS (SELECT FROM %1$I.schedule_waits WHERE schedule > '' AND root_id = $1 FOR UPDATE SKIP LOCKED)$q$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.job_id;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

CREATE TRIGGER undo_job_waits AFTER UPDATE OF job_id ON "${COPPICE_SCHEMA:-coppice}".failures FOR EACH ROW
  WHEN (NEW.undoes AND NEW.job_id IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".hold_undo_job();
