package needgraph

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/offset"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/human"
)

// This file recognizes the needs whose meaning is rarely what their authors want.

const (
	// sampledTicks is how many ticks Warning examines. For a daily schedule, they include every day of the week.
	sampledTicks = 7

	day = 24 * time.Hour
)

// Warning returns the mistake in a need, with a remedy, or "". It judges the periods by a fixed week, so that the day of a deployment
// does not matter, and then takes the dates from the next run to which the mistake applies.
func (l Link) Warning(now time.Time) string {
	if l.Need.Previous {
		return ""
	}
	timeless := l.withoutStartAndEnd()
	if sample := timeless.firstMistake(sampleTime()); sample != "" {
		return cmp.Or(timeless.firstMistake(l.upcoming(now)), sample)
	}
	if l.Need.Latest {
		return cmp.Or(l.latestBeforeStart(now), l.latestAfterEnd(now))
	}
	return ""
}

// PassesOverNewerRun reports the one mistake of [Link.Warning] that gives wrong results without a sign: a need without offsets takes an
// older copy, although a newer one is there.
func (l Link) PassesOverNewerRun() bool {
	if l.Need.Previous || l.Need.Latest {
		return false
	}
	after := sampleTime()
	for range sampledTicks {
		w, ok := l.withoutStartAndEnd().waitAfter(after)
		if !ok || w.hasOffsets() {
			return false
		}
		if _, passes := w.passedOver(); passes {
			return true
		}
		after = w.run.Tick
	}
	return false
}

func (l Link) withoutStartAndEnd() Link {
	l.Own = period.Timetable{Calendar: l.Own.Calendar}
	l.Upstream = period.Timetable{Calendar: l.Upstream.Calendar}
	return l
}

func (l Link) firstMistake(after time.Time) string {
	for range sampledTicks {
		w, ok := l.waitAfter(after)
		if !ok {
			return ""
		}
		if text := cmp.Or(w.wrongDefault(), w.copiedOffset(), w.shortTimeout()); text != "" {
			return text
		}
		after = w.run.Tick
	}
	return ""
}

// wrongDefault describes a need without offsets whose wait outlasts the next tick, or that passes over a newer run.
func (w wait) wrongDefault() string {
	const (
		useLatest = `to need the last run before the tick, add "latest: true" to the need`
		confirm   = `or else confirm these periods with "from: 0d"`
	)
	if w.Need.Latest || w.hasOffsets() {
		return ""
	}
	if next, ok := w.Own.Next(w.run.Tick); ok && w.upstreamTicks() && w.last().Tick.After(next.Tick) {
		return fmt.Sprintf("%v, which is after the next tick of %s, so its runs pile up; %s; to need earlier periods, add \"from\" and \"to\"; %s",
			w, w.Name, useLatest, confirm)
	}
	newer, ok := w.passedOver()
	if !ok {
		return ""
	}
	remedy := useLatest
	if len(w.needed) > 1 { // "latest" would shrink a day of hourly runs to one
		remedy = fmt.Sprintf("if each run of %s handles the time before its tick, give it a param that says so, such as %s; "+
			`to need only its last run, add "latest: true" to the need`, w.Need.Schedule, w.paramOfInterval())
	}
	return fmt.Sprintf("%v, and not for the newer run of %s; %s, %s", w, w.clock(newer), remedy, confirm)
}

// passedOver returns the tick of a newer run that the need should have taken.
//
// Most needs pass over newer runs, and rightly: a report on yesterday does not need this morning's hours. It is a mistake only if the needed
// run cannot have the period's data. That run then began before its own period was over, as a copy or a snapshot does, and before the end
// of the period that waits, which has just ended. If the run has several dates, as with "since" and "day", the latest one tells that.
func (w wait) passedOver() (time.Time, bool) {
	latest, _ := w.Upstream.LastTicked(w.run.Tick) // a schedule that is only triggered has none
	last := w.last()
	if len(latest) == 0 || !latest[0].Tick.After(last.Tick) {
		return time.Time{}, false
	}
	end := w.Own.EndOf(w.run.Key)
	isSnapshot := last.Tick.Before(w.Upstream.EndOf(last.Key)) && last.Tick.Before(end)
	hasJustEnded := w.run.Tick.Sub(w.Own.LatestEnd(w.run)) < day
	return latest[0].Tick, isSnapshot && hasJustEnded
}

