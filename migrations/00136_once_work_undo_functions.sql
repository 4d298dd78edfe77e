-- Notes the start of an undo job on the once-only work that its tree has skipped.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 136; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._fail_tree(schema_name text, root bigint, root_meta json, how text, cause bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  reasons text[] := string_to_array(substring(root_meta::text FROM '[{,] *"coppice[.]on_failure_when": *"([a-z,]*)"'), ',');
  undo boolean := strpos(root_meta::text, '"coppice.on_failure_undoes":') > 0;
  job bigint;
BEGIN
  IF (how = ANY (reasons) OR undo AND how = 'dead' AND cause <> root AND 'stalled' = ANY (reasons)) IS NOT TRUE
    OR undo AND EXISTS (SELECT FROM reruns WHERE root_id = root AND skips_undo)
  THEN
    RETURN;
  END IF;
  -- If a tree is cancelled because its dead job was removed, it never recovered, and this is still the same failure.
  INSERT INTO failures AS f (root_id, reason, undoes) VALUES (root, how, undo) ON CONFLICT (root_id)
  DO UPDATE SET reason = how, retried = false, recovery = NULL, undoes = undo, job_id = NULL, error = NULL,
    repaired_by = NULL, kind = NULL, args = NULL, created_at = NULL
  WHERE f.retried OR f.recovery = 'completed' OR f.recovery = 'removed' AND strpos(root_meta::text, '"coppice.missing":') = 0;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  PERFORM _keep_params(root, kind, args, created_at) FROM (SELECT kind, args, created_at FROM jobs WHERE id = root
    UNION ALL SELECT kind, args, created_at FROM dead_jobs WHERE id = root LIMIT 1) r;
  BEGIN
    IF root_meta ->> '' IS NULL THEN
      RAISE 'it was given as metadata to an older release, which did not check its queues';
    END IF;
    job := (_insert_document((root_meta ->> 'coppice.on_failure') COLLATE "C", schema_name, true)).id;
    UPDATE jobs SET meta = _encode_meta(jsonb_strip_nulls(jsonb_build_object('coppice.share', root_meta ->> 'coppice.share'))
      || coalesce(meta::jsonb, '{}') || jsonb_build_object(
      'coppice.failed_tree', root::text, 'coppice.failure_reason', how, 'coppice.failed_job', cause::text))::json
    WHERE id = ANY (job || ARRAY(SELECT id FROM jobs WHERE root_id = job AND parent_id IS NOT NULL));
    UPDATE failures SET job_id = job WHERE root_id = root;
    INSERT INTO failure_jobs (job_id, root_id, undoes) VALUES (job, root, undo);
    IF undo THEN -- it may also reverse the once-only work that the tree has skipped (once_work_skipped)
      UPDATE once_work SET undo_in = root, undo_at = clock_timestamp() WHERE skipped_in = root;
    END IF;
  EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded OR plpgsql_error THEN
    UPDATE failures SET error = SQLERRM WHERE root_id = root;
    RAISE WARNING 'the failure job of tree % cannot be inserted: %', root, SQLERRM;
  END;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
