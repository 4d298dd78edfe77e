-- The audit log.

-- Who did what to which tree, written in the transaction that does it.
CREATE TABLE coppice.audit (
  id      bigint GENERATED ALWAYS AS IDENTITY,
  at      timestamptz NOT NULL DEFAULT now(),
  root_id bigint,
  job_id  bigint,
  action  text COLLATE "C" NOT NULL, -- docs/reference/schema.md lists the actions, and the fields of their detail.
  queue   text COLLATE "C",
  actor   text NOT NULL,             -- "coppice" for an automatic action.
  reason  text,                      -- As the actor gave it.
  detail  json,
  CONSTRAINT audit_pkey PRIMARY KEY (id)
);

CREATE INDEX audit_tree ON coppice.audit (root_id, id);

CREATE INDEX audit_at ON coppice.audit (at, id);

-- The dedup keys that an audit row of the action drop_keys lists.
CREATE FUNCTION coppice.dropped_keys(detail json) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE AS
$$
DECLARE
  first_key text := detail #>> '{keys,0,key}';
BEGIN
  -- The retry of a single job drops one key. An expression finds it several times as fast as a query.
  IF first_key IS NOT NULL AND detail #> '{keys,1}' IS NULL THEN
    RETURN ARRAY[first_key];
  END IF;
  RETURN ARRAY(SELECT k ->> 'key'
    FROM json_array_elements(CASE json_typeof(detail -> 'keys') WHEN 'array' THEN detail -> 'keys' END) AS k);
END $$;
GRANT EXECUTE ON FUNCTION coppice.dropped_keys TO PUBLIC;

-- Without fastupdate there is no pending list, which the lookup of each key would have to read.
CREATE INDEX audit_dropped_keys ON coppice.audit
  USING gin ((coppice.dropped_keys(detail)) COLLATE "C") WITH (fastupdate = off)
  WHERE action = 'drop_keys';

-- The purges that took children from a tree, however many plain jobs were purged after them.
CREATE INDEX audit_purged_children ON coppice.audit (at)
  WHERE CASE WHEN action = 'purge' THEN detail -> 'jobs' ->> 0 <> root_id::text END;

-- Standalone jobs that are restored together share a row, which lists them in ascending order. This finds the rows that may list an id.
CREATE INDEX audit_shared_restores ON coppice.audit
  USING gist (int8range((detail #>> '{ids,0}')::bigint, (detail #>> '{ids,-1}')::bigint, '[]'))
  WHERE action = 'restore' AND root_id IS NULL;
