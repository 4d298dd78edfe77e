package bulk

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/schedule"
)

// stepsAwaitingNeeds is like waitingSteps for the steps that wait for needs in the trees $2. They have no name. It uses
// need_steps_waiting and jobs_pkey.
const stepsAwaitingNeeds = `SELECT j.*, '' FROM {s}.need_steps n
	CROSS JOIN LATERAL (SELECT id, root_id, parent_id, bulk_id FROM {s}.jobs WHERE id = n.job_id OFFSET 0) j
	WHERE n.root_id = ANY ($2::bigint[]) AND n.waiting_since IS NOT NULL`

// soonExamined selects the runs that a scheduler is about to examine. After a few seconds, there is no scheduler.
const soonExamined = `SELECT root_id FROM {s}.need_checks WHERE due_at > now() - interval '10 seconds' AND NOT ` + standing.WatchesRequest

// awaitedTreesSQL lists the runs with needs among the trees $1, and the runs that they wait for. It also reports whether any of those
// goes on without an operator. It uses jobs_tree and the indexes of [schedule.Awaited], without locks.
var awaitedTreesSQL = sync.OnceValue(func() string {
	return `WITH RECURSIVE ` + schedule.Awaited(`ARRAY(SELECT root_id FROM {s}.period_runs WHERE root_id = ANY ($1::bigint[]) AND has_needs)`) + `
	SELECT array_agg(DISTINCT a.root_id), bool_or(a.root_id IN (` + soonExamined + `) OR a.root_id IN (` + schedule.AdvancingSQL + `)
		OR (SELECT true FROM (SELECT * FROM {s}.jobs WHERE id = a.root_id
				UNION ALL SELECT * FROM {s}.jobs WHERE root_id = a.root_id AND parent_id IS NOT NULL OFFSET 0) j
			WHERE state = 'running' OR closing IS NOT NULL OR (state <> 'waiting' AND NOT held) LIMIT 1)) IS TRUE
	FROM awaited a WHERE a.root_id IS NOT NULL`
})

func awaitedTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, trees []int64) (awaited []int64, advancing bool, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(awaitedTreesSQL()), []any{trees}, pgdb.ScanTxRow(&awaited, &advancing))
	return awaited, advancing, err
}

// waitingRunsSQL lists the runs that wait for needs and have a job of the operation $1. It reads waiting_runs_pkey, and uses jobs_tree.
const waitingRunsSQL = `SELECT w.root_id FROM {s}.waiting_runs w WHERE w.root_id > 0 AND (SELECT true FROM {s}.jobs
	WHERE root_id = w.root_id AND parent_id IS NOT NULL AND (bulk_id = $1::bigint) IS TRUE LIMIT 1)`

// runsLeftWaiting returns the runs of a retry that wait for needs, once no work that could meet those is under way.
func runsLeftWaiting(ctx context.Context, db *pgdb.DB, id ID) ([]int64, error) {
	runs, err := db.QueryIDs(ctx, waitingRunsSQL, int64(id))
	if err != nil || len(runs) == 0 {
		return nil, err
	}
	var advancing bool
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(awaitedTreesSQL()), Args: []any{runs}, Rows: pgdb.ScanRow(nil, &advancing)})
	if err != nil || advancing {
		return nil, err
	}
	return runs, nil
}

// stillListedSQL reports whether the bulk rerun $1 has yet to reach one of the trees $2. It uses job_bulk_entries_pkey, without locks.
const stillListedSQL = `SELECT EXISTS (SELECT FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint AND ids && $2::bigint[])`

// canaryNeedsMore reports whether the canary can go on only after a run that the operation has yet to retry or rerun.
func canaryNeedsMore(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow) (more bool, err error) {
	awaited, advancing, err := awaitedTrees(ctx, db, tx, pgdb.Bigints(b.CanaryTrees))
	switch {
	case err != nil || advancing || len(awaited) == 0 || b.carried.CanaryIsAll:
		return false, err
	case b.Rerun != nil:
		err = pgdb.QueryTx(ctx, tx, db.SQL(stillListedSQL), []any{int64(b.ID), awaited}, pgdb.ScanTxRow(&more))
		return more, err
	case b.carried.Divided != nil && slices.Contains(awaited, b.carried.Divided.Root):
		return true, nil
	case slices.ContainsFunc(b.deferredTrees(), func(root int64) bool { return slices.Contains(awaited, root) }):
		return true, nil
	case b.cursor == nil:
		return false, nil
	}
	return b.request().HasMatchIn(ctx, db, tx, awaited, *b.cursor)
}

// widenCanary adds the next entries to the canary.
func (b *bulkRow) widenCanary() {
	b.canaryAt = nil
	b.carried.CanaryOffset = b.Tried()
}
