package view

import (
	"context"
	"encoding/json"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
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

// EndState is something that a rerun or a failure job has done to a tree.
type EndState struct {
	// State is undoing, superseded, given_up, related_run_live, failure_job_retried, undo_failed, undone or failure_job_live.
	State string  `json:"state"`
	Tree  tree.ID `json:"tree"`          // the run that has failed, is in progress, or supersedes this tree
	Job   tree.ID `json:"job,omitempty"` // the failure job of that run
	Text  string  `json:"text"`          // for people; the wording may change
}

// linkFailure links a failed tree to its failure job, and that job to the tree. It also reads the tree's end states.
func (t *TreeDetail) linkFailure(ctx context.Context, st *store.Store, job *store.JobRow) error {
	var meta map[string]string
	_ = json.Unmarshal(job.Meta, &meta) // there may be none
	t.Failure = tree.FailureOf(meta)
	db := pgdb.Of(st)
	states, err := endstate.OfTree(ctx, db, db.Autocommit(), t.Tree)
	if err != nil {
		return err
	}
	for _, state := range endstate.States() {
		if f := states.Find(state); f != nil {
			t.EndStates = append(t.EndStates, EndState{State: string(state), Tree: f.Tree, Job: f.Job, Text: f.String()})
		}
	}
	r, err := onfailure.Of(ctx, db, t.Tree)
	if r != nil {
		t.FailureJob = &FailureJob{ID: r.Job, Error: r.Error, Reason: r.Reason, Undoes: r.Undoes, Retried: r.Retried}
	}
	return err
}
