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
-- Name: _holder(text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._holder(key text, OUT id bigint, OUT replaceable boolean) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_indexscan TO 'on'
    AS $$ BEGIN
  SELECT j.id, j.state IN ('ready', 'scheduled') AND j.round = 0 AND j.closing IS NULL INTO id, replaceable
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
BEGIN
  PERFORM document::json;
  SELECT * INTO parents, ordinals, counts, levels, lines, objects FROM _split_document(document);
  BEGIN -- writes nothing, so its subtransaction gets no transaction id
    FOR i IN 1..cardinality(objects) LOOP
      current := i;
      parsed := _read_job(objects[i], i > 1, counts[i], coalesce(inherited[parents[i]], '{}'));
      inherited[i] := parsed.inherited;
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
  EXCEPTION WHEN invalid_parameter_value OR untranslatable_character OR character_not_in_repertoire THEN
    GET STACKED DIAGNOSTICS field = COLUMN_NAME;
    RAISE invalid_parameter_value USING COLUMN = _path(parents, ordinals, current, field),
      MESSAGE = concat_ws(CASE field WHEN '' THEN ': ' ELSE '.' END, nullif(_path(parents, ordinals, current, ''), ''), SQLERRM)
        || CASE WHEN lines[current] > 1 THEN format(' (in the job that begins on line %s)', lines[current]) ELSE '' END;
  END;

  IF cardinality(batch) = 1 THEN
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
    CONSTRAINT jobs_parent CHECK ((parent_id < id)),
    CONSTRAINT jobs_state CHECK ((state = ANY (ARRAY['scheduled'::text, 'ready'::text, 'running'::text, 'waiting'::text]))),
    CONSTRAINT jobs_worker CHECK (((state = 'running'::text) = (worker_id IS NOT NULL)))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', autovacuum_analyze_scale_factor='0', autovacuum_analyze_threshold='20000', autovacuum_vacuum_cost_delay='0');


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
    IF on_duplicate = 'replace' AND holder.replaceable THEN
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
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, tree_limit, tree_level)
    SELECT id, parent_id, root_id,
      CASE WHEN pending > 0 OR seal_by IS NOT NULL THEN 'waiting' WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END,
      run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, seal_by IS NULL, tree_limit, tree_level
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
    backoff,on_lost,dedup_key,on_duplicate,on_dead,tolerate,tolerate_ratio,deadline,open,subject,origin,wait_for,expect,tags,meta,
    keep_for,$schema}';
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
    IF meta ? '' THEN
      PERFORM _refuse('meta', 'a key is empty');
    END IF;
    PERFORM _refuse('meta', format('the key %s is reserved for a signal that the job has received', _quote(name)))
    FROM jsonb_object_keys(meta) AS name WHERE starts_with(name, 'coppice.early.');
  END IF;
  meta := meta || coalesce(step, '{}') || jsonb_strip_nulls(jsonb_build_object(
    'coppice.subject', _string('subject', coalesce(fields ->> 'subject', 'null')),
    'coppice.origin', _string('origin', coalesce(fields ->> 'origin', 'null'))));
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
BEGIN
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

  IF fields ?| '{meta,subject,origin,expect}' OR job.kind = 'coppice.signal' THEN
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
END $_$;


--
-- Name: _refuse(text, text); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice._refuse(field text, problem text) RETURNS void
    LANGUAGE plpgsql
    AS $$ BEGIN
  RAISE invalid_parameter_value USING MESSAGE = concat_ws(': ', nullif(field, ''), problem), COLUMN = field;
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
BEGIN
  SELECT j.group_key, j.limit_key, j.root_id, j.tree_limit INTO held FROM jobs j
  WHERE j.id = holder AND (j.state IN ('ready', 'scheduled') AND j.round = 0 AND j.closing IS NULL) IS TRUE FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  UPDATE jobs j SET state = CASE WHEN job.run_at > now() THEN 'scheduled' ELSE 'ready' END, run_at = job.run_at,
    kind = job.kind, args = job.args, queue = job.queue, priority = job.priority, max_attempts = job.max_attempts,
    timeout_ms = job.timeout_ms, max_age_ms = job.max_age_ms, backoff_base_ms = job.backoff_base_ms, backoff_cap_ms = job.backoff_cap_ms,
    backoff_factor = job.backoff_factor, backoff_jitter = job.backoff_jitter, tags = job.tags, meta = job.meta, keep_ms = job.keep_ms,
    on_dead = job.on_dead, on_lost = job.on_lost, tolerate_count = job.tolerate_count, tolerate_ratio = job.tolerate_ratio,
    group_key = job.group_key, limit_key = job.limit_key, tree_limit = job.tree_limit, tree_level = job.tree_level,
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
  step jsonb := _nested_fields('wait_for', fields ->> 'wait_for', '{name,timeout,prompt}');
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
    final boolean DEFAULT false NOT NULL
)
WITH (fillfactor='50');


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

COMMENT ON TABLE coppice.goose_db_version IS 'Coppice schema version 26; oldest program version 1';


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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
)
PARTITION BY RANGE (finished_at);

ALTER TABLE ONLY coppice.history REPLICA IDENTITY FULL;


