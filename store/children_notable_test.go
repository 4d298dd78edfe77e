package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestNotableChildrenAreOrderedByRelevance(t *testing.T) {
	t.Parallel()
	f := storetest.NewTables(t)
	child := func(id int, more storetest.Row) storetest.Row {
		all := storetest.Row{"id": id, "root_id": 1, "parent_id": 1}
		for k, v := range more {
			all[k] = v
		}
		return all
	}
	f.Exec(`INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES (7, now() + interval '1 minute', 1, 'w', 'h', '{q}', '{k}')`)
	f.Put("jobs", storetest.Row{"id": 1, "state": "waiting", "round": 1, "pending": 7, "completed": 1, "dead": 1})
	f.Put("history", child(2, nil))
	f.Put("jobs", child(3, storetest.Row{"state": "scheduled"}))
	f.Put("jobs", child(4, nil))
	f.Put("jobs", child(5, storetest.Row{"attempt": 1}))
	f.Put("jobs", child(6, storetest.Row{"state": "waiting", "round": 1, "pending": 1}))
	f.Put("jobs", storetest.Row{"id": 20, "root_id": 1, "parent_id": 6})
	f.Put("jobs", child(7, storetest.Row{"state": "running", "worker_id": storetest.ForestWorker, "attempt": 1}))
	f.Put("jobs", child(8, storetest.Row{"state": "waiting", "round": 1, "dead": 1, "stalled_at": "now"}))
	f.Put("dead_jobs", storetest.Row{"id": 21, "root_id": 1, "parent_id": 8})
	f.Put("dead_jobs", child(9, storetest.Row{"error": "no such file"}))
	f.Put("jobs", child(10, nil))
	f.Exec(`INSERT INTO {s}.job_errors (job_id, root_id, attempt, round, outcome, error) VALUES (5, 1, 1, 0, 'error', 'first try')`)

	ids := func(limit int) (ids []tree.ID) {
		children, err := f.NotableChildren(t.Context(), 1, 1, limit)
		require.NoError(t, err)
		for _, k := range children {
			ids = append(ids, k.ID)
			require.Equal(t, k.ID == 8, k.Stalled)
		}
		return ids
	}
	require.Equal(t, []tree.ID{9, 8, 7, 6, 5, 4, 10, 3, 2}, ids(0))
	require.Equal(t, []tree.ID{9, 8, 7}, ids(3))

	children, err := f.NotableChildren(t.Context(), 1, 1, 5)
	require.NoError(t, err)
	require.Equal(t, "no such file", children[0].LastError)
	require.Equal(t, "first try", children[4].LastError)

	states, err := browse.LiveStates(t.Context(), pgdb.Of(f), 1, 1, 1_000)
	require.NoError(t, err)
	require.Equal(t, map[tree.State]int64{tree.Scheduled: 1, tree.Ready: 3, tree.Running: 1, tree.Waiting: 2}, states)
}
