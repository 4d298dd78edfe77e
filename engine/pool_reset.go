package engine

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// inserted records whether an insert got a response. One timeout proves little, because the caller's deadline may be
// short or already past. The pool is therefore reset only after inserts have waited for silentFor with no response to
// any of them.
func (c *Client) inserted(began time.Time, err error) {
	responded := err == nil || !pgconn.Timeout(err) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled)
	if c.silence.after(began.Sub(c.created), time.Since(c.created), responded) >= silentFor {
		c.db.ResetAfterTimeout(err)
	}
}

// silentFor is how long inserts must go without a response before their connections are presumed dead.
const silentFor = time.Second

// silence tracks how long inserts have waited since the last response. Its times are relative to the client's creation.
type silence struct {
	mu          sync.Mutex    // protects following fields
	respondedAt time.Duration // time of the last response
	until       time.Duration // end of the time counted in waited, so that concurrent waits count once
	waited      time.Duration
}

// after records an insert and returns the total silence, or 0 if any insert got a response since this one began.
func (s *silence) after(began, ended time.Duration, responded bool) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if responded {
		s.respondedAt, s.waited = max(s.respondedAt, ended), 0
	}
	if responded || s.respondedAt > began {
		return 0
	}
	s.waited += max(ended-max(began, s.until), 0)
	s.until = max(s.until, ended)
	return s.waited
}
