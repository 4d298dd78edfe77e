--
-- PostgreSQL database dump
--


-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: coppice; Type: SCHEMA; Schema: -; Owner: -
--

CREATE SCHEMA coppice;


--
-- Name: notify_flag; Type: DOMAIN; Schema: coppice; Owner: -
--

CREATE DOMAIN coppice.notify_flag AS boolean;


--
-- Name: _add_need_steps(text, bigint, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._add_need_steps(schema_name text, root bigint, source bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$ DECLARE
  step record;
  before need_steps;
  later_work jsonb; -- by the id of a copy or a skipped step: the job that has completed its step since
BEGIN
  FOR step IN
    SELECT id, coalesce(child_key, kind) AS name, meta ->> 'coppice.needs' AS declared, blocked,
      row_number() OVER (PARTITION BY coalesce(child_key, kind) ORDER BY id) AS nth
    FROM (
      SELECT id, child_key, kind, meta, NOT sealed AND seal_by > '2210-01-01Z' AS blocked FROM jobs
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


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: period_runs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.period_runs (
    root_id bigint NOT NULL,
    tick timestamp with time zone NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    ended_at timestamp with time zone,
    due_at timestamp with time zone DEFAULT (now() + '1 day'::interval),
    rerun_of bigint,
    starts_at timestamp with time zone,
    "position" integer,
    partial boolean DEFAULT false NOT NULL,
    dismissed boolean DEFAULT false NOT NULL,
    operator_completed boolean DEFAULT false NOT NULL,
    undo_failed boolean DEFAULT false NOT NULL,
    schedule text NOT NULL COLLATE pg_catalog."C",
    cause text NOT NULL COLLATE pg_catalog."C",
    state text DEFAULT 'running'::text NOT NULL COLLATE pg_catalog."C",
    kind text COLLATE pg_catalog."C",
    value text COLLATE pg_catalog."C",
    has_needs boolean DEFAULT false NOT NULL,
    named_value text COLLATE pg_catalog."C",
    undone boolean DEFAULT false NOT NULL,
    other_children boolean DEFAULT false NOT NULL,
    maybe_same boolean
);


--
-- Name: _add_steps(coppice.period_runs); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._add_steps(run coppice.period_runs) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _after(text[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._after(keys text[]) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  keys := ARRAY(SELECT _name('after', key, 512) FROM (SELECT DISTINCT unnest(keys)) AS k(key) ORDER BY convert_to(key, 'UTF8'));
  IF cardinality(keys) > 10000 THEN
    PERFORM _refuse('after', cardinality(keys) || ' dependencies are more than 10000; give them a parent, and wait for that');
  END IF;
  RETURN CASE WHEN keys <> '{}' THEN _escape_like_go(array_to_json(keys)::text) END;
END $$;


--
-- Name: _apply_once_steps(coppice.period_runs); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._apply_once_steps(run coppice.period_runs) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _args(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._args(value text) RETURNS json
    LANGUAGE plpgsql
    AS $$ DECLARE
  masked text;
  escapes text;
  size integer;
BEGIN
  IF octet_length(value) > 1000 OR value ~ '[ \t\r\n]' THEN -- a shorter text cannot be too deep
    masked := _mask(value);
    value := _unmask(masked);
  END IF;
  value := _escape_like_go(value);
  size := octet_length(convert_to(value, 'UTF8'));
  IF size > 1048576 THEN
    PERFORM _refuse('args', size || ' bytes of JSON are more than 1048576');
  END IF;
  IF strpos(value, '\u') > 0 THEN
    escapes := regexp_replace(replace(value, '\\', '.'), '\\ud[89ab]..\\ud[c-f]..', '.', 'gi');
    IF strpos(escapes, '\u0000') > 0 THEN
      PERFORM _refuse('args', 'hold a NUL character (\u0000), which PostgreSQL cannot store');
    ELSIF escapes ~* '\\ud[89a-f]' THEN
      PERFORM _refuse('args', 'hold half of a surrogate pair, which is no character');
    END IF;
  END IF;
  IF size > 1000 AND octet_length(masked) - octet_length(replace(replace(masked, '{', ''), '[', '')) > 500 THEN
    -- Each part but the first follows an opening bracket, and holds the closing ones up to the next.
    IF EXISTS (
      SELECT FROM (
        SELECT n - 1 - sum(octet_length(part) - octet_length(replace(part, ']', '')))
          OVER (ORDER BY n ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS depth
        FROM string_to_table(replace(replace(masked, '{', '['), '}', ']'), '[') WITH ORDINALITY AS p(part, n)) AS brackets
      WHERE depth > 500
    ) THEN
      PERFORM _refuse('args', 'are nested deeper than 500 levels');
    END IF;
  END IF;
  RETURN value::json;
END $$;


--
-- Name: _between(text, bigint, integer, integer); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._between(field text, value bigint, low integer, high integer) RETURNS integer
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF value NOT BETWEEN low AND high THEN
    PERFORM _refuse(field, format('%s is outside %s to %s', value, low, high));
  END IF;
  RETURN value;
END $$;


--
-- Name: _block_restored_dependents(bigint, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._block_restored_dependents(root bigint, step text) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  WITH RECURSIVE below AS (
    SELECT id, ARRAY[id] AS path, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN root AND root AND CASE
      WHEN sealed AND closing IS NULL AND state <> 'running' AND strpos(meta::text, '"coppice.after":') > 0
      THEN (meta ->> 'coppice.after')::jsonb ? step END
    UNION ALL
    SELECT c.id, b.path || c.id, c.pending, c.age_from FROM below b CROSS JOIN LATERAL (
      SELECT id, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN b.id AND b.id
        AND (sealed AND closing IS NULL AND state <> 'running' AND coalesce(meta::text, '') !~ '"coppice[.]open_ms":"[1-9]') IS TRUE OFFSET 0) c
    WHERE b.pending > 0
  ) UPDATE jobs SET state = 'waiting', sealed = false, seal_by = '2250-01-01Z', round = greatest(round, 1),
    waits_for = CASE WHEN parent_id = root THEN step END,
    meta = CASE WHEN round = 0 OR strpos(meta::text, '"coppice.open_ms":') > 0 THEN coalesce(meta, '{}')
      WHEN strpos(meta::text, ':') > 0 THEN ('{"coppice.open_ms":"0",' || substr(meta::text, strpos(meta::text, '{') + 1))::json
      ELSE '{"coppice.open_ms":"0"}' END
  WHERE id = ANY (ARRAY(SELECT DISTINCT unnest(path) FROM below WHERE age_from = statement_timestamp()));
END $$;


--
-- Name: _changed_inputs(coppice.period_runs); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._changed_inputs(run coppice.period_runs) RETURNS TABLE(job bigint, inputs text[])
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN QUERY WITH steps AS MATERIALIZED (
    SELECT (step).name, * FROM standing_steps((current_schemas(false))[2], ARRAY[run.root_id], NULL)
  ), uses AS MATERIALIZED ( -- a step that its condition skipped has used only that condition
    SELECT d.step, n.name COLLATE "C" AS input, CASE WHEN c.skipped THEN d.step ELSE d.done END AS work, c.skipped
    FROM steps d CROSS JOIN LATERAL (SELECT json_array_elements_text((d.step).dependencies::json) UNION SELECT unnest((d.step).conditions)) n(name)
    CROSS JOIN LATERAL (SELECT (d.step).state = 'skipped' AND NOT (d.step).by_operator AND n.name = ANY ((d.step).conditions)
      AND NOT ((d.step).once AND (d.step).started_at IS NOT NULL) AS skipped) c -- such a step has found its work done
    WHERE (d.step).state IN ('completed', 'skipped', 'cancelled')
      AND (d.standing = 'completed' OR c.skipped OR (d.standing = 'doubtful' AND (d.step).state = 'skipped'))
    UNION ALL SELECT d.step, d.name, d.done, false FROM steps d WHERE (d.step).state = 'skipped' AND d.standing = 'doubtful'
  ), elsewhere AS MATERIALIZED ( -- the steps of the other runs in which such work was done
    SELECT DISTINCT ON (root_id, name) root_id, name, s AS step FROM period_steps s
    WHERE root_id = ANY (ARRAY(SELECT DISTINCT (work).root_id FROM uses WHERE (work).root_id <> run.root_id)) ORDER BY root_id, name, job_id
  ) SELECT (u.step).job_id, array_agg(DISTINCT i.name::text COLLATE "default") FROM uses u JOIN steps i ON i.name = u.input
  LEFT JOIN elsewhere o ON o.root_id = (u.work).root_id AND o.name = i.name
  CROSS JOIN LATERAL (SELECT CASE WHEN (u.work).root_id = run.root_id THEN i.step ELSE o.step END AS given) g WHERE CASE
    WHEN (i.done).job_id IS NULL OR i.changed_in IS NULL THEN false
    WHEN i.name = ANY ((u.step).accepted_inputs) AND (i.changed_at <= (u.step).accepted_at OR i.changed_in = (u.step).accepted_run) THEN false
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


--
-- Name: jobs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.jobs (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    dedup_ms bigint,
    skipped_hash bigint,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT jobs_parent CHECK ((parent_id < id)),
    CONSTRAINT jobs_state CHECK ((state = ANY (ARRAY['scheduled'::text, 'ready'::text, 'running'::text, 'waiting'::text]))),
    CONSTRAINT jobs_worker CHECK (((state = 'running'::text) = (worker_id IS NOT NULL)))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', autovacuum_analyze_scale_factor='0', autovacuum_analyze_threshold='20000', autovacuum_vacuum_cost_delay='0');


--
-- Name: _check_dependencies(coppice.jobs[], integer[], text[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._check_dependencies(INOUT batch coppice.jobs[], parents integer[], policies text[], OUT current integer, OUT problem text) RETURNS record
    LANGUAGE plpgsql
    AS $$ DECLARE
  by_key jsonb := (SELECT jsonb_object_agg(parents[j.ordinality] || ' ' || j.child_key, j.ordinality)
    FROM unnest(batch) WITH ORDINALITY AS j WHERE j.child_key IS NOT NULL);
  keys jsonb[]; -- of each job's dependencies
  next integer[] := array_fill(0, ARRAY[cardinality(batch)]); -- how many of them are checked
  depths integer[] := next; -- a job's position in path; -1: it is done
  path integer[];
  depth integer;
  job jobs;
  key text;
  needed integer;
  more text[];
  passed_on bigint := 0; -- as in package tree
BEGIN
  batch[1] := batch[1]; -- an assignment expands an array, whose elements are then read in constant time
  policies[1] := policies[1];
  FOR i IN 1..cardinality(batch) LOOP
    keys[i] := CASE WHEN strpos((batch[i]).meta::text, '"coppice.after"') > 0 THEN nullif((batch[i]).meta ->> 'coppice.after', '[]') END;
  END LOOP;
  FOR i IN 1..cardinality(batch) LOOP
    CONTINUE WHEN keys[i] IS NULL OR depths[i] < 0;
    current := i;
    IF (batch[parents[i]]).on_dead = 'proceed' OR (batch[parents[i]]).tolerate_count > 0 OR (batch[parents[i]]).tolerate_ratio > 0 THEN
      problem := 'its parent tolerates dead children; give an optional step a tolerant parent of its own instead';
      RETURN;
    END IF;
    path[1] := i;
    depth := 1;
    WHILE depth > 0 LOOP
      current := path[depth];
      depths[current] := depth;
      key := keys[current] ->> next[current];
      next[current] := next[current] + 1;
      needed := by_key ->> (parents[current] || ' ' || key);
      IF key IS NULL THEN
        more := '{}';
        FOR n IN 0..next[current] - 2 LOOP
          needed := by_key ->> (parents[current] || ' ' || (keys[current] ->> n));
          IF (batch[needed]).kind = 'coppice.signal' THEN
            FOR m IN 0..coalesce(jsonb_array_length(keys[needed]), 0) - 1 LOOP
              more := array_append(more, keys[needed] ->> m);
            END LOOP;
          END IF;
        END LOOP;
        IF more <> '{}' THEN
          key := _after(more || ARRAY(SELECT jsonb_array_elements_text(keys[current])));
          keys[current] := key;
          IF jsonb_array_length(keys[current]) > 100 THEN
            passed_on := passed_on + octet_length(convert_to(array_to_string(more, ''), 'UTF8'));
          END IF;
          IF passed_on > 4194304 THEN
            problem := 'signal steps pass too many dependencies on to their dependents; give those dependencies a parent, and wait for that';
          END IF;
          job := batch[current];
          job.meta := _encode_meta(job.meta::jsonb || jsonb_build_object('coppice.after', key));
          batch[current] := job;
        END IF;
        depths[current] := -1;
        depth := depth - 1;
      ELSIF needed IS NULL THEN
        problem := 'no sibling that is inserted with it has the key ' || _quote(key);
      ELSIF depths[needed] > 0 THEN
        problem := 'the dependencies form a cycle: ' || left(array_to_string(ARRAY(
          SELECT (batch[p]).child_key FROM unnest(path[depths[needed]:depth] || needed) AS p LIMIT 100), ' after '), 500);
      ELSIF policies[needed] = 'skip' THEN
        problem := _quote(key) || ' may be skipped as a duplicate, so nothing can depend on it';
      ELSIF keys[needed] IS NOT NULL AND depths[needed] = 0 THEN
        depth := depth + 1;
        path[depth] := needed;
      END IF;
      IF problem IS NOT NULL THEN
        RETURN;
      END IF;
    END LOOP;
  END LOOP;
END $$;


--
-- Name: _check_failure_job(coppice.jobs[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._check_failure_job(batch coppice.jobs[]) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
  size bigint := (SELECT sum(octet_length(j.args::text) + (SELECT coalesce(sum(octet_length(key || value)), 0) FROM json_each_text(j.meta)))
    FROM unnest(batch) AS j);
BEGIN
  IF EXISTS (SELECT FROM unnest(batch) AS j WHERE j.dedup_key IS NOT NULL) THEN
    PERFORM _refuse('', 'a failure job cannot have dedup keys, which could prevent its insert');
  ELSIF cardinality(batch) > 100 OR size > 16384 THEN
    PERFORM _refuse('', format('has %s jobs with %s bytes of args and metadata, and the limits are 100 and 16384; let it fan out',
      cardinality(batch), size));
  END IF;
END $$;


--
-- Name: _check_signal(text, jsonb, bigint, integer); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._check_signal(kind text, meta jsonb, open_for bigint, children integer) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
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


--
-- Name: _choice(text, text, text[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._choice(field text, value text, choices text[]) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF value <> '' AND value <> ALL (choices) THEN
    PERFORM _refuse(field, format('%s is not one of %s', _quote(value), array_to_string(choices, ', ')));
  END IF;
  RETURN coalesce(nullif(value, ''), choices[1]);
END $$;


--
-- Name: _cron_ticks(text, date, timestamp with time zone); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._cron_ticks(expression text, first_day date, last_tick timestamp with time zone) RETURNS timestamp with time zone[]
    LANGUAGE plpgsql
    AS $$ DECLARE
  tidy text := regexp_replace(regexp_replace(lower(expression COLLATE "C"), '#.*|(cron_)?tz=[^[:space:]]*', '', 'g'),
    '[[:space:]]*,[[:space:]]*', ',', 'g');
  f text[];
  seconds integer[];
  minutes integer[];
  hours integer[];
  twice integer[]; -- the hours that fire in both passes when the clock goes back
  step bigint;
  today date := last_tick::date;
  on_date boolean;
  on_weekday boolean;
  ticks timestamptz[] := '{}';
BEGIN
  IF tidy ~ '@every' THEN
    step := (SELECT sum(extract(epoch FROM (coalesce(m[1], '1') || ' ' || m[2])::interval))
      FROM regexp_matches(split_part(tidy, '@every', 2), '([0-9.]+)? *([a-z]+)', 'g') AS m);
    first_day := greatest(first_day, today - least(10000 * step / 86400 + 1, today - first_day)::integer);
    RETURN ARRAY(SELECT to_timestamp(n * step) FROM generate_series(
      ceil(extract(epoch FROM first_day::timestamptz) / step)::bigint, floor(extract(epoch FROM last_tick) / step)::bigint) AS n);
  END IF;
  f := ARRAY(SELECT (regexp_matches(CASE substring(tidy FROM '@([a-z]+)') WHEN 'hourly' THEN '0 * * * *' WHEN 'daily' THEN '0 0 * * *'
    WHEN 'midnight' THEN '0 0 * * *' WHEN 'weekly' THEN '0 0 * * 0' WHEN 'monthly' THEN '0 0 1 * *' WHEN 'yearly' THEN '0 0 1 1 *'
    WHEN 'annually' THEN '0 0 1 1 *' ELSE tidy END, '[a-z0-9*?,/-]+', 'g'))[1]);
  IF cardinality(f) = 5 THEN
    f := '0'::text || f;
  ELSIF cardinality(f) <> 6 THEN
    RETURN ticks;
  END IF;
  seconds := _cron_values(f[1], 0, 59, '');
  minutes := _cron_values(f[2], 0, 59, '');
  hours := _cron_values(f[3], 0, 23, '');
  twice := ARRAY(SELECT h FROM unnest(hours) AS h WHERE cardinality(hours) = 24 OR (f[1] ~ '[*?/-]' AND cardinality(seconds) > 1)
    OR (f[2] ~ '[*?/-]' AND cardinality(minutes) > 1) OR (f[3] ~ '[*?/-]' AND hours && ARRAY[(h + 1) % 24, (h + 23) % 24]));
  WHILE today >= first_day AND cardinality(ticks) < 10000 LOOP
    on_date := extract(day FROM today)::integer = ANY (_cron_values(f[4], 1, 31, ''));
    on_weekday := extract(dow FROM today)::integer = ANY (_cron_values(f[6], 0, 6, 'sun mon tue wed thu fri sat'));
    IF extract(month FROM today)::integer = ANY (_cron_values(f[5], 1, 12, 'jan feb mar apr may jun jul aug sep oct nov dec'))
      AND ((on_date AND on_weekday) OR ((on_date OR on_weekday) AND f[4] || f[6] !~ '[*?]'))
    THEN
      -- The server reads a repeated time as its second pass. A time in a gap fires at the end of the gap.
      ticks := ticks || ARRAY(SELECT DISTINCT tick FROM (
          SELECT h, wall, wall::timestamptz AS late, (wall - interval '1 day')::timestamptz + interval '24 hours' AS early FROM (
            SELECT h, today + make_time(h, m, s) AS wall FROM unnest(hours) AS h, unnest(minutes) AS m, unnest(seconds) AS s) w) w,
        unnest(CASE WHEN late::timestamp <> wall THEN ARRAY(SELECT min(t) FROM generate_series(
            date_trunc('minute', late) - interval '3 hours', late, interval '1 minute') AS t WHERE t::timestamp > wall)
          WHEN early::timestamp <> wall THEN ARRAY[late] WHEN h = ANY (twice) THEN ARRAY[early, late] ELSE ARRAY[early] END) AS tick
        WHERE tick <= last_tick);
    END IF;
    today := today - 1;
  END LOOP;
  RETURN ticks;
END $$;


--
-- Name: _cron_values(text, integer, integer, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._cron_values(field text, lowest integer, highest integer, names text) RETURNS integer[]
    LANGUAGE plpgsql
    AS $$ DECLARE
  item text[];
  low integer;
  high integer;
  result integer[];
BEGIN
  FOR item IN SELECT regexp_matches(field, '(?:[*?]|([a-z0-9]+)(?:-([a-z0-9]+))?)(?:/([0-9]+))?', 'g') LOOP
    FOR i IN 1..2 LOOP
      item[i] := CASE WHEN item[i] ~ '[a-z]' THEN (lowest + strpos(names, left(item[i], 3)) / 4)::text ELSE item[i] END;
    END LOOP;
    low := coalesce(item[1]::integer, lowest);
    high := coalesce(item[2]::integer, CASE WHEN item[1] IS NOT NULL AND item[3] IS NULL THEN low ELSE highest END);
    IF highest = 6 AND low = 7 THEN -- Sunday is both 0 and 7
      low := 0;
      high := high % 7;
    ELSIF high < low THEN
      high := 7;
    END IF;
    result := result || ARRAY(SELECT n % (highest + 1) FROM generate_series(low, high, coalesce(item[3]::integer, 1)) AS n);
  END LOOP;
  RETURN ARRAY(SELECT DISTINCT unnest(result));
END $$;


--
-- Name: _duration(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._duration(field text, value text) RETURNS bigint
    LANGUAGE plpgsql STRICT
    AS $_$ DECLARE
  scaled double precision;
  nanos numeric;
BEGIN
  IF value ~ '^[0-9]{1,9}(\.[0-9]{1,9})?s$' THEN -- as insert_job writes intervals
    RETURN rtrim(value, 's')::numeric * 1e9;
  ELSIF value ~ '^[ \t\r\n]*-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?[ \t\r\n]*$' THEN
    scaled := greatest(-1e10, least(1e10, _number(field, btrim(value, E' \t\r\n')))) * 1e9::double precision;
    IF abs(scaled) < 9223372036854775807::double precision THEN
      RETURN trunc(scaled)::bigint + CASE WHEN abs(scaled - trunc(scaled)) >= 0.5 THEN sign(scaled)::bigint ELSE 0 END;
    END IF;
  ELSE
    nanos := _duration_with_units(field, value);
    IF abs(nanos) <= 9223372036854775807 THEN
      RETURN nanos;
    END IF;
  END IF;
  PERFORM _refuse(field, format('invalid duration %s: out of range', _quote(value)));
END $_$;


--
-- Name: _duration_term(text, text, text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._duration_term(field text, whole text, number text, unit text) RETURNS numeric
    LANGUAGE plpgsql
    AS $_$ DECLARE
  nanos numeric := CASE
    WHEN unit IN ('s', 'sec', 'secs', 'second', 'seconds') THEN 1e9
    WHEN unit IN ('m', 'min', 'mins', 'minute', 'minutes') THEN 60e9
    WHEN unit IN ('h', 'hr', 'hrs', 'hour', 'hours') THEN 3600e9
    WHEN unit IN ('d', 'day', 'days') THEN 86400e9
    WHEN unit IN ('w', 'wk', 'wks', 'week', 'weeks') THEN 604800e9
    WHEN unit IN ('ms', 'msec', 'millisecond', 'milliseconds') THEN 1e6
    WHEN unit IN ('us', 'usec', 'microsecond', 'microseconds') THEN 1e3
    WHEN unit IN ('ns', 'nanosecond', 'nanoseconds') THEN 1 END;
BEGIN
  IF unit IN ('mo', 'mos', 'mon', 'mons', 'month', 'months', 'y', 'yr', 'yrs', 'year', 'years') THEN
    PERFORM _refuse(field,
      format('ambiguous duration %s: months and years have no fixed length; write a number of days, such as 30 days', _quote(whole)));
  ELSIF nanos IS NULL OR length(number) > 10000 THEN
    NULL;
  ELSIF number ~ '^(\d+\.?\d*|\.\d+)$' THEN
    RETURN number::numeric * nanos;
  ELSIF number ~ '^[1-9]\d{0,2},\d{3}$' THEN
    PERFORM _refuse(field, format('ambiguous duration %s: the comma may separate thousands or decimals', _quote(whole)));
  ELSIF number ~ '^[1-9]\d{0,2}(,\d{3})+(\.\d+)?$' THEN
    RETURN replace(number, ',', '')::numeric * nanos;
  ELSIF number ~ '^\d+,\d+$' THEN
    RETURN replace(number, ',', '.')::numeric * nanos;
  END IF;
  PERFORM _refuse(field,
    format('invalid duration %s: expected seconds, or a number with a unit, such as 90s, 1h30m or 30d', _quote(whole)));
END $_$;


--
-- Name: _duration_text(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._duration_text(field text, value text) RETURNS text
    LANGUAGE plpgsql STRICT
    AS $$ BEGIN
  RETURN CASE WHEN value LIKE '"_%"' THEN _string(field, value) ELSE value END;
END $$;


--
-- Name: _duration_with_units(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._duration_with_units(field text, value text) RETURNS numeric
    LANGUAGE plpgsql
    AS $_$ DECLARE
  rest text COLLATE "C" := regexp_replace(_trimmed_ascii(value), '(\\302\\265|\\316\\274)s(?![a-z])', 'us', 'gi');
  direction integer := CASE WHEN starts_with(rest, '-') THEN -1 ELSE 1 END;
  term text[];
  total numeric := 0;
BEGIN
  IF rest = '<1ms' THEN
    RETURN 999999;
  END IF;
  rest := regexp_replace(rest, '^[+-]', '');
  IF rest ~ '^(0|((\d+\.?\d*|\.\d+)(ns|us|ms|s|m|h))+)$' THEN -- Go's own form
    FOR term IN SELECT regexp_matches(rest, '([\d.]+)([a-z]+)', 'g') LOOP
      total := total + trunc(_duration_term(field, value, term[1], term[2]));
    END LOOP;
    RETURN direction * total;
  END IF;

  term := regexp_match(lower(rest), '^p((?:[\d.,]+[ymwd])*)(?:t((?:[\d.,]+[hms])+))?$'); -- ISO 8601
  IF term IS NOT NULL THEN
    rest := replace(term[1], 'm', 'mo') || coalesce(term[2], '');
  ELSIF rest ~ '^\d+:\d\d$' THEN
    PERFORM _refuse(field,
      format('ambiguous duration %s: it may be hours and minutes, or minutes and seconds; write it like 1h30m', _quote(value)));
  ELSIF rest ~ '\d\s*M([^a-zA-Z]|$)' AND rest !~* '\d\s*[hs]' THEN
    PERFORM _refuse(field,
      format('ambiguous duration %s: M may be minutes or months; write m for minutes, or a number of days', _quote(value)));
  END IF;
  rest := regexp_replace(replace(lower(rest), chr(11), '?'), '(^|\s)(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$', '\1\2h\3m\4s');
  LOOP
    term := CASE WHEN length(rest) <= 200 THEN regexp_match(rest, '^((\d+(?:[.,]\d+)*|\.\d+)\s*([a-z]+)(?:\s*,)?\s*(?:and\s+)?)') END;
    total := total + _duration_term(field, value, term[2], term[3]);
    rest := substr(rest, length(term[1]) + 1);
    EXIT WHEN rest = '';
  END LOOP;
  RETURN direction * trunc(total);
END $_$;


--
-- Name: _encode_meta(jsonb); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._encode_meta(meta jsonb) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN _escape_like_go((
    SELECT '{' || string_agg(to_json(key)::text || ':' || to_json(value)::text, ',' ORDER BY convert_to(key, 'UTF8')) || '}'
    FROM jsonb_each_text(meta)));
END $$;


--
-- Name: _end_once_work(bigint, bigint, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._end_once_work(job bigint, root bigint, effect text) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF starts_with(effect, 'coppice.once') IS NOT TRUE THEN
    UPDATE once_work SET begun_by = NULL, begun_at = NULL WHERE begun_by = job AND interrupted_at IS NULL;
    RETURN;
  END IF;
  UPDATE once_work SET done_by = job, done_in = root, done_at = clock_timestamp(), begun_by = NULL, begun_at = NULL,
    due_at = CASE WHEN once_ms > 0 THEN clock_timestamp() + once_ms * interval '1 millisecond' ELSE due_at END
  WHERE begun_by = job AND interrupted_at IS NULL AND NOT EXISTS (SELECT FROM dead_jobs WHERE id = job);
  IF NOT FOUND THEN -- it has become a dead letter
    UPDATE once_work SET interrupted_at = clock_timestamp(), due_at = now() + greatest(once_ms * interval '1 millisecond', interval '30 days')
    WHERE begun_by = job AND interrupted_at IS NULL;
  END IF;
END $$;


--
-- Name: _end_rerun(bigint, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._end_rerun(root bigint, how text) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  INSERT INTO rerun_outcomes (root_id, outcome) SELECT root, how
  WHERE EXISTS (SELECT FROM reruns WHERE root_id = root) ON CONFLICT (root_id) DO UPDATE SET outcome = how;
END $$;


--
-- Name: _end_undo(bigint, boolean); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._end_undo(job bigint, root_completed boolean) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _escape_like_go(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._escape_like_go(value text) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF getdatabaseencoding() IN ('UTF8', 'SQL_ASCII') THEN
    value := replace(replace(value, convert_from('\xe280a8', 'UTF8'), '\u2028'), convert_from('\xe280a9', 'UTF8'), '\u2029');
  END IF;
  RETURN replace(replace(replace(value, '<', '\u003c'), '>', '\u003e'), '&', '\u0026');
END $$;


--
-- Name: need_edges; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.need_edges (
    job_id bigint NOT NULL,
    number integer NOT NULL,
    need integer NOT NULL,
    starts_at timestamp with time zone,
    tick timestamp with time zone,
    timeout_ms bigint,
    used_root bigint,
    used_at timestamp with time zone,
    outdated_at timestamp with time zone,
    outdated_by bigint,
    waived_at timestamp with time zone,
    "position" integer,
    own boolean DEFAULT false NOT NULL,
    upstream text NOT NULL COLLATE pg_catalog."C",
    step text NOT NULL COLLATE pg_catalog."C",
    kind text COLLATE pg_catalog."C",
    value text COLLATE pg_catalog."C",
    problem text,
    waived_by text,
    waived_why text,
    unrepaired boolean DEFAULT false NOT NULL
);


--
-- Name: _examine_edges(text, coppice.need_edges[], boolean); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._examine_edges(schema_name text, edges coppice.need_edges[], withdrawn boolean) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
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


--
-- Name: _expected(text, text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._expected(field text, expected text, value text) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  PERFORM _refuse(field, format('expected %s, got %s', expected,
    CASE left(value, 1) WHEN '"' THEN 'a string' WHEN '{' THEN 'an object' WHEN '[' THEN 'a list' ELSE left(value, 60) END));
END $$;


--
-- Name: _fail_tree(text, bigint, json, text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._fail_tree(schema_name text, root bigint, root_meta json, how text, cause bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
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
    IF undo THEN -- it may also reverse the once-only work that the tree has skipped (once_work_skipped)
      UPDATE once_work SET undo_in = root, undo_at = clock_timestamp() WHERE skipped_in = root;
    END IF;
  EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded OR plpgsql_error THEN
    UPDATE failures SET error = SQLERRM WHERE root_id = root;
    RAISE WARNING 'the failure job of tree % cannot be inserted: %', root, SQLERRM;
  END;
END $$;


--
-- Name: period_changes; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.period_changes (
    xact bigint DEFAULT ((pg_current_xact_id())::text)::bigint NOT NULL,
    root_id bigint NOT NULL,
    job_id bigint NOT NULL,
    by_operator boolean DEFAULT false NOT NULL,
    event text NOT NULL COLLATE pg_catalog."C",
    left_as text COLLATE pg_catalog."C",
    started_at timestamp with time zone,
    children integer,
    dead integer,
    partial boolean
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000', vacuum_truncate='false');


--
-- Name: _follow_needs(coppice.period_runs, text, bigint, coppice.period_changes[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._follow_needs(run coppice.period_runs, was text, previous bigint, changes coppice.period_changes[]) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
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
    PERFORM _examine_edges(schema_name, edges, started OR retried);
  END IF;
END $$;


--
-- Name: _free_repeated_keys(bigint, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._free_repeated_keys(original bigint, new_root bigint) RETURNS void
    LANGUAGE plpgsql
    AS $_$ DECLARE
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
END $_$;


--
-- Name: _holder(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._holder(key text, OUT id bigint, OUT replaceable boolean) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    AS $$ BEGIN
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


--
-- Name: _insert_document(text, text, boolean); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._insert_document(document text, schema_name text, notify boolean, OUT id bigint, OUT outcome text) RETURNS record
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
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


--
-- Name: _insert_many(coppice.jobs[], text[], integer[], integer[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._insert_many(batch coppice.jobs[], policies text[], parents integer[], ordinals integer[], OUT id bigint, OUT outcome text) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    AS $$ DECLARE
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


--
-- Name: _insert_one(coppice.jobs, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._insert_one(job coppice.jobs, on_duplicate text, OUT id bigint, OUT outcome text) RETURNS record
    LANGUAGE plpgsql
    AS $$ DECLARE
  holder record;
BEGIN
  FOR try IN 1..100 LOOP
    IF cardinality(_insert_rows(ARRAY[job])) = 1 THEN
      id := job.id;
      outcome := 'inserted';
      RETURN;
    END IF;
    holder := _holder(job.dedup_key);
    id := holder.id;
    IF on_duplicate = 'replace' AND holder.replaceable AND coalesce(_required_kind(holder.id) = job.kind, true) THEN
      outcome := CASE WHEN _replace(holder.id, job) THEN 'replaced' END;
    ELSIF holder.id IS NOT NULL THEN
      outcome := 'duplicate';
    END IF;
    IF outcome IS NOT NULL THEN
      RETURN;
    END IF;
  END LOOP;
  RAISE serialization_failure USING MESSAGE = 'a dedup key was repeatedly taken and released during the insert; insert again';
END $$;


--
-- Name: _insert_plain(text, text, text, integer, timestamp with time zone, text, text, integer, text, text, text[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._insert_plain(kind text, args text, queue text, priority integer, due timestamp with time zone, group_key text, limit_key text, max_attempts integer, dedup_key text, on_duplicate text, tags text[], OUT id bigint, OUT outcome text) RETURNS record
    LANGUAGE plpgsql
    AS $$ DECLARE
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
  job.on_dead := 'wait';
  job.on_lost := 'retry';
  job.tolerate_count := 0;
  job.tolerate_ratio := 0;
  written := _insert_one(job, on_duplicate);
  id := written.id;
  outcome := written.outcome;
END $$;


--
-- Name: _insert_rows(coppice.jobs[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._insert_rows(batch coppice.jobs[]) RETURNS bigint[]
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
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


--
-- Name: _insert_single(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._insert_single(document text) RETURNS record
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _integer(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._integer(field text, value text) RETURNS bigint
    LANGUAGE plpgsql
    AS $_$ BEGIN
  IF value !~ '^-?[0-9]+$' THEN
    PERFORM _expected(field, 'a whole number', value);
  ELSIF length(value) > 18 THEN
    PERFORM _refuse(field, left(value, 60) || ' is out of range');
  END IF;
  RETURN value::bigint;
END $_$;


--
-- Name: _interval_text(interval); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._interval_text(value interval) RETURNS text
    LANGUAGE plpgsql STRICT
    AS $$ BEGIN
  RETURN CASE
    WHEN NOT isfinite(value) THEN CASE WHEN value > interval '0' THEN 'none' ELSE '-infinity' END
    WHEN date_trunc('month', value) <> interval '0' THEN extract(year FROM value) * 12 + extract(month FROM value) || ' months'
    WHEN value = interval '-1 second' THEN '-1'
    ELSE trim_scale(extract(epoch FROM value)) || 's' END;
END $$;


--
-- Name: _job_fields(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._job_fields(object text) RETURNS jsonb
    LANGUAGE plpgsql
    AS $_$ DECLARE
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
END $_$;


--
-- Name: _keep_lacking_steps(coppice.period_runs, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._keep_lacking_steps(run coppice.period_runs, previous bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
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
      'outdated_by', NULL, 'outdated_at', NULL));
    INSERT INTO need_steps SELECT copy.* FROM need_steps s, jsonb_populate_record(s, jsonb_build_object('root_id', run.root_id, 'job_id', copy_id)) copy
    WHERE s.job_id = work.job_id;
    CONTINUE WHEN NOT FOUND;
    INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', copy_id)) copy WHERE e.job_id = work.job_id;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END LOOP;
END $$;


--
-- Name: _keep_params(bigint, text, json, timestamp with time zone); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._keep_params(root bigint, root_kind text, root_args json, root_created_at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  UPDATE failures SET kind = root_kind, args = root_args, created_at = root_created_at
  WHERE root_id = root AND kind IS NULL AND starts_with(root_kind, 'pipeline:');
END $$;


--
-- Name: _link_rerun(bigint, bigint, json); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._link_rerun(old_root bigint, from_job bigint, detail json) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
  new_root bigint := detail ->> 'to';
  reuses boolean := (from_job <> old_root AND detail ->> 'reused' <> '0') IS TRUE;
  source reruns;
  other bigint;
  began timestamptz;
  failed bigint;
BEGIN
  IF new_root IS NULL THEN -- the audit row of the new tree
    RETURN;
  END IF;
  INSERT INTO reruns (root_id, original_id, work_id) VALUES (old_root, old_root, old_root) ON CONFLICT DO NOTHING;
  SELECT * INTO source FROM reruns WHERE root_id = old_root;
  PERFORM FROM reruns WHERE root_id = source.original_id FOR UPDATE;
  INSERT INTO reruns (root_id, original_id, work_id, skips_undo)
  VALUES (new_root, source.original_id, CASE WHEN reuses THEN source.work_id ELSE new_root END, reuses AND detail -> 'undo_reused' IS NULL)
  ON CONFLICT DO NOTHING;
  other := (SELECT original_id FROM reruns WHERE root_id = new_root);
  IF other <> source.original_id THEN
    UPDATE reruns SET original_id = least(other, source.original_id) WHERE original_id = greatest(other, source.original_id);
  END IF;
  other := least(other, source.original_id);
  PERFORM _free_repeated_keys(other, new_root);
  IF (SELECT tolerate_count > 0 FROM jobs WHERE id = new_root) THEN -- the old root may have tolerated its dead optional steps
    UPDATE jobs SET tolerate_count = 0 WHERE id = new_root AND EXISTS (SELECT FROM (
      SELECT meta FROM jobs WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root
      UNION ALL SELECT meta FROM history WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root) step
      WHERE strpos(step.meta::text, '"coppice.optional":') > 0);
  END IF;
  PERFORM _record_rerun(old_root, new_root);
  began := coalesce((SELECT original_at FROM reruns WHERE root_id = other), (SELECT created_at FROM history WHERE id = other LIMIT 1),
    (SELECT created_at FROM dead_jobs WHERE id = other), (SELECT created_at FROM jobs WHERE id = other));
  UPDATE reruns SET original_at = began WHERE original_id = other AND original_at IS DISTINCT FROM began;
  INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT new_root, root_id, undoes FROM failure_jobs WHERE job_id = old_root
  ON CONFLICT DO NOTHING RETURNING root_id INTO failed;
  UPDATE failures f SET job_id = new_root
  WHERE root_id = failed AND (SELECT r.original_id FROM reruns r WHERE r.root_id = f.job_id) = source.original_id;
END $$;


--
-- Name: _mask(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._mask(value text) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN (
    SELECT string_agg(CASE WHEN n % 2 = 1 THEN replace(replace(replace(part, ' ', ''), E'\t', ''), E'\r', '')
      ELSE replace(replace(replace(replace(part, '{', E'\003'), '}', E'\004'), '[', E'\005'), ']', E'\006') END, '"')
    FROM string_to_table(replace(replace(value, '\\', E'\001'), '\"', E'\002'), '"') WITH ORDINALITY AS p(part, n));
END $$;


--
-- Name: _members(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._members(field text, object text) RETURNS TABLE(name text, value text)
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF NOT starts_with(object, '{') THEN
    PERFORM _expected(field, 'an object', object);
  END IF;
  RETURN QUERY SELECT CASE WHEN strpos(m.key, '\') = 0 THEN m.key ELSE _string(field, to_json(m.key)::text) END, m.value::text
    FROM json_each(object::json) AS m;
END $$;


--
-- Name: _meta(jsonb, jsonb); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._meta(fields jsonb, step jsonb) RETURNS jsonb
    LANGUAGE plpgsql
    AS $_$ DECLARE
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
END $_$;


--
-- Name: _millis(text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._millis(field text, nanos bigint) RETURNS bigint
    LANGUAGE plpgsql STRICT
    AS $$ BEGIN
  IF nanos NOT BETWEEN 0 AND 315360000000000000 THEN
    PERFORM _refuse(field, format('%ss is outside 0 to 3650 days', trim_scale(nanos * 1e-9)));
  END IF;
  RETURN (nanos + 999999) / 1000000;
END $$;


--
-- Name: _name(text, text, integer); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._name(field text, value text, max_bytes integer) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF value IS NULL OR value COLLATE "C" BETWEEN '!' AND '~' AND octet_length(convert_to(value, 'UTF8')) <= max_bytes THEN
    RETURN value;
  ELSIF value = '' THEN
    PERFORM _refuse(field, 'is empty');
  ELSIF octet_length(convert_to(value, 'UTF8')) > max_bytes THEN
    PERFORM _refuse(field, format('%s has %s bytes, more than %s', _quote(value), octet_length(convert_to(value, 'UTF8')), max_bytes));
  ELSIF _trimmed_ascii(value) = '' THEN
    PERFORM _refuse(field, _quote(value) || ' is blank');
  END IF;
  RETURN value;
END $$;


--
-- Name: _nested_fields(text, text, text[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._nested_fields(field text, object text, known text[]) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _note_changed_inputs(coppice.period_runs, bigint, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._note_changed_inputs(changed coppice.period_runs, root bigint, previous bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
  run period_runs := changed;
BEGIN
  IF run.rerun_of IS NULL AND (SELECT true FROM audit WHERE root_id = run.root_id UNION ALL SELECT true FROM period_runs o
      WHERE (o.schedule, o.starts_at, o.position) = (run.schedule, run.starts_at, run.position) AND o.root_id <> run.root_id LIMIT 1) IS NULL THEN
    RETURN; -- it is alone in its period, and was never retried
  END IF;
  IF root <> changed.root_id THEN
    SELECT * INTO run FROM period_runs WHERE root_id = root;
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


--
-- Name: need_repeats; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.need_repeats (
    bulk_id bigint NOT NULL,
    starts_at timestamp with time zone NOT NULL,
    "position" integer NOT NULL,
    schedule text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    step text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: _note_unrepaired(coppice.need_repeats[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._note_unrepaired(repeats coppice.need_repeats[]) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  WITH noted AS (
    UPDATE period_steps SET unrepaired = true WHERE ctid = ANY (ARRAY(SELECT s.ctid FROM unnest(repeats) r CROSS JOIN LATERAL (
      SELECT ctid FROM period_steps WHERE root_id = (
          SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind))
        AND r.step IN ('', name) FOR UPDATE SKIP LOCKED) s)) RETURNING root_id
  ) INSERT INTO need_checks (root_id) SELECT DISTINCT root_id FROM noted;
END $$;


--
-- Name: _number(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._number(field text, value text) RETURNS double precision
    LANGUAGE plpgsql
    AS $_$ BEGIN
  IF value !~ '^-?[0-9]' THEN
    PERFORM _expected(field, 'a number', value);
  ELSIF value ~* '^-?[0.]+(e|$)|e-0*[1-9][0-9]{3}' THEN
    RETURN 0;
  ELSIF value ~* 'e\+?0*[1-9][0-9]{3}' OR length(value) > 10000 THEN
    PERFORM _refuse(field, left(value, 60) || ' is out of range');
  ELSIF abs(value::numeric) > 1.7976931348623157e308 THEN
    PERFORM _refuse(field, left(value, 60) || ' is out of range');
  ELSIF abs(value::numeric) < 2.5e-324 THEN
    RETURN 0;
  END IF;
  RETURN value::double precision;
END $_$;


--
-- Name: _numeric_date(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._numeric_date(value text) RETURNS text
    LANGUAGE plpgsql
    AS $_$ DECLARE
  months CONSTANT text[] := '{JANUARY,FEBRUARY,MARCH,APRIL,MAY,JUNE,JULY,AUGUST,SEPTEMBER,OCTOBER,NOVEMBER,DECEMBER}';
  m text[];
BEGIN
  IF value ~ '^\d{4}-' THEN
    RETURN value;
  END IF;
  value := regexp_replace(value, '^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)', '\1-\2-\3T\4:\5:\6');
  value := regexp_replace(value, '^(MON|TUE|WED|THU|FRI|SAT|SUN)[A-Z]*,? ', '');
  value := regexp_replace(value, '^([A-Z]{3}) (\d{1,2}) (\d.*) (\d{4})( [+-]\d{4})?$', '\1 \2 \4 \3\5');
  value := regexp_replace(value, '^([A-Z]{3,9}) (\d{1,2}),? (\d{4})\y', '\2 \1 \3');
  m := regexp_match(value, '^(\d{1,2})[ -]([A-Z]{3,9})[ -](\d{4})\y(.*)');
  FOR month IN 1..12 LOOP
    IF starts_with(months[month], m[2]) THEN
      RETURN format('%s-%s-%s%s', m[3], month, m[1], m[4]);
    END IF;
  END LOOP;
  RETURN value;
END $_$;


--
-- Name: _on_failure(jsonb, boolean); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._on_failure(fields jsonb, is_child boolean) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$ DECLARE
  known CONSTANT text[] := '{cancelled,dead,stalled}';
  reasons text[] := _strings('on_failure_when', coalesce(fields ->> 'on_failure_when', '[]'));
  undoes text := nullif(fields ->> 'on_failure_undoes', 'false');
  document text := fields ->> 'on_failure';
  field text;
BEGIN
  IF undoes <> 'true' THEN
    PERFORM _expected('on_failure_undoes', 'true or false', undoes);
  ELSIF document IS NULL AND undoes IS NULL AND reasons = '{}' THEN
    RETURN '{}';
  ELSIF document IS NULL THEN
    PERFORM _refuse('on_failure', 'required with on_failure_when or on_failure_undoes');
  ELSIF NOT starts_with(document, '{') THEN
    PERFORM _refuse('on_failure', 'expected an object with a kind');
  END IF;
  BEGIN
    IF _job_fields(document) ? 'on_failure' THEN
      PERFORM _refuse('on_failure', 'a failure job cannot have one of its own');
    ELSIF is_child THEN
      PERFORM _refuse('', 'applies to a whole tree, and this job is a child; set it on the root');
    END IF;
    document := _unshield(document);
    PERFORM _insert_document(replace(document, chr(10), ''), NULL, false);
  EXCEPTION WHEN invalid_parameter_value THEN
    GET STACKED DIAGNOSTICS field = COLUMN_NAME;
    RAISE invalid_parameter_value USING COLUMN = concat_ws('.', 'on_failure', nullif(field, '')),
      MESSAGE = 'on_failure' || CASE field WHEN '' THEN ': ' ELSE '.' END || SQLERRM;
  END;
  PERFORM _refuse('on_failure_when', _quote(r) || ' is not one of dead, stalled, cancelled') FROM unnest(reasons) AS r WHERE r <> ALL (known);
  RETURN jsonb_strip_nulls(jsonb_build_object('', 'coppice.on_failure', 'coppice.on_failure', document, 'coppice.on_failure_undoes', undoes,
    'coppice.on_failure_when', (SELECT string_agg(r, ',') FROM unnest(known) AS r WHERE reasons = '{}' OR r = ANY (reasons))));
END $$;


--
-- Name: _outcome_without_history(bigint, bigint, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._outcome_without_history(root bigint, job bigint, left_as text) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN coalesce((SELECT outcome FROM results WHERE parent_id = root AND child_id = job AND left_as IS DISTINCT FROM 'dead'), CASE
    WHEN left_as = 'completed' AND (SELECT bool_or(job_id = job AND action = 'discard') FROM audit WHERE root_id = root) THEN 'cancelled'
    ELSE left_as END);
END $$;


--
-- Name: _parse_time(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._parse_time(value text) RETURNS timestamp with time zone
    LANGUAGE plpgsql
    AS $_$ DECLARE
  s text COLLATE "C" := upper(regexp_replace(_trimmed_ascii(value), '\s+', ' ', 'g') COLLATE "C");
  m text[];
  year integer;
  month integer;
  day integer;
  hour integer;
  midnight timestamp;
BEGIN
  IF s ~ '^@[+-]?(0*\d{1,10}(\.\d{0,200})?|\.\d{1,200})$' THEN
    RETURN CASE WHEN abs(substr(s, 2)::numeric) <= 9223372036.854775807
      THEN to_timestamp(trunc(substr(s, 2)::numeric)) + trunc(substr(s, 2)::numeric % 1 * 1e6) * interval '1 microsecond' END;
  END IF;
  m := regexp_match(_numeric_date(s), '^(\d{1,4})[-/.](\d{1,2})[-/.](\d{1,4})'
    '(?:(?:T|_|,? )(\d{1,2}):([0-5]\d)(?::([0-5]\d)(?:[.,](\d+))?)?(?: ?([AP])M\y)? ?(.*)| UTC)?$');
  year := m[1];
  month := m[2];
  day := m[3];
  hour := coalesce(m[4], '0');
  IF m IS NULL OR s LIKE '% AGO' OR hour > 23 OR m[8] IS NOT NULL AND hour NOT BETWEEN 1 AND 12 THEN
    RETURN NULL;
  ELSIF length(m[1]) <> 4 THEN -- the year is last, and the day must be evident
    IF length(m[3]) <> 4 OR year <= 12 AND month <= 12 AND year <> month THEN
      RETURN NULL;
    END IF;
    day := greatest(year, month);
    month := least(year, month);
    year := m[3];
  END IF;
  IF month NOT BETWEEN 1 AND 12 THEN
    RETURN NULL;
  END IF;
  midnight := make_date(CASE year WHEN 0 THEN -1 ELSE year END, month, 1) + (day - 1);
  IF extract(day FROM midnight) <> day THEN
    RETURN NULL;
  END IF;
  hour := CASE m[8] WHEN 'A' THEN hour % 12 WHEN 'P' THEN hour % 12 + 12 ELSE hour END;
  RETURN (midnight + make_interval(hours => hour, mins => coalesce(m[5]::integer, 0),
      secs => coalesce(m[6]::integer, 0) - _zone_offset(coalesce(m[9], '')))
    + rpad(coalesce(m[7], ''), 6, '0')::integer * interval '1 microsecond') AT TIME ZONE 'UTC';
END $_$;


--
-- Name: _path(integer[], integer[], integer, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._path(parents integer[], ordinals integer[], job integer, field text) RETURNS text
    LANGUAGE plpgsql
    AS $$ DECLARE
  steps text[] := '{}';
BEGIN
  WHILE job > 1 LOOP
    steps := array_prepend(format('children[%s]', ordinals[job]), steps);
    job := parents[job];
  END LOOP;
  IF cardinality(steps) > 12 THEN
    steps := steps[:6] || '*'::text || steps[cardinality(steps) - 4:];
  END IF;
  RETURN array_to_string(steps || nullif(field, ''), '.');
END $$;


--
-- Name: _period_kind(json); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._period_kind(params json) RETURNS text
    LANGUAGE plpgsql
    AS $_$ BEGIN
  RETURN coalesce((SELECT CASE WHEN param ->> k ~ '(d|w|mo)$' THEN 'date' ELSE k END
    FROM json_array_elements(params) WITH ORDINALITY AS p(param, n), unnest('{date,time}'::text[]) AS k
    WHERE param ->> k <> '' ORDER BY n LIMIT 1), 'tick');
END $_$;


--
-- Name: _periods_of(json, timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._periods_of(definition json, first_tick timestamp with time zone, last_tick timestamp with time zone) RETURNS TABLE(tick timestamp with time zone, starts_at timestamp with time zone, place integer, value text)
    LANGUAGE plpgsql
    SET "TimeZone" TO 'UTC'
    AS $_$ DECLARE
  zone_name text := replace(btrim(coalesce(substring(definition ->> 'cron' FROM '[Tt][Zz]=([^[:space:]]*)'),
    nullif(definition ->> 'zone', ''), 'UTC'), ' "'''), ' ', '_');
  fixed text[] := regexp_match(zone_name, '^(?:UTC|GMT)?_?([+-])([0-9][0-9]?):?([0-5][0-9])?$', 'i');
  shift interval := (SELECT replace(p ->> 'date', 'mo', 'mon') FROM json_array_elements(definition -> 'params') AS p WHERE p ->> 'date' <> '' LIMIT 1);
  ticks timestamptz[];
BEGIN
  IF (SELECT p ->> 'time' FROM json_array_elements(definition -> 'params') AS p WHERE p ->> 'date' <> '' OR p ->> 'time' <> '' LIMIT 1) <> '' THEN
    RETURN;
  END IF;
  -- The offset is not named UTC, because PostgreSQL 18 would then give that name the offset too.
  PERFORM set_config('timezone', CASE WHEN fixed IS NOT NULL THEN format('FIXED%s%s:%s', translate(fixed[1], '+-', '-+'), fixed[2], coalesce(fixed[3], '00'))
    WHEN upper(zone_name) = 'Z' THEN 'UTC' ELSE zone_name END, true); -- until this function returns
  IF shift IS NOT NULL OR first_tick < last_tick THEN -- with an offset in months, up to four days have one value
    ticks := _cron_ticks(definition ->> 'cron', first_tick::date - CASE WHEN date_trunc('month', shift) <> '0' THEN 3 ELSE 0 END, last_tick);
  END IF;
  IF (ticks @> ARRAY[last_tick]) IS NOT TRUE THEN -- another expression gave them
    ticks := ARRAY(SELECT first_tick UNION SELECT last_tick);
  END IF;
  RETURN QUERY SELECT * FROM (
    SELECT t, coalesce(d AT TIME ZONE 'UTC', t), CASE WHEN d IS NULL THEN 0 ELSE row_number() OVER (PARTITION BY d ORDER BY t)::integer - 1 END,
      coalesce(to_char(d, 'YYYY-MM-DD'), (to_json(t AT TIME ZONE 'UTC') #>> '{}') || 'Z')
    FROM (SELECT t, t::date + shift AS d FROM unnest(ticks) AS t) u) p WHERE t >= first_tick ORDER BY t DESC LIMIT 10000;
EXCEPTION WHEN data_exception THEN
  RETURN;
END $_$;


--
-- Name: _quote(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._quote(value text) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN to_json(left(value, 60))::text;
END $$;


--
-- Name: _read_job(text, boolean, integer, jsonb); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._read_job(object text, is_child boolean, children integer, INOUT inherited jsonb, OUT job coppice.jobs, OUT on_duplicate text) RETURNS record
    LANGUAGE plpgsql
    AS $_$ DECLARE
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
END $_$;


--
-- Name: _read_run(coppice.period_runs, coppice.period_changes); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._read_run(run coppice.period_runs, change coppice.period_changes) RETURNS coppice.period_runs
    LANGUAGE plpgsql
    AS $$ DECLARE
  root bigint := run.root_id;
  j record;
BEGIN
  SELECT * INTO j FROM (
    SELECT CASE WHEN (closing IS NOT NULL AND run.state = 'stalled') OR (SELECT true FROM jobs
        WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1) THEN 'stalled' ELSE 'running' END AS state,
      NULL::timestamptz AS ended_at, false AS partial, 0 AS children FROM jobs WHERE id = root
    UNION ALL SELECT 'dead', failed_at, false, completed + cancelled FROM dead_jobs WHERE id = root
    UNION ALL SELECT state, finished_at, dead + cancelled + removed > 0, completed + cancelled FROM history WHERE id = root
    UNION ALL SELECT _outcome_without_history(root, root, change.left_as), statement_timestamp(), change.partial, change.children - change.dead
    WHERE change.left_as <> 'dead'
  ) found_in LIMIT 1;
  IF FOUND THEN
    run.partial := j.state = 'completed' AND (run.partial OR j.partial OR run.dismissed
      OR (SELECT true FROM dead_jobs WHERE root_id = root LIMIT 1)
      OR (SELECT bool_or(failed_children > 0) FROM period_steps WHERE root_id = root)) IS TRUE;
    IF j.state IN ('dead', 'cancelled') THEN
      run.other_children := run.other_children OR (j.children > (SELECT count(*) FROM period_steps WHERE root_id = root)) IS TRUE;
    END IF;
    run.state := j.state;
    run.ended_at := j.ended_at;
  ELSIF run.state IN ('running', 'stalled') THEN -- it left while no trigger followed it
    run.state := 'ended';
  ELSE
    run.partial := run.state = 'completed' AND (run.partial OR run.dismissed);
  END IF;
  IF run.state = 'completed' AND run.kind IS NULL THEN -- without a period, its steps cannot be outdated
    run.partial := run.partial OR EXISTS (SELECT FROM _changed_inputs(run));
  END IF;
  run.undo_failed := run.state IN ('dead', 'cancelled') AND coalesce((SELECT f.undoes AND NOT f.retried
    AND (SELECT completed FROM failure_jobs WHERE job_id = f.job_id) IS NOT TRUE AND (SELECT true FROM jobs WHERE id = f.job_id) IS NULL
    FROM failures f WHERE f.root_id = root), run.undo_failed);
  RETURN run;
END $$;


--
-- Name: _record_older_rerun(bigint, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._record_older_rerun(old_root bigint, new_root bigint) RETURNS void
    LANGUAGE plpgsql
    AS $_$ BEGIN
  PERFORM _record_older_run(s, json_strip_nulls(json_build_object('cron', s.cron, 'zone', s.zone, 'params', s.params)),
    json_populate_record(NULL::schedule_runs, json_build_object('job_id', j.id, 'scheduled_at', j.meta ->> 'coppice.scheduled_at',
      'cause', coalesce(substring(j.meta ->> 'coppice.schedule_cause' FROM '^(tick|backfill)$'), 'trigger'))))
  FROM jobs j JOIN schedules s ON s.name = j.meta ->> 'coppice.schedule' AND j.queue = ANY (s.queues)
  WHERE j.id = new_root AND j.meta ->> 'coppice.failed_tree' IS NULL AND j.meta ->> 'coppice.scheduled_at' ~ '^[0-9]{4}-'
    AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = new_root) AND (SELECT bool_or(action = 'detach' AND job_id = root_id) FROM audit
      WHERE root_id = (SELECT original_id FROM reruns WHERE root_id = old_root)) IS NOT TRUE;
  UPDATE period_runs SET rerun_of = old_root WHERE root_id = new_root;
EXCEPTION WHEN data_exception THEN -- anyone can insert a job with such metadata
  RETURN;
END $_$;


--
-- Name: schedule_runs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.schedule_runs (
    id bigint NOT NULL,
    scheduled_at timestamp with time zone NOT NULL,
    through_at timestamp with time zone NOT NULL,
    ticks bigint NOT NULL,
    job_id bigint,
    started_at timestamp with time zone,
    schedule text NOT NULL COLLATE pg_catalog."C",
    cause text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C",
    reason text COLLATE pg_catalog."C",
    on_overlap text COLLATE pg_catalog."C",
    params json,
    period_value text,
    period_position integer,
    resumed_at timestamp with time zone
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000');


--
-- Name: schedules; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.schedules (
    name text NOT NULL COLLATE pg_catalog."C",
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    updated_at timestamp with time zone DEFAULT now() NOT NULL,
    cron text NOT NULL,
    zone text NOT NULL,
    start_at timestamp with time zone,
    end_at timestamp with time zone,
    jitter_us bigint NOT NULL,
    on_missed text NOT NULL COLLATE pg_catalog."C",
    window_us bigint NOT NULL,
    pace double precision NOT NULL,
    on_overlap text NOT NULL COLLATE pg_catalog."C",
    pause_on_failure boolean NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    queues text[] NOT NULL COLLATE pg_catalog."C",
    job json NOT NULL,
    owner text,
    version text NOT NULL,
    versions text[] DEFAULT '{}'::text[] NOT NULL,
    version_seen_at timestamp with time zone,
    seen_at timestamp with time zone,
    removed_at timestamp with time zone,
    paused_at timestamp with time zone,
    paused_by text,
    note text,
    cursor_at timestamp with time zone NOT NULL,
    paced_at timestamp with time zone,
    due_at timestamp with time zone,
    watching boolean DEFAULT false NOT NULL,
    covered bigint[] DEFAULT '{}'::bigint[] NOT NULL,
    backfill json,
    clock_offset_us bigint DEFAULT 0 NOT NULL,
    runs_started bigint DEFAULT 0 NOT NULL,
    ticks_skipped bigint DEFAULT 0 NOT NULL,
    ticks_missed bigint DEFAULT 0 NOT NULL,
    error text,
    error_at timestamp with time zone,
    params json,
    continue_on_failure boolean DEFAULT false NOT NULL,
    outdated_program text,
    outdated_at timestamp with time zone,
    covered_before bigint[],
    expired_from timestamp with time zone,
    expired_through timestamp with time zone,
    needs_schema integer DEFAULT 0 NOT NULL,
    descriptions jsonb,
    has_needs boolean DEFAULT false NOT NULL,
    file_digests text[],
    file_path text,
    lost_pause_of text COLLATE pg_catalog."C",
    file_loaded_at timestamp with time zone,
    served_until_idle boolean,
    secret_names text[]
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000', fillfactor='40', autovacuum_analyze_scale_factor='100');


--
-- Name: _record_older_run(coppice.schedules, json, coppice.schedule_runs); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._record_older_run(s coppice.schedules, definition json, r coppice.schedule_runs) RETURNS boolean
    LANGUAGE plpgsql
    AS $_$ DECLARE
  its_kind text := _period_kind(definition -> 'params');
  param text := (SELECT d ->> 'name' FROM json_array_elements(definition -> 'params') AS d WHERE d ->> 'date' <> '' LIMIT 1);
  root record;
  p record;
  given text;
BEGIN
  SELECT * INTO root FROM (SELECT args, created_at FROM jobs WHERE id = r.job_id UNION ALL SELECT args, created_at FROM dead_jobs WHERE id = r.job_id
    UNION ALL SELECT args, created_at FROM history WHERE id = r.job_id) j LIMIT 1;
  SELECT * INTO p FROM _periods_of(definition, r.scheduled_at, r.scheduled_at);
  BEGIN
    given := substring(root.args ->> param FROM '^[0-9]{4}-[0-9]{2}-[0-9]{2}$');
    IF r.cause = 'trigger' AND ((param IS NOT NULL AND given IS NULL) OR EXISTS (SELECT FROM json_array_elements(s.params) AS d
      WHERE d ->> 'name' IS DISTINCT FROM param AND (root.args ->> (d ->> 'name') = coalesce(d ->> 'default', (
        SELECT o.value FROM _periods_of(json_build_object('cron', definition ->> 'cron', 'zone', definition ->> 'zone', 'params', json_build_array(d)),
          r.scheduled_at, r.scheduled_at) o WHERE given = p.value))) IS NOT TRUE))
    THEN
      p.value := NULL;
    ELSIF its_kind = 'date' AND given IS NOT NULL THEN
      p.starts_at := given::timestamp AT TIME ZONE 'UTC';
      p.value := given;
    END IF;
  EXCEPTION WHEN data_exception THEN -- the args cannot be parsed
    p.value := CASE WHEN r.cause <> 'trigger' THEN p.value END;
  END;
  INSERT INTO period_runs (root_id, schedule, tick, cause, state, started_at, starts_at, position, kind, value)
  SELECT r.job_id, s.name, r.scheduled_at, r.cause, CASE WHEN r.state IN ('completed', 'cancelled') THEN r.state ELSE 'ended' END,
    coalesce(root.created_at, r.started_at), k.* FROM (SELECT) one
  LEFT JOIN (SELECT p.starts_at, coalesce(p.place, 0), its_kind, p.value) k ON p.value IS NOT NULL ON CONFLICT DO NOTHING;
  IF FOUND THEN
    INSERT INTO period_changes (root_id, job_id, event) VALUES (r.job_id, r.job_id, 'started') ON CONFLICT DO NOTHING;
  END IF;
  RETURN p.value IS NOT NULL;
END $_$;


--
-- Name: _record_older_ticks(coppice.schedules, json, coppice.schedule_runs); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._record_older_ticks(s coppice.schedules, definition json, r coppice.schedule_runs) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
  its_kind text := _period_kind(definition -> 'params');
BEGIN
  INSERT INTO periods (schedule, starts_at, position, kind, value, tick, state, reason, expected)
  SELECT s.name, p.starts_at, p.place, its_kind, p.value, p.tick, r.state, r.reason, its_kind <> 'tick' AND its_kind = _period_kind(s.params)
  FROM _periods_of(definition, r.scheduled_at, r.through_at) p
  WHERE width_bucket((extract(epoch FROM p.tick) * 1000000)::bigint, s.covered) % 2 = 0 ON CONFLICT DO NOTHING;
END $$;


--
-- Name: _record_rerun(bigint, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._record_rerun(old_root bigint, new_root bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  WITH added AS (
    INSERT INTO period_runs (root_id, rerun_of, schedule, tick, cause, starts_at, position, kind, value, named_value, maybe_same)
    SELECT new_root, old_root, r.schedule, r.tick, r.cause, r.starts_at, r.position, r.kind, r.value, r.named_value, r.maybe_same
    FROM period_runs r WHERE r.root_id = old_root AND new_root IS NOT NULL ON CONFLICT DO NOTHING RETURNING root_id
  ) INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'started' FROM added ON CONFLICT DO NOTHING;
  IF NOT FOUND THEN
    PERFORM _record_older_rerun(old_root, new_root) FROM jobs WHERE id = new_root AND strpos(meta::text, '"coppice.scheduled_at":') > 0;
    IF (SELECT strpos(meta::text, '"coppice.schedule":') > 0 FROM jobs WHERE id = new_root)
        AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = new_root) AND EXISTS (SELECT FROM jobs
          WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root AND strpos(meta::text, '"coppice.needs":') > 0) THEN
      RAISE object_not_in_prerequisite_state USING MESSAGE = format('tree %s has steps with needs, and its schedule has been deleted', old_root);
    END IF;
  END IF;
END $$;


--
-- Name: _record_run(coppice.period_runs, coppice.period_changes[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._record_run(run coppice.period_runs, changes coppice.period_changes[]) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _record_step(coppice.period_runs, bigint, coppice.period_changes); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._record_step(run coppice.period_runs, job bigint, change coppice.period_changes) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
  j record;
  source period_steps;
BEGIN
  SELECT * INTO j FROM (
    SELECT 'pending' AS state, false AS by_operator, NULL::timestamptz AS started_at, NULL::timestamptz AS ended_at,
      pending + completed + dead + cancelled + removed AS children, dead, NULL::bigint AS copy_of, false AS has_result,
      false AS skipped_as_once FROM jobs WHERE id = job
    UNION ALL SELECT 'dead', false, started_at, failed_at, pending + completed + dead + cancelled + removed, dead, NULL, false, false
    FROM dead_jobs WHERE id = job
    UNION ALL SELECT CASE WHEN skipped THEN 'skipped' WHEN state = 'cancelled' AND starts_with(error, 'dismissed: ') THEN 'dismissed' ELSE state END,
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


--
-- Name: _recover_tree(bigint, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._recover_tree(root bigint, how text) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  UPDATE failures SET recovery = how WHERE root_id = root AND reason = 'stalled' AND recovery IS DISTINCT FROM 'completed'
    AND (SELECT closing IS NULL FROM jobs WHERE id = root);
END $$;


--
-- Name: _refuse(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._refuse(field text, problem text) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  RAISE invalid_parameter_value USING MESSAGE = concat_ws(': ', nullif(field, ''), problem), COLUMN = field;
END $$;


--
-- Name: _refuse_older_bulk(bigint, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._refuse_older_bulk(root bigint, bulk bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF EXISTS (SELECT FROM reruns WHERE original_id = (SELECT original_id FROM reruns WHERE root_id = root) AND root_id > root)
    AND (SELECT ids IS NULL AND (f ->> 'ids' IS NULL OR f ->> 'all' = 'true') FROM bulks, coalesce(filter -> 'guarded', filter) AS f WHERE id = bulk)
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('tree %s is superseded by a rerun; to run it anyway, retry it by id', root);
  ELSIF EXISTS (SELECT FROM failures f WHERE root_id = (SELECT root_id FROM failure_jobs WHERE job_id = root)
    AND (retried OR recovery IS NOT NULL) AND (SELECT true FROM jobs WHERE id = f.root_id))
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('failure job %s would run beside its tree; retry it when that has ended', root);
  END IF;
END $$;


--
-- Name: _refuse_undone(bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._refuse_undone(root bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
  job bigint := (SELECT CASE WHEN undoes AND NOT retried THEN job_id END FROM failures WHERE root_id = root FOR UPDATE);
BEGIN
  IF job IS NOT NULL AND (current_setting('coppice.allow_undone', true) IS DISTINCT FROM 'true'
    OR EXISTS (SELECT FROM jobs WHERE id = job) OR EXISTS (SELECT FROM dead_jobs WHERE id = job))
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('failure job %s undoes the work of tree %s; '
      'when it has ended, the tree can be retried with --allow-undone, by a release after 0.2.0', job, root);
  END IF;
END $$;


--
-- Name: _repair_failures(bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._repair_failures(root bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
  run bigint;
BEGIN
  FOR run IN
    SELECT root UNION SELECT root_id FROM reruns WHERE original_id = (SELECT original_id FROM reruns WHERE root_id = root) ORDER BY 1
  LOOP
    UPDATE failures SET repaired_by = root WHERE root_id = run AND repaired_by IS NULL;
  END LOOP;
END $$;


--
-- Name: _replace(bigint, coppice.jobs); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._replace(holder bigint, job coppice.jobs) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    AS $$ DECLARE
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


--
-- Name: _required_kind(bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._required_kind(child bigint) RETURNS text
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    AS $$ BEGIN
  RETURN (SELECT j.kind FROM jobs j WHERE j.id = child AND (
    SELECT meta FROM jobs WHERE id = j.parent_id UNION ALL SELECT meta FROM dead_jobs WHERE id = j.parent_id LIMIT 1
  )::text ~ '[{,] *"coppice[.]on_missing": *"cancel"');
END $$;


--
-- Name: _run_that_stands(coppice.period_runs, timestamp with time zone); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._run_that_stands(run coppice.period_runs, root_started_at timestamp with time zone) RETURNS coppice.period_runs
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF root_started_at IS NULL AND EXISTS (SELECT FROM (SELECT actor FROM history WHERE id = run.root_id
      UNION ALL SELECT actor FROM audit WHERE root_id = run.root_id AND action = 'cancel') a WHERE actor <> 'coppice') THEN
    RETURN run_before_repeat((current_schemas(false))[2], run);
  END IF;
  RETURN NULL;
END $$;


--
-- Name: _share(text, text, double precision); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._share(field text, prefix text, value double precision) RETURNS real
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF value NOT BETWEEN 0 AND 1 THEN
    PERFORM _refuse(field, format('%s%s is outside 0 to 1', prefix, value));
  END IF;
  RETURN CASE WHEN value > 7.1e-46 THEN value ELSE 0 END;
END $$;


--
-- Name: _shield(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._shield(value text) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN replace(replace(value, '\\', '\\s'), '\u', '\\u');
END $$;


--
-- Name: _skip_on_timeout(jsonb, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._skip_on_timeout(fields jsonb, open_for bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _split_document(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._split_document(document text, OUT parents integer[], OUT ordinals integer[], OUT counts integer[], OUT levels integer[], OUT lines integer[], OUT objects text[]) RETURNS record
    LANGUAGE plpgsql
    AS $_$ DECLARE
  piece text; -- has at most one opening bracket, at its start, and one closing bracket, at its end
  previous text;
  parts text[];
  owners integer[]; -- the job of each part
  job integer := 0;
  total integer := 0;
  line integer := 1;
  listing boolean := true; -- between the children of job, or outside the root
  nested integer := 0; -- open brackets in the value of one of job's fields
BEGIN
  FOR piece IN
    SELECT p FROM string_to_table(
      replace(replace(replace(replace(_mask(document), '{', E'\007{'), '[', E'\007['), '}', E'}\007'), ']', E']\007'), E'\007') AS p
    WHERE p <> ''
  LOOP
    IF listing AND starts_with(piece, '{') THEN
      total := total + 1;
      parents[total] := job;
      ordinals[total] := coalesce(counts[job], 0);
      counts[total] := 0;
      levels[total] := coalesce(levels[job] + 1, 0);
      lines[total] := line;
      IF job > 0 THEN
        counts[job] := counts[job] + 1;
      END IF;
      job := total;
      listing := false;
      IF total > 1000000 THEN
        PERFORM _refuse(_path(parents, ordinals, job, ''), 'the document has more than 1000000 jobs');
      END IF;
    ELSIF NOT listing AND left(piece, 1) IN ('{', '[') THEN
      IF nested = 0 AND starts_with(piece, '[')
        AND previous ~ '"(c|\\u0063)(h|\\u0068)(i|\\u0069)(l|\\u006[cC])(d|\\u0064)(r|\\u0072)(e|\\u0065)(n|\\u006[eE])"\n*:\n*$'
      THEN
        parts := array_append(parts, '[]');
        owners := array_append(owners, job);
        piece := substr(piece, 2);
        listing := true;
      ELSE
        nested := nested + 1;
      END IF;
    END IF;
    IF 2 * levels[job] + 1 + nested + listing::integer > 10000 THEN
      PERFORM _refuse('', 'the document is nested deeper than 10000 levels of JSON');
    END IF;
    line := line + octet_length(piece) - octet_length(replace(piece, E'\n', ''));

    IF NOT listing THEN
      parts := array_append(parts, piece);
      owners := array_append(owners, job);
      previous := piece;
      CONTINUE WHEN right(piece, 1) NOT IN ('}', ']');
      IF nested > 0 THEN
        nested := nested - 1;
      ELSE
        job := parents[job];
        listing := true;
      END IF;
    ELSIF btrim(piece, E',\n') = ']' THEN
      listing := false;
    ELSIF btrim(piece, E',\n') <> '' THEN
      PERFORM _refuse(_path(parents, ordinals, job, 'children[' || counts[job] || ']'), 'expected an object with a kind');
    END IF;
  END LOOP;
  objects := ARRAY(
    SELECT _unmask(string_agg(p.part, '' ORDER BY p.n)) FROM unnest(owners, parts) WITH ORDINALITY AS p(owner, part, n)
    GROUP BY p.owner ORDER BY p.owner);
END $_$;


--
-- Name: _stall_tree(text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._stall_tree(schema_name text, parent bigint) RETURNS void
    LANGUAGE plpgsql
    AS $_$ DECLARE
  s record;
BEGIN
  SELECT p.root_id, r.meta, coalesce(substring(c.closing_why FROM '^job ([0-9]{1,18}) died$')::bigint, c.id) AS cause INTO s
  FROM (SELECT * FROM jobs WHERE id = parent OFFSET 0) p
  CROSS JOIN LATERAL (SELECT meta, closing FROM jobs WHERE id = p.root_id OFFSET 0) r
  CROSS JOIN LATERAL (SELECT id, meta, closing_why FROM dead_jobs WHERE root_id = p.root_id AND (parent_id, id) > (p.id, 0) AND parent_id <= p.id
    ORDER BY parent_id, id LIMIT 1) c
  WHERE p.state = 'waiting' AND p.stalled_at IS NOT NULL AND p.closing IS NULL AND r.closing IS NULL
    AND r.meta::text ~ '[{,] *"coppice[.]on_failure_when": *"[a-z,]*stalled'
    AND (NOT p.sealed AND strpos(c.meta::text, 'coppice.producer":') > 0
      OR (p.sealed OR p.tolerate_ratio = 0) AND p.on_dead <> 'proceed' AND p.dead > p.tolerate_count
        AND (p.dead::float8 / greatest(p.pending + p.completed + p.cancelled + p.removed + p.dead, 1))::real > p.tolerate_ratio);
  IF NOT FOUND THEN
    RETURN;
  ELSIF strpos(s.meta::text, '"coppice.on_failure_undoes":') > 0 AND NOT EXISTS (SELECT FROM reruns WHERE root_id = s.root_id AND skips_undo) THEN
    UPDATE jobs SET closing = 'fail_fast', closing_why = 'job ' || s.cause || ' died', stalled_at = NULL WHERE id = parent;
  ELSE
    PERFORM _fail_tree(schema_name, s.root_id, s.meta, 'stalled', s.cause);
  END IF;
END $_$;


--
-- Name: _string(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._string(field text, value text) RETURNS text
    LANGUAGE plpgsql
    AS $$ DECLARE
  escape text[];
  code integer;
  size integer;
BEGIN
  IF value = 'null' THEN
    RETURN NULL;
  ELSIF NOT starts_with(value, '"') THEN
    PERFORM _expected(field, 'a string', value);
  ELSIF strpos(value, '\') = 0 THEN
    RETURN btrim(value, '"');
  END IF;
  value := replace(replace(value, '\\u', '\u'), '\\s', E'\001');
  IF strpos(value, '\u0000') > 0 THEN
    PERFORM _refuse(field, 'holds a NUL character, which PostgreSQL cannot store');
  END IF;
  value := regexp_replace(value, '\\(ud[89ab]..)\\(ud[c-f]..)', E'\002\\1\002\\2', 'gi');
  value := replace(regexp_replace(value, '\\ud[89a-f]..', '\\ufffd', 'gi'), E'\002', '\');
  IF getdatabaseencoding() = 'SQL_ASCII' THEN -- where the server decodes no escape outside ASCII, and Go stores UTF-8
    FOR escape IN SELECT DISTINCT regexp_matches(value, '(\\u(d[89ab]..)\\u(....)|\\u(?!00[0-7])(....))', 'gi') LOOP
      code := coalesce(('x' || escape[4])::bit(16)::integer,
        65536 + (('x' || escape[2])::bit(16)::integer & 1023) * 1024 + (('x' || escape[3])::bit(16)::integer & 1023));
      size := CASE WHEN code < 2048 THEN 2 WHEN code < 65536 THEN 3 ELSE 4 END;
      value := replace(value, escape[1], (
        SELECT string_agg(chr(CASE i WHEN 1 THEN 256 - (256 >> size) ELSE 128 END + ((code >> (6 * (size - i))) & 63)), '' ORDER BY i)
        FROM generate_series(1, size) AS i));
    END LOOP;
  END IF;
  RETURN replace(value, E'\001', '\\')::json #>> '{}';
END $$;


--
-- Name: _strings(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._strings(field text, value text) RETURNS text[]
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF NOT starts_with(value, '[') THEN
    PERFORM _expected(field, 'a list', value);
  END IF;
  RETURN ARRAY(SELECT coalesce(_string(field, element::text), '') FROM json_array_elements(value::json) AS element);
END $$;


--
-- Name: _tags(text[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._tags(tags text[]) RETURNS text[]
    LANGUAGE plpgsql
    AS $$ DECLARE
  tag text;
  checked text[];
BEGIN
  IF cardinality(tags) > 64 THEN
    PERFORM _refuse('tags', cardinality(tags) || ' are more than 64');
  ELSIF array_ndims(tags) > 1 THEN
    PERFORM _refuse('tags', 'expected a string, got a list');
  END IF;
  FOREACH tag IN ARRAY coalesce(tags, '{}') LOOP
    checked := checked || _name('tags', coalesce(tag, ''), 128);
  END LOOP;
  RETURN checked;
END $$;


--
-- Name: _take_over_edges(bigint, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._take_over_edges(target bigint, work bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$ DECLARE
  source need_steps := (SELECT s FROM need_steps s WHERE job_id = work);
BEGIN
  UPDATE need_steps SET released_at = source.released_at, resolved = true, resolved_for = source.resolved_for
  WHERE job_id = target AND source.released_at IS NOT NULL;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  DELETE FROM need_edges WHERE job_id = target;
  INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', target)) copy WHERE e.job_id = work;
  RETURN true;
END $$;


--
-- Name: _trimmed_ascii(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._trimmed_ascii(value text) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN btrim(regexp_replace(encode(convert_to(value, 'UTF8'), 'escape'),
    '\\302\\(205|240)|\\341\\232\\200|\\342\\200\\(20[0-7]|21[0-2]|25[017])|\\342\\201\\237|\\343\\200\\200', chr(11), 'g'),
    E' \t\n\013\f\r');
END $$;


--
-- Name: _unmask(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._unmask(masked text) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN replace(replace(replace(replace(replace(replace(replace(masked, E'\n', ''),
    E'\001', '\\'), E'\002', '\"'), E'\003', '{'), E'\004', '}'), E'\005', '['), E'\006', ']');
END $$;


--
-- Name: _unshield(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._unshield(value text) RETURNS text
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN replace(replace(value, '\\u', '\u'), '\\s', '\\');
END $$;


--
-- Name: _wait_for(text, jsonb); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._wait_for(kind text, fields jsonb, OUT meta jsonb, OUT open_for bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _wake(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._wake(schema_name text, queue text) RETURNS void
    LANGUAGE plpgsql
    AS $$ DECLARE
  name bytea := convert_to(schema_name, 'UTF8');
BEGIN
  PERFORM pg_notify(
    CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
    CASE WHEN strpos(queue, E'\t') > 0 THEN queue || E'\t' ELSE queue END);
END $$;


--
-- Name: period_steps; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.period_steps (
    root_id bigint NOT NULL,
    job_id bigint NOT NULL,
    started_at timestamp with time zone,
    ended_at timestamp with time zone,
    children integer DEFAULT 0 NOT NULL,
    failed_children integer DEFAULT 0 NOT NULL,
    by_operator boolean DEFAULT false NOT NULL,
    reused boolean DEFAULT false NOT NULL,
    name text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C",
    has_result boolean,
    dependencies text,
    dead_dependencies text[],
    dead_conditions text[],
    ran_in bigint,
    conditions text[],
    outdated_by text[],
    outdated_at timestamp with time zone,
    accepted_inputs text[],
    accepted_at timestamp with time zone,
    accepted_run bigint,
    unrepaired boolean DEFAULT false NOT NULL,
    once boolean DEFAULT false NOT NULL
);


--
-- Name: _went_on_without(coppice.period_steps, coppice.period_steps); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._went_on_without(dependent coppice.period_steps, input coppice.period_steps) RETURNS boolean
    LANGUAGE plpgsql
    AS $$ BEGIN
  RETURN NOT dependent.by_operator AND (dependent.started_at <= input.started_at
    OR least((SELECT age_from FROM history WHERE id = dependent.job_id LIMIT 1), dependent.ended_at)
      < CASE WHEN input.by_operator OR EXISTS (SELECT FROM history WHERE id = input.job_id) THEN input.ended_at ELSE input.started_at END);
END $$;


--
-- Name: _with_backoff(coppice.jobs, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._with_backoff(INOUT job coppice.jobs, object text) RETURNS coppice.jobs
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _with_once(coppice.jobs, jsonb); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._with_once(job coppice.jobs, fields jsonb) RETURNS coppice.jobs
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _with_times(coppice.jobs, jsonb); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._with_times(INOUT job coppice.jobs, fields jsonb) RETURNS coppice.jobs
    LANGUAGE plpgsql
    AS $$ DECLARE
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


--
-- Name: _zone_offset(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._zone_offset(zone text) RETURNS integer
    LANGUAGE plpgsql
    AS $_$ DECLARE
  m text[] := regexp_match(zone,
    '^(?:UTC|GMT)?([+-])(\d\d?)(?::?([0-5]\d))?(?::([0-5]\d))?(?: [A-Z]+| [+-]\d+| \(.*\))?(?: M=[+-][\d.]+)?$');
BEGIN
  IF m[2]::integer <= 24 THEN
    RETURN (m[1] || '1')::integer * (m[2]::integer * 3600 + coalesce(m[3]::integer, 0) * 60 + coalesce(m[4]::integer, 0));
  END IF;
  RETURN 3600 * ('{"": 0, "Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9, "KST": 9,
    "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13, "EST": -5, "EDT": -4, "MDT": -6, "PDT": -7}'::jsonb ->> zone)::integer;
END $_$;


--
-- Name: args_contain(json, jsonb); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.args_contain(args json, part jsonb) RETURNS boolean
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL RESTRICTED
    AS $$BEGIN
  RETURN args::jsonb @> part;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
  RETURN false;
END$$;


--
-- Name: block_for_needs(text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.block_for_needs(schema_name text, step bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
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
    UPDATE jobs SET state = 'waiting', sealed = false, seal_by = '2250-01-01Z', round = 1, parked = false, claim_seq = claim_seq + 1
    WHERE id = ANY (ids) AND (NOT sealed AND seal_by > '2210-01-01Z') IS NOT TRUE RETURNING queue, group_key, limit_key, root_id, tree_limit
  ) INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
  SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM blocked
  WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue;
  UPDATE need_steps SET released_at = NULL, resolved = false WHERE job_id = step;
  RETURN true;
END $$;


--
-- Name: cancel_without_child(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.cancel_without_child() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$ DECLARE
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
      UPDATE %1$I.jobs p SET meta = d.meta, closing = coalesce(p.closing, 'cancelled'),
        closing_why = CASE WHEN p.closing IS NULL THEN d.why ELSE p.closing_why END,
        state = CASE WHEN p.state = 'running' THEN p.state ELSE 'waiting' END, parked = false
      FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id]) RETURNING p.root_id, p.id, p.queue, p.closing, d.why
    )
    INSERT INTO %1$I.audit (root_id, job_id, action, queue, actor, reason)
    SELECT root_id, id, 'cancel', queue, 'coppice', why FROM live WHERE closing = 'cancelled'$q$, TG_TABLE_SCHEMA, gone)
  USING parent, step, child, restored IS FALSE;
  RETURN NULL;
END $_$;


--
-- Name: child_outcome(text, bigint, bigint, boolean); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.child_outcome(schema_name text, parent bigint, child bigint, has_result boolean) RETURNS text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN coalesce(CASE WHEN has_result THEN 'completed' END,
    (SELECT CASE WHEN skipped THEN 'skipped' ELSE state END FROM history WHERE id = child LIMIT 1),
    (SELECT 'completed' FROM jobs WHERE id = parent AND cancelled + removed = 0),
    (SELECT 'completed' FROM dead_jobs WHERE id = parent AND cancelled + removed = 0), 'cancelled');
END $$;


--
-- Name: completed_holders(text[], coppice.notify_flag); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.completed_holders(keys text[], in_schema coppice.notify_flag DEFAULT true) RETURNS TABLE(dedup_key text, job_id bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$user' THEN
    RETURN QUERY SELECT k.dedup_key, k.job_id FROM kept_keys k WHERE k.dedup_key = ANY (keys COLLATE "C") AND k.expires_at > clock_timestamp();
  END IF;
END $_$;


--
-- Name: conditions_hold(text, bigint, json); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.conditions_hold(schema_name text, parent bigint, meta json) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN meta ->> 'coppice.if' IS NULL OR true = ANY (ARRAY(
    SELECT CASE WHEN r.value IS NULL THEN false
      WHEN left(r.value::text, 300) ~ E'^\\s*\\[\\s*"coppice[.]encrypted"' THEN r.is_true
      ELSE is_true_result(r.value) END
    FROM json_array_elements_text((meta ->> 'coppice.if')::json) AS k(key) CROSS JOIN LATERAL (
      SELECT * FROM results WHERE parent_id = parent AND child_key >= k.key AND child_key <= k.key ORDER BY child_key LIMIT 1) r));
END $$;


--
-- Name: dropped_keys(json); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.dropped_keys(detail json) RETURNS text[]
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    AS $$
DECLARE
  first_key text := detail #>> '{keys,0,key}';
BEGIN
  -- The retry of a single job drops one key. An expression finds it several times as fast as a query.
  IF first_key IS NOT NULL AND detail #> '{keys,1}' IS NULL THEN
    RETURN ARRAY[first_key];
  END IF;
  RETURN ARRAY(SELECT k ->> 'key'
    FROM json_array_elements(CASE json_typeof(detail -> 'keys') WHEN 'array' THEN detail -> 'keys' END) AS k);
END $$;


--
-- Name: early_steps_in_history(text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.early_steps_in_history(schema_name text, root bigint) RETURNS TABLE(step text, lacked text, lacked_id bigint)
    LANGUAGE plpgsql STABLE ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  IF (SELECT bool_or(strpos(meta::text, '"coppice.optional":') > 0) FROM (
      SELECT meta FROM history WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000) h) IS NOT TRUE THEN
    RETURN;
  END IF;
  RETURN QUERY WITH RECURSIVE copies AS (
    SELECT id, child_key, meta, h AS source FROM history h WHERE root_id = root AND parent_id BETWEEN root AND root AND state = 'completed'
    UNION ALL SELECT c.id, c.child_key, c.meta, o.h FROM copies c CROSS JOIN LATERAL (
      SELECT h FROM history h WHERE id = substring((c.source).meta ->> 'coppice.reused_from' FROM '^[0-9]{1,18}$')::bigint LIMIT 1) o
    WHERE (o.h).id < (c.source).id
  ), steps AS MATERIALIZED (
    SELECT id, child_key, meta, (source).skipped, (source).actor, (source).result, (source).age_from, (source).finished_at,
      least((source).started_at, (SELECT min(started_at) FROM (SELECT started_at FROM history WHERE (source).round > 0
        AND root_id = (source).root_id AND parent_id BETWEEN (source).id AND (source).id ORDER BY parent_id, id LIMIT 1000) r)) AS started_at
    FROM copies WHERE (source).meta ->> 'coppice.reused_from' IS NULL
  ), optional AS MATERIALIZED (
    SELECT * FROM steps WHERE NOT skipped AND strpos(meta::text, '"coppice.optional":') > 0
  ) SELECT d.child_key, o.child_key, o.id FROM optional o, steps d
  WHERE d.actor IS NULL AND coalesce(d.started_at, d.finished_at) < o.finished_at
    AND (d.started_at <= o.started_at OR least(d.age_from, d.finished_at) < o.finished_at)
    AND CASE WHEN NOT d.skipped THEN (d.meta ->> 'coppice.after')::jsonb ? o.child_key
      WHEN is_true_result(o.result) THEN (d.meta ->> 'coppice.if')::jsonb ? o.child_key END;
END $_$;


--
-- Name: end_repeats(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.end_repeats() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$ BEGIN
  EXECUTE format('DELETE FROM %I.need_repeats WHERE bulk_id = $1', TG_TABLE_SCHEMA) USING OLD.id;
  EXECUTE format('INSERT INTO %1$I.need_checks (root_id) SELECT root_id FROM %1$I.need_checks WHERE due_at > statement_timestamp()
    AND root_id IS NOT NULL AND NOT doubtful', TG_TABLE_SCHEMA);
  RETURN NULL;
END $_$;


--
-- Name: finalize_run(text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.finalize_run(schema_name text, root bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  woken text;
BEGIN
  UPDATE jobs SET state = CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END, run_at = greatest(run_at, now())
  WHERE id = root AND (state = 'waiting' AND sealed AND closing IS NULL AND pending = 0 AND dead <= tolerate_count) IS TRUE
  RETURNING queue INTO woken;
  IF FOUND THEN
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN strpos(woken, chr(9)) > 0 THEN woken || chr(9) ELSE woken END);
  END IF;
END $$;


--
-- Name: follow_dependencies(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.follow_dependencies() RETURNS trigger
    LANGUAGE plpgsql
    AS $_$ DECLARE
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
  ELSIF TG_TABLE_NAME = 'dead_jobs' THEN
    SELECT array_agg(id), array_agg(DISTINCT parent_id) INTO ids, parents FROM changed WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z';
    IF ids IS NOT NULL THEN
      EXECUTE format('SELECT %I.unblock($1, $2, $3)', TG_TABLE_SCHEMA) USING TG_TABLE_SCHEMA::text, ids, parents;
    END IF;
  ELSE
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('job %s cannot be sealed: it waits for its dependencies', OLD.id);
  END IF;
  RETURN NULL;
END $_$;


--
-- Name: follow_failures(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.follow_failures() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET standard_conforming_strings TO 'on'
    SET lock_timeout TO '800ms'
    AS $_$ DECLARE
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
    IF current_setting('coppice.states_checked', true) IS DISTINCT FROM 'true' THEN
      PERFORM _refuse_older_bulk(c.root_id, j.bulk_id)
      FROM (SELECT bulk_id FROM jobs WHERE id = (SELECT id FROM changed LIMIT 1) OFFSET 0) j
      CROSS JOIN LATERAL (SELECT DISTINCT root_id FROM changed WHERE j.bulk_id IS NOT NULL) c
      WHERE coalesce((SELECT true FROM reruns WHERE root_id = c.root_id), (SELECT true FROM failure_jobs WHERE job_id = c.root_id))
        AND coalesce((SELECT true FROM reruns ORDER BY root_id DESC LIMIT 1), (SELECT true FROM failures ORDER BY root_id DESC LIMIT 1));
    END IF;
  END CASE;
  RETURN NULL;
END $_$;


--
-- Name: follow_needs(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.follow_needs() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_TABLE_NAME = 'schedules' THEN
    INSERT INTO need_checks (upstream) SELECT coalesce(NEW.name, OLD.name) WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0);
  ELSIF TG_TABLE_NAME = 'need_repeats' THEN
    INSERT INTO need_checks (upstream, starts_at, doubtful) SELECT DISTINCT schedule, starts_at, TG_OP = 'INSERT' FROM changed;
    IF TG_OP = 'INSERT' THEN
      PERFORM _examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM (SELECT DISTINCT schedule, starts_at FROM changed) r CROSS JOIN LATERAL (
        SELECT e FROM need_edges e WHERE upstream = r.schedule AND starts_at = r.starts_at AND (SELECT true FROM jobs WHERE id = e.job_id) OFFSET 0) x), true);
    ELSIF NOT EXISTS (SELECT FROM period_changes WHERE xact = pg_current_xact_id()::text::bigint AND event = 'started') THEN -- no new tree
      PERFORM _note_unrepaired(ARRAY(SELECT ROW(c.*)::need_repeats FROM changed c));
    END IF;
  ELSIF TG_TABLE_NAME = 'audit' THEN -- a signal completes even a blocked step, and its dependents would start
    IF (SELECT released_at IS NULL FROM need_steps WHERE job_id = NEW.job_id) THEN
      RAISE object_not_in_prerequisite_state USING MESSAGE = format('job %s takes no signal yet: it waits for its needs', NEW.job_id);
    END IF;
  ELSIF TG_TABLE_NAME = 'period_runs' THEN
    WITH steps AS (DELETE FROM need_steps WHERE root_id = OLD.root_id RETURNING job_id)
    DELETE FROM need_edges WHERE job_id = ANY (ARRAY(SELECT job_id FROM steps));
    INSERT INTO need_checks (root_id) SELECT id FROM jobs WHERE id = OLD.root_id;
  ELSE
    PERFORM _examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM need_edges e WHERE job_id = NEW.id), true);
  END IF;
  RETURN NULL;
END $_$;


--
-- Name: follow_older_scheduler(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.follow_older_scheduler() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  s record;
  definition json;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  SELECT c AS whole, updated_at, json_strip_nulls(json_build_object('cron', cron, 'zone', zone, 'params', params)) AS settings INTO s
  FROM schedules c WHERE name = NEW.schedule;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  IF OLD.state = 'queued' AND NEW.state <> 'queued' AND NEW.cause = 'tick' THEN -- it is recorded anew below
    DELETE FROM periods WHERE schedule = NEW.schedule AND state = 'queued' AND tick = NEW.scheduled_at;
  END IF;
  IF NEW.started_at IS NULL AND NEW.cause = 'tick' THEN
    definition := (SELECT detail -> 'before' FROM audit WHERE s.updated_at = now() AND at = now()
      AND CASE WHEN action = 'schedule_update' THEN detail ->> 'schedule' = NEW.schedule END LIMIT 1);
    NEW.scheduled_at := CASE WHEN NEW.ticks = OLD.ticks + 1 THEN NEW.through_at ELSE coalesce(OLD.through_at, NEW.scheduled_at) END;
    PERFORM _record_older_ticks(s.whole, coalesce(definition, s.settings), NEW);
  ELSIF NEW.started_at IS NOT NULL AND OLD.started_at IS NULL AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = NEW.job_id) THEN
    IF NOT _record_older_run(s.whole, s.settings, NEW) AND NEW.cause <> 'trigger' THEN
      UPDATE schedules SET covered_before = covered WHERE name = NEW.schedule;
    END IF;
  END IF;
  RETURN NULL;
END $_$;


--
-- Name: follow_optional_steps(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.follow_optional_steps() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET standard_conforming_strings TO 'on'
    SET lock_timeout TO '800ms'
    AS $_$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  sender text := coalesce(current_setting('coppice.sender', true), '');
  root bigint := coalesce(NEW.root_id, OLD.root_id);
  tolerated integer;
  gone integer;
  run record;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  IF EXISTS (SELECT FROM jobs WHERE id = OLD.id) THEN
    PERFORM _block_restored_dependents(root, OLD.child_key);
  END IF;
  -- A step that is dismissed or deleted cancels neither its dependents nor its root, which counts it as removed for good.
  UPDATE results SET outcome = 'skipped' WHERE parent_id = root AND child_id = OLD.id AND coalesce(outcome, 'cancelled') = 'cancelled';
  gone := FOUND::integer;
  UPDATE dismissed_jobs SET counted_in_round = NULL WHERE id = OLD.id;
  SELECT count(*) INTO tolerated FROM dead_jobs
  WHERE root_id = root AND parent_id BETWEEN root AND root AND strpos(meta::text, '"coppice.optional":') > 0;
  UPDATE dead_jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone)
  WHERE id = root;
  UPDATE jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone),
    stalled_at = CASE WHEN dead > tolerated THEN coalesce(stalled_at, now()) END,
    state = CASE WHEN dead > tolerated AND state <> 'running' THEN 'waiting' ELSE state END
  WHERE id = root RETURNING meta, stalled_at, closing INTO run;
  IF NOT FOUND OR TG_OP = 'DELETE' OR run.closing IS NOT NULL THEN
    RETURN NULL;
  END IF;
  IF run.stalled_at IS NULL THEN -- it counts as a stall that ends at once, so that a later failure is reported too
    PERFORM _fail_tree(schema_name, root, run.meta, 'stalled', NEW.id);
    PERFORM _recover_tree(root, 'completed');
  END IF;
  setting := set_config('coppice.sender', '', true); -- which does not expect a death to start anything
  PERFORM unblock_after(schema_name, ARRAY[root], ARRAY[NEW.child_key], NULL);
  setting := set_config('coppice.sender', sender, true);
  PERFORM finalize_run(schema_name, root);
  RETURN NULL;
END $_$;


--
-- Name: follow_runs(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.follow_runs() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  root bigint := coalesce(OLD.root_id, NEW.root_id);
  job bigint;
  j record;
  what text := 'changed';
  outcome text;
  completing boolean := TG_TABLE_NAME = 'dead_jobs' AND (current_setting('coppice.completing', true) = 'true') IS TRUE;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_OP = 'INSERT' THEN
    j := NEW;
  ELSE
    j := OLD;
  END IF;
  IF NOT EXISTS (SELECT FROM period_runs WHERE root_id = root) THEN
    INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, what FROM failure_jobs WHERE job_id = j.id AND undoes
    ON CONFLICT DO NOTHING;
    IF strpos(j.meta::text, '"coppice.needs":') > 0 THEN -- its schedule is gone, so it would wait forever
      INSERT INTO need_checks (root_id) SELECT root_id FROM jobs WHERE id = j.id;
    END IF;
    RETURN NULL;
  END IF;
  job := coalesce((SELECT job_id FROM period_steps WHERE root_id = root AND job_id = j.id), root);
  IF TG_TABLE_NAME = 'dismissed_jobs' THEN
    what := 'decided';
  ELSIF TG_OP = 'UPDATE' THEN
    what := CASE WHEN NEW.dead < OLD.dead AND NEW.pending > OLD.pending THEN 'retried' ELSE what END;
  ELSIF TG_TABLE_NAME = 'jobs' THEN
    outcome := CASE WHEN (j.state = 'running' OR j.kind = 'coppice.signal') AND (j.closing IS NULL OR j.round > 0)
      THEN 'completed' ELSE 'cancelled' END;
  ELSIF EXISTS (SELECT FROM jobs WHERE id = j.id) THEN
    what := 'retried';
  ELSE
    what := CASE WHEN completing THEN 'completed' ELSE what END;
    outcome := CASE WHEN completing THEN 'completed' ELSE 'dead' END;
  END IF;
  IF outcome IS NOT NULL AND job = j.id THEN
    INSERT INTO period_changes (root_id, job_id, event, by_operator, left_as, started_at, children, dead, partial)
    VALUES (root, job, 'left', completing, outcome, j.started_at, j.pending + j.completed + j.dead + j.cancelled + j.removed, j.dead,
      j.dead + j.cancelled + j.removed > 0)
    ON CONFLICT ON CONSTRAINT period_changes_pkey DO UPDATE SET left_as = outcome, by_operator = completing;
    RETURN NULL;
  END IF;
  INSERT INTO period_changes (root_id, job_id, event, by_operator) VALUES (root, job, what, completing) ON CONFLICT DO NOTHING;
  IF FOUND AND what = 'retried' AND job = root THEN -- the retry may have reopened a step that had completed
    INSERT INTO period_changes (root_id, job_id, event) SELECT root, s.job_id, what FROM period_steps s
    WHERE s.root_id = root AND s.state IN ('completed', 'skipped') AND (SELECT true FROM jobs WHERE id = s.job_id) ON CONFLICT DO NOTHING;
  END IF;
  RETURN NULL;
END $_$;


--
-- Name: follow_schedule(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.follow_schedule() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    AS $_$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  new_kind text;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  IF strpos(NEW.job::text, '"once":') > 0 AND NEW.job::text <> OLD.job::text THEN
    PERFORM _apply_once_steps(r) FROM period_runs r WHERE schedule = NEW.name AND state IN ('running', 'stalled');
  END IF;
  new_kind := _period_kind(NEW.params);
  IF TG_OP = 'UPDATE' AND new_kind = _period_kind(OLD.params) THEN
    RETURN NULL;
  END IF;
  PERFORM FROM periods p WHERE p.schedule = OLD.name ORDER BY p.starts_at, p.position, p.kind FOR UPDATE;
  IF TG_OP = 'UPDATE' THEN
    UPDATE periods SET expected = NOT expected WHERE schedule = OLD.name AND kind <> 'tick' AND expected <> (new_kind <> 'tick');
    UPDATE schedules SET covered_before = covered WHERE name = OLD.name;
  ELSE
    PERFORM FROM period_runs WHERE schedule = OLD.name ORDER BY root_id FOR UPDATE;
    DELETE FROM periods WHERE schedule = OLD.name;
    WITH runs AS (DELETE FROM period_runs WHERE schedule = OLD.name RETURNING root_id)
    DELETE FROM period_steps WHERE root_id = ANY (ARRAY(SELECT root_id FROM runs));
  END IF;
  RETURN NULL;
END $_$;


--
-- Name: guard_schedule(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.guard_schedule() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF current_setting('coppice.knows_schedule_params', true) = 'on' THEN
    RETURN NEW;
  ELSIF TG_NAME = 'note_outdated_scheduler' THEN
    NEW.error := OLD.error;
    NEW.error_at := OLD.error_at;
    NEW.outdated_at := now();
    NEW.outdated_program := format('%s (role %s, from %s)', coalesce(nullif(current_setting('application_name'), ''), 'a program'),
      session_user, coalesce(host(inet_client_addr()), 'the database''s host'));
  ELSIF (NEW.runs_started, NEW.version) <> (OLD.runs_started, OLD.version)
      OR (NEW.paused_at, NEW.note) IS NOT DISTINCT FROM (OLD.paused_at, OLD.note) AND NEW.removed_at IS NULL THEN
    RAISE EXCEPTION 'this program is too old for schedule %, which has params or continues on failure; use a release of Coppice after 0.3.0',
      OLD.name USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  RETURN NEW;
END $$;


--
-- Name: hold_undo_job(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.hold_undo_job() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$ BEGIN
  EXECUTE format($q$WITH passed AS (
      UPDATE %1$I.schedule_waits SET root_id = $2
      WHERE ctid = ANY (ARRAY(SELECT ctid FROM %1$I.schedule_waits WHERE schedule > '' AND root_id = $1 FOR UPDATE SKIP LOCKED)) RETURNING 1
    ), added AS (
      INSERT INTO %1$I.schedule_waits (schedule, root_id) SELECT schedule, $2 FROM %1$I.waiting_runs
      WHERE root_id = $1 AND idle AND NOT EXISTS (SELECT FROM passed) ON CONFLICT DO NOTHING RETURNING 1
    )
    UPDATE %1$I.jobs SET held = true
    WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
      AND EXISTS (TABLE passed UNION ALL TABLE added)$q$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.job_id;
  RETURN NULL;
END $_$;


--
-- Name: insert_job(text, anycompatible, text, integer, interval, timestamp with time zone, text, text, integer, integer, interval, interval, jsonb, text, text, text, text, integer, double precision, interval, interval, text, text, jsonb, text[], text[], anycompatible, interval, jsonb, coppice.notify_flag); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.insert_job(kind text, args anycompatible DEFAULT NULL::unknown, queue text DEFAULT NULL::text, priority integer DEFAULT NULL::integer, delay interval DEFAULT NULL::interval, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, "group" text DEFAULT NULL::text, "limit" text DEFAULT NULL::text, max_running integer DEFAULT NULL::integer, max_attempts integer DEFAULT NULL::integer, timeout interval DEFAULT NULL::interval, max_age interval DEFAULT NULL::interval, backoff jsonb DEFAULT NULL::jsonb, on_lost text DEFAULT NULL::text, dedup_key text DEFAULT NULL::text, on_duplicate text DEFAULT NULL::text, on_dead text DEFAULT NULL::text, tolerate integer DEFAULT NULL::integer, tolerate_ratio double precision DEFAULT NULL::double precision, deadline interval DEFAULT NULL::interval, open interval DEFAULT NULL::interval, subject text DEFAULT NULL::text, origin text DEFAULT NULL::text, wait_for jsonb DEFAULT NULL::jsonb, expect text[] DEFAULT NULL::text[], tags text[] DEFAULT NULL::text[], meta anycompatible DEFAULT NULL::unknown, keep_for interval DEFAULT NULL::interval, options jsonb DEFAULT NULL::jsonb, notify coppice.notify_flag DEFAULT true) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET standard_conforming_strings TO 'on'
    AS $_$ DECLARE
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
END $_$;


--
-- Name: insert_tree(anycompatible, coppice.notify_flag); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.insert_tree(document anycompatible, notify coppice.notify_flag DEFAULT true) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET standard_conforming_strings TO 'on'
    AS $_$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(notify)::text))[1];
  written record;
  setting text;
BEGIN
  IF schema_name = '$user' THEN
    RAISE invalid_schema_name USING MESSAGE = 'jobs cannot be inserted from SQL into a schema named $user, which no search_path can hold';
  END IF;
  setting := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  written := _insert_document(CASE WHEN document IS NULL THEN 'null' ELSE format('%s', document) END COLLATE "C",
    schema_name, notify IS NOT FALSE);
  setting := set_config('coppice.insert_outcome', written.outcome, true);
  RETURN written.id;
  GET DIAGNOSTICS document = ROW_COUNT; -- never runs, but does not compile for a row type
END $_$;


--
-- Name: is_behind_needs(text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.is_behind_needs(schema_name text, step bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN EXISTS (SELECT FROM (SELECT unnest(job_path(schema_name, step)) UNION ALL SELECT job FROM live_dependencies(schema_name, step)) AS u(job)
    WHERE (SELECT NOT sealed AND seal_by > '2210-01-01Z' AND strpos(meta::text, '"coppice.needs":') > 0 FROM jobs WHERE id = u.job));
END $$;


--
-- Name: is_true_result(json); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.is_true_result(value json) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $_$ SELECT value::text COLLATE "C" !~* E'^\\s*(null|false|\\[\\s*\\]|\\{\\s*\\}|"( |\\\\[nrt])*(false)?( |\\\\[nrt])*")\\s*$' $_$;


--
-- Name: job_path(text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.job_path(schema_name text, job bigint) RETURNS bigint[]
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN ARRAY(WITH RECURSIVE up AS (
    SELECT id, parent_id FROM jobs WHERE id = job
    UNION ALL SELECT p.* FROM up CROSS JOIN LATERAL (SELECT id, parent_id FROM jobs WHERE id = up.parent_id OFFSET 0) p
  ) SELECT id FROM up ORDER BY id);
END $$;


--
-- Name: keep_key(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.keep_key() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  completed boolean;
  did_work boolean; -- it is known not to have skipped itself
  path bigint[];
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- no search_path can hold that name
    RETURN NULL;
  ELSIF OLD.once_ms IS NOT NULL THEN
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
END $_$;


--
-- Name: keep_retained(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.keep_retained() RETURNS trigger
    LANGUAGE plpgsql
    AS $_$
DECLARE
  retained boolean;
BEGIN
  EXECUTE format('SELECT keep = interval ''0'' OR ($1).%I >= now() - keep FROM %I.retentions WHERE name = $2', TG_ARGV[1], TG_TABLE_SCHEMA)
  INTO retained USING OLD, TG_ARGV[0];
  IF retained THEN
    RETURN NULL;
  END IF;
  RETURN OLD;
END $_$;


--
-- Name: live_dependencies(text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.live_dependencies(schema_name text, step bigint) RETURNS TABLE(job bigint, later boolean)
    LANGUAGE plpgsql STABLE ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY WITH RECURSIVE needed AS (
    SELECT id AS dependent, id, parent_id FROM jobs
    WHERE id = ANY (ARRAY(SELECT unnest(job_path(schema_name, step)))) AND (NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z') IS TRUE
    UNION
    SELECT n.dependent, d.* FROM needed n,
      json_array_elements_text((SELECT meta ->> 'coppice.after' FROM jobs WHERE id = n.id)::json) AS k(key) CROSS JOIN LATERAL (
      SELECT id, parent_id FROM jobs
      WHERE parent_id = n.parent_id AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) d
  ) SELECT id, id > dependent FROM needed WHERE id <> dependent;
END $$;


--
-- Name: lock_for_rescue(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.lock_for_rescue() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF NOT pg_try_advisory_xact_lock(TG_RELID::integer, ((OLD.worker_id << 8) | (OLD.id & 255))::bit(32)::integer) THEN
    RAISE lock_not_available USING MESSAGE = format('coppice: job %s is locked by a transaction of its worker; try again', OLD.id);
  END IF;
  RETURN NULL;
END $$;


--
-- Name: need_state(text, coppice.need_edges); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.need_state(schema_name text, e coppice.need_edges, OUT met boolean, OUT root bigint, OUT ended timestamp with time zone, OUT newer boolean) RETURNS record
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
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
        WHEN e.used_at IS NULL THEN s.standing = 'completed' AND (s.changed_at <= e.waived_at) IS NOT TRUE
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


--
-- Name: next_in_group(text, bigint); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.next_in_group(schema_name text, blocked bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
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
      WHERE group_key = step.group_key AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(meta::text, '"coppice.open_ms"') = 0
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


--
-- Name: once_steps(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.once_steps(schema_name text, schedule_name text) RETURNS text[]
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  definition json := (SELECT job FROM schedules WHERE name = schedule_name AND strpos(job::text, '"once":') > 0);
BEGIN
  RETURN ARRAY(SELECT '' WHERE definition ->> 'once' = 'true'
    UNION ALL SELECT coalesce(step ->> 'key', step ->> 'kind')
    FROM json_array_elements(CASE WHEN json_typeof(definition -> 'children') = 'array' THEN definition -> 'children' END) AS step
    WHERE step ->> 'once' = 'true');
END $$;


--
-- Name: outdated_need(text, bigint, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.outdated_need(schema_name text, root bigint, step_name text) RETURNS coppice.need_edges
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  edge record;
BEGIN
  WITH RECURSIVE runs AS (
    SELECT root_id FROM period_steps WHERE root_id = root AND unrepaired AND state = 'completed' AND step_name IN ('', name)
    UNION SELECT (SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind))
    FROM runs r CROSS JOIN LATERAL (
      SELECT * FROM need_edges WHERE job_id = ANY (ARRAY(SELECT job_id FROM period_steps WHERE root_id = r.root_id AND unrepaired)) OFFSET 0) e
  ) SELECT e.* INTO edge FROM runs r CROSS JOIN LATERAL (SELECT * FROM need_edges
    WHERE job_id = ANY (ARRAY(SELECT job_id FROM period_steps WHERE root_id = r.root_id AND unrepaired)) AND outdated_at IS NOT NULL OFFSET 0) e LIMIT 1;
  RETURN edge;
END $$;


--
-- Name: pending_requests(text, coppice.need_edges, boolean); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.pending_requests(schema_name text, e coppice.need_edges, only_awaited boolean) RETURNS TABLE(source text, bulk bigint, paused boolean)
    LANGUAGE plpgsql STABLE ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  asked_by timestamptz := 'infinity'; -- later requests are left out
  needed record;
  owner record;
  planned boolean;
  holds_back boolean;
BEGIN
  -- A downstream repair declares the old work wrong, so every run waits for it.
  RETURN QUERY SELECT DISTINCT 'downstream'::text, r.bulk_id, (SELECT state = 'paused' FROM rerun_bulks WHERE id = r.bulk_id) IS TRUE
  FROM need_repeats r WHERE (r.schedule, r.starts_at, r.position, r.kind) = (e.upstream, e.starts_at, e.position, e.kind)
    AND (e.step IN ('', r.step) OR r.step = '');

  -- A regular tick waits for no other request, and any other run only for earlier ones. The runs of a bulk rerun are as old as
  -- their operation, or two canaries could each wait for the rest of the other's selection.
  IF only_awaited THEN
    SELECT coalesce((SELECT started_at FROM rerun_bulks WHERE id = (SELECT bulk_id FROM rerun_outcomes WHERE root_id = r.root_id)), r.started_at)
    INTO asked_by FROM period_runs r
    WHERE r.root_id = (SELECT root_id FROM need_steps WHERE job_id = e.job_id) AND (r.cause <> 'tick' OR r.rerun_of IS NOT NULL);
    IF NOT FOUND THEN
      RETURN;
    END IF;
  END IF;
  SELECT p.root_id, p.state INTO needed FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind);

  -- A bulk rerun that starts from a step reuses the steps that do not come after it.
  RETURN QUERY SELECT 'bulk_rerun'::text, b.id, b.state = 'paused' FROM (
    SELECT id, state, filter::jsonb AS options FROM rerun_bulks WHERE id > 0 AND finished_at IS NULL AND started_at <= asked_by OFFSET 0) b
  WHERE CASE WHEN b.options ? 'downstream' OR b.options -> 'skip' ? e.step THEN false
    WHEN (SELECT true FROM job_bulk_entries WHERE bulk_id = b.id AND needed.root_id = ANY (ids) LIMIT 1) IS NULL THEN false
    WHEN e.step = '' OR (SELECT true FROM period_steps WHERE root_id = needed.root_id AND name = b.options ->> 'from' LIMIT 1) IS NULL THEN true
    ELSE b.options ->> 'from' IN (WITH RECURSIVE earlier AS (
        SELECT e.step COLLATE "C" AS name
        UNION SELECT jsonb_array_elements_text(s.dependencies::jsonb) COLLATE "C" FROM earlier JOIN period_steps s USING (name)
        WHERE s.root_id = needed.root_id) TABLE earlier) END;

  -- The other requests have times on the schedule's clock. Nothing starts them once the schedule is removed.
  SELECT asked_by + clock_offset_us * interval '1 microsecond' AS cutoff,
    CASE WHEN backfill -> 'plan' IS NOT NULL THEN backfill::jsonb END AS backfill
  INTO owner FROM schedules WHERE name = e.upstream AND removed_at IS NULL;
  IF NOT FOUND THEN
    RETURN;
  END IF;

  -- A trigger starts after the period's run. If that run waits for needs, it may be waiting for the very step that asks here.
  RETURN QUERY SELECT 'trigger'::text, NULL::bigint, false FROM schedule_runs r
  WHERE (r.schedule, r.cause, r.period_value, coalesce(r.period_position, 0)) = (e.upstream, 'trigger', e.value, e.position)
    AND r.state IN ('requested', 'queued') AND r.scheduled_at <= owner.cutoff
    AND NOT (only_awaited AND EXISTS (SELECT FROM waiting_runs w WHERE w.schedule = e.upstream
      AND (SELECT starts_at FROM period_runs WHERE root_id = w.root_id) = e.starts_at)) LIMIT 1;

  IF ((owner.backfill ->> 'started_at')::timestamptz <= owner.cutoff) IS NOT TRUE
      OR e.step IN (SELECT btrim(unnest(string_to_array(owner.backfill ->> 'skip', ',')))) THEN
    RETURN;
  END IF;
  planned := EXISTS (SELECT FROM jsonb_path_query(owner.backfill, '$.plan.remaining[*]') s
    WHERE s #>> '{first,Kind}' = e.kind AND NOT s ? 'withheld'
      AND (e.starts_at, e.position) BETWEEN ((s #>> '{first,Start}')::timestamptz, (s #>> '{first,Position}')::integer)
        AND ((s #>> '{last,Start}')::timestamptz, (s #>> '{last,Position}')::integer));
  holds_back := (owner.backfill ->> 'rerun')::boolean; -- otherwise it repeats no completed step
  IF needed.state = 'completed' AND (NOT holds_back OR owner.backfill ? 'missing') THEN -- it will leave the period out
    RETURN;
  END IF;
  -- A backfill does not start a period beside a run that may still be undone. That run, too, may be waiting for the step that asks.
  IF planned AND holds_back THEN
    holds_back := NOT EXISTS (SELECT FROM waiting_runs w WHERE w.schedule = e.upstream
      AND (SELECT starts_at FROM period_runs WHERE root_id = w.root_id) = (owner.backfill #>> '{plan,remaining,0,first,Start}')::timestamptz
      AND (SELECT strpos(meta::text, '"coppice.on_failure_undoes":') > 0 FROM jobs WHERE id = w.root_id));
  END IF;
  IF planned AND (holds_back OR NOT only_awaited) THEN
    RETURN QUERY SELECT 'backfill'::text, NULL::bigint, (owner.backfill ->> 'paused')::boolean IS TRUE;
  END IF;
END $_$;


--
-- Name: recheck_needs(text, coppice.need_edges[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.recheck_needs(schema_name text, edges coppice.need_edges[]) RETURNS bigint[]
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  e record;
  n record;
  early bigint[] := '{}';
  cleared bigint[] := '{}';
  skipped bigint[] := '{}';
BEGIN
  FOREACH e IN ARRAY edges LOOP
    n := need_state(schema_name, e);
    IF n.newer OR (NOT n.met AND e.waived_at IS NULL) THEN
      early := early || e.job_id;
    END IF;
    IF (CASE WHEN n.newer THEN e.outdated_at IS NULL
        ELSE e.outdated_by = n.root OR (SELECT state = 'cancelled' OR (SELECT bool_and(reused OR s.state IN ('pending', 'skipped')) FROM period_steps s
            WHERE s.root_id = r.root_id AND e.step IN ('', name))
          FROM period_runs r WHERE root_id = e.outdated_by AND n.root IS NOT NULL) END) THEN
      PERFORM FROM need_edges WHERE job_id = e.job_id AND number = e.number FOR UPDATE SKIP LOCKED;
      IF FOUND THEN
        UPDATE need_edges SET outdated_at = CASE WHEN n.newer THEN now() END, outdated_by = CASE WHEN n.newer THEN n.root END
        WHERE job_id = e.job_id AND number = e.number;
        IF NOT n.newer THEN
          cleared := cleared || e.job_id;
        END IF;
      ELSE
        skipped := skipped || e.job_id;
      END IF;
    END IF;
  END LOOP;
  IF cleared <> '{}' THEN -- those steps may meet needs again
    INSERT INTO need_checks (root_id) SELECT root_id FROM period_steps WHERE unrepaired LIMIT 1;
  END IF;
  skipped := skipped || ARRAY(SELECT id FROM (SELECT DISTINCT unnest(early) OFFSET 0) AS u(id) WHERE block_for_needs(schema_name, id) IS NULL);
  RETURN ARRAY(SELECT DISTINCT root_id FROM need_steps WHERE job_id = ANY (skipped));
END $$;


--
-- Name: record_periods(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.record_periods() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  t record;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    EXECUTE format('DELETE FROM %I.period_changes WHERE xact = $1', TG_TABLE_SCHEMA) USING NEW.xact;
    RETURN NULL;
  ELSIF NOT EXISTS (SELECT FROM period_changes WHERE (xact, root_id, job_id, event) = (NEW.xact, NEW.root_id, NEW.job_id, NEW.event)) THEN
    RETURN NULL;
  END IF;
  FOR t IN
    WITH taken AS (DELETE FROM period_changes c WHERE xact = NEW.xact RETURNING root_id, event, c)
    SELECT r.run, g.changes
    FROM (SELECT root_id, array_agg(c ORDER BY event <> 'started', event = 'left') AS changes FROM taken GROUP BY root_id) g
    CROSS JOIN LATERAL (SELECT run, run.* FROM period_runs run WHERE root_id = g.root_id OFFSET 0) r
    ORDER BY r.schedule, r.starts_at, r.position, r.kind,
      (g.changes[1]).event <> 'started', r.root_id -- a run that is cancelled for its replacement does not make its period missing
  LOOP
    PERFORM _record_run(t.run, t.changes);
  END LOOP;
  RETURN NULL;
END $_$;


--
-- Name: refuse_leased_run(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.refuse_leased_run() RETURNS trigger
    LANGUAGE plpgsql
    AS $_$ DECLARE
  separator bytea := decode('00', 'hex');
  leased boolean;
BEGIN
  EXECUTE format('SELECT expires_at > now() FROM %I.idempotency_keys WHERE key = $1', TG_TABLE_SCHEMA)
  INTO leased USING sha256(separator || 'lease'::bytea || separator || convert_to(NEW.name, 'UTF8'));
  IF leased THEN
    RAISE EXCEPTION 'another process is running this pipeline; wait for it to end, or stop it' USING ERRCODE = 'exclusion_violation';
  END IF;
  RETURN NEW;
END $_$;


--
-- Name: release_needs(text, bigint[], bigint[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.release_needs(schema_name text, roots bigint[], doubtful bigint[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$ DECLARE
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
  ), watched AS ( -- a request can end without a change to any run, and only a downstream repair then has a trigger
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


--
-- Name: renamed_kinds(coppice.notify_flag); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.renamed_kinds(in_schema coppice.notify_flag DEFAULT true) RETURNS TABLE(name text, other text)
    LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $_$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$user' THEN
    RETURN QUERY SELECT kind, alias FROM kind_aliases UNION SELECT alias, kind FROM kind_aliases ORDER BY 1, 2;
  END IF;
END $_$;


--
-- Name: require_archive(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.require_archive() RETURNS trigger
    LANGUAGE plpgsql
    AS $_$
DECLARE
  required boolean;
BEGIN
  IF TG_OP = 'DELETE' THEN
    RETURN NULL;
  END IF;
  EXECUTE format('SELECT archive FROM %I.queues WHERE name = $1', TG_TABLE_SCHEMA) INTO required USING NEW.queue;
  IF required THEN
    RAISE EXCEPTION 'queue "%" requires archiving, so only a reaper with an archive purges it', NEW.queue USING ERRCODE = '25000';
  END IF;
  PERFORM set_config('coppice.may_purge', NEW.queue, true);
  RETURN NEW;
END $_$;


--
-- Name: require_producer(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.require_producer() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$ DECLARE
  place text;
BEGIN
  FOREACH place IN ARRAY '{jobs,dead_jobs}'::text[] LOOP
    EXECUTE format($q$UPDATE %1$I.%2$I SET meta = ('{"' || 'coppice.on_missing' || '":"cancel"'
        || CASE WHEN strpos(meta::text, ':') > 0 THEN ',' || substr(meta::text, strpos(meta::text, '{') + 1) ELSE '}' END)::json
      WHERE id = $1 AND coalesce(meta::text, '') !~ '"coppice[.]on_missing":'
        AND NOT EXISTS (SELECT FROM %1$I.jobs restored WHERE restored.id = $2 AND restored.closing IS NULL)$q$, TG_TABLE_SCHEMA, place)
    USING OLD.parent_id, OLD.id;
  END LOOP;
  RETURN NULL;
END $_$;


--
-- Name: require_schema(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.require_schema() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF nullif(current_setting('coppice.knows_schema', true), '')::integer >= OLD.needs_schema THEN
    RETURN NEW;
  ELSIF TG_NAME = 'note_older_schema' THEN
    NEW.error := OLD.error;
    NEW.error_at := OLD.error_at;
    NEW.outdated_at := now();
    NEW.outdated_program := format('%s (role %s, from %s)', coalesce(nullif(current_setting('application_name'), ''), 'a program'),
      session_user, coalesce(host(inet_client_addr()), 'the database''s host'));
    RETURN NEW;
  ELSIF (NEW.runs_started, NEW.version, NEW.params::text) IS DISTINCT FROM (OLD.runs_started, OLD.version, OLD.params::text)
      OR ((NEW.paused_at, NEW.note) IS NOT DISTINCT FROM (OLD.paused_at, OLD.note) AND NEW.removed_at IS NULL)
      OR (NEW.paused_at IS NOT NULL AND NEW.ticks_skipped <> OLD.ticks_skipped) THEN
    RAISE EXCEPTION 'this program is too old for schedule %; use a release of Coppice with schema version % or later',
      OLD.name, OLD.needs_schema USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  NEW.needs_schema := OLD.needs_schema;
  NEW.backfill := (OLD.backfill::jsonb || jsonb_build_object('paused', NEW.backfill -> 'paused'))::json;
  RETURN NEW;
END $$;


--
-- Name: review_unrepaired(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.review_unrepaired(schema_name text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  WITH RECURSIVE noted AS MATERIALIZED (
    SELECT s.root_id, s.job_id, s.name, s.state, r.schedule, r.starts_at, r.position, r.kind,
      s.root_id = (SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)) AS is_current
    FROM period_steps s CROSS JOIN LATERAL (SELECT * FROM period_runs WHERE root_id = s.root_id OFFSET 0) r WHERE s.unrepaired
  ), outdated AS (
    SELECT root_id, job_id, name, state FROM noted n WHERE is_current AND (SELECT bool_or(outdated_at IS NOT NULL) FROM need_edges WHERE job_id = n.job_id)
      AND (SELECT released_at IS NOT NULL FROM need_steps WHERE job_id = n.job_id)
    UNION SELECT d.root_id, d.job_id, d.name, d.state FROM outdated o CROSS JOIN LATERAL (
      SELECT * FROM period_steps WHERE root_id = o.root_id AND unrepaired AND (dependencies::jsonb ? o.name OR o.name = ANY (conditions))
        AND (o.name = ANY (accepted_inputs) AND accepted_at > ended_at) IS NOT TRUE
      UNION ALL SELECT s.* FROM period_runs r CROSS JOIN LATERAL (SELECT job_id FROM need_edges e
        WHERE (e.upstream, e.starts_at, e.position, e.kind) = (r.schedule, r.starts_at, r.position, r.kind) AND e.step IN ('', o.name)
          AND e.used_at IS NOT NULL AND (e.used_at >= e.waived_at) IS NOT TRUE OFFSET 0) e
      CROSS JOIN LATERAL (SELECT * FROM period_steps
        WHERE root_id = (SELECT root_id FROM need_steps WHERE job_id = e.job_id) AND job_id = e.job_id AND unrepaired OFFSET 0) s
      WHERE r.root_id = o.root_id AND o.state = 'completed' OFFSET 0) d
    WHERE (d.root_id IN (SELECT root_id FROM noted WHERE is_current)) IS TRUE
  ), cleared AS (
    UPDATE period_steps s SET unrepaired = false FROM (SELECT root_id, job_id FROM noted EXCEPT SELECT root_id, job_id FROM outdated) n
    WHERE s.root_id = ANY (ARRAY[n.root_id]) AND s.job_id = ANY (ARRAY[n.job_id]) RETURNING s.root_id
  ) INSERT INTO need_checks (upstream, starts_at) SELECT DISTINCT schedule, starts_at FROM noted WHERE (root_id IN (TABLE cleared)) IS TRUE AND is_current;
END $$;


--
-- Name: run_before_repeat(text, coppice.period_runs); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.run_before_repeat(schema_name text, run coppice.period_runs) RETURNS coppice.period_runs
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  earlier record;
BEGIN
  run.state := 'cancelled';
  IF run.cause = 'tick' AND run.rerun_of IS NULL THEN
    RETURN NULL;
  ELSIF EXISTS (SELECT FROM rerun_bulks b WHERE id = (SELECT bulk_id FROM rerun_outcomes WHERE root_id = run.root_id) AND filter::jsonb ? 'downstream'
      AND (finished_at IS NULL OR EXISTS (SELECT FROM need_edges e WHERE (e.upstream, e.starts_at) = (run.schedule, run.starts_at)
        AND (SELECT bulk_id FROM rerun_outcomes WHERE root_id = (SELECT root_id FROM jobs WHERE id = e.job_id)) = b.id)
        OR EXISTS (SELECT FROM need_checks c WHERE c.root_id <> run.root_id -- a new run has no edges until a releaser has seen it
          AND (SELECT bulk_id FROM rerun_outcomes WHERE root_id = (SELECT id FROM jobs WHERE id = c.root_id)) = b.id))) THEN
    RETURN NULL; -- the rest of its repair would run at once, on the work that it was to replace
  END IF;
  SELECT * INTO earlier FROM (
    SELECT * FROM period_runs o WHERE (o.schedule, o.starts_at, o.position, o.kind) = (run.schedule, run.starts_at, run.position, run.kind)
      AND o.root_id <> run.root_id UNION ALL SELECT run.*) o
  WHERE o.state <> 'cancelled' OR o.other_children OR o.undone
    OR (SELECT f.undoes AND f.job_id IS NOT NULL FROM failures f WHERE f.root_id = o.root_id)
    OR (SELECT bool_or(num_nonnulls(ran_in, started_at) > 0 OR state = 'dismissed') FROM period_steps WHERE root_id = o.root_id AND NOT reused)
  ORDER BY o.root_id = run.root_id DESC, coalesce(o.ended_at, o.started_at) DESC LIMIT 1;
  IF earlier.state IN ('completed', 'running') AND NOT (SELECT missing OR given_up_at IS NOT NULL FROM periods p
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind)) THEN
    RETURN earlier;
  ELSIF earlier.state = 'cancelled' AND earlier.cause IN ('tick', 'backfill') AND NOT earlier.undone AND (
      SELECT bool_and(state <> 'skipped') AND bool_or(NOT reused AND name IN (
        SELECT name FROM period_steps WHERE root_id = earlier.root_id AND state = 'completed'))
      FROM period_steps WHERE root_id = run.root_id AND root_id <> earlier.root_id) THEN
    RETURN earlier; -- the period stays missing, but a backfill that continues it will not repeat the completed steps
  END IF;
  RETURN NULL;
END $$;


--
-- Name: set_archive_after(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.set_archive_after() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
  never constant interval := '36500 days';
  keep interval := CASE WHEN NEW.dead_retention = never THEN coalesce(NEW.archive_after, never) ELSE NEW.dead_retention END;
BEGIN
  NEW.archive_after := CASE WHEN NEW.archive THEN keep END;
  NEW.dead_retention := CASE WHEN NEW.archive_after IS NULL THEN keep ELSE never END;
  RETURN NEW;
END $$;


--
-- Name: set_missing(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.set_missing() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
  IF NEW.state = 'completed' THEN
    NEW.given_up_at := NULL;
    NEW.given_up_by := NULL;
    NEW.given_up_why := NULL;
  END IF;
  NEW.missing := NEW.expected AND NEW.given_up_at IS NULL AND CASE
    WHEN NEW.state IN ('queued', 'running') THEN NEW.missing
    WHEN NEW.state = 'skipped' THEN NEW.reason IS DISTINCT FROM 'paused'
    ELSE NEW.state IN ('stalled', 'dead', 'cancelled') END;
  RETURN NEW;
END $$;


--
-- Name: skip_steps(text, bigint[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.skip_steps(schema_name text, ids bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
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
        AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1);
  END LOOP;
  RETURN watchers;
END $$;


--
-- Name: stall_without_producer(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.stall_without_producer() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$ BEGIN
  EXECUTE format($q$UPDATE %1$I.jobs p SET stalled_at = CASE WHEN p.on_dead <> 'fail' THEN coalesce($3, now()) END,
      closing = CASE WHEN p.on_dead = 'fail' THEN 'fail_fast' END,
      closing_why = CASE WHEN p.on_dead = 'fail' THEN 'job ' || c.id || ' died' END
    FROM (SELECT id, meta FROM %1$I.dead_jobs WHERE root_id = $1 AND (parent_id, id) > ($2, 0) AND parent_id <= $2
      ORDER BY parent_id, id LIMIT 1) c
    WHERE p.id = $2 AND p.closing IS NULL AND strpos(c.meta::text, 'coppice.producer":') > 0$q$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.id, OLD.stalled_at;
  RETURN NULL;
END $_$;


--
-- Name: standing_steps(text, bigint[], text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.standing_steps(schema_name text, roots bigint[], only_step text) RETURNS TABLE(step coppice.period_steps, done coppice.period_steps, standing text, changed_at timestamp with time zone, changed_in bigint)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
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
    WHEN (w.own).state = 'completed' AND (w.failed).ran_in IS NULL THEN 'completed' -- release 0.5.0 had no doubts about it
    WHEN coalesce((w.failed).started_at, (w.failed).ended_at) > coalesce((w.done).started_at, (w.done).ended_at)
      AND (w.failed).ended_at > (w.done).ended_at THEN 'doubtful'
    ELSE 'completed' END AS standing OFFSET 0) x;
END $$;


--
-- Name: start_deadlines(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.start_deadlines() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$ BEGIN
  EXECUTE format($q$WITH locked AS MATERIALIZED (
      SELECT id FROM %1$I.jobs WHERE id = ANY ($1 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $1 AND parent_id IS NOT NULL))
      ORDER BY id FOR UPDATE
    )
    UPDATE %1$I.jobs j SET deadline_at = clock_timestamp() + (SELECT deadline FROM %1$I.lifted_deadlines WHERE job_id = j.id)
    WHERE id = ANY (ARRAY(SELECT id FROM locked INTERSECT SELECT unnest($2)))$q$, TG_TABLE_SCHEMA)
  USING OLD.root_id, OLD.deadline_jobs;
  RETURN NULL;
END $_$;


--
-- Name: suspend_deadlines(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.suspend_deadlines() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$ BEGIN
  EXECUTE format($q$WITH limited AS MATERIALIZED (
      SELECT id, deadline_at - created_at AS deadline FROM %1$I.jobs
      WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
        AND (isfinite(deadline_at) AND closing IS NULL) IS TRUE FOR UPDATE SKIP LOCKED
    ), saved AS (
      INSERT INTO %1$I.lifted_deadlines (job_id, deadline) SELECT id, deadline FROM limited ON CONFLICT DO NOTHING
    ), lifted AS (
      UPDATE %1$I.jobs SET deadline_at = NULL WHERE id = ANY (ARRAY(SELECT id FROM limited))
    )
    UPDATE %1$I.schedule_waits SET deadline_jobs = ARRAY(SELECT id FROM limited)
    WHERE schedule = $1 AND root_id = $2 AND EXISTS (SELECT FROM limited)$q$, TG_TABLE_SCHEMA)
  USING NEW.schedule, NEW.root_id;
  RETURN NULL;
END $_$;


--
-- Name: tally_bulk_deaths(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.tally_bulk_deaths() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF EXISTS (SELECT FROM changed WHERE bulk_id IS NOT NULL) THEN
    EXECUTE format('INSERT INTO %I.bulk_deaths (bulk_id, jobs)
      SELECT c.bulk_id, count(*) FROM changed c JOIN %I.bulk_outcomes o ON o.bulk_id = c.bulk_id
      WHERE NOT o.final AND c.created_at < o.created_before GROUP BY c.bulk_id', TG_TABLE_SCHEMA, TG_TABLE_SCHEMA);
  END IF;
  RETURN NULL;
END $$;


--
-- Name: tally_dead(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.tally_dead() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF EXISTS (SELECT FROM changed) THEN -- a statement that changed nothing is not worth planning the insert
    EXECUTE format('INSERT INTO %I.dead_changes (n, queue, kind, reason, fingerprint)
      SELECT %s * count(*), queue, kind, reason, fingerprint FROM changed GROUP BY queue, kind, reason, fingerprint',
      TG_TABLE_SCHEMA, CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END);
  END IF;
  RETURN NULL;
END $$;


--
-- Name: tally_dead_moved(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.tally_dead_moved() RETURNS trigger
    LANGUAGE plpgsql
    AS $_$
BEGIN
  EXECUTE format('INSERT INTO %I.dead_changes (n, queue, kind, reason, fingerprint)
    VALUES (-1, $1, $2, $3, $4), (1, $5, $6, $7, $8)', TG_TABLE_SCHEMA)
  USING OLD.queue, OLD.kind, OLD.reason, OLD.fingerprint, NEW.queue, NEW.kind, NEW.reason, NEW.fingerprint;
  RETURN NULL;
END $_$;


--
-- Name: tally_dead_truncated(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.tally_dead_truncated() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
  -- The lock waits for a fold that is running, and blocks no reader.
  EXECUTE format('LOCK TABLE %I.dead_tallies IN SHARE ROW EXCLUSIVE MODE', TG_TABLE_SCHEMA);
  EXECUTE format('DELETE FROM %I.dead_tallies', TG_TABLE_SCHEMA);
  EXECUTE format('DELETE FROM %I.dead_changes', TG_TABLE_SCHEMA);
  RETURN NULL;
END $$;


--
-- Name: unblock(text, bigint[], bigint[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.unblock(schema_name text, ids bigint[], parents bigint[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_tidscan TO 'on'
    SET lock_timeout TO '800ms'
    AS $$ DECLARE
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
        WHEN (SELECT bool_or(reads_inputs IS NULL) FROM workers) AND EXISTS (SELECT FROM workers w
          WHERE w.reads_inputs IS NULL AND j.queue = ANY (w.queues) AND j.kind = ANY (w.kinds || w.finalizes)) THEN 'upgrade'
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
        seal_by = CASE WHEN d.next IN ('upgrade', 'evaluate') THEN '2210-01-01Z' ELSE greatest(j.seal_by, '2250-01-01Z') END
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


--
-- Name: unblock_after(text, bigint[], text[], bigint[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.unblock_after(schema_name text, parents bigint[], keys text[], doubtful bigint[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_tidscan TO 'on'
    SET lock_timeout TO '800ms'
    AS $$ DECLARE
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
    AND (SELECT bool_or(reads_inputs IS NULL) FROM workers) IS NOT TRUE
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


--
-- Name: unmet_dependents(text, bigint, text[], text[], bigint[]); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.unmet_dependents(schema_name text, parent bigint, keys text[], kinds text[], restored bigint[]) RETURNS TABLE(job bigint, job_kind text, lacks text)
    LANGUAGE plpgsql STABLE ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  dependents jsonb; -- by the key of the dependency
BEGIN
  SELECT jsonb_object_agg(e.key, e.list) INTO dependents FROM (
    SELECT k.key, jsonb_agg(j.dependent) AS list
    FROM (SELECT jsonb_build_array(id, child_key, kind, meta ->> 'coppice.on_missing') AS dependent, meta FROM (
      SELECT id, child_key, kind, meta FROM jobs
      WHERE coalesce(parent_id, 0) = parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1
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


--
-- Name: wake_releasers(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.wake_releasers() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ DECLARE
  name bytea := convert_to(TG_TABLE_SCHEMA, 'UTF8');
BEGIN
  PERFORM pg_notify(CASE WHEN length(name) <= 49 THEN 'coppice_needs:' || TG_TABLE_SCHEMA
    ELSE 'coppice_needs#' || left(encode(sha256(name), 'hex'), 48) END, '');
  RETURN NULL;
END $$;


--
-- Name: withdraw_duplicates(tid[], coppice.notify_flag); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.withdraw_duplicates(inserted tid[], in_schema coppice.notify_flag DEFAULT true) RETURNS SETOF bigint
    LANGUAGE plpgsql SECURITY DEFINER ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_tidscan TO 'on'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$ DECLARE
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
END $_$;


--
-- Name: write_completion(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.write_completion() RETURNS trigger
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_nestloop TO 'on'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_sort TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET array_nulls TO 'on'
    SET "TimeZone" TO 'UTC'
    SET "DateStyle" TO 'ISO, MDY'
    AS $$ DECLARE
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


--
-- Name: api_nonces; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.api_nonces (
    expires_at timestamp with time zone NOT NULL,
    hash bytea NOT NULL
);


--
-- Name: api_sessions; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.api_sessions (
    expires_at timestamp with time zone NOT NULL,
    hash bytea NOT NULL,
    sealed bytea NOT NULL
);


--
-- Name: api_tokens; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.api_tokens (
    id bigint NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    expires_at timestamp with time zone,
    revoked_at timestamp with time zone,
    name text NOT NULL,
    role text NOT NULL,
    queues text[],
    created_by text NOT NULL,
    hash bytea NOT NULL
);


--
-- Name: api_tokens_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.api_tokens ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.api_tokens_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: archived_jobs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.archived_jobs (
    job_id bigint NOT NULL,
    version text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: audit; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.audit (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT now() NOT NULL,
    root_id bigint,
    job_id bigint,
    action text NOT NULL COLLATE pg_catalog."C",
    queue text COLLATE pg_catalog."C",
    actor text NOT NULL,
    reason text,
    detail json
);


--
-- Name: audit_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.audit ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.audit_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: bulk_children; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.bulk_children (
    bulk_id bigint NOT NULL,
    first_id bigint NOT NULL,
    jobs bigint NOT NULL
);


--
-- Name: bulk_deaths; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.bulk_deaths (
    bulk_id bigint NOT NULL,
    jobs bigint NOT NULL
);

ALTER TABLE ONLY coppice.bulk_deaths REPLICA IDENTITY FULL;


--
-- Name: bulk_finalizers; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.bulk_finalizers (
    bulk_id bigint NOT NULL,
    job_id bigint NOT NULL,
    restored_at timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: bulk_outcomes; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.bulk_outcomes (
    bulk_id bigint NOT NULL,
    created_before timestamp with time zone NOT NULL,
    due_at timestamp with time zone DEFAULT now() NOT NULL,
    changed_at timestamp with time zone DEFAULT now() NOT NULL,
    counted_at timestamp with time zone,
    completed bigint DEFAULT 0 NOT NULL,
    died bigint DEFAULT 0 NOT NULL,
    cancelled bigint DEFAULT 0 NOT NULL,
    live bigint DEFAULT 0 NOT NULL,
    held bigint DEFAULT 0 NOT NULL,
    stalled bigint DEFAULT 0 NOT NULL,
    final boolean DEFAULT false NOT NULL,
    awaiting bigint DEFAULT 0 NOT NULL,
    signals text DEFAULT ''::text NOT NULL,
    awaiting_at timestamp with time zone,
    followed bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='50');


--
-- Name: bulk_superseded; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.bulk_superseded (
    bulk_id bigint NOT NULL,
    job_id bigint NOT NULL,
    newer_id bigint,
    value_hash bytea NOT NULL
);


--
-- Name: bulks; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.bulks (
    id bigint NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    finished_at timestamp with time zone,
    stepped_at timestamp with time zone,
    after_at timestamp with time zone,
    after_id bigint,
    paced_at timestamp with time zone DEFAULT now() NOT NULL,
    canary_at timestamp with time zone,
    checked_at timestamp with time zone,
    died_from timestamp with time zone DEFAULT now() NOT NULL,
    matched bigint NOT NULL,
    done bigint DEFAULT 0 NOT NULL,
    entries bigint DEFAULT 0 NOT NULL,
    trees bigint DEFAULT 0 NOT NULL,
    jobs bigint DEFAULT 0 NOT NULL,
    resumed bigint DEFAULT 0 NOT NULL,
    refused bigint DEFAULT 0 NOT NULL,
    failed bigint DEFAULT 0 NOT NULL,
    died_before bigint DEFAULT 0 NOT NULL,
    died bigint DEFAULT 0 NOT NULL,
    pace double precision,
    tokens double precision DEFAULT 1 NOT NULL,
    stop_share double precision,
    canary_share double precision,
    canary_ms bigint,
    stop_after integer,
    canary_trees integer,
    chunk integer NOT NULL,
    canary_passed boolean DEFAULT false NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C",
    actor text NOT NULL,
    reason text,
    why text,
    filter json,
    options json NOT NULL,
    sums json DEFAULT '{}'::json NOT NULL,
    refused_by json DEFAULT '{}'::json NOT NULL,
    refusals json DEFAULT '[]'::json NOT NULL,
    failures json DEFAULT '[]'::json NOT NULL,
    canary bigint[] DEFAULT '{}'::bigint[] NOT NULL,
    ids bigint[],
    owner text,
    withheld_tokens double precision DEFAULT 0 NOT NULL,
    needs_schema integer,
    CONSTRAINT bulks_finished CHECK (((finished_at IS NOT NULL) = (state = ANY (ARRAY['stopped'::text, 'cancelled'::text, 'done'::text])))),
    CONSTRAINT bulks_kind CHECK ((kind = ANY (ARRAY['retry'::text, 'delete'::text]))),
    CONSTRAINT bulks_state CHECK ((state = ANY (ARRAY['running'::text, 'canary'::text, 'paused'::text, 'stopped'::text, 'cancelled'::text, 'done'::text]))),
    CONSTRAINT bulks_what CHECK (((filter IS NULL) <> (ids IS NULL)))
)
WITH (fillfactor='50');


--
-- Name: bulks_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.bulks ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.bulks_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: completions; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.completions (
    job_id bigint NOT NULL,
    claim_seq bigint NOT NULL,
    worker_id bigint NOT NULL,
    parent_id bigint,
    deferred boolean NOT NULL,
    keep boolean,
    result json,
    wake_ups jsonb,
    role text,
    app_version text
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', vacuum_truncate='false');


--
-- Name: dead_changes; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.dead_changes (
    n bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    reason text NOT NULL COLLATE pg_catalog."C",
    fingerprint text NOT NULL COLLATE pg_catalog."C"
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', autovacuum_vacuum_cost_delay='0');

ALTER TABLE ONLY coppice.dead_changes REPLICA IDENTITY FULL;


--
-- Name: dead_jobs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.dead_jobs (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    failed_at timestamp with time zone DEFAULT now() NOT NULL,
    kept boolean DEFAULT false NOT NULL,
    reason text NOT NULL COLLATE pg_catalog."C",
    fingerprint text DEFAULT ''::text NOT NULL COLLATE pg_catalog."C",
    dropped_key text COLLATE pg_catalog."C",
    error text,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    dedup_ms bigint,
    CONSTRAINT dead_jobs_parent CHECK ((parent_id < id)),
    CONSTRAINT dead_jobs_state CHECK (((state = 'dead'::text) AND (dedup_key IS NULL)))
);


--
-- Name: dead_tallies; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.dead_tallies (
    n bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    reason text NOT NULL COLLATE pg_catalog."C",
    fingerprint text NOT NULL COLLATE pg_catalog."C"
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', autovacuum_vacuum_cost_delay='0');


--
-- Name: dismissed_jobs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.dismissed_jobs (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    failed_at timestamp with time zone DEFAULT now() NOT NULL,
    kept boolean DEFAULT false NOT NULL,
    reason text NOT NULL COLLATE pg_catalog."C",
    fingerprint text DEFAULT ''::text NOT NULL COLLATE pg_catalog."C",
    dropped_key text COLLATE pg_catalog."C",
    error text,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    dismissed_at timestamp with time zone DEFAULT now() NOT NULL,
    parent_started_at timestamp with time zone,
    counted_in_round integer,
    dependents integer NOT NULL,
    dismissed_by text NOT NULL,
    dismissed_why text NOT NULL,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone
);


--
-- Name: dismissed_results; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.dismissed_results (
    parent_id bigint NOT NULL,
    child_id bigint NOT NULL,
    round integer NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    value json,
    outcome text COLLATE pg_catalog."C",
    used boolean
);


--
-- Name: expected_logs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.expected_logs (
    job_id bigint NOT NULL,
    claim_seq bigint NOT NULL
);


--
-- Name: failure_jobs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.failure_jobs (
    job_id bigint NOT NULL,
    root_id bigint NOT NULL,
    undoes boolean NOT NULL,
    completed boolean DEFAULT false NOT NULL
);


--
-- Name: failures; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.failures (
    root_id bigint NOT NULL,
    due_at timestamp with time zone DEFAULT (now() + '1 day'::interval) NOT NULL,
    undoes boolean DEFAULT false NOT NULL,
    retried boolean DEFAULT false NOT NULL,
    reason text NOT NULL COLLATE pg_catalog."C",
    job_id bigint,
    error text,
    recovery text COLLATE pg_catalog."C",
    repaired_by bigint,
    kind text COLLATE pg_catalog."C",
    args json,
    created_at timestamp with time zone
);


--
-- Name: goose_db_version; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.goose_db_version (
    id integer NOT NULL,
    version_id bigint NOT NULL,
    is_applied boolean NOT NULL,
    tstamp timestamp without time zone DEFAULT now() NOT NULL,
    applied_by_file text
);


--
-- Name: TABLE goose_db_version; Type: COMMENT; Schema: coppice; Owner: -
--

COMMENT ON TABLE coppice.goose_db_version IS 'Coppice schema version 151; oldest program version 1';


--
-- Name: goose_db_version_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.goose_db_version ALTER COLUMN id ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME coppice.goose_db_version_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: history; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
)
PARTITION BY RANGE (finished_at);

ALTER TABLE ONLY coppice.history REPLICA IDENTITY FULL;


--
-- Name: history_20270105; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270105 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270105 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270105 REPLICA IDENTITY FULL;


--
-- Name: history_20270106; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270106 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270106 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270106 REPLICA IDENTITY FULL;


--
-- Name: history_20270107; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270107 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270107 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270107 REPLICA IDENTITY FULL;


--
-- Name: history_20270108; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270108 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270108 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270108 REPLICA IDENTITY FULL;


--
-- Name: history_20270109; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270109 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270109 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270109 REPLICA IDENTITY FULL;


--
-- Name: history_20270110; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270110 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270110 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270110 REPLICA IDENTITY FULL;


--
-- Name: history_20270111; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270111 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270111 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270111 REPLICA IDENTITY FULL;


--
-- Name: history_20270112; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270112 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270112 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270112 REPLICA IDENTITY FULL;


--
-- Name: history_default; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_default (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    tree_limit integer,
    tree_level integer,
    tree_parked boolean,
    waits_for text COLLATE pg_catalog."C",
    max_suspects integer,
    skip_on_timeout boolean,
    app_version text,
    once_ms bigint,
    once_key text COLLATE pg_catalog."C",
    once_decided_at timestamp with time zone,
    once_repeat_at timestamp with time zone,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);

ALTER TABLE ONLY coppice.history_default REPLICA IDENTITY FULL;


--
-- Name: history_parts; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_parts (
    due_at timestamp with time zone DEFAULT '-infinity'::timestamp with time zone NOT NULL,
    next_due timestamp with time zone,
    page bigint DEFAULT 0 NOT NULL,
    dropping boolean DEFAULT false NOT NULL,
    name text NOT NULL COLLATE pg_catalog."C"
)
WITH (fillfactor='50');


--
-- Name: idempotency_keys; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.idempotency_keys (
    expires_at timestamp with time zone NOT NULL,
    key bytea NOT NULL,
    request bytea NOT NULL,
    answer json NOT NULL
);


--
-- Name: job_bulk_entries; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.job_bulk_entries (
    bulk_id bigint NOT NULL,
    list bigint NOT NULL,
    ids bigint[] NOT NULL,
    progress json DEFAULT '{}'::json NOT NULL
);


--
-- Name: job_bulks; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.job_bulks (
    id bigint DEFAULT nextval('coppice.bulks_id_seq'::regclass) NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    finished_at timestamp with time zone,
    stepped_at timestamp with time zone,
    after_at timestamp with time zone,
    after_id bigint,
    paced_at timestamp with time zone DEFAULT now() NOT NULL,
    canary_at timestamp with time zone,
    checked_at timestamp with time zone,
    died_from timestamp with time zone DEFAULT now() NOT NULL,
    matched bigint NOT NULL,
    done bigint DEFAULT 0 NOT NULL,
    entries bigint DEFAULT 0 NOT NULL,
    trees bigint DEFAULT 0 NOT NULL,
    jobs bigint DEFAULT 0 NOT NULL,
    resumed bigint DEFAULT 0 NOT NULL,
    refused bigint DEFAULT 0 NOT NULL,
    failed bigint DEFAULT 0 NOT NULL,
    died_before bigint DEFAULT 0 NOT NULL,
    died bigint DEFAULT 0 NOT NULL,
    pace double precision,
    tokens double precision DEFAULT 1 NOT NULL,
    stop_share double precision,
    canary_share double precision,
    canary_ms bigint,
    stop_after integer,
    canary_trees integer,
    chunk integer NOT NULL,
    canary_passed boolean DEFAULT false NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C",
    actor text NOT NULL,
    reason text,
    why text,
    filter json,
    options json NOT NULL,
    sums json DEFAULT '{}'::json NOT NULL,
    refused_by json DEFAULT '{}'::json NOT NULL,
    refusals json DEFAULT '[]'::json NOT NULL,
    failures json DEFAULT '[]'::json NOT NULL,
    canary bigint[] DEFAULT '{}'::bigint[] NOT NULL,
    ids bigint[],
    owner text,
    withheld_tokens double precision DEFAULT 0 NOT NULL,
    needs_schema integer,
    CONSTRAINT job_bulks_finished CHECK (((finished_at IS NOT NULL) = (state = ANY (ARRAY['stopped'::text, 'cancelled'::text, 'done'::text]))))
)
WITH (fillfactor='50');


--
-- Name: job_errors; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.job_errors (
    job_id bigint NOT NULL,
    root_id bigint NOT NULL,
    worker_id bigint,
    at timestamp with time zone DEFAULT now() NOT NULL,
    attempt integer NOT NULL,
    round integer NOT NULL,
    outcome text NOT NULL COLLATE pg_catalog."C",
    error text NOT NULL,
    stack text,
    app_version text,
    logs_kept boolean
);

ALTER TABLE ONLY coppice.job_errors REPLICA IDENTITY FULL;


--
-- Name: job_ids; Type: SEQUENCE; Schema: coppice; Owner: -
--

CREATE SEQUENCE coppice.job_ids
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


--
-- Name: job_logs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.job_logs (
    job_id bigint NOT NULL,
    claim_seq bigint NOT NULL,
    worker_id bigint NOT NULL,
    size bigint NOT NULL,
    updated_at timestamp with time zone DEFAULT now() NOT NULL,
    attempt integer NOT NULL,
    round integer NOT NULL,
    discarded boolean NOT NULL,
    status text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    log json NOT NULL,
    app_version text
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='5000');


--
-- Name: kept_keys; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.kept_keys (
    job_id bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    dedup_key text NOT NULL COLLATE pg_catalog."C",
    root_id bigint,
    fan_out_path bigint[],
    worked_at timestamp with time zone
);


--
-- Name: kind_aliases; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.kind_aliases (
    kind text NOT NULL,
    alias text NOT NULL
);

ALTER TABLE ONLY coppice.kind_aliases REPLICA IDENTITY FULL;


--
-- Name: kind_secrets; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.kind_secrets (
    name text NOT NULL COLLATE pg_catalog."C",
    kinds text[] NOT NULL
);


--
-- Name: lifted_deadlines; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.lifted_deadlines (
    job_id bigint NOT NULL,
    due_at timestamp with time zone DEFAULT (now() + '1 day'::interval) NOT NULL,
    deadline interval NOT NULL
);


--
-- Name: limits; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.limits (
    key text NOT NULL COLLATE pg_catalog."C",
    max_running integer,
    rate double precision,
    burst double precision DEFAULT 1 NOT NULL,
    tokens double precision DEFAULT 0 NOT NULL,
    refilled_at timestamp with time zone DEFAULT now() NOT NULL,
    retry_at timestamp with time zone,
    retry_queue text COLLATE pg_catalog."C",
    rate_lowered_at timestamp with time zone
);


--
-- Name: marks; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.marks (
    id bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    group_keys text[] NOT NULL COLLATE pg_catalog."C",
    limit_keys text[] NOT NULL COLLATE pg_catalog."C",
    tree_ids bigint[]
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');


--
-- Name: marks_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.marks ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.marks_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: need_checks; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.need_checks (
    due_at timestamp with time zone DEFAULT now() NOT NULL,
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    root_id bigint,
    starts_at timestamp with time zone,
    doubtful boolean DEFAULT false NOT NULL,
    upstream text COLLATE pg_catalog."C"
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000', vacuum_truncate='false');


--
-- Name: need_steps; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.need_steps (
    job_id bigint NOT NULL,
    root_id bigint NOT NULL,
    waiting_since timestamp with time zone,
    timeout_at timestamp with time zone,
    released_at timestamp with time zone,
    resolved boolean DEFAULT false NOT NULL,
    resolved_for text COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    declared text NOT NULL
);


--
-- Name: once_work; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.once_work (
    due_at timestamp with time zone NOT NULL,
    once_ms bigint NOT NULL,
    begun_by bigint,
    begun_at timestamp with time zone,
    interrupted_at timestamp with time zone,
    done_by bigint,
    done_in bigint,
    done_at timestamp with time zone,
    starts_at timestamp with time zone,
    original_id bigint,
    name text NOT NULL COLLATE pg_catalog."C",
    schedule text NOT NULL COLLATE pg_catalog."C",
    period text NOT NULL COLLATE pg_catalog."C",
    item text NOT NULL COLLATE pg_catalog."C",
    run text NOT NULL COLLATE pg_catalog."C",
    skipped_in bigint,
    undo_in bigint,
    undo_at timestamp with time zone
)
WITH (autovacuum_vacuum_scale_factor='0.05');


--
-- Name: origins; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.origins (
    name text NOT NULL COLLATE pg_catalog."C",
    impact text NOT NULL COLLATE pg_catalog."C",
    CONSTRAINT origins_impact CHECK ((impact = ANY (ARRAY['none'::text, 'degraded'::text, 'blocking'::text])))
);


--
-- Name: passes; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.passes (
    id bigint NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    ended_at timestamp with time zone,
    rows bigint DEFAULT 0 NOT NULL,
    pid integer NOT NULL,
    name text NOT NULL COLLATE pg_catalog."C",
    host text NOT NULL,
    queues text[] DEFAULT '{}'::text[] NOT NULL,
    error text,
    stores_retention boolean DEFAULT false NOT NULL,
    program_version integer,
    applies_defaults boolean
);


--
-- Name: passes_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.passes ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.passes_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: periods; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.periods (
    starts_at timestamp with time zone NOT NULL,
    tick timestamp with time zone NOT NULL,
    changed_at timestamp with time zone DEFAULT now() NOT NULL,
    root_id bigint,
    given_up_at timestamp with time zone,
    "position" integer NOT NULL,
    expected boolean NOT NULL,
    missing boolean DEFAULT false NOT NULL,
    schedule text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    value text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C",
    reason text COLLATE pg_catalog."C",
    given_up_by text,
    given_up_why text
);


--
-- Name: queue_stats; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.queue_stats (
    starts_at timestamp with time zone NOT NULL,
    completed bigint NOT NULL,
    failed bigint NOT NULL,
    dead bigint NOT NULL,
    claimed bigint NOT NULL,
    wait_sum double precision NOT NULL,
    wait_max double precision NOT NULL,
    ready bigint NOT NULL,
    scheduled bigint NOT NULL,
    running bigint NOT NULL,
    oldest_ready double precision NOT NULL,
    minutes integer NOT NULL,
    capped boolean NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C"
)
WITH (fillfactor='80');


--
-- Name: queues; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.queues (
    name text NOT NULL COLLATE pg_catalog."C",
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    paused_at timestamp with time zone,
    paused_by text,
    history_retention interval,
    dead_retention interval,
    dead_floor interval,
    idle_since timestamp with time zone,
    max_running integer,
    hidden boolean DEFAULT false NOT NULL,
    keep_logs text COLLATE pg_catalog."C",
    archive boolean,
    archive_after interval,
    fair boolean DEFAULT false NOT NULL,
    declared_retention jsonb,
    CONSTRAINT queues_retention CHECK (((dead_retention > '00:00:00'::interval) AND (dead_floor > '00:00:00'::interval) AND (history_retention >= '00:00:00'::interval)))
);


--
-- Name: rerun_bulks; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.rerun_bulks (
    id bigint DEFAULT nextval('coppice.bulks_id_seq'::regclass) NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    finished_at timestamp with time zone,
    stepped_at timestamp with time zone,
    after_at timestamp with time zone,
    after_id bigint,
    paced_at timestamp with time zone DEFAULT now() NOT NULL,
    canary_at timestamp with time zone,
    checked_at timestamp with time zone,
    died_from timestamp with time zone DEFAULT now() NOT NULL,
    matched bigint NOT NULL,
    done bigint DEFAULT 0 NOT NULL,
    entries bigint DEFAULT 0 NOT NULL,
    trees bigint DEFAULT 0 NOT NULL,
    jobs bigint DEFAULT 0 NOT NULL,
    resumed bigint DEFAULT 0 NOT NULL,
    refused bigint DEFAULT 0 NOT NULL,
    failed bigint DEFAULT 0 NOT NULL,
    died_before bigint DEFAULT 0 NOT NULL,
    died bigint DEFAULT 0 NOT NULL,
    pace double precision,
    tokens double precision DEFAULT 1 NOT NULL,
    stop_share double precision,
    canary_share double precision,
    canary_ms bigint,
    stop_after integer,
    canary_trees integer,
    chunk integer NOT NULL,
    canary_passed boolean DEFAULT false NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C",
    actor text NOT NULL,
    reason text,
    why text,
    filter json,
    options json NOT NULL,
    sums json DEFAULT '{}'::json NOT NULL,
    refused_by json DEFAULT '{}'::json NOT NULL,
    refusals json DEFAULT '[]'::json NOT NULL,
    failures json DEFAULT '[]'::json NOT NULL,
    canary bigint[] DEFAULT '{}'::bigint[] NOT NULL,
    ids bigint[],
    owner text,
    withheld_tokens double precision DEFAULT 0 NOT NULL,
    needs_schema integer,
    CONSTRAINT rerun_bulks_finished CHECK (((finished_at IS NOT NULL) = (state = ANY (ARRAY['stopped'::text, 'cancelled'::text, 'done'::text]))))
)
WITH (fillfactor='50');


--
-- Name: rerun_outcomes; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.rerun_outcomes (
    root_id bigint NOT NULL,
    bulk_id bigint,
    due_at timestamp with time zone DEFAULT (now() + '1 day'::interval) NOT NULL,
    outcome text
);


--
-- Name: reruns; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.reruns (
    root_id bigint NOT NULL,
    original_id bigint NOT NULL,
    work_id bigint NOT NULL,
    due_at timestamp with time zone DEFAULT (now() + '1 day'::interval) NOT NULL,
    skips_undo boolean DEFAULT false NOT NULL,
    bulk_id bigint,
    original_at timestamp with time zone
);


--
-- Name: results; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.results (
    parent_id bigint NOT NULL,
    child_id bigint NOT NULL,
    round integer NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    value json,
    outcome text COLLATE pg_catalog."C",
    used boolean,
    is_true boolean
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='20000', autovacuum_vacuum_cost_delay='0');


--
-- Name: retentions; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.retentions (
    keep interval NOT NULL,
    declared interval,
    name text NOT NULL COLLATE pg_catalog."C",
    CONSTRAINT retentions_keep CHECK ((keep >= '00:00:00'::interval))
);


--
-- Name: schedule_runs_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.schedule_runs ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.schedule_runs_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: schedule_waits; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.schedule_waits (
    root_id bigint NOT NULL,
    schedule text NOT NULL COLLATE pg_catalog."C",
    deadline_jobs bigint[]
);


--
-- Name: waiting_runs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.waiting_runs (
    root_id bigint NOT NULL,
    idle boolean NOT NULL,
    schedule text NOT NULL COLLATE pg_catalog."C",
    deadline_jobs bigint[] NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000');


--
-- Name: worker_ids; Type: SEQUENCE; Schema: coppice; Owner: -
--

CREATE SEQUENCE coppice.worker_ids
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


--
-- Name: worker_kinds; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.worker_kinds (
    worker_id bigint NOT NULL,
    finalizes boolean NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C"
);


--
-- Name: workers; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.workers (
    id bigint NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    beat_at timestamp with time zone DEFAULT now() NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    outage_at timestamp with time zone,
    outages integer DEFAULT 0 NOT NULL,
    pid integer NOT NULL,
    stopping boolean DEFAULT false NOT NULL,
    name text NOT NULL,
    host text NOT NULL,
    queues text[] NOT NULL,
    kinds text[] NOT NULL,
    finalizes text[] DEFAULT '{}'::text[] NOT NULL,
    circuits json,
    owner text,
    claim_cursor text,
    claim_queue text,
    claim_ids bigint[],
    claim_seqs bigint[],
    claim_at timestamp with time zone,
    reads_inputs boolean,
    reserved_id bigint,
    reserved_seq bigint,
    reserved_at timestamp with time zone,
    lost_jobs integer,
    app_version text,
    params jsonb,
    knows_run_leases boolean,
    pipelines text[],
    file_digests text[],
    files_loaded_at timestamp with time zone[],
    reload_errors text[],
    reload_failed_at timestamp with time zone,
    secret_names text[],
    serves_folder boolean,
    checks_once boolean,
    files_changed_at timestamp with time zone,
    files_read_at timestamp with time zone,
    refused_secret_names text[]
)
WITH (fillfactor='50');


--
-- Name: history_20270105; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270105 FOR VALUES FROM ('2027-01-05 00:00:00+00') TO ('2027-01-06 00:00:00+00');


--
-- Name: history_20270106; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270106 FOR VALUES FROM ('2027-01-06 00:00:00+00') TO ('2027-01-07 00:00:00+00');


--
-- Name: history_20270107; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270107 FOR VALUES FROM ('2027-01-07 00:00:00+00') TO ('2027-01-08 00:00:00+00');


--
-- Name: history_20270108; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270108 FOR VALUES FROM ('2027-01-08 00:00:00+00') TO ('2027-01-09 00:00:00+00');


--
-- Name: history_20270109; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270109 FOR VALUES FROM ('2027-01-09 00:00:00+00') TO ('2027-01-10 00:00:00+00');


--
-- Name: history_20270110; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270110 FOR VALUES FROM ('2027-01-10 00:00:00+00') TO ('2027-01-11 00:00:00+00');


--
-- Name: history_20270111; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270111 FOR VALUES FROM ('2027-01-11 00:00:00+00') TO ('2027-01-12 00:00:00+00');


--
-- Name: history_20270112; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270112 FOR VALUES FROM ('2027-01-12 00:00:00+00') TO ('2027-01-13 00:00:00+00');


--
-- Name: history_default; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_default DEFAULT;


--
-- Data for Name: api_nonces; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: api_sessions; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: api_tokens; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: archived_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: audit; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (1, '2027-01-05 03:07:06.161311+00', NULL, NULL, 'dismissed_retention', NULL, 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (2, '2027-01-05 03:07:06.161311+00', NULL, NULL, 'held_history_retention', NULL, 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (3, '2027-01-05 03:07:06.161311+00', NULL, NULL, 'local_runs_retention', NULL, 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (4, '2027-01-05 03:07:06.161311+00', NULL, NULL, 'tokens_retention', NULL, 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (5, '2027-01-05 03:07:06.316473+00', NULL, NULL, 'history_retention', 'default', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (6, '2027-01-05 03:07:06.546661+00', NULL, NULL, 'history_retention', 'sales', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (7, '2027-01-05 03:07:06.780637+00', NULL, NULL, 'history_retention', 'secret', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (8, '2027-01-05 03:07:06.917722+00', NULL, NULL, 'history_retention', 'review', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (9, '2027-01-05 03:07:07.072498+00', NULL, NULL, 'queue_logs', 'sales', 'coppice work', 'it serves the pipeline sales', '{"before" : null, "after" : "all"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (10, '2027-01-05 03:07:07.107521+00', NULL, NULL, 'queue_logs', 'review', 'coppice work', 'it serves the pipeline review', '{"before" : null, "after" : "all"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (11, '2027-01-05 03:07:07.119658+00', NULL, NULL, 'limit_set', NULL, 'coppice work', 'it serves the pipeline sales', '{"key" : "sales:extract", "before" : null, "after" : {"max_running" : 2, "rate" : null, "burst" : 1}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (12, '2027-01-05 03:07:07.70428+00', NULL, NULL, 'schedule_create', 'sales', 'coppice work', 'declared in code', '{"after":{"cron":"0 0 29 2 *","zone":"Europe/Berlin","missed":"skip","pace":10,"overlap":"skip","params":[{"name":"day","date":"-1d"},{"name":"region","default":"(hidden)"}],"continue_on_failure":true},"kind":"pipeline:sales","schedule":"sales"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (13, '2027-01-05 03:07:07.721846+00', NULL, NULL, 'schedule_create', 'review', 'coppice work', 'declared in code', '{"after":{"cron":"@manual","missed":"latest","pace":10,"overlap":"allow","params":[{"name":"topic"}],"continue_on_failure":true},"kind":"pipeline:review","schedule":"review"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (14, '2027-01-05 03:07:08.392184+00', NULL, NULL, 'queue_logs', 'secret', 'coppice work', 'it serves the pipeline secret', '{"before" : null, "after" : "all"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (15, '2027-01-05 03:07:08.40315+00', NULL, NULL, 'limit_set', NULL, 'coppice work', 'it serves the pipeline secret', '{"key" : "secret:extract", "before" : null, "after" : {"max_running" : 2, "rate" : null, "burst" : 1}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (16, '2027-01-05 03:07:08.71815+00', NULL, NULL, 'schedule_create', 'secret', 'coppice work', 'declared in code', '{"after":{"cron":"0 0 29 2 *","zone":"Europe/Berlin","missed":"skip","pace":10,"overlap":"skip","params":[{"name":"day","date":"-1d"},{"name":"region","default":"(hidden)"}],"continue_on_failure":true},"kind":"pipeline:secret","schedule":"secret"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (17, '2027-01-05 03:07:09.227416+00', NULL, NULL, 'schedule_backfill', 'sales', 'root@app-1', NULL, '{"from":"2024-01-31T23:00:00Z","pace":10,"periods":"2024-02-28","rerun":false,"schedule":"sales","ticks":1,"to":"2024-03-01T22:59:59Z"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (18, '2027-01-05 03:07:14.853021+00', NULL, NULL, 'schedule_trigger', 'sales', 'root@app-1', NULL, '{"overlap":"allow","params":["day","region"],"schedule":"sales"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (19, '2027-01-05 03:07:15.233292+00', NULL, NULL, 'schedule_trigger', 'sales', 'root@app-1', NULL, '{"overlap":"allow","params":["day","region"],"schedule":"sales"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (20, '2027-01-05 03:07:15.591613+00', NULL, NULL, 'schedule_trigger', 'sales', 'root@app-1', NULL, '{"overlap":"allow","params":["day","region"],"schedule":"sales"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (21, '2027-01-05 03:07:15.939972+00', NULL, NULL, 'schedule_trigger', 'sales', 'root@app-1', NULL, '{"overlap":"allow","params":["day","region"],"schedule":"sales"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (22, '2027-01-05 03:07:16.27861+00', NULL, NULL, 'schedule_trigger', 'sales', 'root@app-1', NULL, '{"overlap":"allow","params":["day","region"],"schedule":"sales"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (23, '2027-01-05 03:07:19.626677+00', NULL, NULL, 'schedule_trigger', 'secret', 'root@app-1', NULL, '{"overlap":"allow","params":["day","region"],"schedule":"secret"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (24, '2027-01-05 03:07:22.525553+00', NULL, NULL, 'limit_set', NULL, 'coppice run', NULL, '{"key" : "coppice.run-89b2b076b0b1:extract", "before" : null, "after" : {"max_running" : 2, "rate" : null, "burst" : 1}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (25, '2027-01-05 03:07:22.550025+00', NULL, NULL, 'queue_logs', 'coppice.run-89b2b076b0b1', 'coppice run', NULL, '{"before" : null, "after" : "all"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (26, '2027-01-05 03:07:22.885279+00', NULL, NULL, 'queue_logs', 'coppice.run-89b2b076b0b1', 'coppice run', NULL, '{"before" : "all", "after" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (27, '2027-01-05 03:07:22.890916+00', NULL, NULL, 'limit_delete', NULL, 'coppice run', NULL, '{"key" : "coppice.run-89b2b076b0b1:extract", "before" : {"max_running" : 2, "rate" : null, "burst" : 1}, "after" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (28, '2027-01-05 03:07:23.06742+00', NULL, NULL, 'history_retention', 'coppice.run-89b2b076b0b1', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (29, '2027-01-05 03:07:23.236463+00', 24, 35, 'restore', 'sales', 'root@app-1', NULL, '{"jobs":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (30, '2027-01-05 03:07:23.677279+00', NULL, NULL, 'bulk_start', NULL, 'root@app-1', NULL, '{"bulk":1,"kind":"rerun","matched":1,"filter":{"where":["id=8"]}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (31, '2027-01-05 03:07:23.693274+00', 8, 8, 'rerun', 'sales', 'root@app-1', NULL, '{"to":54,"jobs":4,"reused":0}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (32, '2027-01-05 03:07:23.693274+00', 54, 54, 'rerun', 'sales', 'root@app-1', NULL, '{"from":8,"jobs":4,"reused":0}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (33, '2027-01-05 03:07:23.693274+00', 54, 54, 'hold', 'sales', 'coppice', 'runs of schedule sales do not overlap; this one is released when its turn comes', '{"scope": "tree"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (34, '2027-01-05 03:07:23.693274+00', NULL, NULL, 'bulk_done', NULL, 'coppice', NULL, '{"bulk" : 1, "done" : 1, "jobs" : 4, "refused" : 0, "failed" : 0}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (35, '2027-01-05 03:07:25.031056+00', 54, 54, 'release', 'sales', 'coppice', 'its turn in schedule sales has come', '{"scope": "tree"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (36, '2027-01-05 03:07:26.041288+00', NULL, NULL, 'bulk_start', NULL, 'root@app-1', NULL, '{"bulk":2,"kind":"rerun","matched":2,"canary_trees":1,"filter":{"where":["version=1.0","id=[12,16]"],"from":"load"}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (37, '2027-01-05 03:07:26.209574+00', NULL, NULL, 'bulk_pause', NULL, 'root@app-1', NULL, '{"bulk":2,"done":0}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (38, '2027-01-05 03:07:26.435377+00', NULL, NULL, 'schedule_create', 'sales', 'root@app-1', NULL, '{"after":{"cron":"@manual","zone":"Europe/Berlin","missed":"skip","pace":10,"overlap":"skip","params":[{"name":"day","date":"-1d"},{"name":"region","default":"(hidden)"}],"continue_on_failure":true},"kind":"pipeline:sales","schedule":"sales-us"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (39, '2027-01-05 03:07:26.92571+00', 66, 66, 'edit', 'sales', 'root@app-1', NULL, '{"before" : {"args" : {"day":"2024-01-31","region":"typo"}, "tags" : null, "priority" : 0, "max_attempts" : 10}, "after" : {"args" : {"day":"2024-01-31","region":"edited"}, "tags" : null, "priority" : 0, "max_attempts" : 10}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (40, '2027-01-05 03:07:27.465409+00', NULL, NULL, 'schedule_trigger', 'secret', 'root@app-1', NULL, '{"overlap":"allow","params":["day","region"],"schedule":"secret"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (41, '2027-01-05 03:07:28.082328+00', 74, 74, 'dead_letter', 'default', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (42, '2027-01-05 03:07:28.220577+00', 75, 75, 'dead_letter', 'default', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (43, '2027-01-05 03:07:28.321976+00', 76, 76, 'dead_letter', 'default', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (44, '2027-01-05 03:07:28.621296+00', 76, 76, 'restore', 'default', 'root@app-1', NULL, '{"jobs":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (45, '2027-01-05 03:07:30.812377+00', NULL, NULL, 'bulk_start', NULL, 'root@app-1', NULL, '{"bulk":3,"kind":"retry","matched":2,"options":{"superseded_by":"args.sku"},"filter":{"kind":"step","where":["args.sku\u003e0"],"failed_before":"2027-01-05T03:07:30.692576Z"}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (46, '2027-01-05 03:07:30.90445+00', NULL, NULL, 'bulk_pause', NULL, 'root@app-1', NULL, '{"bulk":3,"done":0}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (47, '2027-01-05 03:07:31.005045+00', NULL, NULL, 'bulk_start', NULL, 'root@app-1', NULL, '{"bulk":4,"kind":"cancel","matched":1,"options":{"scope":"job"},"filter":{"where":["args.sku=3"]}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (48, '2027-01-05 03:07:31.097726+00', NULL, NULL, 'bulk_pause', NULL, 'root@app-1', NULL, '{"bulk":4,"done":0}');


--
-- Data for Name: bulk_children; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: bulk_deaths; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: bulk_finalizers; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: bulk_outcomes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.bulk_outcomes VALUES (3, 'infinity', '2027-01-05 03:07:30.812377+00', '2027-01-05 03:07:30.812377+00', NULL, 0, 0, 0, 0, 0, 0, false, 0, '', NULL, 0);


--
-- Data for Name: bulk_superseded; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.bulk_superseded VALUES (3, 74, 77, '\x8873d172bc1adf1e2e44c3d13ecc94ac');


--
-- Data for Name: bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.bulks OVERRIDING SYSTEM VALUE VALUES (3, '2027-01-05 03:07:30.812377+00', NULL, NULL, NULL, NULL, '2027-01-05 03:07:30.812377+00', NULL, NULL, '2027-01-05 03:07:30.812377+00', 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1000002, -1.000001999999999e+15, NULL, NULL, NULL, NULL, NULL, 1000, false, 'retry', 'paused', 'root@app-1', NULL, NULL, '{"kind":"step","where":["args.sku\u003e0"],"failed_before":"2027-01-05T03:07:30.692576Z","pinned_where":{}}', '{"superseded_by":"args.sku"}', '{}', '{}', '[]', '[]', '{}', NULL, NULL, 0, 76);


--
-- Data for Name: completions; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: dead_changes; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: dead_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_jobs VALUES (6, 1, 880363475027, '2027-01-05 03:07:10.332278+00', '2027-01-05 03:07:10.34757+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'sales', 'sales:extract', 'wait', 'retry', 3, 3, '2027-01-05 03:07:10.48364+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"backfill","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2024-02-28T23:00:00Z"}', NULL, NULL, NULL, '{"line":"y"}', '2027-01-05 03:07:10.569318+00', false, 'attempts_spent', '3e86404d6515ba94', NULL, 'exit status 1: 2024-02-28 eu y', NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (37, 20, 967416615534, '2027-01-05 03:07:17.519747+00', '2027-01-05 03:07:17.526463+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'sales', 'sales:extract', 'wait', 'retry', 22, 4, '2027-01-05 03:07:17.969267+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.940447Z"}', NULL, NULL, NULL, '{"line":"y"}', '2027-01-05 03:07:18.02065+00', false, 'attempts_spent', '77f12e1f49a58bfd', NULL, 'exit status 1: 2024-01-31 dirty y', NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (38, 38, 83787446545, '2027-01-05 03:07:17.857272+00', '2027-01-05 03:07:17.865194+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'sales', 'sales:on_failure', 'wait', 'retry', NULL, 4, '2027-01-05 03:07:18.043201+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"35","coppice.failed_tree":"24","coppice.failure_reason":"stalled","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:16.279078Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:18.053741+00', false, 'attempts_spent', 'a327b4dcaf6ed4e1', NULL, 'exit status 1', NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (39, 39, 261220206252, '2027-01-05 03:07:18.02065+00', '2027-01-05 03:07:18.02329+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'sales', 'sales:on_failure', 'wait', 'retry', NULL, 4, '2027-01-05 03:07:18.096909+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"37","coppice.failed_tree":"20","coppice.failure_reason":"stalled","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.940447Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:18.106008+00', false, 'attempts_spent', 'a327b4dcaf6ed4e1', NULL, 'exit status 1', NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (45, 40, 158293877106, '2027-01-05 03:07:20.785304+00', '2027-01-05 03:07:20.791933+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'secret', 'secret:extract', 'wait', 'retry', 42, 5, '2027-01-05 03:07:20.848282+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, 'secret:extract', NULL, NULL, NULL, '{"coppice.schedule":"secret","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:19.62721Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","24Q4IS4XFcJRRDNVO5wJeMbIlt89rWgiWnMHgR3/s9fpMq4k29oh26qMbKDNnUx2uxALqadKvZ4="]', '2027-01-05 03:07:20.878423+00', false, 'attempts_spent', '500f985838085c3e', NULL, 'exit status 1: 2024-01-31 dirty-secret y', NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (46, 46, 317037114297, '2027-01-05 03:07:20.878423+00', '2027-01-05 03:07:20.880844+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'secret', 'secret:on_failure', 'wait', 'retry', NULL, 5, '2027-01-05 03:07:21.121296+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"45","coppice.failed_tree":"40","coppice.failure_reason":"stalled","coppice.schedule":"secret","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:19.62721Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","wn4Le8UVUztMYCDAmFvCiqEIG7n1BWaIigRfvZkomXEb5K1HJdJzdvyfTiAKGg=="]', '2027-01-05 03:07:21.135638+00', false, 'attempts_spent', 'a327b4dcaf6ed4e1', NULL, 'exit status 1', NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (52, 47, 807224253331, '2027-01-05 03:07:22.644263+00', '2027-01-05 03:07:22.649591+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'coppice.run-89b2b076b0b1', 'local:extract', 'wait', 'retry', 49, 6, '2027-01-05 03:07:22.707185+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, 'coppice.run-89b2b076b0b1:extract', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"line":"y"}', '2027-01-05 03:07:22.786799+00', false, 'attempts_spent', 'f0e07ad15cd93a3c', NULL, 'exit status 1: 2024-01-31 local y', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (63, 58, 970451447330, '2027-01-05 03:07:24.384554+00', '2027-01-05 03:07:24.417757+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'review', 'review:check', 'wait', 'retry', 59, 7, '2027-01-05 03:07:24.447061+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"line":"y"}', '2027-01-05 03:07:24.58161+00', false, 'attempts_spent', 'a327b4dcaf6ed4e1', NULL, 'exit status 1', NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (74, 74, 880518104544, '2027-01-05 03:07:27.675472+00', '2027-01-05 03:07:27.675935+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'by_hand', 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"sku":1}', '2027-01-05 03:07:28.082328+00', false, 'by_hand', 'a57bd676711172f3', NULL, 'it was sent to the dead-letter queue by hand', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (75, 75, 930449768001, '2027-01-05 03:07:27.829292+00', '2027-01-05 03:07:27.829809+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'by_hand', 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"sku":2}', '2027-01-05 03:07:28.220577+00', false, 'by_hand', 'a57bd676711172f3', NULL, 'it was sent to the dead-letter queue by hand', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: dead_tallies; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_tallies VALUES (1, 'sales', 'sales:extract', 'attempts_spent', '3e86404d6515ba94');
INSERT INTO coppice.dead_tallies VALUES (2, 'sales', 'sales:on_failure', 'attempts_spent', 'a327b4dcaf6ed4e1');
INSERT INTO coppice.dead_tallies VALUES (1, 'sales', 'sales:extract', 'attempts_spent', '77f12e1f49a58bfd');
INSERT INTO coppice.dead_tallies VALUES (1, 'review', 'review:check', 'attempts_spent', 'a327b4dcaf6ed4e1');
INSERT INTO coppice.dead_tallies VALUES (1, 'coppice.run-89b2b076b0b1', 'local:extract', 'attempts_spent', 'f0e07ad15cd93a3c');
INSERT INTO coppice.dead_tallies VALUES (2, 'default', 'step', 'by_hand', 'a57bd676711172f3');
INSERT INTO coppice.dead_tallies VALUES (1, 'secret', 'secret:on_failure', 'attempts_spent', 'a327b4dcaf6ed4e1');
INSERT INTO coppice.dead_tallies VALUES (1, 'secret', 'secret:extract', 'attempts_spent', '500f985838085c3e');


--
-- Data for Name: dismissed_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: dismissed_results; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: expected_logs; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: failure_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.failure_jobs VALUES (7, 1, false, false);
INSERT INTO coppice.failure_jobs VALUES (38, 24, false, false);
INSERT INTO coppice.failure_jobs VALUES (39, 20, false, false);
INSERT INTO coppice.failure_jobs VALUES (46, 40, false, false);


--
-- Data for Name: failures; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.failures VALUES (1, '2027-01-06 03:07:10.569318+00', false, false, 'stalled', 7, NULL, NULL, NULL, 'pipeline:sales', '{"day":"2024-02-28","region":"eu"}', '2027-01-05 03:07:10.079043+00');
INSERT INTO coppice.failures VALUES (20, '2027-01-06 03:07:18.02065+00', false, false, 'stalled', 39, NULL, NULL, NULL, 'pipeline:sales', '{"day":"2024-01-31","region":"dirty"}', '2027-01-05 03:07:17.15992+00');
INSERT INTO coppice.failures VALUES (40, '2027-01-06 03:07:20.878423+00', false, false, 'stalled', 46, NULL, NULL, NULL, 'pipeline:secret', '["coppice.encrypted",1,"test","SbUz8Rk/4goqZ8DojUBlRmlfWBpu8kDMHCT97a64v983xHrgw/17HVDhtYC2qg7EnMMFLIZGyDwQhlaLdndXbBW1jeQv5JURu88uF6+NPDdkUT3U7BiFNQ=="]', '2027-01-05 03:07:20.555981+00');
INSERT INTO coppice.failures VALUES (24, '2027-01-06 03:07:17.857272+00', false, true, 'stalled', 38, NULL, NULL, 24, 'pipeline:sales', '{"day":"2024-01-31","region":"dirty-repaired"}', '2027-01-05 03:07:17.160427+00');


--
-- Data for Name: goose_db_version; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.goose_db_version VALUES (1, 0, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (2, 1, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (3, 2, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (4, 3, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (5, 4, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (6, 5, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (7, 6, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (8, 7, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (9, 8, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (10, 9, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (11, 10, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (12, 11, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (13, 12, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (14, 13, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (15, 14, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (16, 15, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (17, 16, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (18, 17, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (19, 18, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (20, 19, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (21, 20, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (22, 21, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (23, 22, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (24, 23, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (25, 24, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (26, 25, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (27, 26, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (28, 27, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (29, 28, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (30, 29, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (31, 30, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (32, 31, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (33, 32, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (34, 33, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (35, 34, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (36, 35, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (37, 36, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (38, 37, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (39, 38, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (40, 39, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (41, 40, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (42, 41, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (43, 42, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (44, 43, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (45, 44, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (46, 45, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (47, 46, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (48, 47, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (49, 48, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (50, 49, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (51, 50, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (52, 51, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (53, 52, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (54, 53, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (55, 54, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (56, 55, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (57, 56, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (58, 57, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (59, 58, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (60, 59, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (61, 60, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (62, 61, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (63, 62, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (64, 63, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (65, 64, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (66, 65, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (67, 66, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (68, 67, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (69, 68, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (70, 69, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (71, 70, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (72, 71, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (73, 72, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (74, 73, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (75, 74, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (76, 75, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (77, 76, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (78, 77, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (79, 78, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (80, 79, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (81, 80, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (82, 81, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (83, 82, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (84, 83, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (85, 84, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (86, 85, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (87, 86, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (88, 87, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (89, 88, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (90, 89, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (91, 90, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (92, 91, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (93, 92, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (94, 93, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (95, 94, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (96, 95, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (97, 96, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (98, 97, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (99, 98, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (100, 99, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (101, 100, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (102, 101, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (103, 102, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (104, 103, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (105, 104, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (106, 105, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (107, 106, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (108, 107, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (109, 108, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (110, 109, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (111, 110, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (112, 111, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (113, 112, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (114, 113, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (115, 114, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (116, 115, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (117, 116, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (118, 117, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (119, 118, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (120, 119, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (121, 120, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (122, 121, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (123, 122, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (124, 123, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (125, 124, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (126, 125, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (127, 126, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (128, 127, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (129, 128, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (130, 129, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (131, 130, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (132, 131, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (133, 132, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (134, 133, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (135, 134, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (136, 135, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (137, 136, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (138, 137, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (139, 138, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (140, 139, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (141, 140, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (142, 141, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (143, 142, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (144, 143, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (145, 144, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (146, 145, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (147, 146, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (148, 147, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (149, 148, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (150, 149, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (151, 150, true, '2027-01-05 03:07:05.239374', NULL);
INSERT INTO coppice.goose_db_version VALUES (152, 151, true, '2027-01-05 03:07:05.239374', NULL);


--
-- Data for Name: history_20270105; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.history_20270105 VALUES (2, 1, 420114468413, '2027-01-05 03:07:10.061709+00', '2027-01-05 03:07:10.079043+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:shops', 'wait', 'retry', 1, 3, '2027-01-05 03:07:10.146496+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"backfill","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2024-02-28T23:00:00Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:10.175378+00', NULL, NULL, '"x\ny"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (5, 1, 964256469195, '2027-01-05 03:07:10.332278+00', '2027-01-05 03:07:10.34757+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 3, 3, '2027-01-05 03:07:10.455545+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"backfill","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2024-02-28T23:00:00Z"}', NULL, NULL, NULL, '{"line":"x"}', '2027-01-05 03:07:10.533564+00', NULL, NULL, '"x"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (7, 7, 971567937762, '2027-01-05 03:07:10.569318+00', '2027-01-05 03:07:10.585771+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:on_failure', 'wait', 'retry', NULL, 3, '2027-01-05 03:07:11.022248+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"6","coppice.failed_tree":"1","coppice.failure_reason":"stalled","coppice.schedule":"sales","coppice.schedule_cause":"backfill","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2024-02-28T23:00:00Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:11.045118+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (13, 12, 15463157309, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.158448+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:shops', 'wait', 'retry', 12, 4, '2027-01-05 03:07:17.289858+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.233826Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.30495+00', NULL, NULL, '"x\ny"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (9, 8, 698861744219, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.153194+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:shops', 'wait', 'retry', 8, 4, '2027-01-05 03:07:17.29712+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.369908+00', NULL, NULL, '"x\ny"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (17, 16, 144739782705, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.159314+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:shops', 'wait', 'retry', 16, 4, '2027-01-05 03:07:17.313551+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.592064Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.369908+00', NULL, NULL, '"x\ny"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (21, 20, 744885366788, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.15992+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:shops', 'wait', 'retry', 20, 4, '2027-01-05 03:07:17.31073+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.940447Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.369908+00', NULL, NULL, '"x\ny"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (25, 24, 803966297549, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.160427+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:shops', 'wait', 'retry', 24, 4, '2027-01-05 03:07:17.320292+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:16.279078Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.369908+00', NULL, NULL, '"x\ny"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (28, 12, 778943122482, '2027-01-05 03:07:17.379805+00', '2027-01-05 03:07:17.386592+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 14, 4, '2027-01-05 03:07:17.497273+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.233826Z"}', NULL, NULL, NULL, '{"line":"x"}', '2027-01-05 03:07:17.560383+00', NULL, NULL, '"x"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (29, 12, 211028716341, '2027-01-05 03:07:17.379805+00', '2027-01-05 03:07:17.386592+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 14, 4, '2027-01-05 03:07:17.528591+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.233826Z"}', NULL, NULL, NULL, '{"line":"y"}', '2027-01-05 03:07:17.588639+00', NULL, NULL, '"y"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (30, 8, 593996661835, '2027-01-05 03:07:17.448285+00', '2027-01-05 03:07:17.459827+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 10, 4, '2027-01-05 03:07:17.613307+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{"line":"x"}', '2027-01-05 03:07:17.633145+00', NULL, NULL, '"x"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (14, 12, 576285082276, '2027-01-05 03:07:17.30495+00', '2027-01-05 03:07:17.158448+00', 0, 2, 0, 0, 0, 1, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 12, 4, '2027-01-05 03:07:17.655519+00', '2027-01-05 03:07:17.315743+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"14","coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.233826Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.659823+00', NULL, NULL, '["x","y"]', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (31, 8, 718942159813, '2027-01-05 03:07:17.448285+00', '2027-01-05 03:07:17.459827+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 10, 4, '2027-01-05 03:07:17.659367+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{"line":"y"}', '2027-01-05 03:07:17.722892+00', NULL, NULL, '"y"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (32, 16, 517303017220, '2027-01-05 03:07:17.484899+00', '2027-01-05 03:07:17.5103+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 18, 4, '2027-01-05 03:07:17.644684+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.592064Z"}', NULL, NULL, NULL, '{"line":"x"}', '2027-01-05 03:07:17.722892+00', NULL, NULL, '"x"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (15, 12, 824360693716, '2027-01-05 03:07:17.659823+00', '2027-01-05 03:07:17.158448+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, -1, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:load', 'wait', 'retry', 12, 4, '2027-01-05 03:07:17.718402+00', '2027-01-05 03:07:17.661701+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.233826Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.751425+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (33, 16, 31646054441, '2027-01-05 03:07:17.484899+00', '2027-01-05 03:07:17.5103+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 18, 4, '2027-01-05 03:07:17.752486+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.592064Z"}', NULL, NULL, NULL, '{"line":"y"}', '2027-01-05 03:07:17.789973+00', NULL, NULL, '"y"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (12, 12, 431750242633, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.158448+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'pipeline:sales', 'wait', 'retry', NULL, 4, '2027-01-05 03:07:17.760991+00', NULL, NULL, NULL, '2037-01-02 03:07:17.158448+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"sales:on_failure\",\"args\":{},\"queue\":\"sales\",\"max_attempts\":1,\"meta\":{\"coppice.schedule\":\"sales\",\"coppice.schedule_cause\":\"trigger\",\"coppice.schedule_zone\":\"Europe/Berlin\",\"coppice.scheduled_at\":\"2027-01-05T03:07:15.233826Z\"}}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.233826Z"}', NULL, NULL, NULL, '{"day":"2024-01-31","region":"good-2"}', '2027-01-05 03:07:17.802156+00', NULL, NULL, '{"load":null}', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (59, 58, 308869752839, '2027-01-05 03:07:24.0364+00', '2027-01-05 03:07:24.038106+00', 0, 1, 1, 0, 0, 1, 1, 0, 0, 1, 0, 1, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'review', 'review:check', 'wait', 'retry', 58, 7, '2027-01-05 03:07:24.657276+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'check', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"59","coppice.on_missing":"cancel"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:24.685421+00', NULL, NULL, '[null,null]', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (10, 8, 619815998869, '2027-01-05 03:07:17.369908+00', '2027-01-05 03:07:17.153194+00', 0, 2, 0, 0, 0, 1, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 8, 4, '2027-01-05 03:07:17.807708+00', '2027-01-05 03:07:17.370266+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"10","coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.833368+00', NULL, NULL, '["x","y"]', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (18, 16, 913815110100, '2027-01-05 03:07:17.369908+00', '2027-01-05 03:07:17.159314+00', 0, 2, 0, 0, 0, 1, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 16, 4, '2027-01-05 03:07:17.825376+00', '2027-01-05 03:07:17.370266+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"18","coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.592064Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.833368+00', NULL, NULL, '["x","y"]', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (34, 24, 974129290137, '2027-01-05 03:07:17.509633+00', '2027-01-05 03:07:17.526653+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 26, 4, '2027-01-05 03:07:17.818214+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:16.279078Z"}', NULL, NULL, NULL, '{"line":"x"}', '2027-01-05 03:07:17.857272+00', NULL, NULL, '"x"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (11, 8, 295375682202, '2027-01-05 03:07:17.833368+00', '2027-01-05 03:07:17.153194+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, -1, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:load', 'wait', 'retry', 8, 4, '2027-01-05 03:07:17.869225+00', '2027-01-05 03:07:17.833646+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.906434+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (19, 16, 989740147471, '2027-01-05 03:07:17.833368+00', '2027-01-05 03:07:17.159314+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, -1, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:load', 'wait', 'retry', 16, 4, '2027-01-05 03:07:17.887326+00', '2027-01-05 03:07:17.833646+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.592064Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:17.906434+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (36, 20, 762621208155, '2027-01-05 03:07:17.519747+00', '2027-01-05 03:07:17.526463+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 22, 4, '2027-01-05 03:07:17.921272+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.940447Z"}', NULL, NULL, NULL, '{"line":"x"}', '2027-01-05 03:07:17.95765+00', NULL, NULL, '"x"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (8, 8, 675768164978, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.153194+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'pipeline:sales', 'wait', 'retry', NULL, 4, '2027-01-05 03:07:17.923372+00', NULL, NULL, NULL, '2037-01-02 03:07:17.153194+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"sales:on_failure\",\"args\":{},\"queue\":\"sales\",\"max_attempts\":1,\"meta\":{\"coppice.schedule\":\"sales\",\"coppice.schedule_cause\":\"trigger\",\"coppice.schedule_zone\":\"Europe/Berlin\",\"coppice.scheduled_at\":\"2027-01-05T03:07:14.853663Z\"}}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{"day":"2024-01-31","region":"good-1"}', '2027-01-05 03:07:17.980756+00', NULL, NULL, '{"load":null}', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (16, 16, 746059884407, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.159314+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'pipeline:sales', 'wait', 'retry', NULL, 4, '2027-01-05 03:07:17.948442+00', NULL, NULL, NULL, '2037-01-02 03:07:17.159314+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"sales:on_failure\",\"args\":{},\"queue\":\"sales\",\"max_attempts\":1,\"meta\":{\"coppice.schedule\":\"sales\",\"coppice.schedule_cause\":\"trigger\",\"coppice.schedule_zone\":\"Europe/Berlin\",\"coppice.scheduled_at\":\"2027-01-05T03:07:15.592064Z\"}}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.592064Z"}', NULL, NULL, NULL, '{"day":"2024-01-31","region":"good-3"}', '2027-01-05 03:07:17.980756+00', NULL, NULL, '{"load":null}', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (41, 40, 745311071468, '2027-01-05 03:07:20.513368+00', '2027-01-05 03:07:20.555981+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'secret', 'secret:shops', 'wait', 'retry', 40, 5, '2027-01-05 03:07:20.678984+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"secret","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:19.62721Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","gdEEkBpNfA9KfjcOSTf+jeUz5qxBuEFBUnS/T+nSZ7L+Txva57QxEB2GoTpnzw=="]', '2027-01-05 03:07:20.707224+00', NULL, NULL, '["coppice.encrypted",1,"test","Wsqfr7Nxffh6ysxIhjpXPWLb/J93YMEXpzevo+W2OTiTSFpORsvD6g2/WIPdibjDq+I="]', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (44, 40, 775135765642, '2027-01-05 03:07:20.785304+00', '2027-01-05 03:07:20.791933+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'secret', 'secret:extract', 'wait', 'retry', 42, 5, '2027-01-05 03:07:20.869832+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, 'secret:extract', NULL, NULL, NULL, '{"coppice.schedule":"secret","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:19.62721Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","55gDFAVY/v3+OMk56B+862wUIoF/IgIotu5owkxVhpW84J25feVfg9nG9td+pkXPIPMbyGi3nlY="]', '2027-01-05 03:07:20.953304+00', NULL, NULL, '["coppice.encrypted",1,"test","8MG2vM3WQF5bg1EjzLJQbQoc6ea71BGdW0k2RcYnjTOH4BTn9WMhIrUtuWO+1S8="]', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.0', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (48, 47, 726155335392, '2027-01-05 03:07:22.521452+00', '2027-01-05 03:07:22.52324+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'coppice.run-89b2b076b0b1', 'local:shops', 'wait', 'retry', 47, 6, '2027-01-05 03:07:22.573287+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2027-01-05 03:07:22.597798+00', NULL, NULL, '"x\ny"', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (51, 47, 409481208806, '2027-01-05 03:07:22.644263+00', '2027-01-05 03:07:22.649591+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'coppice.run-89b2b076b0b1', 'local:extract', 'wait', 'retry', 49, 6, '2027-01-05 03:07:22.705913+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, 'coppice.run-89b2b076b0b1:extract', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"line":"x"}', '2027-01-05 03:07:22.751144+00', NULL, NULL, '"x"', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (53, 53, 413459492042, '2027-01-05 03:07:22.832296+00', '2027-01-05 03:07:22.833853+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'coppice.run-89b2b076b0b1', 'local:on_failure', 'wait', 'retry', NULL, 6, '2027-01-05 03:07:22.838663+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"52","coppice.failed_tree":"47","coppice.failure_reason":"stalled","run.command":"coppice run /app/pipeline.yaml --param day=... --param region=... (on app-1)"}', NULL, NULL, NULL, '{"failed":["extract"],"params":{"day":"2024-01-31","region":"local"},"tree":47}', '2027-01-05 03:07:22.842848+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (62, 58, 828716544390, '2027-01-05 03:07:24.384554+00', '2027-01-05 03:07:24.417757+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'review', 'review:check', 'wait', 'retry', 59, 7, '2027-01-05 03:07:24.451892+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"line":"x"}', '2027-01-05 03:07:24.49943+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (35, 24, 542758048112, '2027-01-05 03:07:23.236463+00', '2027-01-05 03:07:17.526653+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 1, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 26, 7, '2027-01-05 03:07:24.456611+00', '2027-01-05 03:07:23.287443+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:16.279078Z"}', NULL, NULL, NULL, '{"line":"y"}', '2027-01-05 03:07:24.58161+00', NULL, NULL, '"y"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (26, 24, 940655564221, '2027-01-05 03:07:17.369908+00', '2027-01-05 03:07:17.160427+00', 0, 2, 0, 0, 0, 1, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 24, 7, '2027-01-05 03:07:24.656991+00', '2027-01-05 03:07:17.370266+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"26","coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:16.279078Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:24.657521+00', NULL, NULL, '["x","y"]', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (27, 24, 72286493290, '2027-01-05 03:07:24.657521+00', '2027-01-05 03:07:17.160427+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, -1, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:load', 'wait', 'retry', 24, 7, '2027-01-05 03:07:24.74585+00', '2027-01-05 03:07:24.657727+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:16.279078Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:24.757291+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (24, 24, 132210728956, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.160427+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'pipeline:sales', 'wait', 'retry', NULL, 7, '2027-01-05 03:07:24.783193+00', NULL, NULL, NULL, '2037-01-02 03:07:17.160427+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"sales:on_failure\",\"args\":{},\"queue\":\"sales\",\"max_attempts\":1,\"meta\":{\"coppice.schedule\":\"sales\",\"coppice.schedule_cause\":\"trigger\",\"coppice.schedule_zone\":\"Europe/Berlin\",\"coppice.scheduled_at\":\"2027-01-05T03:07:16.279078Z\"}}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:16.279078Z"}', NULL, NULL, NULL, '{"day":"2024-01-31","region":"dirty-repaired"}', '2027-01-05 03:07:24.82678+00', NULL, NULL, '{"load":null}', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (55, 54, 978516618963, '2027-01-05 03:07:23.693274+00', '2027-01-05 03:07:23.758717+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:shops', 'wait', 'retry', 54, 7, '2027-01-05 03:07:25.113884+00', '2027-01-05 03:07:23.758717+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:25.125885+00', NULL, NULL, '"x\ny"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (65, 54, 424241194035, '2027-01-05 03:07:25.145317+00', '2027-01-05 03:07:25.152573+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 56, 7, '2027-01-05 03:07:25.166565+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{"line":"y"}', '2027-01-05 03:07:25.213058+00', NULL, NULL, '"y"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (64, 54, 360099113762, '2027-01-05 03:07:25.145317+00', '2027-01-05 03:07:25.152573+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 56, 7, '2027-01-05 03:07:25.175547+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, 'sales:extract', NULL, NULL, NULL, '{"coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{"line":"x"}', '2027-01-05 03:07:25.233004+00', NULL, NULL, '"x"', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (56, 54, 201712592448, '2027-01-05 03:07:25.125885+00', '2027-01-05 03:07:23.758717+00', 0, 2, 0, 0, 0, 1, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:extract', 'wait', 'retry', 54, 7, '2027-01-05 03:07:25.284592+00', '2027-01-05 03:07:25.126341+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"56","coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:25.29644+00', NULL, NULL, '["x","y"]', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (57, 54, 404383797331, '2027-01-05 03:07:25.29644+00', '2027-01-05 03:07:23.758717+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, -1, true, false, false, false, false, false, false, false, 'completed', 'sales', 'sales:load', 'wait', 'retry', 54, 7, '2027-01-05 03:07:25.392709+00', '2027-01-05 03:07:25.296802+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{}', '2027-01-05 03:07:25.415662+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (54, 54, 20141598806, '2027-01-05 03:07:23.693274+00', '2027-01-05 03:07:23.758717+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'sales', 'pipeline:sales', 'wait', 'retry', NULL, 7, '2027-01-05 03:07:25.429284+00', '2027-01-05 03:07:23.758717+00', NULL, NULL, '2037-01-02 03:07:25.056703+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"sales:on_failure\",\"args\":{},\"queue\":\"sales\",\"max_attempts\":1,\"meta\":{\"coppice.schedule\":\"sales\",\"coppice.schedule_cause\":\"trigger\",\"coppice.schedule_zone\":\"Europe/Berlin\",\"coppice.scheduled_at\":\"2027-01-05T03:07:14.853663Z\"}}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.rerun_of":"8","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:14.853663Z"}', NULL, NULL, NULL, '{"day":"2024-01-31","region":"good-1"}', '2027-01-05 03:07:25.446746+00', NULL, NULL, '{"load":null}', false, NULL, NULL, NULL, NULL, NULL, NULL, '1.1', NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (77, 77, 456887092228, '2027-01-05 03:07:28.870366+00', '2027-01-05 03:07:28.871208+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', NULL, 8, '2027-01-05 03:07:29.578886+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"sku":1}', '2027-01-05 03:07:29.617566+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20270105 VALUES (76, 76, 983076648026, '2027-01-05 03:07:28.621296+00', '2027-01-05 01:07:27.947937+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', NULL, 8, '2027-01-05 03:07:29.578886+00', '2027-01-05 03:07:28.650477+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2027-01-05 03:07:29.632369+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: history_20270106; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270107; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270108; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270109; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270110; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270111; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270112; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_default; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_parts; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.history_parts VALUES ('2027-01-05 03:37:29.401428+00', NULL, 0, false, 'history_20270105');
INSERT INTO coppice.history_parts VALUES ('2027-01-05 03:37:29.412886+00', NULL, 0, false, 'history_default');


--
-- Data for Name: idempotency_keys; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\xbcd1bb50199a5ac25fb587cc6b1b037daa27ddbf3e110102fc20be539b676ea0', '\xbcd1bb50199a5ac25fb587cc6b1b037daa27ddbf3e110102fc20be539b676ea0', '{"tree":47,"shape":"f9f68c3b853952ec13d41f13","steps":{"extract":{"digest":"1cf9844f32db071217742480","source":"shops"},"load":{"digest":"6d1cbb14239748397e7af0c5"},"shops":{"digest":"6b0c7887bf587ea1ad8f53e1"}},"failure":53,"finished":false,"pipeline":"local","params":{"day":"d40ee5c842b3b98c68a91f7946ab1756","region":"57895b6714fc4aec67733afdd52053e9"},"env":{},"commands":{"local:extract":"6a258bc8017a494bdb76dd59","local:load":"c44f37eb102007d6d84963ad","local:shops":"bea434c6092d7eb26f43c4b6"},"identity":"409a73fcd43fceeed122dfdf","origin":"app-1","last_host":"app-1"}');


--
-- Data for Name: job_bulk_entries; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_bulk_entries VALUES (2, 0, '{12,16}', '{}');
INSERT INTO coppice.job_bulk_entries VALUES (3, 0, '{74,75}', '{}');
INSERT INTO coppice.job_bulk_entries VALUES (4, 0, '{181}', '{}');


--
-- Data for Name: job_bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_bulks VALUES (4, '2027-01-05 03:07:31.005045+00', NULL, NULL, NULL, NULL, '2027-01-05 03:07:31.005045+00', NULL, NULL, '2027-01-05 03:07:31.005045+00', 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, NULL, 1, NULL, NULL, NULL, NULL, NULL, 1000, false, 'cancel', 'paused', 'root@app-1', NULL, NULL, '{"where":["args.sku=3"]}', '{"scope":"job"}', '{"along" : 0}', '{}', '[]', '[]', '{}', NULL, NULL, 0, NULL);


--
-- Data for Name: job_errors; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_errors VALUES (6, 1, 3, '2027-01-05 03:07:10.569318+00', 1, 0, 'error', 'exit status 1: 2024-02-28 eu y', NULL, '1.0', false);
INSERT INTO coppice.job_errors VALUES (35, 24, 4, '2027-01-05 03:07:17.857272+00', 1, 0, 'error', 'exit status 1: 2024-01-31 dirty-repaired y', NULL, '1.0', false);
INSERT INTO coppice.job_errors VALUES (37, 20, 4, '2027-01-05 03:07:18.02065+00', 1, 0, 'error', 'exit status 1: 2024-01-31 dirty y', NULL, '1.0', false);
INSERT INTO coppice.job_errors VALUES (38, 38, 4, '2027-01-05 03:07:18.053741+00', 1, 0, 'error', 'exit status 1', NULL, '1.0', true);
INSERT INTO coppice.job_errors VALUES (39, 39, 4, '2027-01-05 03:07:18.106008+00', 1, 0, 'error', 'exit status 1', NULL, '1.0', true);
INSERT INTO coppice.job_errors VALUES (45, 40, 5, '2027-01-05 03:07:20.878423+00', 1, 0, 'error', 'exit status 1: 2024-01-31 dirty-secret y', NULL, '1.0', false);
INSERT INTO coppice.job_errors VALUES (46, 46, 5, '2027-01-05 03:07:21.135638+00', 1, 0, 'error', 'exit status 1', NULL, '1.0', true);
INSERT INTO coppice.job_errors VALUES (52, 47, 6, '2027-01-05 03:07:22.786799+00', 1, 0, 'error', 'exit status 1: 2024-01-31 local y', NULL, NULL, false);
INSERT INTO coppice.job_errors VALUES (63, 58, 7, '2027-01-05 03:07:24.58161+00', 1, 0, 'error', 'exit status 1', NULL, '1.1', true);


--
-- Data for Name: job_logs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_logs VALUES (5, 964256469195, 3, 16, '2027-01-05 03:07:10.517282+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-02-28 eu x\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (6, 880363475027, 3, 16, '2027-01-05 03:07:10.553281+00', 1, 0, false, 'failed', 'sales:extract', '{"text":"2024-02-28 eu y\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (28, 778943122482, 4, 20, '2027-01-05 03:07:17.536336+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 good-2 x\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (29, 211028716341, 4, 20, '2027-01-05 03:07:17.557736+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 good-2 y\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (30, 593996661835, 4, 20, '2027-01-05 03:07:17.633449+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 good-1 x\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (32, 517303017220, 4, 20, '2027-01-05 03:07:17.661436+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 good-3 x\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (31, 718942159813, 4, 20, '2027-01-05 03:07:17.678432+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 good-1 y\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (33, 31646054441, 4, 20, '2027-01-05 03:07:17.783081+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 good-3 y\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (34, 974129290137, 4, 28, '2027-01-05 03:07:17.839764+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 dirty-repaired x\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (35, 542758048110, 4, 28, '2027-01-05 03:07:17.839764+00', 1, 0, false, 'failed', 'sales:extract', '{"text":"2024-01-31 dirty-repaired y\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (36, 762621208155, 4, 19, '2027-01-05 03:07:17.934198+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 dirty x\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (37, 967416615534, 4, 19, '2027-01-05 03:07:17.992241+00', 1, 0, false, 'failed', 'sales:extract', '{"text":"2024-01-31 dirty y\n"}', '1.0');
INSERT INTO coppice.job_logs VALUES (45, 158293877106, 5, 26, '2027-01-05 03:07:20.88231+00', 1, 0, false, 'failed', 'secret:extract', '["coppice.encrypted",1,"test","dKdg4KZJkq1gXkXM89bY6u1WgDWxCuq5/zaiOzs3rscGvUTgphqYZh0DPj+kxfXhEFRJMq7MGAaXTNb92XSv21PR3eoNrJhzX+3nA2U34VjjCg=="]', '1.0');
INSERT INTO coppice.job_logs VALUES (44, 775135765642, 5, 26, '2027-01-05 03:07:20.889041+00', 1, 0, false, 'ok', 'secret:extract', '["coppice.encrypted",1,"test","cdN6Lvlhzj4rWLxRzH8MjkChQOThlXkqZ/Ab0Ebrg8R5d/6v8NhYMG7Netp8ZjPGyJDs/5PVjwYwE3f5G1BQmAWJokT7Q9u/PER4KsGP1uxOFA=="]', '1.0');
INSERT INTO coppice.job_logs VALUES (51, 409481208806, 6, 19, '2027-01-05 03:07:22.721968+00', 1, 0, false, 'ok', 'local:extract', '{"text":"2024-01-31 local x\n"}', NULL);
INSERT INTO coppice.job_logs VALUES (52, 807224253331, 6, 19, '2027-01-05 03:07:22.738702+00', 1, 0, false, 'failed', 'local:extract', '{"text":"2024-01-31 local y\n"}', NULL);
INSERT INTO coppice.job_logs VALUES (35, 542758048112, 7, 28, '2027-01-05 03:07:24.49937+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 dirty-repaired y\n"}', '1.1');
INSERT INTO coppice.job_logs VALUES (65, 424241194035, 7, 20, '2027-01-05 03:07:25.201311+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 good-1 y\n"}', '1.1');
INSERT INTO coppice.job_logs VALUES (64, 360099113762, 7, 20, '2027-01-05 03:07:25.20813+00', 1, 0, false, 'ok', 'sales:extract', '{"text":"2024-01-31 good-1 x\n"}', '1.1');


--
-- Data for Name: jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.jobs VALUES (4, 1, 606653492353, '2027-01-05 03:07:10.061709+00', '2027-01-05 03:07:10.079043+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, -1, false, false, false, false, false, false, false, false, 'waiting', 'sales', 'sales:load', 'wait', 'retry', 1, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:10.079043+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"sales","coppice.schedule_cause":"backfill","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2024-02-28T23:00:00Z"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (3, 1, 540296696773, '2027-01-05 03:07:10.175378+00', '2027-01-05 03:07:10.079043+00', 0, 1, 1, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'sales', 'sales:extract', 'wait', 'retry', 1, NULL, '2027-01-05 03:07:10.332278+00', '2027-01-05 03:07:10.180377+00', '2027-01-05 03:07:10.569318+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"3","coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"backfill","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2024-02-28T23:00:00Z"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (1, 1, 352271561079, '2027-01-05 03:07:10.061709+00', '2027-01-05 03:07:10.079043+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'sales', 'pipeline:sales', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, '2037-01-02 03:07:10.079043+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"sales:on_failure\",\"args\":{},\"queue\":\"sales\",\"max_attempts\":1,\"meta\":{\"coppice.schedule\":\"sales\",\"coppice.schedule_cause\":\"backfill\",\"coppice.schedule_zone\":\"Europe/Berlin\",\"coppice.scheduled_at\":\"2024-02-28T23:00:00Z\"}}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"backfill","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2024-02-28T23:00:00Z"}', NULL, NULL, NULL, '{"day":"2024-02-28","region":"eu"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (94, 78, 970833932484, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '15', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (95, 78, 857791827530, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '16', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (96, 78, 454813667593, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '17', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (97, 78, 629366991680, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '18', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (98, 78, 362714902403, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '19', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (99, 78, 708898591353, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '20', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (100, 78, 646669054673, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '21', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (101, 78, 479706431154, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '22', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (102, 78, 289643379016, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '23', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (103, 78, 19783455856, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '24', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (104, 78, 322604811092, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '25', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (105, 78, 376546568211, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '26', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (106, 78, 291530357841, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '27', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (107, 78, 740624857828, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '28', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (108, 78, 293006398789, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '29', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (109, 78, 25576263082, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '30', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (110, 78, 283415889284, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '31', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (111, 78, 370154791824, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '32', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (23, 20, 756711786060, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.15992+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, -1, false, false, false, false, false, false, false, false, 'waiting', 'sales', 'sales:load', 'wait', 'retry', 20, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:17.15992+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.940447Z"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (20, 20, 110735778253, '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.15992+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'sales', 'pipeline:sales', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, '2037-01-02 03:07:17.15992+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"sales:on_failure\",\"args\":{},\"queue\":\"sales\",\"max_attempts\":1,\"meta\":{\"coppice.schedule\":\"sales\",\"coppice.schedule_cause\":\"trigger\",\"coppice.schedule_zone\":\"Europe/Berlin\",\"coppice.scheduled_at\":\"2027-01-05T03:07:15.940447Z\"}}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.940447Z"}', NULL, NULL, NULL, '{"day":"2024-01-31","region":"dirty"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (112, 78, 875053608982, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '33', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (113, 78, 434429969171, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '34', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (114, 78, 137102673250, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '35', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (22, 20, 965623900077, '2027-01-05 03:07:17.369908+00', '2027-01-05 03:07:17.15992+00', 0, 1, 1, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, true, false, 'waiting', 'sales', 'sales:extract', 'wait', 'retry', 20, NULL, '2027-01-05 03:07:17.519747+00', '2027-01-05 03:07:17.370266+00', '2027-01-05 03:07:18.02065+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"22","coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"sales","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:15.940447Z"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (115, 78, 303693407684, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '36', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (116, 78, 749207518023, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '37', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (117, 78, 560492658630, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '38', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (118, 78, 794000155550, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '39', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (119, 78, 652457137232, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '40', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (120, 78, 879080273371, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '41', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (121, 78, 94060240262, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '42', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (122, 78, 164269385076, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '43', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (123, 78, 465953906978, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '44', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (124, 78, 443726614522, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '45', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (125, 78, 128004212596, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '46', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (126, 78, 895211462556, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '47', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (127, 78, 922841568389, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '48', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (128, 78, 524429727350, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '49', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (129, 78, 539233828211, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '50', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (130, 78, 170200819840, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '51', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (131, 78, 797139949551, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '52', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (132, 78, 543874736392, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '53', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (133, 78, 324960116833, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '54', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (134, 78, 650491172435, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '55', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (135, 78, 550747816284, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '56', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (136, 78, 803039753230, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '57', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (137, 78, 465562615837, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '58', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (138, 78, 981765984581, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '59', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (139, 78, 458447564626, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '60', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (140, 78, 574541972407, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '61', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (141, 78, 54912194353, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '62', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (142, 78, 845712629427, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '63', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (143, 78, 995096951012, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '64', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (144, 78, 125768533728, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '65', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (145, 78, 679897150120, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '66', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (146, 78, 515932877793, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '67', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (40, 40, 703834498452, '2027-01-05 03:07:20.513368+00', '2027-01-05 03:07:20.555981+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'secret', 'pipeline:secret', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, '2037-01-02 03:07:20.555981+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"secret:on_failure\",\"args\":[\"coppice.encrypted\",1,\"test\",\"wn4Le8UVUztMYCDAmFvCiqEIG7n1BWaIigRfvZkomXEb5K1HJdJzdvyfTiAKGg==\"],\"queue\":\"secret\",\"max_attempts\":1,\"meta\":{\"coppice.schedule\":\"secret\",\"coppice.schedule_cause\":\"trigger\",\"coppice.schedule_zone\":\"Europe/Berlin\",\"coppice.scheduled_at\":\"2027-01-05T03:07:19.62721Z\"}}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.schedule":"secret","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:19.62721Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","SbUz8Rk/4goqZ8DojUBlRmlfWBpu8kDMHCT97a64v983xHrgw/17HVDhtYC2qg7EnMMFLIZGyDwQhlaLdndXbBW1jeQv5JURu88uF6+NPDdkUT3U7BiFNQ=="]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (43, 40, 250131228554, '2027-01-05 03:07:20.513368+00', '2027-01-05 03:07:20.555981+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, -1, false, false, false, false, false, false, false, false, 'waiting', 'secret', 'secret:load', 'wait', 'retry', 40, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:20.555981+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"secret","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:19.62721Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","iRT6SoMR2VG9gQAZxCQBAbmPr1vp11GqM9pFkMAQk0MA1OA7LuKl0PxejrDpew=="]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (42, 40, 552148540151, '2027-01-05 03:07:20.707224+00', '2027-01-05 03:07:20.555981+00', 0, 1, 1, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'secret', 'secret:extract', 'wait', 'retry', 40, NULL, '2027-01-05 03:07:20.785304+00', '2027-01-05 03:07:20.714851+00', '2027-01-05 03:07:20.878423+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"42","coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"secret","coppice.schedule_cause":"trigger","coppice.schedule_zone":"Europe/Berlin","coppice.scheduled_at":"2027-01-05T03:07:19.62721Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","3SvQUEg2IgJB1JLsO0A4xOpr/jlqAvwY6vkMYB2FYmKT/3+9dUgEpp4nOA6Tqg=="]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (47, 47, 387100012451, '2027-01-05 03:07:22.521452+00', '2027-01-05 03:07:22.52324+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'coppice.run-89b2b076b0b1', 'pipeline:local', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, '2037-01-02 03:07:22.52324+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.on_missing":"cancel","run.command":"coppice run /app/pipeline.yaml --param day=... --param region=... (on app-1)"}', NULL, NULL, NULL, '{"day":"2024-01-31","region":"local"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (49, 47, 592714333058, '2027-01-05 03:07:22.597798+00', '2027-01-05 03:07:22.52324+00', 0, 1, 1, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'coppice.run-89b2b076b0b1', 'local:extract', 'wait', 'retry', 47, NULL, '2027-01-05 03:07:22.644263+00', '2027-01-05 03:07:22.611411+00', '2027-01-05 03:07:22.786799+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"49","coppice.after":"[\"shops\"]","coppice.on_missing":"cancel"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (147, 78, 462167735864, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '68', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (148, 78, 368692910498, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '69', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (149, 78, 94334754527, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '70', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (150, 78, 712339555931, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '71', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (151, 78, 374781402332, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '72', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (152, 78, 530219252904, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '73', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (153, 78, 919214104877, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '74', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (154, 78, 646191714327, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '75', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (155, 78, 136309046849, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '76', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (156, 78, 820218610516, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '77', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (157, 78, 431412004318, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '78', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (158, 78, 54384177691, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '79', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (50, 47, 66398928205, '2027-01-05 03:07:22.521452+00', '2027-01-05 03:07:22.52324+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, -1, false, false, false, false, false, false, false, false, 'waiting', 'coppice.run-89b2b076b0b1', 'local:load', 'wait', 'retry', 47, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:22.52324+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (58, 58, 423136006489, '2027-01-05 03:07:24.0364+00', '2027-01-05 03:07:24.038106+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'review', 'pipeline:review', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.on_missing":"cancel"}', NULL, NULL, NULL, '{"topic":"prices"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (60, 58, 518323758592, '2027-01-05 03:07:24.685421+00', '2027-01-05 03:07:24.038106+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'review', 'coppice.signal', 'wait', 'retry', 58, NULL, NULL, '2027-01-05 03:07:24.685668+00', NULL, NULL, NULL, '2035-03-24 03:07:24.685668+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approval', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"check\"]","coppice.open_ms":"259200000000","coppice.signal":"approval"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (61, 58, 849715028647, '2027-01-05 03:07:24.0364+00', '2027-01-05 03:07:24.038106+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'web', 'review:publish', 'wait', 'retry', 58, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:24.038106+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'publish', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"approval\",\"check\"]"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, 'approval', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (67, 66, 937438435064, '2027-01-05 03:07:26.737403+00', '2027-01-05 03:07:26.740919+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'sales', 'sales:shops', 'wait', 'retry', 66, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"sales"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (68, 66, 367987909102, '2027-01-05 03:07:26.737403+00', '2027-01-05 03:07:26.740919+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'sales', 'sales:extract', 'wait', 'retry', 66, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:26.740919+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"sales"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (69, 66, 558263112712, '2027-01-05 03:07:26.737403+00', '2027-01-05 03:07:26.740919+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, -1, false, false, false, false, false, false, false, false, 'waiting', 'sales', 'sales:load', 'wait', 'retry', 66, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:26.740919+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"sales"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (66, 66, 717772631471, '2027-01-05 03:07:26.737403+00', '2027-01-05 03:07:26.740919+00', 3, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'sales', 'pipeline:sales', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, '2037-01-02 03:07:26.740919+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"sales:on_failure\",\"args\":{},\"queue\":\"sales\",\"max_attempts\":1}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.schedule":"sales"}', NULL, NULL, NULL, '{"day":"2024-01-31","region":"edited"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (70, 70, 146244799642, '2027-01-05 03:07:27.216896+00', '2027-01-05 03:07:27.218336+00', 3, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'secret', 'pipeline:secret', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, '2037-01-02 03:07:27.218336+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"secret:on_failure\",\"args\":[\"coppice.encrypted\",1,\"test\",\"WfdVZr4zWYnSzznikl61SepThqZVnfZ45hxbiDzrGQdoWxtvrPgGxKw7XT2XCQ==\"],\"queue\":\"secret\",\"max_attempts\":1}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.schedule":"secret"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","VnGiu+rAKk6xFC+K/aPz89q+5LyHsWngNf68qDajSzvNk6DXElumUDkl+70MsQKBv0A+t903roaDkQCOxnefYbcoYmGpX/XP6QnenGZm3ckxvPr74A=="]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (71, 70, 592316215354, '2027-01-05 03:07:27.216896+00', '2027-01-05 03:07:27.218336+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'secret', 'secret:shops', 'wait', 'retry', 70, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'shops', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"secret"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","ot+p4cpq5rxm4A0hiejg81BpZBvTWqaxnz2D4Fn8qbwoEtpsCgiYY2/loBzjFA=="]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (72, 70, 109787406577, '2027-01-05 03:07:27.216896+00', '2027-01-05 03:07:27.218336+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'secret', 'secret:extract', 'wait', 'retry', 70, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:27.218336+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'extract', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"shops\"]","coppice.on_missing":"cancel","coppice.schedule":"secret"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","/jmNPRvybjjqsS+F51vmdph0qDrDKHvoU933LYFjkiB7YGdZbvblm6hNbcSXhg=="]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (73, 70, 172714593460, '2027-01-05 03:07:27.216896+00', '2027-01-05 03:07:27.218336+00', 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, -1, false, false, false, false, false, false, false, false, 'waiting', 'secret', 'secret:load', 'wait', 'retry', 70, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:27.218336+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'load', NULL, 'warehouse', NULL, NULL, NULL, '{"coppice.after":"[\"extract\"]","coppice.schedule":"secret"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","JKgZIAOoNjEX7/D6bMrSQzysJ9l/tuYSDm2JlU5fNGU4D1CTxiikZe5H/D05LQ=="]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (78, 78, 963689660691, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 102, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'join', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (79, 78, 381541475782, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (80, 78, 45483971011, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (81, 78, 95890528265, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (82, 78, 714034802159, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '3', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (83, 78, 160757133890, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '4', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (84, 78, 415934382029, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '5', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (85, 78, 283450780830, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '6', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (86, 78, 575824052131, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '7', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (87, 78, 363219342058, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '8', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (88, 78, 606308129690, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '9', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (89, 78, 26256626747, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '10', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (90, 78, 704993352214, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '11', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (91, 78, 499491449710, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '12', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (92, 78, 765364879147, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '13', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (93, 78, 896690580105, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '14', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (159, 78, 779136685837, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '80', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (160, 78, 934672708480, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '81', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (161, 78, 669898083032, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '82', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (162, 78, 278130491261, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '83', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (163, 78, 709764269341, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '84', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (164, 78, 866731678665, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '85', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (165, 78, 944529503688, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '86', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (166, 78, 246390303899, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '87', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (167, 78, 904357779680, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '88', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (168, 78, 514273685721, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '89', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (169, 78, 598453205640, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '90', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (170, 78, 514597501083, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '91', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (171, 78, 119129524022, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '92', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (172, 78, 37872804606, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '93', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (173, 78, 67043162624, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '94', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (174, 78, 770200225485, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '95', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (175, 78, 446313724893, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '96', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (176, 78, 247133582859, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '97', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (177, 78, 354453846883, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '98', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (178, 78, 304604668195, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '99', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (179, 78, 256144422661, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'part', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '100', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (180, 78, 963783114078, '2027-01-05 03:07:29.016863+00', '2027-01-05 03:07:29.018122+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'join', 'wait', 'retry', 78, NULL, NULL, NULL, NULL, NULL, NULL, '2276-11-05 03:07:29.018122+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"0\",\"1\",\"10\",\"100\",\"11\",\"12\",\"13\",\"14\",\"15\",\"16\",\"17\",\"18\",\"19\",\"2\",\"20\",\"21\",\"22\",\"23\",\"24\",\"25\",\"26\",\"27\",\"28\",\"29\",\"3\",\"30\",\"31\",\"32\",\"33\",\"34\",\"35\",\"36\",\"37\",\"38\",\"39\",\"4\",\"40\",\"41\",\"42\",\"43\",\"44\",\"45\",\"46\",\"47\",\"48\",\"49\",\"5\",\"50\",\"51\",\"52\",\"53\",\"54\",\"55\",\"56\",\"57\",\"58\",\"59\",\"6\",\"60\",\"61\",\"62\",\"63\",\"64\",\"65\",\"66\",\"67\",\"68\",\"69\",\"7\",\"70\",\"71\",\"72\",\"73\",\"74\",\"75\",\"76\",\"77\",\"78\",\"79\",\"8\",\"80\",\"81\",\"82\",\"83\",\"84\",\"85\",\"86\",\"87\",\"88\",\"89\",\"9\",\"90\",\"91\",\"92\",\"93\",\"94\",\"95\",\"96\",\"97\",\"98\",\"99\"]"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (181, 181, 576133209327, '2027-01-05 03:07:30.629472+00', '2027-01-05 03:07:30.629911+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"sku":3}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: kept_keys; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: kind_aliases; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: kind_secrets; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: lifted_deadlines; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.lifted_deadlines VALUES (54, '2027-01-06 03:07:23.693274+00', '3650 days');
INSERT INTO coppice.lifted_deadlines VALUES (76, '2027-01-06 03:07:28.621296+00', '01:00:00');


--
-- Data for Name: limits; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.limits VALUES ('sales:extract', 2, NULL, 1, 1, '2027-01-05 03:07:07.119658+00', NULL, NULL, '2027-01-05 03:07:07.123595+00');
INSERT INTO coppice.limits VALUES ('secret:extract', 2, NULL, 1, 1, '2027-01-05 03:07:08.40315+00', NULL, NULL, '2027-01-05 03:07:08.405054+00');


--
-- Data for Name: marks; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: need_checks; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: need_edges; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: need_repeats; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: need_steps; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: once_work; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: origins; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: passes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (1, '2027-01-05 03:07:05.662035+00', '2027-01-05 03:07:05.695637+00', 0, 4187, 'rescue', 'app-1', '{}', NULL, true, 151, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (2, '2027-01-05 03:07:05.696298+00', '2027-01-05 03:07:05.980354+00', 8, 4187, 'upkeep', 'app-1', '{}', NULL, true, 151, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (3, '2027-01-05 03:07:05.981682+00', '2027-01-05 03:07:05.983508+00', 0, 4187, 'purge', 'app-1', '{}', NULL, true, 151, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (4, '2027-01-05 03:07:05.984873+00', '2027-01-05 03:07:06.048182+00', 0, 4187, 'history', 'app-1', '{}', NULL, true, 151, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (5, '2027-01-05 03:07:07.160098+00', '2027-01-05 03:07:07.185099+00', 0, 4327, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (6, '2027-01-05 03:07:07.186453+00', '2027-01-05 03:07:07.466253+00', 0, 4327, 'upkeep', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (7, '2027-01-05 03:07:07.468391+00', '2027-01-05 03:07:07.477547+00', 0, 4327, 'purge', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (8, '2027-01-05 03:07:07.478464+00', '2027-01-05 03:07:07.681883+00', 0, 4327, 'history', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (9, '2027-01-05 03:07:08.008022+00', '2027-01-05 03:07:08.021583+00', 0, 4327, 'rescue', 'app-1', '{}', 'rescue: extend leases: get a connection: context canceled
deadline: get a connection: context canceled
lift the deadlines of failed runs: get a connection: context canceled
never_sealed: get a connection: context canceled
signal_timeout: get a connection: context canceled
signal_skip: get a connection: context canceled
unblock jobs after an upgrade: get a connection: context canceled
evaluate the encrypted conditions of steps: get a connection: context canceled
list terminating trees: get a connection: context canceled
list the retried runs that wait: get a connection: context canceled
get a connection: context canceled
complete groups: get a connection: context canceled', true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (10, '2027-01-05 03:07:08.431948+00', '2027-01-05 03:07:08.474338+00', 0, 4370, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (11, '2027-01-05 03:07:08.475189+00', '2027-01-05 03:07:08.579278+00', 0, 4370, 'upkeep', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (12, '2027-01-05 03:07:08.579833+00', '2027-01-05 03:07:08.58063+00', 0, 4370, 'purge', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (13, '2027-01-05 03:07:08.581068+00', '2027-01-05 03:07:08.689311+00', 0, 4370, 'history', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (14, '2027-01-05 03:07:09.865357+00', '2027-01-05 03:07:09.915956+00', 0, 4435, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (15, '2027-01-05 03:07:09.920452+00', '2027-01-05 03:07:09.981386+00', 0, 4435, 'upkeep', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (16, '2027-01-05 03:07:09.981924+00', '2027-01-05 03:07:09.982747+00', 0, 4435, 'purge', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (17, '2027-01-05 03:07:09.983588+00', '2027-01-05 03:07:10.053547+00', 0, 4435, 'history', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (18, '2027-01-05 03:07:11.007285+00', '2027-01-05 03:07:11.104098+00', 0, 4435, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (19, '2027-01-05 03:07:12.01136+00', '2027-01-05 03:07:12.069389+00', 0, 4435, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (20, '2027-01-05 03:07:13.02128+00', '2027-01-05 03:07:13.036761+00', 0, 4435, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (21, '2027-01-05 03:07:14.010449+00', '2027-01-05 03:07:14.073812+00', 0, 4435, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (22, '2027-01-05 03:07:16.740703+00', '2027-01-05 03:07:16.774128+00', 0, 5349, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (23, '2027-01-05 03:07:16.777404+00', '2027-01-05 03:07:16.925447+00', 0, 5349, 'upkeep', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (24, '2027-01-05 03:07:16.930117+00', '2027-01-05 03:07:16.953691+00', 0, 5349, 'purge', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (25, '2027-01-05 03:07:16.956112+00', '2027-01-05 03:07:17.125458+00', 0, 5349, 'history', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (26, '2027-01-05 03:07:18.010136+00', '2027-01-05 03:07:18.063956+00', 0, 5349, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (27, '2027-01-05 03:07:19.003764+00', '2027-01-05 03:07:19.028225+00', 0, 5349, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (28, '2027-01-05 03:07:20.041961+00', '2027-01-05 03:07:20.125659+00', 0, 5483, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (29, '2027-01-05 03:07:20.127417+00', '2027-01-05 03:07:20.287669+00', 0, 5483, 'upkeep', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (30, '2027-01-05 03:07:20.288267+00', '2027-01-05 03:07:20.289183+00', 0, 5483, 'purge', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (31, '2027-01-05 03:07:20.293287+00', '2027-01-05 03:07:20.487837+00', 0, 5483, 'history', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (32, '2027-01-05 03:07:25.002477+00', '2027-01-05 03:07:25.099997+00', 0, 5757, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (33, '2027-01-05 03:07:29.252996+00', '2027-01-05 03:07:29.300844+00', 0, 5999, 'rescue', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (34, '2027-01-05 03:07:29.305268+00', '2027-01-05 03:07:29.384935+00', 0, 5999, 'upkeep', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (35, '2027-01-05 03:07:29.387742+00', '2027-01-05 03:07:29.389205+00', 0, 5999, 'purge', 'app-1', '{}', NULL, true, 151, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (36, '2027-01-05 03:07:29.390586+00', '2027-01-05 03:07:29.519335+00', 0, 5999, 'history', 'app-1', '{}', NULL, true, 151, true);


--
-- Data for Name: period_changes; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: period_runs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.period_runs VALUES (1, '2024-02-28 23:00:00+00', '2027-01-05 03:07:10.061709+00', NULL, '2027-01-06 03:07:10.061709+00', NULL, '2024-02-28 00:00:00+00', 0, false, false, false, false, 'sales', 'backfill', 'stalled', 'date', '2024-02-28', false, NULL, false, false, NULL);
INSERT INTO coppice.period_runs VALUES (12, '2027-01-05 03:07:15.233826+00', '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.802156+00', '2027-01-06 03:07:17.142309+00', NULL, NULL, NULL, false, false, false, false, 'sales', 'trigger', 'completed', NULL, NULL, false, '2024-01-31', false, false, true);
INSERT INTO coppice.period_runs VALUES (8, '2027-01-05 03:07:14.853663+00', '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.980756+00', '2027-01-06 03:07:17.142309+00', NULL, NULL, NULL, false, false, false, false, 'sales', 'trigger', 'completed', NULL, NULL, false, '2024-01-31', false, false, true);
INSERT INTO coppice.period_runs VALUES (16, '2027-01-05 03:07:15.592064+00', '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:17.980756+00', '2027-01-06 03:07:17.142309+00', NULL, NULL, NULL, false, false, false, false, 'sales', 'trigger', 'completed', NULL, NULL, false, '2024-01-31', false, false, true);
INSERT INTO coppice.period_runs VALUES (20, '2027-01-05 03:07:15.940447+00', '2027-01-05 03:07:17.142309+00', NULL, '2027-01-06 03:07:17.142309+00', NULL, NULL, NULL, false, false, false, false, 'sales', 'trigger', 'stalled', NULL, NULL, false, '2024-01-31', false, false, true);
INSERT INTO coppice.period_runs VALUES (40, '2027-01-05 03:07:19.62721+00', '2027-01-05 03:07:20.513368+00', NULL, '2027-01-06 03:07:20.513368+00', NULL, NULL, NULL, false, false, false, false, 'secret', 'trigger', 'stalled', NULL, NULL, false, '2024-01-31', false, false, true);
INSERT INTO coppice.period_runs VALUES (24, '2027-01-05 03:07:16.279078+00', '2027-01-05 03:07:17.142309+00', '2027-01-05 03:07:24.82678+00', '2027-01-06 03:07:17.142309+00', NULL, NULL, NULL, false, false, false, false, 'sales', 'trigger', 'completed', NULL, NULL, false, '2024-01-31', false, false, true);
INSERT INTO coppice.period_runs VALUES (54, '2027-01-05 03:07:14.853663+00', '2027-01-05 03:07:23.693274+00', '2027-01-05 03:07:25.446746+00', '2027-01-06 03:07:23.693274+00', 8, NULL, NULL, false, false, false, false, 'sales', 'trigger', 'completed', NULL, NULL, false, '2024-01-31', false, false, true);
INSERT INTO coppice.period_runs VALUES (66, '2027-01-05 03:07:26.73631+00', '2027-01-05 03:07:26.737403+00', NULL, '2027-01-06 03:07:26.737403+00', NULL, NULL, NULL, false, false, false, false, 'sales', 'insert', 'running', NULL, NULL, false, '2024-01-31', false, false, true);
INSERT INTO coppice.period_runs VALUES (70, '2027-01-05 03:07:27.204293+00', '2027-01-05 03:07:27.216896+00', NULL, '2027-01-06 03:07:27.216896+00', NULL, NULL, NULL, false, false, false, false, 'secret', 'insert', 'running', NULL, NULL, false, '2024-01-31', false, false, true);


--
-- Data for Name: period_steps; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.period_steps VALUES (1, 4, NULL, NULL, 0, 0, false, false, 'load', 'pending', NULL, '["extract"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (1, 2, '2027-01-05 03:07:10.146496+00', '2027-01-05 03:07:10.175378+00', 0, 0, false, false, 'shops', 'completed', true, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (1, 3, NULL, NULL, 2, 1, false, false, 'extract', 'stalled', false, '["shops"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (20, 23, NULL, NULL, 0, 0, false, false, 'load', 'pending', NULL, '["extract"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (12, 13, '2027-01-05 03:07:17.289858+00', '2027-01-05 03:07:17.30495+00', 0, 0, false, false, 'shops', 'completed', true, NULL, NULL, NULL, 12, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (8, 9, '2027-01-05 03:07:17.29712+00', '2027-01-05 03:07:17.369908+00', 0, 0, false, false, 'shops', 'completed', true, NULL, NULL, NULL, 8, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (16, 17, '2027-01-05 03:07:17.313551+00', '2027-01-05 03:07:17.369908+00', 0, 0, false, false, 'shops', 'completed', true, NULL, NULL, NULL, 16, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (20, 21, '2027-01-05 03:07:17.31073+00', '2027-01-05 03:07:17.369908+00', 0, 0, false, false, 'shops', 'completed', true, NULL, NULL, NULL, 20, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (24, 25, '2027-01-05 03:07:17.320292+00', '2027-01-05 03:07:17.369908+00', 0, 0, false, false, 'shops', 'completed', true, NULL, NULL, NULL, 24, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (12, 14, '2027-01-05 03:07:17.497273+00', '2027-01-05 03:07:17.659823+00', 2, 0, false, false, 'extract', 'completed', true, '["shops"]', NULL, NULL, 12, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (12, 15, '2027-01-05 03:07:17.718402+00', '2027-01-05 03:07:17.751425+00', 0, 0, false, false, 'load', 'completed', false, '["extract"]', NULL, NULL, 12, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (8, 10, '2027-01-05 03:07:17.613307+00', '2027-01-05 03:07:17.833368+00', 2, 0, false, false, 'extract', 'completed', true, '["shops"]', NULL, NULL, 8, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (16, 18, '2027-01-05 03:07:17.644684+00', '2027-01-05 03:07:17.833368+00', 2, 0, false, false, 'extract', 'completed', true, '["shops"]', NULL, NULL, 16, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (8, 11, '2027-01-05 03:07:17.869225+00', '2027-01-05 03:07:17.906434+00', 0, 0, false, false, 'load', 'completed', false, '["extract"]', NULL, NULL, 8, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (16, 19, '2027-01-05 03:07:17.887326+00', '2027-01-05 03:07:17.906434+00', 0, 0, false, false, 'load', 'completed', false, '["extract"]', NULL, NULL, 16, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (20, 22, NULL, NULL, 2, 1, false, false, 'extract', 'stalled', false, '["shops"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (40, 43, NULL, NULL, 0, 0, false, false, 'load', 'pending', NULL, '["extract"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (40, 41, '2027-01-05 03:07:20.678984+00', '2027-01-05 03:07:20.707224+00', 0, 0, false, false, 'shops', 'completed', true, NULL, NULL, NULL, 40, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (40, 42, NULL, NULL, 2, 1, false, false, 'extract', 'stalled', false, '["shops"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (24, 26, '2027-01-05 03:07:17.818214+00', '2027-01-05 03:07:24.657521+00', 2, 0, false, false, 'extract', 'completed', true, '["shops"]', NULL, NULL, 24, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (24, 27, '2027-01-05 03:07:24.74585+00', '2027-01-05 03:07:24.757291+00', 0, 0, false, false, 'load', 'completed', false, '["extract"]', NULL, NULL, 24, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (54, 55, '2027-01-05 03:07:25.113884+00', '2027-01-05 03:07:25.125885+00', 0, 0, false, false, 'shops', 'completed', true, NULL, NULL, NULL, 54, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (54, 56, '2027-01-05 03:07:25.166565+00', '2027-01-05 03:07:25.29644+00', 2, 0, false, false, 'extract', 'completed', true, '["shops"]', NULL, NULL, 54, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (54, 57, '2027-01-05 03:07:25.392709+00', '2027-01-05 03:07:25.415662+00', 0, 0, false, false, 'load', 'completed', false, '["extract"]', NULL, NULL, 54, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (66, 67, NULL, NULL, 0, 0, false, false, 'shops', 'pending', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (66, 68, NULL, NULL, 0, 0, false, false, 'extract', 'pending', NULL, '["shops"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (66, 69, NULL, NULL, 0, 0, false, false, 'load', 'pending', NULL, '["extract"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (70, 71, NULL, NULL, 0, 0, false, false, 'shops', 'pending', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (70, 72, NULL, NULL, 0, 0, false, false, 'extract', 'pending', NULL, '["shops"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);
INSERT INTO coppice.period_steps VALUES (70, 73, NULL, NULL, 0, 0, false, false, 'load', 'pending', NULL, '["extract"]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false);


--
-- Data for Name: periods; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.periods VALUES ('2024-02-28 00:00:00+00', '2024-02-28 23:00:00+00', '2027-01-05 03:07:10.569318+00', 1, NULL, 0, true, true, 'sales', 'date', '2024-02-28', 'stalled', NULL, NULL, NULL);


--
-- Data for Name: queue_stats; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:07:00+00', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, false, '');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:00:00+00', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 60, false, '');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:07:00+00', 2, 2, 2, 5, 0.33421809, 0.09944841800000001, 0, 0, 0, 0, 1, false, 'secret');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:00:00+00', 2, 2, 2, 5, 0.33421809, 0.09944841800000001, 0, 0, 0, 0, 60, false, 'secret');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:07:00+00', 3, 1, 1, 5, 0.166742795, 0.043541759, 0, 0, 0, 0, 1, false, 'coppice.run-89b2b076b0b1');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:00:00+00', 3, 1, 1, 5, 0.166742795, 0.043541759, 0, 0, 0, 0, 60, false, 'coppice.run-89b2b076b0b1');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:07:00+00', 2, 1, 1, 4, 0.925131944, 0.585474236, 0, 0, 0, 0, 1, false, 'review');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:07:00+00', 35, 5, 5, 47, 26.863767965999998, 7.629026236, 0, 0, 0, 0, 1, false, 'sales');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:00:00+00', 2, 1, 1, 4, 0.925131944, 0.585474236, 0, 0, 0, 0, 60, false, 'review');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:00:00+00', 35, 5, 5, 47, 26.863767965999998, 7.629026236, 0, 0, 0, 0, 60, false, 'sales');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:07:00+00', 2, 0, 0, 2, 1.6860761480000002, 0.967994074, 0, 0, 0, 0, 1, false, 'default');
INSERT INTO coppice.queue_stats VALUES ('2027-01-05 03:00:00+00', 2, 0, 0, 2, 1.6860761480000002, 0.967994074, 0, 0, 0, 0, 60, false, 'default');


--
-- Data for Name: queues; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.queues VALUES ('default', '2027-01-05 03:07:06.316473+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, NULL, NULL, NULL, false, NULL);
INSERT INTO coppice.queues VALUES ('sales', '2027-01-05 03:07:06.546661+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, 'all', NULL, NULL, false, NULL);
INSERT INTO coppice.queues VALUES ('review', '2027-01-05 03:07:06.917722+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, 'all', NULL, NULL, false, NULL);
INSERT INTO coppice.queues VALUES ('secret', '2027-01-05 03:07:06.780637+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, 'all', NULL, NULL, false, NULL);
INSERT INTO coppice.queues VALUES ('web', '2027-01-05 03:07:07.736824+00', NULL, NULL, NULL, NULL, NULL, '2027-01-05 03:07:08.496813+00', NULL, false, NULL, NULL, NULL, false, NULL);
INSERT INTO coppice.queues VALUES ('coppice.run-89b2b076b0b1', '2027-01-05 03:07:22.550025+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, NULL, NULL, NULL, false, NULL);


--
-- Data for Name: rerun_bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.rerun_bulks VALUES (1, '2027-01-05 03:07:23.677279+00', '2027-01-05 03:07:23.800915+00', '2027-01-05 03:07:23.800915+00', NULL, NULL, '2027-01-05 03:07:23.677279+00', NULL, NULL, '2027-01-05 03:07:23.677279+00', 1, 1, 1, 1, 4, 0, 0, 0, 0, 0, NULL, 0, NULL, NULL, NULL, NULL, NULL, 1, false, 'rerun', 'done', 'root@app-1', NULL, NULL, '{"where":["id=8"]}', '{}', '{"waiting":0,"again":0,"stopped":0,"reopened":0,"detached":0,"keys":0,"held":0,"released":0,"skipped":0,"along":0,"cancelled":0}', '{}', '[]', '[]', '{}', NULL, NULL, 0, NULL);
INSERT INTO coppice.rerun_bulks VALUES (2, '2027-01-05 03:07:26.041288+00', NULL, NULL, NULL, NULL, '2027-01-05 03:07:26.041288+00', NULL, NULL, '2027-01-05 03:07:26.041288+00', 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, NULL, 1, NULL, 1, 315360000000, NULL, 1, 1, false, 'rerun', 'paused', 'root@app-1', NULL, NULL, '{"where":["version=1.0","id=[12,16]"],"from":"load"}', '{}', '{"newest_run":54}', '{}', '[]', '[]', '{}', NULL, NULL, 0, NULL);


--
-- Data for Name: rerun_outcomes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.rerun_outcomes VALUES (54, 1, '2027-01-06 03:07:23.693274+00', 'completed');


--
-- Data for Name: reruns; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.reruns VALUES (54, 8, 54, '2027-01-06 03:07:23.693274+00', false, NULL, '2027-01-05 03:07:17.153194+00');
INSERT INTO coppice.reruns VALUES (8, 8, 8, '2027-01-06 03:07:23.693274+00', false, 1, '2027-01-05 03:07:17.153194+00');


--
-- Data for Name: results; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.results VALUES (1, 2, 1, 'sales:shops', 'shops', '"x\ny"', 'completed', NULL, NULL);
INSERT INTO coppice.results VALUES (3, 5, 1, 'sales:extract', '1', '"x"', 'completed', NULL, NULL);
INSERT INTO coppice.results VALUES (20, 21, 1, 'sales:shops', 'shops', '"x\ny"', 'completed', NULL, NULL);
INSERT INTO coppice.results VALUES (22, 36, 1, 'sales:extract', '1', '"x"', 'completed', NULL, NULL);
INSERT INTO coppice.results VALUES (40, 41, 1, 'secret:shops', 'shops', '["coppice.encrypted",1,"test","Wsqfr7Nxffh6ysxIhjpXPWLb/J93YMEXpzevo+W2OTiTSFpORsvD6g2/WIPdibjDq+I="]', 'completed', NULL, NULL);
INSERT INTO coppice.results VALUES (42, 44, 1, 'secret:extract', '1', '["coppice.encrypted",1,"test","8MG2vM3WQF5bg1EjzLJQbQoc6ea71BGdW0k2RcYnjTOH4BTn9WMhIrUtuWO+1S8="]', 'completed', NULL, NULL);
INSERT INTO coppice.results VALUES (47, 48, 1, 'local:shops', 'shops', '"x\ny"', 'completed', NULL, NULL);
INSERT INTO coppice.results VALUES (49, 51, 1, 'local:extract', '1', '"x"', 'completed', NULL, NULL);
INSERT INTO coppice.results VALUES (58, 59, 1, 'review:check', 'check', '[null,null]', 'completed', true, NULL);


--
-- Data for Name: retentions; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.retentions VALUES ('87600:00:00', NULL, 'dismissed');
INSERT INTO coppice.retentions VALUES ('87600:00:00', NULL, 'held_history');
INSERT INTO coppice.retentions VALUES ('87600:00:00', NULL, 'local_runs');
INSERT INTO coppice.retentions VALUES ('87600:00:00', NULL, 'tokens');


--
-- Data for Name: schedule_runs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (1, '2024-02-28 23:00:00+00', '2024-02-28 23:00:00+00', 1, 1, '2027-01-05 03:07:10.062194+00', 'sales', 'backfill', 'stalled', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (7, '2027-01-05 03:07:19.62721+00', '2027-01-05 03:07:19.62721+00', 1, 40, '2027-01-05 03:07:20.51394+00', 'secret', 'trigger', 'running', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (8, '2027-01-05 03:07:14.853663+00', '2027-01-05 03:07:14.853663+00', 1, 54, '2027-01-05 03:07:23.693274+00', 'sales', 'trigger', 'running', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (2, '2027-01-05 03:07:14.853663+00', '2027-01-05 03:07:14.853663+00', 1, 8, '2027-01-05 03:07:17.14279+00', 'sales', 'trigger', 'completed', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (3, '2027-01-05 03:07:15.233826+00', '2027-01-05 03:07:15.233826+00', 1, 12, '2027-01-05 03:07:17.14279+00', 'sales', 'trigger', 'completed', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (4, '2027-01-05 03:07:15.592064+00', '2027-01-05 03:07:15.592064+00', 1, 16, '2027-01-05 03:07:17.14279+00', 'sales', 'trigger', 'completed', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (5, '2027-01-05 03:07:15.940447+00', '2027-01-05 03:07:15.940447+00', 1, 20, '2027-01-05 03:07:17.14279+00', 'sales', 'trigger', 'stalled', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (6, '2027-01-05 03:07:16.279078+00', '2027-01-05 03:07:16.279078+00', 1, 24, '2027-01-05 03:07:17.14279+00', 'sales', 'trigger', 'completed', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (9, '2027-01-05 03:07:27.465887+00', '2027-01-05 03:07:27.465887+00', 1, NULL, NULL, 'secret', 'trigger', 'requested', NULL, 'allow', '["coppice.encrypted",1,"test","ixSjS4MiVbu1/NAeStgTP3W7hdnjGXqvEOgxpPMGOyHUckkBsHAN9S5pHAwOahwj/HSJJ6XqCHVXEijHCR04EDPy1PJqheIduH36SravAyjaeA=="]', NULL, NULL, NULL);


--
-- Data for Name: schedule_waits; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: schedules; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.schedules VALUES ('secret', '2027-01-05 03:07:08.71815+00', '2027-01-05 03:07:08.71815+00', '0 0 29 2 *', 'Europe/Berlin', NULL, NULL, 0, 'skip', 0, 10, 'skip', false, 'pipeline:secret', '{secret}', '{"kind":"pipeline:secret","children":[{"kind":"secret:shops","key":"shops","queue":"secret","max_attempts":1},{"kind":"secret:extract","key":"extract","after":["shops"],"queue":"secret","max_attempts":1,"on_missing":"cancel"},{"kind":"secret:load","key":"load","after":["extract"],"queue":"secret","priority":-1,"limit":"warehouse","max_attempts":1}],"queue":"secret","deadline":"87600h0m0s","on_missing":"cancel","on_failure":{"kind":"secret:on_failure","queue":"secret","max_attempts":1}}', 'coppice work', '736503767ca5fa98aaaed28b', '{736503767ca5fa98aaaed28b}', '2027-01-05 03:07:22.17074+00', '2027-01-05 03:07:22.17074+00', NULL, NULL, NULL, NULL, '2027-01-05 03:07:08.71815+00', NULL, '2027-01-05 03:07:27.465887+00', false, '{}', NULL, 0, 1, 0, 0, NULL, NULL, '[{"name":"day","date":"-1d"},{"name":"region","default":"[\"coppice.encrypted\",1,\"test\",\"XxTMGULtHvMwZkVI2oBywlDSQFPTppFOJJsf0UmEkhnK6EBkXZVMw34Nau1roQ==\"]"}]', true, NULL, NULL, NULL, NULL, NULL, 0, NULL, false, '{0b72b10385a7}', '"/app/secret.yaml"', NULL, '2027-01-05 03:07:20.636169+00', true, NULL);
INSERT INTO coppice.schedules VALUES ('review', '2027-01-05 03:07:07.721846+00', '2027-01-05 03:07:07.721846+00', '@manual', '', NULL, NULL, 0, 'latest', 0, 10, 'allow', false, 'pipeline:review', '{review,web}', '{"kind":"pipeline:review","children":[{"kind":"review:check","key":"check","queue":"review","max_attempts":1,"tolerate":1,"on_missing":"cancel"},{"kind":"coppice.signal","key":"approval","after":["check"],"queue":"review","wait_for":{"name":"approval","timeout":"3000d","skip_on_timeout":true}},{"kind":"review:publish","key":"publish","after":["approval"],"queue":"web","max_attempts":1}],"queue":"review","on_missing":"cancel"}', 'coppice work', '8c3147fe5d0f5b4d14e24133', '{8c3147fe5d0f5b4d14e24133}', '2027-01-05 03:07:24.367618+00', '2027-01-05 03:07:24.367618+00', NULL, NULL, NULL, NULL, '2027-01-05 03:07:07.721846+00', NULL, NULL, false, '{}', NULL, 0, 0, 0, 0, NULL, NULL, '[{"name":"topic"}]', true, NULL, NULL, NULL, NULL, NULL, 0, NULL, false, '{3fca6d55b390}', '"/app/review.yaml"', NULL, '2027-01-05 03:07:24.365986+00', false, NULL);
INSERT INTO coppice.schedules VALUES ('sales', '2027-01-05 03:07:07.70428+00', '2027-01-05 03:07:07.70428+00', '0 0 29 2 *', 'Europe/Berlin', NULL, NULL, 0, 'skip', 0, 10, 'skip', false, 'pipeline:sales', '{sales}', '{"kind":"pipeline:sales","children":[{"kind":"sales:shops","key":"shops","queue":"sales","max_attempts":1},{"kind":"sales:extract","key":"extract","after":["shops"],"queue":"sales","max_attempts":1,"on_missing":"cancel"},{"kind":"sales:load","key":"load","after":["extract"],"queue":"sales","priority":-1,"limit":"warehouse","max_attempts":1}],"queue":"sales","deadline":"87600h0m0s","on_missing":"cancel","on_failure":{"kind":"sales:on_failure","queue":"sales","max_attempts":1}}', 'coppice work', '64ec6fd1e025f1ac8b3ee8c4', '{64ec6fd1e025f1ac8b3ee8c4}', '2027-01-05 03:07:24.367618+00', '2027-01-05 03:07:24.367618+00', NULL, NULL, NULL, NULL, '2027-01-05 03:07:07.70428+00', NULL, '2028-02-28 23:00:00+00', false, '{1709161200000000,1835391600000000}', '{"from":"2024-01-31T23:00:00Z","to":"2024-03-01T22:59:59Z","pace":10,"rerun":false,"ticks":1,"already_run":0,"done":1,"actor":"root@app-1","started_at":"2027-01-05T03:07:09.228705Z","finished_at":"2027-01-05T03:07:10.062194Z","cancelled":false,"paused":false,"zone":"Europe/Berlin","param":"day","periods":"2024-02-28","paced_at":"2027-01-05T03:07:10.162194Z","cursor":"2024-02-28T23:00:00Z"}', 0, 6, 0, 0, NULL, NULL, '[{"name":"day","date":"-1d"},{"name":"region","default":"eu"}]', true, NULL, NULL, NULL, NULL, NULL, 0, NULL, false, '{0b72b10385a7}', '"/app/sales.yaml"', NULL, '2027-01-05 03:07:24.365986+00', false, NULL);
INSERT INTO coppice.schedules VALUES ('sales-us', '2027-01-05 03:07:26.435377+00', '2027-01-05 03:07:26.435377+00', '@manual', 'Europe/Berlin', NULL, NULL, 0, 'skip', 0, 10, 'skip', false, 'pipeline:sales', '{sales}', '{"kind":"pipeline:sales","children":[{"kind":"sales:shops","key":"shops","queue":"sales","max_attempts":1},{"kind":"sales:extract","key":"extract","after":["shops"],"queue":"sales","max_attempts":1,"on_missing":"cancel"},{"kind":"sales:load","key":"load","after":["extract"],"queue":"sales","priority":-1,"limit":"warehouse","max_attempts":1}],"queue":"sales","deadline":"87600h0m0s","on_missing":"cancel","on_failure":{"kind":"sales:on_failure","queue":"sales","max_attempts":1}}', NULL, '2c5d9d36232f583cb324adcc', '{}', NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-05 03:07:26.435377+00', NULL, NULL, false, '{}', NULL, 0, 0, 0, 0, NULL, NULL, '[{"name":"day","date":"-1d"},{"name":"region","default":"us"}]', true, NULL, NULL, NULL, NULL, NULL, 0, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: waiting_runs; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: worker_kinds; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: workers; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Name: api_tokens_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.api_tokens_id_seq', 1, false);


--
-- Name: audit_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.audit_id_seq', 48, true);


--
-- Name: bulks_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.bulks_id_seq', 4, true);


--
-- Name: goose_db_version_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.goose_db_version_id_seq', 152, true);


--
-- Name: job_ids; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.job_ids', 181, true);


--
-- Name: marks_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.marks_id_seq', 21, true);


--
-- Name: passes_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.passes_id_seq', 36, true);


--
-- Name: schedule_runs_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.schedule_runs_id_seq', 9, true);


--
-- Name: worker_ids; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.worker_ids', 8, true);


--
-- Name: api_nonces api_nonces_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.api_nonces
    ADD CONSTRAINT api_nonces_pkey PRIMARY KEY (hash);


--
-- Name: api_sessions api_sessions_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.api_sessions
    ADD CONSTRAINT api_sessions_pkey PRIMARY KEY (hash);


--
-- Name: api_tokens api_tokens_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.api_tokens
    ADD CONSTRAINT api_tokens_pkey PRIMARY KEY (id);


--
-- Name: archived_jobs archived_jobs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.archived_jobs
    ADD CONSTRAINT archived_jobs_pkey PRIMARY KEY (job_id);


--
-- Name: audit audit_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.audit
    ADD CONSTRAINT audit_pkey PRIMARY KEY (id);


--
-- Name: bulk_children bulk_children_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.bulk_children
    ADD CONSTRAINT bulk_children_pkey PRIMARY KEY (bulk_id, first_id);


--
-- Name: bulk_finalizers bulk_finalizers_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.bulk_finalizers
    ADD CONSTRAINT bulk_finalizers_pkey PRIMARY KEY (bulk_id, job_id);


--
-- Name: bulk_outcomes bulk_outcomes_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.bulk_outcomes
    ADD CONSTRAINT bulk_outcomes_pkey PRIMARY KEY (bulk_id);


--
-- Name: bulk_superseded bulk_superseded_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.bulk_superseded
    ADD CONSTRAINT bulk_superseded_pkey PRIMARY KEY (bulk_id, job_id);


--
-- Name: bulks bulks_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.bulks
    ADD CONSTRAINT bulks_pkey PRIMARY KEY (id);


--
-- Name: completions completions_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.completions
    ADD CONSTRAINT completions_pkey PRIMARY KEY (job_id, claim_seq);


--
-- Name: dead_jobs dead_jobs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.dead_jobs
    ADD CONSTRAINT dead_jobs_pkey PRIMARY KEY (id);


--
-- Name: dead_tallies dead_tallies_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.dead_tallies
    ADD CONSTRAINT dead_tallies_pkey PRIMARY KEY (queue, kind, reason, fingerprint);


--
-- Name: dismissed_jobs dismissed_jobs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.dismissed_jobs
    ADD CONSTRAINT dismissed_jobs_pkey PRIMARY KEY (id);


--
-- Name: dismissed_results dismissed_results_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.dismissed_results
    ADD CONSTRAINT dismissed_results_pkey PRIMARY KEY (parent_id, child_id);


--
-- Name: expected_logs expected_logs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.expected_logs
    ADD CONSTRAINT expected_logs_pkey PRIMARY KEY (job_id, claim_seq);


--
-- Name: failure_jobs failure_jobs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.failure_jobs
    ADD CONSTRAINT failure_jobs_pkey PRIMARY KEY (job_id);


--
-- Name: failures failures_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.failures
    ADD CONSTRAINT failures_pkey PRIMARY KEY (root_id);


--
-- Name: goose_db_version goose_db_version_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.goose_db_version
    ADD CONSTRAINT goose_db_version_pkey PRIMARY KEY (id);


--
-- Name: history_parts history_parts_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history_parts
    ADD CONSTRAINT history_parts_pkey PRIMARY KEY (name);


--
-- Name: idempotency_keys idempotency_keys_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.idempotency_keys
    ADD CONSTRAINT idempotency_keys_pkey PRIMARY KEY (key);


--
-- Name: job_bulk_entries job_bulk_entries_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.job_bulk_entries
    ADD CONSTRAINT job_bulk_entries_pkey PRIMARY KEY (bulk_id, list);


--
-- Name: job_bulks job_bulks_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.job_bulks
    ADD CONSTRAINT job_bulks_pkey PRIMARY KEY (id);


--
-- Name: job_logs job_logs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.job_logs
    ADD CONSTRAINT job_logs_pkey PRIMARY KEY (job_id, claim_seq);


--
-- Name: jobs jobs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (id) WITH (fillfactor='48');


--
-- Name: kept_keys kept_keys_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.kept_keys
    ADD CONSTRAINT kept_keys_pkey PRIMARY KEY (dedup_key);


--
-- Name: kind_secrets kind_secrets_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.kind_secrets
    ADD CONSTRAINT kind_secrets_pkey PRIMARY KEY (name);


--
-- Name: lifted_deadlines lifted_deadlines_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.lifted_deadlines
    ADD CONSTRAINT lifted_deadlines_pkey PRIMARY KEY (job_id);


--
-- Name: limits limits_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.limits
    ADD CONSTRAINT limits_pkey PRIMARY KEY (key);


--
-- Name: marks marks_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.marks
    ADD CONSTRAINT marks_pkey PRIMARY KEY (queue, id);


--
-- Name: need_checks need_checks_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.need_checks
    ADD CONSTRAINT need_checks_pkey PRIMARY KEY (due_at, id);


--
-- Name: need_edges need_edges_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.need_edges
    ADD CONSTRAINT need_edges_pkey PRIMARY KEY (job_id, number);


--
-- Name: need_repeats need_repeats_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.need_repeats
    ADD CONSTRAINT need_repeats_pkey PRIMARY KEY (schedule, starts_at, "position", kind, step, bulk_id);


--
-- Name: need_steps need_steps_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.need_steps
    ADD CONSTRAINT need_steps_pkey PRIMARY KEY (job_id);


--
-- Name: once_work once_work_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.once_work
    ADD CONSTRAINT once_work_pkey PRIMARY KEY (name, schedule, period, item, run);


--
-- Name: origins origins_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.origins
    ADD CONSTRAINT origins_pkey PRIMARY KEY (name);


--
-- Name: passes passes_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.passes
    ADD CONSTRAINT passes_pkey PRIMARY KEY (id);


--
-- Name: period_changes period_changes_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.period_changes
    ADD CONSTRAINT period_changes_pkey PRIMARY KEY (xact, root_id, job_id, event);


--
-- Name: period_runs period_runs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.period_runs
    ADD CONSTRAINT period_runs_pkey PRIMARY KEY (root_id);


--
-- Name: period_steps period_steps_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.period_steps
    ADD CONSTRAINT period_steps_pkey PRIMARY KEY (root_id, job_id);


--
-- Name: periods periods_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.periods
    ADD CONSTRAINT periods_pkey PRIMARY KEY (schedule, starts_at, "position", kind);


--
-- Name: queue_stats queue_stats_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.queue_stats
    ADD CONSTRAINT queue_stats_pkey PRIMARY KEY (minutes, starts_at, queue);


--
-- Name: queues queues_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.queues
    ADD CONSTRAINT queues_pkey PRIMARY KEY (name);


--
-- Name: rerun_bulks rerun_bulks_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.rerun_bulks
    ADD CONSTRAINT rerun_bulks_pkey PRIMARY KEY (id);


--
-- Name: rerun_outcomes rerun_outcomes_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.rerun_outcomes
    ADD CONSTRAINT rerun_outcomes_pkey PRIMARY KEY (root_id);


--
-- Name: reruns reruns_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.reruns
    ADD CONSTRAINT reruns_pkey PRIMARY KEY (root_id);


--
-- Name: results results_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.results
    ADD CONSTRAINT results_pkey PRIMARY KEY (parent_id, child_id);


--
-- Name: retentions retentions_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.retentions
    ADD CONSTRAINT retentions_pkey PRIMARY KEY (name);


--
-- Name: schedule_runs schedule_runs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.schedule_runs
    ADD CONSTRAINT schedule_runs_pkey PRIMARY KEY (schedule, id);


--
-- Name: schedule_waits schedule_waits_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.schedule_waits
    ADD CONSTRAINT schedule_waits_pkey PRIMARY KEY (schedule, root_id);


--
-- Name: schedules schedules_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.schedules
    ADD CONSTRAINT schedules_pkey PRIMARY KEY (name);


--
-- Name: waiting_runs waiting_runs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.waiting_runs
    ADD CONSTRAINT waiting_runs_pkey PRIMARY KEY (root_id);


--
-- Name: worker_kinds worker_kinds_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.worker_kinds
    ADD CONSTRAINT worker_kinds_pkey PRIMARY KEY (worker_id, finalizes, kind);


--
-- Name: workers workers_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.workers
    ADD CONSTRAINT workers_pkey PRIMARY KEY (id);


--
-- Name: api_nonces_expiry; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX api_nonces_expiry ON coppice.api_nonces USING btree (expires_at);


--
-- Name: api_sessions_expiry; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX api_sessions_expiry ON coppice.api_sessions USING btree (expires_at);


--
-- Name: audit_at; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX audit_at ON coppice.audit USING btree (at, id);


--
-- Name: audit_dropped_keys; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX audit_dropped_keys ON coppice.audit USING gin (coppice.dropped_keys(detail) COLLATE "C") WITH (fastupdate=off) WHERE (action = 'drop_keys'::text);


--
-- Name: audit_purged_children; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX audit_purged_children ON coppice.audit USING btree (at) WHERE 
CASE
    WHEN (action = 'purge'::text) THEN (((detail -> 'jobs'::text) ->> 0) <> (root_id)::text)
    ELSE NULL::boolean
END;


--
-- Name: audit_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX audit_tree ON coppice.audit USING btree (root_id, id);


--
-- Name: bulk_deaths_bulk; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX bulk_deaths_bulk ON coppice.bulk_deaths USING btree (bulk_id);


--
-- Name: bulk_finalizers_job; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX bulk_finalizers_job ON coppice.bulk_finalizers USING btree (job_id, bulk_id);


--
-- Name: bulk_outcomes_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX bulk_outcomes_due ON coppice.bulk_outcomes USING btree (due_at) WHERE (NOT final);


--
-- Name: bulks_open; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX bulks_open ON coppice.bulks USING btree (id) WHERE (state = ANY (ARRAY['running'::text, 'canary'::text]));


--
-- Name: dead_jobs_bulk; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_bulk ON coppice.dead_jobs USING btree (bulk_id, failed_at, root_id) WHERE (bulk_id IS NOT NULL);


--
-- Name: dead_jobs_child; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_child ON coppice.dead_jobs USING btree (parent_id, child_key) WHERE (child_key IS NOT NULL);


--
-- Name: dead_jobs_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_dedup ON coppice.dead_jobs USING btree (dropped_key, failed_at, id) WHERE (dropped_key IS NOT NULL);


--
-- Name: dead_jobs_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_due ON coppice.dead_jobs USING btree (queue, failed_at, id) WHERE (NOT kept);


--
-- Name: dead_jobs_effect; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_effect ON coppice.dead_jobs USING btree (root_id) WHERE (effect IS NOT NULL);


--
-- Name: dead_jobs_failed; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_failed ON coppice.dead_jobs USING btree (failed_at, id);


--
-- Name: dead_jobs_group; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_group ON coppice.dead_jobs USING btree (fingerprint, queue, kind, reason, failed_at, id);


--
-- Name: dead_jobs_often; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_often ON coppice.dead_jobs USING btree (root_id) WHERE ((restores >= 5) AND (reason <> ALL (ARRAY['by_hand'::text, 'fail_fast'::text])) AND ((reason <> 'never_sealed'::text) OR (NOT sealed)));


--
-- Name: dead_jobs_queue; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_queue ON coppice.dead_jobs USING btree (queue, failed_at, id);


--
-- Name: dead_jobs_rejected; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_rejected ON coppice.dead_jobs USING btree (root_id) WHERE (reason = 'rejected'::text);


--
-- Name: dead_jobs_roots; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_roots ON coppice.dead_jobs USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: dead_jobs_sample; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_sample ON coppice.dead_jobs USING btree (hashtextextended(((((((fingerprint || ' '::text) || queue) || ' '::text) || reason) || ' '::text) || kind), (0)::bigint), hashint8(id)) WHERE (hashint8(id) < '-1879048192'::integer);


--
-- Name: dead_jobs_subject; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_subject ON coppice.dead_jobs USING btree (COALESCE(
CASE
    WHEN (strpos((meta)::text, 'coppice.subject'::text) > 0) THEN (meta ->> 'coppice.subject'::text)
    ELSE NULL::text
END, ''::text) COLLATE "C", COALESCE(
CASE
    WHEN (strpos((meta)::text, 'coppice.origin'::text) > 0) THEN (meta ->> 'coppice.origin'::text)
    ELSE NULL::text
END, ''::text) COLLATE "C") WHERE (strpos((meta)::text, 'coppice.subject'::text) > 0);


--
-- Name: dead_jobs_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_tree ON coppice.dead_jobs USING btree (root_id, parent_id, id);


--
-- Name: dead_tallies_fingerprint; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_tallies_fingerprint ON coppice.dead_tallies USING btree (fingerprint, queue, kind, reason);


--
-- Name: dead_tallies_size; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_tallies_size ON coppice.dead_tallies USING btree (n DESC, fingerprint DESC, queue, kind, reason);


--
-- Name: dismissed_jobs_failed; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dismissed_jobs_failed ON coppice.dismissed_jobs USING btree (failed_at, id);


--
-- Name: dismissed_jobs_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dismissed_jobs_tree ON coppice.dismissed_jobs USING btree (root_id, parent_id);


--
-- Name: failure_jobs_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX failure_jobs_tree ON coppice.failure_jobs USING btree (root_id, job_id);


--
-- Name: failures_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX failures_due ON coppice.failures USING btree (due_at);


--
-- Name: history_20270105_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270105_dedup ON coppice.history_20270105 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_id; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_id ON ONLY coppice.history USING btree (id);


--
-- Name: history_20270105_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270105_id_idx ON coppice.history_20270105 USING btree (id);


--
-- Name: history_roots; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_roots ON ONLY coppice.history USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270105_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270105_id_idx1 ON coppice.history_20270105 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_tree ON ONLY coppice.history USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270105_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270105_root_id_parent_id_id_idx ON coppice.history_20270105 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270106_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270106_dedup ON coppice.history_20270106 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270106_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270106_id_idx ON coppice.history_20270106 USING btree (id);


--
-- Name: history_20270106_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270106_id_idx1 ON coppice.history_20270106 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270106_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270106_root_id_parent_id_id_idx ON coppice.history_20270106 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270107_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270107_dedup ON coppice.history_20270107 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270107_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270107_id_idx ON coppice.history_20270107 USING btree (id);


--
-- Name: history_20270107_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270107_id_idx1 ON coppice.history_20270107 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270107_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270107_root_id_parent_id_id_idx ON coppice.history_20270107 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270108_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270108_dedup ON coppice.history_20270108 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270108_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270108_id_idx ON coppice.history_20270108 USING btree (id);


--
-- Name: history_20270108_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270108_id_idx1 ON coppice.history_20270108 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270108_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270108_root_id_parent_id_id_idx ON coppice.history_20270108 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270109_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270109_dedup ON coppice.history_20270109 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270109_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270109_id_idx ON coppice.history_20270109 USING btree (id);


--
-- Name: history_20270109_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270109_id_idx1 ON coppice.history_20270109 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270109_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270109_root_id_parent_id_id_idx ON coppice.history_20270109 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270110_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270110_dedup ON coppice.history_20270110 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270110_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270110_id_idx ON coppice.history_20270110 USING btree (id);


--
-- Name: history_20270110_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270110_id_idx1 ON coppice.history_20270110 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270110_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270110_root_id_parent_id_id_idx ON coppice.history_20270110 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270111_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270111_dedup ON coppice.history_20270111 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270111_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270111_id_idx ON coppice.history_20270111 USING btree (id);


--
-- Name: history_20270111_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270111_id_idx1 ON coppice.history_20270111 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270111_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270111_root_id_parent_id_id_idx ON coppice.history_20270111 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270112_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270112_dedup ON coppice.history_20270112 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270112_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270112_id_idx ON coppice.history_20270112 USING btree (id);


--
-- Name: history_20270112_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270112_id_idx1 ON coppice.history_20270112 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270112_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270112_root_id_parent_id_id_idx ON coppice.history_20270112 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_default_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_default_dedup ON coppice.history_default USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_default_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_default_id_idx ON coppice.history_default USING btree (id);


--
-- Name: history_default_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_default_id_idx1 ON coppice.history_default USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_default_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_default_root_id_parent_id_id_idx ON coppice.history_default USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: idempotency_keys_expiry; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX idempotency_keys_expiry ON coppice.idempotency_keys USING btree (expires_at);


--
-- Name: job_bulks_open; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX job_bulks_open ON coppice.job_bulks USING btree (id) WHERE (state = ANY (ARRAY['running'::text, 'canary'::text]));


--
-- Name: job_errors_job; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX job_errors_job ON coppice.job_errors USING btree (job_id, at);


--
-- Name: job_logs_discarded; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX job_logs_discarded ON coppice.job_logs USING btree (updated_at) WHERE discarded;


--
-- Name: jobs_blocked; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_blocked ON coppice.jobs USING btree (COALESCE(parent_id, (0)::bigint), COALESCE(waits_for, (((meta ->> 'coppice.after'::text))::json ->> '-1'::integer))) WHERE ((NOT sealed) AND ((seal_by >= '2200-01-01 00:00:00+00'::timestamp with time zone) AND (seal_by <= '9999-01-01 00:00:00+00'::timestamp with time zone)) AND (num_nulls(closing) = 1));


--
-- Name: jobs_bulk; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_bulk ON coppice.jobs USING btree (bulk_id, root_id) WHERE judged;


--
-- Name: jobs_child; Type: INDEX; Schema: coppice; Owner: -
--

CREATE UNIQUE INDEX jobs_child ON coppice.jobs USING btree (parent_id, child_key) WHERE (child_key IS NOT NULL);


--
-- Name: jobs_closing; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_closing ON coppice.jobs USING btree (root_id, id) WHERE (closing IS NOT NULL);


--
-- Name: jobs_deadline; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_deadline ON coppice.jobs USING btree (deadline_at) WHERE ((deadline_at IS NOT NULL) AND (closing IS NULL));


--
-- Name: jobs_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE UNIQUE INDEX jobs_dedup ON coppice.jobs USING btree (dedup_key) WHERE (dedup_key IS NOT NULL);


--
-- Name: jobs_group; Type: INDEX; Schema: coppice; Owner: -
--

CREATE UNIQUE INDEX jobs_group ON coppice.jobs USING btree (group_key, (
CASE
    WHEN (state = 'running'::text) THEN (0)::bigint
    ELSE id
END)) WHERE ((group_key IS NOT NULL) AND (state <> 'waiting'::text));


--
-- Name: jobs_group_blocked; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_group_blocked ON coppice.jobs USING btree (group_key, root_id, id) WHERE ((group_key IS NOT NULL) AND (NOT sealed) AND ((seal_by >= '2200-01-01 00:00:00+00'::timestamp with time zone) AND (seal_by <= '9999-01-01 00:00:00+00'::timestamp with time zone)) AND (strpos((meta)::text, '"coppice.open_ms"'::text) = 0));


--
-- Name: jobs_group_parked; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_group_parked ON coppice.jobs USING btree (group_key, id DESC) WHERE ((group_key IS NOT NULL) AND parked);


--
-- Name: jobs_group_trees; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_group_trees ON coppice.jobs USING btree (group_key, (
CASE
    WHEN (strpos((meta)::text, '"coppice.failed_tree":'::text) > 0) THEN (0)::bigint
    ELSE root_id
END), id) WHERE ((group_key IS NOT NULL) AND (((state <> 'waiting'::text) AND ((parent_id IS NOT NULL) OR (strpos((meta)::text, '"coppice.failed_tree":'::text) > 0))) IS TRUE));


--
-- Name: jobs_keyed; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_keyed ON coppice.jobs USING btree (queue, priority, run_at, id) WHERE (((group_key IS NOT NULL) OR (limit_key IS NOT NULL)) AND (state = 'ready'::text) AND (NOT held) AND (NOT parked));


--
-- Name: jobs_limit_parked; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_limit_parked ON coppice.jobs USING btree (limit_key, queue, priority, run_at, id) WHERE ((limit_key IS NOT NULL) AND parked AND (NOT held) AND (NOT followed));


--
-- Name: jobs_limit_running; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_limit_running ON coppice.jobs USING btree (limit_key) WHERE ((limit_key IS NOT NULL) AND (state = 'running'::text));


--
-- Name: jobs_ready; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_ready ON coppice.jobs USING btree (queue, priority, run_at, id) WHERE ((state = 'ready'::text) AND (NOT held) AND (group_key IS NULL) AND (limit_key IS NULL));


--
-- Name: jobs_roots; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_roots ON coppice.jobs USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: jobs_running; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_running ON coppice.jobs USING btree (worker_id, id) WHERE (state = 'running'::text);


--
-- Name: jobs_scheduled; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_scheduled ON coppice.jobs USING btree (queue, run_at, id) WHERE ((state = 'scheduled'::text) AND (NOT held));


--
-- Name: jobs_stalled; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_stalled ON coppice.jobs USING btree (root_id, stalled_at) WHERE ((state = 'waiting'::text) AND (stalled_at IS NOT NULL));


--
-- Name: jobs_subject; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_subject ON coppice.jobs USING btree (COALESCE(
CASE
    WHEN (strpos((meta)::text, 'coppice.subject'::text) > 0) THEN (meta ->> 'coppice.subject'::text)
    ELSE NULL::text
END, ''::text) COLLATE "C", COALESCE(
CASE
    WHEN (strpos((meta)::text, 'coppice.origin'::text) > 0) THEN (meta ->> 'coppice.origin'::text)
    ELSE NULL::text
END, ''::text) COLLATE "C") WHERE (strpos((meta)::text, 'coppice.subject'::text) > 0);


--
-- Name: jobs_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_tree ON coppice.jobs USING btree (root_id, parent_id, id) WITH (fillfactor='48') WHERE (parent_id IS NOT NULL);


--
-- Name: jobs_tree_limit; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_tree_limit ON coppice.jobs USING btree (root_id, state, queue, priority, tree_level DESC, id) WHERE ((tree_limit IS NOT NULL) AND ((state = 'running'::text) OR ((state = 'ready'::text) AND (NOT held) AND ((NOT parked) OR tree_parked))));


--
-- Name: jobs_unparked; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_unparked ON coppice.jobs USING btree (queue, unparked_at) WHERE ((unparked_at IS NOT NULL) AND (state = 'ready'::text) AND (NOT parked));


--
-- Name: jobs_unsealed; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_unsealed ON coppice.jobs USING btree (seal_by) WHERE ((NOT sealed) AND (closing IS NULL));


--
-- Name: kept_keys_expiry; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX kept_keys_expiry ON coppice.kept_keys USING btree (expires_at);


--
-- Name: kept_keys_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX kept_keys_tree ON coppice.kept_keys USING btree (root_id) WHERE (root_id IS NOT NULL);


--
-- Name: lifted_deadlines_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX lifted_deadlines_due ON coppice.lifted_deadlines USING btree (due_at);


--
-- Name: limits_retry; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX limits_retry ON coppice.limits USING btree (retry_queue, retry_at) WHERE (retry_at IS NOT NULL);


--
-- Name: need_edges_outdated; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX need_edges_outdated ON coppice.need_edges USING btree (job_id) WHERE (outdated_at IS NOT NULL);


--
-- Name: need_edges_upstream; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX need_edges_upstream ON coppice.need_edges USING btree (upstream, starts_at, step);


--
-- Name: need_repeats_bulk; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX need_repeats_bulk ON coppice.need_repeats USING btree (bulk_id);


--
-- Name: need_steps_run; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX need_steps_run ON coppice.need_steps USING btree (root_id);


--
-- Name: need_steps_timeout; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX need_steps_timeout ON coppice.need_steps USING btree (timeout_at) WHERE (timeout_at IS NOT NULL);


--
-- Name: need_steps_waiting; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX need_steps_waiting ON coppice.need_steps USING btree (root_id) WHERE (waiting_since IS NOT NULL);


--
-- Name: once_work_begun; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX once_work_begun ON coppice.once_work USING btree (begun_by) WHERE (begun_by IS NOT NULL);


--
-- Name: once_work_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX once_work_due ON coppice.once_work USING btree (due_at);


--
-- Name: once_work_skipped; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX once_work_skipped ON coppice.once_work USING btree (skipped_in) WHERE (skipped_in IS NOT NULL);


--
-- Name: once_work_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX once_work_tree ON coppice.once_work USING btree (done_in) WHERE (done_in IS NOT NULL);


--
-- Name: passes_name; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX passes_name ON coppice.passes USING btree (name, id);


--
-- Name: period_runs_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX period_runs_due ON coppice.period_runs USING btree (due_at) WHERE (due_at IS NOT NULL);


--
-- Name: period_runs_period; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX period_runs_period ON coppice.period_runs USING btree (schedule, starts_at, "position");


--
-- Name: period_steps_noted; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX period_steps_noted ON coppice.period_steps USING btree (root_id) WHERE ((outdated_at IS NOT NULL) OR unrepaired);


--
-- Name: periods_attention; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX periods_attention ON coppice.periods USING btree (schedule, starts_at) WHERE (missing OR (state = ANY (ARRAY['stalled'::text, 'dead'::text])));


--
-- Name: periods_changed; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX periods_changed ON coppice.periods USING btree (changed_at);


--
-- Name: periods_queued; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX periods_queued ON coppice.periods USING btree (schedule, tick) WHERE (state = 'queued'::text);


--
-- Name: rerun_bulks_open; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX rerun_bulks_open ON coppice.rerun_bulks USING btree (id) WHERE (state = ANY (ARRAY['running'::text, 'canary'::text]));


--
-- Name: rerun_outcomes_bulk; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX rerun_outcomes_bulk ON coppice.rerun_outcomes USING btree (bulk_id, root_id) WHERE (bulk_id IS NOT NULL);


--
-- Name: rerun_outcomes_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX rerun_outcomes_due ON coppice.rerun_outcomes USING btree (due_at);


--
-- Name: reruns_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX reruns_due ON coppice.reruns USING btree (due_at);


--
-- Name: reruns_original; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX reruns_original ON coppice.reruns USING btree (original_id, root_id);


--
-- Name: results_child; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX results_child ON coppice.results USING btree (parent_id, child_key) WHERE (child_key IS NOT NULL);


--
-- Name: schedules_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX schedules_due ON coppice.schedules USING btree (due_at) WHERE (due_at IS NOT NULL);


--
-- Name: waiting_runs_schedule; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX waiting_runs_schedule ON coppice.waiting_runs USING btree (schedule);


--
-- Name: history_20270105_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270105_id_idx;


--
-- Name: history_20270105_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270105_id_idx1;


--
-- Name: history_20270105_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270105_root_id_parent_id_id_idx;


--
-- Name: history_20270106_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270106_id_idx;


--
-- Name: history_20270106_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270106_id_idx1;


--
-- Name: history_20270106_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270106_root_id_parent_id_id_idx;


--
-- Name: history_20270107_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270107_id_idx;


--
-- Name: history_20270107_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270107_id_idx1;


--
-- Name: history_20270107_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270107_root_id_parent_id_id_idx;


--
-- Name: history_20270108_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270108_id_idx;


--
-- Name: history_20270108_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270108_id_idx1;


--
-- Name: history_20270108_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270108_root_id_parent_id_id_idx;


--
-- Name: history_20270109_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270109_id_idx;


--
-- Name: history_20270109_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270109_id_idx1;


--
-- Name: history_20270109_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270109_root_id_parent_id_id_idx;


--
-- Name: history_20270110_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270110_id_idx;


--
-- Name: history_20270110_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270110_id_idx1;


--
-- Name: history_20270110_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270110_root_id_parent_id_id_idx;


--
-- Name: history_20270111_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270111_id_idx;


--
-- Name: history_20270111_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270111_id_idx1;


--
-- Name: history_20270111_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270111_root_id_parent_id_id_idx;


--
-- Name: history_20270112_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270112_id_idx;


--
-- Name: history_20270112_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270112_id_idx1;


--
-- Name: history_20270112_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270112_root_id_parent_id_id_idx;


--
-- Name: history_default_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_default_id_idx;


--
-- Name: history_default_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_default_id_idx1;


--
-- Name: history_default_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_default_root_id_parent_id_id_idx;


--
-- Name: jobs attempt_with_needs; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER attempt_with_needs AFTER UPDATE OF snoozes, lost ON coppice.jobs FOR EACH ROW WHEN (((old.state = 'running'::text) AND (new.state <> 'running'::text) AND (strpos((old.meta)::text, '"coppice.needs":'::text) > 0))) EXECUTE FUNCTION coppice.follow_needs();


--
-- Name: reruns bulk_rerun; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER bulk_rerun AFTER UPDATE OF bulk_id ON coppice.reruns FOR EACH ROW EXECUTE FUNCTION coppice.follow_failures('bulk');


--
-- Name: results dependency_left; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER dependency_left AFTER INSERT ON coppice.results REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_dependencies();


--
-- Name: jobs dependent_sealed; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER dependent_sealed AFTER UPDATE OF sealed ON coppice.jobs FOR EACH ROW WHEN (((NOT old.sealed) AND (old.seal_by > '2200-01-01 00:00:00+00'::timestamp with time zone) AND isfinite(old.seal_by) AND new.sealed AND (new.claim_seq = old.claim_seq))) EXECUTE FUNCTION coppice.follow_dependencies();


--
-- Name: dead_jobs failed_tree_detached; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER failed_tree_detached AFTER UPDATE OF root_id ON coppice.dead_jobs FOR EACH ROW WHEN (((new.root_id = new.id) AND (old.root_id <> old.id))) EXECUTE FUNCTION coppice.follow_failures('detached');


--
-- Name: dead_jobs failed_tree_died; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER failed_tree_died AFTER INSERT ON coppice.dead_jobs REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_failures('died');


--
-- Name: jobs failed_tree_left; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER failed_tree_left AFTER DELETE ON coppice.jobs FOR EACH ROW WHEN (
        CASE
            WHEN (old.parent_id IS NOT NULL) THEN (old.stalled_at IS NOT NULL)
            ELSE ((strpos((old.meta)::text, '"coppice.on_failure":'::text) > 0) OR (strpos((old.meta)::text, '"coppice.failed_tree":'::text) > 0) OR (strpos((old.meta)::text, '"coppice.rerun_of":'::text) > 0))
        END) EXECUTE FUNCTION coppice.follow_failures('left');


--
-- Name: jobs failed_tree_recovered; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER failed_tree_recovered AFTER UPDATE OF stalled_at ON coppice.jobs FOR EACH ROW WHEN (((new.dead < old.dead) AND (old.stalled_at IS NOT NULL) AND (new.pending = old.pending))) EXECUTE FUNCTION coppice.follow_failures('recovered');


--
-- Name: dead_jobs failed_tree_restored; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER failed_tree_restored AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_failures('restored');


--
-- Name: jobs failed_tree_sealed; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER failed_tree_sealed AFTER UPDATE OF sealed ON coppice.jobs FOR EACH ROW WHEN (((new.stalled_at IS NOT NULL) AND new.sealed AND (NOT old.sealed))) EXECUTE FUNCTION coppice.follow_failures('sealed');


--
-- Name: schedule_runs follow_older_scheduler; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE CONSTRAINT TRIGGER follow_older_scheduler AFTER INSERT OR UPDATE ON coppice.schedule_runs DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN ((current_setting('coppice.records_periods'::text, true) IS DISTINCT FROM 'on'::text)) EXECUTE FUNCTION coppice.follow_older_scheduler();


--
-- Name: schedules follow_schedule; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER follow_schedule AFTER DELETE OR UPDATE OF params ON coppice.schedules FOR EACH ROW EXECUTE FUNCTION coppice.follow_schedule();


--
-- Name: schedules guard_schedule; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER guard_schedule BEFORE UPDATE OF runs_started, cron ON coppice.schedules FOR EACH ROW WHEN (((old.params IS NOT NULL) OR old.continue_on_failure)) EXECUTE FUNCTION coppice.guard_schedule();


--
-- Name: jobs keep_key; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER keep_key AFTER DELETE ON coppice.jobs FOR EACH ROW WHEN (((old.dedup_ms IS NOT NULL) OR (old.once_ms IS NOT NULL))) EXECUTE FUNCTION coppice.keep_key();


--
-- Name: audit keep_retained; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER keep_retained BEFORE DELETE ON coppice.audit FOR EACH ROW WHEN ((current_query() ~~ 'WITH old AS MATERIALIZED%'::text)) EXECUTE FUNCTION coppice.keep_retained('audit', 'at');


--
-- Name: bulks keep_retained; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER keep_retained BEFORE DELETE ON coppice.bulks FOR EACH ROW WHEN ((current_query() ~~ 'WITH old AS MATERIALIZED%'::text)) EXECUTE FUNCTION coppice.keep_retained('audit', 'finished_at');


--
-- Name: job_bulks keep_retained; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER keep_retained BEFORE DELETE ON coppice.job_bulks FOR EACH ROW WHEN ((current_query() ~~ 'WITH old AS MATERIALIZED%'::text)) EXECUTE FUNCTION coppice.keep_retained('audit', 'finished_at');


--
-- Name: job_errors keep_retained; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER keep_retained BEFORE DELETE ON coppice.job_errors FOR EACH ROW WHEN ((current_query() ~~ 'WITH seen AS MATERIALIZED%'::text)) EXECUTE FUNCTION coppice.keep_retained('errors', 'at');


--
-- Name: queues keep_settings; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER keep_settings BEFORE DELETE ON coppice.queues FOR EACH ROW WHEN (((old.archive OR old.fair OR (old.keep_logs IS NOT NULL)) AND (current_query() ~~ '%dead_floor IS NULL%'::text))) EXECUTE FUNCTION coppice.require_archive();


--
-- Name: jobs lock_for_rescue; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER lock_for_rescue AFTER UPDATE OF lost ON coppice.jobs FOR EACH ROW WHEN (((new.lost > old.lost) AND (old.parent_id IS NOT NULL))) EXECUTE FUNCTION coppice.lock_for_rescue();


--
-- Name: jobs missing_chain; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER missing_chain AFTER DELETE ON coppice.jobs FOR EACH ROW WHEN (((old.closing = 'cancelled'::text) AND (strpos((old.meta)::text, 'coppice.missing_step":'::text) > 0))) EXECUTE FUNCTION coppice.cancel_without_child('chain');


--
-- Name: jobs missing_child; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER missing_child AFTER UPDATE OF cancelled ON coppice.jobs FOR EACH ROW WHEN ((new.cancelled > old.cancelled)) EXECUTE FUNCTION coppice.cancel_without_child('counted');


--
-- Name: dead_jobs missing_child_of_dead; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER missing_child_of_dead AFTER UPDATE OF cancelled ON coppice.dead_jobs FOR EACH ROW WHEN ((new.cancelled > old.cancelled)) EXECUTE FUNCTION coppice.cancel_without_child('counted');


--
-- Name: dead_jobs missing_dead_child; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER missing_dead_child AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed FOR EACH STATEMENT WHEN ((current_setting('coppice.completing'::text, true) IS DISTINCT FROM 'true'::text)) EXECUTE FUNCTION coppice.cancel_without_child('dead');


--
-- Name: jobs missing_repaired; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER missing_repaired AFTER UPDATE OF removed ON coppice.jobs FOR EACH ROW WHEN (((new.removed > old.removed) AND (new.pending < old.pending))) EXECUTE FUNCTION coppice.cancel_without_child('counted');


--
-- Name: jobs missing_step; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER missing_step AFTER UPDATE OF closing_by ON coppice.jobs FOR EACH ROW WHEN (((new.kind = 'coppice.signal'::text) AND (new.closing = 'cancelled'::text) AND (new.parent_id IS NOT NULL))) EXECUTE FUNCTION coppice.cancel_without_child('step');


--
-- Name: schedules note_older_schema; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER note_older_schema BEFORE UPDATE OF error_at ON coppice.schedules FOR EACH ROW WHEN (((old.needs_schema > 0) AND (new.error_at = now()))) EXECUTE FUNCTION coppice.require_schema();


--
-- Name: schedules note_outdated_scheduler; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER note_outdated_scheduler BEFORE UPDATE OF error_at ON coppice.schedules FOR EACH ROW WHEN ((((old.params IS NOT NULL) OR old.continue_on_failure) AND (new.error_at = now()))) EXECUTE FUNCTION coppice.guard_schedule();


--
-- Name: dead_jobs optional_step_died; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER optional_step_died AFTER INSERT ON coppice.dead_jobs FOR EACH ROW WHEN (((new.parent_id = new.root_id) AND (strpos((new.meta)::text, '"coppice.optional":'::text) > 0))) EXECUTE FUNCTION coppice.follow_optional_steps();


--
-- Name: dead_jobs optional_step_left; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER optional_step_left AFTER DELETE ON coppice.dead_jobs FOR EACH ROW WHEN (((old.parent_id = old.root_id) AND (strpos((old.meta)::text, '"coppice.optional":'::text) > 0))) EXECUTE FUNCTION coppice.follow_optional_steps();


--
-- Name: jobs producer_cancelled; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER producer_cancelled AFTER UPDATE OF closing_by ON coppice.jobs FOR EACH ROW WHEN (((new.closing = 'cancelled'::text) AND (strpos((new.meta)::text, 'coppice.producer":'::text) > 0))) EXECUTE FUNCTION coppice.require_producer();


--
-- Name: jobs producer_died; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER producer_died AFTER UPDATE OF dead ON coppice.jobs FOR EACH ROW WHEN (((NOT new.sealed) AND ((new.dead <> 0) AND (new.dead <> old.dead)) AND (new.stalled_at IS NULL))) EXECUTE FUNCTION coppice.stall_without_producer();


--
-- Name: jobs producer_missing; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER producer_missing AFTER UPDATE OF closing_by ON coppice.jobs FOR EACH ROW WHEN (((new.closing = 'cancelled'::text) AND (strpos((new.meta)::text, 'coppice.producer":'::text) > 0))) EXECUTE FUNCTION coppice.cancel_without_child('step');


--
-- Name: dead_jobs producer_removed; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER producer_removed AFTER DELETE ON coppice.dead_jobs FOR EACH ROW WHEN ((strpos((old.meta)::text, 'coppice.producer":'::text) > 0)) EXECUTE FUNCTION coppice.require_producer();


--
-- Name: period_changes record_periods; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE CONSTRAINT TRIGGER record_periods AFTER INSERT ON coppice.period_changes DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION coppice.record_periods();


--
-- Name: workers refuse_leased_run; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER refuse_leased_run BEFORE INSERT ON coppice.workers FOR EACH ROW WHEN (((new.knows_run_leases IS NULL) AND (new.name ~~ 'coppice.run-%'::text))) EXECUTE FUNCTION coppice.refuse_leased_run();


--
-- Name: rerun_bulks repair_deleted; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER repair_deleted AFTER DELETE ON coppice.rerun_bulks FOR EACH ROW WHEN ((old.finished_at IS NULL)) EXECUTE FUNCTION coppice.end_repeats();


--
-- Name: rerun_bulks repair_ended; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER repair_ended AFTER UPDATE OF finished_at ON coppice.rerun_bulks FOR EACH ROW WHEN ((new.finished_at IS NOT NULL)) EXECUTE FUNCTION coppice.end_repeats();


--
-- Name: need_repeats repeat_ended; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER repeat_ended AFTER DELETE ON coppice.need_repeats REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_needs();


--
-- Name: need_repeats repeat_planned; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER repeat_planned AFTER INSERT ON coppice.need_repeats REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_needs();


--
-- Name: audit require_archive; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER require_archive BEFORE INSERT ON coppice.audit FOR EACH ROW WHEN (((new.action = 'purge'::text) AND (new.queue IS DISTINCT FROM current_setting('coppice.may_purge'::text, true)))) EXECUTE FUNCTION coppice.require_archive();


--
-- Name: schedules require_schema; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER require_schema BEFORE UPDATE OF runs_started, cron, params ON coppice.schedules FOR EACH ROW WHEN ((old.needs_schema > 0)) EXECUTE FUNCTION coppice.require_schema();


--
-- Name: dead_jobs restored_dependent; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER restored_dependent AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_dependencies();


--
-- Name: dismissed_jobs run_dismissed; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER run_dismissed AFTER INSERT ON coppice.dismissed_jobs FOR EACH ROW WHEN ((strpos((new.meta)::text, '"coppice.schedule":'::text) > 0)) EXECUTE FUNCTION coppice.follow_runs();


--
-- Name: period_runs run_forgotten; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER run_forgotten AFTER DELETE ON coppice.period_runs FOR EACH ROW WHEN (old.has_needs) EXECUTE FUNCTION coppice.follow_needs();


--
-- Name: jobs run_left; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER run_left AFTER DELETE ON coppice.jobs FOR EACH ROW WHEN (((old.meta IS NOT NULL) AND ((old.stalled_at IS NOT NULL) OR (old.parent_id IS NULL) OR ((old.parent_round IS NULL) AND (old.parent_id = old.root_id))) AND (strpos((old.meta)::text, '"coppice.schedule":'::text) > 0))) EXECUTE FUNCTION coppice.follow_runs();


--
-- Name: dead_jobs run_restored; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER run_restored AFTER DELETE ON coppice.dead_jobs FOR EACH ROW WHEN (((old.meta IS NOT NULL) AND (strpos((old.meta)::text, '"coppice.schedule":'::text) > 0) AND ((old.parent_id IS NULL) OR ((old.parent_round IS NULL) AND (old.parent_id = old.root_id)) OR (current_setting('coppice.completing'::text, true) = 'true'::text)))) EXECUTE FUNCTION coppice.follow_runs();


--
-- Name: jobs run_stalled; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER run_stalled AFTER UPDATE OF stalled_at ON coppice.jobs FOR EACH ROW WHEN ((((new.dead <> old.dead) OR (new.stalled_at IS DISTINCT FROM old.stalled_at)) AND (strpos((old.meta)::text, '"coppice.schedule":'::text) > 0))) EXECUTE FUNCTION coppice.follow_runs();


--
-- Name: dismissed_jobs run_undismissed; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER run_undismissed AFTER DELETE ON coppice.dismissed_jobs FOR EACH ROW WHEN ((strpos((old.meta)::text, '"coppice.schedule":'::text) > 0)) EXECUTE FUNCTION coppice.follow_runs();


--
-- Name: queues set_archive_after; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER set_archive_after BEFORE INSERT OR UPDATE OF archive, dead_retention ON coppice.queues FOR EACH ROW WHEN ((new.archive OR (new.archive_after IS NOT NULL))) EXECUTE FUNCTION coppice.set_archive_after();


--
-- Name: periods set_missing; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER set_missing BEFORE INSERT OR UPDATE OF state, reason, expected, given_up_at ON coppice.periods FOR EACH ROW EXECUTE FUNCTION coppice.set_missing();


--
-- Name: audit signal_before_needs; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER signal_before_needs AFTER INSERT ON coppice.audit FOR EACH ROW WHEN ((new.action = 'signal'::text)) EXECUTE FUNCTION coppice.follow_needs();


--
-- Name: schedule_waits start_deadlines; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER start_deadlines AFTER DELETE ON coppice.schedule_waits FOR EACH ROW WHEN ((old.deadline_jobs IS NOT NULL)) EXECUTE FUNCTION coppice.start_deadlines();


--
-- Name: schedule_waits suspend_deadlines; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER suspend_deadlines AFTER INSERT OR UPDATE OF root_id ON coppice.schedule_waits FOR EACH ROW EXECUTE FUNCTION coppice.suspend_deadlines();


--
-- Name: dead_jobs tally_bulk_deaths; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tally_bulk_deaths AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_bulk_deaths();


--
-- Name: dead_jobs tally_delete; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tally_delete AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_dead();


--
-- Name: dead_jobs tally_insert; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tally_insert AFTER INSERT ON coppice.dead_jobs REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_dead();


--
-- Name: dead_jobs tally_truncate; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tally_truncate AFTER TRUNCATE ON coppice.dead_jobs FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_dead_truncated();


--
-- Name: dead_jobs tally_update; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tally_update AFTER UPDATE OF queue, kind, reason, fingerprint ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION coppice.tally_dead_moved();


--
-- Name: audit tree_rerun; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tree_rerun AFTER INSERT ON coppice.audit FOR EACH ROW WHEN ((new.action = 'rerun'::text)) EXECUTE FUNCTION coppice.follow_failures('rerun');


--
-- Name: failures undo_job_waits; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER undo_job_waits AFTER UPDATE OF job_id ON coppice.failures FOR EACH ROW WHEN ((new.undoes AND (new.job_id IS NOT NULL))) EXECUTE FUNCTION coppice.hold_undo_job();


--
-- Name: schedules upstream_defined; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE CONSTRAINT TRIGGER upstream_defined AFTER INSERT OR DELETE OR UPDATE OF cron, params ON coppice.schedules DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION coppice.follow_needs();


--
-- Name: need_checks wake_releasers; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER wake_releasers AFTER INSERT ON coppice.need_checks FOR EACH ROW EXECUTE FUNCTION coppice.wake_releasers();


--
-- Name: completions write_completion; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER write_completion BEFORE INSERT ON coppice.completions FOR EACH ROW WHEN ((new.deferred IS NULL)) EXECUTE FUNCTION coppice.write_completion();

ALTER TABLE coppice.completions ENABLE ALWAYS TRIGGER write_completion;


--
-- Name: completions write_completion_at_commit; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE CONSTRAINT TRIGGER write_completion_at_commit AFTER INSERT ON coppice.completions DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (new.deferred) EXECUTE FUNCTION coppice.write_completion();


--
-- PostgreSQL database dump complete
--


