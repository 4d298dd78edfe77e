-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 107; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_early_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  early record;
  accepted need_edges;
BEGIN
  IF run.rerun_of IS NULL AND (SELECT true FROM audit WHERE root_id = run.root_id LIMIT 1) IS NULL THEN -- a retry is audited
    RETURN;
  END IF;
  FOR early IN
    WITH steps AS MATERIALIZED (
      SELECT s.*, h.* FROM period_steps s CROSS JOIN LATERAL (SELECT meta, result, age_from FROM history WHERE id = s.job_id LIMIT 1) h
      WHERE s.root_id = run.root_id AND s.state IN ('completed', 'skipped')
    ), optional AS MATERIALIZED (
      SELECT * FROM steps WHERE state = 'completed' AND strpos(meta::text, '"coppice.optional":') > 0
    ) SELECT d.job_id, d.name, o.name AS lacked, d.reused AND o.reused AS reused FROM optional o, steps d
    WHERE NOT d.by_operator AND coalesce(d.started_at, d.ended_at) < o.ended_at
      -- A start is the time of its transaction, so it alone does not prove the order.
      AND (d.started_at <= o.started_at OR least(d.age_from, d.ended_at) < o.ended_at)
      AND CASE WHEN d.state = 'completed' THEN (d.meta ->> 'coppice.after')::jsonb ? o.name
        WHEN o.has_result AND coalesce(o.result::text, '') NOT IN ('false', '"false"') THEN (d.meta ->> 'coppice.if')::jsonb ? o.name END
  LOOP
    CONTINUE WHEN EXISTS (SELECT FROM need_edges WHERE job_id = early.job_id AND (need < 0 AND step = early.lacked) IS TRUE);
    INSERT INTO need_steps AS s (job_id, root_id, name, declared, released_at, resolved) VALUES (early.job_id, run.root_id, early.name, '[]', now(), true)
    ON CONFLICT (job_id) DO UPDATE SET released_at = now(), resolved = true WHERE s.released_at IS NULL;
    IF FOUND THEN -- a skipped step has used none of its declared needs
      DELETE FROM need_edges WHERE job_id = early.job_id;
    END IF;
    SELECT e.* INTO accepted FROM need_steps s CROSS JOIN LATERAL (SELECT * FROM need_edges WHERE job_id = s.job_id OFFSET 0) e
    WHERE early.reused AND s.root_id = run.rerun_of AND s.name = early.name AND e.need < 0 AND e.step = early.lacked AND e.outdated_at IS NULL;
    INSERT INTO need_edges (job_id, number, need, upstream, step, kind, starts_at, position, value, tick, outdated_at, waived_at, waived_by, waived_why)
    SELECT early.job_id, coalesce(max(number) + 1, 0), -1, run.schedule, early.lacked, run.kind, run.starts_at, run.position, run.value, run.tick,
      CASE WHEN accepted.waived_at IS NULL THEN now() END, accepted.waived_at, accepted.waived_by, accepted.waived_why
    FROM need_edges WHERE job_id = early.job_id;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id AND NOT has_needs;
  END LOOP;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_early_steps FROM PUBLIC;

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
    -- A step that its condition skips leaves the period's earlier work in place, so it takes over the edges of that work.
    FOR skipped IN
      SELECT s.job_id AS id, earlier.* FROM (
        SELECT job_id, name FROM need_steps n WHERE root_id = run.root_id AND released_at IS NULL AND (started OR job_id = ANY (changed))
          AND (SELECT state = 'skipped' FROM period_steps WHERE root_id = n.root_id AND job_id = n.job_id) OFFSET 0) s
      CROSS JOIN LATERAL (SELECT n.* FROM period_runs r CROSS JOIN LATERAL (
          SELECT * FROM need_steps WHERE root_id = r.root_id AND name = s.name AND released_at IS NOT NULL OFFSET 0) n
        WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND r.root_id <> run.root_id
        ORDER BY n.released_at DESC, n.job_id DESC LIMIT 1) earlier
    LOOP
      UPDATE need_steps SET released_at = skipped.released_at, resolved = true, resolved_for = skipped.resolved_for WHERE job_id = skipped.id;
      DELETE FROM need_edges WHERE job_id = skipped.id;
      INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', skipped.id)) copy
      WHERE e.job_id = skipped.job_id AND e.need >= 0;
      took_over := true;
    END LOOP;
    INSERT INTO need_checks (root_id, doubtful) VALUES (run.root_id, started OR retried OR took_over);
  END IF;
  IF run.state = 'completed' AND run.kind IS NOT NULL THEN
    PERFORM _outdate_early_steps(run);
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
    edges := ARRAY(SELECT e FROM need_edges e
      WHERE upstream = run.schedule AND starts_at = run.starts_at AND step = ANY (names) AND position = run.position);
  END IF;
  IF edges <> '{}' THEN
    PERFORM _examine_edges(schema_name, edges, started OR retried);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
