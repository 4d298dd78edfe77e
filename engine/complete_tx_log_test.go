package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
)

func TestCompleteTxRecordsThatItsAttemptHasALog(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t, engine.WorkerConfig{})
	require.NoError(t, k.worker.Stop(t.Context()))
	_, err := k.Store().KeepLogs(t.Context(), "default", store.LogsAll, store.By{Actor: "test"})
	require.NoError(t, err)
	worker := k.work(engine.WorkerConfig{})
	for _, handler := range []txHandler{
		k.completing(1),
		func(ctx context.Context, job *engine.JobInfo) (any, error) {
			job.Logger().Debug("before")
			return nil, k.commit(ctx, job, 1)
		},
		func(ctx context.Context, job *engine.JobInfo) (any, error) {
			defer job.Logger().Debug("after")
			return nil, k.commit(ctx, job, 1)
		},
	} {
		k.requireOnce(t, k.insert(k.node(handler)).ID, 1, 1)
	}
	require.NoError(t, worker.Stop(t.Context()))
	require.Equal(t, 2, one[int](k.fixture, `SELECT count(*) FROM coppice.expected_logs`))
}
