-- A missing signal step uses up its parent's tolerance, and cancels a chain of only children above it.
-- The SQL functions do not replace a required child by another kind.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 33; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- Returns the kind of a live job whose parent requires it, and otherwise NULL. It uses the primary keys, without locks.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._required_kind(child bigint) RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
-- +goose ENVSUB OFF
$$ BEGIN
  RETURN (SELECT j.kind FROM jobs j WHERE j.id = child AND (
    SELECT meta FROM jobs WHERE id = j.parent_id UNION ALL SELECT meta FROM dead_jobs WHERE id = j.parent_id LIMIT 1
  )::text ~ '[{,] *"coppice[.]on_missing": *"cancel"');
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._required_kind FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_one(
  job "${COPPICE_SCHEMA:-coppice}".jobs, on_duplicate text, OUT id bigint, OUT outcome text
) LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd

-- A parent that tolerates missing steps has its tolerance lowered, so that the statements of every release count them. The
-- ratio is lowered in whole children, to avoid rounding errors. A parent that does not tolerate them is marked for missing_chain.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
-- +goose ENVSUB OFF
$$ DECLARE
  gone text := 'SELECT $1, $2, $3'; -- a query for the parent, whether the child is a signal step, and what became of it
  parent bigint;
  step boolean := false;
  child text;
  sample bigint;
  restored boolean;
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
        format('job %s (%s), which died (%s) and was removed from the dead-letter queue', id, kind, reason) FROM changed$q$;
    ELSIF EXISTS (SELECT FROM changed WHERE cancelled + removed > 0) THEN
      gone := $q$SELECT id, false, CASE WHEN cancelled > 0 THEN 'a child that was cancelled' END FROM changed WHERE cancelled + removed > 0$q$;
    ELSE
      RETURN NULL;
    END IF;
  END CASE;

  EXECUTE format($q$WITH gone (parent, step, child) AS (%2$s), decided AS MATERIALIZED (
      SELECT p.id, r.why, greatest(p.tolerate_count - g.steps, 0) AS count_left,
        CASE WHEN p.tolerate_ratio = 1 THEN 1
          ELSE greatest(t.nearest - ((t.nearest / t.total)::real > p.tolerate_ratio)::integer - g.steps, 0) / t.total END AS ratio_left,
        CASE WHEN k.known IS NOT NULL THEN p.meta ELSE ('{' || to_json('coppice.missing'::text)::text || ':' || to_json(r.why)::text
          || CASE WHEN g.steps > 0 THEN ',' || to_json('coppice.missing_step'::text)::text || ':"true"' ELSE '' END
          || CASE WHEN strpos(p.meta::text, ':') > 0 THEN ',' || substr(p.meta::text, strpos(p.meta::text, '{') + 1) ELSE '}' END)::json
        END AS meta
      FROM (SELECT parent, count(*) AS n, min(child) AS child, min(child) FILTER (WHERE step) AS step,
        count(*) FILTER (WHERE step) AS steps FROM gone GROUP BY parent) g
      CROSS JOIN LATERAL (
        SELECT id, meta, closing, on_dead, dead, tolerate_count, tolerate_ratio, pending + completed + cancelled + removed + dead AS children
        FROM %1$I.jobs WHERE id = g.parent
        UNION ALL
        SELECT id, meta, NULL, on_dead, dead, tolerate_count, tolerate_ratio, pending + completed + cancelled + removed + dead
        FROM %1$I.dead_jobs WHERE id = g.parent LIMIT 1) p
      CROSS JOIN LATERAL (SELECT CASE WHEN strpos(p.meta::text, 'coppice.missing') > 0 THEN p.meta ->> 'coppice.missing' END AS known) k
      CROSS JOIN LATERAL (SELECT coalesce(k.known, 'job ' || p.id || ' cannot run without ' || CASE
        WHEN p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"' THEN g.child
        WHEN p.on_dead <> 'proceed' AND p.dead + g.n > p.tolerate_count
          AND ((p.dead + g.n)::float8 / greatest(p.children, 1))::real > p.tolerate_ratio THEN g.step END) AS why OFFSET 0) r
      CROSS JOIN LATERAL (SELECT greatest(p.children, 1) AS total, round(p.tolerate_ratio::float8 * p.children) AS nearest) t
      WHERE (r.why IS NOT NULL OR g.steps > 0 AND p.on_dead <> 'proceed') AND p.closing IS DISTINCT FROM 'cancelled'
    ), tolerant_dead AS (
      UPDATE %1$I.dead_jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), tolerant_live AS (
      UPDATE %1$I.jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), dead AS (
      UPDATE %1$I.dead_jobs p SET meta = d.meta FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id])
    ), live AS (
      UPDATE %1$I.jobs p SET meta = d.meta, closing = coalesce(p.closing, 'cancelled'),
        closing_why = CASE WHEN p.closing IS NULL THEN d.why ELSE p.closing_why END,
        state = CASE WHEN p.state = 'running' THEN p.state ELSE 'waiting' END, parked = false
      FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id]) RETURNING p.root_id, p.id, p.queue, p.closing, d.why
    )
    INSERT INTO %1$I.audit (root_id, job_id, action, queue, actor, reason)
    SELECT root_id, id, 'cancel', queue, 'coppice', why FROM live WHERE closing = 'cancelled'$q$, TG_TABLE_SCHEMA, gone)
  USING parent, step, child;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

-- The next parent is locked only when the job ends. The locks here are as in migration 30.
SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '200ms';
CREATE TRIGGER missing_chain AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.closing = 'cancelled' AND strpos(OLD.meta::text, 'coppice.missing_step":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('chain');
