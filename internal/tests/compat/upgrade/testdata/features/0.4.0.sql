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


SET default_tablespace = '';

SET default_table_access_method = heap;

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
-- Name: _end_undo(bigint, boolean); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._end_undo(job bigint, root_completed boolean) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  UPDATE failure_jobs SET completed = root_completed AND NOT EXISTS (SELECT FROM dead_jobs WHERE root_id = job)
    AND NOT EXISTS (SELECT FROM history WHERE root_id = job AND parent_id IS NOT NULL AND (state = 'cancelled' OR cancelled + removed > 0))
    AND NOT EXISTS (SELECT FROM audit WHERE root_id = job AND action IN ('delete', 'purge', 'discard'))
  WHERE job_id = job AND undoes;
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
  DO UPDATE SET reason = how, retried = false, recovery = NULL, undoes = undo, job_id = NULL, error = NULL
  WHERE f.retried OR f.recovery = 'completed' OR f.recovery = 'removed' AND strpos(root_meta::text, '"coppice.missing":') = 0;
  IF NOT FOUND THEN
    RETURN;
  END IF;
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
  EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded OR plpgsql_error THEN
    UPDATE failures SET error = SQLERRM WHERE root_id = root;
    RAISE WARNING 'the failure job of tree % cannot be inserted: %', root, SQLERRM;
  END;
END $$;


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
        MESSAGE = format('%s: %s is held by %s', path, _quote(job.dedup_key), coalesce('live job ' || holder, 'a job that has just ended')),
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
    backoff,on_lost,dedup_key,on_duplicate,on_dead,tolerate,tolerate_ratio,deadline,open,subject,origin,share,wait_for,expect,tags,meta,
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
END $_$;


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
  meta := meta - 'coppice.after' - 'coppice.open_ms' - 'coppice.fanned_out'; -- copied from another job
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
      SELECT p.id, r.why, greatest(p.tolerate_count - g.steps, 0) AS count_left,
        CASE WHEN p.tolerate_ratio = 1 THEN 1
          ELSE greatest(t.nearest - ((t.nearest / t.total)::real > p.tolerate_ratio)::integer - g.steps, 0) / t.total END AS ratio_left,
        CASE WHEN k.known IS NOT NULL THEN p.meta ELSE ('{' || to_json('coppice.missing'::text)::text || ':' || to_json(r.why)::text
          || CASE WHEN g.steps > 0 THEN ',' || to_json('coppice.missing_step'::text)::text || ':"true"' ELSE '' END
          || CASE WHEN strpos(p.meta::text, ':') > 0 THEN ',' || substr(p.meta::text, strpos(p.meta::text, '{') + 1) ELSE '}' END)::json
        END AS meta
      FROM (SELECT parent, count(*) AS n, min(child) AS child, min(child) FILTER (WHERE step) AS step,
        count(*) FILTER (WHERE step) AS steps FROM gone GROUP BY parent) g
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
      CROSS JOIN LATERAL (SELECT greatest(p.children, 1) AS total, round(p.tolerate_ratio::float8 * p.children) AS nearest) t
      WHERE (r.why IS NOT NULL OR g.steps > 0 AND p.on_dead <> 'proceed') AND p.closing IS DISTINCT FROM 'cancelled'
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
  USING parent, step, child;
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
-- Name: dropped_keys(json); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.dropped_keys(detail json) RETURNS text[]
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    AS $$
BEGIN
  RETURN ARRAY(SELECT k ->> 'key'
    FROM json_array_elements(CASE json_typeof(detail -> 'keys') WHEN 'array' THEN detail -> 'keys' END) AS k);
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
    IF OLD.parent_id IS NOT NULL THEN -- a stalled branch
      PERFORM _recover_tree(OLD.root_id, 'removed') WHERE ended = 'cancelled';
    ELSIF strpos(OLD.meta::text, '"coppice.on_failure":') = 0 THEN
      PERFORM _end_undo(OLD.id, ended = 'completed' AND OLD.cancelled + OLD.removed = 0);
    ELSIF ended = 'cancelled' THEN
      PERFORM _fail_tree(schema_name, OLD.id, OLD.meta, 'cancelled', OLD.id);
    END IF;
  WHEN 'recovered' THEN
    IF NEW.completed > OLD.completed THEN
      PERFORM _recover_tree(NEW.root_id, 'completed');
    ELSIF NEW.stalled_at IS NULL THEN
      PERFORM _recover_tree(NEW.root_id, 'removed');
    END IF;
  WHEN 'rerun' THEN
    PERFORM _link_rerun(NEW.root_id, NEW.job_id, NEW.detail);
  WHEN 'detached' THEN
    PERFORM _refuse_undone(OLD.root_id);
    INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT NEW.id, root_id, undoes FROM failure_jobs WHERE job_id = OLD.root_id;
  WHEN 'restored' THEN -- a statement restores either all of its rows or none
    IF current_setting('coppice.completing', true) = 'true' THEN
      PERFORM _end_undo(id, cancelled + removed = 0)
      FROM (SELECT * FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.failed_tree":') > 0 ORDER BY id) c;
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
    )
    UPDATE %1$I.jobs SET held = true
    WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
      AND EXISTS (SELECT FROM passed)$q$, TG_TABLE_SCHEMA)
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
  behind bigint[];
  older boolean;
  last_path bigint[]; -- of the step, or of the last job in the tree that it depends on
  path bigint[];
  job bigint;
BEGIN
  SELECT root_id, group_key INTO step FROM jobs WHERE id = blocked;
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
      SELECT j.id, k.remaining, (j.meta ->> 'coppice.open_ms')::bigint AS open_ms, CASE
        WHEN k.remaining IS NOT NULL OR coalesce((SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' OR closing IS NOT NULL FROM jobs WHERE id = j.parent_id),
          (SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' FROM dead_jobs WHERE id = j.parent_id), true) THEN 'wait'
        WHEN (SELECT bool_or(reads_inputs IS NULL) FROM workers) AND EXISTS (SELECT FROM workers w
          WHERE w.reads_inputs IS NULL AND j.queue = ANY (w.queues) AND j.kind = ANY (w.kinds || w.finalizes)) THEN 'upgrade'
        ELSE 'start' END AS next
      FROM unnest(ids) AS u(id) CROSS JOIN LATERAL (SELECT * FROM jobs WHERE id = u.id OFFSET 0) j
      LEFT JOIN LATERAL (SELECT a.key AS remaining FROM ( -- in an order that is unrelated to the one in which they end
          SELECT key FROM json_array_elements_text((j.meta ->> 'coppice.after')::json) AS a(key) ORDER BY hashtext(key) OFFSET 0) a
        WHERE (SELECT true FROM results WHERE parent_id = j.parent_id AND child_key >= a.key AND child_key <= a.key
          ORDER BY child_key LIMIT 1) IS NULL LIMIT 1) k ON true
      WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND closing IS NULL
    ), waiting AS (
      UPDATE jobs j SET waits_for = d.remaining,
        seal_by = CASE d.next WHEN 'upgrade' THEN '2210-01-01Z' ELSE greatest(j.seal_by, '2250-01-01Z') END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next <> 'start'
    ), started AS (
      UPDATE jobs j SET waits_for = NULL, claim_seq = j.claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(j.run_at, now()),
        round = (d.open_ms IS NOT NULL OR j.pending + j.dead > 0)::integer, sealed = coalesce(d.open_ms, 0) = 0,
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
    ) SELECT array_agg(id) FILTER (WHERE pending > 0), array_agg(DISTINCT queue) FILTER (WHERE state <> 'waiting') INTO parents, woken FROM started;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as _wake, which only its owner may call
    EXIT WHEN parents IS NULL;
    sender := '';
    ids := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c);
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
      WHERE ctid = ANY (locations) AND (NOT sealed AND closing IS NULL AND pending + dead = 0 AND strpos(meta::text, '"coppice.open_ms"') = 0) IS TRUE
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
      skip_on_timeout, app_version,
      tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, dedup_key, state, result, finished_at)
    SELECT id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
      deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
      pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
      tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, held,
      hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags,
      CASE WHEN strpos(meta::text, '"coppice.early.') > 0
        THEN regexp_replace(meta::text, E'(?<=[{,])("coppice[.]early[.](?:[^"\\\\]|\\\\.)*"):"(?:[^"\\\\]|\\\\.)*",', '', 'g')::json ELSE meta END,
      skip_on_timeout, NEW.app_version,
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
    app_version text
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
    recovery text COLLATE pg_catalog."C"
);


--
-- Name: goose_db_version; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.goose_db_version (
    id integer NOT NULL,
    version_id bigint NOT NULL,
    is_applied boolean NOT NULL,
    tstamp timestamp without time zone DEFAULT now() NOT NULL
);


--
-- Name: TABLE goose_db_version; Type: COMMENT; Schema: coppice; Owner: -
--

COMMENT ON TABLE coppice.goose_db_version IS 'Coppice schema version 77; oldest program version 1';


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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
)
PARTITION BY RANGE (finished_at);

ALTER TABLE ONLY coppice.history REPLICA IDENTITY FULL;


