package ops

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Decider is a function of package decision, such as [decision.Dismiss].
type Decider func(context.Context, *pgdb.DB, decision.Request, store.By) (decision.Result, error)

// Completing returns the Decider that completes dead letters with a result.
func Completing(result json.RawMessage) Decider {
	return func(ctx context.Context, db *pgdb.DB, d decision.Request, by store.By) (decision.Result, error) {
		return decision.Complete(ctx, db, d, result, by)
	}
}

// Strictly returns the Decider with the option Strict, if that is set.
func (decide Decider) Strictly(strict bool) Decider {
	return func(ctx context.Context, db *pgdb.DB, d decision.Request, by store.By) (decision.Result, error) {
		d.Strict = strict
		return decide(ctx, db, d, by)
	}
}

// PlanDecision plans a dismissal, its reversal or a manual completion. Errors: [*InvalidError].
func (s *Session) PlanDecision(ctx context.Context, sel DeadSelection, decide Decider) (*Plan[view.Decision], error) {
	return planDead(ctx, s, sel, (*view.Decision).Add, func(node *Session, sel DeadSelection) (*Plan[view.Decision], error) {
		return node.planDecision(ctx, sel, decide)
	})
}

func (s *Session) planDecision(ctx context.Context, sel DeadSelection, decide Decider) (*Plan[view.Decision], error) {
	p := newPlan(s, view.Decision{}, 0)
	run := func(ctx context.Context, dryRun bool) error {
		d := decision.Request{DryRun: dryRun}
		d.Filter, d.MaxMatched = s.bounded(sel)
		got, err := decide(ctx, s.db(), d, s.By)
		blocks := p.Result.Blocks
		p.Result = view.NewDecision(got, s.DryRun)
		p.Result.Blocks = blocks
		if errors.Is(err, dlq.ErrNoReason) || errors.Is(err, dlq.ErrBadResult) {
			return invalid(err)
		}
		return err
	}
	p.change = func(ctx context.Context) error { return run(ctx, false) }
	p.noteApplied = func(r view.Decision, err error) error { return withApplied(err, r.Changed, "dead letter", "changed") }
	if s.SkipPreview {
		return p, nil
	}
	err := run(ctx, true)
	p.count, p.Empty = int64(p.Result.Matched), p.Result.Changed == 0
	if err == nil && !p.Empty {
		p.Result.Blocks, err = s.blockedByDead(ctx, sel.Filter)
	}
	return p, err
}

// WithDismissal adds its dismissal to a job that has one.
func (s *Session) WithDismissal(ctx context.Context, job view.Job) (view.Job, error) {
	if job.State != tree.Cancelled {
		return job, nil
	}
	found, err := decision.Dismissals(ctx, s.db(), []tree.ID{job.ID})
	for _, d := range found {
		job.Dismissal = &view.Dismissal{At: d.At, Actor: d.Actor, Reason: d.Reason}
	}
	return job, err
}
