WITH keyed AS (
	SELECT j.place, j.limit_key, j.only_limit, row_number() OVER (ROWS UNBOUNDED PRECEDING) AS n FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready' AND EXISTS (SELECT FROM "coppice".workers w WHERE w.id = $4::bigint AND w.expires_at > now())
		AND NOT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = $1::text AND (q.paused_at IS NOT NULL OR q.max_running IS NOT NULL)) ORDER BY j.priority, j.run_at, j.id LIMIT $6::integer) j
	WHERE ((j.priority, j.run_at, j.id) > (SELECT priority, run_at, id FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND j.group_key IS NULL AND j.limit_key IS NULL AND j.state = 'ready' AND true ORDER BY j.priority, j.run_at, j.id LIMIT 1) plain)) IS NOT TRUE
), by_key AS MATERIALIZED (
	SELECT k.*, l.capacity, CASE WHEN l.needs_slot THEN k.first ELSE k.first_other END AS stop
	FROM (
		SELECT limit_key, array_agg(n) AS ranks, array_agg(place) AS places,
			min(n) AS first, min(n) FILTER (WHERE NOT only_limit) AS first_other
		FROM keyed GROUP BY limit_key ORDER BY first OFFSET 0) k
	LEFT JOIN LATERAL (
		SELECT greatest(0, least(
		CASE WHEN l.max_running IS NULL THEN 2147483647
			ELSE l.max_running - (SELECT count(*) FROM (
				SELECT FROM "coppice".jobs r WHERE r.limit_key BETWEEN l.key AND l.key AND r.state = 'running' ORDER BY r.limit_key) r) END,
		CASE WHEN l.rate IS NULL THEN 2147483647 ELSE floor(least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) + 1e-9) END))::bigint AS capacity, (l.rate IS NOT NULL
		OR l.key IN (SELECT unnest(nullif(current_setting('coppice.offered', true), '')::text[]))
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue < $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue > $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)) AS needs_slot
		FROM "coppice".limits l WHERE l.key = k.limit_key OFFSET 0) l ON true
	WHERE l.capacity IS DISTINCT FROM 0 OR l.needs_slot OR k.first_other IS NOT NULL
	ORDER BY k.first LIMIT 2 * $5::bigint
), admitted AS MATERIALIZED (
	SELECT a.* FROM by_key k CROSS JOIN LATERAL (
		SELECT unnest(k.ranks) AS n, unnest(k.places) AS place ORDER BY 1 LIMIT k.capacity) a
	WHERE (a.n >= (SELECT min(stop) FROM by_key)) IS NOT TRUE
), picked AS MATERIALIZED (
	SELECT j.ctid AS place FROM "coppice".jobs j WHERE j.ctid = ANY (ARRAY(
		SELECT place FROM admitted ORDER BY n
		LIMIT least($5::bigint, $7::bigint + ((SELECT count(*) FROM admitted) - $7::bigint) / (SELECT greatest(count(*), 1) FROM "coppice".workers w WHERE w.expires_at > now() AND NOT w.stopping AND $1::text = ANY (w.queues)))))
	FOR UPDATE SKIP LOCKED
)
UPDATE "coppice".jobs j
SET worker_id = $4::bigint, followed = false, state = 'running', claim_seq = j.claim_seq + 1, attempt = j.attempt + 1, ahead = true::boolean,
	started_at = CASE WHEN j.attempt + 1 < j.max_attempts AND j.on_lost <> 'dead_letter' AND j.once_ms IS NULL
		AND (j.lost = 0 OR NOT true::boolean AND j.max_suspects IS NULL) THEN now() END
WHERE j.ctid = ANY (ARRAY(SELECT place FROM picked))
RETURNING j.id, j.claim_seq, nullif(j.root_id, j.id), j.parent_id, j.kind, j.args, j.tags, j.meta, j.attempt, j.max_attempts,
	CASE WHEN j.round > 0 THEN ARRAY[j.lost, j.round, j.completed, j.dead, j.cancelled, j.removed] WHEN j.lost > 0 THEN ARRAY[j.lost] END,
	j.timeout_ms,
	CASE WHEN j.max_age_ms IS NOT NULL
		THEN (extract(epoch FROM coalesce(j.age_from, j.created_at) - now()) * 1000)::bigint + j.max_age_ms END,
	j.backoff_base_ms, j.backoff_cap_ms, j.backoff_factor, j.backoff_jitter, j.keep_ms,
	j.created_at, j.priority, j.run_at, j.checkpoint, CASE WHEN j.started_at IS NOT NULL THEN j.ctid END, j.once_ms,
	coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), '', j.limit_key
