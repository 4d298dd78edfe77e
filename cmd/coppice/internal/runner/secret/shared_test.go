package secret

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAWithdrawnSecretIsOnlyMasked(t *testing.T) {
	t.Parallel()
	var m, other Masker
	other.Add("OTHER=third-word")
	m.Add("OWN=first-word")
	m.SetShared([]string{"A=first-word", "B=second-word"}, true)
	require.ErrorContains(t, m.Check([]byte("first-word")), "secret OWN;")
	m.SetShared(nil, false)
	require.ErrorContains(t, m.Check([]byte("second-word")), "secret B;")
	require.Error(t, m.Join(&other).Check([]byte("second-word")))

	m.SetShared(nil, true)
	require.Error(t, m.Check([]byte("first-word")))
	require.NoError(t, m.Check([]byte("second-word")))
	require.Equal(t, mark, m.Mask("second-word"))
}
