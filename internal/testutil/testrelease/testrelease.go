// Package testrelease builds the last release from the repository's history, for tests of the upgrade from it.
package testrelease

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The commit of release 0.6.0, and the version of its schema.
const (
	Commit        = "6fe481ea"
	SchemaVersion = 151
)

// CommandEnv names a ready coppice command of that release, which saves its build.
const CommandEnv = "COPPICE_RELEASE_COMMAND"

// Source returns a temporary folder with the files of a commit. It skips the test if the history lacks the commit.
func Source(t testing.TB, commit string) string {
	t.Helper()
	if exec.CommandContext(t.Context(), "git", "cat-file", "-e", commit+"^{commit}").Run() != nil { //nolint:gosec // the test names the commit
		t.Skipf(`SKIPPED: this test builds commit %s, which is not in this clone; run "git fetch --unshallow"`, commit)
	}
	source := t.TempDir()
	archive := filepath.Join(t.TempDir(), "release.tar")
	run(t, run(t, ".", "git", "rev-parse", "--show-toplevel"), "git", "archive", "--output", archive, commit)
	run(t, source, "tar", "-x", "-f", archive)
	return source
}

// Command returns the path of the release's coppice command.
func Command(t testing.TB) string {
	t.Helper()
	if path := os.Getenv(CommandEnv); path != "" {
		return path
	}
	path := filepath.Join(t.TempDir(), "coppice")
	run(t, Source(t, Commit), "go", "build", "-buildvcs=false", "-trimpath", "-ldflags=-s -w", "-o", path, "./cmd/coppice")
	return path
}

func run(t testing.TB, folder, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...) //nolint:gosec // the programs above
	cmd.Dir = folder
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", cmd, out)
	return strings.TrimSpace(string(out))
}
