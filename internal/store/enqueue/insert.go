package enqueue

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Inserted is the result for one spec of a plan.
type Inserted struct {
	ID        tree.ID
	Duplicate bool // a live job held its dedup key: ID is that job's, and nothing was inserted for the spec
	Closing   bool // the holder is being cancelled or stopped, and frees the key when it ends
	Stalled   bool // the holder waits in a stalled tree until the tree's dead letters are retried or deleted
	Replaced  bool // the spec replaced the holder's definition (tree.Replace)
	Skipped   bool // omitted from its tree (tree.Skip): job ID holds its key, or ID is 0 and an ancestor was skipped
}

// Insert writes a plan in one transaction (docs/internals/settle.md, Inserts). If a live job holds the dedup key of
// a single job, nothing is inserted and the result has the live job's id; a tree with such a node is rejected
// with [*DuplicateError]. For both the spec's [tree.DuplicatePolicy] may say otherwise. Locks: only the new
// rows and their unique keys, in ascending order of key.
func Insert(ctx context.Context, db *pgdb.DB, plan *tree.Plan) (out []Inserted, err error) {
	if plan, err = storedForm(db, plan); err != nil {
		return nil, err
	}
	switch n := len(plan.Specs); {
	case n == 0:
	case hasDedupKeys(plan):
		if IsOneKeyed(plan) {
			if out, err = insertOneKeyed(ctx, db, plan); out != nil || err != nil {
				break
			}
		}
		_, out, err = insertKeyed(ctx, db, plan, nil, func(f func(pgdb.Tx) error) error { return transactKeyed(ctx, db, f) })
	case n >= minCopyRows || !fitsOneChunk(plan):
		err = transact(ctx, db, func(tx pgdb.Tx) (err error) {
			out, err = insertMany(ctx, db, tx, plan, nil)
			return err
		})
	default:
		// A single statement is its own transaction and takes one round trip. The isolation level does not matter for
		// rows that no other session knows of yet.
		tx := db.Bare()
		if db.PoolSendsText() && n > 1 { // arrays may have NULL elements, which depend on array_nulls
			tx = db.Autocommit()
		}
		err = db.Retry(ctx, pgdb.RetryLockTimeouts, func() (err error) {
			out, err = insertOneStatement(ctx, db, tx, plan)
			return err
		})
	}
	if err != nil {
		return nil, wrapInsert(db, err)
	}
	return out, nil
}

// InsertTx is [Insert] in the caller's transaction. Workers see the jobs after its commit. After a
// [*DuplicateError] the transaction can still be used.
func InsertTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) (out []Inserted, err error) {
	if plan, err = storedForm(db, plan); err != nil {
		return nil, err
	}
	if len(plan.Specs) == 0 {
		return nil, nil
	}
	err = inCallerSession(ctx, db, tx, plan, func(tx pgdb.Tx, plan *tree.Plan) (err error) {
		out, err = insertTx(ctx, db, tx, plan)
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func insertTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) (out []Inserted, err error) {
	switch {
	case hasDedupKeys(plan):
		_, out, err = insertKeyed(ctx, db, plan, nil, inSavepoint(ctx, tx))
		return out, snapshotTooOld(wrapInsert(db, err))
	case fitsOneChunk(plan):
		out, err = insertOneStatement(ctx, db, tx, plan)
	default:
		// If one of several statements fails, undo the others, since the caller may still commit.
		err = pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) (err error) {
			out, err = insertChunks(ctx, db, tx, plan, nil)
			return err
		})
	}
	return out, wrapInsert(db, err)
}

// insertMany inserts a plan without dedup keys, with COPY if it is large and the driver is pgx.
func insertMany(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, link *parentLink) ([]Inserted, error) {
	if pgxTx, ok := pgdb.UnwrapPgx(tx); ok && len(plan.Specs) >= minCopyRows {
		return copyIn(ctx, db, pgxTx, plan, link)
	}
	return insertChunks(ctx, db, tx, plan, link)
}

// transact runs f in a transaction of its own.
func transact(ctx context.Context, db *pgdb.DB, f func(pgdb.Tx) error) error {
	return db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error { return f(pgdb.PgxTx(tx)) })
}

// inSavepoint returns a function like transact that uses a savepoint of tx.
func inSavepoint(ctx context.Context, tx pgdb.Tx) func(func(pgdb.Tx) error) error {
	return func(f func(pgdb.Tx) error) error { return pgdb.WithSavepoint(ctx, tx, f) }
}

// newResults returns the results for specs that were all inserted.
func newResults(ids []int64) []Inserted {
	return pgdb.Column(ids, func(id int64) Inserted { return Inserted{ID: tree.ID(id)} })
}

func wrapInsert(db *pgdb.DB, err error) error {
	var dup *DuplicateError
	if err == nil || errors.As(err, &dup) {
		return err
	}
	return fmt.Errorf("insert jobs: %w", db.ExplainMissing(err))
}
