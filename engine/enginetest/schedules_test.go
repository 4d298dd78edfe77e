package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestSchedulesTickAsTimePasses(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var ticks []string
	reg := withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		tick, err := schedule.TickOf(ctx, job.JobInfo)
		ticks = append(ticks, tick.Time.Format("Jan 2 15:04"))
		return nil, err
	})
	env := enginetest.New(t, reg, enginetest.Config{
		Schedules: []schedule.Definition{{
			Name: "nightly", Cron: "0 4 * * *", Zone: "Europe/Berlin", Job: tree.New(task{}), Missed: schedule.MissedSkip,
			Overlap: schedule.OverlapQueue, PauseOnFailure: true,
		}},
		SchedulesFrom: time.Date(2025, time.March, 28, 12, 0, 0, 0, time.UTC),
	})
	require.Empty(t, env.RunFor(t, 14*time.Hour))
	env.RunFor(t, 34*time.Hour)
	require.Equal(t, []string{"Mar 29 03:00", "Mar 30 02:00"}, ticks, "daylight saving time begins on March 30")

	ticks = nil
	env.Advance(t, 72*time.Hour) // without a worker, one run is inserted, one is queued and one is skipped
	require.Empty(t, ticks)
	env.Drain(t)
	require.Equal(t, []string{"Mar 31 02:00", "Apr 1 02:00"}, ticks)

	env.Inject(t, enginetest.OfKind("task"), enginetest.Fail(engine.Fatal(errDown)))
	require.Equal(t, "dead", statuses(env.RunFor(t, 72*time.Hour)))
	nightly, err := env.Scheduler().Get(t.Context(), "nightly")
	require.NoError(t, err)
	require.Equal(t, schedule.Paused, nightly.State)
}
