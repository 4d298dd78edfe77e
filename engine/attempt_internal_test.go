package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

func TestSuccessWithKeysOrAStepInFlightDoesNotLinger(t *testing.T) {
	t.Parallel()
	require.True(t, (&attempt{claim: &store.Claim{}}).mayLinger())
	require.False(t, (&attempt{claim: &store.Claim{}, inFlight: "charge"}).mayLinger())
	require.False(t, (&attempt{claim: &store.Claim{Keys: store.Keys{Group: "g"}}}).mayLinger())
}
