package store

import (
	"context"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
)

// Kinds of bulk operation on live jobs and trees.
const (
	BulkCancel   = bulk.KindCancel   // as [Store.Cancel]
	BulkHold     = bulk.KindHold     // as [Store.Hold]
	BulkRelease  = bulk.KindRelease  // as [Store.Release]
	BulkPriority = bulk.KindPriority // as [Store.SetPriority]
	BulkRunNow   = bulk.KindRunNow   // as [Store.RunNow]
	BulkMove     = bulk.KindMove     // as [Store.Move]
)

// ErrAllJobs is returned for a bulk operation on live jobs whose filter is empty, unless All is set.
var ErrAllJobs = control.ErrAllJobs

// JobBulkSpec defines a bulk operation on live jobs or trees. Its Check method validates it. Fields:
//
//   - Kind ([dlqtype.BulkKind]): [BulkCancel], [BulkHold], [BulkRelease], [BulkPriority], [BulkRunNow] or [BulkMove].
//   - Scope ([Scope]): [ScopeJob] selects jobs, [ScopeBranch] jobs with their descendants, and [ScopeTree] trees.
//   - Filter ([storetype.JobFilter]): the selection. Exactly one of Filter and IDs must be set.
//   - IDs ([]tree.ID): at most [dlq.MaxBulkIDs] jobs. A tree may be named by any of its jobs.
//   - Priority (int): for BulkPriority.
//   - To ([storetype.MoveTarget]): for BulkMove, which may fail with [ErrMoveRefused].
//   - Pace (float64): jobs per second, from one per day to [dlq.MaxBulkPace]; zero means no limit. A cancelled tree or branch
//     counts as one.
//   - MaxMatched (*int64): if not nil and more entries match, nothing is changed and the error wraps [dlq.ErrTooManyMatches].
//   - Owner (string): stored with the operation, for a front end that decides who may control it.
type JobBulkSpec = bulk.JobBulkSpec

// JobBulkCounts counts what a [JobBulkSpec] selects. Fields:
//
//   - Matched (int64): jobs or, with [ScopeTree], trees.
//   - Parents (int64): matches that have live children.
//   - Jobs (int64): the matching jobs, or all live jobs of the matching branches or trees.
//   - Ready, Scheduled, Running, Waiting (int64): these jobs by state.
//   - Held (int64): those on hold, in any state.
//   - NotLive ([]NotLiveError): named jobs or trees that are not live.
//   - Above ([FinalizersAbove]): only for a cancellation of jobs or branches.
//   - Childless (int64): roots that a filter for trees leaves out, because it names no kind and they have had no children.
//   - ChildlessKinds ([]ChildlessKind): the same by kind, most frequent first.
//   - Lifts ([]Pause): the holds that a release would lift, by actor and reason, oldest first.
//   - Findings ([]tree.Finding): for a release, the steps that it would let run on outdated work.
//   - Unevaluated (int64): jobs or trees that are left out because the filter's Where cannot be evaluated for them.
//   - Runs ([]tree.ID): the first ten runs of pipeline files to which the matches belong.
//   - Pipelines (int64): for a move to another queue, the runs of Go pipelines that have begun. The jobs that these add later follow
//     them, unless a stage names its queue or is running.
//   - FailureJobs (*tree.FailurePreview): the failure jobs that a cancellation would start, or nil.
//   - FailureJobsLeft (*tree.FailurePreview): the failure jobs that a move leaves in other queues, or nil.
type JobBulkCounts = control.SelectionCounts

// ChildlessKind counts the roots of one kind that a filter for trees leaves out. Fields:
//
//   - Kind (string): their kind. A filter that names it selects them.
//   - Jobs (int64): their number.
//   - IDs ([]tree.ID): the first three.
type ChildlessKind = control.ChildlessKind

// FinalizersAbove describes the finalizers that would lose a child to a cancellation, and are not selected themselves. Fields:
//
//   - Run (int64): would run without the child, once nothing else blocks them.
//   - Cancelled (int64): all other jobs that would be cancelled: those that require the child ([tree.OnMissing]) or depend on
//     it, and their descendants.
//   - First ([]FinalizerAbove): up to ten of each sort.
type FinalizersAbove = control.FinalizersAbove

// FinalizerAbove is one of [FinalizersAbove]. Fields:
//
//   - ID (tree.ID): the job.
//   - Kind (string): its kind.
//   - Cancelled (bool): false if it would run.
type FinalizerAbove = control.FinalizerAbove

// CountJobBulk counts what [Store.StartJobBulk] would select now, and changes nothing. A filter may read all live jobs.
// Errors: [ErrAllJobs], [ErrBadFilter].
func (s *Store) CountJobBulk(ctx context.Context, spec JobBulkSpec) (JobBulkCounts, error) {
	return bulk.CountJobBulk(ctx, s.db, spec)
}

// StartJobBulk starts a bulk operation on live jobs or trees. It stores the ids that match now: jobs that match later are
// not included, and those that stop matching still are. Reapers or [dlq.Letters.Run] do the work, so it outlives the caller.
// Errors: [ErrAllJobs], [ErrBadFilter]; [*storetype.HasChildrenError] if [ScopeJob] is to cancel a job with live children.
func (s *Store) StartJobBulk(ctx context.Context, spec JobBulkSpec, by By) (*dlq.Bulk, error) {
	return bulk.StartJobBulk(ctx, s.db, spec, by)
}
