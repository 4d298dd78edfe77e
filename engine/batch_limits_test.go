package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestJobsThatWaitForABatchCallObeyALoweredLimit(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	lowered, lower := context.WithCancel(t.Context())
	defer lower()
	guard, joining := guardContexts()
	calls := k.onBatch(engine.BatchConfig{Size: 4, Calls: 1}, func(ctx context.Context, jobs taskBatch) (taskResults, error) {
		<-lowered.Done()
		return echoBatch(ctx, jobs)
	}, guard)
	ids := k.insertNumbered(9, tree.Limit("api"))
	k.work(engine.WorkerConfig{})
	for range ids {
		receive(t, joining)
	}
	started := len(receive(t, calls))
	require.NoError(t, k.Store().SetLimit(t.Context(), "api", store.Limit{MaxRunning: 1}, store.By{Actor: "ann"}))
	lower()
	for range len(ids) - started {
		require.Len(t, receive(t, calls), 1)
	}
	for _, id := range ids {
		k.await(id, tree.Completed)
		require.Empty(t, k.failures(id))
	}
}
