package engine

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func noon() time.Time { return time.Date(2026, 12, 17, 12, 0, 0, 0, time.UTC) }

func at(priority int16, second int, id tree.ID) store.Position {
	return store.Position{Priority: priority, RunAt: noon().Add(time.Duration(second) * time.Second), ID: id}
}

func claimedAt(places ...store.Position) []store.Claim {
	jobs := make([]store.Claim, len(places))
	for i, p := range places {
		jobs[i].Position = p
	}
	return jobs
}

// plainClaim records a claim of jobs without keys.
func (c *cursor) plainClaim(jobs []store.Claim, asked int, ended, took time.Duration) {
	c.took(&store.Claimed{Jobs: jobs, Asked: asked}, ended-took, ended)
}

// finds says whether a job at a place is in one of the ranges; nil is everywhere.
func finds(ranges []store.Range, p store.Position) int {
	if ranges == nil {
		return 1
	}
	n := 0
	for _, r := range ranges {
		if r.Only.ID != 0 {
			if r.Only == p {
				n++
			}
			continue
		}
		until := r.Until
		if until.RunAt.IsZero() {
			until.RunAt, until.ID = noon().Add(math.MaxInt32*time.Second), math.MaxInt64
		}
		if r.After.Compare(p) < 0 && p.Compare(until) <= 0 {
			n++
		}
	}
	return n
}

// TestSmallFastClaimsUseNoCursor: where claims are fast there is nothing to walk past, and the order of the queue counts.
func TestSmallFastClaimsUseNoCursor(t *testing.T) {
	t.Parallel()
	c := cursor{}
	limit := slowClaim + slowJob
	c.plainClaim(claimedAt(at(0, 0, 7)), 10, time.Minute, limit)
	require.Nil(t, c.ranges(time.Minute, new(known)), "just fast enough")
	c.plainClaim(claimedAt(at(0, 0, 7)), 10, time.Minute, limit+1)
	require.NotNil(t, c.ranges(time.Minute, new(known)))
}

func TestAFloodOfLargeClaimsUsesTheCursorButNeverForLong(t *testing.T) {
	t.Parallel()
	const took = 10 * time.Millisecond
	jobs := make([]store.Claim, largeClaim)
	for i := range jobs {
		jobs[i].Position = at(0, 0, tree.ID(i+1))
	}
	c, now := cursor{}, time.Hour
	search := func(jobs []store.Claim, after, took time.Duration) bool {
		now += after
		c.plainClaim(jobs, maxClaim, now, took)
		return c.behind(now)
	}
	for range floodJobs/largeClaim - 1 {
		require.False(t, search(jobs, time.Second, took))
	}
	for range 10 {
		require.True(t, search(jobs, time.Second, took))
		require.Equal(t, 9*took, c.overIn(now))
	}
	require.False(t, search(jobs[1:], time.Second, took), "a smaller claim")
	require.True(t, search(jobs, 3*time.Second, time.Second))
	require.Equal(t, firstSkip, c.overIn(now), "the earlier ones did not count as slow")
	require.False(t, search(jobs, floodPause, took), "after a pause")
}

func TestSlowClaimsThatLookEverywhereGetATenthOfTheTime(t *testing.T) {
	t.Parallel()
	for took, skips := range map[time.Duration][]time.Duration{
		10 * time.Millisecond: {90 * time.Millisecond, 90 * time.Millisecond},
		time.Second:           {time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second, 9 * time.Second, 9 * time.Second},
		time.Minute: { // one alone may be the disk's fault, and no job that comes in front waits for much longer than a minute
			time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second, 16 * time.Second, 32 * time.Second, time.Minute, time.Minute,
		},
	} {
		c, now := cursor{}, time.Hour
		for _, skip := range skips {
			now += took
			c.plainClaim(claimedAt(at(0, 0, 7)), 1, now, took)
			require.True(t, c.behind(now+skip-1), "%v", took)
			c.plainClaim(claimedAt(at(0, 1, 8)), 1, now+skip-1, 1)
			now += skip
			require.True(t, c.over(now), "%v: claims in between do not put it off", took)
			require.Nil(t, c.ranges(now, new(known)))
		}
		c.plainClaim(nil, 1, now+1, 1)
		require.False(t, c.over(2*now), "it was fast: no more of this")
		c.plainClaim(claimedAt(at(0, 0, 7)), 1, now+took+2, took)
		require.True(t, c.over(now+took+2+firstSkip), "and the next begins anew")
	}
}

