package ops

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// DeadSelection is the dead letters that an action applies to.
type DeadSelection struct {
	Filter deadletter.DeadFilter // from [Session.DeadFilter], unless ByID is set
	ByID   bool                  // the user listed Filter.IDs, so each that is not a dead letter is reported. Only Queues may be set besides

	LeftOut view.LeftOut // from [Session.UnevaluatedDead], for the result of the action
}

// bounded returns the selection's filter and its maximum count, as the session bounds them now. A list of IDs cannot grow.
func (s *Session) bounded(sel DeadSelection) (deadletter.DeadFilter, *int64) {
	if sel.ByID || sel.Filter.IsZero() {
		return sel.Filter, nil
	}
	sel.Filter.FailedBefore = s.before(sel.Filter.FailedBefore)
	return sel.Filter, s.MaxMatched
}

// selecting adds a selection to a bulk operation.
func (s *Session) selecting(spec bulk.Spec, sel DeadSelection) bulk.Spec {
	spec.Owner = s.Owner
	if sel.ByID && sel.Filter.Queues == nil {
		spec.IDs = sel.Filter.IDs
	} else {
		spec.Filter, spec.MaxMatched = s.bounded(sel)
	}
	return spec
}

// CheckBulk validates the options of a retry or delete, without its selection. Errors: [*InvalidError].
func CheckBulk(spec bulk.Spec) error {
	spec.Filter.All = true
	return invalid(spec.Check())
}

// PlanRetry plans a retry with the options in spec. A filter, pace, canary or stop condition makes it a bulk operation.
// If the retry is strict and any node has a finding, the plan comes with tree.ErrStrict.
func (s *Session) PlanRetry(ctx context.Context, sel DeadSelection, spec bulk.Spec) (*Plan[view.Retry], error) {
	s.SkipPreview = s.SkipPreview && !spec.Options.Strict
	spec.Options = bulk.PlanOptions(spec)
	ctx, err := s.classifyFor(ctx, sel)
	if err != nil {
		return nil, err
	}
	if spec.Options.SupersededBy != "" { // jobs that die from now on may miss the comparison
		if s.AsOf, err = s.Now(ctx); err != nil {
			return nil, err
		}
	}
	if spec.Options, err = deadletter.Compare(ctx, s.db(), sel.Filter, spec.Options, s.Scope); err != nil {
		return nil, err
	}
	s.skipsDownNodes = s.AcceptsPartial && !spec.Options.Strict
	p, err := planDead(ctx, s, sel, (*view.Retry).Add, func(node *Session, sel DeadSelection) (*Plan[view.Retry], error) {
		return node.planRetry(ctx, sel, spec)
	})
	if err == nil && (sel.ByID || !s.SkipPreview) {
		err = s.addDifferences(ctx, &p.Result, sel.Filter, spec.Options)
	}
	if err != nil {
		return p, err
	}
	if spec.Canary != nil && p.Result.Jobs > 0 && !s.SkipPreview {
		canary, err := bulk.PlanCanaries(ctx, p.bulkParts())
		if err != nil {
			return nil, err
		}
		p.Result.SetCanary(canary, spec.Canary.Trees)
	}
	return p, gate.Strict(spec.Options.Strict, p.Result.Findings, "")
}

// addDifferences compares the selected dead letters of all nodes with each other.
func (s *Session) addDifferences(ctx context.Context, plan *view.Retry, f deadletter.DeadFilter, o deadletter.RestoreOptions) error {
	ctx, err := s.spanning(ctx)
	if err != nil || plan.Jobs == 0 {
		return err
	}
	found, err := deadletter.FindDifferences(ctx, s.db(), f, o)
	plan.SetDifferences(found)
	return err
}

// AdviseOnRetry looks up the examples and commands for the warnings in the plan for f.
func (s *Session) AdviseOnRetry(ctx context.Context, plan *deadletter.RestorePlan, f deadletter.DeadFilter) (a view.RetryAdvice, err error) {
	if a.UnselectedCauses, err = causes.Unselected(ctx, s.db(), plan); err != nil {
		return a, err
	}
	if a.LocalRuns, err = s.localRunCommands(ctx, plan, f); err != nil {
		return a, err
	}
	a.Orphans, err = s.adviseOnOrphans(ctx, plan)
	return a, err
}

// classifyFor is [Session.Classify] for the plan of a retry, which names causes.
func (s *Session) classifyFor(ctx context.Context, sel DeadSelection) (context.Context, error) {
	if s.SkipPreview && !sel.ByID {
		return ctx, nil
	}
	return s.Classify(ctx)
}

