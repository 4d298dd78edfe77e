package lease

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// rowlessSQL lists $1 workers that have running jobs but no row, excluding $2. It skips from worker to worker in
// jobs_running, and only between the ids in workers: under an old snapshot, a worker has a dead entry for every job it
// has run. No locks.
const rowlessSQL = `
WITH RECURSIVE named AS (
	SELECT lag(id, 1, '-9223372036854775808') OVER (ORDER BY id) AS id, id AS below, false AS rowless
	FROM (SELECT id FROM {s}.workers UNION ALL SELECT 9223372036854775807) w
	UNION ALL
	SELECT (SELECT j.worker_id FROM {s}.jobs j WHERE j.state = 'running' AND j.worker_id > n.id AND j.worker_id < n.below
		ORDER BY j.worker_id LIMIT 1), n.below, true
	FROM named n WHERE n.id IS NOT NULL
)
SELECT id FROM named WHERE rowless AND id IS NOT NULL AND id <> ALL ($2::bigint[]) ORDER BY id LIMIT $1::integer`

// rowlessRest is how many rescues skip the search for workers without a row after it was cancelled.
const rowlessRest = 30

// rowlessWorkers lists workers whose row was deleted by hand, or by a rescue while a claim of theirs was in flight. It
// still reads the dead entries of workers that have stopped under an old snapshot. There is rarely anything to find, so
// if that takes too long it finds nothing until the entries are gone.
func rowlessWorkers(ctx context.Context, db *pgdb.DB, except []int64) (ids []int64, err error) {
	if pgdb.StateOf[rescueState](db).rowlessSkips.Add(-1) >= 0 {
		return nil, nil
	}
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.CancelAfter(slowSearch), pgdb.Step{
		SQL: db.SQL(rowlessSQL), Args: []any{int32(rescueWorkers), except},
		Rows: pgdb.ScanRows(&ids, pgx.RowTo[int64]),
	})
	if pgdb.IsStatementCancelled(err) {
		pgdb.StateOf[rescueState](db).rowlessSkips.Store(rowlessRest)
		return nil, nil
	}
	return ids, err
}
