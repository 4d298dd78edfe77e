-- Lets a retry find the jobs that had a dedup key until they were themselves retried. Only the audit log names those keys.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".dropped_keys(detail json) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE AS $$$$
BEGIN
  RETURN ARRAY(SELECT k ->> 'key'
    FROM json_array_elements(CASE json_typeof(detail -> 'keys') WHEN 'array' THEN detail -> 'keys' END) AS k);
END $$$$;
-- +goose StatementEnd
-- Every role that retries evaluates the index's expression. The function reads no table.
-- +goose StatementBegin
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".dropped_keys(json) TO PUBLIC;
-- +goose StatementEnd
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".audit_dropped_keys;
-- +goose StatementEnd
-- Without fastupdate there is no pending list, which the lookup of each key would have to read.
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY audit_dropped_keys ON "${COPPICE_SCHEMA:-coppice}".audit
  USING gin (("${COPPICE_SCHEMA:-coppice}".dropped_keys(detail)) COLLATE "C") WITH (fastupdate = off)
  WHERE action = 'drop_keys';
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 10; oldest program version 1';
-- +goose StatementEnd
