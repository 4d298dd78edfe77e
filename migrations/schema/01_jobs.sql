-- Live jobs and the results of their children (docs/internals/README.md).

CREATE SEQUENCE coppice.job_ids AS bigint;

-- The live jobs. A job moves to history when it completes or is cancelled, and to dead_jobs when it dies. Both tables copy these
-- columns. They are ordered by alignment, with those that are usually NULL last, to keep a row small.
--
-- A job with children is a finalizer: it waits until none is live, and then runs with their results. For example, a report with two
-- children is inserted as waiting, with round 1 and pending 2. The commit that completes the second child sets pending to 0, completed
-- to 2, and the state to ready. A claim makes it running, and sets worker_id, started_at, attempt and claim_seq.
CREATE TABLE coppice.jobs (
  -- From job_ids. A parent's is lower than its children's, so ascending order locks ancestors first.
  id bigint NOT NULL,
  -- The tree, named by its root. A root has its own id.
  root_id bigint NOT NULL,
  -- The fencing token: it rises at every claim and forced change, and a settle must name it. It starts at random, because ids can repeat after a
  -- failover to a lagging standby.
  claim_seq bigint NOT NULL DEFAULT (random() * 1e12)::bigint,
  -- When it is due. A backoff or a snooze moves it.
  run_at timestamptz NOT NULL DEFAULT now(),
  -- When it was inserted. Not now(), since the caller's transaction may have begun long before.
  created_at timestamptz NOT NULL DEFAULT statement_timestamp(),
  -- Its children that are live.
  pending integer NOT NULL DEFAULT 0,
  -- Its children that have completed.
  completed integer NOT NULL DEFAULT 0,
  -- Its children that are dead letters.
  dead integer NOT NULL DEFAULT 0,
  -- Its children that were cancelled.
  cancelled integer NOT NULL DEFAULT 0,
  -- Its dead children that were deleted or purged.
  removed integer NOT NULL DEFAULT 0,
  -- Attempts started, including the running one. A retry of the dead letter starts again from 0.
  attempt integer NOT NULL DEFAULT 0,
  -- It dies when this many attempts have failed.
  max_attempts integer NOT NULL DEFAULT 10,
  -- How often a worker died while running it.
  lost integer NOT NULL DEFAULT 0,
  -- How often its handler postponed it without using an attempt.
  snoozes integer NOT NULL DEFAULT 0,
  -- 0: the Work handler runs it. n: it has children, and the Finalize handler runs it for the nth time. A fan-out or a restored child starts a
  -- new round. A blocked job and a signal step have round 1 too, since they wait like finalizers, with or without children.
  round integer NOT NULL DEFAULT 0,
  -- How often it died and was retried, since its insert or its last edit, snooze or fan-out. Being stopped along with its tree does not count.
  -- From 5 on, a retry must be forced.
  restores integer NOT NULL DEFAULT 0,
  -- It goes on although up to this many children are dead.
  tolerate_count integer NOT NULL DEFAULT 0,
  -- The same as a share of its children, from 0 to 1.
  tolerate_ratio real NOT NULL DEFAULT 0,
  -- Lower values are claimed first.
  priority smallint NOT NULL DEFAULT 0,
  -- False while it cannot become ready, whatever its children do: it is open to more children, or waits for its signal, or is blocked.
  sealed boolean NOT NULL DEFAULT true,
  -- It is on hold, in any state, and is not claimed. An operator holds it, or a schedule until its run may start.
  held boolean NOT NULL DEFAULT false,
  -- An operator holds its whole subtree, so children that are added later are held too.
  hold_below boolean NOT NULL DEFAULT false,
  -- It is ready, but its group, limit or tree has no capacity, so claims skip it. A job that frees capacity adds a row to the table marks, on
  -- which a later claim unparks it.
  parked boolean NOT NULL DEFAULT false,
  -- While it runs: others of its group may be parked behind it, so its end must add a row to marks. While it is parked, the column has
  -- a second use: it waits for its group, and not for its limit.
  followed boolean NOT NULL DEFAULT false,
  -- A caller waits for its end, so the settle sends a notification.
  awaited boolean NOT NULL DEFAULT false,
  -- It is running, but was prefetched beyond its worker's free slots, and may not have begun.
  ahead boolean NOT NULL DEFAULT false,
  -- The bulk retry in bulk_id watches its outcome, and stops if too many such jobs die again (07_bulks.sql).
  judged boolean NOT NULL DEFAULT false,
  -- scheduled (due later), ready (can be claimed), running, or waiting (for children, dependencies, needs or a signal).
  state text COLLATE "C" NOT NULL,
  -- The queue whose workers claim it.
  queue text COLLATE "C" NOT NULL,
  -- The name of its handler.
  kind text COLLATE "C" NOT NULL,
  -- What a dead child does to it: wait (it stalls), proceed (it runs without the child), fail (its subtree dies), or fail_last (the
  -- same, once no child can run).
  on_dead text COLLATE "C" NOT NULL DEFAULT 'wait',
  -- What happens if its worker dies: retry, or dead_letter.
  on_lost text COLLATE "C" NOT NULL DEFAULT 'retry',
  -- The finalizer that waits for it. NULL for a root.
  parent_id bigint,
  -- The row of workers that has claimed it. In this table, it is set exactly while the job is running.
  worker_id bigint,
  -- When it was last claimed. NULL: never.
  started_at timestamptz,
  -- From when max_age_ms counts. A retry sets it. NULL: from created_at.
  age_from timestamptz,
  -- Since when a dead child has held it up. It means something only while the job is waiting.
  stalled_at timestamptz,
  -- When it was last unparked. A claim resumes its search of the queue where the last one ended, and finds such an earlier job by this time.
  unparked_at timestamptz,
  -- What is left of its subtree is cancelled then. NULL: never.
  deadline_at timestamptz,
  -- If it still awaits more children or its signal then, it dies, or is skipped with skip_on_timeout. It is NULL in a sealed or blocked job,
  -- and in a signal step without a timeout.
  seal_by timestamptz,
  -- The limit for one attempt. NULL: the worker's default for the kind. -1: none.
  timeout_ms bigint,
  -- A failed attempt is not repeated after this much time. NULL: no limit.
  max_age_ms bigint,
  -- The wait after the first failed attempt. For all four backoff columns, NULL means the worker's default for the kind.
  backoff_base_ms bigint,
  -- The longest wait between attempts.
  backoff_cap_ms bigint,
  -- How long its row of history is kept. NULL: as its queue says. 0: none is written.
  keep_ms bigint,
  -- The bulk retry that last restored it, or that restored its parent and watches it (see judged). NULL: none.
  bulk_id bigint,
  -- The round of its parent that gets its result. NULL: 1.
  parent_round integer,
  -- Each wait is this many times the previous one.
  backoff_factor real,
  -- Each wait grows by a random share, up to this one, from 0 to 1.
  backoff_jitter real,
  -- What its handler last reported, from 0 to 1.
  progress real,
  -- It is being stopped, and ends this way once its handler and children have ended: 'cancelled', or the reason of a dead letter. NULL: it is
  -- not.
  closing text COLLATE "C",
  -- Who stopped it.
  closing_by text,
  -- The reason that they gave.
  closing_why text,
  -- No two live jobs have the same. A dead letter gives it up, and a retry does not bring it back.
  dedup_key text COLLATE "C",
  -- The dedup key that it held until it died. A retry keeps it here only if dedup_ms is set, so that kept_keys remembers the completion.
  dropped_key text COLLATE "C",
  -- Its name among its siblings, by which dependencies and its parent refer to it.
  child_key text COLLATE "C",
  -- Jobs of one group run one at a time, in order.
  group_key text COLLATE "C",
  -- The row of limits that caps its concurrency and rate. It is a single space if only its tree has a limit, because the fastest kind of
  -- claim takes every job without a key.
  limit_key text COLLATE "C",
  -- The names of its once-only effects that have begun and not ended, joined by ", ". If the whole job is once-only, the first is
  -- coppice.once. A dead letter that has any is undecided: an operator must say whether that work has happened.
  effect text COLLATE "C",
  -- The open circuit breaker that postponed it. It means something only while the job is scheduled.
  circuit text COLLATE "C",
  -- The user's labels, for filters.
  tags text[],
  -- The user's metadata, as an object of strings. Keys that begin with "coppice." hold options such as dependencies and the failure job
  -- (docs/internals/reserved.md).
  meta json,
  -- What its handler last saved. The next attempt continues from it.
  checkpoint json,
  -- The checkpoint at its last fan-out, from which a repeated round starts.
  round_checkpoint json,
  -- The results of its completed once-only effects, by name, so that a later attempt does not repeat them. These are not a pipeline's steps.
  -- An empty object means that it has completed effects only before its last fan-out.
  steps json,
  -- The handler's input, byte for byte, which jsonb would not keep. It may be encrypted.
  args json NOT NULL,
  -- How many jobs of its tree may run at once. The root's value applies, and the others have a copy so that an index can list them. 0: the
  -- limit was removed. NULL, like the next two: the tree has never had one.
  tree_limit integer,
  -- Its depth in such a tree, where deeper jobs start first.
  tree_level integer,
  -- It is parked for its tree's limit, not for its group or limit_key.
  tree_parked boolean,
  -- A blocked job is examined again when one chosen dependency ends, instead of at the end of each. This is that one's child_key. NULL: the
  -- last in the list coppice.after of meta. Needs are in need_steps instead.
  waits_for text COLLATE "C",
  -- A job that keeps losing its worker is a suspect. Each rescue lowers this number of the suspects that may share its worker, itself
  -- included, until the job that kills workers is found. 0: no other job at all may. It is no suspect if this is NULL, or lost is 0.
  max_suspects integer,
  -- True for a signal step that is skipped if no signal arrives by seal_by.
  skip_on_timeout boolean,
  -- True if it has added children in its handler's transaction, which may have marked their rows as queued. It would not add them again.
  fanned_out_in_tx boolean,
  -- Set if it is a paged job that has read a page: whether another follows. Each round is a page, and the checkpoint has the next cursor.
  more_pages boolean,
  -- The tolerate_ratio that a paged job was inserted with. Each page sets that column to what allows this share of the page to die.
  page_ratio real,
  -- How long kept_keys remembers dedup_key or dropped_key after the job has completed. NULL: not at all.
  dedup_ms bigint,
  -- If its last fan-out skipped all its children as duplicates: a hash of their keys, which detects a handler that repeats that fan-out forever.
  skipped_hash bigint,
  -- Set if the job is once-only: how long once_work remembers its completion, or 0 for a pipeline's step or an item of its "each", which is
  -- remembered with its run.
  once_ms bigint,
  -- The dedup key by which once_work knows it. Unlike dedup_key, it survives a retry and a rerun.
  once_key text COLLATE "C",
  -- When an operator decided that its interrupted work had not happened, so that it may run again. Like the next column, it is a time because
  -- it overrides only what once_work had recorded until then.
  once_decided_at timestamptz,
  -- When an operator asked to repeat it and the jobs below it, although their work had happened.
  once_repeat_at timestamptz,
  -- What keeps it from starting. dependencies: its own or an ancestor's, or its needs. decryption: a process with the key must read the
  -- encrypted result of its "if". NULL: it is not blocked. A blocked job is waiting and unsealed, so that its children cannot make it ready.
  blocked_on text COLLATE "C",

  -- A claim adds a second entry for its job. Pages left half empty take these without splitting; jobs_tree does the same.
  CONSTRAINT jobs_pkey PRIMARY KEY (id) WITH (fillfactor = 48),
  -- So no tree is a cycle, and every walk of one ends, even after manual edits.
  CONSTRAINT jobs_parent CHECK (parent_id < id),
  CONSTRAINT jobs_state CHECK (state IN ('scheduled', 'ready', 'running', 'waiting')),
  CONSTRAINT jobs_worker CHECK ((state = 'running') = (worker_id IS NOT NULL)),
  CONSTRAINT jobs_blocked_on CHECK (blocked_on IS NULL OR NOT sealed AND seal_by IS NULL),
  -- Programs up to 0.6.0 insert a blocked job with such a deadline instead of blocked_on, and nothing would ever start it.
  CONSTRAINT jobs_program_too_old_for_dependencies CHECK (seal_by NOT BETWEEN '2200-01-01Z' AND '9999-01-01Z')
) WITH (
  -- The size of this table swings, so it is vacuumed after a number of changes, not a share.
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000,
  autovacuum_analyze_scale_factor = 0, autovacuum_analyze_threshold = 20000,
  autovacuum_vacuum_cost_delay = 0
);

