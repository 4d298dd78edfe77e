SELECT u.n::integer, coalesce(d.id, l.id, e.child_id), d.id IS NOT NULL
FROM unnest($1::bigint[], $2::text[]) WITH ORDINALITY AS u(parent, key, n)
LEFT JOIN LATERAL (SELECT c.id FROM "coppice".jobs c
	WHERE $3::boolean AND c.parent_id = u.parent AND c.child_key BETWEEN u.key AND u.key ORDER BY c.child_key LIMIT 1) l ON true
LEFT JOIN LATERAL (SELECT c.child_id FROM "coppice".results c
	WHERE c.parent_id = u.parent AND c.child_key BETWEEN u.key AND u.key ORDER BY c.child_key LIMIT 1) e ON true
LEFT JOIN LATERAL (SELECT c.id FROM "coppice".dead_jobs c
	WHERE c.parent_id = u.parent AND c.child_key BETWEEN u.key AND u.key ORDER BY c.child_key LIMIT 1) d ON true
WHERE l.id IS NOT NULL OR e.child_id IS NOT NULL OR d.id IS NOT NULL
