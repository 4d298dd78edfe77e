package engine_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// TestMissingHandlerIsLoggedOnce covers a handler that was never registered, whose jobs stay ready forever.
func TestMissingHandlerIsLoggedOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	var log logText
	k.work(engine.WorkerConfig{Lease: time.Hour, RenewInterval: 100 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	begun, resume := make(chan struct{}, 1), make(chan struct{})
	k.another(engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 1}}}, func(reg *engine.Registry) {
		engine.MustWork(reg, func(context.Context, *engine.Job[album]) (engine.None, error) {
			begun <- struct{}{}
			<-resume
			return engine.None{}, nil
		})
	})
	defer close(resume)
	k.insert(tree.New(album{}))
	receive(t, begun)
	k.insert(tree.New(album{})) // waits for the other worker, which has the handler

	missed := func(handler string) bool {
		return log.count("no worker of their queue has the handler that they need; they wait until one has\" handler="+handler) == 1
	}
	k.insert(tree.New(album{}).Add(tree.New(task{})))
	k.eventually(func() bool { return missed("Finalize kind=album") }, "the finalizer is not logged")
	for range 2 {
		k.insert(tree.New(leaf{}, tree.Group("leaves")))
	}
	k.eventually(func() bool { return missed("Work kind=leaf") }, "the job with a group is not logged")
	k.insert(tree.New(sum{}))
	k.eventually(func() bool { return missed("Work kind=sum") }, "the last kind is not logged")
	require.Equal(t, 3, log.count("no worker of their queue has the handler"))
}

func TestLogCountsEveryJobThatDied(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		return nil, engine.Fatal(errors.New("no such account"))
	})
	var log logText
	w := k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for range 60 {
		k.insert(tree.New(task{}))
	}
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.dead_jobs`) == 60 }, "they do not die")
	require.NoError(t, w.Stop(t.Context()))
	require.Equal(t, 51, log.count("job is dead"))
	require.Equal(t, 1, log.count("failures_since=9"))
}

func TestChildrenInAQueueWithoutAWorkerAreLoggedOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	child := func(queue string, options ...tree.Option) *tree.Node {
		return tree.New(album{}, tree.Queue(queue)).With(options...)
	}
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		return nil, engine.FanOut(child("nobody"), child("elsewhere", tree.Delay(time.Hour)), child("paused"))
	})
	k.exec(`INSERT INTO coppice.queues (name, paused_at) VALUES ('paused', now())`)
	k.another(engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"elsewhere": {}}}, func(reg *engine.Registry) {
		engine.MustWork(reg, func(context.Context, *engine.Job[album]) (engine.None, error) { return engine.None{}, nil })
	})
	var log logText
	k.work(engine.WorkerConfig{Lease: time.Hour, RenewInterval: 100 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	k.insert(tree.New(task{}))
	k.eventually(func() bool { return log.count("queue=nobody kind=album") == 1 }, "the queue of a fan-out is not logged")

	k.await(k.insert(tree.New(task{})).ID, tree.Waiting)
	k.insert(tree.New(roll{}).Add(child("later", tree.Delay(time.Hour))))
	k.eventually(func() bool { return log.count("queue=later kind=album") == 1 }, "the queue of a scheduled child is not logged")
	require.Equal(t, 2, log.count("a queue that no worker serves"))
}
