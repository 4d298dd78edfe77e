-- Keeps the dedup keys of completed jobs (docs/internals/settle.md, Kept keys). The functions run as the schema's owner, so that a
-- role needs no privilege on kept_keys. As in insert_job, the type of a parameter tells them their schema.

-- The dedup keys of jobs with dedup_ms that have completed. An insert treats them as held until they expire.
CREATE TABLE coppice.kept_keys (
  job_id       bigint NOT NULL, -- The job that completed.
  expires_at   timestamptz NOT NULL,
  dedup_key    text COLLATE "C" NOT NULL,
  root_id      bigint,
  fan_out_path bigint[],        -- The job and its ancestors, if a fan-out added one of them.
  worked_at    timestamptz,     -- When it completed. NULL: it skipped itself, or may have.
  CONSTRAINT kept_keys_pkey PRIMARY KEY (dedup_key)
);

CREATE INDEX kept_keys_expiry ON coppice.kept_keys (expires_at);

CREATE INDEX kept_keys_tree ON coppice.kept_keys (root_id) WHERE root_id IS NOT NULL;

-- Keeps the key of a running job that has left, if it has completed. Without history, a job that cancels itself is audited, and one
-- that was asked to stop counts as stopped. It uses the primary keys, history_id and audit_tree, and locks the key's expired row.
-- It also records the end of a once-only job. One that has completed an effect has done a part of its work, whatever it says of the rest.
-- That uses once_work_begun, and locks the row that the job has begun.
CREATE FUNCTION coppice.keep_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  completed boolean;
  did_work boolean; -- it is known not to have skipped itself
  path bigint[];
BEGIN
  IF TG_TABLE_SCHEMA = '$user' THEN -- no search_path can hold that name
    RETURN NULL;
  ELSIF OLD.once_ms IS NOT NULL THEN
    IF OLD.steps::text <> '{}' AND starts_with(OLD.effect, 'coppice.once') IS NOT TRUE THEN
      UPDATE once_work SET interrupted_at = clock_timestamp(), due_at = now() + greatest(once_ms * interval '1 millisecond', interval '30 days')
      WHERE begun_by = OLD.id AND interrupted_at IS NULL;
    END IF;
    setting := _end_once_work(OLD.id, OLD.root_id, OLD.effect); -- an assignment is cheaper than PERFORM, which runs a query
  END IF;
  IF OLD.state <> 'running' OR num_nulls(coalesce(OLD.dedup_key, OLD.dropped_key), OLD.dedup_ms) > 0 THEN
    RETURN NULL;
  END IF;
  SELECT state = 'completed', NOT skipped INTO completed, did_work FROM history WHERE id = OLD.id AND finished_at IN (now(), statement_timestamp());
  IF NOT FOUND THEN
    completed := OLD.closing IS NULL AND NOT EXISTS (SELECT FROM dead_jobs WHERE id = OLD.id)
      AND (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.root_id) IS NOT TRUE;
    did_work := (SELECT outcome = 'completed' OR value IS NOT NULL FROM results WHERE parent_id = OLD.parent_id AND child_id = OLD.id);
  END IF;
  IF completed THEN
    IF OLD.parent_id IS NOT NULL THEN
      WITH RECURSIVE above (id, parent_id, parent_round) AS (
        SELECT OLD.id, OLD.parent_id, OLD.parent_round
        UNION ALL SELECT j.* FROM above a CROSS JOIN LATERAL (SELECT id, parent_id, parent_round FROM jobs WHERE id = a.parent_id OFFSET 0) j)
      SELECT array_agg(id) INTO path FROM above HAVING max(parent_round) > 0;
    END IF;
    INSERT INTO kept_keys (dedup_key, job_id, root_id, fan_out_path, expires_at, worked_at)
    VALUES (coalesce(OLD.dedup_key, OLD.dropped_key), OLD.id, OLD.root_id, path, clock_timestamp() + OLD.dedup_ms * interval '1 millisecond',
      CASE WHEN did_work THEN statement_timestamp() END)
    ON CONFLICT (dedup_key)
    DO UPDATE SET job_id = excluded.job_id, root_id = excluded.root_id, fan_out_path = excluded.fan_out_path, expires_at = excluded.expires_at,
      worked_at = excluded.worked_at;
  END IF;
  RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION coppice.keep_key FROM PUBLIC;

CREATE TRIGGER keep_key AFTER DELETE ON coppice.jobs FOR EACH ROW
  WHEN (OLD.dedup_ms IS NOT NULL OR OLD.once_ms IS NOT NULL) EXECUTE FUNCTION coppice.keep_key();

