package engine

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/store"
)

const (
	// slowClaim and slowJob are from when a claim counts as slow: so much, and so much for each job that it
	// brought. It walks entries of the index that are dead but not gone, as it does while some old
	// transaction holds its snapshot open. To claim a job takes 20 to 40 µs.
	slowClaim = 4 * time.Millisecond
	slowJob   = 60 * time.Microsecond
	// everywhereShare bounds the share of its time that a lane spends on slow claims that look everywhere:
	// one part in so many.
	everywhereShare = 10
	// firstSkip and maxSkip bound how long a lane may do without one: the first after a single slow claim,
	// for which a busy disk may be to blame. With each that follows it is twice as long.
	firstSkip = time.Second
	maxSkip   = time.Minute
	// lateness is how much later than a job that came after it a job may be seen, since its transaction took longer.
	lateness = time.Second
	// maxPriorities and maxKnown bound the ranges of one claim, maxWaiting the places that are remembered for the next ones.
	maxPriorities = 32
	maxKnown      = 1_000
	maxWaiting    = 10_000
)

// cursor decides which part of a queue the claims of a lane search (docs/internals.md, Claim: the cursor).
// Normally that is all of it. If that becomes slow, because an old snapshot keeps dead index entries, they
// start behind the last job taken.
type cursor struct {
	last  map[int16]store.Position // the last job taken of each priority
	till  time.Duration            // since the worker's start: until then claims look behind last; 0: everywhere
	short bool                     // the last claim brought fewer jobs than it asked for
	slows int                      // claims in a row that looked everywhere and were slow
	dense time.Time                // jobs due before are so many that it is slow to go back for those that come late
	told  []store.Position         // known jobs that the last claim was told of
	scout scouting
}

// behind says whether claims look behind what was taken last, and not everywhere.
func (c *cursor) behind(now time.Duration) bool { return now < c.till || c.scout.active() }

// over says whether it is time to look everywhere again, by a claim or by the scout that follows it.
func (c *cursor) over(now time.Duration) bool { return c.overIn(now) <= 0 }

// overIn is the time until then.
func (c *cursor) overIn(now time.Duration) time.Duration {
	switch {
	case c.scout.active() && c.scout.out == nil:
		return c.scout.next - now
	case c.till != 0:
		return c.till - now
	}
	return math.MaxInt64
}

// ranges are where the next claim looks; nil: everywhere.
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
		if c.short && from.RunAt.After(c.dense) { // others may have been on their way when it was taken
			from.RunAt, from.ID = from.RunAt.Add(-lateness), 0
		}
		for _, place := range places {
			if place.Priority == p && place.Compare(from) <= 0 {
				out = append(out, store.Range{Only: place.ID})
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
	if !c.scout.narrow {
		return append(out, store.Range{After: store.Position{Priority: first}, Until: store.Position{Priority: last}})
	}
	for _, place := range c.told {
		if first <= place.Priority && place.Priority <= last {
			out = append(out, store.Range{Only: place.ID})
		}
	}
	return out
}

// missed are the known jobs that the last claim was told of and did not come to, since the jobs before them
// were enough for it.
func (c *cursor) missed(jobs []store.Claim, asked int) []store.Position {
	if len(jobs) == 0 || len(jobs) < asked {
		return nil
	}
	last := jobs[len(jobs)-1].Position
	return slices.DeleteFunc(slices.Clone(c.told), func(p store.Position) bool { return p.Compare(last) <= 0 })
}

// took notes what a claim of up to asked jobs brought, in the queue's order, when it ended and how long it took.
func (c *cursor) took(jobs []store.Claim, asked int, ended, took time.Duration) {
	everywhere := !c.behind(ended - took)
	slow := took > slowClaim+time.Duration(len(jobs))*slowJob
	if slow && !everywhere && c.short {
		for _, last := range c.last {
			if dense := last.RunAt.Add(lateness); dense.After(c.dense) {
				c.dense = dense
			}
		}
	}
	c.short = len(jobs) < asked
	c.scout.stalled = c.scout.stalled || stalls(took, len(jobs))
	if len(jobs) == 0 && len(c.told) == 0 && c.scout.more { // the lane is idle, and the scout left jobs unreported
		c.scout.next = 0
	}
	if c.last == nil {
		c.last = map[int16]store.Position{}
	}
	for i := range jobs {
		p := jobs[i].Position
		if i+1 < len(jobs) && jobs[i+1].Position.Priority == p.Priority {
			continue
		}
		was, ok := c.last[p.Priority]
		if !ok && c.scout.active() && (c.scout.narrow || len(c.last) == maxPriorities) {
			continue
		}
		if everywhere || !ok || was.Compare(p) < 0 { // else it brought finalizers alone: what was behind them is gone
			c.last[p.Priority] = p
		}
	}
	if len(c.last) > maxPriorities {
		c.last, c.till = nil, 0
		return
	}
	if !everywhere {
		return
	}
	c.till = 0
	if !slow || len(c.last) == 0 {
		c.slows = 0
		return
	}
	c.stayBehind(ended, took)
}

// failed notes a claim that brought no answer. The next one looks everywhere, because what this one was told of may still be there. The exception is
// a look everywhere that has grown slow until the server cut it off: to repeat that would stop the queue for as long as the snapshot is held.
// While the scout is active, it looks in place of the claim.
func (c *cursor) failed(cutOff bool, ended, took time.Duration) {
	everywhere := !c.behind(ended - took)
	c.till = 0
	c.scout.stalled = c.scout.stalled || cutOff
	if cutOff && c.scout.active() {
		c.scout.next = 0
	}
	if cutOff && everywhere && c.slows > 0 && len(c.last) > 0 {
		c.stayBehind(ended, took)
	}
}

// stayBehind follows a slow look everywhere.
func (c *cursor) stayBehind(ended, took time.Duration) {
	c.till = ended + skipAfter(took, c.slows)
	c.slows++
}

// skipAfter is how long a lane does without a look everywhere after a slow one, which followed so many other slow ones.
func skipAfter(took time.Duration, slows int) time.Duration {
	return min(took*(everywhereShare-1), longestSkip(slows))
}

// longestSkip doubles n times, from firstSkip up to maxSkip.
func longestSkip(n int) time.Duration { return min(firstSkip<<min(n, 6), maxSkip) }

// known are the positions of finalizers that this worker's settles made ready. A finalizer is as old as its
// tree, so it stands in front of what is claimed now, and a claim that does not search the whole queue must
// be told where. The jobs that the scout finds are added to them.
type known struct {
	mu     sync.Mutex // protects following fields
	places []store.Position
	lost   bool // there were too many: the next claim has to look everywhere
}

func (k *known) add(places []store.Position) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.places = append(k.places, places...)
	if len(k.places) > maxWaiting { // nobody claims
		k.places, k.lost = nil, true
	}
}

// merge adds what a scout found. What does not fit is left for the next scout.
func (k *known) merge(places []store.Position) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.places = store.FirstPositions(append(k.places, places...), maxScouted+maxKnown)
}

// take returns the first of them in the queue's order, at most maxKnown, and leaves the others for the next
// claim. It returns false if some are missing.
func (k *known) take() ([]store.Position, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.places = store.FirstPositions(k.places, maxWaiting)
	n := min(len(k.places), maxKnown)
	out, all := k.places[:n:n], !k.lost
	k.places, k.lost = k.places[n:], false
	return out, all
}

// clear is for a claim that looks everywhere: it will find all that there is.
func (k *known) clear() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.places, k.lost = nil, false
}
