package deadletter_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// In old ✓ [mid † [low ✓ [leaf †]]], both mid and leaf are orphans.
func TestNestedOrphansAreEachDetachedAsRoot(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, only := range []bool{false, true} {
		for _, order := range [][2]int{{1, 3}, {3, 1}} {
			k := storetest.New(t)
			w := k.Worker()
			n := func(queue string) *tree.Node {
				return tree.New(storetest.Task{}, tree.Queue(queue), tree.OnDead(tree.Proceed))
			}
			ids := k.MustInsert(n("old").Add(n("mid").Add(n("low").Add(n("leaf"), n("done")))))
			k.Kill(w, "leaf", 1)
			k.CompleteNext(w, "done", 1)
			k.CompleteNext(w, "low", 1)
			k.Kill(w, "mid", 1)
			k.CompleteNext(w, "old", 1)
			entries := []tree.ID{ids[order[0]], ids[order[1]]}
			o := deadletter.RestoreOptions{Detach: true, Only: only}
			plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), entries, o)
			require.NoError(t, err)
			got := k.MustRestore(o, entries...)
			require.Equal(t, [4]int{2, 2, 2, 2}, [4]int{got.Detached, got.Trees, got.Entries, got.Jobs})
			require.Equal(t, [4]int{2, 2, 2, 2}, [4]int{plan.Detached, plan.Trees, plan.Entries, plan.Jobs}, "the plan")
			for i, root := range map[int]int{1: 1, 2: 1, 3: 3, 4: 1} {
				require.Equal(t, ids[root], k.MustJob(ids[i]).RootID, "job %d", i)
			}
			k.CompleteNext(w, "leaf", 1)
			k.CompleteNext(w, "mid", 1)
		}
	}
}

// Their keys are dropped too, and a newer job may hold them.
func TestPlanCountsKeysOfReopenedAncestors(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed), tree.Dedup("night")).Add(
		tree.New(storetest.Task{}, tree.Dedup("leaf"))))
	k.Kill(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)
	newer := k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("night")))[0]
	o := deadletter.RestoreOptions{Reopen: true}
	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), ids[1:], o)
	require.NoError(t, err)
	got := k.MustRestore(o, ids[1])
	require.Equal(t, 2, got.Keys)
	require.Equal(t, 2, plan.Keys)
	require.Equal(t, []dlqtype.HeldKey{{ID: ids[0], Key: "night", By: newer}}, plan.HeldKeys)
	require.Equal(t, 1, plan.KeysHeld)
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.CompleteNext(w, "parents", 1)
}

func TestTreeWithWrongCountersDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	var roots []tree.ID
	for range 3 {
		roots = append(roots, k.InsertDeadTree(w, 2)[0])
	}
	k.Exec(`UPDATE coppice.dead_jobs SET dead = 3 WHERE id = $1`, int64(roots[1]))
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), roots, deadletter.RestoreOptions{}, storetest.Actor())
	require.ErrorContains(t, err, roots[1].String())
	require.ErrorContains(t, err, "coppice doctor")
	require.Equal(t, 2, got.Trees)
	require.Equal(t, []tree.State{tree.Waiting, tree.Dead, tree.Waiting}, k.States(roots...))
	k.Exec(`UPDATE coppice.dead_jobs SET dead = 2 WHERE id = $1`, int64(roots[1]))
}

// The restore uses the snapshot, and fails as a whole if part of the tree has moved since.
func TestRestoreUnderSnapshotIsolationFailsIfTreeChanged(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, level := range []pgx.TxIsoLevel{pgx.RepeatableRead, pgx.Serializable} {
		k := storetest.New(t)
		w := k.Worker()
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(storetest.Tree(), storetest.Tree()))
		k.Kill(w, tree.DefaultQueue, 1)
		restore := func(meanwhile func()) (*deadletter.Restored, error) {
			var got *deadletter.Restored
			err := pgx.BeginTxFunc(t.Context(), k.DB.Pool, pgx.TxOptions{IsoLevel: level}, func(tx pgx.Tx) error {
				_, err := tx.Exec(t.Context(), `SELECT FROM coppice.dead_jobs`)
				require.NoError(t, err)
				meanwhile()
				if got, err = deadletter.RestoreTx(t.Context(), pgdb.Of(k), store.PgxTx(tx), ids[1:2], deadletter.RestoreOptions{}, storetest.Actor()); err != nil {
					_, usable := tx.Exec(t.Context(), `SELECT 1`)
					require.NoError(t, usable)
				}
				return err
			})
			return got, err
		}
		_, err := restore(func() { k.Kill(w, tree.DefaultQueue, 1) })
		require.True(t, store.IsRetryable(err), "%v", err)
		require.Equal(t, []tree.State{tree.Waiting, tree.Dead, tree.Dead}, k.States(ids...))
		got, err := restore(func() {})
		require.NoError(t, err)
		require.Equal(t, 2, got.Jobs)
		k.CompleteNext(w, tree.DefaultQueue, 2)
		k.CompleteNext(w, "parents", 1)
	}
}

