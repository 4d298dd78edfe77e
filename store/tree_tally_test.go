package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
)

func TestTallyCountsEveryRowOfATreeAndNoOther(t *testing.T) {
	t.Parallel()
	f := storetest.NewTables(t)
	f.Put("jobs", storetest.Row{"id": 1, "state": "waiting", "round": 1})
	f.Put("jobs", storetest.Row{"id": 2, "root_id": 1, "parent_id": 1})
	f.Put("history", storetest.Row{"id": 3, "root_id": 1, "parent_id": 1, "round": 1})
	f.Put("history", storetest.Row{"id": 4, "root_id": 1, "parent_id": 3})
	f.Put("history", storetest.Row{"id": 5, "root_id": 1, "parent_id": 3, "state": "cancelled"})
	f.Put("dead_jobs", storetest.Row{"id": 6, "root_id": 1, "parent_id": 3})
	f.Put("dead_jobs", storetest.Row{"id": 7, "root_id": 1, "parent_id": 3})
	f.Put("history", storetest.Row{"id": 8, "round": 1})
	got, err := f.TreeTally(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, store.Tally{Live: 2, Completed: 2, Cancelled: 1, Dead: 2, Finalizers: 1, FirstDead: 6}, got)
	require.EqualValues(t, 7, got.Jobs())
	got, err = f.TreeTally(t.Context(), 8)
	require.NoError(t, err)
	require.Equal(t, store.Tally{Completed: 1, Finalizers: 1}, got)
	got, err = f.TreeTally(t.Context(), 9)
	require.NoError(t, err)
	require.Zero(t, got)
}
