package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// payment returns a once-only job for an order.
func payment(order int, options ...tree.Option) *tree.Node {
	return tree.New(task{order}, append(options, tree.Dedup(fmt.Sprint("order:", order)), tree.OnceFor(time.Hour))...)
}

func (k *fixture) rerun(id tree.ID) tree.ID {
	k.t.Helper()
	rerun, err := k.Store().RerunTree(k.t.Context(), id, store.RerunOptions{}, engine.By{Actor: "ann"})
	require.NoError(k.t, err)
	return rerun.Tree
}

func TestOnceOnlyJobThatMayHaveHappenedIsNotRepeated(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	ways := []struct {
		text    string
		handler func(ctx context.Context) (any, error)
	}{
		{"may have happened: boom", func(context.Context) (any, error) { return nil, errBoom }},
		{"boom", func(context.Context) (any, error) { return nil, engine.Fatal(errBoom) }},
		{"boom", func(context.Context) (any, error) { return nil, engine.RetryAfter(0, errBoom) }},
		{"boom", func(context.Context) (any, error) { return nil, errors.Join(engine.NotDone(io.EOF), errBoom) }},
		{"boom", func(context.Context) (any, error) { return nil, errors.Join(engine.Snooze(0), errBoom) }},
		{"panic: p", func(context.Context) (any, error) { panic("p") }},
		{"i/o timeout", func(context.Context) (any, error) { return nil, fmt.Errorf("post: %w", os.ErrDeadlineExceeded) }},
		{"cannot fan out", func(context.Context) (any, error) { return nil, engine.FanOut(tree.New(task{99})) }},
		{"may have happened", func(context.Context) (any, error) { return make(chan int), nil }},
		{"it was stopped", func(ctx context.Context) (any, error) {
			if _, err := k.Cancel(context.WithoutCancel(ctx), engine.JobFrom(ctx).ID, engine.ScopeBranch, engine.By{Actor: "ann"}); err != nil {
				return nil, err
			}
			<-ctx.Done()
			return nil, errBoom
		}},
		{`in the middle of the step "charge"`, func(ctx context.Context) (any, error) {
			return nil, engine.JobFrom(ctx).Effect(ctx, engine.Once, "charge", func(context.Context) error { return errBoom })
		}},
		{"panic: after an effect", func(ctx context.Context) (any, error) {
			if err := engine.JobFrom(ctx).Effect(ctx, engine.Once, "charge", func(context.Context) error { return nil }); err != nil {
				return nil, err
			}
			panic("after an effect")
		}},
	}
	calls := make([]atomic.Int32, len(ways))
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		calls[job.Args.N].Add(1)
		return ways[job.Args.N].handler(ctx)
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	for i, w := range ways {
		first := k.await(k.insert(payment(i)).ID, tree.Dead)
		require.Equal(t, tree.ReasonEffectInFlight, first.Reason, w.text)
		require.Contains(t, first.Error, w.text)
		require.Equal(t, tree.Fingerprint(first.Error), first.Fingerprint)

		_, err := deadletter.DeleteDead(t.Context(), pgdb.Of(k.Store()), []tree.ID{first.ID}, engine.By{Actor: "ann"})
		require.NoError(t, err)
		second := k.await(k.insert(payment(i)).ID, tree.Dead)
		require.Equal(t, tree.ReasonEffectInFlight, second.Reason, w.text)
		require.Contains(t, second.Error, fmt.Sprintf("may have happened: job %d was interrupted", first.ID))
		require.Equal(t, int32(1), calls[i].Load(), w.text)
	}
}

