package pgdb

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// shortagePeriod is how long a shortage lasts after a refusal, unless the server accepts a connection earlier.
	shortagePeriod = time.Minute
	// probeInterval is how often a waiting call asks the server for another connection.
	probeInterval = time.Second
	// idlePoll is how often the next call looks for a connection that the pool's other users have released.
	idlePoll = 10 * time.Millisecond
	// shortagePatience is how long a call waits while none is served. The calls that hold the connections may be waiting for it.
	shortagePatience = 30 * time.Second
	// minShared is how many connections other calls may use before one is kept for leases.
	minShared = 2
)

// errShortageOver means that the caller should get its connection in the usual way.
var errShortageOver = errors.New("the shortage of connections is over")

// IsTooManyConnections reports whether a connection was refused by a limit of the server, the database, the role or PgBouncer.
func IsTooManyConnections(err error) bool {
	pg := serverError(err)
	if pg == nil {
		return false
	}
	fromPooler := strings.Contains(pg.Message, "no more connections allowed") || strings.Contains(pg.Message, "connections exceeded")
	return pg.Code == "53300" || (pg.Code == "08P01" && fromPooler)
}

// shortage shares the pool's open connections while the server refuses more. A pool that is below its size would instead try to
// open one for each call, and fail the call. Its times are values of elapsed.
type shortage struct {
	elapsed  func() time.Duration    // since its creation
	refusal  atomic.Pointer[refusal] // the latest; nil: there is no shortage
	servedAt atomic.Int64            // when a call last had its turn
	turn     chan struct{}           // a lock that the next call holds; the others wait for it in order
	released chan struct{}           // wakes that call
	lent     atomic.Int32            // the connections that calls have got in turn, and still hold
	renewals atomic.Int32            // the waiting calls of [ForLease]

	mu      sync.Mutex      // protects following fields
	starved context.Context //nolint:containedctx // a signal: it ends when a pool without any connection is refused
	signal  context.CancelFunc
}

type refusal struct {
	err error
	at  time.Duration
}

func newShortage() *shortage {
	s := &shortage{turn: make(chan struct{}, 1), released: make(chan struct{}, 1)}
	began := time.Now()
	s.elapsed = func() time.Duration { return time.Since(began) }
	s.starved, s.signal = context.WithCancel(context.Background())
	return s
}

// current returns nil unless there is a shortage.
func (s *shortage) current() *refusal {
	if r := s.refusal.Load(); r != nil && s.elapsed()-r.at < shortagePeriod {
		return r
	}
	return nil
}

// refused begins or extends a shortage if err calls for that.
func (s *shortage) refused(err error) bool {
	if err == nil || !IsTooManyConnections(err) {
		return false
	}
	s.refusal.Store(&refusal{err, s.elapsed()})
	return true
}

// put follows the release of a connection from acquireInTurn.
func (s *shortage) put() {
	s.lent.Add(-1)
	select {
	case s.released <- struct{}{}:
	default:
	}
}

// reserved returns how many idle connections other calls must leave to those of [ForLease].
func (s *shortage) reserved() int32 {
	if s.lent.Load() >= minShared {
		return max(s.renewals.Load(), 1)
	}
	return s.renewals.Load()
}

func (s *shortage) announceStarvation() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.signal()
	s.starved, s.signal = context.WithCancel(context.Background())
}

// WhenStarved calls f once if the server refuses the pool its only connection, so that the owner of a less important connection
// can close that. The result is that of [context.AfterFunc].
func WhenStarved(db *DB, f func()) (stop func() bool) {
	db.shortage.mu.Lock()
	defer db.shortage.mu.Unlock()
	return context.AfterFunc(db.shortage.starved, f)
}

// acquireInTurn waits for one of the pool's open connections. Calls are served in order, but those of [ForLease] first.
func (db *DB) acquireInTurn(ctx context.Context) (heldConn, error) {
	s := db.shortage
	began := s.elapsed()
	if isForLease(ctx) {
		s.renewals.Add(1)
		defer s.renewals.Add(-1)
	} else {
		select {
		case s.turn <- struct{}{}:
			defer func() { <-s.turn }()
		case <-ctx.Done():
			return heldConn{}, ctx.Err()
		}
	}
	conn, err := db.awaitIdle(ctx, began)
	if err != nil {
		return heldConn{}, err
	}
	if !isForLease(ctx) {
		s.servedAt.Store(int64(s.elapsed()))
	}
	s.lent.Add(1)
	return heldConn{Conn: conn.Conn(), pooled: conn, shortage: s}, nil
}

// awaitIdle returns the server's refusal if the pool has no connection to wait for, or if none is released for a long time.
func (db *DB) awaitIdle(ctx context.Context, began time.Duration) (*pgxpool.Conn, error) {
	s := db.shortage
	for ctx.Err() == nil {
		last := s.current()
		stat := db.pool.Stat()
		switch {
		case last == nil:
			return nil, errShortageOver
		case stat.TotalConns() == 0, stat.IdleConns() > s.reserved(), stat.IdleConns() > 0 && isForLease(ctx):
			conn, err := db.fromPool(ctx)
			switch {
			case errors.Is(err, errPoolBlocked):
				s.refusal.Store(nil)
			case !s.refused(err):
				return conn, err
			case stat.TotalConns() == 0:
				s.announceStarvation()
				return nil, err
			}
		case s.elapsed()-max(began, time.Duration(s.servedAt.Load())) > shortagePatience && !db.PoolExhausted():
			return nil, last.err
		case s.elapsed()-last.at > probeInterval:
			db.probe(ctx)
		default:
			select {
			case <-s.released:
			case <-time.After(idlePoll):
			case <-ctx.Done():
			}
		}
	}
	return nil, ctx.Err()
}

// probe ends the shortage, unless the server still has too many connections.
func (db *DB) probe(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	conn, err := db.Connect(limited)
	if err == nil {
		closeConn(conn)
	}
	if !db.shortage.refused(err) && ctx.Err() == nil {
		db.shortage.refusal.Store(nil)
	}
}
