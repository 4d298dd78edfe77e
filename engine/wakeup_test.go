package engine_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// starts registers a handler of tasks that sends each one's number.
func (k *fixture) starts() <-chan int {
	started := make(chan int, 1_000)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		started <- job.Args.N
		return nil, nil
	})
	return started
}

// listens waits until n workers listen on the test's database and are idle. Later jobs are found by a wake-up or by a
// poll.
func (k *fixture) listens(n int) {
	k.t.Helper()
	k.eventually(func() bool {
		return n == one[int](k, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'`)
	}, "%d workers do not listen", n)
}

// otherClient returns a client that is, to the workers, one of another process.
func (k *fixture) otherClient() *engine.Client {
	k.t.Helper()
	c, err := engine.NewClient(k.db.Pool, engine.ClientConfig{})
	require.NoError(k.t, err)
	k.t.Cleanup(func() { require.NoError(k.t, c.Close(context.Background())) })
	return c
}

func TestInsertWakesTheWorkerOfItsProcess(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.work(engine.WorkerConfig{PollInterval: time.Hour, PollOnly: true})
	for i := range 20 {
		k.insert(tree.New(task{i}))
		require.Equal(t, i, receive(t, started))
	}
}

func TestInsertWakesTheWorkersOfOtherProcesses(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	k.listens(1)
	other := k.otherClient()
	for i := range 20 {
		_, err := other.Insert(t.Context(), tree.New(task{i}))
		require.NoError(t, err)
		require.Equal(t, i, receive(t, started))
	}
}

func TestSettleWakesTheWorkersOfOtherQueues(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	done := make(chan struct{}, 1)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	other := k.otherClient()
	reg := engine.NewRegistry()
	engine.MustFinalize(reg, func(context.Context, *engine.Job[roll], *engine.Children) (engine.None, error) {
		done <- struct{}{}
		return engine.None{}, nil
	})
	w, err := engine.NewWorker(other, reg, engine.WorkerConfig{PollInterval: time.Hour, Queues: map[string]engine.QueueConfig{"rolls": {}}})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	defer func() { require.NoError(t, w.Stop(context.Background())) }()
	k.listens(2)
	k.insert(tree.New(roll{}, tree.Queue("rolls")).Add(tree.New(task{})))
	receive(t, done)
}

func TestWorkerThatDoesNotListenFindsJobsByPolling(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.work(engine.WorkerConfig{PollInterval: 20 * time.Millisecond, PollOnly: true})
	other := k.otherClient()
	for i := range 5 {
		_, err := other.Insert(t.Context(), tree.New(task{i}))
		require.NoError(t, err)
		require.Equal(t, i, receive(t, started))
	}
	require.Zero(t, one[int](k, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'`))
}

func TestReleasedJobRunsWhenItIsDueAndNotWithTheNextPoll(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	id := k.insert(tree.New(task{}, tree.Delay(time.Hour))).ID
	_, err := k.Hold(t.Context(), id, engine.ScopeJob, me())
	require.NoError(t, err)
	k.exec(`UPDATE coppice.jobs SET run_at = now() + interval '50 ms'`) // workers ignore the due time of a held job
	_, err = k.Release(t.Context(), id, engine.ScopeJob, me())
	require.NoError(t, err)
	k.await(id, tree.Completed)
}

func TestLostWakeUpCostsAPollInterval(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.work(engine.WorkerConfig{PollInterval: 50 * time.Millisecond})
	k.listens(1)
	st, err := store.New(k.db.Pool, "")
	require.NoError(t, err)
	plan, err := tree.NewPlan(tree.New(task{1}))
	require.NoError(t, err)
	_, err = st.Insert(t.Context(), plan) // the store sends no wake-up
	require.NoError(t, err)
	require.Equal(t, 1, receive(t, started))
}

func TestMeaninglessWakeUpsAreHarmless(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	k.listens(1)
	k.Wake()
	k.Wake("")
	for _, payload := range []string{"", "no such queue", "default", "default", "\U0001F333", strings.Repeat("x", 7_999), "{}", "'"} {
		k.exec(`SELECT pg_notify($1, $2)`, notify.WakeChannel(pgdb.Of(k.Store())), payload)
	}
	for i := range 200 {
		k.Wake(tree.DefaultQueue, "no such queue", tree.DefaultQueue)
		if i%50 == 0 {
			k.insert(tree.New(task{i}))
			require.Equal(t, i, receive(t, started))
		}
	}
	require.Empty(t, started, "one execution each")
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.history`) == 4 }, "four jobs ran")
}

func TestWorkerListensAgainWhenItsConnectionBreaks(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	k.listens(1)
	other := k.otherClient()
	for i := range 3 {
		k.eventually(func() bool {
			return one[int](k, `SELECT count(pg_terminate_backend(pid, 1000)) FROM pg_stat_activity
				WHERE datname = current_database() AND query LIKE 'LISTEN%'`) == 1
		}, "no worker listens")
		_, err := other.Insert(t.Context(), tree.New(task{i})) // possibly while no worker listens
		require.NoError(t, err)
		require.Equal(t, i, receive(t, started))
	}
}

func TestJobExistsWhenTheCallersTransactionCommits(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.work(engine.WorkerConfig{PollInterval: 20 * time.Millisecond})
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	for i := range 2 {
		_, err = k.InTx(tx).Insert(t.Context(), tree.New(task{i}))
		require.NoError(t, err)
	}
	require.NoError(t, tx.Rollback(t.Context()))
	tx, err = k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	r, err := k.InTx(tx).Insert(t.Context(), tree.New(task{2}))
	require.NoError(t, err)
	_, err = k.Store().Job(t.Context(), r.ID)
	require.ErrorIs(t, err, store.ErrNotFound, "the job is not visible yet")
	require.NoError(t, tx.Commit(t.Context()))
	require.Equal(t, 2, receive(t, started))
	k.await(r.ID, tree.Completed)
	require.Empty(t, started, "what was rolled back is never run")
	require.Equal(t, 1, one[int](k, `SELECT count(*) FROM coppice.history`))
}

func TestCommitWakesAnotherClientsWorker(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	k.listens(1)
	require.NoError(t, pgx.BeginFunc(t.Context(), k.db.Pool, func(tx pgx.Tx) error {
		_, err := k.remote().InTx(tx).Insert(t.Context(), tree.New(task{1}))
		return err
	}))
	require.Equal(t, 1, receive(t, started))
}

func TestScheduledJobOfTheWorkersOwnClientRunsWhenItIsDue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	k.work(engine.WorkerConfig{PollInterval: time.Hour, PollOnly: true})
	const soon = 50 * time.Millisecond
	for i := range 4 {
		when := tree.Delay(soon)
		if i%2 == 1 {
			when = tree.At(time.Now().Add(soon))
		}
		k.insert(tree.New(task{i}, when))
		require.Equal(t, i, receive(t, started))
	}
}
