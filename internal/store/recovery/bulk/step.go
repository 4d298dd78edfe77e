package bulk

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Maximum entries per step. The first step is small, so that progress shows quickly, and each successful step doubles
// the size.
const (
	firstStepSize = 1_000
	maxStepSize   = 4_000
)

// stepLimit bounds the entries of a step after a transaction_timeout, which closes the connection despite savepoints.
type stepLimit struct{ pgdb.BatchSize }

// Suggested waits before the next step.
const (
	busyWait   = 250 * time.Millisecond // another process is running a step
	idleWait   = time.Second            // the operation is paused or blocked
	canaryWait = time.Second            // between canary checks
)

// Limits on the number of listed refusals and failures, and on the size of each error in bytes.
const (
	maxListed       = 20
	maxFailureBytes = 500
)

// StepResult is the result of one step.
type StepResult struct {
	Bulk
	// Taken is how many entries the step has handled.
	Taken int
	// Busy is set if the step did nothing because another process is working on the operation.
	Busy bool
	// Locked is set if the step did nothing because all remaining entries are locked. Why has the details.
	Locked bool
	// Over is set if this step ended the operation.
	Over bool
	// Wait is the delay before the next step. It is zero if none is needed or the operation has ended.
	Wait time.Duration
}

// Step advances a bulk operation by one step of at most 4,000 entries. Each step is one transaction that locks the
// operation's row, processes the next entries, and moves the cursor past them. Any number of processes may
// therefore call it at any time, and after a crash the next caller resumes from the last committed step. It does
// nothing if another process has the row locked. A step waits only briefly for other locks: a locked tree is deferred
// until all others have been processed and it is free.
//
// A step that the database rejects is retried in halves, down to a single entry or tree, which is then counted as
// failed. Errors: [ErrNoBulk], and database errors, after which the step may be repeated.
//
// Locks: the operation's row, SKIP LOCKED; then as [deadletter.Restore], [deadletter.DeleteDead], [control.ApplyBatch] or a rerun.
func Step(ctx context.Context, db *pgdb.DB, id ID) (*StepResult, error) {
	return runStep(ctx, db, id, nil)
}

// stepOptions has a short lock timeout, because the caller may have other operations to advance.
func stepOptions() pgdb.TxOptions {
	return pgdb.TxOptions{Plan: pgdb.CachedPlan, Set: `set_config('lock_timeout', '100', true)`}
}

