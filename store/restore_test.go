package store_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// restore brings dead letters back and expects that none is refused.
func (k *kit) restore(o store.RestoreOptions, ids ...tree.ID) *store.Restored {
	k.t.Helper()
	got, err := k.Restore(k.t.Context(), ids, o, me())
	require.NoError(k.t, err)
	require.Empty(k.t, got.Refused)
	return got
}

// states of jobs, in order.
func (k *kit) states(ids ...tree.ID) []tree.State {
	k.t.Helper()
	out := make([]tree.State, len(ids))
	for i, id := range ids {
		out[i] = k.job(id).State
	}
	return out
}

// deadTree inserts a root in queue parents with n children and has all of them die; the root's policy lets it run then,
// and it dies too.
func (k *kit) deadTree(w tree.WorkerID, n int) []tree.ID {
	k.t.Helper()
	root := tree.New(task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed))
	for range n {
		root.Add(tree.New(task{}))
	}
	ids := k.insert(root)
	k.kill(w, tree.DefaultQueue, n)
	k.kill(w, "parents", 1)
	return ids
}

// kill claims n jobs of a queue and has them die.
func (k *kit) kill(w tree.WorkerID, queue string, n int) {
	k.t.Helper()
	claims := k.claim(w, queue, n)
	require.Len(k.t, claims, n)
	var ends []store.Ending
	for i := range claims {
		ends = append(ends, dead(&claims[i]))
	}
	k.settle(w, ends...)
}

// finish claims n jobs of a queue and completes them.
func (k *kit) finish(w tree.WorkerID, queue string, n int) {
	k.t.Helper()
	claims := k.claim(w, queue, n)
	require.Len(k.t, claims, n)
	var ends []store.Ending
	for i := range claims {
		ends = append(ends, completed(&claims[i]))
	}
	k.settle(w, ends...)
}

func TestRestoreOfAJobThatStandsAlone(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(tree.New(task{}, tree.Priority(3)))
	k.kill(w, tree.DefaultQueue, 1)
	got := k.restore(store.RestoreOptions{}, ids[0])
	require.Equal(t, 1, got.Entries)
	require.Equal(t, 1, got.Jobs)
	require.Equal(t, []string{tree.DefaultQueue}, got.Woken)
	row := k.job(ids[0])
	require.Equal(t, tree.Ready, row.State)
	require.Zero(t, row.Attempt)
	require.Equal(t, 3, row.Priority)
	require.EqualValues(t, 2, row.ClaimSeq)
	k.finish(w, tree.DefaultQueue, 1)
}

func TestRestoreBringsBackDeadSiblingsAndTheFinalizersAbove(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.deadTree(w, 3)
	got := k.restore(store.RestoreOptions{}, ids[2])
	require.Equal(t, store.Restored{
		Entries: 1, Trees: 1, Jobs: 4, Waiting: 1, Roots: []tree.ID{ids[0]}, Woken: []string{tree.DefaultQueue},
	}, *got)
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Ready}, k.states(ids...))
	k.finish(w, tree.DefaultQueue, 3)
	k.finish(w, "parents", 1)
	require.Equal(t, tree.Completed, k.job(ids[0]).State)
}

func TestOnlyNarrowsARestoreToTheEntryItsAncestorsAndWhatIsBelow(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.deadTree(w, 3)
	got := k.restore(store.RestoreOptions{Only: true}, ids[2])
	require.Equal(t, 2, got.Jobs)
	require.Equal(t, 2, got.Left)
	require.Equal(t, []tree.State{tree.Waiting, tree.Dead, tree.Ready, tree.Dead}, k.states(ids...))
	require.Equal(t, [4]int{1, 0, 2, 0}, counters(k.job(ids[0])))
	k.finish(w, tree.DefaultQueue, 1)
	require.Equal(t, tree.Ready, k.job(ids[0]).State, "its policy lets it run")
	k.restore(store.RestoreOptions{Only: true}, ids[1], ids[3])
	require.Equal(t, tree.Waiting, k.job(ids[0]).State)
	k.finish(w, tree.DefaultQueue, 2)
	k.finish(w, "parents", 1)
}

