-- Keeps the records of once-only work true when a job ends, whichever program ends it (docs/internals/once.md). Package once makes
-- the check at a job's start.

-- One row for each piece of once-only work that has begun or is done.
CREATE TABLE coppice.once_work (
  due_at         timestamptz NOT NULL,      -- When a reaper next checks whether the row is needed.
  once_ms        bigint NOT NULL,           -- How long the completion of a dedup key counts. 0 for a step or a row.
  begun_by       bigint,                    -- The job that has started the work, until it completes, or leaves after saying that the work was not
                                            -- done.
  begun_at       timestamptz,
  interrupted_at timestamptz,               -- When that job ended without saying whether the work happened.
  done_by        bigint,                    -- The job of the last completion.
  done_in        bigint,                    -- Its tree.
  done_at        timestamptz,
  starts_at      timestamptz,               -- Of a step or a row: the start of its period.
  original_id    bigint,                    -- Of a step or a row: the first tree of its run and that run's reruns.
  name           text COLLATE "C" NOT NULL, -- The dedup key, or the step's name. The next four are empty where they do not apply.
  schedule       text COLLATE "C" NOT NULL,
  period         text COLLATE "C" NOT NULL,
  item           text COLLATE "C" NOT NULL, -- The hash of a row's kind and args.
  run            text COLLATE "C" NOT NULL, -- Tells apart the runs whose params name the same period.
  skipped_in     bigint,                    -- The last tree with an undo job that has skipped the work.
  undo_in        bigint,                    -- The last such tree whose undo job was started.
  undo_at        timestamptz,
  CONSTRAINT once_work_pkey PRIMARY KEY (name, schedule, period, item, run)
) WITH (autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX once_work_begun ON coppice.once_work (begun_by) WHERE begun_by IS NOT NULL;

CREATE INDEX once_work_tree ON coppice.once_work (done_in) WHERE done_in IS NOT NULL;

CREATE INDEX once_work_due ON coppice.once_work (due_at);

CREATE INDEX once_work_skipped ON coppice.once_work (skipped_in) WHERE skipped_in IS NOT NULL;

-- The steps of the periods of local runs, which have no other record.
CREATE INDEX once_work_local ON coppice.once_work (schedule, period, name) WHERE starts_with(run, 'local ');

-- Records how a job that has left the live table has ended its work. A worker removes the marker from effect if the job reports that
-- the work did not happen. A job that still has it can only complete or become a dead letter. An unanswered question is kept for at
-- least 30 days, since deleting the dead letter does not answer it. It uses once_work_begun and dead_jobs_pkey, and locks the one row
-- that the job has begun.
CREATE FUNCTION coppice._end_once_work(job bigint, root bigint, effect text) RETURNS void
LANGUAGE plpgsql AS
$$ BEGIN
  IF starts_with(effect, 'coppice.once') IS NOT TRUE THEN
    UPDATE once_work SET begun_by = NULL, begun_at = NULL WHERE begun_by = job AND interrupted_at IS NULL;
    RETURN;
  END IF;
  UPDATE once_work SET done_by = job, done_in = root, done_at = clock_timestamp(), begun_by = NULL, begun_at = NULL,
    due_at = CASE WHEN once_ms > 0 THEN clock_timestamp() + once_ms * interval '1 millisecond' ELSE due_at END
  WHERE begun_by = job AND interrupted_at IS NULL AND NOT EXISTS (SELECT FROM dead_jobs WHERE id = job);
  IF NOT FOUND THEN -- it has become a dead letter
    UPDATE once_work SET interrupted_at = clock_timestamp(), due_at = now() + greatest(once_ms * interval '1 millisecond', interval '30 days')
    WHERE begun_by = job AND interrupted_at IS NULL;
  END IF;
END $$;
REVOKE ALL ON FUNCTION coppice._end_once_work FROM PUBLIC;

-- Lists the steps that a schedule's definition declares once-only. An empty name is the root. It uses schedules_pkey, without locks.
CREATE FUNCTION coppice.once_steps(schema_name text, schedule_name text) RETURNS text[]
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  definition json := (SELECT job FROM schedules WHERE name = schedule_name AND strpos(job::text, '"once":') > 0);
BEGIN
  RETURN ARRAY(SELECT '' WHERE definition ->> 'once' = 'true'
    UNION ALL SELECT coalesce(step ->> 'key', step ->> 'kind')
    FROM json_array_elements(CASE WHEN json_typeof(definition -> 'children') = 'array' THEN definition -> 'children' END) AS step
    WHERE step ->> 'once' = 'true');
END $$;
GRANT EXECUTE ON FUNCTION coppice.once_steps TO PUBLIC;

-- A rerun or a retry takes its jobs from an old tree, which may be from before the file said "once". Whoever adds that word means last
-- week's payments too, so this makes those steps and their rows once-only. It skips locked jobs: a rerun or retry has just written those
-- that matter, and a new definition cannot overtake a claim. It uses jobs_pkey and jobs_tree.
CREATE FUNCTION coppice.apply_once_steps(schema_name text, run coppice.period_runs) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  names text[];
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN;
  END IF;
  names := once_steps(schema_name, run.schedule);
  IF names = '{}' THEN
    RETURN;
  END IF;
  WITH steps AS (
    SELECT id, kind FROM jobs WHERE root_id = run.root_id AND parent_id BETWEEN run.root_id AND run.root_id
      AND parent_round IS NULL AND coalesce(child_key, kind) = ANY (names)
  ) UPDATE jobs SET once_ms = 0 WHERE id = ANY (ARRAY(SELECT id FROM jobs WHERE id = ANY (ARRAY(
      SELECT run.root_id WHERE '' = ANY (names) UNION ALL SELECT id FROM steps
      UNION ALL SELECT r.id FROM steps s CROSS JOIN LATERAL (
        SELECT id FROM jobs WHERE root_id = run.root_id AND parent_id BETWEEN s.id AND s.id AND kind = s.kind OFFSET 0) r))
    AND (once_ms IS NULL AND state <> 'running') IS TRUE FOR NO KEY UPDATE SKIP LOCKED));
END $$;
GRANT EXECUTE ON FUNCTION coppice.apply_once_steps TO PUBLIC;
