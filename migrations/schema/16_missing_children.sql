-- Cancels a finalizer when a child that it requires leaves without completing (docs/internals/settle.md, Missing children).
-- A producer is the first child of an open job. Its parent neither tolerates its death nor runs without it.

-- Each trigger lists the children that have left, whose parents its transaction has locked. A parent that requires one gets
-- the reason in its metadata, which survives the dead-letter queue. The statements use the primary keys and history_tree.
--
-- A step of a pipeline file would run without the dead rows that it tolerates. If these leave, they only use up its tolerance.
-- Likewise, such a row that is restored without one of its steps dies again.
CREATE FUNCTION coppice.cancel_without_child() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$ DECLARE
  gone text := 'SELECT $1, $2, $3'; -- a query for the parent, whether the child is a signal step, and what became of it
  parent bigint;
  step boolean := false;
  child text;
  sample bigint;
  restored boolean;
  optional boolean;
BEGIN
  CASE TG_ARGV[0]
  WHEN 'step' THEN
    parent := NEW.parent_id;
    step := NEW.kind = 'coppice.signal';
    child := format('job %s (%s), which was cancelled', NEW.id, NEW.kind);
  WHEN 'chain' THEN
    EXECUTE format($q$SELECT sealed AND cancelled = 1 AND pending + completed + removed + dead = 0 FROM %1$I.jobs WHERE id = $1
      UNION ALL SELECT sealed AND cancelled = 1 AND pending + completed + removed + dead = 0 FROM %1$I.dead_jobs WHERE id = $1$q$,
      TG_TABLE_SCHEMA) INTO step USING OLD.parent_id;
    IF step IS NOT TRUE THEN
      RETURN NULL;
    END IF;
    parent := OLD.parent_id;
    child := format('job %s (%s), which was cancelled for a missing signal', OLD.id, OLD.kind);
  WHEN 'counted' THEN
    IF strpos(coalesce(NEW.meta::text, ''), 'coppice.on_missing') = 0 OR NEW.closing = 'cancelled' THEN
      RETURN NULL;
    END IF;
    IF OLD.parent_id IS NULL AND OLD.tolerate_count > 0 AND NEW.cancelled > OLD.cancelled THEN -- see follow_optional_steps
      EXECUTE format('SELECT cancelled = 0 FROM %I.%I WHERE id = $1', TG_TABLE_SCHEMA, TG_TABLE_NAME) INTO optional USING NEW.id;
    END IF;
    IF optional THEN
      RETURN NULL;
    END IF;
    parent := NEW.id;
    IF NEW.closing IS NULL AND NEW.closing_why IS NOT NULL THEN -- the statement has named the child
      child := NEW.closing_why;
    ELSE
      EXECUTE format($q$SELECT 'job ' || id || ' (' || kind || ')' FROM %I.history
        WHERE root_id = $1 AND parent_id = $2 AND state = 'cancelled' LIMIT 1$q$, TG_TABLE_SCHEMA) INTO child USING NEW.root_id, NEW.id;
    END IF;
    child := coalesce(child || ', which was cancelled', 'a child that left without completing');
  WHEN 'dead' THEN
    SELECT id INTO sample FROM changed WHERE parent_id IS NOT NULL OR cancelled + removed > 0 LIMIT 1;
    IF NOT FOUND THEN
      RETURN NULL;
    END IF;
    -- A statement restores either all of its rows or none.
    EXECUTE format('SELECT EXISTS (SELECT FROM %I.jobs WHERE id = $1)', TG_TABLE_SCHEMA) INTO restored USING sample;
    IF NOT restored THEN
      gone := $q$SELECT parent_id, kind = 'coppice.signal',
        format('job %s (%s), which died (%s) and was removed from the dead-letter queue', id, kind, reason) FROM changed
        WHERE (parent_id = root_id AND strpos(meta::text, '"coppice.optional":') > 0) IS NOT TRUE$q$;
    ELSIF EXISTS (SELECT FROM changed WHERE cancelled + removed > 0) THEN
      gone := $q$SELECT id, false, CASE WHEN cancelled > 0 THEN 'a child that was cancelled' END FROM changed WHERE cancelled + removed > 0$q$;
    ELSE
      RETURN NULL;
    END IF;
  END CASE;

  EXECUTE format($q$WITH gone (parent, step, child) AS (%2$s), decided AS MATERIALIZED (
      SELECT p.id, r.why, greatest(p.tolerate_count - u.used, 0) AS count_left,
        CASE WHEN p.tolerate_ratio = 1 THEN 1
          ELSE greatest(t.nearest - ((t.nearest / t.total)::real > p.tolerate_ratio)::integer - u.used, 0) / t.total END AS ratio_left,
        CASE WHEN k.known IS NOT NULL THEN p.meta ELSE ('{' || to_json('coppice.missing'::text)::text || ':' || to_json(r.why)::text
          || CASE WHEN g.steps > 0 THEN ',' || to_json('coppice.missing_step'::text)::text || ':"true"' ELSE '' END
          || CASE WHEN strpos(p.meta::text, ':') > 0 THEN ',' || substr(p.meta::text, strpos(p.meta::text, '{') + 1) ELSE '}' END)::json
        END AS meta
      FROM (SELECT parent, count(*) AS n, min(child) AS child, min(child) FILTER (WHERE step) AS step,
        count(*) FILTER (WHERE step) AS steps FROM gone GROUP BY parent) g
      CROSS JOIN LATERAL (
        SELECT id, root_id, parent_id, queue, meta, closing, on_dead, dead, tolerate_count, tolerate_ratio,
          pending + completed + cancelled + removed + dead AS children
        FROM %1$I.jobs WHERE id = g.parent
        UNION ALL
        SELECT id, root_id, parent_id, queue, meta, NULL, on_dead, dead, tolerate_count, tolerate_ratio,
          pending + completed + cancelled + removed + dead
        FROM %1$I.dead_jobs WHERE id = g.parent LIMIT 1) p
      CROSS JOIN LATERAL (SELECT CASE WHEN strpos(p.meta::text, 'coppice.missing') > 0 THEN p.meta ->> 'coppice.missing' END AS known) k
      CROSS JOIN LATERAL (SELECT CASE WHEN $4 AND p.parent_id = p.root_id AND p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"'
          AND (p.dead + g.n <= p.tolerate_count OR ((p.dead + g.n)::float8 / greatest(p.children, 1))::real <= p.tolerate_ratio)
        THEN starts_with(p.queue, 'coppice.run-') OR starts_with(coalesce((SELECT kind FROM %1$I.jobs WHERE id = p.root_id),
          (SELECT kind FROM %1$I.dead_jobs WHERE id = p.root_id)), 'pipeline:') END AS tolerated OFFSET 0) f
      CROSS JOIN LATERAL (SELECT CASE WHEN f.tolerated THEN g.n ELSE g.steps END AS used) u
      CROSS JOIN LATERAL (SELECT coalesce(k.known, 'job ' || p.id || ' cannot run without ' || CASE
        WHEN f.tolerated THEN NULL
        WHEN p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"' THEN g.child
        WHEN p.on_dead <> 'proceed' AND p.dead + g.n > p.tolerate_count
          AND ((p.dead + g.n)::float8 / greatest(p.children, 1))::real > p.tolerate_ratio THEN g.step END) AS why OFFSET 0) r
      CROSS JOIN LATERAL (SELECT greatest(p.children, 1) AS total, round(p.tolerate_ratio::float8 * p.children) AS nearest) t
      WHERE (r.why IS NOT NULL OR (u.used > 0 AND p.on_dead <> 'proceed')) AND p.closing IS DISTINCT FROM 'cancelled'
    ), tolerant_dead AS (
      UPDATE %1$I.dead_jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), tolerant_live AS (
      UPDATE %1$I.jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), dead AS (
      UPDATE %1$I.dead_jobs p SET meta = d.meta FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id])
    ), live AS (
      UPDATE %1$I.jobs p SET meta = d.meta, closing = coalesce(p.closing, CASE WHEN $5 AND p.on_dead = 'fail_last' THEN 'fail_fast' ELSE 'cancelled' END),
        closing_why = CASE WHEN p.closing IS NULL THEN d.why ELSE p.closing_why END,
        state = CASE WHEN p.state = 'running' THEN p.state ELSE 'waiting' END, parked = false
      FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id]) RETURNING p.root_id, p.id, p.queue, p.closing, d.why
    )
    INSERT INTO %1$I.audit (root_id, job_id, action, queue, actor, reason)
    SELECT root_id, id, 'cancel', queue, 'coppice', why FROM live WHERE closing = 'cancelled'$q$, TG_TABLE_SCHEMA, gone)
  USING parent, step, child, restored IS FALSE, restored IS TRUE;
  RETURN NULL;
