SELECT d.id, d.root_id, d.claim_seq, CASE WHEN d.reason = 'by_hand' THEN 0 WHEN NOT (d.reason NOT IN ('by_hand', 'fail_fast') AND (d.reason <> 'never_sealed' OR NOT d.sealed)) THEN -1 ELSE d.restores END,
		d.round = 0 AND d.parent_id IS NULL AND NOT (d.effect IS NOT NULL), d.ctid FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT *, ctid FROM "coppice".dead_jobs d WHERE d.id = u.id OFFSET 0) d
