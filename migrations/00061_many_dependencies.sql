-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 61; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._after(keys text[]) RETURNS text
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  keys := ARRAY(SELECT _name('after', key, 512) FROM (SELECT DISTINCT unnest(keys)) AS k(key) ORDER BY convert_to(key, 'UTF8'));
  IF cardinality(keys) > 10000 THEN
    PERFORM _refuse('after', cardinality(keys) || ' dependencies are more than 10000; give them a parent, and wait for that');
  END IF;
  RETURN CASE WHEN keys <> '{}' THEN _escape_like_go(array_to_json(keys)::text) END;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._check_dependencies(
  INOUT batch "${COPPICE_SCHEMA:-coppice}".jobs[], parents integer[], policies text[], OUT current integer, OUT problem text
) LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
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
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._meta(fields jsonb, step jsonb) RETURNS jsonb
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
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
  meta := meta - 'coppice.after' - 'coppice.open_ms'; -- copied from another job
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
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
