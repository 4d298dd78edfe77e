WITH RECURSIVE given AS MATERIALIZED (
	SELECT j.id, j.parent_id, j.state, j.pending, coalesce(j.closing, p.closing) AS term_outcome,
		CASE WHEN j.closing IS NULL THEN p.closing_by ELSE j.closing_by END AS term_actor,
		CASE WHEN j.closing IS NULL THEN p.closing_why ELSE j.closing_why END AS term_reason
	FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (
		SELECT id, parent_id, state, pending, closing, closing_by, closing_why FROM "coppice".jobs j WHERE j.id = u.id FOR UPDATE) j
	LEFT JOIN LATERAL (
		SELECT closing, closing_by, closing_why FROM "coppice".jobs p WHERE j.closing IS NULL AND p.id = j.parent_id OFFSET 0) p ON true
), blocked AS (
	SELECT v.id, max(v.parent_id) AS parent_id FROM given g
	CROSS JOIN LATERAL (VALUES (g.id, g.parent_id, g.pending, g.state = 'running' OR NOT (g.term_outcome IS NOT NULL)),
		(g.parent_id, NULL, -1, false))
		AS v(id, parent_id, missing, stays)
	GROUP BY v.id HAVING sum(v.missing) > 0 OR bool_or(v.stays)
	UNION
	SELECT p.id, p.parent_id FROM blocked b
	CROSS JOIN LATERAL (SELECT id, parent_id, pending FROM "coppice".jobs p WHERE p.id = b.parent_id OFFSET 0) p
	WHERE p.pending > 0 AND (p.id IN (SELECT id FROM given)) IS TRUE
), finishable AS MATERIALIZED (
	SELECT * FROM given WHERE id NOT IN (SELECT id FROM blocked)
), selected AS MATERIALIZED (
	SELECT id, max(term_outcome) AS term_outcome, max(term_actor) AS term_actor, max(term_reason) AS term_reason,
		sum(cancelled + dead)::integer AS n, sum(cancelled)::integer AS cancelled, sum(dead)::integer AS dead,
		sum((sum(cancelled + dead) > 0)::integer) OVER (ORDER BY id DESC) AS finalizers_before
	FROM (
		SELECT id, term_outcome, term_actor, term_reason, 0 AS cancelled, 0 AS dead FROM finishable
		UNION ALL
		SELECT parent_id, NULL, NULL, NULL, (term_outcome = 'cancelled')::integer, (term_outcome <> 'cancelled')::integer
		FROM finishable
	) v GROUP BY id HAVING max(term_outcome) IS NOT NULL
), removed AS (
	DELETE FROM "coppice".jobs p USING selected m WHERE p.id = ANY (ARRAY[m.id])
	RETURNING p.id, p.root_id, p.parent_id, p.claim_seq, p.run_at, p.created_at, p.started_at, p.age_from, CASE WHEN m.dead > 0 AND p.on_dead = 'wait' AND NOT ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio) THEN coalesce(p.stalled_at, now())
			ELSE p.stalled_at END AS stalled_at, p.deadline_at, p.seal_by, p.timeout_ms, p.max_age_ms, p.backoff_base_ms, p.backoff_cap_ms, p.keep_ms, p.bulk_id, (p.pending - m.n) AS pending, p.completed, (p.dead + m.dead) AS dead, p.cancelled + m.cancelled AS cancelled, p.removed, p.attempt, p.max_attempts, p.lost, p.snoozes, p.round, p.parent_round, p.restores, p.tolerate_count, p.tolerate_ratio, p.backoff_factor, p.backoff_jitter, p.progress, p.priority, p.sealed, p.blocked_on, p.held, p.hold_below, p.queue, p.kind, p.on_dead, p.on_lost, p.closing, p.closing_by, p.closing_why, p.child_key, p.group_key, p.limit_key, p.effect, p.tags, p.meta, p.once_ms, p.once_key, p.once_decided_at, p.once_repeat_at, p.skip_on_timeout, p.fanned_out_in_tx, p.more_pages, p.page_ratio, p.tree_limit, p.tree_level, p.checkpoint, p.round_checkpoint, p.steps, p.args, p.worker_id, p.dedup_key, p.dropped_key, p.dedup_ms, p.awaited,
		CASE WHEN p.worker_id IS NOT NULL THEN (SELECT vw.app_version FROM "coppice".workers vw WHERE vw.id = p.worker_id)
		WHEN p.attempt > 0 THEN (SELECT ve.app_version FROM "coppice".job_errors ve
			WHERE ve.job_id = p.id AND ve.at >= p.started_at ORDER BY ve.at DESC LIMIT 1) END AS app_version,
		CASE WHEN m.term_outcome = 'cancelled' THEN 'cancelled' ELSE 'dead' END AS final_state, m.term_outcome, m.term_actor, m.term_reason,
		now() + CASE WHEN m.n > 0 THEN m.finalizers_before ELSE 0 END * interval '1 microsecond' AS failed_at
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
SELECT final_state, NULL::text, count(*), NULL::bigint FROM removed GROUP BY final_state
UNION ALL SELECT NULL, queue, 0, NULL FROM live_parents WHERE queue IS NOT NULL
UNION ALL SELECT NULL, NULL, 0, id FROM removed WHERE awaited
UNION ALL SELECT DISTINCT NULL, queue, 0, NULL::bigint FROM removed WHERE group_key IS NOT NULL OR limit_key IS NOT NULL
