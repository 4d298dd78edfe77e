package notifier

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine/internal/ctxerr"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/probe"
)

const (
	// minCheckDelay is the time from an insert to the first check. Most transactions commit right after their insert.
	minCheckDelay = 200 * time.Microsecond
	// Beyond maxWatched wake-ups, and after maxWatchTime, the jobs are left to polling.
	maxWatched   = 10_000
	maxWatchTime = time.Hour
)

// CommitWatcher wakes workers when callers' transactions commit (docs/internals/claim.md, Commits of the caller). It has a
// goroutine only during a check, and is safe for concurrent use.
type CommitWatcher struct {
	notifier  *Notifier
	wakeLocal func(queues []string)

	mu      sync.Mutex                    // protects following fields
	watched map[notify.OnCommit]time.Time // the time of the latest insert
	timer   *time.Timer                   // for the next check; nil: nothing is watched
	due     time.Time                     // of timer
	budget  checkBudget
}

// NewCommitWatcher returns a watcher that sends wake-ups in the name of n, and also passes them to wakeLocal.
func NewCommitWatcher(n *Notifier, wakeLocal func(queues []string)) *CommitWatcher {
	return &CommitWatcher{notifier: n, wakeLocal: wakeLocal, watched: map[notify.OnCommit]time.Time{}}
}

// Watch has the queues woken once tx has committed. It does not block.
func (w *CommitWatcher) Watch(tx pgdb.TxID, queues []string) {
	if len(queues) == 0 || pgdb.InTestTx(w.notifier.db) {
		return
	}
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, queue := range queues {
		if len(w.watched) < maxWatched {
			w.watched[notify.OnCommit{Tx: tx, Queue: queue}] = now
		}
	}
	// If the timer cannot be stopped, a check is running, and schedules the next one.
	if due := later(now.Add(minCheckDelay), w.budget.notBefore); w.timer == nil || (due.Before(w.due) && w.timer.Stop()) {
		w.scheduleLocked(due)
	}
}

// Flush sends the wake-ups of the transactions that have committed, without waiting for the others. It fails only if ctx ends.
func (w *CommitWatcher) Flush(ctx context.Context) error {
	if err := w.check(ctx, pgdb.ShortPoolWait); err != nil && ctx.Err() != nil { // open transactions may hold the whole pool
		return ctxerr.Of(ctx)
	}
	return nil
}

func (w *CommitWatcher) scheduleLocked(due time.Time) {
	w.due = due
	w.timer = time.AfterFunc(time.Until(due), w.checkAndSchedule)
}

func (w *CommitWatcher) checkAndSchedule() {
	_ = w.check(context.Background(), 0) // it counts its failures
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.watched, func(_ notify.OnCommit, at time.Time) bool { return now.Sub(at) > maxWatchTime })
	if len(w.watched) == 0 {
		w.timer = nil
		return
	}
	var latest time.Time
	for _, at := range w.watched {
		latest = later(latest, at)
	}
	w.scheduleLocked(later(now.Add(checkDelay(now.Sub(latest))), w.budget.notBefore))
}

// checkDelay returns the time until the next check of a transaction that is still open at the given time after its insert.
func checkDelay(age time.Duration) time.Duration {
	return max(minCheckDelay, min(age/4, 25*time.Millisecond), min(age/100, time.Second))
}

// check wakes the queues of the transactions that have committed, and forgets those that have ended. If the database fails, it
// forgets all that it asked about, and counts them as failed. It does not log, because it may outlast a test whose logger the client has.
func (w *CommitWatcher) check(ctx context.Context, poolWait time.Duration) error {
	w.mu.Lock()
	asked := slices.Collect(maps.Keys(w.watched))
	w.mu.Unlock()
	if len(asked) == 0 {
		return nil
	}
	n := w.notifier
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	commits, err := notify.WakeCommitted(limited, n.db, poolWait, n.sender, asked)
	if err != nil {
		if ctx.Err() != nil || (errors.Is(err, context.DeadlineExceeded) && n.db.PoolExhausted()) {
			return err
		}
		commits.Took = maxCheckCost
		n.db.ResetAfterTimeout(err)
		probe.Of(n.db).WakeupsFailed.Add(int64(len(asked)))
	}
	w.wakeLocal(commits.Woken)

	open := pgdb.SetOf(commits.Open)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, wakeup := range asked {
		if !open[wakeup] {
			delete(w.watched, wakeup)
		}
	}
	w.budget.spend(time.Now(), commits.Took)
	return err
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
