package schedule

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/tree"
)

// markSchedules says which of the schedules' last runs and periods wait for needs, and counts their outdated steps.
func markSchedules(ctx context.Context, db *pgdb.DB, schedules []scheduletype.Schedule) error {
	marks, err := needs.ReadMarks(ctx, db, pgdb.Column(schedules, func(s scheduletype.Schedule) string { return s.Name })...)
	if err != nil {
		return err
	}
	outdated := map[string]int64{}
	for _, m := range marks {
		outdated[m.Schedule] += int64(m.Outdated)
	}
	for i, s := range schedules {
		schedules[i].OutdatedSteps = outdated[s.Name]
		if s.Last != nil {
			*s.Last = markRun(*s.Last, marks)
		}
	}
	return markPeriods(ctx, db, marks, pgdb.Column(schedules, func(s scheduletype.Schedule) []scheduletype.Period { return s.Recent })...)
}

func markPeriods(ctx context.Context, db *pgdb.DB, marks map[tree.ID]needs.Marks, lists ...[]scheduletype.Period) error {
	notes, err := needs.ReadNotes(ctx, db, pgdb.Column(slices.Concat(lists...), func(p scheduletype.Period) tree.ID { return p.JobID }))
	for _, periods := range lists {
		for i, p := range periods {
			periods[i].Waiting = p.State == RunRunning && marks[p.JobID].Waiting
			periods[i].Outdated = marks[p.JobID].Outdated
			periods[i].PossiblyOutdated = notes[p.JobID].PossiblyOutdated
			periods[i].Waived = notes[p.JobID].Waived
		}
	}
	return err
}

func markRun(r scheduletype.Run, marks map[tree.ID]needs.Marks) scheduletype.Run {
	r.Waiting = r.State == RunRunning && marks[r.JobID].Waiting
	return r
}
