package pgdb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// Tx is the caller's pgx or database/sql transaction. Create one with [PgxTx] or [SQLTx].
type Tx interface {
	query(ctx context.Context, text string, args []any, rows func(RowScanner) error) error
	// savepoint runs f so that an error from it leaves the transaction unchanged.
	savepoint(ctx context.Context, f func(Tx) error) error
}

// PgxTx wraps a pgx transaction.
func PgxTx(tx pgx.Tx) Tx { return pgxTx{tx} }

// SQLTx wraps a database/sql transaction. Any PostgreSQL driver works, because arrays are sent as text.
func SQLTx(tx *sql.Tx) Tx { return sqlTx{tx} }

// QueryTx runs a statement in tx and passes its rows to read. The statement's placeholders must be expanded already.
func QueryTx(ctx context.Context, tx Tx, text string, args []any, read func(RowScanner) error) error {
	return tx.query(ctx, text, args, read)
}

// WithSavepoint runs f so that an error from it leaves tx unchanged.
func WithSavepoint(ctx context.Context, tx Tx, f func(Tx) error) error { return tx.savepoint(ctx, f) }

// ExecTx expands a statement's placeholders, runs it in tx and ignores its rows.
func (db *DB) ExecTx(ctx context.Context, tx Tx, text string, args ...any) error {
	return Queue(ctx, tx, db.SQL(text), args, DiscardRows)
}

// QueryIDsTx expands the placeholders of a query that takes an array of ids and returns ids, and runs it in tx.
func (db *DB) QueryIDsTx(ctx context.Context, tx Tx, text string, ids []int64) (out []int64, err error) {
	var id int64
	err = tx.query(ctx, db.SQL(text), []any{ids}, ScanEach([]any{&id}, func() { out = append(out, id) }))
	return out, err
}

// ExecSteps runs the steps in tx, one by one, and ignores their rows.
func ExecSteps(ctx context.Context, tx Tx, steps []Step) error {
	for _, step := range steps {
		if err := Queue(ctx, tx, step.SQL, step.Args, DiscardRows); err != nil {
			return err
		}
	}
	return nil
}

const failSQL = `DO 'BEGIN RAISE EXCEPTION ''coppice: the outcome of the job was not written, so the transaction must fail''; END'`

// Abort makes the caller's transaction fail, so that its commit and every later statement return an error. It works even
// if ctx has ended. An error alone could be undone by rolling back to a savepoint, so it first discards the transaction's writes
// and savepoints.
func Abort(ctx context.Context, tx Tx) { abortWith(ctx, tx, `ROLLBACK AND CHAIN; `+failSQL) }

// AbortSavepoint is [Abort] for the innermost savepoint. In a test's transaction, a savepoint stands for a handler's transaction,
// and the rest of the test must survive it.
func AbortSavepoint(ctx context.Context, tx Tx) { abortWith(ctx, tx, failSQL) }

func abortWith(ctx context.Context, tx Tx, abortSQL string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	switch t := tx.(type) {
	case pgxTx:
		// Without a response, the connection is broken or busy. That of a closed transaction may have another user.
		if err := t.exec(ctx, abortSQL); serverError(err) == nil && !errors.Is(err, pgx.ErrTxClosed) {
			_ = t.tx.Conn().Close(ctx)
		}
	case sqlTx:
		if serverError(t.exec(ctx, abortSQL)) == nil {
			_ = t.tx.Rollback()
		}
	}
}

// UnwrapPgx returns the transaction that was given to [PgxTx], and false for any other Tx.
func UnwrapPgx(tx Tx) (pgx.Tx, bool) {
	t, ok := tx.(pgxTx)
	return t.tx, ok
}

type pgxTx struct{ tx pgx.Tx }

func (t pgxTx) query(ctx context.Context, text string, args []any, read func(RowScanner) error) error {
	return queryPgx(ctx, t.tx, text, args, read)
}

// querier is a pgx connection or transaction.
type querier interface {
	Query(ctx context.Context, text string, args ...any) (pgx.Rows, error)
}

