WITH n AS MATERIALIZED (
	SELECT nextval('"coppice".job_ids'::regclass) AS id, * FROM (SELECT unnest($1::text[]) AS kind, unnest($2::text[]) AS args, unnest($3::text[]) AS queue,
		unnest($4::integer[]) AS priority, unnest($5::integer[]) AS max_attempts,
		unnest($6::text[]) AS tags, unnest($7::text[]) AS meta) AS u
), inserted AS (
	INSERT INTO "coppice".jobs (id, root_id, state, kind, args, queue, priority, max_attempts, tags, meta)
	SELECT id, id, 'ready', kind, args::json, queue, priority, max_attempts, tags::text[], meta::json FROM n
)
SELECT array(SELECT id FROM n), pg_current_xact_id()::text::bigint
