-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 45; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._on_failure(fields jsonb, is_child boolean) RETURNS jsonb
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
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
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._fail_tree(schema_name text, root bigint, root_meta json, how text, cause bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  reasons text[] := string_to_array(substring(root_meta::text FROM '[{,] *"coppice[.]on_failure_when": *"([a-z,]*)"'), ',');
  undo boolean := strpos(root_meta::text, '"coppice.on_failure_undoes":') > 0;
  job bigint;
BEGIN
  IF (how = ANY (reasons) OR undo AND how = 'dead' AND cause <> root AND 'stalled' = ANY (reasons)) IS NOT TRUE THEN
    RETURN;
  END IF;
  INSERT INTO failures AS f (root_id, reason) VALUES (root, how) ON CONFLICT (root_id)
  DO UPDATE SET reason = how, retried = false, undoes = false, job_id = NULL, error = NULL WHERE f.retried;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  BEGIN
    IF root_meta ->> '' IS NULL THEN
      RAISE 'it was given as metadata to an older release, which did not check its queues';
    END IF;
    job := (_insert_document((root_meta ->> 'coppice.on_failure') COLLATE "C", schema_name, true)).id;
    UPDATE jobs SET meta = _encode_meta(coalesce(meta::jsonb, '{}') || jsonb_build_object(
      'coppice.failed_tree', root::text, 'coppice.failure_reason', how, 'coppice.failed_job', cause::text))::json
    WHERE id = ANY (job || ARRAY(SELECT id FROM jobs WHERE root_id = job AND parent_id IS NOT NULL));
    UPDATE failures SET job_id = job, undoes = undo WHERE root_id = root;
  EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded OR plpgsql_error THEN
    UPDATE failures SET error = SQLERRM WHERE root_id = root;
    RAISE WARNING 'the failure job of tree % cannot be inserted: %', root, SQLERRM;
  END;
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
  PERFORM _name('subject', meta ->> 'coppice.subject', 512), _name('origin', meta ->> 'coppice.origin', 128);
  IF octet_length(meta::text) > 1000 THEN -- encoding cannot make a shorter one too long
    size := octet_length(convert_to(_encode_meta(meta), 'UTF8'));
    IF size > 16384 THEN
      PERFORM _refuse('meta', size || ' bytes of JSON are more than 16384');
    END IF;
  END IF;
  RETURN meta;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
