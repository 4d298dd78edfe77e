package engine_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const fleetSize = 12

// fleet is many workers of the default queue that never poll, each with a client of its own.
type fleet struct {
	*fixture
	workers          []*engine.Worker
	claims, settings atomic.Int64  // statements
	started          chan int      // the number of each task that starts
	finish           chan struct{} // a task with a negative number runs until this is closed
}

func newFleet(t *testing.T, maxRunning int) *fleet {
	t.Helper()
	f := &fleet{started: make(chan int, 1_000), finish: make(chan struct{})}
	f.fixture = newFixture(t).intercepted(8, func(_ context.Context, sql string, _ []any) string {
		switch {
		case strings.Contains(sql, "picked AS MATERIALIZED"):
			f.claims.Add(1)
		case strings.Contains(sql, "history_retention") && strings.Contains(sql, "paused_at IS NOT NULL, coalesce(keep_logs"):
			f.settings.Add(1)
		}
		return ""
	})
	f.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if f.started <- job.Args.N; job.Args.N < 0 {
			<-f.finish
		}
		return nil, nil
	})
	for range fleetSize {
		f.workers = append(f.workers, f.join(f.reg, maxRunning))
	}
	t.Cleanup(func() { close(f.finish) })
	for _, w := range f.workers {
		f.eventually(func() bool {
			w.HeartbeatSoon()
			return w.Health().Listening && w.CountedWorkers() == fleetSize
		}, "a worker has not counted its peers")
	}
	return f
}

func (f *fleet) join(reg *engine.Registry, maxRunning int) *engine.Worker {
	f.t.Helper()
	client, err := engine.NewClient(pgdb.Of(f.Store()).Pool(), engine.ClientConfig{})
	require.NoError(f.t, err)
	w, err := engine.NewWorker(client, reg, engine.WorkerConfig{PollInterval: time.Hour, Lease: time.Hour, Queues: slots(maxRunning)})
	require.NoError(f.t, err)
	require.NoError(f.t, w.Start(f.t.Context()))
	f.t.Cleanup(func() { require.NoError(f.t, w.Stop(context.Background())) })
	return w
}

// watcher waits until exactly one worker watches the queue.
func (f *fleet) watcher() (watcher *engine.Worker) {
	f.t.Helper()
	f.eventually(func() bool {
		n := 0
		for _, w := range f.workers {
			if w.Watches(tree.DefaultQueue) {
				watcher, n = w, n+1
			}
		}
		return n == 1
	}, "not exactly one worker watches")
	return watcher
}

// announce announces an empty queue for a watcher that is then killed, and waits until the others rely on it.
func (f *fleet) announce(nextDue time.Duration) {
	f.t.Helper()
	f.Wake(tree.DefaultQueue)
	w := f.watcher()
	f.eventually(func() bool {
		e := notify.Empty{ID: 2, Queue: tree.DefaultQueue, Handlers: w.HandlersKey(), NextDue: nextDue}
		return notify.AnnounceEmpty(f.t.Context(), pgdb.Of(f.Store()), []notify.Empty{e}) == nil && !w.Watches(tree.DefaultQueue)
	}, "the watcher does not give way")
}

func TestOneWorkerOfManyClaimsAfterAnInsert(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFleet(t, 1_000)
	f.Wake(tree.DefaultQueue)
	f.watcher()
	for _, w := range f.workers {
		w.StretchTurns(tree.DefaultQueue, 100_000*time.Hour)
	}
	const jobs = 20
	before := f.claims.Load()
	for i := range jobs {
		f.insert(tree.New(task{-1 - i}))
		require.Equal(t, -1-i, receive(t, f.started))
	}
	// Each worker may still have been making its first claims.
	require.LessOrEqual(t, f.claims.Load()-before, int64(jobs+3*fleetSize))
}

