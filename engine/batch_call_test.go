package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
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
