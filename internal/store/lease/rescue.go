package lease

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// RescueResult is the result of a rescue.
type RescueResult struct {
	Workers      int       // workers with an expired lease and no jobs left
	Retried      int       // jobs that went back to their queue
	DeadLettered int       // jobs that went to the dead-letter queue as lost
	Stopped      int       // jobs that had been asked to stop and ended as requested
	Woken        []string  // queues in which something became ready
	Closing      []tree.ID // trees that need a [control.Sweep]
	Ended        []tree.ID // awaited jobs that ended
	Suspects     []tree.ID // started jobs that have lost SuspectAfter or more workers, and may be the cause
}

// SuspectAfter is how many workers must die while holding a job before it is suspected as the cause.
const SuspectAfter = 3

// rescueWorkers is how many workers a rescue lists per query.
const rescueWorkers = 100

// leaseEnd is when a worker's lease expires. After a server start every worker gets a full lease, because none could
// renew during the downtime and outcomes from that period have yet to arrive.
const leaseEnd = `CASE WHEN isfinite(expires_at) AND pg_postmaster_start_time() <= now() THEN greatest(expires_at, pg_postmaster_start_time() + (expires_at - beat_at)) ELSE expires_at END`

// sameOutage is true for a worker if an extension now belongs to the last counted outage. Each reaper reports an outage
// separately, so all reports within a lease of the first count as one.
const sameOutage = `now() <= outage_at + (expires_at - beat_at)`

// maxOutages bounds the outages for which a silent worker's lease is extended. A reaper cannot tell an outage from its
// own problems, so without a bound slow reapers would keep a dead worker alive forever.
const maxOutages = `3`

// anewSQL shifts leases later by $1 milliseconds, but lets none start in the future. This also corrects heartbeats that
// are in the future because the clock moved backward, which would delay a dead worker's rescue. It scans workers.
// Locks: the changed rows, without waiting.
const anewSQL = `UPDATE {s}.workers SET beat_at = least(now(), beat_at + $1::bigint * interval '1 millisecond'),
	expires_at = least(now(), beat_at + $1::bigint * interval '1 millisecond') + (expires_at - beat_at),
	outages = CASE WHEN ` + sameOutage + ` THEN outages ELSE outages + 1 END,
	outage_at = CASE WHEN ` + sameOutage + ` THEN least(outage_at, now()) ELSE now() END
WHERE id IN (SELECT id FROM {s}.workers
	WHERE isfinite(expires_at) AND (beat_at > now() + interval '10 seconds' OR $1::bigint > 0 AND (outages < ` + maxOutages + ` OR ` + sameOutage + `))
	FOR UPDATE SKIP LOCKED)`

// expiredSQL lists $1 workers whose lease has expired, excluding $2. It scans workers, without locks.
const expiredSQL = `SELECT id FROM {s}.workers WHERE ` + leaseEnd + ` < now() AND id <> ALL ($2::bigint[]) ORDER BY expires_at LIMIT $1::integer`

// Rescue recovers the running jobs of workers whose lease has expired by the database clock, earliest expiry first, in
// transactions of limit jobs (at least 1). A job returns to its queue, or is dead-lettered if it has no attempts left
// or its [tree.OnLost] policy requires it. Any number of processes may call it concurrently. See
// docs/internals/leases.md, Rescue, for the protocol. Jobs whose worker has no row are rescued last. If an old snapshot
// makes a worker's jobs slow to find, Rescue returns an error for that worker after 15 seconds, and the next call
// continues the search.
//
// Locks: the worker's row, SKIP LOCKED, under which the lease is rechecked; then jobs and parents by ascending id, like
// a settle.
func Rescue(ctx context.Context, db *pgdb.DB, limit int) (RescueResult, error) {
	var total RescueResult
	if err := ExtendLeases(ctx, db, func() time.Duration { return 0 }); err != nil {
		return total, fmt.Errorf("rescue: %w", err)
	}
	var failed []error // one worker's error does not stop the others' rescue
	locks, left, budget := settle.Locks{}, []int64{}, searchBudget
	// rescueListed rescues the workers that list returns, page by page, and reports whether the database is available.
	rescueListed := func(list func(ctx context.Context, db *pgdb.DB, except []int64) ([]int64, error)) bool {
		for {
			silent, err := list(ctx, db, left)
			if err != nil {
				failed = append(failed, fmt.Errorf("rescue: %w", err))
				return false
			}
			for _, id := range silent {
				before := total.Workers
				if err := rescueAll(ctx, db, tree.WorkerID(id), limit, locks, &budget, &total); err != nil {
					failed = append(failed, fmt.Errorf("rescue from worker %d: %w", id, err))
					if !ofOneWorker(err) {
						return false
					}
				}
				if total.Workers == before { // jobs remain, or another process is rescuing them
					left = append(left, id)
				}
			}
			if len(silent) < rescueWorkers {
				return true
			}
		}
	}
	if rescueListed(expiredWorkers) {
		rescueListed(rowlessWorkers)
	}
	slices.Sort(total.Woken)
	total.Woken = slices.Compact(total.Woken)
	slices.Sort(total.Closing)
	total.Closing = slices.Compact(total.Closing)
	return total, errors.Join(failed...)
}

