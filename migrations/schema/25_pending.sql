-- Rule 3 of docs/reference/standing.md: defines the work that has been asked for, and has no tree yet (docs/internals/schedules.md,
-- Pending work). internal/store/periods/standing/pending.go reads it.

-- Lists the requests that are still going to run the step of a period that an edge names. Each is read from the plan that its command
-- has stored, so it ends with that plan. With only_awaited, it lists those for which the edge's own step must wait, although the needed
-- step has completed before. It uses the primary keys and waiting_runs_schedule, reads all of rerun_bulks, and takes no locks.
CREATE FUNCTION coppice.pending_requests(schema_name text, e coppice.need_edges, only_awaited boolean)
RETURNS TABLE (source text, bulk bigint, paused boolean) STABLE ROWS 1 LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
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
GRANT EXECUTE ON FUNCTION coppice.pending_requests TO PUBLIC;
