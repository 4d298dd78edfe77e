package deadletter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The rules of a restore, one by one.

func TestRestoredFinalizerIsReadyWithStoredResults(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("top")).Add(tree.New(storetest.Task{}, tree.Queue("mid")).Add(
		storetest.Tree(), storetest.Tree()), tree.New(storetest.Task{}, tree.Queue("side"))))
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.Kill(w, "mid", 1)
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	require.Equal(t, []tree.State{tree.Dead, tree.Dead, tree.Completed, tree.Completed, tree.Dead}, k.States(ids...))
	got := k.MustRestore(deadletter.RestoreOptions{}, ids[4])
	require.Equal(t, [2]int{3, 1}, [2]int{got.Jobs, got.Waiting})
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Completed, tree.Completed, tree.Ready}, k.States(ids...))
	results, err := k.Results(t.Context(), ids[1], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, results, 2, "it uses its stored results")
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.history`), "what succeeded is not touched")
	k.CompleteNext(w, "mid", 1)
	k.CompleteNext(w, "side", 1)
	k.CompleteNext(w, "top", 1)
}

func TestDeletingNestedFinalizersLeavesNoResults(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("top")).Add(
		tree.New(storetest.Task{}, tree.Queue("mid")).Add(storetest.Tree())))
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.Kill(w, "mid", 1)
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	require.Equal(t, 2, k.MustDeleteDead(ids[0], ids[1]).Entries)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.results`))
}

func TestLiveFinalizerWaitsAgainForRestoredChildren(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.WatchReadiness()
	for _, c := range []struct {
		was            tree.State
		again, stopped int
		seq            int64
	}{
		{was: tree.Waiting},
		{was: tree.Ready, again: 1, seq: 1},
		{was: tree.Scheduled, again: 1, seq: 1},
		{was: tree.Running, again: 1, stopped: 1, seq: 2},
	} {
		options := []tree.Option{tree.Queue("parents"), tree.OnDead(tree.Proceed)}
		switch c.was {
		case tree.Waiting:
			options[1] = tree.OnDead(tree.Wait)
		case tree.Scheduled:
			options = append(options, tree.Delay(time.Hour))
		}
		ids := k.MustInsert(tree.New(storetest.Task{}, options...).Add(storetest.Tree(), storetest.Tree()))
		claims := k.MustClaim(w, tree.DefaultQueue, 2)
		k.MustSettle(w, storetest.Dead(&claims[0]), storetest.Completed(&claims[1]))
		if c.was == tree.Running {
			require.Len(t, k.MustClaim(w, "parents", 1), 1)
		}
		require.Equal(t, c.was, k.MustJob(ids[0]).State)
		got := k.MustRestore(deadletter.RestoreOptions{}, claims[0].ID)
		require.Equal(t, [3]int{1, c.again, c.stopped}, [3]int{got.Jobs, got.Again, got.Stopped}, c.was)
		row := k.MustJob(ids[0])
		require.Equal(t, tree.Waiting, row.State)
		require.Equal(t, [4]int{1, 1, 0, 0}, storetest.Counters(row))
		require.Equal(t, c.seq, row.ClaimSeq, c.was)
		require.Zero(t, row.Attempt)
		require.Nil(t, row.StalledAt)
		require.Empty(t, k.MustClaim(w, "parents", 1))
		k.Exec(`TRUNCATE readied`)
		k.CompleteNext(w, tree.DefaultQueue, 1)
		k.RequireReadiedOnce(1)
		if c.was == tree.Scheduled {
			require.Equal(t, tree.Scheduled, k.MustJob(ids[0]).State, "its due time is still to come")
			k.Exec(`UPDATE coppice.jobs SET run_at = now()`)
		}
		k.CompleteNext(w, "parents", 1)
	}
}

