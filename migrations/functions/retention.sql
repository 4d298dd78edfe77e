-- Stored retentions.
--
-- The statements are generated from the migrations. To change one, see "Changing a function" in ../doc.go.

-- Older reapers purge by their own configuration. This skips a row whose time, in the column that the second argument names,
-- is within the stored retention that the first names.
CREATE FUNCTION coppice.keep_retained() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  retained boolean;
BEGIN
  EXECUTE format('SELECT keep = interval ''0'' OR ($1).%I >= now() - keep FROM %I.retentions WHERE name = $2', TG_ARGV[1], TG_TABLE_SCHEMA)
  INTO retained USING OLD, TG_ARGV[0];
  IF retained THEN
    RETURN NULL;
  END IF;
  RETURN OLD;
END $$;

-- The triggers know the released purges by their first words,
-- so that deleting a dead letter still erases its errors, and a manual DELETE does what it says.
CREATE TRIGGER keep_retained BEFORE DELETE ON coppice.bulks FOR EACH ROW
  WHEN (current_query() LIKE 'WITH old AS MATERIALIZED%') EXECUTE FUNCTION coppice.keep_retained('audit', 'finished_at');

CREATE TRIGGER keep_retained BEFORE DELETE ON coppice.job_bulks FOR EACH ROW
  WHEN (current_query() LIKE 'WITH old AS MATERIALIZED%') EXECUTE FUNCTION coppice.keep_retained('audit', 'finished_at');

CREATE TRIGGER keep_retained BEFORE DELETE ON coppice.job_errors FOR EACH ROW
  WHEN (current_query() LIKE 'WITH seen AS MATERIALIZED%') EXECUTE FUNCTION coppice.keep_retained('errors', 'at');

CREATE TRIGGER keep_retained BEFORE DELETE ON coppice.audit FOR EACH ROW
  WHEN (current_query() LIKE 'WITH old AS MATERIALIZED%') EXECUTE FUNCTION coppice.keep_retained('audit', 'at');
