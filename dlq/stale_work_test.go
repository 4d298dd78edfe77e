package dlq_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestEachHolderOfAStalledKeyIsReported(t *testing.T) {
	t.Parallel()
	k, ctx := storetest.New(t), t.Context()
	letters, w := dlq.New(k.Store), k.Worker()
	// The root, the stalled parent, its dead child, that child's dependent, and a sibling that can run.
	for holder, reported := range []bool{true, true, false, true, false} {
		options := [][]tree.Option{{}, {}, {tree.Key("a"), tree.Queue("dies")}, {tree.After("a")}, {}}
		options[holder] = append(options[holder], tree.Dedup("sync"))
		node := func(i int) *tree.Node { return tree.New(storetest.Task{}, options[i]...) }
		ids := k.MustInsert(node(0).Add(node(1).Add(node(2), node(3), node(4))))
		k.Kill(w, "dies", 1)

		plan, err := letters.Plan(ctx, dlq.Options{}, ids[2])
		require.NoError(t, err)
		require.Empty(t, plan.StalledKeys, "no insert has been refused")
		if holder != 2 { // a dead letter holds no key
			require.Equal(t, ids[holder], k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("sync")))[0])
		}

		plan, err = letters.Plan(ctx, dlq.Options{}, ids[2])
		require.NoError(t, err)
		var want *tree.StalledKey
		if reported {
			require.Len(t, plan.StalledKeys, 1, holder)
			want = &plan.StalledKeys[0]
			require.Equal(t, []any{ids[0], ids[holder], "sync"}, []any{want.Tree, want.Job, want.Key})
		}
		require.Equal(t, reported, plan.TreesWithStalledKeys == 1, holder)
		for _, id := range []tree.ID{ids[0], ids[holder]} {
			e, err := k.Explain(ctx, id)
			require.NoError(t, err)
			require.Equal(t, want, e.StalledKey, holder)
		}
		for queue, listed := range map[string]bool{tree.DefaultQueue: reported, "dies": false} {
			status, err := letters.Status(ctx, dlq.StatusFilter{Queues: []string{queue}})
			require.NoError(t, err)
			byType := map[string]tree.ID{}
			for _, p := range status.Problems {
				byType[p.Type] = p.Job
			}
			require.Equal(t, listed, byType["stalled_key"] == ids[holder], holder)
		}
		k.MustCancel(ids[0], store.ScopeTree)
	}
}

func TestPlanNamesTheRoundsThatItDoesNotRepeat(t *testing.T) {
	t.Parallel()
	k, ctx := storetest.New(t), t.Context()
	letters, w := dlq.New(k.Store), k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Tolerate(5), tree.Queue("parents")).Add(storetest.Tasks(1)...))
	k.Kill(w, tree.DefaultQueue, 1)
	planned := func(o dlq.Options) []tree.LaterRounds {
		plan, err := letters.Plan(ctx, o, ids[1])
		require.NoError(t, err)
		require.Len(t, plan.LaterRounds, plan.FinalizersWithLaterRounds)
		return plan.LaterRounds
	}
	require.Empty(t, planned(dlq.Options{}), "the child is of the current round")
	for range 2 {
		c := k.MustClaim(w, "parents", 1)[0]
		_, err := enqueue.FanOut(ctx, pgdb.Of(k), w, c.Fence, k.MustFanOut(storetest.Tasks(1)...))
		require.NoError(t, err)
		k.CompleteNext(w, tree.DefaultQueue, 1)
	}
	want := []tree.LaterRounds{{Tree: ids[0], Finalizer: ids[0], First: 2, Last: 3, RerunFrom: ids[1]}}
	require.Equal(t, want, planned(dlq.Options{}), "the finalizer is live")
	k.Kill(w, "parents", 1)
	require.Equal(t, want, planned(dlq.Options{}), "it is dead")
	k.Exec(`UPDATE coppice.dead_jobs SET round_checkpoint = '3' WHERE round > 0`)
	want[0].RerunFrom = ids[0]
	require.Equal(t, want, planned(dlq.Options{}), "it has only the last round's checkpoint")
}

func TestALargeCauseCountsEveryKeptDeadLetter(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, kept)
		SELECT i, i, 'dead', CASE i WHEN 1 THEN 'alone' ELSE 'k' END, 'q', 'fatal', '{}', i <= 107 FROM generate_series(1, $1::integer) i`,
		dlq.MaxEntries+1)
	causes, err := dlq.New(k.Store).Causes(t.Context(), dlq.Filter{}, 0)
	require.NoError(t, err)
	require.EqualValues(t, 107, causes.Causes[0].Kept)
}
