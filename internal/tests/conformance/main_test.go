//go:build unix

package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// binaryEnv names the coppice command under test. Without it, the suite is skipped.
const binaryEnv = "COPPICE_CONFORMANCE"

// TestMain lets the test binary also be the Go worker, the program, the webhook's receiver and a payer.
func TestMain(m *testing.M) {
	roles := map[string]func(args []string) error{"worker": runGoWorker, "program": runProgram, "receiver": runReceiver, "payer": runPayer}
	if len(os.Args) < 2 || roles[os.Args[1]] == nil {
		testdb.MainWithFewPartitions(m)
	}
	if err := roles[os.Args[1]](os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// begin starts a parallel test of the suite.
func begin(t *testing.T) {
	t.Helper()
	skipUnlessAsked(t)
	t.Parallel()
}

func skipUnlessAsked(t *testing.T) {
	t.Helper()
	if os.Getenv(binaryEnv) == "" {
		t.Skip("make test-conformance runs it")
	}
}

// path is one way to insert or run a job. A worker's path is also the kind of its jobs.
type path string

const (
	inGo       path = "go"
	inSQL      path = "sql"
	cliJSON    path = "cli-json"
	cliYAML    path = "cli-yaml"
	httpAPI    path = "api"
	command    path = "command"
	webhook    path = "webhook"
	python     path = "python"
	typescript path = "typescript"
)

func insertPaths() []path { return []path{inGo, inSQL, cliJSON, cliYAML, httpAPI, python, typescript} }

func runPaths() []path { return []path{inGo, command, webhook, python, typescript} }

// self returns the command line of this binary in a role.
func self(t *testing.T, role string, args ...string) []string {
	t.Helper()
	binary, err := os.Executable()
	require.NoError(t, err)
	return append([]string{binary, role}, args...)
}

// inRepository returns the absolute path of a file.
func inRepository(t *testing.T, name string) string {
	t.Helper()
	name, err := filepath.Abs(filepath.Join("..", "..", "..", name))
	require.NoError(t, err)
	return name
}

// clientProgram returns the command line of a client's program in a role, and its environment.
func clientProgram(t *testing.T, p path, args ...string) (line, env []string) {
	t.Helper()
	line = []string{"node", inRepository(t, "clients/typescript/test/build/test/conformance.js")}
	if p == python {
		line = []string{"python3", inRepository(t, "clients/python/tests/conformance.py")}
		env = []string{"PYTHONPATH=" + inRepository(t, "clients/python/src")}
	}
	_, err := exec.LookPath(line[0])
	require.NoError(t, err, "the suite needs Python and Node.js")
	return append(line, args...), env
}
