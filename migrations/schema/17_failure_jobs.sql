-- Inserts the failure job of a tree in the transaction that fails it (docs/internals/failure-jobs.md), and keeps the records of failure
-- jobs and reruns (docs/internals/end-states.md).

-- The latest failure of each tree that has a failure job. One failure inserts one job: the tree must be retried, or recover, before it can
-- insert another. The row outlasts the history of both trees.
CREATE TABLE coppice.failures (
  root_id     bigint NOT NULL, -- The tree that failed.
  due_at      timestamptz NOT NULL DEFAULT now() + interval '1 day', -- When a reaper next checks whether the row is still needed.
  undoes      boolean NOT NULL DEFAULT false, -- The failure job is an undo job: it reverses the tree's work.
  retried     boolean NOT NULL DEFAULT false, -- The tree has been retried since this failure.
  reason      text COLLATE "C" NOT NULL, -- How the tree failed: dead, stalled or cancelled (tree.FailureReason).
  job_id      bigint, -- The failure job, or its latest rerun. NULL: the database rejected its insert.
  error       text, -- Why the database rejected it.
  recovery    text COLLATE "C", -- How a stall ended without a retry: a dead job was 'completed' or 'removed'. NULL: it has not.
  repaired_by bigint, -- The tree that has completed the work since: this one, or another of its runs.
  -- The root's kind, if the tree is a run of a pipeline file. With the next two, it identifies the other runs of the same work.
  kind        text COLLATE "C",
  args        json, -- The root's args, which are the run's params.
  created_at  timestamptz, -- When the root was inserted.
  CONSTRAINT failures_pkey PRIMARY KEY (root_id)
);

CREATE INDEX failures_due ON coppice.failures (due_at);

-- Every failure job of the trees in failures, including the earlier ones, their reruns and the parts detached from them.
CREATE TABLE coppice.failure_jobs (
  job_id    bigint NOT NULL, -- The root of the failure job.
  root_id   bigint NOT NULL, -- The tree that failed.
  undoes    boolean NOT NULL, -- It is an undo job.
  completed boolean NOT NULL DEFAULT false, -- It has completed with all of its descendants. Recorded only for an undo job.
  CONSTRAINT failure_jobs_pkey PRIMARY KEY (job_id)
);

CREATE INDEX failure_jobs_tree ON coppice.failure_jobs (root_id, job_id);

-- Every tree that is a rerun or has one. Suppose that tree 1 is rerun from its root as 2, and 2 from one of its steps as 3. All three have the
-- original 1. Only 3 reuses results, so their work_id is 1, 2 and 2.
CREATE TABLE coppice.reruns (
  root_id     bigint NOT NULL, -- The tree.
  original_id bigint NOT NULL, -- The first tree of its chain of reruns. The trees that share it are the runs of that original.
  -- The first tree of its chain of reruns that reuse results. An undo job reverses the work of all the trees that share it.
  work_id     bigint NOT NULL,
  due_at      timestamptz NOT NULL DEFAULT now() + interval '1 day', -- When a reaper next checks whether the row is still needed.
  skips_undo  boolean NOT NULL DEFAULT false, -- A failure does not start its undo job, which would also reverse the reused work.
  -- In the row of an original: the last bulk operation that repeated one of its runs. That row lasts as long as any run is stored.
  bulk_id     bigint,
  original_at timestamptz, -- When the original was inserted, which its history may no longer tell. NULL: it is not known.
  CONSTRAINT reruns_pkey PRIMARY KEY (root_id)
);

CREATE INDEX reruns_original ON coppice.reruns (original_id, root_id);

CREATE INDEX reruns_due ON coppice.reruns (due_at);

-- How each rerun has ended, for the report of a bulk rerun. A row lasts as long as its bulk operation, or its tree's row in reruns.
CREATE TABLE coppice.rerun_outcomes (
  root_id bigint NOT NULL, -- The new tree.
  bulk_id bigint, -- The bulk operation that inserted it. NULL: none did.
  due_at  timestamptz NOT NULL DEFAULT now() + interval '1 day', -- When a reaper next checks whether the row is still needed.
  outcome text, -- How its root last ended: completed, dead, cancelled or unknown. NULL: it has not ended.
  CONSTRAINT rerun_outcomes_pkey PRIMARY KEY (root_id)
);

