-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 40; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._meta(fields jsonb, step jsonb) RETURNS jsonb
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  meta jsonb := '{}';
  expected text[];
  size integer;
BEGIN
  IF fields ? 'meta' THEN
    meta := coalesce((SELECT jsonb_object_agg(name, coalesce(_string('meta', value), '')) FROM _members('meta', fields ->> 'meta')), '{}');
    IF meta ? '' THEN
      PERFORM _refuse('meta', 'a key is empty');
    END IF;
    PERFORM _refuse('meta', format('the key %s is reserved for a signal that the job has received', _quote(name)))
    FROM jsonb_object_keys(meta) AS name WHERE starts_with(name, 'coppice.early.');
  END IF;
  meta := meta - 'coppice.after' - 'coppice.open_ms'; -- copied from another job
  meta := meta - 'coppice.on_failure' - 'coppice.on_failure_when' - 'coppice.on_failure_undoes';
  IF fields ? 'after' THEN
    meta := meta || jsonb_strip_nulls(jsonb_build_object('coppice.after', _after(_strings('after', fields ->> 'after'))));
  END IF;
  meta := meta || coalesce(step, '{}') || jsonb_strip_nulls(jsonb_build_object(
    'coppice.subject', _string('subject', coalesce(fields ->> 'subject', 'null')),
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
  PERFORM _name('subject', meta ->> 'coppice.subject', 512), _name('origin', meta ->> 'coppice.origin', 128);
  IF octet_length(meta::text) > 1000 THEN -- encoding cannot make a shorter one too long
    size := octet_length(convert_to(_encode_meta(meta), 'UTF8'));
    IF size > 16384 THEN
      PERFORM _refuse('meta', size || ' bytes of JSON are more than 16384');
    END IF;
  END IF;
  RETURN meta;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._job_fields(object text) RETURNS jsonb
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  known CONSTANT text[] := '{kind,args,children,key,queue,priority,delay,run_at,group,limit,max_running,max_attempts,timeout,max_age,
    backoff,on_lost,dedup_key,on_duplicate,on_dead,tolerate,tolerate_ratio,deadline,open,subject,origin,wait_for,expect,tags,meta,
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
  ELSIF fields ? 'open' THEN
    open_for := coalesce(nullif(_duration('open', _duration_text('open', fields ->> 'open')), 0), 86400000000000);
  END IF;
  job.args := CASE WHEN fields ? 'args' THEN _args(_unshield(fields ->> 'args')) ELSE '{}' END;
  job.queue := CASE WHEN fields ? 'queue' THEN _name('queue', _string('queue', fields ->> 'queue'), 128) ELSE 'default' END;
  job.priority := CASE WHEN fields ? 'priority'
    THEN _between('priority', _integer('priority', fields ->> 'priority'), -32768, 32767) ELSE 0 END;
  job.max_attempts := CASE WHEN fields ? 'max_attempts'
    THEN _between('max_attempts', _integer('max_attempts', fields ->> 'max_attempts'), 1, 10000) ELSE 10 END;

  IF fields ?| '{meta,subject,origin,expect,on_missing,after}' OR job.kind = 'coppice.signal' THEN
    meta := _meta(fields, meta);
    PERFORM _check_signal(job.kind, meta, open_for, children);
    job.meta := _encode_meta(inherited || meta);
    inherited := inherited || jsonb_strip_nulls(
      jsonb_build_object('coppice.subject', meta -> 'coppice.subject', 'coppice.origin', meta -> 'coppice.origin'));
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
        SELECT 'dedup_key', j.dedup_key, j.ordinality::integer, min(j.ordinality::integer) OVER (PARTITION BY j.dedup_key)
        FROM unnest(batch) WITH ORDINALITY AS j WHERE j.dedup_key IS NOT NULL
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
