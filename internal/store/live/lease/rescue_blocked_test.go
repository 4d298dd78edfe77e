package lease_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The tables are corrupted so that one job of an expired worker cannot move to the dead-letter queue.
func TestRejectedJobDoesNotBlockRescue(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	first, second := k.Worker(), k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.MaxAttempts(1)), tree.New(storetest.Task{}, tree.MaxAttempts(1)),
		tree.New(storetest.Task{}, tree.MaxAttempts(1)))
	require.Len(t, k.MustClaim(first, tree.DefaultQueue, 3), 3)
	other := k.MustInsert(tree.New(storetest.Task{}))
	require.Len(t, k.MustClaim(second, tree.DefaultQueue, 1), 1)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, queue, kind, args, reason)
		VALUES ($1, $1, 'dead', 'default', 'task', '{}', 'fatal')`, int64(ids[1]))
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 minute' * (100 - id)`) // the first expired earliest

	got, err := lease.Rescue(t.Context(), pgdb.Of(k), 100)
	require.True(t, pgdb.IsRejected(err), err)
	require.ErrorContains(t, err, "dead_jobs_pkey")
	require.Equal(t, 2, got.DeadLettered)
	require.Equal(t, 1, got.Retried)
	require.Equal(t, 1, got.Workers, "the first still has a job")
	require.Equal(t, tree.Ready, k.MustJob(other[0]).State)

	k.Exec(`DELETE FROM coppice.dead_jobs WHERE id = $1`, int64(ids[1]))
	got, err = lease.Rescue(t.Context(), pgdb.Of(k), 100)
	require.NoError(t, err)
	require.Equal(t, 1, got.DeadLettered)
	require.Equal(t, 1, got.Workers)
}

func TestTakeOverSkipsLockedJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}))
	k.MustClaim(k.Worker(), tree.DefaultQueue, 2)
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
	got, err := lease.TakeOver(t.Context(), pgdb.Of(k), k.Worker())
	require.NoError(t, err)
	require.Equal(t, 1, got.Retried)
	require.Equal(t, tree.Ready, k.MustJob(ids[1]).State)
	workers, err := k.Workers(t.Context(), 0, 0)
	require.NoError(t, err)
	require.Equal(t, store.LeaseOver, workers[0].Lease)
	require.LessOrEqual(t, workers[0].ExpiresIn, time.Duration(0))
	commit()
	require.Equal(t, 1, k.MustRescue(100).Retried)
	require.Equal(t, tree.Ready, k.MustJob(ids[0]).State)
}

// A dead letter with the same ID blocks one of the three jobs of the first of two earlier workers.
func TestTakeOverSkipsRejectedJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.MaxAttempts(1)), tree.New(storetest.Task{}), tree.New(storetest.Task{}))
	require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 3), 3)
	other := k.MustInsert(tree.New(storetest.Task{}))
	require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 1), 1)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, queue, kind, args, reason)
		VALUES ($1, $1, 'dead', 'default', 'task', '{}', 'fatal')`, int64(ids[0]))
	got, err := lease.TakeOver(t.Context(), pgdb.Of(k), k.Worker())
	require.NoError(t, err)
	require.Equal(t, []int{3, 1}, []int{got.Retried, got.Workers}, "jobs of both workers are rescued, and the first still has one")
	require.Equal(t, tree.Ready, k.MustJob(other[0]).State)

	k.Exec(`DELETE FROM coppice.dead_jobs WHERE id = $1`, int64(ids[0]))
	require.Equal(t, 1, k.MustRescue(100).DeadLettered)
}

// Another transaction locks one job and one parent.
func TestLockedJobDoesNotBlockRescue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	first, second := k.Worker(), k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}), tree.New(storetest.Task{}).Add(
		tree.New(storetest.Task{}, tree.MaxAttempts(1)), tree.New(storetest.Task{}, tree.MaxAttempts(1))), tree.New(storetest.Task{}))
	require.Len(t, k.MustClaim(first, tree.DefaultQueue, 4), 4)
	require.Len(t, k.MustClaim(second, tree.DefaultQueue, 2), 1)
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = ANY ($1) FOR UPDATE`, ids[1:3])
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 minute' * (100 - id)`) // the first expired earliest
	got, err := lease.Rescue(t.Context(), pgdb.Of(k), 2)
	require.True(t, store.IsLockedOut(err), err)
	require.True(t, pgdb.IsServerResponse(err), err)
	require.Equal(t, 2, got.Retried)
	require.Equal(t, 1, got.Workers)
	commit()
	got = k.MustRescue(100)
	require.Equal(t, 1, got.Retried)
	require.Equal(t, 2, got.DeadLettered)
	require.Equal(t, 1, got.Workers)
}

