//go:build unix

package chaos_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// server is a durable server of the test's own.
type server struct {
	t       *testing.T
	options pglocal.Options
	up      *pglocal.Server
}

func newServer(t *testing.T) *server {
	t.Helper()
	return newServerIn(t, testdb.ServerFolder(t))
}

func newServerIn(t *testing.T, folder string) *server {
	t.Helper()
	s := &server{t: t, options: pglocal.Options{Folder: folder, Force: true}}
	t.Cleanup(func() { require.NoError(t, pglocal.Stop(context.Background(), s.options)) })
	s.start()
	m, err := migrations.New(s.up.URL(), migrations.DefaultSchema)
	require.NoError(t, err)
	_, err = m.Up(t.Context())
	require.NoError(t, err)
	return s
}

func (s *server) start() {
	s.t.Helper()
	require.NoError(s.t, s.tryStart(context.Background()))
}

func (s *server) tryStart(ctx context.Context) error {
	up, err := pglocal.Start(ctx, s.options)
	if err != nil {
		return err
	}
	s.up = up
	s.t.Cleanup(func() { _ = up.Close(context.WithoutCancel(ctx)) })
	return nil
}

// end stops the server with a signal: SIGINT shuts it down cleanly, SIGQUIT and SIGKILL crash it.
func (s *server) end(how syscall.Signal) {
	s.t.Helper()
	require.NoError(s.t, syscall.Kill(s.up.Info().PID, how))
	require.True(s.t, waitFor(2*time.Minute, func() bool { return syscall.Kill(s.up.Info().PID, 0) == syscall.ESRCH }),
		"the server is still running")
}

// maxBacklog bounds a load's waiting jobs, so that a slow machine drains them quickly.
const maxBacklog = 2_000

// load inserts trees with dedup keys from several goroutines until end is called. It retries each insert until the tree
// is known to exist.
type load struct {
	jobs, retries atomic.Int64
	lastError     atomic.Value // the text of the newest error
	wg            sync.WaitGroup
	stop          context.CancelFunc
}

func insertUntilStopped(t *testing.T, client *engine.Client, pool *pgxpool.Pool, every time.Duration, micros int) *load {
	t.Helper()
	l := &load{}
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	t.Cleanup(l.end)                // for a test that fails before it calls end
	prefix := time.Now().UnixNano() // makes the keys unique to this load
	for p := range 2 {
		l.wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				var waiting int
				if pool.QueryRow(ctx, `SELECT count(*) FROM coppice.jobs`).Scan(&waiting) == nil && waiting > maxBacklog {
					time.Sleep(20 * time.Millisecond) // let the backlog shrink
					continue
				}
				key, depth, width := fmt.Sprintf("%d/%d/%d", prefix, p, n), 1+rand.IntN(4), 1+rand.IntN(20)
				node := chainTree(depth, width, micros, key)
				for t.Context().Err() == nil {
					limited, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					r, err := client.Insert(limited, node)
					cancel()
					if err == nil {
						l.jobs.Add(int64(len(r.IDs)))
						break
					}
					l.lastError.Store(err.Error())
					l.retries.Add(1)
					time.Sleep(20 * time.Millisecond) // the server is down
					// A dedup key protects only a live tree, and this one may have been inserted and finished by now.
					if wasInserted(t, pool, key) {
						l.jobs.Add(int64(depth * (width + 1)))
						break
					}
				}
				time.Sleep(every) // pace the inserts
			}
		})
	}
	return l
}

// wasInserted reports whether a live or finished job has the dedup key. It retries until the server responds or the
// test ends.
func wasInserted(t *testing.T, pool *pgxpool.Pool, key string) (found bool) {
	t.Helper()
	require.True(t, waitFor(2*time.Minute, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		err := pool.QueryRow(ctx, `SELECT $1 IN (SELECT dedup_key FROM coppice.jobs
			UNION ALL SELECT dedup_key FROM coppice.history) IS TRUE`, key).Scan(&found)
		return err == nil || t.Context().Err() != nil
	}), "the database responds")
	return found
}

func (l *load) end() {
	l.stop()
	l.wg.Wait()
}

// deployment is a worker with a reaper and a load on one database.
type deployment struct {
	client  *engine.Client
	worker  *engine.Worker
	pool    *pgxpool.Pool
	log     *logRecorder
	journal *journal
	url     string
}

func newDeployment(t *testing.T, url string, config engine.WorkerConfig) *deployment {
	t.Helper()
	r := &deployment{pool: open(t, url, 10), log: newLogRecorder(t), journal: newJournal(t), url: url}
	var err error
	r.client, err = engine.NewClient(r.pool, engine.ClientConfig{Logger: slog.New(r.log)})
	require.NoError(t, err)
	r.worker, err = r.journal.worker(r.client, r.log, config)
	require.NoError(t, err)
	require.NoError(t, r.worker.Start(t.Context()))
	reap, err := reaper.New(r.client.Store(), reaper.Config{Rescue: "@every 1s", Logger: slog.New(r.log)})
	require.NoError(t, err)
	require.NoError(t, reap.Start())
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		require.NoError(t, r.worker.Stop(ctx))
		require.NoError(t, reap.Stop(ctx))
		require.NoError(t, r.client.Close(ctx))
		// The pool closes broken connections in the background, and counts them as acquired until then.
		require.True(t, waitFor(time.Minute, func() bool { return r.pool.Stat().AcquiredConns() == 0 }), "connections were not released")
	})
	return r
}

