package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/control"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// Swept is the result of a sweep.
type Swept = settle.Swept

// Cancelled is the result of a cancellation, or of sending jobs to the dead-letter queue by hand.
type Cancelled = control.CancelResult

// HasChildrenError is returned for [ScopeJob] if the job has live children.
type HasChildrenError = control.HasChildrenError

// Cancel cancels a job and its descendants. Jobs that are not running go to the history as cancelled. Running jobs are
// asked to stop and are cancelled when their handlers return, or completed if these return no error. Dead letters are
// unaffected. Parents outside the scope count a cancelled child as settled. [ScopeTree] cancels the whole tree, even if
// the job itself has ended; [ScopeJob] is refused for a job with live children.
//
// Large trees take several transactions. When Cancel returns nil, everything that was not running has ended. After an
// error it may be partly done, and reapers finish it. Errors: [*NotLiveError], [*HasChildrenError], database errors.
//
// Locks: docs/internals/settle.md, Closing.
func (s *Store) Cancel(ctx context.Context, id tree.ID, scope Scope, by By) (Cancelled, error) {
	return control.Cancel(ctx, s.db, id, scope, by)
}

// CancelWithProgress is like [Store.Cancel], but calls progress, if not nil, with the running totals after each commit.
// If ctx ends after the first call, reapers finish the cancellation. If it ends earlier, nothing was cancelled, unless
// the connection broke during the first commit.
func (s *Store) CancelWithProgress(ctx context.Context, id tree.ID, scope Scope, by By, progress func(Swept)) (Cancelled, error) {
	return control.CancelWithProgress(ctx, s.db, id, scope, by, progress)
}

// DeadLetter sends a job and everything below it to the dead-letter queue, with [tree.ReasonByHand] as the
// reason and by's reason as the error. Running jobs follow when their handlers return, unless they complete.
// Parents outside the scope count a dead child. Scopes, progress, errors and locks are those of
// [Store.CancelWithProgress].
func (s *Store) DeadLetter(ctx context.Context, id tree.ID, scope Scope, by By, progress func(Swept)) (Cancelled, error) {
	return control.DeadLetter(ctx, s.db, id, scope, by, progress)
}

// Steered is the result of [Store.Hold], [Store.Release], [Store.RunNow] and [Store.SetPriority].
type Steered = control.UpdateResult

// Hold keeps live jobs from starting until they are released. Running jobs continue, and are held if they return to
// their queue. Claimed but unstarted jobs are returned without consuming an attempt. A held finalizer stays held after
// its children have settled. With [ScopeBranch] and [ScopeTree], descendants added later are held too.
//
// Locks: jobs by ascending id, in chunks. Errors: [*NotLiveError]; [*LockedError] if another transaction keeps a job
// locked for two seconds, in which case earlier chunks remain held.
func (s *Store) Hold(ctx context.Context, id tree.ID, scope Scope, by By) (Steered, error) {
	return control.Hold(ctx, s.db, id, scope, by)
}

// Release lifts holds. An open job's time to be sealed restarts, for at most a day. Locks and errors: as Hold.
func (s *Store) Release(ctx context.Context, id tree.ID, scope Scope, by By) (Steered, error) {
	return control.Release(ctx, s.db, id, scope, by)
}

// RunNow makes scheduled jobs ready immediately, including those waiting for a retry. A waiting finalizer with a later
// due time will run as soon as its children have settled. Holds, pauses, groups and limits still apply. Locks and
// errors: as Hold.
func (s *Store) RunNow(ctx context.Context, id tree.ID, scope Scope, by By) (Steered, error) {
	return control.RunNow(ctx, s.db, id, scope, by)
}

// SetPriority changes the priority of jobs to a value from [tree.MinPriority] to [tree.MaxPriority]. For a running job
// it takes effect if the job returns to its queue. Locks and errors: as Hold.
func (s *Store) SetPriority(ctx context.Context, id tree.ID, scope Scope, priority int, by By) (Steered, error) {
	return control.SetPriority(ctx, s.db, id, scope, priority, by)
}

// Scope says how much of a tree an operation applies to. Only live jobs are affected.
type Scope = control.Scope

// The scopes of an operation.
const (
	ScopeJob    = control.ScopeJob    // the job
	ScopeBranch = control.ScopeBranch // the job and everything below it
	ScopeTree   = control.ScopeTree   // the job's whole tree, even if the job itself is no longer live
)

// NotLiveError is returned by operations on a job, or a tree, that is not live.
type NotLiveError = control.NotLiveError

// Reach counts the live jobs that an operation would affect.
type Reach = control.ScopeCounts

// Reach counts the jobs that an operation with this scope would affect now. It reads each of them, using jobs_tree and
// jobs_pkey, and takes no locks. Errors: [*NotLiveError].
func (s *Store) Reach(ctx context.Context, id tree.ID, scope Scope) (Reach, error) {
	return control.CountScope(ctx, s.db, id, scope)
}
