-- A child that a duplicate replaces keeps its tree's limit, and its subject and origin unless the duplicate has its own.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 27; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._replace(holder bigint, job "${COPPICE_SCHEMA:-coppice}".jobs) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
-- +goose ENVSUB OFF
$$ DECLARE
  held record;
BEGIN
  SELECT j.group_key, j.limit_key, j.root_id, j.tree_limit, j.tree_level, j.parent_id, j.meta INTO held FROM jobs j
  WHERE j.id = holder AND (j.state IN ('ready', 'scheduled') AND j.round = 0 AND j.closing IS NULL) IS TRUE FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  IF held.parent_id IS NOT NULL THEN
    job.tree_limit := held.tree_limit;
    job.tree_level := held.tree_level;
    job.limit_key := CASE WHEN held.tree_limit IS NULL THEN nullif(job.limit_key, ' ') ELSE coalesce(job.limit_key, ' ') END;
    IF held.meta::text ~ '"coppice[.](subject|origin)"' THEN
      job.meta := jsonb_strip_nulls(jsonb_build_object('coppice.subject', held.meta -> 'coppice.subject',
        'coppice.origin', held.meta -> 'coppice.origin')) || coalesce(job.meta::jsonb, '{}');
    END IF;
  END IF;
  UPDATE jobs j SET state = CASE WHEN job.run_at > now() THEN 'scheduled' ELSE 'ready' END, run_at = job.run_at,
    kind = job.kind, args = job.args, queue = job.queue, priority = job.priority, max_attempts = job.max_attempts,
    timeout_ms = job.timeout_ms, max_age_ms = job.max_age_ms, backoff_base_ms = job.backoff_base_ms, backoff_cap_ms = job.backoff_cap_ms,
    backoff_factor = job.backoff_factor, backoff_jitter = job.backoff_jitter, tags = job.tags, meta = job.meta, keep_ms = job.keep_ms,
    on_dead = job.on_dead, on_lost = job.on_lost, tolerate_count = job.tolerate_count, tolerate_ratio = job.tolerate_ratio,
    group_key = job.group_key, limit_key = job.limit_key, tree_limit = job.tree_limit, tree_level = job.tree_level,
    deadline_at = job.deadline_at, claim_seq = j.claim_seq + 1, attempt = 0, lost = 0, snoozes = 0, restores = 0,
    age_from = statement_timestamp(), parked = false, progress = NULL, checkpoint = NULL, steps = NULL, circuit = NULL
  WHERE j.id = holder;
  IF held.group_key IS NOT NULL OR held.limit_key IS NOT NULL THEN
    INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
    VALUES (job.queue, ARRAY[held.group_key], ARRAY[held.limit_key], CASE WHEN held.tree_limit IS NOT NULL THEN ARRAY[held.root_id] END);
  END IF;
  RETURN true;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
