package product

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule"
)

const (
	oneDay = 24 * time.Hour
	// Every tick falls on a half hour. Operators act between two of them, so the real time that passes decides nothing.
	tickGrid = 30 * time.Minute
	offGrid  = 7 * time.Minute

	periodParam = "period"
)

// timetable computes ticks and periods from the manual's rules, without Coppice's code.
type timetable struct {
	minute   int
	hours    []int
	isRange  bool // the hours are written as a range, which fires in both passes when the clock goes back
	weekdays []int
	zone     *time.Location
	param    schedule.Param
}

// periodKey identifies a period. A time is written in UTC, because its text depends on the zone.
type periodKey struct {
	value    string
	position int // among the ticks that share the value
}

func (k periodKey) String() string { return fmt.Sprintf("%s#%d", k.value, k.position) }

func (k periodKey) compare(other periodKey) int { return strings.Compare(k.String(), other.String()) }

func valueInUTC(value string) string {
	if at, err := time.Parse(time.RFC3339, value); err == nil {
		return at.UTC().Format(time.RFC3339)
	}
	return value
}

func (c *timetable) chooseExpression(s *trial) {
	c.minute = oneOf(s, 0, 30)
	c.hours = oneOf(s, []int{0}, []int{2}, []int{3}, []int{4}, []int{13}, []int{23}, []int{2, 14}, []int{1, 2}, []int{1, 2, 3})
	c.isRange = c.hours[0] == 1
	c.weekdays = []int{0, 1, 2, 3, 4, 5, 6}
	if len(c.hours) > 1 || s.chance(0.2) {
		c.weekdays = oneOf(s, []int{0, 3}, []int{0, 1, 6}) // clocks change on Sundays
	}
}

func (c *timetable) chooseZone(s *trial) {
	zone, err := time.LoadLocation(oneOf(s, "UTC", "Europe/Berlin", "Europe/Berlin", "America/Los_Angeles", "Pacific/Auckland", "Asia/Kolkata"))
	s.check(nil, err)
	c.zone = zone
}

func (c *timetable) expression() string {
	list := func(numbers []int) string {
		return strings.ReplaceAll(strings.Trim(fmt.Sprint(numbers), "[]"), " ", ",")
	}
	hours := list(c.hours)
	if c.isRange {
		hours = fmt.Sprintf("%d-%d", c.hours[0], slices.Max(c.hours))
	}
	return fmt.Sprintf("%d %s * * %s", c.minute, hours, list(c.weekdays))
}

// wallClock returns what the zone's clock shows at a time, as a time in UTC.
func (c *timetable) wallClock(at time.Time) time.Time {
	_, offset := at.In(c.zone).Zone()
	return at.UTC().Add(time.Duration(offset) * time.Second)
}

func (c *timetable) isTick(at time.Time) bool {
	matches := func(wall time.Time) bool {
		return wall.Minute() == c.minute && slices.Contains(c.hours, wall.Hour()) && slices.Contains(c.weekdays, int(wall.Weekday()))
	}
	wall := c.wallClock(at)
	for skipped := c.wallClock(at.Add(-tickGrid)).Add(tickGrid); skipped.Before(wall); skipped = skipped.Add(tickGrid) {
		if matches(skipped) {
			return true
		}
	}
	isSecondPass := c.wallClock(at.Add(-time.Hour)).Equal(wall)
	return matches(wall) && (c.isRange || !isSecondPass)
}

// ticks returns the ticks after from, up to and including to.
func (c *timetable) ticks(from, to time.Time) (ticks []time.Time) {
	for at := from.Truncate(tickGrid).Add(tickGrid); !at.After(to); at = at.Add(tickGrid) {
		if c.isTick(at) {
			ticks = append(ticks, at)
		}
	}
	return ticks
}

// valueAt returns the default of the param in a run that is scheduled for a time.
func (c *timetable) valueAt(at time.Time) string {
	wall := c.wallClock(at)
	switch c.param.Date {
	case "0d":
		return wall.Format(time.DateOnly)
	case "-1d":
		return wall.Add(-oneDay).Format(time.DateOnly)
	}
	return at.Add(-time.Hour - wall.Sub(wall.Truncate(time.Hour))).UTC().Format(time.RFC3339)
}

func (c *timetable) periodOf(tick time.Time) periodKey {
	key := periodKey{value: c.valueAt(tick)}
	for _, earlier := range c.ticks(tick.Add(-2*oneDay), tick.Add(-tickGrid)) {
		if c.valueAt(earlier) == key.value {
			key.position++
		}
	}
	return key
}

// passedOver returns the periods that both timetables have, but for which no tick comes if next replaces c now.
func (c *timetable) passedOver(next *timetable, now time.Time) (keys []periodKey) {
	past := mapped(next.ticks(now.Add(-3*oneDay), now), next.valueAt)
	future := mapped(next.ticks(now, now.Add(3*oneDay)), next.valueAt)
	for _, key := range mapped(c.ticks(now, now.Add(3*oneDay)), c.periodOf) {
		if key.position == 0 && slices.Contains(past, key.value) && !slices.Contains(future, key.value) {
			keys = append(keys, key)
		}
	}
	return keys
}
