package store

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/downstream"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// DownstreamSpec selects work of scheduled runs, which is repeated with the steps that needed it (tree.Needs) and the steps after
// those, through all schedules and periods. Set one of Tree, Where and Schedule. If the selected work has been repeated already, or a
// backfill would leave it out, only the outdated steps run.
type DownstreamSpec struct {
	Tree    tree.ID  // a run, whose jobs may have expired
	Where   []string // as in [RerunBulkSpec]
	From    tree.ID  // with Tree, as in [RerunOptions]
	FromKey string   // with Tree or Where, likewise
	Again   bool     // repeat the selected work even if a later run has done so

	Schedule            string    // to backfill
	FirstTick, LastTick time.Time // From and To of schedule.BackfillOptions
	Periods             string    // as in those options
	Missing             bool      // likewise
	Rerun               bool      // likewise

	// Skip names steps as SCHEDULE:STEP, or by the key alone in the selected schedules. The steps after them run without their results.
	// Steps that only need them do not run.
	Skip []string
	// Repeat names once-only steps in the same way. They run although their work has happened.
	Repeat []string

	FansOut        map[string]bool // as in [RerunOptions]
	AllowUndone    bool            // likewise
	UndoReused     bool            // likewise
	Allow          tree.Allow      // likewise
	RepeatOnceOnly bool            // likewise
	Strict         bool            // as in [RerunBulkSpec]; a run or period that is left out counts as refused
	Pace           float64         // likewise
	Owner          string          // likewise
	Queues         []string        // runs with steps in other queues are neither listed nor repeated; nil: any

	// PlanDigest is the Digest of a plan that someone has confirmed, perhaps in another process. If the runs or steps are now different,
	// planning fails with [ErrPlanChanged]. "": any plan is accepted.
	PlanDigest string
}

// ErrPlanChanged means that a plan does not have the PlanDigest of its [DownstreamSpec].
var ErrPlanChanged = bulk.ErrPlanChanged

// DownstreamPlan is the result of [Store.PlanDownstream].
type DownstreamPlan struct {
	Runs     []DownstreamRun     // each gets one new tree, which reuses its other steps
	LeftOut  []DownstreamRefusal // their steps stay outdated
	Warnings []string            // for people; the wording may change
	Digest   string              // identifies Runs, for the field PlanDigest of [DownstreamSpec]

	planned  *bulk.DownstreamPlan
	findings []tree.Finding
}

// Findings returns what the rerun does to earlier work that its caller may not expect. Warnings may say some of it in other words.
func (p DownstreamPlan) Findings() []tree.Finding { return slices.Clone(p.findings) }

// Err is like [RerunBulkPlan.Err]. It also returns an error if a backfill leaves out a period that has failed or is half done, or if a named
// tree or period repeats nothing.
func (p DownstreamPlan) Err() error {
	if p.planned == nil {
		return nil
	}
	return bulk.RerunPlanError(p.planned.Part.Rerun.Shortfall())
}

// DownstreamRun is a run that has steps to repeat.
type DownstreamRun struct {
	Schedule string
	Period   string  // as in [Rerun]
	Tree     tree.ID // the period's current tree; zero: none
	Steps    []DownstreamStep
	Skipped  []string // the steps that would have run, but for Skip

	FromDefinition       bool // the new tree has the schedule's current definition, because of a backfill or expired jobs
	CancelledJobs        int  // the live jobs of the old tree
	CancelledDeadLetters int  // its dead letters whose work runs again
}

// DownstreamStep is a step that runs.
type DownstreamStep struct {
	Name string // its key, or else its kind; "": the run has no steps
	// Why is selected; outdated; needs or after, if it follows a repeated step in that way; input, if a repeated step reads its result
	// and that is not stored or not the latest; or unfinished.
	Why string
}

// DownstreamRefusal is a run that cannot be repeated.
type DownstreamRefusal struct {
	Schedule string // "": the tree is no run of a period
	Period   string
	Tree     tree.ID
	Because  dlq.RefusedBecause
	Detail   string // for people
}

// PlanDownstream lists every step that [Store.StartDownstream] would run, and changes nothing. Errors: [ErrBadFilter], [ErrPlanChanged];
// with Tree, [ErrNotFound] and [ErrRerunRefused]; with Schedule, those of a backfill.
func (s *Store) PlanDownstream(ctx context.Context, spec DownstreamSpec) (DownstreamPlan, error) {
	p, err := bulk.PlanDownstream(ctx, s.db, bulk.RerunSpec{
		Options: rerun.Options{
			From: spec.From, FromKey: spec.FromKey, FansOut: spec.FansOut, AllowUndone: spec.AllowUndone, UndoReused: spec.UndoReused,
			Skip: spec.Skip, Repeat: spec.Repeat, Again: spec.Again, RepeatOnceOnly: spec.RepeatOnceOnly, Strict: spec.Strict, Allow: spec.Allow,
		},
		Where: spec.Where, Queues: spec.Queues, Pace: spec.Pace, Owner: spec.Owner, Tree: spec.Tree, Schedule: spec.Schedule, PlanDigest: spec.PlanDigest,
		Backfill: schedule.BackfillOptions{From: spec.FirstTick, To: spec.LastTick, Periods: spec.Periods, Missing: spec.Missing, Rerun: spec.Rerun},
	})
	if err != nil {
		return DownstreamPlan{}, err
	}
	return DownstreamPlan{
		Runs: pgdb.Column(p.Runs, newDownstreamRun), Warnings: p.Warnings, Digest: p.Digest(), planned: p, findings: p.Findings.All,
		LeftOut: twin.Of[[]DownstreamRefusal](p.LeftOut),
	}, nil
}

func newDownstreamRun(r downstream.Run) DownstreamRun {
	return DownstreamRun{
		Schedule: r.Schedule, Period: r.Name, Tree: r.Tree, Skipped: slices.Clone(r.Skipped), FromDefinition: r.FromDefinition,
		CancelledJobs: r.CancelledJobs, CancelledDeadLetters: r.CancelledDeadLetters,
		Steps: pgdb.Column(r.Steps, func(s downstream.Step) DownstreamStep { return DownstreamStep{s.Name, string(s.Why)} }),
	}
}

// StartDownstream starts a bulk rerun that repeats at most the steps that [Store.PlanDownstream] returned, each once and in order.
// Changes to the plan's fields have no effect. Reapers or [dlq.Letters.Run] insert the new trees, without insert hooks.
// If the spec had Strict or PlanDigest, it plans again first, and may fail with [ErrPlanChanged] or [tree.ErrStrict].
func (s *Store) StartDownstream(ctx context.Context, plan DownstreamPlan, by By) (*dlq.Bulk, error) {
	if plan.planned == nil {
		return nil, errors.New("start a bulk operation: the plan must come from PlanDownstream")
	}
	if err := plan.planned.Recheck(ctx, s.db); err != nil {
		return nil, err
	}
	return twin.Result[*dlq.Bulk](bulk.StartParts(ctx, s.db, []bulk.Part{plan.planned.Part}, nil, by))
}
