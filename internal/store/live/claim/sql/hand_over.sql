WITH vacated AS MATERIALIZED (
	SELECT substr(entry, length(quote_literal($1::text) || 'group ') + 1) AS key, count(*) AS ended
	FROM unnest(nullif(current_setting('coppice.vacated', true), '')::text[]) AS entry
	WHERE starts_with(entry, quote_literal($1::text) || 'group ') GROUP BY entry
), next AS MATERIALIZED (
	SELECT v.*, ARRAY(
		SELECT j.id FROM (SELECT f.id FROM (SELECT v.key AS group_key) j CROSS JOIN LATERAL (SELECT f.id FROM "coppice".jobs f WHERE f.id = (
			SELECT coalesce((SELECT "coppice".next_in_group('coppice', id) FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0
				AND h.state <> 'running' AND (root_id, id) < (h.root_id, h.id) AND id + 0 < h.id ORDER BY root_id, id LIMIT 1), h.id)
			FROM "coppice".jobs h WHERE h.group_key = j.group_key AND h.state <> 'waiting'
			ORDER BY CASE WHEN h.state = 'running' THEN 0 ELSE h.id END LIMIT 1) LIMIT 1) f OFFSET 0) n
		CROSS JOIN LATERAL (
			SELECT j.id FROM "coppice".jobs j WHERE j.id = ANY (ARRAY[n.id]) AND (j.state = 'ready' AND j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[])))
				AND j.group_key = v.key AND j.limit_key IS NULL) IS TRUE
			FOR UPDATE SKIP LOCKED) j
		WHERE EXISTS (SELECT FROM "coppice".workers w WHERE w.id = $4::bigint AND w.expires_at > now())
			AND NOT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = $1::text AND (q.paused_at IS NOT NULL OR q.max_running IS NOT NULL))
		LIMIT v.ended) AS ids
	FROM vacated v
), unpark_requests AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys, tree_ids)
	SELECT $1::text, array_agg(v.key), '{}', NULL FROM next v WHERE cardinality(v.ids) < v.ended HAVING count(*) > 0
)
UPDATE "coppice".jobs j
SET worker_id = $4::bigint, parked = false, followed = j.group_key IS NOT NULL, state = 'running', claim_seq = j.claim_seq + 1, attempt = j.attempt + 1, ahead = false::boolean,
	started_at = CASE WHEN j.attempt + 1 < j.max_attempts AND j.on_lost <> 'dead_letter' AND j.once_ms IS NULL
		AND (j.lost = 0 OR NOT false::boolean AND j.max_suspects IS NULL) THEN now() END
WHERE j.id = ANY (ARRAY(SELECT unnest(ids) FROM next))
RETURNING j.id, j.claim_seq, nullif(j.root_id, j.id), j.parent_id, j.kind, j.args, j.tags, j.meta, j.attempt, j.max_attempts,
	CASE WHEN j.round > 0 THEN ARRAY[j.lost, j.round, j.completed, j.dead, j.cancelled, j.removed] WHEN j.lost > 0 THEN ARRAY[j.lost] END,
	j.timeout_ms,
	CASE WHEN j.max_age_ms IS NOT NULL
		THEN (extract(epoch FROM coalesce(j.age_from, j.created_at) - now()) * 1000)::bigint + j.max_age_ms END,
	j.backoff_base_ms, j.backoff_cap_ms, j.backoff_factor, j.backoff_jitter, j.keep_ms,
	j.created_at, j.priority, j.run_at, j.checkpoint, CASE WHEN j.started_at IS NOT NULL THEN j.ctid END, j.once_ms,
	coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), coalesce(j.group_key, ''), coalesce(j.limit_key, '')