func expiredWorkers(ctx context.Context, db *pgdb.DB, except []int64) ([]int64, error) {
	return db.QueryIDs(ctx, expiredSQL, int32(rescueWorkers), except)
}

// ExtendLeases credits workers with the time during which the server was unreachable and no lease could be renewed. A
// reaper calls it after an outage and before the next rescue, so that pending outcomes can still be written. A dead
// worker counts as alive for that much longer, at most one lease from now. A worker gets at most three extensions
// between heartbeats; calls within a lease of the first count as one. outage returns the outage's length so far. It is
// called after the server has responded, since the outage may last until then.
func ExtendLeases(ctx context.Context, db *pgdb.DB, outage func() time.Duration) error {
	err := db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, db.SQL(anewSQL), pgdb.Millis(outage()))
		return err
	})
	if err != nil {
		return fmt.Errorf("extend leases: %w", err)
	}
	return nil
}

// TakeOver ends the leases of earlier workers with the same name as this one and recovers their jobs, like
// [Rescue]. Use it only for names that one process has at a time. An earlier worker that is still alive loses its
// claims and registers again. Jobs that are locked, that the server rejects or that take long to find are left to a
// reaper, without an error. Locks: the earlier workers' rows, then as Rescue.
func TakeOver(ctx context.Context, db *pgdb.DB, id tree.WorkerID) (RescueResult, error) {
	var total RescueResult
	before, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[int64], `UPDATE {s}.workers w SET expires_at = '-infinity' FROM {s}.workers mine
		WHERE mine.id = $1::bigint AND w.name = mine.name AND w.id < mine.id RETURNING w.id`, int64(id))
	if err != nil {
		return total, fmt.Errorf("take over from earlier workers: %w", err)
	}
	locks := settle.Locks{}
	for _, old := range before {
		err = rescueAll(ctx, db, tree.WorkerID(old), rescueChunk, locks, new(time.Duration), &total)
		if ofOneWorker(err) {
			err = nil // a reaper rescues the rest or reports why it cannot
		}
		if err != nil {
			break
		}
	}
	if err != nil {
		return total, fmt.Errorf("take over from earlier workers: %w", err)
	}
	return total, nil
}

// rescueChunk is how many of a worker's jobs one transaction rescues.
const rescueChunk = 1_000

// ofOneWorker reports whether the error of a worker's rescue leaves the database available for those of others.
func ofOneWorker(err error) bool {
	return pgdb.IsRejected(err) || pgdb.IsStatementCancelled(err) || pgdb.IsLockTimeout(err) || errors.Is(err, pgdb.ErrSearchUnfinished)
}

// rescueAll rescues one worker's jobs, limit per transaction, until none are left or another process takes over. It
// halves a batch that is rejected or times out, and skips a job that fails by itself. It also skips locked jobs after
// waiting once. locks holds the known locks, and rescueAll adds to it. budget is as for findSlowly.
func rescueAll(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, limit int, locks settle.Locks, budget *time.Duration, total *RescueResult) error {
	var refused error
	var locked, tries int
	look, most := lookAtLost{locks: locks}, limit
	for {
		look.limit = pgdb.StateOf[rescueState](db).size.Limit(most)
		var one RescueResult
		err := db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) (err error) {
			one, err = rescueFrom(ctx, db, tx, worker, &look)
			return err
		})
		switch {
		case err == nil:
			locked += look.locked
		case errors.Is(err, pgdb.ErrTreeChanged):
			continue
		case pgdb.IsLockTimeout(err):
			found, err := settle.InTheWay(ctx, db, err, look.rows, &tries)
			if err != nil {
				return err
			}
			maps.Copy(locks, found)
			continue
		case look.last == 0 && look.among == nil && pgdb.IsStatementCancelled(err):
			if err := findSlowly(ctx, db, worker, &look, budget); err != nil {
				return err
			}
			continue
		case look.last == 0 && (look.among == nil || look.limit == 1), !pgdb.IsRejected(err) && !pgdb.IsStatementCancelled(err):
			return err
		case look.limit > 1:
			if pgdb.IsStatementCancelled(err) {
				pgdb.StateOf[rescueState](db).size.Shrink(look.limit)
			}
			most = look.limit / 2
			continue
		default:
			refused, look.after = fmt.Errorf("job %d: %w", look.last, err), look.last
			continue
		}
		most = min(2*most, limit)
		pgdb.StateOf[rescueState](db).size.Grow(one.Retried + one.DeadLettered + one.Stopped)
		total.Workers += one.Workers
		total.Retried += one.Retried
		total.DeadLettered += one.DeadLettered
		total.Stopped += one.Stopped
		total.Woken = append(total.Woken, one.Woken...)
		total.Closing = append(total.Closing, one.Closing...)
		total.Ended = append(total.Ended, one.Ended...)
		total.Suspects = append(total.Suspects, one.Suspects...)
		switch {
		case refused == nil && locked == 0:
			if one.Workers > 0 || one.Retried+one.DeadLettered+one.Stopped == 0 {
				return nil
			}
		case look.last > 0:
			look.after = look.last
		case refused != nil:
			return refused
		default:
			return fmt.Errorf("%d jobs: %w", locked, pgdb.ErrLocked)
		}
	}
}

