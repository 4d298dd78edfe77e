// Package cursor decides which part of a queue a fetcher's claims search (docs/internals/claim.md, Cursor).
//
// Claims normally search from the front of the queue. While an old snapshot retains the index entries of finished jobs,
// that gets slower with every job. The cursor then becomes active: claims start after the last job claimed at each
// priority, and a periodic head scan finds the jobs before that position.
//
// The package performs no I/O. Its times are readings of the caller's monotonic clock.
package cursor

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
)

const (
	// A claim is slow if the server needs longer than slowClaim, plus slowJob for each job that it examines. The
	// limit is tight, since dead entries cost throughput long before they double a claim's time, and a false alarm
	// costs only a head scan.
	slowClaim = 4 * time.Millisecond
	slowJob   = 8 * time.Microsecond
	// Keyed claims have limits of their own. They have several statements and rounds, and pass dead entries of single
	// groups, which no cursor skips.
	slowKeyedClaim = 25 * time.Millisecond
	slowKeyedJob   = 30 * time.Microsecond
	// stalledClaim replaces slowClaim when deciding to search fewer priorities, which delays their jobs.
	stalledClaim = 100 * time.Millisecond
	// maxPriorities limits the priorities that have a position, and with it the ranges of one claim.
	maxPriorities = 32
)

// Cursor is the search position of one fetcher. The zero value searches from the front. Only [Cursor.Remember] may be
// called concurrently with other methods.
type Cursor struct {
	// last is the position at each tracked priority. It is nil while claims search from the front.
	last map[int16]jobsql.Position
	// trackedOnly leaves the other priorities to the head scan, because their dead entries stall claims.
	trackedOnly bool
	// excess is the time by which recent claims were too slow. Fast claims reduce it.
	excess time.Duration

	short      bool      // the last claim returned fewer jobs than requested
	denseUntil time.Time // jobs due before this time are too many to search again for late commits

	known knownJobs
	sent  []jobsql.Position // the known jobs that the last claim was given
	scans scanSchedule
}

// Active reports whether claims start at the cursor instead of the front of the queue.
func (c *Cursor) Active() bool { return c.last != nil }

// Reset makes claims search from the front.
func (c *Cursor) Reset() {
	c.last, c.trackedOnly, c.excess = nil, false, 0
	c.scans.slow, c.scans.truncated = 0, false
}

// Remember adds ready jobs that may sort before the cursor, so that a later claim takes them by id.
func (c *Cursor) Remember(jobs []jobsql.Position) { c.known.add(jobs) }

// Ranges returns the ranges for the next claim, or nil if it searches from the front. Report the claim's result to
// [Cursor.Claimed] or [Cursor.Failed].
func (c *Cursor) Ranges() []claim.Range {
	if !c.Active() {
		c.sent = nil
		c.known.clear()
		return nil
	}
	c.sent = c.known.take()
	ranges := make([]claim.Range, 0, len(c.sent)+2*len(c.last)+1)
	next := math.MinInt16 // the first priority that is not in a range yet
	for _, priority := range slices.Sorted(maps.Keys(c.last)) {
		ranges = c.appendUntracked(ranges, next, int(priority)-1)
		ranges = c.appendTracked(ranges, priority)
		next = int(priority) + 1
	}
	return c.appendUntracked(ranges, next, math.MaxInt16)
}

// appendTracked appends the ranges for a priority that has a position.
func (c *Cursor) appendTracked(ranges []claim.Range, priority int16) []claim.Range {
	from := c.last[priority]
	if c.short && from.RunAt.After(c.denseUntil) { // earlier jobs may have been uncommitted at the last claim
		from.RunAt, from.ID = from.RunAt.Add(-claim.CommitLag), 0
	}
	for _, job := range c.sent {
		if job.Priority == priority && job.Compare(from) <= 0 {
			ranges = append(ranges, claim.Range{Only: job})
		}
	}
	return append(ranges, claim.Range{After: from, Until: jobsql.Position{Priority: priority}})
}

