WITH RECURSIVE picked AS (
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, s.with_descendants,
		CASE WHEN s.with_descendants THEN d.dead ELSE s.regained END AS regained, s.inherited_hold
	FROM (SELECT unnest($1::bigint[]), unnest($2::boolean[]), unnest($3::integer[]),
		unnest($4::boolean[])) AS s(id, with_descendants, regained, inherited_hold)
	CROSS JOIN LATERAL (SELECT ctid AS tid, id, root_id, parent_id, round, dead FROM "coppice".dead_jobs d WHERE d.id = s.id OFFSET 0) d
	UNION ALL
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, true, d.dead, l.inherited_hold
	FROM unnest($5::bigint[], $6::bigint[], $7::boolean[]) AS l(id, root, inherited_hold)
	CROSS JOIN LATERAL (SELECT ctid AS tid, id, root_id, parent_id, round, dead FROM "coppice".dead_jobs d WHERE d.root_id = l.root AND d.parent_id = l.id OFFSET 0) d
	UNION ALL
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, false, d.dead, false
	FROM unnest($8::bigint[]) AS t(root)
	CROSS JOIN LATERAL (SELECT ctid AS tid, id, root_id, parent_id, round, dead FROM "coppice".dead_jobs d WHERE d.root_id = t.root OFFSET 0) d
), subtree AS (
	SELECT * FROM picked
	UNION ALL
	SELECT c.tid, c.id, c.root_id, c.parent_id, c.round, true, c.dead, b.inherited_hold
	FROM subtree b
	CROSS JOIN LATERAL (SELECT ctid AS tid, id, root_id, parent_id, round, dead FROM "coppice".dead_jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id OFFSET 0) c
	WHERE b.with_descendants AND b.round > 0
)
SELECT b.id, d.effect = 'coppice.once' FROM subtree b
CROSS JOIN LATERAL (SELECT d.effect FROM "coppice".dead_jobs d WHERE d.id = b.id OFFSET 0) d
WHERE d.effect <> $9::text
	AND (SELECT true FROM unnest($10::bigint[]) AS u(root)
		WHERE (SELECT true FROM "coppice".dead_jobs d WHERE d.root_id = u.root AND d.effect IS NOT NULL LIMIT 1) LIMIT 1)
