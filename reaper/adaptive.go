package reaper

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/lease"
)

// Bounds of the time between two rescue passes of the default schedule.
const (
	minRescueInterval = time.Second
	maxRescueInterval = 10 * time.Second // as in DefaultRescue
)

// adaptiveRescue is the default schedule of the rescue pass: three passes within the shortest lease of any worker. Thus
// a dead worker's jobs are rescued within two leases, and a pass notices any outage long enough for a lease to expire.
type adaptiveRescue struct {
	rescue   func()
	shortest func() (time.Duration, error) // 0: there is no worker

	interval time.Duration // 0: not known yet
	elapsed  time.Duration // time since the last pass, counted in ticks
}

// newAdaptiveRescue returns a job that must be run every minRescueInterval, one call at a time.
func (r *Reaper) newAdaptiveRescue(t task) *adaptiveRescue {
	return &adaptiveRescue{rescue: func() { r.runScheduled(t) }, shortest: func() (time.Duration, error) {
		ctx, cancel := context.WithTimeout(r.ctx, minRescueInterval)
		defer cancel()
		return lease.ShortestLease(ctx, r.db)
	}}
}

// Run runs the pass if it is due.
func (a *adaptiveRescue) Run() {
	if a.elapsed += minRescueInterval; a.elapsed < a.interval.Truncate(minRescueInterval) {
		return
	}
	a.elapsed = 0
	if a.interval > 0 { // a reaper that starts right after an outage leaves workers one interval to renew
		a.rescue()
	}
	switch lease, err := a.shortest(); {
	case err == nil && lease > 0:
		a.interval = min(lease/3, maxRescueInterval)
	case err == nil || a.interval == 0: // a failure keeps the interval; the pass reports the outage
		a.interval = maxRescueInterval
	}
}
