package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ErrNotKept is returned by [Wait] for a job that is in no table. Either its history was not kept
// (tree.KeepFor, or the queue's retention), or it does not exist, or the transaction that inserts it has not
// committed yet.
var ErrNotKept = errors.New("coppice: nothing is known of the job: its history was not kept, or there is no such job")

// DeadError is returned by [Wait] for a job that is in the dead-letter queue.
type DeadError struct {
	ID     tree.ID
	Reason tree.Reason
	Text   string // the last error
}

func (e *DeadError) Error() string {
	return fmt.Sprintf("coppice: job %d is dead (%s): %s", e.ID, e.Reason, e.Text)
}

// CancelledError is returned by [Wait] for a job that was cancelled.
type CancelledError struct {
	ID    tree.ID
	Actor string // "": cancelled by its handler or its deadline
	Why   string // "": no reason given
}

func (e *CancelledError) Error() string {
	text := fmt.Sprintf("coppice: job %d was cancelled", e.ID)
	if e.Actor != "" {
		text += " by " + e.Actor
	}
	if e.Why != "" {
		text += ": " + e.Why
	}
	return text
}

// SkippedError is returned by [Wait] for a job that completed without running, because its [Guard] said so.
type SkippedError struct {
	ID  tree.ID
	Why string
}

func (e *SkippedError) Error() string {
	return fmt.Sprintf("coppice: job %d was skipped: %s", e.ID, e.Why)
}

// Wait waits until a job has ended, in any process, and returns its result, or the zero value if it has none. A JSON
// object that has none of R's fields also decodes as the zero value. Use [None] as R to ignore the result. A finalizer
// ends after its last round.
//
// Wait keeps waiting while the database is unreachable or has become a standby. It also waits while a dead letter
// blocks the job ([tree.Wait]), which may be forever. Give ctx a deadline, and call [store.Store.Explain] if it
// expires.
//
// Errors: [*DeadError] as soon as the job is in the dead-letter queue, even if it is retried later; [*CancelledError];
// [*SkippedError]; [ErrNotKept]; an error decoding the result as R; the context's error; a database error if the pool
// is closed or the query is refused (the role needs permission to write to the job's row).
//
// The job must exist: for an unknown id, or one whose insert has not committed, Wait returns ErrNotKept at
// once. Where no history is kept (tree.KeepFor) a result cannot be read after the job's end, with one
// exception: a child's result is kept until its parent ends, and a Wait that began while the child was live
// finds it there.
//
// A handler that waits occupies its slot. If all slots of a queue wait for jobs of the same queue, none of those can
// start: make them children instead ([FanOut]), or use another queue. Waiting for the handler's own job, an ancestor,
// or another job in its group ([tree.Group]) is refused, since those wait for the handler.
//
// Wait learns that a job has ended by NOTIFY, and also polls at growing intervals of up to a second. All waits on a
// client share one connection, one goroutine and one query.
func Wait[R any](ctx context.Context, c *Client, id tree.ID) (R, error) {
	var result R
	if err := c.waitsForUs(ctx, id); err != nil {
		return result, err
	}
	e, err := c.waits.wait(ctx, id)
	if err != nil {
		return result, fmt.Errorf("coppice: wait for job %d: %w", id, err)
	}
	switch {
	case e.State == tree.Dead:
		return result, &DeadError{ID: id, Reason: e.Reason, Text: e.Error}
	case e.State == tree.Cancelled:
		return result, &CancelledError{ID: id, Actor: e.Actor, Why: e.Error}
	case e.Skipped:
		return result, &SkippedError{ID: id, Why: e.Error}
	case e.State == "":
		return result, fmt.Errorf("wait for job %d: %w", id, ErrNotKept)
	case len(e.Result) == 0:
		return result, nil
	}
	if err := json.Unmarshal(e.Result, &result); err != nil {
		return result, fmt.Errorf("coppice: decode the result of job %d: %w", id, err)
	}
	return result, nil
}

// waitsForUs returns an error if a handler tries to wait for a job that cannot end before the handler does.
func (c *Client) waitsForUs(ctx context.Context, id tree.ID) error {
	job := JobFrom(ctx)
	if job == nil || id == 0 {
		return nil
	}
	short, cancel := context.WithTimeout(ctx, waitAnswer)
	defer cancel()
	if waits, err := c.store.WaitsFor(short, id, job.fence); err != nil || !waits {
		return nil // the wait itself reports any database problem
	}
	return fmt.Errorf("coppice: job %d cannot wait for job %d, which does not end before it: return what the other needs as this job's result", job.ID, id)
}

const (
	waitMissed = 2 * time.Millisecond  // delay before rechecking locked jobs; doubles while they stay locked
	waitFirst  = 50 * time.Millisecond // initial poll interval
	waitMost   = time.Second           // maximum poll interval
	waitAll    = waitMost * 5 / 4      // maximum time between polls of all jobs, regardless of other checks
	waitPage   = 1_000                 // jobs per query
	waitAnswer = 5 * time.Second       // query timeout; doubles with each failure, up to a factor of eight
)

// waits tracks a client's Wait calls. Its goroutine runs while there are any.
type waits struct {
	client *Client
	kick   chan struct{} // cap 1; there is something in fresh

	mu      sync.Mutex           // protects following fields
	waiting map[tree.ID]*awaited // by job
	fresh   map[tree.ID]struct{} // jobs to check immediately
	running bool

	unanswered int  // consecutive failed queries; used only by loop
	answered   bool // a query has succeeded; used only by loop
}

// awaited holds the waiters for one job.
type awaited struct {
	parent tree.ID               // as in store.Awaited
	by     map[chan end]struct{} // each of cap 1, written once; never empty
}

