package deadletter_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestDeleteOfLastDeadChildResumesFinalizer(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}, tree.Key("a")), tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 2)
	require.Equal(t, deadletter.Deleted{Entries: 1}, *k.MustDeleteDead(ids[1]))
	require.Equal(t, tree.Waiting, k.MustJob(ids[0]).State, "one child is live and one is dead")
	require.Zero(t, k.MustDeleteDead(ids[1]).Entries, "it is gone")
	k.CompleteNext(w, tree.DefaultQueue, 1)
	require.Equal(t, tree.Waiting, k.MustJob(ids[0]).State, "one is dead")
	require.Equal(t, deadletter.Deleted{Entries: 1, Resumed: 1, Woken: []string{"parents"}}, *k.MustDeleteDead(ids[2]))
	row := k.MustJob(ids[0])
	require.Equal(t, tree.Ready, row.State)
	require.Equal(t, 2, row.Removed)
	require.Nil(t, row.StalledAt)
	kept, err := k.Results(t.Context(), ids[0], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, kept, 1)
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.results`), "the key of a deleted child is remembered")
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.job_errors`), "its errors are gone")
	k.CompleteNext(w, "parents", 1)
}

func TestDeleteRemovesWholeTree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 3)
	got := k.MustDeleteDead(ids[3], ids[0], ids[1], ids[0], 999_999, ids[2])
	require.Equal(t, 4, got.Entries)
	require.Equal(t, []deadletter.Refusal{{ID: 999_999, Because: deadletter.RefusedNotDead}}, got.Refused)
}

func TestDeleteDoesNotReadTheResultsOfOtherTrees(t *testing.T) {
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	w := k.Worker()
	work := func() float64 {
		ids := k.InsertDead(w, 20)
		return k.WorkOf(func(ctx context.Context, s *store.Store) error {
			return storetest.ErrorOf(deadletter.DeleteDead(ctx, pgdb.Of(s), ids, storetest.Actor()))
		}).Rows
	}
	alone := work()
	k.MustInsert(storetest.ParentOf(500, "parents"))
	k.CompleteNext(w, tree.DefaultQueue, 500)
	k.Exec(`ANALYZE coppice.results`)
	require.Less(t, work(), alone+500)
}

func TestDeletedParentLeavesOrphans(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 2)
	k.MustDeleteDead(ids[0])
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{ids[1]}, deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, deadletter.RefusedGone, got.Refused[0].Because)
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{Detach: true}, ids[1]).Jobs)
	k.CompleteNext(w, tree.DefaultQueue, 1)
}

func TestHeldFinalizerStaysHeldWhenDeadChildIsDeleted(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 1)
	_, err := k.Hold(t.Context(), ids[0], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	k.MustDeleteDead(ids[1])
	row := k.MustJob(ids[0])
	require.Equal(t, tree.Ready, row.State)
	require.True(t, row.Held)
	require.Empty(t, k.MustClaim(w, "parents", 1))
}

func TestPurgeDeletesOldestFirstInBatchesAndWakesParents(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	root := tree.New(storetest.Task{}, tree.Queue("parents"))
	for range 1001 {
		root.Add(tree.New(storetest.Task{}))
	}
	ids := k.MustInsert(root)
	k.Kill(w, tree.DefaultQueue, 1000)
	k.Kill(w, tree.DefaultQueue, 1)
	k.AgeDead("2 hours")
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue), "without a retention they are kept forever")
	k.MustSetDeadRetention(tree.DefaultQueue, 3*time.Hour)
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue), "they are not old enough")
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	require.Equal(t, 1000, k.MustPurgeDead(tree.DefaultQueue))
	require.Equal(t, tree.Dead, k.MustJob(ids[1001]).State, "the newest is left")
	require.Equal(t, tree.Waiting, k.MustJob(ids[0]).State)
	require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue))
	require.Equal(t, tree.Ready, k.MustJob(ids[0]).State)
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue))
	k.CompleteNext(w, "parents", 1)
}

