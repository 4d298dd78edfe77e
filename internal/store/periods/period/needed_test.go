package period_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// parseShape reads "EXPRESSION|PARAM|ZONE", where PARAM is empty or like "date -1d".
func parseShape(t *testing.T, text string) (*cron.Schedule, []scheduletype.Param) {
	t.Helper()
	parts := strings.Split(text+"||", "|")
	ticks, err := cron.Parse(parts[0], parts[2])
	require.NoError(t, err)
	kind, offset, _ := strings.Cut(parts[1], " ")
	return ticks, map[string][]scheduletype.Param{"date": {{Name: "p", Date: offset}}, "time": {{Name: "p", Time: offset}}}[kind]
}

func TestNeededPeriods(t *testing.T) {
	t.Parallel()
	const (
		daily   = "0 4 * * *|date -1d"
		hourly  = "5 * * * *|time -1h"
		monthly = "0 4 1 * *|date -1mo"
		manual  = cron.Manual + "|date -1d"
		berlin  = "|Europe/Berlin"
	)
	for _, c := range []struct{ own, of, upstream, from, to, want string }{
		{daily + berlin, "2026-03-29", hourly, "", "", "23 from 2026-03-28T23:00:00Z"},
		{daily + berlin, "2026-10-25", hourly + berlin, "", "", "25 from 2026-10-25T00:00:00+02:00"},
		{daily + "|America/Santiago", "2026-09-06", hourly, "", "", "23 from 2026-09-06T04:00:00Z"},
		{daily + "|America/Havana", "2026-11-01", hourly, "", "", "25 from 2026-11-01T04:00:00Z"},
		{daily + berlin, "2026-03-30", hourly, "-6d", "", "167 from 2026-03-23T23:00:00Z"},
		{daily, "2026-03-10", hourly, "+6h", "-6h", "12 from 2026-03-10T06:00:00Z"},
		{daily + "|Pacific/Auckland", "2026-03-10", daily + "|Pacific/Honolulu", "", "", "1 from 2026-03-10"},
		{daily, "2026-03-10", daily, "", "-2d", "1 from 2026-03-08"},
		{daily, "2026-03-30", daily, "-1mo", "-1mo", "1 from 2026-02-28"},
		{daily, "2026-02-28", daily, "-1mo", "-1mo", "1 from 2026-01-28"},
		{daily, "2026-03-10", "0 4 29 2 *|date 0d", "", "", "1 from 2024-02-29"},
		{monthly, "2026-02-01", daily, "", "", "28 from 2026-02-01"},
		{monthly, "2026-02-01", daily, "-1mo", "-1mo", "31 from 2026-01-01"},
		{"0 4 3 * *|date -1mo", "2026-02-03", "0 4 2 * *|date -1mo", "", "", "1 from 2026-02-02"},
		{"0 4 2 * *|date -1mo", "2026-02-02", "0 4 3 * *|date -1mo", "", "", "1 from 2026-02-03"},
		{"0 4 3 * *|date -1mo", "2026-03-03", "0 4 2 * *|time -1mo", "-2mo", "", "3 from 2026-01-01T00:00:00Z"},
		{"0 4 3 * *|date -1mo", "2026-03-03", monthly, "-1mo", "-1mo", "1 from 2026-02-01"},
		{"0 4 3 * *|date -1mo", "2026-02-03", "0 4 * * *|date -1mo", "", "", "31 from 2026-02-03"}, // four ticks have February 28
		{"0 4 * * 3|date -7d", "2026-03-04", "0 4 * * 1|date -7d", "", "", "2 from 2026-03-02"},    // its last two days are in the second
		{"0 4 * * 3|date -7d", "2026-03-04", "0 4 * * 1|date -7d", "", "-6d", "1 from 2026-03-02"},
		{"0 4 * * 3|time -1w", "2026-03-02", "0 4 * * 1|time -1w", "", "", "1 from 2026-03-02T00:00:00Z"},
		{hourly, "2026-03-10T23:00", daily + berlin, "", "", "1 from 2026-03-11"},
		{hourly + berlin, "2026-03-29T12:00", hourly + berlin, "-1d", "-1d", "1 from 2026-03-28T12:00:00+01:00"},
		{"0 */3 * * *|time -3h", "2026-03-10T03:00", hourly, "", "", "3 from 2026-03-10T03:00:00Z"},
		{"0 3 * * *", "2026-03-10T03:00", daily, "", "", "1 from 2026-03-09"},
		{"0 3 * * *", "2026-03-10T03:00", "0 2 * * *", "", "", "1 from 2026-03-10T02:00:00Z"},
		{"0 3 * * *", "2026-03-10T03:00", "0 3 * * *", "-1d", "", "2 from 2026-03-09T03:00:00Z"},
		{cron.Manual, "2026-03-10T03:00:00.5Z", "0 3 * * *", "", "", "1 from 2026-03-10T03:00:00Z"},
		{manual, "2026-03-10", manual, "-2d", "", "3 from 2026-03-08"},
		{manual, "2026-03-10", cron.Manual + "|time 0h", "", "", "24 from 2026-03-10T00:00:00Z"},
		{manual, "2026-03-10", manual, "previous", "", "1 from 2026-03-09"},
		{daily, "2026-03-10", hourly, "previous", "", "1 from 2026-03-09T23:00:00Z"},
		{daily, "2026-03-10", cron.Manual, "", "", "has no periods"},
		{daily, "2026-03-10", daily, "6d", "", "minus sign"},
		{daily, "2026-03-10", daily, "-1d", "-6d", "lies after"},
		{daily, "2026-03-10", "* * * * *", "-1w", "", "more than 10000"},
		{daily, "2026-03-10", daily, "-9999mo", "", "more than 10000"},
	} {
		own := period.NewCalendar(parseShape(t, c.own))
		of, err := own.Parse(c.of)
		require.NoError(t, err)
		need := tree.Need{From: c.from, To: c.to}
		if c.from == "previous" {
			need = tree.Need{Previous: true}
		}
		got, err := period.Needed(need, own, of, period.Timetable{Calendar: period.NewCalendar(parseShape(t, c.upstream))})
		if len(got) == 0 {
			assert.ErrorContains(t, err, c.want, c)
		} else {
			assert.Equal(t, c.want, fmt.Sprint(len(got), " from ", got[0].Value), c)
		}
	}
}