// runStep is Step. It may start prefetched, which has ended when it returns.
func runStep(ctx context.Context, db *pgdb.DB, id ID, prefetched *prefetchedStep) (*StepResult, error) {
	rest, err := followOthers(ctx, db, id)
	if err != nil {
		return nil, err
	}
	var out *StepResult
	var after afterStep
	err = db.Transact(ctx, stepOptions(), func(tx pgx.Tx) error {
		out, after = &StepResult{}, afterStep{prefetched: prefetched}
		prefetched.finish() // that of an earlier try, whose locks would be in the way
		if err := stepBulk(ctx, db, tx, id, rest, out, &after); err != nil {
			return err
		}
		prefetched.awaitRestored()
		return nil
	})
	prefetched.finish()
	if pgdb.IsLockTimeout(err) {
		var b *Bulk
		if b, err = Get(ctx, db, id); err == nil {
			b.Why = fmt.Sprintf("waiting for a table that is locked by %v", storetype.Locker{})
			return &StepResult{Bulk: *b, Locked: true, Wait: idleWait}, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("bulk operation %d: %w", id, err)
	}
	_ = deadletter.AfterRestore(context.WithoutCancel(ctx), db, &after.restored) // the step has committed, so send hints even if ctx has ended
	control.FinishBatch(ctx, db, after.batch)
	return out, nil
}

// afterStep is what remains to be done once a step has committed.
type afterStep struct {
	restored   deadletter.Restored
	batch      control.BatchResult
	prefetched *prefetchedStep
}

// stepBulk runs a step in tx.
func stepBulk(ctx context.Context, db *pgdb.DB, tx pgx.Tx, id ID, rest *others, out *StepResult, after *afterStep) error {
	b, err := readBulk(ctx, db, tx, lockBulkSQL, id)
	if errors.Is(err, ErrNoBulk) {
		b, err = readBulk(ctx, db, tx, lockJobBulkSQL, id)
	}
	if errors.Is(err, ErrNoBulk) {
		b, err = readBulk(ctx, db, tx, lockRerunBulkSQL, id)
	}
	if errors.Is(err, ErrNoBulk) {
		out.Busy, out.Wait = true, busyWait
		b, err = readBulk(ctx, db, tx, bulkSQL, id)
	}
	if err != nil {
		return err
	}
	defer func() { out.Bulk = b.Bulk }()
	switch {
	case b.State.Ended():
		out.Busy, out.Wait = false, 0
		return nil
	case out.Busy:
		return nil
	case b.State == StatePaused:
		out.Wait = idleWait
		return nil
	case rest != nil:
		b.others = *rest
	case b.span != nil && (b.Canary != nil || b.Stop != nil):
		out.Wait, b.Why = idleWait, "its canary or stop condition spans a cluster, so it needs a process with the coordinator's URL"
		return nil
	}
	oldState, clamped := b.State, b.clampToClock()
	changed, err := stepLocked(ctx, db, tx, b, out, after)
	if err != nil || !changed && !clamped {
		return err
	}
	out.Over = b.State.Ended()
	if err := b.traceVanished(ctx, db, tx); err != nil {
		return err
	}
	if out.Over {
		if err := dropRest(ctx, db, tx, id, b.Rerun != nil); err != nil {
			return err
		}
	}
	return saveBulk(ctx, db, tx, b, oldState)
}

// stepLocked runs a step with the operation's row locked, and reports whether the row must be saved.
func stepLocked(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, out *StepResult, after *afterStep) (changed bool, err error) {
	if b.others.stopped != "" {
		b.State, b.Why = StateStopped, b.others.stopped
		return true, nil
	}
	if changed, err = checkStopCondition(ctx, db, tx, b); err != nil || b.State.Ended() {
		return true, err
	}
	if b.State == StateCanary && b.canaryAt != nil {
		known, why := len(b.carried.CanarySucceeded)+len(b.carried.CanaryFailed), b.Why
		if out.Wait, err = evaluateCanary(ctx, db, tx, b); err != nil || out.Wait > 0 || b.State.Ended() {
			return changed || out.Wait == 0 || b.Why != why || known != len(b.carried.CanarySucceeded)+len(b.carried.CanaryFailed), err
		}
		if b.carried.CanaryIsAll { // a step audits one change of state, so the next one ends the operation
			return true, nil
		}
		changed = true // other parts wait for the pass, even if this one must now wait for its pace
	}
	if b.CanaryPassed && b.carried.CanaryIsAll {
		b.State = StateDone
		return true, nil
	}
	if b.CanaryPassed && b.others.canary != "" {
		changed, b.Why, out.Wait = changed || b.Why != b.others.canary, b.others.canary, busyWait
		return changed, nil
	}
	want := pgdb.StateOf[stepLimit](db).Limit(b.refill())
	if out.Wait = b.paceWait(want); out.Wait > 0 {
		return changed, nil
	}
	switch {
	case b.Live != nil:
		return true, stepJobs(ctx, db, tx, b, want, out, after)
	case b.Rerun != nil && b.Rerun.Downstream:
		return true, stepDownstream(ctx, db, tx, b, out, after)
	case b.Rerun != nil:
		return true, stepRerun(ctx, db, tx, b, out, after)
	}
	stepped, err := stepDeadLetters(ctx, db, tx, b, want, out, after)
	if found, ok := errors.AsType[*tree.StrictError](err); ok { // its savepoint has been rolled back
		b.State = StateStopped
		b.Why = "it is strict, and leaves " + deadletter.DescribeLateFinding(found)
		return true, nil
	}
	return changed || stepped, err
}

// stepDeadLetters restores or deletes the next entries, at most want, and reports whether the row must be saved.
func stepDeadLetters(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, want int, out *StepResult, after *afterStep) (_ bool, err error) {
	if b.carried.Divided != nil {
		return true, stepPart(ctx, db, tx, b, want, out, after)
	}
	why := b.Why
	if out.Locked, err = nextDeferredBatch(ctx, db, tx, b); err != nil || out.Locked {
		out.Wait = b.lockedWait()
		return b.Why != why, err
	}
	if b.carried.Retrying != nil { // it was unlocked a moment ago, so any new lock is probably brief
		if _, err := tx.Exec(ctx, `SELECT `+pgdb.BriefWait.SetConfig()); err != nil {
			return false, err
		}
	}
	list, err := nextEntries(ctx, db, tx, b, want+1) // one extra, to detect the end
	if err != nil {
		return false, err
	}
	last, all, jobs := len(list) <= want, true, b.Jobs
	if list = list[:min(len(list), want)]; len(list) > 0 {
		if !last {
			if err := after.prefetched.start(ctx, db, tx, b, list); err != nil {
				return false, err
			}
		}
		if out.Taken, all, err = processEntries(ctx, db, tx, b, list, &after.restored); err != nil {
			return false, err
		}
	}
	gone := b.passGone(list[:out.Taken])
	// A small tree is restored at once, so later entries wait until the pace has caught up.
	b.tokens -= max(float64(out.Taken-gone), float64(b.Jobs-jobs))
	b.Why = ""
	exhausted, retrying := last && all, b.carried.Retrying != nil
	if exhausted && b.State == StateCanary && b.inCurrentCanary() > 0 && !b.defersLockedEntries() {
		join, err := failureJobsJoinCanary(ctx, db, tx, b)
		if err != nil {
			return false, err
		}
		if !join {
			return true, awaitCanary(ctx, db, tx, b, out, len(b.carried.Deferred) == 0)
		}
	}
	if exhausted {
		b.carried.Retrying = &deferredBatch{}
	}
	switch deferred := b.carried.Deferred; {
	case exhausted && len(deferred) == 0:
		b.State = StateDone
	case exhausted && retrying && b.idle && deferred[len(deferred)-1].Row == 0: // no row to watch for the lock's release
		out.Locked, out.Wait = true, b.lockedWait()
		return true, describeLock(ctx, db, tx, b, deferred[len(deferred)-1])
	case b.State == StateCanary && b.inCurrentCanary() >= b.Canary.Trees:
		return true, awaitCanary(ctx, db, tx, b, out, false)
	default:
		out.Wait = b.paceWait(b.batchSize())
	}
	return true, nil
}

// passGone counts the named entries that were no longer dead at their turn. Those that returned in a part now count as done instead.
func (b *bulkRow) passGone(list []deadletter.Entry) int {
	gone := len(pgdb.Without(list, func(e deadletter.Entry) bool { return e.ID != 0 }))
	b.Sums.Along -= min(b.Sums.Along, int64(gone))
	return gone
}

// batchSize returns the number of entries for a step. With a pace, steps are small to keep the rate even.
func (b *bulkRow) batchSize() int {
	n := min(b.stepSize, maxStepSize)
	if b.Pace > 0 {
		n = min(n, max(1, int(math.Ceil(b.Pace/10))))
	}
	return n
}

// clampToClock resets stored times that are in the future because the database clock moved backward. It reports whether
// the row must be saved.
func (b *bulkRow) clampToClock() (changed bool) {
	for _, at := range []*time.Time{&b.pacedAt, b.canaryAt} {
		if at != nil && at.After(b.now) {
			*at, changed = b.now, true
		}
	}
	if b.checkedAt != nil && b.checkedAt.After(b.now) {
		b.checkedAt = nil // forces a check now, which stores the time
	}
	return changed
}

// refill adds tokens for the elapsed database time, up to one second's worth, and returns the number of entries for the
// step.
func (b *bulkRow) refill() int {
	if b.Pace > 0 {
		b.tokens = min(max(1, b.Pace), b.tokens+b.Pace*b.now.Sub(b.pacedAt).Seconds())
		b.pacedAt = b.now
	}
	return b.batchSize()
}

// paceWait returns the time until there are tokens for want entries.
func (b *bulkRow) paceWait(want int) time.Duration {
	const slack = 1e-6 // allows for rounding errors
	if b.Pace == 0 || b.tokens >= float64(want)-slack {
		return 0
	}
	return time.Duration((float64(want)-b.tokens)/b.Pace*float64(time.Second)) + time.Microsecond
}
