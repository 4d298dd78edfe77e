package testdb

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// CutOff is a statement that fails as if it had exceeded statement_timeout.
const CutOff = `DO $$ BEGIN RAISE query_canceled; END $$`

// Intercept is a tracer that replaces each statement of a batch with the one it returns; "" keeps the statement. Like a
// trigger for writes, it makes reads slow or fail regardless of the machine's speed.
type Intercept func(ctx context.Context, sql string, args []any) string

// TraceBatchStart replaces the statements.
func (f Intercept) TraceBatchStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	for _, q := range data.Batch.QueuedQueries {
		if sql := f(ctx, q.SQL, q.Arguments); sql != "" {
			q.SQL, q.Arguments = sql, nil
		}
	}
	return ctx
}

// TraceBatchQuery does nothing.
func (Intercept) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}

// TraceBatchEnd does nothing.
func (Intercept) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

// TraceQueryStart does nothing.
func (Intercept) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

// TraceQueryEnd does nothing.
func (Intercept) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
