//go:build unix

package upgrade_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/tests/compat"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testrelease"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
)

// stop is a site of the last release that is about to be upgraded. The site's programs are the release's own.
type stop struct {
	site

	next     site // with this code's command
	sleeper  string
	migrator *migrations.Migrator
}

func TestTheUpgradeShutsOutTheProgramsOfTheLastRelease(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	old := programs{coppice: testrelease.Command(t)}
	sleeper := filepath.Join(t.TempDir(), "sleeper")
	goBuild := exec.Command("go", "build", "-buildvcs=false", "-trimpath", "-ldflags=-s -w", "-o", sleeper, "./"+packagePath(t)+"/sleeper")
	goBuild.Dir = releaseSource(t, testrelease.Commit)
	succeed(t, goBuild)
	next := build(t, compat.Root(t))
	for name, test := range map[string]func(stop){
		"every way refuses and names the workers":             stop.refuse,
		"a failed command can be repeated":                    func(s stop) { s.failAndRepeat(s.migrateByCommand) },
		"a failed start can be repeated":                      func(s stop) { s.failAndRepeat(s.migrateAtStart) },
		"a program frozen during the command changes nothing": func(s stop) { s.wakeFrozenProgram(s.migrateByCommand) },
		"a program frozen during a start changes nothing":     func(s stop) { s.wakeFrozenProgram(s.migrateAtStart) },
		"plain inserts go on":                                 stop.keepInserting,
		"this release's programs exit in turn":                stop.exitOnANewerSchema,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := testdb.NewWith(t, testdb.Empty{})
			migrator, err := migrations.ForPool(db.Pool, db.Schema)
			require.NoError(t, err)
			s := stop{site{t, db, old, plain}, site{t, db, next, plain}, sleeper, migrator}
			s.coppice("migrate up")
			s.requireOldSchema()
			test(s)
			st, err := store.New(db.Pool, db.Schema)
			require.NoError(t, err)
			require.NoError(t, st.CheckSchema(t.Context()))
			testcheck.AssertInvariants(t, st)
			db.AssertNoDeadlocks(t)
		})
	}
}

func (s stop) requireOldSchema() {
	s.t.Helper()
	version, err := s.migrator.Version(s.t.Context())
	require.NoError(s.t, err)
	require.EqualValues(s.t, testrelease.SchemaVersion, version)
}

// migrateByCommand kills the command if ctx ends.
func (s stop) migrateByCommand(ctx context.Context) error {
	if out, err := exec.CommandContext(ctx, s.next.bin.coppice, "migrate", "up", "--database-url", s.db.URL).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// migrateAtStart starts and stops a service that has Migrate set. It leaves the jobs of other programs alone.
func (s stop) migrateAtStart(ctx context.Context) error {
	svc, err := service.New(service.Config{
		URL: s.db.URL, Migrate: true, Handlers: napHandlers(), NoReaper: true,
		Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"unused": {}}},
	})
	if err != nil {
		return err
	}
	if err := svc.Start(ctx); err != nil {
		return err
	}
	return svc.Stop(ctx)
}

// runOneJob needs a worker for the kind echo.
func (s stop) runOneJob() {
	s.t.Helper()
	s.coppice("tree wait", s.coppice("job insert --kind echo"))
}

func (s stop) startWorker() *process {
	return start(s.t, s.command(s.bin.coppice, "work", "--kind", "echo", "--queue", plain, "--", "cat"))
}

