UPDATE "coppice".jobs j SET worker_id = NULL, round = j.round + 1, started_at = coalesce(j.started_at, now()),
	attempt = CASE WHEN b.no_progress THEN j.attempt ELSE 0 END, restores = CASE WHEN b.no_progress THEN j.restores ELSE 0 END,
	meta = CASE WHEN j.round > 0 THEN j.meta
		WHEN j.meta IS NULL OR strpos(j.meta::text, ':') = 0 THEN ('{' || '"coppice.fanned_out":"' || j.id || '"' || '}')::json
		WHEN left(j.meta::text, 1) = '{' THEN ('{' || '"coppice.fanned_out":"' || j.id || '"' || ',' || substr(j.meta::text, 2))::json ELSE j.meta END, skipped_hash = nullif(b.skipped_hash, 0), fanned_out_in_tx = coalesce(nullif($8::boolean, false), j.fanned_out_in_tx),
	steps = CASE WHEN j.steps IS NOT NULL THEN '{}'::json END, max_suspects = NULL, pending = j.pending + b.children, progress = coalesce(b.progress, j.progress),
	checkpoint = coalesce(b.checkpoint::json, j.checkpoint), round_checkpoint = coalesce(b.checkpoint::json, j.checkpoint),
	sealed = b.seal_ms IS NULL, seal_by = statement_timestamp() + b.seal_ms * interval '1 millisecond',
	state = CASE WHEN j.pending + b.children > 0 OR b.seal_ms IS NOT NULL THEN 'waiting'
		WHEN j.run_at > now() THEN 'scheduled' ELSE 'ready' END
FROM unnest($1::text[]::tid[], $2::integer[], $3::bigint[], $4::boolean[], $5::real[], $6::text[], $7::bigint[])
	WITH ORDINALITY AS b(location, children, seal_ms, no_progress, progress, checkpoint, skipped_hash, n)
WHERE j.ctid = b.location
RETURNING b.n, j.state = 'waiting'
