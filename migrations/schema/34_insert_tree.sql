-- insert_tree, which inserts a tree document (docs/reference/sql.md).

-- Splits valid JSON into its jobs, in preorder and in one pass: the JSON functions would read each level again for every
-- level above it. For each job it returns its parent (0 for the root), its index among its siblings, its number of
-- children, its depth, its first line, and its text with an empty list of children.
CREATE FUNCTION coppice._split_document(
  document text, OUT parents integer[], OUT ordinals integer[], OUT counts integer[], OUT levels integer[], OUT lines integer[],
  OUT objects text[]
) LANGUAGE plpgsql AS
$$ DECLARE
  piece text; -- has at most one opening bracket, at its start, and one closing bracket, at its end
  previous text;
  parts text[];
  owners integer[]; -- the job of each part
  job integer := 0;
  total integer := 0;
  line integer := 1;
  listing boolean := true; -- between the children of job, or outside the root
  nested integer := 0; -- open brackets in the value of one of job's fields
BEGIN
  FOR piece IN
    SELECT p FROM string_to_table(
      replace(replace(replace(replace(_mask(document), '{', E'\007{'), '[', E'\007['), '}', E'}\007'), ']', E']\007'), E'\007') AS p
    WHERE p <> ''
  LOOP
    IF listing AND starts_with(piece, '{') THEN
      total := total + 1;
      parents[total] := job;
      ordinals[total] := coalesce(counts[job], 0);
      counts[total] := 0;
      levels[total] := coalesce(levels[job] + 1, 0);
      lines[total] := line;
      IF job > 0 THEN
        counts[job] := counts[job] + 1;
      END IF;
      job := total;
      listing := false;
      IF total > 1000000 THEN
        PERFORM _refuse(_path(parents, ordinals, job, ''), 'the document has more than 1000000 jobs');
      END IF;
    ELSIF NOT listing AND left(piece, 1) IN ('{', '[') THEN
      IF nested = 0 AND starts_with(piece, '[')
        AND previous ~ '"(c|\\u0063)(h|\\u0068)(i|\\u0069)(l|\\u006[cC])(d|\\u0064)(r|\\u0072)(e|\\u0065)(n|\\u006[eE])"\n*:\n*$'
      THEN
        parts := array_append(parts, '[]');
        owners := array_append(owners, job);
        piece := substr(piece, 2);
        listing := true;
      ELSE
        nested := nested + 1;
      END IF;
    END IF;
    IF 2 * levels[job] + 1 + nested + listing::integer > 10000 THEN
      PERFORM _refuse('', 'the document is nested deeper than 10000 levels of JSON');
    END IF;
    line := line + octet_length(piece) - octet_length(replace(piece, E'\n', ''));

    IF NOT listing THEN
      parts := array_append(parts, piece);
      owners := array_append(owners, job);
      previous := piece;
      CONTINUE WHEN right(piece, 1) NOT IN ('}', ']');
      IF nested > 0 THEN
        nested := nested - 1;
      ELSE
        job := parents[job];
        listing := true;
      END IF;
    ELSIF btrim(piece, E',\n') = ']' THEN
      listing := false;
    ELSIF btrim(piece, E',\n') <> '' THEN
      PERFORM _refuse(_path(parents, ordinals, job, 'children[' || counts[job] || ']'), 'expected an object with a kind');
    END IF;
  END LOOP;
  objects := ARRAY(
    SELECT _unmask(string_agg(p.part, '' ORDER BY p.n)) FROM unnest(owners, parts) WITH ORDINALITY AS p(owner, part, n)
    GROUP BY p.owner ORDER BY p.owner);
END $$;
REVOKE ALL ON FUNCTION coppice._split_document FROM PUBLIC;

-- Checks and inserts a document. It returns the root's id, or that of its key's holder, and the outcome of _insert_one.
-- Without a schema's name, it only checks the document as a failure job.
CREATE FUNCTION coppice._insert_document(
  document text, schema_name text, notify boolean, OUT id bigint, OUT outcome text
) LANGUAGE plpgsql SET jit = off SET plan_cache_mode = force_generic_plan AS
$$ DECLARE
  parents integer[];
  ordinals integer[];
  counts integer[];
  levels integer[];
  lines integer[];
  objects text[];
  current integer; -- the job that an error is about
  parsed record;
  job jobs;
  root jobs;
  batch jobs[];
  ids bigint[];
  policies text[];
  inherited jsonb[];
  clash record;
  field text;
  written record;
  has_once_rows boolean := false;
  blocked boolean := false;
  checked record;
