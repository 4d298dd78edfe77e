package view

import (
	"cmp"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Reruns is the plan of a bulk rerun, and the operation that it started.
type Reruns struct {
	Evaluation
	RerunFindings

	DryRun    bool  `json:"dry_run" doc:"Nothing was changed."`
	Jobs      int64 `json:"jobs" doc:"The jobs that match."`
	Matched   int64 `json:"matched" doc:"The trees to rerun."`
	Unchecked int64 `json:"unchecked" doc:"Those of them that are checked only just before their rerun. The other counts and the warnings do not cover them."`

	Repeated int64   `json:"repeated" doc:"The jobs that run again, not counting the children that they will add."`
	Reused   int64   `json:"reused" doc:"The jobs whose outcomes are copied."`
	OnceOnly int64   `json:"once_only" doc:"The jobs whose recorded once-only effects run again, or that an operator had completed."`
	Trees    []Rerun `json:"trees" doc:"The dry runs of the first few trees."`

	Skipped              int64 `json:"skipped,omitempty" doc:"The steps that would have run, but for the option skip."`
	CancelledJobs        int64 `json:"cancelled_jobs,omitempty" doc:"The old live jobs that the option replace cancels."`
	CancelledDeadLetters int64 `json:"cancelled_dead_letters,omitempty" doc:"The dead letters that it cancels."`

	Outdates int64 `json:"outdates,omitempty" doc:"The steps of other runs that needed this work. Omitted for credentials that are limited to queues."`

	Refused   int64                               `json:"refused" doc:"The trees that have a matching job, and are not rerun."`
	RefusedBy map[deadletter.RefusedBecause]int64 `json:"refused_by"`
	Refusals  []deadletter.Refusal                `json:"refusals" doc:"The first few of each reason."`
	Warnings  []string                            `json:"warnings" doc:"For people. Their wording may change."`

	Shortfall string `json:"shortfall,omitempty" doc:"The selected work that it leaves undone. If set, it has failed."`

	Bulk *Bulk `json:"bulk"` // null: a dry run, or there is nothing to rerun

	Selected   []tree.ID `json:"-"` // the trees of all matching jobs
	LeftUndone string    `json:"-"` // the part of Shortfall that is not a refusal
}

// SetBulk records the operation that was started.
func (r *Reruns) SetBulk(b bulk.Bulk) {
	r.Bulk = new(NewBulk(b))
	r.Shortfall = r.Bulk.Shortfall
}

// Add adds the plan of another node.
func (r *Reruns) Add(o Reruns) {
	r.Jobs, r.Unevaluated, r.Matched, r.Unchecked = r.Jobs+o.Jobs, r.Unevaluated+o.Unevaluated, r.Matched+o.Matched, r.Unchecked+o.Unchecked
	r.Repeated, r.Reused, r.OnceOnly, r.Refused = r.Repeated+o.Repeated, r.Reused+o.Reused, r.OnceOnly+o.OnceOnly, r.Refused+o.Refused
	r.Trees, r.Refusals = orEmpty(slices.Concat(r.Trees, o.Trees)), orEmpty(slices.Concat(r.Refusals, o.Refusals))
	r.Warnings, r.Selected = orEmpty(slices.Concat(r.Warnings, o.Warnings)), slices.Concat(r.Selected, o.Selected)
	r.All = slices.Concat(r.All, o.All)
	r.Untold = slices.Concat(r.Untold, o.Untold)
	r.LeftUndone = cmp.Or(r.LeftUndone, o.LeftUndone)
	r.Outdates += o.Outdates
	r.Skipped += o.Skipped
	r.CancelledJobs += o.CancelledJobs
	r.CancelledDeadLetters += o.CancelledDeadLetters
	r.RefusedBy = maps.Clone(r.RefusedBy)
	for because, n := range o.RefusedBy {
		r.RefusedBy[because] += n
	}
}
