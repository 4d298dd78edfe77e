-- Lets a job keep its dedup key for a period after it completes (docs/internals/settle.md, Kept keys).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 82; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._job_fields(object text) RETURNS jsonb
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  known CONSTANT text[] := '{kind,args,children,key,queue,priority,delay,run_at,group,limit,max_running,max_attempts,timeout,max_age,
    backoff,on_lost,dedup_key,dedup_for,on_duplicate,on_dead,tolerate,tolerate_ratio,deadline,open,subject,origin,share,wait_for,expect,tags,meta,
    on_missing,on_failure,on_failure_when,on_failure_undoes,after,keep_for,$schema}';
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
    END IF;
    names := names || name;
    texts := texts || CASE WHEN value <> 'null' OR name = 'args' THEN value END;
  END LOOP;
  RETURN coalesce(jsonb_strip_nulls(jsonb_object(names, texts)), '{}');
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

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
      dedup_ms)
    SELECT id, parent_id, root_id,
      CASE WHEN pending > 0 OR seal_by IS NOT NULL THEN 'waiting' WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END,
      run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, seal_by IS NULL, tree_limit, tree_level, skip_on_timeout,
      dedup_ms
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
$$ BEGIN
  SELECT j.id, (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE INTO id, replaceable
  FROM jobs j WHERE j.dedup_key = key COLLATE "C";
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
    skip_on_timeout = job.skip_on_timeout, dedup_ms = job.dedup_ms,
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

  FOR i IN 1..cardinality(batch) LOOP
    job := batch[i];
    IF i > 1 AND omitted[parents[i]] THEN
      omitted[i] := true;
      IF job.dedup_key IS NOT NULL AND NOT held[i] THEN
        DELETE FROM jobs j WHERE j.id = job.id;
      END IF;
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
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  completed boolean;
BEGIN
  IF OLD.state <> 'running' OR OLD.dedup_key IS NULL OR TG_TABLE_SCHEMA = '$user' THEN -- no search_path can hold that name
    RETURN NULL;
  END IF;
  SELECT state = 'completed' INTO completed FROM history WHERE id = OLD.id AND finished_at IN (now(), statement_timestamp());
  IF NOT FOUND THEN
    completed := OLD.closing IS NULL AND NOT EXISTS (SELECT FROM dead_jobs WHERE id = OLD.id)
      AND (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.root_id) IS NOT TRUE;
  END IF;
  IF completed THEN
    INSERT INTO kept_keys (dedup_key, job_id, expires_at)
    VALUES (OLD.dedup_key, OLD.id, clock_timestamp() + OLD.dedup_ms * interval '1 millisecond')
    ON CONFLICT (dedup_key) DO UPDATE SET job_id = excluded.job_id, expires_at = excluded.expires_at;
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".completed_holders(keys text[], in_schema "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true) RETURNS TABLE (dedup_key text, job_id bigint)
LANGUAGE plpgsql STABLE ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$user' THEN
    RETURN QUERY SELECT k.dedup_key, k.job_id FROM kept_keys k WHERE k.dedup_key = ANY (keys COLLATE "C") AND k.expires_at > clock_timestamp();
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".completed_holders TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".withdraw_duplicates(inserted tid[], in_schema "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true) RETURNS SETOF bigint
LANGUAGE plpgsql ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET enable_tidscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
  one_snapshot boolean := current_setting('transaction_isolation') NOT LIKE 'read %';
  job record;
  trial tid;
BEGIN
  IF schema_name = '$user' THEN
    RETURN;
  END IF;
  FOR job IN
    SELECT j.ctid AS location, j.id, j.dedup_key FROM jobs j WHERE j.ctid = ANY (inserted) AND CASE
      WHEN j.dedup_key IS NULL OR j.created_at <> statement_timestamp() THEN false
      WHEN one_snapshot THEN true
      ELSE (SELECT true FROM kept_keys k WHERE k.dedup_key = j.dedup_key) END
  LOOP
    IF one_snapshot THEN
      INSERT INTO kept_keys (dedup_key, job_id, expires_at) VALUES (job.dedup_key, job.id, now())
      ON CONFLICT (dedup_key) DO NOTHING RETURNING ctid INTO trial;
      IF FOUND THEN
        DELETE FROM kept_keys WHERE ctid = trial;
        CONTINUE;
      END IF;
    END IF;
    IF (SELECT expires_at FROM kept_keys WHERE dedup_key = job.dedup_key) > clock_timestamp() THEN
      DELETE FROM jobs WHERE ctid = job.location;
      RETURN NEXT job.id;
    END IF;
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".withdraw_duplicates TO PUBLIC;

CREATE TABLE "${COPPICE_SCHEMA:-coppice}".kept_keys (
  job_id     bigint NOT NULL,
  expires_at timestamptz NOT NULL,
  dedup_key  text COLLATE "C" NOT NULL,
  CONSTRAINT kept_keys_pkey PRIMARY KEY (dedup_key)
);
CREATE INDEX kept_keys_expiry ON "${COPPICE_SCHEMA:-coppice}".kept_keys (expires_at);

-- Roles get the privileges that they have on failures. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.failures', '"${COPPICE_SCHEMA:-coppice}".failures', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class f CROSS JOIN LATERAL aclexplode(f.relacl) a JOIN pg_class t ON t.relnamespace = f.relnamespace
    WHERE f.oid = current_setting('coppice.failures')::regclass AND a.grantee <> t.relowner AND t.relname = 'kept_keys'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- The first lock outlasts an autovacuum, without blocking writers.
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '150ms';
-- The period. Other tables do not have it, because a job that returns from them has no key.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN dedup_ms bigint;
CREATE TRIGGER keep_key AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.dedup_ms IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key();
