-- Records the periods of the ticks that releases up to 0.4.0 handle (docs/internals/schedules.md, Older releases). Those write only
-- schedule_runs, where one row stands for many skipped ticks, so these functions repeat what packages cron and period compute.

-- Returns the values of a valid field of a cron expression. names has three letters and a space for each value.
CREATE FUNCTION coppice._cron_values(field text, lowest integer, highest integer, names text) RETURNS integer[]
LANGUAGE plpgsql AS
$$ DECLARE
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
REVOKE ALL ON FUNCTION coppice._cron_values FROM PUBLIC;

-- Returns the ticks of an expression from the start of a day up to a time, in the session's zone and in no order. It goes back by
-- whole days, and stops once it has 10,000.
CREATE FUNCTION coppice._cron_ticks(expression text, first_day date, last_tick timestamptz) RETURNS timestamptz[]
LANGUAGE plpgsql AS
$$ DECLARE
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
REVOKE ALL ON FUNCTION coppice._cron_ticks FROM PUBLIC;

-- Returns the periods of the last 10,000 ticks in a range, whose ends are known to be ticks. definition has the fields cron, zone
-- and params. The result is empty if this server cannot compute it, for example because it does not know the zone.
CREATE FUNCTION coppice._periods_of(definition json, first_tick timestamptz, last_tick timestamptz)
RETURNS TABLE (tick timestamptz, starts_at timestamptz, place integer, value text) LANGUAGE plpgsql SET timezone = 'UTC' AS
$$ DECLARE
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
END $$;
REVOKE ALL ON FUNCTION coppice._periods_of FROM PUBLIC;

-- Records the ticks of a row of schedule_runs that has not started, unless they have run since. It uses periods_pkey, and locks only new rows.
CREATE FUNCTION coppice._record_older_ticks(s coppice.schedules, definition json, r coppice.schedule_runs) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  its_kind text := _period_kind(definition -> 'params');
BEGIN
  INSERT INTO periods (schedule, starts_at, position, kind, value, tick, state, reason, expected)
  SELECT s.name, p.starts_at, p.place, its_kind, p.value, p.tick, r.state, r.reason, its_kind <> 'tick' AND its_kind = _period_kind(s.params)
  FROM _periods_of(definition, r.scheduled_at, r.through_at) p
  WHERE width_bucket((extract(epoch FROM p.tick) * 1000000)::bigint, s.covered) % 2 = 0 ON CONFLICT DO NOTHING;
END $$;
REVOKE ALL ON FUNCTION coppice._record_older_ticks FROM PUBLIC;

-- Records the tree of a row of schedule_runs, and reports whether its period is known. The root's args name the period best. A trigger
-- has a period only if they can be read, and agree with the defaults. It uses the primary keys and history_id, and locks only new rows.
CREATE FUNCTION coppice._record_older_run(s coppice.schedules, definition json, r coppice.schedule_runs) RETURNS boolean
LANGUAGE plpgsql AS
$$ DECLARE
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
END $$;
REVOKE ALL ON FUNCTION coppice._record_older_run FROM PUBLIC;

-- Records the rerun of a run that its schedule had forgotten before the upgrade. A failure job or a detached orphan has a tick too, but
-- is no run. It uses the primary keys and audit_tree, and locks only new rows.
CREATE FUNCTION coppice._record_older_rerun(old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
$$ BEGIN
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
END $$;
REVOKE ALL ON FUNCTION coppice._record_older_rerun FROM PUBLIC;

-- Follows a write to schedule_runs, at the commit of a transaction that has locked the schedule. Ticks that a new definition drops
-- belong to the old one, which the audit log has (audit_at). It locks only new rows, and periods without a tree.
CREATE FUNCTION coppice.follow_older_scheduler() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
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
END $$;
REVOKE ALL ON FUNCTION coppice.follow_older_scheduler FROM PUBLIC;

CREATE CONSTRAINT TRIGGER follow_older_scheduler AFTER INSERT OR UPDATE ON coppice.schedule_runs INITIALLY DEFERRED FOR EACH ROW
  WHEN (current_setting('coppice.records_periods', true) IS DISTINCT FROM 'on') EXECUTE FUNCTION coppice.follow_older_scheduler();
