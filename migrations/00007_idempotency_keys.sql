-- The answers to inserts through the HTTP API that had an Idempotency-Key. A row is committed with its jobs.

-- +goose Up
-- +goose ENVSUB ON
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".idempotency_keys (
  expires_at timestamptz NOT NULL,
  key        bytea       NOT NULL, -- SHA-256 of the actor and the key
  request    bytea       NOT NULL, -- SHA-256 of the request
  answer     json        NOT NULL,
  CONSTRAINT idempotency_keys_pkey PRIMARY KEY (key)
);
CREATE INDEX idempotency_keys_expiry ON "${COPPICE_SCHEMA:-coppice}".idempotency_keys (expires_at);

COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 7; oldest program version 1';
