-- The whole first schema of Coppice: the words are those of docs/semantics.md, the protocols
-- that read and write these tables are in docs/internals.md.
--
-- Conventions
--   * Ids come from one sequence and a parent always gets its id before its children, so
--     "ascending id" means "ancestors first": the lock order of the whole engine.
--   * Columns of the hot rows that are never NULL come first, by alignment (8, 4, 2, 1 bytes, then variable):
--     PostgreSQL reaches a column fast as long as none before it is NULL, and an UPDATE
--     compares all that are in an index. NULL takes no room, so a job's rare options are NULL when unset.
--   * Words that people compare or sort (states, queues, kinds, keys) are COLLATE "C": byte order,
--     the same on every server, and the cheapest to compare.
--   * args, results and metadata are json, not jsonb: json keeps the bytes, the order of keys and the
--     digits of numbers as they were sent, and costs no conversion on the way in or out.
--   * There are no foreign keys: the settle protocol keeps parents and children in step in one
--     transaction, and a foreign key would lock parents (FOR KEY SHARE) in an order of its own.

-- +goose Up
-- +goose ENVSUB ON

CREATE SEQUENCE "${COPPICE_SCHEMA:-coppice}".job_ids AS bigint;
CREATE SEQUENCE "${COPPICE_SCHEMA:-coppice}".worker_ids AS bigint;

