package summary_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestTreesThatAPurgeResumedAreIncompleteAndAProblemForADay(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	finalize := func(n int) {
		for range n {
			k.MustSettle(w, storetest.Completed(&k.MustClaim(w, "parents", 1)[0]))
		}
	}
	k.MustInsert(storetest.ParentOf(1, "parents", tree.OnDead(tree.Proceed)))
	k.Kill(w, tree.DefaultQueue, 1)
	finalize(1) // this tree tolerates its dead child, and completes before the purge
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, parent_id, pending, dead, stalled_at, state, kind, queue, args, round)
			SELECT *, 'waiting', 'task', 'parents', '{}', 1 FROM (VALUES
				(110, 110, NULL, 0, 1, now()), (120, 120, NULL, 1, 0, NULL), (121, 120, 120, 1, 0, NULL), (122, 120, 121, 0, 1, now())) v;
		INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, reason, kind, queue, args)
			SELECT *, 'dead', 'fatal', 'task', 'default', '{}' FROM (VALUES (111, 110, 110), (123, 120, 122)) v;
		SELECT setval('coppice.job_ids', 200)`)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.AgeDead("2 hours")
	require.Equal(t, 3, k.MustPurgeDead(tree.DefaultQueue))
	live := read(t, k.Store, summary.MaxRows).Problems
	require.Contains(t, live[len(live)-1].Text, "2 trees of queue parents continued with work missing, because retention purged dead children (ids: 120, 110)")

	finalize(4)
	requireProblems(t, k, "purged_children/ parents 2 true")
	k.InsertDead(w, 10)
	k.AgeDead("2 hours")
	k.MustPurgeDead(tree.DefaultQueue)
	s := read(t, k.Store, 5)
	require.False(t, summary.AllClear(s), "later purges of plain jobs do not hide it")
	require.True(t, s.NeedsAttention())
	require.Contains(t, s.IncompleteRoots, tree.ID(120))

	k.Exec(`UPDATE coppice.audit SET at = at - interval '25 hours'`)
	requireProblems(t, k)
	listed, _, err := k.Trees(t.Context(), store.TreeFilter{Incomplete: true})
	require.NoError(t, err)
	require.Len(t, listed, 3)
}

func TestAResumedTreeIsAProblemWithoutItsHistoryUntilARerunCompletes(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	fanOut := func() {
		c := k.MustClaim(w, "parents", 1)[0]
		require.NoError(t, storetest.ErrorOf(enqueue.FanOut(t.Context(), pgdb.Of(k), w, c.Fence, k.MustFanOut(storetest.Tasks(1)...))))
	}
	k.MustInsert(storetest.ParentOf(1, "parents", tree.OnDead(tree.Proceed)))
	roots := k.MustInsert(storetest.Tasks(2, tree.Queue("parents"))...)
	fanOut()
	fanOut()
	k.Kill(w, tree.DefaultQueue, 3)
	k.CompleteNext(w, "parents", 1) // the first tree ends before the purge
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.AgeDead("2 hours")
	k.MustPurgeDead(tree.DefaultQueue)
	k.CompleteNext(w, "parents", 2)
	k.Exec(`DELETE FROM coppice.history WHERE root_id <> $1`, roots[0])
	requireProblems(t, k, "purged_children/ parents 2 true")

	require.NoError(t, storetest.ErrorOf(k.RerunTree(t.Context(), roots[0], store.RerunOptions{}, storetest.Actor())))
	k.CompleteNext(w, "parents", 1)
	requireProblems(t, k, "purged_children/ parents 1 true")
}
