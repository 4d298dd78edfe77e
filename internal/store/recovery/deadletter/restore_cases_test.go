package deadletter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestDeadLetterHasLastErrorAndAllAttempts(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.MaxAttempts(2)))[0]
	c := k.MustClaim(w, tree.DefaultQueue, 1)
	first := storetest.Failed(&c[0])
	first.Error = "the first"
	k.MustSettle(w, first)
	c = k.MustClaim(w, tree.DefaultQueue, 1)
	last := storetest.Dead(&c[0])
	last.Reason, last.Error = tree.ReasonAttemptsSpent, "the last"
	k.MustSettle(w, last)
	row := k.MustJob(id)
	require.Equal(t, 2, row.Attempt)
	require.Equal(t, "the last", row.Error)
	require.Equal(t, "the first, the last", k.QueryText(`SELECT string_agg(error, ', ' ORDER BY attempt) FROM coppice.job_errors
		WHERE job_id = $1`, int64(id)))
	k.MustRestore(deadletter.RestoreOptions{}, id)
	row = k.MustJob(id)
	require.Zero(t, row.Attempt)
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.job_errors WHERE job_id = $1`, int64(id)), "the error history is kept")
}

func TestOldestReadyAgeCountsFromRestore(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 3)
	k.Exec(`UPDATE coppice.dead_jobs SET created_at = created_at - interval '3 days', run_at = run_at - interval '3 days',
		failed_at = failed_at - interval '2 days'`)
	k.MustRestore(deadletter.RestoreOptions{}, ids...)
	queues, err := k.Queues(t.Context(), store.QueueFilter{})
	require.NoError(t, err)
	require.Len(t, queues, 1)
	require.EqualValues(t, 3, queues[0].Ready)
	require.Less(t, queues[0].OldestReady, time.Hour)
}

func TestDeleteOfDeadLetterLeavesItsKeyFree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}, tree.Dedup("k")), tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 2)
	other := k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("k")))[0]
	k.MustDeleteDead(ids[1])
	k.RequireState(tree.Ready, other)
	require.Equal(t, "k", k.MustJob(other).DedupKey)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	again := k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("k")))[0]
	require.NotEqual(t, other, again)
	k.MustRestore(deadletter.RestoreOptions{}, ids[2])
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.CompleteNext(w, "parents", 1)
}

// A child's error is not passed to its parent once the child has completed, even without a result. Nor is an earlier result
// once it has died.
func TestFinalizerSeesOnlyChildsLatestOutcome(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(
		tree.New(storetest.Task{}, tree.Key("a")), tree.New(storetest.Task{}, tree.Queue("b"))))
	k.Kill(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "b", 1)
	k.Kill(w, "parents", 1) // it ran with the child's error, and died
	k.MustRestore(deadletter.RestoreOptions{}, ids[1])
	c := k.MustClaim(w, tree.DefaultQueue, 1)
	require.Len(t, c, 1)
	k.MustSettle(w, storetest.Outcome(&c[0], settle.Completed)) // without a result
	parent := k.MustClaim(w, "parents", 1)
	require.Len(t, parent, 1)
	require.Equal(t, [4]int{0, 2, 0, 0}, storetest.Counters(k.MustJob(ids[0])), "pending, completed, dead, cancelled")
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.results WHERE child_id = $1 AND value IS NOT NULL`, int64(ids[1])))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
	k.MustSettle(w, storetest.Completed(&parent[0]))
}

// History retention waits for the tree's dead letters.
func TestDeadFinalizerKeepsResultsOfOldChildren(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.Kill(w, "parents", 1)
	day := 24 * time.Hour
	_, err := k.SetHistoryRetention(t.Context(), tree.DefaultQueue, &day, storetest.Actor())
	require.NoError(t, err)
	k.Exec(`UPDATE coppice.history SET finished_at = finished_at - interval '400 days'`)
	for range 3 {
		_, err := retention.PurgeHistory(t.Context(), pgdb.Of(k), retention.DefaultPurgePages)
		require.NoError(t, err)
	}
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.history`))
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.results WHERE parent_id = $1 AND value IS NOT NULL`, int64(ids[0])))
	k.CompleteNext(w, "parents", 1)
}

// A restored job is not a dead letter, so it cannot be purged meanwhile.
func TestRetentionRestartsWhenRestoredJobDiesAgain(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	id := k.InsertDead(w, 1)[0]
	k.AgeDead("59 minutes")
	k.MustRestore(deadletter.RestoreOptions{}, id)
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue))
	k.Kill(w, tree.DefaultQueue, 1)
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue), "its retention starts over")
	k.AgeDead("61 minutes")
	require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue))
}

// This holds before and while the job runs again, even on the same worker.
func TestOldClaimCannotSettleRestoredJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.OnLost(tree.LostDeadLetter)))[0]
	old := k.MustClaim(w, tree.DefaultQueue, 1)
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 second'`)
	_, err := lease.Rescue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Equal(t, tree.ReasonLost, k.MustJob(id).Reason)
	late := func() {
		t.Helper()
		for _, end := range []func(*claim.Claim) settle.Outcome{storetest.Completed, storetest.Dead, storetest.Failed} {
			got, err := k.Settle(t.Context(), w, []settle.Outcome{end(&old[0])})
			require.NoError(t, err)
			require.Len(t, got.Lost, 1)
		}
	}
	late()
	k.MustRestore(deadletter.RestoreOptions{}, id)
	late()
	k.Exec(`INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES ($1, now() + interval '1 hour', 1, 'w', 'h', '{default}', '{task}')
		ON CONFLICT (id) DO UPDATE SET expires_at = excluded.expires_at`, int64(w))
	again := k.MustClaim(w, tree.DefaultQueue, 1)
	require.Len(t, again, 1)
	late()
	k.MustSettle(w, storetest.Completed(&again[0]))
}