func TestKeptAndLockedDeadLettersDoNotStarvePurge(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at, kept)
		SELECT i, i, 'dead', 'k', 'default', 'fatal', '1', now() - interval '1 day' + i * interval '1 ms', i <= 10000
		FROM generate_series(1, 12001) i`)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	commit := k.Lock(`UPDATE coppice.dead_jobs SET priority = 1 WHERE id BETWEEN 10001 AND 11500`)
	require.Equal(t, 501, k.MustPurgeDead(tree.DefaultQueue), "only the unlocked ones")
	commit()
	require.Equal(t, 1000, k.MustPurgeDead(tree.DefaultQueue))
	require.Equal(t, 500, k.MustPurgeDead(tree.DefaultQueue))
	require.Equal(t, 10_000, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
	ids := []tree.ID{1, 2, 2, 12_345}
	n, err := deadletter.KeepDead(t.Context(), pgdb.Of(k), ids, false, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 2, n)
	require.Equal(t, 2, k.MustPurgeDead(tree.DefaultQueue))
}

// The rest are only counted, since reading the parents of millions would take too long.
func TestDeletePlanOfManyEntriesInspectsOnlySome(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	root := k.MustInsert(storetest.Tree(storetest.Tree()))[0]
	k.MustSettle(w, storetest.Dead(&k.MustClaim(w, tree.DefaultQueue, 1)[0]))
	plan := func(f deadletter.DeadFilter) dlqtype.DeletePlan {
		plan, err := deadletter.PlanDelete(t.Context(), pgdb.Of(k), f)
		require.NoError(t, err)
		return plan.DeletePlan
	}
	every := deadletter.DeadFilter{All: true}
	require.Equal(t, dlqtype.DeletePlan{Matched: 1, Finalizers: 1}, plan(every))
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, failed_at)
		SELECT i, $1, $1, 'dead', 'k', 'default', 'fatal', '1', now()
		FROM generate_series(1000, 1000 + $2::integer) i`, int64(root), deadletter.DeletePlanEntries)
	require.Equal(t, dlqtype.DeletePlan{Matched: deadletter.DeletePlanEntries + 2, Finalizers: 1, AtLeast: true}, plan(every))
	require.True(t, plan(deadletter.DeadFilter{Queue: tree.DefaultQueue, RootID: root}).AtLeast)
	k.Exec(`DELETE FROM coppice.dead_jobs WHERE id >= 1000`)
}

// The constraint protects operators who use psql.
func TestSchemaRejectsRetentionThatPurgesEverything(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.queues (name) VALUES ('q')`)
	for _, set := range []string{
		"dead_retention = '0'", "dead_retention = '-1 day'", "dead_floor = '-1 day'", "history_retention = '-1 day'",
	} {
		_, err := k.DB.Pool.Exec(t.Context(), `UPDATE coppice.queues SET `+set)
		require.ErrorContains(t, err, "queues_retention", set)
	}
}

func TestPurgeRespectsQueueFloor(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}))
	k.Kill(w, tree.DefaultQueue, 1)
	k.AgeDead("2 hours")
	k.MustSetDeadRetention(tree.DefaultQueue, time.Minute)
	_, err := deadletter.SetDeadFloor(t.Context(), pgdb.Of(k), tree.DefaultQueue, new(3*time.Hour), storetest.Actor())
	require.NoError(t, err)
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue))
	_, err = deadletter.SetDeadRetention(t.Context(), pgdb.Of(k), tree.DefaultQueue, new(2*time.Hour), storetest.Actor())
	var floor *dlqtype.FloorError
	require.ErrorAs(t, err, &floor)
	require.Equal(t, dlqtype.FloorError{Queue: tree.DefaultQueue, Keep: 2 * time.Hour, Floor: 3 * time.Hour}, *floor)
	for _, d := range []time.Duration{0, -1, time.Millisecond, 1 << 62} {
		_, err = deadletter.SetDeadRetention(t.Context(), pgdb.Of(k), tree.DefaultQueue, &d, storetest.Actor())
		require.ErrorContains(t, err, "set none", d)
	}
	_, err = deadletter.SetDeadFloor(t.Context(), pgdb.Of(k), tree.DefaultQueue, nil, storetest.Actor())
	require.NoError(t, err)
	_, err = deadletter.SetDeadRetention(t.Context(), pgdb.Of(k), tree.DefaultQueue, nil, storetest.Actor())
	require.NoError(t, err)
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue), "no retention means forever")
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue))
}

func TestEditIsValidatedAndAudited(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Tags("old")))
	bad := []deadletter.Edit{
		{},
		{Args: json.RawMessage(`{`)},
		{Args: json.RawMessage(`"\u0000"`)},
		{Args: make(json.RawMessage, tree.MaxArgsBytes+1)},
		{Tags: &[]string{""}},
		{Priority: new(tree.MaxPriority + 1)},
		{MaxAttempts: new(0)},
		{MaxAttempts: new(tree.MaxAttemptLimit + 1)},
	}
	good := deadletter.Edit{Args: json.RawMessage(`{"b": 1.0,  "a": 2}`), Tags: &[]string{"x", "y"}, Priority: new(4), MaxAttempts: new(2)}
	require.ErrorIs(t, deadletter.EditDead(t.Context(), pgdb.Of(k), ids[0], good, storetest.Actor()), deadletter.ErrNotDead, "the job is live")
	k.Kill(w, tree.DefaultQueue, 1)
	for _, edit := range bad {
		require.Error(t, deadletter.EditDead(t.Context(), pgdb.Of(k), ids[0], edit, storetest.Actor()))
	}
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.audit`))
	require.NoError(t, deadletter.EditDead(t.Context(), pgdb.Of(k), ids[0], good, storetest.Actor()))
	require.JSONEq(t, `{"before": {"args": {}, "tags": ["old"], "priority": 0, "max_attempts": 10},
		"after": {"args": {"b": 1.0, "a": 2}, "tags": ["x", "y"], "priority": 4, "max_attempts": 2}}`,
		k.QueryText(`SELECT detail FROM coppice.audit WHERE action = 'edit'`))
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	row := k.MustJob(ids[0])
	require.Equal(t, `{"b": 1.0,  "a": 2}`, string(row.Args))
	require.Equal(t, []string{"x", "y"}, row.Tags)
	require.Equal(t, 4, row.Priority)
	require.Equal(t, 2, row.MaxAttempts)
}

