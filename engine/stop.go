package engine

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ErrStopRequested is wrapped by the cause of a handler's context when the job is asked to stop, because it was
// cancelled or its tree failed. The cause itself is a [*StopError]. If the handler then returns nil, the job completes;
// otherwise it ends as requested, whichever error the handler returns.
var ErrStopRequested = errors.New("coppice: the job was asked to stop")

// StopError is the cause of a handler's context when its job is asked to stop. It records who asked and why.
type StopError struct {
	// Closing is what becomes of the job when it stops: "cancelled", or the [tree.Reason] of a dead letter.
	Closing string
	Actor   string // "": the engine itself
	Why     string // "": no reason given
}

func (e *StopError) Error() string {
	text := "coppice: the job was asked to stop (" + e.Closing + ")"
	if e.Actor != "" {
		text += " by " + e.Actor
	}
	if e.Why != "" {
		text += ": " + e.Why
	}
	return text
}

// Unwrap returns [ErrStopRequested].
func (e *StopError) Unwrap() error { return ErrStopRequested }

// followDirectives reads and applies the stop requests and holds on this worker's jobs. It gives up claims that no
// longer exist in the database.
func (w *Worker) followDirectives(ctx context.Context) {
	told, gone, err := w.client.store.Directives(ctx, w.ID(), w.held.open())
	if err != nil {
		if ctx.Err() == nil {
			w.config.Logger.Debug("coppice: could not read stop requests and holds; trying again at the next heartbeat", "error", err)
		}
		return
	}
	w.held.follow(told)
	w.held.loseGone(gone)
}

func stopError(t store.Directive) *StopError {
	return &StopError{Closing: t.Closing, Actor: t.Actor, Why: t.Why}
}

// concludeStopped queues the outcome of an attempt that was asked to stop and did not complete. A failure is recorded
// only if it is something other than the context's cancellation.
func (w *Worker) concludeStopped(a *attempt, stop *StopError) {
	e := w.ending(a.claim, store.EndStopped)
	switch {
	case a.panicked:
		e.Outcome = tree.OutcomePanic
	case walk(a.err, func(err error) bool { return err == context.Canceled || err == error(stop) }): //nolint:errorlint // walk visits the chain
	case Failed(a.err):
		e.Outcome = tree.OutcomeError
	}
	if e.Outcome != "" {
		e.Error = tree.CleanText(errorText(a.err), tree.MaxErrorBytes)
		e.Stack = tree.CleanText(a.stack, tree.MaxStackBytes)
	}
	w.settler.add(e)
	w.log(slog.LevelDebug, "coppice: job stopped", a.claim, slog.String("closing", stop.Closing), slog.String("why", stop.Why))
}

// Cancel cancels a job, its subtree or its whole tree, depending on scope ([store.Store.Cancel]). Like every change by
// an operator or a program, it is recorded in the audit log, so by must have an Actor. Errors: [*store.NotLiveError],
// as for the methods below; [*store.HasChildrenError]; a database error.
func (c *Client) Cancel(ctx context.Context, id tree.ID, scope store.Scope, by store.By) (store.Cancelled, error) {
	ctx, end := beyondStop(ctx)
	defer end()
	out, err := c.store.Cancel(ctx, id, scope, by)
	c.wakeAll(out.Woken)
	c.ended(out.Ended)
	return out, err
}

// DeadLetter sends a job and everything below it to the dead-letter queue ([store.Store.DeadLetter]).
func (c *Client) DeadLetter(ctx context.Context, id tree.ID, scope store.Scope, by store.By) (store.Cancelled, error) {
	ctx, end := beyondStop(ctx)
	defer end()
	out, err := c.store.DeadLetter(ctx, id, scope, by, nil)
	c.wakeAll(out.Woken)
	c.ended(out.Ended)
	return out, err
}

// beyondStop returns the context for an operation that may stop the calling handler's own job, as when a handler
// cancels its own tree. The stop request would otherwise interrupt the operation and report an error for work that was
// done. The returned context outlives a stop request by sweepLimit; any other cancellation ends it immediately.
func beyondStop(ctx context.Context) (context.Context, func()) {
	if JobFrom(ctx) == nil || ctx.Err() != nil {
		return ctx, func() {}
	}
	on, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	unhook := context.AfterFunc(ctx, func() {
		if errors.Is(context.Cause(ctx), ErrStopRequested) {
			select {
			case <-on.Done():
			case <-time.After(sweepLimit):
			}
		}
		cancel(context.Cause(ctx))
	})
	return on, func() {
		unhook()
		cancel(nil)
	}
}

// Hold keeps jobs from being started until they are released ([store.Store.Hold]).
func (c *Client) Hold(ctx context.Context, id tree.ID, scope store.Scope, by store.By) (store.Steered, error) {
	return c.store.Hold(ctx, id, scope, by)
}

// Release lifts holds ([store.Store.Release]).
func (c *Client) Release(ctx context.Context, id tree.ID, scope store.Scope, by store.By) (store.Steered, error) {
	return c.steered(c.store.Release(ctx, id, scope, by))
}

// RunNow makes scheduled jobs ready ([store.Store.RunNow]).
func (c *Client) RunNow(ctx context.Context, id tree.ID, scope store.Scope, by store.By) (store.Steered, error) {
	return c.steered(c.store.RunNow(ctx, id, scope, by))
}

// SetPriority gives jobs another priority ([store.Store.SetPriority]).
func (c *Client) SetPriority(ctx context.Context, id tree.ID, scope store.Scope, priority int, by store.By) (store.Steered, error) {
	return c.steered(c.store.SetPriority(ctx, id, scope, priority, by))
}

// RescueJob takes a running job from its worker, as if the worker had died ([store.Store.RescueJob]).
func (c *Client) RescueJob(ctx context.Context, id tree.ID, by store.By) (store.Rescued, error) {
	out, err := c.store.RescueJob(ctx, id, by)
	c.wakeAll(out.Woken)
	c.ended(out.Ended)
	return out, err
}

func (c *Client) steered(out store.Steered, err error) (store.Steered, error) {
	c.wakeAll(out.Woken)
	return out, err
}

func (c *Client) wakeAll(queues []string) {
	if len(queues) > 0 {
		c.Wake(queues...)
	}
}
