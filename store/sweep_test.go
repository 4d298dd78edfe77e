package store_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestTheWorkOfASweepIsLinearInTheDepthOfItsTree(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	for name, sweep := range map[string]func(context.Context, *store.Store, tree.ID) error{
		"Sweep": func(ctx context.Context, s *store.Store, root tree.ID) error { return errorOf(s.Sweep(ctx, root)) },
		"SweepMany": func(ctx context.Context, s *store.Store, root tree.ID) error {
			_, _, err := s.SweepMany(ctx, []tree.ID{root})
			return err
		},
	} {
		work := func(depth int) serverWork {
			root := k.insert(chainShape().build(depth))[0]
			leaf := k.claim(w, tree.DefaultQueue, 1)
			require.NoError(t, errorOf(k.Cancel(t.Context(), root, store.ScopeTree, me())))
			k.settle(w, ending(&leaf[0], store.EndStopped))
			work := k.workOf(func(ctx context.Context, s *store.Store) error { return sweep(ctx, s, root) })
			k.requireState(tree.Cancelled, root)
			return work
		}
		less, more := work(25), work(100)
		require.Less(t, more.rows, 6*less.rows, name)
		require.Less(t, more.statements, 2*less.statements, name)
	}
}

func TestAFailureClimbsAsFarAsItWouldOneLevelAtATime(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	tolerant := tree.New(task{}, tree.OnDead(tree.Fail), tree.Tolerate(1), tree.Queue("later"))
	ids := k.insert(failing(tolerant.Add(failing(failing(tree.New(task{}, tree.Queue("slow")), failing(failing(tree.New(task{}))))))))
	running := k.claim(w, "slow", 1)
	k.dieOf(w, tree.DefaultQueue, "no such file")

	swept, err := k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	require.Equal(t, store.Swept{DeadLettered: 2, Stopping: 1, Workers: []tree.WorkerID{w}}, swept)
	require.Equal(t, "fail_fast", k.job(ids[3]).Closing, "it waits for its running child")
	require.Empty(t, k.job(ids[2]).Closing, "none of its children has died")

	k.settle(w, completed(&running[0]))
	swept, err = k.Sweep(t.Context(), ids[0])
	require.NoError(t, err)
	require.Equal(t, store.Swept{DeadLettered: 2, Woken: []string{"later"}}, swept)
	k.requireState(tree.Ready, ids[1])
	k.requireState(tree.Waiting, ids[0])
}

func TestLevelsThatEndTogetherKeepTheirCountsAndDieAfterTheirChildren(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	keyed := func(key string, children ...*tree.Node) *tree.Node {
		return tree.New(task{}, tree.Key(key)).Add(children...)
	}
	ids := k.insert(wood(keyed("a", keyed("b", keyed("c")), keyed("d", keyed("e")))))
	k.exec(`UPDATE coppice.jobs SET closing = 'cancelled' WHERE id = $1`, int64(ids[2])) // not swept yet
	got, err := k.DeadLetter(t.Context(), ids[0], store.ScopeTree, me(), nil)
	require.NoError(t, err)
	require.Equal(t, store.Swept{Cancelled: 2, DeadLettered: 4}, got.Swept)
	require.Equal(t, 1, k.job(ids[1]).Cancelled)
	require.Equal(t, 1, k.job(ids[2]).Cancelled)
	require.Equal(t, "b", k.text(`SELECT string_agg(child_key, ',') FROM coppice.results`), "only a dead parent remembers keys")
	require.Zero(t, k.number(`SELECT count(*) FROM coppice.dead_jobs c JOIN coppice.dead_jobs p ON p.id = c.parent_id WHERE p.failed_at <= c.failed_at`))
}