// addProcess adds a second worker in a process of its own, which must live until the test ends. The first is in this one, where its
// log and its pool can be checked.
func (r *deployment) addProcess(t *testing.T) {
	t.Helper()
	p := spawn(t, r.url, r.journal.env(), leaseEnv+"=3s")
	p.up(t, r.pool)
	t.Cleanup(func() {
		p.kill()
		require.False(t, p.cmd.ProcessState.Exited(), "the worker exited by itself")
	})
}

func TestNothingIsLostWhenTheServerStopsAndCrashes(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	s := newServer(t)
	url := s.up.URL()
	watch := open(t, url, 4)

	r := newDeployment(t, url, engine.WorkerConfig{Lease: 3 * time.Second, Queues: defaultQueue(20)})
	r.addProcess(t)
	start := time.Now()
	inserts := insertUntilStopped(t, r.client, watch, 5*time.Millisecond, 1_000)
	crashed := &fault{t: t, name: "the server is stopped, stopped at once, or killed, and started again", pool: watch}
	signals := []syscall.Signal{syscall.SIGINT, syscall.SIGQUIT, syscall.SIGKILL}
	restarts := byMode(2, 20)
	for n := range restarts {
		time.Sleep(time.Duration(500+rand.IntN(1000)) * time.Millisecond) // stop at a random moment
		r.journal.recordCrashes(t, watch, func() int {
			how := signals[(n+1)%3]
			s.end(how)
			if n%5 == 4 {
				time.Sleep(4 * time.Second) // longer than the lease
			}
			s.start()
			if how == syscall.SIGINT {
				return 0
			}
			return 1
		})
		crashed.awaitRecovery()
	}
	inserts.end()
	jobs := requireDrained(t, watch, r.client.Store(), int(inserts.jobs.Load()), 30*time.Second)
	by := r.log.lines()
	t.Logf("%d inserts repeated, log %v", inserts.retries.Load(), by)
	crashed.report(jobs, r.journal.check(t, watch))
	for line, n := range by {
		if strings.Contains(line, " again") { // "trying again" and "succeeds again"; other lines report single events
			require.LessOrEqual(t, n, maxLogLines(4, start), "%q in the log: at most one line per interval for each reaper pass", line)
		}
	}
	log, err := os.ReadFile(filepath.Clean(s.up.Info().Log))
	require.NoError(t, err)
	require.NotContains(t, string(log), "deadlock detected")
}

func TestJobsFinishedDuringAnOutageLongerThanALeaseDoNotRunAgain(t *testing.T) {
	t.Parallel()
	const leaseTime, jobs = 5 * time.Second, 20
	s := newServer(t)
	watch := open(t, s.up.URL(), 4)
	r := newDeployment(t, s.up.URL(), engine.WorkerConfig{Lease: leaseTime})
	nodes := make([]*tree.Node, jobs)
	for i := range nodes {
		nodes[i] = tree.New(leaf{Micros: 1_000_000})
	}
	_, err := r.client.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	require.True(t, waitFor(2*time.Minute, func() bool { return r.journal.count(t, started) >= jobs }))
	s.end(syscall.SIGINT)
	time.Sleep(leaseTime + time.Second) // until the leases have expired
	s.start()
	got, err := lease.Rescue(t.Context(), pgdb.Of(r.client.Store()), 1_000) // before any worker could renew its lease
	require.NoError(t, err)
	// A slow machine may need longer than a lease to get here or to renew it. A rescue is correct then.
	if queryInt(t, watch, `SELECT ceil(extract(epoch FROM now() - pg_postmaster_start_time()))::integer`) <= int(leaseTime.Seconds()) {
		require.Zero(t, got)
	}
	requireDrained(t, watch, r.client.Store(), jobs, 30*time.Second)
	if reruns := r.journal.check(t, watch); long() { // it fails if a job ran again that had ended and was not rescued
		require.Zero(t, reruns)
	}
}

