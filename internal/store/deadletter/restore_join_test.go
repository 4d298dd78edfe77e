package deadletter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// finishAll completes the jobs of some queues until none is ready.
func finishAll(k *storetest.Fixture, w tree.WorkerID, queues ...string) {
	k.T.Helper()
	for more := true; more; {
		more = false
		for _, queue := range queues {
			for _, c := range k.MustClaim(w, queue, 100) {
				k.MustSettle(w, storetest.Completed(&c))
				more = true
			}
		}
	}
}

// Each step takes one entry, and everything that can run does so between steps.
func TestBulkWithOnlyOrphansNoSelectedEntry(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	proceeds := tree.OnDead(tree.Proceed)
	for _, c := range []struct {
		name   string
		root   *tree.Node
		then   func() // after five leaves have died
		reopen bool
		steps  []int64 // jobs restored after each step
	}{
		{"it waits for all", storetest.ParentOf(5, "top"), func() {}, false, []int64{1, 2, 3, 4, 5}},
		{"it tolerates two", storetest.ParentOf(5, "top", tree.Tolerate(2)), func() {}, false, []int64{1, 2, 5}},
		{"it tolerates a share", storetest.ParentOf(5, "top", tree.TolerateRatio(0.6)), func() {}, false, []int64{1, 5}},
		{"it is dead", storetest.ParentOf(5, "top", proceeds), func() { k.Kill(w, "top", 1) }, false, []int64{6}},
		{"it is reopened", storetest.ParentOf(5, "top", proceeds), func() { k.CompleteNext(w, "top", 1) }, true, []int64{5}},
		{
			"it is further up", storetest.ParentOf(0, "top", proceeds).Add(
				storetest.ParentOf(2, "mid"), storetest.ParentOf(3, "mid", proceeds)),
			func() { k.Kill(w, "mid", 1) }, false,
			[]int64{5, 6},
		},
	} {
		ids := k.MustInsert(c.root)
		k.Kill(w, tree.DefaultQueue, 5)
		c.then()
		b := k.MustStartBulk(store.BulkSpec{
			Kind: store.BulkRetry, Filter: store.DeadFilter{Queue: tree.DefaultQueue},
			Options: store.RestoreOptions{Only: true, Reopen: c.reopen},
			Pace:    10, Canary: &store.Canary{Trees: 1},
		})
		for _, jobs := range c.steps {
			advanceClock(k, b.ID, time.Second)
			require.Equal(t, jobs, k.MustStepBulk(b.ID).Jobs, c.name)
			finishAll(k, w, tree.DefaultQueue, "mid", "top")
		}
		got := runToEnd(k, b.ID)
		require.Equal(t, store.BulkDone, got.State, c.name)
		require.Zero(t, got.Refused, c.name)
		require.Equal(t, got.Matched, got.Done+got.Sums.Along, c.name)
		k.RequireState(tree.Completed, ids...)
	}
}

func TestPageWithOnlyIncludesMatchingRestorableSiblings(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDeadTree(k.Worker(), 4)
	k.Exec(`UPDATE coppice.dead_jobs SET restores = $2 WHERE id = $1`, int64(ids[3]), store.MaxRestores)
	got, err := k.RestoreMatching(t.Context(), store.DeadFilter{IDs: ids[1:4]}, ids[1:2], store.RestoreOptions{Only: true},
		storetest.Actor(), &store.PassedBy{})
	require.NoError(t, err)
	require.Empty(t, got.Refused, "an entry at the restore limit is refused on its own page")
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Dead, tree.Dead}, k.States(ids...))
}

func TestReopenedFinalizerIsNotStalledByToleratedDeaths(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.ParentOf(1, "top", tree.OnDead(tree.Proceed)).Add(storetest.ParentOf(1, "mid", tree.Tolerate(1))))
	k.Kill(w, tree.DefaultQueue, 2)
	finishAll(k, w, "mid", "top")
	require.Equal(t, 2, k.MustRestore(store.RestoreOptions{Only: true, Reopen: true}, ids[3]).Reopened)
	require.Zero(t, k.QueryInt(`SELECT count(stalled_at) FROM coppice.jobs`))
}

