package engine_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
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

func TestMiddlewareCannotRepeatOnceOnlyWork(t *testing.T) {
	t.Parallel()
	type handler = func(context.Context) error
	snoozes := func(ctx context.Context, next handler) error { _ = next(ctx); return engine.Snooze(0) }
	callsTwice := func(ctx context.Context, next handler) error { _ = next(ctx); return next(ctx) }
	marks := func(ctx context.Context, next handler) error { return engine.NotDone(next(ctx)) }
	interrupts := func(ctx context.Context, next handler) error {
		ctx, cancel := context.WithCancel(ctx)
		cancel()
		return next(ctx)
	}
	cases := []struct {
		name       string
		first      error // of the handler, which succeeds when it is called again
		middleware func(context.Context, handler) error
		state      tree.State
		calls      int32
	}{
		{"snooze after an error", errBoom, snoozes, tree.Dead, 1},
		{"snooze after a result", nil, snoozes, tree.Dead, 1},
		{"snooze after NotDone", engine.NotDone(errBoom), snoozes, tree.Completed, 2},
		{"second call after an error", errBoom, callsTwice, tree.Dead, 1},
		{"second call after a result", nil, callsTwice, tree.Completed, 1},
		{"second call after NotDone", engine.NotDone(errBoom), callsTwice, tree.Completed, 2},
		{"NotDone around an error", errBoom, marks, tree.Completed, 2},
		{"NotDone after a result", nil, marks, tree.Dead, 1},
		{"snooze after the middleware's timeout", engine.Snooze(0), interrupts, tree.Dead, 1},
	}
	k := newFixture(t)
	calls := make([]atomic.Int32, len(cases))
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if calls[job.Args.N].Add(1) == 1 {
			return "paid", cases[job.Args.N].first
		}
		return "paid", nil
	})
	untilCalled := func(next engine.Next) engine.Next {
		return func(ctx context.Context, job *engine.JobInfo) error {
			if calls[job.Priority].Load() > 0 {
				return next(ctx, job)
			}
			return cases[job.Priority].middleware(ctx, func(ctx context.Context) error { return next(ctx, job) })
		}
	}
	k.work(engine.WorkerConfig{Backoff: fast(), Middleware: []engine.Middleware{untilCalled}})
	for i, c := range cases {
		job := k.await(k.insert(payment(i, tree.Priority(i))).ID, c.state)
		require.Equal(t, c.calls, calls[i].Load(), c.name)
		require.Equal(t, c.state == tree.Dead, job.Reason == tree.ReasonEffectInFlight, c.name)
	}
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
	_, err := deadletter.Restore(t.Context(), pgdb.Of(k.Store()), []tree.ID{first.ID}, deadletter.RestoreOptions{}, engine.By{Actor: "ann"})
	require.NoError(t, err)
	require.False(t, k.await(first.ID, tree.Completed).Skipped)
	require.Equal(t, int32(1), charges.Load())
}
