-- Cancels a finalizer when a child that it requires leaves without completing (docs/internals/settle.md, Missing children).
-- Triggers apply the rule, so that it holds for the programs of every release. They only mark the finalizer as terminating.
-- The SQL functions learn the field on_missing.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 30; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- Returns a job's own metadata, which includes its subject, origin, signals and on_missing.
-- step is the metadata from wait_for.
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
  meta := meta || coalesce(step, '{}') || jsonb_strip_nulls(jsonb_build_object(
    'coppice.subject', _string('subject', coalesce(fields ->> 'subject', 'null')),
    'coppice.origin', _string('origin', coalesce(fields ->> 'origin', 'null'))));
  meta := meta || jsonb_strip_nulls(jsonb_build_object(
    'coppice.on_missing', nullif(_string('on_missing', coalesce(fields ->> 'on_missing', 'null')), '')));
  IF _choice('on_missing', meta ->> 'coppice.on_missing', '{proceed,cancel}') = 'proceed' THEN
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

-- Reads the fields of a job from its shielded text.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._job_fields(object text) RETURNS jsonb
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  known CONSTANT text[] := '{kind,args,children,key,queue,priority,delay,run_at,group,limit,max_running,max_attempts,timeout,max_age,
    backoff,on_lost,dedup_key,on_duplicate,on_dead,tolerate,tolerate_ratio,deadline,open,subject,origin,wait_for,expect,tags,meta,
    on_missing,keep_for,$schema}';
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

-- Reads a job, whose list of children has been emptied and counted. The row lacks its ids and state, and its tree_limit
-- is its own max_running. inherited is the subject and origin of its parent, and on return its own. Under the empty
-- key it says which children the parent requires: all, or its signal steps.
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

  IF fields ?| '{meta,subject,origin,expect,on_missing}' OR job.kind = 'coppice.signal' THEN
    meta := _meta(fields, meta);
    PERFORM _check_signal(job.kind, meta, open_for, children);
    job.meta := _encode_meta(inherited || meta);
    inherited := inherited || jsonb_strip_nulls(
      jsonb_build_object('coppice.subject', meta -> 'coppice.subject', 'coppice.origin', meta -> 'coppice.origin'));
  ELSIF inherited <> '{}' THEN
    job.meta := _encode_meta(inherited);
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
    inherited := inherited || jsonb_build_object('', CASE WHEN meta ? 'coppice.on_missing' THEN 'all'
      WHEN job.on_dead <> 'proceed' AND job.tolerate_count = 0 AND job.tolerate_ratio = 0 THEN 'steps' END);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- Each trigger lists the children that have left, whose parents its transaction has locked. A parent that requires one gets
-- the reason in its metadata, which survives the dead-letter queue. The statements use the primary keys and history_tree.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  gone text := 'SELECT $1, $2, $3'; -- a query for the parent, whether the child is a signal step, and what became of it
  parent bigint;
  step boolean := false;
  child text;
  sample bigint;
  restored boolean;
BEGIN
  CASE TG_ARGV[0]
  WHEN 'step' THEN
    parent := NEW.parent_id;
    step := true;
    child := format('job %s (%s), which was cancelled', NEW.id, NEW.kind);
  WHEN 'counted' THEN
    IF strpos(coalesce(NEW.meta::text, ''), 'coppice.on_missing') = 0 OR NEW.closing = 'cancelled' THEN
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
        format('job %s (%s), which died (%s) and was removed from the dead-letter queue', id, kind, reason) FROM changed$q$;
    ELSIF EXISTS (SELECT FROM changed WHERE cancelled + removed > 0) THEN
      gone := $q$SELECT id, false, CASE WHEN cancelled > 0 THEN 'a child that was cancelled' END FROM changed WHERE cancelled + removed > 0$q$;
    ELSE
      RETURN NULL;
    END IF;
  END CASE;

  EXECUTE format($q$WITH gone (parent, step, child) AS (%2$s), decided AS MATERIALIZED (
      SELECT p.id, r.why,
        CASE WHEN k.known IS NOT NULL THEN p.meta ELSE ('{' || to_json('coppice.missing'::text)::text || ':' || to_json(r.why)::text
          || CASE WHEN strpos(p.meta::text, ':') > 0 THEN ',' || substr(p.meta::text, strpos(p.meta::text, '{') + 1) ELSE '}' END)::json
        END AS meta
      FROM (SELECT parent, count(*) AS n, min(child) AS child, min(child) FILTER (WHERE step) AS step FROM gone GROUP BY parent) g
      CROSS JOIN LATERAL (
        SELECT id, meta, closing, on_dead, dead, tolerate_count, tolerate_ratio, pending + completed + cancelled + removed + dead AS children
        FROM %1$I.jobs WHERE id = g.parent
        UNION ALL
        SELECT id, meta, NULL, on_dead, dead, tolerate_count, tolerate_ratio, pending + completed + cancelled + removed + dead
        FROM %1$I.dead_jobs WHERE id = g.parent LIMIT 1) p
      CROSS JOIN LATERAL (SELECT CASE WHEN strpos(p.meta::text, 'coppice.missing') > 0 THEN p.meta ->> 'coppice.missing' END AS known) k
      CROSS JOIN LATERAL (SELECT coalesce(k.known, 'job ' || p.id || ' cannot run without ' || CASE
        WHEN p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"' THEN g.child
        WHEN p.on_dead <> 'proceed' AND p.dead + g.n > p.tolerate_count
          AND ((p.dead + g.n)::float8 / greatest(p.children, 1))::real > p.tolerate_ratio THEN g.step END) AS why OFFSET 0) r
      WHERE r.why IS NOT NULL AND p.closing IS DISTINCT FROM 'cancelled'
    ), dead AS (
      UPDATE %1$I.dead_jobs p SET meta = d.meta FROM decided d WHERE p.id = ANY (ARRAY[d.id])
    ), live AS (
      UPDATE %1$I.jobs p SET meta = d.meta, closing = coalesce(p.closing, 'cancelled'),
        closing_why = CASE WHEN p.closing IS NULL THEN d.why ELSE p.closing_why END,
        state = CASE WHEN p.state = 'running' THEN p.state ELSE 'waiting' END, parked = false
      FROM decided d WHERE p.id = ANY (ARRAY[d.id]) RETURNING p.root_id, p.id, p.queue, p.closing, d.why
    )
    INSERT INTO %1$I.audit (root_id, job_id, action, queue, actor, reason)
    SELECT root_id, id, 'cancel', queue, 'coppice', why FROM live WHERE closing = 'cancelled'$q$, TG_TABLE_SCHEMA, gone)
  USING parent, step, child;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- These come last, because they block writers until the commit. The first lock blocks none, and makes autovacuum give way.
-- The others together wait less than deadlock_timeout.
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".dead_jobs IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '200ms';
CREATE TRIGGER missing_step AFTER UPDATE OF closing_by ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.kind = 'coppice.signal' AND NEW.closing = 'cancelled' AND NEW.parent_id IS NOT NULL)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('step');
CREATE TRIGGER missing_child AFTER UPDATE OF cancelled ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.cancelled > OLD.cancelled) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('counted');
CREATE TRIGGER missing_child_of_dead AFTER UPDATE OF cancelled ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (NEW.cancelled > OLD.cancelled) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('counted');
CREATE TRIGGER missing_repaired AFTER UPDATE OF removed ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.removed > OLD.removed AND NEW.pending < OLD.pending) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('counted');
CREATE TRIGGER missing_dead_child AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('dead');
