-- Bulk operations on dead letters (docs/internals-dlq.md, Bulks): one row each, however many entries it is over.
CREATE TABLE coppice.bulks (
  id              bigint GENERATED ALWAYS AS IDENTITY,
  started_at      timestamptz NOT NULL DEFAULT now(), -- what died later is not taken
  finished_at     timestamptz,
  stepped_at      timestamptz, -- of the newest step that did something
  after_at        timestamptz, -- the cursor: failed_at and id of the last entry taken; NULL: none was
  after_id        bigint,
  paced_at        timestamptz NOT NULL DEFAULT now(), -- when tokens was what it is
  canary_at       timestamptz, -- when the last tree of the canary was restored
  checked_at      timestamptz, -- when died was counted
  died_from       timestamptz NOT NULL DEFAULT now(), -- died_before has those that died again before
  matched         bigint NOT NULL, -- entries at the start
  done            bigint NOT NULL DEFAULT 0, -- entries whose turn has come
  entries         bigint NOT NULL DEFAULT 0, -- of these, those whose own retry restored a tree; of a delete, those that are gone
  trees           bigint NOT NULL DEFAULT 0,
  jobs            bigint NOT NULL DEFAULT 0, -- dead letters that came back, or are gone
  resumed         bigint NOT NULL DEFAULT 0, -- finalizers that a delete let go on
  refused         bigint NOT NULL DEFAULT 0,
  failed          bigint NOT NULL DEFAULT 0, -- entries that the database refused
  died_before     bigint NOT NULL DEFAULT 0,
  died            bigint NOT NULL DEFAULT 0, -- jobs that died again, when it was counted last
  pace            double precision, -- entries a second; NULL: as fast as it goes
  tokens          double precision NOT NULL DEFAULT 1, -- entries that the pace allows, at paced_at
  stop_share      double precision, -- it stops if more than such a share died again; NULL: never
  canary_share    double precision, -- so many of the canary's trees must come through
  canary_ms       bigint, -- within so long
  stop_after      integer, -- once so many have ended
  canary_trees    integer, -- so many trees first; NULL: no canary
  chunk           integer NOT NULL, -- entries of the next step at most
  canary_passed   boolean NOT NULL DEFAULT false,
  kind            text COLLATE "C" NOT NULL,
  state           text COLLATE "C" NOT NULL,
  actor           text NOT NULL,
  reason          text,
  why             text, -- why it stopped, or what it waits for
  filter          json, -- NULL: the entries are named
  options         json NOT NULL, -- store.RestoreOptions
  sums            json NOT NULL DEFAULT '{}', -- store.BulkSums, of a retry, and what the next steps have to know
  refused_by      json NOT NULL DEFAULT '{}', -- how many were refused for what
  refusals        json NOT NULL DEFAULT '[]', -- the first of them
  failures        json NOT NULL DEFAULT '[]', -- the first that the database refused
  canary          bigint[] NOT NULL DEFAULT '{}', -- trees that were restored first
  ids             bigint[], -- the entries that were named, oldest first
  owner           text,
  withheld_tokens double precision NOT NULL DEFAULT 0, -- Subtracted from tokens. Older programs do not add it back, and so wait for the rate limit.
  needs_schema    integer, -- If it is set, only programs that know this version of the schema add the operation's withheld tokens back.
  CONSTRAINT bulks_pkey PRIMARY KEY (id),
  CONSTRAINT bulks_kind CHECK (kind IN ('retry', 'delete')),
  CONSTRAINT bulks_state CHECK (state IN ('running', 'canary', 'paused', 'stopped', 'cancelled', 'done')),
  CONSTRAINT bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done'))),
  CONSTRAINT bulks_what CHECK ((filter IS NULL) <> (ids IS NULL))
) WITH (fillfactor = 50);

-- What is to be carried on.
CREATE INDEX bulks_open ON coppice.bulks (id)
  WHERE state IN ('running', 'canary');

-- Bulk operations on live jobs. They have the columns and the id sequence of bulks, but a table of their own, so that
-- older programs never see one. filter is a store.JobFilter, and options has the scope and the priority.
CREATE TABLE coppice.job_bulks (
  LIKE coppice.bulks INCLUDING DEFAULTS,
  CONSTRAINT job_bulks_pkey PRIMARY KEY (id),
  CONSTRAINT job_bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done')))
) WITH (fillfactor = 50);
ALTER TABLE coppice.job_bulks ALTER id SET DEFAULT nextval('coppice.bulks_id_seq');

CREATE INDEX job_bulks_open ON coppice.job_bulks (id)
  WHERE state IN ('running', 'canary');

-- They have the columns and the id sequence of the other bulk operations, and their entries are in job_bulk_entries. They need a
-- table of their own, because older programs take any row of job_bulks for an action on live jobs. filter is a store.RerunBulk.
CREATE TABLE coppice.rerun_bulks (
  LIKE coppice.job_bulks INCLUDING DEFAULTS,
  CONSTRAINT rerun_bulks_pkey PRIMARY KEY (id),
  CONSTRAINT rerun_bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done')))
) WITH (fillfactor = 50);

