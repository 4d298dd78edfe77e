package service_test

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func TestNewReportsEveryProblemAtOnce(t *testing.T) {
	t.Parallel()
	_, err := service.New(service.Config{
		URL: "postgres://ann:secret@localhost:port/app", Migrate: true,
		Client: engine.ClientConfig{Schema: "a\x00b"},
		Worker: engine.WorkerConfig{Lease: time.Millisecond, Linger: time.Hour},
		Reaper: reaper.Config{Purge: "often"},
		Schedule: schedule.Config{Schedules: []schedule.Definition{
			{Name: "first", Cron: "*/90 * * * *", Job: tree.New(CountWords{})},
			{Name: "second", Cron: "0 0 30 2 *", Job: tree.New(CountWords{})},
		}},
	})
	require.ErrorIs(t, err, migrations.ErrSchemaName)
	for _, problem := range []string{"URL: ", "Lease: ", "Linger: ", "no handlers", "Purge: ", `"first"`, `"second"`} {
		require.ErrorContains(t, err, problem)
	}
	require.NotContains(t, err.Error(), "secret")

	_, err = service.New(service.Config{Handlers: counting()})
	require.EqualError(t, err, "coppice: service configuration: URL is empty and Pool is nil; set one of them")
}

func TestPoolsAndSingleUse(t *testing.T) {
	t.Parallel()
	db := checked(t, testdb.New(t))
	_, err := service.New(service.Config{URL: db.URL, Pool: db.Pool, Handlers: counting()})
	require.ErrorContains(t, err, "not both")

	borrowed := newService(t, service.Config{Pool: db.Pool})
	require.ErrorContains(t, borrowed.Run(t.Context(), nil), "a task is nil")
	require.NoError(t, borrowed.Run(t.Context(), oneJob(borrowed)))
	require.NoError(t, db.Pool.Ping(t.Context()), "the caller's pool stays open")
	require.ErrorIs(t, borrowed.Run(t.Context()), service.ErrStarted)

	queues := map[string]engine.QueueConfig{"default": {}, "b": {}}
	own := newService(t, service.Config{URL: db.URL, Worker: engine.WorkerConfig{Queues: queues}})
	pool := own.Client().Store().Pool()
	require.EqualValues(t, 17, pool.Config().MaxConns)
	require.NoError(t, own.Run(t.Context(), func(ctx context.Context) error {
		own.Close() // too late to have an effect
		return oneJob(own)(ctx)
	}))
	require.ErrorContains(t, pool.Ping(t.Context()), "closed pool")

	unused := newService(t, service.Config{URL: db.URL + "&pool_max_conns=3"})
	pool = unused.Client().Store().Pool()
	require.EqualValues(t, 3, pool.Config().MaxConns)
	unused.Close()
	require.ErrorContains(t, pool.Ping(t.Context()), "closed pool")
	require.ErrorIs(t, unused.Run(t.Context()), service.ErrStarted)
}

func TestWarningsAndRecoveriesGoToTheDefaultLogger(t *testing.T) { // not parallel: it sets the default logger
	var out logs
	logger, writer, flags := slog.Default(), log.Writer(), log.Flags()
	slog.SetDefault(out.logger())
	t.Cleanup(func() {
		slog.SetDefault(logger)
		log.SetOutput(writer)
		log.SetFlags(flags)
	})
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[CountWords]) (int, error) {
		return 0, engine.RetryAfter(0, errors.New("boom"))
	})
	db := checked(t, testdb.New(t))
	svc := newService(t, service.Config{Pool: db.Pool, Handlers: handlers})
	require.ErrorAs(t, svc.Run(t.Context(), oneJob(svc)), new(*engine.DeadError))
	require.Contains(t, out.String(), `level=WARN msg="coppice: job is dead"`)
	require.NotRegexp(t, "level=(INFO|DEBUG)", out.String())

	config := db.Pool.Config()
	config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error {
		if !strings.Contains(out.String(), "the database is unavailable") {
			return &pgconn.PgError{Code: "57P03", Message: "the database system is starting up"}
		}
		return nil
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer pool.Close()
	svc = newService(t, service.Config{Pool: pool})
	require.NoError(t, svc.Run(t.Context(), oneJob(svc)))
	out.await(t, `level=INFO msg="coppice: the database is available"`)
}
