// Package waiters watches for the ends of the jobs that a client waits for.
package waiters

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine/internal/ctxerr"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/tree"
)

const (
	lockedRecheckDelay = 2 * time.Millisecond  // delay before rechecking locked jobs; doubles while they stay locked
	minWaitPoll        = 50 * time.Millisecond // initial poll interval
	maxWaitPoll        = time.Second           // maximum poll interval
	fullPollInterval   = maxWaitPoll * 5 / 4   // maximum time between polls of all jobs, regardless of other checks
	waitPage           = 1_000                 // jobs per query
	maxReconnectDelay  = 3 * time.Second       // of the listening connection
)

// QueryTimeout is the timeout of a query. It doubles with each failure, up to a factor of eight.
const QueryTimeout = 5 * time.Second

// Set tracks a client's Wait calls. Its goroutine runs while there are any.
type Set struct {
	db      *pgdb.DB
	logger  *slog.Logger
	wake    func(queues ...string)
	changed chan struct{} // cap 1: pending has jobs, or a waiter has left

	mu      sync.Mutex           // protects following fields
	waiting map[tree.ID]*awaited // by job
	pending map[tree.ID]struct{} // jobs to check immediately
	running bool

	failures  int  // consecutive failed queries; used only by run
	succeeded bool // a query has succeeded; used only by run
}

// awaited holds the waiters for one job.
type awaited struct {
	parent   tree.ID                      // as in notify.Awaited
	channels map[chan waitResult]struct{} // each of cap 1, written once; never empty
}

// waitResult is the result of waiting for a job.
type waitResult struct {
	notify.FinalState
	err error // why it cannot be waited for
}

// New returns an empty set. wake is called with the queues in which a check has made jobs ready.
func New(db *pgdb.DB, logger *slog.Logger, wake func(queues ...string)) *Set {
	return &Set{
		db: db, logger: logger, wake: wake, changed: make(chan struct{}, 1),
		waiting: map[tree.ID]*awaited{}, pending: map[tree.ID]struct{}{},
	}
}

func (w *Set) nudge() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// Wait returns when the job or ctx has ended.
func (w *Set) Wait(ctx context.Context, id tree.ID) (notify.FinalState, error) {
	if err := ctx.Err(); err != nil {
		return notify.FinalState{}, ctxerr.Of(ctx)
	}
	ch := make(chan waitResult, 1)
	w.mu.Lock()
	if w.waiting[id] == nil {
		w.waiting[id] = &awaited{channels: map[chan waitResult]struct{}{}}
	}
	w.waiting[id].channels[ch] = struct{}{}
	w.pending[id] = struct{}{}
	if !w.running {
		w.running = true
		go w.run() //nolint:gosec // it ends with the last waiter, not with this call
	}
	w.mu.Unlock()
	w.nudge()
	select {
	case e := <-ch:
		return e.FinalState, e.err
	case <-ctx.Done():
	}
	w.mu.Lock()
	if a := w.waiting[id]; a != nil { // nil if the job has ended meanwhile
		if delete(a.channels, ch); len(a.channels) == 0 {
			delete(w.waiting, id)
		}
	}
	w.mu.Unlock()
	w.nudge()
	return notify.FinalState{}, ctxerr.Of(ctx)
}

// Ended handles a notification that jobs have ended.
func (w *Set) Ended(ids ...tree.ID) {
	w.mu.Lock()
	awaited := false
	for _, id := range ids {
		if _, ok := w.waiting[id]; ok {
			w.pending[id], awaited = struct{}{}, true
		}
	}
	w.mu.Unlock()
	if awaited {
		w.nudge()
	}
}

