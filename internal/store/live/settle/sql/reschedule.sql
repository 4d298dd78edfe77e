WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::bigint[], $5::integer[], $6::integer[], $7::text[], $8::text[],
		$9::text[], $10::text[], $11::boolean[])
		AS b(id, seq, delay_us, refund, snoozed, new_outcome, new_error, new_stack, new_circuit, logged)
), rescheduled AS (
	UPDATE "coppice".jobs j
	SET state = CASE WHEN b.delay_us > 0 THEN 'scheduled' ELSE 'ready' END,
		run_at = CASE WHEN b.delay_us IS NULL THEN j.run_at ELSE now() + b.delay_us * interval '1 microsecond' END,
		attempt = j.attempt - b.refund, snoozes = j.snoozes + b.snoozed,
		restores = CASE WHEN b.snoozed = 0 THEN j.restores ELSE 0 END, worker_id = NULL, circuit = b.new_circuit,
		max_suspects = CASE WHEN b.new_outcome = 'lost' OR b.refund > b.snoozed THEN j.max_suspects END
	FROM b
	WHERE j.id = ANY (ARRAY[b.id]) AND j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint
		AND j.closing IS NULL AND j.effect IS NULL
	RETURNING j.id, j.claim_seq, j.root_id, j.attempt, j.round, j.queue, j.state, j.tree_limit, b.new_outcome, b.new_error, b.new_stack, b.logged
), recorded_errors AS (
	INSERT INTO "coppice".job_errors (job_id, root_id, worker_id, app_version, attempt, round, outcome, error, stack, logs_kept)
	SELECT id, root_id, $3::bigint, (SELECT vw.app_version FROM "coppice".workers vw WHERE vw.id = $3::bigint), attempt, round, new_outcome, new_error, new_stack, (rescheduled.logged IS NOT TRUE AND (SELECT lq.keep_logs FROM "coppice".queues lq WHERE lq.name = rescheduled.queue) IS DISTINCT FROM 'none')
	FROM rescheduled WHERE new_outcome IS NOT NULL
), tree_requests AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, '{}', '{}', array_agg(DISTINCT root_id) FROM rescheduled WHERE tree_limit IS NOT NULL GROUP BY queue
)
SELECT array_agg(id), array_agg(claim_seq), NULL::bigint[], array_agg(DISTINCT queue) FILTER (WHERE state = 'ready'),
	NULL::bigint[], NULL::text[], NULL::smallint[], NULL::timestamptz[], NULL::bigint[]
FROM rescheduled
