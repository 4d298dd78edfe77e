package service_test

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

// start starts a service, and stops it when the test ends.
func start(ctx context.Context, t *testing.T, config service.Config) *service.Service {
	t.Helper()
	config.NoReaper = true
	config.Worker.Grace = time.Hour
	svc := newService(t, config)
	require.NoError(t, svc.Start(ctx))
	t.Cleanup(func() {
		_ = svc.Stop(t.Context())
		receive(t, svc.Stopped())
	})
	return svc
}

func insertReport(t *testing.T, svc *service.Service) tree.ID {
	t.Helper()
	job, err := svc.Client().Insert(t.Context(), tree.New(Report{}))
	require.NoError(t, err)
	return job.ID
}

func requireCompleted(t *testing.T, svc *service.Service, id tree.ID) {
	t.Helper()
	row, err := svc.Client().Store().Job(t.Context(), id)
	require.NoError(t, err)
	require.Equal(t, tree.Completed, row.State)
}

func TestServiceThatNeverStartsCanBeStopped(t *testing.T) {
	t.Parallel()
	svc := newService(t, service.Config{Pool: refusingPool(t), StartTimeout: -1})
	require.ErrorIs(t, svc.Start(t.Context()), syscall.ECONNREFUSED)
	require.NoError(t, svc.Stop(t.Context()), "Start has reported the error")

	svc = newService(t, service.Config{Pool: refusingPool(t)})
	require.NoError(t, svc.Stop(t.Context()))
	require.ErrorIs(t, svc.Start(t.Context()), service.ErrStarted)

	svc = newService(t, service.Config{Pool: refusingPool(t)})
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	require.ErrorIs(t, svc.Start(expired), context.DeadlineExceeded)

	var out logs
	svc = newService(t, service.Config{Pool: refusingPool(t), StartTimeout: time.Hour, Client: engine.ClientConfig{Logger: out.logger()}})
	started := make(chan error, 1)
	go func() { started <- svc.Start(t.Context()) }()
	out.await(t, "the service waits for it")
	require.NoError(t, svc.Stop(t.Context()))
	require.ErrorContains(t, receive(t, started), "stopped before it had started")
}

func TestStartAndStop(t *testing.T) { //nolint:tparallel // the subtests share a queue
	t.Parallel()
	db := checked(t, testdb.New(t))

	t.Run("the schema is missing", func(t *testing.T) {
		svc := newService(t, service.Config{URL: db.URL, Client: engine.ClientConfig{Schema: "absent"}})
		require.ErrorAs(t, svc.Start(t.Context()), new(*migrations.MissingError))
		require.ErrorContains(t, svc.Client().Store().Pool().Ping(t.Context()), "closed pool")
	})
	t.Run("every Stop waits for the handlers", func(t *testing.T) {
		handlers := engine.NewRegistry()
		began, release := blocking(handlers)
		svc := start(t.Context(), t, service.Config{Pool: db.Pool, Handlers: handlers})
		require.ErrorIs(t, svc.Start(t.Context()), service.ErrStarted)
		id := insertReport(t, svc)
		receive(t, began)
		stops := make(chan error, 3)
		for range cap(stops) {
			go func() { stops <- svc.Stop(t.Context()) }()
		}
		eventually(t, func() bool { return !svc.Worker().Health().Working })
		require.Empty(t, stops)
		close(release)
		for range cap(stops) {
			require.NoError(t, receive(t, stops))
		}
		requireCompleted(t, svc, id)
	})
	t.Run("the context of Start ends", func(t *testing.T) {
		var out logs
		handlers := engine.NewRegistry()
		began, release := blocking(handlers)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		svc := start(ctx, t, service.Config{Pool: db.Pool, Handlers: handlers, Client: engine.ClientConfig{Logger: out.logger()}})
		id := insertReport(t, svc)
		receive(t, began)
		cancel()
		eventually(t, func() bool { return !svc.Worker().Health().Working })
		close(release)
		receive(t, svc.Stopped())
		requireCompleted(t, svc, id)
		require.Contains(t, out.String(), "context.WithoutCancel")
		require.NoError(t, svc.Stop(ctx))
	})
	t.Run("a handler outlasts the context of Stop", func(t *testing.T) {
		contexts := make(chan context.Context, 1)
		released := make(chan struct{})
		release := sync.OnceFunc(func() { close(released) })
		defer release()
		handlers := engine.NewRegistry()
		engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, _ *engine.Job[Report]) error {
			contexts <- ctx
			<-released
			return nil
		}))
		svc := start(t.Context(), t, service.Config{Pool: db.Pool, Handlers: handlers})
		id := insertReport(t, svc)
		ctx := receive(t, contexts)
		expired, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		err := svc.Stop(expired)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, err, engine.ErrHandlersRunning)
		require.ErrorIs(t, context.Cause(ctx), engine.ErrShutdown)
		release()
		require.NoError(t, svc.Stop(t.Context()))
		requireCompleted(t, svc, id)
	})
	t.Run("a handler stops its service", func(t *testing.T) {
		services := make(chan *service.Service, 1)
		single := engine.NewRegistry()
		engine.MustWork(single, engine.NoResult(func(ctx context.Context, _ *engine.Job[Report]) error { return (<-services).Stop(ctx) }))
		batch := engine.NewRegistry()
		engine.MustWorkBatch(batch, engine.BatchConfig{Size: 1},
			func(ctx context.Context, jobs []*engine.Job[Report]) (engine.BatchResults[int], error) {
				return engine.BatchResults[int]{jobs[0].ID: {}}, (<-services).Stop(ctx)
			})
		for _, handlers := range []*engine.Registry{single, batch} {
			svc := start(t.Context(), t, service.Config{Pool: db.Pool, Handlers: handlers})
			id := insertReport(t, svc)
			services <- svc
			receive(t, svc.Stopped())
			requireCompleted(t, svc, id)
		}
	})
	t.Run("a task stops its service", func(t *testing.T) {
		svc := newService(t, service.Config{Pool: db.Pool, NoReaper: true})
		require.NoError(t, svc.Run(t.Context(), func(ctx context.Context) error {
			assert.NoError(t, svc.Stop(ctx))
			<-ctx.Done()
			return nil
		}))
		receive(t, svc.Stopped())
	})
	t.Run("the pool is closed", func(t *testing.T) {
		var out logs
		pool := db.NewPool(t, "")
		svc := start(t.Context(), t, service.Config{Pool: pool, Client: engine.ClientConfig{Logger: out.logger()}})
		pool.Close()
		receive(t, svc.Stopped())
		require.Contains(t, out.String(), `level=ERROR msg="coppice: the service has stopped"`)
		require.ErrorContains(t, svc.Stop(t.Context()), "closed pool")
	})
}
