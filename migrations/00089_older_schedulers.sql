-- Records the periods that older schedulers handle. functions/older_schedulers.sql explains the functions.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 89; oldest program version 1';

SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_step(run "${COPPICE_SCHEMA:-coppice}".period_runs, job bigint, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  j record;
  source period_steps;
BEGIN
  SELECT * INTO j FROM (
    SELECT 'pending' AS state, false AS by_operator, NULL::timestamptz AS started_at, NULL::timestamptz AS ended_at,
      pending + completed + dead + cancelled + removed AS children, dead, NULL::bigint AS copy_of FROM jobs WHERE id = job
    UNION ALL SELECT 'dead', false, started_at, failed_at, pending + completed + dead + cancelled + removed, dead, NULL
    FROM dead_jobs WHERE id = job
    UNION ALL SELECT CASE WHEN skipped THEN 'skipped' WHEN state = 'cancelled' AND starts_with(error, 'dismissed: ') THEN 'dismissed' ELSE state END,
      state = 'completed' AND actor IS NOT NULL AND (skipped OR kind <> 'coppice.signal'), started_at, finished_at,
      pending + completed + dead + cancelled + removed, dead,
      substring(meta::text FROM '[{,] *"coppice[.]reused_from": *"([0-9]{1,18})"')::bigint
    FROM history WHERE id = job
    UNION ALL SELECT _outcome_without_history(run.root_id, job, change.left_as), change.by_operator IS TRUE, change.started_at,
      CASE WHEN change.left_as IS NOT NULL THEN statement_timestamp() END, coalesce(change.children, 0), coalesce(change.dead, 0), NULL
    WHERE change.left_as IS DISTINCT FROM 'dead' -- deleting a dead letter does not change how the step ended
  ) found_in LIMIT 1;
  IF j.state IS NULL THEN
    UPDATE period_steps SET state = 'ended' WHERE root_id = run.root_id AND job_id = job AND state IN ('pending', 'stalled');
    RETURN;
  ELSIF j.copy_of IS NOT NULL THEN
    SELECT * INTO source FROM period_steps WHERE root_id = run.rerun_of AND job_id = j.copy_of AND state = j.state;
  ELSIF j.children > 0 AND j.state <> 'pending' THEN -- its own start is only that of its roll-up
    j.started_at := least(j.started_at, (SELECT min(started_at) FROM (
      SELECT started_at FROM history WHERE root_id = run.root_id AND parent_id BETWEEN job AND job ORDER BY parent_id, id LIMIT 8) c));
  END IF;
  UPDATE period_steps SET state = j.state, by_operator = j.by_operator, reused = j.copy_of IS NOT NULL, children = j.children,
    failed_children = j.dead, started_at = coalesce(source.started_at, j.started_at), ended_at = coalesce(source.ended_at, j.ended_at)
  WHERE root_id = run.root_id AND job_id = job;
END $$$$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
LANGUAGE plpgsql AS
$$$$ DECLARE
  root bigint := run.root_id;
  j record;
BEGIN
  SELECT * INTO j FROM (
    SELECT CASE WHEN (closing IS NOT NULL AND run.state = 'stalled') OR (SELECT true FROM jobs
        WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1) THEN 'stalled' ELSE 'running' END AS state,
      NULL::timestamptz AS ended_at, false AS partial FROM jobs WHERE id = root
    UNION ALL SELECT 'dead', failed_at, false FROM dead_jobs WHERE id = root
    UNION ALL SELECT state, finished_at, dead + cancelled + removed > 0 FROM history WHERE id = root
    UNION ALL SELECT _outcome_without_history(root, root, change.left_as), statement_timestamp(), change.partial WHERE change.left_as <> 'dead'
  ) found_in LIMIT 1;
  IF FOUND THEN
    run.partial := j.state = 'completed' AND (run.partial OR j.partial OR run.dismissed
      OR (SELECT true FROM dead_jobs WHERE root_id = root LIMIT 1)
      OR (SELECT bool_or(failed_children > 0) FROM period_steps WHERE root_id = root)) IS TRUE;
    run.state := j.state;
    run.ended_at := j.ended_at;
  ELSIF run.state IN ('running', 'stalled') THEN -- it left while no trigger followed it
    run.state := 'ended';
  ELSE
    run.partial := run.state = 'completed' AND (run.partial OR run.dismissed);
  END IF;
  run.undo_failed := run.state IN ('dead', 'cancelled') AND coalesce((SELECT f.undoes AND NOT f.retried
    AND (SELECT completed FROM failure_jobs WHERE job_id = f.job_id) IS NOT TRUE AND (SELECT true FROM jobs WHERE id = f.job_id) IS NULL
    FROM failures f WHERE f.root_id = root), run.undo_failed);
  RETURN run;
END $$$$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  root bigint := run.root_id;
  was period_runs;
  change period_changes;
  of_root period_changes;
  takes_over boolean := false;
  why text;
  previous bigint;
BEGIN
  SELECT p.root_id INTO previous FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) FOR UPDATE;
  SELECT * INTO was FROM period_runs WHERE root_id = root FOR UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  run := was;
  FOREACH change IN ARRAY changes LOOP
    takes_over := takes_over OR change.event IN ('started', 'retried');
    run.operator_completed := run.operator_completed OR change.by_operator;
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
      operator_completed = run.operator_completed, undo_failed = run.undo_failed WHERE root_id = root;
  END IF;
  IF run.kind IS NOT NULL AND (takes_over OR run.state <> was.state OR why IS NOT NULL) THEN
    INSERT INTO periods AS p (schedule, starts_at, position, kind, value, tick, state, reason, root_id, expected)
    SELECT name, run.starts_at, run.position, run.kind, run.value, run.tick, run.state, why, root,
      run.kind <> 'tick' AND run.kind = _period_kind(params) FROM schedules WHERE name = run.schedule
    ON CONFLICT ON CONSTRAINT periods_pkey DO UPDATE SET state = run.state, reason = why, root_id = root, changed_at = now(),
      tick = CASE WHEN run.cause IN ('tick', 'backfill') THEN run.tick ELSE p.tick END
    WHERE takes_over OR p.root_id = root OR (run.state = 'completed' AND p.state IN ('stalled', 'dead', 'cancelled'));
    IF FOUND AND previous <> root THEN
      UPDATE period_runs SET due_at = DEFAULT WHERE root_id = previous;
    END IF;
  END IF;
