WITH held AS MATERIALIZED (
	SELECT j.id, u.queue, j.group_key, j.limit_key, j.root_id, j.tree_limit
	FROM unnest($1::bigint[], $19::text[]) AS u(id, queue)
	CROSS JOIN LATERAL (SELECT * FROM "coppice".jobs j WHERE j.id = u.id LIMIT 1) j
), replaced AS (
	UPDATE "coppice".jobs j SET
		kind = n.kind,
		args = n.args::json,
		tags = n.tags::text[],
		meta = CASE WHEN j.parent_id IS NULL THEN CASE WHEN j.meta::text ~ 'coppice.schedule|coppice.scheduled_at|coppice.schedule_cause|coppice.schedule_zone' THEN ((SELECT jsonb_strip_nulls(jsonb_object_agg(k, j.meta -> k))
		FROM unnest('{coppice.schedule,coppice.scheduled_at,coppice.schedule_cause,coppice.schedule_zone}'::text[]) k
		WHERE k <> 'coppice.schedule_zone' OR n.meta::jsonb -> 'coppice.schedule' IS NULL) || coalesce(n.meta::jsonb, '{}'))::json ELSE n.meta::json END ELSE CASE WHEN j.sealed THEN CASE WHEN j.meta::text ~ 'coppice.schedule|coppice.scheduled_at|coppice.schedule_cause|coppice.schedule_zone|coppice.subject|coppice.origin|coppice.share|coppice.after' THEN ((SELECT jsonb_strip_nulls(jsonb_object_agg(k, j.meta -> k))
		FROM unnest('{coppice.schedule,coppice.scheduled_at,coppice.schedule_cause,coppice.schedule_zone,coppice.subject,coppice.origin,coppice.share,coppice.after}'::text[]) k
		WHERE k <> 'coppice.schedule_zone' OR n.meta::jsonb -> 'coppice.schedule' IS NULL) || coalesce(n.meta::jsonb, '{}'))::json ELSE n.meta::json END ELSE CASE WHEN j.meta::text ~ 'coppice.schedule|coppice.scheduled_at|coppice.schedule_cause|coppice.schedule_zone|coppice.subject|coppice.origin|coppice.share|coppice.after|coppice.on_missing' THEN ((SELECT jsonb_strip_nulls(jsonb_object_agg(k, j.meta -> k))
		FROM unnest('{coppice.schedule,coppice.scheduled_at,coppice.schedule_cause,coppice.schedule_zone,coppice.subject,coppice.origin,coppice.share,coppice.after,coppice.on_missing}'::text[]) k
		WHERE k <> 'coppice.schedule_zone' OR n.meta::jsonb -> 'coppice.schedule' IS NULL) || coalesce(n.meta::jsonb, '{}'))::json ELSE n.meta::json END END END,
		dedup_ms = n.dedup_ms,
		once_ms = n.once_ms,
		once_key = n.once_key,
		queue = n.queue,
		priority = n.priority,
		state = CASE WHEN j.state = 'waiting' THEN j.state WHEN coalesce(n.delay_ms, 0) > 0 OR n.due_at > now() THEN 'scheduled' ELSE 'ready' END,
		run_at = greatest(n.due_at, statement_timestamp() + n.delay_ms * interval '1 millisecond', now()),
		deadline_at = statement_timestamp() + n.deadline_ms * interval '1 millisecond',
		group_key = n.group_key,
		limit_key = CASE WHEN j.parent_id IS NULL THEN n.limit_key ELSE CASE WHEN j.tree_limit IS NULL THEN nullif(n.limit_key, ' ')
			ELSE coalesce(n.limit_key, ' ') END END,
		tree_limit = CASE WHEN j.parent_id IS NULL THEN n.tree_limit ELSE j.tree_limit END,
		tree_level = CASE WHEN j.parent_id IS NULL THEN n.tree_level ELSE j.tree_level END,
		max_attempts = n.max_attempts,
		timeout_ms = n.timeout_ms,
		max_age_ms = n.max_age_ms,
		backoff_base_ms = n.backoff_base_ms,
		backoff_cap_ms = n.backoff_cap_ms,
		backoff_factor = n.backoff_factor,
		backoff_jitter = n.backoff_jitter,
		on_dead = n.on_dead,
		on_lost = n.on_lost,
		tolerate_count = n.tolerate_count,
		tolerate_ratio = n.tolerate_ratio,
		skip_on_timeout = nullif(n.skip_on_timeout, false),
		keep_ms = n.keep_ms,
		claim_seq = j.claim_seq + 1, attempt = 0, lost = 0, snoozes = 0, restores = 0, age_from = statement_timestamp(), parked = false,
		progress = NULL, checkpoint = NULL, steps = NULL, circuit = NULL
	FROM (SELECT unnest($1::bigint[]) AS id,
		unnest($2::bigint[]) AS root_id,
		unnest($3::bigint[]) AS parent_id,
		unnest($4::integer[]) AS parent_round,
		unnest($5::text[]) AS child_key,
		unnest($6::integer[]) AS pending,
		unnest($7::integer[]) AS round,
		unnest($8::boolean[]) AS held,
		unnest($9::bigint[]) AS seal_ms,
		unnest($10::text[]) AS blocked_on,
		unnest($11::text[]) AS kind,
		unnest($12::text[]) AS args,
		unnest($13::text[]) AS tags,
		unnest($14::text[]) AS meta,
		unnest($15::text[]) AS dedup_key,
		unnest($16::bigint[]) AS dedup_ms,
		unnest($17::bigint[]) AS once_ms,
		unnest($18::text[]) AS once_key,
		unnest($19::text[]) AS queue,
		unnest($20::integer[]) AS priority,
		unnest($21::timestamptz[]) AS due_at,
		unnest($22::bigint[]) AS delay_ms,
		unnest($23::bigint[]) AS deadline_ms,
		unnest($24::text[]) AS group_key,
		unnest($25::text[]) AS limit_key,
		unnest($26::integer[]) AS tree_limit,
		unnest($27::integer[]) AS tree_level,
		unnest($28::integer[]) AS max_attempts,
		unnest($29::bigint[]) AS timeout_ms,
		unnest($30::bigint[]) AS max_age_ms,
		unnest($31::bigint[]) AS backoff_base_ms,
		unnest($32::bigint[]) AS backoff_cap_ms,
		unnest($33::real[]) AS backoff_factor,
		unnest($34::real[]) AS backoff_jitter,
		unnest($35::text[]) AS on_dead,
		unnest($36::text[]) AS on_lost,
		unnest($37::integer[]) AS tolerate_count,
		unnest($38::real[]) AS tolerate_ratio,
		unnest($39::boolean[]) AS skip_on_timeout,
		unnest($40::bigint[]) AS keep_ms) AS n
	WHERE j.id = ANY (ARRAY[n.id])
	RETURNING j.id
), unpark AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM held WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
)
SELECT id FROM replaced
