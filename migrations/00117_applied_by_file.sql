-- The name of the file from "coppice migrate files" that applied a version, so that reverting the file undoes nothing else.
-- Such a file also applies earlier versions, and then adds the column before this migration does.

-- +goose Up
-- +goose ENVSUB ON
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version ADD COLUMN IF NOT EXISTS applied_by_file text;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 117; oldest program version 1';
