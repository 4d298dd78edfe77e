package period_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

func TestADayWithoutARecordIsNeededUnlessItNeverExisted(t *testing.T) {
	t.Parallel()
	at := func(day int) time.Time { return time.Date(2026, 3, day, 4, 0, 0, 0, time.UTC) }
	span := func(from, to int) []int64 { return []int64{at(from).UnixMicro(), at(to).UnixMicro()} }
	calendar := period.NewCalendar(parseShape(t, "0 3 * * *|date 0d"))
	for name, c := range map[string]struct {
		past      period.Past // it has the record of March 2 at 04:00, and ends on March 20
		day, want int
	}{
		"a scheduler had no tick for it":  {period.Past{WatchedSince: at(2)}, 3, 2},
		"a weekly backfill spans it":      {period.Past{Covered: span(2, 9)}, 3, 2},
		"a daily backfill ends within it": {period.Past{Covered: span(2, 3)}, 3, 3},
		"it is before all records":        {period.Past{WatchedSince: at(2)}, 1, 1},
		"it is after the change":          {period.Past{WatchedSince: at(2)}, 21, 21},
		"it has expired":                  {period.Past{WatchedSince: at(2), Expired: [2]time.Time{at(1), at(5)}}, 3, 3},
		"it ran without a record":         {period.Past{WatchedSince: at(2), Unknown: span(1, 5)}, 3, 3},
		"a backfill is about to run it":   {period.Past{WatchedSince: at(2), Backfilling: [2]time.Time{at(1), at(5)}}, 3, 3},
	} {
		c.past.Until = at(20)
		c.past.Periods = []period.Period{calendar.At(at(2))}
		c.past.Periods[0].Tick = at(2)
		got, err := period.Needed(tree.Need{Schedule: "s"}, calendar, calendar.At(at(c.day)), period.Timetable{Calendar: calendar, Past: c.past})
		require.NoError(t, err, name)
		require.Len(t, got, 1, name)
		assert.Equal(t, c.want, got[0].Start.Day(), name)
	}
}
