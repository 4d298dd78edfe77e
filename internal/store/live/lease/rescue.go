package lease

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func addRescued(r *storetype.Rescued, more storetype.Rescued) {
	r.Workers += more.Workers
	r.Retried += more.Retried
	r.DeadLettered += more.DeadLettered
	r.Stopped += more.Stopped
	r.Woken = pgdb.Union(r.Woken, more.Woken)
	r.Closing = pgdb.Union(r.Closing, more.Closing)
	r.Ended = append(r.Ended, more.Ended...)
	r.Suspects = append(r.Suspects, more.Suspects...)
}

// SuspectAfter is how many workers must die while holding a job before it is reported as the likely cause.
const SuspectAfter = 3

// workersPerPage is how many workers a rescue lists per query.
const workersPerPage = 100

// takeOverBatch is how many jobs one transaction of [TakeOver] rescues.
const takeOverBatch = 1_000

// rescueState is what a store remembers from one rescue to the next.
type rescueState struct {
	size      pgdb.BatchSize // jobs per transaction
	skipsLeft atomic.Int64   // searches for workers without a row that are still to be skipped, if positive
	search    backgroundSearch
}

// rescuer holds the state of one rescue pass.
type rescuer struct {
	db    *pgdb.DB
	limit int          // jobs per transaction
	locks settle.Locks // the locks found so far; the jobs that they block are skipped
	total storetype.Rescued

	unfinished []int64                 // workers that still have jobs, or that another process is rescuing
	slow       map[tree.WorkerID]error // the errors of quick searches that did not finish
	errs       []error
}

// Rescue recovers the running jobs of workers whose lease has expired by the database clock, earliest expiry first, in
// transactions of limit jobs (at least 1). A job returns to its queue, or is dead-lettered if it ran its last attempt alone
// or its [tree.OnLost] policy requires it. Any number of processes may call it concurrently. See
// docs/internals/leases.md, Rescue, for the protocol. Jobs whose worker has no row come next. If an old snapshot makes a
// worker's jobs slow to find, they come last. If the search takes over seven seconds, Rescue returns an error and leaves
// it running in the background for a later call; see [StopSearch].
//
// Locks: the worker's row, SKIP LOCKED, under which the lease is rechecked; the rescue locks that are free; then jobs and
// parents by ascending id, like a settle.
func Rescue(ctx context.Context, db *pgdb.DB, limit int) (storetype.Rescued, error) {
	if err := ExtendLeases(ctx, db, func() time.Duration { return 0 }); err != nil {
		return storetype.Rescued{}, fmt.Errorf("rescue: %w", err)
	}
	r := &rescuer{
		db: db, limit: limit, locks: settle.Locks{}, slow: map[tree.WorkerID]error{},
		unfinished: []int64{}, // not nil, which is sent as NULL
	}
	if r.rescueListed(ctx, r.listExpired) && r.rescueListed(ctx, r.listUnregistered) {
		r.rescueSlow(ctx)
	}
	return r.total, errors.Join(r.errs...)
}

// rescueListed rescues the workers that list returns, page by page, and reports whether the database is available.
func (r *rescuer) rescueListed(ctx context.Context, list func(context.Context) ([]int64, error)) bool {
	for {
		ids, err := list(ctx)
		if err != nil {
			r.errs = append(r.errs, fmt.Errorf("rescue: %w", err))
			return false
		}
		for _, id := range ids {
			before := r.total.Workers
			err := r.rescueWorker(ctx, tree.WorkerID(id), quickSearch, nil)
			if errors.Is(err, errSlowSearch) {
				r.slow[tree.WorkerID(id)] = err
			} else if !r.record(tree.WorkerID(id), err) {
				return false
			}
			if r.total.Workers == before {
				r.unfinished = append(r.unfinished, id)
			}
		}
		if len(ids) < workersPerPage {
			return true
		}
	}
}

// rescueSlow gives the slow searches more time. It stops at the first that still does not finish, so that the pass ends,
// and repeats that one in the background. The order is random, or that worker would hold up the same others on every pass.
func (r *rescuer) rescueSlow(ctx context.Context) {
	search := &pgdb.StateOf[rescueState](r.db).search
	list, running := search.poll()
	if list != nil && r.slow[list.worker] != nil {
		if !r.record(list.worker, r.rescueWorker(ctx, list.worker, quickSearch, list)) {
			return
		}
		delete(r.slow, list.worker)
	}
	workers := slices.Collect(maps.Keys(r.slow))
	for _, i := range rand.Perm(len(workers)) {
		worker := workers[i]
		if worker == running {
			r.record(worker, r.slow[worker])
			continue
		}
		err := r.rescueWorker(ctx, worker, longRescueSearch, nil)
		if errors.Is(err, errSlowSearch) {
			search.start(ctx, r.db, worker)
		}
		if !r.record(worker, err) || errors.Is(err, errSlowSearch) {
			return
		}
	}
}

