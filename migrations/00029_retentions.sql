-- Stores the retention of the audit log, errors and idle queues (docs/operations.md, Retention), and the retried runs that
-- wait for another run of their schedule (docs/internals/schedules.md, Retried runs).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 29; oldest program version 1';

-- A retention without a row has its default. Zero means forever.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".retentions (
  keep     interval NOT NULL,
  declared interval,                  -- what a program last configured; an operator may have changed keep since
  name     text COLLATE "C" NOT NULL, -- audit, errors, idle
  CONSTRAINT retentions_pkey PRIMARY KEY (name),
  CONSTRAINT retentions_keep CHECK (keep >= interval '0')
);

-- The lock on a schedule's row protects its rows here.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".schedule_waits (
  root_id  bigint NOT NULL,
  schedule text COLLATE "C" NOT NULL,
  CONSTRAINT schedule_waits_pkey PRIMARY KEY (schedule, root_id)
);

-- Roles get the privileges that they have on passes. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.passes', '"${COPPICE_SCHEMA:-coppice}".passes', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class p CROSS JOIN LATERAL aclexplode(p.relacl) a JOIN pg_class t ON t.relnamespace = p.relnamespace
    WHERE p.oid = current_setting('coppice.passes')::regclass AND a.grantee <> t.relowner AND t.relname IN ('retentions', 'schedule_waits')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- Older reapers purge by their own configuration. This skips a row whose time, in the column that the second argument names,
-- is within the stored retention that the first names.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained() RETURNS trigger LANGUAGE plpgsql AS $$$$
DECLARE
  retained boolean;
BEGIN
  EXECUTE format('SELECT keep = interval ''0'' OR ($$1).%I >= now() - keep FROM %I.retentions WHERE name = $$2', TG_ARGV[1], TG_TABLE_SCHEMA)
  INTO retained USING OLD, TG_ARGV[0];
  IF retained THEN
    RETURN NULL;
  END IF;
  RETURN OLD;
END $$$$;
-- +goose StatementEnd

-- The rest comes last, because it blocks writers until the commit. The triggers know the released purges by their first words,
-- so that deleting a dead letter still erases its errors, and a manual DELETE does what it says.
CREATE TRIGGER keep_retained BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".bulks FOR EACH ROW
  WHEN (current_query() LIKE 'WITH old AS MATERIALIZED%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained('audit', 'finished_at');
CREATE TRIGGER keep_retained BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".job_bulks FOR EACH ROW
  WHEN (current_query() LIKE 'WITH old AS MATERIALIZED%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained('audit', 'finished_at');
CREATE TRIGGER keep_retained BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".job_errors FOR EACH ROW
  WHEN (current_query() LIKE 'WITH seen AS MATERIALIZED%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained('errors', 'at');
CREATE TRIGGER keep_retained BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".audit FOR EACH ROW
  WHEN (current_query() LIKE 'WITH old AS MATERIALIZED%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained('audit', 'at');

-- False for the passes of older reapers, whose retention is not known.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".passes ADD stores_retention boolean NOT NULL DEFAULT false;
