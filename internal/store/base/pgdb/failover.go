package pgdb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// ConfigurePool prepares a pool that Coppice opens itself for failovers. Its connections skip hosts that do not answer,
// and report a commit that the synchronous standby did not confirm. A caller's pool cannot be changed.
func ConfigurePool(config *pgxpool.Config) {
	if c := config.ConnConfig; candidateHosts(&c.Config) != nil {
		c.ConnectTimeout = cmp.Or(c.ConnectTimeout, hostTimeout) // or the pool would set two minutes
		config.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error { return choosePrimary(ctx, &c.Config) }
	}
	config.ConnConfig.OnNotice = func(conn *pgconn.PgConn, notice *pgconn.Notice) {
		if notice.Routine == "SyncRepWaitForLSN" { // the message is translated, and the code is that of any warning
			conn.CustomData()[unconfirmedKey] = true
		}
	}
}

// unconfirmedKey marks a connection whose wait for the synchronous standby was cancelled. PostgreSQL then only warns, and
// reports a commit that a failover may lose.
const unconfirmedKey = "coppice.unconfirmed"

// errUnconfirmed counts as a broken connection, whose outcome is just as unknown.
var errUnconfirmed = fmt.Errorf("the wait for the synchronous standby was cancelled, so a failover may lose the commit: %w",
	pgconn.ErrConnClosed)

// HasSeveralHosts reports whether the pool looks for the primary among several hosts.
func (db *DB) HasSeveralHosts() bool { return db.calls != nil }

// call runs f on a connection that the caller has acquired.
func (db *DB) call(conn *pgx.Conn, f func(*pgx.Conn) error) error {
	if db.calls != nil {
		socket := new(conn.PgConn().Conn())
		db.calls.add(socket, db)
		defer db.calls.remove(socket)
	}
	notes := conn.PgConn().CustomData()
	delete(notes, unconfirmedKey)
	err := f(conn)
	if err == nil && notes[unconfirmedKey] != nil {
		return errUnconfirmed
	}
	return err
}

// callWatch ends the calls that wait for a former primary. One that was cut off from the network closes no connections,
// and many calls have long timeouts or none, since they may be slow for good reasons.
type callWatch struct {
	mu sync.Mutex // protects following fields
	// slow has the calls under way; true: it was under way at the last check too. A dialer's net.Conn need not be comparable.
	slow    map[*net.Conn]bool
	running bool
}

func (w *callWatch) add(socket *net.Conn, db *DB) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.slow[socket] = false
	if !w.running {
		w.running = true
		go w.run(db)
	}
}

func (w *callWatch) remove(socket *net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.slow, socket)
}

// run checks the servers of slow calls, until no call is under way.
func (w *callWatch) run(db *DB) {
	for {
		time.Sleep(stallTimeout) // the interval between checks
		addresses, running := w.slowServers()
		if !running {
			return
		}
		for address := range addresses {
			if db.wasReplaced(address) {
				db.resetUnresponsive()
				w.disconnect(address)
			}
		}
	}
}

func (w *callWatch) slowServers() (addresses map[string]bool, running bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	addresses = map[string]bool{}
	for socket, slow := range w.slow {
		if slow {
			addresses[addressOf(*socket)] = true
		}
		w.slow[socket] = true
	}
	w.running = len(w.slow) > 0
	return addresses, w.running
}

func (w *callWatch) disconnect(address string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for socket := range w.slow {
		if addressOf(*socket) == address {
			_ = (*socket).Close()
		}
	}
}

func addressOf(socket net.Conn) string { return fmt.Sprint(socket.RemoteAddr()) }

// wasReplaced reports whether the server at address no longer accepts connections for writing, and another host does.
// Neither suffices: the server may be overloaded, and several hosts may be proxies of one server.
func (db *DB) wasReplaced(address string) bool {
	reach := func(config *pgxpool.Config, timeout time.Duration) (string, error) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		conn, err := connect(ctx, config)
		if err != nil {
			return "", err
		}
		defer func() { _ = conn.Close(ctx) }()
		return addressOf(conn.PgConn().Conn()), nil
	}
	only := db.pool.Config()
	dial := only.ConnConfig.DialFunc
	only.ConnConfig.DialFunc = func(ctx context.Context, network, to string) (net.Conn, error) {
		if to != address {
			return nil, errors.ErrUnsupported
		}
		return dial(ctx, network, to)
	}
	if _, err := reach(only, stallTimeout); err == nil || IsTooManyConnections(err) {
		return false
	}
	primary, err := reach(db.pool.Config(), hostTimeout)
	return err == nil && primary != address
}

// AwaitStandbySQL writes to the WAL and to no table, if the role may. The commit then waits for the standby, even after a
// rollback to a savepoint. It takes no locks. The function has a fourth parameter since PostgreSQL 17.
const AwaitStandbySQL = `DO $$BEGIN
	IF has_function_privilege(coalesce(to_regprocedure('pg_logical_emit_message(boolean, text, text, boolean)'),
		to_regprocedure('pg_logical_emit_message(boolean, text, text)')), 'EXECUTE')
	THEN PERFORM pg_logical_emit_message(true, 'coppice', ''::text); END IF; END$$`
