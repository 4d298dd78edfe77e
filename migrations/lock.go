package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/internal/util/backoff"
)

// Bounds of the backoff while another migration holds the lock.
const (
	minLockBackoff = 10 * time.Millisecond
	maxLockBackoff = 500 * time.Millisecond
)

// lock waits until no other migration of schema is running in the database of
// db, and keeps the others waiting until release is called or the connection is
// lost. ctx bounds the wait and the hold. A wait is reported once, unless report is nil.
//
// It polls, and holds no transaction in between. If it queued for the lock instead,
// enough programs starting at once would fill a PgBouncer's pool with waiting
// transactions, and the lock's holder would get no server connection for its work.
func lock(ctx context.Context, db *sql.DB, schema string, report func(string)) (release func(), err error) {
	for try := 0; ; try++ {
		release, err := tryLock(ctx, db, schema)
		if err != nil {
			return nil, fmt.Errorf("take the migration lock: %w", err)
		}
		if release != nil {
			return release, nil
		}
		if try == 0 && report != nil {
			report("waiting for another program that is migrating this schema")
		}
		if err := backoff.Sleep(ctx, backoff.Delay(minLockBackoff, maxLockBackoff, try)); err != nil {
			return nil, fmt.Errorf("wait for another migration to finish: %w", err)
		}
	}
}

// tryLock takes the lock if it is free, and returns nil if it is not.
//
// The lock is held by a transaction on a connection of its own, which does nothing
// else. A session lock would be lost or leak where PgBouncer gives each
// transaction another session. The transaction is read committed whatever the
// server's default is: with no snapshot between its statements, it does not
// block a CREATE INDEX CONCURRENTLY that it protects.
func tryLock(ctx context.Context, db *sql.DB, schema string) (release func(), err error) {
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return nil, err
	}
	// Nothing can be done about a rollback that fails: the connection is gone, and
	// the lock with it.
	rollback := func() { _ = tx.Rollback() }
	var taken bool
	// Idling is this transaction's whole purpose, so limits on it do not apply.
	// Servers before 17 have no transaction_timeout.
	const take = `SELECT pg_try_advisory_xact_lock($1)
		FROM (SELECT count(set_config(name, '0', true)) FROM pg_settings
			WHERE name IN ('idle_in_transaction_session_timeout', 'transaction_timeout')) AS lifted`
	if err := tx.QueryRowContext(ctx, take, lockKey(schema)).Scan(&taken); err != nil {
		rollback()
		return nil, err
	}
	if !taken {
		rollback()
		return nil, nil
	}
	// The server keeps the snapshot of a statement with parameters until the next statement.
	// This one has none, so it uses the simple protocol and leaves no snapshot.
	if _, err := tx.ExecContext(ctx, `SELECT`); err != nil {
		rollback()
		return nil, err
	}
	return rollback, nil
}

// lockKey returns the advisory lock key for migrations of schema. Advisory locks
// are per database, so the key need not include the database's name.
func lockKey(schema string) int64 {
	h := fnv.New64a()
	h.Write([]byte("coppice migrations of schema " + schema))
	return int64(h.Sum64()) // all 64 bits are used; the sign is irrelevant
}

// ensureSchema creates schema if it does not exist. It checks first, because CREATE
// SCHEMA IF NOT EXISTS requires the CREATE privilege even if there is nothing to do.
func ensureSchema(ctx context.Context, db *sql.DB, schema string) error {
	var exists bool
	// Reads pg_namespace by its name index; no locks.
	const find = `SELECT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = $1)`
	if err := db.QueryRowContext(ctx, find, schema).Scan(&exists); err != nil {
		return fmt.Errorf("look up schema %q: %w", schema, err)
	}
	if exists {
		return nil
	}
	_, err := db.ExecContext(ctx, `CREATE SCHEMA IF NOT EXISTS `+quote(schema))
	var pg *pgconn.PgError
	const insufficientPrivilege = "42501"
	if errors.As(err, &pg) && pg.Code == insufficientPrivilege {
		return fmt.Errorf("create schema %q: %w; ask an administrator for: CREATE SCHEMA %s AUTHORIZATION <this role>",
			schema, err, quote(schema))
	}
	if err != nil {
		return fmt.Errorf("create schema %q: %w", schema, err)
	}
	return nil
}
