package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestABulkRetryOfSeveralTreesFollowsWhatItDetaches(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	var roots []tree.ID
	for range 3 {
		roots = append(roots, k.insert(tree.New(task{}, tree.Queue("roots"), tree.OnDead(tree.Proceed)).Add(
			tree.New(task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(tree.New(task{}), tree.New(task{}))))[0])
	}
	k.kill(w, tree.DefaultQueue, 6)
	k.kill(w, "parents", 3)
	k.finish(w, "roots", 3)
	k.exec(`UPDATE coppice.dead_jobs SET on_dead = 'wait'`) // otherwise siblings are restored together
	b := k.bulk(store.BulkSpec{
		Kind: store.BulkRetry, Filter: store.DeadFilter{RootIDs: roots[:2]}, Options: store.RestoreOptions{Only: true, Detach: true}, Pace: 10, // one entry per step
	})
	got := k.step(b.ID)
	for ; !got.State.Ended(); got = k.step(b.ID) {
		k.exec(`UPDATE coppice.bulks SET paced_at = paced_at - interval '1 second'`)
	}
	require.EqualValues(t, 6, got.Jobs)
	require.Equal(t, "3", k.text(`SELECT count(*)::text FROM coppice.dead_jobs WHERE root_id = $1`, int64(roots[2])))
}
