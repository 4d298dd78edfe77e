-- Turns one job of a tree document into a row, with the defaults and checks of packages internal/treedoc and tree.
-- Fields are passed as an object of their shielded texts, without those that are null.

-- Reads the text of a duration: the content of a string, or any other value as it was written.
CREATE FUNCTION coppice._duration_text(field text, value text) RETURNS text
LANGUAGE plpgsql STRICT AS
$$ BEGIN
  RETURN CASE WHEN value LIKE '"_%"' THEN _string(field, value) ELSE value END;
END $$;
REVOKE ALL ON FUNCTION coppice._duration_text FROM PUBLIC;

-- Reads the fields of backoff or wait_for. As in Go, their names may have any case, and the last value counts.
CREATE FUNCTION coppice._nested_fields(field text, object text, known text[]) RETURNS jsonb
LANGUAGE plpgsql AS
$$ DECLARE
  name text COLLATE "C";
  value text;
  fields jsonb := '{}';
BEGIN
  FOR name, value IN SELECT * FROM _members(field, object) LOOP
    IF lower(name) <> ALL (known) THEN
      PERFORM _refuse(field, format('unknown field %s; expected one of %s', _quote(name), array_to_string(known, ', ')));
    ELSIF value <> 'null' THEN
      fields := fields || jsonb_build_object(lower(name), value);
    END IF;
  END LOOP;
  RETURN fields;
END $$;
REVOKE ALL ON FUNCTION coppice._nested_fields FROM PUBLIC;

-- Returns a number from 0 to 1 as it is stored.
CREATE FUNCTION coppice._share(field text, prefix text, value double precision) RETURNS real
LANGUAGE plpgsql AS
$$ BEGIN
  IF value NOT BETWEEN 0 AND 1 THEN
    PERFORM _refuse(field, format('%s%s is outside 0 to 1', prefix, value));
  END IF;
  RETURN CASE WHEN value > 7.1e-46 THEN value ELSE 0 END;
END $$;
REVOKE ALL ON FUNCTION coppice._share FROM PUBLIC;

-- Sets a job's backoff, with the defaults of tree.Backoff.
CREATE FUNCTION coppice._with_backoff(INOUT job coppice.jobs, object text)
LANGUAGE plpgsql AS
$$ DECLARE
  fields jsonb := _nested_fields('backoff', object, '{base,factor,cap,jitter}');
  factor double precision := nullif(_number('backoff.factor', coalesce(fields ->> 'factor', '0')), 0);
  jitter double precision := _number('backoff.jitter', coalesce(fields ->> 'jitter', '0'));
  base bigint := nullif(_duration('backoff.base', _duration_text('backoff.base', fields ->> 'base')), 0);
  cap bigint := nullif(_duration('backoff.cap', _duration_text('backoff.cap', fields ->> 'cap')), 0);
BEGIN
  job.backoff_base_ms := coalesce(_millis('backoff', base), least(1000, _millis('backoff', cap)));
  job.backoff_cap_ms := coalesce(_millis('backoff', cap), greatest(3600000, job.backoff_base_ms));
  IF cap < base THEN
    PERFORM _refuse('backoff', 'the cap is below the base');
  ELSIF factor NOT BETWEEN 1 AND 100 THEN
    PERFORM _refuse('backoff', format('factor %s is outside 1 to 100', factor));
  END IF;
  job.backoff_factor := coalesce(factor, 2);
  job.backoff_jitter := _share('backoff', 'jitter ', jitter);
END $$;
REVOKE ALL ON FUNCTION coppice._with_backoff FROM PUBLIC;

-- Sets a job's due time and durations. They count from the start of the statement: the transaction may be much older.
CREATE FUNCTION coppice._with_times(INOUT job coppice.jobs, fields jsonb)
LANGUAGE plpgsql AS
$$ DECLARE
  delay bigint := _duration('delay', _duration_text('delay', fields ->> 'delay'));
  timeout_text text := _duration_text('timeout', fields ->> 'timeout');
  timeout bigint := CASE WHEN timeout_text IN ('none', '-1') THEN -1 ELSE nullif(_duration('timeout', timeout_text), 0) END;
  max_age bigint := nullif(_duration('max_age', _duration_text('max_age', fields ->> 'max_age')), 0);
  deadline bigint := nullif(_duration('deadline', _duration_text('deadline', fields ->> 'deadline')), 0);
  due_text text := nullif(_string('run_at', coalesce(fields ->> 'run_at', 'null')), '');
  due timestamptz;
  wait numeric := delay;
