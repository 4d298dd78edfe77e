package cost

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSmallCostShowsDespiteDriftAndStalls(t *testing.T) {
	t.Parallel()
	require.Equal(t, drainPair{309, 300}, trimmedMean([]drainPair{{206, 200}, {900, 200}, {206, 500}, {412, 400}}))
}
