package dbtest_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestCascadeWorkIsLinearInTreeDepth(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for name, cascade := range map[string]func(context.Context, *store.Store, tree.ID) error{
		"Sweep": func(ctx context.Context, s *store.Store, root tree.ID) error {
			return storetest.ErrorOf(control.Cascade(ctx, pgdb.Of(s), root))
		},
		"SweepMany": func(ctx context.Context, s *store.Store, root tree.ID) error {
			_, _, err := control.CascadeMany(ctx, pgdb.Of(s), []tree.ID{root})
			return err
		},
	} {
		work := func(depth int) storetest.ServerWork {
			root := k.MustInsert(storetest.ChainShape().Build(depth))[0]
			leaf := k.MustClaim(w, tree.DefaultQueue, 1)
			require.NoError(t, storetest.ErrorOf(k.Cancel(t.Context(), root, store.ScopeTree, storetest.Actor())))
			k.MustSettle(w, storetest.Outcome(&leaf[0], settle.Stopped))
			work := k.WorkOf(func(ctx context.Context, s *store.Store) error { return cascade(ctx, s, root) })
			k.RequireState(tree.Cancelled, root)
			return work
		}
		less, more := work(25), work(100)
		require.Less(t, more.Rows, 6*less.Rows, name)
		require.Less(t, more.Statements, 2*less.Statements, name)
	}
}

func TestSmallTreesAreCancelledTogether(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	statements := func(trees int) int {
		var nodes []*tree.Node
		for range trees {
			nodes = append(nodes, storetest.Tree(storetest.ParentsOfTwo(2)...))
		}
		k.MustInsert(nodes...)
		roots, err := k.QueryIDs(`UPDATE coppice.jobs SET closing = 'cancelled' WHERE parent_id IS NULL RETURNING id`)
		require.NoError(t, err)
		s, r := k.WithRecorder()
		control.FinishCancellations(t.Context(), pgdb.Of(s), roots)
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
		return len(r.Sent)
	}
	require.Equal(t, statements(2), statements(40))
}

func TestFailurePropagatesAsIfOneLevelAtATime(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	tolerant := tree.New(storetest.Task{}, tree.OnDead(tree.Fail), tree.Tolerate(1), tree.Queue("later"))
	ids := k.MustInsert(storetest.FailFastParent(tolerant.Add(
		storetest.FailFastParent(storetest.FailFastParent(tree.New(storetest.Task{}, tree.Queue("slow")),
			storetest.FailFastParent(storetest.FailFastParent(tree.New(storetest.Task{}))))))))
	running := k.MustClaim(w, "slow", 1)
	k.KillWithError(w, tree.DefaultQueue, "no such file")

	cascaded, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	require.Equal(t, storetype.Swept{DeadLettered: 2, Stopping: 1, Workers: []tree.WorkerID{w}}, cascaded)
	require.Equal(t, "fail_fast", k.MustJob(ids[3]).Closing, "it waits for its running child")
	require.Empty(t, k.MustJob(ids[2]).Closing, "none of its children has died")

	k.MustSettle(w, storetest.Completed(&running[0]))
	cascaded, err = control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	require.Equal(t, storetype.Swept{DeadLettered: 2, Woken: []string{"later"}}, cascaded)
	k.RequireState(tree.Ready, ids[1])
	k.RequireState(tree.Waiting, ids[0])
}

func TestLevelsEndingTogetherKeepCountsAndDieAfterChildren(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	keyed := func(key string, children ...*tree.Node) *tree.Node {
		return tree.New(storetest.Task{}, tree.Key(key)).Add(children...)
	}
	ids := k.MustInsert(storetest.Tree(keyed("a", keyed("b", keyed("c")), keyed("d", keyed("e")))))
	k.Exec(`UPDATE coppice.jobs SET closing = 'cancelled' WHERE id = $1`, int64(ids[2])) // not cascaded yet
	got, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	require.Equal(t, storetype.Swept{Cancelled: 2, DeadLettered: 4}, got.Swept)
	require.Equal(t, 1, k.MustJob(ids[1]).Cancelled)
	require.Equal(t, 1, k.MustJob(ids[2]).Cancelled)
	require.Equal(t, "b", k.QueryText(`SELECT string_agg(child_key, ',') FROM coppice.results`), "only a dead parent remembers keys")
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs c JOIN coppice.dead_jobs p ON p.id = c.parent_id
		WHERE p.failed_at <= c.failed_at`))
}