func (s stop) refuse() {
	t := s.t
	worker := s.startWorker()
	folder := t.TempDir()
	file, end := filepath.Join(folder, "local.yaml"), filepath.Join(folder, "end")
	require.NoError(t, os.WriteFile(file, []byte("name: local\nsteps: {wait: {script: 'until [ -e "+end+" ]; do sleep 0.1; done'}}"), 0o600))
	run := start(t, s.command(s.bin.coppice, "run", file))
	token := s.coppice("token create remote --role worker --queue remote")
	server := s.serve()
	remote := server.call(http.StatusOK, "POST /workers",
		`{"name": "python", "host": "app-2", "pid": 77, "queues": ["remote"], "kinds": ["echo"]}`, bearer(token)).Worker
	s.await(3, "workers")

	host, err := os.Hostname()
	require.NoError(t, err)
	names := []string{
		fmt.Sprintf("(host %s, pid %d)", host, worker.Process.Pid), fmt.Sprintf("(host %s, pid %d)", host, run.Process.Pid),
		`"python" (host app-2, pid 77)`, "end all workers, schedulers and servers, and migrate again",
	}
	serviceErr := s.migrateAtStart(t.Context())
	require.ErrorIs(t, serviceErr, migrations.ErrWorkersRunning)
	printedErr := testdb.ExecScript(t.Context(), s.db.Pool, s.next.coppice("migrate print --from 151"))
	for _, name := range names {
		s.next.fails(name, "migrate", "up")
		assert.ErrorContains(t, serviceErr, name)
		assert.ErrorContains(t, printedErr, name)
	}
	s.requireOldSchema()
	s.runOneJob()

	worker.stop(t)
	require.NoError(t, os.WriteFile(end, nil, 0o600))
	require.NoError(t, run.Wait())
	server.call(http.StatusOK, "DELETE /workers/"+remote, "", bearer(token))
	server.stop()
	s.next.coppice("migrate up")
	out, _ := s.command(s.bin.coppice, "work", "--kind", "echo", "--", "cat").CombinedOutput()
	assert.Contains(t, string(out), "upgrade the program")
}

// The migration ends badly at its last statement, which records the version.
func (s stop) failAndRepeat(migrate func(context.Context) error) {
	t := s.t
	const trigger = `CREATE OR REPLACE FUNCTION public.obstruct() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NEW; END $$;
		CREATE OR REPLACE TRIGGER obstruct BEFORE INSERT ON coppice.goose_db_version FOR EACH ROW EXECUTE FUNCTION public.obstruct()`
	s.exec(fmt.Sprintf(trigger, `RAISE 'the disk is full'`))
	require.ErrorContains(t, migrate(t.Context()), "the disk is full")

	s.exec(fmt.Sprintf(trigger, `PERFORM pg_advisory_xact_lock(1)`))
	s.exec(`ALTER FUNCTION public.obstruct SET lock_timeout = 0`)
	obstacle, err := s.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer obstacle.Rollback(t.Context())
	_, err = obstacle.Exec(t.Context(), `SELECT pg_advisory_xact_lock(1)`)
	require.NoError(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var migration errgroup.Group
	migration.Go(func() error { return migrate(ctx) })
	eventually(t, "the migration waits", func() bool {
		return s.value(`count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`) == "1"
	})
	interrupt()
	require.Error(t, migration.Wait())
	require.NoError(t, obstacle.Rollback(t.Context()))

	worker := s.startWorker()
	s.runOneJob()
	worker.stop(t)
	s.requireOldSchema()
	require.NoError(t, migrate(t.Context()))
}

// awake is a running sleeper.
type awake struct {
	*exec.Cmd

	input io.WriteCloser
	log   string // the path of its output
}

func (s stop) startSleeper(mode string) awake {
	t := s.t
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	p := awake{Cmd: s.command(s.sleeper, mode), log: log.Name()}
	p.Stdout, p.Stderr = log, log
	p.input, err = p.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, p.Start())
	t.Cleanup(func() {
		_ = p.Wait() // the test's context has ended, which kills it
		assert.NoError(t, log.Close())
		if t.Failed() {
			t.Log(p.output())
		}
	})
	return p
}

func (p awake) output() string {
	text, _ := os.ReadFile(p.log)
	return string(text)
}

func (p awake) awaitLog(t *testing.T, n int, text string) {
	t.Helper()
	eventually(t, "the log has "+text, func() bool { return strings.Count(p.output(), text) >= n })
}

type nap struct{ Then string }

func (nap) Kind() string { return "nap" }

func napHandlers() *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(context.Context, *engine.Job[nap]) (string, error) { return "new", nil })
	return handlers
}

