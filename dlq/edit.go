package dlq

import (
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Edit describes changes to a dead letter. Nil fields are left unchanged. Its Empty method reports whether it changes
// nothing, and its Check method validates it without using the database. Fields:
//
//   - Args (json.RawMessage): the new args, in at most [tree.MaxArgsBytes].
//   - Tags (*[]string): the new tags.
//   - Priority (*int): the new priority.
//   - MaxAttempts (*int): the new attempt limit, from 1 to [tree.MaxAttemptLimit].
//   - StepDone (string): the once-only step during which the job died, to be marked as done so that a retry skips it.
//   - StepResult (json.RawMessage): the result that the handler receives for that step, in at most
//     [tree.MaxCheckpointBytes]. Nil means the zero value.
type Edit = deadletter.DeadEdit

// ErrNotInStep is wrapped by the error returned for an [Edit] whose StepDone is not a step during which the job died.
var ErrNotInStep = deadletter.ErrNotInStep

// Edit changes a dead letter and records the old and new values in the audit log. Invalid edits are rejected
// before anything is written. Live jobs cannot be edited: if id is not a dead letter, the error wraps
// [ErrNotFound].
func (l *Letters) Edit(ctx context.Context, by By, id tree.ID, edit Edit) error {
	return notFound(id, deadletter.EditDead(ctx, l.db, id, edit, by))
}

// EditAndRetry edits and retries a dead letter in one transaction. If either part is refused, nothing is
// written. A refused retry is reported in the result's Refused field.
func (l *Letters) EditAndRetry(ctx context.Context, by By, id tree.ID, edit Edit, o Options) (*Retried, error) {
	out, err := deadletter.EditAndRestore(ctx, l.db, id, edit, o, by)
	l.wake(ctx, out.Woken)
	return out, notFound(id, err)
}

func notFound(id tree.ID, err error) error {
	if errors.Is(err, deadletter.ErrNotDead) {
		return fmt.Errorf("job %d: %w", id, ErrNotFound)
	}
	return err
}
