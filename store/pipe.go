package store

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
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

// maxTries bounds how often a transaction that lost a deadlock or a serialization race is tried again.
const maxTries = 8

// pipe runs the steps in one READ COMMITTED transaction and one round trip. It returns after reading all rows and the
// result of the commit. Deadlocks and serialization failures are retried. After any other error, the outcome is unknown
// if the connection broke; otherwise the transaction was rolled back.
func (s *Store) pipe(ctx context.Context, steps ...step) error {
	return s.again(ctx, func() error { return s.pipeOnce(ctx, begin, steps) })
}

// again runs f, up to maxTries times while its error is retryable. After a read-only error it also reconnects and tries
// once more, in case of a failover.
func (s *Store) again(ctx context.Context, f func() error) error {
	for try := 1; ; try++ {
		err := f()
		if IsReadOnly(err) {
			s.anew.connect(s.pool.Reset)
			if err = f(); err == nil {
				s.anew.helped()
			}
		}
		if err == nil || try >= maxTries || !IsRetryable(err) {
			return err
		}
		if err := pause(ctx, try); err != nil {
			return err
		}
	}
}

// anew limits pool resets to one per second, and backs off while they do not help, because a server that is read-only
// for hours still has readers.
type anew struct {
	mu     sync.Mutex // protects following fields
	lately bool
	rest   time.Duration // the wait after the latest reset
}

// longestRest bounds the wait between resets, since a failover may happen at any time.
const longestRest = 10 * time.Second

// connect returns once the pool has been reset, by this call or a recent one. After a failover, connections would
// otherwise stay with the new standby for their whole lifetime. The URL leads to the writable server, if there is one.
func (a *anew) connect(reset func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.lately {
		return
	}
	a.lately = true
	a.rest = min(max(2*a.rest, time.Second), longestRest)
	time.AfterFunc(a.rest, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.lately = false
	})
	reset()
}

// helped records that a write succeeded after connect.
func (a *anew) helped() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rest = 0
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

func pipeOn(ctx context.Context, conn *pgx.Conn, start string, steps []step) error {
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
	if err := readSteps(results, steps); err != nil {
		_ = results.Close() // it repeats the error that we have
		return err
	}
	return results.Close()
}

func readSteps(results pgx.BatchResults, steps []step) error {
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
		err = st.rows(rows)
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

// pause backs off exponentially, with jitter so that conflicting transactions do not collide again.
func pause(ctx context.Context, try int) error {
	d := time.Duration(float64(time.Millisecond) * float64(int(1)<<try) * (0.5 + rand.Float64()))
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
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