CREATE INDEX rerun_outcomes_bulk ON coppice.rerun_outcomes (bulk_id, root_id) WHERE bulk_id IS NOT NULL;

CREATE INDEX rerun_outcomes_due ON coppice.rerun_outcomes (due_at);

-- Checks the fields of a document that define a failure job, and returns the metadata that holds them.
CREATE FUNCTION coppice._on_failure(fields jsonb, is_child boolean) RETURNS jsonb
LANGUAGE plpgsql AS
$$ DECLARE
  known CONSTANT text[] := '{cancelled,dead,stalled}';
  reasons text[] := _strings('on_failure_when', coalesce(fields ->> 'on_failure_when', '[]'));
  undoes text := nullif(fields ->> 'on_failure_undoes', 'false');
  document text := fields ->> 'on_failure';
  field text;
BEGIN
  IF undoes <> 'true' THEN
    PERFORM _expected('on_failure_undoes', 'true or false', undoes);
  ELSIF document IS NULL AND undoes IS NULL AND reasons = '{}' THEN
    RETURN '{}';
  ELSIF document IS NULL THEN
    PERFORM _refuse('on_failure', 'required with on_failure_when or on_failure_undoes');
  ELSIF NOT starts_with(document, '{') THEN
    PERFORM _refuse('on_failure', 'expected an object with a kind');
  END IF;
  BEGIN
    IF _job_fields(document) ? 'on_failure' THEN
      PERFORM _refuse('on_failure', 'a failure job cannot have one of its own');
    ELSIF is_child THEN
      PERFORM _refuse('', 'applies to a whole tree, and this job is a child; set it on the root');
    END IF;
    document := _unshield(document);
    PERFORM _insert_document(replace(document, chr(10), ''), NULL, false);
  EXCEPTION WHEN invalid_parameter_value THEN
    GET STACKED DIAGNOSTICS field = COLUMN_NAME;
    RAISE invalid_parameter_value USING COLUMN = concat_ws('.', 'on_failure', nullif(field, '')),
      MESSAGE = 'on_failure' || CASE field WHEN '' THEN ': ' ELSE '.' END || SQLERRM;
  END;
  PERFORM _refuse('on_failure_when', _quote(r) || ' is not one of dead, stalled, cancelled') FROM unnest(reasons) AS r WHERE r <> ALL (known);
  RETURN jsonb_strip_nulls(jsonb_build_object('', 'coppice.on_failure', 'coppice.on_failure', document, 'coppice.on_failure_undoes', undoes,
    'coppice.on_failure_when', (SELECT string_agg(r, ',') FROM unnest(known) AS r WHERE reasons = '{}' OR r = ANY (reasons))));
END $$;
REVOKE ALL ON FUNCTION coppice._on_failure FROM PUBLIC;

-- Checks that a root can hold the rows of a failure job, and that nothing can prevent their insert.
CREATE FUNCTION coppice._check_failure_job(batch coppice.jobs[]) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  size bigint := (SELECT sum(octet_length(j.args::text) + (SELECT coalesce(sum(octet_length(key || value)), 0) FROM json_each_text(j.meta)))
    FROM unnest(batch) AS j);
BEGIN
  IF EXISTS (SELECT FROM unnest(batch) AS j WHERE j.dedup_key IS NOT NULL) THEN
    PERFORM _refuse('', 'a failure job cannot have dedup keys, which could prevent its insert');
  ELSIF cardinality(batch) > 100 OR size > 16384 THEN
    PERFORM _refuse('', format('has %s jobs with %s bytes of args and metadata, and the limits are 100 and 16384; let it fan out',
      cardinality(batch), size));
  END IF;
END $$;
REVOKE ALL ON FUNCTION coppice._check_failure_job FROM PUBLIC;

-- Copies the params of a pipeline file's run to the record of its failure, unless that has them. Encrypted args are bound to their
-- kind, so they stay readable. It locks the tree's row of failures, by the primary key.
CREATE FUNCTION coppice._keep_params(root bigint, root_kind text, root_args json, root_created_at timestamptz) RETURNS void
LANGUAGE plpgsql AS
$$ BEGIN
  UPDATE failures SET kind = root_kind, args = root_args, created_at = root_created_at
  WHERE root_id = root AND kind IS NULL AND starts_with(root_kind, 'pipeline:');
