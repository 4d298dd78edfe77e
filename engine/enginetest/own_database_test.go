package enginetest_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testpooler"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// applicationPool stands for the pool of an application that has migrated its database. The invariants are checked at the end.
func applicationPool(t testing.TB) *pgxpool.Pool {
	return enginetest.New(t, nil, enginetest.Config{}).Pool()
}

func byTester() store.By { return store.By{Actor: "operator"} }

func execSQL(t testing.TB, pool *pgxpool.Pool, script string) {
	t.Helper()
	_, err := pool.Exec(context.Background(), script)
	require.NoError(t, err)
}

func queryValue[T any](t testing.TB, db migrations.Querier, query string, args ...any) (value T) {
	t.Helper()
	require.NoError(t, db.QueryRow(context.Background(), query, args...).Scan(&value))
	return value
}

func beginTx(t testing.TB, pool *pgxpool.Pool) pgx.Tx {
	tx, err := pool.Begin(context.Background())
	require.NoError(t, err)
	t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	return tx
}

// runAlbum takes a tree through a crash, a retry, a death and a restore.
func runAlbum(t *testing.T, env *enginetest.Env) {
	env.Inject(t, enginetest.OfKind("resize"),
		enginetest.LoseWorker(), enginetest.Fail(errors.New("disk full")), enginetest.Fail(engine.Fatal(errCorrupt)))
	id := env.Insert(t, tree.New(Album{Photos: []string{"a.jpg"}}, tree.MaxRunning(1)))
	env.RunUntilBlocked(t)
	env.Jobs(t).RequireShape(t, "album waiting\n  resize dead")
	_, err := dlq.New(env.Client().Store()).Retry(t.Context(), byTester(), dlq.Options{}, env.Tree(t, id).Children[0].ID)
	require.NoError(t, err)
	env.Drain(t, id)
	env.Jobs(t).RequireOne(t, enginetest.OfKind("mail", tree.Delay(time.Hour)))
	env.RunFor(t, time.Hour)
	env.Jobs(t).RequireShape(t, "album completed result=100\n  resize completed\nmail completed")
}

func TestTheApplicationsPoolKeepsOnlyTheJobs(t *testing.T) {
	t.Parallel()
	owner := enginetest.New(t, nil, enginetest.Config{})
	pool, err := pgxpool.New(t.Context(), owner.URL())
	require.NoError(t, err)
	defer pool.Close() // before the cleanup of the last Env
	require.Empty(t, runFake(func(t testing.TB) {
		hourly := []schedule.Definition{{Name: "digest", Cron: "@hourly", Job: tree.New(Mail{})}}
		enginetest.New(t, handlers(), enginetest.Config{Pool: pool, Schedules: hourly, SchedulesFrom: time.Unix(1e9, 0)}).RunFor(t, time.Hour)
	}).failures)
	owner.Jobs(t).RequireShape(t, "mail completed")
	for _, table := range []string{"workers", "schedules", "schedule_runs"} {
		require.Zero(t, queryValue[int](t, pool, "SELECT count(*) FROM "+owner.Schema()+"."+table), table)
	}

	env := enginetest.New(t, handlers(), enginetest.Config{Pool: pool})
	env.Reset(t)
	env.Step(t, env.Insert(t, tree.New(Mail{To: "ann"}))).Require(t, engine.StatusCompleted)
	env.Jobs(t).RequireMany(t, enginetest.Like(Mail{To: "ann"}))
	require.Same(t, pool, env.Pool())

	tx := beginTx(t, owner.Pool())
	for want, config := range map[string]enginetest.Config{
		"set only one of": {Pool: pool, Tx: tx},
		"coppice migrate": {Pool: pool, Client: engine.ClientConfig{Schema: "absent"}},
		`"absent"`:        {Tx: tx, Client: engine.ClientConfig{Schema: "absent"}},
	} {
		require.Contains(t, failure(t, func(t testing.TB) { enginetest.New(t, nil, config) }), want)
	}
}

