-- Completes a job in its handler's transaction (docs/internals/settle.md, In the caller's transaction).

-- An insert asks for a completion. Only rows with wake_ups outlive their transaction, until the worker reads them.
CREATE TABLE coppice.completions (
  job_id      bigint NOT NULL,
  claim_seq   bigint NOT NULL,
  worker_id   bigint NOT NULL,
  parent_id   bigint,
  deferred    boolean NOT NULL, -- It is written at the commit. The trigger sets this, so an insert fails if the trigger is disabled.
  keep        boolean,          -- Whether to write a row of history.
  result      json,
  wake_ups    jsonb,            -- The waiters, queues and cascades that the worker must wake.
  role        text,             -- The setting "role" at the time of the call.
  app_version text,
  CONSTRAINT completions_pkey PRIMARY KEY (job_id, claim_seq)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_truncate = false
);

-- Statements 1 to 3 of a settle, for one job and with the same locks. It runs before a row of completions is inserted, and again
-- at the commit if it has deferred the work. It uses the primary keys and jobs_blocked.
CREATE FUNCTION coppice.write_completion() RETURNS trigger LANGUAGE plpgsql
  SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on
  SET enable_nestloop = on SET enable_hashjoin = off SET enable_mergejoin = off SET enable_sort = off
  SET max_parallel_workers_per_gather = 0 SET array_nulls = on SET timezone = 'UTC' SET datestyle = 'ISO, MDY' AS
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
REVOKE ALL ON FUNCTION coppice.write_completion FROM PUBLIC;

CREATE TRIGGER write_completion BEFORE INSERT ON coppice.completions FOR EACH ROW
  WHEN (NEW.deferred IS NULL) EXECUTE FUNCTION coppice.write_completion();
-- A handler may set session_replication_role. Replicated rows do not meet the trigger's condition.
ALTER TABLE coppice.completions ENABLE ALWAYS TRIGGER write_completion;

CREATE CONSTRAINT TRIGGER write_completion_at_commit AFTER INSERT ON coppice.completions INITIALLY DEFERRED FOR EACH ROW
  WHEN (NEW.deferred) EXECUTE FUNCTION coppice.write_completion();