-- Live jobs only: small and hot.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".jobs (
  id              bigint      NOT NULL,
  root_id         bigint      NOT NULL,               -- the tree: the id of its root
  claim_seq       bigint      NOT NULL DEFAULT (random() * 1e12)::bigint, -- the fence: rises at every claim and forced change; where a
                                                      -- standby that lags takes over, ids are given again, and fences are not
  run_at          timestamptz NOT NULL DEFAULT now(), -- due time
  created_at      timestamptz NOT NULL DEFAULT statement_timestamp(), -- the caller's transaction may have begun long before
  pending         integer     NOT NULL DEFAULT 0,     -- children not yet settled
  completed       integer     NOT NULL DEFAULT 0,     -- children completed
  dead            integer     NOT NULL DEFAULT 0,     -- children in the DLQ
  cancelled       integer     NOT NULL DEFAULT 0,     -- children cancelled
  removed         integer     NOT NULL DEFAULT 0,     -- dead children deleted from the DLQ
  attempt         integer     NOT NULL DEFAULT 0,     -- attempts started, the running one included
  max_attempts    integer     NOT NULL DEFAULT 10,
  lost            integer     NOT NULL DEFAULT 0,     -- times a worker died on it
  snoozes         integer     NOT NULL DEFAULT 0,
  round           integer     NOT NULL DEFAULT 0,     -- 0: works; n: the n-th roll-up of a finalizer
  restores        integer     NOT NULL DEFAULT 0,     -- times it died by itself and came back from the DLQ, since its insert, last edit, snooze or fan-out
  tolerate_count  integer     NOT NULL DEFAULT 0,     -- so many dead children count as settled
  tolerate_ratio  real        NOT NULL DEFAULT 0,     -- or such a share of them
  priority        smallint    NOT NULL DEFAULT 0,     -- lower first
  sealed          boolean     NOT NULL DEFAULT true,  -- false: more children may come
  held            boolean     NOT NULL DEFAULT false, -- an operator's hold, apart from the state
  hold_below      boolean     NOT NULL DEFAULT false, -- children that are added to it are held too
  parked          boolean     NOT NULL DEFAULT false, -- ready, but its group or limit has no room: see docs/internals.md
  followed        boolean     NOT NULL DEFAULT false, -- of a running job: others of its group may be parked behind it; of a parked one: it is parked for its group
  awaited         boolean     NOT NULL DEFAULT false, -- somebody waits for its end
  ahead           boolean     NOT NULL DEFAULT false, -- of a running job: it was claimed ahead of free slots, and may not have begun
  judged          boolean     NOT NULL DEFAULT false, -- the canary or stop condition of its bulk operation counts it
  state           text COLLATE "C" NOT NULL,
  queue           text COLLATE "C" NOT NULL,
  kind            text COLLATE "C" NOT NULL,
  on_dead         text COLLATE "C" NOT NULL DEFAULT 'wait',
  on_lost         text COLLATE "C" NOT NULL DEFAULT 'retry',
  parent_id       bigint,                             -- NULL for a root
  worker_id       bigint,                             -- set exactly while running
  started_at      timestamptz,                        -- when the newest claim was made
  age_from        timestamptz,                        -- where the age budget starts; NULL: created_at
  stalled_at      timestamptz,                        -- since when a dead child holds this parent up
  unparked_at     timestamptz,                        -- when it was last unparked
  deadline_at     timestamptz,                        -- what is left of the tree is cancelled then
  seal_by         timestamptz,                        -- an unsealed parent is dead-lettered then
  timeout_ms      bigint,                             -- NULL: the worker's default for the kind
  max_age_ms      bigint,                             -- retry budget in time; NULL: none
  backoff_base_ms bigint,                             -- NULL: the worker's default for the kind
  backoff_cap_ms  bigint,
  keep_ms         bigint,                             -- history retention; NULL: the queue's; 0: none
  bulk_id         bigint,                             -- the bulk operation that restored it last, or judges it with its parent; NULL: none
  parent_round    integer,                            -- the parent's round that it was made for; NULL: 1
  backoff_factor  real,
  backoff_jitter  real,
  progress        real,                               -- 0 to 1
  closing         text COLLATE "C",                   -- what becomes of it: 'cancelled', or the reason of a dead letter
  closing_by      text,                               -- the actor
  closing_why     text,
  dedup_key       text COLLATE "C",
  child_key       text COLLATE "C",                   -- names it among its siblings
  group_key       text COLLATE "C",                   -- jobs of one group run one at a time
  limit_key       text COLLATE "C",
  effect          text COLLATE "C",                   -- the once-only steps in flight; only while it runs, or dead
  circuit         text COLLATE "C",                   -- the open circuit that put it off; only means something while it is scheduled
  tags            text[],
  meta            json,
  checkpoint      json,
  round_checkpoint json,                              -- the checkpoint at its last fan-out, from which a roll-up starts over
  steps           json,                               -- once-only steps that have ended well, with their results
  args            json        NOT NULL,
  -- A claim adds a second entry for its job. Pages left half empty take these without splitting; jobs_tree does the same.
  CONSTRAINT jobs_pkey PRIMARY KEY (id) WITH (fillfactor = 48),
  CONSTRAINT jobs_parent CHECK (parent_id < id), -- so no tree is a ring, whatever people do by hand: what walks up or down one ends
  CONSTRAINT jobs_state CHECK (state IN ('scheduled', 'ready', 'running', 'waiting')),
  CONSTRAINT jobs_worker CHECK ((state = 'running') = (worker_id IS NOT NULL))
) WITH (
  -- A queue table is all churn: vacuum by rows changed, not by a share of a size that swings.
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000,
  autovacuum_analyze_scale_factor = 0, autovacuum_analyze_threshold = 20000,
  autovacuum_vacuum_cost_delay = 0
);
-- Claim.
CREATE INDEX jobs_ready ON "${COPPICE_SCHEMA:-coppice}".jobs (queue, priority, run_at, id)
  WHERE state = 'ready' AND NOT held AND group_key IS NULL AND limit_key IS NULL;
-- The careful claim: jobs with a group or a limit that may have room.
CREATE INDEX jobs_keyed ON "${COPPICE_SCHEMA:-coppice}".jobs (queue, priority, run_at, id)
  WHERE (group_key IS NOT NULL OR limit_key IS NOT NULL) AND state = 'ready' AND NOT held AND NOT parked;
-- Unparked jobs return to their old place in jobs_keyed. A claim that starts after that place finds them here.
CREATE INDEX jobs_unparked ON "${COPPICE_SCHEMA:-coppice}".jobs (queue, unparked_at)
  WHERE unparked_at IS NOT NULL AND state = 'ready' AND NOT parked;
-- The line of a group: who runs, of whom there is one at most, and then the others by id. And who of it is parked.
CREATE UNIQUE INDEX jobs_group ON "${COPPICE_SCHEMA:-coppice}".jobs (group_key, (CASE WHEN state = 'running' THEN 0 ELSE id END))
  WHERE group_key IS NOT NULL AND state <> 'waiting';
