package bulk

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
)

// failureJobsOfSQL lists those of the trees $1 that are failure jobs of the trees $2. It uses failure_jobs_pkey, without locks.
const failureJobsOfSQL = `SELECT u.root FROM unnest($1::bigint[]) AS u(root)
	WHERE (SELECT root_id FROM {s}.failure_jobs WHERE job_id = u.root) IN (SELECT unnest($2::bigint[]))`

// deferLaterPeriods defers the scheduled runs of a list that would otherwise start before a run of an earlier period, and adds
// them to deferred. Their failure jobs must not overtake them, and so are deferred too.
func deferLaterPeriods(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, list []deadletter.Entry, deferred []deferral) ([]deferral, error) {
	if b.Kind != KindRetry || b.carried.Retrying != nil || len(b.carried.Deferred) >= maxDeferred {
		return deferred, nil
	}
	batch := newStepBatch(list, list)
	runs, err := b.request().OutOfTurn(ctx, db, pgdb.PgxTx(tx), batch.todo, b.deferredTrees())
	if err != nil {
		return nil, err
	}
	found := pgdb.Column(runs, func(root int64) deferral { return deferral{Root: root, After: b.cursor, Turn: true} })
	for _, d := range b.carried.Deferred {
		if d.Turn {
			runs = append(runs, d.Root)
		}
	}
	if len(runs) == 0 {
		return deferred, nil
	}
	rows, _ := tx.Query(ctx, db.SQL(failureJobsOfSQL), pgdb.SortedUnique(batch.trees), runs) // CollectRows returns the error
	failureJobs, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	for _, root := range failureJobs {
		found = append(found, deferral{Root: root, After: b.cursor, FailureJob: true})
	}
	return batch.deferEntries(deferred, found), err
}

// nextInTurn divides deferred trees into those that can be restored next, in the order in which they died, and the rest. Without
// a run that waits for its turn, that is all of them.
func nextInTurn(ctx context.Context, db *pgdb.DB, tx pgx.Tx, free []deferral) (next, rest []deferral, err error) {
	if !slices.ContainsFunc(free, func(d deferral) bool { return d.Turn }) {
		return free, nil, nil
	}
	place := map[int64]int{}
	for i, d := range free {
		place[d.Root] = i
	}
	turns, err := schedule.ByPeriod(ctx, db, pgdb.PgxTx(tx), pgdb.SortedKeys(place))
	if err != nil || len(turns) == 0 {
		return free, nil, err
	}
	after := free[place[turns[0].Root]].After // a batch has one cursor
	reached := map[string]int{}
	taken := map[int64]bool{}
	for _, t := range turns {
		if i := place[t.Root]; i >= reached[t.Schedule] && sameKey(free[i].After, after) {
			next = append(next, free[i])
			taken[t.Root] = true
			reached[t.Schedule] = i
		} else {
			reached[t.Schedule] = len(free)
		}
	}
	return next, pgdb.Without(free, func(d deferral) bool { return taken[d.Root] }), nil
}
