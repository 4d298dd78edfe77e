-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 128; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._keep_lacking_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs, previous bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  lacking text[] := ARRAY(SELECT name FROM period_steps WHERE root_id = previous EXCEPT SELECT name FROM period_steps WHERE root_id = run.root_id);
  defined text[];
  work period_steps;
  copy_id bigint;
BEGIN
  IF cardinality(lacking) = 0 OR (SELECT bool_or(coalesce(maybe_same, cause = 'insert')) FROM period_runs WHERE root_id IN (run.root_id, previous)) THEN
    RETURN; -- uploads share no steps
  END IF;
  BEGIN
    defined := ARRAY(SELECT coalesce(c ->> 'key', c ->> 'kind') FROM schedules, json_array_elements(job -> 'children') c WHERE name = run.schedule);
  EXCEPTION WHEN data_exception THEN -- its args have an escape that the server cannot decode, which must not fail the commit
    RETURN;
  END;
  FOR work IN
    SELECT (s.done).* FROM standing_steps((current_schemas(false))[2], ARRAY[previous], NULL) s
    WHERE (s.done).name = ANY (lacking) AND (s.done).name = ANY (defined) AND s.standing <> 'undone' ORDER BY (s.done).job_id
  LOOP
    copy_id := nextval('job_ids');
    INSERT INTO period_steps SELECT * FROM jsonb_populate_record(work, jsonb_build_object('root_id', run.root_id, 'job_id', copy_id, 'reused', true,
      'outdated_by', NULL, 'outdated_at', NULL));
    INSERT INTO need_steps SELECT copy.* FROM need_steps s, jsonb_populate_record(s, jsonb_build_object('root_id', run.root_id, 'job_id', copy_id)) copy
    WHERE s.job_id = work.job_id;
    CONTINUE WHEN NOT FOUND;
    INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', copy_id)) copy WHERE e.job_id = work.job_id;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._keep_lacking_steps FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_changed_inputs(changed "${COPPICE_SCHEMA:-coppice}".period_runs, root bigint, previous bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  run period_runs := changed;
BEGIN
  IF run.rerun_of IS NULL AND (SELECT true FROM audit WHERE root_id = run.root_id UNION ALL SELECT true FROM period_runs o
      WHERE (o.schedule, o.starts_at, o.position) = (run.schedule, run.starts_at, run.position) AND o.root_id <> run.root_id LIMIT 1) IS NULL THEN
    RETURN; -- it is alone in its period, and was never retried
  END IF;
  IF root <> changed.root_id THEN
    SELECT * INTO run FROM period_runs WHERE root_id = root;
  END IF;
  IF previous <> root THEN
    PERFORM _keep_lacking_steps(run, previous);
    UPDATE period_steps s SET accepted_inputs = o.accepted_inputs, accepted_at = o.accepted_at, accepted_run = o.accepted_run,
      outdated_by = coalesce(s.outdated_by, o.outdated_by),
      outdated_at = coalesce(s.outdated_at, o.outdated_at), unrepaired = o.unrepaired AND s.state = 'completed'
    FROM (SELECT * FROM period_steps WHERE root_id = previous AND (num_nonnulls(accepted_at, outdated_at) > 0 OR unrepaired) IS TRUE OFFSET 0) o
    WHERE s.root_id = root AND s.name = o.name;
  END IF;
  IF previous = changed.root_id AND previous <> root THEN -- the cancelled run may have been a repair; review_unrepaired finds out
    UPDATE period_steps SET unrepaired = true WHERE root_id = root AND state = 'completed'
      AND (name IN (SELECT name FROM period_steps WHERE root_id = previous AND state = 'cancelled')) IS TRUE;
  END IF;
  WITH found_inputs AS MATERIALIZED (
    SELECT coalesce(c.job, s.job_id) AS job, c.inputs FROM _changed_inputs(run) c
    FULL JOIN (SELECT job_id, outdated_by FROM period_steps WHERE root_id = root AND outdated_at IS NOT NULL) s ON s.job_id = c.job
    WHERE c.inputs IS DISTINCT FROM s.outdated_by
  ) UPDATE period_steps s SET outdated_by = f.inputs, outdated_at = CASE WHEN f.inputs <@ s.outdated_by THEN s.outdated_at WHEN f.inputs IS NOT NULL THEN now() END
  FROM found_inputs f WHERE s.root_id = root AND s.job_id = ANY (ARRAY[f.job]);
  INSERT INTO need_checks (root_id) SELECT root_id FROM period_steps WHERE root_id = root AND unrepaired LIMIT 1;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
