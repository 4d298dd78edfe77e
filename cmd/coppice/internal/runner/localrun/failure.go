package localrun

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// InsertFailure inserts the job of on_failure. The tree's own option would insert it as soon as one step dies, while others
// still run, and also when a step is rescued or the tree replaced.
func (r *Run) InsertFailure(ctx context.Context, root tree.State, failed []string) (tree.ID, error) {
	dead, _, err := dlq.New(r.store).List(ctx, dlq.Filter{RootID: r.ID}, dlq.Page{Limit: 1})
	if err != nil {
		return 0, err
	}
	reason, cause := string(root), r.ID
	if root.Live() || root == tree.Completed { // workers give this reason for an optional step too
		reason = string(tree.FailureStalled)
	}
	if len(dead) > 0 && root != tree.Cancelled {
		cause = dead[0].ID
	}
	job := r.file.Tree(r.Values).OnFailure
	job.Args = pipelinefile.FailureInput(r.ID, failed, r.Values)
	job.Meta = map[string]string{reserved.FailedTree: r.ID.String(), reserved.FailureReason: reason, reserved.FailedJob: cause.String()}
	job.Meta[backlog.LocalRunCommand] = r.Repeat
	r.record.Failure = 0 // Open has abandoned it
	err = r.insertRecorded(ctx, job, &r.record.Failure, false)
	return r.record.Failure, err
}

// FinishFailure records that the job of on_failure has ended, whatever its outcome.
func (r *Run) FinishFailure(ctx context.Context) error {
	r.record.FailurePending = false
	r.record.Finished = r.badInput != nil // such a run has nothing to continue
	return r.commit(ctx)
}

// failureUnhandled reports whether the last invocation ended between the failure of its tree and the end of on_failure, or an
// operator has retried on_failure since.
func (r *Run) failureUnhandled(ctx context.Context) (bool, error) {
	if !r.record.FailurePending && r.record.Failure == 0 || r.OnFailure == nil || !r.continues {
		return false, nil
	}
	job, over, err := r.Poll(ctx, r.record.Tree)
	if err == nil && job.State != tree.Completed && r.record.Failure != 0 {
		job, err = r.store.Job(ctx, r.record.Failure) // it may have completed while the worker stopped
	}
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	return err == nil && over && job.State != tree.Completed && (r.record.FailurePending || job.State.Live()), err
}

// InputError means that the pipeline is valid, but the file with a step's rows is missing or cannot be used.
type InputError struct {
	step *workconfig.Step
	err  error
}

func (e *InputError) Error() string { return e.err.Error() }

func (e *InputError) Unwrap() error { return e.err }

// summary describes the error without quoting a row.
func (e *InputError) summary() error {
	if errors.Is(e.err, fs.ErrNotExist) {
		return fmt.Errorf("%s does not exist", e.step.Each.File)
	}
	return fmt.Errorf("%s cannot be used; for the reason, add --dry-run to the command", e.step.Each.File)
}

// Reporting returns a run whose only step is cancelled because of its input, so that on_failure runs. It has a name of its own,
// which leaves an unfinished run of the pipeline as it is.
func (r *Run) Reporting(e *InputError) *Run {
	pipeline := *r.Pipeline
	pipeline.Steps = []*workconfig.Step{e.step}
	report := &Run{
		Values: r.Values, FileName: r.FileName, Host: r.Host,
		Pipeline: &pipeline, Identity: r.Identity + " input", New: true, Env: r.Env, Repeat: r.Repeat, Note: r.Note, badInput: e,
	}
	report.translate()
	return report
}
