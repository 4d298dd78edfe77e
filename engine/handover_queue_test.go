package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestHandoversKeepQueueLimitAcrossWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onHandover(`NULL`)
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		var running int
		err := k.Store().Pool().QueryRow(ctx, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`).Scan(&running)
		if err != nil || running > 4 {
			t.Errorf("%d jobs are running; error: %v", running, err)
		}
		return nil, nil
	})
	_, err := k.Store().LimitQueue(t.Context(), tree.DefaultQueue, 4, store.By{Actor: "test"})
	require.NoError(t, err)
	nodes := make([]*tree.Node, 200)
	for n := range nodes {
		nodes[n] = tree.New(task{n})
	}
	_, err = k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	for _, slots := range []int{2, 3, 10} {
		k.work(withSlots(slots))
	}
	k.awaitNoJobs()
	require.Positive(t, k.handovers())
}
