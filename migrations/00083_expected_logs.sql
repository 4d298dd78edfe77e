-- Tells a log that was lost from an attempt that logged nothing (docs/internals/logs.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 83; oldest program version 1';

-- The attempts that ended without a failure, and wrote a log that their queue keeps. Reapers delete a row once its log has arrived.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".expected_logs (
  job_id    bigint NOT NULL,
  claim_seq bigint NOT NULL,
  CONSTRAINT expected_logs_pkey PRIMARY KEY (job_id, claim_seq)
);

-- Roles get the privileges that they have on job_logs. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.job_logs', '"${COPPICE_SCHEMA:-coppice}".job_logs', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class r CROSS JOIN LATERAL aclexplode(r.relacl) a JOIN pg_class t ON t.relnamespace = r.relnamespace
    WHERE r.oid = current_setting('coppice.job_logs')::regclass AND a.grantee <> t.relowner AND t.relname = 'expected_logs'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd
