package dlq

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/store"
)

// ErrNoBulk is wrapped by the error returned for a bulk operation that does not exist.
var ErrNoBulk = store.ErrNoBulk

// Kinds of bulk operation, for [BulkSpec].
const (
	BulkRetry  = store.BulkRetry  // as [Letters.Retry]
	BulkDelete = store.BulkDelete // as [Letters.Delete]
)

// Types for bulk operations. Their fields are documented in package store.
type (
	// Bulk holds the parameters and progress of a bulk operation on dead letters.
	Bulk = store.Bulk
	// BulkID identifies a bulk operation.
	BulkID = store.BulkID
	// BulkSpec defines a bulk operation: its Kind ([BulkRetry] or [BulkDelete]) and the Filter or IDs that select
	// the dead letters. See [store.BulkSpec] for all fields.
	BulkSpec = store.BulkSpec
	// Canary makes a bulk retry restore a few trees first and continue only if enough of them succeed.
	Canary = store.Canary
	// BulkStop stops a bulk retry when too many restored jobs die again.
	BulkStop = store.BulkStop
)

// Start creates a bulk operation. It is stored in the database and executed by reapers or by [Letters.Run] in
// any process, so it outlives the caller. Errors: [ErrAll], [ErrBadFilter].
func (l *Letters) Start(ctx context.Context, by By, spec BulkSpec) (*Bulk, error) {
	return l.store.StartBulk(ctx, spec, by)
}

// Bulk returns a bulk operation. Errors: [ErrNoBulk].
func (l *Letters) Bulk(ctx context.Context, id BulkID) (*Bulk, error) { return l.store.Bulk(ctx, id) }

// Bulks lists the bulk operations with ids less than before, newest first. If before is zero, it starts with
// the newest. limit ranges from 1 to [MaxPage]; zero or less means [store.DefaultPage].
func (l *Letters) Bulks(ctx context.Context, before BulkID, limit int) ([]Bulk, error) {
	return l.store.Bulks(ctx, before, limit)
}

// Pause suspends a bulk operation until it is resumed or cancelled. It returns false if the operation was
// already paused or has ended. Errors: [ErrNoBulk].
func (l *Letters) Pause(ctx context.Context, by By, id BulkID) (bool, error) {
	return l.store.PauseBulk(ctx, id, by)
}

// Resume continues a paused bulk operation. It returns false if it was not paused. Errors: [ErrNoBulk].
func (l *Letters) Resume(ctx context.Context, by By, id BulkID) (bool, error) {
	return l.store.ResumeBulk(ctx, id, by)
}

// Cancel ends a bulk operation without undoing its completed steps. It returns false if the operation had
// already ended. Errors: [ErrNoBulk].
func (l *Letters) Cancel(ctx context.Context, by By, id BulkID) (bool, error) {
	return l.store.CancelBulk(ctx, id, by)
}

// runLook is how often Run polls an operation that is waiting for its pace, in case it was ended elsewhere.
const runLook = time.Second

// Run executes a bulk operation until it ends. If seen is not nil, it is called with the progress after each
// step. While the operation is paused or another process is executing it, Run polls it.
//
// If ctx ends, Run returns its error and leaves the operation for a reaper or another Run to continue. It is
// safe to call Run again after any error. Errors: [ErrNoBulk].
func (l *Letters) Run(ctx context.Context, id BulkID, seen func(Bulk)) (*Bulk, error) {
	wait := time.NewTimer(0)
	defer wait.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-wait.C:
		}
		got, err := l.store.StepBulk(ctx, id)
		if err != nil {
			return nil, err
		}
		if seen != nil {
			seen(got.Bulk)
		}
		if got.State.Ended() {
			return &got.Bulk, nil
		}
		wait.Reset(min(got.Wait, runLook))
	}
}
