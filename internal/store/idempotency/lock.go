package idempotency

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// Lock takes an advisory lock for a record, on a connection of its own, until unlock is called or that connection breaks.
// It waits briefly, since the server may not have noticed yet that the last holder was killed. Errors: [ErrInUse].
func Lock(ctx context.Context, db *pgdb.DB, name string) (unlock func(), err error) {
	pooled, err := db.Pool().Acquire(ctx)
	if err != nil {
		return nil, err
	}
	conn := pooled.Hijack()
	unlock = func() { _ = conn.Close(context.WithoutCancel(ctx)) }
	var direct bool
	if err = conn.QueryRow(ctx, `SELECT pg_backend_pid() = $1::bigint`, conn.PgConn().PID()).Scan(&direct); err == nil {
		take := `SELECT pg_advisory_lock(%d); SET idle_session_timeout = 0; COMMIT`
		if !direct { // a pooler lends a session only for a transaction, which holds no snapshot while it is idle
			take = `SELECT pg_advisory_xact_lock(%d); SET LOCAL idle_in_transaction_session_timeout = 0`
		}
		key := sha256.Sum256([]byte(db.Schema() + recordOwner + name))
		_, err = conn.Exec(ctx, `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '500ms'; `+
			fmt.Sprintf(take, binary.BigEndian.Uint64(key[:])>>1))
	}
	if err == nil {
		return unlock, nil
	}
	unlock()
	if pgdb.IsLockTimeout(err) {
		return nil, ErrInUse
	}
	return nil, err
}
