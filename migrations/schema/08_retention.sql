-- Retentions that apply to the whole schema, the log of reapers, and the records that wait for an archive. The retentions of dead
-- letters and of the history are in queues.

-- A retention without a row has its default.
CREATE TABLE coppice.retentions (
  keep     interval NOT NULL, -- zero: forever
  declared interval, -- what a program last configured; an operator may have changed keep since
  name     text COLLATE "C" NOT NULL, -- what is kept: audit, errors, idle, dismissed, tokens, local_runs, held_history or periods
  CONSTRAINT retentions_pkey PRIMARY KEY (name),
  CONSTRAINT retentions_keep CHECK (keep >= interval '0')
);

-- The passes of reapers: the newest thousand of each name.
CREATE TABLE coppice.passes (
  id               bigint GENERATED ALWAYS AS IDENTITY,
  started_at       timestamptz NOT NULL DEFAULT now(),
  ended_at         timestamptz, -- NULL: it is running, or its process died
  rows             bigint NOT NULL DEFAULT 0, -- how many it moved, changed or removed
  pid              integer NOT NULL, -- of the reaper's process
  name             text COLLATE "C" NOT NULL, -- rescue, upkeep, purge or history
  host             text NOT NULL, -- of the reaper's process
  queues           text[] NOT NULL DEFAULT '{}', -- those that it affected, if known
  error            text, -- NULL: it has not failed
  applies_defaults boolean, -- whether the reaper applies the defaults of retentions that have no row; NULL: unknown
  CONSTRAINT passes_pkey PRIMARY KEY (id)
);

CREATE INDEX passes_name ON coppice.passes (name, id);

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
