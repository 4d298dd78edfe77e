package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine/internal/ctxerr"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// retryFenced makes a database call for the handler that holds a claim. f must be safe to repeat, and is retried on
// another connection whenever it times out or the connection breaks. Thus a dead connection does not use up the
// handler's time, and a server restart does not consume an attempt. If the worker is stopping, it gives up after the
// length of a lease, since ctx may never end.
//
// If f reports that the claim is no longer held, retryFenced cancels the handler and returns [ErrClaimLost].
func (r *runner) retryFenced(ctx context.Context, fence jobsql.Fence, f func(context.Context) (held bool, err error)) error {
	if r == nil { // as in a test that calls the handler itself
		return errors.New("coppice: the job is not run by a worker")
	}
	ctx = pgdb.ForHandler(ctx) // the caller may have passed a context of its own
	deadline := r.sinceStart() + r.config.Lease
	for try := 0; ; try++ {
		limited, cancel := context.WithTimeout(ctx, r.config.callTimeout(try))
		held, err := f(limited)
		timedOut := limited.Err() != nil
		cancel()
		if err == nil && !held {
			r.held.Lose(fence)
			return ErrClaimLost
		}
		if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
			return fmt.Errorf("%w: %w", cause, err) // the driver reports only ctx.Err()
		}
		if err == nil || !timedOut && !pgdb.IsConnectionError(err) || ctx.Err() != nil || r.stopping.Load() && r.sinceStart() > deadline {
			return err
		}
		r.client.db.ResetAfterTimeout(err)
		if backoff.Sleep(ctx, retryDelay(try)) != nil {
			return fmt.Errorf("%w: %w", ctxerr.Of(ctx), err)
		}
	}
}

const (
	// rejectedRetry is how long a job is left alone after the database rejected claiming or starting it.
	rejectedRetry = 30 * time.Second
	// maxReconnectDelay caps the backoff of a connection that listens for notifications.
	maxReconnectDelay = 3 * time.Second
)

// retryDelay returns the delay after a failed try of a database call, numbered from 0.
func retryDelay(try int) time.Duration { return backoff.Delay(50*time.Millisecond, 3*time.Second, try) }
