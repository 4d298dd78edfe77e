package lease

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// These list $2 jobs of worker $1 above the id $3, without locks: by jobs_running, and among the ids $4 by jobs_pkey.
const (
	heldBySQL = `SELECT ` + lostColumns + ` FROM {s}.jobs
WHERE state = 'running' AND worker_id = $1::bigint AND id > $3::bigint ORDER BY id LIMIT $2::integer`
	heldAmongSQL = `SELECT h.* FROM unnest($4::bigint[]) AS u(job) CROSS JOIN LATERAL (
	SELECT ` + lostColumns + ` FROM {s}.jobs WHERE id = ANY (ARRAY[u.job]) AND worker_id + 0 = $1::bigint OFFSET 0) h
WHERE u.job > $3::bigint LIMIT $2::integer`
)

// heldBy lists a worker's running jobs, with provisional outcomes. These determine which rows to lock.
func heldBy(ctx context.Context, db *pgdb.DB, tx pgx.Tx, worker tree.WorkerID, look *lookAtLost) (held []*settle.Outcome, err error) {
	list := pgdb.Step{
		SQL: db.SQL(heldBySQL), Args: []any{int64(worker), int32(look.limit), int64(look.after)},
		Rows: pgdb.ScanRows(&held, lost(worker, false)),
	}
	steps := []pgdb.Step{pgdb.CancelAfter(slowSearch), list, {SQL: `ROLLBACK TO search`}} // which ends the shorter timeout
	if look.among != nil {
		list.SQL, list.Args = db.SQL(heldAmongSQL), append(list.Args, look.among)
		steps = []pgdb.Step{list}
	}
	err = pgdb.BatchInSavepoint(ctx, tx, "search", steps...)
	return held, err
}

// searchBudget is the server time that one [Rescue] spends in findSlowly, so that it reaches the other workers.
const searchBudget = 15 * time.Second

// findSlowly sets look.among after heldBy was cancelled. It spends at most the server time in budget, and reduces that.
// The store keeps one unfinished search; passes reach its worker first, because they go in the order of expiry.
func findSlowly(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, look *lookAtLost, budget *time.Duration) error {
	if *budget <= 0 {
		return pgdb.ErrSearchUnfinished
	}
	search := pgdb.StateOf[rescueState](db).unfinished.Swap(nil)
	if search == nil || search.worker != worker || !search.beat.Equal(look.beat) {
		search = &rangedSearch{worker: worker, beat: look.beat}
	}
	if err := searchRanges(ctx, db, search, 4*slowSearch, budget); err != nil {
		pgdb.StateOf[rescueState](db).unfinished.Store(search)
		return err
	}
	look.among = append([]int64{}, holdingIDs(search.found)...)
	return nil
}

// slowSearch is how long a search of jobs_running may take.
const slowSearch = 2 * time.Second

// rescueState is what a store remembers from one rescue to the next.
type rescueState struct {
	size         pgdb.BatchSize // jobs of a dead worker
	unfinished   atomic.Pointer[rangedSearch]
	rowlessSkips atomic.Int64 // searches for workers without a row that are left to skip, if positive
}
