-- The variables that files of kinds list in "secrets", which other workers must know even while the workers of those kinds are down.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 114; oldest program version 1';

CREATE TABLE "${COPPICE_SCHEMA:-coppice}".kind_secrets (
  name  text COLLATE "C" NOT NULL,
  kinds text[]           NOT NULL, -- of the files that listed it last
  CONSTRAINT kind_secrets_pkey PRIMARY KEY (name)
);

-- Roles get the privileges that they have on workers. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.workers', '"${COPPICE_SCHEMA:-coppice}".workers', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class o CROSS JOIN LATERAL aclexplode(o.relacl) a JOIN pg_class t ON t.relnamespace = o.relnamespace
    WHERE o.oid = current_setting('coppice.workers')::regclass AND a.grantee <> t.relowner AND t.relname = 'kind_secrets'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd
