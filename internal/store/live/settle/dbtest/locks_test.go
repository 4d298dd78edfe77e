package dbtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// A parent is locked most of the time when many workers settle its children, but not by one open transaction.
func TestLockHandedToNextTransactionIsNotStillLocked(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	parent := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{})))[0]
	child := storetest.Completed(&k.MustClaim(w, tree.DefaultQueue, 1)[0])
	const lock = `UPDATE coppice.jobs SET tags = tags WHERE id = $1`
	commit := k.Lock(lock, int64(parent))
	locks, err := settle.BlockingLocks(t.Context(), pgdb.Of(k), []settle.Outcome{child})
	require.NoError(t, err)
	require.Len(t, locks, 1)
	require.True(t, locks.Block(&child))
	still, err := settle.StillLocked(t.Context(), pgdb.Of(k), locks)
	require.NoError(t, err)
	require.Equal(t, locks, still)

	next := make(chan func())
	go func() { next <- k.Lock(lock, int64(parent)) }()
	k.WaitBlocked(1)
	commit()
	commit = <-next
	still, err = settle.StillLocked(t.Context(), pgdb.Of(k), locks)
	require.NoError(t, err)
	require.Empty(t, still)
	commit()
	k.MustSettle(w, child)
}

// The parent of two jobs is locked. One is requeued, in a batch with a job that completes. The other was asked to stop without
// its worker knowing, and only that one needs the parent.
func TestRequeueDoesNotWaitForLockedParent(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})), tree.New(storetest.Task{}))
	claims := k.MustClaim(w, tree.DefaultQueue, 3)
	_, err := k.Cancel(t.Context(), ids[2], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
	batch := []settle.Outcome{storetest.Outcome(&claims[0], settle.Released), storetest.Failed(&claims[1]), storetest.Completed(&claims[2])}
	locks, err := settle.BlockingLocks(t.Context(), pgdb.Of(k), batch)
	require.NoError(t, err)
	require.Empty(t, locks)

	got, err := settle.Settle(t.Context(), pgdb.Of(k.Store), w, batch) // the fixture's Settle would retry until it gets the lock
	require.True(t, store.IsLockedOut(err), err)
	require.Equal(t, []jobsql.Fence{claims[1].Fence}, got.Lost)
	k.RequireState(tree.Ready, ids[1])
	k.RequireState(tree.Completed, ids[3])
	locks, err = settle.BlockingLocks(t.Context(), pgdb.Of(k), batch)
	require.NoError(t, err)
	require.False(t, locks.Block(&batch[0]))
	require.True(t, locks.Block(&batch[1]))
	commit()
	k.MustSettle(w, batch[1])
	k.RequireState(tree.Cancelled, ids[2])
}

func TestRescueThatRequeuesDoesNotWaitForLockedParent(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(tree.New(storetest.Task{}, tree.MaxAttempts(2))))
	for _, becomes := range []tree.State{tree.Ready, tree.Dead} {
		k.MustClaim(w, tree.DefaultQueue, 1)
		var commit func()
		if becomes == tree.Ready {
			commit = k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
		}
		_, err := k.RescueJob(t.Context(), ids[1], storetest.Actor())
		require.NoError(t, err)
		k.RequireState(becomes, ids[1])
		if commit != nil {
			commit()
		}
	}
}

// The lock is held exactly until a background pass has timed out on it.
func TestLockReleasedBeforeHolderLookupIsNotAnError(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Deadline(time.Hour)))[0]
	k.MustClaim(k.Worker(), tree.DefaultQueue, 1)
	k.Exec(`UPDATE coppice.workers SET expires_at = '-infinity'`)
	held := func() *store.Store {
		return k.WithHooks(storetest.Hook{
			Before: "WITH live AS", Do: k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(id)),
		})
	}
	rescued, err := lease.Rescue(t.Context(), pgdb.Of(held()), 10)
	require.NoError(t, err)
	require.Equal(t, 1, rescued.Retried)
	k.Exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 minute'`)
	cascaded, err := control.TerminateOverdue(t.Context(), pgdb.Of(held()), 10)
	require.NoError(t, err)
	require.Equal(t, 1, cascaded.Cancelled)
}
