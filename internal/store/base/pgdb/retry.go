package pgdb

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/util/backoff"
)

// retryPolicy selects the errors after which a transaction is run again.
type retryPolicy uint8

const (
	// RetryConflicts retries after the errors of [IsRetryable], and once after a read-only error.
	RetryConflicts retryPolicy = iota
	// RetryLockTimeouts also retries when the session's lock_timeout expires. Work that sets its own lock timeout, in
	// order to give way or to report the blocker, does not use it.
	RetryLockTimeouts
	// NoRetry runs the transaction once.
	NoRetry
)

// maxTries bounds how often a transaction that lost a deadlock or a serialization race is run.
const maxTries = 8

// lockRetryPeriod is how long after its first lock timeout a transaction is still retried. It is a time rather than a
// number of tries, because lock_timeout may be a millisecond or a minute.
const lockRetryPeriod = 5 * time.Second

// The delays between tries, before jitter.
const (
	minRetryDelay = 2 * time.Millisecond
	maxRetryDelay = 128 * time.Millisecond
)

// Retry calls f, and again as the policy says. f must use transactions of its own, never the caller's.
func (db *DB) Retry(ctx context.Context, policy retryPolicy, f func() error) error {
	switch policy {
	case NoRetry:
		return f()
	case RetryConflicts:
		return db.retryOnConflict(ctx, f)
	}
	var expired <-chan time.Time
	retryable := func(err error) bool {
		if expired == nil {
			expired = time.After(lockRetryPeriod)
		}
		select {
		case <-expired:
			return false
		default:
			return isLockNotAvailable(err)
		}
	}
	return backoff.Retry(ctx, minRetryDelay, maxRetryDelay, retryable, func() error { return db.retryOnConflict(ctx, f) })
}

type firstTryKey struct{}

// AfterFirstTry returns the context for a transaction whose work was already tried once in another form, such as a batch.
// That try counts toward the limit of [RetryConflicts].
func AfterFirstTry(ctx context.Context) context.Context {
	return context.WithValue(ctx, firstTryKey{}, true)
}

// isLastTry reports whether a try, counted from 1, is the last that is allowed.
func isLastTry(ctx context.Context, try int) bool {
	if ctx.Value(firstTryKey{}) != nil {
		try++
	}
	return try >= maxTries
}

func (db *DB) retryOnConflict(ctx context.Context, f func() error) error {
	for try := 1; ; try++ {
		err := f()
		if IsReadOnly(err) {
			// After a failover, connections would stay with the new standby for their whole lifetime. The URL leads to
			// the writable server, if there is one.
			db.resets.do(db.pool.Reset, true)
			db.spares.reset()
			if isLastTry(ctx, try) {
				return err
			}
			try++
			if err = f(); err == nil {
				db.resets.resetBackoff()
			}
		}
		if err == nil || !IsRetryable(err) || isLastTry(ctx, try) {
			return err
		}
		if err := WaitToRetry(ctx, try); err != nil {
			return err
		}
	}
}

// WaitToRetry waits after the given try, counted from 1, of a transaction that lost a race. The jitter keeps
// conflicting transactions from colliding again.
func WaitToRetry(ctx context.Context, try int) error {
	return backoff.Sleep(ctx, backoff.Jitter(backoff.Delay(minRetryDelay, maxRetryDelay, try-1)))
}
