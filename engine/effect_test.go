package engine_test

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// TestAttemptThatEndsDuringAStepIsNotRetried ends the step in every way that would otherwise retry the job or end it
// silently.
func TestAttemptThatEndsDuringAStepIsNotRetried(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	type way struct {
		name    string
		outcome tree.Outcome
		step    func(ctx context.Context) error
	}
	fails := func(err error) func(context.Context) error { return func(context.Context) error { return err } }
	ways := []way{
		{"error", tree.OutcomeError, fails(errBoom)},
		{"fatal", tree.OutcomeError, fails(engine.Fatal(errBoom))},
		{"retry after", tree.OutcomeError, fails(engine.RetryAfter(0, errBoom))},
		{"snooze", tree.OutcomeError, fails(engine.Snooze(0))},
		{"cancel", tree.OutcomeError, fails(engine.Cancel(errBoom))},
		{"skip", tree.OutcomeError, fails(engine.Skip("nothing is due"))},
		{"joined", tree.OutcomeError, fails(errors.Join(engine.NotDone(nil), errBoom))},
		{"fan-out", tree.OutcomeError, fails(engine.FanOut(tree.New(task{99})))},
		{"panic", tree.OutcomePanic, func(context.Context) error { panic("p") }},
		{"goexit", tree.OutcomePanic, func(context.Context) error { runtime.Goexit(); return nil }},
		{"timeout", tree.OutcomeTimeout, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }},
		{"asked to stop", tree.OutcomeError, func(ctx context.Context) error {
			if _, err := k.Cancel(context.WithoutCancel(ctx), engine.JobFrom(ctx).ID, engine.ScopeBranch,
				engine.By{Actor: "ann"}); err != nil {
				return err
			}
			<-ctx.Done()
			return ctx.Err()
		}},
	}
	var runs [20]atomic.Int32
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		runs[job.Args.N].Add(1)
		// The step begins even if the timeout is over before its marker is written.
		return nil, job.Effect(context.WithoutCancel(ctx), "unknown class", "charge card",
			func(context.Context) error { return ways[job.Args.N].step(ctx) })
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	ids := make([]tree.ID, len(ways))
	for i, w := range ways {
		var options []tree.Option
		if w.outcome == tree.OutcomeTimeout {
			options = append(options, tree.Timeout(100*time.Millisecond))
		}
		ids[i] = k.insert(tree.New(task{i}, options...)).ID
	}
	for i, w := range ways {
		row := k.await(ids[i], tree.Dead)
		require.Equal(t, tree.ReasonEffectInFlight, row.Reason, w.name)
		require.Equal(t, "charge card", row.Effect, w.name)
		require.Contains(t, row.Error, `in the middle of the step "charge card"`, w.name)
		require.Equal(t, int32(1), runs[i].Load(), w.name)
		failures := k.failures(ids[i])
		require.Len(t, failures, 1, w.name)
		require.Equal(t, w.outcome, failures[0].Outcome, w.name)
	}
}

func TestSuccessfulStepIsNotRepeatedByTheNextAttempt(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	type receipt struct{ ID string }
	var charged, reads, shipments int // touched by one attempt at a time
	results := make(chan receipt, 10)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		got, err := engine.Effect(ctx, engine.Once, "charge card", func(context.Context) (receipt, error) {
			charged++
			return receipt{"ch_1"}, nil
		})
		if err != nil {
			return nil, err
		}
		results <- got
		for _, class := range []engine.EffectClass{engine.ReadOnly, engine.Idempotent} {
			if err := job.Effect(ctx, class, "read", func(context.Context) error { reads++; return nil }); err != nil {
				return nil, err
			}
		}
		return "paid", job.Effect(ctx, engine.Once, "ship", func(context.Context) error {
			if shipments++; shipments < 3 {
				return engine.NotDone(errBoom) // an ordinary failure
			}
			return nil
		})
	})
	k.work(engine.WorkerConfig{Backoff: fast(), PollInterval: 10 * time.Millisecond})
	id := k.insert(tree.New(task{})).ID
	row := k.await(id, tree.Completed)
	require.Equal(t, 3, row.Attempt)
	require.Equal(t, []int{1, 6, 3}, []int{charged, reads, shipments})
	for range 3 {
		require.Equal(t, receipt{"ch_1"}, receive(t, results))
	}
	require.JSONEq(t, `{"charge card": {"ID": "ch_1"}, "ship": null}`, string(row.Steps))
	require.Empty(t, row.Effect)
}

// TestManualRetryRepeatsTheStep covers an operator's retry, after checking that the step did not happen.
func TestManualRetryRepeatsTheStep(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	var runs int
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		return "done", job.Effect(ctx, engine.Once, "s", func(context.Context) error {
			if runs++; runs == 1 {
				return errBoom
			}
			return nil
		})
	})
	k.work(engine.WorkerConfig{PollInterval: 10 * time.Millisecond})
	id := k.insert(tree.New(task{})).ID
	k.await(id, tree.Dead)
	_, err := deadletter.Restore(t.Context(), pgdb.Of(k.Store()), []tree.ID{id}, deadletter.RestoreOptions{}, engine.By{Actor: "ann"})
	require.NoError(t, err)
	k.await(id, tree.Completed)
	require.Equal(t, 2, runs)
}

