//go:build unix

package chaos_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// leaf sleeps, and returns 1.
type leaf struct{ Micros int }

func (leaf) Kind() string { return "leaf" }

// exitJob exits its process on the first attempt.
type exitJob struct{}

func (exitJob) Kind() string { return "bomb" }

// checkpointJob records a checkpoint on its first attempt and blocks until cancelled. The next attempt returns the
// checkpoint.
type checkpointJob struct{}

func (checkpointJob) Kind() string { return "saver" }

// sum adds up its children's results.
type sum struct{}

func (sum) Kind() string { return "sum" }

// charge is a job with a step that must not be repeated.
type charge struct{}

func (charge) Kind() string { return "charge" }

// fanOutJob returns 1 after three rounds: its handler fans out to a leaf, and its finalizer to another.
type fanOutJob struct{ Micros int }

func (fanOutJob) Kind() string { return "sprout" }

// fanOutChildren is the number of children that a fanOutJob creates.
const fanOutChildren = 2

// newRegistry returns the load's handlers. A finalizer fails fatally if its sum differs from its "leaves" metadata.
func newRegistry() *engine.Registry {
	reg := engine.NewRegistry()
	registerPostings(reg)
	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[leaf]) (int, error) {
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case <-time.After(time.Duration(job.Args.Micros) * time.Microsecond):
		}
		return 1, nil
	})
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[exitJob]) (int, error) {
		if job.Attempt == 1 {
			os.Exit(3)
		}
		return 1, nil
	})
	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[checkpointJob]) (string, error) {
		var done string
		found, err := job.Checkpoint(&done)
		if err != nil || found {
			return done, err
		}
		for n := range 3 {
			if err := job.SetProgress(ctx, float64(n+1)/10, fmt.Sprintf("part %d of attempt %d", n+1, job.Attempt)); err != nil {
				return "", err
			}
		}
		<-ctx.Done()
		return "", context.Cause(ctx)
	})
	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[charge]) (engine.None, error) {
		return engine.None{}, job.Effect(ctx, engine.Once, "charge", func(context.Context) error { return recordStep(job.ID) })
	})
	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[sum], kids *engine.Children) (int, error) {
		total := 0
		for r, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			total += r.Value
		}
		if want := job.Meta()["leaves"]; want != fmt.Sprint(total) {
			return 0, engine.Fatal(fmt.Errorf("the children returned %d, not %s", total, want))
		}
		return total, nil
	})
	fanOut := func(ctx context.Context, job *engine.Job[fanOutJob]) (int, error) {
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		return 0, engine.FanOut(tree.New(leaf(job.Args), withRetries()...)) // without a key, which would hide a fan-out that is made twice
	}
	engine.MustWork(reg, fanOut)
	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[fanOutJob], kids *engine.Children) (int, error) {
		switch {
		case kids.Completed != job.Round:
			return 0, engine.Fatal(fmt.Errorf("%d children in round %d", kids.Completed, job.Round))
		case job.Round < fanOutChildren:
			return fanOut(ctx, job)
		}
		return 1, nil
	})
	return reg
}

// withRetries adds practically unlimited retries, so that a dead job in these tests points to a bug in the engine.
func withRetries(more ...tree.Option) []tree.Option {
	quick := tree.Backoff{Base: 20 * time.Millisecond, Factor: 1, Cap: 50 * time.Millisecond}
	return append(more, tree.MaxAttempts(1_000), tree.WithBackoff(quick))
}

// chainTree returns a chain of depth finalizers, each with width leaves. One leaf of the lowest is a fanOutJob.
func chainTree(depth, width, micros int, key string) *tree.Node {
	var below *tree.Node
	for level := range depth {
		options := withRetries(tree.Meta("leaves", fmt.Sprint((level+1)*width)))
		if level == depth-1 && key != "" {
			options = append(options, tree.Dedup(key))
		}
		n := tree.New(sum{}, options...)
		if below != nil {
			n.Add(below)
		}
		for i := range width {
			var args tree.Args = leaf{micros}
			if level == 0 && i == 0 {
				args = fanOutJob{micros}
			}
			n.Add(tree.New(args, withRetries()...))
		}
		below = n
	}
	return below
}

// logRecorder counts what is logged at Info and above, by message.
type logRecorder struct {
	t    testing.TB
	mu   sync.Mutex
	n    map[string]int
	text strings.Builder
}

func newLogRecorder(t testing.TB) *logRecorder {
	t.Helper()
	return &logRecorder{t: t, n: map[string]int{}}
}

func (l *logRecorder) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo
}
func (l *logRecorder) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l *logRecorder) WithGroup(string) slog.Handler      { return l }
func (l *logRecorder) Handle(_ context.Context, r slog.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.n[r.Message]++
	text := r.Message
	r.Attrs(func(a slog.Attr) bool { text += " " + a.String(); return true })
	fmt.Fprintln(l.t.Output(), text)
	fmt.Fprintln(&l.text, text)
	return nil
}

// has reports whether a line has the text, in its message or its attributes.
func (l *logRecorder) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

// lines returns how often each message was logged.
func (l *logRecorder) lines() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.n)
}

// maxLogLines returns how many lines n repeatedly failing operations may have logged since start, regardless of the
// machine's speed.
func maxLogLines(n int, start time.Time) int {
	return n * (1 + int(time.Since(start)/faultlog.Every))
}

