package engine

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// comparisons decides when a worker compares its claims with the database's (docs/internals/claim.md, Plain
// claims). Times are relative to the worker's start. Except for doubted, inspect owns it.
type comparisons struct {
	doubted      atomic.Int64  // ns: the latest event that may have left an unknown claim; 0: none
	began, ended time.Duration // of the latest search
	covered      time.Duration // when the latest search began that left nothing to release
}

// due reports whether a heartbeat should compare. Slow searches are spaced out, but after a doubt by at most a lease.
// A doubt lasts for a lease, because a claim that timed out may commit later.
func (c *comparisons) due(now, lease time.Duration) bool {
	doubted := time.Duration(c.doubted.Load())
	return now >= restAfter(c.began, c.ended) || doubted != 0 && doubted+lease > c.covered && now >= c.ended+lease
}

// doubtClaims records that the database may assign jobs to this worker that the worker does not know.
func (w *Worker) doubtClaims() { w.comparisons.doubted.Store(int64(w.sinceStart())) }

// giveBackUnknown releases the jobs of claims whose response was lost: the database assigns them to this worker, but
// the worker does not know them. Jobs that were settled during the search look the same, so it looks them up again. So
// do the jobs of a claim in flight, so it looks up the rest once more while their lanes are blocked from claiming.
func (w *Worker) giveBackUnknown(ctx context.Context) error {
	c, id := &w.comparisons, w.ID()
	c.began = w.sinceStart()
	suspects, err := w.client.store.ClaimsOf(ctx, id, w.config.patience(0))
	if c.ended = w.sinceStart(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, w.config.patience(0))
	defer cancel()
	if suspects, err = w.stillUnknown(ctx, id, suspects); err != nil {
		return err
	}
	unblock, err := w.blockClaims(ctx, suspects)
	defer unblock()
	if err == nil {
		suspects, err = w.stillUnknown(ctx, id, suspects)
	}
	if err != nil {
		return err
	}
	if len(suspects) == 0 {
		c.covered = c.began
		return nil
	}
	w.doubtClaims() // some may be locked or refused
	unknown := releasesOf(suspects)
	locks, err := w.client.store.OpenLocks(ctx, unknown) // lanes are blocked, so do not wait for locked rows
	if err != nil {
		return err
	}
	unknown = slices.DeleteFunc(unknown, func(e store.Ending) bool { return locks.Block(&e) })
	w.held.health.released(unknown)
	return w.giveBack(ctx, unknown)
}

// stillUnknown returns those claims that the database still has and the worker does not know.
func (w *Worker) stillUnknown(ctx context.Context, id tree.WorkerID, claims []store.Holding) (_ []store.Holding, err error) {
	known := func(c store.Holding) bool { return w.held.holds(c.Fence) }
	if claims = slices.DeleteFunc(claims, known); len(claims) > 0 {
		claims, err = w.client.store.StillHeld(ctx, id, claims)
	}
	return slices.DeleteFunc(claims, known), err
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
