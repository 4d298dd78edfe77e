-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 67; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".unmet_dependents(schema_name text, parent bigint, keys text[], kinds text[], restored bigint[])
RETURNS TABLE (job bigint, job_kind text, lacks text) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  dependents jsonb; -- by the key of the dependency
BEGIN
  SELECT jsonb_object_agg(e.key, e.list) INTO dependents FROM (
    SELECT k.key, jsonb_agg(j.dependent) AS list
    FROM (SELECT jsonb_build_array(id, child_key, kind, meta ->> 'coppice.on_missing') AS dependent, meta FROM (
      SELECT id, child_key, kind, meta FROM jobs
      WHERE coalesce(parent_id, 0) = parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1
      UNION ALL SELECT id, child_key, kind, meta FROM dead_jobs WHERE id = ANY (restored)) blocked
      OFFSET 0 -- or the metadata would be parsed again for each dependency
    ) j, json_array_elements_text((meta ->> 'coppice.after')::json) AS k(key) GROUP BY k.key) e;
  RETURN QUERY WITH RECURSIVE missing (id, key, kind, cause) AS (
    SELECT NULL::bigint, m.key COLLATE "C", m.kind COLLATE "C", NULL::text COLLATE "C" FROM (
      SELECT * FROM unnest(keys, kinds)
      UNION ALL
      SELECT k.key, r.kind FROM jsonb_object_keys(dependents) AS k(key)
      CROSS JOIN LATERAL (SELECT * FROM results WHERE parent_id = parent AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) r
      WHERE coalesce(r.outcome, child_outcome(schema_name, parent, r.child_id, r.value IS NOT NULL)) = 'cancelled') m(key, kind)
    UNION
    SELECT (d ->> 0)::bigint, d ->> 1, d ->> 2, m.key FROM missing m, jsonb_array_elements(dependents -> m.key) AS d
    WHERE d ->> 3 IS DISTINCT FROM 'proceed' OR m.kind = 'coppice.signal'
  ) SELECT id, min(kind), min(cause) FROM missing WHERE id IS NOT NULL GROUP BY id;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".live_dependencies(schema_name text, step bigint) RETURNS TABLE (job bigint, later boolean) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY WITH RECURSIVE needed AS (
    SELECT id AS dependent, id, parent_id FROM jobs
    WHERE id = ANY (ARRAY(SELECT unnest(job_path(schema_name, step)))) AND (NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z') IS TRUE
    UNION
    SELECT n.dependent, d.* FROM needed n,
      json_array_elements_text((SELECT meta ->> 'coppice.after' FROM jobs WHERE id = n.id)::json) AS k(key) CROSS JOIN LATERAL (
      SELECT id, parent_id FROM jobs
      WHERE parent_id = n.parent_id AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) d
  ) SELECT id, id > dependent FROM needed WHERE id <> dependent;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
