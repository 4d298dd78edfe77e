package repocheck_test

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A program pays for an HTTP server or a telemetry library only if it imports the package that needs one.
func TestProgramsThatRunJobsLinkNoHTTPOrTelemetry(t *testing.T) {
	t.Parallel()
	unwanted := regexp.MustCompile(
		`(?m)^(net/http|expvar|go\.opentelemetry\.io|github\.com/(prometheus|danielgtaylor)|google\.golang\.org)\b.*`)
	linked := func(pkg string) []string {
		list := exec.CommandContext(t.Context(), "go", "list", "-deps", pkg)
		list.Dir = root(t)
		out, err := list.Output()
		require.NoError(t, err)
		require.Contains(t, strings.Fields(string(out)), "github.com/jackc/pgx/v5")
		return unwanted.FindAllString(string(out), -1)
	}
	assert.Empty(t, linked("./engine"))
	assert.Empty(t, linked("./engine/service"))
	assert.Contains(t, linked("./admin/api"), "net/http", "the pattern finds what it should")
}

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
