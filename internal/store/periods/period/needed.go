package period

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/offset"
	"github.com/coppicehq/coppice/tree"
)

// MaxNeeded is how many periods one need can cover. A schedule keeps no more records.
const MaxNeeded = MaxRecords

// DecodeNeeds reads the needs in a job's metadata. The text may be empty.
func DecodeNeeds(text string) ([]tree.Need, error) {
	var stored []struct {
		tree.Need
		TimeoutMillis int64 `json:"timeout_ms"`
	}
	if err := json.Unmarshal([]byte(cmp.Or(text, "[]")), &stored); err != nil {
		return nil, fmt.Errorf("invalid needs in the job's metadata: %w", err)
	}
	var needs []tree.Need
	for _, n := range stored {
		n.Timeout = time.Duration(n.TimeoutMillis) * time.Millisecond
		needs = append(needs, n.Need)
	}
	return needs, nil
}

// Timetable is the periods that a schedule has: those whose ticks lie from its start to its end. Either may be zero.
// In a schedule that is only triggered, every value of the param is a period.
type Timetable struct {
	*Calendar
	Start, End time.Time
	Past       Past
}

// Needed returns the periods of upstream that a need covers in the run of one of own's periods, oldest first. They are those that
// overlap the run's period once From and To have moved its ends, or else those with the latest earlier value. The result is empty if
// upstream starts later. For [tree.Need.Previous], upstream is the run's own schedule. Only [tree.Need.Latest] uses the run's tick,
// which may be zero.
func Needed(need tree.Need, own *Calendar, run Period, upstream Timetable) ([]Period, error) {
	if !upstream.HasPeriods() {
		return nil, errors.New("the needed schedule has no periods: give it ticks, or a date or time param")
	}
	if need.Latest {
		return upstream.LastTicked(own.tickOfRun(run))
	}
	of := run.Key
	if need.Previous { // a backfill starts its periods in order, so an earlier one that it takes has its record by now
		upstream.Past.Backfilling = [2]time.Time{}
	}
	if need.Previous && of.Kind == upstream.kind {
		return upstream.previous(of), nil
	}
	first, last, err := own.moved(of, need, upstream.Calendar)
	if err != nil {
		return nil, err
	}
	earlier := upstream.previous(Key{Kind: upstream.kind, Start: first})
	if need.Previous {
		return earlier, nil
	}
	// Monthly schedules that run on different days mean the same months. By overlap, a run would wait for next month's.
	if own.isMonth(of) && upstream.hasOtherMonths(of) {
		if periods, err := upstream.between(wholeMonths(first, last)); err != nil || len(periods) > 0 {
			return periods, err
		}
	}
	periods, err := upstream.between(first, last)
	if err == nil && len(earlier) > 0 && (len(periods) == 0 || !upstream.lastSecond(earlier[0].Key).Before(first)) {
		return upstream.between(earlier[0].Start, last)
	}
	return periods, err
}

// isMonth reports whether a period is counted in months, and lasts one.
func (c *Calendar) isMonth(k Key) bool {
	if k.Kind != ByDate || !strings.HasSuffix(cmp.Or(c.param.Date, c.param.Time), "mo") {
		return false
	}
	last := c.lastSecond(k)
	return last.After(k.Start.AddDate(0, 0, 27)) && last.Before(k.Start.AddDate(0, 0, 31))
}

// hasOtherMonths reports whether the periods are months that start on another day than a date.
func (c *Calendar) hasOtherMonths(date Key) bool {
	if c.kind != ByDate {
		return false
	}
	before := Timetable{Calendar: c}.previous(Key{Kind: ByDate, Start: date.Start})
	return len(before) > 0 && c.isMonth(before[0].Key) && before[0].Start.Day() != date.Start.Day()
}

// wholeMonths moves both ends of a span of dates back to the boundaries of months.
func wholeMonths(first, last time.Time) (from, to time.Time) {
	startOf := func(t time.Time) time.Time { return time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, time.UTC) }
	return startOf(first), startOf(last.Add(time.Second)).Add(-time.Second)
}

// HasPeriods is false for a schedule that has neither ticks nor a date or time param.
func (c *Calendar) HasPeriods() bool { return c.kind != ByTick || !c.cron.IsManual() }

// CheckSpan returns the errors of [Needed] that do not depend on the needed schedule.
func (c *Calendar) CheckSpan(need tree.Need, of Key) error {
	_, _, err := c.moved(of, need, c)
	return err
}

