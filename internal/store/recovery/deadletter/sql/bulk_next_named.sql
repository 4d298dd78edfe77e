SELECT d.* FROM "coppice".bulks b
	CROSS JOIN LATERAL unnest(b.ids[$2::integer + 1:$2::integer + $3::integer]) WITH ORDINALITY AS u(id, n)
	CROSS JOIN LATERAL (SELECT d.id, d.failed_at, d.root_id, d.claim_seq, CASE WHEN d.reason = 'by_hand' THEN 0 WHEN NOT (d.reason NOT IN ('by_hand', 'fail_fast') AND (d.reason <> 'never_sealed' OR NOT d.sealed)) THEN -1 ELSE d.restores END,
		d.round = 0 AND d.parent_id IS NULL AND NOT (d.effect IS NOT NULL), d.ctid FROM "coppice".dead_jobs d
		WHERE d.id = u.id AND d.failed_at < b.started_at AND d.bulk_id IS DISTINCT FROM b.id
			AND d.root_id <> ALL ($4::bigint[])
		UNION ALL SELECT 0, b.started_at, 0, 0, 0, false, '(0,0)' ORDER BY 1 DESC LIMIT 1) d
	WHERE b.id = $1::bigint ORDER BY u.n
