-- Orders and marks the work around a retried optional step, and lets a kept key supersede a dead letter.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 110; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._block_restored_dependents(root bigint, step text) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  WITH RECURSIVE below AS (
    SELECT id, ARRAY[id] AS path, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN root AND root AND CASE
      WHEN sealed AND closing IS NULL AND state <> 'running' AND strpos(meta::text, '"coppice.after":') > 0
      THEN (meta ->> 'coppice.after')::jsonb ? step END
    UNION ALL
    SELECT c.id, b.path || c.id, c.pending, c.age_from FROM below b CROSS JOIN LATERAL (
      SELECT id, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN b.id AND b.id
        AND (sealed AND closing IS NULL AND state <> 'running' AND coalesce(meta::text, '') !~ '"coppice[.]open_ms":"[1-9]') IS TRUE OFFSET 0) c
    WHERE b.pending > 0
  ) UPDATE jobs SET state = 'waiting', sealed = false, seal_by = '2250-01-01Z', round = greatest(round, 1),
    waits_for = CASE WHEN parent_id = root THEN step END,
    meta = CASE WHEN round = 0 OR strpos(meta::text, '"coppice.open_ms":') > 0 THEN coalesce(meta, '{}')
      WHEN strpos(meta::text, ':') > 0 THEN ('{"coppice.open_ms":"0",' || substr(meta::text, strpos(meta::text, '{') + 1))::json
      ELSE '{"coppice.open_ms":"0"}' END
  WHERE id = ANY (ARRAY(SELECT DISTINCT unnest(path) FROM below WHERE age_from = statement_timestamp()));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._block_restored_dependents FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".early_steps_in_history(schema_name text, root bigint) RETURNS TABLE (step text, lacked text, lacked_id bigint) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  IF (SELECT bool_or(strpos(meta::text, '"coppice.optional":') > 0) FROM (
      SELECT meta FROM history WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000) h) IS NOT TRUE THEN
    RETURN;
  END IF;
  RETURN QUERY WITH RECURSIVE copies AS (
    SELECT id, child_key, meta, h AS source FROM history h WHERE root_id = root AND parent_id BETWEEN root AND root AND state = 'completed'
    UNION ALL SELECT c.id, c.child_key, c.meta, o.h FROM copies c CROSS JOIN LATERAL (
      SELECT h FROM history h WHERE id = substring((c.source).meta ->> 'coppice.reused_from' FROM '^[0-9]{1,18}$')::bigint LIMIT 1) o
    WHERE (o.h).id < (c.source).id
  ), steps AS MATERIALIZED (
    SELECT id, child_key, meta, (source).skipped, (source).actor, (source).result, (source).age_from, (source).finished_at,
      least((source).started_at, (SELECT min(started_at) FROM (SELECT started_at FROM history WHERE (source).round > 0
        AND root_id = (source).root_id AND parent_id BETWEEN (source).id AND (source).id ORDER BY parent_id, id LIMIT 1000) r)) AS started_at
    FROM copies WHERE (source).meta ->> 'coppice.reused_from' IS NULL
  ), optional AS MATERIALIZED (
    SELECT * FROM steps WHERE NOT skipped AND strpos(meta::text, '"coppice.optional":') > 0
  ) SELECT d.child_key, o.child_key, o.id FROM optional o, steps d
  WHERE d.actor IS NULL AND coalesce(d.started_at, d.finished_at) < o.finished_at
    AND (d.started_at <= o.started_at OR least(d.age_from, d.finished_at) < o.finished_at)
    AND CASE WHEN NOT d.skipped THEN (d.meta ->> 'coppice.after')::jsonb ? o.child_key
      WHEN o.result::text NOT IN ('false', '"false"', 'null', '[]', '{}', '""') THEN (d.meta ->> 'coppice.if')::jsonb ? o.child_key END;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".early_steps_in_history FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  sender text := coalesce(current_setting('coppice.sender', true), '');
  root bigint := coalesce(NEW.root_id, OLD.root_id);
  tolerated integer;
  gone integer;
  run record;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  IF EXISTS (SELECT FROM jobs WHERE id = OLD.id) THEN
    PERFORM _block_restored_dependents(root, OLD.child_key);
  END IF;
  -- A step that is dismissed or deleted cancels neither its dependents nor its root, which counts it as removed for good.
  UPDATE results SET outcome = 'skipped' WHERE parent_id = root AND child_id = OLD.id AND coalesce(outcome, 'cancelled') = 'cancelled';
  gone := FOUND::integer;
  UPDATE dismissed_jobs SET counted_in_round = NULL WHERE id = OLD.id;
  SELECT count(*) INTO tolerated FROM dead_jobs
  WHERE root_id = root AND parent_id BETWEEN root AND root AND strpos(meta::text, '"coppice.optional":') > 0;
  UPDATE dead_jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone)
  WHERE id = root;
  UPDATE jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone),
    stalled_at = CASE WHEN dead > tolerated THEN coalesce(stalled_at, now()) END,
    state = CASE WHEN dead > tolerated AND state <> 'running' THEN 'waiting' ELSE state END
  WHERE id = root RETURNING meta, stalled_at, closing INTO run;
  IF NOT FOUND OR TG_OP = 'DELETE' OR run.closing IS NOT NULL THEN
    RETURN NULL;
  END IF;
  IF run.stalled_at IS NULL THEN -- it counts as a stall that ends at once, so that a later failure is reported too
    PERFORM _fail_tree(schema_name, root, run.meta, 'stalled', NEW.id);
    PERFORM _recover_tree(root, 'completed');
  END IF;
  setting := set_config('coppice.sender', '', true); -- which does not expect a death to start anything
  PERFORM unblock_after(schema_name, ARRAY[root], ARRAY[NEW.child_key], NULL);
  setting := set_config('coppice.sender', sender, true);
  PERFORM finalize_run(schema_name, root);
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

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
        WHERE (SELECT true FROM results WHERE parent_id = j.parent_id AND child_key >= a.key AND child_key <= a.key
          ORDER BY child_key LIMIT 1) IS NULL AND coalesce(
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 AND parent_id = root_id FROM dead_jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            (j.fanned_out OR strpos(j.meta::text, '"coppice.optional":') > 0) AND (SELECT true FROM jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE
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
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  completed boolean;
  did_work boolean; -- it is known not to have skipped itself
  path bigint[];
BEGIN
  IF OLD.state <> 'running' OR OLD.dedup_key IS NULL OR TG_TABLE_SCHEMA = '$user' THEN -- no search_path can hold that name
    RETURN NULL;
  END IF;
  SELECT state = 'completed', NOT skipped INTO completed, did_work FROM history WHERE id = OLD.id AND finished_at IN (now(), statement_timestamp());
  IF NOT FOUND THEN
    completed := OLD.closing IS NULL AND NOT EXISTS (SELECT FROM dead_jobs WHERE id = OLD.id)
      AND (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.root_id) IS NOT TRUE;
    did_work := (SELECT outcome = 'completed' OR value IS NOT NULL FROM results WHERE parent_id = OLD.parent_id AND child_id = OLD.id);
  END IF;
  IF completed THEN
    IF OLD.parent_id IS NOT NULL THEN
      WITH RECURSIVE above (id, parent_id, parent_round) AS (
        SELECT OLD.id, OLD.parent_id, OLD.parent_round
        UNION ALL SELECT j.* FROM above a CROSS JOIN LATERAL (SELECT id, parent_id, parent_round FROM jobs WHERE id = a.parent_id OFFSET 0) j)
      SELECT array_agg(id) INTO path FROM above HAVING max(parent_round) > 0;
    END IF;
    INSERT INTO kept_keys (dedup_key, job_id, root_id, fan_out_path, expires_at, worked_at)
    VALUES (OLD.dedup_key, OLD.id, OLD.root_id, path, clock_timestamp() + OLD.dedup_ms * interval '1 millisecond',
      CASE WHEN did_work THEN statement_timestamp() END)
    ON CONFLICT (dedup_key)
    DO UPDATE SET job_id = excluded.job_id, root_id = excluded.root_id, fan_out_path = excluded.fan_out_path, expires_at = excluded.expires_at,
      worked_at = excluded.worked_at;
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".block_for_needs(schema_name text, step bigint) RETURNS boolean
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  s record;
  level bigint[] := ARRAY(SELECT id FROM jobs WHERE id = step AND (state <> 'running') IS TRUE);
  ids bigint[] := '{}';
  locked integer;
  begun boolean;
  parents bigint[];
BEGIN
  IF level = '{}' THEN
    RETURN false;
  END IF;
  SELECT * INTO s FROM need_steps WHERE job_id = step FOR UPDATE SKIP LOCKED;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  WHILE level <> '{}' LOOP
    SELECT count(*), array_agg(id) FILTER (WHERE pending > 0), bool_or(state = 'running' OR closing IS NOT NULL
      OR strpos(meta::text, '"coppice.fanned_out":"' || id || '"') > 0
      OR strpos(coalesce(meta::text, ''), '"coppice.after":') = 0 OR (s.released_at IS NOT NULL AND completed + dead + cancelled + removed > 0)
      OR (sealed AND (round > (meta ->> 'coppice.open_ms' IS NOT NULL)::integer
        OR (s.released_at IS NOT NULL AND meta ->> 'coppice.open_ms' <> '0'))))
    INTO locked, parents, begun FROM (SELECT * FROM jobs WHERE id = ANY (level) FOR NO KEY UPDATE SKIP LOCKED) j;
    IF begun THEN
      RETURN false;
    ELSIF locked < cardinality(level) THEN
      RETURN NULL;
    END IF;
    ids := ids || level;
    level := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE root_id = s.root_id AND parent_id BETWEEN u.parent AND u.parent ORDER BY parent_id, id OFFSET 0) c);
  END LOOP;
  WITH blocked AS (
    UPDATE jobs SET state = 'waiting', sealed = false, seal_by = '2250-01-01Z', round = 1, parked = false, claim_seq = claim_seq + 1
    WHERE id = ANY (ids) AND (NOT sealed AND seal_by > '2210-01-01Z') IS NOT TRUE RETURNING queue, group_key, limit_key, root_id, tree_limit
  ) INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
  SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM blocked
  WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue;
  UPDATE need_steps SET released_at = NULL, resolved = false WHERE job_id = step;
  RETURN true;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._early_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS TABLE (job_id bigint, name text, lacked text, reused boolean)
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  IF run.rerun_of IS NULL AND (SELECT true FROM audit WHERE root_id = run.root_id LIMIT 1) IS NULL THEN -- a retry is audited
    RETURN;
  END IF;
  RETURN QUERY WITH steps AS MATERIALIZED (
    SELECT s.*, h.* FROM period_steps s LEFT JOIN LATERAL (SELECT meta, result, age_from FROM history WHERE id = s.job_id LIMIT 1) h ON true
    WHERE s.root_id = run.root_id AND s.state IN ('completed', 'skipped')
  ), optional AS MATERIALIZED (
    SELECT * FROM steps s WHERE state = 'completed'
      AND (strpos(meta::text, '"coppice.optional":') > 0 OR s.name IN (SELECT unnest(dead_dependencies || dead_conditions) FROM steps))
  ) SELECT d.job_id, d.name, o.name, d.reused AND o.reused FROM optional o, steps d
  WHERE NOT d.by_operator AND coalesce(d.started_at, d.ended_at) < o.ended_at
    -- A start is the time of its transaction, so it alone does not prove the order. Nor does an end without history, which is that of the commit.
    AND (d.started_at <= o.started_at
      OR least(d.age_from, d.ended_at) < CASE WHEN o.meta IS NULL AND NOT o.by_operator THEN o.started_at ELSE o.ended_at END)
    AND CASE WHEN d.state = 'completed' THEN o.name = ANY (d.dead_dependencies) OR (d.meta ->> 'coppice.after')::jsonb ? o.name
      WHEN o.has_result AND coalesce(o.result::text, '') NOT IN ('false', '"false"', 'null', '[]', '{}', '""')
      THEN o.name = ANY (d.dead_conditions) OR (d.meta ->> 'coppice.if')::jsonb ? o.name END;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._early_steps FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_early_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  early record;
  accepted need_edges;
