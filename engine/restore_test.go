package engine_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// TestRestoreStopsARunningFinalizerWhichRunsAgainAfterTheChild restores a dead child of a running finalizer, whose
// handler either ends with its context or returns only at the end of the test.
func TestRestoreStopsARunningFinalizerWhichRunsAgainAfterTheChild(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]engine.WorkerConfig{
		"notified by LISTEN":      {PollInterval: time.Hour, Lease: time.Hour},
		"read with the heartbeat": {PollInterval: 50 * time.Millisecond, Lease: time.Hour, PollOnly: true},
	} {
		for how, stubborn := range map[string]bool{"handler returns": false, "handler ignores cancellation": true} {
			for what, late := range map[string]error{"returns a result": nil, "fails": errBoom, "gives up": engine.Fatal(errBoom)} {
				t.Run(name+"/"+how+"/"+what, func(t *testing.T) {
					t.Parallel()
					k := newFixture(t)
					started, causes, resume := make(chan struct{}), make(chan error, 1), make(chan struct{})
					var repaired, childDone atomic.Bool
					var rolls, tasks atomic.Int32
					k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
						tasks.Add(1)
						if !repaired.Load() {
							return nil, engine.Fatal(errBoom)
						}
						childDone.Store(true)
						return 7, nil
					})
					k.onRoll(func(ctx context.Context, job *engine.Job[roll], kids *engine.Children) (any, error) {
						if rolls.Add(1) == 1 {
							if kids.Dead != 1 {
								t.Error("the dead child is not counted")
							}
							close(started)
							<-ctx.Done()
							causes <- context.Cause(ctx)
							if stubborn {
								<-resume
							}
							return "old", late
						}
						if !childDone.Load() || kids.Completed != 1 || kids.Dead != 0 || job.Attempt != 1 {
							t.Errorf("it ran before the child, or does not count it: %+v, attempt %d", kids, job.Attempt)
						}
						return "new", nil
					})
					w := k.begin(config)
					r := k.insert(tree.New(roll{}, tree.OnDead(tree.Proceed)).Add(tree.New(task{})))
					receive(t, started)
					repaired.Store(true)
					letters := dlq.New(k.remote().Store())
					got, err := letters.Retry(t.Context(), me(), dlq.Options{}, r.IDs[1])
					require.NoError(t, err)
					require.Equal(t, 1, got.Stopped)
					if config.PollOnly {
						w.HeartbeatSoon()
					}
					require.ErrorIs(t, receive(t, causes), engine.ErrClaimLost)
					row := k.await(r.ID, tree.Completed)
					close(resume)
					require.NoError(t, w.Stop(t.Context()))
					require.JSONEq(t, `"new"`, string(k.await(r.ID, tree.Completed).Result))
					require.Equal(t, row.FinishedAt, k.await(r.ID, tree.Completed).FinishedAt)
					require.Equal(t, int32(2), rolls.Load(), "it ran again exactly once")
					require.Equal(t, int32(2), tasks.Load())
					require.Empty(t, k.failures(r.ID), "what the old handler returned is dropped")
				})
			}
		}
	}
}

func TestDeadLetterThatDoesNotDecodeDiesAgainWithItsBytesIntact(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, errors.New("it ran") })
	r := k.insert(tree.New(task{}, tree.Queue("later")))
	const unreadable = `{"n":  "no number", "n": 1.0}`
	k.exec(`UPDATE coppice.jobs SET args = '` + unreadable + `', queue = 'default'`)
	k.work(engine.WorkerConfig{PollInterval: 20 * time.Millisecond})
	row := k.await(r.ID, tree.Dead)
	for range 2 {
		_, err := dlq.New(k.Store()).Retry(t.Context(), me(), dlq.Options{}, r.ID)
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			again, err := k.Store().Job(t.Context(), r.ID)
			return err == nil && again.State == tree.Dead && again.ClaimSeq > row.ClaimSeq
		}, testTimeout, 5*time.Millisecond)
		again := k.await(r.ID, tree.Dead)
		require.Equal(t, row.Reason, again.Reason)
		require.Zero(t, strings.Compare(unreadable, string(again.Args)), "%s", again.Args)
		row = again
	}
}

