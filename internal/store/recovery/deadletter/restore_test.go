package deadletter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestRestoreRequeuesSingleJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Priority(3)))
	k.Kill(w, tree.DefaultQueue, 1)
	got := k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	require.Equal(t, 1, got.Entries)
	require.Equal(t, 1, got.Jobs)
	require.Equal(t, []string{tree.DefaultQueue}, got.Woken)
	row := k.MustJob(ids[0])
	require.Equal(t, tree.Ready, row.State)
	require.Zero(t, row.Attempt)
	require.Equal(t, 3, row.Priority)
	require.EqualValues(t, 2, row.ClaimSeq)
	k.CompleteNext(w, tree.DefaultQueue, 1)
}

func TestRestoreRequeuesDeadSiblingsAndAncestors(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 3)
	got := k.MustRestore(deadletter.RestoreOptions{}, ids[2])
	require.Equal(t, deadletter.Restored{
		Entries: 1, Trees: 1, Jobs: 4, Waiting: 1, Roots: []tree.ID{ids[0]}, Woken: []string{tree.DefaultQueue},
	}, *got)
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Ready}, k.States(ids...))
	k.CompleteNext(w, tree.DefaultQueue, 3)
	k.CompleteNext(w, "parents", 1)
	require.Equal(t, tree.Completed, k.MustJob(ids[0]).State)
}

func TestOnlyRestoresEntryAncestorsAndDescendants(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 3)
	got := k.MustRestore(deadletter.RestoreOptions{Only: true}, ids[2])
	require.Equal(t, 2, got.Jobs)
	require.Equal(t, 2, got.Left)
	require.Equal(t, []tree.State{tree.Waiting, tree.Dead, tree.Ready, tree.Dead}, k.States(ids...))
	require.Equal(t, [4]int{1, 0, 2, 0}, storetest.Counters(k.MustJob(ids[0])))
	k.CompleteNext(w, tree.DefaultQueue, 1)
	require.Equal(t, tree.Ready, k.MustJob(ids[0]).State, "its policy lets it run")
	k.MustRestore(deadletter.RestoreOptions{Only: true}, ids[1], ids[3])
	require.Equal(t, tree.Waiting, k.MustJob(ids[0]).State)
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.CompleteNext(w, "parents", 1)
}

func TestRunningFinalizerWaitsAgainAndLosesItsClaim(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 1)
	claims := k.MustClaim(w, "parents", 1)
	require.Len(t, claims, 1)
	got := k.MustRestore(deadletter.RestoreOptions{}, ids[1])
	require.Equal(t, 1, got.Stopped)
	require.Equal(t, 1, got.Again)
	require.Equal(t, []tree.WorkerID{w}, got.Workers)
	row := k.MustJob(ids[0])
	require.Equal(t, tree.Waiting, row.State)
	require.Zero(t, row.Attempt, "the attempt is refunded")
	for _, e := range []settle.Outcome{
		storetest.Completed(&claims[0]), storetest.Dead(&claims[0]), storetest.Failed(&claims[0]),
		storetest.Outcome(&claims[0], settle.Released),
	} {
		settled, err := k.Settle(t.Context(), w, []settle.Outcome{e})
		require.NoError(t, err)
		require.Len(t, settled.Lost, 1, "its claim is invalid")
	}
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)
}

func TestOrphanIsRefusedUnlessAncestorsAreReopened(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("top")).Add(
		tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(
			tree.New(storetest.Task{}, tree.Priority(-1)), tree.New(storetest.Task{}))))
	k.Kill(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)
	k.CompleteNext(w, "top", 1)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{ids[2]}, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []deadletter.Refusal{{ID: ids[2], Because: deadletter.RefusedOrphan, Ancestor: ids[1]}}, got.Refused)
	require.Zero(t, got.Jobs)

	again := k.MustRestore(deadletter.RestoreOptions{Reopen: true}, ids[2])
	require.Equal(t, 2, again.Reopened)
	require.Equal(t, []tree.State{tree.Waiting, tree.Waiting, tree.Ready, tree.Completed}, k.States(ids...))
	k.CompleteNext(w, tree.DefaultQueue, 1)
	claims := k.MustClaim(w, "parents", 1)
	require.Len(t, claims, 1)
	results, err := k.Results(t.Context(), ids[1], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, results, 2)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	k.CompleteNext(w, "top", 1)
}

