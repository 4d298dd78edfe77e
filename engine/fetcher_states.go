package engine

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/engine/internal/budget"
	"github.com/coppicehq/coppice/internal/store/live/claim"
)

// fetcherState says what a fetcher's claimer does next (docs/internals/claim.md, States). A fetcher is in the first of the
// following states whose condition holds. Other goroutines change those conditions at any time, so the state is not stored:
// the claimer chooses it again after each claim and each sleep.
type fetcherState uint8

const (
	// fetcherReserved means that the whole worker is reserved for a job that must run alone (see [reservation]).
	fetcherReserved fetcherState = iota
	// fetcherPaused means that the queue is paused, or that a reload has removed it.
	fetcherPaused
	// fetcherFull means that the fetcher holds more jobs than [fetcher.lowWater], or that too many outcomes are unwritten.
	// It also replaces fetcherClaiming while the fetcher waits for its turn under [ClientConfig.MaxRunning], or for the
	// registration of a new [assignment].
	fetcherFull
	// fetcherDelayed means that it backs off after a failed claim, or lingers for a larger batch. Wake-ups do not shorten that.
	fetcherDelayed
	// fetcherIdle means that the last claim drained the queue, no wake-up has arrived since, and no poll is due.
	fetcherIdle
	// fetcherWindowFull means that most of the queue's groups probably have a job on this worker (see [claim.Window]). A claim
	// would only park the jobs behind them, so the fetcher waits for a settle to free some groups.
	fetcherWindowFull
	// fetcherClaiming means that the fetcher has room, and the queue may have jobs.
	fetcherClaiming
)

// loop is the claimer's goroutine. When ctx ends, it refuses further handovers, releases the prefetched jobs and closes the slots.
func (f *fetcher) loop(ctx context.Context) {
	defer f.pool.Close()
	if f.part != nil {
		defer f.part.Stop()
	}
	defer f.yieldTotal()
	defer f.leavePeers()
	defer f.releasePrefetched() // all slots may stay busy for hours
	defer f.closeHandovers()
	defer f.busySince.Store(0) // the loop may end during a claim, and handlers may run for hours after that
	f.pool.Shares.Go = func(scan func(context.Context)) { f.set.claims.Go(func() { scan(ctx) }) }
	c := claimer{fetcher: f, promote: true, busyUntil: -busyAfter}
	for ctx.Err() == nil {
		c.step(ctx)
	}
}

// step makes one claim or sleeps once, as the fetcher's state requires.
func (c *claimer) step(ctx context.Context) {
	c.busySince.Store(int64(c.set.sinceStart()))
	c.wakeups.ignoresSettler.Store(false) // before the state is chosen, so that no nudge is lost
	c.followAssignment()
	c.expirePrefetched()
	reserved, paused := c.set.reserved(), c.paused()
	if reserved || paused {
		c.releasePrefetched()
	}
	now := c.set.sinceStart()
	state, want := c.chooseState(now, reserved, paused)
	c.wakeups.ignoresSettler.Store(state == fetcherIdle || state == fetcherClaiming)
	if c.total != nil {
		if want = c.total.Ask(want); want == 0 && state == fetcherClaiming {
			state = fetcherFull
		}
	}
	switch state {
	case fetcherReserved:
		c.set.checkReservation(ctx)
		c.unpark(ctx)
		c.wait(ctx, claim.ReservedPoll) // nothing signals the end of a reservation
	case fetcherPaused, fetcherFull:
		c.unpark(ctx)
		c.wait(ctx, max(c.unparkIn(c.set.sinceStart()), c.notBefore-now))
	case fetcherDelayed:
		c.wait(ctx, c.notBefore-now)
	case fetcherIdle:
		c.wait(ctx, c.pollIn(now))
	case fetcherWindowFull:
		c.wait(ctx, c.windowLeft(now))
	case fetcherClaiming:
		c.claim(ctx, want)
		c.yieldTotal()
	}
}

// yieldTotal leaves the client's free slots to other queues.
func (f *fetcher) yieldTotal() {
	if f.total != nil {
		f.total.Ask(0)
	}
}

// chooseState returns the fetcher's state and, for fetcherClaiming, how many jobs to ask for.
//
// Handovers and the fetchers of other nodes use the same slots, so it first tells them whether the claimer wants any. In a
// cluster, that decides how many slots this fetcher has, and thus whether it is full.
func (c *claimer) chooseState(now time.Duration, reserved, paused bool) (state fetcherState, want int) {
	blocked := reserved || paused || c.set.settlerFull() || c.set.unregistered()
	idle := c.drained && !c.wakeups.woken.Load() && c.pollIn(now) > 0
	c.handover.claimDue.Store(!idle)
	if c.part != nil {
		c.competes = !blocked && !idle && now >= c.notBefore
		c.part.Update(c.competes)
	}
	// Slots change these at any time. Read them once, or a fetcher that is not full might ask for no jobs.
	held, prefetch := int(c.held.Load()), c.prefetchLimit()
	want = min(c.ownSlots()+prefetch-held, c.burstLimit())
	switch {
	case reserved:
		return fetcherReserved, 0
	case paused:
		return fetcherPaused, 0
	case blocked || held > c.lowWater(prefetch):
		return fetcherFull, 0
	case now < c.notBefore:
		return fetcherDelayed, 0
	case idle:
		return fetcherIdle, 0
	case c.windowLeft(now) > 0:
		room := int(c.window) - c.set.held.GroupedIn(c.queue)
		if room <= c.slotCount()/4 {
			return fetcherWindowFull, 0
		}
		want = min(want, room)
	}
	return fetcherClaiming, want
}

// windowLeft returns for how much longer the window applies. It expires, because an outcome may stay unwritten for hours.
func (c *claimer) windowLeft(now time.Duration) time.Duration {
	if c.window == 0 {
		return 0
	}
	return c.claimedAt + prefetchWork - now
}

// wait sleeps for d or until the next nudge.
func (c *claimer) wait(ctx context.Context, d time.Duration) {
	if c.pool.Prefetched() > 0 {
		d = min(d, defaultPrefetchTimeout/10) // slots do not signal starts, so expirePrefetched must poll for them
	}
	if c.competes {
		d = min(d, budget.Recheck)
	}
	c.busySince.Store(0)
	select {
	case <-ctx.Done():
	case <-c.wakeups.signal:
	case <-time.After(d):
	}
}
