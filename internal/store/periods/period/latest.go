package period

import (
	"errors"
	"slices"
	"time"
)

// A sync at 02:00 has no params, and the report at 04:00 works on yesterday. By their periods, the report for March 9 needs the sync of
// March 9, which is 26 hours old. Its author means the one that has just run. [tree.Need.Latest] therefore goes by ticks, and not by periods.

// Next returns the period of the first tick after a time, unless there is none.
func (c *Calendar) Next(after time.Time) (Period, bool) {
	tick := c.cron.Next(after)
	if tick.IsZero() {
		return Period{}, false
	}
	return c.Of(tick), true
}

// Zone returns the zone of the expression.
func (c *Calendar) Zone() *time.Location { return c.cron.Location() }

// EndOf returns the first moment after a period. For a plain tick, that is the next second.
func (c *Calendar) EndOf(k Key) time.Time {
	end := c.lastSecond(k).Add(time.Second)
	if k.Kind == ByDate {
		return time.Date(end.Year(), end.Month(), end.Day(), 0, 0, 0, 0, c.Zone())
	}
	return end
}

// LatestEnd is the latest [Calendar.EndOf] among the values that the date and time params have in the run of a tick.
func (c *Calendar) LatestEnd(run Period) time.Time {
	end := c.EndOf(run.Key)
	for i, p := range c.all {
		if !p.FromClock() {
			continue
		}
		other := NewCalendar(c.cron, c.all[i:i+1])
		if its := other.EndOf(other.At(run.Tick).Key); its.After(end) {
			end = its
		}
	}
	return end
}

// tickOfRun returns the time from which a run of a period looks back.
//
// That is the period's tick, so that a backfill needs what the night would have needed. The run's own tick counts if it is later and has
// the same period: the expression may have moved since, or the run was triggered. A period without a tick, if it is triggered after its time,
// looks back from the last moment that was its time.
func (c *Calendar) tickOfRun(of Period) time.Time {
	first, last := c.Span(of.Start, of.Start)
	tick, exact := c.TickOf(of.Key)
	switch {
	case inRange([2]time.Time{first, last}, of.Tick) && of.Tick.After(tick):
		return of.Tick
	case !exact && of.Tick.After(last):
		return last
	}
	return tick
}

// LastTicked returns the period of the last tick at or before a time, if there is one.
func (t Timetable) LastTicked(at time.Time) ([]Period, error) {
	if t.cron.IsManual() {
		return nil, errors.New(`"latest" takes the last tick of the needed schedule, which has none; give it ticks, or remove "latest"`)
	}
	var found []Period
	if from, to := t.within(time.Unix(0, 0), at); !from.After(to) {
		found = slices.DeleteFunc(t.Latest(from, to, 1), t.neverExisted)
	}
	for _, p := range slices.Backward(t.Past.Periods) {
		if len(found) > 0 && compareToKey(p, found[0].Key) <= 0 {
			break
		}
		if !p.Tick.After(at) && t.existed(p) {
			return []Period{p}, nil
		}
	}
	return found, nil
}
