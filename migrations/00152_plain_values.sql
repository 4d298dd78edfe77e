-- Upgrades the schema of 0.6.0, in one transaction. It needs a stop: see "Writing a migration" in doc.go.

-- +goose Up
-- +goose ENVSUB ON

-- Each statement must see what was committed before its lock was granted, and converting a large table may take long.
SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
SELECT set_config(name, '0', true) FROM pg_settings WHERE name IN ('statement_timeout', 'transaction_timeout');

-- From here to the commit, no worker can register or renew its lease.
SET LOCAL lock_timeout = '500ms';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".workers IN EXCLUSIVE MODE;

-- The check for live workers.
SELECT set_config('coppice.live_workers', coalesce(
    string_agg(format('"%s" (host %s, pid %s)', name, host, pid), ', ' ORDER BY n) FILTER (WHERE n <= 20)
    || CASE WHEN count(*) > 20 THEN format(' and %s more', count(*) - 20) ELSE '' END, ''), true),
  set_config('coppice.lease_left', ceil(max(seconds_left))::text, true)
FROM (
  SELECT name, host, pid, row_number() OVER (ORDER BY id) AS n, extract(epoch FROM expires_at) - extract(epoch FROM clock_timestamp()) AS seconds_left
  FROM "${COPPICE_SCHEMA:-coppice}".workers WHERE expires_at > clock_timestamp()
) live;
-- +goose StatementBegin
DO $$$$ BEGIN
  IF current_setting('coppice.live_workers') <> '' THEN
    RAISE 'workers are running: %. The upgrade to version 152 needs a stop: end all workers, schedulers and servers, and migrate again. '
      'A worker that was killed counts until its lease expires, in at most % seconds',
      current_setting('coppice.live_workers'), current_setting('coppice.lease_left') USING ERRCODE = '55W01';
  END IF;
END $$$$;
-- +goose StatementEnd
-- End of the check.

-- The server cancels an autovacuum only for a session that has waited for deadlock_timeout. This lock blocks no writer meanwhile.
SET LOCAL lock_timeout = '3s';
LOCK TABLE
  "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".dead_jobs, "${COPPICE_SCHEMA:-coppice}".results,
  "${COPPICE_SCHEMA:-coppice}".history, "${COPPICE_SCHEMA:-coppice}".job_errors, "${COPPICE_SCHEMA:-coppice}".job_logs,
  "${COPPICE_SCHEMA:-coppice}".audit, "${COPPICE_SCHEMA:-coppice}".dismissed_jobs, "${COPPICE_SCHEMA:-coppice}".kept_keys,
  "${COPPICE_SCHEMA:-coppice}".once_work, "${COPPICE_SCHEMA:-coppice}".period_steps
  IN SHARE UPDATE EXCLUSIVE MODE;

