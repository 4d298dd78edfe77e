package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// eachDecision runs a test with each command that takes a job out of the dead-letter queue without running it.
func eachDecision(t *testing.T, test func(t *testing.T, k *storetest.Fixture, decide func(tree.ID))) {
	t.Helper()
	for _, command := range []string{"dismiss --why closed", "complete --result 1"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			run, k := newStoreFixture(t)
			test(t, k, func(id tree.ID) { run("dlq %s %d --yes", command, id).ok() })
		})
	}
}

func TestADecisionResumesAFinalizerOnlyAfterItsHoldAndGroup(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	eachDecision(t, func(t *testing.T, k *storetest.Fixture, decide func(tree.ID)) { //nolint:thelper // it is the test
		w := k.Worker()
		k.MustInsert(storetest.Grouped("g"))
		first := k.MustClaim(w, "default", 1)
		grouped := k.MustInsert(storetest.Grouped("g").Add(storetest.Tasks(1)...))
		held := k.MustInsert(storetest.Tree(storetest.Tasks(1)...))
		k.Kill(w, "default", 2)
		c := newConsole(t).on(k.DB)
		c.run("tree", "hold", held[0].String()).ok()
		decide(grouped[1])
		decide(held[1])
		require.Empty(t, k.MustClaim(w, "default", 5))
		k.MustSettle(w, storetest.Completed(&first[0]))
		require.Equal(t, grouped[:1], storetest.IDsOf(k.MustClaim(w, "default", 5)))
		c.run("tree", "release", held[0].String()).ok()
		require.Equal(t, held[:1], storetest.IDsOf(k.MustClaim(w, "default", 5)))
	})
}

func TestDecisionsAndMovesDoNotStopACancellation(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	eachDecision(t, func(t *testing.T, k *storetest.Fixture, decide func(tree.ID)) { //nolint:thelper // it is the test
		w, ids := k.Worker(), k.MustInsert(storetest.Tree(storetest.Tasks(2)...))
		k.Kill(w, "default", 1)
		running := k.MustClaim(w, "default", 1)
		k.MustCancel(ids[0], store.ScopeTree)
		c := newConsole(t).on(k.DB)
		c.run("tree", "move", ids[0].String(), "--to-queue", "other").ok()
		decide(ids[1])
		k.MustSettle(w, storetest.Completed(&running[0]))
		c.run("reaper", "run").ok()
		k.RequireState(tree.Cancelled, ids[0])
	})
}

func TestADecidedJobSupersedesNoLaterOneWithItsDedupKey(t *testing.T) {
	t.Parallel()
	eachDecision(t, func(t *testing.T, k *storetest.Fixture, decide func(tree.ID)) { //nolint:thelper // it is the test
		w := k.Worker()
		older, newer := k.InsertDead(w, 1, tree.Dedup("key"))[0], k.InsertDead(w, 1, tree.Dedup("key"))[0]
		decide(older)
		require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{SkipSuperseded: true}, newer).Jobs)
	})
}

func TestAMovedAndCompletedJobSupersedesAnEarlierOne(t *testing.T) {
	t.Parallel()
	run, k := newStoreFixture(t)
	w := k.Worker()
	older, newer := k.InsertDead(w, 1, tree.Dedup("key"))[0], k.InsertDead(w, 1, tree.Dedup("key"))[0]
	run("dlq move %d --to-queue other", newer).ok()
	run("dlq complete %d --result 1 --yes", newer).ok()
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{SkipSuperseded: true}, older).Skipped)
}

func TestAGroupGoesOnWhenItsMovedFirstJobIsCancelled(t *testing.T) {
	t.Parallel()
	run, k := newStoreFixture(t)
	w, ids := k.Worker(), k.MustInsert(storetest.Grouped("g"), storetest.Grouped("g"))
	run("job move %d --to-queue other", ids[0]).ok()
	require.Empty(t, k.MustClaim(w, "default", 5))
	k.MustCancel(ids[0], store.ScopeJob)
	run("reaper run").ok() // no worker serves the other queue
	require.Equal(t, ids[1:], storetest.IDsOf(k.MustClaim(w, "default", 5)))
}
