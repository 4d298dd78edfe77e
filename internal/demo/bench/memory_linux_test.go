package bench

import (
	"testing"
	"time"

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
	// On a busy machine, one reset may return only part of the block. The race detector keeps half of it or more.
	require.Eventually(t, func() bool { return resetPeakMemory() && peakMemory() < before-blockSize/4 }, 10*time.Second, 10*time.Millisecond)
}
