-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 58; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".hold_undo_job() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ BEGIN
  EXECUTE format($q$WITH passed AS (
      UPDATE %1$I.schedule_waits SET root_id = $2
      WHERE ctid = ANY (ARRAY(SELECT ctid FROM %1$I.schedule_waits WHERE schedule > '' AND root_id = $1 FOR UPDATE SKIP LOCKED)) RETURNING 1
    )
    UPDATE %1$I.jobs SET held = true
    WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
      AND EXISTS (SELECT FROM passed)$q$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.job_id;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
