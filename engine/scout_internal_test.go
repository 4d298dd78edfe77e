package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// slowReport is of a scout that began 100 seconds after noon and took a second.
func slowReport(ready ...store.Position) report {
	return report{found: &store.Scouted{Ready: ready, At: at(0, 100, 0).RunAt, Took: time.Second}, ended: time.Minute, took: time.Second}
}

func TestScoutsReplaceLooksEverywhereWhileTheyAreSlow(t *testing.T) {
	t.Parallel()
	for _, last := range [][]report{
		make([]report, scoutTries),
		{{found: &store.Scouted{Took: stall}}},
		{{found: &store.Scouted{Took: 2 * stall, Ready: make([]store.Position, maxScouted)}}}, // only a backlog
	} {
		c, k := cursor{}, new(known)
		c.plainClaim(claimedAt(at(0, 10, 70)), 1, time.Second, stall)
		require.False(t, c.scout.due(time.Hour))
		c.plainClaim(claimedAt(at(0, 10, 70)), 1, time.Minute, time.Second)
		require.True(t, c.scout.due(time.Minute))
		for range 5 {
			c.reported(slowReport(at(0, 1, 5)), k)
		}
		require.Equal(t, 9*time.Second, c.overIn(time.Minute))
		ranges := c.ranges(time.Hour, k)
		require.Equal(t, 1, finds(ranges, at(0, 1, 5)))
		require.Zero(t, finds(ranges, at(0, 2, 6)))
		for _, r := range last {
			require.NotNil(t, c.ranges(time.Hour, k))
			c.reported(r, k)
		}
		require.Nil(t, c.ranges(time.Hour, k))
		require.False(t, c.scout.due(time.Hour))
	}
}

func TestOneShortStallStartsNoScout(t *testing.T) {
	t.Parallel()
	c, now := cursor{}, time.Duration(0)
	search := func(took time.Duration) bool {
		now += time.Hour
		c.plainClaim(claimedAt(at(0, 10, 70)), 1, now, took)
		c.plainClaim(claimedAt(at(0, 11, 71)), 1, now+1, 1) // after a slow search, this one uses the cursor
		return c.scout.due(now + 1)
	}
	require.False(t, search(2*stall))
	require.False(t, search(stall))
	require.False(t, search(2*stall))
	require.True(t, search(2*stall))
}

func TestAScoutAfterOneThatReadTheTableGivesTheIndexLittleTime(t *testing.T) {
	t.Parallel()
	c, k := cursor{}, new(known)
	for _, r := range []struct {
		found store.Scouted
		limit time.Duration
	}{
		{store.Scouted{CutOff: true, Took: time.Minute}, time.Minute / indexShare},
		{store.Scouted{CutOff: true, Took: time.Millisecond}, stall + maxScouted*slowJob},
		{store.Scouted{Took: time.Second}, 0},
	} {
		c.reported(report{found: &r.found}, k)
		require.Equal(t, r.limit, c.scout.indexPatience)
	}
}

func TestClaimsThatStallBehindTheCursorLeaveMoreToTheScout(t *testing.T) {
	t.Parallel()
	c, k := cursor{}, new(known)
	c.plainClaim(claimedAt(at(0, 10, 70)), 1, time.Minute, time.Second)
	for _, want := range [][]int{{1, 1, 1}, {0, 1, 1}, {0, 0, 1}} {
		c.reported(slowReport(), k)
		ranges := c.ranges(time.Minute, k)
		require.Equal(t, want, []int{finds(ranges, at(0, 50, 1)), finds(ranges, at(3, 50, 1)), finds(ranges, at(0, 101, 1))})
		c.failed(true, time.Minute, time.Second)
		require.True(t, c.scout.due(time.Minute))
	}
}

func TestReportedJobsAreClaimedWhateverTheNumberOfPriorities(t *testing.T) {
	t.Parallel()
	c, k := cursor{}, new(known)
	var ready []store.Position
	for p := range int16(2 * maxPriorities) {
		ready = append(ready, at(p, 1, tree.ID(p+1)))
	}
	c.reported(slowReport(ready...), k)
	ranges := c.ranges(time.Minute, k)
	for _, place := range ready {
		require.Equal(t, 1, finds(ranges, place))
	}
	c.plainClaim(claimedAt(ready...), len(ready), time.Minute, 1)
	require.Len(t, c.last, maxPriorities)
}

func TestClaimsGoOnWhereAFullReportEnds(t *testing.T) {
	t.Parallel()
	c, k := cursor{}, new(known)
	var ready []store.Position
	for id := range tree.ID(maxScouted) {
		ready = append(ready, at(0, 1, id+1))
	}
	c.reported(slowReport(ready...), k)
	require.Equal(t, 1, finds(c.ranges(time.Minute, k), at(0, 1, maxScouted+1)))
}

func TestScoutsThatDoNotHelpBecomeRare(t *testing.T) {
	t.Parallel()
	c, k, sent := cursor{}, new(known), 0
	for now := time.Second; now < 10*time.Minute; now += time.Second {
		if c.plainClaim(nil, 1, now, 2*stall); c.scout.due(now) {
			sent++
			c.reported(report{found: &store.Scouted{}, ended: now}, k)
		}
	}
	require.Equal(t, 15, sent, "six in the first minute, then one a minute")
}
