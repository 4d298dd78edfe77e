package notify_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// A claim skips the rows that Await locks, and nothing else would wake its worker.
func TestAwaitWakesQueueOfReadyJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(), tree.New(storetest.Task{}, tree.Queue("other")), tree.New(storetest.Task{}, tree.Queue("late"), tree.Delay(tree.MaxDuration)))
	runs := k.MustClaim(w, "other", 1)
	awaited := make([]notify.Awaited, len(ids))
	for i, id := range ids {
		awaited[i].ID = id
	}
	got, err := notify.Await(t.Context(), pgdb.Of(k), awaited)
	require.NoError(t, err)
	require.Equal(t, []string{tree.DefaultQueue}, got.Woken, "only the ready job's queue")
	got, err = notify.Await(t.Context(), pgdb.Of(k), awaited)
	require.NoError(t, err)
	require.Empty(t, got.Woken, "already awaited")
	require.Equal(t, ids[1:2], k.MustSettle(w, storetest.Completed(&runs[0])).Ended)
}
