package enqueue_test

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// fanOut claims one new job, alone in its queue, and fans out from it.
func fanOut(k *storetest.Fixture, w tree.WorkerID, queue string, nodes ...*tree.Node) (claim.Claim, *enqueue.FanOutResult) {
	k.T.Helper()
	k.MustInsert(tree.New(storetest.Task{}, tree.Queue(queue)))
	// Claim no finalizers: those of earlier fan-outs may be ready.
	claimed, err := storetest.Claim(k.T.Context(), k, storetest.Request{Request: claim.Request{
		WorkerID: w, Queue: queue, Limit: 1, WorkKinds: []string{"task"},
	}})
	require.NoError(k.T, err)
	got, err := enqueue.FanOut(k.T.Context(), pgdb.Of(k), w, claimed.Jobs[0].Fence, storetest.FanOutOf(k.T, nodes...))
	require.NoError(k.T, err)
	return claimed.Jobs[0], got
}

func TestRepeatedFanOutIsAppliedOnce(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	children := []*tree.Node{tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("other")).Add(
		tree.New(storetest.Task{}, tree.Queue("third")))}
	c, got := fanOut(k, w, tree.DefaultQueue, children...)
	require.Equal(t, &enqueue.FanOutResult{Made: 2, Woken: []string{"default", "other", "third"}}, got)
	again, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, c.Fence, storetest.FanOutOf(t, children...))
	require.NoError(t, err)
	require.Equal(t, &enqueue.FanOutResult{Lost: true}, again, "as when the first reply was lost")
	row := k.MustJob(c.ID)
	require.Equal(t, tree.Waiting, row.State)
	require.Equal(t, 2, row.Pending)
	require.Equal(t, 1, row.Round)
	require.Zero(t, row.Attempt)
	require.Equal(t, 4, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE root_id = $1`, int64(c.ID)))
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parent_round = 1 AND state = 'waiting'`),
		"the inner node's children belong to its own first round")
}

func TestUncommittedFanOutLeavesNoChildren(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, n := range []int{3, 1_000} { // by arrays, by COPY
		nodes := make([]*tree.Node, n)
		for i := range nodes {
			nodes[i] = tree.New(storetest.Task{}, tree.Queue("children"))
		}
		k.MustInsert(tree.New(storetest.Task{}))
		c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
		// The fan-out waits for the job's row lock, and its context is cancelled meanwhile.
		release := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(c.ID))
		ctx, cancel := context.WithCancel(t.Context())
		plan := storetest.FanOutOf(t, nodes...)
		failed := make(chan error, 1)
		go func() {
			_, err := enqueue.FanOut(ctx, pgdb.Of(k), w, c.Fence, plan)
			failed <- err
		}()
		k.WaitBlocked(1)
		cancel()
		require.ErrorIs(t, <-failed, context.Canceled)
		release()
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE queue = 'children'`))
		require.Equal(t, tree.Running, k.MustJob(c.ID).State, "the claim is still valid")
		got, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, c.Fence, storetest.FanOutOf(t, nodes...))
		require.NoError(t, err)
		require.Equal(t, n, got.Made)
		k.Exec(`DELETE FROM coppice.jobs`)
	}
}

// Two workers settle children as soon as they can be claimed, while other jobs fan out.
func TestChildrenSettledRightAfterFanOutWakeParentOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.WatchReadiness()
	s := k.WithPoolSize(6)
	w := k.Worker()
	n := storetest.Rounds(t, 300)
	ctx, stop := context.WithCancel(t.Context())
	var consumers sync.WaitGroup
	for range 2 {
		consumers.Go(func() {
			for ctx.Err() == nil {
				got, err := storetest.Claim(t.Context(), s, storetest.Request{Request: claim.Request{
					WorkerID: w, Queue: "children", Limit: 3, WorkKinds: []string{"task"},
				}})
				if err != nil {
					t.Error(err)
					return
				}
				var batch []settle.Outcome
				for i := range got.Jobs {
					batch = append(batch, storetest.Outcome(&got.Jobs[i], settle.Completed))
				}
				if settled, err := (storetest.RetryingStore{Store: s}).Settle(t.Context(), w, batch); err != nil || len(settled.Lost) > 0 {
					t.Error(err, settled)
					return
				}
			}
		})
	}
	var producers sync.WaitGroup
	for _, queue := range []string{"one", "two"} {
		producers.Go(func() {
			for range n / 2 {
				_, got := fanOut(k, w, queue, tree.New(storetest.Task{}, tree.Queue("children")),
					tree.New(storetest.Task{}, tree.Queue("children")))
				if got.Lost {
					t.Error("a fan-out was lost")
				}
			}
		})
	}
	producers.Wait()
	require.Eventually(t, func() bool {
		return k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready' AND round = 1`) == n/2*2
	}, storetest.Timeout, 1e6)
	stop()
	consumers.Wait()
	k.RequireReadiedOnce(n / 2 * 2)
}

func TestRescueAndFanOutOfOneClaimAreExclusive(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"rescue", "fan-out"} {
		t.Run(first, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			k.MustInsert(tree.New(storetest.Task{}))
			c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
			k.ExpireLease(w)
			plan := storetest.FanOutOf(t, tree.New(storetest.Task{}))
			if first == "rescue" {
				require.Equal(t, 1, k.MustRescue(10).Retried)
			}
			got, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, c.Fence, plan)
			require.NoError(t, err)
			require.Equal(t, first == "rescue", got.Lost)
			if first == "fan-out" {
				require.Zero(t, k.MustRescue(10).Retried)
			}
		})
	}
}
