package integration_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestDetachedBranchTakesTheTreesCurrentLimit(t *testing.T) {
	t.Parallel()
	k := newLimitedTrees(t)
	for _, limit := range []struct{ set, running int }{{3, 3}, {0, 5}} {
		branch := storetest.Tree(storetest.Tasks(5)...)
		root := k.MustInsert(limitedRoot(1, branch).With(tree.OnDead(tree.Proceed)))[0]
		k.limit(root, limit.set)
		_, err := k.DeadLetter(t.Context(), root+1, store.ScopeBranch, storetest.Actor(), nil)
		require.NoError(t, err)
		k.complete(k.claim(1)...)
		require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{Detach: true}, root+1).Detached)
		k.claim(limit.running)
	}
}