-- The last come first, because jobs leave a group from its front: a probe then passes no dead entries.
CREATE INDEX jobs_group_parked ON "${COPPICE_SCHEMA:-coppice}".jobs (group_key, id DESC)
  WHERE group_key IS NOT NULL AND parked;
-- Who counts against a limit, and who waits for it.
CREATE INDEX jobs_limit_running ON "${COPPICE_SCHEMA:-coppice}".jobs (limit_key)
  WHERE limit_key IS NOT NULL AND state = 'running';
CREATE INDEX jobs_limit_parked ON "${COPPICE_SCHEMA:-coppice}".jobs (limit_key, queue, priority, run_at, id)
  WHERE limit_key IS NOT NULL AND parked AND NOT held AND NOT followed;
-- Promotion of what has come due, and the time of the next.
CREATE INDEX jobs_scheduled ON "${COPPICE_SCHEMA:-coppice}".jobs (queue, run_at, id)
  WHERE state = 'scheduled' AND NOT held;
-- Release and rescue by worker; running counts.
CREATE INDEX jobs_running ON "${COPPICE_SCHEMA:-coppice}".jobs (worker_id, id)
  WHERE state = 'running';
-- The members of a tree, and the children of one parent in it.
CREATE INDEX jobs_tree ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id, parent_id, id) WITH (fillfactor = 48)
  WHERE parent_id IS NOT NULL;
-- The list of live trees.
CREATE INDEX jobs_roots ON "${COPPICE_SCHEMA:-coppice}".jobs (id)
  WHERE parent_id IS NULL AND round > 0;
-- Trees that a dead child holds up, and since when.
CREATE INDEX jobs_stalled ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id, stalled_at)
  WHERE state = 'waiting' AND stalled_at IS NOT NULL;
-- What is being cancelled or stopped, by tree.
CREATE INDEX jobs_closing ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id, id)
  WHERE closing IS NOT NULL;
-- Whose deadline comes next, and which unsealed parent is given up next.
CREATE INDEX jobs_deadline ON "${COPPICE_SCHEMA:-coppice}".jobs (deadline_at)
  WHERE deadline_at IS NOT NULL AND closing IS NULL;
CREATE INDEX jobs_unsealed ON "${COPPICE_SCHEMA:-coppice}".jobs (seal_by)
  WHERE NOT sealed AND closing IS NULL;
CREATE UNIQUE INDEX jobs_dedup ON "${COPPICE_SCHEMA:-coppice}".jobs (dedup_key)
  WHERE dedup_key IS NOT NULL;
CREATE UNIQUE INDEX jobs_child ON "${COPPICE_SCHEMA:-coppice}".jobs (parent_id, child_key)
  WHERE child_key IS NOT NULL;
-- The live jobs that a canary or a stop condition counts, by tree. Other restores do not pay for it.
CREATE INDEX jobs_bulk ON "${COPPICE_SCHEMA:-coppice}".jobs (bulk_id, root_id)
  WHERE judged;

-- The dead-letter queue: the whole job row, and why automatic work gave up.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs (
  LIKE "${COPPICE_SCHEMA:-coppice}".jobs INCLUDING DEFAULTS,
  failed_at   timestamptz NOT NULL DEFAULT now(),
  kept        boolean     NOT NULL DEFAULT false,  -- held against retention
  reason      text COLLATE "C" NOT NULL,           -- tree.Reason
  fingerprint text COLLATE "C" NOT NULL DEFAULT '', -- tree.Fingerprint of the error: groups like errors
  dropped_key text COLLATE "C",                    -- the dedup key that it held when it lived
  error       text,
  CONSTRAINT dead_jobs_parent CHECK (parent_id < id),
  CONSTRAINT dead_jobs_state CHECK (state = 'dead' AND dedup_key IS NULL)
);
CREATE INDEX dead_jobs_tree ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (root_id, parent_id, id);
-- Is a child of this key dead?
CREATE INDEX dead_jobs_child ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (parent_id, child_key)
  WHERE child_key IS NOT NULL;
-- The list of trees whose root is dead.
CREATE INDEX dead_jobs_roots ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (id)
  WHERE parent_id IS NULL AND round > 0;
-- The list of dead letters, of one queue and of all.
CREATE INDEX dead_jobs_queue ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (queue, failed_at, id);
CREATE INDEX dead_jobs_failed ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (failed_at, id);
-- What a queue's retention is for: a purge comes by every minute, and may find a million in front that are held.
CREATE INDEX dead_jobs_due ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (queue, failed_at, id)
  WHERE NOT kept;
