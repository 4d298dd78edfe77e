//go:build unix

package program

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/supervisor"
)

func TestASupervisorStartsBeforeTheEngineIsInitialized(t *testing.T) {
	path, err := supervisor.Executable()
	require.NoError(t, err)
	cmd := &exec.Cmd{Path: path, Args: []string{supervisor.Name, t.TempDir()}, Env: []string{"GODEBUG=inittrace=1"}}
	trace, _ := cmd.CombinedOutput() // it has no worker, so it ends at once
	assert.Contains(t, string(trace), "init os ")
	assert.NotContains(t, string(trace), "coppice/internal/store")
	assert.NotContains(t, string(trace), "init net/http ")
}

func TestRequestsReachTheSupervisorWhole(t *testing.T) {
	l, err := newLauncher(t.TempDir())
	require.NoError(t, err)
	defer l.close()
	run := func(args ...string) (string, error) {
		r, w, err := os.Pipe()
		require.NoError(t, err)
		defer func() { _ = r.Close() }()
		err = l.start(&request{
			Path: "/bin/sh", Args: append([]string{"sh", "-c", `printf '%s|' "$@" "$V"`, "sh"}, args...),
			Env: []string{"V=é\n"},
		}, [3]*os.File{os.Stdin, w, w})
		require.NoError(t, w.Close())
		if err != nil {
			return "", err
		}
		output, err := io.ReadAll(r)
		require.NoError(t, err)
		_, err = l.wait(t.Context(), nil)
		return string(output), err
	}
	_, err = run("a\x00b")
	require.ErrorIs(t, err, syscall.EINVAL)
	long := strings.Repeat("x", 100_000) // five are more than the socket's buffer
	for _, args := range [][]string{{long, long, long, long, long}, {"", "a b", "\xff"}} {
		output, err := run(args...)
		require.NoError(t, err)
		assert.Equal(t, strings.Join(args, "|")+"|é\n|", output)
	}
}

func TestAJobsVariablesReplaceThoseOfTheCommand(t *testing.T) {
	assert.Equal(t, []string{"A=1", "COPPICE_SCHEMA=s"}, withoutJobVariables([]string{"A=1", "COPPICE_JOB_ID=7", "COPPICE_SCHEMA=s"}))
}
