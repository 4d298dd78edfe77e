package needgraph_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/periods/needgraph"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// timetable parses an expression, which may be followed by a param, as in "0 4 * * *; date -1d".
func timetable(t *testing.T, shape string) period.Timetable {
	t.Helper()
	expression, param, _ := strings.Cut(shape, "; ")
	ticks, err := cron.Parse(expression, "")
	require.NoError(t, err)
	var declared []scheduletype.Param
	switch kind, offset, _ := strings.Cut(param, " "); kind {
	case "date":
		declared = []scheduletype.Param{{Name: "p", Date: offset}}
	case "time":
		declared = []scheduletype.Param{{Name: "p", Time: offset}}
	}
	return period.Timetable{Calendar: period.NewCalendar(ticks, declared)}
}

func TestWhatANeedMeansAndWhenItIsAMistake(t *testing.T) {
	t.Parallel()
	const (
		nightly = "0 4 * * *; date -1d"
		newer   = "and not for the newer run of Tue 2026-03-10 02:00 UTC"
		pilesUp = "so its runs pile up"
		weekly  = "0 4 * * MON; date -7d"
		hourly  = "0 * * * *; time -1h"
		remove  = `so remove "from" and "to"`
		replace = `so replace "from" and "to" with "latest: true"`
	)
	now := time.Date(2026, 3, 9, 12, 0, 0, 0, time.UTC)
	movedBy := func(offset string) tree.Need { return tree.Need{From: offset, To: offset} }
	for _, c := range []struct {
		own, upstream  string
		need           tree.Need
		waits, warning string
	}{
		{nightly, "0 2 * * *", tree.Need{}, "report for 2026-03-09 starts Tue 2026-03-10 04:00 UTC, and waits for sync of Mon 2026-03-09 02:00 UTC", newer},
		{nightly, "0 2 * * *; date 0d", tree.Need{}, "sync for 2026-03-09, due Mon 2026-03-09 02:00 UTC", newer},
		{nightly, "0 2 1 * *; time -1mo", tree.Need{}, "due Wed 2026-04-01 02:00 UTC", pilesUp},
		{"0 * * * *; time -1h", "0 2 * * *; date -1d", tree.Need{}, "sync for 2026-03-09", pilesUp},
		{"@daily; date -1d", "@hourly", tree.Need{}, "24 runs of sync", "give it a param that says so, such as {time: -1h}"},
		{"@daily; date -1d", "*/15 * * * *", tree.Need{}, "96 runs of sync", "such as {time: -15min}"},
		{weekly, "0 2 * * *", tree.Need{}, "7 runs of sync", "such as {date: -1d}"},
		{nightly, "0 3 * * *; date -1d", tree.Need{To: "+1d", Timeout: 12 * time.Hour}, "2 runs of sync", "its timeout of 12h ends first"},

		{nightly, "0 3 * * *; date -1d", movedBy("-1h"), "2 runs of sync", remove},
		{nightly, "0 3 * * *; date -1d", tree.Need{From: "-1h"}, "2 runs of sync", remove},
		{nightly, "0 3 * * *; date 0d", movedBy("-1h"), "2 runs of sync", replace},
		{nightly, "0 2 * * *", movedBy("-2h"), "sync of Mon 2026-03-09 02:00 UTC", replace},
		{nightly, "0 23 * * *", movedBy("-5h"), "sync of Sun 2026-03-08 23:00 UTC", remove},
		{weekly, "0 4 * * *; date -1d", movedBy("+6d"), "to that for 2026-03-21", remove},
		{weekly, "0 4 * * *; date -1d", movedBy("-6d"), "to that for 2026-03-09", remove},
		{"@daily; date -1d", hourly, movedBy("+23h"), "24 runs of sync", remove},
		{"30 * * * *; time -1h", hourly, movedBy("-30m"), "2 runs of sync", remove},

		{nightly, "0 3 * * *; date -1d", movedBy("-7d"), "sync for 2026-03-02", ""},
		{nightly, "0 2 * * *", movedBy("+3h"), "sync of Tue 2026-03-10 02:00 UTC", ""},
		{"0 8 * * *; date -1d", hourly, movedBy("+6h"), "24 runs of sync", ""},
		{weekly, "0 4 * * *; date -1d", movedBy("-7d"), "7 runs of sync", ""},
		{weekly, "0 4 * * *; date -1d", tree.Need{From: "+6d"}, "sync for 2026-03-15", ""},
		{weekly, "0 4 * * SUN; date -7d", movedBy("-1d"), "sync for 2026-03-08", ""},
		{weekly, "0 4 * * TUE; date -7d", movedBy("-6d"), "sync for 2026-03-03", ""},
		{"0 4 * * *", "0 2 * * *", movedBy("-2h"), "sync of Tue 2026-03-10 02:00 UTC", ""},
		{nightly, "0 3 * * *; date -1d", tree.Need{From: "-48h"}, "3 runs of sync", ""},
		{nightly, "0 * * * *; time -1h", tree.Need{From: "-1h"}, "25 runs of sync", ""},
		{nightly, "0 6 * * *; date -1d", tree.Need{Timeout: 3 * time.Hour}, "sync for 2026-03-09", ""},
		{nightly, "@manual; date -1d", tree.Need{Timeout: time.Minute}, "which you must trigger", ""},
		{nightly, "CRON_TZ=Asia/Tokyo 0 2 * * *", tree.Need{Latest: true}, "sync of Mon 2026-03-09 17:00 UTC (02:00 JST)", ""},

		{nightly, "0 2 * * *", tree.Need{Latest: true}, "sync of Tue 2026-03-10 02:00 UTC", ""},
		{nightly, "0 4 * * *", tree.Need{Latest: true}, "sync of Tue 2026-03-10 04:00 UTC", ""},
		{nightly, "0 5 * * *; date -1d", tree.Need{Latest: true}, "sync for 2026-03-08", ""},
		{nightly, "0 2 1 * *; time -1mo", tree.Need{Latest: true}, "sync for 2026-02-01T00:00:00Z", ""},
		{nightly, "0 2 * * *", tree.Need{From: "0d"}, "sync of Mon 2026-03-09 02:00 UTC", ""},

		{nightly, "0 2 * * *; date -1d", tree.Need{}, "sync for 2026-03-09, due Tue 2026-03-10 02:00 UTC", ""},
		{nightly, "0 6 * * *; date -1d", tree.Need{}, "due Tue 2026-03-10 06:00 UTC", ""},
		{nightly, "0 23 * * *", tree.Need{}, "sync of Mon 2026-03-09 23:00 UTC", ""},
		{nightly, "0 * * * *; time -1h", tree.Need{}, "24 runs of sync", ""},
		{nightly, "0 2 * * 1-5; date -1d", tree.Need{}, "sync for 2026-03-09", ""},
		{nightly, "@manual; date -1d", tree.Need{}, "which you must trigger", ""},
		{"0 4 * * *; date -7d", "0 2 * * *; date 0d", tree.Need{}, "sync for 2026-03-03", ""},
		{"0 20 * * *; date -1d", "CRON_TZ=Asia/Tokyo 0 2 * * *; date -1d", tree.Need{}, "sync for 2026-03-08", ""},
		{"0 4 * * *", "0 2 * * *", tree.Need{}, "report starts Tue 2026-03-10 04:00 UTC, and waits for sync of Tue 2026-03-10 02:00 UTC", ""},
	} {
		c.need.Schedule = "sync"
		link := needgraph.Link{Name: "report", Need: c.need, Own: timetable(t, c.own), Upstream: timetable(t, c.upstream)}
		assert.Contains(t, link.Describe(now), c.waits, c)
		if c.warning == "" {
			assert.Empty(t, link.Warning(now), c)
		} else {
			assert.Contains(t, link.Warning(now), c.warning, c)
		}
	}
}

func TestSchedulesMayNeedEachOthersLatestRunsUnlessTheyTickTogether(t *testing.T) {
	t.Parallel()
	check := func(first, second string) *needgraph.Problem {
		needing := func(name, shape, other string) needgraph.Schedule {
			step := needgraph.Step{Name: "s", Needs: []tree.Need{{Schedule: other, Latest: true}}}
			return needgraph.Schedule{Name: name, Calendar: timetable(t, shape).Calendar, Steps: []needgraph.Step{step}}
		}
		return needgraph.Check([]needgraph.Schedule{needing("a", first, "b"), needing("b", second, "a")})
	}
	assert.Nil(t, check("0 2 * * *", "0 4 * * *; date -1d"))
	assert.True(t, check("0 2 * * *", "0 2 * * *; date -1d").IsCycle)
	assert.Contains(t, check("0 2 * * *", "@manual; date -1d").Text, "which has none")
}