-- What a plain claim reads.
CREATE INDEX jobs_ready ON coppice.jobs (queue, priority, run_at, id)
  WHERE state = 'ready' AND NOT held AND group_key IS NULL AND limit_key IS NULL;

-- What a keyed claim reads: the jobs with a group or a limit that may have capacity.
CREATE INDEX jobs_keyed ON coppice.jobs (queue, priority, run_at, id)
  WHERE (group_key IS NOT NULL OR limit_key IS NOT NULL) AND state = 'ready' AND NOT held AND NOT parked;

-- Unparked jobs return to their old place in jobs_keyed. A claim that starts after that place finds them here.
CREATE INDEX jobs_unparked ON coppice.jobs (queue, unparked_at)
  WHERE unparked_at IS NOT NULL AND state = 'ready' AND NOT parked;

-- The order of a group: its running job, of which there is at most one, and then the others by id.
CREATE UNIQUE INDEX jobs_group ON coppice.jobs (group_key, (CASE WHEN state = 'running' THEN 0 ELSE id END))
  WHERE group_key IS NOT NULL AND state <> 'waiting';

-- The last come first, because jobs leave a group from its front: a probe then passes no dead entries.
CREATE INDEX jobs_group_parked ON coppice.jobs (group_key, id DESC)
  WHERE group_key IS NOT NULL AND parked;

