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

// pingTimeout is how long an idle connection has to answer a ping, or a new one to be made, before the pool is reset.
const pingTimeout = 5 * time.Second

// acquire gets a connection from the pool. The pool pings idle connections before handing them out, which can take 15
// minutes for each one that a router has dropped, so acquire resets the pool after pingTimeout. The error distinguishes
// an exhausted pool from an unreachable server.
func (db *DB) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	restartTimeout(ctx)
	limited, cancel := ctx, context.CancelFunc(func() {})
	if !db.PoolExhausted() { // a timeout would lose the place among the pool's waiters
		limited, cancel = context.WithTimeout(ctx, pingTimeout)
	}
	conn, err := db.pool.Acquire(limited)
	expired := limited.Err()
	cancel()
	if err != nil && expired != nil && ctx.Err() == nil {
		db.ResetAfterTimeout(expired)
		conn, err = db.pool.Acquire(ctx)
	}
	switch {
	case err == nil:
		return conn, nil
	case errors.Is(err, context.DeadlineExceeded) && db.PoolExhausted():
		return nil, fmt.Errorf("get a connection: all %d of the pool are taken: %w", db.pool.Stat().MaxConns(), err)
	}
	return nil, fmt.Errorf("get a connection: %w", err)
}

// acquireWithin gets a connection from the pool or, if none is free within wait, opens one outside it. If the server
// allows no more connections, it waits for the pool after all. Without an error, exactly one of the two is not nil.
func (db *DB) acquireWithin(ctx context.Context, wait time.Duration) (pooled *pgxpool.Conn, direct *pgx.Conn, err error) {
	limited, cancel := context.WithTimeout(ctx, wait)
	pooled, err = db.pool.Acquire(limited)
	cancel()
	if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
		return pooled, nil, err
	}
	if direct, err = db.Connect(ctx); serverError(err) == nil {
		return nil, direct, err
	}
	pooled, err = db.pool.Acquire(ctx)
	return pooled, nil, err
}

// WithConn calls f with the connection that o selects, and retries as o says. It begins no transaction and applies no
// settings. The transaction helpers are built on it; other callers run single statements that need neither.
func (db *DB) WithConn(ctx context.Context, o TxOptions, f func(*pgx.Conn) error) error {
	return db.Retry(ctx, o.Retry, func() (err error) {
		var pooled *pgxpool.Conn
		var direct *pgx.Conn
		switch {
		case o.Conn != nil:
			return f(o.Conn)
		case o.PoolWait != 0:
			pooled, direct, err = db.acquireWithin(ctx, o.PoolWait)
		default:
			pooled, err = db.acquire(ctx)
		}
		if err != nil {
			return err
		}
		if direct != nil {
			defer func() { _ = direct.Close(ctx) }()
			return f(direct)
		}
		defer pooled.Release()
		return f(pooled.Conn())
	})
}

// Connect opens a connection outside the pool, running the pool's hooks: BeforeConnect may supply a short-lived
// password, and PrepareConn may set the role that can write.
func (db *DB) Connect(ctx context.Context) (*pgx.Conn, error) {
	config := db.pool.Config()
	if config.BeforeConnect != nil {
		if err := config.BeforeConnect(ctx, config.ConnConfig); err != nil {
			return nil, fmt.Errorf("the pool's BeforeConnect: %w", err)
		}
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
