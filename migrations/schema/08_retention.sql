-- Stored retentions.

-- A retention without a row has its default. Zero means forever.
CREATE TABLE coppice.retentions (
  keep     interval NOT NULL,
  declared interval, -- what a program last configured; an operator may have changed keep since
  name     text COLLATE "C" NOT NULL, -- audit, errors, idle
  CONSTRAINT retentions_pkey PRIMARY KEY (name),
  CONSTRAINT retentions_keep CHECK (keep >= interval '0')
);

-- What reapers did: the newest thousand of each name.
CREATE TABLE coppice.passes (
  id               bigint GENERATED ALWAYS AS IDENTITY,
  started_at       timestamptz NOT NULL DEFAULT now(),
  ended_at         timestamptz, -- NULL: it runs, or its process died
  rows             bigint NOT NULL DEFAULT 0,
  pid              integer NOT NULL,
  name             text COLLATE "C" NOT NULL, -- rescue, upkeep, purge, history
  host             text NOT NULL,
  queues           text[] NOT NULL DEFAULT '{}',
  error            text,
  stores_retention boolean NOT NULL DEFAULT false, -- False for the passes of older reapers, whose retention is not known.
  program_version  integer,
  applies_defaults boolean,
  CONSTRAINT passes_pkey PRIMARY KEY (id)
);

CREATE INDEX passes_name ON coppice.passes (name, id);

-- The dead letters that were archived, but that the purge could not delete.
CREATE TABLE coppice.archived_jobs (
  job_id  bigint NOT NULL,
  version text COLLATE "C" NOT NULL, -- of the job, its errors and its logs, as they were written
  CONSTRAINT archived_jobs_pkey PRIMARY KEY (job_id)
);

-- The records of purged dead letters. The purge writes a row in the transaction that deletes them, and a reaper deletes the row once
-- the archive has it.
CREATE TABLE coppice.archive_batches (
  queue     text COLLATE "C" NOT NULL,
  id        bigint NOT NULL, -- the first of job_ids
  purged_at timestamptz NOT NULL DEFAULT now(),
  job_ids   bigint[] NOT NULL,
  records   bytea NOT NULL, -- JSON Lines, in the order of job_ids
  CONSTRAINT archive_batches_pkey PRIMARY KEY (queue, id)
);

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

-- Every release audits a purge in the statement that deletes. The error's class makes it go on to the next queue, instead of
-- trying each dead letter alone.
CREATE FUNCTION coppice.require_archive() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  required boolean;
BEGIN
  IF TG_OP = 'DELETE' THEN
    RETURN NULL;
  END IF;
  EXECUTE format('SELECT archive FROM %I.queues WHERE name = $1', TG_TABLE_SCHEMA) INTO required USING NEW.queue;
  IF required THEN
    RAISE EXCEPTION 'queue "%" requires archiving, so only a reaper with an archive purges it', NEW.queue USING ERRCODE = '25000';
  END IF;
  PERFORM set_config('coppice.may_purge', NEW.queue, true);
  RETURN NEW;
END $$;

-- Older reapers remove the row of an idle queue that has none of the settings that they know.
CREATE TRIGGER keep_settings BEFORE DELETE ON coppice.queues FOR EACH ROW
  WHEN ((OLD.archive OR OLD.fair OR OLD.keep_logs IS NOT NULL) AND current_query() LIKE '%dead_floor IS NULL%')
  EXECUTE FUNCTION coppice.require_archive();

-- A purge is audited. Rejects it if it bypasses the queue's archive.
CREATE TRIGGER require_archive BEFORE INSERT ON coppice.audit FOR EACH ROW
  WHEN (NEW.action = 'purge' AND NEW.queue IS DISTINCT FROM current_setting('coppice.may_purge', true))
  EXECUTE FUNCTION coppice.require_archive();

CREATE FUNCTION coppice.set_archive_after() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  never constant interval := '36500 days';
  keep interval := CASE WHEN NEW.dead_retention = never THEN coalesce(NEW.archive_after, never) ELSE NEW.dead_retention END;
BEGIN
  NEW.archive_after := CASE WHEN NEW.archive THEN keep END;
  NEW.dead_retention := CASE WHEN NEW.archive_after IS NULL THEN keep ELSE never END;
  RETURN NEW;
END $$;

-- Older reapers read only dead_retention, and so find nothing to purge. Every release still sets the retention through that column.
CREATE TRIGGER set_archive_after BEFORE INSERT OR UPDATE OF archive, dead_retention ON coppice.queues FOR EACH ROW
  WHEN (NEW.archive OR NEW.archive_after IS NOT NULL) EXECUTE FUNCTION coppice.set_archive_after();
