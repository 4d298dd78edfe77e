package engine

import (
	"cmp"
	"math"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/live/claim"
)

const (
	// maxPrefetch limits the jobs that a fetcher has claimed but not started.
	maxPrefetch = 2_000
	// maxPrefetchBytes limits the size of their args, which can be 1 MiB each, plus their expected results.
	maxPrefetchBytes = 64 << 20
	// prefetchWork is the most work that a fetcher prefetches for each slot.
	prefetchWork = 50 * time.Millisecond
	// shortJob is the longest mean run time at which a fetcher prefetches that much, with or without a backlog.
	shortJob = 10 * time.Millisecond
	// prefetchClaims is the work that keeps the slots busy during a claim, as a multiple of the claim's duration. Half of
	// it is left when the next claim starts.
	prefetchClaims = 4
	// onceOnlyPause is how long a fetcher prefetches nothing after it has claimed a once-only job.
	onceOnlyPause = time.Second
	// burstClaim is the size of the first claims after a queue was empty. For pages of 1,000 jobs, 170 and 510 were slower.
	burstClaim = 350
	// defaultPrefetchTimeout is how long prefetched jobs may wait while no slot starts a job.
	defaultPrefetchTimeout = time.Second
)

// prefetchState holds the measurements that decide how many jobs a fetcher claims before they have a slot, and when it gives them
// back (docs/internals/claim.md, Prefetch). They are estimates, so they need not be consistent with each other.
type prefetchState struct {
	// meanRun is the moving average of the jobs' run times, in ns. While it is 0, nothing is prefetched. Slots write it. When
	// jobs have waited too long for a slot, the claimer or the cluster's budget resets it to 0.
	meanRun atomic.Int64
	// claimTime is how long a claim takes, in ns, or 0 if the queue has no backlog. The claimer writes it.
	claimTime atomic.Int64
	// argSize is the mean size of args, in bytes, in the last claim that returned jobs. The claimer writes it.
	argSize atomic.Int64
	// resultSize is the moving average of the size of results, in bytes. Slots write it.
	resultSize atomic.Int64
	// onceOnly is set if the last claim that returned jobs ended before onceOnlyUntil. The claimer writes it.
	onceOnly atomic.Bool

	// Only the claimer uses the following fields.
	backlogAt     time.Duration // the end of the first claim since the queue was last drained; 0: none
	burst         int           // the jobs claimed since then
	onceOnlyUntil time.Duration // onceOnlyPause after the last claim of a once-only job
	seenStarted   int64         // the value of [fetcher.started] at seenStartedAt
	seenStartedAt time.Duration // when the claimer last saw that a job had started, or that none was waiting for a slot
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

// prefetchLimit returns how many jobs the fetcher may hold beyond its slots.
func (f *fetcher) prefetchLimit() int {
	mean := time.Duration(f.prefetch.meanRun.Load())
	sharesSlots := f.total != nil || (f.pool.Fair.Load() && f.pool.Shares.IsKeepingSlots())
	if mean == 0 || sharesSlots || f.lastClaim.contended.Load() || f.prefetch.onceOnly.Load() {
		return 0
	}
	work := workAhead(mean, time.Duration(f.prefetch.claimTime.Load()), f.pool.Fair.Load())
	jobBytes := max(f.prefetch.argSize.Load()+f.prefetch.resultSize.Load(), 1)
	return int(min(int64(work)*int64(f.ownSlots())/int64(mean), maxPrefetch, maxPrefetchBytes/jobBytes))
}

// workAhead returns how much work to prefetch for each slot, given the mean run time and the duration of a claim, which is 0 without a backlog.
//
// Most of a claim's cost does not depend on its size. With jobs of 40 ms in 20 slots, a fetcher that only covered the duration of a claim
// would claim about one job at a time. One that holds a job for each slot claims ten, and an urgent job waits at most 40 ms longer.
func workAhead(mean, claimTime time.Duration, fair bool) time.Duration {
	switch {
	case fair: // a large prefetch would delay the claim that finds a new share
		return min(prefetchWork, prefetchClaims*claimTime)
	case mean <= shortJob:
		return prefetchWork
	case claimTime == 0:
		return 0
	}
	return min(prefetchWork, max(mean, prefetchClaims*claimTime))
}

// lowWater returns the number of held jobs at or below which the fetcher claims. A fetcher that prefetches reaches it when half of
// the prefetched jobs have started. One that does not reaches it when a slot is free.
func (f *fetcher) lowWater(prefetchLimit int) int {
	// In a fair queue, a wake-up may announce a new share, whose jobs should overtake the prefetched ones. The fetcher
	// therefore claims as soon as an eighth of those have started.
	if f.pool.Fair.Load() && f.wakeups.woken.Load() {
		return f.ownSlots() + prefetchLimit - prefetchLimit/8 - 1
	}
	return f.ownSlots() + (prefetchLimit+1)/2 - 1
}

// burstLimit bounds the first claims of a burst. If one claim took a whole page of short jobs, their outcomes could be written only after
// it. With several, the database writes the first outcomes while it serves the next claim.
func (c *claimer) burstLimit() int {
	if c.prefetch.burst >= maxPrefetch {
		return math.MaxInt
	}
	return max(c.ownSlots(), burstClaim)
}

// timeClaim records how long a successful claim took, which decides how many longer jobs are prefetched. A quicker claim counts at
// once and a slower one gradually, so that one stall does not make the fetcher prefetch more.
//
// If the queue has no backlog, other workers may be idle and could start a prefetched job sooner, so the time is recorded as 0.
// That also applies at the start of a burst, until all peers have had time to respond to it.
func (c *claimer) timeClaim(took time.Duration) {
	c.prefetch.backlogAt = cmp.Or(c.prefetch.backlogAt, c.claimedAt)
	switch old := time.Duration(c.prefetch.claimTime.Load()); {
	case c.drained:
		took, c.prefetch.backlogAt = 0, 0
	case c.claimedAt-c.prefetch.backlogAt < c.turn.LongestDelay():
		took = 0
	case old != 0 && took > old:
		took = old + (took-old)/16
	}
	c.prefetch.claimTime.Store(int64(took))
}

// releasePrefetched releases the jobs for which no slot is free.
func (f *fetcher) releasePrefetched() { f.releaseHeld(f.pool.TakePrefetched()) }

// releaseHeld releases jobs that have left the pool without running, and subtracts them from [fetcher.held].
func (f *fetcher) releaseHeld(jobs []*claim.Claim) {
	for _, job := range jobs {
		f.release(job)
		f.dropHeld()
	}
}

// expirePrefetched releases prefetched jobs if no slot has started a job for a while: the current jobs take longer than
// earlier ones, and other workers may have free slots. Prefetching stays off until one of them ends.
func (c *claimer) expirePrefetched() {
	timeout := time.Duration(c.set.prefetchTimeout.Load())
	defer func() { c.releaseHeld(c.pool.TakeOvertaken(timeout)) }()
	now := c.set.sinceStart()
	if n := c.started.Load(); n != c.prefetch.seenStarted || c.pool.Prefetched() == 0 {
		c.prefetch.seenStarted, c.prefetch.seenStartedAt = n, now
		return
	}
	if now-c.prefetch.seenStartedAt < timeout {
		return
	}
	c.prefetch.meanRun.Store(0)
	c.releasePrefetched()
}

// dispatch records the jobs of a claim and queues them for the slots. It releases the once-only jobs for which no slot is free, and the
// pause that follows keeps the next claims from taking them again.
func (c *claimer) dispatch(jobs []claim.Claim) {
	fresh := c.set.held.Take(jobs)
	if len(fresh) == 0 {
		return
	}
	now, size := time.Now(), 0
	if c.pool.Prefetched() == 0 {
		c.prefetch.seenStarted, c.prefetch.seenStartedAt = c.started.Load(), c.claimedAt
	}
	copies := make([]*claim.Claim, 0, len(fresh))
	free := max(c.freeSlots(), c.handover.claimSlots)
	for _, job := range fresh { // copy each job, or one long job would keep the whole batch in memory
		if claim.IsOnce(&job) {
			c.prefetch.onceOnlyUntil = c.claimedAt + onceOnlyPause
		}
		if job.Dropped || claim.IsOnce(&job) && len(copies) >= free {
			c.release(&job)
			continue
		}
		job.TakenAt = now
		size += len(job.Args)
		copies = append(copies, &job)
	}
	if c.total != nil {
		admitted := c.total.Admit(len(copies))
		for _, job := range copies[admitted:] {
			c.release(job)
		}
		copies = copies[:admitted]
	}
	c.prefetch.onceOnly.Store(c.claimedAt < c.prefetch.onceOnlyUntil)
	c.held.Add(int64(len(copies)))
	c.prefetch.argSize.Store(int64(size / max(len(copies), 1)))
	c.pool.Add(copies)
}