// lookAtLost holds the inputs and findings of a rescue transaction. The findings are valid even if it fails.
type lookAtLost struct {
	limit int          // jobs
	after tree.ID      // only higher ids; nonzero once a job was skipped
	locks settle.Locks // known locks; the jobs they block are skipped
	among []int64      // the worker's jobs, ascending, if one statement could not find them in time; otherwise nil
	beat  time.Time    // the worker's last heartbeat; zero without a row

	last   tree.ID // the last job found; 0: none
	rows   []int64 // the rows to lock
	locked int     // jobs skipped because of locks
}

// rescueFrom is one transaction of a rescue.
func rescueFrom(ctx context.Context, db *pgdb.DB, tx pgx.Tx, worker tree.WorkerID, look *lookAtLost) (out RescueResult, err error) {
	look.last, look.rows, look.locked = 0, nil, 0
	// Lock the worker's row if its lease is still expired. Without a row, the lease cannot be renewed.
	var silent bool
	var beat pgtype.Timestamptz
	err = tx.QueryRow(ctx, db.SQL(`
		WITH mine AS MATERIALIZED (
			SELECT beat_at FROM {s}.workers WHERE id = $1::bigint AND `+leaseEnd+` < now() FOR UPDATE SKIP LOCKED)
		SELECT EXISTS (SELECT FROM mine) OR NOT EXISTS (SELECT FROM {s}.workers WHERE id = $1::bigint), (SELECT beat_at FROM mine)`),
		int64(worker)).Scan(&silent, &beat)
	if err != nil || !silent {
		return out, err
	}
	if !beat.Time.Equal(look.beat) { // it may have claimed more jobs since they were listed
		look.beat, look.among = beat.Time, nil
	}
	held, err := heldBy(ctx, db, tx, worker, look)
	if err != nil {
		return out, err
	}
	all := len(held)
	if all > 0 {
		look.last = held[all-1].ID
	}
	held = slices.DeleteFunc(held, look.locks.Block)
	if len(look.locks) > 0 && len(held) > 0 { // the same transactions may lock more; checking beats waiting
		rows, _ := settle.LockOrder(held)
		found, err := settle.FindHeldLocks(ctx, db, tx, rows)
		if err != nil {
			return out, err
		}
		maps.Copy(look.locks, found)
		held = slices.DeleteFunc(held, look.locks.Block)
	}
	look.locked = all - len(held)
	if len(held) > 0 {
		look.rows, _ = settle.LockOrder(held)
		endings, err := lostBy(ctx, db, tx, worker, held, false)
		if err == nil {
			err = settleLost(ctx, db, tx, worker, endings, &out)
		}
		if err != nil {
			return out, err
		}
	}
	if all == look.limit || look.after > 0 || look.locked > 0 {
		return out, nil // jobs may remain, so keep the worker's row
	}
	out.Workers = 1
	_, err = tx.Exec(ctx, db.SQL(`DELETE FROM {s}.workers WHERE id = $1::bigint`), int64(worker))
	return out, err
}

// lostColumns determine the outcome of a running job whose worker is lost.
const lostColumns = `id, claim_seq, coalesce(parent_id, 0), round, attempt >= max_attempts OR on_lost = 'dead_letter', closing IS NOT NULL,
	queue, coalesce(group_key, ''), coalesce(limit_key, ''), coalesce(effect, ''), started_at IS NULL, ahead AND lost = 0`

