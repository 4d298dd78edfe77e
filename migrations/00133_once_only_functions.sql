-- Records the end of once-only jobs, and reads the fields once and once_for in SQL inserts (docs/internals/once.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 133; oldest program version 1';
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
      once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, app_version,
      tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, dedup_key, state, result, finished_at)
    SELECT id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
      deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
      pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
      tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, held,
      hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, nullif(effect, 'coppice.once'), tags,
      CASE WHEN strpos(meta::text, '"coppice.early.') > 0
        THEN regexp_replace(meta::text, E'(?<=[{,])("coppice[.]early[.](?:[^"\\\\]|\\\\.)*"):"(?:[^"\\\\]|\\\\.)*",', '', 'g')::json ELSE meta END,
      once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, NEW.app_version,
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
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_undo(job bigint, root_completed boolean) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  undone bigint;
  runs bigint[];
BEGIN
  UPDATE failure_jobs SET completed = root_completed AND NOT EXISTS (SELECT FROM dead_jobs WHERE root_id = job)
    AND NOT EXISTS (SELECT FROM history WHERE root_id = job AND parent_id IS NOT NULL AND (state = 'cancelled' OR cancelled + removed > 0))
    AND NOT EXISTS (SELECT FROM audit WHERE root_id = job AND action IN ('delete', 'purge', 'discard'))
  WHERE job_id = job AND undoes RETURNING CASE WHEN completed THEN root_id END INTO undone;
  IF (SELECT job_id FROM failures WHERE root_id = undone) = job THEN -- not just a detached part of the undo
    runs := undone || ARRAY(
      SELECT o.root_id FROM reruns own CROSS JOIN LATERAL (SELECT * FROM reruns WHERE original_id = own.original_id OFFSET 0) o
      WHERE own.root_id = undone AND o.work_id = own.work_id);
    DELETE FROM kept_keys WHERE expires_at > clock_timestamp() AND root_id = ANY (runs);
    UPDATE once_work SET done_by = NULL, done_in = NULL, done_at = NULL WHERE done_in = ANY (runs);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._job_fields(object text) RETURNS jsonb
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  known CONSTANT text[] := '{kind,args,children,key,queue,priority,delay,run_at,group,limit,max_running,max_attempts,timeout,max_age,
    backoff,on_lost,dedup_key,dedup_for,on_duplicate,on_dead,tolerate,tolerate_ratio,deadline,open,subject,origin,share,wait_for,expect,tags,meta,
    once,once_for,on_missing,on_failure,on_failure_when,on_failure_undoes,after,needs,keep_for,$schema}';
  name text;
  value text;
  names text[];
  texts text[];
