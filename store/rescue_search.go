package store

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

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
func (s *Store) heldBy(ctx context.Context, tx pgx.Tx, worker tree.WorkerID, look *lookAtLost) (held []*Ending, err error) {
	list := step{
		sql: s.sql(heldBySQL), args: []any{int64(worker), int32(look.limit), int64(look.after)},
		rows: scanRows(&held, lost(worker, false)),
	}
	steps := []step{cancelAfter(slowSearch), list, {sql: `ROLLBACK TO search`}} // which ends the shorter timeout
	if look.among != nil {
		list.sql, list.args = s.sql(heldAmongSQL), append(list.args, look.among)
		steps = []step{list}
	}
	err = batchInSavepoint(ctx, tx, "search", steps...)
	return held, err
}

// searchBudget is the server time that one [Store.Rescue] spends in findSlowly, so that it reaches the other workers.
const searchBudget = 15 * time.Second

// findSlowly sets look.among after heldBy was cancelled. It spends at most the server time in budget, and reduces that.
// The store keeps one unfinished search; passes reach its worker first, because they go in the order of expiry.
func (s *Store) findSlowly(ctx context.Context, worker tree.WorkerID, look *lookAtLost, budget *time.Duration) error {
	if *budget <= 0 {
		return errSearchUnfinished
	}
	search := stateOf[rescueState](s).unfinished.Swap(nil)
	if search == nil || search.worker != worker || !search.beat.Equal(look.beat) {
		search = &rangedSearch{worker: worker, beat: look.beat}
	}
	if err := s.searchRanges(ctx, search, 4*slowSearch, budget); err != nil {
		stateOf[rescueState](s).unfinished.Store(search)
		return err
	}
	look.among = append([]int64{}, holdingIDs(search.found)...)
	return nil
}

// slowSearch is how long a search of jobs_running may take.
const slowSearch = 2 * time.Second

// rescueState is what a store remembers from one rescue to the next.
type rescueState struct {
	size         BatchSize // jobs of a dead worker
	unfinished   atomic.Pointer[rangedSearch]
	rowlessSkips atomic.Int64 // searches for workers without a row that are left to skip, if positive
}