func TestOrphansAreRefusedWithReasons(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	proceeds := tree.OnDead(tree.Proceed)
	orphan := func(options ...tree.Option) []tree.ID {
		ids := k.MustInsert(tree.New(storetest.Task{}, append(options, tree.Queue("parents"), proceeds)...).Add(
			tree.New(storetest.Task{}, tree.Priority(-1)), storetest.Tree()))
		k.Kill(w, tree.DefaultQueue, 1)
		return ids
	}
	completes := orphan()
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)

	cancelled := orphan()
	k.MustCancel(cancelled[0], store.ScopeBranch)

	gone := orphan()
	k.CompleteNext(w, tree.DefaultQueue, 1)
	claims := k.MustClaim(w, "parents", 1)
	e := storetest.Completed(&claims[0])
	e.Keep = false
	k.MustSettle(w, e)

	deleted := orphan()
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.Kill(w, "parents", 1)
	k.MustDeleteDead(deleted[0])

	forgotten := orphan()
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)
	k.Exec(`DELETE FROM coppice.history WHERE id = $1`, int64(forgotten[2]))

	closing := orphan()
	claims = k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustCancel(closing[0], store.ScopeBranch)

	alive := k.MustInsert(storetest.Tree())[0]
	entries := []tree.ID{alive, completes[1], cancelled[1], gone[1], deleted[1], forgotten[1], closing[1], completes[2], 999_999}
	want := []deadletter.Refusal{
		{ID: alive, Because: deadletter.RefusedNotDead, State: tree.Ready},
		{ID: completes[1], Because: deadletter.RefusedOrphan, Ancestor: completes[0]},
		{ID: cancelled[1], Because: deadletter.RefusedCancelled, Ancestor: cancelled[0]},
		{ID: gone[1], Because: deadletter.RefusedGone, Ancestor: gone[0]},
		{ID: deleted[1], Because: deadletter.RefusedGone, Ancestor: deleted[0]},
		{ID: forgotten[1], Because: deadletter.RefusedOrphan, Ancestor: forgotten[0]},
		{ID: closing[1], Because: deadletter.RefusedClosing, Ancestor: closing[0]},
		{ID: completes[2], Because: deadletter.RefusedNotDead, State: tree.Completed},
		{ID: 999_999, Because: deadletter.RefusedNotDead},
	}
	for _, o := range []deadletter.RestoreOptions{{}, {Only: true}} {
		before := k.QueryInt(`SELECT count(*) FROM coppice.audit`)
		got, err := deadletter.Restore(t.Context(), pgdb.Of(k), entries, o, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, want, got.Refused)
		require.Zero(t, got.Jobs)
		require.Equal(t, before, k.QueryInt(`SELECT count(*) FROM coppice.audit`), "nothing was touched")
		plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), entries, o)
		require.NoError(t, err)
		require.Equal(t, want, plan.Refused)
	}
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{forgotten[1]}, deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []deadletter.Refusal{{ID: forgotten[1], Because: deadletter.RefusedResultsGone, Ancestor: forgotten[0]}}, got.Refused)
	for _, r := range append(want, got.Refused...) {
		require.Contains(t, r.String(), r.ID.String())
	}
	k.MustSettle(w, storetest.Outcome(&claims[0], settle.Stopped))
	_, err = control.Cascade(t.Context(), pgdb.Of(k), closing[0])
	require.NoError(t, err)

	again, err := deadletter.Restore(t.Context(), pgdb.Of(k), entries, deadletter.RestoreOptions{Detach: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, [3]int{6, 6, 6}, [3]int{again.Detached, again.Jobs, again.Entries})
	require.Len(t, again.Refused, 3)
	k.CompleteNext(w, tree.DefaultQueue, 7)
}

