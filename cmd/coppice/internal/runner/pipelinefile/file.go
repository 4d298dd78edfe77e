// Package pipelinefile translates a pipeline file into a tree and the handlers of its jobs. Local runs, workers, inserts and
// schedules all use this translation.
//
// The tree holds the shape of a run and its params, and the file holds the commands. Handlers read what they need of a run from the
// database, so any worker that has the file can run any job. See docs/internals/programs.md.
package pipelinefile

import (
	"cmp"
	"context"
	"encoding/json"
	"sync"

	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// File is a pipeline, and what its handlers need of the process. [File.Tree] needs only Pipeline and Local.
type File struct {
	*workconfig.Pipeline
	Env        []string // NAME=VALUE for every program; it overrides the file
	FatalCodes []int    // of the commands that name none
	// ReadFile returns the rows of a step that takes them from a file.
	ReadFile func(context.Context, *workconfig.Each) ([]tabular.Row, error)
	Local    *Local // nil: the runs are shared among workers

	warnedOfQueue sync.Once
	needs         needsCache
	rowResults    resultCache
	signals       sync.Map // the results of signalsBefore, by *workconfig.Step
}

// Local confines a [File] to the one run of "coppice run".
type Local struct {
	Queue  string                              // of all its jobs, whatever the file says
	Params map[string]string                   // resolved
	Rows   map[*workconfig.Step][]tabular.Row  // that have been read before the run
	Wrap   func(runner.Handler) runner.Handler // applies to every handler; may be nil
	Note   func(format string, args ...any)    // tells the user, who does not see the worker's warnings

	// Reuse marks the rows of a step with inner steps, or those steps, that an earlier tree has completed. It may be nil.
	Reuse func(ctx context.Context, s *workconfig.Step, rows []*treedoc.Job) error
}

// RootKind returns the kind of a run's root.
func (f *File) RootKind() string {
	if f.Name == "" {
		return tree.GroupKind
	}
	return params.RootKindPrefix + f.Name
}

// Tree returns a run with resolved params. For a schedule they are nil, because it resolves them at each tick.
func (f *File) Tree(values map[string]string) *treedoc.Job {
	root := &treedoc.Job{Kind: f.RootKind(), Queue: f.queue(nil), OnMissing: tree.MissingCancel}
	if len(values) > 0 {
		root.Args = encode(values)
	}
	if f.Deadline > 0 {
		root.Deadline = treedoc.Duration(f.Deadline.String())
	}
	for _, s := range f.Steps {
		root.Children = append(root.Children, f.job(s))
	}
	if f.OnFailure != nil {
		root.OnFailure = f.job(f.OnFailure)
		root.OnFailure.Key = nil
	}
	return root
}

func (f *File) job(s *workconfig.Step) *treedoc.Job {
	job := s.Job
	job.Queue = f.queue(job.Queue)
	if f.Local != nil { // a local run has no period
		job.Needs = nil
	}
	if s.Each != nil && !s.Optional { // see checkRows
		job.OnMissing = tree.MissingCancel
	}
	if s.Each == nil && s.MaxRunning > 0 && job.Limit == nil {
		job.Limit = new(f.limitKey(s))
	}
	return &job
}

// queue returns the queue of a job, given the one that the file names for it, if any.
func (f *File) queue(named *string) *string {
	if f.Local != nil {
		return new(f.Local.Queue)
	}
	return cmp.Or(named, new(f.Name))
}

// allSteps returns the steps, the inner steps and on_failure.
func (f *File) allSteps() []*workconfig.Step {
	if f.OnFailure == nil {
		return f.WithInner()
	}
	return append(f.WithInner(), f.OnFailure)
}

// encode returns the JSON of a value that always has one.
func encode(v any) json.RawMessage {
	text, _ := json.Marshal(v)
	return text
}