// moved returns the first and the last second that a need covers, in the form of upstream's [Key.Start].
func (c *Calendar) moved(of Key, need tree.Need, upstream *Calendar) (first, last time.Time, err error) {
	from, fromErr := offset.Parse(need.From)
	to, toErr := offset.Parse(need.To)
	if err = cmp.Or(fromErr, toErr); err != nil {
		return first, last, fmt.Errorf("invalid offset: %w", err)
	}
	last = c.lastSecond(of)
	if end := last.Add(time.Second); to.Months != 0 && of.Kind == ByDate && of.Start.Day() == 1 && end.Day() == 1 {
		last = to.Add(end).Add(-time.Second) // whole months stay whole
		to = offset.Offset{}
	}
	if need.From != "" && from != to && from.Add(of.Start).After(to.Add(last)) {
		return first, last, errors.New(`"from" lies after "to", which by default is the end of the period; the past has a minus sign, as in -6d`)
	}
	zone := c.cron.Location()
	switch {
	case of.Kind != ByDate:
		first = upstream.startAt(from.Add(of.Start.In(zone)), of.Kind)
		last = upstream.startAt(to.Add(last.In(zone)), of.Kind)
	case upstream.kind == ByDate:
		first = from.Add(of.Start)
		last = to.Add(last)
	default: // days are counted before the zone applies, and hours after it
		first = input.InZone(from.Add(of.Start).Add(-from.Elapsed), zone).Add(from.Elapsed)
		last = input.InZone(to.Add(last).Add(time.Second-to.Elapsed), zone).Add(to.Elapsed - time.Second)
	}
	if first.After(last) {
		first = last
	}
	return first.UTC(), last.UTC(), nil
}

// startAt converts a moment of another schedule's period to the form of [Key.Start]. A tick says when a run happens, and not which
// data it is about, so it stands for the value that this schedule would give a run at that moment.
func (c *Calendar) startAt(t time.Time, other Kind) time.Time {
	switch {
	case other == ByTick:
		return c.At(t).Start
	case c.kind == ByDate:
		return Named(ByDate, t.In(c.cron.Location()).Format(time.DateOnly)).Start
	}
	return t
}

// lastSecond returns the end of a period, in the form of [Key.Start]. A period lasts one unit of its param. If the param looks further
// back, as -7d does in a weekly schedule, it lasts that long, but only until the next period.
func (c *Calendar) lastSecond(k Key) time.Time {
	end := k.Start.Add(time.Second)
	if k.Kind == ByDate {
		end = k.Start.AddDate(0, 0, 1)
	}
	if k.Kind == ByTick || k.Kind != c.kind {
		return end.Add(-time.Second)
	}
	following := c.begins(k.Start.Add(time.Nanosecond))
	if c.param.Time != "" {
		end = c.At(following).Start
	}
	if text, back := strings.CutPrefix(cmp.Or(c.param.Date, c.param.Time), "-"); back && !c.cron.IsManual() {
		length, _ := offset.Parse(text) // the param was checked
		longest := length.Add(k.Start)
		if next := c.At(c.tickFrom(following)).Start; next.Before(longest) {
			longest = next
		}
		if longest.After(end) {
			end = longest
		}
	}
	return end.Add(-time.Second)
}

// computedBetween returns the periods of the expression that start from first to last.
func (t Timetable) computedBetween(first, last time.Time) ([]Period, error) {
	from, to := t.within(t.Span(first, last))
	var periods []Period
	for {
		p, ok := t.firstBetween(from, to)
		if !ok {
			return periods, nil
		}
		if periods = append(periods, p); len(periods) > MaxNeeded {
			return nil, fmt.Errorf("the need covers more than %d periods, which is all that a schedule remembers", MaxNeeded)
		}
		if from = p.Tick.Add(time.Second); t.cron.IsManual() {
			from = t.begins(p.Start.Add(time.Nanosecond))
		}
	}
}

// firstBetween returns the period of the first tick from one time to another.
func (t Timetable) firstBetween(from, to time.Time) (Period, bool) {
	if t.cron.IsManual() {
		p := t.At(from)
		p.Tick = t.begins(p.Start)
		return p, !from.After(to)
	}
	tick := t.tickFrom(from)
	if tick.IsZero() || tick.After(to) {
		return Period{}, false
	}
	return t.Of(tick), true
}

// computedPrevious returns the expression's last period before a key, if there is one.
func (t Timetable) computedPrevious(k Key) []Period {
	before, last := t.Span(k.Start, k.Start)
	if k.Position > 0 {
		var exact bool
		if before, exact = t.TickOf(k); !exact {
			before = last.Add(time.Second)
		}
	}
	from, to := t.within(time.Unix(0, 0), before.Add(-time.Nanosecond))
	switch {
	case from.After(to):
		return nil
	case t.cron.IsManual():
		p, _ := t.firstBetween(to, to)
		return []Period{p}
	}
	return t.Latest(from, to, 1)
}

// within cuts a range of ticks to the schedule's start and end.
func (t Timetable) within(from, to time.Time) (first, last time.Time) {
	if from.Before(t.Start) {
		from = t.Start
	}
	if !t.End.IsZero() && to.After(t.End) {
		to = t.End
	}
	return from, to
}
