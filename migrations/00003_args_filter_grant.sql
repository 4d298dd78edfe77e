-- Lets every role filter dead letters by their args, also where functions are not executable by default. The function
-- only compares its two arguments: it reads no table.

-- +goose Up
-- +goose ENVSUB ON
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".args_contain(json, jsonb) TO PUBLIC;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 3; oldest program version 1';