func TestTheCursorFindsAllThatComesBehindWhatWasTakenInEachPriority(t *testing.T) {
	t.Parallel()
	c := cursor{}
	c.plainClaim(claimedAt(at(-5, 10, 70), at(-5, 20, 80), at(3, 30, 50)), 3, time.Minute, time.Second)
	full := c.ranges(time.Minute, new(known))
	c.plainClaim(nil, 3, time.Minute, 1)
	short := c.ranges(time.Minute, new(known))
	for _, r := range []struct {
		place       store.Position
		full, short int
	}{
		{at(math.MinInt16, -1000, 1), 1, 1},
		{at(-6, -1000, 1), 1, 1},
		{at(0, -1000, 1), 1, 1},
		{at(4, -1000, 1), 1, 1},
		{at(math.MaxInt16, -1000, 1), 1, 1},
		{at(-5, 20, 80), 0, 1},
		{at(-5, 20, 81), 1, 1},
		{at(-5, 19, 99), 0, 1},
		{at(-5, 18, 99), 0, 0},
		{at(-5, 21, 1), 1, 1},
		{at(3, 30, 50), 0, 1},
		{at(3, 31, 1), 1, 1},
		{at(3, 20, 1), 0, 0},
	} {
		require.Equal(t, r.full, finds(full, r.place), "%v", r.place)
		require.Equal(t, r.short, finds(short, r.place), "%v, after a claim that brought too little", r.place)
	}
}

func TestTheCursorGoesBackForFinalizersThatAreKnown(t *testing.T) {
	t.Parallel()
	c := cursor{}
	c.plainClaim(claimedAt(at(0, 10, 70)), 1, time.Minute, time.Second)
	k := new(known)
	k.add([]store.Position{at(0, 3, 5), at(0, 2, 9), at(0, 40, 90), at(7, 0, 1)})
	ranges := c.ranges(time.Minute, k)
	for place, n := range map[store.Position]int{at(0, 2, 9): 1, at(0, 3, 5): 1, at(0, 40, 90): 1, at(7, 0, 1): 1, at(0, 3, 4): 0, at(0, 3, 6): 0} {
		require.Equal(t, n, finds(ranges, place), "%v", place)
	}
	require.Equal(t, []tree.ID{9, 5}, []tree.ID{ranges[1].Only.ID, ranges[2].Only.ID}, "in the queue's order")
	require.Len(t, c.ranges(time.Minute, k), 3, "and they are told once")
}

func TestFinalizersOfWhichThereAreTooManyForOneClaimWaitForTheNext(t *testing.T) {
	t.Parallel()
	c, k := cursor{}, new(known)
	c.plainClaim(claimedAt(at(0, 10, 70)), 1, time.Minute, time.Second)
	bare := len(c.ranges(time.Minute, k))
	for i := range tree.ID(maxKnown + 1) {
		k.add([]store.Position{at(0, 1, i+1)})
	}
	require.Len(t, c.ranges(time.Minute, k), bare+maxKnown)
	require.Len(t, c.ranges(time.Minute, k), bare+1)
	require.Len(t, c.ranges(time.Minute, k), bare)
	k.add(make([]store.Position, maxWaiting+1))
	require.Nil(t, c.ranges(time.Minute, k), "too many to remember: it looks everywhere")
	require.False(t, c.behind(time.Minute))
	c.plainClaim(claimedAt(at(0, 10, 70)), 1, time.Minute, time.Second)
	require.Len(t, c.ranges(time.Minute, k), bare)
}

// TestTheCursorDoesNotGoBackAgainAndAgainOverManyJobsOfOneMoment : a bulk insert gives all of them one due time.
func TestTheCursorDoesNotGoBackAgainAndAgainOverManyJobsOfOneMoment(t *testing.T) {
	t.Parallel()
	c := cursor{}
	c.plainClaim(claimedAt(at(0, 10, 70)), 2, time.Minute, time.Second)
	require.Equal(t, 1, finds(c.ranges(time.Minute, new(known)), at(0, 10, 1)))
	now := time.Minute + 100*time.Millisecond
	c.plainClaim(nil, 2, now, 50*time.Millisecond)
	require.Zero(t, finds(c.ranges(now, new(known)), at(0, 10, 1)), "it was slow")
	require.Equal(t, 1, finds(c.ranges(now, new(known)), at(0, 10, 71)))
	now += 100 * time.Millisecond
	c.plainClaim(claimedAt(at(0, 12, 90)), 2, now, time.Millisecond)
	require.NotNil(t, c.ranges(now, new(known)))
	require.Equal(t, 1, finds(c.ranges(now, new(known)), at(0, 12, 80)), "later ones are few again")
}

func TestTooManyPrioritiesAreNotRemembered(t *testing.T) {
	t.Parallel()
	c := cursor{}
	for p := range int16(maxPriorities + 1) {
		c.plainClaim(claimedAt(at(p, 0, 1)), 1, time.Minute, time.Second)
	}
	require.False(t, c.behind(time.Minute))
	require.Nil(t, c.ranges(time.Minute, new(known)))
}

