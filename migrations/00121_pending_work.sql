-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 121; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".end_repeats() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS
-- +goose ENVSUB OFF
$$ BEGIN
  EXECUTE format('DELETE FROM %I.need_repeats WHERE bulk_id = $1', TG_TABLE_SCHEMA) USING OLD.id;
  EXECUTE format('INSERT INTO %1$I.need_checks (root_id) SELECT root_id FROM %1$I.need_checks WHERE due_at > statement_timestamp()
    AND root_id IS NOT NULL AND NOT doubtful', TG_TABLE_SCHEMA);
  RETURN NULL;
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
      IF newer AND outcome = 'cancelled' THEN -- without steps, the record does not tell whether it began
        newer := (SELECT bool_or(started_at IS NOT NULL AND NOT reused) FROM period_steps WHERE root_id = root) IS NOT FALSE;
      END IF;
    ELSIF e.own THEN -- a new step has no predecessor
      met := e.step = (SELECT name FROM need_steps WHERE job_id = e.job_id);
    END IF;
  END IF;
  IF e.own AND met IS NOT TRUE AND e.kind IS NOT NULL THEN -- nor has the first period whose outcome is known
    met := coalesce(outcome = 'ended', (SELECT true FROM periods p
      WHERE p.schedule = e.upstream AND (p.starts_at, p.position) < (e.starts_at, e.position) AND p.kind = e.kind LIMIT 1) IS NULL);
  END IF;
  IF met AND outcome IN ('dead', 'cancelled') AND ended IS NOT NULL THEN
    met := (SELECT undone FROM period_runs WHERE root_id = root) IS NOT TRUE;
    newer := newer OR (NOT met AND e.used_at IS NOT NULL); -- the work that the step used is gone
  END IF;
  IF met THEN
    met := NOT EXISTS (SELECT FROM pending_requests(schema_name, e, true));
  END IF;
  IF met AND ended IS NOT NULL THEN
    IF (SELECT job_id FROM need_edges WHERE outdated_at IS NOT NULL AND job_id > root ORDER BY job_id LIMIT 1) -- usually saves the call
        <= (SELECT max(job_id) FROM period_steps WHERE root_id = root) THEN
      met := (outdated_need(schema_name, root, e.step)).job_id IS NULL;
    END IF;
  END IF;
  met := met IS TRUE;
  newer := newer IS TRUE AND (e.waived_at IS NULL OR e.used_root IS DISTINCT FROM root); -- an operator may have accepted this run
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
      SELECT true AS waits, e, (e).timeout_ms * interval '1 millisecond' AS timeout FROM (
        SELECT e FROM need_edges e WHERE job_id = u.id AND waived_at IS NULL ORDER BY timeout_ms, number DESC OFFSET 0) ordered
      WHERE NOT (need_state(schema_name, e)).met LIMIT 1) w ON true
  ), watched AS ( -- a request can end without a change to any run, and only a downstream repair then has a trigger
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
      WHERE n.met OR (n.ended IS NOT NULL AND (outdated_need(schema_name, n.root, e.step)).job_id IS NOT NULL)) -- a waiver lets it use that work
  WHERE job_id = ANY (steps);
  setting := set_config('coppice.releasing', 'on', true);
  PERFORM unblock(schema_name, steps, '{}');
  setting := set_config('coppice.releasing', '', true);
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".pending_requests(schema_name text, e "${COPPICE_SCHEMA:-coppice}".need_edges, only_awaited boolean)
RETURNS TABLE (source text, bulk bigint, paused boolean) STABLE ROWS 1 LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  asked_by timestamptz := 'infinity'; -- later requests are left out
  needed record;
  owner record;
  planned boolean;
  holds_back boolean;
