package reaper

import (
	"time"

	"github.com/robfig/cron/v3"
)

// everyHour is the hour mask of a cron.SpecSchedule that does not restrict the hour.
const everyHour = 1<<24 - 1

// wallClockSchedule is a schedule for specific hours that handles daylight saving changes. A skipped time fires right
// after the gap, and a repeated time fires only at its first occurrence; cron would omit the former and repeat the
// latter. Schedules that fire every hour keep cron's behavior.
type wallClockSchedule struct {
	clock cron.SpecSchedule // in UTC, which has no gaps; evaluated on the zone's wall-clock times
	zone  *time.Location    // time.Local: use the zone of the time passed to Next
}

// Next returns the first scheduled time after t, or the zero time if there is none.
func (s wallClockSchedule) Next(t time.Time) time.Time {
	zone := s.zone
	if zone == time.Local {
		zone = t.Location()
	}
	for wall := wallClock(t.In(zone)); ; {
		if wall = s.clock.Next(wall); wall.IsZero() {
			return wall
		}
		if next := firstInstant(wall, zone); next.After(t) { // otherwise it has already occurred in a repeated hour
			return next.In(t.Location())
		}
	}
}

// wallClock returns t's wall-clock time, reinterpreted as UTC.
func wallClock(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)
}

// firstInstant returns the first instant at which the wall clock in zone shows the given time or a later one.
func firstInstant(clock time.Time, zone *time.Location) time.Time {
	at := time.Date(clock.Year(), clock.Month(), clock.Day(), clock.Hour(), clock.Minute(), clock.Second(), 0, zone)
	since, until := at.ZoneBounds()
	switch wall := wallClock(at); { // in a gap, time.Date may return a time on either side
	case wall.After(clock):
		return since
	case wall.Before(clock):
		return until
	}
	_, oldOffset := since.Add(-time.Second).Zone()
	_, offset := at.Zone()
	if first := at.Add(time.Duration(offset-oldOffset) * time.Second); first.Before(since) {
		return first
	}
	return at
}
