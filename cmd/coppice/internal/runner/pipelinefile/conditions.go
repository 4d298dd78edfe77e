package pipelinefile

import (
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
)

const evaluationTimeout = 5 * time.Second

// Hooks returns the hooks that the client of the file's handlers must have.
func (f *File) Hooks() engine.Hooks {
	hooks := engine.Hooks{BeforeInsert: f.BeforeInsert}
	if f.HasConditions() {
		hooks.OnOutcome = f.evaluateConditions
	}
	return hooks
}

// evaluateConditions follows the end of a step, whose dependents may now wait for a result that the database cannot read.
func (f *File) evaluateConditions(o engine.Outcome) {
	db := pgdb.Of(o.Job.Client().Store())
	s := f.stepOf(o.Job.Kind)
	if !db.Cipher().Encrypts() || s == nil || s.Outer == nil && o.Job.ParentID != o.Job.RootID {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), evaluationTimeout)
	defer cancel()
	_ = control.EvaluateConditions(ctx, db) // the reaper's next pass repeats it, and reports an error
}

// mayRunWithout reports whether conditions can skip an earlier step, and yet let s run.
func mayRunWithout(s, earlier *workconfig.Step) bool {
	isOther := func(condition string) bool { return !slices.Contains(earlier.Conditions, condition) }
	return earlier.Conditions != nil && (s.Conditions == nil || slices.ContainsFunc(s.Conditions, isOther))
}
