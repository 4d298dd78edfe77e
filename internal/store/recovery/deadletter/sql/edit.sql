WITH found AS MATERIALIZED (
		SELECT u.*, j.* FROM unnest($1::bigint[], $2::text[], $3::text[], $4::smallint[], $5::integer[], $6::text[], $7::text[], $8::text[], $9::text[])
			AS u(id, new_args, new_tags, new_priority, new_max_attempts, new_key, step, step_result, args_before)
		CROSS JOIN LATERAL (
			SELECT root_id, queue, args, tags, priority, max_attempts,
				(u.step IS NULL OR strpos(', ' || effect || ', ', ', ' || u.step || ', ') > 0) IS TRUE AS fits
			FROM "coppice".dead_jobs WHERE id = u.id OFFSET 0 FOR UPDATE) j
	), edited AS (
		UPDATE "coppice".dead_jobs d SET args = coalesce(p.new_args::json, d.args),
			tags = CASE WHEN p.new_tags IS NULL THEN d.tags ELSE nullif(ARRAY(SELECT json_array_elements_text(p.new_tags::json)), '{}') END,
			priority = coalesce(p.new_priority, d.priority), max_attempts = coalesce(p.new_max_attempts, d.max_attempts),
			dropped_key = coalesce(p.new_key, d.dropped_key), effect = CASE WHEN p.step IS NULL THEN d.effect ELSE nullif(left(right(
	replace(', ' || d.effect || ', ', ', ' || p.step || ', ', ', '), -2), -2), '') END, restores = 0,
			steps = CASE WHEN p.step IS NULL THEN d.steps ELSE CASE WHEN coalesce(d.steps::text, '{}') = '{}' THEN json_build_object(p.step::text, p.step_result::text::json)
		ELSE (left(d.steps::text, -1) || ', ' || right(json_build_object(p.step::text, p.step_result::text::json)::text, -1))::json END END
		FROM found p WHERE d.id = ANY (ARRAY[p.id]) AND p.fits
		RETURNING p.root_id, p.id, p.queue, CASE WHEN p.step IS NULL THEN json_build_object(
	'before', json_build_object('args', coalesce(p.args_before::json, p.args), 'tags', p.tags, 'priority', p.priority,
		'max_attempts', p.max_attempts),
	'after', json_build_object('args', d.args, 'tags', d.tags, 'priority', d.priority, 'max_attempts', d.max_attempts))
			ELSE json_build_object(
	'before', json_build_object('args', coalesce(p.args_before::json, p.args), 'tags', p.tags, 'priority', p.priority,
		'max_attempts', p.max_attempts),
	'after', json_build_object('args', d.args, 'tags', d.tags, 'priority', d.priority, 'max_attempts', d.max_attempts), 'step_done', p.step, 'step_result', p.step_result::json) END AS detail
	), audited AS (
		INSERT INTO "coppice".audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT root_id, id, 'edit', queue, $10::text, $11::text, detail FROM edited
	)
	SELECT id, fits FROM found
