package enqueue_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// fanOutRequest inserts and claims a job, and returns its fan-out.
func fanOutRequest(k *storetest.Fixture, w tree.WorkerID, options []tree.Option, children ...*tree.Node) enqueue.FanOutRequest {
	k.T.Helper()
	k.MustInsert(tree.New(storetest.Task{}, options...).With(tree.Queue("parents")))
	return enqueue.FanOutRequest{Fence: k.MustClaim(w, "parents", 1)[0].Fence, Plan: k.MustFanOut(children...)}
}

func TestBatchedChildrenInheritFromTheirOwnParents(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w, _, err := lease.Register(t.Context(), pgdb.Of(k), lease.WorkerInfo{ // a limited tree's jobs start only in queues that are served
		Name: "test", Host: "test", PID: 1, Lease: time.Hour, Queues: []string{"parents", "default"}, Kinds: []string{"task"},
	})
	require.NoError(t, err)
	var requests []enqueue.FanOutRequest
	for _, options := range [][]tree.Option{
		nil, nil, {tree.MaxRunning(7)}, {tree.Meta(tree.MetaSubject, "ann")}, {tree.Group("g")}, nil,
	} {
		requests = append(requests, fanOutRequest(k, w, options, storetest.Tree(), storetest.Tree(storetest.Tree())))
	}
	_, err = k.Hold(t.Context(), requests[1].Fence.ID, store.ScopeBranch, storetest.Actor())
	require.NoError(t, err)
	requests[5].Plan.SealBy = time.Hour
	requests = append(requests, fanOutRequest(k, w, nil))

	results, err := enqueue.FanOutBatch(t.Context(), pgdb.Of(k.Store), w, requests)
	require.NoError(t, err)
	for i, where := range []string{
		`NOT held AND meta IS NULL AND tree_limit IS NULL`, `held`, `tree_limit = 7 AND tree_level > 0`,
		`meta ->> '` + tree.MetaSubject + `' = 'ann'`, `NOT held AND meta IS NULL AND tree_limit IS NULL`, `sealed`,
	} {
		id := requests[i].Fence.ID
		require.Equal(t, 2, results[i].Made)
		require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE root_id = $1 AND id > $1 AND `+where, int64(id)), where)
		require.Equal(t, 2, k.MustJob(id).Pending)
	}
	require.Equal(t, []string{"default"}, results[0].Woken)
	require.Equal(t, []string{"default", "parents"}, results[4].Woken, "its group is free")
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.marks WHERE 'g' = ANY (group_keys)`))
	require.EqualValues(t, requests[5].Fence.ID, k.QueryInt(`SELECT sum(id)::bigint FROM coppice.jobs WHERE NOT sealed`))
	require.Equal(t, &enqueue.FanOutResult{Woken: []string{"parents"}}, results[6])
	k.RequireState(tree.Ready, requests[6].Fence.ID)
}

func TestBatchLeavesOutFanOutsThatWouldDelayOrFailIt(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	child := storetest.Tree()
	good, locked := fanOutRequest(k, w, nil, child), fanOutRequest(k, w, nil, child)
	stale, stopped := fanOutRequest(k, w, nil, child), fanOutRequest(k, w, nil, child)
	stale.Fence.Seq--
	k.MustCancel(stopped.Fence.ID, store.ScopeJob)
	deduped := fanOutRequest(k, w, nil, storetest.Deduped("key"))
	finalizer := func(children ...*tree.Node) enqueue.FanOutRequest {
		r := fanOutRequest(k, w, []tree.Option{tree.MaxAttempts(1)})
		_, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, r.Fence, r.Plan)
		require.NoError(t, err)
		return enqueue.FanOutRequest{Fence: k.MustClaim(w, "parents", 1)[0].Fence, Plan: k.MustFanOut(children...)}
	}
	keyed, empty := finalizer(child.With(tree.Key("a"))), finalizer()
	release := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(locked.Fence.ID))

	requests := []enqueue.FanOutRequest{locked, stale, good, good, stopped, deduped, keyed, empty}
	results, err := enqueue.FanOutBatch(t.Context(), pgdb.Of(k.Store), w, requests)
	release()
	require.NoError(t, err)
	made := &enqueue.FanOutResult{Made: 1, Woken: []string{"default"}}
	require.Equal(t, []*enqueue.FanOutResult{nil, nil, made, nil, {Stopped: true}, made, made}, results[:7])
	require.ErrorIs(t, results[7].Refusal, enqueue.ErrNoNewChild)
	require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parent_id IS NOT NULL`))
	k.RequireState(tree.Running, locked.Fence.ID, stale.Fence.ID, stopped.Fence.ID, empty.Fence.ID)
}

// The cancellation arrives when the batch has locked its parents and not yet written.
func TestCancellationDuringABatchReachesItsChildren(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	requests := []enqueue.FanOutRequest{fanOutRequest(k, w, nil, storetest.Tree()), fanOutRequest(k, w, nil, storetest.Tree())}
	k.Exec(`CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END $$;
		CREATE TRIGGER gate BEFORE INSERT ON coppice.jobs EXECUTE FUNCTION gate()`)
	release := k.Lock(`SELECT pg_advisory_xact_lock(1)`)
	done := make(chan error, 2)
	go func() { done <- storetest.ErrorOf(enqueue.FanOutBatch(t.Context(), pgdb.Of(k.Store), w, requests)) }()
	k.WaitBlocked(1)
	go func() {
		done <- storetest.ErrorOf(k.Cancel(t.Context(), requests[1].Fence.ID, store.ScopeTree, storetest.Actor()))
	}()
	k.WaitBlocked(2)
	release()
	require.NoError(t, <-done)
	require.NoError(t, <-done)
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE root_id = $1`, int64(requests[0].Fence.ID)))
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.history WHERE root_id = $1`, int64(requests[1].Fence.ID)))
}
