-- The credentials and idempotency keys of the HTTP API.

-- Bearer tokens. A revoked token keeps its row.
CREATE TABLE coppice.api_tokens (
  id         bigint GENERATED ALWAYS AS IDENTITY,
  created_at timestamptz NOT NULL DEFAULT now(),
  expires_at timestamptz, -- NULL: never
  revoked_at timestamptz,
  name       text NOT NULL, -- the actor of its requests
  role       text NOT NULL,
  queues     text[], -- NULL: all
  created_by text NOT NULL,
  hash       bytea NOT NULL, -- SHA-256 of the secret
  CONSTRAINT api_tokens_pkey PRIMARY KEY (id)
);

-- Browser sessions.
CREATE TABLE coppice.api_sessions (
  expires_at timestamptz NOT NULL,
  hash       bytea NOT NULL, -- SHA-256 of the cookie
  sealed     bytea NOT NULL, -- the token that signed in, encrypted with a key that is derived from the cookie
  CONSTRAINT api_sessions_pkey PRIMARY KEY (hash)
);

CREATE INDEX api_sessions_expiry ON coppice.api_sessions (expires_at);

-- Signed requests that were accepted, and must not be accepted again.
CREATE TABLE coppice.api_nonces (
  expires_at timestamptz NOT NULL,
  hash       bytea NOT NULL, -- SHA-256 of the key's id and the nonce
  CONSTRAINT api_nonces_pkey PRIMARY KEY (hash)
);

CREATE INDEX api_nonces_expiry ON coppice.api_nonces (expires_at);

-- The responses to requests with an Idempotency-Key, which a repeated request gets again.
CREATE TABLE coppice.idempotency_keys (
  expires_at timestamptz NOT NULL,
  key        bytea NOT NULL, -- SHA-256 of the actor and the key
  request    bytea NOT NULL, -- SHA-256 of the request
  answer     json NOT NULL,
  CONSTRAINT idempotency_keys_pkey PRIMARY KEY (key)
);

CREATE INDEX idempotency_keys_expiry ON coppice.idempotency_keys (expires_at);
