package engine_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func TestWhatAHandlerDecidesAfterALapsedLeaseIsRecordedIfNobodyTookTheJob(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ways := []struct {
		err  error
		want tree.State // Completed: by a second run
		ran  atomic.Bool
		id   tree.ID
	}{
		{err: engine.Fatal(errBoom), want: tree.Dead},
		{err: engine.Cancel(errBoom), want: tree.Cancelled},
		{err: engine.Snooze(time.Hour), want: tree.Scheduled},
		{err: engine.FanOut(tree.New(task{}, tree.Queue("nobody"))), want: tree.Waiting},
		{err: engine.Fatal(context.Canceled), want: tree.Completed},
		{err: engine.RetryAfter(time.Hour, errBoom), want: tree.Completed},
		{err: errBoom, want: tree.Completed},
	}
	started := make(chan struct{}, len(ways))
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if ways[job.Args.N].ran.Swap(true) {
			return nil, nil
		}
		started <- struct{}{}
		<-ctx.Done()
		return nil, ways[job.Args.N].err
	})
	w := k.work(engine.WorkerConfig{})
	for i := range ways {
		ways[i].id = k.insert(tree.New(task{i}, tree.OnLost(tree.LostDeadLetter), tree.MaxAttempts(1))).ID
		receive(t, started)
	}
	w.Lapse()
	k.eventually(func() bool {
		w.BeatSoon()
		return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE queue <> 'nobody' AND state IN ('ready', 'running')`) == 0
	}, "the jobs do not end")
	for i := range ways {
		require.Equal(t, ways[i].want, k.state(ways[i].id), "way %d", i)
	}
}
