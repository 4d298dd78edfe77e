package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The error of a signal that changed nothing wraps one of these, or [ErrNotFound].
var (
	// ErrInvalidSignal means that the name, payload, actor or note is invalid.
	ErrInvalidSignal = signals.ErrInvalid
	// ErrUnknownSignal means that no job waits for a signal of that name or expects it ([tree.Expect]).
	ErrUnknownSignal = signals.ErrUnknown
	// ErrSignalRefused means that the step is dead, cancelled or already decided the other way, that the tree has ended,
	// or that several jobs match.
	ErrSignalRefused = signals.ErrRefused
)

// SendSignal sends a signal to a step that waits for it, given the id of the step, of an ancestor or of its tree, and wakes
// workers. It reads the job's unfinished descendants, so in a large tree name a job close to the step. It is safe to repeat.
func (s *Store) SendSignal(ctx context.Context, to tree.ID, d storetype.Delivery) (storetype.SignalReceipt, error) {
	receipt, effects, err := signals.Send(ctx, s.db, to, d, false)
	if len(effects.Woken) > 0 {
		_ = notify.Wake(ctx, s.db, effects.Woken) // workers also poll, as do waiting clients
	}
	if len(effects.Ended) > 0 {
		_ = notify.JobsEnded(ctx, s.db, effects.Ended)
	}
	return receipt, err
}

// SendSignals is [Store.SendSignal] for each of the steps, such as those from [Store.WaitingSignals]. It skips those that no longer
// wait, and returns how many got the signal, even after an error. With Strict, it sends none if one has a finding or would be
// skipped, and fails afterwards if one stops waiting meanwhile.
func (s *Store) SendSignals(ctx context.Context, steps []tree.ID, d storetype.Delivery) (delivered int, err error) {
	if d.Strict {
		assessed, err := signals.AssessMany(ctx, s.db, steps, d)
		if err := cmp.Or(err, assessed.Admit(true)); err != nil {
			return 0, err
		}
		if _, err := signalEach(ctx, steps, d, s.PlanSignal); err != nil {
			return 0, fmt.Errorf("%w; no changes made", err)
		}
	}
	return signalEach(ctx, steps, d, s.SendSignal)
}

// signalEach sends or plans a signal for each of the steps, and counts those that take it.
func signalEach(ctx context.Context, steps []tree.ID, d storetype.Delivery,
	send func(context.Context, tree.ID, storetype.Delivery) (storetype.SignalReceipt, error),
) (delivered int, err error) {
	for _, step := range steps {
		switch receipt, err := send(ctx, step, d); {
		case errors.Is(err, ErrSignalRefused), errors.Is(err, ErrNotFound), errors.Is(err, tree.ErrStrict):
		case err != nil:
			return delivered, err
		case receipt.Status == storetype.SignalDelivered:
			delivered++
		}
	}
	if skipped := len(steps) - delivered; skipped > 0 {
		return delivered, gate.Strict(d.Strict, nil, human.Plural(skipped, "step"))
	}
	return delivered, nil
}

// PlanSignal is a dry run of [Store.SendSignal].
func (s *Store) PlanSignal(ctx context.Context, to tree.ID, d storetype.Delivery) (storetype.SignalReceipt, error) {
	receipt, _, err := signals.Send(ctx, s.db, to, d, true)
	return receipt, err
}

// SignalFilter selects the steps that wait for a signal. The zero value selects the first page of all. Its fields are:
//
//	RootID tree.ID  // only in this tree
//	Name   string   // only for this signal
//	Queues []string // only in these queues; nil: in any
//	After  tree.ID  // only with higher ids
//	Limit  int      // at most MaxPage; zero means DefaultPage
//	Where  []string // conditions such as "root.args.site=7" (docs/reference/selecting.md); see also [Store.UnevaluatedSignals]
type SignalFilter = signals.Filter

// WaitingSignals lists the steps that wait for a signal, oldest first, and returns the After of the next page, or 0. It
// reads all open jobs, unless the filter names a small tree. Errors: [ErrBadFilter].
func (s *Store) WaitingSignals(ctx context.Context, f SignalFilter) ([]storetype.WaitingSignal, tree.ID, error) {
	return signals.List(ctx, s.db, f)
}
