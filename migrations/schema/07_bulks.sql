-- Bulk operations (docs/internals/dead-letters.md, Bulks). They have three tables with the same columns and one sequence of ids.
--
-- An "entry" is what an operation selects: a dead letter, a live job or a tree. Any process may advance an operation by a "step": one
-- transaction that locks its row, processes some entries, and saves the cursor and the totals. Three things can hold it back:
--   the pace            limits the entries a second, by a token bucket
--   the canary          tries a few trees first, and lets the rest follow only if enough of them succeed
--   the stop condition  ends a retry when too many of the jobs that it restored die again

-- Bulk retries and deletes of dead letters: one row each, however many entries it has.
CREATE TABLE coppice.bulks (
  id            bigint GENERATED ALWAYS AS IDENTITY,
  started_at    timestamptz NOT NULL DEFAULT now(), -- jobs that died later are not selected
  finished_at   timestamptz, -- NULL: it is running or paused
  stepped_at    timestamptz, -- when a step last made progress; NULL: none has
  after_at      timestamptz, -- the cursor: failed_at of the last dead letter that was processed; NULL: none was
  after_id      bigint, -- the id of that dead letter
  paced_at      timestamptz NOT NULL DEFAULT now(), -- when tokens was last refilled
  canary_at     timestamptz, -- when the last tree of the canary was started; NULL: not yet
  checked_at    timestamptz, -- when died was last counted
  died_from     timestamptz NOT NULL DEFAULT now(), -- the deaths before this time are summed up in died_before, so that a count reads only later ones
  matched       bigint NOT NULL, -- how many entries it selected at the start
  done          bigint NOT NULL DEFAULT 0, -- how many entries it has processed, with any result
  entries       bigint NOT NULL DEFAULT 0, -- how many of those changed something; a retry counts one for each tree that it restored
  trees         bigint NOT NULL DEFAULT 0, -- trees that were restored or rerun
  jobs          bigint NOT NULL DEFAULT 0, -- jobs that were restored, deleted, changed or inserted
  resumed       bigint NOT NULL DEFAULT 0, -- finalizers that a delete left with nothing to wait for
  refused       bigint NOT NULL DEFAULT 0, -- entries that it left alone because of a rule, such as orphans
  failed        bigint NOT NULL DEFAULT 0, -- entries that it skipped because the database returned an error
  died_before   bigint NOT NULL DEFAULT 0, -- restored jobs that died again before died_from
  died          bigint NOT NULL DEFAULT 0, -- restored jobs that had died again at checked_at
  pace          double precision, -- entries a second; NULL: no limit
  tokens        double precision NOT NULL DEFAULT 1, -- the pace's bucket: how many entries it could take at paced_at; negative after a tree that had more
  stop_share    double precision, -- the stop condition: the share of the finished jobs, from 0 to 1, that may die again; NULL: no condition
  canary_share  double precision, -- the share of the canary's trees, from 0 to 1, that must succeed
  canary_ms     bigint, -- how many milliseconds they have for that
  stop_after    integer, -- how many jobs must have finished before stop_share applies
  canary_trees  integer, -- how many trees are tried first; NULL: no canary
  chunk         integer NOT NULL, -- how many entries the next step may take; it doubles after a step, and halves after an error
  canary_passed boolean NOT NULL DEFAULT false, -- enough of the canary's trees have succeeded
  kind          text COLLATE "C" NOT NULL, -- what it does to each entry
  state         text COLLATE "C" NOT NULL, -- canary: it waits for that; stopped: by the canary, the stop condition or the option strict; cancelled: by a person
  actor         text NOT NULL, -- who started it
  reason        text, -- what they gave as the reason
  why           text, -- why it stopped, or what it waits for
  filter        json, -- a dlq.Filter, and what was looked up for it at the start; NULL: the entries are named
  options       json NOT NULL, -- a dlq.Options. In a cluster, the key "cluster" describes the whole of which this row is a part.
  sums          json NOT NULL DEFAULT '{}', -- further totals, and what one step passes to the next (bulk.stepState)
  refused_by    json NOT NULL DEFAULT '{}', -- the number of refusals by reason
  refusals      json NOT NULL DEFAULT '[]', -- the first few refusals
  failures      json NOT NULL DEFAULT '[]', -- the first few entries that the database rejected, with their errors
  canary        bigint[] NOT NULL DEFAULT '{}', -- the roots of the canary's trees
  ids           bigint[], -- the dead letters that were named, oldest first; NULL: it has a filter
  owner         text, -- identifies the API's caller who started it, so that a front end can decide who may control it; NULL: none
  CONSTRAINT bulks_pkey PRIMARY KEY (id),
  CONSTRAINT bulks_kind CHECK (kind IN ('retry', 'delete')),
  CONSTRAINT bulks_state CHECK (state IN ('running', 'canary', 'paused', 'stopped', 'cancelled', 'done')),
  CONSTRAINT bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done'))),
  CONSTRAINT bulks_what CHECK ((filter IS NULL) <> (ids IS NULL))
) WITH (fillfactor = 50);

