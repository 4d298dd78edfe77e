package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/attempt"
	"github.com/coppicehq/coppice/tree"
)

// ResultRow is one child's result, as read by its parent's finalizer.
type ResultRow = attempt.ResultRow

// Results reads a page of a parent's results, ordered by child id and starting above after. round selects the children
// of one round, or of all rounds if it is 0.
func (s *Store) Results(ctx context.Context, parent tree.ID, round int, after tree.ID, limit int) ([]ResultRow, error) {
	return attempt.Results(ctx, s.db, parent, round, after, limit)
}

// DeadChild is a child in the dead-letter queue, as listed for its parent's finalizer.
type DeadChild = attempt.DeadChild

// DeadChildren reads a page of a parent's dead children, ordered by id and starting above after.
func (s *Store) DeadChildren(ctx context.Context, root, parent, after tree.ID, limit int) ([]DeadChild, error) {
	return attempt.DeadChildren(ctx, s.db, root, parent, after, limit)
}
