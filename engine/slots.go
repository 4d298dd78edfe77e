package engine

import (
	"time"

	"github.com/coppicehq/coppice/store"
)

// shed releases prefetched jobs if no slot has started a job for a while: the current jobs take longer than earlier
// ones, and other workers may have free slots. Prefetching stays off until short jobs have run again.
func (c *claimer) shed() {
	now := c.worker.sinceStart()
	if n := c.started.Load(); n != c.begun || len(c.work) == 0 {
		c.begun, c.begunAt = n, now
		return
	}
	if now-c.begunAt < c.worker.shedAfter {
		return
	}
	c.meanRun.Store(max(c.meanRun.Load(), int64(stuckAfter)))
	c.releaseAhead()
}

func (c *claimer) handOut(jobs []store.Claim) {
	fresh := c.worker.held.take(jobs)
	now, size := time.Now(), 0
	c.held.Add(int64(len(fresh)))
	if len(c.work) == 0 {
		c.begun, c.begunAt = c.started.Load(), c.polled
	}
	for _, claim := range fresh { // copy each claim, or one long job would keep the whole batch in memory
		claim.TakenAt = now
		size += len(claim.Args)
		c.work <- &claim
	}
	if len(fresh) > 0 {
		c.argSize.Store(int64(size / len(fresh)))
	}
}
