package store

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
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

// A search for workers without a row still reads the dead entries of workers that have stopped since the snapshot was
// taken. It rarely finds any, so one that takes over slowSearch is not repeated for searchRest.
const (
	slowSearch = 2 * time.Second
	searchRest = 5 * time.Minute
)

// rareSearch spaces out a search that has become slow. The zero value allows it.
type rareSearch struct {
	next atomic.Pointer[time.Time]
}

func (r *rareSearch) resting(now time.Time) bool {
	next := r.next.Load()
	return next != nil && now.Before(*next)
}

// ran records a search that returned err.
func (r *rareSearch) ran(began, ended time.Time, err error) {
	if ended.Sub(began) > slowSearch || IsStatementCancelled(err) {
		r.next.Store(new(ended.Add(searchRest)))
	}
}

// rowlessWorkers lists workers whose row was deleted by hand, or by a rescue while a claim of theirs was in flight.
func (s *Store) rowlessWorkers(ctx context.Context, except []int64) ([]int64, error) {
	began := time.Now()
	if s.rowless.resting(began) {
		return nil, nil
	}
	ids, err := readRowsBy(ctx, s, pgx.RowTo[int64], rowlessSQL, int32(rescueWorkers), except)
	if len(ids) == 0 {
		s.rowless.ran(began, time.Now(), err)
	}
	return ids, err
}
