package service_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

func TestSchedulesExistOnceTheServiceHasStarted(t *testing.T) { //nolint:tparallel // the subtests share a table
	t.Parallel()
	db := checked(t, testdb.New(t))
	var out logs
	declaring := func(name string) service.Config {
		return service.Config{
			Pool: db.Pool, NoReaper: true, Client: engine.ClientConfig{Logger: out.logger()},
			Schedule: schedule.Config{Schedules: []schedule.Definition{{Name: name, Cron: schedule.Manual, Job: tree.New(CountWords{})}}},
		}
	}
	requireTrigger := func(t *testing.T, svc *service.Service, name string) {
		t.Helper()
		triggered, err := svc.Scheduler().Trigger(t.Context(), name, "", schedule.By{Actor: "ann"})
		require.NoError(t, err)
		require.Equal(t, schedule.RunRunning, triggered.State)
	}

	t.Run("by Start", func(t *testing.T) { requireTrigger(t, start(t.Context(), t, declaring("start")), "start") })
	t.Run("by Run", func(t *testing.T) {
		svc := newService(t, declaring("run"))
		ended := run(t.Context(), svc)
		receive(t, svc.Started())
		requireTrigger(t, svc, "run")
		require.NoError(t, svc.Stop(t.Context()))
		require.NoError(t, receive(t, ended))
	})
	t.Run("with the run of RunOnStart", func(t *testing.T) {
		config := declaring("warm")
		config.Schedule.Schedules[0].RunOnStart = true
		for before := range 2 {
			svc := start(t.Context(), t, config)
			runs, err := svc.Scheduler().Runs(t.Context(), "warm", 0)
			require.NoError(t, err)
			require.Len(t, runs, before+1)
			require.Empty(t, runs[0].Reason)
			_, err = engine.Wait[int](t.Context(), svc.Client(), runs[0].JobID)
			require.NoError(t, err)
		}
	})
	t.Run("a name that another program has is only logged", func(t *testing.T) {
		start(t.Context(), t, declaring("shared"))
		config := declaring("shared")
		config.Schedule.Owner = "other"
		config.Schedule.Schedules[0].Cron = "@daily"
		start(t.Context(), t, config)
		out.await(t, "Rename one of the schedules")
	})
	t.Run("one that cannot be stored fails Start but not Run", func(t *testing.T) {
		_, err := db.Pool.Exec(t.Context(), `ALTER TABLE coppice.schedules ADD CONSTRAINT refuse CHECK (name <> 'bad')`)
		require.NoError(t, err)
		require.ErrorContains(t, newService(t, declaring("bad")).Start(t.Context()), `declare schedule "bad"`)
		svc := newService(t, declaring("bad"))
		require.NoError(t, svc.Run(t.Context(), oneJob(svc)))
	})
}
