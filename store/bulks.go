package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/deadletter"
)

// Bulk returns a bulk operation, which package dlq or [Store.StartJobBulk] has started. Errors: [ErrNoBulk].
func (s *Store) Bulk(ctx context.Context, id BulkID) (*Bulk, error) {
	return deadletter.GetBulk(ctx, s.db, id)
}

// Bulks lists the bulk operations with ids below before, newest first; zero starts at the newest. limit is 1 to
// [MaxPage], or zero for [DefaultPage].
func (s *Store) Bulks(ctx context.Context, before BulkID, limit int) ([]Bulk, error) {
	return deadletter.Bulks(ctx, s.db, before, limit)
}

// RunBulk executes a bulk operation until it ends, and calls progress, if not nil, after each step. If ctx ends first,
// reapers continue the operation. Errors: [ErrNoBulk].
func (s *Store) RunBulk(ctx context.Context, id BulkID, progress func(Bulk)) (*Bulk, error) {
	return deadletter.RunBulk(ctx, s.db, id, progress)
}

// PauseBulk pauses a bulk operation until it is resumed or cancelled. It returns false if the operation was already
// paused or has ended. Errors: [ErrNoBulk].
func (s *Store) PauseBulk(ctx context.Context, id BulkID, by By) (bool, error) {
	return deadletter.PauseBulk(ctx, s.db, id, by)
}

// ResumeBulk resumes a bulk operation. It returns false if it was not paused. Errors: [ErrNoBulk].
func (s *Store) ResumeBulk(ctx context.Context, id BulkID, by By) (bool, error) {
	return deadletter.ResumeBulk(ctx, s.db, id, by)
}

// CancelBulk ends a bulk operation without undoing its work. It returns false if it had already ended. Errors: [ErrNoBulk].
func (s *Store) CancelBulk(ctx context.Context, id BulkID, by By) (bool, error) {
	return deadletter.CancelBulk(ctx, s.db, id, by)
}

// ErrNoBulk is wrapped by the error returned for a bulk operation that does not exist.
var ErrNoBulk = deadletter.ErrNoBulk

// Types of bulk operations. Each is identical to a type of package dlq, which documents its fields and methods.
type (
	// Bulk is [github.com/coppicehq/coppice/dlq.Bulk]: the parameters and progress of a bulk operation.
	Bulk = deadletter.Bulk
	// BulkID identifies a bulk operation. It is an int64; ids start at 1 and ascend.
	BulkID = deadletter.BulkID
	// BulkKind is what a bulk operation does, as a string.
	BulkKind = deadletter.BulkKind
	// BulkState is the state of a bulk operation, as a string. Its Ended method reports whether the state is final.
	BulkState = deadletter.BulkState
	// BulkSpec is [github.com/coppicehq/coppice/dlq.BulkSpec]: the definition of a bulk operation.
	BulkSpec = deadletter.BulkSpec
	// Canary is [github.com/coppicehq/coppice/dlq.Canary]: the trees that a bulk retry tries first.
	Canary = deadletter.Canary
	// BulkStop is [github.com/coppicehq/coppice/dlq.BulkStop]: the stop condition of a bulk retry.
	BulkStop = deadletter.BulkStop
	// BulkSums is [github.com/coppicehq/coppice/dlq.BulkSums]: further totals of a bulk retry.
	BulkSums = deadletter.BulkSums
	// BulkFailure is [github.com/coppicehq/coppice/dlq.BulkFailure]: an entry whose tree the database rejected.
	BulkFailure = deadletter.BulkFailure
	// BulkOutcomes is [github.com/coppicehq/coppice/dlq.BulkOutcomes]: what became of the jobs that a retry restored.
	BulkOutcomes = deadletter.BulkOutcomes
)

// Kinds of bulk operation on dead letters.
const (
	BulkRetry  = deadletter.BulkRetry
	BulkDelete = deadletter.BulkDelete
)

// States of a bulk operation. The last three are final.
const (
	BulkRunning   = deadletter.BulkRunning
	BulkCanary    = deadletter.BulkCanary    // restoring the canary's trees or waiting for their outcome
	BulkPaused    = deadletter.BulkPaused    // paused on request, until resumed
	BulkStopped   = deadletter.BulkStopped   // stopped by its canary or stop condition
	BulkCancelled = deadletter.BulkCancelled // cancelled on request
	BulkDone      = deadletter.BulkDone
)

// Limits and defaults of a [BulkSpec].
const (
	MaxBulkIDs          = deadletter.MaxBulkIDs          // 10,000
	MaxBulkPace         = deadletter.MaxBulkPace         // 1,000,000 dead letters per second
	MaxCanaryTrees      = deadletter.MaxCanaryTrees      // 1,000
	MinCanaryWithin     = deadletter.MinCanaryWithin     // one second
	MaxCanaryWithin     = deadletter.MaxCanaryWithin     // tree.MaxDuration
	DefaultCanaryWithin = deadletter.DefaultCanaryWithin // ten minutes
	DefaultStopAfter    = deadletter.DefaultStopAfter    // 100 jobs
)