BEGIN
  -- A downstream repair declares the old work wrong, so every run waits for it.
  RETURN QUERY SELECT DISTINCT 'downstream'::text, r.bulk_id, (SELECT state = 'paused' FROM rerun_bulks WHERE id = r.bulk_id) IS TRUE
  FROM need_repeats r WHERE (r.schedule, r.starts_at, r.position, r.kind) = (e.upstream, e.starts_at, e.position, e.kind)
    AND (e.step IN ('', r.step) OR r.step = '');

  -- A regular tick waits for no other request, and any other run only for earlier ones. The runs of a bulk rerun are as old as
  -- their operation, or two canaries could each wait for the rest of the other's selection.
  IF only_awaited THEN
    SELECT coalesce((SELECT started_at FROM rerun_bulks WHERE id = (SELECT bulk_id FROM rerun_outcomes WHERE root_id = r.root_id)), r.started_at)
    INTO asked_by FROM period_runs r
    WHERE r.root_id = (SELECT root_id FROM need_steps WHERE job_id = e.job_id) AND (r.cause <> 'tick' OR r.rerun_of IS NOT NULL);
    IF NOT FOUND THEN
      RETURN;
    END IF;
  END IF;
  SELECT p.root_id, p.state INTO needed FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind);

  -- A bulk rerun that starts from a step reuses the steps that do not come after it.
  RETURN QUERY SELECT 'bulk_rerun'::text, b.id, b.state = 'paused' FROM (
    SELECT id, state, filter::jsonb AS options FROM rerun_bulks WHERE id > 0 AND finished_at IS NULL AND started_at <= asked_by OFFSET 0) b
  WHERE CASE WHEN b.options ? 'downstream' OR b.options -> 'skip' ? e.step THEN false
    WHEN (SELECT true FROM job_bulk_entries WHERE bulk_id = b.id AND needed.root_id = ANY (ids) LIMIT 1) IS NULL THEN false
    WHEN e.step = '' OR (SELECT true FROM period_steps WHERE root_id = needed.root_id AND name = b.options ->> 'from' LIMIT 1) IS NULL THEN true
    ELSE b.options ->> 'from' IN (WITH RECURSIVE earlier AS (
        SELECT e.step COLLATE "C" AS name
        UNION SELECT jsonb_array_elements_text(s.dependencies::jsonb) COLLATE "C" FROM earlier JOIN period_steps s USING (name)
        WHERE s.root_id = needed.root_id) TABLE earlier) END;

  -- The other requests have times on the schedule's clock. Nothing starts them once the schedule is removed.
  SELECT asked_by + clock_offset_us * interval '1 microsecond' AS cutoff,
    CASE WHEN backfill -> 'plan' IS NOT NULL THEN backfill::jsonb END AS backfill
  INTO owner FROM schedules WHERE name = e.upstream AND removed_at IS NULL;
  IF NOT FOUND THEN
    RETURN;
  END IF;

  -- A trigger starts after the period's run. If that run waits for needs, it may be waiting for the very step that asks here.
  RETURN QUERY SELECT 'trigger'::text, NULL::bigint, false FROM schedule_runs r
  WHERE (r.schedule, r.cause, r.period_value, coalesce(r.period_position, 0)) = (e.upstream, 'trigger', e.value, e.position)
    AND r.state IN ('requested', 'queued') AND r.scheduled_at <= owner.cutoff
    AND NOT (only_awaited AND EXISTS (SELECT FROM waiting_runs w WHERE w.schedule = e.upstream
      AND (SELECT starts_at FROM period_runs WHERE root_id = w.root_id) = e.starts_at)) LIMIT 1;

  IF ((owner.backfill ->> 'started_at')::timestamptz <= owner.cutoff) IS NOT TRUE
      OR e.step IN (SELECT btrim(unnest(string_to_array(owner.backfill ->> 'skip', ',')))) THEN
    RETURN;
  END IF;
  planned := EXISTS (SELECT FROM jsonb_path_query(owner.backfill, '$.plan.remaining[*]') s
    WHERE s #>> '{first,Kind}' = e.kind AND NOT s ? 'withheld'
      AND (e.starts_at, e.position) BETWEEN ((s #>> '{first,Start}')::timestamptz, (s #>> '{first,Position}')::integer)
        AND ((s #>> '{last,Start}')::timestamptz, (s #>> '{last,Position}')::integer));
  holds_back := (owner.backfill ->> 'rerun')::boolean; -- otherwise it repeats no completed step
  IF needed.state = 'completed' AND (NOT holds_back OR owner.backfill ? 'missing') THEN -- it will leave the period out
    RETURN;
  END IF;
  -- A backfill does not start a period beside a run that may still be undone. That run, too, may be waiting for the step that asks.
  IF planned AND holds_back THEN
    holds_back := NOT EXISTS (SELECT FROM waiting_runs w WHERE w.schedule = e.upstream
      AND (SELECT starts_at FROM period_runs WHERE root_id = w.root_id) = (owner.backfill #>> '{plan,remaining,0,first,Start}')::timestamptz
      AND (SELECT strpos(meta::text, '"coppice.on_failure_undoes":') > 0 FROM jobs WHERE id = w.root_id));
  END IF;
  IF planned AND (holds_back OR NOT only_awaited) THEN
    RETURN QUERY SELECT 'backfill'::text, NULL::bigint, (owner.backfill ->> 'paused')::boolean IS TRUE;
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".pending_requests TO PUBLIC;
