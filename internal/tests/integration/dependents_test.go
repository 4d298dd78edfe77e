package integration_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestAReplacedDependentKeepsItsInputs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b a", tree.Dedup("key"))))
	k.CompleteNext(k.Worker(), "a", 1)
	k.MustInsert(tree.New(storetest.Task{}, tree.Queue("go"), tree.Dedup("key"), tree.OnDuplicate(tree.Replace)))
	requireReady(k, "go")
	k.Exec(`SELECT coppice.insert_tree('{"kind": "task", "queue": "sql", "dedup_key": "key", "on_duplicate": "replace"}')`)
	requireReady(k, "sql")
	require.Equal(t, []string{"a completed"}, inputsOf(k, ids[2]))
}

func TestTheInputOfADependentWithoutHistoryIsNotReopened(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("g", tree.OnDead(tree.Proceed)).Add(keyed("x")), keyed("d g", tree.KeepFor(0))))
	k.Kill(w, "x", 1)
	k.CompleteNext(w, "g", 1)
	k.CompleteNext(w, "d", 1)
	k.Exec(`DELETE FROM coppice.history WHERE id = $1`, ids[3]) // the fixture keeps what a worker would not
	got, err := dlq.New(k.Store).Retry(t.Context(), storetest.Actor(), dlq.Options{Reopen: true}, ids[2])
	require.NoError(t, err)
	require.Equal(t, []dlq.Refusal{{ID: ids[2], Because: dlq.RefusedResultUsed, Ancestor: ids[0]}}, got.Refused)
}

func TestARestoreCancelsAndCountsDependentsThatCannotRun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	for _, skip := range []bool{false, true} {
		ids := k.MustInsert(storetest.Tree(keyed("a", tree.Dedup("key")), keyed("b a"), keyed("c b")))
		deadLetterJob(t, k, ids[1])
		deadLetterJob(t, k, ids[2])
		if skip {
			k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("key")))
		} else {
			k.MustDeleteDead(ids[1])
		}
		options := dlq.Options{SkipSuperseded: skip}
		plan, err := dlq.New(k.Store).Plan(t.Context(), options, ids[2])
		require.NoError(t, err)
		require.Equal(t, []int{2, 2}, []int{plan.Cancelled, k.MustRestore(deadletter.RestoreOptions{SkipSuperseded: skip}, ids[2]).Cancelled})
		k.RequireState(tree.Cancelled, ids[2:]...)
	}
}

func TestASignalCorrectsThePayloadThatADependentFailedOn(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(tree.WaitFor("approve", 0, tree.Key("s")), keyed("g s").Add(keyed("x")), keyed("b s"), keyed("c s")))
	approve(t, k, ids[0], 1)
	require.Equal(t, storetype.SignalRepeated, approve(t, k, ids[0], 2))
	k.Kill(w, "x", 1)
	require.Equal(t, storetype.SignalDelivered, approve(t, k, ids[0], 3))
	k.CompleteNext(w, "b", 1)
	require.Equal(t, storetype.SignalRepeated, approve(t, k, ids[0], 4), "another dependent has acted on it")
	k.KillWithError(w, "c", "decode the result of dependency "+ids[1].String()+` ("s"): no number`)
	require.Equal(t, storetype.SignalDelivered, approve(t, k, ids[0], 5))
	require.Equal(t, "5", k.QueryText(`SELECT value::text FROM coppice.results WHERE child_key = 's'`))
}

func TestRestoredDependentsOfASignalStepAwaitIt(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(tree.WaitFor("approve", 0, tree.Key("s")), keyed("b s")))
	deadLetterJob(t, k, ids[2])
	b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{All: true}})
	k.RunBulk(b.ID)
	b, err := bulk.CountOutcomes(t.Context(), pgdb.Of(k.Store), b.ID)
	require.NoError(t, err)
	require.EqualValues(t, 1, b.Outcomes.Awaiting)
}

func TestACanaryFailsWithADependent(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for range 2 {
		k.MustInsert(storetest.Tree(keyed("a"), keyed("b a")))
		k.Kill(w, "a", 1)
	}
	b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{All: true}, Canary: &bulk.Canary{Trees: 1}})
	k.RunBulk(b.ID)
	k.CompleteNext(w, "a", 1)
	k.Kill(w, "b", 1)
	k.RunBulk(b.ID)
	require.Equal(t, "stopped", k.QueryText(`SELECT state FROM coppice.bulks`))
}

func TestViewsShowDependencies(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b a")))
	whole, err := view.ReadTree(t.Context(), k.Store, ids[0], 1, 2)
	require.NoError(t, err)
	own, err := view.ReadTree(t.Context(), k.Store, ids[2], 1, 2)
	require.NoError(t, err)
	for _, b := range []view.Branch{whole.Job.Children[1], own.Job} {
		require.Equal(t, []any{[]string{"a"}, true, 0}, []any{b.After, b.Blocked, b.Round})
	}
}