func TestARunningFinalizerWaitsAgainAndItsClaimIsVoid(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(tree.New(task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(tree.New(task{})))
	k.kill(w, tree.DefaultQueue, 1)
	claims := k.claim(w, "parents", 1)
	require.Len(t, claims, 1)
	got := k.restore(store.RestoreOptions{}, ids[1])
	require.Equal(t, 1, got.Stopped)
	require.Equal(t, 1, got.Again)
	require.Equal(t, []tree.WorkerID{w}, got.Workers)
	row := k.job(ids[0])
	require.Equal(t, tree.Waiting, row.State)
	require.Zero(t, row.Attempt, "the attempt is given back")
	for _, e := range []store.Ending{completed(&claims[0]), dead(&claims[0]), failed(&claims[0]), ending(&claims[0], store.EndReleased)} {
		settled, err := k.Settle(t.Context(), w, []store.Ending{e})
		require.NoError(t, err)
		require.Len(t, settled.Lost, 1, "its claim is void")
	}
	k.finish(w, tree.DefaultQueue, 1)
	k.finish(w, "parents", 1)
}

func TestAnOrphanIsRefusedAndReopenBringsItsAncestorsBack(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(tree.New(task{}, tree.Queue("top")).Add(
		tree.New(task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(tree.New(task{}, tree.Priority(-1)), tree.New(task{}))))
	k.kill(w, tree.DefaultQueue, 1)
	k.finish(w, tree.DefaultQueue, 1)
	k.finish(w, "parents", 1)
	k.finish(w, "top", 1)
	got, err := k.Restore(t.Context(), []tree.ID{ids[2]}, store.RestoreOptions{}, me())
	require.NoError(t, err)
	require.Equal(t, []store.Refusal{{ID: ids[2], Because: store.RefusedOrphan, Ancestor: ids[1]}}, got.Refused)
	require.Zero(t, got.Jobs)

	again := k.restore(store.RestoreOptions{Reopen: true}, ids[2])
	require.Equal(t, 2, again.Reopened)
	require.Equal(t, []tree.State{tree.Waiting, tree.Waiting, tree.Ready, tree.Completed}, k.states(ids...))
	k.finish(w, tree.DefaultQueue, 1)
	claims := k.claim(w, "parents", 1)
	require.Len(t, claims, 1)
	kids, err := k.Results(t.Context(), ids[1], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, kids, 2)
	k.settle(w, completed(&claims[0]))
	k.finish(w, "top", 1)
}

func TestDetachRestoresAnOrphanAsARoot(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(tree.New(task{}, tree.Queue("top"), tree.OnDead(tree.Proceed)).Add(
		tree.New(task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(tree.New(task{}, tree.Priority(-1)), tree.New(task{}))))
	k.kill(w, tree.DefaultQueue, 1)
	k.finish(w, tree.DefaultQueue, 1)
	k.kill(w, "parents", 1)
	k.finish(w, "top", 1)
	got := k.restore(store.RestoreOptions{Detach: true}, ids[2])
	require.Equal(t, 1, got.Detached)
	require.Equal(t, 2, got.Jobs)
	row := k.job(ids[1])
	require.Equal(t, ids[1], row.RootID)
	require.Zero(t, row.ParentID)
	require.Equal(t, ids[1], k.job(ids[3]).RootID, "history too")
	for root, detail := range map[tree.ID]string{ids[0]: `{"to" : ` + ids[1].String() + `}`, ids[1]: `{"from" : ` + ids[0].String() + `}`} {
		require.Equal(t, detail, k.text(`SELECT detail::text FROM coppice.audit WHERE root_id = $1 AND action = 'detach'`, int64(root)))
	}
	k.finish(w, tree.DefaultQueue, 1)
	k.finish(w, "parents", 1)
}

func TestDelayAndSpreadPutOffWhatCouldRun(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.deadTree(w, 4)
	k.restore(store.RestoreOptions{Delay: time.Hour, Spread: 5 * time.Hour, Priority: new(7)}, ids[0])
	require.Equal(t, []tree.State{tree.Waiting, tree.Scheduled, tree.Scheduled, tree.Scheduled, tree.Scheduled}, k.states(ids...))
	require.Equal(t, 7, k.job(ids[0]).Priority)
	require.InDelta(t, 2*time.Hour, k.job(ids[1]).DueIn, float64(time.Minute))
	require.InDelta(t, 5*time.Hour, k.job(ids[4]).DueIn, float64(time.Minute))
	k.exec(`UPDATE coppice.jobs SET run_at = now()`)
	k.finish(w, tree.DefaultQueue, 4)
	k.finish(w, "parents", 1)
}

func TestARestoreNeitherRerunsNorRewritesWhatSucceeded(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	for _, o := range []store.RestoreOptions{{}, {Only: true, Priority: new(7)}, {Reopen: true}} {
		ids := k.insert(parentOf(1, "top", tree.OnDead(tree.Proceed)).Add(parentOf(0, "good").Add(tree.New(task{}, tree.Queue("good")))))
		k.finishAll(w, "good")
		k.kill(w, tree.DefaultQueue, 1)
		if o.Reopen {
			k.finish(w, "top", 1)
		} else {
			k.kill(w, "top", 1)
		}
		const rows = `SELECT string_agg(format('%s %s %s', xmin, ctid, h), ', ' ORDER BY id) FROM coppice.history h WHERE queue = 'good'`
		before := k.text(rows)
		k.restore(o, ids[1])
		require.Empty(t, k.claim(w, "good", 1))
		k.finishAll(w, tree.DefaultQueue, "top")
		k.requireState(tree.Completed, ids...)
		require.Equal(t, before, k.text(rows), "every column, and the version of each row")
	}
}

func TestAFinalizerThatKillsItsWorkersIsADeadLetterAndItsRetryHasTheSameResults(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ids := k.insert(parentOf(3, "top", tree.MaxAttempts(3)))
	w := k.worker()
	k.finish(w, tree.DefaultQueue, 3)
	before, err := k.Results(t.Context(), ids[0], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, before, 3)
	for range 3 {
		mortal := k.worker()
		require.Len(t, k.claim(mortal, "top", 1), 1)
		k.expire(mortal)
		k.rescue(10)
	}
	row := k.job(ids[0])
	require.Equal(t, tree.ReasonLost, row.Reason)
	require.Contains(t, row.Error, "its lease ran out while it held the job")
	require.Equal(t, 1, k.restore(store.RestoreOptions{}, ids[0]).Jobs)
	after, err := k.Results(t.Context(), ids[0], 0, 0, 10)
	require.NoError(t, err)
	require.Equal(t, before, after)
	k.finish(w, "top", 1)
}
