-- Worker processes, and what they serve (docs/internals/leases.md).

CREATE SEQUENCE coppice.worker_ids AS bigint;

-- One lease a worker process; a beat is one UPDATE however many jobs run.
CREATE TABLE coppice.workers (
  id                   bigint NOT NULL,
  started_at           timestamptz NOT NULL DEFAULT now(),
  beat_at              timestamptz NOT NULL DEFAULT now(),
  expires_at           timestamptz NOT NULL,
  outage_at            timestamptz, -- when the lease was first extended for the newest of its outages; NULL: there is none
  outages              integer NOT NULL DEFAULT 0, -- for how many the lease was extended since the worker last renewed it
  pid                  integer NOT NULL,
  stopping             boolean NOT NULL DEFAULT false,
  name                 text NOT NULL,
  host                 text NOT NULL,
  queues               text[] NOT NULL,
  kinds                text[] NOT NULL, -- whose Work handler it has
  finalizes            text[] NOT NULL DEFAULT '{}', -- whose Finalize handler it has
  circuits             json, -- of its circuits, those that are not closed, at beat_at; NULL: all are
  owner                text,
  claim_cursor         text,
  claim_queue          text,
  claim_ids            bigint[],
  claim_seqs           bigint[],
  claim_at             timestamptz,
  reads_inputs         boolean,
  reserved_id          bigint,
  reserved_seq         bigint,
  reserved_at          timestamptz,
  lost_jobs            integer,
  app_version          text,
  params               jsonb, -- The names of the params that the worker's files declare, by pipeline. NULL: none, or the worker is of an older release.
  knows_run_leases     boolean, -- NULL: the worker is of a release that knows only the advisory lock of a local run.
  pipelines            text[], -- The three arrays have an element for each pipeline. NULL: the worker records no files.
  file_digests         text[],
  files_loaded_at      timestamptz[],
  reload_errors        text[], -- of the last reload, if it failed
  reload_failed_at     timestamptz,
  secret_names         text[], -- of the variables that its files list in "secrets"
  serves_folder        boolean,
  files_changed_at     timestamptz,
  files_read_at        timestamptz,
  refused_secret_names text[],
  CONSTRAINT workers_pkey PRIMARY KEY (id)
) WITH (fillfactor = 50);

CREATE TABLE coppice.worker_kinds (
  worker_id bigint NOT NULL,
  finalizes boolean NOT NULL, -- the handler is for Finalize, not for Work
  kind      text COLLATE "C" NOT NULL,
  CONSTRAINT worker_kinds_pkey PRIMARY KEY (worker_id, finalizes, kind)
);

CREATE TABLE coppice.kind_aliases (
  kind  text NOT NULL,
  alias text NOT NULL
);
ALTER TABLE coppice.kind_aliases REPLICA IDENTITY FULL;

CREATE TABLE coppice.kind_secrets (
  name  text COLLATE "C" NOT NULL,
  kinds text[] NOT NULL, -- of the files that listed it last
  CONSTRAINT kind_secrets_pkey PRIMARY KEY (name)
);

-- Behind a pooler, the lock is a lease, which releases up to 0.4.0 do not look for. They register a worker with the name of the run's
-- queue before they rescue or run any job, so this refuses that worker. The key is that of idempotency.leaseKeys.
CREATE FUNCTION coppice.refuse_leased_run() RETURNS trigger LANGUAGE plpgsql AS
$$ DECLARE
  separator bytea := decode('00', 'hex');
  leased boolean;
BEGIN
  EXECUTE format('SELECT expires_at > now() FROM %I.idempotency_keys WHERE key = $1', TG_TABLE_SCHEMA)
  INTO leased USING sha256(separator || 'lease'::bytea || separator || convert_to(NEW.name, 'UTF8'));
  IF leased THEN
    RAISE EXCEPTION 'another process is running this pipeline; wait for it to end, or stop it' USING ERRCODE = 'exclusion_violation';
  END IF;
  RETURN NEW;
END $$;

CREATE TRIGGER refuse_leased_run BEFORE INSERT ON coppice.workers FOR EACH ROW
  WHEN (NEW.knows_run_leases IS NULL AND NEW.name LIKE 'coppice.run-%') EXECUTE FUNCTION coppice.refuse_leased_run();
