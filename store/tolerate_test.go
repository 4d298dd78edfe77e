package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestAShareThatNoDecimalFractionIsCountsAsWhatWasMeant(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	for all := 2; all <= 14; all++ {
		for _, died := range []int{1, all / 2, all - 1} {
			var leaves []*tree.Node
			for range all {
				leaves = append(leaves, wood())
			}
			enough := k.insert(tree.New(task{}, tree.TolerateRatio(float64(died)/float64(all))).Add(leaves...))[0]
			less := k.insert(tree.New(task{}, tree.TolerateRatio(float64(died)/float64(all)-0.001)).Add(leaves...))[0]
			ends := make([]store.Ending, 0, 2*all)
			for i, c := range k.claim(w, tree.DefaultQueue, 2*all) {
				end := completed(&c)
				if i%all < died {
					end = dead(&c)
				}
				ends = append(ends, end)
			}
			k.settle(w, ends...)
			require.Equal(t, tree.Ready, k.job(enough).State, "%d of %d", died, all)
			require.Equal(t, tree.Waiting, k.job(less).State, "%d of %d", died, all)
			k.cancel(enough, store.ScopeJob)
		}
	}
}
