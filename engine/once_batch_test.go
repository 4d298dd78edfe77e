package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func TestOnceOnlyJobWithoutABatchResultIsNotRepeated(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	engine.MustWorkBatch(k.reg, engine.BatchConfig{Size: 10}, func(context.Context, []*engine.Job[task]) (engine.BatchResults[int], error) {
		return engine.BatchResults[int]{}, nil
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	job := k.await(k.insert(payment(1, tree.MaxAttempts(2))).ID, tree.Dead)
	require.Equal(t, tree.ReasonEffectInFlight, job.Reason)
	require.Equal(t, 1, job.Attempt)
}
