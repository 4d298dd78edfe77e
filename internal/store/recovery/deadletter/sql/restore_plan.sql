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
), planned AS MATERIALIZED (
	SELECT p.id, p.root_id, p.dropped_key, p.effect, p.removed, p.parent_round, b.inherited_hold AS held, CASE WHEN p.cancelled + p.removed > 0 THEN coalesce(nullif(coalesce(CASE WHEN strpos(p.meta::text, 'coppice.missing') > 0 THEN p.meta ->> 'coppice.missing' END, '') COLLATE "C", ''),
		CASE WHEN p.cancelled > 0 AND (p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"') IS TRUE THEN 'a child that it requires was cancelled' END) END AS missing,
		p.once_ms, p.parent_id, p.queue, (blocked_on IS NOT NULL) AS blocked, (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0 AS blocked_leaf, CASE WHEN p.max_attempts = 1 AND (p.reason = 'lost' OR (p.reason IN ('fail_fast', 'by_hand') AND p.attempt > 0 AND p.started_at IS NOT NULL)) THEN (starts_with(p.queue, 'coppice.run-') OR starts_with(coalesce((SELECT kind FROM "coppice".jobs WHERE id = p.root_id),
		(SELECT kind FROM "coppice".dead_jobs WHERE id = p.root_id), (SELECT kind FROM "coppice".history WHERE id = p.root_id LIMIT 1), ''), 'pipeline:')) ELSE false END AS lost,
		p.reason = 'rejected' AND p.skip_on_timeout AND p.parent_id IS NOT NULL AS lapses,
		p.round = 0 OR (p.sealed AND (p.pending - m.n) = coalesce(((SELECT $9::text::jsonb) ->> p.id::text)::integer, 0)
			AND ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio) AND p.id NOT IN (SELECT unnest($10::bigint[]))) AS open,
		CASE WHEN $11::boolean AND (SELECT true FROM "coppice".jobs g
			WHERE g.group_key = p.group_key AND g.state <> 'waiting' AND CASE WHEN g.state = 'running' THEN 0 ELSE g.id END > p.id
			UNION ALL SELECT true FROM "coppice".jobs WHERE group_key = p.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0 AND id + 0 > p.id LIMIT 1)
				THEN p.group_key END AS blocked_group
	FROM subtree b
	CROSS JOIN LATERAL (SELECT * FROM "coppice".dead_jobs d WHERE d.ctid = b.tid OFFSET 0) p
	CROSS JOIN LATERAL (SELECT -b.regained AS n, -b.regained AS dead) m
	WHERE b.id NOT IN (SELECT unnest($12::bigint[]))
)
SELECT 'totals', 0::bigint, count(*), count(*) FILTER (WHERE NOT open), count(dropped_key), count(effect), '' FROM planned
UNION ALL (SELECT 'sample', id, 0, 0, 0, 0, '' FROM planned ORDER BY id LIMIT 10)
UNION ALL (SELECT 'interrupted', id, 0, 0, 0, 0, effect FROM planned WHERE effect IS NOT NULL ORDER BY id LIMIT 10)
UNION ALL SELECT 'lost', id, 0, 0, 0, 0, '' FROM planned WHERE lost
UNION ALL SELECT 'lapsing', id, 0, 0, 0, 0, '' FROM planned WHERE lapses
UNION ALL SELECT 'incomplete', 0, count(*), 0, 0, 0, '' FROM planned WHERE removed > 0 AND missing IS NULL
UNION ALL SELECT 'once', 0, count(once_ms), 0, 0, 0, '' FROM planned
UNION ALL SELECT 'local', 0, count(*), 0, 0, 0, '' FROM planned WHERE starts_with(queue, 'coppice.run-')
UNION ALL SELECT 'later_rounds', 0, 0, 0, 0, 0, r.* FROM (SELECT json_build_object('tree', c.root_id, 'finalizer', c.parent_id, 'first', c.round + 1, 'last', f.round,
		'rerun_from', CASE WHEN count(*) OVER (PARTITION BY c.root_id) > 1 THEN c.root_id WHEN f.has_checkpoint THEN c.parent_id ELSE c.id END)::text
	FROM (SELECT root_id, parent_id, min(id) AS id, min(greatest(parent_round, 1)) AS round FROM planned WHERE parent_id IS NOT NULL GROUP BY 1, 2) c
	CROSS JOIN LATERAL (
		SELECT round, round_checkpoint IS NOT NULL AS has_checkpoint, more_pages FROM "coppice".jobs WHERE id = c.parent_id
		UNION ALL SELECT round, round_checkpoint IS NOT NULL, more_pages FROM "coppice".dead_jobs WHERE id = c.parent_id
		UNION ALL SELECT round, round_checkpoint IS NOT NULL, more_pages FROM "coppice".history
			WHERE id = c.parent_id AND c.parent_id IN (SELECT unnest($13::bigint[]))
		LIMIT 1) f
	WHERE f.round > c.round AND f.more_pages IS NULL) r
UNION ALL SELECT 'large', root_id, count(*), 0, 0, 0, '' FROM planned WHERE $14::boolean
	GROUP BY root_id HAVING count(*) > 20
UNION ALL SELECT 'held', root_id, count(*), 0, 0, 0, '' FROM planned WHERE held GROUP BY root_id
UNION ALL SELECT DISTINCT 'blocked_group', 0, 0, 0, 0, 0, blocked_group FROM planned WHERE (open OR blocked_leaf) AND blocked_group IS NOT NULL
UNION ALL SELECT 'cancelled', id, 0, 0, 0, 0, '' FROM (SELECT root_id, id FROM planned WHERE missing IS NOT NULL
		UNION SELECT g.root_id, d.job FROM (
			SELECT root_id, parent_id, array_agg(id) FILTER (WHERE key IS NULL) AS ids,
				array_agg(key) FILTER (WHERE key IS NOT NULL) AS keys, array_agg(kind) FILTER (WHERE key IS NOT NULL) AS kinds
			FROM (SELECT root_id, parent_id, id, NULL::text AS key, NULL::text AS kind FROM planned WHERE blocked
				UNION ALL SELECT s.* FROM unnest($12::bigint[]) AS u(id) CROSS JOIN LATERAL (
					SELECT root_id, parent_id, id, child_key, kind FROM "coppice".dead_jobs WHERE id = u.id OFFSET 0) s WHERE child_key IS NOT NULL
			) c GROUP BY 1, 2 HAVING bool_or(key IS NULL)
		) g CROSS JOIN LATERAL (SELECT job FROM "coppice".unmet_dependents('coppice', g.parent_id, g.keys, g.kinds, g.ids)
			EXCEPT SELECT job FROM "coppice".unmet_dependents('coppice', g.parent_id, g.keys, g.kinds, NULL) WHERE g.keys IS NOT NULL) d) c
