package engine

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/store"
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
type Delivery = store.Delivery

// SignalReceipt is the result of [Inserter.SendSignal]. Its fields are:
//
//	Status store.SignalStatus // store.SignalDelivered, store.SignalKept or store.SignalRepeated
//	Name   string
//	JobID  tree.ID            // the step, or the job that keeps the signal until the step is inserted
//	RootID tree.ID
//	Actor  string             // the sender; of a repeated signal, the first one
//	SentAt time.Time          // likewise, by the database's clock
//	Woken  []string           // queues in which jobs became ready
//
// Its field Corrected (bool) is set if a delivered signal replaced a payload that the step's parent had failed on.
// In the run of a schedule, its Findings method says if the steps that follow would, for example, run on outdated work. Its Releases
// method returns those of them that are in other runs.
type SignalReceipt = store.SignalReceipt

// SendSignal sends a signal to a step that waits for it ([tree.WaitFor]), given the id of the step, of an ancestor or of
// its tree. If the step does not exist yet, a job that expects the signal ([tree.Expect]) keeps it. It is safe to repeat.
//
// In the caller's transaction ([Client.InTx]), the signal takes effect at the commit. The step's parent stays locked until
// then, so commit soon. The transaction remains usable after an error.
//
// Errors: [store.ErrNotFound], [store.ErrUnknownSignal], [store.ErrSignalRefused], [store.ErrInvalidSignal], or a database
// error.
func (i Inserter) SendSignal(ctx context.Context, to tree.ID, d Delivery) (SignalReceipt, error) {
	if err := i.findJob(ctx, to); err != nil {
		return SignalReceipt{}, fmt.Errorf("coppice: send a signal to job %d: %w", to, err)
	}
	if i.tx != nil {
		receipt, err := signals.SendTx(ctx, i.client.db, i.tx, to, d)
		i.wakeOnCommit(ctx, receipt.Woken)
		return receipt, err
	}
	ctx, end := ignoreStopRequest(ctx) // a rejection may fail the caller's own tree
	defer end()
	receipt, effects, err := signals.Send(ctx, i.client.db, to, d, false)
	i.client.notify(effects.Woken, effects.Ended)
	return receipt, err
}
