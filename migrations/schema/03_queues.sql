-- Queues, limits and their statistics.

-- The settings of queues. A row is made by the queue's first worker, or by its first setting. Jobs need none: a queue without a row has the defaults.
CREATE TABLE coppice.queues (
  name               text COLLATE "C" NOT NULL, -- as in jobs.queue
  created_at         timestamptz NOT NULL DEFAULT now(), -- when this row was made
  paused_at          timestamptz, -- since when no worker claims its jobs; NULL: it is not paused
  paused_by          text, -- who paused it
  history_retention  interval, -- how long its completed and cancelled jobs stay in history; zero: not at all; NULL: tree.DefaultHistoryRetention
  dead_retention     interval, -- how long its dead letters stay after their death, until a reaper purges them; NULL: forever
  dead_floor         interval, -- the least dead_retention that may be set, which also overrides a shorter one; NULL: none
  idle_since         timestamptz, -- since when it has had no worker, dead letter or setting, after which a reaper may remove this row; NULL: it is in use
  max_running        integer, -- how many of its jobs may run at once, across all processes; NULL: no limit
  hidden             boolean NOT NULL DEFAULT false, -- the command, the API and the console do not show its jobs' data and errors
  keep_logs          text COLLATE "C", -- which attempts keep their logs: 'all' or 'none'; NULL: the failed ones
  archive            boolean, -- true: only a reaper that has an archive purges its dead letters; NULL: any reaper does
  fair               boolean NOT NULL DEFAULT false, -- claims divide its slots among shares, instead of taking the oldest job (docs/internals/fair.md)
  declared_retention jsonb, -- the values that services have configured for each retention setting, so that a restart undoes no later change; NULL: none
  CONSTRAINT queues_pkey PRIMARY KEY (name),
  -- A zero or negative retention would purge every dead letter at once.
  CONSTRAINT queues_retention CHECK (dead_retention > interval '0' AND dead_floor > interval '0' AND history_retention >= interval '0')
);

-- Limits of keys. A key without a row is not limited.
CREATE TABLE coppice.limits (
  key             text COLLATE "C" NOT NULL,           -- The limit_key of jobs.
  max_running     integer,                             -- Across all processes and queues. NULL: no limit.
  rate            double precision,                    -- Starts per second. NULL: no limit.
  burst           double precision NOT NULL DEFAULT 1, -- How many tokens can be saved up.
  tokens          double precision NOT NULL DEFAULT 0, -- How many there were at refilled_at.
  refilled_at     timestamptz NOT NULL DEFAULT now(),
  retry_at        timestamptz,                         -- When there will be a token for a job that was parked without one.
  retry_queue     text COLLATE "C",                    -- The queue of that job.
  rate_lowered_at timestamptz,                         -- A job that was claimed before then, and still waits for its batch call, needs a new token.
  last_shares     jsonb NOT NULL DEFAULT '{}',         -- By fair queue, the share that had the last turn.
  CONSTRAINT limits_pkey PRIMARY KEY (key)
);

CREATE INDEX limits_retry ON coppice.limits (retry_queue, retry_at)
  WHERE retry_at IS NOT NULL;

-- What services have declared for the limit of a key, by column of limits. It outlasts that row, so that a restart does not bring back a
-- limit that an operator has deleted.
CREATE TABLE coppice.declared_limits (
  key      text COLLATE "C" NOT NULL,
  declared jsonb NOT NULL,
  CONSTRAINT declared_limits_pkey PRIMARY KEY (key)
);

-- Requests to unpark jobs, because their group, limit or tree may have capacity now. The transaction that frees the capacity writes one
-- row for each queue, and the next keyed claim of that queue takes it (docs/internals/claim.md).
CREATE TABLE coppice.marks (
  id         bigint GENERATED ALWAYS AS IDENTITY,
  queue      text COLLATE "C" NOT NULL,
  group_keys text[] COLLATE "C" NOT NULL, -- This and the next two may contain NULLs.
  limit_keys text[] COLLATE "C" NOT NULL,
  tree_ids   bigint[],                    -- Trees with a limit of their own.
  CONSTRAINT marks_pkey PRIMARY KEY (queue, id)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000, autovacuum_vacuum_cost_delay = 0
);

-- One row for each minute, and one for each hour, in which a queue had jobs. Workers add to the counts, and reapers raise
-- the depths. A row for the queue '' records that the depths were sampled, so that queues without a row were empty.
CREATE TABLE coppice.queue_stats (
  starts_at    timestamptz NOT NULL,
  completed    bigint NOT NULL,
  failed       bigint NOT NULL, -- attempts, including those that ended in the dead-letter queue
  dead         bigint NOT NULL,
  claimed      bigint NOT NULL,
  wait_sum     double precision NOT NULL, -- seconds from due to claimed
  wait_max     double precision NOT NULL,
  ready        bigint NOT NULL, -- this and the following are the highest samples
  scheduled    bigint NOT NULL,
  running      bigint NOT NULL,
  oldest_ready double precision NOT NULL, -- seconds
  minutes      integer NOT NULL, -- 1 or 60
  capped       boolean NOT NULL, -- a sample stopped counting
  queue        text COLLATE "C" NOT NULL,
  CONSTRAINT queue_stats_pkey PRIMARY KEY (minutes, starts_at, queue)
) WITH (fillfactor = 80);
