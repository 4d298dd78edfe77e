package queues_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
)

func TestForgetQueueKeepsQueuesInUse(t *testing.T) {
	t.Parallel()
	f := storetest.NewTables(t)
	for _, q := range []string{"empty", "live", "dead", "paused"} {
		f.Exec(`INSERT INTO {s}.queues (name) VALUES ('` + q + `')`)
	}
	f.Put("jobs", storetest.Row{"id": 1, "queue": "live"})
	f.Put("dead_jobs", storetest.Row{"id": 2, "queue": "dead"})
	f.Exec(`UPDATE {s}.queues SET paused_at = now() WHERE name = 'paused'`)
	for _, q := range []string{"empty", "live", "dead", "paused", "unknown"} {
		require.NoError(t, queues.Remove(t.Context(), pgdb.Of(f), q))
	}
	queues, err := f.Queues(t.Context(), store.QueueFilter{})
	require.NoError(t, err)
	names := []string{}
	for _, q := range queues {
		names = append(names, q.Name)
	}
	require.Equal(t, []string{"dead", "live", "paused"}, names)
}