-- The jobs that count against a limit, and those that wait for it.
CREATE INDEX jobs_limit_running ON coppice.jobs (limit_key)
  WHERE limit_key IS NOT NULL AND state = 'running';

CREATE INDEX jobs_limit_parked ON coppice.jobs (limit_key, queue, priority, run_at, id)
  WHERE limit_key IS NOT NULL AND parked AND NOT held AND NOT followed;

-- The jobs that have come due, and the time of the next.
CREATE INDEX jobs_scheduled ON coppice.jobs (queue, run_at, id)
  WHERE state = 'scheduled' AND NOT held;

-- The jobs of a worker, for a release or a rescue.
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

-- The next deadline.
CREATE INDEX jobs_deadline ON coppice.jobs (deadline_at)
  WHERE deadline_at IS NOT NULL AND closing IS NULL;

CREATE UNIQUE INDEX jobs_dedup ON coppice.jobs (dedup_key)
  WHERE dedup_key IS NOT NULL;

CREATE UNIQUE INDEX jobs_child ON coppice.jobs (parent_id, child_key)
  WHERE child_key IS NOT NULL;

-- The live jobs that a canary or a stop condition counts, by tree. Other restores do not pay for it.
CREATE INDEX jobs_bulk ON coppice.jobs (bulk_id, root_id)
  WHERE judged;