END $$;
REVOKE ALL ON FUNCTION coppice._keep_params FROM PUBLIC;

-- Records that a tree has completed, in its own failure and in those of its other runs. It locks their rows of failures in ascending
-- order, and uses the primary keys and reruns_original.
CREATE FUNCTION coppice._repair_failures(root bigint) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  run bigint;
BEGIN
  FOR run IN
    SELECT root UNION SELECT root_id FROM reruns WHERE original_id = (SELECT original_id FROM reruns WHERE root_id = root) ORDER BY 1
  LOOP
    UPDATE failures SET repaired_by = root WHERE root_id = run AND repaired_by IS NULL;
  END LOOP;
END $$;
REVOKE ALL ON FUNCTION coppice._repair_failures FROM PUBLIC;

-- Inserts the failure job in a root's metadata if it applies, and none was inserted since the tree last recovered. It locks the
-- tree's row of failures, and otherwise only new rows (primary keys, jobs_tree). An undo job that applies to stalls also applies to
-- the death that takes their place. A job that the database rejects must not prevent the outcome, so its error is recorded.
CREATE FUNCTION coppice._fail_tree(schema_name text, root bigint, root_meta json, how text, cause bigint) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  reasons text[] := string_to_array(substring(root_meta::text FROM '[{,] *"coppice[.]on_failure_when": *"([a-z,]*)"'), ',');
  undo boolean := strpos(root_meta::text, '"coppice.on_failure_undoes":') > 0;
  job bigint;
BEGIN
  IF (how = ANY (reasons) OR undo AND how = 'dead' AND cause <> root AND 'stalled' = ANY (reasons)) IS NOT TRUE
    OR undo AND EXISTS (SELECT FROM reruns WHERE root_id = root AND skips_undo)
  THEN
    RETURN;
  END IF;
  -- If a tree is cancelled because its dead job was removed, it never recovered, and this is still the same failure.
  INSERT INTO failures AS f (root_id, reason, undoes) VALUES (root, how, undo) ON CONFLICT (root_id)
  DO UPDATE SET reason = how, retried = false, recovery = NULL, undoes = undo, job_id = NULL, error = NULL,
    repaired_by = NULL, kind = NULL, args = NULL, created_at = NULL
  WHERE f.retried OR f.recovery = 'completed' OR f.recovery = 'removed' AND strpos(root_meta::text, '"coppice.missing":') = 0;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  PERFORM _keep_params(root, kind, args, created_at) FROM (SELECT kind, args, created_at FROM jobs WHERE id = root
    UNION ALL SELECT kind, args, created_at FROM dead_jobs WHERE id = root LIMIT 1) r;
  BEGIN
    IF root_meta ->> '' IS NULL THEN
      RAISE 'it was given as metadata to an older release, which did not check its queues';
    END IF;
    job := (_insert_document((root_meta ->> 'coppice.on_failure') COLLATE "C", schema_name, true)).id;
    UPDATE jobs SET meta = _encode_meta(jsonb_strip_nulls(jsonb_build_object('coppice.share', root_meta ->> 'coppice.share'))
      || coalesce(meta::jsonb, '{}') || jsonb_build_object(
      'coppice.failed_tree', root::text, 'coppice.failure_reason', how, 'coppice.failed_job', cause::text))::json
    WHERE id = ANY (job || ARRAY(SELECT id FROM jobs WHERE root_id = job AND parent_id IS NOT NULL));
    UPDATE failures SET job_id = job WHERE root_id = root;
    INSERT INTO failure_jobs (job_id, root_id, undoes) VALUES (job, root, undo);
    IF undo THEN
      PERFORM hold_undo_job(schema_name, root, job);
      -- It may also reverse the once-only work that the tree has skipped (once_work_skipped).
      UPDATE once_work SET undo_in = root, undo_at = clock_timestamp() WHERE skipped_in = root;
    END IF;
  EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded OR plpgsql_error THEN
    UPDATE failures SET error = SQLERRM WHERE root_id = root;
    RAISE WARNING 'the failure job of tree % cannot be inserted: %', root, SQLERRM;
  END;
