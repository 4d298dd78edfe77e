package integration_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestARerunStartsADeadlineThatARetryCleared(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for name, node := range map[string]*tree.Node{
		"single":   tree.New(storetest.Task{}, tree.Queue("a")),
		"tree":     storetest.Tree(keyed("a")).With(tree.OnDead(tree.Fail)),
		"reopened": storetest.Tree(keyed("a")).With(tree.OnDead(tree.Proceed)),
	} {
		ids := k.MustInsert(node.With(tree.Deadline(time.Hour)))
		k.Kill(w, "a", 1)
		require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k.Store), ids[0])))
		if name == "reopened" {
			k.CompleteNext(w, tree.DefaultQueue, 1)
		}
		k.MustRestore(deadletter.RestoreOptions{Reopen: true}, ids[len(ids)-1])
		require.Nil(t, k.MustJob(ids[0]).DeadlineAt, name)
		k.MustCancel(ids[0], store.ScopeTree)

		got, err := k.RerunTree(t.Context(), ids[0], store.RerunOptions{}, storetest.Actor())
		require.NoError(t, err, name)
		root := k.MustJob(got.Tree)
		require.NotNil(t, root.DeadlineAt, name)
		require.WithinDuration(t, root.CreatedAt.Add(time.Hour), *root.DeadlineAt, time.Minute, name)
		k.MustCancel(got.Tree, store.ScopeTree)
	}
	k.Exec(`DELETE FROM coppice.history WHERE root_id = 1; UPDATE coppice.lifted_deadlines SET due_at = now()`)
	require.NoError(t, retention.PurgeCarried(t.Context(), pgdb.Of(k.Store)))
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.lifted_deadlines`))
}
