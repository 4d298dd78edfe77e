-- Leaves room on each page of schedules, so that the renewal of a declaration logs only the bytes that it changes, and not the whole row.
-- Also makes the audit's index of dropped keys cheaper for single jobs. The function's results are unchanged, so the index stays valid.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 142; oldest program version 1';
SET LOCAL check_function_bodies = off;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules SET (fillfactor = 40);

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".dropped_keys(detail json) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE AS
-- +goose ENVSUB OFF
$$
DECLARE
  first_key text := detail #>> '{keys,0,key}';
BEGIN
  -- The retry of a single job drops one key. An expression finds it several times as fast as a query.
  IF first_key IS NOT NULL AND detail #> '{keys,1}' IS NULL THEN
    RETURN ARRAY[first_key];
  END IF;
  RETURN ARRAY(SELECT k ->> 'key'
    FROM json_array_elements(CASE json_typeof(detail -> 'keys') WHEN 'array' THEN detail -> 'keys' END) AS k);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
