package bench

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// This test is not parallel, because the memory of other tests would count.
func TestPeakMemoryCanBeReset(t *testing.T) { //nolint:paralleltest // see above
	const blockSize = 256 << 20
	var before uint64
	func() {
		block := make([]byte, blockSize)
		for i := 0; i < len(block); i += 4096 {
			block[i] = 1
		}
		before = peakMemory()
		require.Greater(t, before, uint64(blockSize), "%d", block[blockSize-4096])
	}()
	require.True(t, resetPeakMemory())
	require.Less(t, peakMemory(), before-blockSize/4) // the race detector keeps half of it or more
}
