package dlq

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/backoff"
	"github.com/coppicehq/coppice/internal/store/deadletter"
)

// ErrNoBulk is wrapped by the error returned for a bulk operation that does not exist.
var ErrNoBulk = deadletter.ErrNoBulk

// Start creates a bulk operation. It is stored in the database and executed by reapers or by [Letters.Run] in
// any process, so it outlives the caller. Errors: [ErrAll], [ErrBadFilter].
func (l *Letters) Start(ctx context.Context, by By, spec BulkSpec) (*Bulk, error) {
	return deadletter.StartBulk(ctx, l.db, spec, by)
}

// Bulk returns a bulk operation. Errors: [ErrNoBulk].
func (l *Letters) Bulk(ctx context.Context, id BulkID) (*Bulk, error) {
	return deadletter.GetBulk(ctx, l.db, id)
}

// Bulks lists the bulk operations with ids less than before, newest first. If before is zero, it starts with
// the newest. limit ranges from 1 to [MaxPage]; zero or less means 100.
func (l *Letters) Bulks(ctx context.Context, before BulkID, limit int) ([]Bulk, error) {
	return deadletter.Bulks(ctx, l.db, before, limit)
}

// Pause suspends a bulk operation until it is resumed or cancelled. It returns false if the operation was
// already paused or has ended. Errors: [ErrNoBulk].
func (l *Letters) Pause(ctx context.Context, by By, id BulkID) (bool, error) {
	return deadletter.PauseBulk(ctx, l.db, id, by)
}

// Resume continues a paused bulk operation. It returns false if it was not paused. Errors: [ErrNoBulk].
func (l *Letters) Resume(ctx context.Context, by By, id BulkID) (bool, error) {
	return deadletter.ResumeBulk(ctx, l.db, id, by)
}

// Cancel ends a bulk operation without undoing its completed steps. It returns false if the operation had
// already ended. Errors: [ErrNoBulk].
func (l *Letters) Cancel(ctx context.Context, by By, id BulkID) (bool, error) {
	return deadletter.CancelBulk(ctx, l.db, id, by)
}

// pollInterval is how often Run polls an operation that is waiting for its rate limit, in case it was ended elsewhere.
const pollInterval = time.Second

// Run executes a bulk operation until it ends. If progress is not nil, it is called after each
// step. While the operation is paused or another process is executing it, Run polls it.
//
// If ctx ends, Run returns its error and leaves the operation for a reaper or another Run to continue. It is
// safe to call Run again after any error. Errors: [ErrNoBulk].
func (l *Letters) Run(ctx context.Context, id BulkID, progress func(Bulk)) (*Bulk, error) {
	var wait time.Duration
	for {
		if err := backoff.Sleep(ctx, wait); err != nil {
			return nil, err
		}
		step, err := deadletter.StepBulk(ctx, l.db, id)
		if err != nil {
			return nil, err
		}
		if progress != nil {
			progress(step.Bulk)
		}
		if step.State.Ended() {
			return &step.Bulk, nil
		}
		wait = min(step.Wait, pollInterval)
	}
}
