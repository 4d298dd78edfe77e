-- Keeps the cost of unblocking a step linear in its number of dependencies, whatever the statistics of the tables.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 116; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock(schema_name text, ids bigint[], parents bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  woken text[];
  skipped bigint[];
  sender text := coalesce(current_setting('coppice.sender', true), ''); -- which wakes its own workers for the given jobs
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
      SELECT j.id, k.remaining, j.fanned_out, (j.meta ->> 'coppice.open_ms')::bigint AS open_ms, CASE
        WHEN k.remaining IS NOT NULL OR coalesce((SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' OR closing IS NOT NULL FROM jobs WHERE id = j.parent_id),
          (SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' FROM dead_jobs WHERE id = j.parent_id), true) THEN 'wait'
        WHEN j.fanned_out THEN 'start'
        WHEN strpos(j.meta::text, '"coppice.if":') > 0 AND j.pending + j.dead = 0 AND conditions_hold(schema_name, j.parent_id, j.meta) IS NOT TRUE
          THEN CASE WHEN NOT conditions_hold(schema_name, j.parent_id, j.meta) THEN 'skip' ELSE 'evaluate' END
        WHEN strpos(j.meta::text, '"coppice.needs":') > 0 AND j.meta ->> 'coppice.needs' IS NOT NULL AND (j.seal_by > '2210-01-01Z' OR j.waits_for IS NOT NULL)
          AND current_setting('coppice.releasing', true) IS DISTINCT FROM 'on' THEN 'wait' -- for release_needs
        WHEN (SELECT bool_or(reads_inputs IS NULL) FROM workers) AND EXISTS (SELECT FROM workers w
          WHERE w.reads_inputs IS NULL AND j.queue = ANY (w.queues) AND j.kind = ANY (w.kinds || w.finalizes)) THEN 'upgrade'
        ELSE 'start' END AS next
      FROM unnest(ids) AS u(id) CROSS JOIN LATERAL (
        SELECT *, strpos(meta::text, '"coppice.fanned_out":"' || id || '"') > 0 AS fanned_out FROM jobs WHERE id = u.id OFFSET 0) j
      LEFT JOIN LATERAL (SELECT a.key AS remaining FROM ( -- in an order that is unrelated to the one in which they end
          SELECT key FROM json_array_elements_text((j.meta ->> 'coppice.after')::json) AS a(key) ORDER BY hashtext(key) OFFSET 0) a
        WHERE CASE WHEN (SELECT true FROM results WHERE parent_id = j.parent_id AND child_key >= a.key AND child_key <= a.key
          ORDER BY child_key LIMIT 1) IS NULL THEN coalesce( -- with AND, the planner might search all three tables for every key
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 AND parent_id = root_id FROM dead_jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            (SELECT j.fanned_out OR strpos(j.meta::text, '"coppice.optional":') > 0) -- a subquery reads the metadata only once
            AND (SELECT true FROM jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE END
        LIMIT 1) k ON true
      WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND closing IS NULL
    ), waiting AS (
      UPDATE jobs j SET waits_for = CASE d.next WHEN 'evaluate' THEN (j.meta ->> 'coppice.if')::json ->> 0 ELSE d.remaining END,
        age_from = CASE WHEN d.next = 'evaluate' AND j.seal_by > '2210-01-01Z' THEN statement_timestamp() ELSE j.age_from END,
        seal_by = CASE WHEN d.next IN ('upgrade', 'evaluate') THEN '2210-01-01Z' ELSE greatest(j.seal_by, '2250-01-01Z') END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next <> 'start'
    ), started AS (
      UPDATE jobs j SET waits_for = NULL, claim_seq = j.claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(j.run_at, now()),
        round = CASE WHEN d.open_ms IS NOT NULL OR j.pending + j.dead > 0 THEN j.round ELSE 0 END, sealed = coalesce(d.open_ms, 0) = 0,
        meta = CASE WHEN d.fanned_out THEN replace(j.meta::text, '"coppice.open_ms":"0",', '')::json ELSE j.meta END,
        seal_by = statement_timestamp() + nullif(d.open_ms, 0) * interval '1 millisecond',
        state = CASE WHEN d.open_ms > 0 OR j.pending > 0 OR j.on_dead <> 'proceed' AND j.dead > j.tolerate_count
            AND (j.dead::float8 / greatest(j.completed + j.cancelled + j.removed + j.dead, 1))::real > j.tolerate_ratio THEN 'waiting'
          WHEN j.run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next = 'start' AND (j.closing IS NULL) IS TRUE
      RETURNING j.id, j.root_id, j.parent_id, j.meta, j.pending, j.queue, j.state
    ), used AS ( -- the dependent may leave no history
      UPDATE results SET used = true WHERE ctid = ANY (ARRAY(
        SELECT (SELECT ctid FROM results WHERE parent_id = s.parent_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1)
        FROM (SELECT * FROM started j WHERE coalesce( -- after a retry, which is audited, dead_jobs_tree is slow to search
            (SELECT true FROM audit WHERE root_id = j.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = j.root_id LIMIT 1)) OFFSET 0) s,
          json_array_elements_text((s.meta ->> 'coppice.after')::json) AS a(key))) AND used IS NULL
    ) SELECT array_agg(id) FILTER (WHERE pending > 0), array_agg(DISTINCT queue) FILTER (WHERE state <> 'waiting'),
      (SELECT array_agg(id) FROM decided WHERE next = 'skip') INTO parents, woken, skipped FROM started;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as _wake, which only its owner may call
    EXIT WHEN parents IS NULL AND skipped IS NULL;
    sender := '';
    ids := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c);
    IF skipped IS NOT NULL THEN
      ids := ids || skip_steps(schema_name, skipped);
    END IF;
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".release_needs(schema_name text, roots bigint[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_hashjoin = off SET enable_mergejoin = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  released bigint[] := ARRAY(SELECT job_id FROM need_steps WHERE root_id = ANY (doubtful) AND released_at IS NOT NULL);
  steps bigint[];
  unwanted bigint[]; -- those whose conditions are not known to be true
BEGIN
  steps := ARRAY(SELECT j.id FROM (
      SELECT job_id, root_id FROM need_steps WHERE root_id = ANY (roots) AND released_at IS NULL AND resolved ORDER BY job_id + 0 OFFSET 0) s
    CROSS JOIN LATERAL (SELECT id FROM jobs step WHERE id = s.job_id AND (closing IS NULL AND NOT EXISTS (
        SELECT FROM json_array_elements_text((meta ->> 'coppice.after')::json) AS a(key) WHERE CASE WHEN (SELECT true FROM results
          WHERE parent_id = s.root_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1) IS NULL THEN coalesce( -- as in unblock
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 FROM dead_jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            (SELECT strpos(step.meta::text, '"coppice.optional":') > 0) AND (SELECT true FROM jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE END)) IS TRUE
      FOR NO KEY UPDATE) j WHERE (SELECT closing IS NULL FROM jobs WHERE id = s.root_id));
  unwanted := ARRAY(SELECT id FROM (SELECT id, parent_id, meta, pending, dead FROM jobs) j WHERE id = ANY (steps)
    AND CASE WHEN strpos(meta::text, '"coppice.if":') > 0 AND pending + dead = 0 THEN conditions_hold(schema_name, parent_id, meta) IS NOT TRUE END);
  IF unwanted <> '{}' THEN
    PERFORM unblock(schema_name, unwanted, '{}');
    steps := ARRAY(SELECT unnest(steps) EXCEPT SELECT unnest(unwanted) ORDER BY 1);
  END IF;
  UPDATE need_steps SET waiting_since = NULL, timeout_at = NULL
  WHERE root_id = ANY (roots) AND waiting_since IS NOT NULL AND job_id NOT IN (SELECT unnest(steps));
  PERFORM FROM (SELECT DISTINCT upstream, starts_at, position, kind FROM (
      SELECT * FROM need_edges WHERE job_id = ANY (steps || released) OFFSET 0) e ORDER BY 1, 2, 3, 4) e
    CROSS JOIN LATERAL (SELECT FROM periods p
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind) FOR SHARE) p;
  IF released <> '{}' THEN
    INSERT INTO need_checks (root_id, doubtful, due_at) SELECT root, true, now() + interval '200 milliseconds'
    FROM unnest(recheck_needs(schema_name, ARRAY(SELECT e FROM need_edges e WHERE job_id = ANY (released)))) AS root;
    INSERT INTO need_checks (root_id) SELECT DISTINCT root_id FROM need_steps WHERE job_id = ANY (released) AND released_at IS NULL;
  END IF;
  WITH decided AS MATERIALIZED ( -- the unmet edge with the shortest timeout; the latest period is the most likely to be unmet
    SELECT u.id, w.* FROM unnest(steps) AS u(id) LEFT JOIN LATERAL (
      SELECT true AS waits, (e).timeout_ms * interval '1 millisecond' AS timeout FROM (
        SELECT e FROM need_edges e WHERE job_id = u.id AND waived_at IS NULL ORDER BY timeout_ms, number DESC OFFSET 0) ordered
      WHERE NOT (need_state(schema_name, e)).met LIMIT 1) w ON true
  ), changed AS (
    UPDATE need_steps s SET released_at = CASE WHEN d.waits IS NULL THEN clock_timestamp() END,
      waiting_since = CASE WHEN d.waits THEN coalesce(s.waiting_since, now()) END, timeout_at = coalesce(s.waiting_since, now()) + d.timeout
    FROM decided d WHERE s.job_id = ANY (ARRAY[d.id])
      AND (d.waits IS NULL OR s.waiting_since IS NULL OR s.timeout_at IS DISTINCT FROM s.waiting_since + d.timeout)
  ) SELECT array_agg(id) INTO steps FROM decided WHERE waits IS NULL;
  IF steps IS NULL THEN
    RETURN;
  END IF;
  UPDATE need_edges e SET outdated_at = NULL, outdated_by = NULL,
    (used_root, used_at) = (SELECT n.root, n.ended FROM need_state(schema_name, e) n
      WHERE n.met OR (n.ended IS NOT NULL AND (outdated_need(schema_name, n.root, e.step)).job_id IS NOT NULL)) -- a waiver lets it use that work
  WHERE job_id = ANY (steps);
  setting := set_config('coppice.releasing', 'on', true);
  PERFORM unblock(schema_name, steps, '{}');
  setting := set_config('coppice.releasing', '', true);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
