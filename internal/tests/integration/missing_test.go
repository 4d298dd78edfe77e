package integration_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func requiring(options ...tree.Option) *tree.Node {
	return tree.New(storetest.Task{}, append(options, tree.OnMissing(tree.MissingCancel))...)
}

func deadLetterJob(t *testing.T, k *storetest.Fixture, id tree.ID) {
	t.Helper()
	_, err := k.DeadLetter(t.Context(), id, store.ScopeJob, storetest.Actor(), nil)
	require.NoError(t, err)
}

// departures are the ways in which a child in the queue "child", with the dedup key "key", leaves without completing.
func departures() map[string]func(*testing.T, *storetest.Fixture, tree.ID) {
	return map[string]func(*testing.T, *storetest.Fixture, tree.ID){
		"cancelled": func(_ *testing.T, k *storetest.Fixture, id tree.ID) { k.MustCancel(id, store.ScopeJob) },
		"cancelled in bulk": func(t *testing.T, k *storetest.Fixture, id tree.ID) {
			t.Helper()
			b, err := k.StartJobBulk(t.Context(), store.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeJob, IDs: []tree.ID{id}}, storetest.Actor())
			require.NoError(t, err)
			k.RunBulk(b.ID)
		},
		"past its deadline": func(t *testing.T, k *storetest.Fixture, id tree.ID) {
			t.Helper()
			root := k.MustJob(id).RootID
			k.Exec(`UPDATE coppice.jobs SET deadline_at = now() WHERE id = $1`, id)
			require.NoError(t, storetest.ErrorOf(control.TerminateOverdue(t.Context(), pgdb.Of(k.Store), 10)))
			require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k.Store), root)))
		},
		"deleted": func(t *testing.T, k *storetest.Fixture, id tree.ID) {
			t.Helper()
			deadLetterJob(t, k, id)
			k.MustDeleteDead(id)
		},
		"deleted in bulk": func(t *testing.T, k *storetest.Fixture, id tree.ID) {
			t.Helper()
			deadLetterJob(t, k, id)
			k.RunBulk(k.MustStartBulk(bulk.Spec{Kind: dlq.BulkDelete, IDs: []tree.ID{id}}).ID)
		},
		"purged": func(t *testing.T, k *storetest.Fixture, id tree.ID) {
			t.Helper()
			deadLetterJob(t, k, id)
			k.MustSetDeadRetention("child", time.Hour)
			k.AgeDead("2 hours")
			require.Equal(t, 1, k.MustPurgeDead("child"))
		},
		"superseded": func(t *testing.T, k *storetest.Fixture, id tree.ID) {
			t.Helper()
			deadLetterJob(t, k, id)
			successor := k.MustInsert(storetest.Deduped("key"))[0]
			require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{SkipSuperseded: true}, id).Skipped)
			k.MustCancel(successor, store.ScopeJob)
		},
	}
}

func TestOneRuleAppliesHoweverAChildLeaves(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	options := []tree.Option{tree.Queue("child"), tree.Dedup("key")}
	job, step := tree.New(storetest.Task{}, options...), tree.WaitFor("approve", time.Hour, options...)
	parent := func(options ...tree.Option) *tree.Node { return tree.New(storetest.Task{}, options...) }
	for name, leave := range departures() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			for i, c := range []struct {
				node *tree.Node
				want tree.State
			}{
				{parent().Add(job), tree.Ready},
				{parent(tree.OnMissing(tree.MissingCancel), tree.OnMissing(tree.MissingProceed)).Add(job), tree.Ready},
				{parent(tree.Meta("note", `{"coppice.on_missing":"cancel"}`)).Add(job), tree.Ready},
				{requiring().Add(job), tree.Cancelled},
				{requiring(tree.Open(time.Hour)).Add(job, tree.New(storetest.Task{})), tree.Cancelled},
				{requiring(tree.OnDead(tree.Proceed), tree.Group("g")).Add(job), tree.Cancelled},
				{parent().Add(step), tree.Cancelled},
				{parent(tree.OnMissing(tree.MissingProceed), tree.Subject("é")).Add(step), tree.Cancelled},
				{parent(tree.TolerateRatio(0.1)).Add(step), tree.Cancelled},
				{parent(tree.OnDead(tree.Proceed)).Add(step), tree.Ready},
				{parent(tree.Tolerate(1)).Add(step), tree.Ready},
			} {
				ids := k.MustInsert(c.node)
				leave(t, k, ids[1])
				got := k.MustJob(ids[0])
				require.Equal(t, c.want, got.State, "case %d", i)
				if c.want == tree.Cancelled {
					assert.Contains(t, got.Error, fmt.Sprintf("job %d cannot run without job %d (", ids[0], ids[1]), "case %d", i)
				}
			}
		})
	}
}