func TestKnownJobsThatAClaimDidNotReachAreNotForgotten(t *testing.T) {
	t.Parallel()
	told := []store.Position{at(0, 1, 5), at(0, 10, 6), at(1, 1, 7)} // the second is in the range for late arrivals
	for name, r := range map[string]struct {
		got    store.Claimed
		missed []store.Position
	}{
		"a full claim":          {store.Claimed{Jobs: claimedAt(told[0]), Asked: 1}, told[1:]},
		"a short claim":         {store.Claimed{Jobs: claimedAt(told[0]), Asked: 2}, nil},
		"one that left a job":   {store.Claimed{Jobs: claimedAt(told[2]), Asked: 2, Left: told[0]}, told},
		"a blocked job":         {store.Claimed{Asked: 2, Blocked: at(0, 0, 4)}, []store.Position{at(0, 0, 4)}},
		"one that left another": {store.Claimed{Asked: 2, Left: at(1, 0, 8)}, []store.Position{at(1, 0, 8), told[2]}},
	} {
		c, k := cursor{}, new(known)
		c.took(&store.Claimed{Jobs: claimedAt(at(0, 10, 70), at(1, 10, 71)), Asked: 3}, 0, time.Second)
		c.passed = at(0, 0, 4)
		k.add(told)
		c.ranges(time.Second, k)
		require.Equal(t, fmt.Sprint(r.missed), fmt.Sprint(store.FirstPositions(c.missed(&r.got), maxKnown)), name)
	}
}

// TestFinalizersDoNotTakeTheCursorBack : what lies between them and the last job is gone, however long it takes to walk over.
func TestFinalizersDoNotTakeTheCursorBack(t *testing.T) {
	t.Parallel()
	for _, asked := range []int{1, 2} {
		c, k := cursor{}, new(known)
		c.plainClaim(claimedAt(at(0, 10, 70)), 1, time.Minute, time.Second)
		k.add([]store.Position{at(0, 1, 5), at(0, 2, 6)})
		require.Len(t, c.ranges(time.Minute, k), 5)
		brought := claimedAt(at(0, 1, 5), at(0, 2, 6))[:asked]
		k.add(c.missed(&store.Claimed{Jobs: brought, Asked: asked}))
		c.plainClaim(brought, asked, time.Minute, time.Millisecond)
		ranges := c.ranges(time.Minute, k)
		require.Zero(t, finds(ranges, at(0, 5, 20)), "asked for %d", asked)
		require.Equal(t, 1, finds(ranges, at(0, 10, 71)))
		require.Equal(t, 2-asked, finds(ranges, at(0, 2, 6)), "the one that it did not come to is told of again")
	}
}

func TestTheCursorStopsBeforeAJobThatACarefulClaimHasLeft(t *testing.T) {
	t.Parallel()
	c, left := cursor{}, at(0, 5, 50)
	c.took(&store.Claimed{Jobs: claimedAt(at(-1, 9, 90), at(0, 10, 70), at(1, 10, 71)), Asked: 3, Keyed: true, Left: left}, 0, time.Second)
	ranges := c.ranges(time.Second, new(known))
	for place, n := range map[store.Position]int{at(-1, 8, 80): 0, at(0, 5, 49): 0, left: 1, at(0, 6, 60): 1, at(1, 1, 10): 1} {
		require.Equal(t, n, finds(ranges, place), "%v", place)
	}
}

func TestClaimsLookPastAJobOnlyIfTheyHavePassedItOverForLong(t *testing.T) {
	t.Parallel()
	c, stuck := cursor{}, at(0, 5, 50)
	claim := func(got store.Claimed, claimed store.Position, now time.Duration) {
		got.Jobs, got.Asked, got.Keyed = claimedAt(claimed), 1, true
		c.took(&got, now, now)
	}
	claim(store.Claimed{Left: stuck}, at(0, 4, 40), 0)
	require.False(t, c.blocked(time.Minute), "it is next in line")
	claim(store.Claimed{Left: stuck}, at(0, 7, 70), time.Minute)
	claim(store.Claimed{Left: at(-1, 8, 75)}, at(0, 8, 80), time.Minute+lateness-1)
	require.False(t, c.blocked(time.Minute+lateness-1))
	require.True(t, c.blocked(time.Minute+lateness), "a more urgent job has only hidden it")
	claim(store.Claimed{Blocked: stuck, Left: at(0, 6, 60)}, at(0, 9, 90), time.Hour)
	require.True(t, c.blocked(time.Hour))
	claim(store.Claimed{Left: at(0, 6, 60)}, at(0, 10, 100), time.Hour)
	require.False(t, c.blocked(time.Hour), "it is gone")
}

