package lease

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// errSlowSearch wraps the cancellation of a search for a dead worker's jobs.
var errSlowSearch = errors.New("the search for its jobs took too long, probably because of an old snapshot; see coppice doctor")

// rescueBatch describes one transaction of a worker's rescue.
type rescueBatch struct {
	worker      tree.WorkerID
	limit       int           // jobs
	after       tree.ID       // only higher ids; nonzero once a job was skipped
	searchLimit time.Duration // the bound on the search for the jobs
	list        *jobList      // the only jobs to look at; nil: search jobs_running

	// The transaction sets the following fields, even if it fails.

	last   tree.ID // the last job found; 0: none
	toLock []int64 // the jobs and their parents
	locked int     // jobs skipped because of locks
}

// rescueWorker rescues one worker's jobs until none are left or another process takes over. It halves a batch that is
// rejected or times out, and skips a job that fails by itself. It also skips locked jobs after waiting once. The list
// of its jobs may be nil.
func (r *rescuer) rescueWorker(ctx context.Context, worker tree.WorkerID, searchLimit time.Duration, list *jobList) error {
	size := &pgdb.StateOf[rescueState](r.db).size
	var rejected error
	var locked, tries int
	var after tree.ID
	for limit := r.limit; ; {
		var b rescueBatch
		var result txRescue
		err := r.db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) (err error) {
			b = rescueBatch{worker: worker, limit: size.Limit(limit), after: after, searchLimit: searchLimit, list: list}
			result, err = r.rescueBatch(ctx, tx, &b)
			return err
		})
		cancelled := pgdb.IsStatementCancelled(err)
		switch {
		case err == nil:
			size.Grow(result.jobs())
			addRescued(&r.total, result.Rescued)
			result.deaths.Report(r.db)
			limit, locked = min(2*limit, r.limit), locked+b.locked
			switch {
			case rejected == nil && locked == 0:
				if result.Workers > 0 || result.jobs() == 0 {
					return nil
				}
			case b.last > 0:
				after = b.last
			case rejected != nil:
				return rejected
			default:
				return fmt.Errorf("%d jobs: %w", locked, storetype.ErrLocked)
			}
		case errors.Is(err, pgdb.ErrTreeChanged): // try again
		case pgdb.IsLockTimeout(err):
			found, err := settle.LocksAfterTimeout(ctx, r.db, err, b.toLock, &tries)
			if err != nil {
				return err
			}
			maps.Copy(r.locks, found)
		case b.last == 0 && cancelled:
			return fmt.Errorf("%w: %w", errSlowSearch, err)
		case b.last == 0, !cancelled && !pgdb.IsRejected(err):
			return err
		case b.limit > 1:
			if cancelled {
				size.Shrink(b.limit)
			}
			limit = b.limit / 2
		default:
			rejected, after = fmt.Errorf("job %d: %w", b.last, err), b.last
		}
	}
}

// lockExpiredSQL locks a worker's row if its lease is still expired (workers_pkey), and returns whether its jobs may be
// rescued. That is also so if it has no row, since the lease then cannot be renewed. It also returns what earlier
// transactions of the rescue have counted.
const lockExpiredSQL = `
WITH mine AS MATERIALIZED (SELECT running_at_death FROM {s}.workers WHERE id = $1::bigint AND ` + leaseEndSQL + ` < now() FOR UPDATE SKIP LOCKED)
SELECT EXISTS (SELECT FROM mine) OR NOT EXISTS (SELECT FROM {s}.workers WHERE id = $1::bigint), coalesce((SELECT running_at_death FROM mine), 0)`

// lostJobsSQL lists $2 jobs of worker $1 above the id $3. It uses jobs_running and takes no locks.
const lostJobsSQL = `SELECT ` + lostColumns + ` FROM {s}.jobs
WHERE state = 'running' AND worker_id = $1::bigint AND id > $3::bigint ORDER BY id LIMIT $2::integer`

