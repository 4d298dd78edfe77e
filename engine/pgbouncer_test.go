package engine_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testpooler"
	"github.com/coppicehq/coppice/migrations"
)

// TestCoreFeaturesWorkBehindPgBouncer runs with make test-pgbouncer, where COPPICE_PGBOUNCER names the program.
func TestCoreFeaturesWorkBehindPgBouncer(t *testing.T) {
	t.Parallel()
	// A database of its own only to learn where the server is; PgBouncer serves them all.
	server := testdb.New(t).URL
	for _, e := range []struct{ name, settings, setUp, shows string }{
		{name: "the defaults"},
		{name: "connections that are reset", settings: "server_reset_query = DISCARD ALL\nserver_reset_query_always = 1"},
		{name: "a limit on queries", settings: "query_timeout = 5"},
		{
			name: "a limit on statements", setUp: `ALTER DATABASE {database} SET statement_timeout = '5s';
				ALTER DATABASE {database} SET lock_timeout = '2s'`,
			shows: "statement_timeout = 5s",
		},
	} {
		port := testpooler.Start(t, server, e.settings)
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
			t.Run(e.name+", "+mode.String(), func(t *testing.T) {
				t.Parallel()
				k := newFixtureIn(t, environment{setUp: e.setUp, shows: e.shows, pool: viaPgBouncer(port, mode)})
				requireCoreFeatures(t, k, engine.WorkerConfig{PollInterval: 50 * time.Millisecond, PollOnly: true})
			})
		}
	}
}

// viaPgBouncer points a pool to a PgBouncer.
func viaPgBouncer(port uint16, mode pgx.QueryExecMode) func(*pgxpool.Config) {
	return func(c *pgxpool.Config) {
		c.ConnConfig.Host, c.ConnConfig.Port, c.ConnConfig.DefaultQueryExecMode = "127.0.0.1", port, mode
		c.ConnConfig.Fallbacks, c.ConnConfig.TLSConfig = nil, nil
	}
}

// TestWorkerThatListensBehindPgBouncerPolls covers a worker without PollOnly: LISTEN succeeds there, but nothing is
// ever received.
func TestWorkerThatListensBehindPgBouncerPolls(t *testing.T) {
	t.Parallel()
	server := testdb.New(t).URL
	port := testpooler.Start(t, server, "")
	k := newFixtureIn(t, environment{pool: viaPgBouncer(port, pgx.QueryExecModeExec)})
	requireCoreFeatures(t, k, engine.WorkerConfig{PollInterval: 50 * time.Millisecond})
	var log logText
	w := k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	k.eventually(func() bool { return log.count("set PollOnly") == 1 }, "the failure to listen is not logged")
	require.False(t, w.Health().Listening)
	tables, err := migrations.ForPool(k.Store().Pool(), "another")
	require.NoError(t, err)
	_, err = tables.Up(t.Context())
	require.NoError(t, err, "migrations go through it too")
}
