package engine

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/claim"
	"github.com/coppicehq/coppice/internal/store/fair"
)

// slotIdleTime is how long a goroutine without a job is kept for the next one. It ends within twice that time.
const slotIdleTime = time.Second

// slotPool runs the claimed jobs of a fetcher in order, up to limit at a time. It starts goroutines as jobs need them and
// reuses them while jobs keep coming, so an idle fetcher has neither goroutines nor a buffer.
type slotPool struct {
	limit int
	run   func(*claim.Claim)
	group *sync.WaitGroup // counts the goroutines

	fair   atomic.Bool // the queue is fair: jobs wait in shares, which decides their order
	shares fair.Scheduler

	mu         sync.Mutex // protects following fields
	changed    sync.Cond  // idle goroutines wait on it
	queue      []*claim.Claim
	inShares   int         // jobs that wait there instead of in queue
	goroutines int         // at least demandLocked()
	busy       int         // goroutines that have a job
	peak       int         // the highest demand since the last trim
	keep       int         // idle goroutines end while there are more goroutines than this
	trimmer    *time.Timer // calls trim; nil: no goroutine has become idle since the last trim
	closed     bool
}

func newSlotPool(limit int, run func(*claim.Claim), group *sync.WaitGroup) *slotPool {
	p := &slotPool{limit: limit, run: run, group: group, shares: fair.Scheduler{Slots: limit}}
	p.changed.L = &p.mu
	return p
}

// demandLocked returns the number of goroutines that the current jobs can use.
func (p *slotPool) demandLocked() int { return min(p.busy+len(p.queue)+p.inShares, p.limit) }

// add queues jobs. It must not be called after close.
func (p *slotPool) add(jobs []*claim.Claim) {
	p.mu.Lock()
	if p.fair.Load() {
		p.shares.Add(jobs)
		p.inShares += len(jobs)
	} else {
		p.queue = append(p.queue, jobs...)
	}
	if p.prefetchedLocked() > 0 {
		claim.MarkWaiting(jobs)
	}
	demand := p.demandLocked()
	p.peak, p.keep = max(p.peak, demand), max(p.keep, demand)
	wake, start := min(len(jobs), p.goroutines-p.busy), max(demand-p.goroutines, 0)
	p.goroutines += start
	p.mu.Unlock()
	for range wake {
		p.changed.Signal()
	}
	p.group.Add(start)
	for range start {
		go p.work(false)
	}
}

// work runs jobs until next has none for it. finished is as for next.
func (p *slotPool) work(finished bool) {
	returned := false
	defer func() {
		if returned {
			p.group.Done()
		} else { // a handler called runtime.Goexit: its outcome is recorded, and this goroutine is lost
			go p.work(true)
		}
	}()
	for job := p.next(finished); job != nil; job = p.next(true) {
		p.run(job)
	}
	returned = true
}

// next waits for a job, and returns nil if the calling goroutine must end. finished is true if it had a job until now.
func (p *slotPool) next(finished bool) (job *claim.Claim) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if finished {
		p.busy--
	}
	for len(p.queue)+p.inShares == 0 {
		if p.closed || p.goroutines > p.keep {
			p.goroutines--
			return nil
		}
		if p.trimmer == nil {
			p.trimmer = time.AfterFunc(slotIdleTime, p.trim)
		}
		p.changed.Wait()
	}
	if p.inShares > 0 && (len(p.queue) == 0 || !p.fair.Load()) { // the jobs from before a change of the setting go first
		job = p.shares.Start()
		p.inShares--
	} else {
		job = p.queue[0]
		p.queue[0], p.queue = nil, p.queue[1:]
	}
	p.busy++
	return job
}

// trim ends the goroutines that were not needed since the last trim. Those that stay idle schedule the next one.
func (p *slotPool) trim() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keep, p.peak, p.trimmer = p.peak, p.demandLocked(), nil
	if len(p.queue) == 0 {
		p.queue = nil
	}
	p.changed.Broadcast()
}

// occupancy reports whether all slots are taken, and whether some have yet to start their jobs.
func (p *slotPool) occupancy() (full, starting bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.demandLocked() == p.limit, p.busy < p.demandLocked()
}

// prefetched returns the number of queued jobs for which no slot is free.
func (p *slotPool) prefetched() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.prefetchedLocked()
}

func (p *slotPool) prefetchedLocked() int { return max(p.busy+len(p.queue)+p.inShares-p.limit, 0) }

// takePrefetched removes and returns the jobs that prefetched counts.
func (p *slotPool) takePrefetched() []*claim.Claim {
	p.mu.Lock()
	defer p.mu.Unlock()
	jobs := p.takeFromSharesLocked(0)
	n := max(len(p.queue)-p.prefetchedLocked(), 0)
	jobs = append(jobs, p.queue[n:]...)
	p.queue = append([]*claim.Claim(nil), p.queue[:n]...)
	return jobs
}

// takeOvertaken removes and returns the prefetched jobs of a fair queue that have waited for d, while others got the slots.
func (p *slotPool) takeOvertaken(d time.Duration) []*claim.Claim {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.takeFromSharesLocked(d)
}

func (p *slotPool) takeFromSharesLocked(waited time.Duration) []*claim.Claim {
	jobs := p.shares.Take(p.prefetchedLocked(), time.Now().Add(-waited))
	p.inShares -= len(jobs)
	return jobs
}

// close ends the goroutines once the queue is empty.
func (p *slotPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	if p.trimmer != nil {
		p.trimmer.Stop()
	}
	p.changed.Broadcast()
}
