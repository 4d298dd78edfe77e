package drive

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPairsCancelADriftAndAStall(t *testing.T) {
	t.Parallel()
	var order []int
	slowness := 1.0
	got, err := alternate(6, func(side int) (float64, error) {
		order = append(order, side)
		slowness *= 1.05
		if len(order) == 2 {
			return 100, nil
		}
		return slowness / []float64{0.8, 1}[side], nil
	})
	require.NoError(t, err)
	require.Equal(t, []int{0, 1, 1, 0, 0, 1, 1, 0, 0, 1, 1, 0}, order)
	require.InDelta(t, 0.8, got, 0.005)
}
