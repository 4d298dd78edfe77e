package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/tree"
)

func TestNewEnvRunsSchedulesOnStart(t *testing.T) {
	t.Parallel()
	var ticks []string
	reg := withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		tick, err := schedule.TickOf(ctx, job.JobInfo)
		ticks = append(ticks, tick.Time.Format("Jan 2 15h ")+string(tick.Cause))
		return nil, err
	})
	env := enginetest.New(t, reg, enginetest.Config{
		Schedules:     []schedule.Definition{{Name: "nightly", Cron: "@daily", Job: tree.New(task{}), RunOnStart: true}},
		SchedulesFrom: time.Date(2025, time.March, 28, 12, 0, 0, 0, time.UTC),
	})
	require.Len(t, env.Jobs(t), 1)
	env.RunFor(t, 24*time.Hour)
	require.Equal(t, []string{"Mar 28 12h trigger", "Mar 29 00h tick"}, ticks)
}