func TestReopenCrossesCompletedAndDeadAncestors(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	n := func(queue string, options ...tree.Option) *tree.Node {
		return tree.New(storetest.Task{}, append(options, tree.Queue(queue))...)
	}
	proceeds := tree.OnDead(tree.Proceed)
	// top †, mid ✓, low ✓, leaf †: a dead ancestor above completed ones.
	ids := k.MustInsert(n("top").Add(n("mid").Add(n("low", proceeds).Add(n("leaf"), n("good")), n("good"))))
	k.Kill(w, "leaf", 1)
	k.CompleteNext(w, "good", 2)
	k.CompleteNext(w, "low", 1)
	k.CompleteNext(w, "mid", 1)
	k.Kill(w, "top", 1)
	require.Equal(t, []tree.State{tree.Dead, tree.Completed, tree.Completed, tree.Dead, tree.Completed, tree.Completed}, k.States(ids...))
	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), []tree.ID{ids[3]}, deadletter.RestoreOptions{Reopen: true})
	require.NoError(t, err)
	require.Equal(t, [4]int{2, 2, 1, 1}, [4]int{plan.Reopened, plan.Jobs, plan.Entries, plan.Waiting})
	got := k.MustRestore(deadletter.RestoreOptions{Reopen: true}, ids[3])
	require.Equal(t, [4]int{2, 2, 1, 1}, [4]int{got.Reopened, got.Jobs, got.Entries, got.Waiting})
	require.Equal(t, []tree.State{tree.Waiting, tree.Waiting, tree.Waiting, tree.Ready, tree.Completed, tree.Completed}, k.States(ids...))
	require.JSONEq(t, `[{"id": `+ids[1].String()+`}, {"id": `+ids[2].String()+`}]`,
		k.QueryText(`SELECT json_agg(detail -> 'result' ORDER BY job_id)::text FROM coppice.audit
			WHERE action = 'reopen'`), "their former results")
	for _, queue := range []string{"leaf", "low", "mid", "top"} {
		k.CompleteNext(w, queue, 1)
	}
}

func TestReopenIgnoresDeletedAndDetachedChildren(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(
		storetest.Tree(), storetest.Tree(), storetest.Tree(), storetest.Tree()))
	k.Kill(w, tree.DefaultQueue, 4)
	k.CompleteNext(w, "parents", 1)
	require.Equal(t, 1, k.MustDeleteDead(ids[1]).Entries)
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{Detach: true}, ids[2]).Detached)
	got := k.MustRestore(deadletter.RestoreOptions{Reopen: true, Only: true}, ids[3])
	require.Equal(t, [2]int{1, 1}, [2]int{got.Reopened, got.Jobs})
	row := k.MustJob(ids[0])
	require.Equal(t, [4]int{1, 0, 1, 0}, storetest.Counters(row))
	require.Equal(t, 2, row.Removed)
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.CompleteNext(w, "parents", 1)
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{Reopen: true}, ids[4]).Reopened, "and once more")
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)
}

func TestEntriesOfOneTreeCountOnceInAnyOrder(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 1, 1}, {2, 0, 2, 1, 0}} {
		ids := k.InsertDeadTree(w, 2)
		var asked []tree.ID
		for _, i := range order {
			asked = append(asked, ids[i])
		}
		got := k.MustRestore(deadletter.RestoreOptions{}, asked...)
		require.Equal(t, [3]int{1, 1, 3}, [3]int{got.Entries, got.Trees, got.Jobs})
		require.Equal(t, int(asked[0]), k.QueryInt(`SELECT job_id FROM coppice.audit WHERE action = 'restore' AND root_id = $1`,
			int64(ids[0])))
		k.CompleteNext(w, tree.DefaultQueue, 2)
		k.CompleteNext(w, "parents", 1)
	}
}

func TestWideAndDeepTreesAreRestoredWhole(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const width = 4_000
	k := storetest.New(t)
	wide := tree.New(storetest.Task{}, tree.Queue("wide"))
	for range width {
		wide.Add(storetest.Tree())
	}
	ids := k.MustInsert(wide)
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	got := k.MustRestore(deadletter.RestoreOptions{}, ids[width])
	require.Equal(t, [2]int{width + 1, 1}, [2]int{got.Jobs, got.Waiting})
	require.Equal(t, width, k.MustJob(ids[0]).Pending)

	const depth = 1_000
	deep := tree.New(storetest.Task{}, tree.Queue("deep"))
	for range depth {
		deep = tree.New(storetest.Task{}, tree.Queue("deep")).Add(deep)
	}
	ids = k.MustInsert(deep)
	_, err = k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	got = k.MustRestore(deadletter.RestoreOptions{Only: true}, ids[depth])
	require.Equal(t, [2]int{depth + 1, depth}, [2]int{got.Jobs, got.Waiting})
}

