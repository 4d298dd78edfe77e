SELECT u.n, p.* FROM unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY AS u(job, seq, n) CROSS JOIN LATERAL (
	SELECT ctid::text, root_id, round + 1, hold_below, greatest(0, bulk_id, CASE WHEN round > 0 THEN (
		SELECT f.bulk_id FROM "coppice".bulk_finalizers f WHERE f.job_id BETWEEN id AND id ORDER BY f.job_id DESC, f.bulk_id DESC LIMIT 1) END), queue, coalesce(group_key, ''), coalesce(limit_key, ''),
		closing IS NOT NULL OR effect IS NOT NULL, attempt >= max_attempts, coalesce(skipped_hash, 0), CASE WHEN strpos(meta::text, 'coppice.subject') > 0 OR strpos(meta::text, 'coppice.origin') > 0
		OR strpos(meta::text, 'coppice.share') > 0 OR strpos(meta::text, 'coppice.schedule') > 0 THEN meta::text END,
	coalesce(tree_limit, 0), coalesce(tree_level + 1, 0),
	(meta::text ~ '[{,] *"coppice[.]on_missing": *"cancel"') IS TRUE, on_dead <> 'proceed' AND tolerate_count = 0 AND tolerate_ratio = 0
	FROM "coppice".jobs WHERE id = u.job AND claim_seq = u.seq AND worker_id + 0 = $3::bigint FOR UPDATE SKIP LOCKED) AS p
