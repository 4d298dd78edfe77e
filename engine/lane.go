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

// lane serves one queue. One goroutine claims jobs, and the slots run them.
type lane struct {
	worker *fetcherSet
	queue  string
	slots  int
	work   *slotPool     // the claimer adds to it and closes it
	signal chan struct{} // cap 1: something changed that the claimer waits for
	keeps  atomic.Bool   // history is kept for jobs that do not set KeepFor
	paused atomic.Bool   // unstarted jobs are released; claims detect the pause on their own
	// careful disables prefetching. It is set if the last claim encountered limits or took all runnable keyed jobs.
	careful atomic.Bool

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
	mayPassOn  atomic.Bool  // set by a wake-up: there may be capacity to pass on
	dueAt      atomic.Int64 // the next due time, in ns since the worker's start; 0: none known
}

func newLane(w *fetcherSet, queue string, slots int) *lane {
	l := &lane{worker: w, queue: queue, slots: slots, signal: make(chan struct{}, 1), claiming: make(chan struct{}, 1)}
	l.work = newSlotPool(slots, l.runOne, &w.slots)
	l.keeps.Store(true)
	return l
}

func (l *lane) nudge() {
	select {
	case l.signal <- struct{}{}:
	default:
	}
}

// wake makes the claimer check the queue for ready and scheduled jobs.
func (l *lane) wake() {
	l.scheduled.Store(true)
	l.wakeForReady()
}

// wakeForReady makes the claimer check the queue for ready jobs.
func (l *lane) wakeForReady() {
	l.woken.Store(true)
	l.mayPassOn.Store(true)
	l.nudge()
}

// makesRoom reports whether the queue may be limited, so that ending a claim could let another of its jobs start on any
// worker. It returns false for a nil lane.
func (l *lane) makesRoom() bool { return l != nil && l.careful.Load() }

// dueIn tells the claimer that something comes due after d.
func (l *lane) dueIn(d time.Duration) {
	at := int64(l.worker.sinceStart() + min(d, tree.MaxDuration)) // the sum must not overflow
	for {
		old := l.dueAt.Load()
		if old != 0 && old <= at {
			return
		}
		if l.dueAt.CompareAndSwap(old, at) {
			l.nudge()
			return
		}
	}
}

func (l *lane) runOne(claim *store.Claim) {
	l.started.Add(1)
	started, worked := time.Now(), true
	defer func() {
		if worked {
			observe(&l.meanRun, int64(time.Since(started)))
		}
		// The claimer sleeps while the lane is full. Wake it when the lane is about half empty or a slot is free.
		if left := l.held.Add(-1); left <= int64(l.lowWater(l.ahead())) {
			l.nudge()
		}
	}()
	if l.worker.stopping.Load() || l.paused.Load() {
		worked = false
		l.release(claim)
		return
	}
	worked = l.worker.run(l, claim)
}

// release returns an unstarted job to its queue.
func (l *lane) release(claim *store.Claim) {
	l.worker.settler.Add(outcomeOf(claim, store.EndReleased))
}

// releaseAhead releases the jobs for which no slot is free, since the slots of a paused queue may stay busy for a long
// time.
func (l *lane) releaseAhead() {
	for _, claim := range l.work.takePrefetched() {
		l.release(claim)
		l.held.Add(-1)
	}
}

// observe updates a moving average over about 16 values. After the first value it is never 0.
func observe(mean *atomic.Int64, n int64) {
	old := mean.Load()
	if old == 0 {
		mean.Store(max(n, 1))
		return
	}
	mean.Store(max(old+(n-old)/16, 1)) // a lost update among slots does not matter
}

// ahead is how many jobs the lane may hold beyond its slots.
func (l *lane) ahead() int {
	mean := time.Duration(l.meanRun.Load())
	if mean == 0 || mean > shortJob || l.careful.Load() {
		return 0
	}
	return int(min(int64(prefetchFor/mean)*int64(l.slots), maxPrefetch, maxPrefetchBytes/max(l.argSize.Load()+l.resultSize.Load(), 1)))
}

// lowWater returns the number of held jobs at or below which the lane claims. It is never so low that slots stay idle.
func (l *lane) lowWater(ahead int) int {
	if ahead > 0 {
		return max((l.slots+ahead)/2, l.slots-1)
	}
	return l.slots - 1
}

// loop claims until ctx ends, and then closes the lane.
func (l *lane) loop(ctx context.Context) {
	defer l.work.close()
	defer l.releaseAhead()     // all slots may stay busy for hours
	defer l.busySince.Store(0) // the loop may end during a claim, and handlers may run for hours after that
	c := claimer{lane: l, promote: true}
	for ctx.Err() == nil {
		l.busySince.Store(int64(l.worker.sinceStart()))
		c.shed()
		// Read these once, so that concurrent changes by the slots cannot make want and full inconsistent.
		held, ahead := int(l.held.Load()), l.ahead()
		want := l.slots + ahead - held
		resting := l.worker.sinceStart() < c.restTill
		paused := l.paused.Load()
		if paused {
			l.releaseAhead()
		}
		full := paused || held > l.lowWater(ahead) || l.worker.settler.Full(len(l.worker.lanes)*maxBacklog)
		if full || resting || (c.dry && !l.woken.Load() && !c.isDue() && !c.cursor.over(l.worker.sinceStart())) {
			if full {
				c.passOn(ctx)
			}
			c.wait(ctx, full)
			continue
		}
		c.claim(ctx, want)
	}
}
