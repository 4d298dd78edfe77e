package period_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/cron"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func calendar(t *testing.T, expression, zone string, declared ...params.Param) *period.Calendar {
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
	for _, param := range []params.Param{{}, {Date: "-1d"}, {Date: "-1mo"}, {Date: "9999mo"}, {Time: "-1h"}, {Time: "0d"}, {Time: "-1mo"}} {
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
	_, err := calendar(t, "@daily", "", params.Param{Date: "0d"}).Parse("2026-02-30")
	require.ErrorContains(t, err, `invalid period "2026-02-30"`)
}

func TestTheDatabaseComputesTheSamePeriods(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	tx, err := testdb.New(t).Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(t.Context()) }()
	_, err = tx.Exec(t.Context(), `SET LOCAL search_path = coppice; SET LOCAL jit = off`)
	require.NoError(t, err)
	compare := func(expression, zone, offset string) {
		declared := []params.Param{{Name: "day", Date: offset}}
		definition, _ := json.Marshal(map[string]any{"cron": expression, "zone": zone, "params": declared})
		for _, periods := range aroundClockChanges(calendar(t, expression, zone, declared...)) {
			var want []string
			for _, p := range periods {
				want = append(want, fmt.Sprint(p.Tick.Unix(), p.Start.Unix(), p.Position, " ", p.Value))
			}
			rows, _ := tx.Query(t.Context(), `SELECT concat_ws(' ', extract(epoch FROM tick)::bigint, extract(epoch FROM starts_at)::bigint,
				place, value) FROM _periods_of($1, $2, $3) ORDER BY tick`, string(definition), periods[0].Tick, periods[len(periods)-1].Tick)
			got, err := pgx.CollectRows(rows, pgx.RowTo[string])
			require.NoError(t, err)
			require.Equal(t, want, got, string(definition))
		}
	}
	for _, expression := range []string{
		"30 2 * * *", "@hourly", "*/20 1,2 * * *", "15 0-23/2 * * *", "10 45 1-3 * * *", "0 4 * * MON-friday", "0 4,5 * * 5-7", "0 4 * * sat-sun",
		"0 6 1,28 * 7", "'0 3, 9 * mar,OCT *' # twice", "@every 1h30m", "@every 2 days", "@every hour", "@daily",
	} {
		compare(expression, "Europe/Berlin", "-1d")
		compare(expression, "Australia/Lord_Howe", "")
	}
	for _, zone := range []string{"", "+05:30", "UTC-8", "CET", "america/new york"} {
		compare("0 0,23 * * *", zone, "-1mo")
	}
	compare("CRON_TZ=Asia/Tokyo 0 4 * * *", "", "+2w")
	compare("0 4 * * *", "Z", "0")
}
