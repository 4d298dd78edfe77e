package cli

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
)

// onOwnServer returns an empty folder, and a server that no other test uses, with settings such as "max_connections = 20". Commands
// connect as the ordinary role "app". The fixture's pool is one connection of a superuser.
func onOwnServer(t *testing.T, settings ...string) *pipelineDir {
	t.Helper()
	options := pglocal.Options{Folder: testdb.ServerFolder(t), Unsafe: true}
	start := func(statements ...string) (pool *pgxpool.Pool, url string, stop func()) {
		server, err := pglocal.Start(t.Context(), options)
		require.NoError(t, err)
		pool, err = pgxpool.New(t.Context(), server.URL()+"&pool_max_conns=1")
		require.NoError(t, err)
		for _, text := range statements {
			_, err := pool.Exec(t.Context(), text)
			require.NoError(t, err)
		}
		return pool, server.URL(), func() {
			pool.Close()
			require.NoError(t, server.Close(context.Background()))
		}
	}
	for _, setting := range settings {
		_, _, stop := start("ALTER SYSTEM SET " + setting)
		stop()
	}
	pool, admin, stop := start(`CREATE ROLE app LOGIN`, `ALTER DATABASE coppice OWNER TO app`)
	t.Cleanup(stop)
	_, address, _ := strings.Cut(admin, "@")
	db := &testdb.DB{Pool: pool, URL: "postgres://app@" + address, Admin: admin, Name: "coppice", Schema: testdb.Schema}
	st, err := store.New(pool, db.Schema)
	require.NoError(t, err)
	d := &pipelineDir{&fixture{db, newConsole(t).on(db), st}, t.TempDir()}
	d.run("migrate", "up").ok()
	t.Cleanup(func() { testcheck.AssertInvariants(t, st) })
	return d
}

// spawn starts a command in a process of its own, with the console's environment. The process is killed when the test ends.
func (d *pipelineDir) spawn(args ...string) *exec.Cmd {
	d.t.Helper()
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: append([]string{workerProcessName}, args...), Dir: d.dir, Stderr: d.t.Output(),
		Env: []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + d.t.TempDir()},
	}
	for name, value := range d.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	require.NoError(d.t, cmd.Start())
	d.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return cmd
}
