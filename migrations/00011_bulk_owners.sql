-- The credentials that started a bulk operation through the HTTP API. Its actor is only a name, which others may share.

-- +goose Up
-- +goose ENVSUB ON
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulks ADD COLUMN owner text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks ADD COLUMN owner text;

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 11; oldest program version 1';
