package store

import (
	"context"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
)

// Bulk returns a bulk operation, which package dlq, [Store.StartJobBulk] or [Store.StartRerunBulk] has started. Errors: [ErrNoBulk].
func (s *Store) Bulk(ctx context.Context, id BulkID) (*Bulk, error) {
	return bulk.Get(ctx, s.db, id)
}

// Bulks lists the bulk operations with ids below before, newest first; zero starts at the newest. limit is 1 to
// [MaxPage], or zero for [DefaultPage].
func (s *Store) Bulks(ctx context.Context, before BulkID, limit int) ([]dlq.Bulk, error) {
	return bulk.List(ctx, s.db, before, limit)
}

// RunBulk executes a bulk operation until it ends, and calls progress, if not nil, after each step. If ctx ends first,
// reapers continue the operation. Errors: [ErrNoBulk].
func (s *Store) RunBulk(ctx context.Context, id BulkID, progress func(Bulk)) (*Bulk, error) {
	return bulk.Run(ctx, s.db, id, progress)
}

// PauseBulk pauses a bulk operation until it is resumed or cancelled. It returns false if the operation was already
// paused or has ended. Errors: [ErrNoBulk].
func (s *Store) PauseBulk(ctx context.Context, id BulkID, by By) (bool, error) {
	return bulk.Pause(ctx, s.db, id, by)
}

// ResumeBulk resumes a bulk operation. It returns false if it was not paused. Errors: [ErrNoBulk].
func (s *Store) ResumeBulk(ctx context.Context, id BulkID, by By) (bool, error) {
	return bulk.Resume(ctx, s.db, id, by)
}

// CancelBulk ends a bulk operation without undoing its work. It returns false if it had already ended. Errors: [ErrNoBulk].
func (s *Store) CancelBulk(ctx context.Context, id BulkID, by By) (bool, error) {
	return bulk.Cancel(ctx, s.db, id, by)
}

// ErrNoBulk is wrapped by the error returned for a bulk operation that does not exist.
var ErrNoBulk = bulk.ErrNoBulk

// Types of bulk operations. Each is identical to a type of package dlq, which documents its fields and methods.
type (
	// Bulk is [github.com/coppicehq/coppice/dlq.Bulk]: the parameters and progress of a bulk operation.
	Bulk = bulk.Bulk
	// BulkID identifies a bulk operation. It is an int64; ids start at 1 and ascend.
	BulkID = bulk.ID
	// BulkKind is what a bulk operation does, as a string.
	BulkKind = bulk.Kind
	// BulkState is the state of a bulk operation, as a string. Its Ended method reports whether the state is final.
	BulkState = bulk.State
	// BulkSpec is [github.com/coppicehq/coppice/dlq.BulkSpec]: the definition of a bulk operation.
	BulkSpec = bulk.Spec
	// Canary is [github.com/coppicehq/coppice/dlq.Canary]: the trees that a bulk retry tries first.
	Canary = bulk.Canary
	// BulkStop is [github.com/coppicehq/coppice/dlq.BulkStop]: the stop condition of a bulk retry.
	BulkStop = bulk.Stop
	// BulkSums is [github.com/coppicehq/coppice/dlq.BulkSums]: further totals of a bulk retry.
	BulkSums = bulk.Sums
	// BulkFailure is [github.com/coppicehq/coppice/dlq.BulkFailure]: an entry whose tree the database rejected.
	BulkFailure = bulk.Failure
	// BulkOutcomes is [github.com/coppicehq/coppice/dlq.BulkOutcomes]: what became of the jobs that a retry restored.
	BulkOutcomes = bulk.Outcomes
)

// Kinds of bulk operation on dead letters.
const (
	BulkRetry  = bulk.KindRetry
	BulkDelete = bulk.KindDelete
)

// States of a bulk operation. The last three are final.
const (
	BulkRunning   = bulk.StateRunning
	BulkCanary    = bulk.StateCanary    // restoring the canary's trees or waiting for their outcome
	BulkPaused    = bulk.StatePaused    // paused on request, until resumed
	BulkStopped   = bulk.StateStopped   // stopped by its canary or stop condition
	BulkCancelled = bulk.StateCancelled // cancelled on request
	BulkDone      = bulk.StateDone
)

// Limits and defaults of a [BulkSpec].
const (
	MaxBulkIDs          = bulk.MaxIDs              // 10,000
	MaxBulkPace         = bulk.MaxPace             // 1,000,000 dead letters per second
	MaxCanaryTrees      = bulk.MaxCanaryTrees      // 1,000
	MinCanaryWithin     = bulk.MinCanaryWithin     // one second
	MaxCanaryWithin     = bulk.MaxCanaryWithin     // ten years
	DefaultCanaryWithin = bulk.DefaultCanaryWithin // ten minutes
	DefaultStopAfter    = bulk.DefaultStopAfter    // 100 jobs
)
