package deadletter

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// leftParent is a live parent after dead children have left it.
type leftParent struct {
	id        int64
	root      tree.ID
	queue     string
	runnable  bool
	cancelled bool // for want of a child
}

// leftParentsSQL uses jobs_pkey. The rows are already locked.
var leftParentsSQL = `SELECT p.* FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
	SELECT id, root_id, queue, state <> 'waiting', closing IS NOT DISTINCT FROM 'cancelled' AND ` + jobsql.MissingChild("j") + ` IS NOT NULL
	FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) p`

// eachLeftParent visits the parents that are live. The statement that removed their children cannot return their state, because
// a trigger cancels those that require these children only when it ends.
func eachLeftParent(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parents []int64, visit func(leftParent)) error {
	if len(parents) == 0 {
		return nil
	}
	var p leftParent
	columns := []any{&p.id, (*int64)(&p.root), &p.queue, &p.runnable, &p.cancelled}
	return pgdb.QueryTx(ctx, tx, db.SQL(leftParentsSQL), []any{parents}, pgdb.ScanEach(columns, func() { visit(p) }))
}

// cancelledBySkipSQL counts the live parents ($2) that require one of the dead letters $1, using dead_jobs_pkey.
var cancelledBySkipSQL = `SELECT count(*) FROM (` + jobsql.FinalizersAbove(`SELECT d.* FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT parent_id, kind, state FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d`) + `) f
	WHERE cancelled AND (id IN (SELECT unnest($2::bigint[]))) IS TRUE`

// countCancelledBySkip predicts how many live parents the skipped dead letters would take with them.
func countCancelledBySkip(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, skip *skipSet) (n int, err error) {
	if len(skip.perParent) > 0 {
		args := []any{pgdb.SortedKeys(skip.jobs), pgdb.SortedKeys(skip.perParent)}
		err = pgdb.QueryTx(ctx, tx, db.SQL(cancelledBySkipSQL), args, pgdb.ScanTxRow(&n))
	}
	return n, err
}

// leaveParentsSQL counts dead children in another counter of their locked parents. arrays has the parents and the numbers.
func leaveParentsSQL(counter, arrays string) string {
	return `live_parents AS (
			UPDATE {s}.jobs p SET dead = p.dead + m.dead, ` + counter + ` = p.` + counter + ` - m.dead,
				stalled_at = CASE WHEN ` + jobsql.Tolerated + ` THEN NULL ELSE p.stalled_at END,
				state = CASE WHEN p.state <> 'waiting' OR NOT ` + jobsql.CanFinalize + ` THEN p.state
					WHEN p.run_at > now() THEN 'scheduled' ELSE 'ready' END
			FROM (SELECT id, 0 AS n, -removed AS dead FROM unnest(` + arrays + `) AS u(id, removed)) m
			WHERE p.id = ANY (ARRAY[m.id])
		), dead_parents AS (
			UPDATE {s}.dead_jobs p SET dead = p.dead - m.n, ` + counter + ` = p.` + counter + ` + m.n
			FROM unnest(` + arrays + `) AS m(id, n) WHERE p.id = ANY (ARRAY[m.id])
		)`
}