func TestOpenTransactionsRunTheirOwnJobsAndCommitNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	owner := enginetest.New(t, nil, enginetest.Config{})
	tx := beginTx(t, owner.Pool())
	_, err := tx.Exec(t.Context(), "SET LOCAL timezone = 'Asia/Tokyo'")
	require.NoError(t, err)
	const settings = "SELECT json_object_agg(name, setting)::text FROM pg_settings WHERE name NOT LIKE '%.%'"
	before := queryValue[string](t, tx, settings)
	env := enginetest.New(t, handlers(), enginetest.Config{Tx: tx})
	runAlbum(t, env)
	require.JSONEq(t, before, queryValue[string](t, tx, settings))

	db := stdlib.OpenDBFromPool(owner.Pool())
	defer func() { require.NoError(t, db.Close()) }()
	sqlTx, err := db.Begin()
	require.NoError(t, err)
	defer func() { require.NoError(t, sqlTx.Rollback()) }()
	runAlbum(t, enginetest.New(t, handlers(), enginetest.Config{SQLTx: sqlTx}))

	env.Reset(t)
	env.Run(t, tree.New(Album{}, tree.MaxRunning(1)).Add(
		tree.New(Resize{}, tree.Key("a"), tree.Dedup("a")), tree.New(Resize{}, tree.After("a")), tree.New(Resize{}),
	)).RequireShape(t, "album completed\n  resize completed x3")
	_, err = env.Client().Cancel(t.Context(), env.Insert(t, tree.New(Album{}).Add(tree.New(Resize{}))), engine.ScopeTree, byTester())
	require.NoError(t, err)
	report, err := env.Client().Store().Check(t.Context(), store.CheckOptions{History: true})
	require.NoError(t, err)
	require.True(t, report.OK(), "%v", report)
	require.ErrorContains(t, env.Pool().Ping(t.Context()), "outside the test's transaction")

	require.NoError(t, tx.Rollback(t.Context()))
	_, err = env.Client().Insert(t.Context(), tree.New(Mail{}))
	require.ErrorIs(t, err, pgx.ErrTxClosed)
	require.Empty(t, owner.Jobs(t))
}

func TestAHandlerSharesTheTestsTransaction(t *testing.T) {
	t.Parallel()
	tx := beginTx(t, applicationPool(t))
	env := enginetest.New(t, withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		job.Logger().Info("working")
		return nil, pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
			_, err := job.Client().InTx(tx).Insert(ctx, tree.New(Mail{To: "ann"}))
			if err = errors.Join(err, engine.CompleteTx(ctx, tx, 7)); job.Attempt == 1 {
				return errors.New("rolled back")
			}
			return err
		})
	}), enginetest.Config{Tx: tx})
	env.Run(t, tree.New(Album{}).Add(tree.New(task{}))).RequireShape(t, "album completed result=7\n  task completed attempt=2")
	env.Jobs(t).RequireOne(t, enginetest.Like(Mail{To: "ann"}))
	require.Equal(t, 1, queryValue[int](t, tx, "SELECT count(*) FROM "+env.Schema()+".job_logs"))
}

// plainConnector makes pgx's driver accept only the standard arguments, as other drivers do.
type plainConnector struct{ driver.Connector }

type plainConn struct{ *stdlib.Conn }

func (plainConn) CheckNamedValue(*driver.NamedValue) error { return driver.ErrSkip }

func (c plainConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return plainConn{conn.(*stdlib.Conn)}, nil
}

func TestAnotherDriversTransactionHasAssertionsAndResets(t *testing.T) {
	t.Parallel()
	owner := enginetest.New(t, nil, enginetest.Config{})
	db := sql.OpenDB(plainConnector{stdlib.GetConnector(*owner.Pool().Config().ConnConfig)})
	defer func() { require.NoError(t, db.Close()) }()
	tx, err := db.Begin()
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback()) }()
	env := enginetest.New(t, handlers(), enginetest.Config{SQLTx: tx, Client: engine.ClientConfig{Schema: owner.Schema()}})
	for _, args := range []tree.Args{Mail{To: "a"}, Resize{}, Mail{To: "b"}} {
		env.Insert(t, tree.New(args))
	}
	jobs := env.Jobs(t)
	a := enginetest.Like(Mail{To: "a"})
	b := enginetest.Like(Mail{To: "b"})
	require.Equal(t, enginetest.Jobs{jobs[0], jobs[2]}, jobs.RequireMany(t, a, b))
	require.Contains(t, failure(t, func(t testing.TB) { jobs.RequireMany(t, b, a) }), "job 1 differs from pattern 1")
	require.Contains(t, failure(t, func(t testing.TB) { jobs.RequireMany(t, a) }), `found ["mail" "mail"]`)
	require.Contains(t, failure(t, func(t testing.TB) { env.Drain(t) }), "needs the driver")
	env.Reset(t)
	require.Empty(t, env.Jobs(t))
}

func TestTheApplicationsPoolMayUsePgBouncer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	owner := enginetest.New(t, nil, enginetest.Config{})
	config := owner.Pool().Config()
	config.ConnConfig.Port = testpooler.Start(t, owner.URL(), "")
	config.ConnConfig.Host = "127.0.0.1"
	config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
	clear(config.ConnConfig.RuntimeParams)
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	for _, config := range []enginetest.Config{{Pool: pool}, {Tx: beginTx(t, pool)}} {
		config.Client.Schema = owner.Schema()
		env := enginetest.New(t, handlers(), config)
		runAlbum(t, env)
		env.Reset(t)
	}
}
