package faultlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	// writeTimeout is how long a caller waits for its line to be written.
	writeTimeout = 100 * time.Millisecond
	// maxPending limits the lines of one logger that are waiting to be written.
	maxPending = 1_000
)

// Guard returns a logger that survives a handler that panics or blocks. A panic loses only the line, not the process
// or the job. While the handler blocks, callers do not wait: their lines are written later, in any order, and those
// beyond a thousand are dropped. A nil logger logs nothing.
func Guard(logger *slog.Logger) *slog.Logger {
	if logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	if _, ok := logger.Handler().(guarded); ok {
		return logger
	}
	return slog.New(guarded{logger.Handler(), &writes{pending: make(chan struct{}, maxPending)}})
}

type guarded struct {
	slog.Handler
	writes *writes
}

// writes tracks the pending lines of a logger and of all loggers derived from it.
type writes struct {
	pending chan struct{} // semaphore with one value per line
	stuck   atomic.Bool   // a line timed out, and none has been written since
}

var (
	errPanicked = errors.New("the log handler panicked")
	errStuck    = errors.New("the log handler is blocked")
)

// Enabled returns false if the handler panics.
func (g guarded) Enabled(ctx context.Context, level slog.Level) (enabled bool) {
	defer func() { _ = recover() }()
	return g.Handler.Enabled(ctx, level)
}

// Handle turns a panic into an error, and returns nil for a line that is still pending.
func (g guarded) Handle(ctx context.Context, r slog.Record) error {
	select {
	case g.writes.pending <- struct{}{}:
	default:
		return errStuck
	}
	written := make(chan error, 1)
	go func() {
		defer func() { <-g.writes.pending }()
		err := g.write(ctx, r)
		g.writes.stuck.Store(false)
		written <- err
	}()
	if g.writes.stuck.Load() {
		return nil
	}
	select {
	case err := <-written:
		return err
	case <-time.After(writeTimeout):
		g.writes.stuck.Store(true)
		return nil
	}
}

func (g guarded) write(ctx context.Context, r slog.Record) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", errPanicked, p)
		}
	}()
	return g.Handler.Handle(ctx, r)
}

// WithAttrs leaves the attributes out if the handler panics.
func (g guarded) WithAttrs(attrs []slog.Attr) slog.Handler {
	return g.with(func() slog.Handler { return g.Handler.WithAttrs(attrs) })
}

// WithGroup leaves the group out if the handler panics.
func (g guarded) WithGroup(name string) slog.Handler {
	return g.with(func() slog.Handler { return g.Handler.WithGroup(name) })
}

func (g guarded) with(derive func() slog.Handler) (out slog.Handler) {
	defer func() {
		if recover() != nil {
			out = g
		}
	}()
	return guarded{derive(), g.writes}
}
