package summary

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
)

// needFindings holds what a status says of needs.
type needFindings struct {
	anyWaits, anyOutdated bool
	waiting               waits.Waiting
	blockers, outdated    []waits.Finding
}

func (f *needFindings) steps(db *pgdb.DB) []pgdb.Step {
	return []pgdb.Step{{SQL: db.SQL(`SELECT ` + waits.AnyWaitsSQL + `, ` + standing.AnyOutdatedSQL), Rows: pgdb.ScanRow(&f.anyWaits, &f.anyOutdated)}}
}

// addCauses follows the waiting and outdated steps to their causes, if the steps of f have found any.
func (f *needFindings) addCauses(ctx context.Context, db *pgdb.DB, queues []string) (err error) {
	r := waits.Reader{DB: db, Queues: queues}
	if f.anyWaits {
		f.blockers, f.waiting, err = r.Blockers(ctx)
	}
	if f.anyOutdated && err == nil {
		f.outdated, err = r.Outdated(ctx)
	}
	return err
}

func (f *needFindings) problems() (problems []Problem) {
	add := func(problemType string, w waits.Finding) {
		problems = append(problems, Problem{
			Type: problemType, NeedsAttention: w.Failed, Text: w.Fact + w.Options, Command: w.Command(), Cause: w.Because,
			Queue: w.Queue, Schedule: w.Schedule, Job: w.Job, Tree: w.Tree, Count: Count{N: int64(w.Steps.Steps), AtLeast: w.Steps.AtLeast},
			details: Details{Summary: w.Fact, Periods: w.Periods, Remedies: w.Remedies(), Origin: w.Origin, Steps: w.Affected, trees: w.Trees},
		})
	}
	for _, w := range f.blockers {
		if w.Never {
			add(UnmetNeed, w)
		} else {
			add(BlockedSteps, w)
		}
	}
	for _, w := range f.outdated {
		add(OutdatedSteps, w)
	}
	return problems
}
