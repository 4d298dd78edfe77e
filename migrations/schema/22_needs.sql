-- Keeps a step blocked until the steps that it needs have completed (docs/internals/needs.md). Only release_needs waits for locks.

-- The steps that have needs. A releaser first resolves the needs to periods, in need_edges, and releases the step once all are met. The rows
-- are deleted with their run.
CREATE TABLE coppice.need_steps (
  job_id        bigint NOT NULL, -- The step's job.
  root_id       bigint NOT NULL, -- Its run, in period_runs.
  waiting_since timestamptz, -- Since when it has waited for nothing but an unmet need. NULL: it does not.
  timeout_at    timestamptz, -- When that wait times out. NULL: never.
  released_at   timestamptz, -- When its needs were found to be met. NULL: it may not start.
  resolved      boolean NOT NULL DEFAULT false, -- Its rows in need_edges are up to date.
  resolved_for  text COLLATE "C", -- The value of its run's period when they were written.
  name          text COLLATE "C" NOT NULL, -- Its key, or else its kind.
  declared      text NOT NULL, -- Its needs, as the JSON list in its metadata.
  CONSTRAINT need_steps_pkey PRIMARY KEY (job_id)
);

CREATE INDEX need_steps_run ON coppice.need_steps (root_id);

CREATE INDEX need_steps_waiting ON coppice.need_steps (root_id) WHERE waiting_since IS NOT NULL;

CREATE INDEX need_steps_timeout ON coppice.need_steps (timeout_at) WHERE timeout_at IS NOT NULL;

-- One row for each need of a step and each period that it covers: a daily step that needs an hourly one has 24. upstream, starts_at, position
-- and kind are the key of the needed period, which may have no row yet. A need that resolves to no period has one row, with a problem.
CREATE TABLE coppice.need_edges (
  job_id      bigint NOT NULL, -- The step that has the need, in need_steps.
  number      integer NOT NULL, -- Numbers the step's edges.
  need        integer NOT NULL, -- The index of the need in need_steps.declared. Negative: 0.5.0 stored it for an input that is no need.
  starts_at   timestamptz, -- As in periods.
  tick        timestamptz, -- The tick of the needed period.
  timeout_ms  bigint, -- How long the step waits for this need. NULL: forever.
  used_root   bigint, -- The run that met the need when the step was released.
  used_at     timestamptz, -- When that run had finished the needed work.
  outdated_at timestamptz, -- Since when that work has changed. It counts only while the step is released.
  outdated_by bigint, -- The run that changed it.
  waived_at   timestamptz, -- When an operator waived the need, or accepted the change.
  position    integer, -- As in periods.
  own         boolean NOT NULL DEFAULT false, -- The needed schedule is the step's own.
  upstream    text COLLATE "C" NOT NULL, -- The needed schedule.
  step        text COLLATE "C" NOT NULL, -- The needed step. Empty: the whole run.
  kind        text COLLATE "C", -- As in periods.
  value       text COLLATE "C", -- As in periods.
  problem     text, -- Why the need has no period. NULL: it has one.
  waived_by   text, -- Who waived it.
  waived_why  text, -- The reason that they gave.
  CONSTRAINT need_edges_pkey PRIMARY KEY (job_id, number)
);

CREATE INDEX need_edges_upstream ON coppice.need_edges (upstream, starts_at, step);

CREATE INDEX need_edges_outdated ON coppice.need_edges (job_id) WHERE outdated_at IS NOT NULL;

-- The steps that a repair is still going to repeat. They meet no need. schedule, starts_at, position and kind are the key of their period. The
-- repair deletes the rows as it goes, and the rest when it ends.
CREATE TABLE coppice.need_repeats (
  bulk_id   bigint NOT NULL, -- The repair, in rerun_bulks.
  starts_at timestamptz NOT NULL,
  position  integer NOT NULL,
  schedule  text COLLATE "C" NOT NULL,
  kind      text COLLATE "C" NOT NULL,
  step      text COLLATE "C" NOT NULL, -- The step's name. Empty: all steps.
  CONSTRAINT need_repeats_pkey PRIMARY KEY (schedule, starts_at, position, kind, step, bulk_id)
);

CREATE INDEX need_repeats_bulk ON coppice.need_repeats (bulk_id);

