WITH examined AS MATERIALIZED (
	SELECT j.*, f.id AS first, f.running, f.followed, f.parked_for_group
	FROM (SELECT DISTINCT ON (j.priority, j.run_at, j.id) j.* FROM (SELECT * FROM (SELECT found.*
	FROM (SELECT unnest($7::smallint[]), unnest($8::timestamptz[]), unnest($9::bigint[]), unnest($10::smallint[]), unnest($11::timestamptz[]), unnest($12::bigint[]), unnest($13::bigint[])) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state || '' = 'ready'
			AND r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.priority = r.priority AND j.run_at = r.run_at FOR UPDATE OF j SKIP LOCKED) AS one
		UNION ALL
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready'
			AND r.only_id = 0 AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
			AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id) ORDER BY j.priority, j.run_at, j.id FOR UPDATE OF j SKIP LOCKED) AS many) found
	WHERE EXISTS (SELECT FROM "coppice".workers w WHERE w.id = $4::bigint AND w.expires_at > now())
		AND NOT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = $1::text AND (q.paused_at IS NOT NULL OR q.max_running IS NOT NULL))
		AND NOT (EXISTS (SELECT found.*
	FROM (SELECT unnest($7::smallint[]), unnest($8::timestamptz[]), unnest($9::bigint[]), unnest($10::smallint[]), unnest($11::timestamptz[]), unnest($12::bigint[]), unnest($13::bigint[])) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND j.group_key IS NULL AND j.limit_key IS NULL AND j.state || '' = 'ready'
			AND r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.priority = r.priority AND j.run_at = r.run_at) AS one
		UNION ALL
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND j.group_key IS NULL AND j.limit_key IS NULL AND j.state = 'ready'
			AND r.only_id = 0 AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
			AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id) ORDER BY j.priority, j.run_at, j.id) AS many) found
	WHERE true LIMIT 1 OFFSET 0)) LIMIT $5::bigint) AS ranges
	UNION ALL SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.group_key, j.limit_key FROM "coppice".jobs j WHERE EXISTS (SELECT FROM "coppice".workers w WHERE w.id = $4::bigint AND w.expires_at > now())
		AND NOT EXISTS (SELECT FROM "coppice".queues q WHERE q.name = $1::text AND (q.paused_at IS NOT NULL OR q.max_running IS NOT NULL))
		AND NOT (EXISTS (SELECT found.*
	FROM (SELECT unnest($7::smallint[]), unnest($8::timestamptz[]), unnest($9::bigint[]), unnest($10::smallint[]), unnest($11::timestamptz[]), unnest($12::bigint[]), unnest($13::bigint[])) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND j.group_key IS NULL AND j.limit_key IS NULL AND j.state || '' = 'ready'
			AND r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.priority = r.priority AND j.run_at = r.run_at) AS one
		UNION ALL
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND j.group_key IS NULL AND j.limit_key IS NULL AND j.state = 'ready'
			AND r.only_id = 0 AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
			AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id) ORDER BY j.priority, j.run_at, j.id) AS many) found
	WHERE true LIMIT 1 OFFSET 0)) AND j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND j.state = 'ready' AND coalesce(j.group_key, j.limit_key) IS NOT NULL
		AND j.unparked_at > now() - $14::bigint * interval '1 millisecond'
	ORDER BY j.unparked_at LIMIT $5::bigint FOR UPDATE OF j SKIP LOCKED) AS unparked) j ORDER BY j.priority, j.run_at, j.id LIMIT $5::bigint) j LEFT JOIN LATERAL (SELECT f.id, f.state = 'running' AS running, f.followed,
		f.parked AND f.tree_parked IS NULL AND (f.limit_key IS NULL OR f.followed) AS parked_for_group FROM "coppice".jobs f WHERE f.id = (
			SELECT coalesce((SELECT "coppice".next_in_group('coppice', id) FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0
				AND h.state <> 'running' AND (root_id, id) < (h.root_id, h.id) AND id + 0 < h.id ORDER BY root_id, id LIMIT 1), h.id)
			FROM "coppice".jobs h WHERE h.group_key = j.group_key AND h.state <> 'waiting'
			ORDER BY CASE WHEN h.state = 'running' THEN 0 ELSE h.id END LIMIT 1) LIMIT 1) f ON true
), flagged AS (
	UPDATE "coppice".jobs j SET followed = true
	FROM (SELECT DISTINCT first FROM examined WHERE running AND NOT followed) r
	CROSS JOIN LATERAL (SELECT l.id FROM "coppice".jobs l WHERE l.id = r.first FOR UPDATE SKIP LOCKED) l
	WHERE j.id = ANY (ARRAY[l.id])
	RETURNING j.id
), parked_heads AS (
	INSERT INTO "coppice".marks (queue, group_keys, limit_keys)
	SELECT $1::text, array_agg(DISTINCT j.group_key), '{}' FROM examined j
	WHERE CASE WHEN j.parked_for_group THEN (SELECT true FROM "coppice".jobs WHERE group_key = j.group_key AND (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0 LIMIT 1) END HAVING count(*) > 0
), parked AS (
	UPDATE "coppice".jobs j SET parked = true
	FROM examined
	WHERE j.ctid = examined.place AND examined.limit_key IS NULL AND examined.first <> examined.id
		AND (NOT examined.running OR examined.followed OR examined.first IN (SELECT id FROM flagged))
)
UPDATE "coppice".jobs j
SET worker_id = $4::bigint,
	followed = j.id IN (SELECT first FROM examined WHERE first <> id)
		OR EXISTS (SELECT FROM "coppice".jobs b WHERE b.group_key = j.group_key AND b.parked),
	state = 'running', claim_seq = j.claim_seq + 1, attempt = j.attempt + 1, ahead = $6::boolean,
	started_at = CASE WHEN j.attempt + 1 < j.max_attempts AND j.on_lost <> 'dead_letter' AND j.once_ms IS NULL
		AND (j.lost = 0 OR NOT $6::boolean AND j.max_suspects IS NULL) THEN now() END
WHERE j.ctid = ANY (ARRAY(SELECT place FROM examined WHERE first = id))
	AND NOT EXISTS (SELECT FROM examined WHERE limit_key IS NOT NULL)
RETURNING j.id, j.claim_seq, nullif(j.root_id, j.id), j.parent_id, j.kind, j.args, j.tags, j.meta, j.attempt, j.max_attempts,
	CASE WHEN j.round > 0 THEN ARRAY[j.lost, j.round, j.completed, j.dead, j.cancelled, j.removed] WHEN j.lost > 0 THEN ARRAY[j.lost] END,
	j.timeout_ms,
	CASE WHEN j.max_age_ms IS NOT NULL
		THEN (extract(epoch FROM coalesce(j.age_from, j.created_at) - now()) * 1000)::bigint + j.max_age_ms END,
	j.backoff_base_ms, j.backoff_cap_ms, j.backoff_factor, j.backoff_jitter, j.keep_ms,
	j.created_at, j.priority, j.run_at, j.checkpoint, CASE WHEN j.started_at IS NOT NULL THEN j.ctid END, j.once_ms,
	coalesce(-j.bulk_id, -1 - (hashtextextended(CASE WHEN strpos(j.meta::text, '"coppice.share"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> 'coppice.share' END, 0) & 4611686018427387903)), j.group_key, ''
