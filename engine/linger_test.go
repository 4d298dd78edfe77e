package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// The worker lingers for an hour here, so any outcome that is written did not linger.
func TestOnlySuccessesOfIndependentJobsLinger(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const fails, inserts = 1, 2
	k := newFixture(t)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		switch job.Args.N {
		case fails:
			return nil, engine.Fatal(errors.New("no"))
		case inserts:
			_, err := job.Client().Insert(ctx, tree.New(task{}, tree.Queue("unserved")))
			return nil, err
		}
		return nil, nil
	})
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	_, err := k.Store().LimitQueue(t.Context(), "limited", 1, engine.By{Actor: "test"})
	require.NoError(t, err)

	var w *engine.Worker
	start := func() {
		w, err = engine.NewWorker(k.Client, k.reg,
			engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {}, "limited": {}}})
		require.NoError(t, err)
		w.SetLinger(time.Hour)
		require.NoError(t, w.Start(t.Context()))
		stop := w.Stop
		t.Cleanup(func() { require.NoError(t, stop(context.Background())) })
	}
	run := func(n *tree.Node, state tree.State) {
		k.await(k.insert(n).ID, state)
		k.eventually(func() bool { return w.Health().Unwritten == 0 }, "the worker does not see its commit")
	}
	lingering := func() tree.ID {
		id := k.insert(tree.New(task{})).ID
		k.eventually(func() bool { return w.Health().Unwritten == 1 }, "the outcome does not linger")
		require.Equal(t, tree.Running, k.state(id))
		return id
	}

	start()
	run(tree.New(task{}), tree.Completed) // the first outcome after a quiet interval
	for node, state := range map[*tree.Node]tree.State{
		tree.New(task{fails}):                   tree.Dead,
		tree.New(roll{}).Add(tree.New(task{})):  tree.Completed,
		tree.New(task{}, tree.Group("g")):       tree.Completed,
		tree.New(task{}, tree.Limit("l")):       tree.Completed,
		tree.New(task{}, tree.Queue("limited")): tree.Completed,
		tree.New(task{}, tree.MaxAttempts(1)):   tree.Completed,
	} {
		run(node, state)
	}
	require.NoError(t, w.Stop(t.Context()))

	start()
	run(tree.New(task{}), tree.Completed)
	id := lingering()
	run(tree.New(task{fails}), tree.Dead)
	require.Equal(t, tree.Completed, k.state(id), "an urgent outcome flushes the others")
	id = lingering()
	require.NoError(t, w.Stop(t.Context()))
	require.Equal(t, tree.Completed, k.state(id), "Stop writes lingering outcomes")

	start()
	run(tree.New(task{inserts}), tree.Completed)
	require.True(t, w.LingerPaused(), "a handler has inserted a job")
	require.NoError(t, w.Stop(t.Context()))

	id = k.insert(tree.New(task{})).ID
	waited := make(chan error, 1)
	go func() {
		_, err := engine.Wait[engine.None](t.Context(), k.Client, id)
		waited <- err
	}()
	k.eventually(func() bool { return one[bool](k, `SELECT awaited FROM coppice.jobs WHERE id = $1`, int64(id)) }, "the job is not awaited")
	start()
	require.NoError(t, receive(t, waited))
	require.NoError(t, w.Stop(t.Context()))
	require.True(t, w.LingerPaused(), "a caller has waited for a job")
}