CREATE INDEX rerun_bulks_open ON coppice.rerun_bulks (id)
  WHERE state IN ('running', 'canary');

-- The jobs or trees that such an operation has yet to process, as a queue of lists.
CREATE TABLE coppice.job_bulk_entries (
  bulk_id  bigint NOT NULL,
  list     bigint NOT NULL, -- its place in the queue
  ids      bigint[] NOT NULL,
  progress json NOT NULL DEFAULT '{}', -- how far the first tree of ids has been processed
  CONSTRAINT job_bulk_entries_pkey PRIMARY KEY (bulk_id, list)
);

-- How many jobs were added below those that a bulk operation restored: a row for each fan-out, until a step of the operation has counted it.
CREATE TABLE coppice.bulk_children (
  bulk_id  bigint NOT NULL,
  first_id bigint NOT NULL, -- of the jobs
  jobs     bigint NOT NULL,
  CONSTRAINT bulk_children_pkey PRIMARY KEY (bulk_id, first_id)
);

-- What became of the jobs that a bulk retry restored, as last counted.
CREATE TABLE coppice.bulk_outcomes (
  bulk_id        bigint NOT NULL,
  created_before timestamptz NOT NULL, -- later jobs with this bulk_id are new children, and are not counted
  due_at         timestamptz NOT NULL DEFAULT now(), -- when a reaper counts next
  changed_at     timestamptz NOT NULL DEFAULT now(), -- when the counts last changed
  counted_at     timestamptz, -- NULL: not yet
  completed      bigint NOT NULL DEFAULT 0,
  died           bigint NOT NULL DEFAULT 0,
  cancelled      bigint NOT NULL DEFAULT 0,
  live           bigint NOT NULL DEFAULT 0,
  held           bigint NOT NULL DEFAULT 0, -- included in live
  stalled        bigint NOT NULL DEFAULT 0, -- included in live
  final          boolean NOT NULL DEFAULT false,
  awaiting       bigint NOT NULL DEFAULT 0,
  signals        text NOT NULL DEFAULT '', -- names the first few
  awaiting_at    timestamptz,
  followed       bigint NOT NULL DEFAULT 0,
  CONSTRAINT bulk_outcomes_pkey PRIMARY KEY (bulk_id)
) WITH (fillfactor = 50);

CREATE INDEX bulk_outcomes_due ON coppice.bulk_outcomes (due_at)
  WHERE NOT final;

-- Restored jobs that died again and have since left the dead-letter queue, until the outcomes are final. The trigger only
-- appends, so that it never waits.
CREATE TABLE coppice.bulk_deaths (
  bulk_id bigint NOT NULL,
  jobs    bigint NOT NULL
);
ALTER TABLE coppice.bulk_deaths REPLICA IDENTITY FULL;

CREATE INDEX bulk_deaths_bulk ON coppice.bulk_deaths (bulk_id);

CREATE TABLE coppice.bulk_finalizers (
  bulk_id     bigint NOT NULL,
  job_id      bigint NOT NULL,
  restored_at timestamptz NOT NULL DEFAULT now(), -- when the retry first restored a job below it
  CONSTRAINT bulk_finalizers_pkey PRIMARY KEY (bulk_id, job_id)
);

CREATE INDEX bulk_finalizers_job ON coppice.bulk_finalizers (job_id, bulk_id);

-- Written when the operation starts, and purged after it.
CREATE TABLE coppice.bulk_superseded (
  bulk_id    bigint NOT NULL,
  job_id     bigint NOT NULL,
  newer_id   bigint, -- NULL: the dead letter's value was hidden or encrypted
  value_hash bytea NOT NULL, -- of its kind and value, to detect a later edit
  CONSTRAINT bulk_superseded_pkey PRIMARY KEY (bulk_id, job_id)
);

-- The trees that retries and bulk reruns have selected. A row counts only while its owner is unfinished and makes progress.
CREATE TABLE coppice.selected_trees (
  list        bigint NOT NULL, -- each of the roots, divided by 128
  bulk_id     bigint NOT NULL DEFAULT 0, -- the owner is a row of bulks or rerun_bulks,
  call_id     bigint NOT NULL DEFAULT 0, -- or else a call in some process
  selected_at timestamptz NOT NULL DEFAULT now(),
  roots       bigint[] NOT NULL,
  CONSTRAINT selected_trees_pkey PRIMARY KEY (list, bulk_id, call_id)
);

CREATE FUNCTION coppice.tally_bulk_deaths() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF EXISTS (SELECT FROM changed WHERE bulk_id IS NOT NULL) THEN
    EXECUTE format('INSERT INTO %I.bulk_deaths (bulk_id, jobs)
      SELECT c.bulk_id, count(*) FROM changed c JOIN %I.bulk_outcomes o ON o.bulk_id = c.bulk_id
      WHERE NOT o.final AND c.created_at < o.created_before GROUP BY c.bulk_id', TG_TABLE_SCHEMA, TG_TABLE_SCHEMA);
  END IF;
  RETURN NULL;
END $$;

-- A dead letter leaves, and a bulk retry had restored it before. Records the death for that retry's outcomes.
CREATE TRIGGER tally_bulk_deaths AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_bulk_deaths();