BEGIN
  IF due_text IS NOT NULL THEN
    due := _parse_time(due_text);
    IF delay IS NOT NULL THEN
      PERFORM _refuse('run_at', 'cannot be used with delay');
    ELSIF due IS NULL OR due <= '0001-01-01 00:00Z' OR due >= '10000-01-01 00:00Z' THEN
      PERFORM _refuse('run_at',
        format('invalid time %s: expected a time such as 2026-01-31T15:04:05Z; for a duration, use delay', _quote(due_text)));
    END IF;
    wait := extract(epoch FROM due - statement_timestamp()) * 1e9;
  END IF;
  IF job.kind = 'coppice.signal' AND (delay <> 0 OR due IS NOT NULL) THEN
    PERFORM _refuse('delay', 'a step that waits for a signal has no due time; it waits from its insert');
  END IF;
  job.run_at := greatest(due, statement_timestamp() + nullif(_millis('delay', delay), 0) * interval '1 millisecond', now());
  job.max_age_ms := _millis('max_age', max_age);
  job.deadline_at := statement_timestamp() + _millis('deadline', deadline) * interval '1 millisecond';
  IF deadline <= wait THEN
    PERFORM _refuse('deadline', 'is not after the due time: the job would be cancelled before it runs');
  ELSIF max_age <= wait THEN
    PERFORM _refuse('max_age', 'is not after the due time: the job would not be retried once');
  ELSIF timeout BETWEEN 1 AND 999999 THEN
    PERFORM _refuse('timeout', 'is below a millisecond, the unit it is kept in');
  END IF;
  job.timeout_ms := CASE WHEN timeout = -1 THEN -1 ELSE _millis('timeout', timeout) END;
  job.keep_ms := _millis('keep_for', _duration('keep_for', _duration_text('keep_for', fields ->> 'keep_for')));
END $$;
REVOKE ALL ON FUNCTION coppice._with_times FROM PUBLIC;

-- Reads wait_for: the metadata of its step, and how long the step stays open.
CREATE FUNCTION coppice._wait_for(kind text, fields jsonb, OUT meta jsonb, OUT open_for bigint)
LANGUAGE plpgsql AS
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
REVOKE ALL ON FUNCTION coppice._wait_for FROM PUBLIC;

-- Reads wait_for.skip_on_timeout, which is stored as true or NULL. open_for is the result of _wait_for.
CREATE FUNCTION coppice._skip_on_timeout(fields jsonb, open_for bigint) RETURNS boolean
LANGUAGE plpgsql AS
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
REVOKE ALL ON FUNCTION coppice._skip_on_timeout FROM PUBLIC;

-- Encodes metadata as Go encodes a map.
CREATE FUNCTION coppice._encode_meta(meta jsonb) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  RETURN _escape_like_go((
    SELECT '{' || string_agg(to_json(key)::text || ':' || to_json(value)::text, ',' ORDER BY convert_to(key, 'UTF8')) || '}'
    FROM jsonb_each_text(meta)));
END $$;
REVOKE ALL ON FUNCTION coppice._encode_meta FROM PUBLIC;

-- Returns a job's own metadata, which includes its subject, origin, share, signals and on_missing.
-- step is the metadata from wait_for.
CREATE FUNCTION coppice._meta(fields jsonb, step jsonb) RETURNS jsonb
LANGUAGE plpgsql AS
$$ DECLARE
  meta jsonb := '{}';
  expected text[];
  size integer;
