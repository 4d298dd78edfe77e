-- Counts of dead letters, and the functions that their filters and indexes use.

-- The dead-letter queue: the whole job row, and why automatic work gave up.
CREATE TABLE coppice.dead_jobs (
  LIKE coppice.jobs INCLUDING DEFAULTS,
  failed_at   timestamptz NOT NULL DEFAULT now(),
  kept        boolean NOT NULL DEFAULT false, -- held against retention
  reason      text COLLATE "C" NOT NULL, -- tree.Reason
  fingerprint text COLLATE "C" NOT NULL DEFAULT '', -- tree.Fingerprint of the error: groups like errors
  dropped_key text COLLATE "C", -- the dedup key that it held when it lived
  error       text,
  app_version text,
  CONSTRAINT dead_jobs_parent CHECK (parent_id < id),
  CONSTRAINT dead_jobs_state CHECK (state = 'dead' AND dedup_key IS NULL)
);

CREATE INDEX dead_jobs_tree ON coppice.dead_jobs (root_id, parent_id, id);

-- Is a child of this key dead?
CREATE INDEX dead_jobs_child ON coppice.dead_jobs (parent_id, child_key)
  WHERE child_key IS NOT NULL;

-- The list of trees whose root is dead.
CREATE INDEX dead_jobs_roots ON coppice.dead_jobs (id)
  WHERE parent_id IS NULL AND round > 0;

-- The list of dead letters, of one queue and of all.
CREATE INDEX dead_jobs_queue ON coppice.dead_jobs (queue, failed_at, id);

CREATE INDEX dead_jobs_failed ON coppice.dead_jobs (failed_at, id);

-- What a queue's retention is for: a purge comes by every minute, and may find a million in front that are held.
CREATE INDEX dead_jobs_due ON coppice.dead_jobs (queue, failed_at, id)
  WHERE NOT kept;

-- What died in the middle of a once-only step: a restore looks whether a tree has any.
CREATE INDEX dead_jobs_effect ON coppice.dead_jobs (root_id)
  WHERE effect IS NOT NULL;

-- What died by itself again and again: a restore looks whether a tree has any before it takes what was stopped with that.
CREATE INDEX dead_jobs_often ON coppice.dead_jobs (root_id)
  WHERE restores >= 5 AND reason NOT IN ('by_hand', 'fail_fast') AND (reason <> 'never_sealed' OR NOT sealed);

-- What a bulk operation restored and that died again.
CREATE INDEX dead_jobs_bulk ON coppice.dead_jobs (bulk_id, failed_at, root_id)
  WHERE bulk_id IS NOT NULL;

-- The first and the last of a group, and the list of what died alike. No other index begins with the fingerprint: none
-- looks as if it would do as well.
CREATE INDEX dead_jobs_group ON coppice.dead_jobs (fingerprint, queue, kind, reason, failed_at, id);

-- The last index of the table, for of several that cost the same PostgreSQL takes the newest. Where the table was empty when it was analysed
-- all cost the same, and from version 18 on any of the others would do to find an id: by walking through it.
ALTER TABLE coppice.dead_jobs ADD CONSTRAINT dead_jobs_pkey PRIMARY KEY (id);

CREATE INDEX dead_jobs_dedup ON coppice.dead_jobs (dropped_key, failed_at, id)
  WHERE dropped_key IS NOT NULL;

CREATE INDEX dead_jobs_subject ON coppice.dead_jobs (
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.subject') > 0 THEN meta ->> 'coppice.subject' END, '')) COLLATE "C",
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.origin') > 0 THEN meta ->> 'coppice.origin' END, '')) COLLATE "C"
) WHERE strpos(meta::text, 'coppice.subject') > 0;

CREATE INDEX dead_jobs_rejected ON coppice.dead_jobs (root_id) WHERE reason = 'rejected';

CREATE INDEX dead_jobs_sample ON coppice.dead_jobs
  (hashtextextended(fingerprint || ' ' || queue || ' ' || reason || ' ' || kind, 0), hashint8(id))
  WHERE hashint8(id) < -1879048192;

-- How many dead letters there are of each group: the sum of n over both tables, exact in every snapshot. Triggers append
-- to dead_changes in the transaction that changes dead_jobs, a row for each statement and group, and never change a row
-- that others write: nobody waits. A reaper folds them into dead_tallies, which has one row a group.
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

CREATE INDEX dead_tallies_size ON coppice.dead_tallies (n DESC, fingerprint DESC, queue, kind, reason);

CREATE INDEX dead_tallies_fingerprint ON coppice.dead_tallies (fingerprint, queue, kind, reason);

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

-- No release restores from this table.
CREATE TABLE coppice.dismissed_jobs (
  LIKE coppice.dead_jobs INCLUDING DEFAULTS,
  dismissed_at      timestamptz NOT NULL DEFAULT now(),
  parent_started_at timestamptz, -- at the dismissal
  counted_in_round  integer, -- in which its parent counted it as cancelled; NULL: no parent did
  dependents        integer NOT NULL, -- siblings that were blocked by it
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

CREATE FUNCTION coppice.tally_dead_moved() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  EXECUTE format('INSERT INTO %I.dead_changes (n, queue, kind, reason, fingerprint)
    VALUES (-1, $1, $2, $3, $4), (1, $5, $6, $7, $8)', TG_TABLE_SCHEMA)
  USING OLD.queue, OLD.kind, OLD.reason, OLD.fingerprint, NEW.queue, NEW.kind, NEW.reason, NEW.fingerprint;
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

-- A dead letter changes its group when an operator moves it to another queue or kind. That is rare, whereas settles update dead
-- parents all the time. The trigger is therefore for each row and for just these columns, so that settles do not fire it.
CREATE TRIGGER tally_update AFTER UPDATE OF queue, kind, reason, fingerprint ON coppice.dead_jobs
  FOR EACH ROW EXECUTE FUNCTION coppice.tally_dead_moved();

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
