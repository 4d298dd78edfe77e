package engine_test

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestTheNextBatchCallMayReuseTheMemoryOfResults(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	config, buffer := whenFull(4), make([]int, 4)
	config.Calls = 1
	k.onBatch(config, func(_ context.Context, jobs taskBatch) (taskResults, error) {
		results := taskResults{}
		for i, job := range jobs {
			buffer[i], results[job.ID] = job.Args.N, engine.BatchResult[any]{Value: &buffer[i]}
		}
		return results, nil
	})
	ids := k.insertNumbered(40)
	k.work(engine.WorkerConfig{})
	for n, id := range ids {
		got, err := engine.Wait[int](t.Context(), k.Client, id)
		require.NoError(t, err)
		require.Equal(t, n, got)
	}
}

func TestTheNextBatchCallMayReuseTheArgsOfFanOuts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, wholeCall := range []bool{false, true} {
		k := newFixture(t)
		var args roll
		k.onBatch(engine.BatchConfig{Size: 1, Calls: 1}, func(_ context.Context, jobs taskBatch) (taskResults, error) {
			args.N = jobs[0].Args.N + 1
			err := engine.FanOut(tree.New(&args))
			if wholeCall {
				return nil, err
			}
			return taskResults{jobs[0].ID: {Err: err}}, nil
		})
		engine.MustFinalize(k.reg, func(context.Context, *engine.Job[task], *engine.Children) (int, error) { return 0, nil })
		var calls sync.WaitGroup
		ids := k.insertNumbered(2)
		calls.Add(len(ids))
		k.work(engine.WorkerConfig{Middleware: []engine.Middleware{func(next engine.Next) engine.Next {
			return func(ctx context.Context, job *engine.JobInfo) error {
				defer calls.Wait()
				defer calls.Done()
				return next(ctx, job)
			}
		}}})
		for n, id := range ids {
			k.await(id, tree.Waiting)
			require.Equal(t, n+1, one[int](k, `SELECT (lower(args::text)::json ->> 'n')::int FROM coppice.jobs WHERE parent_id = $1`, id))
		}
	}
}

func TestProgressOfALostJobDoesNotFailItsBatch(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	saves, errs := make(chan tree.ID), make(chan error, 1)
	calls := k.onBatch(whenFull(2), func(ctx context.Context, jobs taskBatch) (taskResults, error) {
		byID := map[tree.ID]*engine.Job[task]{jobs[0].ID: jobs[0], jobs[1].ID: jobs[1]}
		for id := range saves {
			errs <- byID[id].SetProgress(ctx, 0.5, id)
		}
		return nil, ctx.Err()
	})
	defer close(saves)
	ids := k.insertNumbered(2)
	k.work(engine.WorkerConfig{})
	receive(t, calls)
	for i, want := range []error{nil, engine.ErrClaimLost} {
		saves <- ids[i]
		require.NoError(t, receive(t, errs))
		require.EqualValues(t, ids[i], one[int](k, `SELECT checkpoint::text::int FROM coppice.jobs WHERE id = $1`, ids[i]))
		k.exec(`DELETE FROM coppice.jobs WHERE id = $1`, ids[i])
		saves <- ids[i]
		require.ErrorIs(t, receive(t, errs), want)
	}
}

type panickingBatchValue struct{}

func (panickingBatchValue) MarshalJSON() ([]byte, error) { panic("no JSON") }

func TestPanicInEncodingABatchResultFailsOnlyItsJob(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	ids := k.insertNumbered(2, tree.MaxAttempts(2))
	k.onBatch(whenFull(2), func(context.Context, taskBatch) (taskResults, error) {
		return taskResults{ids[0]: {Value: panickingBatchValue{}}, ids[1]: {}}, nil
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	k.await(ids[0], tree.Dead)
	require.Equal(t, tree.OutcomePanic, k.failures(ids[0])[0].Outcome)
	require.Equal(t, 1, k.await(ids[1], tree.Completed).Attempt)
}

func TestBatchHandlerCannotWaitForItsOwnJobsOrTheirTrees(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	errs := make(chan error, 4)
	k.onBatch(whenFull(2), func(ctx context.Context, jobs taskBatch) (taskResults, error) {
		for _, job := range jobs {
			for _, id := range []tree.ID{job.ID, job.RootID} {
				_, err := engine.Wait[int](ctx, k.Client, id)
				errs <- err
			}
		}
		return echoBatch(ctx, jobs)
	})
	for range 2 {
		k.insert(tree.New(roll{}).Add(tree.New(task{})))
	}
	k.work(engine.WorkerConfig{Grace: -1})
	for range cap(errs) {
		assert.ErrorContains(t, receive(t, errs), "cannot wait for job")
	}
}
