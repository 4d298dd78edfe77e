WITH vacated AS MATERIALIZED (
	SELECT substr(entry, length(quote_literal($1::text) || 'limit ') + 1) AS key, count(*) AS ended
	FROM unnest(nullif(current_setting('coppice.vacated', true), '')::text[]) AS entry
	WHERE starts_with(entry, quote_literal($1::text) || 'limit ') GROUP BY entry
), next AS MATERIALIZED (
	SELECT v.*, ARRAY(
		SELECT j.id FROM (SELECT p.id FROM (
			SELECT greatest(0, least(
		CASE WHEN l.max_running IS NULL THEN 2147483647
			ELSE l.max_running - (SELECT count(*) FROM (
				SELECT FROM "coppice".jobs r WHERE r.limit_key BETWEEN l.key AND l.key AND r.state = 'running' ORDER BY r.limit_key) r) END,
		CASE WHEN l.rate IS NULL THEN 2147483647 ELSE floor(least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) + 1e-9) END))::bigint AS capacity FROM "coppice".limits l WHERE l.key = v.key AND NOT (l.rate IS NOT NULL
		OR l.key IN (SELECT unnest(nullif(current_setting('coppice.offered', true), '')::text[]))
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue < $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue > $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)) OFFSET 0) l
		CROSS JOIN LATERAL (
			SELECT j.id, j.priority FROM "coppice".jobs j WHERE j.limit_key = v.key AND j.queue = $1::text AND j.parked AND NOT j.held AND NOT j.followed
			 ORDER BY j.priority, j.run_at, j.id LIMIT least(l.capacity, 1000)) p
		WHERE NOT EXISTS (SELECT FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready' AND j.priority < p.priority
			 ORDER BY j.priority, j.run_at, j.id OFFSET 0)
			AND NOT EXISTS (
				SELECT FROM (SELECT v.key AS limit_key, q.name AS queue, p.priority FROM "coppice".queues q WHERE q.name = $1::text AND q.fair OFFSET 0) w
				WHERE ((SELECT coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) FROM "coppice".jobs j WHERE j.limit_key = w.limit_key AND j.queue = w.queue AND j.priority = w.priority
			AND j.parked AND NOT j.held AND NOT j.followed AND coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) IS NOT NULL ORDER BY 1 LIMIT 1) <> (SELECT coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) FROM "coppice".jobs j WHERE j.limit_key = w.limit_key AND j.queue = w.queue AND j.priority = w.priority
			AND j.parked AND NOT j.held AND NOT j.followed AND coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) IS NOT NULL ORDER BY 1 DESC LIMIT 1))) OFFSET 0) n
		CROSS JOIN LATERAL (
			SELECT j.id FROM "coppice".jobs j WHERE j.id = ANY (ARRAY[n.id]) AND (j.state = 'ready' AND j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[])))
				AND j.parked AND j.limit_key = v.key AND j.group_key IS NULL AND j.tree_limit IS NULL) IS TRUE
			FOR UPDATE SKIP LOCKED) j
		WHERE EXISTS (SELECT FROM "coppice".workers w WHERE w.id = $4::bigint AND w.expires_at > now())
			AND NOT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = $1::text AND (q.paused_at IS NOT NULL OR q.max_running IS NOT NULL))
		LIMIT v.ended) AS ids
	FROM vacated v
), unpark_requests AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT $1::text, '{}', array_agg(v.key), NULL FROM next v WHERE cardinality(v.ids) < v.ended HAVING count(*) > 0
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
