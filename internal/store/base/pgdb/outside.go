package pgdb

import (
	"context"
	"errors"
	"time"
)

// The most connections that a DB opens outside its pool, by purpose. Without limits, a busy pool would make each of hundreds of
// callers open its own. The limits are separate, so that no other call can delay a lease, and no long scan an outcome.
const (
	maxSpares       = 4 // for calls that find the pool blocked, or have waited for their PoolWait
	maxScanConns    = 2 // for calls with NoPoolWait
	maxLeaseConns   = 2 // for calls of ForLease
	maxHandlerConns = 2 // for calls of ForHandler, which may wait for a handler's locks
)

// places is a semaphore for connections outside the pool.
type places chan struct{}

type leaseKey struct{}

// ForLease returns a context for the brief calls that renew a lease. They go first when connections are scarce.
func ForLease(ctx context.Context) context.Context { return context.WithValue(ctx, leaseKey{}, true) }

func isForLease(ctx context.Context) bool { return ctx.Value(leaseKey{}) != nil }

// acquireOutside gets a connection outside the pool for a call whose PoolWait is over. If there are too many of those, it takes the
// first connection that becomes free, in the pool or outside. A scan leaves the pool to others.
func (db *DB) acquireOutside(ctx context.Context, wait time.Duration) (heldConn, error) {
	from := db.spares.ordinary
	switch {
	case isForLease(ctx):
		from = db.spares.leases
	case wait == NoPoolWait:
		from = db.spares.scans
	case IsForHandler(ctx):
		from = db.spares.handlers
	}
	if from == db.spares.scans {
		select {
		case from <- struct{}{}:
		case <-ctx.Done():
			return heldConn{}, ctx.Err()
		}
	} else if c, err := db.awaitPlaceOrPool(ctx, from); c.Conn != nil || err != nil {
		return c, err
	}
	if from == db.spares.ordinary || from == db.spares.handlers {
		return db.spares.open(ctx, db, from)
	}
	conn, err := db.Connect(ctx)
	if err != nil {
		<-from
	}
	return heldConn{Conn: conn, place: from}, err
}

// awaitPlaceOrPool returns a connection of the pool. If it returns neither that nor an error, it has taken a place.
func (db *DB) awaitPlaceOrPool(ctx context.Context, from places) (heldConn, error) {
	select {
	case from <- struct{}{}:
		return heldConn{}, nil
	default:
	}
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	placed := make(chan bool, 1)
	go func() {
		defer cancel()
		select {
		case from <- struct{}{}:
			placed <- true
		case <-waiting.Done():
			placed <- false
		}
	}()
	c, err := pooled(db.pool.Acquire(waiting))
	cancel()
	if <-placed {
		if errors.Is(err, context.Canceled) {
			return heldConn{}, nil
		}
		<-from
	}
	return c, err
}