-- The operations that need further steps.
CREATE INDEX bulks_open ON coppice.bulks (id)
  WHERE state IN ('running', 'canary');

-- Bulk operations on live jobs, of the kinds cancel, hold, release, priority, run_now and move. Their entries are in job_bulk_entries.
-- filter is a store.JobFilter, and options has the scope, the priority and the target of a move.
CREATE TABLE coppice.job_bulks (
  LIKE coppice.bulks INCLUDING DEFAULTS,
  CONSTRAINT job_bulks_pkey PRIMARY KEY (id),
  CONSTRAINT job_bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done')))
) WITH (fillfactor = 50);
ALTER TABLE coppice.job_bulks ALTER id SET DEFAULT nextval('coppice.bulks_id_seq');

CREATE INDEX job_bulks_open ON coppice.job_bulks (id)
  WHERE state IN ('running', 'canary');

-- Bulk reruns, of the kind rerun. Their entries are in job_bulk_entries. filter has both the selection and the options of each rerun.
CREATE TABLE coppice.rerun_bulks (
  LIKE coppice.job_bulks INCLUDING DEFAULTS,
  CONSTRAINT rerun_bulks_pkey PRIMARY KEY (id),
  CONSTRAINT rerun_bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done')))
) WITH (fillfactor = 50);

CREATE INDEX rerun_bulks_open ON coppice.rerun_bulks (id)
  WHERE state IN ('running', 'canary');

-- The entries of unfinished operations. For job_bulks and rerun_bulks, it is a queue of those that are yet to be processed. For bulks,
-- it has the dead letters that matched the filter at the start.
CREATE TABLE coppice.job_bulk_entries (
  bulk_id  bigint NOT NULL, -- of any of the three tables
  list     bigint NOT NULL, -- the row's place in that queue; for bulks, id / 128, which is the same for all of its ids
  ids      bigint[] NOT NULL, -- of jobs, or of the roots of trees
  progress json NOT NULL DEFAULT '{}', -- how far the first tree of ids has been processed
  CONSTRAINT job_bulk_entries_pkey PRIMARY KEY (bulk_id, list)
);

-- How many jobs were added below those that a bulk retry restored: a row for each fan-out, until a step adds it to bulks.sums.
CREATE TABLE coppice.bulk_children (
  bulk_id  bigint NOT NULL,
  first_id bigint NOT NULL, -- the id of the fan-out's first job
  jobs     bigint NOT NULL, -- how many jobs it added
  CONSTRAINT bulk_children_pkey PRIMARY KEY (bulk_id, first_id)
);

-- What became of the jobs that a bulk retry restored, as a reaper last counted them. Each number counts jobs.
CREATE TABLE coppice.bulk_outcomes (
  bulk_id    bigint NOT NULL,
  due_at     timestamptz NOT NULL DEFAULT now(), -- when a reaper counts next
  changed_at timestamptz NOT NULL DEFAULT now(), -- when the counts last changed
  counted_at timestamptz, -- when they were last counted; NULL: not yet
  completed  bigint NOT NULL DEFAULT 0,
  died       bigint NOT NULL DEFAULT 0, -- died again, even if they were retried or deleted since
  cancelled  bigint NOT NULL DEFAULT 0,
  live       bigint NOT NULL DEFAULT 0, -- still in jobs
  held       bigint NOT NULL DEFAULT 0, -- those of live that are on hold
  stalled    bigint NOT NULL DEFAULT 0, -- those of live that wait for a dead child
  final      boolean NOT NULL DEFAULT false, -- the operation and all its jobs have ended, so nothing is counted again
  awaiting   bigint NOT NULL DEFAULT 0, -- those of live that cannot end before a signal, or before a need on which nothing works
  signals    text NOT NULL DEFAULT '', -- names the first few of those signals
  followed   bigint NOT NULL DEFAULT 0, -- not restored, but counted because they wait for a job that was
  CONSTRAINT bulk_outcomes_pkey PRIMARY KEY (bulk_id)
) WITH (fillfactor = 50);

CREATE INDEX bulk_outcomes_due ON coppice.bulk_outcomes (due_at)
  WHERE NOT final;

