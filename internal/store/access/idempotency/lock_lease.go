package idempotency

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// Behind a pooler, an advisory lock would need an open transaction, and so occupy a server connection. There, a lock is a lease
// instead: a row for each name, which its holder renews. Each form is taken only while the other is free.

const (
	leaseTime     = 30 * time.Second
	renewInterval = time.Second // also how long a second process takes to see that the holder is alive
	// leaseCallTimeout limits a renewal, and releaseTimeout the removal of a lease, which would expire anyway.
	leaseCallTimeout = leaseTime / 3
	releaseTimeout   = 5 * time.Second
	// leaseOwner is no caller's credentials, which cannot contain NUL.
	leaseOwner = "\x00lease\x00"
)

// These statements use idempotency_keys_pkey. Those that write lock the rows of one lock's names, and nothing after them.
const (
	takeLeaseSQL = `INSERT INTO {s}.idempotency_keys (key, request, answer, expires_at)
		SELECT key, key, $2::text::json, now() + $3::bigint * interval '1 microsecond' FROM unnest($1::bytea[]) key ORDER BY key
		ON CONFLICT (key) DO UPDATE SET answer = excluded.answer, expires_at = excluded.expires_at
		WHERE idempotency_keys.expires_at <= now() OR idempotency_keys.answer::text = $2::text`
	ownRowsSQL = `key = ANY (ARRAY(SELECT key FROM {s}.idempotency_keys
		WHERE key = ANY ($1::bytea[]) AND answer::text = $2::text AND expires_at > now() ORDER BY key FOR UPDATE))`
	renewLeaseSQL = `UPDATE {s}.idempotency_keys SET expires_at = now() + $3::bigint * interval '1 microsecond' WHERE ` + ownRowsSQL
	endLeaseSQL   = `DELETE FROM {s}.idempotency_keys WHERE ` + ownRowsSQL
	readLeaseSQL  = `SELECT answer::text, (extract(epoch FROM expires_at) * 1e6)::bigint FROM {s}.idempotency_keys
		WHERE key = ANY ($1::bytea[]) AND expires_at > now() ORDER BY expires_at DESC LIMIT 1`
)

// holder is the value of a lease's rows.
type holder struct {
	Token     string `json:"token"`
	Namespace string `json:"namespace"` // see pidNamespace
	PID       int    `json:"pid"`
}

// pidNamespace identifies the processes that see the same process IDs as this one. It is empty except on Linux. A host name would
// not do, because machines and containers can share one.
func pidNamespace() string {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, err := os.Readlink("/proc/self/ns/pid")
	if bootErr != nil || err != nil {
		return ""
	}
	return string(boot) + namespace
}

// hasExited reports whether the process of a stored holder is known to be gone.
func hasExited(stored string) bool {
	var h holder
	if json.Unmarshal([]byte(stored), &h) != nil || h.Namespace == "" || h.Namespace != pidNamespace() {
		return false
	}
	process, err := os.FindProcess(h.PID)
	if err != nil {
		return false
	}
	defer func() { _ = process.Release() }()
	return errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

func leaseKeys(names []string) [][]byte {
	return pgdb.Column(names, func(name string) []byte {
		key := sha256.Sum256([]byte(leaseOwner + name))
		return key[:]
	})
}

// awaitNoLease waits until the names have no lease. It returns [ErrInUse] as soon as one is renewed.
func awaitNoLease(ctx context.Context, db *pgdb.DB, names []string) error {
	type row struct {
		Holder    string
		ExpiresAt int64
	}
	for seen := int64(0); ; {
		rows, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[row], readLeaseSQL, leaseKeys(names))
		switch {
		case err != nil || len(rows) == 0:
			return err
		case hasExited(rows[0].Holder):
			err = lease{db, names, rows[0].Holder}.end(ctx)
		case seen != 0 && rows[0].ExpiresAt > seen:
			return ErrInUse
		default:
			seen = rows[0].ExpiresAt
			err = backoff.Sleep(ctx, relockInterval)
		}
		if err != nil {
			return err
		}
	}
}

type lease struct {
	db     *pgdb.DB
	names  []string
	holder string // as JSON
}

// lockByLease takes a lease, and returns the function that holds it until its context ends.
func lockByLease(ctx context.Context, db *pgdb.DB, names []string) (hold func(context.Context), err error) {
	if err := awaitNoLease(ctx, db, names); err != nil {
		return nil, err
	}
	self, err := json.Marshal(holder{Token: rand.Text(), Namespace: pidNamespace(), PID: os.Getpid()})
	if err != nil {
		return nil, err
	}
	l := lease{db, names, string(self)}
	return l.hold, l.take(ctx)
}

// take holds the advisory locks until the rows are committed, so a process that gets those locks later sees the rows.
func (l lease) take(ctx context.Context) error {
	err := l.db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, advisorySQL(l.db, "pg_advisory_xact_lock", l.names)); err != nil {
			return err
		}
		return l.write(ctx, tx, takeLeaseSQL)
	})
	if pgdb.IsLockTimeout(err) {
		return ErrInUse
	}
	return err
}

// write returns [ErrInUse] unless the statement writes the row of every name.
func (l lease) write(ctx context.Context, tx pgx.Tx, statement string) error {
	tag, err := tx.Exec(ctx, l.db.SQL(statement), leaseKeys(l.names), l.holder, leaseTime.Microseconds())
	if err == nil && tag.RowsAffected() < int64(len(l.names)) {
		return ErrInUse
	}
	return err
}

func (l lease) hold(ctx context.Context) {
	for backoff.Sleep(ctx, renewInterval) == nil {
		l.renew(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_ = l.end(ctx)
}

// renew extends the lease, or takes it again if it has expired. After a failure, the next renewal tries again.
func (l lease) renew(ctx context.Context) {
	ctx, cancel := context.WithTimeout(pgdb.ForLease(ctx), leaseCallTimeout)
	defer cancel()
	err := l.db.Transact(ctx, pgdb.TxOptions{PoolWait: pgdb.ShortPoolWait}, func(tx pgx.Tx) error { return l.write(ctx, tx, renewLeaseSQL) })
	if errors.Is(err, ErrInUse) {
		_ = l.take(ctx)
	}
}

func (l lease) end(ctx context.Context) error {
	return l.db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: l.db.SQL(endLeaseSQL), Args: []any{leaseKeys(l.names), l.holder}})
}
