package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// inBatches processes rows in batches of up to a thousand, where batches larger than allowed time out, and counts both outcomes.
func inBatches(s *pgdb.BatchSize, rows, allowed int) (succeeded, timedOut int) {
	for rows > 0 {
		n := s.Limit(min(rows, 1_000))
		if n > allowed {
			s.Shrink(n)
			timedOut++
			continue
		}
		s.Grow(n)
		succeeded++
		rows -= n
	}
	return succeeded, timedOut
}

func TestBatchSizeIsUnlimitedUntilTimeout(t *testing.T) {
	t.Parallel()
	var s pgdb.BatchSize
	succeeded, timedOut := inBatches(&s, 100_000, 1_000)
	require.Equal(t, [2]int{100, 0}, [2]int{succeeded, timedOut})
}

func TestFewBatchesTimeOut(t *testing.T) {
	t.Parallel()
	for _, allowed := range []int{1, 2, 3, 10, 250, 999} {
		var s pgdb.BatchSize
		succeeded, timedOut := inBatches(&s, 1_000*allowed, allowed)
		require.Less(t, succeeded, 1_600, "batches are too small where %d rows are allowed", allowed)
		require.Less(t, timedOut, 10+succeeded/8, "where %d rows are allowed", allowed)
	}
}

func TestBatchSizeGrowsAgain(t *testing.T) {
	t.Parallel()
	var s pgdb.BatchSize
	inBatches(&s, 100, 1)
	succeeded, timedOut := inBatches(&s, 20_000, 1_000)
	require.Less(t, succeeded, 130)
	require.Zero(t, timedOut)
	require.Equal(t, 1_000, s.Limit(1_000))
}

func TestSmallBatchesDoNotGrowBatchSize(t *testing.T) {
	t.Parallel()
	var s pgdb.BatchSize
	for range 3 { // concurrent batches that share the size
		s.Shrink(1_000)
	}
	for range 100 {
		s.Grow(499)
	}
	require.Equal(t, 500, s.Limit(1_000))
	s.Shrink(1)
	require.Equal(t, 1, s.Limit(1_000))
}