func TestManyWorkersLeaveNoJobWaiting(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	t.Run("a burst reaches all", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 1)
		f.Wake(tree.DefaultQueue)
		f.watcher()
		root := tree.New(roll{}, tree.Queue("unserved"))
		for range fleetSize {
			root.Add(tree.New(task{-1}, tree.Queue(tree.DefaultQueue)))
		}
		f.insert(root)
		for range fleetSize {
			receive(t, f.started)
		}
	})
	t.Run("single jobs reach the last free one", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 1)
		for i := range fleetSize {
			f.insert(tree.New(task{-1}, tree.Delay(time.Duration(i%2)*50*time.Millisecond)))
			receive(t, f.started)
		}
	})
	t.Run("the watcher is killed or stops", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 10)
		f.announce(-1)
		f.insert(tree.New(task{1}))
		require.Equal(t, 1, receive(t, f.started))

		id := f.insert(tree.New(task{2}, tree.Delay(time.Hour))).ID
		f.announce(-1)
		f.exec(`UPDATE coppice.jobs SET run_at = now() WHERE id = $1`, int64(id))
		e := notify.Empty{ID: 2, Queue: tree.DefaultQueue, Handlers: f.workers[0].HandlersKey(), NextDue: time.Millisecond}
		require.NoError(t, notify.AnnounceEmpty(t.Context(), pgdb.Of(f.Store()), []notify.Empty{e}))
		// The update sends no wake-up, so a worker that claimed just before it may still announce the old due time.
		// It is then the watcher, and the announcement must be repeated.
		f.eventually(func() bool {
			if slices.ContainsFunc(f.workers, func(w *engine.Worker) bool { return w.Watches(tree.DefaultQueue) }) {
				assert.NoError(t, notify.AnnounceEmpty(t.Context(), pgdb.Of(f.Store()), []notify.Empty{e}))
			}
			return len(f.started) > 0
		}, "the others do not know the due time")
		require.Equal(t, 2, receive(t, f.started))

		for i := range 3 {
			f.Wake(tree.DefaultQueue)
			w := f.watcher()
			require.NoError(t, w.Stop(t.Context()))
			f.workers = slices.DeleteFunc(f.workers, func(other *engine.Worker) bool { return other == w })
			f.insert(tree.New(task{i}))
			require.Equal(t, i, receive(t, f.started))
		}
	})
	t.Run("one has other handlers", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 10)
		reg := engine.NewRegistry()
		engine.MustWork(reg, worksAlbums)
		w := f.join(reg, 1)
		f.eventually(func() bool { return w.CountedWorkers() > fleetSize }, "it has not counted the workers")
		w.StretchTurns(tree.DefaultQueue, 100_000*time.Hour)
		require.NotEqual(t, f.workers[0].HandlersKey(), w.HandlersKey())
		for range 3 {
			f.await(f.insert(tree.New(album{})).ID, tree.Completed)
		}
	})
	t.Run("one with other handlers promotes the job", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 10)
		reg := engine.NewRegistry()
		engine.MustWork(reg, worksAlbums)
		w := f.join(reg, 1)
		f.eventually(func() bool { return w.CountedWorkers() > fleetSize }, "it has not counted the workers")
		for i := range 3 {
			id := f.insert(tree.New(task{i}, tree.Delay(time.Hour))).ID
			f.await(f.insert(tree.New(album{})).ID, tree.Completed)
			f.watcher()
			f.exec(`UPDATE coppice.jobs SET run_at = now() WHERE id = $1`, int64(id))
			w.ClaimSoon(tree.DefaultQueue)
			require.Equal(t, i, receive(t, f.started))
		}
	})
	t.Run("a rate limit", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t, 1)
		require.NoError(t, f.Store().SetLimit(t.Context(), "rate", store.Limit{Rate: 20, Burst: 1}, me()))
		for range 5 {
			f.insert(tree.New(task{-1}, tree.Limit("rate")))
		}
		for range 5 {
			receive(t, f.started)
		}
	})
}

func TestIdleWorkerAmongManySkipsMostChecks(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFleet(t, 1)
	const beats = 60
	// readsOf returns how often the settings are read during that many heartbeats of w.
	readsOf := func(w *engine.Worker) int64 {
		beatAt := func() time.Time {
			return one[time.Time](f.fixture, `SELECT beat_at FROM coppice.workers WHERE id = $1`, int64(w.ID()))
		}
		settings := f.settings.Load()
		for range beats {
			before := beatAt()
			w.HeartbeatSoon()
			f.eventually(func() bool { return beatAt().After(before) }, "no heartbeat")
		}
		return f.settings.Load() - settings
	}
	read := readsOf(f.workers[0])
	require.GreaterOrEqual(t, read, int64(beats/6-2))
	require.LessOrEqual(t, read, int64(beats/6+2*fleetSize), "the others may still have been starting")

	reg := engine.NewRegistry()
	engine.MustWork(reg, worksAlbums)
	w := f.join(reg, 1)
	f.eventually(func() bool { return w.CountedWorkers() > fleetSize }, "it has not counted the workers")
	require.Greater(t, readsOf(w), int64(beats/2), "without peers")

	w = f.workers[1]
	f.exec(`UPDATE coppice.queues SET paused_at = now(), paused_by = 'me'`)
	f.eventually(func() bool { w.HeartbeatSoon(); return w.Paused(tree.DefaultQueue) }, "it does not see the pause")
	require.Greater(t, readsOf(w), int64(beats/2), "while paused")
	f.exec(`UPDATE coppice.queues SET paused_at = NULL, paused_by = NULL`)

	settings := f.settings.Load()
	f.exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'`)
	f.eventually(func() bool { return f.settings.Load() >= settings+fleetSize }, "the workers do not listen again")
	require.Greater(t, readsOf(f.workers[2]), int64(beats/2), "after a broken connection")
}
