package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Scope is the part of a tree that an operation applies to. Only live jobs are affected.
type Scope = storetype.Scope

// The scopes of an operation.
const (
	ScopeJob    = storetype.ScopeJob    // the job
	ScopeBranch = storetype.ScopeBranch // the job and its descendants
	ScopeTree   = storetype.ScopeTree   // the job's whole tree, even if the job itself is no longer live
)

// NotLiveError is returned by an operation on a job or tree that has ended or does not exist.
type NotLiveError = storetype.NotLiveError

// Reach counts the live jobs in a scope.
type Reach struct {
	RootID    tree.ID `json:"root_id"` // their tree
	Jobs      int     `json:"jobs"`    // the total of the next four
	Ready     int     `json:"ready"`
	Scheduled int     `json:"scheduled"`
	Running   int     `json:"running"`
	Waiting   int     `json:"waiting"`
	Held      int     `json:"held"` // jobs on hold, in any state
}

// Reach counts the jobs that an operation with this scope would affect now. It changes nothing, and its cost is
// proportional to their number. Errors: [*NotLiveError].
func (s *Store) Reach(ctx context.Context, id tree.ID, scope Scope) (Reach, error) {
	counts, err := control.CountScope(ctx, s.db, id, scope)
	return Reach(counts), err
}

// Cancel cancels a job and its descendants. Jobs that are not running go to the history as cancelled. Running jobs are
// asked to stop and are cancelled when their handlers return, or completed if these return no error. Dead letters are
// unaffected. Parents outside the scope count a cancelled child as settled. [ScopeTree] cancels the whole tree, even if
// the job itself has ended; [ScopeJob] is refused for a job with live children.
//
// Large trees take several transactions. When Cancel returns nil, everything that was not running has ended. After an
// error it may be partly done, and reapers finish it. Errors: [*NotLiveError], [*storetype.HasChildrenError].
func (s *Store) Cancel(ctx context.Context, id tree.ID, scope Scope, by By) (storetype.Cancelled, error) {
	return control.Cancel(ctx, s.db, id, scope, by, nil)
}

// DeadLetter sends a job and its descendants to the dead-letter queue, with [tree.ReasonByHand] as the reason and by's
// reason as the error. Running jobs follow when their handlers return, unless they complete. Parents outside the scope
// count a dead child. Scopes and errors are as for [Store.Cancel].
//
// It calls progress, if not nil, with the running totals after each commit. If ctx ends after the first call, reapers finish the
// work. If it ends earlier, nothing has changed, unless the connection broke during the first commit.
func (s *Store) DeadLetter(ctx context.Context, id tree.ID, scope Scope, by By, progress func(storetype.Swept)) (storetype.Cancelled, error) {
	return control.DeadLetter(ctx, s.db, id, scope, by, progress)
}

// Hold keeps live jobs from starting until they are released. Running jobs continue, and are held if they return to
// their queue. Claimed but unstarted jobs are returned without consuming an attempt. A held finalizer stays held after
// its children have settled. With [ScopeBranch] and [ScopeTree], descendants added later are held too.
//
// Large scopes take several transactions. Errors: [*NotLiveError]; [*storetype.LockedError] if another transaction keeps a job
// locked for two seconds, in which case the jobs held so far remain held.
func (s *Store) Hold(ctx context.Context, id tree.ID, scope Scope, by By) (storetype.Steered, error) {
	return control.Hold(ctx, s.db, id, scope, by)
}

// Release removes holds. An open job's time to be sealed restarts, for at most a day. Errors are as for [Store.Hold].
func (s *Store) Release(ctx context.Context, id tree.ID, scope Scope, by By) (storetype.Steered, error) {
	return control.Release(ctx, s.db, id, scope, by)
}

// RunNow makes scheduled jobs ready immediately, including those waiting for a retry. A waiting finalizer with a later
// due time will run as soon as its children have settled. Holds, pauses, groups and limits still apply. Errors are as
// for [Store.Hold].
func (s *Store) RunNow(ctx context.Context, id tree.ID, scope Scope, by By) (storetype.Steered, error) {
	return control.RunNow(ctx, s.db, id, scope, by)
}

// SetPriority changes the priority of jobs to a value from [tree.MinPriority] to [tree.MaxPriority]. For a running job
// it takes effect if the job returns to its queue. Errors are as for [Store.Hold].
func (s *Store) SetPriority(ctx context.Context, id tree.ID, scope Scope, priority int, by By) (storetype.Steered, error) {
	return control.SetPriority(ctx, s.db, id, scope, priority, by)
}

// Sealed is the result of [Store.SealJob].
type Sealed struct {
	Changed         bool // the job was open
	GivesUp         bool // it fails, because more of its children had died than it tolerates
	storetype.Swept      // the jobs that ended as a result, and the queues to wake
}

// SealJob declares that a job inserted with [tree.Open] gets no more children. Use it if the job's producer is gone. The
// job becomes ready once its children have settled. If more have died than [tree.TolerateRatio] allows and the policy
// is [tree.Fail], it fails and its descendants are stopped. Sealing a sealed or completed job does nothing and is not
// audited. Errors: [*storetype.NotOpenError].
func (s *Store) SealJob(ctx context.Context, id tree.ID, by By) (Sealed, error) {
	sealed, err := enqueue.SealJob(ctx, s.db, id, by)
	return Sealed(sealed), err
}

// RescueJob takes a running job from its worker, as a reaper would if the worker had died. Use it for a handler that
// never returns. The attempt counts as lost, any later outcome is discarded, and the handler's context is cancelled
// within a heartbeat. A job that was asked to stop ends as requested. Errors: [*storetype.NotRunningError], [*NotLiveError].
func (s *Store) RescueJob(ctx context.Context, id tree.ID, by By) (storetype.Rescued, error) {
	return lease.RescueJob(ctx, s.db, id, by)
}
