-- Lets a queue require that its dead letters are archived before a purge (docs/archive.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 44; oldest program version 1';

-- Every release audits a purge in the statement that deletes. The error's class makes it go on to the next queue, instead of
-- trying each dead letter alone.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_archive() RETURNS trigger LANGUAGE plpgsql AS $$$$
DECLARE
  required boolean;
BEGIN
  IF TG_OP = 'DELETE' THEN
    RETURN NULL;
  END IF;
  EXECUTE format('SELECT archive FROM %I.queues WHERE name = $$1', TG_TABLE_SCHEMA) INTO required USING NEW.queue;
  IF required THEN
    RAISE EXCEPTION 'queue "%" requires archiving, so only a reaper with an archive purges it', NEW.queue USING ERRCODE = '25000';
  END IF;
  PERFORM set_config('coppice.may_purge', NEW.queue, true);
  RETURN NEW;
END $$$$;
-- +goose StatementEnd

-- True or NULL.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN archive boolean;

-- Older reapers remove the row of an idle queue that has none of the settings that they know.
CREATE TRIGGER keep_settings BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".queues FOR EACH ROW
  WHEN ((OLD.archive OR OLD.keep_logs IS NOT NULL) AND current_query() LIKE '%dead_floor IS NULL%')
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_archive();
CREATE TRIGGER require_archive BEFORE INSERT ON "${COPPICE_SCHEMA:-coppice}".audit FOR EACH ROW
  WHEN (NEW.action = 'purge' AND NEW.queue IS DISTINCT FROM current_setting('coppice.may_purge', true))
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_archive();
