package engine

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Delivery is a signal for a step that waits ([tree.WaitFor]).
type Delivery = storetype.Delivery

// SendSignal sends a signal to a step that waits for it ([tree.WaitFor]), given the id of the step, of an ancestor or of
// its tree. If the step does not exist yet, a job that expects the signal ([tree.Expect]) keeps it. It is safe to repeat.
//
// In the caller's transaction ([Client.InTx]), the signal takes effect at the commit. The step's parent stays locked until
// then, so commit soon. The transaction remains usable after an error.
//
// Errors: [store.ErrNotFound], [store.ErrUnknownSignal], [store.ErrSignalRefused], [store.ErrInvalidSignal], or a database
// error.
func (i Inserter) SendSignal(ctx context.Context, to tree.ID, d Delivery) (storetype.SignalReceipt, error) {
	if err := i.findJob(ctx, to); err != nil {
		return storetype.SignalReceipt{}, fmt.Errorf("coppice: send a signal to job %d: %w", to, err)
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
