-- Steps that need the steps of other runs (docs/internals/needs.md). functions/needs.sql explains the functions.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 96; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- named_value is the period param of a run that has no period, because its other params differ.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_runs ADD COLUMN has_needs boolean NOT NULL DEFAULT false, ADD COLUMN named_value text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules ADD COLUMN has_needs boolean NOT NULL DEFAULT false;

-- The steps that have needs. They are deleted with their run.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".need_steps (
  job_id        bigint  NOT NULL,
  root_id       bigint  NOT NULL,
  waiting_since timestamptz,                    -- set while it is live, and waits for nothing but an unmet need
  timeout_at    timestamptz,
  released_at   timestamptz,
  resolved      boolean NOT NULL DEFAULT false, -- its edges are up to date
  resolved_for  text COLLATE "C",               -- the value of its period then
  name          text COLLATE "C" NOT NULL,      -- its key, or else its kind
  declared      text    NOT NULL,               -- its needs, as in its metadata
  CONSTRAINT need_steps_pkey PRIMARY KEY (job_id)
);
CREATE INDEX need_steps_run ON "${COPPICE_SCHEMA:-coppice}".need_steps (root_id);
CREATE INDEX need_steps_waiting ON "${COPPICE_SCHEMA:-coppice}".need_steps (root_id) WHERE waiting_since IS NOT NULL;
CREATE INDEX need_steps_timeout ON "${COPPICE_SCHEMA:-coppice}".need_steps (timeout_at) WHERE timeout_at IS NOT NULL;

-- One row for each need of a step and each period that it covers. A need without a period has one row, with a problem.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".need_edges (
  job_id      bigint  NOT NULL,
  number      integer NOT NULL,
  need        integer NOT NULL,               -- its index among the declared needs
  starts_at   timestamptz,
  tick        timestamptz,
  timeout_ms  bigint,
  used_root   bigint,                         -- the tree that met the need when the step was released
  used_at     timestamptz,                    -- when it had done so
  outdated_at timestamptz,                    -- it counts only while the step is released
  outdated_by bigint,                         -- the tree that ran the needed step again
  waived_at   timestamptz,
  position    integer,
  own         boolean NOT NULL DEFAULT false, -- upstream is the step's own schedule
  upstream    text COLLATE "C" NOT NULL,
  step        text COLLATE "C" NOT NULL,      -- empty: the whole run
  kind        text COLLATE "C",
  value       text COLLATE "C",
  problem     text,
  waived_by   text,
  waived_why  text,
  CONSTRAINT need_edges_pkey PRIMARY KEY (job_id, number)
);
CREATE INDEX need_edges_upstream ON "${COPPICE_SCHEMA:-coppice}".need_edges (upstream, starts_at, step);
CREATE INDEX need_edges_outdated ON "${COPPICE_SCHEMA:-coppice}".need_edges (job_id) WHERE outdated_at IS NOT NULL;

-- The steps that a bulk operation is still going to repeat. They meet no need.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".need_repeats (
  bulk_id   bigint      NOT NULL,
  starts_at timestamptz NOT NULL,
  position  integer     NOT NULL,
  schedule  text COLLATE "C" NOT NULL,
  kind      text COLLATE "C" NOT NULL,
  step      text COLLATE "C" NOT NULL, -- empty: all steps
  CONSTRAINT need_repeats_pkey PRIMARY KEY (schedule, starts_at, position, kind, step, bulk_id)
);
CREATE INDEX need_repeats_bulk ON "${COPPICE_SCHEMA:-coppice}".need_repeats (bulk_id);

-- What a releaser must examine: a run, or the runs that need a period of upstream. Without a period, its definition has changed.
-- Writers only add rows, so they never wait for each other.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".need_checks (
  due_at    timestamptz NOT NULL DEFAULT now(),
  id        uuid        NOT NULL DEFAULT gen_random_uuid(),
  root_id   bigint,
  starts_at timestamptz,
  doubtful  boolean     NOT NULL DEFAULT false, -- released steps may have lost a need
  upstream  text COLLATE "C",
  CONSTRAINT need_checks_pkey PRIMARY KEY (due_at, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000, vacuum_truncate = false);

