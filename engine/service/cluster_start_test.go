//go:build unix

package service_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/tree"
)

func TestClusterServiceRunsOnStartWhenTheHomeNodeIsUp(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	seen := make(recorder, 10)
	services := make(chan *service.Service, 1)
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(seen.Work), engine.InheritValues())
	engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, _ *engine.Job[Report]) error { return (<-services).Stop(ctx) }))
	ctx := context.WithValue(t.Context(), regionKey{}, "eu")
	config := service.Config{
		Pool: c.Pool, Handlers: handlers, Client: engine.ClientConfig{Logger: new(logs).logger()},
		Schedule: schedule.Config{Schedules: []schedule.Definition{
			{Name: "warm", Cron: schedule.Manual, RunOnStart: true, Job: tree.New(CountWords{"warm"})},
		}},
	}
	svc := start(ctx, t, config)
	require.Equal(t, 1, countOn(t, "schedule_runs", c.Nodes[0]))
	seen.require(t, "warm in eu")
	services <- svc
	insertOn(t, c.Nodes[1], 1, Report{})
	receive(t, svc.Stopped())

	c.Nodes[0].Exec(`CHECKPOINT`)
	c.Nodes[0].Kill()
	start(ctx, t, config)
	c.Nodes[0].Start()
	seen.require(t, "warm in eu")
}

func TestClusterServiceChangesARetentionOnAllNodesOrNone(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	restart := func(r service.Retention) error {
		return newService(t, service.Config{
			Pool: c.Pool, StartTimeout: -1, Client: engine.ClientConfig{Logger: new(logs).logger()}, Retention: map[string]service.Retention{"mail": r},
		}).Run(t.Context(), func(context.Context) error { return nil })
	}
	require.NoError(t, restart(service.Retention{Dead: oneWeek}))
	c.Nodes[1].Exec(`CHECKPOINT`)
	c.Nodes[1].Kill()
	require.NoError(t, restart(service.Retention{Dead: oneWeek}))
	require.ErrorContains(t, restart(service.Retention{Dead: 2 * oneWeek}), "needs every node")
	c.Nodes[1].Start()
	for _, node := range c.Nodes {
		require.Equal(t, 1, countOn(t, "queues WHERE dead_retention = '7 days'", node))
	}
}