// appendUntracked appends the ranges for the priorities from first to last, which have no position.
func (c *Cursor) appendUntracked(ranges []claim.Range, first, last int) []claim.Range {
	if first <= last && !c.trackedOnly {
		return append(ranges, claim.Range{After: jobsql.Position{Priority: int16(first)}, Until: jobsql.Position{Priority: int16(last)}})
	}
	for _, job := range c.sent {
		if first <= int(job.Priority) && int(job.Priority) <= last {
			ranges = append(ranges, claim.Range{Only: job})
		}
	}
	return ranges
}

// Claimed records the result of a claim. It reports whether jobs may be ready outside the ranges that were searched, so
// that the fetcher must claim again even if this claim was short.
func (c *Cursor) Claimed(got *claim.Result) (again bool) {
	if got.QueueLimited {
		// Such a queue mostly has no capacity when a head scan ends, so the jobs before a cursor would starve.
		again = c.Active()
		c.Reset()
		return again
	}
	slow, perJob := slowClaim, slowJob
	if got.Examined > 0 {
		slow, perJob = slowKeyedClaim, slowKeyedJob
	}
	took := got.Took - time.Duration(max(len(got.Jobs), got.Examined))*perJob
	if !c.Active() {
		c.addExcess(took - slow)
		return false
	}
	if got.ByShare { // it did not search the ranges
		c.known.add(c.sent)
		return false
	}
	c.addExcess(took - stalledClaim)
	if took > slow && c.short {
		c.skipLateCommits()
	}
	c.short = len(got.Jobs) < got.Asked
	if len(got.Jobs) == 0 && len(c.sent) == 0 && !got.More && c.scans.truncated {
		c.scans.next = 0 // the fetcher is idle, although the last scan did not list every job
	}
	c.advance(got)
	unreached := c.unreached(got)
	c.known.add(unreached)
	return len(c.sent) == maxKnownPerClaim && len(unreached) < maxKnownPerClaim
}

// Failed records a failed claim. One that timed out counts as very slow.
func (c *Cursor) Failed(timedOut bool) {
	c.known.add(c.sent)
	if timedOut {
		c.addExcess(maxTolerance)
	}
}

// addExcess records by how much a claim was too slow; d is negative for a fast one. Too much excess from the front makes
// a head scan due.
func (c *Cursor) addExcess(d time.Duration) {
	c.excess = min(max(c.excess+d, 0), maxTolerance)
	if c.Active() && c.excess >= minTolerance {
		c.trackedOnly = true
	}
}

// skipLateCommits leaves late commits among the jobs claimed so far to the head scan.
func (c *Cursor) skipLateCommits() {
	for _, last := range c.last {
		if until := last.RunAt.Add(claim.CommitLag); until.After(c.denseUntil) {
			c.denseUntil = until
		}
	}
}

// advance moves the cursor forward to the last job claimed at each priority, but not past the claim's barrier.
func (c *Cursor) advance(got *claim.Result) {
	barrier := got.Barrier
	for i := range got.Jobs {
		to := got.Jobs[i].Position
		if i+1 < len(got.Jobs) && got.Jobs[i+1].Position.Priority == to.Priority {
			continue
		}
		if barrier.ID != 0 && barrier.Compare(to) < 0 {
			if barrier.Priority != to.Priority { // the claim may have left jobs of this priority too
				return
			}
			to, to.ID = barrier, barrier.ID-1
		}
		// A job that was claimed by id is no place to start from: any number of dead entries may follow it.
		if last, ok := c.last[to.Priority]; ok && last.Compare(to) < 0 || !ok && !c.trackedOnly {
			c.track(to)
		}
	}
}

// track sets the position of a priority, unless that would exceed maxPriorities.
func (c *Cursor) track(to jobsql.Position) {
	if _, ok := c.last[to.Priority]; ok || len(c.last) < maxPriorities {
		c.last[to.Priority] = to
	}
}

// unreached returns the jobs that the next claim must be given: known jobs that this one did not get to, and the jobs
// that it skipped.
func (c *Cursor) unreached(got *claim.Result) []jobsql.Position {
	full := len(got.Jobs) > 0 && len(got.Jobs) >= got.Asked
	reached := func(job jobsql.Position) bool {
		if full && job.Compare(got.Jobs[len(got.Jobs)-1].Position) > 0 {
			return false
		}
		return got.Barrier.ID == 0 || job.Compare(got.Barrier) < 0
	}
	return append(slices.DeleteFunc(slices.Clone(c.sent), reached), got.Skipped...)
}
