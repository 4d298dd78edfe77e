package cron

import (
	"math/bits"
	"slices"
	"time"

	robfig "github.com/robfig/cron/v3"
)

const (
	day = 24 * 60 * 60 // in seconds, like all instants and wall-clock times in this file

	// lastYear is the last year that RFC 3339 can write.
	lastYear = 9999
	// searchYears exceeds the longest wait for a date: February 29 is missing from 2097 to 2103.
	searchYears = 9
	// starBit marks a field of a robfig.SpecSchedule that was written as * or ?.
	starBit = 1 << 63
)

// Schedule is a parsed expression. It is immutable, and safe for concurrent use.
type Schedule struct {
	text       string
	zone       *time.Location // nil: that of the time passed to Next
	every      int64          // the interval in seconds; zero: sets applies
	sets       robfig.SpecSchedule
	bothPasses uint64 // the hours that fire in both passes when they are repeated
	skipsGaps  bool   // see WithoutGapTick
	notes      []string
}

// String returns the expression with single spaces, and without quotes, a comment or a zone prefix.
func (s *Schedule) String() string { return s.text }

// Location returns the schedule's time zone. [Parse] accepts its name.
func (s *Schedule) Location() *time.Location { return s.zone }

// IsManual reports whether the expression is [Manual].
func (s *Schedule) IsManual() bool { return s.text == Manual }

// Equal reports whether two expressions differ at most in spelling, as @daily and "0 0 * * *" do, and are in the same zone.
func (s *Schedule) Equal(other *Schedule) bool {
	if s.every > 0 || other.every > 0 { // intervals ignore the zone
		return s.every == other.every
	}
	return s.sets == other.sets && s.bothPasses == other.bothPasses && s.zone.String() == other.zone.String()
}

// Notes returns sentences about ticks that may surprise the expression's author, such as those of a step that does not divide the hour.
func (s *Schedule) Notes() []string { return slices.Clone(s.notes) }

// WithoutGapTick returns the schedule without the tick that stands in for whole hours which the clock skips, if it fires in every hour
// anyway. Each hour that passes then has the same number of ticks.
func (s *Schedule) WithoutGapTick() *Schedule {
	const everyHour = 1<<24 - 1
	changed := *s
	changed.skipsGaps = s.sets.Hour&everyHour == everyHour
	return &changed
}

// Next returns the first tick strictly after a time, in the schedule's zone. Ticks fall on whole seconds. It returns the zero time if
// there is none before the year 10000.
func (s *Schedule) Next(after time.Time) time.Time {
	zone := s.zone
	if zone == nil {
		zone = after.Location()
	}
	if after.Year() > lastYear+1 || s.IsManual() {
		return time.Time{}
	}
	tick, found := after.Unix()+1, true
	if s.every > 0 {
		tick += (s.every - tick%s.every) % s.every
	} else {
		tick, found = s.firstTick(tick, zone)
	}
	if at := time.Unix(tick, 0).In(zone); found && at.Year() <= lastYear {
		return at
	}
	return time.Time{}
}

// firstTick returns the first tick at or after an instant. It visits the zone's periods of constant offset in order, starting early
// enough to know which wall-clock times have already been shown.
func (s *Schedule) firstTick(from int64, zone *time.Location) (tick int64, found bool) {
	start, limit := from-2*day, from+searchYears*366*day
	offset, _ := period(start, zone)
	for shown := start + offset; start < limit; { // the clock has passed every time before shown
		offset, end := period(start, zone)
		if end > from {
			wall := max(start, from) + offset
			isSkipped := s.skipsGaps && (wall-shown)%(60*60) == 0
			if start >= from && wall > shown && !isSkipped { // the period begins with a gap
				wall = shown
			}
			wall, found = s.firstMatch(wall)
			for found && wall < shown && !has(s.bothPasses, time.Unix(wall, 0).UTC().Hour()) {
				wall, found = s.firstMatch(wall + 1)
			}
			if !found {
				return 0, false
			}
			if tick = max(wall-offset, start); tick < end {
				return tick, true
			}
		}
		start, shown = end, max(shown, end+offset)
	}
	return 0, false
}

// period returns the zone's offset at an instant, and a later instant until which it holds.
func period(at int64, zone *time.Location) (offset, end int64) {
	t := time.Unix(at, 0).In(zone)
	_, seconds := t.Zone()
	switch _, until := t.ZoneBounds(); {
	case until.IsZero():
		end = at + 2*searchYears*366*day
	case until.After(t):
		end = until.Unix()
	default: // ZoneBounds ends a leap year a day early in zones that follow a recurring rule
		end = at + 60*60
	}
	return int64(seconds), end
}

// firstMatch returns the first wall-clock time at or after the given one that matches all fields.
func (s *Schedule) firstMatch(wall int64) (match int64, found bool) {
	t := time.Unix(wall, 0).UTC()
	for last := t.Year() + searchYears; t.Year() <= last; {
		year, month, date := t.Date()
		hour, minute, second := t.Clock()
		switch {
		case !has(s.sets.Month, int(month)):
			t = time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
		case !s.matchesDay(t):
			t = time.Date(year, month, date+1, 0, 0, 0, 0, time.UTC)
		case !has(s.sets.Hour, hour):
			t = time.Date(year, month, date, nextIn(s.sets.Hour, hour, 24), 0, 0, 0, time.UTC)
		case !has(s.sets.Minute, minute):
			t = time.Date(year, month, date, hour, nextIn(s.sets.Minute, minute, 60), 0, 0, time.UTC)
		case !has(s.sets.Second, second):
			t = time.Date(year, month, date, hour, minute, nextIn(s.sets.Second, second, 60), 0, time.UTC)
		default:
			return t.Unix(), true
		}
	}
	return 0, false
}

func (s *Schedule) matchesDay(t time.Time) bool {
	date, weekday := has(s.sets.Dom, t.Day()), has(s.sets.Dow, int(t.Weekday()))
	if (s.sets.Dom|s.sets.Dow)&starBit != 0 {
		return date && weekday
	}
	return date || weekday
}

// fires reports whether any time matches the fields.
func (s *Schedule) fires() bool {
	if s.sets.Hour == 0 || s.sets.Minute == 0 {
		return false
	}
	_, found := s.firstMatch(0)
	return found
}

func has(set uint64, n int) bool { return set>>n&1 != 0 }

// nextIn returns the least member of a set that is at least n, or end if none is below end.
func nextIn(set uint64, n, end int) int { return min(n+bits.TrailingZeros64(set>>n), end) }