-- What a releaser must examine. A row names either a run, or in upstream a schedule that runs may need. Writers only add rows, so they never
-- wait for each other.
CREATE TABLE coppice.need_checks (
  due_at    timestamptz NOT NULL DEFAULT now(), -- When to examine it.
  id        uuid NOT NULL DEFAULT gen_random_uuid(), -- Only makes the key unique.
  root_id   bigint, -- The run to examine.
  starts_at timestamptz, -- With upstream: the period that has changed. NULL: the schedule's definition has.
  doubtful  boolean NOT NULL DEFAULT false, -- Steps that are already released may have lost a need, so they are examined too.
  upstream  text COLLATE "C", -- The schedule whose dependent runs are to be examined.
  CONSTRAINT need_checks_pkey PRIMARY KEY (due_at, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000, vacuum_truncate = false);

-- Makes a live step wait for its needs again, with its descendants, and reports whether it did. A released step stays as it is if its work
-- has begun. The result is NULL if one of the jobs is locked. It uses the primary keys and jobs_tree.
CREATE FUNCTION coppice.block_for_needs(schema_name text, step bigint) RETURNS boolean
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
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
    UPDATE jobs SET state = 'waiting', blocked_on = 'dependencies', sealed = false, seal_by = NULL, round = 1, parked = false, claim_seq = claim_seq + 1
    WHERE id = ANY (ids) AND blocked_on IS DISTINCT FROM 'dependencies' RETURNING queue, group_key, limit_key, root_id, tree_limit
  ) INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
  SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM blocked
  WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue;
  UPDATE need_steps SET released_at = NULL, resolved = false WHERE job_id = step;
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION coppice.block_for_needs TO PUBLIC;

-- Releases the steps of the given runs whose dependencies have left and whose needs are met, and records that the others wait. In the
-- runs of doubtful it also rechecks the released steps. The caller has locked the roots. It locks the steps, and then the needed periods
-- in order, so a commit that changes one of those either comes first or sees the release.
CREATE FUNCTION coppice.release_needs(schema_name text, roots bigint[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_hashjoin = off SET enable_mergejoin = off AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  released bigint[] := ARRAY(SELECT job_id FROM need_steps WHERE root_id = ANY (doubtful) AND released_at IS NOT NULL);
  steps bigint[];
  unwanted bigint[]; -- those whose conditions are not known to be true
BEGIN
  IF EXISTS (SELECT FROM period_steps WHERE root_id = ANY (roots) AND unrepaired) THEN
    PERFORM review_unrepaired(schema_name);
  END IF;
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
      SELECT true AS waits, e, (e).timeout_ms * interval '1 millisecond' AS timeout FROM (
        SELECT e FROM need_edges e WHERE job_id = u.id AND waived_at IS NULL ORDER BY timeout_ms, number DESC OFFSET 0) ordered
      WHERE NOT (need_state(schema_name, e)).met LIMIT 1) w ON true
  ), watched AS ( -- a request can end without a change to any run, and only a downstream repair then adds a check
    INSERT INTO need_checks (root_id, due_at) SELECT root_id, clock_timestamp() + interval '30 seconds' FROM (
      SELECT DISTINCT (SELECT root_id FROM need_steps WHERE job_id = d.id) FROM decided d
      WHERE CASE WHEN d.waits THEN EXISTS (SELECT FROM pending_requests(schema_name, d.e, true) WHERE source <> 'downstream') END) r
    WHERE root_id NOT IN (SELECT root_id FROM need_checks WHERE due_at > statement_timestamp() AND root_id IS NOT NULL)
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
      WHERE n.met OR (n.ended IS NOT NULL AND ( -- a waiver lets it use work that meets no need
        (n.newer AND e.used_at IS NULL) -- it has completed since the waiver; without this note, each recheck would block the step again
        OR (outdated_need(schema_name, n.root, e.step)).job_id IS NOT NULL)))
  WHERE job_id = ANY (steps);
  setting := set_config('coppice.releasing', 'on', true);
  PERFORM unblock(schema_name, steps, '{}');
  setting := set_config('coppice.releasing', '', true);
END $$;
GRANT EXECUTE ON FUNCTION coppice.release_needs TO PUBLIC;

-- Lists the steps with needs of a new run, and reports whether it has any. One that does not start afresh takes over the edges that it
-- had in the run source, or in the later run whose work stands. Any other is blocked, if it is not already. It uses the primary keys and the indexes of trees.
CREATE FUNCTION coppice._add_need_steps(schema_name text, root bigint, source bigint) RETURNS boolean
LANGUAGE plpgsql AS
$$ DECLARE
  step record;
  before need_steps;
  later_work jsonb; -- by the id of a copy or a skipped step: the job that has completed its step since
