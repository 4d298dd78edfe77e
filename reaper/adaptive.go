package reaper

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/faultlog"
)

// Bounds of the time between two rescue passes of the default schedule.
const (
	minRescueInterval = time.Second
	maxRescueInterval = 10 * time.Second // as in defaultRescue
)

// adaptiveRescue is the default schedule of the rescue pass: three passes within the shortest lease of any worker. Thus
// a dead worker's jobs are rescued within two leases, and a pass notices any outage long enough for a lease to expire.
type adaptiveRescue struct {
	rescue func()
	// readLeases returns the shortest lease, which is 0 if there is no worker, and the idle passes within the given time.
	readLeases func(within time.Duration) (shortest time.Duration, idlePasses int, err error)
	standby    *atomic.Bool // set while passes are skipped

	interval time.Duration // 0: not known yet
	elapsed  time.Duration // time since the last pass was due, counted in ticks
	skipped  skips
}

// newAdaptiveRescue returns a job that must be run every minRescueInterval, one call at a time.
func (r *Reaper) newAdaptiveRescue(t task) *adaptiveRescue {
	return &adaptiveRescue{rescue: func() { r.runScheduled(t) }, readLeases: r.readLeases, standby: &r.standby}
}

// readLeases implements [adaptiveRescue.readLeases]. It precedes each pass, or replaces it, so it also watches for outages, and
// returns no idle passes until a pass has extended the leases.
func (r *Reaper) readLeases(within time.Duration) (shortest time.Duration, idlePasses int, err error) {
	ctx, cancel := context.WithTimeout(r.ctx, minRescueInterval)
	defer cancel()
	var recent retention.RecentPasses
	began := time.Now()
	shortest, err = lease.ShortestLease(ctx, r.db, retention.CountRecentPasses(r.db, PassRescue, within, &recent))
	took := time.Since(began)
	r.rescueMu.Lock()
	defer r.rescueMu.Unlock()
	if within > 0 && took >= faultlog.LongWait { // a quick read does not show that writes are quick
		r.outage.Waited(took)
	}
	if err != nil || r.outage.Duration() > 0 {
		return shortest, 0, err
	}
	if recent.Idle >= enoughPasses {
		r.outage.Record(true)
	}
	return shortest, recent.Idle, nil
}

// Run runs the pass if it is due.
func (a *adaptiveRescue) Run() {
	period := a.interval.Truncate(minRescueInterval)
	if a.interval > 0 {
		period = max(period, minRescueInterval)
	}
	if a.elapsed += minRescueInterval; a.elapsed < period {
		return
	}
	a.elapsed = 0
	first := a.interval == 0
	lease, idlePasses, err := a.readLeases(period * 9 / 10) // without this reaper's own last pass
	switch {
	case err == nil && lease > 0:
		a.interval = min(lease/3, maxRescueInterval)
	case err == nil || first: // a failure keeps the interval; the pass reports the outage
		a.interval = maxRescueInterval
	}
	skip := a.skipped.skip(idlePasses)
	a.standby.Store(skip)
	if !first && !skip { // a reaper that starts right after an outage leaves workers one interval to renew
		a.rescue()
	}
}
