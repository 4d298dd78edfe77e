-- Adds statistics by queue (docs/operations.md, Statistics).

-- +goose Up
-- +goose ENVSUB ON

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 8; oldest program version 1';

-- One row for each minute, and one for each hour, in which a queue had jobs. Workers add to the counts, and reapers raise
-- the depths. A row for the queue '' records that the depths were sampled, so that queues without a row were empty.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".queue_stats (
  starts_at    timestamptz      NOT NULL,
  completed    bigint           NOT NULL,
  failed       bigint           NOT NULL, -- attempts, including those that ended in the dead-letter queue
  dead         bigint           NOT NULL,
  claimed      bigint           NOT NULL,
  wait_sum     double precision NOT NULL, -- seconds from due to claimed
  wait_max     double precision NOT NULL,
  ready        bigint           NOT NULL, -- this and the following are the highest samples
  scheduled    bigint           NOT NULL,
  running      bigint           NOT NULL,
  oldest_ready double precision NOT NULL, -- seconds
  minutes      integer          NOT NULL, -- 1 or 60
  capped       boolean          NOT NULL, -- a sample stopped counting
  queue        text COLLATE "C" NOT NULL,
  CONSTRAINT queue_stats_pkey PRIMARY KEY (minutes, starts_at, queue)
) WITH (fillfactor = 80);

-- Roles get the privileges that they have on workers. A DO block takes no arguments, and the schema's name may contain any quote.
SELECT set_config('coppice.workers', '"${COPPICE_SCHEMA:-coppice}".workers', true);
-- +goose StatementBegin
DO $$$$
DECLARE
  g record;
BEGIN
  FOR g IN
    SELECT a.privilege_type, t.oid::regclass AS added, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
    FROM pg_class w CROSS JOIN LATERAL aclexplode(w.relacl) a JOIN pg_class t ON t.relnamespace = w.relnamespace
    WHERE w.oid = current_setting('coppice.workers')::regclass AND a.grantee <> t.relowner AND t.relname = 'queue_stats'
  LOOP
    EXECUTE format('GRANT %s ON %s TO %s', g.privilege_type, g.added, g.grantee);
  END LOOP;
END $$$$;
-- +goose StatementEnd
