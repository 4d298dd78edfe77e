WITH taken AS MATERIALIZED (
	DELETE FROM "coppice".marks m WHERE m.queue = $1::text AND m.id = ANY (array(
		SELECT id FROM (
			SELECT id, sum(cardinality(limit_keys)) OVER (ORDER BY id) - cardinality(limit_keys) AS before
			FROM (SELECT id, limit_keys FROM "coppice".marks WHERE queue = $1::text ORDER BY id LIMIT least($2::integer, 100)) AS first
		) AS oldest WHERE before < $2::integer))
	RETURNING m.group_keys, m.limit_keys, m.tree_ids
), due_tokens AS MATERIALIZED (
	SELECT l.key FROM "coppice".limits l WHERE l.retry_queue = $1::text AND l.retry_at <= clock_timestamp()
), waiting AS MATERIALIZED (
	SELECT k.limit_key, q.queue, least(greatest(coalesce(l.capacity, 1000), 1), 1000) AS jobs, l.capacity > 0 AS has_capacity,
		(l.last_shares ->> q.queue)::bigint AS last_share
	FROM (SELECT limit_key FROM taken, unnest(limit_keys) AS limit_key WHERE limit_key IS NOT NULL UNION SELECT key FROM due_tokens) k
	CROSS JOIN LATERAL (
		WITH RECURSIVE queues AS (
			(SELECT j.queue FROM "coppice".jobs j WHERE j.limit_key = k.limit_key AND j.parked AND NOT j.held AND NOT j.followed ORDER BY j.queue LIMIT 1)
			UNION ALL
			SELECT (SELECT j.queue FROM "coppice".jobs j WHERE j.limit_key = k.limit_key AND j.parked AND NOT j.held AND NOT j.followed AND j.queue > q.queue
				ORDER BY j.queue LIMIT 1)
			FROM queues q WHERE q.queue IS NOT NULL
		) SELECT queue FROM queues WHERE queue IS NOT NULL) q
	LEFT JOIN LATERAL (
		SELECT greatest(0, least(
		CASE WHEN l.max_running IS NULL THEN 2147483647
			ELSE l.max_running - (SELECT count(*) FROM (
				SELECT FROM "coppice".jobs r WHERE r.limit_key BETWEEN l.key AND l.key AND r.state = 'running' ORDER BY r.limit_key) r) END,
		CASE WHEN l.rate IS NULL THEN 2147483647 ELSE floor(least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) + 1e-9) END))::bigint AS capacity, l.last_shares FROM "coppice".limits l WHERE l.key = k.limit_key AND q.queue IS NOT NULL OFFSET 0) l ON true
), turns AS MATERIALIZED (
	SELECT w.limit_key, w.queue, w.priority, w.has_capacity, t.share, t.jobs, t.last = w.jobs AS is_last
	FROM (SELECT w.*, (SELECT j.priority FROM "coppice".jobs j WHERE j.limit_key = w.limit_key AND j.queue = w.queue AND j.parked AND NOT j.held AND NOT j.followed
			ORDER BY j.priority LIMIT 1) AS priority
		FROM waiting w WHERE (SELECT q.fair FROM "coppice".queues q WHERE q.name = w.queue) OFFSET 0) w
	CROSS JOIN LATERAL (
		WITH RECURSIVE dealt AS (
			SELECT 0 AS turn, w.last_share AS share
			UNION ALL
			SELECT d.turn + 1, coalesce(
				(SELECT coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) FROM "coppice".jobs j WHERE j.limit_key = w.limit_key AND j.queue = w.queue AND j.priority = w.priority
			AND j.parked AND NOT j.held AND NOT j.followed AND coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) IS NOT NULL AND coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) > d.share ORDER BY 1 LIMIT 1), (SELECT coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) FROM "coppice".jobs j WHERE j.limit_key = w.limit_key AND j.queue = w.queue AND j.priority = w.priority
			AND j.parked AND NOT j.held AND NOT j.followed AND coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) IS NOT NULL ORDER BY 1 LIMIT 1))
			FROM dealt d WHERE d.turn < w.jobs
		) SELECT share, count(*) AS jobs, max(turn) AS last FROM dealt WHERE turn > 0 GROUP BY share) t
), noted AS (
	UPDATE "coppice".limits l SET retry_at = CASE WHEN NOT n.was_due THEN l.retry_at END, retry_queue = CASE WHEN NOT n.was_due THEN l.retry_queue END,
		last_shares = l.last_shares || coalesce(n.shares, '{}')
	FROM (SELECT key, bool_or(queue IS NULL) AS was_due, jsonb_object_agg(queue, share) FILTER (WHERE queue IS NOT NULL) AS shares
		FROM (SELECT limit_key AS key, queue, share FROM turns WHERE is_last AND has_capacity UNION ALL SELECT key, NULL, NULL FROM due_tokens) n
		GROUP BY key) n
	WHERE l.key = ANY (ARRAY[n.key])
), next AS MATERIALIZED (
	SELECT h.id
	FROM (SELECT DISTINCT group_key FROM taken, unnest(group_keys) AS group_key WHERE group_key IS NOT NULL) g
	CROSS JOIN LATERAL (
		SELECT f.id, f.parked FROM (SELECT g.group_key) j CROSS JOIN LATERAL (SELECT f.id, f.parked FROM "coppice".jobs f WHERE f.id = (
			SELECT coalesce((SELECT "coppice".next_in_group('coppice', id) FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0
				AND h.state <> 'running' AND (root_id, id) < (h.root_id, h.id) AND id + 0 < h.id ORDER BY root_id, id LIMIT 1), h.id)
			FROM "coppice".jobs h WHERE h.group_key = j.group_key AND h.state <> 'waiting'
			ORDER BY CASE WHEN h.state = 'running' THEN 0 ELSE h.id END LIMIT 1) LIMIT 1) f) h
	WHERE h.parked
	UNION
	SELECT p.id FROM waiting l CROSS JOIN LATERAL (
		SELECT j.id FROM (
			SELECT j.*, true AS in_turn FROM (SELECT j.* FROM turns w CROSS JOIN LATERAL (
			SELECT j.id, j.priority, j.run_at FROM "coppice".jobs j WHERE j.limit_key = w.limit_key AND j.queue = w.queue AND j.priority = w.priority
			AND j.parked AND NOT j.held AND NOT j.followed AND coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) IS NOT NULL AND coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END) BETWEEN w.share AND w.share
				AND (j.group_key IS NULL OR j.id = (SELECT f.id FROM "coppice".jobs f WHERE f.id = (
			SELECT coalesce((SELECT "coppice".next_in_group('coppice', id) FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0
				AND h.state <> 'running' AND (root_id, id) < (h.root_id, h.id) AND id + 0 < h.id ORDER BY root_id, id LIMIT 1), h.id)
			FROM "coppice".jobs h WHERE h.group_key = j.group_key AND h.state <> 'waiting'
			ORDER BY CASE WHEN h.state = 'running' THEN 0 ELSE h.id END LIMIT 1) LIMIT 1))
			ORDER BY coalesce(coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), CASE WHEN j.parent_id IS NULL AND j.round = 0 THEN 0 ELSE j.root_id END), j.run_at, j.id LIMIT w.jobs) j
		WHERE w.limit_key = l.limit_key AND w.queue = l.queue) j
			UNION ALL
			(SELECT j.id, j.priority, j.run_at, false FROM "coppice".jobs j WHERE j.limit_key = l.limit_key AND j.queue = l.queue
				AND j.parked AND NOT j.held AND NOT j.followed AND (j.group_key IS NULL OR j.id = (SELECT f.id FROM "coppice".jobs f WHERE f.id = (
			SELECT coalesce((SELECT "coppice".next_in_group('coppice', id) FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0
				AND h.state <> 'running' AND (root_id, id) < (h.root_id, h.id) AND id + 0 < h.id ORDER BY root_id, id LIMIT 1), h.id)
			FROM "coppice".jobs h WHERE h.group_key = j.group_key AND h.state <> 'waiting'
			ORDER BY CASE WHEN h.state = 'running' THEN 0 ELSE h.id END LIMIT 1) LIMIT 1))
			ORDER BY j.priority, j.run_at, j.id LIMIT l.jobs)) j
		GROUP BY j.priority, j.run_at, j.id ORDER BY bool_or(j.in_turn) DESC, j.priority, j.run_at, j.id LIMIT l.jobs) p
	UNION
	SELECT n.id FROM (SELECT DISTINCT root_id FROM taken, unnest(tree_ids) AS root_id) t CROSS JOIN LATERAL (SELECT n.id FROM (SELECT j.id, j.parked FROM (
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
		 ORDER BY j.priority, j.tree_level DESC, j.id LIMIT c.capacity) j) n WHERE n.parked
	UNION ALL
	SELECT j.id FROM (WITH RECURSIVE queues AS (
			(SELECT j.queue FROM "coppice".jobs j WHERE j.root_id = t.root_id AND j.tree_limit IS NOT NULL AND j.state = 'ready' AND NOT j.held AND (NOT j.parked OR j.tree_parked) ORDER BY j.queue LIMIT 1)
			UNION ALL
			SELECT (SELECT j.queue FROM "coppice".jobs j WHERE j.root_id = t.root_id AND j.tree_limit IS NOT NULL AND j.state = 'ready' AND NOT j.held AND (NOT j.parked OR j.tree_parked) AND j.queue > q.queue
				ORDER BY j.queue LIMIT 1)
			FROM queues q WHERE q.queue IS NOT NULL
		) SELECT queue FROM queues WHERE queue IS NOT NULL) q CROSS JOIN LATERAL (
		SELECT j.id, j.parked, j.kind, j.round FROM "coppice".jobs j
		WHERE j.root_id = t.root_id AND j.queue = q.queue AND j.tree_limit IS NOT NULL AND j.state = 'ready' AND NOT j.held AND (NOT j.parked OR j.tree_parked) ORDER BY j.priority, j.tree_level DESC, j.id LIMIT 1) j
	WHERE j.parked AND NOT (EXISTS (SELECT FROM "coppice".workers w WHERE w.expires_at > now() AND NOT w.stopping AND q.queue = ANY (w.queues) OFFSET 0)
			AND NOT EXISTS (SELECT FROM "coppice".queues p WHERE p.name = q.queue AND p.paused_at IS NOT NULL OFFSET 0) AND EXISTS (SELECT FROM "coppice".workers w WHERE w.expires_at > now() AND NOT w.stopping AND q.queue = ANY (w.queues)
				AND (j.kind = ANY (CASE WHEN j.round = 0 THEN w.kinds ELSE w.finalizes END) OR j.kind = 'coppice.group') OFFSET 0))) n
), unlocked AS MATERIALIZED (
	SELECT l.id FROM next n
	CROSS JOIN LATERAL (SELECT l.id FROM "coppice".jobs l WHERE l.id = ANY (ARRAY[n.id]) AND l.parked FOR UPDATE SKIP LOCKED) l
), freed AS (
	UPDATE "coppice".jobs j SET parked = false, unparked_at = clock_timestamp() FROM unlocked l
	WHERE j.id = ANY (ARRAY[l.id])
	RETURNING j.queue, j.kind, j.round, j.limit_key, j.followed
), locked AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT j.queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL)
	FROM (SELECT id FROM next EXCEPT SELECT id FROM unlocked) n
	CROSS JOIN LATERAL (SELECT * FROM "coppice".jobs j WHERE j.id = ANY (ARRAY[n.id]) LIMIT 1) j
	WHERE j.parked GROUP BY j.queue
	RETURNING queue
), unknown AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys)
	SELECT f.queue, '{}', array_agg(DISTINCT f.limit_key) FROM (SELECT DISTINCT * FROM freed OFFSET 0) f WHERE f.limit_key IS NOT NULL AND (
		SELECT bool_and(f.kind <> ALL (CASE WHEN f.round = 0 THEN w.kinds ELSE w.finalizes END))
		FROM "coppice".workers w WHERE w.expires_at > now() AND NOT w.stopping AND f.queue = ANY (w.queues))
	GROUP BY f.queue
)
SELECT DISTINCT queue, false FROM freed UNION ALL SELECT queue, true FROM locked
UNION ALL SELECT set_config('coppice.offered', ARRAY(
	SELECT limit_key FROM freed WHERE queue <> $1::text AND limit_key IS NOT NULL AND NOT followed
	UNION SELECT unnest($3::text::text[]))::text, true), NULL
