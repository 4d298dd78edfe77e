package ops

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// PlanSignals plans sending d to all steps that match f now, and returns them. The session is the sender.
func (s *Session) PlanSignals(ctx context.Context, f store.SignalFilter, d storetype.Delivery) (*Plan[view.SentSignals], []tree.ID, error) {
	if f.Name == "" {
		return nil, nil, invalid(errors.New("the signal's name is required"))
	}
	d.Name, d.Actor, d.Note = f.Name, s.By.Actor, s.By.Reason
	if err := signals.Check(s.db(), d); err != nil {
		return nil, nil, invalid(err)
	}
	var mu sync.Mutex
	var all []tree.ID
	plan := func(node *Session, _ []tree.ID) (*Plan[view.SentSignals], error) {
		p, ids, err := node.planSignals(ctx, f, d)
		mu.Lock()
		defer mu.Unlock()
		all = append(all, ids...)
		return p, err
	}
	p, err := planNodes(ctx, s, pgdb.SliceOf(f.RootID), (*view.SentSignals).Add, plan)
	if err == nil {
		err = s.ReviewWhere(ctx, f.Where, signalSource(f), false)
	}
	if err != nil {
		return nil, nil, err
	}
	return p, all, deadletter.CheckMatched(p.count, s.MaxMatched)
}

func (s *Session) planSignals(ctx context.Context, f store.SignalFilter, d storetype.Delivery) (*Plan[view.SentSignals], []tree.ID, error) {
	var ids []tree.ID
	f.Limit = store.MaxPage
	for more := true; more; more = f.After != 0 {
		steps, next, err := s.Store.WaitingSignals(ctx, f)
		if errors.Is(err, store.ErrBadFilter) {
			err = invalid(err)
		}
		if err != nil {
			return nil, nil, err
		}
		for _, step := range steps {
			if s.AsOf.IsZero() || step.Since.Before(s.AsOf) {
				ids = append(ids, step.ID)
			}
		}
		f.After = next
	}
	p := newPlan(s, view.SentSignals{DryRun: s.DryRun, Matched: len(ids)}, int64(len(ids)))
	p.Empty = len(ids) == 0
	p.change = func(ctx context.Context) (err error) {
		if p.Result.Delivered, err = signals.SendAll(ctx, pgdb.Of(s.Store), ids, d); err == nil {
			p.Result.Skipped = len(ids) - p.Result.Delivered
		}
		return err
	}
	p.noteApplied = func(r view.SentSignals, err error) error { return withApplied(err, r.Delivered, "step", "answered") }
	assessed, err := signals.AssessMany(ctx, s.db(), ids, d)
	if err := cmp.Or(err, assessed.Admit(d.Strict)); err != nil {
		return nil, nil, err
	}
	p.Result.Findings = gate.Merge(assessed.Findings)
	p.Result.Releases = assessed.Releases
	if p.Result.Unevaluated, err = s.Store.UnevaluatedSignals(ctx, f); err == nil && d.Reject {
		p.Result.Failing, p.Result.FailureJobs, err = effectsOfRejection(ctx, s.db(), ids...)
	}
	return p, ids, err
}
