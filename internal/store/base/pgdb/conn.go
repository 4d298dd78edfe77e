package pgdb

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// PoolExhausted reports whether every connection that the pool may open is in use, so that the next caller
// has to wait for one.
func (db *DB) PoolExhausted() bool {
	stat := db.pool.Stat()
	return stat.AcquiredConns() >= stat.MaxConns()
}

// PoolHasPrepareHook reports whether the pool has a hook that receives the acquiring caller's context. Such a hook may
// prepare a connection for one caller, so two callers' statements may need different connections.
func (db *DB) PoolHasPrepareHook() bool { return prepareHook(db.pool.Config()) != nil }

// prepareHook returns the hook that the pool calls before handing out a connection, in the form of
// [pgxpool.Config.PrepareConn], or nil if there is none.
func prepareHook(c *pgxpool.Config) func(context.Context, *pgx.Conn) (bool, error) {
	legacy := c.BeforeAcquire //nolint:staticcheck // deprecated, but programs still set it
	if c.PrepareConn != nil || legacy == nil {
		return c.PrepareConn
	}
	return func(ctx context.Context, conn *pgx.Conn) (bool, error) { return legacy(ctx, conn), nil }
}

// SendsText reports whether pgx sends arrays as text, in which array_nulls decides what NULL means.
func SendsText(c *pgx.ConnConfig) bool {
	return c.DefaultQueryExecMode == pgx.QueryExecModeExec || c.DefaultQueryExecMode == pgx.QueryExecModeSimpleProtocol
}

// PoolSendsText is SendsText for the pool's connections.
func (db *DB) PoolSendsText() bool { return db.textParams }

// stallTimeout is how long an idle connection has to answer a ping, or a new one to be made, before a spare is used.
const stallTimeout = 2 * time.Second

// errPoolBlocked means that the pool cannot be expected to provide a connection soon, for another reason than its users.
var errPoolBlocked = errors.New("the pool is blocked")

// fromPool gets a connection from the pool, or returns errPoolBlocked. The pool pings idle connections before handing them
// out, which can take 15 minutes for each one that a router has dropped, and waits two minutes for a silent host.
func (db *DB) fromPool(ctx context.Context) (*pgxpool.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	stat := db.pool.Stat()
	blocked, changed := db.spares.needed(stat)
	if blocked {
		return nil, errPoolBlocked
	}
	if stat.AcquiredConns() >= stat.MaxConns() { // a timeout would lose the place among the pool's waiters
		limited, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(changed, cancel)()
		conn, err := db.pool.Acquire(limited)
		if err != nil && ctx.Err() == nil && limited.Err() != nil {
			err = errPoolBlocked
		}
		return conn, err
	}
	limited, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	conn, err := db.pool.Acquire(limited)
	if err == nil || !errors.Is(limited.Err(), context.DeadlineExceeded) {
		return conn, err
	}
	stalled := ctx.Err() == nil // the caller's own deadline may have been too short for any server
	switch {
	case db.pool.Stat().ConstructingConns() > 0:
		if stalled {
			db.spares.poolIsSlowToOpen()
		}
	case stat.IdleConns() == 0: // others took the last connections first
		if stalled {
			return db.fromPool(ctx)
		}
	case stalled:
		db.resetUnresponsive()
	default:
		db.spares.poolIsClosing() // the ping timed out
	}
	if stalled {
		err = errPoolBlocked
	}
	return nil, err
}

// heldConn is a connection in use.
type heldConn struct {
	*pgx.Conn
	pooled   *pgxpool.Conn // nil: it is outside the pool
	shortage *shortage     // set if it is from acquireInTurn
	place    places        // which it occupies, if it is outside the pool
	spares   *spares       // nil: it is not a spare
}

func pooled(conn *pgxpool.Conn, err error) (heldConn, error) {
	if err != nil {
		return heldConn{}, err
	}
	return heldConn{Conn: conn.Conn(), pooled: conn}, nil
}

func (c heldConn) release(ok bool) {
	switch {
	case c.pooled != nil:
		c.pooled.Release()
	case c.spares != nil:
		c.spares.put(c.Conn, ok)
	default:
		closeConn(c.Conn)
	}
	if c.place != nil {
		<-c.place
	}
	if c.shortage != nil {
		c.shortage.put()
	}
}

