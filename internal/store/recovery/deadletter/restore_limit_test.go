package deadletter_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestRestoreLimitRefusesUnlessAgainIsSet(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 2)
	k.ExhaustRestores(ids...)
	refused := []deadletter.Refusal{{ID: ids[0], Because: deadletter.RefusedOften}}
	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), ids[:1], deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, refused, plan.Refused)
	require.Zero(t, plan.Jobs)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[:1], deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, &deadletter.Restored{Refused: refused}, got)
	require.Contains(t, got.Refused[0].String(), "was retried 5 times or more, and died again each time")
	k.RequireState(tree.Dead, ids...)

	k.MustRestore(deadletter.RestoreOptions{Again: true}, ids[0])
	k.RequireState(tree.Ready, ids[0])
	require.Equal(t, deadletter.MaxRestores+1, k.MustJob(ids[0]).Restores)

	priority := 3
	require.NoError(t, deadletter.EditDead(t.Context(), pgdb.Of(k), ids[1], deadletter.Edit{Priority: &priority}, storetest.Actor()))
	k.MustRestore(deadletter.RestoreOptions{}, ids[1])
	require.Equal(t, 1, k.MustJob(ids[1]).Restores, "an edit resets the count")
}

// A job may be dead-lettered before every maintenance, however often it died before.
func TestManualDeadLetterDoesNotCountTowardRestoreLimit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := k.MustInsert(storetest.Tree())[0]
	deadLetterAndRestore := func() {
		t.Helper()
		_, err := k.DeadLetter(t.Context(), id, store.ScopeJob, storetest.Actor(), nil)
		require.NoError(t, err)
		k.MustRestore(deadletter.RestoreOptions{}, id)
		k.RequireState(tree.Ready, id)
	}
	for range deadletter.MaxRestores + 1 {
		deadLetterAndRestore()
	}
	require.Zero(t, k.MustJob(id).Restores)
	k.Kill(k.Worker(), tree.DefaultQueue, 1)
	k.ExhaustRestores(id)
	k.MustRestore(deadletter.RestoreOptions{Again: true}, id)
	deadLetterAndRestore()
	require.Equal(t, deadletter.MaxRestores+1, k.MustJob(id).Restores)
}

// A tree that is dead-lettered before maintenance is stopped by its own policy, and can be restored any number of times.
func TestFailFastDoesNotCountTowardRestoreLimit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Fail)).Add(storetest.Tree(), storetest.Tree()))
	for range deadletter.MaxRestores + 1 {
		_, err := k.DeadLetter(t.Context(), ids[1], store.ScopeJob, storetest.Actor(), nil)
		require.NoError(t, err)
		k.RequireState(tree.Dead, ids...)
		require.Equal(t, tree.ReasonFailFast, k.MustJob(ids[2]).Reason)
		require.Equal(t, 3, k.MustRestore(deadletter.RestoreOptions{}, ids[2]).Jobs)
	}
	require.Zero(t, k.MustJob(ids[2]).Restores)
}

// They stay until the cause is edited or deleted.
func TestFailFastJobsStayDeadWhileCauseIsAtRestoreLimit(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for name, fix := range map[string]func(culprit tree.ID){
		"edited": func(culprit tree.ID) {
			require.NoError(t, deadletter.EditDead(t.Context(), pgdb.Of(k), culprit, deadletter.Edit{Args: []byte(`{"n": 8}`)}, storetest.Actor()))
		},
		"deleted": func(culprit tree.ID) { k.MustDeleteDead(culprit) },
	} {
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Fail)).Add(
			storetest.Tree(), tree.New(storetest.Task{}, tree.Queue("slow"))))
		root, culprit, stopped := ids[0], ids[1], ids[2]
		for n := range deadletter.MaxRestores + 1 {
			if n > 0 {
				k.MustRestore(deadletter.RestoreOptions{}, root)
			}
			k.Kill(w, tree.DefaultQueue, 1)
			_, err := control.Cascade(t.Context(), pgdb.Of(k), root)
			require.NoError(t, err)
		}
		for _, only := range []bool{false, true} {
			got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids, deadletter.RestoreOptions{Only: only}, storetest.Actor())
			require.NoError(t, err)
			require.Zero(t, got.Jobs)
			require.Equal(t, []deadletter.Refusal{
				{ID: root, Because: deadletter.RefusedOften, Ancestor: culprit},
				{ID: culprit, Because: deadletter.RefusedOften},
				{ID: stopped, Because: deadletter.RefusedOften, Ancestor: culprit},
			}, got.Refused)
			require.Contains(t, got.Refused[0].String(), "in which job "+culprit.String()+" was retried 5 times or more")
		}
		fix(culprit)
		require.GreaterOrEqual(t, k.MustRestore(deadletter.RestoreOptions{}, root).Jobs, 2, name)
		k.RequireState(tree.Ready, stopped)
		_, err := k.Cancel(t.Context(), root, store.ScopeTree, storetest.Actor())
		require.NoError(t, err)
	}
}

// A long-lived job that snoozes or fans out survives any number of outages.
func TestProgressResetsRestoreCount(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 2)
	k.ExhaustRestores(ids...)
	k.MustRestore(deadletter.RestoreOptions{Again: true}, ids...)
	claims := k.MustClaim(w, tree.DefaultQueue, 2)
	k.MustSettle(w, storetest.Outcome(&claims[0], settle.Snoozed))
	_, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, claims[1].Fence, storetest.FanOutOf(t, tree.New(storetest.Task{}, tree.Queue("slow"))))
	require.NoError(t, err)
	k.CompleteNext(w, "slow", 1)
	k.Kill(w, tree.DefaultQueue, 2)
	require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{}, ids...).Jobs)

	k.Kill(w, tree.DefaultQueue, 2)
	k.MustRestore(deadletter.RestoreOptions{}, ids...)
	claims = k.MustClaim(w, tree.DefaultQueue, 2)
	deferred := storetest.Outcome(&claims[0], settle.Snoozed)
	deferred.Circuit = "smtp"
	k.MustSettle(w, deferred)
	require.Equal(t, 2, k.MustJob(claims[0].ID).Restores, "its handler did not run")
}

