package store

import "context"

// adoptSQL gives new jobs ($2) the bulk operation of their parent ($1), if that still judges what it restored, and notes how many they are. The
// operation's row is only read: nobody who holds a job waits for it. By bulks_pkey and jobs_pkey; the jobs are this transaction's own.
const adoptSQL = `WITH adopted AS (
		UPDATE {s}.jobs SET bulk_id = $1::bigint, judged = true WHERE id = ANY ($2::bigint[]) AND (
			SELECT b.finished_at IS NULL AND (b.stop_share IS NOT NULL OR b.canary_trees IS NOT NULL AND NOT b.canary_passed)
			FROM {s}.bulks b WHERE b.id = $1::bigint)
		RETURNING id
	)
	INSERT INTO {s}.bulk_children (bulk_id, first_id, jobs) SELECT $1::bigint, min(id), count(*) FROM adopted HAVING count(*) > 0`

// adopt lets the canary and the stop condition of a bulk operation see the new children of a job that it restored; zero: none restored it.
func (s *Store) adopt(ctx context.Context, tx Tx, bulk int64, children []Inserted) error {
	if bulk == 0 {
		return nil
	}
	ids := make([]int64, 0, len(children))
	for _, c := range children {
		if !c.Skipped && !c.Duplicate {
			ids = append(ids, int64(c.ID))
		}
	}
	return s.run(ctx, tx, adoptSQL, bulk, ids)
}
