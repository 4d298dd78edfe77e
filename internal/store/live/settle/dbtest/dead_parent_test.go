package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// copyToDeadSQL copies a job to the dead-letter queue, with only the columns that the tests read.
const copyToDeadSQL = `
	INSERT INTO coppice.dead_jobs (id, root_id, parent_id, queue, kind, args, round, pending, completed, dead, cancelled, state, reason)
	SELECT id, root_id, parent_id, queue, kind, args, round, pending, completed, dead, cancelled, 'dead', 'fatal'
	FROM coppice.jobs WHERE id = $1`

// moveToDead moves a waiting parent to the dead-letter queue while its children are live.
func moveToDead(k *storetest.Fixture, id tree.ID) {
	k.T.Helper()
	tx, err := k.DB.Pool.Begin(k.T.Context())
	require.NoError(k.T, err)
	for _, sql := range []string{copyToDeadSQL, `DELETE FROM coppice.jobs WHERE id = $1`} {
		_, err = tx.Exec(k.T.Context(), sql, int64(id))
		require.NoError(k.T, err)
	}
	require.NoError(k.T, tx.Commit(k.T.Context()))
}

func TestDeadParentCountsSurvivingChildren(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	root := tree.New(storetest.Task{}, tree.Queue("parents"))
	for range 6 {
		root.Add(tree.New(storetest.Task{}))
	}
	ids := k.MustInsert(root)
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 6)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	moveToDead(k, ids[0])
	k.MustSettle(w, storetest.Completed(&claims[1]), storetest.Failed(&claims[2]))
	require.Equal(t, [4]int{4, 2, 0, 0}, storetest.Counters(k.MustJob(ids[0])))
	k.MustSettle(w, storetest.Dead(&claims[3]), storetest.Outcome(&claims[4], settle.Cancelled))
	require.Equal(t, [4]int{2, 2, 1, 1}, storetest.Counters(k.MustJob(ids[0])))
	again := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, again, 1)
	k.MustSettle(w, storetest.Completed(&again[0]), storetest.Completed(&claims[5]))
	row := k.MustJob(ids[0])
	require.Equal(t, [4]int{0, 4, 1, 1}, storetest.Counters(row))
	require.Equal(t, tree.Dead, row.State, "a dead parent does not become ready")
	require.Empty(t, k.MustClaim(w, "parents", 10))
	kept, err := k.Results(t.Context(), ids[0], 0, 0, 10)
	require.NoError(t, err)
	require.Len(t, kept, 4, "results are kept for a restore")
}

func TestChildrenOfDeadParentSettleConcurrently(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const parents, children = 30, 8
	k := storetest.New(t)
	s, w := k.WithPoolSize(children), k.Worker()
	for range parents {
		root := tree.New(storetest.Task{}, tree.Queue("parents"))
		for range children {
			root.Add(tree.New(storetest.Task{}))
		}
		ids := k.MustInsert(root)
		claims := k.MustClaim(w, tree.DefaultQueue, children)
		require.Len(t, claims, children)
		moveToDead(k, ids[0])
		outcomes := make([]settle.Outcome, children)
		for i := range outcomes {
			outcomes[i] = storetest.Completed(&claims[i])
			if i%2 == 1 {
				outcomes[i] = storetest.Dead(&claims[i])
			}
		}
		require.Zero(t, race(t, s, w, outcomes...))
		require.Equal(t, [4]int{0, children / 2, children / 2, 0}, storetest.Counters(k.MustJob(ids[0])))
	}
}

// The parent moves to the dead-letter queue while the settle waits for its live row.
func TestSettleFindsParentThatDiesMeanwhile(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 2)
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), copyToDeadSQL, int64(ids[0]))
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `DELETE FROM coppice.jobs WHERE id = $1`, int64(ids[0]))
	require.NoError(t, err)
	got := settleAfterLock(k, func() { require.NoError(t, tx.Commit(t.Context())) }, w, storetest.Completed(&claims[0]),
		storetest.Dead(&claims[1]))
	require.Empty(t, got.Lost)
	require.Equal(t, [4]int{0, 1, 1, 0}, storetest.Counters(k.MustJob(ids[0])))
}

func TestSettleLocksLeavesBeforeDeadParent(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{})))
	leaf := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	moveToDead(k, ids[0])
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(leaf.ID))
	done := make(chan error, 1)
	go func() {
		_, err := k.Settle(t.Context(), w, []settle.Outcome{storetest.Completed(&leaf)})
		done <- err
	}()
	k.WaitBlocked(1)
	free := k.QueryInt(`SELECT count(*) FROM (SELECT FROM coppice.dead_jobs FOR UPDATE SKIP LOCKED) d`)
	commit()
	require.NoError(t, <-done)
	require.Equal(t, 1, free, "the holder of the leaf's lock may lock the dead parent next")
}