func TestRestoreWakesManyQueuesOfOneTree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	q := tree.Queue
	ids := k.MustInsert(tree.New(storetest.Task{}, q("p")).Add(
		tree.New(storetest.Task{}, q("b")), tree.New(storetest.Task{}, q("a")), tree.New(storetest.Task{}, q("c"), tree.Group("g"))))
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b", "c"}, k.MustRestore(deadletter.RestoreOptions{}, ids[0]).Woken)
	for _, queue := range []string{"a", "b", "c", "p"} {
		k.CompleteNext(w, queue, 1)
	}
}

func TestUnsealedParentIsRestoredOpen(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Open(time.Hour)).Add(storetest.Tree()))
	k.Exec(`UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE id = $1`, int64(ids[0]))
	_, err := control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	_, err = control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	require.Equal(t, tree.ReasonNeverSealed, k.MustJob(ids[0]).Reason)
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	got, err := control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Zero(t, got.DeadLettered, "its time to seal starts over")
	k.RequireState(tree.Waiting, ids[0])
	require.Equal(t, 1, k.MustAddChildren(ids[0], storetest.Tree()).Made)
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.RequireState(tree.Waiting, ids[0])
	_, err = enqueue.Seal(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.CompleteNext(w, tree.DefaultQueue, 1)
}

func TestOneRetryRestoresTreeThatFailedFast(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	fails := tree.OnDead(tree.Fail)
	for entry := range 5 {
		ids := k.MustInsert(tree.New(storetest.Task{}, fails, tree.Queue("parents")).Add(
			tree.New(storetest.Task{}, tree.Priority(-1)), storetest.Tree(), tree.New(storetest.Task{}, fails,
				tree.Queue("parents")).Add(storetest.Tree())))
		claims := k.MustClaim(w, tree.DefaultQueue, 1)
		require.NotEmpty(t, k.MustSettle(w, storetest.Dead(&claims[0])).Closing)
		_, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
		require.NoError(t, err)
		for _, id := range ids {
			require.Equal(t, tree.Dead, k.MustJob(id).State)
		}
		require.Equal(t, 5, k.MustRestore(deadletter.RestoreOptions{}, ids[entry]).Jobs)
		k.CompleteNext(w, tree.DefaultQueue, 3)
		k.CompleteNext(w, "parents", 1)
		k.CompleteNext(w, "parents", 1)
	}
}

func TestJobsRestoredBelowHeldBranchAreHeld(t *testing.T) {
	t.Parallel()
	for _, only := range []bool{false, true} {
		k := storetest.New(t)
		w := k.Worker()
		ids := k.MustInsert(storetest.Tree(
			tree.New(storetest.Task{}, tree.Queue("held")).Add(
				tree.New(storetest.Task{}, tree.Queue("mid"), tree.OnDead(tree.Proceed)).Add(storetest.Tree())),
			tree.New(storetest.Task{}, tree.Queue("free")).Add(storetest.Tree())))
		k.Kill(w, tree.DefaultQueue, 2)
		k.Kill(w, "mid", 1)
		_, err := k.Hold(t.Context(), ids[1], store.ScopeBranch, storetest.Actor())
		require.NoError(t, err)
		got := k.MustRestore(deadletter.RestoreOptions{Only: only}, ids[3], ids[5])
		require.Equal(t, 3, got.Jobs)
		require.Equal(t, []string{tree.DefaultQueue}, got.Woken)
		require.True(t, k.MustJob(ids[2]).Held)
		require.True(t, k.MustJob(ids[3]).Held)
		require.False(t, k.MustJob(ids[5]).Held)
		k.CompleteNext(w, tree.DefaultQueue, 1)
		require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 1))
		_, err = k.Release(t.Context(), ids[1], store.ScopeBranch, storetest.Actor())
		require.NoError(t, err)
		k.CompleteNext(w, tree.DefaultQueue, 1)
	}
}

