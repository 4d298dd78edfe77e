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
	now += streamWindow
	require.Zero(t, claims(1, 999), "one large insert")
	for _, other := range []store.Claim{{ParentID: 1}, {Round: 1}, {Keys: store.Keys{Group: "g"}}, {Keys: store.Keys{Limit: "l"}}} {
		require.Positive(t, claims(20, 100))
		require.Zero(t, claims(1, 100, other)+claims(9, 100), "%+v", other)
	}
}