// The program believes that its lease is live, so only the database can refuse its writes.
func (s stop) wakeFrozenProgram(migrate func(context.Context) error) {
	t := s.t
	p := s.startSleeper("work")
	for range 10 { // so that the server has plans for its prepared statements
		s.coppice("tree wait", s.coppice("job insert --kind nap"))
	}
	endings := []string{"complete", "retry", "die", "fan out", "complete in a transaction", "pay"}
	for _, then := range endings {
		s.coppice("job insert --kind nap --args", `{"Then": "`+then+`"}`)
	}
	p.awaitLog(t, len(endings), "napping")
	testrelease.Freeze(t, p.Process, s.db.Pool)
	s.coppice("job insert --kind nap")
	require.ErrorContains(t, migrate(t.Context()), `"sleeper"`)
	s.exec(`UPDATE coppice.workers SET beat_at = now() - interval '2 hours', expires_at = now() - interval '2 hours'`)
	require.NoError(t, migrate(t.Context()))

	columns := map[string]string{}
	for _, table := range strings.Fields("jobs dead_jobs history job_errors results workers schedules schedule_runs completions") {
		columns[table] = table + ".*"
	}
	// The scheduler can still say that it is there, and why it fails.
	columns["schedules"] = `to_jsonb(schedules) - '{seen_at,version_seen_at,error,error_at}'::text[]`
	before := rowsOf(t, s.db.Pool, columns, []int64{})
	_, err := io.WriteString(p.input, strings.Repeat("\n", len(endings)))
	require.NoError(t, err)
	require.NoError(t, p.Process.Signal(syscall.SIGCONT))
	p.awaitLog(t, len(endings), "woke")
	for _, failure := range []string{"register worker", "schedule", "upgrade the program"} { // of its worker, scheduler and reaper
		p.awaitLog(t, 1, failure)
	}
	require.NoError(t, p.input.Close())
	_ = p.Wait() // it may report outcomes that it could not write
	assert.Equal(t, before, rowsOf(t, s.db.Pool, columns, []int64{}))
	assert.NotContains(t, p.output(), "paid")
	assert.Regexp(t, `the rest of a pass.*lost_jobs`, p.output())

	svc, err := service.New(service.Config{URL: s.db.URL, Handlers: napHandlers(), Reaper: reaper.Config{Rescue: "@every 1s"}})
	require.NoError(t, err)
	require.NoError(t, svc.Start(t.Context()))
	s.await(len(endings)+1, `history WHERE result::text = '"new"'`)
	require.NoError(t, svc.Stop(t.Context()))
}

func (s stop) keepInserting() {
	t := s.t
	p := s.startSleeper("insert")
	awaitMore := func() {
		n := count(t, s.db.Pool, "jobs")
		eventually(t, "jobs are inserted", func() bool { return count(t, s.db.Pool, "jobs") > n+30 })
	}
	awaitMore()
	s.next.coppice("migrate up")
	awaitMore()
	require.NoError(t, p.input.Close())
	require.NoError(t, p.Wait())
	assert.Equal(t, strings.TrimSpace(p.output()), s.value(`count(*) FROM coppice.jobs WHERE state = 'ready'`))
}

func (s stop) exitOnANewerSchema() {
	t := s.t
	s.site = s.next
	s.coppice("migrate up")
	worker := start(t, s.command(s.bin.coppice, "work", "--kind", "echo", "--lease", "3s", "--grace", "none", "--", "cat"))
	server := s.command(s.bin.coppice, "serve", "--listen", "127.0.0.1:0")
	_, waitForServer := startServer(t, server)
	s.await(1, "workers")
	comment := s.value(`obj_description('coppice.goose_db_version'::regclass)`)
	s.exec(`INSERT INTO coppice.goose_db_version (version_id, is_applied) VALUES (999, true);
		COMMENT ON TABLE coppice.goose_db_version IS 'Coppice schema version 999; oldest program version 999'`)

	const reason = "needs a program built for version 999 or later"
	require.Error(t, worker.Wait())
	assert.Contains(t, worker.out.String(), reason)
	assert.Contains(t, waitForServer(), reason)
	assert.Equal(t, []int{3, 3}, []int{worker.ProcessState.ExitCode(), server.ProcessState.ExitCode()})
	s.exec(`DELETE FROM coppice.goose_db_version WHERE version_id = 999; COMMENT ON TABLE coppice.goose_db_version IS '` + comment + `'`)
}
