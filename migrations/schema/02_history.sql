-- Completed and cancelled jobs: append-only, partitioned by day (UTC), purged by dropping partitions.
-- The default partition catches what no day's partition takes, so that a settle can never fail for
-- want of one.
CREATE TABLE coppice.history (
  LIKE coppice.jobs INCLUDING DEFAULTS,
  finished_at timestamptz NOT NULL DEFAULT now(),
  actor       text,
  error       text, -- why it was cancelled, or the note of a job that was skipped
  result      json,
  skipped     boolean NOT NULL DEFAULT false, -- completed without running: its guard said that the world had moved on
  app_version text,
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

CREATE INDEX history_default_dedup ON coppice.history_default (dedup_key, finished_at)
  WHERE dedup_key IS NOT NULL AND state = 'completed';

-- How far the purge of each partition of the history is. One row a partition that was ever looked at.
CREATE TABLE coppice.history_parts (
  due_at   timestamptz NOT NULL DEFAULT '-infinity', -- nothing in it is past its window before
  next_due timestamptz, -- of the rows below page: when the first of them is past its window
  page     bigint NOT NULL DEFAULT 0, -- where the walk under way goes on; 0: none is
  dropping boolean NOT NULL DEFAULT false, -- it is detached, to be dropped
  name     text COLLATE "C" NOT NULL,
  CONSTRAINT history_parts_pkey PRIMARY KEY (name)
) WITH (fillfactor = 50);

-- One row a failed attempt.
CREATE TABLE coppice.job_errors (
  job_id      bigint NOT NULL,
  root_id     bigint NOT NULL,
  worker_id   bigint,
  at          timestamptz NOT NULL DEFAULT now(),
  attempt     integer NOT NULL,
  round       integer NOT NULL,
  outcome     text COLLATE "C" NOT NULL, -- tree.Outcome: error, timeout, panic, lost, ...
  error       text NOT NULL,
  stack       text,
  app_version text,
  logs_kept   boolean
);
ALTER TABLE coppice.job_errors REPLICA IDENTITY FULL;

CREATE INDEX job_errors_job ON coppice.job_errors (job_id, at);

-- The key has the claim, because restores and snoozes reuse the numbers of attempts.
CREATE TABLE coppice.job_logs (
  job_id      bigint NOT NULL,
  claim_seq   bigint NOT NULL,
  worker_id   bigint NOT NULL,
  size        bigint NOT NULL, -- bytes logged, including those omitted
  updated_at  timestamptz NOT NULL DEFAULT now(),
  attempt     integer NOT NULL,
  round       integer NOT NULL,
  discarded   boolean NOT NULL, -- its queue does not keep it, but a follower may still need its end
  status      text COLLATE "C" NOT NULL, -- running, failed, interrupted, ok
  kind        text COLLATE "C" NOT NULL, -- to which the ciphertext is bound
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
