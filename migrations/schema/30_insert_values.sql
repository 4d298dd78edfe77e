-- Inserts from SQL (docs/internals/sql-inserts.md): reading and checking names, numbers and JSON text.
-- Functions whose names begin with an underscore are private. They run under the search_path and settings of the public ones.

-- Refuses a job. The field is the error's column name.
CREATE FUNCTION coppice._refuse(field text, problem text) RETURNS void
LANGUAGE plpgsql AS
$$ BEGIN
  RAISE invalid_parameter_value USING MESSAGE = concat_ws(': ', nullif(field, ''), problem), COLUMN = field;
END $$;
REVOKE ALL ON FUNCTION coppice._refuse FROM PUBLIC;

-- Quotes the beginning of a text, for an error.
CREATE FUNCTION coppice._quote(value text) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  RETURN to_json(left(value, 60))::text;
END $$;
REVOKE ALL ON FUNCTION coppice._quote FROM PUBLIC;

-- Returns a text's UTF-8 in ASCII, with octal escapes, so that patterns work in every encoding. White space outside
-- ASCII becomes a vertical tab, and white space at the ends is removed.
CREATE FUNCTION coppice._trimmed_ascii(value text) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  RETURN btrim(regexp_replace(encode(convert_to(value, 'UTF8'), 'escape'),
    '\\302\\(205|240)|\\341\\232\\200|\\342\\200\\(20[0-7]|21[0-2]|25[017])|\\342\\201\\237|\\343\\200\\200', chr(11), 'g'),
    E' \t\n\013\f\r');
END $$;
REVOKE ALL ON FUNCTION coppice._trimmed_ascii FROM PUBLIC;

-- Returns a valid name, as tree.CheckKind and its like define it. NULL stays NULL.
CREATE FUNCTION coppice._name(field text, value text, max_bytes integer) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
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
REVOKE ALL ON FUNCTION coppice._name FROM PUBLIC;

-- Returns valid tags, or NULL if there are none.
CREATE FUNCTION coppice._tags(tags text[]) RETURNS text[]
LANGUAGE plpgsql AS
$$ DECLARE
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
REVOKE ALL ON FUNCTION coppice._tags FROM PUBLIC;

-- Returns a number that is in a range. NULL stays NULL.
CREATE FUNCTION coppice._between(field text, value bigint, low integer, high integer) RETURNS integer
LANGUAGE plpgsql AS
$$ BEGIN
  IF value NOT BETWEEN low AND high THEN
    PERFORM _refuse(field, format('%s is outside %s to %s', value, low, high));
  END IF;
  RETURN value;
END $$;
REVOKE ALL ON FUNCTION coppice._between FROM PUBLIC;

-- Returns one of the choices, of which the first is the default.
CREATE FUNCTION coppice._choice(field text, value text, choices text[]) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  IF value <> '' AND value <> ALL (choices) THEN
    PERFORM _refuse(field, format('%s is not one of %s', _quote(value), array_to_string(choices, ', ')));
  END IF;
  RETURN coalesce(nullif(value, ''), choices[1]);
END $$;
REVOKE ALL ON FUNCTION coppice._choice FROM PUBLIC;

-- Prepares valid JSON for plain searches, with control characters, which it cannot contain. Escaped backslashes become
-- \001, escaped quotes \002, and brackets in strings \003 to \006. Of the white space between tokens, only line feeds stay.
CREATE FUNCTION coppice._mask(value text) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  RETURN (
    SELECT string_agg(CASE WHEN n % 2 = 1 THEN replace(replace(replace(part, ' ', ''), E'\t', ''), E'\r', '')
      ELSE replace(replace(replace(replace(part, '{', E'\003'), '}', E'\004'), '[', E'\005'), ']', E'\006') END, '"')
    FROM string_to_table(replace(replace(value, '\\', E'\001'), '\"', E'\002'), '"') WITH ORDINALITY AS p(part, n));
END $$;
REVOKE ALL ON FUNCTION coppice._mask FROM PUBLIC;

-- Turns masked JSON into compact JSON.
CREATE FUNCTION coppice._unmask(masked text) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  RETURN replace(replace(replace(replace(replace(replace(replace(masked, E'\n', ''),
    E'\001', '\\'), E'\002', '\"'), E'\003', '{'), E'\004', '}'), E'\005', '['), E'\006', ']');
END $$;
REVOKE ALL ON FUNCTION coppice._unmask FROM PUBLIC;