-- How many restored jobs died again and have since left dead_jobs, so that bulk_outcomes.died still includes them. An operation has many
-- rows, because the trigger tally_bulk_deaths only appends, and so never waits. They stay until the outcomes are final.
CREATE TABLE coppice.bulk_deaths (
  bulk_id bigint NOT NULL,
  jobs    bigint NOT NULL
);
ALTER TABLE coppice.bulk_deaths REPLICA IDENTITY FULL;

CREATE INDEX bulk_deaths_bulk ON coppice.bulk_deaths (bulk_id);

-- The finalizers that were still live when a bulk retry restored jobs below them. They count in its outcomes until those are final.
CREATE TABLE coppice.bulk_finalizers (
  bulk_id     bigint NOT NULL,
  job_id      bigint NOT NULL, -- the finalizer
  restored_at timestamptz NOT NULL DEFAULT now(), -- when the retry first restored a job below it
  CONSTRAINT bulk_finalizers_pkey PRIMARY KEY (bulk_id, job_id)
);

CREATE INDEX bulk_finalizers_job ON coppice.bulk_finalizers (job_id, bulk_id);

-- The dead letters of the tree that a bulk retry is restoring in parts. The last part deletes the list.
CREATE TABLE coppice.bulk_parts (
  bulk_id  bigint  NOT NULL,
  place    integer NOT NULL, -- in the order of their return
  job_id   bigint  NOT NULL,
  selected boolean NOT NULL, -- false: it only returns with its tree
  CONSTRAINT bulk_parts_pkey PRIMARY KEY (bulk_id, place)
);

-- The finalizers that such a retry holds until its last part, because they tolerate dead children and would not wait for them.
CREATE TABLE coppice.bulk_holds (
  job_id  bigint NOT NULL,
  bulk_id bigint NOT NULL,
  CONSTRAINT bulk_holds_pkey PRIMARY KEY (job_id, bulk_id)
);

-- The trees of which such a retry has restored some parts, but not the last. They are still in progress, even if none of their jobs can run.
CREATE TABLE coppice.bulk_trees (
  root_id bigint NOT NULL,
  bulk_id bigint NOT NULL,
  CONSTRAINT bulk_trees_pkey PRIMARY KEY (root_id, bulk_id)
);

-- A retry with the option superseded_by skips a dead letter if a newer job has the same value in that field. These are the results of the
-- comparison. They are written when the operation starts, and purged after it.
CREATE TABLE coppice.bulk_superseded (
  bulk_id    bigint NOT NULL,
  job_id     bigint NOT NULL, -- the dead letter
  newer_id   bigint, -- the job that supersedes it; NULL: it could not be compared
  value_hash bytea NOT NULL, -- of its kind and value, to detect a later edit
  obstacle   text, -- why not: 'own_value' or 'newer_value' is hidden or encrypted, the 'history' has expired, or an 'operator' completed a newer job
  CONSTRAINT bulk_superseded_pkey PRIMARY KEY (bulk_id, job_id)
);

-- The trees that retries and bulk reruns have selected, and which retention therefore spares. A row counts only while its
-- owner is unfinished, and has made progress in the last seven days.
CREATE TABLE coppice.selected_trees (
  list        bigint NOT NULL, -- root / 128, which is the same for all of its roots, so that a tree's row is found by its key
  bulk_id     bigint NOT NULL DEFAULT 0, -- the owner, if it is a row of bulks or rerun_bulks; otherwise 0
  call_id     bigint NOT NULL DEFAULT 0, -- a random number for an owner that is only a call in some process; otherwise 0
  selected_at timestamptz NOT NULL DEFAULT now(), -- for a call, the seven days count from then
  roots       bigint[] NOT NULL, -- the ids of the trees
  CONSTRAINT selected_trees_pkey PRIMARY KEY (list, bulk_id, call_id)
);

CREATE FUNCTION coppice.tally_bulk_deaths() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF EXISTS (SELECT FROM changed WHERE bulk_id IS NOT NULL) THEN
    EXECUTE format('INSERT INTO %I.bulk_deaths (bulk_id, jobs)
      SELECT c.bulk_id, count(*) FROM changed c JOIN %I.bulk_outcomes o ON o.bulk_id = c.bulk_id
      WHERE NOT o.final GROUP BY c.bulk_id', TG_TABLE_SCHEMA, TG_TABLE_SCHEMA);
  END IF;
  RETURN NULL;
END $$;

-- A dead letter leaves, and a bulk retry had restored it before. Records the death for that retry's outcomes.
CREATE TRIGGER tally_bulk_deaths AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_bulk_deaths();
