package view

import (
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Edit is the result of editing dead letters or live jobs, or its preview in a dry run.
type Edit struct {
	Evaluation

	DryRun  bool               `json:"dry_run"`
	ID      tree.ID            `json:"id"`     // zero unless exactly one dead letter was named
	Edited  bool               `json:"edited"` // at least one was written
	Matched int                `json:"matched"`
	Changed int                `json:"changed"` // those whose values the edit changes
	Written int                `json:"written"`
	Diffs   []dlqtype.EditDiff `json:"diffs"` // of the first few

	Running   int `json:"running,omitempty"`    // matching live jobs that are left out because a worker has claimed them
	DedupKeys int `json:"dedup_keys,omitempty"` // live jobs that get other args and keep a dedup key

	Retried  int       `json:"retried"` // jobs restored
	Refusals []Refusal `json:"refusals"`
	Retry    *Retry    `json:"retry,omitempty"` // the result of the retry, or its plan in a dry run

	FailureJobsLeft *tree.FailurePreview `json:"failure_jobs_left,omitempty"` // those that a move leaves in other queues
}

// NewEdit returns the result of an edit. plan is that of its retry, from an earlier dry run, or nil.
func NewEdit(spec deadletter.EditSpec, got *deadletter.Edited, plan *deadletter.RestorePlan) Edit {
	out := Edit{
		DryRun: spec.DryRun, Edited: got.Written > 0, Matched: got.Matched, Changed: got.Changed, Written: got.Written,
		Diffs: orEmpty(got.Diffs), Refusals: []Refusal{}, FailureJobsLeft: got.FailureJobsLeft,
	}
	if len(spec.Edits) == 1 {
		for out.ID = range spec.Edits {
			break
		}
	}
	switch {
	case got.Plan != nil:
		out.Retry = new(NewRetry(got.Plan, nil, true))
	case got.Retried == nil:
		return out
	default:
		if plan == nil {
			plan = &deadletter.RestorePlan{}
		}
		out.Retry, out.Retried = new(NewRetry(plan, nil, false)), got.Retried.Jobs
		out.Retry.SetResult(got.Retried)
	}
	out.Refusals = append(out.Refusals, out.Retry.Refusals...)
	return out
}

// NewJobEdit returns the result of an edit of live jobs.
func NewJobEdit(spec deadletter.LiveEditSpec, got deadletter.LiveEdited) Edit {
	out := NewEdit(deadletter.EditSpec{Edits: spec.Edits, DryRun: spec.DryRun},
		&deadletter.Edited{Matched: got.Matched, Changed: got.Changed, Written: got.Written, Diffs: got.Diffs}, nil)
	out.Running, out.DedupKeys = got.Running, got.DedupKeys
	return out
}
