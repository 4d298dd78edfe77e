-- Checks, unblocks and cancels the jobs that depend on their siblings (docs/internals/dependencies.md).

-- Says how a child has left, for a row of results without an outcome. In doubt, it was cancelled.
CREATE FUNCTION coppice.child_outcome(schema_name text, parent bigint, child bigint, has_result boolean) RETURNS text
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN coalesce(CASE WHEN has_result THEN 'completed' END,
    (SELECT CASE WHEN skipped THEN 'skipped' ELSE state END FROM history WHERE id = child LIMIT 1),
    (SELECT 'completed' FROM jobs WHERE id = parent AND cancelled + removed = 0),
    (SELECT 'completed' FROM dead_jobs WHERE id = parent AND cancelled + removed = 0), 'cancelled');
END $$;
GRANT EXECUTE ON FUNCTION coppice.child_outcome TO PUBLIC;

-- Lists the blocked children of a parent that can never run, each with a dependency that it lacks. The siblings with the given
-- keys and kinds count as missing too, and the blocked dead letters in restored as live. It reads the parent's part of jobs_blocked
-- once, and takes no locks.
CREATE FUNCTION coppice.unmet_dependents(schema_name text, parent bigint, keys text[], kinds text[], restored bigint[])
RETURNS TABLE (job bigint, job_kind text, lacks text) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  dependents jsonb; -- by the key of the dependency
BEGIN
  SELECT jsonb_object_agg(e.key, e.list) INTO dependents FROM (
    SELECT k.key, jsonb_agg(j.dependent) AS list
    FROM (SELECT jsonb_build_array(id, child_key, kind, meta ->> 'coppice.on_missing') AS dependent, meta FROM (
      SELECT id, child_key, kind, meta FROM jobs
      WHERE coalesce(parent_id, 0) = parent AND blocked_on IS NOT NULL AND num_nulls(closing) = 1
      UNION ALL SELECT id, child_key, kind, meta FROM dead_jobs WHERE id = ANY (restored)) blocked
      OFFSET 0 -- or the metadata would be parsed again for each dependency
    ) j, json_array_elements_text((meta ->> 'coppice.after')::json) AS k(key) GROUP BY k.key) e;
  RETURN QUERY WITH RECURSIVE missing (id, key, kind, cause) AS (
    SELECT NULL::bigint, m.key COLLATE "C", m.kind COLLATE "C", NULL::text COLLATE "C" FROM (
      SELECT * FROM unnest(keys, kinds)
      UNION ALL
      SELECT k.key, r.kind FROM jsonb_object_keys(dependents) AS k(key)
      CROSS JOIN LATERAL (SELECT * FROM results WHERE parent_id = parent AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) r
      WHERE coalesce(r.outcome, child_outcome(schema_name, parent, r.child_id, r.value IS NOT NULL)) = 'cancelled') m(key, kind)
    UNION
    SELECT (d ->> 0)::bigint, d ->> 1, d ->> 2, m.key FROM missing m, jsonb_array_elements(dependents -> m.key) AS d
    WHERE d ->> 3 IS DISTINCT FROM 'proceed' OR m.kind = 'coppice.signal'
  ) SELECT id, min(kind), min(cause) FROM missing WHERE id IS NOT NULL GROUP BY id;
END $$;
GRANT EXECUTE ON FUNCTION coppice.unmet_dependents TO PUBLIC;

