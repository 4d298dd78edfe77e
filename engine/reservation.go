package engine

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/claim"
	"github.com/coppicehq/coppice/internal/store/jobsql"
)

// reservation keeps a worker from starting other jobs beside one that must run alone (docs/internals/leases.md, Suspects).
type reservation struct {
	fence   jobsql.Fence
	since   time.Time
	checked atomic.Int64 // its age in seconds at the last check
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

// checkReservation ends the reservation if its job is no longer a suspect. The fetchers together ask once a second.
func (w *workerEnv) checkReservation(ctx context.Context) {
	r := w.reservation.Load()
	if r == nil {
		return
	}
	if age := int64(time.Since(r.since).Seconds()); r.checked.Swap(age) == age {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, w.config.callTimeout(0))
	defer cancel()
	if reserved, err := claim.StillReserved(ctx, w.client.db, w.ID()); err == nil && !reserved { // heartbeats report an outage
		w.reservation.CompareAndSwap(r, nil)
	}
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
