WITH vacated AS MATERIALIZED (
	SELECT substr(entry, length(quote_literal($1::text) || 'tree ') + 1) AS key, count(*) AS ended
	FROM unnest(nullif(current_setting('coppice.vacated', true), '')::text[]) AS entry
	WHERE starts_with(entry, quote_literal($1::text) || 'tree ') GROUP BY entry
), next AS MATERIALIZED (
	SELECT v.*, ARRAY(
		SELECT j.id FROM (SELECT n.id FROM (SELECT v.key::bigint AS root_id OFFSET 0) t CROSS JOIN LATERAL (SELECT j.id, j.parked FROM (
		SELECT greatest(0, least(nullif(coalesce((SELECT r.tree_limit FROM "coppice".jobs r WHERE r.id = t.root_id),
		(SELECT r.tree_limit FROM "coppice".dead_jobs r WHERE r.id = t.root_id)), 0) - (SELECT count(*) FROM (
		SELECT FROM "coppice".jobs r WHERE r.root_id = t.root_id AND r.tree_limit IS NOT NULL AND r.state = 'running' ORDER BY r.queue) r), 1000)) AS capacity OFFSET 0) c
	CROSS JOIN LATERAL (
		SELECT j.id, j.parked FROM (SELECT q.queue FROM (WITH RECURSIVE queues AS (
			(SELECT j.queue FROM "coppice".jobs j WHERE j.root_id = t.root_id AND j.tree_limit IS NOT NULL AND j.state = 'ready' AND NOT j.held AND (NOT j.parked OR j.tree_parked) ORDER BY j.queue LIMIT 1)
			UNION ALL
			SELECT (SELECT j.queue FROM "coppice".jobs j WHERE j.root_id = t.root_id AND j.tree_limit IS NOT NULL AND j.state = 'ready' AND NOT j.held AND (NOT j.parked OR j.tree_parked) AND j.queue > q.queue
				ORDER BY j.queue LIMIT 1)
			FROM queues q WHERE q.queue IS NOT NULL
		) SELECT queue FROM queues WHERE queue IS NOT NULL) q WHERE EXISTS (SELECT FROM "coppice".workers w WHERE w.expires_at > now() AND NOT w.stopping AND q.queue = ANY (w.queues) OFFSET 0)
			AND NOT EXISTS (SELECT FROM "coppice".queues p WHERE p.name = q.queue AND p.paused_at IS NOT NULL OFFSET 0) OFFSET 0) q
		CROSS JOIN LATERAL (
			SELECT j.id, j.parked, j.priority, j.tree_level FROM "coppice".jobs j
			WHERE j.root_id = t.root_id AND j.queue = q.queue AND j.tree_limit IS NOT NULL AND j.state = 'ready' AND NOT j.held AND (NOT j.parked OR j.tree_parked) AND EXISTS (SELECT FROM "coppice".workers w WHERE w.expires_at > now() AND NOT w.stopping AND q.queue = ANY (w.queues)
				AND (j.kind = ANY (CASE WHEN j.round = 0 THEN w.kinds ELSE w.finalizes END) OR j.kind = 'coppice.group') OFFSET 0) ORDER BY j.priority, j.tree_level DESC, j.id LIMIT c.capacity) j
		 ORDER BY j.priority, j.tree_level DESC, j.id LIMIT c.capacity) j) n OFFSET 0) n
		CROSS JOIN LATERAL (
			SELECT j.id FROM "coppice".jobs j WHERE j.id = ANY (ARRAY[n.id]) AND (j.state = 'ready' AND j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[])))
				AND j.parked AND j.limit_key = ' ' AND j.group_key IS NULL) IS TRUE
			FOR UPDATE SKIP LOCKED) j
		WHERE EXISTS (SELECT FROM "coppice".workers w WHERE w.id = $4::bigint AND w.expires_at > now())
			AND NOT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = $1::text AND (q.paused_at IS NOT NULL OR q.max_running IS NOT NULL))
		LIMIT v.ended) AS ids
	FROM vacated v
), unpark_requests AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT $1::text, '{}', '{}', array_agg(v.key::bigint) FROM next v WHERE cardinality(v.ids) < v.ended HAVING count(*) > 0
)
UPDATE "coppice".jobs j
SET worker_id = $4::bigint, parked = false, followed = j.group_key IS NOT NULL, state = 'running', claim_seq = j.claim_seq + 1, attempt = j.attempt + 1, ahead = false::boolean,
	started_at = CASE WHEN j.attempt + 1 < j.max_attempts AND j.on_lost <> 'dead_letter' AND j.once_ms IS NULL
		AND (j.lost = 0 OR NOT false::boolean AND j.max_suspects IS NULL) THEN now() END
WHERE j.id = ANY (ARRAY(SELECT unnest(ids) FROM next))
RETURNING j.id, j.claim_seq, nullif(j.root_id, j.id), j.parent_id, j.kind, j.args, j.tags, j.meta, j.attempt, j.max_attempts,
	CASE WHEN j.round > 0 THEN ARRAY[j.lost, j.round, j.completed, j.dead, j.cancelled, j.removed] WHEN j.lost > 0 THEN ARRAY[j.lost] END,
	j.timeout_ms,
	CASE WHEN j.max_age_ms IS NOT NULL
		THEN (extract(epoch FROM coalesce(j.age_from, j.created_at) - now()) * 1000)::bigint + j.max_age_ms END,
	j.backoff_base_ms, j.backoff_cap_ms, j.backoff_factor, j.backoff_jitter, j.keep_ms,
	j.created_at, j.priority, j.run_at, j.checkpoint, CASE WHEN j.started_at IS NOT NULL THEN j.ctid END, j.once_ms,
	coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), coalesce(j.group_key, ''), coalesce(j.limit_key, '')
