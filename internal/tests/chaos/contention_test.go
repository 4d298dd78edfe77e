//go:build unix

package chaos_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// startWorkers creates a database and starts workers of one configuration, each with its own pool.
func startWorkers(t *testing.T, workers int, config engine.WorkerConfig) (*testdb.DB, *engine.Client, *journal) {
	t.Helper()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	j := newJournal(t)
	for range workers {
		own, err := engine.NewClient(open(t, db.URL, 5), engine.ClientConfig{Logger: slog.New(newLogRecorder(t))})
		require.NoError(t, err)
		w, err := j.worker(own, newLogRecorder(t), config)
		require.NoError(t, err)
		require.NoError(t, w.Start(t.Context()))
		t.Cleanup(func() {
			require.NoError(t, w.Stop(context.Background()))
			require.NoError(t, own.Close(context.Background()))
		})
	}
	t.Cleanup(func() { require.NoError(t, client.Close(context.Background())) })
	return db, client, j
}

func TestFiftyQueuesOfOneWorkerAndTenWorkersOfOneQueueDrain(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	trees := byMode(60, 1_000)
	for name, c := range map[string]struct{ queues, workers int }{"50 queues": {50, 1}, "10 workers": {1, 10}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := engine.WorkerConfig{Queues: map[string]engine.QueueConfig{}}
			for q := range c.queues {
				config.Queues[fmt.Sprint("q", q)] = engine.QueueConfig{MaxRunning: 4}
			}
			db, client, j := startWorkers(t, c.workers, config)
			for n := range trees {
				queue := tree.Queue(fmt.Sprint("q", n%c.queues))
				_, err := client.Insert(t.Context(), tree.New(sum{}, withRetries(queue, tree.Meta("leaves", "2"))...).Add(
					tree.New(leaf{}, withRetries(queue)...), tree.New(leaf{}, withRetries(queue)...)))
				require.NoError(t, err)
			}
			start := time.Now()
			requireDrained(t, db.Pool, client.Store(), 3*trees, time.Minute)
			t.Logf("drained %v after the last insert", time.Since(start))
			require.Zero(t, j.check(t, db.Pool), "every handler ran once")
			db.AssertNoDeadlocks(t)
		})
	}
}

