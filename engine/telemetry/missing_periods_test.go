package telemetry_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestSchedulesReportMissingPeriods(t *testing.T) {
	t.Parallel()
	f := newFixture(t, telemetry.Config{MaxSchedules: 2})
	for name, state := range map[string]period.State{"a": period.Completed, "b": period.Skipped, "c": period.Cancelled, "d": period.Skipped} {
		_, err := f.createSchedule(name).Update(t.Context(), name, func(def *schedule.Definition) error {
			def.Params = []schedule.Param{{Name: "day", Date: "-1d"}}
			return nil
		}, storetest.Actor())
		require.NoError(t, err)
		storetest.SeedPeriods(t, pgdb.Of(f.Store), []period.Record{storetest.Day(name, "2025-03-01", state)})
	}
	const metric = "coppice_schedule_missing_periods schedule="
	f.scrape().has(t, metric+"a 0", metric+"b 1", metric+"_other 2")
}