// end is the result of waiting for a job.
type end struct {
	store.Ended
	err error // why it cannot be waited for
}

func newWaits(c *Client) *waits {
	return &waits{client: c, kick: make(chan struct{}, 1), waiting: map[tree.ID]*awaited{}, fresh: map[tree.ID]struct{}{}}
}

func (w *waits) wait(ctx context.Context, id tree.ID) (store.Ended, error) {
	if err := ctx.Err(); err != nil {
		return store.Ended{}, whyEnded(ctx)
	}
	ch := make(chan end, 1)
	w.mu.Lock()
	if w.waiting[id] == nil {
		w.waiting[id] = &awaited{by: map[chan end]struct{}{}}
	}
	w.waiting[id].by[ch] = struct{}{}
	w.fresh[id] = struct{}{}
	if !w.running {
		w.running = true
		go w.loop() //nolint:gosec // it ends when nobody waits any more, which is not when this call does
	}
	w.mu.Unlock()
	w.nudge()
	select {
	case e := <-ch:
		return e.Ended, e.err
	case <-ctx.Done():
	}
	w.mu.Lock()
	if a := w.waiting[id]; a != nil { // nil if the job has ended meanwhile
		if delete(a.by, ch); len(a.by) == 0 {
			delete(w.waiting, id)
		}
	}
	w.mu.Unlock()
	w.nudge()
	return store.Ended{}, whyEnded(ctx)
}

func (w *waits) nudge() {
	select {
	case w.kick <- struct{}{}:
	default:
	}
}

// ended handles a notification that jobs have ended.
func (w *waits) ended(ids ...tree.ID) {
	w.mu.Lock()
	awaited := false
	for _, id := range ids {
		if _, ok := w.waiting[id]; ok {
			w.fresh[id], awaited = struct{}{}, true
		}
	}
	w.mu.Unlock()
	if awaited {
		w.nudge()
	}
}

// loop checks for ended jobs as long as there are waiters. It checks new and notified jobs immediately, and all jobs
// periodically.
func (w *waits) loop() {
	ctx, cancel := context.WithCancel(context.Background())
	var listener sync.WaitGroup
	listener.Go(func() { w.listen(ctx) })
	defer listener.Wait()
	defer cancel()
	interval, missed, latest := waitFirst, time.Duration(0), time.Now().Add(waitAll)
	for {
		next := interval
		if missed > 0 {
			next = min(missed, interval)
		}
		timer := time.NewTimer(min(time.Duration(float64(next)*(0.75+rand.Float64()/2)), time.Until(latest)))
		all := false
		select {
		case <-w.kick:
		case <-timer.C:
			all = next == interval
		}
		timer.Stop()
		if all = all || !time.Now().Before(latest); all {
			interval, latest = min(interval*3/2, waitMost), time.Now().Add(waitAll)
		}
		w.mu.Lock()
		ids := slices.Collect(maps.Keys(w.fresh))
		clear(w.fresh)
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
			interval = waitFirst
		}
		some := false
		for page := range slices.Chunk(ids, waitPage) {
			some = w.look(ctx, page) || some
		}
		if missed *= 2; !some {
			missed = 0
		} else if missed == 0 {
			missed = waitMissed
		}
	}
}

// look checks which of the jobs have ended. It reports whether some could not be marked as awaited and must be checked
// again soon.
func (w *waits) look(ctx context.Context, ids []tree.ID) (missed bool) {
	ctx, cancel := context.WithTimeout(ctx, waitAnswer<<min(w.unanswered, 3))
	defer cancel()
	jobs := make([]store.Awaited, 0, len(ids))
	w.mu.Lock()
	for _, id := range ids {
		if a := w.waiting[id]; a != nil {
			jobs = append(jobs, store.Awaited{ID: id, Parent: a.parent})
		}
	}
	w.mu.Unlock()
	got, err := w.client.store.Await(ctx, jobs)
	failover := w.answered && store.IsReadOnly(err) // the address may still point to the old primary
	if err != nil && (store.IsForbidden(err) && !failover || store.IsPoolClosed(err)) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, job := range jobs {
			w.tellLocked(end{Ended: store.Ended{ID: job.ID}, err: err})
		}
		return false
	}
	if err != nil {
		w.unanswered++
		w.client.unanswered(err)
		w.client.logger.Debug("coppice: could not check for finished jobs; trying again", "error", err)
		return false
	}
	w.unanswered, w.answered = 0, true
	if len(got.Woken) > 0 {
		w.client.Wake(got.Woken...)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, job := range got.Live {
		if a := w.waiting[job.ID]; a != nil {
			a.parent = job.Parent
		}
	}
	for _, e := range got.Ended {
		w.tellLocked(end{Ended: e})
	}
	for _, id := range got.Missed {
		if w.waiting[id] != nil {
			w.fresh[id], missed = struct{}{}, true
		}
	}
	return missed
}

func (w *waits) tellLocked(e end) {
	if a := w.waiting[e.ID]; a != nil {
		for ch := range a.by {
			ch <- e
		}
		delete(w.waiting, e.ID)
	}
}

// listen receives notifications of ended jobs until ctx ends, and reconnects if the connection breaks.
func (w *waits) listen(ctx context.Context) {
	for wait := waitMost; ; wait = min(2*wait, 30*time.Second) {
		err := w.client.store.ListenEnded(ctx, func() {
			wait = waitMost
			w.mu.Lock()
			for id := range w.waiting { // they may have ended while nothing was listening
				w.fresh[id] = struct{}{}
			}
			w.mu.Unlock()
			w.nudge()
		}, func(id tree.ID) { w.ended(id) })
		if ctx.Err() != nil {
			return
		}
		w.client.logger.Debug("coppice: not listening for finished jobs; polling continues", "error", err, "again_in", wait)
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}