func TestShutdownDuringAStepDoesNotReleaseTheJob(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started := make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		err := job.Effect(ctx, engine.Once, "s", func(ctx context.Context) error {
			close(started)
			<-ctx.Done()
			return ctx.Err()
		})
		late := job.Effect(ctx, engine.Once, "late", func(context.Context) error { return errors.New("it began") })
		if !errors.Is(late, engine.ErrShutdown) {
			t.Errorf("a step after the end: %v", late)
		}
		return nil, err
	})
	w := k.begin(engine.WorkerConfig{Grace: -1})
	id := k.insert(tree.New(task{})).ID
	receive(t, started)
	require.NoError(t, w.Stop(t.Context()))
	row := k.await(id, tree.Dead)
	require.Equal(t, tree.ReasonEffectInFlight, row.Reason)
	require.Equal(t, "s", row.Effect)
	k.requireNoWorkersOrClaims()
}

// TestClaimAbandonedDuringAStepIsNotReleased makes the worker presume its claims lost while the database still assigns
// them to it. The next heartbeat finds the job, whose handler has ended without an outcome.
func TestClaimAbandonedDuringAStepIsNotReleased(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started := make(chan struct{}, 2)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		return nil, job.Effect(ctx, engine.Once, "s", func(ctx context.Context) error {
			started <- struct{}{}
			<-ctx.Done()
			return context.Cause(ctx)
		})
	})
	k.work(engine.WorkerConfig{Lease: time.Second})
	id := k.insert(tree.New(task{})).ID
	receive(t, started)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.workers FOR UPDATE`) // blocks heartbeats for a whole lease
	require.NoError(t, err)
	k.eventually(func() bool {
		return one[bool](k, `SELECT expires_at < now() - interval '500 milliseconds' FROM coppice.workers`)
	}, "the lease does not expire")
	require.NoError(t, tx.Rollback(t.Context()))
	row := k.await(id, tree.Dead)
	require.Equal(t, tree.ReasonEffectInFlight, row.Reason)
	require.Equal(t, tree.OutcomeLost, k.failures(id)[0].Outcome)
	require.Empty(t, started)
}

func TestConcurrentStepsAreAllRecorded(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	both, resume := make(chan struct{}, 2), make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		step := func(err error) func(context.Context) error {
			return func(context.Context) error {
				both <- struct{}{}
				<-resume
				return err
			}
		}
		other := make(chan error)
		go func() { other <- job.Effect(ctx, engine.Once, "a", step(nil)) }()
		err := job.Effect(ctx, engine.Once, "b", step(errBoom))
		return nil, errors.Join(<-other, err, job.Effect(ctx, engine.Once, "b", step(nil)))
	})
	k.work(engine.WorkerConfig{})
	id := k.insert(tree.New(task{})).ID
	receive(t, both)
	receive(t, both)
	require.Contains(t, []string{"a, b", "b, a"}, k.await(id, tree.Running).Effect)
	close(resume)
	row := k.await(id, tree.Dead)
	require.Equal(t, "b", row.Effect)
	require.JSONEq(t, `{"a": null}`, string(row.Steps))
	require.Contains(t, row.Error, "was already started")
}

func TestInvalidStepIsRejectedBeforeItRuns(t *testing.T) {
	t.Parallel()
	never := func(context.Context) (int, error) { return 0, errors.New("it began") }
	_, err := engine.Effect(t.Context(), engine.Once, "s", never)
	require.ErrorContains(t, err, "not that of a handler")
	k := newFixture(t)
	errs := make(chan error, 4)
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		_, nameless := engine.Effect(ctx, "", "", never)
		_, two := engine.Effect(ctx, "", "reserve, then charge", never)
		k.exec(`UPDATE coppice.jobs SET claim_seq = claim_seq + 1`)
		_, lost := engine.Effect(ctx, "", "s", never)
		k.exec(`UPDATE coppice.jobs SET claim_seq = claim_seq - 1`)
		errs <- nameless
		errs <- two
		errs <- lost
		errs <- context.Cause(ctx)
		return nil, nil
	})
	k.work(engine.WorkerConfig{})
	k.insert(tree.New(task{}))
	require.ErrorContains(t, receive(t, errs), "the name of a step")
	require.ErrorContains(t, receive(t, errs), `separates step names`)
	require.ErrorIs(t, receive(t, errs), engine.ErrClaimLost)
	require.ErrorIs(t, receive(t, errs), engine.ErrClaimLost)
}

// TestStepWithAnUnstorableResultIsNotRepeated ensures that the step does not run twice.
func TestStepWithAnUnstorableResultIsNotRepeated(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		return engine.Effect(ctx, engine.Once, "s", func(context.Context) (string, error) { return "a\x00b", nil })
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	row := k.await(k.insert(tree.New(task{})).ID, tree.Dead)
	require.Equal(t, tree.ReasonEffectInFlight, row.Reason)
	require.Contains(t, row.Error, "was done, but its result cannot be kept")
}
