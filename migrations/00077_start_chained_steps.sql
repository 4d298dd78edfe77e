-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 77; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock_after(schema_name text, parents bigint[], keys text[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  sender text := coalesce(current_setting('coppice.sender', true), '');
  ids bigint[];
  locations tid[]; -- of the steps of chains; the calling statement's snapshot keeps them from being reused
  woken text[];
BEGIN
  IF doubtful <> '{}' THEN
    doubtful := nullif(ARRAY(SELECT u.parent FROM unnest(doubtful) AS u(parent) WHERE (
      SELECT true FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 LIMIT 1)), '{}');
  END IF;
  SELECT array_agg(c.id), array_agg(c.ctid) FILTER (WHERE doubtful IS NULL AND c.has_one_dependency
    AND (SELECT bool_or(reads_inputs IS NULL) FROM workers) IS NOT TRUE
    AND (SELECT closing IS NULL AND (sealed OR seal_by < '2200-01-01Z') FROM jobs WHERE id = u.parent)
    AND coalesce((SELECT true FROM audit WHERE root_id = c.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = c.root_id LIMIT 1)) IS NULL)
  INTO ids, locations FROM unnest(parents, keys) AS u(parent, key) CROSS JOIN LATERAL (
    SELECT id, ctid, root_id, waits_for IS NULL AND strpos(meta ->> 'coppice.after', ',') = 0 AS has_one_dependency
    FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = u.key
      AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c;
  IF locations IS NOT NULL THEN
    WITH started AS (
      UPDATE jobs SET claim_seq = claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(run_at, now()), round = 0,
        sealed = true, seal_by = NULL, state = CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      WHERE ctid = ANY (locations) AND (NOT sealed AND closing IS NULL AND pending + dead = 0 AND strpos(meta::text, '"coppice.open_ms"') = 0) IS TRUE
      RETURNING id, queue
    ) SELECT ARRAY(SELECT unnest(ids) EXCEPT SELECT id FROM started), ARRAY(SELECT DISTINCT queue FROM started) INTO ids, woken;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as in unblock
  END IF;
  IF ids <> '{}' OR doubtful <> '{}' THEN
    PERFORM unblock(schema_name, ids, doubtful);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
