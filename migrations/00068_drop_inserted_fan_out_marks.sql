-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 68; oldest program version 1';
SET LOCAL check_function_bodies = off;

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
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