// listedPeriod is a period as the brute-force calculation knows it. The ends of dates are midnights in UTC.
type listedPeriod struct {
	tick, start, end time.Time
	position         int
}

type listedSchedule struct {
	shape    string
	calendar *period.Calendar
	zone     *time.Location
	periods  []listedPeriod
}

// listPeriods walks all ticks of a year. end states the length of a period.
func listPeriods(t *testing.T, shape string, end func(time.Time) time.Time) listedSchedule {
	t.Helper()
	ticks, declared := parseShape(t, shape)
	s := listedSchedule{shape: shape, calendar: period.NewCalendar(ticks, declared), zone: ticks.Location()}
	ticks = period.Ticks(ticks, declared)
	count := map[time.Time]int{}
	for tick := ticks.Next(time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC)); tick.Year() < 2027; tick = ticks.Next(tick) {
		start := s.calendar.At(tick).Start
		s.periods = append(s.periods, listedPeriod{tick.UTC(), start, end(start), count[start]})
		count[start]++
	}
	return s
}

// asWritten returns what the schedule's calendar and clock show at a moment if it counts dates, and otherwise the moment.
func (s listedSchedule) asWritten(at time.Time) time.Time {
	if _, ahead := at.In(s.zone).Zone(); s.calendar.Kind() == period.ByDate {
		return at.Add(time.Duration(ahead) * time.Second)
	}
	return at
}

// bruteForce tries every quarter of an hour around a span of own against the periods of upstream.
func bruteForce(own, upstream listedSchedule, start, end time.Time, bounds period.Timetable) []listedPeriod {
	var moments []time.Time
	for at := start.AddDate(0, 0, -1); at.Before(end.AddDate(0, 0, 1)); at = at.Add(15 * time.Minute) {
		switch mine := own.asWritten(at); {
		case mine.Before(start) || !mine.Before(end):
		case own.calendar.Kind() == upstream.calendar.Kind():
			moments = append(moments, mine)
		default:
			moments = append(moments, upstream.asWritten(at))
		}
	}
	var overlapping, earlier []listedPeriod
	for _, p := range upstream.periods {
		switch {
		case p.tick.Before(bounds.Start), !bounds.End.IsZero() && p.tick.After(bounds.End), p.start.After(moments[len(moments)-1]):
		case p.end.After(moments[0]):
			overlapping = append(overlapping, p)
		case len(earlier) > 0 && earlier[0].start.Equal(p.start):
			earlier = append(earlier, p)
		default:
			earlier = append(earlier[:0], p)
		}
	}
	if overlapping == nil {
		return earlier
	}
	return overlapping
}

