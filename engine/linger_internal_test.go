package engine

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

func TestWhatEndsALinger(t *testing.T) {
	t.Parallel()
	const began, acted = 5 * time.Millisecond, time.Millisecond
	lazily := func(n int, e store.Ending) func(*settler) {
		return func(s *settler) {
			for range n {
				s.addLazily(e)
			}
		}
	}
	for name, c := range map[string]struct {
		act  func(*settler)
		want time.Duration
	}{
		"the interval":           {lazily(maxSettle-2, store.Ending{}), DefaultLinger - began},
		"a full batch":           {lazily(maxSettle-1, store.Ending{}), acted},
		"a large result":         {lazily(1, store.Ending{Result: make([]byte, maxSettleBytes)}), acted},
		"an urgent outcome":      {func(s *settler) { s.add(store.Ending{}) }, acted},
		"the end of the settler": {(*settler).close, acted},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, l := newSettler(nil, nil, nil, slog.New(slog.DiscardHandler)), linger{interval: DefaultLinger}
			s.add(store.Ending{})
			s.take() // its urgency goes with it
			s.addLazily(store.Ending{})
			time.AfterFunc(acted, func() { c.act(s) })
			start := time.Now()
			l.wait(t.Context(), start.Add(-began), s.kick, s.due)
			require.Equal(t, c.want, time.Since(start), name)
		})
	}
}

func TestLingeringPausesAndResumes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		waited := func(ctx context.Context, l *linger) time.Duration {
			start := time.Now()
			l.wait(ctx, start, nil, func() bool { return false })
			return time.Since(start)
		}
		require.Zero(t, waited(t.Context(), &linger{interval: -1}))
		l := &linger{interval: time.Second}
		l.pause()
		require.Zero(t, waited(t.Context(), l))
		<-time.After(lingerPause)
		require.Equal(t, time.Second, waited(t.Context(), l))
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		require.Equal(t, time.Millisecond, waited(ctx, l))
	})
}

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
			w := &Worker{born: time.Now(), config: WorkerConfig{PollInterval: time.Hour}, linger: linger{interval: time.Second}}
			c := claimer{lane: newLane(w, "q", 1), dry: dry, streaming: streaming}
			defer time.AfterFunc(time.Millisecond, func() { meanwhile(c.lane) }).Stop()
			c.gather(t.Context(), w.born)
			return w.sinceStart()
		}
		require.Zero(t, waited(false, true, nil)+waited(true, false, nil))
		require.Equal(t, time.Second, waited(true, true, (*lane).wake))
		require.Equal(t, time.Millisecond, waited(true, true, func(l *lane) { l.dueIn(0) }))
		require.Equal(t, time.Millisecond, waited(true, true, func(l *lane) { l.paused.Store(true); l.nudge() }))
	})
}

func TestASuccessWithKeysOrAStepInFlightDoesNotLinger(t *testing.T) {
	t.Parallel()
	w := &Worker{}
	require.True(t, w.mayLinger(&attempt{claim: &store.Claim{}}))
	require.False(t, w.mayLinger(&attempt{claim: &store.Claim{}, inFlight: "charge"}))
	require.False(t, w.mayLinger(&attempt{claim: &store.Claim{Keys: store.Keys{Group: "g"}}}))
}