-- What died in the middle of a once-only step: a restore looks whether a tree has any.
CREATE INDEX dead_jobs_effect ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (root_id)
  WHERE effect IS NOT NULL;
-- What died by itself again and again: a restore looks whether a tree has any before it takes what was stopped with that.
CREATE INDEX dead_jobs_often ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (root_id)
  WHERE restores >= 5 AND reason NOT IN ('by_hand', 'fail_fast') AND (reason <> 'never_sealed' OR NOT sealed);
-- What a bulk operation restored and that died again.
CREATE INDEX dead_jobs_bulk ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (bulk_id, failed_at, root_id)
  WHERE bulk_id IS NOT NULL;
-- The first and the last of a group, and the list of what died alike. No other index begins with the fingerprint: none
-- looks as if it would do as well.
CREATE INDEX dead_jobs_group ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (fingerprint, queue, kind, reason, failed_at, id);
-- The last index of the table, for of several that cost the same PostgreSQL takes the newest. Where the table was empty when it was analysed
-- all cost the same, and from version 18 on any of the others would do to find an id: by walking through it.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD CONSTRAINT dead_jobs_pkey PRIMARY KEY (id);

-- How many dead letters there are of each group: the sum of n over both tables, exact in every snapshot. Triggers append
-- to dead_changes in the transaction that changes dead_jobs, a row for each statement and group, and never change a row
-- that others write: nobody waits. A reaper folds them into dead_tallies, which has one row a group.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".dead_tallies (
  n           bigint NOT NULL,
  queue       text COLLATE "C" NOT NULL,
  kind        text COLLATE "C" NOT NULL,
  reason      text COLLATE "C" NOT NULL,
  fingerprint text COLLATE "C" NOT NULL,
  CONSTRAINT dead_tallies_pkey PRIMARY KEY (queue, kind, reason, fingerprint)
) WITH (
  fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0
);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".dead_changes (
  n           bigint NOT NULL,
  queue       text COLLATE "C" NOT NULL,
  kind        text COLLATE "C" NOT NULL,
  reason      text COLLATE "C" NOT NULL,
  fingerprint text COLLATE "C" NOT NULL
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0
);
-- The bodies are string literals in pieces, of which those with the schema's name begin with it: only there can it be
-- filled in whatever it is.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
  INSERT INTO '
  '"${COPPICE_SCHEMA:-coppice}".dead_changes (n, queue, kind, reason, fingerprint)
  SELECT CASE TG_OP WHEN ''INSERT'' THEN count(*) ELSE -count(*) END, queue, kind, reason, fingerprint
  FROM changed GROUP BY queue, kind, reason, fingerprint;
  RETURN NULL;
END';
-- +goose StatementEnd
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_moved() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
  INSERT INTO '
  '"${COPPICE_SCHEMA:-coppice}".dead_changes (n, queue, kind, reason, fingerprint)
  VALUES (-1, OLD.queue, OLD.kind, OLD.reason, OLD.fingerprint), (1, NEW.queue, NEW.kind, NEW.reason, NEW.fingerprint);
  RETURN NULL;
END';
-- +goose StatementEnd
-- Who truncates has the table to himself, but for a fold that runs: the lock waits for its end, and no reader waits.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_truncated() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
  LOCK TABLE '
  '"${COPPICE_SCHEMA:-coppice}".dead_tallies IN SHARE ROW EXCLUSIVE MODE;
  DELETE FROM '
  '"${COPPICE_SCHEMA:-coppice}".dead_tallies;
  DELETE FROM '
  '"${COPPICE_SCHEMA:-coppice}".dead_changes;
  RETURN NULL;
END';
-- +goose StatementEnd
CREATE TRIGGER tally_insert AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead();
CREATE TRIGGER tally_delete AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead();
-- Nothing of ours moves a dead letter to another group, and settles update dead parents all the time: a trigger for each row
-- of just these columns costs them nothing.
CREATE TRIGGER tally_update AFTER UPDATE OF queue, kind, reason, fingerprint ON "${COPPICE_SCHEMA:-coppice}".dead_jobs
  FOR EACH ROW EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_moved();
