package cron_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/util/cron"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// drawnField is a field as it is written, with the values that it stands for.
type drawnField struct {
	text   string
	values []int
}

// drawField prefers values near the given one, so that ticks fall near a clock change.
func drawField(t *rapid.T, first, last, near int, steps ...int) drawnField {
	value := rapid.OneOf(rapid.IntRange(max(first, near-1), min(last, near+1)), rapid.IntRange(first, last))
	a, b := value.Draw(t, "a"), value.Draw(t, "b")
	low, high, step, text := first, last, 1, "*"
	switch rapid.IntRange(0, 4).Draw(t, "form") {
	case 1:
		return drawnField{fmt.Sprint(a), []int{a}}
	case 2:
		return drawnField{fmt.Sprintf("%d,%d", a, b), []int{a, b}}
	case 3:
		low, high = min(a, b), max(a, b)
		text = fmt.Sprintf("%d-%d", low, high)
	case 4:
		if len(steps) > 0 {
			step = rapid.SampledFrom(steps).Draw(t, "step")
			text = fmt.Sprint("*/", step)
		}
	}
	f := drawnField{text: text}
	for n := low; n <= high; n += step {
		f.values = append(f.values, n)
	}
	return f
}

// clockChanges returns the days from 1985 to 2044 on which a zone's offset changes, by looking at each.
func clockChanges(zone *time.Location) (days []time.Time) {
	for at := time.Date(1985, 1, 1, 0, 0, 0, 0, time.UTC); at.Year() < 2045; at = at.Add(24 * time.Hour) {
		_, before := at.In(zone).Zone()
		if _, after := at.Add(24 * time.Hour).In(zone).Zone(); after != before {
			days = append(days, at)
		}
	}
	return days
}

// The model watches a wall clock minute by minute. Most of the zones change at midnight, or by something other than an hour.
func TestNextAgreesWithAWatchedClock(t *testing.T) {
	t.Parallel()
	names := strings.Fields(`Australia/Lord_Howe Pacific/Apia Pacific/Kwajalein Pacific/Chatham America/Santiago America/Havana
		America/St_Johns America/Nuuk America/Caracas Asia/Beirut Asia/Tehran Asia/Pyongyang Africa/Casablanca Antarctica/Troll
		Antarctica/Casey Europe/Dublin America/New_York`)
	changes := map[string][]time.Time{}
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom(names).Draw(t, "zone")
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		if changes[name] == nil {
			changes[name] = clockChanges(zone)
		}
		wall := func(at time.Time) time.Time {
			_, offset := at.In(zone).Zone()
			return at.Add(time.Duration(offset) * time.Second)
		}
		change := rapid.SampledFrom(changes[name]).Draw(t, "day")
		for wall(change.Add(time.Minute)).Sub(wall(change)) == time.Minute {
			change = change.Add(time.Minute)
		}
		near := wall(change)
		minute, hour := drawField(t, 0, 59, near.Minute(), 7, 15, 30), drawField(t, 0, 23, near.Hour(), 2, 5)
		date, weekday := drawField(t, 1, 31, near.Day()), drawField(t, 0, 6, int(near.Weekday()))
		matches := func(w time.Time) bool {
			onDate, onWeekday := slices.Contains(date.values, w.Day()), slices.Contains(weekday.values, int(w.Weekday()))
			return slices.Contains(minute.values, w.Minute()) && slices.Contains(hour.values, w.Hour()) &&
				(onDate && onWeekday || date.text != "*" && weekday.text != "*" && (onDate || onWeekday))
		}
		recurs := func(f drawnField) bool { return strings.ContainsAny(f.text, "*-") && len(f.values) > 1 }
		fixed := !recurs(minute) && (!recurs(hour) || strings.Contains(hour.text, "/"))

		from, to := change.Add(-30*time.Hour), change.Add(30*time.Hour)
		var want, got []int64
		for at, latest := from, wall(from); !at.After(to); at = at.Add(time.Minute) {
			fires := at.After(from) && !fixed && matches(wall(at))
			for latest.Before(wall(at)) {
				latest = latest.Add(time.Minute)
				fires = fires || matches(latest)
			}
			if fires {
				want = append(want, at.Unix())
			}
		}
		s, err := cron.Parse(strings.Join([]string{minute.text, hour.text, date.text, "*", weekday.text}, " "), name)
		require.NoError(t, err)
		for at := s.Next(from); !at.After(to); at = s.Next(at) {
			got = append(got, at.Unix())
		}
		require.Equal(t, want, got, "%s around %s", s, change.In(zone))

		after := change.Add(time.Duration(rapid.IntRange(-7200, 7200).Draw(t, "after")) * time.Second)
		if i, _ := slices.BinarySearch(want, after.Unix()+1); i < len(want) {
			require.Equal(t, want[i], s.Next(after).Unix(), "%s after %s", s, after.In(zone))
		}
	})
}
