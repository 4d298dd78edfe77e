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
	SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key, j.root_id, j.tree_limit FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready' AND true ORDER BY j.priority, j.run_at, j.id LIMIT coalesce((SELECT CASE WHEN capacity > 0 THEN $6::integer END FROM capacity), 0) FOR UPDATE OF j SKIP LOCKED
), tree_next AS MATERIALIZED (
	SELECT t.root_id, n.id, n.parked
	FROM (SELECT DISTINCT root_id FROM keyed WHERE tree_limit IS NOT NULL) t CROSS JOIN LATERAL (SELECT j.id, j.parked FROM (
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
		 ORDER BY j.priority, j.tree_level DESC, j.id LIMIT c.capacity) j) n
), examined AS MATERIALIZED (
	SELECT j.*, f.id AS first, f.running, f.followed, f.parked_for_group, f.id IS NULL OR f.id = j.id AS is_head,
		(f.id IS NULL OR f.id = j.id) AND (j.tree_limit IS NULL OR j.id IN (SELECT id FROM tree_next)) AS is_first
	FROM keyed j
	LEFT JOIN LATERAL (SELECT f.id, f.state = 'running' AS running, f.followed,
		f.parked AND f.tree_parked IS NULL AND (f.limit_key IS NULL OR f.followed) AS parked_for_group FROM "coppice".jobs f WHERE f.id = (
			SELECT coalesce((SELECT "coppice".next_in_group('coppice', id) FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0
				AND h.state <> 'running' AND (root_id, id) < (h.root_id, h.id) AND id + 0 < h.id ORDER BY root_id, id LIMIT 1), h.id)
			FROM "coppice".jobs h WHERE h.group_key = j.group_key AND h.state <> 'waiting'
			ORDER BY CASE WHEN h.state = 'running' THEN 0 ELSE h.id END LIMIT 1) LIMIT 1) f ON true
), flagged AS (
	UPDATE "coppice".jobs j SET followed = true
	FROM (SELECT DISTINCT first FROM examined WHERE running AND NOT followed) r
	CROSS JOIN LATERAL (SELECT l.id FROM "coppice".jobs l WHERE l.id = r.first FOR UPDATE SKIP LOCKED) l
	WHERE j.id = ANY (ARRAY[l.id])
	RETURNING j.id
), parked_heads AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys)
	SELECT $1::text, array_agg(DISTINCT j.group_key), '{}' FROM examined j
	WHERE CASE WHEN j.parked_for_group THEN (SELECT true FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0 LIMIT 1) END HAVING count(*) > 0
), limited AS MATERIALIZED (
	SELECT l.key, l.rate, $8::boolean AND (l.rate IS NOT NULL
		OR l.key IN (SELECT unnest(nullif(current_setting('coppice.offered', true), '')::text[]))
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue < $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue > $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)) AS needs_slot, greatest(0, least(
		CASE WHEN l.max_running IS NULL THEN 2147483647
			ELSE l.max_running - (SELECT count(*) FROM (
				SELECT FROM "coppice".jobs r WHERE r.limit_key BETWEEN l.key AND l.key AND r.state = 'running' ORDER BY r.limit_key) r) END,
		CASE WHEN l.rate IS NULL THEN 2147483647 ELSE floor(least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) + 1e-9) END))::bigint AS capacity
	FROM (SELECT DISTINCT limit_key FROM keyed WHERE limit_key IS NOT NULL) k
	CROSS JOIN LATERAL (SELECT * FROM "coppice".limits l WHERE l.key = k.limit_key OFFSET 0) l
), ranked AS (
	SELECT t.*, count(*) FILTER (WHERE t.is_first)
			OVER (PARTITION BY t.limit_key ORDER BY t.priority, t.run_at, t.id ROWS UNBOUNDED PRECEDING) AS n,
		count(*) FILTER (WHERE t.is_first) OVER (PARTITION BY t.limit_key) AS asking,
		((SELECT jsonb_object_agg(key, capacity) FROM limited) -> t.limit_key)::bigint AS capacity,
		(t.limit_key IN (SELECT key FROM limited WHERE needs_slot)) IS TRUE AS needs_slot,
		(t.group_key IN (SELECT group_key FROM examined WHERE NOT is_head)) IS TRUE AS has_waiters
	FROM examined t
), admitted AS MATERIALIZED (
	SELECT r.*, r.is_first AND coalesce(r.n <= r.capacity, true) AS admit,
		r.is_first OR r.is_head AND coalesce(r.capacity <= r.asking, false) AS for_limit
	FROM ranked r
), picked AS MATERIALIZED (
	SELECT place, id, group_key, has_waiters FROM (
		SELECT place, id, group_key, limit_key, needs_slot, has_waiters, row_number() OVER (ORDER BY priority, run_at, id) AS n FROM (
			SELECT place, id, priority, run_at, NULL AS group_key, NULL AS limit_key, false AS needs_slot, false AS has_waiters FROM plain
			UNION ALL SELECT place, id, priority, run_at, group_key, limit_key, needs_slot, has_waiters FROM admitted WHERE admit) AS both_kinds
	) AS merged WHERE limit_key IS NULL OR n <= $7::bigint OR NOT needs_slot AND n <= (SELECT $7::bigint + (count(*) + (SELECT count(*) FROM plain) - $7::bigint)
		/ (SELECT greatest(count(*), 1) FROM "coppice".workers w WHERE w.expires_at > now() AND NOT w.stopping AND $1::text = ANY (w.queues)) FROM admitted WHERE admit)
	ORDER BY n LIMIT coalesce((SELECT greatest(capacity, 0) FROM capacity), 0)
), unserved_trees AS (
	SELECT root_id FROM (SELECT root_id FROM keyed WHERE tree_limit IS NOT NULL EXCEPT SELECT root_id FROM tree_next) t
	WHERE (SELECT count(*) FROM (
		SELECT FROM "coppice".jobs r WHERE r.root_id = t.root_id AND r.tree_limit IS NOT NULL AND r.state = 'running' ORDER BY r.queue) r) = 0
), parked AS (
	UPDATE "coppice".jobs j SET parked = true, followed = NOT a.for_limit, tree_parked = nullif(a.is_head AND NOT a.for_limit, false)
	FROM admitted a
	WHERE j.ctid = a.place AND NOT a.admit AND (a.tree_limit IS NULL OR a.root_id NOT IN (TABLE unserved_trees))
		AND (a.is_head OR NOT a.running OR a.followed OR a.first IN (SELECT id FROM flagged))
	RETURNING a.id, a.for_limit, a.limit_key
), spent AS (
	UPDATE "coppice".limits l SET tokens = least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) - k.started, refilled_at = clock_timestamp(),
		retry_at = CASE WHEN k.waiting = 0
			OR least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM statement_timestamp() - l.refilled_at))) - k.started >= 1 THEN l.retry_at
			ELSE clock_timestamp() + greatest(0, 1 - (least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) - k.started)) / l.rate * interval '1 second' END,
		retry_queue = CASE WHEN k.waiting = 0
			OR least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM statement_timestamp() - l.refilled_at))) - k.started >= 1 THEN l.retry_queue ELSE $1::text END
	FROM (
		SELECT a.limit_key, count(*) FILTER (WHERE a.id IN (SELECT id FROM picked)) AS started,
			count(*) FILTER (WHERE a.for_limit AND NOT a.admit)
			+ (SELECT count(*) FROM (SELECT FROM "coppice".jobs j WHERE j.limit_key = a.limit_key
				AND j.parked AND NOT j.held AND NOT j.followed LIMIT 1) one) AS waiting
		FROM admitted a WHERE (a.limit_key IN (SELECT key FROM limited WHERE rate IS NOT NULL)) IS TRUE GROUP BY a.limit_key
	) k
	WHERE l.key = ANY (ARRAY[k.limit_key]) AND l.rate IS NOT NULL
), offered AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys)
	SELECT $1::text, '{}', array_agg(DISTINCT p.limit_key) FROM parked p
	WHERE p.limit_key <> ' ' AND NOT p.for_limit HAVING count(*) > 0
), offered_in_trees AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT $1::text, '{}', '{}', array_agg(root_id) FROM (
		SELECT root_id FROM tree_next GROUP BY root_id
		HAVING bool_or(parked OR id IN (SELECT id FROM parked)) OR count(*) = 1000 AND bool_or(id IN (SELECT id FROM picked))
	) t HAVING count(*) > 0
)
UPDATE "coppice".jobs j
SET worker_id = $4::bigint,
	followed = picked.has_waiters OR EXISTS (SELECT FROM "coppice".jobs b WHERE b.group_key = picked.group_key AND b.parked),
	state = 'running', claim_seq = j.claim_seq + 1, attempt = j.attempt + 1, ahead = $8::boolean,
	started_at = CASE WHEN j.attempt + 1 < j.max_attempts AND j.on_lost <> 'dead_letter' AND j.once_ms IS NULL
		AND (j.lost = 0 OR NOT $8::boolean AND j.max_suspects IS NULL) THEN now() END
FROM picked
WHERE j.ctid = picked.place
RETURNING j.id, j.claim_seq, nullif(j.root_id, j.id), j.parent_id, j.kind, j.args, j.tags, j.meta, j.attempt, j.max_attempts,
	CASE WHEN j.round > 0 THEN ARRAY[j.lost, j.round, j.completed, j.dead, j.cancelled, j.removed] WHEN j.lost > 0 THEN ARRAY[j.lost] END,
	j.timeout_ms,
	CASE WHEN j.max_age_ms IS NOT NULL
		THEN (extract(epoch FROM coalesce(j.age_from, j.created_at) - now()) * 1000)::bigint + j.max_age_ms END,
	j.backoff_base_ms, j.backoff_cap_ms, j.backoff_factor, j.backoff_jitter, j.keep_ms,
	j.created_at, j.priority, j.run_at, j.checkpoint, CASE WHEN j.started_at IS NOT NULL THEN j.ctid END, j.once_ms,
	coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), coalesce(j.group_key, ''), coalesce(j.limit_key, '')
