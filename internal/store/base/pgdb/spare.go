package pgdb

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// closingPeriod is how long dead connections may fill the pool after a timeout. pgx waits 15 seconds for the server to
	// acknowledge the close of each, and only then frees its place.
	closingPeriod = 20 * time.Second
	// spareIdleTime is how long an unused spare connection stays open. The pool would not ping one this fresh either.
	spareIdleTime = time.Second
)

// spares stands in for a pool that is blocked by connections that pgx is slow to close or to open. The pool is the
// caller's, so those timeouts cannot be changed.
type spares struct {
	urgent                            places // as many as the pool has
	ordinary, scans, leases, handlers places // see maxSpares
	reuse                             bool   // the pool has no hooks that must run between two uses of a connection

	mu      sync.Mutex // protects following fields
	idle    []*spare
	closing int             // timeouts within the closingPeriod
	opening bool            // the pool was slow to open a connection, and has been opening some ever since
	changed context.Context //nolint:containedctx // a signal: it ends when the pool may have become blocked
	signal  context.CancelFunc
}

// spare is an idle connection outside the pool.
type spare struct {
	conn   *pgx.Conn
	expiry *time.Timer
}

func newSpares(config *pgxpool.Config) *spares {
	s := &spares{
		urgent: make(places, config.MaxConns), ordinary: make(places, maxSpares), scans: make(places, maxScanConns),
		leases: make(places, maxLeaseConns), handlers: make(places, maxHandlerConns),
		reuse: prepareHook(config) == nil && config.AfterRelease == nil,
	}
	s.changed, s.signal = context.WithCancel(context.Background())
	return s
}

// needed reports whether a call should bypass the pool. The context ends when that may have changed.
func (s *spares) needed(stat *pgxpool.Stat) (bool, context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opening = s.opening && stat.ConstructingConns() > 0
	return stat.IdleConns() == 0 && (s.opening || stat.TotalConns() >= stat.MaxConns() && s.closing > 0), s.changed
}

// poolIsSlowToOpen records that the pool has not opened a connection in time.
func (s *spares) poolIsSlowToOpen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opening = true
	s.wakeWaitersLocked()
}

// poolIsClosing records that a connection of the pool has timed out.
func (s *spares) poolIsClosing() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing++
	time.AfterFunc(closingPeriod, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.closing--
	})
	s.wakeWaitersLocked()
}

func (s *spares) wakeWaitersLocked() {
	s.signal()
	s.changed, s.signal = context.WithCancel(context.Background())
}

// reset closes the idle connections.
func (s *spares) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, idle := range s.idle {
		idle.expiry.Reset(0)
	}
	s.idle = nil
}

// get returns an idle or new connection. It returns errPoolBlocked if all stay in use, so that the caller looks at the pool again.
func (s *spares) get(ctx context.Context, db *DB) (heldConn, error) {
	from := s.ordinary
	if ctx.Value(urgentKey{}) != nil || cap(s.urgent) < maxSpares { // a small pool is at most doubled
		from = s.urgent
	}
	select {
	case from <- struct{}{}:
		return s.open(ctx, db, from)
	case <-time.After(stallTimeout):
		return heldConn{}, errPoolBlocked
	case <-ctx.Done():
		return heldConn{}, ctx.Err()
	}
}

// open returns an idle or new connection for a place that the caller has taken. After an error, the place is free.
func (s *spares) open(ctx context.Context, db *DB, taken places) (c heldConn, err error) {
	c = heldConn{Conn: s.takeIdle(), place: taken, spares: s}
	if c.Conn == nil {
		c.Conn, err = db.Connect(ctx)
	}
	if err != nil {
		<-taken
	}
	return c, err
}

func (s *spares) hasIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.idle) > 0
}

func (s *spares) takeIdle() *pgx.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.idle) > 0 {
		last := s.idle[len(s.idle)-1]
		if s.idle = s.idle[:len(s.idle)-1]; last.expiry.Stop() {
			return last.conn
		}
	}
	return nil
}

// put keeps a connection for the next call if that call ended well, and otherwise closes it.
func (s *spares) put(conn *pgx.Conn, ok bool) {
	if !ok || !s.reuse || conn.IsClosed() || conn.PgConn().IsBusy() || conn.PgConn().TxStatus() != 'I' {
		closeConn(conn)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	idle := &spare{conn: conn}
	idle.expiry = time.AfterFunc(spareIdleTime, func() {
		s.mu.Lock()
		s.idle = slices.DeleteFunc(s.idle, func(other *spare) bool { return other == idle })
		s.mu.Unlock()
		closeConn(conn)
	})
	s.idle = append(s.idle, idle)
}

func closeConn(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // the server may be gone
	defer cancel()
	_ = conn.Close(ctx)
}
