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
DROP TRIGGER IF EXISTS keep_retained ON "${COPPICE_SCHEMA:-coppice}".bulks;
DROP TRIGGER IF EXISTS keep_retained ON "${COPPICE_SCHEMA:-coppice}".job_bulks;
DROP TRIGGER IF EXISTS keep_retained ON "${COPPICE_SCHEMA:-coppice}".job_errors;
DROP TRIGGER IF EXISTS keep_retained ON "${COPPICE_SCHEMA:-coppice}".audit;
DROP TRIGGER IF EXISTS require_archive ON "${COPPICE_SCHEMA:-coppice}".audit;
DROP TRIGGER IF EXISTS set_archive_after ON "${COPPICE_SCHEMA:-coppice}".queues;
DROP TRIGGER IF EXISTS keep_settings ON "${COPPICE_SCHEMA:-coppice}".queues;
DROP TRIGGER IF EXISTS lock_for_rescue ON "${COPPICE_SCHEMA:-coppice}".jobs;
DROP TRIGGER IF EXISTS guard_schedule ON "${COPPICE_SCHEMA:-coppice}".schedules;
DROP TRIGGER IF EXISTS note_outdated_scheduler ON "${COPPICE_SCHEMA:-coppice}".schedules;
DROP TRIGGER IF EXISTS refuse_leased_run ON "${COPPICE_SCHEMA:-coppice}".workers;
DROP TRIGGER IF EXISTS require_schema ON "${COPPICE_SCHEMA:-coppice}".schedules;
DROP TRIGGER IF EXISTS note_older_schema ON "${COPPICE_SCHEMA:-coppice}".schedules;
DROP TRIGGER IF EXISTS follow_older_scheduler ON "${COPPICE_SCHEMA:-coppice}".schedule_runs;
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
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers DROP reads_inputs, DROP checks_once;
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
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".require_archive;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".set_archive_after;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".lock_for_rescue;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_older_bulk;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".guard_schedule;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".refuse_leased_run;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".require_schema;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_values;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_ticks;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_ticks;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_run;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_rerun;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_older_scheduler;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._periods_of;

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
    IF OLD.steps IS NOT NULL AND starts_with(OLD.effect, 'coppice.once') IS NOT TRUE THEN
      UPDATE once_work SET interrupted_at = clock_timestamp(), due_at = now() + greatest(once_ms * interval '1 millisecond', interval '30 days')
      WHERE begun_by = OLD.id AND interrupted_at IS NULL;
    END IF;
    setting := _end_once_work(OLD.id, OLD.root_id, OLD.effect); -- an assignment is cheaper than PERFORM, which runs a query
  END IF;
  IF OLD.state <> 'running' OR num_nulls(OLD.dedup_key, OLD.dedup_ms) > 0 THEN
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
    VALUES (OLD.dedup_key, OLD.id, OLD.root_id, path, clock_timestamp() + OLD.dedup_ms * interval '1 millisecond',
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
        WHEN k.remaining IS NOT NULL OR coalesce((SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' OR closing IS NOT NULL FROM jobs WHERE id = j.parent_id),
          (SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' FROM dead_jobs WHERE id = j.parent_id), true) THEN 'wait'
        WHEN j.fanned_out THEN 'start'
        WHEN strpos(j.meta::text, '"coppice.if":') > 0 AND j.pending + j.dead = 0 AND conditions_hold(schema_name, j.parent_id, j.meta) IS NOT TRUE
          THEN CASE WHEN NOT conditions_hold(schema_name, j.parent_id, j.meta) THEN 'skip' ELSE 'evaluate' END
        WHEN strpos(j.meta::text, '"coppice.needs":') > 0 AND j.meta ->> 'coppice.needs' IS NOT NULL AND (j.seal_by > '2210-01-01Z' OR j.waits_for IS NOT NULL)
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
      WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND closing IS NULL
    ), waiting AS (
      UPDATE jobs j SET waits_for = CASE d.next WHEN 'evaluate' THEN (j.meta ->> 'coppice.if')::json ->> 0 ELSE d.remaining END,
        age_from = CASE WHEN d.next = 'evaluate' AND j.seal_by > '2210-01-01Z' THEN statement_timestamp() ELSE j.age_from END,
        seal_by = CASE WHEN d.next = 'evaluate' THEN '2210-01-01Z' ELSE greatest(j.seal_by, '2250-01-01Z') END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next <> 'start'
    ), started AS (
      UPDATE jobs j SET waits_for = NULL, claim_seq = j.claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(j.run_at, now()),
        round = CASE WHEN d.open_ms IS NOT NULL OR j.pending + j.dead > 0 THEN j.round ELSE 0 END, sealed = coalesce(d.open_ms, 0) = 0,
        meta = CASE WHEN d.fanned_out THEN replace(j.meta::text, '"coppice.open_ms":"0",', '')::json ELSE j.meta END,
        seal_by = statement_timestamp() + nullif(d.open_ms, 0) * interval '1 millisecond',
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
      SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c);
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
      SELECT true FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 LIMIT 1)), '{}');
  END IF;
  SELECT array_agg(c.id), array_agg(c.ctid) FILTER (WHERE doubtful IS NULL AND c.has_one_dependency
    AND (SELECT closing IS NULL AND (sealed OR seal_by < '2200-01-01Z') FROM jobs WHERE id = u.parent)
    AND coalesce((SELECT true FROM audit WHERE root_id = c.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = c.root_id LIMIT 1)) IS NULL)
  INTO ids, locations FROM unnest(parents, keys) AS u(parent, key) CROSS JOIN LATERAL (
    SELECT id, ctid, root_id, waits_for IS NULL AND strpos(meta ->> 'coppice.after', ',') = 0 AS has_one_dependency
    FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = u.key
      AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c;
  IF locations IS NOT NULL THEN
    WITH started AS (
      UPDATE jobs SET claim_seq = claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(run_at, now()), round = 0,
        sealed = true, seal_by = NULL, state = CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      WHERE ctid = ANY (locations) AND (NOT sealed AND closing IS NULL AND pending + dead = 0 AND strpos(meta::text, '"coppice.open_ms"') = 0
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
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_undone(root bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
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
      WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0
      UNION ALL
      SELECT c.root_id, NULL, NULL, array_agg(c.parent_id) FROM (SELECT DISTINCT root_id, parent_id FROM changed WHERE parent_id IS NOT NULL) c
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
  WHEN 'rerun' THEN
    PERFORM _link_rerun(NEW.root_id, NEW.job_id, NEW.detail);
  WHEN 'bulk' THEN -- the step has locked this row of the original, so the latest run is its own
    INSERT INTO rerun_outcomes (root_id, bulk_id) SELECT max(root_id), NEW.bulk_id FROM reruns WHERE original_id = NEW.original_id
    ON CONFLICT DO NOTHING;
  WHEN 'detached' THEN
    PERFORM _refuse_undone(OLD.root_id);
    INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT NEW.id, root_id, undoes FROM failure_jobs WHERE job_id = OLD.root_id;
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
      PERFORM _refuse_undone(t.root_id);
      UPDATE failures SET retried = true WHERE root_id = t.root_id;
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
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_rerun(old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  WITH added AS (
    INSERT INTO period_runs (root_id, rerun_of, schedule, tick, cause, starts_at, position, kind, value, named_value, maybe_same)
    SELECT new_root, old_root, r.schedule, r.tick, r.cause, r.starts_at, r.position, r.kind, r.value, r.named_value, r.maybe_same
    FROM period_runs r WHERE r.root_id = old_root AND new_root IS NOT NULL ON CONFLICT DO NOTHING RETURNING root_id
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
-- End of the generated part.