// After the restore it waits for the remaining children.
func TestHalfFinishedTreeKeepsResultsWhenDeadLettered(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}, tree.Queue("a")), tree.New(storetest.Task{}, tree.Queue("b"))))
	k.CompleteNext(w, "a", 1)
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	require.Equal(t, []tree.State{tree.Dead, tree.Completed, tree.Dead}, k.States(ids...))
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	require.Empty(t, k.MustClaim(w, "parents", 1))
	k.CompleteNext(w, "b", 1)
	results, err := k.Results(t.Context(), ids[0], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, results, 2)
	k.CompleteNext(w, "parents", 1)
}

// Its own result reaches the root once it has run.
func TestInnerFinalizerKeepsResultsWhenTreeDies(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("top")).Add(
		tree.New(storetest.Task{}, tree.Queue("middle")).Add(storetest.Tree(), storetest.Tree())))
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.RequireState(tree.Ready, ids[1])
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	k.RequireState(tree.Dead, ids[:2]...)
	require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{}, ids[0]).Jobs)
	results, err := k.Results(t.Context(), ids[1], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, results, 2)
	k.CompleteNext(w, "middle", 1)
	results, err = k.Results(t.Context(), ids[0], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, results, 1)
	k.CompleteNext(w, "top", 1)
}

// The tree has four levels in one group, and the deepest job is retried.
func TestRestoredTreeRunsFromLeavesUp(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	levels := []string{"top", "high", "low", "leaf"}
	n := func(level int) *tree.Node {
		return tree.New(storetest.Task{}, tree.Queue(levels[level]), tree.Group("g"))
	}
	ids := k.MustInsert(n(0).Add(n(1).Add(n(2).Add(n(3), n(3), n(3)))))
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	got := k.MustRestore(deadletter.RestoreOptions{}, ids[3])
	require.Equal(t, [2]int{6, 3}, [2]int{got.Jobs, got.Waiting})
	for _, level := range []int{3, 3, 3, 2, 1, 0} {
		for other := range level {
			require.Empty(t, k.MustClaim(w, levels[other], 1), "%s, before %s", levels[other], levels[level])
		}
		k.CompleteNext(w, levels[level], 1)
	}
	k.RequireState(tree.Completed, ids...)
}

// Adding it again finds it as a finished child.
func TestDeletedChildIsNotRecreatedByItsKey(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Open(time.Hour), tree.Queue("parents")))[0]
	children := []*tree.Node{tree.New(storetest.Task{}, tree.Key("a")), tree.New(storetest.Task{}, tree.Key("b"))}
	require.Equal(t, 2, k.MustAddChildren(id, children...).Made)
	k.Kill(w, tree.DefaultQueue, 2)
	gone, err := k.QueryIDs(`SELECT id FROM coppice.dead_jobs ORDER BY id`)
	require.NoError(t, err)
	k.MustDeleteDead(gone[0])
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.AgeDead("2 hours")
	require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue))
	require.Equal(t, 0, k.MustAddChildren(id, children...).Made)
	_, err = enqueue.Seal(t.Context(), pgdb.Of(k), id)
	require.NoError(t, err)
	k.CompleteNext(w, "parents", 1)
}

// They are edited or kept before the bulk reaches them.
func TestBulkSkipsEntriesThatStopMatching(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 3, tree.Tags("a"))
	b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Tags: []string{"a"}, Kept: new(false)}})
	require.NoError(t, deadletter.EditDead(t.Context(), pgdb.Of(k), ids[0], deadletter.Edit{Tags: &[]string{"b"}}, storetest.Actor()))
	_, err := deadletter.KeepDead(t.Context(), pgdb.Of(k), ids[1:2], true, storetest.Actor())
	require.NoError(t, err)
	got := k.RunBulk(b.ID)
	require.Equal(t, []int64{3, 1, 1}, []int64{got.Matched, got.Done, got.Jobs})
	require.Equal(t, []tree.State{tree.Dead, tree.Dead, tree.Ready}, k.States(ids...))
}

// Dead letters are restored to the front of their groups.
func TestPlanCountsGroupsBlockedByDelayedRestore(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	in := func(group, queue string) *tree.Node {
		return tree.New(storetest.Task{}, tree.Group(group), tree.Queue(queue))
	}
	live := k.MustInsert(in("before", "live"))[0]
	ids := k.MustInsert(in("a", "dead"), in("a", "dead"), in("b", "dead"), in("nobody", "dead"), in("before", "dead"))
	k.Exec(`UPDATE coppice.jobs SET state = 'waiting' WHERE id = $1`,
		int64(live)) // take it out of the group's order, so that the next job can die
	for range ids {
		k.Kill(w, "dead", 1)
	}
	k.Exec(`UPDATE coppice.jobs SET state = 'ready' WHERE id = $1`, int64(live))
	k.MustInsert(in("a", "live"), in("b", "live"))
	for _, c := range []struct {
		o    deadletter.RestoreOptions
		want int
	}{{deadletter.RestoreOptions{}, 0}, {deadletter.RestoreOptions{Delay: time.Hour}, 2}, {deadletter.RestoreOptions{Spread: time.Hour}, 2}} {
		plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), ids, c.o)
		require.NoError(t, err)
		require.Equal(t, c.want, plan.Groups)
	}
	k.MustRestore(deadletter.RestoreOptions{Delay: time.Hour}, ids...)
	claims := k.MustClaim(w, "live", 10)
	require.Len(t, claims, 1, "a and b wait")
	require.Equal(t, live, claims[0].ID)
}
