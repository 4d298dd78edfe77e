package store

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/tree"
)

// ErrRerunRefused means that a tree cannot be repeated correctly. The error that wraps it says why.
var ErrRerunRefused = rerun.ErrRefused

// RerunOptions select what [Store.RerunTree] or a bulk rerun repeats. The zero value repeats the whole tree.
type RerunOptions struct {
	// From is the job to repeat, with its descendants, its dependents and its ancestors' finalizers.
	From tree.ID
	// FromKey names that job by its key. The one nearest to the root counts. If From is set too, they must not match different jobs.
	FromKey string
	// FansOut says by kind whether jobs fanned out (true) or were inserted as parents (false). It applies only where that is not
	// recorded, which a refusal reports: for parents without children, and some that 0.2.0 or earlier stored.
	FansOut map[string]bool
	// AllowUndone accepts a tree whose undo job (tree.UndoOnFailure) did not complete, so that any part of its work may be left.
	AllowUndone bool
	// UndoReused starts the undo job if the new tree fails, even though it reuses jobs, whose work is then undone too. Otherwise such
	// a tree fails as if it had no failure job.
	UndoReused bool
	// Again lets a bulk rerun accept a tree that has been rerun before, or that stems from a bulk rerun. Without it, starting the same
	// operation twice repeats only the reruns that died, or were cancelled before any job had completed. A single rerun only warns.
	Again bool
	// RepeatOnceOnly accepts that once-only effects (engine.Effect) run again. Otherwise the rerun, and its dry run, is refused if a
	// job that it repeats has completed or begun one. A bulk rerun also needs it to repeat a job that an operator completed.
	RepeatOnceOnly bool
	// Skip has the keys of steps that complete as skipped instead of running again, with their descendants. Their dependents run
	// in the usual order, but need Allow if they would lack a result. A retry keeps the skip, and a later rerun does not. An unknown key is refused.
	Skip []string
	// Repeat names once-only jobs (tree.Once, tree.OnceFor) that run although their work has happened, with the jobs below them. A name is
	// a key, or the kind of a job without one. An unknown name is refused.
	Repeat []string
	// Allow lists the findings that do not stop the rerun. If another does, the error is both [ErrRerunRefused] and a [*tree.StopError].
	// A bulk rerun leaves that tree out, with the code as the reason.
	Allow tree.Allow
	// Replace accepts a stalled tree in which no job is running. The same transaction cancels its live jobs, and the dead letters
	// whose work is repeated. That starts no failure job.
	Replace bool
	// Strict fails with [tree.ErrStrict] and changes nothing if the rerun has a finding. A dry run then fails too.
	Strict bool
	// DryRun checks and counts, but changes nothing.
	DryRun bool
}

// Rerun is the result of [Store.RerunTree].
type Rerun struct {
	Tree     tree.ID    // the new tree; zero in a dry run
	Source   tree.ID    // the old tree
	From     tree.ID    // the job of the old tree that the options named; zero: the root
	Repeated int        // jobs that run again, not counting the children that they will add
	Reused   int        // jobs whose outcomes are copied
	OnceOnly int        // jobs whose recorded once-only effects run again, or that an operator had completed
	Jobs     []RerunJob // the first 100 of the repeated jobs
	Queues   []string   // the queues of all of them
	Warnings []string   // for people; the wording may change

	Skipped              []RerunJob // the steps that would have run, but for Skip
	CancelledJobs        int        // the live jobs of the old tree that Replace cancels
	CancelledDeadLetters int        // the dead letters that it cancels

	Schedule string // whose period the tree runs; "": none
	Period   string // the value of its date or time param, or else the tick in its zone
	Outdates int64  // the steps of other runs that needed the repeated ones; see [Store.PlanDownstream]

	findings []tree.Finding
}

// Findings returns what the rerun does to earlier work that its caller may not expect. Warnings may say some of it in other words.
func (r Rerun) Findings() []tree.Finding { return slices.Clone(r.findings) }

// RerunJob is a job that runs again, or is skipped.
type RerunJob struct {
	ID   tree.ID // in the old tree
	Kind string
	Key  string // "": none
}

// RerunTree inserts a new tree that repeats all or part of one without live jobs, and reuses the other results. Without Replace,
// the old tree is unchanged, but superseded: a retry by filter leaves its dead letters. Each call makes another tree, and calls no
// insert hooks. See docs/reference/end-states.md. Errors: [ErrNotFound], [ErrRerunRefused], [tree.ErrStrict].
func (s *Store) RerunTree(ctx context.Context, id tree.ID, o RerunOptions, by By) (Rerun, error) {
	r, err := rerun.Run(ctx, s.db, id, rerun.Options(o), by)
	if err != nil {
		return Rerun{}, err
	}
	if !o.DryRun {
		_ = s.Notify(ctx, r.Queues) // workers also poll
	}
	return newRerun(r), nil
}

func newRerun(r rerun.Result) Rerun {
	return Rerun{
		Tree: r.Tree, Source: r.Source, From: r.From, Repeated: r.Repeated, Reused: r.Reused, OnceOnly: r.OnceOnly,
		Jobs: pgdb.Column(r.Jobs, func(j rerun.Job) RerunJob { return RerunJob(j) }), Queues: r.Queues, Warnings: r.Warnings,
		Skipped:       pgdb.Column(r.Skipped, func(j rerun.Job) RerunJob { return RerunJob(j) }),
		CancelledJobs: r.CancelledJobs, CancelledDeadLetters: r.CancelledDeadLetters, Schedule: r.Schedule, Period: r.Period, Outdates: r.Outdates,
		findings: r.Findings.All,
	}
}
