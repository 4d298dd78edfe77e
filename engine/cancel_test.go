package engine_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func me() engine.By { return engine.By{Actor: "me", Reason: "the input was wrong"} }

// remote returns a client that shares only the database with the fixture's worker, like another process.
func (k *fixture) remote() *engine.Client {
	k.t.Helper()
	c, err := engine.NewClient(k.db.Pool, engine.ClientConfig{Schema: k.db.Schema})
	require.NoError(k.t, err)
	return c
}

func TestCancelEndsTheHandlersContextWithAndWithoutListen(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, config := range map[string]engine.WorkerConfig{
		"notified by LISTEN":      {PollInterval: time.Hour, Lease: time.Hour},
		"read with the heartbeat": {PollInterval: time.Hour, Lease: time.Hour, PollOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			started, causes := make(chan struct{}), make(chan error, 1)
			k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
				close(started)
				<-ctx.Done()
				causes <- context.Cause(ctx)
				return nil, ctx.Err()
			})
			k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) {
				t.Error("a cancelled finalizer ran")
				return nil, nil
			})
			w := k.work(config)
			r := k.insert(tree.New(roll{}).Add(tree.New(task{})))
			receive(t, started)
			out, err := k.remote().Cancel(t.Context(), r.ID, engine.ScopeTree, me())
			require.NoError(t, err)
			require.Equal(t, 1, out.Stopping)
			if config.PollOnly {
				w.HeartbeatSoon()
			}
			cause := receive(t, causes)
			require.ErrorIs(t, cause, engine.ErrStopRequested)
			var stop *engine.StopError
			require.ErrorAs(t, cause, &stop)
			require.Equal(t, &engine.StopError{Closing: "cancelled", Actor: "me", Why: "the input was wrong"}, stop)
			row := k.await(r.IDs[1], tree.Cancelled)
			require.Equal(t, "me", row.Actor)
			require.Equal(t, "the input was wrong", row.Error)
			k.await(r.ID, tree.Cancelled)
			require.Empty(t, k.failures(r.IDs[1]))
		})
	}
}

// TestHandlerMayCancelItsOwnTree checks that the cancellation ends the handler's context, but does not interrupt the
// call that requested it.
func TestHandlerMayCancelItsOwnTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const trees = 20
	results := make(chan error, trees)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		_, err := job.Client().Cancel(ctx, job.RootID, engine.ScopeTree, me())
		results <- err
		<-ctx.Done()
		return nil, ctx.Err()
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	for range trees {
		r := k.insert(tree.New(roll{}).Add(tree.New(task{}), tree.New(task{}, tree.Delay(time.Hour))))
		require.NoError(t, receive(t, results))
		k.await(r.ID, tree.Cancelled)
	}
}

func TestHandlerThatCompletesDespiteAStopRequestKeepsItsResult(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started := make(chan struct{}, 2)
	var fail atomic.Bool
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 1 {
			for !fail.Load() {
				time.Sleep(time.Millisecond) // the handler must ignore its context
			}
			return nil, engine.Fatal(errors.New("no such file"))
		}
		started <- struct{}{}
		<-ctx.Done()
		return "all the same", nil
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	none := tree.KeepFor(0) // no history is kept, but the results and dead letters are
	r := k.insert(tree.New(roll{}, tree.OnDead(tree.Fail), none).Add(tree.New(task{1}, none), tree.New(task{2}, none),
		tree.New(task{3}, tree.Delay(time.Hour))))
	receive(t, started)
	fail.Store(true)
	k.await(r.ID, tree.Dead)
	row := k.await(r.IDs[3], tree.Dead)
	require.Equal(t, tree.ReasonFailFast, row.Reason)
	require.Equal(t, `"all the same"`, one[string](k, `SELECT value::text FROM coppice.results WHERE parent_id = $1`, int64(r.ID)))
}

func TestFailureAfterAStopRequestIsRecorded(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started := make(chan struct{}, 1)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 1 {
			<-started
			return nil, engine.Fatal(errors.New("no such file"))
		}
		started <- struct{}{}
		<-ctx.Done()
		panic("the cleanup failed")
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(roll{}, tree.OnDead(tree.Fail)).Add(tree.New(task{1}), tree.New(task{2})))
	row := k.await(r.IDs[2], tree.Dead)
	require.Equal(t, tree.ReasonFailFast, row.Reason)
	k.await(r.ID, tree.Dead)
	failures := k.failures(r.IDs[2])
	require.Len(t, failures, 1)
	require.Equal(t, tree.OutcomePanic, failures[0].Outcome)
	require.Contains(t, failures[0].Error, "the cleanup failed")
}

