package needgraph

import (
	"cmp"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// A need is written without dates, so two schedules that name their periods differently can be a day apart without anybody noticing. This
// file says what a need means for one run, and recognizes the ways in which that is rarely what its author wants.

// Link is a need with the schedules at its ends.
type Link struct {
	Name          string // of the schedule or step that waits
	Need          tree.Need
	Own, Upstream period.Timetable
}

// wait is what a need means for the run of one tick.
type wait struct {
	Link
	run    period.Period
	needed []period.Period // not empty
}

// waitAfter returns the wait of the first tick after a time. There is none without ticks, or if the need covers no period.
func (l Link) waitAfter(at time.Time) (wait, bool) {
	run, ok := l.Own.Next(at)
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
	if !ok || (!l.Own.End.IsZero() && w.run.Tick.After(l.Own.End)) {
		return ""
	}
	return w.String()
}

// sampledTicks is how many ticks Warning examines. For a daily schedule, they include every day of the week.
const sampledTicks = 7

// Warning returns the mistake in a need, with a remedy, or "". It judges a fixed week, so that the day of a deployment does not matter,
// and then takes the dates from the next run to which it applies.
func (l Link) Warning(now time.Time) string {
	if l.Need.Previous {
		return ""
	}
	timeless := l
	timeless.Own = period.Timetable{Calendar: l.Own.Calendar}
	timeless.Upstream = period.Timetable{Calendar: l.Upstream.Calendar}
	sample := timeless.firstMistake(sampleTime())
	if sample == "" {
		return ""
	}
	return cmp.Or(timeless.firstMistake(l.upcoming(now)), sample)
}

func (l Link) firstMistake(after time.Time) string {
	for range sampledTicks {
		w, ok := l.waitAfter(after)
		if !ok {
			return ""
		}
		if text := cmp.Or(w.wrongDefault(), w.partOfADay(), w.shortTimeout()); text != "" {
			return text
		}
		after = w.run.Tick
	}
	return ""
}

// wrongDefault describes a need without offsets whose wait outlasts the next tick, or that passes over a newer run.
//
// Most needs pass over newer runs, and rightly: a report on yesterday does not need this morning's hours. It is a mistake only if the needed
// run cannot have the period's data. That run then began before its own period was over, as a copy or a snapshot does, and before the end
// of the period that waits, which has just ended.
func (w wait) wrongDefault() string {
	const (
		useLatest = `to need the last run before the tick, add "latest: true" to the need`
		confirm   = `or else confirm these periods with "from: 0d"`
	)
	if w.Need.Latest || w.Need.From != "" || w.Need.To != "" {
		return ""
	}
	last := w.needed[len(w.needed)-1]
	latest, err := w.Upstream.LastTicked(w.run.Tick)
	if err != nil { // it is triggered, so nobody knows when it runs
		return ""
	}
	if next, ok := w.Own.Next(w.run.Tick); ok && last.Tick.After(next.Tick) {
		return fmt.Sprintf("%v, which is after the next tick of %s, so its runs pile up; %s; to need earlier periods, add \"from\" and \"to\"; %s",
			w, w.Name, useLatest, confirm)
	}
	end := w.Own.EndOf(w.run.Key)
	isSnapshot := last.Tick.Before(w.Upstream.EndOf(last.Key)) && last.Tick.Before(end)
	hasJustEnded := w.run.Tick.Sub(end) < 24*time.Hour
	if !isSnapshot || !hasJustEnded || len(latest) == 0 || !latest[0].Tick.After(last.Tick) {
		return ""
	}
	remedy := useLatest
	if len(w.needed) > 1 { // "latest" would shrink a day of hourly runs to one
		remedy = "if each run of " + w.Need.Schedule + " handles the time before its tick, give it a param that says so, such as {time: -1h}; " +
			`to need only its last run, add "latest: true" to the need`
	}
	return fmt.Sprintf("%v, and not for the newer run of %s; %s, %s", w, w.clock(latest[0].Tick), remedy, confirm)
}

// partOfADay describes an offset in hours between two schedules of dates. Other systems match runs by their ticks, and need such an
// offset for the time between the two. Here it only adds a neighboring day.
func (w wait) partOfADay() string {
	if w.run.Kind != period.ByDate || w.needed[0].Kind != period.ByDate {
		return ""
	}
	for _, offset := range []string{w.Need.From, w.Need.To} {
		if d, err := time.ParseDuration(offset); err == nil && d%(24*time.Hour) != 0 {
			return fmt.Sprintf("%v; dates are matched whatever the hours of their ticks, so remove the offset %s, or give whole days", w, offset)
		}
	}
	return ""
}

// shortTimeout describes a need that times out before the needed run is even due.
func (w wait) shortTimeout() string {
	early := w.needed[len(w.needed)-1].Tick.Sub(w.run.Tick)
	if w.Need.Timeout == 0 || early < w.Need.Timeout || !w.upstreamTicks() {
		return ""
	}
	return fmt.Sprintf("%v, which is %s later, so its timeout of %s ends first; raise the timeout, or start %s later",
		w, human.Duration(early), human.Duration(w.Need.Timeout), w.Name)
}

func (w wait) upstreamTicks() bool {
	_, has := w.Upstream.Next(time.Unix(0, 0))
	return has
}

func (w wait) String() string {
	own := w.Name
	if w.run.Kind != period.ByTick {
		own += " for " + w.run.Value
	}
	return fmt.Sprintf("%s starts %s, and waits for %s", own, w.clock(w.run.Tick), w.describeNeeded())
}

func (w wait) describeNeeded() string {
	name := tree.Need{Schedule: w.Need.Schedule, Step: w.Need.Step}.String()
	if w.Need.Previous {
		name = "itself"
	}
	first := w.needed[0]
	last := w.needed[len(w.needed)-1]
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
