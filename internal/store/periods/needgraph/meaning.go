package needgraph

import (
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// A need is written without dates, so two schedules that name their periods differently can be a day apart without anybody noticing. This
// file says what a need means for one run.

// Link is a need with the schedules at its ends.
type Link struct {
	Name          string // of the schedule or step that waits
	Need          tree.Need
	Own, Upstream period.Timetable
	Alongside     []period.Timetable // of all schedules that the same step needs
}

// wait is what a need means for the run of one tick.
type wait struct {
	Link
	run    period.Period
	needed []period.Period // not empty
}

// runAfter returns the period of the waiting schedule's first tick after a time, unless it has no ticks or has ended by then.
func (l Link) runAfter(at time.Time) (period.Period, bool) {
	run, ok := l.Own.Next(at)
	return run, ok && (l.Own.End.IsZero() || !run.Tick.After(l.Own.End))
}

// waitAfter returns the wait of the first run after a time. There is none without such a run, or if the need covers no period.
func (l Link) waitAfter(at time.Time) (wait, bool) {
	run, ok := l.runAfter(at)
	if !ok {
		return wait{}, false
	}
	needed, _ := period.Needed(l.Need, l.Own.Calendar, run, l.Upstream) // Check reports the errors
	return wait{l, run, needed}, len(needed) > 0
}

// upcoming returns the time after which the next tick of the waiting schedule comes.
func (l Link) upcoming(now time.Time) time.Time {
	if l.Own.Start.After(now) {
		return l.Own.Start.Add(-time.Nanosecond)
	}
	return now
}

// Describe says what the next run waits for, as in "report for 2026-03-09 starts Tue 2026-03-10 04:00 CET, and waits for sync of
// Mon 2026-03-09 02:00 CET". It is empty if there is no next run, or if that needs nothing.
func (l Link) Describe(now time.Time) string {
	w, ok := l.waitAfter(l.upcoming(now))
	if !ok {
		return ""
	}
	return w.String()
}

func (w wait) upstreamTicks() bool {
	_, has := w.Upstream.Next(time.Unix(0, 0))
	return has
}

func (w wait) String() string { return w.describeRun() + ", and waits for " + w.describeNeeded() }

func (w wait) describeRun() string {
	own := w.Name
	if w.run.Kind != period.ByTick {
		own += " for " + w.run.Value
	}
	return own + " starts " + w.clock(w.run.Tick)
}

func (w wait) describeNeeded() string {
	name := tree.Need{Schedule: w.Need.Schedule, Step: w.Need.Step}.String()
	if w.Need.Previous {
		name = "itself"
	}
	first := w.needed[0]
	last := w.last()
	runs := human.Plural(len(w.needed), "run")
	switch {
	case last.Kind == period.ByTick && len(w.needed) == 1:
		return fmt.Sprintf("%s of %s", name, w.upstreamClock(last.Tick))
	case last.Kind == period.ByTick:
		return fmt.Sprintf("%s of %s, from %s to %s", runs, name, w.clock(first.Tick), w.upstreamClock(last.Tick))
	}
	due := ", due " + w.upstreamClock(last.Tick)
	if !w.upstreamTicks() {
		due = ", which you must trigger"
	}
	if len(w.needed) == 1 {
		return fmt.Sprintf("%s for %s%s", name, last.Value, due)
	}
	return fmt.Sprintf("%s of %s, from that for %s to that for %s%s", runs, name, first.Value, last.Value, due)
}

// clock formats a time in the zone of the waiting schedule, so that all can be compared.
func (w wait) clock(at time.Time) string {
	return at.In(w.Own.Zone()).Format("Mon 2006-01-02 15:04 MST")
}

// upstreamClock adds the time in the zone of the needed schedule if it differs, so that a forgotten zone stands out.
func (w wait) upstreamClock(at time.Time) string {
	const layout = "15:04 MST"
	if there := at.In(w.Upstream.Zone()).Format(layout); there != at.In(w.Own.Zone()).Format(layout) {
		return w.clock(at) + " (" + there + ")"
	}
	return w.clock(at)
}