func TestAChainIsCancelledUpToTheFirstJobThatProceeds(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(requiring().Add(requiring().Add(tree.New(storetest.Task{}, tree.Queue("child"), tree.KeepFor(0))))))
	counts, err := bulk.CountJobBulk(t.Context(), pgdb.Of(k), bulk.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeJob, IDs: ids[3:]})
	require.NoError(t, err)
	assert.Equal(t, control.FinalizersAbove{Run: 1, Cancelled: 2, First: []control.FinalizerAbove{
		{ID: ids[0], Kind: "task"}, {ID: ids[1], Kind: "task", Cancelled: true}, {ID: ids[2], Kind: "task", Cancelled: true},
	}}, counts.Above)

	cancelled := storetest.Outcome(&k.MustClaim(w, "child", 1)[0], settle.Cancelled)
	cancelled.Keep = false
	require.Equal(t, ids[:1], k.MustSettle(w, cancelled).Closing)
	k.RequireState(tree.Waiting, ids[:3]...)
	require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k.Store), ids[0])))
	assert.Equal(t, []tree.State{tree.Ready, tree.Cancelled, tree.Cancelled}, k.States(ids[:3]...))
	assert.Contains(t, k.MustJob(ids[2]).Error, fmt.Sprintf("job %d (task), which was cancelled", ids[3]), "although it left no history")
}

func TestADeadParentThatLostARequiredChildIsCancelledWhenRetried(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	for _, node := range []*tree.Node{
		storetest.FailFastParent(tree.WaitFor("approve", time.Hour)),
		requiring(tree.OnDead(tree.Fail)).Add(storetest.Tasks(2)...),
	} {
		ids := k.MustInsert(node)
		deadLetterJob(t, k, ids[1])
		k.MustDeleteDead(ids[1])
		k.RequireState(tree.Dead, ids[0])
		plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k.Store), ids[:1], deadletter.RestoreOptions{})
		require.NoError(t, err)
		assert.Equal(t, 1, plan.Cancelled)
		assert.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{}, ids[0]).Cancelled)
		k.RequireState(tree.Cancelled, append(ids[2:], ids[0])...)
		assert.Contains(t, k.MustJob(ids[0]).Error, fmt.Sprintf("without job %d", ids[1]))
	}
}

func TestADeleteTellsFinalizersThatRunFromThoseThatAreCancelled(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(tree.WaitFor("approve", time.Hour)), storetest.Tree(storetest.Tasks(1)...))
	deadLetterJob(t, k, ids[1])
	deadLetterJob(t, k, ids[3])
	plan, err := deadletter.PlanDelete(t.Context(), pgdb.Of(k.Store), deadletter.DeadFilter{All: true})
	require.NoError(t, err)
	assert.Equal(t, dlqtype.DeletePlan{Matched: 2, Finalizers: 1, Cancelled: 1}, plan.DeletePlan)
	got := k.MustDeleteDead(ids[1], ids[3])
	assert.Equal(t, []int{1, 1}, []int{got.Resumed, got.Cancelled})
}

func TestARequiredChildIsNotSkippedForItsDedupKey(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(storetest.Deduped("key"))
	skip := []tree.Option{tree.Dedup("key"), tree.OnDuplicate(tree.Skip)}
	for parent, child := range map[*tree.Node]*tree.Node{
		requiring(tree.Open(time.Hour)): tree.New(storetest.Task{}, skip...),
		storetest.OpenParent():          tree.WaitFor("approve", time.Hour, skip...),
	} {
		_, err := enqueue.AddChildren(t.Context(), pgdb.Of(k.Store), k.MustInsert(parent)[0], k.MustFanOut(child))
		require.ErrorAs(t, err, new(*storetype.DuplicateError))
		_, err = enqueue.Insert(t.Context(), pgdb.Of(k.Store), storetest.PlanOf(t, parent.Add(child)))
		require.ErrorAs(t, err, new(*storetype.DuplicateError))
	}
	const skipped = `"dedup_key": "key", "on_duplicate": "skip"}]}`
	for _, document := range []string{
		`{"kind": "a", "on_missing": "cancel", "children": [{"kind": "b", ` + skipped,
		`{"kind": "a", "children": [{"kind": "coppice.signal", "wait_for": {"name": "approve"}, ` + skipped,
	} {
		_, err := k.DB.Pool.Exec(t.Context(), `SELECT coppice.insert_tree($1)`, document)
		require.ErrorContains(t, err, "is held")
	}
}

func TestRepairCancelsAFinalizerWhoseRequiredChildIsGone(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(requiring().Add(storetest.Tasks(1)...), requiring().Add(storetest.Tasks(1)...))
	k.Exec(`ALTER TABLE coppice.jobs DISABLE TRIGGER missing_child`)
	k.MustCancel(ids[1], store.ScopeJob)
	k.RequireState(tree.Ready, ids[0])
	k.Exec(`DELETE FROM coppice.jobs WHERE id = $1`, ids[3])
	require.NoError(t, storetest.ErrorOf(k.Repair(t.Context(), storetest.Actor())))
	k.RequireState(tree.Cancelled, ids[0], ids[2])
}