// acquire gets a connection. If the server allows no more, it waits for one that the pool already has.
func (db *DB) acquire(ctx context.Context, wait time.Duration) (heldConn, error) {
	if wait == 0 {
		restartTimeout(ctx)
	}
	if wait == 0 && IsForHandler(ctx) {
		wait = db.handlerPoolWait()
	}
	for {
		last := db.shortage.current()
		if last == nil {
			if c, err := db.acquireOrOpen(ctx, wait); !db.shortage.refused(err) {
				return c, err
			}
			continue
		}
		switch c, err := db.acquireInTurn(ctx); {
		case err == nil:
			return c, nil
		case errors.Is(err, context.DeadlineExceeded):
			return c, fmt.Errorf("get a connection: the server allows no more (%s): %w", serverError(last.err).Message, err)
		case !errors.Is(err, errShortageOver):
			return c, fmt.Errorf("get a connection: %w", err)
		}
	}
}

// acquireOrOpen gets a connection from the pool, or a spare if the pool is blocked. If wait is not zero and there is none by then,
// it gets one outside the pool.
func (db *DB) acquireOrOpen(ctx context.Context, wait time.Duration) (c heldConn, err error) {
	limited := ctx
	if wait != 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, wait)
		defer cancel()
	}
	var outside bool
	for err = errPoolBlocked; errors.Is(err, errPoolBlocked); {
		c, err = pooled(db.fromPoolUnlessFull(limited))
		if outside = errors.Is(err, errPoolBlocked); outside {
			c, err = db.spares.get(limited, db)
		}
	}
	if wait != 0 && ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		outside = true
		c, err = db.acquireOutside(ctx, wait)
	}
	// The pool's connections outlast a change of password, for example. A server that is starting or stopping refuses those too.
	if outside && serverError(err) != nil && !HasCode(err, "57P03") && !IsTooManyConnections(err) {
		c, err = pooled(db.pool.Acquire(ctx))
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded) && !outside && db.PoolExhausted():
		err = fmt.Errorf("get a connection: all %d of the pool are taken: %w", db.pool.Stat().MaxConns(), err)
	case err != nil:
		err = fmt.Errorf("get a connection: %w", err)
	}
	return c, err
}

// WithConn calls f with the connection that o selects, and retries as o says. It begins no transaction and applies no
// settings. The transaction helpers are built on it; other callers run single statements that need neither.
func (db *DB) WithConn(ctx context.Context, o TxOptions, f func(*pgx.Conn) error) error {
	return db.Retry(ctx, o.Retry, func() error {
		if o.Conn != nil {
			return db.call(o.Conn, f)
		}
		if InTestTx(db) {
			return db.lend(ctx, f)
		}
		conn, err := db.acquire(ctx, o.PoolWait)
		if err != nil {
			return err
		}
		defer func() { conn.release(err == nil) }()
		err = db.call(conn.Conn, f)
		return err
	})
}

// Connect opens a connection outside the pool, running the pool's hooks: BeforeConnect may supply a short-lived
// password, and PrepareConn may set the role that can write.
func (db *DB) Connect(ctx context.Context) (*pgx.Conn, error) { return connect(ctx, db.pool.Config()) }

func connect(ctx context.Context, config *pgxpool.Config) (*pgx.Conn, error) {
	if config.BeforeConnect != nil {
		if err := config.BeforeConnect(ctx, config.ConnConfig); err != nil {
			return nil, fmt.Errorf("the pool's BeforeConnect: %w", err)
		}
	}
	if err := choosePrimary(ctx, &config.ConnConfig.Config); err != nil {
		return nil, err
	}
	config.ConnConfig.OnNotification = nil // if set, pgx buffers nothing for WaitForNotification
	conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
	if err != nil {
		return nil, err
	}
	if config.AfterConnect != nil {
		if err = config.AfterConnect(ctx, conn); err != nil {
			err = fmt.Errorf("the pool's AfterConnect: %w", err)
		}
	}
	if prepare := prepareHook(config); err == nil && prepare != nil {
		ok, prepareErr := prepare(ctx, conn)
		switch {
		case prepareErr != nil:
			err = fmt.Errorf("the pool's PrepareConn: %w", prepareErr)
		case !ok:
			err = errors.New("the pool's PrepareConn rejected a new connection")
		}
	}
	if err != nil {
		_ = conn.Close(ctx)
		return nil, err
	}
	return conn, nil
}
