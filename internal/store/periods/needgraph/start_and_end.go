package needgraph

import (
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// A need with "latest" takes the last tick that the needed schedule has had. Before that schedule starts there is none, so the step does
// not wait at all. After it ends, every run takes the same old tick. Both complete as if their data were fresh.
//
// That is no mistake while a pipeline is renamed: the step then needs both names, and one starts when the other ends.

// DependsOnOtherNeeds reports whether [Link.Warning] can differ between two steps that have the same need.
func (l Link) DependsOnOtherNeeds() bool {
	return l.Need.Latest && (!l.Upstream.Start.IsZero() || !l.Upstream.End.IsZero())
}

// latestBeforeStart describes a next run that comes before the first tick of the needed schedule.
func (l Link) latestBeforeStart(now time.Time) string {
	if l.Upstream.Start.IsZero() || slices.ContainsFunc(l.Alongside, func(t period.Timetable) bool { return succeeds(l.Upstream, t) }) {
		return ""
	}
	first, hasFirst := l.Upstream.Next(l.Upstream.Start.Add(-time.Nanosecond))
	run, hasRun := l.runAfter(l.upcoming(now))
	if !hasFirst || !hasRun || !run.Tick.Before(first.Tick) {
		return ""
	}
	w := wait{Link: l, run: run}
	return fmt.Sprintf(`%s, and waits for nothing, because the first run of %s is that of %s; start %[2]s earlier, or give %[4]s "start: %s"`,
		w.describeRun(), l.Need.Schedule, w.upstreamClock(first.Tick), l.Name, first.Tick.In(l.Own.Zone()).Format(time.RFC3339))
}

// latestAfterEnd describes the first coming run that would have taken a tick after the end of the needed schedule.
func (l Link) latestAfterEnd(now time.Time) string {
	if l.Upstream.End.IsZero() || slices.ContainsFunc(l.Alongside, func(t period.Timetable) bool { return succeeds(t, l.Upstream) }) {
		return ""
	}
	omitted, ok := l.Upstream.Next(l.Upstream.End)
	if !ok {
		return ""
	}
	fresh := omitted.Tick.Add(-time.Second) // the last moment at which the last run is also the newest
	from := fresh
	if upcoming := l.upcoming(now); upcoming.After(from) {
		from = upcoming
	}
	w, ok := l.waitAfter(from)
	if !ok {
		return ""
	}
	return fmt.Sprintf(`%v, as all later runs do, because %s ends then; remove the need or the "end" of %[2]s, or give %s "end: %s"`,
		w, l.Need.Schedule, l.Name, fresh.In(l.Own.Zone()).Format(time.RFC3339))
}

// succeeds reports whether one schedule starts between the last tick of another and the first tick that the other's end omits.
func succeeds(next, former period.Timetable) bool {
	if next.Calendar == former.Calendar || next.Start.IsZero() || former.End.IsZero() {
		return false
	}
	last, _ := former.LastTicked(former.End)
	omitted, _ := former.Next(former.End)
	return len(last) > 0 && !next.Start.Before(last[0].Tick) && !next.Start.After(omitted.Tick)
}
