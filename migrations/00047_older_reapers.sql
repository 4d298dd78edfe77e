-- Lets older reapers skip, without an error, the purges and bulk operations that they cannot run (docs/compatibility.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 47; oldest program version 1';

-- Subtracted from tokens. Older programs do not add it back, and so wait for the rate limit.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulks ADD COLUMN withheld_tokens double precision NOT NULL DEFAULT 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks ADD COLUMN withheld_tokens double precision NOT NULL DEFAULT 0;

-- The retention of a queue that requires archiving; otherwise NULL.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN archive_after interval;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".set_archive_after() RETURNS trigger LANGUAGE plpgsql AS $$$$
DECLARE
  never constant interval := '36500 days';
  keep interval := CASE WHEN NEW.dead_retention = never THEN coalesce(NEW.archive_after, never) ELSE NEW.dead_retention END;
BEGIN
  NEW.archive_after := CASE WHEN NEW.archive THEN keep END;
  NEW.dead_retention := CASE WHEN NEW.archive_after IS NULL THEN keep ELSE never END;
  RETURN NEW;
END $$$$;
-- +goose StatementEnd

-- Older reapers read only dead_retention, and so find nothing to purge. Every release still sets the retention through that column.
CREATE TRIGGER set_archive_after BEFORE INSERT OR UPDATE OF archive, dead_retention ON "${COPPICE_SCHEMA:-coppice}".queues FOR EACH ROW
  WHEN (NEW.archive OR NEW.archive_after IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".set_archive_after();
UPDATE "${COPPICE_SCHEMA:-coppice}".queues SET archive = true WHERE archive;
