package schedule

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/validate"
)

// A list of periods is text with single values and ranges: "2026-03-02,2026-03-05..2026-03-07".

// periodRange holds the periods whose starts lie between two times, which are included.
type periodRange struct {
	first, last time.Time
	text        string
}

// periodList is a parsed list. The zero value contains every period.
type periodList struct {
	ranges []periodRange      // ascending, and without overlaps
	single map[time.Time]bool // the starts that were named alone
}

// timeline relates the ticks of a definition to its periods.
type timeline struct {
	*timing
	*period.Calendar
}

func (s *locked) timeline() timeline { return timeline{s.timing, s.calendar()} }

// parseList parses a list of periods. Errors: [ErrInvalid].
func (t timeline) parseList(text string) (periodList, error) {
	list := periodList{single: map[time.Time]bool{}}
	var ranges []periodRange
	for _, item := range SplitList(text) {
		from, to, isRange := strings.Cut(item, "..")
		if !isRange {
			to = from
		}
		first, errFirst := t.parseStart(strings.TrimSpace(from), false)
		last, errLast := t.parseStart(strings.TrimSpace(to), true)
		if err := cmp.Or(errFirst, errLast); err != nil {
			return list, validate.About("periods", invalidf("invalid period %q: %w; write a range as FIRST..LAST", clip.String(item, 80), err))
		}
		if last.Before(first) {
			return list, validate.About("periods", invalidf("the range of periods %q ends before its start", clip.String(item, 80)))
		}
		if first.Equal(last) {
			list.single[first] = true
		}
		ranges = append(ranges, periodRange{first, last, clip.String(item, 80)})
	}
	slices.SortFunc(ranges, func(a, b periodRange) int { return a.first.Compare(b.first) })
	for _, r := range ranges {
		if n := len(list.ranges); n > 0 && !r.first.After(list.ranges[n-1].last) {
			list.ranges[n-1].last = latest(list.ranges[n-1].last, r.last)
		} else {
			list.ranges = append(list.ranges, r)
		}
	}
	return list, nil
}

// parseStart returns the start of a typed period, in UTC. A month stands for either of its ends, as does a date if periods are times.
// A value in the form that records have is not cut to the param's unit, since it may be from another zone or unit.
func (t timeline) parseStart(text string, isEnd bool) (time.Time, error) {
	if day, err := time.Parse("2006-1", text); err == nil {
		if isEnd {
			day = day.AddDate(0, 1, -1)
		}
		text = day.Format(time.DateOnly)
	}
	if t.Kind() == period.ByDate {
		return t.parseDay(text)
	}
	moment, err := input.Time(text)
	first, _ := input.TimeIn(text, time.UTC, moment.At, false) // these two differ only for a date, however it is written
	last, _ := input.TimeIn(text, time.UTC, moment.At, true)
	_, errExact := time.Parse(time.RFC3339, text)
	switch {
	case t.Kind() == period.ByTime && first.Equal(last) && errExact != nil:
		p, err := t.Parse(text)
		return p.Start.UTC(), errors.Unwrap(err) // the caller quotes the text
	case err != nil || moment.At.Year() < 1970:
		return time.Time{}, errors.New("expected a date or a time that exists, from 1970 on, such as 2026-01-31 or 2026-01-31T15:00")
	}
	at, err := input.TimeIn(text, t.cron.Location(), moment.At, isEnd)
	return at.UTC(), err
}

// parseDay is parseStart for periods of whole days. A midnight names its own date in any zone.
func (t timeline) parseDay(text string) (time.Time, error) {
	if at, err := time.Parse(time.RFC3339, text); err == nil && at.Format(time.TimeOnly) == "00:00:00" {
		text = at.Format(time.DateOnly)
	}
	day, err := time.Parse(time.DateOnly, text)
	if err != nil {
		var p period.Period
		p, err = t.Parse(text)
		day = p.Start
	}
	if err != nil || day.Year() < 1970 {
		return day, errors.New("expected a date that exists, from 1970 on, written as YYYY-MM-DD")
	}
	return day, nil
}

