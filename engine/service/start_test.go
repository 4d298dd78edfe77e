package service_test

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func TestRunMigratesOnlyIfAsked(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := checked(t, testdb.NewWith(t, testdb.Empty{}))
	err := newService(t, service.Config{URL: db.URL}).Run(t.Context(), func(context.Context) error {
		t.Error("a task ran although the service did not start")
		return nil
	})
	require.ErrorAs(t, err, new(*migrations.MissingError))

	svc := newService(t, service.Config{URL: db.URL, Migrate: true})
	require.NoError(t, svc.Run(t.Context(), oneJob(svc)))
}

func TestRunDoesNotWaitForADatabaseThatIsMisnamed(t *testing.T) {
	t.Parallel()
	config := checked(t, testdb.New(t)).Pool.Config()
	config.ConnConfig.Database = "no_such_database"
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer pool.Close()
	svc := newService(t, service.Config{Pool: pool, StartTimeout: time.Hour})
	require.ErrorContains(t, receive(t, run(t.Context(), svc)), `"no_such_database" does not exist`)
}

// refusingPool returns a pool whose connections are all refused, without using the network.
func refusingPool(t *testing.T) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig("postgres://127.0.0.1/app?sslmode=disable")
	require.NoError(t, err)
	config.ConnConfig.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return pool
}

func TestWaitingForTheDatabaseEnds(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{-1, time.Millisecond} {
		err := newService(t, service.Config{
			Pool: refusingPool(t), StartTimeout: timeout, Client: engine.ClientConfig{Logger: new(logs).logger()},
		}).Run(t.Context())
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.ErrorContains(t, err, "StartTimeout")
	}
	interrupt := func(tasks ...func(context.Context) error) error {
		var out logs
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		svc := newService(t, service.Config{
			Pool: refusingPool(t), StartTimeout: time.Hour, Client: engine.ClientConfig{Logger: out.logger()},
		})
		ended := run(ctx, svc, tasks...)
		out.await(t, "the service waits for it")
		require.Error(t, svc.Worker().Health().Err())
		cancel()
		return receive(t, ended)
	}
	require.NoError(t, interrupt())
	require.ErrorIs(t, interrupt(func(context.Context) error { return nil }), context.Canceled, "the task never ran")
}

// TestEveryPartOutlastsTheServer starts a service while its server is stopped, and restarts the server under it.
func TestEveryPartOutlastsTheServer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	options := pglocal.Options{Folder: testdb.ServerFolder(t)}
	var server *pglocal.Server
	up := func() {
		var err error
		server, err = pglocal.Start(t.Context(), options)
		require.NoError(t, err)
	}
	down := func() { require.NoError(t, server.Close(context.Background())) }
	up()
	url := server.URL()
	down()

	var out logs
	ticks, passes := make(chan struct{}, 1), make(chan struct{}, 1)
	signal := func(c chan struct{}) {
		select {
		case c <- struct{}{}:
		default:
		}
	}
	handlers := counting()
	engine.MustWork(handlers, func(context.Context, *engine.Job[Report]) (engine.None, error) {
		signal(ticks)
		return engine.None{}, nil
	})
	svc := newService(t, service.Config{
		URL: url, Migrate: true, Handlers: handlers, StartTimeout: time.Hour, Client: engine.ClientConfig{Logger: out.logger()},
		Schedule: schedule.Config{Schedules: []schedule.Definition{{Name: "report", Cron: "@every 1s", Job: tree.New(Report{})}}},
		Reaper:   reaper.Config{Rescue: "@every 1s", OnPass: func(reaper.Pass) { signal(passes) }},
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := run(ctx, svc)
	out.await(t, "the service waits for it")
	up()
	defer down()
	if server.URL() != url {
		t.Skip("on this system, the server's address changes when it restarts")
	}
	receive(t, svc.Started())
	works := func() {
		for range 2 { // the first may be from before the restart
			receive(t, ticks)
			receive(t, passes)
		}
		eventually(t, func() bool { return oneJob(svc)(t.Context()) == nil }) // the pool may still have broken connections
	}
	works()
	down()
	out.await(t, "cannot run schedules")
	up()
	works()
	testcheck.AssertInvariants(t, svc.Client().Store())
	require.Empty(t, ended)
	cancel()
	require.NoError(t, receive(t, ended))
}
