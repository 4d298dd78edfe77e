package engine

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/store"
)

// comparisons decides when a worker compares its claims with the database's (docs/internals.md, Claim: unknown
// outcome). Times are relative to the worker's start. Except for doubted, keepLease owns it.
type comparisons struct {
	doubted      atomic.Int64  // ns: the latest event that may have left an unknown claim; 0: none
	began, ended time.Duration // of the latest search
	covered      time.Duration // when the latest search began that left nothing to release
}

// due reports whether a heartbeat should compare. Slow searches are spaced out, but after a doubt by at most a lease,
// so that a job waits no longer than if the worker had died. A doubt lasts for a lease, because a claim that timed out
// may commit later.
func (c *comparisons) due(now, lease time.Duration) bool {
	doubted := time.Duration(c.doubted.Load())
	return now >= restAfter(c.began, c.ended) || doubted != 0 && doubted+lease > c.covered && now >= c.ended+lease
}

// doubtClaims records that the database may assign jobs to this worker that the worker does not know.
func (w *Worker) doubtClaims() { w.comparisons.doubted.Store(int64(w.sinceStart())) }

// giveBackUnknown releases the jobs of claims whose response was lost: the database assigns them to this worker, but
// the worker does not know them. The jobs of a claim in flight look the same, and so do jobs settled during the search.
// It therefore looks them up again while their lanes are blocked from claiming.
func (w *Worker) giveBackUnknown(ctx context.Context) error {
	c := &w.comparisons
	c.began = w.sinceStart()
	mine, err := w.client.store.ClaimsOf(ctx, w.ID())
	if c.ended = w.sinceStart(); err != nil {
		return err
	}
	suspects := w.unknownAmong(mine)
	unblock, err := w.blockClaims(ctx, suspects)
	defer unblock()
	if err == nil && len(suspects) > 0 {
		suspects, err = w.client.store.StillHeld(ctx, w.ID(), suspects)
	}
	if err != nil {
		return err
	}
	unknown := releasesOf(w.unknownAmong(suspects))
	if len(unknown) == 0 {
		c.covered = c.began
		return nil
	}
	w.doubtClaims()                                      // some may be locked or refused
	locks, err := w.client.store.OpenLocks(ctx, unknown) // lanes are blocked, so do not wait for locked rows
	if err != nil {
		return err
	}
	return w.giveBack(ctx, slices.DeleteFunc(unknown, func(e store.Ending) bool { return locks.Block(&e) }))
}

// unknownAmong removes the claims that the worker knows.
func (w *Worker) unknownAmong(claims []store.Holding) []store.Holding {
	return slices.DeleteFunc(claims, func(c store.Holding) bool { return w.held.holds(c.Fence) })
}

// blockClaims waits for the claims in flight on the queues of these jobs, and prevents further ones until unblock is
// called, which is required even after an error.
func (w *Worker) blockClaims(ctx context.Context, jobs []store.Holding) (unblock func(), err error) {
	blocked := map[*lane]bool{}
	unblock = func() {
		for l := range blocked {
			<-l.claiming
		}
	}
	for _, job := range jobs {
		l := w.lanes[job.Queue]
		if l == nil || blocked[l] {
			continue
		}
		select {
		case l.claiming <- struct{}{}:
			blocked[l] = true
		case <-ctx.Done():
			return unblock, context.Cause(ctx)
		}
	}
	return unblock, nil
}

// releasesOf returns endings that release claims. Jobs that cannot return to their queue are marked as stopped, because
// ending them updates the parent, which may be locked.
func releasesOf(claims []store.Holding) []store.Ending {
	endings := make([]store.Ending, len(claims))
	for i, c := range claims {
		endings[i] = store.Ending{Fence: c.Fence, ParentID: c.ParentID, Queue: c.Queue, Keys: c.Keys, End: store.EndReleased}
		if c.Closing {
			endings[i].End = store.EndStopped
		}
	}
	return endings
}

// giveBack releases jobs, splitting the batch in half if the server refuses or cancels it.
func (w *Worker) giveBack(ctx context.Context, jobs []store.Ending) error {
	if len(jobs) == 0 {
		return nil
	}
	settled, err := w.client.store.Settle(ctx, w.ID(), jobs)
	if len(jobs) > 1 && (store.IsRefused(err) || store.IsStatementCancelled(err)) {
		half := len(jobs) / 2
		return errors.Join(w.giveBack(ctx, jobs[:half]), w.giveBack(ctx, jobs[half:]))
	}
	if settled != nil && len(settled.Woken) > 0 { // even after an error, some jobs may have been released
		w.client.Wake(settled.Woken...)
	}
	return err
}