// paramOfInterval returns the param with which each of several needed runs would cover the time since the one before it.
func (w wait) paramOfInterval() string {
	interval := w.needed[1].Tick.Sub(w.needed[0].Tick)
	for i := 2; i < len(w.needed); i++ {
		interval = min(interval, w.needed[i].Tick.Sub(w.needed[i-1].Tick))
	}
	switch {
	case interval >= day-time.Hour: // the clock may have changed
		return fmt.Sprintf("{date: -%dd}", interval.Round(day)/day)
	case interval%time.Hour == 0:
		return fmt.Sprintf("{time: -%dh}", interval/time.Hour)
	}
	return fmt.Sprintf("{time: -%dmin}", max(interval/time.Minute, 1))
}

// copiedOffset describes offsets that stand for the distance between two ticks.
//
// Airflow matches runs by their ticks, so a sensor at 05:00 reaches a run at 03:00 with a delta of two hours. A weekly run is dated seven
// days back, and reaches the last daily run with a delta of six days. Here runs are matched by the time that they cover, so such an offset
// moves the need off the run's own data.
func (w wait) copiedOffset() string {
	if !w.hasOffsets() || w.run.Kind == period.ByTick { // a plain tick is matched as in Airflow
		return ""
	}
	plain := w.Link
	plain.Need.From = ""
	plain.Need.To = ""
	unmoved, ok := plain.waitAfter(w.run.Tick.Add(-time.Nanosecond))
	if !ok {
		return ""
	}
	effect := cmp.Or(w.partOfADay(), w.partOfAPeriod(unmoved))
	if effect == "" {
		return ""
	}
	remedy := `remove "from" and "to"`
	if unmoved.wrongDefault() != "" {
		remedy = `replace "from" and "to" with "latest: true"`
	}
	return fmt.Sprintf("%v, %s; runs are matched by the time that they cover, and not by their ticks as with Airflow's execution_delta, so %s",
		w, effect, remedy)
}

// partOfADay returns the harm of an offset in hours in a run for a date, or "". If the needed schedule has plain ticks, such an offset
// is a valid way to choose one, so only the choice is judged.
func (w wait) partOfADay() string {
	inHours := func(text string) bool { return lengthOf(text)%day != 0 }
	if w.run.Kind != period.ByDate || !slices.ContainsFunc([]string{w.Need.From, w.Need.To}, inHours) {
		return ""
	}
	if w.last().Kind == period.ByDate {
		return "because an offset is not a whole number of days"
	}
	if newer, ok := w.passedOver(); ok && len(w.needed) == 1 {
		return "and not for the newer run of " + w.clock(newer)
	}
	return ""
}

// partOfAPeriod returns the harm of moving both ends alike by part of the run's period, or "". That is right for a business day that
// begins at 06:00, or between two weeks that begin on different days. It is a mistake if it cuts through the needed periods, or if it
// leaves out three quarters of the run's own.
func (w wait) partOfAPeriod(unmoved wait) string {
	shift := lengthOf(w.Need.From).Abs()
	own := spanOf(w.Own.Calendar, w.run.Key)
	if w.Need.From != w.Need.To || shift%own == 0 {
		return ""
	}
	cutsPeriods := shift%spanOf(w.Upstream.Calendar, w.last().Key) != 0
	switch {
	case cutsPeriods && len(w.needed) > len(unmoved.needed):
		return "because the offsets cut through its periods"
	case shift < own && shift >= own*3/4 && len(unmoved.needed) > 2:
		return "which leaves out most of its own period"
	}
	return ""
}

// lengthOf returns the length of an offset, with days of 24 hours. It is zero for months, which no delta has.
func lengthOf(text string) time.Duration {
	by, _ := offset.Parse(text) // the need was checked
	return time.Duration(by.Days)*day + by.Elapsed
}

// spanOf returns the length of a period, with days of 24 hours.
func spanOf(c *period.Calendar, k period.Key) time.Duration {
	end := c.EndOf(k)
	if k.Kind == period.ByDate { // its start is a midnight in UTC, but its end is one in the zone
		end = time.Date(end.Year(), end.Month(), end.Day(), 0, 0, 0, 0, time.UTC)
	}
	return max(end.Sub(k.Start), time.Second)
}

// shortTimeout describes a need that times out before the needed run is even due.
func (w wait) shortTimeout() string {
	early := w.last().Tick.Sub(w.run.Tick)
	if w.Need.Timeout == 0 || early < w.Need.Timeout || !w.upstreamTicks() {
		return ""
	}
	return fmt.Sprintf("%v, which is %s later, so its timeout of %s ends first; raise the timeout, or start %s later",
		w, human.Duration(early), human.Duration(w.Need.Timeout), w.Name)
}

func (w wait) hasOffsets() bool { return w.Need.From != "" || w.Need.To != "" }

func (w wait) last() period.Period { return w.needed[len(w.needed)-1] }
