package bulk_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// fanOutNext claims the next job of a queue and fans it out into n children in another queue.
func fanOutNext(k *storetest.Fixture, w tree.WorkerID, queue string, n int, into string) {
	k.T.Helper()
	claims := k.MustClaim(w, queue, 1)
	require.Len(k.T, claims, 1)
	children := make([]*tree.Node, n)
	for i := range children {
		children[i] = tree.New(storetest.Task{}, tree.Queue(into))
	}
	plan, err := tree.NewFanOut(children...)
	require.NoError(k.T, err)
	_, err = enqueue.FanOut(k.T.Context(), pgdb.Of(k), w, claims[0].Fence, plan)
	require.NoError(k.T, err)
}

func TestStopConditionCountsChildrenOfRestoredJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 2)
	spec := storetest.RetryAll()
	spec.Pace, spec.Stop = 0.0001, &bulk.Stop{Share: 0.5, After: 2}
	b := k.MustStartBulk(spec)
	evaluate := func() *bulk.StepResult {
		advanceClock(k, b.ID, time.Second)
		return k.MustStepBulk(b.ID)
	}
	require.EqualValues(t, 1, evaluate().Jobs)
	fanOutNext(k, w, tree.DefaultQueue, 5, "children")
	k.CompleteNext(w, "children", 2)
	k.Kill(w, "children", 2)
	require.Equal(t, dlq.BulkRunning, evaluate().State, "two of four are not above a half")
	fanOutNext(k, w, "children", 3, "grandchildren")
	k.Kill(w, "grandchildren", 1)
	got := evaluate()
	require.Equal(t, dlq.BulkStopped, got.State)
	require.Contains(t, got.Why, "3 of 5 finished jobs")

	fanOutNext(k, w, "grandchildren", 1, "late")
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE queue = 'late' AND judged`), "nothing is monitored after the stop")
}

func TestCanaryFailsWhenChildAddedToRestoredJobDies(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.ParentOf(0, "top", tree.Open(time.Hour), tree.OnDead(tree.Proceed)))
	_, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	k.InsertDead(w, 1)
	spec := storetest.RetryAll()
	spec.Canary = &bulk.Canary{Trees: 1}
	b := k.MustStartBulk(spec)
	k.RunBulk(b.ID)
	_, err = enqueue.AddChildren(t.Context(), pgdb.Of(k), ids[0], storetest.FanOutOf(t, tree.New(storetest.Task{})))
	require.NoError(t, err)
	_, err = enqueue.Seal(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.Kill(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "top", 1)
	require.Equal(t, dlq.BulkStopped, k.MustStepBulk(b.ID).State)
}

func TestCanaryWaitsForLiveFinalizersItUnblocks(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for end, want := range map[settle.Kind]dlqtype.BulkState{
		settle.Completed: dlq.BulkDone, settle.Dead: dlq.BulkStopped, settle.Cancelled: dlq.BulkStopped,
	} {
		ids := k.MustInsert(storetest.ParentOf(0, "top").Add(storetest.ParentOf(1, "mid")))
		k.Kill(w, tree.DefaultQueue, 1)
		b := k.MustStartBulk(bulk.Spec{
			Kind: dlq.BulkRetry, IDs: append(ids[2:], k.InsertDead(w, 1)...), Canary: &bulk.Canary{Trees: 1},
		})
		k.RunBulk(b.ID)
		for _, queue := range []string{tree.DefaultQueue, "mid"} {
			k.CompleteNext(w, queue, 1)
			require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State, "a finalizer is ready")
		}
		retry := storetest.Failed(&k.MustClaim(w, "top", 1)[0])
		retry.Delay = time.Hour
		k.MustSettle(w, retry)
		require.Equal(t, dlq.BulkCanary, k.MustStepBulk(b.ID).State, "the root will be tried again")
		k.Exec(`UPDATE coppice.jobs SET run_at = now()`)
		root := &k.MustClaim(w, "top", 1)[0]
		last := storetest.Outcome(root, end)
		if end == settle.Dead {
			last = storetest.Dead(root)
		}
		k.MustSettle(w, last)
		require.Equal(t, want, k.RunBulk(b.ID).State)
		k.FinishAll(w, tree.DefaultQueue)
	}
}
