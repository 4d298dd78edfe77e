package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// nested returns depth parents with the given options, each the only child of the previous, above the given nodes.
func nested(depth int, options []tree.Option, below ...*tree.Node) *tree.Node {
	n := tree.New(storetest.Task{}, options...).Add(below...)
	for range depth - 1 {
		n = tree.New(storetest.Task{}, options...).Add(n)
	}
	return n
}

func TestStallIsExplainedOnlyAtAncestors(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	failing := func() *tree.Node { return tree.New(storetest.Task{}, tree.Queue("failing")) }
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(
		nested(2, nil, failing()),
		nested(2, []tree.Option{tree.OnDead(tree.Proceed)}, failing(), tree.New(storetest.Task{})),
		failing(),
	))
	root, a, b, leaf, tolerant, own := ids[0], ids[1], ids[2], ids[3], ids[4], ids[8]
	k.Kill(w, "failing", 3)

	e, err := k.Explain(t.Context(), root)
	require.NoError(t, err)
	by := func(id, parent tree.ID, indirect bool) store.Obstacle {
		return store.Obstacle{
			Because: store.BecauseStalled, Since: k.MustJob(parent).StalledAt, Count: 1, Indirect: indirect,
			Jobs: []store.ObstacleJob{{ID: id, Kind: "task", State: tree.Dead}}, Cause: id, Why: "fatal: no such file",
		}
	}
	require.Equal(t, []store.Obstacle{by(own, root, false), by(leaf, b, true)}, e.Reasons[:2])
	require.Equal(t, []store.Because{store.BecauseStalled, store.BecauseChildren}, k.Reasons(a))
	require.Equal(t, by(leaf, b, true), k.Obstacle(a, store.BecauseStalled))
	require.Equal(t, []store.Because{store.BecauseChildren}, k.Reasons(tolerant))
	stalled, err := k.StalledJobs(t.Context(), root)
	require.NoError(t, err)
	require.Equal(t, map[tree.ID]tree.ID{root: own, a: leaf, b: leaf}, stalled)

	_, err = k.SetHidden(t.Context(), "failing", true, storetest.Actor())
	require.NoError(t, err)
	e, err = k.Redacted().Explain(t.Context(), a)
	require.NoError(t, err)
	require.Equal(t, "fatal: "+store.Hidden, e.Reasons[0].Why)

	k.MustRestore(deadletter.RestoreOptions{}, leaf)
	require.Equal(t, []store.Because{store.BecauseChildren}, k.Reasons(root))
}

func TestStallByFailFastParentNamesLeaf(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(nested(2, nil, nested(3, []tree.Option{tree.OnDead(tree.Fail)}, tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("failing")))))
	failed, leaf := ids[2], ids[6]
	k.Kill(w, "failing", 1)
	_, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	for _, id := range ids[:2] {
		o := k.Obstacle(id, store.BecauseStalled)
		require.Equal(t, []any{failed, leaf, "fatal: no such file"}, []any{o.Jobs[0].ID, o.Cause, o.Why})
	}

	k.MustDeleteDead(leaf)
	require.Equal(t, failed, k.Obstacle(ids[0], store.BecauseStalled).Cause)
}

// Many stalled parents below a long chain would cost their product if each had a walk of its own.
func TestExplainingStallsIsLinearInDepthAndWidth(t *testing.T) {
	t.Parallel()
	for _, analyzed := range []string{"never", "when empty", "when full"} {
		t.Run(analyzed, func(t *testing.T) {
			t.Parallel()
			if testspeed.Short(t) && analyzed != "never" {
				t.Skip("slow: builds the tree again")
			}
			testStallsAreLinear(t, analyzed)
		})
	}
}

func testStallsAreLinear(t *testing.T, analyzed string) {
	t.Helper()
	const depth, width = 400, 400
	k := storetest.New(t)
	if analyzed == "when empty" {
		k.Exec(`ANALYZE coppice.jobs, coppice.dead_jobs, coppice.history`)
	}
	w := k.Worker()
	parents := make([]*tree.Node, width)
	for i := range parents {
		parents[i] = nested(1, nil, tree.New(storetest.Task{}))
	}
	root := k.MustInsert(nested(depth, nil, parents...))[0]
	k.Kill(w, tree.DefaultQueue, width)
	if analyzed == "when full" {
		k.Exec(`ANALYZE coppice.jobs, coppice.dead_jobs, coppice.history`)
	}

	s, r := k.WithRecorder()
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
	for sql, pages := range k.PagesOf(r.Sent) {
		require.Less(t, pages, 10*(depth+width), "pages of %s", sql)
	}
}
