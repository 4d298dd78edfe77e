-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 104; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  sender text := coalesce(current_setting('coppice.sender', true), '');
  root bigint := coalesce(NEW.root_id, OLD.root_id);
  tolerated integer;
  gone integer;
  run record;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  -- Dependents that this statement has restored with the step wait for it again. They may have died for lack of its work.
  IF EXISTS (SELECT FROM jobs WHERE id = OLD.id) THEN
    UPDATE jobs SET state = 'waiting', sealed = false, seal_by = '2250-01-01Z', round = 1, waits_for = OLD.child_key
    WHERE root_id = root AND parent_id BETWEEN root AND root AND CASE
      WHEN round = 0 AND age_from = statement_timestamp() AND state <> 'running' AND strpos(meta::text, '"coppice.after":') > 0
      THEN (meta ->> 'coppice.after')::jsonb ? OLD.child_key END;
  END IF;
  -- A step that is dismissed or deleted cancels neither its dependents nor its root, which counts it as removed for good.
  UPDATE results SET outcome = 'skipped' WHERE parent_id = root AND child_id = OLD.id AND coalesce(outcome, 'cancelled') = 'cancelled';
  gone := FOUND::integer;
  UPDATE dismissed_jobs SET counted_in_round = NULL WHERE id = OLD.id;
  SELECT count(*) INTO tolerated FROM dead_jobs
  WHERE root_id = root AND parent_id BETWEEN root AND root AND strpos(meta::text, '"coppice.optional":') > 0;
  UPDATE dead_jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone)
  WHERE id = root;
  UPDATE jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone),
    stalled_at = CASE WHEN dead > tolerated THEN coalesce(stalled_at, now()) END,
    state = CASE WHEN dead > tolerated AND state <> 'running' THEN 'waiting' ELSE state END
  WHERE id = root RETURNING meta, stalled_at, closing INTO run;
  IF NOT FOUND OR TG_OP = 'DELETE' OR run.closing IS NOT NULL THEN
    RETURN NULL;
  END IF;
  IF run.stalled_at IS NULL THEN -- it counts as a stall that ends at once, so that a later failure is reported too
    PERFORM _fail_tree(schema_name, root, run.meta, 'stalled', NEW.id);
    PERFORM _recover_tree(root, 'completed');
  END IF;
  setting := set_config('coppice.sender', '', true); -- which does not expect a death to start anything
  PERFORM unblock_after(schema_name, ARRAY[root], ARRAY[NEW.child_key], NULL);
  setting := set_config('coppice.sender', sender, true);
  PERFORM finalize_run(schema_name, root);
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