func TestBulkTriesFailingLargeRestoreOnlyOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	const n = 5_001
	k.MustInsert(storetest.ParentOf(n, "top", tree.OnDead(tree.Proceed)))
	k.Kill(k.Worker(), tree.DefaultQueue, n)
	k.Exec(`CREATE SEQUENCE tries;
		CREATE FUNCTION object() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nextval('tries'); RAISE EXCEPTION 'no'; END $$;
		CREATE TRIGGER object BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION object()`)
	for i, only := range []bool{true, false} {
		b := k.MustStartBulk(store.BulkSpec{
			Kind: store.BulkRetry, Filter: store.DeadFilter{Queue: tree.DefaultQueue}, Options: store.RestoreOptions{Only: only},
		})
		require.EqualValues(t, n, runToEnd(k, b.ID).Failed)
		require.Equal(t, i+1, k.QueryInt(`SELECT last_value FROM tries`))
	}
}

func TestNoEntryJoinsPageBelowTerminatingParent(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.ParentOf(4, "top", tree.OnDead(tree.Proceed)))
	k.Kill(w, tree.DefaultQueue, 3)
	k.MustClaim(w, tree.DefaultQueue, 1) // keeps the parent from ending
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	joined := false
	s := k.WithHooks(storetest.Hook{Before: "true AS top", Do: func() { joined = true }})
	got, err := s.RestoreMatching(t.Context(), store.DeadFilter{IDs: ids[1:4]}, ids[1:2], store.RestoreOptions{Only: true},
		storetest.Actor(), &store.PassedBy{})
	require.NoError(t, err)
	require.Equal(t, []store.Refusal{{ID: ids[1], Because: store.RefusedClosing, Ancestor: ids[0]}}, got.Refused)
	require.False(t, joined)
	_, err = s.Pool().Exec(t.Context(), `SELECT true AS top`) // the fixture requires every hook to fire
	require.NoError(t, err)
}

// It is restored and dies again after it was matched and before its version is read.
func TestEntryJoiningBulkStepIsMatchedAgain(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	only := store.RestoreOptions{Only: true}
	ids := k.MustInsert(storetest.ParentOf(3, "top", tree.OnDead(tree.Proceed)))
	k.Kill(w, tree.DefaultQueue, 3)
	b := k.MustStartBulk(store.BulkSpec{Kind: store.BulkRetry, Filter: store.DeadFilter{Queue: tree.DefaultQueue}, Options: only, Pace: 10})
	advanceClock(k, b.ID, time.Second)
	s := k.WithHooks(storetest.Hook{Before: "true AS top", Do: func() {}}, storetest.Hook{Before: "SELECT d.id, d.root_id, d.claim_seq", Do: func() {
		k.MustRestore(only, ids[3])
		k.Kill(w, tree.DefaultQueue, 1)
	}})
	_, err := s.StepBulk(t.Context(), b.ID)
	require.NoError(t, err)
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Dead}, k.States(ids...))
}

func TestEntriesJoinPageWhenTerminatingParentEndsMeanwhile(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.ParentOf(4, "top", tree.OnDead(tree.Proceed)))
	k.Kill(w, tree.DefaultQueue, 3)
	last := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	s := k.WithHooks(storetest.Hook{Before: "place = 'closing'", Do: func() {}}, storetest.Hook{Before: "", Do: func() {
		k.MustSettle(w, storetest.Completed(&last))
		_, err := k.Sweep(t.Context(), ids[0])
		require.NoError(t, err)
		k.RequireState(tree.Dead, ids[0])
	}})
	got, err := s.RestoreMatching(t.Context(), store.DeadFilter{IDs: ids[1:4]}, ids[1:2], store.RestoreOptions{Only: true},
		storetest.Actor(), &store.PassedBy{})
	require.NoError(t, err)
	require.Empty(t, got.Refused)
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Ready}, k.States(ids[:4]...))
}
