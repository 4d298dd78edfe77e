// Package testpooler puts a PgBouncer in front of the server for tests.
//
// The server itself comes from package testdb.
package testpooler

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// Start runs a PgBouncer in transaction mode with the additional settings until the test ends, and returns its loopback
// port. It serves all databases of the server at url. The test is skipped unless COPPICE_PGBOUNCER names the program.
func Start(t *testing.T, url, settings string) uint16 {
	t.Helper()
	testspeed.Slow(t)
	program := os.Getenv("COPPICE_PGBOUNCER")
	if program == "" {
		t.Skip("COPPICE_PGBOUNCER does not name a pgbouncer")
	}
	server, err := pgx.ParseConfig(url)
	require.NoError(t, err)
	free, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	port := free.Addr().(*net.TCPAddr).Port
	require.NoError(t, free.Close())
	dir := t.TempDir()
	file := filepath.Join(dir, "pgbouncer.ini")
	//nolint:gosec // another account may have to read it
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `[databases]
* = host=%s port=%d user=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = 3
max_client_conn = 200
ignore_startup_parameters = extra_float_digits
server_idle_timeout = 1
%s
`, server.Host, server.Port, server.User, port, settings), 0o644))
	command := exec.CommandContext(context.Background(), program, file) //nolint:gosec // the path comes from the test's environment
	// PgBouncer does not run as root, so use the account that owns the server's socket.
	if os.Geteuid() == 0 {
		info, err := os.Stat(server.Host)
		require.NoError(t, err)
		require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755)) //nolint:gosec // for that account
		runAsOwner(command, info)
	}
	command.Stderr = t.Output()
	require.NoError(t, command.Start())
	t.Cleanup(func() {
		_ = command.Process.Signal(os.Interrupt)
		_ = command.Wait()
	})
	require.Eventually(t, func() bool {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}, time.Minute, 10*time.Millisecond, "PgBouncer does not listen")
	return uint16(port)
}