-- The jobs of a subject, by origin. Other jobs get no entry, and their metadata is not parsed.
CREATE INDEX jobs_subject ON coppice.jobs (
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.subject') > 0 THEN meta ->> 'coppice.subject' END, '')) COLLATE "C",
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.origin') > 0 THEN meta ->> 'coppice.origin' END, '')) COLLATE "C"
) WHERE strpos(meta::text, 'coppice.subject') > 0;

-- The running jobs of a tree with a limit, and those that could start next.
CREATE INDEX jobs_tree_limit ON coppice.jobs (root_id, state, queue, priority, tree_level DESC, id)
  WHERE tree_limit IS NOT NULL AND (state = 'running' OR state = 'ready' AND NOT held AND (NOT parked OR tree_parked));

CREATE INDEX jobs_group_trees ON coppice.jobs
  (group_key, (CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END), id)
  WHERE group_key IS NOT NULL AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE;

-- The open jobs by their seal deadlines, and the blocked jobs by their cause.
CREATE INDEX jobs_unsealed ON coppice.jobs (blocked_on, seal_by)
  WHERE NOT sealed AND closing IS NULL;

-- The blocked children of a parent, by the dependency that they watch. The odd spelling keeps other queries from using it.
CREATE INDEX jobs_blocked ON coppice.jobs
  ((coalesce(parent_id, 0)), (coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C"))
  WHERE blocked_on IS NOT NULL AND num_nulls(closing) = 1;

-- The blocked leaves of a group, which keep their place in it.
CREATE INDEX jobs_group_blocked ON coppice.jobs (group_key, root_id, id)
  WHERE group_key IS NOT NULL AND blocked_on IS NOT NULL AND strpos(meta::text, '"coppice.open_ms"') = 0;

-- The trees whose size is not known yet.
CREATE INDEX jobs_paging ON coppice.jobs (root_id)
  WHERE more_pages;

-- The rows of pipeline files that fail when their other steps have ended.
CREATE INDEX jobs_failing ON coppice.jobs (root_id)
  WHERE on_dead = 'fail_last' AND dead > 0 AND closing IS NULL;

-- The jobs that wait for a limit, by their share of a fair queue (jobsql.Share). The last condition is always true, and keeps statements
-- that do not ask for shares from using it.
CREATE INDEX jobs_limit_shares ON coppice.jobs (limit_key, queue, priority,
  (coalesce(coalesce(-bulk_id, -1 - (hashtextextended(
    CASE WHEN strpos(meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(meta::text, 'u202') = 0 THEN meta
      ELSE regexp_replace(meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)),
    CASE WHEN parent_id IS NULL AND round = 0 THEN 0 ELSE root_id END)), run_at, id)
  WHERE limit_key IS NOT NULL AND parked AND NOT held AND NOT followed AND
  coalesce(coalesce(-bulk_id, -1 - (hashtextextended(
    CASE WHEN strpos(meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(meta::text, 'u202') = 0 THEN meta
      ELSE regexp_replace(meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)),
    CASE WHEN parent_id IS NULL AND round = 0 THEN 0 ELSE root_id END) IS NOT NULL;

-- Results of children, kept for their parent's roll-up and removed when it completes.
CREATE TABLE coppice.results (
  parent_id bigint NOT NULL,
  child_id  bigint NOT NULL,
  round     integer NOT NULL, -- The parent's round that gets it.
  kind      text COLLATE "C" NOT NULL,
  child_key text COLLATE "C",
  value     json,             -- NULL: none. The row then only records that the child with this key has ended.
  outcome   text COLLATE "C", -- Of a child with a key: completed, skipped or cancelled. NULL: the function child_outcome works it out.
  used      boolean,          -- A dependent was unblocked while the tree had dead letters, whose retry might reopen this child.
  is_true   boolean,          -- Whether an encrypted result that is a step's condition holds. NULL: no process with the key has evaluated it.
  CONSTRAINT results_pkey PRIMARY KEY (parent_id, child_id)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000,
  autovacuum_vacuum_cost_delay = 0
);

-- Whether the child with a key has ended.
CREATE INDEX results_child ON coppice.results (parent_id, child_key)
  WHERE child_key IS NOT NULL;

-- How much a failure matters to its subject, by the origin in the job's metadata (docs/reference/jobs.md, Impact).
CREATE TABLE coppice.origins (
  name   text COLLATE "C" NOT NULL,
  impact text COLLATE "C" NOT NULL,
  CONSTRAINT origins_pkey PRIMARY KEY (name),
  CONSTRAINT origins_impact CHECK (impact IN ('none', 'degraded', 'blocking'))
);