CREATE TRIGGER tally_truncate AFTER TRUNCATE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_truncated();

-- Does args contain part? json takes what jsonb does not, such as a number of a million digits: of that nothing is found,
-- and it hides nothing else. Handling the error takes a subtransaction, which parallel workers cannot have.
-- +goose StatementBegin
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".args_contain(args json, part jsonb) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL RESTRICTED AS 'BEGIN
  RETURN args::jsonb @> part;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
  RETURN false;
END';
-- +goose StatementEnd

-- Results of children, kept for their parent's roll-up and removed when it completes.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".results (
  parent_id bigint  NOT NULL,
  child_id  bigint  NOT NULL,
  round     integer NOT NULL,
  kind      text COLLATE "C" NOT NULL,
  child_key text COLLATE "C",
  value     json,                      -- NULL: none; the row remembers the key of a child that has ended
  CONSTRAINT results_pkey PRIMARY KEY (parent_id, child_id)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000,
  autovacuum_vacuum_cost_delay = 0
);
-- Has a child of this key ended?
CREATE INDEX results_child ON "${COPPICE_SCHEMA:-coppice}".results (parent_id, child_key)
  WHERE child_key IS NOT NULL;

-- Completed and cancelled jobs: append-only, partitioned by day (UTC), purged by dropping partitions.
-- The default partition catches what no day's partition takes, so that a settle can never fail for
-- want of one.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".history (
  LIKE "${COPPICE_SCHEMA:-coppice}".jobs INCLUDING DEFAULTS,
  finished_at timestamptz NOT NULL DEFAULT now(),
  actor       text,
  error       text,   -- why it was cancelled, or the note of a job that was skipped
  result      json,
  skipped     boolean NOT NULL DEFAULT false, -- completed without running: its guard said that the world had moved on
  CONSTRAINT history_parent CHECK (parent_id < id),
  CONSTRAINT history_state CHECK (state IN ('completed', 'cancelled'))
) PARTITION BY RANGE (finished_at);
CREATE INDEX history_id ON "${COPPICE_SCHEMA:-coppice}".history (id);
CREATE INDEX history_tree ON "${COPPICE_SCHEMA:-coppice}".history (root_id, parent_id, id)
  WHERE parent_id IS NOT NULL;
-- The list of finished trees.
CREATE INDEX history_roots ON "${COPPICE_SCHEMA:-coppice}".history (id)
  WHERE parent_id IS NULL AND round > 0;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".history_default
  PARTITION OF "${COPPICE_SCHEMA:-coppice}".history DEFAULT;

-- How far the purge of each partition of the history is. One row a partition that was ever looked at.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".history_parts (
  due_at   timestamptz NOT NULL DEFAULT '-infinity', -- nothing in it is past its window before
  next_due timestamptz,                              -- of the rows below page: when the first of them is past its window
  page     bigint      NOT NULL DEFAULT 0,           -- where the walk under way goes on; 0: none is
  dropping boolean     NOT NULL DEFAULT false,       -- it is detached, to be dropped
  name     text COLLATE "C" NOT NULL,
  CONSTRAINT history_parts_pkey PRIMARY KEY (name)
) WITH (fillfactor = 50);

-- One row a failed attempt.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".job_errors (
  job_id    bigint      NOT NULL,
  root_id   bigint      NOT NULL,
  worker_id bigint,
  at        timestamptz NOT NULL DEFAULT now(),
  attempt   integer     NOT NULL,
  round     integer     NOT NULL,
  outcome   text COLLATE "C" NOT NULL,  -- tree.Outcome: error, timeout, panic, lost, ...
  error     text        NOT NULL,
  stack     text
);
CREATE INDEX job_errors_job ON "${COPPICE_SCHEMA:-coppice}".job_errors (job_id, at);

-- One row a queue, made by its first worker. A queue without one has the defaults.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".queues (
  name              text COLLATE "C" NOT NULL,
  created_at        timestamptz NOT NULL DEFAULT now(),
  paused_at         timestamptz,
  paused_by         text,
  history_retention interval,   -- NULL: the default of tree.DefaultHistoryRetention; zero keeps nothing
  dead_retention    interval,   -- NULL: for ever
  dead_floor        interval,
  idle_since        timestamptz, -- since when a reaper has seen no worker, dead letter or setting of it; NULL: not so
  max_running       integer,    -- across all processes; NULL: no limit
  hidden            boolean NOT NULL DEFAULT false, -- what its jobs carry, and their errors, are not shown
  CONSTRAINT queues_pkey PRIMARY KEY (name),
  -- By hand, too, nobody purges everything with a zero or a sign.
  CONSTRAINT queues_retention CHECK (dead_retention > interval '0' AND dead_floor > interval '0' AND history_retention >= interval '0')
);

