package engine

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coppicehq/coppice/store"
)

const (
	// slowClaim, plus slowJob for each job returned, is the duration above which a claim counts as slow. Such a claim
	// is scanning dead index entries, which remain while an old transaction holds its snapshot. Claiming a job normally
	// takes 20 to 40 µs.
	slowClaim = 4 * time.Millisecond
	slowJob   = 60 * time.Microsecond
	// A careful claim is not slow below slowCareful. It has several statements and rounds, and passes dead entries of
	// single groups, which no cursor skips.
	slowCareful = 25 * time.Millisecond
	// A lane is in a flood once it has taken floodJobs in claims of at least largeClaim jobs, with no pause of
	// floodPause. It then leaves thousands of dead index pages between two vacuums, which add half to the cost of a full
	// search without making it slow.
	largeClaim = maxClaim / 2
	floodJobs  = 200_000
	floodPause = 10 * time.Second
	// everywhereShare limits slow full searches to 1/everywhereShare of a lane's time.
	everywhereShare = 10
	// firstSkip and maxSkip limit how long a lane goes without a full search. The limit is firstSkip after one slow
	// claim, which may just be due to a busy disk, and doubles with each further one up to maxSkip.
	firstSkip = time.Second
	maxSkip   = time.Minute
	// lateness is how long after a newer job an older one may become visible, because its transaction took longer.
	lateness = time.Second
	// maxPriorities and maxKnown limit the ranges of one claim. maxWaiting limits the positions kept for later claims.
	maxPriorities = 32
	maxKnown      = 1_000
	maxWaiting    = 10_000
)

// cursor decides which part of a queue a lane's claims search (docs/internals/claim.md, Cursor). Normally they do
// a full search, from the front of the queue. If that becomes slow because an old snapshot retains dead index entries,
// or the lane is in a flood, most of them start after the last job claimed.
type cursor struct {
	last  map[int16]store.Position // the last job claimed at each priority
	till  time.Duration            // since the worker's start: claims use last until then; 0: full searches
	short bool                     // the last claim returned fewer jobs than requested
	slows int                      // consecutive slow full searches
	dense time.Time                // jobs due before this time are too many to rescan for late arrivals
	told  []store.Position         // known jobs passed to the last claim
	// passed is the job that claims have been passing over, and passedAt, since the worker's start, the first such claim.
	passed   store.Position
	passedAt time.Duration
	// unparked is, since the worker's start, the time before which no job was unparked that is still to be claimed.
	unparked time.Duration
	flood    flood
	due      dueCursor
	scout    scouting
}

// behind reports whether claims start after the last job claimed instead of doing a full search.
func (c *cursor) behind(now time.Duration) bool { return now < c.till || c.scout.active() }

// over reports whether a full search is due, either by a claim or by the scout that follows it.
func (c *cursor) over(now time.Duration) bool { return c.overIn(now) <= 0 }

// overIn returns the time until the next full search is due.
func (c *cursor) overIn(now time.Duration) time.Duration {
	switch {
	case c.scout.active() && c.scout.out == nil:
		return c.scout.next - now
	case c.till != 0:
		return c.till - now
	}
	return math.MaxInt64
}

// ranges returns the ranges that the next claim searches, or nil for a full search.
func (c *cursor) ranges(now time.Duration, k *known) []store.Range {
	select {
	case r := <-c.scout.out:
		c.reported(r, k)
	default:
	}
	c.told = nil
	if !c.behind(now) {
		k.clear()
		return nil
	}
	places, all := k.take()
	if !all && !c.scout.active() {
		c.till = 0
		return nil
	}
	c.told = places
	out := []store.Range{}
	next := int32(math.MinInt16) // the first priority that is not in a range yet
	for _, p := range slices.Sorted(maps.Keys(c.last)) {
		if next < int32(p) {
			out = c.between(out, int16(next), p-1)
		}
		from := c.last[p]
		if c.short && from.RunAt.After(c.dense) { // earlier jobs may have been uncommitted at the last claim
			from.RunAt, from.ID = from.RunAt.Add(-lateness), 0
		}
		for _, place := range places {
			if place.Priority == p && place.Compare(from) <= 0 {
				out = append(out, store.Range{Only: place})
			}
		}
		out = append(out, store.Range{After: from, Until: store.Position{Priority: p}})
		next = int32(p) + 1
	}
	if next <= math.MaxInt16 {
		out = c.between(out, int16(next), math.MaxInt16)
	}
	return out
}

// between appends the ranges for the priorities from first to last, which have no cursor.
func (c *cursor) between(out []store.Range, first, last int16) []store.Range {
	if c.scout.skips < skipPriorities {
		return append(out, store.Range{After: store.Position{Priority: first}, Until: store.Position{Priority: last}})
	}
	for _, place := range c.told {
		if first <= place.Priority && place.Priority <= last {
			out = append(out, store.Range{Only: place})
		}
	}
	return out
}

// missed returns the jobs that the next claim must be told of: known jobs that the last one did not reach, and the jobs
// that it left.
func (c *cursor) missed(got *store.Claimed) []store.Position {
	full, left := len(got.Jobs) > 0 && len(got.Jobs) >= got.Asked, c.left(got)
	places := slices.DeleteFunc(slices.Clone(c.told), func(p store.Position) bool {
		return (!full || p.Compare(got.Jobs[len(got.Jobs)-1].Position) <= 0) && (left.ID == 0 || p.Compare(left) < 0)
	})
	for _, p := range []store.Position{got.Blocked, got.Left} {
		if p.ID != 0 {
			places = append(places, p)
		}
	}
	return places
}

