package testdb

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// CutOff is a statement that fails as one does that exceeds statement_timeout.
const CutOff = `DO $$ BEGIN RAISE query_canceled; END $$`

// Intercept is a tracer that replaces each statement of a batch by the one that it returns; "" keeps the statement. It does for reads what a trigger
// does for writes: it makes them slow, or fail, whatever the speed of the machine.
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