BEGIN
  IF fields ? 'meta' THEN
    meta := coalesce((SELECT jsonb_object_agg(name, coalesce(_string('meta', value), '')) FROM _members('meta', fields ->> 'meta')), '{}');
    IF meta ->> '' <> 'coppice.on_failure' THEN
      PERFORM _refuse('meta', 'a key is empty');
    END IF;
    PERFORM _refuse('meta', format('the key %s is reserved for a signal that the job has received', _quote(name)))
    FROM jsonb_object_keys(meta) AS name WHERE starts_with(name, 'coppice.early.');
  END IF;
  meta := meta - 'coppice.after' - 'coppice.needs' - 'coppice.open_ms' - 'coppice.fanned_out'; -- copied from another job
  meta := meta - '' - 'coppice.on_failure' - 'coppice.on_failure_when' - 'coppice.on_failure_undoes';
  IF fields ? 'after' THEN
    meta := meta || jsonb_strip_nulls(jsonb_build_object('coppice.after', _after(_strings('after', fields ->> 'after'))));
  END IF;
  meta := meta || coalesce(step, '{}') || jsonb_strip_nulls(jsonb_build_object(
    'coppice.subject', _string('subject', coalesce(fields ->> 'subject', 'null')),
    'coppice.share', _string('share', coalesce(fields ->> 'share', 'null')),
    'coppice.origin', _string('origin', coalesce(fields ->> 'origin', 'null'))));
  meta := meta || jsonb_strip_nulls(jsonb_build_object(
    'coppice.on_missing', nullif(_string('on_missing', coalesce(fields ->> 'on_missing', 'null')), '')));
  IF _choice('on_missing', meta ->> 'coppice.on_missing', '{proceed,cancel}') = 'proceed' AND NOT meta ? 'coppice.after' THEN
    meta := meta - 'coppice.on_missing';
  END IF;
  IF fields ->> 'expect' <> '[]' THEN
    expected := _strings('expect', fields ->> 'expect');
    IF meta ->> 'coppice.expect' ~ '^\s*\[\s*"[^"\\[:cntrl:]]*"(\s*,\s*"[^"\\[:cntrl:]]*")*\s*\]\s*$' THEN -- copied from another job
      expected := expected || _strings('expect', btrim(meta ->> 'coppice.expect', E' \t\r\n'));
    END IF;
    meta := meta || jsonb_build_object('coppice.expect', _escape_like_go((
      SELECT array_to_json(array_agg(_name('expect', name, 128) ORDER BY convert_to(name, 'UTF8')))::text
      FROM (SELECT DISTINCT unnest(expected)) AS e(name))));
  END IF;
  PERFORM _name('subject', meta ->> 'coppice.subject', 512), _name('origin', meta ->> 'coppice.origin', 128),
    _name('share', meta ->> 'coppice.share', 512);
  IF octet_length(meta::text) > 1000 THEN -- encoding cannot make a shorter one too long
    size := octet_length(convert_to(_encode_meta(meta - 'coppice.after'), 'UTF8')); -- _after limits the dependencies
    IF size > 16384 THEN
      PERFORM _refuse('meta', size || ' bytes of JSON are more than 16384');
    END IF;
  END IF;
  RETURN meta;
END $$;
REVOKE ALL ON FUNCTION coppice._meta FROM PUBLIC;

-- Checks the signal settings of a job.
CREATE FUNCTION coppice._check_signal(kind text, meta jsonb, open_for bigint, children integer) RETURNS void
LANGUAGE plpgsql AS
$$ BEGIN
  IF kind <> 'coppice.signal' THEN
    IF meta ? 'coppice.prompt' THEN
      PERFORM _refuse('wait_for.prompt', 'applies only to a step that waits for a signal');
    END IF;
    RETURN;
  ELSIF NOT meta ? 'coppice.signal' OR open_for IS NULL THEN
    PERFORM _refuse('kind', _quote(kind) || ' is reserved for steps that wait for a signal; use wait_for');
  END IF;
  PERFORM _name('wait_for.name', meta ->> 'coppice.signal', 128), _millis('wait_for.timeout', open_for);
  IF octet_length(convert_to(meta ->> 'coppice.prompt', 'UTF8')) > 2048 THEN
    PERFORM _refuse('wait_for.prompt', 'is longer than 2048 bytes');
  ELSIF children > 0 THEN
    PERFORM _refuse('children', 'a step that waits for a signal has none; give them to its parent');
  END IF;
END $$;
REVOKE ALL ON FUNCTION coppice._check_signal FROM PUBLIC;

-- Reads the fields of a job from its shielded text.
CREATE FUNCTION coppice._job_fields(object text) RETURNS jsonb
LANGUAGE plpgsql AS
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
REVOKE ALL ON FUNCTION coppice._job_fields FROM PUBLIC;

-- Applies the fields once and once_for to a job that has its dedup key, as Spec.checkOnce does.
CREATE FUNCTION coppice._with_once(job coppice.jobs, fields jsonb) RETURNS coppice.jobs
LANGUAGE plpgsql AS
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
REVOKE ALL ON FUNCTION coppice._with_once FROM PUBLIC;

-- Reads a job, whose list of children has been emptied and counted. The row lacks its ids and state, and its tree_limit
-- is its own max_running. inherited is the subject, origin and share of its parent, and on return its own. Under the empty
-- key it says which children the parent requires: all, or its signal steps.
CREATE FUNCTION coppice._read_job(
  object text, is_child boolean, children integer, INOUT inherited jsonb,
  OUT job coppice.jobs, OUT on_duplicate text
) LANGUAGE plpgsql AS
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
REVOKE ALL ON FUNCTION coppice._read_job FROM PUBLIC;
