-- insert_tree and insert_job refuse a row where they take JSON. PL/pgSQL checks the constraints of a domain over a row type
-- as it enters a function, which ran a caller's own check as the function's owner. That comes before the first statement, so
-- the refusal comes earlier still, from the compiler: the target of GET DIAGNOSTICS must be a scalar. Nothing else changes.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 25; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".insert_tree(
  document anycompatible, notify "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS
-- +goose ENVSUB OFF
$$ DECLARE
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
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".insert_job(
  kind text, args anycompatible DEFAULT NULL, queue text DEFAULT NULL, priority integer DEFAULT NULL,
  delay interval DEFAULT NULL, run_at timestamptz DEFAULT NULL, "group" text DEFAULT NULL, "limit" text DEFAULT NULL,
  max_running integer DEFAULT NULL, max_attempts integer DEFAULT NULL, timeout interval DEFAULT NULL, max_age interval DEFAULT NULL,
  backoff jsonb DEFAULT NULL, on_lost text DEFAULT NULL, dedup_key text DEFAULT NULL, on_duplicate text DEFAULT NULL,
  on_dead text DEFAULT NULL, tolerate integer DEFAULT NULL, tolerate_ratio double precision DEFAULT NULL,
  deadline interval DEFAULT NULL, open interval DEFAULT NULL, subject text DEFAULT NULL, origin text DEFAULT NULL,
  wait_for jsonb DEFAULT NULL, expect text[] DEFAULT NULL, tags text[] DEFAULT NULL, meta anycompatible DEFAULT NULL,
  keep_for interval DEFAULT NULL, options jsonb DEFAULT NULL, notify "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd
