//go:build unix

package program

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAShellIsTriedAgainAfterAHangup(t *testing.T) {
	t.Parallel()
	require.True(t, runsScripts([]string{"sh", "-c", `test -e "$0" || { : > "$0"; kill -HUP $$; }`, t.TempDir() + "/tried"}))
	require.False(t, runsScripts([]string{"sh", "-c", "exit 1"}))
}
