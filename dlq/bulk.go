package dlq

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/util/twin"
)

// ErrNoBulk is wrapped by the error returned for a bulk operation that does not exist.
var ErrNoBulk = bulk.ErrNoBulk

// Start creates a bulk operation. It is stored in the database and executed by reapers or by [Letters.Run] in
// any process, so it outlives the caller. [Letters.PlanMatching] and [Letters.PlanCanary] give the findings of a retry.
// Errors: [ErrAll], [ErrBadFilter], [tree.ErrStrict].
func (l *Letters) Start(ctx context.Context, by By, spec BulkSpec) (*Bulk, error) {
	return newBulk(bulk.Start(ctx, l.db, twin.Of[bulk.Spec](spec), by))
}

// Bulk returns a bulk operation. Errors: [ErrNoBulk].
func (l *Letters) Bulk(ctx context.Context, id dlqtype.BulkID) (*Bulk, error) {
	return newBulk(bulk.Get(ctx, l.db, id))
}

// Bulks lists the bulk operations with ids less than before, newest first. If before is zero, it starts with
// the newest. limit ranges from 1 to [MaxPage]; zero or less means 100.
func (l *Letters) Bulks(ctx context.Context, before dlqtype.BulkID, limit int) ([]Bulk, error) {
	return twin.Result[[]Bulk](bulk.List(ctx, l.db, before, limit))
}

// Pause suspends a bulk operation until it is resumed or cancelled. It returns false if the operation was
// already paused or has ended. Errors: [ErrNoBulk].
func (l *Letters) Pause(ctx context.Context, by By, id dlqtype.BulkID) (bool, error) {
	return bulk.Pause(ctx, l.db, id, by)
}

// Resume continues a paused bulk operation. It returns false if it was not paused. Errors: [ErrNoBulk].
func (l *Letters) Resume(ctx context.Context, by By, id dlqtype.BulkID) (bool, error) {
	return bulk.Resume(ctx, l.db, id, by)
}

// Cancel ends a bulk operation without undoing its completed steps. It returns false if the operation had
// already ended. Errors: [ErrNoBulk].
func (l *Letters) Cancel(ctx context.Context, by By, id dlqtype.BulkID) (bool, error) {
	return bulk.Cancel(ctx, l.db, id, by)
}

// Run executes a bulk operation until it ends. If progress is not nil, it is called after each
// step, or after two that ran at once: a retry of single jobs uses a second connection if the pool has two to spare
// and no jobs are being inserted. While the operation is paused or another process is executing it, Run polls it.
//
// An operation that stops or refuses entries causes no error here. Call the Err method of the [Bulk]. Only a retry with the
// option Strict is then returned with [tree.ErrStrict].
//
// If ctx ends, Run returns its error and leaves the operation for a reaper or another Run to continue. It is
// safe to call Run again after any error. Errors: [ErrNoBulk].
func (l *Letters) Run(ctx context.Context, id dlqtype.BulkID, progress func(Bulk)) (*Bulk, error) {
	return failIfStrict(bulk.Run(ctx, l.db, id, reporting[bulk.Bulk](progress)))
}

// Wait is like [Letters.Run], but for a retry it then waits until the [BulkOutcomes] are final. It returns earlier if every
// job of the retry that is still live is held, stalled or awaiting a signal, because those need a person.
// For a rerun, it waits until the new trees have ended or stalled. progress is also called after each count.
func (l *Letters) Wait(ctx context.Context, id dlqtype.BulkID, progress func(Bulk)) (*Bulk, error) {
	return failIfStrict(bulk.WaitOutcomes(ctx, l.db, id, reporting[bulk.Bulk](progress)))
}

func failIfStrict(b *bulk.Bulk, err error) (*Bulk, error) {
	if err == nil {
		err = bulk.StrictRetryError(b)
	}
	return newBulk(b, err)
}

// CountOutcomes is like [Letters.Bulk], but counts the outcomes of a retry now instead of returning a reaper's last count.
// Unless they are final, it reads all live jobs and the history since the retry began. Errors: [ErrNoBulk].
func (l *Letters) CountOutcomes(ctx context.Context, id dlqtype.BulkID) (*Bulk, error) {
	return newBulk(bulk.CountOutcomes(ctx, l.db, id))
}
