package workconfig

import (
	"time"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// checkOnce checks a once-only step. It happens once in each period, which promises less than its author expects if every run is a period
// of its own, or if one date has several.
func (l *pipelineLoader) checkOnce(s *Step, v value) {
	if _, hasPeriod := params.Period(l.Params); !hasPeriod {
		l.warnf(s.at, `the pipeline has no date or time param, so "once" covers only the retries and reruns of one run; `+
			`each tick, trigger or insert is new work; add a param that names the work, such as "day: {date: -1d}"`)
		return
	}
	if ticks := l.timetable(); ticks.Calendar != nil && sharesValues(ticks.Calendar) {
		l.mistakef(l.positionOf(v), `several ticks have the same %[1]s, so "once" stops the step in all but the first of them; `+
			`use a cron with one tick for each %[1]s, or make that param a time, as in "%[1]s: {time: 0h}"`, ticks.Param())
	}
}

// sharesValues reports whether two ticks give the period's param the same value. It samples fixed ticks, so that the day of a deployment does
// not matter, and has enough of them for every day of a week.
func sharesValues(c *period.Calendar) bool {
	after := time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	for range 16 {
		next, ok := c.Next(after)
		if !ok || next.Position > 0 {
			return ok
		}
		after = next.Tick
	}
	return false
}
