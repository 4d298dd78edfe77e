WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::text[], $5::text[], $6::text[], $7::text[], $8::text[], $9::boolean[])
		AS b(id, seq, new_reason, new_outcome, new_error, new_stack, new_fingerprint, logged)
), removed AS (
	DELETE FROM "coppice".jobs j USING b
	WHERE j.id = ANY (ARRAY[b.id]) AND j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint AND j.closing IS NULL
	RETURNING j.*, 'dead'::text AS final_state, CASE WHEN j.effect IS NULL THEN b.new_reason ELSE 'effect_in_flight' END AS new_reason,
		b.new_outcome, b.new_error, b.new_stack, b.new_fingerprint, b.logged, (SELECT vw.app_version FROM "coppice".workers vw WHERE vw.id = $3::bigint) AS app_version
), dead_lettered AS (
	INSERT INTO "coppice".dead_jobs (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, app_version, state, dedup_key, dropped_key, dedup_ms,
		reason, error, fingerprint, kept)
	SELECT p.id, p.root_id, p.parent_id, p.claim_seq, p.run_at, p.created_at, p.started_at, p.age_from, p.stalled_at, p.deadline_at, p.seal_by, p.timeout_ms, p.max_age_ms, p.backoff_base_ms, p.backoff_cap_ms, p.keep_ms, p.bulk_id, p.pending, p.completed, p.dead, p.cancelled, p.removed, p.attempt - (p.new_outcome = 'put_off')::integer, p.max_attempts, p.lost, p.snoozes, p.round, p.parent_round, p.restores, p.tolerate_count, p.tolerate_ratio, p.backoff_factor, p.backoff_jitter, p.progress, p.priority, p.sealed, p.blocked_on, p.held, p.hold_below, p.queue, p.kind, p.on_dead, p.on_lost, p.closing, p.closing_by, p.closing_why, p.child_key, p.group_key, p.limit_key, p.effect, p.tags, p.meta, p.once_ms, p.once_key, p.once_decided_at, p.once_repeat_at, p.skip_on_timeout, p.fanned_out_in_tx, p.more_pages, p.page_ratio, p.tree_limit, p.tree_level, p.checkpoint, p.round_checkpoint, p.steps, p.args,
		worker_id, app_version, final_state, NULL, coalesce(dedup_key, dropped_key), dedup_ms, new_reason, new_error, new_fingerprint, (SELECT true FROM "coppice".keeps WHERE job_id = id) IS TRUE
	FROM removed p
), recorded_errors AS (
	INSERT INTO "coppice".job_errors (job_id, root_id, worker_id, app_version, attempt, round, outcome, error, stack, logs_kept)
	SELECT id, root_id, worker_id, app_version, attempt, round, new_outcome, new_error, new_stack, (removed.logged IS NOT TRUE AND (SELECT lq.keep_logs FROM "coppice".queues lq WHERE lq.name = removed.queue) IS DISTINCT FROM 'none')
	FROM removed
), tree_requests AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, '{}', '{}', array_agg(DISTINCT root_id) FROM removed WHERE tree_limit IS NOT NULL GROUP BY queue
), 
changes AS (
	SELECT parent_id, count(*)::integer AS n,
		(count(*) FILTER (WHERE final_state = 'completed'))::integer AS completed,
		(count(*) FILTER (WHERE final_state = 'cancelled'))::integer AS cancelled,
		(count(*) FILTER (WHERE final_state = 'dead'))::integer AS dead,
		min(id) FILTER (WHERE final_state = 'dead') AS first_dead,
		min('job ' || id || ' (' || kind || ')') FILTER (WHERE final_state = 'cancelled') AS missing,
		bool_or(final_state = 'cancelled' AND child_key IS NOT NULL) AS may_cancel_dependents,
		min(closing_why) FILTER (WHERE final_state = 'dead' AND closing = 'fail_fast') AS cause
	FROM removed WHERE parent_id IS NOT NULL AND true GROUP BY parent_id
), live_parents AS (
	UPDATE "coppice".jobs p
	SET pending = p.pending - m.n, completed = p.completed + m.completed, cancelled = p.cancelled + m.cancelled,
		dead = p.dead + m.dead,
		stalled_at = CASE WHEN m.dead > 0 AND p.on_dead = 'wait' AND NOT ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio) THEN coalesce(p.stalled_at, now())
			ELSE p.stalled_at END,
		closing = CASE WHEN (p.on_dead = 'fail' AND m.dead > 0 AND p.state = 'waiting' AND p.closing IS NULL AND (p.sealed OR p.tolerate_ratio = 0)
			AND NOT ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio)) THEN 'fail_fast' ELSE p.closing END,
		closing_why = CASE WHEN (p.on_dead = 'fail' AND m.dead > 0 AND p.state = 'waiting' AND p.closing IS NULL AND (p.sealed OR p.tolerate_ratio = 0)
			AND NOT ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio))
			THEN coalesce(m.cause, 'job ' || m.first_dead || ' died')
			WHEN p.closing IS NULL AND m.cancelled > 0 AND (p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"') IS TRUE THEN m.missing ELSE p.closing_why END,
		state = CASE
			WHEN p.state <> 'waiting' OR NOT (p.sealed AND ((p.pending - m.n) = 0 AND p.closing IS NULL AND ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio))) THEN p.state
			WHEN p.run_at > now() THEN 'scheduled'
			ELSE 'ready' END
	FROM changes m
	WHERE p.id = ANY (ARRAY[m.parent_id])
	RETURNING CASE WHEN p.state IN ('ready', 'scheduled') THEN p.queue END AS queue,
		p.priority, p.run_at, CASE WHEN p.state = 'ready' THEN p.id END AS ready,
		CASE WHEN p.closing IS NOT NULL AND (p.pending = 0 OR m.dead > 0) OR p.closing IS NULL AND p.closing_why IS NOT NULL
			OR m.dead > 0 AND p.on_dead = 'fail' AND NOT p.sealed OR (p.on_dead = 'fail_last' AND p.dead > 0 AND p.closing IS NULL)
			OR m.may_cancel_dependents AND p.pending > 0
			OR m.dead > 0 AND p.stalled_at IS NOT NULL AND (SELECT strpos(meta::text, '"coppice.on_failure_undoes":') > 0 FROM "coppice".jobs WHERE id = p.root_id) THEN p.root_id END AS closing
), dead_parents AS (
	UPDATE "coppice".dead_jobs p
	SET pending = p.pending - m.n, completed = p.completed + m.completed, cancelled = p.cancelled + m.cancelled,
		dead = p.dead + m.dead
	FROM (SELECT * FROM changes c WHERE EXISTS (SELECT FROM "coppice".dead_jobs WHERE id = c.parent_id OFFSET 0) OFFSET 0) m
	WHERE p.id = ANY (ARRAY[m.parent_id])
)
SELECT * FROM (SELECT array_agg(id), array_agg(claim_seq), array_agg(id) FILTER (WHERE awaited) FROM removed) AS ended, (
	SELECT array_agg(DISTINCT queue) FILTER (WHERE queue IS NOT NULL) || (SELECT array_agg(DISTINCT d.queue) FROM removed g CROSS JOIN LATERAL (
			SELECT queue FROM "coppice".jobs WHERE coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C" = g.child_key
				AND (blocked_on IS NOT NULL) AND num_nulls(closing) = 1 AND coalesce(parent_id, 0) = g.parent_id OFFSET 0) d WHERE g.child_key IS NOT NULL),
		array_agg(DISTINCT closing) FILTER (WHERE closing IS NOT NULL),
		array_agg(queue) FILTER (WHERE ready IS NOT NULL), array_agg(priority) FILTER (WHERE ready IS NOT NULL),
		array_agg(run_at) FILTER (WHERE ready IS NOT NULL), array_agg(ready) FILTER (WHERE ready IS NOT NULL)
	FROM live_parents) AS parents
