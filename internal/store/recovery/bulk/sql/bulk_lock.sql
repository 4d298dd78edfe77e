SELECT b.id, b.kind, b.state, b.actor, coalesce(b.reason, ''), coalesce(b.why, ''), b.filter, b.options,
		CASE WHEN b.pace < CASE WHEN b.needs_schema > 76 THEN 1000000 ELSE 1000001 END
		THEN b.pace ELSE 0 END, b.canary_trees, b.canary_share, b.canary_ms, b.stop_share, b.stop_after,
		b.started_at, b.finished_at, b.stepped_at, clock_timestamp(), b.matched, b.done, b.entries,
			b.trees, b.jobs, b.resumed, b.refused, b.failed,
		b.sums, b.refused_by, b.refusals, b.failures, b.canary, b.canary_passed,
		b.after_at, b.after_id, b.paced_at, b.tokens + CASE WHEN b.needs_schema <= 98 THEN b.pace * 1e9 ELSE b.withheld_tokens END,
		b.canary_at, b.checked_at, b.chunk, coalesce(b.owner, ''), (SELECT (to_jsonb(o) - CASE WHEN o.awaiting_at = o.counted_at THEN '{}' ELSE ARRAY['awaiting', 'signals'] END)::json
		FROM "coppice".bulk_outcomes o WHERE o.bulk_id = b.id AND o.counted_at IS NOT NULL), b.died FROM "coppice".bulks b WHERE b.id = $1::bigint FOR UPDATE OF b SKIP LOCKED