func TestDetachRestoresOrphanAsRoot(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("top"), tree.OnDead(tree.Proceed)).Add(
		tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(
			tree.New(storetest.Task{}, tree.Priority(-1)), tree.New(storetest.Task{}))))
	k.Kill(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.Kill(w, "parents", 1)
	k.CompleteNext(w, "top", 1)
	got := k.MustRestore(deadletter.RestoreOptions{Detach: true}, ids[2])
	require.Equal(t, 1, got.Detached)
	require.Equal(t, 2, got.Jobs)
	row := k.MustJob(ids[1])
	require.Equal(t, ids[1], row.RootID)
	require.Zero(t, row.ParentID)
	require.Equal(t, ids[1], k.MustJob(ids[3]).RootID, "history too")
	for root, detail := range map[tree.ID]string{ids[0]: `{"to" : ` + ids[1].String() + `}`, ids[1]: `{"from" : ` + ids[0].String() + `}`} {
		require.Equal(t, detail, k.QueryText(`SELECT detail::text FROM coppice.audit WHERE root_id = $1 AND action = 'detach'`,
			int64(root)))
	}
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)
}

func TestDelayAndSpreadScheduleRunnableJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 4)
	k.MustRestore(deadletter.RestoreOptions{Delay: time.Hour, Spread: 5 * time.Hour, Priority: new(7)}, ids[0])
	require.Equal(t, []tree.State{tree.Waiting, tree.Scheduled, tree.Scheduled, tree.Scheduled, tree.Scheduled}, k.States(ids...))
	require.Equal(t, 7, k.MustJob(ids[0]).Priority)
	require.InDelta(t, 2*time.Hour, k.MustJob(ids[1]).DueIn, float64(time.Minute))
	require.InDelta(t, 5*time.Hour, k.MustJob(ids[4]).DueIn, float64(time.Minute))
	k.Exec(`UPDATE coppice.jobs SET run_at = now()`)
	k.CompleteNext(w, tree.DefaultQueue, 4)
	k.CompleteNext(w, "parents", 1)
}

func TestRestoreLeavesCompletedJobsUntouched(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, o := range []deadletter.RestoreOptions{{}, {Only: true, Priority: new(7)}, {Reopen: true}} {
		ids := k.MustInsert(storetest.ParentOf(1, "top", tree.OnDead(tree.Proceed)).Add(
			storetest.ParentOf(0, "good").Add(tree.New(storetest.Task{}, tree.Queue("good")))))
		k.FinishAll(w, "good")
		k.Kill(w, tree.DefaultQueue, 1)
		if o.Reopen {
			k.CompleteNext(w, "top", 1)
		} else {
			k.Kill(w, "top", 1)
		}
		const rows = `SELECT string_agg(format('%s %s %s', xmin, ctid, h), ', ' ORDER BY id) FROM coppice.history h WHERE queue = 'good'`
		before := k.QueryText(rows)
		k.MustRestore(o, ids[1])
		require.Empty(t, k.MustClaim(w, "good", 1))
		k.FinishAll(w, tree.DefaultQueue, "top")
		k.RequireState(tree.Completed, ids...)
		require.Equal(t, before, k.QueryText(rows), "every column, and the version of each row")
	}
}

func TestFinalizerThatKillsWorkersIsRestoredWithSameResults(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.ParentOf(3, "top", tree.MaxAttempts(3)))
	w := k.Worker()
	k.CompleteNext(w, tree.DefaultQueue, 3)
	before, err := k.Results(t.Context(), ids[0], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, before, 3)
	for range 3 {
		crashing := k.Worker()
		require.Len(t, k.MustClaim(crashing, "top", 1), 1)
		k.ExpireLease(crashing)
		k.MustRescue(10)
	}
	row := k.MustJob(ids[0])
	require.Equal(t, tree.ReasonLost, row.Reason)
	require.Contains(t, row.Error, "its lease ran out while it held the job")
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{}, ids[0]).Jobs)
	after, err := k.Results(t.Context(), ids[0], 0, 0, 10)
	require.NoError(t, err)
	require.Equal(t, before, after)
	k.CompleteNext(w, "top", 1)
}
