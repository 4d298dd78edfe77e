package view

import (
	"context"
	"encoding/json"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// JobOutcome is how a job ended, or that it has not.
type JobOutcome struct {
	ID        tree.ID         `json:"id"`
	Outcome   string          `json:"outcome"`              // completed, skipped, dead, cancelled, stalled or pending
	Result    json.RawMessage `json:"result,omitempty"`     // of a completed job that has one
	Reason    tree.Reason     `json:"reason,omitempty"`     // of a dead letter
	Error     string          `json:"error,omitempty"`      // why it died, was cancelled or was skipped
	StalledBy tree.ID         `json:"stalled_by,omitempty"` // a dead letter that blocks it, at any depth

	Incomplete bool `json:"incomplete,omitempty"` // it is the root of a tree that has completed without some of its jobs
}

// OutcomePending is the outcome of a live job that is not stalled.
const OutcomePending = "pending"

// MarkIncomplete sets the field Incomplete of the outcome of job j.
func (o *JobOutcome) MarkIncomplete(ctx context.Context, st *store.Store, j *store.JobRow) (err error) {
	if j.State == tree.Completed && j.Round > 0 {
		o.Incomplete, err = control.IsTreeIncomplete(ctx, pgdb.Of(st), j.ID)
	}
	return err
}

// NewJobOutcome returns the outcome of a job. stalledBy is its entry in store.StalledJobs, or 0.
func NewJobOutcome(j *store.JobRow, stalledBy tree.ID) JobOutcome {
	switch {
	case j.State == tree.Completed && j.Skipped:
		return JobOutcome{ID: j.ID, Outcome: "skipped", Error: j.Error}
	case j.State == tree.Completed:
		return JobOutcome{ID: j.ID, Outcome: "completed", Result: j.Result}
	case j.State == tree.Dead:
		return JobOutcome{ID: j.ID, Outcome: "dead", Reason: j.Reason, Error: j.Error}
	case j.State == tree.Cancelled:
		return JobOutcome{ID: j.ID, Outcome: "cancelled", Error: j.Error}
	case stalledBy != 0:
		return JobOutcome{ID: j.ID, Outcome: "stalled", StalledBy: stalledBy}
	}
	return JobOutcome{ID: j.ID, Outcome: OutcomePending}
}

// StallsForWait is [store.Store.StalledJobs] for a caller that waits for an outcome. A tree that is returning in parts has none yet.
func StallsForWait(ctx context.Context, st *store.Store, root tree.ID) (map[tree.ID]tree.ID, error) {
	if returning, err := control.IsReturning(ctx, pgdb.Of(st), root); err != nil || returning {
		return nil, err
	}
	return st.StalledJobs(ctx, root)
}