-- Limits of keys. A key without a row is not limited.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".limits (
  key         text COLLATE "C" NOT NULL,
  max_running integer,                                  -- across all processes and queues; NULL: no limit
  rate        double precision,                         -- starts a second; NULL: no limit
  burst       double precision NOT NULL DEFAULT 1,      -- tokens that can be saved up
  tokens      double precision NOT NULL DEFAULT 0,      -- at refilled_at
  refilled_at timestamptz      NOT NULL DEFAULT now(),
  retry_at    timestamptz,                              -- when there is a token for a job that was parked for want of one
  retry_queue text COLLATE "C",                         -- the queue of that job
  CONSTRAINT limits_pkey PRIMARY KEY (key)
);
CREATE INDEX limits_retry ON "${COPPICE_SCHEMA:-coppice}".limits (retry_queue, retry_at)
  WHERE retry_at IS NOT NULL;

-- Groups and limits of which somebody left, or whose limit changed: parked jobs of them may have room now. Written in the
-- transaction that makes the room, a row for all of a queue, and consumed by the next careful claim of the queue.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".marks (
  id         bigint GENERATED ALWAYS AS IDENTITY,
  queue      text COLLATE "C" NOT NULL,
  group_keys text[] COLLATE "C" NOT NULL, -- with NULLs, as limit_keys
  limit_keys text[] COLLATE "C" NOT NULL,
  CONSTRAINT marks_pkey PRIMARY KEY (queue, id)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000, autovacuum_vacuum_cost_delay = 0
);

-- One lease a worker process; a beat is one UPDATE however many jobs run.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".workers (
  id         bigint      NOT NULL,
  started_at timestamptz NOT NULL DEFAULT now(),
  beat_at    timestamptz NOT NULL DEFAULT now(),
  expires_at timestamptz NOT NULL,
  outage_at  timestamptz,                    -- when the lease was first extended for the newest of its outages; NULL: there is none
  outages    integer     NOT NULL DEFAULT 0, -- for how many the lease was extended since the worker last renewed it
  pid        integer     NOT NULL,
  stopping   boolean     NOT NULL DEFAULT false,
  name       text        NOT NULL,
  host       text        NOT NULL,
  queues     text[]      NOT NULL,
  kinds      text[]      NOT NULL,              -- whose Work handler it has
  finalizes  text[]      NOT NULL DEFAULT '{}', -- whose Finalize handler it has
  circuits   json,                       -- of its circuits, those that are not closed, at beat_at; NULL: all are
  CONSTRAINT workers_pkey PRIMARY KEY (id)
) WITH (fillfactor = 50);

