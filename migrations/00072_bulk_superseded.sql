-- Stores which dead letters a bulk retry has found to be superseded by a field (docs/internals-dlq.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 72; oldest program version 1';

-- Written when the operation starts, and purged after it.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_superseded (
  bulk_id    bigint NOT NULL,
  job_id     bigint NOT NULL,
  newer_id   bigint,          -- NULL: the dead letter's value was hidden or encrypted
  value_hash bytea  NOT NULL, -- of its kind and value, to detect a later edit
  CONSTRAINT bulk_superseded_pkey PRIMARY KEY (bulk_id, job_id)
);

-- Roles get the privileges that they have on bulks. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.bulks', '"${COPPICE_SCHEMA:-coppice}".bulks', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class r CROSS JOIN LATERAL aclexplode(r.relacl) a JOIN pg_class t ON t.relnamespace = r.relnamespace
    WHERE r.oid = current_setting('coppice.bulks')::regclass AND a.grantee <> t.relowner AND t.relname = 'bulk_superseded'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd
