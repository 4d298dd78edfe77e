WITH allocated AS MATERIALIZED (
		SELECT array(SELECT nextval('"coppice".job_ids'::regclass) FROM generate_series(1, $36::integer)) AS ids,
			CASE WHEN $37::text <> '' THEN set_config('lock_timeout', $37::text, true) END
	), inserted AS (
	INSERT INTO "coppice".jobs (id, parent_id, root_id, state, run_at, pending, round, kind, args, queue, priority,
		max_attempts, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter,
		dedup_key, child_key, tags, meta, keep_ms, on_dead, on_lost, parent_round,
		tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, held, hold_below, tree_limit, tree_level)
	SELECT d.ids[n.id], d.ids[n.parent], d.ids[n.root],
		CASE WHEN n.children > 0 OR n.seal_ms IS NOT NULL THEN 'waiting'
			WHEN coalesce(n.delay_ms, 0) > 0 OR n.due_at > now() THEN 'scheduled' ELSE 'ready' END,
		greatest(n.due_at, statement_timestamp() + n.delay_ms * interval '1 millisecond', now()),
		n.children, CASE WHEN n.finalizes THEN 1 ELSE 0 END, n.kind, n.args::json, n.queue, n.priority,
		n.max_attempts, n.timeout_ms, n.max_age_ms, n.backoff_base_ms, n.backoff_cap_ms, n.backoff_factor,
		n.backoff_jitter, n.dedup_key, n.child_key, n.tags::text[], n.meta::json, n.keep_ms, n.on_dead, n.on_lost,
		n.parent_round, n.tolerate_count, n.tolerate_ratio, n.group_key, n.limit_key,
		statement_timestamp() + n.deadline_ms * interval '1 millisecond', statement_timestamp() + n.seal_ms * interval '1 millisecond',
		n.seal_ms IS NULL, $33::boolean, $33::boolean, n.tree_limit, n.tree_level
	FROM allocated d CROSS JOIN (SELECT unnest($1::integer[]) AS children, unnest($2::boolean[]) AS finalizes, unnest($3::text[]) AS kind,
		unnest($4::text[]) AS args, unnest($5::text[]) AS queue, unnest($6::integer[]) AS priority, unnest($7::bigint[]) AS delay_ms,
		unnest($8::timestamptz[]) AS due_at, unnest($9::integer[]) AS max_attempts, unnest($10::bigint[]) AS timeout_ms,
		unnest($11::bigint[]) AS max_age_ms, unnest($12::bigint[]) AS backoff_base_ms, unnest($13::bigint[]) AS backoff_cap_ms,
		unnest($14::real[]) AS backoff_factor, unnest($15::real[]) AS backoff_jitter, unnest($16::text[]) AS dedup_key,
		unnest($17::text[]) AS child_key, unnest($18::text[]) AS tags, unnest($19::text[]) AS meta, unnest($20::bigint[]) AS keep_ms,
		unnest($21::text[]) AS on_dead, unnest($22::text[]) AS on_lost, unnest($23::bigint[]) AS id, unnest($24::bigint[]) AS parent,
		unnest($25::bigint[]) AS root, unnest($26::integer[]) AS parent_round, unnest($27::integer[]) AS tolerate_count,
		unnest($28::real[]) AS tolerate_ratio, unnest($29::text[]) AS group_key, unnest($30::text[]) AS limit_key,
		unnest($31::bigint[]) AS deadline_ms, unnest($32::bigint[]) AS seal_ms,
		unnest($34::integer[]) AS tree_limit, unnest($35::integer[]) AS tree_level) AS n ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING RETURNING id)
	SELECT d.ids, array(SELECT id FROM inserted) FROM allocated d, (SELECT set_config('tcp_keepalives_idle', '30', true), set_config('tcp_keepalives_interval', '5', true),
	set_config('tcp_user_timeout', CASE WHEN version() LIKE '%linux%' THEN '60000' ELSE '0' END, true)) AS settings
