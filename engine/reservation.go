package engine

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/claim"
	"github.com/coppicehq/coppice/internal/store/jobsql"
)

// reservation keeps a worker from starting other jobs beside one that must run alone (docs/internals/leases.md, Suspects).
type reservation struct {
	fence jobsql.Fence
	since time.Time
}

// reserveFor reserves the worker for a claim that it holds.
func (w *workerEnv) reserveFor(f jobsql.Fence) {
	if r := w.reservation.Load(); r == nil || r.fence != f {
		w.reservation.Store(&reservation{fence: f, since: time.Now()})
	}
}

// reserved reports whether the worker is reserved. That lasts until the job's outcome is written, because a crash would
// count against the job until then.
func (w *workerEnv) reserved() bool {
	for r := w.reservation.Load(); r != nil; r = w.reservation.Load() {
		if w.held.awaits(r.fence) && time.Since(r.since) < claim.MaxReservation {
			return true
		}
		w.reservation.CompareAndSwap(r, nil)
	}
	return false
}

// awaits reports whether the worker holds a claim whose handler has not been found to ignore its cancellation.
func (c *heldClaims) awaits(f jobsql.Fence) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	h, ok := c.findLocked(f)
	return ok && h.overdue <= 1
}

// suspended reports whether the fetcher must neither claim nor start jobs for now.
func (f *fetcher) suspended() bool { return f.paused.Load() || f.set.reserved() }
