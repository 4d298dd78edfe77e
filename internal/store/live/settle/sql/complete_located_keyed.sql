WITH removed AS (
	DELETE FROM "coppice".jobs j
	WHERE j.ctid = ANY (ARRAY(
		SELECT j.ctid FROM "coppice".jobs j
		WHERE j.ctid = ANY ($4::tid[]) AND j.worker_id + 0 = $3::bigint
			AND j.id + 0 = ($1::bigint[])[width_bucket(j.id, $1::bigint[])] AND j.claim_seq = ($2::bigint[])[width_bucket(j.id, $1::bigint[])]
		FOR UPDATE SKIP LOCKED))
	RETURNING j.ctid AS place, j.id, j.claim_seq, j.awaited, j.followed, j.limit_key, j.group_key, j.tree_limit, j.root_id, j.queue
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
	FROM (SELECT j.*, ($5::boolean[])[width_bucket(j.id, $1::bigint[])] AS keep, 'completed'::text AS final_state,
		CASE WHEN $6::bytea IS NOT NULL THEN nullif(convert_from(
			substr($6::bytea, ($7::integer[])[width_bucket(j.id, $1::bigint[])], ($8::integer[])[width_bucket(j.id, $1::bigint[])]),
			pg_client_encoding()), '')::json END AS new_result,
		NULL::text AS note
		FROM "coppice".jobs j WHERE j.ctid = ANY (ARRAY(SELECT place FROM removed))) ended WHERE keep
), unpark_requests AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM removed WHERE followed OR limit_key IS NOT NULL GROUP BY queue
)
SELECT array_agg(id), array_agg(claim_seq), array_agg(id) FILTER (WHERE awaited),
	NULL::text[], NULL::bigint[], NULL::text[], NULL::smallint[], NULL::timestamptz[], NULL::bigint[] FROM removed
