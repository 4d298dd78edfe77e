package integration_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestAReplacedJobKeepsWhatItInherited(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, replace := range map[string]func(*storetest.Fixture){
		"Go": func(k *storetest.Fixture) {
			k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("key"), tree.OnDuplicate(tree.Replace), tree.Meta("new", "yes")))
		},
		"SQL": func(k *storetest.Fixture) {
			k.Exec(`SELECT coppice.insert_tree('{"kind": "task", "dedup_key": "key", "on_duplicate": "replace", "meta": {"new": "yes"}}')`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			ids := k.MustInsert(tree.New(storetest.Task{}, tree.MaxRunning(1), tree.Subject("ada"), tree.Origin("shop")).
				Add(storetest.Tree(), tree.New(storetest.Task{}, tree.Dedup("key"), tree.Meta("old", "yes"))))
			replace(k)
			require.JSONEq(t, `{"coppice.subject": "ada", "coppice.origin": "shop", "new": "yes"}`, string(k.MustJob(ids[2]).Meta))
			requireOneAtATime(t, k, k.Worker(), tree.DefaultQueue, 3)

			run := k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("key"), tree.Subject("ada"), tree.Meta("coppice.schedule", "nightly")))[0]
			replace(k)
			require.JSONEq(t, `{"coppice.schedule": "nightly", "new": "yes"}`, string(k.MustJob(run).Meta))
		})
	}
}

// requireOneAtATime completes n jobs, of which no two may be claimed together.
func requireOneAtATime(t *testing.T, k *storetest.Fixture, w tree.WorkerID, queue string, n int) {
	t.Helper()
	for range n {
		claims := append(k.MustClaim(w, queue, n), k.MustClaim(w, queue, n)...)
		require.Len(t, claims, 1)
		k.MustSettle(w, storetest.Completed(&claims[0]))
	}
}

func TestReopenedFinalizersObeyALimitSetAfterTheyCompleted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	branch := func() *tree.Node {
		return tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(storetest.Tree())
	}
	ids := k.MustInsert(storetest.OpenParent().Add(branch(), branch()))
	k.Kill(w, tree.DefaultQueue, 2)
	k.CompleteNext(w, "parents", 2)
	_, err := k.LimitTree(t.Context(), ids[0], 1, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{Reopen: true}, ids[2], ids[4]).Reopened)
	requireOneAtATime(t, k, w, tree.DefaultQueue, 2)
	k.Exec(`UPDATE coppice.workers SET queues = '{default,parents}'`) // only now, so that both are ready together
	requireOneAtATime(t, k, w, "parents", 2)
}

func TestTreesSelectedByKindIncludeRootsThatHaveNotFannedOut(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree(), storetest.Tree(storetest.Tree()), tree.New(storetest.Rare{}))
	spec := store.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeTree, Filter: storetype.JobFilter{All: true}}
	counts, err := bulk.CountJobBulk(t.Context(), pgdb.Of(k), bulk.JobBulkSpec(spec))
	require.NoError(t, err)
	require.EqualValues(t, 1, counts.Matched)
	require.EqualValues(t, 2, counts.Childless)
	spec.Filter.Kinds = []string{"task"}
	b, err := k.StartJobBulk(t.Context(), spec, storetest.Actor())
	require.NoError(t, err)
	k.RunBulk(b.ID)
	k.RequireState(tree.Cancelled, ids[:3]...)
	k.RequireState(tree.Ready, ids[3])
}
