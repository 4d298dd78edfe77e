package period_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
)

func calendar(t *testing.T, expression, zone string, declared ...scheduletype.Param) *period.Calendar {
	t.Helper()
	parsed, err := cron.Parse(expression, zone)
	require.NoError(t, err)
	return period.NewCalendar(parsed, declared)
}

// aroundClockChanges returns the periods of the days on which Europe's and Lord Howe Island's clocks change, and March ends.
func aroundClockChanges(c *period.Calendar) (ranges [][]period.Period) {
	for _, from := range []time.Time{time.Date(2026, 3, 27, 9, 0, 0, 0, time.UTC), time.Date(2026, 10, 23, 9, 0, 0, 0, time.UTC)} {
		ranges = append(ranges, c.Latest(from, from.AddDate(0, 0, 10), period.MaxRecords))
	}
	return ranges
}

func TestEachTickHasItsOwnPeriod(t *testing.T) {
	t.Parallel()
	for _, param := range []scheduletype.Param{{}, {Date: "-1d"}, {Date: "-1mo"}, {Date: "9999mo"}, {Time: "-1h"}, {Time: "0d"}, {Time: "-1mo"}} {
		c := calendar(t, "*/30 1-3 * * *", "Europe/Berlin", param)
		for _, periods := range aroundClockChanges(c) {
			require.NotEmpty(t, periods)
			for _, p := range periods {
				require.Equal(t, p, c.Of(p.Tick))
				c.Of(periods[0].Tick) // so that the next position is counted afresh
				tick, exact := c.TickOf(p.Key)
				require.True(t, exact && tick.Equal(p.Tick), "%v: %v", param, p)
				typed, err := c.Parse(p.Value)
				require.NoError(t, err)
				require.Equal(t, p.Start, typed.Start)
			}
		}
	}
	_, err := calendar(t, "@daily", "", scheduletype.Param{Date: "0d"}).Parse("2026-02-30")
	require.ErrorContains(t, err, `invalid period "2026-02-30"`)
}