BEGIN
  FOR step IN
    SELECT id, coalesce(child_key, kind) AS name, meta ->> 'coppice.needs' AS declared, blocked,
      row_number() OVER (PARTITION BY coalesce(child_key, kind) ORDER BY id) AS nth
    FROM (
      SELECT id, child_key, kind, meta, blocked_on IS NOT DISTINCT FROM 'dependencies' AS blocked FROM jobs
      WHERE root_id = root AND parent_id BETWEEN root AND root
      UNION ALL SELECT id, child_key, kind, meta, false FROM history WHERE root_id = root AND parent_id BETWEEN root AND root AND source IS NOT NULL
    ) j WHERE CASE WHEN strpos(meta::text, '"coppice.needs":') > 0 THEN meta ->> 'coppice.needs' IS NOT NULL END
  LOOP
    before := NULL;
    IF NOT step.blocked THEN
      IF later_work IS NULL THEN
        SELECT coalesce(jsonb_object_agg((s.step).job_id, (s.done).job_id), '{}') INTO later_work
        FROM standing_steps(schema_name, ARRAY[root], NULL) s WHERE (s.done).root_id <> root AND CASE (s.step).state WHEN 'completed' THEN true
          WHEN 'skipped' THEN (s.done).root_id > source END; -- otherwise source has the edges of that work, and what was accepted since
      END IF;
      SELECT * INTO before FROM need_steps WHERE job_id = coalesce((later_work ->> step.id::text)::bigint,
        (SELECT job_id FROM need_steps WHERE root_id = source AND name = step.name ORDER BY job_id + 0 OFFSET step.nth - 1 LIMIT 1));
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
REVOKE ALL ON FUNCTION coppice._add_need_steps FROM PUBLIC;

-- Gives a step that has ended the edges of the job whose work stands for it, and reports whether both have needs. It uses the primary keys.
CREATE FUNCTION coppice._take_over_edges(target bigint, work bigint) RETURNS boolean
LANGUAGE plpgsql AS
$$ DECLARE
  source need_steps := (SELECT s FROM need_steps s WHERE job_id = work);
BEGIN
  UPDATE need_steps SET released_at = source.released_at, resolved = true, resolved_for = source.resolved_for
  WHERE job_id = target AND source.released_at IS NOT NULL;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  DELETE FROM need_edges WHERE job_id = target;
  INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', target)) copy WHERE e.job_id = work;
  RETURN true;
END $$;
REVOKE ALL ON FUNCTION coppice._take_over_edges FROM PUBLIC;

-- Applies a transaction's changes of a run to its own steps with needs, and to the steps that need it. previous was the current tree of
-- its period, which is locked. It uses the primary keys, need_steps_run and need_edges_upstream.
CREATE FUNCTION coppice._follow_needs(run coppice.period_runs, was text, previous bigint, changes coppice.period_changes[]) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  schema_name text := (current_schemas(false))[2];
  change period_changes;
  started boolean := false;
  retried boolean := false;
  changed bigint[] := '{}';
  is_undone boolean := false;
  skipped record;
  took_over boolean := false;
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
    PERFORM block_for_needs(schema_name, job_id) FROM need_steps s WHERE root_id = run.root_id AND (started OR retried)
      AND (started OR job_id = ANY (changed) OR (SELECT pending > 0 FROM jobs WHERE id = s.job_id) -- changed has only recorded steps
        OR (SELECT true FROM period_steps WHERE root_id = s.root_id AND job_id = s.job_id) IS NULL);
  ELSIF started AND _add_need_steps(schema_name, run.root_id, coalesce(run.rerun_of, previous)) THEN
    run.has_needs := true;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END IF;
  IF run.has_needs THEN
    -- A step that its condition skips leaves the period's earlier work in place, so it takes over the edges of that work. So does a
    -- once-only step that was released, and then found its work done.
    FOR skipped IN
      SELECT s.job_id AS id, earlier.job_id FROM (
        SELECT job_id, name, released_at FROM need_steps n WHERE root_id = run.root_id AND (started OR job_id = ANY (changed))
          AND (SELECT state = 'skipped' AND (n.released_at IS NULL OR (once AND NOT started)) FROM period_steps
            WHERE root_id = n.root_id AND job_id = n.job_id) OFFSET 0) s
      CROSS JOIN LATERAL (SELECT n.* FROM period_runs r CROSS JOIN LATERAL (
          SELECT * FROM need_steps WHERE root_id = r.root_id AND name = s.name AND released_at IS NOT NULL OFFSET 0) n
        WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND r.root_id <> run.root_id
          AND (s.released_at IS NULL OR (SELECT state IN ('completed', 'skipped') FROM period_steps WHERE root_id = n.root_id AND job_id = n.job_id))
        ORDER BY n.released_at DESC, n.job_id DESC LIMIT 1) earlier
    LOOP
      PERFORM _take_over_edges(skipped.id, skipped.job_id);
      took_over := true;
    END LOOP;
    INSERT INTO need_checks (root_id, doubtful) VALUES (run.root_id, started OR retried OR took_over);
    -- Only the current run is judged, so each of its steps must have the edges of the work that stands. That work may be newer than
    -- the run: an operator has completed a dead letter of another run, or a retry has made an older run current again.
    IF previous <> run.root_id AND NOT started THEN
      INSERT INTO need_checks (root_id, doubtful) SELECT p.root_id, true FROM periods p, standing_steps(schema_name, ARRAY[p.root_id], NULL) s
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND CASE
        WHEN (s.step).state NOT IN ('completed', 'skipped') OR (s.done).root_id = p.root_id THEN false
        WHEN (s.done).job_id = ANY (changed) OR (p.root_id = run.root_id AND (s.done).ended_at > (s.step).ended_at)
          THEN _take_over_edges((s.step).job_id, (s.done).job_id) END;
    END IF;
  END IF;
  IF run.state IN ('dead', 'cancelled') THEN
    is_undone := run.undone OR (SELECT f.undoes AND NOT f.retried AND f.job_id IS NOT NULL FROM failures f WHERE f.root_id = run.root_id) IS TRUE;
  END IF;
  IF is_undone <> run.undone THEN
    UPDATE period_runs SET undone = is_undone WHERE root_id = run.root_id;
    retried := true; -- for the steps that need it, the effect is the same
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
    IF EXISTS (SELECT FROM unnest(changes) c WHERE c.by_operator) THEN -- the only change to the whole run that leaves its state as it was
      names := names || ''::text;
    END IF;
    edges := ARRAY(SELECT e FROM need_edges e
      WHERE upstream = run.schedule AND starts_at = run.starts_at AND step = ANY (names) AND position = run.position);
  END IF;
  IF edges <> '{}' THEN
    PERFORM examine_edges(schema_name, edges, started OR retried);
  END IF;
