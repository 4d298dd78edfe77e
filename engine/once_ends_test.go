package engine_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestOnlyNotDoneCountsAfterAnInterruption(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	ends := []error{engine.NotDone(errBoom), engine.Skip("too late"), engine.Snooze(0), engine.Cancel(errBoom)}
	calls := make([]atomic.Int32, len(ends))
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if calls[job.Args.N].Add(1) > 1 {
			return "paid", nil
		}
		<-ctx.Done()
		return nil, ends[job.Args.N]
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	k.await(k.insert(payment(0, tree.Timeout(50*time.Millisecond))).ID, tree.Completed)
	for i := 1; i < len(ends); i++ {
		job := k.await(k.insert(payment(i, tree.Timeout(50*time.Millisecond))).ID, tree.Dead)
		require.Equal(t, tree.ReasonEffectInFlight, job.Reason, ends[i])
		require.Equal(t, int32(1), calls[i].Load(), ends[i])
	}
}

func TestOnceOnlyJobWhoseHandlerWasNotCalledDoesNotAsk(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	var calls atomic.Int32
	engine.MustWork(k.reg, func(context.Context, *engine.Job[task]) (int32, error) { return calls.Add(1), nil },
		engine.Guard(func(_ context.Context, job *engine.Job[task]) (string, error) {
			if job.Attempt == 2 {
				return "", errBoom
			}
			return "", nil
		}))
	refuseFirst := func(next engine.Next) engine.Next {
		return func(ctx context.Context, job *engine.JobInfo) error {
			if job.Attempt == 1 {
				return errBoom
			}
			return next(ctx, job)
		}
	}
	k.work(engine.WorkerConfig{Backoff: fast(), Middleware: []engine.Middleware{refuseFirst}})
	paid := k.await(k.insert(payment(1)).ID, tree.Completed)
	require.Equal(t, 3, paid.Attempt)
	require.JSONEq(t, "1", string(paid.Result))

	malformed := tree.New(malformedTask{"one"}, tree.Dedup("malformed"), tree.OnceFor(time.Hour))
	require.Equal(t, tree.ReasonUndecodable, k.await(k.insert(malformed).ID, tree.Dead).Reason)
}

type malformedTask struct{ N string }

func (malformedTask) Kind() string { return task{}.Kind() }

// The job that has charged the card may go on, since it has the receipt. Any other job would charge it again.
func TestACompletedEffectKeepsOtherJobsFromItsOnceOnlyWork(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	var charges atomic.Int32
	var mailIsUp atomic.Bool
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if err := job.Effect(ctx, engine.Once, "charge", func(context.Context) error { charges.Add(1); return nil }); err != nil {
			return nil, err
		}
		return nil, job.Effect(ctx, engine.Once, "mail", func(context.Context) error {
			if !mailIsUp.Load() {
				return engine.NotDone(errBoom)
			}
			return nil
		})
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	first := k.await(k.insert(payment(1, tree.MaxAttempts(3))).ID, tree.Dead)
	require.Equal(t, tree.ReasonAttemptsSpent, first.Reason)

	second := k.await(k.insert(payment(1)).ID, tree.Dead)
	require.Equal(t, tree.ReasonEffectInFlight, second.Reason)
	require.Contains(t, second.Error, fmt.Sprintf("may have happened: job %d", first.ID))

	mailIsUp.Store(true)
	_, err := k.Store().Restore(t.Context(), []tree.ID{first.ID}, store.RestoreOptions{}, engine.By{Actor: "ann"})
	require.NoError(t, err)
	require.False(t, k.await(first.ID, tree.Completed).Skipped)
	require.Equal(t, int32(1), charges.Load())
}