END $$$$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_rerun(old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  WITH added AS (
    INSERT INTO period_runs (root_id, rerun_of, schedule, tick, cause, starts_at, position, kind, value)
    SELECT new_root, old_root, r.schedule, r.tick, r.cause, r.starts_at, r.position, r.kind, r.value FROM period_runs r
    WHERE r.root_id = old_root AND new_root IS NOT NULL ON CONFLICT DO NOTHING RETURNING root_id
  ) INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'started' FROM added ON CONFLICT DO NOTHING;
  IF NOT FOUND THEN
    PERFORM _record_older_rerun(old_root, new_root) FROM jobs WHERE id = new_root AND strpos(meta::text, '"coppice.scheduled_at":') > 0;
  END IF;
END $$$$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_values(field text, lowest integer, highest integer, names text) RETURNS integer[]
LANGUAGE plpgsql AS
$$$$ DECLARE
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
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_values FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_ticks(expression text, first_day date, last_tick timestamptz) RETURNS timestamptz[]
LANGUAGE plpgsql AS
$$$$ DECLARE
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
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_ticks FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._periods_of(definition json, first_tick timestamptz, last_tick timestamptz)
RETURNS TABLE (tick timestamptz, starts_at timestamptz, place integer, value text) LANGUAGE plpgsql SET timezone = 'UTC' AS
$$$$ DECLARE
  zone_name text := replace(btrim(coalesce(substring(definition ->> 'cron' FROM '[Tt][Zz]=([^[:space:]]*)'),
    nullif(definition ->> 'zone', ''), 'UTC'), ' "'''), ' ', '_');
  fixed text[] := regexp_match(zone_name, '^(?:UTC|GMT)?_?([+-])([0-9][0-9]?):?([0-5][0-9])?$$', 'i');
  shift interval := (SELECT replace(p ->> 'date', 'mo', 'mon') FROM json_array_elements(definition -> 'params') AS p WHERE p ->> 'date' <> '' LIMIT 1);
  ticks timestamptz[];
BEGIN
  IF _period_kind(definition -> 'params') = 'time' THEN
    RETURN;
  END IF;
  PERFORM set_config('timezone', CASE WHEN fixed IS NOT NULL THEN format('UTC%s%s:%s', translate(fixed[1], '+-', '-+'), fixed[2], coalesce(fixed[3], '00'))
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
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._periods_of FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_ticks(s "${COPPICE_SCHEMA:-coppice}".schedules, definition json, r "${COPPICE_SCHEMA:-coppice}".schedule_runs) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  its_kind text := _period_kind(definition -> 'params');
BEGIN
  INSERT INTO periods (schedule, starts_at, position, kind, value, tick, state, reason, expected)
  SELECT s.name, p.starts_at, p.place, its_kind, p.value, p.tick, r.state, r.reason, its_kind <> 'tick' AND its_kind = _period_kind(s.params)
  FROM _periods_of(definition, r.scheduled_at, r.through_at) p
  WHERE width_bucket((extract(epoch FROM p.tick) * 1000000)::bigint, s.covered) % 2 = 0 ON CONFLICT DO NOTHING;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_ticks FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_run(s "${COPPICE_SCHEMA:-coppice}".schedules, definition json, r "${COPPICE_SCHEMA:-coppice}".schedule_runs) RETURNS boolean
LANGUAGE plpgsql AS
$$$$ DECLARE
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
    given := substring(root.args ->> param FROM '^[0-9]{4}-[0-9]{2}-[0-9]{2}$$');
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
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_run FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_rerun(old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  PERFORM _record_older_run(s, json_strip_nulls(json_build_object('cron', s.cron, 'zone', s.zone, 'params', s.params)),
    json_populate_record(NULL::schedule_runs, json_build_object('job_id', j.id, 'scheduled_at', j.meta ->> 'coppice.scheduled_at',
      'cause', coalesce(substring(j.meta ->> 'coppice.schedule_cause' FROM '^(tick|backfill)$$'), 'trigger'))))
  FROM jobs j JOIN schedules s ON s.name = j.meta ->> 'coppice.schedule' AND j.queue = ANY (s.queues)
  WHERE j.id = new_root AND j.meta ->> 'coppice.failed_tree' IS NULL AND j.meta ->> 'coppice.scheduled_at' ~ '^[0-9]{4}-'
    AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = new_root) AND (SELECT bool_or(action = 'detach' AND job_id = root_id) FROM audit
      WHERE root_id = (SELECT original_id FROM reruns WHERE root_id = old_root)) IS NOT TRUE;
  UPDATE period_runs SET rerun_of = old_root WHERE root_id = new_root;
EXCEPTION WHEN data_exception THEN -- anyone can insert a job with such metadata
  RETURN;
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_rerun FROM PUBLIC;

-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_older_scheduler() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  s record;
  definition json;
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- which no search_path can hold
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
END $$$$;
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_older_scheduler FROM PUBLIC;

CREATE CONSTRAINT TRIGGER follow_older_scheduler AFTER INSERT OR UPDATE ON "${COPPICE_SCHEMA:-coppice}".schedule_runs INITIALLY DEFERRED FOR EACH ROW
  WHEN (current_setting('coppice.records_periods', true) IS DISTINCT FROM 'on') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_older_scheduler();
