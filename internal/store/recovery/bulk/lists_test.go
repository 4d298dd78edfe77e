package bulk_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestBulkRetryOfSeveralTreesFollowsDetachedJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	var roots []tree.ID
	for range 3 {
		roots = append(roots, k.MustInsert(tree.New(storetest.Task{}, tree.Queue("roots"), tree.OnDead(tree.Proceed)).Add(
			tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(
				tree.New(storetest.Task{}), tree.New(storetest.Task{}))))[0])
	}
	k.Kill(w, tree.DefaultQueue, 6)
	k.Kill(w, "parents", 3)
	k.CompleteNext(w, "roots", 3)
	k.Exec(`UPDATE coppice.dead_jobs SET on_dead = 'wait'`) // otherwise siblings are restored together
	b := k.MustStartBulk(bulk.Spec{
		// one entry per step
		Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{RootIDs: roots[:2]},
		Options: deadletter.RestoreOptions{Only: true, Detach: true}, Pace: 10,
	})
	got := k.MustStepBulk(b.ID)
	for ; !got.State.Ended(); got = k.MustStepBulk(b.ID) {
		k.Exec(`UPDATE coppice.bulks SET paced_at = paced_at - interval '1 second'`)
	}
	require.EqualValues(t, 6, got.Jobs)
	require.Equal(t, "3", k.QueryText(`SELECT count(*)::text FROM coppice.dead_jobs WHERE root_id = $1`, int64(roots[2])))
}
