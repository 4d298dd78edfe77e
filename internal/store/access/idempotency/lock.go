package idempotency

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// relockInterval is the pause before each try to take a lost lock again.
const relockInterval = 100 * time.Millisecond

// errPooler means that a connection has no session of its own.
var errPooler = errors.New("the connection leads to a pooler")

// Lock excludes other processes from each name until unlock is called. It takes advisory locks on one connection of its own, or
// behind a pooler a lease, which needs none. If it loses the lock, as in an outage of the server, it takes it again as soon as it
// can. Until then, another process can take it.
//
// It waits briefly, since the server may not have noticed yet that the last holder was killed. For the lease of a holder that may
// have been killed, it waits until that is renewed or expires. Errors: [ErrInUse].
func Lock(ctx context.Context, db *pgdb.DB, names ...string) (unlock func(), err error) {
	hold, err := lockBySession(ctx, db, names)
	if errors.Is(err, errPooler) {
		hold, err = lockByLease(ctx, db, names)
	}
	if err != nil {
		return nil, err
	}
	held, release := context.WithCancel(context.WithoutCancel(ctx)) // an interrupted caller needs the lock while it stops
	var holding sync.WaitGroup
	holding.Go(func() { hold(held) })
	return func() { release(); holding.Wait() }, nil
}

// lockBySession takes the advisory locks, and returns the function that holds them until its context ends.
func lockBySession(ctx context.Context, db *pgdb.DB, names []string) (hold func(context.Context), err error) {
	conn, err := connectAndLock(ctx, db, names)
	return func(held context.Context) {
		keepOpen(held, conn)
		for backoff.Sleep(held, relockInterval) == nil {
			if conn, err := connectAndLock(held, db, names); err == nil {
				keepOpen(held, conn)
			}
		}
	}, err
}

// keepOpen waits until a connection breaks or ctx ends, and then closes it. A read deadline ends the wait, because cancelling a
// call could make the driver wait for the server.
func keepOpen(ctx context.Context, conn *pgx.Conn) {
	socket, lasting := conn.PgConn().Conn(), context.WithoutCancel(ctx)
	defer context.AfterFunc(ctx, func() { _ = socket.SetReadDeadline(time.Unix(1, 0)) })() // long past
	for err := error(nil); err == nil; {
		_, err = conn.PgConn().ReceiveMessage(lasting)
	}
	_ = conn.Close(lasting)
}

// advisorySQL returns statements that call a locking function for each name, and wait briefly.
func advisorySQL(db *pgdb.DB, function string, names []string) string {
	keys := pgdb.Column(names, func(name string) string {
		key := sha256.Sum256([]byte(db.Schema() + recordOwner + name))
		return strconv.FormatUint(binary.BigEndian.Uint64(key[:])>>1, 10)
	})
	return fmt.Sprintf(`SET LOCAL lock_timeout = '500ms'; SELECT %s(unnest('{%s}'::bigint[]))`, function, strings.Join(keys, ","))
}

// connectAndLock returns a connection that holds the locks.
func connectAndLock(ctx context.Context, db *pgdb.DB, names []string) (*pgx.Conn, error) {
	pooled, err := db.Pool().Acquire(ctx)
	if err != nil {
		return nil, err
	}
	var direct bool
	err = pooled.QueryRow(ctx, `SELECT pg_backend_pid() = $1::bigint`, pooled.Conn().PgConn().PID()).Scan(&direct)
	if !direct {
		pooled.Release()
		return nil, cmp.Or(err, errPooler)
	}
	conn := pooled.Hijack()
	_, err = conn.Exec(ctx, `BEGIN ISOLATION LEVEL READ COMMITTED; `+advisorySQL(db, "pg_advisory_lock", names)+
		`; SET idle_session_timeout = 0; COMMIT`)
	if err == nil {
		err = awaitNoLease(ctx, db, names)
	}
	if err == nil {
		return conn, nil
	}
	_ = conn.Close(context.WithoutCancel(ctx))
	if pgdb.IsLockTimeout(err) {
		return nil, ErrInUse
	}
	return nil, err
}