// lost returns a function that reads lostColumns and decides the job's outcome. begun means that the caller knows the
// handlers have started.
func lost(worker tree.WorkerID, begun bool) pgx.RowToFunc[*settle.Outcome] {
	return func(row pgx.CollectableRow) (*settle.Outcome, error) {
		e := &settle.Outcome{End: settle.Retry, Outcome: tree.OutcomeLost, Error: fmt.Sprintf("worker %d died: its lease ran out while it held the job", worker)}
		var give, stopped, waited, unsure bool
		var effect string
		err := row.Scan(&e.ID, &e.Seq, &e.ParentID, &e.Round, &give, &stopped, &e.Queue, &e.Keys.Group, &e.Keys.Limit, &effect, &waited, &unsure)
		if effect != "" {
			e.Error += fmt.Sprintf(", in the middle of the step %q", effect)
		}
		switch {
		case stopped:
			e.End = settle.Stopped
		case effect != "":
			e.End, e.Reason = settle.Dead, tree.ReasonEffectInFlight
		case waited, unsure && !begun && !give: // not started, or possibly not; the next claim records the start
			e.End, e.Outcome, e.Error = settle.Released, "", ""
		case give:
			e.End, e.Reason = settle.Dead, tree.ReasonLost
		}
		return e, err
	}
}

// lostBy locks a lost worker's jobs and the parents of those expected to end, then decides the outcome of each job that
// the worker still holds, from its row alone (jobs_pkey). It decides under the locks because a worker that was only
// frozen may start a job until then. It returns pgdb.ErrTreeChanged if a job must now end but its parent is not locked.
func lostBy(ctx context.Context, db *pgdb.DB, tx pgx.Tx, worker tree.WorkerID, held []*settle.Outcome, begun bool) ([]*settle.Outcome, error) {
	locked, parents := settle.LockOrder(held)
	for _, st := range []pgdb.Step{
		{SQL: pgdb.TxOptions{LockWait: pgdb.BriefWait}.Settings()},
		{SQL: db.SQL(settle.LockSQL), Args: []any{locked}},
		{SQL: db.SQL(settle.LockDeadSQL), Args: []any{parents}},
	} {
		if _, err := tx.Exec(ctx, st.SQL, st.Args...); err != nil {
			return nil, err
		}
	}
	ids, _ := settle.FenceArgs(held)
	rows, err := tx.Query(ctx, db.SQL(`SELECT `+lostColumns+` FROM {s}.jobs
		WHERE id = ANY ($1::bigint[]) AND worker_id + 0 = $2::bigint ORDER BY id`), ids, int64(worker))
	if err != nil {
		return nil, err
	}
	endings, err := pgx.CollectRows(rows, lost(worker, begun))
	if _, now := settle.LockOrder(endings); err == nil && len(pgdb.Union(parents, now)) > len(parents) {
		err = pgdb.ErrTreeChanged
	}
	return endings, err
}

// settleLost ends the attempts as a settle of the dead worker would have. Their rows are locked.
func settleLost(ctx context.Context, db *pgdb.DB, tx pgx.Tx, worker tree.WorkerID, endings []*settle.Outcome, out *RescueResult) error {
	if len(endings) == 0 {
		return nil
	}
	done := settle.NewSettleReader(len(endings))
	ids, _ := settle.FenceArgs(endings)
	var dead, back, stopped []*settle.Outcome
	for _, e := range endings {
		switch e.End {
		case settle.Dead:
			dead = append(dead, e)
		case settle.Stopped:
			stopped = append(stopped, e)
		default:
			back = append(back, e)
		}
	}
	steps := []pgdb.Step{
		{
			SQL: db.SQL(`WITH more AS (UPDATE {s}.jobs SET lost = lost + 1 WHERE id = ANY ($1::bigint[]) AND worker_id = $2::bigint RETURNING id, lost, started_at)
				SELECT id FROM more WHERE lost >= $3::integer AND started_at IS NOT NULL ORDER BY id`),
			Args: []any{ids, int64(worker), int32(SuspectAfter)},
			Rows: pgdb.ScanRows(&out.Suspects, pgx.RowTo[tree.ID]),
		},
		{SQL: db.SQL(settle.DeadLetterSQL), Args: settle.DeadLetterArgs(worker, dead), Rows: done.Read},
		{SQL: db.SQL(settle.RescheduleSQL), Args: settle.RescheduleArgs(worker, back), Rows: done.Read},
		{SQL: db.SQL(settle.StopSQL), Args: settle.StopArgs(worker, stopped), Rows: done.Read},
	}
	steps = append(steps, settle.UnparkSteps(db, endings)...)
	for _, st := range steps {
		rows, err := tx.Query(ctx, st.SQL, st.Args...)
		if err != nil {
			return err
		}
		if st.Rows != nil {
			err = st.Rows(rows)
		}
		rows.Close()
		if err == nil {
			err = rows.Err()
		}
		if err != nil {
			return err
		}
	}
	settled := done.Settled(endings)
	out.Closing, out.Ended = settled.Closing, settled.Ended
	// Wake every job's queue, since a limited queue now has free capacity.
	for _, e := range endings {
		settled.Woken = append(settled.Woken, e.Queue)
	}
	slices.Sort(settled.Woken)
	out.Woken = slices.Compact(settled.Woken)
	out.Retried, out.DeadLettered, out.Stopped = len(back), len(dead), len(stopped)
	return nil
}
