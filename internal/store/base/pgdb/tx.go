package pgdb

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// TxOptions configures a transaction. The zero value is READ COMMITTED under FixedPlan, on a connection of the pool,
// with the session's lock timeout and durability, and is retried after conflicts.
type TxOptions struct {
	Plan     planMode    // the planner settings
	LockWait lockWait    // how long a statement waits for a lock
	Commit   commitMode  // whether the commit waits for the disk
	Snapshot bool        // REPEATABLE READ, READ ONLY: it reads what had committed when it began, and nothing later
	Set      string      // further calls of set_config, separated by commas
	Retry    retryPolicy // the errors after which it runs again

	// PoolWait is how long to wait for the pool before opening a connection outside it. Zero waits until the context ends,
	// unless that is from [ForHandler].
	PoolWait time.Duration
	// Conn is the connection to use instead of the pool's, if it is not nil.
	Conn *pgx.Conn

	// Only Batch uses the following fields.

	SetArgs []any         // the parameters of Set
	Timeout time.Duration // for all tries together; zero is none
	Reset   func()        // discards the results of an earlier try; it is called before each one

	// BeforeCommit, if not nil, is called in the transaction once the steps have been read, which costs a round trip. An
	// error rolls the transaction back.
	BeforeCommit func(*pgx.Conn) error
	// Then is ignored; see [Pipeline]. It remains because the released store.Settled exposes this type.
	Then func() []Step
}

// ShortPoolWait is the PoolWait of transactions that must make progress while handlers occupy the pool.
const ShortPoolWait = time.Second

// NoPoolWait is the PoolWait of a transaction that is too slow to occupy one of the pool's connections.
const NoPoolWait time.Duration = -1

// AdHoc returns the options of an occasional statement: the planner is unrestricted, and errors are left to the caller.
func AdHoc() TxOptions { return TxOptions{Plan: FreePlan, Retry: NoRetry} }

// begin returns the statement that starts the transaction, whatever the database's default isolation is.
func (db *DB) begin(o TxOptions) string {
	if InTestTx(db) {
		return `SELECT`
	}
	if o.Snapshot {
		return `BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY`
	}
	return `BEGIN ISOLATION LEVEL READ COMMITTED`
}

// commit returns the statement that commits the transaction.
func (db *DB) commit() string {
	if InTestTx(db) {
		return `SELECT`
	}
	return `COMMIT`
}

// opening returns a batch that starts the transaction and applies its settings.
func (db *DB) opening(o TxOptions) *pgx.Batch {
	var b pgx.Batch
	b.Queue(db.begin(o))
	b.Queue(o.Settings(), o.SetArgs...)
	return &b
}

// Step is one statement of a batch.
type Step struct {
	SQL  string
	Args []any
	// Rows reads the statement's rows, or is nil to ignore them. It runs again if the transaction is retried, so it
	// must first discard any earlier results.
	Rows func(pgx.Rows) error
}

// Batch runs the steps in one transaction and one round trip. It returns after reading all rows and the result of the
// commit. After an error, the outcome is unknown if the connection broke; otherwise the transaction was rolled back.
func (db *DB) Batch(ctx context.Context, o TxOptions, steps ...Step) error {
	if o.Timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Timeout)
		defer cancel()
	}
	return db.WithConn(ctx, o, func(conn *pgx.Conn) error {
		if o.Reset != nil {
			o.Reset()
		}
		err := db.sendAndCommit(ctx, conn, db.opening(o), steps, o)
		if err != nil {
			db.rollback(conn)
		}
		return err
	})
}

// Lookup is Batch for one read of a small table by its key. It leaves out the transaction and the settings, which cost more
// than such a read, unless the pool exchanges values as text.
func (db *DB) Lookup(ctx context.Context, poolWait time.Duration, step Step) error {
	o := TxOptions{PoolWait: poolWait}
	if db.PoolSendsText() {
		return Poll(ctx, db, o, step)
	}
	return db.WithConn(ctx, o, func(conn *pgx.Conn) error {
		rows, err := conn.Query(ctx, step.SQL, step.Args...)
		if err != nil {
			return err
		}
		err = step.Rows(convertRows(conn, rows))
		rows.Close()
		return cmp.Or(err, rows.Err())
	})
}

