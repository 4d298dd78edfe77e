package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

func TestCallRunsABatchOfOneWithoutWaiting(t *testing.T) {
	t.Parallel()
	reg, config := engine.NewRegistry(), engine.BatchConfig{Size: 500, Wait: time.Hour}
	engine.MustWorkBatch(reg, config, func(ctx context.Context, jobs []*engine.Job[loggingJob]) (engine.BatchResults[int], error) {
		_, err := jobs[0].Client().Insert(ctx, tree.New(loggingJob{}))
		return engine.BatchResults[int]{jobs[0].ID: {Value: len(jobs)}}, err
	})
	a := enginetest.Call(t, reg, tree.New(loggingJob{}), enginetest.Input{})
	require.Equal(t, "1", string(a.Result))
	require.Len(t, a.Inserted, 1)
}
