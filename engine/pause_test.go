package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestPausedQueueStartsNothingAndReleasesUnstartedJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, config := range map[string]engine.WorkerConfig{
		"notified by LISTEN":      {PollInterval: time.Hour, Lease: time.Hour},
		"read with the heartbeat": {PollInterval: time.Hour, Lease: time.Hour, RenewInterval: 100 * time.Millisecond, PollOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			by := engine.By{Actor: "me", Reason: "maintenance"}
			started, resume := make(chan tree.ID, 1_000), make(chan struct{})
			k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
				started <- 0
				<-resume
				return nil, nil
			})
			config.Queues = map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 2}}
			w := k.work(config)
			w.ForcePrefetch(tree.DefaultQueue)
			many := func(n int) []*tree.Node {
				nodes := make([]*tree.Node, n)
				for i := range nodes {
					nodes[i] = tree.New(task{i})
				}
				return nodes
			}
			_, err := k.InsertMany(t.Context(), many(200)...)
			require.NoError(t, err)
			receive(t, started)
			receive(t, started)
			k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) > 2 },
				"nothing was prefetched")

			changed, err := k.Store().PauseQueue(t.Context(), tree.DefaultQueue, by)
			require.NoError(t, err)
			require.True(t, changed)
			changed, err = k.Store().PauseQueue(t.Context(), tree.DefaultQueue, by)
			require.NoError(t, err)
			require.False(t, changed, "it was paused already")
			k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) == 2 },
				"unstarted jobs were not released while the slots were busy")
			close(resume)
			k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) == 0 },
				"claimed jobs were not released")
			require.Empty(t, started, "nothing started in the paused queue")
			require.Equal(t, 198, one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'ready' AND attempt = 0`),
				"no attempt is used")

			changed, err = k.Store().ResumeQueue(t.Context(), tree.DefaultQueue, by)
			require.NoError(t, err)
			require.True(t, changed)
			k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.history`) == 200 }, "the queue did not resume")
			require.Equal(t, 1, one[int](k, `SELECT max(attempt) FROM coppice.history`))
			require.Equal(t, 2,
				one[int](k, `SELECT count(*) FROM coppice.audit WHERE actor = 'me' AND reason = 'maintenance' AND queue = 'default'`))
		})
	}
}

func TestResumeWakesWorkersThatMissedThePause(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.work(engine.WorkerConfig{PollInterval: time.Hour, Lease: time.Hour})
	k.listens(1)
	k.exec(`UPDATE coppice.queues SET paused_at = now()`) // without a notification
	id := k.insert(tree.New(task{})).ID
	time.Sleep(100 * time.Millisecond) // the worker's empty claim gives no signal
	_, err := k.Store().ResumeQueue(t.Context(), tree.DefaultQueue, me())
	require.NoError(t, err)
	k.await(id, tree.Completed)
}

func TestAPauseThatWasMissedAppliesWhenTheListenerReconnects(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	resume := make(chan struct{})
	defer close(resume)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		<-resume
		return nil, nil
	})
	queues := map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 1}}
	w := k.work(engine.WorkerConfig{Queues: queues, PollInterval: time.Hour, Lease: time.Hour})
	w.ForcePrefetch(tree.DefaultQueue)
	_, err := k.InsertMany(t.Context(), tree.New(task{1}), tree.New(task{2}), tree.New(task{3}))
	require.NoError(t, err)
	running := func() int { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) }
	k.eventually(func() bool { return running() > 1 && w.Health().Listening }, "nothing was prefetched")

	k.exec(`UPDATE coppice.queues SET paused_at = now()`)
	k.exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'`)
	k.eventually(func() bool { return running() <= 1 }, "the prefetched jobs were not released")
}