// took records the result of a claim, given its start and end.
func (c *cursor) took(got *store.Claimed, began, ended time.Duration) {
	everywhere := !c.behind(began)
	took, examined := max(ended-began-got.Waited, 0), max(len(got.Jobs), got.Examined)
	slow := took > slowAfter(examined, got.Examined > 0)
	if slow && !everywhere && c.short {
		c.stopRescanning()
	}
	c.short = len(got.Jobs) < got.Asked
	if !everywhere || c.short && got.Left.ID == 0 { // other full searches do not tell which unparked jobs they left
		c.unparked = began - got.UnparkedFor
	}
	// With the cursor a careful claim has to merge two searches. That is worthwhile only if full searches are slow.
	flooded := !got.Keyed && c.flood.took(len(got.Jobs), ended)
	c.scout.claimed(took, examined, everywhere)
	if len(got.Jobs) == 0 && len(c.told) == 0 && !got.More && c.scout.full { // the lane is idle, and the scout left jobs unreported
		c.scout.next = 0
	}
	c.advance(got.Jobs, c.left(got), everywhere)
	c.notePassed(got, began)
	switch {
	case len(c.last) > maxPriorities:
		c.last, c.till = nil, 0
	case !everywhere:
	case slow && len(c.last) > 0:
		c.stayBehind(ended, took)
	case flooded:
		c.till, c.slows = ended+skipAfter(took, 0), 0
	default:
		c.till, c.slows = 0, 0
	}
}

// slowAfter returns how long a claim that examined so many jobs may take without being slow.
func slowAfter(jobs int, careful bool) time.Duration {
	d := slowClaim + time.Duration(jobs)*slowJob
	if careful {
		return max(d, slowCareful)
	}
	return d
}

// stopRescanning ends the search for late arrivals among the jobs claimed so far.
func (c *cursor) stopRescanning() {
	for _, last := range c.last {
		if dense := last.RunAt.Add(lateness); dense.After(c.dense) {
			c.dense = dense
		}
	}
}

// advance moves the cursor to the last job claimed at each priority. It does not move forward past left, the job that
// the claim left, if there is one. Only a full search moves it back.
func (c *cursor) advance(jobs []store.Claim, left store.Position, everywhere bool) {
	if c.last == nil {
		c.last = map[int16]store.Position{}
	}
	back := func(to store.Position) {
		if was, ok := c.last[to.Priority]; everywhere && ok && to.Compare(was) < 0 {
			c.last[to.Priority] = to
		}
	}
	stop := store.Position{Priority: left.Priority, RunAt: left.RunAt, ID: left.ID - 1}
	if left.ID != 0 {
		back(stop)
	}
	for i := range jobs {
		p := jobs[i].Position
		if i+1 < len(jobs) && jobs[i+1].Position.Priority == p.Priority {
			continue
		}
		if left.ID != 0 && left.Compare(p) < 0 {
			if left.Priority != p.Priority { // jobs before p may have been left too
				back(p)
				continue
			}
			p = stop
		}
		was, ok := c.last[p.Priority]
		if !ok && c.scout.active() && (c.scout.skips == skipPriorities || len(c.last) == maxPriorities) {
			continue
		}
		// Otherwise the claim returned only known jobs, and the jobs between them and the cursor are gone.
		if everywhere || !ok || was.Compare(p) < 0 {
			c.last[p.Priority] = p
		}
	}
}

// failed records a failed claim. The next one does a full search, because the known jobs given to this one may still be
// ready. The exception is a full search that grew slower until it was cancelled: repeating it would block the queue for
// as long as the snapshot is held. While the scout is active, it does the search instead.
func (c *cursor) failed(cutOff bool, ended, took time.Duration) {
	everywhere := !c.behind(ended - took)
	c.till = 0
	if cutOff { // a search for unparked jobs over a longer time would be cut off too
		c.unparked = ended
	}
	c.scout.stalled = c.scout.stalled || cutOff
	if cutOff && c.scout.active() {
		c.scout.next = 0
	}
	if cutOff && everywhere && c.slows > 0 && len(c.last) > 0 {
		c.stayBehind(ended, took)
	}
}

// stayBehind postpones the next full search after a slow one.
func (c *cursor) stayBehind(ended, took time.Duration) {
	c.till = ended + skipAfter(took, c.slows)
	c.slows++
}

// skipAfter returns how long to postpone the next full search, given the duration of a slow one and the number of
// consecutive slow ones before it.
func skipAfter(took time.Duration, slows int) time.Duration {
	return min(took*(everywhereShare-1), longestSkip(slows))
}

// longestSkip returns firstSkip doubled n times, capped at maxSkip.
func longestSkip(n int) time.Duration { return min(firstSkip<<min(n, 6), maxSkip) }

// flood counts the jobs of a lane's recent large claims.
type flood struct {
	jobs int
	last time.Duration // since the worker's start: the latest large claim
}

// took records a claim, and reports whether it is part of a flood.
func (f *flood) took(jobs int, now time.Duration) bool {
	if jobs < largeClaim {
		return false
	}
	if now-f.last >= floodPause {
		f.jobs = 0
	}
	f.jobs, f.last = min(f.jobs+jobs, floodJobs), now
	return f.jobs == floodJobs
}