-- Roles get the privileges that they have on schedule_runs. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.schedule_runs', '"${COPPICE_SCHEMA:-coppice}".schedule_runs', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class r CROSS JOIN LATERAL aclexplode(r.relacl) a JOIN pg_class t ON t.relnamespace = r.relnamespace
    WHERE r.oid = current_setting('coppice.schedule_runs')::regclass AND a.grantee <> t.relowner
      AND t.relname IN ('need_steps', 'need_edges', 'need_repeats', 'need_checks')
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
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
      SELECT j.id, k.remaining, (j.meta ->> 'coppice.open_ms')::bigint AS open_ms, CASE
        WHEN k.remaining IS NOT NULL OR coalesce((SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' OR closing IS NOT NULL FROM jobs WHERE id = j.parent_id),
          (SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' FROM dead_jobs WHERE id = j.parent_id), true) THEN 'wait'
        WHEN strpos(j.meta::text, '"coppice.needs":') > 0 AND j.meta ->> 'coppice.needs' IS NOT NULL AND j.seal_by > '2210-01-01Z'
          AND current_setting('coppice.releasing', true) IS DISTINCT FROM 'on' THEN 'wait' -- for release_needs
        WHEN (SELECT bool_or(reads_inputs IS NULL) FROM workers) AND EXISTS (SELECT FROM workers w
          WHERE w.reads_inputs IS NULL AND j.queue = ANY (w.queues) AND j.kind = ANY (w.kinds || w.finalizes)) THEN 'upgrade'
        ELSE 'start' END AS next
      FROM unnest(ids) AS u(id) CROSS JOIN LATERAL (SELECT * FROM jobs WHERE id = u.id OFFSET 0) j
      LEFT JOIN LATERAL (SELECT a.key AS remaining FROM ( -- in an order that is unrelated to the one in which they end
          SELECT key FROM json_array_elements_text((j.meta ->> 'coppice.after')::json) AS a(key) ORDER BY hashtext(key) OFFSET 0) a
        WHERE (SELECT true FROM results WHERE parent_id = j.parent_id AND child_key >= a.key AND child_key <= a.key
          ORDER BY child_key LIMIT 1) IS NULL LIMIT 1) k ON true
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
        FROM (SELECT * FROM started j WHERE coalesce( -- after a retry, which is audited, dead_jobs_tree is slow to search
            (SELECT true FROM audit WHERE root_id = j.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = j.root_id LIMIT 1)) OFFSET 0) s,
          json_array_elements_text((s.meta ->> 'coppice.after')::json) AS a(key))) AND used IS NULL
    ) SELECT array_agg(id) FILTER (WHERE pending > 0), array_agg(DISTINCT queue) FILTER (WHERE state <> 'waiting') INTO parents, woken FROM started;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as _wake, which only its owner may call
    EXIT WHEN parents IS NULL;
    sender := '';
    ids := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c);
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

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
      WHERE ctid = ANY (locations) AND (NOT sealed AND closing IS NULL AND pending + dead = 0 AND strpos(meta::text, '"coppice.open_ms"') = 0
        AND strpos(meta::text, '"coppice.needs":') = 0) IS TRUE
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

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".need_state(
  schema_name text, e "${COPPICE_SCHEMA:-coppice}".need_edges, OUT met boolean, OUT root bigint, OUT ended timestamptz, OUT newer boolean
) STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  outcome text;
BEGIN
  SELECT p.root_id, p.state INTO root, outcome FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind);
  IF root IS NOT NULL AND e.step <> '' THEN
    SELECT bool_and(s.state IN ('completed', 'skipped')), max(s.ended_at), bool_or(CASE
      WHEN s.reused THEN false
      WHEN e.used_at IS NULL THEN s.state = 'completed'
      WHEN s.state IN ('pending', 'stalled') THEN true
      ELSE s.ended_at > e.used_at AND (s.state = 'completed' OR (s.state <> 'skipped' AND s.started_at IS NOT NULL)) END)
    INTO met, ended, newer FROM period_steps s WHERE s.root_id = root AND s.name = e.step;
  END IF;
  IF met IS NULL AND root IS NOT NULL THEN
    IF e.step = '' OR (SELECT count(*) FROM period_steps WHERE root_id = root) >= 1000 THEN
      met := outcome = 'completed';
      ended := (SELECT ended_at FROM period_runs WHERE root_id = root);
      newer := CASE WHEN e.used_at IS NULL THEN met ELSE coalesce(ended > e.used_at, true) END;
    ELSIF e.own THEN -- a new step has no predecessor
      met := e.step = (SELECT name FROM need_steps WHERE job_id = e.job_id);
    END IF;
  END IF;
  IF e.own AND met IS NOT TRUE AND e.kind IS NOT NULL THEN -- nor has the first period whose outcome is known
    met := coalesce(outcome = 'ended', (SELECT true FROM periods p
      WHERE p.schedule = e.upstream AND (p.starts_at, p.position) < (e.starts_at, e.position) AND p.kind = e.kind LIMIT 1) IS NULL);
  END IF;
  IF met THEN
    met := NOT EXISTS (SELECT FROM need_repeats r WHERE (r.schedule, r.starts_at, r.position, r.kind) = (e.upstream, e.starts_at, e.position, e.kind)
      AND (e.step IN ('', r.step) OR r.step = ''));
  END IF;
  met := met IS TRUE;
  newer := newer IS TRUE AND (e.waived_at IS NULL OR e.used_root IS DISTINCT FROM root); -- an operator may have accepted this run
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".need_state TO PUBLIC;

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
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".block_for_needs TO PUBLIC;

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
        UPDATE need_edges SET outdated_at = CASE WHEN n.newer THEN now() END, outdated_by = CASE WHEN n.newer THEN n.root END
        WHERE job_id = e.job_id AND number = e.number;
      ELSE
        skipped := skipped || e.job_id;
      END IF;
    END IF;
  END LOOP;
  skipped := skipped || ARRAY(SELECT id FROM (SELECT DISTINCT unnest(early) OFFSET 0) AS u(id) WHERE block_for_needs(schema_name, id) IS NULL);
  RETURN ARRAY(SELECT DISTINCT root_id FROM need_steps WHERE job_id = ANY (skipped));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".recheck_needs TO PUBLIC;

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
BEGIN
  steps := ARRAY(SELECT j.id FROM (
      SELECT job_id, root_id FROM need_steps WHERE root_id = ANY (roots) AND released_at IS NULL AND resolved ORDER BY job_id + 0 OFFSET 0) s
    CROSS JOIN LATERAL (SELECT id FROM jobs WHERE id = s.job_id AND (closing IS NULL AND NOT EXISTS (
        SELECT FROM json_array_elements_text((meta ->> 'coppice.after')::json) AS a(key) WHERE (SELECT true FROM results
          WHERE parent_id = s.root_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1) IS NULL)) IS TRUE
      FOR NO KEY UPDATE) j WHERE (SELECT closing IS NULL FROM jobs WHERE id = s.root_id));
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
    (used_root, used_at) = (SELECT n.root, n.ended FROM need_state(schema_name, e) n WHERE n.met) WHERE job_id = ANY (steps);
  setting := set_config('coppice.releasing', 'on', true);
  PERFORM unblock(schema_name, steps, '{}');
  setting := set_config('coppice.releasing', '', true);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".release_needs TO PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_need_steps(schema_name text, root bigint, source bigint) RETURNS boolean
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  step record;
  before need_steps;
