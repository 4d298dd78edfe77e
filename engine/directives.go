package engine

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// ErrStopRequested is wrapped by the cause of a handler's context when the job is asked to stop, because it was
// cancelled or its tree failed. The cause itself is a [*StopError]. If the handler then returns nil, the job completes;
// otherwise it ends as requested, whichever error the handler returns.
var ErrStopRequested = errors.New("coppice: the job was asked to stop")

// StopError is the cause of a handler's context when its job is asked to stop. It records the actor and reason.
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

func stopError(d control.Directive) error {
	return &StopError{Closing: d.Closing, Actor: d.Actor, Why: d.Why}
}

// applyDirectives reads and applies the stop requests and holds on this worker's jobs. It gives up claims that no
// longer exist in the database.
func (w *workerEnv) applyDirectives(ctx context.Context) {
	claims := w.held.Open()
	if len(claims) == 0 {
		return
	}
	directives, gone, err := control.Directives(ctx, w.client.db, w.ID(), claims)
	if err != nil {
		if ctx.Err() == nil {
			w.config.Logger.Debug("coppice: could not read stop requests and holds; trying again at the next heartbeat", "error", err)
		}
		return
	}
	w.held.Apply(directives, stopError)
	w.held.Lose(w.withoutEnded(ctx, gone...)...)
}

// ignoreStopRequest returns the context for an operation that may stop the calling handler's own job, as when a handler
// cancels its own tree. The stop request would otherwise interrupt the operation and report an error for work that was
// done. The returned context outlives a stop request by cascadeTimeout; any other cancellation ends it immediately.
func ignoreStopRequest(ctx context.Context) (context.Context, func()) {
	if JobFrom(ctx) == nil && !bridge.InBatch(ctx) || ctx.Err() != nil {
		return ctx, func() {}
	}
	detached, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	unhook := context.AfterFunc(ctx, func() {
		if errors.Is(context.Cause(ctx), ErrStopRequested) {
			_ = backoff.Sleep(detached, cascadeTimeout)
		}
		cancel(context.Cause(ctx))
	})
	return detached, func() {
		unhook()
		cancel(nil)
	}
}
