package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestAPausedQueueStartsNothingAndGivesBackWhatHasNotStarted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, config := range map[string]engine.WorkerConfig{
		"told by LISTEN":     {PollInterval: time.Hour, Lease: time.Hour},
		"seen with the beat": {PollInterval: time.Hour, Lease: time.Hour, RenewInterval: 100 * time.Millisecond, PollOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			by := store.By{Actor: "me", Reason: "the database is tired"}
			started, carryOn := make(chan tree.ID, 1_000), make(chan struct{})
			k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
				started <- 0
				<-carryOn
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
			k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) > 2 }, "nothing was claimed ahead")

			changed, err := k.Store().PauseQueue(t.Context(), tree.DefaultQueue, by)
			require.NoError(t, err)
			require.True(t, changed)
			changed, err = k.Store().PauseQueue(t.Context(), tree.DefaultQueue, by)
			require.NoError(t, err)
			require.False(t, changed, "it was paused already")
			k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) == 2 },
				"what had not started was not given back while the slots were busy")
			close(carryOn)
			k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) == 0 },
				"claimed jobs were not given back")
			require.Empty(t, started, "nothing started in the paused queue")
			require.Equal(t, 198, one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'ready' AND attempt = 0`), "at no cost")

			changed, err = k.Store().ResumeQueue(t.Context(), tree.DefaultQueue, by)
			require.NoError(t, err)
			require.True(t, changed)
			k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.history`) == 200 }, "the queue did not go on")
			require.Equal(t, 1, one[int](k, `SELECT max(attempt) FROM coppice.history`))
			require.Equal(t, 2, one[int](k, `SELECT count(*) FROM coppice.audit WHERE actor = 'me' AND reason = 'the database is tired' AND queue = 'default'`))
		})
	}
}

func TestAQueueThatIsResumedIsLookedAtAlsoByWorkersThatNeverHeardOfThePause(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.work(engine.WorkerConfig{PollInterval: time.Hour, Lease: time.Hour})
	k.listens(1)
	k.exec(`UPDATE coppice.queues SET paused_at = now()`) // and nobody is told
	id := k.insert(tree.New(task{})).ID
	<-time.After(100 * time.Millisecond) // the worker finds nothing, of which there is no sign
	_, err := k.Store().ResumeQueue(t.Context(), tree.DefaultQueue, me())
	require.NoError(t, err)
	k.await(id, tree.Completed)
}
