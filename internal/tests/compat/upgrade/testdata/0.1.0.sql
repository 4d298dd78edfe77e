--
-- PostgreSQL database dump
--


-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: coppice; Type: SCHEMA; Schema: -; Owner: -
--

CREATE SCHEMA coppice;


--
-- Name: args_contain(json, jsonb); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.args_contain(args json, part jsonb) RETURNS boolean
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL RESTRICTED
    AS $$BEGIN
  RETURN args::jsonb @> part;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
  RETURN false;
END$$;


--
-- Name: tally_dead(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.tally_dead() RETURNS trigger
    LANGUAGE plpgsql
    AS $$BEGIN
  INSERT INTO "coppice".dead_changes (n, queue, kind, reason, fingerprint)
  SELECT CASE TG_OP WHEN 'INSERT' THEN count(*) ELSE -count(*) END, queue, kind, reason, fingerprint
  FROM changed GROUP BY queue, kind, reason, fingerprint;
  RETURN NULL;
END$$;


--
-- Name: tally_dead_moved(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.tally_dead_moved() RETURNS trigger
    LANGUAGE plpgsql
    AS $$BEGIN
  INSERT INTO "coppice".dead_changes (n, queue, kind, reason, fingerprint)
  VALUES (-1, OLD.queue, OLD.kind, OLD.reason, OLD.fingerprint), (1, NEW.queue, NEW.kind, NEW.reason, NEW.fingerprint);
  RETURN NULL;
END$$;


--
-- Name: tally_dead_truncated(); Type: FUNCTION; Schema: coppice; Owner: -
--

CREATE FUNCTION coppice.tally_dead_truncated() RETURNS trigger
    LANGUAGE plpgsql
    AS $$BEGIN
  LOCK TABLE "coppice".dead_tallies IN SHARE ROW EXCLUSIVE MODE;
  DELETE FROM "coppice".dead_tallies;
  DELETE FROM "coppice".dead_changes;
  RETURN NULL;
END$$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: audit; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.audit (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT now() NOT NULL,
    root_id bigint,
    job_id bigint,
    action text NOT NULL COLLATE pg_catalog."C",
    queue text COLLATE pg_catalog."C",
    actor text NOT NULL,
    reason text,
    detail json
);


--
-- Name: audit_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.audit ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.audit_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: bulk_children; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.bulk_children (
    bulk_id bigint NOT NULL,
    first_id bigint NOT NULL,
    jobs bigint NOT NULL
);


--
-- Name: bulks; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.bulks (
    id bigint NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    finished_at timestamp with time zone,
    stepped_at timestamp with time zone,
    after_at timestamp with time zone,
    after_id bigint,
    paced_at timestamp with time zone DEFAULT now() NOT NULL,
    canary_at timestamp with time zone,
    checked_at timestamp with time zone,
    died_from timestamp with time zone DEFAULT now() NOT NULL,
    matched bigint NOT NULL,
    done bigint DEFAULT 0 NOT NULL,
    entries bigint DEFAULT 0 NOT NULL,
    trees bigint DEFAULT 0 NOT NULL,
    jobs bigint DEFAULT 0 NOT NULL,
    resumed bigint DEFAULT 0 NOT NULL,
    refused bigint DEFAULT 0 NOT NULL,
    failed bigint DEFAULT 0 NOT NULL,
    died_before bigint DEFAULT 0 NOT NULL,
    died bigint DEFAULT 0 NOT NULL,
    pace double precision,
    tokens double precision DEFAULT 1 NOT NULL,
    stop_share double precision,
    canary_share double precision,
    canary_ms bigint,
    stop_after integer,
    canary_trees integer,
    chunk integer NOT NULL,
    canary_passed boolean DEFAULT false NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL COLLATE pg_catalog."C",
    actor text NOT NULL,
    reason text,
    why text,
    filter json,
    options json NOT NULL,
    sums json DEFAULT '{}'::json NOT NULL,
    refused_by json DEFAULT '{}'::json NOT NULL,
    refusals json DEFAULT '[]'::json NOT NULL,
    failures json DEFAULT '[]'::json NOT NULL,
    canary bigint[] DEFAULT '{}'::bigint[] NOT NULL,
    ids bigint[],
    CONSTRAINT bulks_finished CHECK (((finished_at IS NOT NULL) = (state = ANY (ARRAY['stopped'::text, 'cancelled'::text, 'done'::text])))),
    CONSTRAINT bulks_kind CHECK ((kind = ANY (ARRAY['retry'::text, 'delete'::text]))),
    CONSTRAINT bulks_state CHECK ((state = ANY (ARRAY['running'::text, 'canary'::text, 'paused'::text, 'stopped'::text, 'cancelled'::text, 'done'::text]))),
    CONSTRAINT bulks_what CHECK (((filter IS NULL) <> (ids IS NULL)))
)
WITH (fillfactor='50');


--
-- Name: bulks_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.bulks ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.bulks_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: dead_changes; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.dead_changes (
    n bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    reason text NOT NULL COLLATE pg_catalog."C",
    fingerprint text NOT NULL COLLATE pg_catalog."C"
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', autovacuum_vacuum_cost_delay='0');


--
-- Name: dead_jobs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.dead_jobs (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    failed_at timestamp with time zone DEFAULT now() NOT NULL,
    kept boolean DEFAULT false NOT NULL,
    reason text NOT NULL COLLATE pg_catalog."C",
    fingerprint text DEFAULT ''::text NOT NULL COLLATE pg_catalog."C",
    dropped_key text COLLATE pg_catalog."C",
    error text,
    CONSTRAINT dead_jobs_parent CHECK ((parent_id < id)),
    CONSTRAINT dead_jobs_state CHECK (((state = 'dead'::text) AND (dedup_key IS NULL)))
);


--
-- Name: dead_tallies; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.dead_tallies (
    n bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    reason text NOT NULL COLLATE pg_catalog."C",
    fingerprint text NOT NULL COLLATE pg_catalog."C"
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', autovacuum_vacuum_cost_delay='0');


--
-- Name: goose_db_version; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.goose_db_version (
    id integer NOT NULL,
    version_id bigint NOT NULL,
    is_applied boolean NOT NULL,
    tstamp timestamp without time zone DEFAULT now() NOT NULL
);


--
-- Name: goose_db_version_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.goose_db_version ALTER COLUMN id ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME coppice.goose_db_version_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: history; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
)
PARTITION BY RANGE (finished_at);


--
-- Name: history_20261226; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261226 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);


--
-- Name: history_20261227; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261227 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);


--
-- Name: history_20261228; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261228 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);


--
-- Name: history_20261229; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261229 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);


--
-- Name: history_20261230; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261230 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);


--
-- Name: history_20261231; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20261231 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);


--
-- Name: history_20270101; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270101 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);


--
-- Name: history_20270102; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_20270102 (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);


--
-- Name: history_default; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_default (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    finished_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text,
    error text,
    result json,
    skipped boolean DEFAULT false NOT NULL,
    CONSTRAINT history_parent CHECK ((parent_id < id)),
    CONSTRAINT history_state CHECK ((state = ANY (ARRAY['completed'::text, 'cancelled'::text])))
);