func (db *DB) sendAndCommit(ctx context.Context, conn *pgx.Conn, b *pgx.Batch, steps []Step, o TxOptions) error {
	if o.BeforeCommit == nil {
		return send(ctx, conn, b, steps, db.commit())
	}
	if err := send(ctx, conn, b, steps, "SELECT"); err != nil {
		return err
	}
	if err := o.BeforeCommit(conn); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, db.commit())
	return err
}

// Transact runs f in a transaction, which it commits if f returns nil. Beginning it and applying its settings take one
// round trip.
func (db *DB) Transact(ctx context.Context, o TxOptions, f func(pgx.Tx) error) error {
	begin := db.begin(o) + "; " + o.Settings()
	return db.WithConn(ctx, o, func(conn *pgx.Conn) error {
		if !InTestTx(db) {
			return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: begin}, f)
		}
		tx, err := conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: begin, CommitQuery: db.commit()})
		if err != nil {
			return err
		}
		return f(tx) // a rollback would end the test's transaction
	})
}

// Read runs f once in a read-only snapshot, under FreePlan. The content of its queries' rows is converted to UTF-8.
func (db *DB) Read(ctx context.Context, f func(pgx.Tx) error) error {
	o := TxOptions{Plan: FreePlan, Snapshot: true, Retry: NoRetry}
	return db.Transact(ctx, o, func(tx pgx.Tx) error { return f(convertingTx{tx}) })
}

// BatchInSavepoint runs the steps in a savepoint of tx, in one round trip. After an error, tx is aborted.
func BatchInSavepoint(ctx context.Context, tx pgx.Tx, name string, steps ...Step) error {
	var b pgx.Batch
	b.Queue("SAVEPOINT " + name)
	return send(ctx, tx.Conn(), &b, steps, "RELEASE "+name)
}

// RunSteps runs the steps in tx, one by one.
func RunSteps(ctx context.Context, tx Driver, steps []Step) error {
	for _, step := range steps {
		rows, err := tx.Query(ctx, step.SQL, step.Args...)
		if err != nil {
			return err
		}
		if step.Rows != nil {
			err = step.Rows(rows)
		}
		rows.Close()
		if err = cmp.Or(err, rows.Err()); err != nil {
			return err
		}
	}
	return nil
}

// send runs the statements already in b, the steps and end, if there is one, in one round trip.
func send(ctx context.Context, conn *pgx.Conn, b *pgx.Batch, steps []Step, end string) error {
	opening := b.Len()
	for _, step := range steps {
		b.Queue(step.SQL, step.Args...)
	}
	if end != "" {
		b.Queue(end)
	}
	results := conn.SendBatch(ctx, b)
	if err := readSteps(conn, results, opening, steps); err != nil {
		_ = results.Close() // it repeats err
		return err
	}
	return results.Close() // it reads the result of end
}

func readSteps(conn *pgx.Conn, results pgx.BatchResults, opening int, steps []Step) error {
	for i := range opening {
		if _, err := results.Exec(); err != nil && i == 0 {
			return fmt.Errorf("begin: %w", err)
		} else if err != nil {
			return err
		}
	}
	for _, step := range steps {
		if step.Rows == nil {
			if _, err := results.Exec(); err != nil {
				return err
			}
			continue
		}
		rows, err := results.Query()
		if err != nil {
			return err
		}
		err = step.Rows(convertRows(conn, rows))
		rows.Close()
		if err == nil {
			err = rows.Err()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rollback ends a failed transaction so that the pool can keep the connection. It takes no context: the
// caller's may be what ended the transaction.
func (db *DB) rollback(conn *pgx.Conn) {
	if InTestTx(db) || conn.IsClosed() || conn.PgConn().TxStatus() == 'I' {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if _, err := conn.Exec(ctx, "ROLLBACK"); err != nil {
		_ = conn.Close(ctx)
	}
}
