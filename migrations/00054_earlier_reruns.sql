-- Records the failure jobs and reruns from before the previous migration, whose triggers record all later ones. It reads the audit
-- log once, and blocks no writer. An undo job whose history is gone is not known to have completed.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 54; oldest program version 1';

SELECT set_config('coppice.failures', '"${COPPICE_SCHEMA:-coppice}".failures', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  callers_path text := current_setting('search_path');
  schema_name text := (SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = current_setting('coppice.failures')::regclass);
  entry record;
BEGIN
  IF schema_name = '"' || chr(36) || 'user"' THEN -- which no search_path can hold
    RETURN;
  END IF;
  PERFORM set_config('search_path', 'pg_catalog, ' || schema_name || ', pg_temp', true);
  INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT job_id, root_id, undoes FROM failures WHERE job_id IS NOT NULL ON CONFLICT DO NOTHING;
  FOR entry IN SELECT root_id, job_id, detail FROM audit WHERE action = 'rerun' ORDER BY id LOOP
    PERFORM _link_rerun(entry.root_id, entry.job_id, entry.detail);
  END LOOP;
  PERFORM _end_undo(j.job_id, h.state = 'completed' AND h.cancelled + h.removed = 0)
  FROM failure_jobs j CROSS JOIN LATERAL (SELECT * FROM history WHERE id = j.job_id LIMIT 1) h WHERE j.undoes;
  PERFORM set_config('search_path', callers_path, true);
END $$$$;
-- +goose StatementEnd
