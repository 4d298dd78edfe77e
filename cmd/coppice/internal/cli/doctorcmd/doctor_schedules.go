package doctorcmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// scheduleNotes reports schedules that fail, that nothing runs, or that are behind.
func scheduleNotes(ctx context.Context, st *store.Store, _ time.Time) (notes []string, err error) {
	scheduler := schedule.ForStore(st, nil)
	all, err := readAllPages(func(last schedule.Schedule) ([]schedule.Schedule, error) {
		page, _, err := scheduler.List(ctx, schedule.ListOptions{After: last.Name, Limit: store.MaxPage})
		return page, err
	})
	for _, s := range all {
		name := human.OneLine(s.Name, 128)
		switch {
		case s.State == schedule.Removed, s.State == schedule.Paused && s.Lag == 0:
		case s.Error != "":
			notes = append(notes, fmt.Sprintf("schedule %s is failing: %s", name, human.OneLine(s.Error, 500)))
		case s.Overdue && s.Owner == "":
			notes = append(notes, fmt.Sprintf(`schedule %s is overdue by %s because nothing runs it; start "coppice schedule run" `+
				`or a program with a scheduler`, name, human.Duration(s.Lag)))
		case s.Overdue && s.Owner == schedules.PipelineOwner:
			notes = append(notes, fmt.Sprintf("schedule %s is overdue by %s because no worker runs its pipeline; start coppice work with its "+
				"file, or delete the schedule if it is retired or renamed", name, human.Duration(s.Lag)))
		case s.Overdue:
			notes = append(notes, fmt.Sprintf(`schedule %s is overdue by %s because %s, which declares it, is not running it; `+
				`start that program, or run "coppice schedule delete %[1]s"`, name, human.Duration(s.Lag), human.OneLine(s.Owner, 200)))
		case s.Lag > app.ScheduleBehind && s.Overlap == schedule.OverlapWait:
			notes = append(notes, fmt.Sprintf(`schedule %s is %s behind because every tick waits for the run before it; to drop these ticks, `+
				`change its overlap to skip`, name, human.Duration(s.Lag)))
		case s.Lag > app.ScheduleBehind:
			notes = append(notes, fmt.Sprintf(`schedule %s is %s behind because it runs every missed tick; to drop these, `+
				`pause and resume it`, name, human.Duration(s.Lag)))
		}
	}
	return notes, err
}

// scheduleLines returns the lines of a status about schedules. A single overdue one has none, because its problem says the same.
func scheduleLines(s *summary.Status, groups summary.Groups) (lines []statusLine) {
	add := func(label string, names []string) {
		if len(names) > 0 {
			lines = append(lines, statusLine{label, human.OneLine(strings.Join(names, ", "), 40), []string{"schedule", "list"}})
		}
	}
	for _, g := range groups {
		if g.Type == summary.NoScheduler {
			lines = append(lines,
				statusLine{"overdue schedules", human.OneLine(summary.FirstNames(g.Names), 100) + "; no scheduler is running them", g.Command},
				statusLine{value: human.OneLine(g.Advice, 300)})
		}
	}
	add("failing schedules", s.FailingSchedules)
	add("paused schedules", s.PausedSchedules)
	return lines
}
