package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

func TestOnlyAFastStreamOfIndependentJobsMakesClaimsLinger(t *testing.T) {
	t.Parallel()
	var a arrivals
	var now time.Duration
	// claims makes n claims, 10 ms apart, and returns after how many of them the lane would linger.
	claims := func(n, jobs int, more ...store.Claim) (lingered int) {
		for range n {
			now += 10 * time.Millisecond
			if a.streaming(&store.Claimed{Jobs: append(make([]store.Claim, jobs), more...)}, now) {
				lingered++
			}
		}
		return lingered
	}
	require.Zero(t, claims(50, 49), "4,900 a second")
	require.Equal(t, 41, claims(50, 51), "5,100 a second, from the first measurement on")
	require.Zero(t, claims(10, 1), "the stream has ended")
	a, now = arrivals{since: now}, now+streamWindow
	require.Zero(t, claims(1, 999), "one large insert")
	for _, other := range []store.Claim{{ParentID: 1}, {Round: 1}, {Keys: store.Keys{Group: "g"}}, {Keys: store.Keys{Limit: "l"}}} {
		a = arrivals{since: now}
		require.Positive(t, claims(20, 100))
		require.Zero(t, claims(1, 100, other)+claims(9, 100), "%+v", other)
	}
}

func TestClaimsStopLingeringIfThatSlowsTheProducer(t *testing.T) {
	t.Parallel()
	// Either producer delivers 200 jobs every 5 ms to a lane that does not linger.
	batch := make([]store.Claim, maxClaim)
	simulate := func(inFlight int) (claims, jobs int) {
		var a arrivals
		for now, gap := time.Duration(0), 5*time.Millisecond; now < 10*time.Second; now += gap {
			n := min(inFlight, int(40*gap.Milliseconds()))
			claims, jobs, gap = claims+1, jobs+n, 5*time.Millisecond
			if a.streaming(&store.Claimed{Jobs: batch[:n]}, now) {
				gap = DefaultLinger
			}
		}
		return claims, jobs
	}
	claims, _ := simulate(maxClaim)
	require.Less(t, claims, 700, "of 2,000 without lingering")
	_, jobs := simulate(200)
	require.Greater(t, jobs, 360_000, "of 400,000 without lingering")
}

func TestALaneLingersOnlyWhenItHasCaughtUpWithAStream(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		waited := func(dry, streaming bool, meanwhile func(*lane)) time.Duration {
			w := newTestFetcherSet(WorkerConfig{PollInterval: time.Hour, Linger: time.Second})
			c := claimer{lane: newLane(w, "q", 1), dry: dry, streaming: streaming}
			defer time.AfterFunc(time.Millisecond, func() { meanwhile(c.lane) }).Stop()
			c.gather(t.Context(), w.created)
			return w.sinceStart()
		}
		require.Zero(t, waited(false, true, nil)+waited(true, false, nil))
		require.Equal(t, time.Second, waited(true, true, (*lane).wake))
		require.Equal(t, time.Millisecond, waited(true, true, func(l *lane) { l.dueIn(0) }))
		require.Equal(t, time.Millisecond, waited(true, true, func(l *lane) { l.paused.Store(true); l.nudge() }))
	})
}
