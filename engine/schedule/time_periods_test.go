package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestPeriodsOfTimeParams(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	useTime := func(def *schedule.Definition) { def.Params = []schedule.Param{{Name: "day", Time: "0d"}} }
	backfillScenarios(t, map[string]func(*backfills){
		"a whole day is the same period in another zone": func(b *backfills) {
			b.redefine(useTime)
			b.runNight(1)
			b.runNight(3)
			b.at(march(3, 12))
			b.redefine(func(def *schedule.Definition) { def.Zone = "America/New_York" })
			b.requireMissingDays("02T00:00:00Z")
			plan := b.begin(schedule.BackfillOptions{Periods: "2099-03", DryRun: true})
			require.Equal(b.t, "2099-03-02T00:00:00Z", plan.Periods)
			b.begin(schedule.BackfillOptions{Periods: plan.Periods})
			b.requireWork("load 02T00:00:00Z", "mail 02T00:00:00Z")
			b.requireMissingDays()
		},
		"a missing day outlasts a change between date and time": func(b *backfills) {
			b.at(march(1, 12))
			b.redefine(useTime)
			b.begin(schedule.BackfillOptions{Missing: true})
			b.requireWork("load 01T00:00:00Z", "mail 01T00:00:00Z")
			b.at(march(2, 12))
			b.redefine(func(def *schedule.Definition) { def.Params = []schedule.Param{{Name: "day", Date: "0d"}} })
			b.begin(schedule.BackfillOptions{Missing: true})
			b.requireWork("load 02", "mail 02")
			b.requireMissingDays()
		},
		"a missing day outlasts a change to hours": func(b *backfills) {
			b.at(march(1, 12))
			b.redefine(func(def *schedule.Definition) { def.Params = []schedule.Param{{Name: "day", Time: "0h"}} })
			b.requireMissingDays("01")
			plan := b.begin(schedule.BackfillOptions{Missing: true, DryRun: true})
			require.Zero(b.t, plan.Ticks)
			require.Contains(b.t, plan.Warning, "leaves out 1 missing period, from 2099-03-01")
			by := ann()
			by.Reason = "made up by the hour"
			all, err := b.giveUp("s", rows.GiveUpOptions{Missing: true, DryRun: true}, by)
			require.NoError(b.t, err)
			_, err = b.giveUp("s", rows.GiveUpOptions{Periods: all.Periods}, by)
			require.NoError(b.t, err)
			b.requireMissingDays()
		},
		"no hour runs twice when summer time begins": func(b *backfills) {
			b.redefine(func(def *schedule.Definition) {
				def.Cron = "45 * * * *"
				def.Zone = "Europe/Berlin"
				def.Params = []schedule.Param{{Name: "day", Time: "0h"}}
				def.Start = march(29, 0)
			})
			b.at(march(29, 2))
			b.requireMissingDays("29T01:00:00+01:00", "29T03:00:00+02:00")
			b.begin(schedule.BackfillOptions{Periods: "2099-03"})
			b.requireWork("load 29T01:00:00+01:00", "mail 29T01:00:00+01:00", "load 29T03:00:00+02:00", "mail 29T03:00:00+02:00")
			_, err := b.Backfill(b.t.Context(), "s", schedule.BackfillOptions{Periods: "soon"}, ann())
			require.ErrorContains(b.t, err, `"s": invalid period "soon": expected a time`)
		},
	})
}
