package clienttest_test

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// release is a version whose tests run against the current clients.
type release struct {
	version, commit string
	// exceptions has the tests that must fail, by file and name, each with the reason. docs/reference/compatibility.md tells users.
	exceptions map[string]map[string]string
}

// releases lists the newest first.
func releases() []release {
	return []release{
		{version: "0.5.0", commit: "98dec728"},
		{version: "0.4.0", commit: "2b108a08"},
		{version: "0.3.0", commit: "efe0751b", exceptions: map[string]map[string]string{
			"handlers.test.ts": {
				"an uncaught error fails only its job beside a listener": "It expects a job to fail for a rejection that the " +
					"program's own listener has handled, which broke programs of 0.2.0.",
			},
		}},
		{version: "0.2.0", commit: "74cbaa4"},
	}
}

// checkout returns the release's folder clients.
func (r release) checkout(t *testing.T) fs.FS {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "git", "-C", inRepository(t, "."), "archive", "--format=zip", r.commit, "clients")
	archive, err := cmd.Output()
	require.NoError(t, err, "the tests of %s come from commit %s, so the clone needs its full history", r.version, r.commit)
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	require.NoError(t, err)
	return files
}

// unexpected compares the results of a file's tests with its exceptions.
func unexpected(failed map[string]bool, exceptions map[string]string) (problems []string) {
	for name := range failed {
		if exceptions[name] == "" {
			problems = append(problems, "failed: "+name)
		}
	}
	for name := range exceptions {
		if !failed[name] {
			problems = append(problems, "did not fail, so remove its exception: "+name)
		}
	}
	return problems
}

func TestOnlyAFailingTestMayHaveAnException(t *testing.T) {
	t.Parallel()
	problems := unexpected(map[string]bool{"broken": true, "listed": true}, map[string]string{"listed": "why", "repaired": "why"})
	assert.Equal(t, []string{"failed: broken", "did not fail, so remove its exception: repaired"}, problems)
}

func TestEveryReleaseWithClientsIsListed(t *testing.T) {
	t.Parallel()
	recorded, err := filepath.Glob(inRepository(t, "internal/tests/compat/testdata/*/python.txt"))
	require.NoError(t, err)
	require.NotEmpty(t, recorded)
	listed := map[string]bool{}
	for _, r := range releases() {
		listed[r.version] = true
	}
	for _, name := range recorded {
		assert.Contains(t, listed, filepath.Base(filepath.Dir(name)))
	}
}
