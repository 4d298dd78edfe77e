-- The trees that retention spares for a retry, and the records that wait for an archive.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 154; oldest program version 1';

-- The trees that retries and bulk reruns have selected. A row counts only while its owner is unfinished and makes progress.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".selected_trees (
  list        bigint      NOT NULL,               -- each of the roots, divided by 128
  bulk_id     bigint      NOT NULL DEFAULT 0,     -- the owner is a row of bulks or rerun_bulks,
  call_id     bigint      NOT NULL DEFAULT 0,     -- or else a call in some process
  selected_at timestamptz NOT NULL DEFAULT now(),
  roots       bigint[]    NOT NULL,
  CONSTRAINT selected_trees_pkey PRIMARY KEY (list, bulk_id, call_id)
);

-- A retry names its dead letters, or has stored its matches. If it has done neither, it may take any that died before its start.
INSERT INTO "${COPPICE_SCHEMA:-coppice}".selected_trees (list, bulk_id, roots)
SELECT root / 128, bulk, array_agg(DISTINCT root) FROM (
  SELECT b.id AS bulk, d.root_id AS root FROM "${COPPICE_SCHEMA:-coppice}".bulks b
  CROSS JOIN LATERAL (
    SELECT unnest(b.ids) UNION ALL SELECT unnest(e.ids) FROM "${COPPICE_SCHEMA:-coppice}".job_bulk_entries e WHERE e.bulk_id = b.id
  ) u (id) JOIN "${COPPICE_SCHEMA:-coppice}".dead_jobs d ON d.id = u.id
  WHERE b.kind = 'retry' AND b.finished_at IS NULL
  UNION ALL
  SELECT b.id, d.root_id FROM "${COPPICE_SCHEMA:-coppice}".bulks b
  JOIN "${COPPICE_SCHEMA:-coppice}".dead_jobs d ON d.failed_at < b.started_at AND d.queue = coalesce(b.filter ->> 'queue', d.queue)
  WHERE b.kind = 'retry' AND b.finished_at IS NULL AND b.ids IS NULL
    AND NOT EXISTS (SELECT FROM "${COPPICE_SCHEMA:-coppice}".job_bulk_entries e WHERE e.bulk_id = b.id)
  UNION ALL
  SELECT b.id, unnest(e.ids) FROM "${COPPICE_SCHEMA:-coppice}".rerun_bulks b
  JOIN "${COPPICE_SCHEMA:-coppice}".job_bulk_entries e ON e.bulk_id = b.id WHERE b.finished_at IS NULL
) selected GROUP BY 1, 2;

-- The records of purged dead letters. The purge writes a row in the transaction that deletes them, and a reaper deletes the row once
-- the archive has it.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".archive_batches (
  queue     text COLLATE "C" NOT NULL,
  id        bigint      NOT NULL, -- the first of job_ids
  purged_at timestamptz NOT NULL DEFAULT now(),
  job_ids   bigint[]    NOT NULL,
  records   bytea       NOT NULL, -- JSON Lines, in the order of job_ids
  CONSTRAINT archive_batches_pkey PRIMARY KEY (queue, id)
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
    FROM pg_class p CROSS JOIN LATERAL aclexplode(p.relacl) a JOIN pg_class t ON t.relnamespace = p.relnamespace
    WHERE p.oid = current_setting('coppice.dead_jobs')::regclass AND a.grantee <> t.relowner
      AND t.relname IN ('selected_trees', 'archive_batches')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd
