WITH RECURSIVE picked AS (
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, s.with_descendants,
		CASE WHEN s.with_descendants THEN d.dead ELSE s.regained END AS regained, s.inherited_hold
	FROM (SELECT unnest($1::bigint[]), unnest($2::boolean[]), unnest($3::integer[]),
		unnest($4::boolean[])) AS s(id, with_descendants, regained, inherited_hold)
	CROSS JOIN LATERAL (SELECT ctid AS tid, id, root_id, parent_id, round, dead FROM "coppice".dead_jobs d WHERE d.id = s.id OFFSET 0) d
	UNION ALL
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, true, d.dead, l.inherited_hold
	FROM unnest($5::bigint[], $6::bigint[], $7::boolean[]) AS l(id, root, inherited_hold)
	CROSS JOIN LATERAL (SELECT ctid AS tid, id, root_id, parent_id, round, dead FROM "coppice".dead_jobs d WHERE d.root_id = l.root AND d.parent_id = l.id OFFSET 0) d
	UNION ALL
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, false, d.dead, false
	FROM unnest($8::bigint[]) AS t(root)
	CROSS JOIN LATERAL (SELECT ctid AS tid, id, root_id, parent_id, round, dead FROM "coppice".dead_jobs d WHERE d.root_id = t.root OFFSET 0) d
), subtree AS (
	SELECT * FROM picked
	UNION ALL
	SELECT c.tid, c.id, c.root_id, c.parent_id, c.round, true, c.dead, b.inherited_hold
	FROM subtree b
	CROSS JOIN LATERAL (SELECT ctid AS tid, id, root_id, parent_id, round, dead FROM "coppice".dead_jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id OFFSET 0) c
	WHERE b.with_descendants AND b.round > 0
), ordered AS MATERIALIZED (
	SELECT tid, regained, inherited_hold, 0::bigint AS spread_us FROM subtree ORDER BY id
), deleted AS (
	DELETE FROM "coppice".dead_jobs d USING ordered o WHERE d.ctid = o.tid
	RETURNING d.ctid AS tid, d.id, d.root_id, d.claim_seq, d.queue, d.parent_id, d.round, d.dropped_key, d.once_key, d.created_at AS inserted_at, d.deadline_at,
		o.regained, o.inherited_hold, $9::bigint + o.spread_us AS delay_us
), saved_deadlines AS (
	INSERT INTO "coppice".lifted_deadlines (job_id, deadline)
	SELECT id, deadline_at - created_at FROM (SELECT id, inserted_at AS created_at, deadline_at FROM deleted) d WHERE isfinite(deadline_at) ON CONFLICT DO NOTHING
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
	SELECT p.id, p.root_id, p.parent_id, p.claim_seq + 1, CASE WHEN can_run AND g.delay_us > 0 THEN statement_timestamp() + g.delay_us * interval '1 microsecond' ELSE now() END, p.created_at, NULL, statement_timestamp(), CASE WHEN NOT can_run AND NOT ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio) THEN now() END, NULL, CASE WHEN p.sealed THEN p.seal_by ELSE statement_timestamp() + CASE WHEN seal_by IS NOT NULL THEN greatest(seal_by - greatest(created_at, age_from, started_at), interval '1 minute') END END, p.timeout_ms, p.max_age_ms, p.backoff_base_ms, p.backoff_cap_ms, p.keep_ms, $10::bigint, (p.pending - m.n), p.completed, (p.dead + m.dead), p.cancelled, p.removed, 0, p.max_attempts, 0, 0, p.round, p.parent_round, p.restores + (p.reason NOT IN ('by_hand', 'fail_fast') AND (p.reason <> 'never_sealed' OR NOT p.sealed))::integer, p.tolerate_count, p.tolerate_ratio, p.backoff_factor, p.backoff_jitter, p.progress, coalesce($11::smallint, p.priority), p.sealed, p.blocked_on, g.inherited_hold, g.inherited_hold, p.queue, p.kind, p.on_dead, p.on_lost, NULL, NULL, NULL, p.child_key, p.group_key, p.limit_key, CASE WHEN $12::boolean THEN replace(nullif(p.effect, 'coppice.once'), 'coppice.once, ', '') END, p.tags, p.meta, p.once_ms, p.once_key, p.once_decided_at, p.once_repeat_at, p.skip_on_timeout, p.fanned_out_in_tx, p.more_pages, p.page_ratio, p.tree_limit, p.tree_level, CASE WHEN (p.pending - m.n) > 0 THEN p.round_checkpoint ELSE p.checkpoint END, p.round_checkpoint, p.steps, p.args, CASE WHEN p.dedup_ms > 0 AND p.once_ms IS NULL THEN p.dropped_key END,
	CASE WHEN p.dropped_key IS NOT NULL AND p.once_ms IS NULL THEN p.dedup_ms END,
		$13::boolean, CASE WHEN NOT can_run THEN 'waiting' WHEN g.delay_us > 0 THEN 'scheduled' ELSE 'ready' END
	FROM deleted g JOIN "coppice".dead_jobs p ON p.ctid = g.tid
	CROSS JOIN LATERAL (SELECT -g.regained AS n, -g.regained AS dead) m
	CROSS JOIN LATERAL (SELECT p.round = 0 OR (p.sealed AND (p.pending - m.n) = 0 AND ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio)) AS can_run) o
	RETURNING state, queue, held, id, root_id, parent_id, (blocked_on IS NOT NULL) AS blocked, CASE WHEN jobs.cancelled + jobs.removed > 0 THEN coalesce(nullif(coalesce(CASE WHEN strpos(jobs.meta::text, 'coppice.missing') > 0 THEN jobs.meta ->> 'coppice.missing' END, '') COLLATE "C", ''),
		CASE WHEN jobs.cancelled > 0 AND (jobs.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"') IS TRUE THEN 'a child that it requires was cancelled' END) END AS missing
), suspended_finalizers AS (
	UPDATE "coppice".jobs p
	SET pending = p.pending - m.n, dead = p.dead + m.dead, stalled_at = CASE WHEN ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio) THEN NULL ELSE p.stalled_at END,
		state = 'waiting', worker_id = NULL, parked = false, checkpoint = p.round_checkpoint,
	claim_seq = p.claim_seq + (p.state <> 'waiting')::integer, attempt = p.attempt - (p.state = 'running')::integer
	FROM (SELECT id, -regained AS n, -regained AS dead
		FROM unnest($14::bigint[], $15::integer[]) AS u(id, regained)) m
	WHERE p.id = ANY (ARRAY[m.id])
), dropped_keys AS (
	SELECT root_id, queue, id, dropped_key,
		(row_number() OVER (PARTITION BY root_id, queue ORDER BY id) - 1) / 1000 AS chunk
	FROM deleted WHERE dropped_key IS NOT NULL
), audited AS (
	INSERT INTO "coppice".audit (root_id, action, queue, actor, reason, detail)
	SELECT root_id, 'drop_keys', queue, $16::text, $17::text,
		json_build_object('keys', json_agg(json_build_object('job', id, 'key', dropped_key) ORDER BY id))
	FROM dropped_keys GROUP BY root_id, queue, chunk
), parents AS (
	SELECT parent_id, count(*) AS children FROM deleted WHERE parent_id IS NOT NULL GROUP BY parent_id
)
SELECT 'restored' AS kind, root_id, queue, count(*) AS jobs, count(*) FILTER (WHERE round > 0) AS finalizers,
	count(dropped_key) AS keys, coalesce(sum(regained), 0) AS regained FROM deleted GROUP BY root_id, queue
UNION ALL SELECT 'children', 0, '', coalesce(sum(children), 0)::bigint, 0, 0, 0 FROM parents
UNION ALL SELECT kind, 0, '', jobs, 0, 0, 0
	FROM (SELECT count(*) FILTER (WHERE state = 'waiting') AS waiting, count(*) FILTER (WHERE held) AS held, count(*) AS moved FROM restored) r
	CROSS JOIN LATERAL (VALUES ('waiting', waiting), ('held', held), ('not_moved', (SELECT count(*) FROM ordered) - moved)) AS v(kind, jobs)
UNION ALL SELECT DISTINCT 'runnable', 0, queue, 0, 0, 0, 0 FROM restored WHERE state <> 'waiting' AND NOT held
UNION ALL SELECT 'cancelled', root_id, '', count(*), 0, 0, 0 FROM (SELECT root_id, id FROM restored WHERE missing IS NOT NULL
		UNION SELECT g.root_id, d.job FROM (
			SELECT root_id, parent_id, array_agg(id) FILTER (WHERE key IS NULL) AS ids,
				array_agg(key) FILTER (WHERE key IS NOT NULL) AS keys, array_agg(kind) FILTER (WHERE key IS NOT NULL) AS kinds
			FROM (SELECT root_id, parent_id, id, NULL::text AS key, NULL::text AS kind FROM restored WHERE blocked
				UNION ALL SELECT s.* FROM unnest(NULL::bigint[]) AS u(id) CROSS JOIN LATERAL (
					SELECT root_id, parent_id, id, child_key, kind FROM "coppice".dead_jobs WHERE id = u.id OFFSET 0) s WHERE child_key IS NOT NULL
			) c GROUP BY 1, 2 HAVING bool_or(key IS NULL)
		) g CROSS JOIN LATERAL (SELECT job FROM "coppice".unmet_dependents('coppice', g.parent_id, g.keys, g.kinds, g.ids)
			EXCEPT SELECT job FROM "coppice".unmet_dependents('coppice', g.parent_id, g.keys, g.kinds, NULL) WHERE g.keys IS NOT NULL) d) c GROUP BY root_id
UNION ALL SELECT 'unlocked_parents', 0, '', count(*), 0, 0, 0
	FROM (SELECT parent_id FROM parents EXCEPT SELECT unnest($18::bigint[])) p
UNION ALL SELECT 'changed_entries', 0, '', count(*), 0, 0, 0
	FROM (SELECT unnest($19::bigint[]), unnest($20::bigint[]), unnest($21::bigint[])
		EXCEPT SELECT id, root_id, claim_seq FROM deleted) AS e(id, root, seq)
	WHERE (SELECT e.root IN (0, d.root_id) AND d.claim_seq = e.seq FROM "coppice".dead_jobs d WHERE d.id = e.id) IS NOT TRUE
