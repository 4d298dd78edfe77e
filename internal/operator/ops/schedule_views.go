package ops

import (
	"context"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/schedule"
)

// DescribeSchedules returns the views of schedules, with what blocks them. db is that of their node.
func DescribeSchedules(ctx context.Context, db *pgdb.DB, rows ...scheduletype.Schedule) ([]view.Schedule, error) {
	blocked, err := summary.BlockedSchedules(ctx, db, pgdb.Column(rows, func(s scheduletype.Schedule) string { return s.Name }))
	return view.List(rows, func(s scheduletype.Schedule) view.Schedule {
		out := view.NewSchedule(s)
		if p, ok := blocked[s.Name]; ok {
			out.Blocked = new(view.NewStatusProblem(p))
		}
		return out
	}), err
}

// DescribeSchedule is [DescribeSchedules] for one schedule with its runs.
func DescribeSchedule(ctx context.Context, db *pgdb.DB, s scheduletype.Schedule, runs []scheduletype.Run) (view.ScheduleDetail, error) {
	views, err := DescribeSchedules(ctx, db, s)
	return view.ScheduleDetail{Schedule: views[0], Runs: view.List(runs, view.NewScheduleRun)}, err
}

// ReadCalendar returns a calendar. With withProblems, it has the problems with needs that concern its schedules.
func ReadCalendar(ctx context.Context, db *pgdb.DB, o schedule.CalendarOptions, withProblems bool) (view.Calendar, error) {
	calendar, err := schedule.ReadCalendar(ctx, db, o)
	out := view.NewCalendar(calendar)
	if err != nil || !withProblems {
		return out, err
	}
	days := view.NewCalendarDays(calendar)
	problems, err := summary.NeedProblems(ctx, db, o.Queues, days.Concerns)
	out.Problems = view.List(problems, days.Place)
	return out, err
}
