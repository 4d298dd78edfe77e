package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ErrMoveRefused is wrapped by the error for a move that would reveal hidden data, needs Force, or changes the kind of a built-in
// job, of a started pipeline's run or stage, or of an encrypted job whose key the store lacks.
var ErrMoveRefused = control.ErrMoveRefused

// Move gives live jobs another queue or, with [ScopeJob], another kind. Running jobs stay as they are. It checks all jobs before
// it changes any. Errors: as [Store.Hold], and [ErrMoveRefused].
func (s *Store) Move(ctx context.Context, id tree.ID, scope Scope, to storetype.MoveTarget, by By) (storetype.Steered, error) {
	return control.Move(ctx, s.db, id, scope, to, by)
}