// run checks for ended jobs as long as there are waiters. It checks new and notified jobs immediately, and all jobs
// periodically.
func (w *Set) run() {
	ctx, cancel := context.WithCancel(context.Background())
	var listener sync.WaitGroup
	listener.Go(func() { w.listen(ctx) })
	defer listener.Wait()
	defer cancel()
	interval, misses, fullPollAt := minWaitPoll, 0, time.Now().Add(fullPollInterval)
	for {
		next := interval
		if misses > 0 {
			next = backoff.Delay(lockedRecheckDelay, interval, misses-1)
		}
		timer := time.NewTimer(min(time.Duration(float64(next)*(0.75+rand.Float64()/2)), time.Until(fullPollAt)))
		all := false
		select {
		case <-w.changed:
		case <-timer.C:
			all = next == interval
		}
		timer.Stop()
		if all = all || !time.Now().Before(fullPollAt); all {
			interval, fullPollAt = min(interval*3/2, maxWaitPoll), time.Now().Add(fullPollInterval)
		}
		w.mu.Lock()
		ids := slices.Collect(maps.Keys(w.pending))
		clear(w.pending)
		if all {
			ids = slices.Collect(maps.Keys(w.waiting))
		}
		if len(w.waiting) == 0 {
			w.running = false
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
		if len(ids) > 0 && !all {
			interval = minWaitPoll
		}
		missed := false
		for page := range slices.Chunk(ids, waitPage) {
			missed = w.check(ctx, page) || missed
		}
		if misses++; !missed {
			misses = 0
		}
	}
}

// check finds out which of the jobs have ended. It reports whether some could not be marked as awaited and must be checked
// again soon.
func (w *Set) check(ctx context.Context, ids []tree.ID) (missed bool) {
	ctx, cancel := context.WithTimeout(ctx, backoff.Delay(QueryTimeout, 8*QueryTimeout, w.failures))
	defer cancel()
	jobs := make([]notify.Awaited, 0, len(ids))
	w.mu.Lock()
	for _, id := range ids {
		if a := w.waiting[id]; a != nil {
			jobs = append(jobs, notify.Awaited{ID: id, Parent: a.parent})
		}
	}
	w.mu.Unlock()
	got, err := notify.Await(pgdb.ForHandler(ctx), w.db, jobs) // those who wait may hold every connection of the pool
	failover := w.succeeded && pgdb.IsReadOnly(err)            // the address may still point to the old primary
	if err != nil && (pgdb.IsForbidden(err) && !failover || pgdb.IsPoolClosed(err)) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, job := range jobs {
			w.deliverLocked(waitResult{FinalState: notify.FinalState{ID: job.ID}, err: err})
		}
		return false
	}
	if err != nil {
		w.failures++
		w.db.ResetAfterTimeout(err)
		w.logger.Debug("coppice: could not check for finished jobs; trying again", "error", err)
		return false
	}
	w.failures, w.succeeded = 0, true
	w.wake(got.Woken...)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, job := range got.Live {
		if a := w.waiting[job.ID]; a != nil {
			a.parent = job.Parent
		}
	}
	for _, e := range got.Ended {
		w.deliverLocked(waitResult{FinalState: e})
	}
	for _, id := range got.Missed {
		if w.waiting[id] != nil {
			w.pending[id], missed = struct{}{}, true
		}
	}
	return missed
}

func (w *Set) deliverLocked(e waitResult) {
	if a := w.waiting[e.ID]; a != nil {
		for ch := range a.channels {
			ch <- e
		}
		delete(w.waiting, e.ID)
	}
}

// listen receives notifications of ended jobs until ctx ends, and reconnects if the connection breaks.
func (w *Set) listen(ctx context.Context) {
	for failures := 0; ; failures++ {
		err := notify.ListenEnded(ctx, w.db, func() {
			failures = 0
			w.mu.Lock()
			for id := range w.waiting { // they may have ended while nothing was listening
				w.pending[id] = struct{}{}
			}
			w.mu.Unlock()
			w.nudge()
		}, func(id tree.ID) { w.Ended(id) })
		if ctx.Err() != nil {
			return
		}
		wait := backoff.Delay(maxWaitPoll, maxReconnectDelay, failures)
		w.logger.Debug("coppice: not listening for finished jobs; polling continues", "error", err, "again_in", wait)
		if backoff.Sleep(ctx, wait) != nil {
			return
		}
	}
}
