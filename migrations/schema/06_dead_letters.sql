-- Dead letters, dismissed ones, and their counts (docs/internals/dead-letters.md).

-- The dead-letter queue: the whole job, and why it died.
CREATE TABLE coppice.dead_jobs (
  LIKE coppice.jobs INCLUDING DEFAULTS,
  failed_at   timestamptz NOT NULL DEFAULT now(),
  kept        boolean NOT NULL DEFAULT false,       -- An operator has exempted it from retention.
  reason      text COLLATE "C" NOT NULL,            -- A tree.Reason.
  fingerprint text COLLATE "C" NOT NULL DEFAULT '', -- The tree.Fingerprint of the error, which groups similar errors.
  error       text,
  app_version text,                                 -- The application's version on the worker that last ran it.
  imported_at timestamptz,                          -- When it was imported from an archive, which started its retention again. NULL: it was not.
  CONSTRAINT dead_jobs_parent CHECK (parent_id < id),
  CONSTRAINT dead_jobs_state CHECK (state = 'dead' AND dedup_key IS NULL)
);

CREATE INDEX dead_jobs_tree ON coppice.dead_jobs (root_id, parent_id, id);

-- Whether the child with a key is dead.
CREATE INDEX dead_jobs_child ON coppice.dead_jobs (parent_id, child_key)
  WHERE child_key IS NOT NULL;

-- The list of trees whose root is dead.
CREATE INDEX dead_jobs_roots ON coppice.dead_jobs (id)
  WHERE parent_id IS NULL AND round > 0;

-- The list of dead letters, of one queue and of all.
CREATE INDEX dead_jobs_queue ON coppice.dead_jobs (queue, failed_at, id);

CREATE INDEX dead_jobs_failed ON coppice.dead_jobs (failed_at, id);

-- Whether a tree has undecided dead letters.
CREATE INDEX dead_jobs_effect ON coppice.dead_jobs (root_id)
  WHERE effect IS NOT NULL;

-- Whether a tree has a job that dies after every retry, which a restore checks before it takes the jobs that were stopped with it.
CREATE INDEX dead_jobs_often ON coppice.dead_jobs (root_id)
  WHERE restores >= 5 AND reason NOT IN ('by_hand', 'fail_fast') AND (reason <> 'never_sealed' OR NOT sealed);

-- What a bulk operation restored and that died again.
CREATE INDEX dead_jobs_bulk ON coppice.dead_jobs (bulk_id, failed_at, root_id)
  WHERE bulk_id IS NOT NULL;

-- The dead letters of a group. No other index begins with the fingerprint, so the planner cannot mistake one for this.
CREATE INDEX dead_jobs_group ON coppice.dead_jobs (fingerprint, queue, kind, reason, failed_at, id);

-- The dead letters that had a dedup key.
CREATE INDEX dead_jobs_dedup ON coppice.dead_jobs (dropped_key, failed_at, id)
  WHERE dropped_key IS NOT NULL;

CREATE INDEX dead_jobs_subject ON coppice.dead_jobs (
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.subject') > 0 THEN meta ->> 'coppice.subject' END, '')) COLLATE "C",
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.origin') > 0 THEN meta ->> 'coppice.origin' END, '')) COLLATE "C"
) WHERE strpos(meta::text, 'coppice.subject') > 0;

CREATE INDEX dead_jobs_rejected ON coppice.dead_jobs (root_id) WHERE reason = 'rejected';

-- A random sixteenth of each group, from which a large cause is sampled without a scan. Its expressions match no other query.
CREATE INDEX dead_jobs_sample ON coppice.dead_jobs
  (hashtextextended(fingerprint || ' ' || queue || ' ' || reason || ' ' || kind, 0), hashint8(id))
  WHERE hashint8(id) < -1879048192;

-- Whether a dead letter still needs the record of a once-only completion.
CREATE INDEX dead_jobs_once ON coppice.dead_jobs (once_key, created_at)
  WHERE once_key IS NOT NULL;

-- What a purge reads, so that it need not pass the kept dead letters each time.
CREATE INDEX dead_jobs_due ON coppice.dead_jobs (queue, (coalesce(imported_at, failed_at)), id)
  WHERE NOT kept;

-- Of indexes that cost the same, the planner takes the newest. All do if the table was empty when it was analyzed, and from PostgreSQL 18
-- on, it could then find an id by scanning one of those above. So the key comes after them.
ALTER TABLE coppice.dead_jobs ADD CONSTRAINT dead_jobs_pkey PRIMARY KEY (id);

-- The jobs that an operator has exempted from retention. Unlike dead_jobs.kept, a row outlasts a retry.
CREATE TABLE coppice.keeps (
  job_id bigint NOT NULL,
  due_at timestamptz NOT NULL DEFAULT now() + interval '1 day', -- when a reaper next checks whether the job is gone
  CONSTRAINT keeps_pkey PRIMARY KEY (job_id)
);

CREATE INDEX keeps_due ON coppice.keeps (due_at);

-- The jobs that were imported from an archive. A row stays, because the job may complete without a history, and the file be imported again.
CREATE TABLE coppice.imported_records (
  id          bigint NOT NULL,      -- in its record; the dead letter may have got another
  created_at  timestamptz NOT NULL,
  imported_at timestamptz NOT NULL, -- the last time; only a record from after that is imported
  CONSTRAINT imported_records_pkey PRIMARY KEY (id, created_at)
);

