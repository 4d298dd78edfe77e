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



--
-- Data for Name: api_tokens; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: archived_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: audit; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-31 09:25:32.162352+00', NULL, NULL, 'audit_retention', NULL, 'root@app-1', NULL, '{"before" : null, "after" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-31 09:25:32.162352+00', NULL, NULL, 'errors_retention', NULL, 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-31 09:25:32.162352+00', NULL, NULL, 'idle_retention', NULL, 'root@app-1', NULL, '{"before" : null, "after" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (4, '2026-12-31 09:25:32.298017+00', NULL, NULL, 'history_retention', 'default', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (5, '2026-12-31 09:25:32.412099+00', NULL, NULL, 'dead_archive', 'archived', 'root@app-1', NULL, '{"before" : null, "after" : "required"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (6, '2026-12-31 09:25:32.416596+00', NULL, NULL, 'dead_retention', 'archived', 'root@app-1', NULL, '{"before" : null, "after" : 3600}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (7, '2026-12-31 09:25:32.518912+00', NULL, NULL, 'queue_logs', 'default', 'root@app-1', NULL, '{"before" : null, "after" : "all"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (8, '2026-12-31 09:25:32.682657+00', NULL, NULL, 'queue_fair', 'default', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (9, '2026-12-31 09:25:34.986018+00', NULL, NULL, 'schedule_create', 'default', 'root@app-1', NULL, '{"after":{"cron":"0 0 29 2 *","zone":"UTC","missed":"skip","pace":10,"overlap":"skip"},"kind":"step","schedule":"nightly"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (10, '2026-12-31 09:25:35.18796+00', NULL, NULL, 'schedule_trigger', 'default', 'root@app-1', NULL, '{"overlap":"skip","schedule":"nightly"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (11, '2026-12-31 09:25:37.563539+00', NULL, NULL, 'queue_logs', 'coppice.run-81fa7fb4cf19', 'coppice run', NULL, '{"before" : null, "after" : "all"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (12, '2026-12-31 09:25:37.983281+00', NULL, NULL, 'queue_logs', 'coppice.run-81fa7fb4cf19', 'coppice run', NULL, '{"before" : "all", "after" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (13, '2026-12-31 09:25:38.171553+00', NULL, NULL, 'history_retention', 'coppice.run-81fa7fb4cf19', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (14, '2026-12-31 09:25:38.338107+00', NULL, NULL, 'schedule_trigger', 'default', 'root@app-1', NULL, '{"overlap":"skip","schedule":"nightly"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (15, '2026-12-31 09:25:38.567899+00', 16, 18, 'restore', 'default', 'root@app-1', NULL, '{"jobs":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (16, '2026-12-31 09:25:38.567899+00', 55, 55, 'restore', 'default', 'root@app-1', NULL, '{"jobs":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (17, '2026-12-31 09:25:38.567899+00', 55, 55, 'hold', 'default', 'coppice', 'runs of schedule nightly do not overlap; this one is released when its turn comes', '{"scope": "tree"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (18, '2026-12-31 09:25:38.842211+00', 20, NULL, 'complete', 'default', 'root@app-1', 'done', '{"jobs" : [22]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (19, '2026-12-31 09:25:39.065029+00', 28, NULL, 'dismiss', 'default', 'root@app-1', 'obsolete', '{"jobs" : [28, 30, 31]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (20, '2026-12-31 09:25:39.323569+00', 32, NULL, 'dismiss', 'default', 'root@app-1', 'obsolete', '{"jobs" : [32]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (21, '2026-12-31 09:25:39.55237+00', NULL, NULL, 'bulk_start', NULL, 'root@app-1', NULL, '{"bulk":1,"kind":"cancel","matched":2,"named":2,"options":{"scope":"job"}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (22, '2026-12-31 09:25:39.587031+00', 52, 52, 'cancel', 'later', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (23, '2026-12-31 09:25:39.587031+00', 63, 63, 'cancel', 'later', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (24, '2026-12-31 09:25:39.587031+00', NULL, NULL, 'bulk_done', NULL, 'coppice', NULL, '{"bulk" : 1, "done" : 2, "jobs" : 2, "refused" : 0, "failed" : 0}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (25, '2026-12-31 09:25:39.901928+00', 24, 24, 'rerun', 'default', 'root@app-1', NULL, '{"to":73,"jobs":4,"reused":0}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (26, '2026-12-31 09:25:39.901928+00', 73, 73, 'rerun', 'default', 'root@app-1', NULL, '{"from":24,"jobs":4,"reused":0}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (27, '2026-12-31 09:25:40.218007+00', 8, 10, 'rerun', 'default', 'root@app-1', NULL, '{"to":77,"jobs":3,"reused":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (28, '2026-12-31 09:25:40.218007+00', 77, 77, 'rerun', 'default', 'root@app-1', NULL, '{"from":8,"jobs":3,"reused":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (29, '2026-12-31 09:25:40.573327+00', 53, 53, 'dead_letter', 'archived', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (30, '2026-12-31 09:25:40.73604+00', NULL, NULL, 'bulk_start', NULL, 'root@app-1', NULL, '{"bulk":2,"kind":"move","matched":1,"options":{"scope":"job","move":{"to_queue":"default"}},"pace":1000001,"filter":{"queues":["retired"]}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (31, '2026-12-31 09:25:40.84432+00', NULL, NULL, 'bulk_pause', NULL, 'root@app-1', NULL, '{"bulk":2,"done":0}');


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



--
-- Data for Name: bulk_superseded; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: completions; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: dead_changes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fatal', 'a7245961446da748');
INSERT INTO coppice.dead_changes VALUES (3, 'default', 'step', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (5, 'default', 'step', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'undo', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (1, 'coppice.run-81fa7fb4cf19', 'run:copy', 'attempts_spent', 'a327b4dcaf6ed4e1');
INSERT INTO coppice.dead_changes VALUES (-2, 'default', 'step', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (-1, 'default', 'step', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (-2, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (-1, 'default', 'step', 'fatal', '5d05d19afb572ca2');
INSERT INTO coppice.dead_changes VALUES (-1, 'default', 'step', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_changes VALUES (1, 'archived', 'step', 'by_hand', 'a57bd676711172f3');


--
-- Data for Name: dead_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_jobs VALUES (3, 1, 21949172947, '2026-12-31 09:25:32.901649+00', '2026-12-31 09:25:32.91274+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 1, 1, '2026-12-31 09:25:36.439678+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, '{"coppice.share":"dies"}', NULL, NULL, NULL, '{"line":"dies"}', '2026-12-31 09:25:36.483372+00', false, 'fatal', 'a7245961446da748', NULL, 'exit status 65: log of {"line":"dies"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (6, 4, 897512534717, '2026-12-31 09:25:36.15837+00', '2026-12-31 09:25:33.060796+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 4, 1, '2026-12-31 09:25:36.488487+00', '2026-12-31 09:25:36.163039+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","XNVl98xsRqj3aRIeu1eoaSkOgYjQ3W6SgONQyQeGmFL4Gpi5nWUHpslFEXWhWJ0Tqy0="]', '2026-12-31 09:25:36.54544+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (26, 24, 790926897192, '2026-12-31 09:25:36.290935+00', '2026-12-31 09:25:33.773597+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 24, 1, '2026-12-31 09:25:36.466548+00', '2026-12-31 09:25:36.291347+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:36.54544+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (27, 24, 461202003369, '2026-12-31 09:25:33.770806+00', '2026-12-31 09:25:33.773597+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 24, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:33.773597+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.605926+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 26 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (24, 24, 383951019981, '2026-12-31 09:25:33.770806+00', '2026-12-31 09:25:33.773597+00', 0, 1, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'fail', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 26 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.712601+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 26 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (34, 32, 437818157587, '2026-12-31 09:25:36.377364+00', '2026-12-31 09:25:34.032247+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 32, 1, '2026-12-31 09:25:36.566066+00', '2026-12-31 09:25:36.377866+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:36.659098+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (38, 36, 649124426785, '2026-12-31 09:25:36.377364+00', '2026-12-31 09:25:34.118554+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 36, 1, '2026-12-31 09:25:36.586264+00', '2026-12-31 09:25:36.377866+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:36.659098+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (42, 40, 64925901881, '2026-12-31 09:25:36.394512+00', '2026-12-31 09:25:34.303481+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 40, 1, '2026-12-31 09:25:36.586264+00', '2026-12-31 09:25:36.394932+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:36.659098+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (50, 48, 438743336345, '2026-12-31 09:25:36.458344+00', '2026-12-31 09:25:34.534885+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 48, 1, '2026-12-31 09:25:36.601144+00', '2026-12-31 09:25:36.458734+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:36.659098+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (46, 44, 65282411079, '2026-12-31 09:25:36.410638+00', '2026-12-31 09:25:34.451722+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 44, 1, '2026-12-31 09:25:36.619818+00', '2026-12-31 09:25:36.411097+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:36.776689+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (14, 12, 877127007541, '2026-12-31 09:25:36.659098+00', '2026-12-31 09:25:33.393026+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 12, 1, '2026-12-31 09:25:36.78027+00', '2026-12-31 09:25:36.661653+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]","coppice.share":"acme"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:36.803383+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (35, 32, 759742870981, '2026-12-31 09:25:34.02996+00', '2026-12-31 09:25:34.032247+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 32, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:34.032247+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.831003+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 34 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (39, 36, 615757029969, '2026-12-31 09:25:34.115891+00', '2026-12-31 09:25:34.118554+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 36, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:34.118554+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.89889+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 38 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (36, 36, 896347020441, '2026-12-31 09:25:34.115891+00', '2026-12-31 09:25:34.118554+00', 0, 1, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:36.89889+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 38 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"undo\",\"args\":{}}","coppice.on_failure_undoes":"true","coppice.on_failure_when":"cancelled,dead,stalled"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.909597+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 38 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (43, 40, 185619419518, '2026-12-31 09:25:34.301581+00', '2026-12-31 09:25:34.303481+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 40, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:34.303481+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.949229+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 42 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (40, 40, 360104426671, '2026-12-31 09:25:34.301581+00', '2026-12-31 09:25:34.303481+00', 0, 1, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:36.949229+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 42 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"undo\",\"args\":{},\"queue\":\"later\"}","coppice.on_failure_undoes":"true","coppice.on_failure_when":"cancelled,dead,stalled"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.960149+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 42 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (51, 48, 3908594270, '2026-12-31 09:25:34.532536+00', '2026-12-31 09:25:34.534885+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 48, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:34.534885+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.982391+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 50 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (48, 48, 612941682422, '2026-12-31 09:25:34.532536+00', '2026-12-31 09:25:34.534885+00', 0, 1, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:36.982391+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 50 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"undo\",\"args\":{},\"queue\":\"later\"}","coppice.on_failure_undoes":"true","coppice.on_failure_when":"cancelled,dead,stalled"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.991309+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 50 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (47, 44, 630598390403, '2026-12-31 09:25:34.450071+00', '2026-12-31 09:25:34.451722+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 44, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:34.451722+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:37.003852+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 46 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (44, 44, 125540816958, '2026-12-31 09:25:34.450071+00', '2026-12-31 09:25:34.451722+00', 0, 1, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:37.003852+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 46 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"undo\",\"args\":\"dies\"}","coppice.on_failure_undoes":"true","coppice.on_failure_when":"cancelled,dead,stalled"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:37.011485+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 46 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (64, 64, 213542282452, '2026-12-31 09:25:37.011485+00', '2026-12-31 09:25:37.011762+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'undo', 'wait', 'retry', NULL, 1, '2026-12-31 09:25:37.022035+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"46","coppice.failed_tree":"44","coppice.failure_reason":"dead"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:37.034614+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (69, 65, 551620287709, '2026-12-31 09:25:37.668217+00', '2026-12-31 09:25:37.673342+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'coppice.run-81fa7fb4cf19', 'run:copy', 'wait', 'retry', 67, 2, '2026-12-31 09:25:37.706244+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"line":"y"}', '2026-12-31 09:25:37.784312+00', false, 'attempts_spent', 'a327b4dcaf6ed4e1', NULL, 'exit status 1', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (53, 53, 990167268535, '2026-12-31 09:25:34.763119+00', '2026-12-31 09:25:34.763657+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'archived', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'by_hand', 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 07:25:40.573327+00', false, 'by_hand', 'a57bd676711172f3', NULL, 'it was sent to the dead-letter queue by hand', NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: dead_tallies; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: dismissed_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dismissed_jobs VALUES (28, 28, 777068114663, '2026-12-31 09:25:33.897911+00', '2026-12-31 09:25:33.899445+00', 0, 1, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'fail', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 30 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.739263+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 30 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, '2026-12-31 09:25:39.065029+00', NULL, NULL, 0, 'root@app-1', 'obsolete', NULL, NULL);
INSERT INTO coppice.dismissed_jobs VALUES (30, 28, 384743953393, '2026-12-31 09:25:36.377364+00', '2026-12-31 09:25:33.899445+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 28, 1, '2026-12-31 09:25:36.566066+00', '2026-12-31 09:25:36.377866+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:36.605578+00', false, 'fatal', '5d05d19afb572ca2', NULL, 'exit status 65: log of "dies"', NULL, NULL, NULL, NULL, '2026-12-31 09:25:39.065029+00', NULL, NULL, 1, 'root@app-1', 'obsolete', NULL, NULL);
INSERT INTO coppice.dismissed_jobs VALUES (31, 28, 524227193428, '2026-12-31 09:25:33.897911+00', '2026-12-31 09:25:33.899445+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'wait', 'retry', 28, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:33.899445+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.732971+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 30 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, '2026-12-31 09:25:39.065029+00', NULL, NULL, 0, 'root@app-1', 'obsolete', NULL, NULL);
INSERT INTO coppice.dismissed_jobs VALUES (32, 32, 604398918333, '2026-12-31 09:25:34.02996+00', '2026-12-31 09:25:34.032247+00', 0, 1, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'step', 'fail', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 34 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.886336+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 34 died in queue "default": `exit status 65: log of "dies"`', NULL, NULL, NULL, NULL, '2026-12-31 09:25:39.323569+00', NULL, NULL, 0, 'root@app-1', 'obsolete', NULL, NULL);


--
-- Data for Name: dismissed_results; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dismissed_results VALUES (28, 29, 1, 'step', 'a', '["coppice.encrypted",1,"test","X7u+lm2OcjD6x3d28GzbDBRS3jZUF/pjztyYMmLASy9wfqWZ7AShlL/0Ejqv"]', 'completed', NULL);
INSERT INTO coppice.dismissed_results VALUES (32, 33, 1, 'step', 'a', '["coppice.encrypted",1,"test","VCFjRCY3nd0KAz3TQY95xh1zyaqstuiDri4Z/ZS40i68x+Qusnb8LICn4/fB"]', 'completed', NULL);


--
-- Data for Name: failure_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.failure_jobs VALUES (56, 1, false, false);
INSERT INTO coppice.failure_jobs VALUES (57, 4, false, false);
INSERT INTO coppice.failure_jobs VALUES (58, 16, false, false);
INSERT INTO coppice.failure_jobs VALUES (59, 20, false, false);
INSERT INTO coppice.failure_jobs VALUES (60, 12, false, false);
INSERT INTO coppice.failure_jobs VALUES (62, 40, true, false);
INSERT INTO coppice.failure_jobs VALUES (61, 36, true, true);
INSERT INTO coppice.failure_jobs VALUES (64, 44, true, false);
INSERT INTO coppice.failure_jobs VALUES (63, 48, true, false);
INSERT INTO coppice.failure_jobs VALUES (72, 52, false, false);


--
-- Data for Name: failures; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.failures VALUES (1, '2027-01-01 09:25:36.483372+00', false, false, 'stalled', 56, NULL, NULL);
INSERT INTO coppice.failures VALUES (4, '2027-01-01 09:25:36.54544+00', false, false, 'stalled', 57, NULL, NULL);
INSERT INTO coppice.failures VALUES (12, '2027-01-01 09:25:36.803383+00', false, false, 'stalled', 60, NULL, NULL);
INSERT INTO coppice.failures VALUES (36, '2027-01-01 09:25:36.909597+00', true, false, 'dead', 61, NULL, NULL);
INSERT INTO coppice.failures VALUES (40, '2027-01-01 09:25:36.960149+00', true, false, 'dead', 62, NULL, NULL);
INSERT INTO coppice.failures VALUES (48, '2027-01-01 09:25:36.991309+00', true, false, 'dead', 63, NULL, NULL);
INSERT INTO coppice.failures VALUES (44, '2027-01-01 09:25:37.011485+00', true, false, 'dead', 64, NULL, NULL);
INSERT INTO coppice.failures VALUES (16, '2027-01-01 09:25:36.54544+00', false, true, 'stalled', 58, NULL, NULL);
INSERT INTO coppice.failures VALUES (20, '2027-01-01 09:25:36.659098+00', false, false, 'stalled', 59, NULL, 'completed');
INSERT INTO coppice.failures VALUES (52, '2027-01-01 09:25:39.587031+00', false, false, 'cancelled', 72, NULL, NULL);


--
-- Data for Name: goose_db_version; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.goose_db_version VALUES (1, 0, true, '2026-12-31 09:25:30.583398');
INSERT INTO coppice.goose_db_version VALUES (2, 1, true, '2026-12-31 09:25:30.755281');
INSERT INTO coppice.goose_db_version VALUES (3, 2, true, '2026-12-31 09:25:30.979301');
INSERT INTO coppice.goose_db_version VALUES (4, 3, true, '2026-12-31 09:25:30.990508');
INSERT INTO coppice.goose_db_version VALUES (5, 4, true, '2026-12-31 09:25:30.991301');
INSERT INTO coppice.goose_db_version VALUES (6, 5, true, '2026-12-31 09:25:31.000425');
INSERT INTO coppice.goose_db_version VALUES (7, 6, true, '2026-12-31 09:25:31.025711');
INSERT INTO coppice.goose_db_version VALUES (8, 7, true, '2026-12-31 09:25:31.026029');
INSERT INTO coppice.goose_db_version VALUES (9, 8, true, '2026-12-31 09:25:31.031962');
INSERT INTO coppice.goose_db_version VALUES (10, 9, true, '2026-12-31 09:25:31.040479');
INSERT INTO coppice.goose_db_version VALUES (11, 10, true, '2026-12-31 09:25:31.046722');
INSERT INTO coppice.goose_db_version VALUES (12, 11, true, '2026-12-31 09:25:31.046954');
INSERT INTO coppice.goose_db_version VALUES (13, 12, true, '2026-12-31 09:25:31.054872');
INSERT INTO coppice.goose_db_version VALUES (14, 13, true, '2026-12-31 09:25:31.055175');
INSERT INTO coppice.goose_db_version VALUES (15, 14, true, '2026-12-31 09:25:31.063696');
INSERT INTO coppice.goose_db_version VALUES (16, 15, true, '2026-12-31 09:25:31.074392');
INSERT INTO coppice.goose_db_version VALUES (17, 16, true, '2026-12-31 09:25:31.076991');
INSERT INTO coppice.goose_db_version VALUES (18, 17, true, '2026-12-31 09:25:31.089364');
INSERT INTO coppice.goose_db_version VALUES (19, 18, true, '2026-12-31 09:25:31.089718');
INSERT INTO coppice.goose_db_version VALUES (20, 19, true, '2026-12-31 09:25:31.098735');
INSERT INTO coppice.goose_db_version VALUES (21, 20, true, '2026-12-31 09:25:31.103494');
INSERT INTO coppice.goose_db_version VALUES (22, 21, true, '2026-12-31 09:25:31.110252');
INSERT INTO coppice.goose_db_version VALUES (23, 22, true, '2026-12-31 09:25:31.11555');
INSERT INTO coppice.goose_db_version VALUES (24, 23, true, '2026-12-31 09:25:31.121026');
INSERT INTO coppice.goose_db_version VALUES (25, 24, true, '2026-12-31 09:25:31.125431');
INSERT INTO coppice.goose_db_version VALUES (26, 25, true, '2026-12-31 09:25:31.130369');
INSERT INTO coppice.goose_db_version VALUES (27, 26, true, '2026-12-31 09:25:31.131613');
INSERT INTO coppice.goose_db_version VALUES (28, 27, true, '2026-12-31 09:25:31.132507');
INSERT INTO coppice.goose_db_version VALUES (29, 28, true, '2026-12-31 09:25:31.13312');
INSERT INTO coppice.goose_db_version VALUES (30, 29, true, '2026-12-31 09:25:31.136808');
INSERT INTO coppice.goose_db_version VALUES (31, 30, true, '2026-12-31 09:25:31.153792');
INSERT INTO coppice.goose_db_version VALUES (32, 31, true, '2026-12-31 09:25:31.159097');
INSERT INTO coppice.goose_db_version VALUES (33, 32, true, '2026-12-31 09:25:31.162868');
INSERT INTO coppice.goose_db_version VALUES (34, 33, true, '2026-12-31 09:25:31.164423');
INSERT INTO coppice.goose_db_version VALUES (35, 34, true, '2026-12-31 09:25:31.167352');
INSERT INTO coppice.goose_db_version VALUES (36, 35, true, '2026-12-31 09:25:31.178654');
INSERT INTO coppice.goose_db_version VALUES (37, 36, true, '2026-12-31 09:25:31.178931');
INSERT INTO coppice.goose_db_version VALUES (38, 37, true, '2026-12-31 09:25:31.18234');
INSERT INTO coppice.goose_db_version VALUES (39, 38, true, '2026-12-31 09:25:31.185757');
INSERT INTO coppice.goose_db_version VALUES (40, 39, true, '2026-12-31 09:25:31.193352');
INSERT INTO coppice.goose_db_version VALUES (41, 40, true, '2026-12-31 09:25:31.202784');
INSERT INTO coppice.goose_db_version VALUES (42, 41, true, '2026-12-31 09:25:31.206494');
INSERT INTO coppice.goose_db_version VALUES (43, 42, true, '2026-12-31 09:25:31.227735');
INSERT INTO coppice.goose_db_version VALUES (44, 43, true, '2026-12-31 09:25:31.229675');
INSERT INTO coppice.goose_db_version VALUES (45, 44, true, '2026-12-31 09:25:31.229881');
INSERT INTO coppice.goose_db_version VALUES (46, 45, true, '2026-12-31 09:25:31.231516');
INSERT INTO coppice.goose_db_version VALUES (47, 46, true, '2026-12-31 09:25:31.232367');
INSERT INTO coppice.goose_db_version VALUES (48, 47, true, '2026-12-31 09:25:31.233842');
INSERT INTO coppice.goose_db_version VALUES (49, 48, true, '2026-12-31 09:25:31.237765');
INSERT INTO coppice.goose_db_version VALUES (50, 49, true, '2026-12-31 09:25:31.23901');
INSERT INTO coppice.goose_db_version VALUES (51, 50, true, '2026-12-31 09:25:31.242307');
INSERT INTO coppice.goose_db_version VALUES (52, 51, true, '2026-12-31 09:25:31.248409');
INSERT INTO coppice.goose_db_version VALUES (53, 52, true, '2026-12-31 09:25:31.250987');
INSERT INTO coppice.goose_db_version VALUES (54, 53, true, '2026-12-31 09:25:31.26024');
INSERT INTO coppice.goose_db_version VALUES (55, 54, true, '2026-12-31 09:25:31.270477');
INSERT INTO coppice.goose_db_version VALUES (56, 55, true, '2026-12-31 09:25:31.279809');
INSERT INTO coppice.goose_db_version VALUES (57, 56, true, '2026-12-31 09:25:31.29373');
INSERT INTO coppice.goose_db_version VALUES (58, 57, true, '2026-12-31 09:25:31.294018');
INSERT INTO coppice.goose_db_version VALUES (59, 58, true, '2026-12-31 09:25:31.296622');
INSERT INTO coppice.goose_db_version VALUES (60, 59, true, '2026-12-31 09:25:31.298414');
INSERT INTO coppice.goose_db_version VALUES (61, 60, true, '2026-12-31 09:25:31.302934');
INSERT INTO coppice.goose_db_version VALUES (62, 61, true, '2026-12-31 09:25:31.306535');
INSERT INTO coppice.goose_db_version VALUES (63, 62, true, '2026-12-31 09:25:31.307715');
INSERT INTO coppice.goose_db_version VALUES (64, 63, true, '2026-12-31 09:25:31.31159');
INSERT INTO coppice.goose_db_version VALUES (65, 64, true, '2026-12-31 09:25:31.318198');
INSERT INTO coppice.goose_db_version VALUES (66, 65, true, '2026-12-31 09:25:31.32554');
INSERT INTO coppice.goose_db_version VALUES (67, 66, true, '2026-12-31 09:25:31.328102');
INSERT INTO coppice.goose_db_version VALUES (68, 67, true, '2026-12-31 09:25:31.329209');
INSERT INTO coppice.goose_db_version VALUES (69, 68, true, '2026-12-31 09:25:31.330207');
INSERT INTO coppice.goose_db_version VALUES (70, 69, true, '2026-12-31 09:25:31.330915');
INSERT INTO coppice.goose_db_version VALUES (71, 70, true, '2026-12-31 09:25:31.331629');
INSERT INTO coppice.goose_db_version VALUES (72, 71, true, '2026-12-31 09:25:31.333372');
INSERT INTO coppice.goose_db_version VALUES (73, 72, true, '2026-12-31 09:25:31.337513');
INSERT INTO coppice.goose_db_version VALUES (74, 73, true, '2026-12-31 09:25:31.344483');
INSERT INTO coppice.goose_db_version VALUES (75, 74, true, '2026-12-31 09:25:31.367578');
INSERT INTO coppice.goose_db_version VALUES (76, 75, true, '2026-12-31 09:25:31.369273');
INSERT INTO coppice.goose_db_version VALUES (77, 76, true, '2026-12-31 09:25:31.370908');
INSERT INTO coppice.goose_db_version VALUES (78, 77, true, '2026-12-31 09:25:31.373201');


--
-- Data for Name: history_20261231; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.history_20261231 VALUES (5, 4, 101977202260, '2026-12-31 09:25:33.058026+00', '2026-12-31 09:25:33.060796+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 4, 1, '2026-12-31 09:25:36.068273+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","3quDwhXxiG9pJWwddSgCLg+vMCP1XwGfqHaVjBG0NuYd2Gs0plQbQms7NM3tNA=="]', '2026-12-31 09:25:36.15837+00', NULL, NULL, '["coppice.encrypted",1,"test","iRfs/9UOh4vMRI48E9njEKR2McXajdM9CQOzmt9+9xQu8sZ9R3/Ry7Dv323/"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (17, 16, 467706626351, '2026-12-31 09:25:33.507967+00', '2026-12-31 09:25:33.509689+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 16, 1, '2026-12-31 09:25:36.20451+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.250079+00', NULL, NULL, '["coppice.encrypted",1,"test","MACTTLA0Md4hMkckSZyF5LnRb4fM11BKDDKOu8P+FrGo5WawfspV839vM/L8"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (25, 24, 171311792596, '2026-12-31 09:25:33.770806+00', '2026-12-31 09:25:33.773597+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 24, 1, '2026-12-31 09:25:36.20451+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.290935+00', NULL, NULL, '["coppice.encrypted",1,"test","xTfbkRhEcr/6Ob8UorfH6EQu0Eq8arTUEcQDAZtrEryPvEGZZFNi2aL+38Bj"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (21, 20, 547181113185, '2026-12-31 09:25:33.631451+00', '2026-12-31 09:25:33.636134+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 20, 1, '2026-12-31 09:25:36.20451+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.30681+00', NULL, NULL, '["coppice.encrypted",1,"test","RmSsBU07XleWssBDPnQ6m/7oQAfyBAJFXj01DF4i+M7rYBaeiYDZIw8Rinyu"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (29, 28, 486520116737, '2026-12-31 09:25:33.897911+00', '2026-12-31 09:25:33.899445+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 28, 1, '2026-12-31 09:25:36.20451+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.377364+00', NULL, NULL, '["coppice.encrypted",1,"test","X7u+lm2OcjD6x3d28GzbDBRS3jZUF/pjztyYMmLASy9wfqWZ7AShlL/0Ejqv"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (33, 32, 850433240989, '2026-12-31 09:25:34.02996+00', '2026-12-31 09:25:34.032247+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 32, 1, '2026-12-31 09:25:36.20451+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.377364+00', NULL, NULL, '["coppice.encrypted",1,"test","VCFjRCY3nd0KAz3TQY95xh1zyaqstuiDri4Z/ZS40i68x+Qusnb8LICn4/fB"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (37, 36, 938933236866, '2026-12-31 09:25:34.115891+00', '2026-12-31 09:25:34.118554+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 36, 1, '2026-12-31 09:25:36.20451+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.377364+00', NULL, NULL, '["coppice.encrypted",1,"test","+nas3NI+QOAY2tT8jnl0kd2XmOos3RJlG1Zi1EGJdq7pEm0YvgQZvyO3ZtgN"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (41, 40, 46992946651, '2026-12-31 09:25:34.301581+00', '2026-12-31 09:25:34.303481+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 40, 1, '2026-12-31 09:25:36.20451+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.394512+00', NULL, NULL, '["coppice.encrypted",1,"test","A0zHxyIjdBvibHNYEUE7xANfrqfSs9iwdj0HYbd/uDQxShb2Y7iGnN2hec5p"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (45, 44, 503747698576, '2026-12-31 09:25:34.450071+00', '2026-12-31 09:25:34.451722+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 44, 1, '2026-12-31 09:25:36.236893+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.410638+00', NULL, NULL, '["coppice.encrypted",1,"test","v2Z4sGclq1JKMiVUNNa1ZI8lUzDQHpy6BFafiOcJIj1nm6hlPYL1rflJl5uE"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (49, 48, 623778430676, '2026-12-31 09:25:34.532536+00', '2026-12-31 09:25:34.534885+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 48, 1, '2026-12-31 09:25:36.428398+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.458344+00', NULL, NULL, '["coppice.encrypted",1,"test","jVL3kBj6JbIVk9RQZ0iEIikqV4fy9dVLWGE+sxZWnR5iewaJfb/ZU0zTxIH8"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (2, 1, 922472800637, '2026-12-31 09:25:32.901649+00', '2026-12-31 09:25:32.91274+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 1, 1, '2026-12-31 09:25:36.439678+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, '{"coppice.share":"lives"}', NULL, NULL, NULL, '{"line":"lives"}', '2026-12-31 09:25:36.474079+00', NULL, NULL, '["coppice.encrypted",1,"test","SZv2Ttpmd7Y5S8TALOO63uXeMdeD6Dccm0VovCbQIcyldXhC1fRjXJtstssS"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (9, 8, 562861706462, '2026-12-31 09:25:33.210237+00', '2026-12-31 09:25:33.212042+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 8, 1, '2026-12-31 09:25:36.439678+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, '{"coppice.share":"acme"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.54544+00', NULL, NULL, '["coppice.encrypted",1,"test","iSn9Z7Bde0Q6Y/XjHVEyuhmP9z5cvDf8EQgppVD3NjtLT/V4kx6qW118NYmJ"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (13, 12, 449069669880, '2026-12-31 09:25:33.388551+00', '2026-12-31 09:25:33.393026+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 12, 1, '2026-12-31 09:25:36.619818+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, '{"coppice.share":"acme"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.659098+00', NULL, NULL, '["coppice.encrypted",1,"test","Da07Ol1DlVylMcafFEQibVJGycBMi4Ro4O7ShmmIG3weQ4wlpL5oG7YeolrX"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (56, 56, 322553291823, '2026-12-31 09:25:36.483372+00', '2026-12-31 09:25:36.483721+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'alert', 'wait', 'retry', NULL, 1, '2026-12-31 09:25:36.586264+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"3","coppice.failed_tree":"1","coppice.failure_reason":"stalled"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.659098+00', NULL, NULL, '["coppice.encrypted",1,"test","mvFBQYFCTIt2iMOqPL/+rHXIeqoSjrHsqOsbluNe0+JNDEfvromjPbnXcETB"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (10, 8, 695395761320, '2026-12-31 09:25:36.54544+00', '2026-12-31 09:25:33.212042+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 8, 1, '2026-12-31 09:25:36.632745+00', '2026-12-31 09:25:36.545749+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]","coppice.share":"acme"}', NULL, NULL, NULL, '"lives"', '2026-12-31 09:25:36.776689+00', NULL, NULL, '["coppice.encrypted",1,"test","LvJt+Jm89qbmepsazafuKuFndMHmZ0Wx+5wPfcQQlaz7X3HxhbJitPjBnY3F"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (57, 57, 544378717527, '2026-12-31 09:25:36.54544+00', '2026-12-31 09:25:36.546732+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'alert', 'wait', 'retry', NULL, 1, '2026-12-31 09:25:36.632745+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"6","coppice.failed_tree":"4","coppice.failure_reason":"stalled"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","W3dVdsmSP5xdR+nBxf/X/Mc0z1DJr3PzUoWBqbimMkue0n+Xprf22ZT3mPrQOUCt2A=="]', '2026-12-31 09:25:36.776689+00', NULL, NULL, '["coppice.encrypted",1,"test","7tA/x4Xh4QFVT7XcPAh9slZKGONx/6SpOa/vba9yTPJyQ/9ZZgTY4C3uWUob"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (58, 58, 8377330292, '2026-12-31 09:25:36.54544+00', '2026-12-31 09:25:36.546732+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'alert', 'wait', 'retry', NULL, 1, '2026-12-31 09:25:36.656843+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"18","coppice.failed_tree":"16","coppice.failure_reason":"stalled"}', NULL, NULL, NULL, '"ops"', '2026-12-31 09:25:36.776689+00', NULL, NULL, '["coppice.encrypted",1,"test","5PguNape/NotzKFPe7Lt67uvMaE+Dsj07M6LvwbGNb0VL0SgJ5ftRe8Km6x8"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (59, 59, 114772279833, '2026-12-31 09:25:36.659098+00', '2026-12-31 09:25:36.720352+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'alert', 'wait', 'retry', NULL, 1, '2026-12-31 09:25:36.78027+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"22","coppice.failed_tree":"20","coppice.failure_reason":"stalled"}', NULL, NULL, NULL, '"ops"', '2026-12-31 09:25:36.837867+00', NULL, NULL, '["coppice.encrypted",1,"test","3KwLkoUlpQqdGsD3tFVgpcKt9YLwKFk5pFcwk0NDxpr6ypehGdsGwywf/fQf"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (11, 8, 242399693624, '2026-12-31 09:25:36.776689+00', '2026-12-31 09:25:33.212042+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 8, 1, '2026-12-31 09:25:36.791087+00', '2026-12-31 09:25:36.777119+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]","coppice.share":"acme"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.847823+00', NULL, NULL, '["coppice.encrypted",1,"test","e+f/7C4SmueNQMS8zXpFax2Z+vXaSHKrxKf1hwGyOr3SMeGx5cIiC7XZw4hc"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (60, 60, 470925766645, '2026-12-31 09:25:36.803383+00', '2026-12-31 09:25:36.803708+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'alert', 'wait', 'retry', NULL, 1, '2026-12-31 09:25:36.820204+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"14","coppice.failed_tree":"12","coppice.failure_reason":"stalled","coppice.share":"acme"}', NULL, NULL, NULL, '"ops"', '2026-12-31 09:25:36.875738+00', NULL, NULL, '["coppice.encrypted",1,"test","v1kHqtRnIdArgOxN0wZgBRG26KD4p5/7JZm6Y2SCqoWZQzXS68sv+T1jGWsS"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (8, 8, 242307636371, '2026-12-31 09:25:33.210237+00', '2026-12-31 09:25:33.212042+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', NULL, 1, '2026-12-31 09:25:36.856261+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.share":"acme"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.894225+00', NULL, NULL, '["coppice.encrypted",1,"test","eYQHzTAD2jIa3qZMeLjwd1CpyjLihzHVU7nBmy4oxk8zsqWc/pYwcQMXiTTt"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (61, 61, 635192629767, '2026-12-31 09:25:36.909597+00', '2026-12-31 09:25:36.90987+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'undo', 'wait', 'retry', NULL, 1, '2026-12-31 09:25:36.943863+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"38","coppice.failed_tree":"36","coppice.failure_reason":"dead"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:36.970017+00', NULL, NULL, '["coppice.encrypted",1,"test","FEKZm/No617xnqVeUUzDcSbev86vYpvSxvUSQpkJcykT5aOI/gmiC9Hn/4F+"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (66, 65, 131083724512, '2026-12-31 09:25:37.548729+00', '2026-12-31 09:25:37.552201+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'coppice.run-81fa7fb4cf19', 'run:list', 'wait', 'retry', 65, 2, '2026-12-31 09:25:37.604704+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:37.626787+00', NULL, NULL, '"x\ny"', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (68, 65, 319923025790, '2026-12-31 09:25:37.668217+00', '2026-12-31 09:25:37.673342+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'coppice.run-81fa7fb4cf19', 'run:copy', 'wait', 'retry', 67, 2, '2026-12-31 09:25:37.710119+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"line":"x"}', '2026-12-31 09:25:37.733517+00', NULL, NULL, '"x-mon"', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (70, 70, 101855004482, '2026-12-31 09:25:37.884629+00', '2026-12-31 09:25:37.885574+00', 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'coppice.run-81fa7fb4cf19', 'run:on_failure', 'wait', 'retry', NULL, 2, '2026-12-31 09:25:37.894105+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"69","coppice.failed_tree":"65","coppice.failure_reason":"stalled","run.command":"coppice run /app/pipeline.yaml --env DAY=... (on app-1)"}', NULL, NULL, NULL, '{"failed":["copy"],"tree":65}', '2026-12-31 09:25:37.901668+00', NULL, NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (22, 20, 89686518984, '2026-12-31 09:25:36.30681+00', '2026-12-31 09:25:33.636134+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 20, 1, '2026-12-31 09:25:36.601144+00', '2026-12-31 09:25:36.324969+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:38.842211+00', 'root@app-1', NULL, '2', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (28, 28, 777068114663, '2026-12-31 09:25:33.897911+00', '2026-12-31 09:25:33.899445+00', 0, 1, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'cancelled', 'default', 'step', 'fail', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 315360000000, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 30 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:39.065029+00', 'root@app-1', 'dismissed: obsolete', NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (30, 28, 384743953393, '2026-12-31 09:25:36.377364+00', '2026-12-31 09:25:33.899445+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'cancelled', 'default', 'step', 'wait', 'retry', 28, 1, '2026-12-31 09:25:36.566066+00', '2026-12-31 09:25:36.377866+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 315360000000, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', '2026-12-31 09:25:39.065029+00', 'root@app-1', 'dismissed: obsolete', NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (31, 28, 524227193428, '2026-12-31 09:25:33.897911+00', '2026-12-31 09:25:33.899445+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'cancelled', 'default', 'step', 'wait', 'retry', 28, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:33.899445+00', NULL, NULL, NULL, NULL, 315360000000, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:39.065029+00', 'root@app-1', 'dismissed: obsolete', NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (32, 32, 604398918333, '2026-12-31 09:25:34.02996+00', '2026-12-31 09:25:34.032247+00', 0, 1, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'cancelled', 'default', 'step', 'fail', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 315360000000, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 34 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', '2026-12-31 09:25:39.323569+00', 'root@app-1', 'dismissed: obsolete', NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (63, 63, 809043720166, '2026-12-31 09:25:36.991309+00', '2026-12-31 09:25:36.991582+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'cancelled', 'later', 'undo', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'cancelled', 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"50","coppice.failed_tree":"48","coppice.failure_reason":"dead"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:39.587031+00', 'root@app-1', NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (52, 52, 985657086048, '2026-12-31 09:25:34.662254+00', '2026-12-31 09:25:34.663948+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'cancelled', 'later', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'cancelled', 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"alert\",\"args\":\"ops\"}","coppice.on_failure_when":"cancelled,dead,stalled"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:39.587031+00', 'root@app-1', NULL, NULL, false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.history_20261231 VALUES (78, 77, 745306493471, '2026-12-31 09:25:40.218007+00', '2026-12-31 09:25:40.256193+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'step', 'wait', 'retry', 77, NULL, NULL, '2026-12-31 09:25:40.256193+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, '{"coppice.reused_from":"9","coppice.share":"acme"}', NULL, NULL, NULL, '{}', '2026-12-31 09:25:40.256193+00', NULL, NULL, '["coppice.encrypted",1,"test","iSn9Z7Bde0Q6Y/XjHVEyuhmP9z5cvDf8EQgppVD3NjtLT/V4kx6qW118NYmJ"]', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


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

INSERT INTO coppice.history_parts VALUES ('-infinity', NULL, 0, false, 'history_20261231');
INSERT INTO coppice.history_parts VALUES ('-infinity', NULL, 0, false, 'history_default');


--
-- Data for Name: idempotency_keys; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\xe4cd1065639696193162656e95abd8dffc5cee88e63a7c961529f72b395bd1ed', '\xe4cd1065639696193162656e95abd8dffc5cee88e63a7c961529f72b395bd1ed', '{"tree":1}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\x6df83dbbbbf5340abeca08952e44ffb9f39034a529e9058e5d9d773e1092d078', '\x6df83dbbbbf5340abeca08952e44ffb9f39034a529e9058e5d9d773e1092d078', '{"tree":1}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\x7e494c3b34ccbb2fd914d225ee95dc590f6d9c46e3c5584c160e083d27ad125b', '\x7e494c3b34ccbb2fd914d225ee95dc590f6d9c46e3c5584c160e083d27ad125b', '{"tree":1,"inserted":true}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\x78812de35a25e2b63a16112f2448160f4fe9c5222821dcc5fd26b19fdf588063', '\x78812de35a25e2b63a16112f2448160f4fe9c5222821dcc5fd26b19fdf588063', '{"tree":65,"shape":"dd861251f12ff09ab86e08ca","steps":{"copy":{"digest":"7f95f08764076cc3ff658b61","source":"list"},"list":{"digest":"b23f7874f0d1b4534eafd8c4"}},"failure":70,"finished":false,"env":{"DAY":"3df0e67721a1cf1625f797e5b64f2a54"},"commands":{"run:copy":"4aee9469eff8100705858b6d","run:list":"240dc6ed46094baeeeb236d2"}}');


--
-- Data for Name: job_bulk_entries; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_bulk_entries VALUES (2, 0, '{54}', '{}');


--
-- Data for Name: job_bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_bulks VALUES (1, '2026-12-31 09:25:39.55237+00', '2026-12-31 09:25:39.674704+00', '2026-12-31 09:25:39.674704+00', NULL, NULL, '2026-12-31 09:25:39.55237+00', NULL, NULL, '2026-12-31 09:25:39.55237+00', 2, 2, 2, 0, 2, 0, 0, 0, 0, 0, NULL, -1, NULL, NULL, NULL, NULL, NULL, 1000, false, 'cancel', 'done', 'root@app-1', NULL, NULL, NULL, '{"scope":"job"}', '{"waiting":0,"again":0,"stopped":0,"reopened":0,"detached":0,"keys":0,"held":0,"released":0,"skipped":0,"along":0,"cancelled":0}', '{}', '[]', '[]', '{}', NULL, NULL, 0, NULL);
INSERT INTO coppice.job_bulks VALUES (2, '2026-12-31 09:25:40.73604+00', NULL, NULL, NULL, NULL, '2026-12-31 09:25:40.73604+00', NULL, NULL, '2026-12-31 09:25:40.73604+00', 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1000001, -1.000000999999999e+15, NULL, NULL, NULL, NULL, NULL, 1000, false, 'move', 'paused', 'root@app-1', NULL, NULL, '{"queues":["retired"]}', '{"scope":"job","move":{"to_queue":"default"}}', '{"along" : 0}', '{}', '[]', '[]', '{}', NULL, NULL, 1.000001e+15, NULL);


--
-- Data for Name: job_errors; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_errors VALUES (55, 55, 1, '2026-12-31 09:25:36.099478+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (3, 1, 1, '2026-12-31 09:25:36.483372+00', 1, 0, 'error', 'exit status 65: log of {"line":"dies"}', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (6, 4, 1, '2026-12-31 09:25:36.54544+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (18, 16, 1, '2026-12-31 09:25:36.54544+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (26, 24, 1, '2026-12-31 09:25:36.54544+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (30, 28, 1, '2026-12-31 09:25:36.605578+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (22, 20, 1, '2026-12-31 09:25:36.659098+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (34, 32, 1, '2026-12-31 09:25:36.659098+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (38, 36, 1, '2026-12-31 09:25:36.659098+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (42, 40, 1, '2026-12-31 09:25:36.659098+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (50, 48, 1, '2026-12-31 09:25:36.659098+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (46, 44, 1, '2026-12-31 09:25:36.776689+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (14, 12, 1, '2026-12-31 09:25:36.803383+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (64, 64, 1, '2026-12-31 09:25:37.034614+00', 1, 0, 'error', 'exit status 65: log of "dies"', NULL, NULL, true);
INSERT INTO coppice.job_errors VALUES (69, 65, 2, '2026-12-31 09:25:37.784312+00', 1, 0, 'error', 'exit status 1', NULL, NULL, true);


--
-- Data for Name: job_logs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_logs VALUES (55, 732810379486, 1, 14, '2026-12-31 09:25:36.095794+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","jpag/eLhCzC8k+n7sT4oxKPJZjx9Z5vfi5xd7KxrsRqksZ4q+4HFh53Hk7O46Wka+DSRnWwHIdlKACpv5+T/g1wcA2FeSV2y"]', NULL);
INSERT INTO coppice.job_logs VALUES (5, 101977202260, 1, 10, '2026-12-31 09:25:36.172951+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","UN0qCf20IW83EETmB/JSnftOqVuXJMU+qXz1oKR5Y6zX96fOIhIlKWeC1pTRNxn4Xd61CdUBpEaDZTXCg9GSgfkr"]', NULL);
INSERT INTO coppice.job_logs VALUES (17, 467706626351, 1, 10, '2026-12-31 09:25:36.235998+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","PdE7qni8gIFKRttGAaZ3paNDw4PvmIBXfQGvo7qXBDm72PuA8auVKZuRuZjZo4p1jSXgyZRDMctfpYLDQjjkVyth"]', NULL);
INSERT INTO coppice.job_logs VALUES (25, 171311792596, 1, 10, '2026-12-31 09:25:36.2805+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","TT4ZAszEJM4R16XP1yZVE9RFzKnrtGttv2igdAGVCVs1356Kwt7ANt8CRVa8aT5lQG71dhpTLO12g09Y6zXrlcRC"]', NULL);
INSERT INTO coppice.job_logs VALUES (21, 547181113185, 1, 10, '2026-12-31 09:25:36.309828+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","zMZTCK+PZKXOVVQcEDdXRJAt/rIE//f7UxLMByvN9FqQ189ZCyJOpdX8vSz7ihL9xeeC9U9WiYefFliyJfxOpYfX"]', NULL);
INSERT INTO coppice.job_logs VALUES (29, 486520116737, 1, 10, '2026-12-31 09:25:36.309828+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","bEYPA/b1KOWplfxRGGmjPyhsFktD284tMxSidWCL1IgwJzQArvzWVO1NdgY/TwfibBW1x7cewu6Ja2BaNqANDOrP"]', NULL);
INSERT INTO coppice.job_logs VALUES (33, 850433240989, 1, 10, '2026-12-31 09:25:36.345744+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","mkRMDsAa4Nb0F15/2bE86cWOM+f2wQplNUXqdYIriThCwpCA5uX7/z8DWZQxl31Ks1nMEOWuz2sz2aeu9I2OdM09"]', NULL);
INSERT INTO coppice.job_logs VALUES (37, 938933236866, 1, 10, '2026-12-31 09:25:36.39628+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","ZXIeTA1DVH7sL5u5xoMBYw4rTejNdygEnM9jnzFSbD/JleuClM9E3w71Wv//3rxMAVUajA3CRnUoQfMCtXAT1CNJ"]', NULL);
INSERT INTO coppice.job_logs VALUES (41, 46992946651, 1, 10, '2026-12-31 09:25:36.39628+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","Y9H5RGT42MBh8N4rt8si4VZCU82OrQYVPxbQmtX2A4vkgW5B6BCPzJVeOVIjghOIfOPt/Je7RfxKG8uNHnfCKgM/"]', NULL);
INSERT INTO coppice.job_logs VALUES (45, 503747698576, 1, 10, '2026-12-31 09:25:36.412266+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","HsVuQi9vH6JQHqHtjtclkSxmGENeDBFZFqCabn/Cn5beEe/30LZNWbAqY4EpDC6qw1dYNkoa7Gq35x7uG5L9paSW"]', NULL);
INSERT INTO coppice.job_logs VALUES (49, 623778430676, 1, 10, '2026-12-31 09:25:36.459514+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","TaHkFXbZ7bV6TW+lZsqEgDUcVrqt7/LSG+nKwlal/CASVa3l3KUwVHoQiJRZhAnUUi8e+s19oY0sXczqVFFXR2zb"]', NULL);
INSERT INTO coppice.job_logs VALUES (2, 922472800637, 1, 24, '2026-12-31 09:25:36.470307+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","clW75bEXPiCbROFpOXFgewDAPEe8Ww+RiCb0NyRP1VzwEbty4JmpoIL+aPcTUbkeB7ezgtyc1lGq0LnpNSyA6572HxYin1QhAY6Tt8TiJY61yQ8L"]', NULL);
INSERT INTO coppice.job_logs VALUES (3, 21949172947, 1, 23, '2026-12-31 09:25:36.489489+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","2IIdfthv6Etp4/HKg19Z375a3HB8oV8SMmJkO/1RISZFWZ+IZgQfYpLMo0QA5loB030iHDatmVNSI9Y3YXWrlV7hszWzVNN1oWaKgQ0OWsqhSSE="]', NULL);
INSERT INTO coppice.job_logs VALUES (9, 562861706462, 1, 10, '2026-12-31 09:25:36.509324+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","aw8KSldpy4o0Tp0muTo5X2R6XjIAzVvqnokUbH1MVEwMs+yMQwn6K8y2GOivEXFKInUEcNGXoCcNG5Jar2+FaTV7"]', NULL);
INSERT INTO coppice.job_logs VALUES (18, 853115399824, 1, 14, '2026-12-31 09:25:36.509324+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","6v6GQJahUomSg4rdSpkP6INP/F/NB7Zuh/bwNBLPVk7UKHCv+B81Z3aFwZNwMXOHnt3rgGDSMAftdooUwozDRgLqqGfcb21E"]', NULL);
INSERT INTO coppice.job_logs VALUES (26, 790926897192, 1, 14, '2026-12-31 09:25:36.509324+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","SeRe/Xz0JzHRwg3U2Ih7dfYXhYBOYUIHvPRgUHAwy4yNR1ilzt3a1+7NfwlPqbnsS1Qy1DIsNy1x6NSMxz5MCdws4dr1rbit"]', NULL);
INSERT INTO coppice.job_logs VALUES (6, 897512534717, 1, 14, '2026-12-31 09:25:36.526063+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","ceyVBuHP9DleUECpA8D71e8YLEGDZN0IkPQhkPqQxWQyBvisZyt1okUSjFMY630IHnokm3QRU2Nov8rqZe3oDkHoxp/ccsND"]', NULL);
INSERT INTO coppice.job_logs VALUES (30, 384743953393, 1, 14, '2026-12-31 09:25:36.574544+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","OxmEgsaTeWqZjwRMOHw5uSXiB8mHlWqQzveTgy0FYpPjMCO8oSm6zwo3m32Rm0zIUmC/6gElL4MPO1yULIgI90znMKW6OGjs"]', NULL);
INSERT INTO coppice.job_logs VALUES (34, 437818157587, 1, 14, '2026-12-31 09:25:36.595381+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","6A2D+K0aMn1AujjjDeVEzNKDp7Gp80Eg2/UdGEbHSfYbhUUiXWjAWooOGWFa84ccynb7e694yjZE58dp/CuhPTHUqsDh3+iA"]', NULL);
INSERT INTO coppice.job_logs VALUES (42, 64925901881, 1, 14, '2026-12-31 09:25:36.601861+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","WSWmpQEvd5cjrl36XxQeN/wApTjhrnE9qt6m8WRiXS9V+lPMnyZDJs4GdSp7wgBbsK80/CigfZL4Lu6jeYvBbkU238jtvzYH"]', NULL);
INSERT INTO coppice.job_logs VALUES (38, 649124426785, 1, 14, '2026-12-31 09:25:36.613291+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","ha/YJIhCpqsDGrDF2Qc4TG73tuoArxMQq6IJFUemO4es+6c2OIQ7orfie3Jcd2ED+QFEWLqoCKbwUCDuylNZzqFNfaveSrdx"]', NULL);
INSERT INTO coppice.job_logs VALUES (50, 438743336345, 1, 14, '2026-12-31 09:25:36.620982+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","Z4wHKyg0IDgc4DGB/lgiv95gqIkjutLBVZbOQFlnGaLudHKgrfcfCxjRYmIWGF+l0YmSYF4Sbqkos9CZEl7ovUo1DCz1DWSi"]', NULL);
INSERT INTO coppice.job_logs VALUES (22, 89686518984, 1, 14, '2026-12-31 09:25:36.642243+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","MOXukiG9l6Ksn2VQOkSQ0ZSJZETCyAfjf/9p8Tb8/sNstyrGklI/P7PIWawJ3G8bPkaadVKqcI1f/Rz1b4KgpAbrT4MuLsn6"]', NULL);
INSERT INTO coppice.job_logs VALUES (56, 322553291823, 1, 10, '2026-12-31 09:25:36.642243+00', 1, 0, false, 'ok', 'alert', '["coppice.encrypted",1,"test","ljUY/ufors24T+CUibTSTPaKd7cVHFVi/MHAb6XsJ391bxEUz/Ufvz8eKObrFHDhgbwbcqfguCyogiZuUj88ZRxF"]', NULL);
INSERT INTO coppice.job_logs VALUES (13, 449069669880, 1, 10, '2026-12-31 09:25:36.660443+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","ANwa0Q/7CDw0jieU7mw0cAmiFKIpilgkeEaSqXFCZqer+EiVT+aNCSlUZIHU1LtiYyAePPsGLkhkaNxe0mwosrAW"]', NULL);
INSERT INTO coppice.job_logs VALUES (57, 544378717527, 1, 13, '2026-12-31 09:25:36.669331+00', 1, 0, false, 'ok', 'alert', '["coppice.encrypted",1,"test","OQOskP9zKGI2CrRIGpU2RSZiIrx7+ZGubDbZ8aYuvCs8SqkPr3GRYkdd6Mde6l3Idmu3bCi+ArDLOHSHi2apeDzLGezbsC8="]', NULL);
INSERT INTO coppice.job_logs VALUES (46, 65282411079, 1, 14, '2026-12-31 09:25:36.702101+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","Iffs0BkIneM9dXofOFdkPL1OuoHbcjLcR4dKSLxKC8eTqc1lpsiAAod3nB7wDULvGMEyKOC5JRE3T23bDrIKmorzXY7cKzEj"]', NULL);
INSERT INTO coppice.job_logs VALUES (10, 695395761320, 1, 15, '2026-12-31 09:25:36.727211+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","uWs4+soXno5B6RUvWygc3oH2BKrO3by6FyTAxg/4ZgV3H40eeiv03qZWqCkQQPZtDGVJvEJlE4G/3eh0FLwyvMht5aQJ1Z6wOA=="]', NULL);
INSERT INTO coppice.job_logs VALUES (58, 8377330292, 1, 13, '2026-12-31 09:25:36.727211+00', 1, 0, false, 'ok', 'alert', '["coppice.encrypted",1,"test","rP4mIjwMte+jkhi2vt+71erUxuScdr3BYltpnTJRe4/yyymng9G7Y7hKzCR81A2yYV+qS97khab/3aQBQAxyXFY1/34K8Z8="]', NULL);
INSERT INTO coppice.job_logs VALUES (14, 877127007541, 1, 14, '2026-12-31 09:25:36.802708+00', 1, 0, false, 'failed', 'step', '["coppice.encrypted",1,"test","2muCs0vlJkqGeNThGrKlbh2bJ96Xp3teRhRw2Eh2Nr82SEEQFPBI0cwV7TRkr7x5/fWSDvfHzSmCL9sri+Eb0Y0Tjdd4pb/I"]', NULL);
INSERT INTO coppice.job_logs VALUES (59, 114772279833, 1, 13, '2026-12-31 09:25:36.839245+00', 1, 0, false, 'ok', 'alert', '["coppice.encrypted",1,"test","jBprrpVFsnTcklO/IAsEnTIyQYqU5wayDMK2sxZH6LwY9NIqfzHeHxQ50lqvUNxySMylkbY27eDgprCerUssnG3ANUn+Kr8="]', NULL);
INSERT INTO coppice.job_logs VALUES (11, 242399693624, 1, 10, '2026-12-31 09:25:36.849017+00', 1, 0, false, 'ok', 'step', '["coppice.encrypted",1,"test","+5QAmLzY9YkAw08vRLgM2T6qvU4mmurUPBhVCsLltGcXYacOWXvp5Lpr5zp9BQTdrAaPhJwGF6FwIqk+vE6hIxqD"]', NULL);
INSERT INTO coppice.job_logs VALUES (60, 470925766645, 1, 13, '2026-12-31 09:25:36.873581+00', 1, 0, false, 'ok', 'alert', '["coppice.encrypted",1,"test","4vBnSqkSIk37u76qMMlkzdz7qYpNzkz1M9ph7m7i8P2IMN6L2kL+qzSr52hO4UB6OAhKPgSLOP8hW6jIghfDyaU4Lq82o5Q="]', NULL);
INSERT INTO coppice.job_logs VALUES (8, 242307636371, 1, 10, '2026-12-31 09:25:36.892316+00', 1, 1, false, 'ok', 'step', '["coppice.encrypted",1,"test","asxbD0xlRB1idA8iTuWlF7Xif8/vYmR6Wl1yntybCXcbN8/PE6H5U6+KWfHq5clLnKtuN79hdrwdIGxW3DRF6Twm"]', NULL);
INSERT INTO coppice.job_logs VALUES (61, 635192629767, 1, 10, '2026-12-31 09:25:36.975374+00', 1, 0, false, 'ok', 'undo', '["coppice.encrypted",1,"test","vWHn1AUEMe6rvZqZoLtSX827sKrLglRcQWq3QuvHf5uOSj9Mhmd9Iim8fF1894sVTFH+hf89n9FBMtYL4lgrblJN"]', NULL);
INSERT INTO coppice.job_logs VALUES (64, 213542282452, 1, 14, '2026-12-31 09:25:37.031989+00', 1, 0, false, 'failed', 'undo', '["coppice.encrypted",1,"test","rSYxJotWw0z1kdiYXfWdt9BUtArHUC42RKr13YMMW8awN41VpzhckbhNJuGkTSHe+SiVUB5PR3eyZUJWMynmq+osp+gUKx+o"]', NULL);


--
-- Data for Name: jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.jobs VALUES (7, 4, 899809450135, '2026-12-31 09:25:33.058026+00', '2026-12-31 09:25:33.060796+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', 4, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:33.060796+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","2LyxQj+O8rBPEwa7cV2TH/pzD4PMOXvGeVW6XsP53bEpoH9T26yl1YQNUUoJmw=="]', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (15, 12, 486744543432, '2026-12-31 09:25:33.388551+00', '2026-12-31 09:25:33.393026+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', 12, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:33.393026+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]","coppice.share":"acme"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (19, 16, 240605875327, '2026-12-31 09:25:33.507967+00', '2026-12-31 09:25:33.509689+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', 16, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:33.509689+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (1, 1, 201723441323, '2026-12-31 09:25:32.849261+00', '2026-12-31 09:25:32.858889+00', 0, 1, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:36.483372+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"alert\",\"args\":{}}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (12, 12, 783894433209, '2026-12-31 09:25:33.388551+00', '2026-12-31 09:25:33.393026+00', 1, 1, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:36.803383+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"alert\",\"args\":\"ops\"}","coppice.on_failure_when":"cancelled,dead,stalled","coppice.on_missing":"cancel","coppice.share":"acme"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (16, 16, 840707503972, '2026-12-31 09:25:33.507967+00', '2026-12-31 09:25:33.509689+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"alert\",\"args\":\"ops\"}","coppice.on_failure_when":"cancelled,dead,stalled"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (20, 20, 819654036642, '2026-12-31 09:25:33.631451+00', '2026-12-31 09:25:33.636134+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"alert\",\"args\":\"ops\"}","coppice.on_failure_when":"cancelled,dead,stalled"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (23, 20, 592035187043, '2026-12-31 09:25:38.842211+00', '2026-12-31 09:25:33.636134+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'step', 'wait', 'retry', 20, NULL, NULL, '2026-12-31 09:25:38.881955+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (54, 54, 329657381902, '2026-12-31 09:25:34.847789+00', '2026-12-31 09:25:34.849251+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'retired', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (4, 4, 706972211772, '2026-12-31 09:25:33.058026+00', '2026-12-31 09:25:33.060796+00', 1, 1, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-31 09:25:36.54544+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"alert\",\"args\":[\"coppice.encrypted\",1,\"test\",\"W3dVdsmSP5xdR+nBxf/X/Mc0z1DJr3PzUoWBqbimMkue0n+Xprf22ZT3mPrQOUCt2A==\"]}","coppice.on_failure_when":"cancelled,dead,stalled"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","bq9kK77N9ENClHxG+c2NkH5RT6uxJ95S3NQXe/r6HTMq8jSk0lCG4NEZgG7Whw=="]', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (62, 62, 382338722184, '2026-12-31 09:25:36.960149+00', '2026-12-31 09:25:36.96045+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'later', 'undo', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"42","coppice.failed_tree":"40","coppice.failure_reason":"dead"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (65, 65, 552066420555, '2026-12-31 09:25:37.548729+00', '2026-12-31 09:25:37.552201+00', 1, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'coppice.run-81fa7fb4cf19', 'coppice.group', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.on_missing":"cancel","run.command":"coppice run /app/pipeline.yaml --env DAY=... (on app-1)","run.file":"pipeline.yaml"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (73, 73, 932510012893, '2026-12-31 09:25:39.901928+00', '2026-12-31 09:25:39.962764+00', 3, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'fail', 'retry', NULL, NULL, NULL, '2026-12-31 09:25:39.962764+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.rerun_of":"24"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (74, 73, 5622053774, '2026-12-31 09:25:39.901928+00', '2026-12-31 09:25:39.962764+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'step', 'wait', 'retry', 73, NULL, NULL, '2026-12-31 09:25:39.962764+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (75, 73, 388991645746, '2026-12-31 09:25:39.901928+00', '2026-12-31 09:25:39.962764+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', 73, NULL, NULL, '2026-12-31 09:25:39.962764+00', NULL, NULL, NULL, '2276-10-31 09:25:39.962764+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (76, 73, 16394141696, '2026-12-31 09:25:39.901928+00', '2026-12-31 09:25:39.962764+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', 73, NULL, NULL, '2026-12-31 09:25:39.962764+00', NULL, NULL, NULL, '2276-10-31 09:25:39.962764+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (67, 65, 809107620009, '2026-12-31 09:25:37.626787+00', '2026-12-31 09:25:37.552201+00', 0, 1, 1, 0, 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'coppice.run-81fa7fb4cf19', 'run:copy', 'wait', 'retry', 65, NULL, '2026-12-31 09:25:37.655998+00', '2026-12-31 09:25:37.633598+00', '2026-12-31 09:25:37.784312+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'copy', NULL, NULL, NULL, NULL, NULL, '{"coppice.fanned_out":"67","coppice.after":"[\"list\"]","coppice.on_missing":"cancel"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (77, 77, 907395478937, '2026-12-31 09:25:40.218007+00', '2026-12-31 09:25:40.281623+00', 2, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, '2026-12-31 09:25:40.281623+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.rerun_of":"8","coppice.share":"acme"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (71, 71, 983621826814, '2026-12-31 09:25:38.338107+00', '2026-12-31 09:25:38.363464+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"nightly","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:38.339821Z"}', NULL, NULL, NULL, '"dies"', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (18, 16, 853115399825, '2026-12-31 09:25:38.567899+00', '2026-12-31 09:25:33.509689+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 1, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'step', 'wait', 'retry', 16, NULL, NULL, '2026-12-31 09:25:38.634124+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (55, 55, 732810379487, '2026-12-31 09:25:38.567899+00', '2026-12-31 09:25:35.204952+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 1, 0, 0, 0, true, true, false, false, false, false, false, false, 'ready', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, '2026-12-31 09:25:38.634124+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"nightly","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-31T09:25:35.189601Z"}', NULL, NULL, NULL, '"dies"', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (72, 72, 191288278611, '2026-12-31 09:25:39.587031+00', '2026-12-31 09:25:39.628315+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'alert', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.failed_job":"52","coppice.failed_tree":"52","coppice.failure_reason":"cancelled"}', NULL, NULL, NULL, '"ops"', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (79, 77, 571623085851, '2026-12-31 09:25:40.218007+00', '2026-12-31 09:25:40.281623+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'step', 'wait', 'retry', 77, NULL, NULL, '2026-12-31 09:25:40.282742+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]","coppice.share":"acme"}', NULL, NULL, NULL, '"lives"', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (80, 77, 603318656104, '2026-12-31 09:25:40.218007+00', '2026-12-31 09:25:40.281623+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', 77, NULL, NULL, '2026-12-31 09:25:40.281623+00', NULL, NULL, NULL, '2276-10-31 09:25:40.281623+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]","coppice.share":"acme"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, 'b', NULL, NULL);
INSERT INTO coppice.jobs VALUES (81, 81, 325625245483, '2026-12-31 09:25:40.422239+00', '2026-12-31 09:25:40.427319+00', 3, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"":"coppice.on_failure","coppice.on_failure":"{\"kind\":\"undo\",\"args\":{}}","coppice.on_failure_undoes":"true","coppice.on_failure_when":"cancelled,dead,stalled"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (82, 81, 876060944669, '2026-12-31 09:25:40.422239+00', '2026-12-31 09:25:40.427319+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'step', 'wait', 'retry', 81, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (83, 81, 275569114630, '2026-12-31 09:25:40.422239+00', '2026-12-31 09:25:40.427319+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', 81, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:40.427319+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'b', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"a\"]"}', NULL, NULL, NULL, '"dies"', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (84, 81, 701678912804, '2026-12-31 09:25:40.422239+00', '2026-12-31 09:25:40.427319+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'step', 'wait', 'retry', 81, NULL, NULL, NULL, NULL, NULL, NULL, '2276-10-31 09:25:40.427319+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'c', NULL, NULL, NULL, NULL, NULL, '{"coppice.after":"[\"b\"]"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: lifted_deadlines; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: limits; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: marks; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: origins; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: passes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-31 09:25:31.521619+00', '2026-12-31 09:25:31.591879+00', 0, 4769, 'rescue', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-31 09:25:31.594416+00', '2026-12-31 09:25:32.006118+00', 8, 4769, 'upkeep', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-31 09:25:32.0071+00', '2026-12-31 09:25:32.009708+00', 0, 4769, 'purge', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (4, '2026-12-31 09:25:32.010822+00', '2026-12-31 09:25:32.055972+00', 0, 4769, 'history', 'app-1', '{}', NULL, true, 77, false);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (5, '2026-12-31 09:25:35.475349+00', '2026-12-31 09:25:35.583008+00', 0, 5121, 'rescue', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (6, '2026-12-31 09:25:35.588442+00', '2026-12-31 09:25:35.856499+00', 0, 5121, 'upkeep', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (7, '2026-12-31 09:25:35.858808+00', '2026-12-31 09:25:35.864729+00', 0, 5121, 'purge', 'app-1', '{}', NULL, true, 77, true);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (8, '2026-12-31 09:25:35.865945+00', '2026-12-31 09:25:35.948258+00', 0, 5121, 'history', 'app-1', '{}', NULL, true, 77, true);


--
-- Data for Name: queue_stats; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:25:00+00', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, false, '');
INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:00:00+00', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 60, false, '');
INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:25:00+00', 22, 14, 14, 36, 43.758187556, 3.647801821, 0, 0, 0, 0, 1, false, 'default');
INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:00:00+00', 22, 14, 14, 36, 43.758187556, 3.647801821, 0, 0, 0, 0, 60, false, 'default');
INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:25:00+00', 3, 1, 1, 5, 0.144679125, 0.049806625, 0, 0, 0, 0, 1, false, 'coppice.run-81fa7fb4cf19');
INSERT INTO coppice.queue_stats VALUES ('2026-12-31 09:00:00+00', 3, 1, 1, 5, 0.144679125, 0.049806625, 0, 0, 0, 0, 60, false, 'coppice.run-81fa7fb4cf19');


--
-- Data for Name: queues; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.queues VALUES ('archived', '2026-12-31 09:25:32.412099+00', NULL, NULL, NULL, '36500 days', NULL, NULL, NULL, false, NULL, true, '01:00:00', false);
INSERT INTO coppice.queues VALUES ('default', '2026-12-31 09:25:32.298017+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, 'all', NULL, NULL, true);
INSERT INTO coppice.queues VALUES ('coppice.run-81fa7fb4cf19', '2026-12-31 09:25:37.563539+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false, NULL, NULL, NULL, false);


--
-- Data for Name: rerun_bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: reruns; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.reruns VALUES (24, 24, 24, '2027-01-01 09:25:39.901928+00', false, NULL);
INSERT INTO coppice.reruns VALUES (73, 24, 73, '2027-01-01 09:25:39.901928+00', false, NULL);
INSERT INTO coppice.reruns VALUES (8, 8, 8, '2027-01-01 09:25:40.218007+00', false, NULL);
INSERT INTO coppice.reruns VALUES (77, 8, 8, '2027-01-01 09:25:40.218007+00', true, NULL);


--
-- Data for Name: results; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.results VALUES (4, 5, 1, 'step', 'a', '["coppice.encrypted",1,"test","iRfs/9UOh4vMRI48E9njEKR2McXajdM9CQOzmt9+9xQu8sZ9R3/Ry7Dv323/"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (16, 17, 1, 'step', 'a', '["coppice.encrypted",1,"test","MACTTLA0Md4hMkckSZyF5LnRb4fM11BKDDKOu8P+FrGo5WawfspV839vM/L8"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (24, 25, 1, 'step', 'a', '["coppice.encrypted",1,"test","xTfbkRhEcr/6Ob8UorfH6EQu0Eq8arTUEcQDAZtrEryPvEGZZFNi2aL+38Bj"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (20, 21, 1, 'step', 'a', '["coppice.encrypted",1,"test","RmSsBU07XleWssBDPnQ6m/7oQAfyBAJFXj01DF4i+M7rYBaeiYDZIw8Rinyu"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (36, 37, 1, 'step', 'a', '["coppice.encrypted",1,"test","+nas3NI+QOAY2tT8jnl0kd2XmOos3RJlG1Zi1EGJdq7pEm0YvgQZvyO3ZtgN"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (40, 41, 1, 'step', 'a', '["coppice.encrypted",1,"test","A0zHxyIjdBvibHNYEUE7xANfrqfSs9iwdj0HYbd/uDQxShb2Y7iGnN2hec5p"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (44, 45, 1, 'step', 'a', '["coppice.encrypted",1,"test","v2Z4sGclq1JKMiVUNNa1ZI8lUzDQHpy6BFafiOcJIj1nm6hlPYL1rflJl5uE"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (48, 49, 1, 'step', 'a', '["coppice.encrypted",1,"test","jVL3kBj6JbIVk9RQZ0iEIikqV4fy9dVLWGE+sxZWnR5iewaJfb/ZU0zTxIH8"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (1, 2, 1, 'step', '1', '["coppice.encrypted",1,"test","SZv2Ttpmd7Y5S8TALOO63uXeMdeD6Dccm0VovCbQIcyldXhC1fRjXJtstssS"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (12, 13, 1, 'step', 'a', '["coppice.encrypted",1,"test","Da07Ol1DlVylMcafFEQibVJGycBMi4Ro4O7ShmmIG3weQ4wlpL5oG7YeolrX"]', 'completed', NULL);
INSERT INTO coppice.results VALUES (65, 66, 1, 'run:list', 'list', '"x\ny"', 'completed', NULL);
INSERT INTO coppice.results VALUES (67, 68, 1, 'run:copy', '1', '"x-mon"', 'completed', NULL);
INSERT INTO coppice.results VALUES (20, 22, 1, 'step', 'b', '2', 'completed', true);
INSERT INTO coppice.results VALUES (77, 78, 1, 'step', 'a', '["coppice.encrypted",1,"test","iSn9Z7Bde0Q6Y/XjHVEyuhmP9z5cvDf8EQgppVD3NjtLT/V4kx6qW118NYmJ"]', 'completed', NULL);


--
-- Data for Name: retentions; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.retentions VALUES ('00:00:00', NULL, 'audit');
INSERT INTO coppice.retentions VALUES ('87600:00:00', NULL, 'errors');
INSERT INTO coppice.retentions VALUES ('00:00:00', NULL, 'idle');


--
-- Data for Name: schedule_runs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-31 09:25:35.189601+00', '2026-12-31 09:25:35.189601+00', 1, 55, '2026-12-31 09:25:35.189601+00', 'nightly', 'trigger', 'dead', NULL, NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-31 09:25:38.339821+00', '2026-12-31 09:25:38.339821+00', 1, 71, '2026-12-31 09:25:38.339821+00', 'nightly', 'trigger', 'running', NULL, NULL, NULL);


--
-- Data for Name: schedule_waits; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.schedule_waits VALUES (55, 'nightly');


--
-- Data for Name: schedules; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.schedules VALUES ('nightly', '2026-12-31 09:25:34.986018+00', '2026-12-31 09:25:34.986018+00', '0 0 29 2 *', 'UTC', NULL, NULL, 0, 'skip', 0, 10, 'skip', false, 'step', '{default}', '{"kind":"step","args":"dies"}', NULL, 'a0c2c09530d13f76fad7946a', '{}', NULL, NULL, NULL, NULL, NULL, NULL, '2026-12-31 09:25:34.986018+00', NULL, '2026-12-31 09:25:38.567899+00', true, '{}', NULL, 0, 2, 0, 0, NULL, NULL, NULL, false, NULL, NULL);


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

SELECT pg_catalog.setval('coppice.audit_id_seq', 31, true);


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

SELECT pg_catalog.setval('coppice.job_ids', 84, true);


--
-- Name: marks_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.marks_id_seq', 1, false);


--
-- Name: passes_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.passes_id_seq', 8, true);


--
-- Name: schedule_runs_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.schedule_runs_id_seq', 2, true);


--
-- Name: worker_ids; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.worker_ids', 2, true);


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
-- Name: jobs_fair_37a8eec1ce19687d; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_fair_37a8eec1ce19687d ON coppice.jobs USING btree (priority, COALESCE(COALESCE((- bulk_id), ('-1'::integer - (hashtextextended(
CASE
    WHEN (strpos((meta)::text, '"coppice.share"'::text) > 0) THEN (
    CASE
        WHEN (strpos((meta)::text, 'u202'::text) = 0) THEN meta
        ELSE (regexp_replace((meta)::text, '(\\u)202[89]'::text, '\10020'::text, 'g'::text))::json
    END ->> 'coppice.share'::text)
    ELSE NULL::text
END, (0)::bigint) & '4611686018427387903'::bigint))),
CASE
    WHEN ((parent_id IS NULL) AND (round = 0)) THEN (0)::bigint
    ELSE root_id
END), run_at, id) WHERE ((queue = 'default'::text) AND (state = 'ready'::text) AND ((held OR parked) IS FALSE));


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


