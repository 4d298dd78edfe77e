package store_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// parentOf is a finalizer in a queue, with n children in the default queue.
func parentOf(n int, queue string, options ...tree.Option) *tree.Node {
	parent := tree.New(task{}, append(options, tree.Queue(queue))...)
	for range n {
		parent.Add(tree.New(task{}))
	}
	return parent
}

// finishAll completes the jobs of some queues until none is ready.
func (k *kit) finishAll(w tree.WorkerID, queues ...string) {
	k.t.Helper()
	for more := true; more; {
		more = false
		for _, queue := range queues {
			for _, c := range k.claim(w, queue, 100) {
				k.settle(w, completed(&c))
				more = true
			}
		}
	}
}

// TestABulkWithOnlyOrphansNothingThatItMeans takes one entry a step, and lets everything run that can between two steps.
func TestABulkWithOnlyOrphansNothingThatItMeans(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	proceeds := tree.OnDead(tree.Proceed)
	for _, c := range []struct {
		name   string
		root   *tree.Node
		then   func() // after five leaves have died
		reopen bool
		steps  []int64 // jobs that have come back after each step
	}{
		{"it waits for all", parentOf(5, "top"), func() {}, false, []int64{1, 2, 3, 4, 5}},
		{"it tolerates two", parentOf(5, "top", tree.Tolerate(2)), func() {}, false, []int64{1, 2, 5}},
		{"it tolerates a share", parentOf(5, "top", tree.TolerateRatio(0.6)), func() {}, false, []int64{1, 5}},
		{"it is dead", parentOf(5, "top", proceeds), func() { k.kill(w, "top", 1) }, false, []int64{6}},
		{"it is reopened", parentOf(5, "top", proceeds), func() { k.finish(w, "top", 1) }, true, []int64{5}},
		{
			"it is further up", parentOf(0, "top", proceeds).Add(parentOf(2, "mid"), parentOf(3, "mid", proceeds)),
			func() { k.kill(w, "mid", 1) }, false,
			[]int64{5, 6},
		},
	} {
		ids := k.insert(c.root)
		k.kill(w, tree.DefaultQueue, 5)
		c.then()
		b := k.bulk(store.BulkSpec{
			Kind: store.BulkRetry, Filter: store.DeadFilter{Queue: tree.DefaultQueue}, Options: store.RestoreOptions{Only: true, Reopen: c.reopen},
			Pace: 10, Canary: &store.Canary{Trees: 1},
		})
		for _, jobs := range c.steps {
			k.pass(b.ID, time.Second)
			require.Equal(t, jobs, k.step(b.ID).Jobs, c.name)
			k.finishAll(w, tree.DefaultQueue, "mid", "top")
		}
		got := k.carryOn(b.ID)
		require.Equal(t, store.BulkDone, got.State, c.name)
		require.Zero(t, got.Refused, c.name)
		require.Equal(t, got.Matched, got.Done+got.Sums.Along, c.name)
		k.requireState(tree.Completed, ids...)
	}
}

func TestAPageWithOnlyTakesAlongWhatMatchesAndMayComeBack(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ids := k.deadTree(k.worker(), 4)
	k.exec(`UPDATE coppice.dead_jobs SET restores = $2 WHERE id = $1`, int64(ids[3]), store.MaxRestores)
	got, err := k.RestoreMatching(t.Context(), store.DeadFilter{IDs: ids[1:4]}, ids[1:2], store.RestoreOptions{Only: true}, me(), &store.PassedBy{})
	require.NoError(t, err)
	require.Empty(t, got.Refused, "what died too often is refused when its own page comes")
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Dead, tree.Dead}, k.states(ids...))
}

func TestAReopenedFinalizerIsNotStalledByWhatItToleratedBefore(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(parentOf(1, "top", tree.OnDead(tree.Proceed)).Add(parentOf(1, "mid", tree.Tolerate(1))))
	k.kill(w, tree.DefaultQueue, 2)
	k.finishAll(w, "mid", "top")
	require.Equal(t, 2, k.restore(store.RestoreOptions{Only: true, Reopen: true}, ids[3]).Reopened)
	require.Zero(t, k.number(`SELECT count(stalled_at) FROM coppice.jobs`))
}

