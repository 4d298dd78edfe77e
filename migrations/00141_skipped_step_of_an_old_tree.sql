-- A step that the rerun of an old tree skips takes over the edges of the work that stands, and not those of the old tree.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 141; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_need_steps(schema_name text, root bigint, source bigint) RETURNS boolean
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  step record;
  before need_steps;
  later_work jsonb; -- by the id of a copy or a skipped step: the job that has completed its step since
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
-- +goose ENVSUB ON
-- +goose StatementEnd
