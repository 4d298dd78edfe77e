package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

func tablesWithRows(t *testing.T, env *enginetest.Env) []string {
	return queryValue[[]string](t, env.Pool(), `SELECT ARRAY(SELECT relname::text FROM pg_class
		WHERE CASE WHEN relnamespace = $1::text::regnamespace AND relkind = 'r'
			THEN query_to_xml('TABLE ' || oid::regclass, false, true, '')::text <> '' END ORDER BY 1)`, env.Schema())
}

// leaveJobs leaves finished, dead and live jobs, whose deletion fires triggers.
func leaveJobs(t testing.TB, env *enginetest.Env) (last tree.ID) {
	env.Insert(t, tree.New(Album{Photos: []string{"a.jpg", "b.txt"}}, tree.OnFailure(tree.New(Mail{}))))
	env.RunUntilBlocked(t)
	return env.Insert(t, tree.New(Mail{}, tree.Dedup("a")))
}

func TestResetLeavesTheApplicationsTablesInTheSameSchema(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	owner := enginetest.New(t, nil, enginetest.Config{})
	pool := owner.Pool()
	execSQL(t, pool, `CREATE TABLE `+owner.Schema()+`.orders (job bigint REFERENCES `+owner.Schema()+`.jobs ON DELETE CASCADE)`)
	env := enginetest.New(t, handlers(), enginetest.Config{Pool: pool})
	last := leaveJobs(t, env)
	env.Advance(t, time.Second)
	orders := env.Schema() + ".orders"
	execSQL(t, pool, `INSERT INTO `+orders+` SELECT max(id) FROM `+env.Schema()+`.jobs`)
	require.Contains(t, failure(t, env.Reset), "rows of "+orders+" have a foreign key")
	execSQL(t, pool, `UPDATE `+orders+` SET job = NULL`)

	tx := beginTx(t, pool)
	_, err := tx.Exec(t.Context(), `SELECT FROM `+env.Schema()+`.jobs FOR UPDATE`)
	require.NoError(t, err)
	impatient := enginetest.New(t, nil, enginetest.Config{Pool: pool, Timeout: time.Millisecond})
	require.Contains(t, failure(t, impatient.Reset), "an open transaction has locked")
	require.NoError(t, tx.Rollback(t.Context()))

	env.Inject(t, enginetest.OfKind("mail"), enginetest.LoseWorker())
	env.Reset(t)
	require.Equal(t, []string{"goose_db_version", "orders"}, tablesWithRows(t, env))
	require.Empty(t, env.Attempts())
	require.Zero(t, env.Skipped())
	job := env.Run(t, tree.New(Mail{}, tree.Dedup("a")))
	job.RequireShape(t, "mail completed")
	require.Greater(t, job.ID, last)
	require.Len(t, env.Attempts(), 1)
}

func TestAServiceKeepsWorkingAfterAReset(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	env := enginetest.New(t, nil, enginetest.Config{})
	started := make(chan struct{})
	cancelled := make(chan error, 1)
	svc, err := service.New(service.Config{
		URL: env.URL(),
		Handlers: withTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
			close(started)
			<-ctx.Done()
			cancelled <- context.Cause(ctx)
			return nil, ctx.Err()
		}),
		Worker:   engine.WorkerConfig{Lease: time.Hour}, // so that no heartbeat helps
		Schedule: schedule.Config{Schedules: []schedule.Definition{{Name: "digest", Cron: "0 0 29 2 *", Job: tree.New(Mail{})}}},
	})
	require.NoError(t, err)
	require.NoError(t, svc.Start(t.Context()))
	defer func() { require.NoError(t, svc.Stop(t.Context())) }()
	_, err = svc.Scheduler().Trigger(t.Context(), "digest", "", byTester())
	require.NoError(t, err)
	env.Insert(t, tree.New(task{}))
	<-started
	_, err = env.Client().Store().PauseQueue(t.Context(), tree.DefaultQueue, byTester())
	require.NoError(t, err)

	env.Reset(t)
	require.ErrorIs(t, <-cancelled, engine.ErrClaimLost)
	require.Empty(t, env.Jobs(t))
	require.Zero(t, queryValue[int](t, env.Pool(), "SELECT runs_started FROM "+env.Schema()+".schedules"))
	_, err = svc.Scheduler().Trigger(t.Context(), "digest", "", byTester())
	require.NoError(t, err)
	_, err = engine.Wait[engine.None](t.Context(), svc.Client(), env.Jobs(t).RequireOne(t, enginetest.OfKind("mail")).ID)
	require.NoError(t, err)
}

func TestTheApplicationMayTruncateEveryTable(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	env := enginetest.New(t, handlers(), enginetest.Config{})
	leaveJobs(t, env)
	tables := queryValue[string](t, env.Pool(),
		`SELECT string_agg(schemaname || '.' || tablename, ', ') FROM pg_tables WHERE schemaname = $1`, env.Schema())
	execSQL(t, env.Pool(), "TRUNCATE "+tables+" RESTART IDENTITY CASCADE")
	env.Run(t, tree.New(Mail{})).RequireShape(t, "mail completed")
	require.NoError(t, migrations.Check(t.Context(), env.Pool(), env.Schema()))
}
