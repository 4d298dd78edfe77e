-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 60; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".next_in_group(schema_name text, blocked bigint) RETURNS bigint
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  most CONSTANT integer := 32; -- of the step's own tree: a claim calls this function for every job that it examines
  most_earlier CONSTANT integer := 256;
  step record;
  behind bigint[];
  older boolean;
  last_path bigint[]; -- of the step, or of the last job in the tree that it depends on
  path bigint[];
  job bigint;
BEGIN
  SELECT root_id, group_key INTO step FROM jobs WHERE id = blocked;
  SELECT array_agg(id ORDER BY tree, id), min(tree) < step.root_id INTO behind, older FROM (
    SELECT id, CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END AS tree FROM jobs
    WHERE group_key = step.group_key AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE
      AND CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END <= step.root_id
    ORDER BY 2, 1 LIMIT most + 1) j;
  IF behind IS NULL THEN
    RETURN blocked;
  ELSIF older THEN -- which is also true if the step's own tree is a failure job
    SELECT id INTO job FROM jobs
    WHERE group_key = step.group_key AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE
      AND CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END < step.root_id AND root_id <> step.root_id
    ORDER BY CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END, id LIMIT 1;
    IF FOUND THEN
      RETURN job;
    END IF;
  END IF;
  SELECT greatest(job_path(schema_name, blocked), max(job_path(schema_name, d.job))) INTO last_path
  FROM live_dependencies(schema_name, blocked) d WHERE d.later;
  IF cardinality(behind) > most THEN -- search the branches that may pass instead
    RETURN (WITH RECURSIVE earlier AS (
      SELECT c.* FROM generate_series(2, cardinality(last_path)) AS depth CROSS JOIN LATERAL (
        SELECT id, group_key, state, pending FROM jobs WHERE root_id = step.root_id AND parent_id >= last_path[depth - 1]
          AND (parent_id, id) < (last_path[depth - 1], last_path[depth] + (depth = cardinality(last_path))::integer) OFFSET 0) c
      UNION ALL
      SELECT c.* FROM earlier p CROSS JOIN LATERAL (
        SELECT id, group_key, state, pending FROM jobs WHERE root_id = step.root_id AND parent_id = p.id OFFSET 0) c WHERE p.pending > 0
    ) SELECT CASE WHEN count(*) > most_earlier THEN behind[1]
        ELSE coalesce(min(id) FILTER (WHERE group_key = step.group_key AND state <> 'waiting'), blocked) END
      FROM (SELECT * FROM earlier LIMIT most_earlier + 1) e);
  END IF;
  FOREACH job IN ARRAY behind LOOP
    path := job_path(schema_name, job);
    IF path[:cardinality(last_path)] <= last_path OR path[1] <> last_path[1] THEN
      RETURN job;
    END IF;
  END LOOP;
  RETURN blocked;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
