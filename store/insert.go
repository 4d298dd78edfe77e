package store

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/tree"
)

// Inserted is the result for one job of a plan.
type Inserted struct {
	ID        tree.ID // the new job or, if another job holds its dedup key, that holder
	Duplicate bool    // there is a holder, and nothing was inserted for this job
	Closing   bool    // the holder is terminating, and frees the key when it ends
	Stalled   bool    // the holder waits in a stalled tree until the tree's dead letters are retried or deleted
	Replaced  bool    // the job replaced the holder's definition ([tree.Replace])
	Skipped   bool    // the job was omitted from its tree ([tree.Skip]); ID is zero if an ancestor was skipped
	Completed bool    // the holder has completed, and keeps the key for a period ([tree.DedupFor])
}

func inserted(jobs []enqueue.Inserted, err error) ([]Inserted, error) {
	if jobs == nil {
		return nil, err
	}
	return pgdb.Column(jobs, func(j enqueue.Inserted) Inserted { return Inserted(j) }), err
}

// Insert writes a plan in one transaction, and returns a result for each of its jobs. Most programs should use an
// engine client, which also builds the plan, batches concurrent inserts and wakes the workers.
//
// If another job holds the dedup key of a single job, nothing is inserted and the result has that job's id. A tree
// with such a node is rejected with [*storetype.DuplicateError]. The job's [tree.DuplicatePolicy] can change both rules.
func (s *Store) Insert(ctx context.Context, plan *tree.Plan) ([]Inserted, error) {
	return inserted(enqueue.Insert(ctx, s.db, plan))
}

// InsertTx is [Store.Insert] in the caller's transaction. Workers see the jobs after the commit. The transaction remains
// usable after a [*storetype.DuplicateError].
func (s *Store) InsertTx(ctx context.Context, tx Tx, plan *tree.Plan) (out []Inserted, err error) {
	return inserted(enqueue.InsertTx(ctx, s.db, tx, plan))
}

// Tx is the caller's pgx or database/sql transaction. Create one with [PgxTx] or [SQLTx].
type Tx interface{ sealedTx }

type sealedTx = pgdb.Tx

// PgxTx wraps a pgx transaction.
func PgxTx(tx pgx.Tx) Tx {
	return pgdb.PgxTx(tx)
}

// SQLTx wraps a database/sql transaction, with any PostgreSQL driver.
func SQLTx(tx *sql.Tx) Tx {
	return pgdb.SQLTx(tx)
}
