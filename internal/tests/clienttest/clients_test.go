package clienttest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

func TestMain(m *testing.M) { testdb.MainWithFewPartitions(m) }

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

// pythonEnv names the interpreter. It is set by make clients-test, which also builds bin/coppice and the TypeScript client.
const pythonEnv = "COPPICE_CLIENTS_PYTHON"

func skipUnlessAsked(t *testing.T) {
	t.Helper()
	if os.Getenv(pythonEnv) == "" {
		t.Skip("needs Python and Node.js: run make clients-test")
	}
}

// filesAtOnce exceeds the number of cores, because the tests mostly wait for timeouts, leases and other processes.
const filesAtOnce = 6

func TestClients(t *testing.T) {
	t.Parallel()
	skipUnlessAsked(t)
	files := slices.Concat(preparePython(t), prepareTypeScript(t))
	// The longest files start first, so that none is left running alone at the end. t.Parallel would not keep this order.
	slices.SortFunc(files, func(a, b testFile) int { return len(b.text) - len(a.text) })
	var running sync.WaitGroup
	slots := make(chan struct{}, filesAtOnce)
	for _, f := range files {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(f.name, f.run)
		})
	}
	running.Wait()
}

const typeScriptExample = "clients/typescript/examples/count-words.ts"

func TestTheManualShowsTheExamples(t *testing.T) {
	t.Parallel()
	for _, example := range []string{
		"clients/python/examples/count_words.py", typeScriptExample,
		"clients/python/examples/refunds.py", "clients/typescript/examples/refunds.ts", // the conformance suite runs these
	} {
		assert.Contains(t, read(t, "docs/guides/python-typescript.md"), "\n"+read(t, example)+"```\n", example)
	}
}
