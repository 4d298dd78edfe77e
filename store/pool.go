package store

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// pinnedPool is the caller's pool, except that each single statement runs in a READ COMMITTED transaction under
// freePlan. That still takes one round trip.
type pinnedPool struct{ *pgxpool.Pool }

// Query is [pgxpool.Pool.Query].
func (p pinnedPool) Query(ctx context.Context, text string, args ...any) (pgx.Rows, error) {
	conn, err := p.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	var batch pgx.Batch
	batch.Queue(begin)
	batch.Queue(freePlan)
	batch.Queue(text, args...)
	batch.Queue("COMMIT")
	r := &statementRows{conn: conn, results: conn.SendBatch(ctx, &batch)}
	_, _ = r.results.Exec() // Query repeats the errors of these two
	_, _ = r.results.Exec()
	rows, err := r.results.Query()
	r.Rows = inUTF8(conn.Conn(), rows)
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// QueryRow is [pgxpool.Pool.QueryRow].
func (p pinnedPool) QueryRow(ctx context.Context, text string, args ...any) pgx.Row {
	rows, err := p.Query(ctx, text, args...)
	return firstRow{rows, err}
}

// Exec is [pgxpool.Pool.Exec].
func (p pinnedPool) Exec(ctx context.Context, text string, args ...any) (pgconn.CommandTag, error) {
	rows, err := p.Query(ctx, text, args...)
	if err != nil {
		return pgconn.CommandTag{}, err
	}
	rows.Close()
	return rows.CommandTag(), rows.Err()
}

// statementRows reads the result of the commit and releases the connection when it is closed or has no more rows.
type statementRows struct {
	pgx.Rows
	conn    *pgxpool.Conn // nil: closed
	results pgx.BatchResults
	err     error
}

// Next implements pgx.Rows.
func (r *statementRows) Next() bool {
	if r.Rows.Next() {
		return true
	}
	r.Close()
	return false
}

// Close implements pgx.Rows.
func (r *statementRows) Close() {
	if r.conn == nil {
		return
	}
	r.Rows.Close()
	r.err = r.results.Close()
	rollback(r.conn.Conn())
	r.conn.Release()
	r.conn = nil
}

// Err implements pgx.Rows.
func (r *statementRows) Err() error {
	if err := r.Rows.Err(); err != nil {
		return err
	}
	return r.err
}

type firstRow struct {
	rows pgx.Rows
	err  error
}

// Scan implements pgx.Row.
func (r firstRow) Scan(into ...any) error {
	if r.err != nil {
		return r.err
	}
	_, err := pgx.CollectOneRow(r.rows, func(row pgx.CollectableRow) (struct{}, error) { return struct{}{}, row.Scan(into...) })
	return err
}