// The outage is longer than the interval between repeated log lines. With make soak it lasts half an hour.
func TestALongOutageLogsLittleAndLeaksNothing(t *testing.T) {
	t.Parallel()
	outage, err := time.ParseDuration(os.Getenv(outageEnv))
	alone := err == nil
	switch {
	case alone:
	case long():
		outage = 35 * time.Second
	default:
		t.Skip("make chaos runs it: short outages are in TestNothingIsLostWhenTheServerStopsAndCrashes")
	}
	s := newServer(t)
	watch := open(t, s.up.URL(), 4)
	r := newDeployment(t, s.up.URL(), engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {}, "idle": {}}})
	start := time.Now()
	before := insertUntilStopped(t, r.client, watch, 5*time.Millisecond, 1_000)
	require.True(t, waitFor(2*time.Minute, func() bool { return queryInt(t, watch, `SELECT count(*) FROM coppice.history`) > 100 }))
	before.end()

	s.end(syscall.SIGINT)
	time.Sleep(min(outage/4, time.Minute)) // until everything has failed once
	size := func() (goroutines int, heap uint64) {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return runtime.NumGoroutine(), m.HeapAlloc
	}
	goroutines, heap := size()
	time.Sleep(outage - min(outage/4, time.Minute)) // the rest of the outage
	after, heapAfter := size()
	t.Logf("%d goroutines and %d KB of heap in the beginning, %d and %d in the end", goroutines, heap>>10, after, heapAfter>>10)
	if alone { // others run beside it otherwise
		require.LessOrEqual(t, after, goroutines+20)
		require.LessOrEqual(t, heapAfter, heap+4<<20)
	}
	s.start()
	inserts := insertUntilStopped(t, r.client, watch, 5*time.Millisecond, 1_000)
	quiet := &fault{t: t, name: "the server is down for longer than a lease", pool: watch}
	quiet.awaitRecovery()
	inserts.end()
	jobs := int(before.jobs.Load() + inserts.jobs.Load())
	jobs = requireDrained(t, watch, r.client.Store(), jobs, 30*time.Second)
	quiet.report(jobs, r.journal.check(t, watch))
	for line, n := range r.log.lines() {
		require.LessOrEqual(t, n, maxLogLines(4, start), "%q in the log: at most one line per interval for each reaper pass", line)
	}
}

func TestNothingIsLostWhenConnectionsAreCutAtRandom(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	db := testdb.New(t)
	admin, err := pgx.Connect(t.Context(), db.Admin)
	require.NoError(t, err)
	defer func() { _ = admin.Close(context.Background()) }()
	r := newDeployment(t, db.URL, engine.WorkerConfig{Lease: 3 * time.Second, Queues: defaultQueue(20)})
	r.addProcess(t)
	inserts := insertUntilStopped(t, r.client, db.Pool, 5*time.Millisecond, 500)
	cut := &fault{t: t, name: "the server terminates a random connection", pool: open(t, db.URL+"&application_name=watch", 2)}
	end := time.Now().Add(byMode(2*time.Second, 30*time.Second))
	for ; time.Now().Before(end); <-time.After(time.Duration(rand.IntN(50)) * time.Millisecond) {
		tag, err := admin.Exec(t.Context(), `SELECT pg_terminate_backend(pid) FROM (SELECT pid FROM pg_stat_activity
			WHERE datname = $1 AND pid <> pg_backend_pid() AND application_name = '' ORDER BY random() LIMIT 1) p`, db.Name)
		require.NoError(t, err)
		if tag.RowsAffected() > 0 {
			cut.awaitRecovery()
		}
	}
	inserts.end()
	jobs := requireDrained(t, db.Pool, r.client.Store(), int(inserts.jobs.Load()), 30*time.Second)
	t.Logf("%d inserts repeated, log %v", inserts.retries.Load(), r.log.lines())
	cut.report(jobs, r.journal.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}

func TestWorkerResumesOnceItCanConnect(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	admin, err := pgx.Connect(t.Context(), db.Admin)
	require.NoError(t, err)
	defer func() { _ = admin.Close(context.Background()) }()
	limit := func(n int) {
		_, err := admin.Exec(t.Context(), fmt.Sprintf(`ALTER DATABASE %s CONNECTION LIMIT %d`, pgx.Identifier{db.Name}.Sanitize(), n))
		require.NoError(t, err)
		_, err = admin.Exec(t.Context(), `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
			WHERE datname = $1 AND pid <> pg_backend_pid()`, db.Name)
		require.NoError(t, err)
	}
	queues := defaultQueue(20)
	for n := range 30 {
		queues[fmt.Sprint("idle", n)] = engine.QueueConfig{}
	}
	r := newDeployment(t, db.URL, engine.WorkerConfig{Lease: 3 * time.Second, PollInterval: 50 * time.Millisecond, Queues: queues})
	start := time.Now()
	inserts := insertUntilStopped(t, r.client, db.Pool, 20*time.Millisecond, 500)
	alone := &fault{t: t, name: "the server refuses connections for five seconds", pool: db.Pool}
	for range byMode(1, 4) {
		time.Sleep(500 * time.Millisecond) // let work build up
		limit(0)
		time.Sleep(byMode(time.Second, 5*time.Second)) // the length of the fault
		limit(-1)
		alone.awaitRecovery()
	}
	inserts.end()
	jobs := requireDrained(t, db.Pool, r.client.Store(), int(inserts.jobs.Load()), 30*time.Second)
	by := r.log.lines()
	t.Logf("log %v", by)
	alone.report(jobs, r.journal.check(t, db.Pool))
	require.LessOrEqual(t, by["coppice: claim failed; trying again"], maxLogLines(1, start), "thirty-one queues, one line in half a minute")
	require.LessOrEqual(t, by["coppice: outcomes not written yet; trying again"], maxLogLines(1, start))
}
