package view

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// Calendar is the periods of some schedules on one axis of days. Each period is placed by the clock of its own schedule.
type Calendar struct {
	First     string             `json:"first"` // a date
	Last      string             `json:"last"`  // likewise, and included
	Schedules []CalendarSchedule `json:"schedules"`
	More      bool               `json:"more,omitempty"` // further schedules are left out

	Problems []CalendarProblem `json:"problems,omitempty"` // on request: up to 50, the most urgent first
}

// CalendarSchedule is a row of a [Calendar].
type CalendarSchedule struct {
	Name   string         `json:"name"`
	Kind   string         `json:"kind"` // what names its periods: date, time or tick
	Paused bool           `json:"paused,omitempty"`
	Spans  []CalendarSpan `json:"spans"`          // oldest first
	More   bool           `json:"more,omitempty"` // older periods of these days are left out
}

// CalendarSpan is consecutive periods of one day that have the same mark. A failed period is a span of its own. A period of a
// week or more has a span on each of its days.
type CalendarSpan struct {
	Day  string `json:"day"`
	From int    `json:"from"` // in minutes since that day's midnight
	To   int    `json:"to"`   // likewise, up to 1440
	// Mark is the first that applies of given_up, failed, late, waiting, running, missing, outdated, incomplete and waived, or else the state
	// of the period: completed, cancelled, skipped or unknown. A period is late if its tick's run has not ended by the next tick, and an hour has passed.
	Mark    string `json:"mark"`
	First   string `json:"first"` // a period
	Last    string `json:"last"`
	Periods int    `json:"periods"`
	Began   string `json:"began,omitempty"` // the day on which the period began, if that was an earlier one

	Job               tree.ID `json:"job,omitempty"`                // the root of the first period's current run
	UnfinishedSeconds float64 `json:"unfinished_seconds,omitempty"` // since the first period's tick, if the run of that tick is in progress
}

// NewCalendar returns the view of a calendar.
func NewCalendar(c schedule.Calendar) Calendar {
	return Calendar{
		First: c.First.Format(time.DateOnly), Last: c.Last.Format(time.DateOnly), More: c.More,
		Schedules: List(c.Rows, func(r schedule.CalendarRow) CalendarSchedule {
			return CalendarSchedule{Name: r.Name, Kind: string(r.Kind), Paused: r.Paused, Spans: spansOf(r.Periods, c.First, c.Last), More: r.More}
		}),
	}
}

// spansOf returns the spans of the days from first to last.
func spansOf(periods []schedule.PlacedPeriod, first, last time.Time) []CalendarSpan {
	const day = 24 * time.Hour
	spans := []CalendarSpan{}
	for _, p := range periods {
		began := p.Start.Truncate(day)
		for midnight := began.Add(max(first.Sub(began), 0)); midnight.Before(p.End) && !midnight.After(last); midnight = midnight.Add(day) {
			span := CalendarSpan{
				Day: midnight.Format(time.DateOnly), From: int(max(p.Start.Sub(midnight), 0).Minutes()), To: int(min(p.End.Sub(midnight), day).Minutes()),
				Mark: markOf(p), First: p.Value, Last: p.Value, Periods: 1, Job: p.JobID, UnfinishedSeconds: p.Unfinished.Seconds(),
			}
			if midnight.After(began) {
				span.Began = began.Format(time.DateOnly)
			}
			spans = appendSpan(spans, span)
		}
	}
	return spans
}

func appendSpan(spans []CalendarSpan, span CalendarSpan) []CalendarSpan {
	n := len(spans)
	if n == 0 || !spans[n-1].isContinuedBy(span) {
		return append(spans, span)
	}
	spans[n-1].To = max(spans[n-1].To, span.To)
	spans[n-1].Last = span.Last
	spans[n-1].Periods++
	return spans
}

// isContinuedBy is false of a failed period, so that each names the run to retry.
func (s CalendarSpan) isContinuedBy(next CalendarSpan) bool {
	isAdjacent := s.Day == next.Day && next.From <= s.To
	return isAdjacent && s.Mark == next.Mark && s.Mark != "failed"
}

func markOf(p schedule.PlacedPeriod) string {
	switch state := NewSchedulePeriod(p.Period).State; {
	case state == "given_up", state == "failed":
		return state
	case p.Late:
		return "late"
	case state == "waiting", state == "running":
		return state
	case p.Missing:
		return "missing"
	case state != "completed":
		return state
	case p.Outdated > 0:
		return "outdated"
	case p.Partial:
		return "incomplete"
	case p.Waived > 0:
		return "waived"
	}
	return "completed"
}
