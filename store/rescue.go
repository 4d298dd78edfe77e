package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// Rescued is what a rescue did.
type Rescued struct {
	Workers      int       // whose lease was over and who have no jobs left
	Retried      int       // jobs that went back to their queue
	DeadLettered int       // jobs that went to the dead-letter queue as lost
	Stopped      int       // jobs that had been asked to stop, and ended so
	Woken        []string  // queues in which something became ready
	Closing      []tree.ID // trees that want a [Store.Sweep]
	Ended        []tree.ID // jobs that ended and whose end somebody waits for
	Suspects     []tree.ID // jobs that had begun, and that SuspectAfter workers or more have died with: they may be why
}

// SuspectAfter is how many workers die with a job before it is suspected.
const SuspectAfter = 3

// rescueWorkers is how many workers a rescue looks at in one go.
const rescueWorkers = 100

// leaseEnd is when the lease of a row of workers is over. A server that has just started gives everybody the time of a lease to be heard: nobody could
// renew any while it was away, and the outcomes of what ended meanwhile are on their way.
const leaseEnd = `CASE WHEN isfinite(expires_at) AND pg_postmaster_start_time() <= now() THEN greatest(expires_at, pg_postmaster_start_time() + (expires_at - beat_at)) ELSE expires_at END`

// sameOutage says of a row of workers that an extension now belongs to the outage that was counted last. Each reaper reports an outage
// separately, so all reports within a lease of the first count as one.
const sameOutage = `now() <= outage_at + (expires_at - beat_at)`

// maxOutages is for how many outages the lease of a silent worker is extended. A reaper cannot tell an outage from trouble of its own, so
// without a bound slow reapers would keep a dead worker alive for ever.
const maxOutages = `3`

// anewSQL moves leases later by $1 milliseconds, but lets none begin after now. That also corrects those whose last beat is in the future because the
// clock has gone back: a dead worker would keep its jobs for as long. Reads workers whole. Locks: the rows that it changes, without waiting.
const anewSQL = `UPDATE {s}.workers SET beat_at = least(now(), beat_at + $1::bigint * interval '1 millisecond'),
	expires_at = least(now(), beat_at + $1::bigint * interval '1 millisecond') + (expires_at - beat_at),
	outages = CASE WHEN ` + sameOutage + ` THEN outages ELSE outages + 1 END,
	outage_at = CASE WHEN ` + sameOutage + ` THEN least(outage_at, now()) ELSE now() END
WHERE id IN (SELECT id FROM {s}.workers
	WHERE isfinite(expires_at) AND (beat_at > now() + interval '10 seconds' OR $1::bigint > 0 AND (outages < ` + maxOutages + ` OR ` + sameOutage + `))
	FOR UPDATE SKIP LOCKED)`

// silentSQL lists workers whose lease is over, but for $2, and those that jobs name although they have no row: the distinct
// workers of jobs_running, found by skipping from one to the next.
const silentSQL = `
WITH RECURSIVE named AS (
	(SELECT worker_id FROM {s}.jobs WHERE state = 'running' ORDER BY worker_id LIMIT 1)
	UNION ALL
	SELECT (SELECT j.worker_id FROM {s}.jobs j WHERE j.state = 'running' AND j.worker_id > n.worker_id
		ORDER BY j.worker_id LIMIT 1)
	FROM named n WHERE n.worker_id IS NOT NULL
)
SELECT id FROM (
	(SELECT id, expires_at FROM {s}.workers WHERE ` + leaseEnd + ` < now() AND id <> ALL ($2::bigint[]) ORDER BY expires_at LIMIT $1::integer)
	UNION ALL
	SELECT worker_id, '-infinity' FROM named n
	WHERE worker_id IS NOT NULL AND worker_id <> ALL ($2::bigint[]) AND NOT EXISTS (SELECT FROM {s}.workers w WHERE w.id = n.worker_id)
) AS silent ORDER BY expires_at LIMIT $1::integer`