-- First marks as cancelled the children of the given parents that lack a dependency. Then unblocks those of the given jobs whose
-- dependencies have all left, with their descendants, and has the others watch one that remains. The caller has locked all
-- their parents, so that two last dependencies cannot miss each other. The jobs themselves are locked out of order, and so
-- the wait ends before a deadlock would.
--
-- A dead optional step counts as having left. An optional step also goes without a sibling of which nothing is left, as when its retry
-- has reopened the root. A step whose conditions are false is skipped, and one whose conditions are encrypted waits for their evaluation.
--
-- A job that has fanned out is blocked only by the retry of an optional step. It has met its conditions and needs, and keeps its round.
CREATE FUNCTION coppice.unblock(schema_name text, ids bigint[], parents bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  woken text[];
  skipped bigint[];
  sender text := coalesce(current_setting('coppice.sender', true), ''); -- which wakes its own workers for the given jobs
BEGIN
  IF parents <> '{}' THEN
    WITH marked AS (
      UPDATE jobs j SET closing = 'cancelled', closing_by = NULL,
        closing_why = format('job %s cannot run without its dependency %s, which left without completing', j.id, to_json(d.lacks))
      FROM (SELECT DISTINCT u.parent FROM unnest(parents) AS u(parent) WHERE coalesce(
        (SELECT cancelled + removed > 0 AND closing IS NULL FROM jobs WHERE id = u.parent), true)) p,
        unmet_dependents(schema_name, p.parent, NULL, NULL, NULL) d
      WHERE j.id = ANY (ARRAY[d.job]) RETURNING j.root_id, j.id, j.queue, j.closing_why
    ) INSERT INTO audit (root_id, job_id, action, queue, actor, reason) SELECT root_id, id, 'cancel', queue, 'coppice', closing_why FROM marked;
  END IF;
  WHILE ids <> '{}' LOOP
    WITH decided AS MATERIALIZED (
      SELECT j.id, k.remaining, j.fanned_out, (j.meta ->> 'coppice.open_ms')::bigint AS open_ms, CASE
        WHEN k.remaining IS NOT NULL OR coalesce((SELECT blocked_on IS NOT NULL OR closing IS NOT NULL FROM jobs WHERE id = j.parent_id),
          (SELECT blocked_on IS NOT NULL FROM dead_jobs WHERE id = j.parent_id), true) THEN 'wait'
        WHEN j.fanned_out THEN 'start'
        WHEN strpos(j.meta::text, '"coppice.if":') > 0 AND j.pending + j.dead = 0 AND conditions_hold(schema_name, j.parent_id, j.meta) IS NOT TRUE
          THEN CASE WHEN NOT conditions_hold(schema_name, j.parent_id, j.meta) THEN 'skip' ELSE 'evaluate' END
        WHEN strpos(j.meta::text, '"coppice.needs":') > 0 AND j.meta ->> 'coppice.needs' IS NOT NULL
          AND current_setting('coppice.releasing', true) IS DISTINCT FROM 'on' THEN 'wait' -- for release_needs
        ELSE 'start' END AS next
      FROM unnest(ids) AS u(id) CROSS JOIN LATERAL (
        SELECT *, strpos(meta::text, '"coppice.fanned_out":"' || id || '"') > 0 AS fanned_out FROM jobs WHERE id = u.id OFFSET 0) j
      LEFT JOIN LATERAL (SELECT a.key AS remaining FROM ( -- in an order that is unrelated to the one in which they end
          SELECT key FROM json_array_elements_text((j.meta ->> 'coppice.after')::json) AS a(key) ORDER BY hashtext(key) OFFSET 0) a
        WHERE CASE WHEN (SELECT true FROM results WHERE parent_id = j.parent_id AND child_key >= a.key AND child_key <= a.key
          ORDER BY child_key LIMIT 1) IS NULL THEN coalesce( -- with AND, the planner might search all three tables for every key
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 AND parent_id = root_id FROM dead_jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            (SELECT j.fanned_out OR strpos(j.meta::text, '"coppice.optional":') > 0) -- a subquery reads the metadata only once
            AND (SELECT true FROM jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE END
        LIMIT 1) k ON true
      WHERE blocked_on IS NOT NULL AND closing IS NULL
    ), waiting AS (
      UPDATE jobs j SET waits_for = CASE d.next WHEN 'evaluate' THEN (j.meta ->> 'coppice.if')::json ->> 0 ELSE d.remaining END,
        age_from = CASE WHEN d.next = 'evaluate' AND j.blocked_on <> 'decryption' THEN statement_timestamp() ELSE j.age_from END,
        blocked_on = CASE d.next WHEN 'evaluate' THEN 'decryption' ELSE 'dependencies' END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next <> 'start'
    ), started AS (
      UPDATE jobs j SET blocked_on = NULL, waits_for = NULL, claim_seq = j.claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(j.run_at, now()),
        round = CASE WHEN d.open_ms IS NOT NULL OR j.pending + j.dead > 0 THEN j.round ELSE 0 END, sealed = coalesce(d.open_ms, 0) = 0,
        meta = CASE WHEN d.fanned_out THEN replace(j.meta::text, '"coppice.open_ms":"0",', '')::json ELSE j.meta END,
        seal_by = CASE WHEN j.kind = 'coppice.signal' AND d.open_ms = 315360000000 THEN NULL -- tree.MaxDuration: no timeout
          ELSE statement_timestamp() + nullif(d.open_ms, 0) * interval '1 millisecond' END,
        state = CASE WHEN d.open_ms > 0 OR j.pending > 0 OR j.on_dead <> 'proceed' AND j.dead > j.tolerate_count
            AND (j.dead::float8 / greatest(j.completed + j.cancelled + j.removed + j.dead, 1))::real > j.tolerate_ratio THEN 'waiting'
          WHEN j.run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next = 'start' AND (j.closing IS NULL) IS TRUE
      RETURNING j.id, j.root_id, j.parent_id, j.meta, j.pending, j.queue, j.state
    ), used AS ( -- the dependent may leave no history
      UPDATE results SET used = true WHERE ctid = ANY (ARRAY(
        SELECT (SELECT ctid FROM results WHERE parent_id = s.parent_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1)
        FROM (SELECT * FROM started j WHERE coalesce( -- after a retry, which is audited, dead_jobs_tree is slow to search
            (SELECT true FROM audit WHERE root_id = j.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = j.root_id LIMIT 1)) OFFSET 0) s,
          json_array_elements_text((s.meta ->> 'coppice.after')::json) AS a(key))) AND used IS NULL
    ) SELECT array_agg(id) FILTER (WHERE pending > 0), array_agg(DISTINCT queue) FILTER (WHERE state <> 'waiting'),
      (SELECT array_agg(id) FROM decided WHERE next = 'skip') INTO parents, woken, skipped FROM started;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as _wake, which only its owner may call
    EXIT WHEN parents IS NULL AND skipped IS NULL;
    sender := '';
    ids := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND blocked_on IS NOT NULL AND num_nulls(closing) = 1 OFFSET 0) c);
    IF skipped IS NOT NULL THEN
      ids := ids || skip_steps(schema_name, skipped);
    END IF;
  END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION coppice.unblock TO PUBLIC;

-- Calls unblock for the jobs that watch the given children, and for the parents of those that may not have completed.
--
-- A step of a chain needs less work, and is started here: it has no children and no other dependency, its parent is live and neither
-- blocked nor ending, and its tree needs no results.used. The update goes by location, so it may
-- miss a row that changes meanwhile. Such a job is left to unblock too. The locks are those of unblock.
CREATE FUNCTION coppice.unblock_after(schema_name text, parents bigint[], keys text[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  sender text := coalesce(current_setting('coppice.sender', true), '');
  ids bigint[];
  locations tid[]; -- of the steps of chains; the calling statement's snapshot keeps them from being reused
  woken text[];
BEGIN
  IF doubtful <> '{}' THEN
    doubtful := nullif(ARRAY(SELECT u.parent FROM unnest(doubtful) AS u(parent) WHERE (
      SELECT true FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND blocked_on IS NOT NULL AND num_nulls(closing) = 1 LIMIT 1)), '{}');
  END IF;
  SELECT array_agg(c.id), array_agg(c.ctid) FILTER (WHERE doubtful IS NULL AND c.has_one_dependency
    AND (SELECT closing IS NULL AND blocked_on IS NULL FROM jobs WHERE id = u.parent)
    AND coalesce((SELECT true FROM audit WHERE root_id = c.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = c.root_id LIMIT 1)) IS NULL)
  INTO ids, locations FROM unnest(parents, keys) AS u(parent, key) CROSS JOIN LATERAL (
    SELECT id, ctid, root_id, waits_for IS NULL AND strpos(meta ->> 'coppice.after', ',') = 0 AS has_one_dependency
    FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = u.key
      AND blocked_on IS NOT NULL AND num_nulls(closing) = 1 OFFSET 0) c;
  IF locations IS NOT NULL THEN
    WITH started AS (
      UPDATE jobs SET claim_seq = claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(run_at, now()), round = 0,
        sealed = true, blocked_on = NULL, state = CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      WHERE ctid = ANY (locations) AND (blocked_on IS NOT NULL AND closing IS NULL AND pending + dead = 0 AND strpos(meta::text, '"coppice.open_ms"') = 0
        AND strpos(meta::text, '"coppice.needs":') = 0 AND strpos(meta::text, '"coppice.if":') = 0) IS TRUE
      RETURNING id, queue
    ) SELECT ARRAY(SELECT unnest(ids) EXCEPT SELECT id FROM started), ARRAY(SELECT DISTINCT queue FROM started) INTO ids, woken;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as in unblock
  END IF;
  IF ids <> '{}' OR doubtful <> '{}' THEN
    PERFORM unblock(schema_name, ids, doubtful);
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION coppice.unblock_after TO PUBLIC;

-- A child with a key gets a row in results however it leaves. A restored job may have missed that.
CREATE FUNCTION coppice.follow_dependencies() RETURNS trigger LANGUAGE plpgsql AS
$$ DECLARE
  ids bigint[];
  parents bigint[];
  keys text[];
BEGIN
  IF TG_TABLE_NAME = 'results' THEN
    SELECT array_agg(parent_id), array_agg(child_key),
      array_agg(DISTINCT parent_id) FILTER (WHERE value IS NULL AND coalesce(outcome, 'cancelled') = 'cancelled')
    INTO ids, keys, parents FROM changed WHERE child_key IS NOT NULL;
    IF ids IS NOT NULL AND TG_TABLE_SCHEMA <> '$user' THEN -- which no search_path can hold
      EXECUTE format('SELECT %I.unblock_after($1, $2, $3, $4)', TG_TABLE_SCHEMA) USING TG_TABLE_SCHEMA::text, ids, keys, parents;
    END IF;
  ELSE
    SELECT array_agg(id), array_agg(DISTINCT parent_id) INTO ids, parents FROM changed WHERE blocked_on IS NOT NULL;
    IF ids IS NOT NULL THEN
      EXECUTE format('SELECT %I.unblock($1, $2, $3)', TG_TABLE_SCHEMA) USING TG_TABLE_SCHEMA::text, ids, parents;
    END IF;
  END IF;
  RETURN NULL;
END $$;

CREATE TRIGGER restored_dependent AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_dependencies();

-- A child with a key leaves. Unblocks or cancels the jobs that wait for it.
CREATE TRIGGER dependency_left AFTER INSERT ON coppice.results REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION coppice.follow_dependencies();

-- Returns the metadata's value for the keys of dependencies, as package tree writes it, or NULL if there are none.
CREATE FUNCTION coppice._after(keys text[]) RETURNS text
LANGUAGE plpgsql AS
$$ BEGIN
  keys := ARRAY(SELECT _name('after', key, 512) FROM (SELECT DISTINCT unnest(keys)) AS k(key) ORDER BY convert_to(key, 'UTF8'));
  IF cardinality(keys) > 10000 THEN
    PERFORM _refuse('after', cardinality(keys) || ' dependencies are more than 10000; give them a parent, and wait for that');
  END IF;
  RETURN CASE WHEN keys <> '{}' THEN _escape_like_go(array_to_json(keys)::text) END;
END $$;
REVOKE ALL ON FUNCTION coppice._after FROM PUBLIC;

-- Searches the dependencies of a document's jobs depth first, and passes those of signal steps on. If a job's dependencies cannot
-- be met, it returns its index and the problem.
CREATE FUNCTION coppice._check_dependencies(
  INOUT batch coppice.jobs[], parents integer[], policies text[], OUT current integer, OUT problem text
) LANGUAGE plpgsql AS
$$ DECLARE
  by_key jsonb := (SELECT jsonb_object_agg(parents[j.ordinality] || ' ' || j.child_key, j.ordinality)
    FROM unnest(batch) WITH ORDINALITY AS j WHERE j.child_key IS NOT NULL);
  keys jsonb[]; -- of each job's dependencies
  next integer[] := array_fill(0, ARRAY[cardinality(batch)]); -- how many of them are checked
  depths integer[] := next; -- a job's position in path; -1: it is done
  path integer[];
  depth integer;
  job jobs;
  key text;
  needed integer;
  more text[];
  passed_on bigint := 0; -- as in package tree
BEGIN
  batch[1] := batch[1]; -- an assignment expands an array, whose elements are then read in constant time
  policies[1] := policies[1];
  FOR i IN 1..cardinality(batch) LOOP
    keys[i] := CASE WHEN strpos((batch[i]).meta::text, '"coppice.after"') > 0 THEN nullif((batch[i]).meta ->> 'coppice.after', '[]') END;
  END LOOP;
  FOR i IN 1..cardinality(batch) LOOP
    CONTINUE WHEN keys[i] IS NULL OR depths[i] < 0;
    current := i;
    IF (batch[parents[i]]).on_dead = 'proceed' OR (batch[parents[i]]).tolerate_count > 0 OR (batch[parents[i]]).tolerate_ratio > 0 THEN
      problem := 'its parent tolerates dead children; give an optional step a tolerant parent of its own instead';
      RETURN;
    END IF;
    path[1] := i;
    depth := 1;
    WHILE depth > 0 LOOP
      current := path[depth];
      depths[current] := depth;
      key := keys[current] ->> next[current];
      next[current] := next[current] + 1;
      needed := by_key ->> (parents[current] || ' ' || key);
      IF key IS NULL THEN
        more := '{}';
        FOR n IN 0..next[current] - 2 LOOP
          needed := by_key ->> (parents[current] || ' ' || (keys[current] ->> n));
          IF (batch[needed]).kind = 'coppice.signal' THEN
            FOR m IN 0..coalesce(jsonb_array_length(keys[needed]), 0) - 1 LOOP
              more := array_append(more, keys[needed] ->> m);
            END LOOP;
          END IF;
        END LOOP;
        IF more <> '{}' THEN
          key := _after(more || ARRAY(SELECT jsonb_array_elements_text(keys[current])));
          keys[current] := key;
          IF jsonb_array_length(keys[current]) > 100 THEN
            passed_on := passed_on + octet_length(convert_to(array_to_string(more, ''), 'UTF8'));
          END IF;
          IF passed_on > 4194304 THEN
            problem := 'signal steps pass too many dependencies on to their dependents; give those dependencies a parent, and wait for that';
          END IF;
          job := batch[current];
          job.meta := _encode_meta(job.meta::jsonb || jsonb_build_object('coppice.after', key));
          batch[current] := job;
        END IF;
        depths[current] := -1;
        depth := depth - 1;
      ELSIF needed IS NULL THEN
        problem := 'no sibling that is inserted with it has the key ' || _quote(key);
      ELSIF depths[needed] > 0 THEN
        problem := 'the dependencies form a cycle: ' || left(array_to_string(ARRAY(
          SELECT (batch[p]).child_key FROM unnest(path[depths[needed]:depth] || needed) AS p LIMIT 100), ' after '), 500);
      ELSIF policies[needed] = 'skip' THEN
        problem := _quote(key) || ' may be skipped as a duplicate, so nothing can depend on it';
      ELSIF keys[needed] IS NOT NULL AND depths[needed] = 0 THEN
        depth := depth + 1;
        path[depth] := needed;
      END IF;
      IF problem IS NOT NULL THEN
        RETURN;
      END IF;
    END LOOP;
  END LOOP;
END $$;
REVOKE ALL ON FUNCTION coppice._check_dependencies FROM PUBLIC;