// queryPgx closes the rows before checking their error, because pgx reports some failures only then.
func queryPgx(ctx context.Context, q querier, text string, args []any, read func(RowScanner) error) error {
	rows, err := q.Query(ctx, text, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	if err := read(rows); err != nil {
		return err
	}
	rows.Close()
	return rows.Err()
}

func (t pgxTx) savepoint(ctx context.Context, f func(Tx) error) error {
	return inSavepoint(ctx, t.exec, func() error { return f(t) })
}

func (t pgxTx) exec(ctx context.Context, text string) error {
	_, err := t.tx.Exec(ctx, text)
	return err
}

// inSavepoint runs f in a savepoint, which it rolls back if f fails and releases in either case. A savepoint that is
// only rolled back, as pgx's nested transactions are, stays open: each one that encloses a later write holds an entry of
// the server's shared lock table until the commit.
func inSavepoint(ctx context.Context, exec func(context.Context, string) error, f func() error) error {
	if err := exec(ctx, "SAVEPOINT coppice"); err != nil {
		return err
	}
	err := f()
	// The savepoint must end even if the context is done, because the caller may still commit its transaction.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err == nil {
		return exec(ctx, "RELEASE SAVEPOINT coppice")
	}
	rollbackErr := exec(ctx, "ROLLBACK TO SAVEPOINT coppice")
	if rollbackErr == nil {
		rollbackErr = exec(ctx, "RELEASE SAVEPOINT coppice")
	}
	if rollbackErr != nil && !IsConnectionError(err) { // a lost connection has ended the whole transaction
		return fmt.Errorf("%w (and the savepoint could not be rolled back: %w)", err, rollbackErr)
	}
	return err
}

type sqlTx struct{ tx *sql.Tx }

func (t sqlTx) query(ctx context.Context, text string, args []any, read func(RowScanner) error) (err error) {
	plain := make([]any, len(args))
	types := pgtype.NewMap()
	for i, a := range args {
		if plain[i], err = asText(types, a); err != nil {
			return err
		}
	}
	rows, err := t.tx.QueryContext(ctx, text, plain...)
	if err != nil {
		return withPgError(err)
	}
	defer func() { _ = rows.Close() }()
	if err := read(rows); err != nil {
		return withPgError(err)
	}
	return withPgError(rows.Err())
}

func (t sqlTx) savepoint(ctx context.Context, f func(Tx) error) error {
	return inSavepoint(ctx, t.exec, func() error { return f(t) })
}

func (t sqlTx) exec(ctx context.Context, text string) error {
	_, err := t.tx.ExecContext(ctx, text)
	return withPgError(err)
}

// asText encodes array parameters as PostgreSQL array literals, which every driver can send. Text is sufficient because
// each statement casts its parameters.
func asText(types *pgtype.Map, a any) (any, error) {
	var oid uint32
	switch a := a.(type) {
	case []int64, []*int64:
		oid = pgtype.Int8ArrayOID
	case []int32, []*int32:
		oid = pgtype.Int4ArrayOID
	case []float32, []*float32:
		oid = pgtype.Float4ArrayOID
	case []string, []*string:
		oid = pgtype.TextArrayOID
	case []bool:
		oid = pgtype.BoolArrayOID
	case []pgtype.Timestamptz:
		oid = pgtype.TimestamptzArrayOID
	case []pgtype.TID:
		oid = pgtype.TIDArrayOID
	case int32:
		return int64(a), nil
	case *int16:
		if a == nil {
			return nil, nil
		}
		return int64(*a), nil
	default:
		return a, nil
	}
	buf, err := types.Encode(oid, pgtype.TextFormatCode, a, nil)
	if err != nil || buf == nil {
		return nil, err
	}
	return string(buf), nil
}

// Autocommit returns a Tx that runs each statement once, in a transaction of its own under FixedPlan, in one round trip.
func (db *DB) Autocommit() Tx { return poolTx{db: db} }

// Bare is like Autocommit, but sends each statement by itself, without BEGIN or settings.
func (db *DB) Bare() Tx { return poolTx{db: db, bare: true} }

type poolTx struct {
	db   *DB
	bare bool
}

func (t poolTx) query(ctx context.Context, text string, args []any, read func(RowScanner) error) error {
	o := TxOptions{Retry: NoRetry}
	if t.bare {
		return t.db.WithConn(ctx, o, func(conn *pgx.Conn) error { return queryPgx(ctx, conn, text, args, read) })
	}
	return t.db.Batch(ctx, o, Step{SQL: text, Args: args, Rows: func(rows pgx.Rows) error { return read(rows) }})
}

func (t poolTx) savepoint(_ context.Context, f func(Tx) error) error { return f(t) }
