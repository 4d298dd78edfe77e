package ops

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Rerun asks to run a tree again.
type Rerun struct {
	Tree    tree.ID
	From    *string         // a job's id or key, which "id:" or "key:" may precede; nil: the whole tree
	FansOut map[string]bool // see store.RerunOptions

	Skip                             []string // likewise
	AllowUndone, UndoReused, Replace bool     // likewise
}

func (r Rerun) options() (store.RerunOptions, error) {
	o := store.RerunOptions{FansOut: r.FansOut, AllowUndone: r.AllowUndone, UndoReused: r.UndoReused, Replace: r.Replace}
	for _, list := range r.Skip { // as in a backfill
		for key := range strings.SplitSeq(list, ",") {
			o.Skip = append(o.Skip, strings.TrimSpace(key))
		}
	}
	if err := skipstep.CheckKeys(o.Skip); err != nil {
		return o, invalid(err)
	}
	if r.From == nil {
		return o, nil
	}
	number, onlyID := strings.CutPrefix(*r.From, "id:")
	id, err := input.ID(number)
	if err == nil {
		o.From = tree.ID(id)
	}
	if !onlyID {
		o.FromKey, err = strings.TrimPrefix(*r.From, "key:"), nil
	}
	switch {
	case err != nil:
		return o, invalid(fmt.Errorf("the job to start from: %w", err))
	case o.From == 0 && o.FromKey == "":
		return o, invalid(errors.New("the job to start from is empty; omit it to repeat the whole tree"))
	}
	return o, nil
}

// PlanRerun plans a rerun. Errors: [*InvalidError], store.ErrNotFound and store.ErrRerunRefused.
func (s *Session) PlanRerun(ctx context.Context, r Rerun) (*Plan[view.Rerun], error) {
	o, err := r.options()
	if err != nil {
		return nil, err
	}
	p := newPlan(s, view.Rerun{}, 0)
	run := func(ctx context.Context, dryRun bool) error {
		o.DryRun = dryRun
		result, err := s.Store.RerunTree(ctx, r.Tree, o, s.By)
		if s.Scope != nil { // those steps may be in any queue
			result.Outdates = 0
		}
		label := p.Result.RunLabel
		p.Result = view.NewRerun(result)
		p.Result.RunLabel = label
		if result.Tree != 0 && s.OnWake != nil {
			s.OnWake(result.Queues)
		}
		return err
	}
	p.change = func(ctx context.Context) error { return run(ctx, false) }
	if s.SkipPreview {
		return p, nil
	}
	return p, run(ctx, true)
}
