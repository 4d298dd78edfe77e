package localrun

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/dlq"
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
	if root.Live() {
		reason = string(tree.FailureStalled)
	}
	if len(dead) > 0 && root != tree.Cancelled {
		cause = dead[0].ID
	}
	job := r.OnFailure.Job
	job.Key, job.Queue, job.Args = nil, &r.Queue, encode(map[string]any{"tree": r.ID, "failed": failed})
	job.Meta = map[string]string{"coppice.failed_tree": r.ID.String(), "coppice.failure_reason": reason, "coppice.failed_job": cause.String()}
	err = r.insertRecorded(ctx, &job, &r.record.Failure)
	return r.record.Failure, err
}

// FinishFailure records that the job of on_failure has ended, whatever its outcome.
func (r *Run) FinishFailure(ctx context.Context) error {
	r.record.FailurePending = false
	return r.commit(ctx)
}

// failureUnhandled reports whether the last invocation ended between the failure of its tree and the end of on_failure.
func (r *Run) failureUnhandled(ctx context.Context) (bool, error) {
	if !r.record.FailurePending || r.OnFailure == nil || r.New {
		return false, nil
	}
	job, over, err := r.Poll(ctx, r.record.Tree)
	if err == nil && job.State != tree.Completed && r.record.Failure != 0 {
		job, err = r.store.Job(ctx, r.record.Failure) // it may have completed while the worker stopped
	}
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	return err == nil && over && job.State != tree.Completed, err
}
