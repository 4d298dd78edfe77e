package engine

import (
	"context"
	"fmt"
)

// Next runs one attempt: the handler, or the middleware below it.
type Next func(ctx context.Context, job *JobInfo) error

// Middleware wraps every attempt of a worker. It may change the context, measure or log the attempt, and
// replace its error; [Failed] distinguishes failures from errors that only control the job. The Middleware itself is
// called once, by [NewWorker], so state that it creates, such as a semaphore, is shared by all attempts. The
// function that it returns must call next at most once. A panic in it fails the attempt, like one in the
// handler. [JobInfo.RawArgs] returns the args.
//
// If the handler of a once-only job may have done its work, only [NotDone] around its error lets the job run again.
type Middleware func(next Next) Next

// chain puts the middleware around f, the first one outermost.
func chain(f Next, middleware []Middleware) (Next, error) {
	for i := len(middleware) - 1; i >= 0; i-- {
		if f = middleware[i](f); f == nil {
			return nil, fmt.Errorf("coppice: worker configuration: Middleware[%d]: returned nil", i)
		}
	}
	return f, nil
}
