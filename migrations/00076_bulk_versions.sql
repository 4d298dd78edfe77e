-- Lets release 0.3.0 list, without running them, the bulk operations that it would widen (docs/internals/reserved.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 76; oldest program version 1';

-- If it is set, only programs that know this version of the schema add the operation's withheld tokens back.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulks ADD COLUMN needs_schema integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks ADD COLUMN needs_schema integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".rerun_bulks ADD COLUMN needs_schema integer;
