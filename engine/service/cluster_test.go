//go:build unix

package service_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func countOn(t *testing.T, rows string, nodes ...*testcluster.Server) (total int) {
	t.Helper()
	for _, node := range nodes {
		var n int
		require.NoError(t, node.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.`+rows).Scan(&n))
		total += n
	}
	return total
}

func insertOn(t *testing.T, node *testcluster.Server, n int, args tree.Args, options ...tree.Option) {
	t.Helper()
	client, err := engine.NewClient(node.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	jobs := make([]*tree.Node, n)
	for i := range jobs {
		jobs[i] = tree.New(args, options...)
	}
	_, err = client.InsertMany(t.Context(), jobs...)
	require.NoError(t, err)
	require.NoError(t, client.Close(t.Context()))
}

func TestClusterNodesShareTheSlotsOfAWorker(t *testing.T) {
	t.Parallel()
	const slots = 6
	c, handlers := testcluster.New(t, 3), engine.NewRegistry()
	var running [4]atomic.Int64 // in all, and by node
	var calls atomic.Int64
	end := make(chan struct{})
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[CountWords]) (engine.None, error) {
		for _, i := range []int{0, cluster.NumberOf(job.ID)} {
			assert.LessOrEqual(t, running[i].Add(1), int64(slots))
			defer running[i].Add(-1)
		}
		switch job.Args.Text {
		case "long":
			time.Sleep(60 * time.Millisecond) // too long to be prefetched
			select {
			case <-end:
			case <-ctx.Done():
			}
		case "suspect":
			time.Sleep(20 * time.Millisecond) // so that others could start
			assert.EqualValues(t, 1, running[0].Load(), "a suspect runs alone")
		case "short":
			time.Sleep(time.Millisecond) // so that jobs overlap
		}
		return engine.None{}, ctx.Err()
	})
	engine.MustWorkBatch(handlers, engine.BatchConfig{Size: 4, Calls: 1, Wait: 5 * time.Millisecond},
		func(_ context.Context, jobs []*engine.Job[Report]) (engine.BatchResults[engine.None], error) {
			assert.EqualValues(t, 1, calls.Add(1))
			defer calls.Add(-1)
			time.Sleep(2 * time.Millisecond) // so that calls could overlap
			results := engine.BatchResults[engine.None]{}
			for _, job := range jobs {
				results[job.ID] = engine.BatchResult[engine.None]{}
			}
			return results, nil
		})
	client, err := engine.NewClient(c.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	start := func(nodes ...int) (*engine.Worker, error) {
		w, err := engine.NewWorker(client, handlers, engine.WorkerConfig{
			Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: slots}}, Nodes: nodes, Grace: time.Hour,
		})
		require.NoError(t, err)
		t.Cleanup(func() { _ = w.Stop(t.Context()) })
		return w, w.Start(t.Context())
	}
	_, err = start(2, 9)
	require.ErrorIs(t, err, cluster.ErrNoNode)
	w, err := start(2)
	require.NoError(t, err)
	eventually(t, func() bool { return w.ID() != 0 })
	require.Equal(t, []int{2, 1}, []int{cluster.NumberOf(w.ID()), countOn(t, "workers", c.Nodes...)})
	require.NoError(t, w.Stop(t.Context()))

	for _, node := range c.Nodes {
		insertOn(t, node, 1, CountWords{"suspect"})
		node.Exec(`UPDATE coppice.jobs SET lost = 3, max_suspects = 0`)
		insertOn(t, node, 300, CountWords{"short"})
		insertOn(t, node, 20, CountWords{"short"}, tree.Group("g"))
		insertOn(t, node, 30, Report{})
	}
	w, err = start()
	require.NoError(t, err)
	eventually(t, func() bool { return countOn(t, "jobs", c.Nodes...) == 0 })
	require.Zero(t, countOn(t, "dead_jobs", c.Nodes...))

	// A suspect waits only a minute for the jobs of other nodes, and these do not wait for its outcome while its node is down.
	insertOn(t, c.Nodes[1], 1, CountWords{"long"})
	eventually(t, func() bool { return running[2].Load() == 1 })
	insertOn(t, c.Nodes[0], 1, CountWords{"long"}, tree.Delay(time.Hour))
	c.Nodes[0].Exec(`UPDATE coppice.jobs SET lost = 3, max_suspects = 0, state = 'ready'`)
	eventually(t, func() bool {
		c.Nodes[0].Exec(`UPDATE coppice.workers SET reserved_at = now() - interval '2 minutes' WHERE reserved_at IS NOT NULL`)
		return running[1].Load() == 1
	})
	c.Nodes[0].Kill()
	end <- struct{}{}
	end <- struct{}{}
	insertOn(t, c.Nodes[2], 1, CountWords{"short"})
	eventually(t, func() bool { return countOn(t, "jobs", c.Nodes[1:]...) == 0 })
	c.Nodes[0].Start()

	// The worker may expect short jobs, and then first claims too many.
	insertOn(t, c.Nodes[0], 200, CountWords{"long"})
	eventually(t, func() bool { return running[1].Load() == slots })
	insertOn(t, c.Nodes[1], 200, CountWords{"long"})
	insertOn(t, c.Nodes[2], 200, CountWords{"long"})
	eventually(t, func() bool { return countOn(t, "jobs WHERE state = 'running'", c.Nodes...) == slots })
	endJobsUntil := func(want ...int64) {
		for i := 0; !slices.Equal(want, []int64{running[1].Load(), running[2].Load(), running[3].Load()}); i++ {
			require.Less(t, i, 100, "the nodes never had %v slots", want)
			end <- struct{}{}
			time.Sleep(20 * time.Millisecond) // for the handler to return
			eventually(t, func() bool { return running[0].Load() == slots })
		}
	}
	endJobsUntil(2, 2, 2)
	c.Nodes[0].Kill()
	endJobsUntil(0, 3, 3)
	c.Nodes[0].Start()

	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	_ = w.Stop(cancelled) // ends the grace period
	require.NoError(t, w.Stop(t.Context()))
	require.Zero(t, countOn(t, "jobs WHERE state = 'running'", c.Nodes[1:]...)+countOn(t, "workers", c.Nodes[1:]...))

	// A change of address also ends the connections that are in use.
	moved, err := cluster.ByNumber(t.Context(), c.DB, 2)
	require.NoError(t, err)
	conn, err := moved.DB.Pool().Acquire(t.Context())
	require.NoError(t, err)
	defer conn.Release()
	c.Exec(`UPDATE pg_dist_node SET nodename = nodename || '/.' WHERE nodeport = $1`, c.Nodes[1].Port)
	require.NoError(t, cluster.Refresh(t.Context(), c.DB))
	eventually(t, func() bool { return conn.Ping(t.Context()) != nil })
	require.NoError(t, moved.DB.Pool().Ping(t.Context()))
}

func TestClusterServiceFollowsItsNodes(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	first, second := c.Nodes[0], c.Nodes[1]
	config := service.Config{URL: c.URL, Migrate: true, Handlers: counting(), Client: engine.ClientConfig{Logger: new(logs).logger()}}
	migrator, err := migrations.ForPool(second.Pool, migrations.DefaultSchema)
	require.NoError(t, err)
	testdb.Rewind(t, second.Pool, migrations.Latest()-1)
	require.NoError(t, newService(t, config).Run(t.Context(), migrator.Check))

	second.Kill()
	config.Reaper = reaper.Config{Rescue: "@every 1s"}
	config.Schedule.Schedules = []schedule.Definition{{Name: "tick", Cron: "@every 1s", Job: tree.New(CountWords{})}}
	svc := newService(t, config)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := run(ctx, svc)
	receive(t, svc.Started())
	down := func() []string { return svc.Worker().Health().Down }
	eventually(t, func() bool { return len(down()) == 1 })
	require.Contains(t, down()[0], "node 2")
	require.NoError(t, svc.Worker().Health().Err())

	second.Start()
	third := c.AddNode()
	c.Init()
	for _, node := range c.Nodes {
		eventually(t, func() bool { return countOn(t, "workers", node) == 1 && countOn(t, "passes", node) > 0 })
	}
	eventually(t, func() bool { return countOn(t, "history", first) > 0 && len(down()) == 0 })
	require.Zero(t, countOn(t, "schedules", second, third))

	second.Exec(second.DB.SQL(cluster.NotHome.OpenSQL()))
	c.Exec(`UPDATE coppice_cluster.nodes SET home = false, retired = number = 1; UPDATE coppice_cluster.nodes SET home = number = 2`)
	eventually(t, func() bool { return countOn(t, "history", second) > 0 && countOn(t, "workers", first) == 0 })

	c.Kill()
	triggered, err := svc.Scheduler().Trigger(ctx, "tick", schedule.OverlapAllow, schedule.By{Actor: "test"})
	require.NoError(t, err)
	require.Equal(t, 2, cluster.NumberOf(triggered.JobID))
	insertOn(t, third, 1, CountWords{})
	eventually(t, func() bool { return countOn(t, "history", third) == 1 && svc.Worker().Health().Unwritten == 0 })
	third.Kill()
	eventually(t, func() bool { return len(down()) == 1 })
	stop()
	require.NoError(t, receive(t, done))
}
