package pgdb

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// Pipeline is [DB.Transact] with a round trip only where f needs rows. The beginning, savepoints and the statements of [Queue]
// and [DB.ExecTx] are sent with the next [QueryTx], [Flush] or the commit, which then returns their errors. f must return any
// error from the server. o.Plan must be FixedPlan or CachedPlan.
func Pipeline(ctx context.Context, db *DB, o TxOptions, f func(Tx) error) error {
	return db.WithConn(ctx, o, func(conn *pgx.Conn) error {
		defer db.rollback(conn)
		tx := &pipelineTx{conn, db.opening(o)}
		if err := f(tx); err != nil {
			return err
		}
		tx.queued.Queue(db.commit())
		return Flush(ctx, tx)
	})
}

// Queue is [QueryTx], except that a pipeline runs the statement in its next round trip.
func Queue(ctx context.Context, tx Tx, text string, args []any, read func(RowScanner) error) error {
	if t, ok := tx.(*pipelineTx); ok {
		t.queue(text, args, read)
		return nil
	}
	return tx.query(ctx, text, args, read)
}

// Flush runs the queued statements, if there are any.
func Flush(ctx context.Context, tx Tx) error {
	t, ok := tx.(*pipelineTx)
	if !ok || t.queued.Len() == 0 {
		return nil
	}
	b := t.queued
	t.queued = &pgx.Batch{}
	return t.conn.SendBatch(ctx, b).Close()
}

// Driver is a pgx connection or transaction.
type Driver interface {
	querier
	CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error) // runs COPY
}

// DriverOf gives direct access to tx, if it uses pgx. Nothing may be queued when the result is used.
func DriverOf(tx Tx) (Driver, bool) {
	if t, ok := tx.(*pipelineTx); ok {
		return t.conn, true
	}
	return UnwrapPgx(tx)
}

type pipelineTx struct {
	conn   *pgx.Conn
	queued *pgx.Batch
}

func (t *pipelineTx) queue(text string, args []any, read func(RowScanner) error) {
	t.queued.Queue(text, args...).Query(func(rows pgx.Rows) error { return read(rows) })
}

func (t *pipelineTx) query(ctx context.Context, text string, args []any, read func(RowScanner) error) error {
	t.queue(text, args, read)
	return Flush(ctx, t)
}

func (t *pipelineTx) savepoint(ctx context.Context, f func(Tx) error) error {
	exec := func(ctx context.Context, text string) error { return Queue(ctx, t, text, nil, DiscardRows) }
	return inSavepoint(ctx, exec, func() error { return f(t) })
}
