package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/enqueue"
	"github.com/coppicehq/coppice/tree"
)

// NotOpenError is returned when children cannot be added to a job, or it cannot be sealed.
type NotOpenError = enqueue.NotOpenError

// SealJob is [Store.Seal] for an operator, for jobs whose producer is gone. It writes to the audit if the job was open.
// Locks and errors: as Seal.
func (s *Store) SealJob(ctx context.Context, id tree.ID, by By) (Sealed, error) {
	return enqueue.SealJob(ctx, s.db, id, by)
}

// DeadChildError is returned when a new child has the key of one that is in the dead-letter queue. That one
// can neither be waited for nor replaced until it is retried or deleted.
type DeadChildError = enqueue.DeadChildError

// Inserted is the result for one spec of a plan.
type Inserted = enqueue.Inserted

// Insert writes a plan in one transaction (docs/internals/settle.md, Inserts). If a live job holds the dedup key of
// a single job, nothing is inserted and the result has the live job's id; a tree with such a node is refused
// with [*DuplicateError]. For both the spec's [tree.DuplicatePolicy] may say otherwise. Locks: only the new
// rows and their unique keys, in ascending order of key.
func (s *Store) Insert(ctx context.Context, plan *tree.Plan) ([]Inserted, error) {
	return enqueue.Insert(ctx, s.db, plan)
}

// InsertTx is [Store.Insert] in the caller's transaction. Workers see the jobs after its commit. After a
// [*DuplicateError] the transaction can still be used.
func (s *Store) InsertTx(ctx context.Context, tx Tx, plan *tree.Plan) (out []Inserted, err error) {
	return enqueue.InsertTx(ctx, s.db, tx, plan)
}

// DuplicateError is returned when a tree cannot be inserted because a live job holds the dedup key of one of
// its nodes. Nothing was inserted.
type DuplicateError = enqueue.DuplicateError
