package workconfig

import (
	"regexp"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/offset"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/human"
)

// This file finds the offsets that are valid, but cover other times than their authors meant.

// fewMinutes matches the numbers of minutes that are more usual as numbers of months.
var fewMinutes = regexp.MustCompile(`^[+-]?([0-3]|6|12)m$`)

const minutesNotMonths = `%[1]s counts minutes; for months, write %[1]so, and for minutes, %[1]sin`

// warnOfTimes checks the time params and the offsets of needs.
func (p *Pipeline) warnOfTimes(now time.Time) {
	ticks := p.timetable()
	if ticks.Calendar == nil {
		return
	}
	interval := intervalAfter(ticks.Calendar, now)
	for _, param := range p.Params {
		at := p.setAt[param.Name][0].at
		isCoarse := interval > 12*time.Hour || strings.Contains(strings.ToLower(param.Name), "month")
		if fewMinutes.MatchString(param.Time) && isCoarse {
			p.advisef(at, minutesNotMonths, param.Time)
		} else if param.Name == ticks.Param() {
			p.warnOfClockChange(at, param, ticks.Calendar, now)
		}
	}
	for _, s := range p.Steps {
		for i, need := range s.Job.Needs {
			for _, text := range []string{need.From, need.To} {
				if fewMinutes.MatchString(text) && ticks.Kind() == period.ByDate {
					p.advisef(s.needsAt[i], minutesNotMonths, text)
				}
			}
		}
	}
}

// intervalAfter returns the time between the first two ticks after a time, or zero.
func intervalAfter(c *period.Calendar, at time.Time) time.Duration {
	first, _ := c.Next(at)
	second, ok := c.Next(first.Tick)
	if !ok || first.Tick.IsZero() {
		return 0
	}
	return second.Tick.Sub(first.Tick)
}

// warnOfClockChange warns of a param that looks back exactly to the last tick, as -6h does every six hours. Ticks follow the clock, and
// the offset counts elapsed time. When the clock goes back, two ticks are seven hours apart, and the first of those hours is in no run.
func (p *Pipeline) warnOfClockChange(at position, param scheduletype.Param, c *period.Calendar, now time.Time) {
	by, _ := offset.Parse(param.Time) // a date param has none
	length := -by.Elapsed
	change := now.In(c.Zone())
	for range 2 { // one in spring, and one in autumn
		if _, change = change.ZoneBounds(); change.IsZero() || length <= 0 {
			return
		}
		before := c.Latest(change.AddDate(0, 0, -8), change.Add(-time.Second), 2)
		if len(before) < 2 || before[1].Tick.Sub(before[0].Tick) != length {
			continue
		}
		for _, tick := range []time.Time{before[1].Tick, change} { // the repeated hour may follow a tick at the change
			if gap := intervalAfter(c, tick.Add(-time.Second)); gap > length {
				p.advisef(at, `when the clock goes back on %s, two ticks are %s apart, and %s leaves %s in no run; change the zone to UTC, or count whole days`,
					change.Format(time.DateOnly), human.Duration(gap), param.Time, human.Duration(gap-length))
				return
			}
		}
	}
}