-- Frees the keys that the fan-outs of a rerun would meet, in all runs of its original. So far, the new tree's history has only the
-- reused jobs, whose keys and whose descendants' keys stay. It uses reruns_original, kept_keys_tree, history_tree and history_id.
-- It locks only unexpired keys, for which no completion waits.
CREATE FUNCTION coppice.free_repeated_keys(schema_name text, original bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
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
GRANT EXECUTE ON FUNCTION coppice.free_repeated_keys TO PUBLIC;

-- Returns the completed jobs that still hold some of the keys (kept_keys_pkey). It takes no locks.
CREATE FUNCTION coppice.completed_holders(keys text[], in_schema coppice.notify_flag DEFAULT true) RETURNS TABLE (dedup_key text, job_id bigint)
LANGUAGE plpgsql STABLE ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$user' THEN
    RETURN QUERY SELECT k.dedup_key, k.job_id FROM kept_keys k WHERE k.dedup_key = ANY (keys COLLATE "C") AND k.expires_at > clock_timestamp();
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION coppice.completed_holders TO PUBLIC;

-- Takes the locations of jobs that the calling statement has inserted, deletes those whose keys are kept, and returns their ids. It
-- ignores older jobs, so any role may call it. It uses kept_keys_pkey, and locks only new rows.
--
-- At READ COMMITTED it sees a completion that the insert has waited for. At other levels it cannot, so it inserts the key and deletes
-- it again: a conflict with a row outside the snapshot is a serialization failure. It reads only after a conflict, because reads
-- would make serializable inserts of different keys fail each other.
CREATE FUNCTION coppice.withdraw_duplicates(inserted tid[], in_schema coppice.notify_flag DEFAULT true) RETURNS SETOF bigint
LANGUAGE plpgsql ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET enable_tidscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
  one_snapshot boolean := current_setting('transaction_isolation') NOT LIKE 'read %';
  job record;
  trial tid;
BEGIN
  IF schema_name = '$user' THEN
    RETURN;
  END IF;
  FOR job IN
    SELECT j.ctid AS location, j.id, j.dedup_key FROM jobs j WHERE j.ctid = ANY (inserted) AND CASE
      WHEN j.dedup_key IS NULL OR j.created_at <> statement_timestamp() THEN false
      WHEN one_snapshot THEN true
      ELSE (SELECT true FROM kept_keys k WHERE k.dedup_key = j.dedup_key) END
  LOOP
    IF one_snapshot THEN
      INSERT INTO kept_keys (dedup_key, job_id, expires_at) VALUES (job.dedup_key, job.id, now())
      ON CONFLICT (dedup_key) DO NOTHING RETURNING ctid INTO trial;
      IF FOUND THEN
        DELETE FROM kept_keys WHERE ctid = trial;
        CONTINUE;
      END IF;
    END IF;
    IF (SELECT expires_at FROM kept_keys WHERE dedup_key = job.dedup_key) > clock_timestamp() THEN
      DELETE FROM jobs WHERE ctid = job.location;
      RETURN NEXT job.id;
    END IF;
  END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION coppice.withdraw_duplicates TO PUBLIC;

-- Returns each name of a renamed kind with each of its other names. It scans kind_aliases, without locks.
CREATE FUNCTION coppice.renamed_kinds(in_schema coppice.notify_flag DEFAULT true) RETURNS TABLE (name text, other text)
LANGUAGE plpgsql STABLE ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$user' THEN
    RETURN QUERY SELECT kind, alias FROM kind_aliases UNION SELECT alias, kind FROM kind_aliases ORDER BY 1, 2;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION coppice.renamed_kinds TO PUBLIC;

-- Records that inserts were duplicates of the live jobs with some keys, if their trees have stalled. The status reports that, since such a
-- key is held until somebody acts. It writes one row for each stall, however many inserts follow. It uses jobs_dedup, jobs_stalled and
-- audit_tree, and locks only new rows.
CREATE FUNCTION coppice.note_refused_inserts(keys text[], in_schema coppice.notify_flag DEFAULT true) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$user' THEN
    INSERT INTO audit (root_id, job_id, action, queue, actor) SELECT j.root_id, j.id, 'refuse_insert', j.queue, 'coppice' FROM jobs j
    CROSS JOIN LATERAL (SELECT min(stalled_at) AS at FROM jobs
      WHERE root_id = j.root_id AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL) stalled
    WHERE j.dedup_key = ANY (keys COLLATE "C") AND j.state = 'waiting' AND j.closing IS NULL AND stalled.at IS NOT NULL
      AND (SELECT bool_or(job_id = j.id AND action = 'refuse_insert' AND at >= stalled.at) FROM audit WHERE root_id = j.root_id) IS NOT TRUE;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION coppice.note_refused_inserts TO PUBLIC;
