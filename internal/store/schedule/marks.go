package schedule

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/needs"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// markSchedules says which of the schedules' last runs and periods wait for needs, and counts their outdated steps.
func markSchedules(ctx context.Context, db *pgdb.DB, schedules []Schedule) error {
	marks, err := needs.ReadMarks(ctx, db, pgdb.Column(schedules, func(s Schedule) string { return s.Name })...)
	outdated := map[string]int64{}
	for _, m := range marks {
		outdated[m.Schedule] += int64(m.Outdated)
	}
	for i, s := range schedules {
		schedules[i].OutdatedSteps = outdated[s.Name]
		markPeriods(s.Recent, marks)
		if s.Last != nil {
			*s.Last = markRun(*s.Last, marks)
		}
	}
	return err
}

func markPeriods(periods []Period, marks map[tree.ID]needs.Marks) {
	for i, p := range periods {
		periods[i].Waiting = p.State == RunRunning && marks[p.JobID].Waiting
		periods[i].Outdated = marks[p.JobID].Outdated
	}
}

func markRun(r Run, marks map[tree.ID]needs.Marks) Run {
	r.Waiting = r.State == RunRunning && marks[r.JobID].Waiting
	return r
}
