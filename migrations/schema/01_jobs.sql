CREATE SEQUENCE coppice.job_ids AS bigint;

-- Live jobs only: small and hot.
CREATE TABLE coppice.jobs (
  id               bigint NOT NULL,
  root_id          bigint NOT NULL, -- the tree: the id of its root
  claim_seq        bigint NOT NULL DEFAULT (random() * 1e12)::bigint, -- the fence: rises at every claim and forced change; where a standby that lags takes over, ids are given again, and fences are not
  run_at           timestamptz NOT NULL DEFAULT now(), -- due time
  created_at       timestamptz NOT NULL DEFAULT statement_timestamp(), -- the caller's transaction may have begun long before
  pending          integer NOT NULL DEFAULT 0, -- children not yet settled
  completed        integer NOT NULL DEFAULT 0, -- children completed
  dead             integer NOT NULL DEFAULT 0, -- children in the DLQ
  cancelled        integer NOT NULL DEFAULT 0, -- children cancelled
  removed          integer NOT NULL DEFAULT 0, -- dead children deleted from the DLQ
  attempt          integer NOT NULL DEFAULT 0, -- attempts started, the running one included
  max_attempts     integer NOT NULL DEFAULT 10,
  lost             integer NOT NULL DEFAULT 0, -- times a worker died on it
  snoozes          integer NOT NULL DEFAULT 0,
  round            integer NOT NULL DEFAULT 0, -- 0: works; n: the n-th roll-up of a finalizer
  restores         integer NOT NULL DEFAULT 0, -- times it died by itself and came back from the DLQ, since its insert, last edit, snooze or fan-out
  tolerate_count   integer NOT NULL DEFAULT 0, -- so many dead children count as settled
  tolerate_ratio   real NOT NULL DEFAULT 0, -- or such a share of them
  priority         smallint NOT NULL DEFAULT 0, -- lower first
  sealed           boolean NOT NULL DEFAULT true, -- false: more children may come
  held             boolean NOT NULL DEFAULT false, -- an operator's hold, apart from the state
  hold_below       boolean NOT NULL DEFAULT false, -- children that are added to it are held too
  parked           boolean NOT NULL DEFAULT false, -- ready, but its group or limit has no room: see docs/internals.md
  followed         boolean NOT NULL DEFAULT false, -- of a running job: others of its group may be parked behind it; of a parked one: it is parked for its group
  awaited          boolean NOT NULL DEFAULT false, -- somebody waits for its end
  ahead            boolean NOT NULL DEFAULT false, -- of a running job: it was claimed ahead of free slots, and may not have begun
  judged           boolean NOT NULL DEFAULT false, -- the canary or stop condition of its bulk operation counts it
  state            text COLLATE "C" NOT NULL,
  queue            text COLLATE "C" NOT NULL,
  kind             text COLLATE "C" NOT NULL,
  on_dead          text COLLATE "C" NOT NULL DEFAULT 'wait',
  on_lost          text COLLATE "C" NOT NULL DEFAULT 'retry',
  parent_id        bigint, -- NULL for a root
  worker_id        bigint, -- set exactly while running
  started_at       timestamptz, -- when the newest claim was made
  age_from         timestamptz, -- where the age budget starts; NULL: created_at
  stalled_at       timestamptz, -- since when a dead child holds this parent up
  unparked_at      timestamptz, -- when it was last unparked
  deadline_at      timestamptz, -- what is left of the tree is cancelled then
  seal_by          timestamptz, -- an unsealed parent is dead-lettered then
  timeout_ms       bigint, -- NULL: the worker's default for the kind
  max_age_ms       bigint, -- retry budget in time; NULL: none
  backoff_base_ms  bigint, -- NULL: the worker's default for the kind
  backoff_cap_ms   bigint,
  keep_ms          bigint, -- history retention; NULL: the queue's; 0: none
  bulk_id          bigint, -- the bulk operation that restored it last, or judges it with its parent; NULL: none
  parent_round     integer, -- the parent's round that it was made for; NULL: 1
  backoff_factor   real,
  backoff_jitter   real,
  progress         real, -- 0 to 1
  closing          text COLLATE "C", -- what becomes of it: 'cancelled', or the reason of a dead letter
  closing_by       text, -- the actor
  closing_why      text,
  dedup_key        text COLLATE "C",
  child_key        text COLLATE "C", -- names it among its siblings
  group_key        text COLLATE "C", -- jobs of one group run one at a time
  limit_key        text COLLATE "C",
  effect           text COLLATE "C", -- the once-only steps in flight; only while it runs, or dead
  circuit          text COLLATE "C", -- the open circuit that put it off; only means something while it is scheduled
  tags             text[],
  meta             json,
  checkpoint       json,
  round_checkpoint json, -- the checkpoint at its last fan-out, from which a roll-up starts over
  steps            json, -- once-only steps that have ended well, with their results
  args             json NOT NULL,
  tree_limit       integer,
  tree_level       integer,
  tree_parked      boolean,
  waits_for        text COLLATE "C",
  max_suspects     integer,
  skip_on_timeout  boolean,
  dedup_ms         bigint, -- The period. Other tables do not have it, because a job that returns from them has no key.
  skipped_hash     bigint, -- A hash of the dedup keys of the job's last fan-out, if it skipped all its children.
  once_ms          bigint, -- NULL unless the job is once-only; as in once_work
  once_key         text COLLATE "C", -- its dedup key, which a retry or a rerun does not drop from here
  once_decided_at  timestamptz, -- when an operator retried it by id, and so decided that the work had not happened
  once_repeat_at   timestamptz, -- when an operator asked to repeat it and the jobs below it, although the work had happened
  CONSTRAINT jobs_pkey PRIMARY KEY (id) WITH (fillfactor = 48), -- A claim adds a second entry for its job. Pages left half empty take these without splitting; jobs_tree does the same.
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
CREATE INDEX jobs_ready ON coppice.jobs (queue, priority, run_at, id)
  WHERE state = 'ready' AND NOT held AND group_key IS NULL AND limit_key IS NULL;

-- The careful claim: jobs with a group or a limit that may have room.
CREATE INDEX jobs_keyed ON coppice.jobs (queue, priority, run_at, id)
  WHERE (group_key IS NOT NULL OR limit_key IS NOT NULL) AND state = 'ready' AND NOT held AND NOT parked;

-- Unparked jobs return to their old place in jobs_keyed. A claim that starts after that place finds them here.
CREATE INDEX jobs_unparked ON coppice.jobs (queue, unparked_at)
  WHERE unparked_at IS NOT NULL AND state = 'ready' AND NOT parked;

-- The line of a group: who runs, of whom there is one at most, and then the others by id. And who of it is parked.
CREATE UNIQUE INDEX jobs_group ON coppice.jobs (group_key, (CASE WHEN state = 'running' THEN 0 ELSE id END))
  WHERE group_key IS NOT NULL AND state <> 'waiting';

-- The last come first, because jobs leave a group from its front: a probe then passes no dead entries.
CREATE INDEX jobs_group_parked ON coppice.jobs (group_key, id DESC)
  WHERE group_key IS NOT NULL AND parked;

-- Who counts against a limit, and who waits for it.
CREATE INDEX jobs_limit_running ON coppice.jobs (limit_key)
  WHERE limit_key IS NOT NULL AND state = 'running';

CREATE INDEX jobs_limit_parked ON coppice.jobs (limit_key, queue, priority, run_at, id)
  WHERE limit_key IS NOT NULL AND parked AND NOT held AND NOT followed;

-- Promotion of what has come due, and the time of the next.
CREATE INDEX jobs_scheduled ON coppice.jobs (queue, run_at, id)
  WHERE state = 'scheduled' AND NOT held;

-- Release and rescue by worker; running counts.
CREATE INDEX jobs_running ON coppice.jobs (worker_id, id)
  WHERE state = 'running';

-- The members of a tree, and the children of one parent in it.
CREATE INDEX jobs_tree ON coppice.jobs (root_id, parent_id, id) WITH (fillfactor = 48)
  WHERE parent_id IS NOT NULL;

-- The list of live trees.
CREATE INDEX jobs_roots ON coppice.jobs (id)
  WHERE parent_id IS NULL AND round > 0;

-- Trees that a dead child holds up, and since when.
CREATE INDEX jobs_stalled ON coppice.jobs (root_id, stalled_at)
  WHERE state = 'waiting' AND stalled_at IS NOT NULL;

-- What is being cancelled or stopped, by tree.
CREATE INDEX jobs_closing ON coppice.jobs (root_id, id)
  WHERE closing IS NOT NULL;

-- Whose deadline comes next, and which unsealed parent is given up next.
CREATE INDEX jobs_deadline ON coppice.jobs (deadline_at)
  WHERE deadline_at IS NOT NULL AND closing IS NULL;

CREATE INDEX jobs_unsealed ON coppice.jobs (seal_by)
  WHERE NOT sealed AND closing IS NULL;

CREATE UNIQUE INDEX jobs_dedup ON coppice.jobs (dedup_key)
  WHERE dedup_key IS NOT NULL;

CREATE UNIQUE INDEX jobs_child ON coppice.jobs (parent_id, child_key)
  WHERE child_key IS NOT NULL;

-- The live jobs that a canary or a stop condition counts, by tree. Other restores do not pay for it.
CREATE INDEX jobs_bulk ON coppice.jobs (bulk_id, root_id)
  WHERE judged;

CREATE INDEX jobs_subject ON coppice.jobs (
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.subject') > 0 THEN meta ->> 'coppice.subject' END, '')) COLLATE "C",
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.origin') > 0 THEN meta ->> 'coppice.origin' END, '')) COLLATE "C"
) WHERE strpos(meta::text, 'coppice.subject') > 0;

CREATE INDEX jobs_tree_limit ON coppice.jobs (root_id, state, queue, priority, tree_level DESC, id)
  WHERE tree_limit IS NOT NULL AND (state = 'running' OR state = 'ready' AND NOT held AND (NOT parked OR tree_parked));

CREATE INDEX jobs_blocked ON coppice.jobs
  ((coalesce(parent_id, 0)), (coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C"))
  WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1;

CREATE INDEX jobs_group_blocked ON coppice.jobs (group_key, root_id, id)
  WHERE group_key IS NOT NULL AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(meta::text, '"coppice.open_ms"') = 0;

CREATE INDEX jobs_group_trees ON coppice.jobs
  (group_key, (CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END), id)
  WHERE group_key IS NOT NULL AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE;

-- Results of children, kept for their parent's roll-up and removed when it completes.
CREATE TABLE coppice.results (
  parent_id bigint NOT NULL,
  child_id  bigint NOT NULL,
  round     integer NOT NULL,
  kind      text COLLATE "C" NOT NULL,
  child_key text COLLATE "C",
  value     json, -- NULL: none; the row remembers the key of a child that has ended
  outcome   text COLLATE "C",
  used      boolean,
  is_true   boolean, -- Whether an encrypted result that is a step's condition is other than empty or false. NULL: no process has evaluated it.
  CONSTRAINT results_pkey PRIMARY KEY (parent_id, child_id)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000,
  autovacuum_vacuum_cost_delay = 0
);

-- Has a child of this key ended?
CREATE INDEX results_child ON coppice.results (parent_id, child_key)
  WHERE child_key IS NOT NULL;

CREATE TABLE coppice.origins (
  name   text COLLATE "C" NOT NULL,
  impact text COLLATE "C" NOT NULL,
  CONSTRAINT origins_pkey PRIMARY KEY (name),
  CONSTRAINT origins_impact CHECK (impact IN ('none', 'degraded', 'blocking'))
);
