package enqueue

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// adoptSQL assigns new jobs ($2) to their parent's bulk operation ($1) and records their number, if the operation's
// canary or stop condition is still active. It only reads the operation's row, because a transaction that has locked a
// job must not wait for it. It uses bulks_pkey and jobs_pkey; the jobs were inserted by this transaction.
const adoptSQL = `WITH adopted AS (
		UPDATE {s}.jobs SET bulk_id = $1::bigint, judged = true WHERE id = ANY ($2::bigint[]) AND (
			SELECT b.finished_at IS NULL AND (b.stop_share IS NOT NULL OR b.canary_trees IS NOT NULL AND NOT b.canary_passed)
			FROM {s}.bulks b WHERE b.id = $1::bigint)
		RETURNING id
	)
	INSERT INTO {s}.bulk_children (bulk_id, first_id, jobs) SELECT $1::bigint, min(id), count(*) FROM adopted HAVING count(*) > 0`

// adopt makes a bulk operation's canary and stop condition count the new children of a job that it restored. bulk is
// zero if no operation restored the job.
func adopt(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk int64, children []Inserted) error {
	if bulk == 0 {
		return nil
	}
	ids := make([]int64, 0, len(children))
	for _, c := range children {
		if !c.Skipped && !c.Duplicate {
			ids = append(ids, int64(c.ID))
		}
	}
	return db.ExecTx(ctx, tx, adoptSQL, bulk, ids)
}
