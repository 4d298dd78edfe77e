package enginetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

var (
	errNoPool   = errors.New("this needs a connection outside the test's transaction; use Config.Pool instead")
	errNeedsPgx = errors.New("with Config.SQLTx, this needs the driver github.com/jackc/pgx/v5/stdlib; " +
		"with another driver, commit and use Config.Pool, or use Call")
)

// testTx lends the connection of a test's transaction to Coppice, whose own transactions become savepoints.
type testTx struct {
	tx   pgdb.Tx
	conn *pgx.Conn     // nil: the driver is not pgx
	turn chan struct{} // full while the connection is lent

	atCommit string // does what the commit of one of those transactions would; "" until the schema is known to exist
}

// recordPeriodsSQL fires the deferred trigger that keeps the records of periods.
const recordPeriodsSQL = `SET CONSTRAINTS {s}.record_periods IMMEDIATE; SET CONSTRAINTS {s}.record_periods DEFERRED`

// correctTimesSQL replaces the times that columns got by default, which are all the start of the test's transaction. A retry
// compares them to learn what happened first. It scans the tables, and locks only rows that the transaction has written.
const correctTimesSQL = `UPDATE {s}.dead_jobs SET failed_at = statement_timestamp() WHERE failed_at = transaction_timestamp();
	UPDATE {s}.history SET finished_at = statement_timestamp() WHERE finished_at = transaction_timestamp();
	UPDATE {s}.bulks SET started_at = statement_timestamp() WHERE started_at = transaction_timestamp()`

func newTestTx(ctx context.Context, config *Config) *testTx {
	t := &testTx{turn: make(chan struct{}, 1)}
	if config.Tx != nil {
		t.tx = pgdb.PgxTx(config.Tx)
		t.conn = config.Tx.Conn()
		return t
	}
	t.tx = pgdb.SQLTx(config.SQLTx)
	_, _ = config.SQLTx.ExecContext(ctx, "SELECT", t) // other drivers reject the argument before they send anything
	return t
}

// RewriteQuery implements [pgx.QueryRewriter], which is the only way from a *sql.Tx to its connection.
func (t *testTx) RewriteQuery(_ context.Context, conn *pgx.Conn, sql string, _ []any) (string, []any, error) {
	t.conn = conn
	return sql, nil, nil
}

// changedSettings selects the settings that the session has changed.
const changedSettings = ` FROM pg_settings WHERE source = 'session' AND name !~ '^transaction_(isolation|read_only|deferrable)'`

// ownSettings lists the settings, without their prefix, in which Coppice's statements pass values to later ones and to triggers.
// pg_settings does not show them. A test checks that the list is complete.
const ownSettings = `allow_undone,completing,except,keyed,later_part,offered,` +
	`replacing,sender,vacated,whole_trees`

// restoreSettingsSQL gives the settings the values in the object $1, or else their defaults.
const restoreSettingsSQL = `SELECT set_config(name, $1::text::json ->> name, true)` + changedSettings + `
	UNION ALL SELECT set_config('coppice.' || name, '', true) FROM unnest('{` + ownSettings + `}'::text[]) AS name`

// lend is a [pgdb.Lender]. The savepoint goes through the transaction, which refuses it once it has ended, when the connection
// may have another user.
func (t *testTx) lend(ctx context.Context, f func(*pgx.Conn) error) error {
	if t.conn == nil {
		return errNeedsPgx
	}
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return fmt.Errorf("wait for the test's transaction: %w", ctx.Err())
	}
	err := pgdb.WithSavepoint(ctx, t.tx, func(tx pgdb.Tx) error {
		var saved string
		const save = `SELECT coalesce(json_object_agg(name, setting), '{}')::text` + changedSettings
		if err := pgdb.QueryTx(ctx, tx, save, nil, pgdb.ScanTxRow(&saved)); err != nil {
			return err
		}
		if err := f(t.conn); err != nil || t.conn.PgConn().TxStatus() == 'E' {
			return cmp.Or(err, errHandled)
		}
		if _, err := t.conn.Exec(ctx, t.atCommit); err != nil {
			return err
		}
		return pgdb.QueryTx(ctx, tx, restoreSettingsSQL, []any{saved}, pgdb.DiscardRows)
	})
	if errors.Is(err, errHandled) {
		return nil
	}
	return err
}

// errHandled rolls back to the savepoint after a statement's error that the caller has ignored.
var errHandled = errors.New("a statement failed")
