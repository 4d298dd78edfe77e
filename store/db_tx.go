package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// txOptions configures a transaction. The zero value is READ COMMITTED under fixedPlan, on a connection of the pool,
// with the session's lock timeout and durability, and is retried after conflicts.
type txOptions struct {
	plan     planMode
	lockWait lockWait
	commit   commitMode
	snapshot bool   // REPEATABLE READ, READ ONLY: it reads what had committed when it began, and nothing later
	set      string // further calls of set_config, separated by commas
	retry    retryPolicy

	// poolWait is how long to wait for the pool before opening a connection outside it. Zero waits until the context ends.
	poolWait time.Duration
	// conn is the connection to use instead of the pool's, if it is not nil.
	conn *pgx.Conn

	// Only batch uses the following fields.

	setArgs []any         // the parameters of set
	timeout time.Duration // for all tries together; zero is none
	reset   func()        // discards the results of an earlier try; it is called before each one
}

// shortPoolWait is the poolWait of transactions that must make progress while handlers occupy the pool.
const shortPoolWait = time.Second

// adHoc returns the options of an occasional statement: the planner is unrestricted, and errors are left to the caller.
func adHoc() txOptions { return txOptions{plan: freePlan, retry: noRetry} }

// begin returns the statement that starts the transaction, whatever the database's default isolation is.
func (o txOptions) begin() string {
	if o.snapshot {
		return `BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY`
	}
	return `BEGIN ISOLATION LEVEL READ COMMITTED`
}

// step is one statement of a batch.
type step struct {
	sql  string
	args []any
	// rows reads the statement's rows, or is nil to ignore them. It runs again if the transaction is retried, so it
	// must first discard any earlier results.
	rows func(pgx.Rows) error
}

// batch runs the steps in one transaction and one round trip. It returns after reading all rows and the result of the
// commit. After an error, the outcome is unknown if the connection broke; otherwise the transaction was rolled back.
func (s *Store) batch(ctx context.Context, o txOptions, steps ...step) error {
	if o.timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.timeout)
		defer cancel()
	}
	return s.withConn(ctx, o, func(conn *pgx.Conn) error {
		if o.reset != nil {
			o.reset()
		}
		var b pgx.Batch
		b.Queue(o.begin())
		b.Queue(o.settings(), o.setArgs...)
		if o.commit == durableCommit {
			b.Queue(durableSQL)
		}
		err := send(ctx, conn, &b, steps, "COMMIT")
		if err != nil {
			rollback(conn)
		}
		return err
	})
}

// transact runs f in a transaction, which it commits if f returns nil. Beginning it and applying its settings take one
// round trip.
func (s *Store) transact(ctx context.Context, o txOptions, f func(pgx.Tx) error) error {
	begin := o.begin() + "; " + o.settings()
	if o.commit == durableCommit {
		begin += "; " + durableSQL
	}
	return s.withConn(ctx, o, func(conn *pgx.Conn) error {
		return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: begin}, f)
	})
}

// read runs f once in a read-only snapshot, under freePlan. The content of its queries' rows is converted to UTF-8.
func (s *Store) read(ctx context.Context, f func(pgx.Tx) error) error {
	o := txOptions{plan: freePlan, snapshot: true, retry: noRetry}
	return s.transact(ctx, o, func(tx pgx.Tx) error { return f(convertingTx{tx}) })
}

// batchInSavepoint runs the steps in a savepoint of tx, in one round trip. After an error, tx is aborted.
func batchInSavepoint(ctx context.Context, tx pgx.Tx, name string, steps ...step) error {
	var b pgx.Batch
	b.Queue("SAVEPOINT " + name)
	return send(ctx, tx.Conn(), &b, steps, "RELEASE "+name)
}

// send runs the statements already in b, the steps and end, in one round trip.
func send(ctx context.Context, conn *pgx.Conn, b *pgx.Batch, steps []step, end string) error {
	opening := b.Len()
	for _, st := range steps {
		b.Queue(st.sql, st.args...)
	}
	b.Queue(end)
	results := conn.SendBatch(ctx, b)
	if err := readSteps(conn, results, opening, steps); err != nil {
		_ = results.Close() // it repeats the error that we have
		return err
	}
	return results.Close()
}

func readSteps(conn *pgx.Conn, results pgx.BatchResults, opening int, steps []step) error {
	if _, err := results.Exec(); err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	for range opening - 1 {
		if _, err := results.Exec(); err != nil {
			return err
		}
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
