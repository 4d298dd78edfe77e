-- The turns of runs that wait for needs (docs/internals/schedules.md).

-- +goose Up
-- +goose ENVSUB ON
-- The runs in which a step waits for needs. They are written only while the schedule's row is locked.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".waiting_runs (
  root_id       bigint   NOT NULL,
  idle          boolean  NOT NULL, -- it has nothing else to do, and has given up its turn
  schedule      text COLLATE "C" NOT NULL,
  deadline_jobs bigint[] NOT NULL, -- the jobs whose deadlines are set aside
  CONSTRAINT waiting_runs_pkey PRIMARY KEY (root_id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
CREATE INDEX waiting_runs_schedule ON "${COPPICE_SCHEMA:-coppice}".waiting_runs (schedule);

-- When the run's turn began after a wait for needs; NULL: it has not waited.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedule_runs ADD COLUMN resumed_at timestamptz;

-- Roles get the privileges that they have on schedule_runs. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.schedule_runs', '"${COPPICE_SCHEMA:-coppice}".schedule_runs', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class r CROSS JOIN LATERAL aclexplode(r.relacl) a JOIN pg_class t ON t.relnamespace = r.relnamespace
    WHERE r.oid = current_setting('coppice.schedule_runs')::regclass AND a.grantee <> t.relowner
      AND t.relname = 'waiting_runs'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 97; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".is_behind_needs(schema_name text, step bigint) RETURNS boolean
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN EXISTS (SELECT FROM (SELECT unnest(job_path(schema_name, step)) UNION ALL SELECT job FROM live_dependencies(schema_name, step)) AS u(job)
    WHERE (SELECT NOT sealed AND seal_by > '2210-01-01Z' AND strpos(meta::text, '"coppice.needs":') > 0 FROM jobs WHERE id = u.job));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".is_behind_needs FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".next_in_group(schema_name text, blocked bigint) RETURNS bigint
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  most CONSTANT integer := 32; -- of the step's own tree: a claim calls this function for every job that it examines
  most_earlier CONSTANT integer := 256;
  step record;
  head record;
  behind bigint[];
  older boolean;
  last_path bigint[]; -- of the step, or of the last job in the tree that it depends on
  path bigint[];
  job bigint;
BEGIN
  SELECT root_id, group_key, strpos(meta::text, '"coppice.schedule":') > 0 AS scheduled INTO step FROM jobs WHERE id = blocked;
  IF step.scheduled AND is_behind_needs(schema_name, blocked) THEN
    SELECT root_id, id INTO head FROM jobs WHERE group_key = step.group_key AND state <> 'waiting'
    ORDER BY CASE WHEN state = 'running' THEN 0 ELSE id END LIMIT 1;
    SELECT id INTO job FROM (SELECT id FROM jobs
      WHERE group_key = step.group_key AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(meta::text, '"coppice.open_ms"') = 0
        AND (root_id, id) > (step.root_id, blocked) AND (root_id, id) < (head.root_id, head.id) ORDER BY root_id, id LIMIT most) later
    WHERE id < head.id AND NOT is_behind_needs(schema_name, id) LIMIT 1;
    RETURN CASE WHEN FOUND THEN next_in_group(schema_name, job) ELSE head.id END;
  END IF;
  SELECT array_agg(id ORDER BY tree, id), min(tree) < step.root_id INTO behind, older FROM (
    SELECT id, CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END AS tree FROM jobs
    WHERE group_key = step.group_key AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE
      AND CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END <= step.root_id
    ORDER BY 2, 1 LIMIT most + 1) j;
  IF behind IS NULL THEN
    RETURN blocked;
  ELSIF older THEN -- which is also true if the step's own tree is a failure job
    SELECT id INTO job FROM jobs
    WHERE group_key = step.group_key AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE
      AND CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END < step.root_id AND root_id <> step.root_id
    ORDER BY CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END, id LIMIT 1;
    IF FOUND THEN
      RETURN job;
    END IF;
  END IF;
  SELECT greatest(job_path(schema_name, blocked), max(job_path(schema_name, d.job))) INTO last_path
  FROM live_dependencies(schema_name, blocked) d WHERE d.later;
  IF cardinality(behind) > most THEN -- search the branches that may pass instead
    RETURN (WITH RECURSIVE earlier AS (
      SELECT c.* FROM generate_series(2, cardinality(last_path)) AS depth CROSS JOIN LATERAL (
        SELECT id, group_key, state, pending FROM jobs WHERE root_id = step.root_id AND parent_id >= last_path[depth - 1]
          AND (parent_id, id) < (last_path[depth - 1], last_path[depth] + (depth = cardinality(last_path))::integer) OFFSET 0) c
      UNION ALL
      SELECT c.* FROM earlier p CROSS JOIN LATERAL (
        SELECT id, group_key, state, pending FROM jobs WHERE root_id = step.root_id AND parent_id = p.id OFFSET 0) c WHERE p.pending > 0
    ) SELECT CASE WHEN count(*) > most_earlier THEN behind[1]
        ELSE coalesce(min(id) FILTER (WHERE group_key = step.group_key AND state <> 'waiting'), blocked) END
      FROM (SELECT * FROM earlier LIMIT most_earlier + 1) e);
  END IF;
  FOREACH job IN ARRAY behind LOOP
    path := job_path(schema_name, job);
    IF path[:cardinality(last_path)] <= last_path OR path[1] <> last_path[1] THEN
      RETURN job;
    END IF;
  END LOOP;
  RETURN blocked;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".hold_undo_job() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ BEGIN
  EXECUTE format($q$WITH passed AS (
      UPDATE %1$I.schedule_waits SET root_id = $2
      WHERE ctid = ANY (ARRAY(SELECT ctid FROM %1$I.schedule_waits WHERE schedule > '' AND root_id = $1 FOR UPDATE SKIP LOCKED)) RETURNING 1
    ), added AS (
      INSERT INTO %1$I.schedule_waits (schedule, root_id) SELECT schedule, $2 FROM %1$I.waiting_runs
      WHERE root_id = $1 AND idle AND NOT EXISTS (SELECT FROM passed) ON CONFLICT DO NOTHING RETURNING 1
    )
    UPDATE %1$I.jobs SET held = true
    WHERE id = ANY ($2 || ARRAY(SELECT id FROM %1$I.jobs WHERE root_id = $2 AND parent_id IS NOT NULL))
      AND EXISTS (TABLE passed UNION ALL TABLE added)$q$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.job_id;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
