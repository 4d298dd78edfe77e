package pipelinefile

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/tree"
)

// checkSignals refuses to start a step unless its run has received the signals that the file puts before it. Otherwise, whoever can
// insert a tree could leave out an approval. A run of the pipeline's schedule is exempt: it has the shape of an earlier file.
func (f *File) checkSignals(ctx context.Context, s *workconfig.Step, job *runner.Job) error {
	if f.Local != nil || isRow(job) || job.Round > 0 { // rows and finalizers follow a job that has passed
		return nil
	}
	names := f.signalsBefore(s)
	if len(names) == 0 {
		return nil
	}
	found, err := attempt.Inputs(ctx, dbOf(job), pgdb.Column(names, func(name string) attempt.InputsQuery {
		return attempt.InputsQuery{Job: job.ID, Parent: job.RootID, Key: name}
	})...)
	if err != nil {
		return err
	}
	for i, in := range found {
		if len(in) > 0 && in[0].Kind == tree.SignalKind &&
			(in[0].Outcome == string(tree.Completed) || (in[0].Outcome == "skipped" && mayRunWithout(s, f.Step(names[i])))) {
			continue
		}
		if scheduled, err := browse.StartedBySchedule(ctx, dbOf(job), f.Name, job.RootID); scheduled || err != nil {
			return err
		}
		return engine.Fatal(fmt.Errorf("the file of %s runs %s only after the signal of the step %s, which this run has not received; "+
			"start a new run from the current file", f.Name, s.Name, names[i]))
	}
	return nil
}

// signalsBefore returns the signal steps on which a step depends, directly or not, except those that a timeout skips.
func (f *File) signalsBefore(s *workconfig.Step) (names []string) {
	if known, ok := f.signals.Load(s); ok {
		return known.([]string)
	}
	for _, name := range s.Job.After {
		before := f.Step(name)
		names = append(names, f.signalsBefore(before)...)
		if wait := before.Job.WaitFor; wait != nil && !wait.SkipOnTimeout {
			names = append(names, name)
		}
	}
	names = pgdb.SortedUnique(names)
	f.signals.Store(s, names)
	return names
}