// TestDelayedRetryAndUnblockedFinalizerRunWhenDueWithoutAPoll covers a dead letter that is retried with a delay, and a
// scheduled finalizer whose dead child was deleted.
func TestDelayedRetryAndUnblockedFinalizerRunWhenDueWithoutAPoll(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	var repaired atomic.Bool
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		if !repaired.Load() {
			return nil, engine.Fatal(errBoom)
		}
		return nil, nil
	})
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	alone := k.insert(tree.New(task{}))
	later := k.insert(tree.New(roll{}, tree.Delay(time.Hour)).Add(tree.New(task{})))
	k.await(alone.ID, tree.Dead)
	k.await(later.IDs[1], tree.Dead)
	repaired.Store(true)
	letters := dlq.New(k.remote().Store())
	_, err := letters.Retry(t.Context(), me(), dlq.Options{Delay: 100 * time.Millisecond}, alone.ID)
	require.NoError(t, err)
	k.await(alone.ID, tree.Completed)
	k.exec(`UPDATE coppice.jobs SET run_at = now() + interval '200 ms'`) // workers ignore the due time of a waiting job
	_, err = letters.Delete(t.Context(), me(), later.IDs[1])
	require.NoError(t, err)
	k.await(later.ID, tree.Completed)
}

// TestFinalizerStoppedByARestoreFreesCapacityInItsQueue checks that a job blocked by the queue's limit starts without a
// poll.
func TestFinalizerStoppedByARestoreFreesCapacityInItsQueue(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	_, err := k.Store().LimitQueue(t.Context(), tree.DefaultQueue, 1, me())
	require.NoError(t, err)
	started := make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 1 {
			return nil, engine.Fatal(errBoom)
		}
		return nil, nil
	})
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], _ *engine.Children) (any, error) {
		close(started)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(roll{}, tree.OnDead(tree.Proceed)).Add(tree.New(task{1})))
	receive(t, started)
	next := k.insert(tree.New(task{2}))
	time.Sleep(100 * time.Millisecond) // the worker's empty claim gives no signal
	_, err = dlq.New(k.remote().Store()).Retry(t.Context(), me(), dlq.Options{Delay: time.Hour}, r.IDs[1])
	require.NoError(t, err)
	k.await(next.ID, tree.Completed)
}

// TestReopenedFinalizersRollUpAgainToTheRoot checks that a completed finalizer's new result replaces its old one for
// the parent, which was still waiting.
func TestReopenedFinalizersRollUpAgainToTheRoot(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	var repaired atomic.Bool
	var tasks atomic.Int32
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if tasks.Add(1); job.Args.N < 0 && !repaired.Load() {
			return nil, engine.Fatal(errBoom)
		}
		return job.Args.N, nil
	})
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		sum := 0
		for r, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return nil, err
			}
			sum += r.Value
		}
		return sum, nil
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(roll{}).Add(tree.New(roll{}, tree.OnDead(tree.Proceed)).Add(tree.New(task{-1}), tree.New(task{10})),
		tree.New(task{-2})))
	require.Equal(t, "10", string(k.await(r.IDs[1], tree.Completed).Result))
	k.await(r.IDs[4], tree.Dead)
	repaired.Store(true)
	got, err := dlq.New(k.Store()).Retry(t.Context(), me(), dlq.Options{Reopen: true}, r.IDs[2])
	require.NoError(t, err)
	require.Equal(t, [2]int{2, 1}, [2]int{got.Jobs, got.Reopened})
	require.Equal(t, "7", string(k.await(r.ID, tree.Completed).Result))
	require.Equal(t, "9", string(k.await(r.IDs[1], tree.Completed).Result))
	require.Equal(t, int32(5), tasks.Load(), "what had completed did not run again")
}

// TestFinalizerMayRetryItsOwnDeadChildren checks that it loses its claim, waits for them, and eventually ends although
// they die every time.
func TestFinalizerMayRetryItsOwnDeadChildren(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	letters := dlq.New(k.Store())
	var tasks atomic.Int32
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		tasks.Add(1)
		return nil, engine.Fatal(errBoom)
	})
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		var dead []tree.ID
		for d, err := range kids.DeadJobs(ctx) {
			if err != nil {
				return nil, err
			}
			dead = append(dead, d.ID)
		}
		got, err := letters.Retry(ctx, me(), dlq.Options{}, dead...)
		if err != nil || len(got.Refused) == 0 { // the claim is lost, so this result is discarded
			return nil, err
		}
		return got.Refused[0].Because, nil
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(roll{}, tree.OnDead(tree.Proceed)).Add(tree.New(task{})))
	require.Equal(t, `"died_often"`, string(k.await(r.ID, tree.Completed).Result))
	require.Equal(t, int32(1+deadletter.MaxRestores), tasks.Load())
}

func TestFinalizerRunsAtOnceWhenItsChildIsDeadLetteredManually(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onRoll(func(_ context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		return kids.Dead, nil
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(roll{}, tree.OnDead(tree.Proceed)).Add(tree.New(task{}, tree.Delay(time.Hour))))
	_, err := k.DeadLetter(t.Context(), r.IDs[1], engine.ScopeJob, me())
	require.NoError(t, err)
	require.Equal(t, "1", string(k.await(r.ID, tree.Completed).Result))
	_, err = engine.Wait[int](t.Context(), k.Client, r.IDs[1])
	var dead *engine.DeadError
	require.ErrorAs(t, err, &dead)
}
