WITH used_up AS MATERIALIZED (
	SELECT l.key FROM (SELECT limit_key FROM (SELECT DISTINCT ON (j.priority, j.run_at, j.id) j.* FROM (SELECT * FROM (SELECT found.*
	FROM (SELECT unnest($5::smallint[]), unnest($6::timestamptz[]), unnest($7::bigint[]), unnest($8::smallint[]), unnest($9::timestamptz[]), unnest($10::bigint[]), unnest($11::bigint[])) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state || '' = 'ready'
			AND r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.priority = r.priority AND j.run_at = r.run_at) AS one
		UNION ALL
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready'
			AND r.only_id = 0 AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
			AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id) ORDER BY j.priority, j.run_at, j.id) AS many) found
	WHERE true LIMIT 100) AS ranges
	UNION ALL SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE true AND j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND j.state = 'ready' AND coalesce(j.group_key, j.limit_key) IS NOT NULL
		AND j.unparked_at > now() - $12::bigint * interval '1 millisecond'
	ORDER BY j.unparked_at LIMIT 100) AS unparked) j ORDER BY j.priority, j.run_at, j.id LIMIT 100) j WHERE only_limit GROUP BY limit_key HAVING count(*) >= 20) k
	CROSS JOIN LATERAL (SELECT * FROM "coppice".limits l WHERE l.key = k.limit_key OFFSET 0) l
	WHERE CASE WHEN l.rate IS NULL THEN greatest(0, least(
		CASE WHEN l.max_running IS NULL THEN 2147483647
			ELSE l.max_running - (SELECT count(*) FROM (
				SELECT FROM "coppice".jobs r WHERE r.limit_key BETWEEN l.key AND l.key AND r.state = 'running' ORDER BY r.limit_key) r) END,
		CASE WHEN l.rate IS NULL THEN 2147483647 ELSE floor(least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at))) + 1e-9) END))::bigint = 0 ELSE l.retry_at IS NOT NULL END
), parked AS (
	UPDATE "coppice".jobs j SET parked = true, followed = false, tree_parked = NULL
	WHERE j.ctid = ANY (ARRAY(
		SELECT j.ctid FROM "coppice".jobs j WHERE j.ctid = ANY (ARRAY(
			SELECT place FROM (SELECT DISTINCT ON (j.priority, j.run_at, j.id) j.* FROM (SELECT * FROM (SELECT found.*
	FROM (SELECT unnest($5::smallint[]), unnest($6::timestamptz[]), unnest($7::bigint[]), unnest($8::smallint[]), unnest($9::timestamptz[]), unnest($10::bigint[]), unnest($11::bigint[])) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state || '' = 'ready'
			AND r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.priority = r.priority AND j.run_at = r.run_at) AS one
		UNION ALL
		SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL) AND j.state = 'ready'
			AND r.only_id = 0 AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
			AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id) ORDER BY j.priority, j.run_at, j.id) AS many) found
	WHERE EXISTS (TABLE used_up) LIMIT $4::integer) AS ranges
	UNION ALL SELECT * FROM (SELECT j.ctid AS place, j.priority, j.run_at, j.id, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit FROM "coppice".jobs j WHERE EXISTS (TABLE used_up) AND j.queue = $1::text AND NOT j.held
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[]))) AND NOT j.parked AND j.state = 'ready' AND coalesce(j.group_key, j.limit_key) IS NOT NULL
		AND j.unparked_at > now() - $12::bigint * interval '1 millisecond'
	ORDER BY j.unparked_at LIMIT $4::integer) AS unparked) j ORDER BY j.priority, j.run_at, j.id LIMIT $4::integer) j WHERE only_limit AND limit_key = ANY (ARRAY(TABLE used_up))))
		FOR UPDATE SKIP LOCKED))
	RETURNING j.id
)
SELECT count(*) FROM parked
