package engine

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/store"
)

const (
	// streamRate is the number of jobs a second from which a lane's claims linger. Slower streams leave the server
	// idle, so larger claims would only add latency.
	streamRate = 5_000
	// The rate is measured over at least streamClaims claims and streamWindow, so that one large insert is no stream.
	streamClaims = 8
	streamWindow = 100 * time.Millisecond
	// streamBatch is the smallest claim that may belong to such a stream.
	streamBatch = 16
	// A producer that keeps a fixed number of jobs in flight slows down when claims linger. So a lane compares: after
	// lingerWindows measurements it takes one without lingering, and if lingering leaves less than keptRate of that
	// rate, it does without for lingerWindows.
	lingerWindows = 15
	keptRate      = 0.8
)

// independent reports whether a job is outside any tree, group or limit, so that no other job waits for it.
func independent(c *store.Claim) bool { return !c.InTree() && c.Keys == store.Keys{} }

// arrivals measures how fast independent jobs reach a lane. Only the claimer uses it.
type arrivals struct {
	since        time.Duration // since the worker's start: the start of the measurement
	claims, jobs int
	free         float64 // jobs a second in the measurement before lingering began
	on, off      int     // measurements left with and without lingering
}

// streaming records a claim, and reports whether it is part of a fast stream of independent jobs.
func (a *arrivals) streaming(got *store.Claimed, now time.Duration) bool {
	for i := range got.Jobs {
		if got.Keyed || !independent(&got.Jobs[i]) {
			*a = arrivals{since: now, off: a.off}
			return false
		}
	}
	a.claims++
	a.jobs += len(got.Jobs)
	if took := now - a.since; a.claims >= streamClaims && took >= streamWindow {
		a.measured(float64(a.jobs) / took.Seconds())
		a.since, a.claims, a.jobs = now, 0, 0
	}
	return a.on > 0 && len(got.Jobs) >= streamBatch
}

func (a *arrivals) measured(rate float64) {
	switch {
	case a.on > 0 && rate < max(streamRate, keptRate*a.free):
		a.on, a.off = 0, lingerWindows
	case a.on > 0:
		a.on--
	case a.off > 0:
		a.off--
	case rate >= streamRate:
		a.on, a.free = lingerWindows, rate
	}
}

// gather lingers after a claim that has caught up with a fast stream. began is the start of that claim.
func (c *claimer) gather(ctx context.Context, began time.Time) {
	if c.dry && c.streaming {
		c.busySince.Store(0)
		end := time.After(time.Until(began.Add(c.worker.config.Linger)))
		for !c.worker.settler.LingerPaused() && !c.isDue() && !c.paused.Load() {
			select {
			case <-c.signal:
			case <-end:
				return
			case <-ctx.Done():
				return
			}
		}
	}
}