// Rescue takes back the running jobs of workers whose lease is over by the database's clock, beginning with
// the lease that ended first, in transactions of limit jobs (at least 1). A job goes back to its queue if it
// has attempts left; otherwise, or if its [tree.OnLost] policy says so, to the dead-letter queue. Many
// processes may rescue at once. docs/internals.md, Lease, has the protocol.
//
// Locks: the worker's row, SKIP LOCKED, where the lease is checked again; then jobs and parents in ascending
// id, like a settle.
func (s *Store) Rescue(ctx context.Context, limit int) (Rescued, error) {
	var total Rescued
	if err := s.ExtendLeases(ctx, func() time.Duration { return 0 }); err != nil {
		return total, fmt.Errorf("rescue: %w", err)
	}
	var failed []error // of one worker: the others are rescued all the same
	locks, left := Locks{}, []int64{}
	for more := true; more; {
		silent, err := readRowsBy(ctx, s, pgx.RowTo[int64], silentSQL, int32(rescueWorkers), left)
		if err != nil {
			return total, fmt.Errorf("rescue: %w", err)
		}
		more = len(silent) == rescueWorkers
		for _, id := range silent {
			before := total.Workers
			if err := s.rescueAll(ctx, tree.WorkerID(id), limit, locks, &total); err != nil {
				failed = append(failed, fmt.Errorf("rescue from worker %d: %w", id, err))
				if !IsRefused(err) && !IsStatementCancelled(err) && !IsLockedOut(err) {
					more = false // the database is away
					break
				}
			}
			if total.Workers == before { // something is left, or others are at it
				left = append(left, id)
			}
		}
	}
	slices.Sort(total.Woken)
	total.Woken = slices.Compact(total.Woken)
	slices.Sort(total.Closing)
	total.Closing = slices.Compact(total.Closing)
	return total, errors.Join(failed...)
}

// ExtendLeases gives workers back the time during which the server was out of reach and nobody could renew a
// lease. A reaper calls it after an outage, before it rescues again: the outcomes of jobs that ended
// meanwhile are still on their way. A worker that really died counts as alive for that much longer, at most one lease from now.
// Between two of its beats a worker gets this for three outages; calls within a lease of the first count as one outage.
// outage returns its length so far. It is called once the server has answered, since the outage may last until then.
func (s *Store) ExtendLeases(ctx context.Context, outage func() time.Duration) error {
	err := s.atomically(ctx, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, s.sql(anewSQL), millis(outage()))
		return err
	})
	if err != nil {
		return fmt.Errorf("extend leases: %w", err)
	}
	return nil
}