// watchPingTime pings the database continually. slowest returns the longest round trip so far, which is the delay that
// the machine adds to every wait.
func watchPingTime(t testing.TB, pool *pgxpool.Pool) (slowest func() time.Duration) {
	t.Helper()
	var maxTime atomic.Int64
	ctx, stop := context.WithCancel(context.Background())
	var beating sync.WaitGroup
	beating.Go(func() {
		for ctx.Err() == nil {
			start := time.Now()
			_ = pool.Ping(ctx)
			time.Sleep(5 * time.Millisecond) // stands for work
			maxTime.Store(max(maxTime.Load(), int64(time.Since(start))))
		}
	})
	t.Cleanup(func() {
		stop()
		beating.Wait()
	})
	return func() time.Duration { return time.Duration(maxTime.Load()) }
}

// open opens a pool that is closed when the test ends.
func open(t testing.TB, url string, maxConns int32) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig(url)
	require.NoError(t, err)
	config.MaxConns = maxConns
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return pool
}

// queryInt returns the result of a query, retrying while the server is unavailable.
func queryInt(t testing.TB, pool *pgxpool.Pool, sql string, args ...any) int {
	t.Helper()
	var n int
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		return pool.QueryRow(ctx, sql, args...).Scan(&n) == nil
	}, 2*time.Minute, 20*time.Millisecond, "no response to %s", sql)
	return n
}

func liveJobs(t testing.TB, pool *pgxpool.Pool) int {
	t.Helper()
	return queryInt(t, pool, `SELECT count(*) FROM coppice.jobs`)
}

// defaultQueue configures a worker for the default queue alone.
func defaultQueue(maxRunning int) map[string]engine.QueueConfig {
	return map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: maxRunning}}
}

// startReaper starts a reaper that rescues jobs every second.
func startReaper(t *testing.T, client *engine.Client) (stop func()) {
	t.Helper()
	r, err := reaper.New(client.Store(), reaper.Config{Rescue: "@every 1s", Logger: slog.New(newLogRecorder(t))})
	require.NoError(t, err)
	require.NoError(t, r.Start())
	return func() { require.NoError(t, r.Stop(context.Background())) }
}

// requireDrained waits until no job is live, and requires that the invariants hold, no job is dead and every job
// completed once. It takes the number of jobs inserted, and returns it including those from fan-outs.
func requireDrained(t testing.TB, pool *pgxpool.Pool, s *store.Store, jobs int, within time.Duration) int {
	t.Helper()
	left := func() int { return liveJobs(t, pool) }
	if !waitFor(max(within, 3*time.Minute), func() bool { return left() == 0 }) { // only a bug takes that long
		rows, _ := pool.Query(context.Background(), `SELECT state || ' worker ' || coalesce(worker_id::text, '-')
			|| ' pending ' || pending || ' attempt ' || attempt || ' due ' || (run_at - now()) FROM coppice.jobs ORDER BY id DESC LIMIT 20`)
		for rows.Next() {
			var line string
			_ = rows.Scan(&line)
			t.Log(line)
		}
		t.Fatalf("%d jobs are left", left())
	}
	require.Zero(t, queryInt(t, pool, `SELECT count(*) FROM coppice.dead_jobs`), "dead letters")
	jobs += fanOutChildren * queryInt(t, pool, `SELECT count(*) FROM coppice.history WHERE kind = 'sprout'`)
	require.Equal(t, jobs, queryInt(t, pool, `SELECT count(*) FROM coppice.history WHERE state = 'completed'`), "completed jobs")
	require.Zero(t, queryInt(t, pool, `SELECT count(*) FROM coppice.results`), "results that are left")
	testcheck.AssertInvariants(t, s)
	return jobs
}

// waitFor polls until the condition holds or the time is over.
func waitFor(within time.Duration, holds func() bool) bool {
	for end := time.Now().Add(within); time.Now().Before(end); <-time.After(20 * time.Millisecond) {
		if holds() {
			return true
		}
	}
	return holds()
}

// shortLease is the default lease of worker processes. Recovery times are measured with one second, but a busy machine
// does not always renew that in time.
func shortLease() time.Duration { return byMode(3*time.Second, time.Second) }

// workerProcess is the main function of a worker in a process of its own.
func workerProcess(ctx context.Context, url string) error {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return err
	}
	config.MaxConns = 8
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	defer pool.Close()
	j, err := openJournal(cmp.Or(os.Getenv(journalEnv), os.DevNull))
	if err != nil {
		return err
	}
	log := slog.NewTextHandler(os.Stderr, nil)
	client, err := engine.NewClient(pool, engine.ClientConfig{Logger: slog.New(log)})
	if err != nil {
		return err
	}
	lease, err := time.ParseDuration(cmp.Or(os.Getenv(leaseEnv), shortLease().String()))
	if err != nil {
		return err
	}
	w, err := j.worker(client, log, engine.WorkerConfig{
		Lease: lease, PollInterval: 200 * time.Millisecond, Grace: 100 * time.Millisecond,
		Queues: defaultQueue(8),
	})
	if err != nil {
		return err
	}
	if os.Getenv(reaperEnv) != "" {
		r, err := reaper.New(client.Store(), reaper.Config{Rescue: "@every 1s", Logger: slog.New(log)})
		if err != nil {
			return err
		}
		if err := r.Start(); err != nil {
			return err
		}
		defer func() { _ = r.Stop(context.WithoutCancel(ctx)) }()
	}
	return w.Run(ctx)
}