func TestJobsAtRestoreLimitAreFoundByIndex(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Fail)).Add(storetest.Tree()))
	_, err := k.DeadLetter(t.Context(), ids[1], store.ScopeJob, storetest.Actor(), nil)
	require.NoError(t, err)
	s, r := k.WithRecorder()
	_, err = deadletter.Restore(t.Context(), pgdb.Of(s), ids[:1], deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	found := false
	for _, st := range r.Sent {
		if strings.Contains(st.SQL, "d.restores >=") {
			k.ExplainFixed(st, "force_generic_plan").Walk(func(n *storetest.Node) { found = found || n.Index == "dead_jobs_often" })
		}
	}
	require.True(t, found)
}

func TestEditAndRestoreOverridesRestoreLimit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 1)
	k.ExhaustRestores(ids...)
	got, err := deadletter.EditAndRestore(t.Context(), pgdb.Of(k), ids[0], deadletter.Edit{Args: []byte(`{"n": 8}`)}, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, got.Jobs)
	require.Zero(t, k.MustJob(ids[0]).Restores)
}

// Another dead letter of the tree restores it, unless Only is set.
func TestJobAtRestoreLimitIsRestoredWithItsTree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("slow"))))
	k.Kill(w, tree.DefaultQueue, 1)
	k.ExhaustRestores(ids[1])
	k.Kill(w, "slow", 1)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[1:], deadletter.RestoreOptions{Only: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []deadletter.Refusal{{ID: ids[1], Because: deadletter.RefusedOften}}, got.Refused)
	require.Equal(t, 1, got.Jobs)
	k.Kill(w, "slow", 1)
	require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{}, ids[1:]...).Jobs)
}

// An orphan stays dead forever, and would otherwise restore its tree on every retry.
func TestRefusedEntryDoesNotRestoreJobAtRestoreLimit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("root")).Add(
		tree.New(storetest.Task{}, tree.Queue("middle"), tree.OnDead(tree.Proceed)).Add(
			tree.New(storetest.Task{}, tree.Queue("slow"))), tree.New(storetest.Task{})))
	orphan, exhausted := ids[2], ids[3]
	k.Kill(w, tree.DefaultQueue, 1)
	k.ExhaustRestores(exhausted)
	k.Kill(w, "slow", 1)
	k.CompleteNext(w, "middle", 1)
	want := []deadletter.Refusal{{ID: orphan, Because: deadletter.RefusedOrphan, Ancestor: ids[1]}, {ID: exhausted, Because: deadletter.RefusedOften}}
	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), []tree.ID{orphan, exhausted}, deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, want, plan.Refused)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{orphan, exhausted}, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, want, got.Refused)
	require.Zero(t, got.Jobs)
	got, err = deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{orphan, exhausted}, deadletter.RestoreOptions{Detach: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, want[1:], got.Refused)
	require.Equal(t, [2]int{1, 1}, [2]int{got.Jobs, got.Detached})
}

func TestBulkRetrySkipsJobsAtRestoreLimit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	// The first tree takes a step of its own, so the last entry is read in two steps.
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, round, dead, failed_at)
		SELECT i, 1, CASE WHEN i > 1 THEN 1 END, 'dead', 'task', 'q', 'fatal', '1', (i = 1)::int, CASE WHEN i = 1 THEN 5001 ELSE 0 END,
		now() - interval '1 day'
		FROM generate_series(1, 5002) i`)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, restores, failed_at)
		SELECT 9000 + i, 9000 + i, 'dead', 'task', 'q', 'fatal', '1', CASE WHEN i = 2 THEN 0 ELSE $1::integer END,
		now() - interval '1 hour' + i * interval '1 minute'
		FROM generate_series(1, 3) i`, deadletter.MaxRestores)
	spec := bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{RootsOnly: true}}
	got := k.MustStepBulk(k.MustStartBulk(spec).ID)
	require.Equal(t, 2, got.Taken)
	require.EqualValues(t, 1, got.Refused)
	got = k.RunBulk(got.ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.Equal(t, map[deadletter.RefusedBecause]int64{deadletter.RefusedOften: 2}, got.RefusedBy)
	require.EqualValues(t, 5_003, got.Jobs)

	spec.Options.Again = true
	require.EqualValues(t, 2, k.RunBulk(k.MustStartBulk(spec).ID).Jobs)
}

// The sibling is marked as kept while the retry waits.
func TestJobAtRestoreLimitStaysDeadWhenSiblingStopsMatching(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("slow"))))
	k.Kill(w, tree.DefaultQueue, 1)
	k.ExhaustRestores(ids[1])
	k.Kill(w, "slow", 1)
	s := k.WithHooks(storetest.Hook{
		Before: "l.hold_below", Do: func() { k.Exec(`UPDATE coppice.dead_jobs SET kept = true WHERE id = $1`, int64(ids[2])) },
	})
	got, err := deadletter.RestoreMatching(t.Context(), pgdb.Of(s), deadletter.DeadFilter{Kept: new(false)}, ids[1:], deadletter.RestoreOptions{},
		storetest.Actor(), &deadletter.Skipped{})
	require.NoError(t, err)
	require.Zero(t, got.Jobs)
	require.Equal(t, []deadletter.Refusal{{ID: ids[1], Because: deadletter.RefusedOften}}, got.Refused)
	k.RequireState(tree.Dead, ids[1:]...)
}
