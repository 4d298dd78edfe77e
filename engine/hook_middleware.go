package engine

import (
	"context"
	"sync/atomic"
)

// middlewareLink is a position in the chain of a client's [Hooks.Middleware]. The chain grows at its end while workers run,
// so no Middleware is called twice.
type middlewareLink struct {
	next atomic.Pointer[Next] // nil: the end, where the worker's own middleware follows
}

func (l *middlewareLink) run(ctx context.Context, job *JobInfo) error {
	if next := l.next.Load(); next != nil {
		return (*next)(ctx, job)
	}
	return job.runner.handle(ctx, job)
}

// extend adds m after l, which must be the end, and returns the new end.
func (l *middlewareLink) extend(m Middleware) *middlewareLink {
	end := new(middlewareLink)
	wrapped := m(end.run)
	if wrapped == nil {
		panic("coppice: Hooks.Middleware returned nil")
	}
	l.next.Store(&wrapped)
	return end
}
