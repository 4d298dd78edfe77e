SELECT j.priority, j.run_at, j.id, j.limit_key IS NOT NULL FROM (SELECT DISTINCT ON (j.priority, j.run_at, j.id) j.* FROM (SELECT * FROM (SELECT found.*
	FROM (SELECT unnest($5::smallint[]), unnest($6::timestamptz[]), unnest($7::bigint[]), unnest($8::smallint[]), unnest($9::timestamptz[]), unnest($10::bigint[]), unnest($11::bigint[])) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state || '' = 'ready'
			AND r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.priority = r.priority AND j.run_at = r.run_at) AS one
		UNION ALL
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready'
			AND r.only_id = 0 AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
			AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id) ORDER BY j.priority, j.run_at, j.id) AS many) found
	WHERE true LIMIT $4::integer) AS ranges
	UNION ALL SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key FROM "coppice".jobs j WHERE true AND j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND j.state = 'ready' AND coalesce(j.group_key, j.limit_key) IS NOT NULL
		AND j.unparked_at > now() - $12::bigint * interval '1 millisecond'
	ORDER BY j.unparked_at LIMIT $4::integer) AS unparked) j ORDER BY j.priority, j.run_at, j.id LIMIT $4::integer) j
LEFT JOIN LATERAL (SELECT f.id, f.state = 'running' AS running, f.followed,
		f.parked AND f.tree_parked IS NULL AND (f.limit_key IS NULL OR f.followed) AS parked_for_group FROM "coppice".jobs f WHERE f.id = (
			SELECT coalesce((SELECT "coppice".next_in_group('coppice', id) FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0
				AND h.state <> 'running' AND (root_id, id) < (h.root_id, h.id) AND id + 0 < h.id ORDER BY root_id, id LIMIT 1), h.id)
			FROM "coppice".jobs h WHERE h.group_key = j.group_key AND h.state <> 'waiting'
			ORDER BY CASE WHEN h.state = 'running' THEN 0 ELSE h.id END LIMIT 1) LIMIT 1) f ON true
WHERE CASE WHEN f.running IS NOT TRUE OR f.followed OR EXISTS (SELECT FROM "coppice".jobs l WHERE l.id = ANY (ARRAY[f.id]) FOR UPDATE SKIP LOCKED) THEN EXISTS (SELECT FROM "coppice".jobs l WHERE l.id = ANY (ARRAY[j.id]) FOR UPDATE SKIP LOCKED) END
LIMIT 1
