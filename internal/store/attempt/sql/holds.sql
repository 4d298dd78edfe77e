SELECT true FROM "coppice".jobs WHERE id = $1::bigint AND claim_seq = $2::bigint AND worker_id + 0 = $3::bigint
