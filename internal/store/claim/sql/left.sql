SELECT coalesce((SELECT ceil(extract(epoch FROM l.retry_at - clock_timestamp()) * 1000)::bigint
	FROM "coppice".limits l WHERE l.retry_queue = $1::text AND l.retry_at IS NOT NULL ORDER BY l.retry_at LIMIT 1), -1),
	coalesce(f.priority, 0::smallint), coalesce(f.run_at, now()), coalesce(f.id, 0), coalesce(f.limited, false),
	EXISTS (SELECT FROM "coppice".marks m WHERE m.queue = $1::text),
	EXISTS (SELECT FROM "coppice".queues q WHERE q.name = $1::text AND q.max_running IS NOT NULL)
FROM (SELECT) AS one
LEFT JOIN LATERAL (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key IS NOT NULL AS limited FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready' AND true ORDER BY j.priority, j.run_at, j.id LIMIT 1) f ON true
