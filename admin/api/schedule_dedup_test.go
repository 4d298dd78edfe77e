package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

func TestScheduleChangesWarnOfAKeyThatOutlastsATick(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	job := object{"kind": "sync", "dedup_key": "k", "dedup_for": "48h"}
	created := decode[view.ScheduleChange](f.post("/schedules", object{"name": "s", "cron": "@daily", "job": job}))
	require.Len(t, created.Warnings, 1)
	require.Equal(t, created.Warnings, created.Schedule.Notes, "the console shows these")
	require.Empty(t, decode[view.ScheduleChange](f.post("/schedules/s", object{"cron": "@weekly"})).Warnings)
	require.Len(t, decode[view.ScheduleChange](f.post("/schedules/s", object{"cron": "@hourly"})).Warnings, 1)
}
