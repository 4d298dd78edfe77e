-- Failure jobs (docs/internals/failure-jobs.md). functions/failure_jobs.sql describes the functions.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 39; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- The latest failure of each tree with a failure job.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".failures (
  root_id bigint      NOT NULL,
  due_at  timestamptz NOT NULL DEFAULT now() + interval '1 day', -- when a reaper next checks whether the tree is gone
  undoes  boolean     NOT NULL DEFAULT false,
  retried boolean     NOT NULL DEFAULT false, -- the next failure inserts another job
  reason  text COLLATE "C" NOT NULL,          -- tree.FailureReason
  job_id  bigint,                             -- NULL: the database rejected it
  error   text,                               -- why
  CONSTRAINT failures_pkey PRIMARY KEY (root_id)
);
CREATE INDEX failures_due ON "${COPPICE_SCHEMA:-coppice}".failures (due_at);

-- Roles get the privileges that they have on passes. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.passes', '"${COPPICE_SCHEMA:-coppice}".passes', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class p CROSS JOIN LATERAL aclexplode(p.relacl) a JOIN pg_class t ON t.relnamespace = p.relnamespace
    WHERE p.oid = current_setting('coppice.passes')::regclass AND a.grantee <> t.relowner AND t.relname = 'failures'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._on_failure(fields jsonb, is_child boolean) RETURNS jsonb
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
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
  RETURN jsonb_strip_nulls(jsonb_build_object('coppice.on_failure', document, 'coppice.on_failure_undoes', undoes,
    'coppice.on_failure_when', (SELECT string_agg(r, ',') FROM unnest(known) AS r WHERE reasons = '{}' OR r = ANY (reasons))));
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._on_failure FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._check_failure_job(batch "${COPPICE_SCHEMA:-coppice}".jobs[]) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._check_failure_job FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._fail_tree(schema_name text, root bigint, root_meta json, how text, cause bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  reasons text[] := string_to_array(substring(root_meta::text FROM '[{,] *"coppice[.]on_failure_when": *"([a-z,]*)"'), ',');
  undo boolean := strpos(root_meta::text, '"coppice.on_failure_undoes":') > 0;
  job bigint;
BEGIN
  IF (how = ANY (reasons) OR undo AND how = 'dead' AND cause <> root AND 'stalled' = ANY (reasons)) IS NOT TRUE THEN
    RETURN;
  END IF;
  INSERT INTO failures AS f (root_id, reason) VALUES (root, how) ON CONFLICT (root_id)
  DO UPDATE SET reason = how, retried = false, undoes = false, job_id = NULL, error = NULL WHERE f.retried;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  BEGIN
    job := (_insert_document((root_meta ->> 'coppice.on_failure') COLLATE "C", schema_name, true)).id;
    UPDATE jobs SET meta = _encode_meta(coalesce(meta::jsonb, '{}') || jsonb_build_object(
      'coppice.failed_tree', root::text, 'coppice.failure_reason', how, 'coppice.failed_job', cause::text))::json
    WHERE id = ANY (job || ARRAY(SELECT id FROM jobs WHERE root_id = job AND parent_id IS NOT NULL));
    UPDATE failures SET job_id = job, undoes = undo WHERE root_id = root;
  EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded OR plpgsql_error THEN
    UPDATE failures SET error = SQLERRM WHERE root_id = root;
    RAISE WARNING 'the failure job of tree % cannot be inserted: %', root, SQLERRM;
  END;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._fail_tree FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._stall_tree(schema_name text, parent bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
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
  ELSIF strpos(s.meta::text, '"coppice.on_failure_undoes":') > 0 THEN
    UPDATE jobs SET closing = 'fail_fast', closing_why = 'job ' || s.cause || ' died', stalled_at = NULL WHERE id = parent;
  ELSE
    PERFORM _fail_tree(schema_name, s.root_id, s.meta, 'stalled', s.cause);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._stall_tree FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_undone(root bigint) RETURNS void
LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
$$ DECLARE
  job bigint := (SELECT CASE WHEN undoes AND NOT retried THEN job_id END FROM failures WHERE root_id = root FOR UPDATE);
BEGIN
  IF job IS NOT NULL AND (current_setting('coppice.allow_undone', true) IS DISTINCT FROM 'true'
    OR EXISTS (SELECT FROM jobs WHERE id = job) OR EXISTS (SELECT FROM dead_jobs WHERE id = job))
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('failure job %s undoes the work of tree %s; '
      'when it has ended, the tree can be retried with --allow-undone, by a release after 0.2.0', job, root);
  END IF;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_undone FROM PUBLIC;

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
-- +goose ENVSUB OFF
$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  t record;
BEGIN
  IF schema_name = '$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  CASE TG_ARGV[0]
  WHEN 'died' THEN
    FOR t IN
      SELECT root_id, meta, closing_why, NULL::bigint[] AS parents FROM changed
      WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0
      UNION ALL
      SELECT c.root_id, NULL, NULL, array_agg(c.parent_id) FROM (SELECT DISTINCT root_id, parent_id FROM changed WHERE parent_id IS NOT NULL) c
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
    IF coalesce((SELECT state = 'cancelled' FROM history WHERE id = OLD.id LIMIT 1), OLD.closing = 'cancelled' AND OLD.state <> 'running'
      OR (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.id))
    THEN
      PERFORM _fail_tree(schema_name, OLD.id, OLD.meta, 'cancelled', OLD.id);
    END IF;
  WHEN 'detached' THEN
    PERFORM _refuse_undone(OLD.root_id);
  WHEN 'restored' THEN -- a statement restores either all of its rows or none
    FOR t IN
      SELECT c.root_id, f.undoes FROM (SELECT DISTINCT root_id FROM changed) c
      CROSS JOIN LATERAL (SELECT undoes FROM failures WHERE root_id = c.root_id OFFSET 0) f
      WHERE (SELECT true FROM failures ORDER BY root_id DESC LIMIT 1) AND (SELECT true FROM jobs WHERE id = (SELECT id FROM changed LIMIT 1))
      ORDER BY 1
    LOOP
      PERFORM _refuse_undone(t.root_id);
      UPDATE failures SET retried = true WHERE root_id = t.root_id;
      IF NOT t.undoes AND current_setting('coppice.whole_trees', true) = 'true' THEN -- another branch may have stalled meanwhile
        PERFORM _stall_tree(schema_name, id) FROM jobs WHERE root_id = t.root_id AND state = 'waiting' AND stalled_at IS NOT NULL;
      END IF;
    END LOOP;
  END CASE;
  RETURN NULL;
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures FROM PUBLIC;

SET LOCAL lock_timeout = '3s';
LOCK TABLE "${COPPICE_SCHEMA:-coppice}".jobs, "${COPPICE_SCHEMA:-coppice}".dead_jobs IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = '200ms';
CREATE TRIGGER failed_tree_left AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.parent_id IS NULL AND strpos(OLD.meta::text, '"coppice.on_failure":') > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('left');
CREATE TRIGGER failed_tree_sealed AFTER UPDATE OF sealed ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.stalled_at IS NOT NULL AND NEW.sealed AND NOT OLD.sealed) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('sealed');
CREATE TRIGGER failed_tree_died AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('died');
CREATE TRIGGER failed_tree_restored AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('restored');
CREATE TRIGGER failed_tree_detached AFTER UPDATE OF root_id ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (NEW.root_id = NEW.id AND OLD.root_id <> OLD.id) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('detached');
