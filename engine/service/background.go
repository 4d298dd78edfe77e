package service

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/engine/internal/ctxerr"
)

// Start is [Service.Run] in the background. It returns when the service has started (see [Service.Started]), or with the error
// that prevented that. A service that failed to start has released everything.
//
// The service runs until [Service.Stop] is called or, unlike a worker, until ctx ends. If ctx lasts only for the startup, as
// in a hook of Fx, pass context.WithoutCancel(ctx).
//
// If the service later stops with an error, for example because its pool was closed, it logs the error, and Stop returns it.
func (s *Service) Start(ctx context.Context) error {
	if s.used.Swap(true) {
		return ErrStarted
	}
	s.background = true
	go func() {
		defer close(s.stopped)
		s.err = s.run(ctx, nil)
		if isClosed(s.started) && !isClosed(s.stopRequested) {
			s.logUnrequestedStop(ctx)
		}
	}()
	select {
	case <-s.started:
	case <-s.stopped:
	}
	if isClosed(s.started) {
		return nil
	}
	cause := context.Canceled
	if ctx.Err() != nil {
		cause = ctxerr.Of(ctx)
	}
	return cmp.Or(s.err, fmt.Errorf("coppice: the service was stopped before it had started: %w", cause))
}

// logUnrequestedStop reports an end that the program may not notice.
func (s *Service) logUnrequestedStop(ctx context.Context) {
	if s.err != nil {
		s.logger.Error("coppice: the service has stopped", "error", s.err)
	} else if _, limited := ctx.Deadline(); limited && ctx.Err() != nil {
		s.logger.Warn("coppice: the service has stopped because the context of Start ended; " +
			"if that context is meant only for the startup, pass context.WithoutCancel(ctx)")
	}
}

// stopWait is how long Stop waits for the rest of the shutdown if its context has ended and the worker has stopped.
const stopWait = 250 * time.Millisecond

// taskKey marks the contexts of a service's tasks.
type taskKey struct{ *Service }

// Stop shuts the service down as [Service.Run] describes, waits, and returns the errors that occurred after the start. It may be
// called at any time, repeatedly and concurrently. It interrupts a start in progress, and prevents a later one.
//
// Handlers are cancelled after the worker's grace period or when ctx ends, whichever is first. If the service has not stopped
// half a second after ctx ended, Stop returns the context's error, with engine.ErrHandlersRunning if handlers are the cause. The
// shutdown then continues until [Service.Stopped] is closed.
//
// The service's own handlers and tasks cannot wait for it, so they must pass their context. Stop then only begins the shutdown.
func (s *Service) Stop(ctx context.Context) error {
	s.stopOnce.Do(func() { close(s.stopRequested) })
	if !s.used.Swap(true) {
		go s.discard()
	}
	if ctx.Value(taskKey{s}) != nil || bridge.Of(s.worker).IsHandlerContext(ctx) {
		return nil
	}
	select {
	case <-s.stopped:
	case <-ctx.Done():
		if err := s.worker.Stop(ctx); err != nil && !isClosed(s.worker.Done()) {
			return err
		}
		select {
		case <-s.stopped:
		case <-time.After(stopWait):
			return fmt.Errorf("coppice: the service is still shutting down: %w", ctxerr.Of(ctx))
		}
	}
	if !isClosed(s.started) {
		return nil
	}
	return s.err
}

// Stopped returns a channel that is closed when the service has completely stopped, or has failed to start.
func (s *Service) Stopped() <-chan struct{} { return s.stopped }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
