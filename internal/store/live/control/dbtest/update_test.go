package dbtest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestHoldSurvivesEveryStateChange(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(storetest.Tree(), storetest.Tree(), tree.New(storetest.Task{}, tree.Delay(time.Hour))))
	running := k.MustClaim(w, tree.DefaultQueue, 1)
	out, err := k.Hold(t.Context(), ids[1], store.ScopeTree, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 4, out.Changed)
	require.Equal(t, ids[0], out.RootID)
	again, err := k.Hold(t.Context(), ids[1], store.ScopeTree, storetest.Actor())
	require.NoError(t, err)
	require.Zero(t, again.Changed)
	stale := jobsql.Fence{ID: running[0].ID, Seq: running[0].Seq - 1}
	directives, gone, err := control.Directives(t.Context(), pgdb.Of(k), w, []jobsql.Fence{running[0].Fence, stale})
	require.NoError(t, err)
	require.Len(t, directives, 1)
	require.True(t, directives[0].Held)
	require.Empty(t, directives[0].Closing)
	require.Equal(t, []jobsql.Fence{stale}, gone)

	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	settled := k.MustSettle(w, storetest.Failed(&running[0])) // ready again, and held
	require.Empty(t, settled.Closing)
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	k.Exec(`UPDATE coppice.jobs SET run_at = now() - interval '1 second' WHERE state = 'scheduled'`)
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10), "a held job is not made ready when it comes due")

	released, err := k.Release(t.Context(), ids[2], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, released.Changed)
	require.Equal(t, []string{tree.DefaultQueue}, released.Woken)
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 1)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	for _, id := range []tree.ID{ids[1], ids[3]} {
		_, err = k.Release(t.Context(), id, store.ScopeJob, storetest.Actor())
		require.NoError(t, err)
		claims = k.MustClaim(w, tree.DefaultQueue, 10)
		require.Len(t, claims, 1)
		k.MustSettle(w, storetest.Completed(&claims[0]))
	}
	root := k.MustJob(ids[0])
	require.Equal(t, tree.Ready, root.State)
	require.True(t, root.Held, "waking a finalizer does not release its hold")
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	_, err = k.Release(t.Context(), ids[0], store.ScopeTree, storetest.Actor())
	require.NoError(t, err)
	claims = k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 1)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'hold' AND detail->>'scope' = 'tree'`))
	_, err = k.Hold(t.Context(), ids[0], store.ScopeTree, storetest.Actor())
	require.ErrorContains(t, err, fmt.Sprintf("no job of tree %d is live", ids[0]))
}

func TestFanOutUnderHeldBranchIsHeld(t *testing.T) {
	t.Parallel()
	for scope, held := range map[store.Scope]int{store.ScopeJob: 0, store.ScopeBranch: 3} {
		k := storetest.New(t)
		w := k.Worker()
		ids := k.MustInsert(storetest.Tree())
		claims := k.MustClaim(w, tree.DefaultQueue, 1)
		_, err := k.Hold(t.Context(), ids[0], scope, storetest.Actor())
		require.NoError(t, err)
		plan, err := tree.NewFanOut(storetest.Tree(), storetest.Tree(storetest.Tree()))
		require.NoError(t, err)
		_, err = enqueue.FanOut(t.Context(), pgdb.Of(k), w, claims[0].Fence, plan)
		require.NoError(t, err)
		require.Equal(t, held, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE held AND parent_id IS NOT NULL`), scope)
		_, err = k.Release(t.Context(), ids[0], store.ScopeTree, storetest.Actor())
		require.NoError(t, err)
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE held OR hold_below`))
	}
}

func TestRunNowReadiesScheduledJobsAndKeepsHolds(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	later := func() *tree.Node { return tree.New(storetest.Task{}, tree.Delay(time.Hour)) }
	ids := k.MustInsert(later().Add(later(), later().Add(later()), later()))
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	require.Empty(t, claims)
	_, err := k.Hold(t.Context(), ids[4], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	out, err := k.RunNow(t.Context(), ids[1], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, out.Changed)
	require.Equal(t, []string{tree.DefaultQueue}, out.Woken)
	claims = k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 1)
	back := storetest.Failed(&claims[0])
	back.Delay = time.Hour
	k.MustSettle(w, back)
	out, err = k.RunNow(t.Context(), ids[1], store.ScopeTree, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 5, out.Changed, "the job in backoff and the other delayed jobs")
	claims = k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 2)
	require.Equal(t, 2, claims[0].Attempt+claims[1].Attempt-1, "RunNow neither uses nor refunds an attempt")
	k.MustSettle(w, storetest.Completed(&claims[0]), storetest.Completed(&claims[1]))
	k.RequireState(tree.Ready, ids[2], ids[4])
	require.True(t, k.MustJob(ids[4]).Held)
}

func TestSetPriorityChangesJobOrTree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(), storetest.Tree(storetest.Tree(), storetest.Tree()))
	out, err := k.SetPriority(t.Context(), ids[2], store.ScopeTree, -5, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 3, out.Changed)
	out, err = k.SetPriority(t.Context(), ids[3], store.ScopeJob, -6, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, out.Changed)
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 3)
	require.Equal(t, []tree.ID{ids[3], ids[2], ids[0]}, []tree.ID{claims[0].ID, claims[1].ID, claims[2].ID})
	_, err = k.SetPriority(t.Context(), ids[0], store.ScopeJob, 40_000, storetest.Actor())
	require.ErrorContains(t, err, "priority 40000 is outside -32768 to 32767")
	require.Equal(t, "-5", k.QueryText(`SELECT detail->>'priority' FROM coppice.audit WHERE action = 'priority' ORDER BY id LIMIT 1`))
}

func TestOperationsRejectInvalidRequests(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(storetest.Tree()))
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Dead(&claims[0]))
	_, err := k.Hold(t.Context(), ids[1], store.ScopeJob, storetest.Actor())
	require.ErrorContains(t, err, "is in the dead-letter queue, not live")
	_, err = k.Hold(t.Context(), ids[0], "all", storetest.Actor())
	require.ErrorContains(t, err, `invalid scope "all": expected "job", "branch" or "tree"`)
	_, err = k.Cancel(t.Context(), ids[0], store.ScopeJob, store.By{})
	require.ErrorContains(t, err, "needs an actor")
	_, err = k.RunNow(t.Context(), 999_999, store.ScopeTree, storetest.Actor())
	require.ErrorContains(t, err, "there is no job 999999")
	// The tree of a dead job is still live.
	reach, err := k.Reach(t.Context(), ids[1], store.ScopeTree)
	require.NoError(t, err)
	require.Equal(t, store.Reach{RootID: ids[0], Jobs: 1, Waiting: 1}, reach)
	require.Equal(t, 1, k.MustCancel(ids[1], store.ScopeTree).Cancelled)
	k.RequireState(tree.Dead, ids[1])
}

func TestHoldIsAuditedWhenOnlyLaterPassChangesJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(storetest.Tree()))
	k.Exec(`UPDATE coppice.jobs SET held = true, hold_below = true WHERE id = $1`, ids[1])
	commit := k.Lock(`WITH released AS (UPDATE coppice.jobs SET held = false, hold_below = false WHERE id = $2)
		UPDATE coppice.jobs SET held = true, hold_below = true WHERE id = $1`, ids[0], ids[1])
	held := make(chan storetype.Steered)
	go func() {
		got, err := k.Hold(t.Context(), ids[0], store.ScopeTree, storetest.Actor())
		assert.NoError(t, err)
		held <- got
	}()
	k.WaitBlocked(1)
	commit()
	require.Equal(t, 1, (<-held).Changed)
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'hold'`))
}

func TestReachCountsByState(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(storetest.Tree(), storetest.Tree(storetest.Tree()),
		tree.New(storetest.Task{}, tree.Delay(time.Hour))), storetest.Tree())
	k.MustClaim(w, tree.DefaultQueue, 1)
	_, err := k.Hold(t.Context(), ids[3], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	for scope, want := range map[store.Scope]store.Reach{
		store.ScopeJob:    {RootID: ids[0], Jobs: 1, Waiting: 1},
		store.ScopeBranch: {RootID: ids[0], Jobs: 2, Waiting: 1, Ready: 1, Held: 1},
		store.ScopeTree:   {RootID: ids[0], Jobs: 5, Waiting: 2, Ready: 1, Running: 1, Scheduled: 1, Held: 1},
	} {
		got, err := k.Reach(t.Context(), ids[2], scope)
		require.NoError(t, err)
		require.Equal(t, want, got, scope)
	}
}