-- Bulk operations on dead letters (docs/internals-dlq.md, Bulks): one row each, however many entries it is over.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulks (
  id            bigint GENERATED ALWAYS AS IDENTITY,
  started_at    timestamptz NOT NULL DEFAULT now(), -- what died later is not taken
  finished_at   timestamptz,
  stepped_at    timestamptz,                        -- of the newest step that did something
  after_at      timestamptz,                        -- the cursor: failed_at and id of the last entry taken; NULL: none was
  after_id      bigint,
  paced_at      timestamptz NOT NULL DEFAULT now(), -- when tokens was what it is
  canary_at     timestamptz,                        -- when the last tree of the canary was restored
  checked_at    timestamptz,                        -- when died was counted
  died_from     timestamptz NOT NULL DEFAULT now(), -- died_before has those that died again before
  matched       bigint      NOT NULL,               -- entries at the start
  done          bigint      NOT NULL DEFAULT 0,     -- entries whose turn has come
  entries       bigint      NOT NULL DEFAULT 0,     -- of these, those whose own retry restored a tree; of a delete, those that are gone
  trees         bigint      NOT NULL DEFAULT 0,
  jobs          bigint      NOT NULL DEFAULT 0,     -- dead letters that came back, or are gone
  resumed       bigint      NOT NULL DEFAULT 0,     -- finalizers that a delete let go on
  refused       bigint      NOT NULL DEFAULT 0,
  failed        bigint      NOT NULL DEFAULT 0,     -- entries that the database refused
  died_before   bigint      NOT NULL DEFAULT 0,
  died          bigint      NOT NULL DEFAULT 0,     -- jobs that died again, when it was counted last
  pace          double precision,                   -- entries a second; NULL: as fast as it goes
  tokens        double precision NOT NULL DEFAULT 1,-- entries that the pace allows, at paced_at
  stop_share    double precision,                   -- it stops if more than such a share died again; NULL: never
  canary_share  double precision,                   -- so many of the canary's trees must come through
  canary_ms     bigint,                             -- within so long
  stop_after    integer,                            -- once so many have ended
  canary_trees  integer,                            -- so many trees first; NULL: no canary
  chunk         integer     NOT NULL,               -- entries of the next step at most
  canary_passed boolean     NOT NULL DEFAULT false,
  kind          text COLLATE "C" NOT NULL,
  state         text COLLATE "C" NOT NULL,
  actor         text        NOT NULL,
  reason        text,
  why           text,                               -- why it stopped, or what it waits for
  filter        json,                               -- NULL: the entries are named
  options       json        NOT NULL,               -- store.RestoreOptions
  sums          json        NOT NULL DEFAULT '{}',  -- store.BulkSums, of a retry, and what the next steps have to know
  refused_by    json        NOT NULL DEFAULT '{}',  -- how many were refused for what
  refusals      json        NOT NULL DEFAULT '[]',  -- the first of them
  failures      json        NOT NULL DEFAULT '[]',  -- the first that the database refused
  canary        bigint[]    NOT NULL DEFAULT '{}',  -- trees that were restored first
  ids           bigint[],                           -- the entries that were named, oldest first
  CONSTRAINT bulks_pkey PRIMARY KEY (id),
  CONSTRAINT bulks_kind CHECK (kind IN ('retry', 'delete')),
  CONSTRAINT bulks_state CHECK (state IN ('running', 'canary', 'paused', 'stopped', 'cancelled', 'done')),
  CONSTRAINT bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done'))),
  CONSTRAINT bulks_what CHECK ((filter IS NULL) <> (ids IS NULL))
) WITH (fillfactor = 50);
-- What is to be carried on.
CREATE INDEX bulks_open ON "${COPPICE_SCHEMA:-coppice}".bulks (id)
  WHERE state IN ('running', 'canary');

-- How many jobs were added below those that a bulk operation restored: a row for each fan-out, until a step of the operation has counted it.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_children (
  bulk_id  bigint NOT NULL,
  first_id bigint NOT NULL, -- of the jobs
  jobs     bigint NOT NULL,
  CONSTRAINT bulk_children_pkey PRIMARY KEY (bulk_id, first_id)
);

-- Who did what to which tree, written in the transaction that does it.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".audit (
  id      bigint GENERATED ALWAYS AS IDENTITY,
  at      timestamptz NOT NULL DEFAULT now(),
  root_id bigint,
  job_id  bigint,
  action  text COLLATE "C" NOT NULL,
  queue   text COLLATE "C",
  actor   text NOT NULL,
  reason  text,
  detail  json,
  CONSTRAINT audit_pkey PRIMARY KEY (id)
);
CREATE INDEX audit_tree ON "${COPPICE_SCHEMA:-coppice}".audit (root_id, id);

-- What reapers did: the newest thousand of each name.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".passes (
  id         bigint GENERATED ALWAYS AS IDENTITY,
  started_at timestamptz NOT NULL DEFAULT now(),
  ended_at   timestamptz,               -- NULL: it runs, or its process died
  rows       bigint  NOT NULL DEFAULT 0,
  pid        integer NOT NULL,
  name       text COLLATE "C" NOT NULL, -- rescue, upkeep, purge, history
  host       text    NOT NULL,
  queues     text[]  NOT NULL DEFAULT '{}',
  error      text,
  CONSTRAINT passes_pkey PRIMARY KEY (id)
);
CREATE INDEX passes_name ON "${COPPICE_SCHEMA:-coppice}".passes (name, id);
