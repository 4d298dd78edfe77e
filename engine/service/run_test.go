package service_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// blocking registers a handler of Report that signals its start and returns when released or cancelled.
func blocking(handlers *engine.Registry) (began, release chan struct{}) {
	began, release = make(chan struct{}, 1), make(chan struct{})
	engine.MustWork(handlers, func(ctx context.Context, _ *engine.Job[Report]) (engine.None, error) {
		began <- struct{}{}
		select {
		case <-release:
			return engine.None{}, nil
		case <-ctx.Done():
			return engine.None{}, ctx.Err()
		}
	})
	return began, release
}

func TestShutdownStopsTasksThenTheWorkerThenTheReaperThenHooksThenThePool(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := checked(t, testdb.New(t))
	handlers := counting()
	began, release := blocking(handlers)
	passes := make(chan reaper.Pass, 1_000)
	svc := newService(t, service.Config{
		URL: db.URL, Handlers: handlers, Worker: engine.WorkerConfig{Grace: time.Hour},
		Schedule: schedule.Config{Schedules: []schedule.Definition{
			{Name: "count", Cron: "@every 1s", Overlap: schedule.OverlapAllow, Job: tree.New(CountWords{})},
		}},
		Reaper: reaper.Config{Rescue: "@every 1s", OnPass: func(p reaper.Pass) { passes <- p }},
	})
	pool := svc.Client().Store().Pool()
	hooked := make(chan error, 1)
	svc.Client().AddHooks(engine.Hooks{OnOutcome: func(o engine.Outcome) {
		if o.Job.Kind == "report" {
			assert.Equal(t, engine.StatusCompleted, o.Status)
			hooked <- pool.Ping(context.Background())
		}
	}})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	lastJob := make(chan error, 1)
	ended := run(ctx, svc, func(ctx context.Context) error {
		<-ctx.Done()
		lastJob <- oneJob(svc)(t.Context())
		return nil
	})
	receive(t, svc.Started())
	_, err := svc.Client().Insert(ctx, tree.New(Report{}))
	require.NoError(t, err)
	receive(t, began)

	cancel()
	require.NoError(t, receive(t, lastJob), "the worker runs jobs until the tasks have returned")
	eventually(t, func() bool { return !svc.Worker().Health().Working })
	stopping, err := deadletter.Now(t.Context(), pgdb.Of(svc.Client().Store()))
	require.NoError(t, err)
	for late := false; !late; { // the reaper runs until the handlers have returned
		late = receive(t, passes).StartedAt.After(stopping.Add(1500 * time.Millisecond))
	}
	var ticks int
	require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.jobs WHERE created_at > $1`, stopping).Scan(&ticks))
	require.Zero(t, ticks, "the scheduler stops before the worker")
	require.Empty(t, ended)

	close(release)
	require.NoError(t, receive(t, ended))
	require.Len(t, hooked, 1, "hooks are called before Run returns")
	require.NoError(t, <-hooked, "and before the pool is closed")
	require.Error(t, pool.Ping(t.Context()))
	var workers int
	require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.workers`).Scan(&workers))
	require.Zero(t, workers)
}

func TestAnyPartThatEndsStopsTheOthers(t *testing.T) { //nolint:tparallel // the subtests share a queue
	t.Parallel()
	db := checked(t, testdb.New(t))
	untilCancelled := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	errListen := errors.New("address in use")

	t.Run("a task fails", func(t *testing.T) {
		svc := newService(t, service.Config{Pool: db.Pool})
		err := svc.Run(t.Context(), untilCancelled, func(context.Context) error { return errListen })
		require.ErrorIs(t, err, errListen)
		require.NotErrorIs(t, err, context.Canceled)
		receive(t, svc.Worker().Done())
	})
	t.Run("a task ends its goroutine", func(t *testing.T) {
		err := newService(t, service.Config{Pool: db.Pool, NoReaper: true}).Run(t.Context(), func(context.Context) error {
			runtime.Goexit()
			return nil
		})
		require.ErrorContains(t, err, "Goexit")
	})
	t.Run("the caller interrupts a task", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		svc := newService(t, service.Config{Pool: db.Pool})
		ended := run(ctx, svc, untilCancelled)
		receive(t, svc.Started())
		cancel()
		require.ErrorIs(t, receive(t, ended), context.Canceled)
	})
	t.Run("a task outlasts the grace period", func(t *testing.T) {
		var out logs
		svc := newService(t, service.Config{
			URL: db.URL, Worker: engine.WorkerConfig{Grace: time.Millisecond}, Client: engine.ClientConfig{Logger: out.logger()},
		})
		require.NoError(t, svc.Run(t.Context(), func(context.Context) error { return nil }, func(context.Context) error {
			<-svc.Worker().Done()
			return svc.Client().Store().Pool().Ping(t.Context())
		}))
		require.Contains(t, out.String(), "still running after the grace period")
	})
	t.Run("the scheduler loses its pool", func(t *testing.T) {
		pool := db.NewPool(t, "")
		svc := newService(t, service.Config{Pool: pool, Client: engine.ClientConfig{Logger: new(logs).logger()}})
		ended := run(t.Context(), svc, untilCancelled)
		receive(t, svc.Started())
		pool.Close()
		require.ErrorContains(t, receive(t, ended), "closed pool")
	})
	t.Run("the program stops the worker at once", func(t *testing.T) {
		handlers := engine.NewRegistry()
		began, _ := blocking(handlers)
		svc := newService(t, service.Config{Pool: db.Pool, Handlers: handlers, Worker: engine.WorkerConfig{Grace: time.Hour}})
		ended := run(t.Context(), svc, untilCancelled)
		job, err := svc.Client().Insert(t.Context(), tree.New(Report{}))
		require.NoError(t, err)
		receive(t, began)
		now, cancel := context.WithCancel(t.Context())
		cancel()
		_ = svc.Worker().Stop(now) // which may return before the worker has stopped
		require.NoError(t, receive(t, ended))
		row, err := svc.Client().Store().Job(t.Context(), job.ID)
		require.NoError(t, err)
		require.Equal(t, tree.Ready, row.State)
	})
}
