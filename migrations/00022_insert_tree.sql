-- insert_tree, which inserts a tree document (docs/sql.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 22; oldest program version 1';
SET LOCAL check_function_bodies = off;

-- Splits valid JSON into its jobs, in preorder and in one pass: the JSON functions would read each level again for every
-- level above it. For each job it returns its parent (0 for the root), its index among its siblings, its number of
-- children, its depth, its first line, and its text with an empty list of children.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._split_document(
  document text, OUT parents integer[], OUT ordinals integer[], OUT counts integer[], OUT levels integer[], OUT lines integer[],
  OUT objects text[]
) LANGUAGE plpgsql AS
-- +goose ENVSUB OFF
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
-- +goose ENVSUB ON
-- +goose StatementEnd

-- Checks and inserts a document. It returns the root's id, or that of its key's holder, and the outcome of _insert_one.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_document(
  document text, schema_name text, notify boolean, OUT id bigint, OUT outcome text
) LANGUAGE plpgsql SET jit = off SET plan_cache_mode = force_generic_plan AS
-- +goose ENVSUB OFF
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
BEGIN
  PERFORM document::json;
  SELECT * INTO parents, ordinals, counts, levels, lines, objects FROM _split_document(document);
  BEGIN -- writes nothing, so its subtransaction gets no transaction id
    FOR i IN 1..cardinality(objects) LOOP
      current := i;
      parsed := _read_job(objects[i], i > 1, counts[i], coalesce(inherited[parents[i]], '{}'));
      inherited[i] := parsed.inherited;
      policies[i] := parsed.on_duplicate;
      job := parsed.job;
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
        SELECT 'dedup_key', j.dedup_key, j.ordinality::integer, min(j.ordinality::integer) OVER (PARTITION BY j.dedup_key)
        FROM unnest(batch) WITH ORDINALITY AS j WHERE j.dedup_key IS NOT NULL
      ) AS k WHERE k.n > k.first ORDER BY k.field <> 'key', k.n LIMIT 1;
      IF FOUND THEN
        current := clash.n;
        PERFORM _refuse(clash.field, format('%s is the key of %s too; %s', _quote(clash.key),
          coalesce(nullif(_path(parents, ordinals, clash.first, ''), ''), 'the root'),
          CASE clash.field WHEN 'key' THEN 'keys are unique under a parent' ELSE 'only one live job holds a key' END));
      END IF;
    END IF;
  EXCEPTION WHEN invalid_parameter_value OR untranslatable_character OR character_not_in_repertoire THEN
    GET STACKED DIAGNOSTICS field = COLUMN_NAME;
    RAISE invalid_parameter_value USING COLUMN = _path(parents, ordinals, current, field),
      MESSAGE = concat_ws(CASE field WHEN '' THEN ': ' ELSE '.' END, nullif(_path(parents, ordinals, current, ''), ''), SQLERRM)
        || CASE WHEN lines[current] > 1 THEN format(' (in the job that begins on line %s)', lines[current]) ELSE '' END;
  END;

  IF cardinality(batch) = 1 THEN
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
-- +goose ENVSUB ON
-- +goose StatementEnd

-- The public functions learn their schema from the type of their parameter notify. The caller cannot change that type, and
-- it follows the schema to a new name.
CREATE DOMAIN "${COPPICE_SCHEMA:-coppice}".notify_flag AS boolean;

-- The document may be json, jsonb or text: anycompatible takes an untyped literal as text. It is read with format, which
-- calls only the type's output function. A cast could be the caller's own code.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".insert_tree(
  document anycompatible, notify "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS
-- +goose ENVSUB OFF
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
END $$;
-- +goose ENVSUB ON
-- +goose StatementEnd

REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._split_document FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_document FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".insert_tree FROM PUBLIC;
