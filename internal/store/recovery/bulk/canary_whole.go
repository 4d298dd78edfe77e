package bulk

import (
	"context"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// A canary that has taken the whole selection holds nothing back. The operation waits for its outcome only while workers can run its
// jobs, because the caller may start a worker, lift a hold or send a signal only after the operation has ended.

// canaryCanRunSQL reports whether one of the trees $1 has a job that is running, or that a live worker will run or end without an
// operator. The worker of package enginetest runs jobs only when its test calls it, so it counts only if $2 says so.
// The statement uses jobs_pkey, the index of a tree's jobs and queues_pkey, and scans workers, without locks.
const canaryCanRunSQL = `SELECT EXISTS (SELECT FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
		SELECT * FROM {s}.jobs WHERE id = u.root UNION ALL SELECT * FROM {s}.jobs WHERE root_id = u.root AND parent_id IS NOT NULL OFFSET 0) j
	WHERE j.state = 'running' OR ((j.state IN ('ready', 'scheduled') OR j.closing IS NOT NULL OR u.root IN (` + soonExamined + `))
		AND j.held IS NOT TRUE
		AND (SELECT paused_at FROM {s}.queues WHERE name = j.queue) IS NULL
		AND ($2::boolean OR EXISTS (SELECT FROM {s}.workers w WHERE w.expires_at > now() AND w.name <> 'enginetest' AND (j.` + jobsql.IsGroup + `
			OR (j.queue = ANY (w.queues) AND j.kind = ANY (CASE WHEN ` + jobsql.ShownRound + ` = 0 THEN w.kinds ELSE w.finalizes END)))))))`

// testWorker is true while the worker of package enginetest runs whatever becomes due.
type testWorker struct{ atomic.Bool }

// SetTestWorkerRunning tells the steps that use db whether they can rely on the worker of package enginetest.
func SetTestWorkerRunning(db *pgdb.DB, running bool) { pgdb.StateOf[testWorker](db).Store(running) }

func canaryCanRun(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow) (can bool, err error) {
	err = pgdb.ReadWithFixedPlan(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) error {
		trees := pgdb.Bigints(b.CanaryTrees)
		awaited, _, err := awaitedTrees(ctx, db, tx, trees)
		if err != nil {
			return err
		}
		args := []any{append(awaited, trees...), pgdb.StateOf[testWorker](db).Load()}
		return pgdb.QueryTx(ctx, tx, db.SQL(canaryCanRunSQL), args, pgdb.ScanTxRow(&can))
	})
	return can, err
}

// canaryIsAwaited reports whether the operation waits for the unfinished trees of its canary. A part of a rerun in a cluster always
// does, because the other nodes wait for its outcome.
func canaryIsAwaited(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow) (bool, error) {
	if !b.carried.CanaryIsAll || (b.Rerun != nil && b.span != nil) {
		return true, nil
	}
	return canaryCanRun(ctx, db, tx, b)
}

// failureJobsJoinCanary reports whether the deferred failure jobs are restored without waiting for the canary. They are if it has room
// for the whole selection, and no worker can run it.
func failureJobsJoinCanary(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow) (bool, error) {
	if left := len(b.carried.Deferred); left == 0 || b.inCurrentCanary()+left > b.Canary.Trees {
		return false, nil
	}
	can, err := canaryCanRun(ctx, db, tx, b)
	return !can, err
}
