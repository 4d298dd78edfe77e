package period

import (
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// Calendar maps the ticks of an expression to periods, without I/O. It ignores a schedule's start and end, so that changing them
// moves no position. It is not safe for concurrent use.
type Calendar struct {
	cron  *cron.Schedule
	param scheduletype.Param
	all   []scheduletype.Param
	kind  Kind
	last  Period // the latest result of Of, from which the next tick's position follows
}

// NewCalendar returns the calendar of a schedule whose params have been checked.
func NewCalendar(c *cron.Schedule, declared []scheduletype.Param) *Calendar {
	param, _ := params.Period(declared)
	return &Calendar{cron: Ticks(c, declared), param: param, all: declared, kind: KindOf(declared)}
}

// Ticks returns the ticks that an expression has in a schedule with these params. An hour that the clock skips has no value of a
// time param, so a tick for that hour would repeat another hour.
func Ticks(c *cron.Schedule, declared []scheduletype.Param) *cron.Schedule {
	if KindOf(declared) == ByTime {
		return c.WithoutGapTick()
	}
	return c
}

// Kind returns the kind of the periods.
func (c *Calendar) Kind() Kind { return c.kind }

// Param returns the name of the param that names the periods, or "".
func (c *Calendar) Param() string { return c.param.Name }

// Named returns the first period with a value, without its tick. Its start is zero if the year does not have four digits.
func Named(kind Kind, value string) Period {
	layout := time.RFC3339
	text := value
	if kind == ByDate {
		layout = time.DateOnly
		text, _, _ = strings.Cut(value, "T")
	}
	start, _ := time.Parse(layout, text)
	return Period{Key: Key{Kind: kind, Start: start.UTC()}, Value: value}
}

// ValueOf returns the param's value in a run of a period, which may have been recorded before a date param became a time, or the reverse.
func (c *Calendar) ValueOf(p Period) string {
	date, _, isTime := strings.Cut(p.Value, "T")
	if isTime == (c.param.Time != "") {
		return p.Value
	}
	value, _ := params.Normalize(c.param, date, c.cron.Location()) // a record has a valid date
	return value
}

// CanName reports whether the param has a value for a recorded period. One that is now cut to months has none for the second of a month.
func (c *Calendar) CanName(p Period) bool {
	if p.Kind != ByDate || c.kind != ByDate {
		return p.Kind == c.kind
	}
	value, err := params.Normalize(c.param, p.Start.Format(time.DateOnly), c.cron.Location())
	return err != nil || Named(ByDate, value).Start.Equal(p.Start)
}

// At returns the first period with the value that a run has at a time, without its tick.
func (c *Calendar) At(t time.Time) Period {
	if c.kind == ByTick {
		return Named(c.kind, t.UTC().Format(time.RFC3339Nano))
	}
	value, _ := params.DefaultAt(c.param, t.In(c.cron.Location())) // the offset was checked
	return Named(c.kind, value)
}

// Of returns the period of a tick.
func (c *Calendar) Of(tick time.Time) Period {
	p := c.At(tick)
	p.Tick = tick.UTC()
	switch {
	case c.kind == ByTick:
		return p
	case p.Tick.Equal(c.last.Tick):
		return c.last
	case c.last.Tick.IsZero() || !c.cron.Next(c.last.Tick).Equal(tick):
		for t := c.tickFrom(c.begins(p.Start)); !t.IsZero() && t.Before(tick); t = c.cron.Next(t) {
			p.Position++
		}
	case p.Start.Equal(c.last.Start):
		p.Position = c.last.Position + 1
	}
	if c.tickFrom(tick).Equal(tick) {
		c.last = p
	}
	return p
}

// tickFrom returns the first tick at or after a time.
func (c *Calendar) tickFrom(t time.Time) time.Time { return c.cron.Next(t.Add(-time.Nanosecond)) }

// begins returns the first whole second whose period does not start before start. Values never fall as time passes, so it bisects.
func (c *Calendar) begins(start time.Time) time.Time {
	const (
		reference = 946_684_800 // the year 2000, from which every offset gives a valid year
		slack     = 100 * 86_400
	)
	guess := start.Unix() + reference - c.At(time.Unix(reference, 0)).Start.Unix()
	low := guess - slack
	for high := guess + slack; low < high; {
		if middle := low + (high-low)/2; c.At(time.Unix(middle, 0)).Start.Before(start) {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return time.Unix(low, 0).UTC()
}

// Span returns the times, both included, between which lie the ticks of the periods that start from first to last.
func (c *Calendar) Span(first, last time.Time) (from, to time.Time) {
	if c.kind == ByTick {
		return first.UTC(), last.UTC()
	}
	return c.begins(first), c.begins(last.Add(time.Nanosecond)).Add(-time.Second)
}

// TickOf returns the tick of a period. If the expression has none for it, the result is the first time that gives the period's value,
// or a later one's if no time does.
func (c *Calendar) TickOf(k Key) (tick time.Time, exact bool) {
	from, to := c.Span(k.Start, k.Start)
	tick = c.tickFrom(from)
	for n := 0; !tick.IsZero() && !tick.After(to); n++ {
		if n == k.Position {
			return tick.UTC(), true
		}
		tick = c.cron.Next(tick)
	}
	return from, false
}

// Parse returns the first period with a value that a person typed.
func (c *Calendar) Parse(text string) (Period, error) {
	if at, err := time.Parse(time.RFC3339Nano, text); err == nil && c.kind == ByTick {
		return c.Of(at), nil
	}
	param := c.param
	if c.kind == ByTick {
		param = scheduletype.Param{Time: "0s"}
	}
	value, err := params.Normalize(param, text, c.cron.Location())
	if err != nil {
		return Period{}, fmt.Errorf("invalid period %q: %w", clip.String(text, 80), err)
	}
	p := Named(c.kind, value)
	if c.kind == ByTick {
		return c.Of(p.Start), nil
	}
	p.Tick, _ = c.TickOf(p.Key)
	return p, nil
}

// TimeOf returns the time from which the dates of a run count, in the schedule's zone. That is now, unless the given params name another
// period. With day=2026-02-10, a second param that is a week before the tick is then February 4, just as in that day's own run.
func (c *Calendar) TimeOf(given map[string]string, now time.Time) time.Time {
	if value, isGiven := given[c.param.Name]; isGiven && c.kind != ByTick {
		if named, err := c.Parse(value); err == nil && !named.Start.IsZero() && !named.Start.Equal(c.At(now).Start) {
			now = named.Tick
		}
	}
	return now.In(c.cron.Location())
}

// Latest returns the periods of the last n ticks from first to last, oldest first. Its cost does not depend on how many it omits.
func (c *Calendar) Latest(first, last time.Time, n int) []Period {
	var ticks []time.Time
	for seconds := int64(n); len(ticks) < n; seconds *= 4 {
		from := time.Unix(last.Unix()-seconds, 0)
		whole := !from.After(first)
		if whole {
			from = first
		}
		ticks = ticks[:0]
		for t := c.tickFrom(from); !t.IsZero() && !t.After(last); t = c.cron.Next(t) {
			ticks = append(ticks, t)
		}
		if whole {
			break
		}
	}
	var periods []Period
	for _, t := range ticks[max(0, len(ticks)-n):] {
		periods = append(periods, c.Of(t))
	}
	return periods
}