--
-- Name: history_20261227; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261227 (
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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20261227 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20261227 REPLICA IDENTITY FULL;


--
-- Name: history_20261228; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261228 (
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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20261228 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20261228 REPLICA IDENTITY FULL;


--
-- Name: history_20261229; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261229 (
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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20261229 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20261229 REPLICA IDENTITY FULL;


--
-- Name: history_20261230; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261230 (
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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20261230 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20261230 REPLICA IDENTITY FULL;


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
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);
ALTER TABLE ONLY coppice.history_20270103 ALTER COLUMN args SET STORAGE EXTERNAL;

ALTER TABLE ONLY coppice.history_20270103 REPLICA IDENTITY FULL;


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
    stack text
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
    retry_queue text COLLATE pg_catalog."C"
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
    error text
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
    CONSTRAINT queues_retention CHECK (((dead_retention > '00:00:00'::interval) AND (dead_floor > '00:00:00'::interval) AND (history_retention >= '00:00:00'::interval)))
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
    value json
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='20000', autovacuum_vacuum_cost_delay='0');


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
    on_overlap text COLLATE pg_catalog."C"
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
    error_at timestamp with time zone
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
    claim_at timestamp with time zone
)
WITH (fillfactor='50');


--
-- Name: history_20261227; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261227 FOR VALUES FROM ('2026-12-27 00:00:00+00') TO ('2026-12-28 00:00:00+00');


--
-- Name: history_20261228; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261228 FOR VALUES FROM ('2026-12-28 00:00:00+00') TO ('2026-12-29 00:00:00+00');


--
-- Name: history_20261229; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261229 FOR VALUES FROM ('2026-12-29 00:00:00+00') TO ('2026-12-30 00:00:00+00');


--
-- Name: history_20261230; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261230 FOR VALUES FROM ('2026-12-30 00:00:00+00') TO ('2026-12-31 00:00:00+00');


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
-- Name: history_default; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_default DEFAULT;


--
-- Data for Name: api_nonces; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: api_sessions; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.api_sessions VALUES ('2100-01-01 00:00:00+00', '\xf812a7277fadb0064e1820607744a433fa52ed93ab118631d88a551c5fde73ad', '\xe555661f47f45f03a9ee2fd3b7f247eeba6bb62ee380c9c75aea59ed020a890ee4dc24d0109474f7bb0c37342a00197ff12efed7eaf8d1ad3429f30bc76c6fbf');


--
-- Data for Name: api_tokens; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.api_tokens OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-27 12:02:37.371241+00', NULL, NULL, 'admin', 'admin', NULL, 'root@app-1', '\x90b437e9605cf1068a37f8e10ff0d7314f53fa63f530a01eb26c00840f10177a');
INSERT INTO coppice.api_tokens OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-27 12:02:37.988826+00', NULL, NULL, 'operator', 'operator', '{mail}', 'root@app-1', '\x600cba53355a58b20ec7d90de902a19e01b4f79f23d6f97110ead7747faa2ea5');
INSERT INTO coppice.api_tokens OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-27 12:02:37.652831+00', NULL, '2026-12-27 12:02:38.299028+00', 'revoked', 'viewer', NULL, 'root@app-1', '\x9d762c228205bc9fd9e4b0dc410babd96e7e1bf1d62f401e38e7a289845a22ee');


--
-- Data for Name: audit; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-27 12:02:17.211895+00', NULL, NULL, 'history_retention', 'default', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-27 12:02:17.406442+00', NULL, NULL, 'history_retention', 'encrypted', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-27 12:02:17.656803+00', NULL, NULL, 'history_retention', 'remote', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (4, '2026-12-27 12:02:17.82652+00', NULL, NULL, 'history_retention', 'mail', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (5, '2026-12-27 12:02:18.125963+00', NULL, NULL, 'history_retention', 'leap', 'root@app-1', NULL, '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (6, '2026-12-27 12:02:18.33946+00', NULL, NULL, 'schedule_create', 'default', 'default', 'declared in code', '{"after":{"cron":"0 0 29 2 *","missed":"skip","pace":10,"overlap":"skip"},"kind":"report","schedule":"default"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (7, '2026-12-27 12:02:19.741403+00', 11, 11, 'signal_early', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (8, '2026-12-27 12:02:20.633894+00', 21, 21, 'signal_early', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (9, '2026-12-27 12:02:21.373385+00', 29, 29, 'signal_early', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (10, '2026-12-27 12:02:21.845473+00', 11, 48, 'signal', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : [11]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (11, '2026-12-27 12:02:22.329631+00', 29, 56, 'signal', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : [29]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (12, '2026-12-27 12:02:22.629407+00', NULL, NULL, 'schedule_trigger', 'default', 'root@app-1', NULL, '{"overlap":"skip","schedule":"default"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (13, '2026-12-27 12:02:23.16133+00', NULL, NULL, 'schedule_create', 'encrypted', 'encrypted', 'declared in code', '{"after":{"cron":"0 0 29 2 *","missed":"skip","pace":10,"overlap":"skip"},"kind":"report","schedule":"encrypted"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (14, '2026-12-27 12:02:24.958097+00', 70, 70, 'signal_early', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (15, '2026-12-27 12:02:26.040897+00', 101, 101, 'signal_early', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (16, '2026-12-27 12:02:26.689438+00', 70, 110, 'signal', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : [70]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (17, '2026-12-27 12:02:27.322996+00', 109, 109, 'signal_early', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : []}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (18, '2026-12-27 12:02:27.929454+00', 109, 122, 'signal', 'encrypted', 'root@app-1', NULL, '{"name" : "approve", "rejected" : false, "ancestors" : [109]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (19, '2026-12-27 12:02:28.952902+00', NULL, NULL, 'schedule_trigger', 'encrypted', 'root@app-1', NULL, '{"overlap":"skip","schedule":"encrypted"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (20, '2026-12-27 12:02:33.292785+00', NULL, NULL, 'impact_set', NULL, 'root@app-1', NULL, '{"origin" : "shop", "before" : null, "after" : "blocking"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (21, '2026-12-27 12:02:33.839041+00', NULL, NULL, 'schedule_create', 'default', 'root@app-1', NULL, '{"after":{"cron":"@daily","zone":"Europe/Berlin","start":"2199-12-31T23:00:00Z","missed":"latest","pace":10,"overlap":"skip"},"kind":"item","schedule":"daily"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (22, '2026-12-27 12:02:34.205224+00', 182, 183, 'signal_timeout', 'default', 'coppice', 'no signal arrived in time', NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (23, '2026-12-27 12:02:34.34484+00', NULL, NULL, 'schedule_create', 'leap', 'root@app-1', NULL, '{"after":{"cron":"0 0 29 2 *","zone":"UTC","missed":"skip","pace":10,"overlap":"queue"},"kind":"mail","schedule":"leap"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (24, '2026-12-27 12:02:34.7503+00', NULL, NULL, 'schedule_backfill', 'leap', 'root@app-1', NULL, '{"from":"2016-01-01T00:00:00Z","pace":10,"rerun":false,"schedule":"leap","ticks":3,"to":"2025-01-01T23:59:59Z"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (25, '2026-12-27 12:02:35.54645+00', 174, 175, 'signal', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : true, "ancestors" : [174]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (26, '2026-12-27 12:02:36.070509+00', 176, 192, 'signal', 'default', 'root@app-1', NULL, '{"name" : "approve", "rejected" : true, "ancestors" : [176]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (27, '2026-12-27 12:02:37.371241+00', NULL, NULL, 'token_create', NULL, 'root@app-1', NULL, '{"token" : 1, "name" : "admin", "role" : "admin", "queues" : null, "expires_at" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (28, '2026-12-27 12:02:37.652831+00', NULL, NULL, 'token_create', NULL, 'root@app-1', NULL, '{"token" : 2, "name" : "revoked", "role" : "viewer", "queues" : null, "expires_at" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (29, '2026-12-27 12:02:37.988826+00', NULL, NULL, 'token_create', NULL, 'root@app-1', NULL, '{"token" : 3, "name" : "operator", "role" : "operator", "queues" : ["mail"], "expires_at" : null}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (30, '2026-12-27 12:02:38.299028+00', NULL, NULL, 'token_revoke', NULL, 'root@app-1', NULL, '{"token" : 2, "name" : "revoked"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (31, '2026-12-27 12:02:38.759527+00', 195, 195, 'dead_letter', 'mail', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (32, '2026-12-27 12:02:39.352834+00', 196, 196, 'dead_letter', 'mail', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (33, '2026-12-27 12:02:40.082988+00', 197, 197, 'dead_letter', 'mail', 'root@app-1', NULL, NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (34, '2026-12-27 12:02:41.092313+00', NULL, NULL, 'bulk_start', 'mail', 'operator', NULL, '{"bulk":1,"kind":"retry","matched":3,"options":{},"canary_trees":1,"filter":{"ids":[195,196,197],"queue":"mail","subjects":["user:8"]}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (35, '2026-12-27 12:02:41.133997+00', 195, 195, 'restore', 'mail', 'operator', NULL, '{"jobs":1,"bulk":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (36, '2026-12-27 12:02:41.492415+00', NULL, NULL, 'bulk_pause', 'mail', 'root@app-1', NULL, '{"bulk" : 1, "done" : 1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (37, '2026-12-27 12:02:42.180975+00', 199, 199, 'hold', 'default', 'root@app-1', NULL, '{"scope":"job"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (38, '2026-12-27 12:02:42.819645+00', 200, 200, 'hold', 'default', 'root@app-1', NULL, '{"scope":"job"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (39, '2026-12-27 12:02:43.184558+00', NULL, NULL, 'bulk_start', NULL, 'root@app-1', NULL, '{"bulk":2,"kind":"release","matched":2,"options":{"scope":"job"},"pace":10,"filter":{"tags":["held"]}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (40, '2026-12-27 12:02:43.67696+00', NULL, NULL, 'bulk_pause', NULL, 'root@app-1', NULL, '{"bulk" : 2, "done" : 0}');


--
-- Data for Name: bulk_children; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: bulk_deaths; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: bulk_outcomes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.bulk_outcomes VALUES (1, '2026-12-27 12:02:41.092313+00', '2026-12-27 12:02:41.092313+00', '2026-12-27 12:02:41.092313+00', NULL, 0, 0, 0, 0, 0, 0, false);


--
-- Data for Name: bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.bulks OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-27 12:02:41.092313+00', NULL, '2026-12-27 12:02:41.202395+00', '2026-12-27 12:02:38.759527+00', 195, '2026-12-27 12:02:41.092313+00', '2026-12-27 12:02:41.150181+00', NULL, '2026-12-27 12:02:41.092313+00', 3, 1, 1, 1, 1, 0, 0, 0, 0, 0, NULL, 0, NULL, 1, 315360000000, NULL, 1, 2000, false, 'retry', 'paused', 'operator', NULL, NULL, '{"failed_after":"this filter needs a Coppice newer than 0.1.0","queue":"mail","guarded":{"ids":[195,196,197],"queue":"mail","subjects":["user:8"]}}', '{}', '{"waiting":0,"again":0,"stopped":0,"reopened":0,"detached":0,"keys":0,"held":0,"released":0,"skipped":0,"along":0}', '{}', '[]', '[]', '{195}', NULL, '978df1d9b6b4c0b758e3e14e8b4ac17ac30fb6c1e1f8de2882f58168756edb02');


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

INSERT INTO coppice.dead_jobs VALUES (15, 2, 922149501806, '2026-12-27 12:02:19.495484+00', '2026-12-27 12:02:19.597634+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.square', 'wait', 'retry', 13, 1, '2026-12-27 12:02:19.665455+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"square 2","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:19.804097+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 2, NULL);
INSERT INTO coppice.dead_jobs VALUES (22, 21, 800561457948, '2026-12-27 12:02:20.168894+00', '2026-12-27 12:02:20.212798+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.list', 'wait', 'retry', 21, 1, '2026-12-27 12:02:20.310032+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.461177+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL);
INSERT INTO coppice.dead_jobs VALUES (55, 49, 501328373885, '2026-12-27 12:02:21.944368+00', '2026-12-27 12:02:21.962148+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'item', 'wait', 'retry', 49, 1, '2026-12-27 12:02:21.982863+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Fault":"dies"}', '2026-12-27 12:02:22.076555+00', false, 'fatal', 'ae78c1265ebb6098', NULL, 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (57, 29, 632762662278, '2026-12-27 12:02:22.45068+00', '2026-12-27 12:02:22.465882+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.publish', 'wait', 'retry', 29, 1, '2026-12-27 12:02:22.517768+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 5, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'publish', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":{"input":34,"payload":100},"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:22.584867+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL);
INSERT INTO coppice.dead_jobs VALUES (83, 59, 266529667526, '2026-12-27 12:02:24.420835+00', '2026-12-27 12:02:24.530938+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'encrypted', 'report.square', 'wait', 'retry', 81, 2, '2026-12-27 12:02:24.620833+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","jEWR7jRcVcIb4+A5wZ7SZFM83uat/7i5xniGFJ9SUEK+5wwbRTj2KF87Uro/iGjS1qUZbReqomIQnqLzC1zs//83cGBST/pupGyRpIuHUmkvt3ggeSpeP9/Ui7kNxq20hM172n9ubD2RFERWeBocwSXxJzyaHg=="]', '2026-12-27 12:02:24.775588+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 2, NULL);
INSERT INTO coppice.dead_jobs VALUES (102, 101, 147535136689, '2026-12-27 12:02:25.612711+00', '2026-12-27 12:02:25.61474+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'encrypted', 'report.list', 'wait', 'retry', 101, 2, '2026-12-27 12:02:25.629485+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","TeB1mP8tS1gvAc4U+Xyl3r4ad9G0oTrlfKXFPC6TUcGuEJ56PWqAbudn1uXdI1eS1mBCaMgujx/f7tRm3CDGvsltoZNiEXRerR4LPS+131SjOTNGJuuq3rGivToTkm89Go0sl30QwR0="]', '2026-12-27 12:02:25.682953+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL);
INSERT INTO coppice.dead_jobs VALUES (123, 109, 944346977414, '2026-12-27 12:02:27.990107+00', '2026-12-27 12:02:28.028142+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'encrypted', 'report.publish', 'wait', 'retry', 109, 2, '2026-12-27 12:02:28.054133+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 5, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'publish', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","t/PYg9qNsiw1D4Dgb2NCqn9INTcseBKea2sqm78inp7MwdANhsdr+gmMwX+8nVw1kt48CfLqZct0aMnLq+AeoupbKzMK3xBy4AQ+e+cxRNW5kSe59mHmohXOxAkUFHiZKGv2UprlB+PexFGpc13nYzx7Ir0VknbmHX3XcQjuEJXcKcfNw0Wrp+yv3O7JBQ=="]', '2026-12-27 12:02:28.093831+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL);
INSERT INTO coppice.dead_jobs VALUES (126, 124, 676097638377, '2026-12-27 12:02:28.408871+00', '2026-12-27 12:02:28.456484+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'encrypted', 'item', 'wait', 'retry', 124, 2, '2026-12-27 12:02:28.480368+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","ZwsSr12xs07fVd4rLnnLjzsf63RDEbx4z92KXTA1VhRSKxiAhXdRLt/HHXdaU7HCC15GBML52Pf2k8gUQjqAVcokw0AXYg=="]', '2026-12-27 12:02:28.524678+00', false, 'fatal', 'ae78c1265ebb6098', NULL, 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (146, 144, 847672235027, '2026-12-27 12:02:30.347978+00', '2026-12-27 12:02:30.375133+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.sum', 'wait', 'retry', 144, 1, '2026-12-27 12:02:30.472319+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"sum","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.508507+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 1, NULL);
INSERT INTO coppice.dead_jobs VALUES (164, 151, 75880070332, '2026-12-27 12:02:30.838598+00', '2026-12-27 12:02:30.859951+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.spread', 'wait', 'retry', 163, 1, '2026-12-27 12:02:30.885519+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"spread","Hangs":""},"version":"8b846a2ab2cf","items":{"queue":"default","priority":0}}', '2026-12-27 12:02:30.988712+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 2, NULL);
INSERT INTO coppice.dead_jobs VALUES (168, 157, 874853967811, '2026-12-27 12:02:31.25991+00', '2026-12-27 12:02:31.279587+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.double', 'wait', 'retry', 165, 1, '2026-12-27 12:02:31.337228+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:31.359565+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', 2, 2, NULL);
INSERT INTO coppice.dead_jobs VALUES (171, 170, 947141578568, '2026-12-27 12:02:31.359491+00', '2026-12-27 12:02:31.363192+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report.list', 'wait', 'retry', 170, 1, '2026-12-27 12:02:31.3736+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"list","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:31.394194+00', false, 'fatal', '25a84382140b11ac', NULL, 'connection refused', NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (170, 170, 181198337031, '2026-12-27 12:02:31.276278+00', '2026-12-27 12:02:31.28407+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'report', 'fail', 'retry', NULL, NULL, '2026-12-27 12:02:31.297073+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, 'fail_fast', NULL, 'job 171 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"list"}', '2026-12-27 12:02:31.465075+00', false, 'fail_fast', 'b30cbf4f308e9b7b', NULL, 'job 171 died in queue "default": `connection refused`', NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (183, 182, 454994871693, '2026-12-27 12:02:32.734153+00', '2026-12-27 12:02:32.736559+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'coppice.signal', 'wait', 'retry', 182, NULL, NULL, NULL, NULL, NULL, NULL, '2026-12-27 12:02:33.736559+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'signal_timeout', NULL, 'no signal arrived in time', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-27 12:02:34.205224+00', false, 'signal_timeout', 'e7258da84fefaf00', NULL, 'no signal arrived in time', NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (175, 174, 198532028789, '2026-12-27 12:02:32.124991+00', '2026-12-27 12:02:32.12729+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'coppice.signal', 'wait', 'retry', 174, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-24 12:02:32.12729+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-27 12:02:35.615917+00', false, 'rejected', '17e02fe5e39b37a6', NULL, 'it was rejected by root@app-1', NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (192, 176, 363762946971, '2026-12-27 12:02:33.620871+00', '2026-12-27 12:02:33.69767+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'dead', 'default', 'coppice.signal', 'wait', 'retry', 176, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-24 12:02:33.69767+00', NULL, NULL, NULL, NULL, NULL, NULL, 4, NULL, NULL, NULL, NULL, 'root@app-1', NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-27 12:02:36.121981+00', false, 'rejected', '17e02fe5e39b37a6', NULL, 'it was rejected by root@app-1', 2, 1, NULL);
INSERT INTO coppice.dead_jobs VALUES (196, 196, 560881331995, '2026-12-27 12:02:39.08522+00', '2026-12-27 12:02:39.086103+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'mail', 'mail', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'by_hand', 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.subject":"user:8"}', NULL, NULL, NULL, '7', '2026-12-27 12:02:39.352834+00', false, 'by_hand', 'a57bd676711172f3', NULL, 'it was sent to the dead-letter queue by hand', NULL, NULL, NULL);
INSERT INTO coppice.dead_jobs VALUES (197, 197, 970278326071, '2026-12-27 12:02:39.720834+00', '2026-12-27 12:02:39.722019+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'mail', 'mail', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'by_hand', 'root@app-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.subject":"user:8"}', NULL, NULL, NULL, '7', '2026-12-27 12:02:40.082988+00', false, 'by_hand', 'a57bd676711172f3', NULL, 'it was sent to the dead-letter queue by hand', NULL, NULL, NULL);


--
-- Data for Name: dead_tallies; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.square', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.publish', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'encrypted', 'report.square', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'encrypted', 'report.list', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'encrypted', 'report.publish', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'encrypted', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.sum', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.spread', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report', 'fail_fast', 'b30cbf4f308e9b7b');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'report.double', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (2, 'default', 'report.list', 'fatal', '25a84382140b11ac');
INSERT INTO coppice.dead_tallies VALUES (1, 'default', 'coppice.signal', 'signal_timeout', 'e7258da84fefaf00');
INSERT INTO coppice.dead_tallies VALUES (2, 'default', 'coppice.signal', 'rejected', '17e02fe5e39b37a6');


--
-- Data for Name: goose_db_version; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.goose_db_version VALUES (1, 0, true, '2026-12-27 12:02:11.970102');
INSERT INTO coppice.goose_db_version VALUES (2, 1, true, '2026-12-27 12:02:12.28404');
INSERT INTO coppice.goose_db_version VALUES (3, 2, true, '2026-12-27 12:02:12.617108');
INSERT INTO coppice.goose_db_version VALUES (4, 3, true, '2026-12-27 12:02:12.633636');
INSERT INTO coppice.goose_db_version VALUES (5, 4, true, '2026-12-27 12:02:12.636226');
INSERT INTO coppice.goose_db_version VALUES (6, 5, true, '2026-12-27 12:02:12.675486');
INSERT INTO coppice.goose_db_version VALUES (7, 6, true, '2026-12-27 12:02:12.774219');
INSERT INTO coppice.goose_db_version VALUES (8, 7, true, '2026-12-27 12:02:12.774826');
INSERT INTO coppice.goose_db_version VALUES (9, 8, true, '2026-12-27 12:02:12.797692');
INSERT INTO coppice.goose_db_version VALUES (10, 9, true, '2026-12-27 12:02:12.838918');
INSERT INTO coppice.goose_db_version VALUES (11, 10, true, '2026-12-27 12:02:12.866055');
INSERT INTO coppice.goose_db_version VALUES (12, 11, true, '2026-12-27 12:02:12.866401');
INSERT INTO coppice.goose_db_version VALUES (13, 12, true, '2026-12-27 12:02:12.883101');
INSERT INTO coppice.goose_db_version VALUES (14, 13, true, '2026-12-27 12:02:12.890107');
INSERT INTO coppice.goose_db_version VALUES (15, 14, true, '2026-12-27 12:02:12.952869');
INSERT INTO coppice.goose_db_version VALUES (16, 15, true, '2026-12-27 12:02:13.009609');
INSERT INTO coppice.goose_db_version VALUES (17, 16, true, '2026-12-27 12:02:13.010264');
INSERT INTO coppice.goose_db_version VALUES (18, 17, true, '2026-12-27 12:02:13.036859');
INSERT INTO coppice.goose_db_version VALUES (19, 18, true, '2026-12-27 12:02:13.037933');
INSERT INTO coppice.goose_db_version VALUES (20, 19, true, '2026-12-27 12:02:13.069522');
INSERT INTO coppice.goose_db_version VALUES (21, 20, true, '2026-12-27 12:02:13.10555');
INSERT INTO coppice.goose_db_version VALUES (22, 21, true, '2026-12-27 12:02:13.1186');
INSERT INTO coppice.goose_db_version VALUES (23, 22, true, '2026-12-27 12:02:13.158375');
INSERT INTO coppice.goose_db_version VALUES (24, 23, true, '2026-12-27 12:02:13.190969');
INSERT INTO coppice.goose_db_version VALUES (25, 24, true, '2026-12-27 12:02:13.195803');
INSERT INTO coppice.goose_db_version VALUES (26, 25, true, '2026-12-27 12:02:13.200297');
INSERT INTO coppice.goose_db_version VALUES (27, 26, true, '2026-12-27 12:02:13.234963');


--
-- Data for Name: history_20261227; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.history_20261227 VALUES (3, 1, 50361121297, '2026-12-27 12:02:18.770371+00', '2026-12-27 12:02:18.776485+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 1, 1, '2026-12-27 12:02:18.812651+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:18.919454+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (4, 2, 674409687441, '2026-12-27 12:02:18.924331+00', '2026-12-27 12:02:18.947369+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 2, 1, '2026-12-27 12:02:18.977912+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"square 2","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:19.170123+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (6, 5, 774498121835, '2026-12-27 12:02:19.173444+00', '2026-12-27 12:02:19.199129+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 5, 1, '2026-12-27 12:02:19.346755+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"spread"},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:19.533954+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (8, 1, 419603482213, '2026-12-27 12:02:19.186531+00', '2026-12-27 12:02:19.353423+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 7, 1, '2026-12-27 12:02:19.346755+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:19.533954+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (9, 1, 299916013604, '2026-12-27 12:02:19.186531+00', '2026-12-27 12:02:19.353423+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 7, 1, '2026-12-27 12:02:19.346755+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:19.533954+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (10, 1, 124153757242, '2026-12-27 12:02:19.186531+00', '2026-12-27 12:02:19.353423+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 7, 1, '2026-12-27 12:02:19.665455+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:19.804097+00', NULL, NULL, '9', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (12, 11, 611052141578, '2026-12-27 12:02:19.568813+00', '2026-12-27 12:02:19.621953+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 11, 1, '2026-12-27 12:02:19.665455+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:19.804097+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (14, 2, 840633201580, '2026-12-27 12:02:19.495484+00', '2026-12-27 12:02:19.597634+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 13, 1, '2026-12-27 12:02:19.665455+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"square 2","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:19.804097+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (16, 2, 381872001773, '2026-12-27 12:02:19.495484+00', '2026-12-27 12:02:19.597634+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 13, 1, '2026-12-27 12:02:19.93286+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"square 2","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.16647+00', NULL, NULL, '9', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (18, 5, 91205384198, '2026-12-27 12:02:19.79871+00', '2026-12-27 12:02:19.819422+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 17, 1, '2026-12-27 12:02:19.93286+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":"spread"},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.16647+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (19, 5, 890296768096, '2026-12-27 12:02:19.79871+00', '2026-12-27 12:02:19.819422+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 17, 1, '2026-12-27 12:02:19.93286+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":"spread"},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.16647+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (7, 1, 996777656365, '2026-12-27 12:02:19.186531+00', '2026-12-27 12:02:19.353423+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 1, 1, '2026-12-27 12:02:19.93286+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.209372+00', NULL, NULL, '14', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (20, 5, 908886650840, '2026-12-27 12:02:19.79871+00', '2026-12-27 12:02:19.819422+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 17, 1, '2026-12-27 12:02:20.310032+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":"spread"},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.461177+00', NULL, NULL, '9', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (24, 11, 323087567321, '2026-12-27 12:02:20.165951+00', '2026-12-27 12:02:20.326153+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 23, 1, '2026-12-27 12:02:20.310032+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.461177+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (25, 11, 597514906236, '2026-12-27 12:02:20.165951+00', '2026-12-27 12:02:20.326153+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 23, 1, '2026-12-27 12:02:20.310032+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.461177+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (26, 11, 57234672446, '2026-12-27 12:02:20.165951+00', '2026-12-27 12:02:20.326153+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 23, 1, '2026-12-27 12:02:20.556851+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.576294+00', NULL, NULL, '9', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (17, 5, 784801964206, '2026-12-27 12:02:19.79871+00', '2026-12-27 12:02:19.819422+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 5, 1, '2026-12-27 12:02:20.556851+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"spread"},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.608807+00', NULL, NULL, '14', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (23, 11, 46240565916, '2026-12-27 12:02:20.165951+00', '2026-12-27 12:02:20.326153+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 11, 1, '2026-12-27 12:02:20.624874+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.689272+00', NULL, NULL, '14', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (30, 29, 166162768874, '2026-12-27 12:02:20.881824+00', '2026-12-27 12:02:20.899941+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 29, 1, '2026-12-27 12:02:20.91684+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.929596+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (28, 1, 652863314490, '2026-12-27 12:02:20.476072+00', '2026-12-27 12:02:20.565193+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 27, 1, '2026-12-27 12:02:20.624874+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf","items":{"queue":"default","priority":0}}', '2026-12-27 12:02:20.954714+00', NULL, NULL, NULL, false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (33, 1, 535248163094, '2026-12-27 12:02:20.8174+00', '2026-12-27 12:02:20.899554+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 27, 1, '2026-12-27 12:02:20.932007+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:20.9904+00', NULL, NULL, '28', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (34, 1, 114391846083, '2026-12-27 12:02:20.8174+00', '2026-12-27 12:02:20.899554+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 27, 1, '2026-12-27 12:02:20.984808+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.004082+00', NULL, NULL, '2', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (35, 1, 42386224323, '2026-12-27 12:02:20.8174+00', '2026-12-27 12:02:20.899554+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 27, 1, '2026-12-27 12:02:21.000803+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.021095+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (27, 1, 873014320696, '2026-12-27 12:02:20.476072+00', '2026-12-27 12:02:20.565193+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 1, 1, '2026-12-27 12:02:21.037384+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.101927+00', NULL, NULL, '34', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (39, 29, 309131780987, '2026-12-27 12:02:20.994655+00', '2026-12-27 12:02:21.122487+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 38, 1, '2026-12-27 12:02:21.210653+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.361475+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (40, 29, 986442641837, '2026-12-27 12:02:20.994655+00', '2026-12-27 12:02:21.122487+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 38, 1, '2026-12-27 12:02:21.210653+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.361475+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (42, 11, 803898183111, '2026-12-27 12:02:21.12385+00', '2026-12-27 12:02:21.183765+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 36, 1, '2026-12-27 12:02:21.210653+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.361475+00', NULL, NULL, '28', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (37, 11, 475438985351, '2026-12-27 12:02:20.846372+00', '2026-12-27 12:02:20.935595+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 36, 1, '2026-12-27 12:02:21.000803+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf","items":{"queue":"default","priority":0}}', '2026-12-27 12:02:21.449166+00', NULL, NULL, NULL, false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (41, 29, 444486165069, '2026-12-27 12:02:20.994655+00', '2026-12-27 12:02:21.122487+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 38, 1, '2026-12-27 12:02:21.458828+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.473361+00', NULL, NULL, '9', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (43, 11, 829227354414, '2026-12-27 12:02:21.12385+00', '2026-12-27 12:02:21.183765+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 36, 1, '2026-12-27 12:02:21.458828+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.473361+00', NULL, NULL, '2', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (44, 11, 123493590699, '2026-12-27 12:02:21.12385+00', '2026-12-27 12:02:21.183765+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 36, 1, '2026-12-27 12:02:21.458828+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.473361+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (48, 11, 996563603359, '2026-12-27 12:02:21.707169+00', '2026-12-27 12:02:21.810232+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'completed', 'default', 'coppice.signal', 'wait', 'retry', 11, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-24 12:02:21.810232+00', NULL, NULL, NULL, NULL, NULL, NULL, 4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-27 12:02:21.861669+00', NULL, NULL, '100', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (162, 157, 603794463729, '2026-12-27 12:02:30.837499+00', '2026-12-27 12:02:30.854692+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 159, 1, '2026-12-27 12:02:30.935531+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.952098+00', NULL, NULL, '9', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (159, 157, 856415993032, '2026-12-27 12:02:30.837499+00', '2026-12-27 12:02:30.854692+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 157, 1, '2026-12-27 12:02:30.955788+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:31.026098+00', NULL, NULL, '14', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (38, 29, 553995180139, '2026-12-27 12:02:20.994655+00', '2026-12-27 12:02:21.122487+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 29, 1, '2026-12-27 12:02:21.480825+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.532906+00', NULL, NULL, '14', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (147, 144, 29597121816, '2026-12-27 12:02:30.347978+00', '2026-12-27 12:02:30.375133+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 146, 1, '2026-12-27 12:02:30.411374+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"sum","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.432832+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (148, 144, 289389989144, '2026-12-27 12:02:30.347978+00', '2026-12-27 12:02:30.375133+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 146, 1, '2026-12-27 12:02:30.411374+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"sum","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.432832+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (149, 144, 564801926181, '2026-12-27 12:02:30.347978+00', '2026-12-27 12:02:30.375133+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 146, 1, '2026-12-27 12:02:30.444778+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"sum","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.45888+00', NULL, NULL, '9', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (152, 151, 629392475722, '2026-12-27 12:02:30.610137+00', '2026-12-27 12:02:30.618576+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 151, 1, '2026-12-27 12:02:30.621216+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"spread","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.634635+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (156, 151, 308017362314, '2026-12-27 12:02:30.680158+00', '2026-12-27 12:02:30.694421+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 153, 1, '2026-12-27 12:02:30.750894+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"spread","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.770951+00', NULL, NULL, '9', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (158, 157, 670595937674, '2026-12-27 12:02:30.750432+00', '2026-12-27 12:02:30.759564+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 157, 1, '2026-12-27 12:02:30.77284+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.778848+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (36, 11, 637844595363, '2026-12-27 12:02:20.846372+00', '2026-12-27 12:02:20.935595+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 11, 1, '2026-12-27 12:02:21.480825+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.55283+00', NULL, NULL, '34', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (138, 133, 85460233633, '2026-12-27 12:02:30.044816+00', '2026-12-27 12:02:30.094035+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 137, 1, '2026-12-27 12:02:30.157161+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":"square 3"},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.2048+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (139, 133, 975643559234, '2026-12-27 12:02:30.044816+00', '2026-12-27 12:02:30.094035+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 137, 1, '2026-12-27 12:02:30.157161+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":"square 3"},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.2048+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (145, 144, 423132793521, '2026-12-27 12:02:30.25664+00', '2026-12-27 12:02:30.258606+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 144, 1, '2026-12-27 12:02:30.259474+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"sum","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.306959+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (160, 157, 69768277725, '2026-12-27 12:02:30.837499+00', '2026-12-27 12:02:30.854692+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 159, 1, '2026-12-27 12:02:30.885519+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.912696+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (161, 157, 694644190084, '2026-12-27 12:02:30.837499+00', '2026-12-27 12:02:30.854692+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 159, 1, '2026-12-27 12:02:30.885519+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.912696+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (166, 157, 172939981871, '2026-12-27 12:02:31.089093+00', '2026-12-27 12:02:31.113676+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 165, 1, '2026-12-27 12:02:31.151128+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf","items":{"queue":"default","priority":0}}', '2026-12-27 12:02:31.305732+00', NULL, NULL, NULL, false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (177, 176, 293636388681, '2026-12-27 12:02:32.456839+00', '2026-12-27 12:02:32.502302+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 176, 1, '2026-12-27 12:02:32.512814+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:32.521897+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (180, 176, 547430708622, '2026-12-27 12:02:32.615714+00', '2026-12-27 12:02:32.679894+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 178, 1, '2026-12-27 12:02:32.722751+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:32.744507+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (179, 176, 657341723287, '2026-12-27 12:02:32.615714+00', '2026-12-27 12:02:32.679894+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 178, 1, '2026-12-27 12:02:32.722751+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:32.756493+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (181, 176, 807992079340, '2026-12-27 12:02:32.615714+00', '2026-12-27 12:02:32.679894+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 178, 1, '2026-12-27 12:02:32.756717+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:32.859798+00', NULL, NULL, '9', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (178, 176, 790785098386, '2026-12-27 12:02:32.615714+00', '2026-12-27 12:02:32.679894+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 176, 1, '2026-12-27 12:02:32.860812+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:32.925524+00', NULL, NULL, '14', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (50, 29, 948811696560, '2026-12-27 12:02:21.883084+00', '2026-12-27 12:02:21.929486+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 46, 1, '2026-12-27 12:02:21.9409+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:21.968858+00', NULL, NULL, '28', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (47, 29, 369503470569, '2026-12-27 12:02:21.68322+00', '2026-12-27 12:02:21.717217+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 46, 1, '2026-12-27 12:02:21.793489+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf","items":{"queue":"default","priority":0}}', '2026-12-27 12:02:21.976178+00', NULL, NULL, NULL, false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (51, 29, 170927709401, '2026-12-27 12:02:21.883084+00', '2026-12-27 12:02:21.929486+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 46, 1, '2026-12-27 12:02:21.982863+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:22.076555+00', NULL, NULL, '2', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (52, 29, 260445979321, '2026-12-27 12:02:21.883084+00', '2026-12-27 12:02:21.929486+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 46, 1, '2026-12-27 12:02:22.017303+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:22.076555+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (53, 11, 625984179415, '2026-12-27 12:02:21.930047+00', '2026-12-27 12:02:21.94639+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.publish', 'wait', 'retry', 11, 1, '2026-12-27 12:02:21.982863+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 5, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'publish', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":{"input":34,"payload":100},"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:22.076555+00', NULL, NULL, '134', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (54, 49, 843237411501, '2026-12-27 12:02:21.944368+00', '2026-12-27 12:02:21.962148+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 49, 1, '2026-12-27 12:02:21.982863+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1}', '2026-12-27 12:02:22.076555+00', NULL, NULL, '1', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (64, 62, 754168645304, '2026-12-27 12:02:23.794845+00', '2026-12-27 12:02:23.79745+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 62, 1, '2026-12-27 12:02:23.801662+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:23.814419+00', NULL, NULL, '[1,2,3]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (67, 62, 583231667097, '2026-12-27 12:02:23.916807+00', '2026-12-27 12:02:23.950455+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 66, 1, '2026-12-27 12:02:23.96484+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:23.967836+00', NULL, NULL, '1', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (68, 62, 421937832138, '2026-12-27 12:02:23.916807+00', '2026-12-27 12:02:23.950455+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 66, 1, '2026-12-27 12:02:23.96484+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:23.967836+00', NULL, NULL, '4', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (69, 62, 666166393624, '2026-12-27 12:02:23.916807+00', '2026-12-27 12:02:23.950455+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 66, 1, '2026-12-27 12:02:23.96484+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:23.967836+00', NULL, NULL, '9', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (66, 62, 208291107846, '2026-12-27 12:02:23.916807+00', '2026-12-27 12:02:23.950455+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 62, 1, '2026-12-27 12:02:23.980834+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:23.992816+00', NULL, NULL, '14', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (136, 133, 738784043494, '2026-12-27 12:02:29.948884+00', '2026-12-27 12:02:29.96135+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.list', 'wait', 'retry', 133, 1, '2026-12-27 12:02:29.968773+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"square 3"},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:29.986524+00', NULL, NULL, '[1,2,3]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (185, 176, 772635826542, '2026-12-27 12:02:33.026208+00', '2026-12-27 12:02:33.170559+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 184, 1, '2026-12-27 12:02:33.238073+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf","items":{"queue":"default","priority":0}}', '2026-12-27 12:02:33.42884+00', NULL, NULL, NULL, false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (186, 176, 595501479592, '2026-12-27 12:02:33.303348+00', '2026-12-27 12:02:33.3715+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 184, 1, '2026-12-27 12:02:33.394924+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:33.42884+00', NULL, NULL, '28', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (187, 176, 329402425523, '2026-12-27 12:02:33.303348+00', '2026-12-27 12:02:33.3715+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 184, 1, '2026-12-27 12:02:33.44094+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:33.4689+00', NULL, NULL, '2', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (188, 176, 25584338010, '2026-12-27 12:02:33.303348+00', '2026-12-27 12:02:33.3715+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 184, 1, '2026-12-27 12:02:33.44094+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:33.4689+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (184, 176, 233976672661, '2026-12-27 12:02:33.026208+00', '2026-12-27 12:02:33.170559+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 176, 1, '2026-12-27 12:02:33.4821+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:33.571979+00', NULL, NULL, '34', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (46, 29, 723311485870, '2026-12-27 12:02:21.68322+00', '2026-12-27 12:02:21.717217+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 29, 1, '2026-12-27 12:02:22.109121+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"publish","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:22.124573+00', NULL, NULL, '34', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (11, 11, 440086150949, '2026-12-27 12:02:19.316799+00', '2026-12-27 12:02:19.317617+00', 0, 5, 0, 0, 0, 1, 10, 0, 0, 5, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report', 'wait', 'retry', NULL, 1, '2026-12-27 12:02:22.109121+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.8, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"","Hangs":""}', '2026-12-27 12:02:22.141649+00', NULL, NULL, '134', false, 2, 0, NULL);
INSERT INTO coppice.history_20261227 VALUES (56, 29, 612913449484, '2026-12-27 12:02:22.20467+00', '2026-12-27 12:02:22.284868+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'completed', 'default', 'coppice.signal', 'wait', 'retry', 29, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-24 12:02:22.284868+00', NULL, NULL, NULL, NULL, NULL, NULL, 4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', '2026-12-27 12:02:22.351539+00', NULL, NULL, '100', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (60, 58, 685009094278, '2026-12-27 12:02:23.506904+00', '2026-12-27 12:02:23.513207+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 58, 2, '2026-12-27 12:02:23.569295+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","YSLauY5neNmz0y+l3J6vAL3I+I6EtCKO5M8Uf3+rnORcioYXDe0D5IrrhdxJ8Gze/G41EoxMX0H/wMM5jIIyuahC0fh6RRM1uuaKXjgcJn3leMM2ruXMmhZnYvgTDxH9ydq4nw=="]', '2026-12-27 12:02:23.743096+00', NULL, NULL, '["coppice.encrypted",1,"test","0TGIt5LbRR7UMl04ixgWTZFvWh5fERiN0fwQlV3jG5VBFzSs2zPV8Pe2Nq85/8/CHmPx"]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (63, 59, 302445925009, '2026-12-27 12:02:23.768339+00', '2026-12-27 12:02:23.817265+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 59, 2, '2026-12-27 12:02:23.889197+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","VsdYEMHNPBXN1RFVY2ULsxG+jIHFpGIDNhLTGt0NqWk3QOEQtYhXMAs0BgxAxxwVtOl9iRxlhQiRBfVYB6C3uajLbR/R+Ws7kM3ArqnabYOSJ1R1HkDxpuMSzSZpJy9kmGek7n9wAK27scyh"]', '2026-12-27 12:02:24.022512+00', NULL, NULL, '["coppice.encrypted",1,"test","SL2+RB7gDGDYixCQzGL6z92CCd43FH8xUzDxRq1YPRQ+YqCa19KzIa3YT6TS1QhLoo8H"]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (65, 61, 265720604804, '2026-12-27 12:02:23.816181+00', '2026-12-27 12:02:23.849825+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 61, 2, '2026-12-27 12:02:23.889197+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","DcX07PyVqv+U53wXPdfVPAJMAlesCZhQw99vYSTvvj2hYdLr/4zPoNGWtBJGAV9yQEAQS5zzGE8UKFBFCmUAz0Nh7GJaX9YbKr2H6ov7DAfJy8Jy8fxG8TBBLXbuZ8WU3uSUS7aw+6BISg=="]', '2026-12-27 12:02:24.022512+00', NULL, NULL, '["coppice.encrypted",1,"test","BZr7lBrTKFvvvkedLJge1+k0meFZ/HrKjpzyj8P/VPwY80qSVVrWeQKPko091QoCoW5I"]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (77, 62, 945261409296, '2026-12-27 12:02:24.296041+00', '2026-12-27 12:02:24.340866+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 71, 1, '2026-12-27 12:02:24.357089+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:24.359895+00', NULL, NULL, '28', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (78, 62, 690019783891, '2026-12-27 12:02:24.296041+00', '2026-12-27 12:02:24.340866+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 71, 1, '2026-12-27 12:02:24.357089+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:24.359895+00', NULL, NULL, '2', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (79, 62, 915571653915, '2026-12-27 12:02:24.296041+00', '2026-12-27 12:02:24.340866+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 71, 1, '2026-12-27 12:02:24.357089+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:24.359895+00', NULL, NULL, '4', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (73, 58, 881773769367, '2026-12-27 12:02:24.056864+00', '2026-12-27 12:02:24.187692+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 58, 2, '2026-12-27 12:02:24.478317+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","n7lzo6RGEDmoRHOC9//8hlkC/69ydXLQFyd5CYWI961QmKXzjl7+yQOcdRQZC4KozEQj7XHYivnU5dxmhXk0uJo2Pxhfi44/h18LMz4E2SxaMHxnAMBxnwXXNGnVVzSJ5HKPHg=="]', '2026-12-27 12:02:24.530539+00', NULL, NULL, '["coppice.encrypted",1,"test","+Gl2CLkZYk22nx9X4Pt8d0wZWB0dcUxcVjx/6jMqARocZsf3Nfr9p4a/AoeyVQ=="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (84, 59, 863497061398, '2026-12-27 12:02:24.420835+00', '2026-12-27 12:02:24.530938+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 81, 2, '2026-12-27 12:02:24.908624+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","+K15zzcpH5R570He8hocMchB1Pf1ZVneLHdTrhMl6kp5pmFk6J5QSD14oA753NdIV6R7dVB8TWvKe0oWOV+Z9aCxj1CSK6cwC8HiyPaplzDsOCeaFC/q4C4jg2eXK15AsF9knY6b9M5KurLoGQL4zAGDpSD/uw=="]', '2026-12-27 12:02:25.065663+00', NULL, NULL, '["coppice.encrypted",1,"test","Ino09e2jQNS0+54tUBcaNAK+mD4JKIzPSQLmkwJj50Q4LGlbliC4QD79XQ3J"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (89, 61, 23668207099, '2026-12-27 12:02:24.466914+00', '2026-12-27 12:02:24.592656+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 86, 2, '2026-12-27 12:02:24.908624+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","qP+kaHaMXxwIitHw6qR+S45qVxrKsC0/fhT37rHAZ+uIADqwi/iCPAJ5OFhRh4crxVnJPSwtwPfULqnrW74zFLZ4iLLDN1fpQe1bfKh8SjhSLi8kW4OXJm8/pu/wzurvo4R9y1v1HIbdH6FxS0vDccXRHus="]', '2026-12-27 12:02:25.065663+00', NULL, NULL, '["coppice.encrypted",1,"test","Ee1FsdJGbdMsO8L0Iy8I2mv0KVsqQyvB13KU+ZijR5FjnZeIF8fZvYxgO6jO"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (86, 61, 344754891828, '2026-12-27 12:02:24.466914+00', '2026-12-27 12:02:24.592656+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 61, 2, '2026-12-27 12:02:25.13163+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","kvDnYIVO86Ke6U2W5Pur9TD0Yjmx5BqeZ+H9wJQXI9opLx1UC+5Dt7Q7NJe7cFr34/IMmMBa/GQgwWfTAowpomaRQWCk3z8Qi2bVl1jqcMjoM+jl0qzMSoXiWt2J0NiH/pyEwymdAg67cw=="]', '2026-12-27 12:02:25.203756+00', NULL, NULL, '["coppice.encrypted",1,"test","Lh2/37nNbdKJXVFthY24Famzc+xbWS7gH54xrjmpGKANorP48Bea41sb4OvmXQ=="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (104, 70, 712215261514, '2026-12-27 12:02:25.955203+00', '2026-12-27 12:02:25.974646+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.spread', 'wait', 'retry', 103, 2, '2026-12-27 12:02:26.036839+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","16l7RcY0tbRmhKSI+1gB7X4i9QmnP5hNCfVjhhe278Yb7l5ERTgvtGbycDYR4wnJSbj0rWzcYwsZ6SnXSGzuduSiIrWCEF+O1aKNJ5yoFL3negxHCFefh7d5a5sX9cTuhe5pq8vPGbD83lprvcid6geglBjWDD3mS9k+56SxZ8VmYj2/C+iVVU6VQwbCxUL/b8kh8EAziyH/Nw=="]', '2026-12-27 12:02:26.239819+00', NULL, NULL, NULL, false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (103, 70, 686774038537, '2026-12-27 12:02:25.955203+00', '2026-12-27 12:02:25.974646+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.total', 'wait', 'retry', 70, 2, '2026-12-27 12:02:26.434571+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","q9cctRf06o6QTH/RhZFEebqumSPYFz4FqrJkVSp8RDNJ32UjKKNxvj1Ajeh3EBXlepRbfae5dU/7TA3ikqFJ4CwCgxz+N3ArpToh1TQcKSlOsJhcdUJt6Kssg3313UqZsU0Ytw=="]', '2026-12-27 12:02:26.468582+00', NULL, NULL, '["coppice.encrypted",1,"test","Wh1SFDoCOJpch4NpUH52+fhn/DffgG2SHBBmNQwWRozd+utT+kWPIEiIordVlw=="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (110, 70, 440324021371, '2026-12-27 12:02:26.52611+00', '2026-12-27 12:02:26.59794+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'completed', 'encrypted', 'coppice.signal', 'wait', 'retry', 70, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-24 12:02:26.59794+00', NULL, NULL, NULL, NULL, NULL, NULL, 4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","i3E1ATs4m2MaZrmg7NhZqohLnc0A3S7A+ZCSjX7uu9dYTFC3o/q9pYFYG5jtVA=="]', '2026-12-27 12:02:26.706988+00', NULL, NULL, '["coppice.encrypted",1,"test","Asrd6dZE2l7sYknmKD0EmtubzVWnHRxI2L/RqcGwQwe4AMISiEuZu/0YUeFjSmk="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (112, 70, 98689338019, '2026-12-27 12:02:26.912172+00', '2026-12-27 12:02:26.938062+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.publish', 'wait', 'retry', 70, 2, '2026-12-27 12:02:27.011849+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 5, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'publish', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","4Nwrj8Y9/UEo8EFBZCYkS9lKmyOmyxPW6Q7FTUooo3VXAIyZjxeomCXSFn1QITrF6Xn15zGKbmvUakO7niIPl8ChnGsnAR6MFtoRc0z1XOZFaGCwjAEz/G9MnFQ/BJJ3MvVMc22PR2l4iBoDVnOj0PPPc533zze+OEDbCiswGgzOGmEGI3O9"]', '2026-12-27 12:02:27.040311+00', NULL, NULL, '["coppice.encrypted",1,"test","6g80qCr4rNXaw8K6KSu9G38VXYDHXOi/dD/AZ24SItU0FFtCGmVg3WYMvRMZxEE="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (72, 62, 577267104288, '2026-12-27 12:02:24.09311+00', '2026-12-27 12:02:24.135095+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.spread', 'wait', 'retry', 71, 1, '2026-12-27 12:02:24.142785+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf","items":{"queue":"default","priority":0}}', '2026-12-27 12:02:24.368869+00', NULL, NULL, NULL, false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (71, 62, 433006256075, '2026-12-27 12:02:24.09311+00', '2026-12-27 12:02:24.135095+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.total', 'wait', 'retry', 62, 1, '2026-12-27 12:02:24.373562+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:24.381882+00', NULL, NULL, '34', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (74, 58, 695883257749, '2026-12-27 12:02:24.056864+00', '2026-12-27 12:02:24.187692+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 73, 2, '2026-12-27 12:02:24.197477+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","HR6b8qKHV0XcFQGXmD5xudST/e2Ct8DQx+cMZERUwExV2zZJn4JQNgPyVxoFMqG8E2SH5Os8l0PSTTO5VQUTnLLBqnNg/+mdgS9SpRjqNgh4t2qPYnG0MhPUyWlYZg/Vxz+y0o/W3Jd2d6tkR/M="]', '2026-12-27 12:02:24.392278+00', NULL, NULL, '["coppice.encrypted",1,"test","ibtvKo/gPrGImt+Ki0EbMpm24LliCq8wrPej+G6gMiAGKr8DVYBfIOy/djdg"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (75, 58, 123453168430, '2026-12-27 12:02:24.056864+00', '2026-12-27 12:02:24.187692+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 73, 2, '2026-12-27 12:02:24.197477+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","ZboHARHMJ/PIqw5x+vXQpK2pqgYdZ8DaW9YiKOq1/m58NWBnpWmog60rm/nzE+OF441+teXmb+NRC+VpjqZVH1d2UAK1tR05k+AnUEROfMB8h+QsehVB5cxnQiB/S4YVBRA1TDLzIFOEe636i44="]', '2026-12-27 12:02:24.392278+00', NULL, NULL, '["coppice.encrypted",1,"test","IPuZ7gZbOAnFTyHR7gnG8YdKmK0mDTAaewiLv36A30H+fcW1BQRRjD5Sfydp"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (76, 58, 174010300922, '2026-12-27 12:02:24.056864+00', '2026-12-27 12:02:24.187692+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 73, 2, '2026-12-27 12:02:24.436846+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","i3ERHHVbhIcGooAAN+WMm+SOCvdNUncpqgUFZVD4Wq6+GFvjqba5sYgH4NezoWEdfzAqZ+tEZ41GnIjWxaXxh/x1IzSFHglz9IdZbaIASaPrY5C3JDQNcz3t5fKAi2s6opBL5+B/+pVGiXBgCAo="]', '2026-12-27 12:02:24.457718+00', NULL, NULL, '["coppice.encrypted",1,"test","vtZmn2ThsrrwEhtPOXzWoWMvbvZoKJ1P6nLqgx6XLOdppQVJBXCz/5H2Kcfs"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (80, 70, 210653103812, '2026-12-27 12:02:24.454882+00', '2026-12-27 12:02:24.493008+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 70, 2, '2026-12-27 12:02:24.620833+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","O8G2UCsrP8fIWIxk81U8FOBDVou+F7CrLJPSA6nRC4AiDqV1rp7JD76ct24VAChpNUP6DgORWCR5Xo32ZNQA0zHTG2zdy+l6Yx5h5N1IIXKXm1CVEndsD4FMuaKUTGsbJh+G1g=="]', '2026-12-27 12:02:24.775588+00', NULL, NULL, '["coppice.encrypted",1,"test","APNRmpi8CFkc/H4UgMxwksKEoHwDbvjPsUToehXUWTTZi59Cw7APsdqvbGXTeT4rHYAl"]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (82, 59, 83215624365, '2026-12-27 12:02:24.420835+00', '2026-12-27 12:02:24.530938+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 81, 2, '2026-12-27 12:02:24.620833+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","oIDqya9EbV8sMKFrLGbEYuRmB32RjblPzz9UhYRQIJ/uSmD6ekAT28PZxqZKFDx+75nDBcb7643xJmopgyHdLy3mzqK2CV6Tq1ZWlQh+adqT3kTzRkknSQdRTHael4+9KhLmHu0osLKFPjAZXxAWy6rfu50WSg=="]', '2026-12-27 12:02:24.775588+00', NULL, NULL, '["coppice.encrypted",1,"test","0jR2E9kHJ4V5mFM5BvR+E0I/W+HVqgFDXan2Yh0tPtVzUD8c5XRFXl6Lb4dN"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (87, 61, 807352688253, '2026-12-27 12:02:24.466914+00', '2026-12-27 12:02:24.592656+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 86, 2, '2026-12-27 12:02:24.721145+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","Vt0GIWLe1z0DSuxbetJJXAZeFkyRHf3x+1evUMdalfoIs7CB4HG+6WmCfiSKKMnaEw/f/2RiRpFzO4RsdrtOHQkwgzuiAJuLCpaFYxSbCetgWB85FwgrxxWT+6xp+BawQIDccFvhO6G5iy2reVN2WLIbc1Y="]', '2026-12-27 12:02:24.775588+00', NULL, NULL, '["coppice.encrypted",1,"test","Ek7xjWRHTIluHvIBQDwGcw2OsSsjSbrOj7UZsBh8D7z9oZITrH7SiAGvYY5q"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (88, 61, 738002866807, '2026-12-27 12:02:24.466914+00', '2026-12-27 12:02:24.592656+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 86, 2, '2026-12-27 12:02:24.721145+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","hFq+Ksz2qoy2BFweqmq4Pldv/KTFiTCJeHJ0IqK+c/Aw17/snc6gpGLlH6xhrsaj4MmIYHSH4t4bzGug9akKY7CP6OnYmuhMrBW/p8cqLVUEjm4Q3wwjY6islCh9Vo18QnMsVvFR9Cbdi0A8QGrVaTy41qQ="]', '2026-12-27 12:02:24.775588+00', NULL, NULL, '["coppice.encrypted",1,"test","qp9BVFbpAKyHxOb/fAb1iwM+wbO5Z6Zchypb3MtBTdrVhi0kK6gsZtY2+YDh"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (92, 58, 524772106477, '2026-12-27 12:02:25.175996+00', '2026-12-27 12:02:25.202496+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 90, 2, '2026-12-27 12:02:25.285529+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","Rg90i5XVUIvf2zKGCyf0Y81RjyKIlRmznEDjgeVw2G+Oxgkllt2iDRZ+xG4jSW13wErSb3xm5OJvo1QSi8FWJnRbU3/3ZFyCP8tXHhU0H/o/wUgyE7uxwZCPfvoPYHyuWajzoMY9rUN03C8s0cZj"]', '2026-12-27 12:02:25.377757+00', NULL, NULL, '["coppice.encrypted",1,"test","GUhrscnL4uciS8r78SBDxy3G3pT243DyhUCpQO85XVPeppZleNnmPp0T42B+4w=="]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (91, 58, 419256023446, '2026-12-27 12:02:24.764415+00', '2026-12-27 12:02:24.806455+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.spread', 'wait', 'retry', 90, 2, '2026-12-27 12:02:24.908624+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","gYujeMZFGoUeuUQaiddTHe8UYPnScIi22nalqjWazm9wrqlbfIPX0jS2sbMNP9QRqgfts9X+KKrNFNuhngn4UsPS0x2w2IQ1wPC5Jmni9cO2zHuzcJAZ4xi1AW4u3qMK3iglDGgpWWgfKmD5/siA5Vl9fmB5JmUdAY7RsW7CNTKXuDce2Nqp/yorLixgN85Aq8slODHg27ojjw=="]', '2026-12-27 12:02:25.458122+00', NULL, NULL, NULL, false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (93, 58, 626295477821, '2026-12-27 12:02:25.175996+00', '2026-12-27 12:02:25.202496+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 90, 2, '2026-12-27 12:02:25.492987+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","GcCB3SQZDDTXBLyRf/FX7zy+5BoNv6H91bjDvN8Mbt2dgC5iUqcQJ9cRGCRQ73+jiJrqZNO3jlk7ZlsU4MiYQFJ3icdLKfAAf8rB2MCzY5iQcZt2Dv2SE6UtODNtJe9uCUQHL6mgVWR7FWwmT8o="]', '2026-12-27 12:02:25.600825+00', NULL, NULL, '["coppice.encrypted",1,"test","VdwWsNg/N03V+NlLsYe/tZw4e/uS/zmD3fHzRJ9xw31SaxqrLcciMnmlm92Y"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (94, 58, 272386352665, '2026-12-27 12:02:25.175996+00', '2026-12-27 12:02:25.202496+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 90, 2, '2026-12-27 12:02:25.492987+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","FEujXSN0mRpRYtW/cNLj8ehoawZqbWb/94rDSW/teBz7m+Ojzh6Cu9WzEItTcMbvZqznBljBorc2OlYT9N86GKJDLXzGiqYbYPQtTB/Kk9VqrTZBTcnyujUMJSyTH29DJMmjuyS8aou7vvd7jhY="]', '2026-12-27 12:02:25.600825+00', NULL, NULL, '["coppice.encrypted",1,"test","XQad7TqIuPU1HZjcBEkgY8dvgeUlkl1FUfYcdKb8SlINNeB79HdLFof8zvE/"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (96, 70, 235823606069, '2026-12-27 12:02:25.169802+00', '2026-12-27 12:02:25.295967+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 95, 2, '2026-12-27 12:02:25.492987+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","I/XIhtWLqUiTnTDr6NAV8LH9jrpYYMlr21bGq3eLool5KzeODec5CgaBwqbypW91RWOYrt81cy3y93ZNzTkUiN40J961stSu/gYZcgg4sxgLLs14D/xJr9Tp6KTkACjnlgWtX9W+8espsE9V7AA="]', '2026-12-27 12:02:25.600825+00', NULL, NULL, '["coppice.encrypted",1,"test","qah50Y1mV90/Dk3qfhJo12hmGODU68YVA59ipyca72GIYEKZEV29UEJvUoBz"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (97, 70, 743996151683, '2026-12-27 12:02:25.169802+00', '2026-12-27 12:02:25.295967+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 95, 2, '2026-12-27 12:02:25.492987+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","7lXB3D6nfBDYs/brD4OjB6u+8q2e4Dols6eOwzS/5SZUSf9RXptu/Nd6JdFd3nZpKpLYmOS6SYwHh3dowW/7AUGBCf0isiYa9r7DH/2bdg+qVMwT/7VtSCWobntAJYdRHr/6GVgXNb29HtIFThs="]', '2026-12-27 12:02:25.600825+00', NULL, NULL, '["coppice.encrypted",1,"test","JrC2FpS5d7FumZ0sSWvpGQznB1fP5q45oOv01VKWH1iD21hRZNRQUGTDkXqB"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (98, 70, 276996224339, '2026-12-27 12:02:25.169802+00', '2026-12-27 12:02:25.295967+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 95, 2, '2026-12-27 12:02:25.629485+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","WWj5LXSmnzslj9SFACoZoVyeq8+0BDzZ75TZGOjpy1K3oMnSMGi6Udq7WOk8X2rv0zUyUzNjfzhWWv+JTG98ZJxCgv+CysfOoRU1C9ihSruMQyj+Omz91Onyqw8zvr7ZjEBVyZkSnTSss2io+LA="]', '2026-12-27 12:02:25.682953+00', NULL, NULL, '["coppice.encrypted",1,"test","E1wsm3JrMQ94EKmOsmO1Vu3M/cxhZ5F/3leYm6G+wq6B4hU3qe28kM2DIJuW"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (90, 58, 815995254147, '2026-12-27 12:02:24.764415+00', '2026-12-27 12:02:24.806455+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.total', 'wait', 'retry', 58, 2, '2026-12-27 12:02:25.629485+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","/sCA7FuTc2MlIDgFfMRXUxDQAWnHnyLz8ijsVSy8espkBfT+NvdcHxx7/BlK+bbFfNRsO/poZxXxNwWV9fMGiLFjMd/TAh0efZnyDyUSsQRVAzAaGqYvmwvnmP8AERk7C6NsLA=="]', '2026-12-27 12:02:25.834508+00', NULL, NULL, '["coppice.encrypted",1,"test","tecJri9MgqSnaEOuWDtOEXWl4YVUrE/CSXUQKh9qe1j/dwl9IPXSPv7ADw0M+Q=="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (95, 70, 755735102838, '2026-12-27 12:02:25.169802+00', '2026-12-27 12:02:25.295967+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 70, 2, '2026-12-27 12:02:25.820842+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","bLYUYOAvrMzPOoTG9VvA9xgByMTy0tXnw7MYhN+t54tUjq5xow4HTexd2mbRrReUuTkOvrDFNgc8TF5mpQt9CVau2ZaDlJpg7T0b2hlSPL5k8gSLkOBWSMQEbbhjL0GgedbmSg=="]', '2026-12-27 12:02:25.887881+00', NULL, NULL, '["coppice.encrypted",1,"test","+NU0F/hqtZEVyd39hWo0CSyunQ8gGXxe08SglyvGJdVCdFgFXVq6W/UjEieVCQ=="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (130, 127, 599694453753, '2026-12-27 12:02:29.750558+00', '2026-12-27 12:02:29.774863+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 129, 2, '2026-12-27 12:02:29.812131+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","WZ6Dl/s4Y4QGekFeKtoxvDp5IisvRk5IzqLtCFEbnMZQM2WxLsxlFJx2k83CNIzlVkYulI+9vAmmniWogxGQkjo/m0KduOiV3O0P2LMAqc/gPjrsXuGb3zunsiHVYhJgdYpvTBILSo4Ock4e/yw="]', '2026-12-27 12:02:29.832843+00', NULL, NULL, '["coppice.encrypted",1,"test","gS+04Oicb+N7ufBejtOlvKynn9ucUAk97s6JaZnqRmDfhAPi6FBKtAOyCZhp"]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (131, 127, 271886975693, '2026-12-27 12:02:29.750558+00', '2026-12-27 12:02:29.774863+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 129, 2, '2026-12-27 12:02:29.812131+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","BVG5EaVNzaTLu4tjnbxBP6ybdAFP0TM3YYqdYDh/CFZsAo76QdLzVl/JCV1xDJLnWhKxMWuRGt/lqFVS+wkJGeDngHiXl4nQsWetJaTTIh2B3e2l1rANpjhKTnCkvh1/+BB3Yf0Y9px4pfsIHPI="]', '2026-12-27 12:02:29.832843+00', NULL, NULL, '["coppice.encrypted",1,"test","yFfbYl+1JWtXriv46Chu0s2hxyHX/XTYjtrg5Jr+0+Vh1wdQGBtbxHcHKVE3"]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (132, 127, 237827557318, '2026-12-27 12:02:29.750558+00', '2026-12-27 12:02:29.774863+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 129, 2, '2026-12-27 12:02:29.812131+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","yRDuqLyvgVTKTuz7v9TH+kPb0jUPvtLxfby/mysS0+BFV51UChyhAQv72oqC9VnByN29oUJpHkc4i3tPd932lJd3Hxo1mcpquTl7MTBowyGbX3cVHThqDreBt2bph9q1geaEKTF3cDJZgwV/PcI="]', '2026-12-27 12:02:29.832843+00', NULL, NULL, '["coppice.encrypted",1,"test","zeoL1RpKb+E60zJAHUu94JAYD8ZnPmkUXKhPyKiLYvtW2Ph556DPX845i00r"]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (129, 127, 556505950410, '2026-12-27 12:02:29.750558+00', '2026-12-27 12:02:29.774863+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 127, 2, '2026-12-27 12:02:29.846025+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","ye9IrGnjmrnTB7S47avBXxC/0Lk18bhs2wiwtLbPe9qB3zbbA0Dq7sJvaHdHszWLCn9XnxLSEGchg//m54TpnqcGwi2XJHqjo1Zkm8k/tonht4WldBcrxGUWfx3SJjaOUH3cyA=="]', '2026-12-27 12:02:29.862419+00', NULL, NULL, '["coppice.encrypted",1,"test","dXkO+Vtz1pLZXJJElqpWvvwByFf8RdRr9RuSGoRc7eQ/y442or3zxAUdjomgDw=="]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (106, 70, 130690866544, '2026-12-27 12:02:26.121729+00', '2026-12-27 12:02:26.163453+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 103, 2, '2026-12-27 12:02:26.209863+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","n8E/vLoUlSq5922vhFdj74DCWuyz9qHXAlQaxBjCryp62fzAbH/jQXoYRY54hVhjGUibCXI51dhTvGR6Yk6QiYkbzxl/YpY4u+kcin+6VVl9MA3Mrv2jeLlFcc79Krjq00JNefkDCF/4Z6YM27ZZ"]', '2026-12-27 12:02:26.302333+00', NULL, NULL, '["coppice.encrypted",1,"test","RTsVeybzkhyoz+5xt0jLJRhBNp8vhnjW3eC4aPsi1U5+ALbTrkyVCxzwTIF9mQ=="]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (107, 70, 117711213644, '2026-12-27 12:02:26.121729+00', '2026-12-27 12:02:26.163453+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 103, 2, '2026-12-27 12:02:26.272412+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","WZE5eWLAYMO08es6SMUNIjm6MINtdrn7RkN3dLrSG4guC7qMO3v33Sb7uCPznZkuD9cX8t9lIH9IF0p5ezjW7Y/lrebt8ZUgYBkxf1y3u2Uh4TJyZ4MDNXSbbayvIVNr2bWx+YL/QtPlJB8UG2o="]', '2026-12-27 12:02:26.302333+00', NULL, NULL, '["coppice.encrypted",1,"test","2+wcua3BKqHhTHAlmZuVqV20EnNYh5QyEClIe7rO0fcrRdyw9ZLwY5COZ0LM"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (108, 70, 84690641, '2026-12-27 12:02:26.121729+00', '2026-12-27 12:02:26.163453+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 103, 2, '2026-12-27 12:02:26.31866+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","CBnX6rgBCBU88vSiTIpLPrADLh89PPdVlRKXfIofRxCkUdGjIPFu0414ke/1ImVyUp5CfFpjG4mo2TZ+Y3r/T6Q2WjlK6MilkSkdlZR7viZFqKoIOEKEjpt5XldDTaAc0neOglHkHUfTb7o+B/4="]', '2026-12-27 12:02:26.403349+00', NULL, NULL, '["coppice.encrypted",1,"test","qT4N/+Jj8HBhWmGjhtUjXlGXhKokPBHSmmttSa2c1gJZjfEm/sYhSGNg2pxO"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (111, 109, 40926964607, '2026-12-27 12:02:26.8047+00', '2026-12-27 12:02:26.88987+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 109, 2, '2026-12-27 12:02:26.899005+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","yx5xYBHZe1iTGpUY7suRCPrmfiWiK/cHhSi0O951jqpxvnolga1ebu3vv1e+UCzzMFMjflzpC9ZBWjwMMVQLVoG2M50QztmRfVAF1/qP8QZCluo+fyZcMmUuc1jEpkpxjV63G9OkLZmLC28="]', '2026-12-27 12:02:26.92683+00', NULL, NULL, '["coppice.encrypted",1,"test","Be/kdPA9bajlW3DKXTuSDkmi1fvnEIzP/8w8rKCshzSU06dZdV8Xpoeor97FOSKM8uEG"]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (128, 127, 659877488571, '2026-12-27 12:02:29.700845+00', '2026-12-27 12:02:29.702957+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.list', 'wait', 'retry', 127, 2, '2026-12-27 12:02:29.706198+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'list', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","amvUqaFmDtyiayAnMWT3n34tBiUSsHjmemPGHd2YqDlP0Q9Bp2e8fhL+ZdQsfGxbTRTYzb8NrXcVt6TjHSn+WdMChpak9tB85pc9ZYX6AfP6JQnp8GfngGdjdsTogMNCPsulwg=="]', '2026-12-27 12:02:29.707777+00', NULL, NULL, '["coppice.encrypted",1,"test","uuXBwnITVa76QwC2feleZyMDIoacHn/l4Nh3LPN/HwP1Xj/ci3JSY5WvlsDiP5lCjQ3D"]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (70, 70, 842324547340, '2026-12-27 12:02:24.061685+00', '2026-12-27 12:02:24.062671+00', 0, 5, 0, 0, 0, 1, 10, 0, 0, 5, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report', 'wait', 'retry', NULL, 2, '2026-12-27 12:02:27.050289+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.8, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '["coppice.encrypted",1,"test","PKqpstnlXsje8gQyx2q7q9oTlnxROsTi6fczasLMSVS3/qxAqE8TRKF87ECZ7zqhNyzJXO3/ouoPXhYdzw6RGDtgCcMAp0Gs9aov2L5pGjZR4cVTQYhK7TDxMaW7nSt91QfZ70lHqa08MSGb1KbP7NnqlxTnD8T6xQxrrRkd4LIF8ui2zpvM4amttexcVZ7Jurerz7UP5vpcCZxL8ChdBq9M05r7v6jzdA=="]', '["coppice.encrypted",1,"test","PKqpstnlXsje8gQyx2q7q9oTlnxROsTi6fczasLMSVS3/qxAqE8TRKF87ECZ7zqhNyzJXO3/ouoPXhYdzw6RGDtgCcMAp0Gs9aov2L5pGjZR4cVTQYhK7TDxMaW7nSt91QfZ70lHqa08MSGb1KbP7NnqlxTnD8T6xQxrrRkd4LIF8ui2zpvM4amttexcVZ7Jurerz7UP5vpcCZxL8ChdBq9M05r7v6jzdA=="]', NULL, '["coppice.encrypted",1,"test","mv1+VbOUDyySAZhGwRaT7GZ3FmHAd9Hk3KxScv7mOYaavJRLKY44tHHPXUXGge5X6jQPk1ZQqyImBNKHSX9G8CVB"]', '2026-12-27 12:02:27.093186+00', NULL, NULL, '["coppice.encrypted",1,"test","j9g+g/vyTrSG+VIrmsqKx6Csifs6ynE3QDf6xDEvqPkqEiPxSmEa/BddAj2eiL8="]', false, 2, 0, NULL);
INSERT INTO coppice.history_20261227 VALUES (125, 124, 745720019116, '2026-12-27 12:02:28.408871+00', '2026-12-27 12:02:28.456484+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'item', 'wait', 'retry', 124, 2, '2026-12-27 12:02:28.480368+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","areDWmNkSUgv5V3GcwclXJAggMhuUWnN5z3j/vtUKo4WHWptUBU8iZNIhW8QWZ94M5+/+kiQCg=="]', '2026-12-27 12:02:28.524678+00', NULL, NULL, '["coppice.encrypted",1,"test","MGoUUxaVurIcADN7VjKq1YSac6F68kg/rux/n4NBTTAGyyrMH7G/yTi+eu5f"]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (114, 109, 244141671299, '2026-12-27 12:02:27.041828+00', '2026-12-27 12:02:27.12264+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 113, 2, '2026-12-27 12:02:27.218215+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","DERdJ1Or9XWzKnOFFDKxXnF2fRURUXxwQ+Dbm4mOtHTPr3scyy432V2YvI1jMiHcxX9+YXS5k9EmDkTTgIDjiO2mSyq63dFfFIkEZ4WURLMGT0NRyiBGL6AREO513rF+nKf/gQ6CwIh4G3UGGOIQ9PWLxawu"]', '2026-12-27 12:02:27.296135+00', NULL, NULL, '["coppice.encrypted",1,"test","eqfW4wFVOZNoOeppmSq/XzRUIWDDNcQ8Dk+6NC1J1f9nxQvrWG7T/4xFFqJz"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (115, 109, 15847157343, '2026-12-27 12:02:27.041828+00', '2026-12-27 12:02:27.12264+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 113, 2, '2026-12-27 12:02:27.218215+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","lQnFtRB/q66IXTX2N/Iy9yq2g32r5KjYXdvDBrF6UrJuZL8HoQMc+VZybHUrs5ECOxiMaL4mw7GbzEMlzdRZiuTFhwpiFHf8vFQYu+OcmnoJzDz+ao2vluwomeg4GHSh1QATr/bm3aDNSVkFrCNQgY3gsnCC"]', '2026-12-27 12:02:27.296135+00', NULL, NULL, '["coppice.encrypted",1,"test","rlPJyhcwt5O3POBjRK/4Clk5QnEknnDsIQEFEcRTnm+LBmGFTE4LrwgPfa8l"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (118, 109, 344255380438, '2026-12-27 12:02:27.456404+00', '2026-12-27 12:02:27.47+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.spread', 'wait', 'retry', 117, 2, '2026-12-27 12:02:27.491916+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","lMedCa6L8cjpMNNZVUl2tqnVGWzsSVS1FuhGGRaQeXovgl6u4yX/MM0dmvvBh+DWiXMejXeZxBoc/uIaaM9N3jwsn4ExBwWxvDyY4IubFYTB5WAuzABHVyCXJeH+PDF+0gCk/KoZ6Xcr0b5d6aq2OoQPJroJSFTar6a2RgeOz0DOUKxuyFZ2p41/8uaoF/8WQcxroUZ6K3LcWK3LwASGW7g="]', '2026-12-27 12:02:27.676991+00', NULL, NULL, NULL, false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (119, 109, 649757473226, '2026-12-27 12:02:27.607052+00', '2026-12-27 12:02:27.654521+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 117, 2, '2026-12-27 12:02:27.673669+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","lccUewFuTSBGqWo3HdLY9t81etiKEAE0odcBrsm2T2aJDmrcICQeGGFyBrUG7yr/7C1wafZ+biMvRO58rCZv8EfhGSR3T5dAsKRehkX0ikKJfb7rSvK98ibawzQJYUpylgQfHyrYTMiD8vzxcLAAOLFhaXYqRw=="]', '2026-12-27 12:02:27.683501+00', NULL, NULL, '["coppice.encrypted",1,"test","lEEH1VlZ70pWvjcZiNCmu0ymLxtgKWzHONoKpLMfG7XCPAX4i9IxFPr2GQBJRw=="]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (120, 109, 561227002612, '2026-12-27 12:02:27.607052+00', '2026-12-27 12:02:27.654521+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 117, 2, '2026-12-27 12:02:27.687506+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","ACUPviOLC9pYawItQb6h9o8lXDS7ydTmFsmNafmreqaYaUuXPn4iyAWi7W1JJQBPs7dhb6YDWK5qIWDdBrkVRKVx0a0GFNThWhYGxvx6SC71wxG+mH1eyV7AxcvTzXA2ZsSRT/cx2gxaXMsNlaWe0IwBoUrH"]', '2026-12-27 12:02:27.694103+00', NULL, NULL, '["coppice.encrypted",1,"test","sxCnrNfPt02DiwCCn2DyNdp4gdNPfVoF0KLGOUKeR4Hs58EObPMELB/b1nB7"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (121, 109, 168390563663, '2026-12-27 12:02:27.607052+00', '2026-12-27 12:02:27.654521+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 117, 2, '2026-12-27 12:02:27.708765+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","6PwljZn+EJg/ista6zokcnpsdFz2JfqerNfNXFkIr73S/sotdlGfI6XbqoXZ16p2ezB3N+qWxClF0y5p6iO++tfqlwezjqneWVhBpRmAvp7+Jt+MZ2ekQ10lztv8ffHBmuESaOSZL7D7G8RwrbTHJOquRHj7"]', '2026-12-27 12:02:27.719102+00', NULL, NULL, '["coppice.encrypted",1,"test","w7wgfHGkyTtVZWBMEPmbuWoOMcS/KBUEmj/b0IjI92VkSWVzwvz01tvVxLU7"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (117, 109, 364828963847, '2026-12-27 12:02:27.456404+00', '2026-12-27 12:02:27.47+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.total', 'wait', 'retry', 109, 2, '2026-12-27 12:02:27.732318+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","R2+iL7CtOHoEnrS7XKZJa0Z7oeo3QihkSW/N/L/kEe3scmfVdnu+cGI5twDFdtjT9wVm7RCuULB7Mw8KzT0w9k0TJjkIxMI9QUf5f2xK+K0A+5dhNUZayBRBHLUQSpXH0D5n2RuzZuVCUA0="]', '2026-12-27 12:02:27.760849+00', NULL, NULL, '["coppice.encrypted",1,"test","faVMn3JoYurPFJU+eNuFHKThcz1LCNHuMWPMTN8NYWu6B0r+SSKnpijHvs0pkg=="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (122, 109, 634499721933, '2026-12-27 12:02:27.858203+00', '2026-12-27 12:02:27.900063+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'completed', 'encrypted', 'coppice.signal', 'wait', 'retry', 109, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-24 12:02:27.900063+00', NULL, NULL, NULL, NULL, NULL, NULL, 4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","Yvpd8Ns+OcLkkuaicyAT/X8K2wh4Wo7QdO50VovuYRzyB6kJ3EYPkryn7yrELg=="]', '2026-12-27 12:02:27.932207+00', NULL, NULL, '["coppice.encrypted",1,"test","a1dpEtge073l0+l5TcMln5EI/ng0ZsDzGqQ6zHIx4aqGaalWnGiMbtZv4jkaBXc="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (116, 109, 7875772359, '2026-12-27 12:02:27.041828+00', '2026-12-27 12:02:27.12264+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.square', 'wait', 'retry', 113, 2, '2026-12-27 12:02:27.309616+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","DJBRhmVbNc2NEgVX4H7Rhnt+eb3uSsGm1X41PqpVqBlguePFaATKZoNwAL3r/KACa3kpz0+0IawlP57Zn/9sl46So1asEAmYFmg2WfkYfP4CQLFNafzAyf3QcLgXLSh/nU/Ctuet854fMuZIdSaf0NZ7KOx1"]', '2026-12-27 12:02:27.341549+00', NULL, NULL, '["coppice.encrypted",1,"test","+EsMTRi78+pPRFV4cBn7RrykOWD8VrJWUiLyTOKUDJ5WNbaDRJDuWGFUnI9k"]', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (113, 109, 489885178046, '2026-12-27 12:02:27.041828+00', '2026-12-27 12:02:27.12264+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.sum', 'wait', 'retry', 109, 2, '2026-12-27 12:02:27.35943+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","na5DCz9Bf7NftHCFMISypefgt0C5na426n4CyFJ4t7++m1wjV8TBW22TmROAn5g5CUB7OgXnAF/QZ0Go9ypVWHpd87KcEMhHu6YTWTDjYr2gPRWEIbkOvuCcvG97YGa9FyTXMF+qQnIpDP8="]', '2026-12-27 12:02:27.392718+00', NULL, NULL, '["coppice.encrypted",1,"test","u4pH7z3BWVgAT0abfjllDzn2McxCm/4HzXhpFM/8Hub9iWCITlmNVUFSZ0TewA=="]', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (141, 127, 160448506605, '2026-12-27 12:02:30.005606+00', '2026-12-27 12:02:30.133293+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 134, 2, '2026-12-27 12:02:30.178141+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","IzyOHLvd0DrWblp22QbytyrVW3/dY0nmAFX1TIrgweI3LQb66G/RtZLc6QLvHFFbG9JKPODYdzSndTa4dySonzeIvvQEg21+mlpHfRCdA87sPpQVHt1xpbQUxAgmbtAKWV0M1bcPHB/L79Wc7H5B"]', '2026-12-27 12:02:30.207596+00', NULL, NULL, '["coppice.encrypted",1,"test","Al0ALYyU9sOvxVO9OPTXYCnkVKjwbJfWN+N8E39UoXx8mvQVbKhfz0gjhfJWcA=="]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (142, 127, 538502366933, '2026-12-27 12:02:30.005606+00', '2026-12-27 12:02:30.133293+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 134, 2, '2026-12-27 12:02:30.178141+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","s//OaHLZt3baSMHNgafPSR03R9pW18QhGwo1J8HTP6kBqutnNBB2Hm+w4+bQsfKyaFwAugoNzuhgUzuUmspbGRTCfkpT2QcyioG5o9NrTT7Ku0iTXx3GRXOUlESOMqvPXySgVEnY6JUSnvDTFp0="]', '2026-12-27 12:02:30.207596+00', NULL, NULL, '["coppice.encrypted",1,"test","YQnEYlpgfQI0oyKitbLKf2XUKz7o3oQhstC2JUfbdPMAtMKOCQIbffbIbTFh"]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (143, 127, 346733546582, '2026-12-27 12:02:30.005606+00', '2026-12-27 12:02:30.133293+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.double', 'wait', 'retry', 134, 2, '2026-12-27 12:02:30.178141+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","dYGn7VNryo31B8OqwLBlSxMsGIDVqFDfYcjBVA5lqrLy53u49peyb0ru2lKJd8FZCrpO5t6IETvXoliGATRw7tND9O88O9+QGPTTuG2eH3DyfveiUxntAx7UjtY3x6xFOMIUoKztgIri+CIUBHc="]', '2026-12-27 12:02:30.207596+00', NULL, NULL, '["coppice.encrypted",1,"test","sRT9A5zo/NpDBSP5r/w5sjV9jnYONSX/Etn+/kDVerYXS4jhHpFXujpNr6oV"]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (135, 127, 945212175502, '2026-12-27 12:02:29.890401+00', '2026-12-27 12:02:29.934174+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.spread', 'wait', 'retry', 134, 2, '2026-12-27 12:02:29.947196+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","7peU9HHEpb0YPUBtchPLO/sQageh4Gte+nsdKW4L9uyMfUxkRn1oP3mLta7zAEjXqqqSt+sr0ZgIrF4/0tqI1Mr2Kx/8O88Ozi/t6/ipBrRYdmTtlQ+Z0NLTusjhy7t6bLLZYZRbemiuzDuwIWsraDbg6zyoxsXXOXjD80MgdAxlw9fMUhAkuNuieGt2ztZbU2ySw1dsoi4wjg=="]', '2026-12-27 12:02:30.239333+00', NULL, NULL, NULL, false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (134, 127, 905475060108, '2026-12-27 12:02:29.890401+00', '2026-12-27 12:02:29.934174+00', 0, 4, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'encrypted', 'report.total', 'wait', 'retry', 127, 2, '2026-12-27 12:02:30.259771+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","wP7iPTRZSLWAQ93RYAqknyYjAvwuxCRxX9tDmSDj1xotSk4+JQwKtoFZyWWNRFJwoptztNF+08rhj2azpj0bMMXGwohPzGT/8JJ7zlu3TccSWHunmu1B6WuFDjdPBS3jVafPVA=="]', '2026-12-27 12:02:30.297776+00', NULL, NULL, '["coppice.encrypted",1,"test","lYP3fboCJ+2cnVPopjSXWMaqaYXzQ3Wo0wPHDbzNQgCtYRH20TNzvHyCeAcwxw=="]', false, NULL, NULL, NULL);
INSERT INTO coppice.history_20261227 VALUES (154, 151, 520751386579, '2026-12-27 12:02:30.680158+00', '2026-12-27 12:02:30.694421+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 153, 1, '2026-12-27 12:02:30.71462+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":1,"args":{"Dies":"spread","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.741054+00', NULL, NULL, '1', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (155, 151, 105859945108, '2026-12-27 12:02:30.680158+00', '2026-12-27 12:02:30.694421+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.square', 'wait', 'retry', 153, 1, '2026-12-27 12:02:30.71462+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '1', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"spread","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.741054+00', NULL, NULL, '4', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (153, 151, 906223814153, '2026-12-27 12:02:30.680158+00', '2026-12-27 12:02:30.694421+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.sum', 'wait', 'retry', 151, 1, '2026-12-27 12:02:30.77284+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"spread","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:30.781489+00', NULL, NULL, '14', false, 2, 1, NULL);
INSERT INTO coppice.history_20261227 VALUES (167, 157, 320046491695, '2026-12-27 12:02:31.25991+00', '2026-12-27 12:02:31.279587+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 165, 1, '2026-12-27 12:02:31.297073+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '0', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":14,"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:31.359565+00', NULL, NULL, '28', false, 2, 2, NULL);
INSERT INTO coppice.history_20261227 VALUES (169, 157, 261894940700, '2026-12-27 12:02:31.25991+00', '2026-12-27 12:02:31.279587+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'report.double', 'wait', 'retry', 165, 1, '2026-12-27 12:02:31.397417+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"input":2,"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf"}', '2026-12-27 12:02:31.424075+00', NULL, NULL, '4', false, 2, 2, NULL);


--
-- Data for Name: history_20261228; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20261229; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20261230; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20261231; Type: TABLE DATA; Schema: coppice; Owner: -
--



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
-- Data for Name: history_default; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_parts; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.history_parts VALUES ('2026-12-27 13:02:19.201717+00', NULL, 0, false, 'history_20261227');
INSERT INTO coppice.history_parts VALUES ('2026-12-27 13:02:19.383722+00', NULL, 0, false, 'history_default');


--
-- Data for Name: idempotency_keys; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\xcde8c171d118ac11056c77a651eb5b8b776f8487373528aaf25b04653de00856', '\xcde8c171d118ac11056c77a651eb5b8b776f8487373528aaf25b04653de00856', '{"tree":49}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\x5ccb3a90ded808388ebb2e0caec45903051e6700f018c8b7db27fc4dc3af059d', '\x5ccb3a90ded808388ebb2e0caec45903051e6700f018c8b7db27fc4dc3af059d', '{"tree":49,"inserted":true}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\x174f2e62d98b13f51aafa517fb668b576adbe2e9a26c1eba38ce1bc9fe68ee9c', '\x174f2e62d98b13f51aafa517fb668b576adbe2e9a26c1eba38ce1bc9fe68ee9c', '{"tree":124}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\xe920940fb0da6f697a30a05788c51d1a773aa4b218a894916148907b8cb6d3f5', '\xe920940fb0da6f697a30a05788c51d1a773aa4b218a894916148907b8cb6d3f5', '{"tree":124}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\xa6479a22e32dff95257d1676761e2927e949b843f974870fd63c27d6598700fd', '\xa6479a22e32dff95257d1676761e2927e949b843f974870fd63c27d6598700fd', '{"tree":124,"inserted":true}');
INSERT INTO coppice.idempotency_keys VALUES ('2100-01-01 00:00:00+00', '\x85b396265873ec5fd1abc5540559e2b1862f6047332c797c249bfe101e7af03a', '\x2ea13df60006ea12d16785a345cb0e1b4d31604eb23c2e2cb288d1b1a670a4c6', '{"id":198,"inserted":1,"duplicate":false,"replaced":false,"closing":false,"stalled":false,"ids":[198]}');


--
-- Data for Name: job_bulk_entries; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_bulk_entries VALUES (2, 0, '{199,200}', '{}');


--
-- Data for Name: job_bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_bulks VALUES (2, '2026-12-27 12:02:43.184558+00', NULL, NULL, NULL, NULL, '2026-12-27 12:02:43.184558+00', NULL, NULL, '2026-12-27 12:02:43.184558+00', 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 10, 1, NULL, NULL, NULL, NULL, NULL, 1000, false, 'release', 'paused', 'root@app-1', NULL, NULL, '{"tags":["held"]}', '{"scope":"job"}', '{"along" : 0}', '{}', '[]', '[]', '{}', NULL, NULL);


--
-- Data for Name: job_errors; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_errors VALUES (15, 2, 1, '2026-12-27 12:02:19.804097+00', 1, 0, 'error', 'connection refused', NULL);
INSERT INTO coppice.job_errors VALUES (22, 21, 1, '2026-12-27 12:02:20.461177+00', 1, 0, 'error', 'connection refused', NULL);
INSERT INTO coppice.job_errors VALUES (55, 49, 1, '2026-12-27 12:02:22.076555+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (57, 29, 1, '2026-12-27 12:02:22.584867+00', 1, 0, 'error', 'connection refused', NULL);
INSERT INTO coppice.job_errors VALUES (83, 59, 2, '2026-12-27 12:02:24.775588+00', 1, 0, 'error', 'connection refused', NULL);
INSERT INTO coppice.job_errors VALUES (102, 101, 2, '2026-12-27 12:02:25.682953+00', 1, 0, 'error', 'connection refused', NULL);
INSERT INTO coppice.job_errors VALUES (123, 109, 2, '2026-12-27 12:02:28.093831+00', 1, 0, 'error', 'connection refused', NULL);
INSERT INTO coppice.job_errors VALUES (126, 124, 2, '2026-12-27 12:02:28.524678+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (146, 144, 1, '2026-12-27 12:02:30.508507+00', 1, 1, 'error', 'connection refused', NULL);
INSERT INTO coppice.job_errors VALUES (164, 151, 1, '2026-12-27 12:02:30.988712+00', 1, 0, 'error', 'connection refused', NULL);
INSERT INTO coppice.job_errors VALUES (168, 157, 1, '2026-12-27 12:02:31.359565+00', 1, 0, 'error', 'connection refused', NULL);
INSERT INTO coppice.job_errors VALUES (171, 170, 1, '2026-12-27 12:02:31.394194+00', 1, 0, 'error', 'connection refused', NULL);


--
-- Data for Name: jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.jobs VALUES (2, 2, 411865892746, '2026-12-27 12:02:18.73967+00', '2026-12-27 12:02:18.740664+00', 1, 1, 0, 0, 0, 0, 10, 0, 0, 2, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:19.346755+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.2, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"square 2","Hangs":""}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (21, 21, 4538762133, '2026-12-27 12:02:19.94084+00', '2026-12-27 12:02:19.94207+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:19.93286+00', NULL, '2026-12-27 12:02:20.461177+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.early.approve":"{\"payload\":100,\"actor\":\"root@app-1\"}","coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"list","Hangs":""}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (13, 2, 788420720031, '2026-12-27 12:02:19.495484+00', '2026-12-27 12:02:19.597634+00', 0, 2, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report.sum', 'wait', 'retry', 2, NULL, NULL, NULL, '2026-12-27 12:02:19.804097+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"square 2","Hangs":""},"version":"8b846a2ab2cf"}', 2, 1, NULL);
INSERT INTO coppice.jobs VALUES (5, 5, 161485565950, '2026-12-27 12:02:18.981502+00', '2026-12-27 12:02:18.982545+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 3, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:20.624874+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.4, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"","Hangs":"spread"}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (1, 1, 73648644052, '2026-12-27 12:02:18.549099+00', '2026-12-27 12:02:18.550175+00', 1, 3, 0, 0, 0, 0, 10, 0, 0, 4, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:21.210653+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"","Hangs":""}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (137, 133, 579572375664, '2026-12-27 12:02:30.044816+00', '2026-12-27 12:02:30.094035+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report.sum', 'wait', 'retry', 133, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"square 3"},"version":"8b846a2ab2cf"}', 2, 1, NULL);
INSERT INTO coppice.jobs VALUES (140, 133, 525814889876, '2026-12-27 12:02:30.044816+00', '2026-12-27 12:02:30.094035+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'default', 'report.square', 'wait', 'retry', 137, 1, '2026-12-27 12:02:30.216648+00', NULL, NULL, '2026-12-27 12:02:30.21787+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, '2', NULL, ' ', NULL, NULL, NULL, NULL, '"square 3"', NULL, NULL, '{"input":3,"args":{"Dies":"","Hangs":"square 3"},"version":"8b846a2ab2cf"}', 2, 2, true);
INSERT INTO coppice.jobs VALUES (45, 1, 591543383561, '2026-12-27 12:02:21.35315+00', '2026-12-27 12:02:21.553141+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'coppice.signal', 'wait', 'retry', 1, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', 2, 1, NULL);
INSERT INTO coppice.jobs VALUES (85, 62, 588355588847, '2026-12-27 12:02:24.470951+00', '2026-12-27 12:02:24.546891+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'coppice.signal', 'wait', 'retry', 62, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, NULL, NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (163, 151, 143940681113, '2026-12-27 12:02:30.838598+00', '2026-12-27 12:02:30.859951+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 151, NULL, NULL, NULL, '2026-12-27 12:02:30.988712+00', NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"spread","Hangs":""},"version":"8b846a2ab2cf"}', 2, 1, NULL);
INSERT INTO coppice.jobs VALUES (32, 5, 909541030527, '2026-12-27 12:02:20.824952+00', '2026-12-27 12:02:20.910992+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'default', 'report.spread', 'wait', 'retry', 31, 1, '2026-12-27 12:02:20.951661+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, '"spread"', NULL, NULL, '{"input":14,"args":{"Dies":"","Hangs":"spread"},"version":"8b846a2ab2cf","items":{"queue":"default","priority":0}}', 2, 2, NULL);
INSERT INTO coppice.jobs VALUES (29, 29, 140501707325, '2026-12-27 12:02:20.780959+00', '2026-12-27 12:02:20.782107+00', 0, 4, 1, 0, 0, 0, 10, 0, 0, 5, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:22.400824+00', NULL, '2026-12-27 12:02:22.584867+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.8, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"publish","Hangs":""}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (62, 62, 315169864564, '2026-12-27 12:02:23.634732+00', '2026-12-27 12:02:23.717326+00', 1, 3, 0, 0, 0, 0, 10, 0, 0, 4, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:24.40516+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.schedule":"default","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-27T12:02:22.63337Z"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"","Hangs":""}', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (165, 157, 881232588803, '2026-12-27 12:02:31.089093+00', '2026-12-27 12:02:31.113676+00', 0, 3, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 157, NULL, NULL, NULL, '2026-12-27 12:02:31.359565+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"double 1","Hangs":""},"version":"8b846a2ab2cf"}', 2, 1, NULL);
INSERT INTO coppice.jobs VALUES (31, 5, 592899000696, '2026-12-27 12:02:20.824952+00', '2026-12-27 12:02:20.910992+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'report.total', 'wait', 'retry', 5, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"args":{"Dies":"","Hangs":"spread"},"version":"8b846a2ab2cf"}', 2, 1, NULL);
INSERT INTO coppice.jobs VALUES (49, 49, 25819416291, '2026-12-27 12:02:21.864102+00', '2026-12-27 12:02:21.866877+00', 0, 1, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-27 12:02:22.076555+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (61, 61, 555171447282, '2026-12-27 12:02:23.671718+00', '2026-12-27 12:02:23.672589+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 3, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:25.258296+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.4, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '["coppice.encrypted",1,"test","mgg6dgENCl7etJ2laaG1W9VV+q2Wh+riWdHanW+XiF2b9osz1H5RTN58BxsZ7M3nE1Vuq7C68P3yzUY1du0oiqlaPmAKD+AaZQAwV42Q2qGbWjwZJVuOdZ3Y3g1kiGOVC/AJ66NEeXgNtNdlPIP+HXwy45G7jexsNkaYuouWelB5CTpqdndj27P1ukLIpqXAJC12zjzRBc+2p4dODVbA0sF4cFms9LgPuA=="]', '["coppice.encrypted",1,"test","mgg6dgENCl7etJ2laaG1W9VV+q2Wh+riWdHanW+XiF2b9osz1H5RTN58BxsZ7M3nE1Vuq7C68P3yzUY1du0oiqlaPmAKD+AaZQAwV42Q2qGbWjwZJVuOdZ3Y3g1kiGOVC/AJ66NEeXgNtNdlPIP+HXwy45G7jexsNkaYuouWelB5CTpqdndj27P1ukLIpqXAJC12zjzRBc+2p4dODVbA0sF4cFms9LgPuA=="]', NULL, '["coppice.encrypted",1,"test","97FcgILyjX+V1kdq3jd6TtIXtm6JgINA+4/mXs7tzl6t8h9TYum3+vh4hGQ6KV9OfwSf1P1mYDLMoXs8VEnFxXZ6fo21AnDt"]', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (81, 59, 418058044764, '2026-12-27 12:02:24.420835+00', '2026-12-27 12:02:24.530938+00', 0, 2, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report.sum', 'wait', 'retry', 59, NULL, NULL, NULL, '2026-12-27 12:02:24.775588+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'sum', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","6e8/36fW3DalXv/fl3rTj1syZYPWtyBs7rXj0nOhzoULJO0+GqZ36F4U6a0yMURTogF8sB3R5lcvALwJ1iuI8ycPQ96N0eX2jY88yUiaWhAKqIglOxTLHRqXMb+3eUYiA5qxAkRxavKZLw6F"]', 2, 1, NULL);
INSERT INTO coppice.jobs VALUES (58, 58, 47796007803, '2026-12-27 12:02:23.340057+00', '2026-12-27 12:02:23.341068+00', 1, 3, 0, 0, 0, 0, 10, 0, 0, 4, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:25.885368+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '["coppice.encrypted",1,"test","rHyvxRLU7vhnFFOgAIq84w1J8Z2DaRIo2Tp1WJjB5UEd764xiimLVB4g+cdZ/yzXoW98YlJWd8D06G8Y7eqYhwN42frvUMkoNqiP8m3YvvrnMpo5E5IPFB8VgehLw2U2ABgY2y6tShJ94c0cff6QdAtm4YoxCVDxSl1wJ2vMd5XRQx5F6bIhdrSFuyuSZv/v5RL15vlAilXvcCkRG95Swu6fuDY0kyG7wA=="]', '["coppice.encrypted",1,"test","rHyvxRLU7vhnFFOgAIq84w1J8Z2DaRIo2Tp1WJjB5UEd764xiimLVB4g+cdZ/yzXoW98YlJWd8D06G8Y7eqYhwN42frvUMkoNqiP8m3YvvrnMpo5E5IPFB8VgehLw2U2ABgY2y6tShJ94c0cff6QdAtm4YoxCVDxSl1wJ2vMd5XRQx5F6bIhdrSFuyuSZv/v5RL15vlAilXvcCkRG95Swu6fuDY0kyG7wA=="]', NULL, '["coppice.encrypted",1,"test","e4pfReBatBvhu14UsCH4ZVpnJ5vgCpF7pmPvxp/feLVZekl2mER8BWm4YKcDw+nkcJ2vNiBNZGy34JSpoV3OeRz8"]', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (100, 61, 669334139451, '2026-12-27 12:02:25.284186+00', '2026-12-27 12:02:25.36888+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'encrypted', 'report.spread', 'wait', 'retry', 99, 2, '2026-12-27 12:02:25.492987+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","1O62n3AoYyNT+0DdS6QGwLeWdqz62iUeCF2p5HQSjBmFGr9JMwNRHVFSFyp3COsEyS06CQ=="]', NULL, NULL, '["coppice.encrypted",1,"test","4B4xc9cpN5Dt47w8OSWhk24gcx58VUBWqRS82QX5++7Nz9c7wJMeQOciy2ONGjETNNzuR6uMdw/sN3ylk8VhJNe6hJBQrVZ9kLstJ3cDi5SEOFkkM4c7SfP/riTdTbjJXx59C2vjSdM43DFkUSJpBoBfI1zM6un9fGUZownd3qOiFn1jtLwzAeDOIeFB2sMSb3paGVKttdwqaHokeidNUQ=="]', 2, 2, NULL);
INSERT INTO coppice.jobs VALUES (99, 61, 166561692130, '2026-12-27 12:02:25.284186+00', '2026-12-27 12:02:25.36888+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report.total', 'wait', 'retry', 61, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'total', NULL, ' ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","Y8KIrHybWS7VhKX5M+iScXf1q32mj0x/pQFOZ+ePOB066Cx2c3rkVDNAqm1JmczrZI0SBwmc+6Ilnj8yz2Aia86kSKsIIoneRf5NqkIYkla6Z4KKJ2UwRD0RX664sVQSWQJuK4PV8uwKIg=="]', 2, 1, NULL);
INSERT INTO coppice.jobs VALUES (109, 109, 661237716135, '2026-12-27 12:02:26.521868+00', '2026-12-27 12:02:26.522993+00', 0, 4, 1, 0, 0, 0, 10, 0, 0, 5, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:27.955958+00', NULL, '2026-12-27 12:02:28.093831+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.8, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '["coppice.encrypted",1,"test","6Kge+Op8lx2AopXUkw5XXsvWBeSi9ubPgvzxDCexIktvKzn307x+/QjHGFEKhYs3naV1nYl0Gkm84af/KcmoaFexTsSqy1Li1XxZhdKQSzzeVvuFa2TRk2/OriZh9XO9VN3q6SmhOfwI+1OnDJXgCx4a/9p6D9Dnj7sIEKn/Yi6sXaOitFSq3MbLTR/236rURsLsLijZTN3CfvGJ5yezWEXUQdq02GODRQ=="]', '["coppice.encrypted",1,"test","6Kge+Op8lx2AopXUkw5XXsvWBeSi9ubPgvzxDCexIktvKzn307x+/QjHGFEKhYs3naV1nYl0Gkm84af/KcmoaFexTsSqy1Li1XxZhdKQSzzeVvuFa2TRk2/OriZh9XO9VN3q6SmhOfwI+1OnDJXgCx4a/9p6D9Dnj7sIEKn/Yi6sXaOitFSq3MbLTR/236rURsLsLijZTN3CfvGJ5yezWEXUQdq02GODRQ=="]', NULL, '["coppice.encrypted",1,"test","m1V76uFUCtWiSrtI0KS4ZFuxZ+LHOEi/qHyYqcDP14D5+cu0EXOUYBPgecdAvQueT07pA/CS6z0X8KM9WKj9Vo9RGX9Qu/mG0A=="]', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (105, 58, 267425307548, '2026-12-27 12:02:25.948655+00', '2026-12-27 12:02:26.083007+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'coppice.signal', 'wait', 'retry', 58, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, ' ', NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","6N+zRtVj95ikf3utpyNhowAY6EbBhDQl0yAhfNytWsH9WF9ERcYrL/ELA449nw=="]', 2, 1, NULL);
INSERT INTO coppice.jobs VALUES (59, 59, 273962518842, '2026-12-27 12:02:23.496169+00', '2026-12-27 12:02:23.497089+00', 1, 1, 0, 0, 0, 0, 10, 0, 0, 2, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:24.197477+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.2, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '["coppice.encrypted",1,"test","bj+5yEt6Ql0dfu1C/RxviUAteKc3UgfOfnd9V/E1uvNHMY43ESfjJX1RkVfqfXhyahPNDv0U1NYRQQ8A5cl1kba40q+QnQ+f4EnXJIFXAdY4MOXEMsG8VUF47B6bMHOnH1l2rZlzv5UoWMdwGyzRGpBp3JQit5RdxZeSqz65hEZG0tSpQQwmwHiwBWLQ0uPl6DP7IDxEZnbjCyiRHDF4+GyqtQzL3EWHMA=="]', '["coppice.encrypted",1,"test","bj+5yEt6Ql0dfu1C/RxviUAteKc3UgfOfnd9V/E1uvNHMY43ESfjJX1RkVfqfXhyahPNDv0U1NYRQQ8A5cl1kba40q+QnQ+f4EnXJIFXAdY4MOXEMsG8VUF47B6bMHOnH1l2rZlzv5UoWMdwGyzRGpBp3JQit5RdxZeSqz65hEZG0tSpQQwmwHiwBWLQ0uPl6DP7IDxEZnbjCyiRHDF4+GyqtQzL3EWHMA=="]', NULL, '["coppice.encrypted",1,"test","NToBGteFx8s55SMByT3nOV0etiXKzkxa95Nks4mm3frLKhtbg/jM8Hg52m1R8qPkNlTBOUF5eGrsnHAngkZAa19MTOItvouOqXk="]', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (101, 101, 624457841331, '2026-12-27 12:02:25.356912+00', '2026-12-27 12:02:25.362415+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:25.492987+00', NULL, '2026-12-27 12:02:25.682953+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.early.approve":"{\"payload\":[\"coppice.encrypted\",1,\"test\",\"sDAXrUEzRJzjIjF3vs6rPeWUiMIVKTz2qaG+jd9mA+L3UBUX9yTnwSKwSLPzaRQ=\"],\"actor\":\"root@app-1\"}","coppice.expect":"[\"approve\"]"}', '["coppice.encrypted",1,"test","IxuMhDS0bA4usvGgbeugalMFSY5mJk/X9CJnO/XVpxBIfxtertot9m/8+2gvJqKNb5nC/msUELnqvwstBmGBYRHs9naFaDWAfgqNNDNz3469rMsvNiZi6M0ccu6ALVmjr0RaMYm6GEChthCe16+S9nuSj7cGqAzWNJKn9thLl23TZ2d1MSPhu0IpbaC8eO92c9feLPW8expRtmLdEAyZmishN9ESv/cByw=="]', '["coppice.encrypted",1,"test","IxuMhDS0bA4usvGgbeugalMFSY5mJk/X9CJnO/XVpxBIfxtertot9m/8+2gvJqKNb5nC/msUELnqvwstBmGBYRHs9naFaDWAfgqNNDNz3469rMsvNiZi6M0ccu6ALVmjr0RaMYm6GEChthCe16+S9nuSj7cGqAzWNJKn9thLl23TZ2d1MSPhu0IpbaC8eO92c9feLPW8expRtmLdEAyZmishN9ESv/cByw=="]', NULL, '["coppice.encrypted",1,"test","j8Sya3ZetesfsAM9pfuXzyna+xwSllL7FpE2t/x1RBrDlGICOHbyzvueOo+lAgvxyuyvRtmQS2V3mxJ1QNk7zrQu9m9LkA=="]', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (124, 124, 221537436437, '2026-12-27 12:02:28.198158+00', '2026-12-27 12:02:28.22034+00', 0, 1, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-27 12:02:28.524678+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '["coppice.encrypted",1,"test","jRFZ1SdkJcIV9pwHqkbAP4AELriTEqE5bsUWnJLkBGZGPCmZ7rmHcd1ZzgcDcQ=="]', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (133, 133, 808140987413, '2026-12-27 12:02:29.881093+00', '2026-12-27 12:02:29.88279+00', 1, 1, 0, 0, 0, 0, 10, 0, 0, 2, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:30.002501+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.2, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"","Hangs":"square 3"}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (144, 144, 372185320448, '2026-12-27 12:02:30.202563+00', '2026-12-27 12:02:30.203503+00', 0, 1, 1, 0, 0, 0, 10, 0, 0, 2, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:30.33197+00', NULL, '2026-12-27 12:02:30.508507+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.2, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"sum","Hangs":""}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (193, 193, 243937722038, '2026-12-27 12:02:34.837456+00', '2026-12-27 12:02:34.868455+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'leap', 'mail', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.schedule":"leap","coppice.schedule_cause":"backfill","coppice.scheduled_at":"2016-02-29T00:00:00Z"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","lLMFxF4jHZmLY/Ac9QMgrB1XSYdyCxBg5G4uvUbe+F6poWOzy2uPIlvr5RbeZA=="]', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (127, 127, 850116087478, '2026-12-27 12:02:29.481412+00', '2026-12-27 12:02:29.681267+00', 1, 3, 0, 0, 0, 0, 10, 0, 0, 4, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:30.331617+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]","coppice.schedule":"encrypted","coppice.schedule_cause":"trigger","coppice.scheduled_at":"2026-12-27T12:02:28.957562Z"}', '["coppice.encrypted",1,"test","A/2ddlB3Bsf6Fb5NiZF8IL6nvL4NuE0eHCYN6zx/ehSy6dUosDWEiwues4CA2YRmomkwfljfJ8UccyTAzm8aoz/+TDJfrlbtTyb/87nNQB0jswxJ0szBcn4Nh7UUsgzQO4SNd0YYtZGEyYSyQeWeoRbk11ksy//7U362F8UI+VoWXh0c83bCh03W/vTKupf7+Dz+5MyIlZfk99abYfAjah5vaB1YptcA1A=="]', '["coppice.encrypted",1,"test","A/2ddlB3Bsf6Fb5NiZF8IL6nvL4NuE0eHCYN6zx/ehSy6dUosDWEiwues4CA2YRmomkwfljfJ8UccyTAzm8aoz/+TDJfrlbtTyb/87nNQB0jswxJ0szBcn4Nh7UUsgzQO4SNd0YYtZGEyYSyQeWeoRbk11ksy//7U362F8UI+VoWXh0c83bCh03W/vTKupf7+Dz+5MyIlZfk99abYfAjah5vaB1YptcA1A=="]', NULL, '["coppice.encrypted",1,"test","CbI7cm6aCEGC8b9f80thfvNWXoIzS+sCXYfiIB5iVsSlwBRVD0KJ2qJVVo/1RdqVPgVw9wm3/o8sfsyBw7QZtJPe"]', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (151, 151, 856404177434, '2026-12-27 12:02:30.542995+00', '2026-12-27 12:02:30.544017+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 3, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:30.798561+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.4, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"spread","Hangs":""}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (157, 157, 166843757403, '2026-12-27 12:02:30.702489+00', '2026-12-27 12:02:30.703367+00', 1, 2, 0, 0, 0, 0, 10, 0, 0, 3, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:31.038965+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.4, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"double 1","Hangs":""}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (172, 172, 958307792443, '2026-12-27 12:02:31.732846+00', '2026-12-27 12:02:31.735613+00', 1, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (189, 189, 988631618921, '2026-12-27 12:02:33.369005+00', '2026-12-27 12:02:33.369453+00', 2, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.origin":"shop","coppice.subject":"user:7"}', NULL, NULL, NULL, '{}', 1, 0, NULL);
INSERT INTO coppice.jobs VALUES (191, 189, 433132060687, '2026-12-27 12:02:33.369005+00', '2026-12-27 12:02:33.369453+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, true, true, false, false, false, 'ready', 'default', 'item', 'wait', 'retry', 189, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.origin":"shop","coppice.subject":"user:7"}', NULL, NULL, NULL, '{"Value":2}', 1, 1, true);
INSERT INTO coppice.jobs VALUES (190, 189, 149893413531, '2026-12-27 12:02:33.369005+00', '2026-12-27 12:02:33.369453+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'default', 'item', 'wait', 'retry', 189, 1, '2026-12-27 12:02:33.513328+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.origin":"shop","coppice.subject":"user:7"}', '"page 7"', NULL, '{"charge" : 1}', '{"Value":1,"Fault":"hangs"}', 1, 1, NULL);
INSERT INTO coppice.jobs VALUES (182, 182, 8886001249, '2026-12-27 12:02:32.734153+00', '2026-12-27 12:02:32.736559+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-27 12:02:34.205224+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (174, 174, 360005564778, '2026-12-27 12:02:32.124991+00', '2026-12-27 12:02:32.12729+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, '2026-12-27 12:02:35.471595+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (176, 176, 22036628366, '2026-12-27 12:02:32.37473+00', '2026-12-27 12:02:32.378036+00', 0, 3, 1, 0, 0, 0, 10, 0, 0, 4, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'report', 'wait', 'retry', NULL, NULL, '2026-12-27 12:02:33.588813+00', NULL, '2026-12-27 12:02:35.991799+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.6, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', '{"stages":["then list","each square","merge sum","stream spread","each double","merge total","await approve","then publish"]}', NULL, '{"Dies":"","Hangs":""}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (194, 194, 312134392941, '2026-12-27 12:02:37.099499+00', '2026-12-27 12:02:37.100584+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'ready', 'default', 'report', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, ' ', NULL, NULL, NULL, '{"coppice.expect":"[\"approve\"]"}', NULL, NULL, NULL, '{"Dies":"","Hangs":""}', 2, 0, NULL);
INSERT INTO coppice.jobs VALUES (198, 198, 666907741039, '2026-12-27 12:02:40.844871+00', '2026-12-27 12:02:40.852296+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'running', 'remote', 'resize', 'wait', 'retry', NULL, 3, '2026-12-27 12:02:40.970237+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (195, 195, 316836850168, '2026-12-27 12:02:41.133997+00', '2026-12-27 12:02:38.575368+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, true, 'ready', 'mail', 'mail', 'wait', 'retry', NULL, NULL, NULL, '2026-12-27 12:02:41.177278+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.subject":"user:8"}', NULL, NULL, NULL, '7', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (199, 199, 718121486521, '2026-12-27 12:02:41.836491+00', '2026-12-27 12:02:41.841663+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, true, false, false, false, false, false, false, 'ready', 'default', 'item', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{held}', NULL, NULL, NULL, NULL, '{"Value":5}', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (200, 200, 108689821311, '2026-12-27 12:02:42.527703+00', '2026-12-27 12:02:42.531021+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, true, false, false, false, false, false, false, 'ready', 'default', 'item', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{held}', NULL, NULL, NULL, NULL, '{"Value":5}', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (150, 127, 615633982872, '2026-12-27 12:02:30.373773+00', '2026-12-27 12:02:30.44392+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'encrypted', 'coppice.signal', 'wait', 'retry', 127, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, 4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'approve', NULL, NULL, NULL, NULL, NULL, '{"coppice.prompt":"Publish?","coppice.signal":"approve"}', NULL, NULL, NULL, '["coppice.encrypted",1,"test","nM6jgl61H/8F7daDHxYcTm56rndX1d0K4zSrtdNGzXrMpjL57+uegXVGiJRA0Q=="]', NULL, NULL, NULL);
INSERT INTO coppice.jobs VALUES (173, 172, 433549409323, '2026-12-27 12:02:31.732846+00', '2026-12-27 12:02:31.735613+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'coppice.signal', 'wait', 'retry', 172, NULL, NULL, NULL, NULL, NULL, NULL, '2100-01-01 00:00:00+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"coppice.signal":"approve"}', NULL, NULL, NULL, '{}', NULL, NULL, NULL);


--
-- Data for Name: limits; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: marks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.marks OVERRIDING SYSTEM VALUE VALUES (210, 'default', '{NULL}', '{" "}', '{176}');


--
-- Data for Name: origins; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.origins VALUES ('shop', 'blocking');


--
-- Data for Name: passes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-27 12:02:13.552816+00', '2026-12-27 12:02:13.668035+00', 0, 18533, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-27 12:02:13.669809+00', '2026-12-27 12:02:14.245503+00', 8, 18533, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-27 12:02:14.249069+00', '2026-12-27 12:02:14.253038+00', 0, 18533, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (4, '2026-12-27 12:02:14.254134+00', '2026-12-27 12:02:14.32727+00', 0, 18533, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (8, '2026-12-27 12:02:19.044416+00', '2026-12-27 12:02:19.16271+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (5, '2026-12-27 12:02:19.005002+00', '2026-12-27 12:02:19.39065+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (6, '2026-12-27 12:02:19.011999+00', '2026-12-27 12:02:19.569161+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (7, '2026-12-27 12:02:19.041812+00', '2026-12-27 12:02:19.826488+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (12, '2026-12-27 12:02:20.032825+00', '2026-12-27 12:02:20.182816+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (9, '2026-12-27 12:02:20.021538+00', '2026-12-27 12:02:20.380559+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (10, '2026-12-27 12:02:20.02082+00', '2026-12-27 12:02:20.393799+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (11, '2026-12-27 12:02:20.020335+00', '2026-12-27 12:02:20.573355+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (16, '2026-12-27 12:02:21.088806+00', '2026-12-27 12:02:21.260247+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (13, '2026-12-27 12:02:21.032203+00', '2026-12-27 12:02:21.453381+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (15, '2026-12-27 12:02:21.037678+00', '2026-12-27 12:02:21.458683+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (14, '2026-12-27 12:02:21.022201+00', '2026-12-27 12:02:21.574476+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (19, '2026-12-27 12:02:22.008789+00', '2026-12-27 12:02:22.040405+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (18, '2026-12-27 12:02:22.006108+00', '2026-12-27 12:02:22.232425+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (17, '2026-12-27 12:02:22.006159+00', '2026-12-27 12:02:22.233844+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (20, '2026-12-27 12:02:22.007028+00', '2026-12-27 12:02:22.33381+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (23, '2026-12-27 12:02:23.005034+00', '2026-12-27 12:02:23.037666+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (21, '2026-12-27 12:02:23.005421+00', '2026-12-27 12:02:23.137075+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (24, '2026-12-27 12:02:23.017005+00', '2026-12-27 12:02:23.207951+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (22, '2026-12-27 12:02:23.004392+00', '2026-12-27 12:02:23.217483+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (28, '2026-12-27 12:02:24.032838+00', '2026-12-27 12:02:24.113618+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (30, '2026-12-27 12:02:24.04218+00', '2026-12-27 12:02:24.169868+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (25, '2026-12-27 12:02:24.008085+00', '2026-12-27 12:02:24.300855+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (26, '2026-12-27 12:02:24.009207+00', '2026-12-27 12:02:24.327725+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (29, '2026-12-27 12:02:24.0211+00', '2026-12-27 12:02:24.343539+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (27, '2026-12-27 12:02:24.025247+00', '2026-12-27 12:02:24.354052+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (31, '2026-12-27 12:02:24.075077+00', '2026-12-27 12:02:24.601124+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (32, '2026-12-27 12:02:24.075786+00', '2026-12-27 12:02:24.710631+00', 0, 18837, 'upkeep', 'app-1', '{encrypted}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (33, '2026-12-27 12:02:25.017113+00', '2026-12-27 12:02:25.065169+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (37, '2026-12-27 12:02:25.017288+00', '2026-12-27 12:02:25.093672+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (39, '2026-12-27 12:02:25.014839+00', '2026-12-27 12:02:25.328553+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (34, '2026-12-27 12:02:25.013326+00', '2026-12-27 12:02:25.368452+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (38, '2026-12-27 12:02:25.014455+00', '2026-12-27 12:02:25.369179+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (40, '2026-12-27 12:02:25.01682+00', '2026-12-27 12:02:25.373499+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (35, '2026-12-27 12:02:25.015321+00', '2026-12-27 12:02:25.377566+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (36, '2026-12-27 12:02:25.014983+00', '2026-12-27 12:02:25.403114+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (46, '2026-12-27 12:02:26.010565+00', '2026-12-27 12:02:26.08227+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (42, '2026-12-27 12:02:26.016354+00', '2026-12-27 12:02:26.109144+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (45, '2026-12-27 12:02:26.010588+00', '2026-12-27 12:02:26.280353+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (43, '2026-12-27 12:02:26.020821+00', '2026-12-27 12:02:26.318528+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (47, '2026-12-27 12:02:26.01108+00', '2026-12-27 12:02:26.360575+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (41, '2026-12-27 12:02:26.016802+00', '2026-12-27 12:02:26.420704+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (48, '2026-12-27 12:02:26.018386+00', '2026-12-27 12:02:26.421213+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (44, '2026-12-27 12:02:26.01248+00', '2026-12-27 12:02:26.421994+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (51, '2026-12-27 12:02:27.010492+00', '2026-12-27 12:02:27.057888+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (50, '2026-12-27 12:02:27.01557+00', '2026-12-27 12:02:27.089279+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (53, '2026-12-27 12:02:27.012409+00', '2026-12-27 12:02:27.152449+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (54, '2026-12-27 12:02:27.012504+00', '2026-12-27 12:02:27.186695+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (55, '2026-12-27 12:02:27.035185+00', '2026-12-27 12:02:27.212271+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (52, '2026-12-27 12:02:27.011866+00', '2026-12-27 12:02:27.234961+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (49, '2026-12-27 12:02:27.012827+00', '2026-12-27 12:02:27.257551+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (56, '2026-12-27 12:02:27.049814+00', '2026-12-27 12:02:27.41081+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (64, '2026-12-27 12:02:28.022226+00', '2026-12-27 12:02:28.050225+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (62, '2026-12-27 12:02:28.016299+00', '2026-12-27 12:02:28.061339+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (60, '2026-12-27 12:02:28.014951+00', '2026-12-27 12:02:28.130239+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (57, '2026-12-27 12:02:28.021895+00', '2026-12-27 12:02:28.132137+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (59, '2026-12-27 12:02:28.020523+00', '2026-12-27 12:02:28.266817+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (58, '2026-12-27 12:02:28.019397+00', '2026-12-27 12:02:28.285163+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (61, '2026-12-27 12:02:28.016966+00', '2026-12-27 12:02:28.301489+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (63, '2026-12-27 12:02:28.017753+00', '2026-12-27 12:02:28.327561+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (67, '2026-12-27 12:02:29.018292+00', '2026-12-27 12:02:29.03755+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (69, '2026-12-27 12:02:29.017769+00', '2026-12-27 12:02:29.05636+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (68, '2026-12-27 12:02:29.019914+00', '2026-12-27 12:02:29.125049+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (70, '2026-12-27 12:02:29.03206+00', '2026-12-27 12:02:29.135696+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (65, '2026-12-27 12:02:29.018228+00', '2026-12-27 12:02:29.153606+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (66, '2026-12-27 12:02:29.018634+00', '2026-12-27 12:02:29.156515+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (72, '2026-12-27 12:02:29.037793+00', '2026-12-27 12:02:29.165977+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (71, '2026-12-27 12:02:29.032877+00', '2026-12-27 12:02:29.185427+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (73, '2026-12-27 12:02:30.006063+00', '2026-12-27 12:02:30.113191+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (76, '2026-12-27 12:02:30.020424+00', '2026-12-27 12:02:30.230407+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (78, '2026-12-27 12:02:30.005123+00', '2026-12-27 12:02:30.258455+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (77, '2026-12-27 12:02:30.005971+00', '2026-12-27 12:02:30.289962+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (79, '2026-12-27 12:02:30.005838+00', '2026-12-27 12:02:30.407953+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (80, '2026-12-27 12:02:30.00782+00', '2026-12-27 12:02:30.070931+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (82, '2026-12-27 12:02:31.004154+00', '2026-12-27 12:02:31.113224+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (90, '2026-12-27 12:02:32.012704+00', '2026-12-27 12:02:32.195811+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (101, '2026-12-27 12:02:33.011979+00', '2026-12-27 12:02:33.234479+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (107, '2026-12-27 12:02:34.0243+00', '2026-12-27 12:02:34.08448+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (120, '2026-12-27 12:02:35.02261+00', '2026-12-27 12:02:35.080234+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (125, '2026-12-27 12:02:36.002264+00', NULL, 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (75, '2026-12-27 12:02:30.005267+00', '2026-12-27 12:02:30.054586+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (87, '2026-12-27 12:02:31.006494+00', '2026-12-27 12:02:31.265745+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (89, '2026-12-27 12:02:32.006989+00', '2026-12-27 12:02:32.125777+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (97, '2026-12-27 12:02:33.025905+00', '2026-12-27 12:02:33.213764+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (112, '2026-12-27 12:02:34.031387+00', '2026-12-27 12:02:34.077205+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (115, '2026-12-27 12:02:35.009389+00', '2026-12-27 12:02:35.19733+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (123, '2026-12-27 12:02:36.003697+00', '2026-12-27 12:02:36.030572+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (74, '2026-12-27 12:02:30.005584+00', '2026-12-27 12:02:30.213386+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (81, '2026-12-27 12:02:31.004587+00', '2026-12-27 12:02:31.112857+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (91, '2026-12-27 12:02:32.013444+00', '2026-12-27 12:02:32.171828+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (100, '2026-12-27 12:02:33.012261+00', '2026-12-27 12:02:33.252779+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (119, '2026-12-27 12:02:35.023018+00', '2026-12-27 12:02:35.216564+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (126, '2026-12-27 12:02:36.006228+00', '2026-12-27 12:02:36.172617+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (84, '2026-12-27 12:02:31.006243+00', '2026-12-27 12:02:31.032456+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (92, '2026-12-27 12:02:32.013121+00', '2026-12-27 12:02:32.254109+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (108, '2026-12-27 12:02:34.024784+00', '2026-12-27 12:02:34.348794+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (85, '2026-12-27 12:02:31.006835+00', '2026-12-27 12:02:31.037382+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (96, '2026-12-27 12:02:32.025019+00', '2026-12-27 12:02:32.05279+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (95, '2026-12-27 12:02:32.023799+00', '2026-12-27 12:02:32.244131+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (86, '2026-12-27 12:02:31.004979+00', '2026-12-27 12:02:31.130094+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (88, '2026-12-27 12:02:31.00507+00', '2026-12-27 12:02:31.261006+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (93, '2026-12-27 12:02:32.021726+00', '2026-12-27 12:02:32.171424+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (104, '2026-12-27 12:02:33.125071+00', '2026-12-27 12:02:33.236414+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (110, '2026-12-27 12:02:34.031791+00', '2026-12-27 12:02:34.18169+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (109, '2026-12-27 12:02:34.032247+00', '2026-12-27 12:02:34.2835+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (116, '2026-12-27 12:02:35.011261+00', '2026-12-27 12:02:35.053576+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (114, '2026-12-27 12:02:35.010875+00', '2026-12-27 12:02:35.213408+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (127, '2026-12-27 12:02:36.00526+00', '2026-12-27 12:02:36.114925+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (83, '2026-12-27 12:02:31.006169+00', '2026-12-27 12:02:31.219988+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (94, '2026-12-27 12:02:32.012935+00', '2026-12-27 12:02:32.056838+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (99, '2026-12-27 12:02:33.017182+00', '2026-12-27 12:02:33.110545+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (102, '2026-12-27 12:02:33.011168+00', '2026-12-27 12:02:33.301584+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (106, '2026-12-27 12:02:34.028823+00', '2026-12-27 12:02:34.265425+00', 1, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (118, '2026-12-27 12:02:35.019215+00', '2026-12-27 12:02:35.241217+00', 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (121, '2026-12-27 12:02:36.002436+00', '2026-12-27 12:02:36.08532+00', 0, 18837, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (103, '2026-12-27 12:02:33.026677+00', '2026-12-27 12:02:33.329387+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (122, '2026-12-27 12:02:36.003648+00', '2026-12-27 12:02:36.08274+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (98, '2026-12-27 12:02:33.026784+00', '2026-12-27 12:02:33.16997+00', 0, 18650, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (111, '2026-12-27 12:02:34.032531+00', '2026-12-27 12:02:34.20862+00', 0, 18650, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (113, '2026-12-27 12:02:35.007817+00', '2026-12-27 12:02:35.112998+00', 0, 18650, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (124, '2026-12-27 12:02:36.004063+00', '2026-12-27 12:02:36.1212+00', 0, 18650, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (105, '2026-12-27 12:02:34.025265+00', '2026-12-27 12:02:34.31746+00', 0, 18837, 'history', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (117, '2026-12-27 12:02:35.017347+00', '2026-12-27 12:02:35.139993+00', 0, 18837, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (128, '2026-12-27 12:02:36.009812+00', NULL, 0, 18837, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (129, '2026-12-27 12:02:36.606675+00', '2026-12-27 12:02:36.679295+00', 0, 19279, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (130, '2026-12-27 12:02:36.692821+00', '2026-12-27 12:02:36.800527+00', 0, 19279, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (131, '2026-12-27 12:02:36.801088+00', '2026-12-27 12:02:36.805285+00', 0, 19279, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (132, '2026-12-27 12:02:36.807603+00', '2026-12-27 12:02:36.834504+00', 0, 19279, 'history', 'app-1', '{}', NULL);


--
-- Data for Name: queue_stats; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.queue_stats VALUES ('2026-12-27 12:02:00+00', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, false, '');
INSERT INTO coppice.queue_stats VALUES ('2026-12-27 12:00:00+00', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 60, false, '');
INSERT INTO coppice.queue_stats VALUES ('2026-12-27 12:02:00+00', 51, 4, 4, 80, 34.66182084, 2.7968416229999997, 0, 0, 0, 0, 1, false, 'default');
INSERT INTO coppice.queue_stats VALUES ('2026-12-27 12:00:00+00', 51, 4, 4, 80, 34.66182084, 2.7968416229999997, 0, 0, 0, 0, 60, false, 'default');
INSERT INTO coppice.queue_stats VALUES ('2026-12-27 12:02:00+00', 51, 4, 4, 80, 33.95375923999999, 2.9789616029999997, 0, 0, 0, 0, 1, false, 'encrypted');
INSERT INTO coppice.queue_stats VALUES ('2026-12-27 12:00:00+00', 51, 4, 4, 80, 33.95375923999999, 2.9789616029999997, 0, 0, 0, 0, 60, false, 'encrypted');
INSERT INTO coppice.queue_stats VALUES ('2026-12-27 12:02:00+00', 0, 0, 0, 1, 0.15278215, 0.15278215, 0, 0, 0, 0, 1, false, 'remote');
INSERT INTO coppice.queue_stats VALUES ('2026-12-27 12:00:00+00', 0, 0, 0, 1, 0.15278215, 0.15278215, 0, 0, 0, 0, 60, false, 'remote');


--
-- Data for Name: queues; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.queues VALUES ('default', '2026-12-27 12:02:17.211895+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false);
INSERT INTO coppice.queues VALUES ('encrypted', '2026-12-27 12:02:17.406442+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false);
INSERT INTO coppice.queues VALUES ('remote', '2026-12-27 12:02:17.656803+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false);
INSERT INTO coppice.queues VALUES ('mail', '2026-12-27 12:02:17.82652+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false);
INSERT INTO coppice.queues VALUES ('leap', '2026-12-27 12:02:18.125963+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false);


--
-- Data for Name: results; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.results VALUES (1, 3, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (2, 4, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (5, 6, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (13, 14, 1, 'report.square', '0', '1');
INSERT INTO coppice.results VALUES (13, 16, 1, 'report.square', '2', '9');
INSERT INTO coppice.results VALUES (1, 7, 2, 'report.sum', 'sum', '14');
INSERT INTO coppice.results VALUES (5, 17, 2, 'report.sum', 'sum', '14');
INSERT INTO coppice.results VALUES (29, 30, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (1, 27, 3, 'report.total', 'total', '34');
INSERT INTO coppice.results VALUES (29, 38, 2, 'report.sum', 'sum', '14');
INSERT INTO coppice.results VALUES (49, 54, 1, 'item', '1', '1');
INSERT INTO coppice.results VALUES (29, 46, 3, 'report.total', 'total', '34');
INSERT INTO coppice.results VALUES (29, 56, 4, 'coppice.signal', 'approve', '100');
INSERT INTO coppice.results VALUES (58, 60, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","0TGIt5LbRR7UMl04ixgWTZFvWh5fERiN0fwQlV3jG5VBFzSs2zPV8Pe2Nq85/8/CHmPx"]');
INSERT INTO coppice.results VALUES (62, 64, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (62, 66, 2, 'report.sum', 'sum', '14');
INSERT INTO coppice.results VALUES (59, 63, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","SL2+RB7gDGDYixCQzGL6z92CCd43FH8xUzDxRq1YPRQ+YqCa19KzIa3YT6TS1QhLoo8H"]');
INSERT INTO coppice.results VALUES (61, 65, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","BZr7lBrTKFvvvkedLJge1+k0meFZ/HrKjpzyj8P/VPwY80qSVVrWeQKPko091QoCoW5I"]');
INSERT INTO coppice.results VALUES (62, 71, 3, 'report.total', 'total', '34');
INSERT INTO coppice.results VALUES (58, 73, 2, 'report.sum', 'sum', '["coppice.encrypted",1,"test","+Gl2CLkZYk22nx9X4Pt8d0wZWB0dcUxcVjx/6jMqARocZsf3Nfr9p4a/AoeyVQ=="]');
INSERT INTO coppice.results VALUES (81, 82, 1, 'report.square', '0', '["coppice.encrypted",1,"test","0jR2E9kHJ4V5mFM5BvR+E0I/W+HVqgFDXan2Yh0tPtVzUD8c5XRFXl6Lb4dN"]');
INSERT INTO coppice.results VALUES (81, 84, 1, 'report.square', '2', '["coppice.encrypted",1,"test","Ino09e2jQNS0+54tUBcaNAK+mD4JKIzPSQLmkwJj50Q4LGlbliC4QD79XQ3J"]');
INSERT INTO coppice.results VALUES (61, 86, 2, 'report.sum', 'sum', '["coppice.encrypted",1,"test","Lh2/37nNbdKJXVFthY24Famzc+xbWS7gH54xrjmpGKANorP48Bea41sb4OvmXQ=="]');
INSERT INTO coppice.results VALUES (58, 90, 3, 'report.total', 'total', '["coppice.encrypted",1,"test","tecJri9MgqSnaEOuWDtOEXWl4YVUrE/CSXUQKh9qe1j/dwl9IPXSPv7ADw0M+Q=="]');
INSERT INTO coppice.results VALUES (109, 111, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","Be/kdPA9bajlW3DKXTuSDkmi1fvnEIzP/8w8rKCshzSU06dZdV8Xpoeor97FOSKM8uEG"]');
INSERT INTO coppice.results VALUES (109, 113, 2, 'report.sum', 'sum', '["coppice.encrypted",1,"test","u4pH7z3BWVgAT0abfjllDzn2McxCm/4HzXhpFM/8Hub9iWCITlmNVUFSZ0TewA=="]');
INSERT INTO coppice.results VALUES (109, 117, 3, 'report.total', 'total', '["coppice.encrypted",1,"test","faVMn3JoYurPFJU+eNuFHKThcz1LCNHuMWPMTN8NYWu6B0r+SSKnpijHvs0pkg=="]');
INSERT INTO coppice.results VALUES (109, 122, 4, 'coppice.signal', 'approve', '["coppice.encrypted",1,"test","a1dpEtge073l0+l5TcMln5EI/ng0ZsDzGqQ6zHIx4aqGaalWnGiMbtZv4jkaBXc="]');
INSERT INTO coppice.results VALUES (124, 125, 1, 'item', '1', '["coppice.encrypted",1,"test","MGoUUxaVurIcADN7VjKq1YSac6F68kg/rux/n4NBTTAGyyrMH7G/yTi+eu5f"]');
INSERT INTO coppice.results VALUES (127, 128, 1, 'report.list', 'list', '["coppice.encrypted",1,"test","uuXBwnITVa76QwC2feleZyMDIoacHn/l4Nh3LPN/HwP1Xj/ci3JSY5WvlsDiP5lCjQ3D"]');
INSERT INTO coppice.results VALUES (127, 129, 2, 'report.sum', 'sum', '["coppice.encrypted",1,"test","dXkO+Vtz1pLZXJJElqpWvvwByFf8RdRr9RuSGoRc7eQ/y442or3zxAUdjomgDw=="]');
INSERT INTO coppice.results VALUES (133, 136, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (137, 138, 1, 'report.square', '0', '1');
INSERT INTO coppice.results VALUES (137, 139, 1, 'report.square', '1', '4');
INSERT INTO coppice.results VALUES (127, 134, 3, 'report.total', 'total', '["coppice.encrypted",1,"test","lYP3fboCJ+2cnVPopjSXWMaqaYXzQ3Wo0wPHDbzNQgCtYRH20TNzvHyCeAcwxw=="]');
INSERT INTO coppice.results VALUES (144, 145, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (146, 147, 1, 'report.square', '0', '1');
INSERT INTO coppice.results VALUES (146, 148, 1, 'report.square', '1', '4');
INSERT INTO coppice.results VALUES (146, 149, 1, 'report.square', '2', '9');
INSERT INTO coppice.results VALUES (151, 152, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (157, 158, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (151, 153, 2, 'report.sum', 'sum', '14');
INSERT INTO coppice.results VALUES (157, 159, 2, 'report.sum', 'sum', '14');
INSERT INTO coppice.results VALUES (165, 167, 1, 'report.double', '0', '28');
INSERT INTO coppice.results VALUES (165, 169, 1, 'report.double', '2', '4');
INSERT INTO coppice.results VALUES (176, 177, 1, 'report.list', 'list', '[1,2,3]');
INSERT INTO coppice.results VALUES (176, 178, 2, 'report.sum', 'sum', '14');
INSERT INTO coppice.results VALUES (176, 184, 3, 'report.total', 'total', '34');


--
-- Data for Name: schedule_runs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-27 12:02:22.63337+00', '2026-12-27 12:02:22.63337+00', 1, 62, '2026-12-27 12:02:23.645839+00', 'default', 'trigger', 'running', NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-27 12:02:28.957562+00', '2026-12-27 12:02:28.957562+00', 1, 127, '2026-12-27 12:02:29.5017+00', 'encrypted', 'trigger', 'running', NULL, NULL);
INSERT INTO coppice.schedule_runs OVERRIDING SYSTEM VALUE VALUES (3, '2016-02-29 00:00:00+00', '2016-02-29 00:00:00+00', 1, 193, '2026-12-27 12:02:34.838459+00', 'leap', 'backfill', 'running', NULL, NULL);


--
-- Data for Name: schedules; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.schedules VALUES ('default', '2026-12-27 12:02:18.33946+00', '2026-12-27 12:02:18.33946+00', '0 0 29 2 *', '', NULL, NULL, 0, 'skip', 0, 10, 'skip', false, 'report', '{default}', '{"kind":"report","args":{"Dies":"","Hangs":""},"meta":{"coppice.expect":"[\"approve\"]"}}', 'default', '40ca86e8fa36d865babe0509', '{40ca86e8fa36d865babe0509}', '2026-12-27 12:02:28.902443+00', '2026-12-27 12:02:28.902443+00', NULL, NULL, NULL, NULL, '2026-12-27 12:02:18.33946+00', NULL, '2028-02-29 00:00:00+00', false, '{}', NULL, 0, 1, 0, 0, NULL, NULL);
INSERT INTO coppice.schedules VALUES ('encrypted', '2026-12-27 12:02:23.16133+00', '2026-12-27 12:02:23.16133+00', '0 0 29 2 *', '', NULL, NULL, 0, 'skip', 0, 10, 'skip', false, 'report', '{encrypted}', '{"kind":"report","args":["coppice.encrypted",1,"test","JXdWkJhU82cEauzTA/gstVgbpjadIMHRZsWhfYFCJe8Ek1dXzipJpZw7mCkfdUI1zGCKgNVj81DZOZMhYMKehJXi"],"queue":"encrypted","meta":{"coppice.expect":"[\"approve\"]"}}', 'encrypted', 'e3dcd65e36e9765fcc25ac95', '{e3dcd65e36e9765fcc25ac95}', '2026-12-27 12:02:33.776827+00', '2026-12-27 12:02:33.776827+00', NULL, NULL, NULL, NULL, '2026-12-27 12:02:23.16133+00', NULL, '2028-02-29 00:00:00+00', false, '{}', NULL, 0, 1, 0, 0, NULL, NULL);
INSERT INTO coppice.schedules VALUES ('daily', '2026-12-27 12:02:33.839041+00', '2026-12-27 12:02:33.839041+00', '@daily', 'Europe/Berlin', '2199-12-31 23:00:00+00', NULL, 0, 'latest', 0, 10, 'skip', false, 'item', '{default}', '{"kind":"item"}', NULL, '7a295e227bf55be553b3c7ab', '{}', NULL, NULL, NULL, '2026-12-27 12:02:33.852418+00', 'root@app-1', 'created paused', '2026-12-27 12:02:33.839041+00', NULL, NULL, false, '{}', NULL, 0, 0, 0, 0, NULL, NULL);
INSERT INTO coppice.schedules VALUES ('leap', '2026-12-27 12:02:34.34484+00', '2026-12-27 12:02:34.34484+00', '0 0 29 2 *', 'UTC', NULL, NULL, 0, 'skip', 0, 10, 'queue', false, 'mail', '{leap}', '{"kind":"mail","queue":"leap"}', NULL, '18f43eb61b5a782449c3b86d', '{}', NULL, NULL, NULL, NULL, NULL, NULL, '2026-12-27 12:02:34.34484+00', NULL, '2026-12-27 12:02:37.357325+00', true, '{1456704000000000,1582934400000000}', '{"from":"2016-01-01T00:00:00Z","to":"2025-01-01T23:59:59Z","pace":10,"rerun":false,"ticks":3,"already_run":0,"done":1,"actor":"root@app-1","started_at":"2026-12-27T12:02:34.751911Z","cancelled":false,"paused":false,"cursor":"2016-02-29T00:00:00Z","paced_at":"2026-12-27T12:02:34.851911Z"}', 0, 1, 0, 0, NULL, NULL);


--
-- Data for Name: workers; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.workers VALUES (1, '2026-12-27 12:02:18.294303+00', '2026-12-27 12:02:28.328052+00', '2100-01-01 00:00:00+00', NULL, 0, 18650, false, 'app-1', 'app-1', '{default}', '{item,report,report.double,report.list,report.publish,report.spread,report.square,sum}', '{report,report.sum,report.total,sum}', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.workers VALUES (2, '2026-12-27 12:02:23.0096+00', '2026-12-27 12:02:33.119177+00', '2100-01-01 00:00:00+00', NULL, 0, 18837, false, 'app-1', 'app-1', '{encrypted}', '{item,report,report.double,report.list,report.publish,report.spread,report.square,sum}', '{report,report.sum,report.total,sum}', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO coppice.workers VALUES (3, '2026-12-27 12:02:40.910057+00', '2026-12-27 12:02:40.910057+00', '2100-01-01 00:00:00+00', NULL, 0, 0, false, 'admin', '', '{remote}', '{resize}', '{}', NULL, 'b0b206db9656b219a6d7b4e29f1718a51a82c85399a5bfb4a7bc827d1b54c1e7', 'CSYXP7SZEKGSL', 'remote', '{198}', '{666907741039}', '2026-12-27 12:02:40.970237+00');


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

SELECT pg_catalog.setval('coppice.goose_db_version_id_seq', 27, true);


--
-- Name: job_ids; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.job_ids', 200, true);


--
-- Name: marks_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.marks_id_seq', 210, true);


--
-- Name: passes_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.passes_id_seq', 132, true);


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
-- Name: bulk_outcomes bulk_outcomes_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.bulk_outcomes
    ADD CONSTRAINT bulk_outcomes_pkey PRIMARY KEY (bulk_id);


--
-- Name: bulks bulks_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.bulks
    ADD CONSTRAINT bulks_pkey PRIMARY KEY (id);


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
-- Name: jobs jobs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (id) WITH (fillfactor='48');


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
-- Name: results results_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.results
    ADD CONSTRAINT results_pkey PRIMARY KEY (parent_id, child_id);


--
-- Name: schedule_runs schedule_runs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.schedule_runs
    ADD CONSTRAINT schedule_runs_pkey PRIMARY KEY (schedule, id);


--
-- Name: schedules schedules_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.schedules
    ADD CONSTRAINT schedules_pkey PRIMARY KEY (name);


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
-- Name: dead_jobs_roots; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_roots ON coppice.dead_jobs USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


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
-- Name: history_20261227_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261227_dedup ON coppice.history_20261227 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_id; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_id ON ONLY coppice.history USING btree (id);


--
-- Name: history_20261227_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261227_id_idx ON coppice.history_20261227 USING btree (id);


--
-- Name: history_roots; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_roots ON ONLY coppice.history USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261227_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261227_id_idx1 ON coppice.history_20261227 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_tree ON ONLY coppice.history USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261227_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261227_root_id_parent_id_id_idx ON coppice.history_20261227 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261228_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261228_dedup ON coppice.history_20261228 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20261228_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261228_id_idx ON coppice.history_20261228 USING btree (id);


--
-- Name: history_20261228_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261228_id_idx1 ON coppice.history_20261228 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261228_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261228_root_id_parent_id_id_idx ON coppice.history_20261228 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261229_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261229_dedup ON coppice.history_20261229 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20261229_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261229_id_idx ON coppice.history_20261229 USING btree (id);


--
-- Name: history_20261229_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261229_id_idx1 ON coppice.history_20261229 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261229_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261229_root_id_parent_id_id_idx ON coppice.history_20261229 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261230_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261230_dedup ON coppice.history_20261230 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20261230_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261230_id_idx ON coppice.history_20261230 USING btree (id);


--
-- Name: history_20261230_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261230_id_idx1 ON coppice.history_20261230 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261230_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261230_root_id_parent_id_id_idx ON coppice.history_20261230 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261231_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_dedup ON coppice.history_20261231 USING btree (dedup_key, finished_at) WHERE ((dedup_key IS NOT NULL) AND (state = 'completed'::text));


--
-- Name: history_20261231_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_id_idx ON coppice.history_20261231 USING btree (id);


--
-- Name: history_20261231_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_id_idx1 ON coppice.history_20261231 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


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
-- Name: jobs_group_parked; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_group_parked ON coppice.jobs USING btree (group_key, id DESC) WHERE ((group_key IS NOT NULL) AND parked);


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
-- Name: limits_retry; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX limits_retry ON coppice.limits USING btree (retry_queue, retry_at) WHERE (retry_at IS NOT NULL);


--
-- Name: passes_name; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX passes_name ON coppice.passes USING btree (name, id);


--
-- Name: results_child; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX results_child ON coppice.results USING btree (parent_id, child_key) WHERE (child_key IS NOT NULL);


--
-- Name: schedules_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX schedules_due ON coppice.schedules USING btree (due_at) WHERE (due_at IS NOT NULL);


--
-- Name: history_20261227_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261227_id_idx;


--
-- Name: history_20261227_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261227_id_idx1;


--
-- Name: history_20261227_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261227_root_id_parent_id_id_idx;


--
-- Name: history_20261228_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261228_id_idx;


--
-- Name: history_20261228_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261228_id_idx1;


--
-- Name: history_20261228_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261228_root_id_parent_id_id_idx;


--
-- Name: history_20261229_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261229_id_idx;


--
-- Name: history_20261229_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261229_id_idx1;


--
-- Name: history_20261229_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261229_root_id_parent_id_id_idx;


--
-- Name: history_20261230_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261230_id_idx;


--
-- Name: history_20261230_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261230_id_idx1;


--
-- Name: history_20261230_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261230_root_id_parent_id_id_idx;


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
-- PostgreSQL database dump complete
--


