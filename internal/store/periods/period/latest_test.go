package period_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

func TestALatestNeedLooksBackFromTheTickOfItsPeriod(t *testing.T) {
	t.Parallel()
	march := func(day, hour int) time.Time { return time.Date(2026, 3, day, hour, 0, 0, 0, time.UTC) }
	calendar := func(expression string, declared ...scheduletype.Param) *period.Calendar {
		ticks, err := cron.Parse(expression, "")
		require.NoError(t, err)
		return period.NewCalendar(ticks, declared)
	}
	sync := period.Timetable{Calendar: calendar("0 2,14 * * *")}
	moved := period.Timetable{Calendar: calendar("0 5 * * *"), Past: period.Past{Until: march(20, 9), WatchedSince: march(9, 2)}}
	for day := 9; day <= 20; day++ {
		moved.Past.Periods = append(moved.Past.Periods, sync.Of(march(day, 2)))
	}
	for name, c := range map[string]struct {
		own       string
		tick      time.Time // of the run for March 9
		upstream  period.Timetable
		wantsTick time.Time
	}{
		"the tick":                   {"0 4 * * *", march(10, 4), sync, march(10, 2)},
		"a trigger before the tick":  {"0 4 * * *", march(10, 1), sync, march(10, 2)},
		"a trigger later that day":   {"0 4 * * *", march(10, 15), sync, march(10, 14)},
		"a trigger a week later":     {"0 4 * * *", march(17, 15), sync, march(10, 2)},
		"its own tick has moved":     {"0 1 * * *", march(10, 4), sync, march(10, 2)},
		"the needed tick has moved":  {"0 4 * * *", march(10, 4), moved, march(10, 2)},
		"without ticks":              {cron.Manual, march(10, 9), sync, march(10, 2)},
		"without ticks, a week late": {cron.Manual, march(17, 9), sync, march(10, 14)},
	} {
		own := calendar(c.own, scheduletype.Param{Name: "day", Date: "-1d"})
		run := period.Named(period.ByDate, "2026-03-09")
		run.Tick = c.tick
		got, err := period.Needed(tree.Need{Schedule: "sync", Latest: true}, own, run, c.upstream)
		require.NoError(t, err, name)
		require.Len(t, got, 1, name)
		assert.Equal(t, c.wantsTick, got[0].Tick, name)
	}
}
