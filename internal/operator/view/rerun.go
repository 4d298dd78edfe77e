package view

import (
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/tree"
)

// Rerun is the result of running a tree again.
type Rerun struct {
	RunLabel
	RerunFindings

	Tree     tree.ID    `json:"tree,omitempty" doc:"The new tree; absent in a dry run."`
	Source   tree.ID    `json:"source" doc:"The old tree."`
	From     tree.ID    `json:"from,omitempty" doc:"The job of the old tree that the rerun starts from; absent for the whole tree."`
	DryRun   bool       `json:"dry_run" doc:"Nothing was changed."`
	Repeated int        `json:"repeated" doc:"The jobs that run again, not counting the children that they will add."`
	Reused   int        `json:"reused" doc:"The jobs whose outcomes are copied."`
	OnceOnly int        `json:"once_only" doc:"The jobs whose recorded once-only effects run again, or that an operator had completed."`
	Jobs     []RerunJob `json:"jobs" doc:"The first 100 of the repeated jobs."`
	Warnings []string   `json:"warnings" doc:"For people. Their wording may change."`

	Skipped              []RerunJob `json:"skipped,omitempty" doc:"The steps that would have run, but for the option skip."`
	CancelledJobs        int        `json:"cancelled_jobs,omitempty" doc:"The old live jobs that the option replace cancels."`
	CancelledDeadLetters int        `json:"cancelled_dead_letters,omitempty" doc:"The dead letters that it cancels."`

	Schedule string `json:"schedule,omitempty" doc:"The schedule whose period the tree runs."`
	Period   string `json:"period,omitempty" doc:"The value of its date or time param, or else the tick in its zone."`
	Outdates int64  `json:"outdates,omitempty" doc:"The steps of other runs that needed this work. Omitted for credentials that are limited to queues."`
}

// RerunFindings are the findings of a rerun of any sort.
type RerunFindings struct {
	All    []tree.Finding `json:"findings,omitempty" doc:"What it does to earlier work that the caller may not expect. Warnings may repeat some."`
	Untold []tree.Finding `json:"unstated_findings,omitempty" doc:"Those that no warning repeats."`
}

// RerunJob is a job that runs again.
type RerunJob struct {
	ID   tree.ID `json:"id" doc:"Its id in the old tree."`
	Kind string  `json:"kind"`
	Key  string  `json:"key,omitempty"`
}

// NewRerun converts the result of a rerun.
func NewRerun(r rerun.Result) Rerun {
	return Rerun{
		Tree: r.Tree, Source: r.Source, From: r.From, DryRun: r.Tree == 0, Repeated: r.Repeated, Reused: r.Reused, OnceOnly: r.OnceOnly,
		Jobs: List(r.Jobs, func(j rerun.Job) RerunJob { return RerunJob(j) }), Warnings: append([]string{}, r.Warnings...),
		Skipped:       List(r.Skipped, func(j rerun.Job) RerunJob { return RerunJob(j) }),
		CancelledJobs: r.CancelledJobs, CancelledDeadLetters: r.CancelledDeadLetters, Schedule: r.Schedule, Period: r.Period, Outdates: r.Outdates,
		RerunFindings: RerunFindings(r.Findings),
	}
}
