package ops

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// JobSelection selects live jobs by ID, or by a filter from [Session.JobFilter].
type JobSelection struct {
	IDs     []tree.ID
	Filter  storetype.JobFilter
	Matches bool // IDs are the matches of a filter, and the user has not named them
}

// PlanJobEdit plans an edit of live jobs. Errors: [*InvalidError], and those of [store.Store.EditJobs].
func (s *Session) PlanJobEdit(ctx context.Context, sel JobSelection, e Edit) (*Plan[view.Edit], error) {
	if err := e.check(DeadSelection{ByID: len(sel.IDs) > 0, Filter: deadletter.DeadFilter{IDs: sel.IDs, All: true}}); err != nil {
		return nil, invalid(err)
	}
	within := slices.Concat(sel.IDs, pgdb.SliceOf(sel.Filter.RootID))
	p, err := planNodes(ctx, s, within, (*view.Edit).Add, func(node *Session, own []tree.ID) (*Plan[view.Edit], error) {
		spec := deadletter.LiveEditSpec{Filter: sel.Filter, Edit: e.Common}
		if len(sel.IDs) > 0 {
			spec = deadletter.LiveEditSpec{Edits: map[tree.ID]deadletter.Edit{}, SkipUnavailable: sel.Matches}
			for _, id := range own {
				spec.Edits[id] = e.Of(id)
			}
		}
		return node.planJobEdit(ctx, spec)
	})
	if err != nil || len(sel.IDs) > 0 {
		return p, err
	}
	if err := p.noteShown(ctx, s.liveMatches(sel.Filter)); err != nil {
		return nil, err
	}
	p.leftOut, err = s.UnevaluatedLive(ctx, sel.Filter, store.ScopeJob)
	p.reportLeftOut()
	return p, err
}

func (s *Session) planJobEdit(ctx context.Context, spec deadletter.LiveEditSpec) (*Plan[view.Edit], error) {
	spec.DryRun = true
	preview, err := deadletter.EditLive(ctx, s.db(), spec, s.By)
	if err != nil {
		return nil, err
	}
	p := newPlan(s, view.NewJobEdit(spec, preview), int64(preview.Matched))
	p.Empty = preview.Matched == 0
	p.change = func(ctx context.Context) error {
		spec.DryRun, spec.MaxMatched = false, s.MaxMatched
		if len(spec.Edits) == 0 {
			spec.Filter.CreatedBefore = s.before(spec.Filter.CreatedBefore)
		}
		got, err := deadletter.EditLive(ctx, s.db(), spec, s.By)
		p.Result = view.NewJobEdit(spec, got)
		return err
	}
	p.noteApplied = func(r view.Edit, err error) error { return withApplied(err, r.Written, "job", "edited") }
	return p, nil
}
