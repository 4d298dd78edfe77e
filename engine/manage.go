package engine

import (
	"context"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// By is the actor of an operation, recorded in the audit log. Its fields are:
//
//	Actor  string // a person or a program; required
//	Reason string // optional
//
// Their lengths are limited to [store.MaxActorBytes] and [store.MaxReasonBytes].
type By = store.By

// Scope is the part of a tree that an operation applies to: [ScopeJob], [ScopeBranch] or [ScopeTree]. Only live jobs
// are affected.
type Scope = store.Scope

// The scopes of an operation.
const (
	ScopeJob    = store.ScopeJob    // the job
	ScopeBranch = store.ScopeBranch // the job and everything below it
	ScopeTree   = store.ScopeTree   // the job's whole tree, even if the job itself is no longer live
)

// Cancelled is the result of [Client.Cancel] and [Client.DeadLetter]. Its fields are:
//
//	RootID  tree.ID // the job's tree
//	Swept           // embedded: the jobs that ended or were asked to stop; see Swept
//	Already bool    // the job was already terminating, and the earlier cause determines how it ends
type Cancelled = store.Cancelled

// Swept counts what a cancellation did as it cascaded through a tree. Its fields are:
//
//	Cancelled    int             // jobs that ended as cancelled
//	DeadLettered int             // jobs that went to the dead-letter queue
//	Stopping     int             // running jobs that were asked to stop
//	Woken        []string        // queues in which jobs became ready, ascending
//	Workers      []tree.WorkerID // workers whose jobs were asked to stop
//	Ended        []tree.ID       // awaited jobs that ended
type Swept = store.Swept

// Steered is the result of an update: [Client.Hold], [Client.Release], [Client.RunNow] or [Client.SetPriority]. Its
// fields are:
//
//	RootID  tree.ID  // the job's tree
//	Changed int      // the number of jobs updated
//	Woken   []string // queues in which jobs became ready, ascending
type Steered = store.Steered

// Rescued is the result of [Client.RescueJob]. Its fields are:
//
//	Retried      int       // jobs that went back to their queue
//	DeadLettered int       // jobs that went to the dead-letter queue as lost
//	Stopped      int       // jobs that had been asked to stop and ended as requested
//	Workers      int       // workers with an expired lease and no jobs left
//	Woken        []string  // queues in which jobs became ready
//	Closing      []tree.ID // terminating trees, which a reaper finishes
//	Ended        []tree.ID // awaited jobs that ended
//	Suspects     []tree.ID // jobs that have lost several workers, and may be the cause
type Rescued = store.Rescued

// NotLiveError is returned by an operation on a job or tree that has ended or does not exist. Its fields are:
//
//	ID    tree.ID
//	State tree.State // the job's state; "": there is no record of the job
//	Tree  bool       // ID is a tree without live jobs
type NotLiveError = store.NotLiveError

// HasChildrenError is returned by [Client.Cancel] and [Client.DeadLetter] for [ScopeJob] if the job has live children.
// Its fields are:
//
//	ID       tree.ID
//	Children int // the number of live children
type HasChildrenError = store.HasChildrenError

// Cancel cancels a job, its subtree or its whole tree, depending on scope ([store.Store.Cancel]). Like every change by
// an operator or a program, it is recorded in the audit log, so by must have an Actor. Errors: [*NotLiveError], as for
// the other methods that change jobs; [*HasChildrenError]; a database error.
func (c *Client) Cancel(ctx context.Context, id tree.ID, scope Scope, by By) (Cancelled, error) {
	ctx, end := ignoreStopRequest(ctx)
	defer end()
	return onJob(ctx, c, id, func(c *Client) (Cancelled, error) {
		out, err := c.store.Cancel(ctx, id, scope, by)
		c.notify(out.Woken, out.Ended)
		return out, err
	})
}

// DeadLetter sends a job and everything below it to the dead-letter queue ([store.Store.DeadLetter]).
func (c *Client) DeadLetter(ctx context.Context, id tree.ID, scope Scope, by By) (Cancelled, error) {
	ctx, end := ignoreStopRequest(ctx)
	defer end()
	return onJob(ctx, c, id, func(c *Client) (Cancelled, error) {
		out, err := c.store.DeadLetter(ctx, id, scope, by, nil)
		c.notify(out.Woken, out.Ended)
		return out, err
	})
}

// Hold keeps jobs from being started until they are released ([store.Store.Hold]).
func (c *Client) Hold(ctx context.Context, id tree.ID, scope Scope, by By) (Steered, error) {
	return onJob(ctx, c, id, func(c *Client) (Steered, error) { return c.store.Hold(ctx, id, scope, by) })
}

// Release lifts holds ([store.Store.Release]).
func (c *Client) Release(ctx context.Context, id tree.ID, scope Scope, by By) (Steered, error) {
	return onJob(ctx, c, id, func(c *Client) (Steered, error) { return c.updated(c.store.Release(ctx, id, scope, by)) })
}

// RunNow makes scheduled jobs ready ([store.Store.RunNow]).
func (c *Client) RunNow(ctx context.Context, id tree.ID, scope Scope, by By) (Steered, error) {
	return onJob(ctx, c, id, func(c *Client) (Steered, error) { return c.updated(c.store.RunNow(ctx, id, scope, by)) })
}

// SetPriority gives jobs another priority ([store.Store.SetPriority]).
func (c *Client) SetPriority(ctx context.Context, id tree.ID, scope Scope, priority int, by By) (Steered, error) {
	return onJob(ctx, c, id, func(c *Client) (Steered, error) { return c.updated(c.store.SetPriority(ctx, id, scope, priority, by)) })
}

// RescueJob takes a running job from its worker, as if the worker had died ([store.Store.RescueJob]).
func (c *Client) RescueJob(ctx context.Context, id tree.ID, by By) (Rescued, error) {
	return onJob(ctx, c, id, func(c *Client) (Rescued, error) {
		out, err := c.store.RescueJob(ctx, id, by)
		c.notify(out.Woken, out.Ended)
		return out, err
	})
}

// updated wakes the queues in which an update made jobs ready.
func (c *Client) updated(out Steered, err error) (Steered, error) {
	c.Wake(out.Woken...)
	return out, err
}
