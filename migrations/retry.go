package migrations

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/pressly/goose/v3"
)

// lockTimeout begins the transaction of every migration: while one waits for a
// table, all traffic on that table waits behind it. It is below the server's
// default deadlock_timeout, so that as a rule the migration gives way first.
const lockTimeout = "SET LOCAL lock_timeout = '500ms';\n"

// How long traffic has the tables to itself before a migration tries again: the
// first time, and at most.
const (
	firstRetry = 250 * time.Millisecond
	longRetry  = 5 * time.Second
)

// retryLockedOut calls migrate again for as long as it fails for a lock and ctx
// lasts. It returns what all calls applied, also beside an error.
func retryLockedOut(ctx context.Context, migrate func() ([]*goose.MigrationResult, error)) ([]*goose.MigrationResult, error) {
	var done []*goose.MigrationResult
	for wait := firstRetry; ; wait = min(2*wait, longRetry) {
		results, err := migrate()
		var partial *goose.PartialError
		if !errors.As(err, &partial) {
			return append(done, results...), err
		}
		done = append(done, partial.Applied...)
		if !lockedOut(partial) {
			return done, err
		}
		select {
		case <-ctx.Done():
			return done, fmt.Errorf("wait for other transactions to release the tables: %w: %w", ctx.Err(), err)
		case <-time.After(wait):
		}
	}
}

// lockedOut reports whether a migration failed for a lock. One in a transaction was
// rolled back; one outside a transaction is written so that it can run again.
func lockedOut(failure *goose.PartialError) bool {
	const lockNotAvailable, deadlockDetected = "55P03", "40P01"
	var pg *pgconn.PgError
	return errors.As(failure.Err, &pg) && (pg.Code == lockNotAvailable || pg.Code == deadlockDetected)
}
