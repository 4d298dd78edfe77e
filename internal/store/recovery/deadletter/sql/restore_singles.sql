WITH deleted AS (
	DELETE FROM "coppice".dead_jobs d USING (SELECT unnest($1::bigint[]) AS id, unnest($2::bigint[]) AS seq, unnest($3::tid[]) AS tid) u
	WHERE d.ctid = u.tid AND d.id + 0 = u.id AND d.claim_seq = u.seq
	RETURNING d.ctid AS tid, d.id, d.queue, d.dropped_key, d.once_key, d.created_at, d.deadline_at,
		CASE WHEN (strpos(meta::text, 'coppice.schedule') > 0 OR strpos(meta::text, '"coppice.on_failure":') > 0 OR strpos(meta::text, '"coppice.failed_tree":') > 0
		OR strpos(meta::text, '"coppice.rerun_of":') > 0) THEN d.id END AS apart
), saved_deadlines AS (
	INSERT INTO "coppice".lifted_deadlines (job_id, deadline)
	SELECT id, deadline_at - created_at FROM deleted WHERE isfinite(deadline_at) ON CONFLICT DO NOTHING
), kept_completions AS (
	UPDATE "coppice".once_work SET due_at = greatest(due_at, now() + interval '30 days') WHERE ctid = ANY (ARRAY(
		SELECT w.ctid FROM (SELECT once_key FROM deleted WHERE once_key IS NOT NULL) k CROSS JOIN LATERAL (SELECT ctid FROM "coppice".once_work
			WHERE (name, schedule, period) = (k.once_key, '', '') AND (done_by IS NOT NULL AND begun_by IS NULL) IS TRUE FOR UPDATE SKIP LOCKED) w))
), restored AS (
	INSERT INTO "coppice".jobs (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, dropped_key, dedup_ms, judged, state)
	SELECT p.id, p.root_id, p.parent_id, p.claim_seq + 1, CASE WHEN $4::bigint > 0 THEN statement_timestamp() + $4::bigint * interval '1 microsecond' ELSE now() END, p.created_at, NULL, statement_timestamp(), NULL, NULL, p.seal_by, p.timeout_ms, p.max_age_ms, p.backoff_base_ms, p.backoff_cap_ms, p.keep_ms, $5::bigint, p.pending, p.completed, p.dead, p.cancelled, p.removed, 0, p.max_attempts, 0, 0, p.round, p.parent_round, p.restores + (p.reason NOT IN ('by_hand', 'fail_fast') AND (p.reason <> 'never_sealed' OR NOT p.sealed))::integer, p.tolerate_count, p.tolerate_ratio, p.backoff_factor, p.backoff_jitter, p.progress, coalesce($6::smallint, p.priority), p.sealed, p.blocked_on, false, false, p.queue, p.kind, p.on_dead, p.on_lost, NULL, NULL, NULL, p.child_key, p.group_key, p.limit_key, NULL, p.tags, p.meta, p.once_ms, p.once_key, p.once_decided_at, p.once_repeat_at, p.skip_on_timeout, p.fanned_out_in_tx, p.more_pages, p.page_ratio, p.tree_limit, p.tree_level, p.checkpoint, p.round_checkpoint, p.steps, p.args, CASE WHEN p.dedup_ms > 0 AND p.once_ms IS NULL THEN p.dropped_key END,
	CASE WHEN p.dropped_key IS NOT NULL AND p.once_ms IS NULL THEN p.dedup_ms END, $7::boolean, CASE WHEN $4::bigint > 0 THEN 'scheduled' ELSE 'ready' END
	FROM "coppice".dead_jobs p WHERE p.ctid = ANY (ARRAY(SELECT tid FROM deleted))
	RETURNING queue
), audited AS (
	INSERT INTO "coppice".audit (root_id, job_id, action, queue, actor, reason, detail)
	SELECT id, NULL, 'drop_keys', queue, $8::text, $9::text,
		json_build_object('keys', json_build_array(json_build_object('job', id, 'key', dropped_key)))
	FROM deleted WHERE dropped_key IS NOT NULL
	UNION ALL
	SELECT only_id, only_id, 'restore', queue, $8::text, $9::text, concat('{"jobs":', cardinality(ids),
		CASE WHEN keyed THEN ',"keys":' || cardinality(ids) END, CASE WHEN only_id IS NULL THEN ',"ids":' || to_json(ids) END, $10::text)::json
	FROM (SELECT queue, dropped_key IS NOT NULL AS keyed, array_agg(id ORDER BY id) AS all_ids FROM deleted GROUP BY queue, keyed, apart) alike
	CROSS JOIN LATERAL generate_series(1, cardinality(all_ids), 1000) AS first
	CROSS JOIN LATERAL (SELECT all_ids[first : first + 1000 - 1] AS ids OFFSET 0) part
	CROSS JOIN LATERAL (SELECT CASE WHEN cardinality(ids) = 1 THEN ids[1] END AS only_id) one
)
SELECT queue, count(*), (SELECT count(dropped_key) FROM deleted) FROM restored GROUP BY queue
