package integration_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// analyzedWithoutTrees returns a fixture whose statistics make all indexes of children look empty, and so equally cheap.
func analyzedWithoutTrees(t *testing.T) *storetest.Fixture {
	t.Helper()
	k := storetest.NewWithoutAutovacuum(t)
	k.MustInsert(storetest.Tasks(50)...)
	k.Exec(`ANALYZE coppice.jobs, coppice.dead_jobs, coppice.results`)
	return k
}

func TestAddingKeyedChildrenDoesNotReadTheirSiblings(t *testing.T) {
	t.Parallel()
	const siblings, added = 900, 10
	k := analyzedWithoutTrees(t)
	var children []*tree.Node
	for i := range siblings + added {
		children = append(children, tree.New(storetest.Task{}, tree.Key(strconv.Itoa(i)), tree.Queue("rows")))
	}
	parent, w := k.MustInsert(storetest.OpenParent())[0], k.Worker()
	k.MustAddChildren(parent, children[:siblings]...)
	k.CompleteNext(w, "rows", siblings/3)
	k.Kill(w, "rows", siblings/3)

	work := k.WorkOf(func(_ context.Context, s *store.Store) error {
		(&storetest.Fixture{Store: s, T: t, DB: k.DB}).MustAddChildren(parent, children[siblings:]...)
		return nil
	})
	require.Less(t, int(work.Rows), siblings/3)
}

func TestExplainingAStepLooksUpEachDependencyOnce(t *testing.T) {
	t.Parallel()
	const dependencies = 500
	k := analyzedWithoutTrees(t)
	root, _ := hourglass(dependencies)
	join := k.MustInsert(root)[dependencies+1]
	work := k.WorkOf(func(ctx context.Context, s *store.Store) error { return storetest.ErrorOf(s.Explain(ctx, join)) })
	require.Less(t, int(work.Rows), 20*dependencies)
}
