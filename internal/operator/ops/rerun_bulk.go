package ops

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Check validates the request for a bulk rerun without a database. Errors: [*InvalidError].
func (r Rerun) Check() error {
	_, err := r.spec()
	return err
}

func (r Rerun) spec() (bulk.RerunSpec, error) {
	spec, err := r.parse()
	if err == nil && spec.From != 0 {
		err = invalid(errors.New("the job to start from must be named by its key, because an ID belongs to only one tree"))
	}
	return spec, cmp.Or(err, invalid(spec.Check()))
}

// PlanReruns plans a bulk rerun. Apply starts it with exactly the trees of the plan. Errors: [*InvalidError].
func (s *Session) PlanReruns(ctx context.Context, r Rerun) (*Plan[view.Reruns], error) {
	spec, err := r.spec()
	if err != nil {
		return nil, err
	}
	if spec.Where, err = s.ResolveWhere(ctx, spec.Where); err != nil {
		return nil, err
	}
	spec.CreatedBefore = s.AsOf
	spec.Owner = s.Owner
	s.skipsDownNodes = s.AcceptsPartial
	p, err := planNodes(ctx, s, nil, (*view.Reruns).Add, func(node *Session, _ []tree.ID) (*Plan[view.Reruns], error) {
		return node.planReruns(ctx, spec, r.Progress)
	})
	if err != nil {
		return nil, err
	}
	if err := s.ReviewWhere(ctx, spec.Where, SearchSource(browse.Search{Queues: spec.Queues}), false); err != nil {
		return nil, err
	}
	p.Result.Shortfall = bulk.RerunShortfall(p.Result.LeftUndone, p.Result.RefusedBy)
	ownParts := p.bulkParts
	p.bulkParts = func() []bulk.Part { // a node with nothing to rerun gets no part, so the first part records what it left out
		parts := ownParts()
		for _, node := range p.nodes {
			if node.Empty {
				parts[0].Rerun.AddLeftOut(node.bulkParts()[0].Rerun)
			}
		}
		return parts
	}
	return p, nil
}

func (s *Session) planReruns(ctx context.Context, spec bulk.RerunSpec, progress func(int)) (*Plan[view.Reruns], error) {
	planned, err := bulk.PlanRerun(ctx, s.db(), spec, progress)
	if err != nil {
		return nil, err
	}
	result := view.Reruns{
		DryRun: s.DryRun, Jobs: planned.Jobs, Matched: int64(len(planned.Trees)), Unchecked: planned.Unchecked,
		Repeated: planned.Repeated, Reused: planned.Reused, OnceOnly: planned.OnceOnly, Trees: view.List(planned.First, view.NewRerun),
		Refused: planned.Refused, RefusedBy: maps.Clone(planned.RefusedBy), Refusals: append([]deadletter.Refusal{}, planned.Refusals...),
		Warnings: append([]string{}, planned.Warnings...), Selected: planned.Selected, RerunFindings: view.RerunFindings(planned.Findings),
		Skipped: planned.Skipped, CancelledJobs: planned.CancelledJobs, CancelledDeadLetters: planned.CancelledDeadLetters,
	}
	if s.Scope == nil { // those steps may be in any queue
		result.Outdates = planned.Outdates
	}
	result.Unevaluated, result.LeftUndone = planned.Unevaluated, planned.LeftUndone
	p := newPlan(s, result, result.Matched)
	p.Empty, p.InBulk = result.Matched == 0, true
	p.bulkParts = func() []bulk.Part {
		planned.Spec.MaxMatched = s.MaxMatched
		return []bulk.Part{{DB: s.db(), Node: s.Node, Matched: p.count, Rerun: planned}}
	}
	return p, nil
}
