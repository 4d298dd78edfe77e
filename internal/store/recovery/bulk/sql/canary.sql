WITH died_again AS MATERIALIZED (SELECT DISTINCT root_id FROM "coppice".dead_jobs d WHERE d.bulk_id = $1::bigint),
	watched AS MATERIALIZED (SELECT p.* FROM unnest($7::bigint[]) AS u(id) CROSS JOIN LATERAL (
		SELECT root_id, NOT held AND (state IN ('ready', 'running') OR started_at >= $3::timestamptz) AS runnable, false AS failed
			FROM "coppice".jobs WHERE id = u.id
		UNION ALL SELECT root_id, false, true FROM "coppice".dead_jobs WHERE id = u.id
		UNION ALL SELECT root_id, false, state = 'cancelled' FROM "coppice".history WHERE id = u.id LIMIT 1) p)
	SELECT coalesce(array_agg(u.root ORDER BY u.root) FILTER (WHERE NOT is_live AND NOT has_failed), '{}'),
		coalesce(array_agg(u.root ORDER BY u.root) FILTER (WHERE has_failed), '{}'), coalesce(min(u.root) FILTER (WHERE is_live AND NOT has_failed), 0)
	FROM unnest($2::bigint[]) AS u(root)
	CROSS JOIN LATERAL (SELECT EXISTS (SELECT FROM "coppice".jobs j WHERE j.judged AND j.bulk_id = $1::bigint AND j.root_id = u.root
		AND NOT ($6::boolean AND j.state = 'waiting' AND j.started_at IS NULL))
			OR u.root IN (SELECT root_id FROM watched WHERE runnable) AS is_live) j
	CROSS JOIN LATERAL (SELECT u.root = ANY (coalesce($5::bigint[], '{}')) OR u.root IN (SELECT root_id FROM died_again)
		OR u.root IN (SELECT root_id FROM watched WHERE failed) OR EXISTS (
			SELECT FROM "coppice".audit a WHERE a.root_id = u.root AND a.at >= $3::timestamptz AND (
				a.action IN ('delete', 'dismiss', 'complete', 'cancel', 'discard', 'deadline')
				OR a.action = 'purge' AND (SELECT CASE WHEN q.dead_retention IS NOT NULL THEN greatest(q.dead_retention, q.dead_floor) END FROM "coppice".queues q WHERE q.name = a.queue) < a.at - $3::timestamptz
				OR a.action = 'restore' AND (a.detail ->> 'bulk') IS DISTINCT FROM $1::bigint::text))
		OR NOT is_live AND u.root <> ALL (coalesce($4::bigint[], '{}')) AND (
			EXISTS (SELECT FROM "coppice".history h WHERE h.id = ANY (ARRAY[u.root]) AND h.bulk_id = $1::bigint AND h.state = 'cancelled')
			OR EXISTS (SELECT FROM "coppice".history h WHERE h.root_id = ANY (ARRAY[u.root]) AND h.parent_id IS NOT NULL AND h.bulk_id = $1::bigint
				AND h.state = 'cancelled')) AS has_failed) l
