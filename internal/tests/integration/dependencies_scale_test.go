package integration_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestASettleReadsNoBlockedJobsOfOtherTrees(t *testing.T) {
	t.Parallel()
	const trees = 100
	k := storetest.New(t)
	w := k.Worker()
	for range trees {
		k.MustInsert(tree.New(storetest.Task{}))
	}
	k.Exec(`ANALYZE coppice.jobs`) // while none is blocked
	for range trees {
		k.MustInsert(storetest.Tree(keyed("a"), keyed("b a")))
	}
	outcomes := pgdb.Column(pgdb.Pointers(k.MustClaim(w, "a", trees)), storetest.Completed)
	work := k.WorkOf(func(ctx context.Context, s *store.Store) error {
		return storetest.ErrorOf(settle.Settle(ctx, pgdb.Of(s), w, outcomes))
	})
	require.Less(t, work.Rows, float64(trees*trees))
}

// BenchmarkDependencies inserts and runs a graph whose layers have ten jobs, each after all of the layer before.
func BenchmarkDependencies(b *testing.B) {
	const width = 10
	for _, edges := range []int{1_000, 10_000} {
		b.Run(fmt.Sprintf("edges=%d", edges), func(b *testing.B) {
			k := storetest.New(b)
			w, layers := k.Worker(), 1+edges/(width*width)
			for b.Loop() {
				root := storetest.Tree()
				var keys []string
				for n := range layers * width {
					keys = append(keys, strconv.Itoa(n))
					before := keys[max(0, n/width-1)*width : n/width*width]
					root.Add(tree.New(storetest.Task{}, tree.Queue("steps"), tree.Key(keys[n]), tree.After(before...)))
				}
				k.MustInsert(root)
				for range layers {
					k.MustSettle(w, pgdb.Column(pgdb.Pointers(k.MustClaim(w, "steps", width)), storetest.Completed)...)
				}
			}
		})
	}
}
