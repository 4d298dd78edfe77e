package chaos_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/tree"
)

// Texts by which the proxy knows a transaction.
const (
	claimText  = "WITH picked AS"
	settleText = "DELETE FROM \"coppice\".jobs j" // by id or by location
	insertText = "INSERT INTO \"coppice\".jobs"
	markText   = "SET effect = CASE WHEN"
)

// lossy is a database with a client whose answers the proxy can lose.
func lossy(t *testing.T) (*testdb.DB, *proxy, *engine.Client, *pgxpool.Pool) {
	t.Helper()
	db := testdb.New(t)
	p, config := newProxy(t, db.URL)
	config.MaxConns = 8
	config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec // so that the proxy sees every text
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	client, err := engine.NewClient(pool, engine.ClientConfig{Logger: slog.New(newLogbook(t))})
	require.NoError(t, err)
	return db, p, client, pool
}

func TestLostAnswersToClaimsAndSettlesCostNothing(t *testing.T) {
	t.Parallel()
	db, p, client, pool := lossy(t)
	direct, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	inserts := insertUntilStopped(t, direct, db.Pool, 5*time.Millisecond, 500)
	j := newJournal(t)
	w, err := j.worker(client, newLogbook(t), engine.WorkerConfig{
		// Beats find the claims that were lost; a lease that a busy machine could not renew in time would cost attempts by right.
		Lease: 6 * time.Second, Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 10}},
	})
	require.NoError(t, err)
	p.lose(claimText, 3)
	p.lose(settleText, 3)
	require.NoError(t, w.Start(t.Context()))
	defer func() { require.NoError(t, w.Stop(context.Background())) }()
	astray := &fault{t: t, name: "the answer to the commit of a claim or a settle is lost", pool: db.Pool}
	for n := range int64(6) {
		require.True(t, waitFor(time.Minute, func() bool { return p.cuts.Load() > n }), "an answer is lost")
		astray.over()
	}
	inserts.end()
	jobs := int(inserts.jobs.Load())
	jobs = drained(t, db.Pool, client.Store(), jobs, time.Minute) // which no reaper helps
	require.Zero(t, p.left(), "answers that were not lost")
	require.EqualValues(t, 6, p.cuts.Load())
	require.Zero(t, j.check(t, db.Pool), "every handler ran once")
	require.Equal(t, jobs, number(t, db.Pool, `SELECT count(*) FROM coppice.history WHERE attempt = 1`), "no attempt was spent")
	require.Zero(t, number(t, db.Pool, `SELECT count(*) FROM coppice.job_errors`))
	require.True(t, waitFor(time.Minute, func() bool { return pool.Stat().AcquiredConns() <= 2 }), "connections that did not come back")
	astray.tell(jobs, 0)
	db.AssertNoDeadlocks(t)
}

func TestAKeyedInsertWhoseAnswerWasLostIsRepeated(t *testing.T) {
	t.Parallel()
	db, p, client, _ := lossy(t)
	repeated := &fault{t: t, name: "the answer to an insert with a dedup key is lost, and it is repeated", pool: db.Pool}
	for n := range either(8, 40) {
		job := func() *tree.Node { return tree.New(leaf{}, tree.Dedup(fmt.Sprint(n)), tree.Delay(time.Hour)) }
		p.lose(insertText, 1)
		_, err := client.Insert(t.Context(), job())
		require.Error(t, err, "the answer is lost")
		require.Zero(t, p.left())
		r, err := client.Insert(t.Context(), job())
		require.NoError(t, err)
		require.True(t, r.Duplicate, "the first was written")
		require.Equal(t, n+1, number(t, db.Pool, `SELECT count(*) FROM coppice.jobs`))
		require.Equal(t, int(r.ID), number(t, db.Pool, `SELECT id FROM coppice.jobs WHERE dedup_key = $1`, fmt.Sprint(n)))

		p.lose(insertText, 1)
		twig := func() *tree.Node { return wood(1, 3, 0, fmt.Sprintf("tree %d", n)) }
		_, err = client.InTx(nil).Insert(t.Context(), twig())
		require.Error(t, err)
		_, err = client.Insert(t.Context(), twig())
		require.Error(t, err)
		_, err = client.Insert(t.Context(), twig())
		var held *engine.DuplicateError
		require.ErrorAs(t, err, &held, "a tree is refused, and named by its root")
		_, err = db.Pool.Exec(t.Context(), `DELETE FROM coppice.jobs WHERE root_id = $1`, int64(held.ID))
		require.NoError(t, err)
	}
	repeated.times = 2 * either(8, 40)
	repeated.tell(repeated.times, 0)
}

// TestAStepThatNeverBeganKeepsItsJobFromNothing loses every answer to the marker of a once-only step until the job's time is over. The marker is there then,
// and the step has not run.
func TestAStepThatNeverBeganKeepsItsJobFromNothing(t *testing.T) {
	t.Parallel()
	db, p, client, _ := lossy(t)
	reg := engine.NewRegistry()
	done := make(chan int, 10)
	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[charge]) (engine.None, error) {
		return engine.None{}, job.Effect(ctx, engine.Once, "charge", func(context.Context) error {
			done <- job.Attempt
			return nil
		})
	})
	w, err := engine.NewWorker(client, reg, engine.WorkerConfig{Lease: 6 * time.Second, PollInterval: 50 * time.Millisecond})
	require.NoError(t, err)
	p.lose(markText, 1_000)
	require.NoError(t, w.Start(t.Context()))
	defer func() { require.NoError(t, w.Stop(context.Background())) }()
	_, err = client.Insert(t.Context(), tree.New(charge{}, patient(tree.Timeout(3*time.Second))...))
	require.NoError(t, err)
	require.True(t, waitFor(time.Minute, func() bool {
		return number(t, db.Pool, `SELECT count(*) FROM coppice.job_errors WHERE outcome = 'timeout'`) > 0
	}),
		"its time is over")
	p.lose(markText, 0)
	drained(t, db.Pool, client.Store(), 1, time.Minute)
	require.Greater(t, <-done, 1)
	require.Empty(t, done, "the step ran once")
}
