-- Schedules that need newer programs, and the deadlines of runs that wait for their turn (docs/internals/schedules.md).

-- +goose Up
-- +goose ENVSUB ON
-- The oldest program version that can run the schedule as it is now; 0: any.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules ADD COLUMN needs_schema integer NOT NULL DEFAULT 0;
-- The jobs whose deadlines start when the wait ends; NULL: none.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedule_waits ADD COLUMN deadline_jobs bigint[];

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_schema() RETURNS trigger LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  IF nullif(current_setting('coppice.knows_schema', true), '')::integer >= OLD.needs_schema THEN
    RETURN NEW;
  ELSIF TG_NAME = 'note_older_schema' THEN
    NEW.error := OLD.error;
    NEW.error_at := OLD.error_at;
    NEW.outdated_at := now();
    NEW.outdated_program := format('%s (role %s, from %s)', coalesce(nullif(current_setting('application_name'), ''), 'a program'),
      session_user, coalesce(host(inet_client_addr()), 'the database''s host'));
    RETURN NEW;
  ELSIF (NEW.runs_started, NEW.version, NEW.params::text) IS DISTINCT FROM (OLD.runs_started, OLD.version, OLD.params::text)
      OR ((NEW.paused_at, NEW.note) IS NOT DISTINCT FROM (OLD.paused_at, OLD.note) AND NEW.removed_at IS NULL)
      OR (NEW.paused_at IS NOT NULL AND NEW.ticks_skipped <> OLD.ticks_skipped) THEN
    RAISE EXCEPTION 'this program is too old for schedule %; use a release of Coppice with schema version % or later',
      OLD.name, OLD.needs_schema USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  NEW.needs_schema := OLD.needs_schema;
  NEW.backfill := (OLD.backfill::jsonb || jsonb_build_object('paused', NEW.backfill -> 'paused'))::json;
  RETURN NEW;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

CREATE TRIGGER require_schema BEFORE UPDATE OF runs_started, cron, params ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  WHEN (OLD.needs_schema > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_schema();
CREATE TRIGGER note_older_schema BEFORE UPDATE OF error_at ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  WHEN (OLD.needs_schema > 0 AND NEW.error_at = now()) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_schema();

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".suspend_deadlines() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".start_deadlines() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd

CREATE TRIGGER suspend_deadlines AFTER INSERT OR UPDATE OF root_id ON "${COPPICE_SCHEMA:-coppice}".schedule_waits FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".suspend_deadlines();
CREATE TRIGGER start_deadlines AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".schedule_waits FOR EACH ROW
  WHEN (OLD.deadline_jobs IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".start_deadlines();

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 87; oldest program version 1';