func TestOnceOnlyJobThatSaysNotDoneRunsAgain(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	ways := []struct {
		err   error
		state tree.State
	}{
		{engine.NotDone(engine.RetryAfter(0, errBoom)), tree.Completed},
		{fmt.Errorf("pay: %w", errors.Join(engine.NotDone(errBoom), engine.NotDone(io.EOF))), tree.Completed},
		{errors.Join(engine.NotDone(errBoom), engine.RetryAfter(0, nil)), tree.Completed},
		{engine.Snooze(0), tree.Completed},
		{engine.NotDone(context.DeadlineExceeded), tree.Completed},
		{engine.NotDone(engine.Fatal(errBoom)), tree.Dead},
		{engine.Fatal(engine.NotDone(errBoom)), tree.Dead},
		{engine.Cancel(errBoom), tree.Cancelled},
		{engine.Skip("nothing is due"), tree.Completed},
	}
	calls := make([]atomic.Int32, len(ways))
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if calls[job.Args.N].Add(1) == 1 {
			return nil, ways[job.Args.N].err
		}
		return job.ID, nil
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	for i, w := range ways {
		first := k.await(k.insert(payment(i)).ID, w.state)
		require.Empty(t, first.Effect)
		paid := first
		if first.Result == nil {
			paid = k.await(k.rerun(first.ID), tree.Completed)
		}
		require.False(t, paid.Skipped, w.err)

		again := k.await(k.rerun(paid.ID), tree.Completed)
		require.True(t, again.Skipped, w.err)
		require.Contains(t, again.Error, fmt.Sprintf("job %d has completed", paid.ID))
		require.JSONEq(t, paid.ID.String(), string(again.Result))
		require.Equal(t, int32(2), calls[i].Load(), w.err)
	}
}

func TestOnceOnlyJobIsNotReleasedByAShutdown(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	began := make(chan struct{})
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		close(began)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	w := k.work(engine.WorkerConfig{Grace: time.Millisecond})
	id := k.insert(payment(1)).ID
	receive(t, began)
	require.NoError(t, w.Stop(t.Context()))
	require.Equal(t, tree.ReasonEffectInFlight, k.await(id, tree.Dead).Reason)
}

func TestOnceOnlyJobsInTransactionsAndBatches(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"transaction", "batch"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			var calls atomic.Int32
			if form == "batch" {
				engine.MustWorkBatch(k.reg, engine.BatchConfig{Size: 10}, func(_ context.Context, jobs []*engine.Job[task]) (engine.BatchResults[int], error) {
					if calls.Add(1) == 1 {
						return nil, engine.NotDone(errBoom)
					}
					return engine.BatchResults[int]{jobs[0].ID: {Value: 7}}, nil
				})
			} else {
				k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
					return nil, pgx.BeginFunc(ctx, k.db.Pool, func(tx pgx.Tx) error {
						if err := engine.CompleteTx(ctx, tx, 7); err != nil || calls.Add(1) > 1 {
							return err
						}
						return engine.NotDone(errBoom) // which rolls back
					})
				})
			}
			k.work(engine.WorkerConfig{Backoff: fast()})
			paid := k.await(k.insert(payment(1)).ID, tree.Completed)
			require.Empty(t, paid.Effect)
			require.True(t, k.insert(payment(1)).Duplicate, "OnceFor implies DedupFor")
			again := k.await(k.rerun(paid.ID), tree.Completed)
			require.True(t, again.Skipped)
			require.JSONEq(t, "7", string(again.Result))
			require.Equal(t, int32(2), calls.Load())
		})
	}
}

func TestDependentsOfAOnceOnlyStepGetItsEarlierResult(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	var payments atomic.Int32
	inputs := make(chan int, 2)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 0 {
			return 40 + payments.Add(1), nil
		}
		receipt, err := engine.Input[int](ctx, "pay")
		inputs <- receipt
		return nil, err
	})
	k.work(engine.WorkerConfig{})
	root := k.insert(tree.NewGroup().Add(tree.New(task{0}, tree.Key("pay"), tree.Once()), tree.New(task{1}, tree.Key("mail"), tree.After("pay")))).ID
	k.await(root, tree.Completed)
	k.await(k.rerun(root), tree.Completed)
	require.Equal(t, []int{41, 41}, []int{receive(t, inputs), receive(t, inputs)})
}