BEGIN
  FOR name, value IN SELECT m.key, m.value::text FROM json_each(object::json) AS m LOOP
    IF strpos(name, '\') > 0 THEN
      name := _string('', to_json(name)::text);
    END IF;
    IF name <> ALL (known) THEN
      PERFORM _refuse(left(name, 60), 'unknown field; expected one of ' || array_to_string(known, ', '));
    ELSIF name = ANY (names) THEN
      PERFORM _refuse(name, 'given more than once');
    ELSIF name = 'needs' AND value !~ '^(null|[[][[:space:]]*])$' THEN
      PERFORM _refuse(name, 'applies only to a step of a schedule, and an insert from SQL is no run of one; trigger the schedule instead');
    END IF;
    names := names || name;
    texts := texts || CASE WHEN value <> 'null' OR name = 'args' THEN value END;
  END LOOP;
  RETURN coalesce(jsonb_strip_nulls(jsonb_object(names, texts)), '{}');
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._with_once(job "${COPPICE_SCHEMA:-coppice}".jobs, fields jsonb) RETURNS "${COPPICE_SCHEMA:-coppice}".jobs
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  is_once boolean := fields ->> 'once' = 'true';
BEGIN
  IF fields ->> 'once' NOT IN ('true', 'false') THEN
    PERFORM _expected('once', 'true or false', fields ->> 'once');
  END IF;
  IF fields ? 'once_for' THEN
    job.once_ms := nullif(_millis('once_for', _duration('once_for', _duration_text('once_for', fields ->> 'once_for'))), 0);
  END IF;
  IF job.once_ms > 0 AND is_once THEN
    PERFORM _refuse('once', 'cannot be combined with once_for, which knows the work by its dedup key');
  ELSIF job.once_ms > 0 AND job.dedup_key IS NULL THEN
    PERFORM _refuse('once_for', 'needs a key that names the work; add dedup_key');
  ELSIF job.once_ms > 0 THEN
    job.once_key := job.dedup_key;
    job.dedup_ms := coalesce(job.dedup_ms, job.once_ms);
  ELSIF is_once THEN
    job.once_ms := 0;
  END IF;
  IF job.once_ms IS NOT NULL AND fields ?| '{children,open,wait_for}' THEN
    PERFORM _refuse(CASE WHEN is_once THEN 'once' ELSE 'once_for' END,
      'cannot protect the children of a job, or a step that waits for a signal; set it on each job that must not run twice');
  END IF;
  RETURN job;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._with_once FROM PUBLIC;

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
      dedup_ms, once_ms, once_key)
    SELECT id, parent_id, root_id,
      CASE WHEN pending > 0 OR seal_by IS NOT NULL THEN 'waiting' WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END,
      run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, seal_by IS NULL, tree_limit, tree_level, skip_on_timeout,
      dedup_ms, once_ms, once_key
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
    PERFORM _end_once_work(OLD.id, OLD.root_id, OLD.effect);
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
      SELECT s.job_id AS id, earlier.* FROM (
        SELECT job_id, name, released_at FROM need_steps n WHERE root_id = run.root_id AND (started OR job_id = ANY (changed))
          AND (SELECT state = 'skipped' AND (n.released_at IS NULL OR (once AND NOT started)) FROM period_steps
            WHERE root_id = n.root_id AND job_id = n.job_id) OFFSET 0) s
      CROSS JOIN LATERAL (SELECT n.* FROM period_runs r CROSS JOIN LATERAL (
          SELECT * FROM need_steps WHERE root_id = r.root_id AND name = s.name AND released_at IS NOT NULL OFFSET 0) n
        WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND r.root_id <> run.root_id
          AND (s.released_at IS NULL OR (SELECT state IN ('completed', 'skipped') FROM period_steps WHERE root_id = n.root_id AND job_id = n.job_id))
        ORDER BY n.released_at DESC, n.job_id DESC LIMIT 1) earlier
    LOOP
      UPDATE need_steps SET released_at = skipped.released_at, resolved = true, resolved_for = skipped.resolved_for WHERE job_id = skipped.id;
      DELETE FROM need_edges WHERE job_id = skipped.id;
      INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', skipped.id)) copy
      WHERE e.job_id = skipped.job_id;
      took_over := true;
    END LOOP;
    INSERT INTO need_checks (root_id, doubtful) VALUES (run.root_id, started OR retried OR took_over);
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
    edges := ARRAY(SELECT e FROM need_edges e
      WHERE upstream = run.schedule AND starts_at = run.starts_at AND step = ANY (names) AND position = run.position);
  END IF;
  IF edges <> '{}' THEN
    PERFORM _examine_edges(schema_name, edges, started OR retried);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_once_work(job bigint, root bigint, effect text) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  IF starts_with(effect, 'coppice.once') IS NOT TRUE THEN
    UPDATE once_work SET begun_by = NULL, begun_at = NULL WHERE begun_by = job AND interrupted_at IS NULL;
  ELSIF EXISTS (SELECT FROM dead_jobs WHERE id = job) THEN
    UPDATE once_work SET interrupted_at = clock_timestamp(), due_at = now() + greatest(once_ms * interval '1 millisecond', interval '30 days')
    WHERE begun_by = job AND interrupted_at IS NULL;
  ELSE
    UPDATE once_work SET done_by = job, done_in = root, done_at = clock_timestamp(), begun_by = NULL, begun_at = NULL,
      due_at = CASE WHEN once_ms > 0 THEN clock_timestamp() + once_ms * interval '1 millisecond' ELSE due_at END
    WHERE begun_by = job AND interrupted_at IS NULL;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_once_work FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".once_steps(schema_name text, schedule_name text) RETURNS text[]
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  definition json := (SELECT job FROM schedules WHERE name = schedule_name AND strpos(job::text, '"once":') > 0);
BEGIN
  RETURN ARRAY(SELECT '' WHERE definition ->> 'once' = 'true'
    UNION ALL SELECT coalesce(step ->> 'key', step ->> 'kind')
    FROM json_array_elements(CASE WHEN json_typeof(definition -> 'children') = 'array' THEN definition -> 'children' END) AS step
    WHERE step ->> 'once' = 'true');
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".once_steps TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._apply_once_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  names text[] := once_steps((current_schemas(false))[2], run.schedule);
BEGIN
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
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._apply_once_steps FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  root bigint := run.root_id;
  job bigint;
BEGIN
  FOR job IN
    WITH added AS (
      INSERT INTO period_steps (root_id, job_id, name, state, children, once, dependencies, conditions)
      SELECT root, id, coalesce(child_key, kind), state, pending, once_ms IS NOT DISTINCT FROM 0,
        CASE WHEN strpos(meta::text, '"coppice.after":') > 0 THEN nullif(meta ->> 'coppice.after', '[]') END,
        CASE WHEN strpos(meta::text, '"coppice.if":') > 0 THEN ARRAY(SELECT json_array_elements_text((meta ->> 'coppice.if')::json)) END
      FROM (SELECT DISTINCT ON (id) * FROM (
        (SELECT id, child_key, kind, parent_round, 'pending' AS state, pending, meta, once_ms FROM jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0, meta, once_ms FROM dead_jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0, meta, once_ms FROM history
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT child_id, child_key, kind, nullif(round, 1), 'ended', 0, NULL, NULL FROM results WHERE parent_id = root ORDER BY child_id LIMIT 1000)
      ) c ORDER BY id, parent_round LIMIT 1000) c WHERE parent_round IS NULL
      ON CONFLICT DO NOTHING RETURNING job_id, state
    ) SELECT unnest(array_agg(job_id)) FROM added WHERE state = 'ended'
  LOOP
    PERFORM _record_step(run, job, NULL);
  END LOOP;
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
    PERFORM _apply_once_steps(run);
  END IF;
  FOREACH change IN ARRAY changes LOOP
    takes_over := takes_over OR change.event = 'started' OR (change.event = 'retried' AND lost_tick IS NOT TRUE);
    run.operator_completed := run.operator_completed OR change.by_operator;
    run.partial := run.partial AND change.by_operator IS NOT TRUE; -- an optional step can be completed after its run
    IF change.event = 'started' THEN -- a rerun copies the jobs that an operator has decided about
      PERFORM _add_steps(run);
      SELECT run.dismissed OR bool_or(state = 'cancelled' AND starts_with(error, 'dismissed: ')) IS TRUE,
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
    WHERE takes_over OR p.root_id = root OR (run.state = 'completed' AND p.state IN ('stalled', 'dead', 'cancelled'));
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
