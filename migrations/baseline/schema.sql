-- Coppice schema version 154, generated from the migrations by make generate. DO NOT EDIT.
-- +goose Up
-- +goose ENVSUB ON
SET LOCAL check_function_bodies = off;
CREATE SEQUENCE "${COPPICE_SCHEMA:-coppice}".job_ids AS bigint;
CREATE SEQUENCE "${COPPICE_SCHEMA:-coppice}".worker_ids AS bigint;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".jobs (
  id              bigint      NOT NULL,
  root_id         bigint      NOT NULL,
  claim_seq       bigint      NOT NULL DEFAULT (random() * 1e12)::bigint,
  run_at          timestamptz NOT NULL DEFAULT now(),
  created_at      timestamptz NOT NULL DEFAULT statement_timestamp(),
  pending         integer     NOT NULL DEFAULT 0,
  completed       integer     NOT NULL DEFAULT 0,
  dead            integer     NOT NULL DEFAULT 0,
  cancelled       integer     NOT NULL DEFAULT 0,
  removed         integer     NOT NULL DEFAULT 0,
  attempt         integer     NOT NULL DEFAULT 0,
  max_attempts    integer     NOT NULL DEFAULT 10,
  lost            integer     NOT NULL DEFAULT 0,
  snoozes         integer     NOT NULL DEFAULT 0,
  round           integer     NOT NULL DEFAULT 0,
  restores        integer     NOT NULL DEFAULT 0,
  tolerate_count  integer     NOT NULL DEFAULT 0,
  tolerate_ratio  real        NOT NULL DEFAULT 0,
  priority        smallint    NOT NULL DEFAULT 0,
  sealed          boolean     NOT NULL DEFAULT true,
  held            boolean     NOT NULL DEFAULT false,
  hold_below      boolean     NOT NULL DEFAULT false,
  parked          boolean     NOT NULL DEFAULT false,
  followed        boolean     NOT NULL DEFAULT false,
  awaited         boolean     NOT NULL DEFAULT false,
  ahead           boolean     NOT NULL DEFAULT false,
  judged          boolean     NOT NULL DEFAULT false,
  state           text COLLATE "C" NOT NULL,
  queue           text COLLATE "C" NOT NULL,
  kind            text COLLATE "C" NOT NULL,
  on_dead         text COLLATE "C" NOT NULL DEFAULT 'wait',
  on_lost         text COLLATE "C" NOT NULL DEFAULT 'retry',
  parent_id       bigint,
  worker_id       bigint,
  started_at      timestamptz,
  age_from        timestamptz,
  stalled_at      timestamptz,
  unparked_at     timestamptz,
  deadline_at     timestamptz,
  seal_by         timestamptz,
  timeout_ms      bigint,
  max_age_ms      bigint,
  backoff_base_ms bigint,
  backoff_cap_ms  bigint,
  keep_ms         bigint,
  bulk_id         bigint,
  parent_round    integer,
  backoff_factor  real,
  backoff_jitter  real,
  progress        real,
  closing         text COLLATE "C",
  closing_by      text,
  closing_why     text,
  dedup_key       text COLLATE "C",
  child_key       text COLLATE "C",
  group_key       text COLLATE "C",
  limit_key       text COLLATE "C",
  effect          text COLLATE "C",
  circuit         text COLLATE "C",
  tags            text[],
  meta            json,
  checkpoint      json,
  round_checkpoint json,
  steps           json,
  args            json        NOT NULL,
  CONSTRAINT jobs_pkey PRIMARY KEY (id) WITH (fillfactor = 48),
  CONSTRAINT jobs_parent CHECK (parent_id < id),
  CONSTRAINT jobs_state CHECK (state IN ('scheduled', 'ready', 'running', 'waiting')),
  CONSTRAINT jobs_worker CHECK ((state = 'running') = (worker_id IS NOT NULL))
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000,
  autovacuum_analyze_scale_factor = 0, autovacuum_analyze_threshold = 20000,
  autovacuum_vacuum_cost_delay = 0
);
CREATE INDEX jobs_ready ON "${COPPICE_SCHEMA:-coppice}".jobs (queue, priority, run_at, id)
  WHERE state = 'ready' AND NOT held AND group_key IS NULL AND limit_key IS NULL;
CREATE INDEX jobs_keyed ON "${COPPICE_SCHEMA:-coppice}".jobs (queue, priority, run_at, id)
  WHERE (group_key IS NOT NULL OR limit_key IS NOT NULL) AND state = 'ready' AND NOT held AND NOT parked;
CREATE INDEX jobs_unparked ON "${COPPICE_SCHEMA:-coppice}".jobs (queue, unparked_at)
  WHERE unparked_at IS NOT NULL AND state = 'ready' AND NOT parked;
CREATE UNIQUE INDEX jobs_group ON "${COPPICE_SCHEMA:-coppice}".jobs (group_key, (CASE WHEN state = 'running' THEN 0 ELSE id END))
  WHERE group_key IS NOT NULL AND state <> 'waiting';
CREATE INDEX jobs_group_parked ON "${COPPICE_SCHEMA:-coppice}".jobs (group_key, id DESC)
  WHERE group_key IS NOT NULL AND parked;
CREATE INDEX jobs_limit_running ON "${COPPICE_SCHEMA:-coppice}".jobs (limit_key)
  WHERE limit_key IS NOT NULL AND state = 'running';
CREATE INDEX jobs_limit_parked ON "${COPPICE_SCHEMA:-coppice}".jobs (limit_key, queue, priority, run_at, id)
  WHERE limit_key IS NOT NULL AND parked AND NOT held AND NOT followed;
CREATE INDEX jobs_scheduled ON "${COPPICE_SCHEMA:-coppice}".jobs (queue, run_at, id)
  WHERE state = 'scheduled' AND NOT held;
CREATE INDEX jobs_running ON "${COPPICE_SCHEMA:-coppice}".jobs (worker_id, id)
  WHERE state = 'running';
CREATE INDEX jobs_tree ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id, parent_id, id) WITH (fillfactor = 48)
  WHERE parent_id IS NOT NULL;
CREATE INDEX jobs_roots ON "${COPPICE_SCHEMA:-coppice}".jobs (id)
  WHERE parent_id IS NULL AND round > 0;
CREATE INDEX jobs_stalled ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id, stalled_at)
  WHERE state = 'waiting' AND stalled_at IS NOT NULL;
CREATE INDEX jobs_closing ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id, id)
  WHERE closing IS NOT NULL;
CREATE INDEX jobs_deadline ON "${COPPICE_SCHEMA:-coppice}".jobs (deadline_at)
  WHERE deadline_at IS NOT NULL AND closing IS NULL;
CREATE INDEX jobs_unsealed ON "${COPPICE_SCHEMA:-coppice}".jobs (seal_by)
  WHERE NOT sealed AND closing IS NULL;
CREATE UNIQUE INDEX jobs_dedup ON "${COPPICE_SCHEMA:-coppice}".jobs (dedup_key)
  WHERE dedup_key IS NOT NULL;
CREATE UNIQUE INDEX jobs_child ON "${COPPICE_SCHEMA:-coppice}".jobs (parent_id, child_key)
  WHERE child_key IS NOT NULL;
CREATE INDEX jobs_bulk ON "${COPPICE_SCHEMA:-coppice}".jobs (bulk_id, root_id)
  WHERE judged;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs (
  LIKE "${COPPICE_SCHEMA:-coppice}".jobs INCLUDING DEFAULTS,
  failed_at   timestamptz NOT NULL DEFAULT now(),
  kept        boolean     NOT NULL DEFAULT false,
  reason      text COLLATE "C" NOT NULL,
  fingerprint text COLLATE "C" NOT NULL DEFAULT '',
  dropped_key text COLLATE "C",
  error       text,
  CONSTRAINT dead_jobs_parent CHECK (parent_id < id),
  CONSTRAINT dead_jobs_state CHECK (state = 'dead' AND dedup_key IS NULL)
);
CREATE INDEX dead_jobs_tree ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (root_id, parent_id, id);
CREATE INDEX dead_jobs_child ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (parent_id, child_key)
  WHERE child_key IS NOT NULL;
CREATE INDEX dead_jobs_roots ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (id)
  WHERE parent_id IS NULL AND round > 0;
CREATE INDEX dead_jobs_queue ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (queue, failed_at, id);
CREATE INDEX dead_jobs_failed ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (failed_at, id);
CREATE INDEX dead_jobs_due ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (queue, failed_at, id)
  WHERE NOT kept;
CREATE INDEX dead_jobs_effect ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (root_id)
  WHERE effect IS NOT NULL;
CREATE INDEX dead_jobs_often ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (root_id)
  WHERE restores >= 5 AND reason NOT IN ('by_hand', 'fail_fast') AND (reason <> 'never_sealed' OR NOT sealed);
CREATE INDEX dead_jobs_bulk ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (bulk_id, failed_at, root_id)
  WHERE bulk_id IS NOT NULL;
CREATE INDEX dead_jobs_group ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (fingerprint, queue, kind, reason, failed_at, id);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD CONSTRAINT dead_jobs_pkey PRIMARY KEY (id);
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
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead() RETURNS trigger LANGUAGE plpgsql AS $$$$
BEGIN
  IF EXISTS (SELECT FROM changed) THEN -- a statement that changed nothing is not worth planning the insert
    EXECUTE format('INSERT INTO %I.dead_changes (n, queue, kind, reason, fingerprint)
      SELECT %s * count(*), queue, kind, reason, fingerprint FROM changed GROUP BY queue, kind, reason, fingerprint',
      TG_TABLE_SCHEMA, CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END);
  END IF;
  RETURN NULL;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_moved() RETURNS trigger LANGUAGE plpgsql AS $$$$
BEGIN
  EXECUTE format('INSERT INTO %I.dead_changes (n, queue, kind, reason, fingerprint)
    VALUES (-1, $$1, $$2, $$3, $$4), (1, $$5, $$6, $$7, $$8)', TG_TABLE_SCHEMA)
  USING OLD.queue, OLD.kind, OLD.reason, OLD.fingerprint, NEW.queue, NEW.kind, NEW.reason, NEW.fingerprint;
  RETURN NULL;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_truncated() RETURNS trigger LANGUAGE plpgsql AS $$$$
BEGIN
  -- The lock waits for a fold that is running, and blocks no reader.
  EXECUTE format('LOCK TABLE %I.dead_tallies IN SHARE ROW EXCLUSIVE MODE', TG_TABLE_SCHEMA);
  EXECUTE format('DELETE FROM %I.dead_tallies', TG_TABLE_SCHEMA);
  EXECUTE format('DELETE FROM %I.dead_changes', TG_TABLE_SCHEMA);
  RETURN NULL;
END $$$$;
CREATE TRIGGER tally_insert AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead();
CREATE TRIGGER tally_delete AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead();
CREATE TRIGGER tally_update AFTER UPDATE OF queue, kind, reason, fingerprint ON "${COPPICE_SCHEMA:-coppice}".dead_jobs
  FOR EACH ROW EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_moved();
CREATE TRIGGER tally_truncate AFTER TRUNCATE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_dead_truncated();
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".args_contain(args json, part jsonb) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL RESTRICTED AS 'BEGIN
  RETURN args::jsonb @> part;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
  RETURN false;
END';
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".results (
  parent_id bigint  NOT NULL,
  child_id  bigint  NOT NULL,
  round     integer NOT NULL,
  kind      text COLLATE "C" NOT NULL,
  child_key text COLLATE "C",
  value     json,
  CONSTRAINT results_pkey PRIMARY KEY (parent_id, child_id)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000,
  autovacuum_vacuum_cost_delay = 0
);
CREATE INDEX results_child ON "${COPPICE_SCHEMA:-coppice}".results (parent_id, child_key)
  WHERE child_key IS NOT NULL;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".history (
  LIKE "${COPPICE_SCHEMA:-coppice}".jobs INCLUDING DEFAULTS,
  finished_at timestamptz NOT NULL DEFAULT now(),
  actor       text,
  error       text,
  result      json,
  skipped     boolean NOT NULL DEFAULT false,
  CONSTRAINT history_parent CHECK (parent_id < id),
  CONSTRAINT history_state CHECK (state IN ('completed', 'cancelled'))
) PARTITION BY RANGE (finished_at);
CREATE INDEX history_id ON "${COPPICE_SCHEMA:-coppice}".history (id);
CREATE INDEX history_tree ON "${COPPICE_SCHEMA:-coppice}".history (root_id, parent_id, id)
  WHERE parent_id IS NOT NULL;
CREATE INDEX history_roots ON "${COPPICE_SCHEMA:-coppice}".history (id)
  WHERE parent_id IS NULL AND round > 0;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".history_default
  PARTITION OF "${COPPICE_SCHEMA:-coppice}".history DEFAULT;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".history_parts (
  due_at   timestamptz NOT NULL DEFAULT '-infinity',
  next_due timestamptz,
  page     bigint      NOT NULL DEFAULT 0,
  dropping boolean     NOT NULL DEFAULT false,
  name     text COLLATE "C" NOT NULL,
  CONSTRAINT history_parts_pkey PRIMARY KEY (name)
) WITH (fillfactor = 50);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".job_errors (
  job_id    bigint      NOT NULL,
  root_id   bigint      NOT NULL,
  worker_id bigint,
  at        timestamptz NOT NULL DEFAULT now(),
  attempt   integer     NOT NULL,
  round     integer     NOT NULL,
  outcome   text COLLATE "C" NOT NULL,
  error     text        NOT NULL,
  stack     text
);
CREATE INDEX job_errors_job ON "${COPPICE_SCHEMA:-coppice}".job_errors (job_id, at);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".queues (
  name              text COLLATE "C" NOT NULL,
  created_at        timestamptz NOT NULL DEFAULT now(),
  paused_at         timestamptz,
  paused_by         text,
  history_retention interval,
  dead_retention    interval,
  dead_floor        interval,
  idle_since        timestamptz,
  max_running       integer,
  hidden            boolean NOT NULL DEFAULT false,
  CONSTRAINT queues_pkey PRIMARY KEY (name),
  CONSTRAINT queues_retention CHECK (dead_retention > interval '0' AND dead_floor > interval '0' AND history_retention >= interval '0')
);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".limits (
  key         text COLLATE "C" NOT NULL,
  max_running integer,
  rate        double precision,
  burst       double precision NOT NULL DEFAULT 1,
  tokens      double precision NOT NULL DEFAULT 0,
  refilled_at timestamptz      NOT NULL DEFAULT now(),
  retry_at    timestamptz,
  retry_queue text COLLATE "C",
  CONSTRAINT limits_pkey PRIMARY KEY (key)
);
CREATE INDEX limits_retry ON "${COPPICE_SCHEMA:-coppice}".limits (retry_queue, retry_at)
  WHERE retry_at IS NOT NULL;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".marks (
  id         bigint GENERATED ALWAYS AS IDENTITY,
  queue      text COLLATE "C" NOT NULL,
  group_keys text[] COLLATE "C" NOT NULL,
  limit_keys text[] COLLATE "C" NOT NULL,
  CONSTRAINT marks_pkey PRIMARY KEY (queue, id)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000, autovacuum_vacuum_cost_delay = 0
);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".workers (
  id         bigint      NOT NULL,
  started_at timestamptz NOT NULL DEFAULT now(),
  beat_at    timestamptz NOT NULL DEFAULT now(),
  expires_at timestamptz NOT NULL,
  outage_at  timestamptz,
  outages    integer     NOT NULL DEFAULT 0,
  pid        integer     NOT NULL,
  stopping   boolean     NOT NULL DEFAULT false,
  name       text        NOT NULL,
  host       text        NOT NULL,
  queues     text[]      NOT NULL,
  kinds      text[]      NOT NULL,
  finalizes  text[]      NOT NULL DEFAULT '{}',
  circuits   json,
  CONSTRAINT workers_pkey PRIMARY KEY (id)
) WITH (fillfactor = 50);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulks (
  id            bigint GENERATED ALWAYS AS IDENTITY,
  started_at    timestamptz NOT NULL DEFAULT now(),
  finished_at   timestamptz,
  stepped_at    timestamptz,
  after_at      timestamptz,
  after_id      bigint,
  paced_at      timestamptz NOT NULL DEFAULT now(),
  canary_at     timestamptz,
  checked_at    timestamptz,
  died_from     timestamptz NOT NULL DEFAULT now(),
  matched       bigint      NOT NULL,
  done          bigint      NOT NULL DEFAULT 0,
  entries       bigint      NOT NULL DEFAULT 0,
  trees         bigint      NOT NULL DEFAULT 0,
  jobs          bigint      NOT NULL DEFAULT 0,
  resumed       bigint      NOT NULL DEFAULT 0,
  refused       bigint      NOT NULL DEFAULT 0,
  failed        bigint      NOT NULL DEFAULT 0,
  died_before   bigint      NOT NULL DEFAULT 0,
  died          bigint      NOT NULL DEFAULT 0,
  pace          double precision,
  tokens        double precision NOT NULL DEFAULT 1,
  stop_share    double precision,
  canary_share  double precision,
  canary_ms     bigint,
  stop_after    integer,
  canary_trees  integer,
  chunk         integer     NOT NULL,
  canary_passed boolean     NOT NULL DEFAULT false,
  kind          text COLLATE "C" NOT NULL,
  state         text COLLATE "C" NOT NULL,
  actor         text        NOT NULL,
  reason        text,
  why           text,
  filter        json,
  options       json        NOT NULL,
  sums          json        NOT NULL DEFAULT '{}',
  refused_by    json        NOT NULL DEFAULT '{}',
  refusals      json        NOT NULL DEFAULT '[]',
  failures      json        NOT NULL DEFAULT '[]',
  canary        bigint[]    NOT NULL DEFAULT '{}',
  ids           bigint[],
  CONSTRAINT bulks_pkey PRIMARY KEY (id),
  CONSTRAINT bulks_kind CHECK (kind IN ('retry', 'delete')),
  CONSTRAINT bulks_state CHECK (state IN ('running', 'canary', 'paused', 'stopped', 'cancelled', 'done')),
  CONSTRAINT bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done'))),
  CONSTRAINT bulks_what CHECK ((filter IS NULL) <> (ids IS NULL))
) WITH (fillfactor = 50);
CREATE INDEX bulks_open ON "${COPPICE_SCHEMA:-coppice}".bulks (id)
  WHERE state IN ('running', 'canary');
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_children (
  bulk_id  bigint NOT NULL,
  first_id bigint NOT NULL,
  jobs     bigint NOT NULL,
  CONSTRAINT bulk_children_pkey PRIMARY KEY (bulk_id, first_id)
);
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
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".passes (
  id         bigint GENERATED ALWAYS AS IDENTITY,
  started_at timestamptz NOT NULL DEFAULT now(),
  ended_at   timestamptz,
  rows       bigint  NOT NULL DEFAULT 0,
  pid        integer NOT NULL,
  name       text COLLATE "C" NOT NULL,
  host       text    NOT NULL,
  queues     text[]  NOT NULL DEFAULT '{}',
  error      text,
  CONSTRAINT passes_pkey PRIMARY KEY (id)
);
CREATE INDEX passes_name ON "${COPPICE_SCHEMA:-coppice}".passes (name, id);
SELECT set_config('coppice.history', '"${COPPICE_SCHEMA:-coppice}".history', true);
DO $$$$
DECLARE
  history regclass := current_setting('coppice.history');
  keyless regclass;
BEGIN
  FOR keyless IN
    SELECT c.oid FROM pg_class c LEFT JOIN pg_partition_tree(history) p ON p.relid = c.oid
    WHERE (p.relid IS NOT NULL OR c.relname IN ('job_errors', 'dead_changes')
        AND c.relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = history))
      AND c.relkind IN ('r', 'p') AND c.relreplident = 'd'
      AND NOT EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary)
    ORDER BY p.level NULLS LAST, c.relname DESC
  LOOP
    EXECUTE format('ALTER TABLE ONLY %s REPLICA IDENTITY FULL', keyless);
  END LOOP;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".args_contain(json, jsonb) TO PUBLIC;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".api_tokens (
  id         bigint GENERATED ALWAYS AS IDENTITY,
  created_at timestamptz NOT NULL DEFAULT now(),
  expires_at timestamptz,
  revoked_at timestamptz,
  name       text  NOT NULL,
  role       text  NOT NULL,
  queues     text[],
  created_by text  NOT NULL,
  hash       bytea NOT NULL,
  CONSTRAINT api_tokens_pkey PRIMARY KEY (id)
);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".api_sessions (
  expires_at timestamptz NOT NULL,
  hash       bytea NOT NULL,
  sealed     bytea NOT NULL,
  CONSTRAINT api_sessions_pkey PRIMARY KEY (hash)
);
CREATE INDEX api_sessions_expiry ON "${COPPICE_SCHEMA:-coppice}".api_sessions (expires_at);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".api_nonces (
  expires_at timestamptz NOT NULL,
  hash       bytea NOT NULL,
  CONSTRAINT api_nonces_pkey PRIMARY KEY (hash)
);
CREATE INDEX api_nonces_expiry ON "${COPPICE_SCHEMA:-coppice}".api_nonces (expires_at);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks (
  LIKE "${COPPICE_SCHEMA:-coppice}".bulks INCLUDING DEFAULTS,
  CONSTRAINT job_bulks_pkey PRIMARY KEY (id),
  CONSTRAINT job_bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done')))
) WITH (fillfactor = 50);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks ALTER id SET DEFAULT nextval('"${COPPICE_SCHEMA:-coppice}".bulks_id_seq');
CREATE INDEX job_bulks_open ON "${COPPICE_SCHEMA:-coppice}".job_bulks (id)
  WHERE state IN ('running', 'canary');
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".job_bulk_entries (
  bulk_id  bigint   NOT NULL,
  list     bigint   NOT NULL,
  ids      bigint[] NOT NULL,
  progress json     NOT NULL DEFAULT '{}',
  CONSTRAINT job_bulk_entries_pkey PRIMARY KEY (bulk_id, list)
);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_outcomes (
  bulk_id        bigint      NOT NULL,
  created_before timestamptz NOT NULL,
  due_at         timestamptz NOT NULL DEFAULT now(),
  changed_at     timestamptz NOT NULL DEFAULT now(),
  counted_at     timestamptz,
  completed      bigint      NOT NULL DEFAULT 0,
  died           bigint      NOT NULL DEFAULT 0,
  cancelled      bigint      NOT NULL DEFAULT 0,
  live           bigint      NOT NULL DEFAULT 0,
  held           bigint      NOT NULL DEFAULT 0,
  stalled        bigint      NOT NULL DEFAULT 0,
  final          boolean     NOT NULL DEFAULT false,
  CONSTRAINT bulk_outcomes_pkey PRIMARY KEY (bulk_id)
) WITH (fillfactor = 50);
CREATE INDEX bulk_outcomes_due ON "${COPPICE_SCHEMA:-coppice}".bulk_outcomes (due_at)
  WHERE NOT final;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_deaths (
  bulk_id bigint NOT NULL,
  jobs    bigint NOT NULL
);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulk_deaths REPLICA IDENTITY FULL;
CREATE INDEX bulk_deaths_bulk ON "${COPPICE_SCHEMA:-coppice}".bulk_deaths (bulk_id);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_bulk_deaths() RETURNS trigger LANGUAGE plpgsql AS $$$$
BEGIN
  IF EXISTS (SELECT FROM changed WHERE bulk_id IS NOT NULL) THEN
    EXECUTE format('INSERT INTO %I.bulk_deaths (bulk_id, jobs)
      SELECT c.bulk_id, count(*) FROM changed c JOIN %I.bulk_outcomes o ON o.bulk_id = c.bulk_id
      WHERE NOT o.final AND c.created_at < o.created_before GROUP BY c.bulk_id', TG_TABLE_SCHEMA, TG_TABLE_SCHEMA);
  END IF;
  RETURN NULL;
END $$$$;
CREATE TRIGGER tally_bulk_deaths AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".tally_bulk_deaths();
CREATE INDEX dead_jobs_dedup ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (dropped_key, failed_at, id)
  WHERE dropped_key IS NOT NULL;
CREATE INDEX history_default_dedup ON "${COPPICE_SCHEMA:-coppice}".history_default (dedup_key, finished_at)
  WHERE dedup_key IS NOT NULL AND state = 'completed';
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".idempotency_keys (
  expires_at timestamptz NOT NULL,
  key        bytea       NOT NULL,
  request    bytea       NOT NULL,
  answer     json        NOT NULL,
  CONSTRAINT idempotency_keys_pkey PRIMARY KEY (key)
);
CREATE INDEX idempotency_keys_expiry ON "${COPPICE_SCHEMA:-coppice}".idempotency_keys (expires_at);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".queue_stats (
  starts_at    timestamptz      NOT NULL,
  completed    bigint           NOT NULL,
  failed       bigint           NOT NULL,
  dead         bigint           NOT NULL,
  claimed      bigint           NOT NULL,
  wait_sum     double precision NOT NULL,
  wait_max     double precision NOT NULL,
  ready        bigint           NOT NULL,
  scheduled    bigint           NOT NULL,
  running      bigint           NOT NULL,
  oldest_ready double precision NOT NULL,
  minutes      integer          NOT NULL,
  capped       boolean          NOT NULL,
  queue        text COLLATE "C" NOT NULL,
  CONSTRAINT queue_stats_pkey PRIMARY KEY (minutes, starts_at, queue)
) WITH (fillfactor = 80);
CREATE INDEX audit_at ON "${COPPICE_SCHEMA:-coppice}".audit (at, id);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".dropped_keys(detail json) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE AS
$$$$
DECLARE
  first_key text := detail #>> '{keys,0,key}';
BEGIN
  -- The retry of a single job drops one key. An expression finds it several times as fast as a query.
  IF first_key IS NOT NULL AND detail #> '{keys,1}' IS NULL THEN
    RETURN ARRAY[first_key];
  END IF;
  RETURN ARRAY(SELECT k ->> 'key'
    FROM json_array_elements(CASE json_typeof(detail -> 'keys') WHEN 'array' THEN detail -> 'keys' END) AS k);
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".dropped_keys(json) TO PUBLIC;
CREATE INDEX audit_dropped_keys ON "${COPPICE_SCHEMA:-coppice}".audit
  USING gin (("${COPPICE_SCHEMA:-coppice}".dropped_keys(detail)) COLLATE "C") WITH (fastupdate = off)
  WHERE action = 'drop_keys';
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulks ADD COLUMN owner text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks ADD COLUMN owner text;
CREATE INDEX dead_tallies_size ON "${COPPICE_SCHEMA:-coppice}".dead_tallies (n DESC, fingerprint DESC, queue, kind, reason);
CREATE INDEX dead_tallies_fingerprint ON "${COPPICE_SCHEMA:-coppice}".dead_tallies (fingerprint, queue, kind, reason);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".schedules (
  name             text COLLATE "C" NOT NULL,
  created_at       timestamptz NOT NULL DEFAULT now(),
  updated_at       timestamptz NOT NULL DEFAULT now(),
  cron             text        NOT NULL,
  zone             text        NOT NULL,
  start_at         timestamptz,
  end_at           timestamptz,
  jitter_us        bigint      NOT NULL,
  on_missed        text COLLATE "C" NOT NULL,
  window_us        bigint      NOT NULL,
  pace             double precision NOT NULL,
  on_overlap       text COLLATE "C" NOT NULL,
  pause_on_failure boolean     NOT NULL,
  kind             text COLLATE "C" NOT NULL,
  queues           text[] COLLATE "C" NOT NULL,
  job              json        NOT NULL,
  owner            text,
  version          text        NOT NULL,
  versions         text[]      NOT NULL DEFAULT '{}',
  version_seen_at  timestamptz,
  seen_at          timestamptz,
  removed_at       timestamptz,
  paused_at        timestamptz,
  paused_by        text,
  note             text,
  cursor_at        timestamptz NOT NULL,
  paced_at         timestamptz,
  due_at           timestamptz,
  watching         boolean     NOT NULL DEFAULT false,
  covered          bigint[]    NOT NULL DEFAULT '{}',
  backfill         json,
  clock_offset_us  bigint      NOT NULL DEFAULT 0,
  runs_started     bigint      NOT NULL DEFAULT 0,
  ticks_skipped    bigint      NOT NULL DEFAULT 0,
  ticks_missed     bigint      NOT NULL DEFAULT 0,
  error            text,
  error_at         timestamptz,
  CONSTRAINT schedules_pkey PRIMARY KEY (name)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
CREATE INDEX schedules_due ON "${COPPICE_SCHEMA:-coppice}".schedules (due_at) WHERE due_at IS NOT NULL;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".schedule_runs (
  id           bigint GENERATED ALWAYS AS IDENTITY,
  scheduled_at timestamptz NOT NULL,
  through_at   timestamptz NOT NULL,
  ticks        bigint      NOT NULL,
  job_id       bigint,
  started_at   timestamptz,
  schedule     text COLLATE "C" NOT NULL,
  cause        text COLLATE "C" NOT NULL,
  state        text COLLATE "C" NOT NULL,
  reason       text COLLATE "C",
  on_overlap   text COLLATE "C",
  CONSTRAINT schedule_runs_pkey PRIMARY KEY (schedule, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".origins (
  name   text COLLATE "C" NOT NULL,
  impact text COLLATE "C" NOT NULL,
  CONSTRAINT origins_pkey PRIMARY KEY (name),
  CONSTRAINT origins_impact CHECK (impact IN ('none', 'degraded', 'blocking'))
);
CREATE INDEX jobs_subject ON "${COPPICE_SCHEMA:-coppice}".jobs (
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.subject') > 0 THEN meta ->> 'coppice.subject' END, '')) COLLATE "C",
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.origin') > 0 THEN meta ->> 'coppice.origin' END, '')) COLLATE "C"
) WHERE strpos(meta::text, 'coppice.subject') > 0;
CREATE INDEX dead_jobs_subject ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.subject') > 0 THEN meta ->> 'coppice.subject' END, '')) COLLATE "C",
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.origin') > 0 THEN meta ->> 'coppice.origin' END, '')) COLLATE "C"
) WHERE strpos(meta::text, 'coppice.subject') > 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN tree_limit integer, ADD COLUMN tree_level integer, ADD COLUMN tree_parked boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD COLUMN tree_limit integer, ADD COLUMN tree_level integer, ADD COLUMN tree_parked boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD COLUMN tree_limit integer, ADD COLUMN tree_level integer, ADD COLUMN tree_parked boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".marks ADD COLUMN tree_ids bigint[];
CREATE INDEX jobs_tree_limit ON "${COPPICE_SCHEMA:-coppice}".jobs (root_id, state, queue, priority, tree_level DESC, id)
  WHERE tree_limit IS NOT NULL AND (state = 'running' OR state = 'ready' AND NOT held AND (NOT parked OR tree_parked));
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse(field text, problem text) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  RAISE invalid_parameter_value USING MESSAGE = concat_ws(': ', nullif(field, ''), problem), COLUMN = field;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._quote(value text) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN to_json(left(value, 60))::text;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._trimmed_ascii(value text) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN btrim(regexp_replace(encode(convert_to(value, 'UTF8'), 'escape'),
    '\\302\\(205|240)|\\341\\232\\200|\\342\\200\\(20[0-7]|21[0-2]|25[017])|\\342\\201\\237|\\343\\200\\200', chr(11), 'g'),
    E' \t\n\013\f\r');
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._name(field text, value text, max_bytes integer) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF value IS NULL OR value COLLATE "C" BETWEEN '!' AND '~' AND octet_length(convert_to(value, 'UTF8')) <= max_bytes THEN
    RETURN value;
  ELSIF value = '' THEN
    PERFORM _refuse(field, 'is empty');
  ELSIF octet_length(convert_to(value, 'UTF8')) > max_bytes THEN
    PERFORM _refuse(field, format('%s has %s bytes, more than %s', _quote(value), octet_length(convert_to(value, 'UTF8')), max_bytes));
  ELSIF _trimmed_ascii(value) = '' THEN
    PERFORM _refuse(field, _quote(value) || ' is blank');
  END IF;
  RETURN value;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._tags(tags text[]) RETURNS text[]
LANGUAGE plpgsql AS
$$$$ DECLARE
  tag text;
  checked text[];
BEGIN
  IF cardinality(tags) > 64 THEN
    PERFORM _refuse('tags', cardinality(tags) || ' are more than 64');
  ELSIF array_ndims(tags) > 1 THEN
    PERFORM _refuse('tags', 'expected a string, got a list');
  END IF;
  FOREACH tag IN ARRAY coalesce(tags, '{}') LOOP
    checked := checked || _name('tags', coalesce(tag, ''), 128);
  END LOOP;
  RETURN checked;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._between(field text, value bigint, low integer, high integer) RETURNS integer
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF value NOT BETWEEN low AND high THEN
    PERFORM _refuse(field, format('%s is outside %s to %s', value, low, high));
  END IF;
  RETURN value;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._choice(field text, value text, choices text[]) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF value <> '' AND value <> ALL (choices) THEN
    PERFORM _refuse(field, format('%s is not one of %s', _quote(value), array_to_string(choices, ', ')));
  END IF;
  RETURN coalesce(nullif(value, ''), choices[1]);
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._mask(value text) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN (
    SELECT string_agg(CASE WHEN n % 2 = 1 THEN replace(replace(replace(part, ' ', ''), E'\t', ''), E'\r', '')
      ELSE replace(replace(replace(replace(part, '{', E'\003'), '}', E'\004'), '[', E'\005'), ']', E'\006') END, '"')
    FROM string_to_table(replace(replace(value, '\\', E'\001'), '\"', E'\002'), '"') WITH ORDINALITY AS p(part, n));
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._unmask(masked text) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN replace(replace(replace(replace(replace(replace(replace(masked, E'\n', ''),
    E'\001', '\\'), E'\002', '\"'), E'\003', '{'), E'\004', '}'), E'\005', '['), E'\006', ']');
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._escape_like_go(value text) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF getdatabaseencoding() IN ('UTF8', 'SQL_ASCII') THEN
    value := replace(replace(value, convert_from('\xe280a8', 'UTF8'), '\u2028'), convert_from('\xe280a9', 'UTF8'), '\u2029');
  END IF;
  RETURN replace(replace(replace(value, '<', '\u003c'), '>', '\u003e'), '&', '\u0026');
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._args(value text) RETURNS json
LANGUAGE plpgsql AS
$$$$ DECLARE
  masked text;
  escapes text;
  size integer;
BEGIN
  IF octet_length(value) > 1000 OR value ~ '[ \t\r\n]' THEN -- a shorter text cannot be too deep
    masked := _mask(value);
    value := _unmask(masked);
  END IF;
  value := _escape_like_go(value);
  size := octet_length(convert_to(value, 'UTF8'));
  IF size > 1048576 THEN
    PERFORM _refuse('args', size || ' bytes of JSON are more than 1048576');
  END IF;
  IF strpos(value, '\u') > 0 THEN
    escapes := regexp_replace(replace(value, '\\', '.'), '\\ud[89ab]..\\ud[c-f]..', '.', 'gi');
    IF strpos(escapes, '\u0000') > 0 THEN
      PERFORM _refuse('args', 'hold a NUL character (\u0000), which PostgreSQL cannot store');
    ELSIF escapes ~* '\\ud[89a-f]' THEN
      PERFORM _refuse('args', 'hold half of a surrogate pair, which is no character');
    END IF;
  END IF;
  IF size > 1000 AND octet_length(masked) - octet_length(replace(replace(masked, '{', ''), '[', '')) > 500 THEN
    -- Each part but the first follows an opening bracket, and holds the closing ones up to the next.
    IF EXISTS (
      SELECT FROM (
        SELECT n - 1 - sum(octet_length(part) - octet_length(replace(part, ']', '')))
          OVER (ORDER BY n ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS depth
        FROM string_to_table(replace(replace(masked, '{', '['), '}', ']'), '[') WITH ORDINALITY AS p(part, n)) AS brackets
      WHERE depth > 500
    ) THEN
      PERFORM _refuse('args', 'are nested deeper than 500 levels');
    END IF;
  END IF;
  RETURN value::json;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._shield(value text) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN replace(replace(value, '\\', '\\s'), '\u', '\\u');
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._unshield(value text) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN replace(replace(value, '\\u', '\u'), '\\s', '\\');
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._expected(field text, expected text, value text) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  PERFORM _refuse(field, format('expected %s, got %s', expected,
    CASE left(value, 1) WHEN '"' THEN 'a string' WHEN '{' THEN 'an object' WHEN '[' THEN 'a list' ELSE left(value, 60) END));
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._string(field text, value text) RETURNS text
LANGUAGE plpgsql AS
$$$$ DECLARE
  escape text[];
  code integer;
  size integer;
BEGIN
  IF value = 'null' THEN
    RETURN NULL;
  ELSIF NOT starts_with(value, '"') THEN
    PERFORM _expected(field, 'a string', value);
  ELSIF strpos(value, '\') = 0 THEN
    RETURN btrim(value, '"');
  END IF;
  value := replace(replace(value, '\\u', '\u'), '\\s', E'\001');
  IF strpos(value, '\u0000') > 0 THEN
    PERFORM _refuse(field, 'holds a NUL character, which PostgreSQL cannot store');
  END IF;
  value := regexp_replace(value, '\\(ud[89ab]..)\\(ud[c-f]..)', E'\002\\1\002\\2', 'gi');
  value := replace(regexp_replace(value, '\\ud[89a-f]..', '\\ufffd', 'gi'), E'\002', '\');
  IF getdatabaseencoding() = 'SQL_ASCII' THEN -- where the server decodes no escape outside ASCII, and Go stores UTF-8
    FOR escape IN SELECT DISTINCT regexp_matches(value, '(\\u(d[89ab]..)\\u(....)|\\u(?!00[0-7])(....))', 'gi') LOOP
      code := coalesce(('x' || escape[4])::bit(16)::integer,
        65536 + (('x' || escape[2])::bit(16)::integer & 1023) * 1024 + (('x' || escape[3])::bit(16)::integer & 1023));
      size := CASE WHEN code < 2048 THEN 2 WHEN code < 65536 THEN 3 ELSE 4 END;
      value := replace(value, escape[1], (
        SELECT string_agg(chr(CASE i WHEN 1 THEN 256 - (256 >> size) ELSE 128 END + ((code >> (6 * (size - i))) & 63)), '' ORDER BY i)
        FROM generate_series(1, size) AS i));
    END LOOP;
  END IF;
  RETURN replace(value, E'\001', '\\')::json #>> '{}';
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._strings(field text, value text) RETURNS text[]
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF NOT starts_with(value, '[') THEN
    PERFORM _expected(field, 'a list', value);
  END IF;
  RETURN ARRAY(SELECT coalesce(_string(field, element::text), '') FROM json_array_elements(value::json) AS element);
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._members(field text, object text) RETURNS TABLE (name text, value text)
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF NOT starts_with(object, '{') THEN
    PERFORM _expected(field, 'an object', object);
  END IF;
  RETURN QUERY SELECT CASE WHEN strpos(m.key, '\') = 0 THEN m.key ELSE _string(field, to_json(m.key)::text) END, m.value::text
    FROM json_each(object::json) AS m;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._integer(field text, value text) RETURNS bigint
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF value !~ '^-?[0-9]+$$' THEN
    PERFORM _expected(field, 'a whole number', value);
  ELSIF length(value) > 18 THEN
    PERFORM _refuse(field, left(value, 60) || ' is out of range');
  END IF;
  RETURN value::bigint;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._number(field text, value text) RETURNS double precision
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF value !~ '^-?[0-9]' THEN
    PERFORM _expected(field, 'a number', value);
  ELSIF value ~* '^-?[0.]+(e|$$)|e-0*[1-9][0-9]{3}' THEN
    RETURN 0;
  ELSIF value ~* 'e\+?0*[1-9][0-9]{3}' OR length(value) > 10000 THEN
    PERFORM _refuse(field, left(value, 60) || ' is out of range');
  ELSIF abs(value::numeric) > 1.7976931348623157e308 THEN
    PERFORM _refuse(field, left(value, 60) || ' is out of range');
  ELSIF abs(value::numeric) < 2.5e-324 THEN
    RETURN 0;
  END IF;
  RETURN value::double precision;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._quote FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._trimmed_ascii FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._name FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._tags FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._between FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._choice FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._mask FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._unmask FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._escape_like_go FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._args FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._shield FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._unshield FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._expected FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._string FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._strings FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._members FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._integer FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._number FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._duration_term(field text, whole text, number text, unit text) RETURNS numeric
LANGUAGE plpgsql AS
$$$$ DECLARE
  nanos numeric := CASE
    WHEN unit IN ('s', 'sec', 'secs', 'second', 'seconds') THEN 1e9
    WHEN unit IN ('m', 'min', 'mins', 'minute', 'minutes') THEN 60e9
    WHEN unit IN ('h', 'hr', 'hrs', 'hour', 'hours') THEN 3600e9
    WHEN unit IN ('d', 'day', 'days') THEN 86400e9
    WHEN unit IN ('w', 'wk', 'wks', 'week', 'weeks') THEN 604800e9
    WHEN unit IN ('ms', 'msec', 'millisecond', 'milliseconds') THEN 1e6
    WHEN unit IN ('us', 'usec', 'microsecond', 'microseconds') THEN 1e3
    WHEN unit IN ('ns', 'nanosecond', 'nanoseconds') THEN 1 END;
BEGIN
  IF unit IN ('mo', 'mos', 'mon', 'mons', 'month', 'months', 'y', 'yr', 'yrs', 'year', 'years') THEN
    PERFORM _refuse(field,
      format('ambiguous duration %s: months and years have no fixed length; write a number of days, such as 30 days', _quote(whole)));
  ELSIF nanos IS NULL OR length(number) > 10000 THEN
    NULL;
  ELSIF number ~ '^(\d+\.?\d*|\.\d+)$$' THEN
    RETURN number::numeric * nanos;
  ELSIF number ~ '^[1-9]\d{0,2},\d{3}$$' THEN
    PERFORM _refuse(field, format('ambiguous duration %s: the comma may separate thousands or decimals', _quote(whole)));
  ELSIF number ~ '^[1-9]\d{0,2}(,\d{3})+(\.\d+)?$$' THEN
    RETURN replace(number, ',', '')::numeric * nanos;
  ELSIF number ~ '^\d+,\d+$$' THEN
    RETURN replace(number, ',', '.')::numeric * nanos;
  END IF;
  PERFORM _refuse(field,
    format('invalid duration %s: expected seconds, or a number with a unit, such as 90s, 1h30m or 30d', _quote(whole)));
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._duration_with_units(field text, value text) RETURNS numeric
LANGUAGE plpgsql AS
$$$$ DECLARE
  rest text COLLATE "C" := regexp_replace(_trimmed_ascii(value), '(\\302\\265|\\316\\274)s(?![a-z])', 'us', 'gi');
  direction integer := CASE WHEN starts_with(rest, '-') THEN -1 ELSE 1 END;
  term text[];
  total numeric := 0;
BEGIN
  IF rest = '<1ms' THEN
    RETURN 999999;
  END IF;
  rest := regexp_replace(rest, '^[+-]', '');
  IF rest ~ '^(0|((\d+\.?\d*|\.\d+)(ns|us|ms|s|m|h))+)$$' THEN -- Go's own form
    FOR term IN SELECT regexp_matches(rest, '([\d.]+)([a-z]+)', 'g') LOOP
      total := total + trunc(_duration_term(field, value, term[1], term[2]));
    END LOOP;
    RETURN direction * total;
  END IF;

  term := regexp_match(lower(rest), '^p((?:[\d.,]+[ymwd])*)(?:t((?:[\d.,]+[hms])+))?$$'); -- ISO 8601
  IF term IS NOT NULL THEN
    rest := replace(term[1], 'm', 'mo') || coalesce(term[2], '');
  ELSIF rest ~ '^\d+:\d\d$$' THEN
    PERFORM _refuse(field,
      format('ambiguous duration %s: it may be hours and minutes, or minutes and seconds; write it like 1h30m', _quote(value)));
  ELSIF rest ~ '\d\s*M([^a-zA-Z]|$$)' AND rest !~* '\d\s*[hs]' THEN
    PERFORM _refuse(field,
      format('ambiguous duration %s: M may be minutes or months; write m for minutes, or a number of days', _quote(value)));
  END IF;
  rest := regexp_replace(replace(lower(rest), chr(11), '?'), '(^|\s)(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$$', '\1\2h\3m\4s');
  LOOP
    term := CASE WHEN length(rest) <= 200 THEN regexp_match(rest, '^((\d+(?:[.,]\d+)*|\.\d+)\s*([a-z]+)(?:\s*,)?\s*(?:and\s+)?)') END;
    total := total + _duration_term(field, value, term[2], term[3]);
    rest := substr(rest, length(term[1]) + 1);
    EXIT WHEN rest = '';
  END LOOP;
  RETURN direction * trunc(total);
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._duration(field text, value text) RETURNS bigint
LANGUAGE plpgsql STRICT AS
$$$$ DECLARE
  scaled double precision;
  nanos numeric;
BEGIN
  IF value ~ '^[0-9]{1,9}(\.[0-9]{1,9})?s$$' THEN -- as insert_job writes intervals
    RETURN rtrim(value, 's')::numeric * 1e9;
  ELSIF value ~ '^[ \t\r\n]*-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?[ \t\r\n]*$$' THEN
    scaled := greatest(-1e10, least(1e10, _number(field, btrim(value, E' \t\r\n')))) * 1e9::double precision;
    IF abs(scaled) < 9223372036854775807::double precision THEN
      RETURN trunc(scaled)::bigint + CASE WHEN abs(scaled - trunc(scaled)) >= 0.5 THEN sign(scaled)::bigint ELSE 0 END;
    END IF;
  ELSE
    nanos := _duration_with_units(field, value);
    IF abs(nanos) <= 9223372036854775807 THEN
      RETURN nanos;
    END IF;
  END IF;
  PERFORM _refuse(field, format('invalid duration %s: out of range', _quote(value)));
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._millis(field text, nanos bigint) RETURNS bigint
LANGUAGE plpgsql STRICT AS
$$$$ BEGIN
  IF nanos NOT BETWEEN 0 AND 315360000000000000 THEN
    PERFORM _refuse(field, format('%ss is outside 0 to 3650 days', trim_scale(nanos * 1e-9)));
  END IF;
  RETURN (nanos + 999999) / 1000000;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._zone_offset(zone text) RETURNS integer
LANGUAGE plpgsql AS
$$$$ DECLARE
  m text[] := regexp_match(zone,
    '^(?:UTC|GMT)?([+-])(\d\d?)(?::?([0-5]\d))?(?::([0-5]\d))?(?: [A-Z]+| [+-]\d+| \(.*\))?(?: M=[+-][\d.]+)?$$');
BEGIN
  IF m[2]::integer <= 24 THEN
    RETURN (m[1] || '1')::integer * (m[2]::integer * 3600 + coalesce(m[3]::integer, 0) * 60 + coalesce(m[4]::integer, 0));
  END IF;
  RETURN 3600 * ('{"": 0, "Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9, "KST": 9,
    "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13, "EST": -5, "EDT": -4, "MDT": -6, "PDT": -7}'::jsonb ->> zone)::integer;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._numeric_date(value text) RETURNS text
LANGUAGE plpgsql AS
$$$$ DECLARE
  months CONSTANT text[] := '{JANUARY,FEBRUARY,MARCH,APRIL,MAY,JUNE,JULY,AUGUST,SEPTEMBER,OCTOBER,NOVEMBER,DECEMBER}';
  m text[];
BEGIN
  IF value ~ '^\d{4}-' THEN
    RETURN value;
  END IF;
  value := regexp_replace(value, '^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)', '\1-\2-\3T\4:\5:\6');
  value := regexp_replace(value, '^(MON|TUE|WED|THU|FRI|SAT|SUN)[A-Z]*,? ', '');
  value := regexp_replace(value, '^([A-Z]{3}) (\d{1,2}) (\d.*) (\d{4})( [+-]\d{4})?$$', '\1 \2 \4 \3\5');
  value := regexp_replace(value, '^([A-Z]{3,9}) (\d{1,2}),? (\d{4})\y', '\2 \1 \3');
  m := regexp_match(value, '^(\d{1,2})[ -]([A-Z]{3,9})[ -](\d{4})\y(.*)');
  FOR month IN 1..12 LOOP
    IF starts_with(months[month], m[2]) THEN
      RETURN format('%s-%s-%s%s', m[3], month, m[1], m[4]);
    END IF;
  END LOOP;
  RETURN value;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._parse_time(value text) RETURNS timestamptz
LANGUAGE plpgsql AS
$$$$ DECLARE
  s text COLLATE "C" := upper(regexp_replace(_trimmed_ascii(value), '\s+', ' ', 'g') COLLATE "C");
  m text[];
  year integer;
  month integer;
  day integer;
  hour integer;
  midnight timestamp;
BEGIN
  IF s ~ '^@[+-]?(0*\d{1,10}(\.\d{0,200})?|\.\d{1,200})$$' THEN
    RETURN CASE WHEN abs(substr(s, 2)::numeric) <= 9223372036.854775807
      THEN to_timestamp(trunc(substr(s, 2)::numeric)) + trunc(substr(s, 2)::numeric % 1 * 1e6) * interval '1 microsecond' END;
  END IF;
  m := regexp_match(_numeric_date(s), '^(\d{1,4})[-/.](\d{1,2})[-/.](\d{1,4})'
    '(?:(?:T|_|,? )(\d{1,2}):([0-5]\d)(?::([0-5]\d)(?:[.,](\d+))?)?(?: ?([AP])M\y)? ?(.*)| UTC)?$$');
  year := m[1];
  month := m[2];
  day := m[3];
  hour := coalesce(m[4], '0');
  IF m IS NULL OR s LIKE '% AGO' OR hour > 23 OR m[8] IS NOT NULL AND hour NOT BETWEEN 1 AND 12 THEN
    RETURN NULL;
  ELSIF length(m[1]) <> 4 THEN -- the year is last, and the day must be evident
    IF length(m[3]) <> 4 OR year <= 12 AND month <= 12 AND year <> month THEN
      RETURN NULL;
    END IF;
    day := greatest(year, month);
    month := least(year, month);
    year := m[3];
  END IF;
  IF month NOT BETWEEN 1 AND 12 THEN
    RETURN NULL;
  END IF;
  midnight := make_date(CASE year WHEN 0 THEN -1 ELSE year END, month, 1) + (day - 1);
  IF extract(day FROM midnight) <> day THEN
    RETURN NULL;
  END IF;
  hour := CASE m[8] WHEN 'A' THEN hour % 12 WHEN 'P' THEN hour % 12 + 12 ELSE hour END;
  RETURN (midnight + make_interval(hours => hour, mins => coalesce(m[5]::integer, 0),
      secs => coalesce(m[6]::integer, 0) - _zone_offset(coalesce(m[9], '')))
    + rpad(coalesce(m[7], ''), 6, '0')::integer * interval '1 microsecond') AT TIME ZONE 'UTC';
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._duration_term FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._duration_with_units FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._duration FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._millis FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._zone_offset FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._numeric_date FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._parse_time FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._duration_text(field text, value text) RETURNS text
LANGUAGE plpgsql STRICT AS
$$$$ BEGIN
  RETURN CASE WHEN value LIKE '"_%"' THEN _string(field, value) ELSE value END;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._nested_fields(field text, object text, known text[]) RETURNS jsonb
LANGUAGE plpgsql AS
$$$$ DECLARE
  name text COLLATE "C";
  value text;
  fields jsonb := '{}';
BEGIN
  FOR name, value IN SELECT * FROM _members(field, object) LOOP
    IF lower(name) <> ALL (known) THEN
      PERFORM _refuse(field, format('unknown field %s; expected one of %s', _quote(name), array_to_string(known, ', ')));
    ELSIF value <> 'null' THEN
      fields := fields || jsonb_build_object(lower(name), value);
    END IF;
  END LOOP;
  RETURN fields;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._share(field text, prefix text, value double precision) RETURNS real
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF value NOT BETWEEN 0 AND 1 THEN
    PERFORM _refuse(field, format('%s%s is outside 0 to 1', prefix, value));
  END IF;
  RETURN CASE WHEN value > 7.1e-46 THEN value ELSE 0 END;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._with_backoff(INOUT job "${COPPICE_SCHEMA:-coppice}".jobs, object text)
LANGUAGE plpgsql AS
$$$$ DECLARE
  fields jsonb := _nested_fields('backoff', object, '{base,factor,cap,jitter}');
  factor double precision := nullif(_number('backoff.factor', coalesce(fields ->> 'factor', '0')), 0);
  jitter double precision := _number('backoff.jitter', coalesce(fields ->> 'jitter', '0'));
  base bigint := nullif(_duration('backoff.base', _duration_text('backoff.base', fields ->> 'base')), 0);
  cap bigint := nullif(_duration('backoff.cap', _duration_text('backoff.cap', fields ->> 'cap')), 0);
BEGIN
  job.backoff_base_ms := coalesce(_millis('backoff', base), least(1000, _millis('backoff', cap)));
  job.backoff_cap_ms := coalesce(_millis('backoff', cap), greatest(3600000, job.backoff_base_ms));
  IF cap < base THEN
    PERFORM _refuse('backoff', 'the cap is below the base');
  ELSIF factor NOT BETWEEN 1 AND 100 THEN
    PERFORM _refuse('backoff', format('factor %s is outside 1 to 100', factor));
  END IF;
  job.backoff_factor := coalesce(factor, 2);
  job.backoff_jitter := _share('backoff', 'jitter ', jitter);
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._with_times(INOUT job "${COPPICE_SCHEMA:-coppice}".jobs, fields jsonb)
LANGUAGE plpgsql AS
$$$$ DECLARE
  delay bigint := _duration('delay', _duration_text('delay', fields ->> 'delay'));
  timeout_text text := _duration_text('timeout', fields ->> 'timeout');
  timeout bigint := CASE WHEN timeout_text IN ('none', '-1') THEN -1 ELSE nullif(_duration('timeout', timeout_text), 0) END;
  max_age bigint := nullif(_duration('max_age', _duration_text('max_age', fields ->> 'max_age')), 0);
  deadline bigint := nullif(_duration('deadline', _duration_text('deadline', fields ->> 'deadline')), 0);
  due_text text := nullif(_string('run_at', coalesce(fields ->> 'run_at', 'null')), '');
  due timestamptz;
  wait numeric := delay;
BEGIN
  IF due_text IS NOT NULL THEN
    due := _parse_time(due_text);
    IF delay IS NOT NULL THEN
      PERFORM _refuse('run_at', 'cannot be used with delay');
    ELSIF due IS NULL OR due <= '0001-01-01 00:00Z' OR due >= '10000-01-01 00:00Z' THEN
      PERFORM _refuse('run_at',
        format('invalid time %s: expected a time such as 2026-01-31T15:04:05Z; for a duration, use delay', _quote(due_text)));
    END IF;
    wait := extract(epoch FROM due - statement_timestamp()) * 1e9;
  END IF;
  IF job.kind = 'coppice.signal' AND (delay <> 0 OR due IS NOT NULL) THEN
    PERFORM _refuse('delay', 'a step that waits for a signal has no due time; it waits from its insert');
  END IF;
  job.run_at := greatest(due, statement_timestamp() + nullif(_millis('delay', delay), 0) * interval '1 millisecond', now());
  job.max_age_ms := _millis('max_age', max_age);
  job.deadline_at := statement_timestamp() + _millis('deadline', deadline) * interval '1 millisecond';
  IF deadline <= wait THEN
    PERFORM _refuse('deadline', 'is not after the due time: the job would be cancelled before it runs');
  ELSIF max_age <= wait THEN
    PERFORM _refuse('max_age', 'is not after the due time: the job would not be retried once');
  ELSIF timeout BETWEEN 1 AND 999999 THEN
    PERFORM _refuse('timeout', 'is below a millisecond, the unit it is kept in');
  END IF;
  job.timeout_ms := CASE WHEN timeout = -1 THEN -1 ELSE _millis('timeout', timeout) END;
  job.keep_ms := _millis('keep_for', _duration('keep_for', _duration_text('keep_for', fields ->> 'keep_for')));
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._wait_for(kind text, fields jsonb, OUT meta jsonb, OUT open_for bigint)
LANGUAGE plpgsql AS
$$$$ DECLARE
  step jsonb := _nested_fields('wait_for', fields ->> 'wait_for', '{name,timeout,prompt,skip_on_timeout}');
BEGIN
  meta := jsonb_strip_nulls(jsonb_build_object(
    'coppice.signal', _string('wait_for.name', coalesce(step ->> 'name', '""')),
    'coppice.prompt', nullif(_string('wait_for.prompt', coalesce(step ->> 'prompt', '""')), '')));
  IF kind <> 'coppice.signal' THEN
    PERFORM _refuse('kind', format('must be %s for a job with wait_for', _quote('coppice.signal')));
  ELSIF fields ? 'args' THEN
    PERFORM _refuse('args', 'cannot be used with wait_for; use its prompt');
  ELSIF fields ?| '{open,timeout}' THEN
    PERFORM _refuse('wait_for', 'cannot be used with open or timeout; it has a timeout of its own');
  END IF;
  open_for := _duration('wait_for.timeout', nullif(_duration_text('wait_for.timeout', step ->> 'timeout'), 'none'));
  open_for := coalesce(nullif(open_for, 0), 315360000000000000);
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._encode_meta(meta jsonb) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN _escape_like_go((
    SELECT '{' || string_agg(to_json(key)::text || ':' || to_json(value)::text, ',' ORDER BY convert_to(key, 'UTF8')) || '}'
    FROM jsonb_each_text(meta)));
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._meta(fields jsonb, step jsonb) RETURNS jsonb
LANGUAGE plpgsql AS
$$$$ DECLARE
  meta jsonb := '{}';
  expected text[];
  size integer;
BEGIN
  IF fields ? 'meta' THEN
    meta := coalesce((SELECT jsonb_object_agg(name, coalesce(_string('meta', value), '')) FROM _members('meta', fields ->> 'meta')), '{}');
    IF meta ->> '' <> 'coppice.on_failure' THEN
      PERFORM _refuse('meta', 'a key is empty');
    END IF;
    PERFORM _refuse('meta', format('the key %s is reserved for a signal that the job has received', _quote(name)))
    FROM jsonb_object_keys(meta) AS name WHERE starts_with(name, 'coppice.early.');
  END IF;
  meta := meta - 'coppice.after' - 'coppice.needs' - 'coppice.open_ms' - 'coppice.fanned_out'; -- copied from another job
  meta := meta - '' - 'coppice.on_failure' - 'coppice.on_failure_when' - 'coppice.on_failure_undoes';
  IF fields ? 'after' THEN
    meta := meta || jsonb_strip_nulls(jsonb_build_object('coppice.after', _after(_strings('after', fields ->> 'after'))));
  END IF;
  meta := meta || coalesce(step, '{}') || jsonb_strip_nulls(jsonb_build_object(
    'coppice.subject', _string('subject', coalesce(fields ->> 'subject', 'null')),
    'coppice.share', _string('share', coalesce(fields ->> 'share', 'null')),
    'coppice.origin', _string('origin', coalesce(fields ->> 'origin', 'null'))));
  meta := meta || jsonb_strip_nulls(jsonb_build_object(
    'coppice.on_missing', nullif(_string('on_missing', coalesce(fields ->> 'on_missing', 'null')), '')));
  IF _choice('on_missing', meta ->> 'coppice.on_missing', '{proceed,cancel}') = 'proceed' AND NOT meta ? 'coppice.after' THEN
    meta := meta - 'coppice.on_missing';
  END IF;
  IF fields ->> 'expect' <> '[]' THEN
    expected := _strings('expect', fields ->> 'expect');
    IF meta ->> 'coppice.expect' ~ '^\s*\[\s*"[^"\\[:cntrl:]]*"(\s*,\s*"[^"\\[:cntrl:]]*")*\s*\]\s*$$' THEN -- copied from another job
      expected := expected || _strings('expect', btrim(meta ->> 'coppice.expect', E' \t\r\n'));
    END IF;
    meta := meta || jsonb_build_object('coppice.expect', _escape_like_go((
      SELECT array_to_json(array_agg(_name('expect', name, 128) ORDER BY convert_to(name, 'UTF8')))::text
      FROM (SELECT DISTINCT unnest(expected)) AS e(name))));
  END IF;
  PERFORM _name('subject', meta ->> 'coppice.subject', 512), _name('origin', meta ->> 'coppice.origin', 128),
    _name('share', meta ->> 'coppice.share', 512);
  IF octet_length(meta::text) > 1000 THEN -- encoding cannot make a shorter one too long
    size := octet_length(convert_to(_encode_meta(meta - 'coppice.after'), 'UTF8')); -- _after limits the dependencies
    IF size > 16384 THEN
      PERFORM _refuse('meta', size || ' bytes of JSON are more than 16384');
    END IF;
  END IF;
  RETURN meta;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._check_signal(kind text, meta jsonb, open_for bigint, children integer) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF kind <> 'coppice.signal' THEN
    IF meta ? 'coppice.prompt' THEN
      PERFORM _refuse('wait_for.prompt', 'applies only to a step that waits for a signal');
    END IF;
    RETURN;
  ELSIF NOT meta ? 'coppice.signal' OR open_for IS NULL THEN
    PERFORM _refuse('kind', _quote(kind) || ' is reserved for steps that wait for a signal; use wait_for');
  END IF;
  PERFORM _name('wait_for.name', meta ->> 'coppice.signal', 128), _millis('wait_for.timeout', open_for);
  IF octet_length(convert_to(meta ->> 'coppice.prompt', 'UTF8')) > 2048 THEN
    PERFORM _refuse('wait_for.prompt', 'is longer than 2048 bytes');
  ELSIF children > 0 THEN
    PERFORM _refuse('children', 'a step that waits for a signal has none; give them to its parent');
  END IF;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._job_fields(object text) RETURNS jsonb
LANGUAGE plpgsql AS
$$$$ DECLARE
  known CONSTANT text[] := '{kind,args,children,key,queue,priority,delay,run_at,group,limit,max_running,max_attempts,timeout,max_age,
    backoff,on_lost,dedup_key,dedup_for,on_duplicate,on_dead,tolerate,tolerate_ratio,deadline,open,subject,origin,share,wait_for,expect,tags,meta,
    once,once_for,on_missing,on_failure,on_failure_when,on_failure_undoes,after,needs,keep_for,$$schema}';
  name text;
  value text;
  names text[];
  texts text[];
BEGIN
  FOR name, value IN SELECT m.key, m.value::text FROM json_each(object::json) AS m LOOP
    IF strpos(name, '\') > 0 THEN
      name := _string('', to_json(name)::text);
    END IF;
    IF name <> ALL (known) THEN
      PERFORM _refuse(left(name, 60), 'unknown field; expected one of ' || array_to_string(known, ', '));
    ELSIF name = ANY (names) THEN
      PERFORM _refuse(name, 'given more than once');
    ELSIF name = 'needs' AND value !~ '^(null|[[][[:space:]]*])$$' THEN
      PERFORM _refuse(name, 'applies only to a step of a schedule, and an insert from SQL is no run of one; trigger the schedule instead');
    END IF;
    names := names || name;
    texts := texts || CASE WHEN value <> 'null' OR name = 'args' THEN value END;
  END LOOP;
  RETURN coalesce(jsonb_strip_nulls(jsonb_object(names, texts)), '{}');
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_job(
  object text, is_child boolean, children integer, INOUT inherited jsonb,
  OUT job "${COPPICE_SCHEMA:-coppice}".jobs, OUT on_duplicate text
) LANGUAGE plpgsql AS
$$$$ DECLARE
  fields jsonb := _job_fields(_shield(object));
  step record;
  meta jsonb;
  open_for bigint;
  required text := inherited ->> '';
BEGIN
  inherited := inherited - '';
  IF fields ->> 'children' <> '[]' THEN
    PERFORM _refuse('children', 'expected a list of jobs');
  END IF;
  IF fields ->> '$$schema' NOT LIKE '"%' THEN
    PERFORM _expected('$$schema', 'a string', fields ->> '$$schema');
  END IF;
  job.kind := _name('kind', _string('kind', coalesce(fields ->> 'kind', '""')), 128);
  IF fields ? 'wait_for' THEN
    step := _wait_for(job.kind, fields);
    meta := step.meta;
    open_for := step.open_for;
    job.skip_on_timeout := _skip_on_timeout(fields, open_for);
  ELSIF fields ? 'open' THEN
    open_for := coalesce(nullif(_duration('open', _duration_text('open', fields ->> 'open')), 0), 86400000000000);
  END IF;
  job.args := CASE WHEN fields ? 'args' THEN _args(_unshield(fields ->> 'args')) ELSE '{}' END;
  job.queue := CASE WHEN fields ? 'queue' THEN _name('queue', _string('queue', fields ->> 'queue'), 128) ELSE 'default' END;
  job.priority := CASE WHEN fields ? 'priority'
    THEN _between('priority', _integer('priority', fields ->> 'priority'), -32768, 32767) ELSE 0 END;
  job.max_attempts := CASE WHEN fields ? 'max_attempts'
    THEN _between('max_attempts', _integer('max_attempts', fields ->> 'max_attempts'), 1, 10000) ELSE 10 END;

  IF fields ?| '{meta,subject,origin,share,expect,on_missing,after}' OR job.kind = 'coppice.signal' THEN
    meta := _meta(fields, meta);
    PERFORM _check_signal(job.kind, meta, open_for, children);
    job.meta := _encode_meta(inherited || meta);
    inherited := inherited || jsonb_strip_nulls(
      jsonb_build_object('coppice.subject', meta -> 'coppice.subject', 'coppice.origin', meta -> 'coppice.origin',
        'coppice.share', meta -> 'coppice.share'));
  ELSIF inherited <> '{}' THEN
    job.meta := _encode_meta(inherited);
  END IF;
  IF fields ?| '{on_failure,on_failure_when,on_failure_undoes}' THEN
    job.meta := _encode_meta(coalesce(job.meta::jsonb, '{}') || _on_failure(fields, is_child));
  END IF;

  job.run_at := now();
  IF fields ?| '{delay,run_at,timeout,max_age,deadline,keep_for}' THEN
    job := _with_times(job, fields);
  END IF;
  IF fields ? 'backoff' THEN
    job := _with_backoff(job, fields ->> 'backoff');
  END IF;
  job.seal_by := statement_timestamp() + _millis('open', open_for) * interval '1 millisecond';
  job.pending := children;
  job.round := (fields ? 'children' OR open_for IS NOT NULL)::integer;
  IF meta ? 'coppice.after' OR inherited ? 'coppice.after' THEN
    IF NOT is_child THEN
      PERFORM _refuse('after', 'applies only to children, and this job is a root; give it and its dependencies one parent');
    END IF;
    inherited := inherited || '{"coppice.after": "[]"}';
    IF job.round > 0 THEN
      job.meta := _encode_meta(inherited || coalesce(meta, '{}')
        || jsonb_build_object('coppice.open_ms', coalesce(_millis('open', open_for), 0)::text));
    END IF;
    job.seal_by := statement_timestamp() + 250 * 365 * interval '24 hours'; -- jobsql.BlockedFor
    job.round := 1;
  END IF;

  IF fields ? 'max_running' THEN
    job.tree_limit := nullif(_between('max_running', _integer('max_running', fields ->> 'max_running'), 0, 1000000), 0);
    IF is_child AND job.tree_limit > 0 THEN
      PERFORM _refuse('max_running', 'applies to a whole tree, and this job is a child; set it on the root');
    END IF;
  END IF;
  job.on_dead := CASE WHEN fields ? 'on_dead'
    THEN _choice('on_dead', _string('on_dead', fields ->> 'on_dead'), '{wait,proceed,fail}') ELSE 'wait' END;
  job.tolerate_count := CASE WHEN fields ? 'tolerate'
    THEN _between('tolerate', _integer('tolerate', fields ->> 'tolerate'), 0, 1000000) ELSE 0 END;
  job.tolerate_ratio := CASE WHEN fields ? 'tolerate_ratio'
    THEN _share('tolerate_ratio', '', _number('tolerate_ratio', fields ->> 'tolerate_ratio')) ELSE 0 END;
  job.on_lost := CASE WHEN fields ? 'on_lost'
    THEN _choice('on_lost', _string('on_lost', fields ->> 'on_lost'), '{retry,dead_letter}') ELSE 'retry' END;

  IF fields ?| '{dedup_key,on_duplicate}' THEN
    on_duplicate := _choice('on_duplicate', _string('on_duplicate', coalesce(fields ->> 'on_duplicate', 'null')), '{ignore,replace,skip}');
    IF on_duplicate <> 'ignore' AND NOT fields ? 'dedup_key' THEN
      PERFORM _refuse('on_duplicate', _quote(on_duplicate) || ' needs a dedup_key: without one nothing is a duplicate');
    ELSIF on_duplicate = 'replace' AND (is_child OR job.round > 0) THEN
      PERFORM _refuse('on_duplicate', '"replace" is for jobs that stand alone; members of trees have "skip"');
    ELSIF on_duplicate = 'skip' AND (required = 'all' OR required = 'steps' AND job.kind = 'coppice.signal') THEN
      on_duplicate := 'ignore';
    END IF;
    job.dedup_key := _name('dedup_key', _string('dedup_key', coalesce(fields ->> 'dedup_key', 'null')), 512);
  END IF;
  IF fields ? 'dedup_for' THEN
    job.dedup_ms := nullif(_millis('dedup_for', _duration('dedup_for', _duration_text('dedup_for', fields ->> 'dedup_for'))), 0);
    IF job.dedup_ms > 0 AND job.dedup_key IS NULL THEN
      PERFORM _refuse('dedup_for', 'needs a key to keep; add dedup_key');
    ELSIF job.dedup_ms > 0 AND job.kind = 'coppice.signal' THEN
      PERFORM _refuse('dedup_for', 'does not apply to a step that waits for a signal; set it on the step''s parent');
    END IF;
  END IF;
  IF fields ?| '{once,once_for}' THEN
    job := _with_once(job, fields);
  END IF;
  IF fields ? 'key' THEN
    IF NOT is_child THEN
      PERFORM _refuse('key', 'applies only to children, and this job is a root; to prevent duplicate jobs, use dedup_key');
    END IF;
    job.child_key := _name('key', _string('key', fields ->> 'key'), 512);
  END IF;
  IF fields ?| '{group,limit}' THEN
    job.group_key := _name('group', _string('group', coalesce(fields ->> 'group', 'null')), 512);
    job.limit_key := _name('limit', _string('limit', coalesce(fields ->> 'limit', 'null')), 512);
  END IF;
  IF fields ? 'tags' THEN
    job.tags := _tags(_strings('tags', fields ->> 'tags'));
  END IF;
  IF children > 0 THEN
    inherited := inherited || jsonb_build_object('', CASE WHEN meta ->> 'coppice.on_missing' = 'cancel' THEN 'all'
      WHEN job.on_dead <> 'proceed' AND job.tolerate_count = 0 AND job.tolerate_ratio = 0 THEN 'steps' END);
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._duration_text FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._nested_fields FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._share FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._with_backoff FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._with_times FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._wait_for FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._encode_meta FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._meta FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._check_signal FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._job_fields FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_job FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_rows(batch "${COPPICE_SCHEMA:-coppice}".jobs[]) RETURNS bigint[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  ids bigint[];
  keyed tid[];
BEGIN
  WITH inserted AS (
    INSERT INTO jobs (id, parent_id, root_id, state, run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, tree_limit, tree_level, skip_on_timeout,
      dedup_ms, once_ms, once_key)
    SELECT id, parent_id, root_id,
      CASE WHEN pending > 0 OR seal_by IS NOT NULL THEN 'waiting' WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END,
      run_at, pending, round, kind, args, queue, priority, max_attempts, timeout_ms,
      max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter, dedup_key, child_key, tags, meta, keep_ms, on_dead,
      on_lost, tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, seal_by IS NULL, tree_limit, tree_level, skip_on_timeout,
      dedup_ms, once_ms, once_key
    FROM unnest(batch) AS n WHERE CASE WHEN dedup_ms IS NULL OR current_setting('transaction_isolation') = 'serializable' THEN true
      ELSE NOT EXISTS (SELECT FROM completed_holders(ARRAY[n.dedup_key])) END
    ORDER BY dedup_key COLLATE "C" NULLS FIRST, id
    ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING
    RETURNING id, dedup_key, ctid AS location)
  SELECT coalesce(array_agg(id), '{}'), array_agg(location) FILTER (WHERE dedup_key IS NOT NULL) INTO ids, keyed FROM inserted;
  IF keyed IS NOT NULL THEN
    ids := ARRAY(SELECT unnest(ids) EXCEPT SELECT withdraw_duplicates(keyed));
  END IF;
  RETURN ids;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._holder(key text, OUT id bigint, OUT replaceable boolean)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
$$$$ BEGIN
  SELECT j.id, (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE INTO id, replaceable
  FROM jobs j WHERE j.dedup_key = key COLLATE "C";
  IF NOT FOUND THEN
    SELECT h.job_id, false INTO id, replaceable FROM completed_holders(ARRAY[key]) h;
  END IF;
  IF FOUND AND current_setting('synchronous_standby_names') <> '' THEN
    IF has_function_privilege(coalesce(to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text, boolean)'),
      to_regprocedure('pg_catalog.pg_logical_emit_message(boolean, text, text)')), 'EXECUTE')
    THEN
      PERFORM pg_catalog.pg_logical_emit_message(true, 'coppice', ''::text);
    END IF;
  END IF;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._replace(holder bigint, job "${COPPICE_SCHEMA:-coppice}".jobs) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
$$$$ DECLARE
  held record;
  kept text[] := '{coppice.schedule,coppice.scheduled_at,coppice.schedule_cause,coppice.schedule_zone}';
BEGIN
  PERFORM FROM jobs WHERE id = ANY (ARRAY(WITH RECURSIVE above (id) AS (
    SELECT holder UNION ALL SELECT j.parent_id FROM above a
    CROSS JOIN LATERAL (SELECT parent_id, sealed, seal_by FROM jobs WHERE id = a.id OFFSET 0) j
    WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z'
  ) SELECT id FROM above WHERE id <> holder)) ORDER BY id FOR UPDATE;
  SELECT j.group_key, j.limit_key, j.root_id, j.tree_limit, j.tree_level, j.parent_id, j.meta, j.sealed INTO held FROM jobs j
  WHERE j.id = holder AND (j.closing IS NULL AND (j.state IN ('ready', 'scheduled') AND j.round = 0
    OR NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(j.meta::text, '"coppice.open_ms"') = 0)) IS TRUE FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  IF held.parent_id IS NOT NULL THEN
    job.tree_limit := held.tree_limit;
    job.tree_level := held.tree_level;
    job.limit_key := CASE WHEN held.tree_limit IS NULL THEN nullif(job.limit_key, ' ') ELSE coalesce(job.limit_key, ' ') END;
    kept := kept || '{coppice.subject,coppice.origin,coppice.share,coppice.after}'::text[]
      || CASE WHEN NOT held.sealed THEN '{coppice.on_missing}'::text[] END;
  END IF;
  IF held.meta::text ~ array_to_string(kept, '|') THEN
    job.meta := (SELECT jsonb_strip_nulls(jsonb_object_agg(k, held.meta -> k)) FROM unnest(kept) k
      WHERE k <> 'coppice.schedule_zone' OR job.meta::jsonb -> 'coppice.schedule' IS NULL) || coalesce(job.meta::jsonb, '{}');
  END IF;
  UPDATE jobs j SET state = CASE WHEN j.state = 'waiting' THEN j.state WHEN job.run_at > now() THEN 'scheduled' ELSE 'ready' END, run_at = job.run_at,
    kind = job.kind, args = job.args, queue = job.queue, priority = job.priority, max_attempts = job.max_attempts,
    timeout_ms = job.timeout_ms, max_age_ms = job.max_age_ms, backoff_base_ms = job.backoff_base_ms, backoff_cap_ms = job.backoff_cap_ms,
    backoff_factor = job.backoff_factor, backoff_jitter = job.backoff_jitter, tags = job.tags, meta = job.meta, keep_ms = job.keep_ms,
    on_dead = job.on_dead, on_lost = job.on_lost, tolerate_count = job.tolerate_count, tolerate_ratio = job.tolerate_ratio,
    group_key = job.group_key, limit_key = job.limit_key, tree_limit = job.tree_limit, tree_level = job.tree_level,
    skip_on_timeout = job.skip_on_timeout, dedup_ms = job.dedup_ms, once_ms = job.once_ms, once_key = job.once_key,
    deadline_at = job.deadline_at, claim_seq = j.claim_seq + 1, attempt = 0, lost = 0, snoozes = 0, restores = 0,
    age_from = statement_timestamp(), parked = false, progress = NULL, checkpoint = NULL, steps = NULL, circuit = NULL
  WHERE j.id = holder;
  IF held.group_key IS NOT NULL OR held.limit_key IS NOT NULL THEN
    INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
    VALUES (job.queue, ARRAY[held.group_key], ARRAY[held.limit_key], CASE WHEN held.tree_limit IS NOT NULL THEN ARRAY[held.root_id] END);
  END IF;
  RETURN true;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_one(
  job "${COPPICE_SCHEMA:-coppice}".jobs, on_duplicate text, OUT id bigint, OUT outcome text
) LANGUAGE plpgsql AS
$$$$ DECLARE
  holder record;
BEGIN
  FOR try IN 1..100 LOOP
    IF cardinality(_insert_rows(ARRAY[job])) = 1 THEN
      id := job.id;
      outcome := 'inserted';
      RETURN;
    END IF;
    holder := _holder(job.dedup_key);
    id := holder.id;
    IF on_duplicate = 'replace' AND holder.replaceable AND coalesce(_required_kind(holder.id) = job.kind, true) THEN
      outcome := CASE WHEN _replace(holder.id, job) THEN 'replaced' END;
    ELSIF holder.id IS NOT NULL THEN
      outcome := 'duplicate';
    END IF;
    IF outcome IS NOT NULL THEN
      RETURN;
    END IF;
  END LOOP;
  RAISE serialization_failure USING MESSAGE = 'a dedup key was repeatedly taken and released during the insert; insert again';
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._path(parents integer[], ordinals integer[], job integer, field text) RETURNS text
LANGUAGE plpgsql AS
$$$$ DECLARE
  steps text[] := '{}';
BEGIN
  WHILE job > 1 LOOP
    steps := array_prepend(format('children[%s]', ordinals[job]), steps);
    job := parents[job];
  END LOOP;
  IF cardinality(steps) > 12 THEN
    steps := steps[:6] || '*'::text || steps[cardinality(steps) - 4:];
  END IF;
  RETURN array_to_string(steps || nullif(field, ''), '.');
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_many(
  batch "${COPPICE_SCHEMA:-coppice}".jobs[], policies text[], parents integer[], ordinals integer[], OUT id bigint, OUT outcome text
) LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
$$$$ DECLARE
  job jobs := batch[1];
  earlier bigint; -- the holder of the root's key, in case it ends during the insert
  holder bigint;
  path text;
  keyed jobs[];
  taken bigint[];
  held boolean[];
  omitted boolean[] := array_fill(false, ARRAY[cardinality(batch)]);
  skipped integer[] := array_fill(0, ARRAY[cardinality(batch)]); -- of each job's children
  rest jobs[] := '{}';
  freed text[] := '{}'; -- the keys of the removed rows, which a later job of the tree may take
  has_new_work boolean; -- a once-only job has got its key; otherwise the tree may be a repeated insert
BEGIN
  id := job.id;
  outcome := 'inserted';
  keyed := ARRAY(SELECT j FROM unnest(batch) AS j WHERE j.dedup_key IS NOT NULL);
  IF cardinality(keyed) = 0 THEN
    PERFORM _insert_rows(batch);
    RETURN;
  END IF;
  IF job.dedup_key IS NOT NULL THEN
    earlier := (_holder(job.dedup_key)).id;
  END IF;
  taken := _insert_rows(keyed);
  held := ARRAY(
    SELECT bool_or(u.has_key) AND count(*) = 1
    FROM (SELECT j.id, j.dedup_key IS NOT NULL FROM unnest(batch) AS j UNION ALL SELECT unnest(taken), false) AS u(id, has_key)
    GROUP BY u.id ORDER BY u.id);
  has_new_work := EXISTS (SELECT FROM unnest(keyed) AS j WHERE j.once_key IS NOT NULL AND j.id = ANY (taken));

  FOR i IN 1..cardinality(batch) LOOP
    job := batch[i];
    IF held[i] AND job.dedup_key = ANY (freed) AND NOT omitted[parents[i]] THEN
      held[i] := cardinality(_insert_rows(ARRAY[job])) = 0;
    END IF;
    IF i > 1 AND omitted[parents[i]] THEN
      omitted[i] := true;
      IF job.dedup_key IS NOT NULL AND NOT held[i] THEN
        DELETE FROM jobs j WHERE j.id = job.id;
        freed := array_append(freed, job.dedup_key);
      END IF;
    ELSIF held[i] AND policies[i] <> 'skip' AND job.once_key IS NOT NULL AND has_new_work
      AND NOT EXISTS (SELECT FROM jobs j WHERE j.dedup_key = job.dedup_key COLLATE "C" AND j.once_key IS NULL)
    THEN -- the check at its start knows the work by that key anyway
      job.dedup_key := NULL;
      job.dedup_ms := NULL;
      batch[i] := job;
    ELSIF held[i] AND policies[i] <> 'skip' THEN
      holder := (_holder(job.dedup_key)).id;
      path := _path(parents, ordinals, i, 'dedup_key');
      RAISE unique_violation USING COLUMN = path, CONSTRAINT = 'jobs_dedup',
        MESSAGE = format('%s: %s is held by %s', path, _quote(job.dedup_key), coalesce(
          (SELECT 'completed job ' || h.job_id || ' until its period ends' FROM completed_holders(ARRAY[job.dedup_key]) h),
          'live job ' || holder, 'a job that has just ended')),
        HINT = 'The tree was not inserted. Wait for that job, use another key, or set on_duplicate to skip.';
    ELSIF held[i] AND i = 1 THEN
      omitted[i] := true;
      id := coalesce((_holder(job.dedup_key)).id, earlier);
      outcome := 'duplicate';
      IF id IS NULL THEN -- taking the key now would be out of order
        RAISE serialization_failure USING MESSAGE = 'a dedup key was taken and released during the insert; insert again';
      END IF;
    ELSIF held[i] THEN
      omitted[i] := true;
      skipped[parents[i]] := skipped[parents[i]] + 1;
    END IF;
  END LOOP;

  FOR i IN 1..cardinality(batch) LOOP
    CONTINUE WHEN omitted[i];
    job := batch[i];
    job.pending := job.pending - skipped[i];
    IF job.dedup_key IS NULL THEN
      rest := array_append(rest, job);
    ELSIF skipped[i] > 0 THEN
      UPDATE jobs j SET pending = job.pending,
        state = CASE WHEN job.pending > 0 OR NOT j.sealed THEN 'waiting' WHEN j.run_at > now() THEN 'scheduled' ELSE 'ready' END
      WHERE j.id = job.id;
    END IF;
  END LOOP;
  PERFORM _insert_rows(rest);
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._wake(schema_name text, queue text) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  name bytea := convert_to(schema_name, 'UTF8');
BEGIN
  PERFORM pg_notify(
    CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
    CASE WHEN strpos(queue, E'\t') > 0 THEN queue || E'\t' ELSE queue END);
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_rows FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._holder FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._replace FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_one FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._path FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_many FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._wake FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._split_document(
  document text, OUT parents integer[], OUT ordinals integer[], OUT counts integer[], OUT levels integer[], OUT lines integer[],
  OUT objects text[]
) LANGUAGE plpgsql AS
$$$$ DECLARE
  piece text; -- has at most one opening bracket, at its start, and one closing bracket, at its end
  previous text;
  parts text[];
  owners integer[]; -- the job of each part
  job integer := 0;
  total integer := 0;
  line integer := 1;
  listing boolean := true; -- between the children of job, or outside the root
  nested integer := 0; -- open brackets in the value of one of job's fields
BEGIN
  FOR piece IN
    SELECT p FROM string_to_table(
      replace(replace(replace(replace(_mask(document), '{', E'\007{'), '[', E'\007['), '}', E'}\007'), ']', E']\007'), E'\007') AS p
    WHERE p <> ''
  LOOP
    IF listing AND starts_with(piece, '{') THEN
      total := total + 1;
      parents[total] := job;
      ordinals[total] := coalesce(counts[job], 0);
      counts[total] := 0;
      levels[total] := coalesce(levels[job] + 1, 0);
      lines[total] := line;
      IF job > 0 THEN
        counts[job] := counts[job] + 1;
      END IF;
      job := total;
      listing := false;
      IF total > 1000000 THEN
        PERFORM _refuse(_path(parents, ordinals, job, ''), 'the document has more than 1000000 jobs');
      END IF;
    ELSIF NOT listing AND left(piece, 1) IN ('{', '[') THEN
      IF nested = 0 AND starts_with(piece, '[')
        AND previous ~ '"(c|\\u0063)(h|\\u0068)(i|\\u0069)(l|\\u006[cC])(d|\\u0064)(r|\\u0072)(e|\\u0065)(n|\\u006[eE])"\n*:\n*$$'
      THEN
        parts := array_append(parts, '[]');
        owners := array_append(owners, job);
        piece := substr(piece, 2);
        listing := true;
      ELSE
        nested := nested + 1;
      END IF;
    END IF;
    IF 2 * levels[job] + 1 + nested + listing::integer > 10000 THEN
      PERFORM _refuse('', 'the document is nested deeper than 10000 levels of JSON');
    END IF;
    line := line + octet_length(piece) - octet_length(replace(piece, E'\n', ''));

    IF NOT listing THEN
      parts := array_append(parts, piece);
      owners := array_append(owners, job);
      previous := piece;
      CONTINUE WHEN right(piece, 1) NOT IN ('}', ']');
      IF nested > 0 THEN
        nested := nested - 1;
      ELSE
        job := parents[job];
        listing := true;
      END IF;
    ELSIF btrim(piece, E',\n') = ']' THEN
      listing := false;
    ELSIF btrim(piece, E',\n') <> '' THEN
      PERFORM _refuse(_path(parents, ordinals, job, 'children[' || counts[job] || ']'), 'expected an object with a kind');
    END IF;
  END LOOP;
  objects := ARRAY(
    SELECT _unmask(string_agg(p.part, '' ORDER BY p.n)) FROM unnest(owners, parts) WITH ORDINALITY AS p(owner, part, n)
    GROUP BY p.owner ORDER BY p.owner);
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_document(
  document text, schema_name text, notify boolean, OUT id bigint, OUT outcome text
) LANGUAGE plpgsql SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  parents integer[];
  ordinals integer[];
  counts integer[];
  levels integer[];
  lines integer[];
  objects text[];
  current integer; -- the job that an error is about
  parsed record;
  job jobs;
  root jobs;
  batch jobs[];
  ids bigint[];
  policies text[];
  inherited jsonb[];
  clash record;
  field text;
  written record;
  has_once_rows boolean := false;
  blocked boolean := false;
  checked record;
BEGIN
  PERFORM document::json;
  SELECT * INTO parents, ordinals, counts, levels, lines, objects FROM _split_document(document);
  BEGIN -- writes nothing, so its subtransaction gets no transaction id
    FOR i IN 1..cardinality(objects) LOOP
      current := i;
      parsed := _read_job(objects[i], i > 1, counts[i], coalesce(inherited[parents[i]], '{}'));
      inherited[i] := parsed.inherited;
      blocked := blocked OR parsed.inherited ? 'coppice.after';
      policies[i] := parsed.on_duplicate;
      job := parsed.job;
      has_once_rows := has_once_rows OR (i > 1 AND job.once_ms = 0) IS TRUE;
      job.id := nextval('job_ids');
      ids[i] := job.id;
      IF i = 1 THEN
        root := job;
      END IF;
      job.root_id := root.id;
      job.parent_id := ids[parents[i]];
      IF root.tree_limit IS NOT NULL THEN
        job.tree_limit := root.tree_limit;
        job.tree_level := levels[i];
        job.limit_key := coalesce(job.limit_key, ' '); -- jobsql.TreeOnlyKey
      END IF;
      batch[i] := job;
    END LOOP;
    IF cardinality(batch) > 1 THEN
      SELECT * INTO clash FROM (
        SELECT 'key' AS field, j.child_key AS key, j.ordinality::integer AS n,
          min(j.ordinality::integer) OVER (PARTITION BY j.parent_id, j.child_key) AS first
        FROM unnest(batch) WITH ORDINALITY AS j WHERE j.child_key IS NOT NULL
        UNION ALL
        SELECT 'dedup_key', d.dedup_key, d.n, d.first FROM (
          SELECT j.dedup_key, j.once_key, j.ordinality::integer AS n, min(j.ordinality::integer) OVER (PARTITION BY j.dedup_key) AS first
          FROM unnest(batch) WITH ORDINALITY AS j WHERE j.dedup_key IS NOT NULL
        ) AS d WHERE policies[d.n] IS DISTINCT FROM 'skip' AND num_nulls(d.once_key, (batch[d.first]).once_key) > 0
      ) AS k WHERE k.n > k.first ORDER BY k.field <> 'key', k.n LIMIT 1;
      IF FOUND THEN
        current := clash.n;
        PERFORM _refuse(clash.field, format('%s is the key of %s too; %s', _quote(clash.key),
          coalesce(nullif(_path(parents, ordinals, clash.first, ''), ''), 'the root'),
          CASE clash.field WHEN 'key' THEN 'keys are unique under a parent' ELSE 'only one live job holds a key' END));
      END IF;
    END IF;
    IF blocked THEN
      checked := _check_dependencies(batch, parents, policies);
      batch := checked.batch;
      current := checked.current;
      IF checked.problem IS NOT NULL THEN
        PERFORM _refuse('after', checked.problem);
      END IF;
    END IF;
    IF has_once_rows THEN -- as Plan.checkOnceRows
      SELECT * INTO clash FROM (
        SELECT r.n, min(r.n) OVER (PARTITION BY coalesce(r.step_key, r.step_kind), r.kind, r.args::jsonb::text) AS first FROM (
          SELECT b.*, first_value(b.child_key) OVER branch AS step_key, first_value(b.kind) OVER branch AS step_kind FROM (
            SELECT j.ordinality::integer AS n, j.kind, j.args, j.child_key, j.once_ms,
              max(j.ordinality) FILTER (WHERE j.parent_id = j.root_id) OVER (ORDER BY j.ordinality) AS step
            FROM unnest(batch) WITH ORDINALITY AS j
          ) AS b WINDOW branch AS (PARTITION BY b.step ORDER BY b.n)
        ) AS r WHERE r.once_ms = 0 AND (r.n > r.step OR r.child_key IS NULL)
      ) AS k WHERE k.n > k.first ORDER BY k.n LIMIT 1;
      IF FOUND THEN
        current := clash.n;
        PERFORM _refuse('once', format('it has the kind and args of %s, so only one of them would run; remove one, or add an ID that tells them apart',
          _path(parents, ordinals, clash.first, '')));
      END IF;
    END IF;
  EXCEPTION WHEN invalid_parameter_value OR untranslatable_character OR character_not_in_repertoire THEN
    GET STACKED DIAGNOSTICS field = COLUMN_NAME;
    RAISE invalid_parameter_value USING COLUMN = _path(parents, ordinals, current, field),
      MESSAGE = concat_ws(CASE field WHEN '' THEN ': ' ELSE '.' END, nullif(_path(parents, ordinals, current, ''), ''), SQLERRM)
        || CASE WHEN lines[current] > 1 THEN format(' (in the job that begins on line %s)', lines[current]) ELSE '' END;
  END;

  IF schema_name IS NULL THEN
    PERFORM _check_failure_job(batch);
    RETURN;
  ELSIF cardinality(batch) = 1 THEN
    written := _insert_one(batch[1], policies[1]);
  ELSE
    written := _insert_many(batch, array_replace(policies, NULL, 'ignore'), parents, ordinals);
  END IF;
  id := written.id;
  outcome := written.outcome;
  IF notify AND outcome <> 'duplicate' THEN
    PERFORM _wake(schema_name, q.queue) FROM (SELECT DISTINCT j.queue FROM unnest(batch) AS j) AS q;
  END IF;
END $$$$;
CREATE DOMAIN "${COPPICE_SCHEMA:-coppice}".notify_flag AS boolean;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".insert_tree(
  document anycompatible, notify "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS
$$$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(notify)::text))[1];
  written record;
  setting text;
BEGIN
  IF schema_name = '$$user' THEN
    RAISE invalid_schema_name USING MESSAGE = 'jobs cannot be inserted from SQL into a schema named $$user, which no search_path can hold';
  END IF;
  setting := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  written := _insert_document(CASE WHEN document IS NULL THEN 'null' ELSE format('%s', document) END COLLATE "C",
    schema_name, notify IS NOT FALSE);
  setting := set_config('coppice.insert_outcome', written.outcome, true);
  RETURN written.id;
  GET DIAGNOSTICS document = ROW_COUNT; -- never runs, but does not compile for a row type
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._split_document FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_document FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".insert_tree FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._interval_text(value interval) RETURNS text
LANGUAGE plpgsql STRICT AS
$$$$ BEGIN
  RETURN CASE
    WHEN NOT isfinite(value) THEN CASE WHEN value > interval '0' THEN 'none' ELSE '-infinity' END
    WHEN date_trunc('month', value) <> interval '0' THEN extract(year FROM value) * 12 + extract(month FROM value) || ' months'
    WHEN value = interval '-1 second' THEN '-1'
    ELSE trim_scale(extract(epoch FROM value)) || 's' END;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_plain(
  kind text, args text, queue text, priority integer, due timestamptz, group_key text, limit_key text, max_attempts integer,
  dedup_key text, on_duplicate text, tags text[], OUT id bigint, OUT outcome text
) LANGUAGE plpgsql AS
$$$$ DECLARE
  job jobs;
  written record;
BEGIN
  job.kind := _name('kind', kind, 128);
  job.args := _args(args);
  job.queue := _name('queue', queue, 128);
  job.priority := CASE WHEN priority IS NULL THEN 0 ELSE _between('priority', priority, -32768, 32767) END;
  job.max_attempts := CASE WHEN max_attempts IS NULL THEN 10 ELSE _between('max_attempts', max_attempts, 1, 10000) END;
  IF num_nonnulls(dedup_key, group_key, limit_key, tags) > 0 THEN
    job.dedup_key := _name('dedup_key', dedup_key, 512);
    job.group_key := _name('group', group_key, 512);
    job.limit_key := _name('limit', limit_key, 512);
    job.tags := _tags(tags);
  END IF;
  id := nextval('job_ids');
  IF dedup_key IS NULL THEN
    INSERT INTO jobs (id, root_id, state, run_at, kind, args, queue, priority, max_attempts, group_key, limit_key, tags)
    VALUES (id, id, CASE WHEN due > now() THEN 'scheduled' ELSE 'ready' END, due, job.kind, job.args, job.queue, job.priority,
      job.max_attempts, job.group_key, job.limit_key, job.tags);
    outcome := 'inserted';
    RETURN;
  END IF;
  job.id := id;
  job.root_id := id;
  job.run_at := due;
  job.pending := 0;
  job.round := 0;
  job.on_dead := 'wait';
  job.on_lost := 'retry';
  job.tolerate_count := 0;
  job.tolerate_ratio := 0;
  written := _insert_one(job, on_duplicate);
  id := written.id;
  outcome := written.outcome;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_single(document text) RETURNS record
LANGUAGE plpgsql AS
$$$$ DECLARE
  parsed record := _read_job(document, false, 0, '{}');
  job jobs := parsed.job;
BEGIN
  job.id := nextval('job_ids');
  job.root_id := job.id;
  IF job.tree_limit IS NOT NULL THEN
    job.tree_level := 0;
    job.limit_key := coalesce(job.limit_key, ' '); -- jobsql.TreeOnlyKey
  END IF;
  RETURN _insert_one(job, parsed.on_duplicate);
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".insert_job(
  kind text, args anycompatible DEFAULT NULL, queue text DEFAULT NULL, priority integer DEFAULT NULL,
  delay interval DEFAULT NULL, run_at timestamptz DEFAULT NULL, "group" text DEFAULT NULL, "limit" text DEFAULT NULL,
  max_running integer DEFAULT NULL, max_attempts integer DEFAULT NULL, timeout interval DEFAULT NULL, max_age interval DEFAULT NULL,
  backoff jsonb DEFAULT NULL, on_lost text DEFAULT NULL, dedup_key text DEFAULT NULL, on_duplicate text DEFAULT NULL,
  on_dead text DEFAULT NULL, tolerate integer DEFAULT NULL, tolerate_ratio double precision DEFAULT NULL,
  deadline interval DEFAULT NULL, open interval DEFAULT NULL, subject text DEFAULT NULL, origin text DEFAULT NULL,
  wait_for jsonb DEFAULT NULL, expect text[] DEFAULT NULL, tags text[] DEFAULT NULL, meta anycompatible DEFAULT NULL,
  keep_for interval DEFAULT NULL, options jsonb DEFAULT NULL, notify "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS
$$$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(notify)::text))[1];
  args_json json := CASE WHEN args IS NOT NULL THEN format('%s', args)::json END;
  document text COLLATE "C";
  written record;
  setting text;
BEGIN
  IF schema_name = '$$user' THEN
    RAISE invalid_schema_name USING MESSAGE = 'jobs cannot be inserted from SQL into a schema named $$user, which no search_path can hold';
  END IF;
  setting := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns

  IF num_nonnulls(max_running, timeout, max_age, backoff, on_lost, on_dead, tolerate, tolerate_ratio, deadline, open, subject, origin,
      wait_for, expect, meta, keep_for, options) = 0
    AND kind COLLATE "C" <> 'coppice.signal'
    AND (on_duplicate IS NULL OR dedup_key IS NOT NULL AND on_duplicate COLLATE "C" IN ('ignore', 'replace', 'skip'))
    AND (delay IS NULL OR run_at IS NULL AND delay BETWEEN '0' AND '3650 days' AND date_trunc('month', delay) = '0')
    AND (run_at IS NULL OR run_at > '0001-01-01 00:00Z' AND run_at < '10000-01-01 00:00Z')
  THEN
    written := _insert_plain(kind COLLATE "C", coalesce(args_json::text, '{}'), coalesce(queue, 'default'), priority,
      greatest(run_at, statement_timestamp() + nullif(ceil(extract(epoch FROM delay) * 1000), 0) * interval '1 millisecond', now()),
      "group", "limit", max_attempts, dedup_key, on_duplicate, tags);
  ELSE
    document := json_strip_nulls(json_build_object('kind', kind, 'queue', queue, 'priority', priority, 'delay', _interval_text(delay),
      'run_at', run_at AT TIME ZONE 'UTC', 'group', "group", 'limit', "limit", 'max_running', max_running, 'max_attempts', max_attempts,
      'timeout', _interval_text(timeout), 'max_age', _interval_text(max_age), 'backoff', backoff, 'on_lost', on_lost,
      'dedup_key', dedup_key, 'on_duplicate', on_duplicate, 'on_dead', on_dead, 'tolerate', tolerate, 'tolerate_ratio', tolerate_ratio,
      'deadline', _interval_text(deadline), 'open', _interval_text(open), 'subject', subject, 'origin', origin, 'wait_for', wait_for,
      'expect', expect, 'tags', tags, 'keep_for', _interval_text(keep_for)));
    -- The rest is added as text, which keeps its nulls and escapes.
    document := '{' || concat_ws(',', nullif(substr(left(document, -1), 2), ''), '"args":' || args_json::text,
      CASE WHEN meta IS NOT NULL THEN '"meta":' || format('%s', meta)::json::text END,
      nullif(substr(left(options::text, -1), 2), '')) || '}';
    IF options IS NULL THEN -- one job, so there is nothing to split
      written := _insert_single(document);
    ELSIF jsonb_typeof(options) <> 'object' THEN
      PERFORM _refuse('options', 'expected an object');
    ELSE
      written := _insert_document(document, schema_name, notify IS NOT FALSE);
    END IF;
  END IF;
  IF options IS NULL AND notify IS NOT FALSE AND written.outcome <> 'duplicate' THEN
    setting := _wake(schema_name, coalesce(queue, 'default') COLLATE "C");
  END IF;
  setting := set_config('coppice.insert_outcome', written.outcome, true);
  RETURN written.id;
  GET DIAGNOSTICS args = ROW_COUNT, meta = ROW_COUNT; -- never runs, but does not compile for a row type
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._interval_text FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_plain FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._insert_single FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".insert_job FROM PUBLIC;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN owner text, ADD COLUMN claim_cursor text, ADD COLUMN claim_queue text,
  ADD COLUMN claim_ids bigint[], ADD COLUMN claim_seqs bigint[], ADD COLUMN claim_at timestamptz;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulk_outcomes
  ADD COLUMN awaiting    bigint NOT NULL DEFAULT 0,
  ADD COLUMN signals     text   NOT NULL DEFAULT '',
  ADD COLUMN awaiting_at timestamptz;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".retentions (
  keep     interval NOT NULL,
  declared interval,
  name     text COLLATE "C" NOT NULL,
  CONSTRAINT retentions_pkey PRIMARY KEY (name),
  CONSTRAINT retentions_keep CHECK (keep >= interval '0')
);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".schedule_waits (
  root_id  bigint NOT NULL,
  schedule text COLLATE "C" NOT NULL,
  CONSTRAINT schedule_waits_pkey PRIMARY KEY (schedule, root_id)
);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained() RETURNS trigger LANGUAGE plpgsql AS $$$$
DECLARE
  retained boolean;
BEGIN
  EXECUTE format('SELECT keep = interval ''0'' OR ($$1).%I >= now() - keep FROM %I.retentions WHERE name = $$2', TG_ARGV[1], TG_TABLE_SCHEMA)
  INTO retained USING OLD, TG_ARGV[0];
  IF retained THEN
    RETURN NULL;
  END IF;
  RETURN OLD;
END $$$$;
CREATE TRIGGER keep_retained BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".bulks FOR EACH ROW
  WHEN (current_query() LIKE 'WITH old AS MATERIALIZED%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained('audit', 'finished_at');
CREATE TRIGGER keep_retained BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".job_bulks FOR EACH ROW
  WHEN (current_query() LIKE 'WITH old AS MATERIALIZED%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained('audit', 'finished_at');
CREATE TRIGGER keep_retained BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".job_errors FOR EACH ROW
  WHEN (current_query() LIKE 'WITH seen AS MATERIALIZED%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained('errors', 'at');
CREATE TRIGGER keep_retained BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".audit FOR EACH ROW
  WHEN (current_query() LIKE 'WITH old AS MATERIALIZED%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_retained('audit', 'at');
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".passes ADD stores_retention boolean NOT NULL DEFAULT false;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$$$ DECLARE
  gone text := 'SELECT $$1, $$2, $$3'; -- a query for the parent, whether the child is a signal step, and what became of it
  parent bigint;
  step boolean := false;
  child text;
  sample bigint;
  restored boolean;
  optional boolean;
BEGIN
  CASE TG_ARGV[0]
  WHEN 'step' THEN
    parent := NEW.parent_id;
    step := NEW.kind = 'coppice.signal';
    child := format('job %s (%s), which was cancelled', NEW.id, NEW.kind);
  WHEN 'chain' THEN
    EXECUTE format($$q$$SELECT sealed AND cancelled = 1 AND pending + completed + removed + dead = 0 FROM %1$$I.jobs WHERE id = $$1
      UNION ALL SELECT sealed AND cancelled = 1 AND pending + completed + removed + dead = 0 FROM %1$$I.dead_jobs WHERE id = $$1$$q$$,
      TG_TABLE_SCHEMA) INTO step USING OLD.parent_id;
    IF step IS NOT TRUE THEN
      RETURN NULL;
    END IF;
    parent := OLD.parent_id;
    child := format('job %s (%s), which was cancelled for a missing signal', OLD.id, OLD.kind);
  WHEN 'counted' THEN
    IF strpos(coalesce(NEW.meta::text, ''), 'coppice.on_missing') = 0 OR NEW.closing = 'cancelled' THEN
      RETURN NULL;
    END IF;
    IF OLD.parent_id IS NULL AND OLD.tolerate_count > 0 AND NEW.cancelled > OLD.cancelled THEN -- see follow_optional_steps
      EXECUTE format('SELECT cancelled = 0 FROM %I.%I WHERE id = $$1', TG_TABLE_SCHEMA, TG_TABLE_NAME) INTO optional USING NEW.id;
    END IF;
    IF optional THEN
      RETURN NULL;
    END IF;
    parent := NEW.id;
    IF NEW.closing IS NULL AND NEW.closing_why IS NOT NULL THEN -- the statement has named the child
      child := NEW.closing_why;
    ELSE
      EXECUTE format($$q$$SELECT 'job ' || id || ' (' || kind || ')' FROM %I.history
        WHERE root_id = $$1 AND parent_id = $$2 AND state = 'cancelled' LIMIT 1$$q$$, TG_TABLE_SCHEMA) INTO child USING NEW.root_id, NEW.id;
    END IF;
    child := coalesce(child || ', which was cancelled', 'a child that left without completing');
  WHEN 'dead' THEN
    SELECT id INTO sample FROM changed WHERE parent_id IS NOT NULL OR cancelled + removed > 0 LIMIT 1;
    IF NOT FOUND THEN
      RETURN NULL;
    END IF;
    -- A statement restores either all of its rows or none.
    EXECUTE format('SELECT EXISTS (SELECT FROM %I.jobs WHERE id = $$1)', TG_TABLE_SCHEMA) INTO restored USING sample;
    IF NOT restored THEN
      gone := $$q$$SELECT parent_id, kind = 'coppice.signal',
        format('job %s (%s), which died (%s) and was removed from the dead-letter queue', id, kind, reason) FROM changed
        WHERE (parent_id = root_id AND strpos(meta::text, '"coppice.optional":') > 0) IS NOT TRUE$$q$$;
    ELSIF EXISTS (SELECT FROM changed WHERE cancelled + removed > 0) THEN
      gone := $$q$$SELECT id, false, CASE WHEN cancelled > 0 THEN 'a child that was cancelled' END FROM changed WHERE cancelled + removed > 0$$q$$;
    ELSE
      RETURN NULL;
    END IF;
  END CASE;

  EXECUTE format($$q$$WITH gone (parent, step, child) AS (%2$$s), decided AS MATERIALIZED (
      SELECT p.id, r.why, greatest(p.tolerate_count - u.used, 0) AS count_left,
        CASE WHEN p.tolerate_ratio = 1 THEN 1
          ELSE greatest(t.nearest - ((t.nearest / t.total)::real > p.tolerate_ratio)::integer - u.used, 0) / t.total END AS ratio_left,
        CASE WHEN k.known IS NOT NULL THEN p.meta ELSE ('{' || to_json('coppice.missing'::text)::text || ':' || to_json(r.why)::text
          || CASE WHEN g.steps > 0 THEN ',' || to_json('coppice.missing_step'::text)::text || ':"true"' ELSE '' END
          || CASE WHEN strpos(p.meta::text, ':') > 0 THEN ',' || substr(p.meta::text, strpos(p.meta::text, '{') + 1) ELSE '}' END)::json
        END AS meta
      FROM (SELECT parent, count(*) AS n, min(child) AS child, min(child) FILTER (WHERE step) AS step,
        count(*) FILTER (WHERE step) AS steps FROM gone GROUP BY parent) g
      CROSS JOIN LATERAL (
        SELECT id, root_id, parent_id, queue, meta, closing, on_dead, dead, tolerate_count, tolerate_ratio,
          pending + completed + cancelled + removed + dead AS children
        FROM %1$$I.jobs WHERE id = g.parent
        UNION ALL
        SELECT id, root_id, parent_id, queue, meta, NULL, on_dead, dead, tolerate_count, tolerate_ratio,
          pending + completed + cancelled + removed + dead
        FROM %1$$I.dead_jobs WHERE id = g.parent LIMIT 1) p
      CROSS JOIN LATERAL (SELECT CASE WHEN strpos(p.meta::text, 'coppice.missing') > 0 THEN p.meta ->> 'coppice.missing' END AS known) k
      CROSS JOIN LATERAL (SELECT CASE WHEN $$4 AND p.parent_id = p.root_id AND p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"'
          AND (p.dead + g.n <= p.tolerate_count OR ((p.dead + g.n)::float8 / greatest(p.children, 1))::real <= p.tolerate_ratio)
        THEN starts_with(p.queue, 'coppice.run-') OR starts_with(coalesce((SELECT kind FROM %1$$I.jobs WHERE id = p.root_id),
          (SELECT kind FROM %1$$I.dead_jobs WHERE id = p.root_id)), 'pipeline:') END AS tolerated OFFSET 0) f
      CROSS JOIN LATERAL (SELECT CASE WHEN f.tolerated THEN g.n ELSE g.steps END AS used) u
      CROSS JOIN LATERAL (SELECT coalesce(k.known, 'job ' || p.id || ' cannot run without ' || CASE
        WHEN f.tolerated THEN NULL
        WHEN p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"' THEN g.child
        WHEN p.on_dead <> 'proceed' AND p.dead + g.n > p.tolerate_count
          AND ((p.dead + g.n)::float8 / greatest(p.children, 1))::real > p.tolerate_ratio THEN g.step END) AS why OFFSET 0) r
      CROSS JOIN LATERAL (SELECT greatest(p.children, 1) AS total, round(p.tolerate_ratio::float8 * p.children) AS nearest) t
      WHERE (r.why IS NOT NULL OR (u.used > 0 AND p.on_dead <> 'proceed')) AND p.closing IS DISTINCT FROM 'cancelled'
    ), tolerant_dead AS (
      UPDATE %1$$I.dead_jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), tolerant_live AS (
      UPDATE %1$$I.jobs p SET tolerate_count = d.count_left, tolerate_ratio = d.ratio_left
      FROM decided d WHERE d.why IS NULL AND p.id = ANY (ARRAY[d.id])
    ), dead AS (
      UPDATE %1$$I.dead_jobs p SET meta = d.meta FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id])
    ), live AS (
      UPDATE %1$$I.jobs p SET meta = d.meta, closing = coalesce(p.closing, 'cancelled'),
        closing_why = CASE WHEN p.closing IS NULL THEN d.why ELSE p.closing_why END,
        state = CASE WHEN p.state = 'running' THEN p.state ELSE 'waiting' END, parked = false
      FROM decided d WHERE d.why IS NOT NULL AND p.id = ANY (ARRAY[d.id]) RETURNING p.root_id, p.id, p.queue, p.closing, d.why
    )
    INSERT INTO %1$$I.audit (root_id, job_id, action, queue, actor, reason)
    SELECT root_id, id, 'cancel', queue, 'coppice', why FROM live WHERE closing = 'cancelled'$$q$$, TG_TABLE_SCHEMA, gone)
  USING parent, step, child, restored IS FALSE;
  RETURN NULL;
END $$$$;
CREATE TRIGGER missing_step AFTER UPDATE OF closing_by ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.kind = 'coppice.signal' AND NEW.closing = 'cancelled' AND NEW.parent_id IS NOT NULL)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('step');
CREATE TRIGGER missing_child AFTER UPDATE OF cancelled ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.cancelled > OLD.cancelled) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('counted');
CREATE TRIGGER missing_child_of_dead AFTER UPDATE OF cancelled ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (NEW.cancelled > OLD.cancelled) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('counted');
CREATE TRIGGER missing_repaired AFTER UPDATE OF removed ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.removed > OLD.removed AND NEW.pending < OLD.pending) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('counted');
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".stall_without_producer() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$$$ BEGIN
  EXECUTE format($$q$$UPDATE %1$$I.jobs p SET stalled_at = CASE WHEN p.on_dead <> 'fail' THEN coalesce($$3, now()) END,
      closing = CASE WHEN p.on_dead = 'fail' THEN 'fail_fast' END,
      closing_why = CASE WHEN p.on_dead = 'fail' THEN 'job ' || c.id || ' died' END
    FROM (SELECT id, meta FROM %1$$I.dead_jobs WHERE root_id = $$1 AND (parent_id, id) > ($$2, 0) AND parent_id <= $$2
      ORDER BY parent_id, id LIMIT 1) c
    WHERE p.id = $$2 AND p.closing IS NULL AND strpos(c.meta::text, 'coppice.producer":') > 0$$q$$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.id, OLD.stalled_at;
  RETURN NULL;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_producer() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$$$ DECLARE
  place text;
BEGIN
  FOREACH place IN ARRAY '{jobs,dead_jobs}'::text[] LOOP
    EXECUTE format($$q$$UPDATE %1$$I.%2$$I SET meta = ('{"' || 'coppice.on_missing' || '":"cancel"'
        || CASE WHEN strpos(meta::text, ':') > 0 THEN ',' || substr(meta::text, strpos(meta::text, '{') + 1) ELSE '}' END)::json
      WHERE id = $$1 AND coalesce(meta::text, '') !~ '"coppice[.]on_missing":'
        AND NOT EXISTS (SELECT FROM %1$$I.jobs restored WHERE restored.id = $$2 AND restored.closing IS NULL)$$q$$, TG_TABLE_SCHEMA, place)
    USING OLD.parent_id, OLD.id;
  END LOOP;
  RETURN NULL;
END $$$$;
CREATE TRIGGER producer_died AFTER UPDATE OF dead ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NOT NEW.sealed AND NEW.dead NOT IN (0, OLD.dead) AND NEW.stalled_at IS NULL)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".stall_without_producer();
CREATE TRIGGER producer_cancelled AFTER UPDATE OF closing_by ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.closing = 'cancelled' AND strpos(NEW.meta::text, 'coppice.producer":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_producer();
CREATE TRIGGER producer_missing AFTER UPDATE OF closing_by ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.closing = 'cancelled' AND strpos(NEW.meta::text, 'coppice.producer":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('step');
CREATE TRIGGER producer_removed AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (strpos(OLD.meta::text, 'coppice.producer":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_producer();
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._required_kind(child bigint) RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS
$$$$ BEGIN
  RETURN (SELECT j.kind FROM jobs j WHERE j.id = child AND (
    SELECT meta FROM jobs WHERE id = j.parent_id UNION ALL SELECT meta FROM dead_jobs WHERE id = j.parent_id LIMIT 1
  )::text ~ '[{,] *"coppice[.]on_missing": *"cancel"');
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._required_kind FROM PUBLIC;
CREATE TRIGGER missing_chain AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.closing = 'cancelled' AND strpos(OLD.meta::text, 'coppice.missing_step":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('chain');
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN reads_inputs boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN waits_for text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD COLUMN waits_for text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD COLUMN waits_for text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".results ADD COLUMN outcome text COLLATE "C", ADD COLUMN used boolean;
CREATE INDEX jobs_blocked ON "${COPPICE_SCHEMA:-coppice}".jobs
  ((coalesce(parent_id, 0)), (coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C"))
  WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".child_outcome(schema_name text, parent bigint, child bigint, has_result boolean) RETURNS text
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN coalesce(CASE WHEN has_result THEN 'completed' END,
    (SELECT CASE WHEN skipped THEN 'skipped' ELSE state END FROM history WHERE id = child LIMIT 1),
    (SELECT 'completed' FROM jobs WHERE id = parent AND cancelled + removed = 0),
    (SELECT 'completed' FROM dead_jobs WHERE id = parent AND cancelled + removed = 0), 'cancelled');
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".unmet_dependents(schema_name text, parent bigint, keys text[], kinds text[], restored bigint[])
RETURNS TABLE (job bigint, job_kind text, lacks text) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  dependents jsonb; -- by the key of the dependency
BEGIN
  SELECT jsonb_object_agg(e.key, e.list) INTO dependents FROM (
    SELECT k.key, jsonb_agg(j.dependent) AS list
    FROM (SELECT jsonb_build_array(id, child_key, kind, meta ->> 'coppice.on_missing') AS dependent, meta FROM (
      SELECT id, child_key, kind, meta FROM jobs
      WHERE coalesce(parent_id, 0) = parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1
      UNION ALL SELECT id, child_key, kind, meta FROM dead_jobs WHERE id = ANY (restored)) blocked
      OFFSET 0 -- or the metadata would be parsed again for each dependency
    ) j, json_array_elements_text((meta ->> 'coppice.after')::json) AS k(key) GROUP BY k.key) e;
  RETURN QUERY WITH RECURSIVE missing (id, key, kind, cause) AS (
    SELECT NULL::bigint, m.key COLLATE "C", m.kind COLLATE "C", NULL::text COLLATE "C" FROM (
      SELECT * FROM unnest(keys, kinds)
      UNION ALL
      SELECT k.key, r.kind FROM jsonb_object_keys(dependents) AS k(key)
      CROSS JOIN LATERAL (SELECT * FROM results WHERE parent_id = parent AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) r
      WHERE coalesce(r.outcome, child_outcome(schema_name, parent, r.child_id, r.value IS NOT NULL)) = 'cancelled') m(key, kind)
    UNION
    SELECT (d ->> 0)::bigint, d ->> 1, d ->> 2, m.key FROM missing m, jsonb_array_elements(dependents -> m.key) AS d
    WHERE d ->> 3 IS DISTINCT FROM 'proceed' OR m.kind = 'coppice.signal'
  ) SELECT id, min(kind), min(cause) FROM missing WHERE id IS NOT NULL GROUP BY id;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock(schema_name text, ids bigint[], parents bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  woken text[];
  skipped bigint[];
  sender text := coalesce(current_setting('coppice.sender', true), ''); -- which wakes its own workers for the given jobs
BEGIN
  IF parents <> '{}' THEN
    WITH marked AS (
      UPDATE jobs j SET closing = 'cancelled', closing_by = NULL,
        closing_why = format('job %s cannot run without its dependency %s, which left without completing', j.id, to_json(d.lacks))
      FROM (SELECT DISTINCT u.parent FROM unnest(parents) AS u(parent) WHERE coalesce(
        (SELECT cancelled + removed > 0 AND closing IS NULL FROM jobs WHERE id = u.parent), true)) p,
        unmet_dependents(schema_name, p.parent, NULL, NULL, NULL) d
      WHERE j.id = ANY (ARRAY[d.job]) RETURNING j.root_id, j.id, j.queue, j.closing_why
    ) INSERT INTO audit (root_id, job_id, action, queue, actor, reason) SELECT root_id, id, 'cancel', queue, 'coppice', closing_why FROM marked;
  END IF;
  WHILE ids <> '{}' LOOP
    WITH decided AS MATERIALIZED (
      SELECT j.id, k.remaining, j.fanned_out, (j.meta ->> 'coppice.open_ms')::bigint AS open_ms, CASE
        WHEN k.remaining IS NOT NULL OR coalesce((SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' OR closing IS NOT NULL FROM jobs WHERE id = j.parent_id),
          (SELECT NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' FROM dead_jobs WHERE id = j.parent_id), true) THEN 'wait'
        WHEN j.fanned_out THEN 'start'
        WHEN strpos(j.meta::text, '"coppice.if":') > 0 AND j.pending + j.dead = 0 AND conditions_hold(schema_name, j.parent_id, j.meta) IS NOT TRUE
          THEN CASE WHEN NOT conditions_hold(schema_name, j.parent_id, j.meta) THEN 'skip' ELSE 'evaluate' END
        WHEN strpos(j.meta::text, '"coppice.needs":') > 0 AND j.meta ->> 'coppice.needs' IS NOT NULL AND (j.seal_by > '2210-01-01Z' OR j.waits_for IS NOT NULL)
          AND current_setting('coppice.releasing', true) IS DISTINCT FROM 'on' THEN 'wait' -- for release_needs
        WHEN (SELECT bool_or(reads_inputs IS NULL) FROM workers) AND EXISTS (SELECT FROM workers w
          WHERE w.reads_inputs IS NULL AND j.queue = ANY (w.queues) AND j.kind = ANY (w.kinds || w.finalizes)) THEN 'upgrade'
        ELSE 'start' END AS next
      FROM unnest(ids) AS u(id) CROSS JOIN LATERAL (
        SELECT *, strpos(meta::text, '"coppice.fanned_out":"' || id || '"') > 0 AS fanned_out FROM jobs WHERE id = u.id OFFSET 0) j
      LEFT JOIN LATERAL (SELECT a.key AS remaining FROM ( -- in an order that is unrelated to the one in which they end
          SELECT key FROM json_array_elements_text((j.meta ->> 'coppice.after')::json) AS a(key) ORDER BY hashtext(key) OFFSET 0) a
        WHERE CASE WHEN (SELECT true FROM results WHERE parent_id = j.parent_id AND child_key >= a.key AND child_key <= a.key
          ORDER BY child_key LIMIT 1) IS NULL THEN coalesce( -- with AND, the planner might search all three tables for every key
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 AND parent_id = root_id FROM dead_jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            (SELECT j.fanned_out OR strpos(j.meta::text, '"coppice.optional":') > 0) -- a subquery reads the metadata only once
            AND (SELECT true FROM jobs
              WHERE parent_id = j.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE END
        LIMIT 1) k ON true
      WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND closing IS NULL
    ), waiting AS (
      UPDATE jobs j SET waits_for = CASE d.next WHEN 'evaluate' THEN (j.meta ->> 'coppice.if')::json ->> 0 ELSE d.remaining END,
        age_from = CASE WHEN d.next = 'evaluate' AND j.seal_by > '2210-01-01Z' THEN statement_timestamp() ELSE j.age_from END,
        seal_by = CASE WHEN d.next IN ('upgrade', 'evaluate') THEN '2210-01-01Z' ELSE greatest(j.seal_by, '2250-01-01Z') END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next <> 'start'
    ), started AS (
      UPDATE jobs j SET waits_for = NULL, claim_seq = j.claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(j.run_at, now()),
        round = CASE WHEN d.open_ms IS NOT NULL OR j.pending + j.dead > 0 THEN j.round ELSE 0 END, sealed = coalesce(d.open_ms, 0) = 0,
        meta = CASE WHEN d.fanned_out THEN replace(j.meta::text, '"coppice.open_ms":"0",', '')::json ELSE j.meta END,
        seal_by = statement_timestamp() + nullif(d.open_ms, 0) * interval '1 millisecond',
        state = CASE WHEN d.open_ms > 0 OR j.pending > 0 OR j.on_dead <> 'proceed' AND j.dead > j.tolerate_count
            AND (j.dead::float8 / greatest(j.completed + j.cancelled + j.removed + j.dead, 1))::real > j.tolerate_ratio THEN 'waiting'
          WHEN j.run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      FROM decided d WHERE j.id = ANY (ARRAY[d.id]) AND d.next = 'start' AND (j.closing IS NULL) IS TRUE
      RETURNING j.id, j.root_id, j.parent_id, j.meta, j.pending, j.queue, j.state
    ), used AS ( -- the dependent may leave no history
      UPDATE results SET used = true WHERE ctid = ANY (ARRAY(
        SELECT (SELECT ctid FROM results WHERE parent_id = s.parent_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1)
        FROM (SELECT * FROM started j WHERE coalesce( -- after a retry, which is audited, dead_jobs_tree is slow to search
            (SELECT true FROM audit WHERE root_id = j.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = j.root_id LIMIT 1)) OFFSET 0) s,
          json_array_elements_text((s.meta ->> 'coppice.after')::json) AS a(key))) AND used IS NULL
    ) SELECT array_agg(id) FILTER (WHERE pending > 0), array_agg(DISTINCT queue) FILTER (WHERE state <> 'waiting'),
      (SELECT array_agg(id) FROM decided WHERE next = 'skip') INTO parents, woken, skipped FROM started;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as _wake, which only its owner may call
    EXIT WHEN parents IS NULL AND skipped IS NULL;
    sender := '';
    ids := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c);
    IF skipped IS NOT NULL THEN
      ids := ids || skip_steps(schema_name, skipped);
    END IF;
  END LOOP;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock_after(schema_name text, parents bigint[], keys text[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_tidscan = on SET lock_timeout = '800ms' AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  sender text := coalesce(current_setting('coppice.sender', true), '');
  ids bigint[];
  locations tid[]; -- of the steps of chains; the calling statement's snapshot keeps them from being reused
  woken text[];
BEGIN
  IF doubtful <> '{}' THEN
    doubtful := nullif(ARRAY(SELECT u.parent FROM unnest(doubtful) AS u(parent) WHERE (
      SELECT true FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 LIMIT 1)), '{}');
  END IF;
  SELECT array_agg(c.id), array_agg(c.ctid) FILTER (WHERE doubtful IS NULL AND c.has_one_dependency
    AND (SELECT bool_or(reads_inputs IS NULL) FROM workers) IS NOT TRUE
    AND (SELECT closing IS NULL AND (sealed OR seal_by < '2200-01-01Z') FROM jobs WHERE id = u.parent)
    AND coalesce((SELECT true FROM audit WHERE root_id = c.root_id LIMIT 1), (SELECT true FROM dead_jobs WHERE root_id = c.root_id LIMIT 1)) IS NULL)
  INTO ids, locations FROM unnest(parents, keys) AS u(parent, key) CROSS JOIN LATERAL (
    SELECT id, ctid, root_id, waits_for IS NULL AND strpos(meta ->> 'coppice.after', ',') = 0 AS has_one_dependency
    FROM jobs WHERE coalesce(parent_id, 0) = u.parent AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = u.key
      AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1 OFFSET 0) c;
  IF locations IS NOT NULL THEN
    WITH started AS (
      UPDATE jobs SET claim_seq = claim_seq + 1, age_from = statement_timestamp(), run_at = greatest(run_at, now()), round = 0,
        sealed = true, seal_by = NULL, state = CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
      WHERE ctid = ANY (locations) AND (NOT sealed AND closing IS NULL AND pending + dead = 0 AND strpos(meta::text, '"coppice.open_ms"') = 0
        AND strpos(meta::text, '"coppice.needs":') = 0 AND strpos(meta::text, '"coppice.if":') = 0) IS TRUE
      RETURNING id, queue
    ) SELECT ARRAY(SELECT unnest(ids) EXCEPT SELECT id FROM started), ARRAY(SELECT DISTINCT queue FROM started) INTO ids, woken;
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN sender <> '' OR strpos(queue, chr(9)) > 0 THEN queue || chr(9) || sender ELSE queue END)
    FROM unnest(woken) AS queue; -- as in unblock
  END IF;
  IF ids <> '{}' OR doubtful <> '{}' THEN
    PERFORM unblock(schema_name, ids, doubtful);
  END IF;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_dependencies() RETURNS trigger LANGUAGE plpgsql AS
$$$$ DECLARE
  ids bigint[];
  parents bigint[];
  keys text[];
BEGIN
  IF TG_TABLE_NAME = 'results' THEN
    SELECT array_agg(parent_id), array_agg(child_key),
      array_agg(DISTINCT parent_id) FILTER (WHERE value IS NULL AND coalesce(outcome, 'cancelled') = 'cancelled')
    INTO ids, keys, parents FROM changed WHERE child_key IS NOT NULL;
    IF ids IS NOT NULL AND TG_TABLE_SCHEMA <> '$$user' THEN -- which no search_path can hold
      EXECUTE format('SELECT %I.unblock_after($$1, $$2, $$3, $$4)', TG_TABLE_SCHEMA) USING TG_TABLE_SCHEMA::text, ids, keys, parents;
    END IF;
  ELSIF TG_TABLE_NAME = 'dead_jobs' THEN
    SELECT array_agg(id), array_agg(DISTINCT parent_id) INTO ids, parents FROM changed WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z';
    IF ids IS NOT NULL THEN
      EXECUTE format('SELECT %I.unblock($$1, $$2, $$3)', TG_TABLE_SCHEMA) USING TG_TABLE_SCHEMA::text, ids, parents;
    END IF;
  ELSE
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('job %s cannot be sealed: it waits for its dependencies', OLD.id);
  END IF;
  RETURN NULL;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".child_outcome TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".unmet_dependents TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".unblock_after TO PUBLIC;
CREATE TRIGGER dependent_sealed AFTER UPDATE OF sealed ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NOT OLD.sealed AND OLD.seal_by > '2200-01-01Z' AND isfinite(OLD.seal_by) AND NEW.sealed AND NEW.claim_seq = OLD.claim_seq)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_dependencies();
CREATE TRIGGER restored_dependent AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_dependencies();
CREATE TRIGGER dependency_left AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".results REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_dependencies();
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._after(keys text[]) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  keys := ARRAY(SELECT _name('after', key, 512) FROM (SELECT DISTINCT unnest(keys)) AS k(key) ORDER BY convert_to(key, 'UTF8'));
  IF cardinality(keys) > 10000 THEN
    PERFORM _refuse('after', cardinality(keys) || ' dependencies are more than 10000; give them a parent, and wait for that');
  END IF;
  RETURN CASE WHEN keys <> '{}' THEN _escape_like_go(array_to_json(keys)::text) END;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._check_dependencies(
  INOUT batch "${COPPICE_SCHEMA:-coppice}".jobs[], parents integer[], policies text[], OUT current integer, OUT problem text
) LANGUAGE plpgsql AS
$$$$ DECLARE
  by_key jsonb := (SELECT jsonb_object_agg(parents[j.ordinality] || ' ' || j.child_key, j.ordinality)
    FROM unnest(batch) WITH ORDINALITY AS j WHERE j.child_key IS NOT NULL);
  keys jsonb[]; -- of each job's dependencies
  next integer[] := array_fill(0, ARRAY[cardinality(batch)]); -- how many of them are checked
  depths integer[] := next; -- a job's position in path; -1: it is done
  path integer[];
  depth integer;
  job jobs;
  key text;
  needed integer;
  more text[];
  passed_on bigint := 0; -- as in package tree
BEGIN
  batch[1] := batch[1]; -- an assignment expands an array, whose elements are then read in constant time
  policies[1] := policies[1];
  FOR i IN 1..cardinality(batch) LOOP
    keys[i] := CASE WHEN strpos((batch[i]).meta::text, '"coppice.after"') > 0 THEN nullif((batch[i]).meta ->> 'coppice.after', '[]') END;
  END LOOP;
  FOR i IN 1..cardinality(batch) LOOP
    CONTINUE WHEN keys[i] IS NULL OR depths[i] < 0;
    current := i;
    IF (batch[parents[i]]).on_dead = 'proceed' OR (batch[parents[i]]).tolerate_count > 0 OR (batch[parents[i]]).tolerate_ratio > 0 THEN
      problem := 'its parent tolerates dead children; give an optional step a tolerant parent of its own instead';
      RETURN;
    END IF;
    path[1] := i;
    depth := 1;
    WHILE depth > 0 LOOP
      current := path[depth];
      depths[current] := depth;
      key := keys[current] ->> next[current];
      next[current] := next[current] + 1;
      needed := by_key ->> (parents[current] || ' ' || key);
      IF key IS NULL THEN
        more := '{}';
        FOR n IN 0..next[current] - 2 LOOP
          needed := by_key ->> (parents[current] || ' ' || (keys[current] ->> n));
          IF (batch[needed]).kind = 'coppice.signal' THEN
            FOR m IN 0..coalesce(jsonb_array_length(keys[needed]), 0) - 1 LOOP
              more := array_append(more, keys[needed] ->> m);
            END LOOP;
          END IF;
        END LOOP;
        IF more <> '{}' THEN
          key := _after(more || ARRAY(SELECT jsonb_array_elements_text(keys[current])));
          keys[current] := key;
          IF jsonb_array_length(keys[current]) > 100 THEN
            passed_on := passed_on + octet_length(convert_to(array_to_string(more, ''), 'UTF8'));
          END IF;
          IF passed_on > 4194304 THEN
            problem := 'signal steps pass too many dependencies on to their dependents; give those dependencies a parent, and wait for that';
          END IF;
          job := batch[current];
          job.meta := _encode_meta(job.meta::jsonb || jsonb_build_object('coppice.after', key));
          batch[current] := job;
        END IF;
        depths[current] := -1;
        depth := depth - 1;
      ELSIF needed IS NULL THEN
        problem := 'no sibling that is inserted with it has the key ' || _quote(key);
      ELSIF depths[needed] > 0 THEN
        problem := 'the dependencies form a cycle: ' || left(array_to_string(ARRAY(
          SELECT (batch[p]).child_key FROM unnest(path[depths[needed]:depth] || needed) AS p LIMIT 100), ' after '), 500);
      ELSIF policies[needed] = 'skip' THEN
        problem := _quote(key) || ' may be skipped as a duplicate, so nothing can depend on it';
      ELSIF keys[needed] IS NOT NULL AND depths[needed] = 0 THEN
        depth := depth + 1;
        path[depth] := needed;
      END IF;
      IF problem IS NOT NULL THEN
        RETURN;
      END IF;
    END LOOP;
  END LOOP;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._after FROM PUBLIC;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._check_dependencies FROM PUBLIC;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".job_logs (
  job_id     bigint      NOT NULL,
  claim_seq  bigint      NOT NULL,
  worker_id  bigint      NOT NULL,
  size       bigint      NOT NULL,
  updated_at timestamptz NOT NULL DEFAULT now(),
  attempt    integer     NOT NULL,
  round      integer     NOT NULL,
  discarded  boolean     NOT NULL,
  status     text COLLATE "C" NOT NULL,
  kind       text COLLATE "C" NOT NULL,
  log        json        NOT NULL,
  CONSTRAINT job_logs_pkey PRIMARY KEY (job_id, claim_seq)
) WITH (
  autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 5000
);
CREATE INDEX job_logs_discarded ON "${COPPICE_SCHEMA:-coppice}".job_logs (updated_at) WHERE discarded;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN keep_logs text COLLATE "C";
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".failures (
  root_id bigint      NOT NULL,
  due_at  timestamptz NOT NULL DEFAULT now() + interval '1 day',
  undoes  boolean     NOT NULL DEFAULT false,
  retried boolean     NOT NULL DEFAULT false,
  reason  text COLLATE "C" NOT NULL,
  job_id  bigint,
  error   text,
  CONSTRAINT failures_pkey PRIMARY KEY (root_id)
);
CREATE INDEX failures_due ON "${COPPICE_SCHEMA:-coppice}".failures (due_at);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._on_failure(fields jsonb, is_child boolean) RETURNS jsonb
LANGUAGE plpgsql AS
$$$$ DECLARE
  known CONSTANT text[] := '{cancelled,dead,stalled}';
  reasons text[] := _strings('on_failure_when', coalesce(fields ->> 'on_failure_when', '[]'));
  undoes text := nullif(fields ->> 'on_failure_undoes', 'false');
  document text := fields ->> 'on_failure';
  field text;
BEGIN
  IF undoes <> 'true' THEN
    PERFORM _expected('on_failure_undoes', 'true or false', undoes);
  ELSIF document IS NULL AND undoes IS NULL AND reasons = '{}' THEN
    RETURN '{}';
  ELSIF document IS NULL THEN
    PERFORM _refuse('on_failure', 'required with on_failure_when or on_failure_undoes');
  ELSIF NOT starts_with(document, '{') THEN
    PERFORM _refuse('on_failure', 'expected an object with a kind');
  END IF;
  BEGIN
    IF _job_fields(document) ? 'on_failure' THEN
      PERFORM _refuse('on_failure', 'a failure job cannot have one of its own');
    ELSIF is_child THEN
      PERFORM _refuse('', 'applies to a whole tree, and this job is a child; set it on the root');
    END IF;
    document := _unshield(document);
    PERFORM _insert_document(replace(document, chr(10), ''), NULL, false);
  EXCEPTION WHEN invalid_parameter_value THEN
    GET STACKED DIAGNOSTICS field = COLUMN_NAME;
    RAISE invalid_parameter_value USING COLUMN = concat_ws('.', 'on_failure', nullif(field, '')),
      MESSAGE = 'on_failure' || CASE field WHEN '' THEN ': ' ELSE '.' END || SQLERRM;
  END;
  PERFORM _refuse('on_failure_when', _quote(r) || ' is not one of dead, stalled, cancelled') FROM unnest(reasons) AS r WHERE r <> ALL (known);
  RETURN jsonb_strip_nulls(jsonb_build_object('', 'coppice.on_failure', 'coppice.on_failure', document, 'coppice.on_failure_undoes', undoes,
    'coppice.on_failure_when', (SELECT string_agg(r, ',') FROM unnest(known) AS r WHERE reasons = '{}' OR r = ANY (reasons))));
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._on_failure FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._check_failure_job(batch "${COPPICE_SCHEMA:-coppice}".jobs[]) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  size bigint := (SELECT sum(octet_length(j.args::text) + (SELECT coalesce(sum(octet_length(key || value)), 0) FROM json_each_text(j.meta)))
    FROM unnest(batch) AS j);
BEGIN
  IF EXISTS (SELECT FROM unnest(batch) AS j WHERE j.dedup_key IS NOT NULL) THEN
    PERFORM _refuse('', 'a failure job cannot have dedup keys, which could prevent its insert');
  ELSIF cardinality(batch) > 100 OR size > 16384 THEN
    PERFORM _refuse('', format('has %s jobs with %s bytes of args and metadata, and the limits are 100 and 16384; let it fan out',
      cardinality(batch), size));
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._check_failure_job FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._fail_tree(schema_name text, root bigint, root_meta json, how text, cause bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  reasons text[] := string_to_array(substring(root_meta::text FROM '[{,] *"coppice[.]on_failure_when": *"([a-z,]*)"'), ',');
  undo boolean := strpos(root_meta::text, '"coppice.on_failure_undoes":') > 0;
  job bigint;
BEGIN
  IF (how = ANY (reasons) OR undo AND how = 'dead' AND cause <> root AND 'stalled' = ANY (reasons)) IS NOT TRUE
    OR undo AND EXISTS (SELECT FROM reruns WHERE root_id = root AND skips_undo)
  THEN
    RETURN;
  END IF;
  -- If a tree is cancelled because its dead job was removed, it never recovered, and this is still the same failure.
  INSERT INTO failures AS f (root_id, reason, undoes) VALUES (root, how, undo) ON CONFLICT (root_id)
  DO UPDATE SET reason = how, retried = false, recovery = NULL, undoes = undo, job_id = NULL, error = NULL,
    repaired_by = NULL, kind = NULL, args = NULL, created_at = NULL
  WHERE f.retried OR f.recovery = 'completed' OR f.recovery = 'removed' AND strpos(root_meta::text, '"coppice.missing":') = 0;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  PERFORM _keep_params(root, kind, args, created_at) FROM (SELECT kind, args, created_at FROM jobs WHERE id = root
    UNION ALL SELECT kind, args, created_at FROM dead_jobs WHERE id = root LIMIT 1) r;
  BEGIN
    IF root_meta ->> '' IS NULL THEN
      RAISE 'it was given as metadata to an older release, which did not check its queues';
    END IF;
    job := (_insert_document((root_meta ->> 'coppice.on_failure') COLLATE "C", schema_name, true)).id;
    UPDATE jobs SET meta = _encode_meta(jsonb_strip_nulls(jsonb_build_object('coppice.share', root_meta ->> 'coppice.share'))
      || coalesce(meta::jsonb, '{}') || jsonb_build_object(
      'coppice.failed_tree', root::text, 'coppice.failure_reason', how, 'coppice.failed_job', cause::text))::json
    WHERE id = ANY (job || ARRAY(SELECT id FROM jobs WHERE root_id = job AND parent_id IS NOT NULL));
    UPDATE failures SET job_id = job WHERE root_id = root;
    INSERT INTO failure_jobs (job_id, root_id, undoes) VALUES (job, root, undo);
    IF undo THEN -- it may also reverse the once-only work that the tree has skipped (once_work_skipped)
      UPDATE once_work SET undo_in = root, undo_at = clock_timestamp() WHERE skipped_in = root;
    END IF;
  EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded OR plpgsql_error THEN
    UPDATE failures SET error = SQLERRM WHERE root_id = root;
    RAISE WARNING 'the failure job of tree % cannot be inserted: %', root, SQLERRM;
  END;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._fail_tree FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._stall_tree(schema_name text, parent bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  s record;
BEGIN
  SELECT p.root_id, r.meta, coalesce(substring(c.closing_why FROM '^job ([0-9]{1,18}) died$$')::bigint, c.id) AS cause INTO s
  FROM (SELECT * FROM jobs WHERE id = parent OFFSET 0) p
  CROSS JOIN LATERAL (SELECT meta, closing FROM jobs WHERE id = p.root_id OFFSET 0) r
  CROSS JOIN LATERAL (SELECT id, meta, closing_why FROM dead_jobs WHERE root_id = p.root_id AND (parent_id, id) > (p.id, 0) AND parent_id <= p.id
    ORDER BY parent_id, id LIMIT 1) c
  WHERE p.state = 'waiting' AND p.stalled_at IS NOT NULL AND p.closing IS NULL AND r.closing IS NULL
    AND r.meta::text ~ '[{,] *"coppice[.]on_failure_when": *"[a-z,]*stalled'
    AND (NOT p.sealed AND strpos(c.meta::text, 'coppice.producer":') > 0
      OR (p.sealed OR p.tolerate_ratio = 0) AND p.on_dead <> 'proceed' AND p.dead > p.tolerate_count
        AND (p.dead::float8 / greatest(p.pending + p.completed + p.cancelled + p.removed + p.dead, 1))::real > p.tolerate_ratio);
  IF NOT FOUND THEN
    RETURN;
  ELSIF strpos(s.meta::text, '"coppice.on_failure_undoes":') > 0 AND NOT EXISTS (SELECT FROM reruns WHERE root_id = s.root_id AND skips_undo) THEN
    UPDATE jobs SET closing = 'fail_fast', closing_why = 'job ' || s.cause || ' died', stalled_at = NULL WHERE id = parent;
  ELSE
    PERFORM _fail_tree(schema_name, s.root_id, s.meta, 'stalled', s.cause);
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._stall_tree FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_undone(root bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  job bigint := (SELECT CASE WHEN undoes AND NOT retried THEN job_id END FROM failures WHERE root_id = root FOR UPDATE);
BEGIN
  IF job IS NOT NULL AND (current_setting('coppice.allow_undone', true) IS DISTINCT FROM 'true'
    OR EXISTS (SELECT FROM jobs WHERE id = job) OR EXISTS (SELECT FROM dead_jobs WHERE id = job))
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('failure job %s undoes the work of tree %s; '
      'when it has ended, the tree can be retried with --allow-undone, by a release after 0.2.0', job, root);
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_undone FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
$$$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  t record;
  ended text;
BEGIN
  IF schema_name = '$$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  CASE TG_ARGV[0]
  WHEN 'died' THEN
    FOR t IN
      SELECT root_id, meta, closing_why, NULL::bigint[] AS parents FROM changed
      WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0
      UNION ALL
      SELECT c.root_id, NULL, NULL, array_agg(c.parent_id) FROM (SELECT DISTINCT root_id, parent_id FROM changed WHERE parent_id IS NOT NULL) c
      GROUP BY c.root_id HAVING strpos((SELECT meta FROM jobs WHERE id = c.root_id)::text, '"coppice.on_failure":') > 0
      ORDER BY 1
    LOOP
      IF t.parents IS NULL THEN
        PERFORM _fail_tree(schema_name, t.root_id, t.meta, 'dead',
          coalesce(substring(t.closing_why FROM '^job ([0-9]{1,18}) died$$')::bigint, t.root_id));
      ELSE
        PERFORM _stall_tree(schema_name, parent) FROM unnest(t.parents) AS parent;
      END IF;
    END LOOP;
  WHEN 'sealed' THEN
    PERFORM _stall_tree(schema_name, NEW.id);
  WHEN 'left' THEN -- a running job may complete although it is being cancelled, or cancel itself
    ended := coalesce((SELECT state FROM dead_jobs WHERE id = OLD.id), (SELECT state FROM history WHERE id = OLD.id LIMIT 1), CASE
      WHEN OLD.parent_id IS NOT NULL OR OLD.closing = 'cancelled' AND OLD.state <> 'running'
        OR (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.id) THEN 'cancelled'
      WHEN OLD.closing IS NULL AND (OLD.state = 'running' OR OLD.kind = 'coppice.signal') THEN 'completed' ELSE 'unknown' END);
    IF OLD.parent_id IS NULL AND strpos(OLD.meta::text, '"coppice.rerun_of":') > 0 THEN
      PERFORM _end_rerun(OLD.id, ended);
    END IF;
    IF OLD.parent_id IS NOT NULL THEN -- a stalled branch
      PERFORM _recover_tree(OLD.root_id, 'removed') WHERE ended = 'cancelled';
    ELSIF strpos(OLD.meta::text, '"coppice.on_failure":') = 0 THEN
      PERFORM _end_undo(OLD.id, ended = 'completed' AND OLD.cancelled + OLD.removed = 0);
    ELSIF ended = 'cancelled' THEN
      PERFORM _fail_tree(schema_name, OLD.id, OLD.meta, 'cancelled', OLD.id)
      WHERE current_setting('coppice.replacing', true) IS DISTINCT FROM OLD.id::text;
      PERFORM _keep_params(OLD.id, OLD.kind, OLD.args, OLD.created_at);
    ELSIF ended = 'completed' THEN
      PERFORM _repair_failures(OLD.id);
    END IF;
  WHEN 'recovered' THEN
    IF NEW.completed > OLD.completed THEN
      PERFORM _recover_tree(NEW.root_id, 'completed');
    ELSIF NEW.stalled_at IS NULL THEN
      PERFORM _recover_tree(NEW.root_id, 'removed');
    END IF;
  WHEN 'rerun' THEN
    PERFORM _link_rerun(NEW.root_id, NEW.job_id, NEW.detail);
  WHEN 'bulk' THEN -- the step has locked this row of the original, so the latest run is its own
    INSERT INTO rerun_outcomes (root_id, bulk_id) SELECT max(root_id), NEW.bulk_id FROM reruns WHERE original_id = NEW.original_id
    ON CONFLICT DO NOTHING;
  WHEN 'detached' THEN
    PERFORM _refuse_undone(OLD.root_id);
    INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT NEW.id, root_id, undoes FROM failure_jobs WHERE job_id = OLD.root_id;
  WHEN 'restored' THEN -- a statement restores either all of its rows or none
    IF current_setting('coppice.completing', true) = 'true' THEN
      PERFORM _end_rerun(id, 'completed') FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.rerun_of":') > 0;
      PERFORM _end_undo(id, cancelled + removed = 0)
      FROM (SELECT * FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.failed_tree":') > 0 ORDER BY id) c;
      PERFORM _repair_failures(id)
      FROM (SELECT id FROM changed WHERE parent_id IS NULL AND strpos(meta::text, '"coppice.on_failure":') > 0 ORDER BY id) c;
    END IF;
    FOR t IN
      SELECT c.root_id, f.undoes FROM (SELECT DISTINCT root_id FROM changed) c
      CROSS JOIN LATERAL (SELECT undoes FROM failures WHERE root_id = c.root_id OFFSET 0) f
      WHERE (SELECT true FROM failures ORDER BY root_id DESC LIMIT 1) AND (SELECT true FROM jobs WHERE id = (SELECT id FROM changed LIMIT 1))
      ORDER BY 1
    LOOP
      PERFORM _refuse_undone(t.root_id);
      UPDATE failures SET retried = true WHERE root_id = t.root_id;
      IF NOT t.undoes AND current_setting('coppice.whole_trees', true) = 'true' THEN -- another branch may have stalled meanwhile
        PERFORM _stall_tree(schema_name, id) FROM jobs WHERE root_id = t.root_id AND state = 'waiting' AND stalled_at IS NOT NULL;
      END IF;
    END LOOP;
    IF current_setting('coppice.states_checked', true) IS DISTINCT FROM 'true' THEN
      PERFORM _refuse_older_bulk(c.root_id, j.bulk_id)
      FROM (SELECT bulk_id FROM jobs WHERE id = (SELECT id FROM changed LIMIT 1) OFFSET 0) j
      CROSS JOIN LATERAL (SELECT DISTINCT root_id FROM changed WHERE j.bulk_id IS NOT NULL) c
      WHERE coalesce((SELECT true FROM reruns WHERE root_id = c.root_id), (SELECT true FROM failure_jobs WHERE job_id = c.root_id))
        AND coalesce((SELECT true FROM reruns ORDER BY root_id DESC LIMIT 1), (SELECT true FROM failures ORDER BY root_id DESC LIMIT 1));
    END IF;
  END CASE;
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures FROM PUBLIC;
CREATE TRIGGER failed_tree_sealed AFTER UPDATE OF sealed ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.stalled_at IS NOT NULL AND NEW.sealed AND NOT OLD.sealed) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('sealed');
CREATE TRIGGER failed_tree_died AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('died');
CREATE TRIGGER failed_tree_restored AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('restored');
CREATE TRIGGER failed_tree_detached AFTER UPDATE OF root_id ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (NEW.root_id = NEW.id AND OLD.root_id <> OLD.id) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('detached');
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs (
  LIKE "${COPPICE_SCHEMA:-coppice}".dead_jobs INCLUDING DEFAULTS,
  dismissed_at      timestamptz NOT NULL DEFAULT now(),
  parent_started_at timestamptz,
  counted_in_round  integer,
  dependents        integer NOT NULL,
  dismissed_by      text NOT NULL,
  dismissed_why     text NOT NULL,
  CONSTRAINT dismissed_jobs_pkey PRIMARY KEY (id)
);
CREATE INDEX dismissed_jobs_failed ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs (failed_at, id);
CREATE INDEX dismissed_jobs_tree ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs (root_id, parent_id);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_results (
  LIKE "${COPPICE_SCHEMA:-coppice}".results,
  CONSTRAINT dismissed_results_pkey PRIMARY KEY (parent_id, child_id)
);
CREATE TRIGGER missing_dead_child AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT WHEN (current_setting('coppice.completing', true) IS DISTINCT FROM 'true')
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".cancel_without_child('dead');
CREATE INDEX dead_jobs_rejected ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (root_id) WHERE reason = 'rejected';
CREATE INDEX dead_jobs_sample ON "${COPPICE_SCHEMA:-coppice}".dead_jobs
  (hashtextextended(fingerprint || ' ' || queue || ' ' || reason || ' ' || kind, 0), hashint8(id))
  WHERE hashint8(id) < -1879048192;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_archive() RETURNS trigger LANGUAGE plpgsql AS $$$$
DECLARE
  required boolean;
BEGIN
  IF TG_OP = 'DELETE' THEN
    RETURN NULL;
  END IF;
  EXECUTE format('SELECT archive FROM %I.queues WHERE name = $$1', TG_TABLE_SCHEMA) INTO required USING NEW.queue;
  IF required THEN
    RAISE EXCEPTION 'queue "%" requires archiving, so only a reaper with an archive purges it', NEW.queue USING ERRCODE = '25000';
  END IF;
  PERFORM set_config('coppice.may_purge', NEW.queue, true);
  RETURN NEW;
END $$$$;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN archive boolean;
CREATE TRIGGER require_archive BEFORE INSERT ON "${COPPICE_SCHEMA:-coppice}".audit FOR EACH ROW
  WHEN (NEW.action = 'purge' AND NEW.queue IS DISTINCT FROM current_setting('coppice.may_purge', true))
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_archive();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers
  ADD COLUMN reserved_id bigint, ADD COLUMN reserved_seq bigint, ADD COLUMN reserved_at timestamptz, ADD COLUMN lost_jobs integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN max_suspects integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD COLUMN max_suspects integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD COLUMN max_suspects integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulks ADD COLUMN withheld_tokens double precision NOT NULL DEFAULT 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks ADD COLUMN withheld_tokens double precision NOT NULL DEFAULT 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN archive_after interval;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".set_archive_after() RETURNS trigger LANGUAGE plpgsql AS $$$$
DECLARE
  never constant interval := '36500 days';
  keep interval := CASE WHEN NEW.dead_retention = never THEN coalesce(NEW.archive_after, never) ELSE NEW.dead_retention END;
BEGIN
  NEW.archive_after := CASE WHEN NEW.archive THEN keep END;
  NEW.dead_retention := CASE WHEN NEW.archive_after IS NULL THEN keep ELSE never END;
  RETURN NEW;
END $$$$;
CREATE TRIGGER set_archive_after BEFORE INSERT OR UPDATE OF archive, dead_retention ON "${COPPICE_SCHEMA:-coppice}".queues FOR EACH ROW
  WHEN (NEW.archive OR NEW.archive_after IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".set_archive_after();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN fair boolean NOT NULL DEFAULT false;
CREATE TRIGGER keep_settings BEFORE DELETE ON "${COPPICE_SCHEMA:-coppice}".queues FOR EACH ROW
  WHEN ((OLD.archive OR OLD.fair OR OLD.keep_logs IS NOT NULL) AND current_query() LIKE '%dead_floor IS NULL%')
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_archive();
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".completions (
  job_id    bigint  NOT NULL,
  claim_seq bigint  NOT NULL,
  worker_id bigint  NOT NULL,
  parent_id bigint,
  deferred  boolean NOT NULL,
  keep      boolean,
  result    json,
  wake_ups  jsonb,
  CONSTRAINT completions_pkey PRIMARY KEY (job_id, claim_seq)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_truncate = false
);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".write_completion() RETURNS trigger LANGUAGE plpgsql
  SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on
  SET enable_nestloop = on SET enable_hashjoin = off SET enable_mergejoin = off SET enable_sort = off
  SET max_parallel_workers_per_gather = 0 SET array_nulls = on SET timezone = 'UTC' SET datestyle = 'ISO, MDY' AS
$$$$ DECLARE
  callers_path text := current_setting('search_path');
  own_path text := set_config('search_path', concat_ws(', ', 'pg_catalog', quote_ident(TG_TABLE_SCHEMA), 'pg_temp', nullif(callers_path, '')), true);
  path text;
  callers_role text := current_setting('role');
  -- A write finds its tables when it is opened, and runs when it is read, so the user's triggers see the caller's path.
  change refcursor;
  job record;
  parent record;
  finalizer record;
  woken text[];
  wakes jsonb := '{}';
BEGIN
  IF NEW.role <> callers_role THEN
    PERFORM set_config('role', NEW.role, true);
  END IF;
  IF TG_WHEN = 'BEFORE' AND NEW.parent_id IS NOT NULL THEN
    PERFORM pg_advisory_xact_lock(TG_RELID::integer, NEW.job_id::bit(32)::integer); -- waits for another completion of the job
  END IF;
  -- At other isolation levels, the caller expects a serialization failure now. It may also reuse a dedup key before the commit.
  -- If the deferred trigger did not fire, the caller's writes would commit without the job. The rescue lock keeps the fence valid.
  IF TG_WHEN = 'BEFORE' AND NEW.parent_id IS NOT NULL AND current_setting('transaction_isolation') LIKE 'read %'
    AND current_setting('session_replication_role') <> 'replica'
    AND pg_try_advisory_xact_lock_shared('jobs'::regclass::integer, ((NEW.worker_id << 8) | (NEW.job_id & 255))::bit(32)::integer) THEN
    SELECT claim_seq = NEW.claim_seq AND worker_id = NEW.worker_id AND dedup_key IS NULL
      AND round = 0 -- a restore below a finalizer would end its claim
      AND EXISTS (SELECT FROM pg_trigger WHERE tgrelid = TG_RELID AND tgname = 'write_completion_at_commit' AND tgenabled IN ('O', 'A'))
    INTO NEW.deferred FROM jobs WHERE id = NEW.job_id;
    IF NEW.deferred THEN
      NEW.role := callers_role;
      path := set_config('search_path', callers_path, true);
      RETURN NEW;
    END IF;
  ELSIF TG_WHEN = 'AFTER' THEN
    OPEN change FOR DELETE FROM completions WHERE job_id = NEW.job_id AND claim_seq = NEW.claim_seq RETURNING 1;
    path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
  END IF;

  IF NEW.parent_id IS NOT NULL THEN
    -- Each commit would wake all who wait for the row, so they queue for an advisory lock. Whoever has the row must not.
    PERFORM FROM jobs WHERE id = NEW.parent_id FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN
      PERFORM pg_advisory_xact_lock(TG_RELID::integer, id::bit(32)::integer) FROM jobs WHERE id = NEW.parent_id;
      PERFORM FROM jobs WHERE id = NEW.parent_id FOR UPDATE;
    END IF;
    IF NOT FOUND THEN
      PERFORM FROM jobs WHERE id = NEW.job_id FOR UPDATE;
      PERFORM FROM dead_jobs WHERE id = NEW.parent_id FOR UPDATE;
    END IF;
  END IF;

  OPEN change FOR WITH removed AS (
    DELETE FROM jobs WHERE id = NEW.job_id AND claim_seq = NEW.claim_seq AND worker_id + 0 = NEW.worker_id RETURNING *
  ), archived AS (
    INSERT INTO history (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
      deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
      pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
      tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, held,
      hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
      once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, app_version,
      tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, dedup_key, state, result, finished_at)
    SELECT id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
      deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
      pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
      tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, held,
      hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, nullif(effect, 'coppice.once'), tags,
      CASE WHEN strpos(meta::text, '"coppice.early.') > 0
        THEN regexp_replace(meta::text, E'(?<=[{,])("coppice[.]early[.](?:[^"\\\\]|\\\\.)*"):"(?:[^"\\\\]|\\\\.)*",', '', 'g')::json ELSE meta END,
      once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, NEW.app_version,
      tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, dedup_key, 'completed', NEW.result, statement_timestamp()
    FROM removed WHERE NEW.keep
  ) SELECT id, root_id, parent_id, round, parent_round, queue, kind, child_key, group_key, limit_key, tree_limit, followed, awaited FROM removed;
  path := set_config('search_path', callers_path, true); FETCH change INTO job; CLOSE change; path := set_config('search_path', own_path, true);
  IF NOT FOUND THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('coppice: the claim was lost, so job %s is not completed', NEW.job_id);
  END IF;
  IF job.round > 0 THEN
    OPEN change FOR DELETE FROM results WHERE parent_id = job.id RETURNING 1;
    path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
  END IF;
  IF job.followed OR job.limit_key IS NOT NULL THEN
    OPEN change FOR INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
    VALUES (job.queue, ARRAY[job.group_key], ARRAY[job.limit_key], CASE WHEN job.tree_limit IS NOT NULL THEN ARRAY[job.root_id] END) RETURNING 1;
    path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
  END IF;
  IF job.awaited THEN
    wakes := jsonb_build_object('awaited', ARRAY[job.id]);
  END IF;

  IF job.parent_id IS NOT NULL THEN
    IF job.child_key IS NOT NULL THEN
      SELECT array_agg(DISTINCT queue) INTO woken FROM (
        SELECT queue FROM jobs WHERE coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = job.child_key
          AND (NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z') AND num_nulls(closing) = 1
          AND coalesce(parent_id, 0) = job.parent_id OFFSET 0) d;
    END IF;
    OPEN change FOR UPDATE jobs SET pending = pending - 1, completed = completed + 1 WHERE id = job.parent_id RETURNING pending, closing;
    path := set_config('search_path', callers_path, true); FETCH change INTO parent; CLOSE change; path := set_config('search_path', own_path, true);
    IF NOT FOUND THEN
      OPEN change FOR UPDATE dead_jobs SET pending = pending - 1, completed = completed + 1 WHERE id = job.parent_id RETURNING 1;
      path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
    ELSIF parent.pending = 0 AND parent.closing IS NOT NULL THEN
      wakes := wakes || jsonb_build_object('terminating', ARRAY[job.root_id]);
    ELSIF parent.pending = 0 THEN
      OPEN change FOR UPDATE jobs SET state = CASE WHEN run_at > statement_timestamp() THEN 'scheduled' ELSE 'ready' END
      WHERE id = job.parent_id AND state || '' = 'waiting' AND sealed AND (dead = 0 OR on_dead = 'proceed' OR dead <= tolerate_count
        OR (dead::float8 / greatest(completed + cancelled + removed + dead, 1))::real <= tolerate_ratio)
      RETURNING id, state, queue, priority, run_at;
      path := set_config('search_path', callers_path, true); FETCH change INTO finalizer; CLOSE change; path := set_config('search_path', own_path, true);
      IF FOUND THEN
        woken := woken || finalizer.queue;
      END IF;
      IF finalizer.state = 'ready' THEN
        wakes := wakes || jsonb_build_object('ready', ARRAY[finalizer.id], 'queues', ARRAY[finalizer.queue],
          'priorities', ARRAY[finalizer.priority], 'times', ARRAY[finalizer.run_at]);
      END IF;
    END IF;
    IF NEW.result IS NOT NULL OR job.child_key IS NOT NULL THEN
      OPEN change FOR INSERT INTO results (parent_id, child_id, round, kind, child_key, value, outcome)
      VALUES (job.parent_id, job.id, coalesce(job.parent_round, 1), job.kind, job.child_key, NEW.result,
        CASE WHEN job.child_key IS NOT NULL THEN 'completed' END) RETURNING 1;
      path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
    END IF;
  END IF;

  IF wakes <> '{}' OR woken IS NOT NULL THEN
    OPEN change FOR INSERT INTO completions (job_id, claim_seq, worker_id, deferred, wake_ups)
    VALUES (NEW.job_id, NEW.claim_seq, NEW.worker_id, false, wakes || jsonb_build_object('woken', woken)) RETURNING 1;
    path := set_config('search_path', callers_path, true); MOVE change; CLOSE change; path := set_config('search_path', own_path, true);
  END IF;
  IF NEW.role <> callers_role THEN
    PERFORM set_config('role', callers_role, true);
  END IF;
  path := set_config('search_path', callers_path, true);
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".write_completion FROM PUBLIC;
CREATE TRIGGER write_completion BEFORE INSERT ON "${COPPICE_SCHEMA:-coppice}".completions FOR EACH ROW
  WHEN (NEW.deferred IS NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".write_completion();
CREATE CONSTRAINT TRIGGER write_completion_at_commit AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".completions INITIALLY DEFERRED FOR EACH ROW
  WHEN (NEW.deferred) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".write_completion();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".completions ENABLE ALWAYS TRIGGER write_completion;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".completions ADD COLUMN role text;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".lock_for_rescue() RETURNS trigger LANGUAGE plpgsql AS $$$$
BEGIN
  IF NOT pg_try_advisory_xact_lock(TG_RELID::integer, ((OLD.worker_id << 8) | (OLD.id & 255))::bit(32)::integer) THEN
    RAISE lock_not_available USING MESSAGE = format('coppice: job %s is locked by a transaction of its worker; try again', OLD.id);
  END IF;
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".lock_for_rescue FROM PUBLIC;
CREATE TRIGGER lock_for_rescue AFTER UPDATE OF lost ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.lost > OLD.lost AND OLD.parent_id IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".lock_for_rescue();
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".archived_jobs (
  job_id  bigint NOT NULL,
  version text COLLATE "C" NOT NULL,
  CONSTRAINT archived_jobs_pkey PRIMARY KEY (job_id)
);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".lifted_deadlines (
  job_id   bigint      NOT NULL,
  due_at   timestamptz NOT NULL DEFAULT now() + interval '1 day',
  deadline interval    NOT NULL,
  CONSTRAINT lifted_deadlines_pkey PRIMARY KEY (job_id)
);
CREATE INDEX lifted_deadlines_due ON "${COPPICE_SCHEMA:-coppice}".lifted_deadlines (due_at);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".hold_undo_job() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$$$ BEGIN
  EXECUTE format($$q$$WITH passed AS (
      UPDATE %1$$I.schedule_waits SET root_id = $$2
      WHERE ctid = ANY (ARRAY(SELECT ctid FROM %1$$I.schedule_waits WHERE schedule > '' AND root_id = $$1 FOR UPDATE SKIP LOCKED)) RETURNING 1
    ), added AS (
      INSERT INTO %1$$I.schedule_waits (schedule, root_id) SELECT schedule, $$2 FROM %1$$I.waiting_runs
      WHERE root_id = $$1 AND idle AND NOT EXISTS (SELECT FROM passed) ON CONFLICT DO NOTHING RETURNING 1
    )
    UPDATE %1$$I.jobs SET held = true
    WHERE id = ANY ($$2 || ARRAY(SELECT id FROM %1$$I.jobs WHERE root_id = $$2 AND parent_id IS NOT NULL))
      AND EXISTS (TABLE passed UNION ALL TABLE added)$$q$$, TG_TABLE_SCHEMA)
  USING NEW.root_id, NEW.job_id;
  RETURN NULL;
END $$$$;
CREATE TRIGGER undo_job_waits AFTER UPDATE OF job_id ON "${COPPICE_SCHEMA:-coppice}".failures FOR EACH ROW
  WHEN (NEW.undoes AND NEW.job_id IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".hold_undo_job();
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".failure_jobs (
  job_id    bigint  NOT NULL,
  root_id   bigint  NOT NULL,
  undoes    boolean NOT NULL,
  completed boolean NOT NULL DEFAULT false,
  CONSTRAINT failure_jobs_pkey PRIMARY KEY (job_id)
);
CREATE INDEX failure_jobs_tree ON "${COPPICE_SCHEMA:-coppice}".failure_jobs (root_id, job_id);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".reruns (
  root_id     bigint      NOT NULL,
  original_id bigint      NOT NULL,
  work_id     bigint      NOT NULL,
  due_at      timestamptz NOT NULL DEFAULT now() + interval '1 day',
  skips_undo  boolean     NOT NULL DEFAULT false,
  CONSTRAINT reruns_pkey PRIMARY KEY (root_id)
);
CREATE INDEX reruns_original ON "${COPPICE_SCHEMA:-coppice}".reruns (original_id, root_id);
CREATE INDEX reruns_due ON "${COPPICE_SCHEMA:-coppice}".reruns (due_at);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._recover_tree(root bigint, how text) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  UPDATE failures SET recovery = how WHERE root_id = root AND reason = 'stalled' AND recovery IS DISTINCT FROM 'completed'
    AND (SELECT closing IS NULL FROM jobs WHERE id = root);
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._recover_tree FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_undo(job bigint, root_completed boolean) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  undone bigint;
  runs bigint[];
BEGIN
  UPDATE failure_jobs SET completed = root_completed AND NOT EXISTS (SELECT FROM dead_jobs WHERE root_id = job)
    AND NOT EXISTS (SELECT FROM history WHERE root_id = job AND parent_id IS NOT NULL AND (state = 'cancelled' OR cancelled + removed > 0))
    AND NOT EXISTS (SELECT FROM audit WHERE root_id = job AND action IN ('delete', 'purge', 'discard'))
  WHERE job_id = job AND undoes RETURNING CASE WHEN completed THEN root_id END INTO undone;
  IF (SELECT job_id FROM failures WHERE root_id = undone) = job THEN -- not just a detached part of the undo
    runs := undone || ARRAY(
      SELECT o.root_id FROM reruns own CROSS JOIN LATERAL (SELECT * FROM reruns WHERE original_id = own.original_id OFFSET 0) o
      WHERE own.root_id = undone AND o.work_id = own.work_id);
    DELETE FROM kept_keys WHERE expires_at > clock_timestamp() AND root_id = ANY (runs);
    UPDATE once_work SET done_by = NULL, done_in = NULL, done_at = NULL WHERE done_in = ANY (runs);
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_undo FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._link_rerun(old_root bigint, from_job bigint, detail json) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  new_root bigint := detail ->> 'to';
  reuses boolean := (from_job <> old_root AND detail ->> 'reused' <> '0') IS TRUE;
  source reruns;
  other bigint;
  began timestamptz;
  failed bigint;
BEGIN
  IF new_root IS NULL THEN -- the audit row of the new tree
    RETURN;
  END IF;
  INSERT INTO reruns (root_id, original_id, work_id) VALUES (old_root, old_root, old_root) ON CONFLICT DO NOTHING;
  SELECT * INTO source FROM reruns WHERE root_id = old_root;
  PERFORM FROM reruns WHERE root_id = source.original_id FOR UPDATE;
  INSERT INTO reruns (root_id, original_id, work_id, skips_undo)
  VALUES (new_root, source.original_id, CASE WHEN reuses THEN source.work_id ELSE new_root END, reuses AND detail -> 'undo_reused' IS NULL)
  ON CONFLICT DO NOTHING;
  other := (SELECT original_id FROM reruns WHERE root_id = new_root);
  IF other <> source.original_id THEN
    UPDATE reruns SET original_id = least(other, source.original_id) WHERE original_id = greatest(other, source.original_id);
  END IF;
  other := least(other, source.original_id);
  PERFORM _free_repeated_keys(other, new_root);
  IF (SELECT tolerate_count > 0 FROM jobs WHERE id = new_root) THEN -- the old root may have tolerated its dead optional steps
    UPDATE jobs SET tolerate_count = 0 WHERE id = new_root AND EXISTS (SELECT FROM (
      SELECT meta FROM jobs WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root
      UNION ALL SELECT meta FROM history WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root) step
      WHERE strpos(step.meta::text, '"coppice.optional":') > 0);
  END IF;
  PERFORM _record_rerun(old_root, new_root);
  began := coalesce((SELECT original_at FROM reruns WHERE root_id = other), (SELECT created_at FROM history WHERE id = other LIMIT 1),
    (SELECT created_at FROM dead_jobs WHERE id = other), (SELECT created_at FROM jobs WHERE id = other));
  UPDATE reruns SET original_at = began WHERE original_id = other AND original_at IS DISTINCT FROM began;
  INSERT INTO failure_jobs (job_id, root_id, undoes) SELECT new_root, root_id, undoes FROM failure_jobs WHERE job_id = old_root
  ON CONFLICT DO NOTHING RETURNING root_id INTO failed;
  UPDATE failures f SET job_id = new_root
  WHERE root_id = failed AND (SELECT r.original_id FROM reruns r WHERE r.root_id = f.job_id) = source.original_id;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._link_rerun FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_older_bulk(root bigint, bulk bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF EXISTS (SELECT FROM reruns WHERE original_id = (SELECT original_id FROM reruns WHERE root_id = root) AND root_id > root)
    AND (SELECT ids IS NULL AND (f ->> 'ids' IS NULL OR f ->> 'all' = 'true') FROM bulks, coalesce(filter -> 'guarded', filter) AS f WHERE id = bulk)
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('tree %s is superseded by a rerun; to run it anyway, retry it by id', root);
  ELSIF EXISTS (SELECT FROM failures f WHERE root_id = (SELECT root_id FROM failure_jobs WHERE job_id = root)
    AND (retried OR recovery IS NOT NULL) AND (SELECT true FROM jobs WHERE id = f.root_id))
  THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('failure job %s would run beside its tree; retry it when that has ended', root);
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._refuse_older_bulk FROM PUBLIC;
CREATE TRIGGER failed_tree_recovered AFTER UPDATE OF stalled_at ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (NEW.dead < OLD.dead AND OLD.stalled_at IS NOT NULL AND NEW.pending = OLD.pending) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('recovered');
CREATE TRIGGER tree_rerun AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".audit FOR EACH ROW
  WHEN (NEW.action = 'rerun') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('rerun');
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".failures ADD recovery text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulk_outcomes ADD COLUMN followed bigint NOT NULL DEFAULT 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".limits ADD COLUMN rate_lowered_at timestamptz;
CREATE INDEX jobs_group_blocked ON "${COPPICE_SCHEMA:-coppice}".jobs (group_key, root_id, id)
  WHERE group_key IS NOT NULL AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(meta::text, '"coppice.open_ms"') = 0;
CREATE INDEX jobs_group_trees ON "${COPPICE_SCHEMA:-coppice}".jobs
  (group_key, (CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END), id)
  WHERE group_key IS NOT NULL AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".job_path(schema_name text, job bigint) RETURNS bigint[]
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN ARRAY(WITH RECURSIVE up AS (
    SELECT id, parent_id FROM jobs WHERE id = job
    UNION ALL SELECT p.* FROM up CROSS JOIN LATERAL (SELECT id, parent_id FROM jobs WHERE id = up.parent_id OFFSET 0) p
  ) SELECT id FROM up ORDER BY id);
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".job_path TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".live_dependencies(schema_name text, step bigint) RETURNS TABLE (job bigint, later boolean) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY WITH RECURSIVE needed AS (
    SELECT id AS dependent, id, parent_id FROM jobs
    WHERE id = ANY (ARRAY(SELECT unnest(job_path(schema_name, step)))) AND (NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z') IS TRUE
    UNION
    SELECT n.dependent, d.* FROM needed n,
      json_array_elements_text((SELECT meta ->> 'coppice.after' FROM jobs WHERE id = n.id)::json) AS k(key) CROSS JOIN LATERAL (
      SELECT id, parent_id FROM jobs
      WHERE parent_id = n.parent_id AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1) d
  ) SELECT id, id > dependent FROM needed WHERE id <> dependent;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".live_dependencies TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".next_in_group(schema_name text, blocked bigint) RETURNS bigint
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  most CONSTANT integer := 32; -- of the step's own tree: a claim calls this function for every job that it examines
  most_earlier CONSTANT integer := 256;
  step record;
  head record;
  behind bigint[];
  older boolean;
  last_path bigint[]; -- of the step, or of the last job in the tree that it depends on
  path bigint[];
  job bigint;
BEGIN
  SELECT root_id, group_key, strpos(meta::text, '"coppice.schedule":') > 0 AS scheduled INTO step FROM jobs WHERE id = blocked;
  IF step.scheduled AND is_behind_needs(schema_name, blocked) THEN
    SELECT root_id, id INTO head FROM jobs WHERE group_key = step.group_key AND state <> 'waiting'
    ORDER BY CASE WHEN state = 'running' THEN 0 ELSE id END LIMIT 1;
    SELECT id INTO job FROM (SELECT id FROM jobs
      WHERE group_key = step.group_key AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND strpos(meta::text, '"coppice.open_ms"') = 0
        AND (root_id, id) > (step.root_id, blocked) AND (root_id, id) < (head.root_id, head.id) ORDER BY root_id, id LIMIT most) later
    WHERE id < head.id AND NOT is_behind_needs(schema_name, id) LIMIT 1;
    RETURN CASE WHEN FOUND THEN next_in_group(schema_name, job) ELSE head.id END;
  END IF;
  SELECT array_agg(id ORDER BY tree, id), min(tree) < step.root_id INTO behind, older FROM (
    SELECT id, CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END AS tree FROM jobs
    WHERE group_key = step.group_key AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE
      AND CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END <= step.root_id
    ORDER BY 2, 1 LIMIT most + 1) j;
  IF behind IS NULL THEN
    RETURN blocked;
  ELSIF older THEN -- which is also true if the step's own tree is a failure job
    SELECT id INTO job FROM jobs
    WHERE group_key = step.group_key AND (state <> 'waiting' AND (parent_id IS NOT NULL OR strpos(meta::text, '"coppice.failed_tree":') > 0)) IS TRUE
      AND CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END < step.root_id AND root_id <> step.root_id
    ORDER BY CASE WHEN strpos(meta::text, '"coppice.failed_tree":') > 0 THEN 0 ELSE root_id END, id LIMIT 1;
    IF FOUND THEN
      RETURN job;
    END IF;
  END IF;
  SELECT greatest(job_path(schema_name, blocked), max(job_path(schema_name, d.job))) INTO last_path
  FROM live_dependencies(schema_name, blocked) d WHERE d.later;
  IF cardinality(behind) > most THEN -- search the branches that may pass instead
    RETURN (WITH RECURSIVE earlier AS (
      SELECT c.* FROM generate_series(2, cardinality(last_path)) AS depth CROSS JOIN LATERAL (
        SELECT id, group_key, state, pending FROM jobs WHERE root_id = step.root_id AND parent_id >= last_path[depth - 1]
          AND (parent_id, id) < (last_path[depth - 1], last_path[depth] + (depth = cardinality(last_path))::integer) OFFSET 0) c
      UNION ALL
      SELECT c.* FROM earlier p CROSS JOIN LATERAL (
        SELECT id, group_key, state, pending FROM jobs WHERE root_id = step.root_id AND parent_id = p.id OFFSET 0) c WHERE p.pending > 0
    ) SELECT CASE WHEN count(*) > most_earlier THEN behind[1]
        ELSE coalesce(min(id) FILTER (WHERE group_key = step.group_key AND state <> 'waiting'), blocked) END
      FROM (SELECT * FROM earlier LIMIT most_earlier + 1) e);
  END IF;
  FOREACH job IN ARRAY behind LOOP
    path := job_path(schema_name, job);
    IF path[:cardinality(last_path)] <= last_path OR path[1] <> last_path[1] THEN
      RETURN job;
    END IF;
  END LOOP;
  RETURN blocked;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".next_in_group TO PUBLIC;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_finalizers (
  bulk_id     bigint      NOT NULL,
  job_id      bigint      NOT NULL,
  restored_at timestamptz NOT NULL DEFAULT now(),
  CONSTRAINT bulk_finalizers_pkey PRIMARY KEY (bulk_id, job_id)
);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules
  ADD COLUMN params              json,
  ADD COLUMN continue_on_failure boolean NOT NULL DEFAULT false,
  ADD COLUMN outdated_program    text,
  ADD COLUMN outdated_at         timestamptz;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedule_runs ADD COLUMN params json;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".guard_schedule() RETURNS trigger LANGUAGE plpgsql AS
$$$$ BEGIN
  IF current_setting('coppice.knows_schedule_params', true) = 'on' THEN
    RETURN NEW;
  ELSIF TG_NAME = 'note_outdated_scheduler' THEN
    NEW.error := OLD.error;
    NEW.error_at := OLD.error_at;
    NEW.outdated_at := now();
    NEW.outdated_program := format('%s (role %s, from %s)', coalesce(nullif(current_setting('application_name'), ''), 'a program'),
      session_user, coalesce(host(inet_client_addr()), 'the database''s host'));
  ELSIF (NEW.runs_started, NEW.version) <> (OLD.runs_started, OLD.version)
      OR (NEW.paused_at, NEW.note) IS NOT DISTINCT FROM (OLD.paused_at, OLD.note) AND NEW.removed_at IS NULL THEN
    RAISE EXCEPTION 'this program is too old for schedule %, which has params or continues on failure; use a release of Coppice after 0.3.0',
      OLD.name USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  RETURN NEW;
END $$$$;
CREATE TRIGGER guard_schedule BEFORE UPDATE OF runs_started, cron ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  WHEN (OLD.params IS NOT NULL OR OLD.continue_on_failure) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".guard_schedule();
CREATE TRIGGER note_outdated_scheduler BEFORE UPDATE OF error_at ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  WHEN ((OLD.params IS NOT NULL OR OLD.continue_on_failure) AND NEW.error_at = now())
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".guard_schedule();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN skip_on_timeout boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD COLUMN skip_on_timeout boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD COLUMN skip_on_timeout boolean;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._skip_on_timeout(fields jsonb, open_for bigint) RETURNS boolean
LANGUAGE plpgsql AS
$$$$ DECLARE
  step jsonb := _nested_fields('wait_for', fields ->> 'wait_for', '{name,timeout,prompt,skip_on_timeout}');
  skips text := nullif(step ->> 'skip_on_timeout', 'false');
BEGIN
  IF skips <> 'true' THEN
    PERFORM _expected('wait_for.skip_on_timeout', 'true or false', skips);
  ELSIF skips = 'true' AND open_for = 315360000000000000 THEN
    PERFORM _refuse('wait_for.skip_on_timeout', 'needs a timeout: without one the step is never skipped');
  END IF;
  RETURN skips = 'true';
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._skip_on_timeout FROM PUBLIC;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".worker_kinds (
  worker_id bigint           NOT NULL,
  finalizes boolean          NOT NULL,
  kind      text COLLATE "C" NOT NULL,
  CONSTRAINT worker_kinds_pkey PRIMARY KEY (worker_id, finalizes, kind)
);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs ADD COLUMN skip_on_timeout boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_logs ADD COLUMN app_version text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN app_version text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".completions ADD COLUMN app_version text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs ADD COLUMN app_version text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history ADD COLUMN app_version text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_errors ADD COLUMN app_version text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs ADD COLUMN app_version text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".passes ADD COLUMN program_version integer;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".bulk_superseded (
  bulk_id    bigint NOT NULL,
  job_id     bigint NOT NULL,
  newer_id   bigint,
  value_hash bytea  NOT NULL,
  CONSTRAINT bulk_superseded_pkey PRIMARY KEY (bulk_id, job_id)
);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".rerun_bulks (
  LIKE "${COPPICE_SCHEMA:-coppice}".job_bulks INCLUDING DEFAULTS,
  CONSTRAINT rerun_bulks_pkey PRIMARY KEY (id),
  CONSTRAINT rerun_bulks_finished CHECK ((finished_at IS NOT NULL) = (state IN ('stopped', 'cancelled', 'done')))
) WITH (fillfactor = 50);
CREATE INDEX rerun_bulks_open ON "${COPPICE_SCHEMA:-coppice}".rerun_bulks (id)
  WHERE state IN ('running', 'canary');
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".reruns ADD COLUMN bulk_id bigint;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".passes ADD COLUMN applies_defaults boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_errors ADD COLUMN logs_kept boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".bulks ADD COLUMN needs_schema integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".job_bulks ADD COLUMN needs_schema integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".rerun_bulks ADD COLUMN needs_schema integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".failures
  ADD COLUMN repaired_by bigint,
  ADD COLUMN kind text COLLATE "C",
  ADD COLUMN args json,
  ADD COLUMN created_at timestamptz;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._keep_params(root bigint, root_kind text, root_args json, root_created_at timestamptz) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  UPDATE failures SET kind = root_kind, args = root_args, created_at = root_created_at
  WHERE root_id = root AND kind IS NULL AND starts_with(root_kind, 'pipeline:');
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._keep_params FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._repair_failures(root bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  run bigint;
BEGIN
  FOR run IN
    SELECT root UNION SELECT root_id FROM reruns WHERE original_id = (SELECT original_id FROM reruns WHERE root_id = root) ORDER BY 1
  LOOP
    UPDATE failures SET repaired_by = root WHERE root_id = run AND repaired_by IS NULL;
  END LOOP;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._repair_failures FROM PUBLIC;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".reruns ADD COLUMN original_at timestamptz;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN params jsonb;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN knows_run_leases boolean;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".refuse_leased_run() RETURNS trigger LANGUAGE plpgsql AS
$$$$ DECLARE
  separator bytea := decode('00', 'hex');
  leased boolean;
BEGIN
  EXECUTE format('SELECT expires_at > now() FROM %I.idempotency_keys WHERE key = $$1', TG_TABLE_SCHEMA)
  INTO leased USING sha256(separator || 'lease'::bytea || separator || convert_to(NEW.name, 'UTF8'));
  IF leased THEN
    RAISE EXCEPTION 'another process is running this pipeline; wait for it to end, or stop it' USING ERRCODE = 'exclusion_violation';
  END IF;
  RETURN NEW;
END $$$$;
CREATE TRIGGER refuse_leased_run BEFORE INSERT ON "${COPPICE_SCHEMA:-coppice}".workers FOR EACH ROW
  WHEN (NEW.knows_run_leases IS NULL AND NEW.name LIKE 'coppice.run-%') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".refuse_leased_run();
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  completed boolean;
  did_work boolean; -- it is known not to have skipped itself
  path bigint[];
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- no search_path can hold that name
    RETURN NULL;
  ELSIF OLD.once_ms IS NOT NULL THEN
    IF OLD.steps IS NOT NULL AND starts_with(OLD.effect, 'coppice.once') IS NOT TRUE THEN
      UPDATE once_work SET interrupted_at = clock_timestamp(), due_at = now() + greatest(once_ms * interval '1 millisecond', interval '30 days')
      WHERE begun_by = OLD.id AND interrupted_at IS NULL;
    END IF;
    setting := _end_once_work(OLD.id, OLD.root_id, OLD.effect); -- an assignment is cheaper than PERFORM, which runs a query
  END IF;
  IF OLD.state <> 'running' OR num_nulls(OLD.dedup_key, OLD.dedup_ms) > 0 THEN
    RETURN NULL;
  END IF;
  SELECT state = 'completed', NOT skipped INTO completed, did_work FROM history WHERE id = OLD.id AND finished_at IN (now(), statement_timestamp());
  IF NOT FOUND THEN
    completed := OLD.closing IS NULL AND NOT EXISTS (SELECT FROM dead_jobs WHERE id = OLD.id)
      AND (SELECT bool_or(job_id = OLD.id AND action = 'discard') FROM audit WHERE root_id = OLD.root_id) IS NOT TRUE;
    did_work := (SELECT outcome = 'completed' OR value IS NOT NULL FROM results WHERE parent_id = OLD.parent_id AND child_id = OLD.id);
  END IF;
  IF completed THEN
    IF OLD.parent_id IS NOT NULL THEN
      WITH RECURSIVE above (id, parent_id, parent_round) AS (
        SELECT OLD.id, OLD.parent_id, OLD.parent_round
        UNION ALL SELECT j.* FROM above a CROSS JOIN LATERAL (SELECT id, parent_id, parent_round FROM jobs WHERE id = a.parent_id OFFSET 0) j)
      SELECT array_agg(id) INTO path FROM above HAVING max(parent_round) > 0;
    END IF;
    INSERT INTO kept_keys (dedup_key, job_id, root_id, fan_out_path, expires_at, worked_at)
    VALUES (OLD.dedup_key, OLD.id, OLD.root_id, path, clock_timestamp() + OLD.dedup_ms * interval '1 millisecond',
      CASE WHEN did_work THEN statement_timestamp() END)
    ON CONFLICT (dedup_key)
    DO UPDATE SET job_id = excluded.job_id, root_id = excluded.root_id, fan_out_path = excluded.fan_out_path, expires_at = excluded.expires_at,
      worked_at = excluded.worked_at;
  END IF;
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".completed_holders(keys text[], in_schema "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true) RETURNS TABLE (dedup_key text, job_id bigint)
LANGUAGE plpgsql STABLE ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$$user' THEN
    RETURN QUERY SELECT k.dedup_key, k.job_id FROM kept_keys k WHERE k.dedup_key = ANY (keys COLLATE "C") AND k.expires_at > clock_timestamp();
  END IF;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".completed_holders TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".withdraw_duplicates(inserted tid[], in_schema "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true) RETURNS SETOF bigint
LANGUAGE plpgsql ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET enable_tidscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
  one_snapshot boolean := current_setting('transaction_isolation') NOT LIKE 'read %';
  job record;
  trial tid;
BEGIN
  IF schema_name = '$$user' THEN
    RETURN;
  END IF;
  FOR job IN
    SELECT j.ctid AS location, j.id, j.dedup_key FROM jobs j WHERE j.ctid = ANY (inserted) AND CASE
      WHEN j.dedup_key IS NULL OR j.created_at <> statement_timestamp() THEN false
      WHEN one_snapshot THEN true
      ELSE (SELECT true FROM kept_keys k WHERE k.dedup_key = j.dedup_key) END
  LOOP
    IF one_snapshot THEN
      INSERT INTO kept_keys (dedup_key, job_id, expires_at) VALUES (job.dedup_key, job.id, now())
      ON CONFLICT (dedup_key) DO NOTHING RETURNING ctid INTO trial;
      IF FOUND THEN
        DELETE FROM kept_keys WHERE ctid = trial;
        CONTINUE;
      END IF;
    END IF;
    IF (SELECT expires_at FROM kept_keys WHERE dedup_key = job.dedup_key) > clock_timestamp() THEN
      DELETE FROM jobs WHERE ctid = job.location;
      RETURN NEXT job.id;
    END IF;
  END LOOP;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".withdraw_duplicates TO PUBLIC;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".kept_keys (
  job_id     bigint NOT NULL,
  expires_at timestamptz NOT NULL,
  dedup_key  text COLLATE "C" NOT NULL,
  CONSTRAINT kept_keys_pkey PRIMARY KEY (dedup_key)
);
CREATE INDEX kept_keys_expiry ON "${COPPICE_SCHEMA:-coppice}".kept_keys (expires_at);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN dedup_ms bigint;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".expected_logs (
  job_id    bigint NOT NULL,
  claim_seq bigint NOT NULL,
  CONSTRAINT expected_logs_pkey PRIMARY KEY (job_id, claim_seq)
);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._free_repeated_keys(original bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  runs bigint[] := ARRAY(SELECT root_id FROM reruns WHERE original_id = original);
BEGIN
  IF NOT EXISTS (SELECT FROM kept_keys WHERE root_id = ANY (runs) AND fan_out_path IS NOT NULL) THEN
    RETURN;
  END IF;
  WITH RECURSIVE reused (source, dedup_key) AS (
    SELECT meta ->> 'coppice.reused_from', dedup_key FROM history WHERE root_id = new_root AND parent_id IS NOT NULL
    UNION SELECT h.meta ->> 'coppice.reused_from', h.dedup_key FROM reused r
    CROSS JOIN LATERAL (SELECT meta, dedup_key FROM history WHERE id = substring(r.source FROM '^[0-9]{1,18}$$')::bigint LIMIT 1) h
  ), marked AS ( -- a window, because a join could become quadratic
    SELECT dedup_key, bool_or(is_reused) OVER (PARTITION BY job) AS stays FROM (
      SELECT unnest(fan_out_path)::text, dedup_key, false FROM kept_keys WHERE root_id = ANY (runs)
      UNION ALL SELECT source, dedup_key, true FROM reused) u (job, dedup_key, is_reused)
  )
  DELETE FROM kept_keys WHERE dedup_key = ANY (ARRAY(SELECT dedup_key FROM marked GROUP BY dedup_key HAVING NOT bool_or(stays)))
    AND (root_id = ANY (runs) AND expires_at > clock_timestamp()) IS TRUE;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._free_repeated_keys FROM PUBLIC;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".kept_keys ADD COLUMN root_id bigint, ADD COLUMN fan_out_path bigint[];
CREATE INDEX kept_keys_tree ON "${COPPICE_SCHEMA:-coppice}".kept_keys (root_id) WHERE root_id IS NOT NULL;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".periods (
  starts_at    timestamptz NOT NULL,
  tick         timestamptz NOT NULL,
  changed_at   timestamptz NOT NULL DEFAULT now(),
  root_id      bigint,
  given_up_at  timestamptz,
  position     integer     NOT NULL,
  expected     boolean     NOT NULL,
  missing      boolean     NOT NULL DEFAULT false,
  schedule     text COLLATE "C" NOT NULL,
  kind         text COLLATE "C" NOT NULL,
  value        text COLLATE "C" NOT NULL,
  state        text COLLATE "C" NOT NULL,
  reason       text COLLATE "C",
  given_up_by  text,
  given_up_why text,
  CONSTRAINT periods_pkey PRIMARY KEY (schedule, starts_at, position, kind)
);
CREATE INDEX periods_attention ON "${COPPICE_SCHEMA:-coppice}".periods (schedule, starts_at) WHERE missing OR state IN ('stalled', 'dead');
CREATE INDEX periods_queued ON "${COPPICE_SCHEMA:-coppice}".periods (schedule, tick) WHERE state = 'queued';
CREATE INDEX periods_changed ON "${COPPICE_SCHEMA:-coppice}".periods (changed_at);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".period_runs (
  root_id            bigint      NOT NULL,
  tick               timestamptz NOT NULL,
  started_at         timestamptz NOT NULL DEFAULT now(),
  ended_at           timestamptz,
  due_at             timestamptz DEFAULT now() + interval '1 day',
  rerun_of           bigint,
  starts_at          timestamptz,
  position           integer,
  partial            boolean     NOT NULL DEFAULT false,
  dismissed          boolean     NOT NULL DEFAULT false,
  operator_completed boolean     NOT NULL DEFAULT false,
  undo_failed        boolean     NOT NULL DEFAULT false,
  schedule           text COLLATE "C" NOT NULL,
  cause              text COLLATE "C" NOT NULL,
  state              text COLLATE "C" NOT NULL DEFAULT 'running',
  kind               text COLLATE "C",
  value              text COLLATE "C",
  CONSTRAINT period_runs_pkey PRIMARY KEY (root_id)
);
CREATE INDEX period_runs_period ON "${COPPICE_SCHEMA:-coppice}".period_runs (schedule, starts_at, position);
CREATE INDEX period_runs_due ON "${COPPICE_SCHEMA:-coppice}".period_runs (due_at) WHERE due_at IS NOT NULL;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".period_steps (
  root_id         bigint  NOT NULL,
  job_id          bigint  NOT NULL,
  started_at      timestamptz,
  ended_at        timestamptz,
  children        integer NOT NULL DEFAULT 0,
  failed_children integer NOT NULL DEFAULT 0,
  by_operator     boolean NOT NULL DEFAULT false,
  reused          boolean NOT NULL DEFAULT false,
  name            text COLLATE "C" NOT NULL,
  state           text COLLATE "C" NOT NULL,
  CONSTRAINT period_steps_pkey PRIMARY KEY (root_id, job_id)
);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".period_changes (
  xact        bigint  NOT NULL DEFAULT pg_current_xact_id()::text::bigint,
  root_id     bigint  NOT NULL,
  job_id      bigint  NOT NULL,
  by_operator boolean NOT NULL DEFAULT false,
  event       text COLLATE "C" NOT NULL,
  left_as     text COLLATE "C",
  started_at  timestamptz,
  children    integer,
  dead        integer,
  partial     boolean,
  CONSTRAINT period_changes_pkey PRIMARY KEY (xact, root_id, job_id, event)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000, vacuum_truncate = false);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules ADD COLUMN covered_before bigint[], ADD COLUMN expired_from timestamptz, ADD COLUMN expired_through timestamptz;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".set_missing() RETURNS trigger LANGUAGE plpgsql AS
$$$$ BEGIN
  IF NEW.state = 'completed' THEN
    NEW.given_up_at := NULL;
    NEW.given_up_by := NULL;
    NEW.given_up_why := NULL;
  END IF;
  NEW.missing := NEW.expected AND NEW.given_up_at IS NULL AND CASE
    WHEN NEW.state IN ('queued', 'running') THEN NEW.missing
    WHEN NEW.state = 'skipped' THEN NEW.reason IS DISTINCT FROM 'paused'
    ELSE NEW.state IN ('stalled', 'dead', 'cancelled') END;
  RETURN NEW;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".set_missing FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._period_kind(params json) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN coalesce((SELECT CASE WHEN param ->> k ~ '(d|w|mo)$$' THEN 'date' ELSE k END
    FROM json_array_elements(params) WITH ORDINALITY AS p(param, n), unnest('{date,time}'::text[]) AS k
    WHERE param ->> k <> '' ORDER BY n LIMIT 1), 'tick');
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._period_kind FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._outcome_without_history(root bigint, job bigint, left_as text) RETURNS text
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN coalesce((SELECT outcome FROM results WHERE parent_id = root AND child_id = job AND left_as IS DISTINCT FROM 'dead'), CASE
    WHEN left_as = 'completed' AND (SELECT bool_or(job_id = job AND action = 'discard') FROM audit WHERE root_id = root) THEN 'cancelled'
    ELSE left_as END);
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._outcome_without_history FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_step(run "${COPPICE_SCHEMA:-coppice}".period_runs, job bigint, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  j record;
  source period_steps;
BEGIN
  SELECT * INTO j FROM (
    SELECT 'pending' AS state, false AS by_operator, NULL::timestamptz AS started_at, NULL::timestamptz AS ended_at,
      pending + completed + dead + cancelled + removed AS children, dead, NULL::bigint AS copy_of, false AS has_result,
      false AS skipped_as_once FROM jobs WHERE id = job
    UNION ALL SELECT 'dead', false, started_at, failed_at, pending + completed + dead + cancelled + removed, dead, NULL, false, false
    FROM dead_jobs WHERE id = job
    UNION ALL SELECT CASE WHEN skipped THEN 'skipped' WHEN state = 'cancelled' AND starts_with(error, 'dismissed: ') THEN 'dismissed' ELSE state END,
      state = 'completed' AND actor IS NOT NULL AND (skipped OR kind <> 'coppice.signal'), started_at, finished_at,
      pending + completed + dead + cancelled + removed, dead,
      substring(meta::text FROM '[{,] *"coppice[.]reused_from": *"([0-9]{1,18})"')::bigint, result IS NOT NULL,
      (skipped AND once_ms = 0) IS TRUE -- it may have become once-only after its run started
    FROM history WHERE id = job
    UNION ALL SELECT _outcome_without_history(run.root_id, job, change.left_as), change.by_operator IS TRUE, change.started_at,
      CASE WHEN change.left_as IS NOT NULL THEN statement_timestamp() END, coalesce(change.children, 0), coalesce(change.dead, 0), NULL,
      (SELECT value IS NOT NULL FROM results WHERE parent_id = run.root_id AND child_id = job), false
    WHERE change.left_as IS DISTINCT FROM 'dead' -- deleting a dead letter does not change how the step ended
  ) found_in LIMIT 1;
  IF j.state IS NULL THEN
    UPDATE period_steps SET state = 'ended' WHERE root_id = run.root_id AND job_id = job AND state IN ('pending', 'stalled');
    RETURN;
  ELSIF j.copy_of IS NOT NULL THEN
    SELECT * INTO source FROM period_steps WHERE root_id = run.rerun_of AND job_id = j.copy_of AND state = j.state;
    IF NOT FOUND AND j.state = 'completed' THEN -- a repair may take the result that stands from any run of the period
      SELECT s.* INTO source FROM period_runs o
      CROSS JOIN LATERAL (SELECT * FROM period_steps WHERE root_id = o.root_id AND job_id = j.copy_of AND state = j.state OFFSET 0) s
      WHERE (o.schedule, o.starts_at, o.position, o.kind) = (run.schedule, run.starts_at, run.position, run.kind);
    END IF;
    j.dead := greatest(j.dead, source.failed_children); -- the copy of a dead child is cancelled, but its work is still missing
    IF FOUND AND j.state = 'completed' AND NOT j.has_result THEN -- the copy may be of a job that had expired
      j.has_result := coalesce(source.has_result, NOT EXISTS (SELECT FROM history WHERE id = j.copy_of));
      j.children := greatest(j.children, source.children);
    END IF;
  ELSIF j.children > 0 AND j.state <> 'pending' THEN -- its own start is only that of its roll-up
    j.started_at := least(j.started_at, (SELECT min(started_at) FROM (
      SELECT started_at FROM history WHERE root_id = run.root_id AND parent_id BETWEEN job AND job ORDER BY parent_id, id LIMIT 8) c));
  END IF;
  UPDATE period_steps SET state = j.state, by_operator = j.by_operator, reused = j.copy_of IS NOT NULL, children = j.children,
    failed_children = j.dead, started_at = coalesce(source.started_at, j.started_at), ended_at = coalesce(source.ended_at, j.ended_at),
    has_result = j.has_result, once = once OR j.skipped_as_once, dependencies = coalesce(dependencies, source.dependencies),
    conditions = coalesce(conditions, source.conditions), ran_in = CASE WHEN j.copy_of IS NOT NULL THEN source.ran_in
      WHEN j.state = 'completed' OR (j.started_at IS NOT NULL AND j.state <> 'skipped') THEN run.root_id ELSE ran_in END
  WHERE root_id = run.root_id AND job_id = job;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_step FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  root bigint := run.root_id;
  job bigint;
BEGIN
  FOR job IN
    WITH added AS (
      INSERT INTO period_steps (root_id, job_id, name, state, children, once, dependencies, conditions)
      SELECT root, id, coalesce(child_key, kind), state, pending, once_ms IS NOT DISTINCT FROM 0,
        CASE WHEN strpos(meta::text, '"coppice.after":') > 0 THEN nullif(meta ->> 'coppice.after', '[]') END,
        CASE WHEN strpos(meta::text, '"coppice.if":') > 0 THEN ARRAY(SELECT json_array_elements_text((meta ->> 'coppice.if')::json)) END
      FROM (SELECT DISTINCT ON (id) * FROM (
        (SELECT id, child_key, kind, parent_round, 'pending' AS state, pending, meta, once_ms FROM jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0, meta, once_ms FROM dead_jobs
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT id, child_key, kind, parent_round, 'ended', 0, meta, once_ms FROM history
          WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000)
        UNION ALL (SELECT child_id, child_key, kind, nullif(round, 1), 'ended', 0, NULL, NULL FROM results WHERE parent_id = root ORDER BY child_id LIMIT 1000)
      ) c ORDER BY id, parent_round LIMIT 1000) c WHERE parent_round IS NULL
      ON CONFLICT DO NOTHING RETURNING job_id, state
    ) SELECT unnest(array_agg(job_id)) FROM added WHERE state = 'ended'
  LOOP
    PERFORM _record_step(run, job, NULL);
  END LOOP;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_steps FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, change "${COPPICE_SCHEMA:-coppice}".period_changes) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
LANGUAGE plpgsql AS
$$$$ DECLARE
  root bigint := run.root_id;
  j record;
BEGIN
  SELECT * INTO j FROM (
    SELECT CASE WHEN (closing IS NOT NULL AND run.state = 'stalled') OR (SELECT true FROM jobs
        WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1) THEN 'stalled' ELSE 'running' END AS state,
      NULL::timestamptz AS ended_at, false AS partial, 0 AS children FROM jobs WHERE id = root
    UNION ALL SELECT 'dead', failed_at, false, completed + cancelled FROM dead_jobs WHERE id = root
    UNION ALL SELECT state, finished_at, dead + cancelled + removed > 0, completed + cancelled FROM history WHERE id = root
    UNION ALL SELECT _outcome_without_history(root, root, change.left_as), statement_timestamp(), change.partial, change.children - change.dead
    WHERE change.left_as <> 'dead'
  ) found_in LIMIT 1;
  IF FOUND THEN
    run.partial := j.state = 'completed' AND (run.partial OR j.partial OR run.dismissed
      OR (SELECT true FROM dead_jobs WHERE root_id = root LIMIT 1)
      OR (SELECT bool_or(failed_children > 0) FROM period_steps WHERE root_id = root)) IS TRUE;
    IF j.state IN ('dead', 'cancelled') THEN
      run.other_children := run.other_children OR (j.children > (SELECT count(*) FROM period_steps WHERE root_id = root)) IS TRUE;
    END IF;
    run.state := j.state;
    run.ended_at := j.ended_at;
  ELSIF run.state IN ('running', 'stalled') THEN -- it left while no trigger followed it
    run.state := 'ended';
  ELSE
    run.partial := run.state = 'completed' AND (run.partial OR run.dismissed);
  END IF;
  IF run.state = 'completed' AND run.kind IS NULL THEN -- without a period, its steps cannot be outdated
    run.partial := run.partial OR EXISTS (SELECT FROM _changed_inputs(run));
  END IF;
  run.undo_failed := run.state IN ('dead', 'cancelled') AND coalesce((SELECT f.undoes AND NOT f.retried
    AND (SELECT completed FROM failure_jobs WHERE job_id = f.job_id) IS NOT TRUE AND (SELECT true FROM jobs WHERE id = f.job_id) IS NULL
    FROM failures f WHERE f.root_id = root), run.undo_failed);
  RETURN run;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._read_run FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_run(run "${COPPICE_SCHEMA:-coppice}".period_runs, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  root bigint := run.root_id;
  was period_runs;
  change period_changes;
  of_root period_changes;
  takes_over boolean := false;
  why text;
  previous bigint;
  current_root bigint;
  stands period_runs;
  lost_tick boolean; -- the period's runs came too early to stand for its tick, and a retry would keep their results
BEGIN
  SELECT p.root_id, p.state = 'skipped' INTO previous, lost_tick FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) FOR UPDATE;
  SELECT * INTO was FROM period_runs WHERE root_id = root FOR UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  run := was;
  IF EXISTS (SELECT FROM unnest(changes) c WHERE c.event = 'retried' OR (c.event = 'started' AND run.rerun_of IS NOT NULL)) THEN
    PERFORM _apply_once_steps(run);
  END IF;
  FOREACH change IN ARRAY changes LOOP
    takes_over := takes_over OR change.event = 'started' OR (change.event = 'retried' AND lost_tick IS NOT TRUE);
    run.operator_completed := run.operator_completed OR change.by_operator;
    run.partial := run.partial AND change.by_operator IS NOT TRUE; -- an optional step can be completed after its run
    IF change.event = 'started' THEN -- a rerun copies the jobs that an operator has decided about
      PERFORM _add_steps(run);
      SELECT run.dismissed OR bool_or(state = 'cancelled' AND starts_with(error, 'dismissed: ')) IS TRUE,
        run.operator_completed OR bool_or(state = 'completed' AND actor IS NOT NULL AND NOT skipped AND kind <> 'coppice.signal') IS TRUE
      INTO run.dismissed, run.operator_completed FROM history WHERE root_id = root AND parent_id IS NOT NULL AND run.rerun_of IS NOT NULL;
    END IF;
    IF change.event IN ('started', 'decided') THEN -- a dismissal outlasts its evidence, unless an operator removes that
      run.dismissed := (SELECT true FROM dismissed_jobs WHERE root_id = root LIMIT 1) IS TRUE OR (run.dismissed
        AND (SELECT bool_or(at >= now() AND action IN ('undismiss', 'delete')) FROM audit WHERE root_id = root) IS NOT TRUE);
    END IF;
    IF change.job_id <> root THEN
      PERFORM _record_step(run, change.job_id, change);
    ELSIF change.event = 'left' THEN
      of_root := change;
    END IF;
  END LOOP;
  run := _read_run(run, of_root);
  IF 'stalled' IN (was.state, run.state) THEN
    WITH RECURSIVE stalled AS (
      (SELECT id, parent_id FROM jobs WHERE root_id = root AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1000)
      UNION SELECT p.* FROM stalled c CROSS JOIN LATERAL (SELECT id, parent_id FROM jobs WHERE id = c.parent_id OFFSET 0) p
    ) UPDATE period_steps SET state = CASE state WHEN 'pending' THEN 'stalled' ELSE 'pending' END
    WHERE root_id = root AND state = CASE WHEN job_id IN (SELECT id FROM stalled) THEN 'pending' ELSE 'stalled' END;
  END IF;
  IF run.state = 'dead' AND (SELECT true FROM dead_jobs WHERE id = root) IS NULL THEN
    why := 'deleted';
  END IF;
  IF run IS DISTINCT FROM was THEN
    UPDATE period_runs SET state = run.state, ended_at = run.ended_at, partial = run.partial, dismissed = run.dismissed,
      operator_completed = run.operator_completed, undo_failed = run.undo_failed, other_children = run.other_children WHERE root_id = root;
  END IF;
  current_root := previous;
  IF previous = root AND (was.state, run.state) = ('running', 'cancelled') THEN
    stands := _run_that_stands(run, of_root.started_at);
  END IF;
  IF stands.root_id IS NOT NULL THEN
    current_root := stands.root_id;
    UPDATE periods p SET state = stands.state, root_id = current_root, changed_at = now()
    WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind);
  ELSIF run.kind IS NOT NULL AND (takes_over OR run.state <> was.state OR why IS NOT NULL) THEN
    INSERT INTO periods AS p (schedule, starts_at, position, kind, value, tick, state, reason, root_id, expected)
    SELECT name, run.starts_at, run.position, run.kind, run.value, run.tick, run.state, why, root,
      run.kind <> 'tick' AND run.kind = _period_kind(params) FROM schedules WHERE name = run.schedule
    ON CONFLICT ON CONSTRAINT periods_pkey DO UPDATE SET state = run.state, reason = why, root_id = root, changed_at = now(),
      tick = CASE WHEN run.cause IN ('tick', 'backfill') THEN run.tick ELSE p.tick END
    WHERE takes_over OR p.root_id = root OR (run.state = 'completed' AND (p.state IN ('stalled', 'dead', 'cancelled')
      OR (p.state = 'completed' AND p.root_id < root))); -- an older tree has stood in while this one was stalled
    IF FOUND THEN
      current_root := root;
    END IF;
  END IF;
  IF previous <> current_root THEN
    UPDATE period_runs SET due_at = DEFAULT WHERE root_id = previous;
  END IF;
  IF current_root IS NOT NULL THEN
    PERFORM _note_changed_inputs(run, current_root, previous);
  END IF;
  PERFORM _follow_needs(run, was.state, coalesce(stands.root_id, previous), changes);
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_run FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".record_periods() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  t record;
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- which no search_path can hold
    EXECUTE format('DELETE FROM %I.period_changes WHERE xact = $$1', TG_TABLE_SCHEMA) USING NEW.xact;
    RETURN NULL;
  ELSIF NOT EXISTS (SELECT FROM period_changes WHERE (xact, root_id, job_id, event) = (NEW.xact, NEW.root_id, NEW.job_id, NEW.event)) THEN
    RETURN NULL;
  END IF;
  FOR t IN
    WITH taken AS (DELETE FROM period_changes c WHERE xact = NEW.xact RETURNING root_id, event, c)
    SELECT r.run, g.changes
    FROM (SELECT root_id, array_agg(c ORDER BY event <> 'started', event = 'left') AS changes FROM taken GROUP BY root_id) g
    CROSS JOIN LATERAL (SELECT run, run.* FROM period_runs run WHERE root_id = g.root_id OFFSET 0) r
    ORDER BY r.schedule, r.starts_at, r.position, r.kind,
      (g.changes[1]).event <> 'started', r.root_id -- a run that is cancelled for its replacement does not make its period missing
  LOOP
    PERFORM _record_run(t.run, t.changes);
  END LOOP;
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".record_periods FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  root bigint := coalesce(OLD.root_id, NEW.root_id);
  job bigint;
  j record;
  what text := 'changed';
  outcome text;
  completing boolean := TG_TABLE_NAME = 'dead_jobs' AND (current_setting('coppice.completing', true) = 'true') IS TRUE;
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_OP = 'INSERT' THEN
    j := NEW;
  ELSE
    j := OLD;
  END IF;
  IF NOT EXISTS (SELECT FROM period_runs WHERE root_id = root) THEN
    INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, what FROM failure_jobs WHERE job_id = j.id AND undoes
    ON CONFLICT DO NOTHING;
    IF strpos(j.meta::text, '"coppice.needs":') > 0 THEN -- its schedule is gone, so it would wait forever
      INSERT INTO need_checks (root_id) SELECT root_id FROM jobs WHERE id = j.id;
    END IF;
    RETURN NULL;
  END IF;
  job := coalesce((SELECT job_id FROM period_steps WHERE root_id = root AND job_id = j.id), root);
  IF TG_TABLE_NAME = 'dismissed_jobs' THEN
    what := 'decided';
  ELSIF TG_OP = 'UPDATE' THEN
    what := CASE WHEN NEW.dead < OLD.dead AND NEW.pending > OLD.pending THEN 'retried' ELSE what END;
  ELSIF TG_TABLE_NAME = 'jobs' THEN
    outcome := CASE WHEN (j.state = 'running' OR j.kind = 'coppice.signal') AND (j.closing IS NULL OR j.round > 0)
      THEN 'completed' ELSE 'cancelled' END;
  ELSIF EXISTS (SELECT FROM jobs WHERE id = j.id) THEN
    what := 'retried';
  ELSE
    what := CASE WHEN completing THEN 'completed' ELSE what END;
    outcome := CASE WHEN completing THEN 'completed' ELSE 'dead' END;
  END IF;
  IF outcome IS NOT NULL AND job = j.id THEN
    INSERT INTO period_changes (root_id, job_id, event, by_operator, left_as, started_at, children, dead, partial)
    VALUES (root, job, 'left', completing, outcome, j.started_at, j.pending + j.completed + j.dead + j.cancelled + j.removed, j.dead,
      j.dead + j.cancelled + j.removed > 0)
    ON CONFLICT ON CONSTRAINT period_changes_pkey DO UPDATE SET left_as = outcome, by_operator = completing;
    RETURN NULL;
  END IF;
  INSERT INTO period_changes (root_id, job_id, event, by_operator) VALUES (root, job, what, completing) ON CONFLICT DO NOTHING;
  IF FOUND AND what = 'retried' AND job = root THEN -- the retry may have reopened a step that had completed
    INSERT INTO period_changes (root_id, job_id, event) SELECT root, s.job_id, what FROM period_steps s
    WHERE s.root_id = root AND s.state IN ('completed', 'skipped') AND (SELECT true FROM jobs WHERE id = s.job_id) ON CONFLICT DO NOTHING;
  END IF;
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_rerun(old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  WITH added AS (
    INSERT INTO period_runs (root_id, rerun_of, schedule, tick, cause, starts_at, position, kind, value, named_value, maybe_same)
    SELECT new_root, old_root, r.schedule, r.tick, r.cause, r.starts_at, r.position, r.kind, r.value, r.named_value, r.maybe_same
    FROM period_runs r WHERE r.root_id = old_root AND new_root IS NOT NULL ON CONFLICT DO NOTHING RETURNING root_id
  ) INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'started' FROM added ON CONFLICT DO NOTHING;
  IF NOT FOUND THEN
    PERFORM _record_older_rerun(old_root, new_root) FROM jobs WHERE id = new_root AND strpos(meta::text, '"coppice.scheduled_at":') > 0;
    IF (SELECT strpos(meta::text, '"coppice.schedule":') > 0 FROM jobs WHERE id = new_root)
        AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = new_root) AND EXISTS (SELECT FROM jobs
          WHERE root_id = new_root AND parent_id BETWEEN new_root AND new_root AND strpos(meta::text, '"coppice.needs":') > 0) THEN
      RAISE object_not_in_prerequisite_state USING MESSAGE = format('tree %s has steps with needs, and its schedule has been deleted', old_root);
    END IF;
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_rerun FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_schedule() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  new_kind text;
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  IF strpos(NEW.job::text, '"once":') > 0 AND NEW.job::text <> OLD.job::text THEN
    PERFORM _apply_once_steps(r) FROM period_runs r WHERE schedule = NEW.name AND state IN ('running', 'stalled');
  END IF;
  new_kind := _period_kind(NEW.params);
  IF TG_OP = 'UPDATE' AND new_kind = _period_kind(OLD.params) THEN
    RETURN NULL;
  END IF;
  PERFORM FROM periods p WHERE p.schedule = OLD.name ORDER BY p.starts_at, p.position, p.kind FOR UPDATE;
  IF TG_OP = 'UPDATE' THEN
    UPDATE periods SET expected = NOT expected WHERE schedule = OLD.name AND kind <> 'tick' AND expected <> (new_kind <> 'tick');
    UPDATE schedules SET covered_before = covered WHERE name = OLD.name;
  ELSE
    PERFORM FROM period_runs WHERE schedule = OLD.name ORDER BY root_id FOR UPDATE;
    DELETE FROM periods WHERE schedule = OLD.name;
    WITH runs AS (DELETE FROM period_runs WHERE schedule = OLD.name RETURNING root_id)
    DELETE FROM period_steps WHERE root_id = ANY (ARRAY(SELECT root_id FROM runs));
  END IF;
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_schedule FROM PUBLIC;
CREATE TRIGGER set_missing BEFORE INSERT OR UPDATE OF state, reason, expected, given_up_at ON "${COPPICE_SCHEMA:-coppice}".periods FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".set_missing();
CREATE CONSTRAINT TRIGGER record_periods AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".period_changes INITIALLY DEFERRED FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".record_periods();
CREATE TRIGGER run_left AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.meta IS NOT NULL AND (OLD.stalled_at IS NOT NULL OR OLD.parent_id IS NULL OR (OLD.parent_round IS NULL AND OLD.parent_id = OLD.root_id))
    AND strpos(OLD.meta::text, '"coppice.schedule":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();
CREATE TRIGGER run_stalled AFTER UPDATE OF stalled_at ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN ((NEW.dead <> OLD.dead OR NEW.stalled_at IS DISTINCT FROM OLD.stalled_at) AND strpos(OLD.meta::text, '"coppice.schedule":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();
CREATE TRIGGER run_restored AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (OLD.meta IS NOT NULL AND strpos(OLD.meta::text, '"coppice.schedule":') > 0
    AND (OLD.parent_id IS NULL OR (OLD.parent_round IS NULL AND OLD.parent_id = OLD.root_id) OR current_setting('coppice.completing', true) = 'true'))
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();
CREATE TRIGGER run_dismissed AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs FOR EACH ROW
  WHEN (strpos(NEW.meta::text, '"coppice.schedule":') > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();
CREATE TRIGGER run_undismissed AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dismissed_jobs FOR EACH ROW
  WHEN (strpos(OLD.meta::text, '"coppice.schedule":') > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_runs();
CREATE TRIGGER follow_schedule AFTER DELETE OR UPDATE OF params ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_schedule();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules ADD COLUMN needs_schema integer NOT NULL DEFAULT 0;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedule_waits ADD COLUMN deadline_jobs bigint[];
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_schema() RETURNS trigger LANGUAGE plpgsql AS
$$$$ BEGIN
  IF nullif(current_setting('coppice.knows_schema', true), '')::integer >= OLD.needs_schema THEN
    RETURN NEW;
  ELSIF TG_NAME = 'note_older_schema' THEN
    NEW.error := OLD.error;
    NEW.error_at := OLD.error_at;
    NEW.outdated_at := now();
    NEW.outdated_program := format('%s (role %s, from %s)', coalesce(nullif(current_setting('application_name'), ''), 'a program'),
      session_user, coalesce(host(inet_client_addr()), 'the database''s host'));
    RETURN NEW;
  ELSIF (NEW.runs_started, NEW.version, NEW.params::text) IS DISTINCT FROM (OLD.runs_started, OLD.version, OLD.params::text)
      OR ((NEW.paused_at, NEW.note) IS NOT DISTINCT FROM (OLD.paused_at, OLD.note) AND NEW.removed_at IS NULL)
      OR (NEW.paused_at IS NOT NULL AND NEW.ticks_skipped <> OLD.ticks_skipped) THEN
    RAISE EXCEPTION 'this program is too old for schedule %; use a release of Coppice with schema version % or later',
      OLD.name, OLD.needs_schema USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  NEW.needs_schema := OLD.needs_schema;
  NEW.backfill := (OLD.backfill::jsonb || jsonb_build_object('paused', NEW.backfill -> 'paused'))::json;
  RETURN NEW;
END $$$$;
CREATE TRIGGER require_schema BEFORE UPDATE OF runs_started, cron, params ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  WHEN (OLD.needs_schema > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_schema();
CREATE TRIGGER note_older_schema BEFORE UPDATE OF error_at ON "${COPPICE_SCHEMA:-coppice}".schedules FOR EACH ROW
  WHEN (OLD.needs_schema > 0 AND NEW.error_at = now()) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".require_schema();
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".suspend_deadlines() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$$$ BEGIN
  EXECUTE format($$q$$WITH limited AS MATERIALIZED (
      SELECT id, deadline_at - created_at AS deadline FROM %1$$I.jobs
      WHERE id = ANY ($$2 || ARRAY(SELECT id FROM %1$$I.jobs WHERE root_id = $$2 AND parent_id IS NOT NULL))
        AND (isfinite(deadline_at) AND closing IS NULL) IS TRUE FOR UPDATE SKIP LOCKED
    ), saved AS (
      INSERT INTO %1$$I.lifted_deadlines (job_id, deadline) SELECT id, deadline FROM limited ON CONFLICT DO NOTHING
    ), lifted AS (
      UPDATE %1$$I.jobs SET deadline_at = NULL WHERE id = ANY (ARRAY(SELECT id FROM limited))
    )
    UPDATE %1$$I.schedule_waits SET deadline_jobs = ARRAY(SELECT id FROM limited)
    WHERE schedule = $$1 AND root_id = $$2 AND EXISTS (SELECT FROM limited)$$q$$, TG_TABLE_SCHEMA)
  USING NEW.schedule, NEW.root_id;
  RETURN NULL;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".start_deadlines() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS
$$$$ BEGIN
  EXECUTE format($$q$$WITH locked AS MATERIALIZED (
      SELECT id FROM %1$$I.jobs WHERE id = ANY ($$1 || ARRAY(SELECT id FROM %1$$I.jobs WHERE root_id = $$1 AND parent_id IS NOT NULL))
      ORDER BY id FOR UPDATE
    )
    UPDATE %1$$I.jobs j SET deadline_at = clock_timestamp() + (SELECT deadline FROM %1$$I.lifted_deadlines WHERE job_id = j.id)
    WHERE id = ANY (ARRAY(SELECT id FROM locked INTERSECT SELECT unnest($$2)))$$q$$, TG_TABLE_SCHEMA)
  USING OLD.root_id, OLD.deadline_jobs;
  RETURN NULL;
END $$$$;
CREATE TRIGGER suspend_deadlines AFTER INSERT OR UPDATE OF root_id ON "${COPPICE_SCHEMA:-coppice}".schedule_waits FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".suspend_deadlines();
CREATE TRIGGER start_deadlines AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".schedule_waits FOR EACH ROW
  WHEN (OLD.deadline_jobs IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".start_deadlines();
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".rerun_outcomes (
  root_id bigint      NOT NULL,
  bulk_id bigint,
  due_at  timestamptz NOT NULL DEFAULT now() + interval '1 day',
  outcome text,
  CONSTRAINT rerun_outcomes_pkey PRIMARY KEY (root_id)
);
CREATE INDEX rerun_outcomes_bulk ON "${COPPICE_SCHEMA:-coppice}".rerun_outcomes (bulk_id, root_id) WHERE bulk_id IS NOT NULL;
CREATE INDEX rerun_outcomes_due ON "${COPPICE_SCHEMA:-coppice}".rerun_outcomes (due_at);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_rerun(root bigint, how text) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  INSERT INTO rerun_outcomes (root_id, outcome) SELECT root, how
  WHERE EXISTS (SELECT FROM reruns WHERE root_id = root) ON CONFLICT (root_id) DO UPDATE SET outcome = how;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_rerun FROM PUBLIC;
CREATE TRIGGER failed_tree_left AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (CASE WHEN OLD.parent_id IS NOT NULL THEN OLD.stalled_at IS NOT NULL
    ELSE strpos(OLD.meta::text, '"coppice.on_failure":') > 0 OR strpos(OLD.meta::text, '"coppice.failed_tree":') > 0
      OR strpos(OLD.meta::text, '"coppice.rerun_of":') > 0 END)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('left');
CREATE TRIGGER bulk_rerun AFTER UPDATE OF bulk_id ON "${COPPICE_SCHEMA:-coppice}".reruns FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_failures('bulk');
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_values(field text, lowest integer, highest integer, names text) RETURNS integer[]
LANGUAGE plpgsql AS
$$$$ DECLARE
  item text[];
  low integer;
  high integer;
  result integer[];
BEGIN
  FOR item IN SELECT regexp_matches(field, '(?:[*?]|([a-z0-9]+)(?:-([a-z0-9]+))?)(?:/([0-9]+))?', 'g') LOOP
    FOR i IN 1..2 LOOP
      item[i] := CASE WHEN item[i] ~ '[a-z]' THEN (lowest + strpos(names, left(item[i], 3)) / 4)::text ELSE item[i] END;
    END LOOP;
    low := coalesce(item[1]::integer, lowest);
    high := coalesce(item[2]::integer, CASE WHEN item[1] IS NOT NULL AND item[3] IS NULL THEN low ELSE highest END);
    IF highest = 6 AND low = 7 THEN -- Sunday is both 0 and 7
      low := 0;
      high := high % 7;
    ELSIF high < low THEN
      high := 7;
    END IF;
    result := result || ARRAY(SELECT n % (highest + 1) FROM generate_series(low, high, coalesce(item[3]::integer, 1)) AS n);
  END LOOP;
  RETURN ARRAY(SELECT DISTINCT unnest(result));
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_values FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_ticks(expression text, first_day date, last_tick timestamptz) RETURNS timestamptz[]
LANGUAGE plpgsql AS
$$$$ DECLARE
  tidy text := regexp_replace(regexp_replace(lower(expression COLLATE "C"), '#.*|(cron_)?tz=[^[:space:]]*', '', 'g'),
    '[[:space:]]*,[[:space:]]*', ',', 'g');
  f text[];
  seconds integer[];
  minutes integer[];
  hours integer[];
  twice integer[]; -- the hours that fire in both passes when the clock goes back
  step bigint;
  today date := last_tick::date;
  on_date boolean;
  on_weekday boolean;
  ticks timestamptz[] := '{}';
BEGIN
  IF tidy ~ '@every' THEN
    step := (SELECT sum(extract(epoch FROM (coalesce(m[1], '1') || ' ' || m[2])::interval))
      FROM regexp_matches(split_part(tidy, '@every', 2), '([0-9.]+)? *([a-z]+)', 'g') AS m);
    first_day := greatest(first_day, today - least(10000 * step / 86400 + 1, today - first_day)::integer);
    RETURN ARRAY(SELECT to_timestamp(n * step) FROM generate_series(
      ceil(extract(epoch FROM first_day::timestamptz) / step)::bigint, floor(extract(epoch FROM last_tick) / step)::bigint) AS n);
  END IF;
  f := ARRAY(SELECT (regexp_matches(CASE substring(tidy FROM '@([a-z]+)') WHEN 'hourly' THEN '0 * * * *' WHEN 'daily' THEN '0 0 * * *'
    WHEN 'midnight' THEN '0 0 * * *' WHEN 'weekly' THEN '0 0 * * 0' WHEN 'monthly' THEN '0 0 1 * *' WHEN 'yearly' THEN '0 0 1 1 *'
    WHEN 'annually' THEN '0 0 1 1 *' ELSE tidy END, '[a-z0-9*?,/-]+', 'g'))[1]);
  IF cardinality(f) = 5 THEN
    f := '0'::text || f;
  ELSIF cardinality(f) <> 6 THEN
    RETURN ticks;
  END IF;
  seconds := _cron_values(f[1], 0, 59, '');
  minutes := _cron_values(f[2], 0, 59, '');
  hours := _cron_values(f[3], 0, 23, '');
  twice := ARRAY(SELECT h FROM unnest(hours) AS h WHERE cardinality(hours) = 24 OR (f[1] ~ '[*?/-]' AND cardinality(seconds) > 1)
    OR (f[2] ~ '[*?/-]' AND cardinality(minutes) > 1) OR (f[3] ~ '[*?/-]' AND hours && ARRAY[(h + 1) % 24, (h + 23) % 24]));
  WHILE today >= first_day AND cardinality(ticks) < 10000 LOOP
    on_date := extract(day FROM today)::integer = ANY (_cron_values(f[4], 1, 31, ''));
    on_weekday := extract(dow FROM today)::integer = ANY (_cron_values(f[6], 0, 6, 'sun mon tue wed thu fri sat'));
    IF extract(month FROM today)::integer = ANY (_cron_values(f[5], 1, 12, 'jan feb mar apr may jun jul aug sep oct nov dec'))
      AND ((on_date AND on_weekday) OR ((on_date OR on_weekday) AND f[4] || f[6] !~ '[*?]'))
    THEN
      -- The server reads a repeated time as its second pass. A time in a gap fires at the end of the gap.
      ticks := ticks || ARRAY(SELECT DISTINCT tick FROM (
          SELECT h, wall, wall::timestamptz AS late, (wall - interval '1 day')::timestamptz + interval '24 hours' AS early FROM (
            SELECT h, today + make_time(h, m, s) AS wall FROM unnest(hours) AS h, unnest(minutes) AS m, unnest(seconds) AS s) w) w,
        unnest(CASE WHEN late::timestamp <> wall THEN ARRAY(SELECT min(t) FROM generate_series(
            date_trunc('minute', late) - interval '3 hours', late, interval '1 minute') AS t WHERE t::timestamp > wall)
          WHEN early::timestamp <> wall THEN ARRAY[late] WHEN h = ANY (twice) THEN ARRAY[early, late] ELSE ARRAY[early] END) AS tick
        WHERE tick <= last_tick);
    END IF;
    today := today - 1;
  END LOOP;
  RETURN ticks;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._cron_ticks FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._periods_of(definition json, first_tick timestamptz, last_tick timestamptz)
RETURNS TABLE (tick timestamptz, starts_at timestamptz, place integer, value text) LANGUAGE plpgsql SET timezone = 'UTC' AS
$$$$ DECLARE
  zone_name text := replace(btrim(coalesce(substring(definition ->> 'cron' FROM '[Tt][Zz]=([^[:space:]]*)'),
    nullif(definition ->> 'zone', ''), 'UTC'), ' "'''), ' ', '_');
  fixed text[] := regexp_match(zone_name, '^(?:UTC|GMT)?_?([+-])([0-9][0-9]?):?([0-5][0-9])?$$', 'i');
  shift interval := (SELECT replace(p ->> 'date', 'mo', 'mon') FROM json_array_elements(definition -> 'params') AS p WHERE p ->> 'date' <> '' LIMIT 1);
  ticks timestamptz[];
BEGIN
  IF (SELECT p ->> 'time' FROM json_array_elements(definition -> 'params') AS p WHERE p ->> 'date' <> '' OR p ->> 'time' <> '' LIMIT 1) <> '' THEN
    RETURN;
  END IF;
  -- The offset is not named UTC, because PostgreSQL 18 would then give that name the offset too.
  PERFORM set_config('timezone', CASE WHEN fixed IS NOT NULL THEN format('FIXED%s%s:%s', translate(fixed[1], '+-', '-+'), fixed[2], coalesce(fixed[3], '00'))
    WHEN upper(zone_name) = 'Z' THEN 'UTC' ELSE zone_name END, true); -- until this function returns
  IF shift IS NOT NULL OR first_tick < last_tick THEN -- with an offset in months, up to four days have one value
    ticks := _cron_ticks(definition ->> 'cron', first_tick::date - CASE WHEN date_trunc('month', shift) <> '0' THEN 3 ELSE 0 END, last_tick);
  END IF;
  IF (ticks @> ARRAY[last_tick]) IS NOT TRUE THEN -- another expression gave them
    ticks := ARRAY(SELECT first_tick UNION SELECT last_tick);
  END IF;
  RETURN QUERY SELECT * FROM (
    SELECT t, coalesce(d AT TIME ZONE 'UTC', t), CASE WHEN d IS NULL THEN 0 ELSE row_number() OVER (PARTITION BY d ORDER BY t)::integer - 1 END,
      coalesce(to_char(d, 'YYYY-MM-DD'), (to_json(t AT TIME ZONE 'UTC') #>> '{}') || 'Z')
    FROM (SELECT t, t::date + shift AS d FROM unnest(ticks) AS t) u) p WHERE t >= first_tick ORDER BY t DESC LIMIT 10000;
EXCEPTION WHEN data_exception THEN
  RETURN;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._periods_of FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_ticks(s "${COPPICE_SCHEMA:-coppice}".schedules, definition json, r "${COPPICE_SCHEMA:-coppice}".schedule_runs) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  its_kind text := _period_kind(definition -> 'params');
BEGIN
  INSERT INTO periods (schedule, starts_at, position, kind, value, tick, state, reason, expected)
  SELECT s.name, p.starts_at, p.place, its_kind, p.value, p.tick, r.state, r.reason, its_kind <> 'tick' AND its_kind = _period_kind(s.params)
  FROM _periods_of(definition, r.scheduled_at, r.through_at) p
  WHERE width_bucket((extract(epoch FROM p.tick) * 1000000)::bigint, s.covered) % 2 = 0 ON CONFLICT DO NOTHING;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_ticks FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_run(s "${COPPICE_SCHEMA:-coppice}".schedules, definition json, r "${COPPICE_SCHEMA:-coppice}".schedule_runs) RETURNS boolean
LANGUAGE plpgsql AS
$$$$ DECLARE
  its_kind text := _period_kind(definition -> 'params');
  param text := (SELECT d ->> 'name' FROM json_array_elements(definition -> 'params') AS d WHERE d ->> 'date' <> '' LIMIT 1);
  root record;
  p record;
  given text;
BEGIN
  SELECT * INTO root FROM (SELECT args, created_at FROM jobs WHERE id = r.job_id UNION ALL SELECT args, created_at FROM dead_jobs WHERE id = r.job_id
    UNION ALL SELECT args, created_at FROM history WHERE id = r.job_id) j LIMIT 1;
  SELECT * INTO p FROM _periods_of(definition, r.scheduled_at, r.scheduled_at);
  BEGIN
    given := substring(root.args ->> param FROM '^[0-9]{4}-[0-9]{2}-[0-9]{2}$$');
    IF r.cause = 'trigger' AND ((param IS NOT NULL AND given IS NULL) OR EXISTS (SELECT FROM json_array_elements(s.params) AS d
      WHERE d ->> 'name' IS DISTINCT FROM param AND (root.args ->> (d ->> 'name') = coalesce(d ->> 'default', (
        SELECT o.value FROM _periods_of(json_build_object('cron', definition ->> 'cron', 'zone', definition ->> 'zone', 'params', json_build_array(d)),
          r.scheduled_at, r.scheduled_at) o WHERE given = p.value))) IS NOT TRUE))
    THEN
      p.value := NULL;
    ELSIF its_kind = 'date' AND given IS NOT NULL THEN
      p.starts_at := given::timestamp AT TIME ZONE 'UTC';
      p.value := given;
    END IF;
  EXCEPTION WHEN data_exception THEN -- the args cannot be parsed
    p.value := CASE WHEN r.cause <> 'trigger' THEN p.value END;
  END;
  INSERT INTO period_runs (root_id, schedule, tick, cause, state, started_at, starts_at, position, kind, value)
  SELECT r.job_id, s.name, r.scheduled_at, r.cause, CASE WHEN r.state IN ('completed', 'cancelled') THEN r.state ELSE 'ended' END,
    coalesce(root.created_at, r.started_at), k.* FROM (SELECT) one
  LEFT JOIN (SELECT p.starts_at, coalesce(p.place, 0), its_kind, p.value) k ON p.value IS NOT NULL ON CONFLICT DO NOTHING;
  IF FOUND THEN
    INSERT INTO period_changes (root_id, job_id, event) VALUES (r.job_id, r.job_id, 'started') ON CONFLICT DO NOTHING;
  END IF;
  RETURN p.value IS NOT NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_run FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_rerun(old_root bigint, new_root bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  PERFORM _record_older_run(s, json_strip_nulls(json_build_object('cron', s.cron, 'zone', s.zone, 'params', s.params)),
    json_populate_record(NULL::schedule_runs, json_build_object('job_id', j.id, 'scheduled_at', j.meta ->> 'coppice.scheduled_at',
      'cause', coalesce(substring(j.meta ->> 'coppice.schedule_cause' FROM '^(tick|backfill)$$'), 'trigger'))))
  FROM jobs j JOIN schedules s ON s.name = j.meta ->> 'coppice.schedule' AND j.queue = ANY (s.queues)
  WHERE j.id = new_root AND j.meta ->> 'coppice.failed_tree' IS NULL AND j.meta ->> 'coppice.scheduled_at' ~ '^[0-9]{4}-'
    AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = new_root) AND (SELECT bool_or(action = 'detach' AND job_id = root_id) FROM audit
      WHERE root_id = (SELECT original_id FROM reruns WHERE root_id = old_root)) IS NOT TRUE;
  UPDATE period_runs SET rerun_of = old_root WHERE root_id = new_root;
EXCEPTION WHEN data_exception THEN -- anyone can insert a job with such metadata
  RETURN;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_older_rerun FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_older_scheduler() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
  s record;
  definition json;
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  SELECT c AS whole, updated_at, json_strip_nulls(json_build_object('cron', cron, 'zone', zone, 'params', params)) AS settings INTO s
  FROM schedules c WHERE name = NEW.schedule;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  IF OLD.state = 'queued' AND NEW.state <> 'queued' AND NEW.cause = 'tick' THEN -- it is recorded anew below
    DELETE FROM periods WHERE schedule = NEW.schedule AND state = 'queued' AND tick = NEW.scheduled_at;
  END IF;
  IF NEW.started_at IS NULL AND NEW.cause = 'tick' THEN
    definition := (SELECT detail -> 'before' FROM audit WHERE s.updated_at = now() AND at = now()
      AND CASE WHEN action = 'schedule_update' THEN detail ->> 'schedule' = NEW.schedule END LIMIT 1);
    NEW.scheduled_at := CASE WHEN NEW.ticks = OLD.ticks + 1 THEN NEW.through_at ELSE coalesce(OLD.through_at, NEW.scheduled_at) END;
    PERFORM _record_older_ticks(s.whole, coalesce(definition, s.settings), NEW);
  ELSIF NEW.started_at IS NOT NULL AND OLD.started_at IS NULL AND NOT EXISTS (SELECT FROM period_runs WHERE root_id = NEW.job_id) THEN
    IF NOT _record_older_run(s.whole, s.settings, NEW) AND NEW.cause <> 'trigger' THEN
      UPDATE schedules SET covered_before = covered WHERE name = NEW.schedule;
    END IF;
  END IF;
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_older_scheduler FROM PUBLIC;
CREATE CONSTRAINT TRIGGER follow_older_scheduler AFTER INSERT OR UPDATE ON "${COPPICE_SCHEMA:-coppice}".schedule_runs INITIALLY DEFERRED FOR EACH ROW
  WHEN (current_setting('coppice.records_periods', true) IS DISTINCT FROM 'on') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_older_scheduler();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedule_runs ADD COLUMN period_value text, ADD COLUMN period_position integer;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules ADD COLUMN descriptions jsonb;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_runs ADD COLUMN has_needs boolean NOT NULL DEFAULT false, ADD COLUMN named_value text COLLATE "C";
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules ADD COLUMN has_needs boolean NOT NULL DEFAULT false;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".need_steps (
  job_id        bigint  NOT NULL,
  root_id       bigint  NOT NULL,
  waiting_since timestamptz,
  timeout_at    timestamptz,
  released_at   timestamptz,
  resolved      boolean NOT NULL DEFAULT false,
  resolved_for  text COLLATE "C",
  name          text COLLATE "C" NOT NULL,
  declared      text    NOT NULL,
  CONSTRAINT need_steps_pkey PRIMARY KEY (job_id)
);
CREATE INDEX need_steps_run ON "${COPPICE_SCHEMA:-coppice}".need_steps (root_id);
CREATE INDEX need_steps_waiting ON "${COPPICE_SCHEMA:-coppice}".need_steps (root_id) WHERE waiting_since IS NOT NULL;
CREATE INDEX need_steps_timeout ON "${COPPICE_SCHEMA:-coppice}".need_steps (timeout_at) WHERE timeout_at IS NOT NULL;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".need_edges (
  job_id      bigint  NOT NULL,
  number      integer NOT NULL,
  need        integer NOT NULL,
  starts_at   timestamptz,
  tick        timestamptz,
  timeout_ms  bigint,
  used_root   bigint,
  used_at     timestamptz,
  outdated_at timestamptz,
  outdated_by bigint,
  waived_at   timestamptz,
  position    integer,
  own         boolean NOT NULL DEFAULT false,
  upstream    text COLLATE "C" NOT NULL,
  step        text COLLATE "C" NOT NULL,
  kind        text COLLATE "C",
  value       text COLLATE "C",
  problem     text,
  waived_by   text,
  waived_why  text,
  CONSTRAINT need_edges_pkey PRIMARY KEY (job_id, number)
);
CREATE INDEX need_edges_upstream ON "${COPPICE_SCHEMA:-coppice}".need_edges (upstream, starts_at, step);
CREATE INDEX need_edges_outdated ON "${COPPICE_SCHEMA:-coppice}".need_edges (job_id) WHERE outdated_at IS NOT NULL;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".need_repeats (
  bulk_id   bigint      NOT NULL,
  starts_at timestamptz NOT NULL,
  position  integer     NOT NULL,
  schedule  text COLLATE "C" NOT NULL,
  kind      text COLLATE "C" NOT NULL,
  step      text COLLATE "C" NOT NULL,
  CONSTRAINT need_repeats_pkey PRIMARY KEY (schedule, starts_at, position, kind, step, bulk_id)
);
CREATE INDEX need_repeats_bulk ON "${COPPICE_SCHEMA:-coppice}".need_repeats (bulk_id);
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".need_checks (
  due_at    timestamptz NOT NULL DEFAULT now(),
  id        uuid        NOT NULL DEFAULT gen_random_uuid(),
  root_id   bigint,
  starts_at timestamptz,
  doubtful  boolean     NOT NULL DEFAULT false,
  upstream  text COLLATE "C",
  CONSTRAINT need_checks_pkey PRIMARY KEY (due_at, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000, vacuum_truncate = false);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".need_state(
  schema_name text, e "${COPPICE_SCHEMA:-coppice}".need_edges, OUT met boolean, OUT root bigint, OUT ended timestamptz, OUT newer boolean
) STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  outcome text;
BEGIN
  SELECT p.root_id, p.state INTO root, outcome FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind);
  IF root IS NOT NULL AND e.step <> '' THEN
    SELECT bool_and((s.step).state = 'skipped' OR ((s.step).state = 'completed' AND s.standing = 'completed')),
      max(greatest((s.done).ended_at, CASE WHEN (s.step).state = 'skipped' THEN (s.step).ended_at END)),
      bool_or(CASE
        WHEN s.changed_in IS NULL AND e.outdated_at IS NULL THEN false -- the change is from before the upgrade
        WHEN s.changed_in = e.used_root AND e.waived_at IS NOT NULL THEN false -- an operator accepted that run while it was in progress
        WHEN e.used_at IS NULL THEN s.standing = 'completed' AND (s.changed_at <= e.waived_at) IS NOT TRUE
        WHEN s.standing = 'undone' THEN e.used_at <= (s.done).ended_at OR e.outdated_at IS NOT NULL
        WHEN s.standing = 'absent' THEN (s.step).ended_at > e.used_at AND (s.step).ran_in IS NOT NULL -- the completion has left no record
        ELSE s.changed_at > e.used_at END)
    INTO met, ended, newer FROM standing_steps(schema_name, ARRAY[root], e.step) s;
  END IF;
  IF met IS NULL AND root IS NOT NULL THEN
    IF e.step = '' OR (SELECT count(*) FROM period_steps WHERE root_id = root) >= 1000 THEN
      met := outcome = 'completed';
      ended := (SELECT ended_at FROM period_runs WHERE root_id = root);
      -- An operator can complete a dead step after the run has ended, which changes the period's work without opening the run again.
      IF met AND EXISTS (SELECT FROM period_runs r
          WHERE (r.schedule, r.starts_at, r.position, r.kind) = (e.upstream, e.starts_at, e.position, e.kind) AND r.operator_completed) THEN
        ended := greatest(ended, (SELECT max(changed_at) FROM standing_steps(schema_name, ARRAY[root], NULL)
          WHERE (done).by_operator AND standing = 'completed' AND changed_in IS NOT NULL));
      END IF;
      newer := CASE WHEN e.used_at IS NULL THEN met ELSE coalesce(ended > e.used_at, true) END;
      -- A run may have changed nothing: it was cancelled, or its once-only steps found their work done and its root does none. Without
      -- steps, the record does not tell whether it began.
      IF newer AND (outcome = 'cancelled' OR (met AND e.used_at IS NOT NULL
          AND (SELECT bool_or(once AND state = 'skipped') FROM period_steps WHERE root_id = root)
          AND (SELECT starts_with(kind, 'pipeline:') FROM schedules WHERE name = e.upstream))) THEN
        newer := (SELECT bool_or((coalesce(changed_at, CASE WHEN (step).state <> 'skipped' THEN (step).started_at END) > e.used_at) IS TRUE)
          FROM standing_steps(schema_name, ARRAY[root], NULL)) IS NOT FALSE;
      END IF;
    ELSIF e.own THEN -- a new step has no predecessor
      met := e.step = (SELECT name FROM need_steps WHERE job_id = e.job_id);
    END IF;
  END IF;
  IF e.own AND met IS NOT TRUE AND e.kind IS NOT NULL THEN -- nor has the first period whose outcome is known
    met := coalesce(outcome = 'ended', (SELECT true FROM periods p
      WHERE p.schedule = e.upstream AND (p.starts_at, p.position) < (e.starts_at, e.position) AND p.kind = e.kind LIMIT 1) IS NULL);
  END IF;
  IF met AND outcome IN ('dead', 'cancelled') AND ended IS NOT NULL THEN
    met := (SELECT undone FROM period_runs WHERE root_id = root) IS NOT TRUE;
    newer := newer OR (NOT met AND e.used_at IS NOT NULL); -- the work that the step used is gone
  END IF;
  IF met THEN
    met := NOT EXISTS (SELECT FROM pending_requests(schema_name, e, true));
  END IF;
  IF met AND ended IS NOT NULL THEN
    met := NOT EXISTS (SELECT FROM period_steps WHERE root_id = root AND unrepaired AND state <> 'skipped' AND e.step IN ('', name));
  END IF;
  IF met IS NOT TRUE THEN -- a period before its schedule's start does not run, unless that start is moved back
    met := e.tick < (SELECT start_at FROM schedules WHERE name = e.upstream);
  END IF;
  met := met IS TRUE;
  newer := newer IS TRUE AND (e.waived_at IS NULL OR e.used_root IS DISTINCT FROM root); -- an operator may have accepted this run
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".need_state TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".block_for_needs(schema_name text, step bigint) RETURNS boolean
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  s record;
  level bigint[] := ARRAY(SELECT id FROM jobs WHERE id = step AND (state <> 'running') IS TRUE);
  ids bigint[] := '{}';
  locked integer;
  begun boolean;
  parents bigint[];
BEGIN
  IF level = '{}' THEN
    RETURN false;
  END IF;
  SELECT * INTO s FROM need_steps WHERE job_id = step FOR UPDATE SKIP LOCKED;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  WHILE level <> '{}' LOOP
    SELECT count(*), array_agg(id) FILTER (WHERE pending > 0), bool_or(state = 'running' OR closing IS NOT NULL
      OR strpos(meta::text, '"coppice.fanned_out":"' || id || '"') > 0
      OR strpos(coalesce(meta::text, ''), '"coppice.after":') = 0 OR (s.released_at IS NOT NULL AND completed + dead + cancelled + removed > 0)
      OR (sealed AND (round > (meta ->> 'coppice.open_ms' IS NOT NULL)::integer
        OR (s.released_at IS NOT NULL AND meta ->> 'coppice.open_ms' <> '0'))))
    INTO locked, parents, begun FROM (SELECT * FROM jobs WHERE id = ANY (level) FOR NO KEY UPDATE SKIP LOCKED) j;
    IF begun THEN
      RETURN false;
    ELSIF locked < cardinality(level) THEN
      RETURN NULL;
    END IF;
    ids := ids || level;
    level := ARRAY(SELECT c.id FROM unnest(parents) AS u(parent) CROSS JOIN LATERAL (
      SELECT id FROM jobs WHERE root_id = s.root_id AND parent_id BETWEEN u.parent AND u.parent ORDER BY parent_id, id OFFSET 0) c);
  END LOOP;
  WITH blocked AS (
    UPDATE jobs SET state = 'waiting', sealed = false, seal_by = '2250-01-01Z', round = 1, parked = false, claim_seq = claim_seq + 1
    WHERE id = ANY (ids) AND (NOT sealed AND seal_by > '2210-01-01Z') IS NOT TRUE RETURNING queue, group_key, limit_key, root_id, tree_limit
  ) INSERT INTO marks (queue, group_keys, limit_keys, tree_ids)
  SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM blocked
  WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue;
  UPDATE need_steps SET released_at = NULL, resolved = false WHERE job_id = step;
  RETURN true;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".block_for_needs TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".recheck_needs(schema_name text, edges "${COPPICE_SCHEMA:-coppice}".need_edges[]) RETURNS bigint[]
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  e record;
  n record;
  early bigint[] := '{}';
  cleared bigint[] := '{}';
  skipped bigint[] := '{}';
BEGIN
  FOREACH e IN ARRAY edges LOOP
    n := need_state(schema_name, e);
    IF n.newer OR (NOT n.met AND e.waived_at IS NULL) THEN
      early := early || e.job_id;
    END IF;
    IF (CASE WHEN n.newer THEN e.outdated_at IS NULL
        ELSE e.outdated_by = n.root OR (SELECT state = 'cancelled' OR (SELECT bool_and(reused OR s.state IN ('pending', 'skipped')) FROM period_steps s
            WHERE s.root_id = r.root_id AND e.step IN ('', name))
          FROM period_runs r WHERE root_id = e.outdated_by AND n.root IS NOT NULL) END) THEN
      PERFORM FROM need_edges WHERE job_id = e.job_id AND number = e.number FOR UPDATE SKIP LOCKED;
      IF FOUND THEN
        UPDATE need_edges SET outdated_at = CASE WHEN n.newer THEN now() END, outdated_by = CASE WHEN n.newer THEN n.root END
        WHERE job_id = e.job_id AND number = e.number;
        IF NOT n.newer THEN
          cleared := cleared || e.job_id;
        END IF;
      ELSE
        skipped := skipped || e.job_id;
      END IF;
    END IF;
  END LOOP;
  IF cleared <> '{}' THEN -- those steps may meet needs again
    INSERT INTO need_checks (root_id) SELECT root_id FROM period_steps WHERE unrepaired LIMIT 1;
  END IF;
  skipped := skipped || ARRAY(SELECT id FROM (SELECT DISTINCT unnest(early) OFFSET 0) AS u(id) WHERE block_for_needs(schema_name, id) IS NULL);
  RETURN ARRAY(SELECT DISTINCT root_id FROM need_steps WHERE job_id = ANY (skipped));
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".recheck_needs TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".release_needs(schema_name text, roots bigint[], doubtful bigint[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET enable_hashjoin = off SET enable_mergejoin = off AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  released bigint[] := ARRAY(SELECT job_id FROM need_steps WHERE root_id = ANY (doubtful) AND released_at IS NOT NULL);
  steps bigint[];
  unwanted bigint[]; -- those whose conditions are not known to be true
BEGIN
  IF EXISTS (SELECT FROM period_steps WHERE root_id = ANY (roots) AND unrepaired) THEN
    PERFORM review_unrepaired(schema_name);
  END IF;
  steps := ARRAY(SELECT j.id FROM (
      SELECT job_id, root_id FROM need_steps WHERE root_id = ANY (roots) AND released_at IS NULL AND resolved ORDER BY job_id + 0 OFFSET 0) s
    CROSS JOIN LATERAL (SELECT id FROM jobs step WHERE id = s.job_id AND (closing IS NULL AND NOT EXISTS (
        SELECT FROM json_array_elements_text((meta ->> 'coppice.after')::json) AS a(key) WHERE CASE WHEN (SELECT true FROM results
          WHERE parent_id = s.root_id AND child_key >= a.key AND child_key <= a.key ORDER BY child_key LIMIT 1) IS NULL THEN coalesce( -- as in unblock
            (SELECT strpos(coalesce(meta::text, ''), '"coppice.optional":') > 0 FROM dead_jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1),
            (SELECT strpos(step.meta::text, '"coppice.optional":') > 0) AND (SELECT true FROM jobs
              WHERE parent_id = s.root_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS NULL) IS NOT TRUE END)) IS TRUE
      FOR NO KEY UPDATE) j WHERE (SELECT closing IS NULL FROM jobs WHERE id = s.root_id));
  unwanted := ARRAY(SELECT id FROM (SELECT id, parent_id, meta, pending, dead FROM jobs) j WHERE id = ANY (steps)
    AND CASE WHEN strpos(meta::text, '"coppice.if":') > 0 AND pending + dead = 0 THEN conditions_hold(schema_name, parent_id, meta) IS NOT TRUE END);
  IF unwanted <> '{}' THEN
    PERFORM unblock(schema_name, unwanted, '{}');
    steps := ARRAY(SELECT unnest(steps) EXCEPT SELECT unnest(unwanted) ORDER BY 1);
  END IF;
  UPDATE need_steps SET waiting_since = NULL, timeout_at = NULL
  WHERE root_id = ANY (roots) AND waiting_since IS NOT NULL AND job_id NOT IN (SELECT unnest(steps));
  PERFORM FROM (SELECT DISTINCT upstream, starts_at, position, kind FROM (
      SELECT * FROM need_edges WHERE job_id = ANY (steps || released) OFFSET 0) e ORDER BY 1, 2, 3, 4) e
    CROSS JOIN LATERAL (SELECT FROM periods p
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind) FOR SHARE) p;
  IF released <> '{}' THEN
    INSERT INTO need_checks (root_id, doubtful, due_at) SELECT root, true, now() + interval '200 milliseconds'
    FROM unnest(recheck_needs(schema_name, ARRAY(SELECT e FROM need_edges e WHERE job_id = ANY (released)))) AS root;
    INSERT INTO need_checks (root_id) SELECT DISTINCT root_id FROM need_steps WHERE job_id = ANY (released) AND released_at IS NULL;
  END IF;
  WITH decided AS MATERIALIZED ( -- the unmet edge with the shortest timeout; the latest period is the most likely to be unmet
    SELECT u.id, w.* FROM unnest(steps) AS u(id) LEFT JOIN LATERAL (
      SELECT true AS waits, e, (e).timeout_ms * interval '1 millisecond' AS timeout FROM (
        SELECT e FROM need_edges e WHERE job_id = u.id AND waived_at IS NULL ORDER BY timeout_ms, number DESC OFFSET 0) ordered
      WHERE NOT (need_state(schema_name, e)).met LIMIT 1) w ON true
  ), watched AS ( -- a request can end without a change to any run, and only a downstream repair then has a trigger
    INSERT INTO need_checks (root_id, due_at) SELECT root_id, clock_timestamp() + interval '30 seconds' FROM (
      SELECT DISTINCT (SELECT root_id FROM need_steps WHERE job_id = d.id) FROM decided d
      WHERE CASE WHEN d.waits THEN EXISTS (SELECT FROM pending_requests(schema_name, d.e, true) WHERE source <> 'downstream') END) r
    WHERE root_id NOT IN (SELECT root_id FROM need_checks WHERE due_at > statement_timestamp() AND root_id IS NOT NULL)
  ), changed AS (
    UPDATE need_steps s SET released_at = CASE WHEN d.waits IS NULL THEN clock_timestamp() END,
      waiting_since = CASE WHEN d.waits THEN coalesce(s.waiting_since, now()) END, timeout_at = coalesce(s.waiting_since, now()) + d.timeout
    FROM decided d WHERE s.job_id = ANY (ARRAY[d.id])
      AND (d.waits IS NULL OR s.waiting_since IS NULL OR s.timeout_at IS DISTINCT FROM s.waiting_since + d.timeout)
  ) SELECT array_agg(id) INTO steps FROM decided WHERE waits IS NULL;
  IF steps IS NULL THEN
    RETURN;
  END IF;
  UPDATE need_edges e SET outdated_at = NULL, outdated_by = NULL,
    (used_root, used_at) = (SELECT n.root, n.ended FROM need_state(schema_name, e) n
      WHERE n.met OR (n.ended IS NOT NULL AND ( -- a waiver lets it use work that meets no need
        (n.newer AND e.used_at IS NULL) -- it has completed since the waiver; without this note, each recheck would block the step again
        OR (outdated_need(schema_name, n.root, e.step)).job_id IS NOT NULL)))
  WHERE job_id = ANY (steps);
  setting := set_config('coppice.releasing', 'on', true);
  PERFORM unblock(schema_name, steps, '{}');
  setting := set_config('coppice.releasing', '', true);
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".release_needs TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_need_steps(schema_name text, root bigint, source bigint) RETURNS boolean
LANGUAGE plpgsql AS
$$$$ DECLARE
  step record;
  before need_steps;
  later_work jsonb; -- by the id of a copy or a skipped step: the job that has completed its step since
BEGIN
  FOR step IN
    SELECT id, coalesce(child_key, kind) AS name, meta ->> 'coppice.needs' AS declared, blocked,
      row_number() OVER (PARTITION BY coalesce(child_key, kind) ORDER BY id) AS nth
    FROM (
      SELECT id, child_key, kind, meta, NOT sealed AND seal_by > '2210-01-01Z' AS blocked FROM jobs
      WHERE root_id = root AND parent_id BETWEEN root AND root
      UNION ALL SELECT id, child_key, kind, meta, false FROM history WHERE root_id = root AND parent_id BETWEEN root AND root AND source IS NOT NULL
    ) j WHERE CASE WHEN strpos(meta::text, '"coppice.needs":') > 0 THEN meta ->> 'coppice.needs' IS NOT NULL END
  LOOP
    before := NULL;
    IF NOT step.blocked THEN
      IF later_work IS NULL THEN
        SELECT coalesce(jsonb_object_agg((s.step).job_id, (s.done).job_id), '{}') INTO later_work
        FROM standing_steps(schema_name, ARRAY[root], NULL) s WHERE (s.done).root_id <> root AND CASE (s.step).state WHEN 'completed' THEN true
          WHEN 'skipped' THEN (s.done).root_id > source END; -- otherwise source has the edges of that work, and what was accepted since
      END IF;
      SELECT * INTO before FROM need_steps WHERE job_id = coalesce((later_work ->> step.id::text)::bigint,
        (SELECT job_id FROM need_steps WHERE root_id = source AND name = step.name ORDER BY job_id + 0 OFFSET step.nth - 1 LIMIT 1));
    END IF;
    INSERT INTO need_steps (job_id, root_id, name, declared, released_at, resolved, resolved_for)
    VALUES (step.id, root, step.name, step.declared, before.released_at, before.released_at IS NOT NULL, before.resolved_for) ON CONFLICT DO NOTHING;
    CONTINUE WHEN NOT FOUND OR step.blocked;
    CONTINUE WHEN block_for_needs(schema_name, step.id) OR before.released_at IS NULL;
    INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', step.id)) copy
    WHERE e.job_id = before.job_id;
  END LOOP;
  RETURN FOUND;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._add_need_steps FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._follow_needs(run "${COPPICE_SCHEMA:-coppice}".period_runs, was text, previous bigint, changes "${COPPICE_SCHEMA:-coppice}".period_changes[]) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  schema_name text := (current_schemas(false))[2];
  change period_changes;
  started boolean := false;
  retried boolean := false;
  changed bigint[] := '{}';
  is_undone boolean := false;
  skipped record;
  took_over boolean := false;
  names text[];
  edges need_edges[];
BEGIN
  FOREACH change IN ARRAY changes LOOP
    started := started OR change.event = 'started';
    retried := retried OR change.event = 'retried';
    changed := changed || change.job_id;
  END LOOP;
  IF run.has_needs THEN
    UPDATE need_steps SET waiting_since = NULL, timeout_at = NULL WHERE job_id = ANY (ARRAY(SELECT job_id FROM need_steps s
      WHERE job_id = ANY (changed) AND waiting_since IS NOT NULL AND (SELECT true FROM jobs WHERE id = s.job_id) IS NULL FOR UPDATE SKIP LOCKED));
    PERFORM block_for_needs(schema_name, job_id) FROM need_steps s WHERE root_id = run.root_id AND (started OR retried)
      AND (started OR job_id = ANY (changed) OR (SELECT pending > 0 FROM jobs WHERE id = s.job_id) -- changed has only recorded steps
        OR (SELECT true FROM period_steps WHERE root_id = s.root_id AND job_id = s.job_id) IS NULL);
  ELSIF started AND _add_need_steps(schema_name, run.root_id, coalesce(run.rerun_of, previous)) THEN
    run.has_needs := true;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END IF;
  IF run.has_needs THEN
    -- A step that its condition skips leaves the period's earlier work in place, so it takes over the edges of that work. So does a
    -- once-only step that was released, and then found its work done.
    FOR skipped IN
      SELECT s.job_id AS id, earlier.job_id FROM (
        SELECT job_id, name, released_at FROM need_steps n WHERE root_id = run.root_id AND (started OR job_id = ANY (changed))
          AND (SELECT state = 'skipped' AND (n.released_at IS NULL OR (once AND NOT started)) FROM period_steps
            WHERE root_id = n.root_id AND job_id = n.job_id) OFFSET 0) s
      CROSS JOIN LATERAL (SELECT n.* FROM period_runs r CROSS JOIN LATERAL (
          SELECT * FROM need_steps WHERE root_id = r.root_id AND name = s.name AND released_at IS NOT NULL OFFSET 0) n
        WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND r.root_id <> run.root_id
          AND (s.released_at IS NULL OR (SELECT state IN ('completed', 'skipped') FROM period_steps WHERE root_id = n.root_id AND job_id = n.job_id))
        ORDER BY n.released_at DESC, n.job_id DESC LIMIT 1) earlier
    LOOP
      PERFORM _take_over_edges(skipped.id, skipped.job_id);
      took_over := true;
    END LOOP;
    INSERT INTO need_checks (root_id, doubtful) VALUES (run.root_id, started OR retried OR took_over);
    -- Only the current run is judged, so each of its steps must have the edges of the work that stands. That work may be newer than
    -- the run: an operator has completed a dead letter of another run, or a retry has made an older run current again.
    IF previous <> run.root_id AND NOT started THEN
      INSERT INTO need_checks (root_id, doubtful) SELECT p.root_id, true FROM periods p, standing_steps(schema_name, ARRAY[p.root_id], NULL) s
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND CASE
        WHEN (s.step).state NOT IN ('completed', 'skipped') OR (s.done).root_id = p.root_id THEN false
        WHEN (s.done).job_id = ANY (changed) OR (p.root_id = run.root_id AND (s.done).ended_at > (s.step).ended_at)
          THEN _take_over_edges((s.step).job_id, (s.done).job_id) END;
    END IF;
  END IF;
  IF run.state IN ('dead', 'cancelled') THEN
    is_undone := run.undone OR (SELECT f.undoes AND NOT f.retried AND f.job_id IS NOT NULL FROM failures f WHERE f.root_id = run.root_id) IS TRUE;
  END IF;
  IF is_undone <> run.undone THEN
    UPDATE period_runs SET undone = is_undone WHERE root_id = run.root_id;
    retried := true; -- for the steps that need it, the effect is the same
  END IF;
  IF started AND previous IS NULL AND run.kind IS NOT NULL THEN -- a releaser that is adding edges could not lock a new period
    INSERT INTO need_checks (upstream, starts_at) SELECT run.schedule, run.starts_at
    WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0) AND EXISTS (SELECT FROM period_steps WHERE root_id = run.root_id AND state <> 'pending');
  END IF;
  IF NOT EXISTS (SELECT FROM need_edges WHERE upstream = run.schedule AND starts_at = run.starts_at) THEN
    RETURN;
  ELSIF started OR retried OR run.state <> was THEN
    edges := ARRAY(SELECT e FROM need_edges e WHERE upstream = run.schedule AND starts_at = run.starts_at AND position = run.position
      AND (started OR retried OR previous IS DISTINCT FROM run.root_id OR step NOT IN (
        SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id <> ALL (changed) EXCEPT
        SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id = ANY (changed))));
  ELSE
    names := ARRAY(SELECT name FROM period_steps WHERE root_id = run.root_id AND job_id = ANY (changed));
    IF EXISTS (SELECT FROM unnest(changes) c WHERE c.by_operator) THEN -- the only change to the whole run that leaves its state as it was
      names := names || ''::text;
    END IF;
    edges := ARRAY(SELECT e FROM need_edges e
      WHERE upstream = run.schedule AND starts_at = run.starts_at AND step = ANY (names) AND position = run.position);
  END IF;
  IF edges <> '{}' THEN
    PERFORM _examine_edges(schema_name, edges, started OR retried);
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._follow_needs FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._examine_edges(schema_name text, edges "${COPPICE_SCHEMA:-coppice}".need_edges[], withdrawn boolean) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  WITH found_steps AS MATERIALIZED (
    SELECT e, s.* FROM unnest(edges) e CROSS JOIN LATERAL (
      SELECT root_id, released_at IS NOT NULL AS released FROM need_steps WHERE job_id = e.job_id OFFSET 0) s
  ), noted AS (
    INSERT INTO need_checks (root_id, doubtful) SELECT root_id, withdrawn OR bool_or(released) FROM found_steps GROUP BY root_id
  ) SELECT array_agg(e) INTO edges FROM found_steps WHERE released;
  IF edges IS NOT NULL THEN
    PERFORM recheck_needs(schema_name, edges);
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._examine_edges FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true); -- until this function returns
BEGIN
  IF TG_TABLE_SCHEMA = '$$user' THEN -- which no search_path can hold
    RETURN NULL;
  ELSIF TG_TABLE_NAME = 'schedules' THEN
    INSERT INTO need_checks (upstream) SELECT coalesce(NEW.name, OLD.name) WHERE EXISTS (SELECT FROM need_steps WHERE job_id > 0);
  ELSIF TG_TABLE_NAME = 'need_repeats' THEN
    INSERT INTO need_checks (upstream, starts_at, doubtful) SELECT DISTINCT schedule, starts_at, TG_OP = 'INSERT' FROM changed;
    IF TG_OP = 'INSERT' THEN
      PERFORM _examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM (SELECT DISTINCT schedule, starts_at FROM changed) r CROSS JOIN LATERAL (
        SELECT e FROM need_edges e WHERE upstream = r.schedule AND starts_at = r.starts_at AND (SELECT true FROM jobs WHERE id = e.job_id) OFFSET 0) x), true);
    ELSIF NOT EXISTS (SELECT FROM period_changes WHERE xact = pg_current_xact_id()::text::bigint AND event = 'started') THEN -- no new tree
      PERFORM _note_unrepaired(ARRAY(SELECT ROW(c.*)::need_repeats FROM changed c));
    END IF;
  ELSIF TG_TABLE_NAME = 'audit' THEN -- a signal completes even a blocked step, and its dependents would start
    IF (SELECT released_at IS NULL FROM need_steps WHERE job_id = NEW.job_id) THEN
      RAISE object_not_in_prerequisite_state USING MESSAGE = format('job %s takes no signal yet: it waits for its needs', NEW.job_id);
    END IF;
  ELSIF TG_TABLE_NAME = 'period_runs' THEN
    WITH steps AS (DELETE FROM need_steps WHERE root_id = OLD.root_id RETURNING job_id)
    DELETE FROM need_edges WHERE job_id = ANY (ARRAY(SELECT job_id FROM steps));
    INSERT INTO need_checks (root_id) SELECT id FROM jobs WHERE id = OLD.root_id;
  ELSE
    PERFORM _examine_edges(TG_TABLE_SCHEMA, ARRAY(SELECT e FROM need_edges e WHERE job_id = NEW.id), true);
  END IF;
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".wake_releasers() RETURNS trigger LANGUAGE plpgsql AS
$$$$ DECLARE
  name bytea := convert_to(TG_TABLE_SCHEMA, 'UTF8');
BEGIN
  PERFORM pg_notify(CASE WHEN length(name) <= 49 THEN 'coppice_needs:' || TG_TABLE_SCHEMA
    ELSE 'coppice_needs#' || left(encode(sha256(name), 'hex'), 48) END, '');
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".wake_releasers FROM PUBLIC;
CREATE CONSTRAINT TRIGGER upstream_defined AFTER INSERT OR DELETE OR UPDATE OF cron, params ON "${COPPICE_SCHEMA:-coppice}".schedules INITIALLY DEFERRED FOR EACH ROW
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();
CREATE TRIGGER repeat_planned AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".need_repeats REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();
CREATE TRIGGER repeat_ended AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".need_repeats REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();
CREATE TRIGGER run_forgotten AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".period_runs FOR EACH ROW
  WHEN (OLD.has_needs) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();
CREATE TRIGGER attempt_with_needs AFTER UPDATE OF snoozes, lost ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.state = 'running' AND NEW.state <> 'running' AND strpos(OLD.meta::text, '"coppice.needs":') > 0)
  EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();
CREATE TRIGGER wake_releasers AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".need_checks FOR EACH ROW EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".wake_releasers();
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".waiting_runs (
  root_id       bigint   NOT NULL,
  idle          boolean  NOT NULL,
  schedule      text COLLATE "C" NOT NULL,
  deadline_jobs bigint[] NOT NULL,
  CONSTRAINT waiting_runs_pkey PRIMARY KEY (root_id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
CREATE INDEX waiting_runs_schedule ON "${COPPICE_SCHEMA:-coppice}".waiting_runs (schedule);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedule_runs ADD COLUMN resumed_at timestamptz;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".is_behind_needs(schema_name text, step bigint) RETURNS boolean
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN EXISTS (SELECT FROM (SELECT unnest(job_path(schema_name, step)) UNION ALL SELECT job FROM live_dependencies(schema_name, step)) AS u(job)
    WHERE (SELECT NOT sealed AND seal_by > '2210-01-01Z' AND strpos(meta::text, '"coppice.needs":') > 0 FROM jobs WHERE id = u.job));
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".is_behind_needs FROM PUBLIC;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_steps ADD COLUMN has_result boolean;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".end_repeats() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS
$$$$ BEGIN
  EXECUTE format('DELETE FROM %I.need_repeats WHERE bulk_id = $$1', TG_TABLE_SCHEMA) USING OLD.id;
  EXECUTE format('INSERT INTO %1$$I.need_checks (root_id) SELECT root_id FROM %1$$I.need_checks WHERE due_at > statement_timestamp()
    AND root_id IS NOT NULL AND NOT doubtful', TG_TABLE_SCHEMA);
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".end_repeats FROM PUBLIC;
CREATE TRIGGER repair_ended AFTER UPDATE OF finished_at ON "${COPPICE_SCHEMA:-coppice}".rerun_bulks FOR EACH ROW
  WHEN (NEW.finished_at IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".end_repeats();
CREATE TRIGGER repair_deleted AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".rerun_bulks FOR EACH ROW
  WHEN (OLD.finished_at IS NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".end_repeats();
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".conditions_hold(schema_name text, parent bigint, meta json) RETURNS boolean
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN meta ->> 'coppice.if' IS NULL OR true = ANY (ARRAY(
    SELECT CASE WHEN r.value IS NULL THEN false
      WHEN left(r.value::text, 300) ~ E'^\\s*\\[\\s*"coppice[.]encrypted"' THEN r.is_true
      ELSE is_true_result(r.value) END
    FROM json_array_elements_text((meta ->> 'coppice.if')::json) AS k(key) CROSS JOIN LATERAL (
      SELECT * FROM results WHERE parent_id = parent AND child_key >= k.key AND child_key <= k.key ORDER BY child_key LIMIT 1) r));
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".skip_steps(schema_name text, ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  job bigint;
  step record;
  watchers bigint[] := '{}';
BEGIN
  FOREACH job IN ARRAY ids LOOP
    WITH removed AS (
      DELETE FROM jobs j WHERE id = job AND (closing IS NULL) IS TRUE RETURNING j, ARRAY(SELECT json_array_elements_text((meta ->> 'coppice.if')::json)) AS keys
    ) INSERT INTO history SELECT h.* FROM removed, json_populate_record(json_populate_record(NULL::history, to_json(j)), json_build_object(
      'state', 'completed', 'skipped', true, 'held', false, 'finished_at', statement_timestamp(), 'error', format(CASE cardinality(keys)
        WHEN 1 THEN 'skipped because the result of %s is empty or false' ELSE 'skipped because the results of %s are empty or false' END,
        array_to_string(keys, ', ')))) h
    RETURNING parent_id, parent_round, kind, child_key INTO step;
    CONTINUE WHEN NOT FOUND;
    UPDATE jobs SET pending = pending - 1, completed = completed + 1 WHERE id = step.parent_id;
    UPDATE dead_jobs SET pending = pending - 1, completed = completed + 1 WHERE id = step.parent_id;
    PERFORM finalize_run(schema_name, step.parent_id);
    INSERT INTO results (parent_id, child_id, round, kind, outcome) VALUES (step.parent_id, job, coalesce(step.parent_round, 1), step.kind, 'skipped');
    UPDATE results SET child_key = step.child_key WHERE parent_id = step.parent_id AND child_id = job;
    watchers := watchers || ARRAY(SELECT id FROM jobs
      WHERE coalesce(parent_id, 0) = step.parent_id AND coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = step.child_key
        AND NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1);
  END LOOP;
  RETURN watchers;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".finalize_run(schema_name text, root bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  name bytea := convert_to(schema_name, 'UTF8');
  woken text;
BEGIN
  UPDATE jobs SET state = CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END, run_at = greatest(run_at, now())
  WHERE id = root AND (state = 'waiting' AND sealed AND closing IS NULL AND pending = 0 AND dead <= tolerate_count) IS TRUE
  RETURNING queue INTO woken;
  IF FOUND THEN
    PERFORM pg_notify(CASE WHEN length(name) <= 55 THEN 'coppice:' || schema_name ELSE 'coppice#' || left(encode(sha256(name), 'hex'), 48) END,
      CASE WHEN strpos(woken, chr(9)) > 0 THEN woken || chr(9) ELSE woken END);
  END IF;
END $$$$;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan
  SET standard_conforming_strings = on SET lock_timeout = '800ms' AS
$$$$ DECLARE
  schema_name text COLLATE "C" := TG_TABLE_SCHEMA;
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  sender text := coalesce(current_setting('coppice.sender', true), '');
  root bigint := coalesce(NEW.root_id, OLD.root_id);
  tolerated integer;
  gone integer;
  run record;
BEGIN
  IF schema_name = '$$user' THEN -- which no search_path can hold
    RETURN NULL;
  END IF;
  IF EXISTS (SELECT FROM jobs WHERE id = OLD.id) THEN
    PERFORM _block_restored_dependents(root, OLD.child_key);
  END IF;
  -- A step that is dismissed or deleted cancels neither its dependents nor its root, which counts it as removed for good.
  UPDATE results SET outcome = 'skipped' WHERE parent_id = root AND child_id = OLD.id AND coalesce(outcome, 'cancelled') = 'cancelled';
  gone := FOUND::integer;
  UPDATE dismissed_jobs SET counted_in_round = NULL WHERE id = OLD.id;
  SELECT count(*) INTO tolerated FROM dead_jobs
  WHERE root_id = root AND parent_id BETWEEN root AND root AND strpos(meta::text, '"coppice.optional":') > 0;
  UPDATE dead_jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone)
  WHERE id = root;
  UPDATE jobs SET tolerate_count = tolerated, cancelled = cancelled - least(cancelled, gone), removed = removed + least(cancelled, gone),
    stalled_at = CASE WHEN dead > tolerated THEN coalesce(stalled_at, now()) END,
    state = CASE WHEN dead > tolerated AND state <> 'running' THEN 'waiting' ELSE state END
  WHERE id = root RETURNING meta, stalled_at, closing INTO run;
  IF NOT FOUND OR TG_OP = 'DELETE' OR run.closing IS NOT NULL THEN
    RETURN NULL;
  END IF;
  IF run.stalled_at IS NULL THEN -- it counts as a stall that ends at once, so that a later failure is reported too
    PERFORM _fail_tree(schema_name, root, run.meta, 'stalled', NEW.id);
    PERFORM _recover_tree(root, 'completed');
  END IF;
  setting := set_config('coppice.sender', '', true); -- which does not expect a death to start anything
  PERFORM unblock_after(schema_name, ARRAY[root], ARRAY[NEW.child_key], NULL);
  setting := set_config('coppice.sender', sender, true);
  PERFORM finalize_run(schema_name, root);
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps FROM PUBLIC;
CREATE TRIGGER optional_step_died AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (NEW.parent_id = NEW.root_id AND strpos(NEW.meta::text, '"coppice.optional":') > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps();
CREATE TRIGGER optional_step_left AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".dead_jobs FOR EACH ROW
  WHEN (OLD.parent_id = OLD.root_id AND strpos(OLD.meta::text, '"coppice.optional":') > 0) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_optional_steps();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".results ADD COLUMN is_true boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_runs ADD COLUMN undone boolean NOT NULL DEFAULT false;
CREATE TRIGGER signal_before_needs AFTER INSERT ON "${COPPICE_SCHEMA:-coppice}".audit FOR EACH ROW
  WHEN (NEW.action = 'signal') EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".follow_needs();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers
  ADD COLUMN pipelines text[],
  ADD COLUMN file_digests text[],
  ADD COLUMN files_loaded_at timestamptz[],
  ADD COLUMN reload_errors text[],
  ADD COLUMN reload_failed_at timestamptz;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules
  ADD COLUMN file_digests text[],
  ADD COLUMN file_path text,
  ADD COLUMN lost_pause_of text COLLATE "C";
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_early_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  early record;
  accepted need_edges;
BEGIN
  FOR early IN SELECT * FROM _early_steps(run) LOOP
    CONTINUE WHEN EXISTS (SELECT FROM need_edges WHERE job_id = early.job_id AND (need = -1 AND step = early.lacked) IS TRUE);
    INSERT INTO need_steps AS s (job_id, root_id, name, declared, released_at, resolved) VALUES (early.job_id, run.root_id, early.name, '[]', now(), true)
    ON CONFLICT (job_id) DO UPDATE SET released_at = now(), resolved = true WHERE s.released_at IS NULL;
    IF FOUND THEN -- a skipped step has used none of its declared needs
      DELETE FROM need_edges WHERE job_id = early.job_id;
    END IF;
    SELECT e.* INTO accepted FROM need_steps s CROSS JOIN LATERAL (SELECT * FROM need_edges WHERE job_id = s.job_id OFFSET 0) e
    WHERE early.reused AND s.root_id = run.rerun_of AND s.name = early.name AND e.need = -1 AND e.step = early.lacked AND e.outdated_at IS NULL;
    INSERT INTO need_edges (job_id, number, need, upstream, step, kind, starts_at, position, value, tick, outdated_at, waived_at, waived_by, waived_why)
    SELECT early.job_id, coalesce(max(number) + 1, 0), -1, run.schedule, early.lacked, run.kind, run.starts_at, run.position, run.value, run.tick,
      CASE WHEN accepted.waived_at IS NULL THEN now() END, accepted.waived_at, accepted.waived_by, accepted.waived_why
    FROM need_edges WHERE job_id = early.job_id;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id AND NOT has_needs;
  END LOOP;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_early_steps FROM PUBLIC;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers
  ADD COLUMN secret_names text[],
  ADD COLUMN serves_folder boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules
  ADD COLUMN file_loaded_at timestamptz,
  ADD COLUMN served_until_idle boolean,
  ADD COLUMN secret_names text[];
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_steps ADD COLUMN dependencies text;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".outdated_need(schema_name text, root bigint, step_name text) RETURNS "${COPPICE_SCHEMA:-coppice}".need_edges
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  edge record;
BEGIN
  WITH RECURSIVE runs AS (
    SELECT root_id FROM period_steps WHERE root_id = root AND unrepaired AND state = 'completed' AND step_name IN ('', name)
    UNION SELECT (SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind))
    FROM runs r CROSS JOIN LATERAL (
      SELECT * FROM need_edges WHERE job_id = ANY (ARRAY(SELECT job_id FROM period_steps WHERE root_id = r.root_id AND unrepaired)) OFFSET 0) e
  ) SELECT e.* INTO edge FROM runs r CROSS JOIN LATERAL (SELECT * FROM need_edges
    WHERE job_id = ANY (ARRAY(SELECT job_id FROM period_steps WHERE root_id = r.root_id AND unrepaired)) AND outdated_at IS NOT NULL OFFSET 0) e LIMIT 1;
  RETURN edge;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".outdated_need FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_unrepeated(schema_name text, repeats "${COPPICE_SCHEMA:-coppice}".need_repeats[]) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  left_out record;
  cause need_edges;
BEGIN
  FOR left_out IN
    SELECT s.* FROM unnest(repeats) r CROSS JOIN LATERAL (SELECT * FROM need_steps WHERE root_id = (
        SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind))
      AND r.step IN ('', name) AND released_at IS NOT NULL OFFSET 0) s ORDER BY s.released_at
  LOOP
    UPDATE need_edges SET unrepaired = true WHERE job_id = left_out.job_id AND number = ANY (ARRAY(SELECT number FROM need_edges
      WHERE job_id = left_out.job_id AND outdated_at IS NOT NULL AND need <> -1 FOR UPDATE SKIP LOCKED)); -- -1: the work was optional
    CONTINUE WHEN FOUND;
    SELECT o.* INTO cause FROM need_edges e CROSS JOIN LATERAL outdated_need(schema_name, (
      SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind)), e.step) o
    WHERE e.job_id = left_out.job_id AND e.used_at IS NOT NULL AND o.job_id IS NOT NULL LIMIT 1;
    CONTINUE WHEN NOT FOUND;
    cause.job_id := left_out.job_id;
    cause.number := (SELECT least(min(number), 0) - 1 FROM need_edges WHERE job_id = left_out.job_id); -- a releaser counts upward
    cause.need := -2;
    cause.own := false;
    cause.waived_at := NULL;
    cause.waived_by := NULL;
    cause.waived_why := NULL;
    INSERT INTO need_edges SELECT cause.* ON CONFLICT DO NOTHING;
    INSERT INTO need_checks (root_id, doubtful) VALUES (left_out.root_id, true); -- the cause may be ending
  END LOOP;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_unrepeated FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._block_restored_dependents(root bigint, step text) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  WITH RECURSIVE below AS (
    SELECT id, ARRAY[id] AS path, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN root AND root AND CASE
      WHEN sealed AND closing IS NULL AND state <> 'running' AND strpos(meta::text, '"coppice.after":') > 0
      THEN (meta ->> 'coppice.after')::jsonb ? step END
    UNION ALL
    SELECT c.id, b.path || c.id, c.pending, c.age_from FROM below b CROSS JOIN LATERAL (
      SELECT id, pending, age_from FROM jobs WHERE root_id = root AND parent_id BETWEEN b.id AND b.id
        AND (sealed AND closing IS NULL AND state <> 'running' AND coalesce(meta::text, '') !~ '"coppice[.]open_ms":"[1-9]') IS TRUE OFFSET 0) c
    WHERE b.pending > 0
  ) UPDATE jobs SET state = 'waiting', sealed = false, seal_by = '2250-01-01Z', round = greatest(round, 1),
    waits_for = CASE WHEN parent_id = root THEN step END,
    meta = CASE WHEN round = 0 OR strpos(meta::text, '"coppice.open_ms":') > 0 THEN coalesce(meta, '{}')
      WHEN strpos(meta::text, ':') > 0 THEN ('{"coppice.open_ms":"0",' || substr(meta::text, strpos(meta::text, '{') + 1))::json
      ELSE '{"coppice.open_ms":"0"}' END
  WHERE id = ANY (ARRAY(SELECT DISTINCT unnest(path) FROM below WHERE age_from = statement_timestamp()));
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._block_restored_dependents FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".early_steps_in_history(schema_name text, root bigint) RETURNS TABLE (step text, lacked text, lacked_id bigint) ROWS 1
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  IF (SELECT bool_or(strpos(meta::text, '"coppice.optional":') > 0) FROM (
      SELECT meta FROM history WHERE root_id = root AND parent_id BETWEEN root AND root ORDER BY parent_id, id LIMIT 1000) h) IS NOT TRUE THEN
    RETURN;
  END IF;
  RETURN QUERY WITH RECURSIVE copies AS (
    SELECT id, child_key, meta, h AS source FROM history h WHERE root_id = root AND parent_id BETWEEN root AND root AND state = 'completed'
    UNION ALL SELECT c.id, c.child_key, c.meta, o.h FROM copies c CROSS JOIN LATERAL (
      SELECT h FROM history h WHERE id = substring((c.source).meta ->> 'coppice.reused_from' FROM '^[0-9]{1,18}$$')::bigint LIMIT 1) o
    WHERE (o.h).id < (c.source).id
  ), steps AS MATERIALIZED (
    SELECT id, child_key, meta, (source).skipped, (source).actor, (source).result, (source).age_from, (source).finished_at,
      least((source).started_at, (SELECT min(started_at) FROM (SELECT started_at FROM history WHERE (source).round > 0
        AND root_id = (source).root_id AND parent_id BETWEEN (source).id AND (source).id ORDER BY parent_id, id LIMIT 1000) r)) AS started_at
    FROM copies WHERE (source).meta ->> 'coppice.reused_from' IS NULL
  ), optional AS MATERIALIZED (
    SELECT * FROM steps WHERE NOT skipped AND strpos(meta::text, '"coppice.optional":') > 0
  ) SELECT d.child_key, o.child_key, o.id FROM optional o, steps d
  WHERE d.actor IS NULL AND coalesce(d.started_at, d.finished_at) < o.finished_at
    AND (d.started_at <= o.started_at OR least(d.age_from, d.finished_at) < o.finished_at)
    AND CASE WHEN NOT d.skipped THEN (d.meta ->> 'coppice.after')::jsonb ? o.child_key
      WHEN is_true_result(o.result) THEN (d.meta ->> 'coppice.if')::jsonb ? o.child_key END;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}".early_steps_in_history FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._early_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS TABLE (job_id bigint, name text, lacked text, reused boolean)
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF run.rerun_of IS NULL AND (SELECT true FROM audit WHERE root_id = run.root_id LIMIT 1) IS NULL THEN -- a retry is audited
    RETURN;
  END IF;
  RETURN QUERY WITH steps AS MATERIALIZED (
    SELECT s.*, h.* FROM period_steps s LEFT JOIN LATERAL (SELECT meta, result, age_from FROM history WHERE id = s.job_id LIMIT 1) h ON true
    WHERE s.root_id = run.root_id AND s.state IN ('completed', 'skipped')
  ), optional AS MATERIALIZED (
    SELECT * FROM steps s WHERE state = 'completed'
      AND (strpos(meta::text, '"coppice.optional":') > 0 OR s.name IN (SELECT unnest(dead_dependencies || dead_conditions) FROM steps))
  ) SELECT d.job_id, d.name, o.name, d.reused AND o.reused FROM optional o, steps d
  WHERE NOT d.by_operator AND coalesce(d.started_at, d.ended_at) < o.ended_at
    -- A start is the time of its transaction, so it alone does not prove the order. Nor does an end without history, which is that of the commit.
    AND (d.started_at <= o.started_at
      OR least(d.age_from, d.ended_at) < CASE WHEN o.meta IS NULL AND NOT o.by_operator THEN o.started_at ELSE o.ended_at END)
    AND CASE WHEN d.state = 'completed' THEN o.name = ANY (d.dead_dependencies) OR (d.meta ->> 'coppice.after')::jsonb ? o.name
      WHEN o.has_result AND coalesce(o.result::text, '') NOT IN ('false', '"false"', 'null', '[]', '{}', '""')
      THEN o.name = ANY (d.dead_conditions) OR (d.meta ->> 'coppice.if')::jsonb ? o.name END;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._early_steps FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_dependents(root bigint, step text) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  UPDATE period_steps s SET
    dead_dependencies = CASE WHEN d.in_after THEN array_remove(s.dead_dependencies, step) || step ELSE s.dead_dependencies END,
    dead_conditions = CASE WHEN d.in_if THEN array_remove(s.dead_conditions, step) || step ELSE s.dead_conditions END
  FROM (SELECT p.job_id, (j.meta ->> 'coppice.after')::jsonb ? step AS in_after, (j.meta ->> 'coppice.if')::jsonb ? step AS in_if
    FROM period_steps p CROSS JOIN LATERAL (SELECT meta FROM jobs WHERE id = p.job_id UNION ALL SELECT meta FROM history WHERE id = p.job_id LIMIT 1) j
    WHERE p.root_id = root OFFSET 0) d
  WHERE s.root_id = root AND s.job_id = d.job_id AND (d.in_after OR d.in_if);
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_dependents FROM PUBLIC;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".kept_keys ADD COLUMN worked_at timestamptz;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_steps ADD COLUMN dead_dependencies text[], ADD COLUMN dead_conditions text[];
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".need_edges ADD COLUMN unrepaired boolean NOT NULL DEFAULT false;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".outdated_need TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".early_steps_in_history TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".is_behind_needs TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".conditions_hold TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".skip_steps TO PUBLIC;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".finalize_run TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".renamed_kinds(in_schema "${COPPICE_SCHEMA:-coppice}".notify_flag DEFAULT true) RETURNS TABLE (name text, other text)
LANGUAGE plpgsql STABLE ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS
$$$$ DECLARE
  schema_name text COLLATE "C" := (parse_ident(pg_typeof(in_schema)::text))[1];
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true);
BEGIN
  IF schema_name <> '$$user' THEN
    RETURN QUERY SELECT kind, alias FROM kind_aliases UNION SELECT alias, kind FROM kind_aliases ORDER BY 1, 2;
  END IF;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".renamed_kinds TO PUBLIC;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".kind_aliases (
  kind  text NOT NULL,
  alias text NOT NULL
);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".kind_aliases REPLICA IDENTITY FULL;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs ADD COLUMN skipped_hash bigint;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".kind_secrets (
  name  text COLLATE "C" NOT NULL,
  kinds text[]           NOT NULL,
  CONSTRAINT kind_secrets_pkey PRIMARY KEY (name)
);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_runs ADD COLUMN other_children boolean NOT NULL DEFAULT false;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version ADD COLUMN IF NOT EXISTS applied_by_file text;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN declared_retention jsonb;
CREATE INDEX audit_purged_children ON "${COPPICE_SCHEMA:-coppice}".audit (at)
  WHERE CASE WHEN action = 'purge' THEN detail -> 'jobs' ->> 0 <> root_id::text END;
CREATE INDEX bulk_finalizers_job ON "${COPPICE_SCHEMA:-coppice}".bulk_finalizers (job_id, bulk_id);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".pending_requests(schema_name text, e "${COPPICE_SCHEMA:-coppice}".need_edges, only_awaited boolean)
RETURNS TABLE (source text, bulk bigint, paused boolean) STABLE ROWS 1 LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  asked_by timestamptz := 'infinity'; -- later requests are left out
  needed record;
  owner record;
  planned boolean;
  holds_back boolean;
BEGIN
  -- A downstream repair declares the old work wrong, so every run waits for it.
  RETURN QUERY SELECT DISTINCT 'downstream'::text, r.bulk_id, (SELECT state = 'paused' FROM rerun_bulks WHERE id = r.bulk_id) IS TRUE
  FROM need_repeats r WHERE (r.schedule, r.starts_at, r.position, r.kind) = (e.upstream, e.starts_at, e.position, e.kind)
    AND (e.step IN ('', r.step) OR r.step = '');

  -- A regular tick waits for no other request, and any other run only for earlier ones. The runs of a bulk rerun are as old as
  -- their operation, or two canaries could each wait for the rest of the other's selection.
  IF only_awaited THEN
    SELECT coalesce((SELECT started_at FROM rerun_bulks WHERE id = (SELECT bulk_id FROM rerun_outcomes WHERE root_id = r.root_id)), r.started_at)
    INTO asked_by FROM period_runs r
    WHERE r.root_id = (SELECT root_id FROM need_steps WHERE job_id = e.job_id) AND (r.cause <> 'tick' OR r.rerun_of IS NOT NULL);
    IF NOT FOUND THEN
      RETURN;
    END IF;
  END IF;
  SELECT p.root_id, p.state INTO needed FROM periods p
  WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind);

  -- A bulk rerun that starts from a step reuses the steps that do not come after it.
  RETURN QUERY SELECT 'bulk_rerun'::text, b.id, b.state = 'paused' FROM (
    SELECT id, state, filter::jsonb AS options FROM rerun_bulks WHERE id > 0 AND finished_at IS NULL AND started_at <= asked_by OFFSET 0) b
  WHERE CASE WHEN b.options ? 'downstream' OR b.options -> 'skip' ? e.step THEN false
    WHEN (SELECT true FROM job_bulk_entries WHERE bulk_id = b.id AND needed.root_id = ANY (ids) LIMIT 1) IS NULL THEN false
    WHEN e.step = '' OR (SELECT true FROM period_steps WHERE root_id = needed.root_id AND name = b.options ->> 'from' LIMIT 1) IS NULL THEN true
    ELSE b.options ->> 'from' IN (WITH RECURSIVE earlier AS (
        SELECT e.step COLLATE "C" AS name
        UNION SELECT jsonb_array_elements_text(s.dependencies::jsonb) COLLATE "C" FROM earlier JOIN period_steps s USING (name)
        WHERE s.root_id = needed.root_id) TABLE earlier) END;

  -- The other requests have times on the schedule's clock. Nothing starts them once the schedule is removed.
  SELECT asked_by + clock_offset_us * interval '1 microsecond' AS cutoff,
    CASE WHEN backfill -> 'plan' IS NOT NULL THEN backfill::jsonb END AS backfill
  INTO owner FROM schedules WHERE name = e.upstream AND removed_at IS NULL;
  IF NOT FOUND THEN
    RETURN;
  END IF;

  -- A trigger starts after the period's run. If that run waits for needs, it may be waiting for the very step that asks here.
  RETURN QUERY SELECT 'trigger'::text, NULL::bigint, false FROM schedule_runs r
  WHERE (r.schedule, r.cause, r.period_value, coalesce(r.period_position, 0)) = (e.upstream, 'trigger', e.value, e.position)
    AND r.state IN ('requested', 'queued') AND r.scheduled_at <= owner.cutoff
    AND NOT (only_awaited AND EXISTS (SELECT FROM waiting_runs w WHERE w.schedule = e.upstream
      AND (SELECT starts_at FROM period_runs WHERE root_id = w.root_id) = e.starts_at)) LIMIT 1;

  IF ((owner.backfill ->> 'started_at')::timestamptz <= owner.cutoff) IS NOT TRUE
      OR e.step IN (SELECT btrim(unnest(string_to_array(owner.backfill ->> 'skip', ',')))) THEN
    RETURN;
  END IF;
  planned := EXISTS (SELECT FROM jsonb_path_query(owner.backfill, '$$.plan.remaining[*]') s
    WHERE s #>> '{first,Kind}' = e.kind AND NOT s ? 'withheld'
      AND (e.starts_at, e.position) BETWEEN ((s #>> '{first,Start}')::timestamptz, (s #>> '{first,Position}')::integer)
        AND ((s #>> '{last,Start}')::timestamptz, (s #>> '{last,Position}')::integer));
  holds_back := (owner.backfill ->> 'rerun')::boolean; -- otherwise it repeats no completed step
  IF needed.state = 'completed' AND (NOT holds_back OR owner.backfill ? 'missing') THEN -- it will leave the period out
    RETURN;
  END IF;
  -- A backfill does not start a period beside a run that may still be undone. That run, too, may be waiting for the step that asks.
  IF planned AND holds_back THEN
    holds_back := NOT EXISTS (SELECT FROM waiting_runs w WHERE w.schedule = e.upstream
      AND (SELECT starts_at FROM period_runs WHERE root_id = w.root_id) = (owner.backfill #>> '{plan,remaining,0,first,Start}')::timestamptz
      AND (SELECT strpos(meta::text, '"coppice.on_failure_undoes":') > 0 FROM jobs WHERE id = w.root_id));
  END IF;
  IF planned AND (holds_back OR NOT only_awaited) THEN
    RETURN QUERY SELECT 'backfill'::text, NULL::bigint, (owner.backfill ->> 'paused')::boolean IS TRUE;
  END IF;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".pending_requests TO PUBLIC;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_runs ADD COLUMN maybe_same boolean;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_steps
  ADD COLUMN ran_in bigint,
  ADD COLUMN conditions text[],
  ADD COLUMN outdated_by text[],
  ADD COLUMN outdated_at timestamptz,
  ADD COLUMN accepted_inputs text[],
  ADD COLUMN accepted_at timestamptz,
  ADD COLUMN accepted_run bigint,
  ADD COLUMN unrepaired boolean NOT NULL DEFAULT false;
CREATE INDEX period_steps_noted ON "${COPPICE_SCHEMA:-coppice}".period_steps (root_id) WHERE outdated_at IS NOT NULL OR unrepaired;
WITH RECURSIVE left_behind AS (
  SELECT n.root_id, n.name FROM "${COPPICE_SCHEMA:-coppice}".need_edges e JOIN "${COPPICE_SCHEMA:-coppice}".need_steps n USING (job_id)
  WHERE e.outdated_at IS NOT NULL AND e.unrepaired AND n.released_at IS NOT NULL
  UNION SELECT s.root_id, s.name FROM left_behind l JOIN "${COPPICE_SCHEMA:-coppice}".period_steps s ON s.root_id = l.root_id AND jsonb_exists(s.dependencies::jsonb, l.name)
) UPDATE "${COPPICE_SCHEMA:-coppice}".period_steps s SET unrepaired = true FROM left_behind l WHERE s.root_id = l.root_id AND s.name = l.name AND s.state = 'completed';
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".is_true_result(value json) RETURNS boolean
IMMUTABLE LANGUAGE sql AS
$$$$ SELECT value::text COLLATE "C" !~* E'^\\s*(null|false|\\[\\s*\\]|\\{\\s*\\}|"( |\\\\[nrt])*(false)?( |\\\\[nrt])*")\\s*$$' $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".is_true_result TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".standing_steps(schema_name text, roots bigint[], only_step text)
RETURNS TABLE (step "${COPPICE_SCHEMA:-coppice}".period_steps, done "${COPPICE_SCHEMA:-coppice}".period_steps, standing text, changed_at timestamptz, changed_in bigint)
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  RETURN QUERY SELECT w.own, w.done, x.standing,
    CASE x.standing WHEN 'pending' THEN 'infinity' WHEN 'undone' THEN 'infinity'
      -- The damage dates from the start of the repeat. Its end moves when an operator dismisses it.
      WHEN 'doubtful' THEN greatest(coalesce((w.failed).started_at, (w.failed).ended_at), (w.done).ended_at + interval '1 microsecond')
      ELSE (w.done).ended_at END,
    CASE x.standing WHEN 'completed' THEN (w.done).ran_in WHEN 'doubtful' THEN (w.failed).ran_in ELSE u.root END
  FROM unnest(roots) AS u(root) CROSS JOIN LATERAL (
    SELECT r.undone, o.* FROM period_runs r CROSS JOIN LATERAL (
      SELECT array_agg(o.root_id) AS runs, array_agg(o.root_id) FILTER (WHERE o.undone) AS undone_runs,
        coalesce(max(o.root_id) FILTER (WHERE o.cause = 'tick' AND o.rerun_of IS NULL AND o.root_id <= r.root_id), 0) AS tick_run
      FROM period_runs o WHERE (o.schedule, o.starts_at, o.position, o.kind) = (r.schedule, r.starts_at, r.position, r.kind)
        AND CASE WHEN o.root_id = r.root_id THEN true
          WHEN coalesce(o.maybe_same OR r.maybe_same, 'insert' IN (o.cause, r.cause) AND (SELECT cron = '@manual' FROM schedules WHERE name = r.schedule))
            THEN (SELECT original_id FROM reruns WHERE root_id = o.root_id) = (SELECT original_id FROM reruns WHERE root_id = r.root_id)
          ELSE true END) o
    WHERE r.root_id = u.root OFFSET 0) p
  CROSS JOIN LATERAL (
    SELECT s AS own, CASE WHEN s.state = 'completed' THEN s END AS done, NULL::period_steps AS failed FROM period_steps s
    WHERE coalesce(cardinality(p.runs), 1) = 1 AND s.root_id = u.root AND s.name = coalesce(only_step, s.name) -- the usual case, without sorting
    UNION ALL SELECT (array_agg(s) FILTER (WHERE root_id = u.root))[1],
      (array_agg(s ORDER BY ended_at DESC NULLS LAST, root_id = u.root DESC, root_id DESC) FILTER (WHERE state = 'completed'))[1],
      (array_agg(s ORDER BY coalesce(started_at, ended_at) DESC)
        FILTER (WHERE state IN ('dead', 'cancelled', 'dismissed') AND NOT reused AND num_nonnulls(ran_in, started_at) > 0))[1]
    FROM (SELECT s, s.*, row_number() OVER (PARTITION BY name, root_id ORDER BY job_id) AS nth FROM period_steps s
      WHERE cardinality(p.runs) > 1 AND s.root_id = ANY (p.runs) AND s.root_id + 0 >= p.tick_run AND s.name = coalesce(only_step, s.name)) all_runs
    GROUP BY name, nth HAVING bool_or(root_id = u.root)) w
  CROSS JOIN LATERAL (SELECT CASE
    WHEN (w.own).state IN ('pending', 'stalled') THEN 'pending'
    WHEN (w.done).job_id IS NULL THEN 'absent'
    WHEN p.undone OR (w.done).root_id = ANY (p.undone_runs) THEN 'undone'
    WHEN (w.own).state = 'completed' AND (w.failed).ran_in IS NULL THEN 'completed' -- release 0.5.0 had no doubts about it
    WHEN coalesce((w.failed).started_at, (w.failed).ended_at) > coalesce((w.done).started_at, (w.done).ended_at)
      AND (w.failed).ended_at > (w.done).ended_at THEN 'doubtful'
    ELSE 'completed' END AS standing OFFSET 0) x;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".standing_steps TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._went_on_without(dependent "${COPPICE_SCHEMA:-coppice}".period_steps, input "${COPPICE_SCHEMA:-coppice}".period_steps) RETURNS boolean
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN NOT dependent.by_operator AND (dependent.started_at <= input.started_at
    OR least((SELECT age_from FROM history WHERE id = dependent.job_id LIMIT 1), dependent.ended_at)
      < CASE WHEN input.by_operator OR EXISTS (SELECT FROM history WHERE id = input.job_id) THEN input.ended_at ELSE input.started_at END);
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._went_on_without FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._changed_inputs(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS TABLE (job bigint, inputs text[])
LANGUAGE plpgsql AS
$$$$ BEGIN
  RETURN QUERY WITH steps AS MATERIALIZED (
    SELECT (step).name, * FROM standing_steps((current_schemas(false))[2], ARRAY[run.root_id], NULL)
  ), uses AS MATERIALIZED ( -- a step that its condition skipped has used only that condition
    SELECT d.step, n.name COLLATE "C" AS input, CASE WHEN c.skipped THEN d.step ELSE d.done END AS work, c.skipped
    FROM steps d CROSS JOIN LATERAL (SELECT json_array_elements_text((d.step).dependencies::json) UNION SELECT unnest((d.step).conditions)) n(name)
    CROSS JOIN LATERAL (SELECT (d.step).state = 'skipped' AND NOT (d.step).by_operator AND n.name = ANY ((d.step).conditions)
      AND NOT ((d.step).once AND (d.step).started_at IS NOT NULL) AS skipped) c -- such a step has found its work done
    WHERE (d.step).state IN ('completed', 'skipped', 'cancelled')
      AND (d.standing = 'completed' OR c.skipped OR (d.standing = 'doubtful' AND (d.step).state = 'skipped'))
    UNION ALL SELECT d.step, d.name, d.done, false FROM steps d WHERE (d.step).state = 'skipped' AND d.standing = 'doubtful'
  ), elsewhere AS MATERIALIZED ( -- the steps of the other runs in which such work was done
    SELECT DISTINCT ON (root_id, name) root_id, name, s AS step FROM period_steps s
    WHERE root_id = ANY (ARRAY(SELECT DISTINCT (work).root_id FROM uses WHERE (work).root_id <> run.root_id)) ORDER BY root_id, name, job_id
  ) SELECT (u.step).job_id, array_agg(DISTINCT i.name::text COLLATE "default") FROM uses u JOIN steps i ON i.name = u.input
  LEFT JOIN elsewhere o ON o.root_id = (u.work).root_id AND o.name = i.name
  CROSS JOIN LATERAL (SELECT CASE WHEN (u.work).root_id = run.root_id THEN i.step ELSE o.step END AS given) g WHERE CASE
    WHEN (i.done).job_id IS NULL OR i.changed_in IS NULL THEN false
    WHEN i.name = ANY ((u.step).accepted_inputs) AND (i.changed_at <= (u.step).accepted_at OR i.changed_in = (u.step).accepted_run) THEN false
    WHEN i.standing = 'undone' THEN (i.step).state <> 'skipped' AND NOT run.undone
    WHEN CASE WHEN (u.work).once AND (u.work).children > 0 AND i.standing = 'completed' THEN i.changed_at > ( -- an earlier run has done some rows
      SELECT min(least(w.done_at, began.at)) FROM period_runs r
      CROSS JOIN LATERAL (SELECT min(started_at) FROM period_steps WHERE root_id = r.root_id AND name = (u.work).name AND root_id <> (u.work).ran_in) began(at)
      CROSS JOIN LATERAL (SELECT * FROM once_work WHERE done_in = r.root_id OFFSET 0) w
      WHERE (r.schedule, r.starts_at, r.position, r.kind) = (run.schedule, run.starts_at, run.position, run.kind) AND w.name = (u.work).name AND w.item > ''
      HAVING count(*) FILTER (WHERE w.done_in = (u.work).ran_in) < (u.work).children) END THEN true
    WHEN i.changed_at <= coalesce((u.work).started_at, (u.work).ended_at) THEN -- unless it was given the copy of an older result
      CASE (g.given).state
        WHEN 'completed' THEN (g.given).ended_at < i.changed_at AND ((g.given).has_result OR i.standing = 'doubtful')
        WHEN 'skipped' THEN (g.given).once AND (g.given).started_at < i.changed_at AND i.standing = 'completed' -- it found its work done
          AND ((g.given).has_result OR (i.done).has_result) END
    WHEN u.skipped THEN (i.done).has_result AND _went_on_without(u.work, i.done)
      AND (SELECT is_true_result(result) FROM history WHERE id = (i.done).job_id LIMIT 1) IS NOT FALSE
    WHEN i.standing = 'completed' AND i.changed_in = (u.work).ran_in THEN i.name = ANY ((u.step).outdated_by) OR _went_on_without(u.work, i.done)
    ELSE true END
  GROUP BY 1;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._changed_inputs FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._run_that_stands(run "${COPPICE_SCHEMA:-coppice}".period_runs, root_started_at timestamptz) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF root_started_at IS NULL AND EXISTS (SELECT FROM (SELECT actor FROM history WHERE id = run.root_id
      UNION ALL SELECT actor FROM audit WHERE root_id = run.root_id AND action = 'cancel') a WHERE actor <> 'coppice') THEN
    RETURN run_before_repeat((current_schemas(false))[2], run);
  END IF;
  RETURN NULL;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._run_that_stands FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_changed_inputs(changed "${COPPICE_SCHEMA:-coppice}".period_runs, root bigint, previous bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  run period_runs := changed;
BEGIN
  IF run.rerun_of IS NULL AND (SELECT true FROM audit WHERE root_id = run.root_id UNION ALL SELECT true FROM period_runs o
      WHERE (o.schedule, o.starts_at, o.position) = (run.schedule, run.starts_at, run.position) AND o.root_id <> run.root_id LIMIT 1) IS NULL THEN
    RETURN; -- it is alone in its period, and was never retried
  END IF;
  IF root <> changed.root_id THEN
    SELECT * INTO run FROM period_runs WHERE root_id = root;
  END IF;
  IF previous <> root THEN
    PERFORM _keep_lacking_steps(run, previous);
    UPDATE period_steps s SET accepted_inputs = o.accepted_inputs, accepted_at = o.accepted_at, accepted_run = o.accepted_run,
      outdated_by = coalesce(s.outdated_by, o.outdated_by),
      outdated_at = coalesce(s.outdated_at, o.outdated_at), unrepaired = o.unrepaired AND s.state = 'completed'
    FROM (SELECT * FROM period_steps WHERE root_id = previous AND (num_nonnulls(accepted_at, outdated_at) > 0 OR unrepaired) IS TRUE OFFSET 0) o
    WHERE s.root_id = root AND s.name = o.name;
  END IF;
  IF previous = changed.root_id AND previous <> root THEN -- the cancelled run may have been a repair; review_unrepaired finds out
    UPDATE period_steps SET unrepaired = true WHERE root_id = root AND state = 'completed'
      AND (name IN (SELECT name FROM period_steps WHERE root_id = previous AND state = 'cancelled')) IS TRUE;
  END IF;
  WITH found_inputs AS MATERIALIZED (
    SELECT coalesce(c.job, s.job_id) AS job, c.inputs FROM _changed_inputs(run) c
    FULL JOIN (SELECT job_id, outdated_by FROM period_steps WHERE root_id = root AND outdated_at IS NOT NULL) s ON s.job_id = c.job
    WHERE c.inputs IS DISTINCT FROM s.outdated_by
  ) UPDATE period_steps s SET outdated_by = f.inputs, outdated_at = CASE WHEN f.inputs <@ s.outdated_by THEN s.outdated_at WHEN f.inputs IS NOT NULL THEN now() END
  FROM found_inputs f WHERE s.root_id = root AND s.job_id = ANY (ARRAY[f.job]);
  INSERT INTO need_checks (root_id) SELECT root_id FROM period_steps WHERE root_id = root AND unrepaired LIMIT 1;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_changed_inputs FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_unrepaired(repeats "${COPPICE_SCHEMA:-coppice}".need_repeats[]) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  WITH noted AS (
    UPDATE period_steps SET unrepaired = true WHERE ctid = ANY (ARRAY(SELECT s.ctid FROM unnest(repeats) r CROSS JOIN LATERAL (
      SELECT ctid FROM period_steps WHERE root_id = (
          SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind))
        AND r.step IN ('', name) FOR UPDATE SKIP LOCKED) s)) RETURNING root_id
  ) INSERT INTO need_checks (root_id) SELECT DISTINCT root_id FROM noted;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._note_unrepaired FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".review_unrepaired(schema_name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
  SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET jit = off SET plan_cache_mode = force_generic_plan AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
BEGIN
  WITH RECURSIVE noted AS MATERIALIZED (
    SELECT s.root_id, s.job_id, s.name, s.state, r.schedule, r.starts_at, r.position, r.kind,
      s.root_id = (SELECT root_id FROM periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)) AS is_current
    FROM period_steps s CROSS JOIN LATERAL (SELECT * FROM period_runs WHERE root_id = s.root_id OFFSET 0) r WHERE s.unrepaired
  ), outdated AS (
    SELECT root_id, job_id, name, state FROM noted n WHERE is_current AND (SELECT bool_or(outdated_at IS NOT NULL) FROM need_edges WHERE job_id = n.job_id)
      AND (SELECT released_at IS NOT NULL FROM need_steps WHERE job_id = n.job_id)
    UNION SELECT d.root_id, d.job_id, d.name, d.state FROM outdated o CROSS JOIN LATERAL (
      SELECT * FROM period_steps WHERE root_id = o.root_id AND unrepaired AND (dependencies::jsonb ? o.name OR o.name = ANY (conditions))
        AND (o.name = ANY (accepted_inputs) AND accepted_at > ended_at) IS NOT TRUE
      UNION ALL SELECT s.* FROM period_runs r CROSS JOIN LATERAL (SELECT job_id FROM need_edges e
        WHERE (e.upstream, e.starts_at, e.position, e.kind) = (r.schedule, r.starts_at, r.position, r.kind) AND e.step IN ('', o.name)
          AND e.used_at IS NOT NULL AND (e.used_at >= e.waived_at) IS NOT TRUE OFFSET 0) e
      CROSS JOIN LATERAL (SELECT * FROM period_steps
        WHERE root_id = (SELECT root_id FROM need_steps WHERE job_id = e.job_id) AND job_id = e.job_id AND unrepaired OFFSET 0) s
      WHERE r.root_id = o.root_id AND o.state = 'completed' OFFSET 0) d
    WHERE (d.root_id IN (SELECT root_id FROM noted WHERE is_current)) IS TRUE
  ), cleared AS (
    UPDATE period_steps s SET unrepaired = false FROM (SELECT root_id, job_id FROM noted EXCEPT SELECT root_id, job_id FROM outdated) n
    WHERE s.root_id = ANY (ARRAY[n.root_id]) AND s.job_id = ANY (ARRAY[n.job_id]) RETURNING s.root_id
  ) INSERT INTO need_checks (upstream, starts_at) SELECT DISTINCT schedule, starts_at FROM noted WHERE (root_id IN (TABLE cleared)) IS TRUE AND is_current;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".review_unrepaired TO PUBLIC;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._early_steps;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_early_steps;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._outdate_unrepeated;
DROP FUNCTION "${COPPICE_SCHEMA:-coppice}"._record_dependents;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".run_before_repeat(schema_name text, run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS "${COPPICE_SCHEMA:-coppice}".period_runs
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  earlier record;
BEGIN
  run.state := 'cancelled';
  IF run.cause = 'tick' AND run.rerun_of IS NULL THEN
    RETURN NULL;
  ELSIF EXISTS (SELECT FROM rerun_bulks b WHERE id = (SELECT bulk_id FROM rerun_outcomes WHERE root_id = run.root_id) AND filter::jsonb ? 'downstream'
      AND (finished_at IS NULL OR EXISTS (SELECT FROM need_edges e WHERE (e.upstream, e.starts_at) = (run.schedule, run.starts_at)
        AND (SELECT bulk_id FROM rerun_outcomes WHERE root_id = (SELECT root_id FROM jobs WHERE id = e.job_id)) = b.id)
        OR EXISTS (SELECT FROM need_checks c WHERE c.root_id <> run.root_id -- a new run has no edges until a releaser has seen it
          AND (SELECT bulk_id FROM rerun_outcomes WHERE root_id = (SELECT id FROM jobs WHERE id = c.root_id)) = b.id))) THEN
    RETURN NULL; -- the rest of its repair would run at once, on the work that it was to replace
  END IF;
  SELECT * INTO earlier FROM (
    SELECT * FROM period_runs o WHERE (o.schedule, o.starts_at, o.position, o.kind) = (run.schedule, run.starts_at, run.position, run.kind)
      AND o.root_id <> run.root_id UNION ALL SELECT run.*) o
  WHERE o.state <> 'cancelled' OR o.other_children OR o.undone
    OR (SELECT f.undoes AND f.job_id IS NOT NULL FROM failures f WHERE f.root_id = o.root_id)
    OR (SELECT bool_or(num_nonnulls(ran_in, started_at) > 0 OR state = 'dismissed') FROM period_steps WHERE root_id = o.root_id AND NOT reused)
  ORDER BY o.root_id = run.root_id DESC, coalesce(o.ended_at, o.started_at) DESC LIMIT 1;
  IF earlier.state IN ('completed', 'running') AND NOT (SELECT missing OR given_up_at IS NOT NULL FROM periods p
      WHERE (p.schedule, p.starts_at, p.position, p.kind) = (run.schedule, run.starts_at, run.position, run.kind)) THEN
    RETURN earlier;
  ELSIF earlier.state = 'cancelled' AND earlier.cause IN ('tick', 'backfill') AND NOT earlier.undone AND (
      SELECT bool_and(state <> 'skipped') AND bool_or(NOT reused AND name IN (
        SELECT name FROM period_steps WHERE root_id = earlier.root_id AND state = 'completed'))
      FROM period_steps WHERE root_id = run.root_id AND root_id <> earlier.root_id) THEN
    RETURN earlier; -- the period stays missing, but a backfill that continues it will not repeat the completed steps
  END IF;
  RETURN NULL;
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".run_before_repeat TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._keep_lacking_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs, previous bigint) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  lacking text[] := ARRAY(SELECT name FROM period_steps WHERE root_id = previous EXCEPT SELECT name FROM period_steps WHERE root_id = run.root_id);
  defined text[];
  work period_steps;
  copy_id bigint;
BEGIN
  IF cardinality(lacking) = 0 OR (SELECT bool_or(coalesce(maybe_same, cause = 'insert')) FROM period_runs WHERE root_id IN (run.root_id, previous)) THEN
    RETURN; -- uploads share no steps
  END IF;
  BEGIN
    defined := ARRAY(SELECT coalesce(c ->> 'key', c ->> 'kind') FROM schedules, json_array_elements(job -> 'children') c WHERE name = run.schedule);
  EXCEPTION WHEN data_exception THEN -- its args have an escape that the server cannot decode, which must not fail the commit
    RETURN;
  END;
  FOR work IN
    SELECT (s.done).* FROM standing_steps((current_schemas(false))[2], ARRAY[previous], NULL) s
    WHERE (s.done).name = ANY (lacking) AND (s.done).name = ANY (defined) AND s.standing <> 'undone' ORDER BY (s.done).job_id
  LOOP
    copy_id := nextval('job_ids');
    INSERT INTO period_steps SELECT * FROM jsonb_populate_record(work, jsonb_build_object('root_id', run.root_id, 'job_id', copy_id, 'reused', true,
      'outdated_by', NULL, 'outdated_at', NULL));
    INSERT INTO need_steps SELECT copy.* FROM need_steps s, jsonb_populate_record(s, jsonb_build_object('root_id', run.root_id, 'job_id', copy_id)) copy
    WHERE s.job_id = work.job_id;
    CONTINUE WHEN NOT FOUND;
    INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', copy_id)) copy WHERE e.job_id = work.job_id;
    UPDATE period_runs SET has_needs = true WHERE root_id = run.root_id;
  END LOOP;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._keep_lacking_steps FROM PUBLIC;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".once_work (
  due_at         timestamptz NOT NULL,
  once_ms        bigint      NOT NULL,
  begun_by       bigint,
  begun_at       timestamptz,
  interrupted_at timestamptz,
  done_by        bigint,
  done_in        bigint,
  done_at        timestamptz,
  starts_at      timestamptz,
  original_id    bigint,
  name           text COLLATE "C" NOT NULL,
  schedule       text COLLATE "C" NOT NULL,
  period         text COLLATE "C" NOT NULL,
  item           text COLLATE "C" NOT NULL,
  run            text COLLATE "C" NOT NULL,
  CONSTRAINT once_work_pkey PRIMARY KEY (name, schedule, period, item, run)
) WITH (autovacuum_vacuum_scale_factor = 0.05);
CREATE INDEX once_work_begun ON "${COPPICE_SCHEMA:-coppice}".once_work (begun_by) WHERE begun_by IS NOT NULL;
CREATE INDEX once_work_tree ON "${COPPICE_SCHEMA:-coppice}".once_work (done_in) WHERE done_in IS NOT NULL;
CREATE INDEX once_work_due ON "${COPPICE_SCHEMA:-coppice}".once_work (due_at);
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".jobs
  ADD COLUMN once_ms bigint,
  ADD COLUMN once_key text COLLATE "C",
  ADD COLUMN once_decided_at timestamptz,
  ADD COLUMN once_repeat_at timestamptz;
CREATE TRIGGER keep_key AFTER DELETE ON "${COPPICE_SCHEMA:-coppice}".jobs FOR EACH ROW
  WHEN (OLD.dedup_ms IS NOT NULL OR OLD.once_ms IS NOT NULL) EXECUTE FUNCTION "${COPPICE_SCHEMA:-coppice}".keep_key();
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dead_jobs
  ADD COLUMN once_ms bigint, ADD COLUMN once_key text COLLATE "C", ADD COLUMN once_decided_at timestamptz, ADD COLUMN once_repeat_at timestamptz,
  ADD COLUMN dedup_ms bigint;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".history
  ADD COLUMN once_ms bigint, ADD COLUMN once_key text COLLATE "C", ADD COLUMN once_decided_at timestamptz, ADD COLUMN once_repeat_at timestamptz;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".dismissed_jobs
  ADD COLUMN once_ms bigint, ADD COLUMN once_key text COLLATE "C", ADD COLUMN once_decided_at timestamptz, ADD COLUMN once_repeat_at timestamptz;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".period_steps ADD COLUMN once boolean NOT NULL DEFAULT false;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN checks_once boolean;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._with_once(job "${COPPICE_SCHEMA:-coppice}".jobs, fields jsonb) RETURNS "${COPPICE_SCHEMA:-coppice}".jobs
LANGUAGE plpgsql AS
$$$$ DECLARE
  is_once boolean := fields ->> 'once' = 'true';
BEGIN
  IF fields ->> 'once' NOT IN ('true', 'false') THEN
    PERFORM _expected('once', 'true or false', fields ->> 'once');
  END IF;
  IF fields ? 'once_for' THEN
    job.once_ms := nullif(_millis('once_for', _duration('once_for', _duration_text('once_for', fields ->> 'once_for'))), 0);
  END IF;
  IF job.once_ms > 0 AND is_once THEN
    PERFORM _refuse('once', 'cannot be combined with once_for, which knows the work by its dedup key');
  ELSIF job.once_ms > 0 AND job.dedup_key IS NULL THEN
    PERFORM _refuse('once_for', 'needs a key that names the work; add dedup_key');
  ELSIF job.once_ms > 0 THEN
    job.once_key := job.dedup_key;
    job.dedup_ms := coalesce(job.dedup_ms, job.once_ms);
  ELSIF is_once THEN
    job.once_ms := 0;
  END IF;
  IF job.once_ms IS NOT NULL AND fields ?| '{children,open,wait_for}' THEN
    PERFORM _refuse(CASE WHEN is_once THEN 'once' ELSE 'once_for' END,
      'cannot protect the children of a job, or a step that waits for a signal; set it on each job that must not run twice');
  END IF;
  RETURN job;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._with_once FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_once_work(job bigint, root bigint, effect text) RETURNS void
LANGUAGE plpgsql AS
$$$$ BEGIN
  IF starts_with(effect, 'coppice.once') IS NOT TRUE THEN
    UPDATE once_work SET begun_by = NULL, begun_at = NULL WHERE begun_by = job AND interrupted_at IS NULL;
    RETURN;
  END IF;
  UPDATE once_work SET done_by = job, done_in = root, done_at = clock_timestamp(), begun_by = NULL, begun_at = NULL,
    due_at = CASE WHEN once_ms > 0 THEN clock_timestamp() + once_ms * interval '1 millisecond' ELSE due_at END
  WHERE begun_by = job AND interrupted_at IS NULL AND NOT EXISTS (SELECT FROM dead_jobs WHERE id = job);
  IF NOT FOUND THEN -- it has become a dead letter
    UPDATE once_work SET interrupted_at = clock_timestamp(), due_at = now() + greatest(once_ms * interval '1 millisecond', interval '30 days')
    WHERE begun_by = job AND interrupted_at IS NULL;
  END IF;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._end_once_work FROM PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}".once_steps(schema_name text, schedule_name text) RETURNS text[]
STABLE LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_indexscan = on SET jit = off AS
$$$$ DECLARE
  setting text := set_config('search_path', format('pg_catalog, %I, pg_temp', schema_name), true); -- until this function returns
  definition json := (SELECT job FROM schedules WHERE name = schedule_name AND strpos(job::text, '"once":') > 0);
BEGIN
  RETURN ARRAY(SELECT '' WHERE definition ->> 'once' = 'true'
    UNION ALL SELECT coalesce(step ->> 'key', step ->> 'kind')
    FROM json_array_elements(CASE WHEN json_typeof(definition -> 'children') = 'array' THEN definition -> 'children' END) AS step
    WHERE step ->> 'once' = 'true');
END $$$$;
GRANT EXECUTE ON FUNCTION "${COPPICE_SCHEMA:-coppice}".once_steps TO PUBLIC;
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._apply_once_steps(run "${COPPICE_SCHEMA:-coppice}".period_runs) RETURNS void
LANGUAGE plpgsql AS
$$$$ DECLARE
  names text[] := once_steps((current_schemas(false))[2], run.schedule);
BEGIN
  IF names = '{}' THEN
    RETURN;
  END IF;
  WITH steps AS (
    SELECT id, kind FROM jobs WHERE root_id = run.root_id AND parent_id BETWEEN run.root_id AND run.root_id
      AND parent_round IS NULL AND coalesce(child_key, kind) = ANY (names)
  ) UPDATE jobs SET once_ms = 0 WHERE id = ANY (ARRAY(SELECT id FROM jobs WHERE id = ANY (ARRAY(
      SELECT run.root_id WHERE '' = ANY (names) UNION ALL SELECT id FROM steps
      UNION ALL SELECT r.id FROM steps s CROSS JOIN LATERAL (
        SELECT id FROM jobs WHERE root_id = run.root_id AND parent_id BETWEEN s.id AND s.id AND kind = s.kind OFFSET 0) r))
    AND (once_ms IS NULL AND state <> 'running') IS TRUE FOR NO KEY UPDATE SKIP LOCKED));
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._apply_once_steps FROM PUBLIC;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".once_work
  ADD COLUMN skipped_in bigint,
  ADD COLUMN undo_in bigint, ADD COLUMN undo_at timestamptz;
CREATE INDEX once_work_skipped ON "${COPPICE_SCHEMA:-coppice}".once_work (skipped_in) WHERE skipped_in IS NOT NULL;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN files_changed_at timestamptz;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".workers ADD COLUMN files_read_at timestamptz, ADD COLUMN refused_secret_names text[];
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules SET (fillfactor = 40);
CREATE FUNCTION "${COPPICE_SCHEMA:-coppice}"._take_over_edges(target bigint, work bigint) RETURNS boolean
LANGUAGE plpgsql AS
$$$$ DECLARE
  source need_steps := (SELECT s FROM need_steps s WHERE job_id = work);
BEGIN
  UPDATE need_steps SET released_at = source.released_at, resolved = true, resolved_for = source.resolved_for
  WHERE job_id = target AND source.released_at IS NOT NULL;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  DELETE FROM need_edges WHERE job_id = target;
  INSERT INTO need_edges SELECT copy.* FROM need_edges e, jsonb_populate_record(e, jsonb_build_object('job_id', target)) copy WHERE e.job_id = work;
  RETURN true;
END $$$$;
REVOKE ALL ON FUNCTION "${COPPICE_SCHEMA:-coppice}"._take_over_edges FROM PUBLIC;
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".schedules SET (autovacuum_analyze_scale_factor = 100);
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 154; oldest program version 1';
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".selected_trees (
  list        bigint      NOT NULL,
  bulk_id     bigint      NOT NULL DEFAULT 0,
  call_id     bigint      NOT NULL DEFAULT 0,
  selected_at timestamptz NOT NULL DEFAULT now(),
  roots       bigint[]    NOT NULL,
  CONSTRAINT selected_trees_pkey PRIMARY KEY (list, bulk_id, call_id)
);
INSERT INTO "${COPPICE_SCHEMA:-coppice}".selected_trees (list, bulk_id, roots)
SELECT root / 128, bulk, array_agg(DISTINCT root) FROM (
  SELECT b.id AS bulk, d.root_id AS root FROM "${COPPICE_SCHEMA:-coppice}".bulks b
  CROSS JOIN LATERAL (
    SELECT unnest(b.ids) UNION ALL SELECT unnest(e.ids) FROM "${COPPICE_SCHEMA:-coppice}".job_bulk_entries e WHERE e.bulk_id = b.id
  ) u (id) JOIN "${COPPICE_SCHEMA:-coppice}".dead_jobs d ON d.id = u.id
  WHERE b.kind = 'retry' AND b.finished_at IS NULL
  UNION ALL
  SELECT b.id, d.root_id FROM "${COPPICE_SCHEMA:-coppice}".bulks b
  JOIN "${COPPICE_SCHEMA:-coppice}".dead_jobs d ON d.failed_at < b.started_at AND d.queue = coalesce(b.filter ->> 'queue', d.queue)
  WHERE b.kind = 'retry' AND b.finished_at IS NULL AND b.ids IS NULL
    AND NOT EXISTS (SELECT FROM "${COPPICE_SCHEMA:-coppice}".job_bulk_entries e WHERE e.bulk_id = b.id)
  UNION ALL
  SELECT b.id, unnest(e.ids) FROM "${COPPICE_SCHEMA:-coppice}".rerun_bulks b
  JOIN "${COPPICE_SCHEMA:-coppice}".job_bulk_entries e ON e.bulk_id = b.id WHERE b.finished_at IS NULL
) selected GROUP BY 1, 2;
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".archive_batches (
  queue     text COLLATE "C" NOT NULL,
  id        bigint      NOT NULL,
  purged_at timestamptz NOT NULL DEFAULT now(),
  job_ids   bigint[]    NOT NULL,
  records   bytea       NOT NULL,
  CONSTRAINT archive_batches_pkey PRIMARY KEY (queue, id)
);
