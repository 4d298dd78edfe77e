package ops

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/store/signals"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// PlanSignals plans sending d to all steps that match f now, and returns them. The session is the sender.
func (s *Session) PlanSignals(ctx context.Context, f store.SignalFilter, d store.Delivery) (*Plan[view.SentSignals], []tree.ID, error) {
	if f.Name == "" {
		return nil, nil, invalid(errors.New("the signal's name is required"))
	}
	d.Name, d.Actor, d.Note = f.Name, s.By.Actor, s.By.Reason
	if err := signals.Check(s.db(), d); err != nil {
		return nil, nil, invalid(err)
	}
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
		if p.Result.Delivered, err = s.Store.SendSignals(ctx, ids, d); err == nil {
			p.Result.Skipped = len(ids) - p.Result.Delivered
		}
		return partly(err, p.Result.Delivered, "step", "answered")
	}
	return p, ids, deadletter.CheckMatched(p.count, s.MaxMatched)
}
