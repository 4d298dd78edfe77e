package pipelinefile

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/tree"
)

// addInputs sets what a step's own job, or a row, needs of the results of the step's dependencies.
func (f *File) addInputs(ctx context.Context, s *workconfig.Step, job *runner.Job, values *workconfig.Values) (err error) {
	switch {
	case s.Outer != nil:
		values.Inputs, err = readRowInputs(ctx, job)
	case isRow(job) && s.NeedsInputs():
		values.Results, err = f.resultsOfRow(ctx, s, job)
		return err
	case isRow(job), len(s.Job.After) == 0, f.Local != nil && s.Each == nil && !s.NeedsInputs():
		return nil
	default:
		if values.Inputs = runner.KnownFrom(ctx).Inputs; values.Inputs == nil {
			values.Inputs, err = f.readInputs(ctx, s, job, job.ID)
		}
	}
	if err != nil {
		return err
	}
	values.Results = s.Results(values.Inputs)
	for _, note := range values.Results.Omitted {
		fmt.Fprintln(job.LogWriter(), "coppice:", note)
	}
	return nil
}

// resultsOfRow returns the variables of a row. A dead optional step counts as skipped until a retry completes it, so each row asks
// whether the cache is still right about the skipped steps.
func (f *File) resultsOfRow(ctx context.Context, s *workconfig.Step, row *runner.Job) (*workconfig.Results, error) {
	read := func() (map[string]json.RawMessage, error) { return f.readInputs(ctx, s, row, row.ParentID) }
	results, err := f.rowResults.get(s, row.ParentID, read)
	if err != nil || len(results.Skipped) == 0 {
		return results, err
	}
	found, err := attempt.Inputs(ctx, dbOf(row), pgdb.Column(results.Skipped, func(name string) attempt.InputsQuery {
		return attempt.InputsQuery{Job: row.ID, Parent: row.RootID, Key: name}
	})...)
	hasCompleted := func(in attempt.Input) bool { return in.Outcome == string(tree.Completed) }
	if err != nil || !slices.ContainsFunc(slices.Concat(found...), hasCompleted) {
		return results, err
	}
	f.rowResults.forget(stepJob{s, row.ParentID})
	return f.rowResults.get(s, row.ParentID, read)
}

// withInputs passes the inputs that [File.addInputs] has read on to the program's runner, which would otherwise read them again.
func withInputs(ctx context.Context, inputs map[string]json.RawMessage) context.Context {
	known := runner.KnownFrom(ctx)
	if known.Inputs != nil || len(inputs) == 0 {
		return ctx
	}
	for _, value := range inputs {
		if value == nil { // the dependency did not complete
			return ctx
		}
	}
	known.Inputs = inputs
	return runner.WithKnown(ctx, known)
}

// maxCachedSteps is the size of a [resultCache]. The rows of several steps and runs may take turns on a worker.
const maxCachedSteps = 64

// resultCache holds the variables that the rows of a step's job share. One of the results may list all the rows, so reading or
// converting it for each of them would take quadratic time.
type resultCache struct {
	mu    sync.Mutex
	steps map[stepJob]*cachedResults
}

type stepJob struct {
	step *workconfig.Step
	job  tree.ID
}

type cachedResults struct {
	mu      sync.Mutex // held while they are read
	results *workconfig.Results
}

func (c *resultCache) get(s *workconfig.Step, job tree.ID, read func() (map[string]json.RawMessage, error)) (*workconfig.Results, error) {
	entry := c.entry(stepJob{s, job})
	entry.mu.Lock()
	defer entry.mu.Unlock()
	if entry.results == nil {
		inputs, err := read()
		if err != nil {
			return nil, err
		}
		entry.results = s.Results(inputs)
	}
	return entry.results, nil
}

func (c *resultCache) forget(key stepJob) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.steps, key)
}

func (c *resultCache) entry(key stepJob) *cachedResults {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.steps[key] == nil {
		if c.steps == nil || len(c.steps) == maxCachedSteps {
			c.steps = map[stepJob]*cachedResults{}
		}
		c.steps[key] = &cachedResults{}
	}
	return c.steps[key]
}

// readInputs reads the results for the job of a step. It refuses those that no step of the pipeline has produced.
func (f *File) readInputs(ctx context.Context, s *workconfig.Step, job *runner.Job, step tree.ID) (map[string]json.RawMessage, error) {
	found, err := attempt.Inputs(ctx, dbOf(job), attempt.InputsQuery{Job: step})
	if err != nil {
		return nil, err
	}
	if s.Each != nil && s.Each.Step != "" && job.ID == step && job.Round == 0 {
		isSource := func(in attempt.Input) bool {
			return in.Key == s.Each.Step && (in.Kind != tree.SignalKind || f.Step(in.Key).Job.WaitFor != nil)
		}
		if !slices.ContainsFunc(found[0], isSource) {
			return nil, f.changed(s, "now takes its rows from "+s.Each.Step+", on which it did not depend")
		}
	}
	isForeign := func(in attempt.Input) bool {
		return in.Outcome == string(tree.Completed) && in.Kind != tree.SignalKind && in.Kind != f.Name+":"+in.Key
	}
	if f.Local == nil && slices.ContainsFunc(found[0], isForeign) {
		return nil, f.outsideRun()
	}
	return decodeInputs(job, found[0])
}

func decodeInputs(job *runner.Job, inputs []attempt.Input) (results map[string]json.RawMessage, err error) {
	results = map[string]json.RawMessage{}
	for _, in := range inputs {
		switch {
		case in.Outcome != string(tree.Completed):
			results[in.Key] = nil // a script tells a skipped dependency from one that this run does not have
		case in.Value == nil:
			results[in.Key] = json.RawMessage("null")
		default:
			if results[in.Key], err = dbOf(job).Cipher().Decrypt(payload.Result(in.Kind), in.Value); err != nil {
				return nil, err
			}
		}
	}
	return results, nil
}
