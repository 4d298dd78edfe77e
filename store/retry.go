package store

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// maxTries bounds how often a transaction that lost a deadlock or a serialization race is tried again.
const maxTries = 8

// again runs f, up to maxTries times while its error is retryable. After a read-only error it also reconnects and tries
// once more, in case of a failover.
func (s *Store) again(ctx context.Context, f func() error) error {
	for try := 1; ; try++ {
		err := f()
		if IsReadOnly(err) {
			s.anew.connect(s.pool.Reset)
			if err = f(); err == nil {
				s.anew.helped()
			}
		}
		if err == nil || try >= maxTries || !IsRetryable(err) {
			return err
		}
		if err := pause(ctx, try); err != nil {
			return err
		}
	}
}

// lockRetryFor is how long after its first lock timeout a transaction is still tried again. It is a time rather than a
// number of tries, because lock_timeout may be a millisecond or a minute.
const lockRetryFor = 5 * time.Second

// retryLockTimeouts runs f again while it fails because the session's lock_timeout expired, for up to lockRetryFor. f
// must use transactions of its own, never the caller's. Work that sets its own lock timeout, in order to give way or to
// report the blocker, does not use it.
func retryLockTimeouts(ctx context.Context, f func() error) error {
	var expired <-chan time.Time
	for try := 1; ; try++ {
		err := f()
		if !lockTimedOut(err) {
			return err
		}
		if try == 1 {
			expired = time.After(lockRetryFor)
		}
		select {
		case <-expired:
			return err
		default:
		}
		if ended := pause(ctx, min(try, 7)); ended != nil {
			return fmt.Errorf("%w: %w", ended, err)
		}
	}
}

// patiently is atomically, and also retries lock timeouts.
func (s *Store) patiently(ctx context.Context, f func(pgx.Tx) error) error {
	return retryLockTimeouts(ctx, func() error { return s.atomically(ctx, f) })
}

// pipePatiently is pipe, and also retries lock timeouts.
func (s *Store) pipePatiently(ctx context.Context, steps ...step) error {
	return retryLockTimeouts(ctx, func() error { return s.pipe(ctx, steps...) })
}

// againPatiently is again, and also retries lock timeouts.
func (s *Store) againPatiently(ctx context.Context, f func() error) error {
	return retryLockTimeouts(ctx, func() error { return s.again(ctx, f) })
}

// anew limits pool resets to one per second, and backs off while they do not help, because a server that is read-only
// for hours still has readers.
type anew struct {
	mu     sync.Mutex // protects following fields
	lately bool
	rest   time.Duration // the wait after the latest reset
}

// longestRest bounds the wait between resets, since a failover may happen at any time.
const longestRest = 10 * time.Second

// connect returns once the pool has been reset, by this call or a recent one. After a failover, connections would
// otherwise stay with the new standby for their whole lifetime. The URL leads to the writable server, if there is one.
func (a *anew) connect(reset func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.lately {
		return
	}
	a.lately = true
	a.rest = min(max(2*a.rest, time.Second), longestRest)
	time.AfterFunc(a.rest, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.lately = false
	})
	reset()
}

// helped records that a write succeeded after connect.
func (a *anew) helped() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rest = 0
}

// pause backs off exponentially, with jitter so that conflicting transactions do not collide again.
func pause(ctx context.Context, try int) error {
	d := time.Duration(float64(time.Millisecond) * float64(int(1)<<try) * (0.5 + rand.Float64()))
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
