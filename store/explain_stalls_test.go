package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// nested returns depth parents with the given options, each the only child of the previous, above the given nodes.
func nested(depth int, options []tree.Option, below ...*tree.Node) *tree.Node {
	n := tree.New(task{}, options...).Add(below...)
	for range depth - 1 {
		n = tree.New(task{}, options...).Add(n)
	}
	return n
}

func TestAStallIsExplainedAtItsAncestorsAndNowhereElse(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	doomed := func() *tree.Node { return tree.New(task{}, tree.Queue("doomed")) }
	ids := k.insert(tree.New(task{}).Add(
		nested(2, nil, doomed()),
		nested(2, []tree.Option{tree.OnDead(tree.Proceed)}, doomed(), tree.New(task{})),
		doomed(),
	))
	root, a, b, leaf, tolerant, own := ids[0], ids[1], ids[2], ids[3], ids[4], ids[8]
	k.kill(w, "doomed", 3)

	e, err := k.Explain(t.Context(), root)
	require.NoError(t, err)
	by := func(id, parent tree.ID, indirect bool) store.Obstacle {
		return store.Obstacle{
			Because: store.BecauseStalled, Since: k.job(parent).StalledAt, Count: 1, Indirect: indirect,
			Jobs: []store.ObstacleJob{{ID: id, Kind: "task", State: tree.Dead}}, Cause: id, Why: "fatal: no such file",
		}
	}
	require.Equal(t, []store.Obstacle{by(own, root, false), by(leaf, b, true)}, e.Reasons[:2])
	require.Equal(t, []store.Because{store.BecauseStalled, store.BecauseChildren}, k.because(a))
	require.Equal(t, by(leaf, b, true), k.obstacle(a, store.BecauseStalled))
	require.Equal(t, []store.Because{store.BecauseChildren}, k.because(tolerant))
	stalled, err := k.StalledJobs(t.Context(), root)
	require.NoError(t, err)
	require.Equal(t, map[tree.ID]tree.ID{root: own, a: leaf, b: leaf}, stalled)

	_, err = k.SetHidden(t.Context(), "doomed", true, me())
	require.NoError(t, err)
	e, err = k.Redacted().Explain(t.Context(), a)
	require.NoError(t, err)
	require.Equal(t, "fatal: "+store.Hidden, e.Reasons[0].Why)

	k.restore(store.RestoreOptions{}, leaf)
	require.Equal(t, []store.Because{store.BecauseChildren}, k.because(root))
}

func TestAStallByAParentThatFailedFastNamesTheLeaf(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(nested(2, nil, nested(3, []tree.Option{tree.OnDead(tree.Fail)}, tree.New(task{}), tree.New(task{}, tree.Queue("doomed")))))
	failed, leaf := ids[2], ids[6]
	k.kill(w, "doomed", 1)
	_, err := k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	for _, id := range ids[:2] {
		o := k.obstacle(id, store.BecauseStalled)
		require.Equal(t, []any{failed, leaf, "fatal: no such file"}, []any{o.Jobs[0].ID, o.Cause, o.Why})
	}

	k.delete(leaf)
	require.Equal(t, failed, k.obstacle(ids[0], store.BecauseStalled).Cause)
}

// Many stalled parents below a long chain would cost their product if each had a walk of its own.
func TestExplainingStallsIsLinearInDepthAndWidth(t *testing.T) {
	t.Parallel()
	for _, analyzed := range []string{"never", "when empty", "when full"} {
		t.Run(analyzed, func(t *testing.T) {
			t.Parallel()
			if testing.Short() && analyzed != "never" {
				t.Skip("slow: builds the tree again")
			}
			testStallsAreLinear(t, analyzed)
		})
	}
}

func testStallsAreLinear(t *testing.T, analyzed string) {
	t.Helper()
	const depth, width = 400, 400
	k := newKit(t)
	if analyzed == "when empty" {
		k.exec(`ANALYZE coppice.jobs, coppice.dead_jobs, coppice.history`)
	}
	w := k.worker()
	parents := make([]*tree.Node, width)
	for i := range parents {
		parents[i] = nested(1, nil, tree.New(task{}))
	}
	root := k.insert(nested(depth, nil, parents...))[0]
	k.kill(w, tree.DefaultQueue, width)
	if analyzed == "when full" {
		k.exec(`ANALYZE coppice.jobs, coppice.dead_jobs, coppice.history`)
	}

	s, r := k.recorded()
	e, err := s.ExplainTree(t.Context(), root, 5)
	require.NoError(t, err)
	for _, job := range e.Jobs {
		require.Equal(t, width, job.Reasons[0].Count)
		require.Len(t, job.Reasons[0].Jobs, 10)
	}
	require.Equal(t, []any{store.BecauseStalled, depth + width}, []any{e.Crowds[0].Because, e.Crowds[0].Count})
	trees, _, err := s.Trees(t.Context(), store.TreeFilter{Totals: true})
	require.NoError(t, err)
	require.Equal(t, store.TreeTotals{Live: depth + width, Dead: width}, trees[0].Totals)
	for sql, pages := range k.pagesOf(r.sent) {
		require.Less(t, pages, 10*(depth+width), "pages of %s", sql)
	}
}
