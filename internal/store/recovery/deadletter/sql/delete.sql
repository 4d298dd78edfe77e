WITH deleted AS (
			DELETE FROM "coppice".dead_jobs d USING (SELECT unnest($1::bigint[]) AS id) u WHERE d.id = ANY (ARRAY[u.id]) RETURNING d.*
		), deleted_errors AS (
			DELETE FROM "coppice".job_errors e USING (SELECT unnest($1::bigint[]) AS id) u WHERE e.job_id = u.id
		), deleted_logs AS (
			DELETE FROM "coppice".job_logs l USING (SELECT unnest($1::bigint[]) AS id) u WHERE l.job_id = ANY (ARRAY[u.id])
		), deleted_results AS (
			DELETE FROM "coppice".results WHERE parent_id = ANY ($1::bigint[])
		), kept_keys AS (
			INSERT INTO "coppice".results (parent_id, child_id, round, kind, child_key)
			SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key FROM deleted WHERE child_key IS NOT NULL
				AND (id IN (SELECT unnest($2::bigint[]))) IS TRUE
		), live_parents AS (
			UPDATE "coppice".jobs p SET dead = p.dead + m.dead, removed = p.removed - m.dead,
				stalled_at = CASE WHEN ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio) THEN NULL ELSE p.stalled_at END,
				state = CASE WHEN p.state <> 'waiting' OR NOT (p.sealed AND ((p.pending - m.n) = 0 AND p.closing IS NULL AND ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio))) THEN p.state
					WHEN p.run_at > now() THEN 'scheduled' ELSE 'ready' END
			FROM (SELECT id, 0 AS n, -removed AS dead FROM unnest($3::bigint[], $4::integer[]) AS u(id, removed)) m
			WHERE p.id = ANY (ARRAY[m.id])
		), dead_parents AS (
			UPDATE "coppice".dead_jobs p SET dead = p.dead - m.n, removed = p.removed + m.n
			FROM unnest($3::bigint[], $4::integer[]) AS m(id, n) WHERE p.id = ANY (ARRAY[m.id])
		), audited AS (
			INSERT INTO "coppice".audit (root_id, action, queue, actor, reason, detail)
			SELECT root_id, $5::text, queue, $6::text, $7::text, coalesce(
				CASE WHEN $5::text = 'purge' AND first <> d.root_id THEN (
					SELECT json_build_object('jobs', d.ids, 'root_queue', r.queue) FROM "coppice".jobs r WHERE r.id = d.root_id) END,
				json_build_object('jobs', ids))
			FROM (SELECT root_id, queue, min(id) AS first, json_agg(id ORDER BY id) AS ids FROM deleted GROUP BY root_id, queue) d
		)
		SELECT count(*) FROM deleted