-- All tables are locked now, so that no lock timeout undoes a long conversion. Programs that insert begin with jobs, and wait there.
SET LOCAL lock_timeout = '500ms';
LOCK TABLE
  "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".dead_jobs, "${COPPICE_SCHEMA:-coppice}".dead_tallies,
  "${COPPICE_SCHEMA:-coppice}".dead_changes, "${COPPICE_SCHEMA:-coppice}".results, "${COPPICE_SCHEMA:-coppice}".history,
  "${COPPICE_SCHEMA:-coppice}".history_parts, "${COPPICE_SCHEMA:-coppice}".job_errors, "${COPPICE_SCHEMA:-coppice}".queues,
  "${COPPICE_SCHEMA:-coppice}".limits, "${COPPICE_SCHEMA:-coppice}".marks, "${COPPICE_SCHEMA:-coppice}".workers, "${COPPICE_SCHEMA:-coppice}".bulks,
  "${COPPICE_SCHEMA:-coppice}".bulk_children, "${COPPICE_SCHEMA:-coppice}".audit, "${COPPICE_SCHEMA:-coppice}".passes,
  "${COPPICE_SCHEMA:-coppice}".api_tokens, "${COPPICE_SCHEMA:-coppice}".api_sessions, "${COPPICE_SCHEMA:-coppice}".api_nonces,
  "${COPPICE_SCHEMA:-coppice}".job_bulks, "${COPPICE_SCHEMA:-coppice}".job_bulk_entries, "${COPPICE_SCHEMA:-coppice}".bulk_outcomes,
  "${COPPICE_SCHEMA:-coppice}".bulk_deaths, "${COPPICE_SCHEMA:-coppice}".idempotency_keys, "${COPPICE_SCHEMA:-coppice}".queue_stats,
  "${COPPICE_SCHEMA:-coppice}".schedules, "${COPPICE_SCHEMA:-coppice}".schedule_runs, "${COPPICE_SCHEMA:-coppice}".origins,
  "${COPPICE_SCHEMA:-coppice}".retentions, "${COPPICE_SCHEMA:-coppice}".schedule_waits, "${COPPICE_SCHEMA:-coppice}".job_logs,
  "${COPPICE_SCHEMA:-coppice}".failures, "${COPPICE_SCHEMA:-coppice}".dismissed_jobs, "${COPPICE_SCHEMA:-coppice}".dismissed_results,
  "${COPPICE_SCHEMA:-coppice}".completions, "${COPPICE_SCHEMA:-coppice}".archived_jobs, "${COPPICE_SCHEMA:-coppice}".lifted_deadlines,
  "${COPPICE_SCHEMA:-coppice}".failure_jobs, "${COPPICE_SCHEMA:-coppice}".reruns, "${COPPICE_SCHEMA:-coppice}".bulk_finalizers,
  "${COPPICE_SCHEMA:-coppice}".worker_kinds, "${COPPICE_SCHEMA:-coppice}".bulk_superseded, "${COPPICE_SCHEMA:-coppice}".rerun_bulks,
  "${COPPICE_SCHEMA:-coppice}".kept_keys, "${COPPICE_SCHEMA:-coppice}".expected_logs, "${COPPICE_SCHEMA:-coppice}".periods,
  "${COPPICE_SCHEMA:-coppice}".period_runs, "${COPPICE_SCHEMA:-coppice}".period_steps, "${COPPICE_SCHEMA:-coppice}".period_changes,
  "${COPPICE_SCHEMA:-coppice}".rerun_outcomes, "${COPPICE_SCHEMA:-coppice}".need_steps, "${COPPICE_SCHEMA:-coppice}".need_edges,
  "${COPPICE_SCHEMA:-coppice}".need_repeats, "${COPPICE_SCHEMA:-coppice}".need_checks, "${COPPICE_SCHEMA:-coppice}".waiting_runs,
  "${COPPICE_SCHEMA:-coppice}".kind_aliases, "${COPPICE_SCHEMA:-coppice}".kind_secrets, "${COPPICE_SCHEMA:-coppice}".once_work;

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 152; oldest program version 152';
SET LOCAL check_function_bodies = off;

-- Generated from schema/ by make generate: the triggers that change or go.
-- End of the generated part.

-- The remaining workers have died, or are frozen and may wake. Every renewal, claim and settle names the worker's id, so under a new
-- id none of theirs finds its row. A reaper then rescues their jobs as usual. They cannot register again, for lack of dropped columns.
WITH renumbered AS MATERIALIZED (
  SELECT id, nextval('"${COPPICE_SCHEMA:-coppice}".worker_ids') AS new_id FROM "${COPPICE_SCHEMA:-coppice}".workers
), their_jobs AS (
  UPDATE "${COPPICE_SCHEMA:-coppice}".jobs j SET worker_id = r.new_id FROM renumbered r WHERE j.state = 'running' AND j.worker_id = r.id
), their_kinds AS (
  UPDATE "${COPPICE_SCHEMA:-coppice}".worker_kinds k SET worker_id = r.new_id FROM renumbered r WHERE k.worker_id = r.id
)
UPDATE "${COPPICE_SCHEMA:-coppice}".workers w SET id = r.new_id FROM renumbered r WHERE w.id = r.id;

-- The tables that copy another get the columns that they lack.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD skipped_hash bigint;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD dedup_ms bigint, ADD skipped_hash bigint;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs ADD max_suspects integer, ADD dedup_ms bigint, ADD skipped_hash bigint;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_results ADD is_true boolean;

-- Bulk operations and retention.

-- (end of: bulk operations and retention.)


-- Workers and schedules.

-- A worker of an earlier release writes reads_inputs, and its scheduler writes needs_schema, so neither can work from here on.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers DROP reads_inputs, DROP checks_once;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules DROP needs_schema, DROP outdated_program, DROP outdated_at;

-- (end of: workers and schedules.)


-- Blocked jobs.

-- (end of: blocked jobs.)


-- Facts that statements record.

-- (end of: facts that statements record.)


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

-- Generated from schema/ by make generate: the functions and triggers that are new, change or go.
-- End of the generated part.
