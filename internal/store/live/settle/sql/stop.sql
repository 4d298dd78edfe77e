WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::text[], $5::text[], $6::text[], $7::boolean[])
		AS b(id, seq, new_outcome, new_error, new_stack, logged)
), removed AS (
	DELETE FROM "coppice".jobs j USING b
	WHERE j.id = ANY (ARRAY[b.id]) AND j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint AND (coalesce(j.closing, '') <> '' OR j.effect IS NOT NULL)
	RETURNING j.*, CASE WHEN j.closing = 'cancelled' AND j.effect IS NULL THEN 'cancelled' ELSE 'dead' END AS final_state,
		CASE WHEN j.effect IS NULL THEN j.closing ELSE 'effect_in_flight' END AS term_outcome, j.closing_by AS term_actor,
		CASE WHEN j.effect IS NULL THEN j.closing_why WHEN b.new_outcome = 'lost' THEN 'it was stopped and its worker was lost, so its once-only work may have happened; the attempt may still be running, so make sure that it has ended before you decide'
			ELSE CASE WHEN j.effect = 'coppice.once' THEN 'it was stopped, so its once-only work may have happened'
		ELSE 'it ended in the middle of the step "' || translate(replace(j.effect, 'coppice.once, ', ''), '"' || chr(92), '') || '"' END END AS term_reason,
		CASE WHEN j.effect IS NULL THEN b.new_outcome ELSE coalesce(b.new_outcome, 'lost') END AS new_outcome,
		CASE WHEN j.effect IS NULL OR b.new_error <> '' THEN b.new_error ELSE CASE WHEN j.effect = 'coppice.once' THEN 'it was stopped, so its once-only work may have happened'
		ELSE 'it ended in the middle of the step "' || translate(replace(j.effect, 'coppice.once, ', ''), '"' || chr(92), '') || '"' END END AS new_error,
		b.new_stack, b.logged, now() AS failed_at, (SELECT vw.app_version FROM "coppice".workers vw WHERE vw.id = $3::bigint) AS app_version
), recorded_errors AS (
	INSERT INTO "coppice".job_errors (job_id, root_id, worker_id, app_version, attempt, round, outcome, error, stack, logs_kept)
	SELECT id, root_id, worker_id, app_version, attempt, round, new_outcome, new_error, new_stack, (removed.logged IS NOT TRUE AND (SELECT lq.keep_logs FROM "coppice".queues lq WHERE lq.name = removed.queue) IS DISTINCT FROM 'none')
	FROM removed WHERE new_outcome IS NOT NULL AND final_state = 'dead'
), archived AS (
	INSERT INTO "coppice".history (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, app_version, state, dedup_key, error, actor)
	SELECT id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, nullif(effect, 'coppice.once'), tags,
	CASE WHEN strpos(meta::text, '"coppice.early.') > 0 THEN regexp_replace(meta::text, E'(?<=[{,])("coppice[.]early[.](?:[^"\\\\]|\\\\.)*"):"(?:[^"\\\\]|\\\\.)*",', '', 'g')::json ELSE meta END,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, app_version, final_state, dedup_key, term_reason, term_actor
	FROM removed g
	WHERE final_state = 'cancelled' AND CASE WHEN keep_ms IS NULL
		THEN NOT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = g.queue AND q.history_retention <= interval '0') ELSE keep_ms > 0 END
), discarded AS (
	INSERT INTO "coppice".audit (root_id, job_id, action, queue, actor, detail)
	SELECT root_id, id, 'discard', queue, 'coppice', json_strip_nulls(json_build_object('bulk', bulk_id, 'created_at', created_at))
	FROM removed g WHERE final_state = 'cancelled' AND (bulk_id IS NOT NULL OR round > 0 OR strpos(meta::text, '"coppice.on_failure":') > 0) AND NOT CASE WHEN keep_ms IS NULL
		THEN NOT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = g.queue AND q.history_retention <= interval '0') ELSE keep_ms > 0 END
), dead_lettered AS (
	INSERT INTO "coppice".dead_jobs (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, app_version, state, dedup_key, dropped_key, dedup_ms,
		reason, error, fingerprint, failed_at, kept)
	SELECT id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, term_actor, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args,
		worker_id, app_version, final_state, NULL, coalesce(dedup_key, dropped_key), dedup_ms, term_outcome, term_error,
		CASE WHEN term_reason IS NULL AND term_outcome <> 'by_hand' THEN 'c24c99292fa2e651'
		WHEN term_outcome = 'fail_fast' AND right(term_error, 1) = chr(96) THEN 'b30cbf4f308e9b7b'
		WHEN term_outcome = 'fail_fast' AND term_error LIKE '%sealed' THEN 'c8bea053a265e770'
		WHEN term_outcome = 'fail_fast' THEN 'f3bfc9cdff87ef8b'
		WHEN term_outcome = 'never_sealed' THEN '21b1c86d9219eab9'
		WHEN term_outcome = 'by_hand' THEN 'a57bd676711172f3'
		WHEN term_outcome = 'rejected' THEN '17e02fe5e39b37a6'
		WHEN term_outcome = 'signal_timeout' THEN 'e7258da84fefaf00'
		WHEN term_outcome = 'need_timeout' THEN '3ccaf7b8ef6fb70f'
		WHEN term_error = 'it was stopped, so its once-only work may have happened' THEN '6ade82000cb96ec2'
		WHEN term_error = 'it was stopped and its worker was lost, so its once-only work may have happened; the attempt may still be running, so make sure that it has ended before you decide' THEN '3be5447ea68137c7'
		WHEN term_outcome = 'effect_in_flight' THEN '21f6feab2727f469'
		ELSE 'c24c99292fa2e651' END, failed_at, (SELECT true FROM "coppice".keeps WHERE job_id = id) IS TRUE
	FROM removed CROSS JOIN LATERAL (SELECT coalesce(CASE WHEN term_outcome = 'fail_fast' AND term_reason ~ '^job [0-9]+ died$' THEN (
		SELECT CASE WHEN o.reason = 'fail_fast' THEN o.error
		ELSE removed.term_reason || ' in queue ' || to_json(o.queue)::text || ': ' || CASE
			WHEN o.queue <> removed.queue AND (SELECT q.hidden FROM "coppice".queues q WHERE q.name = o.queue) THEN '`(hidden)`'
			ELSE chr(96) || replace(translate(regexp_replace(CASE
			WHEN length(o.error) <= CASE WHEN strpos(o.error, chr(10)) > 0 THEN 1000 ELSE 500 END THEN o.error
			ELSE regexp_replace(left(o.error, 500), E'[\\xC0-\\xFF][\\x80-\\xBF]*$', '') || '...'
				|| coalesce(substring(right(o.error, 500) FROM E'\\n.*'), '') END,
			E'\\\\$', E'\\& '), chr(96), chr(39)), chr(10), E' \\n ') || chr(96) END END
		FROM "coppice".dead_jobs o WHERE o.id = split_part(removed.term_reason, ' ', 2)::bigint) END, term_reason,
	CASE WHEN term_outcome = 'by_hand' THEN 'it was sent to the dead-letter queue by hand' ELSE 'it was asked to stop' END) AS term_error OFFSET 0) e WHERE final_state = 'dead'
), stored_results AS (
	INSERT INTO "coppice".results (parent_id, child_id, round, kind, child_key)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key
	FROM removed WHERE final_state = 'cancelled' AND parent_id IS NOT NULL AND child_key IS NOT NULL
		AND parent_id NOT IN (SELECT id FROM removed WHERE final_state = 'cancelled')
), deleted_results AS (
	DELETE FROM "coppice".results r USING removed g WHERE g.final_state = 'cancelled' AND g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
), unpark_requests AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, array_agg(group_key), array_agg(limit_key), array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL) FROM removed WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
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
	FROM removed WHERE parent_id IS NOT NULL AND parent_id NOT IN (SELECT id FROM removed) GROUP BY parent_id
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
