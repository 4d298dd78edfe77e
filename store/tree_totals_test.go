package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestListedTreesAreCountedAtEveryDepth(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, depth := range []int{1, 3} {
		ids := k.MustInsert(nested(depth, nil,
			tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("good")), tree.New(storetest.Task{}, tree.Queue("bad")), tree.New(storetest.Task{}, tree.Queue("bad")), tree.New(storetest.Task{})))
		k.MustCancel(ids[depth], store.ScopeJob)
	}
	k.CompleteNext(w, "good", 2)
	k.Kill(w, "bad", 4)
	k.MustCancel(k.MustInsert(nested(2, nil, tree.New(storetest.Task{})))[0], store.ScopeTree)

	trees, _, err := k.Trees(t.Context(), store.TreeFilter{Finished: true, Totals: true})
	require.NoError(t, err)
	require.Len(t, trees, 3)
	require.Equal(t, store.TreeTotals{Cancelled: 3}, trees[0].Totals)
	require.Equal(t, store.TreeTotals{Live: 4, Completed: 1, Cancelled: 1, Dead: 2}, trees[1].Totals)
	require.Equal(t, storetype.Counters{Pending: 1}, trees[1].Counters)
	require.Equal(t, store.TreeTotals{Live: 2, Completed: 1, Cancelled: 1, Dead: 2}, trees[2].Totals)
}

func TestTreePageCountsBoundedNumberOfJobs(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	const share, wide = 1_000, 3_000
	k := storetest.New(t)
	var trees []*tree.Node
	for range store.MaxPage - 2 {
		trees = append(trees, nested(1, nil, tree.New(storetest.Task{})))
	}
	k.MustInsert(trees...)
	k.MustInsert(nested(2, nil, storetest.Tasks(wide)...))
	k.MustInsert(nested(1, nil, storetest.Tasks(wide)...))

	s, r := k.WithRecorder()
	page, _, err := s.Trees(t.Context(), store.TreeFilter{Totals: true, Limit: store.MaxPage})
	require.NoError(t, err)
	require.Equal(t, store.TreeTotals{Live: wide + 1}, page[0].Totals, "one level is counted by the root")
	require.Equal(t, store.TreeTotals{Live: share + 2, More: true}, page[1].Totals)
	for sql, pages := range k.PagesOf(r.Sent) {
		require.Less(t, pages, 30*store.MaxPage, "pages of %s", sql)
	}
}
