-- The name of the file from "coppice migrate files" that applied a version, so that reverting the file undoes nothing else.
-- Such a file also applies earlier versions, and then adds the column before this migration does.

-- +goose Up
-- +goose ENVSUB ON
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version ADD COLUMN IF NOT EXISTS applied_by_file text;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 117; oldest program version 1';

-- +goose Down
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 116; oldest program version 1';

-- The column stays while a file needs it to revert earlier versions. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.versions', '"${COPPICE_SCHEMA:-coppice}".goose_db_version', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  versions regclass := current_setting('coppice.versions');
  needed boolean;
BEGIN
  EXECUTE format('SELECT EXISTS (SELECT FROM %s WHERE applied_by_file IS NOT NULL AND version_id < 117)', versions) INTO needed;
  IF NOT needed THEN
    EXECUTE format('ALTER TABLE %s DROP COLUMN applied_by_file', versions);
  END IF;
END $$$$;
-- +goose StatementEnd
