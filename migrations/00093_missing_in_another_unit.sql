-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 93; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_schedule() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  new_kind text;
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  new_kind := _period_kind(NEW.params);
  IF TG_OP = 'UPDATE' AND new_kind = _period_kind(OLD.params) THEN
    RETURN NULL;
  END IF;
  PERFORM FROM periods p WHERE p.schedule = OLD.name ORDER BY p.starts_at, p.position, p.kind FOR UPDATE;
  IF TG_OP = 'UPDATE' THEN
    UPDATE periods SET expected = NOT expected WHERE schedule = OLD.name AND kind <> 'tick' AND expected <> (new_kind <> 'tick');
    UPDATE schedules SET covered_before = covered WHERE name = OLD.name;
  ELSE
    PERFORM FROM period_runs WHERE schedule = OLD.name ORDER BY root_id FOR UPDATE;
    DELETE FROM periods WHERE schedule = OLD.name;
    WITH runs AS (DELETE FROM period_runs WHERE schedule = OLD.name RETURNING root_id)
    DELETE FROM period_steps WHERE root_id = ANY (ARRAY(SELECT root_id FROM runs));
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
