WITH removed AS (
		DELETE FROM "coppice".dead_jobs d
		USING (SELECT unnest($1::bigint[]) AS id, unnest($2::bigint[]) AS seq, unnest($3::integer[]) AS dead, unnest($4::text[]) AS note,
			unnest($9::bigint[]) AS successor) u
		WHERE d.id = ANY (ARRAY[u.id]) AND d.claim_seq = u.seq AND d.dead = u.dead AND d.pending = 0 AND NOT d.kept
		RETURNING d.*, u.note, u.successor, (SELECT q.archive OR coalesce(d.imported_at, d.failed_at) >= now() - q.dead_floor FROM "coppice".queues q WHERE q.name = d.queue) IS TRUE AS protected
	), entries AS (
		SELECT *, (parent_id IN (SELECT unnest($5::bigint[]))) IS TRUE AS counted FROM removed WHERE protected
	), dependents AS MATERIALIZED (SELECT jsonb_object_agg(key, n) AS counts FROM (
	SELECT p.parent || ' ' || k.key AS key, count(*) AS n
	FROM (SELECT DISTINCT root_id, parent_id FROM entries WHERE child_key IS NOT NULL) p(root, parent) CROSS JOIN LATERAL (
		SELECT meta FROM "coppice".jobs WHERE (blocked_on IS NOT NULL) AND num_nulls(closing) = 1 AND coalesce(parent_id, 0) = p.parent
		UNION ALL SELECT meta FROM "coppice".dead_jobs WHERE root_id = p.root AND parent_id = p.parent AND (blocked_on IS NOT NULL)
		UNION ALL SELECT meta FROM "coppice".dismissed_jobs WHERE root_id = p.root AND parent_id = p.parent AND (blocked_on IS NOT NULL) OFFSET 0
	) c, unnest(ARRAY(SELECT json_array_elements_text(CASE WHEN (meta::text ~ '[{,] *"coppice[.]after": *"[[]') IS TRUE THEN (meta ->> 'coppice.after')::json END) COLLATE "C")) AS k(key) GROUP BY 1) g), noted AS (
		INSERT INTO "coppice".period_changes (root_id, job_id, event)
		SELECT e.root_id, coalesce((SELECT job_id FROM "coppice".period_steps WHERE root_id = e.root_id AND job_id = e.id), e.root_id), 'decided'
		FROM entries e WHERE strpos(meta::text, 'coppice.schedule') > 0 AND (SELECT true FROM "coppice".period_runs WHERE root_id = e.root_id) ON CONFLICT DO NOTHING
	), dismissed AS (
		INSERT INTO "coppice".dismissed_jobs (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, app_version, state, failed_at, kept, reason, fingerprint, dropped_key, dedup_ms, error, imported_at,
			dismissed_by, dismissed_why, counted_in_round, parent_started_at, dependents)
		SELECT id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, app_version, state, failed_at, kept, reason, fingerprint, dropped_key, dedup_ms, error, imported_at, $7::text, d.note, p.in_round, p.started, coalesce(((SELECT counts FROM dependents) ->> (d.parent_id || ' ' || d.child_key))::integer, 0)
		FROM entries d LEFT JOIN LATERAL (SELECT round, started_at FROM "coppice".jobs p WHERE id = d.parent_id AND NOT CASE WHEN p.parent_id = p.root_id AND p.dead > 0 AND (p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"') IS TRUE
			AND (p.dead <= p.tolerate_count OR (p.dead::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio)
		THEN starts_with(p.queue, 'coppice.run-') OR starts_with(coalesce((SELECT kind FROM "coppice".jobs WHERE id = p.root_id),
			(SELECT kind FROM "coppice".dead_jobs WHERE id = p.root_id), ''), 'pipeline:') ELSE false END
			UNION ALL SELECT round, started_at FROM "coppice".dead_jobs p WHERE id = d.parent_id AND NOT CASE WHEN p.parent_id = p.root_id AND p.dead > 0 AND (p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"') IS TRUE
			AND (p.dead <= p.tolerate_count OR (p.dead::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio)
		THEN starts_with(p.queue, 'coppice.run-') OR starts_with(coalesce((SELECT kind FROM "coppice".jobs WHERE id = p.root_id),
			(SELECT kind FROM "coppice".dead_jobs WHERE id = p.root_id), ''), 'pipeline:') ELSE false END LIMIT 1) p(in_round, started) ON d.counted
	), saved_results AS (
		INSERT INTO "coppice".dismissed_results (parent_id, child_id, round, kind, child_key, value, outcome, used) SELECT r.* FROM entries g
		CROSS JOIN LATERAL (SELECT parent_id, child_id, round, kind, child_key, value, outcome, used FROM "coppice".results WHERE parent_id = g.id OFFSET 0) r WHERE g.round > 0
	), archived AS (
		INSERT INTO "coppice".history (id, root_id, parent_id, claim_seq, run_at, created_at, started_at, age_from, stalled_at,
	deadline_at, seal_by, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, keep_ms, bulk_id,
	pending, completed, dead, cancelled, removed, attempt, max_attempts, lost, snoozes, round, parent_round, restores,
	tolerate_count, tolerate_ratio, backoff_factor, backoff_jitter, progress, priority, sealed, blocked_on, held,
	hold_below, queue, kind, on_dead, on_lost, closing, closing_by, closing_why, child_key, group_key, limit_key, effect, tags, meta,
	once_ms, once_key, once_decided_at, once_repeat_at, skip_on_timeout, fanned_out_in_tx, more_pages, page_ratio,
	tree_limit, tree_level, checkpoint, round_checkpoint, steps, args, worker_id, app_version, state, dedup_key, error, actor, dismissed)
		SELECT p.id, p.root_id, p.parent_id, p.claim_seq, p.run_at, p.created_at, p.started_at, p.age_from, p.stalled_at, p.deadline_at, p.seal_by, p.timeout_ms, p.max_age_ms, p.backoff_base_ms, p.backoff_cap_ms, p.keep_ms, p.bulk_id, p.pending, p.completed, 0, p.cancelled + p.dead, p.removed, p.attempt, p.max_attempts, p.lost, p.snoozes, p.round, p.parent_round, p.restores, p.tolerate_count, p.tolerate_ratio, p.backoff_factor, p.backoff_jitter, p.progress, p.priority, p.sealed, p.blocked_on, p.held, p.hold_below, p.queue, p.kind, p.on_dead, p.on_lost, p.closing, p.closing_by, p.closing_why, p.child_key, p.group_key, p.limit_key, p.effect, p.tags, CASE WHEN strpos(meta::text, '"coppice.early.') > 0 THEN regexp_replace(meta::text, E'(?<=[{,])("coppice[.]early[.](?:[^"\\\\]|\\\\.)*"):"(?:[^"\\\\]|\\\\.)*",', '', 'g')::json ELSE meta END, p.once_ms, p.once_key, p.once_decided_at, p.once_repeat_at, p.skip_on_timeout, p.fanned_out_in_tx, p.more_pages, p.page_ratio, p.tree_limit, p.tree_level, p.checkpoint, p.round_checkpoint, p.steps, p.args,
			worker_id, app_version, 'cancelled', dropped_key, CASE WHEN protected THEN 'dismissed: ' ELSE '' END || note, $7::text, nullif(protected, false)
		FROM removed p WHERE protected OR CASE WHEN keep_ms IS NULL
			THEN NOT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = p.queue AND q.history_retention <= interval '0') ELSE keep_ms > 0 END
	), deleted_results AS (
		DELETE FROM "coppice".results r USING removed g WHERE g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
	), kept_keys AS (
		INSERT INTO "coppice".results (parent_id, child_id, round, kind, child_key)
		SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key FROM removed
		WHERE child_key IS NOT NULL AND (parent_id IN (SELECT unnest($5::bigint[]))) IS TRUE
	), live_parents AS (
			UPDATE "coppice".jobs p SET dead = p.dead + m.dead, (cancelled, removed) = (SELECT p.cancelled - m.dead * (NOT tolerated)::integer, p.removed - m.dead * tolerated::integer
				FROM (SELECT CASE WHEN p.parent_id = p.root_id AND p.dead > 0 AND (p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"') IS TRUE
			AND (p.dead <= p.tolerate_count OR (p.dead::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio)
		THEN starts_with(p.queue, 'coppice.run-') OR starts_with(coalesce((SELECT kind FROM "coppice".jobs WHERE id = p.root_id),
			(SELECT kind FROM "coppice".dead_jobs WHERE id = p.root_id), ''), 'pipeline:') ELSE false END AS tolerated OFFSET 0) t),
				stalled_at = CASE WHEN ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio) THEN NULL ELSE p.stalled_at END,
				state = CASE WHEN p.state <> 'waiting' OR NOT (p.sealed AND ((p.pending - m.n) = 0 AND p.closing IS NULL AND ((p.dead + m.dead) = 0 OR p.on_dead = 'proceed' OR (p.dead + m.dead) <= p.tolerate_count
			OR ((p.dead + m.dead)::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio))) THEN p.state
					WHEN p.run_at > now() THEN 'scheduled' ELSE 'ready' END
			FROM (SELECT id, 0 AS n, -removed AS dead FROM unnest($5::bigint[], $6::integer[]) AS u(id, removed)) m
			WHERE p.id = ANY (ARRAY[m.id])
		), dead_parents AS (
			UPDATE "coppice".dead_jobs p SET dead = p.dead - m.n, (cancelled, removed) = (SELECT p.cancelled + m.n * (NOT tolerated)::integer, p.removed + m.n * tolerated::integer
				FROM (SELECT CASE WHEN p.parent_id = p.root_id AND p.dead > 0 AND (p.meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"') IS TRUE
			AND (p.dead <= p.tolerate_count OR (p.dead::float8 / greatest((p.pending + p.completed + p.cancelled + p.removed + p.dead), 1))::real <= p.tolerate_ratio)
		THEN starts_with(p.queue, 'coppice.run-') OR starts_with(coalesce((SELECT kind FROM "coppice".jobs WHERE id = p.root_id),
			(SELECT kind FROM "coppice".dead_jobs WHERE id = p.root_id), ''), 'pipeline:') ELSE false END AS tolerated OFFSET 0) t)
			FROM unnest($5::bigint[], $6::integer[]) AS m(id, n) WHERE p.id = ANY (ARRAY[m.id])
		), audited AS (
		INSERT INTO "coppice".audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT root_id, id, 'skip_superseded', queue, $7::text, $8::text,
			json_strip_nulls(json_build_object('key', dropped_key, 'by', successor, 'bulk', $10::bigint, 'field', $11::text)) FROM removed
	)
	SELECT count(*) FROM removed
