-- Params of schedules, and schedules that continue after a failed run (docs/internals/schedules.md).

-- +goose Up
-- +goose ENVSUB ON
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules
  ADD COLUMN params              json,                           -- the declared ones; NULL: none
  ADD COLUMN continue_on_failure boolean NOT NULL DEFAULT false,
  ADD COLUMN outdated_program    text,                           -- the last one that tried to run it without knowing these settings
  ADD COLUMN outdated_at         timestamptz;
-- The values that a trigger was given, until its run starts or is skipped.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedule_runs ADD COLUMN params json;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".guard_schedule() RETURNS trigger LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  IF current_setting('coppice.knows_schedule_params', true) = 'on' THEN
    RETURN NEW;
  ELSIF TG_NAME = 'note_outdated_scheduler' THEN
    NEW.error := OLD.error;
    NEW.error_at := OLD.error_at;
    NEW.outdated_at := now();
    NEW.outdated_program := format('%s (role %s, from %s)', coalesce(nullif(current_setting('application_name'), ''), 'a program'),
      session_user, coalesce(host(inet_client_addr()), 'the database''s host'));
  ELSIF (NEW.runs_started, NEW.version) <> (OLD.runs_started, OLD.version)
      OR (NEW.paused_at, NEW.note) IS NOT DISTINCT FROM (OLD.paused_at, OLD.note) AND NEW.removed_at IS NULL THEN
    RAISE EXCEPTION 'this program is too old for schedule %, which has params or continues on failure; use a release of Coppice after 0.3.0',
      OLD.name USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  RETURN NEW;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

CREATE TRIGGER guard_schedule BEFORE UPDATE OF runs_started, cron ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  WHEN (OLD.params IS NOT NULL OR OLD.continue_on_failure) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".guard_schedule();
CREATE TRIGGER note_outdated_scheduler BEFORE UPDATE OF error_at ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  WHEN ((OLD.params IS NOT NULL OR OLD.continue_on_failure) AND NEW.error_at = now())
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".guard_schedule();

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 62; oldest program version 1';
