package clienttest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// inRepository returns the absolute path of a file.
func inRepository(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("../../..", name))
	require.NoError(t, err)
	return path
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(inRepository(t, name))
	require.NoError(t, err)
	return string(text)
}

// run runs a program in a folder, and returns what it printed.
func run(t *testing.T, env []string, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = dir, env
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s %v:\n%s", program, args, out)
	return string(out)
}

// exampleOutput is what both examples print.
const exampleOutput = "9 words\n"

func TestClients(t *testing.T) {
	t.Parallel()
	python := os.Getenv("COPPICE_CLIENTS_PYTHON")
	if python == "" {
		t.Skip("needs Python and Node.js: run make clients-test")
	}
	binary := filepath.Join(t.TempDir(), "coppice")
	run(t, nil, inRepository(t, "."), "go", "build", "-buildvcs=false", "-o", binary, "./cmd/coppice")

	t.Run("Python", func(t *testing.T) {
		t.Parallel()
		testPython(t, python, startServer(t, binary))
	})

	t.Run("TypeScript", func(t *testing.T) {
		t.Parallel()
		testTypeScript(t, startServer(t, binary))
	})
}

const typeScriptExample = "clients/typescript/examples/count-words.ts"

func TestTheManualShowsTheExamples(t *testing.T) {
	t.Parallel()
	for _, example := range []string{"clients/python/examples/count_words.py", typeScriptExample} {
		assert.Contains(t, read(t, "docs/clients.md"), "\n"+read(t, example)+"```\n", example)
	}
}
