WITH saved AS (
		UPDATE "coppice".bulks b SET state = $2::text, why = $3::text,
			finished_at = CASE WHEN $2::text IN ('stopped', 'done') THEN clock_timestamp() END,
			stepped_at = CASE WHEN $24::boolean THEN b.stepped_at ELSE clock_timestamp() END,
			after_at = $4::timestamptz, after_id = $5::bigint, paced_at = $6::timestamptz, tokens = $7::double precision,
			canary_at = $8::timestamptz, canary = $9::bigint[], canary_passed = $10::boolean, chunk = $11::integer, done = $12::bigint,
			entries = $13::bigint, trees = $14::bigint, jobs = $15::bigint, resumed = $16::bigint, refused = $17::bigint, failed = $18::bigint,
			refused_by = $19::json, refusals = $20::json, failures = $21::json, sums = $23::json,
			filter = CASE WHEN $2::text IN ('stopped', 'done') THEN CASE WHEN filter -> 'resolved_causes' IS NULL AND filter -> 'excluded_causes' IS NULL THEN filter
	ELSE (SELECT json_object_agg(key, value) FROM json_each(filter) WHERE key NOT IN ('resolved_causes', 'excluded_causes')) END ELSE filter END
		WHERE b.id = $1::bigint RETURNING finished_at, filter ->> 'queue' AS queue
	), audited AS (
		INSERT INTO "coppice".audit (action, queue, actor, reason, detail)
		SELECT $22::text, queue, 'coppice', $3::text,
			json_build_object('bulk', $1::bigint, 'done', $25::bigint, 'jobs', $15::bigint, 'refused', $17::bigint, 'failed', $18::bigint)
		FROM saved WHERE $22::text IS NOT NULL
	)
	SELECT finished_at FROM saved
