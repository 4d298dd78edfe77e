package budget_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/internal/budget"
)

func TestFreeSlotGoesToTheQueueWithTheFewestJobs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		total := budget.NewTotal(3)
		busy := total.Join(func() {})
		first := total.Join(func() {})
		second := total.Join(func() {})
		require.Equal(t, 3, busy.Admit(busy.Ask(5)))
		require.Zero(t, busy.Ask(2)+first.Ask(2)+second.Ask(2))
		busy.Release()
		require.Zero(t, busy.Ask(2)+second.Ask(2))
		require.Equal(t, 1, first.Ask(2))
		first.Admit(0) // its queue was empty
		require.Equal(t, 1, second.Ask(2))
		second.Ask(0) // its queue was paused
		require.Equal(t, 1, busy.Ask(2))
	})
}

func TestClaimThatHangsLosesItsSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		total := budget.NewTotal(2)
		nudged := make(chan struct{}, 1)
		slow := total.Join(func() {})
		other := total.Join(func() { nudged <- struct{}{} })
		require.Equal(t, 2, slow.Ask(2))
		require.Zero(t, other.Ask(1))
		<-nudged
		require.Equal(t, 1, other.Admit(other.Ask(1)))
		require.Equal(t, 1, slow.Admit(2))
	})
}
