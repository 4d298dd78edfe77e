-- skip_on_timeout is true for a signal step that its timeout skips (docs/signals.md), and otherwise NULL.
-- Also, a job that a duplicate replaces keeps its tick and zone, even if it is a child.

-- +goose Up
-- +goose ENVSUB ON
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".dead_jobs IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN skip_on_timeout boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD COLUMN skip_on_timeout boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD COLUMN skip_on_timeout boolean;
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 63; oldest program version 1';
SET LOCAL check_function_bodies = off;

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
      tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, held,
      hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
      skip_on_timeout,
      tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, dedup_key, state, result, finished_at)
    SELECT id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
      deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
      pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
      tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, held,
      hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags,
      CASE WHEN strpos(meta::text, '"coppice.early.') > 0
        THEN regexp_replace(meta::text, E'(?<=[{,])("coppice[.]early[.](?:[^"\\\\]|\\\\.)*"):"(?:[^"\\\\]|\\\\.)*",', '', 'g')::json ELSE meta END,
      skip_on_timeout,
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
          AND (NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z') AND num_nulls(closing) = 1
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
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._wait_for(kind text, fields jsonb, OUT meta jsonb, OUT open_for bigint)
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  step jsonb := _nested_fields('wait_for', fields ->> 'wait_for', '{name,timeout,prompt,skip_on_timeout}');
BEGIN
  meta := jsonb_strip_nulls(jsonb_build_object(
    'coppice.signal', _string('wait_for.name', coalesce(step ->> 'name', '""')),
    'coppice.prompt', nullif(_string('wait_for.prompt', coalesce(step ->> 'prompt', '""')), '')));
  IF kind <> 'coppice.signal' THEN
    PERFORM _refuse('kind', format('must be %s for a job with wait_for', _quote('coppice.signal')));
  ELSIF fields ? 'args' THEN
    PERFORM _refuse('args', 'cannot be used with wait_for; use its prompt');
  ELSIF fields ?| '{open,timeout}' THEN
    PERFORM _refuse('wait_for', 'cannot be used with open or timeout; it has a timeout of its own');
  END IF;
  open_for := _duration('wait_for.timeout', nullif(_duration_text('wait_for.timeout', step ->> 'timeout'), 'none'));
  open_for := coalesce(nullif(open_for, 0), 315360000000000000);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._skip_on_timeout(fields jsonb, open_for bigint) RETURNS boolean
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  step jsonb := _nested_fields('wait_for', fields ->> 'wait_for', '{name,timeout,prompt,skip_on_timeout}');
  skips text := nullif(step ->> 'skip_on_timeout', 'false');
BEGIN
  IF skips <> 'true' THEN
    PERFORM _expected('wait_for.skip_on_timeout', 'true or false', skips);
  ELSIF skips = 'true' AND open_for = 315360000000000000 THEN
    PERFORM _refuse('wait_for.skip_on_timeout', 'needs a timeout: without one the step is never skipped');
  END IF;
  RETURN skips = 'true';
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._skip_on_timeout FROM PUBLIC;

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
  job.seal_by := statement_timestamp() + _millis('open', open_for) * interval '1 millisecond';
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
    job.seal_by := statement_timestamp() + 250 * 365 * interval '24 hours'; -- jobsql.BlockedFor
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
BEGIN
  WITH inserted AS (
    INSERT INTO jobs (id, parent_id, root_id, state, run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, tree_limit, tree_level, skip_on_timeout)
    SELECT id, parent_id, root_id,
      CASE WHEN pending > 0 OR seal_by IS NOT NULL THEN 'waiting' WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END,
      run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, seal_by IS NULL, tree_limit, tree_level, skip_on_timeout
    FROM unnest(batch) ORDER BY dedup_key COLLATE "C" NULLS FIRST, id
    ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING
    RETURNING id)
  SELECT coalesce(array_agg(id), '{}') INTO ids FROM inserted;
  RETURN ids;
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
    CROSS JOIN LATERAL (SELECT parent_id, sealed, seal_by FROM jobs WHERE id = a.id OFFSET 0) j
    WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z'
  ) SELECT id FROM above WHERE id <> holder)) ORDER BY id FOR UPDATE;
  SELECT j.group_key, j.limit_key, j.root_id, j.tree_limit, j.tree_level, j.parent_id, j.meta, j.sealed INTO held FROM jobs j
  WHERE j.id = holder AND (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE FOR UPDATE;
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
    skip_on_timeout = job.skip_on_timeout,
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
