WITH RECURSIVE trees AS MATERIALIZED (
		SELECT root, count(*) AS size FROM unnest($2::bigint[]) AS u(root) GROUP BY root
	), died_again AS MATERIALIZED (
		SELECT root_id, count(*) AS jobs FROM "coppice".dead_jobs d WHERE d.bulk_id = $1::bigint GROUP BY root_id
	), watched AS MATERIALIZED (
		SELECT u.id, p.* FROM unnest($7::bigint[]) AS u(id) CROSS JOIN LATERAL (
			SELECT root_id, parent_id, round, state, NOT held AND (state IN ('ready', 'running') OR started_at >= $3::timestamptz) AS runnable,
				false AS failed FROM "coppice".jobs WHERE id = u.id
			UNION ALL SELECT root_id, parent_id, 0, state, false, true FROM "coppice".dead_jobs WHERE id = u.id
			UNION ALL SELECT root_id, parent_id, 0, state, false, state = 'cancelled' FROM "coppice".history WHERE id = u.id LIMIT 1) p
	), live AS MATERIALIZED (
		SELECT j.*, 1 AS weight FROM trees t CROSS JOIN LATERAL (
			SELECT id, root_id, parent_id, round, state FROM "coppice".jobs j WHERE j.judged AND j.bulk_id = $1::bigint AND j.root_id = t.root
				AND NOT (t.root = ANY ($6::bigint[]) AND (j.state = 'waiting' AND j.started_at IS NULL OR (j.held AND NOT j.hold_below AND (SELECT true FROM "coppice".bulk_holds h WHERE h.job_id = j.id LIMIT 1) IS TRUE))) OFFSET 0) j
		UNION ALL SELECT id, root_id, parent_id, round, state, cardinality($2::bigint[]) FROM watched WHERE runnable
	), proved AS (
		SELECT id, root_id FROM live WHERE round > 2 AND round >= 2 + coalesce(((SELECT $8::text::jsonb) ->> id::text)::integer, 1)
		UNION
		SELECT c.* FROM proved p CROSS JOIN LATERAL (
			SELECT id, root_id FROM "coppice".jobs WHERE root_id = p.root_id AND parent_id = p.id AND round > 0 OFFSET 0) c
	), awaited AS MATERIALIZED (
		SELECT root_id, sum(weight) AS jobs FROM live
		WHERE id NOT IN (SELECT id FROM proved) AND coalesce(parent_id, 0) NOT IN (SELECT id FROM proved)
			AND NOT (state = 'waiting' AND root_id IN (SELECT root_id FROM proved))
		GROUP BY root_id
	), restored_by_others AS MATERIALIZED (
		SELECT json_array_elements_text(detail -> 'ids')::bigint AS root FROM (SELECT min(root), max(root) FROM trees) t CROSS JOIN LATERAL (
			SELECT at, detail FROM "coppice".audit WHERE action = 'restore' AND root_id IS NULL
		AND int8range((detail #>> '{ids,0}')::bigint, (detail #>> '{ids,-1}')::bigint, '[]') && int8range(t.min, t.max, '[]') OFFSET 0) a
		WHERE CASE WHEN at >= $3::timestamptz THEN (detail ->> 'bulk') IS DISTINCT FROM $1::bigint::text END
	), judged AS MATERIALIZED (
		SELECT t.root, t.size, n.live, CASE WHEN t.root IN (SELECT root_id FROM watched WHERE failed UNION ALL TABLE restored_by_others) OR EXISTS (
				SELECT FROM "coppice".audit a WHERE a.root_id = t.root AND a.at >= $3::timestamptz AND (
					a.action IN ('delete', 'dismiss', 'complete', 'cancel', 'discard', 'deadline')
					OR a.action = 'purge' AND (SELECT CASE WHEN q.dead_retention IS NOT NULL THEN greatest(q.dead_retention, q.dead_floor) END FROM "coppice".queues q WHERE q.name = a.queue) < a.at - $3::timestamptz
					OR a.action = 'restore' AND (a.detail ->> 'bulk') IS DISTINCT FROM $1::bigint::text)) THEN t.size
			ELSE greatest(cardinality(array_positions($5::bigint[], t.root)), n.died + CASE
				WHEN t.size - n.live - n.died <= coalesce(cardinality(array_positions($4::bigint[], t.root)), 0) THEN 0
				ELSE (SELECT count(*) FROM "coppice".history h WHERE h.id = ANY (ARRAY[t.root]) AND h.bulk_id = $1::bigint AND h.state = 'cancelled')
					+ (SELECT count(*) FROM "coppice".history h WHERE h.root_id = ANY (ARRAY[t.root]) AND h.parent_id IS NOT NULL
						AND h.bulk_id = $1::bigint AND h.state = 'cancelled') END) END AS failed
		FROM trees t CROSS JOIN LATERAL (SELECT coalesce((SELECT jobs FROM awaited WHERE root_id = t.root), 0) AS live,
			coalesce((SELECT jobs FROM died_again WHERE root_id = t.root), 0) AS died OFFSET 0) n
	)
	SELECT coalesce(array_agg(root ORDER BY root) FILTER (WHERE i > failed + live), '{}'),
		coalesce(array_agg(root ORDER BY root) FILTER (WHERE i <= failed), '{}'), coalesce(min(root) FILTER (WHERE i > failed AND i <= failed + live), 0)
	FROM judged, generate_series(1, size) AS i
