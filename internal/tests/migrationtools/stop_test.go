//go:build unix

package migrationtools

import (
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pressly/goose/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/testutil/testrelease"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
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

// upgrade is an application that has applied the file of the last release. Its folder also has this release's file.
type upgrade struct {
	*application

	release string // the path of its command
	want    []string
}

func TestUpgradeAfterTheFileOfTheLastRelease(t *testing.T) {
	t.Parallel()
	release := testrelease.Command(t)
	want := wantedCatalog(t, "coppice")
	for name, test := range map[string]func(upgrade){
		"refused, then up, down and up":   upgrade.refuseAndRevert,
		"a failed one can be repeated":    upgrade.failAndRepeat,
		"a frozen worker changes nothing": upgrade.wakeFrozenWorker,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forEachDriver(t, func(t *testing.T, driver string) {
				t.Helper()
				a := newApplication(t, driver, "coppice")
				require.NoError(t, a.command(release, "migrate", "files", "--tool", a.toolName(), a.folder).Run())
				require.NoError(t, a.tool().up())
				a.addCoppice(0)
				test(upgrade{a, release, want})
				require.Equal(t, want, a.catalog())
				report, err := a.store().Check(t.Context(), store.CheckOptions{})
				require.NoError(t, err)
				require.True(t, report.OK(), report.String())
			})
		})
	}
}

// recoverFrom requires that an upgrade has failed and changed nothing, and clears golang-migrate's dirty version.
func (u upgrade) recoverFrom(err error, cause string) {
	require.ErrorContains(u.t, err, cause)
	require.EqualValues(u.t, testrelease.SchemaVersion, u.version())
	if u.driver != "goose" {
		require.NoError(u.t, u.tool().force(1))
	}
}

func (u upgrade) refuseAndRevert() {
	t := u.t
	stop := u.startWorker(u.release)
	u.exec(`ALTER DATABASE ` + u.db.Name + ` SET default_transaction_isolation = 'repeatable read'`)
	tool := u.tool()
	u.exec(`ALTER DATABASE ` + u.db.Name + ` RESET default_transaction_isolation`)
	err := tool.up()
	if u.driver != "goose" {
		require.ErrorContains(t, err, "`migrate force 1`")
	}
	u.recoverFrom(err, "workers are running: "+u.list(`SELECT format('"%s" (host %s, pid %s)', name, host, pid) FROM coppice.workers`)[0])
	stop()
	require.NoError(t, tool.up())
	require.Equal(t, u.want, u.catalog())

	require.NoError(t, tool.down())
	require.Empty(t, u.catalog())
	require.NoError(t, tool.up())
	require.Equal(t, u.want, u.catalog())

	require.NoError(t, tool.down())
	u.upTo(migrations.Latest())
	require.NoError(t, tool.up(), "both files leave a current schema alone")
}

// The migration ends badly at its last statement, which records the version.
func (u upgrade) failAndRepeat() {
	t := u.t
	const obstruct = `CREATE OR REPLACE FUNCTION public.obstruct() RETURNS trigger LANGUAGE plpgsql AS `
	u.exec(obstruct + `$$ BEGIN RAISE 'the disk is full'; END $$;
		CREATE TRIGGER obstruct BEFORE INSERT ON coppice.goose_db_version FOR EACH ROW EXECUTE FUNCTION public.obstruct()`)
	u.recoverFrom(u.tool().up(), "the disk is full")

	u.exec(obstruct + `$$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END $$ SET lock_timeout = 0`)
	release := u.hold(`SELECT pg_advisory_xact_lock(1)`)
	var migration errgroup.Group
	migration.Go(u.tool().up)
	u.awaitEvent("advisory")
	u.exec(`SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`)
	u.recoverFrom(migration.Wait(), "canceling statement")
	release()
	u.exec(`DROP FUNCTION public.obstruct CASCADE`)

	stop := u.startWorker(u.release)
	id, err := u.command(u.release, "job", "insert", "--kind", "echo").Output()
	require.NoError(t, err)
	require.NoError(t, u.command(u.release, "tree", "wait", strings.TrimSpace(string(id))).Run())
	stop()
	require.NoError(t, u.tool().up())
}

// The worker believes that its lease is live, so only the database can refuse its writes.
func (u upgrade) wakeFrozenWorker() {
	t, folder := u.t, u.t.TempDir()
	log, err := os.Create(filepath.Join(folder, "log"))
	require.NoError(t, err)
	defer func() { assert.NoError(t, log.Close()) }()
	worker := u.command(u.release, "work", "--kind", "echo", "--lease", "1h", "--grace", "none", "--",
		"sh", "-c", "touch began; until [ -e end ]; do sleep 0.1; done")
	worker.Dir, worker.Stderr = folder, log
	require.NoError(t, worker.Start())
	t.Cleanup(func() { _ = worker.Wait() }) // the test's context has ended, which kills it
	require.NoError(t, u.command(u.release, "job", "insert", "--kind", "echo").Run())
	require.Eventually(t, func() bool { return second(os.Stat(filepath.Join(folder, "began"))) == nil }, time.Minute, 20*time.Millisecond)
	testrelease.Freeze(t, worker.Process, u.db.Pool)
	require.NoError(t, os.WriteFile(filepath.Join(folder, "end"), nil, 0o600))
	require.NoError(t, u.command(u.release, "job", "insert", "--kind", "echo").Run())
	u.recoverFrom(u.tool().up(), "workers are running")
	u.exec(`UPDATE coppice.workers SET beat_at = now() - interval '2 hours', expires_at = now() - interval '2 hours'`)
	require.NoError(t, u.tool().up())

	const rows = `SELECT j::text FROM coppice.jobs j UNION ALL SELECT w::text FROM coppice.workers w ORDER BY 1`
	before := u.list(rows)
	require.NoError(t, worker.Process.Signal(syscall.SIGCONT))
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		logged, _ := os.ReadFile(log.Name())
		assert.Regexp(c, "register worker|upgrade the program", string(logged)) // whether its heartbeat or its claim comes first
	}, time.Minute, 20*time.Millisecond)
	require.NoError(t, worker.Process.Signal(syscall.SIGTERM))
	_ = worker.Wait() // it may report an outcome that it could not write
	assert.Equal(t, before, u.list(rows))
	assert.Equal(t, []string{"running", "ready"}, u.list(`SELECT state FROM coppice.jobs ORDER BY id`))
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
