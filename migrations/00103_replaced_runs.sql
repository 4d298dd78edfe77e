-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 103; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".record_periods() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  t record;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    EXECUTE format('DELETE FROM %I.period_changes WHERE xact = $1', TG_TABLE_SCHEMA) USING NEW.xact;
    RETURN NULL;
  ELSIF NOT EXISTS (SELECT FROM period_changes WHERE (xact, root_id, job_id, event) = (NEW.xact, NEW.root_id, NEW.job_id, NEW.event)) THEN
    RETURN NULL;
  END IF;
  FOR t IN
    WITH taken AS (DELETE FROM period_changes c WHERE xact = NEW.xact RETURNING root_id, event, c)
    SELECT r.run, g.changes
    FROM (SELECT root_id, array_agg(c ORDER BY event <> 'started', event = 'left') AS changes FROM taken GROUP BY root_id) g
    CROSS JOIN LATERAL (SELECT run, run.* FROM period_runs run WHERE root_id = g.root_id OFFSET 0) r
    ORDER BY r.schedule, r.starts_at, r.position, r.kind,
      (g.changes[1]).event <> 'started', r.root_id -- a run that is cancelled for its replacement does not make its period missing
  LOOP
    PERFORM _record_run(t.run, t.changes);
  END LOOP;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
