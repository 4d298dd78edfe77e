WITH p AS (
			DELETE FROM "coppice".history h USING unnest($1::bigint[], $5::boolean[]) AS u(id, held)
			WHERE h.id = ANY (ARRAY[u.id]) AND h.state = 'completed' RETURNING h.*, u.held AS inherited_hold,
				(SELECT count(*)::integer FROM "coppice".dead_jobs c WHERE c.root_id = h.root_id AND c.parent_id = h.id) AS dead_now
		), saved_deadlines AS (
	INSERT INTO "coppice".lifted_deadlines (job_id, deadline)
	SELECT id, deadline_at - created_at FROM p WHERE isfinite(deadline_at) ON CONFLICT DO NOTHING
), inserted AS (
			INSERT INTO "coppice".jobs (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, judged, state)
			SELECT p.id, p.root_id, p.parent_id, p.claim_seq + 1, now(), p.created_at, NULL, statement_timestamp(), NULL, NULL, p.seal_by, p.timeout_ms, p.max_age_ms, p.backoff_base_ms, p.backoff_cap_ms, p.keep_ms, $4::bigint, p.pending, p.completed, p.dead_now, p.cancelled, p.removed + p.dead - p.dead_now, 0, p.max_attempts, 0, 0, p.round, p.parent_round, p.restores, p.tolerate_count, p.tolerate_ratio, p.backoff_factor, p.backoff_jitter, p.progress, p.priority, p.sealed, p.blocked_on, p.inherited_hold, p.inherited_hold, p.queue, p.kind, p.on_dead, p.on_lost, NULL, NULL, NULL, p.child_key, p.group_key, p.limit_key, p.effect, p.tags, p.meta, p.once_ms, p.once_key, p.once_decided_at, p.once_repeat_at, p.skip_on_timeout, p.fanned_out_in_tx, p.more_pages, p.page_ratio, p.tree_limit, p.tree_level, p.round_checkpoint, p.round_checkpoint, p.steps, p.args, $6::boolean, 'waiting' FROM p
		), audited AS (
			INSERT INTO "coppice".audit (root_id, job_id, action, queue, actor, reason, detail)
			SELECT root_id, id, 'reopen', queue, $2::text, $3::text,
				json_build_object('finished_at', finished_at, 'key', dedup_key, 'result', result) FROM p
		)
		SELECT id, root_id, dead_now, dedup_key IS NOT NULL, queue FROM p
