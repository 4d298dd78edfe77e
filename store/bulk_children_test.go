package store_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// fanOutNext has the next job of a queue fan out into n children in another.
func (k *kit) fanOutNext(w tree.WorkerID, queue string, n int, into string) {
	k.t.Helper()
	claims := k.claim(w, queue, 1)
	require.Len(k.t, claims, 1)
	children := make([]*tree.Node, n)
	for i := range children {
		children[i] = tree.New(task{}, tree.Queue(into))
	}
	plan, err := tree.NewFanOut(children...)
	require.NoError(k.t, err)
	_, err = k.FanOut(k.t.Context(), w, claims[0].Fence, plan)
	require.NoError(k.t, err)
}

func TestTheConditionToStopCountsTheChildrenOfRestoredJobs(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.corpses(w, 2)
	spec := every()
	spec.Pace, spec.Stop = 0.0001, &store.BulkStop{Share: 0.5, After: 2}
	b := k.bulk(spec)
	look := func() *store.BulkStep {
		k.pass(b.ID, time.Second)
		return k.step(b.ID)
	}
	require.EqualValues(t, 1, look().Jobs)
	k.fanOutNext(w, tree.DefaultQueue, 5, "children")
	k.finish(w, "children", 2)
	k.kill(w, "children", 2)
	require.Equal(t, store.BulkRunning, look().State, "two of four are not above a half")
	k.fanOutNext(w, "children", 3, "grandchildren")
	k.kill(w, "grandchildren", 1)
	got := look()
	require.Equal(t, store.BulkStopped, got.State)
	require.Contains(t, got.Why, "3 of 5 finished jobs")

	k.fanOutNext(w, "grandchildren", 1, "late")
	require.Zero(t, k.number(`SELECT count(bulk_id) FROM coppice.jobs WHERE queue = 'late'`), "nothing is judged any more")
}

func TestACanaryFailsWhenAChildDiesThatWasAddedToARestoredJob(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(parentOf(0, "top", tree.Open(time.Hour), tree.OnDead(tree.Proceed)))
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, me(), nil)
	require.NoError(t, err)
	k.corpses(w, 1)
	spec := every()
	spec.Canary = &store.Canary{Trees: 1}
	b := k.bulk(spec)
	k.carry(b.ID)
	_, err = k.AddChildren(t.Context(), ids[0], fanOutOf(t, tree.New(task{})))
	require.NoError(t, err)
	_, err = k.Seal(t.Context(), ids[0])
	require.NoError(t, err)
	k.kill(w, tree.DefaultQueue, 1)
	k.finish(w, "top", 1)
	require.Equal(t, store.BulkStopped, k.step(b.ID).State)
}

func TestACanaryWaitsForTheLiveFinalizersThatItLetsRun(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	for end, want := range map[store.End]store.BulkState{store.EndCompleted: store.BulkDone, store.EndDead: store.BulkStopped, store.EndCancelled: store.BulkStopped} {
		ids := k.insert(parentOf(0, "top").Add(parentOf(1, "mid")))
		k.kill(w, tree.DefaultQueue, 1)
		b := k.bulk(store.BulkSpec{Kind: store.BulkRetry, IDs: append(ids[2:], k.corpses(w, 1)...), Canary: &store.Canary{Trees: 1}})
		k.carry(b.ID)
		for _, queue := range []string{tree.DefaultQueue, "mid"} {
			k.finish(w, queue, 1)
			require.Equal(t, store.BulkCanary, k.step(b.ID).State, "a finalizer is ready")
		}
		retry := failed(&k.claim(w, "top", 1)[0])
		retry.Delay = time.Hour
		k.settle(w, retry)
		require.Equal(t, store.BulkCanary, k.step(b.ID).State, "the root will be tried again")
		k.exec(`UPDATE coppice.jobs SET run_at = now()`)
		root := &k.claim(w, "top", 1)[0]
		last := ending(root, end)
		if end == store.EndDead {
			last = dead(root)
		}
		k.settle(w, last)
		require.Equal(t, want, k.carry(b.ID).State)
		k.finishAll(w, tree.DefaultQueue)
	}
}
