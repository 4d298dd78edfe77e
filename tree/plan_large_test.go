package tree_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func TestAChainIsAcceptedDownToTheDepthLimit(t *testing.T) {
	t.Parallel()
	root, last := chain(tree.MaxDepth)
	plan, err := tree.NewPlan(root)
	require.NoError(t, err)
	require.Len(t, plan.Specs, tree.MaxDepth)
	require.Equal(t, tree.MaxDepth-2, plan.Specs[tree.MaxDepth-1].Parent)

	last.Add(leafNode())
	got := rejected(t, root)
	require.Equal(t, "node", got.Field)
	require.Contains(t, got.Problem, "deeper than the 10000 levels")
	require.Equal(t, "root/0/0/0/0/0/.../0/0/0/0/0", got.Path)
}

// The test uses a lower limit, because the real one takes too long to reach.
func TestAForestIsAcceptedUpToTheNodeLimit(t *testing.T) {
	t.Parallel()
	require.Equal(t, 1_000_000, tree.MaxNodes)
	const maxNodes = 1_000
	roots := []*tree.Node{leafNode().Add(leaves(maxNodes - 2)...), leafNode(), leafNode()}
	plan, err := tree.NewPlanWithLimit(maxNodes, roots[:2]...)
	require.NoError(t, err)
	require.Len(t, plan.Specs, maxNodes)

	_, err = tree.NewPlanWithLimit(maxNodes, roots...)
	var got *tree.InvalidError
	require.ErrorAs(t, err, &got)
	require.Equal(t, "root[2]", got.Path)
	require.Equal(t, "node", got.Field)
	require.Contains(t, got.Problem, "one more than the 1000 jobs")
}
