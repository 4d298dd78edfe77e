-- Keeps an older "coppice run" from taking over a run whose lock is a lease (docs/internals/programs.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 81; oldest program version 1';

-- NULL: the worker is of a release that knows only the advisory lock of a local run.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN knows_run_leases boolean;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".refuse_leased_run() RETURNS trigger LANGUAGE plpgsql AS
$$$$ DECLARE
  separator bytea := decode('00', 'hex');
  leased boolean;
BEGIN
  EXECUTE format('SELECT expires_at > now() FROM %I.idempotency_keys WHERE key = $$1', TG_TABLE_SCHEMA)
  INTO leased USING sha256(separator || 'lease'::bytea || separator || convert_to(NEW.name, 'UTF8'));
  IF leased THEN
    RAISE EXCEPTION 'another process is running this pipeline; wait for it to end, or stop it' USING ERRCODE = 'exclusion_violation';
  END IF;
  RETURN NEW;
END $$$$;
-- +goose StatementEnd

CREATE TRIGGER refuse_leased_run BEFORE INSERT ON "${COPPICE_SCHEMA:-coppice}".workers FOR EACH ROW
  WHEN (NEW.knows_run_leases IS NULL AND NEW.name LIKE 'coppice.run-%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".refuse_leased_run();
