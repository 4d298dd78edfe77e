-- Retentions that apply to the whole schema, the log of reapers, and the records that wait for an archive. The retentions of dead
-- letters and of the history are in queues.

-- How long reapers keep each kind of record. A kind without a row has its default (retention.AllRecords).
CREATE TABLE coppice.retentions (
  keep     interval NOT NULL, -- how long; zero: forever
  declared interval, -- what a program last configured, so that its restart does not undo an operator's change of keep; NULL: none has
  name     text COLLATE "C" NOT NULL, -- what is kept: audit, errors, idle, dismissed, tokens, local_runs, held_history or periods
  CONSTRAINT retentions_pkey PRIMARY KEY (name),
  CONSTRAINT retentions_keep CHECK (keep >= interval '0')
);

-- The log of reapers. A pass is one run of one of their four tasks, and the newest thousand of each task are kept.
CREATE TABLE coppice.passes (
  id               bigint GENERATED ALWAYS AS IDENTITY,
  started_at       timestamptz NOT NULL DEFAULT now(),
  ended_at         timestamptz, -- NULL: it is running, or its process died
  rows             bigint NOT NULL DEFAULT 0, -- how many rows it moved, changed or removed
  pid              integer NOT NULL, -- of the reaper's process
  name             text COLLATE "C" NOT NULL, -- the task: rescue, upkeep, purge or history
  host             text NOT NULL, -- of the reaper's process
  queues           text[] NOT NULL DEFAULT '{}', -- the queues that it affected, if known
  error            text, -- why it failed; NULL: it has not
  applies_defaults boolean, -- whether the reaper applies the defaults of retentions that have no row; NULL: unknown
  CONSTRAINT passes_pkey PRIMARY KEY (id)
);

CREATE INDEX passes_name ON coppice.passes (name, id);

-- The records of purged dead letters. The purge writes a row in the transaction that deletes them, and a reaper deletes the row once
-- the archive has it.
CREATE TABLE coppice.archive_batches (
  queue     text COLLATE "C" NOT NULL, -- of the dead letters
  id        bigint NOT NULL, -- the first of job_ids
  purged_at timestamptz NOT NULL DEFAULT now(), -- when they were deleted
  job_ids   bigint[] NOT NULL, -- the dead letters
  records   bytea NOT NULL, -- what the archive gets: a line of JSON for each, in the order of job_ids
  CONSTRAINT archive_batches_pkey PRIMARY KEY (queue, id)
);
