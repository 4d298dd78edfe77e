package engine

import (
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/claim"
)

const (
	// maxPrefetch limits the jobs that a fetcher has claimed but not started.
	maxPrefetch = 2_000
	// maxPrefetchBytes limits the size of their args, which can be 1 MiB each, plus their expected results.
	maxPrefetchBytes = 64 << 20
	// prefetchWork is how much work a fetcher prefetches when jobs are short.
	prefetchWork = 50 * time.Millisecond
	// shortJob is the longest mean run time at which a fetcher prefetches. Longer jobs are left for workers with free
	// slots.
	shortJob = 10 * time.Millisecond
	// defaultPrefetchTimeout is how long prefetched jobs may wait while no slot starts a job.
	defaultPrefetchTimeout = time.Second
)

// updateMean updates a moving average over about 16 values. After the first value it is never 0.
func updateMean(mean *atomic.Int64, n int64) {
	old := mean.Load()
	if old == 0 {
		mean.Store(max(n, 1))
		return
	}
	mean.Store(max(old+(n-old)/16, 1)) // a lost update among slots does not matter
}

// prefetchLimit returns how many jobs the fetcher may hold beyond its slots.
func (f *fetcher) prefetchLimit() int {
	mean := time.Duration(f.meanRun.Load())
	if mean == 0 || mean > shortJob || f.contended.Load() {
		return 0
	}
	jobBytes := max(f.argSize.Load()+f.resultSize.Load(), 1)
	return int(min(int64(prefetchWork/mean)*int64(f.slots), maxPrefetch, maxPrefetchBytes/jobBytes))
}

// lowWater returns the number of held jobs at or below which the fetcher claims. It is never so low that slots stay idle.
func (f *fetcher) lowWater(prefetchLimit int) int {
	if prefetchLimit > 0 {
		return max((f.slots+prefetchLimit)/2, f.slots-1)
	}
	return f.slots - 1
}

// releasePrefetched releases the jobs for which no slot is free.
func (f *fetcher) releasePrefetched() {
	for _, job := range f.pool.takePrefetched() {
		f.release(job)
		f.held.Add(-1)
	}
}

// expirePrefetched releases prefetched jobs if no slot has started a job for a while: the current jobs take longer than
// earlier ones, and other workers may have free slots. Prefetching stays off until short jobs have run again.
func (c *claimer) expirePrefetched() {
	now := c.set.sinceStart()
	if n := c.started.Load(); n != c.seenStarted || c.pool.prefetched() == 0 {
		c.seenStarted, c.seenStartedAt = n, now
		return
	}
	if now-c.seenStartedAt < c.set.prefetchTimeout {
		return
	}
	c.meanRun.Store(max(c.meanRun.Load(), int64(defaultPrefetchTimeout)))
	c.releasePrefetched()
}

// dispatch records the jobs of a claim and queues them for the slots.
func (c *claimer) dispatch(jobs []claim.Claim) {
	fresh := c.set.held.take(jobs)
	if len(fresh) == 0 {
		return
	}
	now, size := time.Now(), 0
	if c.pool.prefetched() == 0 {
		c.seenStarted, c.seenStartedAt = c.started.Load(), c.claimedAt
	}
	copies := make([]*claim.Claim, 0, len(fresh))
	for _, job := range fresh { // copy each job, or one long job would keep the whole batch in memory
		if job.Dropped {
			c.release(&job)
			continue
		}
		job.TakenAt = now
		size += len(job.Args)
		copies = append(copies, &job)
	}
	c.held.Add(int64(len(copies)))
	c.argSize.Store(int64(size / max(len(copies), 1)))
	c.pool.add(copies)
}
