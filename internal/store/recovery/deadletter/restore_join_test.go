package deadletter_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestPageWithOnlyIncludesMatchingRestorableSiblings(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDeadTree(k.Worker(), 4)
	k.Exec(`UPDATE coppice.dead_jobs SET restores = $2 WHERE id = $1`, int64(ids[3]), deadletter.MaxRestores)
	got, err := deadletter.RestoreMatching(t.Context(), pgdb.Of(k), deadletter.DeadFilter{IDs: ids[1:4]}, ids[1:2], deadletter.RestoreOptions{Only: true},
		storetest.Actor(), &deadletter.Skipped{})
	require.NoError(t, err)
	require.Empty(t, got.Refused, "an entry at the restore limit is refused on its own page")
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Dead, tree.Dead}, k.States(ids...))
}

func TestReopenedFinalizerIsNotStalledByToleratedDeaths(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.ParentOf(1, "top", tree.OnDead(tree.Proceed)).Add(storetest.ParentOf(1, "mid", tree.Tolerate(1))))
	k.Kill(w, tree.DefaultQueue, 2)
	k.FinishAll(w, "mid", "top")
	require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{Only: true, Reopen: true}, ids[3]).Reopened)
	require.Zero(t, k.QueryInt(`SELECT count(stalled_at) FROM coppice.jobs`))
}

func TestNoEntryJoinsPageBelowTerminatingParent(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.ParentOf(4, "top", tree.OnDead(tree.Proceed)))
	k.Kill(w, tree.DefaultQueue, 3)
	k.MustClaim(w, tree.DefaultQueue, 1) // keeps the parent from ending
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	joined := false
	s := k.WithHooks(storetest.Hook{Before: "true AS top", Do: func() { joined = true }})
	got, err := deadletter.RestoreMatching(t.Context(), pgdb.Of(s), deadletter.DeadFilter{IDs: ids[1:4]}, ids[1:2], deadletter.RestoreOptions{Only: true},
		storetest.Actor(), &deadletter.Skipped{})
	require.NoError(t, err)
	require.Equal(t, []deadletter.Refusal{{ID: ids[1], Because: deadletter.RefusedClosing, Ancestor: ids[0]}}, got.Refused)
	require.False(t, joined)
	_, err = s.Pool().Exec(t.Context(), `SELECT true AS top`) // the fixture requires every hook to fire
	require.NoError(t, err)
}

func TestEntriesJoinPageWhenTerminatingParentEndsMeanwhile(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.ParentOf(4, "top", tree.OnDead(tree.Proceed)))
	k.Kill(w, tree.DefaultQueue, 3)
	last := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	s := k.WithHooks(storetest.Hook{Before: "in_table = 'terminating'", Do: func() {}}, storetest.Hook{Before: "", Do: func() {
		k.MustSettle(w, storetest.Completed(&last))
		_, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
		require.NoError(t, err)
		k.RequireState(tree.Dead, ids[0])
	}})
	got, err := deadletter.RestoreMatching(t.Context(), pgdb.Of(s), deadletter.DeadFilter{IDs: ids[1:4]}, ids[1:2], deadletter.RestoreOptions{Only: true},
		storetest.Actor(), &deadletter.Skipped{})
	require.NoError(t, err)
	require.Empty(t, got.Refused)
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Ready}, k.States(ids[:4]...))
}
