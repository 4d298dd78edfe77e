-- Durations and times in tree documents, as package internal/input reads them. Durations are in nanoseconds.

-- Returns the length of one term of a duration, such as 1,5 and "hours". The whole text is for errors.
CREATE FUNCTION coppice._duration_term(field text, whole text, number text, unit text) RETURNS numeric
LANGUAGE plpgsql AS
$$ DECLARE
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
END $$;
REVOKE ALL ON FUNCTION coppice._duration_term FROM PUBLIC;

-- Parses a duration with units, as input.Duration does.
CREATE FUNCTION coppice._duration_with_units(field text, value text) RETURNS numeric
LANGUAGE plpgsql AS
$$ DECLARE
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
END $$;
REVOKE ALL ON FUNCTION coppice._duration_with_units FROM PUBLIC;

-- Parses a number of seconds or a duration with units, as input.DurationOrSeconds does. NULL stays NULL.
CREATE FUNCTION coppice._duration(field text, value text) RETURNS bigint
LANGUAGE plpgsql STRICT AS
$$ DECLARE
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
END $$;
REVOKE ALL ON FUNCTION coppice._duration FROM PUBLIC;

-- Returns a duration of at most tree.MaxDuration in milliseconds, rounded up. NULL stays NULL.
CREATE FUNCTION coppice._millis(field text, nanos bigint) RETURNS bigint
LANGUAGE plpgsql STRICT AS
$$ BEGIN
  IF nanos NOT BETWEEN 0 AND 315360000000000000 THEN
    PERFORM _refuse(field, format('%ss is outside 0 to 3650 days', trim_scale(nanos * 1e-9)));
  END IF;
  RETURN (nanos + 999999) / 1000000;
END $$;
REVOKE ALL ON FUNCTION coppice._millis FROM PUBLIC;

-- Returns how many seconds a zone, in upper case, is ahead of UTC. It is NULL if the zone is unknown or ambiguous.
CREATE FUNCTION coppice._zone_offset(zone text) RETURNS integer
LANGUAGE plpgsql AS
$$ DECLARE
  m text[] := regexp_match(zone,
    '^(?:UTC|GMT)?([+-])(\d\d?)(?::?([0-5]\d))?(?::([0-5]\d))?(?: [A-Z]+| [+-]\d+| \(.*\))?(?: M=[+-][\d.]+)?$');
BEGIN
  IF m[2]::integer <= 24 THEN
    RETURN (m[1] || '1')::integer * (m[2]::integer * 3600 + coalesce(m[3]::integer, 0) * 60 + coalesce(m[4]::integer, 0));
  END IF;
  RETURN 3600 * ('{"": 0, "Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9, "KST": 9,
    "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13, "EST": -5, "EDT": -4, "MDT": -6, "PDT": -7}'::jsonb ->> zone)::integer;
END $$;
REVOKE ALL ON FUNCTION coppice._zone_offset FROM PUBLIC;

-- Rewrites a date in upper case that has the name of a month, or no separators, like 2026-01-31.
CREATE FUNCTION coppice._numeric_date(value text) RETURNS text
LANGUAGE plpgsql AS
$$ DECLARE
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
END $$;
REVOKE ALL ON FUNCTION coppice._numeric_date FROM PUBLIC;

-- Parses an absolute time as input.Time does, whatever the session's DateStyle and TimeZone. It is NULL if the text is invalid.
CREATE FUNCTION coppice._parse_time(value text) RETURNS timestamptz
LANGUAGE plpgsql AS
$$ DECLARE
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
END $$;
REVOKE ALL ON FUNCTION coppice._parse_time FROM PUBLIC;
