WITH removed AS (
	DELETE FROM "coppice".jobs j
	WHERE j.ctid = ANY (ARRAY(
		SELECT j.ctid FROM "coppice".jobs j
		WHERE j.ctid = ANY ($4::tid[]) AND j.worker_id + 0 = $3::bigint
			AND j.id + 0 = ($1::bigint[])[width_bucket(j.id, $1::bigint[])] AND j.claim_seq = ($2::bigint[])[width_bucket(j.id, $1::bigint[])]
		FOR UPDATE SKIP LOCKED))
	RETURNING ($5::boolean[])[width_bucket(j.id, $1::bigint[])] AS keep, 'completed'::text AS final_state,
		CASE WHEN $6::bytea IS NOT NULL THEN nullif(convert_from(
			substr($6::bytea, ($7::integer[])[width_bucket(j.id, $1::bigint[])], ($8::integer[])[width_bucket(j.id, $1::bigint[])]),
			pg_client_encoding()), '')::json END AS new_result,
		NULL::text AS note, j.id, j.claim_seq, j.awaited, j.parent_id, j.round, j.followed, j.limit_key, j.tree_limit, j.root_id, j.closing, j.closing_why, j.parent_round, j.child_key, j.kind, j.worker_id, j.dedup_key, j.run_at, j.created_at, j.started_at, j.age_from, j.stalled_at, j.deadline_at, j.seal_by, j.timeout_ms, j.max_age_ms, j.backoff_base_ms, j.backoff_cap_ms, j.keep_ms, j.bulk_id, j.pending, j.completed, j.dead, j.cancelled, j.removed, j.attempt, j.max_attempts, j.lost, j.snoozes, j.restores, j.tolerate_count, j.tolerate_ratio, j.backoff_factor, j.backoff_jitter, j.progress, j.priority, j.sealed, j.blocked_on, j.held, j.hold_below, j.queue, j.on_dead, j.on_lost, j.closing_by, j.group_key, j.effect, j.tags, j.meta, j.once_ms, j.once_key, j.once_decided_at, j.once_repeat_at, j.skip_on_timeout, j.fanned_out_in_tx, j.more_pages, j.page_ratio, j.tree_level, j.checkpoint, j.round_checkpoint, j.steps, j.args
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
), stored_results AS (
	INSERT INTO "coppice".results (parent_id, child_id, round, kind, child_key, value, outcome)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key, new_result,
		CASE WHEN child_key IS NULL THEN NULL WHEN note IS NOT NULL AND final_state = 'completed' THEN 'skipped' ELSE final_state END
	FROM removed WHERE parent_id IS NOT NULL AND (new_result IS NOT NULL OR child_key IS NOT NULL)
), deleted_results AS (
	DELETE FROM "coppice".results r USING removed g WHERE g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
), unpark_requests AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM removed WHERE followed OR limit_key IS NOT NULL GROUP BY queue
), 
changes AS (
	SELECT parent_id, count(*)::integer AS n, 0 AS dead FROM removed WHERE parent_id IS NOT NULL GROUP BY parent_id
), live_parents AS (
	UPDATE "coppice".jobs p
	SET pending = p.pending - m.n, completed = p.completed + m.n,
		state = CASE
			WHEN p.state <> 'waiting' OR NOT (p.sealed AND ((p.pending - m.n) = 0 AND p.closing IS NULL AND ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio))) THEN p.state
			WHEN p.run_at > now() THEN 'scheduled'
			ELSE 'ready' END
	FROM changes m
	WHERE p.id = ANY (ARRAY[m.parent_id])
	RETURNING CASE WHEN p.state IN ('ready', 'scheduled') THEN p.queue END AS queue,
		p.priority, p.run_at, CASE WHEN p.state = 'ready' THEN p.id END AS ready,
		CASE WHEN p.closing IS NOT NULL AND p.pending = 0 OR p.closing IS NULL AND p.closing_why IS NOT NULL
			OR (p.on_dead = 'fail_last' AND p.dead > 0 AND p.closing IS NULL) THEN p.root_id END AS closing
), dead_parents AS (
	UPDATE "coppice".dead_jobs p SET pending = p.pending - m.n, completed = p.completed + m.n
	FROM (SELECT * FROM changes c WHERE EXISTS (SELECT FROM "coppice".dead_jobs WHERE id = c.parent_id OFFSET 0) OFFSET 0) m
	WHERE p.id = ANY (ARRAY[m.parent_id]) AND (SELECT count(*) FROM live_parents) < (SELECT count(*) FROM changes)
)
SELECT * FROM (SELECT array_agg(id), array_agg(claim_seq), array_agg(id) FILTER (WHERE awaited) FROM removed) AS ended, (
	SELECT array_agg(DISTINCT queue) FILTER (WHERE queue IS NOT NULL) || (SELECT array_agg(DISTINCT d.queue) FROM removed g CROSS JOIN LATERAL (
			SELECT queue FROM "coppice".jobs WHERE coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = g.child_key
				AND (blocked_on IS NOT NULL) AND num_nulls(closing) = 1 AND coalesce(parent_id, 0) = g.parent_id OFFSET 0) d WHERE g.child_key IS NOT NULL),
		array_agg(DISTINCT closing) FILTER (WHERE closing IS NOT NULL),
		array_agg(queue) FILTER (WHERE ready IS NOT NULL), array_agg(priority) FILTER (WHERE ready IS NOT NULL),
		array_agg(run_at) FILTER (WHERE ready IS NOT NULL), array_agg(ready) FILTER (WHERE ready IS NOT NULL)
	FROM live_parents) AS parents
