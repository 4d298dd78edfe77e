package clienttest_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// testPython installs the client from a git URL and from a wheel, runs a tree with each, and runs its tests on the second.
func testPython(t *testing.T, python string, env []string) {
	t.Helper()
	// A repository of its own has the uncommitted changes too, and pip may build in it.
	repository, wheels := t.TempDir(), t.TempDir()
	source := filepath.Join(repository, "clients/python")
	require.NoError(t, os.CopyFS(source, os.DirFS(inRepository(t, "clients/python"))))
	for _, args := range [][]string{{"init"}, {"add", "."}, {"commit", "-m", "Add the client"}, {"clean", "-fdx"}} {
		git(t, repository, args...)
	}
	run(t, nil, source, python, "-m", "pip", "wheel", "--no-index", "--no-build-isolation", "--wheel-dir", wheels, ".")
	built, err := filepath.Glob(filepath.Join(wheels, "*.whl"))
	require.NoError(t, err)
	require.Len(t, built, 1)

	install := func(from string) []string {
		folder := t.TempDir()
		run(t, nil, folder, python, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--target", folder, from)
		require.FileExists(t, filepath.Join(folder, "coppice/py.typed"))
		installed := append(slices.Clone(env), "PYTHONPATH="+folder)
		// -S hides all other packages: the client must need none.
		assert.Equal(t, exampleOutput, run(t, installed, source, python, "-S", "examples/count_words.py"), from)
		return installed
	}
	install("git+file://" + repository + "#subdirectory=clients/python")
	out := run(t, install(built[0]), source, python, "-m", "unittest", "discover", "-v", "-s", "tests")
	assert.Regexp(t, `Ran [1-9]\d+ tests`, out)
	t.Log(out)
}