-- The number of dead letters in a group is the sum of n over dead_tallies and dead_changes, which is exact in every snapshot. Whatever
-- changes dead_jobs only appends to dead_changes, so no transaction waits for another. A reaper folds those rows into this table.
CREATE TABLE coppice.dead_tallies (
  n           bigint NOT NULL,
  queue       text COLLATE "C" NOT NULL,
  kind        text COLLATE "C" NOT NULL,
  reason      text COLLATE "C" NOT NULL,
  fingerprint text COLLATE "C" NOT NULL,
  CONSTRAINT dead_tallies_pkey PRIMARY KEY (queue, kind, reason, fingerprint)
) WITH (
  fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0
);

-- These two let causes be found without sorting all groups.
CREATE INDEX dead_tallies_size ON coppice.dead_tallies (n DESC, fingerprint DESC, queue, kind, reason);

CREATE INDEX dead_tallies_fingerprint ON coppice.dead_tallies (fingerprint, queue, kind, reason);

-- One row for each statement and group.
CREATE TABLE coppice.dead_changes (
  n           bigint NOT NULL,
  queue       text COLLATE "C" NOT NULL,
  kind        text COLLATE "C" NOT NULL,
  reason      text COLLATE "C" NOT NULL,
  fingerprint text COLLATE "C" NOT NULL
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0
);
ALTER TABLE coppice.dead_changes REPLICA IDENTITY FULL;

-- Dead letters that an operator has dismissed, kept whole so that "dlq undismiss" can bring them back. Each also has a cancelled row in history.
CREATE TABLE coppice.dismissed_jobs (
  LIKE coppice.dead_jobs INCLUDING DEFAULTS,
  dismissed_at      timestamptz NOT NULL DEFAULT now(),
  parent_started_at timestamptz,      -- Its parent's started_at at the dismissal, which shows whether the parent has run since.
  counted_in_round  integer,          -- The round in which its parent counted it as cancelled. NULL: no parent did.
  dependents        integer NOT NULL, -- How many siblings it blocked.
  dismissed_by      text NOT NULL,
  dismissed_why     text NOT NULL,
  CONSTRAINT dismissed_jobs_pkey PRIMARY KEY (id)
);

CREATE INDEX dismissed_jobs_failed ON coppice.dismissed_jobs (failed_at, id);

CREATE INDEX dismissed_jobs_tree ON coppice.dismissed_jobs (root_id, parent_id);

-- The results of the children of dismissed jobs.
CREATE TABLE coppice.dismissed_results (
  LIKE coppice.results,
  CONSTRAINT dismissed_results_pkey PRIMARY KEY (parent_id, child_id)
);

-- The deadlines that retries have cleared, and that a rerun starts again.
CREATE TABLE coppice.lifted_deadlines (
  job_id   bigint NOT NULL,
  due_at   timestamptz NOT NULL DEFAULT now() + interval '1 day', -- when a reaper next checks whether the job is gone
  deadline interval NOT NULL,
  CONSTRAINT lifted_deadlines_pkey PRIMARY KEY (job_id)
);

CREATE INDEX lifted_deadlines_due ON coppice.lifted_deadlines (due_at);

-- The triggers find their tables through the schema of the table that fired them, whatever it is called by then.
CREATE FUNCTION coppice.tally_dead() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF EXISTS (SELECT FROM changed) THEN -- a statement that changed nothing is not worth planning the insert
    EXECUTE format('INSERT INTO %I.dead_changes (n, queue, kind, reason, fingerprint)
      SELECT %s * count(*), queue, kind, reason, fingerprint FROM changed GROUP BY queue, kind, reason, fingerprint',
      TG_TABLE_SCHEMA, CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END);
  END IF;
  RETURN NULL;
END $$;

CREATE FUNCTION coppice.tally_dead_truncated() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  -- The lock waits for a fold that is running, and blocks no reader.
  EXECUTE format('LOCK TABLE %I.dead_tallies IN SHARE ROW EXCLUSIVE MODE', TG_TABLE_SCHEMA);
  EXECUTE format('DELETE FROM %I.dead_tallies', TG_TABLE_SCHEMA);
  EXECUTE format('DELETE FROM %I.dead_changes', TG_TABLE_SCHEMA);
  RETURN NULL;
END $$;

CREATE TRIGGER tally_insert AFTER INSERT ON coppice.dead_jobs REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_dead();

CREATE TRIGGER tally_delete AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_dead();

CREATE TRIGGER tally_truncate AFTER TRUNCATE ON coppice.dead_jobs
  FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_dead_truncated();

-- Does args contain part? json takes what jsonb does not, such as a number of a million digits: of that nothing is found,
-- and it hides nothing else. Handling the error takes a subtransaction, which parallel workers cannot have.
CREATE FUNCTION coppice.args_contain(args json, part jsonb) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL RESTRICTED AS 'BEGIN
  RETURN args::jsonb @> part;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
  RETURN false;
END';
GRANT EXECUTE ON FUNCTION coppice.args_contain TO PUBLIC;
