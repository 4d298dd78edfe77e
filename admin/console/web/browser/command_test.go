package browser_test

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// command is the coppice command, on a test's database.
type command struct {
	path string
	env  []string
}

func buildCommand(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "coppice")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-C", "../../../..", "-buildvcs=false", "-ldflags=-s -w", "-o", path, "./cmd/coppice").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path
}

func newCommand(path string, db *testdb.DB) command {
	return command{path, append(os.Environ(), "COPPICE_DATABASE_URL="+db.URL)}
}

func (c command) with(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), c.path, args...)
	cmd.Env = c.env
	return cmd
}

// try returns the output. The command may refuse, but must know its flags.
func (c command) try(t *testing.T, args ...string) (out []byte, succeeded bool) {
	t.Helper()
	var errors bytes.Buffer
	cmd := c.with(t, args...)
	cmd.Stderr = &errors
	out, err := cmd.Output()
	require.NotRegexp(t, "unknown (flag|command)|panic", errors.String())
	if err != nil {
		t.Logf("%v: %s", args, &errors)
	}
	return out, err == nil
}

func (c command) run(t *testing.T, args ...string) []byte {
	t.Helper()
	out, succeeded := c.try(t, args...)
	require.True(t, succeeded, args)
	return out
}

func readJSON[T any](t *testing.T, c command, args ...string) (answer T) {
	t.Helper()
	require.NoError(t, json.Unmarshal(c.run(t, append(args, "--json")...), &answer), args)
	return answer
}
