package bench

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const blockSize = 256 << 20

// This test is not parallel, because the memory of other tests would count.
func TestPeakMemoryCanBeReset(t *testing.T) { //nolint:paralleltest // see above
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

func TestPeakMemoryIsNotThatOfTheParentProcess(t *testing.T) { //nolint:paralleltest // its memory would count in the test above
	const child = "COPPICE_TEST_CHILD"
	if os.Getenv(child) != "" {
		require.Positive(t, peakMemory())
		require.Less(t, peakMemory(), uint64(blockSize))
		return
	}
	block := bytes.Repeat([]byte{1}, blockSize)
	require.Greater(t, peakMemory(), uint64(len(block)))
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), child+"=1")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
