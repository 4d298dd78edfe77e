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
DROP TRIGGER IF EXISTS tally_update ON "${COPPICE_SCHEMA:-coppice}".dead_jobs;
DROP TRIGGER IF EXISTS keep_retained ON "${COPPICE_SCHEMA:-coppice}".bulks;
DROP TRIGGER IF EXISTS keep_retained ON "${COPPICE_SCHEMA:-coppice}".job_bulks;
DROP TRIGGER IF EXISTS keep_retained ON "${COPPICE_SCHEMA:-coppice}".job_errors;
DROP TRIGGER IF EXISTS keep_retained ON "${COPPICE_SCHEMA:-coppice}".audit;
DROP TRIGGER IF EXISTS missing_repaired ON "${COPPICE_SCHEMA:-coppice}".jobs;
DROP TRIGGER IF EXISTS dependent_sealed ON "${COPPICE_SCHEMA:-coppice}".jobs;
DROP TRIGGER IF EXISTS failed_tree_detached ON "${COPPICE_SCHEMA:-coppice}".dead_jobs;
DROP TRIGGER IF EXISTS require_archive ON "${COPPICE_SCHEMA:-coppice}".audit;
DROP TRIGGER IF EXISTS set_archive_after ON "${COPPICE_SCHEMA:-coppice}".queues;
DROP TRIGGER IF EXISTS keep_settings ON "${COPPICE_SCHEMA:-coppice}".queues;
DROP TRIGGER IF EXISTS lock_for_rescue ON "${COPPICE_SCHEMA:-coppice}".jobs;
DROP TRIGGER IF EXISTS undo_job_waits ON "${COPPICE_SCHEMA:-coppice}".failures;
DROP TRIGGER IF EXISTS tree_rerun ON "${COPPICE_SCHEMA:-coppice}".audit;
DROP TRIGGER IF EXISTS guard_schedule ON "${COPPICE_SCHEMA:-coppice}".schedules;
DROP TRIGGER IF EXISTS note_outdated_scheduler ON "${COPPICE_SCHEMA:-coppice}".schedules;
DROP TRIGGER IF EXISTS refuse_leased_run ON "${COPPICE_SCHEMA:-coppice}".workers;
DROP TRIGGER IF EXISTS run_dismissed ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs;
DROP TRIGGER IF EXISTS run_undismissed ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs;
DROP TRIGGER IF EXISTS follow_schedule ON "${COPPICE_SCHEMA:-coppice}".schedules;
DROP TRIGGER IF EXISTS require_schema ON "${COPPICE_SCHEMA:-coppice}".schedules;
DROP TRIGGER IF EXISTS note_older_schema ON "${COPPICE_SCHEMA:-coppice}".schedules;
DROP TRIGGER IF EXISTS suspend_deadlines ON "${COPPICE_SCHEMA:-coppice}".schedule_waits;
DROP TRIGGER IF EXISTS start_deadlines ON "${COPPICE_SCHEMA:-coppice}".schedule_waits;
DROP TRIGGER IF EXISTS bulk_rerun ON "${COPPICE_SCHEMA:-coppice}".reruns;
DROP TRIGGER IF EXISTS follow_older_scheduler ON "${COPPICE_SCHEMA:-coppice}".schedule_runs;
DROP TRIGGER IF EXISTS repeat_planned ON "${COPPICE_SCHEMA:-coppice}".need_repeats;
DROP TRIGGER IF EXISTS repeat_ended ON "${COPPICE_SCHEMA:-coppice}".need_repeats;
DROP TRIGGER IF EXISTS run_forgotten ON "${COPPICE_SCHEMA:-coppice}".period_runs;
DROP TRIGGER IF EXISTS repair_ended ON "${COPPICE_SCHEMA:-coppice}".rerun_bulks;
DROP TRIGGER IF EXISTS repair_deleted ON "${COPPICE_SCHEMA:-coppice}".rerun_bulks;
DROP TRIGGER IF EXISTS signal_before_needs ON "${COPPICE_SCHEMA:-coppice}".audit;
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

-- An operation that some releases had to leave alone owed 1e9 seconds of its pace. If it had no pace, it got one: above 1,000,000,
-- or exactly that if it needed a schema after 76.
UPDATE "${COPPICE_SCHEMA:-coppice}".bulks SET
  pace = CASE WHEN pace < CASE WHEN needs_schema > 76 THEN 1000000 ELSE 1000001 END THEN pace END,
  tokens = tokens + CASE WHEN needs_schema IS NULL THEN withheld_tokens ELSE pace * 1e9 END
WHERE needs_schema IS NOT NULL OR withheld_tokens <> 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulks DROP withheld_tokens, DROP needs_schema;
UPDATE "${COPPICE_SCHEMA:-coppice}".job_bulks SET
  pace = CASE WHEN pace < CASE WHEN needs_schema > 76 THEN 1000000 ELSE 1000001 END THEN pace END,
  tokens = tokens + CASE WHEN needs_schema IS NULL THEN withheld_tokens ELSE pace * 1e9 END
WHERE needs_schema IS NOT NULL OR withheld_tokens <> 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks DROP withheld_tokens, DROP needs_schema;
UPDATE "${COPPICE_SCHEMA:-coppice}".rerun_bulks SET
  pace = CASE WHEN pace < CASE WHEN needs_schema > 76 THEN 1000000 ELSE 1000001 END THEN pace END,
  tokens = tokens + CASE WHEN needs_schema IS NULL THEN withheld_tokens ELSE pace * 1e9 END
WHERE needs_schema IS NOT NULL OR withheld_tokens <> 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".rerun_bulks DROP withheld_tokens, DROP needs_schema;

-- A filter or the options were under "guarded", beside a text that 0.1.0 could not decode. The other keys beside it stay, such as
-- the rules of causes. The values keep their text, and an unknown key stays too, so that it still fails to decode. The keys
-- "variants" and "skips_rejections" were only further guards.
UPDATE "${COPPICE_SCHEMA:-coppice}".bulks SET filter = (
  SELECT json_object_agg(key, value) FROM (
    SELECT * FROM json_each(coalesce(filter -> 'guarded', filter)) WHERE key <> 'variants'
    UNION ALL SELECT * FROM json_each(filter) WHERE filter -> 'guarded' IS NOT NULL AND key NOT IN ('guarded', 'failed_after', 'queue')) f)
WHERE coalesce(filter -> 'guarded', filter -> 'variants') IS NOT NULL;
UPDATE "${COPPICE_SCHEMA:-coppice}".bulks SET options = (
  SELECT coalesce(json_object_agg(key, value), '{}') FROM (
    SELECT * FROM json_each(coalesce(options -> 'guarded', options)) WHERE key <> 'skips_rejections'
    UNION ALL SELECT * FROM json_each(options) WHERE options -> 'guarded' IS NOT NULL AND key NOT IN ('guarded', 'only')) o)
WHERE coalesce(options -> 'guarded', options -> 'skips_rejections') IS NOT NULL;

-- A count by 0.2.0 left these two as they were.
UPDATE "${COPPICE_SCHEMA:-coppice}".bulk_outcomes SET awaiting = 0, signals = '' WHERE awaiting_at IS DISTINCT FROM counted_at;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulk_outcomes DROP created_before, DROP awaiting_at;

-- A queue that requires archiving had a retention of 36,500 days, and its real one in archive_after.
UPDATE "${COPPICE_SCHEMA:-coppice}".queues SET dead_retention = archive_after WHERE archive_after IS NOT NULL;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues DROP archive_after;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".passes DROP stores_retention, DROP program_version;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers DROP knows_run_leases;
DROP TABLE "${COPPICE_SCHEMA:-coppice}".archived_jobs;

-- (end of: bulk operations and retention.)


-- Workers and schedules.

-- A worker of an earlier release writes reads_inputs, and its scheduler writes needs_schema, so neither can work from here on.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers DROP reads_inputs, DROP checks_once, ADD file_mistakes text[];
-- Its reaper may wake in the middle of a pass, after it has checked the version. Its rescue begins by reading lost_jobs.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers RENAME lost_jobs TO running_at_death;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules DROP needs_schema, DROP outdated_program, DROP outdated_at;

-- Release 0.5.0 may have left a step waiting for a period that never existed, because its schedule's expression has changed since.
-- A check resolves the needs of such steps again.
INSERT INTO "${COPPICE_SCHEMA:-coppice}".need_checks (upstream)
SELECT DISTINCT e.upstream FROM "${COPPICE_SCHEMA:-coppice}".need_steps s
JOIN "${COPPICE_SCHEMA:-coppice}".need_edges e ON e.job_id = s.job_id
JOIN "${COPPICE_SCHEMA:-coppice}".schedules c ON c.name = e.upstream
WHERE s.waiting_since IS NOT NULL AND e.tick <= nullif(c.updated_at, c.created_at) + c.clock_offset_us * interval '1 microsecond'
  AND NOT EXISTS (SELECT FROM "${COPPICE_SCHEMA:-coppice}".periods p
    WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind));

-- (end of: workers and schedules.)


-- Blocked jobs.

DROP INDEX "${COPPICE_SCHEMA:-coppice}".jobs_unsealed;
DROP INDEX "${COPPICE_SCHEMA:-coppice}".jobs_blocked;
DROP INDEX "${COPPICE_SCHEMA:-coppice}".jobs_group_blocked;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD blocked_on text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD blocked_on text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs ADD blocked_on text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD blocked_on text COLLATE "C";

-- A seal deadline after 2200 meant blocked, and one of 3,650 days that a signal step has no timeout. Up to 2210, a live job waited only for the
-- decryption of its condition, or else for older workers to stop. The end of this migration starts the latter.
UPDATE "${COPPICE_SCHEMA:-coppice}".jobs SET seal_by = NULL, blocked_on = CASE WHEN sealed OR seal_by < '2200-01-01Z' THEN NULL
  WHEN seal_by > '2210-01-01Z' OR closing IS NOT NULL THEN 'dependencies' WHEN waits_for IS NULL THEN 'upgrade' ELSE 'decryption' END
WHERE seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z'
  OR kind = 'coppice.signal' AND skip_on_timeout IS NOT TRUE AND isfinite(seal_by) AND seal_by >= greatest(created_at, age_from) + interval '3649 days';
UPDATE "${COPPICE_SCHEMA:-coppice}".dead_jobs SET seal_by = NULL, blocked_on = CASE WHEN NOT sealed AND seal_by >= '2200-01-01Z' THEN 'dependencies' END
WHERE seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z'
  OR kind = 'coppice.signal' AND skip_on_timeout IS NOT TRUE AND isfinite(seal_by) AND seal_by >= greatest(created_at, age_from) + interval '3649 days';
UPDATE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs SET seal_by = NULL, blocked_on = CASE WHEN NOT sealed AND seal_by >= '2200-01-01Z' THEN 'dependencies' END
WHERE seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z'
  OR kind = 'coppice.signal' AND skip_on_timeout IS NOT TRUE AND isfinite(seal_by) AND seal_by >= greatest(created_at, age_from) + interval '3649 days';
-- Reruns read from the history whether a job was blocked.
UPDATE "${COPPICE_SCHEMA:-coppice}".history SET seal_by = NULL, blocked_on = CASE WHEN NOT sealed AND seal_by >= '2200-01-01Z' THEN 'dependencies' END
WHERE seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z'
  OR kind = 'coppice.signal' AND skip_on_timeout IS NOT TRUE AND isfinite(seal_by) AND seal_by >= greatest(created_at, age_from) + interval '3649 days';

ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs
  ADD CONSTRAINT jobs_blocked_on CHECK (blocked_on IS NULL OR NOT sealed AND seal_by IS NULL),
  ADD CONSTRAINT jobs_program_too_old_for_dependencies CHECK (seal_by NOT BETWEEN '2200-01-01Z' AND '9999-01-01Z');
CREATE INDEX jobs_unsealed ON "${COPPICE_SCHEMA:-coppice}".jobs (blocked_on, seal_by)
  WHERE NOT sealed AND closing IS NULL;
CREATE INDEX jobs_blocked ON "${COPPICE_SCHEMA:-coppice}".jobs
  ((coalesce(parent_id, 0)), (coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C"))
  WHERE blocked_on IS NOT NULL AND num_nulls(closing) = 1;
CREATE INDEX jobs_group_blocked ON "${COPPICE_SCHEMA:-coppice}".jobs (group_key, root_id, id)
  WHERE group_key IS NOT NULL AND blocked_on IS NOT NULL AND strpos(meta::text, '"coppice.open_ms"') = 0;

-- Only the beginning of its error showed that a cancelled job was dismissed.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD dismissed boolean;
UPDATE "${COPPICE_SCHEMA:-coppice}".history SET dismissed = true WHERE state = 'cancelled' AND starts_with(error, 'dismissed: ');
-- A retention of 3,650 days kept its row from the purge.
UPDATE "${COPPICE_SCHEMA:-coppice}".history h SET dismissed = true, keep_ms = d.keep_ms
FROM "${COPPICE_SCHEMA:-coppice}".dismissed_jobs d WHERE h.id = d.id;

-- (end of: blocked jobs.)

-- Once-only work.

-- Release 0.6.0 took any ordinary error to mean that the work had not happened, although a connection may break after the bank has paid.
-- Such a dead letter becomes undecided, and the record of its work interrupted, so that other jobs for that work ask too. A row's record
-- has a hash in place of its job, so all open records of a run's rows name the first row that failed.
WITH failed AS (
  UPDATE "${COPPICE_SCHEMA:-coppice}".dead_jobs SET effect = 'coppice.once'
  WHERE once_ms IS NOT NULL AND effect IS NULL AND round = 0 AND attempt > 0 AND reason NOT IN ('undecodable', 'lost')
  RETURNING id, root_id, once_key,
    CASE WHEN parent_id IS NULL THEN '' WHEN parent_id = root_id AND parent_round IS NULL THEN child_key END AS step
), keyed AS (
  UPDATE "${COPPICE_SCHEMA:-coppice}".once_work w SET begun_by = f.id, begun_at = now(), interrupted_at = now(), due_at = greatest(w.due_at, now() + interval '30 days')
  FROM failed f WHERE (w.name, w.schedule, w.period) = (f.once_key, '', '') AND w.begun_by IS NULL AND w.done_by IS NULL
), in_runs AS (
  SELECT coalesce(r.original_id, f.root_id) AS original_id, f.step, min(f.id) AS id
  FROM failed f LEFT JOIN "${COPPICE_SCHEMA:-coppice}".reruns r ON r.root_id = f.root_id WHERE f.once_key IS NULL GROUP BY 1, 2
)
UPDATE "${COPPICE_SCHEMA:-coppice}".once_work w SET begun_by = f.id, begun_at = now(), interrupted_at = now(), due_at = greatest(w.due_at, now() + interval '30 days')
FROM in_runs f WHERE w.original_id = f.original_id AND f.step IS NOT DISTINCT FROM CASE WHEN w.item = '' THEN w.name END
  AND w.begun_by IS NULL AND w.done_by IS NULL AND NOT starts_with(w.item, 'rows of tree '); -- a comparison of rows is no work

-- A job that waits for another attempt still has its record, and asks when it starts.
UPDATE "${COPPICE_SCHEMA:-coppice}".once_work w SET interrupted_at = now(), due_at = greatest(w.due_at, now() + interval '30 days')
FROM "${COPPICE_SCHEMA:-coppice}".jobs j WHERE j.id = w.begun_by AND w.interrupted_at IS NULL AND j.effect IS NULL AND j.attempt > (j.state = 'running')::integer;

-- (end of: once-only work.)


-- Facts that statements record.

-- Since migration 125, period_steps.conditions and period_steps.unrepaired say what these columns did.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_steps DROP COLUMN dead_dependencies, DROP COLUMN dead_conditions,
  ADD lacking boolean NOT NULL DEFAULT false;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".need_edges DROP COLUMN unrepaired;

-- A retried job remembers its dedup key, and a parent that it has fanned out in its handler's transaction.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD dropped_key text COLLATE "C", ADD fanned_out_in_tx boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD dropped_key text COLLATE "C", ADD fanned_out_in_tx boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD fanned_out_in_tx boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs ADD fanned_out_in_tx boolean;

-- A paged job records whether another page follows, and the ratio that applies to each.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD more_pages boolean, ADD page_ratio real;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD more_pages boolean, ADD page_ratio real;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD more_pages boolean, ADD page_ratio real;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs ADD more_pages boolean, ADD page_ratio real;
CREATE INDEX jobs_paging ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id) WHERE more_pages;

-- A row with several steps can fail when nothing else of it can run.
CREATE INDEX jobs_failing ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id) WHERE on_dead = 'fail_last' AND dead > 0 AND closing IS NULL;

-- A local run can find the once-only work of a step that was renamed.
CREATE INDEX once_work_local ON "${COPPICE_SCHEMA:-coppice}".once_work (schedule, period, name) WHERE starts_with(run, 'local ');

-- A service can declare limits.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".declared_limits (
  key      text COLLATE "C" NOT NULL,
  declared jsonb NOT NULL,
  CONSTRAINT declared_limits_pkey PRIMARY KEY (key)
);

-- The dead letters of the tree that a bulk retry is restoring in parts. The last part deletes the list.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_parts (
  bulk_id  bigint  NOT NULL,
  place    integer NOT NULL, -- in the order of their return
  job_id   bigint  NOT NULL,
  selected boolean NOT NULL, -- false: it only returns with its tree
  CONSTRAINT bulk_parts_pkey PRIMARY KEY (bulk_id, place)
);

-- The finalizers that such a retry holds until its last part, because they tolerate dead children and would not wait for them.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_holds (
  job_id  bigint NOT NULL,
  bulk_id bigint NOT NULL,
  CONSTRAINT bulk_holds_pkey PRIMARY KEY (job_id, bulk_id)
);

-- The trees of which such a retry has restored some parts, but not the last. They are still in progress, even if none of their jobs can run.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_trees (
  root_id bigint NOT NULL,
  bulk_id bigint NOT NULL,
  CONSTRAINT bulk_trees_pkey PRIMARY KEY (root_id, bulk_id)
);

-- Whether a dead letter still needs the record of a once-only completion.
CREATE INDEX dead_jobs_once ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (once_key, created_at) WHERE once_key IS NOT NULL;

-- A dead letter can return from an archive. The primary key is built again, so that it remains newer than dead_jobs_due.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD imported_at timestamptz;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs ADD imported_at timestamptz;
DROP INDEX "${COPPICE_SCHEMA:-coppice}".dead_jobs_due;
CREATE INDEX dead_jobs_due ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (queue, (coalesce(imported_at, failed_at)), id) WHERE NOT kept;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs DROP CONSTRAINT dead_jobs_pkey, ADD CONSTRAINT dead_jobs_pkey PRIMARY KEY (id);

-- The jobs that an operator has exempted from retention. Unlike dead_jobs.kept, a row outlasts a retry.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".keeps (
  job_id bigint NOT NULL,
  due_at timestamptz NOT NULL DEFAULT now() + interval '1 day', -- when a reaper next checks whether the job is gone
  CONSTRAINT keeps_pkey PRIMARY KEY (job_id)
);

CREATE INDEX keeps_due ON "${COPPICE_SCHEMA:-coppice}".keeps (due_at);

