SELECT array(SELECT nextval('"coppice".job_ids'::regclass) FROM generate_series(1, $1::integer)), pg_current_xact_id()::text::bigint