func TestNeededAgreesWithABruteForceCalculation(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	const day = 24 * time.Hour
	var all []listedSchedule
	for _, zone := range []string{"UTC", "Europe/Berlin", "Asia/Kathmandu", "America/Los_Angeles"} {
		for _, c := range []struct {
			shape  string
			months int
			length time.Duration
		}{
			{"30 2 * * *|date -1d", 0, day},
			{"0 4 * * *|date -3d", 0, day},
			{"0 4 * * 1-5|date 0d", 0, day},
			{"0 */6 * * *|date 0d", 0, day},
			{"0 4 * * 1|date -1d", 0, day},
			{"0 4 * * 1|date -7d", 0, 7 * day},
			{"0 4 * * 3|time -1w", 0, 7 * day},
			{"0 4 1 * *|date -1mo", 1, 0},
			{"0 4 2,16 * *|time 0mo", 1, 0},
			{"5 * * * *|time -1h", 0, time.Hour},
			{"0 */3 * * *|time 0h", 0, time.Hour},
			{"@every 6h|time -6h", 0, 6 * time.Hour},
			{"@every 5h|", 0, time.Second},
			{"0 0 * * *|", 0, time.Second},
		} {
			all = append(all, listPeriods(t, c.shape+"|"+zone, func(at time.Time) time.Time { return at.AddDate(0, c.months, 0).Add(c.length) }))
		}
	}
	check := func(want []listedPeriod, need tree.Need, own listedSchedule, of listedPeriod, upstream period.Timetable, shape string) {
		got, err := period.Needed(need, own.calendar, period.Period{Key: period.Key{Kind: own.calendar.Kind(), Start: of.start, Position: of.position}}, upstream)
		about := fmt.Sprintf("%s at %v needs %s %v, which runs from %v to %v", own.shape, of.start, shape, need, upstream.Start, upstream.End)
		require.NoError(t, err, about)
		require.Len(t, got, len(want), about)
		for i, p := range got {
			require.True(t, p.Tick.Equal(want[i].tick) && p.Start.Equal(want[i].start) && p.Position == want[i].position, about)
		}
	}
	random := rand.New(rand.NewPCG(6, 0))
	for range 1500 {
		own := all[random.IntN(len(all))]
		upstream := all[random.IntN(len(all))]
		i := len(own.periods) * (240 + random.IntN(620)) / 1000 // from March to early November
		of := own.periods[i]
		check(own.periods[i-1:i], tree.Need{Previous: true}, own, of, period.Timetable{Calendar: own.calendar}, "")
		check(nil, tree.Need{Previous: true}, own, of, period.Timetable{Calendar: own.calendar, Start: of.tick}, "")
		if own.calendar.Kind() == period.ByTick && upstream.calendar.Kind() != period.ByTick {
			continue // not a matter of overlap
		}
		bounds := period.Timetable{Calendar: upstream.calendar}
		near := of.start.Add(time.Duration(random.IntN(200)-100) * time.Hour)
		switch random.IntN(6) {
		case 0:
			bounds.Start = near
		case 1:
			bounds.End = near
		}
		unit := "h"
		if own.calendar.Kind() == period.ByDate {
			unit = "d"
		}
		length := map[string]time.Duration{"h": time.Hour, "d": day}[unit]
		to := random.IntN(2) * (random.IntN(5) - 3)
		from := to - random.IntN(2)*random.IntN(7)
		want := bruteForce(own, upstream, of.start.Add(time.Duration(from)*length), of.end.Add(time.Duration(to)*length), bounds)
		check(want, tree.Need{From: fmt.Sprint(from, unit), To: fmt.Sprint(to, unit)}, own, of, bounds, upstream.shape)
	}
}

type neededStep struct{}

func (neededStep) Kind() string { return "step" }

func TestDecodeNeedsReadsWhatPlanningStores(t *testing.T) {
	t.Parallel()
	want := []tree.Need{{Schedule: "a", Step: `"é"`, From: "-6d", To: "-1d", Timeout: time.Hour}, {Previous: true}}
	plan, err := tree.NewPlan(tree.New(neededStep{}).Add(tree.New(neededStep{}, tree.Needs(want...))))
	require.NoError(t, err)
	got, err := period.DecodeNeeds(plan.Specs[1].Meta[reserved.Needs])
	require.NoError(t, err)
	assert.Equal(t, want, got)
}
