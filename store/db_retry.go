package store

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/backoff"
)

// retryPolicy selects the errors after which a transaction is run again.
type retryPolicy uint8

const (
	// retryConflicts retries after the errors of [IsRetryable], and once after a read-only error.
	retryConflicts retryPolicy = iota
	// retryLockTimeouts also retries when the session's lock_timeout expires. Work that sets its own lock timeout, in
	// order to give way or to report the blocker, does not use it.
	retryLockTimeouts
	// noRetry runs the transaction once.
	noRetry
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

// retry calls f, and again as the policy says. f must use transactions of its own, never the caller's.
func (s *Store) retry(ctx context.Context, policy retryPolicy, f func() error) error {
	switch policy {
	case noRetry:
		return f()
	case retryConflicts:
		return s.retryOnConflict(ctx, f)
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
			return isLockTimeout(err)
		}
	}
	return backoff.Retry(ctx, minRetryDelay, maxRetryDelay, retryable, func() error { return s.retryOnConflict(ctx, f) })
}

func (s *Store) retryOnConflict(ctx context.Context, f func() error) error {
	for try := 1; ; try++ {
		err := f()
		if IsReadOnly(err) {
			// After a failover, connections would stay with the new standby for their whole lifetime. The URL leads to
			// the writable server, if there is one.
			s.resets.do(s.pool.Reset, true)
			if err = f(); err == nil {
				s.resets.helped()
			}
		}
		if err == nil || try >= maxTries || !IsRetryable(err) {
			return err
		}
		if err := waitToRetry(ctx, try); err != nil {
			return err
		}
	}
}

// waitToRetry waits after the given try, counted from 1, of a transaction that lost a race. The jitter keeps
// conflicting transactions from colliding again.
func waitToRetry(ctx context.Context, try int) error {
	return backoff.Sleep(ctx, backoff.Jitter(backoff.Delay(minRetryDelay, maxRetryDelay, try-1)))
}
