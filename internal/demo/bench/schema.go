package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/migrations"
)

// Schema holds a benchmark's tables while it runs.
const Schema = "coppice_bench"

// schemaComment identifies a schema that a benchmark created. No other schema is ever dropped.
const schemaComment = "made by coppice bench, which drops it when it ends"

// dropTimeout bounds the cleanup, which also runs after Ctrl-C.
const dropTimeout = 30 * time.Second

// Errors of [WithSchema] that the user can act on.
var (
	ErrBusy    = errors.New("another bench runs in this database: wait for it to finish")
	ErrLeft    = errors.New("the schema " + Schema + " is left in the database: the next bench drops it")
	ErrForeign = errors.New("the schema " + Schema + " was not made by a bench and will not be dropped: rename it or use another database")
)

// beginSQL opens the transaction that holds the lock. A session lock would not survive a pooler in transaction mode. At
// this isolation level, an idle transaction holds no snapshot. No rows are locked.
const beginSQL = `BEGIN ISOLATION LEVEL READ COMMITTED;
SELECT set_config(name, '0', true) FROM pg_settings WHERE name IN ('idle_in_transaction_session_timeout', 'transaction_timeout')`

// lockSQL takes the advisory lock that excludes other benchmarks until the transaction ends. No rows.
const lockSQL = `SELECT pg_try_advisory_xact_lock(hashtextextended('` + Schema + `', 0))`

// schemaCommentSQL reads the catalog, and returns no row if the schema does not exist. No locks.
const schemaCommentSQL = `SELECT coalesce(obj_description(oid, 'pg_namespace'), '') FROM pg_namespace WHERE nspname = $1`

// WithSchema creates and migrates [Schema], calls do, and drops the schema, even if do fails or ctx is cancelled. It
// first drops the schema of a killed benchmark. It returns [ErrBusy], [ErrForeign], do's error or a database error,
// joined with [ErrLeft] if the final drop fails.
func WithSchema(ctx context.Context, pool *pgxpool.Pool, do func(context.Context) error) (err error) {
	// A dedicated connection holds the lock.
	conn, err := pgx.ConnectConfig(ctx, pool.Config().ConnConfig)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // the lock ends with the connection either way
	if _, err := conn.Exec(ctx, beginSQL); err != nil {
		return fmt.Errorf("lock the schema %s: %w", Schema, err)
	}
	// Release the lock explicitly. The server may notice a closed connection late, and the next benchmark would get
	// ErrBusy.
	defer release(ctx, conn)
	// The extended protocol would leave a portal open, and with it a snapshot.
	locked, err := conn.PgConn().Exec(ctx, lockSQL).ReadAll()
	if err != nil {
		return fmt.Errorf("lock the schema %s: %w", Schema, err)
	}
	if string(locked[0].Rows[0][0]) != "t" {
		return ErrBusy
	}
	var comment string
	err = pool.QueryRow(ctx, schemaCommentSQL, Schema).Scan(&comment)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
	case err != nil:
		return fmt.Errorf("look up the schema %s: %w", Schema, err)
	case comment != schemaComment:
		return ErrForeign
	default:
		if err := drop(ctx, pool); err != nil {
			return err
		}
	}
	defer func() {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
		defer cancel()
		if failed := drop(cleanup, pool); failed != nil {
			err = errors.Join(err, fmt.Errorf("%w: %w", ErrLeft, failed))
		}
	}()
	// Statements sent together form one transaction, so the schema never exists without its comment.
	_, err = pool.Exec(ctx, fmt.Sprintf("CREATE SCHEMA %s; COMMENT ON SCHEMA %[1]s IS '%s'", Schema, schemaComment),
		pgx.QueryExecModeSimpleProtocol)
	if err != nil {
		return fmt.Errorf("create the schema %s: %w", Schema, err)
	}
	m, err := migrations.ForPool(pool, Schema)
	if err != nil {
		return err
	}
	if _, err := m.Up(ctx); err != nil {
		return err
	}
	return do(ctx)
}

// release releases the lock. If that fails, closing the connection does.
func release(ctx context.Context, conn *pgx.Conn) {
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	_, _ = conn.Exec(cleanup, "ROLLBACK")
}

func drop(ctx context.Context, pool *pgxpool.Pool) error {
	if _, err := pool.Exec(ctx, "DROP SCHEMA IF EXISTS "+Schema+" CASCADE"); err != nil {
		return fmt.Errorf("drop the schema %s: %w", Schema, err)
	}
	return nil
}
