package engine_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestWorkersOfAClientShareItsMaxRunning(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const limit, jobs = 3, 120
	k := newFixture(t)
	_, err := k.Store().SetQueueFair(t.Context(), "q0", true, me())
	require.NoError(t, err)
	var running, ran atomic.Int32
	filled, fill := context.WithCancel(t.Context())
	defer fill()
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		defer running.Add(-1)
		assert.LessOrEqual(t, running.Add(1), int32(limit))
		if ran.Add(1) == limit {
			fill()
		}
		<-filled.Done()
		return nil, k.Store().Pool().Ping(ctx)
	})
	queues := map[string]engine.QueueConfig{"empty": {}}
	for i := range jobs {
		queue := fmt.Sprint("q", i%4)
		queues[queue] = engine.QueueConfig{}
		k.insert(tree.New(task{i}, tree.Queue(queue), tree.Limit(fmt.Sprint("tenant", i%5))))
	}
	client, err := engine.NewClient(k.Store().Pool(), engine.ClientConfig{MaxRunning: limit})
	require.NoError(t, err)
	for range 2 {
		w, err := engine.NewWorker(client, k.reg, engine.WorkerConfig{Queues: queues})
		require.NoError(t, err)
		require.NoError(t, w.Start(t.Context()))
		t.Cleanup(func() { require.NoError(t, w.Stop(context.Background())) })
	}
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs`) == 0 }, "the jobs do not finish")
	require.EqualValues(t, jobs, ran.Load())
}
