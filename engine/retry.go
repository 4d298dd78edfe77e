package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/store"
)

// retryUnanswered runs f, which must be safe to repeat, and retries it on another connection whenever it times out or
// the connection breaks. Thus a dead connection does not use up the handler's time, and a server restart does not
// consume an attempt. If the worker is stopping, it gives up after the length of a lease, since ctx may never end.
func (w *Worker) retryUnanswered(ctx context.Context, f func(ctx context.Context) error) error {
	if w == nil { // as in a test that calls the handler itself
		return errors.New("coppice: the job is not run by a worker")
	}
	deadline := w.sinceStart() + w.config.Lease
	for try := 0; ; try++ {
		limited, cancel := context.WithTimeout(ctx, w.config.patience(try))
		err := f(limited)
		over := limited.Err() != nil
		cancel()
		if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
			return fmt.Errorf("%w: %w", cause, err) // the driver reports only ctx.Err()
		}
		if err == nil || !over && !store.IsBroken(err) || ctx.Err() != nil || w.releasing.Load() && w.sinceStart() > deadline {
			return err
		}
		w.client.unanswered(err)
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", whyEnded(ctx), err)
		case <-time.After(retryIn(try)):
		}
	}
}
