-- A blocked step keeps its place in its group, and can be replaced.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 57; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".job_path(schema_name text, job bigint) RETURNS bigint[]
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN ARRAY(WITH RECURSIVE up AS (
    SELECT id, parent_id FROM jobs WHERE id = job
    UNION ALL SELECT p.* FROM up CROSS JOIN LATERAL (SELECT id, parent_id FROM jobs WHERE id = up.parent_id OFFSET 0) p
  ) SELECT id FROM up ORDER BY id);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".job_path TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".live_dependencies(schema_name text, step bigint) RETURNS TABLE (job bigint, later boolean) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY WITH RECURSIVE needed AS (
    SELECT id AS dependent, id, parent_id, meta ->> 'coppice.after' AS keys FROM jobs
    WHERE id = ANY (ARRAY(SELECT unnest(job_path(schema_name, step)))) AND (NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z') IS TRUE
    UNION
    SELECT n.dependent, d.* FROM needed n, json_array_elements_text(n.keys::json) AS k(key) CROSS JOIN LATERAL (
      SELECT id, parent_id, meta ->> 'coppice.after' FROM jobs
      WHERE parent_id = n.parent_id AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) d
  ) SELECT id, id > dependent FROM needed WHERE id <> dependent;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".live_dependencies TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".next_in_group(schema_name text, blocked bigint) RETURNS bigint
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  most CONSTANT integer := 32; -- of the step's own tree: a claim calls this function for every job that it examines
  step record;
  behind bigint[];
  older boolean;
  step_path bigint[];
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
  ELSIF older OR cardinality(behind) > most OR EXISTS (SELECT FROM live_dependencies(schema_name, blocked) WHERE later) THEN
    RETURN behind[1];
  END IF;
  step_path := job_path(schema_name, blocked);
  FOREACH job IN ARRAY behind LOOP
    path := job_path(schema_name, job);
    IF path < step_path OR path[1] <> step_path[1] THEN
      RETURN job;
    END IF;
  END LOOP;
  RETURN blocked;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".next_in_group TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._holder(key text, OUT id bigint, OUT replaceable boolean)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
-- +goose ENVSUB OFF
$$ BEGIN
  SELECT j.id, (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE INTO id, replaceable
  FROM jobs j WHERE j.dedup_key = key COLLATE "C";
  IF FOUND AND current_setting('synchronous_standby_names') <> '' THEN
    IF has_function_privilege(coalesce(to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text, boolean)'),
      to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text)')), 'EXECUTE')
    THEN
      PERFORM pg_catalog.pg_logical_emit_message(true, 'coppice', ''::text);
    END IF;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._replace(holder bigint, job "${COPPICE_SCHEMA:-coppice}".jobs) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
-- +goose ENVSUB OFF
$$ DECLARE
  held record;
  kept text[] := '{coppice.schedule,coppice.scheduled_at,coppice.schedule_cause}';
BEGIN
  PERFORM FROM jobs WHERE id = ANY (ARRAY(WITH RECURSIVE above (id) AS (
    SELECT holder UNION ALL SELECT j.parent_id FROM above a
    CROSS JOIN LATERAL (SELECT parent_id, sealed, seal_by FROM jobs WHERE id = a.id OFFSET 0) j
    WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z'
  ) SELECT id FROM above WHERE id <> holder)) ORDER BY id FOR UPDATE;
  SELECT j.group_key, j.limit_key, j.root_id, j.tree_limit, j.tree_level, j.parent_id, j.meta, j.sealed INTO held FROM jobs j
  WHERE j.id = holder AND (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  IF held.parent_id IS NOT NULL THEN
    job.tree_limit := held.tree_limit;
    job.tree_level := held.tree_level;
    job.limit_key := CASE WHEN held.tree_limit IS NULL THEN nullif(job.limit_key, ' ') ELSE coalesce(job.limit_key, ' ') END;
    kept := '{coppice.subject,coppice.origin,coppice.share,coppice.after}'::text[]
      || CASE WHEN NOT held.sealed THEN '{coppice.on_missing}'::text[] END;
  END IF;
  IF held.meta::text ~ array_to_string(kept, '|') THEN
    job.meta := (SELECT jsonb_strip_nulls(jsonb_object_agg(k, held.meta -> k)) FROM unnest(kept) k) || coalesce(job.meta::jsonb, '{}');
  END IF;
  UPDATE jobs j SET state = CASE WHEN j.state = 'waiting' THEN j.state WHEN job.run_at > now() THEN 'scheduled' ELSE 'ready' END, run_at = job.run_at,
    kind = job.kind, args = job.args, queue = job.queue, priority = job.priority, max_attempts = job.max_attempts,
    timeout_ms = job.timeout_ms, max_age_ms = job.max_age_ms, backoff_base_ms = job.backoff_base_ms, backoff_cap_ms = job.backoff_cap_ms,
    backoff_factor = job.backoff_factor, backoff_jitter = job.backoff_jitter, tags = job.tags, meta = job.meta, keep_ms = job.keep_ms,
    on_dead = job.on_dead, on_lost = job.on_lost, tolerate_count = job.tolerate_count, tolerate_ratio = job.tolerate_ratio,
    group_key = job.group_key, limit_key = job.limit_key, tree_limit = job.tree_limit, tree_level = job.tree_level,
    deadline_at = job.deadline_at, claim_seq = j.claim_seq + 1, attempt = 0, lost = 0, snoozes = 0, restores = 0,
    age_from = statement_timestamp(), parked = false, progress = NULL, checkpoint = NULL, steps = NULL, circuit = NULL
  WHERE j.id = holder;
  IF held.group_key IS NOT NULL OR held.limit_key IS NOT NULL THEN
    INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
    VALUES (job.queue, ARRAY[held.group_key], ARRAY[held.limit_key], CASE WHEN held.tree_limit IS NOT NULL THEN ARRAY[held.root_id] END);
  END IF;
  RETURN true;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
