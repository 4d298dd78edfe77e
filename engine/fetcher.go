package engine

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const (
	// maxPrefetch limits the jobs that a lane has claimed but not started.
	maxPrefetch = 2_000
	// maxPrefetchBytes limits the size of their args, which can be 1 MiB each, plus their expected results.
	maxPrefetchBytes = 64 << 20
	// prefetchFor is how much work a lane prefetches when jobs are short.
	prefetchFor = 50 * time.Millisecond
	// shortJob is the longest mean run time at which a lane prefetches. Longer jobs are left for workers with free
	// slots.
	shortJob = 10 * time.Millisecond
	// maxClaim bounds one claim.
	maxClaim = 1_000
	// maxBacklog is how many outcomes per lane may be queued for writing, not counting those set aside.
	maxBacklog = 4_000
)

// fetcher serves one queue. One goroutine claims jobs, and the slots run them.
type fetcher struct {
	set          *fetcherSet
	queue        string
	slots        int
	pool         *slotPool     // the claimer adds to it and closes it
	signal       chan struct{} // cap 1: something changed that the claimer waits for
	keepsHistory atomic.Bool   // history is kept for jobs that do not set KeepFor
	paused       atomic.Bool   // unstarted jobs are released; claims detect the pause on their own
	// exact disables prefetching. It is set if the last claim encountered limits or took all runnable keyed jobs.
	exact atomic.Bool

	known    known
	claiming chan struct{} // cap 1: full from the start of a claim until its jobs are recorded
	started  atomic.Int64  // jobs that slots took

	busySince atomic.Int64 // ns since the worker's start when the claimer's current step began; 0: asleep

	held       atomic.Int64 // claimed, not yet ended
	meanRun    atomic.Int64 // ns, moving average; 0: nothing ran yet
	argSize    atomic.Int64 // mean bytes of args in the latest claim
	resultSize atomic.Int64 // bytes of a result, moving average
	woken      atomic.Bool  // set by a wake-up: claim even if the queue was dry
	scheduled  atomic.Bool  // set by a wake-up: there may be new scheduled jobs
	mayUnpark  atomic.Bool  // set by a wake-up: there may be capacity to pass on
	dueAt      atomic.Int64 // the next due time, in ns since the worker's start; 0: none known
}

func newFetcher(w *fetcherSet, queue string, slots int) *fetcher {
	f := &fetcher{set: w, queue: queue, slots: slots, signal: make(chan struct{}, 1), claiming: make(chan struct{}, 1)}
	f.pool = newSlotPool(slots, f.runOne, &w.slots)
	f.keepsHistory.Store(true)
	return f
}

func (f *fetcher) nudge() {
	select {
	case f.signal <- struct{}{}:
	default:
	}
}

// wake makes the claimer check the queue for ready and scheduled jobs.
func (f *fetcher) wake() {
	f.scheduled.Store(true)
	f.wakeForReady()
}

// wakeForReady makes the claimer check the queue for ready jobs.
func (f *fetcher) wakeForReady() {
	f.woken.Store(true)
	f.mayUnpark.Store(true)
	f.nudge()
}

// freesCapacity reports whether the queue may be limited, so that ending a claim could let another of its jobs start on any
// worker. It returns false for a nil lane.
func (f *fetcher) freesCapacity() bool { return f != nil && f.exact.Load() }

// dueIn tells the claimer that something comes due after d.
func (f *fetcher) dueIn(d time.Duration) {
	at := int64(f.set.sinceStart() + min(d, tree.MaxDuration)) // the sum must not overflow
	for {
		old := f.dueAt.Load()
		if old != 0 && old <= at {
			return
		}
		if f.dueAt.CompareAndSwap(old, at) {
			f.nudge()
			return
		}
	}
}

func (f *fetcher) runOne(claim *store.Claim) {
	f.started.Add(1)
	started, worked := time.Now(), true
	defer func() {
		if worked {
			updateMean(&f.meanRun, int64(time.Since(started)))
		}
		// The claimer sleeps while the lane is full. Wake it when the lane is about half empty or a slot is free.
		if left := f.held.Add(-1); left <= int64(f.lowWater(f.prefetchLimit())) {
			f.nudge()
		}
	}()
	if f.set.stopping.Load() || f.paused.Load() {
		worked = false
		f.release(claim)
		return
	}
	worked = f.set.run(f, claim)
}

// release returns an unstarted job to its queue.
func (f *fetcher) release(claim *store.Claim) {
	f.set.settler.Add(outcomeOf(claim, store.EndReleased))
}

// releasePrefetched releases the jobs for which no slot is free, since the slots of a paused queue may stay busy for a long
// time.
func (f *fetcher) releasePrefetched() {
	for _, claim := range f.pool.takePrefetched() {
		f.release(claim)
		f.held.Add(-1)
	}
}

// updateMean updates a moving average over about 16 values. After the first value it is never 0.
func updateMean(mean *atomic.Int64, n int64) {
	old := mean.Load()
	if old == 0 {
		mean.Store(max(n, 1))
		return
	}
	mean.Store(max(old+(n-old)/16, 1)) // a lost update among slots does not matter
}

// prefetchLimit is how many jobs the lane may hold beyond its slots.
func (f *fetcher) prefetchLimit() int {
	mean := time.Duration(f.meanRun.Load())
	if mean == 0 || mean > shortJob || f.exact.Load() {
		return 0
	}
	return int(min(int64(prefetchFor/mean)*int64(f.slots), maxPrefetch, maxPrefetchBytes/max(f.argSize.Load()+f.resultSize.Load(), 1)))
}

// lowWater returns the number of held jobs at or below which the lane claims. It is never so low that slots stay idle.
func (f *fetcher) lowWater(ahead int) int {
	if ahead > 0 {
		return max((f.slots+ahead)/2, f.slots-1)
	}
	return f.slots - 1
}

// loop claims until ctx ends, and then closes the lane.
func (f *fetcher) loop(ctx context.Context) {
	defer f.pool.close()
	defer f.releasePrefetched() // all slots may stay busy for hours
	defer f.busySince.Store(0)  // the loop may end during a claim, and handlers may run for hours after that
	c := claimer{fetcher: f, promote: true}
	for ctx.Err() == nil {
		f.busySince.Store(int64(f.set.sinceStart()))
		c.shed()
		// Read these once, so that concurrent changes by the slots cannot make want and full inconsistent.
		held, ahead := int(f.held.Load()), f.prefetchLimit()
		want := f.slots + ahead - held
		resting := f.set.sinceStart() < c.restTill
		paused := f.paused.Load()
		if paused {
			f.releasePrefetched()
		}
		full := paused || held > f.lowWater(ahead) || f.set.settler.Full(len(f.set.byQueue)*maxBacklog)
		if full || resting || (c.dry && !f.woken.Load() && !c.isDue() && !c.cursor.over(f.set.sinceStart())) {
			if full {
				c.passOn(ctx)
			}
			c.wait(ctx, full)
			continue
		}
		c.claim(ctx, want)
	}
}