func (s *Session) planRetry(ctx context.Context, sel DeadSelection, spec bulk.Spec) (_ *Plan[view.Retry], err error) {
	plan, matched := &deadletter.RestorePlan{}, new(int64)
	var count int64
	switch {
	case sel.ByID:
		matched, count = nil, int64(len(sel.Filter.IDs))
		plan, err = deadletter.PlanRestore(ctx, s.db(), sel.Filter.IDs, spec.Options)
	case s.SkipPreview:
		var first []deadletter.DeadRow
		first, _, err = deadletter.List(ctx, s.db(), sel.Filter, deadletter.Page{Limit: 1})
		count = int64(len(first))
		if err == nil && spec.Options.Release { // only a plan names the holds
			var full *deadletter.RestorePlan
			if full, _, err = deadletter.PlanMatching(ctx, s.db(), sel.Filter, spec.Options); err == nil {
				plan.Lifts = full.Lifts
			}
		}
	default:
		plan, count, err = deadletter.PlanMatching(ctx, s.db(), sel.Filter, spec.Options)
		matched = &count
	}
	if err != nil {
		return nil, err
	}
	p := newPlan(s, view.NewRetry(plan, matched, s.DryRun), count)
	if s.SkipPreview && !sel.ByID { // it gets the findings of its first matches, which takes a bounded time
		part, err := deadletter.PlanInParts(ctx, s.db(), sel.Filter, spec.Options, "")
		if err != nil {
			return nil, err
		}
		p.Result.SetOutlook(&part.RestorePlan)
	}
	advice, err := s.AdviseOnRetry(ctx, plan, sel.Filter)
	if err != nil {
		return nil, err
	}
	p.Result.SetAdvice(advice)
	p.Result.SupersededBy = spec.Options.SupersededBy
	p.Empty = count == 0 || plan.Jobs+plan.Skipped+plan.Reopened == 0 && len(p.Result.Refused) > 0
	p.InBulk = !sel.ByID || spec.Pace != 0 || spec.Canary != nil || spec.Stop != nil
	p.bulkParts = func() []bulk.Part { return p.asBulkParts(s.selecting(spec, sel), nil) }
	p.change = func(ctx context.Context) error {
		got, err := deadletter.Restore(ctx, s.db(), sel.Filter.IDs, spec.Options, s.By)
		deadletter.Wake(ctx, s.db(), got.Woken)
		p.Result.SetResult(got)
		return err
	}
	p.noteApplied = func(r view.Retry, err error) error { return withApplied(err, r.Jobs, "job", "restored") }
	return p, nil
}

// PlanDelete plans a delete, from a sample if quick is set. A filter or a pace makes it a bulk operation.
func (s *Session) PlanDelete(ctx context.Context, sel DeadSelection, pace float64, quick bool) (*Plan[view.Delete], error) {
	return planDead(ctx, s, sel, (*view.Delete).Add, func(node *Session, sel DeadSelection) (*Plan[view.Delete], error) {
		return node.planDelete(ctx, sel, pace, quick)
	})
}

func (s *Session) planDelete(ctx context.Context, sel DeadSelection, pace float64, quick bool) (*Plan[view.Delete], error) {
	var plan deadletter.DeletePlan
	var lowerBound bool
	refused, err := s.refuseNotDead(ctx, sel)
	if err == nil && quick {
		plan, lowerBound, err = s.quickDeletePlan(ctx, sel.Filter)
	} else if err == nil {
		plan, err = deadletter.PlanDelete(ctx, s.db(), sel.Filter)
	}
	if err != nil {
		return nil, err
	}
	p := newPlan(s, view.NewDelete(plan, refused, s.DryRun), plan.Matched)
	if p.Result.Blocks, err = s.blockedByDead(ctx, sel.Filter); err != nil {
		return nil, err
	}
	p.Result.Partial = lowerBound
	p.Empty = plan.Matched == 0
	p.InBulk = !sel.ByID || pace != 0
	p.bulkParts = func() []bulk.Part {
		return p.asBulkParts(s.selecting(bulk.Spec{Kind: dlq.BulkDelete, Pace: pace}, sel), nil)
	}
	p.change = func(ctx context.Context) error {
		got, err := deadletter.DeleteDead(ctx, s.db(), sel.Filter.IDs, s.By)
		deadletter.Wake(ctx, s.db(), got.Woken)
		p.Result.SetResult(got)
		return err
	}
	p.noteApplied = func(r view.Delete, err error) error { return withApplied(err, r.Deleted, "dead letter", "deleted") }
	return p, nil
}

