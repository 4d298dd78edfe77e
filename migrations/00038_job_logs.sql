-- Stores what attempts log (docs/internals/logs.md).

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 38; oldest program version 1';

-- The key has the claim, because restores and snoozes reuse the numbers of attempts.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".job_logs (
  job_id     bigint      NOT NULL,
  claim_seq  bigint      NOT NULL,
  worker_id  bigint      NOT NULL,
  size       bigint      NOT NULL, -- bytes logged, including those omitted
  updated_at timestamptz NOT NULL DEFAULT now(),
  attempt    integer     NOT NULL,
  round      integer     NOT NULL,
  discarded  boolean     NOT NULL, -- its queue does not keep it, but a follower may still need its end
  status     text COLLATE "C" NOT NULL, -- running, failed, interrupted, ok
  kind       text COLLATE "C" NOT NULL, -- to which the ciphertext is bound
  log        json        NOT NULL,
  CONSTRAINT job_logs_pkey PRIMARY KEY (job_id, claim_seq)
) WITH (
  autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 5000
);
CREATE INDEX job_logs_discarded ON "${COPPICE_SCHEMA:-coppice}".job_logs (updated_at) WHERE discarded;

-- Roles get the privileges that they have on results. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.results', '"${COPPICE_SCHEMA:-coppice}".results', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class r CROSS JOIN LATERAL aclexplode(r.relacl) a JOIN pg_class t ON t.relnamespace = r.relnamespace
    WHERE r.oid = current_setting('coppice.results')::regclass AND a.grantee <> t.relowner AND t.relname = 'job_logs'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd

-- all or none; NULL: the logs of failed attempts. It comes last, because it blocks claims until the commit.
ALTER TABLE "${COPPICE_SCHEMA:-coppice}".queues ADD COLUMN keep_logs text COLLATE "C";
