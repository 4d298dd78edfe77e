-- Unblocks or cancels a job in the statement that ends its dependency (docs/internals/dependencies.md). Triggers apply the
-- rule, so that it holds for the programs of every release.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 36; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- Says how a child has left, for a row of results without an outcome. In doubt, it was cancelled.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".child_outcome(schema_name text, parent bigint, child bigint, has_result boolean) RETURNS text
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN coalesce(CASE WHEN has_result THEN 'completed' END,
    (SELECT CASE WHEN skipped THEN 'skipped' ELSE state END FROM history WHERE id = child LIMIT 1),
    (SELECT 'completed' FROM jobs WHERE id = parent AND cancelled + removed = 0),
    (SELECT 'completed' FROM dead_jobs WHERE id = parent AND cancelled + removed = 0), 'cancelled');
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- Lists the blocked children of a parent that can never run, each with a dependency that it lacks. The siblings with the given
-- keys and kinds count as missing too, and the blocked dead letters in restored as live. It reads the parent's part of jobs_blocked
-- once, and takes no locks.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".unmet_dependents(schema_name text, parent bigint, keys text[], kinds text[], restored bigint[])
RETURNS TABLE (job bigint, job_kind text, lacks text) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  dependents jsonb; -- by the key of the dependency
BEGIN
  SELECT jsonb_object_agg(e.key, e.list) INTO dependents FROM (
    SELECT k.key, jsonb_agg(jsonb_build_array(id, child_key, kind, meta ->> 'coppice.on_missing')) AS list
    FROM (SELECT id, child_key, kind, meta FROM jobs
      WHERE coalesce(parent_id, 0) = parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1
      UNION ALL SELECT id, child_key, kind, meta FROM dead_jobs WHERE id = ANY (restored)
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

-- First marks as cancelled the children of the given parents that lack a dependency. Then unblocks those of the given jobs whose
-- dependencies have all left, with their descendants, and has the others watch one that remains. The caller has locked all
-- their parents, so that two last dependencies cannot miss each other. The jobs themselves are locked out of order, and so
-- the wait ends before a deadlock would.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock(schema_name text, ids bigint[], parents bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  woken text[];
BEGIN
  IF parents <> '{}' THEN
    WITH marked AS (
      UPDATE jobs j SET closing = 'cancelled', closing_by = NULL,
        closing_why = format('job %s cannot run without its dependency %s, which left without completing', j.id, to_json(d.lacks))
      FROM (SELECT DISTINCT u.parent FROM unnest(parents) AS u(parent) WHERE coalesce(
        (SELECT cancelled + removed > 0 AND closing IS NULL FROM jobs WHERE id = u.parent), true)) p,
        unmet_dependents(schema_name, p.parent, NULL, NULL, NULL) d
      WHERE j.id = ANY (ARRAY[d.job]) RETURNING j.root_id, j.id, j.queue, j.closing_why
    ) INSERT INTO audit (root_id, job_id, action, queue, actor, reason) SELECT root_id, id, 'cancel', queue, 'coppice', closing_why FROM marked;
  END IF;
  WHILE ids <> '{}' LOOP
    WITH decided AS MATERIALIZED (
      SELECT j.id, k.remaining, (j.meta ->> 'coppice.open_ms')::bigint AS open_ms, CASE
        WHEN k.remaining IS NOT NULL OR coalesce((SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' OR closing IS NOT NULL FROM jobs WHERE id = j.parent_id),
          (SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' FROM dead_jobs WHERE id = j.parent_id), true) THEN 'wait'
        WHEN (SELECT bool_or(reads_inputs IS NULL) FROM workers) AND EXISTS (SELECT FROM workers w
          WHERE w.reads_inputs IS NULL AND j.queue = ANY (w.queues) AND j.kind = ANY (w.kinds || w.finalizes)) THEN 'upgrade'
        ELSE 'start' END AS next
      FROM unnest(ids) AS u(id) CROSS JOIN LATERAL (SELECT * FROM jobs WHERE id = u.id OFFSET 0) j
      CROSS JOIN LATERAL (SELECT max(a.key COLLATE "C") AS remaining FROM json_array_elements_text((j.meta ->> 'coppice.after')::json) AS a(key)
        WHERE (SELECT true FROM results WHERE parent_id = j.parent_id AND child_key >= a.key AND child_key <= a.key
          ORDER BY child_key LIMIT 1) IS NULL) k
      WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND closing IS NULL
    ), waiting AS (
      UPDATE jobs j SET waits_for = d.remaining,
        seal_by = CASE d.next WHEN 'upgrade' THEN '2210-01-01Z' ELSE greatest(j.seal_by, '2250-01-01Z') END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next <> 'start'
    ), started AS (
      UPDATE jobs j SET waits_for = NULL, claim_seq = j.claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(j.run_at, now()),
        round = (d.open_ms IS NOT NULL OR j.pending + j.dead > 0)::integer, sealed = coalesce(d.open_ms, 0) = 0,
        seal_by = statement_timestamp() + nullif(d.open_ms, 0) * interval '1 millisecond',
        state = CASE WHEN d.open_ms > 0 OR j.pending > 0 OR j.on_dead <> 'proceed' AND j.dead > j.tolerate_count
            AND (j.dead::float8 / greatest(j.completed + j.cancelled + j.removed + j.dead, 1))::real > j.tolerate_ratio THEN 'waiting'
          WHEN j.run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next = 'start' AND (j.closing IS NULL) IS TRUE
      RETURNING j.id, j.root_id, j.parent_id, j.meta, j.pending, j.queue, j.state
    ), used AS ( -- the dependent may leave no history
      UPDATE results SET used = true WHERE ctid = ANY (ARRAY(
        SELECT (SELECT ctid FROM results WHERE parent_id = s.parent_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1)
        FROM (SELECT * FROM started j WHERE (SELECT true FROM dead_jobs WHERE root_id = j.root_id LIMIT 1) OFFSET 0) s,
          json_array_elements_text((s.meta ->> 'coppice.after')::json) AS a(key))) AND used IS NULL
    ) SELECT array_agg(id) FILTER (WHERE pending > 0), array_agg(DISTINCT queue) FILTER (WHERE state <> 'waiting') INTO parents, woken FROM started;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN strpos(queue, chr(9)) > 0 THEN queue || chr(9) ELSE queue END) FROM unnest(woken) AS queue; -- as _wake, which only its owner may call
    EXIT WHEN parents IS NULL;
    ids := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c);
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- Calls unblock for the jobs that watch the given children, and for the parents of those that may not have completed.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock_after(schema_name text, parents bigint[], keys text[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  ids bigint[];
BEGIN
  ids := ARRAY(SELECT c.id FROM unnest(parents, keys) AS u(parent, key) CROSS JOIN LATERAL (
    SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = u.key
      AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c);
  doubtful := ARRAY(SELECT u.parent FROM unnest(doubtful) AS u(parent) WHERE (
    SELECT true FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 LIMIT 1));
  IF ids <> '{}' OR doubtful <> '{}' THEN
    PERFORM unblock(schema_name, ids, doubtful);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- A child with a key gets a row in results however it leaves. A restored job may have missed that, and a seal would run a blocked one.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_dependencies() RETURNS trigger LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  ids bigint[];
  parents bigint[];
  keys text[];
BEGIN
  IF TG_TABLE_NAME = 'results' THEN
    SELECT array_agg(parent_id), array_agg(child_key),
      array_agg(DISTINCT parent_id) FILTER (WHERE value IS NULL AND coalesce(outcome, 'cancelled') = 'cancelled')
    INTO ids, keys, parents FROM changed WHERE child_key IS NOT NULL;
    IF ids IS NOT NULL AND TG_TABLE_SCHEMA <> '$user' THEN -- which no search_path can hold
      EXECUTE format('SELECT %I.unblock_after($1, $2, $3, $4)', TG_TABLE_SCHEMA) USING TG_TABLE_SCHEMA::text, ids, keys, parents;
    END IF;
  ELSIF TG_TABLE_NAME = 'dead_jobs' THEN
    SELECT array_agg(id), array_agg(DISTINCT parent_id) INTO ids, parents FROM changed WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z';
    IF ids IS NOT NULL THEN
      EXECUTE format('SELECT %I.unblock($1, $2, $3)', TG_TABLE_SCHEMA) USING TG_TABLE_SCHEMA::text, ids, parents;
    END IF;
  ELSE
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('job %s cannot be sealed: it waits for its dependencies', OLD.id);
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- They run with the caller's privileges.
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".child_outcome TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".unmet_dependents TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock_after TO PUBLIC;

SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".dead_jobs, "${COPPICE_SCHEMA:-coppice}".results IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '200ms';
CREATE TRIGGER dependent_sealed AFTER UPDATE OF sealed ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NOT OLD.sealed AND OLD.seal_by > '2200-01-01Z' AND isfinite(OLD.seal_by) AND NEW.sealed AND NEW.claim_seq = OLD.claim_seq)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_dependencies();
CREATE TRIGGER restored_dependent AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_dependencies();
CREATE TRIGGER dependency_left AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".results REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_dependencies();