--
-- Name: history_20261231; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261231 (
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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20261231 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20261231 REPLICA IDENTITY FULL;


--
-- Name: history_20270101; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270101 (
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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270101 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270101 REPLICA IDENTITY FULL;


--
-- Name: history_20270102; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270102 (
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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270102 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270102 REPLICA IDENTITY FULL;


--
-- Name: history_20270103; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270103 (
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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270103 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270103 REPLICA IDENTITY FULL;


--
-- Name: history_20270104; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270104 (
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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270104 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270104 REPLICA IDENTITY FULL;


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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270107 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270107 REPLICA IDENTITY FULL;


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
-- Name: reruns; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.reruns (
    root_id bigint NOT NULL,
    original_id bigint NOT NULL,
    work_id bigint NOT NULL,
    due_at timestamp with time zone DEFAULT (now() + '1 day'::interval) NOT NULL,
    skips_undo boolean DEFAULT false NOT NULL,
    bulk_id bigint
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
    used boolean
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
    params json
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000');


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
    schedule text NOT NULL COLLATE pg_catalog."C"
);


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
    outdated_at timestamp with time zone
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
    app_version text
)
WITH (fillfactor='50');


--
-- Name: history_20261231; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261231 FOR VALUES FROM ('2026-12-31 00:00:00+00') TO ('2027-01-01 00:00:00+00');


--
-- Name: history_20270101; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270101 FOR VALUES FROM ('2027-01-01 00:00:00+00') TO ('2027-01-02 00:00:00+00');


--
-- Name: history_20270102; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270102 FOR VALUES FROM ('2027-01-02 00:00:00+00') TO ('2027-01-03 00:00:00+00');


--
-- Name: history_20270103; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270103 FOR VALUES FROM ('2027-01-03 00:00:00+00') TO ('2027-01-04 00:00:00+00');


--
-- Name: history_20270104; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270104 FOR VALUES FROM ('2027-01-04 00:00:00+00') TO ('2027-01-05 00:00:00+00');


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
-- Name: history_default; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_default DEFAULT;


--
-- Data for Name: api_nonces; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: api_sessions; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.api_sessions VALUES ('2100-01-01 00:00:00+00', '\x55672e305dfef285ee33d3cfcb35c6f16ad10cb691338c53015dd5af479d3bb6', '\x04cec7241c4df7321d1980b427fc32b0cdce7af1252990f71e833fd500485905f05e6c9b4f3d11613e972a65ae151279c93efbc244e8d58d99648bef1ba780a5');


--
-- Data for Name: api_tokens; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.api_tokens OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-31 09:25:54.050301+00', NULL, NULL, 'admin', 'admin', NULL, 'root@app-1', '\xa503d14c73b40aae67bd11e89c3e256c25ee683e2ffaff9f3e3bd9e50c697df5');
INSERT INTO coppice.api_tokens OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-31 09:25:54.244304+00', NULL, NULL, 'operator', 'operator', '{mail}', 'root@app-1', '\x03b9c8a4af38284e6a5ef00c4c419760b58907cade7da8a1add9786bd488ca24');
INSERT INTO coppice.api_tokens OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-31 09:25:54.133445+00', NULL, '2026-12-31 09:25:54.353395+00', 'revoked', 'viewer', NULL, 'root@app-1', '\xe34e0ff6429d5a234486e6a470b6032e89b245222b87fb8953cc08e2b58f5394');


--
-- Data for Name: archived_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: audit; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-31 09:25:44.387607+00', NULL, NULL, 'history_retention', 'default', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-31 09:25:44.51752+00', NULL, NULL, 'history_retention', 'encrypted', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-31 09:25:44.70502+00', NULL, NULL, 'history_retention', 'remote', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (4, '2026-12-31 09:25:44.858291+00', NULL, NULL, 'history_retention', 'mail', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (5, '2026-12-31 09:25:45.045906+00', NULL, NULL, 'history_retention', 'leap', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (6, '2026-12-31 09:25:45.230022+00', NULL, NULL, 'schedule_create', 'default', 'default', 'declared in code', '{"after":{"cron":"0 0 29 2 *","missed":"skip","pace":10,"overlap":"skip"},"kind":"report","schedule":"default"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (7, '2026-12-31 09:25:45.802185+00', 16, 16, 'signal_early', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (8, '2026-12-31 09:25:46.273624+00', 33, 33, 'signal_early', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (9, '2026-12-31 09:25:46.550404+00', 45, 45, 'signal_early', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (10, '2026-12-31 09:25:46.59586+00', 16, 53, 'signal', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : [16]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (11, '2026-12-31 09:25:46.865587+00', 45, 61, 'signal', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : [45]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (12, '2026-12-31 09:25:47.002403+00', NULL, NULL, 'schedule_trigger', 'default', 'root@app-1', NULL, '{"overlap":"skip","schedule":"default"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (13, '2026-12-31 09:25:47.220748+00', NULL, NULL, 'schedule_create', 'encrypted', 'encrypted', 'declared in code', '{"after":{"cron":"0 0 29 2 *","missed":"skip","pace":10,"overlap":"skip"},"kind":"report","schedule":"encrypted"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (14, '2026-12-31 09:25:47.952158+00', 96, 96, 'signal_early', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (15, '2026-12-31 09:25:48.472354+00', 96, 119, 'signal', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : [96]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (16, '2026-12-31 09:25:48.497659+00', 113, 113, 'signal_early', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (17, '2026-12-31 09:25:48.740188+00', 121, 121, 'signal_early', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (18, '2026-12-31 09:25:48.868389+00', 121, 132, 'signal', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : [121]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (19, '2026-12-31 09:25:49.251148+00', NULL, NULL, 'schedule_trigger', 'encrypted', 'root@app-1', NULL, '{"overlap":"skip","schedule":"encrypted"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (20, '2026-12-31 09:25:51.740522+00', NULL, NULL, 'impact_set', NULL, 'root@app-1', NULL, '{"origin" : "shop", "before" : null, "after" : "blocking"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (21, '2026-12-31 09:25:51.902073+00', NULL, NULL, 'schedule_create', 'default', 'root@app-1', NULL, '{"after":{"cron":"@daily","zone":"Europe/Berlin","start":"2099-12-31T23:00:00Z","missed":"latest","pace":10,"overlap":"skip"},"kind":"item","schedule":"daily"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (22, '2026-12-31 09:25:51.993178+00', NULL, NULL, 'schedule_create', 'leap', 'root@app-1', NULL, '{"after":{"cron":"0 0 29 2 *","zone":"UTC","missed":"skip","pace":10,"overlap":"queue"},"kind":"mail","schedule":"leap"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (23, '2026-12-31 09:25:52.213708+00', NULL, NULL, 'schedule_backfill', 'leap', 'root@app-1', NULL, '{"from":"2016-01-01T00:00:00Z","pace":10,"rerun":false,"schedule":"leap","ticks":3,"to":"2025-01-01T23:59:59Z"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (24, '2026-12-31 09:25:53.0634+00', 201, 202, 'signal_timeout', 'default', 'coppice', 'no signal arrived in time', NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (25, '2026-12-31 09:25:53.283227+00', 191, 192, 'signal', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : true, "ancestors" : [191]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (26, '2026-12-31 09:25:53.503334+00', 193, 206, 'signal', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : true, "ancestors" : [193]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (27, '2026-12-31 09:25:54.050301+00', NULL, NULL, 'token_create', NULL, 'root@app-1', NULL, '{"token" : 1, "name" : "admin", "role" : "admin", "queues" : null, "expires_at" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (28, '2026-12-31 09:25:54.133445+00', NULL, NULL, 'token_create', NULL, 'root@app-1', NULL, '{"token" : 2, "name" : "revoked", "role" : "viewer", "queues" : null, "expires_at" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (29, '2026-12-31 09:25:54.244304+00', NULL, NULL, 'token_create', NULL, 'root@app-1', NULL, '{"token" : 3, "name" : "operator", "role" : "operator", "queues" : ["mail"], "expires_at" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (30, '2026-12-31 09:25:54.353395+00', NULL, NULL, 'token_revoke', NULL, 'root@app-1', NULL, '{"token" : 2, "name" : "revoked"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (31, '2026-12-31 09:25:54.639452+00', 212, 212, 'dead_letter', 'mail', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (32, '2026-12-31 09:25:54.927817+00', 213, 213, 'dead_letter', 'mail', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (33, '2026-12-31 09:25:55.189285+00', 214, 214, 'dead_letter', 'mail', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (34, '2026-12-31 09:25:55.600755+00', NULL, NULL, 'bulk_start', 'mail', 'operator', NULL, '{"bulk":1,"kind":"retry","matched":3,"options":{},"canary_trees":1,"filter":{"ids":[212,213,214],"queue":"mail","subjects":["user:8"],"all":true}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (35, '2026-12-31 09:25:55.616968+00', 212, 212, 'restore', 'mail', 'operator', NULL, '{"jobs":1,"bulk":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (36, '2026-12-31 09:25:55.764124+00', NULL, NULL, 'bulk_pause', 'mail', 'root@app-1', NULL, '{"bulk":1,"done":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (37, '2026-12-31 09:25:55.971405+00', 216, 216, 'hold', 'default', 'root@app-1', NULL, '{"scope":"job"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (38, '2026-12-31 09:25:56.178351+00', 217, 217, 'hold', 'default', 'root@app-1', NULL, '{"scope":"job"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (39, '2026-12-31 09:25:56.294718+00', NULL, NULL, 'bulk_start', NULL, 'root@app-1', NULL, '{"bulk":2,"kind":"release","matched":2,"options":{"scope":"job"},"pace":10,"filter":{"tags":["held"]}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (40, '2026-12-31 09:25:56.426186+00', NULL, NULL, 'bulk_pause', NULL, 'root@app-1', NULL, '{"bulk":2,"done":0}');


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

INSERT INTO coppice.bulk_outcomes VALUES (1, '2026-12-31 09:25:55.600755+00', '2026-12-31 09:25:55.600755+00', '2026-12-31 09:25:55.600755+00', NULL, 0, 0, 0, 0, 0, 0, false, 0, '', NULL, 0);


--
-- Data for Name: bulk_superseded; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.bulks OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-31 09:25:55.600755+00', NULL, '2026-12-31 09:25:55.660305+00', '2026-12-31 09:25:54.639452+00', 212, '2026-12-31 09:25:55.600755+00', '2026-12-31 09:25:55.620564+00', NULL, '2026-12-31 09:25:55.600755+00', 3, 1, 1, 1, 1, 0, 0, 0, 0, 0, 1000001, -1.000001e+15, NULL, 1, 315360000000, NULL, 1, 2000, false, 'retry', 'paused', 'operator', NULL, NULL, '{"failed_after":"this filter needs a Coppice newer than 0.1.0","queue":"mail","guarded":{"ids":[212,213,214],"queue":"mail","subjects":["user:8"],"all":true}}', '{}', '{"waiting":0,"again":0,"stopped":0,"reopened":0,"detached":0,"keys":0,"held":0,"released":0,"skipped":0,"along":0,"cancelled":0}', '{}', '[]', '[]', '{212}', NULL, '978df1d9b6b4c0b758e3e14e8b4ac17ac30fb6c1e1f8de2882f58168756edb02', 1.000001e+15, NULL);


--
-- Data for Name: completions; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: dead_changes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_changes VALUES (1, 'mail', 'mail', 'by_hand', 'a57bd676711172f3');
INSERT INTO coppice.dead_changes VALUES (1, 'mail', 'mail', 'by_hand', 'a57bd676711172f3');
INSERT INTO coppice.dead_changes VALUES (1, 'mail', 'mail', 'by_hand', 'a57bd676711172f3');
INSERT INTO coppice.dead_changes VALUES (-1, 'mail', 'mail', 'by_hand', 'a57bd676711172f3');


--
-- Data for Name: dead_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_jobs VALUES (25, 2, 87572502326, '2026-12-31 09:25:45.616122+00', '2026-12-31 09:25:45.621015+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.square', 'wait', 'retry', 8, 1, '2026-12-31 09:25:45.631301+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"square 2","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.726889+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (37, 33, 605795911783, '2026-12-31 09:25:45.957669+00', '2026-12-31 09:25:45.958405+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.list', 'wait', 'retry', 33, 1, '2026-12-31 09:25:45.960446+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.987557+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (60, 55, 477544462450, '2026-12-31 09:25:46.74742+00', '2026-12-31 09:25:46.760466+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'item', 'wait', 'retry', 55, 1, '2026-12-31 09:25:46.712644+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Fault":"dies"}', '2026-12-31 09:25:46.78604+00', false, 'fatal', 'ae78c1265ebb6098', NULL, 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (62, 45, 582798022579, '2026-12-31 09:25:46.884138+00', '2026-12-31 09:25:46.886343+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.publish', 'wait', 'retry', 45, 1, '2026-12-31 09:25:46.887285+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'publish', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":{"input":34,"payload":100},"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.897897+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (93, 69, 800269084938, '2026-12-31 09:25:47.614928+00', '2026-12-31 09:25:47.62532+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'encrypted', 'report.square', 'wait', 'retry', 78, 2, '2026-12-31 09:25:47.628275+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","UTpuqRLA/gyu7gz1+c+FztR6W5Au9wSH6yERKoKDU2Kdp6I8GpsOjn8KBUUAQDIy3hszwaJpyFC2l/o3sKCOVUHN9AQ2VrucW6QjK9RbABDu/4BNIq+afjNtwZ5k0Ae5EPJoVnfGICDWFkPksF5+mw7pzjfbqg=="]', '2026-12-31 09:25:47.735713+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (114, 113, 55055546243, '2026-12-31 09:25:48.202049+00', '2026-12-31 09:25:48.221626+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'encrypted', 'report.list', 'wait', 'retry', 113, 2, '2026-12-31 09:25:48.267661+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","1a9KlCJonAIzjySR4yihGR5eU1tgm3qP0/DFtaEkmD3kt1MSyL9PwCFx9FD/qnKfyBQiNnysoTkNNOtt+6CL3vRibaWV3EdtkOIUK4setTzQ+QJiQx9CyqN34oFYKx7yYw3IAhiMzMo="]', '2026-12-31 09:25:48.374157+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (133, 121, 415005203032, '2026-12-31 09:25:48.882494+00', '2026-12-31 09:25:48.882995+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'encrypted', 'report.publish', 'wait', 'retry', 121, 2, '2026-12-31 09:25:48.884611+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'publish', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","tXoFWvaZ79MZvX8HiMphHd1Itsrp2xyGrjxGCEtOBJB+ya6L0WWO7MO4bzDuVzWCVl//6t/dx+8J1vz+WWNfBLBPsKPSWEPfUD/Wx1p4ZIlgyNGK8+C/CagtkfN2eXCuoWC7tuQFNEgF5CqrCSbk711sVAaM3cEiRaru8IL3nLC/7suynRMG+lTjv4JbvQ=="]', '2026-12-31 09:25:48.889841+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (136, 134, 511675488748, '2026-12-31 09:25:48.96725+00', '2026-12-31 09:25:48.975717+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'encrypted', 'item', 'wait', 'retry', 134, 2, '2026-12-31 09:25:48.998336+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","Xlah9HEAufCC3ugHpY19sUxpaAmYYCpdZnlDXy2n5OZ6LKN1s1w3/o6Q/en9x/phiBn6SyKdSm6EzBoZuXeH8GbL5JY2ow=="]', '2026-12-31 09:25:49.015224+00', false, 'fatal', 'ae78c1265ebb6098', NULL, 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (156, 153, 50751729178, '2026-12-31 09:25:50.632834+00', '2026-12-31 09:25:50.554944+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.sum', 'wait', 'retry', 153, 1, '2026-12-31 09:25:50.758416+00', '2026-12-31 09:25:50.635651+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"156","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"sum","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:50.786156+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (167, 159, 472744580781, '2026-12-31 09:25:50.799352+00', '2026-12-31 09:25:50.640664+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.spread', 'wait', 'retry', 166, 1, '2026-12-31 09:25:50.835968+00', '2026-12-31 09:25:50.799674+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"spread","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:50.89218+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (182, 181, 738325192166, '2026-12-31 09:25:50.927261+00', '2026-12-31 09:25:50.942319+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.list', 'wait', 'retry', 181, 1, '2026-12-31 09:25:50.945902+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.953411+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (187, 163, 302496635925, '2026-12-31 09:25:50.93037+00', '2026-12-31 09:25:50.932013+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.double', 'wait', 'retry', 173, 1, '2026-12-31 09:25:50.944061+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.953411+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (185, 181, 702102995349, '2026-12-31 09:25:50.927261+00', '2026-12-31 09:25:50.942319+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'report.spread', 'wait', 'retry', 184, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:50.942319+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:50.974815+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 182 died in queue "default": `connection refused`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (184, 181, 838031846914, '2026-12-31 09:25:50.927261+00', '2026-12-31 09:25:50.942319+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'report.total', 'fail', 'retry', 181, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:50.942319+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, 'fail_fast', NULL, 'job 182 died', NULL, 'total', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.974816+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 182 died in queue "default": `connection refused`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (183, 181, 892166538143, '2026-12-31 09:25:50.927261+00', '2026-12-31 09:25:50.942319+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'report.sum', 'fail', 'retry', 181, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:50.942319+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:50.974815+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 182 died in queue "default": `connection refused`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (181, 181, 17069142415, '2026-12-31 09:25:50.850073+00', '2026-12-31 09:25:50.851677+00', 0, 0, 3, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report', 'fail', 'retry', NULL, NULL, '2026-12-31 09:25:50.843327+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, 'fail_fast', NULL, 'job 182 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"181","coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"list"}', '2026-12-31 09:25:51.000721+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 182 died in queue "default": `connection refused`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (202, 201, 355109490224, '2026-12-31 09:25:51.555075+00', '2026-12-31 09:25:51.559111+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'coppice.signal', 'wait', 'retry', 201, NULL, NULL, NULL, NULL, NULL, NULL, '2026-12-31 09:25:52.559111+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'signal_timeout', NULL, 'no signal arrived in time', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:53.0634+00', false, 'signal_timeout', 'e7258da84fefaf00', NULL, 'no signal arrived in time', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (192, 191, 579554163587, '2026-12-31 09:25:51.23874+00', '2026-12-31 09:25:51.250895+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'coppice.signal', 'wait', 'retry', 191, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-28 09:25:51.250895+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:53.297252+00', false, 'rejected', '17e02fe5e39b37a6', NULL, 'it was rejected by root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (206, 193, 554387378383, '2026-12-31 09:25:51.749722+00', '2026-12-31 09:25:51.759854+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'coppice.signal', 'wait', 'retry', 193, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-28 09:25:51.759854+00', NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, 'root@app-1', NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:53.524236+00', false, 'rejected', '17e02fe5e39b37a6', NULL, 'it was rejected by root@app-1', 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (213, 213, 453198762948, '2026-12-31 09:25:54.782973+00', '2026-12-31 09:25:54.783538+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'mail', 'mail', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'by_hand', 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.subject":"user:8"}', NULL, NULL, NULL, '7', '2026-12-31 09:25:54.927817+00', false, 'by_hand', 'a57bd676711172f3', NULL, 'it was sent to the dead-letter queue by hand', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (214, 214, 446388769278, '2026-12-31 09:25:55.0827+00', '2026-12-31 09:25:55.083318+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'mail', 'mail', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'by_hand', 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.subject":"user:8"}', NULL, NULL, NULL, '7', '2026-12-31 09:25:55.189285+00', false, 'by_hand', 'a57bd676711172f3', NULL, 'it was sent to the dead-letter queue by hand', NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: dead_tallies; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.square', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.publish', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_tallies VALUES (1, 'encrypted', 'report.square', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'encrypted', 'report.publish', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'encrypted', 'report.list', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'encrypted', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.sum', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.double', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.total', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.spread', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (2, 'default', 'report.list', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.spread', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.sum', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'coppice.signal', 'signal_timeout', 'e7258da84fefaf00');
INSERT INTO coppice.dead_tallies VALUES (2, 'default', 'coppice.signal', 'rejected', '17e02fe5e39b37a6');


--
-- Data for Name: dismissed_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: dismissed_results; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: failure_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: failures; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: goose_db_version; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.goose_db_version VALUES (1, 0, true, '2026-12-31 09:25:42.270024');
INSERT INTO coppice.goose_db_version VALUES (2, 1, true, '2026-12-31 09:25:42.432327');
INSERT INTO coppice.goose_db_version VALUES (3, 2, true, '2026-12-31 09:25:42.555998');
INSERT INTO coppice.goose_db_version VALUES (4, 3, true, '2026-12-31 09:25:42.564923');
INSERT INTO coppice.goose_db_version VALUES (5, 4, true, '2026-12-31 09:25:42.565541');
INSERT INTO coppice.goose_db_version VALUES (6, 5, true, '2026-12-31 09:25:42.575018');
INSERT INTO coppice.goose_db_version VALUES (7, 6, true, '2026-12-31 09:25:42.611738');
INSERT INTO coppice.goose_db_version VALUES (8, 7, true, '2026-12-31 09:25:42.612004');
INSERT INTO coppice.goose_db_version VALUES (9, 8, true, '2026-12-31 09:25:42.61813');
INSERT INTO coppice.goose_db_version VALUES (10, 9, true, '2026-12-31 09:25:42.628432');
INSERT INTO coppice.goose_db_version VALUES (11, 10, true, '2026-12-31 09:25:42.63364');
INSERT INTO coppice.goose_db_version VALUES (12, 11, true, '2026-12-31 09:25:42.638023');
INSERT INTO coppice.goose_db_version VALUES (13, 12, true, '2026-12-31 09:25:42.641246');
INSERT INTO coppice.goose_db_version VALUES (14, 13, true, '2026-12-31 09:25:42.64145');
INSERT INTO coppice.goose_db_version VALUES (15, 14, true, '2026-12-31 09:25:42.651366');
INSERT INTO coppice.goose_db_version VALUES (16, 15, true, '2026-12-31 09:25:42.666428');
INSERT INTO coppice.goose_db_version VALUES (17, 16, true, '2026-12-31 09:25:42.66667');
INSERT INTO coppice.goose_db_version VALUES (18, 17, true, '2026-12-31 09:25:42.678789');
INSERT INTO coppice.goose_db_version VALUES (19, 18, true, '2026-12-31 09:25:42.679051');
INSERT INTO coppice.goose_db_version VALUES (20, 19, true, '2026-12-31 09:25:42.682871');
INSERT INTO coppice.goose_db_version VALUES (21, 20, true, '2026-12-31 09:25:42.684047');
INSERT INTO coppice.goose_db_version VALUES (22, 21, true, '2026-12-31 09:25:42.688234');
INSERT INTO coppice.goose_db_version VALUES (23, 22, true, '2026-12-31 09:25:42.692779');
INSERT INTO coppice.goose_db_version VALUES (24, 23, true, '2026-12-31 09:25:42.694396');
INSERT INTO coppice.goose_db_version VALUES (25, 24, true, '2026-12-31 09:25:42.695992');
INSERT INTO coppice.goose_db_version VALUES (26, 25, true, '2026-12-31 09:25:42.696993');
INSERT INTO coppice.goose_db_version VALUES (27, 26, true, '2026-12-31 09:25:42.702599');
INSERT INTO coppice.goose_db_version VALUES (28, 27, true, '2026-12-31 09:25:42.703305');
INSERT INTO coppice.goose_db_version VALUES (29, 28, true, '2026-12-31 09:25:42.703947');
INSERT INTO coppice.goose_db_version VALUES (30, 29, true, '2026-12-31 09:25:42.705693');
INSERT INTO coppice.goose_db_version VALUES (31, 30, true, '2026-12-31 09:25:42.715973');
INSERT INTO coppice.goose_db_version VALUES (32, 31, true, '2026-12-31 09:25:42.72278');
INSERT INTO coppice.goose_db_version VALUES (33, 32, true, '2026-12-31 09:25:42.724557');
INSERT INTO coppice.goose_db_version VALUES (34, 33, true, '2026-12-31 09:25:42.725423');
INSERT INTO coppice.goose_db_version VALUES (35, 34, true, '2026-12-31 09:25:42.728488');
INSERT INTO coppice.goose_db_version VALUES (36, 35, true, '2026-12-31 09:25:42.736742');
INSERT INTO coppice.goose_db_version VALUES (37, 36, true, '2026-12-31 09:25:42.736997');
INSERT INTO coppice.goose_db_version VALUES (38, 37, true, '2026-12-31 09:25:42.743597');
INSERT INTO coppice.goose_db_version VALUES (39, 38, true, '2026-12-31 09:25:42.745363');
INSERT INTO coppice.goose_db_version VALUES (40, 39, true, '2026-12-31 09:25:42.754995');
INSERT INTO coppice.goose_db_version VALUES (41, 40, true, '2026-12-31 09:25:42.764944');
INSERT INTO coppice.goose_db_version VALUES (42, 41, true, '2026-12-31 09:25:42.773307');
INSERT INTO coppice.goose_db_version VALUES (43, 42, true, '2026-12-31 09:25:42.807521');
INSERT INTO coppice.goose_db_version VALUES (44, 43, true, '2026-12-31 09:25:42.816299');
INSERT INTO coppice.goose_db_version VALUES (45, 44, true, '2026-12-31 09:25:42.816561');
INSERT INTO coppice.goose_db_version VALUES (46, 45, true, '2026-12-31 09:25:42.823843');
INSERT INTO coppice.goose_db_version VALUES (47, 46, true, '2026-12-31 09:25:42.825964');
INSERT INTO coppice.goose_db_version VALUES (48, 47, true, '2026-12-31 09:25:42.82787');
INSERT INTO coppice.goose_db_version VALUES (49, 48, true, '2026-12-31 09:25:42.82967');
INSERT INTO coppice.goose_db_version VALUES (50, 49, true, '2026-12-31 09:25:42.830526');
INSERT INTO coppice.goose_db_version VALUES (51, 50, true, '2026-12-31 09:25:42.831937');
INSERT INTO coppice.goose_db_version VALUES (52, 51, true, '2026-12-31 09:25:42.835896');
INSERT INTO coppice.goose_db_version VALUES (53, 52, true, '2026-12-31 09:25:42.837924');
INSERT INTO coppice.goose_db_version VALUES (54, 53, true, '2026-12-31 09:25:42.844782');
INSERT INTO coppice.goose_db_version VALUES (55, 54, true, '2026-12-31 09:25:42.854492');
INSERT INTO coppice.goose_db_version VALUES (56, 55, true, '2026-12-31 09:25:42.860365');
INSERT INTO coppice.goose_db_version VALUES (57, 56, true, '2026-12-31 09:25:42.870108');
INSERT INTO coppice.goose_db_version VALUES (58, 57, true, '2026-12-31 09:25:42.87037');
INSERT INTO coppice.goose_db_version VALUES (59, 58, true, '2026-12-31 09:25:42.873282');
INSERT INTO coppice.goose_db_version VALUES (60, 59, true, '2026-12-31 09:25:42.873892');
INSERT INTO coppice.goose_db_version VALUES (61, 60, true, '2026-12-31 09:25:42.879615');
INSERT INTO coppice.goose_db_version VALUES (62, 61, true, '2026-12-31 09:25:42.880454');
INSERT INTO coppice.goose_db_version VALUES (63, 62, true, '2026-12-31 09:25:42.881392');
INSERT INTO coppice.goose_db_version VALUES (64, 63, true, '2026-12-31 09:25:42.885831');
INSERT INTO coppice.goose_db_version VALUES (65, 64, true, '2026-12-31 09:25:42.890888');
INSERT INTO coppice.goose_db_version VALUES (66, 65, true, '2026-12-31 09:25:42.895116');
INSERT INTO coppice.goose_db_version VALUES (67, 66, true, '2026-12-31 09:25:42.897406');
INSERT INTO coppice.goose_db_version VALUES (68, 67, true, '2026-12-31 09:25:42.900066');
INSERT INTO coppice.goose_db_version VALUES (69, 68, true, '2026-12-31 09:25:42.900837');
INSERT INTO coppice.goose_db_version VALUES (70, 69, true, '2026-12-31 09:25:42.90149');
INSERT INTO coppice.goose_db_version VALUES (71, 70, true, '2026-12-31 09:25:42.90217');
INSERT INTO coppice.goose_db_version VALUES (72, 71, true, '2026-12-31 09:25:42.904233');
INSERT INTO coppice.goose_db_version VALUES (73, 72, true, '2026-12-31 09:25:42.906134');
INSERT INTO coppice.goose_db_version VALUES (74, 73, true, '2026-12-31 09:25:42.910512');
INSERT INTO coppice.goose_db_version VALUES (75, 74, true, '2026-12-31 09:25:42.922002');
INSERT INTO coppice.goose_db_version VALUES (76, 75, true, '2026-12-31 09:25:42.92279');
INSERT INTO coppice.goose_db_version VALUES (77, 76, true, '2026-12-31 09:25:42.923411');
INSERT INTO coppice.goose_db_version VALUES (78, 77, true, '2026-12-31 09:25:42.924269');


--
-- Data for Name: history_20261231; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.history_20261231 VALUES (3, 1, 913994882664, '2026-12-31 09:25:45.379194+00', '2026-12-31 09:25:45.38665+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 1, 1, '2026-12-31 09:25:45.388726+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.427378+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (7, 2, 222090500626, '2026-12-31 09:25:45.411393+00', '2026-12-31 09:25:45.431705+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 2, 1, '2026-12-31 09:25:45.486114+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"square 2","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.546573+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (12, 11, 414749827824, '2026-12-31 09:25:45.554947+00', '2026-12-31 09:25:45.55563+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 11, 1, '2026-12-31 09:25:45.565032+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"spread"},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.591748+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (17, 1, 389180940730, '2026-12-31 09:25:45.564712+00', '2026-12-31 09:25:45.572589+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 4, 1, '2026-12-31 09:25:45.58728+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.601914+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (18, 1, 863008073439, '2026-12-31 09:25:45.564712+00', '2026-12-31 09:25:45.572589+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 4, 1, '2026-12-31 09:25:45.58728+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.601914+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (19, 1, 837242524577, '2026-12-31 09:25:45.564712+00', '2026-12-31 09:25:45.572589+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 4, 1, '2026-12-31 09:25:45.601914+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.61038+00', NULL, NULL, '9', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (20, 16, 302697965110, '2026-12-31 09:25:45.591476+00', '2026-12-31 09:25:45.596781+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 16, 1, '2026-12-31 09:25:45.607597+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.617787+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (24, 2, 223109065029, '2026-12-31 09:25:45.616122+00', '2026-12-31 09:25:45.621015+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 8, 1, '2026-12-31 09:25:45.631301+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"square 2","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.726889+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (27, 11, 850246191042, '2026-12-31 09:25:45.655613+00', '2026-12-31 09:25:45.670108+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 13, 1, '2026-12-31 09:25:45.631301+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":"spread"},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.726889+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (28, 11, 35040231971, '2026-12-31 09:25:45.655613+00', '2026-12-31 09:25:45.670108+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 13, 1, '2026-12-31 09:25:45.631301+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":"spread"},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.726889+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (4, 1, 466477971207, '2026-12-31 09:25:45.427378+00', '2026-12-31 09:25:45.38665+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 1, 1, '2026-12-31 09:25:45.631301+00', '2026-12-31 09:25:45.451253+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"4","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:45.788573+00', NULL, NULL, '14', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (26, 2, 893727396763, '2026-12-31 09:25:45.616122+00', '2026-12-31 09:25:45.621015+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 8, 1, '2026-12-31 09:25:45.726889+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"square 2","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.82192+00', NULL, NULL, '9', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (29, 11, 97358394490, '2026-12-31 09:25:45.655613+00', '2026-12-31 09:25:45.670108+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 13, 1, '2026-12-31 09:25:45.726889+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":"spread"},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.82192+00', NULL, NULL, '9', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (30, 16, 803230946391, '2026-12-31 09:25:45.734063+00', '2026-12-31 09:25:45.746369+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 21, 1, '2026-12-31 09:25:45.790765+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.879413+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (31, 16, 76006204733, '2026-12-31 09:25:45.734063+00', '2026-12-31 09:25:45.746369+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 21, 1, '2026-12-31 09:25:45.790765+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.879413+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (13, 11, 425197475559, '2026-12-31 09:25:45.591748+00', '2026-12-31 09:25:45.55563+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 11, 1, '2026-12-31 09:25:45.790765+00', '2026-12-31 09:25:45.592064+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"13","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"spread"},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:45.926658+00', NULL, NULL, '14', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (6, 1, 319258448898, '2026-12-31 09:25:45.788573+00', '2026-12-31 09:25:45.38665+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 5, 1, '2026-12-31 09:25:45.790765+00', '2026-12-31 09:25:45.788965+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:45.96298+00', NULL, NULL, NULL, false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (32, 16, 950705954128, '2026-12-31 09:25:45.734063+00', '2026-12-31 09:25:45.746369+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 21, 1, '2026-12-31 09:25:45.879413+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.96298+00', NULL, NULL, '9', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (34, 1, 981569095999, '2026-12-31 09:25:45.90651+00', '2026-12-31 09:25:45.918759+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 5, 1, '2026-12-31 09:25:45.928288+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:45.96298+00', NULL, NULL, '28', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (21, 16, 341866940000, '2026-12-31 09:25:45.617787+00', '2026-12-31 09:25:45.596781+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 16, 1, '2026-12-31 09:25:45.972389+00', '2026-12-31 09:25:45.61809+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"21","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:46.020293+00', NULL, NULL, '14', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (35, 1, 117896910089, '2026-12-31 09:25:45.90651+00', '2026-12-31 09:25:45.918759+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 5, 1, '2026-12-31 09:25:45.96298+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.020293+00', NULL, NULL, '2', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (36, 1, 454597997794, '2026-12-31 09:25:45.90651+00', '2026-12-31 09:25:45.918759+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 5, 1, '2026-12-31 09:25:45.96298+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.020293+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (5, 1, 822974121440, '2026-12-31 09:25:45.788573+00', '2026-12-31 09:25:45.38665+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 1, 1, '2026-12-31 09:25:46.124676+00', '2026-12-31 09:25:45.788965+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.226579+00', NULL, NULL, '34', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (23, 16, 414721274231, '2026-12-31 09:25:46.020293+00', '2026-12-31 09:25:45.596781+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 22, 1, '2026-12-31 09:25:46.124676+00', '2026-12-31 09:25:46.020683+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:46.350061+00', NULL, NULL, NULL, false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (42, 16, 341453104967, '2026-12-31 09:25:46.320403+00', '2026-12-31 09:25:46.329421+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 22, 1, '2026-12-31 09:25:46.333442+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.379445+00', NULL, NULL, '28', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (43, 16, 682597797966, '2026-12-31 09:25:46.320403+00', '2026-12-31 09:25:46.329421+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 22, 1, '2026-12-31 09:25:46.350061+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.394813+00', NULL, NULL, '2', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (46, 45, 847609754533, '2026-12-31 09:25:46.370272+00', '2026-12-31 09:25:46.371041+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 45, 1, '2026-12-31 09:25:46.373353+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.394813+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (44, 16, 788446374486, '2026-12-31 09:25:46.320403+00', '2026-12-31 09:25:46.329421+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 22, 1, '2026-12-31 09:25:46.379445+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.40917+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (22, 16, 54586053978, '2026-12-31 09:25:46.020293+00', '2026-12-31 09:25:45.596781+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 16, 1, '2026-12-31 09:25:46.41001+00', '2026-12-31 09:25:46.020683+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.443765+00', NULL, NULL, '34', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (50, 45, 197642104906, '2026-12-31 09:25:46.438987+00', '2026-12-31 09:25:46.443574+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 47, 1, '2026-12-31 09:25:46.498031+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.562017+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (51, 45, 835837239720, '2026-12-31 09:25:46.438987+00', '2026-12-31 09:25:46.443574+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 47, 1, '2026-12-31 09:25:46.498031+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.562017+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (47, 45, 761016133785, '2026-12-31 09:25:46.394813+00', '2026-12-31 09:25:46.371041+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 45, 1, '2026-12-31 09:25:46.578925+00', '2026-12-31 09:25:46.39513+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"47","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:46.590958+00', NULL, NULL, '14', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (53, 16, 249338395423, '2026-12-31 09:25:46.568859+00', '2026-12-31 09:25:46.584974+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'completed', 'default', 'coppice.signal', 'wait', 'retry', 16, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-28 09:25:46.584974+00', NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:46.597732+00', NULL, NULL, '100', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (54, 16, 151843644886, '2026-12-31 09:25:46.704521+00', '2026-12-31 09:25:46.705134+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.publish', 'wait', 'retry', 16, 1, '2026-12-31 09:25:46.712644+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'publish', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":{"input":34,"payload":100},"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.78604+00', NULL, NULL, '134', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (56, 45, 405632787854, '2026-12-31 09:25:46.729777+00', '2026-12-31 09:25:46.732878+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 48, 1, '2026-12-31 09:25:46.712644+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.78604+00', NULL, NULL, '28', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (59, 55, 729316357308, '2026-12-31 09:25:46.74742+00', '2026-12-31 09:25:46.760466+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 55, 1, '2026-12-31 09:25:46.712644+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1}', '2026-12-31 09:25:46.78604+00', NULL, NULL, '1', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (57, 45, 855625796149, '2026-12-31 09:25:46.729777+00', '2026-12-31 09:25:46.732878+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 48, 1, '2026-12-31 09:25:46.779423+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.807964+00', NULL, NULL, '2', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (58, 45, 622662069014, '2026-12-31 09:25:46.729777+00', '2026-12-31 09:25:46.732878+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 48, 1, '2026-12-31 09:25:46.78604+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.814018+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (16, 16, 132840614381, '2026-12-31 09:25:45.555644+00', '2026-12-31 09:25:45.557006+00', 0, 5, 0, 0, 0, 1, 10, 0, 0, 3, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report', 'wait', 'retry', NULL, 1, '2026-12-31 09:25:46.808275+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.8, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.fanned_out":"16","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"","Hangs":""}', '2026-12-31 09:25:46.825579+00', NULL, NULL, '134', false, 2, 0, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (48, 45, 181006646665, '2026-12-31 09:25:46.590958+00', '2026-12-31 09:25:46.371041+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 45, 1, '2026-12-31 09:25:46.818461+00', '2026-12-31 09:25:46.591289+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.829783+00', NULL, NULL, '34', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (61, 45, 492828650412, '2026-12-31 09:25:46.857757+00', '2026-12-31 09:25:46.863319+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'completed', 'default', 'coppice.signal', 'wait', 'retry', 45, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-28 09:25:46.863319+00', NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:46.86573+00', NULL, NULL, '100', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (155, 153, 921741597260, '2026-12-31 09:25:50.553618+00', '2026-12-31 09:25:50.554944+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 153, 1, '2026-12-31 09:25:50.5627+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"sum","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.632834+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (160, 145, 696770123088, '2026-12-31 09:25:50.556207+00', '2026-12-31 09:25:50.560757+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 150, 1, '2026-12-31 09:25:50.5627+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":"square 3"},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.657626+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (161, 145, 74639746986, '2026-12-31 09:25:50.556207+00', '2026-12-31 09:25:50.560757+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 150, 1, '2026-12-31 09:25:50.5627+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":"square 3"},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.657626+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (172, 163, 127188836684, '2026-12-31 09:25:50.740679+00', '2026-12-31 09:25:50.683761+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 163, 1, '2026-12-31 09:25:50.835968+00', '2026-12-31 09:25:50.741217+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"172","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:50.848663+00', NULL, NULL, '14', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (52, 45, 133089392362, '2026-12-31 09:25:46.438987+00', '2026-12-31 09:25:46.443574+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 47, 1, '2026-12-31 09:25:46.562017+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:46.565427+00', NULL, NULL, '9', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (49, 45, 945126245635, '2026-12-31 09:25:46.590958+00', '2026-12-31 09:25:46.371041+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 48, 1, '2026-12-31 09:25:46.637044+00', '2026-12-31 09:25:46.591289+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"publish","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:46.74861+00', NULL, NULL, NULL, false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (65, 64, 554241425, '2026-12-31 09:25:47.312497+00', '2026-12-31 09:25:47.322311+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 64, 1, '2026-12-31 09:25:47.326375+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:47.339577+00', NULL, NULL, '[1,2,3]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (70, 64, 828042483592, '2026-12-31 09:25:47.380606+00', '2026-12-31 09:25:47.386432+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 66, 1, '2026-12-31 09:25:47.400592+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:47.401795+00', NULL, NULL, '1', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (71, 64, 321766121923, '2026-12-31 09:25:47.380606+00', '2026-12-31 09:25:47.386432+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 66, 1, '2026-12-31 09:25:47.400592+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:47.401795+00', NULL, NULL, '4', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (72, 64, 473020878645, '2026-12-31 09:25:47.380606+00', '2026-12-31 09:25:47.386432+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 66, 1, '2026-12-31 09:25:47.400592+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:47.401795+00', NULL, NULL, '9', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (66, 64, 261131510501, '2026-12-31 09:25:47.339577+00', '2026-12-31 09:25:47.322311+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 64, 1, '2026-12-31 09:25:47.408443+00', '2026-12-31 09:25:47.344199+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"66","coppice.after":"[\"list\"]","coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:47.411184+00', NULL, NULL, '14', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (81, 64, 71040115351, '2026-12-31 09:25:47.489836+00', '2026-12-31 09:25:47.494441+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 67, 1, '2026-12-31 09:25:47.499429+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:47.521785+00', NULL, NULL, '28', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (82, 64, 7242863903, '2026-12-31 09:25:47.489836+00', '2026-12-31 09:25:47.494441+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 67, 1, '2026-12-31 09:25:47.499429+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:47.521785+00', NULL, NULL, '2', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (83, 64, 484035933792, '2026-12-31 09:25:47.489836+00', '2026-12-31 09:25:47.494441+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 67, 1, '2026-12-31 09:25:47.499429+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:47.521785+00', NULL, NULL, '4', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (68, 64, 34166049271, '2026-12-31 09:25:47.411184+00', '2026-12-31 09:25:47.322311+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 67, 1, '2026-12-31 09:25:47.435814+00', '2026-12-31 09:25:47.411511+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true","coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:47.547463+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (73, 63, 453823123220, '2026-12-31 09:25:47.4243+00', '2026-12-31 09:25:47.440044+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 63, 2, '2026-12-31 09:25:47.438305+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","VPoF2ys2ic1G86hda99CD6QR2IthVEr+eJOEJAvQgMcL5EVPQeNkcwNsk1pVAjytJZJgtg7GB5knyj4hJsWMiZVSnq23HHNIiPy+YYK9EpS/KZu2ZKwiCuA9rd+xRWMT0CpITA=="]', '2026-12-31 09:25:47.528798+00', NULL, NULL, '["coppice.encrypted",1,"test","3J+B95UrJiQpNDEvbDbEtU0BOF8Bzc456qrkY/x7kC/sGOvquwUMFz37cwBuztyEQKLP"]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (77, 69, 303780786072, '2026-12-31 09:25:47.435554+00', '2026-12-31 09:25:47.448294+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 69, 2, '2026-12-31 09:25:47.438305+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","ZIdur0VKHmTTOO4XGp07oi40Xwvuw3P6FSYSn0WuqiLPiOOFtdqNHqdwD92Ljk4OvG5zMpiyUOiDM5HZPV5lS73TYKoMagovUgjLAI3714fbGgu9Fo0V/zUoH4fRhCoUgewVT8f/FMRvQiaW"]', '2026-12-31 09:25:47.528798+00', NULL, NULL, '["coppice.encrypted",1,"test","xQdqo6+UvsZNyJKaFGdlos6g2Z/gFKPZuZpkI/c1D0T9Gfny0COS0WPzYa8J2C+qTK+C"]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (67, 64, 826885404248, '2026-12-31 09:25:47.411184+00', '2026-12-31 09:25:47.322311+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 64, 1, '2026-12-31 09:25:47.552878+00', '2026-12-31 09:25:47.411511+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000","coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:47.570024+00', NULL, NULL, '34', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (85, 84, 582851122010, '2026-12-31 09:25:47.55981+00', '2026-12-31 09:25:47.571595+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 84, 2, '2026-12-31 09:25:47.580316+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","mFCoJdIwOTfnf15/2ZC8LRBDT8CseRYSQVSamVl90rZjU2Tv8Utg3rlrxCP4CDpVH5enkLEfZLg7bLDeDVGnawOZiOIC98lGivdLY68rOj7WH4KvnmzvRhxOyAZGDDrYDVOsgRfvz3cZmA=="]', '2026-12-31 09:25:47.594983+00', NULL, NULL, '["coppice.encrypted",1,"test","AHMtVb81UQRv8R6FLIJpAFpCEQv5utWSELRiD4elGsbtnHlmlhU/yBPZWHbM2HZwWAmE"]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (89, 63, 993672072916, '2026-12-31 09:25:47.612159+00', '2026-12-31 09:25:47.613126+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 74, 2, '2026-12-31 09:25:47.628275+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","d9UDLsOHnfvyu+/Inv/3RqLVmgU2jyqthVI3H3tPFLHrG6rSn0tG5DrqaIXWWXw3Mr7JC4ZSBgqawax/pTFq0ieCgP3gCIDtG1iZryzejIg/kBHv531DynYMABLwkUY+ZRCzVTkYmT3yNaFYLKc="]', '2026-12-31 09:25:47.735713+00', NULL, NULL, '["coppice.encrypted",1,"test","yC+J6Qfv+DpyS5nVW8PFY6WeLH3xeecyqUGwVqhPriHAcbCQZwDRW+Gmrx8J"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (90, 63, 383820765626, '2026-12-31 09:25:47.612159+00', '2026-12-31 09:25:47.613126+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 74, 2, '2026-12-31 09:25:47.628275+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","eZcsRuDzjJw0nI7Pik1Mq5yNAbfUCpOngu6zzFNJPUlhkFaiXqsGUnCMSj16yZYAwyTCIP/WTh2FV7hhVQqEgGzCA6jWkNSSOXQO1AMcW3z9jqPCM6kwVQHNonbB4YMf6w6lUS2Y0XBW/j96wds="]', '2026-12-31 09:25:47.735713+00', NULL, NULL, '["coppice.encrypted",1,"test","NgBho6SyZbXK28lzooAQXVLeyVLgwdhqCRe3gXSDa+1n6FJ2h+vX21xWe5gD"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (92, 69, 903204621209, '2026-12-31 09:25:47.614928+00', '2026-12-31 09:25:47.62532+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 78, 2, '2026-12-31 09:25:47.628275+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","DHHZiS6b+rfMmBQ6u4S9K4xuJdvqgwmCG13HImOab3Yv4NMqiCtIBajZi4bHfFob0Kzd7GHLE6GFdmeUwvrAxEPc0N+K9Iy4s70PP6gqM+KolP2LRUmxuOpKwtovS658Y6iihmqFpN3Xo5qxL0Jy70MbZ9Tcwg=="]', '2026-12-31 09:25:47.735713+00', NULL, NULL, '["coppice.encrypted",1,"test","ttGOjzpXrEquZjK2k5vPFpy9O4u5987YO3rNzesM+ERLtL8GGQcliX8R+ZiH"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (91, 63, 338721962206, '2026-12-31 09:25:47.612159+00', '2026-12-31 09:25:47.613126+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 74, 2, '2026-12-31 09:25:47.735713+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","3tbrX/zVRaO0MBPSL1ssN/1nXHAoUiX8MwuqpX1y0alvbws+KamEl638DHkLcXuRuEDfgVTDXq93NrP2PsSdb1X4XSxhCgogy0maro00uKftNHUdDfI8x4MOtZMLD9IPXel2d4LAW5P80utZMbM="]', '2026-12-31 09:25:47.781708+00', NULL, NULL, '["coppice.encrypted",1,"test","B/N+wDxIARk9go1OTJia6SEbsPoGXGhOQAylJtNuo4+Zu71NKn6v1FOhfeZt"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (94, 69, 184797340084, '2026-12-31 09:25:47.614928+00', '2026-12-31 09:25:47.62532+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 78, 2, '2026-12-31 09:25:47.735713+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","l3OoajlCxajO0sxWpW9AAK6Ri6oOFzq+eRKNSAtlKvuAx3JzrywKjtXRN4XSzhEpgSCsYq/6ZrG6HY9rikGep3L7lGWZAp/Qd789qGtXAMqZsBpSuIIcJCQFsgB7XUPSwPfxrvuk6ZchnkhVcbmZf9mUWUgD7A=="]', '2026-12-31 09:25:47.781708+00', NULL, NULL, '["coppice.encrypted",1,"test","iQgo7aUasjDh+Ci7HMnu8hW0eZIGGh7PuWSKTGAyv0K2ka58OUACbukU5Vi0"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (97, 84, 235133262207, '2026-12-31 09:25:47.715379+00', '2026-12-31 09:25:47.716142+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 86, 2, '2026-12-31 09:25:47.742049+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","S5Jf98WxCf+h+tZVQvVstUL8VjqWAXwxHMUKWtS/Q3up2HAaN4/DxQYO8ftbm5GP92KpSzNn/2KoNdqxRG8J4wX7IPkGMxWCTXsUQAdUAdddEj2CAppt3ReWpCTxMddkTM9MjWBf/rA3Dp+GdRmP9lKlMVo="]', '2026-12-31 09:25:47.781708+00', NULL, NULL, '["coppice.encrypted",1,"test","eC3iV9uC3yCnb3hl+6uvS7y0YJZPmCAxexnoZKpj+tERGb5yLabE6uOHv1HU"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (98, 84, 494442358780, '2026-12-31 09:25:47.715379+00', '2026-12-31 09:25:47.716142+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 86, 2, '2026-12-31 09:25:47.742049+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","0nt5TDsPozk1bZZ5lxwMU1v/gMExsm+XL1r189+JD2tfkdLE4/kMX7vu/CLt/FdyniDn48yPCQSEH2VYN/Ij3BAxcxLeqo0fu2igOhVw6GUMhp1LwKhoUiDeMciuF07lCKqy6QIBe1vaoSAxx9CmBSQrKCk="]', '2026-12-31 09:25:47.781708+00', NULL, NULL, '["coppice.encrypted",1,"test","5jywvkP9tbUCOvFVPC5MqTi4TTD3hwGYjMK+lxZJ7UNOgxI/nsN5go6OO7Id"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (100, 96, 92674702671, '2026-12-31 09:25:47.718365+00', '2026-12-31 09:25:47.740869+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 96, 2, '2026-12-31 09:25:47.757074+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","WoRjpmsoWEOUIw4WPJc6yh5QxsVEfpazgWqAoIL1los1imD8+0KckQQZwpqCYz+k24B8L/spwRb341is8MOVvPrpoC+4l0JuOhia04AY6h6VhbpQaMUBj/wX5NzYqSPkIpDt5A=="]', '2026-12-31 09:25:47.781708+00', NULL, NULL, '["coppice.encrypted",1,"test","xMuqYIYHQ9PxLtk+kWRJRXfmht1EAwMjsBJQ+PNXR3//pvnSNJRnMUKKhMACaHzhxRz0"]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (99, 84, 995934579394, '2026-12-31 09:25:47.715379+00', '2026-12-31 09:25:47.716142+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 86, 2, '2026-12-31 09:25:47.781708+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","LcgI+BnpF7XlAaowUSXw7DugLY0x4fFexFw+6H35UpPeyWrVKlAIz/2j2XLYfGYaN9wyhnV9bljU3N63zhm2PRsnmPigc8h3ck8kS6VUshRvDBxiD6zJPqWHmv86aLXhjWBE3RlHHkU2ARO6lVwhLKmxLBQ="]', '2026-12-31 09:25:47.807032+00', NULL, NULL, '["coppice.encrypted",1,"test","AJM6/mV2dl1jPev2O0BbXhUh7l0gf1hPtyjQJfv75/1Anr32TCsNJVBfdzMq"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (74, 63, 920459043019, '2026-12-31 09:25:47.528798+00', '2026-12-31 09:25:47.440044+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 63, 2, '2026-12-31 09:25:47.812799+00', '2026-12-31 09:25:47.543891+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"74","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","PxHi81tUBHDnG6DIuwOBbn70iKxXw/GZLdJjEeEsjUM2LuOghIJFdbSaWzuerIXh3ZTSOR/S8xdYTrnSqAQWlRvRPq/VKaLkqzcT7Ez+iuBqrAfurq7pgRRTNs9+vjz4nPcSTFijAZ4XTDwwNYtcbIhqPzP3kAIkHuLFsMc9JQE5eJZhrhTLAdODLOBvaLJEjt3IEa7aqytLl5f35MU="]', '2026-12-31 09:25:47.844895+00', NULL, NULL, '["coppice.encrypted",1,"test","BHttSyuYN7Wp9wlJWVyjQOiksfO0jUatzZKECTUY1PWPklSxsTaoMGbANOOeNQ=="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (86, 84, 402078308733, '2026-12-31 09:25:47.594983+00', '2026-12-31 09:25:47.571595+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 84, 2, '2026-12-31 09:25:47.812799+00', '2026-12-31 09:25:47.595594+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"86","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","ZzJebInaHfI+QRJOhGuy0PqaSoSZ7ueTKTxpwSym4gusn+VOFUJm8CmZIpuoru7usiUYcxj2OSCDWXifSfcFm5rNdO6wIottZk0Ywxhz1oRdtmeS7bZ2UFGAdEFybiDrJ/HO3GsPc4QSU5RQYWWm83L8P2sipDWERzHS9whTyVGjkftSMPpJ9lvV2Su3N0O5BgfdQK6lihLsTyTsuMk943TMC4w="]', '2026-12-31 09:25:47.888458+00', NULL, NULL, '["coppice.encrypted",1,"test","xSC5NTCrVJZtqHs3qlPIRXi1VjBE0CZRnBHRGKNSaRLq33wrT+85yQXJ/UemnA=="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (104, 96, 670244974224, '2026-12-31 09:25:47.829961+00', '2026-12-31 09:25:47.83394+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 101, 2, '2026-12-31 09:25:47.836052+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","Y6v/N4lILC11zcheDLG/ulC7Dz55vgg+ytqOjKxoFRQqZZ+TW0mG/X20TAqaATrwWLU3wVc4YG78DWm7Lwpme27zRUkV4MA8KVUxbHh5tSJOi00E7qkBcK/SWgkExS/RCq2Z5deHnX/0rI7vNdk="]', '2026-12-31 09:25:47.888458+00', NULL, NULL, '["coppice.encrypted",1,"test","4aHmJ/e3i8HOEcZz5xx07eswdS7NfxrofX4aO8It/PB/m6Aqlj1fKqjAMOYl"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (105, 96, 518451208485, '2026-12-31 09:25:47.829961+00', '2026-12-31 09:25:47.83394+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 101, 2, '2026-12-31 09:25:47.836052+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","OOWxcfEg/NjUfXo0u807c5wWYTCYcx+GrY5stPK7oVyUIEcRsG8bOjc4VYPRdPzkT5+SQrmo1y1gRLE/KhYAgpLW3U+Img/Mmmg03zusGiHXJP2s6vdONACX0V6JBHxsp6LkUVkyrfXUmiV/PuY="]', '2026-12-31 09:25:47.888458+00', NULL, NULL, '["coppice.encrypted",1,"test","v3Umi1GwAyS/2c5ZPvM3vMylUaGsyrlrJwhF4qLFrZNnIcesnOZossqoVXei"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (106, 96, 358891932034, '2026-12-31 09:25:47.829961+00', '2026-12-31 09:25:47.83394+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 101, 2, '2026-12-31 09:25:47.888458+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","h4VXkdAfsDl74gn9KfJ3RSW0YiKwxNMD0e4HmW5yoX6TSNHTNxYDokM2KLS2U/d0xbuDPA9OYWDtOXtphSCy1L8YfSkvjkh34PQBzDd3AbH7jZwH3miCX95fARavYVtkiN1IzzTOrMqDrBlzXsg="]', '2026-12-31 09:25:47.898089+00', NULL, NULL, '["coppice.encrypted",1,"test","srZ8ZQf3VDqsF8v8qhjAO2Yd+O3pVMh56EUPOphfwZfDONb8SuXu4DNi7ujG"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (101, 96, 38304140577, '2026-12-31 09:25:47.781708+00', '2026-12-31 09:25:47.740869+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 96, 2, '2026-12-31 09:25:47.913193+00', '2026-12-31 09:25:47.78847+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"101","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","Uk66LerAw7JUIMgTB4C1wW+RzGxAtlUOFyTCXxrSDRvsRKqSyqo6zfzWpf8E7jx02AnUtLGbUSR0Ao67zZgwI694Ew5ozgyOZAvqyMriWp0s8ncM8FTVGmmsxWJjF1fkKWnbMjyadZO5iyDeaLiSdKZ3iGr49/s7DlsQMA6pKb/DyRwn0zbVoA78HFAtkRUK7d+UDQ4T84Y+gVuvPs0="]', '2026-12-31 09:25:47.921909+00', NULL, NULL, '["coppice.encrypted",1,"test","nP3mp88susE/PrbNEKG4Ogwp/ffL2c1dVArr/ml01T114WHPDbsqzTB3EQq2zw=="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (76, 63, 617034933516, '2026-12-31 09:25:47.844895+00', '2026-12-31 09:25:47.440044+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.spread', 'wait', 'retry', 75, 2, '2026-12-31 09:25:47.883851+00', '2026-12-31 09:25:47.853111+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","igSOIizCIry0Nxqn7dU0yC8x/cF2uzz8YCshXIxYXM5PGsJMulNjjmA2+hp8UaEnO4wv/PFvJNSDfE8qZ1sdWmfBzQTD7Un29SQ+coln/M8K/M+JMEA9wD4l0BcVHOJuMTB4CMbamwJo78c1rfPZqlviRJfRxxOYC37wXuVPFJACZC5/zkRAa0zR4iJk0gHNCXvTOh8XpDS6fHvJZQ=="]', '2026-12-31 09:25:47.967596+00', NULL, NULL, NULL, false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (107, 63, 656721462450, '2026-12-31 09:25:47.952763+00', '2026-12-31 09:25:47.962634+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 75, 2, '2026-12-31 09:25:47.970433+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","jXMYaww+JoYt2vrjHVl83MF57YK1iZhkLVT00m3FlvRh9GQ+8N+y9jW4sBtAkcoviTIaE9DEyKzUYdVafpEiEkMtKb2LZD2B+OAAa36fIpC9rKDwFe3ctw0U37wACqady1p1jDKlIKOJGLQZRI2t"]', '2026-12-31 09:25:47.982821+00', NULL, NULL, '["coppice.encrypted",1,"test","E35V+Qv9/fRt/xunQw9P4G2VRSpR21IltbcxYogYWkCxYERe9g9GtNrO1KFZoQ=="]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (108, 63, 841694969029, '2026-12-31 09:25:47.952763+00', '2026-12-31 09:25:47.962634+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 75, 2, '2026-12-31 09:25:47.970433+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","Z9QOUYvrnVlabE7B58I5OJgEEYRlXdNl0/I1qyXTfQZeOO0x2L5H1JXkfm2YH80x37V9nb0+K05OdqxIvn9jbA7qDRDEfwQXl/utJTkv6LxoMScjsoAU3V1d8ZaQQBacp715+rmtoqQs6yVG2co="]', '2026-12-31 09:25:47.982821+00', NULL, NULL, '["coppice.encrypted",1,"test","vqlIaPrco8XtNQiTwH3tmLvRu0UiQ1wvKKe4Kql6ufbOfS76uNCytY3NyqjM"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (109, 63, 52198439078, '2026-12-31 09:25:47.952763+00', '2026-12-31 09:25:47.962634+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 75, 2, '2026-12-31 09:25:47.982821+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","gfJkC0PJE82xncAk0mAo+yswVdZIxiCvpfOVekcUgAgxBJIdrsdkvyyEhHnbNPPSaaKxgQObyx4U5IKjthEjgCIh787mQKbQuhoMwGL+KoG6lEAeSDY9YRcJjRhzV9kH12N61P1RZczA556qVxU="]', '2026-12-31 09:25:47.993201+00', NULL, NULL, '["coppice.encrypted",1,"test","ldTyeeqLCJlY9QZfTFzAuP/Tx9nJUMBKy0MHcC8YXv7s1sOgpx4ONM2MKqnD"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (103, 96, 463274783149, '2026-12-31 09:25:47.921909+00', '2026-12-31 09:25:47.740869+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.spread', 'wait', 'retry', 102, 2, '2026-12-31 09:25:47.943371+00', '2026-12-31 09:25:47.922219+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","g/kY+LRCLkPdLeUAW/Ad0m0P/26nGXXKkh6zwlgcuBANIPVOIkqNMrK+boIiZd1C3mrVtP0MFibQ+qVucXJyFEhJa3qtlnP1UFG2IdcT7bRFmIiyKxrPOXpF6zsMkcVDDVlZhqGgOycFI0GgYv1n5nBFw2QcnpVGz1Lm3prPVqx86wMFwcMt6o4grcx1Et3KXieI5SAK4DXkukLlkQ=="]', '2026-12-31 09:25:48.078249+00', NULL, NULL, NULL, false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (110, 96, 22993877256, '2026-12-31 09:25:48.052302+00', '2026-12-31 09:25:48.069515+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 102, 2, '2026-12-31 09:25:48.022107+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","WU4ieBYTtiuvwbrlJA7itg2lQtm6fgayjengfTeGUVlQl+qZv9wsjLZw/nozGODPY8W/BLXtpYGDIhK0100OBRpuon6jT65QID3oNIYEQSkif+RLmc5McC1prUW16DE7i2UuXXDzFjRynyFIYCQ6"]', '2026-12-31 09:25:48.111497+00', NULL, NULL, '["coppice.encrypted",1,"test","2cISQEnbsbHKSyeFosqkUFkFdOV7vJ8OD/gCxXMFzD6HhmZb1Y/p9+Rzkiq6eQ=="]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (111, 96, 462778356226, '2026-12-31 09:25:48.052302+00', '2026-12-31 09:25:48.069515+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 102, 2, '2026-12-31 09:25:48.022107+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","HxXcZXcJdKxkuDdFr5vbHXPvUzQqM14QPE5cxpqKOFR9GaFzOgAENMh3N3/Hd4zT6HJUmJ420VH11UMwPCXjnYcYBabWhTgstSNYCmriH3ACiJsAfjdjvdGeOKlkubwRpoHDZHScu/rxAUi7EDs="]', '2026-12-31 09:25:48.111497+00', NULL, NULL, '["coppice.encrypted",1,"test","83U9N+z3bNwgS1mW1sf13roKdacv2RFGQ4rEEG0tgyAiXo3YwgfOqlmPpsge"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (75, 63, 568077888262, '2026-12-31 09:25:47.844895+00', '2026-12-31 09:25:47.440044+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.total', 'wait', 'retry', 63, 2, '2026-12-31 09:25:48.022107+00', '2026-12-31 09:25:47.853111+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","r9WlT8DSTtmpvCiWCm9KD5drehaoSGbvHpdjMZYcMaRyD4aSXHjtGTNZIZ3PC++YR4QKYRvtqNapDSX1eLg907jX4nnvkmt2vrdPl6tbQJxttt4SSmpilqnNgFaOwNdVggdWPA=="]', '2026-12-31 09:25:48.124389+00', NULL, NULL, '["coppice.encrypted",1,"test","zXjh4wUkSasm0Ers0cp/2G+Ta4EBYqN5dmzwHf/2CPuhcZuFKIwy5hiJFTdkJQ=="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (112, 96, 6741497752, '2026-12-31 09:25:48.052302+00', '2026-12-31 09:25:48.069515+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 102, 2, '2026-12-31 09:25:48.111497+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","A38n556C+tGrm6mOH+E6zPig3SzxnvmHvo6ZuguqntUDhwFHBlR1P1RJQr3X1AQ/eWsydV/TWyd/SvB3daaRBzNM9s3Aq01onOMhQcC20vofXCz5OzLNIIMvBbUQ/mg5gThPp7ydJCdIOO3RmNo="]', '2026-12-31 09:25:48.158274+00', NULL, NULL, '["coppice.encrypted",1,"test","DxJ0lfQ7eU5M46EjPgWpHJ/PAsc7U3yDSJx2xqdK47aIo4p06tPemRy79tWm"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (119, 96, 211775155357, '2026-12-31 09:25:48.44661+00', '2026-12-31 09:25:48.461781+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'completed', 'encrypted', 'coppice.signal', 'wait', 'retry', 96, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-28 09:25:48.461781+00', NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","GHV3kJh8aNW8CECWfmmx3TZvl4RTXaPmR2t2LSP0ozA9n8G8b63+lDeLlE59uQ=="]', '2026-12-31 09:25:48.48208+00', NULL, NULL, '["coppice.encrypted",1,"test","/zkGZ3sBmE2JIXD88go6bHfIOAH0tnUMDQaB0vQ7J4o7fuR9Gij8pSP3+0vY/dI="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (120, 96, 963432815518, '2026-12-31 09:25:48.548379+00', '2026-12-31 09:25:48.556489+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.publish', 'wait', 'retry', 96, 2, '2026-12-31 09:25:48.558437+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'publish', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","28jkt1luPNRO5TpQnKZq+St1y1AHbvViWHXDz64FOgIyz+zVc9wT3wNQ4SENvAPMiDqGwneyIR6hU8VUMIBLhG/YqgddV/IES+7VH1wZdiL6QRrf2AyigdA2VQjQd3EQwOFOBXcqgC684/UeHgDvncoWJQ3Gsq0zQnRwnRCEH0tH8BNnpOuJ"]', '2026-12-31 09:25:48.562756+00', NULL, NULL, '["coppice.encrypted",1,"test","8gcXRuJS/I2izoNe+ldVNMf+Hd7U9wLTLNIZFsGQ85ApwF7J3f89R2K7unpHmsg="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (141, 137, 694203583414, '2026-12-31 09:25:50.355148+00', '2026-12-31 09:25:50.284567+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.spread', 'wait', 'retry', 140, 2, '2026-12-31 09:25:50.378025+00', '2026-12-31 09:25:50.355427+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true","coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","o+Z6lw6bCY3Gsj85ZUp0aiaaT9cb2OF1ysX0ST1UrkPf1mSmiMXS6Qh714xtCKevFyfwLIx7smKPAPZ0XyH+bPdPiKAYkHJFNQcM3vyoOLVqklSDi+L8FR/TQDDCR0JaVOH3QAfR31Vqzybl7bvOYv+fbFOCVnPZ8WfRo4jBIYx24vdT2AHbXamIAqaVoxGv/ZA9X76NIfJzmVZJsw=="]', '2026-12-31 09:25:50.443706+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (146, 137, 867421793565, '2026-12-31 09:25:50.422965+00', '2026-12-31 09:25:50.425051+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 140, 2, '2026-12-31 09:25:50.431843+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","2DMvDW3stXd/W/7hHNlzaqg4ksiE/pXUfOngPsVAdCjKZvOOMLg9ZvDh1BWZ735sttglyMGw1r95lFZK42ql7Z3xai3f/SIIjD/lO44yWod5sjJND8nze/ZXmzrNRI+psIngqRX22mDwP4FDZ6Di"]', '2026-12-31 09:25:50.443706+00', NULL, NULL, '["coppice.encrypted",1,"test","xtnqdxnWFMz8CQ/lldf6+wHD0jYmz4AiChMtp/zK3sTXcDTM4P5+MB13XcYjxA=="]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (147, 137, 421674790799, '2026-12-31 09:25:50.422965+00', '2026-12-31 09:25:50.425051+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 140, 2, '2026-12-31 09:25:50.431843+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","AUg2fb9xegglrY60PhnmpfJFat+KKlFs5KaJR+uc+De+sIjHlNV27IPV/tlAM6BryqmCWVbxzFck+3C1vdQqFnLI7TpYGAsyfvquB8D+nl19+gQunTYoYP4Z/34x5cQ0eGYTFKzVTB9JCblpHZA="]', '2026-12-31 09:25:50.443706+00', NULL, NULL, '["coppice.encrypted",1,"test","3cC4bsdb8LszR1/KZV+ygK1GDIeMlY3fMMifI89qRPULluWQ+qjvHjJ7MI62"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (148, 137, 22122103893, '2026-12-31 09:25:50.422965+00', '2026-12-31 09:25:50.425051+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 140, 2, '2026-12-31 09:25:50.431843+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","LzVJ8VjlDiQBFO9z0NtflS6zWXQLiZltlCH+eo12HEAIViax1ImGPT/wmVrAX+zXA0zz/pXUoOK5PjNq5Naa1z5MjF3Mkm/cy19w4pnHzjdjQ4mMWyDQIUwPeM/316a+l0vyrawx0pDAqbE1ImY="]', '2026-12-31 09:25:50.443706+00', NULL, NULL, '["coppice.encrypted",1,"test","LPc+uG4XE+mmFYbzaxM+C82GEYCaJ76m1R4FUVOVSXjNs1y6zzGaS75SjBnF"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (102, 96, 793009171807, '2026-12-31 09:25:47.921909+00', '2026-12-31 09:25:47.740869+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.total', 'wait', 'retry', 96, 2, '2026-12-31 09:25:48.267661+00', '2026-12-31 09:25:47.922219+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","AOxWTrzMxWlO53C+SVErsCGgxhqSklg3hSayujr9/n7o4+84FS9mxwxRqmSBSLIar6IV2Gd/XlEmXip7KHswWz5Wsuito+YlivnLVlnyzPIv7oUZHDnRWShKnbUwROvZzGTxqg=="]', '2026-12-31 09:25:48.374157+00', NULL, NULL, '["coppice.encrypted",1,"test","St4BSV1kKRdvCI/BlX1wJMVqpFm3kxltBqzyhx+8i0g09ZKn6wJlMcJP4/I/MA=="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (96, 96, 84362874332, '2026-12-31 09:25:47.673061+00', '2026-12-31 09:25:47.673825+00', 0, 5, 0, 0, 0, 1, 10, 0, 0, 3, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report', 'wait', 'retry', NULL, 2, '2026-12-31 09:25:48.583996+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.8, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.fanned_out":"96","coppice.on_missing":"cancel"}', '["coppice.encrypted",1,"test","egE3XO58B4qvP77rN9bdupXCE2RhWuNOFwuG7SS+iwNUb6/mil49PxMcRiVkNq4ptXznhJHw2eQBukDK+vGRGOiYTrpacui2Ea5LnRMoBilTVyusy4YDg77pd3/RM+vpF6ulfK03F3uKW9gncIacycNHKZVlF3RKlmoCszQyOOEe8+hIzOCl3MaKS9/MOuXtPe/bsBiGtN5StlOqDAVZNgr93yu9guuApfmbdPEwt6pAen62xQdY5qhzqC03"]', '["coppice.encrypted",1,"test","egE3XO58B4qvP77rN9bdupXCE2RhWuNOFwuG7SS+iwNUb6/mil49PxMcRiVkNq4ptXznhJHw2eQBukDK+vGRGOiYTrpacui2Ea5LnRMoBilTVyusy4YDg77pd3/RM+vpF6ulfK03F3uKW9gncIacycNHKZVlF3RKlmoCszQyOOEe8+hIzOCl3MaKS9/MOuXtPe/bsBiGtN5StlOqDAVZNgr93yu9guuApfmbdPEwt6pAen62xQdY5qhzqC03"]', NULL, '["coppice.encrypted",1,"test","MOo9aFrgBM0Jjw2A3ANtaCZbW1G1zkl6DY5892BhEQXjSHbP/NR9kYJeRvCi0Y0FiEOkdwBBBappSpwtBIb9UWkv"]', '2026-12-31 09:25:48.605577+00', NULL, NULL, '["coppice.encrypted",1,"test","IliPNnsflP+9/qtZj6tABNdsWDsyMPhZ82mT33XBlVLIYUBwFEBWYAE57aiB4qI="]', false, 2, 0, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (122, 121, 579155403757, '2026-12-31 09:25:48.614428+00', '2026-12-31 09:25:48.615099+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 121, 2, '2026-12-31 09:25:48.616291+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","ZbkJgBEKss1wtHNddd5mz/5KhaNu2E/J0MnK8JxGJGvZFj8kQpT0TK3wtfj799yE6fmas+Xooa53NCrokAw79DT0RpZTDtTjjf/hphyJNQCapIMYWkFEhUwROyooE2YNjB01AZx1B29LA/M="]', '2026-12-31 09:25:48.641523+00', NULL, NULL, '["coppice.encrypted",1,"test","GIYr1Ztm2nH3wMEOeAX6/Mf6ihn7NPfjAIeLK9n6uMBcf6zAQzt5xpGMBI6AGyevAH0Q"]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (126, 121, 922055146399, '2026-12-31 09:25:48.717747+00', '2026-12-31 09:25:48.722228+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 123, 2, '2026-12-31 09:25:48.725685+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","CgcoiAvGvqkpnQmJG2rH2qFGIXmL30Rr76RmnRHqcIHCKLKlJpez6NiTmsZiAu3O3RbVKLF/N+DFcZCv6sVPCS3de92/1Wbjec4hWFI+KPMgOjXLPS5IAUFKdcdTlX8JBtsejW5UGJon7FRDmTP8tYhktQYU"]', '2026-12-31 09:25:48.734763+00', NULL, NULL, '["coppice.encrypted",1,"test","X98az4gg3/KQ80i9UV7h4sH40SKt1UhJLEWlXFmgmvlM1EofliVLStXpANnp"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (127, 121, 475008594564, '2026-12-31 09:25:48.717747+00', '2026-12-31 09:25:48.722228+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 123, 2, '2026-12-31 09:25:48.725685+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","BgsukHYf+0tpPfrzwEbCpIok0zibrXZxQpQBHsRe1t7ReWBzeEN+oeCJwruC9j2FVlSvliYxMYKNLJeYhnaT8Isk9+g8GcbqDqiAZRw3S9pnwxHpBbfWWwD07rfOJde+1UkBZcNmNKn9nY9ljFvo/stdt14C"]', '2026-12-31 09:25:48.734763+00', NULL, NULL, '["coppice.encrypted",1,"test","/TqzBt/t/EnxuTbQfyZYseUIN4jlmUSbYldAwt+sYjWgg6C4BUj0mQzqmdX4"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (128, 121, 704992477618, '2026-12-31 09:25:48.717747+00', '2026-12-31 09:25:48.722228+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 123, 2, '2026-12-31 09:25:48.734763+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","AD84+quPoq3M+FykAjSFqcYVb7WybyBjR7SacPIgeSHAWwpJ2z9WIQypPP7Ju1Hrf/1PCmnZprD0EAXJsYxxEYGWbEphf8mlwXxRy1wDozBMHrKz8KzXys+Skl5jddcxr7FTBE/ddaOErbLYq+qtbpY9Z3Wx"]', '2026-12-31 09:25:48.745454+00', NULL, NULL, '["coppice.encrypted",1,"test","W1YIpUKgt7RxzaFGrhevbi1WhCFZmfe0wPIxFfK3xUSWa7qR3bgGNrd2PQyE"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (123, 121, 867980344257, '2026-12-31 09:25:48.641523+00', '2026-12-31 09:25:48.615099+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 121, 2, '2026-12-31 09:25:48.747198+00', '2026-12-31 09:25:48.642139+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"123","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","Y8VKd3T1WyIIuf1STzVoi7uSIm985EN838i42wjFBUfk+YRNHOmbSsEggfjVk5Bzo4OWYeul+5vKIZFrX6F67zmOk48c4yUes8l1uXXxJtqE1DtHPcT4Qv7nhq+GQhJZ0OCV40ILh3eeIuTSvcjR0BkobaD1j4z7S182cIM4wWCU7rXZtsyrbd+2iC3MOg6YrmLTsI9feVE5EJnqmvTtVLBrv6Zi"]', '2026-12-31 09:25:48.756353+00', NULL, NULL, '["coppice.encrypted",1,"test","td0DMvz3GzmvTW/Qo4FLtKQsAx058iVtsF2NWABQW0U7Z57P/C4/IH+DpZjOlg=="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (125, 121, 170113459767, '2026-12-31 09:25:48.756353+00', '2026-12-31 09:25:48.615099+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.spread', 'wait', 'retry', 124, 2, '2026-12-31 09:25:48.782169+00', '2026-12-31 09:25:48.75659+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","wW8qso8Aoj5HGGEYjKHJByUREli1CdqN02SPce4MKy/AtmUhHBbo1DjGEXBDD3vibFc/e5ILfY+Co+hBh5ZhU64uFXmgvdsrWN6SbOWiIYQi+HoWUR7l4WjMG74jG/mFf/HkKj1TiBqUrAaxh0AYiaadgGzuKaKjT7MW2TKbQLHvvC9/kpS4PBean+1ENkEUZH7JOWa5+yqwKB+5G+LKuERAt4I="]', '2026-12-31 09:25:48.814609+00', NULL, NULL, NULL, false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (129, 121, 863603988491, '2026-12-31 09:25:48.802598+00', '2026-12-31 09:25:48.805924+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 124, 2, '2026-12-31 09:25:48.811588+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","h7lMjYReieMQw4lF6rKED2EOHdy2sO5kJLGl/8gX+75SXJc3lt0HNmyA3pfgXBHUdXf8q6TRKSeucvpyVDWve/LrvBmQRF11OPmj/Bhg11bO5bgxeaVhzkmDKx7jnY8UI8b+5zS3qCLpDPUkNYtu8wfKEsxMBA=="]', '2026-12-31 09:25:48.828333+00', NULL, NULL, '["coppice.encrypted",1,"test","UtXJ05o96F2EJa0C4NqzcjOae2aP6VpQN4NT8CPb2sFh6346zLkobzYXRzQdaA=="]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (130, 121, 897917529068, '2026-12-31 09:25:48.802598+00', '2026-12-31 09:25:48.805924+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 124, 2, '2026-12-31 09:25:48.822+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","F2Ymb/DO5av13n2Vq+ww6Ck/TlnONVAYZND0jdKDAyHVWd0ptvibcmx5Oe+nrISilwuwAGBKl63cJeehSt3ngPvRuh/wrL+YsI3l3E1fBNl8vjN1KUiLPydrFUkgzEqyK8UICvklGQ7w734mVJtT7vzYz4df"]', '2026-12-31 09:25:48.828333+00', NULL, NULL, '["coppice.encrypted",1,"test","79D0vLbz477EXpIN9ZMNs6elIZ3q6uytOXj3JblAEcLYoZklVFglWb2WXXAj"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (131, 121, 799146646743, '2026-12-31 09:25:48.802598+00', '2026-12-31 09:25:48.805924+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 124, 2, '2026-12-31 09:25:48.828333+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","lEQItLpxqu7tTu/OrxwknQJlcdpoyNr6zktCyy2LymmzUUXG+gaq5WVFW9vhQnpnPwMTK6pP0YFezI3WDklW0cfKbKXAu4asLq94y4z/LbRhaOfW4U1fMygHCzVxRD9KetcuJ36BW6s7Dkl8+3gf7HLm+1st"]', '2026-12-31 09:25:48.835831+00', NULL, NULL, '["coppice.encrypted",1,"test","il/g8IlwDswiKCqC87dNfnX958qFJ4l0lh8ngbxlGOTap9CmRgmVkGAxn55A"]', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (124, 121, 69657776263, '2026-12-31 09:25:48.756353+00', '2026-12-31 09:25:48.615099+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.total', 'wait', 'retry', 121, 2, '2026-12-31 09:25:48.842454+00', '2026-12-31 09:25:48.75659+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","Pq5lDCWrci2H+vHrnYCpwRNTonDlfmg+ajeMenh018/EkRdrAwJATjn0dfPCw5qUg8vwSuF+HxiXhjQFjonqp9SSqQBUXAyYENds3fTsVzFwjjwRH9FwI2vVcivaYPwl842gC2P+k27cQYw="]', '2026-12-31 09:25:48.847792+00', NULL, NULL, '["coppice.encrypted",1,"test","aK4VxxLokYRfKjzP2SmypDWmhwk1EVV6DUFjWH3+74ZMaZ/SZSUW6EW6enkhJw=="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (132, 121, 875764842288, '2026-12-31 09:25:48.859195+00', '2026-12-31 09:25:48.863159+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'completed', 'encrypted', 'coppice.signal', 'wait', 'retry', 121, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-28 09:25:48.863159+00', NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","6ZDyCS0lylqCee8sVp9kZzUZ/qNjbAxuHjgqGR66P9yIxjhMt98MK1E6qjdBmQ=="]', '2026-12-31 09:25:48.871109+00', NULL, NULL, '["coppice.encrypted",1,"test","IHbcE0mNdF2rxsnp8vT51tcdUaFirNvj82zH6uq/mO0ORzdd+SG8jvHDUUyknGo="]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (135, 134, 344925829595, '2026-12-31 09:25:48.96725+00', '2026-12-31 09:25:48.975717+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'item', 'wait', 'retry', 134, 2, '2026-12-31 09:25:48.998336+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","Y8BAESvXhfO5ZUbsFozo1YePl5TorxRnxNm7gHFO3AYImXGSC1V8C4dtT6dtFPX+W9w4AHR8QQ=="]', '2026-12-31 09:25:49.015224+00', NULL, NULL, '["coppice.encrypted",1,"test","IQbF7qXwaWV/qiu/7vAx8oV7ZdTYOp9iQgrpMvhGOzQpTwnJvyTq5PSRYyeU"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (138, 137, 639686264963, '2026-12-31 09:25:50.284115+00', '2026-12-31 09:25:50.284567+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 137, 2, '2026-12-31 09:25:50.292312+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","vQ1wAaHkKsaXmomiTzm7z3rF7dSrL3frgoqFAYdCg/B1eM25lUfsdtkG447+9sRld9uM4IEaq578aOqtYzTKQhR6hQzs2PXL1/YawJHnu8bO5LpQ5JrfHVAEgyDbOVdxRNdWfw=="]', '2026-12-31 09:25:50.303639+00', NULL, NULL, '["coppice.encrypted",1,"test","we0XtVlhsT04+eyS+cqFf4yF1BavLpFqBnnEvSp8T3IchIqY0xp612vuIpy/dcO+I1j3"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (142, 137, 356874548288, '2026-12-31 09:25:50.331565+00', '2026-12-31 09:25:50.334659+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 139, 2, '2026-12-31 09:25:50.338993+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","sg7sgXVZpSBVv59MonQ7d8+AuBufF45a8JUPJ7WNiv75ZMkUvb0v8T/eoE0lkpIHP7IMMLzL1fJOHfe4F0XzPquHajt2gnNRpDegfd+fA5PYiyxg2z7EnWSxMhVqhGDQuCYMJ/G0bFqMCeloCwg="]', '2026-12-31 09:25:50.34784+00', NULL, NULL, '["coppice.encrypted",1,"test","2HZilT128Xf8ABSIibljfqTp42yJnb0IERuBS9bjDftwTB5ZE1C5RvHjU0n9"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (143, 137, 306087739584, '2026-12-31 09:25:50.331565+00', '2026-12-31 09:25:50.334659+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 139, 2, '2026-12-31 09:25:50.338993+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","BO2YNX9uwuXZ9G4o05Qi6cPkrhLFxGGIq8+G18fmXSqknwKcHA5cyQjrGVWJYPU0OW7xBmZhWcLlsMkEeGTxvWMVz7EoV135dMOrRRZqp7uo964/6fzHaQJm77dWVzKPApb1hknheHuqdZHRlbI="]', '2026-12-31 09:25:50.34784+00', NULL, NULL, '["coppice.encrypted",1,"test","1Wlbx+tgV1hNlkenlV+XtdPDrEmt4fSXyKN2THw/PPTjWyeDIu98lzsAUMcN"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (144, 137, 724973514878, '2026-12-31 09:25:50.331565+00', '2026-12-31 09:25:50.334659+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 139, 2, '2026-12-31 09:25:50.338993+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","TWVo69HY68/FHKt/Hz6w7fGSe6JcpCk2jw5+yC9sLJxwCtxu4hVruof5SIKD0hu3RfQ/364sfCrQgIamNHgWAIMWlqoK0tSzF2WaVzA313X5J2r0vbr8q15usq+ftOVFOMmmGzTph7dGjJhip9U="]', '2026-12-31 09:25:50.34784+00', NULL, NULL, '["coppice.encrypted",1,"test","zzseaeQq2bJNvSKO/TTR18K2irRORH65SQelf5M8lDNTQiCUau8ljWj6u3Db"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (139, 137, 37857942668, '2026-12-31 09:25:50.303639+00', '2026-12-31 09:25:50.284567+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 137, 2, '2026-12-31 09:25:50.350108+00', '2026-12-31 09:25:50.311189+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"139","coppice.after":"[\"list\"]","coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","8hZaFFhRQzZtC3hJSbasf9JW0bvdQMyuCai8CKdPekDv0XlU7h0HGc31yEqq1nYGXAtKQPQ4d6n+HAHHyRRbMBXN6eHPhj6lMr9Y66NvB1pG/sISJeafSlCW8Ci4ss3JiI03XntxpzUBlTIhirGQTpU6SfZWdItFawFFvamGCVtpOmGmctGWA72XvsBCweI/INO3ef6o404T8vV3AgE="]', '2026-12-31 09:25:50.355148+00', NULL, NULL, '["coppice.encrypted",1,"test","4fpPxBL5sRmRRmA1nnxCKjErfN4Acb7MJICpGc3Q6kbm9BPaKlX7kWvERR21Mw=="]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (140, 137, 278354599173, '2026-12-31 09:25:50.355148+00', '2026-12-31 09:25:50.284567+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.total', 'wait', 'retry', 137, 2, '2026-12-31 09:25:50.462345+00', '2026-12-31 09:25:50.355427+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000","coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","ByKq4KWfQuc4Twb86uWEC2lpPauR6bM0D09HPg/AmTMIpWb0oUeEcSJ40z4M5IOzS7f68Kegsn1L6ULFhXB/mrC7SbsAvUFp1iHzQuD5i5ue73QRsdq2YtpPtpy71YfwXUZJMw=="]', '2026-12-31 09:25:50.47513+00', NULL, NULL, '["coppice.encrypted",1,"test","wMbWmdcn9mCWeiVZ3jTyW/XYvuUIB9M42DqoSGBh4yRhFJhhv/xe+LhbA0o1oA=="]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (149, 145, 103352007982, '2026-12-31 09:25:50.440283+00', '2026-12-31 09:25:50.440746+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 145, 1, '2026-12-31 09:25:50.450549+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"square 3"},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.455115+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (168, 153, 983402127647, '2026-12-31 09:25:50.682925+00', '2026-12-31 09:25:50.683648+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 156, 1, '2026-12-31 09:25:50.693096+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"sum","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.740679+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (169, 153, 979264293313, '2026-12-31 09:25:50.682925+00', '2026-12-31 09:25:50.683648+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 156, 1, '2026-12-31 09:25:50.693096+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"sum","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.740679+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (171, 163, 453309597998, '2026-12-31 09:25:50.683133+00', '2026-12-31 09:25:50.683761+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 163, 1, '2026-12-31 09:25:50.693096+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.740679+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (170, 153, 494737735254, '2026-12-31 09:25:50.682925+00', '2026-12-31 09:25:50.683648+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 156, 1, '2026-12-31 09:25:50.740679+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"sum","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.751346+00', NULL, NULL, '9', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (194, 193, 535839479542, '2026-12-31 09:25:51.371886+00', '2026-12-31 09:25:51.373696+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 193, 1, '2026-12-31 09:25:51.374979+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:51.391483+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (195, 193, 397444122348, '2026-12-31 09:25:51.391483+00', '2026-12-31 09:25:51.373696+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 193, 1, '2026-12-31 09:25:51.466038+00', '2026-12-31 09:25:51.391898+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"195","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:51.478439+00', NULL, NULL, '14', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (164, 159, 81274519556, '2026-12-31 09:25:50.637465+00', '2026-12-31 09:25:50.640664+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 159, 1, '2026-12-31 09:25:50.648761+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"spread","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.677173+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (175, 159, 883096380405, '2026-12-31 09:25:50.744671+00', '2026-12-31 09:25:50.751848+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 165, 1, '2026-12-31 09:25:50.758416+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"spread","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.769175+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (176, 159, 681369933867, '2026-12-31 09:25:50.744671+00', '2026-12-31 09:25:50.751848+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 165, 1, '2026-12-31 09:25:50.758416+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"spread","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.769175+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (177, 159, 258506402963, '2026-12-31 09:25:50.744671+00', '2026-12-31 09:25:50.751848+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 165, 1, '2026-12-31 09:25:50.769175+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"spread","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.777071+00', NULL, NULL, '9', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (165, 159, 840314774555, '2026-12-31 09:25:50.677173+00', '2026-12-31 09:25:50.640664+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 159, 1, '2026-12-31 09:25:50.779041+00', '2026-12-31 09:25:50.680159+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"165","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"spread","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:50.799352+00', NULL, NULL, '14', false, 2, 1, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (178, 163, 659209504787, '2026-12-31 09:25:50.77024+00', '2026-12-31 09:25:50.774051+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 172, 1, '2026-12-31 09:25:50.779041+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.799352+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (179, 163, 777969647700, '2026-12-31 09:25:50.77024+00', '2026-12-31 09:25:50.774051+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 172, 1, '2026-12-31 09:25:50.779041+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.799352+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (180, 163, 881913377685, '2026-12-31 09:25:50.77024+00', '2026-12-31 09:25:50.774051+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 172, 1, '2026-12-31 09:25:50.799352+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.830824+00', NULL, NULL, '9', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (205, 193, 642924391204, '2026-12-31 09:25:51.557251+00', '2026-12-31 09:25:51.561508+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 196, 1, '2026-12-31 09:25:51.603864+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:51.645024+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (174, 163, 386507620415, '2026-12-31 09:25:50.848663+00', '2026-12-31 09:25:50.683761+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 173, 1, '2026-12-31 09:25:50.843327+00', '2026-12-31 09:25:50.848907+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:50.938371+00', NULL, NULL, NULL, false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (186, 163, 550178233476, '2026-12-31 09:25:50.93037+00', '2026-12-31 09:25:50.932013+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 173, 1, '2026-12-31 09:25:50.934335+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.944061+00', NULL, NULL, '28', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (188, 163, 95259740060, '2026-12-31 09:25:50.93037+00', '2026-12-31 09:25:50.932013+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 173, 1, '2026-12-31 09:25:50.945902+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:50.953411+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (198, 193, 600526728524, '2026-12-31 09:25:51.40591+00', '2026-12-31 09:25:51.4066+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 195, 1, '2026-12-31 09:25:51.411785+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:51.431325+00', NULL, NULL, '1', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (199, 193, 815014147852, '2026-12-31 09:25:51.40591+00', '2026-12-31 09:25:51.4066+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 195, 1, '2026-12-31 09:25:51.411785+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:51.431325+00', NULL, NULL, '4', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (200, 193, 304405789167, '2026-12-31 09:25:51.40591+00', '2026-12-31 09:25:51.4066+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 195, 1, '2026-12-31 09:25:51.431325+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:51.449012+00', NULL, NULL, '9', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (197, 193, 822340721535, '2026-12-31 09:25:51.478439+00', '2026-12-31 09:25:51.373696+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 196, 1, '2026-12-31 09:25:51.504272+00', '2026-12-31 09:25:51.478776+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', '2026-12-31 09:25:51.586408+00', NULL, NULL, NULL, false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (203, 193, 438441596509, '2026-12-31 09:25:51.557251+00', '2026-12-31 09:25:51.561508+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 196, 1, '2026-12-31 09:25:51.574282+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:51.603864+00', NULL, NULL, '28', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (204, 193, 237683238597, '2026-12-31 09:25:51.557251+00', '2026-12-31 09:25:51.561508+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 196, 1, '2026-12-31 09:25:51.586408+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:51.63742+00', NULL, NULL, '2', false, 2, 2, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (196, 193, 495649082040, '2026-12-31 09:25:51.478439+00', '2026-12-31 09:25:51.373696+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 193, 1, '2026-12-31 09:25:51.64726+00', '2026-12-31 09:25:51.478776+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"64d51b9d4d72"}', '2026-12-31 09:25:51.662039+00', NULL, NULL, '34', false, 2, 1, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: history_20270101; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270102; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270103; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270104; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270105; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270106; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270107; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_default; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_parts; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.history_parts VALUES ('2026-12-31 09:55:46.121814+00', NULL, 0, false, 'history_20261231');
INSERT INTO coppice.history_parts VALUES ('2026-12-31 09:55:46.158446+00', NULL, 0, false, 'history_default');


--
-- Data for Name: idempotency_keys; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\xcde8c171d118ac11056c77a651eb5b8b776f8487373528aaf25b04653de00856', '\xcde8c171d118ac11056c77a651eb5b8b776f8487373528aaf25b04653de00856', '{"tree":55}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\x5ccb3a90ded808388ebb2e0caec45903051e6700f018c8b7db27fc4dc3af059d', '\x5ccb3a90ded808388ebb2e0caec45903051e6700f018c8b7db27fc4dc3af059d', '{"tree":55,"inserted":true}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\x174f2e62d98b13f51aafa517fb668b576adbe2e9a26c1eba38ce1bc9fe68ee9c', '\x174f2e62d98b13f51aafa517fb668b576adbe2e9a26c1eba38ce1bc9fe68ee9c', '{"tree":134}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\xe920940fb0da6f697a30a05788c51d1a773aa4b218a894916148907b8cb6d3f5', '\xe920940fb0da6f697a30a05788c51d1a773aa4b218a894916148907b8cb6d3f5', '{"tree":134}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\xa6479a22e32dff95257d1676761e2927e949b843f974870fd63c27d6598700fd', '\xa6479a22e32dff95257d1676761e2927e949b843f974870fd63c27d6598700fd', '{"tree":134,"inserted":true}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\x85b396265873ec5fd1abc5540559e2b1862f6047332c797c249bfe101e7af03a', '\x2ea13df60006ea12d16785a345cb0e1b4d31604eb23c2e2cb288d1b1a670a4c6', '{"id":215,"inserted":1,"duplicate":false,"replaced":false,"closing":false,"stalled":false,"ids":[215]}
');


--
-- Data for Name: job_bulk_entries; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_bulk_entries VALUES (2, 0, '{216,217}', '{}');


--
-- Data for Name: job_bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_bulks VALUES (2, '2026-12-31 09:25:56.294718+00', NULL, NULL, NULL, NULL, '2026-12-31 09:25:56.294718+00', NULL, NULL, '2026-12-31 09:25:56.294718+00', 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 10, 1, NULL, NULL, NULL, NULL, NULL, 1000, false, 'release', 'paused', 'root@app-1', NULL, NULL, '{"tags":["held"]}', '{"scope":"job"}', '{"along" : 0}', '{}', '[]', '[]', '{}', NULL, NULL, 0, NULL);


--
-- Data for Name: job_errors; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_errors VALUES (25, 2, 1, '2026-12-31 09:25:45.726889+00', 1, 0, 'error', 'connection refused', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (37, 33, 1, '2026-12-31 09:25:45.987557+00', 1, 0, 'error', 'connection refused', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (60, 55, 1, '2026-12-31 09:25:46.78604+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (62, 45, 1, '2026-12-31 09:25:46.897897+00', 1, 0, 'error', 'connection refused', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (93, 69, 2, '2026-12-31 09:25:47.735713+00', 1, 0, 'error', 'connection refused', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (114, 113, 2, '2026-12-31 09:25:48.374157+00', 1, 0, 'error', 'connection refused', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (133, 121, 2, '2026-12-31 09:25:48.889841+00', 1, 0, 'error', 'connection refused', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (136, 134, 2, '2026-12-31 09:25:49.015224+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (156, 153, 1, '2026-12-31 09:25:50.786156+00', 1, 1, 'error', 'connection refused', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (167, 159, 1, '2026-12-31 09:25:50.89218+00', 1, 0, 'error', 'connection refused', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (182, 181, 1, '2026-12-31 09:25:50.953411+00', 1, 0, 'error', 'connection refused', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (187, 163, 1, '2026-12-31 09:25:50.953411+00', 1, 0, 'error', 'connection refused', NULL, NULL, true);


--
-- Data for Name: job_logs; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.jobs VALUES (9, 2, 11200014110, '2026-12-31 09:25:45.411393+00', '2026-12-31 09:25:45.431705+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 2, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:45.431705+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"square 2","Hangs":""},"version":"64d51b9d4d72"}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (10, 2, 443635296761, '2026-12-31 09:25:45.411393+00', '2026-12-31 09:25:45.431705+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.spread', 'wait', 'retry', 9, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:45.431705+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"square 2","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', 2, 2, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (2, 2, 284518009269, '2026-12-31 09:25:45.368967+00', '2026-12-31 09:25:45.369639+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:45.388726+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"2","coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"square 2","Hangs":""}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (11, 11, 103304918353, '2026-12-31 09:25:45.462034+00', '2026-12-31 09:25:45.462687+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:45.486114+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"11","coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"","Hangs":"spread"}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (1, 1, 631411032842, '2026-12-31 09:25:45.271179+00', '2026-12-31 09:25:45.271901+00', 1, 3, 0, 0, 0, 0, 10, 0, 0, 2, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:46.242127+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.fanned_out":"1","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"","Hangs":""}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (14, 11, 335247708742, '2026-12-31 09:25:45.926658+00', '2026-12-31 09:25:45.55563+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 11, NULL, NULL, '2026-12-31 09:25:45.926993+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"spread"},"version":"64d51b9d4d72"}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (8, 2, 901110292126, '2026-12-31 09:25:45.546573+00', '2026-12-31 09:25:45.431705+00', 0, 2, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report.sum', 'wait', 'retry', 2, NULL, '2026-12-31 09:25:45.594902+00', '2026-12-31 09:25:45.549511+00', '2026-12-31 09:25:45.726889+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"8","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"square 2","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (38, 33, 443711845384, '2026-12-31 09:25:45.957669+00', '2026-12-31 09:25:45.958405+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.sum', 'wait', 'retry', 33, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:45.958405+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (39, 33, 282206049517, '2026-12-31 09:25:45.957669+00', '2026-12-31 09:25:45.958405+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 33, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:45.958405+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"64d51b9d4d72"}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (40, 33, 165797684510, '2026-12-31 09:25:45.957669+00', '2026-12-31 09:25:45.958405+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.spread', 'wait', 'retry', 39, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:45.958405+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', 2, 2, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (33, 33, 43472382421, '2026-12-31 09:25:45.906853+00', '2026-12-31 09:25:45.907601+00', 2, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:45.928288+00', NULL, '2026-12-31 09:25:45.987557+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.early.approve":"{\"payload\":100,\"actor\":\"root@app-1\"}","coppice.expect":"[\"approve\"]","coppice.fanned_out":"33","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"list","Hangs":""}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (15, 11, 637687510486, '2026-12-31 09:25:45.926658+00', '2026-12-31 09:25:45.55563+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'default', 'report.spread', 'wait', 'retry', 14, 1, '2026-12-31 09:25:45.960446+00', '2026-12-31 09:25:45.926993+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', '"spread"', NULL, NULL, '{"args":{"Dies":"","Hangs":"spread"},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', 2, 2, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (45, 45, 183027686540, '2026-12-31 09:25:46.352901+00', '2026-12-31 09:25:46.353601+00', 0, 4, 1, 0, 0, 0, 10, 0, 0, 3, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:46.873147+00', NULL, '2026-12-31 09:25:46.897897+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.8, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.fanned_out":"45","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"publish","Hangs":""}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (55, 55, 384641008975, '2026-12-31 09:25:46.708547+00', '2026-12-31 09:25:46.710533+00', 0, 1, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:46.78604+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (64, 64, 202798261125, '2026-12-31 09:25:47.265483+00', '2026-12-31 09:25:47.281833+00', 1, 3, 0, 0, 0, 0, 10, 0, 0, 2, 0, 0, 0, 0, true, false, false, false, false, false, true, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:47.574244+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.fanned_out":"64","coppice.on_missing":"cancel","coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"","Hangs":""}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (151, 145, 325498520429, '2026-12-31 09:25:50.440283+00', '2026-12-31 09:25:50.440746+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 145, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:50.440746+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"square 3"},"version":"64d51b9d4d72"}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (152, 145, 12705064887, '2026-12-31 09:25:50.440283+00', '2026-12-31 09:25:50.440746+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.spread', 'wait', 'retry', 151, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:50.440746+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"square 3"},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', 2, 2, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (157, 153, 262898103404, '2026-12-31 09:25:50.553618+00', '2026-12-31 09:25:50.554944+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 153, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:50.554944+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"sum","Hangs":""},"version":"64d51b9d4d72"}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (158, 153, 600755209976, '2026-12-31 09:25:50.553618+00', '2026-12-31 09:25:50.554944+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.spread', 'wait', 'retry', 157, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:50.554944+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '{"args":{"Dies":"sum","Hangs":""},"version":"64d51b9d4d72","after":"sum","items":{"queue":"default","priority":0}}', 2, 2, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (150, 145, 730285893758, '2026-12-31 09:25:50.455115+00', '2026-12-31 09:25:50.440746+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report.sum', 'wait', 'retry', 145, NULL, '2026-12-31 09:25:50.483915+00', '2026-12-31 09:25:50.470257+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"150","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"square 3"},"version":"64d51b9d4d72","after":"list","items":{"queue":"default","priority":0}}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (41, 1, 453245325544, '2026-12-31 09:25:46.261168+00', '2026-12-31 09:25:46.267002+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'coppice.signal', 'wait', 'retry', 1, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (95, 64, 916855855770, '2026-12-31 09:25:47.609541+00', '2026-12-31 09:25:47.624085+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'coppice.signal', 'wait', 'retry', 64, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, NULL, NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:47.004554Z","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (166, 159, 606525413256, '2026-12-31 09:25:50.799352+00', '2026-12-31 09:25:50.640664+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 159, NULL, NULL, '2026-12-31 09:25:50.799674+00', '2026-12-31 09:25:50.89218+00', NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"spread","Hangs":""},"version":"64d51b9d4d72"}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (173, 163, 544104126481, '2026-12-31 09:25:50.848663+00', '2026-12-31 09:25:50.683761+00', 0, 3, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 163, NULL, NULL, '2026-12-31 09:25:50.848907+00', '2026-12-31 09:25:50.953411+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '{"args":{"Dies":"double 1","Hangs":""},"version":"64d51b9d4d72"}', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (63, 63, 965656965830, '2026-12-31 09:25:47.27213+00', '2026-12-31 09:25:47.272953+00', 1, 3, 0, 0, 0, 0, 10, 0, 0, 2, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:48.150025+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.fanned_out":"63","coppice.on_missing":"cancel"}', '["coppice.encrypted",1,"test","TjF0idsrDMaNcoIhthaFyEot0G5NCDSMSsbZAp+LQPDGhqPAmHxVQCCLLl/WMtE7h+GyusnXqKhfzEkcMvzyTdI5hItlVdfoATLUAojsCsaWMsTonbAP9nQ03M0NinZ/WBdwtD/1eNjKSSiP94aeU6CntipJJU46Qn/DnDUHyYwFFw3fRTDVXKRA++XA5vel6gm3Pxsptfkl+CWn18pjWwIfaeoBe5n155TBRn96VdHjlBQngnMiq2wRKdtC"]', '["coppice.encrypted",1,"test","TjF0idsrDMaNcoIhthaFyEot0G5NCDSMSsbZAp+LQPDGhqPAmHxVQCCLLl/WMtE7h+GyusnXqKhfzEkcMvzyTdI5hItlVdfoATLUAojsCsaWMsTonbAP9nQ03M0NinZ/WBdwtD/1eNjKSSiP94aeU6CntipJJU46Qn/DnDUHyYwFFw3fRTDVXKRA++XA5vel6gm3Pxsptfkl+CWn18pjWwIfaeoBe5n155TBRn96VdHjlBQngnMiq2wRKdtC"]', NULL, '["coppice.encrypted",1,"test","9HuTQangXahq5YlVSJskHYuBIpI+rMcJ2oCAAv28rSAdWrHP0G+s+vghqwuDK4Xg4pvAgK6Qzj+KOc6s6W6MvEtW"]', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (69, 69, 897126870021, '2026-12-31 09:25:47.375066+00', '2026-12-31 09:25:47.375814+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:47.338049+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"69","coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}', '["coppice.encrypted",1,"test","YlfGAYGWrLQjmuJIRegNuxntSyryGPf2JGq0KTsfZ2Dn+tHYXwbn1hFwrI32NBtdqZzV/K5+ry7QYsBV3qjUJGKqGenPuLQhlLZPTl1pxswXQZxXmDqILV22LMvBlsh/hXhPPz9dw0/44pK6TMlcQC4P8MRT8/rqM7xxzzHigyE4qwxNlYa7bwPYWl1sisoC4eYgZckh1Zf6GBb1SbohJhbDN/T9SZj3Xz+xXGYSC/3AiZzqE+nEskC8VctE"]', '["coppice.encrypted",1,"test","YlfGAYGWrLQjmuJIRegNuxntSyryGPf2JGq0KTsfZ2Dn+tHYXwbn1hFwrI32NBtdqZzV/K5+ry7QYsBV3qjUJGKqGenPuLQhlLZPTl1pxswXQZxXmDqILV22LMvBlsh/hXhPPz9dw0/44pK6TMlcQC4P8MRT8/rqM7xxzzHigyE4qwxNlYa7bwPYWl1sisoC4eYgZckh1Zf6GBb1SbohJhbDN/T9SZj3Xz+xXGYSC/3AiZzqE+nEskC8VctE"]', NULL, '["coppice.encrypted",1,"test","jMFz0QaHyzwQSZJ6Kk/FukUY7pydSro+7mpsBChC0mBgo5liDGBeCvgyjIIxCULCFr1/2uOoHqSkNdvtaSKtah/Go8uDk5fZOJk="]', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (162, 145, 724436306772, '2026-12-31 09:25:50.556207+00', '2026-12-31 09:25:50.560757+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'default', 'report.square', 'wait', 'retry', 150, 1, '2026-12-31 09:25:50.657626+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, '"square 3"', NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":"square 3"},"version":"64d51b9d4d72"}', 2, 2, true, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (79, 69, 790836627971, '2026-12-31 09:25:47.435554+00', '2026-12-31 09:25:47.448294+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report.total', 'wait', 'retry', 69, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:47.448294+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","7m9TzqCldA+5ADPM/QMUJG216yi5FMg0MpW2rH5Y6IXjaJJd+1LXdN3T65wInwhIQ8gc00qTLD3dzRZdkjuEtUlbbFtTn+we7dUK1k3gXoZrePL9kCS3nZ5Ln1SRmvWjJ55neDs89uXkxTKD"]', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (80, 69, 103429818279, '2026-12-31 09:25:47.435554+00', '2026-12-31 09:25:47.448294+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report.spread', 'wait', 'retry', 79, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:47.448294+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","Cpo/KChxjZChgBIRKAnC2eSBSJIlzVhej4hTPzhargSnlb2RPiL6AqbbtwFZ84HDp0OpqkP6uRkvJ9/oVGVUmJ6sXkhCWwUCba6Neu/mElw+VdSbMonlAgFeqe6pA5wnha7VK7svG4GLF+MxTrVgvo+ivD+ovbvW9IV1IMljI1EvcfWp6dKKfFl9ZFCcEWmm3DI7TEEMtkWK4cCFzne1q/uNa/aE"]', 2, 2, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (78, 69, 641252228088, '2026-12-31 09:25:47.528798+00', '2026-12-31 09:25:47.448294+00', 0, 2, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report.sum', 'wait', 'retry', 69, NULL, '2026-12-31 09:25:47.591982+00', '2026-12-31 09:25:47.543891+00', '2026-12-31 09:25:47.735713+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"78","coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","3pZqacW+HwDb1Q6Nf7yvsLee+pZhrPKByFSdxFdjDG5iq4ZUJGDivfOuH4yfR4MWdGYMFElaFL0NvOhJOdzK+l+hzX3pefC7CEntQZJZrkm8LHrXjcJAzSlfjjs0aBgi17MYsm4TW7Dml6hlq93TXatrTF7RMiulvjUV5DPf9SwkLp1f6qA2oMHyNyT/y7Ct1vze4OacTNVGjH1oWftCsqDFC/uglQ=="]', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (115, 113, 850691642343, '2026-12-31 09:25:48.202049+00', '2026-12-31 09:25:48.221626+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report.sum', 'wait', 'retry', 113, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:48.221626+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"list\"]"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","LuomLJ0XlBQ6sa5H0V+rX0FO0L+2BWipjvHlwTEusaaeIPLmH2LW2L0fK+zsccQRNflLipcASjljgN12bQjgPYuc0wthjdVfPVZgH+Xxpo6yfhy5McNxg2sNL0wpAj+63JMPQR4+XKl0VhQLC6pAEBZJKEwqqhBVYgRxS5VjnPddUHLNO7uQGLq83Ub+6lRbyo9jbV0vDtzCl4WOzysOCcPz"]', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (116, 113, 752803936424, '2026-12-31 09:25:48.202049+00', '2026-12-31 09:25:48.221626+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report.total', 'wait', 'retry', 113, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:48.221626+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","oNZZBYsW0RfAmy0r8mGo3qmPiknS3X1y+uvZlKgiP7SJavrF4osRw21PRggneJPYh+PluchOV1hg4yHwMN1UPUqH1mW0Y7i/U6MBrwnnZTuMbmzs99FPTM7TeafRdo/5XQafG8YzfFQ="]', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (117, 113, 909590850378, '2026-12-31 09:25:48.202049+00', '2026-12-31 09:25:48.221626+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report.spread', 'wait', 'retry', 116, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:48.221626+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","p/TUcLErnVufH6Gv/aG5NWP4VZe4WC/OTuj+dBDZ53fjb0TQ2uOzMuulqpipNII07+w4sUC3En9Ufe8TO/HUvneGLdsZJb3KRjQNvK0WnofJp157UyvumDKlapo71BIGfBThHLDuiSOkQKQdtYbuUIPMNi/HvSA0S0eU/9i0EuyT2nldfL2bT94KC0Tw7UgFiOC5yKM9lU+x8IhQNYupT1I="]', 2, 2, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (137, 137, 772670377412, '2026-12-31 09:25:50.257545+00', '2026-12-31 09:25:50.276785+00', 1, 3, 0, 0, 0, 0, 10, 0, 0, 2, 0, 0, 0, 0, true, false, false, false, false, false, true, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:50.478766+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.fanned_out":"137","coppice.on_missing":"cancel","coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z"}', '["coppice.encrypted",1,"test","ohhs4O3npTxp8Vf5fmtN0RGU1uK9No3QK/deY2HiHOC/55dLEJpPjYTPQBR9NiKrn9dK/jP5006GnBPzRFSUoc+eiisFiA7+dPSkbGmdYhLewUmn2ZOWdUTcODQkr/0DPYp96TDbzyMW/RNOll7S/mCZXA4UFabzrnqtnFukiCuriQKtrPmPpbM1hVQs6RrJfvr9CWuCJl5WckjzCcB/xmslefw1D/NkM21OtR4Hk0yLg1cxq3umyerPG6GJ"]', '["coppice.encrypted",1,"test","ohhs4O3npTxp8Vf5fmtN0RGU1uK9No3QK/deY2HiHOC/55dLEJpPjYTPQBR9NiKrn9dK/jP5006GnBPzRFSUoc+eiisFiA7+dPSkbGmdYhLewUmn2ZOWdUTcODQkr/0DPYp96TDbzyMW/RNOll7S/mCZXA4UFabzrnqtnFukiCuriQKtrPmPpbM1hVQs6RrJfvr9CWuCJl5WckjzCcB/xmslefw1D/NkM21OtR4Hk0yLg1cxq3umyerPG6GJ"]', NULL, '["coppice.encrypted",1,"test","6zRJ0AMZg9R2oBQrk3S8LKOSmwF91r4YVMp6KrXdYOVFlqYHbGqT7XbtJsV1Kg1RvWdGzOVu3cgTjCWayrEyyDh6"]', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (154, 137, 101947790844, '2026-12-31 09:25:50.494024+00', '2026-12-31 09:25:50.505258+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'coppice.signal', 'wait', 'retry', 137, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, NULL, NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:49.252609Z","coppice.signal":"approve"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","7FQsJwlId5z64hE62IZD7Woy7pewkcDTI2JxfKg/0zqlVpS71SqH8EA/4SMgFA=="]', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (87, 84, 962340342201, '2026-12-31 09:25:47.888458+00', '2026-12-31 09:25:47.571595+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report.total', 'wait', 'retry', 84, NULL, NULL, '2026-12-31 09:25:47.888828+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[\"sum\"]","coppice.open_ms":"86400000"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","gfHJOMMHbCyZSlkytq37RfWGxoMQoHr7nKhQv96OWd7Ux/uPt0JJe/c92wWQfeQSqoGj/7tZPpPnbx7Zj4d9wHfONVud0l0qlxwJBcKflQKVMiDuy3emPSlAMB+eFx4QD6ozdY3SFIY5/Q=="]', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (84, 84, 218449744180, '2026-12-31 09:25:47.514365+00', '2026-12-31 09:25:47.515071+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:47.53405+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"84","coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}', '["coppice.encrypted",1,"test","+lN/B+2X7AKG3YpNbvWAOMCv1X84GovSxQtDwmmADCFvQ3huB10KZcTBNa78WKegla4EsYk/TdJ1ZAysfV2oFwTqY63JiUywXpLUsscRElDbdUJlUrUDt3TwEqN5qk26qQifWuSgkBa2h8I7hXylzD+7hB1r1jIdMrlKwChdHk4uHXcZqf/GbMVJ7HuyLDyL76z6ppmw4lrqUFTw66E8bfEzAQHwdxKaoo7a/u7wLXoZcLsX593oewJDsJQs"]', '["coppice.encrypted",1,"test","+lN/B+2X7AKG3YpNbvWAOMCv1X84GovSxQtDwmmADCFvQ3huB10KZcTBNa78WKegla4EsYk/TdJ1ZAysfV2oFwTqY63JiUywXpLUsscRElDbdUJlUrUDt3TwEqN5qk26qQifWuSgkBa2h8I7hXylzD+7hB1r1jIdMrlKwChdHk4uHXcZqf/GbMVJ7HuyLDyL76z6ppmw4lrqUFTw66E8bfEzAQHwdxKaoo7a/u7wLXoZcLsX593oewJDsJQs"]', NULL, '["coppice.encrypted",1,"test","6DnT383SFwhg9RMRecpe33V3ouSX47qyENA4M6lF7UVO6p6LQ3JllOUvEZKTNy3QcWAx4oK7iuDNu9ic8zToW65yuz5woiih"]', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (88, 84, 619876542367, '2026-12-31 09:25:47.888458+00', '2026-12-31 09:25:47.571595+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'encrypted', 'report.spread', 'wait', 'retry', 87, 2, '2026-12-31 09:25:47.904705+00', '2026-12-31 09:25:47.888828+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.after":"[]","coppice.producer":"true"}', '["coppice.encrypted",1,"test","H7xGBh7O52++bXSmsfpdfyuj9YyUb6pLUBRLZRi9PDY66nsQuwxdnDkjjn+MOHLDTUXgeA=="]', NULL, NULL, '["coppice.encrypted",1,"test","8CUaOTNhn/YNkex4JIaY2W7wZCRxrgsGfBeotZLzonRGKSudPZgm5JQX4kHqBG+Y8TiTqxXJ5hiapiOsbxtGqr2VySL6JI5JTwiR3OjKC8y1l2+8FRdoeUa4iz8k3+IBjij9uMiClGfRBVNXnZvvJl2Psep1+diGP04V2lkY4J0zS9M2mjGBMl7kMKJciDmWNaWQzTSd2bkkRjnFl0Q/PyHqQw=="]', 2, 2, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (118, 63, 960131841796, '2026-12-31 09:25:48.198215+00', '2026-12-31 09:25:48.238326+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'coppice.signal', 'wait', 'retry', 63, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","zgQNx1QjGjRgODzF9/xT3PIgcLBvPGCfX1j8O+9T52buu589XTjVG/R8aHZA0g=="]', 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (113, 113, 34733971904, '2026-12-31 09:25:48.153033+00', '2026-12-31 09:25:48.153719+00', 2, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:48.165186+00', NULL, '2026-12-31 09:25:48.374157+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.early.approve":"{\"payload\":[\"coppice.encrypted\",1,\"test\",\"n2gFdeLSHsOerGqYcBl3yfL7f9Lrs8AI8NBgZmt7kWqa1cdTyoCEy6p45O/jA+M=\"],\"actor\":\"root@app-1\"}","coppice.expect":"[\"approve\"]","coppice.fanned_out":"113","coppice.on_missing":"cancel"}', '["coppice.encrypted",1,"test","pK12n/qk7v25fJGV9oJFtDK30apmbUP1BOIryVHG5Osnd/UuHOA/tyluj7+AAYoqhlI9Iv7Q8FN24jomD88qOKLUBVjIecpFKBnfVUfZP+uw///QwkjnXBZpj5uDoJvZTzjYoH1fcBcQB8A23SHjGlkvQyISIeQY1xK98JFIZ5Ypkp2dy5F1OBEAVa1NIuOHWgzXEQOP7ayntzyw5dQiVdE0UcX8k1bMK2GIdO7ngIMNNfKqbtCqS18wzdsi"]', '["coppice.encrypted",1,"test","pK12n/qk7v25fJGV9oJFtDK30apmbUP1BOIryVHG5Osnd/UuHOA/tyluj7+AAYoqhlI9Iv7Q8FN24jomD88qOKLUBVjIecpFKBnfVUfZP+uw///QwkjnXBZpj5uDoJvZTzjYoH1fcBcQB8A23SHjGlkvQyISIeQY1xK98JFIZ5Ypkp2dy5F1OBEAVa1NIuOHWgzXEQOP7ayntzyw5dQiVdE0UcX8k1bMK2GIdO7ngIMNNfKqbtCqS18wzdsi"]', NULL, '["coppice.encrypted",1,"test","WKU8YhTwbpzi0y//h1d0BEEhLqMHW5m2I22lRDMe4DSlHWSg9TavAAaGG7DE84SRQd22zI7ahcjcpEQkDnIXJkgSvzf+LQ=="]', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (121, 121, 170003442665, '2026-12-31 09:25:48.57775+00', '2026-12-31 09:25:48.578605+00', 0, 4, 1, 0, 0, 0, 10, 0, 0, 3, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:48.874258+00', NULL, '2026-12-31 09:25:48.889841+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.8, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.fanned_out":"121","coppice.on_missing":"cancel"}', '["coppice.encrypted",1,"test","TasrCdlBs8cbLZENK1isk/KSlQjRVi30rS8v/jBld5c4Ta0W7rwo93HFhPlnf56Cfc48r5u05YVUrRtbJwGtlcfv9lqnuEazm8cCROTuHH8rAu3XlDaepIGTI/+psnVK7ED4rYiakS3jV80YuhNQh+4t9VrKBvCcSFxa43yiGbnSWBp+/wzyleNyXaTHfg+bD88XyM8H6jl40VcOrNpRVSKAw/yo83Z/bjcuJHqid/QeqOqxe5rY+OLrU9bj"]', '["coppice.encrypted",1,"test","TasrCdlBs8cbLZENK1isk/KSlQjRVi30rS8v/jBld5c4Ta0W7rwo93HFhPlnf56Cfc48r5u05YVUrRtbJwGtlcfv9lqnuEazm8cCROTuHH8rAu3XlDaepIGTI/+psnVK7ED4rYiakS3jV80YuhNQh+4t9VrKBvCcSFxa43yiGbnSWBp+/wzyleNyXaTHfg+bD88XyM8H6jl40VcOrNpRVSKAw/yo83Z/bjcuJHqid/QeqOqxe5rY+OLrU9bj"]', NULL, '["coppice.encrypted",1,"test","nnyGokgXy85XsNP3AwkLVCOrjMqkr32qEmLMb8La+8cxSmEa2abf9WMa9SULImrX6fo1G6SOCBpOSXoMyCh3osgjZoo25/yeRQ=="]', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (134, 134, 615086117783, '2026-12-31 09:25:48.943916+00', '2026-12-31 09:25:48.945472+00', 0, 1, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:49.015224+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","uWY8CnORw1ViQEOzuhx7WIkd68fLBDHkfeoMqtvT872ikkjC3in+ydpUR23Qew=="]', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (145, 145, 259713065608, '2026-12-31 09:25:50.366665+00', '2026-12-31 09:25:50.367298+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, true, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:50.385744+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"145","coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"","Hangs":"square 3"}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (189, 189, 904449005255, '2026-12-31 09:25:51.054284+00', '2026-12-31 09:25:51.063039+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (153, 153, 860717921621, '2026-12-31 09:25:50.466651+00', '2026-12-31 09:25:50.467411+00', 1, 1, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:50.483915+00', NULL, '2026-12-31 09:25:50.786156+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"153","coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"sum","Hangs":""}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (159, 159, 543419727248, '2026-12-31 09:25:50.554209+00', '2026-12-31 09:25:50.555349+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:50.5627+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"159","coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"spread","Hangs":""}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (163, 163, 523819522954, '2026-12-31 09:25:50.626038+00', '2026-12-31 09:25:50.627076+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:50.648761+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.fanned_out":"163","coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"double 1","Hangs":""}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (207, 207, 969677079640, '2026-12-31 09:25:51.770607+00', '2026-12-31 09:25:51.77079+00', 2, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.origin":"shop","coppice.subject":"user:7"}', NULL, NULL, NULL, '{}', 1, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (209, 207, 109535267359, '2026-12-31 09:25:51.770607+00', '2026-12-31 09:25:51.77079+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, true, true, false, false, false, 'ready', 'default', 'item', 'wait', 'retry', 207, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.origin":"shop","coppice.subject":"user:7"}', NULL, NULL, NULL, '{"Value":2}', 1, 1, true, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (208, 207, 392125529860, '2026-12-31 09:25:51.770607+00', '2026-12-31 09:25:51.77079+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'default', 'item', 'wait', 'retry', 207, 1, '2026-12-31 09:25:51.833381+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.origin":"shop","coppice.subject":"user:7"}', '"page 7"', NULL, '{"charge" : 1}', '{"Value":1,"Fault":"hangs"}', 1, 1, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (210, 210, 47834649209, '2026-12-31 09:25:52.295439+00', '2026-12-31 09:25:52.305813+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'leap', 'mail', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"leap","coppice.schedule_cause":"backfill","coppice.scheduled_at":"2016-02-29T00:00:00Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","dlEH2DFplpOK3Xhs0P/UYMp9xBBx/g/FHFMpv27n0jhVEWOC6sJTz9zZA2NCYg=="]', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (201, 201, 607071557315, '2026-12-31 09:25:51.555075+00', '2026-12-31 09:25:51.559111+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:53.0634+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (191, 191, 433176513645, '2026-12-31 09:25:51.23874+00', '2026-12-31 09:25:51.250895+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:53.270383+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (193, 193, 721821178154, '2026-12-31 09:25:51.350036+00', '2026-12-31 09:25:51.350782+00', 0, 3, 1, 0, 0, 0, 10, 0, 0, 2, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-31 09:25:51.672609+00', NULL, '2026-12-31 09:25:53.490047+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.fanned_out":"193","coppice.on_missing":"cancel"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish","(as dependencies)"]}', NULL, '{"Dies":"","Hangs":""}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (211, 211, 529986926770, '2026-12-31 09:25:53.958139+00', '2026-12-31 09:25:53.959001+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'report', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}', NULL, NULL, NULL, '{"Dies":"","Hangs":""}', 2, 0, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (215, 215, 996091479383, '2026-12-31 09:25:55.526041+00', '2026-12-31 09:25:55.530019+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'remote', 'resize', 'wait', 'retry', NULL, 3, '2026-12-31 09:25:55.556357+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (212, 212, 699998756330, '2026-12-31 09:25:55.616968+00', '2026-12-31 09:25:54.510794+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, true, 'ready', 'mail', 'mail', 'wait', 'retry', NULL, NULL, NULL, '2026-12-31 09:25:55.638038+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.subject":"user:8"}', NULL, NULL, NULL, '7', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (216, 216, 125758809597, '2026-12-31 09:25:55.853848+00', '2026-12-31 09:25:55.854627+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, true, false, false, false, false, false, false, 'ready', 'default', 'item', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{held}', NULL, NULL, NULL, NULL, '{"Value":5}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (217, 217, 936597841783, '2026-12-31 09:25:56.066075+00', '2026-12-31 09:25:56.06689+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, true, false, false, false, false, false, false, 'ready', 'default', 'item', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{held}', NULL, NULL, NULL, NULL, '{"Value":5}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (190, 189, 188369518330, '2026-12-31 09:25:51.054284+00', '2026-12-31 09:25:51.063039+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'coppice.signal', 'wait', 'retry', 189, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.signal":"approve"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: lifted_deadlines; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: limits; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: marks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.marks OVERRIDING SYSTEM VALUE VALUES (182, 'default', '{NULL}', '{" "}', '{193}');


--
-- Data for Name: origins; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.origins VALUES ('shop', 'blocking');


--
-- Data for Name: passes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-31 09:25:43.039374+00', '2026-12-31 09:25:43.092426+00', 0, 6381, 'rescue', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-31 09:25:43.094305+00', '2026-12-31 09:25:43.512214+00', 8, 6381, 'upkeep', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-31 09:25:43.516519+00', '2026-12-31 09:25:43.522808+00', 0, 6381, 'purge', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (4, '2026-12-31 09:25:43.523388+00', '2026-12-31 09:25:43.554402+00', 0, 6381, 'history', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (7, '2026-12-31 09:25:46.029025+00', '2026-12-31 09:25:46.081775+00', 0, 6936, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (5, '2026-12-31 09:25:46.007334+00', '2026-12-31 09:25:46.140538+00', 0, 6936, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (6, '2026-12-31 09:25:46.007618+00', '2026-12-31 09:25:46.24475+00', 0, 6936, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (8, '2026-12-31 09:25:46.054038+00', '2026-12-31 09:25:46.256186+00', 0, 6936, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (10, '2026-12-31 09:25:47.008009+00', '2026-12-31 09:25:47.01049+00', 0, 6936, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (9, '2026-12-31 09:25:47.00689+00', '2026-12-31 09:25:47.070383+00', 0, 6936, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (12, '2026-12-31 09:25:47.008882+00', '2026-12-31 09:25:47.149327+00', 0, 6936, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (11, '2026-12-31 09:25:47.006617+00', '2026-12-31 09:25:47.169033+00', 0, 6936, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (15, '2026-12-31 09:25:48.017405+00', '2026-12-31 09:25:48.046202+00', 0, 6936, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (17, '2026-12-31 09:25:48.012405+00', '2026-12-31 09:25:48.063104+00', 0, 7317, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (14, '2026-12-31 09:25:48.017689+00', '2026-12-31 09:25:48.133389+00', 0, 6936, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (19, '2026-12-31 09:25:48.06059+00', '2026-12-31 09:25:48.151399+00', 0, 7317, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (18, '2026-12-31 09:25:48.013352+00', '2026-12-31 09:25:48.174848+00', 0, 7317, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (13, '2026-12-31 09:25:48.006688+00', '2026-12-31 09:25:48.330338+00', 0, 6936, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (16, '2026-12-31 09:25:48.011191+00', '2026-12-31 09:25:48.356633+00', 0, 6936, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (20, '2026-12-31 09:25:48.064665+00', '2026-12-31 09:25:48.379549+00', 0, 7317, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (27, '2026-12-31 09:25:49.027502+00', '2026-12-31 09:25:49.033943+00', 0, 6936, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (23, '2026-12-31 09:25:49.01586+00', '2026-12-31 09:25:49.058572+00', 0, 7317, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (26, '2026-12-31 09:25:49.022443+00', '2026-12-31 09:25:49.071226+00', 0, 6936, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (22, '2026-12-31 09:25:49.01476+00', '2026-12-31 09:25:49.093657+00', 0, 7317, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (24, '2026-12-31 09:25:49.022698+00', '2026-12-31 09:25:49.101771+00', 0, 6936, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (25, '2026-12-31 09:25:49.022943+00', '2026-12-31 09:25:49.11722+00', 0, 6936, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (21, '2026-12-31 09:25:49.015024+00', '2026-12-31 09:25:49.147978+00', 0, 7317, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (28, '2026-12-31 09:25:49.016248+00', '2026-12-31 09:25:49.19445+00', 0, 7317, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (29, '2026-12-31 09:25:50.006748+00', '2026-12-31 09:25:50.012343+00', 0, 7317, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (32, '2026-12-31 09:25:50.01013+00', '2026-12-31 09:25:50.013614+00', 0, 6936, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (33, '2026-12-31 09:25:50.011917+00', '2026-12-31 09:25:50.062369+00', 0, 6936, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (36, '2026-12-31 09:25:50.012708+00', '2026-12-31 09:25:50.063396+00', 0, 7317, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (30, '2026-12-31 09:25:50.008507+00', '2026-12-31 09:25:50.102934+00', 0, 6936, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (34, '2026-12-31 09:25:50.012118+00', '2026-12-31 09:25:50.134904+00', 0, 7317, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (31, '2026-12-31 09:25:50.009563+00', '2026-12-31 09:25:50.139245+00', 0, 6936, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (35, '2026-12-31 09:25:50.009907+00', '2026-12-31 09:25:50.156194+00', 0, 7317, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (41, '2026-12-31 09:25:51.011516+00', '2026-12-31 09:25:51.031542+00', 0, 6936, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (37, '2026-12-31 09:25:51.011636+00', '2026-12-31 09:25:51.0331+00', 0, 7317, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (39, '2026-12-31 09:25:51.012839+00', '2026-12-31 09:25:51.083624+00', 0, 6936, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (40, '2026-12-31 09:25:51.012629+00', '2026-12-31 09:25:51.084078+00', 0, 7317, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (38, '2026-12-31 09:25:51.010828+00', '2026-12-31 09:25:51.09941+00', 0, 7317, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (44, '2026-12-31 09:25:51.012175+00', '2026-12-31 09:25:51.104754+00', 0, 7317, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (43, '2026-12-31 09:25:51.0119+00', '2026-12-31 09:25:51.125268+00', 0, 6936, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (42, '2026-12-31 09:25:51.012386+00', '2026-12-31 09:25:51.13429+00', 0, 6936, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (47, '2026-12-31 09:25:52.005786+00', '2026-12-31 09:25:52.010504+00', 0, 7317, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (50, '2026-12-31 09:25:52.004928+00', '2026-12-31 09:25:52.014702+00', 0, 6936, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (45, '2026-12-31 09:25:52.004464+00', '2026-12-31 09:25:52.031465+00', 0, 7317, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (51, '2026-12-31 09:25:52.005592+00', '2026-12-31 09:25:52.066798+00', 0, 6936, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (48, '2026-12-31 09:25:52.004263+00', '2026-12-31 09:25:52.075559+00', 0, 6936, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (49, '2026-12-31 09:25:52.004739+00', '2026-12-31 09:25:52.08035+00', 0, 6936, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (46, '2026-12-31 09:25:52.005209+00', '2026-12-31 09:25:52.102339+00', 0, 7317, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (52, '2026-12-31 09:25:52.008298+00', '2026-12-31 09:25:52.151174+00', 0, 7317, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (54, '2026-12-31 09:25:53.003427+00', '2026-12-31 09:25:53.009125+00', 0, 6936, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (60, '2026-12-31 09:25:53.008096+00', '2026-12-31 09:25:53.031678+00', 0, 7317, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (53, '2026-12-31 09:25:53.004323+00', '2026-12-31 09:25:53.065863+00', 0, 7317, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (58, '2026-12-31 09:25:53.006858+00', '2026-12-31 09:25:53.093368+00', 0, 6936, 'history', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (55, '2026-12-31 09:25:53.004297+00', '2026-12-31 09:25:53.10249+00', 0, 6936, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (56, '2026-12-31 09:25:53.004051+00', '2026-12-31 09:25:53.110201+00', 1, 7317, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (59, '2026-12-31 09:25:53.008481+00', '2026-12-31 09:25:53.116717+00', 0, 6936, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (57, '2026-12-31 09:25:53.005665+00', '2026-12-31 09:25:53.209836+00', 0, 7317, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (61, '2026-12-31 09:25:53.719936+00', '2026-12-31 09:25:53.75334+00', 0, 7843, 'rescue', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (62, '2026-12-31 09:25:53.756669+00', '2026-12-31 09:25:53.840271+00', 0, 7843, 'upkeep', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (63, '2026-12-31 09:25:53.841742+00', '2026-12-31 09:25:53.847119+00', 0, 7843, 'purge', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (64, '2026-12-31 09:25:53.84766+00', '2026-12-31 09:25:53.862773+00', 0, 7843, 'history', 'app-1', '{}', NULL, true, 77, false);


--
-- Data for Name: queue_stats; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:25:00+00', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, false, '');
INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:00:00+00', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 60, false, '');
INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:25:00+00', 0, 0, 0, 1, 0.034219373, 0.034219373, 0, 0, 0, 0, 1, false, 'remote');
INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:00:00+00', 0, 0, 0, 1, 0.034219373, 0.034219373, 0, 0, 0, 0, 60, false, 'remote');


--
-- Data for Name: queues; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.queues VALUES ('default', '2026-12-31 09:25:44.387607+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, NULL, NULL, NULL, false);
INSERT INTO coppice.queues VALUES ('encrypted', '2026-12-31 09:25:44.51752+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, NULL, NULL, NULL, false);
INSERT INTO coppice.queues VALUES ('remote', '2026-12-31 09:25:44.70502+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, NULL, NULL, NULL, false);
INSERT INTO coppice.queues VALUES ('mail', '2026-12-31 09:25:44.858291+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, NULL, NULL, NULL, false);
INSERT INTO coppice.queues VALUES ('leap', '2026-12-31 09:25:45.045906+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, NULL, NULL, NULL, false);


--
-- Data for Name: rerun_bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: reruns; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: results; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.results VALUES (1, 3, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (2, 7, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (11, 12, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (8, 24, 1, 'report.square', '0', '1', 'completed', NULL);
INSERT INTO coppice.results VALUES (1, 4, 1, 'report.sum', 'sum', '14', 'completed', NULL);
INSERT INTO coppice.results VALUES (8, 26, 1, 'report.square', '2', '9', 'completed', NULL);
INSERT INTO coppice.results VALUES (11, 13, 1, 'report.sum', 'sum', '14', 'completed', NULL);
INSERT INTO coppice.results VALUES (63, 75, 1, 'report.total', 'total', '["coppice.encrypted",1,"test","zXjh4wUkSasm0Ers0cp/2G+Ta4EBYqN5dmzwHf/2CPuhcZuFKIwy5hiJFTdkJQ=="]', 'completed', NULL);
INSERT INTO coppice.results VALUES (1, 5, 1, 'report.total', 'total', '34', 'completed', NULL);
INSERT INTO coppice.results VALUES (45, 46, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (45, 47, 1, 'report.sum', 'sum', '14', 'completed', true);
INSERT INTO coppice.results VALUES (55, 59, 1, 'item', '1', '1', 'completed', NULL);
INSERT INTO coppice.results VALUES (45, 48, 1, 'report.total', 'total', '34', 'completed', NULL);
INSERT INTO coppice.results VALUES (45, 61, 2, 'coppice.signal', 'approve', '100', 'completed', NULL);
INSERT INTO coppice.results VALUES (64, 65, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (64, 66, 1, 'report.sum', 'sum', '14', 'completed', NULL);
INSERT INTO coppice.results VALUES (63, 73, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","3J+B95UrJiQpNDEvbDbEtU0BOF8Bzc456qrkY/x7kC/sGOvquwUMFz37cwBuztyEQKLP"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (69, 77, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","xQdqo6+UvsZNyJKaFGdlos6g2Z/gFKPZuZpkI/c1D0T9Gfny0COS0WPzYa8J2C+qTK+C"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (64, 67, 1, 'report.total', 'total', '34', 'completed', NULL);
INSERT INTO coppice.results VALUES (84, 85, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","AHMtVb81UQRv8R6FLIJpAFpCEQv5utWSELRiD4elGsbtnHlmlhU/yBPZWHbM2HZwWAmE"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (78, 92, 1, 'report.square', '0', '["coppice.encrypted",1,"test","ttGOjzpXrEquZjK2k5vPFpy9O4u5987YO3rNzesM+ERLtL8GGQcliX8R+ZiH"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (78, 94, 1, 'report.square', '2', '["coppice.encrypted",1,"test","iQgo7aUasjDh+Ci7HMnu8hW0eZIGGh7PuWSKTGAyv0K2ka58OUACbukU5Vi0"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (63, 74, 1, 'report.sum', 'sum', '["coppice.encrypted",1,"test","BHttSyuYN7Wp9wlJWVyjQOiksfO0jUatzZKECTUY1PWPklSxsTaoMGbANOOeNQ=="]', 'completed', NULL);
INSERT INTO coppice.results VALUES (84, 86, 1, 'report.sum', 'sum', '["coppice.encrypted",1,"test","xSC5NTCrVJZtqHs3qlPIRXi1VjBE0CZRnBHRGKNSaRLq33wrT+85yQXJ/UemnA=="]', 'completed', NULL);
INSERT INTO coppice.results VALUES (121, 122, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","GIYr1Ztm2nH3wMEOeAX6/Mf6ihn7NPfjAIeLK9n6uMBcf6zAQzt5xpGMBI6AGyevAH0Q"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (121, 123, 1, 'report.sum', 'sum', '["coppice.encrypted",1,"test","td0DMvz3GzmvTW/Qo4FLtKQsAx058iVtsF2NWABQW0U7Z57P/C4/IH+DpZjOlg=="]', 'completed', true);
INSERT INTO coppice.results VALUES (121, 124, 1, 'report.total', 'total', '["coppice.encrypted",1,"test","aK4VxxLokYRfKjzP2SmypDWmhwk1EVV6DUFjWH3+74ZMaZ/SZSUW6EW6enkhJw=="]', 'completed', NULL);
INSERT INTO coppice.results VALUES (121, 132, 2, 'coppice.signal', 'approve', '["coppice.encrypted",1,"test","IHbcE0mNdF2rxsnp8vT51tcdUaFirNvj82zH6uq/mO0ORzdd+SG8jvHDUUyknGo="]', 'completed', NULL);
INSERT INTO coppice.results VALUES (134, 135, 1, 'item', '1', '["coppice.encrypted",1,"test","IQbF7qXwaWV/qiu/7vAx8oV7ZdTYOp9iQgrpMvhGOzQpTwnJvyTq5PSRYyeU"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (137, 138, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","we0XtVlhsT04+eyS+cqFf4yF1BavLpFqBnnEvSp8T3IchIqY0xp612vuIpy/dcO+I1j3"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (137, 139, 1, 'report.sum', 'sum', '["coppice.encrypted",1,"test","4fpPxBL5sRmRRmA1nnxCKjErfN4Acb7MJICpGc3Q6kbm9BPaKlX7kWvERR21Mw=="]', 'completed', NULL);
INSERT INTO coppice.results VALUES (145, 149, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (137, 140, 1, 'report.total', 'total', '["coppice.encrypted",1,"test","wMbWmdcn9mCWeiVZ3jTyW/XYvuUIB9M42DqoSGBh4yRhFJhhv/xe+LhbA0o1oA=="]', 'completed', NULL);
INSERT INTO coppice.results VALUES (153, 155, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (150, 160, 1, 'report.square', '0', '1', 'completed', NULL);
INSERT INTO coppice.results VALUES (150, 161, 1, 'report.square', '1', '4', 'completed', NULL);
INSERT INTO coppice.results VALUES (159, 164, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (156, 168, 1, 'report.square', '0', '1', 'completed', NULL);
INSERT INTO coppice.results VALUES (156, 169, 1, 'report.square', '1', '4', 'completed', NULL);
INSERT INTO coppice.results VALUES (163, 171, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (156, 170, 1, 'report.square', '2', '9', 'completed', NULL);
INSERT INTO coppice.results VALUES (159, 165, 1, 'report.sum', 'sum', '14', 'completed', NULL);
INSERT INTO coppice.results VALUES (163, 172, 1, 'report.sum', 'sum', '14', 'completed', NULL);
INSERT INTO coppice.results VALUES (173, 186, 1, 'report.double', '0', '28', 'completed', NULL);
INSERT INTO coppice.results VALUES (173, 188, 1, 'report.double', '2', '4', 'completed', NULL);
INSERT INTO coppice.results VALUES (193, 194, 1, 'report.list', 'list', '[1,2,3]', 'completed', NULL);
INSERT INTO coppice.results VALUES (193, 195, 1, 'report.sum', 'sum', '14', 'completed', NULL);
INSERT INTO coppice.results VALUES (193, 196, 1, 'report.total', 'total', '34', 'completed', NULL);


--
-- Data for Name: retentions; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: schedule_runs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-31 09:25:47.004554+00', '2026-12-31 09:25:47.004554+00', 1, 64, '2026-12-31 09:25:47.266279+00', 'default', 'trigger', 'running', NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-31 09:25:49.252609+00', '2026-12-31 09:25:49.252609+00', 1, 137, '2026-12-31 09:25:50.258153+00', 'encrypted', 'trigger', 'running', NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (3, '2016-02-29 00:00:00+00', '2016-02-29 00:00:00+00', 1, 210, '2026-12-31 09:25:52.295742+00', 'leap', 'backfill', 'running', NULL, NULL, NULL);


--
-- Data for Name: schedule_waits; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: schedules; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.schedules VALUES ('default', '2026-12-31 09:25:45.230022+00', '2026-12-31 09:25:45.230022+00', '0 0 29 2 *', '', NULL, NULL, 0, 'skip', 0, 10, 'skip', false, 'report', '{default}', '{"kind":"report","args":{"Dies":"","Hangs":""},"meta":{"coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}}', 'default', '9a5cd35f2bafe1d9b547b3f0', '{9a5cd35f2bafe1d9b547b3f0}', '2026-12-31 09:25:45.230396+00', '2026-12-31 09:25:45.230396+00', NULL, NULL, NULL, NULL, '2026-12-31 09:25:45.230022+00', NULL, '2028-02-29 00:00:00+00', false, '{}', NULL, 0, 1, 0, 0, NULL, NULL, NULL, false, NULL, NULL);
INSERT INTO coppice.schedules VALUES ('encrypted', '2026-12-31 09:25:47.220748+00', '2026-12-31 09:25:47.220748+00', '0 0 29 2 *', '', NULL, NULL, 0, 'skip', 0, 10, 'skip', false, 'report', '{encrypted}', '{"kind":"report","args":["coppice.encrypted",1,"test","YmJhNGger93w09Kq1nYluRfwykcr5BFaNMU6iv7h/4isgYiVAbO0Jc5Gufm62oDrNyNCjBsR9W720FbEuiu0kM2P"],"queue":"encrypted","meta":{"coppice.expect":"[\"approve\"]","coppice.on_missing":"cancel"}}', 'encrypted', 'bd3f8271e8e421bb7961c3a5', '{bd3f8271e8e421bb7961c3a5}', '2026-12-31 09:25:47.221081+00', '2026-12-31 09:25:47.221081+00', NULL, NULL, NULL, NULL, '2026-12-31 09:25:47.220748+00', NULL, '2028-02-29 00:00:00+00', false, '{}', NULL, 0, 1, 0, 0, NULL, NULL, NULL, false, NULL, NULL);
INSERT INTO coppice.schedules VALUES ('daily', '2026-12-31 09:25:51.902073+00', '2026-12-31 09:25:51.902073+00', '@daily', 'Europe/Berlin', '2099-12-31 23:00:00+00', NULL, 0, 'latest', 0, 10, 'skip', false, 'item', '{default}', '{"kind":"item"}', NULL, '4f9e783389ab88fcdd673f2c', '{}', NULL, NULL, NULL, '2026-12-31 09:25:51.904626+00', 'root@app-1', 'created paused', '2026-12-31 09:25:51.902073+00', NULL, NULL, false, '{}', NULL, 0, 0, 0, 0, NULL, NULL, NULL, false, NULL, NULL);
INSERT INTO coppice.schedules VALUES ('leap', '2026-12-31 09:25:51.993178+00', '2026-12-31 09:25:51.993178+00', '0 0 29 2 *', 'UTC', NULL, NULL, 0, 'skip', 0, 10, 'queue', false, 'mail', '{leap}', '{"kind":"mail","queue":"leap"}', NULL, '18f43eb61b5a782449c3b86d', '{}', NULL, NULL, NULL, NULL, NULL, NULL, '2026-12-31 09:25:51.993178+00', NULL, '2026-12-31 09:25:54.263025+00', true, '{1456704000000000,1582934400000000}', '{"from":"2016-01-01T00:00:00Z","to":"2025-01-01T23:59:59Z","pace":10,"rerun":false,"ticks":3,"already_run":0,"done":1,"actor":"root@app-1","started_at":"2026-12-31T09:25:52.214525Z","cancelled":false,"paused":false,"cursor":"2016-02-29T00:00:00Z","paced_at":"2026-12-31T09:25:52.314525Z"}', 0, 1, 0, 0, NULL, NULL, NULL, false, NULL, NULL);


--
-- Data for Name: worker_kinds; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: workers; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.workers VALUES (1, '2026-12-31 09:25:45.174219+00', '2026-12-31 09:25:45.174219+00', '2100-01-01 00:00:00+00', NULL, 0, 6936, false, 'app-1', 'app-1', '{default}', '{item,report,report.double,report.list,report.publish,report.spread,report.square,report.sum,report.total,sum}', '{report,report.sum,report.total,sum}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.workers VALUES (2, '2026-12-31 09:25:47.147311+00', '2026-12-31 09:25:47.147311+00', '2100-01-01 00:00:00+00', NULL, 0, 7317, false, 'app-1', 'app-1', '{encrypted}', '{item,report,report.double,report.list,report.publish,report.spread,report.square,report.sum,report.total,sum}', '{report,report.sum,report.total,sum}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.workers VALUES (3, '2026-12-31 09:25:55.53911+00', '2026-12-31 09:25:55.53911+00', '2100-01-01 00:00:00+00', NULL, 0, 0, false, 'admin', '', '{remote}', '{resize}', '{}', NULL, 'b0b206db9656b219a6d7b4e29f1718a51a82c85399a5bfb4a7bc827d1b54c1e7', '3WUTCQ4S353MP', 'remote', '{215}', '{996091479383}', '2026-12-31 09:25:55.556357+00', true, NULL, NULL, NULL, NULL, NULL);


--
-- Name: api_tokens_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.api_tokens_id_seq', 3, true);


--
-- Name: audit_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.audit_id_seq', 40, true);


--
-- Name: bulks_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.bulks_id_seq', 2, true);


--
-- Name: goose_db_version_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.goose_db_version_id_seq', 78, true);


--
-- Name: job_ids; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.job_ids', 217, true);


--
-- Name: marks_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.marks_id_seq', 182, true);


--
-- Name: passes_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.passes_id_seq', 64, true);


--
-- Name: schedule_runs_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.schedule_runs_id_seq', 3, true);


--
-- Name: worker_ids; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.worker_ids', 3, true);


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
-- Name: audit_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX audit_tree ON coppice.audit USING btree (root_id, id);


--
-- Name: bulk_deaths_bulk; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX bulk_deaths_bulk ON coppice.bulk_deaths USING btree (bulk_id);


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
-- Name: history_20261231_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_dedup ON coppice.history_20261231 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_id; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_id ON ONLY coppice.history USING btree (id);


--
-- Name: history_20261231_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_id_idx ON coppice.history_20261231 USING btree (id);


--
-- Name: history_roots; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_roots ON ONLY coppice.history USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261231_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_id_idx1 ON coppice.history_20261231 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_tree ON ONLY coppice.history USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261231_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_root_id_parent_id_id_idx ON coppice.history_20261231 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270101_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270101_dedup ON coppice.history_20270101 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270101_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270101_id_idx ON coppice.history_20270101 USING btree (id);


--
-- Name: history_20270101_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270101_id_idx1 ON coppice.history_20270101 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270101_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270101_root_id_parent_id_id_idx ON coppice.history_20270101 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270102_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270102_dedup ON coppice.history_20270102 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270102_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270102_id_idx ON coppice.history_20270102 USING btree (id);


--
-- Name: history_20270102_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270102_id_idx1 ON coppice.history_20270102 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270102_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270102_root_id_parent_id_id_idx ON coppice.history_20270102 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270103_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270103_dedup ON coppice.history_20270103 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270103_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270103_id_idx ON coppice.history_20270103 USING btree (id);


--
-- Name: history_20270103_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270103_id_idx1 ON coppice.history_20270103 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270103_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270103_root_id_parent_id_id_idx ON coppice.history_20270103 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270104_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270104_dedup ON coppice.history_20270104 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270104_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270104_id_idx ON coppice.history_20270104 USING btree (id);


--
-- Name: history_20270104_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270104_id_idx1 ON coppice.history_20270104 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270104_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270104_root_id_parent_id_id_idx ON coppice.history_20270104 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270105_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270105_dedup ON coppice.history_20270105 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20270105_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270105_id_idx ON coppice.history_20270105 USING btree (id);


--
-- Name: history_20270105_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270105_id_idx1 ON coppice.history_20270105 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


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
-- Name: lifted_deadlines_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX lifted_deadlines_due ON coppice.lifted_deadlines USING btree (due_at);


--
-- Name: limits_retry; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX limits_retry ON coppice.limits USING btree (retry_queue, retry_at) WHERE (retry_at IS NOT NULL);


--
-- Name: passes_name; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX passes_name ON coppice.passes USING btree (name, id);


--
-- Name: rerun_bulks_open; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX rerun_bulks_open ON coppice.rerun_bulks USING btree (id) WHERE (state = ANY (ARRAY['running'::text, 'canary'::text]));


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
-- Name: history_20261231_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261231_id_idx;


--
-- Name: history_20261231_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261231_id_idx1;


--
-- Name: history_20261231_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261231_root_id_parent_id_id_idx;


--
-- Name: history_20270101_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270101_id_idx;


--
-- Name: history_20270101_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270101_id_idx1;


--
-- Name: history_20270101_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270101_root_id_parent_id_id_idx;


--
-- Name: history_20270102_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270102_id_idx;


--
-- Name: history_20270102_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270102_id_idx1;


--
-- Name: history_20270102_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270102_root_id_parent_id_id_idx;


--
-- Name: history_20270103_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270103_id_idx;


--
-- Name: history_20270103_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270103_id_idx1;


--
-- Name: history_20270103_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270103_root_id_parent_id_id_idx;


--
-- Name: history_20270104_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270104_id_idx;


--
-- Name: history_20270104_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270104_id_idx1;


--
-- Name: history_20270104_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270104_root_id_parent_id_id_idx;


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
            ELSE ((strpos((old.meta)::text, '"coppice.on_failure":'::text) > 0) OR (strpos((old.meta)::text, '"coppice.failed_tree":'::text) > 0))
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
-- Name: schedules guard_schedule; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER guard_schedule BEFORE UPDATE OF runs_started, cron ON coppice.schedules FOR EACH ROW WHEN (((old.params IS NOT NULL) OR old.continue_on_failure)) EXECUTE FUNCTION coppice.guard_schedule();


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
-- Name: schedules note_outdated_scheduler; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER note_outdated_scheduler BEFORE UPDATE OF error_at ON coppice.schedules FOR EACH ROW WHEN ((((old.params IS NOT NULL) OR old.continue_on_failure) AND (new.error_at = now()))) EXECUTE FUNCTION coppice.guard_schedule();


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
-- Name: audit require_archive; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER require_archive BEFORE INSERT ON coppice.audit FOR EACH ROW WHEN (((new.action = 'purge'::text) AND (new.queue IS DISTINCT FROM current_setting('coppice.may_purge'::text, true)))) EXECUTE FUNCTION coppice.require_archive();


--
-- Name: dead_jobs restored_dependent; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER restored_dependent AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_dependencies();


--
-- Name: queues set_archive_after; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER set_archive_after BEFORE INSERT OR UPDATE OF archive, dead_retention ON coppice.queues FOR EACH ROW WHEN ((new.archive OR (new.archive_after IS NOT NULL))) EXECUTE FUNCTION coppice.set_archive_after();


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