// TakeOver takes back, like [Store.Rescue], the jobs of earlier workers with the same name as this one, and
// ends their leases. It is for names that only one process has at a time. If an earlier one is alive after
// all, it loses its claims and registers again. What the server refuses to move, or others keep locked, is left
// to a reaper, and is no error. Locks: their rows, and as Rescue.
func (s *Store) TakeOver(ctx context.Context, id tree.WorkerID) (Rescued, error) {
	var total Rescued
	rows, err := s.pool.Query(ctx, s.sql(`UPDATE {s}.workers w SET expires_at = '-infinity' FROM {s}.workers mine
		WHERE mine.id = $1::bigint AND w.name = mine.name AND w.id < mine.id RETURNING w.id`), int64(id))
	if err != nil {
		return total, fmt.Errorf("take over from earlier workers: %w", err)
	}
	before, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	locks := Locks{}
	for _, old := range before {
		err = s.rescueAll(ctx, tree.WorkerID(old), rescueChunk, locks, &total)
		if IsLockedOut(err) || IsRefused(err) || IsStatementCancelled(err) {
			err = nil // a reaper takes back what is left, or says why it cannot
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

// rescueChunk is how many jobs of a worker one transaction takes back.
const rescueChunk = 1_000

// rescueAll takes back what one worker held, limit jobs a transaction, until nothing is left or others are at it. Of jobs
// that the server refuses, or cuts off, half as many are tried next, and what it will not take by itself is left behind. So are jobs that others keep locked, for
// which it waits once: locks are those that are known, and it adds to them.
func (s *Store) rescueAll(ctx context.Context, worker tree.WorkerID, limit int, locks Locks, total *Rescued) error {
	var refused error
	var locked, tries int
	look, most := lookAtLost{locks: locks}, limit
	for {
		look.limit = s.most.rescue.Of(most)
		var one Rescued
		err := s.atomically(ctx, func(tx pgx.Tx) (err error) {
			one, err = s.rescueFrom(ctx, tx, worker, &look)
			return err
		})
		switch {
		case err == nil:
			locked += look.locked
		case errors.Is(err, errMoved):
			continue
		case IsLockedOut(err):
			found, err := s.inTheWay(ctx, err, look.rows, &tries)
			if err != nil {
				return err
			}
			maps.Copy(locks, found)
			continue
		case look.last == 0 || (!IsRefused(err) && !IsStatementCancelled(err)):
			return err
		case look.limit > 1:
			if IsStatementCancelled(err) {
				s.most.rescue.CutOff(look.limit)
			}
			most = look.limit / 2
			continue
		default:
			refused, look.after = fmt.Errorf("job %d: %w", look.last, err), look.last
			continue
		}
		most = min(2*most, limit)
		s.most.rescue.Through(one.Retried + one.DeadLettered + one.Stopped)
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
			return fmt.Errorf("%d jobs: %w", locked, errLocked)
		}
	}
}

// lookAtLost is what a transaction of a rescue looks at, and what it found, also when it fails.
type lookAtLost struct {
	limit int     // jobs
	after tree.ID // with ids above it; above 0 once something was left behind
	locks Locks   // known ones: what they block is passed by

	last   tree.ID // of the jobs; 0: there are none
	rows   []int64 // that it locks
	locked int     // jobs that it passed by
}

// rescueFrom is one transaction of a rescue.
func (s *Store) rescueFrom(ctx context.Context, tx pgx.Tx, worker tree.WorkerID, look *lookAtLost) (out Rescued, err error) {
	look.last, look.rows, look.locked = 0, nil, 0
	// The row is locked if it is there and silent still; if it is not there, nobody can renew it.
	var silent bool
	err = tx.QueryRow(ctx, s.sql(`
		WITH mine AS MATERIALIZED (
			SELECT FROM {s}.workers WHERE id = $1::bigint AND `+leaseEnd+` < now() FOR UPDATE SKIP LOCKED)
		SELECT EXISTS (SELECT FROM mine) OR NOT EXISTS (SELECT FROM {s}.workers WHERE id = $1::bigint)`),
		int64(worker)).Scan(&silent)
	if err != nil || !silent {
		return out, err
	}
	held, err := s.heldBy(ctx, tx, worker, look.limit, look.after)
	if err != nil {
		return out, err
	}
	all := len(held)
	if all > 0 {
		look.last = held[all-1].ID
	}
	held = slices.DeleteFunc(held, look.locks.Block)
	if len(look.locks) > 0 && len(held) > 0 { // whose transactions may keep more: to look is quicker than to wait
		rows, _ := lockOrder(held)
		found, err := s.keptLocked(ctx, tx, rows)
		if err != nil {
			return out, err
		}
		maps.Copy(look.locks, found)
		held = slices.DeleteFunc(held, look.locks.Block)
	}
	look.locked = all - len(held)
	if len(held) > 0 {
		look.rows, _ = lockOrder(held)
		endings, err := s.lostBy(ctx, tx, worker, held, false)
		if err == nil {
			err = s.settleLost(ctx, tx, worker, endings, &out)
		}
		if err != nil {
			return out, err
		}
	}
	if all == look.limit || look.after > 0 || look.locked > 0 {
		return out, nil // there may be more: the worker's row stays until they are back
	}
	out.Workers = 1
	_, err = tx.Exec(ctx, s.sql(`DELETE FROM {s}.workers WHERE id = $1::bigint`), int64(worker))
	return out, err
}

// lostColumns are what decides about a running job whose worker is silent.
const lostColumns = `id, claim_seq, coalesce(parent_id, 0), round, attempt >= max_attempts OR on_lost = 'dead_letter', closing IS NOT NULL,
	queue, coalesce(group_key, ''), coalesce(limit_key, ''), coalesce(effect, ''), started_at IS NULL, ahead AND lost = 0`

// lost reads lostColumns, and decides. begun: whoever asks has seen that the handlers run.
func lost(worker tree.WorkerID, begun bool) pgx.RowToFunc[*Ending] {
	return func(row pgx.CollectableRow) (*Ending, error) {
		e := &Ending{End: EndRetry, Outcome: tree.OutcomeLost, Error: fmt.Sprintf("worker %d died: its lease ran out while it held the job", worker)}
		var give, stopped, waited, unsure bool
		var effect string
		err := row.Scan(&e.ID, &e.Seq, &e.ParentID, &e.Round, &give, &stopped, &e.Queue, &e.Keys.Group, &e.Keys.Limit, &effect, &waited, &unsure)
		if effect != "" {
			e.Error += fmt.Sprintf(", in the middle of the step %q", effect)
		}
		switch {
		case stopped:
			e.End = EndStopped
		case effect != "":
			e.End, e.Reason = EndDead, tree.ReasonEffectInFlight
		case waited, unsure && !begun && !give: // its handler has not begun, or may not have: the next claim has that noted
			e.End, e.Outcome, e.Error = EndReleased, "", ""
		case give:
			e.End, e.Reason = EndDead, tree.ReasonLost
		}
		return e, err
	}
}

// heldBy lists jobs that a worker runs, by jobs_running, and what becomes of them as far as can be seen without locks: that is how it knows what to lock.
func (s *Store) heldBy(ctx context.Context, tx pgx.Tx, worker tree.WorkerID, limit int, after tree.ID) ([]*Ending, error) {
	rows, err := tx.Query(ctx, s.sql(`SELECT `+lostColumns+` FROM {s}.jobs
		WHERE state = 'running' AND worker_id = $1::bigint AND id > $3::bigint ORDER BY id LIMIT $2::integer`), int64(worker), int32(limit), int64(after))
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, lost(worker, false))
}

// lostBy locks some jobs of a silent worker, and the parents of those that seem to end, and then decides for each of those that it still has, by the row
// alone (jobs_pkey). It looks behind the locks because a worker that was only frozen may begin a job until then. If one is to end by now whose parent is not
// locked, that is errMoved.
func (s *Store) lostBy(ctx context.Context, tx pgx.Tx, worker tree.WorkerID, held []*Ending, begun bool) ([]*Ending, error) {
	locked, parents := lockOrder(held)
	for _, st := range []step{{sql: passingPlan}, {sql: s.lockSQL, args: []any{locked}}, {sql: s.lockDeadSQL, args: []any{parents}}} {
		if _, err := tx.Exec(ctx, st.sql, st.args...); err != nil {
			return nil, err
		}
	}
	ids, _ := fenceArgs(held)
	rows, err := tx.Query(ctx, s.sql(`SELECT `+lostColumns+` FROM {s}.jobs
		WHERE id = ANY ($1::bigint[]) AND worker_id + 0 = $2::bigint ORDER BY id`), ids, int64(worker))
	if err != nil {
		return nil, err
	}
	endings, err := pgx.CollectRows(rows, lost(worker, begun))
	if _, now := lockOrder(endings); err == nil && len(union(parents, now)) > len(parents) {
		err = errMoved
	}
	return endings, err
}

// settleLost ends the attempts as a settle of the dead worker would have. Their rows are locked.
func (s *Store) settleLost(ctx context.Context, tx pgx.Tx, worker tree.WorkerID, endings []*Ending, out *Rescued) error {
	if len(endings) == 0 {
		return nil
	}
	done := newSettleReader(len(endings))
	ids, _ := fenceArgs(endings)
	var dead, back, stopped []*Ending
	for _, e := range endings {
		switch e.End {
		case EndDead:
			dead = append(dead, e)
		case EndStopped:
			stopped = append(stopped, e)
		default:
			back = append(back, e)
		}
	}
	steps := []step{
		{
			sql: s.sql(`WITH more AS (UPDATE {s}.jobs SET lost = lost + 1 WHERE id = ANY ($1::bigint[]) AND worker_id = $2::bigint RETURNING id, lost, started_at)
				SELECT id FROM more WHERE lost >= $3::integer AND started_at IS NOT NULL ORDER BY id`),
			args: []any{ids, int64(worker), int32(SuspectAfter)},
			rows: func(rows pgx.Rows) (err error) {
				out.Suspects, err = pgx.CollectRows(rows, pgx.RowTo[tree.ID])
				return err
			},
		},
		{sql: s.deadLetterSQL, args: deadLetterArgs(worker, dead), rows: done.read},
		{sql: s.rescheduleSQL, args: rescheduleArgs(worker, back), rows: done.read},
		{sql: s.stopSQL, args: stopArgs(worker, stopped), rows: done.read},
	}
	steps = append(steps, s.markSteps(endings)...)
	for _, st := range steps {
		rows, err := tx.Query(ctx, st.sql, st.args...)
		if err != nil {
			return err
		}
		if st.rows != nil {
			err = st.rows(rows)
		}
		rows.Close()
		if err == nil {
			err = rows.Err()
		}
		if err != nil {
			return err
		}
	}
	settled := done.settled(endings)
	out.Closing, out.Ended = settled.Closing, settled.Ended
	// Their queues are looked at all the same: one that is limited has room now.
	for _, e := range endings {
		settled.Woken = append(settled.Woken, e.Queue)
	}
	slices.Sort(settled.Woken)
	out.Woken = slices.Compact(settled.Woken)
	out.Retried, out.DeadLettered, out.Stopped = len(back), len(dead), len(stopped)
	return nil
}
