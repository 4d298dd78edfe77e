-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 92; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._periods_of(definition json, first_tick timestamptz, last_tick timestamptz)
RETURNS TABLE (tick timestamptz, starts_at timestamptz, place integer, value text) LANGUAGE plpgsql SET timezone = 'UTC' AS
-- +goose ENVSUB OFF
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
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._period_kind(params json) RETURNS text
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  RETURN coalesce((SELECT CASE WHEN param ->> k ~ '(d|w|mo)$' THEN 'date' ELSE k END
    FROM json_array_elements(params) WITH ORDINALITY AS p(param, n), unnest('{date,time}'::text[]) AS k
    WHERE param ->> k <> '' ORDER BY n LIMIT 1), 'tick');
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
