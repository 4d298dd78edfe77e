package store

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// step is one statement of a pipelined transaction.
type step struct {
	sql  string
	args []any
	// rows reads the statement's rows, or is nil to ignore them. It runs again if the transaction is retried, so it
	// must first discard any earlier results.
	rows func(pgx.Rows) error
}

// whether returns a reader that records whether a statement returned a row.
func whether(found *bool) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		*found = rows.Next()
		rows.Close()
		return rows.Err()
	}
}

// oneValue returns a reader for a statement that returns one row with one column.
func oneValue[T any](into *T) func(pgx.Rows) error {
	return func(rows pgx.Rows) (err error) {
		*into, err = pgx.CollectOneRow(rows, pgx.RowTo[T])
		return err
	}
}

// begin sets the isolation that the protocols are written for, whatever the database's default is.
const begin = `BEGIN ISOLATION LEVEL READ COMMITTED`

// pipe runs the steps in one READ COMMITTED transaction and one round trip. It returns after reading all rows and the
// result of the commit. Deadlocks and serialization failures are retried. After any other error, the outcome is unknown
// if the connection broke; otherwise the transaction was rolled back.
func (s *Store) pipe(ctx context.Context, steps ...step) error {
	return s.again(ctx, func() error { return s.pipeOnce(ctx, begin, steps) })
}

// pipeOnce runs the steps without retries, in a transaction opened by the statement start.
func (s *Store) pipeOnce(ctx context.Context, start string, steps []step) error {
	conn, err := s.acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	return pipeOn(ctx, conn.Conn(), start, steps)
}

// pipeOn runs the steps on conn, under freePlan unless the first one is a plan.
func pipeOn(ctx context.Context, conn *pgx.Conn, start string, steps []step) error {
	if len(steps) > 0 && !strings.HasPrefix(steps[0].sql, pinned) {
		steps = append([]step{{sql: freePlan}}, steps...)
	}
	err := sendBetween(ctx, conn, start, "COMMIT", steps)
	if err != nil {
		rollback(conn)
	}
	return err
}

// sendBetween runs start, the steps and end in one round trip.
func sendBetween(ctx context.Context, conn *pgx.Conn, start, end string, steps []step) error {
	var batch pgx.Batch
	batch.Queue(start)
	for _, st := range steps {
		batch.Queue(st.sql, st.args...)
	}
	batch.Queue(end)
	results := conn.SendBatch(ctx, &batch)
	if err := readSteps(conn, results, steps); err != nil {
		_ = results.Close() // it repeats the error that we have
		return err
	}
	return results.Close()
}

func readSteps(conn *pgx.Conn, results pgx.BatchResults, steps []step) error {
	if _, err := results.Exec(); err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	for _, st := range steps {
		if st.rows == nil {
			if _, err := results.Exec(); err != nil {
				return err
			}
			continue
		}
		rows, err := results.Query()
		if err != nil {
			return err
		}
		err = st.rows(inUTF8(conn, rows))
		rows.Close()
		if err == nil {
			err = rows.Err()
		}
		if err != nil {
			return err
		}
	}
	_, err := results.Exec()
	return err
}

// rollback ends a failed transaction so that the pool can keep the connection. It takes no context: the
// caller's may be what ended the transaction.
func rollback(conn *pgx.Conn) {
	if conn.IsClosed() || conn.PgConn().TxStatus() == 'I' {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if _, err := conn.Exec(ctx, "ROLLBACK"); err != nil {
		_ = conn.Close(ctx)
	}
}

// atomically runs f in a READ COMMITTED transaction of its own under the fixed plan, and again after a deadlock or a
// serialization failure.
func (s *Store) atomically(ctx context.Context, f func(pgx.Tx) error) error {
	return s.atomicallyBy(ctx, fixedPlan, f)
}

// atomicallyBy is atomically with other settings.
func (s *Store) atomicallyBy(ctx context.Context, plan string, f func(pgx.Tx) error) error {
	return s.again(ctx, func() error {
		conn, err := s.acquire(ctx)
		if err != nil {
			return err
		}
		defer conn.Release()
		return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: begin + "; " + plan}, f) // in one round trip
	})
}
