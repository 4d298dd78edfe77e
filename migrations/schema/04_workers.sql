-- Worker processes, and what they serve (docs/internals/leases.md).

CREATE SEQUENCE coppice.worker_ids AS bigint;

-- One row for each worker process. The row is its lease: a heartbeat is one UPDATE, however many jobs run. When the lease has expired,
-- a reaper takes back the worker's jobs and deletes the row. A remote worker is one that works through the HTTP API.
CREATE TABLE coppice.workers (
  id                   bigint NOT NULL, -- from worker_ids
  started_at           timestamptz NOT NULL DEFAULT now(), -- tells two workers apart that got the same id, as after a restore of the database
  beat_at              timestamptz NOT NULL DEFAULT now(), -- of the last heartbeat
  expires_at           timestamptz NOT NULL, -- the end of the lease; -infinity: a new worker of the same name has ended it
  outage_at            timestamptz, -- when the lease was first extended for the latest outage of the database; NULL: there was none
  outages              integer NOT NULL DEFAULT 0, -- for how many outages the lease was extended since the last heartbeat
  pid                  integer NOT NULL,
  stopping             boolean NOT NULL DEFAULT false, -- it takes no new jobs
  name                 text NOT NULL, -- the operator's name for it, which need not be unique
  host                 text NOT NULL,
  queues               text[] NOT NULL,
  kinds                text[] NOT NULL, -- for which it has a Work handler
  finalizes            text[] NOT NULL DEFAULT '{}', -- for which it has a Finalize handler
  circuits             json, -- those that were open or half-open at beat_at; NULL: all were closed
  -- Only a remote worker has these six. They let the server repeat a claim whose answer was lost.
  owner                text, -- identifies the credentials that registered it
  claim_cursor         text, -- names its last claim that returned jobs
  claim_queue          text, -- of that claim
  claim_ids            bigint[], -- the jobs of that claim; NULL once a heartbeat has acknowledged them
  claim_seqs           bigint[], -- their fences
  claim_at             timestamptz, -- when they were last sent; NULL once they are to be released instead
  -- These four serve the retry of lost jobs (docs/internals/leases.md, Suspects).
  reserved_id          bigint, -- the latest suspect that was to run alone on it
  reserved_seq         bigint, -- that job's fence
  reserved_at          timestamptz, -- since when it keeps other jobs away
  lost_jobs            integer, -- how many jobs may have been running; kept between the transactions of its rescue
  app_version          text, -- of the application, not of Coppice
  params               jsonb, -- the names of the params that its pipeline files declare, by pipeline; NULL: none
  -- Only a worker that loads files ("coppice work") has the rest.
  pipelines            text[], -- the names of its pipelines; NULL: it records none
  file_digests         text[], -- of the file of each pipeline
  files_loaded_at      timestamptz[], -- since when it has had each digest
  reload_errors        text[], -- of the last reload; NULL: that succeeded
  reload_failed_at     timestamptz, -- the first failure since it last loaded its files
  secret_names         text[], -- the variables that its files list in "secrets"
  serves_folder        boolean,
  files_changed_at     timestamptz, -- since when the files on disk differ from the loaded ones; NULL: they do not
  files_read_at        timestamptz, -- when its last finished reload began, by its own clock; NULL: it cannot reload
  refused_secret_names text[], -- the "secrets" of the files that it refused, which other workers mask too
  CONSTRAINT workers_pkey PRIMARY KEY (id)
) WITH (fillfactor = 50);

-- The kinds of the workers that have too many to send with each claim. A worker that adds its own deletes those of workers that are gone.
CREATE TABLE coppice.worker_kinds (
  worker_id bigint NOT NULL,
  finalizes boolean NOT NULL, -- the handler is for Finalize, not for Work
  kind      text COLLATE "C" NOT NULL,
  CONSTRAINT worker_kinds_pkey PRIMARY KEY (worker_id, finalizes, kind)
);

-- The former names of kinds, as workers declare them. A derived dedup key begins with its kind, so an insert also looks under these names.
-- There is no unique index, because tests that run in open transactions would wait for each other on it.
CREATE TABLE coppice.kind_aliases (
  kind  text NOT NULL,
  alias text NOT NULL -- a former name
);
ALTER TABLE coppice.kind_aliases REPLICA IDENTITY FULL; -- a published table without a key needs this for deletes

-- The variables that files of kinds list in "secrets". Other workers must mask them even while the workers of those kinds are down.
CREATE TABLE coppice.kind_secrets (
  name  text COLLATE "C" NOT NULL, -- of the variable
  kinds text[] NOT NULL, -- of the files that listed it last
  CONSTRAINT kind_secrets_pkey PRIMARY KEY (name)
);
