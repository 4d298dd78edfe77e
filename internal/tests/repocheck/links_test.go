package repocheck_test

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// linkedBy returns the import paths of all that the packages link.
func linkedBy(t *testing.T, packages ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-deps"}, packages...)...)
	cmd.Dir = root(t)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func TestOnlyPackageTelemetryLinksItsLibraries(t *testing.T) {
	t.Parallel()
	with, without := linkedBy(t, "./engine/telemetry"), linkedBy(t, "./engine", "./dlq", "./reaper", "./store", "./admin/api")
	for _, library := range []string{"go.opentelemetry.io/otel", "github.com/prometheus/"} {
		require.Contains(t, with, library)
		require.NotContains(t, without, library)
	}
}

func TestOnlyAdminPackagesLinkHuma(t *testing.T) {
	t.Parallel()
	const huma = "github.com/danielgtaylor/huma"
	require.Contains(t, linkedBy(t, "./admin/api"), huma)
	require.NotContains(t, linkedBy(t, "./engine", "./dlq", "./reaper", "./store", "./migrations"), huma)
}
