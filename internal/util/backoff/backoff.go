// Package backoff computes exponential delays and timeouts, and waits between the tries of an operation.
package backoff

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/sethvargo/go-retry"
)

// Delay returns base doubled n times, but at most limit. An n of zero or less means base.
func Delay(base, limit time.Duration, n int) time.Duration {
	n = max(n, 0)
	if base > limit>>n { // also keeps the shift from overflowing
		return limit
	}
	return base << n
}

// Jitter returns a random duration between half of d and one and a half times d, so that callers that failed together
// do not retry together.
func Jitter(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return d/2 + rand.N(d)
}

// Sleep waits for d. It returns the context's error if the context ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 { // the select would choose at random
		return ctx.Err()
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// Retry calls f until it succeeds or fails with an error that is not retryable. The waits in between double from base,
// which must be positive, to limit, with the same spread as [Jitter]. If the context ends first, the error wraps the
// context's error and the last error of f, if f was called.
func Retry(ctx context.Context, base, limit time.Duration, retryable func(error) bool, f func() error) error {
	var last error
	finished := false
	waits := retry.WithJitterPercent(50, retry.WithCappedDuration(limit, retry.NewExponential(base)))
	_ = retry.Do(ctx, waits, func(context.Context) error { // it fails only when the context ends
		last = f()
		if finished = last == nil || !retryable(last); finished {
			return nil
		}
		return retry.RetryableError(last)
	})
	switch {
	case finished:
		return last
	case last == nil:
		return ctx.Err()
	}
	return fmt.Errorf("%w: %w", ctx.Err(), last)
}
