package engine

import (
	"context"
	"time"
)

// isDue reports whether a scheduled job is known to be due or the poll interval has elapsed. Thus even a lane that is
// never dry checks for due jobs once per interval.
func (c *claimer) isDue() bool {
	now := c.set.sinceStart()
	due := time.Duration(c.dueAt.Load())
	return (due != 0 && due <= now) || now-c.promoted >= c.set.config.PollInterval
}

// wait sleeps until something changes: a wake-up, a free slot, a due job, the poll interval.
func (c *claimer) wait(ctx context.Context, full bool) {
	now := c.set.sinceStart()
	d := c.promoted + c.set.config.PollInterval - now
	if due := time.Duration(c.dueAt.Load()); due != 0 {
		d = min(d, due-now)
	}
	if full {
		d = c.passIn(now)
	}
	if c.pool.prefetched() > 0 {
		d = min(d, defaultPrefetchTimeout)
	}
	if !full {
		d = min(d, c.cursor.overIn(now))
	}
	if c.restTill > now {
		d = c.restTill - now
	}
	t := time.NewTimer(max(d, 0))
	defer t.Stop()
	c.busySince.Store(0)
	select {
	case <-ctx.Done():
	case <-c.signal:
	case <-t.C:
	}
}

// passIn returns how long a full lane waits before it checks for capacity to pass on. A claim counts as a check.
func (c *claimer) passIn(now time.Duration) time.Duration {
	every := c.set.config.PollInterval
	if c.mayUnpark.Load() {
		// Rate-limited, because every insert sends a wake-up, even while all slots are busy.
		every = min(every, max(passEvery, time.Duration(len(c.set.byQueue))*pollIntervalPerQueue))
	}
	return max(c.polled, c.passed) + every - now
}
