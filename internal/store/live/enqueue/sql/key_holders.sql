WITH live AS (SELECT dedup_key, id, closing IS NOT NULL, CASE WHEN state = 'waiting' AND closing IS NULL
		THEN (SELECT true FROM "coppice".jobs s WHERE s.root_id = j.root_id AND state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL LIMIT 1) END IS TRUE, ((state IN ('ready', 'scheduled') AND round = 0 OR (blocked_on IS NOT NULL) AND strpos(meta::text, '"coppice.open_ms"') = 0) AND closing IS NULL) IS TRUE,
		CASE WHEN parent_id IS NOT NULL AND ((SELECT meta FROM "coppice".jobs WHERE id = j.parent_id)::text ~ '[{,] *"coppice[.]on_missing": *"cancel"') IS TRUE THEN kind ELSE '' END,
		current_setting('synchronous_standby_names') <> '', false, once_key IS NOT NULL
	FROM "coppice".jobs j WHERE dedup_key = ANY ($1::text[]))
	SELECT dedup_key, job_id, false, false, false, '', current_setting('synchronous_standby_names') <> '', true, false
	FROM "coppice".completed_holders($1::text[]) WHERE (SELECT count(*) FROM live) < cardinality($1::text[])
	UNION ALL SELECT * FROM live
