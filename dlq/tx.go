package dlq

import (
	"context"
	"database/sql"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Tx operates on dead letters in the caller's transaction. Workers see the changes only after the commit. Pass
// each retry's result to [Letters.Wake] after committing; otherwise workers find the jobs at their next poll.
// If the transaction is nil, every method returns an error.
type Tx struct {
	db *pgdb.DB
	tx pgdb.Tx
}

var errNoTx = errors.New("coppice: the transaction is nil")

// InTx returns a [Tx] for a pgx transaction.
func (l *Letters) InTx(tx pgx.Tx) Tx {
	if tx == nil {
		return Tx{}
	}
	return Tx{l.db, pgdb.PgxTx(tx)}
}

// InSQLTx returns a [Tx] for a database/sql transaction, with any PostgreSQL driver.
func (l *Letters) InSQLTx(tx *sql.Tx) Tx {
	if tx == nil {
		return Tx{}
	}
	return Tx{l.db, pgdb.SQLTx(tx)}
}

// Retry is like [Letters.Retry], but the whole call is atomic. After an error, the transaction is in the same
// state as before the call. The option Strict does not look for the plan's [Differences].
func (t Tx) Retry(ctx context.Context, by By, o Options, ids ...tree.ID) (*Retried, error) {
	if t.tx == nil {
		return &Retried{}, errNoTx
	}
	out, err := deadletter.RestoreTx(ctx, t.db, t.tx, ids, o.internal(), by)
	return newRetried(out), err
}

// Edit is like [Letters.Edit]. After an error, the transaction is in the same state as before the call.
// Concurrent retries of the same tree wait for the transaction to end.
func (t Tx) Edit(ctx context.Context, by By, id tree.ID, edit Edit) error {
	if t.tx == nil {
		return errNoTx
	}
	return notFound(id, deadletter.EditDeadTx(ctx, t.db, t.tx, id, edit.internal(), by))
}

// Wake notifies the workers affected by a retry. Call it after committing a retry in your own transaction.
func (l *Letters) Wake(ctx context.Context, r *Retried) error {
	return deadletter.AfterRestore(ctx, l.db, r.internal())
}
