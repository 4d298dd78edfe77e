WITH b AS (
	SELECT unnest($1::bigint[]) AS id, unnest($2::bigint[]) AS seq, unnest($4::boolean[]) AS cancels,
		unnest($5::text[]) AS new_result, unnest($6::text[]) AS note, unnest($7::boolean[]) AS keep
), removed AS (
	DELETE FROM "coppice".jobs j USING b
	WHERE j.id = ANY (ARRAY[b.id]) AND j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint AND (NOT b.cancels OR j.closing IS NULL)
	RETURNING b.keep, CASE WHEN b.cancels THEN 'cancelled' ELSE 'completed' END AS final_state,
		b.new_result::json AS new_result, b.note, j.id, j.claim_seq, j.awaited, j.parent_id, j.round, j.followed, j.limit_key, j.tree_limit, j.root_id, j.closing, j.closing_why, j.parent_round, j.child_key, j.kind, j.worker_id, j.dedup_key, j.run_at, j.created_at, j.started_at, j.age_from, j.stalled_at, j.deadline_at, j.seal_by, j.timeout_ms, j.max_age_ms, j.backoff_base_ms, j.backoff_cap_ms, j.keep_ms, j.bulk_id, j.pending, j.completed, j.dead, j.cancelled, j.removed, j.attempt, j.max_attempts, j.lost, j.snoozes, j.restores, j.tolerate_count, j.tolerate_ratio, j.backoff_factor, j.backoff_jitter, j.progress, j.priority, j.sealed, j.blocked_on, j.held, j.hold_below, j.queue, j.on_dead, j.on_lost, j.closing_by, j.group_key, j.effect, j.tags, j.meta, j.once_ms, j.once_key, j.once_decided_at, j.once_repeat_at, j.skip_on_timeout, j.fanned_out_in_tx, j.more_pages, j.page_ratio, j.tree_level, j.checkpoint, j.round_checkpoint, j.steps, j.args
), archived AS (
	INSERT INTO "coppice".history (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, app_version, state, dedup_key, error, result, skipped)
	SELECT id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, nullif(effect, 'coppice.once'), tags,
	CASE WHEN strpos(meta::text, '"coppice.early.') > 0 THEN regexp_replace(meta::text, E'(?<=[{,])("coppice[.]early[.](?:[^"\\\\]|\\\\.)*"):"(?:[^"\\\\]|\\\\.)*",', '', 'g')::json ELSE meta END,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id,
		(SELECT vw.app_version FROM "coppice".workers vw WHERE vw.id = $3::bigint), final_state, dedup_key, note, new_result,
		final_state = 'completed' AND note IS NOT NULL
	FROM removed WHERE keep
), unpark_requests AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM removed WHERE followed OR limit_key IS NOT NULL GROUP BY queue
)
SELECT array_agg(id), array_agg(claim_seq), array_agg(id) FILTER (WHERE awaited),
	NULL::text[], NULL::bigint[], NULL::text[], NULL::smallint[], NULL::timestamptz[], NULL::bigint[] FROM removed
