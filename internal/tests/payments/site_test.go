//go:build unix

package payments_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// patience is how long a wait may last on a busy machine.
const patience = 3 * time.Minute

// site is a durable database server of the test's own, with the built command and a producer's client.
type site struct {
	t       *testing.T
	command string
	options pglocal.Options
	server  *pglocal.Server
	pool    *pgxpool.Pool
	client  *engine.Client
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{t: t, command: filepath.Join(t.TempDir(), "coppice"), options: pglocal.Options{Folder: testdb.ServerFolder(t)}}
	out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", s.command, "../../../cmd/coppice").CombinedOutput()
	require.NoError(t, err, "%s", out)
	s.startServer()
	t.Cleanup(func() { assert.NoError(t, s.server.Close(context.Background())) })
	s.coppice("migrate", "up")
	s.pool, err = pgxpool.New(t.Context(), s.server.URL())
	require.NoError(t, err)
	t.Cleanup(s.pool.Close)
	s.client, err = engine.NewClient(s.pool, engine.ClientConfig{})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, s.client.Close(context.Background())) })
	return s
}

func (s *site) startServer() {
	server, err := pglocal.Start(s.t.Context(), s.options)
	require.NoError(s.t, err)
	s.server = server
}

// crash stops the server without a checkpoint, so that it loses the commits that are not yet in its log, and starts it again.
func (s *site) crash() {
	require.NoError(s.t, syscall.Kill(s.server.Info().PID, syscall.SIGQUIT))
	require.NoError(s.t, s.server.Close(s.t.Context()))
	s.startServer()
	s.pool.Reset()
}

func (s *site) serverLog() string {
	text, err := os.ReadFile(s.server.Info().Log)
	require.NoError(s.t, err)
	return string(text)
}

// try runs the command, and returns its output.
func (s *site) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.command, args...)
	cmd.Env = []string{"COPPICE_DATABASE_URL=" + s.server.URL()}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// coppice runs a command that must succeed. Any goroutine may call it.
func (s *site) coppice(args ...string) {
	out, err := s.try(args...)
	assert.NoError(s.t, err, "coppice %v: %s", args, out)
}

// insert adds a job for each of the first n orders. Any goroutine may call it.
func (s *site) insert(n int) {
	const chunk = 100
	for first := 0; first < n; first += chunk {
		nodes := make([]*tree.Node, chunk)
		for i := range nodes {
			nodes[i] = newPayment(first + i)
		}
		_, err := s.client.InsertMany(s.t.Context(), nodes...)
		assert.NoError(s.t, err)
	}
}

func (s *site) count(rows string, args ...any) (n int) {
	assert.NoError(s.t, s.pool.QueryRow(s.t.Context(), `SELECT count(*) FROM `+rows, args...).Scan(&n))
	return n
}

func (s *site) await(what string, holds func() bool) {
	s.t.Helper()
	require.Eventually(s.t, holds, patience, 20*time.Millisecond, what)
}

func (s *site) awaitRest() {
	s.t.Helper()
	s.await("the end of all jobs", func() bool { return s.count(`coppice.jobs`) == 0 })
}
