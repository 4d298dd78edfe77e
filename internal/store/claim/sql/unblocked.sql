SELECT j.priority, j.run_at, j.id, j.limit_key IS NOT NULL FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready' AND true ORDER BY j.priority, j.run_at, j.id LIMIT $4::integer) j
LEFT JOIN LATERAL (SELECT f.id, f.state = 'running' AS running, f.followed FROM "coppice".jobs f WHERE f.group_key = j.group_key AND f.state <> 'waiting'
			ORDER BY CASE WHEN f.state = 'running' THEN 0 ELSE f.id END LIMIT 1) f ON true
WHERE CASE WHEN f.running IS NOT TRUE OR f.followed OR EXISTS (SELECT FROM "coppice".jobs l WHERE l.id = ANY (ARRAY[f.id]) FOR UPDATE SKIP LOCKED) THEN EXISTS (SELECT FROM "coppice".jobs l WHERE l.id = ANY (ARRAY[j.id]) FOR UPDATE SKIP LOCKED) END
LIMIT 1
