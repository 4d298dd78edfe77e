package tree_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/tree"
)

// The test adds children one by one, in chunks, and compares each chunk with a plan made of all its children at once.
func TestBuilderMakesTheSamePlanAsNewFanOut(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var b tree.FanOutBuilder
		for range rapid.IntRange(1, 3).Draw(t, "chunks") {
			var nodes []*tree.Node
			for range rapid.IntRange(0, 5).Draw(t, "children") {
				n := tree.New(page{rapid.StringMatching(`[a-z]{0,9}`).Draw(t, "name")})
				for range rapid.IntRange(0, 3).Draw(t, "grandchildren") {
					n.Add(tree.New(page{}).Add(tree.New(page{})))
				}
				nodes = append(nodes, n)
				fit, err := b.Add(n)
				require.NoError(t, err)
				require.Equal(t, tree.FitAdded, fit)
			}
			want, err := tree.NewFanOut(nodes...)
			require.NoError(t, err)
			bytes := 0
			for i := range want.Specs {
				bytes += len(want.Specs[i].Args)
			}
			require.Equal(t, [3]int{want.Roots, len(want.Specs), bytes}, [3]int{b.Children(), b.Nodes(), b.ArgsBytes()})
			got, err := b.Plan()
			require.NoError(t, err)
			require.Equal(t, [2]any{want.Roots, len(nodes) == 0 || got.FanOut}, [2]any{got.Roots, true})
			require.Len(t, got.Specs, len(want.Specs))
			for i := range want.Specs {
				w, s := want.Specs[i], got.Specs[i]
				require.Equal(t, [3]int{w.Parent, w.Root, w.Children}, [3]int{s.Parent, s.Root, s.Children})
				require.Equal(t, w.Args, s.Args)
			}
			require.Zero(t, b.Children()+b.Nodes()+b.ArgsBytes())
		}
	})
}

func TestBuilderAcceptsAKeyOnceAndNumbersChildrenAcrossPlans(t *testing.T) {
	t.Parallel()
	var b tree.FanOutBuilder
	for range 2 {
		for _, want := range []tree.Fit{tree.FitAdded, tree.FitFound} {
			fit, err := b.Add(tree.New(page{}, tree.Key("a")).Add(tree.New(page{})))
			require.NoError(t, err)
			require.Equal(t, want, fit)
		}
		require.Equal(t, [2]int{1, 2}, [2]int{b.Children(), b.Nodes()})
		plan, err := b.Plan()
		require.NoError(t, err, "each chunk has its own keys")
		require.Len(t, plan.Specs, 2)
	}
	_, err := b.Add(tree.New(page{}).Add(tree.New(page{}, tree.Queue(""))))
	require.ErrorContains(t, err, "child[4]/0 (kind \"page\"): queue")

	b = tree.FanOutBuilder{}
	_, err = b.Add(nil)
	require.ErrorContains(t, err, "child[0]: node: is nil")
}

func TestBuilderDefersAChildWithARepeatedDedupKey(t *testing.T) {
	t.Parallel()
	var b tree.FanOutBuilder
	add := func(want tree.Fit, child *tree.Node) {
		t.Helper()
		fit, err := b.Add(child)
		require.NoError(t, err)
		require.Equal(t, want, fit)
	}
	skip := func(key string) *tree.Node { return tree.New(page{}, tree.Dedup(key), tree.OnDuplicate(tree.Skip)) }
	add(tree.FitAdded, skip("a").Add(skip("b")))
	add(tree.FitSkipped, skip("a"))
	add(tree.FitLater, skip("b").Add(tree.New(page{}))) // the other b is left out if another job holds a
	add(tree.FitLater, tree.New(page{}, tree.Dedup("a")))
	add(tree.FitLater, tree.New(page{}).Add(skip("a")))
	require.Equal(t, [2]int{1, 2}, [2]int{b.Children(), b.Nodes()})
	_, err := b.Plan()
	require.NoError(t, err)
	add(tree.FitAdded, tree.New(page{}).Add(skip("a")))
	add(tree.FitAdded, tree.New(page{}, tree.Key("1"), tree.Dedup("c")))
	add(tree.FitLater, skip("c")) // child 1 may already exist and have ended
	_, err = b.Add(nil)
	require.ErrorContains(t, err, "child[4]: node", "a deferred child is counted once")

	b = tree.FanOutBuilder{}
	add(tree.FitAdded, tree.New(page{}, tree.Dedup("a")).Add(tree.New(page{}, tree.Dedup("a"))))
	_, err = b.Plan()
	require.ErrorContains(t, err, "only one live job holds a key")
}

func TestWithReturnsACopy(t *testing.T) {
	t.Parallel()
	node := tree.New(page{}, tree.Queue("a"), tree.Priority(1)).Add(tree.New(page{}))
	more := node.With(tree.Queue("b"))
	for n, queue := range map[*tree.Node]string{node: "a", more: "b"} {
		plan, err := tree.NewPlan(n)
		require.NoError(t, err)
		require.Equal(t, []any{queue, 1, 1}, []any{plan.Specs[0].Queue, plan.Specs[0].Priority, plan.Specs[0].Children})
	}
}
