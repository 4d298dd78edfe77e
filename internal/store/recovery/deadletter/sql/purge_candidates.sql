SELECT d.since, d.id
	FROM (SELECT now() - (CASE WHEN q.dead_retention IS NOT NULL THEN greatest(q.dead_retention, q.dead_floor) END) AS before FROM "coppice".queues q WHERE q.name = $1::text AND q.dead_retention IS NOT NULL) r
	CROSS JOIN LATERAL (
		SELECT d.queue, coalesce(d.imported_at, d.failed_at) AS since FROM "coppice".dead_jobs d
		WHERE NOT d.kept AND (d.queue, coalesce(d.imported_at, d.failed_at), d.id) > ($1::text, $2::timestamptz, $3::bigint)
		ORDER BY d.queue, coalesce(d.imported_at, d.failed_at), d.id LIMIT 1) oldest
	CROSS JOIN LATERAL (
		SELECT d.queue, coalesce(d.imported_at, d.failed_at) AS since, d.id FROM "coppice".dead_jobs d
		WHERE NOT d.kept AND (d.queue, coalesce(d.imported_at, d.failed_at), d.id) > ($1::text, $2::timestamptz, $3::bigint)
			AND (d.queue <> $1::text OR coalesce(d.imported_at, d.failed_at) >= r.before OR d.pending = 0 AND NOT (d.effect IS NOT NULL) AND NOT (CASE WHEN (SELECT min(list) FROM "coppice".selected_trees) IS NOT NULL THEN (SELECT until FROM (SELECT sel.bulk_id, (CASE WHEN sel.bulk_id = 0 THEN sel.selected_at ELSE coalesce((SELECT coalesce(stepped_at, started_at) FROM "coppice".bulks WHERE id = sel.bulk_id AND finished_at IS NULL), (SELECT coalesce(stepped_at, started_at) FROM "coppice".rerun_bulks WHERE id = sel.bulk_id AND finished_at IS NULL)) END + interval '7 days') AS until FROM "coppice".selected_trees sel
		WHERE (SELECT min(list) FROM "coppice".selected_trees) IS NOT NULL AND sel.list = d.root_id / 128 AND d.root_id = ANY (sel.roots)
			AND sel.bulk_id IS DISTINCT FROM d.bulk_id AND (CASE WHEN sel.bulk_id = 0 THEN sel.selected_at ELSE coalesce((SELECT coalesce(stepped_at, started_at) FROM "coppice".bulks WHERE id = sel.bulk_id AND finished_at IS NULL), (SELECT coalesce(stepped_at, started_at) FROM "coppice".rerun_bulks WHERE id = sel.bulk_id AND finished_at IS NULL)) END + interval '7 days') > now() ORDER BY 2 DESC LIMIT 1) sparing) END IS NOT NULL)
				AND (d.dead = 0 OR NOT $4::boolean AND d.dead <= $5::integer AND d.dead = (SELECT count(*) FROM "coppice".dead_jobs c
					WHERE c.root_id = d.root_id AND c.parent_id = d.id AND (c.queue = $1::text AND coalesce(c.imported_at, c.failed_at) < r.before AND NOT c.kept) IS TRUE
						AND NOT (starts_with(c.effect, 'coppice.once') IS TRUE))))
		ORDER BY d.queue, coalesce(d.imported_at, d.failed_at), d.id LIMIT $5::integer) d
	WHERE oldest.queue = $1::text AND oldest.since < r.before AND d.queue = $1::text AND d.since < r.before
