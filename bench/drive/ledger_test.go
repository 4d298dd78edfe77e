package drive

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/wire"
)

func TestRepeatedJobDoesNotCountForAMissingOne(t *testing.T) {
	t.Parallel()
	l := newLedger()
	for n := range 99 {
		l.mark(n)
	}
	l.mark(40)
	require.EqualValues(t, 99, l.ran.Load())
	require.EqualValues(t, 1, l.repeats.Load())

	done := make(chan error)
	go func() { done <- l.await(t.Context(), 100) }()
	select {
	case err := <-done:
		require.Fail(t, "one job is missing", "%v", err)
	case <-time.After(10 * time.Millisecond):
	}
	l.mark(5 * chunkBits) // far ahead: the ledger grows
	require.NoError(t, <-done)
}

func TestPercentilesAreObservedValues(t *testing.T) {
	t.Parallel()
	waits := make([]float64, 200)
	for i := range waits {
		waits[len(waits)-1-i] = float64(i + 1)
	}
	got := Percentiles(waits)
	require.Len(t, got, 101)
	require.Equal(t, []float64{1, 100, 198, 200}, []float64{got[0], got[50], got[99], got[100]})
	require.InDelta(t, 7, Percentiles([]float64{7})[50], 0)
	require.Equal(t, make([]float64, 101), Percentiles(nil))
}

func TestTreesAreNumberedInPreorderAndCheckedAtEveryLevel(t *testing.T) {
	t.Parallel()
	r := &run{task: wire.Task{Levels: 2, Children: 3}, ledger: newLedger()}
	n := 10
	root := r.newTree(&n, 2)
	require.Equal(t, 13, r.task.TreeSize())
	require.Equal(t, 23, n)
	require.Equal(t, []int{10, 11, 12, 15, 19},
		[]int{root.N, root.Children[0].N, root.Children[0].Children[0].N, root.Children[1].N, root.Children[2].N})

	require.NoError(t, r.gather(11, 3, 3))
	require.NoError(t, r.gather(10, 3, 12))
	require.Zero(t, r.ledger.wrong.Load())
	require.NoError(t, r.gather(15, 2, 2)) // one result is missing
	require.NoError(t, r.gather(19, 3, 4)) // a child has returned nonsense
	require.EqualValues(t, 2, r.ledger.wrong.Load())
}
