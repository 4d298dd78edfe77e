package pgdb

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/internal/util/backoff"
)

// The interval between two resets of the pool. It has a maximum because a failover may happen at any time.
const (
	minResetInterval = time.Second
	maxResetInterval = 10 * time.Second
)

// resetLimiter limits how often the pool is reset, since many callers notice the same failure.
type resetLimiter struct {
	mu       sync.Mutex // protects following fields
	recent   bool       // the interval after the latest reset has not passed
	failures int        // resets for a read-only server since the last one that helped
}

// do returns once the pool has been reset, by this call or a recent one. Resets for a read-only server back off until
// one helps, because a server that is read-only for hours still has readers.
func (l *resetLimiter) do(reset func(), readOnly bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.recent {
		return
	}
	l.recent = true
	interval := minResetInterval
	if readOnly {
		interval = backoff.Delay(minResetInterval, maxResetInterval, l.failures)
		l.failures++
	}
	time.AfterFunc(interval, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.recent = false
	})
	reset()
}

// resetBackoff records that a write succeeded after a reset.
func (l *resetLimiter) resetBackoff() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = 0
}

// ResetAfterTimeout resets the pool if err shows that the database did not answer in time, unless it was reset
// recently. If one connection was silently dropped, the others were too, and each would take another timeout to detect.
func (db *DB) ResetAfterTimeout(err error) {
	// An unanswered ping of an idle connection gives the same error as a long wait for a free one. The latter is
	// possible only if the pool is exhausted, or the server keeps it from growing.
	if pgconn.Timeout(err) || (errors.Is(err, context.DeadlineExceeded) && !db.PoolExhausted() && db.shortage.current() == nil) {
		db.resetUnresponsive()
	}
}

// resetUnresponsive discards connections that are presumed dead, unless that was done recently.
func (db *DB) resetUnresponsive() {
	db.resets.do(func() {
		db.pool.Reset()
		db.spares.reset()
		db.spares.poolIsClosing()
	}, false)
}