BEGIN
  FOR step IN
    SELECT id, coalesce(child_key, kind) AS name, meta ->> 'coppice.needs' AS declared, blocked,
      row_number() OVER (PARTITION BY coalesce(child_key, kind) ORDER BY id) AS nth
    FROM (
      SELECT id, child_key, kind, meta, NOT sealed AND seal_by > '2210-01-01Z' AS blocked FROM jobs
      WHERE root_id = root AND parent_id BETWEEN root AND root
      UNION ALL SELECT id, child_key, kind, meta, false FROM history WHERE root_id = root AND parent_id BETWEEN root AND root AND source IS NOT NULL
    ) j WHERE CASE WHEN strpos(meta::text, '"coppice.needs":') > 0 THEN meta ->> 'coppice.needs' IS NOT NULL END
  LOOP
    before := NULL;
    IF NOT step.blocked THEN
      SELECT * INTO before FROM need_steps WHERE root_id = source AND name = step.name ORDER BY job_id + 0 OFFSET step.nth - 1 LIMIT 1;
    END IF;
    INSERT INTO need_steps (job_id, root_id, name, declared, released_at, resolved, resolved_for)
    VALUES (step.id, root, step.name, step.declared, before.released_at, before.released_at IS NOT NULL, before.resolved_for) ON CONFLICT DO NOTHING;
    CONTINUE WHEN NOT FOUND OR step.blocked;
    CONTINUE WHEN block_for_needs(schema_name, step.id) OR before.released_at IS NULL;
    INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', step.id)) copy
    WHERE e.job_id = before.job_id;
  END LOOP;
  RETURN FOUND;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_need_steps FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._follow_needs(run "${COPPICE_SCHEMA:-coppice}".period_runs, was text, previous bigint, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text := (current_schemas(false))[2];
  change period_changes;
  started boolean := false;
  retried boolean := false;
  changed bigint[] := '{}';
  names text[];
  edges need_edges[];
BEGIN
  FOREACH change IN ARRAY changes LOOP
    started := started OR change.event = 'started';
    retried := retried OR change.event = 'retried';
    changed := changed || change.job_id;
  END LOOP;
  IF run.has_needs THEN
    UPDATE need_steps SET waiting_since = NULL, timeout_at = NULL WHERE job_id = ANY (ARRAY(SELECT job_id FROM need_steps s
      WHERE job_id = ANY (changed) AND waiting_since IS NOT NULL AND (SELECT true FROM jobs WHERE id = s.job_id) IS NULL FOR UPDATE SKIP LOCKED));
    PERFORM block_for_needs(schema_name, job_id) FROM need_steps WHERE root_id = run.root_id AND (started OR retried);
  ELSIF started AND _add_need_steps(schema_name, run.root_id, coalesce(run.rerun_of, previous)) THEN
    run.has_needs := true;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END IF;
  IF run.has_needs THEN
    INSERT INTO need_checks (root_id, doubtful) VALUES (run.root_id, started OR retried);
  END IF;
  IF started AND previous IS NULL AND run.kind IS NOT NULL THEN -- a releaser that is adding edges could not lock a new period
    INSERT INTO need_checks (upstream, starts_at) SELECT run.schedule, run.starts_at
    WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0) AND EXISTS (SELECT FROM period_steps WHERE root_id = run.root_id AND state <> 'pending');
  END IF;
  IF NOT EXISTS (SELECT FROM need_edges WHERE upstream = run.schedule AND starts_at = run.starts_at) THEN
    RETURN;
  ELSIF started OR retried OR run.state <> was THEN
    edges := ARRAY(SELECT e FROM need_edges e WHERE upstream = run.schedule AND starts_at = run.starts_at AND position = run.position
      AND (started OR retried OR previous IS DISTINCT FROM run.root_id OR step NOT IN (
        SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id <> ALL (changed) EXCEPT
        SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id = ANY (changed))));
  ELSE
    names := ARRAY(SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id = ANY (changed));
    edges := ARRAY(SELECT e FROM need_edges e
      WHERE upstream = run.schedule AND starts_at = run.starts_at AND step = ANY (names) AND position = run.position);
  END IF;
  IF edges <> '{}' THEN
    PERFORM _examine_edges(schema_name, edges, started OR retried);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._follow_needs FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._examine_edges(schema_name text, edges "${COPPICE_SCHEMA:-coppice}".need_edges[], withdrawn boolean) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  WITH found_steps AS MATERIALIZED (
    SELECT e, s.* FROM unnest(edges) e CROSS JOIN LATERAL (
      SELECT root_id, released_at IS NOT NULL AS released FROM need_steps WHERE job_id = e.job_id OFFSET 0) s
  ), noted AS (
    INSERT INTO need_checks (root_id, doubtful) SELECT root_id, withdrawn OR bool_or(released) FROM found_steps GROUP BY root_id
  ) SELECT array_agg(e) INTO edges FROM found_steps WHERE released;
  IF edges IS NOT NULL THEN
    PERFORM recheck_needs(schema_name, edges);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._examine_edges FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_TABLE_NAME = 'schedules' THEN
    INSERT INTO need_checks (upstream) SELECT coalesce(NEW.name, OLD.name) WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0);
  ELSIF TG_TABLE_NAME = 'need_repeats' THEN
    INSERT INTO need_checks (upstream, starts_at, doubtful) SELECT DISTINCT schedule, starts_at, TG_OP = 'INSERT' FROM changed;
    IF TG_OP = 'INSERT' THEN
      PERFORM _examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM (SELECT DISTINCT schedule, starts_at FROM changed) r CROSS JOIN LATERAL (
        SELECT e FROM need_edges e WHERE upstream = r.schedule AND starts_at = r.starts_at AND (SELECT true FROM jobs WHERE id = e.job_id) OFFSET 0) x), true);
    END IF;
  ELSIF TG_TABLE_NAME = 'period_runs' THEN
    WITH steps AS (DELETE FROM need_steps WHERE root_id = OLD.root_id RETURNING job_id)
    DELETE FROM need_edges WHERE job_id = ANY (ARRAY(SELECT job_id FROM steps));
    INSERT INTO need_checks (root_id) SELECT id FROM jobs WHERE id = OLD.root_id;
  ELSE
    PERFORM _examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM need_edges e WHERE job_id = NEW.id), true);
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".wake_releasers() RETURNS trigger LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  name bytea := convert_to(TG_TABLE_SCHEMA, 'UTF8');
BEGIN
  PERFORM pg_notify(CASE WHEN length(name) <= 49 THEN 'coppice_needs:' || TG_TABLE_SCHEMA
    ELSE 'coppice_needs#' || left(encode(sha256(name), 'hex'), 48) END, '');
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".wake_releasers FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  root bigint := run.root_id;
  was period_runs;
  change period_changes;
  of_root period_changes;
  takes_over boolean := false;
  why text;
  previous bigint;
