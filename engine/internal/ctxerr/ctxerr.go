// Package ctxerr builds the error of a call that was interrupted by its context.
package ctxerr

import (
	"context"
	"errors"
	"fmt"
)

// Of returns an error that matches both ctx.Err(), which callers check for, and the more informative cause, such as a
// handler's timeout or the error of another function in an errgroup. ctx must have ended.
func Of(ctx context.Context) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if errors.Is(cause, err) {
		return cause
	}
	return fmt.Errorf("%w: %w", err, cause)
}
