package warehousebench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
)

// site is a warehouse in operation: a server, a folder of files and two workers.
type site struct {
	*graph
	t       *testing.T
	binary  string
	folder  string
	options pglocal.Options
	server  *pglocal.Server
	store   *store.Store

	workers     []*exec.Cmd
	workerFlags []string
	skipped     time.Duration // by which the schedules' clock is ahead
	connections int           // the most that the workers were seen to have together
}

// newSite prepares everything but the workers.
func newSite(t *testing.T, binary string, g *graph, run program) *site {
	t.Helper()
	s := &site{graph: g, t: t, binary: binary, folder: t.TempDir(), options: pglocal.Options{Folder: testdb.ServerFolder(t), Force: true}}
	var err error
	s.server, err = pglocal.Start(t.Context(), s.options)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.server.Close(context.Background())) })
	pool, err := pgxpool.New(t.Context(), s.server.URL()+"&pg_stat_statements.track=none")
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	s.store, err = store.New(pool, testdb.Schema)
	require.NoError(t, err)
	s.run("migrate", "up")
	t.Cleanup(func() { testcheck.AssertInvariants(t, s.store) })
	for name, p := range g.pipelines {
		s.write(name+".yaml", g.file(p, run))
	}
	return s
}

func (s *site) write(name, text string) {
	s.t.Helper()
	require.NoError(s.t, os.WriteFile(filepath.Join(s.folder, name), []byte(text), 0o600))
}

// lines returns the complete lines of a file that the steps write.
func (s *site) lines(name string) []string {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(s.folder, name))
	if !os.IsNotExist(err) {
		require.NoError(s.t, err)
	}
	lines := strings.Split(string(text), "\n")
	return lines[:len(lines)-1]
}

func (s *site) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), s.binary, args...)
	cmd.Dir = s.folder
	cmd.Env = []string{"PATH=/usr/bin:/bin", "COPPICE_DATABASE_URL=" + s.server.URL() + "&application_name=" + args[0]}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // in case the test times out
	return cmd
}

// run runs a command that must succeed, and returns its output and duration.
func (s *site) run(args ...string) (string, time.Duration) {
	s.t.Helper()
	began := time.Now()
	out, err := s.command(args...).CombinedOutput()
	require.NoError(s.t, err, "coppice %s: %s", strings.Join(args, " "), out)
	return string(out), time.Since(began)
}

// startWorkers returns when both workers run, and the schedules are declared.
func (s *site) startWorkers(flags ...string) {
	s.t.Helper()
	s.workerFlags = flags
	s.startWorker()
	s.startWorker()
	s.await("the workers' start", func() bool {
		return s.number(`SELECT count(*) FROM coppice.workers`) == 2 && s.number(`SELECT count(*) FROM coppice.schedules`) == len(s.pipelines)
	})
}

func (s *site) startWorker() {
	s.t.Helper()
	name := fmt.Sprintf("worker-%d.log", len(s.workers))
	log, err := os.Create(filepath.Join(s.folder, name))
	require.NoError(s.t, err)
	cmd := s.command(append([]string{"work", "--config", "."}, s.workerFlags...)...)
	cmd.Stderr = log
	require.NoError(s.t, cmd.Start())
	require.NoError(s.t, log.Close())
	s.workers = append(s.workers, cmd)
	s.t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test has stopped it
		if lines := s.lines(name); s.t.Failed() {
			s.t.Logf("the end of %s:\n%s", name, strings.Join(lines[max(0, len(lines)-20):], "\n"))
		}
	})
}

func (s *site) restartServer() {
	s.t.Helper()
	require.NoError(s.t, s.server.Close(s.t.Context())) // which stops it, since the workers only have its URL
	server, err := pglocal.Start(s.t.Context(), s.options)
	require.NoError(s.t, err)
	require.NotEqual(s.t, s.server.Info().PID, server.Info().PID)
	s.server = server
	s.store.Pool().Reset()
}

func (s *site) number(query string, args ...any) (n int) {
	s.t.Helper()
	require.NoError(s.t, s.store.Pool().QueryRow(s.t.Context(), query, args...).Scan(&n))
	return n
}

// await also samples the workers' connections.
func (s *site) await(what string, done func() bool) {
	s.t.Helper()
	deadline := time.Now().Add(15 * time.Minute)
	for polls := time.Tick(100 * time.Millisecond); !done(); <-polls {
		s.connections = max(s.connections, s.number(`SELECT count(*) FROM pg_stat_activity WHERE starts_with(application_name, 'work')`))
		require.True(s.t, time.Now().Before(deadline), "waited too long for %s", what)
	}
}

// beginNight moves the schedules' clock past the last tick of a night. Nights count from 0.
func (s *site) beginNight(night int) {
	s.t.Helper()
	ahead := time.Until(s.start.AddDate(0, 0, night+1).Add(-5 * time.Minute))
	require.NoError(s.t, schedule.SkipTime(s.t.Context(), pgdb.Of(s.store), ahead-s.skipped))
	s.skipped = ahead
}

// busySQL is 1 while something will happen without an operator or a later tick.
const busySQL = `SELECT (EXISTS (SELECT FROM coppice.jobs WHERE state = 'running') OR EXISTS (SELECT FROM coppice.jobs WHERE state <> 'waiting')
	OR EXISTS (SELECT FROM coppice.rerun_bulks WHERE finished_at IS NULL)
	OR EXISTS (SELECT FROM coppice.need_checks WHERE due_at <= now() + interval '1 minute') OR EXISTS (SELECT FROM coppice.schedule_waits))::int`

// finishNight waits until every tick up to the night's end has a record, and all work that can be done is done.
func (s *site) finishNight(night int) {
	s.t.Helper()
	due := 0
	for _, p := range s.pipelines {
		for _, tick := range p.ticks {
			if tick.Before(s.start.AddDate(0, 0, night+1)) {
				due++
			}
		}
	}
	s.await("the ticks", func() bool { return s.number(`SELECT count(*) FROM coppice.periods WHERE state <> 'queued'`) >= due })
	s.awaitRest()
}

func (s *site) awaitRest() {
	s.t.Helper()
	s.await("the end of the work", func() bool { return s.number(busySQL) == 0 })
}

func (s *site) runNights() {
	s.t.Helper()
	for night := range s.nights {
		s.beginNight(night)
		s.finishNight(night)
	}
}

// retryAll runs one retry, after which every period must complete.
func (s *site) retryAll() {
	s.t.Helper()
	s.run("dlq", "retry", "--all", "--yes")
	s.awaitRest()
	s.requireComplete()
}

func (s *site) requireComplete() {
	s.t.Helper()
	s.run("status", "--strict")
	require.Zero(s.t, s.number(`SELECT count(*) FROM coppice.periods WHERE state <> 'completed'`), "unfinished periods")
	require.Zero(s.t, s.number(`SELECT count(*) FROM (SELECT FROM coppice.jobs UNION ALL SELECT FROM coppice.dead_jobs) j`), "jobs left")
	require.Zero(s.t, s.number(`SELECT sum(deadlocks)::int FROM pg_stat_database`), "deadlocks")
}

// breakStep makes a recorded step fail, until repair is called.
func (s *site) breakStep(t *task) (repair func()) {
	name := t.pipeline.Name + ":" + t.step
	s.write(name, "")
	return func() { require.NoError(s.t, os.Remove(filepath.Join(s.folder, name))) }
}