// index returns the range that contains the start of a period.
func (l periodList) index(start time.Time) (int, bool) {
	i, _ := slices.BinarySearchFunc(l.ranges, start, func(r periodRange, at time.Time) int { return r.last.Compare(at) })
	return i, i < len(l.ranges) && !start.Before(l.ranges[i].first)
}

func (l periodList) contains(p period.Period) bool {
	_, found := l.index(p.Start)
	return found || l.ranges == nil
}

// bounds returns the first and the last start that the list can contain, or zeros.
func (l periodList) bounds() (first, last time.Time) {
	if l.ranges == nil {
		return first, last
	}
	return l.ranges[0].first, l.ranges[len(l.ranges)-1].last
}

// compareKeys orders periods as their table does.
func compareKeys(a, b period.Key) int {
	return cmp.Or(a.Start.Compare(b.Start), cmp.Compare(a.Position, b.Position), cmp.Compare(a.Kind, b.Kind))
}

// name returns a period as it is shown and typed.
func (t timeline) name(p period.Period) string {
	if p.Kind == period.ByTick {
		return p.Start.In(t.cron.Location()).Format(time.RFC3339Nano)
	}
	return p.Value
}

// stretch is the periods of consecutive ticks. It keeps the stored plan of a long backfill small.
type stretch struct {
	First    period.Period `json:"first"`
	Last     period.Period `json:"last"`
	Withheld bool          `json:"withheld,omitempty"` // they are only recorded as skipped
	Named    bool          `json:"named,omitempty"`    // they overrule a decision, and were named alone
	GivenUp  bool          `json:"given_up,omitempty"` // they run although they were given up
}

// after returns the period of the following tick.
func (t timeline) after(p period.Period) period.Period {
	tick := t.cron.Next(p.Tick).UTC()
	next := t.At(tick)
	next.Tick = tick
	if next.Start.Equal(p.Start) {
		next.Position = p.Position + 1
	}
	return next
}

// extend adds a later stretch to others, as part of the last one if it can.
func (t timeline) extend(all []stretch, s stretch) []stretch {
	if len(all) == 0 {
		return []stretch{s}
	}
	last := &all[len(all)-1]
	next := t.after(last.Last)
	follows := next.Tick.Equal(s.First.Tick) && next.Value == s.First.Value && next.Position == s.First.Position
	if !follows || !t.fitsTick(last.Last) || last.Withheld != s.Withheld || last.GivenUp != s.GivenUp || last.Named != s.Named {
		return append(all, s)
	}
	last.Last = s.Last
	return all
}

// fitsTick reports whether a period is that of its tick. One that was recorded under another definition need not be.
func (t timeline) fitsTick(p period.Period) bool { return t.At(p.Tick).Start.Equal(p.Start) }

func (t timeline) isTick(at time.Time) bool { return t.cron.Next(at.Add(-time.Nanosecond)).Equal(at) }

// format writes ascending stretches as a list of periods.
func (t timeline) format(all []stretch) string {
	var items []string
	for i := 0; i < len(all); i++ {
		first := all[i].First
		for i+1 < len(all) && all[i+1].First.Start.Equal(all[i].Last.Start) {
			i++
		}
		item := t.name(first)
		if last := all[i].Last; !last.Start.Equal(first.Start) {
			item += ".." + t.name(last)
		}
		items = append(items, item)
	}
	return strings.Join(items, ",")
}

// AsRanges joins the consecutive ones among ascending periods of a schedule into ranges, which contain no other period.
func AsRanges(ctx context.Context, db *pgdb.DB, name string, values []string) ([]string, error) {
	s, err := snapshot(ctx, db, name)
	if err != nil {
		return nil, wrap(db, "read the periods of", name, err)
	}
	t := s.timeline()
	var items []string
	var first string
	var next time.Time // the start of the period that would continue the range
	for _, value := range values {
		start, invalid := t.parseStart(value, false)
		if invalid == nil && start.Equal(next) {
			items[len(items)-1] = first + ".." + value
		} else {
			first = value
			items = append(items, value)
		}
		next = time.Time{}
		if invalid == nil && !t.cron.IsManual() {
			_, last := t.Span(start, start)
			next = t.At(t.cron.Next(last)).Start
		}
	}
	return items, nil
}