func TestAnyLiveJobCanBeDeadLetteredManually(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Delay(time.Hour)), tree.New(storetest.Task{})))
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	got, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	require.Equal(t, 2, got.DeadLettered)
	require.Equal(t, 1, got.Stopping)
	settled := k.MustSettle(w, storetest.Failed(&claims[0]))
	require.NotEmpty(t, settled.Closing)
	_, err = control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	for _, id := range ids {
		row := k.MustJob(id)
		require.Equal(t, tree.Dead, row.State)
		require.Equal(t, tree.ReasonByHand, row.Reason)
	}
	k.MustRestore(deadletter.RestoreOptions{}, ids[2])
	k.CompleteNext(w, tree.DefaultQueue, 3)
	k.CompleteNext(w, "parents", 1)
}

func TestManualDeadLettersShareFingerprintWithOrWithoutReason(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(), storetest.Tree())
	for i, by := range []store.By{{Actor: "ann"}, {Actor: "bob", Reason: "maintenance"}} {
		_, err := k.DeadLetter(t.Context(), ids[i], store.ScopeJob, by, nil)
		require.NoError(t, err)
	}
	const defaultError = "it was sent to the dead-letter queue by hand"
	require.Equal(t, defaultError, k.MustJob(ids[0]).Error)
	require.Equal(t, "maintenance", k.MustJob(ids[1]).Error)
	alike, _, err := deadletter.DeadLetters(t.Context(), pgdb.Of(k), deadletter.DeadFilter{Fingerprint: tree.Fingerprint(defaultError)}, deadletter.DeadPage{})
	require.NoError(t, err)
	require.Len(t, alike, 2)
}

func TestJobAuditListsOperationsThatNamedIt(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 3)[1:]
	by := store.By{Actor: "ann"}
	_, err := deadletter.KeepDead(t.Context(), pgdb.Of(k), ids[1:], true, by)
	require.NoError(t, err)
	_, err = deadletter.DeleteDead(t.Context(), pgdb.Of(k), ids[:2], by)
	require.NoError(t, err)
	actions := func(id tree.ID) (out []string) {
		rows, _, err := k.Audit(t.Context(), store.AuditFilter{JobID: id})
		require.NoError(t, err)
		for _, r := range rows {
			out = append(out, r.Action)
		}
		return out
	}
	require.Equal(t, []string{"delete"}, actions(ids[0]))
	require.Equal(t, []string{"delete", "keep"}, actions(ids[1]))
	require.Equal(t, []string{"keep"}, actions(ids[2]))

	ids = k.MustInsert(tree.New(storetest.Task{}).Add(
		tree.New(storetest.Task{}, tree.Dedup("night")), tree.New(storetest.Task{}, tree.Dedup("day"))))
	k.Kill(w, tree.DefaultQueue, 2)
	k.MustRestore(deadletter.RestoreOptions{}, ids[1])
	require.Equal(t, []string{"restore"}, actions(ids[0]))
	require.Equal(t, []string{"restore", "drop_keys"}, actions(ids[2]), "it was restored with its sibling")
}
