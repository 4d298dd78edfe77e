-- The live finalizers above the jobs that a bulk retry has restored. The rows are deleted when its outcomes are final.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 59; oldest program version 1';

CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_finalizers (
  bulk_id     bigint      NOT NULL,
  job_id      bigint      NOT NULL,
  restored_at timestamptz NOT NULL DEFAULT now(), -- when the retry first restored a job below it
  CONSTRAINT bulk_finalizers_pkey PRIMARY KEY (bulk_id, job_id)
);

-- Roles get the privileges that they have on bulk_outcomes. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.bulk_outcomes', '"${COPPICE_SCHEMA:-coppice}".bulk_outcomes', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class o CROSS JOIN LATERAL aclexplode(o.relacl) a JOIN pg_class t ON t.relnamespace = o.relnamespace
    WHERE o.oid = current_setting('coppice.bulk_outcomes')::regclass AND a.grantee <> t.relowner AND t.relname = 'bulk_finalizers'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd
