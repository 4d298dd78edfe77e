-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 112; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- With outdated_at: a bulk operation was to repeat the step, and did not.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".need_edges ADD COLUMN unrepaired boolean NOT NULL DEFAULT false;

-- Workers and readers call these, with their own privileges on the tables.
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".outdated_need TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".early_steps_in_history TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".is_behind_needs TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".conditions_hold TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".skip_steps TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".finalize_run TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".outdated_need(schema_name text, root bigint, step_name text) RETURNS "${COPPICE_SCHEMA:-coppice}".need_edges
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  edge record;
BEGIN
  WITH RECURSIVE steps AS MATERIALIZED (
    SELECT jsonb_object_agg(name, dependencies::jsonb) AS dependencies FROM period_steps WHERE root_id = root AND dependencies IS NOT NULL
  ), earlier AS (
    SELECT step_name COLLATE "C" AS name UNION SELECT jsonb_array_elements_text(dependencies -> name) COLLATE "C" FROM earlier, steps
  ) SELECT e.* INTO edge FROM (SELECT * FROM need_edges WHERE outdated_at IS NOT NULL AND unrepaired
      AND job_id BETWEEN root AND (SELECT max(job_id) FROM period_steps WHERE root_id = root) ORDER BY job_id OFFSET 0) e
  WHERE (SELECT released_at IS NOT NULL FROM need_steps WHERE job_id = e.job_id) AND (
    SELECT state = 'completed' AND (step_name = '' OR name IN (TABLE earlier)) FROM period_steps WHERE root_id = root AND job_id = e.job_id) LIMIT 1;
  RETURN edge;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".recheck_needs(schema_name text, edges "${COPPICE_SCHEMA:-coppice}".need_edges[]) RETURNS bigint[]
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  e record;
  n record;
  early bigint[] := '{}';
  cleared bigint[] := '{}';
  skipped bigint[] := '{}';
BEGIN
  FOREACH e IN ARRAY edges LOOP
    n := need_state(schema_name, e);
    IF n.newer OR (NOT n.met AND e.waived_at IS NULL) THEN
      early := early || e.job_id;
    END IF;
    IF (n.newer AND e.outdated_at IS NULL) OR (NOT n.newer AND e.outdated_by = n.root) THEN
      PERFORM FROM need_edges WHERE job_id = e.job_id AND number = e.number FOR UPDATE SKIP LOCKED;
      IF FOUND THEN
        UPDATE need_edges SET outdated_at = CASE WHEN n.newer THEN now() END, outdated_by = CASE WHEN n.newer THEN n.root END, unrepaired = false
        WHERE job_id = e.job_id AND number = e.number;
        IF NOT n.newer THEN
          cleared := cleared || e.job_id;
        END IF;
      ELSE
        skipped := skipped || e.job_id;
      END IF;
    END IF;
  END LOOP;
  IF cleared <> '{}' THEN -- those steps may meet needs again
    INSERT INTO need_checks (upstream, starts_at, doubtful) SELECT schedule, starts_at, true FROM period_runs
    WHERE root_id = ANY (ARRAY(SELECT root_id FROM need_steps WHERE job_id = ANY (cleared))) AND kind IS NOT NULL;
  END IF;
  skipped := skipped || ARRAY(SELECT id FROM (SELECT DISTINCT unnest(early) OFFSET 0) AS u(id) WHERE block_for_needs(schema_name, id) IS NULL);
  RETURN ARRAY(SELECT DISTINCT root_id FROM need_steps WHERE job_id = ANY (skipped));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_unrepeated(schema_name text, repeats "${COPPICE_SCHEMA:-coppice}".need_repeats[]) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  left_out record;
  cause need_edges;
BEGIN
  FOR left_out IN
    SELECT s.* FROM unnest(repeats) r CROSS JOIN LATERAL (SELECT * FROM need_steps WHERE root_id = (
        SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind))
      AND r.step IN ('', name) AND released_at IS NOT NULL OFFSET 0) s ORDER BY s.released_at
  LOOP
    UPDATE need_edges SET unrepaired = true WHERE job_id = left_out.job_id AND number = ANY (ARRAY(SELECT number FROM need_edges
      WHERE job_id = left_out.job_id AND outdated_at IS NOT NULL AND need <> -1 FOR UPDATE SKIP LOCKED)); -- -1: the work was optional
    CONTINUE WHEN FOUND;
    SELECT o.* INTO cause FROM need_edges e CROSS JOIN LATERAL outdated_need(schema_name, (
      SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind)), e.step) o
    WHERE e.job_id = left_out.job_id AND e.used_at IS NOT NULL AND o.job_id IS NOT NULL LIMIT 1;
    CONTINUE WHEN NOT FOUND;
    cause.job_id := left_out.job_id;
    cause.number := (SELECT least(min(number), 0) - 1 FROM need_edges WHERE job_id = left_out.job_id); -- a releaser counts upward
    cause.need := -2;
    cause.own := false;
    cause.waived_at := NULL;
    cause.waived_by := NULL;
    cause.waived_why := NULL;
    INSERT INTO need_edges SELECT cause.* ON CONFLICT DO NOTHING;
    INSERT INTO need_checks (root_id, doubtful) VALUES (left_out.root_id, true); -- the cause may be ending
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
