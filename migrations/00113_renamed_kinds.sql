-- Records renamed kinds, and the children that a fan-out has skipped.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 113; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".renamed_kinds(in_schema "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true) RETURNS TABLE (name text, other text)
LANGUAGE plpgsql STABLE ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$user' THEN
    RETURN QUERY SELECT kind, alias FROM kind_aliases UNION SELECT alias, kind FROM kind_aliases ORDER BY 1, 2;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".renamed_kinds TO PUBLIC;

CREATE TABLE "${COPPICE_SCHEMA:-coppice}".kind_aliases (
  kind  text NOT NULL,
  alias text NOT NULL
);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".kind_aliases REPLICA IDENTITY FULL;

-- Roles get the privileges that they have on failures. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.failures', '"${COPPICE_SCHEMA:-coppice}".failures', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class f CROSS JOIN LATERAL aclexplode(f.relacl) a JOIN pg_class t ON t.relnamespace = f.relnamespace
    WHERE f.oid = current_setting('coppice.failures')::regclass AND a.grantee <> t.relowner AND t.relname = 'kind_aliases'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- The first lock outlasts an autovacuum, without blocking writers.
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '150ms';
-- A hash of the dedup keys of the job's last fan-out, if it skipped all its children.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN skipped_hash bigint;
