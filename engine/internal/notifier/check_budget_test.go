package notifier

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestChecksBecomeRareOnlyWhileTheServerIsOverloaded(t *testing.T) {
	t.Parallel()
	for _, trip := range []time.Duration{200 * time.Microsecond, 30 * time.Millisecond} {
		var budget checkBudget
		now := time.Unix(1, 0)
		gapAfter := func(checks int, took time.Duration) time.Duration {
			for range checks {
				now = later(now, budget.notBefore).Add(took)
				budget.spend(now, took)
			}
			return budget.notBefore.Sub(now)
		}
		require.LessOrEqual(t, gapAfter(1000, trip), minCheckCost, "an idle server")
		require.Less(t, gapAfter(1, trip+5*time.Millisecond), 25*time.Millisecond, "one slow check")
		require.Greater(t, gapAfter(20, trip+20*time.Millisecond), 400*time.Millisecond, "an overloaded server")
		require.LessOrEqual(t, gapAfter(50, trip+200*time.Millisecond), time.Second, "checks never stop")
		require.Less(t, gapAfter(60, trip), 2*minCheckCost, "the server has recovered")
	}
}
