package schedule

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
)

func TestCoverageMatchesASetAndNeverForgetsATick(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{200, 5_000} { // the second needs more than maxPeriods
		var c coverage
		set := make([]bool, size+3)
		for range size / 4 {
			from, length := random.IntN(size), 1+random.IntN(3)
			c = c.with(time.UnixMicro(int64(from)), time.UnixMicro(int64(from+length)))
			copy(set[from:], slices.Repeat([]bool{true}, length))
		}
		cut := size * 3 / 4
		c = c.through(time.UnixMicro(int64(cut)))
		require.True(t, slices.IsSorted(c))
		require.Equal(t, slices.Compact(slices.Clone(c)), c, "adjacent periods merge")
		require.LessOrEqual(t, len(c), 2*maxPeriods)
		for i, ran := range set {
			if want := ran && i <= cut; want || size == 200 {
				require.Equal(t, want, c.contains(time.UnixMicro(int64(i))), i)
			}
		}
	}
}

func TestALongOutageEndsAtTheRightTick(t *testing.T) {
	t.Parallel()
	now := time.Date(2030, 1, 1, 0, 0, 0, 5e8, time.UTC)
	ages := map[scheduletype.MissedPolicy]time.Duration{MissedLatest: 1500 * time.Millisecond, MissedAll: time.Hour + 500*time.Millisecond}
	for policy, last := range ages {
		timing, err := newTiming(scheduletype.Definition{Cron: "@every 1s", Missed: policy, Window: time.Hour})
		require.NoError(t, err)
		dropped := timing.leading(now.AddDate(-3, 0, 0), now, func(tick time.Time) bool { return timing.isDropped(tick, now) })
		require.Equal(t, []any{now.Add(-last), int64(maxTicks)}, []any{dropped.last, dropped.ticks})
	}
}

func TestJitterIsSpreadAndStaysBeforeTheNextTick(t *testing.T) {
	t.Parallel()
	timing, err := newTiming(scheduletype.Definition{Name: "report", Cron: "@hourly", Jitter: 5 * time.Hour})
	require.NoError(t, err)
	quarters := map[time.Duration]bool{}
	for tick := range 100 {
		at := time.Unix(int64(tick)*3600, 0)
		quarters[timing.due(at).Sub(at)/(15*time.Minute)] = true
	}
	require.Equal(t, map[time.Duration]bool{0: true, 1: true, 2: true, 3: true}, quarters)
}

func TestPaceMakesUpForSmallDelaysOnly(t *testing.T) {
	t.Parallel()
	now := time.Unix(100, 0)
	require.Equal(t, now.Add(90*time.Millisecond), paced(now.Add(-10*time.Millisecond), now, 10))
	require.Equal(t, now.Add(100*time.Millisecond), paced(now.Add(-time.Hour), now, 10))
}
