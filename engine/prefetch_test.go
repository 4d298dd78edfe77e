package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func TestOnceOnlyJobsWaitInTheQueueForASlot(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	proceed := make(chan struct{})
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		select {
		case <-proceed:
		case <-ctx.Done():
		}
		return nil, nil
	})
	k.work(engine.WorkerConfig{Queues: slots(1)}).ForcePrefetch(tree.DefaultQueue)
	payment := func(n int) *tree.Node { return tree.New(task{n}, tree.DedupByArgs(), tree.OnceFor(time.Hour)) }
	_, err := k.InsertMany(t.Context(), payment(1), payment(2), tree.New(task{3}), payment(4))
	require.NoError(t, err)
	k.eventually(func() bool {
		return one[string](k, `SELECT string_agg(state, ' ' ORDER BY id) FROM coppice.jobs`) == "running ready running ready"
	}, "only the plain job is prefetched")
	close(proceed)
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.history WHERE state = 'completed' AND attempt = 1 AND NOT skipped`) == 4
	}, "every job ran once")
}
