SELECT d.id, d.root_id, coalesce(d.parent_id, 0), d.pending, d.dead, CASE WHEN kept THEN 'kept' ELSE 'dead' END,
		$2::text IS NULL OR (d.queue = $2::text AND NOT (starts_with(d.effect, 'coppice.once') IS TRUE) AND d.failed_at < now() - (
			SELECT CASE WHEN q.dead_retention IS NOT NULL THEN greatest(coalesce(q.archive_after, q.dead_retention), q.dead_floor) END FROM "coppice".queues q WHERE q.name = $2::text))
	FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT * FROM "coppice".dead_jobs d WHERE d.id = u.id FOR UPDATE) AS d
