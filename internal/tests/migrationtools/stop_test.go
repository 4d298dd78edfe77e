package migrationtools

import (
	"database/sql"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/pressly/goose/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testrelease"
	"github.com/coppicehq/coppice/migrations"
)

// command returns a call of a coppice command on the application's database.
func (a *application) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(a.t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "COPPICE_DATABASE_URL="+a.db.URL)
	cmd.Stderr = a.t.Output()
	return cmd
}

// startWorker returns when the worker has registered.
func (a *application) startWorker(program string) (stop func()) {
	worker := a.command(program, "work", "--kind", "echo", "--", "cat")
	require.NoError(a.t, worker.Start())
	a.t.Cleanup(func() { _ = worker.Wait() }) // the test's context has ended, which kills it
	require.Eventually(a.t, func() bool { return len(a.list(`SELECT name FROM coppice.workers`)) > 0 }, time.Minute, 20*time.Millisecond)
	return func() {
		require.NoError(a.t, worker.Process.Signal(syscall.SIGTERM))
		require.NoError(a.t, worker.Wait())
	}
}

func TestUpgradeAfterTheFileOfTheLastRelease(t *testing.T) {
	t.Parallel()
	release := testrelease.Command(t)
	want := wantedCatalog(t, "coppice")
	forEachDriver(t, func(t *testing.T, driver string) {
		t.Helper()
		a := newApplication(t, driver, "coppice")
		require.NoError(t, a.command(release, "migrate", "files", "--tool", a.toolName(), a.folder).Run())
		require.NoError(t, a.tool().up())
		stop := a.startWorker(release)

		a.addCoppice(0)
		a.exec(`ALTER DATABASE ` + a.db.Name + ` SET default_transaction_isolation = 'repeatable read'`)
		tool := a.tool()
		a.exec(`ALTER DATABASE ` + a.db.Name + ` RESET default_transaction_isolation`)
		err := tool.up()
		require.ErrorContains(t, err, "workers are running")
		require.EqualValues(t, testrelease.SchemaVersion, a.version())
		if driver != "goose" {
			require.ErrorContains(t, err, "`migrate force 1`")
			require.NoError(t, tool.force(1))
		}
		stop()
		require.NoError(t, tool.up())
		require.Equal(t, want, a.catalog())

		require.NoError(t, tool.down())
		require.Empty(t, a.catalog())
		require.NoError(t, tool.up())
		require.Equal(t, want, a.catalog())

		require.NoError(t, tool.down())
		a.upTo(migrations.Latest())
		require.NoError(t, tool.up(), "both files leave a current schema alone")
		require.Equal(t, want, a.catalog())
	})
}

func TestFileRefusesLiveWorkersBeforeItsFirstVersion(t *testing.T) {
	t.Parallel()
	a := newApplication(t, "postgres", "coppice")
	a.upTo(116)
	a.exec(`INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds) VALUES (1, 'infinity', 77, 'mailer', 'app-1', '{}', '{}')`)
	a.addCoppice(116)
	err := a.tool().up()
	require.ErrorContains(t, err, `"mailer" (host app-1, pid 77)`)
	require.ErrorContains(t, err, "`migrate force -- -1`")
	assert.EqualValues(t, 116, a.version())
}

func TestPlainGooseRefusesLiveWorkers(t *testing.T) {
	t.Parallel()
	release := testrelease.Command(t)
	a := newApplication(t, "goose", "coppice")
	require.NoError(t, a.command(release, "migrate", "up").Run())
	stop := a.startWorker(release)
	db, err := sql.Open("pgx/v5", a.db.URL)
	require.NoError(t, err)
	defer func() { assert.NoError(t, db.Close()) }()
	provider, err := goose.NewProvider(goose.DialectPostgres, db, os.DirFS("../../../migrations"), goose.WithTableName("coppice.goose_db_version"))
	require.NoError(t, err)

	require.ErrorContains(t, second(provider.Up(t.Context())), "workers are running")
	require.EqualValues(t, testrelease.SchemaVersion, a.version())
	stop()
	require.NoError(t, second(provider.Up(t.Context())))
	assert.Equal(t, wantedCatalog(t, "coppice"), a.catalog())
}
