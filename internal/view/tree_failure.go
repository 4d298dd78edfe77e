package view

import (
	"context"
	"encoding/json"

	"github.com/coppicehq/coppice/internal/store/onfailure"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// FailureJob is the job that was inserted when a tree last failed.
type FailureJob struct {
	ID      tree.ID            `json:"id,omitempty"`    // absent if the database rejected it
	Error   string             `json:"error,omitempty"` // why the database rejected it
	Reason  tree.FailureReason `json:"reason"`          // dead, stalled or cancelled
	Undoes  bool               `json:"undoes"`          // it undoes the tree's work
	Retried bool               `json:"retried"`         // the tree was retried since
}

// linkFailure links a failed tree to its failure job, and that job to the tree.
func (t *TreeDetail) linkFailure(ctx context.Context, st *store.Store, job *store.JobRow) error {
	var meta map[string]string
	_ = json.Unmarshal(job.Meta, &meta) // there may be none
	t.Failure = tree.FailureOf(meta)
	r, err := onfailure.Of(ctx, pgdb.Of(st), t.Tree)
	if r != nil {
		t.FailureJob = &FailureJob{ID: r.Job, Error: r.Error, Reason: r.Reason, Undoes: r.Undoes, Retried: r.Retried}
	}
	return err
}
