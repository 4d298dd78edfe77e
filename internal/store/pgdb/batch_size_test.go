package pgdb_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

// inBatches does as many rows in batches of up to a thousand, of which the database lets through those of at most so many rows, and counts the batches.
func inBatches(s *store.BatchSize, rows, allowed int) (through, cutOff int) {
	for rows > 0 {
		n := s.Of(min(rows, 1_000))
		if n > allowed {
			s.CutOff(n)
			cutOff++
			continue
		}
		s.Through(n)
		through++
		rows -= n
	}
	return through, cutOff
}

func TestASizeIsNoLimitUntilSomethingIsCutOff(t *testing.T) {
	t.Parallel()
	var s store.BatchSize
	through, cutOff := inBatches(&s, 100_000, 1_000)
	require.Equal(t, [2]int{100, 0}, [2]int{through, cutOff})
}

func TestFewBatchesAreCutOff(t *testing.T) {
	t.Parallel()
	for _, allowed := range []int{1, 2, 3, 10, 250, 999} {
		var s store.BatchSize
		through, cutOff := inBatches(&s, 1_000*allowed, allowed)
		require.Less(t, through, 1_600, "they are small where %d rows are allowed", allowed)
		require.Less(t, cutOff, 10+through/8, "where %d rows are allowed", allowed)
	}
}

func TestASizeGrowsAgain(t *testing.T) {
	t.Parallel()
	var s store.BatchSize
	inBatches(&s, 100, 1)
	through, cutOff := inBatches(&s, 20_000, 1_000)
	require.Less(t, through, 130)
	require.Zero(t, cutOff)
	require.Equal(t, 1_000, s.Of(1_000))
}

// TestWhatIsSmallerThanItMightBeSaysNothing is about a size that several share, too.
func TestWhatIsSmallerThanItMightBeSaysNothing(t *testing.T) {
	t.Parallel()
	var s store.BatchSize
	for range 3 { // that were on their way together
		s.CutOff(1_000)
	}
	for range 100 {
		s.Through(499)
	}
	require.Equal(t, 500, s.Of(1_000))
	s.CutOff(1)
	require.Equal(t, 1, s.Of(1_000))
}
