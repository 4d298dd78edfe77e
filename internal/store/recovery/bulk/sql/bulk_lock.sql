SELECT b.id, b.kind, b.state, b.actor, coalesce(b.reason, ''), coalesce(b.why, ''), b.filter, b.options,
		coalesce(b.pace, 0), b.canary_trees, b.canary_share, b.canary_ms, b.stop_share, b.stop_after,
		b.started_at, b.finished_at, b.stepped_at, clock_timestamp(), b.matched, b.done, b.entries,
			b.trees, b.jobs, b.resumed, b.refused, b.failed,
		b.sums, b.refused_by, b.refusals, b.failures, b.canary, b.canary_passed,
		b.after_at, b.after_id, b.paced_at, b.tokens,
		b.canary_at, b.checked_at, b.chunk, coalesce(b.owner, ''), (SELECT to_json(o) FROM "coppice".bulk_outcomes o WHERE o.bulk_id = b.id AND o.counted_at IS NOT NULL), b.died FROM "coppice".bulks b WHERE b.id = $1::bigint FOR UPDATE OF b SKIP LOCKED
