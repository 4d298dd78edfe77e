package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Edit is a request to edit dead letters or live jobs.
type Edit struct {
	Common deadletter.Edit
	Own    map[tree.ID]deadletter.Edit // replaces Common for these dead letters, which must be selected by ID
	Retry  *deadletter.RestoreOptions  // nil: they stay dead
}

// Of returns the edit of one dead letter.
func (e Edit) Of(id tree.ID) deadletter.Edit {
	if own, ok := e.Own[id]; ok {
		return own
	}
	return e.Common
}

func (e Edit) spec(sel DeadSelection) deadletter.EditSpec {
	spec := deadletter.EditSpec{Filter: sel.Filter, Edit: e.Common, Retry: e.Retry}
	if sel.ByID {
		spec = deadletter.EditSpec{Edits: map[tree.ID]deadletter.Edit{}, Retry: e.Retry}
		for _, id := range sel.Filter.IDs {
			spec.Edits[id] = e.Of(id)
		}
	}
	return spec
}

func (e Edit) check(sel DeadSelection) error {
	spec := e.spec(sel)
	for _, id := range slices.Sorted(maps.Keys(e.Own)) {
		if _, ok := spec.Edits[id]; !ok {
			return fmt.Errorf("job %d has values of its own but is not among the IDs", id)
		}
	}
	for _, id := range sel.Filter.IDs {
		if edit := e.Of(id); len(e.Own) > 0 && edit.Empty() {
			return fmt.Errorf("nothing to edit in job %d", id)
		}
	}
	return spec.Check()
}

// PlanEdit plans an edit. It has a preview only in a dry run or a cluster, with a retry, or if a filter may need confirmation.
func (s *Session) PlanEdit(ctx context.Context, sel DeadSelection, e Edit) (*Plan[view.Edit], error) {
	if err := e.check(sel); err != nil {
		return nil, invalid(err)
	}
	if e.Retry != nil {
		var err error
		if ctx, err = s.classifyFor(ctx, sel); err != nil {
			return nil, err
		}
	}
	p, err := planDead(ctx, s, sel, (*view.Edit).Add, func(node *Session, sel DeadSelection) (*Plan[view.Edit], error) {
		return node.planEdit(ctx, sel, e)
	})
	if err == nil && p.Result.Retry != nil && len(p.nodes) > 1 { // each node has compared only its own
		err = s.addDifferences(ctx, p.Result.Retry, sel.Filter, *e.Retry)
		err = cmp.Or(err, gate.Strict(e.Retry.Strict, p.Result.Retry.Findings, ""))
	}
	return p, err
}

func (s *Session) planEdit(ctx context.Context, sel DeadSelection, e Edit) (_ *Plan[view.Edit], err error) {
	spec := e.spec(sel)
	run := func(ctx context.Context, dryRun bool) (*deadletter.Edited, error) {
		spec.DryRun = dryRun
		if !sel.ByID {
			spec.Filter, spec.MaxMatched = s.bounded(sel)
		}
		got, err := deadletter.EditMany(ctx, s.db(), spec, s.By)
		if got.Retried != nil {
			deadletter.Wake(ctx, s.db(), got.Retried.Woken)
		}
		return got, err
	}
	p, preview := newPlan(s, view.Edit{}, 0), &deadletter.Edited{}
	isShown := s.DryRun || (!s.SkipPreview && !sel.ByID)
	if isShown || e.Retry != nil || s.Node.Number != 0 { // it must fit on all nodes first
		if preview, err = run(ctx, true); err != nil {
			return nil, err
		}
		p.Result, p.count, p.Empty = view.NewEdit(spec, preview, nil), int64(preview.Matched), preview.Matched == 0
	}
	var advice view.RetryAdvice
	if preview.Plan != nil {
		if advice, err = s.AdviseOnRetry(ctx, preview.Plan, sel.Filter); err != nil {
			return nil, err
		}
	}
	p.Result.SetAdvice(advice)
	p.change = func(ctx context.Context) error {
		got, err := run(ctx, false)
		p.Result = view.NewEdit(spec, got, preview.Plan)
		p.Result.SetAdvice(advice)
		return err
	}
	p.noteApplied = func(r view.Edit, err error) error { return withApplied(err, r.Written, "dead letter", "edited") }
	return p, nil
}
