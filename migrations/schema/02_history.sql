-- What is kept of finished jobs and attempts.

-- Completed and cancelled jobs. Rows are only added, to a partition for each day in UTC, which a purge can drop whole. The default
-- partition takes the rows of a day that has none, so that a settle cannot fail for that reason.
CREATE TABLE coppice.history (
  LIKE coppice.jobs INCLUDING DEFAULTS,
  finished_at timestamptz NOT NULL DEFAULT now(),
  actor       text,                           -- Who cancelled it.
  error       text,                           -- Why it was cancelled or skipped.
  result      json,                           -- What its handler returned.
  skipped     boolean NOT NULL DEFAULT false, -- It completed without doing its work.
  app_version text,                           -- The application's version on the worker that ran it.
  dismissed   boolean,                        -- True for a cancelled job that was a dismissed dead letter, and for a rerun's copy of one.
  CONSTRAINT history_parent CHECK (parent_id < id),
  CONSTRAINT history_state CHECK (state IN ('completed', 'cancelled'))
) PARTITION BY RANGE (finished_at);
ALTER TABLE coppice.history REPLICA IDENTITY FULL;

CREATE INDEX history_id ON coppice.history (id);

CREATE INDEX history_tree ON coppice.history (root_id, parent_id, id)
  WHERE parent_id IS NOT NULL;

-- The list of finished trees.
CREATE INDEX history_roots ON coppice.history (id)
  WHERE parent_id IS NULL AND round > 0;

CREATE TABLE coppice.history_default PARTITION OF coppice.history DEFAULT;
ALTER TABLE coppice.history_default REPLICA IDENTITY FULL;

-- Lets a retry find the jobs that have had a dead letter's dedup key since. Each day's partition gets the same index when it is created.
CREATE INDEX history_default_dedup ON coppice.history_default (dedup_key, finished_at)
  WHERE dedup_key IS NOT NULL AND state = 'completed';

-- How far the purge of each partition of history has come.
CREATE TABLE coppice.history_parts (
  due_at   timestamptz NOT NULL DEFAULT '-infinity', -- No row of it expires before then.
  next_due timestamptz,                              -- When the first of the rows before page expires.
  page     bigint NOT NULL DEFAULT 0,                -- Where the current scan continues. 0: there is none.
  dropping boolean NOT NULL DEFAULT false,           -- It is detached, and will be dropped.
  name     text COLLATE "C" NOT NULL,                -- The partition's table.
  CONSTRAINT history_parts_pkey PRIMARY KEY (name)
) WITH (fillfactor = 50);

-- One row for each failed attempt.
CREATE TABLE coppice.job_errors (
  job_id      bigint NOT NULL,
  root_id     bigint NOT NULL,
  worker_id   bigint,
  at          timestamptz NOT NULL DEFAULT now(),
  attempt     integer NOT NULL,
  round       integer NOT NULL,
  outcome     text COLLATE "C" NOT NULL, -- A tree.Outcome, such as error, timeout, panic or lost.
  error       text NOT NULL,
  stack       text,
  app_version text,
  logs_kept   boolean                    -- Its queue kept logs then, so an attempt without a log wrote none. NULL: not known.
);
ALTER TABLE coppice.job_errors REPLICA IDENTITY FULL;

CREATE INDEX job_errors_job ON coppice.job_errors (job_id, at);

-- What an attempt has logged (docs/internals/logs.md). The key has the claim, because retries and snoozes reuse the numbers of attempts.
CREATE TABLE coppice.job_logs (
  job_id      bigint NOT NULL,
  claim_seq   bigint NOT NULL,
  worker_id   bigint NOT NULL,
  size        bigint NOT NULL,           -- Bytes logged, including those omitted.
  updated_at  timestamptz NOT NULL DEFAULT now(),
  attempt     integer NOT NULL,
  round       integer NOT NULL,
  discarded   boolean NOT NULL,          -- Its queue does not keep it, but a reader that follows it may still need its end.
  status      text COLLATE "C" NOT NULL, -- running, failed, interrupted or ok.
  kind        text COLLATE "C" NOT NULL, -- The job's, to which an encrypted log is bound.
  log         json NOT NULL,
  app_version text,
  CONSTRAINT job_logs_pkey PRIMARY KEY (job_id, claim_seq)
) WITH (
  autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 5000
);

CREATE INDEX job_logs_discarded ON coppice.job_logs (updated_at) WHERE discarded;

-- The attempts that ended without a failure, and wrote a log that their queue keeps. Reapers delete a row once its log has arrived.
CREATE TABLE coppice.expected_logs (
  job_id    bigint NOT NULL,
  claim_seq bigint NOT NULL,
  CONSTRAINT expected_logs_pkey PRIMARY KEY (job_id, claim_seq)
);
