package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/live/signals"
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
	return signals.SendAndWake(ctx, s.db, to, d)
}

// SignalFilter selects the steps that wait for a signal. The zero value selects the first page of all.
type SignalFilter struct {
	RootID tree.ID  // only in this tree
	Name   string   // only for this signal
	Queues []string // only in these queues; nil: in any
	After  tree.ID  // only with higher ids
	Limit  int      // at most [MaxPage]; zero means [DefaultPage]
	Where  []string // conditions such as "root.args.site=7" (docs/reference/selecting.md); see also [Store.UnevaluatedSignals]
}

// WaitingSignals lists the steps that wait for a signal, oldest first, and returns the After of the next page, or 0. It
// reads all open jobs, unless the filter names a small tree. Errors: [ErrBadFilter].
func (s *Store) WaitingSignals(ctx context.Context, f SignalFilter) ([]storetype.WaitingSignal, tree.ID, error) {
	return signals.List(ctx, s.db, signals.Filter(f))
}
