package deadletter_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// planAndPurge measures restore plans and purges on n seeded dead letters.
func planAndPurge(t *testing.T, f *storetest.Tables, n int, measure func(string, int, func() (int, error)), sameError deadletter.DeadFilter) {
	t.Helper()
	const entries = deadletter.MaxDeadIDs
	for name, filter := range map[string]deadletter.DeadFilter{"all": {All: true}, "a queue": {Queue: "queue-1"}, "one fingerprint": sameError} {
		var ids []tree.ID
		measure("plan: ids of "+name, entries, func() (_ int, err error) {
			ids, _, err = deadletter.DeadIDs(t.Context(), pgdb.Of(f), filter, nil, entries)
			return len(ids), err
		})
		measure("plan: ten thousand of "+name, 0, func() (int, error) {
			got, err := deadletter.PlanRestore(t.Context(), pgdb.Of(f), ids, deadletter.RestoreOptions{})
			if err == nil && got.Jobs+len(got.Refused) < entries {
				err = fmt.Errorf("%d jobs and %d refusals of %d entries", got.Jobs, len(got.Refused), entries)
			}
			return 0, err
		})
		measure("plan: count of "+name, 0, func() (int, error) {
			got, err := deadletter.CountDead(t.Context(), pgdb.Of(f), filter)
			if err == nil && got < int64(n/20) {
				err = fmt.Errorf("only %d", got)
			}
			return 0, err
		})
		measure("plan: a delete of "+name, 0, func() (int, error) {
			got, err := deadletter.PlanDelete(t.Context(), pgdb.Of(f), filter)
			if err == nil && got.Matched < int64(n/20) {
				err = fmt.Errorf("only %d", got.Matched)
			}
			return 0, err
		})
	}
	week := 7 * 24 * time.Hour
	queues := []string{"import", "first"}
	for i := range 9 {
		queues = append(queues, fmt.Sprintf("queue-%d", i))
	}
	for _, queue := range queues {
		_, err := deadletter.SetDeadRetention(t.Context(), pgdb.Of(f), queue, &week, storetest.Actor())
		require.NoError(t, err)
	}
	purged := 0
	measure("purge: a queue", deadletter.PurgeLimit, func() (int, error) {
		got, err := deadletter.PurgeDead(t.Context(), pgdb.Of(f), "queue-3", deadletter.PurgeLimit)
		purged += got.Entries
		return got.Entries, err
	})
	measure("purge: a pass over all queues", 0, func() (int, error) {
		due, err := deadletter.PurgeableQueues(t.Context(), pgdb.Of(f))
		require.Len(t, due, len(queues))
		for _, queue := range due {
			got, failed := deadletter.PurgeDead(t.Context(), pgdb.Of(f), queue, deadletter.PurgeLimit)
			purged, err = purged+got.Entries, errors.Join(err, failed)
		}
		return 0, err
	})
	require.Equal(t, 3*deadletter.PurgeLimit+1+3*10*deadletter.PurgeLimit, purged)
	left, err := deadletter.CountDead(t.Context(), pgdb.Of(f), deadletter.DeadFilter{})
	require.NoError(t, err)
	require.EqualValues(t, n-purged, left)
}