func TestPrefetchedJobNeverRunsOnceCancelledOrHeld(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const long = 300
	var ran atomic.Int64
	started := make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		switch {
		case job.Args.N == long:
			close(started)
			<-ctx.Done()
		case job.Args.N > long:
			ran.Add(1)
		}
		return nil, ctx.Err()
	})
	w := k.work(engine.WorkerConfig{
		PollInterval: time.Hour, Lease: time.Hour, Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 1}},
	})
	// Short jobs come first, so that the worker prefetches.
	nodes := make([]*tree.Node, long+4)
	for i := range nodes {
		nodes[i] = tree.New(task{i})
	}
	r, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	receive(t, started)
	// The worker releases prefetched jobs after a second without progress, which may already have happened on a slow
	// machine.
	t.Log("prefetched:",
		one[int](k, `SELECT count(*) FROM coppice.jobs WHERE worker_id = $1 AND id > $2`, int64(w.ID()), int64(r[long].ID)))
	_, err = k.remote().Hold(t.Context(), r[long+1].ID, engine.ScopeJob, me())
	require.NoError(t, err)
	for _, n := range []int{long + 2, long + 3, long} { // the running job comes last: when it stops, the worker knows of the others
		_, err = k.remote().Cancel(t.Context(), r[n].ID, engine.ScopeJob, me())
		require.NoError(t, err)
	}
	for _, n := range []int{long, long + 2, long + 3} {
		k.await(r[n].ID, tree.Cancelled)
	}
	k.eventually(func() bool {
		return one[bool](k, `SELECT held AND state = 'ready' FROM coppice.jobs WHERE id = $1`, int64(r[long+1].ID))
	}, "the held job was not released")
	require.Zero(t, one[int](k, `SELECT attempt FROM coppice.jobs WHERE id = $1`, int64(r[long+1].ID)), "no attempt is used")
	require.Zero(t, ran.Load())
}

func TestReaperTerminatesOverdueAndPartlyCancelledTrees(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started := make(chan struct{})
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		close(started)
		<-ctx.Done()
		return nil, context.Cause(ctx)
	})
	k.work(engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 1}}})
	r := k.insert(tree.New(roll{}, tree.Deadline(time.Second)).Add(tree.New(task{1}), tree.New(task{2}),
		tree.New(roll{}).Add(tree.New(task{3}))))
	receive(t, started)
	rp, err := reaper.New(k.Store(), reaper.Config{})
	require.NoError(t, err)
	k.eventually(func() bool {
		require.NoError(t, rp.Pass(t.Context()))
		row, err := k.Store().Job(t.Context(), r.ID)
		return err == nil && row.State == tree.Cancelled
	}, "the tree was not cancelled at its deadline")
	for _, id := range r.IDs {
		require.Equal(t, "its deadline passed", k.await(id, tree.Cancelled).Error)
	}

	// A process starts to cancel a tree, and dies before the cascade.
	half := k.insert(tree.New(roll{}).Add(tree.New(task{1}, tree.Delay(time.Hour)), tree.New(task{2}, tree.Queue("unserved"))))
	k.exec(`UPDATE coppice.jobs SET closing = 'cancelled', closing_by = 'them' WHERE id = $1`, int64(half.ID))
	require.NoError(t, rp.Pass(t.Context()))
	require.Equal(t, "them", k.await(half.ID, tree.Cancelled).Actor)
}

func TestControlErrorAfterAStopRequestIsRecordedIfItIsAFailure(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	cleanup := errors.New("the cleanup failed")
	cases := []struct {
		err      error
		failures int
	}{
		{engine.Fatal(cleanup), 1},
		{engine.RetryAfter(time.Hour, cleanup), 1},
		{engine.Fatal(context.Canceled), 0},
		{engine.Cancel(cleanup), 0},
		{engine.Snooze(time.Hour), 0},
	}
	started := make(chan struct{}, 1)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		started <- struct{}{}
		<-ctx.Done()
		return nil, cases[job.Args.N].err
	})
	w := k.work(engine.WorkerConfig{Lease: time.Hour})
	for n, c := range cases {
		id := k.insert(tree.New(task{n})).ID
		receive(t, started)
		_, err := k.remote().DeadLetter(t.Context(), id, engine.ScopeJob, me())
		require.NoError(t, err)
		w.HeartbeatSoon()
		require.Equal(t, tree.ReasonByHand, k.await(id, tree.Dead).Reason)
		failures := k.failures(id)
		require.Len(t, failures, c.failures, "case %d", n)
		for _, f := range failures {
			require.Equal(t, cleanup.Error(), f.Error)
		}
	}
}