END $$;
REVOKE ALL ON FUNCTION coppice._fail_tree FROM PUBLIC;

-- Fails the tree of a parent if that is stalled. The share of an open parent's dead children counts only once it is sealed, unless
-- its producer is dead. With an undo job, the parent is stopped instead, and must be locked. It uses jobs_pkey and dead_jobs_tree.
CREATE FUNCTION coppice._stall_tree(schema_name text, parent bigint) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  s record;
BEGIN
  SELECT p.root_id, r.meta, coalesce(substring(c.closing_why FROM '^job ([0-9]{1,18}) died$')::bigint, c.id) AS cause INTO s
  FROM (SELECT * FROM jobs WHERE id = parent OFFSET 0) p
  CROSS JOIN LATERAL (SELECT meta, closing FROM jobs WHERE id = p.root_id OFFSET 0) r
  CROSS JOIN LATERAL (SELECT id, meta, closing_why FROM dead_jobs WHERE root_id = p.root_id AND (parent_id, id) > (p.id, 0) AND parent_id <= p.id
    ORDER BY parent_id, id LIMIT 1) c
  WHERE p.state = 'waiting' AND p.stalled_at IS NOT NULL AND p.closing IS NULL AND r.closing IS NULL
    AND r.meta::text ~ '[{,] *"coppice[.]on_failure_when": *"[a-z,]*stalled'
    AND (NOT p.sealed AND strpos(c.meta::text, 'coppice.producer":') > 0
      OR (p.sealed OR p.tolerate_ratio = 0) AND p.on_dead <> 'proceed' AND p.dead > p.tolerate_count
        AND (p.dead::float8 / greatest(p.pending + p.completed + p.cancelled + p.removed + p.dead, 1))::real > p.tolerate_ratio);
  IF NOT FOUND THEN
    RETURN;
  ELSIF strpos(s.meta::text, '"coppice.on_failure_undoes":') > 0 AND NOT EXISTS (SELECT FROM reruns WHERE root_id = s.root_id AND skips_undo) THEN
    UPDATE jobs SET closing = 'fail_fast', closing_why = 'job ' || s.cause || ' died', stalled_at = NULL WHERE id = parent;
  ELSE
    PERFORM _fail_tree(schema_name, s.root_id, s.meta, 'stalled', s.cause);
  END IF;
END $$;
REVOKE ALL ON FUNCTION coppice._stall_tree FROM PUBLIC;

