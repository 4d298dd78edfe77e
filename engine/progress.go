package engine

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// SetProgress records the job's progress, from 0 to 1, and a checkpoint of at most [tree.MaxCheckpointBytes] of JSON.
// The checkpoint can be read from the job's row, and the next attempt or round gets it from [JobInfo.Checkpoint]. A
// checkpoint that is nil or encodes as null leaves the existing one unchanged. Both values stay with the job when it
// moves to another table. Each call is one database write, committed before it returns.
//
// A finalizer restarts its round if it is reopened or one of its children is restored from the dead-letter queue. Its
// checkpoint is then reset to the value at its last fan-out, or to none.
//
// Errors: invalid values; [ErrClaimLost] if this worker no longer owns the job, in which case nothing is written and
// the handler's context ends; a database error. While the database is unreachable or does not respond, the call is
// retried until ctx ends. A [WorkBatch] handler gets ErrClaimLost only if no other job needs its call.
func (j *JobInfo) SetProgress(ctx context.Context, fraction float64, checkpoint any) error {
	if j == nil {
		j = &JobInfo{} // fails below, like any job without a worker
	}
	if !(fraction >= 0 && fraction <= 1) { // written so that NaN fails
		return fmt.Errorf("coppice: progress %v is outside 0 to 1", fraction)
	}
	raw, err := j.encodeCheckpoint(checkpoint)
	if err != nil {
		return err
	}
	if raw != nil && j.isPaged() {
		return errPagedCheckpoint
	}
	// Round to the stored precision: PostgreSQL rejects a number sent as text if it is too small for a real.
	err = j.runner.retryFenced(ctx, j.fence, func(ctx context.Context) (held bool, err error) {
		return j.runner.store.SaveProgress(ctx, j.runner.ID(), j.fence, float64(float32(fraction)), raw)
	})
	return unlessBatchContinues(ctx, err)
}

// encodeCheckpoint returns a checkpoint as it is stored, or nil to keep the existing one.
func (j *JobInfo) encodeCheckpoint(checkpoint any) ([]byte, error) {
	if err := j.undecrypted.err(); err != nil { // the checkpoint could be based on incomplete input
		return nil, err
	}
	if checkpoint == nil {
		return nil, nil
	}
	raw, err := validate.Encode(checkpoint)
	if err != nil {
		return nil, fmt.Errorf("coppice: the checkpoint does not encode as JSON: %w", j.cipher().Redact(err))
	}
	if err = validate.JSON(raw, tree.MaxCheckpointBytes); err == nil {
		err = validate.Strings(checkpoint, raw)
	}
	if err != nil {
		return nil, fmt.Errorf("coppice: the checkpoint cannot be stored: %w", err)
	}
	if string(raw) == "null" { // treat a nil pointer or map as nil, or it would erase the checkpoint
		raw = nil
	}
	if raw, err = j.cipher().Encrypt(payload.Checkpoint(j.Kind), raw); err != nil {
		return nil, fmt.Errorf("coppice: %w", err)
	}
	return raw, nil
}

// fanOutProgress returns the progress that came with the attempt's fan-out, or nil.
func (a *jobAttempt) fanOutProgress(c *controlError) (progress *enqueue.Progress, err error) {
	if c.position != nil {
		progress = new(enqueue.Progress)
		progress.Checkpoint, err = a.info.encodeCheckpoint(c.position)
	} else if p := find[bridge.ProgressError](a.err); p != nil {
		progress = &enqueue.Progress{Fraction: p.Fraction}
		progress.Checkpoint, err = a.info.encodeCheckpoint(p.Checkpoint)
	}
	return progress, err
}

// Checkpoint decodes the last checkpoint that an earlier attempt recorded with [JobInfo.SetProgress], and reports
// whether there was one. It does not see checkpoints recorded by the current attempt.
func (j *JobInfo) Checkpoint(into any) (bool, error) {
	if j == nil || len(j.checkpoint) == 0 || j.isPaged() {
		return false, nil
	}
	if err := j.decodePayload(payload.Checkpoint(j.Kind), j.checkpoint, into); err != nil {
		return false, fmt.Errorf("coppice: decode the checkpoint of job %d: %w", j.ID, err)
	}
	return true, nil
}