// One transaction locks jobs of many expired workers, and the parent of others that were on their last attempt. The last worker
// has one job of each kind, and one that is free.
func TestRescueDoesNotWaitPerWorkerForOneOpenTransaction(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	const each = 30 // a wait of 2 s per worker would exceed the timeout
	parent, alone := tree.New(storetest.Task{}), []*tree.Node{}
	for range each + 1 {
		parent.Add(tree.New(storetest.Task{}, tree.MaxAttempts(1)))
		alone = append(alone, tree.New(storetest.Task{}))
	}
	ids := append(k.MustInsert(parent), k.MustInsert(alone...)...)
	for range 2 * each {
		require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 1), 1)
	}
	free := k.MustInsert(tree.New(storetest.Task{}))[0]
	require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 3), 3)
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = ANY ($1) AND (parent_id IS NULL) FOR UPDATE`, ids)
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 minute' * (100 - id)`) // the first expired earliest
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	got, err := lease.Rescue(ctx, pgdb.Of(k), 1)
	require.True(t, store.IsLockedOut(err), err)
	require.Equal(t, 1, got.Retried)
	require.Equal(t, tree.Ready, k.MustJob(free).State)
	commit()
	got = k.MustRescue(100)
	require.Equal(t, each+1, got.Retried)
	require.Equal(t, each+1, got.DeadLettered)
	require.Equal(t, 2*each+1, got.Workers)
}

func TestWorkerWithoutLeaseClaimsNothing(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(tree.New(storetest.Task{}))
	w := k.Worker()
	claim := func() *storetest.Claimed {
		got, err := storetest.Claim(t.Context(), k, storetest.Request{Request: claim.Request{
			WorkerID: w, Queue: tree.DefaultQueue, Limit: 1, WorkKinds: []string{"task"}, Promote: true,
		}})
		require.NoError(t, err)
		return got
	}
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 second'`)
	got := claim()
	require.Empty(t, got.Jobs, "the lease has expired")
	require.True(t, got.NoLease)
	_, err := lease.Heartbeat(t.Context(), pgdb.Of(k), w, k.StartedAt(w), time.Hour, false)
	require.NoError(t, err)
	got = claim()
	require.Len(t, got.Jobs, 1)
	require.False(t, got.NoLease)
	k.MustSettle(w, storetest.Completed(&got.Jobs[0]))
	require.NoError(t, lease.Unregister(t.Context(), pgdb.Of(k), w))
	k.MustInsert(tree.New(storetest.Task{}))
	got = claim()
	require.Empty(t, got.Jobs, "its row is gone")
	require.True(t, got.NoLease)
}

// This happens when a fleet is evicted, or when processes crash right after starting. The job of the worker that expired first
// is locked.
func TestManyExpiredWorkersAreRescuedInOneCall(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	last := k.Worker()
	job, locked := k.MustInsert(tree.New(storetest.Task{}))[0], k.MustInsert(tree.New(storetest.Task{}))[0]
	require.Len(t, k.MustClaim(last, tree.DefaultQueue, 1), 1)
	require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 1), 1)
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(locked))
	// These leases have no length, because a server that has just started grants each a whole new one.
	k.Exec(`INSERT INTO coppice.workers (id, started_at, expires_at, beat_at, pid, name, host, queues, kinds, finalizes)
		SELECT -n, started_at, now() - interval '1 hour', now() - interval '1 hour', pid, name, host, queues, kinds, finalizes
		FROM coppice.workers, generate_series(1, 250) AS n WHERE id = $1`, int64(last))
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 minute' * CASE WHEN id = $1 THEN 1 ELSE 100 END
		WHERE id > 0`, int64(last))
	got, err := lease.Rescue(t.Context(), pgdb.Of(k), 100)
	require.True(t, store.IsLockedOut(err), err)
	require.Equal(t, 251, got.Workers)
	require.Equal(t, tree.Ready, k.MustJob(job).State)
	commit()
	require.Equal(t, 1, k.MustRescue(100).Workers)
}
