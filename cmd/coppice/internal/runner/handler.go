// Package runner is what the handlers of "coppice work" share. They pass a job to something outside the process, a
// program or a webhook, and turn its response into an outcome.
package runner

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/tree"
)

// Args is the args of a job of any kind.
type Args struct{ json.RawMessage }

// Kind implements tree.Args. [Register] replaces it.
func (Args) Kind() string { return "external" }

// Job is a job of any kind.
type Job = engine.Job[Args]

// Handler runs a job. kids is nil unless the job runs as a finalizer. A nil result is no result, and errors are those of
// an engine handler.
type Handler func(ctx context.Context, job *Job, kids *engine.Children) (json.RawMessage, error)

// Register makes h both the Work and the Finalize handler of a kind, so that a job with children always has one.
func Register(reg *engine.Registry, kind string, h Handler, options ...engine.HandlerOption) error {
	options = append([]engine.HandlerOption{engine.HandlerKind(kind)}, options...)
	h = notDoneUntilPassed(h)
	work := func(ctx context.Context, job *Job) (json.RawMessage, error) { return h(ctx, job, nil) }
	if err := engine.Work(reg, work, options...); err != nil {
		return err
	}
	return engine.Finalize(reg, h, options...)
}

// Facts describes a job to whatever runs it.
func Facts(ctx context.Context, job *Job, kids *engine.Children) (facts view.JobFacts, err error) {
	facts = view.JobFacts{
		ID: job.ID, RootID: job.RootID, ParentID: job.ParentID, Kind: job.Kind, Queue: job.Queue, Args: job.Args.RawMessage,
		Priority: job.Priority, Attempt: job.Attempt, MaxAttempts: job.MaxAttempts, Round: job.Round, Finalizer: kids != nil,
		Tags: append([]string{}, job.Tags...), Meta: job.Meta(), FencingToken: job.FencingToken(), CreatedAt: job.CreatedAt.UTC(),
	}
	if facts.Meta == nil {
		facts.Meta = map[string]string{}
	}
	delete(facts.Meta, reserved.OnFailure) // it has the args of another job
	delete(facts.Meta, reserved.OnFailureChecked)
	facts.Failure = tree.FailureOf(facts.Meta)
	facts.Tick = new(view.TickReader).Read(facts.Meta)
	if kids != nil {
		facts.Children = &view.ChildCounts{
			Total: kids.Total(), Completed: kids.Completed, Dead: kids.Dead, Cancelled: kids.Cancelled, Removed: kids.Removed,
		}
	}
	if _, err := job.Checkpoint(&facts.Checkpoint); err != nil {
		return facts, err
	}
	if facts.Key = KnownFrom(ctx).Key; facts.Key == "" && job.ParentID != 0 {
		facts.Key, err = browse.ChildKey(ctx, pgdb.Of(job.Client().Store()), job.ParentID, job.ID, job.CreatedAt)
	}
	return facts, err
}

// Warn writes a warning to a job's log, and adds it to the job's tree as plaintext. The job has done its work, so it never fails for this.
func Warn(ctx context.Context, job *Job, text string) {
	fmt.Fprintln(job.LogWriter(), "warning:", text)
	if err := attempt.Warn(ctx, pgdb.Of(job.Client().Store()), job.ID, text); err != nil {
		job.Logger().WarnContext(ctx, "coppice: "+text, "error", err)
	}
}

// Results yields the results of a finalizer's children, as [engine.Results] does. The attempt must fail on any error.
func Results(ctx context.Context, kids *engine.Children) iter.Seq2[view.ChildResult, error] {
	return func(yield func(view.ChildResult, error) bool) {
		for r, err := range engine.Results[json.RawMessage](ctx, kids) {
			if !yield(view.ChildResult{ID: r.ID, Key: r.Key, Kind: r.Kind, Result: r.Value}, err) {
				return
			}
		}
	}
}

// DeadChildren yields the dead children of a finalizer. The attempt must fail on any error.
func DeadChildren(ctx context.Context, kids *engine.Children) iter.Seq2[view.DeadChild, error] {
	return func(yield func(view.DeadChild, error) bool) {
		if kids.Dead == 0 {
			return
		}
		for d, err := range kids.DeadJobs(ctx) {
			if !yield(view.DeadChild{ID: d.ID, Key: d.Key, Kind: d.Kind, Reason: d.Reason, Error: d.Error}, err) {
				return
			}
		}
	}
}

// Inputs returns the results of a job's dependencies by key, as [engine.JobInfo.Inputs] does, but nil if it has no dependencies.
func Inputs(ctx context.Context, job *Job) (inputs map[string]json.RawMessage, err error) {
	if inputs = KnownFrom(ctx).Inputs; inputs == nil && job.Meta()[reserved.After] != "" {
		inputs, err = job.Inputs(ctx)
	}
	return inputs, err
}
