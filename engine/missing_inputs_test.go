package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func TestAnOutcomeThatIsJoinedWithAnotherFailsTheAttempt(t *testing.T) {
	t.Parallel()
	k := newFanOutTxFixture(t, engine.WorkerConfig{})
	child := k.copies(idleHandler)
	run := func(err error, state tree.State) tree.ID {
		assert.Equal(t, state == tree.Dead, engine.Failed(err), "%v", err)
		id := k.insert(k.node(func(context.Context, *engine.JobInfo) (any, error) { return nil, err }, tree.MaxAttempts(2))).ID
		k.await(id, state)
		return id
	}
	for _, err := range []error{
		errors.Join(errBoom, engine.FanOut(child())),
		errors.Join(engine.FanOut(child()), errBoom),
		fmt.Errorf("list: %w: %w", engine.FanOutOpen(0, child()), errBoom),
		errors.Join(engine.Skip(""), errBoom),
		errors.Join(engine.Snooze(0), errBoom),
		errors.Join(engine.Cancel(nil), errBoom),
		errors.Join(engine.FanOut(child()), engine.FanOut(child())),
		errors.Join(engine.Skip(""), engine.FanOut(child())),
		errors.Join(engine.Skip(""), engine.Snooze(0)),
	} {
		failures := k.failures(run(err, tree.Dead))
		require.Len(t, failures, 2)
		require.Contains(t, failures[0].Error, err.Error())
		require.Contains(t, failures[0].Error, "return one of them alone")
	}
	require.Zero(t, one[int](k.fixture, `SELECT count(*) FROM coppice.history`))

	run(errors.Join(nil, engine.FanOut(child())), tree.Completed)
	run(fmt.Errorf("list: %w", engine.FanOut(child())), tree.Completed)
	run(errors.Join(engine.Skip("a"), engine.Skip("b")), tree.Completed)
	run(engine.Cancel(errors.Join(errBoom, io.EOF)), tree.Cancelled)
	require.Equal(t, 2, one[int](k.fixture, `SELECT count(*) FROM coppice.history WHERE parent_id IS NOT NULL`))
}

// declined is a result that can also serve as an error.
type declined struct{ Code int }

func (declined) Error() string { return "declined" }

func TestAnErrorOrAJobIsNoResult(t *testing.T) {
	t.Parallel()
	k := newFanOutTxFixture(t, engine.WorkerConfig{})
	child := k.copies(idleHandler)
	run := func(result any) tree.ID {
		return k.insert(k.node(func(context.Context, *engine.JobInfo) (any, error) { return result, nil })).ID
	}
	for _, result := range []any{errBoom, engine.FanOut(child()), &url.Error{Err: io.EOF}, child(), []*tree.Node{child()}} {
		id := run(result)
		require.Equal(t, tree.ReasonBadResult, k.await(id, tree.Dead).Reason, "%T", result)
		require.Contains(t, k.failures(id)[0].Error, "the result is a")
	}
	for _, result := range []any{declined{51}, struct{}{}, (*tree.Node)(nil)} {
		k.await(run(result), tree.Completed)
	}
}

func TestWhatAHandlerReturnsAfterItsCommitBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	k := newFanOutTxFixture(t, engine.WorkerConfig{})
	var ran atomic.Int32
	child := k.copies(func(context.Context, *engine.JobInfo) (any, error) { return ran.Add(1), nil })
	deadLetter := func(want string, late error) tree.ID {
		id := k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
			return nil, errors.Join(k.commit(ctx, job, 1), late)
		})).ID
		const find = ` FROM coppice.dead_jobs WHERE parent_id IS NULL AND starts_with(error, $1)`
		start := fmt.Sprintf("job %d (task) had completed", id)
		k.eventually(func() bool { return one[int](k.fixture, `SELECT count(*)`+find, start) == 1 }, want)
		k.requireOnce(t, id, 1, 1)
		require.Contains(t, one[string](k.fixture, `SELECT error`+find, start), want)
		return one[tree.ID](k.fixture, `SELECT id`+find, start)
	}
	deadLetter("the receipt was not sent", errors.New("the receipt was not sent"))
	deadLetter("/receipts", &url.Error{Op: "Post", URL: "/receipts", Err: io.EOF})
	deadLetter("could not be stored", engine.FanOut(nil))
	group := deadLetter("fan out to 2 children", engine.FanOut(child(), child()))
	require.Zero(t, ran.Load())

	_, err := dlq.New(k.Store()).Retry(t.Context(), dlq.By{Actor: "test"}, dlq.Options{}, group)
	require.NoError(t, err)
	k.Wake(tree.DefaultQueue)
	k.await(group, tree.Completed)
	require.EqualValues(t, 2, ran.Load())

	k.await(k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
		_ = k.fanOut(ctx, job, child())
		panic("late")
	})).ID, tree.Completed)
	for _, ofCommit := range []error{nil, fmt.Errorf("commit: %w", io.ErrUnexpectedEOF), context.Canceled, pgx.ErrTxClosed} {
		k.await(k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
			return nil, errors.Join(k.commit(ctx, job, 1), ofCommit)
		})).ID, tree.Completed)
	}
	require.NoError(t, k.worker.Stop(t.Context()))
	require.Equal(t, 4, one[int](k.fixture, `SELECT count(*) FROM coppice.dead_jobs`))
	require.Contains(t, one[string](k.fixture, `SELECT error FROM coppice.dead_jobs ORDER BY id DESC LIMIT 1`), "had fanned out")
}

