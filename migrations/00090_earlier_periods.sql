-- Records the periods from before the previous migration, as far as their outcomes are known. It scans the live jobs, the dead letters
-- and the audit log, but not the history. Only its last statements block writers, and only those of schedules.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 90; oldest program version 1';

SELECT set_config('coppice.periods', '"${COPPICE_SCHEMA:-coppice}".periods', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  callers_path text := current_setting('search_path');
  schema_name text := (SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = current_setting('coppice.periods')::regclass);
  entry record;
  unfinished bigint[];
BEGIN
  IF schema_name = '"' || chr(36) || 'user"' THEN -- which no search_path can hold
    RETURN;
  END IF;
  PERFORM set_config('search_path', 'pg_catalog, ' || schema_name || ', pg_temp', true);
  IF NOT EXISTS (SELECT FROM schedules) THEN
    PERFORM set_config('search_path', callers_path, true);
    RETURN;
  END IF;

  -- Trees become current in the order of their ids, so those that triggers have already recorded stay current.
  INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'retried' FROM periods WHERE root_id IS NOT NULL;

  -- A schedule has forgotten all but its latest runs. Others count if they are live, or have a dead letter, an operator's decision or
  -- a failure job. The audit log tells which definition applied.
  FOR entry IN
    WITH audited AS MATERIALIZED (
      SELECT action, at, root_id, job_id, CASE action WHEN 'schedule_update' THEN detail END AS detail FROM audit
      WHERE action IN ('schedule_update', 'complete', 'detach')
    ), definitions AS MATERIALIZED (
      SELECT detail ->> 'schedule' AS name, detail -> 'before' AS settings, at AS ends,
        lag(at, 1, '-infinity') OVER (PARTITION BY detail ->> 'schedule' ORDER BY at) AS begins FROM audited WHERE detail IS NOT NULL
    ), candidates AS (
      SELECT root_id FROM jobs WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.schedule":') > 0
      UNION SELECT root_id FROM dead_jobs WHERE parent_id IS NOT NULL OR strpos(meta::text, '"coppice.schedule":') > 0
      UNION SELECT root_id FROM dismissed_jobs UNION SELECT root_id FROM failures UNION SELECT root_id FROM reruns
      UNION SELECT root_id FROM audited WHERE action = 'complete'
      EXCEPT SELECT job_id FROM schedule_runs WHERE started_at IS NOT NULL
      EXCEPT SELECT job_id FROM failure_jobs EXCEPT SELECT root_id FROM audited WHERE action = 'detach' AND job_id = root_id
    ), forgotten AS (
      SELECT s.name, json_build_object('job_id', c.root_id, 'started_at', j.created_at,
        'scheduled_at', substring(j.meta::text FROM '[{,] *"coppice[.]scheduled_at": *"([0-9T:.-]+Z)"'),
        'cause', coalesce(substring(j.meta::text FROM '[{,] *"coppice[.]schedule_cause": *"(tick|backfill)"'), 'trigger')) AS run, j.created_at AS at
      FROM candidates c LEFT JOIN failures f USING (root_id) CROSS JOIN LATERAL (
        SELECT meta, created_at FROM jobs WHERE id IN (c.root_id, f.job_id)
        UNION ALL SELECT meta, created_at FROM history WHERE id IN (c.root_id, f.job_id)
        UNION ALL SELECT meta, created_at FROM dead_jobs WHERE root_id IN (c.root_id, f.job_id)
        UNION ALL SELECT meta, created_at FROM dismissed_jobs WHERE root_id = c.root_id LIMIT 1) j
      JOIN schedules s ON s.name = substring(j.meta::text FROM '[{,] *"coppice[.]schedule": *"([^"]*)"')
      WHERE s.runs_started > (SELECT count(*) FROM schedule_runs WHERE schedule = s.name AND started_at IS NOT NULL) OR j.created_at >= s.created_at
    )
    SELECT s.name, r.run, coalesce(d.settings, json_strip_nulls(json_build_object('cron', s.cron, 'zone', s.zone, 'params', s.params))) AS settings
    FROM (SELECT * FROM forgotten UNION ALL
      SELECT schedule, to_json(r), coalesce(started_at, through_at) FROM schedule_runs r WHERE started_at IS NOT NULL OR cause = 'tick') r
    JOIN schedules s USING (name) LEFT JOIN definitions d ON d.name = s.name AND r.at > d.begins AND r.at <= d.ends
    WHERE r.run ->> 'scheduled_at' IS NOT NULL
  LOOP
    BEGIN
      IF entry.run ->> 'started_at' IS NULL THEN
        PERFORM _record_older_ticks(s, entry.settings, json_populate_record(NULL::schedule_runs, entry.run)) FROM schedules s WHERE name = entry.name;
      ELSE
        PERFORM _record_older_run(s, entry.settings, json_populate_record(NULL::schedule_runs, entry.run)) FROM schedules s WHERE name = entry.name;
      END IF;
    EXCEPTION WHEN data_exception THEN -- anyone can insert a job with such metadata
      NULL;
    END;
  END LOOP;

  -- A rerun has the period of its original, even if it has left no history. Its outcome is then unknown.
  WITH added AS (
    INSERT INTO period_runs AS known (root_id, rerun_of, state, schedule, tick, cause, started_at, starts_at, position, kind, value)
    SELECT DISTINCT ON (later.root_id) later.root_id, r.root_id, 'ended', r.schedule, r.tick, r.cause, r.started_at, r.starts_at, r.position, r.kind, r.value
    FROM period_runs r JOIN reruns own USING (root_id) JOIN reruns later ON later.original_id = own.original_id AND later.root_id > r.root_id
    ORDER BY later.root_id, r.kind IS NULL, r.root_id DESC
    ON CONFLICT (root_id) DO UPDATE SET rerun_of = coalesce(known.rerun_of, excluded.rerun_of), starts_at = coalesce(known.starts_at, excluded.starts_at),
      position = coalesce(known.position, excluded.position), kind = coalesce(known.kind, excluded.kind), value = coalesce(known.value, excluded.value)
    RETURNING root_id
  ) INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'started' FROM added ON CONFLICT DO NOTHING;
  UPDATE period_runs r SET operator_completed = a.completed, dismissed = a.dismissed FROM (
    SELECT root_id, bool_or(action = 'complete') AS completed, bool_or(action = 'dismiss') AND NOT bool_or(action IN ('undismiss', 'delete')) AS dismissed
    FROM audit WHERE action IN ('complete', 'dismiss', 'undismiss', 'delete') GROUP BY root_id) a WHERE a.root_id = r.root_id;
  SET CONSTRAINTS record_periods IMMEDIATE;

  -- Unless every run now has a record, only covered can tell which of the other ticks have run.
  UPDATE schedules s SET covered_before = covered WHERE runs_started > (SELECT count(*) FROM period_runs r
    WHERE r.schedule = s.name AND r.rerun_of IS NULL AND (r.kind = _period_kind(s.params) OR r.cause = 'trigger'));

  -- Workers do not see the new runs before the commit. Lock the roots of those that can still change, and read them again.
  unfinished := ARRAY(SELECT root_id FROM period_runs WHERE state IN ('running', 'stalled', 'dead'));
  PERFORM FROM jobs WHERE id = ANY (unfinished) ORDER BY id FOR SHARE;
  PERFORM FROM dead_jobs WHERE id = ANY (unfinished) ORDER BY id FOR SHARE;
  INSERT INTO period_changes (root_id, job_id, event) SELECT id, id, 'changed' FROM unnest(unfinished) AS id
  UNION ALL SELECT root_id, job_id, 'changed' FROM period_steps WHERE root_id = ANY (unfinished) AND state IN ('pending', 'stalled', 'dead');
  SET CONSTRAINTS record_periods DEFERRED;
  PERFORM set_config('search_path', callers_path, true);
END $$$$;
-- +goose StatementEnd
