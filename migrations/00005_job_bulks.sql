-- Adds bulk operations on live jobs and trees, and the outcomes of bulk retries (docs/internals-dlq.md, Bulks).

-- +goose Up
-- +goose ENVSUB ON

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 5; oldest program version 1';

-- Bulk operations on live jobs. They have the columns and the id sequence of bulks, but a table of their own, so that
-- older programs never see one. filter is a store.JobFilter, and options has the scope and the priority.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks (
  LIKE "${COPPICE_SCHEMA:-coppice}".bulks INCLUDING DEFAULTS,
  CONSTRAINT job_bulks_pkey PRIMARY KEY (id),
  CONSTRAINT job_bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done')))
) WITH (fillfactor = 50);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks ALTER id SET DEFAULT nextval('"${COPPICE_SCHEMA:-coppice}".bulks_id_seq');
CREATE INDEX job_bulks_open ON "${COPPICE_SCHEMA:-coppice}".job_bulks (id)
  WHERE state IN ('running', 'canary');

-- The jobs or trees that such an operation has yet to process, as a queue of lists.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".job_bulk_entries (
  bulk_id  bigint   NOT NULL,
  list     bigint   NOT NULL,              -- its place in the queue
  ids      bigint[] NOT NULL,
  progress json     NOT NULL DEFAULT '{}', -- how far the first tree of ids has been processed
  CONSTRAINT job_bulk_entries_pkey PRIMARY KEY (bulk_id, list)
);

-- What became of the jobs that a bulk retry restored, as last counted.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_outcomes (
  bulk_id        bigint      NOT NULL,
  created_before timestamptz NOT NULL,               -- later jobs with this bulk_id are new children, and are not counted
  due_at         timestamptz NOT NULL DEFAULT now(), -- when a reaper counts next
  changed_at     timestamptz NOT NULL DEFAULT now(), -- when the counts last changed
  counted_at     timestamptz,                        -- NULL: not yet
  completed      bigint      NOT NULL DEFAULT 0,
  died           bigint      NOT NULL DEFAULT 0,
  cancelled      bigint      NOT NULL DEFAULT 0,
  live           bigint      NOT NULL DEFAULT 0,
  held           bigint      NOT NULL DEFAULT 0,     -- included in live
  stalled        bigint      NOT NULL DEFAULT 0,     -- included in live
  final          boolean     NOT NULL DEFAULT false,
  CONSTRAINT bulk_outcomes_pkey PRIMARY KEY (bulk_id)
) WITH (fillfactor = 50);
CREATE INDEX bulk_outcomes_due ON "${COPPICE_SCHEMA:-coppice}".bulk_outcomes (due_at)
  WHERE NOT final;

-- Restored jobs that died again and have since left the dead-letter queue, until the outcomes are final. The trigger only
-- appends, so that it never waits.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_deaths (
  bulk_id bigint NOT NULL,
  jobs    bigint NOT NULL
);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulk_deaths REPLICA IDENTITY FULL;
CREATE INDEX bulk_deaths_bulk ON "${COPPICE_SCHEMA:-coppice}".bulk_deaths (bulk_id);
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_bulk_deaths() RETURNS trigger LANGUAGE plpgsql AS $$$$
BEGIN
  IF EXISTS (SELECT FROM changed WHERE bulk_id IS NOT NULL) THEN
    EXECUTE format('INSERT INTO %I.bulk_deaths (bulk_id, jobs)
      SELECT c.bulk_id, count(*) FROM changed c JOIN %I.bulk_outcomes o ON o.bulk_id = c.bulk_id
      WHERE NOT o.final AND c.created_at < o.created_before GROUP BY c.bulk_id', TG_TABLE_SCHEMA, TG_TABLE_SCHEMA);
  END IF;
  RETURN NULL;
END $$$$;
-- +goose StatementEnd

-- Roles get the privileges that they have on bulks, so that running programs can still list, restore and delete.
-- A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.bulks', '"${COPPICE_SCHEMA:-coppice}".bulks', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class b CROSS JOIN LATERAL aclexplode(b.relacl) a JOIN pg_class t ON t.relnamespace = b.relnamespace
    WHERE b.oid = current_setting('coppice.bulks')::regclass AND a.grantee <> t.relowner
      AND t.relname IN ('job_bulks', 'job_bulk_entries', 'bulk_outcomes', 'bulk_deaths')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- This comes last, because it blocks writers of dead_jobs until the commit.
CREATE TRIGGER tally_bulk_deaths AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_bulk_deaths();