func TestFanOutTxRefusesAKeyOfAnEarlierRound(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	row := func(key string) *tree.Node { return tree.New(task{}, tree.Key(key)) }
	k.onRoll(func(ctx context.Context, job *engine.Job[roll], _ *engine.Children) (any, error) {
		if job.Round > 1 {
			return nil, nil
		}
		return nil, pgx.BeginFunc(ctx, k.db.Pool, func(tx pgx.Tx) error { return engine.FanOutTx(ctx, tx, row("a"), row("b")) })
	})
	k.work(engine.WorkerConfig{})
	require.Equal(t, 3, k.await(k.insert(tree.New(roll{}).Add(row("c"))).ID, tree.Completed).Completed)
	id := k.insert(tree.New(roll{}).Add(row("a"))).ID
	dead := k.await(id, tree.Dead)
	require.Equal(t, tree.ReasonBadFanOut, dead.Reason)
	require.Equal(t, 1, dead.Completed)
	require.Contains(t, k.failures(id)[0].Error, "an earlier round used the same tree.Key")
}

type misspelledTask struct{ Number int }

func (misspelledTask) Kind() string { return "task" }

func TestAResultOfAnotherTypeIsAnError(t *testing.T) {
	t.Parallel()
	type total struct{ Total int }
	k := newFixture(t)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 1 {
			_, err := engine.Input[total](ctx, "first")
			assert.ErrorContains(t, err, "none of the fields")
		}
		return job.Args, nil
	})
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		refused := 0
		for _, err := range engine.Results[total](ctx, kids) {
			assert.ErrorContains(t, err, "none of the fields")
			refused++
		}
		for _, err := range engine.Results[task](ctx, kids) {
			assert.NoError(t, err)
		}
		return task{refused}, nil
	})
	k.work(engine.WorkerConfig{})
	id := k.insert(tree.New(roll{}).Add(tree.New(task{0}, tree.Key("first")), tree.New(task{1}, tree.After("first")))).ID
	got, err := engine.Wait[task](t.Context(), k.Client, id)
	require.NoError(t, err)
	require.Equal(t, task{2}, got)
	_, err = engine.Wait[total](t.Context(), k.Client, id)
	require.ErrorContains(t, err, "none of the fields")

	other := k.insert(tree.New(misspelledTask{1})).ID
	require.Equal(t, tree.ReasonUndecodable, k.await(other, tree.Dead).Reason)
}

func TestHandlersFinishWhileTheirTransactionsHoldTheWholePool(t *testing.T) {
	t.Parallel()
	const finalizers, poolSize = 20, 4
	k := newFixtureIn(t, environment{pool: func(c *pgxpool.Config) { c.MaxConns = poolSize }})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return job.Args.N, nil })
	var started sync.WaitGroup
	started.Add(finalizers)
	var holders atomic.Int32
	full := make(chan struct{})
	k.onRoll(func(ctx context.Context, job *engine.Job[roll], kids *engine.Children) (any, error) {
		started.Done()
		started.Wait()
		return nil, pgx.BeginFunc(ctx, k.Store().Pool(), func(tx pgx.Tx) error {
			if holders.Add(1) == poolSize {
				close(full)
			}
			<-full
			sum := 0
			for result, err := range engine.Results[int](ctx, kids) {
				assert.NoError(t, err)
				sum += result.Value
			}
			for _, err := range kids.DeadJobs(context.Background()) {
				assert.NoError(t, err)
			}
			assert.NoError(t, job.SetProgress(ctx, 0.5, sum))
			assert.NoError(t, job.Effect(ctx, engine.Once, "mail", func(context.Context) error { return nil }))
			_, err := job.Client().Insert(ctx, tree.New(task{}, tree.Queue("other")))
			assert.NoError(t, err)
			_, err = job.Client().Store().Job(ctx, job.ID)
			assert.NoError(t, err)
			return engine.CompleteTx(ctx, tx, sum)
		})
	})
	var ids []tree.ID
	for range finalizers {
		ids = append(ids, k.insert(tree.New(roll{}, tree.MaxAttempts(1)).Add(tree.New(task{2}), tree.New(task{3}))).ID)
	}
	k.work(engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 2 * finalizers}}})
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	for _, id := range ids {
		sum, err := engine.Wait[int](ctx, k.Client, id)
		require.NoError(t, err)
		require.Equal(t, 5, sum)
	}
}