// record keeps the error of a worker's rescue, if any, and reports whether other workers can still be rescued.
func (r *rescuer) record(worker tree.WorkerID, err error) bool {
	if err != nil {
		r.errs = append(r.errs, fmt.Errorf("rescue from worker %d: %w", worker, err))
	}
	return err == nil || concernsOneWorker(err)
}

// concernsOneWorker reports whether the error of a worker's rescue leaves the database available for those of others.
func concernsOneWorker(err error) bool {
	return pgdb.IsRejected(err) || pgdb.IsStatementCancelled(err) || pgdb.IsLockTimeout(err)
}

// expiredSQL lists $1 workers whose lease has expired, excluding $2. It scans workers, without locks.
const expiredSQL = `SELECT id FROM {s}.workers WHERE ` + leaseEndSQL + ` < now() AND id <> ALL ($2::bigint[])
	ORDER BY expires_at LIMIT $1::integer`

func (r *rescuer) listExpired(ctx context.Context) ([]int64, error) {
	return pgdb.PollAll(ctx, r.db, pgdb.TxOptions{}, pgx.RowTo[int64], expiredSQL, int32(workersPerPage), r.unfinished)
}

// unregisteredSQL lists $1 workers that have running jobs but no row, excluding $2. It skips from worker to worker in
// jobs_running, and only between the ids in workers: under an old snapshot, a worker has a dead entry for every job it
// has run. No locks.
const unregisteredSQL = `
WITH RECURSIVE gaps AS (
	SELECT lag(id, 1, '-9223372036854775808') OVER (ORDER BY id) AS id, id AS below, false AS unregistered
	FROM (SELECT id FROM {s}.workers UNION ALL SELECT 9223372036854775807) w
	UNION ALL
	SELECT (SELECT j.worker_id FROM {s}.jobs j WHERE j.state = 'running' AND j.worker_id > n.id AND j.worker_id < n.below
		ORDER BY j.worker_id LIMIT 1), n.below, true
	FROM gaps n WHERE n.id IS NOT NULL
)
SELECT id FROM gaps WHERE unregistered AND id IS NOT NULL AND id <> ALL ($2::bigint[]) ORDER BY id LIMIT $1::integer`

// unregisteredSkips is how many rescues skip the search for workers without a row after it was cancelled.
const unregisteredSkips = 30

// listUnregistered lists workers whose row was deleted manually, or by a rescue while a claim of theirs was in flight. It
// still reads the dead entries of workers that have stopped under an old snapshot. There is rarely anything to find, so
// if that takes too long it finds nothing until the entries are gone.
func (r *rescuer) listUnregistered(ctx context.Context) (ids []int64, err error) {
	skipsLeft := &pgdb.StateOf[rescueState](r.db).skipsLeft
	if skipsLeft.Add(-1) >= 0 {
		return nil, nil
	}
	err = pgdb.Poll(ctx, r.db, pgdb.TxOptions{}, pgdb.CancelAfter(quickSearch), pgdb.Step{
		SQL: r.db.SQL(unregisteredSQL), Args: []any{int32(workersPerPage), r.unfinished},
		Rows: pgdb.ScanRows(&ids, pgx.RowTo[int64]),
	})
	if pgdb.IsStatementCancelled(err) {
		skipsLeft.Store(unregisteredSkips)
		return nil, nil
	}
	return ids, err
}

// TakeOver ends the leases of earlier workers with the same name as this one and recovers their jobs, like
// [Rescue]. Use it only for names that one process has at a time. An earlier worker that is still alive loses its
// claims and registers again. Jobs that are locked, that the server rejects or that take long to find are left to a
// reaper, without an error. Locks: the earlier workers' rows, then as Rescue.
func TakeOver(ctx context.Context, db *pgdb.DB, id tree.WorkerID) (storetype.Rescued, error) {
	earlier, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[int64], `
		UPDATE {s}.workers w SET expires_at = '-infinity' FROM {s}.workers self
		WHERE self.id = $1::bigint AND w.name = self.name AND w.id < self.id RETURNING w.id`, int64(id))
	if err != nil {
		return storetype.Rescued{}, fmt.Errorf("take over from earlier workers: %w", err)
	}
	r := &rescuer{db: db, limit: takeOverBatch, locks: settle.Locks{}}
	for _, worker := range earlier {
		if err := r.rescueWorker(ctx, tree.WorkerID(worker), quickSearch, nil); err != nil && !concernsOneWorker(err) {
			return r.total, fmt.Errorf("take over from earlier workers: %w", err)
		}
	}
	return r.total, nil
}
