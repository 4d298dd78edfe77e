package reaper

import (
	"context"
	"time"
)

const (
	// paceTick is the shortest time between two rescue passes of the default schedule.
	paceTick = time.Second
	// slowestPace is the longest, that of DefaultRescue.
	slowestPace = 10 * time.Second
)

// pace is the default schedule of the rescue pass: three passes within the shortest lease of any worker. Thus a dead
// worker's jobs are rescued within two leases, and a pass notices any outage long enough for a lease to expire.
type pace struct {
	rescue   func()
	shortest func() (time.Duration, error) // 0: there is no worker

	every time.Duration // 0: not known yet
	since time.Duration // time since the last pass, counted in ticks
}

// paced returns the job that runs a pass at that pace. It is to be called every paceTick, one call at a time.
func (r *Reaper) paced(p pass) *pace {
	return &pace{rescue: func() { r.run(p) }, shortest: func() (time.Duration, error) {
		ctx, cancel := context.WithTimeout(r.ctx, paceTick)
		defer cancel()
		return r.store.ShortestLease(ctx)
	}}
}

// Run runs the pass if it is due.
func (p *pace) Run() {
	if p.since += paceTick; p.since < p.every.Truncate(paceTick) {
		return
	}
	p.since = 0
	if p.every > 0 { // a reaper that starts right after an outage leaves workers one interval to renew
		p.rescue()
	}
	switch lease, err := p.shortest(); {
	case err == nil && lease > 0:
		p.every = min(lease/3, slowestPace)
	case err == nil || p.every == 0: // a failure keeps the pace; the pass reports the outage
		p.every = slowestPace
	}
}
