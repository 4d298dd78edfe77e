-- insert_job, which inserts one job with named options (docs/reference/sql.md). Its signature never changes: that would lose its
-- grants, and the views and functions that depend on it. Later fields of the tree document are passed in options.

-- Returns an interval as a duration of a tree document. -1 second stays -1, which is no timeout, as is infinity.
CREATE FUNCTION coppice._interval_text(value interval) RETURNS text
LANGUAGE plpgsql STRICT AS
$$ BEGIN
  RETURN CASE
    WHEN NOT isfinite(value) THEN CASE WHEN value > interval '0' THEN 'none' ELSE '-infinity' END
    WHEN date_trunc('month', value) <> interval '0' THEN extract(year FROM value) * 12 + extract(month FROM value) || ' months'
    WHEN value = interval '-1 second' THEN '-1'
    ELSE trim_scale(extract(epoch FROM value)) || 's' END;
END $$;
REVOKE ALL ON FUNCTION coppice._interval_text FROM PUBLIC;

-- The short path, for a job with only the most common options. It locks what _insert_one locks.
CREATE FUNCTION coppice._insert_plain(
  kind text, args text, queue text, priority integer, due timestamptz, group_key text, limit_key text, max_attempts integer,
  dedup_key text, on_duplicate text, tags text[], OUT id bigint, OUT outcome text
) LANGUAGE plpgsql AS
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
REVOKE ALL ON FUNCTION coppice._insert_plain FROM PUBLIC;

-- Checks and inserts the document of a job without children.
CREATE FUNCTION coppice._insert_single(document text) RETURNS record
LANGUAGE plpgsql AS
$$ DECLARE
  parsed record := _read_job(document, false, 0, '{}');
  job jobs := parsed.job;
BEGIN
  job.id := nextval('job_ids');
  job.root_id := job.id;
  IF job.tree_limit IS NOT NULL THEN
    job.tree_level := 0;
    job.limit_key := coalesce(job.limit_key, ' '); -- jobsql.TreeOnlyKey
  END IF;
  RETURN _insert_one(job, parsed.on_duplicate);
END $$;
REVOKE ALL ON FUNCTION coppice._insert_single FROM PUBLIC;

-- NULL means an option's default. See insert_tree for the types of args, meta and notify. Texts get the C collation,
-- because the caller's may not support searches.
-- GET DIAGNOSTICS makes the compiler refuse a row in place of JSON, before a check of the caller's domain could run as the owner.
CREATE FUNCTION coppice.insert_job(
  kind text, args anycompatible DEFAULT NULL, queue text DEFAULT NULL, priority integer DEFAULT NULL,
  delay interval DEFAULT NULL, run_at timestamptz DEFAULT NULL, "group" text DEFAULT NULL, "limit" text DEFAULT NULL,
  max_running integer DEFAULT NULL, max_attempts integer DEFAULT NULL, timeout interval DEFAULT NULL, max_age interval DEFAULT NULL,
  backoff jsonb DEFAULT NULL, on_lost text DEFAULT NULL, dedup_key text DEFAULT NULL, on_duplicate text DEFAULT NULL,
  on_dead text DEFAULT NULL, tolerate integer DEFAULT NULL, tolerate_ratio double precision DEFAULT NULL,
  deadline interval DEFAULT NULL, open interval DEFAULT NULL, subject text DEFAULT NULL, origin text DEFAULT NULL,
  wait_for jsonb DEFAULT NULL, expect text[] DEFAULT NULL, tags text[] DEFAULT NULL, meta anycompatible DEFAULT NULL,
  keep_for interval DEFAULT NULL, options jsonb DEFAULT NULL, notify coppice.notify_flag DEFAULT true
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(notify)::text))[1];
  args_json json := CASE WHEN args IS NOT NULL THEN format('%s', args)::json END;
  document text COLLATE "C";
  written record;
  setting text;
BEGIN
  IF schema_name = '$user' THEN
    RAISE invalid_schema_name USING MESSAGE = 'jobs cannot be inserted from SQL into a schema named $user, which no search_path can hold';
  END IF;
  setting := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns

  IF num_nonnulls(max_running, timeout, max_age, backoff, on_lost, on_dead, tolerate, tolerate_ratio, deadline, open, subject, origin,
      wait_for, expect, meta, keep_for, options) = 0
    AND kind COLLATE "C" <> 'coppice.signal'
    AND (on_duplicate IS NULL OR dedup_key IS NOT NULL AND on_duplicate COLLATE "C" IN ('ignore', 'replace', 'skip'))
    AND (delay IS NULL OR run_at IS NULL AND delay BETWEEN '0' AND '3650 days' AND date_trunc('month', delay) = '0')
    AND (run_at IS NULL OR run_at > '0001-01-01 00:00Z' AND run_at < '10000-01-01 00:00Z')
  THEN
    written := _insert_plain(kind COLLATE "C", coalesce(args_json::text, '{}'), coalesce(queue, 'default'), priority,
      greatest(run_at, statement_timestamp() + nullif(ceil(extract(epoch FROM delay) * 1000), 0) * interval '1 millisecond', now()),
      "group", "limit", max_attempts, dedup_key, on_duplicate, tags);
  ELSE
    document := json_strip_nulls(json_build_object('kind', kind, 'queue', queue, 'priority', priority, 'delay', _interval_text(delay),
      'run_at', run_at AT TIME ZONE 'UTC', 'group', "group", 'limit', "limit", 'max_running', max_running, 'max_attempts', max_attempts,
      'timeout', _interval_text(timeout), 'max_age', _interval_text(max_age), 'backoff', backoff, 'on_lost', on_lost,
      'dedup_key', dedup_key, 'on_duplicate', on_duplicate, 'on_dead', on_dead, 'tolerate', tolerate, 'tolerate_ratio', tolerate_ratio,
      'deadline', _interval_text(deadline), 'open', _interval_text(open), 'subject', subject, 'origin', origin, 'wait_for', wait_for,
      'expect', expect, 'tags', tags, 'keep_for', _interval_text(keep_for)));
    -- The rest is added as text, which keeps its nulls and escapes.
    document := '{' || concat_ws(',', nullif(substr(left(document, -1), 2), ''), '"args":' || args_json::text,
      CASE WHEN meta IS NOT NULL THEN '"meta":' || format('%s', meta)::json::text END,
      nullif(substr(left(options::text, -1), 2), '')) || '}';
    IF options IS NULL THEN -- one job, so there is nothing to split
      written := _insert_single(document);
    ELSIF jsonb_typeof(options) <> 'object' THEN
      PERFORM _refuse('options', 'expected an object');
    ELSE
      written := _insert_document(document, schema_name, notify IS NOT FALSE);
    END IF;
  END IF;
  IF options IS NULL AND notify IS NOT FALSE AND written.outcome <> 'duplicate' THEN
    setting := _wake(schema_name, coalesce(queue, 'default') COLLATE "C");
  END IF;
  setting := set_config('coppice.insert_outcome', written.outcome, true);
  RETURN written.id;
  GET DIAGNOSTICS args = ROW_COUNT, meta = ROW_COUNT; -- never runs, but does not compile for a row type
END $$;
REVOKE ALL ON FUNCTION coppice.insert_job FROM PUBLIC;
