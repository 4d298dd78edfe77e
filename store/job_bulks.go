package store

import (
	"context"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Kinds of bulk operation on live jobs and trees.
const (
	BulkCancel   dlqtype.BulkKind = bulk.KindCancel   // as [Store.Cancel]
	BulkHold     dlqtype.BulkKind = bulk.KindHold     // as [Store.Hold]
	BulkRelease  dlqtype.BulkKind = bulk.KindRelease  // as [Store.Release]
	BulkPriority dlqtype.BulkKind = bulk.KindPriority // as [Store.SetPriority]
	BulkRunNow   dlqtype.BulkKind = bulk.KindRunNow   // as [Store.RunNow]
	BulkMove     dlqtype.BulkKind = bulk.KindMove     // as [Store.Move]
)

// ErrAllJobs is returned for a bulk operation on live jobs whose filter is empty, unless All is set.
var ErrAllJobs = control.ErrAllJobs

// JobBulkSpec defines a bulk operation on live jobs or trees.
type JobBulkSpec struct {
	Kind     dlqtype.BulkKind    // [BulkCancel], [BulkHold], [BulkRelease], [BulkPriority], [BulkRunNow] or [BulkMove]
	Scope    storetype.Scope     // [ScopeJob] selects jobs, [ScopeBranch] jobs with their descendants, and [ScopeTree] trees
	Filter   storetype.JobFilter // the selection. Exactly one of Filter and IDs must be set.
	IDs      []tree.ID           // at most 10,000 jobs. A tree may be named by any of its jobs.
	Priority int                 // for BulkPriority
	// Pace is jobs per second, from one per day to 1,000,000; zero means no limit. A cancelled tree or branch counts as one.
	Pace       float64
	MaxMatched *int64               // if not nil and more entries match, nothing is changed and the error wraps [dlq.ErrTooManyMatches]
	Owner      string               // stored with the operation, for a front end that decides who may control it
	To         storetype.MoveTarget // for BulkMove, which may fail with [ErrMoveRefused]
}

// Check validates the spec without using the database.
func (s JobBulkSpec) Check() error { return bulk.JobBulkSpec(s).Check() }

// StartJobBulk starts a bulk operation on live jobs or trees. It stores the ids that match now: jobs that match later are
// not included, and those that stop matching still are. Reapers or [dlq.Letters.Run] do the work, so it outlives the caller.
// Errors: [ErrAllJobs], [ErrBadFilter]; [*storetype.HasChildrenError] if [ScopeJob] is to cancel a job with live children.
func (s *Store) StartJobBulk(ctx context.Context, spec JobBulkSpec, by By) (*dlq.Bulk, error) {
	return twin.Result[*dlq.Bulk](bulk.StartJobBulk(ctx, s.db, bulk.JobBulkSpec(spec), by))
}