BEGIN
  PERFORM document::json;
  SELECT * INTO parents, ordinals, counts, levels, lines, objects FROM _split_document(document);
  BEGIN -- writes nothing, so its subtransaction gets no transaction id
    FOR i IN 1..cardinality(objects) LOOP
      current := i;
      parsed := _read_job(objects[i], i > 1, counts[i], coalesce(inherited[parents[i]], '{}'));
      inherited[i] := parsed.inherited;
      blocked := blocked OR parsed.inherited ? 'coppice.after';
      policies[i] := parsed.on_duplicate;
      job := parsed.job;
      has_once_rows := has_once_rows OR (i > 1 AND job.once_ms = 0) IS TRUE;
      job.id := nextval('job_ids');
      ids[i] := job.id;
      IF i = 1 THEN
        root := job;
      END IF;
      job.root_id := root.id;
      job.parent_id := ids[parents[i]];
      IF root.tree_limit IS NOT NULL THEN
        job.tree_limit := root.tree_limit;
        job.tree_level := levels[i];
        job.limit_key := coalesce(job.limit_key, ' '); -- jobsql.TreeOnlyKey
      END IF;
      batch[i] := job;
    END LOOP;
    IF cardinality(batch) > 1 THEN
      SELECT * INTO clash FROM (
        SELECT 'key' AS field, j.child_key AS key, j.ordinality::integer AS n,
          min(j.ordinality::integer) OVER (PARTITION BY j.parent_id, j.child_key) AS first
        FROM unnest(batch) WITH ORDINALITY AS j WHERE j.child_key IS NOT NULL
        UNION ALL
        SELECT 'dedup_key', d.dedup_key, d.n, d.first FROM (
          SELECT j.dedup_key, j.once_key, j.ordinality::integer AS n, min(j.ordinality::integer) OVER (PARTITION BY j.dedup_key) AS first
          FROM unnest(batch) WITH ORDINALITY AS j WHERE j.dedup_key IS NOT NULL
        ) AS d WHERE policies[d.n] IS DISTINCT FROM 'skip' AND num_nulls(d.once_key, (batch[d.first]).once_key) > 0
      ) AS k WHERE k.n > k.first ORDER BY k.field <> 'key', k.n LIMIT 1;
      IF FOUND THEN
        current := clash.n;
        PERFORM _refuse(clash.field, format('%s is the key of %s too; %s', _quote(clash.key),
          coalesce(nullif(_path(parents, ordinals, clash.first, ''), ''), 'the root'),
          CASE clash.field WHEN 'key' THEN 'keys are unique under a parent' ELSE 'only one live job holds a key' END));
      END IF;
    END IF;
    IF blocked THEN
      checked := _check_dependencies(batch, parents, policies);
      batch := checked.batch;
      current := checked.current;
      IF checked.problem IS NOT NULL THEN
        PERFORM _refuse('after', checked.problem);
      END IF;
    END IF;
    IF has_once_rows THEN -- as Plan.checkOnceRows
      SELECT * INTO clash FROM (
        SELECT r.n, min(r.n) OVER (PARTITION BY coalesce(r.step_key, r.step_kind), r.kind, r.args::jsonb::text) AS first FROM (
          SELECT b.*, first_value(b.child_key) OVER branch AS step_key, first_value(b.kind) OVER branch AS step_kind FROM (
            SELECT j.ordinality::integer AS n, j.kind, j.args, j.child_key, j.once_ms,
              max(j.ordinality) FILTER (WHERE j.parent_id = j.root_id) OVER (ORDER BY j.ordinality) AS step
            FROM unnest(batch) WITH ORDINALITY AS j
          ) AS b WINDOW branch AS (PARTITION BY b.step ORDER BY b.n)
        ) AS r WHERE r.once_ms = 0 AND (r.n > r.step OR r.child_key IS NULL)
      ) AS k WHERE k.n > k.first ORDER BY k.n LIMIT 1;
      IF FOUND THEN
        current := clash.n;
        PERFORM _refuse('once', format('it has the kind and args of %s, so only one of them would run; remove one, or add an ID that tells them apart',
          _path(parents, ordinals, clash.first, '')));
      END IF;
    END IF;
  EXCEPTION WHEN invalid_parameter_value OR untranslatable_character OR character_not_in_repertoire THEN
    GET STACKED DIAGNOSTICS field = COLUMN_NAME;
    RAISE invalid_parameter_value USING COLUMN = _path(parents, ordinals, current, field),
      MESSAGE = concat_ws(CASE field WHEN '' THEN ': ' ELSE '.' END, nullif(_path(parents, ordinals, current, ''), ''), SQLERRM)
        || CASE WHEN lines[current] > 1 THEN format(' (in the job that begins on line %s)', lines[current]) ELSE '' END;
  END;

  IF schema_name IS NULL THEN
    PERFORM _check_failure_job(batch);
    RETURN;
  ELSIF cardinality(batch) = 1 THEN
    written := _insert_one(batch[1], policies[1]);
  ELSE
    written := _insert_many(batch, array_replace(policies, NULL, 'ignore'), parents, ordinals);
  END IF;
  id := written.id;
  outcome := written.outcome;
  IF notify AND outcome <> 'duplicate' THEN
    PERFORM _wake(schema_name, q.queue) FROM (SELECT DISTINCT j.queue FROM unnest(batch) AS j) AS q;
  END IF;
END $$;
REVOKE ALL ON FUNCTION coppice._insert_document FROM PUBLIC;

-- The document may be json, jsonb or text: anycompatible takes an untyped literal as text. It is read with format, which
-- calls only the type's output function. A cast could be the caller's own code.
-- GET DIAGNOSTICS makes the compiler refuse a row in place of JSON, before a check of the caller's domain could run as the owner.
CREATE FUNCTION coppice.insert_tree(
  document anycompatible, notify coppice.notify_flag DEFAULT true
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS
$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(notify)::text))[1];
  written record;
  setting text;
BEGIN
  IF schema_name = '$user' THEN
    RAISE invalid_schema_name USING MESSAGE = 'jobs cannot be inserted from SQL into a schema named $user, which no search_path can hold';
  END IF;
  setting := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  written := _insert_document(CASE WHEN document IS NULL THEN 'null' ELSE format('%s', document) END COLLATE "C",
    schema_name, notify IS NOT FALSE);
  setting := set_config('coppice.insert_outcome', written.outcome, true);
  RETURN written.id;
  GET DIAGNOSTICS document = ROW_COUNT; -- never runs, but does not compile for a row type
END $$;
REVOKE ALL ON FUNCTION coppice.insert_tree FROM PUBLIC;