END $$;
REVOKE ALL ON FUNCTION coppice._follow_needs FROM PUBLIC;

-- Has the releaser examine the runs of some edges. Released steps are rechecked at once, so that none starts in the meantime.
CREATE FUNCTION coppice.examine_edges(schema_name text, edges coppice.need_edges[], withdrawn boolean) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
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
GRANT EXECUTE ON FUNCTION coppice.examine_edges TO PUBLIC;

-- Follows what else can change a need: a definition, and an attempt that ends while the needed step runs again. A check that names the
-- upstream schedule also reaches the edges that a releaser has not committed yet.
CREATE FUNCTION coppice.follow_needs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_TABLE_NAME = 'schedules' THEN
    INSERT INTO need_checks (upstream) SELECT coalesce(NEW.name, OLD.name) WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0);
  ELSE
    PERFORM examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM need_edges e WHERE job_id = NEW.id), true);
  END IF;
  RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION coppice.follow_needs FROM PUBLIC;

-- Has the needs of waiting steps resolved again.
CREATE CONSTRAINT TRIGGER upstream_defined AFTER INSERT OR DELETE OR UPDATE OF cron, params ON coppice.schedules INITIALLY DEFERRED FOR EACH ROW
  EXECUTE FUNCTION coppice.follow_needs();

-- An attempt ends. Blocks the step if it has lost a need.
CREATE TRIGGER attempt_with_needs AFTER UPDATE OF snoozes, lost ON coppice.jobs FOR EACH ROW
  WHEN (OLD.state = 'running' AND NEW.state <> 'running' AND strpos(OLD.meta::text, '"coppice.needs":') > 0)
  EXECUTE FUNCTION coppice.follow_needs();

-- Wakes the releasers. The channel is named as in package notify.
CREATE FUNCTION coppice.wake_releasers() RETURNS trigger LANGUAGE plpgsql AS
$$ DECLARE
  name bytea := convert_to(TG_TABLE_SCHEMA, 'UTF8');
BEGIN
  PERFORM pg_notify(CASE WHEN length(name) <= 49 THEN 'coppice_needs:' || TG_TABLE_SCHEMA
    ELSE 'coppice_needs#' || left(encode(sha256(name), 'hex'), 48) END, '');
  RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION coppice.wake_releasers FROM PUBLIC;

CREATE TRIGGER wake_releasers AFTER INSERT ON coppice.need_checks FOR EACH ROW EXECUTE FUNCTION coppice.wake_releasers();
