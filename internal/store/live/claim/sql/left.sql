SELECT coalesce((SELECT ceil(extract(epoch FROM l.retry_at - clock_timestamp()) * 1000)::bigint
	FROM "coppice".limits l WHERE l.retry_queue = $1::text AND l.retry_at IS NOT NULL ORDER BY l.retry_at LIMIT 1), -1),
	coalesce(f.priority, 0::smallint), coalesce(f.run_at, now()), coalesce(f.id, 0), f.limit_key IS NOT NULL,
	EXISTS (SELECT FROM "coppice".marks m WHERE m.queue = $1::text),
	q.limited, EXISTS (SELECT FROM "coppice".limits l WHERE l.key = f.limit_key AND (l.rate IS NOT NULL
		OR l.key IN (SELECT unnest(nullif(current_setting('coppice.offered', true), '')::text[]))
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue < $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue > $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)) OFFSET 0),
	(SELECT greatest(count(*), 1) FROM "coppice".workers w WHERE w.expires_at > now() AND NOT w.stopping AND $1::text = ANY (w.queues)) = 1,
	q.limited OR f.id IS NOT NULL OR (EXISTS (SELECT j.ctid AS place, j.priority, j.run_at, j.id FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND j.group_key IS NULL AND j.limit_key IS NULL AND j.state = 'ready' AND true ORDER BY j.priority, j.run_at, j.id LIMIT 1 OFFSET 0)), f.only_limit IS TRUE
FROM (SELECT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = $1::text AND q.max_running IS NOT NULL) AS limited OFFSET 0) q
LEFT JOIN LATERAL (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready' AND true ORDER BY j.priority, j.run_at, j.id LIMIT 1) f ON true