--
-- Name: history_parts; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.history_parts (
    due_at timestamp with time zone DEFAULT '-infinity'::timestamp with time zone NOT NULL,
    next_due timestamp with time zone,
    page bigint DEFAULT 0 NOT NULL,
    dropping boolean DEFAULT false NOT NULL,
    name text NOT NULL COLLATE pg_catalog."C"
)
WITH (fillfactor='50');


--
-- Name: job_errors; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.job_errors (
    job_id bigint NOT NULL,
    root_id bigint NOT NULL,
    worker_id bigint,
    at timestamp with time zone DEFAULT now() NOT NULL,
    attempt integer NOT NULL,
    round integer NOT NULL,
    outcome text NOT NULL COLLATE pg_catalog."C",
    error text NOT NULL,
    stack text
);


--
-- Name: job_ids; Type: SEQUENCE; Schema: coppice; Owner: -
--

CREATE SEQUENCE coppice.job_ids
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


--
-- Name: jobs; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.jobs (
    id bigint NOT NULL,
    root_id bigint NOT NULL,
    claim_seq bigint DEFAULT ((random() * ('1000000000000'::numeric)::double precision))::bigint NOT NULL,
    run_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL,
    pending integer DEFAULT 0 NOT NULL,
    completed integer DEFAULT 0 NOT NULL,
    dead integer DEFAULT 0 NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    removed integer DEFAULT 0 NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    max_attempts integer DEFAULT 10 NOT NULL,
    lost integer DEFAULT 0 NOT NULL,
    snoozes integer DEFAULT 0 NOT NULL,
    round integer DEFAULT 0 NOT NULL,
    restores integer DEFAULT 0 NOT NULL,
    tolerate_count integer DEFAULT 0 NOT NULL,
    tolerate_ratio real DEFAULT 0 NOT NULL,
    priority smallint DEFAULT 0 NOT NULL,
    sealed boolean DEFAULT true NOT NULL,
    held boolean DEFAULT false NOT NULL,
    hold_below boolean DEFAULT false NOT NULL,
    parked boolean DEFAULT false NOT NULL,
    followed boolean DEFAULT false NOT NULL,
    awaited boolean DEFAULT false NOT NULL,
    ahead boolean DEFAULT false NOT NULL,
    judged boolean DEFAULT false NOT NULL,
    state text NOT NULL COLLATE pg_catalog."C",
    queue text NOT NULL COLLATE pg_catalog."C",
    kind text NOT NULL COLLATE pg_catalog."C",
    on_dead text DEFAULT 'wait'::text NOT NULL COLLATE pg_catalog."C",
    on_lost text DEFAULT 'retry'::text NOT NULL COLLATE pg_catalog."C",
    parent_id bigint,
    worker_id bigint,
    started_at timestamp with time zone,
    age_from timestamp with time zone,
    stalled_at timestamp with time zone,
    unparked_at timestamp with time zone,
    deadline_at timestamp with time zone,
    seal_by timestamp with time zone,
    timeout_ms bigint,
    max_age_ms bigint,
    backoff_base_ms bigint,
    backoff_cap_ms bigint,
    keep_ms bigint,
    bulk_id bigint,
    parent_round integer,
    backoff_factor real,
    backoff_jitter real,
    progress real,
    closing text COLLATE pg_catalog."C",
    closing_by text,
    closing_why text,
    dedup_key text COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    group_key text COLLATE pg_catalog."C",
    limit_key text COLLATE pg_catalog."C",
    effect text COLLATE pg_catalog."C",
    circuit text COLLATE pg_catalog."C",
    tags text[],
    meta json,
    checkpoint json,
    round_checkpoint json,
    steps json,
    args json NOT NULL,
    CONSTRAINT jobs_parent CHECK ((parent_id < id)),
    CONSTRAINT jobs_state CHECK ((state = ANY (ARRAY['scheduled'::text, 'ready'::text, 'running'::text, 'waiting'::text]))),
    CONSTRAINT jobs_worker CHECK (((state = 'running'::text) = (worker_id IS NOT NULL)))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', autovacuum_analyze_scale_factor='0', autovacuum_analyze_threshold='20000', autovacuum_vacuum_cost_delay='0');


--
-- Name: limits; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.limits (
    key text NOT NULL COLLATE pg_catalog."C",
    max_running integer,
    rate double precision,
    burst double precision DEFAULT 1 NOT NULL,
    tokens double precision DEFAULT 0 NOT NULL,
    refilled_at timestamp with time zone DEFAULT now() NOT NULL,
    retry_at timestamp with time zone,
    retry_queue text COLLATE pg_catalog."C"
);


--
-- Name: marks; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.marks (
    id bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    group_keys text[] NOT NULL COLLATE pg_catalog."C",
    limit_keys text[] NOT NULL COLLATE pg_catalog."C"
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');


--
-- Name: marks_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.marks ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.marks_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: passes; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.passes (
    id bigint NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    ended_at timestamp with time zone,
    rows bigint DEFAULT 0 NOT NULL,
    pid integer NOT NULL,
    name text NOT NULL COLLATE pg_catalog."C",
    host text NOT NULL,
    queues text[] DEFAULT '{}'::text[] NOT NULL,
    error text
);


--
-- Name: passes_id_seq; Type: SEQUENCE; Schema: coppice; Owner: -
--

ALTER TABLE coppice.passes ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME coppice.passes_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: queues; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.queues (
    name text NOT NULL COLLATE pg_catalog."C",
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    paused_at timestamp with time zone,
    paused_by text,
    history_retention interval,
    dead_retention interval,
    dead_floor interval,
    idle_since timestamp with time zone,
    max_running integer,
    hidden boolean DEFAULT false NOT NULL,
    CONSTRAINT queues_retention CHECK (((dead_retention > '00:00:00'::interval) AND (dead_floor > '00:00:00'::interval) AND (history_retention >= '00:00:00'::interval)))
);


--
-- Name: results; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.results (
    parent_id bigint NOT NULL,
    child_id bigint NOT NULL,
    round integer NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    child_key text COLLATE pg_catalog."C",
    value json
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='20000', autovacuum_vacuum_cost_delay='0');


--
-- Name: worker_ids; Type: SEQUENCE; Schema: coppice; Owner: -
--

CREATE SEQUENCE coppice.worker_ids
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


--
-- Name: workers; Type: TABLE; Schema: coppice; Owner: -
--

CREATE TABLE coppice.workers (
    id bigint NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    beat_at timestamp with time zone DEFAULT now() NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    outage_at timestamp with time zone,
    outages integer DEFAULT 0 NOT NULL,
    pid integer NOT NULL,
    stopping boolean DEFAULT false NOT NULL,
    name text NOT NULL,
    host text NOT NULL,
    queues text[] NOT NULL,
    kinds text[] NOT NULL,
    finalizes text[] DEFAULT '{}'::text[] NOT NULL,
    circuits json
)
WITH (fillfactor='50');


--
-- Name: history_20261226; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261226 FOR VALUES FROM ('2026-12-26 00:00:00+00') TO ('2026-12-27 00:00:00+00');


--
-- Name: history_20261227; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261227 FOR VALUES FROM ('2026-12-27 00:00:00+00') TO ('2026-12-28 00:00:00+00');


--
-- Name: history_20261228; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261228 FOR VALUES FROM ('2026-12-28 00:00:00+00') TO ('2026-12-29 00:00:00+00');


--
-- Name: history_20261229; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261229 FOR VALUES FROM ('2026-12-29 00:00:00+00') TO ('2026-12-30 00:00:00+00');


--
-- Name: history_20261230; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261230 FOR VALUES FROM ('2026-12-30 00:00:00+00') TO ('2026-12-31 00:00:00+00');


--
-- Name: history_20261231; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20261231 FOR VALUES FROM ('2026-12-31 00:00:00+00') TO ('2027-01-01 00:00:00+00');


--
-- Name: history_20270101; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270101 FOR VALUES FROM ('2027-01-01 00:00:00+00') TO ('2027-01-02 00:00:00+00');


--
-- Name: history_20270102; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_20270102 FOR VALUES FROM ('2027-01-02 00:00:00+00') TO ('2027-01-03 00:00:00+00');


--
-- Name: history_default; Type: TABLE ATTACH; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history ATTACH PARTITION coppice.history_default DEFAULT;


--
-- Data for Name: audit; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-26 09:41:02.99195+00', NULL, NULL, 'history_retention', 'default', 'on-call', 'the mail relay is down', '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-26 09:41:03.031442+00', NULL, NULL, 'history_retention', 'paused', 'on-call', 'the mail relay is down', '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-26 09:41:03.043545+00', NULL, NULL, 'history_retention', 'mail', 'on-call', 'the mail relay is down', '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (4, '2026-12-26 09:41:03.06603+00', NULL, NULL, 'dead_retention', 'mail', 'on-call', 'the mail relay is down', '{"before" : null, "after" : 315360000}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (5, '2026-12-26 09:41:03.076169+00', NULL, NULL, 'queue_hide', 'mail', 'on-call', 'the mail relay is down', NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (6, '2026-12-26 09:41:03.082046+00', NULL, NULL, 'queue_pause', 'paused', 'on-call', 'the mail relay is down', NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (7, '2026-12-26 09:41:03.100109+00', NULL, NULL, 'limit_set', NULL, 'on-call', 'the mail relay is down', '{"key" : "smtp", "before" : null, "after" : {"max_running" : 1, "rate" : 1000, "burst" : 1000}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (8, '2026-12-26 09:41:03.458023+00', 33, 33, 'hold', 'default', 'on-call', 'the mail relay is down', '{"scope":"tree"}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (9, '2026-12-26 09:41:03.511444+00', 36, 36, 'cancel', 'default', 'on-call', 'the mail relay is down', NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (10, '2026-12-26 09:41:03.569218+00', 37, 37, 'dead_letter', 'default', 'on-call', 'the mail relay is down', NULL);
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (11, '2026-12-26 09:41:03.851153+00', 41, NULL, 'keep', 'mail', 'on-call', 'the mail relay is down', '{"jobs" : [41]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (12, '2026-12-26 09:41:03.87157+00', 42, 42, 'edit', 'mail', 'on-call', 'the mail relay is down', '{"before" : {"args" : {"Value":4,"Fault":"dies","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}, "tags" : null, "priority" : 0, "max_attempts" : 10}, "after" : {"args" : { "Note":"\u00e9 1.50",  "Value": 4 }, "tags" : null, "priority" : 0, "max_attempts" : 10}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (13, '2026-12-26 09:41:03.890996+00', NULL, NULL, 'bulk_start', 'mail', 'on-call', 'the mail relay is down', '{"bulk":1,"kind":"retry","matched":5,"options":{},"pace":2,"filter":{"queue":"mail","text":"refused"}}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (14, '2026-12-26 09:41:03.939676+00', 38, NULL, 'drop_keys', 'mail', 'on-call', 'the mail relay is down', '{"keys" : [{"job" : 38, "key" : "mail:0"}]}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (15, '2026-12-26 09:41:03.939676+00', 38, 38, 'restore', 'mail', 'on-call', 'the mail relay is down', '{"jobs":1,"keys":1,"bulk":1}');
INSERT INTO coppice.audit OVERRIDING SYSTEM VALUE VALUES (16, '2026-12-26 09:41:03.971897+00', NULL, NULL, 'bulk_pause', 'mail', 'on-call', 'the mail relay is down', '{"bulk" : 1, "done" : 1}');


--
-- Data for Name: bulk_children; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: bulks; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.bulks OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-26 09:41:03.890996+00', NULL, '2026-12-26 09:41:03.963026+00', '2026-12-26 09:41:03.643071+00', 38, '2026-12-26 09:41:03.942642+00', NULL, NULL, '2026-12-26 09:41:03.890996+00', 5, 1, 1, 1, 1, 0, 0, 0, 0, 0, 2, 0.10329199999999994, NULL, NULL, NULL, NULL, NULL, 2000, false, 'retry', 'paused', 'on-call', 'the mail relay is down', NULL, '{"queue":"mail","text":"refused"}', '{}', '{"waiting":0,"again":0,"stopped":0,"reopened":0,"detached":0,"keys":1,"along":0}', '{}', '[]', '[]', '{}', NULL);


--
-- Data for Name: dead_changes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_changes VALUES (2, 'default', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'sum', 'fail_fast', 'f3bfc9cdff87ef8b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'item', 'fail_fast', 'f3bfc9cdff87ef8b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'sum', 'fail_fast', 'f3bfc9cdff87ef8b');
INSERT INTO coppice.dead_changes VALUES (1, 'default', 'item', 'by_hand', 'a57bd676711172f3');
INSERT INTO coppice.dead_changes VALUES (1, 'mail', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_changes VALUES (2, 'mail', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_changes VALUES (2, 'mail', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_changes VALUES (-1, 'mail', 'item', 'fatal', 'ae78c1265ebb6098');
INSERT INTO coppice.dead_changes VALUES (1, 'mail', 'item', 'fatal', 'ae78c1265ebb6098');


--
-- Data for Name: dead_jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.dead_jobs VALUES (8, 5, 661451055289, '2026-12-26 09:41:03.179578+00', '2026-12-26 09:41:03.180638+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'item', 'wait', 'retry', 7, 1, '2026-12-26 09:41:03.194882+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Fault":"dies","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.258747+00', false, 'fatal', 'ae78c1265ebb6098', NULL, 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)');
INSERT INTO coppice.dead_jobs VALUES (12, 10, 970667808982, '2026-12-26 09:41:03.193827+00', '2026-12-26 09:41:03.194401+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'item', 'wait', 'retry', 11, 1, '2026-12-26 09:41:03.205537+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Fault":"dies","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.258747+00', false, 'fatal', 'ae78c1265ebb6098', NULL, 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)');
INSERT INTO coppice.dead_jobs VALUES (19, 17, 452053433139, '2026-12-26 09:41:03.206095+00', '2026-12-26 09:41:03.20633+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'item', 'wait', 'retry', 17, 1, '2026-12-26 09:41:03.23363+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Fault":"dies","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.343815+00', false, 'fatal', 'ae78c1265ebb6098', NULL, 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)');
INSERT INTO coppice.dead_jobs VALUES (11, 10, 29757215232, '2026-12-26 09:41:03.193827+00', '2026-12-26 09:41:03.194401+00', 0, 0, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'sum', 'fail', 'retry', 10, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 12 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":1,"Fan":0}', '2026-12-26 09:41:03.390074+00', false, 'fail_fast', 'f3bfc9cdff87ef8b', NULL, 'job 12 died');
INSERT INTO coppice.dead_jobs VALUES (13, 10, 350070391616, '2036-12-23 09:41:03.194401+00', '2026-12-26 09:41:03.194401+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'item', 'wait', 'retry', 10, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.483449+00', false, 'fail_fast', 'f3bfc9cdff87ef8b', NULL, 'job 11 died');
INSERT INTO coppice.dead_jobs VALUES (10, 10, 826444707189, '2026-12-26 09:41:03.193827+00', '2026-12-26 09:41:03.194401+00', 0, 0, 2, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'sum', 'fail', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'fail_fast', NULL, 'job 11 died', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":3,"Fan":0}', '2026-12-26 09:41:03.55681+00', false, 'fail_fast', 'f3bfc9cdff87ef8b', NULL, 'job 11 died');
INSERT INTO coppice.dead_jobs VALUES (37, 37, 915301903497, '2036-12-23 09:41:03.56101+00', '2026-12-26 09:41:03.56101+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'default', 'item', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'by_hand', 'on-call', 'the mail relay is down', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.569218+00', false, 'by_hand', 'a57bd676711172f3', NULL, 'the mail relay is down');
INSERT INTO coppice.dead_jobs VALUES (39, 39, 989261553700, '2026-12-26 09:41:03.62696+00', '2026-12-26 09:41:03.627334+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'mail', 'item', 'wait', 'retry', NULL, 1, '2026-12-26 09:41:03.644914+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Fault":"dies","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.667431+00', false, 'fatal', 'ae78c1265ebb6098', 'mail:1', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)');
INSERT INTO coppice.dead_jobs VALUES (40, 40, 4871120815, '2026-12-26 09:41:03.635617+00', '2026-12-26 09:41:03.636016+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'mail', 'item', 'wait', 'retry', NULL, 1, '2026-12-26 09:41:03.644914+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Fault":"dies","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.667431+00', false, 'fatal', 'ae78c1265ebb6098', 'mail:2', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)');
INSERT INTO coppice.dead_jobs VALUES (41, 41, 825000624826, '2026-12-26 09:41:03.641929+00', '2026-12-26 09:41:03.642406+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'mail', 'item', 'wait', 'retry', NULL, 1, '2026-12-26 09:41:03.653596+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":3,"Fault":"dies","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.690858+00', true, 'fatal', 'ae78c1265ebb6098', 'mail:3', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)');
INSERT INTO coppice.dead_jobs VALUES (42, 42, 822407333764, '2026-12-26 09:41:03.65351+00', '2026-12-26 09:41:03.653837+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'mail', 'item', 'wait', 'retry', NULL, 1, '2026-12-26 09:41:03.675771+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{ "Note":"\u00e9 1.50",  "Value": 4 }', '2026-12-26 09:41:03.690858+00', false, 'fatal', 'ae78c1265ebb6098', 'mail:4', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)');
INSERT INTO coppice.dead_jobs VALUES (38, 38, 34302479923, '2026-12-26 09:41:03.939676+00', '2026-12-26 09:41:03.612978+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 1, 0, 0, 0, true, false, false, false, false, false, false, false, 'dead', 'mail', 'item', 'wait', 'retry', NULL, 1, '2026-12-26 09:41:03.974787+00', '2026-12-26 09:41:03.947605+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":0,"Fault":"dies","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.976931+00', false, 'fatal', 'ae78c1265ebb6098', NULL, 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)');


--
-- Data for Name: dead_tallies; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: goose_db_version; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.goose_db_version VALUES (1, 0, true, '2026-12-26 09:41:00.811449');
INSERT INTO coppice.goose_db_version VALUES (2, 1, true, '2026-12-26 09:41:00.895271');


--
-- Data for Name: history_20261226; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.history_20261226 VALUES (2, 1, 772960535356, '2026-12-26 09:41:03.16157+00', '2026-12-26 09:41:03.162399+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 1, 1, '2026-12-26 09:41:03.178619+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'first', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.197099+00', NULL, NULL, '1', false);
INSERT INTO coppice.history_20261226 VALUES (3, 1, 29088555061, '2026-12-26 09:41:03.16157+00', '2026-12-26 09:41:03.162399+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 1, 1, '2026-12-26 09:41:03.178619+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.197099+00', NULL, NULL, '2', false);
INSERT INTO coppice.history_20261226 VALUES (6, 5, 296161991777, '2026-12-26 09:41:03.179578+00', '2026-12-26 09:41:03.180638+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 5, 1, '2026-12-26 09:41:03.194882+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.258747+00', NULL, NULL, '1', false);
INSERT INTO coppice.history_20261226 VALUES (9, 5, 972680386182, '2026-12-26 09:41:03.179578+00', '2026-12-26 09:41:03.180638+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 7, 1, '2026-12-26 09:41:03.194882+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'last', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":4,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.258747+00', NULL, NULL, '4', false);
INSERT INTO coppice.history_20261226 VALUES (14, 1, 764345252021, '2026-12-26 09:41:03.186918+00', '2026-12-26 09:41:03.20239+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 4, 1, '2026-12-26 09:41:03.23363+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1}', '2026-12-26 09:41:03.343815+00', NULL, NULL, '1', false);
INSERT INTO coppice.history_20261226 VALUES (15, 1, 442448001059, '2026-12-26 09:41:03.186918+00', '2026-12-26 09:41:03.20239+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 4, 1, '2026-12-26 09:41:03.23363+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1}', '2026-12-26 09:41:03.343815+00', NULL, NULL, '1', false);
INSERT INTO coppice.history_20261226 VALUES (16, 1, 346903543482, '2026-12-26 09:41:03.186918+00', '2026-12-26 09:41:03.20239+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 4, 1, '2026-12-26 09:41:03.23363+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1}', '2026-12-26 09:41:03.343815+00', NULL, NULL, '1', false);
INSERT INTO coppice.history_20261226 VALUES (18, 17, 87708428591, '2026-12-26 09:41:03.206095+00', '2026-12-26 09:41:03.20633+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 17, 1, '2026-12-26 09:41:03.23363+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.343815+00', NULL, NULL, '1', false);
INSERT INTO coppice.history_20261226 VALUES (24, 23, 416505756139, '2026-12-26 09:41:03.247693+00', '2026-12-26 09:41:03.247989+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 23, 1, '2026-12-26 09:41:03.23363+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.343815+00', NULL, NULL, '1', false);
INSERT INTO coppice.history_20261226 VALUES (25, 23, 804121936724, '2026-12-26 09:41:03.247693+00', '2026-12-26 09:41:03.247989+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 23, 1, '2026-12-26 09:41:03.23363+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.343815+00', NULL, NULL, '2', false);
INSERT INTO coppice.history_20261226 VALUES (28, 26, 953177883947, '2026-12-26 09:41:03.248864+00', '2026-12-26 09:41:03.249055+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 26, 1, '2026-12-26 09:41:03.291847+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.343815+00', NULL, NULL, '2', false);
INSERT INTO coppice.history_20261226 VALUES (31, 29, 210117438148, '2026-12-26 09:41:03.292482+00', '2026-12-26 09:41:03.292515+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'item', 'wait', 'retry', 29, 1, '2026-12-26 09:41:03.31459+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.427466+00', NULL, NULL, '2', false);
INSERT INTO coppice.history_20261226 VALUES (4, 1, 131264351056, '2026-12-26 09:41:03.16157+00', '2026-12-26 09:41:03.162399+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'sum', 'wait', 'retry', 1, 1, '2026-12-26 09:41:03.429042+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":3,"Fan":3}', '2026-12-26 09:41:03.449278+00', NULL, NULL, '3', false);
INSERT INTO coppice.history_20261226 VALUES (17, 17, 929481966836, '2026-12-26 09:41:03.206095+00', '2026-12-26 09:41:03.20633+00', 0, 1, 1, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'sum', 'proceed', 'retry', NULL, 1, '2026-12-26 09:41:03.429042+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":3,"Fan":0}', '2026-12-26 09:41:03.449278+00', NULL, NULL, '1', false);
INSERT INTO coppice.history_20261226 VALUES (1, 1, 53002663899, '2026-12-26 09:41:03.16157+00', '2026-12-26 09:41:03.162399+00', 0, 3, 0, 0, 0, 1, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'completed', 'default', 'sum', 'wait', 'retry', NULL, 1, '2026-12-26 09:41:03.45694+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":6,"Fan":0}', '2026-12-26 09:41:03.459835+00', NULL, NULL, '6', false);
INSERT INTO coppice.history_20261226 VALUES (36, 36, 944616688655, '2036-12-23 09:41:03.479727+00', '2026-12-26 09:41:03.479727+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'cancelled', 'default', 'item', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'cancelled', 'on-call', 'the mail relay is down', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}', '2026-12-26 09:41:03.511444+00', 'on-call', 'the mail relay is down', NULL, false);


--
-- Data for Name: history_20261227; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20261228; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20261229; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20261230; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20261231; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270101; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_20270102; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_default; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: history_parts; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.history_parts VALUES ('-infinity', NULL, 0, false, 'history_20261226');
INSERT INTO coppice.history_parts VALUES ('-infinity', NULL, 0, false, 'history_default');


--
-- Data for Name: job_errors; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.job_errors VALUES (8, 5, 1, '2026-12-26 09:41:03.258747+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (12, 10, 1, '2026-12-26 09:41:03.258747+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (19, 17, 1, '2026-12-26 09:41:03.343815+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (21, 20, 1, '2026-12-26 09:41:03.343815+00', 1, 0, 'error', 'HTTP 503', NULL);
INSERT INTO coppice.job_errors VALUES (22, 20, 1, '2026-12-26 09:41:03.343815+00', 1, 0, 'panic', 'panic: index out of range', 'goroutine 241 [running]:
runtime/debug.Stack()
	/usr/local/go/src/runtime/debug/stack.go:26 +0x5e
github.com/coppicehq/coppice/engine.(*attempt).catch(0x2568bcbacb40, {0xb23f10, 0x2568bccaaf50}, 0x2568bcccdd1e)
	engine/run.go:166 +0x53
panic({0x9c2fc0?, 0xb17e20?})
	/usr/local/go/src/runtime/panic.go:860 +0x13a
github.com/coppicehq/coppice/internal/compat/upgrade/pipeline.Handlers.func3({0xb23f10?, 0x2568bccaaf50?}, 0x2568bccacd20)
	internal/compat/upgrade/pipeline/jobs.go:71 +0x18f
github.com/coppicehq/coppice/engine.Work[...].func1(0x2568bcbf7a00?, 0x6b?)
	engine/registry.go:91 +0x22
github.com/coppicehq/coppice/engine.add[...].func1(0x2568bcc9f0e0, 0xa08ec0, 0x0)
	engine/registry.go:217 +0xe9
github.com/coppicehq/coppice/engine.runHandler({0xb23f10?, 0x2568bccaaf50?}, 0x2568bccaaf50?)
	engine/run.go:177 +0xff
github.com/coppicehq/coppice/engine.(*Worker).try(0x2568bca7e008, {0xb23f10?, 0x2568bccaaf50?}, 0x2568bcbacb40)
	engine/run.go:152 +0x8d
github.com/coppicehq/coppice/engine.(*Worker).run(0x2568bca7e008, 0x2568bcbf7a00)
	engine/run.go:48 +0x6dd
github.com/coppicehq/coppice/engine.(*lane).runOne(0x2568bc93a300, 0x2568bcbf7a00)
	engine/lane.go:141 +0xd0
github.com/coppicehq/coppice/engine.(*lane).slot(0x2568bc93a300)
	engine/lane.go:119 +0x7e
created by github.com/coppicehq/coppice/engine.(*Worker).Start in goroutine 1
	engine/worker.go:199 +0x4e8
');
INSERT INTO coppice.job_errors VALUES (38, 38, 1, '2026-12-26 09:41:03.643071+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (39, 39, 1, '2026-12-26 09:41:03.667431+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (40, 40, 1, '2026-12-26 09:41:03.667431+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (41, 41, 1, '2026-12-26 09:41:03.690858+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (42, 42, 1, '2026-12-26 09:41:03.690858+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);
INSERT INTO coppice.job_errors VALUES (38, 38, 1, '2026-12-26 09:41:03.976931+00', 1, 0, 'error', 'dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)', NULL);


--
-- Data for Name: jobs; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.jobs VALUES (20, 20, 899542826044, '2026-12-26 09:41:03.23545+00', '2026-12-26 09:41:03.235695+00', 2, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-23 09:41:03.235695+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":3,"Fan":0}');
INSERT INTO coppice.jobs VALUES (26, 26, 347037237089, '2026-12-26 09:41:03.248864+00', '2026-12-26 09:41:03.249055+00', 1, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":3,"Fan":0}');
INSERT INTO coppice.jobs VALUES (23, 23, 905395600407, '2026-12-26 09:41:03.247693+00', '2026-12-26 09:41:03.247989+00', 0, 2, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, false, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2036-12-23 09:41:03.247989+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":3,"Fan":0}');
INSERT INTO coppice.jobs VALUES (21, 20, 627847108115, '2036-12-23 09:41:03.343815+00', '2026-12-26 09:41:03.235695+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, true, false, 'scheduled', 'default', 'item', 'wait', 'retry', 20, NULL, '2026-12-26 09:41:03.23363+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 315360000000, 315360000000, NULL, NULL, NULL, 2, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Fault":"fails","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (5, 5, 995799696269, '2026-12-26 09:41:03.179578+00', '2026-12-26 09:41:03.180638+00', 1, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":7,"Fan":0}');
INSERT INTO coppice.jobs VALUES (7, 5, 840242914308, '2026-12-26 09:41:03.179578+00', '2026-12-26 09:41:03.180638+00', 0, 1, 1, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', 5, NULL, NULL, NULL, '2026-12-26 09:41:03.258747+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":6,"Fan":0}');
INSERT INTO coppice.jobs VALUES (22, 20, 727509099411, '2036-12-23 09:41:03.343815+00', '2026-12-26 09:41:03.235695+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, true, false, 'scheduled', 'default', 'item', 'wait', 'retry', 20, NULL, '2026-12-26 09:41:03.23363+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 315360000000, 315360000000, NULL, NULL, NULL, 2, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Fault":"panics","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (32, 32, 973745128942, '2036-12-23 09:41:03.319944+00', '2026-12-26 09:41:03.319944+00', 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'scheduled', 'default', 'item', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 60000, NULL, NULL, NULL, 315360000000, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'welcome:ada', NULL, NULL, NULL, NULL, NULL, '{eu,"a,b"}', '{"trace":"00-ab"}', NULL, NULL, NULL, '{"Value":1,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (33, 33, 260045028270, '2026-12-26 09:41:03.356436+00', '2026-12-26 09:41:03.357204+00', 2, 0, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, true, true, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":3,"Fan":0}');
INSERT INTO coppice.jobs VALUES (34, 33, 300873820444, '2026-12-26 09:41:03.356436+00', '2026-12-26 09:41:03.357204+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, true, true, false, false, false, false, false, 'ready', 'paused', 'item', 'wait', 'retry', 33, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (35, 33, 739955547327, '2026-12-26 09:41:03.356436+00', '2026-12-26 09:41:03.357204+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, true, true, false, false, false, false, false, 'ready', 'paused', 'item', 'wait', 'retry', 33, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (44, 44, 829786070939, '2026-12-26 09:41:03.694616+00', '2026-12-26 09:41:03.695098+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, true, false, 'running', 'default', 'item', 'wait', 'retry', NULL, 1, '2026-12-26 09:41:03.703445+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, NULL, NULL, 'smtp', NULL, NULL, NULL, NULL, '"page 7"', NULL, '{"charge" : 1}', '{"Value":1,"Fault":"hangs","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (46, 46, 878826151928, '2026-12-26 09:41:03.807767+00', '2026-12-26 09:41:03.807855+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, true, false, false, false, false, 'ready', 'default', 'item', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'smtp', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (43, 43, 355259449772, '2026-12-26 09:41:03.683448+00', '2026-12-26 09:41:03.68391+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, true, false, true, false, 'running', 'default', 'item', 'wait', 'retry', NULL, 1, '2026-12-26 09:41:03.703445+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, NULL, 'account:7', NULL, NULL, NULL, NULL, NULL, '"page 7"', NULL, '{"charge" : 1}', '{"Value":1,"Fault":"hangs","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (45, 45, 51378867196, '2026-12-26 09:41:03.80005+00', '2026-12-26 09:41:03.800373+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, true, true, false, false, false, 'ready', 'default', 'item', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'account:7', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":2,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (30, 29, 3764314209, '2026-12-26 09:41:03.292482+00', '2026-12-26 09:41:03.292515+00', 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, -5, true, false, false, false, false, false, false, false, 'ready', 'paused', 'item', 'wait', 'retry', 29, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Value":1,"Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (27, 26, 183380155189, '2026-12-26 09:41:03.248864+00', '2026-12-26 09:41:03.249055+00', 0, 0, 0, 0, 0, 1, 10, 0, 0, 0, 0, 0, 0, 0, true, false, false, false, false, false, true, false, 'running', 'default', 'item', 'wait', 'retry', 26, 1, '2026-12-26 09:41:03.291847+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0.5, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '"page 7"', NULL, '{"charge" : 1}', '{"Value":1,"Fault":"hangs","Note":"Müller 木 \"quoted\" \u003cb\u003e \\"}');
INSERT INTO coppice.jobs VALUES (29, 29, 483067890272, '2026-12-26 09:41:03.292482+00', '2026-12-26 09:41:03.292515+00', 1, 1, 0, 0, 0, 0, 10, 0, 0, 1, 0, 0, 0, 0, true, false, false, false, false, false, false, false, 'waiting', 'default', 'sum', 'wait', 'retry', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{"Want":3,"Fan":0}');


--
-- Data for Name: limits; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.limits VALUES ('smtp', 1, 1000, 1000, 1000, '2026-12-26 09:41:03.812713+00', NULL, NULL);


--
-- Data for Name: marks; Type: TABLE DATA; Schema: coppice; Owner: -
--



--
-- Data for Name: passes; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (1, '2026-12-26 09:41:01.909429+00', '2026-12-26 09:41:01.960613+00', 0, 14117, 'rescue', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (2, '2026-12-26 09:41:01.979895+00', '2026-12-26 09:41:02.719003+00', 8, 14117, 'upkeep', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (3, '2026-12-26 09:41:02.730006+00', '2026-12-26 09:41:02.750849+00', 0, 14117, 'purge', 'app-1', '{}', NULL);
INSERT INTO coppice.passes OVERRIDING SYSTEM VALUE VALUES (4, '2026-12-26 09:41:02.763895+00', '2026-12-26 09:41:02.860796+00', 0, 14117, 'history', 'app-1', '{}', NULL);


--
-- Data for Name: queues; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.queues VALUES ('default', '2026-12-26 09:41:02.943447+00', NULL, NULL, '87600:00:00', NULL, NULL, NULL, NULL, false);
INSERT INTO coppice.queues VALUES ('mail', '2026-12-26 09:41:02.943447+00', NULL, NULL, '87600:00:00', '87600:00:00', NULL, NULL, NULL, true);
INSERT INTO coppice.queues VALUES ('paused', '2026-12-26 09:41:02.943447+00', '2026-12-26 09:41:03.082046+00', 'on-call', '87600:00:00', NULL, NULL, NULL, NULL, false);


--
-- Data for Name: results; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.results VALUES (5, 6, 1, 'item', NULL, '1');
INSERT INTO coppice.results VALUES (7, 9, 1, 'item', 'last', '4');
INSERT INTO coppice.results VALUES (23, 24, 1, 'item', NULL, '1');
INSERT INTO coppice.results VALUES (23, 25, 1, 'item', NULL, '2');
INSERT INTO coppice.results VALUES (26, 28, 1, 'item', NULL, '2');
INSERT INTO coppice.results VALUES (29, 31, 1, 'item', NULL, '2');


--
-- Data for Name: workers; Type: TABLE DATA; Schema: coppice; Owner: -
--

INSERT INTO coppice.workers VALUES (1, '2026-12-26 09:41:02.943447+00', '2026-12-26 09:41:02.943447+00', '2026-12-26 09:41:32.943447+00', NULL, 0, 14129, false, 'app-1', 'app-1', '{default,mail,paused}', '{item,sum}', '{sum}', NULL);


--
-- Name: audit_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.audit_id_seq', 16, true);


--
-- Name: bulks_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.bulks_id_seq', 1, true);


--
-- Name: goose_db_version_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.goose_db_version_id_seq', 2, true);


--
-- Name: job_ids; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.job_ids', 46, true);


--
-- Name: marks_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.marks_id_seq', 1, false);


--
-- Name: passes_id_seq; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.passes_id_seq', 4, true);


--
-- Name: worker_ids; Type: SEQUENCE SET; Schema: coppice; Owner: -
--

SELECT pg_catalog.setval('coppice.worker_ids', 1, true);


--
-- Name: audit audit_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.audit
    ADD CONSTRAINT audit_pkey PRIMARY KEY (id);


--
-- Name: bulk_children bulk_children_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.bulk_children
    ADD CONSTRAINT bulk_children_pkey PRIMARY KEY (bulk_id, first_id);


--
-- Name: bulks bulks_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.bulks
    ADD CONSTRAINT bulks_pkey PRIMARY KEY (id);


--
-- Name: dead_jobs dead_jobs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.dead_jobs
    ADD CONSTRAINT dead_jobs_pkey PRIMARY KEY (id);


--
-- Name: dead_tallies dead_tallies_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.dead_tallies
    ADD CONSTRAINT dead_tallies_pkey PRIMARY KEY (queue, kind, reason, fingerprint);


--
-- Name: goose_db_version goose_db_version_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.goose_db_version
    ADD CONSTRAINT goose_db_version_pkey PRIMARY KEY (id);


--
-- Name: history_parts history_parts_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.history_parts
    ADD CONSTRAINT history_parts_pkey PRIMARY KEY (name);


--
-- Name: jobs jobs_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (id) WITH (fillfactor='48');


--
-- Name: limits limits_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.limits
    ADD CONSTRAINT limits_pkey PRIMARY KEY (key);


--
-- Name: marks marks_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.marks
    ADD CONSTRAINT marks_pkey PRIMARY KEY (queue, id);


--
-- Name: passes passes_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.passes
    ADD CONSTRAINT passes_pkey PRIMARY KEY (id);


--
-- Name: queues queues_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.queues
    ADD CONSTRAINT queues_pkey PRIMARY KEY (name);


--
-- Name: results results_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.results
    ADD CONSTRAINT results_pkey PRIMARY KEY (parent_id, child_id);


--
-- Name: workers workers_pkey; Type: CONSTRAINT; Schema: coppice; Owner: -
--

ALTER TABLE ONLY coppice.workers
    ADD CONSTRAINT workers_pkey PRIMARY KEY (id);


--
-- Name: audit_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX audit_tree ON coppice.audit USING btree (root_id, id);


--
-- Name: bulks_open; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX bulks_open ON coppice.bulks USING btree (id) WHERE (state = ANY (ARRAY['running'::text, 'canary'::text]));


--
-- Name: dead_jobs_bulk; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_bulk ON coppice.dead_jobs USING btree (bulk_id, failed_at, root_id) WHERE (bulk_id IS NOT NULL);


--
-- Name: dead_jobs_child; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_child ON coppice.dead_jobs USING btree (parent_id, child_key) WHERE (child_key IS NOT NULL);


--
-- Name: dead_jobs_due; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_due ON coppice.dead_jobs USING btree (queue, failed_at, id) WHERE (NOT kept);


--
-- Name: dead_jobs_effect; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_effect ON coppice.dead_jobs USING btree (root_id) WHERE (effect IS NOT NULL);


--
-- Name: dead_jobs_failed; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_failed ON coppice.dead_jobs USING btree (failed_at, id);


--
-- Name: dead_jobs_group; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_group ON coppice.dead_jobs USING btree (fingerprint, queue, kind, reason, failed_at, id);


--
-- Name: dead_jobs_often; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_often ON coppice.dead_jobs USING btree (root_id) WHERE ((restores >= 5) AND (reason <> ALL (ARRAY['by_hand'::text, 'fail_fast'::text])) AND ((reason <> 'never_sealed'::text) OR (NOT sealed)));


--
-- Name: dead_jobs_queue; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_queue ON coppice.dead_jobs USING btree (queue, failed_at, id);


--
-- Name: dead_jobs_roots; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_roots ON coppice.dead_jobs USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: dead_jobs_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX dead_jobs_tree ON coppice.dead_jobs USING btree (root_id, parent_id, id);


--
-- Name: history_id; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_id ON ONLY coppice.history USING btree (id);


--
-- Name: history_20261226_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261226_id_idx ON coppice.history_20261226 USING btree (id);


--
-- Name: history_roots; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_roots ON ONLY coppice.history USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261226_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261226_id_idx1 ON coppice.history_20261226 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_tree ON ONLY coppice.history USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261226_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261226_root_id_parent_id_id_idx ON coppice.history_20261226 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261227_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261227_id_idx ON coppice.history_20261227 USING btree (id);


--
-- Name: history_20261227_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261227_id_idx1 ON coppice.history_20261227 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261227_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261227_root_id_parent_id_id_idx ON coppice.history_20261227 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261228_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261228_id_idx ON coppice.history_20261228 USING btree (id);


--
-- Name: history_20261228_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261228_id_idx1 ON coppice.history_20261228 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261228_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261228_root_id_parent_id_id_idx ON coppice.history_20261228 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261229_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261229_id_idx ON coppice.history_20261229 USING btree (id);


--
-- Name: history_20261229_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261229_id_idx1 ON coppice.history_20261229 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261229_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261229_root_id_parent_id_id_idx ON coppice.history_20261229 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261230_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261230_id_idx ON coppice.history_20261230 USING btree (id);


--
-- Name: history_20261230_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261230_id_idx1 ON coppice.history_20261230 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261230_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261230_root_id_parent_id_id_idx ON coppice.history_20261230 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20261231_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_id_idx ON coppice.history_20261231 USING btree (id);


--
-- Name: history_20261231_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_id_idx1 ON coppice.history_20261231 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20261231_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20261231_root_id_parent_id_id_idx ON coppice.history_20261231 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270101_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270101_id_idx ON coppice.history_20270101 USING btree (id);


--
-- Name: history_20270101_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270101_id_idx1 ON coppice.history_20270101 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270101_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270101_root_id_parent_id_id_idx ON coppice.history_20270101 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_20270102_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270102_id_idx ON coppice.history_20270102 USING btree (id);


--
-- Name: history_20270102_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270102_id_idx1 ON coppice.history_20270102 USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_20270102_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_20270102_root_id_parent_id_id_idx ON coppice.history_20270102 USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: history_default_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_default_id_idx ON coppice.history_default USING btree (id);


--
-- Name: history_default_id_idx1; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_default_id_idx1 ON coppice.history_default USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: history_default_root_id_parent_id_id_idx; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX history_default_root_id_parent_id_id_idx ON coppice.history_default USING btree (root_id, parent_id, id) WHERE (parent_id IS NOT NULL);


--
-- Name: job_errors_job; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX job_errors_job ON coppice.job_errors USING btree (job_id, at);


--
-- Name: jobs_bulk; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_bulk ON coppice.jobs USING btree (bulk_id, root_id) WHERE judged;


--
-- Name: jobs_child; Type: INDEX; Schema: coppice; Owner: -
--

CREATE UNIQUE INDEX jobs_child ON coppice.jobs USING btree (parent_id, child_key) WHERE (child_key IS NOT NULL);


--
-- Name: jobs_closing; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_closing ON coppice.jobs USING btree (root_id, id) WHERE (closing IS NOT NULL);


--
-- Name: jobs_deadline; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_deadline ON coppice.jobs USING btree (deadline_at) WHERE ((deadline_at IS NOT NULL) AND (closing IS NULL));


--
-- Name: jobs_dedup; Type: INDEX; Schema: coppice; Owner: -
--

CREATE UNIQUE INDEX jobs_dedup ON coppice.jobs USING btree (dedup_key) WHERE (dedup_key IS NOT NULL);


--
-- Name: jobs_group; Type: INDEX; Schema: coppice; Owner: -
--

CREATE UNIQUE INDEX jobs_group ON coppice.jobs USING btree (group_key, (
CASE
    WHEN (state = 'running'::text) THEN (0)::bigint
    ELSE id
END)) WHERE ((group_key IS NOT NULL) AND (state <> 'waiting'::text));


--
-- Name: jobs_group_parked; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_group_parked ON coppice.jobs USING btree (group_key, id DESC) WHERE ((group_key IS NOT NULL) AND parked);


--
-- Name: jobs_keyed; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_keyed ON coppice.jobs USING btree (queue, priority, run_at, id) WHERE (((group_key IS NOT NULL) OR (limit_key IS NOT NULL)) AND (state = 'ready'::text) AND (NOT held) AND (NOT parked));


--
-- Name: jobs_limit_parked; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_limit_parked ON coppice.jobs USING btree (limit_key, queue, priority, run_at, id) WHERE ((limit_key IS NOT NULL) AND parked AND (NOT held) AND (NOT followed));


--
-- Name: jobs_limit_running; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_limit_running ON coppice.jobs USING btree (limit_key) WHERE ((limit_key IS NOT NULL) AND (state = 'running'::text));


--
-- Name: jobs_ready; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_ready ON coppice.jobs USING btree (queue, priority, run_at, id) WHERE ((state = 'ready'::text) AND (NOT held) AND (group_key IS NULL) AND (limit_key IS NULL));


--
-- Name: jobs_roots; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_roots ON coppice.jobs USING btree (id) WHERE ((parent_id IS NULL) AND (round > 0));


--
-- Name: jobs_running; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_running ON coppice.jobs USING btree (worker_id, id) WHERE (state = 'running'::text);


--
-- Name: jobs_scheduled; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_scheduled ON coppice.jobs USING btree (queue, run_at, id) WHERE ((state = 'scheduled'::text) AND (NOT held));


--
-- Name: jobs_stalled; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_stalled ON coppice.jobs USING btree (root_id, stalled_at) WHERE ((state = 'waiting'::text) AND (stalled_at IS NOT NULL));


--
-- Name: jobs_tree; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_tree ON coppice.jobs USING btree (root_id, parent_id, id) WITH (fillfactor='48') WHERE (parent_id IS NOT NULL);


--
-- Name: jobs_unparked; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_unparked ON coppice.jobs USING btree (queue, unparked_at) WHERE ((unparked_at IS NOT NULL) AND (state = 'ready'::text) AND (NOT parked));


--
-- Name: jobs_unsealed; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX jobs_unsealed ON coppice.jobs USING btree (seal_by) WHERE ((NOT sealed) AND (closing IS NULL));


--
-- Name: limits_retry; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX limits_retry ON coppice.limits USING btree (retry_queue, retry_at) WHERE (retry_at IS NOT NULL);


--
-- Name: passes_name; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX passes_name ON coppice.passes USING btree (name, id);


--
-- Name: results_child; Type: INDEX; Schema: coppice; Owner: -
--

CREATE INDEX results_child ON coppice.results USING btree (parent_id, child_key) WHERE (child_key IS NOT NULL);


--
-- Name: history_20261226_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261226_id_idx;


--
-- Name: history_20261226_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261226_id_idx1;


--
-- Name: history_20261226_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261226_root_id_parent_id_id_idx;


--
-- Name: history_20261227_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261227_id_idx;


--
-- Name: history_20261227_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261227_id_idx1;


--
-- Name: history_20261227_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261227_root_id_parent_id_id_idx;


--
-- Name: history_20261228_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261228_id_idx;


--
-- Name: history_20261228_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261228_id_idx1;


--
-- Name: history_20261228_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261228_root_id_parent_id_id_idx;


--
-- Name: history_20261229_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261229_id_idx;


--
-- Name: history_20261229_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261229_id_idx1;


--
-- Name: history_20261229_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261229_root_id_parent_id_id_idx;


--
-- Name: history_20261230_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261230_id_idx;


--
-- Name: history_20261230_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261230_id_idx1;


--
-- Name: history_20261230_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261230_root_id_parent_id_id_idx;


--
-- Name: history_20261231_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20261231_id_idx;


--
-- Name: history_20261231_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20261231_id_idx1;


--
-- Name: history_20261231_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20261231_root_id_parent_id_id_idx;


--
-- Name: history_20270101_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270101_id_idx;


--
-- Name: history_20270101_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270101_id_idx1;


--
-- Name: history_20270101_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270101_root_id_parent_id_id_idx;


--
-- Name: history_20270102_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_20270102_id_idx;


--
-- Name: history_20270102_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_20270102_id_idx1;


--
-- Name: history_20270102_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_20270102_root_id_parent_id_id_idx;


--
-- Name: history_default_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_id ATTACH PARTITION coppice.history_default_id_idx;


--
-- Name: history_default_id_idx1; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_roots ATTACH PARTITION coppice.history_default_id_idx1;


--
-- Name: history_default_root_id_parent_id_id_idx; Type: INDEX ATTACH; Schema: coppice; Owner: -
--

ALTER INDEX coppice.history_tree ATTACH PARTITION coppice.history_default_root_id_parent_id_id_idx;


--
-- Name: dead_jobs tally_delete; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tally_delete AFTER DELETE ON coppice.dead_jobs REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_dead();


--
-- Name: dead_jobs tally_insert; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tally_insert AFTER INSERT ON coppice.dead_jobs REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_dead();


--
-- Name: dead_jobs tally_truncate; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tally_truncate AFTER TRUNCATE ON coppice.dead_jobs FOR EACH STATEMENT EXECUTE FUNCTION coppice.tally_dead_truncated();


--
-- Name: dead_jobs tally_update; Type: TRIGGER; Schema: coppice; Owner: -
--

CREATE TRIGGER tally_update AFTER UPDATE OF queue, kind, reason, fingerprint ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION coppice.tally_dead_moved();


--
-- PostgreSQL database dump complete
--


