package migrations

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/internal/util/backoff"
)

// lockTimeout begins the transaction of every migration: while one waits for a
// table, all traffic on that table waits behind it. It is below the server's
// default deadlock_timeout, so that the migration normally yields first.
const lockTimeout = "SET LOCAL lock_timeout = '500ms';\n"

// Bounds of the backoff after a lock timeout, during which other traffic proceeds.
const (
	minRetryBackoff = 250 * time.Millisecond
	maxRetryBackoff = 5 * time.Second
)

// retryOnLockFailure calls migrate again after each lock timeout or deadlock, until
// ctx ends. It returns what all calls applied, even with an error.
func retryOnLockFailure(ctx context.Context, migrate func() ([]Applied, error)) ([]Applied, error) {
	done := []Applied{}
	for try := 0; ; try++ {
		results, err := migrate()
		done = append(done, results...)
		if !isLockFailure(err) {
			return done, err
		}
		if ctxErr := backoff.Sleep(ctx, backoff.Delay(minRetryBackoff, maxRetryBackoff, try)); ctxErr != nil {
			return done, fmt.Errorf("wait for other transactions to release the tables: %w: %w", ctxErr, err)
		}
	}
}

// isLockFailure reports whether a migration failed to get a lock. One in a transaction
// was rolled back; one outside a transaction is written so that it can run again.
func isLockFailure(err error) bool {
	const lockNotAvailable, deadlockDetected = "55P03", "40P01"
	var pg *pgconn.PgError
	return errors.As(err, &pg) && (pg.Code == lockNotAvailable || pg.Code == deadlockDetected)
}
