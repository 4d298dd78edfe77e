package bulk_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestFinishedBulksArePurgedAfterRetention(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}))
	k.Kill(w, tree.DefaultQueue, 1)
	spec := bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: "none"}}
	ended, err := bulk.Start(t.Context(), pgdb.Of(k), spec, storetest.Actor())
	require.NoError(t, err)
	_, err = bulk.Cancel(t.Context(), pgdb.Of(k), ended.ID, storetest.Actor())
	require.NoError(t, err)
	spec.Filter.Queue = tree.DefaultQueue
	open, err := bulk.Start(t.Context(), pgdb.Of(k), spec, storetest.Actor())
	require.NoError(t, err)
	for keep, want := range map[time.Duration]int{0: 0, time.Hour: 0} {
		n, err := bulk.Purge(t.Context(), pgdb.Of(k), keep)
		require.NoError(t, err)
		require.Equal(t, want, n)
	}
	k.Exec(`UPDATE coppice.bulks SET finished_at = finished_at - interval '2 hours', started_at = started_at - interval '2 hours'`)
	n, err := bulk.Purge(t.Context(), pgdb.Of(k), time.Hour)
	require.NoError(t, err)
	require.Equal(t, 1, n)
	_, err = bulk.Get(t.Context(), pgdb.Of(k), ended.ID)
	require.ErrorIs(t, err, bulk.ErrNoBulk)
	_, err = bulk.Get(t.Context(), pgdb.Of(k), open.ID)
	require.NoError(t, err, "it has not ended")
}
