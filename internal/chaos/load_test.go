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
	"github.com/coppicehq/coppice/internal/faultlog"
	"github.com/coppicehq/coppice/internal/testcheck"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// leaf works for a while and gives 1.
type leaf struct{ Micros int }

func (leaf) Kind() string { return "leaf" }

// bomb ends its process on the first attempt.
type bomb struct{}

func (bomb) Kind() string { return "bomb" }

// saver records a checkpoint on its first attempt and works on for as long as it is let, and gives what it finds on the next.
type saver struct{}

func (saver) Kind() string { return "saver" }

// sum adds up what its children gave.
type sum struct{}

func (sum) Kind() string { return "sum" }

// charge is a job with a step that must not be repeated.
type charge struct{}

func (charge) Kind() string { return "charge" }

// sprout gives 1 like a leaf, in three rounds: its handler fans out to a leaf, and its finalizer to another.
type sprout struct{ Micros int }

func (sprout) Kind() string { return "sprout" }

// sprouted is how many children a sprout makes.
const sprouted = 2

// sums makes the handlers of the load. A root fails for good when its sum is not what its tag says.
func sums() *engine.Registry {
	reg := engine.NewRegistry()
	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[leaf]) (int, error) {
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case <-time.After(time.Duration(job.Args.Micros) * time.Microsecond):
		}
		return 1, nil
	})
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[bomb]) (int, error) {
		if job.Attempt == 1 {
			os.Exit(3)
		}
		return 1, nil
	})
	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[saver]) (string, error) {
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
		return engine.None{}, job.Effect(ctx, engine.Once, "charge", func(context.Context) error { return witness(job.ID) })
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
			return 0, engine.Fatal(fmt.Errorf("the children gave %d, not %s", total, want))
		}
		return total, nil
	})
	grow := func(ctx context.Context, job *engine.Job[sprout]) (int, error) {
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		return 0, engine.FanOut(tree.New(leaf(job.Args), patient()...)) // without a key, which would hide a fan-out that is made twice
	}
	engine.MustWork(reg, grow)
	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[sprout], kids *engine.Children) (int, error) {
		switch {
		case kids.Completed != job.Round:
			return 0, engine.Fatal(fmt.Errorf("%d children in round %d", kids.Completed, job.Round))
		case job.Round < sprouted:
			return grow(ctx, job)
		}
		return 1, nil
	})
	return reg
}

// patient never gives a job up: what dies in these tests died of a fault of the engine.
func patient(more ...tree.Option) []tree.Option {
	return append(more, tree.MaxAttempts(1_000), tree.WithBackoff(tree.Backoff{Base: 20 * time.Millisecond, Factor: 1, Cap: 50 * time.Millisecond}))
}

// wood makes a tree: a chain of depth finalizers, each with width leaves beside the next of the chain. One of the lowest is a sprout.
func wood(depth, width, micros int, key string) *tree.Node {
	var below *tree.Node
	for level := range depth {
		options := patient(tree.Meta("leaves", fmt.Sprint((level+1)*width)))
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
				args = sprout{micros}
			}
			n.Add(tree.New(args, patient()...))
		}
		below = n
	}
	return below
}

// logbook counts what is logged at Info and above, by message.
type logbook struct {
	t    testing.TB
	mu   sync.Mutex
	n    map[string]int
	text strings.Builder
}

func newLogbook(t testing.TB) *logbook {
	t.Helper()
	return &logbook{t: t, n: map[string]int{}}
}

func (l *logbook) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }
func (l *logbook) WithAttrs([]slog.Attr) slog.Handler               { return l }
func (l *logbook) WithGroup(string) slog.Handler                    { return l }
func (l *logbook) Handle(_ context.Context, r slog.Record) error {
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
func (l *logbook) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

// lines returns how often each message was logged.
func (l *logbook) lines() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.n)
}

// mostLines is how often so many things that fail again and again may have been logged since begun, however often they failed and
// however slow the machine is.
func mostLines(things int, begun time.Time) int {
	return things * (1 + int(time.Since(begun)/faultlog.Every))
}

// pulse asks the database for nothing over and over, and tells what the slowest answer took so far: what this machine adds to every
// wait.
func pulse(t testing.TB, pool *pgxpool.Pool) (slowest func() time.Duration) {
	t.Helper()
	var most atomic.Int64
	ctx, stop := context.WithCancel(context.Background())
	var beating sync.WaitGroup
	beating.Go(func() {
		for ctx.Err() == nil {
			begun := time.Now()
			_ = pool.Ping(ctx)
			<-time.After(5 * time.Millisecond)
			most.Store(max(most.Load(), int64(time.Since(begun))))
		}
	})
	t.Cleanup(func() {
		stop()
		beating.Wait()
	})
	return func() time.Duration { return time.Duration(most.Load()) }
}

// pool opens a pool that the test closes.
func open(t testing.TB, url string, most int32) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig(url)
	require.NoError(t, err)
	config.MaxConns = most
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return pool
}

// number asks for one number, again while the server does not answer.
func number(t testing.TB, pool *pgxpool.Pool, sql string, args ...any) int {
	t.Helper()
	var n int
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		return pool.QueryRow(ctx, sql, args...).Scan(&n) == nil
	}, 2*time.Minute, 20*time.Millisecond, "no answer to %s", sql)
	return n
}

// drained waits until no job is live, then expects the invariants to hold, nothing dead and every tree completed once. It is given the number
// of jobs that were inserted, and returns it with those that fan-outs have made.
func drained(t testing.TB, pool *pgxpool.Pool, s *store.Store, jobs int, within time.Duration) int {
	t.Helper()
	left := func() int { return number(t, pool, `SELECT count(*) FROM coppice.jobs`) }
	if !waitFor(max(within, 3*time.Minute), func() bool { return left() == 0 }) { // only what is broken takes that long
		rows, _ := pool.Query(context.Background(), `SELECT state || ' worker ' || coalesce(worker_id::text, '-') || ' pending ' || pending || ' attempt ' || attempt
			|| ' due ' || (run_at - now()) FROM coppice.jobs ORDER BY id DESC LIMIT 20`)
		for rows.Next() {
			var line string
			_ = rows.Scan(&line)
			t.Log(line)
		}
		t.Fatalf("%d jobs are left", left())
	}
	require.Zero(t, number(t, pool, `SELECT count(*) FROM coppice.dead_jobs`), "dead letters")
	jobs += sprouted * number(t, pool, `SELECT count(*) FROM coppice.history WHERE kind = 'sprout'`)
	require.Equal(t, jobs, number(t, pool, `SELECT count(*) FROM coppice.history WHERE state = 'completed'`), "completed jobs")
	require.Zero(t, number(t, pool, `SELECT count(*) FROM coppice.results`), "results that are left")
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

// mortalLease is the lease of workers that are lost, where a test names no other. What a loss costs is measured with a second, which a busy machine
// does not always renew in time.
func mortalLease() time.Duration { return either(3*time.Second, time.Second) }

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
	lease, err := time.ParseDuration(cmp.Or(os.Getenv(leaseEnv), mortalLease().String()))
	if err != nil {
		return err
	}
	w, err := j.worker(client, log, engine.WorkerConfig{
		Lease: lease, PollInterval: 200 * time.Millisecond, Grace: 100 * time.Millisecond, Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 8}},
	})
	if err != nil {
		return err
	}
	return w.Run(ctx)
}