BEGIN
  FOR early IN SELECT * FROM _early_steps(run) LOOP
    CONTINUE WHEN EXISTS (SELECT FROM need_edges WHERE job_id = early.job_id AND (need = -1 AND step = early.lacked) IS TRUE);
    INSERT INTO need_steps AS s (job_id, root_id, name, declared, released_at, resolved) VALUES (early.job_id, run.root_id, early.name, '[]', now(), true)
    ON CONFLICT (job_id) DO UPDATE SET released_at = now(), resolved = true WHERE s.released_at IS NULL;
    IF FOUND THEN -- a skipped step has used none of its declared needs
      DELETE FROM need_edges WHERE job_id = early.job_id;
    END IF;
    SELECT e.* INTO accepted FROM need_steps s CROSS JOIN LATERAL (SELECT * FROM need_edges WHERE job_id = s.job_id OFFSET 0) e
    WHERE early.reused AND s.root_id = run.rerun_of AND s.name = early.name AND e.need = -1 AND e.step = early.lacked AND e.outdated_at IS NULL;
    INSERT INTO need_edges (job_id, number, need, upstream, step, kind, starts_at, position, value, tick, outdated_at, waived_at, waived_by, waived_why)
    SELECT early.job_id, coalesce(max(number) + 1, 0), -1, run.schedule, early.lacked, run.kind, run.starts_at, run.position, run.value, run.tick,
      CASE WHEN accepted.waived_at IS NULL THEN now() END, accepted.waived_at, accepted.waived_by, accepted.waived_why
    FROM need_edges WHERE job_id = early.job_id;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id AND NOT has_needs;
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_dependents(root bigint, step text) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  UPDATE period_steps s SET
    dead_dependencies = CASE WHEN d.in_after THEN array_remove(s.dead_dependencies, step) || step ELSE s.dead_dependencies END,
    dead_conditions = CASE WHEN d.in_if THEN array_remove(s.dead_conditions, step) || step ELSE s.dead_conditions END
  FROM (SELECT p.job_id, (j.meta ->> 'coppice.after')::jsonb ? step AS in_after, (j.meta ->> 'coppice.if')::jsonb ? step AS in_if
    FROM period_steps p CROSS JOIN LATERAL (SELECT meta FROM jobs WHERE id = p.job_id UNION ALL SELECT meta FROM history WHERE id = p.job_id LIMIT 1) j
    WHERE p.root_id = root OFFSET 0) d
  WHERE s.root_id = root AND s.job_id = d.job_id AND (d.in_after OR d.in_if);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_dependents FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_step(run "${COPPICE_SCHEMA:-coppice}".period_runs, job bigint, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  j record;
  source period_steps;
BEGIN
  SELECT * INTO j FROM (
    SELECT 'pending' AS state, false AS by_operator, NULL::timestamptz AS started_at, NULL::timestamptz AS ended_at,
      pending + completed + dead + cancelled + removed AS children, dead, NULL::bigint AS copy_of, false AS has_result FROM jobs WHERE id = job
    UNION ALL SELECT 'dead', false, started_at, failed_at, pending + completed + dead + cancelled + removed, dead, NULL, false
    FROM dead_jobs WHERE id = job
    UNION ALL SELECT CASE WHEN skipped THEN 'skipped' WHEN state = 'cancelled' AND starts_with(error, 'dismissed: ') THEN 'dismissed' ELSE state END,
      state = 'completed' AND actor IS NOT NULL AND (skipped OR kind <> 'coppice.signal'), started_at, finished_at,
      pending + completed + dead + cancelled + removed, dead,
      substring(meta::text FROM '[{,] *"coppice[.]reused_from": *"([0-9]{1,18})"')::bigint, result IS NOT NULL
    FROM history WHERE id = job
    UNION ALL SELECT _outcome_without_history(run.root_id, job, change.left_as), change.by_operator IS TRUE, change.started_at,
      CASE WHEN change.left_as IS NOT NULL THEN statement_timestamp() END, coalesce(change.children, 0), coalesce(change.dead, 0), NULL,
      (SELECT value IS NOT NULL FROM results WHERE parent_id = run.root_id AND child_id = job)
    WHERE change.left_as IS DISTINCT FROM 'dead' -- deleting a dead letter does not change how the step ended
  ) found_in LIMIT 1;
  IF j.state IS NULL THEN
    UPDATE period_steps SET state = 'ended' WHERE root_id = run.root_id AND job_id = job AND state IN ('pending', 'stalled');
    RETURN;
  ELSIF j.copy_of IS NOT NULL THEN
    SELECT * INTO source FROM period_steps WHERE root_id = run.rerun_of AND job_id = j.copy_of AND state = j.state;
    IF FOUND AND j.state = 'completed' AND NOT j.has_result THEN -- the copy may be of a job that had expired
      j.has_result := coalesce(source.has_result, NOT EXISTS (SELECT FROM history WHERE id = j.copy_of));
      j.children := greatest(j.children, source.children);
    END IF;
  ELSIF j.children > 0 AND j.state <> 'pending' THEN -- its own start is only that of its roll-up
    j.started_at := least(j.started_at, (SELECT min(started_at) FROM (
      SELECT started_at FROM history WHERE root_id = run.root_id AND parent_id BETWEEN job AND job ORDER BY parent_id, id LIMIT 8) c));
  END IF;
  UPDATE period_steps SET state = j.state, by_operator = j.by_operator, reused = j.copy_of IS NOT NULL, children = j.children,
    failed_children = j.dead, started_at = coalesce(source.started_at, j.started_at), ended_at = coalesce(source.ended_at, j.ended_at),
    has_result = j.has_result, dependencies = coalesce(dependencies, source.dependencies),
    dead_dependencies = coalesce(source.dead_dependencies, dead_dependencies), dead_conditions = coalesce(source.dead_conditions, dead_conditions)
  WHERE root_id = run.root_id AND job_id = job;
  IF j.state = 'dead' THEN
    PERFORM _record_dependents(run.root_id, child_key) FROM dead_jobs WHERE id = job AND strpos(meta::text, '"coppice.optional":') > 0;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  root bigint := run.root_id;
  j record;
BEGIN
  SELECT * INTO j FROM (
    SELECT CASE WHEN (closing IS NOT NULL AND run.state = 'stalled') OR (SELECT true FROM jobs
        WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1) THEN 'stalled' ELSE 'running' END AS state,
      NULL::timestamptz AS ended_at, false AS partial FROM jobs WHERE id = root
    UNION ALL SELECT 'dead', failed_at, false FROM dead_jobs WHERE id = root
    UNION ALL SELECT state, finished_at, dead + cancelled + removed > 0 FROM history WHERE id = root
    UNION ALL SELECT _outcome_without_history(root, root, change.left_as), statement_timestamp(), change.partial WHERE change.left_as <> 'dead'
  ) found_in LIMIT 1;
  IF FOUND THEN
    run.partial := j.state = 'completed' AND (run.partial OR j.partial OR run.dismissed
      OR (SELECT true FROM dead_jobs WHERE root_id = root LIMIT 1)
      OR (SELECT bool_or(failed_children > 0) FROM period_steps WHERE root_id = root)) IS TRUE;
    run.state := j.state;
    run.ended_at := j.ended_at;
  ELSIF run.state IN ('running', 'stalled') THEN -- it left while no trigger followed it
    run.state := 'ended';
  ELSE
    run.partial := run.state = 'completed' AND (run.partial OR run.dismissed);
  END IF;
  IF run.state = 'completed' AND run.kind IS NULL THEN -- without a period, its steps cannot be outdated
    run.partial := run.partial OR EXISTS (SELECT FROM _early_steps(run));
  END IF;
  run.undo_failed := run.state IN ('dead', 'cancelled') AND coalesce((SELECT f.undoes AND NOT f.retried
    AND (SELECT completed FROM failure_jobs WHERE job_id = f.job_id) IS NOT TRUE AND (SELECT true FROM jobs WHERE id = f.job_id) IS NULL
    FROM failures f WHERE f.root_id = root), run.undo_failed);
  RETURN run;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- The first lock outlasts an autovacuum, without blocking writers.
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".kept_keys, "${COPPICE_SCHEMA:-coppice}".period_steps IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '150ms';
-- When the job completed. It is NULL if the job skipped itself, or may have.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".kept_keys ADD COLUMN worked_at timestamptz;
-- Those of a step's dependencies and conditions that are optional, and have died at some time.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_steps ADD COLUMN dead_dependencies text[], ADD COLUMN dead_conditions text[];
