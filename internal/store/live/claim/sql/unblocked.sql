SELECT j.priority, j.run_at, j.id, j.limit_key IS NOT NULL FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready' AND true ORDER BY j.priority, j.run_at, j.id LIMIT $4::integer) j
LEFT JOIN LATERAL (SELECT f.id, f.state = 'running' AS running, f.followed,
		f.parked AND f.tree_parked IS NULL AND (f.limit_key IS NULL OR f.followed) AS parked_for_group FROM "coppice".jobs f WHERE f.id = (
			SELECT coalesce((SELECT "coppice".next_in_group('coppice', id) FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0
				AND h.state <> 'running' AND (root_id, id) < (h.root_id, h.id) AND id + 0 < h.id ORDER BY root_id, id LIMIT 1), h.id)
			FROM "coppice".jobs h WHERE h.group_key = j.group_key AND h.state <> 'waiting'
			ORDER BY CASE WHEN h.state = 'running' THEN 0 ELSE h.id END LIMIT 1) LIMIT 1) f ON true
WHERE CASE WHEN f.running IS NOT TRUE OR f.followed OR EXISTS (SELECT FROM "coppice".jobs l WHERE l.id = ANY (ARRAY[f.id]) FOR UPDATE SKIP LOCKED) THEN EXISTS (SELECT FROM "coppice".jobs l WHERE l.id = ANY (ARRAY[j.id]) FOR UPDATE SKIP LOCKED) END
LIMIT 1