END $$;

-- A signal step is marked as cancelled.
CREATE TRIGGER missing_step AFTER UPDATE OF closing_by ON coppice.jobs FOR EACH ROW
  WHEN (NEW.kind = 'coppice.signal' AND NEW.closing = 'cancelled' AND NEW.parent_id IS NOT NULL)
  EXECUTE FUNCTION coppice.cancel_without_child('step');

-- A parent's cancelled rises. The statement names the child in closing_why. If it does not, the trigger finds the
-- child in the history.
CREATE TRIGGER missing_child AFTER UPDATE OF cancelled ON coppice.jobs FOR EACH ROW
  WHEN (NEW.cancelled > OLD.cancelled) EXECUTE FUNCTION coppice.cancel_without_child('counted');

-- The same for a dead parent.
CREATE TRIGGER missing_child_of_dead AFTER UPDATE OF cancelled ON coppice.dead_jobs FOR EACH ROW
  WHEN (NEW.cancelled > OLD.cancelled) EXECUTE FUNCTION coppice.cancel_without_child('counted');

-- A dead letter leaves without being restored or completed: it is deleted, purged, dismissed or skipped.
CREATE TRIGGER missing_dead_child AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT WHEN (current_setting('coppice.completing', true) IS DISTINCT FROM 'true')
  EXECUTE FUNCTION coppice.cancel_without_child('dead');

