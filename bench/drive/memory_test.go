package drive

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/wire"
)

func TestMemoryIsThePeakOfEachFifth(t *testing.T) {
	t.Parallel()
	require.Empty(t, memoryValues(nil))
	require.Equal(t, map[string]float64{wire.FirstMB: 7, wire.MiddleMB: 7, wire.LastMB: 7}, memoryValues([]float64{7}))
	require.Equal(t, map[string]float64{wire.FirstMB: 2, wire.MiddleMB: 4, wire.LastMB: 6},
		memoryValues([]float64{1, 2, 9, 9, 4, 3, 9, 9, 5, 6}))
}