// They were restored with its trees, so they must complete too.
func TestCanaryWaitsForReopenedAncestors(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	var entries []tree.ID
	for range 2 {
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(storetest.Tree()))
		k.Kill(w, tree.DefaultQueue, 1)
		k.CompleteNext(w, "parents", 1)
		entries = append(entries, ids[1])
	}
	spec := storetest.RetryAll()
	spec.Options.Reopen = true
	spec.Canary = &bulk.Canary{Trees: 1}
	b := k.MustStartBulk(spec)
	k.RunBulk(b.ID)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State, "the reopened finalizer has yet to run")
	k.Kill(w, "parents", 1)
	require.Equal(t, dlq.BulkStopped, k.MustStepBulk(b.ID).State)
	k.RequireState(tree.Dead, entries[1])
}

func TestJobsReopenedBelowHeldBranchAreHeld(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, only := range []bool{false, true} {
		k := storetest.New(t)
		w := k.Worker()
		n := func(queue string) *tree.Node {
			return tree.New(storetest.Task{}, tree.Queue(queue), tree.OnDead(tree.Proceed))
		}
		ids := k.MustInsert(n("top").Add(n("mid").Add(n("low").Add(n("leaf"))), n("other")))
		k.Kill(w, "leaf", 1)
		k.CompleteNext(w, "low", 1)
		k.CompleteNext(w, "mid", 1)
		_, err := k.Hold(t.Context(), ids[0], store.ScopeTree, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{Reopen: true, Only: only}, ids[3]).Reopened)
		for _, id := range ids {
			require.True(t, k.MustJob(id).Held, "job %d", id)
		}
		require.Empty(t, k.MustClaim(w, "leaf", 1))
		_, err = k.Release(t.Context(), ids[0], store.ScopeTree, storetest.Actor())
		require.NoError(t, err)
		for _, queue := range []string{"leaf", "low", "mid", "other", "top"} {
			k.CompleteNext(w, queue, 1)
		}
	}
}

// Although it was not running, other jobs of its group were parked behind it.
func TestFinalizerThatWaitsAgainUnblocksItsGroup(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for state, options := range map[tree.State][]tree.Option{tree.Ready: nil, tree.Scheduled: {tree.Delay(time.Hour)}} {
		k := storetest.New(t)
		w := k.Worker()
		ids := k.MustInsert(tree.New(storetest.Task{},
			append(options, tree.Queue("parents"), tree.OnDead(tree.Proceed), tree.Group("g"))...).Add(storetest.Tree()))
		k.Kill(w, tree.DefaultQueue, 1)
		k.RequireState(state, ids[0])
		k.MustInsert(tree.New(storetest.Task{}, tree.Queue("next"), tree.Group("g")))
		require.Empty(t, k.MustClaim(w, "next", 1), "it is behind the finalizer, and parked")
		got := k.MustRestore(deadletter.RestoreOptions{}, ids[1])
		require.Contains(t, got.Woken, "parents", "a claim must unpark the next job")
		require.Empty(t, k.MustClaim(w, "parents", 1))
		k.CompleteNext(w, "next", 1)
		k.CompleteNext(w, tree.DefaultQueue, 1)
		k.Exec(`UPDATE coppice.jobs SET run_at = now()`)
		k.CompleteNext(w, "parents", 1)
	}
}

// The time does not grow with each restore, and excludes the time before the job was open.
func TestRestoredParentGetsItsOriginalTimeToSeal(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	old := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("old")))[0]
	k.Exec(`UPDATE coppice.jobs SET created_at = now() - interval '30 days'`)
	plan, err := tree.NewFanOut(storetest.Tree())
	require.NoError(t, err)
	plan.SealBy = time.Hour
	_, err = enqueue.FanOut(t.Context(), pgdb.Of(k), w, k.MustClaim(w, "old", 1)[0].Fence, plan)
	require.NoError(t, err)
	for _, id := range []tree.ID{old, k.MustInsert(tree.New(storetest.Task{}, tree.Open(time.Hour)))[0]} {
		for range 3 {
			k.Exec(`UPDATE coppice.jobs SET seal_by = seal_by - interval '61 minutes', created_at = created_at - interval '61 minutes',
				age_from = age_from - interval '61 minutes', started_at = started_at - interval '61 minutes' WHERE id = $1`, int64(id))
			_, err := control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
			require.NoError(t, err)
			_, err = control.Cascade(t.Context(), pgdb.Of(k), id)
			require.NoError(t, err)
			require.Equal(t, tree.ReasonNeverSealed, k.MustJob(id).Reason)
			k.MustRestore(deadletter.RestoreOptions{}, id)
			require.InDelta(t, 3600, k.QueryInt(`SELECT extract(epoch FROM seal_by - now())::integer FROM coppice.jobs
				WHERE id = $1`, int64(id)), 60)
		}
	}
}

// Counters may disagree for a moment if a job dies between the read and the locks.
func TestBulkRetriesTreeAfterTransientCounterMismatch(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDeadTree(k.Worker(), 2)
	k.Exec(`UPDATE coppice.dead_jobs SET dead = 3 WHERE id = $1`, int64(ids[0]))
	s := k.WithHooks(storetest.Hook{Before: "d.bulk_id IS DISTINCT FROM $3::bigint", Do: func() { // the entries are read again
		k.Exec(`UPDATE coppice.dead_jobs SET dead = 2 WHERE id = $1`, int64(ids[0]))
	}})
	got, err := bulk.Step(t.Context(), pgdb.Of(s), k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, IDs: ids}).ID)
	require.NoError(t, err)
	require.Zero(t, got.Failed)
	require.EqualValues(t, 3, got.Jobs)
}
