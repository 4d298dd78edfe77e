package deadletter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestAKeepOutlastsARetryUntilItIsLiftedOrTheJobIsGone(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ctx, db, w := t.Context(), pgdb.Of(k), k.Worker()
	keep := func(keep bool, ids ...tree.ID) int {
		t.Helper()
		changed, err := deadletter.KeepDead(ctx, db, ids, keep, storetest.Actor())
		require.NoError(t, err)
		return changed
	}
	recordsAfterADay := func() int {
		t.Helper()
		k.Exec(`UPDATE coppice.keeps SET due_at = now()`)
		require.NoError(t, retention.PurgeCarried(ctx, db))
		return k.QueryInt(`SELECT count(*) FROM coppice.keeps`)
	}
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	ids := k.InsertDead(w, 3)
	require.Equal(t, 2, keep(true, ids[0], ids[1]))
	k.MustRestore(deadletter.RestoreOptions{}, ids...)
	require.Equal(t, 2, recordsAfterADay(), "the jobs are live")
	k.Kill(w, tree.DefaultQueue, 3)
	k.AgeDead("2 hours")

	kept, _, err := deadletter.DeadLetters(ctx, db, deadletter.DeadFilter{Kept: new(true)}, deadletter.DeadPage{})
	require.NoError(t, err)
	require.Len(t, kept, 2)
	require.True(t, kept[0].Kept)
	require.Zero(t, keep(true, ids[0]), "it is kept already")
	require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue), "only the one that was never kept")

	require.Equal(t, 1, keep(false, ids[0]))
	require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue))
	require.Equal(t, 1, recordsAfterADay())
	k.MustDeleteDead(ids[1])
	require.Zero(t, recordsAfterADay())
}
