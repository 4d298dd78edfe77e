-- Once-only rows that an earlier run has done count from the start of their step in that run. An operator who confirmed them after an
-- input had changed made the step look as if it were built on the new input.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 150; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._changed_inputs(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS TABLE (job bigint, inputs text[])
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ BEGIN
  RETURN QUERY WITH steps AS MATERIALIZED (
    SELECT (step).name, * FROM standing_steps((current_schemas(false))[2], ARRAY[run.root_id], NULL)
  ), uses AS MATERIALIZED ( -- a step that its condition skipped has used only that condition
    SELECT d.step, n.name COLLATE "C" AS input, CASE WHEN c.skipped THEN d.step ELSE d.done END AS work, c.skipped
    FROM steps d CROSS JOIN LATERAL (SELECT json_array_elements_text((d.step).dependencies::json) UNION SELECT unnest((d.step).conditions)) n(name)
    CROSS JOIN LATERAL (SELECT (d.step).state = 'skipped' AND NOT (d.step).by_operator AND n.name = ANY ((d.step).conditions)
      AND NOT ((d.step).once AND (d.step).started_at IS NOT NULL) AS skipped) c -- such a step has found its work done
    WHERE (d.step).state IN ('completed', 'skipped', 'cancelled')
      AND (d.standing = 'completed' OR c.skipped OR (d.standing = 'doubtful' AND (d.step).state = 'skipped'))
    UNION ALL SELECT d.step, d.name, d.done, false FROM steps d WHERE (d.step).state = 'skipped' AND d.standing = 'doubtful'
  ), elsewhere AS MATERIALIZED ( -- the steps of the other runs in which such work was done
    SELECT DISTINCT ON (root_id, name) root_id, name, s AS step FROM period_steps s
    WHERE root_id = ANY (ARRAY(SELECT DISTINCT (work).root_id FROM uses WHERE (work).root_id <> run.root_id)) ORDER BY root_id, name, job_id
  ) SELECT (u.step).job_id, array_agg(DISTINCT i.name::text COLLATE "default") FROM uses u JOIN steps i ON i.name = u.input
  LEFT JOIN elsewhere o ON o.root_id = (u.work).root_id AND o.name = i.name
  CROSS JOIN LATERAL (SELECT CASE WHEN (u.work).root_id = run.root_id THEN i.step ELSE o.step END AS given) g WHERE CASE
    WHEN (i.done).job_id IS NULL OR i.changed_in IS NULL THEN false
    WHEN i.name = ANY ((u.step).accepted_inputs) AND (i.changed_at <= (u.step).accepted_at OR i.changed_in = (u.step).accepted_run) THEN false
    WHEN i.standing = 'undone' THEN (i.step).state <> 'skipped' AND NOT run.undone
    WHEN CASE WHEN (u.work).once AND (u.work).children > 0 AND i.standing = 'completed' THEN i.changed_at > ( -- an earlier run has done some rows
      SELECT min(least(w.done_at, began.at)) FROM period_runs r
      CROSS JOIN LATERAL (SELECT min(started_at) FROM period_steps WHERE root_id = r.root_id AND name = (u.work).name AND root_id <> (u.work).ran_in) began(at)
      CROSS JOIN LATERAL (SELECT * FROM once_work WHERE done_in = r.root_id OFFSET 0) w
      WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND w.name = (u.work).name AND w.item > ''
      HAVING count(*) FILTER (WHERE w.done_in = (u.work).ran_in) < (u.work).children) END THEN true
    WHEN i.changed_at <= coalesce((u.work).started_at, (u.work).ended_at) THEN -- unless it was given the copy of an older result
      CASE (g.given).state
        WHEN 'completed' THEN (g.given).ended_at < i.changed_at AND ((g.given).has_result OR i.standing = 'doubtful')
        WHEN 'skipped' THEN (g.given).once AND (g.given).started_at < i.changed_at AND i.standing = 'completed' -- it found its work done
          AND ((g.given).has_result OR (i.done).has_result) END
    WHEN u.skipped THEN (i.done).has_result AND _went_on_without(u.work, i.done)
      AND (SELECT is_true_result(result) FROM history WHERE id = (i.done).job_id LIMIT 1) IS NOT FALSE
    WHEN i.standing = 'completed' AND i.changed_in = (u.work).ran_in THEN i.name = ANY ((u.step).outdated_by) OR _went_on_without(u.work, i.done)
    ELSE true END
  GROUP BY 1;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
