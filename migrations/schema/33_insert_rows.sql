-- Writes checked jobs as package internal/store/live/enqueue does, but without subtransactions. Sequential scans are off
-- where jobs are looked up, because the plans are kept, and the table may have been empty when it was analyzed.

-- Inserts the jobs whose dedup keys are free (jobs_dedup), and returns their ids. It locks only the new rows, and takes
-- their keys in ascending order.
CREATE FUNCTION coppice._insert_rows(batch coppice.jobs[]) RETURNS bigint[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  ids bigint[];
  keyed tid[];
BEGIN
  WITH inserted AS (
    INSERT INTO jobs (id, parent_id, root_id, state, run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, tree_limit, tree_level, skip_on_timeout,
      dedup_ms, once_ms, once_key, blocked_on)
    SELECT id, parent_id, root_id,
      CASE WHEN pending > 0 OR NOT sealed THEN 'waiting' WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END,
      run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, tree_limit, tree_level, skip_on_timeout,
      dedup_ms, once_ms, once_key, blocked_on
    FROM unnest(batch) AS n WHERE CASE WHEN dedup_ms IS NULL OR current_setting('transaction_isolation') = 'serializable' THEN true
      ELSE NOT EXISTS (SELECT FROM completed_holders(ARRAY[n.dedup_key])) END
    ORDER BY dedup_key COLLATE "C" NULLS FIRST, id
    ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING
    RETURNING id, dedup_key, ctid AS location)
  SELECT coalesce(array_agg(id), '{}'), array_agg(location) FILTER (WHERE dedup_key IS NOT NULL) INTO ids, keyed FROM inserted;
  IF keyed IS NOT NULL THEN
    ids := ARRAY(SELECT unnest(ids) EXCEPT SELECT withdraw_duplicates(keyed));
  END IF;
  RETURN ids;
END $$;
REVOKE ALL ON FUNCTION coppice._insert_rows FROM PUBLIC;

-- Returns the job that holds a dedup key (jobs_dedup, kept_keys_pkey), and whether it may be replaced. It takes no locks.
-- A transaction that finds one waits for the synchronous standby when it commits, so that a failover cannot lose the holder.
-- A commit waits only if its transaction has written to the WAL. The message function has a fourth parameter since
-- PostgreSQL 17. Catching the lack of its privilege would take a subtransaction id.
CREATE FUNCTION coppice._holder(key text, OUT id bigint, OUT replaceable boolean)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
$$ DECLARE
  waits boolean;
BEGIN
  SELECT j.id, (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR blocked_on IS NOT NULL AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE, j.state = 'waiting' INTO id, replaceable, waits
  FROM jobs j WHERE j.dedup_key = key COLLATE "C";
  IF waits THEN
    PERFORM note_refused_inserts(ARRAY[key]);
  END IF;
  IF NOT FOUND THEN
    SELECT h.job_id, false INTO id, replaceable FROM completed_holders(ARRAY[key]) h;
  END IF;
  IF FOUND AND current_setting('synchronous_standby_names') <> '' THEN
    IF has_function_privilege(coalesce(to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text, boolean)'),
      to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text)')), 'EXECUTE')
    THEN
      PERFORM pg_catalog.pg_logical_emit_message(true, 'coppice', ''::text);
    END IF;
  END IF;
END $$;
REVOKE ALL ON FUNCTION coppice._holder FROM PUBLIC;

-- Locks the holder of a job's key (jobs_pkey) and, if it may still be replaced, overwrites it. Jobs that were parked behind
-- it get an unpark request in its new queue, which is the one that is woken.
-- A child keeps its tree's limit, and what it inherited unless the duplicate has its own. Any job keeps its tick.
-- A blocked job stays blocked, and its parents are locked first, for the reason that enqueue.lockReplacedSQL gives.
CREATE FUNCTION coppice._replace(holder bigint, job coppice.jobs) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
$$ DECLARE
  held record;
  kept text[] := '{coppice.schedule,coppice.scheduled_at,coppice.schedule_cause,coppice.schedule_zone}';
BEGIN
  PERFORM FROM jobs WHERE id = ANY (ARRAY(WITH RECURSIVE above (id) AS (
    SELECT holder UNION ALL SELECT j.parent_id FROM above a
    CROSS JOIN LATERAL (SELECT parent_id, blocked_on FROM jobs WHERE id = a.id OFFSET 0) j
    WHERE blocked_on IS NOT NULL
  ) SELECT id FROM above WHERE id <> holder)) ORDER BY id FOR UPDATE;
  SELECT j.group_key, j.limit_key, j.root_id, j.tree_limit, j.tree_level, j.parent_id, j.meta, j.sealed INTO held FROM jobs j
  WHERE j.id = holder AND (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR blocked_on IS NOT NULL AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  IF held.parent_id IS NOT NULL THEN
    job.tree_limit := held.tree_limit;
    job.tree_level := held.tree_level;
    job.limit_key := CASE WHEN held.tree_limit IS NULL THEN nullif(job.limit_key, ' ') ELSE coalesce(job.limit_key, ' ') END;
    kept := kept || '{coppice.subject,coppice.origin,coppice.share,coppice.after}'::text[]
      || CASE WHEN NOT held.sealed THEN '{coppice.on_missing}'::text[] END;
  END IF;
  IF held.meta::text ~ array_to_string(kept, '|') THEN
    job.meta := (SELECT jsonb_strip_nulls(jsonb_object_agg(k, held.meta -> k)) FROM unnest(kept) k
      WHERE k <> 'coppice.schedule_zone' OR job.meta::jsonb -> 'coppice.schedule' IS NULL) || coalesce(job.meta::jsonb, '{}');
  END IF;
  UPDATE jobs j SET state = CASE WHEN j.state = 'waiting' THEN j.state WHEN job.run_at > now() THEN 'scheduled' ELSE 'ready' END, run_at = job.run_at,
    kind = job.kind, args = job.args, queue = job.queue, priority = job.priority, max_attempts = job.max_attempts,
    timeout_ms = job.timeout_ms, max_age_ms = job.max_age_ms, backoff_base_ms = job.backoff_base_ms, backoff_cap_ms = job.backoff_cap_ms,
    backoff_factor = job.backoff_factor, backoff_jitter = job.backoff_jitter, tags = job.tags, meta = job.meta, keep_ms = job.keep_ms,
    on_dead = job.on_dead, on_lost = job.on_lost, tolerate_count = job.tolerate_count, tolerate_ratio = job.tolerate_ratio,
    group_key = job.group_key, limit_key = job.limit_key, tree_limit = job.tree_limit, tree_level = job.tree_level,
    skip_on_timeout = job.skip_on_timeout, dedup_ms = job.dedup_ms, once_ms = job.once_ms, once_key = job.once_key,
    deadline_at = job.deadline_at, claim_seq = j.claim_seq + 1, attempt = 0, lost = 0, snoozes = 0, restores = 0,
    age_from = statement_timestamp(), parked = false, progress = NULL, checkpoint = NULL, steps = NULL, circuit = NULL
  WHERE j.id = holder;
  IF held.group_key IS NOT NULL OR held.limit_key IS NOT NULL THEN
    INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
    VALUES (job.queue, ARRAY[held.group_key], ARRAY[held.limit_key], CASE WHEN held.tree_limit IS NOT NULL THEN ARRAY[held.root_id] END);
  END IF;
  RETURN true;
END $$;
REVOKE ALL ON FUNCTION coppice._replace FROM PUBLIC;

-- Inserts a job without children. The outcome is inserted, duplicate or replaced. A try that finds the key held takes
-- nothing, so locking the holder afterwards keeps the lock order.
CREATE FUNCTION coppice._insert_one(
  job coppice.jobs, on_duplicate text, OUT id bigint, OUT outcome text
) LANGUAGE plpgsql AS
$$ DECLARE
  holder record;
BEGIN
  FOR try IN 1..100 LOOP
    IF cardinality(_insert_rows(ARRAY[job])) = 1 THEN
      id := job.id;
      outcome := 'inserted';
      RETURN;
    END IF;
    holder := _holder(job.dedup_key);
    id := holder.id;
    IF on_duplicate = 'replace' AND holder.replaceable AND coalesce(_required_kind(holder.id) = job.kind, true) THEN
      outcome := CASE WHEN _replace(holder.id, job) THEN 'replaced' END;
    ELSIF holder.id IS NOT NULL THEN
      outcome := 'duplicate';
    END IF;
    IF outcome IS NOT NULL THEN
      RETURN;
    END IF;
  END LOOP;
  RAISE serialization_failure USING MESSAGE = 'a dedup key was repeatedly taken and released during the insert; insert again';
END $$;
REVOKE ALL ON FUNCTION coppice._insert_one FROM PUBLIC;

-- Returns the path of a field of a job in its document. Jobs are numbered from 1 in preorder; parents has 0 for the root,
-- and ordinals has each job's index among its siblings.
CREATE FUNCTION coppice._path(parents integer[], ordinals integer[], job integer, field text) RETURNS text
LANGUAGE plpgsql AS
$$ DECLARE
  steps text[] := '{}';
BEGIN
  WHILE job > 1 LOOP
    steps := array_prepend(format('children[%s]', ordinals[job]), steps);
    job := parents[job];
  END LOOP;
  IF cardinality(steps) > 12 THEN
    steps := steps[:6] || '*'::text || steps[cardinality(steps) - 4:];
  END IF;
  RETURN array_to_string(steps || nullif(field, ''), '.');
END $$;
REVOKE ALL ON FUNCTION coppice._path FROM PUBLIC;

-- Inserts a tree, whose jobs are in preorder. It first takes all dedup keys with one statement, and so in order. It then
-- removes its own new rows below the jobs that are skipped (jobs_pkey), and inserts the rest.
CREATE FUNCTION coppice._insert_many(
  batch coppice.jobs[], policies text[], parents integer[], ordinals integer[], OUT id bigint, OUT outcome text
) LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
$$ DECLARE
  job jobs := batch[1];
  earlier bigint; -- the holder of the root's key, in case it ends during the insert
  holder bigint;
  path text;
  keyed jobs[];
  taken bigint[];
  held boolean[];
  omitted boolean[] := array_fill(false, ARRAY[cardinality(batch)]);
  skipped integer[] := array_fill(0, ARRAY[cardinality(batch)]); -- of each job's children
  rest jobs[] := '{}';
  freed text[] := '{}'; -- the keys of the removed rows, which a later job of the tree may take
  has_new_work boolean; -- a once-only job has got its key; otherwise the tree may be a repeated insert
BEGIN
  id := job.id;
  outcome := 'inserted';
  keyed := ARRAY(SELECT j FROM unnest(batch) AS j WHERE j.dedup_key IS NOT NULL);
  IF cardinality(keyed) = 0 THEN
    PERFORM _insert_rows(batch);
    RETURN;
  END IF;
  IF job.dedup_key IS NOT NULL THEN
    earlier := (_holder(job.dedup_key)).id;
  END IF;
  taken := _insert_rows(keyed);
  held := ARRAY(
    SELECT bool_or(u.has_key) AND count(*) = 1
    FROM (SELECT j.id, j.dedup_key IS NOT NULL FROM unnest(batch) AS j UNION ALL SELECT unnest(taken), false) AS u(id, has_key)
    GROUP BY u.id ORDER BY u.id);
  has_new_work := EXISTS (SELECT FROM unnest(keyed) AS j WHERE j.once_key IS NOT NULL AND j.id = ANY (taken));

  FOR i IN 1..cardinality(batch) LOOP
    job := batch[i];
    IF held[i] AND job.dedup_key = ANY (freed) AND NOT omitted[parents[i]] THEN
      held[i] := cardinality(_insert_rows(ARRAY[job])) = 0;
    END IF;
    IF i > 1 AND omitted[parents[i]] THEN
      omitted[i] := true;
      IF job.dedup_key IS NOT NULL AND NOT held[i] THEN
        DELETE FROM jobs j WHERE j.id = job.id;
        freed := array_append(freed, job.dedup_key);
      END IF;
    ELSIF held[i] AND policies[i] <> 'skip' AND job.once_key IS NOT NULL AND has_new_work
      AND NOT EXISTS (SELECT FROM jobs j WHERE j.dedup_key = job.dedup_key COLLATE "C" AND j.once_key IS NULL)
    THEN -- the check at its start knows the work by that key anyway
      job.dedup_key := NULL;
      job.dedup_ms := NULL;
      batch[i] := job;
    ELSIF held[i] AND policies[i] <> 'skip' THEN
      holder := (_holder(job.dedup_key)).id;
      path := _path(parents, ordinals, i, 'dedup_key');
      RAISE unique_violation USING COLUMN = path, CONSTRAINT = 'jobs_dedup',
        MESSAGE = format('%s: %s is held by %s', path, _quote(job.dedup_key), coalesce(
          (SELECT 'completed job ' || h.job_id || ' until its period ends' FROM completed_holders(ARRAY[job.dedup_key]) h),
          'live job ' || holder, 'a job that has just ended')),
        HINT = 'The tree was not inserted. Wait for that job, use another key, or set on_duplicate to skip.';
    ELSIF held[i] AND i = 1 THEN
      omitted[i] := true;
      id := coalesce((_holder(job.dedup_key)).id, earlier);
      outcome := 'duplicate';
      IF id IS NULL THEN -- taking the key now would be out of order
        RAISE serialization_failure USING MESSAGE = 'a dedup key was taken and released during the insert; insert again';
      END IF;
    ELSIF held[i] THEN
      omitted[i] := true;
      skipped[parents[i]] := skipped[parents[i]] + 1;
    END IF;
  END LOOP;

  FOR i IN 1..cardinality(batch) LOOP
    CONTINUE WHEN omitted[i];
    job := batch[i];
    job.pending := job.pending - skipped[i];
    IF job.dedup_key IS NULL THEN
      rest := array_append(rest, job);
    ELSIF skipped[i] > 0 THEN
      UPDATE jobs j SET pending = job.pending,
        state = CASE WHEN job.pending > 0 OR NOT j.sealed THEN 'waiting' WHEN j.run_at > now() THEN 'scheduled' ELSE 'ready' END
      WHERE j.id = job.id;
    END IF;
  END LOOP;
  PERFORM _insert_rows(rest);
END $$;
REVOKE ALL ON FUNCTION coppice._insert_many FROM PUBLIC;

-- Wakes the workers of a queue when the transaction commits, as package internal/store/base/notify does. The server sends
-- equal notifications of one transaction once.
CREATE FUNCTION coppice._wake(schema_name text, queue text) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  name bytea := convert_to(schema_name, 'UTF8');
BEGIN
  PERFORM pg_notify(
    CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
    CASE WHEN strpos(queue, E'\t') > 0 THEN queue || E'\t' ELSE queue END);
END $$;
REVOKE ALL ON FUNCTION coppice._wake FROM PUBLIC;

-- Returns the kind of a live job whose parent requires it, and otherwise NULL. It uses the primary keys, without locks.
CREATE FUNCTION coppice._required_kind(child bigint) RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
$$ BEGIN
  RETURN (SELECT j.kind FROM jobs j WHERE j.id = child AND (
    SELECT meta FROM jobs WHERE id = j.parent_id UNION ALL SELECT meta FROM dead_jobs WHERE id = j.parent_id LIMIT 1
  )::text ~ '[{,] *"coppice[.]on_missing": *"cancel"');
END $$;
REVOKE ALL ON FUNCTION coppice._required_kind FROM PUBLIC;
