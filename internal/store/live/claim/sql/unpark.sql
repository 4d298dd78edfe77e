WITH taken AS MATERIALIZED (
	DELETE FROM "coppice".marks m WHERE m.queue = $1::text AND m.id = ANY (array(
		SELECT id FROM (
			SELECT id, sum(cardinality(limit_keys)) OVER (ORDER BY id) - cardinality(limit_keys) AS before
			FROM (SELECT id, limit_keys FROM "coppice".marks WHERE queue = $1::text ORDER BY id LIMIT least($2::integer, 100)) AS first
		) AS oldest WHERE before < $2::integer))
	RETURNING m.group_keys, m.limit_keys, m.tree_ids
), due_tokens AS MATERIALIZED (
	UPDATE "coppice".limits l SET retry_at = NULL, retry_queue = NULL
	WHERE l.retry_queue = $1::text AND l.retry_at <= clock_timestamp()
	RETURNING l.key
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
	SELECT p.id
	FROM (SELECT limit_key FROM taken, unnest(limit_keys) AS limit_key WHERE limit_key IS NOT NULL UNION SELECT key FROM due_tokens) k
	CROSS JOIN LATERAL (
		WITH RECURSIVE queues AS (
			(SELECT j.queue FROM "coppice".jobs j WHERE j.limit_key = k.limit_key AND j.parked AND NOT j.held AND NOT j.followed ORDER BY j.queue LIMIT 1)
			UNION ALL
			SELECT (SELECT j.queue FROM "coppice".jobs j WHERE j.limit_key = k.limit_key AND j.parked AND NOT j.held AND NOT j.followed AND j.queue > q.queue
				ORDER BY j.queue LIMIT 1)
			FROM queues q WHERE q.queue IS NOT NULL
		) SELECT queue FROM queues WHERE queue IS NOT NULL) q
	CROSS JOIN LATERAL (
		SELECT j.id FROM "coppice".jobs j WHERE j.limit_key = k.limit_key AND j.queue = q.queue
			AND j.parked AND NOT j.held AND NOT j.followed AND (j.group_key IS NULL OR j.id = (SELECT f.id FROM "coppice".jobs f WHERE f.id = (
			SELECT coalesce((SELECT "coppice".next_in_group('coppice', id) FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0
				AND h.state <> 'running' AND (root_id, id) < (h.root_id, h.id) AND id + 0 < h.id ORDER BY root_id, id LIMIT 1), h.id)
			FROM "coppice".jobs h WHERE h.group_key = j.group_key AND h.state <> 'waiting'
			ORDER BY CASE WHEN h.state = 'running' THEN 0 ELSE h.id END LIMIT 1) LIMIT 1))
		ORDER BY j.priority, j.run_at, j.id LIMIT least(greatest(coalesce((
			SELECT greatest(0, least(
		CASE WHEN l.max_running IS NULL THEN 2147483647
			ELSE l.max_running - (SELECT count(*) FROM (
				SELECT FROM "coppice".jobs r WHERE r.limit_key BETWEEN l.key AND l.key AND r.state = 'running' ORDER BY r.limit_key) r) END,
		CASE WHEN l.rate IS NULL THEN 2147483647 ELSE floor(least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) + 1e-9) END))::bigint FROM "coppice".limits l WHERE l.key = k.limit_key), 1000), 1), 1000)) p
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
	RETURNING j.queue, j.kind, j.round, j.limit_key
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
