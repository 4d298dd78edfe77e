package testrelease

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// CommandToMeasure returns the binary in $COPPICE_TEST_COMMAND, such as a release, or else builds the command of this checkout.
func CommandToMeasure(t testing.TB) string {
	t.Helper()
	if other := os.Getenv("COPPICE_TEST_COMMAND"); other != "" {
		return other
	}
	binary := filepath.Join(t.TempDir(), "coppice")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", binary, "github.com/coppicehq/coppice/cmd/coppice") //nolint:gosec // the test's own path
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return binary
}
