-- Adds bulk reruns (docs/internals/reruns.md, Bulk reruns).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 73; oldest program version 1';

-- They have the columns and the id sequence of the other bulk operations, and their entries are in job_bulk_entries. They need a
-- table of their own, because older programs take any row of job_bulks for an action on live jobs. filter is a store.RerunBulk.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".rerun_bulks (
  LIKE "${COPPICE_SCHEMA:-coppice}".job_bulks INCLUDING DEFAULTS,
  CONSTRAINT rerun_bulks_pkey PRIMARY KEY (id),
  CONSTRAINT rerun_bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done')))
) WITH (fillfactor = 50);
CREATE INDEX rerun_bulks_open ON "${COPPICE_SCHEMA:-coppice}".rerun_bulks (id)
  WHERE state IN ('running', 'canary');

-- Roles get the privileges that they have on job_bulks. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.job_bulks', '"${COPPICE_SCHEMA:-coppice}".job_bulks', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class b CROSS JOIN LATERAL aclexplode(b.relacl) a JOIN pg_class t ON t.relnamespace = b.relnamespace
    WHERE b.oid = current_setting('coppice.job_bulks')::regclass AND a.grantee <> t.relowner AND t.relname = 'rerun_bulks'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- In the row of an original, the last bulk operation that repeated one of its runs. That row lasts as long as any run is stored.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".reruns ADD COLUMN bulk_id bigint;