BEGIN
  SELECT p.root_id INTO previous FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) FOR UPDATE;
  SELECT * INTO was FROM period_runs WHERE root_id = root FOR UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  run := was;
  FOREACH change IN ARRAY changes LOOP
    takes_over := takes_over OR change.event IN ('started', 'retried');
    run.operator_completed := run.operator_completed OR change.by_operator;
    IF change.event = 'started' THEN -- a rerun copies the jobs that an operator has decided about
      PERFORM _add_steps(run);
      SELECT run.dismissed OR bool_or(state = 'cancelled' AND starts_with(error, 'dismissed: ')) IS TRUE,
        run.operator_completed OR bool_or(state = 'completed' AND actor IS NOT NULL AND NOT skipped AND kind <> 'coppice.signal') IS TRUE
      INTO run.dismissed, run.operator_completed FROM history WHERE root_id = root AND parent_id IS NOT NULL AND run.rerun_of IS NOT NULL;
    END IF;
    IF change.event IN ('started', 'decided') THEN -- a dismissal outlasts its evidence, unless an operator removes that
      run.dismissed := (SELECT true FROM dismissed_jobs WHERE root_id = root LIMIT 1) IS TRUE OR (run.dismissed
        AND (SELECT bool_or(at >= now() AND action IN ('undismiss', 'delete')) FROM audit WHERE root_id = root) IS NOT TRUE);
    END IF;
    IF change.job_id <> root THEN
      PERFORM _record_step(run, change.job_id, change);
    ELSIF change.event = 'left' THEN
      of_root := change;
    END IF;
  END LOOP;
  run := _read_run(run, of_root);
  IF 'stalled' IN (was.state, run.state) THEN
    WITH RECURSIVE stalled AS (
      (SELECT id, parent_id FROM jobs WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1000)
      UNION SELECT p.* FROM stalled c CROSS JOIN LATERAL (SELECT id, parent_id FROM jobs WHERE id = c.parent_id OFFSET 0) p
    ) UPDATE period_steps SET state = CASE state WHEN 'pending' THEN 'stalled' ELSE 'pending' END
    WHERE root_id = root AND state = CASE WHEN job_id IN (SELECT id FROM stalled) THEN 'pending' ELSE 'stalled' END;
  END IF;
  IF run.state = 'dead' AND (SELECT true FROM dead_jobs WHERE id = root) IS NULL THEN
    why := 'deleted';
  END IF;
  IF run IS DISTINCT FROM was THEN
    UPDATE period_runs SET state = run.state, ended_at = run.ended_at, partial = run.partial, dismissed = run.dismissed,
      operator_completed = run.operator_completed, undo_failed = run.undo_failed WHERE root_id = root;
  END IF;
  IF run.kind IS NOT NULL AND (takes_over OR run.state <> was.state OR why IS NOT NULL) THEN
    INSERT INTO periods AS p (schedule, starts_at, position, kind, value, tick, state, reason, root_id, expected)
    SELECT name, run.starts_at, run.position, run.kind, run.value, run.tick, run.state, why, root,
      run.kind <> 'tick' AND run.kind = _period_kind(params) FROM schedules WHERE name = run.schedule
    ON CONFLICT ON CONSTRAINT periods_pkey DO UPDATE SET state = run.state, reason = why, root_id = root, changed_at = now(),
      tick = CASE WHEN run.cause IN ('tick', 'backfill') THEN run.tick ELSE p.tick END
    WHERE takes_over OR p.root_id = root OR (run.state = 'completed' AND p.state IN ('stalled', 'dead', 'cancelled'));
    IF FOUND AND previous <> root THEN
      UPDATE period_runs SET due_at = DEFAULT WHERE root_id = previous;
    END IF;
  END IF;
  PERFORM _follow_needs(run, was.state, previous, changes);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  root bigint := coalesce(OLD.root_id, NEW.root_id);
  job bigint;
  j record;
  what text := 'changed';
  outcome text;
  completing boolean := TG_TABLE_NAME = 'dead_jobs' AND (current_setting('coppice.completing', true) = 'true') IS TRUE;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_OP = 'INSERT' THEN
    j := NEW;
  ELSE
    j := OLD;
  END IF;
  IF NOT EXISTS (SELECT FROM period_runs WHERE root_id = root) THEN
    INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, what FROM failure_jobs WHERE job_id = j.id AND undoes
    ON CONFLICT DO NOTHING;
    IF strpos(j.meta::text, '"coppice.needs":') > 0 THEN -- its schedule is gone, so it would wait forever
      INSERT INTO need_checks (root_id) SELECT root_id FROM jobs WHERE id = j.id;
    END IF;
    RETURN NULL;
  END IF;
  job := coalesce((SELECT job_id FROM period_steps WHERE root_id = root AND job_id = j.id), root);
  IF TG_TABLE_NAME = 'dismissed_jobs' THEN
    what := 'decided';
  ELSIF TG_OP = 'UPDATE' THEN
    what := CASE WHEN NEW.dead < OLD.dead AND NEW.pending > OLD.pending THEN 'retried' ELSE what END;
  ELSIF TG_TABLE_NAME = 'jobs' THEN
    outcome := CASE WHEN (j.state = 'running' OR j.kind = 'coppice.signal') AND (j.closing IS NULL OR j.round > 0)
      THEN 'completed' ELSE 'cancelled' END;
  ELSIF EXISTS (SELECT FROM jobs WHERE id = j.id) THEN
    what := 'retried';
  ELSE
    what := CASE WHEN completing THEN 'completed' ELSE what END;
    outcome := CASE WHEN completing THEN 'completed' ELSE 'dead' END;
  END IF;
  IF outcome IS NOT NULL AND job = j.id THEN
    INSERT INTO period_changes (root_id, job_id, event, by_operator, left_as, started_at, children, dead, partial)
    VALUES (root, job, 'left', completing, outcome, j.started_at, j.pending + j.completed + j.dead + j.cancelled + j.removed, j.dead,
      j.dead + j.cancelled + j.removed > 0)
    ON CONFLICT ON CONSTRAINT period_changes_pkey DO UPDATE SET left_as = outcome, by_operator = completing;
    RETURN NULL;
  END IF;
  INSERT INTO period_changes (root_id, job_id, event, by_operator) VALUES (root, job, what, completing) ON CONFLICT DO NOTHING;
  IF FOUND AND what = 'retried' AND job = root THEN -- the retry may have reopened a step that had completed
    INSERT INTO period_changes (root_id, job_id, event) SELECT root, s.job_id, what FROM period_steps s
    WHERE s.root_id = root AND s.state IN ('completed', 'skipped') AND (SELECT true FROM jobs WHERE id = s.job_id) ON CONFLICT DO NOTHING;
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_rerun(old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  WITH added AS (
    INSERT INTO period_runs (root_id, rerun_of, schedule, tick, cause, starts_at, position, kind, value, named_value)
    SELECT new_root, old_root, r.schedule, r.tick, r.cause, r.starts_at, r.position, r.kind, r.value, r.named_value FROM period_runs r
    WHERE r.root_id = old_root AND new_root IS NOT NULL ON CONFLICT DO NOTHING RETURNING root_id
  ) INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'started' FROM added ON CONFLICT DO NOTHING;
  IF NOT FOUND THEN
    PERFORM _record_older_rerun(old_root, new_root) FROM jobs WHERE id = new_root AND strpos(meta::text, '"coppice.scheduled_at":') > 0;
    IF (SELECT strpos(meta::text, '"coppice.schedule":') > 0 FROM jobs WHERE id = new_root)
        AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = new_root) AND EXISTS (SELECT FROM jobs
          WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root AND strpos(meta::text, '"coppice.needs":') > 0) THEN
      RAISE object_not_in_prerequisite_state USING MESSAGE = format('tree %s has steps with needs, and its schedule has been deleted', old_root);
    END IF;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

CREATE CONSTRAINT TRIGGER upstream_defined AFTER INSERT OR DELETE OR UPDATE OF cron, params ON "${COPPICE_SCHEMA:-coppice}".schedules INITIALLY DEFERRED FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();

CREATE TRIGGER repeat_planned AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".need_repeats REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();

CREATE TRIGGER repeat_ended AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".need_repeats REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();

CREATE TRIGGER run_forgotten AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".period_runs FOR EACH ROW
  WHEN (OLD.has_needs) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();

CREATE TRIGGER attempt_with_needs AFTER UPDATE OF snoozes, lost ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.state = 'running' AND NEW.state <> 'running' AND strpos(OLD.meta::text, '"coppice.needs":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();

CREATE TRIGGER wake_releasers AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".need_checks FOR EACH ROW EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".wake_releasers();
