-- Adds the tables of the HTTP API's credentials. None holds a value that would authenticate its reader.

-- +goose Up
-- +goose ENVSUB ON
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 4; oldest program version 1';

-- Bearer tokens. A revoked token keeps its row.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".api_tokens (
  id         bigint GENERATED ALWAYS AS IDENTITY,
  created_at timestamptz NOT NULL DEFAULT now(),
  expires_at timestamptz,    -- NULL: never
  revoked_at timestamptz,
  name       text  NOT NULL, -- the actor of its requests
  role       text  NOT NULL,
  queues     text[],         -- NULL: all
  created_by text  NOT NULL,
  hash       bytea NOT NULL, -- SHA-256 of the secret
  CONSTRAINT api_tokens_pkey PRIMARY KEY (id)
);

-- Browser sessions.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".api_sessions (
  expires_at timestamptz NOT NULL,
  hash       bytea NOT NULL, -- SHA-256 of the cookie
  sealed     bytea NOT NULL, -- the token that signed in, encrypted with a key that is derived from the cookie
  CONSTRAINT api_sessions_pkey PRIMARY KEY (hash)
);
CREATE INDEX api_sessions_expiry ON "${COPPICE_SCHEMA:-coppice}".api_sessions (expires_at);

-- Signed requests that were accepted, and must not be accepted again.
CREATE TABLE "${COPPICE_SCHEMA:-coppice}".api_nonces (
  expires_at timestamptz NOT NULL,
  hash       bytea NOT NULL, -- SHA-256 of the key's id and the nonce
  CONSTRAINT api_nonces_pkey PRIMARY KEY (hash)
);
CREATE INDEX api_nonces_expiry ON "${COPPICE_SCHEMA:-coppice}".api_nonces (expires_at);
