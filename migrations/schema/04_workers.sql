-- Worker processes, and what they serve (docs/internals/leases.md).

CREATE SEQUENCE coppice.worker_ids AS bigint;

-- One row for each worker process. The row is its lease: a heartbeat is one UPDATE, however many jobs run. When the lease has expired,
-- a reaper takes back the worker's jobs and deletes the row. A remote worker is one that works through the HTTP API.
CREATE TABLE coppice.workers (
  id                   bigint NOT NULL, -- from worker_ids
  started_at           timestamptz NOT NULL DEFAULT now(), -- when it registered; tells two workers apart that got the same id, as after a restore of the database
  beat_at              timestamptz NOT NULL DEFAULT now(), -- the time of its last heartbeat
  expires_at           timestamptz NOT NULL, -- the end of the lease; -infinity: a new worker of the same name has ended it
  outage_at            timestamptz, -- when a reaper first extended the lease for the latest outage of the database; NULL: none since the last heartbeat
  outages              integer NOT NULL DEFAULT 0, -- for how many outages the lease was extended since the last heartbeat
  pid                  integer NOT NULL, -- its process id, on host
  stopping             boolean NOT NULL DEFAULT false, -- it is shutting down, and takes no new jobs
  name                 text NOT NULL, -- the operator's name for it, which need not be unique
  host                 text NOT NULL, -- the name of its machine
  queues               text[] NOT NULL, -- from which it claims jobs
  kinds                text[] NOT NULL, -- the job kinds for which it has a Work handler
  finalizes            text[] NOT NULL DEFAULT '{}', -- the job kinds for which it has a Finalize handler
  circuits             json, -- its circuit breakers that were open or half-open at beat_at; NULL: all were closed
  -- Only a remote worker has these six. They let the server repeat a claim whose answer was lost.
  owner                text, -- identifies the credentials that registered it
  claim_cursor         text, -- names its last claim that returned jobs
  claim_queue          text, -- the queue of that claim
  claim_ids            bigint[], -- the jobs of that claim; NULL once a heartbeat has acknowledged them
  claim_seqs           bigint[], -- jobs.claim_seq of each of those jobs, as claimed
  claim_at             timestamptz, -- when those jobs were last sent; NULL once they are to be released instead of sent again
  -- These four find the job that crashes its process: one whose workers keep dying must run alone (docs/internals/leases.md, Suspects).
  reserved_id          bigint, -- the latest job that was to run alone on this worker; NULL: there was none
  reserved_seq         bigint, -- jobs.claim_seq of that job, as claimed
  reserved_at          timestamptz, -- since when the worker claims nothing else for its sake; NULL: it claims as usual
  running_at_death     integer, -- how many jobs may have been running when it died; set only if its rescue takes several transactions
  app_version          text, -- the version of the application, not of Coppice; NULL: it gave none
  params               jsonb, -- the names of the params that its pipeline files declare, by pipeline; NULL: none
  -- Only a worker that loads files ("coppice work") has the rest.
  pipelines            text[], -- the names of its pipelines
  file_digests         text[], -- a digest of each pipeline's file, in the order of pipelines
  files_loaded_at      timestamptz[], -- since when it has had each of those digests
  reload_errors        text[], -- why its last reload of the files failed; NULL: it did not
  reload_failed_at     timestamptz, -- when reloads began to fail; NULL: the last one succeeded
  secret_names         text[], -- the environment variables that its files list in "secrets", whose values all workers mask in output
  serves_folder        boolean, -- it was given a folder, and not only single files
  files_changed_at     timestamptz, -- since when the files on disk differ from the loaded ones; NULL: they do not
  files_read_at        timestamptz, -- when its last finished reload began, by its own clock; NULL: it cannot reload
  refused_secret_names text[], -- the same as secret_names, for the files that it refused to load
  file_mistakes        text[], -- the certain mistakes in the files that it has loaded, for the status; NULL: none
  CONSTRAINT workers_pkey PRIMARY KEY (id)
) WITH (fillfactor = 50);

-- The kinds of the workers that have too many to send with each claim. A worker that adds its own deletes those of workers that are gone.
CREATE TABLE coppice.worker_kinds (
  worker_id bigint NOT NULL, -- workers.id
  finalizes boolean NOT NULL, -- the handler is for Finalize, not for Work
  kind      text COLLATE "C" NOT NULL, -- a job kind for which it has a handler
  CONSTRAINT worker_kinds_pkey PRIMARY KEY (worker_id, finalizes, kind)
);

-- The former names of kinds, as workers declare them. A derived dedup key begins with its kind, so an insert also looks under these names.
-- There is no unique index, because tests that run in open transactions would wait for each other on it.
CREATE TABLE coppice.kind_aliases (
  kind  text NOT NULL, -- the present name
  alias text NOT NULL -- a former name
);
ALTER TABLE coppice.kind_aliases REPLICA IDENTITY FULL; -- a published table without a key needs this for deletes

-- The variables that files of kinds list in "secrets". Other workers must mask them even while the workers of those kinds are down.
CREATE TABLE coppice.kind_secrets (
  name  text COLLATE "C" NOT NULL, -- the name of the environment variable
  kinds text[] NOT NULL, -- the job kinds of the files that listed it last
  CONSTRAINT kind_secrets_pkey PRIMARY KEY (name)
);
