package store_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestALockThatPassesFromOneTransactionToTheNextIsNoOpenTransaction is for parents of which many workers settle children: they are locked most of the time.
func TestALockThatPassesFromOneTransactionToTheNextIsNoOpenTransaction(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	parent := k.insert(tree.New(task{}).Add(tree.New(task{})))[0]
	child := completed(&k.claim(w, tree.DefaultQueue, 1)[0])
	const lock = `UPDATE coppice.jobs SET tags = tags WHERE id = $1`
	commit := k.lock(lock, int64(parent))
	locks, err := k.OpenLocks(t.Context(), []store.Ending{child})
	require.NoError(t, err)
	require.Len(t, locks, 1)
	require.True(t, locks.Block(&child))
	still, err := k.StillLocked(t.Context(), locks)
	require.NoError(t, err)
	require.Equal(t, locks, still)

	next := make(chan func())
	go func() { next <- k.lock(lock, int64(parent)) }()
	k.blocked(1)
	commit()
	commit = <-next
	still, err = k.StillLocked(t.Context(), locks)
	require.NoError(t, err)
	require.Empty(t, still)
	commit()
	k.settle(w, child)
}

// TestWhatGoesBackWaitsForNoParent has somebody keep the parent of two jobs locked. One of them goes back to its queue, beside a job that completes, and the
// other was to stop, which its worker had not heard of: that one needs the parent.
func TestWhatGoesBackWaitsForNoParent(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(tree.New(task{}).Add(tree.New(task{}), tree.New(task{})), tree.New(task{}))
	claims := k.claim(w, tree.DefaultQueue, 3)
	_, err := k.Cancel(t.Context(), ids[2], store.ScopeJob, me())
	require.NoError(t, err)
	commit := k.lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
	batch := []store.Ending{ending(&claims[0], store.EndReleased), failed(&claims[1]), completed(&claims[2])}
	locks, err := k.OpenLocks(t.Context(), batch)
	require.NoError(t, err)
	require.Empty(t, locks)

	got, err := k.Store.Settle(t.Context(), w, batch) // the kit's goes on until it has the lock
	require.True(t, store.IsLockedOut(err), err)
	require.Equal(t, []store.Fence{claims[1].Fence}, got.Lost)
	k.requireState(tree.Ready, ids[1])
	k.requireState(tree.Completed, ids[3])
	locks, err = k.OpenLocks(t.Context(), batch)
	require.NoError(t, err)
	require.False(t, locks.Block(&batch[0]))
	require.True(t, locks.Block(&batch[1]))
	commit()
	k.settle(w, batch[1])
	k.requireState(tree.Cancelled, ids[2])
}

func TestAJobThatIsTakenFromItsWorkerAndGoesBackWaitsForNoParent(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(wood(tree.New(task{}, tree.MaxAttempts(2))))
	for _, becomes := range []tree.State{tree.Ready, tree.Dead} {
		k.claim(w, tree.DefaultQueue, 1)
		var commit func()
		if becomes == tree.Ready {
			commit = k.lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
		}
		_, err := k.RescueJob(t.Context(), ids[1], me())
		require.NoError(t, err)
		k.requireState(becomes, ids[1])
		if commit != nil {
			commit()
		}
	}
}

// TestALockThatIsGoneByTheTimeThatSomebodyLooksWhoHasItIsNoFailure has it kept for just as long as a background pass waits.
func TestALockThatIsGoneByTheTimeThatSomebodyLooksWhoHasItIsNoFailure(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	id := k.insert(tree.New(task{}, tree.Deadline(time.Hour)))[0]
	k.claim(k.worker(), tree.DefaultQueue, 1)
	k.exec(`UPDATE coppice.workers SET expires_at = '-infinity'`)
	held := func() *store.Store {
		return k.onCue(cue{"WITH live AS", k.lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(id))})
	}
	rescued, err := held().Rescue(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, 1, rescued.Retried)
	k.exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 minute'`)
	swept, err := held().CloseOverdue(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, 1, swept.Cancelled)
}