// listedJobsSQL is lostJobsSQL for the jobs with the ascending ids $4. It uses jobs_pkey.
const listedJobsSQL = `SELECT h.* FROM unnest($4::bigint[]) AS u(job) CROSS JOIN LATERAL (
	SELECT ` + lostColumns + ` FROM {s}.jobs WHERE id = ANY (ARRAY[u.job]) AND worker_id + 0 = $1::bigint OFFSET 0) h
WHERE u.job > $3::bigint LIMIT $2::integer`

// rescueBatch is one transaction of a rescue. It deletes the worker's row if no jobs remain.
func (r *rescuer) rescueBatch(ctx context.Context, tx pgx.Tx, b *rescueBatch) (result txRescue, err error) {
	var expired bool
	l := &loss{worker: b.worker}
	if err := tx.QueryRow(ctx, r.db.SQL(lockExpiredSQL), int64(b.worker)).Scan(&expired, &l.running); err != nil || !expired {
		return result, err
	}
	if cluster.NumberOf(b.worker) != 0 { // it may also have run jobs of other nodes
		l.running = max(l.running, 2)
	}
	var jobs []lostJob
	search := pgdb.Step{
		SQL: r.db.SQL(lostJobsSQL), Args: []any{int64(b.worker), int32(b.limit), int64(b.after)},
		Rows: pgdb.ScanRows(&jobs, rowToLostJob),
	}
	if b.list != nil {
		var lease string
		if err := tx.QueryRow(ctx, r.db.SQL(expiredLeaseSQL), int64(b.worker)).Scan(&lease); err != nil || lease != b.list.lease {
			return result, err // the list may be incomplete, so the next rescue searches again
		}
		search.SQL, search.Args = r.db.SQL(listedJobsSQL), append(search.Args, b.list.ids)
	}
	steps := append(boundedSearch(b.searchLimit, search), pgdb.Step{SQL: `ROLLBACK TO search`}) // which restores the session's timeouts
	if err := pgdb.BatchInSavepoint(ctx, tx, "search", steps...); err != nil {
		return result, err
	}
	n := len(jobs)
	l.count(jobs, n == b.limit)
	found := l.outcomes(jobs) // provisional; they determine which rows to lock
	if n > 0 {
		b.last = found[n-1].ID
	}
	if found, err = r.withoutLocked(ctx, tx, found); err != nil {
		return result, err
	}
	if found, err = tryRescueLocks(ctx, r.db, tx, found); err != nil {
		return result, err
	}
	b.locked = n - len(found)
	b.toLock, _ = settle.LockOrder(found)
	outcomes, err := lockLost(ctx, r.db, tx, l, found)
	if err != nil {
		return result, err
	}
	if result, err = writeLost(ctx, r.db, tx, l, outcomes); err != nil {
		return result, err
	}
	if n == b.limit || b.after > 0 || b.locked > 0 {
		_, err = tx.Exec(ctx, r.db.SQL(`UPDATE {s}.workers SET running_at_death = $2::integer WHERE id = $1::bigint`), int64(b.worker), int32(l.running))
		return result, err
	}
	result.Workers = 1
	_, err = tx.Exec(ctx, r.db.SQL(`DELETE FROM {s}.workers WHERE id = $1::bigint`), int64(b.worker))
	return result, err
}

// withoutLocked removes the outcomes that known locks block. The transactions that hold these may hold more, so it then
// looks for further locks, which is faster than waiting for a lock timeout.
func (r *rescuer) withoutLocked(ctx context.Context, tx pgx.Tx, outcomes []*settle.Outcome) ([]*settle.Outcome, error) {
	if outcomes = slices.DeleteFunc(outcomes, r.locks.Block); len(r.locks) == 0 || len(outcomes) == 0 {
		return outcomes, nil
	}
	rows, _ := settle.LockOrder(outcomes)
	found, err := settle.FindHeldLocks(ctx, r.db, tx, rows)
	maps.Copy(r.locks, found)
	return slices.DeleteFunc(outcomes, r.locks.Block), err
}