func TestTheCursorPassesOnlyTheJobThatHasBeenBlockedForLong(t *testing.T) {
	t.Parallel()
	for blocked, passes := range map[store.Position]bool{at(0, 5, 50): true, at(0, 4, 40): false} {
		c := cursor{till: time.Hour, passed: at(0, 5, 50)}
		c.took(&store.Claimed{Jobs: claimedAt(at(0, 9, 90)), Asked: 1, Keyed: true, Blocked: blocked}, time.Minute, time.Minute)
		require.Equal(t, passes, finds(c.ranges(time.Minute, new(known)), at(0, 6, 60)) == 0)
		require.Equal(t, passes, c.blocked(time.Minute))
		c.suspend()
		require.False(t, c.blocked(time.Hour))
	}
}

// As when a hold is released on many jobs while a more urgent one waits for a settle.
func TestAFullSearchTakesTheCursorBackBehindTheJobItLeft(t *testing.T) {
	t.Parallel()
	c := cursor{}
	c.plainClaim(claimedAt(at(1, 10, 70)), 1, 0, 0)
	c.took(&store.Claimed{Jobs: claimedAt(at(1, 1, 10)), Asked: 1, Keyed: true, Left: at(0, 5, 50)}, 0, time.Second)
	require.Equal(t, 1, finds(c.ranges(time.Second, new(known)), at(1, 2, 11)))
}

// As when a hold is released on more blocked jobs than one claim parks.
func TestAFullSearchThatClaimsNothingTakesTheCursorBackToTheJobItLeft(t *testing.T) {
	t.Parallel()
	c := cursor{}
	c.plainClaim(claimedAt(at(0, 10, 70)), 1, 0, 0)
	c.took(&store.Claimed{Asked: 1, Keyed: true, More: true, Left: at(0, 1, 5)}, 0, time.Second)
	ranges := c.ranges(time.Second, new(known))
	require.Equal(t, []int{0, 1, 1}, []int{finds(ranges, at(0, -1, 4)), finds(ranges, at(0, 1, 5)), finds(ranges, at(0, 2, 6))})
}

func TestOnlyItsSearchMakesACarefulClaimSlow(t *testing.T) {
	t.Parallel()
	const took = 2 * time.Second
	for name, r := range map[string]struct {
		got  store.Claimed
		slow bool
	}{
		"it waited for others": {store.Claimed{Waited: took}, false},
		"it parked many jobs":  {store.Claimed{Examined: int(took / slowJob)}, false},
		"it did neither":       {store.Claimed{}, true},
	} {
		c := cursor{}
		r.got.Jobs, r.got.Asked, r.got.Keyed = claimedAt(at(0, 10, 70)), 1, true
		c.took(&r.got, 0, took)
		require.Equal(t, r.slow, c.behind(took), name)
		require.Equal(t, r.slow, c.scout.due(took), name)
	}
}

func TestASmallCarefulClaimMayTakeLongerThanAPlainOne(t *testing.T) {
	t.Parallel()
	for took, slow := range map[time.Duration]bool{slowCareful: false, slowCareful + 1: true} {
		c := cursor{}
		c.took(&store.Claimed{Jobs: claimedAt(at(0, 10, 70)), Asked: 1, Keyed: true, Examined: 50}, 0, took)
		require.Equal(t, slow, c.behind(took), "%v", took)
	}
}

func TestAFloodOfCarefulClaimsUsesNoCursor(t *testing.T) {
	t.Parallel()
	c, got := cursor{}, store.Claimed{Jobs: make([]store.Claim, maxClaim), Asked: maxClaim, Keyed: true}
	for range 2 * floodJobs / maxClaim {
		c.took(&got, 0, time.Millisecond)
		require.False(t, c.behind(time.Millisecond))
	}
}

func TestClaimsLookForUnparkedJobsSinceTheFirstThatWasLeft(t *testing.T) {
	t.Parallel()
	c := cursor{till: 2 * time.Hour}
	require.Equal(t, maxSkip, c.unparkedFor(time.Hour))
	c.took(&store.Claimed{UnparkedFor: time.Second}, time.Hour+time.Second, time.Hour+time.Second)
	c.failed(false, time.Hour+2*time.Second, 0)
	c.plainClaim(claimedAt(at(0, 10, 70)), 1, time.Hour+2*time.Second, 0) // a full search, filled by more urgent jobs
	require.Equal(t, 3*time.Second+lateness, c.unparkedFor(time.Hour+3*time.Second))
	c.failed(true, time.Hour+3*time.Second, 0)
	require.Equal(t, lateness, c.unparkedFor(time.Hour+3*time.Second))
}
