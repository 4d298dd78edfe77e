package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// BulkRerun is the kind of the operation that [Store.StartRerunBulk] starts.
const BulkRerun dlqtype.BulkKind = bulk.KindRerun

// RerunBulkSpec defines a bulk rerun. It selects jobs in any state, as a search does, and reruns the tree of each once. It
// leaves out failure jobs.
type RerunBulkSpec struct {
	Where         []string  // at least one condition, such as "result.rows=10000"; all must hold for the same job (docs/reference/selecting.md)
	Queues        []string  // the job is in one of these; nil: any
	CreatedBefore time.Time // the job was inserted before this time; zero: no bound

	// RerunOptions apply to each tree. From and DryRun must not be set: use FromKey, and [Store.PlanRerunBulk].
	//
	// Strict checks every tree in the plan, which fails with [tree.ErrStrict] if one has a finding or is refused. Nothing starts then.
	// A tree that changes later may still be refused in its turn, which the operation counts.
	RerunOptions

	Pace       float64     // trees per second, from one per day to 1,000,000; zero: no limit
	Canary     *dlq.Canary // the oldest trees go first, and the others follow only if these complete; nil: none
	MaxMatched *int64      // if more trees would be rerun, the start fails with [dlq.ErrTooManyMatches]; nil: no bound
	Owner      string      // stored with the operation, for a front end that decides who may control it
}

func (s *Store) planRerunBulk(ctx context.Context, spec RerunBulkSpec) (*bulk.RerunPlan, error) {
	if spec.From != 0 || spec.DryRun {
		return nil, fmt.Errorf("%w: a bulk rerun takes FromKey instead of From, and its dry run is PlanRerunBulk", ErrBadFilter)
	}
	return bulk.PlanRerun(ctx, s.db, bulk.RerunSpec{
		Options: rerun.Options(spec.RerunOptions), Where: spec.Where, Queues: spec.Queues, CreatedBefore: spec.CreatedBefore,
		Pace: spec.Pace, Canary: (*bulk.Canary)(spec.Canary), MaxMatched: spec.MaxMatched, Owner: spec.Owner,
	}, nil)
}

// RerunBulkPlan is the result of [Store.PlanRerunBulk].
type RerunBulkPlan struct {
	Jobs        int64     // jobs that match
	Unevaluated int64     // jobs that are not selected because a condition cannot be evaluated, as for encrypted values
	Trees       []tree.ID // the trees to rerun, oldest first; the runs of a schedule are in the order of their periods
	// Unchecked counts those of the trees that follow the first 1,000. They may still be refused in their turn, and the next four
	// fields and Warnings do not cover them.
	Unchecked int64

	Repeated int64   // the sum of that field of [Rerun]
	Reused   int64   // likewise
	OnceOnly int64   // likewise
	First    []Rerun // the dry runs of the first 20 trees, without their findings

	Refused   int64                        // trees that have a matching job, and would not be rerun
	RefusedBy map[dlq.RefusedBecause]int64 // their number by reason
	Refusals  []dlq.Refusal                // the first few of each reason
	Warnings  []string                     // for people; the wording may change

	Skipped              int64 // the steps that the checked trees skip
	CancelledJobs        int64 // the sum of that field of [Rerun]
	CancelledDeadLetters int64 // likewise
	Outdates             int64 // as in [Rerun], counting each step once

	findings  []tree.Finding
	shortfall string
}

// Findings returns what the rerun does to earlier work that its caller may not expect. Warnings may say some of it in other words.
func (p RerunBulkPlan) Findings() []tree.Finding { return slices.Clone(p.findings) }

// Err returns an error if the plan refuses a tree, unless that has been rerun already, was given up or needs a dismissed job. It also
// returns one if the conditions start at a run that has left the history. The Err method of the [dlq.Bulk] does the same.
func (p RerunBulkPlan) Err() error { return bulk.RerunPlanError(p.shortfall) }

// PlanRerunBulk reports what [Store.StartRerunBulk] would do now, and changes nothing. It may scan all stored jobs, in short
// statements. Errors: [ErrBadFilter], also if more than a million trees match.
func (s *Store) PlanRerunBulk(ctx context.Context, spec RerunBulkSpec) (RerunBulkPlan, error) {
	p, err := s.planRerunBulk(ctx, spec)
	if err != nil {
		return RerunBulkPlan{}, err
	}
	return RerunBulkPlan{
		Jobs: p.Jobs, Unevaluated: p.Unevaluated, Trees: p.Trees, Unchecked: p.Unchecked,
		Repeated: p.Repeated, Reused: p.Reused, OnceOnly: p.OnceOnly, First: pgdb.Column(p.First, newRerun),
		Refused: p.Refused, RefusedBy: twin.Of[map[dlq.RefusedBecause]int64](p.RefusedBy),
		Refusals: twin.Of[[]dlq.Refusal](p.Refusals), Warnings: p.Warnings,
		Skipped: p.Skipped, CancelledJobs: p.CancelledJobs, CancelledDeadLetters: p.CancelledDeadLetters, Outdates: p.Outdates,
		findings: p.Findings.All, shortfall: p.Shortfall(),
	}, nil
}

// StartRerunBulk makes a plan, and starts a bulk operation that reruns its trees, each as [Store.RerunTree] does. Reapers or
// [dlq.Letters.Run] do the work, so it outlives the caller. It is done once it has inserted the last new tree.
// It also waits for a canary that has taken every tree, while a worker can run its jobs. Errors: [ErrBadFilter], [dlq.ErrTooManyMatches].
func (s *Store) StartRerunBulk(ctx context.Context, spec RerunBulkSpec, by By) (*dlq.Bulk, error) {
	p, err := s.planRerunBulk(ctx, spec)
	if err != nil {
		return nil, err
	}
	return twin.Result[*dlq.Bulk](bulk.StartRerun(ctx, s.db, p, by))
}