-- Stalls or fails an open job if its producer is dead. It uses dead_jobs_tree and jobs_pkey; the job is already locked.
CREATE FUNCTION coppice.stall_without_producer() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$ BEGIN
  EXECUTE format($q$UPDATE %1$I.jobs p SET stalled_at = CASE WHEN p.on_dead <> 'fail' THEN coalesce($3, now()) END,
      closing = CASE WHEN p.on_dead = 'fail' THEN 'fail_fast' END,
      closing_why = CASE WHEN p.on_dead = 'fail' THEN 'job ' || c.id || ' died' END
    FROM (SELECT id, meta FROM %1$I.dead_jobs WHERE root_id = $1 AND (parent_id, id) > ($2, 0) AND parent_id <= $2
      ORDER BY parent_id, id LIMIT 1) c
    WHERE p.id = $2 AND p.closing IS NULL AND strpos(c.meta::text, 'coppice.producer":') > 0$q$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.id, OLD.stalled_at;
  RETURN NULL;
END $$;

-- Gives the parent of a producer that is leaving the policy on_missing: cancel, which the next trigger applies. It uses the
-- primary keys; the parent is already locked.
CREATE FUNCTION coppice.require_producer() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$ DECLARE
  place text;
BEGIN
  FOREACH place IN ARRAY '{jobs,dead_jobs}'::text[] LOOP
    EXECUTE format($q$UPDATE %1$I.%2$I SET meta = ('{"' || 'coppice.on_missing' || '":"cancel"'
        || CASE WHEN strpos(meta::text, ':') > 0 THEN ',' || substr(meta::text, strpos(meta::text, '{') + 1) ELSE '}' END)::json
      WHERE id = $1 AND coalesce(meta::text, '') !~ '"coppice[.]on_missing":'
        AND NOT EXISTS (SELECT FROM %1$I.jobs restored WHERE restored.id = $2 AND restored.closing IS NULL)$q$, TG_TABLE_SCHEMA, place)
    USING OLD.parent_id, OLD.id;
  END LOOP;
  RETURN NULL;
END $$;

CREATE TRIGGER producer_died AFTER UPDATE OF dead ON coppice.jobs FOR EACH ROW
  WHEN (NOT NEW.sealed AND NEW.dead NOT IN (0, OLD.dead) AND NEW.stalled_at IS NULL)
  EXECUTE FUNCTION coppice.stall_without_producer();

CREATE TRIGGER producer_cancelled AFTER UPDATE OF closing_by ON coppice.jobs FOR EACH ROW
  WHEN (NEW.closing = 'cancelled' AND strpos(NEW.meta::text, 'coppice.producer":') > 0)
  EXECUTE FUNCTION coppice.require_producer();

-- Applies the policy that producer_cancelled has set.
CREATE TRIGGER producer_missing AFTER UPDATE OF closing_by ON coppice.jobs FOR EACH ROW
  WHEN (NEW.closing = 'cancelled' AND strpos(NEW.meta::text, 'coppice.producer":') > 0)
  EXECUTE FUNCTION coppice.cancel_without_child('step');

-- A dead producer is removed. Gives its parent the policy, for missing_dead_child.
CREATE TRIGGER producer_removed AFTER DELETE ON coppice.dead_jobs FOR EACH ROW
  WHEN (strpos(OLD.meta::text, 'coppice.producer":') > 0)
  EXECUTE FUNCTION coppice.require_producer();

-- An only child ends as cancelled because its signal step is missing.
CREATE TRIGGER missing_chain AFTER DELETE ON coppice.jobs FOR EACH ROW
  WHEN (OLD.closing = 'cancelled' AND strpos(OLD.meta::text, 'coppice.missing_step":') > 0)
  EXECUTE FUNCTION coppice.cancel_without_child('chain');
