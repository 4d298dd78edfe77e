-- Dismissed and manually completed dead letters (docs/internals-dlq.md, Decisions).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 41; oldest program version 1';

-- No release restores from this table.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs (
  LIKE "${COPPICE_SCHEMA:-coppice}".dead_jobs INCLUDING DEFAULTS,
  dismissed_at      timestamptz NOT NULL DEFAULT now(),
  parent_started_at timestamptz,      -- at the dismissal
  counted_in_round  integer,          -- in which its parent counted it as cancelled; NULL: no parent did
  dependents        integer NOT NULL, -- siblings that were blocked by it
  dismissed_by      text NOT NULL,
  dismissed_why     text NOT NULL,
  CONSTRAINT dismissed_jobs_pkey PRIMARY KEY (id)
);
CREATE INDEX dismissed_jobs_failed ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs (failed_at, id);
CREATE INDEX dismissed_jobs_tree ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs (root_id, parent_id);

-- The results of the children of dismissed jobs.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_results (
  LIKE "${COPPICE_SCHEMA:-coppice}".results,
  CONSTRAINT dismissed_results_pkey PRIMARY KEY (parent_id, child_id)
);

-- Roles get the privileges that they have on dead_jobs. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.dead_jobs', '"${COPPICE_SCHEMA:-coppice}".dead_jobs', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class d CROSS JOIN LATERAL aclexplode(d.relacl) a JOIN pg_class t ON t.relnamespace = d.relnamespace
    WHERE d.oid = current_setting('coppice.dead_jobs')::regclass AND a.grantee <> t.relowner
      AND t.relname IN ('dismissed_jobs', 'dismissed_results')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- A dead letter that is completed is not missing.
CREATE OR REPLACE TRIGGER missing_dead_child AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT WHEN (current_setting('coppice.completing', true) IS DISTINCT FROM 'true')
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('dead');
