package runner

import (
	"context"
	"encoding/json"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/startgate"
)

// passedKey is the context key of an attempt's *bool, which [Pass] sets.
type passedKey struct{}

// Pass is [startgate.Pass], and must likewise precede the start of a program or a request. Until it has succeeded, once-only work
// is known not to have happened, whatever the handler returns.
func Pass(ctx context.Context) error {
	err := startgate.Pass(ctx)
	if passed, ok := ctx.Value(passedKey{}).(*bool); ok && err == nil {
		*passed = true
	}
	return err
}

// notDoneUntilPassed marks the errors that h returns before [Pass].
func notDoneUntilPassed(h Handler) Handler {
	return func(ctx context.Context, job *Job, kids *engine.Children) (json.RawMessage, error) {
		passed := false
		result, err := h(context.WithValue(ctx, passedKey{}, &passed), job, kids)
		if err != nil && !passed {
			err = engine.NotDone(err)
		}
		return result, err
	}
}

// Cancel is [engine.Cancel] for a program or a webhook, which may cancel its job after it has done once-only work.
func Cancel(reason error) error { return &startgate.UnclearError{Err: engine.Cancel(reason)} }
