package engine

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/store"
)

const (
	// maxPrefetch bounds the jobs that a lane holds claimed and not started.
	maxPrefetch = 2_000
	// maxPrefetchBytes bounds their args, which may have a megabyte each, and what they are likely to give.
	maxPrefetchBytes = 64 << 20
	// prefetchFor is how much work a lane holds ahead, where jobs are short.
	prefetchFor = 50 * time.Millisecond
	// shortJob is the mean run time up to which a lane fetches ahead at all: longer jobs are left for
	// whoever has a slot free.
	shortJob = 10 * time.Millisecond
	// maxClaim bounds one claim.
	maxClaim = 1_000
	// maxBacklog is how many outcomes may wait for their turn to be written, for each lane. Those aside wait for something else.
	maxBacklog = 4_000
	// maxBacklogBytes bounds the outcomes of a worker that wait to be written: handlers may give results
	// faster than the database takes them.
	maxBacklogBytes = 64 << 20
)

// lane serves one queue: one goroutine claims, slots run.
type lane struct {
	worker *Worker
	queue  string
	slots  int
	work   chan *store.Claim // claimer sends; slots receive; the claimer closes
	signal chan struct{}     // cap 1: something changed that the claimer waits for
	keeps  atomic.Bool       // history is kept for jobs that do not say
	paused atomic.Bool       // what has not started goes back; claims find the queue paused by themselves
	// careful: the last claim found limits, or took all that may run of jobs with keys: nothing is claimed ahead.
	careful atomic.Bool

	known    known
	claiming chan struct{} // cap 1: holds a value from the start of a claim until the worker knows what it brought
	started  atomic.Int64  // jobs that slots took

	busySince atomic.Int64 // monotonic ns since the worker's start when the claimer last began something; 0: it sleeps

	held       atomic.Int64 // claimed, not yet ended
	meanRun    atomic.Int64 // ns, moving average; 0: nothing ran yet
	argSize    atomic.Int64 // bytes, mean of the newest claim
	resultSize atomic.Int64 // bytes of a result, moving average
	woken      atomic.Bool  // a wake-up came: ask the queue even though it was dry
	scheduled  atomic.Bool  // a wake-up came: there may be scheduled jobs that the claimer does not know of
	mayPassOn  atomic.Bool  // a wake-up came: there may be room to pass on
	dueAt      atomic.Int64 // monotonic ns since the worker's start when something comes due; 0: nothing known
}

func newLane(w *Worker, queue string, slots int) *lane {
	l := &lane{
		worker: w, queue: queue, slots: slots,
		work: make(chan *store.Claim, slots+maxPrefetch), signal: make(chan struct{}, 1),
		claiming: make(chan struct{}, 1),
	}
	l.keeps.Store(true)
	return l
}

func (l *lane) nudge() {
	select {
	case l.signal <- struct{}{}:
	default:
	}
}

// wake makes the claimer ask the queue, for scheduled jobs too.
func (l *lane) wake() {
	l.scheduled.Store(true)
	l.wakeForReady()
}

// wakeForReady makes the claimer ask the queue for ready jobs.
func (l *lane) wakeForReady() {
	l.woken.Store(true)
	l.mayPassOn.Store(true)
	l.nudge()
}

// makesRoom reports whether the end of a claim may let another job of the queue start, wherever that is: the queue may be limited. False for nil.
func (l *lane) makesRoom() bool { return l != nil && l.careful.Load() }

// dueIn tells the claimer that something comes due after d.
func (l *lane) dueIn(d time.Duration) {
	at := int64(l.worker.sinceStart() + d)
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

// slot runs jobs until the lane is closed.
func (l *lane) slot() {
	ended := false
	defer func() {
		if !ended {
			// A handler called runtime.Goexit: its outcome is recorded, this goroutine is lost.
			go l.slot()
			return
		}
		l.worker.slots.Done()
	}()
	for claim := range l.work {
		l.runOne(claim)
	}
	ended = true
}

func (l *lane) runOne(claim *store.Claim) {
	l.started.Add(1)
	started, worked := time.Now(), true
	defer func() {
		if worked {
			observe(&l.meanRun, int64(time.Since(started)))
		}
		// The claimer sleeps while the lane is full; it is told when about half of what it may hold has
		// been eaten, or a slot is free.
		if left := l.held.Add(-1); left <= int64(l.lowWater(l.ahead())) {
			l.nudge()
		}
	}()
	if l.worker.releasing.Load() || l.paused.Load() {
		l.release(claim)
		return
	}
	worked = l.worker.run(claim)
}

// release gives a job back that has not started.
func (l *lane) release(claim *store.Claim) {
	l.worker.settler.add(l.worker.ending(claim, store.EndReleased))
}

// releaseAhead gives back everything that no slot has taken yet: the slots of a paused queue may be busy for long.
func (l *lane) releaseAhead() {
	for {
		select {
		case claim := <-l.work:
			l.release(claim)
			l.held.Add(-1)
		default:
			return
		}
	}
}

// observe keeps a moving average over about 16 values; it is never 0 once there was one.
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

// lowWater is how many jobs the lane may hold and still claim: never so few that slots are free.
func (l *lane) lowWater(ahead int) int {
	if ahead > 0 {
		return max((l.slots+ahead)/2, l.slots-1)
	}
	return l.slots - 1
}

// loop claims until ctx ends, and then closes the lane.
func (l *lane) loop(ctx context.Context) {
	defer close(l.work)
	defer l.releaseAhead()     // all slots may be in handlers that go on for hours
	defer l.busySince.Store(0) // it may have ended within a claim, and handlers may go on for hours
	c := claimer{lane: l, promote: true}
	for ctx.Err() == nil {
		l.busySince.Store(int64(l.worker.sinceStart()))
		c.shed()
		// Read once: what the slots do meanwhile must not make the answers disagree.
		held, ahead := int(l.held.Load()), l.ahead()
		want := l.slots + ahead - held
		resting := l.worker.sinceStart() < c.restTill
		paused := l.paused.Load()
		if paused {
			l.releaseAhead()
		}
		full := paused || held > l.lowWater(ahead) || l.worker.settler.waiting() > len(l.worker.lanes)*maxBacklog || l.worker.settler.behind()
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
