package engine

import (
	"context"

	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// By identifies the actor of a change and the reason for it, for the audit log.
type By = storetype.By

// Scope is the part of a tree that an operation applies to: [ScopeJob], [ScopeBranch] or [ScopeTree]. Only live jobs
// are affected.
type Scope = storetype.Scope

// The scopes of an operation.
const (
	ScopeJob    = storetype.ScopeJob    // the job
	ScopeBranch = storetype.ScopeBranch // the job and everything below it
	ScopeTree   = storetype.ScopeTree   // the job's whole tree, even if the job itself is no longer live
)

// NotLiveError is returned by an operation on a job or tree that has ended or does not exist.
type NotLiveError = storetype.NotLiveError

// HasChildrenError is returned by [Client.Cancel] and [Client.DeadLetter] for [ScopeJob] if the job has live children.
type HasChildrenError = storetype.HasChildrenError

// Cancel cancels a job, its subtree or its whole tree, depending on scope ([store.Store.Cancel]). Like every change by
// an operator or a program, it is recorded in the audit log, so by must have an Actor. Errors: [*NotLiveError], as for
// the other methods that change jobs; [*HasChildrenError]; a database error.
func (c *Client) Cancel(ctx context.Context, id tree.ID, scope Scope, by By) (storetype.Cancelled, error) {
	ctx, end := ignoreStopRequest(ctx)
	defer end()
	return onJob(ctx, c, id, func(c *Client) (storetype.Cancelled, error) {
		out, err := c.store.Cancel(ctx, id, scope, by)
		c.notify(out.Woken, out.Ended)
		return out, err
	})
}

// DeadLetter sends a job and everything below it to the dead-letter queue ([store.Store.DeadLetter]).
func (c *Client) DeadLetter(ctx context.Context, id tree.ID, scope Scope, by By) (storetype.Cancelled, error) {
	ctx, end := ignoreStopRequest(ctx)
	defer end()
	return onJob(ctx, c, id, func(c *Client) (storetype.Cancelled, error) {
		out, err := c.store.DeadLetter(ctx, id, scope, by, nil)
		c.notify(out.Woken, out.Ended)
		return out, err
	})
}

// Hold keeps jobs from being started until they are released ([store.Store.Hold]).
func (c *Client) Hold(ctx context.Context, id tree.ID, scope Scope, by By) (storetype.Steered, error) {
	return onJob(ctx, c, id, func(c *Client) (storetype.Steered, error) { return c.store.Hold(ctx, id, scope, by) })
}

// Release lifts holds ([store.Store.Release]).
func (c *Client) Release(ctx context.Context, id tree.ID, scope Scope, by By) (storetype.Steered, error) {
	return onJob(ctx, c, id, func(c *Client) (storetype.Steered, error) { return c.updated(c.store.Release(ctx, id, scope, by)) })
}

// RunNow makes scheduled jobs ready ([store.Store.RunNow]).
func (c *Client) RunNow(ctx context.Context, id tree.ID, scope Scope, by By) (storetype.Steered, error) {
	return onJob(ctx, c, id, func(c *Client) (storetype.Steered, error) { return c.updated(c.store.RunNow(ctx, id, scope, by)) })
}

// SetPriority gives jobs another priority ([store.Store.SetPriority]).
func (c *Client) SetPriority(ctx context.Context, id tree.ID, scope Scope, priority int, by By) (storetype.Steered, error) {
	return onJob(ctx, c, id, func(c *Client) (storetype.Steered, error) {
		return c.updated(c.store.SetPriority(ctx, id, scope, priority, by))
	})
}

// RescueJob takes a running job from its worker, as if the worker had died ([store.Store.RescueJob]).
func (c *Client) RescueJob(ctx context.Context, id tree.ID, by By) (storetype.Rescued, error) {
	return onJob(ctx, c, id, func(c *Client) (storetype.Rescued, error) {
		out, err := c.store.RescueJob(ctx, id, by)
		c.notify(out.Woken, out.Ended)
		return out, err
	})
}

// updated wakes the queues in which an update made jobs ready.
func (c *Client) updated(out storetype.Steered, err error) (storetype.Steered, error) {
	c.Wake(out.Woken...)
	return out, err
}