INSERT INTO "${COPPICE_SCHEMA:-coppice}".keeps (job_id)
SELECT id FROM "${COPPICE_SCHEMA:-coppice}".dead_jobs WHERE kept UNION SELECT id FROM "${COPPICE_SCHEMA:-coppice}".dismissed_jobs WHERE kept;

-- The jobs that were imported from an archive. A row stays, because the job may complete without a history, and the file be imported again.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".imported_records (
  id          bigint NOT NULL,      -- in its record; the dead letter may have got another
  created_at  timestamptz NOT NULL,
  imported_at timestamptz NOT NULL, -- the last time; only a record from after that is imported
  CONSTRAINT imported_records_pkey PRIMARY KEY (id, created_at)
);

-- The shares of a fair queue take turns under a limit.
CREATE INDEX jobs_limit_shares ON "${COPPICE_SCHEMA:-coppice}".jobs (limit_key, queue, priority,
  (coalesce(coalesce(-bulk_id, -1 - (hashtextextended(
    CASE WHEN strpos(meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(meta::text, 'u202') = 0 THEN meta
      ELSE regexp_replace(meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)),
    CASE WHEN parent_id IS NULL AND round = 0 THEN 0 ELSE root_id END)), run_at, id)
  WHERE limit_key IS NOT NULL AND parked AND NOT held AND NOT followed AND
  coalesce(coalesce(-bulk_id, -1 - (hashtextextended(
    CASE WHEN strpos(meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(meta::text, 'u202') = 0 THEN meta
      ELSE regexp_replace(meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)),
    CASE WHEN parent_id IS NULL AND round = 0 THEN 0 ELSE root_id END) IS NOT NULL;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".limits ADD COLUMN last_shares jsonb NOT NULL DEFAULT '{}';

-- Standalone jobs that are restored together share a row of the audit log.
CREATE INDEX audit_shared_restores ON "${COPPICE_SCHEMA:-coppice}".audit
  USING gist (int8range((detail #>> '{ids,0}')::bigint, (detail #>> '{ids,-1}')::bigint, '[]'))
  WHERE action = 'restore' AND root_id IS NULL;

-- Why a dead letter could not be compared with newer jobs.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulk_superseded ADD COLUMN obstacle text;
UPDATE "${COPPICE_SCHEMA:-coppice}".bulk_superseded SET obstacle = 'own_value' WHERE newer_id IS NULL;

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
      AND t.relname IN ('selected_trees', 'archive_batches', 'declared_limits', 'bulk_parts', 'bulk_holds', 'bulk_trees', 'imported_records',
        'keeps')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- Large args are compressed with lz4, if the server has it. Stored values stay as they are.
SELECT set_config('coppice.live_table', '"${COPPICE_SCHEMA:-coppice}".jobs', true),
  set_config('coppice.dead_table', '"${COPPICE_SCHEMA:-coppice}".dead_jobs', true);
-- +goose StatementBegin
DO $$$$ BEGIN
  IF (SELECT 'lz4' = ANY (enumvals) FROM pg_settings WHERE name = 'default_toast_compression') THEN
    EXECUTE format('ALTER TABLE %s ALTER args SET COMPRESSION lz4', current_setting('coppice.live_table'));
    EXECUTE format('ALTER TABLE %s ALTER args SET COMPRESSION lz4', current_setting('coppice.dead_table'));
  END IF;
END $$$$;
-- +goose StatementEnd

-- Generated from schema/ by make generate: the functions and triggers that are new, change or go.
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_moved;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_undone;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".require_archive;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".set_archive_after;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".lock_for_rescue;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_older_bulk;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".guard_schedule;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".refuse_leased_run;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._free_repeated_keys;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".require_schema;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".suspend_deadlines;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".start_deadlines;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_values;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_ticks;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_ticks;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_run;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_rerun;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_older_scheduler;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._periods_of;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._examine_edges;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".hold_undo_job;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._link_rerun;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".end_repeats;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_rerun;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_unrepaired;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._apply_once_steps;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_schedule;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_bulk_deaths() RETURNS trigger LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$
BEGIN
  IF EXISTS (SELECT FROM changed WHERE bulk_id IS NOT NULL) THEN
    EXECUTE format('INSERT INTO %I.bulk_deaths (bulk_id, jobs)
      SELECT c.bulk_id, count(*) FROM changed c JOIN %I.bulk_outcomes o ON o.bulk_id = c.bulk_id
      WHERE NOT o.final GROUP BY c.bulk_id', TG_TABLE_SCHEMA, TG_TABLE_SCHEMA);
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".write_completion() RETURNS trigger LANGUAGE plpgsql
  SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on
  SET enable_nestloop = on SET enable_hashjoin = off SET enable_mergejoin = off SET enable_sort = off
  SET max_parallel_workers_per_gather = 0 SET array_nulls = on SET timezone = 'UTC' SET datestyle = 'ISO, MDY' AS
-- +goose ENVSUB OFF
$$ DECLARE
  callers_path text := current_setting('search_path');
  own_path text := set_config('search_path', concat_ws(', ', 'pg_catalog', quote_ident(TG_TABLE_SCHEMA), 'pg_temp', nullif(callers_path, '')), true);
  path text;
  callers_role text := current_setting('role');
  -- A write finds its tables when it is opened, and runs when it is read, so the user's triggers see the caller's path.
  change refcursor;
  job record;
  parent record;
  finalizer record;
  woken text[];
  wakes jsonb := '{}';
BEGIN
  IF NEW.role <> callers_role THEN
    PERFORM set_config('role', NEW.role, true);
  END IF;
  IF TG_WHEN = 'BEFORE' AND NEW.parent_id IS NOT NULL THEN
    PERFORM pg_advisory_xact_lock(TG_RELID::integer, NEW.job_id::bit(32)::integer); -- waits for another completion of the job
  END IF;
  -- At other isolation levels, the caller expects a serialization failure now. It may also reuse a dedup key before the commit.
  -- If the deferred trigger did not fire, the caller's writes would commit without the job. The rescue lock keeps the fence valid.
  IF TG_WHEN = 'BEFORE' AND NEW.parent_id IS NOT NULL AND current_setting('transaction_isolation') LIKE 'read %'
    AND current_setting('session_replication_role') <> 'replica'
    AND pg_try_advisory_xact_lock_shared('jobs'::regclass::integer, ((NEW.worker_id << 8) | (NEW.job_id & 255))::bit(32)::integer) THEN
    SELECT claim_seq = NEW.claim_seq AND worker_id = NEW.worker_id AND dedup_key IS NULL
      AND round = 0 -- a restore below a finalizer would end its claim
      AND EXISTS (SELECT FROM pg_trigger WHERE tgrelid = TG_RELID AND tgname = 'write_completion_at_commit' AND tgenabled IN ('O', 'A'))
    INTO NEW.deferred FROM jobs WHERE id = NEW.job_id;
    IF NEW.deferred THEN
      NEW.role := callers_role;
      path := set_config('search_path', callers_path, true);
      RETURN NEW;
    END IF;
  ELSIF TG_WHEN = 'AFTER' THEN
    OPEN change FOR DELETE FROM completions WHERE job_id = NEW.job_id AND claim_seq = NEW.claim_seq RETURNING 1;
    path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
  END IF;

  IF NEW.parent_id IS NOT NULL THEN
    -- Each commit would wake all who wait for the row, so they queue for an advisory lock. Whoever has the row must not.
    PERFORM FROM jobs WHERE id = NEW.parent_id FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN
      PERFORM pg_advisory_xact_lock(TG_RELID::integer, id::bit(32)::integer) FROM jobs WHERE id = NEW.parent_id;
      PERFORM FROM jobs WHERE id = NEW.parent_id FOR UPDATE;
    END IF;
    IF NOT FOUND THEN
      PERFORM FROM jobs WHERE id = NEW.job_id FOR UPDATE;
      PERFORM FROM dead_jobs WHERE id = NEW.parent_id FOR UPDATE;
    END IF;
  END IF;

  OPEN change FOR WITH removed AS (
    DELETE FROM jobs WHERE id = NEW.job_id AND claim_seq = NEW.claim_seq AND worker_id + 0 = NEW.worker_id RETURNING *
  ), archived AS (
    INSERT INTO history (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
      deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
      pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
      tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
      hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
      once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio, app_version,
      tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, dedup_key, state, result, finished_at)
    SELECT id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
      deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
      pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
      tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
      hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, nullif(effect, 'coppice.once'), tags,
      CASE WHEN strpos(meta::text, '"coppice.early.') > 0
        THEN regexp_replace(meta::text, E'(?<=[{,])("coppice[.]early[.](?:[^"\\\\]|\\\\.)*"):"(?:[^"\\\\]|\\\\.)*",', '', 'g')::json ELSE meta END,
      once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio, NEW.app_version,
      tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, dedup_key, 'completed', NEW.result, statement_timestamp()
    FROM removed WHERE NEW.keep
  ) SELECT id, root_id, parent_id, round, parent_round, queue, kind, child_key, group_key, limit_key, tree_limit, followed, awaited FROM removed;
  path := set_config('search_path', callers_path, true); FETCH change INTO job; CLOSE change; path := set_config('search_path', own_path, true);
  IF NOT FOUND THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('coppice: the claim was lost, so job %s is not completed', NEW.job_id);
  END IF;
  IF job.round > 0 THEN
    OPEN change FOR DELETE FROM results WHERE parent_id = job.id RETURNING 1;
    path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
  END IF;
  IF job.followed OR job.limit_key IS NOT NULL THEN
    OPEN change FOR INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
    VALUES (job.queue, ARRAY[job.group_key], ARRAY[job.limit_key], CASE WHEN job.tree_limit IS NOT NULL THEN ARRAY[job.root_id] END) RETURNING 1;
    path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
  END IF;
  IF job.awaited THEN
    wakes := jsonb_build_object('awaited', ARRAY[job.id]);
  END IF;

  IF job.parent_id IS NOT NULL THEN
    IF job.child_key IS NOT NULL THEN
      SELECT array_agg(DISTINCT queue) INTO woken FROM (
        SELECT queue FROM jobs WHERE coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = job.child_key
          AND (blocked_on IS NOT NULL) AND num_nulls(closing) = 1
          AND coalesce(parent_id, 0) = job.parent_id OFFSET 0) d;
    END IF;
    OPEN change FOR UPDATE jobs SET pending = pending - 1, completed = completed + 1 WHERE id = job.parent_id RETURNING pending, closing;
    path := set_config('search_path', callers_path, true); FETCH change INTO parent; CLOSE change; path := set_config('search_path', own_path, true);
    IF NOT FOUND THEN
      OPEN change FOR UPDATE dead_jobs SET pending = pending - 1, completed = completed + 1 WHERE id = job.parent_id RETURNING 1;
      path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
    ELSIF parent.pending = 0 AND parent.closing IS NOT NULL THEN
      wakes := wakes || jsonb_build_object('terminating', ARRAY[job.root_id]);
    ELSIF parent.pending = 0 THEN
      OPEN change FOR UPDATE jobs SET state = CASE WHEN run_at > statement_timestamp() THEN 'scheduled' ELSE 'ready' END
      WHERE id = job.parent_id AND state || '' = 'waiting' AND sealed AND (dead = 0 OR on_dead = 'proceed' OR dead <= tolerate_count
        OR (dead::float8 / greatest(completed + cancelled + removed + dead, 1))::real <= tolerate_ratio)
      RETURNING id, state, queue, priority, run_at;
      path := set_config('search_path', callers_path, true); FETCH change INTO finalizer; CLOSE change; path := set_config('search_path', own_path, true);
      IF FOUND THEN
        woken := woken || finalizer.queue;
      END IF;
      IF finalizer.state = 'ready' THEN
        wakes := wakes || jsonb_build_object('ready', ARRAY[finalizer.id], 'queues', ARRAY[finalizer.queue],
          'priorities', ARRAY[finalizer.priority], 'times', ARRAY[finalizer.run_at]);
      END IF;
    END IF;
    IF NEW.result IS NOT NULL OR job.child_key IS NOT NULL THEN
      OPEN change FOR INSERT INTO results (parent_id, child_id, round, kind, child_key, value, outcome)
      VALUES (job.parent_id, job.id, coalesce(job.parent_round, 1), job.kind, job.child_key, NEW.result,
        CASE WHEN job.child_key IS NOT NULL THEN 'completed' END) RETURNING 1;
      path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
    END IF;
  END IF;

  IF wakes <> '{}' OR woken IS NOT NULL THEN
    OPEN change FOR INSERT INTO completions (job_id, claim_seq, worker_id, deferred, wake_ups)
    VALUES (NEW.job_id, NEW.claim_seq, NEW.worker_id, false, wakes || jsonb_build_object('woken', woken)) RETURNING 1;
    path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
  END IF;
  IF NEW.role <> callers_role THEN
    PERFORM set_config('role', callers_role, true);
  END IF;
  path := set_config('search_path', callers_path, true);
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  completed boolean;
  did_work boolean; -- it is known not to have skipped itself
  path bigint[];
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- no search_path can hold that name
    RETURN NULL;
  ELSIF OLD.once_ms IS NOT NULL THEN
    IF OLD.steps::text <> '{}' AND starts_with(OLD.effect, 'coppice.once') IS NOT TRUE THEN
      UPDATE once_work SET interrupted_at = clock_timestamp(), due_at = now() + greatest(once_ms * interval '1 millisecond', interval '30 days')
      WHERE begun_by = OLD.id AND interrupted_at IS NULL;
    END IF;
    setting := _end_once_work(OLD.id, OLD.root_id, OLD.effect); -- an assignment is cheaper than PERFORM, which runs a query
  END IF;
  IF OLD.state <> 'running' OR num_nulls(coalesce(OLD.dedup_key, OLD.dropped_key), OLD.dedup_ms) > 0 THEN
    RETURN NULL;
  END IF;
  SELECT state = 'completed', NOT skipped INTO completed, did_work FROM history WHERE id = OLD.id AND finished_at IN (now(), statement_timestamp());
  IF NOT FOUND THEN
    completed := OLD.closing IS NULL AND NOT EXISTS (SELECT FROM dead_jobs WHERE id = OLD.id)
      AND (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.root_id) IS NOT TRUE;
    did_work := (SELECT outcome = 'completed' OR value IS NOT NULL FROM results WHERE parent_id = OLD.parent_id AND child_id = OLD.id);
  END IF;
  IF completed THEN
    IF OLD.parent_id IS NOT NULL THEN
      WITH RECURSIVE above (id, parent_id, parent_round) AS (
        SELECT OLD.id, OLD.parent_id, OLD.parent_round
        UNION ALL SELECT j.* FROM above a CROSS JOIN LATERAL (SELECT id, parent_id, parent_round FROM jobs WHERE id = a.parent_id OFFSET 0) j)
      SELECT array_agg(id) INTO path FROM above HAVING max(parent_round) > 0;
    END IF;
    INSERT INTO kept_keys (dedup_key, job_id, root_id, fan_out_path, expires_at, worked_at)
    VALUES (coalesce(OLD.dedup_key, OLD.dropped_key), OLD.id, OLD.root_id, path, clock_timestamp() + OLD.dedup_ms * interval '1 millisecond',
      CASE WHEN did_work THEN statement_timestamp() END)
    ON CONFLICT (dedup_key)
    DO UPDATE SET job_id = excluded.job_id, root_id = excluded.root_id, fan_out_path = excluded.fan_out_path, expires_at = excluded.expires_at,
      worked_at = excluded.worked_at;
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".free_repeated_keys(schema_name text, original bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  runs bigint[] := ARRAY(SELECT root_id FROM reruns WHERE original_id = original);
BEGIN
  IF NOT EXISTS (SELECT FROM kept_keys WHERE root_id = ANY (runs) AND fan_out_path IS NOT NULL) THEN
    RETURN;
  END IF;
  WITH RECURSIVE reused (source, dedup_key) AS (
    SELECT meta ->> 'coppice.reused_from', dedup_key FROM history WHERE root_id = new_root AND parent_id IS NOT NULL
    UNION SELECT h.meta ->> 'coppice.reused_from', h.dedup_key FROM reused r
    CROSS JOIN LATERAL (SELECT meta, dedup_key FROM history WHERE id = substring(r.source FROM '^[0-9]{1,18}$')::bigint LIMIT 1) h
  ), marked AS ( -- a window, because a join could become quadratic
    SELECT dedup_key, bool_or(is_reused) OVER (PARTITION BY job) AS stays FROM (
      SELECT unnest(fan_out_path)::text, dedup_key, false FROM kept_keys WHERE root_id = ANY (runs)
      UNION ALL SELECT source, dedup_key, true FROM reused) u (job, dedup_key, is_reused)
  )
  DELETE FROM kept_keys WHERE dedup_key = ANY (ARRAY(SELECT dedup_key FROM marked GROUP BY dedup_key HAVING NOT bool_or(stays)))
    AND (root_id = ANY (runs) AND expires_at > clock_timestamp()) IS TRUE;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".free_repeated_keys TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".note_refused_inserts(keys text[], in_schema "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$user' THEN
    INSERT INTO audit (root_id, job_id, action, queue, actor) SELECT j.root_id, j.id, 'refuse_insert', j.queue, 'coppice' FROM jobs j
    CROSS JOIN LATERAL (SELECT min(stalled_at) AS at FROM jobs
      WHERE root_id = j.root_id AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL) stalled
    WHERE j.dedup_key = ANY (keys COLLATE "C") AND j.state = 'waiting' AND j.closing IS NULL AND stalled.at IS NOT NULL
      AND (SELECT bool_or(job_id = j.id AND action = 'refuse_insert' AND at >= stalled.at) FROM audit WHERE root_id = j.root_id) IS NOT TRUE;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".note_refused_inserts TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".unmet_dependents(schema_name text, parent bigint, keys text[], kinds text[], restored bigint[])
RETURNS TABLE (job bigint, job_kind text, lacks text) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  dependents jsonb; -- by the key of the dependency
BEGIN
  SELECT jsonb_object_agg(e.key, e.list) INTO dependents FROM (
    SELECT k.key, jsonb_agg(j.dependent) AS list
    FROM (SELECT jsonb_build_array(id, child_key, kind, meta ->> 'coppice.on_missing') AS dependent, meta FROM (
      SELECT id, child_key, kind, meta FROM jobs
      WHERE coalesce(parent_id, 0) = parent AND blocked_on IS NOT NULL AND num_nulls(closing) = 1
      UNION ALL SELECT id, child_key, kind, meta FROM dead_jobs WHERE id = ANY (restored)) blocked
      OFFSET 0 -- or the metadata would be parsed again for each dependency
    ) j, json_array_elements_text((meta ->> 'coppice.after')::json) AS k(key) GROUP BY k.key) e;
  RETURN QUERY WITH RECURSIVE missing (id, key, kind, cause) AS (
    SELECT NULL::bigint, m.key COLLATE "C", m.kind COLLATE "C", NULL::text COLLATE "C" FROM (
      SELECT * FROM unnest(keys, kinds)
      UNION ALL
      SELECT k.key, r.kind FROM jsonb_object_keys(dependents) AS k(key)
      CROSS JOIN LATERAL (SELECT * FROM results WHERE parent_id = parent AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) r
      WHERE coalesce(r.outcome, child_outcome(schema_name, parent, r.child_id, r.value IS NOT NULL)) = 'cancelled') m(key, kind)
    UNION
    SELECT (d ->> 0)::bigint, d ->> 1, d ->> 2, m.key FROM missing m, jsonb_array_elements(dependents -> m.key) AS d
    WHERE d ->> 3 IS DISTINCT FROM 'proceed' OR m.kind = 'coppice.signal'
  ) SELECT id, min(kind), min(cause) FROM missing WHERE id IS NOT NULL GROUP BY id;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock(schema_name text, ids bigint[], parents bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  woken text[];
  skipped bigint[];
  sender text := coalesce(current_setting('coppice.sender', true), ''); -- which wakes its own workers for the given jobs
BEGIN
  IF parents <> '{}' THEN
    WITH marked AS (
      UPDATE jobs j SET closing = 'cancelled', closing_by = NULL,
        closing_why = format('job %s cannot run without its dependency %s, which left without completing', j.id, to_json(d.lacks))
      FROM (SELECT DISTINCT u.parent FROM unnest(parents) AS u(parent) WHERE coalesce(
        (SELECT cancelled + removed > 0 AND closing IS NULL FROM jobs WHERE id = u.parent), true)) p,
        unmet_dependents(schema_name, p.parent, NULL, NULL, NULL) d
      WHERE j.id = ANY (ARRAY[d.job]) RETURNING j.root_id, j.id, j.queue, j.closing_why
    ) INSERT INTO audit (root_id, job_id, action, queue, actor, reason) SELECT root_id, id, 'cancel', queue, 'coppice', closing_why FROM marked;
  END IF;
  WHILE ids <> '{}' LOOP
    WITH decided AS MATERIALIZED (
      SELECT j.id, k.remaining, j.fanned_out, (j.meta ->> 'coppice.open_ms')::bigint AS open_ms, CASE
        WHEN k.remaining IS NOT NULL OR coalesce((SELECT blocked_on IS NOT NULL OR closing IS NOT NULL FROM jobs WHERE id = j.parent_id),
          (SELECT blocked_on IS NOT NULL FROM dead_jobs WHERE id = j.parent_id), true) THEN 'wait'
        WHEN j.fanned_out THEN 'start'
        WHEN strpos(j.meta::text, '"coppice.if":') > 0 AND j.pending + j.dead = 0 AND conditions_hold(schema_name, j.parent_id, j.meta) IS NOT TRUE
          THEN CASE WHEN NOT conditions_hold(schema_name, j.parent_id, j.meta) THEN 'skip' ELSE 'evaluate' END
        WHEN strpos(j.meta::text, '"coppice.needs":') > 0 AND j.meta ->> 'coppice.needs' IS NOT NULL
          AND current_setting('coppice.releasing', true) IS DISTINCT FROM 'on' THEN 'wait' -- for release_needs
        ELSE 'start' END AS next
      FROM unnest(ids) AS u(id) CROSS JOIN LATERAL (
        SELECT *, strpos(meta::text, '"coppice.fanned_out":"' || id || '"') > 0 AS fanned_out FROM jobs WHERE id = u.id OFFSET 0) j
      LEFT JOIN LATERAL (SELECT a.key AS remaining FROM ( -- in an order that is unrelated to the one in which they end
          SELECT key FROM json_array_elements_text((j.meta ->> 'coppice.after')::json) AS a(key) ORDER BY hashtext(key) OFFSET 0) a
        WHERE CASE WHEN (SELECT true FROM results WHERE parent_id = j.parent_id AND child_key >= a.key AND child_key <= a.key
          ORDER BY child_key LIMIT 1) IS NULL THEN coalesce( -- with AND, the planner might search all three tables for every key
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 AND parent_id = root_id FROM dead_jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            (SELECT j.fanned_out OR strpos(j.meta::text, '"coppice.optional":') > 0) -- a subquery reads the metadata only once
            AND (SELECT true FROM jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE END
        LIMIT 1) k ON true
      WHERE blocked_on IS NOT NULL AND closing IS NULL
    ), waiting AS (
      UPDATE jobs j SET waits_for = CASE d.next WHEN 'evaluate' THEN (j.meta ->> 'coppice.if')::json ->> 0 ELSE d.remaining END,
        age_from = CASE WHEN d.next = 'evaluate' AND j.blocked_on <> 'decryption' THEN statement_timestamp() ELSE j.age_from END,
        blocked_on = CASE d.next WHEN 'evaluate' THEN 'decryption' ELSE 'dependencies' END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next <> 'start'
    ), started AS (
      UPDATE jobs j SET blocked_on = NULL, waits_for = NULL, claim_seq = j.claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(j.run_at, now()),
        round = CASE WHEN d.open_ms IS NOT NULL OR j.pending + j.dead > 0 THEN j.round ELSE 0 END, sealed = coalesce(d.open_ms, 0) = 0,
        meta = CASE WHEN d.fanned_out THEN replace(j.meta::text, '"coppice.open_ms":"0",', '')::json ELSE j.meta END,
        seal_by = CASE WHEN j.kind = 'coppice.signal' AND d.open_ms = 315360000000 THEN NULL -- tree.MaxDuration: no timeout
          ELSE statement_timestamp() + nullif(d.open_ms, 0) * interval '1 millisecond' END,
        state = CASE WHEN d.open_ms > 0 OR j.pending > 0 OR j.on_dead <> 'proceed' AND j.dead > j.tolerate_count
            AND (j.dead::float8 / greatest(j.completed + j.cancelled + j.removed + j.dead, 1))::real > j.tolerate_ratio THEN 'waiting'
          WHEN j.run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next = 'start' AND (j.closing IS NULL) IS TRUE
      RETURNING j.id, j.root_id, j.parent_id, j.meta, j.pending, j.queue, j.state
    ), used AS ( -- the dependent may leave no history
      UPDATE results SET used = true WHERE ctid = ANY (ARRAY(
        SELECT (SELECT ctid FROM results WHERE parent_id = s.parent_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1)
        FROM (SELECT * FROM started j WHERE coalesce( -- after a retry, which is audited, dead_jobs_tree is slow to search
            (SELECT true FROM audit WHERE root_id = j.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = j.root_id LIMIT 1)) OFFSET 0) s,
          json_array_elements_text((s.meta ->> 'coppice.after')::json) AS a(key))) AND used IS NULL
    ) SELECT array_agg(id) FILTER (WHERE pending > 0), array_agg(DISTINCT queue) FILTER (WHERE state <> 'waiting'),
      (SELECT array_agg(id) FROM decided WHERE next = 'skip') INTO parents, woken, skipped FROM started;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as _wake, which only its owner may call
    EXIT WHEN parents IS NULL AND skipped IS NULL;
    sender := '';
    ids := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND blocked_on IS NOT NULL AND num_nulls(closing) = 1 OFFSET 0) c);
    IF skipped IS NOT NULL THEN
      ids := ids || skip_steps(schema_name, skipped);
    END IF;
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock_after(schema_name text, parents bigint[], keys text[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  sender text := coalesce(current_setting('coppice.sender', true), '');
  ids bigint[];
  locations tid[]; -- of the steps of chains; the calling statement's snapshot keeps them from being reused
  woken text[];
BEGIN
  IF doubtful <> '{}' THEN
    doubtful := nullif(ARRAY(SELECT u.parent FROM unnest(doubtful) AS u(parent) WHERE (
      SELECT true FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND blocked_on IS NOT NULL AND num_nulls(closing) = 1 LIMIT 1)), '{}');
  END IF;
  SELECT array_agg(c.id), array_agg(c.ctid) FILTER (WHERE doubtful IS NULL AND c.has_one_dependency
    AND (SELECT closing IS NULL AND blocked_on IS NULL FROM jobs WHERE id = u.parent)
    AND coalesce((SELECT true FROM audit WHERE root_id = c.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = c.root_id LIMIT 1)) IS NULL)
  INTO ids, locations FROM unnest(parents, keys) AS u(parent, key) CROSS JOIN LATERAL (
    SELECT id, ctid, root_id, waits_for IS NULL AND strpos(meta ->> 'coppice.after', ',') = 0 AS has_one_dependency
    FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = u.key
      AND blocked_on IS NOT NULL AND num_nulls(closing) = 1 OFFSET 0) c;
  IF locations IS NOT NULL THEN
    WITH started AS (
      UPDATE jobs SET claim_seq = claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(run_at, now()), round = 0,
        sealed = true, blocked_on = NULL, state = CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      WHERE ctid = ANY (locations) AND (blocked_on IS NOT NULL AND closing IS NULL AND pending + dead = 0 AND strpos(meta::text, '"coppice.open_ms"') = 0
        AND strpos(meta::text, '"coppice.needs":') = 0 AND strpos(meta::text, '"coppice.if":') = 0) IS TRUE
      RETURNING id, queue
    ) SELECT ARRAY(SELECT unnest(ids) EXCEPT SELECT id FROM started), ARRAY(SELECT DISTINCT queue FROM started) INTO ids, woken;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as in unblock
  END IF;
  IF ids <> '{}' OR doubtful <> '{}' THEN
    PERFORM unblock(schema_name, ids, doubtful);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_dependencies() RETURNS trigger LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  ids bigint[];
  parents bigint[];
  keys text[];
BEGIN
  IF TG_TABLE_NAME = 'results' THEN
    SELECT array_agg(parent_id), array_agg(child_key),
      array_agg(DISTINCT parent_id) FILTER (WHERE value IS NULL AND coalesce(outcome, 'cancelled') = 'cancelled')
    INTO ids, keys, parents FROM changed WHERE child_key IS NOT NULL;
    IF ids IS NOT NULL AND TG_TABLE_SCHEMA <> '$user' THEN -- which no search_path can hold
      EXECUTE format('SELECT %I.unblock_after($1, $2, $3, $4)', TG_TABLE_SCHEMA) USING TG_TABLE_SCHEMA::text, ids, keys, parents;
    END IF;
  ELSE
    SELECT array_agg(id), array_agg(DISTINCT parent_id) INTO ids, parents FROM changed WHERE blocked_on IS NOT NULL;
    IF ids IS NOT NULL THEN
      EXECUTE format('SELECT %I.unblock($1, $2, $3)', TG_TABLE_SCHEMA) USING TG_TABLE_SCHEMA::text, ids, parents;
    END IF;
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".is_true_result(value json) RETURNS boolean
IMMUTABLE LANGUAGE sql AS
-- +goose ENVSUB OFF
$$ SELECT value::text COLLATE "C" !~* E'^\\s*(null|false|\\[\\s*\\]|\\{\\s*\\}|"( |\\\\[nrt])*(false|f|no|off)?( |\\\\[nrt])*")\\s*$' $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".skip_steps(schema_name text, ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  job bigint;
  step record;
  watchers bigint[] := '{}';
BEGIN
  FOREACH job IN ARRAY ids LOOP
    WITH removed AS (
      DELETE FROM jobs j WHERE id = job AND (closing IS NULL) IS TRUE RETURNING j, ARRAY(SELECT json_array_elements_text((meta ->> 'coppice.if')::json)) AS keys
    ) INSERT INTO history SELECT h.* FROM removed, json_populate_record(json_populate_record(NULL::history, to_json(j)), json_build_object(
      'state', 'completed', 'skipped', true, 'held', false, 'finished_at', statement_timestamp(), 'error', format(CASE cardinality(keys)
        WHEN 1 THEN 'skipped because the result of %s is empty or false' ELSE 'skipped because the results of %s are empty or false' END,
        array_to_string(keys, ', ')))) h
    RETURNING parent_id, parent_round, kind, child_key INTO step;
    CONTINUE WHEN NOT FOUND;
    UPDATE jobs SET pending = pending - 1, completed = completed + 1 WHERE id = step.parent_id;
    UPDATE dead_jobs SET pending = pending - 1, completed = completed + 1 WHERE id = step.parent_id;
    PERFORM finalize_run(schema_name, step.parent_id);
    INSERT INTO results (parent_id, child_id, round, kind, outcome) VALUES (step.parent_id, job, coalesce(step.parent_round, 1), step.kind, 'skipped');
    UPDATE results SET child_key = step.child_key WHERE parent_id = step.parent_id AND child_id = job;
    watchers := watchers || ARRAY(SELECT id FROM jobs
      WHERE coalesce(parent_id, 0) = step.parent_id AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = step.child_key
        AND blocked_on IS NOT NULL AND num_nulls(closing) = 1);
  END LOOP;
  RETURN watchers;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._block_restored_dependents(root bigint, step text) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  WITH RECURSIVE below AS (
    SELECT id, ARRAY[id] AS path, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN root AND root AND CASE
      WHEN sealed AND closing IS NULL AND state <> 'running' AND strpos(meta::text, '"coppice.after":') > 0
      THEN (meta ->> 'coppice.after')::jsonb ? step END
    UNION ALL
    SELECT c.id, b.path || c.id, c.pending, c.age_from FROM below b CROSS JOIN LATERAL (
      SELECT id, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN b.id AND b.id
        AND (sealed AND closing IS NULL AND state <> 'running' AND coalesce(meta::text, '') !~ '"coppice[.]open_ms":"[1-9]') IS TRUE OFFSET 0) c
    WHERE b.pending > 0
  ) UPDATE jobs SET state = 'waiting', blocked_on = 'dependencies', sealed = false, seal_by = NULL, round = greatest(round, 1),
    waits_for = CASE WHEN parent_id = root THEN step END,
    meta = CASE WHEN round = 0 OR strpos(meta::text, '"coppice.open_ms":') > 0 THEN coalesce(meta, '{}')
      WHEN strpos(meta::text, ':') > 0 THEN ('{"coppice.open_ms":"0",' || substr(meta::text, strpos(meta::text, '{') + 1))::json
      ELSE '{"coppice.open_ms":"0"}' END
  WHERE id = ANY (ARRAY(SELECT DISTINCT unnest(path) FROM below WHERE age_from = statement_timestamp()));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".live_dependencies(schema_name text, step bigint) RETURNS TABLE (job bigint, later boolean) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY WITH RECURSIVE needed AS (
    SELECT id AS dependent, id, parent_id FROM jobs
    WHERE id = ANY (ARRAY(SELECT unnest(job_path(schema_name, step)))) AND blocked_on IS NOT NULL
    UNION
    SELECT n.dependent, d.* FROM needed n,
      json_array_elements_text((SELECT meta ->> 'coppice.after' FROM jobs WHERE id = n.id)::json) AS k(key) CROSS JOIN LATERAL (
      SELECT id, parent_id FROM jobs
      WHERE parent_id = n.parent_id AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) d
  ) SELECT id, id > dependent FROM needed WHERE id <> dependent;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".is_behind_needs(schema_name text, step bigint) RETURNS boolean
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN EXISTS (SELECT FROM (SELECT unnest(job_path(schema_name, step)) UNION ALL SELECT job FROM live_dependencies(schema_name, step)) AS u(job)
    WHERE (SELECT blocked_on = 'dependencies' AND strpos(meta::text, '"coppice.needs":') > 0 FROM jobs WHERE id = u.job));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".next_in_group(schema_name text, blocked bigint) RETURNS bigint
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  most CONSTANT integer := 32; -- of the step's own tree: a claim calls this function for every job that it examines
  most_earlier CONSTANT integer := 256;
  step record;
  head record;
  behind bigint[];
  older boolean;
  last_path bigint[]; -- of the step, or of the last job in the tree that it depends on
  path bigint[];
  job bigint;
BEGIN
  SELECT root_id, group_key, strpos(meta::text, '"coppice.schedule":') > 0 AS scheduled INTO step FROM jobs WHERE id = blocked;
  IF step.scheduled AND is_behind_needs(schema_name, blocked) THEN
    SELECT root_id, id INTO head FROM jobs WHERE group_key = step.group_key AND state <> 'waiting'
    ORDER BY CASE WHEN state = 'running' THEN 0 ELSE id END LIMIT 1;
    SELECT id INTO job FROM (SELECT id FROM jobs
      WHERE group_key = step.group_key AND blocked_on IS NOT NULL AND strpos(meta::text, '"coppice.open_ms"') = 0
        AND (root_id, id) > (step.root_id, blocked) AND (root_id, id) < (head.root_id, head.id) ORDER BY root_id, id LIMIT most) later
    WHERE id < head.id AND NOT is_behind_needs(schema_name, id) LIMIT 1;
    RETURN CASE WHEN FOUND THEN next_in_group(schema_name, job) ELSE head.id END;
  END IF;
  SELECT array_agg(id ORDER BY tree, id), min(tree) < step.root_id INTO behind, older FROM (
    SELECT id, CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END AS tree FROM jobs
    WHERE group_key = step.group_key AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE
      AND CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END <= step.root_id
    ORDER BY 2, 1 LIMIT most + 1) j;
  IF behind IS NULL THEN
    RETURN blocked;
  ELSIF older THEN -- which is also true if the step's own tree is a failure job
    SELECT id INTO job FROM jobs
    WHERE group_key = step.group_key AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE
      AND CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END < step.root_id AND root_id <> step.root_id
    ORDER BY CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END, id LIMIT 1;
    IF FOUND THEN
      RETURN job;
    END IF;
  END IF;
  SELECT greatest(job_path(schema_name, blocked), max(job_path(schema_name, d.job))) INTO last_path
  FROM live_dependencies(schema_name, blocked) d WHERE d.later;
  IF cardinality(behind) > most THEN -- search the branches that may pass instead
    RETURN (WITH RECURSIVE earlier AS (
      SELECT c.* FROM generate_series(2, cardinality(last_path)) AS depth CROSS JOIN LATERAL (
        SELECT id, group_key, state, pending FROM jobs WHERE root_id = step.root_id AND parent_id >= last_path[depth - 1]
          AND (parent_id, id) < (last_path[depth - 1], last_path[depth] + (depth = cardinality(last_path))::integer) OFFSET 0) c
      UNION ALL
      SELECT c.* FROM earlier p CROSS JOIN LATERAL (
        SELECT id, group_key, state, pending FROM jobs WHERE root_id = step.root_id AND parent_id = p.id OFFSET 0) c WHERE p.pending > 0
    ) SELECT CASE WHEN count(*) > most_earlier THEN behind[1]
        ELSE coalesce(min(id) FILTER (WHERE group_key = step.group_key AND state <> 'waiting'), blocked) END
      FROM (SELECT * FROM earlier LIMIT most_earlier + 1) e);
  END IF;
  FOREACH job IN ARRAY behind LOOP
    path := job_path(schema_name, job);
    IF path[:cardinality(last_path)] <= last_path OR path[1] <> last_path[1] THEN
      RETURN job;
    END IF;
  END LOOP;
  RETURN blocked;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  gone text := 'SELECT $1, $2, $3'; -- a query for the parent, whether the child is a signal step, and what became of it
  parent bigint;
  step boolean := false;
  child text;
  sample bigint;
  restored boolean;
  optional boolean;
BEGIN
  CASE TG_ARGV[0]
  WHEN 'step' THEN
    parent := NEW.parent_id;
    step := NEW.kind = 'coppice.signal';
    child := format('job %s (%s), which was cancelled', NEW.id, NEW.kind);
  WHEN 'chain' THEN
    EXECUTE format($q$SELECT sealed AND cancelled = 1 AND pending + completed + removed + dead = 0 FROM %1$I.jobs WHERE id = $1
      UNION ALL SELECT sealed AND cancelled = 1 AND pending + completed + removed + dead = 0 FROM %1$I.dead_jobs WHERE id = $1$q$,
      TG_TABLE_SCHEMA) INTO step USING OLD.parent_id;
    IF step IS NOT TRUE THEN
      RETURN NULL;
    END IF;
    parent := OLD.parent_id;
    child := format('job %s (%s), which was cancelled for a missing signal', OLD.id, OLD.kind);
  WHEN 'counted' THEN
    IF strpos(coalesce(NEW.meta::text, ''), 'coppice.on_missing') = 0 OR NEW.closing = 'cancelled' THEN
      RETURN NULL;
    END IF;
    IF OLD.parent_id IS NULL AND OLD.tolerate_count > 0 AND NEW.cancelled > OLD.cancelled THEN -- see follow_optional_steps
      EXECUTE format('SELECT cancelled = 0 FROM %I.%I WHERE id = $1', TG_TABLE_SCHEMA, TG_TABLE_NAME) INTO optional USING NEW.id;
    END IF;
    IF optional THEN
      RETURN NULL;
    END IF;
    parent := NEW.id;
    IF NEW.closing IS NULL AND NEW.closing_why IS NOT NULL THEN -- the statement has named the child
      child := NEW.closing_why;
    ELSE
      EXECUTE format($q$SELECT 'job ' || id || ' (' || kind || ')' FROM %I.history
        WHERE root_id = $1 AND parent_id = $2 AND state = 'cancelled' LIMIT 1$q$, TG_TABLE_SCHEMA) INTO child USING NEW.root_id, NEW.id;
    END IF;
    child := coalesce(child || ', which was cancelled', 'a child that left without completing');
  WHEN 'dead' THEN
    SELECT id INTO sample FROM changed WHERE parent_id IS NOT NULL OR cancelled + removed > 0 LIMIT 1;
    IF NOT FOUND THEN
      RETURN NULL;
    END IF;
    -- A statement restores either all of its rows or none.
    EXECUTE format('SELECT EXISTS (SELECT FROM %I.jobs WHERE id = $1)', TG_TABLE_SCHEMA) INTO restored USING sample;
    IF NOT restored THEN
      gone := $q$SELECT parent_id, kind = 'coppice.signal',
        format('job %s (%s), which died (%s) and was removed from the dead-letter queue', id, kind, reason) FROM changed
        WHERE (parent_id = root_id AND strpos(meta::text, '"coppice.optional":') > 0) IS NOT TRUE$q$;
    ELSIF EXISTS (SELECT FROM changed WHERE cancelled + removed > 0) THEN
      gone := $q$SELECT id, false, CASE WHEN cancelled > 0 THEN 'a child that was cancelled' END FROM changed WHERE cancelled + removed > 0$q$;
    ELSE
      RETURN NULL;
    END IF;
  END CASE;

  EXECUTE format($q$WITH gone (parent, step, child) AS (%2$s), decided AS MATERIALIZED (
      SELECT p.id, r.why, greatest(p.tolerate_count - u.used, 0) AS count_left,
        CASE WHEN p.tolerate_ratio = 1 THEN 1
          ELSE greatest(t.nearest - ((t.nearest / t.total)::real > p.tolerate_ratio)::integer - u.used, 0) / t.total END AS ratio_left,
        CASE WHEN k.known IS NOT NULL THEN p.meta ELSE ('{' || to_json('coppice.missing'::text)::text || ':' || to_json(r.why)::text
          || CASE WHEN g.steps > 0 THEN ',' || to_json('coppice.missing_step'::text)::text || ':"true"' ELSE '' END
          || CASE WHEN strpos(p.meta::text, ':') > 0 THEN ',' || substr(p.meta::text, strpos(p.meta::text, '{') + 1) ELSE '}' END)::json
        END AS meta
      FROM (SELECT parent, count(*) AS n, min(child) AS child, min(child) FILTER (WHERE step) AS step,
        count(*) FILTER (WHERE step) AS steps FROM gone GROUP BY parent) g
      CROSS JOIN LATERAL (
        SELECT id, root_id, parent_id, queue, meta, closing, on_dead, dead, tolerate_count, tolerate_ratio,
          pending + completed + cancelled + removed + dead AS children
        FROM %1$I.jobs WHERE id = g.parent
        UNION ALL
        SELECT id, root_id, parent_id, queue, meta, NULL, on_dead, dead, tolerate_count, tolerate_ratio,
          pending + completed + cancelled + removed + dead
        FROM %1$I.dead_jobs WHERE id = g.parent LIMIT 1) p
      CROSS JOIN LATERAL (SELECT CASE WHEN strpos(p.meta::text, 'coppice.missing') > 0 THEN p.meta ->> 'coppice.missing' END AS known) k
      CROSS JOIN LATERAL (SELECT CASE WHEN $4 AND p.parent_id = p.root_id AND p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"'
          AND (p.dead + g.n <= p.tolerate_count OR ((p.dead + g.n)::float8 / greatest(p.children, 1))::real <= p.tolerate_ratio)
        THEN starts_with(p.queue, 'coppice.run-') OR starts_with(coalesce((SELECT kind FROM %1$I.jobs WHERE id = p.root_id),
          (SELECT kind FROM %1$I.dead_jobs WHERE id = p.root_id)), 'pipeline:') END AS tolerated OFFSET 0) f
      CROSS JOIN LATERAL (SELECT CASE WHEN f.tolerated THEN g.n ELSE g.steps END AS used) u
      CROSS JOIN LATERAL (SELECT coalesce(k.known, 'job ' || p.id || ' cannot run without ' || CASE
        WHEN f.tolerated THEN NULL
        WHEN p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"' THEN g.child
        WHEN p.on_dead <> 'proceed' AND p.dead + g.n > p.tolerate_count
          AND ((p.dead + g.n)::float8 / greatest(p.children, 1))::real > p.tolerate_ratio THEN g.step END) AS why OFFSET 0) r
      CROSS JOIN LATERAL (SELECT greatest(p.children, 1) AS total, round(p.tolerate_ratio::float8 * p.children) AS nearest) t
      WHERE (r.why IS NOT NULL OR (u.used > 0 AND p.on_dead <> 'proceed')) AND p.closing IS DISTINCT FROM 'cancelled'
    ), tolerant_dead AS (
      UPDATE %1$I.dead_jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), tolerant_live AS (
      UPDATE %1$I.jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), dead AS (
      UPDATE %1$I.dead_jobs p SET meta = d.meta FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id])
    ), live AS (
      UPDATE %1$I.jobs p SET meta = d.meta, closing = coalesce(p.closing, CASE WHEN $5 AND p.on_dead = 'fail_last' THEN 'fail_fast' ELSE 'cancelled' END),
        closing_why = CASE WHEN p.closing IS NULL THEN d.why ELSE p.closing_why END,
        state = CASE WHEN p.state = 'running' THEN p.state ELSE 'waiting' END, parked = false
      FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id]) RETURNING p.root_id, p.id, p.queue, p.closing, d.why
    )
    INSERT INTO %1$I.audit (root_id, job_id, action, queue, actor, reason)
    SELECT root_id, id, 'cancel', queue, 'coppice', why FROM live WHERE closing = 'cancelled'$q$, TG_TABLE_SCHEMA, gone)
  USING parent, step, child, restored IS FALSE, restored IS TRUE;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._fail_tree(schema_name text, root bigint, root_meta json, how text, cause bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  reasons text[] := string_to_array(substring(root_meta::text FROM '[{,] *"coppice[.]on_failure_when": *"([a-z,]*)"'), ',');
  undo boolean := strpos(root_meta::text, '"coppice.on_failure_undoes":') > 0;
  job bigint;
BEGIN
  IF (how = ANY (reasons) OR undo AND how = 'dead' AND cause <> root AND 'stalled' = ANY (reasons)) IS NOT TRUE
    OR undo AND EXISTS (SELECT FROM reruns WHERE root_id = root AND skips_undo)
  THEN
    RETURN;
  END IF;
  -- If a tree is cancelled because its dead job was removed, it never recovered, and this is still the same failure.
  INSERT INTO failures AS f (root_id, reason, undoes) VALUES (root, how, undo) ON CONFLICT (root_id)
  DO UPDATE SET reason = how, retried = false, recovery = NULL, undoes = undo, job_id = NULL, error = NULL,
    repaired_by = NULL, kind = NULL, args = NULL, created_at = NULL
  WHERE f.retried OR f.recovery = 'completed' OR f.recovery = 'removed' AND strpos(root_meta::text, '"coppice.missing":') = 0;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  PERFORM _keep_params(root, kind, args, created_at) FROM (SELECT kind, args, created_at FROM jobs WHERE id = root
    UNION ALL SELECT kind, args, created_at FROM dead_jobs WHERE id = root LIMIT 1) r;
  BEGIN
    IF root_meta ->> '' IS NULL THEN
      RAISE 'it was given as metadata to an older release, which did not check its queues';
    END IF;
    job := (_insert_document((root_meta ->> 'coppice.on_failure') COLLATE "C", schema_name, true)).id;
    UPDATE jobs SET meta = _encode_meta(jsonb_strip_nulls(jsonb_build_object('coppice.share', root_meta ->> 'coppice.share'))
      || coalesce(meta::jsonb, '{}') || jsonb_build_object(
      'coppice.failed_tree', root::text, 'coppice.failure_reason', how, 'coppice.failed_job', cause::text))::json
    WHERE id = ANY (job || ARRAY(SELECT id FROM jobs WHERE root_id = job AND parent_id IS NOT NULL));
    UPDATE failures SET job_id = job WHERE root_id = root;
    INSERT INTO failure_jobs (job_id, root_id, undoes) VALUES (job, root, undo);
    IF undo THEN
      PERFORM hold_undo_job(schema_name, root, job);
      -- It may also reverse the once-only work that the tree has skipped (once_work_skipped).
      UPDATE once_work SET undo_in = root, undo_at = clock_timestamp() WHERE skipped_in = root;
    END IF;
  EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded OR plpgsql_error THEN
    UPDATE failures SET error = SQLERRM WHERE root_id = root;
    RAISE WARNING 'the failure job of tree % cannot be inserted: %', root, SQLERRM;
  END;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".refuse_undone(schema_name text, root bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '800ms'
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  job bigint := (SELECT CASE WHEN undoes AND NOT retried THEN job_id END FROM failures WHERE root_id = root FOR UPDATE);
BEGIN
  IF job IS NOT NULL AND (current_setting('coppice.allow_undone', true) IS DISTINCT FROM 'true'
    OR EXISTS (SELECT FROM jobs WHERE id = job) OR EXISTS (SELECT FROM dead_jobs WHERE id = job))
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('failure job %s undoes the work of tree %s; '
      'when it has ended, the tree can be retried with --allow-undone', job, root);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".refuse_undone TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".link_rerun(schema_name text, old_root bigint, new_root bigint, reuses boolean, undoes_reused boolean) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '800ms'
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  source record;
  other bigint;
  began timestamptz;
  failed bigint;
  is_undo boolean;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN;
  END IF;
  INSERT INTO reruns (root_id, original_id, work_id) VALUES (old_root, old_root, old_root) ON CONFLICT DO NOTHING;
  SELECT * INTO source FROM reruns WHERE root_id = old_root;
  PERFORM FROM reruns WHERE root_id = source.original_id FOR UPDATE;
  INSERT INTO reruns (root_id, original_id, work_id, skips_undo)
  VALUES (new_root, source.original_id, CASE WHEN reuses THEN source.work_id ELSE new_root END, reuses AND NOT undoes_reused)
  ON CONFLICT DO NOTHING;
  other := (SELECT original_id FROM reruns WHERE root_id = new_root);
  IF other <> source.original_id THEN
    UPDATE reruns SET original_id = least(other, source.original_id) WHERE original_id = greatest(other, source.original_id);
  END IF;
  other := least(other, source.original_id);
  PERFORM free_repeated_keys(schema_name, other, new_root);
  IF (SELECT tolerate_count > 0 FROM jobs WHERE id = new_root) THEN -- the old root may have tolerated its dead optional steps
    UPDATE jobs SET tolerate_count = 0 WHERE id = new_root AND EXISTS (SELECT FROM (
      SELECT meta FROM jobs WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root
      UNION ALL SELECT meta FROM history WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root) step
      WHERE strpos(step.meta::text, '"coppice.optional":') > 0);
  END IF;
  PERFORM record_rerun(schema_name, old_root, new_root);
  began := coalesce((SELECT original_at FROM reruns WHERE root_id = other), (SELECT created_at FROM history WHERE id = other LIMIT 1),
    (SELECT created_at FROM dead_jobs WHERE id = other), (SELECT created_at FROM jobs WHERE id = other));
  UPDATE reruns SET original_at = began WHERE original_id = other AND original_at IS DISTINCT FROM began;
  INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT new_root, root_id, undoes FROM failure_jobs WHERE job_id = old_root
  ON CONFLICT DO NOTHING RETURNING root_id INTO failed;
  UPDATE failures f SET job_id = new_root
  WHERE root_id = failed AND (SELECT r.original_id FROM reruns r WHERE r.root_id = f.job_id) = source.original_id
  RETURNING undoes INTO is_undo;
  IF is_undo THEN
    PERFORM hold_undo_job(schema_name, failed, new_root);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".link_rerun TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  t record;
  ended text;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  CASE TG_ARGV[0]
  WHEN 'died' THEN
    FOR t IN
      SELECT root_id, meta, closing_why, NULL::bigint[] AS parents FROM changed
      WHERE parent_id IS NULL AND imported_at IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0
      UNION ALL
      SELECT c.root_id, NULL, NULL, array_agg(c.parent_id) FROM (
        SELECT DISTINCT root_id, parent_id FROM changed WHERE parent_id IS NOT NULL AND imported_at IS NULL) c
      GROUP BY c.root_id HAVING strpos((SELECT meta FROM jobs WHERE id = c.root_id)::text, '"coppice.on_failure":') > 0
      ORDER BY 1
    LOOP
      IF t.parents IS NULL THEN
        PERFORM _fail_tree(schema_name, t.root_id, t.meta, 'dead',
          coalesce(substring(t.closing_why FROM '^job ([0-9]{1,18}) died$')::bigint, t.root_id));
      ELSE
        PERFORM _stall_tree(schema_name, parent) FROM unnest(t.parents) AS parent;
      END IF;
    END LOOP;
  WHEN 'sealed' THEN
    PERFORM _stall_tree(schema_name, NEW.id);
  WHEN 'left' THEN -- a running job may complete although it is being cancelled, or cancel itself
    ended := coalesce((SELECT state FROM dead_jobs WHERE id = OLD.id), (SELECT state FROM history WHERE id = OLD.id LIMIT 1), CASE
      WHEN OLD.parent_id IS NOT NULL OR OLD.closing = 'cancelled' AND OLD.state <> 'running'
        OR (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.id) THEN 'cancelled'
      WHEN OLD.closing IS NULL AND (OLD.state = 'running' OR OLD.kind = 'coppice.signal') THEN 'completed' ELSE 'unknown' END);
    IF OLD.parent_id IS NULL AND strpos(OLD.meta::text, '"coppice.rerun_of":') > 0 THEN
      PERFORM _end_rerun(OLD.id, ended);
    END IF;
    IF OLD.parent_id IS NOT NULL THEN -- a stalled branch
      PERFORM _recover_tree(OLD.root_id, 'removed') WHERE ended = 'cancelled';
    ELSIF strpos(OLD.meta::text, '"coppice.on_failure":') = 0 THEN
      PERFORM _end_undo(OLD.id, ended = 'completed' AND OLD.cancelled + OLD.removed = 0);
    ELSIF ended = 'cancelled' THEN
      PERFORM _fail_tree(schema_name, OLD.id, OLD.meta, 'cancelled', OLD.id)
      WHERE current_setting('coppice.replacing', true) IS DISTINCT FROM OLD.id::text;
      PERFORM _keep_params(OLD.id, OLD.kind, OLD.args, OLD.created_at);
    ELSIF ended = 'completed' THEN
      PERFORM _repair_failures(OLD.id);
    END IF;
  WHEN 'recovered' THEN
    IF NEW.completed > OLD.completed THEN
      PERFORM _recover_tree(NEW.root_id, 'completed');
    ELSIF NEW.stalled_at IS NULL THEN
      PERFORM _recover_tree(NEW.root_id, 'removed');
    END IF;
  WHEN 'restored' THEN -- a statement restores either all of its rows or none
    IF current_setting('coppice.completing', true) = 'true' THEN
      PERFORM _end_rerun(id, 'completed') FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.rerun_of":') > 0;
      PERFORM _end_undo(id, cancelled + removed = 0)
      FROM (SELECT * FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.failed_tree":') > 0 ORDER BY id) c;
      PERFORM _repair_failures(id)
      FROM (SELECT id FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0 ORDER BY id) c;
    END IF;
    FOR t IN
      SELECT c.root_id, f.undoes FROM (SELECT DISTINCT root_id FROM changed) c
      CROSS JOIN LATERAL (SELECT undoes FROM failures WHERE root_id = c.root_id OFFSET 0) f
      WHERE (SELECT true FROM failures ORDER BY root_id DESC LIMIT 1) AND (SELECT true FROM jobs WHERE id = (SELECT id FROM changed LIMIT 1))
      ORDER BY 1
    LOOP
      PERFORM refuse_undone(schema_name, t.root_id);
      UPDATE failures SET retried = true WHERE root_id = t.root_id -- all the parts of a tree are one retry
        AND current_setting('coppice.later_part', true) IS DISTINCT FROM 'true';
      IF NOT t.undoes AND current_setting('coppice.whole_trees', true) = 'true' THEN -- another branch may have stalled meanwhile
        PERFORM _stall_tree(schema_name, id) FROM jobs WHERE root_id = t.root_id AND state = 'waiting' AND stalled_at IS NOT NULL;
      END IF;
    END LOOP;
  END CASE;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".suspend_deadlines(schema_name text, schedule text, root bigint) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ BEGIN
  EXECUTE format($q$WITH limited AS MATERIALIZED (
      SELECT id, deadline_at - created_at AS deadline FROM %1$I.jobs
      WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
        AND (isfinite(deadline_at) AND closing IS NULL) IS TRUE FOR UPDATE SKIP LOCKED
    ), saved AS (
      INSERT INTO %1$I.lifted_deadlines (job_id, deadline) SELECT id, deadline FROM limited ON CONFLICT DO NOTHING
    ), lifted AS (
      UPDATE %1$I.jobs SET deadline_at = NULL WHERE id = ANY (ARRAY(SELECT id FROM limited))
    )
    UPDATE %1$I.schedule_waits SET deadline_jobs = deadline_jobs || ARRAY(SELECT id FROM limited)
    WHERE schedule = $1 COLLATE "C" AND root_id = $2 AND EXISTS (SELECT FROM limited)$q$, schema_name)
  USING schedule, root;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".suspend_deadlines TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".start_deadlines(schema_name text, root bigint, deadline_jobs bigint[]) RETURNS void
LANGUAGE plpgsql STRICT SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ BEGIN
  EXECUTE format($q$WITH locked AS MATERIALIZED (
      SELECT id FROM %1$I.jobs WHERE id = ANY ($1 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $1 AND parent_id IS NOT NULL))
      ORDER BY id FOR UPDATE
    )
    UPDATE %1$I.jobs j SET deadline_at = clock_timestamp() + (SELECT deadline FROM %1$I.lifted_deadlines WHERE job_id = j.id)
    WHERE id = ANY (ARRAY(SELECT id FROM locked INTERSECT SELECT unnest($2)))$q$, schema_name)
  USING root, deadline_jobs;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".start_deadlines TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".hold_undo_job(schema_name text, root bigint, job bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  its_schedule text;
BEGIN
  UPDATE schedule_waits SET root_id = job
  WHERE ctid = ANY (ARRAY(SELECT ctid FROM schedule_waits WHERE schedule > '' AND root_id = root LIMIT 1 FOR UPDATE SKIP LOCKED))
  RETURNING schedule INTO its_schedule;
  IF NOT FOUND THEN
    INSERT INTO schedule_waits (schedule, root_id) SELECT schedule, job FROM waiting_runs WHERE root_id = root AND idle
    ON CONFLICT DO NOTHING RETURNING schedule INTO its_schedule;
  END IF;
  IF its_schedule IS NOT NULL THEN
    UPDATE jobs SET held = true WHERE id = ANY (job || ARRAY(SELECT id FROM jobs WHERE root_id = job AND parent_id IS NOT NULL));
    PERFORM suspend_deadlines(schema_name, its_schedule, job);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".hold_undo_job TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_step(run "${COPPICE_SCHEMA:-coppice}".period_runs, job bigint, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  j record;
  source period_steps;
BEGIN
  SELECT * INTO j FROM (
    SELECT 'pending' AS state, false AS by_operator, NULL::timestamptz AS started_at, NULL::timestamptz AS ended_at,
      pending + completed + dead + cancelled + removed AS children, dead, NULL::bigint AS copy_of, false AS has_result,
      false AS skipped_as_once FROM jobs WHERE id = job
    UNION ALL SELECT 'dead', false, started_at, failed_at, pending + completed + dead + cancelled + removed, dead, NULL, false, false
    FROM dead_jobs WHERE id = job
    UNION ALL SELECT CASE WHEN skipped THEN 'skipped' WHEN dismissed THEN 'dismissed' ELSE state END,
      state = 'completed' AND actor IS NOT NULL AND (skipped OR kind <> 'coppice.signal'), started_at, finished_at,
      pending + completed + dead + cancelled + removed, dead,
      substring(meta::text FROM '[{,] *"coppice[.]reused_from": *"([0-9]{1,18})"')::bigint, result IS NOT NULL,
      (skipped AND once_ms = 0) IS TRUE -- it may have become once-only after its run started
    FROM history WHERE id = job
    UNION ALL SELECT _outcome_without_history(run.root_id, job, change.left_as), change.by_operator IS TRUE, change.started_at,
      CASE WHEN change.left_as IS NOT NULL THEN statement_timestamp() END, coalesce(change.children, 0), coalesce(change.dead, 0), NULL,
      (SELECT value IS NOT NULL FROM results WHERE parent_id = run.root_id AND child_id = job), false
    WHERE change.left_as IS DISTINCT FROM 'dead' -- deleting a dead letter does not change how the step ended
  ) found_in LIMIT 1;
  IF j.state IS NULL THEN
    UPDATE period_steps SET state = 'ended' WHERE root_id = run.root_id AND job_id = job AND state IN ('pending', 'stalled');
    RETURN;
  ELSIF j.copy_of IS NOT NULL THEN
    SELECT * INTO source FROM period_steps WHERE root_id = run.rerun_of AND job_id = j.copy_of AND state = j.state;
    IF NOT FOUND AND j.state = 'completed' THEN -- a repair may take the result that stands from any run of the period
      SELECT s.* INTO source FROM period_runs o
      CROSS JOIN LATERAL (SELECT * FROM period_steps WHERE root_id = o.root_id AND job_id = j.copy_of AND state = j.state OFFSET 0) s
      WHERE (o.schedule, o.starts_at, o.position, o.kind) = (run.schedule, run.starts_at, run.position, run.kind);
    END IF;
    j.dead := greatest(j.dead, source.failed_children); -- the copy of a dead child is cancelled, but its work is still missing
    IF FOUND AND j.state = 'completed' AND NOT j.has_result THEN -- the copy may be of a job that had expired
      j.has_result := coalesce(source.has_result, NOT EXISTS (SELECT FROM history WHERE id = j.copy_of));
      j.children := greatest(j.children, source.children);
    END IF;
  ELSIF j.children > 0 AND j.state <> 'pending' THEN -- its own start is only that of its roll-up
    j.started_at := least(j.started_at, (SELECT min(started_at) FROM (
      SELECT started_at FROM history WHERE root_id = run.root_id AND parent_id BETWEEN job AND job ORDER BY parent_id, id LIMIT 8) c));
  END IF;
  UPDATE period_steps SET state = j.state, by_operator = j.by_operator, reused = j.copy_of IS NOT NULL, children = j.children,
    failed_children = j.dead, started_at = coalesce(source.started_at, j.started_at), ended_at = coalesce(source.ended_at, j.ended_at),
    has_result = j.has_result, once = once OR j.skipped_as_once, dependencies = coalesce(dependencies, source.dependencies),
    conditions = coalesce(conditions, source.conditions), ran_in = CASE WHEN j.copy_of IS NOT NULL THEN source.ran_in
      WHEN j.state = 'completed' OR (j.started_at IS NOT NULL AND j.state <> 'skipped') THEN run.root_id ELSE ran_in END
  WHERE root_id = run.root_id AND job_id = job;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  root bigint := run.root_id;
  was period_runs;
  change period_changes;
  of_root period_changes;
  takes_over boolean := false;
  why text;
  previous bigint;
  current_root bigint;
  stands period_runs;
  lost_tick boolean; -- the period's runs came too early to stand for its tick, and a retry would keep their results
BEGIN
  SELECT p.root_id, p.state = 'skipped' INTO previous, lost_tick FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) FOR UPDATE;
  SELECT * INTO was FROM period_runs WHERE root_id = root FOR UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  run := was;
  IF EXISTS (SELECT FROM unnest(changes) c WHERE c.event = 'retried' OR (c.event = 'started' AND run.rerun_of IS NOT NULL)) THEN
    PERFORM apply_once_steps((current_schemas(false))[2], run);
  END IF;
  FOREACH change IN ARRAY changes LOOP
    takes_over := takes_over OR change.event = 'started' OR (change.event = 'retried' AND lost_tick IS NOT TRUE);
    run.operator_completed := run.operator_completed OR change.by_operator;
    run.partial := run.partial AND change.by_operator IS NOT TRUE; -- an optional step can be completed after its run
    IF change.event = 'started' THEN -- a rerun copies the jobs that an operator has decided about
      PERFORM _add_steps(run);
      SELECT run.dismissed OR bool_or(dismissed) IS TRUE,
        run.operator_completed OR bool_or(state = 'completed' AND actor IS NOT NULL AND NOT skipped AND kind <> 'coppice.signal') IS TRUE
      INTO run.dismissed, run.operator_completed FROM history WHERE root_id = root AND parent_id IS NOT NULL AND run.rerun_of IS NOT NULL;
    END IF;
    IF change.event IN ('started', 'decided') THEN -- a dismissal outlasts its evidence, unless an operator removes that
      run.dismissed := (SELECT true FROM dismissed_jobs WHERE root_id = root LIMIT 1) IS TRUE OR (run.dismissed
        AND (SELECT bool_or(at >= now() AND action IN ('undismiss', 'delete')) FROM audit WHERE root_id = root) IS NOT TRUE);
    END IF;
    IF change.job_id <> root THEN
      PERFORM _record_step(run, change.job_id, change);
    ELSIF change.event = 'left' THEN
      of_root := change;
    END IF;
  END LOOP;
  run := _read_run(run, of_root);
  IF 'stalled' IN (was.state, run.state) THEN
    WITH RECURSIVE stalled AS (
      (SELECT id, parent_id FROM jobs WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1000)
      UNION SELECT p.* FROM stalled c CROSS JOIN LATERAL (SELECT id, parent_id FROM jobs WHERE id = c.parent_id OFFSET 0) p
    ) UPDATE period_steps SET state = CASE state WHEN 'pending' THEN 'stalled' ELSE 'pending' END
    WHERE root_id = root AND state = CASE WHEN job_id IN (SELECT id FROM stalled) THEN 'pending' ELSE 'stalled' END;
  END IF;
  IF run.state = 'dead' AND (SELECT true FROM dead_jobs WHERE id = root) IS NULL THEN
    why := 'deleted';
  END IF;
  IF run IS DISTINCT FROM was THEN
    UPDATE period_runs SET state = run.state, ended_at = run.ended_at, partial = run.partial, dismissed = run.dismissed,
      operator_completed = run.operator_completed, undo_failed = run.undo_failed, other_children = run.other_children WHERE root_id = root;
  END IF;
  current_root := previous;
  IF previous = root AND (was.state, run.state) = ('running', 'cancelled') THEN
    stands := _run_that_stands(run, of_root.started_at);
  END IF;
  IF stands.root_id IS NOT NULL THEN
    current_root := stands.root_id;
    UPDATE periods p SET state = stands.state, root_id = current_root, changed_at = now()
    WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind);
  ELSIF run.kind IS NOT NULL AND (takes_over OR run.state <> was.state OR why IS NOT NULL) THEN
    INSERT INTO periods AS p (schedule, starts_at, position, kind, value, tick, state, reason, root_id, expected)
    SELECT name, run.starts_at, run.position, run.kind, run.value, run.tick, run.state, why, root,
      run.kind <> 'tick' AND run.kind = _period_kind(params) FROM schedules WHERE name = run.schedule
    ON CONFLICT ON CONSTRAINT periods_pkey DO UPDATE SET state = run.state, reason = why, root_id = root, changed_at = now(),
      tick = CASE WHEN run.cause IN ('tick', 'backfill') THEN run.tick ELSE p.tick END
    WHERE takes_over OR p.root_id = root OR (run.state = 'completed' AND (p.state IN ('stalled', 'dead', 'cancelled')
      OR (p.state = 'completed' AND p.root_id < root))); -- an older tree has stood in while this one was stalled
    IF FOUND THEN
      current_root := root;
    END IF;
  END IF;
  IF previous <> current_root THEN
    UPDATE period_runs SET due_at = DEFAULT WHERE root_id = previous;
  END IF;
  IF current_root IS NOT NULL THEN
    PERFORM _note_changed_inputs(run, current_root, previous);
  END IF;
  PERFORM _follow_needs(run, was.state, coalesce(stands.root_id, previous), changes);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  root bigint := OLD.root_id;
  job bigint;
  what text := 'changed';
  outcome text;
  completing boolean := TG_TABLE_NAME = 'dead_jobs' AND (current_setting('coppice.completing', true) = 'true') IS TRUE;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF NOT EXISTS (SELECT FROM period_runs WHERE root_id = root) THEN
    INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, what FROM failure_jobs WHERE job_id = OLD.id AND undoes
    ON CONFLICT DO NOTHING;
    IF strpos(OLD.meta::text, '"coppice.needs":') > 0 THEN -- its schedule is gone, so it would wait forever
      INSERT INTO need_checks (root_id) SELECT root_id FROM jobs WHERE id = OLD.id;
    END IF;
    RETURN NULL;
  END IF;
  job := coalesce((SELECT job_id FROM period_steps WHERE root_id = root AND job_id = OLD.id), root);
  IF TG_OP = 'UPDATE' THEN
    what := CASE WHEN NEW.dead < OLD.dead AND NEW.pending > OLD.pending THEN 'retried' ELSE what END;
  ELSIF TG_TABLE_NAME = 'jobs' THEN
    outcome := CASE WHEN (OLD.state = 'running' OR OLD.kind = 'coppice.signal') AND (OLD.closing IS NULL OR OLD.round > 0)
      THEN 'completed' ELSE 'cancelled' END;
  ELSIF EXISTS (SELECT FROM jobs WHERE id = OLD.id) THEN
    what := 'retried';
  ELSE
    what := CASE WHEN completing THEN 'completed' ELSE what END;
    outcome := CASE WHEN completing THEN 'completed' ELSE 'dead' END;
  END IF;
  IF outcome IS NOT NULL AND job = OLD.id THEN
    INSERT INTO period_changes (root_id, job_id, event, by_operator, left_as, started_at, children, dead, partial)
    VALUES (root, job, 'left', completing, outcome, OLD.started_at, OLD.pending + OLD.completed + OLD.dead + OLD.cancelled + OLD.removed,
      OLD.dead, OLD.dead + OLD.cancelled + OLD.removed > 0)
    ON CONFLICT ON CONSTRAINT period_changes_pkey DO UPDATE SET left_as = outcome, by_operator = completing;
    RETURN NULL;
  END IF;
  INSERT INTO period_changes (root_id, job_id, event, by_operator) VALUES (root, job, what, completing) ON CONFLICT DO NOTHING;
  IF FOUND AND what = 'retried' AND job = root THEN -- the retry may have reopened a step that had completed
    INSERT INTO period_changes (root_id, job_id, event) SELECT root, s.job_id, what FROM period_steps s
    WHERE s.root_id = root AND s.state IN ('completed', 'skipped') AND (SELECT true FROM jobs WHERE id = s.job_id) ON CONFLICT DO NOTHING;
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".record_rerun(schema_name text, old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  WITH added AS (
    INSERT INTO period_runs (root_id, rerun_of, schedule, tick, cause, starts_at, position, kind, value, named_value, maybe_same)
    SELECT new_root, old_root, r.schedule, r.tick, r.cause, r.starts_at, r.position, r.kind, r.value, r.named_value, r.maybe_same
    FROM period_runs r WHERE r.root_id = old_root ON CONFLICT DO NOTHING RETURNING root_id
  ) INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'started' FROM added ON CONFLICT DO NOTHING;
  IF NOT FOUND THEN
    UPDATE period_runs SET rerun_of = old_root -- the caller has recorded the new run itself
    WHERE root_id = new_root AND (SELECT strpos(meta::text, '"coppice.scheduled_at":') > 0 FROM jobs WHERE id = new_root);
    IF (SELECT strpos(meta::text, '"coppice.schedule":') > 0 FROM jobs WHERE id = new_root)
        AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = new_root) AND EXISTS (SELECT FROM jobs
          WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root AND strpos(meta::text, '"coppice.needs":') > 0) THEN
      RAISE object_not_in_prerequisite_state USING MESSAGE = format('tree %s has steps with needs, and its schedule has been deleted', old_root);
    END IF;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".record_rerun TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".block_for_needs(schema_name text, step bigint) RETURNS boolean
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  s record;
  level bigint[] := ARRAY(SELECT id FROM jobs WHERE id = step AND (state <> 'running') IS TRUE);
  ids bigint[] := '{}';
  locked integer;
  begun boolean;
  parents bigint[];
BEGIN
  IF level = '{}' THEN
    RETURN false;
  END IF;
  SELECT * INTO s FROM need_steps WHERE job_id = step FOR UPDATE SKIP LOCKED;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  WHILE level <> '{}' LOOP
    SELECT count(*), array_agg(id) FILTER (WHERE pending > 0), bool_or(state = 'running' OR closing IS NOT NULL
      OR strpos(meta::text, '"coppice.fanned_out":"' || id || '"') > 0
      OR strpos(coalesce(meta::text, ''), '"coppice.after":') = 0 OR (s.released_at IS NOT NULL AND completed + dead + cancelled + removed > 0)
      OR (sealed AND (round > (meta ->> 'coppice.open_ms' IS NOT NULL)::integer
        OR (s.released_at IS NOT NULL AND meta ->> 'coppice.open_ms' <> '0'))))
    INTO locked, parents, begun FROM (SELECT * FROM jobs WHERE id = ANY (level) FOR NO KEY UPDATE SKIP LOCKED) j;
    IF begun THEN
      RETURN false;
    ELSIF locked < cardinality(level) THEN
      RETURN NULL;
    END IF;
    ids := ids || level;
    level := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE root_id = s.root_id AND parent_id BETWEEN u.parent AND u.parent ORDER BY parent_id, id OFFSET 0) c);
  END LOOP;
  WITH blocked AS (
    UPDATE jobs SET state = 'waiting', blocked_on = 'dependencies', sealed = false, seal_by = NULL, round = 1, parked = false, claim_seq = claim_seq + 1
    WHERE id = ANY (ids) AND blocked_on IS DISTINCT FROM 'dependencies' RETURNING queue, group_key, limit_key, root_id, tree_limit
  ) INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
  SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM blocked
  WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue;
  UPDATE need_steps SET released_at = NULL, resolved = false WHERE job_id = step;
  RETURN true;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".release_needs(schema_name text, roots bigint[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_hashjoin = off SET enable_mergejoin = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  released bigint[] := ARRAY(SELECT job_id FROM need_steps WHERE root_id = ANY (doubtful) AND released_at IS NOT NULL);
  steps bigint[];
  unwanted bigint[]; -- those whose conditions are not known to be true
BEGIN
  IF EXISTS (SELECT FROM period_steps WHERE root_id = ANY (roots) AND unrepaired) THEN
    PERFORM review_unrepaired(schema_name);
  END IF;
  steps := ARRAY(SELECT j.id FROM (
      SELECT job_id, root_id FROM need_steps WHERE root_id = ANY (roots) AND released_at IS NULL AND resolved ORDER BY job_id + 0 OFFSET 0) s
    CROSS JOIN LATERAL (SELECT id FROM jobs step WHERE id = s.job_id AND (closing IS NULL AND NOT EXISTS (
        SELECT FROM json_array_elements_text((meta ->> 'coppice.after')::json) AS a(key) WHERE CASE WHEN (SELECT true FROM results
          WHERE parent_id = s.root_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1) IS NULL THEN coalesce( -- as in unblock
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 FROM dead_jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            (SELECT strpos(step.meta::text, '"coppice.optional":') > 0) AND (SELECT true FROM jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE END)) IS TRUE
      FOR NO KEY UPDATE) j WHERE (SELECT closing IS NULL FROM jobs WHERE id = s.root_id));
  unwanted := ARRAY(SELECT id FROM (SELECT id, parent_id, meta, pending, dead FROM jobs) j WHERE id = ANY (steps)
    AND CASE WHEN strpos(meta::text, '"coppice.if":') > 0 AND pending + dead = 0 THEN conditions_hold(schema_name, parent_id, meta) IS NOT TRUE END);
  IF unwanted <> '{}' THEN
    PERFORM unblock(schema_name, unwanted, '{}');
    steps := ARRAY(SELECT unnest(steps) EXCEPT SELECT unnest(unwanted) ORDER BY 1);
  END IF;
  UPDATE need_steps SET waiting_since = NULL, timeout_at = NULL
  WHERE root_id = ANY (roots) AND waiting_since IS NOT NULL AND job_id NOT IN (SELECT unnest(steps));
  PERFORM FROM (SELECT DISTINCT upstream, starts_at, position, kind FROM (
      SELECT * FROM need_edges WHERE job_id = ANY (steps || released) OFFSET 0) e ORDER BY 1, 2, 3, 4) e
    CROSS JOIN LATERAL (SELECT FROM periods p
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind) FOR SHARE) p;
  IF released <> '{}' THEN
    INSERT INTO need_checks (root_id, doubtful, due_at) SELECT root, true, now() + interval '200 milliseconds'
    FROM unnest(recheck_needs(schema_name, ARRAY(SELECT e FROM need_edges e WHERE job_id = ANY (released)))) AS root;
    INSERT INTO need_checks (root_id) SELECT DISTINCT root_id FROM need_steps WHERE job_id = ANY (released) AND released_at IS NULL;
  END IF;
  WITH decided AS MATERIALIZED ( -- the unmet edge with the shortest timeout; the latest period is the most likely to be unmet
    SELECT u.id, w.* FROM unnest(steps) AS u(id) LEFT JOIN LATERAL (
      SELECT true AS waits, e, (e).timeout_ms * interval '1 millisecond' AS timeout FROM (
        SELECT e FROM need_edges e WHERE job_id = u.id AND waived_at IS NULL ORDER BY timeout_ms, number DESC OFFSET 0) ordered
      WHERE NOT (need_state(schema_name, e)).met LIMIT 1) w ON true
  ), watched AS ( -- a request can end without a change to any run, and only a downstream repair then adds a check
    INSERT INTO need_checks (root_id, due_at) SELECT root_id, clock_timestamp() + interval '30 seconds' FROM (
      SELECT DISTINCT (SELECT root_id FROM need_steps WHERE job_id = d.id) FROM decided d
      WHERE CASE WHEN d.waits THEN EXISTS (SELECT FROM pending_requests(schema_name, d.e, true) WHERE source <> 'downstream') END) r
    WHERE root_id NOT IN (SELECT root_id FROM need_checks WHERE due_at > statement_timestamp() AND root_id IS NOT NULL)
  ), changed AS (
    UPDATE need_steps s SET released_at = CASE WHEN d.waits IS NULL THEN clock_timestamp() END,
      waiting_since = CASE WHEN d.waits THEN coalesce(s.waiting_since, now()) END, timeout_at = coalesce(s.waiting_since, now()) + d.timeout
    FROM decided d WHERE s.job_id = ANY (ARRAY[d.id])
      AND (d.waits IS NULL OR s.waiting_since IS NULL OR s.timeout_at IS DISTINCT FROM s.waiting_since + d.timeout)
  ) SELECT array_agg(id) INTO steps FROM decided WHERE waits IS NULL;
  IF steps IS NULL THEN
    RETURN;
  END IF;
  UPDATE need_edges e SET outdated_at = NULL, outdated_by = NULL,
    (used_root, used_at) = (SELECT n.root, n.ended FROM need_state(schema_name, e) n
      WHERE n.met OR (n.ended IS NOT NULL AND ( -- a waiver lets it use work that meets no need
        (n.newer AND e.used_at IS NULL) -- it has completed since the waiver; without this note, each recheck would block the step again
        OR (outdated_need(schema_name, n.root, e.step)).job_id IS NOT NULL)))
  WHERE job_id = ANY (steps);
  setting := set_config('coppice.releasing', 'on', true);
  PERFORM unblock(schema_name, steps, '{}');
  setting := set_config('coppice.releasing', '', true);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_need_steps(schema_name text, root bigint, source bigint) RETURNS boolean
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  step record;
  before need_steps;
  later_work jsonb; -- by the id of a copy or a skipped step: the job that has completed its step since
BEGIN
  FOR step IN
    SELECT id, coalesce(child_key, kind) AS name, meta ->> 'coppice.needs' AS declared, blocked,
      row_number() OVER (PARTITION BY coalesce(child_key, kind) ORDER BY id) AS nth
    FROM (
      SELECT id, child_key, kind, meta, blocked_on IS NOT DISTINCT FROM 'dependencies' AS blocked FROM jobs
      WHERE root_id = root AND parent_id BETWEEN root AND root
      UNION ALL SELECT id, child_key, kind, meta, false FROM history WHERE root_id = root AND parent_id BETWEEN root AND root AND source IS NOT NULL
    ) j WHERE CASE WHEN strpos(meta::text, '"coppice.needs":') > 0 THEN meta ->> 'coppice.needs' IS NOT NULL END
  LOOP
    before := NULL;
    IF NOT step.blocked THEN
      IF later_work IS NULL THEN
        SELECT coalesce(jsonb_object_agg((s.step).job_id, (s.done).job_id), '{}') INTO later_work
        FROM standing_steps(schema_name, ARRAY[root], NULL) s WHERE (s.done).root_id <> root AND CASE (s.step).state WHEN 'completed' THEN true
          WHEN 'skipped' THEN (s.done).root_id > source END; -- otherwise source has the edges of that work, and what was accepted since
      END IF;
      SELECT * INTO before FROM need_steps WHERE job_id = coalesce((later_work ->> step.id::text)::bigint,
        (SELECT job_id FROM need_steps WHERE root_id = source AND name = step.name ORDER BY job_id + 0 OFFSET step.nth - 1 LIMIT 1));
    END IF;
    INSERT INTO need_steps (job_id, root_id, name, declared, released_at, resolved, resolved_for)
    VALUES (step.id, root, step.name, step.declared, before.released_at, before.released_at IS NOT NULL, before.resolved_for) ON CONFLICT DO NOTHING;
    CONTINUE WHEN NOT FOUND OR step.blocked;
    CONTINUE WHEN block_for_needs(schema_name, step.id) OR before.released_at IS NULL;
    INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', step.id)) copy
    WHERE e.job_id = before.job_id;
  END LOOP;
  RETURN FOUND;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._follow_needs(run "${COPPICE_SCHEMA:-coppice}".period_runs, was text, previous bigint, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text := (current_schemas(false))[2];
  change period_changes;
  started boolean := false;
  retried boolean := false;
  changed bigint[] := '{}';
  is_undone boolean := false;
  skipped record;
  took_over boolean := false;
  names text[];
  edges need_edges[];
BEGIN
  FOREACH change IN ARRAY changes LOOP
    started := started OR change.event = 'started';
    retried := retried OR change.event = 'retried';
    changed := changed || change.job_id;
  END LOOP;
  IF run.has_needs THEN
    UPDATE need_steps SET waiting_since = NULL, timeout_at = NULL WHERE job_id = ANY (ARRAY(SELECT job_id FROM need_steps s
      WHERE job_id = ANY (changed) AND waiting_since IS NOT NULL AND (SELECT true FROM jobs WHERE id = s.job_id) IS NULL FOR UPDATE SKIP LOCKED));
    PERFORM block_for_needs(schema_name, job_id) FROM need_steps s WHERE root_id = run.root_id AND (started OR retried)
      AND (started OR job_id = ANY (changed) OR (SELECT pending > 0 FROM jobs WHERE id = s.job_id) -- changed has only recorded steps
        OR (SELECT true FROM period_steps WHERE root_id = s.root_id AND job_id = s.job_id) IS NULL);
  ELSIF started AND _add_need_steps(schema_name, run.root_id, coalesce(run.rerun_of, previous)) THEN
    run.has_needs := true;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END IF;
  IF run.has_needs THEN
    -- A step that its condition skips leaves the period's earlier work in place, so it takes over the edges of that work. So does a
    -- once-only step that was released, and then found its work done.
    FOR skipped IN
      SELECT s.job_id AS id, earlier.job_id FROM (
        SELECT job_id, name, released_at FROM need_steps n WHERE root_id = run.root_id AND (started OR job_id = ANY (changed))
          AND (SELECT state = 'skipped' AND (n.released_at IS NULL OR (once AND NOT started)) FROM period_steps
            WHERE root_id = n.root_id AND job_id = n.job_id) OFFSET 0) s
      CROSS JOIN LATERAL (SELECT n.* FROM period_runs r CROSS JOIN LATERAL (
          SELECT * FROM need_steps WHERE root_id = r.root_id AND name = s.name AND released_at IS NOT NULL OFFSET 0) n
        WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND r.root_id <> run.root_id
          AND (s.released_at IS NULL OR (SELECT state IN ('completed', 'skipped') FROM period_steps WHERE root_id = n.root_id AND job_id = n.job_id))
        ORDER BY n.released_at DESC, n.job_id DESC LIMIT 1) earlier
    LOOP
      PERFORM _take_over_edges(skipped.id, skipped.job_id);
      took_over := true;
    END LOOP;
    INSERT INTO need_checks (root_id, doubtful) VALUES (run.root_id, started OR retried OR took_over);
    -- Only the current run is judged, so each of its steps must have the edges of the work that stands. That work may be newer than
    -- the run: an operator has completed a dead letter of another run, or a retry has made an older run current again.
    IF previous <> run.root_id AND NOT started THEN
      INSERT INTO need_checks (root_id, doubtful) SELECT p.root_id, true FROM periods p, standing_steps(schema_name, ARRAY[p.root_id], NULL) s
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND CASE
        WHEN (s.step).state NOT IN ('completed', 'skipped') OR (s.done).root_id = p.root_id THEN false
        WHEN (s.done).job_id = ANY (changed) OR (p.root_id = run.root_id AND (s.done).ended_at > (s.step).ended_at)
          THEN _take_over_edges((s.step).job_id, (s.done).job_id) END;
    END IF;
  END IF;
  IF run.state IN ('dead', 'cancelled') THEN
    is_undone := run.undone OR (SELECT f.undoes AND NOT f.retried AND f.job_id IS NOT NULL FROM failures f WHERE f.root_id = run.root_id) IS TRUE;
  END IF;
  IF is_undone <> run.undone THEN
    UPDATE period_runs SET undone = is_undone WHERE root_id = run.root_id;
    retried := true; -- for the steps that need it, the effect is the same
  END IF;
  IF started AND previous IS NULL AND run.kind IS NOT NULL THEN -- a releaser that is adding edges could not lock a new period
    INSERT INTO need_checks (upstream, starts_at) SELECT run.schedule, run.starts_at
    WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0) AND EXISTS (SELECT FROM period_steps WHERE root_id = run.root_id AND state <> 'pending');
  END IF;
  IF NOT EXISTS (SELECT FROM need_edges WHERE upstream = run.schedule AND starts_at = run.starts_at) THEN
    RETURN;
  ELSIF started OR retried OR run.state <> was THEN
    edges := ARRAY(SELECT e FROM need_edges e WHERE upstream = run.schedule AND starts_at = run.starts_at AND position = run.position
      AND (started OR retried OR previous IS DISTINCT FROM run.root_id OR step NOT IN (
        SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id <> ALL (changed) EXCEPT
        SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id = ANY (changed))));
  ELSE
    names := ARRAY(SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id = ANY (changed));
    IF EXISTS (SELECT FROM unnest(changes) c WHERE c.by_operator) THEN -- the only change to the whole run that leaves its state as it was
      names := names || ''::text;
    END IF;
    edges := ARRAY(SELECT e FROM need_edges e
      WHERE upstream = run.schedule AND starts_at = run.starts_at AND step = ANY (names) AND position = run.position);
  END IF;
  IF edges <> '{}' THEN
    PERFORM examine_edges(schema_name, edges, started OR retried);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".examine_edges(schema_name text, edges "${COPPICE_SCHEMA:-coppice}".need_edges[], withdrawn boolean) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  WITH found_steps AS MATERIALIZED (
    SELECT e, s.* FROM unnest(edges) e CROSS JOIN LATERAL (
      SELECT root_id, released_at IS NOT NULL AS released FROM need_steps WHERE job_id = e.job_id OFFSET 0) s
  ), noted AS (
    INSERT INTO need_checks (root_id, doubtful) SELECT root_id, withdrawn OR bool_or(released) FROM found_steps GROUP BY root_id
  ) SELECT array_agg(e) INTO edges FROM found_steps WHERE released;
  IF edges IS NOT NULL THEN
    PERFORM recheck_needs(schema_name, edges);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".examine_edges TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_TABLE_NAME = 'schedules' THEN
    INSERT INTO need_checks (upstream) SELECT coalesce(NEW.name, OLD.name) WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0);
  ELSE
    PERFORM examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM need_edges e WHERE job_id = NEW.id), true);
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".standing_steps(schema_name text, roots bigint[], only_step text)
RETURNS TABLE (step "${COPPICE_SCHEMA:-coppice}".period_steps, done "${COPPICE_SCHEMA:-coppice}".period_steps, standing text, changed_at timestamptz, changed_in bigint)
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY SELECT w.own, w.done, x.standing,
    CASE x.standing WHEN 'pending' THEN 'infinity' WHEN 'undone' THEN 'infinity'
      -- The damage dates from the start of the repeat. Its end moves when an operator dismisses it.
      WHEN 'doubtful' THEN greatest(coalesce((w.failed).started_at, (w.failed).ended_at), (w.done).ended_at + interval '1 microsecond')
      ELSE (w.done).ended_at END,
    CASE x.standing WHEN 'completed' THEN (w.done).ran_in WHEN 'doubtful' THEN (w.failed).ran_in ELSE u.root END
  FROM unnest(roots) AS u(root) CROSS JOIN LATERAL (
    SELECT r.undone, o.* FROM period_runs r CROSS JOIN LATERAL (
      SELECT array_agg(o.root_id) AS runs, array_agg(o.root_id) FILTER (WHERE o.undone) AS undone_runs,
        coalesce(max(o.root_id) FILTER (WHERE o.cause = 'tick' AND o.rerun_of IS NULL AND o.root_id <= r.root_id), 0) AS tick_run
      FROM period_runs o WHERE (o.schedule, o.starts_at, o.position, o.kind) = (r.schedule, r.starts_at, r.position, r.kind)
        AND CASE WHEN o.root_id = r.root_id THEN true
          WHEN coalesce(o.maybe_same OR r.maybe_same, 'insert' IN (o.cause, r.cause) AND (SELECT cron = '@manual' FROM schedules WHERE name = r.schedule))
            THEN (SELECT original_id FROM reruns WHERE root_id = o.root_id) = (SELECT original_id FROM reruns WHERE root_id = r.root_id)
          ELSE true END) o
    WHERE r.root_id = u.root OFFSET 0) p
  CROSS JOIN LATERAL (
    SELECT s AS own, CASE WHEN s.state = 'completed' THEN s END AS done, NULL::period_steps AS failed FROM period_steps s
    WHERE coalesce(cardinality(p.runs), 1) = 1 AND s.root_id = u.root AND s.name = coalesce(only_step, s.name) -- the usual case, without sorting
    UNION ALL SELECT (array_agg(s) FILTER (WHERE root_id = u.root))[1],
      (array_agg(s ORDER BY ended_at DESC NULLS LAST, root_id = u.root DESC, root_id DESC) FILTER (WHERE state = 'completed'))[1],
      (array_agg(s ORDER BY coalesce(started_at, ended_at) DESC)
        FILTER (WHERE state IN ('dead', 'cancelled', 'dismissed') AND NOT reused AND num_nonnulls(ran_in, started_at) > 0))[1]
    FROM (SELECT s, s.*, row_number() OVER (PARTITION BY name, root_id ORDER BY job_id) AS nth FROM period_steps s
      WHERE cardinality(p.runs) > 1 AND s.root_id = ANY (p.runs) AND s.root_id + 0 >= p.tick_run AND s.name = coalesce(only_step, s.name)) all_runs
    GROUP BY name, nth HAVING bool_or(root_id = u.root)) w
  CROSS JOIN LATERAL (SELECT CASE
    WHEN (w.own).state IN ('pending', 'stalled') THEN 'pending'
    WHEN (w.done).job_id IS NULL THEN 'absent'
    WHEN p.undone OR (w.done).root_id = ANY (p.undone_runs) THEN 'undone'
    WHEN (w.own).state = 'completed' AND (w.failed).ran_in IS NULL THEN 'completed' -- a record of 0.5.0 lacks ran_in
    WHEN coalesce((w.failed).started_at, (w.failed).ended_at) > coalesce((w.done).started_at, (w.done).ended_at)
      AND (w.failed).ended_at > (w.done).ended_at THEN 'doubtful'
    ELSE 'completed' END AS standing OFFSET 0) x;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._keep_lacking_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs, previous bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  lacking text[] := ARRAY(SELECT name FROM period_steps WHERE root_id = previous EXCEPT SELECT name FROM period_steps WHERE root_id = run.root_id);
  defined text[];
  work period_steps;
  copy_id bigint;
BEGIN
  IF cardinality(lacking) = 0 OR (SELECT bool_or(coalesce(maybe_same, cause = 'insert')) FROM period_runs WHERE root_id IN (run.root_id, previous)) THEN
    RETURN; -- uploads share no steps
  END IF;
  BEGIN
    defined := ARRAY(SELECT coalesce(c ->> 'key', c ->> 'kind') FROM schedules, json_array_elements(job -> 'children') c WHERE name = run.schedule);
  EXCEPTION WHEN data_exception THEN -- its args have an escape that the server cannot decode, which must not fail the commit
    RETURN;
  END;
  FOR work IN
    SELECT (s.done).* FROM standing_steps((current_schemas(false))[2], ARRAY[previous], NULL) s
    WHERE (s.done).name = ANY (lacking) AND (s.done).name = ANY (defined) AND s.standing <> 'undone' ORDER BY (s.done).job_id
  LOOP
    copy_id := nextval('job_ids');
    INSERT INTO period_steps SELECT * FROM jsonb_populate_record(work, jsonb_build_object('root_id', run.root_id, 'job_id', copy_id, 'reused', true,
      'lacking', true, 'outdated_by', NULL, 'outdated_at', NULL));
    INSERT INTO need_steps SELECT copy.* FROM need_steps s, jsonb_populate_record(s, jsonb_build_object('root_id', run.root_id, 'job_id', copy_id)) copy
    WHERE s.job_id = work.job_id;
    CONTINUE WHEN NOT FOUND;
    INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', copy_id)) copy WHERE e.job_id = work.job_id;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._went_on_without(dependent "${COPPICE_SCHEMA:-coppice}".period_steps, input "${COPPICE_SCHEMA:-coppice}".period_steps) RETURNS boolean
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  IF (SELECT kind = 'coppice.signal' FROM history WHERE id = dependent.job_id LIMIT 1)
    AND (SELECT (strpos(meta::text, '"coppice.optional":') > 0) IS NOT TRUE FROM history WHERE id = input.job_id LIMIT 1) THEN
    RETURN false;
  END IF;
  RETURN NOT dependent.by_operator AND (dependent.started_at <= input.started_at
    OR least((SELECT age_from FROM history WHERE id = dependent.job_id LIMIT 1), dependent.ended_at)
      < CASE WHEN input.by_operator OR EXISTS (SELECT FROM history WHERE id = input.job_id) THEN input.ended_at ELSE input.started_at END);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._changed_inputs(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS TABLE (job bigint, inputs text[])
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  RETURN QUERY WITH steps AS MATERIALIZED (
    SELECT (step).name, * FROM standing_steps((current_schemas(false))[2], ARRAY[run.root_id], NULL)
  ), uses AS MATERIALIZED ( -- a step that its condition skipped has used only that condition
    SELECT d.step, n.name COLLATE "C" AS input, CASE WHEN c.skipped THEN d.step ELSE d.done END AS work, c.skipped
    FROM steps d CROSS JOIN LATERAL (SELECT json_array_elements_text((d.step).dependencies::json) UNION SELECT unnest((d.step).conditions)) n(name)
    CROSS JOIN LATERAL (SELECT (d.step).state = 'skipped' AND NOT (d.step).by_operator AND n.name = ANY ((d.step).conditions)
      AND NOT ((d.step).once AND (d.step).started_at IS NOT NULL) AS skipped) c -- such a step has found its work done
    WHERE (d.step).state IN ('completed', 'skipped', 'cancelled')
      AND (d.standing = 'completed' OR c.skipped OR (d.standing = 'doubtful' AND (d.step).state = 'skipped'))
    UNION ALL SELECT d.step, d.name, d.done, false FROM steps d WHERE (d.step).state = 'skipped' AND (d.standing = 'doubtful'
      OR d.standing = 'completed' AND cardinality((d.step).conditions) > 0 AND NOT (d.step).by_operator AND (d.step).started_at IS NULL
        AND NOT EXISTS (SELECT FROM steps c WHERE c.name = ANY ((d.step).conditions) -- its condition has only lost its result, or passes on its own state
          AND (c.step).state = 'skipped' AND NOT (c.step).by_operator AND c.standing = 'completed'))
  ), elsewhere AS MATERIALIZED ( -- the steps of the other runs in which such work was done
    SELECT DISTINCT ON (root_id, name) root_id, name, s AS step FROM period_steps s
    WHERE root_id = ANY (ARRAY(SELECT DISTINCT (work).root_id FROM uses WHERE (work).root_id <> run.root_id)) ORDER BY root_id, name, job_id
  ) SELECT (u.step).job_id, array_agg(DISTINCT i.name::text COLLATE "default") FROM uses u JOIN steps i ON i.name = u.input
  LEFT JOIN elsewhere o ON o.root_id = (u.work).root_id AND o.name = i.name
  CROSS JOIN LATERAL (SELECT CASE WHEN (u.work).root_id = run.root_id THEN i.step ELSE o.step END AS given) g WHERE CASE
    WHEN (i.done).job_id IS NULL OR i.changed_in IS NULL THEN false
    WHEN i.name = (u.step).name AND NOT (u.step).by_operator AND EXISTS (SELECT FROM steps c -- no acceptance covers a later false condition
      WHERE c.name = ANY ((u.step).conditions) AND c.standing = 'completed' AND c.changed_at > (u.step).accepted_at
        AND c.changed_in IS DISTINCT FROM (u.step).accepted_run) THEN true
    WHEN i.name = ANY ((u.step).accepted_inputs) AND (i.changed_at <= (u.step).accepted_at OR i.changed_in = (u.step).accepted_run) THEN false
    WHEN i.name = (u.step).name AND i.standing = 'completed' THEN true
    WHEN i.standing = 'undone' THEN (i.step).state <> 'skipped' AND NOT run.undone
    WHEN CASE WHEN (u.work).once AND (u.work).children > 0 AND i.standing = 'completed' THEN i.changed_at > ( -- an earlier run has done some rows
      SELECT min(least(w.done_at, began.at)) FROM period_runs r
      CROSS JOIN LATERAL (SELECT min(started_at) FROM period_steps WHERE root_id = r.root_id AND name = (u.work).name AND root_id <> (u.work).ran_in) began(at)
      CROSS JOIN LATERAL (SELECT * FROM once_work WHERE done_in = r.root_id OFFSET 0) w
      WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND w.name = (u.work).name AND w.item > ''
      HAVING count(*) FILTER (WHERE w.done_in = (u.work).ran_in) < (u.work).children) END THEN true
    WHEN i.changed_at <= coalesce((u.work).started_at, (u.work).ended_at) THEN -- unless it was given the copy of an older result
      CASE (g.given).state
        WHEN 'completed' THEN (g.given).ended_at < i.changed_at AND ((g.given).has_result OR i.standing = 'doubtful')
        WHEN 'skipped' THEN (g.given).once AND (g.given).started_at < i.changed_at AND i.standing = 'completed' -- it found its work done
          AND ((g.given).has_result OR (i.done).has_result) END
    WHEN u.skipped THEN (i.done).has_result AND _went_on_without(u.work, i.done)
      AND (SELECT is_true_result(result) FROM history WHERE id = (i.done).job_id LIMIT 1) IS NOT FALSE
    WHEN i.standing = 'completed' AND i.changed_in = (u.work).ran_in THEN i.name = ANY ((u.step).outdated_by) OR _went_on_without(u.work, i.done)
    ELSE true END
  GROUP BY 1;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_changed_inputs(changed "${COPPICE_SCHEMA:-coppice}".period_runs, root bigint, previous bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  run period_runs := changed;
BEGIN
  IF run.rerun_of IS NULL AND (SELECT true FROM audit WHERE root_id = run.root_id UNION ALL SELECT true FROM period_runs o
      WHERE (o.schedule, o.starts_at, o.position) = (run.schedule, run.starts_at, run.position) AND o.root_id <> run.root_id LIMIT 1) IS NULL THEN
    RETURN; -- it is alone in its period, and was never retried
  END IF;
  IF root <> changed.root_id THEN
    SELECT * INTO run FROM period_runs WHERE root_id = root;
    PERFORM _keep_lacking_steps(run, changed.root_id); -- an older run goes on beside the current one
  END IF;
  IF previous <> root THEN
    PERFORM _keep_lacking_steps(run, previous);
    UPDATE period_steps s SET accepted_inputs = o.accepted_inputs, accepted_at = o.accepted_at, accepted_run = o.accepted_run,
      outdated_by = coalesce(s.outdated_by, o.outdated_by),
      outdated_at = coalesce(s.outdated_at, o.outdated_at), unrepaired = o.unrepaired AND s.state = 'completed'
    FROM (SELECT * FROM period_steps WHERE root_id = previous AND (num_nonnulls(accepted_at, outdated_at) > 0 OR unrepaired) IS TRUE OFFSET 0) o
    WHERE s.root_id = root AND s.name = o.name;
  END IF;
  IF previous = changed.root_id AND previous <> root THEN -- the cancelled run may have been a repair; review_unrepaired finds out
    UPDATE period_steps SET unrepaired = true WHERE root_id = root AND state = 'completed'
      AND (name IN (SELECT name FROM period_steps WHERE root_id = previous AND state = 'cancelled')) IS TRUE;
  END IF;
  WITH found_inputs AS MATERIALIZED (
    SELECT coalesce(c.job, s.job_id) AS job, c.inputs FROM _changed_inputs(run) c
    FULL JOIN (SELECT job_id, outdated_by FROM period_steps WHERE root_id = root AND outdated_at IS NOT NULL) s ON s.job_id = c.job
    WHERE c.inputs IS DISTINCT FROM s.outdated_by
  ) UPDATE period_steps s SET outdated_by = f.inputs, outdated_at = CASE WHEN f.inputs <@ s.outdated_by THEN s.outdated_at WHEN f.inputs IS NOT NULL THEN now() END
  FROM found_inputs f WHERE s.root_id = root AND s.job_id = ANY (ARRAY[f.job]);
  INSERT INTO need_checks (root_id) SELECT root_id FROM period_steps WHERE root_id = root AND unrepaired LIMIT 1;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".need_state(
  schema_name text, e "${COPPICE_SCHEMA:-coppice}".need_edges, OUT met boolean, OUT root bigint, OUT ended timestamptz, OUT newer boolean
) STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  outcome text;
BEGIN
  SELECT p.root_id, p.state INTO root, outcome FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind);
  IF root IS NOT NULL AND e.step <> '' THEN
    SELECT bool_and((s.step).state = 'skipped' OR ((s.step).state = 'completed' AND s.standing = 'completed')),
      max(greatest((s.done).ended_at, CASE WHEN (s.step).state = 'skipped' THEN (s.step).ended_at END)),
      bool_or(CASE
        WHEN s.changed_in IS NULL AND e.outdated_at IS NULL THEN false -- the change is from before the upgrade
        WHEN s.changed_in = e.used_root AND e.waived_at IS NOT NULL THEN false -- an operator accepted that run while it was in progress
        WHEN e.used_at IS NULL THEN s.standing = 'completed' -- it went on without a record of the work, which may still have been there
          AND (s.changed_at <= coalesce(e.waived_at, (SELECT released_at FROM need_steps WHERE job_id = e.job_id))) IS NOT TRUE
        WHEN s.standing = 'undone' THEN e.used_at <= (s.done).ended_at OR e.outdated_at IS NOT NULL
        WHEN s.standing = 'absent' THEN (s.step).ended_at > e.used_at AND (s.step).ran_in IS NOT NULL -- the completion has left no record
        ELSE s.changed_at > e.used_at END)
    INTO met, ended, newer FROM standing_steps(schema_name, ARRAY[root], e.step) s;
  END IF;
  IF met IS NULL AND root IS NOT NULL THEN
    IF e.step = '' OR (SELECT count(*) FROM period_steps WHERE root_id = root) >= 1000 THEN
      met := outcome = 'completed';
      ended := (SELECT ended_at FROM period_runs WHERE root_id = root);
      -- An operator can complete a dead step after the run has ended, which changes the period's work without opening the run again.
      IF met AND EXISTS (SELECT FROM period_runs r
          WHERE (r.schedule, r.starts_at, r.position, r.kind) = (e.upstream, e.starts_at, e.position, e.kind) AND r.operator_completed) THEN
        ended := greatest(ended, (SELECT max(changed_at) FROM standing_steps(schema_name, ARRAY[root], NULL)
          WHERE (done).by_operator AND standing = 'completed' AND changed_in IS NOT NULL));
      END IF;
      newer := CASE WHEN e.used_at IS NULL THEN met ELSE coalesce(ended > e.used_at, true) END;
      -- A run may have changed nothing: it was cancelled, or its once-only steps found their work done and its root does none. Without
      -- steps, the record does not tell whether it began.
      IF newer AND (outcome = 'cancelled' OR (met AND e.used_at IS NOT NULL
          AND (SELECT bool_or(once AND state = 'skipped') FROM period_steps WHERE root_id = root)
          AND (SELECT starts_with(kind, 'pipeline:') FROM schedules WHERE name = e.upstream))) THEN
        newer := (SELECT bool_or((coalesce(changed_at, CASE WHEN (step).state <> 'skipped' THEN (step).started_at END) > e.used_at) IS TRUE)
          FROM standing_steps(schema_name, ARRAY[root], NULL)) IS NOT FALSE;
      END IF;
    ELSIF e.own THEN -- a new step has no predecessor
      met := e.step = (SELECT name FROM need_steps WHERE job_id = e.job_id);
    END IF;
  END IF;
  IF e.own AND met IS NOT TRUE AND e.kind IS NOT NULL THEN -- nor has the first period whose outcome is known
    met := coalesce(outcome = 'ended', (SELECT true FROM periods p
      WHERE p.schedule = e.upstream AND (p.starts_at, p.position) < (e.starts_at, e.position) AND p.kind = e.kind LIMIT 1) IS NULL);
  END IF;
  IF met AND outcome IN ('dead', 'cancelled') AND ended IS NOT NULL THEN
    met := (SELECT undone FROM period_runs WHERE root_id = root) IS NOT TRUE;
    newer := newer OR (NOT met AND e.used_at IS NOT NULL); -- the work that the step used is gone
  END IF;
  IF met THEN
    met := NOT EXISTS (SELECT FROM pending_requests(schema_name, e, true));
  END IF;
  IF met AND ended IS NOT NULL THEN
    met := NOT EXISTS (SELECT FROM period_steps WHERE root_id = root AND unrepaired AND state <> 'skipped' AND e.step IN ('', name));
  END IF;
  IF met IS NOT TRUE THEN -- a period before its schedule's start does not run, unless that start is moved back
    met := e.tick < (SELECT start_at FROM schedules WHERE name = e.upstream);
  END IF;
  met := met IS TRUE;
  newer := newer IS TRUE AND (e.waived_at IS NULL OR e.used_root IS DISTINCT FROM root); -- an operator may have accepted this run
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".apply_once_steps(schema_name text, run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  names text[];
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN;
  END IF;
  names := once_steps(schema_name, run.schedule);
  IF names = '{}' THEN
    RETURN;
  END IF;
  WITH steps AS (
    SELECT id, kind FROM jobs WHERE root_id = run.root_id AND parent_id BETWEEN run.root_id AND run.root_id
      AND parent_round IS NULL AND coalesce(child_key, kind) = ANY (names)
  ) UPDATE jobs SET once_ms = 0 WHERE id = ANY (ARRAY(SELECT id FROM jobs WHERE id = ANY (ARRAY(
      SELECT run.root_id WHERE '' = ANY (names) UNION ALL SELECT id FROM steps
      UNION ALL SELECT r.id FROM steps s CROSS JOIN LATERAL (
        SELECT id FROM jobs WHERE root_id = run.root_id AND parent_id BETWEEN s.id AND s.id AND kind = s.kind OFFSET 0) r))
    AND (once_ms IS NULL AND state <> 'running') IS TRUE FOR NO KEY UPDATE SKIP LOCKED));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".apply_once_steps TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_job(
  object text, is_child boolean, children integer, INOUT inherited jsonb,
  OUT job "${COPPICE_SCHEMA:-coppice}".jobs, OUT on_duplicate text
) LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  fields jsonb := _job_fields(_shield(object));
  step record;
  meta jsonb;
  open_for bigint;
  required text := inherited ->> '';
BEGIN
  inherited := inherited - '';
  IF fields ->> 'children' <> '[]' THEN
    PERFORM _refuse('children', 'expected a list of jobs');
  END IF;
  IF fields ->> '$schema' NOT LIKE '"%' THEN
    PERFORM _expected('$schema', 'a string', fields ->> '$schema');
  END IF;
  job.kind := _name('kind', _string('kind', coalesce(fields ->> 'kind', '""')), 128);
  IF fields ? 'wait_for' THEN
    step := _wait_for(job.kind, fields);
    meta := step.meta;
    open_for := step.open_for;
    job.skip_on_timeout := _skip_on_timeout(fields, open_for);
  ELSIF fields ? 'open' THEN
    open_for := coalesce(nullif(_duration('open', _duration_text('open', fields ->> 'open')), 0), 86400000000000);
  END IF;
  job.args := CASE WHEN fields ? 'args' THEN _args(_unshield(fields ->> 'args')) ELSE '{}' END;
  job.queue := CASE WHEN fields ? 'queue' THEN _name('queue', _string('queue', fields ->> 'queue'), 128) ELSE 'default' END;
  job.priority := CASE WHEN fields ? 'priority'
    THEN _between('priority', _integer('priority', fields ->> 'priority'), -32768, 32767) ELSE 0 END;
  job.max_attempts := CASE WHEN fields ? 'max_attempts'
    THEN _between('max_attempts', _integer('max_attempts', fields ->> 'max_attempts'), 1, 10000) ELSE 10 END;

  IF fields ?| '{meta,subject,origin,share,expect,on_missing,after}' OR job.kind = 'coppice.signal' THEN
    meta := _meta(fields, meta);
    PERFORM _check_signal(job.kind, meta, open_for, children);
    job.meta := _encode_meta(inherited || meta);
    inherited := inherited || jsonb_strip_nulls(
      jsonb_build_object('coppice.subject', meta -> 'coppice.subject', 'coppice.origin', meta -> 'coppice.origin',
        'coppice.share', meta -> 'coppice.share'));
  ELSIF inherited <> '{}' THEN
    job.meta := _encode_meta(inherited);
  END IF;
  IF fields ?| '{on_failure,on_failure_when,on_failure_undoes}' THEN
    job.meta := _encode_meta(coalesce(job.meta::jsonb, '{}') || _on_failure(fields, is_child));
  END IF;

  job.run_at := now();
  IF fields ?| '{delay,run_at,timeout,max_age,deadline,keep_for}' THEN
    job := _with_times(job, fields);
  END IF;
  IF fields ? 'backoff' THEN
    job := _with_backoff(job, fields ->> 'backoff');
  END IF;
  job.sealed := open_for IS NULL;
  IF job.kind <> 'coppice.signal' OR open_for <> 315360000000000000 THEN -- tree.MaxDuration: no timeout
    job.seal_by := statement_timestamp() + _millis('open', open_for) * interval '1 millisecond';
  END IF;
  job.pending := children;
  job.round := (fields ? 'children' OR open_for IS NOT NULL)::integer;
  IF meta ? 'coppice.after' OR inherited ? 'coppice.after' THEN
    IF NOT is_child THEN
      PERFORM _refuse('after', 'applies only to children, and this job is a root; give it and its dependencies one parent');
    END IF;
    inherited := inherited || '{"coppice.after": "[]"}';
    IF job.round > 0 THEN
      job.meta := _encode_meta(inherited || coalesce(meta, '{}')
        || jsonb_build_object('coppice.open_ms', coalesce(_millis('open', open_for), 0)::text));
    END IF;
    job.blocked_on := 'dependencies';
    job.sealed := false;
    job.seal_by := NULL;
    job.round := 1;
  END IF;

  IF fields ? 'max_running' THEN
    job.tree_limit := nullif(_between('max_running', _integer('max_running', fields ->> 'max_running'), 0, 1000000), 0);
    IF is_child AND job.tree_limit > 0 THEN
      PERFORM _refuse('max_running', 'applies to a whole tree, and this job is a child; set it on the root');
    END IF;
  END IF;
  job.on_dead := CASE WHEN fields ? 'on_dead'
    THEN _choice('on_dead', _string('on_dead', fields ->> 'on_dead'), '{wait,proceed,fail}') ELSE 'wait' END;
  job.tolerate_count := CASE WHEN fields ? 'tolerate'
    THEN _between('tolerate', _integer('tolerate', fields ->> 'tolerate'), 0, 1000000) ELSE 0 END;
  job.tolerate_ratio := CASE WHEN fields ? 'tolerate_ratio'
    THEN _share('tolerate_ratio', '', _number('tolerate_ratio', fields ->> 'tolerate_ratio')) ELSE 0 END;
  job.on_lost := CASE WHEN fields ? 'on_lost'
    THEN _choice('on_lost', _string('on_lost', fields ->> 'on_lost'), '{retry,dead_letter}') ELSE 'retry' END;

  IF fields ?| '{dedup_key,on_duplicate}' THEN
    on_duplicate := _choice('on_duplicate', _string('on_duplicate', coalesce(fields ->> 'on_duplicate', 'null')), '{ignore,replace,skip}');
    IF on_duplicate <> 'ignore' AND NOT fields ? 'dedup_key' THEN
      PERFORM _refuse('on_duplicate', _quote(on_duplicate) || ' needs a dedup_key: without one nothing is a duplicate');
    ELSIF on_duplicate = 'replace' AND (is_child OR job.round > 0) THEN
      PERFORM _refuse('on_duplicate', '"replace" is for jobs that stand alone; members of trees have "skip"');
    ELSIF on_duplicate = 'skip' AND (required = 'all' OR required = 'steps' AND job.kind = 'coppice.signal') THEN
      on_duplicate := 'ignore';
    END IF;
    job.dedup_key := _name('dedup_key', _string('dedup_key', coalesce(fields ->> 'dedup_key', 'null')), 512);
  END IF;
  IF fields ? 'dedup_for' THEN
    job.dedup_ms := nullif(_millis('dedup_for', _duration('dedup_for', _duration_text('dedup_for', fields ->> 'dedup_for'))), 0);
    IF job.dedup_ms > 0 AND job.dedup_key IS NULL THEN
      PERFORM _refuse('dedup_for', 'needs a key to keep; add dedup_key');
    ELSIF job.dedup_ms > 0 AND job.kind = 'coppice.signal' THEN
      PERFORM _refuse('dedup_for', 'does not apply to a step that waits for a signal; set it on the step''s parent');
    END IF;
  END IF;
  IF fields ?| '{once,once_for}' THEN
    job := _with_once(job, fields);
  END IF;
  IF fields ? 'key' THEN
    IF NOT is_child THEN
      PERFORM _refuse('key', 'applies only to children, and this job is a root; to prevent duplicate jobs, use dedup_key');
    END IF;
    job.child_key := _name('key', _string('key', fields ->> 'key'), 512);
  END IF;
  IF fields ?| '{group,limit}' THEN
    job.group_key := _name('group', _string('group', coalesce(fields ->> 'group', 'null')), 512);
    job.limit_key := _name('limit', _string('limit', coalesce(fields ->> 'limit', 'null')), 512);
  END IF;
  IF fields ? 'tags' THEN
    job.tags := _tags(_strings('tags', fields ->> 'tags'));
  END IF;
  IF children > 0 THEN
    inherited := inherited || jsonb_build_object('', CASE WHEN meta ->> 'coppice.on_missing' = 'cancel' THEN 'all'
      WHEN job.on_dead <> 'proceed' AND job.tolerate_count = 0 AND job.tolerate_ratio = 0 THEN 'steps' END);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_rows(batch "${COPPICE_SCHEMA:-coppice}".jobs[]) RETURNS bigint[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  ids bigint[];
  keyed tid[];
BEGIN
  WITH inserted AS (
    INSERT INTO jobs (id, parent_id, root_id, state, run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, tree_limit, tree_level, skip_on_timeout,
      dedup_ms, once_ms, once_key, blocked_on)
    SELECT id, parent_id, root_id,
      CASE WHEN pending > 0 OR NOT sealed THEN 'waiting' WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END,
      run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, tree_limit, tree_level, skip_on_timeout,
      dedup_ms, once_ms, once_key, blocked_on
    FROM unnest(batch) AS n WHERE CASE WHEN dedup_ms IS NULL OR current_setting('transaction_isolation') = 'serializable' THEN true
      ELSE NOT EXISTS (SELECT FROM completed_holders(ARRAY[n.dedup_key])) END
    ORDER BY dedup_key COLLATE "C" NULLS FIRST, id
    ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING
    RETURNING id, dedup_key, ctid AS location)
  SELECT coalesce(array_agg(id), '{}'), array_agg(location) FILTER (WHERE dedup_key IS NOT NULL) INTO ids, keyed FROM inserted;
  IF keyed IS NOT NULL THEN
    ids := ARRAY(SELECT unnest(ids) EXCEPT SELECT withdraw_duplicates(keyed));
  END IF;
  RETURN ids;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._holder(key text, OUT id bigint, OUT replaceable boolean)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
-- +goose ENVSUB OFF
$$ DECLARE
  waits boolean;
BEGIN
  SELECT j.id, (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR blocked_on IS NOT NULL AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE, j.state = 'waiting' INTO id, replaceable, waits
  FROM jobs j WHERE j.dedup_key = key COLLATE "C";
  IF waits THEN
    PERFORM note_refused_inserts(ARRAY[key]);
  END IF;
  IF NOT FOUND THEN
    SELECT h.job_id, false INTO id, replaceable FROM completed_holders(ARRAY[key]) h;
  END IF;
  IF FOUND AND current_setting('synchronous_standby_names') <> '' THEN
    IF has_function_privilege(coalesce(to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text, boolean)'),
      to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text)')), 'EXECUTE')
    THEN
      PERFORM pg_catalog.pg_logical_emit_message(true, 'coppice', ''::text);
    END IF;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._replace(holder bigint, job "${COPPICE_SCHEMA:-coppice}".jobs) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
-- +goose ENVSUB OFF
$$ DECLARE
  held record;
  kept text[] := '{coppice.schedule,coppice.scheduled_at,coppice.schedule_cause,coppice.schedule_zone}';
BEGIN
  PERFORM FROM jobs WHERE id = ANY (ARRAY(WITH RECURSIVE above (id) AS (
    SELECT holder UNION ALL SELECT j.parent_id FROM above a
    CROSS JOIN LATERAL (SELECT parent_id, blocked_on FROM jobs WHERE id = a.id OFFSET 0) j
    WHERE blocked_on IS NOT NULL
  ) SELECT id FROM above WHERE id <> holder)) ORDER BY id FOR UPDATE;
  SELECT j.group_key, j.limit_key, j.root_id, j.tree_limit, j.tree_level, j.parent_id, j.meta, j.sealed INTO held FROM jobs j
  WHERE j.id = holder AND (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR blocked_on IS NOT NULL AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  IF held.parent_id IS NOT NULL THEN
    job.tree_limit := held.tree_limit;
    job.tree_level := held.tree_level;
    job.limit_key := CASE WHEN held.tree_limit IS NULL THEN nullif(job.limit_key, ' ') ELSE coalesce(job.limit_key, ' ') END;
    kept := kept || '{coppice.subject,coppice.origin,coppice.share,coppice.after}'::text[]
      || CASE WHEN NOT held.sealed THEN '{coppice.on_missing}'::text[] END;
  END IF;
  IF held.meta::text ~ array_to_string(kept, '|') THEN
    job.meta := (SELECT jsonb_strip_nulls(jsonb_object_agg(k, held.meta -> k)) FROM unnest(kept) k
      WHERE k <> 'coppice.schedule_zone' OR job.meta::jsonb -> 'coppice.schedule' IS NULL) || coalesce(job.meta::jsonb, '{}');
  END IF;
  UPDATE jobs j SET state = CASE WHEN j.state = 'waiting' THEN j.state WHEN job.run_at > now() THEN 'scheduled' ELSE 'ready' END, run_at = job.run_at,
    kind = job.kind, args = job.args, queue = job.queue, priority = job.priority, max_attempts = job.max_attempts,
    timeout_ms = job.timeout_ms, max_age_ms = job.max_age_ms, backoff_base_ms = job.backoff_base_ms, backoff_cap_ms = job.backoff_cap_ms,
    backoff_factor = job.backoff_factor, backoff_jitter = job.backoff_jitter, tags = job.tags, meta = job.meta, keep_ms = job.keep_ms,
    on_dead = job.on_dead, on_lost = job.on_lost, tolerate_count = job.tolerate_count, tolerate_ratio = job.tolerate_ratio,
    group_key = job.group_key, limit_key = job.limit_key, tree_limit = job.tree_limit, tree_level = job.tree_level,
    skip_on_timeout = job.skip_on_timeout, dedup_ms = job.dedup_ms, once_ms = job.once_ms, once_key = job.once_key,
    deadline_at = job.deadline_at, claim_seq = j.claim_seq + 1, attempt = 0, lost = 0, snoozes = 0, restores = 0,
    age_from = statement_timestamp(), parked = false, progress = NULL, checkpoint = NULL, steps = NULL, circuit = NULL
  WHERE j.id = holder;
  IF held.group_key IS NOT NULL OR held.limit_key IS NOT NULL THEN
    INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
    VALUES (job.queue, ARRAY[held.group_key], ARRAY[held.limit_key], CASE WHEN held.tree_limit IS NOT NULL THEN ARRAY[held.root_id] END);
  END IF;
  RETURN true;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_many(
  batch "${COPPICE_SCHEMA:-coppice}".jobs[], policies text[], parents integer[], ordinals integer[], OUT id bigint, OUT outcome text
) LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
-- +goose ENVSUB OFF
$$ DECLARE
  job jobs := batch[1];
  earlier bigint; -- the holder of the root's key, in case it ends during the insert
  holder bigint;
  path text;
  keyed jobs[];
  taken bigint[];
  held boolean[];
  omitted boolean[] := array_fill(false, ARRAY[cardinality(batch)]);
  skipped integer[] := array_fill(0, ARRAY[cardinality(batch)]); -- of each job's children
  rest jobs[] := '{}';
  freed text[] := '{}'; -- the keys of the removed rows, which a later job of the tree may take
  has_new_work boolean; -- a once-only job has got its key; otherwise the tree may be a repeated insert
BEGIN
  id := job.id;
  outcome := 'inserted';
  keyed := ARRAY(SELECT j FROM unnest(batch) AS j WHERE j.dedup_key IS NOT NULL);
  IF cardinality(keyed) = 0 THEN
    PERFORM _insert_rows(batch);
    RETURN;
  END IF;
  IF job.dedup_key IS NOT NULL THEN
    earlier := (_holder(job.dedup_key)).id;
  END IF;
  taken := _insert_rows(keyed);
  held := ARRAY(
    SELECT bool_or(u.has_key) AND count(*) = 1
    FROM (SELECT j.id, j.dedup_key IS NOT NULL FROM unnest(batch) AS j UNION ALL SELECT unnest(taken), false) AS u(id, has_key)
    GROUP BY u.id ORDER BY u.id);
  has_new_work := EXISTS (SELECT FROM unnest(keyed) AS j WHERE j.once_key IS NOT NULL AND j.id = ANY (taken));

  FOR i IN 1..cardinality(batch) LOOP
    job := batch[i];
    IF held[i] AND job.dedup_key = ANY (freed) AND NOT omitted[parents[i]] THEN
      held[i] := cardinality(_insert_rows(ARRAY[job])) = 0;
    END IF;
    IF i > 1 AND omitted[parents[i]] THEN
      omitted[i] := true;
      IF job.dedup_key IS NOT NULL AND NOT held[i] THEN
        DELETE FROM jobs j WHERE j.id = job.id;
        freed := array_append(freed, job.dedup_key);
      END IF;
    ELSIF held[i] AND policies[i] <> 'skip' AND job.once_key IS NOT NULL AND has_new_work
      AND NOT EXISTS (SELECT FROM jobs j WHERE j.dedup_key = job.dedup_key COLLATE "C" AND j.once_key IS NULL)
    THEN -- the check at its start knows the work by that key anyway
      job.dedup_key := NULL;
      job.dedup_ms := NULL;
      batch[i] := job;
    ELSIF held[i] AND policies[i] <> 'skip' THEN
      holder := (_holder(job.dedup_key)).id;
      path := _path(parents, ordinals, i, 'dedup_key');
      RAISE unique_violation USING COLUMN = path, CONSTRAINT = 'jobs_dedup',
        MESSAGE = format('%s: %s is held by %s', path, _quote(job.dedup_key), coalesce(
          (SELECT 'completed job ' || h.job_id || ' until its period ends' FROM completed_holders(ARRAY[job.dedup_key]) h),
          'live job ' || holder, 'a job that has just ended')),
        HINT = 'The tree was not inserted. Wait for that job, use another key, or set on_duplicate to skip.';
    ELSIF held[i] AND i = 1 THEN
      omitted[i] := true;
      id := coalesce((_holder(job.dedup_key)).id, earlier);
      outcome := 'duplicate';
      IF id IS NULL THEN -- taking the key now would be out of order
        RAISE serialization_failure USING MESSAGE = 'a dedup key was taken and released during the insert; insert again';
      END IF;
    ELSIF held[i] THEN
      omitted[i] := true;
      skipped[parents[i]] := skipped[parents[i]] + 1;
    END IF;
  END LOOP;

  FOR i IN 1..cardinality(batch) LOOP
    CONTINUE WHEN omitted[i];
    job := batch[i];
    job.pending := job.pending - skipped[i];
    IF job.dedup_key IS NULL THEN
      rest := array_append(rest, job);
    ELSIF skipped[i] > 0 THEN
      UPDATE jobs j SET pending = job.pending,
        state = CASE WHEN job.pending > 0 OR NOT j.sealed THEN 'waiting' WHEN j.run_at > now() THEN 'scheduled' ELSE 'ready' END
      WHERE j.id = job.id;
    END IF;
  END LOOP;
  PERFORM _insert_rows(rest);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_document(
  document text, schema_name text, notify boolean, OUT id bigint, OUT outcome text
) LANGUAGE plpgsql SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  parents integer[];
  ordinals integer[];
  counts integer[];
  levels integer[];
  lines integer[];
  objects text[];
  current integer; -- the job that an error is about
  parsed record;
  job jobs;
  root jobs;
  batch jobs[];
  ids bigint[];
  policies text[];
  inherited jsonb[];
  clash record;
  field text;
  written record;
  has_once_rows boolean := false;
  blocked boolean := false;
  checked record;
BEGIN
  PERFORM document::json;
  SELECT * INTO parents, ordinals, counts, levels, lines, objects FROM _split_document(document);
  BEGIN -- writes nothing, so its subtransaction gets no transaction id
    FOR i IN 1..cardinality(objects) LOOP
      current := i;
      parsed := _read_job(objects[i], i > 1, counts[i], coalesce(inherited[parents[i]], '{}'));
      inherited[i] := parsed.inherited;
      blocked := blocked OR parsed.inherited ? 'coppice.after';
      policies[i] := parsed.on_duplicate;
      job := parsed.job;
      has_once_rows := has_once_rows OR (i > 1 AND job.once_ms = 0) IS TRUE;
      job.id := nextval('job_ids');
      ids[i] := job.id;
      IF i = 1 THEN
        root := job;
      END IF;
      job.root_id := root.id;
      job.parent_id := ids[parents[i]];
      IF root.tree_limit IS NOT NULL THEN
        job.tree_limit := root.tree_limit;
        job.tree_level := levels[i];
        job.limit_key := coalesce(job.limit_key, ' '); -- jobsql.TreeOnlyKey
      END IF;
      batch[i] := job;
    END LOOP;
    IF cardinality(batch) > 1 THEN
      SELECT * INTO clash FROM (
        SELECT 'key' AS field, j.child_key AS key, j.ordinality::integer AS n,
          min(j.ordinality::integer) OVER (PARTITION BY j.parent_id, j.child_key) AS first
        FROM unnest(batch) WITH ORDINALITY AS j WHERE j.child_key IS NOT NULL
        UNION ALL
        SELECT 'dedup_key', d.dedup_key, d.n, d.first FROM (
          SELECT j.dedup_key, j.once_key, j.ordinality::integer AS n, min(j.ordinality::integer) OVER (PARTITION BY j.dedup_key) AS first
          FROM unnest(batch) WITH ORDINALITY AS j WHERE j.dedup_key IS NOT NULL
        ) AS d WHERE policies[d.n] IS DISTINCT FROM 'skip' AND num_nulls(d.once_key, (batch[d.first]).once_key) > 0
      ) AS k WHERE k.n > k.first ORDER BY k.field <> 'key', k.n LIMIT 1;
      IF FOUND THEN
        current := clash.n;
        PERFORM _refuse(clash.field, format('%s is the key of %s too; %s', _quote(clash.key),
          coalesce(nullif(_path(parents, ordinals, clash.first, ''), ''), 'the root'),
          CASE clash.field WHEN 'key' THEN 'keys are unique under a parent' ELSE 'only one live job holds a key' END));
      END IF;
    END IF;
    IF blocked THEN
      checked := _check_dependencies(batch, parents, policies);
      batch := checked.batch;
      current := checked.current;
      IF checked.problem IS NOT NULL THEN
        PERFORM _refuse('after', checked.problem);
      END IF;
    END IF;
    IF has_once_rows THEN -- as Plan.checkOnceRows
      SELECT * INTO clash FROM (
        SELECT r.n, min(r.n) OVER (PARTITION BY coalesce(r.step_key, r.step_kind), r.kind, r.args::jsonb::text) AS first FROM (
          SELECT b.*, first_value(b.child_key) OVER branch AS step_key, first_value(b.kind) OVER branch AS step_kind FROM (
            SELECT j.ordinality::integer AS n, j.kind, j.args, j.child_key, j.once_ms,
              max(j.ordinality) FILTER (WHERE j.parent_id = j.root_id) OVER (ORDER BY j.ordinality) AS step
            FROM unnest(batch) WITH ORDINALITY AS j
          ) AS b WINDOW branch AS (PARTITION BY b.step ORDER BY b.n)
        ) AS r WHERE r.once_ms = 0 AND (r.n > r.step OR r.child_key IS NULL)
      ) AS k WHERE k.n > k.first ORDER BY k.n LIMIT 1;
      IF FOUND THEN
        current := clash.n;
        PERFORM _refuse('once', format('it has the kind and args of %s, so only one of them would run; remove one, or add an ID that tells them apart',
          _path(parents, ordinals, clash.first, '')));
      END IF;
    END IF;
  EXCEPTION WHEN invalid_parameter_value OR untranslatable_character OR character_not_in_repertoire THEN
    GET STACKED DIAGNOSTICS field = COLUMN_NAME;
    RAISE invalid_parameter_value USING COLUMN = _path(parents, ordinals, current, field),
      MESSAGE = concat_ws(CASE field WHEN '' THEN ': ' ELSE '.' END, nullif(_path(parents, ordinals, current, ''), ''), SQLERRM)
        || CASE WHEN lines[current] > 1 THEN format(' (in the job that begins on line %s)', lines[current]) ELSE '' END;
  END;

  IF schema_name IS NULL THEN
    PERFORM _check_failure_job(batch);
    RETURN;
  ELSIF cardinality(batch) = 1 THEN
    written := _insert_one(batch[1], policies[1]);
  ELSE
    written := _insert_many(batch, array_replace(policies, NULL, 'ignore'), parents, ordinals);
  END IF;
  id := written.id;
  outcome := written.outcome;
  IF notify AND outcome <> 'duplicate' THEN
    PERFORM _wake(schema_name, q.queue) FROM (SELECT DISTINCT j.queue FROM unnest(batch) AS j) AS q;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_plain(
  kind text, args text, queue text, priority integer, due timestamptz, group_key text, limit_key text, max_attempts integer,
  dedup_key text, on_duplicate text, tags text[], OUT id bigint, OUT outcome text
) LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  job jobs;
  written record;
BEGIN
  job.kind := _name('kind', kind, 128);
  job.args := _args(args);
  job.queue := _name('queue', queue, 128);
  job.priority := CASE WHEN priority IS NULL THEN 0 ELSE _between('priority', priority, -32768, 32767) END;
  job.max_attempts := CASE WHEN max_attempts IS NULL THEN 10 ELSE _between('max_attempts', max_attempts, 1, 10000) END;
  IF num_nonnulls(dedup_key, group_key, limit_key, tags) > 0 THEN
    job.dedup_key := _name('dedup_key', dedup_key, 512);
    job.group_key := _name('group', group_key, 512);
    job.limit_key := _name('limit', limit_key, 512);
    job.tags := _tags(tags);
  END IF;
  id := nextval('job_ids');
  IF dedup_key IS NULL THEN
    INSERT INTO jobs (id, root_id, state, run_at, kind, args, queue, priority, max_attempts, group_key, limit_key, tags)
    VALUES (id, id, CASE WHEN due > now() THEN 'scheduled' ELSE 'ready' END, due, job.kind, job.args, job.queue, job.priority,
      job.max_attempts, job.group_key, job.limit_key, job.tags);
    outcome := 'inserted';
    RETURN;
  END IF;
  job.id := id;
  job.root_id := id;
  job.run_at := due;
  job.pending := 0;
  job.round := 0;
  job.sealed := true;
  job.on_dead := 'wait';
  job.on_lost := 'retry';
  job.tolerate_count := 0;
  job.tolerate_ratio := 0;
  written := _insert_one(job, on_duplicate);
  id := written.id;
  outcome := written.outcome;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
-- End of the generated part.

-- Starts the steps that waited only for older workers to stop, which takes the new functions. Their needs were met before that wait.
SELECT set_config('coppice.releasing', 'on', true);
SELECT "${COPPICE_SCHEMA:-coppice}".unblock(n.nspname, array_agg(j.id), '{}')
FROM "${COPPICE_SCHEMA:-coppice}".jobs j JOIN pg_class c ON c.oid = j.tableoid JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE j.blocked_on = 'upgrade' GROUP BY n.nspname;
SELECT set_config('coppice.releasing', '', true);
