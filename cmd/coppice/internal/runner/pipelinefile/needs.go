package pipelinefile

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// needsCache keeps checkNeeds from costing a query for each step.
type needsCache struct {
	once      sync.Once
	declared  bool         // the file has needs
	scheduled atomic.Int64 // the latest run that was found to come from the schedule
}

// checkNeeds is like checkSignals for the needs of a step, and of the steps before it.
func (f *File) checkNeeds(ctx context.Context, s *workconfig.Step, job *runner.Job) error {
	f.needs.once.Do(func() { f.needs.declared = f.HasNeeds() })
	if !f.needs.declared || f.Local != nil || isRow(job) || job.Round > 0 || f.needs.scheduled.Load() == int64(job.RootID) {
		return nil
	}
	steps := f.stepsWithNeeds(s)
	if len(steps) == 0 {
		return nil
	}
	scheduled, err := browse.StartedBySchedule(ctx, dbOf(job), f.Name, job.RootID)
	if err != nil {
		return err
	}
	if scheduled {
		f.needs.scheduled.Store(int64(job.RootID))
		return nil
	}
	var optional []string
	for _, step := range steps {
		if step.Optional && step != s {
			optional = append(optional, step.Name)
		}
	}
	passed, err := browse.PassedNeeds(ctx, dbOf(job), f.Name, job.RootID, optional)
	if err != nil {
		return err
	}
	for _, step := range steps {
		awaited, _ := period.DecodeNeeds(passed[step.Name]) // invalid ones count as none
		for _, declared := range step.Job.Needs {
			need, _ := declared.Parse() // it was checked
			if !slices.ContainsFunc(awaited, func(other tree.Need) bool { return sameWork(need, other) }) {
				return engine.Fatal(fmt.Errorf("in the file of %s, the step %s needs %s, which this run has not waited for; "+
					"start a new run from the current file", f.Name, step.Name, need))
			}
		}
	}
	return nil
}

func sameWork(a, b tree.Need) bool {
	a.Timeout = b.Timeout
	return a == b
}

// stepsWithNeeds returns those among a step and all that it depends on, directly or not.
func (f *File) stepsWithNeeds(s *workconfig.Step) []*workconfig.Step {
	steps := []*workconfig.Step{s}
	seen := map[string]bool{}
	for i := 0; i < len(steps); i++ {
		for _, name := range steps[i].Job.After {
			if !seen[name] {
				seen[name] = true
				steps = append(steps, f.Step(name))
			}
		}
	}
	return slices.DeleteFunc(steps, func(s *workconfig.Step) bool { return len(s.Job.Needs) == 0 })
}
