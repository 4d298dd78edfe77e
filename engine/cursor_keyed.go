package engine

import (
	"time"

	"github.com/coppicehq/coppice/store"
)

// What a cursor does for careful claims, which may leave jobs behind them (docs/internals/claim.md, Cursor).

// blocked reports whether claims have been passing over a job for longer than a settle takes. Another transaction blocks
// it, perhaps for hours, so claims have to look past it.
func (c *cursor) blocked(now time.Duration) bool {
	return c.passed.ID != 0 && now-c.passedAt >= lateness
}

// left returns the job that the cursor must not pass after a claim; its ID is 0 if there is none. A blocked job that has
// not been passed over for long may only be waiting for a settle.
func (c *cursor) left(got *store.Claimed) store.Position {
	if got.Blocked.ID != 0 && got.Blocked.ID != c.passed.ID {
		return got.Blocked
	}
	return got.Left
}

// notePassed records since when claims have been passing over a job.
func (c *cursor) notePassed(got *store.Claimed, now time.Duration) {
	n := len(got.Jobs)
	switch {
	case got.Blocked.ID != 0:
		if got.Blocked.ID != c.passed.ID {
			c.passed, c.passedAt = got.Blocked, now
		}
	case got.Left.ID != 0 && c.passed.ID != 0 && got.Left.Compare(c.passed) <= 0: // it may still be there
	case n < got.Asked && !got.More || n > 0 && got.Left.Compare(got.Jobs[n-1].Position) < 0:
		c.passed, c.passedAt = got.Left, now
	default: // the job that the claim left is just next in line
		c.passed = store.Position{}
	}
}

// suspend makes the next claim a full search. A queue with a limit has no cursor: its full searches would mostly come
// while it has no capacity, so that jobs before the cursor would starve.
func (c *cursor) suspend() {
	c.till, c.passed = 0, store.Position{}
	c.scout.end()
}

// unparkedFor returns how far back a claim looks for unparked jobs. Older ones are left to the next full search.
func (c *cursor) unparkedFor(now time.Duration) time.Duration {
	return min(now-c.unparked+lateness, maxSkip)
}
