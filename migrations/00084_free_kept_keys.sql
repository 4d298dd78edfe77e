-- Lets reruns and undo jobs free kept dedup keys (docs/internals/settle.md, Kept keys).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 84; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_undo(job bigint, root_completed boolean) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  undone bigint;
BEGIN
  UPDATE failure_jobs SET completed = root_completed AND NOT EXISTS (SELECT FROM dead_jobs WHERE root_id = job)
    AND NOT EXISTS (SELECT FROM history WHERE root_id = job AND parent_id IS NOT NULL AND (state = 'cancelled' OR cancelled + removed > 0))
    AND NOT EXISTS (SELECT FROM audit WHERE root_id = job AND action IN ('delete', 'purge', 'discard'))
  WHERE job_id = job AND undoes RETURNING CASE WHEN completed THEN root_id END INTO undone;
  IF (SELECT job_id FROM failures WHERE root_id = undone) = job THEN -- not just a detached part of the undo
    DELETE FROM kept_keys WHERE expires_at > clock_timestamp() AND root_id = ANY (undone || ARRAY(
      SELECT o.root_id FROM reruns own CROSS JOIN LATERAL (SELECT * FROM reruns WHERE original_id = own.original_id OFFSET 0) o
      WHERE own.root_id = undone AND o.work_id = own.work_id));
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._link_rerun(old_root bigint, from_job bigint, detail json) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  new_root bigint := detail ->> 'to';
  reuses boolean := (from_job <> old_root AND detail ->> 'reused' <> '0') IS TRUE;
  source reruns;
  other bigint;
  began timestamptz;
  failed bigint;
BEGIN
  IF new_root IS NULL THEN -- the audit row of the new tree
    RETURN;
  END IF;
  INSERT INTO reruns (root_id, original_id, work_id) VALUES (old_root, old_root, old_root) ON CONFLICT DO NOTHING;
  SELECT * INTO source FROM reruns WHERE root_id = old_root;
  PERFORM FROM reruns WHERE root_id = source.original_id FOR UPDATE;
  INSERT INTO reruns (root_id, original_id, work_id, skips_undo)
  VALUES (new_root, source.original_id, CASE WHEN reuses THEN source.work_id ELSE new_root END, reuses AND detail -> 'undo_reused' IS NULL)
  ON CONFLICT DO NOTHING;
  other := (SELECT original_id FROM reruns WHERE root_id = new_root);
  IF other <> source.original_id THEN
    UPDATE reruns SET original_id = least(other, source.original_id) WHERE original_id = greatest(other, source.original_id);
  END IF;
  other := least(other, source.original_id);
  PERFORM _free_repeated_keys(other, new_root);
  began := coalesce((SELECT original_at FROM reruns WHERE root_id = other), (SELECT created_at FROM history WHERE id = other LIMIT 1),
    (SELECT created_at FROM dead_jobs WHERE id = other), (SELECT created_at FROM jobs WHERE id = other));
  UPDATE reruns SET original_at = began WHERE original_id = other AND original_at IS DISTINCT FROM began;
  INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT new_root, root_id, undoes FROM failure_jobs WHERE job_id = old_root
  ON CONFLICT DO NOTHING RETURNING root_id INTO failed;
  UPDATE failures f SET job_id = new_root
  WHERE root_id = failed AND (SELECT r.original_id FROM reruns r WHERE r.root_id = f.job_id) = source.original_id;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  completed boolean;
  path bigint[];
BEGIN
  IF OLD.state <> 'running' OR OLD.dedup_key IS NULL OR TG_TABLE_SCHEMA = '$user' THEN -- no search_path can hold that name
    RETURN NULL;
  END IF;
  SELECT state = 'completed' INTO completed FROM history WHERE id = OLD.id AND finished_at IN (now(), statement_timestamp());
  IF NOT FOUND THEN
    completed := OLD.closing IS NULL AND NOT EXISTS (SELECT FROM dead_jobs WHERE id = OLD.id)
      AND (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.root_id) IS NOT TRUE;
  END IF;
  IF completed THEN
    IF OLD.parent_id IS NOT NULL THEN
      WITH RECURSIVE above (id, parent_id, parent_round) AS (
        SELECT OLD.id, OLD.parent_id, OLD.parent_round
        UNION ALL SELECT j.* FROM above a CROSS JOIN LATERAL (SELECT id, parent_id, parent_round FROM jobs WHERE id = a.parent_id OFFSET 0) j)
      SELECT array_agg(id) INTO path FROM above HAVING max(parent_round) > 0;
    END IF;
    INSERT INTO kept_keys (dedup_key, job_id, root_id, fan_out_path, expires_at)
    VALUES (OLD.dedup_key, OLD.id, OLD.root_id, path, clock_timestamp() + OLD.dedup_ms * interval '1 millisecond')
    ON CONFLICT (dedup_key)
    DO UPDATE SET job_id = excluded.job_id, root_id = excluded.root_id, fan_out_path = excluded.fan_out_path, expires_at = excluded.expires_at;
  END IF;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._free_repeated_keys(original bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  runs bigint[] := ARRAY(SELECT root_id FROM reruns WHERE original_id = original);
BEGIN
  IF NOT EXISTS (SELECT FROM kept_keys WHERE root_id = ANY (runs) AND fan_out_path IS NOT NULL) THEN
    RETURN;
  END IF;
  WITH RECURSIVE reused (source, dedup_key) AS (
    SELECT meta ->> 'coppice.reused_from', dedup_key FROM history WHERE root_id = new_root AND parent_id IS NOT NULL
    UNION SELECT h.meta ->> 'coppice.reused_from', h.dedup_key FROM reused r
    CROSS JOIN LATERAL (SELECT meta, dedup_key FROM history WHERE id = substring(r.source FROM '^[0-9]{1,18}$')::bigint LIMIT 1) h
  ), marked AS ( -- a window, because a join could become quadratic
    SELECT dedup_key, bool_or(is_reused) OVER (PARTITION BY job) AS stays FROM (
      SELECT unnest(fan_out_path)::text, dedup_key, false FROM kept_keys WHERE root_id = ANY (runs)
      UNION ALL SELECT source, dedup_key, true FROM reused) u (job, dedup_key, is_reused)
  )
  DELETE FROM kept_keys WHERE dedup_key = ANY (ARRAY(SELECT dedup_key FROM marked GROUP BY dedup_key HAVING NOT bool_or(stays)))
    AND (root_id = ANY (runs) AND expires_at > clock_timestamp()) IS TRUE;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._free_repeated_keys FROM PUBLIC;

-- These outlast the history. fan_out_path has the job and its ancestors if a fan-out added one of them, and is otherwise null.
SET LOCAL lock_timeout = '150ms';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".kept_keys ADD COLUMN root_id bigint, ADD COLUMN fan_out_path bigint[];
