package clienttest_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// preparePython copies the client beside its tests, where Python may keep the compiled modules for the next process.
func preparePython(t *testing.T) []testFile {
	t.Helper()
	const folder = "clients/python/tests"
	workspace := t.TempDir()
	require.NoError(t, os.CopyFS(workspace, os.DirFS(inRepository(t, "clients/python/src"))))
	require.NoError(t, os.CopyFS(filepath.Join(workspace, "tests"), os.DirFS(inRepository(t, folder))))
	return language{
		folder: folder, extension: ".py",
		testFile: regexp.MustCompile(`^test_`),
		imports:  regexp.MustCompile(`(?m)^ *(?:from|import) (\w+)`),
		summary:  regexp.MustCompile(`(?m)^Ran [1-9]`),
		command: func(t *testing.T, file string) *exec.Cmd {
			t.Helper()
			cmd := exec.CommandContext(t.Context(), os.Getenv(pythonEnv), "-m", "unittest", "discover", "-v", "-s", "tests", "-p", file)
			cmd.Dir, cmd.Env = workspace, []string{"PYTHONPATH=" + workspace, "PYTHONDONTWRITEBYTECODE="}
			return cmd
		},
	}.files(t)
}

func TestThePythonClientInstallsFromGitAndFromAWheel(t *testing.T) {
	t.Parallel()
	skipUnlessAsked(t)
	interpreter, env := os.Getenv(pythonEnv), startServer(t, "")
	// A repository of its own has the uncommitted changes too, and pip may build in it.
	repository, wheels := t.TempDir(), t.TempDir()
	source := filepath.Join(repository, "clients/python")
	require.NoError(t, os.CopyFS(source, os.DirFS(inRepository(t, "clients/python"))))
	// With the project's rules, git clean removes what earlier tests have left among the modules, such as __pycache__.
	ignored, err := os.ReadFile(inRepository(t, ".gitignore"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(repository, ".gitignore"), ignored, 0o600))
	for _, args := range [][]string{{"init"}, {"add", "."}, {"commit", "-m", "Add the client"}, {"clean", "-fdx"}} {
		git(t, repository, args...)
	}
	run(t, nil, source, interpreter, "-m", "pip", "wheel", "--no-index", "--no-build-isolation", "--wheel-dir", wheels, ".")
	built, err := filepath.Glob(filepath.Join(wheels, "*.whl"))
	require.NoError(t, err)
	require.Len(t, built, 1)

	modules, err := fs.Glob(os.DirFS(filepath.Join(source, "src")), "coppice/*")
	require.NoError(t, err)
	require.Contains(t, modules, "coppice/py.typed")
	for _, from := range []string{"git+file://" + repository + "#subdirectory=clients/python", built[0]} {
		folder := t.TempDir()
		run(t, nil, folder, interpreter, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--target", folder, from)
		for _, name := range modules {
			require.FileExists(t, filepath.Join(folder, name))
		}
		installed := append(slices.Clone(env), "PYTHONPATH="+folder)
		// -S hides all other packages: the client must need none.
		assert.Equal(t, exampleOutput, run(t, installed, source, interpreter, "-S", "examples/count_words.py"), from)
	}
}