func TestShortLeasesLoseNoJobsUnderCPUStarvation(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	db, client, j := startWorkers(t, 2, engine.WorkerConfig{Lease: time.Second, Queues: defaultQueue(8)})
	defer startReaper(t, client)()
	ctx, stop := context.WithTimeout(t.Context(), byMode(2*time.Second, 10*time.Second))
	defer stop()
	var spinning sync.WaitGroup
	for range 8 * runtime.GOMAXPROCS(0) {
		spinning.Go(func() {
			for ctx.Err() == nil { // burns the processor
				continue
			}
		})
	}
	jobs := 0
	for ctx.Err() == nil {
		r, err := client.Insert(context.Background(), chainTree(5, 10, 5_000, ""))
		require.NoError(t, err)
		jobs += len(r.IDs)
	}
	spinning.Wait()
	jobs = requireDrained(t, db.Pool, client.Store(), jobs, time.Minute)
	starved := &fault{t: t, name: "CPU starvation for ten seconds, with a one-second lease", pool: db.Pool, times: 1}
	starved.report(jobs, j.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}

// urgent is a job with the highest priority, whose wait is measured.
type urgent struct{}

func (urgent) Kind() string { return "urgent" }

// The test keeps a transaction open while a producer inserts and a worker drains, so that the index keeps the entries
// of finished jobs. It measures the wait of jobs that sort before all others, both new and delayed ones.
func TestOldSnapshotDoesNotSlowTheDrain(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{Logger: slog.New(newLogRecorder(t))})
	require.NoError(t, err)
	old, err := db.Pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	require.NoError(t, err)
	defer func() { _ = old.Rollback(context.Background()) }()
	_, err = old.Exec(t.Context(), `SELECT count(*) FROM coppice.jobs`)
	require.NoError(t, err)

	started := make(chan tree.ID, 10_000)
	reg := engine.NewRegistry()
	var inserted, ran atomic.Int64
	engine.MustWork(reg, func(context.Context, *engine.Job[leaf]) (engine.None, error) {
		ran.Add(1)
		return engine.None{}, nil
	})
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[urgent]) (engine.None, error) {
		started <- job.ID
		return engine.None{}, nil
	})
	w, err := engine.NewWorker(client, reg, engine.WorkerConfig{})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	defer func() { require.NoError(t, w.Stop(context.Background())) }()

	length := byMode(3*time.Second, 40*time.Second)
	ctx, stop := context.WithTimeout(t.Context(), length)
	defer stop()
	var producers sync.WaitGroup
	var made []int // jobs by second
	start := time.Now()
	producers.Go(func() {
		batch := make([]*tree.Node, 1_000)
		for i := range batch {
			batch[i] = tree.New(leaf{}, tree.KeepFor(0))
		}
		for ctx.Err() == nil {
			if inserted.Load()-ran.Load() > 5_000 {
				time.Sleep(time.Millisecond) // let the backlog shrink
				continue
			}
			if _, err := client.InsertMany(context.Background(), batch...); err != nil {
				t.Error(err)
				return
			}
			inserted.Add(int64(len(batch)))
			for second := int(time.Since(start).Seconds()); len(made) <= second; {
				made = append(made, 0)
			}
			made[len(made)-1] += len(batch)
		}
	})
	slowest := watchPingTime(t, db.Pool)
	var waits []time.Duration
	for n := 0; ctx.Err() == nil; n++ {
		due := []tree.Option{tree.Priority(-1), tree.KeepFor(0)}
		wait := time.Duration(0)
		if n%2 == 1 {
			wait = 300 * time.Millisecond
			due = append(due, tree.Delay(wait))
		}
		asked := time.Now()
		_, err := client.Insert(context.Background(), tree.New(urgent{}, due...))
		require.NoError(t, err)
		select {
		case <-started:
		case <-time.After(20 * time.Second):
			t.Fatal("an urgent job was not found")
		}
		waits = append(waits, time.Since(asked)-wait)
		time.Sleep(100 * time.Millisecond) // space the samples
	}
	producers.Wait()
	require.True(t, waitFor(time.Minute, func() bool { return liveJobs(t, db.Pool) == 0 }), "jobs are left")
	slices.Sort(waits)
	t.Logf("jobs by second: %v; %d urgent jobs waited %v (median), %v (maximum)",
		made, len(waits), waits[len(waits)/2], waits[len(waits)-1])
	if half := len(made) / 2; long() {
		begin, end := 0, 0
		for i := range half {
			begin, end = begin+made[i], end+made[half+i]
		}
		require.Greater(t, end, begin/2, "the rate holds")
	}
	require.Less(t, waits[byMode(len(waits)/2, len(waits)-1)], 3*time.Second+5*slowest(),
		"a second behind the cursor, a second of polling, and the machine's own delay")
}

// The worker gets no notifications and has far more slots than work. The test keeps sampling the longest wait of any
// due job.
func TestNoJobWaitsForLongWhileSlotsAreFree(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const poll = 500 * time.Millisecond
	db, client, _ := startWorkers(t, 1, engine.WorkerConfig{
		PollOnly: true, PollInterval: poll, Queues: map[string]engine.QueueConfig{"a": {MaxRunning: 50}, "b": {MaxRunning: 50}},
	})
	ctx, stop := context.WithTimeout(t.Context(), byMode(2*time.Second, 10*time.Second))
	defer stop()
	slowest := watchPingTime(t, db.Pool)
	jobs := 0
	var waits []time.Duration
	for n := 0; ctx.Err() == nil; n++ {
		options := withRetries(tree.Queue([]string{"a", "b"}[n%2]), tree.Priority(n%5-2),
			tree.Delay(time.Duration(n%7)*200*time.Millisecond))
		r, err := client.Insert(context.Background(), tree.New(leaf{Micros: n % 50_000}, options...))
		require.NoError(t, err)
		jobs += len(r.IDs)
		waited := queryInt(t, db.Pool, `SELECT coalesce(max(extract(epoch FROM now() - run_at) * 1000), 0)::int FROM coppice.jobs
			WHERE state IN ('ready', 'scheduled') AND run_at <= now()`)
		waits = append(waits, time.Duration(waited)*time.Millisecond)
	}
	requireDrained(t, db.Pool, client.Store(), jobs, 30*time.Second)
	slices.Sort(waits)
	t.Logf("%d jobs, of which none waited for more than %v", jobs, waits[len(waits)-1])
	require.Less(t, waits[byMode(len(waits)/2, len(waits)-1)], poll+time.Second+5*slowest(),
		"a poll interval, and the machine's own delay")
}
