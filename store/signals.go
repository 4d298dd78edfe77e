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
	"github.com/coppicehq/coppice/tree"
)

// Delivery is a signal for a step that waits ([tree.WaitFor]). Its fields are:
//
//	Name    string // of the signal; optional if it is sent to the step itself
//	Payload any    // the step's result, of at most tree.MaxSignalPayloadBytes as JSON; nil: none
//	Reject  bool   // make the step a dead letter instead; a rejection has no payload
//	Actor   string // the sender, for the audit log; required
//	Note    string // for the audit log, and the error of a rejected step; optional
//	Strict  bool   // send nothing if there is a finding, and fail with tree.ErrStrict
type Delivery = signals.Delivery

// SignalStatus says what became of a signal.
type SignalStatus = signals.Status

// The statuses of a [SignalReceipt].
const (
	SignalDelivered = signals.Delivered // it completed or rejected the step
	SignalKept      = signals.Kept      // the step does not exist yet, and gets the signal when it is inserted
	SignalRepeated  = signals.Repeated  // it was sent before; nothing changed, even if the payload differs
)

// SignalReceipt is the result of sending a signal. Its fields are:
//
//	Status SignalStatus
//	Name   string
//	JobID  tree.ID   // the step, or the job that keeps the signal
//	RootID tree.ID
//	Actor  string    // the sender; of a repeated signal, the first one
//	SentAt time.Time // likewise, by the database's clock
//	Woken  []string  // queues in which jobs became ready
//
// Its field Corrected (bool) is set if a delivered signal replaced a payload that the step's parent had failed on.
// In the run of a schedule, its Findings method says if the steps that follow would, for example, run on outdated work. Its Releases
// method returns those of them that are in other runs.
type SignalReceipt = signals.Receipt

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
func (s *Store) SendSignal(ctx context.Context, to tree.ID, d Delivery) (SignalReceipt, error) {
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
func (s *Store) SendSignals(ctx context.Context, steps []tree.ID, d Delivery) (delivered int, err error) {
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
func signalEach(ctx context.Context, steps []tree.ID, d Delivery,
	send func(context.Context, tree.ID, Delivery) (SignalReceipt, error),
) (delivered int, err error) {
	for _, step := range steps {
		switch receipt, err := send(ctx, step, d); {
		case errors.Is(err, ErrSignalRefused), errors.Is(err, ErrNotFound), errors.Is(err, tree.ErrStrict):
		case err != nil:
			return delivered, err
		case receipt.Status == SignalDelivered:
			delivered++
		}
	}
	if skipped := len(steps) - delivered; skipped > 0 {
		return delivered, gate.Strict(d.Strict, nil, human.Plural(skipped, "step"))
	}
	return delivered, nil
}

// PlanSignal is a dry run of [Store.SendSignal].
func (s *Store) PlanSignal(ctx context.Context, to tree.ID, d Delivery) (SignalReceipt, error) {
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

// WaitingSignal is a step that waits for a signal. Its fields are:
//
//	ID        tree.ID
//	RootID    tree.ID
//	ParentID  tree.ID    // 0: a root
//	Name      string
//	Prompt    string
//	Queue     string
//	RootKind  string     // the kind of the tree's root, if that is live
//	Since     time.Time  // its insert or retry
//	TimeoutAt *time.Time // nil: it has no timeout, or is held
//	Held      bool
type WaitingSignal = signals.Step

// WaitingSignals lists the steps that wait for a signal, oldest first, and returns the After of the next page, or 0. It
// reads all open jobs, unless the filter names a small tree. Errors: [ErrBadFilter].
func (s *Store) WaitingSignals(ctx context.Context, f SignalFilter) ([]WaitingSignal, tree.ID, error) {
	return signals.List(ctx, s.db, f)
}
