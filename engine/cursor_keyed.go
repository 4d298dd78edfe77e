package engine

import (
	"time"

	"github.com/coppicehq/coppice/store"
)

// What a cursor does for careful claims, which may leave jobs behind them (docs/internals.md, Claim: the cursor).

// blocked reports whether claims have been passing over a job for longer than a settle takes. Another transaction blocks
// it, perhaps for hours, so claims have to look past it.
func (c *cursor) blocked(now time.Duration) bool {
	return c.passed.ID != 0 && now-c.passedAt >= lateness
}

// notePassed records since when claims have been passing over a job. The job that a claim left may also just be next in
// line. One that is left before the recorded job does not show that this is gone.
func (c *cursor) notePassed(got *store.Claimed, now time.Duration) {
	if got.Blocked.ID != 0 || got.Left.ID != 0 && c.passed.ID != 0 && got.Left.Compare(c.passed) <= 0 {
		return
	}
	c.passed = store.Position{}
	if n := len(got.Jobs); n < got.Asked && !got.More || n > 0 && got.Left.Compare(got.Jobs[n-1].Position) < 0 {
		c.passed, c.passedAt = got.Left, now
	}
}

// suspend makes the next claim a full search. A queue with a limit has no cursor: its full searches would mostly come
// while it has no capacity, so that jobs before the cursor would starve.
func (c *cursor) suspend() {
	c.till = 0
	c.scout.end()
}

// unparkedFor returns how far back a claim looks for unparked jobs. Older ones are left to the next full search.
func (c *cursor) unparkedFor(now time.Duration) time.Duration {
	return min(now-c.unparked+lateness, maxSkip)
}
