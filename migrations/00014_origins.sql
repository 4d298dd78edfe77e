-- Adds the mapping of origins to impacts (docs/impact.md).

-- +goose Up
-- +goose ENVSUB ON

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 14; oldest program version 1';

CREATE TABLE "${COPPICE_SCHEMA:-coppice}".origins (
  name   text COLLATE "C" NOT NULL,
  impact text COLLATE "C" NOT NULL,
  CONSTRAINT origins_pkey PRIMARY KEY (name),
  CONSTRAINT origins_impact CHECK (impact IN ('none', 'degraded', 'blocking'))
);

-- Roles get the privileges that they have on queues. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.queues', '"${COPPICE_SCHEMA:-coppice}".queues', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class w CROSS JOIN LATERAL aclexplode(w.relacl) a JOIN pg_class t ON t.relnamespace = w.relnamespace
    WHERE w.oid = current_setting('coppice.queues')::regclass AND a.grantee <> t.relowner AND t.relname = 'origins'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd
