package engine

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/tree"
)

// Guard calls f before every attempt to decide whether the work is still needed. If f returns a reason to skip, the job
// completes without running and without a result, and the history records it as skipped for that reason. If f returns
// "", the handler runs. An error or a panic fails the attempt. The job's timeout includes the guard. A must be the
// handler's args type.
func Guard[A tree.Args](f func(ctx context.Context, job *Job[A]) (skip string, err error)) HandlerOption {
	return func(o *handlerOptions) { o.guard, o.guarded = f, f != nil }
}

// guardOf finds the guard among the options of a handler of A.
func guardOf[A tree.Args](o *handlerOptions) (func(context.Context, *Job[A]) (string, error), error) {
	if o.guard == nil {
		return nil, nil //nolint:nilnil // there is none, and nothing is wrong
	}
	f, ok := o.guard.(func(context.Context, *Job[A]) (string, error))
	switch {
	case !ok:
		var zero A
		return nil, fmt.Errorf("the guard is a %T, for other args than %T", o.guard, zero)
	case !o.guarded:
		return nil, fmt.Errorf("the guard is nil")
	}
	return f, nil
}
