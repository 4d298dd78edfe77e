package view

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// CalendarProblem is a problem of the status, with the days that it concerns. A failure on Monday can block a weekly report on Sunday,
// so they cannot be told from the periods of one day.
type CalendarProblem struct {
	StatusProblem

	Origin  string        `json:"origin"`  // the schedule whose work has not completed, or has changed
	Days    []string      `json:"days"`    // on which the periods of that work begin, ascending
	Affects []ScheduleDay `json:"affects"` // where steps are blocked or outdated, also outside the calendar
}

// ScheduleDay is the periods of a schedule that begin on one day.
type ScheduleDay struct {
	Schedule string `json:"schedule"`
	Day      string `json:"day"`
}

// CalendarDays finds the days of runs.
type CalendarDays struct {
	schedules map[string]bool
	byTree    map[tree.ID]string
	byPeriod  map[tree.StepRef]string
}

// NewCalendarDays indexes a calendar.
func NewCalendarDays(c schedule.Calendar) CalendarDays {
	d := CalendarDays{map[string]bool{}, map[tree.ID]string{}, map[tree.StepRef]string{}}
	for _, row := range c.Rows {
		d.schedules[row.Name] = true
		for _, p := range row.Periods {
			day := p.Start.Format(time.DateOnly)
			d.byPeriod[tree.StepRef{Schedule: row.Name, Period: p.Value}] = day
			if p.JobID != 0 {
				d.byTree[p.JobID] = day
			}
		}
	}
	return d
}

// of returns "" for a run without a period. Outside the calendar, the day is that with which the period's value begins.
func (d CalendarDays) of(run tree.StepRef) string {
	named := run.Period[:min(len(run.Period), len(time.DateOnly))]
	return cmp.Or(d.byTree[run.Tree], d.byPeriod[tree.StepRef{Schedule: run.Schedule, Period: run.Period}], named)
}

// Concerns reports whether a problem begins in a schedule of the calendar, or reaches one.
func (d CalendarDays) Concerns(p summary.Problem) bool {
	details := summary.DetailsOf(p)
	return d.schedules[details.Origin] || slices.ContainsFunc(details.Steps, func(s tree.StepRef) bool { return d.schedules[s.Schedule] })
}

// Place returns the view of a problem with needs.
func (d CalendarDays) Place(p summary.Problem) CalendarProblem {
	details := summary.DetailsOf(p)
	days := List(details.Periods, func(value string) string { return d.of(tree.StepRef{Schedule: details.Origin, Period: value}) })
	affected := map[ScheduleDay]bool{}
	for _, step := range details.Steps {
		affected[ScheduleDay{step.Schedule, d.of(step)}] = true
	}
	slices.Sort(days)
	return CalendarProblem{
		StatusProblem: NewStatusProblem(p), Origin: details.Origin, Days: slices.Compact(days),
		Affects: orEmpty(slices.SortedFunc(maps.Keys(affected), func(a, b ScheduleDay) int {
			return cmp.Or(cmp.Compare(a.Schedule, b.Schedule), cmp.Compare(a.Day, b.Day))
		})),
	}
}