func TestABulkTriesALargeRestoreThatFailsOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	const n = 5_001
	k.insert(parentOf(n, "top", tree.OnDead(tree.Proceed)))
	k.kill(k.worker(), tree.DefaultQueue, n)
	k.exec(`CREATE SEQUENCE tries;
		CREATE FUNCTION object() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nextval('tries'); RAISE EXCEPTION 'no'; END $$;
		CREATE TRIGGER object BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION object()`)
	for i, only := range []bool{true, false} {
		b := k.bulk(store.BulkSpec{Kind: store.BulkRetry, Filter: store.DeadFilter{Queue: tree.DefaultQueue}, Options: store.RestoreOptions{Only: only}})
		require.EqualValues(t, n, k.carryOn(b.ID).Failed)
		require.Equal(t, i+1, k.number(`SELECT last_value FROM tries`))
	}
}

func TestNothingJoinsAPageBelowAClosingParent(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(parentOf(4, "top", tree.OnDead(tree.Proceed)))
	k.kill(w, tree.DefaultQueue, 3)
	k.claim(w, tree.DefaultQueue, 1) // keeps the parent from ending
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, me(), nil)
	require.NoError(t, err)
	looked := false
	s := k.onCue(cue{"true AS top", func() { looked = true }})
	got, err := s.RestoreMatching(t.Context(), store.DeadFilter{IDs: ids[1:4]}, ids[1:2], store.RestoreOptions{Only: true}, me(), &store.PassedBy{})
	require.NoError(t, err)
	require.Equal(t, []store.Refusal{{ID: ids[1], Because: store.RefusedClosing, Ancestor: ids[0]}}, got.Refused)
	require.False(t, looked)
	_, err = s.Pool().Exec(t.Context(), `SELECT true AS top`) // every cue must come
	require.NoError(t, err)
}

// TestAnEntryThatJoinsABulkStepIsMatchedAgain has it come back and die again after it was matched, before its version is read.
func TestAnEntryThatJoinsABulkStepIsMatchedAgain(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	only := store.RestoreOptions{Only: true}
	ids := k.insert(parentOf(3, "top", tree.OnDead(tree.Proceed)))
	k.kill(w, tree.DefaultQueue, 3)
	b := k.bulk(store.BulkSpec{Kind: store.BulkRetry, Filter: store.DeadFilter{Queue: tree.DefaultQueue}, Options: only, Pace: 10})
	k.pass(b.ID, time.Second)
	s := k.onCue(cue{"true AS top", func() {}}, cue{"SELECT d.id, d.root_id, d.claim_seq", func() {
		k.restore(only, ids[3])
		k.kill(w, tree.DefaultQueue, 1)
	}})
	_, err := s.StepBulk(t.Context(), b.ID)
	require.NoError(t, err)
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Dead}, k.states(ids...))
}

func TestEntriesJoinAPageWhoseClosingParentEndsMeanwhile(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(parentOf(4, "top", tree.OnDead(tree.Proceed)))
	k.kill(w, tree.DefaultQueue, 3)
	last := k.claim(w, tree.DefaultQueue, 1)[0]
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, me(), nil)
	require.NoError(t, err)
	s := k.onCue(cue{"place = 'closing'", func() {}}, cue{"", func() {
		k.settle(w, completed(&last))
		_, err := k.Sweep(t.Context(), ids[0])
		require.NoError(t, err)
		k.requireState(tree.Dead, ids[0])
	}})
	got, err := s.RestoreMatching(t.Context(), store.DeadFilter{IDs: ids[1:4]}, ids[1:2], store.RestoreOptions{Only: true}, me(), &store.PassedBy{})
	require.NoError(t, err)
	require.Empty(t, got.Refused)
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Ready}, k.states(ids[:4]...))
}
