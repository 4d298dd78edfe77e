WITH released AS (
			UPDATE "coppice".jobs j SET held = false, hold_below = false, parked = false,
		age_from = CASE WHEN kind = 'coppice.signal' THEN statement_timestamp() ELSE age_from END,
		seal_by = CASE WHEN sealed OR seal_by IS NULL THEN seal_by WHEN kind = 'coppice.signal' THEN statement_timestamp() + CASE WHEN seal_by IS NOT NULL THEN greatest(seal_by - greatest(created_at, age_from, started_at), interval '1 minute') END
			ELSE greatest(seal_by, now() + least(CASE WHEN seal_by IS NOT NULL THEN greatest(seal_by - greatest(created_at, age_from, started_at), interval '1 minute') END, interval '1 day')) END
			FROM unnest($1::bigint[]) AS u(id) WHERE j.id = ANY (ARRAY[u.id])
			RETURNING j.id, j.root_id, j.state, j.queue, j.group_key, j.limit_key, j.tree_limit
		), unpark_requests AS (
			INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
			SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM released WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
		), audited AS (
			INSERT INTO "coppice".audit (root_id, job_id, action, queue, actor, reason, detail)
			SELECT root_id, id, 'release', queue, $3::text, $4::text, json_build_object('scope', 'branch')
			FROM released WHERE (id IN (SELECT unnest($2::bigint[]))) IS TRUE
		)
		SELECT DISTINCT queue FROM released WHERE state IN ('ready', 'scheduled')
