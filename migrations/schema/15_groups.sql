-- Keeps the place of a blocked step in its group (docs/internals/dependencies.md, Order in a group). The functions take no locks.

-- Returns the ids from a job's highest live ancestor down to the job, using jobs_pkey. Paths sort in the order of the tree.
CREATE FUNCTION coppice.job_path(schema_name text, job bigint) RETURNS bigint[]
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN ARRAY(WITH RECURSIVE up AS (
    SELECT id, parent_id FROM jobs WHERE id = job
    UNION ALL SELECT p.* FROM up CROSS JOIN LATERAL (SELECT id, parent_id FROM jobs WHERE id = up.parent_id OFFSET 0) p
  ) SELECT id FROM up ORDER BY id);
END $$;
GRANT EXECUTE ON FUNCTION coppice.job_path TO PUBLIC;

-- Lists the live jobs that a step or one of its ancestors depends on, directly or not, and whether each comes after the step in
-- the tree. It uses jobs_pkey and jobs_child.
CREATE FUNCTION coppice.live_dependencies(schema_name text, step bigint) RETURNS TABLE (job bigint, later boolean) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY WITH RECURSIVE needed AS (
    SELECT id AS dependent, id, parent_id FROM jobs
    WHERE id = ANY (ARRAY(SELECT unnest(job_path(schema_name, step)))) AND blocked_on IS NOT NULL
    UNION
    SELECT n.dependent, d.* FROM needed n,
      json_array_elements_text((SELECT meta ->> 'coppice.after' FROM jobs WHERE id = n.id)::json) AS k(key) CROSS JOIN LATERAL (
      SELECT id, parent_id FROM jobs
      WHERE parent_id = n.parent_id AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) d
  ) SELECT id, id > dependent FROM needed WHERE id <> dependent;
END $$;
GRANT EXECUTE ON FUNCTION coppice.live_dependencies TO PUBLIC;

-- Reports whether a blocked job can start only after needs that have not been met: its own, or those of an ancestor or a dependency.
-- It uses jobs_pkey and jobs_child.
CREATE FUNCTION coppice.is_behind_needs(schema_name text, step bigint) RETURNS boolean
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN EXISTS (SELECT FROM (SELECT unnest(job_path(schema_name, step)) UNION ALL SELECT job FROM live_dependencies(schema_name, step)) AS u(job)
    WHERE (SELECT blocked_on = 'dependencies' AND strpos(meta::text, '"coppice.needs":') > 0 FROM jobs WHERE id = u.job));
END $$;
REVOKE ALL ON FUNCTION coppice.is_behind_needs FROM PUBLIC;
GRANT EXECUTE ON FUNCTION coppice.is_behind_needs TO PUBLIC;

-- Returns the job that goes next in a group in which a blocked step is first. That is the step itself, unless it might be waiting
-- for a job behind it. It uses jobs_tree, and jobs_group_trees, in which failure jobs count as the oldest tree.
-- A step that is behind needs may be waiting for any tree, so it keeps no place, and the next blocked step counts instead (jobs_group_blocked).
CREATE FUNCTION coppice.next_in_group(schema_name text, blocked bigint) RETURNS bigint
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  most CONSTANT integer := 32; -- of the step's own tree: a claim calls this function for every job that it examines
  most_earlier CONSTANT integer := 256;
  step record;
  head record;
  behind bigint[];
  older boolean;
  last_path bigint[]; -- of the step, or of the last job in the tree that it depends on
  path bigint[];
  job bigint;
BEGIN
  SELECT root_id, group_key, strpos(meta::text, '"coppice.schedule":') > 0 AS scheduled INTO step FROM jobs WHERE id = blocked;
  IF step.scheduled AND is_behind_needs(schema_name, blocked) THEN
    SELECT root_id, id INTO head FROM jobs WHERE group_key = step.group_key AND state <> 'waiting'
    ORDER BY CASE WHEN state = 'running' THEN 0 ELSE id END LIMIT 1;
    SELECT id INTO job FROM (SELECT id FROM jobs
      WHERE group_key = step.group_key AND blocked_on IS NOT NULL AND strpos(meta::text, '"coppice.open_ms"') = 0
        AND (root_id, id) > (step.root_id, blocked) AND (root_id, id) < (head.root_id, head.id) ORDER BY root_id, id LIMIT most) later
    WHERE id < head.id AND NOT is_behind_needs(schema_name, id) LIMIT 1;
    RETURN CASE WHEN FOUND THEN next_in_group(schema_name, job) ELSE head.id END;
  END IF;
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
GRANT EXECUTE ON FUNCTION coppice.next_in_group TO PUBLIC;
