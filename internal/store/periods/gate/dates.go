package gate

import (
	"strings"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// mixedDates is about a trigger or an insert that names its period. Only that param moves: with day=2026-03-02, a second param "since"
// is still a week before today. The run's tick is still now, and unless the job is a pipeline file, the tick is all that its children
// know of the period. A backfill gives a run the tick of its period, and so gets all of that right.
func (c *runCase) mixedDates() []tree.Finding {
	s := c.schedule
	first, _ := params.Period(s.params)
	if c.Params[first.Name] == "" || s.cron == nil {
		return nil
	}
	var fromNow []string
	for _, p := range s.params {
		if p.FromClock() && p.Name != first.Name && c.countsFromNow(p) {
			fromNow = append(fromNow, p.Name)
		}
	}
	hasTicks := !s.cron.IsManual()
	lacksParams := len(s.steps) > 0 && !strings.HasPrefix(s.kind, params.RootKindPrefix)
	if hasTicks && lacksParams && !c.isToday() {
		fromNow = append(fromNow, "the tick that the steps get")
	}
	if len(fromNow) == 0 {
		return nil
	}
	var remedy tree.Remedy
	if named, err := s.calendar().Parse(c.Period.Value); err == nil && hasTicks && named.Tick.Before(s.now) {
		remedy = tree.Remedy{Action: tree.RemedyBackfill, Schedule: c.Schedule, Periods: []string{c.Period.Value}, Rerun: c.record.Root != 0}
	}
	text := fromNow[0] + " counts from now, not from the given " + first.Name
	if len(fromNow) > 1 {
		text += ", and the same holds for " + list(fromNow[1:])
	}
	return []tree.Finding{c.finding(tree.FindingMixedDates, &run{}, nil, remedy, "%s", text)}
}

// countsFromNow reports whether a date or time was left to its default. An insert arrives with all values filled in, so there it is one
// that has today's value although the period's tick would give it another.
func (c *runCase) countsFromNow(p scheduletype.Param) bool {
	if c.Params[p.Name] == "" {
		return true
	}
	named, err := c.schedule.calendar().Parse(c.Period.Value)
	if err != nil || c.Path != Insert || c.isToday() {
		return false
	}
	zone := c.schedule.cron.Location()
	today, _ := params.DefaultAt(p, c.schedule.now.In(zone)) // the definition was checked
	own, _ := params.DefaultAt(p, named.Tick.In(zone))
	return c.Params[p.Name] == today && today != own
}

// isToday reports whether the period is the one that a run without params would have now.
func (c *runCase) isToday() bool {
	return c.schedule.cron != nil && c.schedule.calendar().At(c.schedule.now).Value == c.Period.Value
}

func (s schedule) calendar() *period.Calendar { return period.NewCalendar(s.cron, s.params) }