-- Refuses to retry or detach part of a tree whose work was undone, unless the transaction allows it and the undo job has ended. The
-- caller has checked that without a lock, and an undo job may have started since. It locks the tree's row of failures, with the timeout
-- of follow_failures, and uses the primary keys.
CREATE FUNCTION coppice.refuse_undone(schema_name text, root bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '800ms'
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  job bigint := (SELECT CASE WHEN undoes AND NOT retried THEN job_id END FROM failures WHERE root_id = root FOR UPDATE);
BEGIN
  IF job IS NOT NULL AND (current_setting('coppice.allow_undone', true) IS DISTINCT FROM 'true'
    OR EXISTS (SELECT FROM jobs WHERE id = job) OR EXISTS (SELECT FROM dead_jobs WHERE id = job))
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('failure job %s undoes the work of tree %s; '
      'when it has ended, the tree can be retried with --allow-undone', job, root);
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION coppice.refuse_undone TO PUBLIC;

-- Records that the stall of a tree has ended without a retry, unless the whole tree is ending. It locks the tree's row of failures,
-- and uses the primary keys.
CREATE FUNCTION coppice._recover_tree(root bigint, how text) RETURNS void
LANGUAGE plpgsql AS
$$ BEGIN
  UPDATE failures SET recovery = how WHERE root_id = root AND reason = 'stalled' AND recovery IS DISTINCT FROM 'completed'
    AND (SELECT closing IS NULL FROM jobs WHERE id = root);
END $$;
REVOKE ALL ON FUNCTION coppice._recover_tree FROM PUBLIC;

-- Records how an undo job has ended, because its history may expire before the tree that it undoes. It has not completed if it went
-- on without one of its descendants. It locks the job's row of failure_jobs, and uses dead_jobs_tree, history_tree and audit_tree.
-- A completed undo frees the kept keys and the once-only work of the runs that share the work, and locks those (reruns_original,
-- kept_keys_tree, once_work_tree).
CREATE FUNCTION coppice._end_undo(job bigint, root_completed boolean) RETURNS void
LANGUAGE plpgsql AS
$$ DECLARE
  undone bigint;
  runs bigint[];
BEGIN
  UPDATE failure_jobs SET completed = root_completed AND NOT EXISTS (SELECT FROM dead_jobs WHERE root_id = job)
    AND NOT EXISTS (SELECT FROM history WHERE root_id = job AND parent_id IS NOT NULL AND (state = 'cancelled' OR cancelled + removed > 0))
    AND NOT EXISTS (SELECT FROM audit WHERE root_id = job AND action IN ('delete', 'purge', 'discard'))
  WHERE job_id = job AND undoes RETURNING CASE WHEN completed THEN root_id END INTO undone;
  IF (SELECT job_id FROM failures WHERE root_id = undone) = job THEN -- not just a detached part of the undo
    runs := undone || ARRAY(
      SELECT o.root_id FROM reruns own CROSS JOIN LATERAL (SELECT * FROM reruns WHERE original_id = own.original_id OFFSET 0) o
      WHERE own.root_id = undone AND o.work_id = own.work_id);
    DELETE FROM kept_keys WHERE expires_at > clock_timestamp() AND root_id = ANY (runs);
    UPDATE once_work SET done_by = NULL, done_in = NULL, done_at = NULL WHERE done_in = ANY (runs);
  END IF;
END $$;
REVOKE ALL ON FUNCTION coppice._end_undo FROM PUBLIC;

-- Records that new_root is a rerun of old_root. reuses: it keeps some of that tree's results, and so shares its work. If a new tree
-- replaces several, their runs are merged. The rerun of a failure job takes that job's place. It locks the original's row of reruns,
-- with the timeout of follow_failures, and uses the primary keys and reruns_original.
CREATE FUNCTION coppice.link_rerun(schema_name text, old_root bigint, new_root bigint, reuses boolean, undoes_reused boolean) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '800ms'
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  source record;
  other bigint;
  began timestamptz;
  failed bigint;
  is_undo boolean;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN;
  END IF;
  INSERT INTO reruns (root_id, original_id, work_id) VALUES (old_root, old_root, old_root) ON CONFLICT DO NOTHING;
  SELECT * INTO source FROM reruns WHERE root_id = old_root;
  PERFORM FROM reruns WHERE root_id = source.original_id FOR UPDATE;
  INSERT INTO reruns (root_id, original_id, work_id, skips_undo)
  VALUES (new_root, source.original_id, CASE WHEN reuses THEN source.work_id ELSE new_root END, reuses AND NOT undoes_reused)
  ON CONFLICT DO NOTHING;
  other := (SELECT original_id FROM reruns WHERE root_id = new_root);
  IF other <> source.original_id THEN
    UPDATE reruns SET original_id = least(other, source.original_id) WHERE original_id = greatest(other, source.original_id);
  END IF;
  other := least(other, source.original_id);
  PERFORM free_repeated_keys(schema_name, other, new_root);
  IF (SELECT tolerate_count > 0 FROM jobs WHERE id = new_root) THEN -- the old root may have tolerated its dead optional steps
    UPDATE jobs SET tolerate_count = 0 WHERE id = new_root AND EXISTS (SELECT FROM (
      SELECT meta FROM jobs WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root
      UNION ALL SELECT meta FROM history WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root) step
      WHERE strpos(step.meta::text, '"coppice.optional":') > 0);
  END IF;
  PERFORM record_rerun(schema_name, old_root, new_root);
  began := coalesce((SELECT original_at FROM reruns WHERE root_id = other), (SELECT created_at FROM history WHERE id = other LIMIT 1),
    (SELECT created_at FROM dead_jobs WHERE id = other), (SELECT created_at FROM jobs WHERE id = other));
  UPDATE reruns SET original_at = began WHERE original_id = other AND original_at IS DISTINCT FROM began;
  INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT new_root, root_id, undoes FROM failure_jobs WHERE job_id = old_root
  ON CONFLICT DO NOTHING RETURNING root_id INTO failed;
  UPDATE failures f SET job_id = new_root
  WHERE root_id = failed AND (SELECT r.original_id FROM reruns r WHERE r.root_id = f.job_id) = source.original_id
  RETURNING undoes INTO is_undo;
  IF is_undo THEN
    PERFORM hold_undo_job(schema_name, failed, new_root);
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION coppice.link_rerun TO PUBLIC;

-- Records how the root of a rerun has ended, which outlasts its history. It locks the tree's row of rerun_outcomes, and uses the
-- primary keys.
CREATE FUNCTION coppice._end_rerun(root bigint, how text) RETURNS void
LANGUAGE plpgsql AS
$$ BEGIN
  INSERT INTO rerun_outcomes (root_id, outcome) SELECT root, how
  WHERE EXISTS (SELECT FROM reruns WHERE root_id = root) ON CONFLICT (root_id) DO UPDATE SET outcome = how;
END $$;
REVOKE ALL ON FUNCTION coppice._end_rerun FROM PUBLIC;

-- Follows the ways in which a tree fails and recovers. It runs as the owner, who alone may call the functions that insert a
-- document. Each statement locks rows of failures in ascending order. A transaction of several may not, so the wait ends before
-- a deadlock would. It uses the primary keys, history_id, audit_tree and jobs_stalled.
CREATE FUNCTION coppice.follow_failures() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  t record;
  ended text;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  CASE TG_ARGV[0]
  WHEN 'died' THEN
    FOR t IN
      SELECT root_id, meta, closing_why, NULL::bigint[] AS parents FROM changed
      WHERE parent_id IS NULL AND imported_at IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0
      UNION ALL
      SELECT c.root_id, NULL, NULL, array_agg(c.parent_id) FROM (
        SELECT DISTINCT root_id, parent_id FROM changed WHERE parent_id IS NOT NULL AND imported_at IS NULL) c
      GROUP BY c.root_id HAVING strpos((SELECT meta FROM jobs WHERE id = c.root_id)::text, '"coppice.on_failure":') > 0
      ORDER BY 1
    LOOP
      IF t.parents IS NULL THEN
        PERFORM _fail_tree(schema_name, t.root_id, t.meta, 'dead',
          coalesce(substring(t.closing_why FROM '^job ([0-9]{1,18}) died$')::bigint, t.root_id));
      ELSE
        PERFORM _stall_tree(schema_name, parent) FROM unnest(t.parents) AS parent;
      END IF;
    END LOOP;
  WHEN 'sealed' THEN
    PERFORM _stall_tree(schema_name, NEW.id);
  WHEN 'left' THEN -- a running job may complete although it is being cancelled, or cancel itself
    ended := coalesce((SELECT state FROM dead_jobs WHERE id = OLD.id), (SELECT state FROM history WHERE id = OLD.id LIMIT 1), CASE
      WHEN OLD.parent_id IS NOT NULL OR OLD.closing = 'cancelled' AND OLD.state <> 'running'
        OR (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.id) THEN 'cancelled'
      WHEN OLD.closing IS NULL AND (OLD.state = 'running' OR OLD.kind = 'coppice.signal') THEN 'completed' ELSE 'unknown' END);
    IF OLD.parent_id IS NULL AND strpos(OLD.meta::text, '"coppice.rerun_of":') > 0 THEN
      PERFORM _end_rerun(OLD.id, ended);
    END IF;
    IF OLD.parent_id IS NOT NULL THEN -- a stalled branch
      PERFORM _recover_tree(OLD.root_id, 'removed') WHERE ended = 'cancelled';
    ELSIF strpos(OLD.meta::text, '"coppice.on_failure":') = 0 THEN
      PERFORM _end_undo(OLD.id, ended = 'completed' AND OLD.cancelled + OLD.removed = 0);
    ELSIF ended = 'cancelled' THEN
      PERFORM _fail_tree(schema_name, OLD.id, OLD.meta, 'cancelled', OLD.id)
      WHERE current_setting('coppice.replacing', true) IS DISTINCT FROM OLD.id::text;
      PERFORM _keep_params(OLD.id, OLD.kind, OLD.args, OLD.created_at);
    ELSIF ended = 'completed' THEN
      PERFORM _repair_failures(OLD.id);
    END IF;
  WHEN 'recovered' THEN
    IF NEW.completed > OLD.completed THEN
      PERFORM _recover_tree(NEW.root_id, 'completed');
    ELSIF NEW.stalled_at IS NULL THEN
      PERFORM _recover_tree(NEW.root_id, 'removed');
    END IF;
  WHEN 'restored' THEN -- a statement restores either all of its rows or none
    IF current_setting('coppice.completing', true) = 'true' THEN
      PERFORM _end_rerun(id, 'completed') FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.rerun_of":') > 0;
      PERFORM _end_undo(id, cancelled + removed = 0)
      FROM (SELECT * FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.failed_tree":') > 0 ORDER BY id) c;
      PERFORM _repair_failures(id)
      FROM (SELECT id FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0 ORDER BY id) c;
    END IF;
    FOR t IN
      SELECT c.root_id, f.undoes FROM (SELECT DISTINCT root_id FROM changed) c
      CROSS JOIN LATERAL (SELECT undoes FROM failures WHERE root_id = c.root_id OFFSET 0) f
      WHERE (SELECT true FROM failures ORDER BY root_id DESC LIMIT 1) AND (SELECT true FROM jobs WHERE id = (SELECT id FROM changed LIMIT 1))
      ORDER BY 1
    LOOP
      PERFORM refuse_undone(schema_name, t.root_id);
      UPDATE failures SET retried = true WHERE root_id = t.root_id -- all the parts of a tree are one retry
        AND current_setting('coppice.later_part', true) IS DISTINCT FROM 'true';
      IF NOT t.undoes AND current_setting('coppice.whole_trees', true) = 'true' THEN -- another branch may have stalled meanwhile
        PERFORM _stall_tree(schema_name, id) FROM jobs WHERE root_id = t.root_id AND state = 'waiting' AND stalled_at IS NOT NULL;
      END IF;
    END LOOP;
  END CASE;
  RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION coppice.follow_failures FROM PUBLIC;

-- A root with a failure job leaves: fails the tree if it was cancelled, or records the repair if it completed. A rerun leaves: records
-- its outcome. An undo job leaves: records whether it completed with all its descendants. A stalled parent is cancelled below a root
-- that goes on: records the recovery. This is a row trigger, because a handler cancels its job with the statement that completes
-- others.
CREATE TRIGGER failed_tree_left AFTER DELETE ON coppice.jobs FOR EACH ROW
  WHEN (CASE WHEN OLD.parent_id IS NOT NULL THEN OLD.stalled_at IS NOT NULL
    ELSE strpos(OLD.meta::text, '"coppice.on_failure":') > 0 OR strpos(OLD.meta::text, '"coppice.failed_tree":') > 0
      OR strpos(OLD.meta::text, '"coppice.rerun_of":') > 0 END)
  EXECUTE FUNCTION coppice.follow_failures('left');

-- A stalled parent loses a dead child without a restore. Records the recovery, so that the next failure inserts another job.
CREATE TRIGGER failed_tree_recovered AFTER UPDATE OF stalled_at ON coppice.jobs FOR EACH ROW
  WHEN (NEW.dead < OLD.dead AND OLD.stalled_at IS NOT NULL AND NEW.pending = OLD.pending) EXECUTE FUNCTION coppice.follow_failures('recovered');

-- Like failed_tree_died, when a stalled job is sealed, since its share of dead children is known only now.
CREATE TRIGGER failed_tree_sealed AFTER UPDATE OF sealed ON coppice.jobs FOR EACH ROW
  WHEN (NEW.stalled_at IS NOT NULL AND NEW.sealed AND NOT OLD.sealed) EXECUTE FUNCTION coppice.follow_failures('sealed');

-- Dead letters are inserted. Unless they were imported, fails the trees of dead roots and of stalled parents. With an undo job, it marks such a parent as
-- terminating instead, and the cascade climbs to the root.
CREATE TRIGGER failed_tree_died AFTER INSERT ON coppice.dead_jobs REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_failures('died');

-- Dead letters are restored. Refuses an undone tree unless that is allowed, and marks the failure as retried. It also records the end
-- of an undo job that an operator completes.
CREATE TRIGGER failed_tree_restored AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_failures('restored');