func TestOnlyCountsTwoEntriesOnOnePathOnce(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(storetest.Tree(storetest.Tree(storetest.Tree(), storetest.Tree()), storetest.Tree()),
		storetest.Tree()))
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	// 0 [1 [2 [3 4] 5] 6]
	got := k.MustRestore(deadletter.RestoreOptions{Only: true}, ids[3], ids[2], ids[6])
	require.Equal(t, [3]int{6, 1, 2}, [3]int{got.Jobs, got.Left, got.Entries})
	require.Equal(t, tree.Dead, k.MustJob(ids[5]).State)
	require.Equal(t, [4]int{2, 0, 0, 0}, storetest.Counters(k.MustJob(ids[0])))
	require.Equal(t, [4]int{1, 0, 1, 0}, storetest.Counters(k.MustJob(ids[1])))
}

func TestStoppedFinalizerFreesItsGroupAndLimit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	for _, option := range []tree.Option{tree.Group("g"), tree.Limit("l")} {
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed), option).Add(storetest.Tree()))
		k.Kill(w, tree.DefaultQueue, 1)
		require.Len(t, k.MustClaim(w, "parents", 1), 1)
		k.MustInsert(tree.New(storetest.Task{}, tree.Queue("next"), option))
		require.Empty(t, k.MustClaim(w, "next", 1), "there is no capacity, so it is parked")
		got := k.MustRestore(deadletter.RestoreOptions{}, ids[1])
		require.Equal(t, 1, got.Stopped)
		require.Contains(t, got.Woken, "parents", "a claim must unpark the next job")
		require.Empty(t, k.MustClaim(w, "parents", 1))
		k.CompleteNext(w, "next", 1)
		k.CompleteNext(w, tree.DefaultQueue, 1)
		k.CompleteNext(w, "parents", 1)
	}
}

func TestRestoredJobIsDueImmediately(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Delay(1000*time.Hour)))
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeJob, storetest.Actor(), nil)
	require.NoError(t, err)
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	k.CompleteNext(w, tree.DefaultQueue, 1)
}

func TestChildOfEarlierRoundIsRestoredToItsParent(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(storetest.Tree()))
	k.Kill(w, tree.DefaultQueue, 1)
	claims := k.MustClaim(w, "parents", 1)
	plan, err := tree.NewFanOut(storetest.Tree(), storetest.Tree())
	require.NoError(t, err)
	_, err = enqueue.FanOut(t.Context(), pgdb.Of(k), w, claims[0].Fence, plan)
	require.NoError(t, err)
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.RequireState(tree.Ready, ids[0])
	got := k.MustRestore(deadletter.RestoreOptions{}, ids[1])
	require.Equal(t, 1, got.Again)
	row := k.MustJob(ids[0])
	require.Equal(t, 2, row.Round, "the round stays")
	require.Equal(t, [4]int{1, 2, 0, 0}, storetest.Counters(row))
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)
}

func TestUnknownIDsChangeNothing(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 1)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{999_999, 999_999, ids[1], ids[1]}, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []deadletter.Refusal{{ID: 999_999, Because: deadletter.RefusedNotDead}}, got.Refused)
	require.Equal(t, 1, got.Entries)
	got, err = deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{ids[1]}, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []deadletter.Refusal{{ID: ids[1], Because: deadletter.RefusedNotDead, State: tree.Ready}}, got.Refused)
	require.Contains(t, got.Refused[0].String(), "ready")
}

func TestRestoreLeavesDeadLettersBelowTerminatingBranch(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(storetest.Tree(tree.New(storetest.Task{}, tree.Priority(-2)),
		tree.New(storetest.Task{}, tree.Priority(-1))), storetest.Tree(tree.New(storetest.Task{}, tree.Priority(-2)), storetest.Tree())))
	k.Kill(w, tree.DefaultQueue, 2)
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustCancel(ids[1], store.ScopeBranch)
	got := k.MustRestore(deadletter.RestoreOptions{}, ids[5])
	require.Equal(t, [2]int{1, 1}, [2]int{got.Jobs, got.Left})
	require.Equal(t, []tree.State{tree.Dead, tree.Ready}, k.States(ids[2], ids[5]))
	k.MustSettle(w, storetest.Outcome(&claims[0], settle.Stopped))
	_, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.RequireState(tree.Cancelled, ids[1])
}