-- Escapes the characters that Go's encoder escapes, so that both paths store the same bytes and reach the same limits.
CREATE FUNCTION coppice._escape_like_go(value text) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  IF getdatabaseencoding() IN ('UTF8', 'SQL_ASCII') THEN
    value := replace(replace(value, convert_from('\xe280a8', 'UTF8'), '\u2028'), convert_from('\xe280a9', 'UTF8'), '\u2029');
  END IF;
  RETURN replace(replace(replace(value, '<', '\u003c'), '>', '\u003e'), '&', '\u0026');
END $$;
REVOKE ALL ON FUNCTION coppice._escape_like_go FROM PUBLIC;

-- Returns valid JSON as the args that Go would store, or refuses it as tree.CheckJSON does.
CREATE FUNCTION coppice._args(value text) RETURNS json
LANGUAGE plpgsql AS
$$ DECLARE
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
REVOKE ALL ON FUNCTION coppice._args FROM PUBLIC;

-- PostgreSQL's JSON functions fail on a whole text if any \u escape in it is not a character of the database. _shield
-- hides these escapes from them. The functions below take the text of a shielded value, and return NULL for JSON's null.
CREATE FUNCTION coppice._shield(value text) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  RETURN replace(replace(value, '\\', '\\s'), '\u', '\\u');
END $$;
REVOKE ALL ON FUNCTION coppice._shield FROM PUBLIC;

CREATE FUNCTION coppice._unshield(value text) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  RETURN replace(replace(value, '\\u', '\u'), '\\s', '\\');
END $$;
REVOKE ALL ON FUNCTION coppice._unshield FROM PUBLIC;

-- Refuses a value of the wrong type.
CREATE FUNCTION coppice._expected(field text, expected text, value text) RETURNS void
LANGUAGE plpgsql AS
$$ BEGIN
  PERFORM _refuse(field, format('expected %s, got %s', expected,
    CASE left(value, 1) WHEN '"' THEN 'a string' WHEN '{' THEN 'an object' WHEN '[' THEN 'a list' ELSE left(value, 60) END));
END $$;
REVOKE ALL ON FUNCTION coppice._expected FROM PUBLIC;

-- Reads a string. As in Go, half of a surrogate pair becomes U+FFFD.
CREATE FUNCTION coppice._string(field text, value text) RETURNS text
LANGUAGE plpgsql AS
$$ DECLARE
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
REVOKE ALL ON FUNCTION coppice._string FROM PUBLIC;

-- Reads a list of strings, in which null is the empty string.
CREATE FUNCTION coppice._strings(field text, value text) RETURNS text[]
LANGUAGE plpgsql AS
$$ BEGIN
  IF NOT starts_with(value, '[') THEN
    PERFORM _expected(field, 'a list', value);
  END IF;
  RETURN ARRAY(SELECT coalesce(_string(field, element::text), '') FROM json_array_elements(value::json) AS element);
END $$;
REVOKE ALL ON FUNCTION coppice._strings FROM PUBLIC;

-- Returns the members of an object in their order: each one's name, and the shielded text of its value.
CREATE FUNCTION coppice._members(field text, object text) RETURNS TABLE (name text, value text)
LANGUAGE plpgsql AS
$$ BEGIN
  IF NOT starts_with(object, '{') THEN
    PERFORM _expected(field, 'an object', object);
  END IF;
  RETURN QUERY SELECT CASE WHEN strpos(m.key, '\') = 0 THEN m.key ELSE _string(field, to_json(m.key)::text) END, m.value::text
    FROM json_each(object::json) AS m;
END $$;
REVOKE ALL ON FUNCTION coppice._members FROM PUBLIC;

-- Reads a whole number.
CREATE FUNCTION coppice._integer(field text, value text) RETURNS bigint
LANGUAGE plpgsql AS
$$ BEGIN
  IF value !~ '^-?[0-9]+$' THEN
    PERFORM _expected(field, 'a whole number', value);
  ELSIF length(value) > 18 THEN
    PERFORM _refuse(field, left(value, 60) || ' is out of range');
  END IF;
  RETURN value::bigint;
END $$;
REVOKE ALL ON FUNCTION coppice._integer FROM PUBLIC;

-- Reads a number. As in Go, one that is too close to zero is zero.
CREATE FUNCTION coppice._number(field text, value text) RETURNS double precision
LANGUAGE plpgsql AS
$$ BEGIN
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
END $$;
REVOKE ALL ON FUNCTION coppice._number FROM PUBLIC;
