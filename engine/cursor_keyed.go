package engine

import (
	"time"

	"github.com/coppicehq/coppice/store"
)

// What a cursor does for careful claims, which may leave jobs behind them (docs/internals.md, Claim: the cursor).

// bound returns the job that a careful claim left and that the cursor must not pass, or nil. A job that claims have been
// passing over for longer than a settle takes is locked, perhaps for hours, so only its position is kept.
func (c *cursor) bound(got *store.Claimed, now time.Duration) *store.Position {
	if got.Left.ID == 0 || got.Left.ID == c.passed && now-c.passedAt >= lateness {
		return nil
	}
	return &got.Left
}

// notePassed records since when claims have been passing over the job that this one left, if it did so. The job may also
// just be next in line.
func (c *cursor) notePassed(got *store.Claimed, now time.Duration) {
	n := len(got.Jobs)
	passed := n < got.Asked && !got.More || n > 0 && got.Left.Compare(got.Jobs[n-1].Position) < 0
	if passed && got.Left.ID != c.passed {
		c.passed, c.passedAt = got.Left.ID, now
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
