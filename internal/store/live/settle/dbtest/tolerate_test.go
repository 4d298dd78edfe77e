package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestTolerateRatioHandlesInexactFractions(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for all := 2; all <= 14; all++ {
		for _, died := range []int{1, all / 2, all - 1} {
			var leaves []*tree.Node
			for range all {
				leaves = append(leaves, storetest.Tree())
			}
			enough := k.MustInsert(tree.New(storetest.Task{}, tree.TolerateRatio(float64(died)/float64(all))).Add(leaves...))[0]
			less := k.MustInsert(tree.New(storetest.Task{}, tree.TolerateRatio(float64(died)/float64(all)-0.001)).Add(leaves...))[0]
			ends := make([]settle.Outcome, 0, 2*all)
			for i, c := range k.MustClaim(w, tree.DefaultQueue, 2*all) {
				end := storetest.Completed(&c)
				if i%all < died {
					end = storetest.Dead(&c)
				}
				ends = append(ends, end)
			}
			k.MustSettle(w, ends...)
			require.Equal(t, tree.Ready, k.MustJob(enough).State, "%d of %d", died, all)
			require.Equal(t, tree.Waiting, k.MustJob(less).State, "%d of %d", died, all)
			k.MustCancel(enough, store.ScopeJob)
		}
	}
}
