WITH capacity AS MATERIALIZED (
	SELECT CASE WHEN q.max_running IS NULL THEN $5::bigint ELSE least($5::bigint, $7::bigint, q.max_running - (
		SELECT coalesce(sum((SELECT count(*) FROM "coppice".jobs r WHERE r.state = 'running' AND r.worker_id = w.id AND r.queue = $1::text)), 0)
		FROM "coppice".workers w)::bigint) END AS capacity
	FROM (SELECT 1) one LEFT JOIN "coppice".queues q ON q.name = $1::text
	WHERE q.paused_at IS NULL AND EXISTS (SELECT FROM "coppice".workers w WHERE w.id = $4::bigint AND w.expires_at > now())
), plain AS MATERIALIZED (
	SELECT j.ctid AS place, j.priority, j.run_at, j.id FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND j.group_key IS NULL AND j.limit_key IS NULL AND j.state = 'ready' AND true ORDER BY j.priority, j.run_at, j.id LIMIT coalesce((SELECT greatest(capacity, 0) FROM capacity), 0) FOR UPDATE OF j SKIP LOCKED
), keyed AS MATERIALIZED (
	SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready' AND true ORDER BY j.priority, j.run_at, j.id LIMIT coalesce((SELECT CASE WHEN capacity > 0 THEN $6::integer END FROM capacity), 0) FOR UPDATE OF j SKIP LOCKED
), examined AS MATERIALIZED (
	SELECT j.*, f.id AS first, f.running, f.followed, f.id IS NULL OR f.id = j.id AS is_first
	FROM keyed j
	LEFT JOIN LATERAL (SELECT f.id, f.state = 'running' AS running, f.followed FROM "coppice".jobs f WHERE f.group_key = j.group_key AND f.state <> 'waiting'
			ORDER BY CASE WHEN f.state = 'running' THEN 0 ELSE f.id END LIMIT 1) f ON true
), flagged AS (
	UPDATE "coppice".jobs j SET followed = true
	FROM (SELECT DISTINCT first FROM examined WHERE running AND NOT followed) r
	CROSS JOIN LATERAL (SELECT l.id FROM "coppice".jobs l WHERE l.id = r.first FOR UPDATE SKIP LOCKED) l
	WHERE j.id = ANY (ARRAY[l.id])
	RETURNING j.id
), limited AS MATERIALIZED (
	SELECT k.limit_key, greatest(0, least(
		CASE WHEN l.max_running IS NULL THEN 2147483647
			ELSE l.max_running - (SELECT count(*) FROM "coppice".jobs r WHERE r.limit_key = l.key AND r.state = 'running') END,
		CASE WHEN l.rate IS NULL THEN 2147483647 ELSE floor(least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) + 1e-9) END))::bigint AS capacity
	FROM (SELECT DISTINCT limit_key FROM examined WHERE limit_key IS NOT NULL) k
	CROSS JOIN LATERAL (SELECT * FROM "coppice".limits l WHERE l.key = k.limit_key) l
), ranked AS MATERIALIZED (
	SELECT t.*, row_number() OVER (PARTITION BY t.limit_key, t.is_first ORDER BY t.priority, t.run_at, t.id) AS n,
		bool_or(NOT t.is_first) OVER (PARTITION BY t.group_key) AND t.group_key IS NOT NULL AS has_waiters
	FROM examined t
), admitted AS MATERIALIZED (
	SELECT r.*, r.is_first AND (r.limit_key IS NULL OR r.n <= coalesce(l.capacity, 2147483647)) AS admit
	FROM ranked r LEFT JOIN limited l ON l.limit_key = r.limit_key
), picked AS MATERIALIZED (
	SELECT place, id, group_key, has_waiters FROM (
		SELECT place, id, group_key, limit_key, has_waiters, row_number() OVER (ORDER BY priority, run_at, id) AS n FROM (
			SELECT place, id, priority, run_at, NULL AS group_key, NULL AS limit_key, false AS has_waiters FROM plain
			UNION ALL SELECT place, id, priority, run_at, group_key, limit_key, has_waiters FROM admitted WHERE admit) AS both_kinds
	) AS merged WHERE limit_key IS NULL OR n <= $7::bigint ORDER BY n LIMIT coalesce((SELECT greatest(capacity, 0) FROM capacity), 0)
), parked AS (
	UPDATE "coppice".jobs j SET parked = true, followed = NOT a.is_first
	FROM admitted a
	WHERE j.ctid = a.place AND NOT a.admit
		AND (a.is_first OR NOT a.running OR a.followed OR a.first IN (SELECT id FROM flagged))
	RETURNING a.is_first, a.limit_key
), spent AS (
	UPDATE "coppice".limits l SET tokens = least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) - k.started, refilled_at = clock_timestamp(),
		retry_at = CASE WHEN k.waiting = 0 OR least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) - k.started >= 1 THEN l.retry_at
			ELSE clock_timestamp() + greatest(0, 1 - (least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) - k.started)) / l.rate * interval '1 second' END,
		retry_queue = CASE WHEN k.waiting = 0 OR least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) - k.started >= 1 THEN l.retry_queue ELSE $1::text END
	FROM (
		SELECT a.limit_key, count(p.id) AS started, count(*) FILTER (WHERE a.is_first AND NOT a.admit)
			+ (SELECT count(*) FROM (SELECT FROM "coppice".jobs j WHERE j.limit_key = a.limit_key
				AND j.parked AND NOT j.held AND NOT j.followed LIMIT 1) one) AS waiting
		FROM admitted a LEFT JOIN picked p ON p.id = a.id
		WHERE a.limit_key IS NOT NULL GROUP BY a.limit_key
	) k
	WHERE l.key = k.limit_key AND l.rate IS NOT NULL
), offered AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys)
	SELECT $1::text, '{}', array_agg(DISTINCT p.limit_key) FROM parked p
	WHERE p.limit_key IS NOT NULL AND NOT p.is_first HAVING count(*) > 0
)
UPDATE "coppice".jobs j
SET worker_id = $4::bigint,
	followed = picked.has_waiters OR EXISTS (SELECT FROM "coppice".jobs b WHERE b.group_key = picked.group_key AND b.parked),
	state = 'running', claim_seq = j.claim_seq + 1, attempt = j.attempt + 1, ahead = $8::boolean,
	started_at = CASE WHEN j.attempt + 1 < j.max_attempts AND j.on_lost <> 'dead_letter'
		AND (j.lost = 0 OR NOT $8::boolean) THEN now() END
FROM picked
WHERE j.ctid = picked.place
RETURNING j.id, j.claim_seq, j.root_id, coalesce(j.parent_id, 0), j.kind, j.args, j.tags, j.meta, j.attempt, j.max_attempts,
	j.round, j.timeout_ms,
	CASE WHEN j.max_age_ms IS NOT NULL
		THEN (extract(epoch FROM coalesce(j.age_from, j.created_at) - now()) * 1000)::bigint + j.max_age_ms END,
	j.backoff_base_ms, j.backoff_cap_ms, j.backoff_factor, j.backoff_jitter, j.keep_ms,
	j.completed, j.dead, j.cancelled, j.removed, j.created_at, j.priority, j.run_at, j.checkpoint,
	j.started_at IS NULL, j.ctid, coalesce(j.group_key, ''), coalesce(j.limit_key, '')
