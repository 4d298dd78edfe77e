package engine

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/store"
)

const (
	// lingerPause is how long a worker does not linger after it has seen that something waits for its jobs.
	lingerPause = 10 * time.Second
	// streamRate is the number of jobs a second from which a lane's claims linger. Slower streams leave the server
	// idle, so larger claims would only add latency.
	streamRate = 5_000
	// The rate is measured over at least streamClaims claims and streamWindow, so that one large insert is no stream.
	streamClaims = 8
	streamWindow = 100 * time.Millisecond
	// streamBatch is the smallest claim that may belong to such a stream.
	streamBatch = 16
)

// linger decides how long claims and settles may wait for larger batches (docs/internals.md, Linger). The zero value
// never waits.
type linger struct {
	interval time.Duration
	resumeAt atomic.Pointer[time.Time] // nil: never paused
}

// pause is called when new work may depend on this worker's jobs: someone waited for one, or a handler inserted one.
// Lingering would not enlarge the batches of such a loop, but only slow it down.
func (l *linger) pause() { l.resumeAt.Store(new(time.Now().Add(lingerPause))) }

// wait returns when the interval has passed since a batch began, ctx ends, or urgent returns true. It checks urgent at
// first and after each signal.
func (l *linger) wait(ctx context.Context, began time.Time, signal <-chan struct{}, urgent func() bool) {
	end := began.Add(l.interval)
	if !time.Now().Before(end) {
		return
	}
	timer := time.NewTimer(time.Until(end))
	defer timer.Stop()
	for !l.paused() && !urgent() {
		select {
		case <-signal:
		case <-timer.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (l *linger) paused() bool {
	at := l.resumeAt.Load()
	return at != nil && time.Now().Before(*at)
}

// independent reports whether a job is outside any tree, group or limit, so that no other job waits for it.
func independent(c *store.Claim) bool { return !c.InTree() && c.Keys == store.Keys{} }

// arrivals measures how fast independent jobs reach a lane. Only the claimer uses it.
type arrivals struct {
	since        time.Duration // since the worker's start: the start of the measurement
	claims, jobs int
	fast         bool // the last measurement reached streamRate
}

// streaming records a claim, and reports whether it is part of a fast stream of independent jobs.
func (a *arrivals) streaming(got *store.Claimed, now time.Duration) bool {
	for i := range got.Jobs {
		if got.Keyed || !independent(&got.Jobs[i]) {
			*a = arrivals{since: now}
			return false
		}
	}
	a.claims++
	a.jobs += len(got.Jobs)
	if took := now - a.since; a.claims >= streamClaims && took >= streamWindow {
		*a = arrivals{since: now, fast: float64(a.jobs) >= streamRate*took.Seconds()}
	}
	return a.fast && len(got.Jobs) >= streamBatch
}
