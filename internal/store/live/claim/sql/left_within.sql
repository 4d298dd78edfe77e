SELECT coalesce((SELECT ceil(extract(epoch FROM l.retry_at - clock_timestamp()) * 1000)::bigint
	FROM "coppice".limits l WHERE l.retry_queue = $1::text AND l.retry_at IS NOT NULL ORDER BY l.retry_at LIMIT 1), -1),
	coalesce(f.priority, 0::smallint), coalesce(f.run_at, now()), coalesce(f.id, 0), f.limit_key IS NOT NULL,
	EXISTS (SELECT FROM "coppice".marks m WHERE m.queue = $1::text),
	q.limited, EXISTS (SELECT FROM "coppice".limits l WHERE l.key = f.limit_key AND (l.rate IS NOT NULL
		OR l.key IN (SELECT unnest(nullif(current_setting('coppice.offered', true), '')::text[]))
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue < $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)
		OR EXISTS (SELECT FROM "coppice".jobs j WHERE j.limit_key = l.key AND j.queue > $1::text AND j.parked AND NOT j.held AND NOT j.followed OFFSET 0)) OFFSET 0),
	(SELECT greatest(count(*), 1) FROM "coppice".workers w WHERE w.expires_at > now() AND NOT w.stopping AND $1::text = ANY (w.queues)) = 1,
	q.limited OR f.id IS NOT NULL OR true, f.only_limit IS TRUE
FROM (SELECT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = $1::text AND q.max_running IS NOT NULL) AS limited OFFSET 0) q
LEFT JOIN LATERAL (SELECT DISTINCT ON (j.priority, j.run_at, j.id) j.* FROM (SELECT * FROM (SELECT found.*
	FROM (SELECT unnest($4::smallint[]), unnest($5::timestamptz[]), unnest($6::bigint[]), unnest($7::smallint[]), unnest($8::timestamptz[]), unnest($9::bigint[]), unnest($10::bigint[])) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state || '' = 'ready'
			AND r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.priority = r.priority AND j.run_at = r.run_at) AS one
		UNION ALL
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready'
			AND r.only_id = 0 AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
			AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id) ORDER BY j.priority, j.run_at, j.id) AS many) found
	WHERE true LIMIT 1) AS ranges
	UNION ALL SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE true AND j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND j.state = 'ready' AND coalesce(j.group_key, j.limit_key) IS NOT NULL
		AND j.unparked_at > now() - $11::bigint * interval '1 millisecond'
	ORDER BY j.unparked_at LIMIT 1) AS unparked) j ORDER BY j.priority, j.run_at, j.id LIMIT 1) f ON true
