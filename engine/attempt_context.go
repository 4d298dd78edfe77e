package engine

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// shutdown is the end of a worker's grace period, which cancels all handlers.
type shutdown struct {
	ctx    context.Context //nolint:containedctx // the parent of all handlers' contexts; no call bounds a worker's life
	cancel context.CancelCauseFunc
	at     atomic.Pointer[time.Time] // nil: not yet
}

func newShutdown() *shutdown {
	s := &shutdown{}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	return s
}

func (s *shutdown) begin() {
	s.at.CompareAndSwap(nil, new(time.Now()))
	s.cancel(ErrShutdown)
}

// attemptContext is a handler's context. It behaves like WithCancelCause, WithValue and WithTimeoutCause in a row, but makes
// those only once it is used: with their timer and channel they are a quarter of what a short job costs a worker. Until then
// it only records why it has ended. The worker calls the unexported methods, which do not count as use.
type attemptContext struct {
	shutdown *shutdown
	job      *JobInfo

	mu       sync.Mutex // protects following fields
	deadline time.Time  // zero: none
	ended    error      // the cause, while std is nil
	expired  bool       // that cause is the deadline
	std      atomic.Pointer[stdContext]
}

// stdContext is the standard context behind an attemptContext.
type stdContext struct {
	context.Context //nolint:containedctx // it is the context
	cancel          context.CancelCauseFunc
}

// Deadline implements context.Context.
func (c *attemptContext) Deadline() (time.Time, bool) { return c.standard().Deadline() }

// Done implements context.Context.
func (c *attemptContext) Done() <-chan struct{} { return c.standard().Done() }

// Err implements context.Context.
func (c *attemptContext) Err() error { return c.standard().Err() }

// Value implements context.Context.
func (c *attemptContext) Value(key any) any {
	if key == (jobKey{}) {
		return c.job
	}
	return c.standard().Value(key)
}

// String keeps fmt from reading the fields without the lock.
func (c *attemptContext) String() string { return fmt.Sprint(c.standard()) }

// standard returns the standard context, which it makes on the first call. That context does not have the job.
func (c *attemptContext) standard() context.Context {
	if std := c.std.Load(); std != nil {
		return std.Context
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.std.Load() == nil {
		parent, cause := c.shutdown.ctx, c.causeLocked()
		if cause != nil { // a later shutdown must not replace it
			parent = context.Background()
		}
		ctx, cancel := context.WithCancelCause(parent)
		if cause != nil && !c.expired { // a passed deadline ends the context by itself
			cancel(cause)
		}
		c.storeLocked(ctx, cancel)
	}
	return c.std.Load().Context
}

// storeLocked makes ctx, with the deadline if there is one, the standard context.
func (c *attemptContext) storeLocked(ctx context.Context, cancel context.CancelCauseFunc) {
	if !c.deadline.IsZero() {
		var stop context.CancelFunc
		ctx, stop = context.WithDeadlineCause(ctx, c.deadline, ErrTimeout)
		_ = stop // cancel stops the timer too
	}
	c.std.Store(&stdContext{ctx, cancel})
}

// startTimeout sets the deadline. It must be called at most once, before user code gets the context.
func (c *attemptContext) startTimeout(timeout time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = time.Now().Add(timeout)
	if std := c.std.Load(); std != nil {
		c.storeLocked(std.Context, std.cancel)
	}
}

// cancel is the context's [context.CancelCauseFunc].
func (c *attemptContext) cancel(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if std := c.std.Load(); std != nil {
		std.cancel(cause)
	} else {
		c.ended = cmp.Or(c.causeLocked(), cause, context.Canceled)
	}
}

// cause is [context.Cause].
func (c *attemptContext) cause() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.causeLocked()
}

// causeLocked returns whichever came first of a cancellation, the shutdown and the deadline.
func (c *attemptContext) causeLocked() error {
	if std := c.std.Load(); std != nil {
		return context.Cause(std.Context)
	}
	switch at, timed := c.shutdown.at.Load(), !c.deadline.IsZero(); {
	case c.ended != nil:
	case at != nil && (!timed || at.Before(c.deadline)):
		c.ended = ErrShutdown
	case timed && time.Until(c.deadline) <= 0:
		c.ended, c.expired = ErrTimeout, true
	}
	return c.ended
}
