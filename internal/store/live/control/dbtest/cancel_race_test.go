package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// A job dies, is restored and is claimed while the cancellation of its tree waits for the root's lock. The row that the
// cancellation read is gone by then, so its locking step misses the job.
func TestCancelStopsJobRestoredAndClaimedMeanwhile(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ctx := t.Context()
	ids := k.MustInsert(storetest.Tree(storetest.Tree(storetest.Tree())))
	leaf, worker := ids[2], k.Worker()
	k.Interruptible()
	k.InterruptAt(1)
	claims, cancels := k.Session("first"), k.Session("second")

	root := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
	cancelled := make(chan error, 1)
	var got storetype.Cancelled
	go func() {
		var err error
		got, err = cancels.Cancel(ctx, ids[0], store.ScopeTree, storetest.Actor())
		cancelled <- err
	}()
	ended, err := k.WaitDoneOr(cancelled, func() bool { return k.IsBlocked("second", "") })
	require.False(t, ended, "%v", err)

	first := k.MustClaim(worker, tree.DefaultQueue, 1)
	k.MustSettle(worker, storetest.Dead(&first[0]))
	_, err = deadletter.Restore(ctx, pgdb.Of(k), []tree.ID{leaf}, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	claiming := k.Lock(`SELECT pg_advisory_xact_lock(42)`)
	claimed := make(chan error, 1)
	var second *storetest.Claimed
	go func() {
		var err error
		second, err = storetest.Claim(ctx, claims, storetest.ClaimRequest(worker, tree.DefaultQueue, 1))
		claimed <- err
	}()
	ended, err = k.WaitDoneOr(claimed, func() bool { return k.IsBlocked("first", "advisory") })
	require.False(t, ended, "%v", err)

	root()
	ended, err = k.WaitDoneOr(cancelled, func() bool { return k.IsBlocked("second", "transactionid") })
	require.False(t, ended, "%v", err)
	claiming()
	require.NoError(t, <-claimed)
	require.NoError(t, <-cancelled)
	require.Len(t, second.Jobs, 1)
	require.Equal(t, 1, got.Stopping, "it runs, so it is asked to stop")
	k.MustSettle(worker, storetest.Completed(&second.Jobs[0]))
	k.RequireState(tree.Completed, leaf)
	_, err = control.Cascade(ctx, pgdb.Of(k), ids[0])
	require.NoError(t, err)
	k.RequireState(tree.Cancelled, ids[0], ids[1])
}

// The job fans out after the cancellation's first read, and its child completes before the second.
func TestCancelSucceedsWhenJobHasChildrenOnlyBriefly(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}))[0]
	claim := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	s := k.WithHooks(
		storetest.Hook{Before: "SET closing = $2", Do: func() {
			_, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, claim.Fence, storetest.FanOutOf(t, tree.New(storetest.Task{})))
			require.NoError(t, err)
		}},
		storetest.Hook{
			Before: "SELECT root_id, pending", Do: func() {
				k.MustSettle(w, storetest.Completed(&k.MustClaim(w, tree.DefaultQueue, 1)[0]))
			},
		},
	)
	got, err := s.Cancel(t.Context(), id, store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	require.False(t, got.Already)
	require.Equal(t, 1, got.Cancelled)
	k.RequireState(tree.Cancelled, id)
}