// QuickMatches is how many matches a quick response covers if it has to read them.
const QuickMatches = 2_000

// quickDeletePlan plans the delete of a sample. lowerBound reports whether even Matched is a lower bound.
func (s *Session) quickDeletePlan(ctx context.Context, f deadletter.DeadFilter) (plan deadletter.DeletePlan, lowerBound bool, err error) {
	if err := deadletter.Prepare(ctx, s.db(), &f); err != nil {
		return plan, false, err
	}
	sample, more, err := deadletter.Sample(ctx, s.db(), f, QuickMatches)
	if err != nil {
		return plan, false, err
	}
	if plan, err = deadletter.PlanDelete(ctx, s.db(), sample); err != nil || !more {
		return plan, false, err
	}
	plan.AtLeast, plan.Orphans = true, 0 // the sample's children may be among the other matches
	if !deadletter.IsTallied(f) {
		return plan, true, nil
	}
	plan.Matched, err = deadletter.CountDead(ctx, s.db(), f)
	return plan, false, err
}

// PlanKeep plans exempting dead letters from retention, or ending that. The count to confirm is of those that would expire.
func (s *Session) PlanKeep(ctx context.Context, sel DeadSelection, keep bool) (*Plan[view.Keep], error) {
	p, err := planDead(ctx, s, sel, (*view.Keep).Add, func(node *Session, sel DeadSelection) (*Plan[view.Keep], error) {
		return node.planKeep(ctx, sel, keep)
	})
	if err == nil && s.MaxMatched != nil {
		err = deadletter.CheckMatched(*p.Result.Matched, s.MaxMatched)
	}
	return p, err
}

func (s *Session) planKeep(ctx context.Context, sel DeadSelection, keep bool) (*Plan[view.Keep], error) {
	var expired deadletter.DeletePlan
	refused, err := s.refuseNotDead(ctx, sel)
	if err == nil && !keep {
		expired, err = deadletter.PlanUnkeep(ctx, s.db(), sel.Filter)
	}
	if err != nil {
		return nil, err
	}
	p := newPlan(s, view.NewKeep(expired, refused, s.DryRun), expired.Matched)
	if !s.SkipPreview || s.MaxMatched != nil {
		n, err := deadletter.CountDead(ctx, s.db(), sel.Filter)
		if err != nil {
			return nil, err
		}
		p.Result.Matched, p.Empty = &n, n == 0
	}
	already := sel.Filter.Kept != nil && *sel.Filter.Kept == keep
	if s.DryRun && !already {
		sel.Filter.Kept = new(!keep)
		n, err := deadletter.CountDead(ctx, s.db(), sel.Filter)
		p.Result.Changed = int(n)
		return p, err
	}
	if !keep {
		p.recount = func(ctx context.Context) (int64, error) {
			expired, err := deadletter.PlanUnkeep(ctx, s.db(), sel.Filter)
			return expired.Matched, err
		}
	}
	p.change = func(ctx context.Context) (err error) {
		f, _ := s.bounded(sel)
		switch {
		case already:
		case !sel.ByID:
			p.Result.Changed, err = deadletter.KeepMatching(ctx, s.db(), f, keep, s.By, p.Progress)
		default:
			p.Result.Changed, err = deadletter.KeepDead(ctx, s.db(), f.IDs, keep, s.By)
		}
		return err
	}
	p.noteApplied = func(r view.Keep, err error) error { return withApplied(err, r.Changed, "dead letter", "changed") }
	return p, nil
}

// refuseNotDead returns a refusal for each listed job that is not a dead letter.
func (s *Session) refuseNotDead(ctx context.Context, sel DeadSelection) ([]deadletter.Refusal, error) {
	if !sel.ByID {
		return nil, nil
	}
	ids, dead := sel.Filter.IDs, map[tree.ID]bool{}
	for chunk := range slices.Chunk(ids, dlq.MaxPage) {
		entries, _, err := deadletter.List(ctx, s.db(), deadletter.DeadFilter{IDs: chunk}, deadletter.Page{Limit: dlq.MaxPage})
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			dead[e.ID] = true
		}
	}
	if ids = slices.DeleteFunc(slices.Clone(ids), func(id tree.ID) bool { return dead[id] }); len(ids) == 0 {
		return nil, nil
	}
	plan, err := deadletter.Preview(ctx, s.db(), ids, deadletter.RestoreOptions{}) // its refusals include each job's state
	if err != nil {
		return nil, err
	}
	return plan.Refused, nil
}
