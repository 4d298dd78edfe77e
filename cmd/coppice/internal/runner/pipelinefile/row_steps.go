package pipelinefile

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// A row with several steps is a small pipeline. The outer step's one fan-out adds all rows with their steps, so that once-only work can be
// compared with all rows from the start:
//
//	sales:courses "courses"            lists the rows, and then runs its finalizer
//	├─ sales:courses "1"               a row, which runs no program and only collects its result
//	│  ├─ sales:courses/export "export"
//	│  └─ sales:courses/notify "notify" (after export)
//	└─ sales:courses "2" ...
//
// Each of these jobs below the outer step has the row as its args.

// checkRowCount refuses more rows than one fan-out can add with their steps.
func checkRowCount(s *workconfig.Step, rows []tabular.Row) error {
	if limit := tree.MaxNodes / (1 + len(s.Steps)); s.Steps != nil && len(rows) > limit {
		return fmt.Errorf("there are %s rows, and a step with %s can have at most %s; put several items in each row",
			human.Count(len(rows)), human.Plural(len(s.Steps), "inner step"), human.Count(limit))
	}
	return nil
}

// addInnerSteps gives the job of a row its steps. parent is the job of the outer step s.
func (f *File) addInnerSteps(row *treedoc.Job, s *workconfig.Step, parent *runner.Job) {
	shift := parent.Priority - s.Job.Priority // an operator may have changed it
	shifted := func(priority int) int { return min(max(priority+shift, tree.MinPriority), tree.MaxPriority) }
	row.Queue, row.Priority, row.MaxAttempts, row.OnMissing = &parent.Queue, shifted(s.RowPriority), &parent.MaxAttempts, tree.MissingCancel
	if s.Optional || s.Job.Tolerate > 0 || s.Job.TolerateRatio > 0 {
		row.OnDead = reserved.FailLast
	}
	var last []string
	for _, inner := range s.Steps {
		if f.IsLast(inner) {
			last = append(last, inner.Name)
		}
		job := inner.Job
		job.Args, job.Priority, job.Limit = row.Args, shifted(job.Priority), f.innerLimit(inner)
		if f.Local != nil || job.Queue == nil || (s.Job.Queue != nil && *job.Queue == *s.Job.Queue) {
			job.Queue = &parent.Queue
		}
		if s.Optional { // as for any job of such a step, a dead child must not stall it
			job.OnDead = tree.Fail
		}
		row.Children = append(row.Children, &job)
	}
	row.Meta = map[string]string{reserved.Last: string(encode(last))}
}

// innerLimit returns the key of an inner step's limit, or nil.
func (f *File) innerLimit(inner *workconfig.Step) *string {
	if inner.Outer.MaxRunning > 0 {
		return new(f.limitKey(inner.Outer))
	}
	return inner.Job.Limit
}

// limitsOf returns the step whose limits apply to the jobs of an inner step, and to their children.
func limitsOf(inner *workconfig.Step) *workconfig.Step {
	s := *inner.Outer
	s.Job.Limit = inner.Job.Limit
	return &s
}

// readRowInputs reads the results of the steps of its row that a job depends on. It asks for them by name, because the results of the outer
// step's dependencies would come with them, and one of those lists all rows.
func readRowInputs(ctx context.Context, job *runner.Job) (map[string]json.RawMessage, error) {
	var after []string
	if _ = json.Unmarshal([]byte(job.Meta()[reserved.After]), &after); len(after) == 0 { // a first step has none
		return nil, nil
	}
	found, err := attempt.Inputs(ctx, dbOf(job), pgdb.Column(after, func(name string) attempt.InputsQuery {
		return attempt.InputsQuery{Job: job.ID, Parent: job.ParentID, Key: name}
	})...)
	if err != nil {
		return nil, err
	}
	return decodeInputs(job, slices.Concat(found...))
}

// withRowInputs passes an inner step's key and inputs on to the program's runner, which leaves out the dependencies that did not complete.
func withRowInputs(ctx context.Context, s *workconfig.Step, inputs map[string]json.RawMessage) context.Context {
	completed := maps.Clone(inputs)
	maps.DeleteFunc(completed, func(_ string, value json.RawMessage) bool { return value == nil })
	return runner.WithKnown(ctx, runner.Known{Key: s.Name, Inputs: completed})
}

// collectRow returns the result of a row whose steps have ended: that of its last step, or an object of them if several are last. The job
// says which those are, since the file may have other steps by now.
func collectRow(ctx context.Context, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
	var last []string
	if err := json.Unmarshal([]byte(job.Meta()[reserved.Last]), &last); err != nil {
		return nil, engine.Fatal(fmt.Errorf("read the row's last steps: %w", err))
	}
	results := map[string]json.RawMessage{}
	for _, name := range last {
		results[name] = nil
	}
	for step, err := range runner.Results(ctx, kids) {
		if err != nil {
			return nil, err
		}
		if _, isLast := results[step.Key]; isLast {
			results[step.Key] = step.Result
		}
	}
	if len(last) == 1 {
		return results[last[0]], nil
	}
	return encode(results), nil
}

// stepOf returns the step, inner or not, whose jobs have a kind, or nil.
func (f *File) stepOf(kind string) *workconfig.Step { return cmp.Or(f.InnerOf(kind), f.StepOf(kind)) }
